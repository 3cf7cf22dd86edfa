{{- range $name, $_ := include "cairn.optionalPorts" . | fromYaml }}
---
{{- include "cairn.port" (dict "name" $name "own" (get $.Values $name) "Values" $.Values "Release" $.Release) }}
{{- end }}
