# docs/deploy/kubernetes.md shows how to use this chart.

# `cluster` runs metadata, storage, gateway and replicator pods on three or more machines. `server` runs one pod of
# `cairn server`. The mode and the region cannot change after the installation.
mode: cluster
region: us-east-1

# Whether a new cluster is made on empty volumes. Set it to false to restore a backup instead.
createCluster: true

image:
  repository: localhost/cairn
  tag: ""  # by default the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# Names of secrets that you provide. For each empty name, the setup job makes a secret once.
secrets:
  root: ""  # with access-key and secret-key
  clusterKey: ""  # with cluster-key
  authority: ""  # with authority.pem (a key, then its certificate) and ca.crt (all trusted authorities)

# Keys of docs/reference/settings.md, such as `log-format: json`. Each role ignores the keys of other roles.
# In the mode `cluster`, set `backup-to: REMOTE/BUCKET` here for daily backups of the metadata.
config: {}

# The label of a machine that names its zone. Reading it needs a ClusterRole. "" turns zones and the ClusterRole off.
zoneLabel: topology.kubernetes.io/zone

# Time for which your DNS service caches an answer. A new metadata or storage pod waits this long to become ready,
# because peers may still call its old address.
dnsCacheSeconds: 30

# Use "[::]" if pods have IPv6 addresses.
listenAddress: 0.0.0.0

# Volumes on the machines' own disks. Without `machines`, volumes come from each role's `storageClass`.
# Mount the devices on PATH/disk1, PATH/disk2 and so on, and in the mode `cluster` also on PATH/metadata. Make a folder
# `data` on the metadata device, and in the mode `server` on each disk. If such a device is not mounted one day, its
# pod waits instead of starting empty.
localVolumes:
  machines: []  # values of the label kubernetes.io/hostname
  path: /mnt/cairn

# Each of the next seven sections also takes nodeSelector, tolerations, priorityClassName, podAnnotations, extraVolumes
# and extraVolumeMounts. Cairn sizes its caches and buffers by the memory limit.
metadata:
  replicas: 3  # at most one on each machine
  stopped: false  # true keeps the pods idle, for `cairn admin metadata restore` and `recover`
  size: 20Gi
  storageClass: ""
  config: {}
  resources: {requests: {cpu: 250m}, limits: {memory: 1Gi}}

storage:
  replicas: 3  # at most one on each machine
  disks: 1  # volumes of each pod
  size: 100Gi
  storageClass: ""
  config: {}
  resources: {requests: {cpu: 250m}, limits: {memory: 1Gi}}

gateway:
  replicas: 3
  config: {}
  resources: {requests: {cpu: 250m}, limits: {memory: 1Gi}}

# Replicators do the work of replication, events, journals, lifecycle rules, inventories, tiers and migrations.
replicator:
  replicas: 1  # a second one takes over within seconds, and shares the work
  config: {}
  resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 1Gi}}

server:
  stopped: false
  disks: 1
  size: 100Gi
  storageClass: ""
  config: {}
  resources: {requests: {cpu: 250m}, limits: {memory: 1Gi}}

# The pod in which you run `cairn admin`. It also adds new metadata pods to the cluster.
admin:
  resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 512Mi}}

# The job that makes the secrets and the cluster.
setup:
  # Leave this at 0 (never) with Helm, which waits for the job and deletes it when a new one replaces it.
  deleteAfterSeconds: 0
  resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}

# Any user works. On OpenShift, set the three numbers to null.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# Must be longer than the key `stop-timeout`, which is 5 minutes.
terminationGracePeriodSeconds: 330

# Keeps Cairn from being process 1. That process misses a stop signal in its first moments, and its pod then stays for
# the whole grace period. Turn this off if a sidecar must not see Cairn's process and, with the same user, its files.
shareProcessNamespace: true

# The S3 service. It has the name of the Helm release.
service:
  type: ClusterIP
  port: 9000
  annotations: {}
  tlsSecret: ""  # with tls.crt and tls.key; the S3 port then speaks only TLS

ingress:
  hosts: []  # such as [s3.example.org, "*.s3.example.org"]; without hosts there is no Ingress
  className: ""
  tlsSecret: ""
  annotations: {}

httpRoute:
  parentRefs: []  # such as [{name: public}]; without parents there is no HTTPRoute
  hostnames: []

# The console, behind the service RELEASE-console. With `service.tlsSecret` above, it speaks only TLS too.
# Three keys of `config` concern it: `trusted-proxies` for a proxy with TLS, `insecure-console` to allow signing in
# without TLS, and `public-url`, the S3 address that share links name. `kubectl port-forward` needs none of them.
console:
  enabled: true
  service: {type: ClusterIP, port: 9001, annotations: {}}
  ingress: {hosts: [], className: "", tlsSecret: "", annotations: {}}
  httpRoute: {parentRefs: [], hostnames: []}

# The website port, behind the service RELEASE-website. With `service.tlsSecret` above, it speaks only TLS too.
website:
  enabled: false
  service: {type: ClusterIP, port: 9003, annotations: {}}
  ingress: {hosts: [], className: "", tlsSecret: "", annotations: {}}
  httpRoute: {parentRefs: [], hostnames: []}

# The ports of Swift and of OCI's native API, behind the services RELEASE-swift and RELEASE-oci. They refuse plain HTTP:
# set `service.tlsSecret` above, or one of the keys `trusted-proxies` and `insecure-dialects` of `config`.
swift:
  enabled: false
  service: {type: ClusterIP, port: 9004, annotations: {}}
  ingress: {hosts: [], className: "", tlsSecret: "", annotations: {}}
  httpRoute: {parentRefs: [], hostnames: []}
oci:
  enabled: false
  service: {type: ClusterIP, port: 9005, annotations: {}}
  ingress: {hosts: [], className: "", tlsSecret: "", annotations: {}}
  httpRoute: {parentRefs: [], hostnames: []}

# Pods of the installation reach each other. The lists name other peers, in the form of a NetworkPolicy's `from`.
networkPolicy:
  enabled: true
  s3From: []  # an empty list admits everybody
  # An empty list admits nobody, until the console has an Ingress, an HTTPRoute or a service of another type. It then
  # admits the same peers as `s3From`.
  consoleFrom: []
  websiteFrom: []  # an empty list admits everybody, also in the next two
  swiftFrom: []
  ociFrom: []
  adminFrom:  # an empty list admits nobody
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

monitoring:
  podMonitor: false  # for the Prometheus Operator
  labels: {}
