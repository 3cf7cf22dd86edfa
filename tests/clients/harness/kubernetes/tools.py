"""Installs the programs of Kubernetes into the cache directory. `install.py kubernetes` calls this module.

If micromamba is installed, it downloads the programs from conda-forge in about a minute. Otherwise Go builds them from
source, which takes about 8 minutes on two cores. On a machine that cannot run pods, only Helm is installed.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from install import install_debian_packages

from ..images import obstacle_to_containers
from ..places import CACHE

KUBERNETES, HELM = "1.34.3", "4.2.0"
TOOLS = CACHE / "kubernetes" / f"{KUBERNETES}-helm-{HELM}"
BIN = TOOLS / "bin"
GATEWAY_API = TOOLS / "gateway-api"
COMPONENTS = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubectl"]
CONDA_PACKAGES = [
    *(f"kubernetes-{part}={KUBERNETES}" for part in ("server", "node", "client")),
    *("etcd=3.4", "coredns=1.8.4", "traefik=3.7", "prometheus=2.34"),
]
DEBIAN_COMMANDS = {"containerd": "containerd", "/usr/sbin/nft": "nftables", "catatonit": "catatonit"}


def install():
    runs_pods = obstacle_to_containers() is None
    if runs_pods and (failures := install_debian_packages(DEBIAN_COMMANDS)):
        sys.exit("\n".join(failures))
    stamp = TOOLS / ("all.installed" if runs_pods else "helm.installed")
    if stamp.exists():
        return
    if not (shutil.which("micromamba") and install_from_conda(runs_pods)):
        build_from_go(runs_pods)
    if (BIN / "traefik").exists():
        module = go_module("sigs.k8s.io/gateway-api@v1.6.0")["Dir"]
        shutil.copytree(Path(module, "config/crd/standard"), GATEWAY_API, dirs_exist_ok=True)
    stamp.touch()


def install_from_conda(runs_pods):
    """Installs the programs from conda-forge, and returns whether that worked. It can fail because conda-forge lacks
    some packages for some processors."""
    shutil.rmtree(TOOLS, ignore_errors=True)
    create = ["micromamba", "create", "--yes", "--quiet", "--prefix", TOOLS, "--override-channels", "-c", "conda-forge"]
    packages = [f"kubernetes-helm={HELM}", *(CONDA_PACKAGES if runs_pods else [])]
    return subprocess.run([*create, *packages], check=False).returncode == 0


def build_from_go(runs_pods):
    print("building the tools of Kubernetes from source, which takes minutes; with micromamba they are downloaded")
    BIN.mkdir(parents=True, exist_ok=True)
    go("install", f"helm.sh/helm/v4/cmd/helm@v{HELM}")
    if not runs_pods:
        return
    go("install", "github.com/coredns/coredns@v1.13.1")
    # `go install` refuses Kubernetes, because its go.mod replaces some modules with local folders. These modules are
    # also published, so write a go.mod that uses the published versions.
    original = Path(go_module(f"k8s.io/kubernetes@v{KUBERNETES}")["GoMod"]).read_text()
    lines = ["module tools", "go 1.24.0", f"require k8s.io/kubernetes v{KUBERNETES}"]
    lines += [f"replace {name} => {name} v0{KUBERNETES[1:]}" for name in re.findall(r"(\S+) => \./staging", original)]
    (TOOLS / "go.mod").write_text("\n".join(lines) + "\n")
    major, minor, _ = KUBERNETES.split(".")
    version = {"gitVersion": f"v{KUBERNETES}", "gitMajor": major, "gitMinor": minor}
    flags = " ".join(f"-X k8s.io/component-base/version.{name}={value}" for name, value in version.items())
    commands = [f"k8s.io/kubernetes/cmd/{name}" for name in COMPONENTS]
    go("build", "-mod=mod", f"-ldflags=-s -w {flags}", "-o", BIN, *commands)
    go("build", "-mod=mod", "-o", BIN / "etcd", "go.etcd.io/etcd/server/v3")


def go_module(name):
    """Downloads a Go module, and returns Go's description of it."""
    return json.loads(go("mod", "download", "-json", name))


def go(*words):
    environment = {**os.environ, "CGO_ENABLED": "0", "GOBIN": str(BIN)}
    return subprocess.run(["go", *words], cwd=TOOLS, env=environment, stdout=subprocess.PIPE, check=True).stdout


if __name__ == "__main__":
    install()
