# Prometheus and Grafana on one machine. They use its network, so they reach an admin port on 127.0.0.1.
name: cairn-monitoring

services:
  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    command:
      - --config.file=/etc/cairn-monitoring/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --web.listen-address=127.0.0.1:9090
    network_mode: host
    restart: unless-stopped
    volumes:
      - .:/etc/cairn-monitoring:ro,z
      - samples:/prometheus

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    env_file: grafana/settings.env
    network_mode: host
    restart: unless-stopped
    volumes:
      - ./grafana/datasources:/etc/grafana/provisioning/datasources:ro,z
      - ./grafana/dashboards:/etc/grafana/provisioning/dashboards:ro,z
      - ./dashboards:/etc/cairn-dashboards:ro,z

volumes:
  samples:
