# Rendered from deploy/helm/cairn: see ../README.md.
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: cairn.cairn}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: cairn.cairn.node-1.disk1
  labels: {directory: disk1}
  annotations: {helm.sh/resource-policy: keep}
spec:
  storageClassName: cairn.cairn
  persistentVolumeReclaimPolicy: Retain
  accessModes: [ReadWriteOnce]
  capacity: {storage: 100Gi}
  local: {path: /mnt/cairn/disk1/data}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["node-1"]}]
