# Scrapes the processes that targets.yml lists.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: cairn
    # The certificate of a process names no host by default, and a scrape sends no secret. README.md says how to verify.
    tls_config: {insecure_skip_verify: true}
    file_sd_configs:
      - files: [targets.yml]
