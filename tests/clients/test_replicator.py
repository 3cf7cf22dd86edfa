"""The replicator as a process. These tests replicate within one store; test_regions.py uses two stores."""

import re
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.processes import cairn_binary, run
from harness.regions import administer, versions_of, wait_for_object
from harness.waiting import DEADLINE_SECONDS, wait_until

SOURCE, COPY = "source", "copy"
LARGE = bytes(range(256)) * 20_000  # too large to be sent in a batch with other versions


def replicate(store):
    store.s3().create_bucket(Bucket=SOURCE)
    administer(store, "replication", "enable", SOURCE, "--bucket", COPY)


def route(store):
    """Returns the status of the replication from SOURCE to COPY. The state `in-step` means: nothing is left to send."""
    (only,) = administer(store, "replication", "status", SOURCE)["routes"]
    return only


def wait_for_state(store, state):
    return wait_until(lambda: (now := route(store))["state"] == state and now, f"the state is {state}")


def assert_all_arrives(store):
    wait_for_state(store, "in-step")
    assert versions_of(store, COPY) == versions_of(store, SOURCE)


def put_many(store, keys):
    s3 = store.s3(retries=3)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket=SOURCE, Key=key, Body=key.encode()), keys))


def metric(admin, name):
    with urllib.request.urlopen(f"{admin.url}/metrics", timeout=DEADLINE_SECONDS) as page:
        found = re.search(rf'^cairn_replication_{name}{{region="\(here\)"}} (\S+)$', page.read().decode(), re.MULTILINE)
    return float(found[1]) if found else 0


@pytest.mark.slow
def test_a_server_ships_small_hot_and_large_objects_and_goes_on_after_a_crash(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    replicate(server)
    server.s3().put_object(Bucket=SOURCE, Key="large", Body=LARGE)
    put_many(server, ["hot"] * 100 + [f"key-{number}" for number in range(100)])
    assert_all_arrives(server)
    assert server.s3().get_object(Bucket=COPY, Key="large")["Body"].read() == LARGE
    assert metric(server.admin, "shipped_versions_total") == 201, "each version travels once"

    put_many(server, [f"late-{number}" for number in range(50)])
    server.daemon.kill()
    assert_all_arrives(server.start())
    assert server.stop() == 0
    assert not re.findall(".*(?:ERROR|did not stop in time).*", server.logs())


@pytest.mark.slow
def test_refused_versions_are_set_aside_shown_and_retried(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    replicate(server)
    s3 = server.s3()
    s3.put_bucket_versioning(Bucket=COPY, VersioningConfiguration={"Status": "Suspended"})
    put_many(server, ["a", "b", "c"])
    wait_until(lambda: metric(server.admin, "failed_versions") == 3, "three versions have failed")
    failing = wait_for_state(server, "failing")
    assert "DstBucketUnversioned" in failing["reason"] and failing["set_aside"] == 3
    wait_until(lambda: metric(server.admin, "lag_seconds") >= 2, "the lag counts the refused versions")

    s3.put_bucket_versioning(Bucket=COPY, VersioningConfiguration={"Status": "Enabled"})
    assert_all_arrives(server)
    wait_until(lambda: metric(server.admin, "lag_seconds") == 0, "the lag is gone")


@pytest.mark.faults
@pytest.mark.alone
def test_replicators_share_a_bucket_and_take_over_from_each_other(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count, own_cluster.replicator_count = 1, 1, 2
    cluster = own_cluster.start()
    replicate(cluster)
    first, second = cluster.processes("replicator")
    for process in (first, second):
        wait_until(lambda p=process: " of 2" in Path(p["log"]).read_text(), "both replicators are members")
    put_many(cluster, [f"shared-{number}" for number in range(100)])
    assert_all_arrives(cluster)
    shipped = [metric(cluster.admin_of(process), "shipped_versions_total") for process in (first, second)]
    assert sum(shipped) == 100 and min(shipped) > 25, shipped

    cluster.kill_processes([first])
    put_many(cluster, [f"alone-{number}" for number in range(30)])
    assert_all_arrives(cluster)

    cluster.stop_processes([second])
    put_many(cluster, ["waiting"])
    assert wait_for_state(cluster, "no-replicator")["lag_versions"] == 1
    cluster.start_processes([first])
    wait_for_object(cluster.s3(), Bucket=COPY, Key="waiting")


def test_a_replicator_needs_the_cluster_key_and_a_certificate(tmp_path):
    (tmp_path / "replicator.toml").write_text('metadata = ["10.0.0.1:7000"]\nlisten = "0.0.0.0:9000"\n')
    check = [cairn_binary(), "config", "check", "replicator", "--config", tmp_path / "replicator.toml"]
    assert b"listen" in run(check, check=False).stderr, "a replicator has no S3 port"
    (tmp_path / "replicator.toml").write_text('metadata = ["10.0.0.1:7000"]\n')
    faults = run(check, check=False).stderr
    assert b"cluster-key-file: must be set" in faults and b"certificates: must be set" in faults
