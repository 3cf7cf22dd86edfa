# Scrapes all pods of Cairn, also those that are not ready. Each installation becomes a job of its own.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: cairn
    scheme: https
    # The certificate of a process names no host by default, and a scrape sends no secret. README.md says how to verify.
    tls_config: {insecure_skip_verify: true}
    kubernetes_sd_configs:
      - role: pod
        selectors:
          - {role: pod, label: app.kubernetes.io/name=cairn}
    relabel_configs:
      - {action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: admin}
      - {action: drop, source_labels: [__meta_kubernetes_pod_phase], regex: Succeeded|Failed}
      - {target_label: instance, source_labels: [__meta_kubernetes_pod_name]}
      - target_label: job
        source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_app_kubernetes_io_instance]
        separator: /
        replacement: cairn/$1
