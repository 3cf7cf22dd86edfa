"""Lost objects on tiers, and failing migrations and replication rules, fail `cairn admin status --check`."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from harness import releases
from harness.accounts import AdminCli
from harness.errors import refused
from harness.load import body_of
from harness.migration import Migrate
from harness.processes import http_answer
from harness.regions import administer, versions_of
from harness.remote_route import RemoteRoute, history, replicate
from harness.tiers import add_tier, fill_bucket, names_in, objects_on_tier, small_server, tier_info, wait_for_counts
from harness.waiting import wait_until
from harness.wire import Wire

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own"),
]

BODY = body_of("cold", 200_000)
COLD = "GLACIER_IR"


@pytest.fixture
def server(own_server):
    own_server.disk_count = 1
    return own_server


@pytest.fixture
def other(tmp_path):
    """A second server with the bucket `far`. It serves as tier, remote and source."""
    with small_server(tmp_path) as started:
        started.s3().create_bucket(Bucket="far")
        yield started


def texts(store, kind, field="problems"):
    return [line["text"] for line in store.admin.status().get(field, []) if line["kind"] == kind]


def wait_for_problem(store, kind, *words):
    """Waits for a problem with these words. It must fail `--check`, and must not hold up a restart."""
    wait_until(lambda: any(all(word in text for word in words) for text in texts(store, kind)), f"{kind} has {words}")
    done = store.admin.command("status", "--check", check=False)
    assert done.returncode == 1 and words[0] in done.stdout.decode(), done
    store.admin.command("status", "--check=cluster")


def wait_until_mended(store, kind):
    wait_until(lambda: not texts(store, kind) + texts(store, kind, "notices"), f"{kind} has ended")


def move(server, url, *keys):
    s3 = server.s3()
    s3.create_bucket(Bucket="photos")
    add_tier(server, "cold", url, "far")
    server.admin.command("class", "set", COLD, "--tier", "cold")
    for key in keys:
        s3.put_object(Bucket="photos", Key=key, Body=BODY, StorageClass=COLD)
    wait_for_counts(server, "cold", versions=len(keys))


def read(server, key, **options):
    return server.s3().get_object(Bucket="photos", Key=key, **options)["Body"].read()


def losses(server, *flags):
    done = server.admin.command("tier", "check", "cold", "--json", *flags, check=False)
    lost = {entry["key"]: entry["problem"] for entry in json.loads(done.stdout)["lost"]}
    assert done.returncode == bool(lost)
    return lost


def empty(store, bucket):
    store.s3().delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in names_in(store.s3(), bucket)]})


def deny(store, bucket, action):
    rule = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{bucket}/*"}
    store.s3().put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [rule]}))


def test_objects_that_the_job_misses_on_a_tier_fail_the_check_until_they_are_back_or_deleted(server, other):
    move(server.start(), other.endpoint, "a", "b")
    stored = objects_on_tier(other.s3(), "far")
    empty(other, "far")
    server.admin.command("job", "run", "tiers", "--wait", check=False)
    wait_for_problem(server, "tier_lost_object", "cairn admin tier check cold", "2 versions")
    gauge = 'cairn_tier_lost_versions{tier="cold"} 2'
    wait_until(lambda: gauge in http_answer(f"{server.admin.url}/metrics")[1], "the gauge counts both")
    assert losses(server) == {"a": "missing", "b": "missing"}

    server.s3().delete_object(Bucket="photos", Key="a")
    assert tier_info(server, "cold")["lost"] == 1
    fill_bucket(other.s3(), "far", stored)
    server.admin.command("job", "run", "tiers", "--wait")
    assert texts(server, "tier_lost_object") == []


@pytest.mark.parametrize("finder", ["check", "get"])
def test_a_changed_byte_on_a_tier_is_remembered_until_the_whole_object_reads(server, other, finder):
    move(server.start(), other.endpoint, "a", "b")
    stored = objects_on_tier(other.s3(), "far")
    fill_bucket(
        other.s3(),
        "far",
        {name: good[:199_000] + bytes([good[199_000] ^ 1]) + good[199_001:] for name, good in stored.items()},
    )
    assert losses(server) == {}
    if finder == "check":
        assert losses(server, "--read") == {"a": "damaged", "b": "damaged"}
    else:
        for key in "ab":
            with pytest.raises((BotoCoreError, ClientError)):
                read(server, key, Range="bytes=1-")

    server.kill()
    server.start()
    assert read(server, "a", Range="bytes=0-99") == BODY[:100]
    server.admin.command("job", "run", "tiers", "--wait")
    assert losses(server) == {"a": "damaged", "b": "damaged"}
    wait_for_problem(server, "tier_lost_object", "2 versions")

    fill_bucket(other.s3(), "far", stored)
    assert read(server, "a") == BODY
    wait_until(lambda: tier_info(server, "cold")["lost"] == 1, "the GET has removed its mark")
    assert losses(server) == {}
    assert texts(server, "tier_lost_object") == []


def test_a_tier_that_is_down_is_named_and_has_lost_nothing(server, other):
    with closing(Wire([other.address])) as wire:
        move(server.start(), wire.url.replace("https", "http"), "a")
        wire.cut()
        with refused(503, "ServiceUnavailable"):
            read(server, "a")
        server.admin.command("job", "run", "tiers", "--wait", check=False)
        [text] = wait_until(lambda: texts(server, "tier_unavailable", "notices"), "the status names the tier")
        assert "tier 'cold' is unavailable" in text
        assert tier_info(server, "cold")["lost"] == 0
        wire.restore()
        server.admin.command("job", "run", "tiers", "--wait")
        wait_until_mended(server, "tier_unavailable")


@pytest.mark.skipif(not releases.PREVIOUS_BINARY, reason="needs the previous release, to get a cluster in format 2")
def test_a_loss_on_a_tier_fails_the_check_before_the_upgrade_is_finished(server, other):
    with releases.running(releases.OLD):
        move(server.start(), other.endpoint, "a")
        assert server.stop() == 0
    server.start()
    empty(other, "far")
    server.admin.command("job", "run", "tiers", "--wait", check=False)
    wait_for_problem(server, "tier_lost_object", "photos/a", "cairn admin tier check cold")
    assert tier_info(server, "cold")["lost"] == 0
    other.kill()
    server.admin.command("job", "run", "tiers", "--wait", check=False)
    wait_for_problem(server, "tier_lost_object", "photos/a")


def test_write_back_needs_the_right_to_write_and_its_trial_leaves_nothing(server, other):
    migrate, there = Migrate(server.start()), other.s3()
    there.put_bucket_versioning(Bucket="far", VersioningConfiguration={"Status": "Enabled"})
    deny(other, "far", "s3:PutObject")
    refusal = migrate.refusal("start", f"{migrate.remote(other)}/far", "--write-back")
    assert "needs the right to write" in refusal and "AccessDenied" in refusal
    assert server.s3().list_buckets()["Buckets"] == []
    there.delete_bucket_policy(Bucket="far")
    assert not any("right to write" in note for note in migrate.start(other, "far", "--write-back").notes)
    assert versions_of(other, "far") == []
    assert "Uploads" not in there.list_multipart_uploads(Bucket="far")


def test_a_failing_write_back_is_named_by_both_status_commands_and_fails_finish(server, other):
    migrate = Migrate(server.start())
    migration = migrate.start(other, "far", "--write-back")
    route = RemoteRoute(server, "far", other, "far")
    migration.wait()
    route.text("pause")
    server.s3().put_object(Bucket="far", Key="new", Body=b"written in Cairn")
    line = migration.failing("finish")
    assert (line["state"], line["write_back_status"]["lag_versions"]) == ("finished", 1)

    deny(other, "far", "s3:PutObject")
    route.text("resume")
    migration.wait_for(problem=lambda text: text and "the write-back fails" in text)
    wait_for_problem(server, "replicas_differ", "the write-back of far", "cairn admin replication failures")
    assert "have not been written back" in migrate.refusal("finish", "far")

    other.s3().delete_bucket_policy(Bucket="far")
    route.wait()
    assert migration.finish()["problem"] is None
    assert history(other, "far") == {"new": [b"written in Cairn"]}
    wait_until_mended(server, "replicas_differ")


def test_a_held_migration_is_a_problem_and_a_source_that_is_down_is_named(server, other):
    there = other.s3()
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: there.put_object(Bucket="far", Key=str(number), Body=b"1"), range(101)))
    migration = Migrate(server.start()).start(other, "far")
    migration.wait()
    empty(other, "far")
    assert migration.failing("status", "--wait")["state"] == "held"
    wait_for_problem(server, "migration_held", "the migration into far is held", "cairn migrate status far")
    migration.command("resume", "--allow-removals")
    migration.wait()
    wait_until_mended(server, "migration_held")

    other.kill()
    migration.command("resume")
    wait_until(lambda: texts(server, "migration_failing", "notices"), "the status names the failing migration")
    other.start()
    wait_until_mended(server, "migration_failing")


def test_a_migration_whose_source_refuses_every_object_is_named(server, other):
    migration = Migrate(server.start()).start(other, "far")
    migration.wait()
    deny(other, "far", "s3:GetObject*")
    fill_bucket(other.s3(), "far", {"a": b"1", "b": b"2"})
    migration.command("resume")
    migration.wait_for(set_aside=2)
    [text] = wait_until(lambda: texts(server, "migration_failing", "notices"), "the status names the migration")
    assert "could not copy 2 keys" in text
    other.s3().delete_bucket_policy(Bucket="far")
    migration.wait()
    wait_until_mended(server, "migration_failing")


def test_a_backup_rule_is_a_problem_when_its_copy_has_gone_and_is_named_while_its_remote_is_down(server, other):
    s3 = server.start().s3()
    s3.create_bucket(Bucket="photos")
    route = replicate(Migrate(server), "photos", other, to="far")
    s3.put_object(Bucket="photos", Key="a", Body=b"1")
    route.wait()
    for key, version, *_ in versions_of(other, "far"):
        other.s3().delete_object(Bucket="far", Key=key, VersionId=version)
    other.s3().delete_bucket(Bucket="far")
    wait_for_problem(server, "replicas_differ", "the replication of photos", "does not exist")
    route.text("enable", "--to", AdminCli(server).call("remote", "list")["remotes"][0]["name"] + "/far")
    route.wait()
    wait_until_mended(server, "replicas_differ")

    other.kill()
    s3.put_object(Bucket="photos", Key="b", Body=b"2")
    [text] = wait_until(lambda: texts(server, "replication_late", "notices"), "the status names the rule")
    assert "cairn admin replication status photos" in text
    other.start()
    wait_until_mended(server, "replication_late")


def test_lost_replicas_and_a_dead_region_are_problems_until_they_are_mended(own_regions):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    regions.replicate("photos")
    fill_bucket(east.s3(), "photos", {str(number): b"1" for number in range(6)})
    regions.wait_in_step("photos")
    for key, version, *_ in versions_of(west, "photos")[1:]:
        west.s3().delete_object(Bucket="photos", Key=key, VersionId=version)
    assert not regions.verify("photos")["equal"]
    assert regions.route("photos")["state"] == "differs"
    wait_for_problem(east, "replicas_differ", "the replication of photos to photos in west", "replication verify")

    regions.cut()
    wait_for_problem(east, "replication_late", "the region west does not answer")
    regions.restore()
    wait_until_mended(east, "replication_late")

    for key, version, *_ in versions_of(east, "photos")[1:]:
        east.s3().delete_object(Bucket="photos", Key=key, VersionId=version)
    administer(east, "replication", "resync", "photos")
    wait_until_mended(east, "replicas_differ")
