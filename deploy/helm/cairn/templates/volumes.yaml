{{- if .Values.localVolumes.machines }}
{{- $class := include "cairn.globalName" . }}
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: {{ $class }}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
{{- range $machine := .Values.localVolumes.machines }}
{{- range $role := ternary (list "server") (list "metadata" "storage") (eq $.Values.mode "server") }}
{{- range include "cairn.disks" (dict "role" $role "Values" $.Values) | splitList " " | compact }}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: {{ $class }}.{{ $machine }}.{{ . }}
  labels: {directory: {{ . }}}
  annotations: {helm.sh/resource-policy: keep}
spec:
  storageClassName: {{ $class }}
  persistentVolumeReclaimPolicy: Retain
  accessModes: [ReadWriteOnce]
  capacity: {storage: {{ (index $.Values $role).size }}}
  local: {path: {{ $.Values.localVolumes.path }}/{{ . }}{{ if ne $role "storage" }}/data{{ end }}}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{ quote $machine }}]}]
{{- end }}
{{- end }}
{{- end }}
{{- end }}
