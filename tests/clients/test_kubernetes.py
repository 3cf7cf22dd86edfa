"""Tests the Helm chart in a real Kubernetes, which runs on this machine (the fixture `lab`).

`follow("words")` runs the code block of the manual that contains these words. Most tests share one installed
cluster, and run in the order of this file. The pytest option `--full-form` adds the slow tests.
"""

import base64
import json
import os
import re
import shutil
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml

from conftest import DEPLOYMENTS
from harness import manual
from harness.console_http import Visitor
from harness.images import obstacle_to_containers
from harness.kubernetes.chart import render
from harness.kubernetes.installation import ROLES, Installation, SdkLoad
from harness.kubernetes.lab import PAUSE_IMAGE, is_ready, ready_names, running
from harness.kubernetes.monitoring import query, start_prometheus
from harness.kubernetes.tools import BIN, GATEWAY_API
from harness.load import assert_all_read, put_all
from harness.processes import Daemon, http_status
from harness.steady_load import COUNTS_PREFIX, SteadyLoad

pytestmark = [pytest.mark.kubernetes, pytest.mark.alone, pytest.mark.xdist_group("kubernetes"), pytest.mark.timeout(900)]
slow = pytest.mark.skipif("not config.getoption('--full-form')", reason="slow: `make kubernetes` runs it")

OBJECTS = [(f"object-{number}", 10_000 * number) for number in range(1, 30)]


@pytest.fixture(scope="module")
def lab(request, work_directory):
    if obstacle := obstacle_to_containers():
        pytest.skip(obstacle)
    with running(work_directory / "kubernetes", nodes=3) as lab:
        request.config.stash[DEPLOYMENTS].append(lab)
        yield lab
        request.config.stash[DEPLOYMENTS].remove(lab)


@pytest.fixture(scope="module")
def installed(lab, tmp_path_factory):
    cairn, began = Installation(lab, tmp_path_factory.mktemp("helm")), time.monotonic()
    cairn.follow("helm install")
    cairn.install_seconds = time.monotonic() - began
    cairn.follow("> cairn-secrets.yaml")
    cairn.connect()
    cairn.s3().create_bucket(Bucket="first")
    cairn.first_objects = put_all(cairn, "first", OBJECTS)
    start_prometheus(lab)
    return cairn


@pytest.fixture
def cairn(installed):
    """The installed Cairn cluster. After each test, the objects that `installed` stored must still be readable."""
    # Fail at once if the cluster is broken. Otherwise, after one failure, each later test would wait for its timeout.
    assert all(map(is_ready, installed.pods().values())), "an earlier test has left pods that are not ready"
    installed.wait_until_healthy()
    yield installed
    assert_all_read(installed, "first", installed.first_objects)


@pytest.fixture
def bucket(cairn, bucket_names):
    name = bucket_names()
    cairn.s3().create_bucket(Bucket=name)
    return name


def test_one_server_installs_with_kustomize_and_keeps_its_objects(lab, tmp_path):
    server = Installation(lab, tmp_path)
    # Use another namespace and other directories, because the cluster of the other tests needs the namespace `cairn`
    # and the directories below /mnt/cairn.
    disk = lab.directory / "node-1/mnt/single/disk1"
    (disk / "data").mkdir(parents=True)
    server.shell(
        "sed -i 's/^namespace: cairn/namespace: single/; s|mnt/cairn|mnt/single|; s/cairn[.]cairn/single/' "
        "deploy/kubernetes/server/*"
    )
    status = server.follow("apply --kustomize", replace={"namespace cairn": "namespace single"})
    assert "nothing needs attention" in status
    lab.kubectl("config", "set-context", "--current", "--namespace=single")
    server.connect()
    lab.wait(lambda: http_status(server.endpoint), "the service answers")
    server.s3().create_bucket(Bucket="kept")
    stored = put_all(server, "kept", OBJECTS)

    unmounted = disk.rename(disk.with_name("unmounted"))
    disk.mkdir()
    lab.delete_pods("cairn-server-0")
    lab.wait(lambda: "disk1/data" in str([event.get("message") for event in lab.items("events")]), "a mount fails")
    unmounted.rename(disk)  # fails if the pod has written into the empty mount point
    lab.wait(lambda: ready_names(server.pods("server").values()) and http_status(server.endpoint), "a new pod serves")
    assert_all_read(server, "kept", stored)
    lab.kubectl("delete", "namespace", "single", "--wait=false")


def test_the_chart_installs_one_storage_pod_on_each_machine_in_its_zone(lab, cairn):
    print(f"{COUNTS_PREFIX}Kubernetes: the chart installs in {cairn.install_seconds:.0f} s")
    # All pods start together. Each must wait, without crashing, until the chart's setup job has made the cluster.
    assert {pod["status"]["containerStatuses"][0]["restartCount"] for pod in cairn.pods().values()} == {0}
    zones = {node["name"]: node["zone"] for node in cairn.show("node", "list") if "storage" in node["name"]}
    pods = cairn.pods("storage")
    assert zones == {name: pod["spec"]["nodeName"].replace("node", "zone") for name, pod in pods.items()}
    assert sorted(zones.values()) == ["zone-1", "zone-2", "zone-3"]
    assert [disk["state"] for disk in cairn.show("status")["disks"]] == ["active"] * 6


def test_the_console_takes_a_sign_in_through_a_forwarded_port_but_none_over_plain_http(lab, cairn, tmp_path):
    command = [*manual.BASH, f"exec {manual.block('Kubernetes', 'port-forward')}"]
    forwarder, url = Daemon(command, tmp_path / "forward.log", cairn.variables), "http://127.0.0.1:9001/"
    try:
        lab.wait(lambda: forwarder.require_running() and http_status(url) == 200, "the port is forwarded")
        assert b"<Name>first</Name>" in Visitor(url).sign_in(cairn).s3("GET", {}).data
    finally:
        forwarder.kill()
    address = lab.kubectl("get", "service", "cairn-console", "--output=jsonpath={.spec.clusterIP}")
    answer = Visitor(f"http://{address}:9001/", source="").attempt(name=cairn.access_key, secret=cairn.secret_key)
    assert b"InsecureConnection" in answer.data


def test_a_pod_signs_in_with_the_token_of_its_service_account(lab, cairn):
    number = cairn.show("account", "create", "sales", "--email", "sales@example.org")["account_id"]
    names = {"501627895812": number, "https://s3.example.org": cairn.endpoint, "example.org/backup": PAUSE_IMAGE}
    cairn.shell(manual.block("Pods", replace=names))
    # No image here has an SDK, so the pod borrows the Python of the tests.
    spec = yaml.safe_load(manual.block("Pods", language="yaml", replace=names))
    for index, path in enumerate(filter(os.path.exists, {"/usr", "/lib", "/lib64", sys.prefix, sys.base_prefix})):
        spec["volumes"].append({"name": f"host-{index}", "hostPath": {"path": path}})
        spec["containers"][0]["volumeMounts"].append({"name": f"host-{index}", "mountPath": path, "readOnly": True})
    lab.kubectl("create", "namespace", "apps")
    for account, expected in {"backup": "make_bucket: of-a-pod", "other": "AccessDenied"}.items():
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": account}}
        printed = cairn.shell(
            f"""kubectl -n apps create serviceaccount {account}
            kubectl -n apps create --filename -
            kubectl -n apps wait --for condition=Ready --timeout 5m pod/{account}
            kubectl -n apps exec {account} -- {sys.executable} -m awscli s3 mb s3://of-a-pod || true""",
            input=json.dumps(pod | {"spec": spec | {"serviceAccountName": account}}).encode(),
        )
        assert expected in printed
    lab.kubectl("delete", "pods", "--all", "--namespace", "apps")


def test_running_containers_have_their_own_keys_and_neither_the_authority_nor_a_token(lab, cairn):
    # One line of the certificate authority's private key. The files of a running container must not contain this line.
    authority_key = base64.b64decode(lab.get("secret", "cairn-authority")["data"]["authority.pem"]).splitlines()[2]
    keys = set()
    for name, pod in cairn.pods(*ROLES, "admin").items():
        root = Path(f"/proc/{lab.pid_of(pod)}/root")
        files = [path for top in ("etc", "run", "var") for path in (root / top).rglob("*") if path.is_file()]
        assert not [path for path in files if authority_key in path.read_bytes() or path.name == "token"]
        assert any(path.name == "cluster-key" for path in files) == ("gateway" in name or "replicator" in name)
        keys.add((root / "run/cairn/tls.key").read_text())
    assert len(keys) == 11


def test_no_role_runs_as_process_1_which_would_miss_a_stop_signal_early_in_its_start(lab, cairn):
    def id_in_pod(pod):
        return int(re.search(r"NSpid:.*\s(\d+)\n", Path(f"/proc/{lab.pid_of(pod)}/status").read_text())[1])

    assert [name for name, pod in cairn.pods(*ROLES).items() if id_in_pod(pod) == 1] == []


def test_all_roles_roll_without_a_failed_request(lab, cairn, bucket):
    old, fewest_ready = cairn.uids(), dict.fromkeys(ROLES, 3)

    def watch(update):
        ready = ready_names(cairn.pods().values())
        for role in ROLES:
            fewest_ready[role] = min(fewest_ready[role], sum(role in name for name in ready))
        return update.done()

    with SteadyLoad(cairn, bucket, "Kubernetes, all roles roll, no retries") as load, ThreadPoolExecutor() as pool:
        update = pool.submit(cairn.follow, "config.log-format=json")
        lab.wait(lambda: watch(update), "the update ends")
        printed = update.result()
        assert not old & cairn.uids(), printed
        load.wait_for_requests(100)
    # The chart has only one replicator, so none is ready while it restarts. Client requests do not depend on it.
    assert fewest_ready == {"metadata": 2, "storage": 2, "gateway": 2, "replicator": 0}
    peaks = {role: max(peak_mib(lab.pid_of(pod)) for pod in cairn.pods(role).values()) for role in ROLES}
    print(f"{COUNTS_PREFIX}Kubernetes, peak memory in MiB: {peaks}")


def peak_mib(pid):
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) // 1024


def test_killed_pods_fail_no_request_after_the_retries_of_the_sdk(lab, cairn, bucket):
    status = cairn.show("status")
    leader = next(node["name"] for node in status["nodes"] if node["node"] == status["shards"][0]["leader"])
    victims, pods = [leader, "cairn-storage-1", "cairn-gateway-1"], cairn.pods()
    with SdkLoad(cairn, bucket, "Kubernetes, a pod of each role is killed, boto3 retries") as load:
        load.wait_for_requests(100)
        for name in victims:
            os.kill(lab.pid_of(pods[name]), signal.SIGKILL)
        lab.delete_pods(*victims)
        cairn.wait_until_healthy()
        load.wait_for_requests(100)


def test_a_broken_revision_stalls_and_the_runbook_brings_the_old_one_back(lab, cairn, bucket):
    # Kubernetes updates the pod with the highest number first. The update must stop there, because that pod crashes.
    old, last_pods = cairn.uids(), {max(cairn.pods(role)) for role in ROLES}

    def crashing():
        states = {name: pod["status"].get("containerStatuses", []) for name, pod in cairn.pods().items()}
        return {name for name, containers in states.items() if any(one["restartCount"] for one in containers)}

    with SteadyLoad(cairn, bucket, "Kubernetes, a broken revision and its rollback, no retries"):
        cairn.upgrade("--set config.log-format=broken")
        lab.wait(lambda: crashing() == last_pods, "one pod of each role keeps crashing")
        assert "log-format" in cairn.follow("helm rollback")
        cairn.wait_until_healthy()
    # Only one pod of each role was replaced. The other six pods were never restarted.
    assert len(old & cairn.uids()) == 6


def test_a_drain_is_refused_while_redundancy_is_short(lab, cairn, bucket):
    def drain_of_second_machine(role):
        flags = f"--timeout=2s --delete-emptydir-data --pod-selector=app.kubernetes.io/component={role}"
        return cairn.shell(f"kubectl drain node-2 --dry-run=server {flags}", check=False)

    with SteadyLoad(cairn, bucket, "Kubernetes, a machine is drained, no retries"):
        cairn.follow("kubectl drain")
        lab.wait(lambda: cairn.show("status")["degraded_versions"], "objects lack fragments")
        for role in ("storage", "metadata"):
            lab.wait(lambda: "violate the pod's disruption budget" in drain_of_second_machine(role), "a refusal")
    cairn.follow("kubectl uncordon")
    lab.kubectl("wait", "pdb/cairn-storage", "--for=jsonpath={.status.disruptionsAllowed}=1", "--timeout=4m")
    assert cairn.show("status")["degraded_versions"] == 0, "the next drain was allowed too early"
    lab.wait(lambda: "node-2 drained" in drain_of_second_machine("storage"), "the next drain is allowed")
    cairn.wait_until_healthy()


def test_a_fourth_machine_joins_and_takes_data(lab, cairn, bucket):
    def has_its_share():
        status = cairn.show("status")
        ids = {node["name"]: node["node"] for node in status["nodes"]}
        filled = [disk for disk in status["disks"] if disk["node"] == ids["cairn-storage-3"] and disk["fragments"]]
        members = {member["node"] for shard in status["shards"] for member in shard["members"]}
        return len(filled) == 2 and ids["cairn-metadata-3"] in members

    old = cairn.uids()
    lab.add_nodes(4)
    with SteadyLoad(cairn, bucket, "Kubernetes, a fourth machine joins, no retries"):
        cairn.follow("storage.replicas=4")
        lab.wait(has_its_share, "the new pods have fragments and shards")
    assert old < cairn.uids()
    cairn.wait_until_healthy()


def test_ingress_and_httproute_carry_requests(lab, cairn, bucket):
    if not (BIN / "traefik").exists():
        pytest.skip("needs Traefik, which is only installed with micromamba")
    lab.kubectl("apply", "--server-side", "--filename", GATEWAY_API)
    lab.kubectl("wait", "crd", "--all", "--for=condition=Established")
    for kind, spec in {
        "GatewayClass": {"controllerName": "traefik.io/gateway-controller"},
        "Gateway": {"gatewayClassName": "public", "listeners": [{"name": "web", "port": 82, "protocol": "HTTP"}]},
    }.items():
        item = {"apiVersion": "gateway.networking.k8s.io/v1", "kind": kind, "metadata": {"name": "public"}}
        lab.kubectl("create", "--filename=-", input=json.dumps({**item, "spec": spec}).encode())
    cairn.upgrade("--set 'ingress.hosts={localhost},httpRoute.parentRefs[0].name=public'")
    # Each kind of route has a proxy of its own, so a working route cannot hide a broken one.
    proxies = {81: "kubernetesingress", 82: "kubernetesgateway"}
    for port, provider in proxies.items():
        lab.launch(provider, BIN / "traefik", f"--providers.{provider}", f"--entrypoints.web.address=:{port}")
    endpoints = [f"http://localhost:{port}" for port in proxies]
    lab.wait(lambda: all(http_status(f"{url}/{bucket}") == 403 for url in endpoints), "both proxies reach Cairn")
    with SteadyLoad(cairn, bucket, "Kubernetes, through Ingress and HTTPRoute", endpoints) as load:
        load.wait_for_requests(100)


def test_the_job_never_changes_a_secret_and_never_replaces_a_lost_one(lab, cairn):
    def secrets():
        return [item["data"] for item in lab.get("secrets", "cairn-authority", "cairn-cluster-key", "cairn-root")]

    first = [item["data"] for item in yaml.safe_load((cairn.directory / "cairn-secrets.yaml").read_text())["items"]]
    assert secrets() == first
    lab.kubectl("delete", "secret", "cairn-cluster-key")
    cairn.upgrade("--set setup.podAnnotations.run=again")
    lab.wait(lambda: "cairn-cluster-key is lost" in json.dumps(cairn.pods("setup")), "the job names the lost secret")
    assert "cairn-cluster-key created" in cairn.shell("kubectl create --filename cairn-secrets.yaml", check=False)
    assert secrets() == first


def test_prometheus_finds_every_pod(lab, cairn):
    pods = set(cairn.pods())
    lab.wait(lambda: {one["metric"]["instance"] for one in query('up{job="cairn/cairn/cairn"} == 1')} == pods, "all up")
    assert query("sum(cairn_s3_requests_total) > 0")


def test_kubernetes_accepts_the_other_manifests_and_options(lab, tmp_path):
    pod = {
        "nodeSelector": {"disks": "yes"},
        "tolerations": [{"operator": "Exists"}],
        "podAnnotations": {"team": "storage"},
        "extraVolumes": [{"name": "extra", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "extra", "mountPath": "/extra"}],
    }
    values = {
        **dict.fromkeys([*ROLES, "admin", "setup"], pod),
        "image": {"pullSecrets": [{"name": "registry"}]},
        "secrets": {"root": "a", "clusterKey": "b", "authority": "c"},
        "service": {"type": "LoadBalancer", "tlsSecret": "s3", "annotations": {"a": "b"}},
        "console": {"ingress": {"hosts": ["console.test"], "className": "proxy", "tlsSecret": "console"}},
        "ingress": {"hosts": ["*.s3.test"], "className": "proxy", "tlsSecret": "s3", "annotations": {"a": "b"}},
    }
    (tmp_path / "options.yaml").write_text(render(values, "monitoring"))
    Installation(lab, tmp_path).shell(
        """kubectl create namespace monitoring
        kubectl create --dry-run=server --kustomize deploy/monitoring
        kubectl label namespace monitoring pod-security.kubernetes.io/warn=restricted
        kubectl create --dry-run=server --warnings-as-errors --filename options.yaml
        sed -i 's/^namespace: cairn/namespace: monitoring/; s/cairn[.]cairn/other/' deploy/kubernetes/cluster/*
        kubectl create --dry-run=server --warnings-as-errors --kustomize deploy/kubernetes/cluster"""
    )


@slow
def test_a_third_disk_in_each_machine_comes_into_use(lab, cairn, bucket):
    wanted = 3 * len(cairn.pods("storage"))
    with SteadyLoad(cairn, bucket, "Kubernetes, more disks, no retries"):
        cairn.follow("storage.disks=3")
        lab.wait(lambda: sum(disk["fragments"] > 0 for disk in cairn.show("status")["disks"]) == wanted, "all are used")
    cairn.wait_until_healthy()


@slow
def test_the_authority_is_replaced_under_load(lab, cairn, bucket):
    with SteadyLoad(cairn, bucket, "Kubernetes, a new authority, no retries"):
        cairn.follow("use_authority")
    new = (cairn.directory / "cairn-authority/operator/ca.crt").read_text().strip()
    for pod in cairn.pods().values():
        assert Path(f"/proc/{lab.pid_of(pod)}/root/run/cairn/ca.crt").read_text() == new


@slow
def test_a_new_installation_goes_on_with_the_data_of_the_old_one(lab, cairn):
    cairn.shell("helm get values cairn --output yaml > last.yaml; helm uninstall cairn")
    lab.wait(lambda: not cairn.pods(), "all pods have ended")
    cairn.shell("helm install cairn deploy/helm/cairn --values last.yaml --wait --wait-for-jobs")
    cairn.connect()
    cairn.wait_until_healthy()


@slow
def test_a_backup_brings_lost_metadata_back(lab, cairn):
    cairn.follow("metadata backup")
    for pod in cairn.pods("metadata").values():
        os.kill(lab.pid_of(pod), signal.SIGSTOP)
    for volume in lab.directory.glob("node-*/mnt/cairn/metadata/data"):
        shutil.rmtree(volume)
        volume.mkdir()
    lab.delete_pods(*cairn.pods("metadata"), flags=["--grace-period=1"])
    cairn.follow("metadata restore")
    assert re.search(r"lost objects +0", cairn.admin("metadata", "check-restore"))
    lab.wait(lambda: cairn.show("heal", "status")["fewest_voters"] == 3, "each shard has three voters")
    cairn.shell("kubectl exec deploy/cairn-admin -- cairn admin metadata finish-restore")
    cairn.wait_until_healthy()
