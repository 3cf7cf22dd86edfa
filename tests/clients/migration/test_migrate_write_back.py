"""The brake of write-back: its deletes, and the objects that a migration leaves out."""

from datetime import UTC, datetime, timedelta

import pytest

from harness.errors import refused
from harness.foreign_stores import MC, new_bucket
from harness.imports import filled
from harness.lifecycle import keys_of
from harness.migration import Migrate
from harness.processes import run
from harness.remote_route import history, wait_until_held, with_write_back, write
from harness.waiting import wait_until

KEYS = [f"data/{number:03}" for number in range(150)]


def remove_all(store, place, tmp_path, *flags):
    mc = [MC, "--config-dir", tmp_path / "mc"]
    run([*mc, "alias", "set", "new", store.endpoint, store.access_key, store.secret_key])
    run([*mc, "rm", "-r", "--force", *flags, f"new/{place}"])


@pytest.mark.parametrize(("versioned", "flags"), [(False, []), (True, []), (True, ["--versions"])])
def test_emptying_a_trial_leaves_the_source_whole_and_the_deletes_can_be_dropped(
    migrate, cairn, minio, tmp_path, versioned, flags
):
    bucket = filled(minio, KEYS, new_bucket(minio, versioned=versioned))
    migration, route = with_write_back(migrate, minio, bucket)
    remove_all(cairn, bucket, tmp_path, *flags)
    wait_until_held(route, len(KEYS))
    whole = dict.fromkeys(KEYS, [b"body"])
    assert history(minio, bucket) == whole

    problem = migration.status()["problem"]
    assert "write-back is held: 150 changes wait" in problem and "of the source's 150 keys" in problem
    assert f"cairn migrate write-back {bucket} --drop-held" in problem
    assert f"cairn migrate write-back {bucket} --send-held" in cairn.admin.refusal("status", "--check")
    write(cairn.s3(), bucket, "new", b"goes on")
    wait_until(lambda: "new" in keys_of(minio.s3(), bucket), "a write has passed the held deletes")

    assert "150 held changes are dropped" in migrate.text("write-back", bucket, "--drop-held")
    assert route.settled() == whole | {"new": [b"goes on"]}
    assert migration.finish()["problem"] is None
    assert (keys_of(cairn.s3(), bucket), route.settled()) == (["new"], whole | {"new": [b"goes on"]})


def test_the_brake_outlives_finish_and_a_restart_and_held_deletes_can_be_sent(own_cairn, minio, tmp_path):
    migrate, bucket = Migrate(own_cairn.start()), filled(minio, [*"abcd", "kept/1", "kept/2", "kept/3"])
    migration, route = with_write_back(migrate, minio, bucket)
    migration.finish()
    for key in "abcd":
        write(own_cairn.s3(), bucket, key, None)
    wait_until_held(route, 4)
    assert len(keys_of(minio.s3(), bucket)) == 7
    own_cairn.stop()
    own_cairn.start()
    assert "is held" in migration.failing("finish")["problem"]
    assert "--yes" in migrate.refusal("write-back", bucket, "--send-held")
    assert len(keys_of(minio.s3(), bucket)) == 7

    migration.command("write-back", "--send-held", "--yes")
    assert list(route.settled()) == ["kept/1", "kept/2", "kept/3"]
    remove_all(own_cairn, bucket, tmp_path)
    wait_until_held(route, 3)
    assert len(keys_of(minio.s3(), bucket)) == 3


def test_a_slow_purge_is_held_at_a_tenth_and_temporary_files_do_not_count(migrate, cairn, minio):
    bucket, new = filled(minio, KEYS[:40]), cairn.s3()
    _, route = with_write_back(migrate, minio, bucket)
    temporary = [f"tmp/{number}" for number in range(20)]
    filled(cairn, temporary, bucket)
    route.wait()
    for keys in ([*temporary, *KEYS[:2]], KEYS[2:4]):
        new.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})
        route.wait()
    assert keys_of(minio.s3(), bucket) == KEYS[4:40]
    write(new, bucket, KEYS[4], None)
    wait_until_held(route, 1)
    assert keys_of(minio.s3(), bucket) == KEYS[4:40]


def test_the_files_of_a_trial_do_not_make_the_loss_of_all_originals_look_small(migrate, cairn, minio, tmp_path):
    bucket = filled(minio, originals := [f"original/{number}" for number in range(5)])
    _, route = with_write_back(migrate, minio, bucket)
    filled(cairn, KEYS, bucket)
    route.wait()
    remove_all(cairn, f"{bucket}/original/", tmp_path)
    wait_until_held(route, len(originals))
    assert keys_of(minio.s3(), bucket) == [*KEYS, *originals]


def test_a_few_keys_with_most_of_the_bytes_are_held(migrate, cairn, minio):
    bucket = filled(minio, "abc", filled(minio, KEYS), body=b"x" * 10_000)
    _, route = with_write_back(migrate, minio, bucket)
    cairn.s3().delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in "abc"]})
    wait_until_held(route, 3)
    assert keys_of(minio.s3(), bucket) == [*"abc", *KEYS]


def since_now():
    since = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=1)
    wait_until(lambda: datetime.now(UTC) > since, "the next write is later")
    return f"{since:%FT%TZ}"


@pytest.mark.parametrize(("option", "order"), [("--since", "--drop-held"), ("--exclude", "--send-held")])
def test_an_object_that_was_left_out_is_destroyed_only_on_an_order(migrate, cairn, minio, option, order):
    bucket, new = filled(minio, ["old/created", "old/late", "old/replaced"]), cairn.s3()
    migration, route = with_write_back(migrate, minio, bucket, option, since_now() if option == "--since" else "old/*")
    before = history(minio, bucket)
    with refused(412, "PreconditionFailed"):
        write(new, bucket, "old/created", b"new", IfNoneMatch="*")
    write(new, bucket, "old/free", b"new", IfNoneMatch="*")
    route.wait()
    migration.finish()
    write(new, bucket, "old/replaced", b"new")
    write(new, bucket, "old/late", b"new", None)
    route.wait_for_failures({"old/replaced": "DstLeftOut", "old/late": "DstLeftOut"})
    assert history(minio, bucket) == before | {"old/free": [b"new"]}
    assert "has left out" in migration.status()["problem"]

    migration.command("write-back", order, "--yes")
    expected = before | {"old/free": [b"new"]}
    if order == "--send-held":
        expected |= {"old/replaced": [b"new"]}
        del expected["old/late"]
    assert route.settled() == expected


def test_a_plain_delete_spares_an_object_that_was_left_out(migrate, cairn, minio):
    bucket = filled(minio, ["a"])
    _, route = with_write_back(migrate, minio, bucket, "--since", since_now())
    write(cairn.s3(), bucket, "a", None)
    wait_until_held(route, 1)
    assert history(minio, bucket) == {"a": [b"body"]}


def test_latest_only_spares_the_noncurrent_null_version_of_a_suspended_source(migrate, cairn, minio):
    bucket, old = filled(minio, ["a"]), minio.s3()
    old.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    write(old, bucket, "a", b"latest")
    old.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    _, route = with_write_back(migrate, minio, bucket, "--latest-only")
    write(cairn.s3(), bucket, "a", b"new")
    wait_until_held(route, 1)
    assert history(minio, bucket) == {"a": [b"body", b"latest"]}
