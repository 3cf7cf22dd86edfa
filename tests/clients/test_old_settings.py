"""The flags, settings and requests of commit 13933da keep their meaning. test_surface.py shows that none is missing."""

import json
import os
import re
from urllib.parse import urlsplit

import pytest

from harness.accounts import admin_cli, admin_url, random_name
from harness.deployment import configure
from harness.files import pattern
from harness.processes import Daemon, cairn_binary, clean_environment, http_answer, run, wait_ready
from harness.raw_http import send
from harness.signing import plain

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs the binary")

MIB = 1024 * 1024
VISIBLE = "other users of this machine can see this secret"
OLD_FLAGS = {
    "server": ["--gateway-memory", "--cluster-key", "--root-secret-key"],
    "gateway": ["--gateway-memory", "--cluster-key", "--name"],
    "metadata": ["--name"],
    "storage": ["--name"],
    "bench run": ["--secret-key"],
}


def capacities(admin):
    page = http_answer(f"{admin.url}/metrics")[1]
    return {name: float(size) for name, size in re.findall(r'cairn_limit_capacity{limit="(\w+)"} (\S+)', page)}


def config(verb, **variables):
    environment = clean_environment(CAIRN_DATA="d", **variables)
    return run([cairn_binary(), "config", verb, "server"], environment, check=False)


@pytest.mark.parametrize("command", OLD_FLAGS)
def test_the_old_flags_are_accepted_and_hidden(command):
    flags = [f"{flag}=value" for flag in OLD_FLAGS[command]]
    said = run([cairn_binary(), *command.split(), *flags, "--help"]).stdout.decode()
    assert "--help" in said and not set(OLD_FLAGS[command]) & set(said.split())


@pytest.mark.slow
def test_a_server_runs_with_the_old_flags_and_warns(own_server):
    server, cluster_key = own_server, "c1" * 32
    server.disk_count, server.segment_size, server.secret_key = 1, "16MiB", "a-secret-from-a-flag"
    server.extra = ["--gateway-memory", "64MiB", "--cluster-key", cluster_key, "--root-secret-key", server.secret_key]
    s3, body = server.start().s3(), pattern(17 * MIB, 1)
    log = server.daemon.log_path.read_text()
    assert re.search(f"WARN.*--cluster-key: {VISIBLE}.*--cluster-key-file", log), log
    assert re.search(f"WARN.*--root-secret-key: {VISIBLE}.*--root-secret-key-file", log), log
    assert re.search("WARN.*gateway-memory: .*`upload-memory` and `download-memory`", log), log
    assert "segment-size: 16MiB acts as 32MiB" in log
    assert cluster_key not in log and server.secret_key not in log
    limits = capacities(server.admin)
    assert (limits["upload_bytes"], limits["read_ahead_bytes"]) == (48 * MIB, 16 * MIB)
    # On one disk, a fragment is a whole blob of 16 MiB.
    s3.create_bucket(Bucket="old")
    s3.put_object(Bucket="old", Key="k", Body=body)

    assert server.stop() == 0 and not (server.disks()[0] / "cluster-key").exists()
    server.daemon.log_path.unlink()
    server.extra, server.settings = [], {"CAIRN_CLUSTER_KEY": cluster_key}
    assert server.start().s3().get_object(Bucket="old", Key="k")["Body"].read() == body
    assert VISIBLE not in server.daemon.log_path.read_text()


def test_a_cluster_runs_with_the_old_settings(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count, own_cluster.replicator_count = 1, 1, 0
    cluster = own_cluster.start()
    names = {"metadata-1": "metadata-1", "storage-1": "in rack 7"}
    for process, name in names.items():
        cluster.kill_processes([cluster.process(process)])
        configure(cluster.process(process), "name", json.dumps(name))
        cluster.start_processes([cluster.process(process)])
    logs = {name: (cluster.state / name / "log").read_text() for name in names}
    assert all("name: this key of an earlier release still works" in log for log in logs.values())
    assert 'the name of this process name="metadata-1"' in logs["metadata-1"]
    assert re.search('listings show this process as storage-1.* name="in rack 7"', logs["storage-1"])

    entry = cluster.process("gateway-1")
    cluster.kill_processes([entry])
    file = cluster.state / "gateway-1/config.toml"
    file.write_text(re.sub("cluster-key-file.*", "", file.read_text()))
    flags = ["--name", "gateway-1", "--gateway-memory", "128MiB"]
    flags += ["--cluster-key", (cluster.state / "cluster-key").read_text().strip()]
    gateway = Daemon([cairn_binary(), "gateway", "--config", file, *flags], cluster.directory / "gateway.log")
    try:
        wait_ready(f"http://{entry['admin_address']}", gateway)
        assert cluster.s3(retries=3).list_buckets()["Buckets"] == []
        assert capacities(cluster.admin_of(entry))["read_ahead_bytes"] == 32 * MIB
        assert f"--cluster-key: {VISIBLE}" in gateway.log()
    finally:
        gateway.kill()


def test_the_successors_of_gateway_memory_win():
    printed = config("print", CAIRN_GATEWAY_MEMORY="400MiB", CAIRN_DOWNLOAD_MEMORY="7MiB").stdout.decode()
    assert "upload-memory is not set: here it is 300MiB" in printed and 'download-memory = "7MiB"' in printed
    assert "gateway-memory" not in config("print").stdout.decode()


def test_gateway_memory_may_exceed_the_machine_but_not_a_given_budget():
    done = config("check", CAIRN_GATEWAY_MEMORY="2TiB")
    assert done.returncode == 0 and b"warning: gateway-memory:" in done.stderr
    done = config("check", CAIRN_GATEWAY_MEMORY="2GiB", CAIRN_MEMORY="1GiB")
    assert done.returncode == 1 and b"memory: the process has 1024 MiB" in done.stderr


def test_bench_takes_the_secret_from_its_old_flag_and_warns(store, bucket):
    arguments = ["--endpoint", store.endpoint, "--bucket", bucket, "--seconds", "0.1", "--connections", "1"]
    arguments += ["--access-key", store.access_key, "--secret-key", store.secret_key]
    done = run([cairn_binary(), "bench", "run", *arguments], clean_environment(AWS_SECRET_ACCESS_KEY="wrong"))
    assert re.search(f"--secret-key: {VISIBLE}.*AWS_SECRET_ACCESS_KEY", done.stderr.decode())
    assert store.s3().list_objects_v2(Bucket=bucket)["KeyCount"] > 0


@pytest.mark.parametrize("owner", ["ADMIN", "ROOT"])
@pytest.mark.parametrize("suffix", ["", "_FILE"])
def test_the_key_of_an_administrator_comes_from_each_pair_of_variables(store, tmp_path, owner, suffix):
    variables = {}
    for half, value in (("ACCESS", store.access_key), ("SECRET", store.secret_key)):
        (tmp_path / half).write_text(value + "\n")
        variables[f"CAIRN_{owner}_{half}_KEY{suffix}"] = str(tmp_path / half) if suffix else value
    done = run([cairn_binary(), "admin", "key", "list", "--endpoint", admin_url(store)], clean_environment(**variables))
    assert store.access_key in done.stdout.decode()


def test_a_request_to_delete_a_kms_key_needs_only_its_name(store):
    name, admin = random_name("key"), urlsplit(admin_url(store))
    admin_cli(store).call("kms", "create", name)
    request = plain("POST", "/admin/v1/kms/delete", admin.netloc, body=json.dumps({"name": name}).encode())
    answer = send((admin.hostname, admin.port), store.signer(service="cairn-admin").sign(request))
    assert answer.status == 200 and json.loads(answer.body)["state"] == "pending-deletion", answer


@pytest.mark.slow
def test_metrics_have_their_old_labels(own_server):
    own_server.disk_count = 1
    page = http_answer(f"{own_server.start().admin.url}/metrics")[1]
    for name in ("read_bytes", "written_bytes", "syncs"):
        assert re.search(rf'^cairn_disk_{name}_total{{directory="(.+)",disk="\1"}}', page, re.MULTILINE), name
    assert '\ncairn_task_panics_total{task="admin listener"} 0\n' in page
