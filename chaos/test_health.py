"""The health checks under `/health/` on the admin port.

`serving` says whether a process takes requests. `ready` says whether it has also caught up on everything it missed.
`cluster` says whether writes are possible. `cluster?maintenance=true` says whether this node can be stopped."""

import os
import shutil
from pathlib import Path

import pytest

from harness.disks import unmount
from harness.load import assert_all_read, create_bucket, put_all, put_when_possible
from harness.telemetry import MAINTENANCE, wait_for_health
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]

OBJECTS = [(f"object/{number}", 100_000) for number in range(10)]


def test_a_machine_may_go_only_after_the_last_one_has_caught_up(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 3, 1
    cluster = own_cluster.start()
    admins = {process["name"]: cluster.admin_of(process) for process in cluster.processes()}
    bucket = create_bucket(cluster)
    for admin in admins.values():
        wait_for_health(admin, MAINTENANCE, 200)

    machine = [cluster.process("metadata-3"), cluster.process("storage-3")]
    cluster.stop_processes(machine)
    expected = put_when_possible(cluster, bucket, OBJECTS)
    wait_for_health(admins["storage-1"], MAINTENANCE, 412, "without this node, too few disks take writes")
    wait_for_health(admins["metadata-1"], MAINTENANCE, 412, "lacks a leader with a majority")
    for name in ("storage-1", "metadata-1", "gateway-1"):
        assert admins[name].health("cluster") == admins[name].health("ready") == (200, "")

    cluster.start_processes(machine)
    cluster.kill_processes(cluster.processes("storage")[:2])
    wait_for_health(cluster.admin, "cluster", 503, "too few disks take writes")
    assert_all_read(cluster, bucket, expected)


def test_a_node_stays_unready_while_it_cannot_fetch_the_fragments_that_it_missed(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 3, 1
    cluster = own_cluster.start()
    bucket = create_bucket(cluster)
    *sources, late = cluster.processes("storage")
    cluster.stop_processes([late])
    put_when_possible(cluster, bucket, OBJECTS)
    cluster.stop_processes(sources)

    cluster.start_processes([late], ready=False)
    wait_for_health(cluster.admin_of(late), "ready", 503, "catches up on")
    cluster.start_processes(sources)
    wait_for_health(cluster.admin_of(late), "ready", 200)
    assert cluster.admin.show("heal", "verify")["can_lose"] == {}


def test_a_node_with_a_dead_disk_is_unready_until_the_disk_is_rebuilt(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 6, 1
    cluster = own_cluster.start()
    bucket = create_bucket(cluster)

    def has_written_to_all_disks():
        """Writes one more blob, and returns whether each disk got a fragment. This can take several attempts, because
        gateways avoid a disk that is slow at that moment."""
        before = [line["fragments"] for line in cluster.admin.status()["disks"]]
        put_all(cluster, bucket, [(f"object/{sum(before)}", 100_000)])
        return [line["fragments"] - 1 for line in cluster.admin.status()["disks"]] == before

    wait_until(has_written_to_all_disks, "a blob has a fragment on each disk")
    victim, other = (cluster.admin_of(process) for process in cluster.processes("storage")[:2])
    [directory] = cluster.process("storage-1")["data"]
    [disk] = [line["disk"] for line in cluster.admin.status()["disks"] if line["directory"] == directory]
    unmount([Path(directory)])
    wait_for_health(victim, "ready", 503, f"disk {disk} is missing")
    assert victim.serving() and other.ready()
    wait_for_health(other, MAINTENANCE, 412, "blobs on this node are below full redundancy")
    wait_for_health(victim, MAINTENANCE, 200)

    cluster.admin.show("disk", "replace", str(disk))
    wait_for_health(victim, "ready", 200)
    assert cluster.admin.show("heal", "verify")["can_lose"] == {}
    wait_for_health(other, MAINTENANCE, 200)


def test_processes_that_wait_for_the_metadata_are_live_and_say_why(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    first, second, third = cluster.processes("metadata")
    cluster.stop_processes(cluster.processes("gateway"))
    cluster.kill_processes([first, second, third])
    cluster.start_processes([first, *cluster.processes("gateway")], ready=False)
    wait_for_health(cluster.admin, "ready", 503, "waits for the metadata")
    wait_for_health(cluster.admin_of(first), "ready", 503, "waits for a majority")
    cluster.start_processes([second])
    wait_for_health(cluster.admin, "cluster", 200)

    cluster.start_processes([third], ready=False)
    wait_until(lambda: cluster.admin.command("status", "--check=cluster", check=False).returncode == 0, "all is well")
    assert cluster.admin_of(third).health("ready") == (200, "")


def test_a_wiped_metadata_node_is_ready_only_after_it_has_replaced_its_old_self(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    wiped = cluster.process("metadata-3")
    cluster.stop_processes([wiped])
    shutil.rmtree(wiped["data"][0])
    os.mkdir(wiped["data"][0])
    cluster.start_processes([wiped], ready=False)
    admin = cluster.admin_of(wiped)
    wait_for_health(admin, "ready", 503, "metadata add")
    cluster.admin.show("metadata", "add", wiped["address"])
    wait_for_health(admin, "serving", 200)
    wait_for_health(admin, "ready", 503, "lacks a voter")

    for noun in ("metadata", "node"):
        cluster.admin.show(noun, "remove", "3")
    wait_for_health(admin, "ready", 200)
    wait_for_health(cluster.admin_of(cluster.process("metadata-1")), MAINTENANCE, 200)
    wait_until(lambda: cluster.admin.command("status", "--check=cluster", check=False).returncode == 0, "all is well")


def test_a_server_is_ready_without_a_disk_and_may_never_go(own_server):
    server = own_server.start()
    put_all(server, create_bucket(server), OBJECTS)
    assert server.stop() == 0
    unmount(server.disks()[5:])
    server.start()
    wait_for_health(server.admin, "cluster", 200)
    wait_for_health(server.admin, MAINTENANCE, 412, "without this node")
