{{- if .Values.httpRoute.parentRefs }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  {{- toYaml .Values.httpRoute | nindent 2 }}
  rules:
    - backendRefs:
        - {name: {{ .Release.Name }}, port: {{ .Values.service.port }}}
      # No time limit: a large object takes longer than the default of many proxies.
      timeouts: {request: 0s}
{{- end }}
