"""Renders the Helm chart. `python -m harness.kubernetes.chart` writes the rendered files of deploy/kubernetes."""

import json
import re

import yaml

from ..images import CHECKOUT
from ..processes import run
from .tools import BIN, KUBERNETES

CHART = CHECKOUT / "deploy/helm/cairn"
MANIFESTS = CHECKOUT / "deploy/kubernetes"
MODES = ("server", "cluster")
# These templates get files of their own, so that users can edit them or leave them out.
SEPARATE = ("volumes.yaml", "ingress.yaml", "httproute.yaml")
HEADER = "# Rendered from deploy/helm/cairn: see ../README.md.\n"


def render(values, namespace="cairn", chart=CHART):
    """Returns the manifests of the Helm release `cairn` as text."""
    command = [BIN / "helm", "template", "cairn", chart, "-n", namespace, "--kube-version", KUBERNETES, "-f", "-"]
    return run(command, input=json.dumps(values).encode()).stdout.decode()


def objects(values, chart=CHART):
    """Returns the parsed manifests by kind and name."""
    items = yaml.safe_load_all(render(values, chart=chart))
    return {(item["kind"], item["metadata"]["name"]): item for item in items if item}


def rendered_files(mode):
    """Returns {path: text} for one folder of deploy/kubernetes."""
    folder, files = MANIFESTS / mode, {}
    text = render(yaml.safe_load((folder / "values.yaml").read_text()))
    _, *parts = re.split(r"^---\n# Source: cairn/templates/(.*)\n", text, flags=re.MULTILINE)
    for template, document in zip(parts[::2], parts[1::2]):
        path = folder / (template if template in SEPARATE else "cairn.yaml")
        files[path] = files.get(path, HEADER) + f"---\n{document.strip()}\n"
    return files


if __name__ == "__main__":
    for mode in MODES:
        for path, text in rendered_files(mode).items():
            path.write_text(text)
