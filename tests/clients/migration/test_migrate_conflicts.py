"""A migration reports each version of the source that Cairn hides without a client's choice, and knows its own."""

import re

import pytest

from harness.accounts import AdminCli
from harness.bucket_comparison import contents_of, differences, listed_versions
from harness.errors import refused
from harness.fault_proxy import is_listing
from harness.foreign_stores import new_bucket
from harness.imports import outlast_clock_doubt, put_in_parts, reasons
from harness.proofs import findings
from harness.remote_route import RemoteRoute, disable_all, history, replicate


@pytest.fixture
def migrate(migrate, proxy_to):
    yield migrate
    disable_all(migrate.store)


def write(store, bucket, key, *bodies, **more):
    """Returns the version ids. The body `None` deletes the key."""
    s3, at = store.s3(), {"Bucket": bucket, "Key": key}
    answers = [s3.delete_object(**at) if body is None else s3.put_object(**at, Body=body, **more) for body in bodies]
    return [answer.get("VersionId") for answer in answers]


def with_write_back(migrate, source, bucket, *flags):
    migration = migrate.start(source, bucket, "--write-back", *flags)
    migration.wait()
    return migration, RemoteRoute(migrate.store, bucket, source, bucket)


@pytest.mark.parametrize("versioned", [False, True])
def test_earlier_objects_of_the_target_must_have_the_content_of_the_source(migrate, cairn, minio, versioned):
    bucket = new_bucket(cairn, new_bucket(minio, versioned=versioned))
    for key in ["equal", "longer", "other"]:
        write(minio, bucket, key, b"1")
    body = put_in_parts(minio.s3(), bucket, "parts", {1: 100})
    for key, seed in {"equal": b"1", "longer": b"11", "other": b"2", "own": b"", "parts": body}.items():
        write(cairn, bucket, key, seed)
    migration = migrate.start(minio, bucket)
    assert "before the migration" in reasons(migration.wait())["longer"]
    assert findings(migration) == {"longer": "conflict", "other": "conflict"}
    write(cairn, bucket, "longer", None)
    write(cairn, bucket, "other", b"3")
    proof = migration.finish()["proof"]
    assert (proof["adjusted"], proof["changed_by_clients"]) == (2, 2)


def test_the_copy_from_another_source_is_no_write_of_a_client(migrate, minio):
    first, second = new_bucket(minio), new_bucket(minio)
    write(minio, second, "a", b"2")
    write(minio, first, "a", b"1")
    migrate.start(minio, first).finish()
    assert findings(migrate.start(minio, second, to=first)) == {"a": "conflict"}


def test_a_source_whose_clock_is_ahead_has_conflicts_that_no_cleanup_ends(migrate, cairn, minio, proxy):
    bucket, new = new_bucket(minio, versioned=True), cairn.s3()
    proxy.skew_clock(15 * 60 - 5)
    (first,) = write(minio, bucket, "a", b"1")
    migration = migrate.start(proxy, bucket)
    write(cairn, bucket, "a", b"2", IfMatch=new.head_object(Bucket=bucket, Key="a")["ETag"])
    outlast_clock_doubt()
    write(minio, bucket, "a", b"3")
    assert migration.wait()["conflicts"] == 1
    outlast_clock_doubt()
    new.delete_object(Bucket=bucket, Key="a", VersionId=first)
    assert findings(migration) == {"a": "conflict"}
    write(cairn, bucket, "a", b"4")
    migration.finish()


def test_a_delete_marker_stays_above_a_locked_copy(migrate, cairn, minio):
    bucket, old = new_bucket(minio, locked=True), minio.s3()
    ids = write(minio, bucket, "a", b"erased", None, ObjectLockLegalHoldStatus="ON")
    migration = migrate.start(minio, bucket)
    migration.wait()
    old.put_object_legal_hold(Bucket=bucket, Key="a", VersionId=ids[0], LegalHold={"Status": "OFF"})
    for version in ids:
        old.delete_object(Bucket=bucket, Key="a", VersionId=version)
    assert findings(migration) == {"a": "conflict"}
    migration.finish("--force")
    assert history(cairn, bucket) == {"a": [b"erased", None]}


def test_a_delete_under_a_prefix_without_versioning_is_no_conflict(migrate, cairn, minio, proxy):
    bucket = new_bucket(minio, versioned=True)
    write(minio, bucket, "tmp/a", b"from before the exclusion")
    minio.mc("version", "enable", f"old/{bucket}", "--excluded-prefixes", "tmp/")
    with proxy.hold(lambda request: request.key == "tmp/a"):
        migration = migrate.start(proxy, bucket)
        write(cairn, bucket, "tmp/a", None)
    migration.finish()
    assert history(cairn, bucket) == {"tmp/a": [b"from before the exclusion", None]}


def test_a_key_without_a_latest_version_stays_deleted(migrate, cairn, minio, proxy):
    def drop_markers(_, answer):
        answer.body = re.sub(rb"<DeleteMarker>.*?</DeleteMarker>", b"", answer.body)

    bucket = new_bucket(minio, versioned=True)
    write(minio, bucket, "a", b"1", None)
    proxy.rewrite(drop_markers, is_listing)
    migration = migrate.start(proxy, bucket)
    assert findings(migration) == {"a": "conflict"}
    with refused(404, "NoSuchKey"):
        cairn.s3().get_object(Bucket=bucket, Key="a")
    write(cairn, bucket, "a", None)
    migration.finish()
    assert history(cairn, bucket) == {"a": [b"1", None]}


def test_the_latest_version_stays_the_latest_if_the_source_lists_it_last(migrate, cairn, seaweedfs):
    bucket = new_bucket(seaweedfs, versioned=True)
    write(seaweedfs, bucket, "a", b"1", b"2")
    seaweedfs.s3().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    write(seaweedfs, bucket, "a", b"3")
    migrate.start(seaweedfs, bucket).finish()
    assert history(cairn, bucket) == {"a": [b"1", b"2", b"3"]}


def test_a_start_after_cancel_knows_the_earlier_echoes_and_a_rollback_is_none(migrate, cairn, minio):
    bucket = new_bucket(minio, versioned=True)
    migration, route = with_write_back(migrate, minio, bucket)
    write(cairn, bucket, "a", b"good", b"bad")
    write(cairn, bucket, "b", b"1", None)
    route.wait()
    migration.command("cancel", "--keep-write-back")
    outlast_clock_doubt()
    good = listed_versions(minio, bucket)["a"][-1]["id"]
    minio.s3().copy_object(Bucket=bucket, Key="a", CopySource={"Bucket": bucket, "Key": "a", "VersionId": good})
    migration, _ = with_write_back(migrate, minio, bucket)
    assert findings(migration) == {"a": "conflict"}
    assert history(cairn, bucket) == {"a": [b"good", b"bad"], "b": [b"1", None]}


def test_a_rule_towards_another_address_of_the_source_does_not_loop(migrate, cairn, minio, proxy):
    bucket = new_bucket(minio, versioned=True)
    write(minio, bucket, "a", b"1")
    migration = migrate.start(minio, bucket)
    migration.wait()
    AdminCli(cairn).text("replication", "enable", bucket, "--to", f"{migrate.remote(proxy)}/{bucket}", "--existing")
    RemoteRoute(cairn, bucket, minio, bucket).wait()
    assert cairn.s3().get_object(Bucket=bucket, Key="a")["Body"].read() == b"1"
    migration.finish()
    assert history(cairn, bucket) == {"a": [b"1"]}


def test_write_back_to_an_unversioned_source_removes_no_version_here(migrate, cairn, minio):
    bucket = new_bucket(cairn, new_bucket(minio), versioned=True)
    changes = {"deleted": None, "replaced": b"mistake", "undone": None}
    # Without these keys, the two deletes would be over half of the source, and wait for the operator.
    others = {"other-1": [b"1"], "other-2": [b"1"]}
    for key in changes | others:
        write(minio, bucket, key, b"1")
    migration, route = with_write_back(migrate, minio, bucket)
    ids = {key: write(cairn, bucket, key, body)[0] for key, body in changes.items()}
    route.wait()
    route.text("pause")
    cairn.s3().delete_object(Bucket=bucket, Key="undone", VersionId=ids["undone"])
    migration.wait()
    assert cairn.s3().get_object(Bucket=bucket, Key="undone")["Body"].read() == b"1"
    route.text("resume")
    route.wait()
    migration.finish()
    changed = {"deleted": [b"1", None], "replaced": [b"1", b"mistake"], "undone": [b"1"]}
    assert history(cairn, bucket) == changed | others


def test_a_restore_keeps_the_ids_of_versions_with_one_time(migrate, cairn, minio, proxy):
    def same_time(_, answer):
        answer.body = re.sub(rb"(?<=<LastModified>)[^<]+", b"2020-02-02T02:02:02.000Z", answer.body)

    bucket = new_bucket(minio, versioned=True)
    write(minio, bucket, "a", b"1", b"2", b"3")
    proxy.rewrite(same_time, is_listing)
    migrate.start(proxy, bucket).finish()
    (route := replicate(migrate, bucket, minio, "--existing")).wait()
    migrate.start(minio, route.copy).finish()
    assert differences(contents_of(cairn, bucket), contents_of(cairn, route.copy)) == []


def test_a_restore_keeps_the_id_above_the_copy_of_another_tool(migrate, cairn, minio):
    bucket, copy = new_bucket(cairn, versioned=True), new_bucket(minio, versioned=True)
    write(cairn, bucket, "a", b"1")
    write(minio, copy, "a", b"1")
    replicate(migrate, bucket, minio, "--existing", to=copy).wait()
    migrate.start(minio, copy).finish()
    assert listed_versions(cairn, copy)["a"][:1] == listed_versions(cairn, bucket)["a"]
