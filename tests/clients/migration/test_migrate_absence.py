"""Copies whose originals leave the source: they are hidden, many of them hold the migration, and only `finish` frees
them."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import releases
from harness.accounts import random_name
from harness.errors import refused
from harness.fault_proxy import is_download, is_listing
from harness.foreign_stores import new_bucket
from harness.imports import arrived, filled, purge
from harness.key_folder import Folder
from harness.migration import Migrate
from harness.waiting import wait_until
from harness.web_sources import write_files

KEYS = ["a", "b", "c", "folder/d"]
DUMPS = [f"dump-{number:02}" for number in range(40)]
NOTHING = {"keys": 0, "versions": 0, "bytes": 0}


def omitting(proxy, *keys):
    """Makes the source lose the keys until the returned fault is removed."""

    def omit(request, answer):
        for key in keys:
            if is_listing(request):
                for tag in (b"Version", b"Contents"):
                    end = b"</%s>" % tag
                    pieces = answer.body.split(b"<%s>" % tag)
                    kept = [pieces[0]]
                    for piece in pieces[1:]:
                        is_lost = b"<Key>%s</Key>" % key.encode() in piece
                        kept.append(piece.split(end, 1)[1] if is_lost else b"<%s>" % tag + piece)
                    answer.body = b"".join(kept)
            elif request.target.split("?")[0].endswith(f"/{key}"):
                answer.status = 404

    return proxy.rewrite(omit)


def assert_missing(folder, key, **version):
    with refused(404, "NoSuchVersion" if version else "NoSuchKey"):
        folder.get(key, **version)


@pytest.fixture
def moved(migrate, cairn, minio, proxy):
    """Returns a function that copies a new bucket, and returns the migration and the bucket as clients see it."""

    def start(keys=KEYS, **kind):
        bucket = filled(minio, keys, new_bucket(minio, **kind))
        migration = migrate.start(proxy, bucket)
        migration.wait()
        return migration, Folder(cairn.s3(), bucket)

    return start


def test_an_emptied_source_holds_a_small_bucket_and_clients_see_all_copies(moved, cairn, minio):
    migration, new = moved(DUMPS, versioned=True)
    version = new.head_object(DUMPS[0])["VersionId"]
    purge(minio, new.bucket, DUMPS)
    line = migration.failing("status", "--wait")
    assert (line["state"], line["hidden"]) == ("held", {"keys": 40, "versions": 40, "bytes": 160})
    assert all(way in line["problem"] for way in ("mend it", "--keep-hidden", "--yes", "--allow-removals"))
    assert new.names() == new.names("list_object_versions") == DUMPS
    assert (new.get(DUMPS[1]), new.get(DUMPS[0], VersionId=version)) == (b"body", b"body")
    with refused(412, "PreconditionFailed"):
        new.put(DUMPS[0], IfNoneMatch="*")

    line = migration.failing("finish")
    assert (line["state"], line["needs_hidden_choice"], line["proof"]["extra"]) == ("held", True, 40)
    line = migration.finish("--keep-hidden")
    assert (line["state"], line["proof"]["equal"], line["proof"]["hidden"]["fate"]) == ("finished", True, "kept")
    assert new.names() == DUMPS and new.get(DUMPS[0]) == b"body"
    with refused(412, "PreconditionFailed"):
        new.put(DUMPS[0], IfNoneMatch="*")


def test_the_copies_of_a_held_migration_are_served_also_in_a_large_bucket(moved, minio):
    keys = [f"{number:03}/key" for number in range(150)]
    migration, new = moved(keys)
    purge(minio, new.bucket, keys)
    assert migration.failing("status", "--wait")["state"] == "held"
    assert (new.names(), len(new.names(Delimiter="/")), new.get(keys[0])) == (keys, 150, b"body")


@pytest.mark.parametrize(("flag", "left", "fate"), [("--yes", ["a"], "freed"), ("--force", KEYS, "kept")])
def test_only_yes_frees_the_copies_of_a_held_migration(moved, cairn, minio, flag, left, fate):
    migration, new = moved()
    purge(minio, new.bucket, KEYS[1:])
    assert migration.failing("status", "--wait")["state"] == "held"
    line = migration.finish(flag)
    assert (line["state"], arrived(cairn, new.bucket)) == ("finished", left)
    assert (line["proof"]["hidden"]["fate"], line["proof"]["hidden"]["versions"]) == (fate, 3)


def test_the_null_markers_of_a_source_with_suspended_versioning_destroy_no_copy(migrate, cairn, minio):
    bucket = filled(minio, KEYS)
    minio.s3().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    migration, new = migrate.start(minio, bucket), Folder(cairn.s3(), bucket)
    migration.wait()
    for key in KEYS:
        minio.s3().delete_object(Bucket=bucket, Key=key)
    assert migration.failing("status", "--wait")["hidden"]["keys"] == len(KEYS)
    assert new.get("a", VersionId="null") == b"body"
    assert migration.finish("--yes")["removed_versions"] == len(KEYS)
    assert_missing(new, "a")


def test_a_slow_purge_is_held_and_the_operator_can_accept_it(moved, cairn, minio):
    migration, new = moved(DUMPS)
    for count in (2, 4):
        purge(minio, new.bucket, DUMPS[:count])
        assert migration.wait()["state"] == "following"
        assert (new.names(), arrived(cairn, new.bucket)) == (DUMPS[count:], DUMPS)
    purge(minio, new.bucket, DUMPS[:6])
    assert migration.failing("status", "--wait")["held_removals"] == 6
    assert new.names() == DUMPS

    migration.command("resume", "--allow-removals")
    assert migration.wait()["state"] == migration.wait()["state"] == "following"
    assert (new.names(), arrived(cairn, new.bucket)) == (DUMPS[6:], DUMPS)
    assert migration.finish()["removed_versions"] == 6
    assert arrived(cairn, new.bucket) == DUMPS[6:]


def test_a_read_that_misses_an_original_brings_the_hold_forward(moved, minio):
    migration, new = moved()
    # The pause after these idle passes is eight minutes.
    for _ in range(4):
        migration.wait()
    purge(minio, new.bucket, KEYS)
    wait_until(lambda: new.names() == KEYS, "clients see the copies again", 25)
    assert migration.status()["state"] == "held"


@pytest.mark.parametrize(("lost", "state"), [(["a"], "following"), (["a", "b", "c"], "held")])
def test_a_copy_comes_back_without_a_download(moved, proxy, lost, state):
    migration, new = moved()
    with omitting(proxy, *lost):
        migration.migrate.run("status", new.bucket, "--wait")
        migration.wait_for(state=state, hidden=lambda hidden: hidden["keys"] == len(lost))
        assert ("a" in new.names()) == (state == "held")
    proxy.requests.clear()
    assert new.get("a") == b"body"
    line = migration.wait()
    assert (line["state"], line["hidden"], proxy.seen(is_download)) == ("following", NOTHING, [])
    proxy.revoke_key()
    assert new.get("a") == b"body"


def test_a_hidden_copy_is_not_served_in_an_outage_and_cancel_shows_it_again(moved, minio, proxy):
    migration, new = moved()
    purge(minio, new.bucket, ["a"])
    assert migration.wait()["hidden"] == {"keys": 1, "versions": 1, "bytes": 4}
    assert_missing(new, "a")
    with proxy.revoke_key(), refused(503, "ServiceUnavailable"):
        new.get("a")

    assert "1 versions of 1 keys, with 4 bytes" in " ".join(migration.migrate.call("cancel", new.bucket)["notes"])
    assert (new.names(), new.get("a")) == (KEYS, b"body")
    with refused(412, "PreconditionFailed"):
        new.put("a", IfNoneMatch="*")

    migration = migration.migrate.start(proxy, new.bucket)
    assert migration.wait()["hidden"]["keys"] == 1
    assert new.names() == KEYS[1:]
    new.put("a", b"new", IfNoneMatch="*")
    assert new.get("a") == b"new"


def test_a_finish_that_fails_frees_nothing(moved, cairn, minio, proxy):
    migration, new = moved()
    purge(minio, new.bucket, ["a"])
    filled(minio, ["archived"], new.bucket)
    with proxy.refuse(403, "InvalidObjectState", is_download):
        proof = migration.failing("finish", "--yes")["proof"]
    assert [finding["key"] for finding in proof["findings"]] == ["archived"]
    assert (proof["hidden"]["fate"], proof["hidden"]["versions"], arrived(cairn, new.bucket)) == ("hidden", 1, KEYS)
    hidden = migration.finish()["proof"]["hidden"]
    assert hidden == {"keys": 1, "versions": 1, "bytes": 4, "fate": "freed", "freed_versions": 1}
    assert migration.differences() == []


@pytest.mark.parametrize("versioned", [False, True])
def test_exactly_one_of_several_writers_creates_a_hidden_key(moved, cairn, minio, versioned):
    def create(_):
        try:
            return new.put("a", b"body", IfNoneMatch="*")["ResponseMetadata"]["HTTPStatusCode"]
        except new.s3.exceptions.ClientError as error:
            return error.response["ResponseMetadata"]["HTTPStatusCode"]

    migration, new = moved(versioned=versioned)
    etag = new.head_object("a")["ETag"]
    purge(minio, new.bucket, ["a"])
    migration.wait()
    assert arrived(cairn, new.bucket) == KEYS
    # This changes the bucket's configuration, so the gateway has to renew the mark.
    migration.command("pause")
    with refused(404, "NoSuchKey"):
        new.put("a", IfMatch=etag)
    with refused(404, "NoSuchKey"):
        new.tag("a", "late")
    with ThreadPoolExecutor(6) as pool:
        assert sorted(pool.map(create, range(6))) == [200, 412, 412, 412, 412, 412]
    assert new.names("list_object_versions") == KEYS
    assert migration.finish()["proof"]["equal"]
    assert arrived(cairn, new.bucket) == KEYS


@pytest.mark.parametrize("undone", ["put_object", "delete_object"])
def test_a_hidden_latest_version_or_marker_uncovers_the_one_below_also_after_a_claim(moved, cairn, minio, undone):
    migration, new = moved(versioned=True)
    old = new.through(minio.s3())
    first = old.head_object("folder/d")["VersionId"]
    etag = old.put("folder/d", b"second")["ETag"]
    top = getattr(old, undone)("folder/d")["VersionId"]
    migration.wait()
    old.delete_object("folder/d", VersionId=top)
    assert migration.wait()["hidden"]["versions"] == 1
    new.tag("folder/d", "seen")
    new.delete_object("folder/d", VersionId=first)

    assert (new.get("folder/d"), new.tags("folder/d")) == (b"second", ["seen"])
    assert_missing(new, "folder/d", VersionId=top)
    assert new.pages()[0]["Contents"][-1]["ETag"] == etag
    assert new.names(Delimiter="/") == ["a", "b", "c", "folder/"]
    assert migration.wait()["conflicts"] == 0
    new.put("folder/d", b"third", IfMatch=etag)
    assert migration.finish()["removed_versions"] == 1


def test_a_file_that_leaves_a_folder_is_hidden_until_it_returns(migrate, cairn, import_folder, tmp_path):
    write_files(import_folder, dict.fromkeys(KEYS, b"body"))
    migrate.call("start", import_folder, bucket := random_name("bucket"))
    migration, new = migrate.of(bucket), Folder(cairn.s3(), bucket)
    migration.wait()
    away = (import_folder / "folder").rename(import_folder.with_name(random_name("away")))
    assert migration.wait()["hidden"]["keys"] == 1
    assert new.names() == new.names(Delimiter="/") == new.names("list_object_versions") == KEYS[:3]
    assert_missing(new, "folder/d")
    assert arrived(cairn, bucket) == KEYS

    away.rename(import_folder / "folder")
    line = migration.wait()
    assert (line["hidden"], line["copied_versions"], new.get("folder/d")) == (NOTHING, 4, b"body")
    (import_folder / "a").unlink()
    migration.wait()
    new.put("a", b"new", IfNoneMatch="*")
    assert migration.finish()["proof"]["equal"] and new.get("a") == b"new"


def test_a_copy_whose_tags_a_client_has_changed_outlives_its_original_as_a_conflict(moved, minio):
    migration, new = moved()
    new.tag("a", "final")
    purge(minio, new.bucket, ["a"])
    line = migration.wait()
    assert (line["conflicts"], line["hidden"]) == (1, NOTHING)
    assert "tags or ACL" in line["failures"][0]["reason"]
    assert (new.names(), new.get("a"), new.tags("a")) == (KEYS, b"body", ["final"])
    assert migration.failing("finish", "--yes")["proof"]["conflicts"] == 1
    assert new.get("a") == b"body"


@pytest.mark.skipif(not releases.PREVIOUS_BINARY, reason="needs the previous release, whose format has no marks")
def test_in_the_middle_of_an_upgrade_only_finish_destroys_a_copy(own_cairn, minio):
    with releases.running(releases.OLD):
        own_cairn.start()
    own_cairn.stop()
    migration = Migrate(own_cairn.start()).start(minio, bucket := filled(minio, KEYS))
    migration.wait()
    assert releases.format_of(own_cairn.disks()[0]) == 2
    purge(minio, bucket, ["a"])
    assert migration.wait()["hidden"]["keys"] == 1
    assert "upgrade finish" in " ".join(migration.migrate.call("status", bucket)["notes"])
    new = Folder(own_cairn.s3(), bucket)
    assert (new.names(), arrived(own_cairn, bucket)) == (KEYS[1:], KEYS)
    with refused(503, "ServiceUnavailable"):
        new.put("a", IfNoneMatch="*")
    assert "need a finished upgrade" in migration.migrate.refusal("finish", bucket, "--keep-hidden")
    assert migration.finish()["proof"]["hidden"]["freed_versions"] == 1
    assert arrived(own_cairn, bucket) == KEYS[1:]
