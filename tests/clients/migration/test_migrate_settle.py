"""`cairn migrate settle` ends a conflict for either side."""

import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.fault_proxy import download_of, is_download, is_listing
from harness.foreign_stores import new_bucket
from harness.imports import current_objects, outlast_clock_doubt, put_in_parts, reasons
from harness.proofs import findings
from harness.remote_route import RemoteRoute, disable_all, history, tag, write

MIB = 1 << 20


@pytest.fixture
def migrate(migrate, proxy_to):
    yield migrate
    disable_all(migrate.store)


def settle(migration, side, *words):
    """Returns the effect for each key."""
    conflicts = migration.migrate.call("settle", migration.bucket, *words, "--take", side)["conflicts"]
    assert all(conflict["settled"] for conflict in conflicts), conflicts
    return {conflict["key"]: conflict["effect"] for conflict in conflicts}


def in_conflict(migrate, source, versioned, *flags):
    """Returns a migration in which `written` and `deleted` were changed in Cairn, and then written at the source."""
    store = getattr(source, "upstream", source)
    bucket = new_bucket(store, versioned=versioned)
    for key in ["written", "deleted", "quiet"]:
        write(store.s3(), bucket, key, b"first")
    migration = migrate.start(source, bucket, *flags)
    migration.wait()
    write(migrate.store.s3(), bucket, "written", b"cairn")
    write(migrate.store.s3(), bucket, "deleted", None)
    if flags:
        RemoteRoute(migrate.store, bucket, store, bucket).wait()
    outlast_clock_doubt()
    for key in ["written", "deleted"]:
        write(store.s3(), bucket, key, b"source")
    assert migration.wait()["conflicts"] == 2
    return migration


def test_with_versioning_the_sources_side_loses_nothing_and_needs_no_answer(migrate, cairn, minio):
    migration = in_conflict(migrate, minio, True)
    assert "cairn migrate settle" in reasons(migration.status())["written"]
    assert settle(migration, "source", "--all").keys() == {"written", "deleted"}
    assert migration.finish()["proof"]["equal"]
    assert history(cairn, migration.bucket) == {
        "written": [b"first", b"source", b"cairn", b"source"],
        "deleted": [b"first", b"source", None, b"source"],
        "quiet": [b"first"],
    }


def test_without_versioning_the_sources_side_asks_and_the_key_follows_again(migrate, cairn, minio):
    migration = in_conflict(migrate, minio, False)
    bucket = migration.bucket
    said = migrate.refusal("settle", bucket, "--all", "--take", "source")
    assert re.search(r"written: the source's object \(6 bytes.*overwrites Cairn's object \(5 bytes", said), said
    assert "--yes" in said and "deleted:" not in said
    assert "no conflict" in migrate.refusal("settle", bucket, "written", "quiet", "--take", "source", "--yes")
    assert "0 of 2 conflicts" in migrate.text("settle", bucket, "--all", "--take", "source", "--dry-run")
    assert current_objects(cairn, bucket) == {"written": b"cairn", "quiet": b"first"}
    settle(migration, "source", "deleted")
    settle(migration, "source", "written", "--yes")
    assert current_objects(cairn, bucket) == current_objects(minio, bucket)
    write(minio.s3(), bucket, "written", b"third")
    assert migration.finish()["proof"]["matching"] == 3
    assert migration.differences() == []


@pytest.mark.parametrize("versioned", [False, True])
def test_cairns_side_moves_no_bytes_and_holds_for_the_present_version(migrate, cairn, minio, proxy, versioned):
    migration = in_conflict(migrate, proxy, versioned)
    bucket = migration.bucket
    before = history(cairn, bucket)
    proxy.requests.clear()
    settle(migration, "cairn", "written", "deleted")
    assert migration.wait()["conflicts"] == 0
    assert not proxy.seen(is_download) and history(cairn, bucket) == before
    for key in ["written", "deleted"]:
        write(minio.s3(), bucket, key, b"again")
    assert findings(migration) == {"written": "conflict", "deleted": "conflict"}
    settle(migration, "cairn", "--all")
    migration.finish()
    assert current_objects(cairn, bucket) == {"written": b"cairn", "quiet": b"first"}


@pytest.mark.parametrize("versioned", [False, True])
@pytest.mark.parametrize("side", ["source", "cairn"])
def test_with_write_back_both_sides_end_equal(migrate, cairn, minio, side, versioned):
    migration = in_conflict(migrate, minio, versioned, "--write-back")
    bucket = migration.bucket
    route = RemoteRoute(cairn, bucket, minio, bucket)
    route.text("pause")
    write(cairn.s3(), bucket, "unsent", b"cairn")
    outlast_clock_doubt()
    write(minio.s3(), bucket, "unsent", b"source")
    route.text("resume")
    route.wait_for_failures({"unsent": "DstChanged"})
    assert "cairn migrate settle" in route.text("failures")
    if not versioned:
        assert "cannot be undone" in migrate.refusal("settle", bucket, "--all", "--take", side)
    assert len(settle(migration, side, "--all", *([] if versioned else ["--yes"]))) == 3
    route.wait()
    assert migration.finish()["proof"]["equal"]
    expected = {"written": side.encode(), "unsent": side.encode(), "quiet": b"first"}
    expected |= {"deleted": b"source"} if side == "source" else {}
    assert current_objects(cairn, bucket) == current_objects(minio, bucket) == expected


@pytest.mark.parametrize("body", [b"racing", None])
def test_a_change_during_the_command_is_not_lost(migrate, cairn, proxy, body):
    migration = in_conflict(migrate, proxy, False)
    bucket = migration.bucket
    with ThreadPoolExecutor() as pool, proxy.hold(download_of("written")) as held:
        said = pool.submit(migrate.refusal, "settle", bucket, "--all", "--take", "source", "--yes")
        held.wait()
        write(cairn.s3(), bucket, "written", body)
    assert "written: NOT SETTLED: it has changed" in said.result()
    assert (current_objects(cairn, bucket).get("written"), current_objects(cairn, bucket)["deleted"]) == (
        body,
        b"source",
    )


@pytest.mark.parametrize("versioned", [False, True])
@pytest.mark.parametrize("side", ["source", "cairn"])
def test_objects_from_before_the_start_are_settled(migrate, cairn, minio, side, versioned):
    bucket = new_bucket(cairn, new_bucket(minio))
    for key in ["longer", "other", "older"]:
        write(minio.s3(), bucket, key, b"1")
    large = put_in_parts(minio.s3(), bucket, "large", {1: 5 * MIB, 2: 100})
    same = put_in_parts(minio.s3(), bucket, "same", {1: 100})
    ours = {"longer": b"11", "other": b"2", "older": b"22", "large": b"3", "same": same}
    for key, body in ours.items():
        write(cairn.s3(), bucket, key, body)
    if versioned:
        minio.s3().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        write(minio.s3(), bucket, "older", b"new")
    migration = migrate.start(minio, bucket, "--yes")
    assert settle(migration, side, "--all", "--yes").keys() == ours.keys() - {"same"}
    migration.finish()
    assert current_objects(cairn, bucket) == (current_objects(minio, bucket) if side == "source" else ours)
    if versioned and side == "source":
        assert history(cairn, bucket)["older"] == [b"1", b"new", b"22", b"new"]
        assert history(cairn, bucket)["large"] == [b"3", large]


@pytest.mark.parametrize("side", ["source", "cairn"])
def test_a_locked_copy_stays_whichever_side_is_taken(migrate, cairn, minio, side):
    bucket, old = new_bucket(minio, locked=True), minio.s3()
    write(old, bucket, "latest", b"older")
    held = {
        key: write(old, bucket, key, b"held", ObjectLockLegalHoldStatus="ON")[0] for key in ["only", "latest", "old"]
    }
    write(old, bucket, "old", b"newer")
    migration = migrate.start(minio, bucket)
    migration.wait()
    for key, version in held.items():
        old.put_object_legal_hold(Bucket=bucket, Key=key, VersionId=version, LegalHold={"Status": "OFF"})
        old.delete_object(Bucket=bucket, Key=key, VersionId=version)
    assert settle(migration, side, "--all").keys() == held.keys()
    ours = {"only": b"held", "latest": b"held", "old": b"newer"}
    assert current_objects(cairn, bucket) == (current_objects(minio, bucket) if side == "source" else ours)
    write(old, bucket, "old", b"follows")
    migration.finish()
    assert all(b"held" in versions for versions in history(cairn, bucket).values())
    assert history(cairn, bucket)["old"] == [b"held", b"newer", b"follows"]


@pytest.mark.parametrize("side", ["source", "cairn"])
def test_a_key_without_a_latest_version_is_settled(migrate, cairn, minio, proxy, side):
    def drop_markers(_, answer):
        answer.body = re.sub(rb"<DeleteMarker>.*?</DeleteMarker>", b"", answer.body)

    bucket = new_bucket(minio, versioned=True)
    write(minio.s3(), bucket, "copied", b"1")
    write(minio.s3(), bucket, "uncopied", b"1", None)
    proxy.rewrite(drop_markers, is_listing)
    migration = migrate.start(proxy, bucket)
    migration.wait()
    write(minio.s3(), bucket, "copied", None)
    settle(migration, side, "--all")
    migration.finish()
    assert history(cairn, bucket) == {"copied": [b"1", None] if side == "source" else [b"1"], "uncopied": [b"1", None]}


@pytest.mark.parametrize("flags", [[], ["--write-back"]])
def test_a_tagged_copy_without_an_original_is_kept_or_deleted(migrate, cairn, minio, flags):
    bucket = new_bucket(minio)
    for key in ["kept", "dropped", *map(str, range(30))]:
        write(minio.s3(), bucket, key, b"1")
    migration = migrate.start(minio, bucket, *flags)
    migration.wait()
    for key in ["kept", "dropped"]:
        tag(cairn.s3(), bucket, key, "final")
    if flags:
        RemoteRoute(cairn, bucket, minio, bucket).wait()
    for key in ["kept", "dropped"]:
        write(minio.s3(), bucket, key, None)
    assert "cairn migrate settle" in reasons(migration.wait())["kept"]
    assert "is deleted" in migrate.refusal("settle", bucket, "dropped", "--take", "source")
    settle(migration, "source", "dropped", "--yes")
    settle(migration, "cairn", "kept")
    migration.finish()
    assert current_objects(cairn, bucket).keys() - current_objects(minio, bucket).keys() == (
        set() if flags else {"kept"}
    )
    assert current_objects(cairn, bucket)["kept"] == b"1" and len(current_objects(cairn, bucket)) == 31


def test_a_version_above_an_undone_write_is_declined_or_taken(migrate, cairn, minio):
    bucket = new_bucket(minio, versioned=True)
    ids = {key: write(minio.s3(), bucket, key, b"1", b"2") for key in ["cairn", "source"]}
    migration = migrate.start(minio, bucket)
    migration.wait()
    for key, (_, second) in ids.items():
        cairn.s3().delete_object(Bucket=bucket, Key=key, VersionId=second)
        write(minio.s3(), bucket, key, b"3")
        settle(migration, key, key)
    migration.finish()
    assert history(cairn, bucket) == {"cairn": [b"1"], "source": [b"1", b"3", b"3"]}


def test_a_file_that_is_replaced_by_an_older_one_is_a_conflict(migrate, cairn, import_folder):
    (file := import_folder / "a").write_bytes(b"first")
    migrate.call("start", import_folder, bucket := new_bucket(cairn))
    migration = migrate.of(bucket)
    migration.wait()
    write(cairn.s3(), bucket, "a", b"cairn")
    outlast_clock_doubt()
    file.write_bytes(b"restored")
    os.utime(file, (0, 1_000_000_000))
    assert findings(migration) == {"a": "conflict"}
    settle(migration, "source", "a", "--yes")
    assert migration.finish()["proof"]["matching"] == 1
    assert current_objects(cairn, bucket) == {"a": b"restored"}
