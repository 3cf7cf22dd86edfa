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
  name: cairn-server
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: server
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: server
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
    app.kubernetes.io/component: server
  ports:
    - {name: console, port: 9001, targetPort: console}
---
apiVersion: v1
kind: Service
metadata:
  name: cairn-server
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: server
spec:
  clusterIP: None
  # Peers must reach a pod while it catches up, and `cairn admin` must reach a gateway that is not ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: server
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
    app.kubernetes.io/component: server
  ports:
    - {name: s3, port: 9000, targetPort: s3}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn-server
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
    app.kubernetes.io/component: server
spec:
  replicas: 1
  serviceName: cairn-server
  # Pods start together, because they need each other to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
      app.kubernetes.io/instance: cairn
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
        app.kubernetes.io/instance: cairn
        app.kubernetes.io/component: server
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
            - name: CAIRN_ADMIN_CA_FILE
              value: "/run/cairn/ca.crt"
            - name: CAIRN_ADMIN_ENDPOINT
              value: "https://localhost:9002"
            - name: CAIRN_ADMIN_LISTEN
              value: "0.0.0.0:9002"
            - name: CAIRN_ADMIN_TLS_CERTIFICATE
              value: "/run/cairn/tls.crt"
            - name: CAIRN_ADMIN_TLS_KEY
              value: "/run/cairn/tls.key"
            - name: CAIRN_CLUSTER_KEY_FILE
              value: "/etc/cairn/key/cluster-key"
            - name: CAIRN_CONSOLE_LISTEN
              value: "0.0.0.0:9001"
            - name: CAIRN_CREATE_CLUSTER
              value: "true"
            - name: CAIRN_DATA
              value: "/data/disk1"
            - name: CAIRN_LISTEN
              value: "0.0.0.0:9000"
            - name: CAIRN_REGION
              value: "us-east-1"
            - name: CAIRN_ROOT_ACCESS_KEY_FILE
              value: "/etc/cairn/root/access-key"
            - name: CAIRN_ROOT_SECRET_KEY_FILE
              value: "/etc/cairn/root/secret-key"
          ports:
            - {name: admin, containerPort: 9002}
            - {name: s3, containerPort: 9000}
            - {name: console, containerPort: 9001}
          args: [server]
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
            - {name: root, mountPath: /etc/cairn/root, readOnly: true}
            - {name: disk1, mountPath: /data/disk1}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: authority, secret: {secretName: cairn-authority}}
        - {name: key, secret: {secretName: cairn-cluster-key}}
        - {name: root, secret: {secretName: cairn-root}}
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
apiVersion: batch/v1
kind: Job
metadata:
  # A job's pod cannot be changed, so each change of the pod gives the job a new name. Later jobs only check that the
  # secrets exist.
  name: cairn-setup-bb8270e1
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
          volumeMounts:
            - {name: identity, mountPath: /run/cairn, readOnly: false}
      volumes:
        - {name: identity, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
