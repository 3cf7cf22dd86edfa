"""Disks that are lost, mounted late, added or drained. The store moves and rebuilds data automatically.
If `cairn admin heal status` shows 0 endangered blobs, the store must survive the loss of any two disks.

A blob is endangered if it can survive fewer failures than it should, for example because a fragment is missing."""

import contextlib
import json
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.accounts import new_bucket_name
from harness.disks import disks_without_metadata, empty, mount, unmount
from harness.healing import assert_survives_the_loss_of_two_disks, endangered_blobs, wait_until_healed
from harness.load import (
    FAILURES,
    Load,
    assert_all_read,
    assert_right_or_503,
    create_bucket,
    create_filled_bucket,
    put_all,
    put_when_possible,
    wrong_or_missing,
)
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs disks that it can take away"),
]


def test_disks_that_are_mounted_late_are_used_without_a_restart(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    wait_until_healed(server)
    assert server.stop() == 0
    aside = unmount(disks_without_metadata(server))
    assert len(aside) == 3
    wait_until(server.launch().admin.ready, "the server serves")
    wait_until(lambda: server.admin.heal_status()["unreadable"], "status names unreadable blobs")
    counted, verified = server.admin.heal_status(), server.admin.show("heal", "verify")
    assert (counted["unreadable"], counted["can_lose"]) == (verified["unreadable"], verified["can_lose"])
    assert_right_or_503(server, bucket, expected)
    mount(aside)

    def is_whole():
        return endangered_blobs(server) == 0 and not wrong_or_missing(server, bucket, expected)

    wait_until(is_whole, "everything reads again, and no blob is in danger")
    wait_until_healed(server)


def test_a_lost_disk_is_rebuilt_on_its_replacement(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    lost = disks_without_metadata(server)[0]
    empty(lost)
    server.start()
    number = next(disk["disk"] for disk in server.admin.show("disk", "list") if disk["directory"] == str(lost))
    wait_until(lambda: endangered_blobs(server), "the blobs of the lost disk are in danger")
    server.admin.show("disk", "remove", str(number))
    wait_until_healed(server)
    assert_all_read(server, bucket, expected)
    assert_survives_the_loss_of_two_disks(server, bucket, expected)


def test_a_server_that_grew_from_one_disk_to_six_survives_the_loss_of_two(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    server.disk_count = 6
    server.start()
    wait_until(lambda: endangered_blobs(server), "blobs with a single fragment are in danger")
    wait_until_healed(server, 2 * DEADLINE_SECONDS)
    assert_all_read(server, bucket, expected)
    assert_survives_the_loss_of_two_disks(server, bucket, expected)


def test_a_disk_is_drained_and_removed_without_a_loss(own_server):
    own_server.disk_count = 7
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert "is in use: drain it first" in server.admin.refusal("disk", "remove", "7")
    server.admin.show("disk", "drain", "7")
    assert "4+2 needs 6 disks, 5 would be left" in server.admin.refusal("disk", "drain", "6")

    def is_drained():
        # Successors are the disks that are still taking over fragments from this one.
        disk = next(disk for disk in server.admin.show("disk", "list") if disk["disk"] == 7)
        return disk["places"] == 0 and disk["successors"] == 0

    wait_until(is_drained, "disk 7 is drained")
    server.admin.show("disk", "remove", "7")
    assert server.stop() == 0
    shutil.rmtree(server.disks()[6])
    server.disk_count = 6
    server.start()
    assert_all_read(server, bucket, expected)
    wait_until_healed(server)


def test_the_data_of_a_dead_storage_node_is_rebuilt_on_the_others(own_cluster):
    own_cluster.storage_count = 7
    cluster = own_cluster.start()
    cluster.stop()
    for process in cluster.processes("metadata"):
        with Path(process["config"]).open("a") as config:
            config.write('rebuild-after = "3s"\n')
    cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    victim = cluster.processes("storage")[2]
    cluster.kill_processes([victim])

    def is_loss_noticed():
        page = cluster.admin.heal_status()
        return any(disk["missing_minutes"] is not None for disk in page["disks"]) and endangered_blobs(cluster)

    wait_until(is_loss_noticed, "the blobs of the dead node are in danger")
    wait_until_healed(cluster)
    assert_all_read(cluster, bucket, expected)
    for directory in victim["data"]:
        assert Path(directory).is_dir()
    expected |= put_all(cluster, bucket, [("while-away", 300_000)])
    cluster.start_processes([victim])
    wait_until_healed(cluster)
    assert_all_read(cluster, bucket, expected)


def test_a_storage_node_is_held_drained_and_removed(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 5, 1
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)

    def line():
        return next(node for node in cluster.admin.show("node", "list") if node["name"] == "storage-1")

    wait_until(lambda: len(cluster.admin.heal_status()["disks"]) == 5, "all disks are listed")
    node = str(line()["node"])
    # A hold announces maintenance. While the hold lasts, this node's data is not rebuilt elsewhere if the node is away.
    cluster.admin.show("node", "hold", node, "--for", "2h")
    assert wait_until(lambda: line()["held_minutes"], "the hold is shown") in (119, 120)
    assert "drain it first" in cluster.admin.refusal("node", "remove", node)
    cluster.admin.show("node", "drain", node)
    remove = ("node", "remove", node)
    wait_until(lambda: cluster.admin.command(*remove, check=False).returncode == 0, "it is removed")
    cluster.kill_processes(cluster.processes("storage")[:3])
    assert_all_read(cluster, bucket, expected)


def wait_until_all_take_writes(s3, buckets):
    """Writes to all buckets at once, and repeats each write until it succeeds."""

    def write(bucket):
        with contextlib.suppress(*FAILURES):
            return s3.put_object(Bucket=bucket, Key="resumed", Body=b"resumed")

    with ThreadPoolExecutor(len(buckets)) as pool:
        list(pool.map(lambda bucket: wait_until(lambda: write(bucket), f"{bucket} takes writes"), buckets))


@pytest.mark.alone
def test_a_wiped_metadata_node_is_replaced_under_load(own_cluster):
    cluster = own_cluster.start()
    bucket = create_bucket(cluster)
    # Each bucket lands in a random one of the eight shards, so 40 buckets probably reach them all.
    s3, spread = cluster.s3(), [new_bucket_name("spread") for _ in range(40)]
    for name in spread:
        s3.create_bucket(Bucket=name)
    with Load(cluster, bucket, prefix="during", sizes=(100, 30_000)) as load:
        wait_until(lambda: load.count() >= 50, "50 writes are acknowledged")
        victim, other = cluster.processes("metadata")[:2]
        nodes = cluster.admin.show("metadata", "list")
        old = next(node["node"] for node in nodes if node["address"] == victim["address"])
        cluster.kill_processes([victim])
        for directory in victim["data"]:
            empty(Path(directory))
        cluster.start_processes([victim], ready=False)
        wait_until(lambda: "metadata add" in cluster.admin_of(victim).health("ready")[1], "the node is empty")
        new = cluster.admin.show("metadata", "add", victim["address"])["node"]
        cluster.admin.show("metadata", "remove", str(old))

        def is_complete():
            """Returns whether the new node has caught up in every shard."""
            members = [shard["members"] for shard in cluster.admin.status()["shards"]]
            lags = [{member["node"]: member["lag_entries"] for member in of_shard} for of_shard in members]
            return all(len(lag) == 3 and lag.get(new) is not None and lag[new] < 100 for lag in lags)

        wait_until(is_complete, "the new node is up to date in every shard")
        # A new member first catches up, and gets its vote a moment later. Operators must wait for the vote, too.
        wait_until(lambda: cluster.admin.heal_status()["fewest_voters"] == 3, "the new node votes in every shard")
        cluster.kill_processes([other])
        wait_until_all_take_writes(s3, spread)
    assert_all_read(cluster, bucket, load.acknowledged)


def add_second_disks(cluster):
    """Gives every storage node a second disk. The cluster must be stopped."""
    for process in cluster.processes("storage"):
        path = Path(process["config"])
        first = json.dumps(process["data"][0])
        second = json.dumps(process["data"][0] + "-second")
        text = path.read_text()
        assert text.count(first) == 1, text
        path.write_text(text.replace(first, f"{first}, {second}"))


def test_a_cluster_of_two_storage_nodes_survives_the_loss_of_each_in_turn(own_cluster):
    own_cluster.storage_count = 2
    cluster = own_cluster.start()
    cluster.stop()
    add_second_disks(cluster)
    cluster.start()
    wait_until(lambda: len(cluster.admin.show("disk", "list")) == 4, "four disks are in use")
    bucket, expected = create_filled_bucket(cluster)
    victim = cluster.processes("storage")[0]
    cluster.kill_processes([victim])
    assert_all_read(cluster, bucket, expected)
    expected |= put_when_possible(cluster, bucket, [(f"one-node/{number}", 300_000) for number in range(10)])
    wait_until(lambda: endangered_blobs(cluster), "blobs on one node are in danger")
    cluster.start_processes([victim], seconds=2 * DEADLINE_SECONDS)
    assert cluster.admin.show("heal", "verify")["can_lose"] == {}, "the node is ready only after the blobs are spread"
    wait_until_healed(cluster, 2 * DEADLINE_SECONDS)
    cluster.kill_processes(cluster.processes("storage")[1:2])
    assert_all_read(cluster, bucket, expected)
