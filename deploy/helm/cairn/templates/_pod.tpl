{{/* Parts that all pods share. Each takes a dict with Values, Release, Chart and the pod's `role`. */}}

{{- define "cairn.labels" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name }}
{{- with .role }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* The metadata of an object named RELEASE-ROLE, or RELEASE if there is no role. */}}
{{- define "cairn.metadata" -}}
name: {{ .Release.Name }}{{ with .role }}-{{ . }}{{ end }}
namespace: {{ .Release.Namespace }}
labels: {{- include "cairn.labels" . | nindent 2 }}
{{- end }}

{{- define "cairn.authoritySecret" }}{{ .Values.secrets.authority | default (print .Release.Name "-authority") }}{{ end }}
{{- define "cairn.keySecret" }}{{ .Values.secrets.clusterKey | default (print .Release.Name "-cluster-key") }}{{ end }}
{{- define "cairn.rootSecret" }}{{ .Values.secrets.root | default (print .Release.Name "-root") }}{{ end }}
{{- define "cairn.s3Role" }}{{ ternary "server" "gateway" (eq .Values.mode "server") }}{{ end }}

{{/* The name of objects that belong to no namespace. */}}
{{- define "cairn.globalName" }}{{ .Release.Name }}.{{ .Release.Namespace }}{{ end }}

{{/* The first three metadata pods. The list ignores `replicas`, so that growing restarts no pod. */}}
{{- define "cairn.contacts" }}
{{- $set := print .Release.Name "-metadata" }}
{{- range $number := until 3 }}{{ if $number }},{{ end }}{{ $set }}-{{ $number }}.{{ $set }}:7000{{ end }}
{{- end }}

{{/* The names of a pod's persistent volumes, separated by spaces. */}}
{{- define "cairn.disks" }}
{{- if eq .role "metadata" }}metadata{{ end }}
{{- range $index := until (int (index .Values .role).disks) }} disk{{ add1 $index }}{{ end }}
{{- end }}

{{/* Service links are off because they would set variables such as CAIRN_PORT. */}}
{{- define "cairn.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: {{ eq .role "setup" }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with pick (index .Values .role) "nodeSelector" "tolerations" "priorityClassName" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "cairn.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
resources: {{- toYaml (index .Values .role).resources | nindent 2 }}
{{- end }}

{{- define "cairn.mounts" -}}
- {name: identity, mountPath: /run/cairn, readOnly: {{ ne .role "setup" }}}
{{- with (index .Values .role).extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "cairn.volumes" -}}
- {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
{{- if ne .role "setup" }}
- {name: authority, secret: {secretName: {{ include "cairn.authoritySecret" . }}}}
{{- end }}
{{- if .hasZone }}
- name: api-token
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
{{- end }}
{{- with (index .Values .role).extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The init container. No other container mounts `authority` or `api-token`. */}}
{{- define "cairn.prepare" -}}
- name: prepare
  {{- include "cairn.container" . | nindent 2 }}
  args:
    - kubernetes
    - prepare
    - --role={{ get (dict "admin" "operator" "server" "gateway" "replicator" "gateway") .role | default .role }}
    - --name=$(POD)
    - --host={{ .Release.Name }}
    - --host=localhost
    {{- if .hasZone }}
    - --machine=$(MACHINE)
    - --zone-label={{ .Values.zoneLabel }}
    {{- end }}
  env:
    - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  volumeMounts:
    - {name: identity, mountPath: /run/cairn}
    - {name: authority, mountPath: /etc/cairn/authority, readOnly: true}
    {{- if .hasZone }}
    - {name: api-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
    {{- end }}
{{- end }}
