"""Runs a real Kubernetes on this machine. Each node has its own containerd, kubelet and /mnt.

Everything runs in one network namespace and one process namespace, so the machine's own network stays untouched. The
first process in the namespaces ends when its standard input closes. The kernel then ends all other processes in the
namespaces. So no process is left behind, even if the tests are killed.
"""

import ctypes
import hashlib
import io
import json
import os
import resource
import secrets
import shutil
import socket
import ssl
import subprocess
import tarfile
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPSConnection
from pathlib import Path

from .. import images
from ..processes import Daemon, cairn_binary, clean_environment, http_status, pid_alive, run
from ..waiting import wait_until
from .tools import BIN, TOOLS

NETWORK, SERVICES = "10.89.0", "10.96.0.0/16"
HOST = f"{NETWORK}.1"
API_SERVICE = "10.96.0.1"  # the service `kubernetes` gets the first address of `SERVICES`
ETCD = "http://127.0.0.1:2379"
PAUSE_IMAGE = "localhost/pause:1"
CGROUPS = Path("/sys/fs/cgroup")
CGROUP_PREFIX = "cairn-kubernetes-"
# Long enough for a busy machine with two cores.
WAIT_SECONDS = 300

CONTAINERD = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[debug]
level = "warn"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE_IMAGE}"
disable_apparmor = true
restrict_oom_score_adj = true  # lowering the score needs CAP_SYS_RESOURCE
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "/run/lab/cni"}}
"""
ADDRESSES = {
    "type": "host-local",
    "dataDir": "/run/lab/addresses",
    "ranges": [[{"subnet": f"{NETWORK}.0/24", "rangeStart": f"{NETWORK}.20", "gateway": HOST}]],
    "routes": [{"dst": "0.0.0.0/0"}],
}
BRIDGE = {"type": "bridge", "bridge": "pods", "isGateway": True, "hairpinMode": True, "ipam": ADDRESSES}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "clusterDNS": [HOST],
    "clusterDomain": "cluster.local",
    "resolvConf": "",
    "enforceNodeAllocatable": [],
    "evictionHard": {"memory.available": "100Mi"},
    "failSwapOn": False,
    "healthzPort": 0,
    "imageGCHighThresholdPercent": 100,
    "localStorageCapacityIsolation": False,
    "makeIPTablesUtilChains": False,
    "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
    "oomScoreAdj": 0,
    "volumePluginDir": "/var/lib/kubelet/volume-plugins",
}
COREFILE = f""".:53 {{
    bind {HOST}
    kubernetes cluster.local {{
        kubeconfig kubeconfig lab
    }}
}}
"""


@contextmanager
def running(directory, nodes):
    """Runs Kubernetes during the `with` block. In the block, the calling thread uses the network of Kubernetes.
    New threads and processes inherit that network."""
    with ExitStack() as cleanup:
        lab = Lab(directory, cleanup)
        try:
            lab.start(nodes)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{lab.logs()}") from None
        yield lab


class Lab:
    """A running Kubernetes, with methods to query it and to add nodes. Use `running` to get one."""

    kind = "Kubernetes"

    def __init__(self, directory, cleanup):
        self.directory, self.daemons, self._cleanup = directory, {}, cleanup
        self.cgroup = f"{CGROUP_PREFIX}{os.getpid()}"
        self._token = secrets.token_hex()
        self.environment = clean_environment(
            KUBECONFIG=str(directory / "kubeconfig"),
            KUBECACHEDIR=str(directory / "cache"),
            PATH=f"{directory}/bin:{os.environ['PATH']}:/usr/sbin",
        )

    def start(self, nodes):
        self._write_files()
        self._enter_namespaces()
        self._start_api_server()
        self._start_controllers()
        self.add_nodes(*range(1, nodes + 1))
        self.wait(lambda: self.items("serviceaccounts"), "the controllers run")
        self.wait(proxy_forwards, "kube-proxy forwards connections to a service")
        self.wait(dns_resolves, "the DNS server knows the address of a service")

    def kubectl(self, *words, **options):
        """Runs kubectl, and returns its output. The options are those of `run`."""
        return run([BIN / "kubectl", *words], self.environment, **options).stdout.decode()

    def get(self, *words):
        """Returns the parsed output of `kubectl get`: one object, or a list of objects."""
        found = json.loads(self.kubectl("get", *words, "-o", "json"))
        return found.get("items", found)

    def api(self, path):
        """Returns the API server's answer. For polling, this needs far less processor time than kubectl."""
        trust = ssl.create_default_context(cafile=self.directory / "pki/apiserver.crt")
        with closing(HTTPSConnection(HOST, 6443, timeout=60, context=trust)) as connection:
            connection.request("GET", path, headers={"Authorization": f"Bearer {self._token}"})
            return connection.getresponse().read()

    def items(self, collection):
        return json.loads(self.api(f"/api/v1/{collection}"))["items"]

    def wait(self, event, description):
        """Works like `wait_until`, but fails at once if a part of Kubernetes has ended."""
        daemons = self.daemons.values()
        return wait_until(lambda: all(one.require_running() for one in daemons) and event(), description, WAIT_SECONDS)

    def delete_pods(self, *names, flags=()):
        """Deletes pods, and waits until they are gone. kubectl's own wait can miss the end of a pod that its
        StatefulSet replaces at once, and then waits for the end of the new pod."""

        def uids():
            return {pod["metadata"]["uid"] for pod in self.get("pods") if pod["metadata"]["name"] in names}

        old = uids()
        self.kubectl("delete", "pods", *names, "--wait=false", *flags)
        self.wait(lambda: not old & uids(), f"the pods {names} are gone")

    def launch(self, name, *command):
        """Starts a program that ends together with Kubernetes."""
        namespaces = f"/proc/{self._holder.pid}/ns"
        enter = ["nsenter", f"--pid={namespaces}/pid_for_children", f"--mount={namespaces}/mnt"]
        command = [*enter, "env", f"--chdir={self.directory}", *command]
        self.daemons[name] = Daemon(command, self.directory / f"{name}.log", self.environment)

    def add_nodes(self, *numbers):
        """Starts node-N in zone-N for each number, and waits until the nodes are ready."""
        for number in numbers:
            name, address = f"node-{number}", f"{NETWORK}.{number}"
            for volume in ("metadata/data", "disk1", "disk2", "disk3"):
                (self.directory / name / "mnt/cairn" / volume).mkdir(parents=True)
            make_cgroup(f"{self.cgroup}/{name}")
            self._ip(f"address replace {address}/24 dev pods")
            self._write(f"{name}/kubelet.json", {**KUBELET, "address": address, "cgroupRoot": f"/{self.cgroup}/{name}"})
            script = Path(__file__).with_name("node.sh")
            self.launch(name, "unshare", "--mount", "sh", script, self.directory, TOOLS, name, address)
        wanted = {f"node-{number}" for number in numbers}
        self.wait(lambda: wanted <= ready_names(self.items("nodes")), "the nodes are ready")
        pages = [f"/api/v1/nodes/{name}/proxy/healthz" for name in wanted]
        self.wait(lambda: all(self.api(page) == b"ok" for page in pages), "the kubelets answer")

    def pid_of(self, pod):
        """Returns the id of the process in a pod's container."""
        container = pod["status"]["containerStatuses"][0]["containerID"].rpartition("/")[2]
        # Unlike `glob`, `os.walk` skips the group of another container that ends meanwhile.
        groups = (Path(folder) for root in hierarchies() for folder, _, _ in os.walk(root / self.cgroup))
        files = (group / "cgroup.procs" for group in groups if group.name == container)
        return int(next(files).read_text().split()[0])

    def logs(self):
        """Returns the state of all pods, and the end of each log."""
        files = sorted([*self.directory.glob("*.log"), *self.directory.glob("node-*/var/log/pods/*/*/*.log")])
        ends = [f"--- {file}\n{file.read_text(errors='replace')[-2500:]}" for file in files if file.exists()]
        pods = self.kubectl("get", "pods", "-A", "-o", "wide", check=False)
        return "\n".join([pods, self.kubectl("events", "-A", "--types=Warning", check=False)[-5000:], *ends])

    def _write_files(self):
        cluster = {"server": f"https://{HOST}:6443", "certificate-authority": "pki/apiserver.crt"}
        kubeconfig = {
            "current-context": "lab",
            "clusters": [{"name": "lab", "cluster": cluster}],
            "users": [{"name": "lab", "user": {"token": self._token}}],
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}],
        }
        self._write("kubeconfig", kubeconfig)
        self._write("tokens.csv", f"{self._token},admin,1,system:masters\n")
        self._write("containerd.toml", CONTAINERD)
        self._write("Corefile", COREFILE)
        self._write("cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [BRIDGE]})
        run(["openssl", "genrsa", "-out", self.directory / "accounts.key", "2048"])
        (self.directory / "pause.tar").write_bytes(pause_image())
        shutil.copy(images.archive(images.CAIRN), self.directory / "cairn.tar")
        (self.directory / "bin").mkdir()
        for name, program in {"kubectl": BIN / "kubectl", "helm": BIN / "helm", "cairn": cairn_binary()}.items():
            (self.directory / "bin" / name).symlink_to(Path(program).resolve())

    def _write(self, name, content):
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))

    def _enter_namespaces(self):
        self._cleanup.callback(wait_until, remove_cgroups, "the cgroups are empty", WAIT_SECONDS)
        make_cgroup(self.cgroup)
        # This process keeps the namespaces alive. `echo` reports that they exist; `cat` runs until its input closes.
        first = [*"unshare --net --pid --kill-child --mount-proc catatonit -- sh -c".split(), "echo; cat"]
        self._holder = subprocess.Popen(first, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        self._cleanup.callback(self._stop)
        assert self._holder.stdout.readline(), "the namespaces could not be made"
        # Remember the thread's current network, so that the cleanup can return to it.
        self._cleanup.callback(enter_network, self._cleanup.enter_context(open("/proc/thread-self/ns/net")))
        with open(f"/proc/{self._holder.pid}/ns/net") as network:
            enter_network(network)
        self._ip("link set lo up")
        # Without a fixed hardware address, the bridge would change its address as pods come and go.
        self._ip("link add pods address 02:00:00:00:00:01 up type bridge")
        self._ip(f"address add {HOST}/24 dev pods")
        self._ip(f"route add {SERVICES} dev pods")

    def _ip(self, line):
        run(["ip", *line.split()], self.environment)

    def _stop(self):
        self._holder.communicate(timeout=WAIT_SECONDS)
        for daemon in self.daemons.values():
            daemon.kill()

    def _start_api_server(self):
        self.launch("etcd", BIN / "etcd", "--data-dir=etcd", "--unsafe-no-fsync")
        # The API server exits if etcd stays silent for too long.
        self.wait(lambda: http_status(f"{ETCD}/health") == 200, "etcd answers")
        flags = f"""--etcd-servers={ETCD} --advertise-address={HOST} --cert-dir=pki
            --token-auth-file=tokens.csv --authorization-mode=RBAC --service-cluster-ip-range={SERVICES}
            --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=accounts.key
            --service-account-signing-key-file=accounts.key --kubelet-preferred-address-types=InternalIP"""
        self.launch("api-server", BIN / "kube-apiserver", *flags.split())
        self.wait(lambda: self.api("/readyz") == b"ok", "the API server is ready")

    def _start_controllers(self):
        programs = {
            "kube-scheduler": "--leader-elect=false --secure-port=0",
            "kube-controller-manager": """--leader-elect=false --secure-port=0 --root-ca-file=pki/apiserver.crt
                --service-account-private-key-file=accounts.key --flex-volume-plugin-dir=plugins""",
            # All nodes share one network, so one proxy serves them all.
            "kube-proxy": f"""--proxy-mode=nftables --hostname-override=node-1 --bind-address={HOST} --masquerade-all
                --conntrack-max-per-core=0 --oom-score-adj=0""",
        }
        for name, flags in programs.items():
            self.launch(name, BIN / name, "--kubeconfig=kubeconfig", *flags.split())
        self.launch("dns", BIN / "coredns")


def proxy_forwards():
    """Connects to the service `kubernetes`. Raises OSError until kube-proxy has installed its rules."""
    with socket.create_connection((API_SERVICE, 443), timeout=1):
        return True


def dns_resolves():
    """Returns whether the DNS server gives the address of the service `kubernetes`."""
    labels = b"kubernetes.default.svc.cluster.local.".split(b".")
    header = bytes.fromhex("0001 0100 0001 0000 0000 0000")  # id 1, a query with one question
    question = b"".join(bytes([len(label)]) + label for label in labels) + bytes.fromhex("0001 0001")  # A, IN
    with socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.settimeout(1)
        dns.connect((HOST, 53))
        dns.send(header + question)
        return socket.inet_aton(API_SERVICE) in dns.recv(512)


def is_ready(item):
    """Returns whether a pod or a node is ready, and is not being deleted."""
    conditions = {condition["type"]: condition["status"] for condition in item["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in item["metadata"]


def ready_names(items):
    return {item["metadata"]["name"] for item in items if is_ready(item)}


def enter_network(namespace):
    """Moves the calling thread into a network namespace. Python before 3.12 lacks `os.setns`."""
    if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot enter the network namespace")


def hierarchies():
    """Returns the root directories of the cgroups. Version 2 has one root; version 1 has one for each controller."""
    if (CGROUPS / "cgroup.controllers").exists():
        return [CGROUPS]
    return sorted({file.parent.resolve() for file in CGROUPS.glob("*/cgroup.procs")})


def make_cgroup(name):
    for root in hierarchies():
        group = root / name
        group.mkdir(exist_ok=True)
        if root == CGROUPS:
            for controller in (group.parent / "cgroup.controllers").read_text().split():
                (group.parent / "cgroup.subtree_control").write_text(f"+{controller}")
        elif (group / "cpuset.cpus").exists():
            for file in ("cpuset.cpus", "cpuset.mems"):
                (group / file).write_text((group.parent / file).read_text())
        # By default, all pods together would get the same share of processor time as a single process outside of
        # Kubernetes. Give them four times that share.
        for file, weight in {"cpu.shares": "4096", "cpu.weight": "400"}.items():
            if (group / file).exists():
                (group / file).write_text(weight)


def remove_cgroups():
    """Removes the cgroups of this test process, and the leftover cgroups of dead test processes."""
    for group in (group for root in hierarchies() for group in root.glob(f"{CGROUP_PREFIX}*")):
        owner = int(group.name.removeprefix(CGROUP_PREFIX))
        if owner == os.getpid() or not pid_alive(owner):
            for folder, _, _ in os.walk(group, topdown=False):
                os.rmdir(folder)
    return True


def pause_image():
    """Returns an archive of the "pause" image. Kubernetes runs it in each pod, to keep the pod's namespaces alive."""
    layer = tar_of({"pause": Path(shutil.which("catatonit")).read_bytes()})
    config = {
        "os": "linux",
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine],
        "config": {"Entrypoint": ["/pause", "-P"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = json.dumps([{"Config": "config", "Layers": ["layer"], "RepoTags": [PAUSE_IMAGE]}])
    return tar_of({"layer": layer, "config": json.dumps(config).encode(), "manifest.json": manifest.encode()})


def tar_of(files):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()
