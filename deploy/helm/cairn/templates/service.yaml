apiVersion: v1
kind: Service
metadata:
  {{- include "cairn.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "cairn.labels" (dict "role" (include "cairn.s3Role" .) "Release" .Release) | nindent 4 }}
  ports:
    - {name: s3, port: {{ .Values.service.port }}, targetPort: s3}
