{{- /* The parentheses allow `helm upgrade --reuse-values` from a chart without this section. */}}
{{- if (.Values.website).enabled }}
{{- include "cairn.port" (dict "name" "website" "own" .Values.website "Values" .Values "Release" .Release) }}
{{- end }}
