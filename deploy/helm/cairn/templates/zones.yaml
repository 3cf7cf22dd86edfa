{{- if and (eq .Values.mode "cluster") .Values.zoneLabel }}
{{- range list "metadata" "storage" }}
# Lets the init container of a {{ . }} pod read the labels of its machine.
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "cairn.metadata" (dict "role" . "Release" $.Release) | nindent 2 }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ include "cairn.globalName" . }}}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ include "cairn.globalName" . }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "cairn.globalName" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-metadata, namespace: {{ .Release.Namespace }}}
  - {kind: ServiceAccount, name: {{ .Release.Name }}-storage, namespace: {{ .Release.Namespace }}}
{{- end }}
