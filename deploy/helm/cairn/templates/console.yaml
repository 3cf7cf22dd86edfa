{{- /* A service of its own, so that a public S3 service does not publish the console too. */}}
{{- $console := include "cairn.console" . | fromYaml }}
{{- if $console.enabled }}
{{- include "cairn.port" (dict "name" "console" "own" $console "Values" .Values "Release" .Release) }}
{{- end }}
