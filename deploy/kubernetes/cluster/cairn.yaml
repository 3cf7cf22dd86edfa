# Rendered from deploy/helm/cairn: see ../README.md.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cairn
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7000}, {port: 9000}, {port: 9001}, {port: 9002}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
    - ports: [{port: 9000}]
    - ports: [{port: 9002}]
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn-metadata
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: metadata
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: metadata
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn-storage
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: storage
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: storage
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn-gateway
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: gateway
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: gateway
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn-replicator
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: replicator
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: replicator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cairn-setup
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: setup
---
# Lets the init container of a metadata pod read the labels of its machine.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cairn-metadata
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: metadata
---
# Lets the init container of a storage pod read the labels of its machine.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cairn-storage
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: storage
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: cairn.cairn}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cairn.cairn}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cairn.cairn}
subjects:
  - {kind: ServiceAccount, name: cairn-metadata, namespace: cairn}
  - {kind: ServiceAccount, name: cairn-storage, namespace: cairn}
---
# The job has no right to change or delete a secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cairn-setup
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: setup
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [cairn-setup-done]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - cairn-authority
      - cairn-cluster-key
      - cairn-root
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cairn-setup
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: setup
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: cairn-setup}
subjects:
  - {kind: ServiceAccount, name: cairn-setup, namespace: cairn}
---
apiVersion: v1
kind: Service
metadata:
  name: cairn-console
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: console
  annotations: {}
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: gateway
  ports:
    - {name: console, port: 9001, targetPort: console}
---
apiVersion: v1
kind: Service
metadata:
  name: cairn-metadata
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: metadata
spec:
  clusterIP: None
  # Peers must reach a pod while it catches up, and `cairn admin` must reach a gateway that is not ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: metadata
  ports:
    - {name: admin, port: 9002}
---
apiVersion: v1
kind: Service
metadata:
  name: cairn-storage
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: storage
spec:
  clusterIP: None
  # Peers must reach a pod while it catches up, and `cairn admin` must reach a gateway that is not ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: storage
  ports:
    - {name: admin, port: 9002}
---
apiVersion: v1
kind: Service
metadata:
  name: cairn-gateway
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: gateway
spec:
  clusterIP: None
  # Peers must reach a pod while it catches up, and `cairn admin` must reach a gateway that is not ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: gateway
  ports:
    - {name: admin, port: 9002}
---
apiVersion: v1
kind: Service
metadata:
  name: cairn-replicator
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: replicator
spec:
  clusterIP: None
  # Peers must reach a pod while it catches up, and `cairn admin` must reach a gateway that is not ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: replicator
  ports:
    - {name: admin, port: 9002}
---
apiVersion: v1
kind: Service
metadata:
  name: cairn
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: gateway
  ports:
    - {name: s3, port: 9000, targetPort: s3}
---
# This pod has an operator's certificate. It adds new metadata pods, and operators run `cairn admin` in it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cairn-admin
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: admin
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: admin
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
        app.kubernetes.io/instance: cairn
        app.kubernetes.io/component: admin
      annotations:
        kubectl.kubernetes.io/default-container: cairn
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: prepare
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 10m
              memory: 32Mi
          args:
            - kubernetes
            - prepare
            - --role=operator
            - --name=$(POD)
            - --host=cairn
            - --host=localhost
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: identity, mountPath: /run/cairn}
            - {name: authority, mountPath: /etc/cairn/authority, readOnly: true}
      containers:
        - name: cairn
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 10m
              memory: 32Mi
          args: [kubernetes, join, --set=cairn-metadata]
          env:
            - {name: CAIRN_CERTIFICATES, value: /run/cairn}
            - {name: CAIRN_ADMIN_ENDPOINT, value: "https://cairn-gateway:9002"}
            - name: CAIRN_METADATA
              value: cairn-metadata-0.cairn-metadata:7000,cairn-metadata-1.cairn-metadata:7000,cairn-metadata-2.cairn-metadata:7000
          volumeMounts:
            - {name: identity, mountPath: /run/cairn, readOnly: true}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: authority, secret: {secretName: cairn-authority}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn-metadata
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: metadata
spec:
  replicas: 3
  serviceName: cairn-metadata
  # Pods start together, because they need each other to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: metadata
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
        app.kubernetes.io/instance: cairn
        app.kubernetes.io/component: metadata
      annotations:
        kubectl.kubernetes.io/default-container: cairn
        prometheus.io/port: "9002"
        prometheus.io/scheme: https
        prometheus.io/scrape: "true"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: cairn-metadata
      terminationGracePeriodSeconds: 330
      shareProcessNamespace: true
      # A machine with two of these pods could never be drained, and its failure would count twice.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: cairn
                  app.kubernetes.io/instance: cairn
                  app.kubernetes.io/component: metadata
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: metadata
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: metadata
      initContainers:
        - name: prepare
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
          args:
            - kubernetes
            - prepare
            - --role=metadata
            - --name=$(POD)
            - --host=cairn
            - --host=localhost
            - --machine=$(MACHINE)
            - --zone-label=topology.kubernetes.io/zone
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: identity, mountPath: /run/cairn}
            - {name: authority, mountPath: /etc/cairn/authority, readOnly: true}
            - {name: api-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        - name: cairn
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - name: CAIRN_ADMIN_LISTEN
              value: "0.0.0.0:9002"
            - name: CAIRN_CERTIFICATES
              value: "/run/cairn"
            - name: CAIRN_CONFIG
              value: "/run/cairn/zone.toml"
            - name: CAIRN_DATA
              value: "/data/metadata"
            - name: CAIRN_METADATA
              value: "cairn-metadata-0.cairn-metadata:7000,cairn-metadata-1.cairn-metadata:7000,cairn-metadata-2.cairn-metadata:7000"
            - name: CAIRN_NODE_ADVERTISE
              value: "$(POD).cairn-metadata:7000"
            - name: CAIRN_NODE_LISTEN
              value: "0.0.0.0:7000"
          ports:
            - {name: admin, containerPort: 9002}
            - {name: node, containerPort: 7000}
          args: [metadata]
          # The start may take half an hour, for example while a disk rebuilds its index.
          startupProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: identity, mountPath: /run/cairn, readOnly: true}
            - {name: metadata, mountPath: /data/metadata}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: authority, secret: {secretName: cairn-authority}}
        - name: api-token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: metadata}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
        storageClassName: cairn.cairn
        selector: {matchLabels: {directory: metadata}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn-storage
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: storage
spec:
  replicas: 3
  serviceName: cairn-storage
  # Pods start together, because they need each other to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: storage
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
        app.kubernetes.io/instance: cairn
        app.kubernetes.io/component: storage
      annotations:
        kubectl.kubernetes.io/default-container: cairn
        prometheus.io/port: "9002"
        prometheus.io/scheme: https
        prometheus.io/scrape: "true"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: cairn-storage
      terminationGracePeriodSeconds: 330
      shareProcessNamespace: true
      # A machine with two of these pods could never be drained, and its failure would count twice.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: cairn
                  app.kubernetes.io/instance: cairn
                  app.kubernetes.io/component: storage
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: storage
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: storage
      initContainers:
        - name: prepare
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
          args:
            - kubernetes
            - prepare
            - --role=storage
            - --name=$(POD)
            - --host=cairn
            - --host=localhost
            - --machine=$(MACHINE)
            - --zone-label=topology.kubernetes.io/zone
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: identity, mountPath: /run/cairn}
            - {name: authority, mountPath: /etc/cairn/authority, readOnly: true}
            - {name: api-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        - name: cairn
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - name: CAIRN_ADMIN_LISTEN
              value: "0.0.0.0:9002"
            - name: CAIRN_CERTIFICATES
              value: "/run/cairn"
            - name: CAIRN_CONFIG
              value: "/run/cairn/zone.toml"
            - name: CAIRN_DATA
              value: "/data/disk1"
            - name: CAIRN_METADATA
              value: "cairn-metadata-0.cairn-metadata:7000,cairn-metadata-1.cairn-metadata:7000,cairn-metadata-2.cairn-metadata:7000"
            - name: CAIRN_NODE_ADVERTISE
              value: "$(POD).cairn-storage:7000"
            - name: CAIRN_NODE_LISTEN
              value: "0.0.0.0:7000"
          ports:
            - {name: admin, containerPort: 9002}
            - {name: node, containerPort: 7000}
          args: [storage]
          # The start may take half an hour, for example while a disk rebuilds its index.
          startupProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: identity, mountPath: /run/cairn, readOnly: true}
            - {name: disk1, mountPath: /data/disk1}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: authority, secret: {secretName: cairn-authority}}
        - name: api-token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: disk1}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
        storageClassName: cairn.cairn
        selector: {matchLabels: {directory: disk1}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn-gateway
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: gateway
spec:
  replicas: 3
  serviceName: cairn-gateway
  # Pods start together, because they need each other to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: gateway
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
        app.kubernetes.io/instance: cairn
        app.kubernetes.io/component: gateway
      annotations:
        kubectl.kubernetes.io/default-container: cairn
        prometheus.io/port: "9002"
        prometheus.io/scheme: https
        prometheus.io/scrape: "true"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 330
      shareProcessNamespace: true
      # The constraints below skip every machine that has no zone. This rule spreads the pods there too.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: cairn
                    app.kubernetes.io/instance: cairn
                    app.kubernetes.io/component: gateway
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: gateway
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: gateway
      initContainers:
        - name: prepare
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
          args:
            - kubernetes
            - prepare
            - --role=gateway
            - --name=$(POD)
            - --host=cairn
            - --host=localhost
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: identity, mountPath: /run/cairn}
            - {name: authority, mountPath: /etc/cairn/authority, readOnly: true}
      containers:
        - name: cairn
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - name: CAIRN_ADMIN_LISTEN
              value: "0.0.0.0:9002"
            - name: CAIRN_CERTIFICATES
              value: "/run/cairn"
            - name: CAIRN_CLUSTER_KEY_FILE
              value: "/etc/cairn/key/cluster-key"
            - name: CAIRN_CONSOLE_LISTEN
              value: "0.0.0.0:9001"
            - name: CAIRN_LISTEN
              value: "0.0.0.0:9000"
            - name: CAIRN_METADATA
              value: "cairn-metadata-0.cairn-metadata:7000,cairn-metadata-1.cairn-metadata:7000,cairn-metadata-2.cairn-metadata:7000"
          ports:
            - {name: admin, containerPort: 9002}
            - {name: s3, containerPort: 9000}
            - {name: console, containerPort: 9001}
          args: [gateway]
          # The start may take half an hour, for example while a disk rebuilds its index.
          startupProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: admin, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: identity, mountPath: /run/cairn, readOnly: true}
            - {name: key, mountPath: /etc/cairn/key, readOnly: true}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: authority, secret: {secretName: cairn-authority}}
        - {name: key, secret: {secretName: cairn-cluster-key}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn-replicator
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: replicator
spec:
  replicas: 1
  serviceName: cairn-replicator
  # Pods start together, because they need each other to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: replicator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
        app.kubernetes.io/instance: cairn
        app.kubernetes.io/component: replicator
      annotations:
        kubectl.kubernetes.io/default-container: cairn
        prometheus.io/port: "9002"
        prometheus.io/scheme: https
        prometheus.io/scrape: "true"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 330
      shareProcessNamespace: true
      # The constraints below skip every machine that has no zone. This rule spreads the pods there too.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: cairn
                    app.kubernetes.io/instance: cairn
                    app.kubernetes.io/component: replicator
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: replicator
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cairn
              app.kubernetes.io/instance: cairn
              app.kubernetes.io/component: replicator
      initContainers:
        - name: prepare
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 50m
              memory: 128Mi
          args:
            - kubernetes
            - prepare
            - --role=gateway
            - --name=$(POD)
            - --host=cairn
            - --host=localhost
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: identity, mountPath: /run/cairn}
            - {name: authority, mountPath: /etc/cairn/authority, readOnly: true}
      containers:
        - name: cairn
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 50m
              memory: 128Mi
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - name: CAIRN_ADMIN_LISTEN
              value: "0.0.0.0:9002"
            - name: CAIRN_CERTIFICATES
              value: "/run/cairn"
            - name: CAIRN_CLUSTER_KEY_FILE
              value: "/etc/cairn/key/cluster-key"
            - name: CAIRN_METADATA
              value: "cairn-metadata-0.cairn-metadata:7000,cairn-metadata-1.cairn-metadata:7000,cairn-metadata-2.cairn-metadata:7000"
          ports:
            - {name: admin, containerPort: 9002}
          args: [replicator]
          # The start may take half an hour, for example while a disk rebuilds its index.
          startupProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: admin, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: identity, mountPath: /run/cairn, readOnly: true}
            - {name: key, mountPath: /etc/cairn/key, readOnly: true}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: authority, secret: {secretName: cairn-authority}}
        - {name: key, secret: {secretName: cairn-cluster-key}}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A job's pod cannot be changed, so each change of the pod gives the job a new name. Later jobs only check that the
  # secrets exist.
  name: cairn-setup-5f3d7172
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: setup
  # Without this annotation, Argo CD would report the deleted job as missing.
  annotations: {argocd.argoproj.io/hook: Sync}
spec:
  # The job keeps trying for days, for example while a pod waits for its volume.
  backoffLimit: 1000
  ttlSecondsAfterFinished: 60
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
        app.kubernetes.io/instance: cairn
        app.kubernetes.io/component: setup
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: true
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: cairn-setup
      restartPolicy: OnFailure
      terminationGracePeriodSeconds: 1
      containers:
        - name: setup
          image: localhost/cairn:0.3.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 10m
              memory: 32Mi
          args:
            - kubernetes
            - setup
            - --name=cairn
            - --metadata=cairn-metadata-0.cairn-metadata:7000,cairn-metadata-1.cairn-metadata:7000,cairn-metadata-2.cairn-metadata:7000
            - --region=us-east-1
            - --disks=3
          volumeMounts:
            - {name: identity, mountPath: /run/cairn, readOnly: false}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
