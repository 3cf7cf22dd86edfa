"""Runs Prometheus beside the test Kubernetes, with the configuration in deploy/monitoring."""

import json
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

import yaml

from ..images import CHECKOUT
from .tools import BIN

MONITORING = CHECKOUT / "deploy/monitoring"
PORT = 9090
# A template for kubectl that prints each pod as a scrape target of Prometheus. The labels are those that Prometheus
# would set if it discovered the pod itself.
TARGET = """{{range .items}}{{if .status.podIP}}
- targets: ["{{.status.podIP}}:9002"]
  labels:
    __meta_kubernetes_namespace: {{.metadata.namespace}}
    __meta_kubernetes_pod_name: {{.metadata.name}}
    __meta_kubernetes_pod_container_port_name: admin
    __meta_kubernetes_pod_label_app_kubernetes_io_instance: {{index .metadata.labels "app.kubernetes.io/instance"}}
{{end}}{{end}}"""
LIST_TARGETS = """while sleep 5; do
    kubectl get pods -A -l apps.kubernetes.io/pod-index -o "go-template=$0" > targets.new && mv targets.new targets.yml
done"""


def start_prometheus(lab):
    config = yaml.safe_load((MONITORING / "prometheus-kubernetes.yml").read_text())
    config["rule_files"] = [str(MONITORING / name) for name in config["rule_files"]]
    job, program = config["scrape_configs"][0], BIN / "prometheus"
    if program.exists():
        job["kubernetes_sd_configs"][0]["kubeconfig_file"] = lab.environment["KUBECONFIG"]
    else:
        # Debian's Prometheus cannot discover pods through the Kubernetes API, so kubectl lists the pods for it.
        del job["kubernetes_sd_configs"]
        job["file_sd_configs"], program = [{"files": ["targets.yml"], "refresh_interval": "5s"}], "prometheus"
        lab.launch("targets", "sh", "-c", LIST_TARGETS, TARGET)
    (lab.directory / "prometheus.yml").write_text(json.dumps(config))
    lab.launch("prometheus", program, "--config.file=prometheus.yml", "--storage.tsdb.path=samples")


def query(expression):
    url = f"http://127.0.0.1:{PORT}/api/v1/query?{urlencode({'query': expression})}"
    with build_opener(ProxyHandler({})).open(url, timeout=30) as answer:
        return json.load(answer)["data"]["result"]
