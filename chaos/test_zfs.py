"""Full pools, quotas and datasets of ZFS. The tests run on zfs-fuse, which shares no caching or direct I/O
with OpenZFS."""

import hashlib
import itertools
import os
import re
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness.devices import MIB
from harness.disks import disk_lines, wait_for_active_disks
from harness.load import assert_all_read, create_bucket, put_all, put_when_possible
from harness.waiting import wait_until
from harness.zfs_pool import zfs_pool

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes"),
]

GIB = 1024 * MIB
SMALL = [(f"small/{number}", size) for number, size in enumerate([100, 8_000, 100_000] * 2)]


@pytest.fixture
def pool(tmp_path):
    """Name this fixture before the server, so that the server stops first."""
    with zfs_pool(tmp_path / "zfs") as made:
        yield made


def start_on(folder, server):
    server.disk_count, server.data, server.segment_size = 1, folder, None
    return server.start()


def put_until_refused(server, bucket):
    """Puts objects that do not compress. Returns the digests of the acknowledged ones, and the refusal."""
    s3, digests = server.s3(), {}
    for number in itertools.count():
        body = os.urandom(4 * MIB)
        try:
            s3.put_object(Bucket=bucket, Key=f"large/{number}", Body=body)
        except ClientError as error:
            return digests, error.response
        digests[f"large/{number}"] = hashlib.sha256(body).hexdigest()


def status_text(server):
    return server.admin.command("status", check=False).stdout.decode()


def delete_all(server, bucket, names):
    s3 = server.s3(retries=5)
    for name in names:
        s3.delete_object(Bucket=bucket, Key=name)


@pytest.mark.parametrize("limit", ["pool", "quota", "refquota"])
def test_a_dataset_that_cairn_has_filled_loses_nothing_and_takes_writes_after_deletes(pool, own_server, limit):
    folder = pool.dataset("data", compression="on", **({} if limit == "pool" else {limit: "256M"}))
    if limit == "pool":
        pool.dataset("other")
        pool.leave_free("other", 256 * MIB)
    server = start_on(folder, own_server)
    bucket = create_bucket(server)
    small = put_all(server, bucket, SMALL)
    large, refusal = put_until_refused(server, bucket)
    assert len(large) >= 16 and refusal["ResponseMetadata"]["HTTPStatusCode"] == 503, refusal
    server.kill()
    assert_all_read(server.start(), bucket, small | large)
    # The refused object may have left a gap that is too small for it. The status must then warn of the little space.
    wait_until(
        lambda: re.search("disk 1 on node 2 (is full|has less than)", status_text(server)), "the status says why"
    )
    if limit == "refquota":
        pool.snapshot("data")
    delete_all(server, bucket, large)
    wait_until(lambda: pool.bytes_of("data", "referenced") < 64 * MIB, "the space is free again", 300)
    small |= put_when_possible(server, bucket, [("after", 4 * MIB)])
    server.kill()
    assert_all_read(server.start(), bucket, small)
    assert "damaged" not in server.daemon.log_path.read_text()


def wait_for_ballast(pool, server):
    ballast = server.disks()[0] / "fragments" / "ballast"
    wait_until(lambda: ballast.exists() and ballast.stat().st_blocks * 512 >= 300 * MIB, "the ballast takes space")
    wait_until(lambda: pool.bytes_of("data", "referenced") >= 300 * MIB, "the pool counts the ballast")
    return ballast


def start_beside_another_dataset(pool, server):
    pool.grow(2 * GIB)
    pool.dataset("other")
    start_on(pool.dataset("data", compression="on"), server)
    bucket = create_bucket(server)
    return bucket, put_all(server, bucket, SMALL)


def test_the_ballast_lets_a_server_start_and_delete_after_another_dataset_has_filled_the_pool(pool, own_server):
    server = own_server
    bucket, expected = start_beside_another_dataset(pool, server)
    # The size that `statfs` gives for Cairn's dataset shrinks too, so the dataset never looks half full.
    pool.leave_free("other", 1200 * MIB)
    ballast = wait_for_ballast(pool, server)
    server.kill()
    pool.leave_free("other", 4 * MIB)
    pool.dataset("third")
    pool.fill("third")
    assert pool.bytes_of("data", "available") < MIB
    assert_all_read(server.start(), bucket, expected)
    assert not ballast.exists()
    delete_all(server, bucket, ["small/0"])
    del expected["small/0"]
    pool.set("other", reservation="none")
    assert_all_read(server, bucket, expected | put_when_possible(server, bucket, [("after", MIB)]))


def start_beside_two_datasets(pool, server):
    pool.dataset("other")
    pool.dataset("third")
    start_on(pool.dataset("data"), server)
    bucket = create_bucket(server)
    return bucket, put_all(server, bucket, SMALL)


def test_a_pool_that_is_filled_under_a_running_server_fences_nothing(pool, own_server):
    server = own_server
    bucket, expected = start_beside_two_datasets(pool, server)
    pool.snapshot("data")
    pool.leave_free("other", 4 * MIB)
    pool.fill("third")
    wait_until(lambda: "is full" in status_text(server), "the status names the full disk")
    with pytest.raises(ClientError) as refused:
        put_all(server, bucket, [("refused", MIB)])
    assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
    assert_all_read(server, bucket, expected)
    pool.set("other", reservation="none")
    expected |= put_when_possible(server, bucket, [("after", MIB)])
    server.kill()
    assert_all_read(server.start(), bucket, expected)


def test_a_start_on_a_pool_without_any_room_names_the_cause_and_harms_nothing(pool, own_server):
    server = own_server
    bucket, expected = start_beside_two_datasets(pool, server)
    server.kill()
    pool.snapshot("data")
    pool.leave_free("other", 4 * MIB)
    pool.fill("third")
    server.launch()
    wait_until(lambda: "No space left on device" in server.logs(), "the log names the cause")
    server.kill()
    pool.set("other", reservation="none")
    expected |= put_when_possible(server.start(), bucket, [("after", MIB)])
    assert_all_read(server, bucket, expected)
    assert "damaged" not in server.daemon.log_path.read_text()


def test_the_datasets_of_a_pool_are_one_device_with_the_size_of_the_pool(pool, own_server):
    server = own_server
    server.disk_count, server.data = 3, pool.path
    for disk in server.disks():
        pool.dataset(disk.name)
    wait_for_active_disks(server.start(), 3)
    assert len({disk["device"] for disk in server.admin.status()["disks"]}) == 1
    wait_until(lambda: "data directories are on one device" in server.daemon.log_path.read_text(), "the log says so")
    assert "but 3 disks share one device" in status_text(server)
    empty = server.admin.status()["space"]["total_bytes"]
    put_all(server, create_bucket(server), [(f"large/{number}", 8 * MIB) for number in range(8)])
    wait_until(lambda: server.admin.status()["space"]["free_bytes"] < empty - 60 * MIB, "the pool counts the objects")
    assert server.admin.status()["space"]["total_bytes"] > empty - 16 * MIB


def test_the_copies_of_a_backup_go_to_two_devices_and_not_to_two_datasets(pool, own_server):
    server = own_server
    server.disk_count = 3
    for disk in server.disks()[:2]:
        disk.symlink_to(pool.dataset(disk.name))
    wait_for_active_disks(server.start(), 3)
    wait_until(lambda: all((disk / "metadata/metadata.identity").exists() for disk in server.disks()), "three members")
    server.admin.command("job", "run", "backup", "--wait")
    copies = [Path(file).resolve() for file in server.admin.status()["backup"]["files"]]
    assert sorted(copy.is_relative_to(pool.path) for copy in copies) == [False, True]


def test_a_dataset_over_its_quota_is_not_called_broken(pool, own_server):
    own_server.disk_count = 1
    server = own_server.start()
    folder = pool.dataset("data", quota="8M")
    (folder / "disk").mkdir()
    pool.fill("data")
    refusal = server.admin.refusal("disk", "add", str(disk_lines(server)[1]["node"]), folder / "disk")
    assert "raise the quota" in refusal and "replace the disk" not in refusal


def test_a_dataset_with_visible_snapshots_counts_as_empty(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    # zfs-fuse lacks the folder that OpenZFS shows with `snapdir=visible`.
    (server.data / "added/.zfs/snapshot").mkdir(parents=True)
    assert server.admin.show("disk", "add", str(disk_lines(server)[1]["node"]), server.data / "added")["disk"] == 2
