{{- define "cairn.setupPod" -}}
metadata:
  labels: {{- include "cairn.labels" . | nindent 4 }}
  {{- with .Values.setup.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "cairn.pod" . | nindent 2 }}
  serviceAccountName: {{ .Release.Name }}-setup
  restartPolicy: OnFailure
  terminationGracePeriodSeconds: 1
  containers:
    - name: setup
      {{- include "cairn.container" . | nindent 6 }}
      args:
        - kubernetes
        - setup
        - --name={{ .Release.Name }}
        {{- range $purpose, $secret := .Values.secrets }}
        {{- if $secret }}
        - --{{ kebabcase $purpose }}={{ $secret }}
        {{- end }}
        {{- end }}
        {{- if and (eq .Values.mode "cluster") .Values.createCluster }}
        - --metadata={{ include "cairn.contacts" . }}
        - --region={{ .Values.region }}
        - --disks={{ mul .Values.storage.replicas .Values.storage.disks }}
        {{- end }}
      volumeMounts: {{- include "cairn.mounts" . | nindent 8 }}
  volumes: {{- include "cairn.volumes" . | nindent 4 }}
{{- end }}

{{- if gt (len .Release.Name) 40 }}{{ fail "the name of the release may have at most 40 characters" }}{{ end }}
{{- with dict "role" "setup" "Values" .Values "Release" .Release "Chart" .Chart }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "cairn.metadata" . | nindent 2 }}
---
# The job has no right to change or delete a secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "cairn.metadata" . | nindent 2 }}
rules:
  {{- if has "" (values .Values.secrets) }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  {{- end }}
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [{{ .Release.Name }}-setup-done]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - {{ include "cairn.authoritySecret" . }}
      - {{ include "cairn.keySecret" . }}
      - {{ include "cairn.rootSecret" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "cairn.metadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-setup}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-setup, namespace: {{ .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A job's pod cannot be changed, so each change of the pod gives the job a new name. Later jobs only check that the
  # secrets exist.
  name: {{ .Release.Name }}-setup-{{ include "cairn.setupPod" . | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  {{- if .Values.setup.deleteAfterSeconds }}
  # Without this annotation, Argo CD would report the deleted job as missing.
  annotations: {argocd.argoproj.io/hook: Sync}
  {{- end }}
spec:
  # The job keeps trying for days, for example while a pod waits for its volume.
  backoffLimit: 1000
  {{- with .Values.setup.deleteAfterSeconds }}
  ttlSecondsAfterFinished: {{ int . }}
  {{- end }}
  template: {{- include "cairn.setupPod" . | nindent 4 }}
{{- end }}
