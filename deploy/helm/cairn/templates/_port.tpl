{{/* The service and routes of a further port of the S3 pods. Takes Values, Release, its `name` and `own` values. */}}
{{- define "cairn.port" }}
{{- $name := .name }}
{{- $own := .own }}
{{- $metadata := include "cairn.metadata" (dict "role" $name "Release" .Release) }}
apiVersion: v1
kind: Service
metadata:
  {{- $metadata | nindent 2 }}
  annotations: {{ toJson $own.service.annotations }}
spec:
  type: {{ $own.service.type }}
  selector: {{- include "cairn.labels" (dict "role" (include "cairn.s3Role" .) "Release" .Release) | nindent 4 }}
  ports:
    - {name: {{ $name }}, port: {{ $own.service.port }}, targetPort: {{ $name }}}
{{- if $own.ingress.hosts }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- $metadata | nindent 2 }}
  annotations: {{ toJson $own.ingress.annotations }}
spec:
  {{- with $own.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with $own.ingress.tlsSecret }}
  tls:
    - {secretName: {{ . }}, hosts: {{ toJson $own.ingress.hosts }}}
  {{- end }}
  rules:
    {{- range $own.ingress.hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ $.Release.Name }}-{{ $name }}, port: {name: {{ $name }}}}}
    {{- end }}
{{- end }}
{{- if $own.httpRoute.parentRefs }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{- $metadata | nindent 2 }}
spec:
  {{- toYaml $own.httpRoute | nindent 2 }}
  rules:
    - backendRefs:
        - {name: {{ .Release.Name }}-{{ $name }}, port: {{ $own.service.port }}}
      timeouts: {request: 0s}
{{- end }}
{{- end }}

{{/* The values of the console. `helm upgrade --reuse-values` from a chart without them skips values.yaml. */}}
{{- define "cairn.console" }}
{{- $service := dict "type" "ClusterIP" "port" 9001 "annotations" dict }}
{{- $defaults := dict "enabled" true "service" $service "ingress" (dict "annotations" dict) "httpRoute" dict }}
{{- mergeOverwrite $defaults (default dict .Values.console) | toYaml }}
{{- end }}

{{/* The enabled ports that are closed by default, by name. `helm upgrade --reuse-values` can lack their sections. */}}
{{- define "cairn.optionalPorts" }}
{{- range $name, $port := dict "website" 9003 "swift" 9004 "oci" 9005 }}
{{- if (get $.Values $name | default dict).enabled }}
{{ $name }}: {{ $port }}
{{- end }}
{{- end }}
{{- end }}
