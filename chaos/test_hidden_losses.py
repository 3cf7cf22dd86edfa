"""Losses that no disk reports: an old copy of a disk, and flipped bytes. The store must find and heal them."""

import os
import shutil
import signal
import time

import pytest

from harness.disks import disks_without_metadata, empty
from harness.healing import assert_survives_the_loss_of_two_disks, wait_until_healed
from harness.load import assert_all_read, body_of, create_bucket, put_all
from harness.processes import cairn_binary, run
from harness.telemetry import metric_sum
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs disks that it can change"),
]

CELL = 64 * 1024


@pytest.mark.parametrize("taken", ["stopped", "running"])
def test_an_old_copy_of_a_disk_is_healed_without_a_command(own_server, tmp_path, taken):
    server = own_server.start()
    bucket = create_bucket(server)
    expected = put_all(server, bucket, [("old", 300_000)])
    wait_until_healed(server)
    disk, copy = disks_without_metadata(server)[0], tmp_path / "snapshot"
    if taken == "stopped":
        assert server.stop() == 0
        run(["cp", "-a", "--sparse=always", str(disk), str(copy)])
        server.start()
    else:
        server.daemon.process.send_signal(signal.SIGSTOP)
        try:
            run(["cp", "-a", "--sparse=always", str(disk), str(copy)])
        finally:
            server.daemon.process.send_signal(signal.SIGCONT)
    expected |= put_all(server, bucket, [(f"new/{number}", 300_000) for number in range(30)])
    assert server.stop() == 0
    shutil.rmtree(disk)
    shutil.move(copy, disk)
    server.start()
    # This fails if the status says 0 while `heal verify` still finds a loss.
    wait_until_healed(server)
    assert_survives_the_loss_of_two_disks(server, bucket, expected)


def test_two_metadata_members_from_running_snapshots_are_refused_and_the_third_has_everything(own_server, tmp_path):
    server = own_server.start()
    bucket = create_bucket(server)
    wait_until_healed(server)
    copies = {disk: tmp_path / disk.name for disk in server.disks()[1:3]}
    server.daemon.process.send_signal(signal.SIGSTOP)
    try:
        for disk, copy in copies.items():
            run(["cp", "-a", "--sparse=always", str(disk), str(copy)])
    finally:
        server.daemon.process.send_signal(signal.SIGCONT)
    expected = put_all(server, bucket, [(f"new/{number}", 300_000) for number in range(30)])
    # A snapshot that lacks only the last second passes, so write for longer than that.
    end = time.monotonic() + 5
    wait_until(lambda: put_all(server, bucket, [("tick", 1)]) and time.monotonic() > end, "the snapshots are old")
    assert server.stop() == 0
    for disk, copy in copies.items():
        shutil.rmtree(disk)
        shutil.move(copy, disk)

    server.launch()
    wait_until(lambda: server.daemon.log_path.read_text().count("node is quarantined") >= 2, "both are quarantined")
    server.kill()
    run(
        [
            cairn_binary(),
            "admin",
            "metadata",
            "recover",
            *(part for disk in server.disks() for part in ("--data", disk)),
        ]
    )
    server.start()
    assert_all_read(server, bucket, expected)


def missing_disks(cluster):
    return sum(line["missing_minutes"] is not None for line in cluster.admin.heal_status()["disks"])


def test_a_node_is_not_removed_on_the_word_of_a_disk_that_has_just_returned(own_cluster, tmp_path):
    own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    bucket = create_bucket(cluster)
    wait_until_healed(cluster)
    *_, first, second, old = cluster.processes("storage")
    node = next(line["node"] for line in cluster.admin.show("disk", "list") if line["node_name"] == first["name"])
    run(["cp", "-a", "--sparse=always", old["data"][0], str(tmp_path / "snapshot")])
    put_all(cluster, bucket, [(f"new/{number}", 300_000) for number in range(30)])
    cluster.kill_processes([old])
    shutil.rmtree(old["data"][0])
    shutil.move(tmp_path / "snapshot", old["data"][0])

    for silent in (first, second):
        os.kill(silent["pid"], signal.SIGSTOP)
    try:
        wait_until(lambda: missing_disks(cluster) == 3, "three disks are missing")
        cluster.start_processes([old], ready=False)
        wait_until(lambda: missing_disks(cluster) == 2, "the old copy is back")
        assert cluster.admin.refusal("node", "remove", str(node)).split()[-2:] == ["--lose", "30"]
    finally:
        for silent in (first, second):
            os.kill(silent["pid"], signal.SIGCONT)


@pytest.mark.parametrize("restart", ["noticed", "quick"])
def test_no_node_may_stop_on_the_word_of_a_disk_that_has_just_returned(own_cluster, tmp_path, restart):
    own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    bucket = create_bucket(cluster)
    wait_until_healed(cluster)
    first, *_, old = cluster.processes("storage")
    run(["cp", "-a", "--sparse=always", old["data"][0], str(tmp_path / "snapshot")])
    put_all(cluster, bucket, [(f"new/{number}", 17_000) for number in range(300)])
    cluster.kill_processes([old])
    shutil.rmtree(old["data"][0])
    shutil.move(tmp_path / "snapshot", old["data"][0])
    if restart == "noticed":
        wait_until(lambda: missing_disks(cluster) == 1, "the disk is missing")

    cluster.start_processes([old], ready=False)
    admin = cluster.admin_of(first)
    wait_until(lambda: admin.health("cluster?maintenance=true")[0] == 200, "another node may stop")
    assert cluster.admin.show("heal", "verify")["can_lose"] == {}


def flip_cell(server, body, fragment, stripe):
    """Flips a byte in a data cell of a blob in 4 + 2. Returns the disk that has the cell."""
    start = (4 * stripe + fragment) * CELL
    for disk in server.disks():
        for segment in disk.rglob("segments/*.journal"):
            with segment.open("r+b") as file:
                at = file.read(4 * len(body)).find(body[start : start + 64])
                if at >= 0:
                    file.seek(at)
                    file.write(bytes([body[start] ^ 1]))
                    return disk
    raise AssertionError("no disk has the cell")


def stopped_with_one_object(server):
    """Stores a blob of four stripes, and stops the server. Returns the bucket, the digests and the body."""
    bucket = create_bucket(server)
    expected = put_all(server, bucket, [("object", 16 * CELL)])
    wait_until_healed(server)
    assert server.stop() == 0
    return bucket, expected, body_of("object", 16 * CELL)


def test_a_disk_is_rebuilt_although_two_other_fragments_are_damaged(own_server):
    server = own_server.start()
    bucket, expected, body = stopped_with_one_object(server)
    damaged = [flip_cell(server, body, fragment=0, stripe=0), flip_cell(server, body, fragment=1, stripe=2)]
    lost = next(disk for disk in disks_without_metadata(server) if disk not in damaged)
    empty(lost)
    server.start()
    number = next(disk["disk"] for disk in server.admin.show("disk", "list") if disk["directory"] == str(lost))
    server.admin.show("disk", "replace", str(number), "--unmounted")
    wait_until_healed(server)
    assert server.admin.show("heal", "verify", "--read")["can_lose"] == {}
    assert_all_read(server, bucket, expected)


@pytest.mark.parametrize("stripe", [0, 5, 15])
def test_a_byte_that_flips_in_the_page_cache_never_reaches_a_client(own_server, stripe):
    server = own_server.start()
    bucket = create_bucket(server)
    expected = put_all(server, bucket, [("object", 64 * CELL)])
    body = body_of("object", 64 * CELL)
    for _ in range(2):  # the second read fills the page cache
        assert_all_read(server, bucket, expected)

    def read():
        # A range has no checksum that the client could check instead.
        return server.s3().get_object(Bucket=bucket, Key="object", Range="bytes=1-")["Body"].read()

    flip_cell(server, body, fragment=1, stripe=stripe)
    assert read() == body[1:]
    assert metric_sum(server, "cairn_cells_corrupt_total") >= 1


def test_reading_all_data_finds_a_flipped_byte_and_has_it_healed(own_server):
    server = own_server.start()
    _, _, body = stopped_with_one_object(server)
    flip_cell(server, body, fragment=2, stripe=1)
    server.start()
    wait_until_healed(server)
    assert server.admin.show("heal", "verify", "--read")["can_lose"] == {"1": 1}
    wait_until(lambda: not server.admin.show("heal", "verify")["can_lose"], "the fragment is written again")
    assert server.admin.show("heal", "verify", "--read")["can_lose"] == {}
