"""A server with two disks has a sole voter on the first and a learner on the second, and survives the loss of either.
Also tests the command that a server or a cluster prints when too many metadata members are gone."""

import os
import shutil
from pathlib import Path

import pytest

from harness.deployment import Server
from harness.load import Load, assert_all_read, put_all
from harness.processes import run
from harness.survival import (
    continue_after_loss,
    destroy,
    launch_and_read_command,
    printed_command,
    run_as_printed,
    wait_until_in_step,
)
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]

BUCKET = "survivors"
SIZES = (1024, 1024 * 1024)
DIVERGED = "may hold acknowledged changes that this server lacks"


def fill(store, prefix="before"):
    store.s3(retries=3).create_bucket(Bucket=BUCKET)
    return put_all(store, BUCKET, [(f"{prefix}/{size}", size) for size in SIZES])


def start_pair(server):
    """Starts a server with two disks, and returns its objects once the learner is in step."""
    server.disk_count = 2
    expected = fill(server.start())
    wait_until_in_step(server)
    return expected


def kill_under_load(server):
    """Kills the server amid writes, and returns the acknowledged objects."""
    with Load(server, BUCKET, writers=4, sizes=(1024, 1024, *SIZES)) as load:
        wait_until(lambda: load.count() >= 12, "12 writes are acknowledged")
        server.kill()
    return load.acknowledged


def members_of(store):
    return [member for shard in store.admin.status()["shards"] for member in shard["members"]]


def unmount(disk):
    aside = disk.rename(disk.with_name(f"{disk.name}-unmounted"))
    disk.mkdir()
    return aside


def mount(aside, disk):
    shutil.rmtree(disk)
    aside.rename(disk)


def test_every_object_survives_the_loss_of_the_first_disk(own_server):
    expected = start_pair(own_server) | kill_under_load(own_server)
    destroy(own_server.disks()[:1])
    said = continue_after_loss(own_server)
    assert "every change that was acknowledged while it was in step" in said and "was behind" not in said
    assert_all_read(own_server, BUCKET, expected | put_all(own_server, BUCKET, [("after", 1024)]))


def test_the_server_goes_on_without_a_command_after_the_loss_of_the_second_disk(own_server):
    expected = start_pair(own_server) | kill_under_load(own_server)
    destroy(own_server.disks()[1:])
    assert continue_after_loss(own_server) is None
    assert_all_read(own_server, BUCKET, expected | put_all(own_server, BUCKET, [("after", 1024)]))
    assert not any(member["is_in_step"] for member in members_of(own_server))


def test_the_status_prints_a_command_that_works_with_odd_paths_and_a_missing_directory(own_server):
    own_server.data = own_server.directory / "Bob's $disks"
    expected = start_pair(own_server)
    assert own_server.stop() == 0
    first = own_server.disks()[0]
    aside = unmount(first)
    command = launch_and_read_command(own_server)
    assert printed_command(own_server.admin.refusal("status")) == command
    assert own_server.stop() == 0

    mount(aside, first)
    with pytest.raises(AssertionError, match="just start, no recovery is needed"):
        run_as_printed(command)
    shutil.rmtree(first)
    assert "continues alone" in run_as_printed(command)
    assert_all_read(own_server.start(), BUCKET, expected)


def test_a_recovery_from_a_learner_that_was_away_warns_of_the_loss(own_server):
    expected = start_pair(own_server)
    assert own_server.stop() == 0
    first, second = own_server.disks()
    aside = unmount(second)
    put_all(own_server.start(), BUCKET, [("only on the first disk", 1024)])
    own_server.kill()
    mount(aside, second)
    destroy([first])
    assert "warning: if the voter went on alone" in continue_after_loss(own_server)
    assert_all_read(own_server, BUCKET, expected)


def damage_log(disk, key):
    """Flips a bit in the log entry that has stored an object."""
    (log,) = [path for path in (disk / "metadata" / "log").iterdir() if key.encode() in path.read_bytes()]
    content = bytearray(log.read_bytes())
    content[content.index(key.encode())] ^= 1
    log.write_bytes(content)


def test_a_damaged_voter_yields_to_a_learner_that_was_in_step(own_server):
    expected = start_pair(own_server)
    assert own_server.stop() == 0
    damage_log(own_server.disks()[0], "before/1024")
    assert "this member was the learner" in continue_after_loss(own_server)
    assert_all_read(own_server, BUCKET, expected)


def test_a_learner_that_was_away_does_not_silently_replace_a_damaged_voter(own_server):
    expected = start_pair(own_server)
    assert own_server.stop() == 0
    first, second = own_server.disks()
    aside = unmount(second)
    expected |= put_all(own_server.start(), BUCKET, [("only on the first disk", 1024)])
    assert own_server.stop() == 0
    mount(aside, second)
    damage_log(first, "before/1024")
    command = launch_and_read_command(own_server)
    assert own_server.stop() == 0
    with pytest.raises(
        AssertionError, match=r"the voter, member 1 in \S+: loses 0 log entries that the learner has, and may"
    ):
        run_as_printed(command)
    said = run_as_printed(f"cairn admin metadata recover --data {first}")
    assert "continues alone" in said and "changes behind the damage may be lost" in said
    assert_all_read(own_server.start(), BUCKET, expected)


def test_an_old_copy_of_the_learner_is_replaced_on_its_own_disk(own_server):
    expected = start_pair(own_server)
    (learner,) = {member["node"] for member in members_of(own_server) if member["is_learner"]}
    assert own_server.stop() == 0
    first, second = own_server.disks()
    old = own_server.directory / "old copy"
    run(["cp", "-a", "--sparse=always", str(second), str(old)])
    expected |= put_all(own_server.start(), BUCKET, [("later", 1024)])
    wait_until_in_step(own_server)
    assert own_server.stop() == 0
    mount(old, second)
    own_server.start()
    wait_until(lambda: "old copy" in problems(own_server), "the learner is quarantined")
    own_server.admin.show("metadata", "remove", str(learner))
    wait_until_in_step(own_server)
    own_server.kill()
    destroy([first])
    assert continue_after_loss(own_server)
    assert_all_read(own_server, BUCKET, expected)


def test_the_disk_of_the_old_voter_returns_after_a_recovery_and_gets_the_new_learner(own_server):
    expected = start_pair(own_server)
    own_server.kill()
    first, second = own_server.disks()
    aside = unmount(first)
    assert continue_after_loss(own_server)
    expected |= put_all(own_server, BUCKET, [("after the recovery", 1024)])
    assert own_server.stop() == 0
    mount(aside, first)
    assert_all_read(own_server.start(), BUCKET, expected)
    wait_until_in_step(own_server)
    assert (first / "metadata-of-member-1").exists() and DIVERGED not in problems(own_server)

    expected |= kill_under_load(own_server)
    destroy([second])
    assert continue_after_loss(own_server)
    assert_all_read(own_server, BUCKET, expected)


def test_the_status_names_the_changes_of_an_old_voter_that_ran_alone_and_they_can_be_fetched(own_server, tmp_path):
    start_pair(own_server)
    assert own_server.stop() == 0
    first, second = own_server.disks()
    aside = unmount(first)
    assert continue_after_loss(own_server)
    assert own_server.stop() == 0
    mount(aside, first)
    aside = unmount(second)
    stranded = put_all(own_server.start(), BUCKET, [("only on the old voter", 1024)])
    assert own_server.stop() == 0
    mount(aside, second)
    for _ in range(2):
        wait_until_in_step(own_server.start())
        assert DIVERGED in own_server.admin.refusal("status", "--check")
        assert own_server.stop() == 0

    rescue = Server(tmp_path)
    rescue.disk_count = 2
    copy, empty = rescue.disks()
    run(["cp", "-a", "--sparse=always", str(first), str(copy)])
    empty.mkdir()
    for folder in ("metadata", "rows"):
        mount(copy / f"{folder}-of-member-{(copy / 'diverged').read_text().strip()}", copy / folder)
    try:
        assert_all_read(rescue.start(), BUCKET, stranded)
    finally:
        rescue.close()
    assert DIVERGED in problems(own_server.start())
    (first / "diverged").unlink()
    wait_until(lambda: DIVERGED not in problems(own_server), "the problem ends with its note")


def test_a_running_server_names_the_command_when_the_disk_of_its_voter_is_pulled(own_server):
    expected = start_pair(own_server)
    unmount(own_server.disks()[0])
    command = wait_until(lambda: printed_command(own_server.admin.health("ready")[1]), "the server names the command")
    assert command in own_server.logs()
    own_server.kill()
    run_as_printed(command)
    assert_all_read(own_server.start(), BUCKET, expected)


class ServerWithOwnKeyPair(Server):
    """A server that generates its root key pair."""

    disk_count = 2
    launcher = ("env", "-u", "CAIRN_ROOT_ACCESS_KEY", "-u", "CAIRN_ROOT_SECRET_KEY")


def test_the_generated_root_key_pair_outlives_the_first_disk(tmp_path):
    server = ServerWithOwnKeyPair(tmp_path)
    try:
        first, second = server.start().disks()
        assert (second / "root-credentials").read_text() == (first / "root-credentials").read_text()
        assert (second / "root-credentials").stat().st_mode & 0o077 == 0
        assert (second / "cluster-key").read_text() == (first / "cluster-key").read_text()
    finally:
        server.close()


@pytest.mark.parametrize("voters_lost", [3, 4])
def test_a_server_with_five_voters_continues_after_the_loss_of_four_of_twelve_disks(own_server, voters_lost):
    own_server.disk_count = 12
    expected = fill(own_server.start())

    def has_five_level_voters():
        members = members_of(own_server)
        return len(members) == 45 and not any(one["is_learner"] or one["lag_entries"] != 0 for one in members)

    wait_until(has_five_level_voters, "each shard has five voters with all entries")
    own_server.kill()
    voters = [disk for disk in own_server.disks() if (disk / "metadata").exists()]
    others = [disk for disk in own_server.disks() if disk not in voters]
    destroy(voters[:voters_lost] + others[: 4 - voters_lost])
    assert "start the server again" in continue_after_loss(own_server)
    assert_all_read(own_server, BUCKET, expected)
    wait_until(has_five_level_voters, "each shard has five voters again")


def problems(cluster):
    return " ".join(problem["text"] for problem in cluster.admin.status()["problems"])


def test_a_cluster_without_its_majority_names_the_directory_of_the_survivor(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    expected = fill(cluster)
    survivor, *lost = cluster.processes("metadata")
    wait_until(lambda: all(one["lag_entries"] == 0 for one in members_of(cluster)), "every member has all entries")
    cluster.kill_processes(lost)
    command = wait_until(lambda: printed_command(problems(cluster)), "the status names the command")
    wait_until(lambda: command in Path(survivor["log"]).read_text(), "the survivor logs the command")
    cluster.stop_processes([survivor])
    assert "continues alone" in run_as_printed(command)
    cluster.start_processes([survivor])
    wait_until(cluster.admin.ready, "the gateway is ready")
    wait_until(lambda: cluster.admin.status()["degraded_versions"] is not None, "every shard answers")
    assert_all_read(cluster, BUCKET, expected)


def test_an_emptied_metadata_node_and_the_status_name_the_command_that_adds_it(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    emptied = cluster.process("metadata-3")
    cluster.kill_processes([emptied])
    destroy([Path(emptied["data"][0])])
    begin = Path(emptied["log"]).stat().st_size
    cluster.start_processes([emptied], ready=False)
    add = f"`cairn admin metadata add {emptied['address']}`"
    wait_until(lambda: add.encode() in Path(emptied["log"]).read_bytes()[begin:], "the node logs the command")
    wait_until(lambda: add in problems(cluster), "the status names the command")
    assert "does not answer: start it" not in problems(cluster)

    cluster.admin.show("metadata", "add", emptied["address"])
    wait_until(lambda: add not in (now := problems(cluster)) and "metadata remove 3`" in now, "the next step is named")
    cluster.admin.show("metadata", "remove", "3")


def test_a_cluster_with_two_metadata_nodes_continues_from_its_learner(own_cluster):
    own_cluster.metadata_count = 2
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    expected = fill(cluster)
    wait_until_in_step(cluster)
    status = cluster.admin.status()
    address = next(node["address"] for node in status["nodes"] if node["node"] == status["shards"][0]["leader"])
    voter, learner = sorted(cluster.processes("metadata"), key=lambda process: process["address"] != address)
    expected |= put_all(cluster, BUCKET, [(f"last/{size}", size) for size in SIZES])
    cluster.kill_processes([voter])
    command = wait_until(lambda: printed_command(problems(cluster)), "the status names the command")
    cluster.kill_processes([learner])
    assert "this member was the learner" in run_as_printed(command)
    cluster.start_processes([learner])
    wait_until(lambda: cluster.admin.status()["degraded_versions"] is not None, "every shard answers")
    assert_all_read(cluster, BUCKET, expected)


def test_a_server_without_any_member_prints_the_restore_of_its_automatic_backup(own_server):
    expected = start_pair(own_server)
    own_server.admin.command("job", "run", "backup", "--wait")
    assert own_server.stop() == 0
    first, second = own_server.disks()
    destroy([first])
    for folder in ("metadata", "rows"):
        shutil.rmtree(second / folder)
    assert "has the metadata of cluster" in continue_after_loss(own_server)
    assert_all_read(own_server, BUCKET, expected)
