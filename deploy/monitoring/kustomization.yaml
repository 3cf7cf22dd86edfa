apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: monitoring
resources: [kubernetes.yaml]
configMapGenerator:
  - {name: cairn-prometheus, files: [prometheus.yml=prometheus-kubernetes.yml, alerts.yml]}
  - {name: cairn-dashboards, files: [dashboards/requests.json, dashboards/storage.json, dashboards/cluster.json]}
  - {name: cairn-grafana-sources, files: [grafana/datasources/prometheus.yml]}
  - {name: cairn-grafana-providers, files: [grafana/dashboards/cairn.yml]}
  - {name: cairn-grafana-settings, envs: [grafana/settings.env]}
