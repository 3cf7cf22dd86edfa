{{- if .Values.networkPolicy.enabled }}
{{- $console := include "cairn.console" . | fromYaml }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "cairn.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7000}, {port: 9000}, {{ if $console.enabled }}{port: 9001}, {{ end }}{port: 9002}]
      from:
        - podSelector:
            matchLabels: {{- include "cairn.labels" . | nindent 14 }}
    - ports: [{port: 9000}]
      {{- with .Values.networkPolicy.s3From }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- $isPublished := or $console.ingress.hosts $console.httpRoute.parentRefs (ne $console.service.type "ClusterIP") }}
    {{- if and $console.enabled (or $isPublished .Values.networkPolicy.consoleFrom) }}
    - ports: [{port: 9001}]
      {{- with .Values.networkPolicy.consoleFrom | default .Values.networkPolicy.s3From }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- range $name, $port := include "cairn.optionalPorts" . | fromYaml }}
    - ports: [{port: {{ $port }}}]
      {{- with get $.Values.networkPolicy (print $name "From") }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.adminFrom }}
    - ports: [{port: 9002}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
