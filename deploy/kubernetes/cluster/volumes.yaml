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
  name: cairn.cairn.node-1.metadata
  labels: {directory: metadata}
  annotations: {helm.sh/resource-policy: keep}
spec:
  storageClassName: cairn.cairn
  persistentVolumeReclaimPolicy: Retain
  accessModes: [ReadWriteOnce]
  capacity: {storage: 20Gi}
  local: {path: /mnt/cairn/metadata/data}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["node-1"]}]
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
  local: {path: /mnt/cairn/disk1}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["node-1"]}]
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: cairn.cairn.node-2.metadata
  labels: {directory: metadata}
  annotations: {helm.sh/resource-policy: keep}
spec:
  storageClassName: cairn.cairn
  persistentVolumeReclaimPolicy: Retain
  accessModes: [ReadWriteOnce]
  capacity: {storage: 20Gi}
  local: {path: /mnt/cairn/metadata/data}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["node-2"]}]
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: cairn.cairn.node-2.disk1
  labels: {directory: disk1}
  annotations: {helm.sh/resource-policy: keep}
spec:
  storageClassName: cairn.cairn
  persistentVolumeReclaimPolicy: Retain
  accessModes: [ReadWriteOnce]
  capacity: {storage: 100Gi}
  local: {path: /mnt/cairn/disk1}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["node-2"]}]
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: cairn.cairn.node-3.metadata
  labels: {directory: metadata}
  annotations: {helm.sh/resource-policy: keep}
spec:
  storageClassName: cairn.cairn
  persistentVolumeReclaimPolicy: Retain
  accessModes: [ReadWriteOnce]
  capacity: {storage: 20Gi}
  local: {path: /mnt/cairn/metadata/data}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["node-3"]}]
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: cairn.cairn.node-3.disk1
  labels: {directory: disk1}
  annotations: {helm.sh/resource-policy: keep}
spec:
  storageClassName: cairn.cairn
  persistentVolumeReclaimPolicy: Retain
  accessModes: [ReadWriteOnce]
  capacity: {storage: 100Gi}
  local: {path: /mnt/cairn/disk1}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["node-3"]}]
