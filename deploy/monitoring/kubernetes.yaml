# Prometheus and Grafana in one pod, for a first look. Only `kubectl port-forward` reaches them, and the samples are
# lost with the pod. The namespace is left out on purpose: deleting these objects must not delete its other contents.
apiVersion: v1
kind: ServiceAccount
metadata: {name: cairn-monitoring}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: cairn-monitoring}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cairn-monitoring}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cairn-monitoring}
subjects:
  - {kind: ServiceAccount, name: cairn-monitoring, namespace: monitoring}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cairn-monitoring}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: cairn-monitoring}
  template:
    metadata:
      labels: {app.kubernetes.io/name: cairn-monitoring}
    spec:
      serviceAccountName: cairn-monitoring
      securityContext: {runAsNonRoot: true, runAsUser: 472, fsGroup: 472, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: prometheus
          image: docker.io/prom/prometheus:v3.5.0
          args:
            - --config.file=/etc/cairn-monitoring/prometheus.yml
            - --storage.tsdb.path=/prometheus
            - --web.listen-address=127.0.0.1:9090
            - --storage.tsdb.retention.size=1GB
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 50m, memory: 256Mi}}
          volumeMounts:
            - {name: prometheus, mountPath: /etc/cairn-monitoring}
            - {name: samples, mountPath: /prometheus}
        - name: grafana
          image: docker.io/grafana/grafana:12.1.0
          envFrom:
            - configMapRef: {name: cairn-grafana-settings}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 50m, memory: 256Mi}}
          volumeMounts:
            - {name: sources, mountPath: /etc/grafana/provisioning/datasources}
            - {name: providers, mountPath: /etc/grafana/provisioning/dashboards}
            - {name: dashboards, mountPath: /etc/cairn-dashboards}
      volumes:
        - {name: samples, emptyDir: {}}
        - {name: prometheus, configMap: {name: cairn-prometheus}}
        - {name: sources, configMap: {name: cairn-grafana-sources}}
        - {name: providers, configMap: {name: cairn-grafana-providers}}
        - {name: dashboards, configMap: {name: cairn-dashboards}}
