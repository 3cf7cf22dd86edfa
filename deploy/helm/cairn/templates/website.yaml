{{- /* The parentheses allow `helm upgrade --reuse-values` from a chart without this section. */}}
{{- if (.Values.website).enabled }}
{{- $own := .Values.website }}
{{- $metadata := include "cairn.metadata" (dict "role" "website" "Release" .Release) }}
apiVersion: v1
kind: Service
metadata:
  {{- $metadata | nindent 2 }}
  annotations: {{ toJson $own.service.annotations }}
spec:
  type: {{ $own.service.type }}
  selector: {{- include "cairn.labels" (dict "role" (include "cairn.s3Role" .) "Release" .Release) | nindent 4 }}
  ports:
    - {name: website, port: {{ $own.service.port }}, targetPort: website}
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
          - {path: /, pathType: Prefix, backend: {service: {name: {{ $.Release.Name }}-website, port: {name: website}}}}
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
        - {name: {{ .Release.Name }}-website, port: {{ $own.service.port }}}
      timeouts: {request: 0s}
{{- end }}
{{- end }}
