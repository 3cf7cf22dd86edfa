"""Starts a copy of a server's directory beside its original. Both have the same id, and the key of the same tier."""

import os
import shutil
import signal
from contextlib import ExitStack, closing

import pytest

from harness.deployment import Server
from harness.foreign_stores import MINIO, Minio
from harness.tier_site import COLD, assert_holds, put_cold, start_with_photos
from harness.tiers import add_tier, names_in, names_on_tier, small_server, tier_cli, tier_info, wait_for_counts
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(300),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can stop"),
]

RECLAIM = "cairn admin tier reclaim cold"


@pytest.fixture
def tier(tmp_path):
    with small_server(tmp_path / "tier") as server:
        server.s3().create_bucket(Bucket="tier")
        yield server


@pytest.fixture
def snapshot(tmp_path):
    """Returns a function that copies the disk of a running server, and returns the copy unstarted."""
    with ExitStack() as stack:

        def take(server):
            copy = stack.enter_context(closing(Server(tmp_path / "copy")))
            copy.disk_count = 1
            os.kill(server.daemon.process.pid, signal.SIGSTOP)
            try:
                shutil.copytree(server.disks()[0], copy.disks()[0])
            finally:
                os.kill(server.daemon.process.pid, signal.SIGCONT)
            return copy

        yield take


def start_with_tier(server, tier, *flags):
    add_tier(start_with_photos(server), "cold", tier.endpoint, "tier", *flags)
    server.admin.command("class", "set", COLD, "--tier", "cold")
    return server


def move(server, *keys):
    before = tier_info(server, "cold")["versions"]
    bodies = put_cold(server, dict.fromkeys(keys, 200_000))
    wait_for_counts(server, "cold", versions=before + len(keys))
    return bodies


def run_jobs(server):
    """Gives an unused object the passes that it needs to be found, released and deleted."""
    for job in ("walk", "tiers", "tiers", "tiers"):
        server.admin.command("job", "run", job, "--wait", check=False)


def is_contested(server):
    done = server.admin.command("status", "--check", check=False)
    return done.returncode != 0 and RECLAIM in (done.stdout + done.stderr).decode()


def test_an_older_copy_deletes_nothing_and_stops_both_sides_until_one_reclaims(own_server, tier, snapshot):
    server = start_with_tier(own_server, tier, "--keep-deleted", "0s")
    shared = move(server, "shared", "deleted")
    copy = snapshot(server)
    bodies = shared | move(server, "later 1", "later 2")
    assert server.stop() == 0
    server.start()
    bodies |= move(server, "later 3")
    names = names_on_tier(tier.s3(), "tier")
    run_jobs(copy.start())
    assert_holds(server, bodies)

    run_jobs(server)
    wait_until(lambda: is_contested(copy) and is_contested(server), "both sides name the contest")
    for side in (server, copy):
        side.s3().delete_object(Bucket="photos", Key="deleted")
        waiting = put_cold(side, {"waiting": 200_000})
        run_jobs(side)
        assert side.s3().get_object(Bucket="photos", Key="shared")["Body"].read() == shared["shared"]
        assert side.admin.show("tier", "check", "cold")["lost"] == []
        side.admin.command("job", "run", "tiers", "--wait")
    assert names_on_tier(tier.s3(), "tier") == names and tier_info(server, "cold")["moving"] == 0

    asked = copy.admin.command("tier", "reclaim", "cold", check=False)
    assert asked.returncode == 1 and b"--yes" in asked.stderr and is_contested(copy)
    assert b"only the other cluster knows: 3\n" in asked.stdout and b"deleted here: 1\n" in asked.stdout
    assert server.admin.show("tier", "reclaim", "cold", "--yes")["reclaimed"]
    run_jobs(copy)
    wait_for_counts(server, "cold", versions=5, unused=0)
    del bodies["deleted"]
    assert_holds(server, bodies | waiting)
    assert is_contested(copy) and not is_contested(server)
    assert b"already" in server.admin.command("tier", "reclaim", "cold").stdout


def test_a_copy_from_the_middle_of_a_move_spares_the_finished_object(own_server, tier, snapshot):
    server = start_with_tier(own_server, tier, "--bandwidth", "64KiB")
    bodies = put_cold(server, {"cat": 200_000})
    wait_for_counts(server, "cold", moving=1)
    copy = snapshot(server)
    wait_for_counts(server, "cold", versions=1)
    assert server.stop() == 0
    copy.start()

    def has_judged_the_move():
        run_jobs(copy)
        return tier_info(copy, "cold")["moving"] == 0 or is_contested(copy)

    wait_until(has_judged_the_move, "the copy has given the move up, or waits", 120)
    run_jobs(copy)
    assert_holds(server.start(), bodies)


def test_a_copy_that_writes_first_is_stopped_by_the_idle_original(own_server, tier, snapshot):
    server = start_with_tier(own_server, tier, "--keep-deleted", "0s")
    bodies = move(server, "cat")
    assert server.stop() == 0
    copy = snapshot(server.start()).start()
    move(copy, "of the copy")
    run_jobs(server)
    copy.s3().delete_object(Bucket="photos", Key="cat")
    wait_until(lambda: run_jobs(copy) or is_contested(copy) or not tier_info(copy, "cold")["unused"], "the copy acts")
    assert_holds(server, bodies)
    assert copy.s3().get_object(Bucket="photos", Key="of the copy")["Body"].read()
    assert is_contested(server) and is_contested(copy)


def test_the_idle_original_finds_a_copy_long_before_that_deletes_an_object(own_server, tier, snapshot):
    server = start_with_tier(own_server, tier)
    move(server, "cat")
    assert server.stop() == 0
    copy = snapshot(server.start()).start()
    copy.s3().delete_object(Bucket="photos", Key="cat")
    for side in (copy, server, copy):
        run_jobs(side)
    assert is_contested(server) and is_contested(copy)


def test_a_copy_spares_the_new_objects_of_an_original_that_writes_no_record(own_server, tier, snapshot):
    server = start_with_tier(own_server, tier)
    copy = snapshot(server).start()
    run_jobs(copy)
    move(server, "cat")
    assert server.stop() == 0
    # The bucket then looks as if release 0.2.0 had moved the object.
    remote = tier.s3()
    for name in set(names_in(remote, "tier")) - set(names_on_tier(remote, "tier")):
        remote.delete_object(Bucket="tier", Key=name)
    run_jobs(copy)
    assert is_contested(copy) and tier_info(copy, "cold")["unused"] == 0
    copy.admin.command("tier", "reclaim", "cold", "--yes")
    wait_for_counts(copy, "cold", unused=1)
    assert not is_contested(copy)


def test_kills_another_bucket_and_a_tier_that_is_added_again_raise_no_alarm(own_server, tier):
    server = start_with_tier(own_server, tier, "--keep-deleted", "0s")
    bodies = move(server, "before")
    server.kill()
    bodies |= move(server.start(), "after the kill")
    remote = tier.s3()
    remote.create_bucket(Bucket="second")
    for name in names_on_tier(remote, "tier"):
        remote.copy_object(Bucket="second", Key=name, CopySource={"Bucket": "tier", "Key": name})
    server.admin.command("tier", "set", "cold", "--bucket", "second")
    bodies |= move(server, "in the second bucket")
    server.admin.command("class", "unset", COLD)
    assert_holds(server, bodies)
    server.s3().delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in bodies]})
    wait_for_counts(server, "cold", versions=0, unused=0)
    server.admin.command("tier", "remove", "cold")
    assert names_in(remote, "second") == []
    tier_cli(server).call("tier", "add", "cold", "--url", tier.endpoint, "--bucket", "tier")
    server.admin.command("class", "set", COLD, "--tier", "cold")
    assert_holds(server, move(server, "in the first bucket again"))
    assert not is_contested(server)


@pytest.mark.skipif(not MINIO.exists(), reason="needs MinIO, which install.py gets for the part `faults`")
@pytest.mark.parametrize("versioning", ["Enabled", "Suspended"])
def test_the_record_leaves_no_versions_in_a_versioned_bucket(own_server, tmp_path, versioning):
    with closing(Minio(tmp_path)) as minio:
        remote = minio.start().s3()
        remote.create_bucket(Bucket="tier")
        remote.put_bucket_versioning(Bucket="tier", VersioningConfiguration={"Status": versioning})
        server = start_with_tier(own_server, minio)
        seen = set()

        def has_replaced_the_stamp():
            listed = remote.list_object_versions(Bucket="tier")
            entries = listed.get("Versions", []) + listed.get("DeleteMarkers", [])
            record = [entry["Key"] for entry in entries if "/owner/" in entry["Key"]]
            seen.update(record)
            return len(record) == 1 and len(seen) > 1

        move(server, "cat")
        has_replaced_the_stamp()
        assert server.stop() == 0
        move(server.start(), "dog")
        wait_until(has_replaced_the_stamp, "one stamp is left")
