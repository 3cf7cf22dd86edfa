"""Each shard has as many members as the data has safety, and no zone holds a majority of a shard."""

import os
import shutil
from collections import Counter

import pytest

from harness.deployment import configure
from harness.load import Load, assert_all_read, put_all, read_all
from harness.releases import NEW, OLD, PREVIOUS_BINARY, running
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]

BUCKET = "kept"
MOVES_SECONDS = 180  # nine shards move, two at a time


def fill(store):
    """Stores objects that live in the metadata, and objects that have fragments. Returns {name: digest}."""
    store.s3().create_bucket(Bucket=BUCKET)
    return put_all(store, BUCKET, [(f"{size}/{number}", size) for size in (1 << 10, 1 << 20) for number in range(3)])


def voters_of(shard):
    return [member["node"] for member in shard["members"] if not member["is_learner"]]


def wait_for_shape(store, voters, learners=0):
    """Waits until all nine shards have this many members, and all of them work. Returns the shards."""

    def has_shape(shard):
        members = shard["members"]
        works = shard["leader"] and not any(member["failure"] or member["is_catching_up"] for member in members)
        return works and (len(voters_of(shard)), len(members)) == (voters, voters + learners)

    def shards_in_shape():
        shards = store.admin.status()["shards"]
        return len(shards) == 9 and all(map(has_shape, shards)) and shards

    return wait_until(shards_in_shape, f"each shard has {voters} voters and {learners} learners", MOVES_SECONDS)


def disks_with_members(server):
    return [disk for disk in server.disks() if (disk / "metadata" / "metadata.identity").exists()]


def wait_for_pair(store):
    """Waits for a voter and a standing learner, which must be the same two nodes in all shards."""
    wait_until(lambda: len({voters_of(shard)[0] for shard in wait_for_shape(store, 1, 1)}) == 1, "one node votes")


def restart(server, *arguments):
    assert server.stop() == 0
    server.extra = list(arguments)
    server.start()


@pytest.mark.parametrize("voters", [3, 5])
def test_five_metadata_nodes_in_three_zones_survive_the_loss_of_each_zone(own_cluster, voters):
    cluster = own_cluster
    # The first three nodes found the shards, and two of them share a zone.
    cluster.metadata_count, cluster.storage_count, cluster.zone_count = 5, 3, 3
    cluster.gateway_count, cluster.replicator_count = 1, 0
    expected = fill(cluster.start())
    if voters == 5:
        # The larger number wins, so one node is enough.
        configure(cluster.process("metadata-5"), "metadata-copies", 5)
        cluster.restart("metadata-5")
    listed = cluster.admin.show("metadata", "list")
    zones = {node["node"]: node["zone"] for node in listed}
    assert list(zones.values()) == ["zone-1", "zone-1", "zone-2", "zone-2", "zone-3"]
    assert b"zone-3" in cluster.admin.command("metadata", "list").stdout

    def is_spread():
        counts = [Counter(zones[node] for node in voters_of(shard)) for shard in wait_for_shape(cluster, voters)]
        return all(2 * max(count.values()) < voters for count in counts)

    wait_until(is_spread, "no zone has a majority", MOVES_SECONDS)
    for number in (1, 2, 3):
        names = [node["name"] for node in listed if node["zone"] == f"zone-{number}"] + [f"storage-{number}"]
        lost = [cluster.process(name) for name in names]
        cluster.kill_processes(lost)
        wait_until(lambda: read_all(cluster, BUCKET, list(expected)) == expected, f"all reads without zone-{number}")
        wait_until(lambda: all(shard["leader"] for shard in cluster.admin.status()["shards"]), "all shards are led")
        # A new bucket needs every shard.
        cluster.s3(retries=10).create_bucket(Bucket=f"without-zone-{number}")
        cluster.start_processes(lost)


def test_twelve_disks_have_five_voters_unless_the_setting_asks_for_three(own_server):
    own_server.disk_count = 12
    server = own_server.start()
    expected = fill(server)
    wait_for_shape(server, 5)
    wait_until(lambda: b"5 voters each" in server.admin.command("heal", "status").stdout, "the healer counts five")

    restart(server, "--metadata-copies", "3")
    wait_for_shape(server, 3)
    wait_until(lambda: len(disks_with_members(server)) == 3, "two members are given up")
    assert_all_read(server, BUCKET, expected)

    restart(server)
    wait_for_shape(server, 5)
    server.kill()
    for disk in disks_with_members(server)[:2]:
        shutil.rmtree(disk)
    assert not server.start_or_recover(), "three of five voters are a majority"
    assert_all_read(server, BUCKET, expected)


def test_a_server_whose_memory_fits_only_three_members_starts_and_says_so(own_server):
    own_server.disk_count, own_server.extra = 12, ["--memory", "1GiB", "--metadata-log-memory", "180MiB"]
    server = own_server.start()
    wait_until(lambda: "should have 5 members, but their logs do not fit" in server.logs(), "the log names the reason")
    wait_for_shape(server, 3)
    assert len(disks_with_members(server)) == 3


@pytest.mark.skipif(not PREVIOUS_BINARY, reason="needs the previous release in CAIRN_PREVIOUS_BIN")
@pytest.mark.parametrize("disks, before, after", [(12, 3, (5, 0)), (2, 1, (1, 1))])
def test_an_upgraded_server_gets_further_members_only_after_its_upgrade_is_finished(own_server, disks, before, after):
    server = own_server
    server.disk_count = disks
    with running(OLD):
        expected = fill(server.start())
    with running(NEW):
        restart(server)
        # The voters are counted three seconds after the start. A new member would have been made by then.
        wait_until(lambda: server.admin.heal_status()["fewest_voters"] == before, "the voters are counted")
        assert len(disks_with_members(server)) == before
        restart(server, "--finish-upgrade-after", "2s")
        with Load(server, BUCKET, writers=1, sizes=(100, 20_000), pause=0.05) as load:
            wait_for_shape(server, *after)
    assert load.count() > 0 and not load.refusals
    assert len(disks_with_members(server)) == sum(after)
    assert_all_read(server, BUCKET, expected | load.acknowledged)


@pytest.mark.parametrize("drained", [1, 2])
def test_either_of_two_disks_can_be_drained_and_pulled(own_server, drained):
    own_server.disk_count = 2
    server = own_server.start()
    expected = fill(server)
    wait_for_pair(server)
    server.admin.show("disk", "drain", str(drained), "--narrower")
    remove = ("disk", "remove", str(drained))
    wait_until(lambda: server.admin.command(*remove, check=False).returncode == 0, "it is removed", MOVES_SECONDS)
    server.kill()
    shutil.rmtree(server.disks()[drained - 1])
    assert not server.start_or_recover()
    wait_for_shape(server, 1)
    assert_all_read(server, BUCKET, expected)


def test_a_lost_learner_is_replaced_and_a_third_disk_brings_three_voters(own_server):
    own_server.disk_count = 2
    server = own_server.start()
    expected = fill(server)
    wait_for_pair(server)
    server.kill()
    shutil.rmtree(server.disks()[1])
    assert not server.start_or_recover(), "the voter needs no learner"
    server.admin.show("disk", "replace", "2")
    wait_for_pair(server)
    assert disks_with_members(server) == server.disks()

    server.disk_count = 3
    restart(server)
    wait_for_shape(server, 3)
    assert_all_read(server, BUCKET, expected)


def test_two_metadata_nodes_go_on_without_the_learner_which_can_then_be_removed(own_cluster):
    cluster = own_cluster
    cluster.metadata_count, cluster.storage_count, cluster.gateway_count, cluster.replicator_count = 2, 1, 1, 0
    expected = fill(cluster.start())
    wait_for_pair(cluster)
    assert "too few voters" in cluster.admin.refusal("metadata", "remove", "2")
    cluster.kill_processes([cluster.process("metadata-2")])
    expected |= put_all(cluster, BUCKET, [("later", 1 << 10)])
    cluster.admin.show("metadata", "remove", "2")
    wait_for_shape(cluster, 1)
    assert_all_read(cluster, BUCKET, expected)
