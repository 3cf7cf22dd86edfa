{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "cairn.metadata" . | nindent 2 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "cairn.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      scheme: https
      tlsConfig:
        serverName: {{ .Release.Name }}
        ca: {secret: {name: {{ include "cairn.authoritySecret" . }}, key: ca.crt}}
      relabelings:
        # The dashboards and alerts look for a job whose name contains "cairn".
        - {targetLabel: job, replacement: cairn/{{ .Release.Namespace }}/{{ .Release.Name }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
