{{/* The configuration that the chart gives a role, with the keys of docs/reference/settings.md. */}}
{{- define "cairn.config" -}}
admin-listen: "{{ .Values.listenAddress }}:9002"
{{- with .disks }}
data: /data/{{ join ",/data/" . }}
{{- end }}
{{- if .hasZone }}
config: /run/cairn/zone.toml
{{- end }}
{{- if .servesS3 }}
listen: "{{ .Values.listenAddress }}:9000"
{{- if (include "cairn.console" . | fromYaml).enabled }}
console-listen: "{{ .Values.listenAddress }}:9001"
{{- else }}
console-listen: "off"
{{- end }}
{{- range $name, $port := include "cairn.optionalPorts" . | fromYaml }}
{{ $name }}-listen: "{{ $.Values.listenAddress }}:{{ $port }}"
{{- end }}
cluster-key-file: /etc/cairn/key/cluster-key
{{- if .Values.service.tlsSecret }}
tls-certificate: /etc/cairn/s3/tls.crt
tls-key: /etc/cairn/s3/tls.key
{{- end }}
{{- else if not .isNode }}
cluster-key-file: /etc/cairn/key/cluster-key
{{- else }}
node-listen: "{{ .Values.listenAddress }}:7000"
node-advertise: $(POD).{{ .Release.Name }}-{{ .role }}:7000
{{- end }}
{{- if eq .role "server" }}
region: {{ quote .Values.region }}
create-cluster: {{ .Values.createCluster }}
root-access-key-file: /etc/cairn/root/access-key
root-secret-key-file: /etc/cairn/root/secret-key
admin-tls-certificate: /run/cairn/tls.crt
admin-tls-key: /run/cairn/tls.key
# For `cairn admin` in this pod.
admin-endpoint: https://localhost:9002
admin-ca-file: /run/cairn/ca.crt
{{- else }}
certificates: /run/cairn
metadata: {{ include "cairn.contacts" . }}
{{- end }}
{{- end }}

{{/* The whole configuration as environment variables, so that a change restarts the pods one by one. */}}
{{- define "cairn.environment" -}}
- {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- $config := mergeOverwrite (include "cairn.config" . | fromYaml) .Values.config (index .Values .role).config }}
{{- range $key, $value := $config }}
{{- /* Without toJson, Helm would print the number 1000000 as 1e+06. */}}
{{- $text := ternary (toJson $value) (join "," $value) (kindIs "float64" $value) }}
- name: CAIRN_{{ $key | upper | replace "-" "_" }}
  value: {{ quote $text }}
{{- end }}
{{- end }}
