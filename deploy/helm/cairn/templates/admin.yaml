{{- if eq .Values.mode "cluster" }}
{{- with dict "role" "admin" "Values" .Values "Release" .Release "Chart" .Chart }}
# This pod has an operator's certificate. It adds new metadata pods, and operators run `cairn admin` in it.
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels: {{- include "cairn.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: cairn
        {{- with .Values.admin.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      initContainers: {{- include "cairn.prepare" . | nindent 8 }}
      containers:
        - name: cairn
          {{- include "cairn.container" . | nindent 10 }}
          args: [kubernetes, join, --set={{ .Release.Name }}-metadata]
          env:
            - {name: CAIRN_CERTIFICATES, value: /run/cairn}
            - {name: CAIRN_ADMIN_ENDPOINT, value: "https://{{ .Release.Name }}-gateway:9002"}
            - name: CAIRN_METADATA
              value: {{ include "cairn.contacts" . }}
          volumeMounts: {{- include "cairn.mounts" . | nindent 12 }}
      volumes: {{- include "cairn.volumes" . | nindent 8 }}
{{- end }}
{{- end }}
