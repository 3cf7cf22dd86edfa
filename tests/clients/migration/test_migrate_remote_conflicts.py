"""Replication to a remote spares later changes and other objects there. `resync` stands for the daily comparison."""

import subprocess
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

import pytest

from harness.accounts import AdminCli
from harness.bucket_comparison import listed_versions
from harness.errors import refused
from harness.fault_proxy import about, is_write
from harness.foreign_stores import new_bucket
from harness.migration import Migrate, remote_cli
from harness.remote_route import RemoteRoute, disable_all, history, replicate, tag, tags, write
from harness.waiting import wait_until


@pytest.fixture
def migrate(migrate):
    yield migrate
    disable_all(migrate.store)


@pytest.fixture(params=["minio", "seaweedfs"])
def foreign(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def s3(cairn):
    return cairn.s3()


def write_back(migrate, source, bucket):
    return migrate.start(source, bucket, "--write-back"), RemoteRoute(migrate.store, bucket, source, bucket)


def assert_rule_is_refused(cairn, bucket, to, words):
    done = AdminCli(cairn).run("replication", "enable", bucket, "--to", to)
    assert done.returncode == 1 and words in done.stderr.decode(), done
    rule = {"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": f"arn:aws:s3:{to.replace('/', '::')}"}}
    rules = {"Role": "arn:aws:iam::000000000000:role/r", "Rules": [rule]}
    with refused(400, "InvalidRequest"):
        cairn.s3().put_bucket_replication(Bucket=bucket, ReplicationConfiguration=rules)


def test_clients_that_return_to_the_source_keep_their_changes(migrate, s3, minio):
    bucket, there, changed = new_bucket(minio), minio.s3(), {"final", "edited", "erased", "again"}
    migration, route = write_back(migrate, minio, bucket)
    for key in ("draft", *changed):
        write(s3, bucket, key, key.encode())
    write(s3, bucket, "again", None)
    route.wait()
    migration.finish()
    for key in ("final", "again"):
        there.copy_object(Bucket=bucket, Key=key, CopySource=f"{bucket}/draft")
    write(there, bucket, "edited", b"EDITED", Metadata=there.head_object(Bucket=bucket, Key="edited")["Metadata"])
    write(there, bucket, "erased", None)
    before = route.copies()
    route.text("resync")
    route.wait("differs")
    assert (route.copies(), route.differences().keys()) == (before, changed)
    assert route.differences("--repair").keys() == changed - {"erased"}
    assert route.copies() == before | {"erased": [b"erased"]}


def test_a_rollback_at_the_source_is_a_conflict_and_stays(migrate, s3, minio):
    bucket = new_bucket(minio, versioned=True)
    migration, route = write_back(migrate, minio, bucket)
    write(s3, bucket, "a", b"good", b"bad")
    route.wait()
    good = listed_versions(minio, bucket)["a"][-1]["id"]
    minio.s3().copy_object(Bucket=bucket, Key="a", CopySource={"Bucket": bucket, "Key": "a", "VersionId": good})
    before = listed_versions(minio, bucket)
    route.text("resync")
    route.wait("differs")
    tag(s3, bucket, "a", "new")
    route.wait_for_failures({"a": "DstChanged"})
    assert listed_versions(minio, bucket) == before
    migration.failing("finish")


def test_later_locks_and_tags_at_the_source_yield_only_to_a_change_of_their_own_kind(migrate, s3, minio):
    bucket, there, now = new_bucket(minio, locked=True), minio.s3(), datetime.now(UTC).replace(microsecond=0)
    at = {"Bucket": bucket, "Key": "a", "VersionId": write(there, bucket, "a", b"1")[0]}

    def set_attributes(client, hold, days, value):
        client.put_object_legal_hold(**at, LegalHold={"Status": hold})
        client.put_object_retention(**at, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": now + timedelta(days)})
        tag(client, bucket, "a", value)

    def attributes():
        head = there.head_object(**at)
        days = (head["ObjectLockRetainUntilDate"] - now).days
        return head["ObjectLockLegalHoldStatus"], days, *tags(minio, bucket, "a")

    migration, route = write_back(migrate, minio, bucket)
    s3.put_object_legal_hold(**at, LegalHold={"Status": "ON"})
    set_attributes(s3, "OFF", 1, "here")
    route.wait()
    migration.finish()
    set_attributes(there, "ON", 365, "there")
    route.text("resync")
    route.wait("differs")
    assert (route.differences("--repair"), attributes()) == ({"a": "different"}, ("ON", 365, "there"))
    tag(s3, bucket, "a", "again")
    route.wait("differs")
    s3.delete_object(**at, BypassGovernanceRetention=True)
    route.wait_for_failures({"a": "DstDelObjNotPermitted"})
    assert attributes() == ("ON", 365, "again")


def test_all_changes_during_an_upload_reach_the_source(proxy, migrate, s3, minio):
    bucket = new_bucket(minio, locked=True)
    _, route = write_back(migrate, proxy, bucket)
    with proxy.hold(lambda request: request.method == "PUT" and request.key == "a", times=1) as held:
        write(s3, bucket, "a", bytes(3 << 20), ObjectLockLegalHoldStatus="ON")
        held.wait()
        # The lag is one version again once the change has taken over the set-aside row.
        tag(s3, bucket, "a", "new")
        route.wait("catching-up", lag_versions=1)
        s3.put_object_legal_hold(Bucket=bucket, Key="a", LegalHold={"Status": "OFF"})
        route.wait("catching-up", lag_versions=1)
    route.wait()
    assert (tags(minio, bucket, "a"), route.differences()) == (["new"], {})


@pytest.mark.parametrize("versioned", [False, True])
def test_write_back_catches_up_after_its_queue_has_overflowed(own_cairn, minio, proxy, versioned):
    own_cairn.settings["CAIRN_FEED_SPACE"] = "64KiB"
    bucket, s3 = new_bucket(minio, versioned=versioned), own_cairn.start().s3()
    for key in ("deleted", "overwritten", "untouched"):
        write(minio.s3(), bucket, key, b"old")
    migration, route = write_back(Migrate(own_cairn), proxy, bucket)
    migration.wait()
    route.wait()
    proxy.down()
    changes = {"deleted": None, "overwritten": b"new"} | {f"{number:0200}": b"new" for number in range(400)}
    for key, body in changes.items():
        write(s3, bucket, key, body)
    wait_until(lambda: route.wait("unreachable")["lag_versions"] < len(changes), "the feed is cut")
    proxy.up()
    copies = route.settled()
    assert {key: copies.get(key, [None])[-1] for key in changes} == changes
    assert copies == history(own_cairn, bucket)
    assert migration.finish()["state"] == "finished"


def test_a_repeated_repair_continues_its_upload(proxy, migrate, cairn, s3, minio):
    bucket, copy = new_bucket(cairn), new_bucket(minio)
    write(s3, bucket, "a", bytes(17 << 20))
    write(minio.s3(), copy, "a", b"from another tool")
    route = replicate(migrate, bucket, proxy, "--existing", to=copy)
    route.wait_for_failures({"a": "DstChanged"})
    with proxy.refuse(403, "AccessDenied", lambda request: request.query.get("partNumber") == "2"):
        assert route.differences("--repair") == {"a": "missing"}
    route.wait_for_failures({"a": "DstChanged"})
    explanation = route.text("failures")
    assert route.differences("--repair") == {}
    assert len(proxy.seen(lambda request: request.query.get("partNumber") == "1")) == 1
    assert "verify --repair" in explanation


def test_an_undo_reaches_an_unversioned_source(migrate, s3, minio):
    bucket = new_bucket(minio)
    for key in "ab":
        write(minio.s3(), bucket, key, b"original")
    migration, route = write_back(migrate, minio, bucket)
    migration.finish()
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    ids = {"a": write(s3, bucket, "a", b"mistake")[0], "b": write(s3, bucket, "b", None)[0]}
    assert route.settled() == {"a": [b"mistake"]}
    for key, version in ids.items():
        s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
    assert route.settled() == {"a": [b"original"], "b": [b"original"]}


def test_an_old_state_does_not_overwrite_a_newer_backup(own_cairn, minio, tmp_path_factory):
    bucket, kept = new_bucket(own_cairn.start()), tmp_path_factory.mktemp("kept")
    route = replicate(Migrate(own_cairn), bucket, minio)
    write(own_cairn.s3(), bucket, "a", b"monday")
    route.wait()
    own_cairn.kill()
    subprocess.run(["cp", "-a", own_cairn.directory, kept / "old"], check=True)
    write(own_cairn.start().s3(), bucket, "a", b"tuesday")
    route.wait()
    own_cairn.kill()
    own_cairn.directory.rename(kept / "new")
    (kept / "old").rename(own_cairn.directory)
    own_cairn.start()
    route.text("resync")
    route.wait_for_failures({"a": "DstChanged"})
    assert (route.differences("--repair"), route.copies()) == ({"a": "missing"}, {"a": [b"tuesday"]})
    write(own_cairn.s3(), bucket, "a", b"wednesday")
    assert route.settled() == {"a": [b"wednesday"]}


def test_only_a_repair_replaces_a_later_write_in_a_backup(migrate, cairn, s3, minio):
    route = replicate(migrate, new_bucket(cairn), minio)
    write(s3, route.bucket, "a", b"here")
    route.wait()
    write(minio.s3(), route.copy, "a", b"there")
    route.text("resync")
    route.wait_for_failures({"a": "DstChanged"})
    assert route.copies() == {"a": [b"there"]}
    assert (route.differences("--repair"), route.settled()) == ({}, {"a": [b"here"]})


def test_an_object_fetched_from_the_backup_is_backed_up_or_fails(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, minio, "--deletes")
    write(s3, bucket, "a", b"good")
    route.wait()
    metadata = minio.s3().head_object(Bucket=route.copy, Key="a")["Metadata"]
    write(s3, bucket, "a", b"bad")
    route.wait()
    write(s3, bucket, "a", b"good", Metadata=metadata)
    route.wait_for_failures({"a": "SrcIsCopy"})
    assert s3.head_object(Bucket=bucket, Key="a")["ReplicationStatus"] == "FAILED"
    assert (route.differences(), route.differences("--repair")) == ({"a": "missing"}, {})
    write(s3, bucket, "a", b"new work", Metadata=metadata, ServerSideEncryption="aws:kms")
    assert route.settled() == history(cairn, bucket)


@pytest.mark.parametrize(
    ("foreign", "versioned"), [("minio", False), ("minio", True), ("seaweedfs", False)], indirect=["foreign"]
)
def test_a_key_above_or_below_another_key_is_set_aside(migrate, cairn, s3, foreign, versioned):
    route = replicate(migrate, new_bucket(cairn, versioned=versioned), foreign, "--deletes")
    first = {key: write(s3, route.bucket, key, b"1")[0] for key in ("a", "x/y/z")}
    route.wait()
    for key in ("a/b/c", "x", "x/w", "z"):
        write(s3, route.bucket, key, b"1")
    route.wait_for_failures(dict.fromkeys(["a/b/c", "x"], "DstKeyNotSupported"))
    assert route.copies() == {key: [b"1"] for key in ("a", "x/w", "x/y/z", "z")}
    assert route.differences() == {"a/b/c": "missing", "x": "missing"}
    s3.delete_object(Bucket=route.bucket, Key="a", VersionId=first["a"] or "null")
    route.wait_for_failures({"x": "DstKeyNotSupported"})
    assert "a/b/c" in route.copies()


def test_seaweedfs_with_versioning_takes_nested_keys_except_below_a_null_version(migrate, cairn, s3, seaweedfs):
    copy = new_bucket(seaweedfs)
    write(seaweedfs.s3(), copy, "old", b"1")
    route, keys = replicate(migrate, new_bucket(cairn, versioned=True), seaweedfs, to=copy), ("a", "a/b", "x/y", "x")
    for key in keys:
        write(s3, route.bucket, key, b"1")
        route.wait()
    write(s3, route.bucket, "old/b", b"1")
    route.wait_for_failures({"old/b": "DstKeyNotSupported"})
    assert route.copies() == {key: [b"1"] for key in ("old", *keys)}


def test_one_of_two_nested_keys_in_a_batch_arrives(migrate, cairn, s3, foreign):
    route = replicate(migrate, new_bucket(cairn), foreign)
    route.text("pause")
    for key in ("a", "a/b"):
        write(s3, route.bucket, key, b"1")
    route.text("resume")
    route.wait_for_failures({"a/b": "DstKeyNotSupported"})
    assert route.copies() == {"a": [b"1"]}


def test_write_back_of_nested_keys_costs_the_source_no_object(migrate, cairn, s3, foreign):
    bucket, originals = new_bucket(foreign), {"a": [b"precious"], "logs/1": [b"precious"]}
    for key in originals:
        write(foreign.s3(), bucket, key, b"precious")
    migration, route = write_back(migrate, foreign, bucket)
    for key in ("a/b", "logs"):
        write(s3, bucket, key, b"1")
    route.wait_for_failures(dict.fromkeys(["a/b", "logs"], "DstKeyNotSupported"))
    assert "DstKeyNotSupported" in migration.failing("status", "--wait")["problem"]
    assert (route.copies(), history(cairn, bucket)) == (originals, originals | {"a/b": [b"1"], "logs": [b"1"]})


def test_verify_names_a_copy_that_a_delete_marker_hides_from_minios_listings(migrate, cairn, s3, minio):
    route = replicate(migrate, new_bucket(cairn, versioned=True), minio)
    write(s3, route.bucket, "a/b", b"1")
    route.wait()
    write(minio.s3(), route.copy, "a", b"1", None)
    assert route.differences() == {"a/b": "missing"}


@contextmanager
def hidden_by_a(route, minio):
    """Lets another client's object `a` hide the keys below `a/`."""
    (version,) = write(minio.s3(), route.copy, "a", b"1")
    assert route.copies() == {"a": [b"1"]}
    yield
    minio.s3().delete_object(Bucket=route.copy, Key="a", VersionId=version or "null")


def wait_for_refusal(route, versions):
    route.wait("failing", set_aside=versions)
    assert "DstKeyNotSupported" in route.text("failures")


@pytest.mark.parametrize("may_read_a", [True, False])
@pytest.mark.parametrize("key", ["a/b", "a/b/c"])
@pytest.mark.parametrize("bodies", [[b"1"], [b"1", None, b"2"]], ids=["unversioned", "versioned"])
def test_a_route_fails_while_minio_hides_a_copy(migrate, cairn, s3, minio, proxy, bodies, key, may_read_a):
    route = replicate(migrate, new_bucket(cairn, versioned=len(bodies) > 1), proxy, "--deletes")
    write(s3, route.bucket, key, *bodies)
    route.wait()
    if not may_read_a:
        proxy.refuse(403, "AccessDenied", about("a"))
    with hidden_by_a(route, minio):
        assert route.differences() == {key: "missing"}
        route.text("resync")
        wait_for_refusal(route, len(bodies))
    assert route.settled() == {key: bodies}


@pytest.mark.parametrize("bodies", [[b"1", b"2", b"3"], [b"1", b"2", None]], ids=["object", "marker"])
@pytest.mark.parametrize("removed", [0, 2])
def test_the_delete_of_a_hidden_version_waits_until_minio_lists_it(migrate, cairn, s3, minio, bodies, removed):
    route = replicate(migrate, new_bucket(cairn, versioned=True), minio, "--deletes")
    ids = write(s3, route.bucket, "a/b", *bodies)
    route.wait()
    with hidden_by_a(route, minio):
        s3.delete_object(Bucket=route.bucket, Key="a/b", VersionId=ids[removed])
        wait_for_refusal(route, 1)
    assert route.settled() == history(cairn, route.bucket)


def test_the_tag_of_a_hidden_version_waits_but_a_new_version_arrives(migrate, cairn, s3, minio):
    route = replicate(migrate, new_bucket(cairn, versioned=True), minio)
    oldest, _ = write(s3, route.bucket, "a/b", b"1", b"2")
    route.wait()
    with hidden_by_a(route, minio):
        tag(s3, route.bucket, "a/b", "late", VersionId=oldest)
        wait_for_refusal(route, 1)
        write(s3, route.bucket, "a/b", b"3")
        wait_until(lambda: minio.s3().get_object(Bucket=route.copy, Key="a/b")["Body"].read() == b"3", "it arrives")
    assert route.settled() == {"a/b": [b"1", b"2", b"3"]}


def test_an_overwrite_of_a_hidden_version_does_not_end_its_failure(migrate, cairn, s3, minio, proxy):
    route = replicate(migrate, new_bucket(cairn), proxy)
    write(s3, route.bucket, "a/b", b"1")
    route.wait()
    with hidden_by_a(route, minio):
        route.text("resync")
        wait_for_refusal(route, 1)
        write(s3, route.bucket, "a/b", b"2")
        proxy.requests.clear()
        wait_until(lambda: len(proxy.seen(about("a"))) >= 2, "the replicator has looked twice more")
        route.wait("failing")
    assert route.settled() == {"a/b": [b"2"]}


def test_a_repair_does_not_send_hidden_versions_again(migrate, cairn, s3, minio, proxy):
    route = replicate(migrate, new_bucket(cairn, versioned=True), proxy)
    write(s3, route.bucket, "a/b", b"1", b"2")
    route.wait()
    write(minio.s3(), route.copy, "a", b"1")
    proxy.requests.clear()
    assert route.differences("--repair") == {"a/b": "missing"}
    assert not proxy.seen(is_write)


def test_a_comparison_finds_nested_keys_that_two_replicators_sent_at_once(own_cluster, foreign, proxy_to):
    own_cluster.storage_count, own_cluster.gateway_count, own_cluster.replicator_count = 3, 1, 2
    cluster, proxy = own_cluster.start(), proxy_to(foreign)
    route = replicate(Migrate(cluster), new_bucket(cluster), proxy)
    wait_until(lambda: all(f"member {n} of 2" in cluster.logs() for n in (1, 2)), "both are on the roster")
    route.wait()
    # The keys are in the lanes 4 and 7, so each replicator sends one.
    with proxy.hold(is_write, times=1) as held:
        write(cluster.s3(), route.bucket, "a/b", b"1")
        held.wait()
        write(cluster.s3(), route.bucket, "a", b"1")
        wait_until(lambda: "a" in route.copies(), "the other replicator has sent its key")
    wait_until(lambda: held.hits[0].status == 200, "the remote has accepted both keys")
    route.wait(lag_versions=0)
    (lost,) = {"a", "a/b"} - route.copies().keys()
    route.text("resync")
    route.wait_for_failures({lost: "DstKeyNotSupported"})
    assert route.differences() == {lost: "missing"}


def test_a_plain_rule_towards_the_source_of_a_migration_is_refused_under_each_name(migrate, cairn, minio):
    bucket = new_bucket(minio, versioned=True)
    migrate.start(minio, bucket)
    alias = Migrate(cairn).remote(minio)
    for remote in (migrate.remote(minio), alias):
        assert_rule_is_refused(cairn, bucket, f"{remote}/{bucket}", "migrates from")
    AdminCli(cairn).text("remote", "remove", alias)


def test_a_bucket_is_restored_from_its_own_backup_while_its_rule_is_disabled(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, minio)
    ids = {"a": write(s3, bucket, "a", b"1", b"2")[0], "b": write(s3, bucket, "b", b"1")[0]}
    before, to = route.settled(), f"{migrate.remote(minio)}/{route.copy}"
    for key, version in ids.items():
        s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
    assert f"replication disable {bucket} --to {to}" in migrate.refusal("start", to, bucket)
    route.text("disable", "--to", to)
    migrate.start(minio, route.copy, to=bucket).finish()
    route.text("enable", "--to", to, "--existing")
    assert (route.settled(), history(cairn, bucket)) == (before, before)


def test_two_buckets_share_an_unversioned_destination_only_with_separate_prefixes(migrate, cairn, s3, minio):
    route = replicate(migrate, new_bucket(cairn), minio, "--prefix", "one/")
    write(s3, route.bucket, "one/a", b"1")
    route.wait()
    other, to = new_bucket(cairn), f"{migrate.remote(minio)}/{route.copy}"
    assert_rule_is_refused(cairn, other, to, "overwrite each other")
    assert "has objects and no" in AdminCli(cairn).text("replication", "enable", other, "--to", to, "--prefix", "two/")


def test_a_bucket_that_is_created_again_or_lies_at_a_new_endpoint_is_filled(migrate, cairn, s3, minio, seaweedfs):
    route, remote = replicate(migrate, new_bucket(cairn), minio), migrate.remote(minio)
    write(s3, route.bucket, "a", b"1")
    route.settled()
    write(minio.s3(), route.copy, "a", None)
    minio.s3().delete_bucket(Bucket=route.copy)
    route.text("enable", "--to", f"{remote}/{route.copy}")
    assert route.wait()["proven_equal_at_ms"] is None
    assert route.settled() == {"a": [b"1"]}
    new_bucket(seaweedfs, route.copy)
    remote_cli(cairn, seaweedfs).text("remote", "set", remote, "--endpoint", seaweedfs.endpoint)
    route.wait()
    assert history(seaweedfs, route.copy) == {"a": [b"1"]}


def test_the_commands_say_how_a_rule_changes(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn)
    write(s3, bucket, "a", b"1")
    route = replicate(migrate, bucket, minio, "--deletes")
    to = f"{migrate.remote(minio)}/{route.copy}"
    assert route.settled() == {} and route.wait()["proven_equal_at_ms"]
    assert "earlier rule" not in route.text("enable", "--to", to, "--deletes")
    assert "earlier rule: --deletes." in route.text("enable", "--to", to, "--existing")
    route.wait(options="--existing", proven_equal_at_ms=None)
    assert f"{to} keeps its copies" in route.text("disable")
