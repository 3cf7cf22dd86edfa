"""Disks are added, replaced, drained and admitted while the store runs. A refused command says what to do.

To admit a disk means to take it back into use after it was drained, removed or fenced. A disk is fenced (closed for
writes) after a failed sync. To drain a disk means to move all its data to other disks. `--narrower` lets the cluster
change to a geometry with fewer fragments if too few disks are left."""

import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.accounts import AdminCli
from harness.deployment import Server
from harness.disks import disk_lines, disk_states, mount, unmount, wait_for_active_disks
from harness.healing import assert_survives_the_loss_of_two_disks, endangered_blobs, wait_until_healed
from harness.load import Load, assert_all_read, create_filled_bucket, put_all, wrong_or_missing
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(900),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs disks that it can take away"),
]


def wait_until_filled(store, disk, load=None):
    """Waits until a new disk holds data, and all blobs have their full redundancy."""
    wait_until(lambda: disk_lines(store)[disk]["used_bytes"] > 0, f"disk {disk} holds data")
    wait_until_healed(store, load=load)


def wait_for_three_members(server, directories):
    """Waits until every shard has three voting members, and exactly three of `directories` contain metadata."""

    def is_complete():
        mounted = sum((directory / "metadata" / "metadata.identity").exists() for directory in directories)
        return mounted == 3 and server.admin.heal_status()["fewest_voters"] == 3

    wait_until(is_complete, "the metadata has three voters")


def kill_and_start(server, load):
    """Kills the server and starts it again. Fails if the load saw errors before the kill. Errors during the restart are
    ignored."""
    assert not load.refusals
    server.kill()
    server.start()
    started = time.monotonic()
    wait_until(lambda: load.acknowledged_after(started), "a write is acknowledged")
    load.refusals.clear()


@pytest.mark.alone
def test_all_six_disks_are_replaced_in_turn_under_load(own_server, seeded_random):
    # Two of the replacements are interrupted, each after a random number of seconds.
    kills = {number: seeded_random.uniform(0, 3) for number in seeded_random.sample(range(1, 7), 2)}
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    with Load(server, bucket, writers=1, sizes=(100, 20_000), retries=4, pause=0.1) as load:
        for number, directory in enumerate(server.disks(), 1):
            shutil.rmtree(unmount([directory])[directory])
            new = server.admin.show("disk", "replace", str(number))
            assert (new["disk"], new["directory"]) == (number + 6, str(directory))
            if number in kills:
                time.sleep(kills[number])
                kill_and_start(server, load)
            repeated = server.admin.show("disk", "replace", str(number))
            assert repeated | {"left_bytes": new["left_bytes"]} == new, "a repeated command changes nothing"
            wait_until_filled(server, new["disk"], load)
            wait_for_three_members(server, server.disks())
            assert_all_read(server, bucket, expected)
    assert load.count() > 0 and not load.refusals
    # All original disks are gone now. The new disks must hold everything that a start needs, including the cluster key.
    server.kill()
    server.start()
    assert_survives_the_loss_of_two_disks(server, bucket, expected | load.acknowledged)


def test_disks_that_are_added_by_command_survive_a_kill(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    node = str(disk_lines(server)[1]["node"])
    added = [server.data / "second", server.data / "third"]
    assert "create the directory" in server.admin.refusal("disk", "add", node, added[0])
    assert "is not a full path" in server.admin.refusal("disk", "add", node, "second")
    assert "is not empty" in server.admin.refusal("disk", "add", node, server.data)
    assert "inside the data directory" in server.admin.refusal("disk", "add", node, server.disks()[0] / "inner")
    assert "there is no node 44: see" in server.admin.refusal("disk", "add", "44", added[0])
    for number, directory in enumerate(added, 2):
        directory.mkdir()
        assert [server.admin.show("disk", "add", node, f"{directory}/")["disk"] for _ in range(2)] == [number] * 2
    wait_for_three_members(server, server.disks() + added)
    server.kill()
    server.start()
    wait_for_active_disks(server, 3)
    assert disk_states(server) == {"disk1": "active", "second": "active", "third": "active"}
    wait_until_filled(server, 3)
    assert_all_read(server, bucket, expected)


def test_a_rebuild_on_a_storage_node_survives_random_kills(own_cluster, seeded_random):
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    storage = cluster.processes("storage")
    directory = Path(storage[0]["data"][0])

    def lines_of_directory():
        return [line for line in disk_lines(cluster).values() if line["directory"] == str(directory)]

    (old,) = wait_until(lines_of_directory, "the disk is listed")
    assert "is in use and works" in cluster.admin.refusal("disk", "replace", str(old["disk"]))
    unmount([directory])
    wait_until(lambda: endangered_blobs(cluster), "the blobs of the unmounted disk are in danger")
    assert f"disk replace {old['disk']}" in cluster.admin.refusal("disk", "add", str(old["node"]), directory)
    replaced = cluster.admin.show("disk", "replace", str(old["disk"]))
    assert replaced["left_bytes"] > 0
    new = replaced["disk"]
    wait_until(lambda: disk_lines(cluster)[new]["places"], "the new disk has places")
    for victim in [storage[0], *seeded_random.sample(storage[1:] + cluster.processes("metadata"), 2)]:
        cluster.kill_processes([victim])
        cluster.start_processes([victim])
    wait_until_filled(cluster, new)
    cluster.kill_processes(cluster.processes("storage")[1:3])
    assert_all_read(cluster, bucket, expected)


def test_a_disk_that_is_mounted_late_brings_back_the_added_ones(own_cluster):
    own_cluster.storage_count = 1
    cluster = own_cluster.start()
    (first,) = wait_until(lambda: list(disk_lines(cluster).values()), "the disk is listed")
    (cluster.directory / "second").mkdir()
    cluster.admin.show("disk", "add", str(first["node"]), cluster.directory / "second")
    cluster.kill_processes(cluster.processes("storage"))
    aside = unmount([Path(first["directory"])])
    cluster.start_processes(cluster.processes("storage"))
    mount(aside)
    wait_until(lambda: disk_states(cluster) == {"disk1": "active", "second": "active"}, "both disks are used")


def test_commands_change_nothing_if_the_node_cannot_store_the_name_of_an_added_directory(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    (first,) = wait_until(lambda: list(disk_lines(cluster).values()), "the disk is listed")
    second = cluster.directory / "second"
    second.mkdir()
    add = ("disk", "add", str(first["node"]), second)
    number = cluster.admin.show(*add)["disk"]
    wait_until(lambda: disk_lines(cluster)[number]["takes_writes"], "the second disk is in use")
    cluster.admin.show("disk", "drain", str(number), "--narrower")
    unmount([Path(first["directory"])])
    wait_until(lambda: disk_states(cluster)["disk1"] == "missing", "the only configured disk is missing")
    assert cluster.admin.show(*add)["disk"] == number, "a repeated command needs no configured disk"
    assert "Refused: no configured disk" in cluster.admin.refusal("disk", "admit", str(number))
    assert disk_states(cluster)["second"] == "draining"
    unmount([second])
    assert "Refused: no configured disk" in cluster.admin.refusal("disk", "replace", str(number))
    assert disk_states(cluster)["second"] == "missing"


def test_a_disk_that_lost_its_segment_files_is_filled_again(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    shutil.rmtree(server.disks()[3] / "fragments" / "segments")
    server.start()
    # This file exists while the server does not know yet which of the disk's fragments are lost.
    marker = server.disks()[3] / "fragments" / "unverified"
    wait_until(marker.exists, "the disk notices the loss")
    # Stop the server after it has rebuilt the disk's index, but before it knows which fragments are lost. The next
    # start must still fill the disk.
    assert server.stop() == 0
    server.start()
    wait_until_filled(server, 4)
    wait_until(lambda: not marker.exists(), "the disk has been compared with the metadata")
    assert_survives_the_loss_of_two_disks(server, bucket, expected)


def test_disks_that_were_removed_by_mistake_are_admitted_again(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    aside = unmount(server.disks()[3:])
    for directory in aside:
        directory.rmdir()
        directory.touch()  # put a file at the disk's path, so that the server cannot set up a new disk there
    wait_until(lambda: server.admin.heal_status()["unreadable"], "blobs are unreadable")
    assert "there is no disk 44: see `cairn admin disk list`" in server.admin.refusal("disk", "drain", "44")
    for disk in ("4", "5", "6"):
        refusal = server.admin.refusal("disk", "remove", disk)
        assert "would be lost for good" in refusal and ("other missing disks" in refusal) == (disk != "6")
        # The refusal ends with the number of blobs that would be lost. `--lose` accepts that loss.
        server.admin.show("disk", "remove", disk, "--lose", refusal.split()[-1])
    assert "cannot be read" in server.admin.refusal("disk", "admit", "6")
    for number, (directory, elsewhere) in enumerate(aside.items(), 4):
        link = server.data / "link"
        link.symlink_to(elsewhere)
        link.replace(directory)
        server.admin.show("disk", "admit", str(number))
    wait_until(lambda: not wrong_or_missing(server, bucket, expected), "everything reads again")
    wait_until_healed(server)


def test_parallel_replacements_lose_no_blob_without_consent(own_server):
    server = own_server.start()
    create_filled_bucket(server)
    server.admin.heal_status()
    # The commands run before the healer has noticed that the disks are away.
    unmount(server.disks()[3:])
    with ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda disk: server.admin.command("disk", "replace", disk, check=False), "456"))
    assert any(b"would be lost for good" in done.stderr for done in results), results


def test_a_fenced_disk_is_admitted_only_if_it_passes_the_test_write(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    disk = server.disks()[5]
    (disk / "fragments" / "segments" / "fence").touch()
    (disk / "test-write").mkdir()  # makes the test write fail
    server.start()
    assert "the test write failed" in server.admin.refusal("disk", "admit", "6")
    assert disk_states(server)["disk6"] == "fenced"
    expected |= put_all(server, bucket, [("while-fenced", 300_000)])
    (disk / "test-write").rmdir()
    server.admin.show("disk", "admit", "6")
    assert disk_states(server)["disk6"] == "active"
    wait_until_healed(server)
    assert_all_read(server, bucket, expected)


def test_a_refused_replacement_changes_nothing(small_device, own_server):
    disk = own_server.disks()[5]
    disk.symlink_to(small_device)
    server = own_server.start()
    other = Server(server.directory / "other")
    other.disk_count = 1
    other.start().close()
    disk.unlink()
    disk.symlink_to(other.disks()[0])
    assert "holds disk 1 of another cluster: empty it first" in server.admin.refusal("disk", "replace", "6")
    disk.unlink()
    disk.mkdir()
    assert f"nothing is mounted on {disk}" in server.admin.refusal("disk", "replace", "6")
    assert not any(disk.iterdir()) and disk_states(server)["disk6"] == "missing"
    assert server.admin.show("disk", "replace", "6", "--unmounted")["disk"] == 7


def test_a_refused_disk_of_another_cluster_keeps_its_ballast(small_device, own_server):
    other = Server(own_server.directory / "other", data=small_device)
    own_server.disk_count = other.disk_count = 1
    other.start().close()
    # The ballast is a file that only reserves space. A node normally deletes this file when the device is full. But on
    # a disk of another cluster, the file must stay.
    ballast = other.disks()[0] / "fragments" / "ballast"
    ballast.touch()
    with (small_device / "filler").open("wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(small_device).free - 2**20)
    server = own_server.start()
    node = str(server.admin.status()["disks"][0]["node"])
    assert "of another cluster" in server.admin.refusal("disk", "add", node, other.disks()[0])
    assert ballast.exists()


def test_a_server_that_may_not_create_a_cluster_leaves_empty_directories_alone(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    assert server.stop() == 0
    server.extra = ["--create-cluster", "false"]
    aside = unmount(server.disks())
    assert server.launch().daemon.wait() == 1 and "mount the disks" in server.logs()
    assert not any(server.disks()[0].iterdir())
    mount(aside)
    server.start()


def test_a_forgotten_mount_is_not_added_as_a_disk(small_device, own_server):
    own_server.disk_count = 1
    own_server.disks()[0].symlink_to(small_device)
    server = own_server.start()
    (server.data / "second").mkdir()
    add = ("disk", "add", str(server.admin.status()["disks"][0]["node"]), server.data / "second")
    assert "nothing is mounted on" in server.admin.refusal(*add)
    assert server.admin.show(*add, "--unmounted")["disk"] == 2


def test_the_status_command_says_that_a_server_waits_for_its_metadata(own_server):
    server = own_server.start()
    assert server.stop() == 0
    unmount(server.disks()[:2])
    wait_until(server.launch().admin.live, "the waiting server is live")
    assert "waits for a majority" in server.admin.refusal("status") and not server.admin.ready()


def test_a_server_of_six_disks_shrinks_to_five_with_a_narrower_geometry(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert "add one or pass --narrower" in server.admin.refusal("disk", "drain", "6")
    server.admin.show("disk", "drain", "6", "--narrower")

    def is_drained():
        # Successors are the disks that are still taking over fragments from this one.
        line = disk_lines(server)[6]
        return line["places"] == line["successors"] == 0

    wait_until(is_drained, "disk 6 is drained", 2 * DEADLINE_SECONDS)
    server.admin.show("disk", "remove", "6")
    wait_until_healed(server)
    server.disk_count = 5
    assert_survives_the_loss_of_two_disks(server, bucket, expected)


def test_a_directory_that_hangs_does_not_hold_up_the_start(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    # Replace the disk's file `claim` with a named pipe. Reading the pipe blocks, like a read from a dying device.
    claim = server.disks()[4] / "claim"
    saved = claim.rename(server.directory / "claim")
    os.mkfifo(claim)
    (server.disks()[5] / "node").write_text("damaged")
    server.start()
    assert [disk_states(server)[name] for name in ("disk5", "disk6")] == ["missing"] * 2
    assert_all_read(server, bucket, expected)
    with claim.open("w"):
        saved.replace(claim)
    wait_until(lambda: disk_states(server)["disk5"] == "active", "the slow disk is used")


@pytest.mark.alone
def test_a_disk_that_is_unmounted_and_mounted_under_load_is_used_again(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    with Load(server, bucket, writers=1, sizes=(20_000,), retries=4, pause=0.1) as load:
        aside = unmount(server.disks()[3:4])
        wait_until(lambda: endangered_blobs(server), "the blobs of the unmounted disk are in danger")
        assert not any(server.disks()[3].iterdir())
        mount(aside)
        wait_until(lambda: disk_states(server)["disk4"] == "active", "the disk is used again")
    assert not load.refusals
    wait_until_healed(server)
    assert_survives_the_loss_of_two_disks(server, bucket, expected | load.acknowledged)


def test_the_only_disk_of_a_server_is_drained_onto_a_second_one(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert "no disk would be left" in server.admin.refusal("disk", "drain", "1", "--narrower")
    first, second = server.disks()[0], server.data / "second"
    second.mkdir()
    server.admin.show("disk", "add", str(disk_lines(server)[1]["node"]), second)
    wait_until(lambda: disk_lines(server)[2]["takes_writes"], "the second disk is in use")
    server.admin.show("disk", "drain", "1", "--narrower")
    remove = ("disk", "remove", "1")
    wait_until(lambda: AdminCli(server).run(*remove).returncode == 0, "the first disk is removed", 2 * DEADLINE_SECONDS)
    assert server.stop() == 0
    mount({first: second})
    server.start()
    assert_all_read(server, bucket, expected)
