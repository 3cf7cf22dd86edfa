"""The commands list a step that cannot be undone, and ask."""

import pytest

from harness.errors import refused
from harness.foreign_stores import new_bucket


def lock_of(days):
    return {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": days}}}


def set_lock(store, bucket, days):
    store.s3().put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=lock_of(days))


def lock_in(store, bucket):
    return store.s3().get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"]


def names(store, bucket):
    return [entry["Key"] for entry in store.s3().list_objects_v2(Bucket=bucket).get("Contents", [])]


def answered(migrate, words, question, line):
    with migrate.at_terminal(*words) as terminal:
        terminal.answer(question, line)
        return terminal.end(), terminal.shown


def test_start_locks_an_existing_bucket_only_with_consent(migrate, cairn, minio):
    set_lock(minio, bucket := new_bucket(minio, locked=True), 2555)
    new_bucket(cairn, bucket)
    source = f"{migrate.remote(minio)}/{bucket}"
    effects = ["gets versioning", "gets object lock", "locked for 2555 days, in the mode COMPLIANCE"]
    refusal = migrate.refusal("start", source)
    status, shown = answered(migrate, ["start", source], "to start: ", "no")
    assert "--yes" in refusal and status == 1
    for text in [refusal, shown, migrate.text("plan", source)]:
        assert all(effect in text for effect in effects), text
    assert "Status" not in cairn.s3().get_bucket_versioning(Bucket=bucket)
    with refused(404, "ObjectLockConfigurationNotFoundError"):
        lock_in(cairn, bucket)

    assert answered(migrate, ["start", source], "to start: ", "yes")[0] == 0
    migrate.call("start", source)
    migrate.call("start", source, by_script := new_bucket(cairn), "--yes")
    migrate.call("start", source, created := f"{bucket}-new")
    assert [lock_in(cairn, name) for name in [bucket, by_script, created]] == [lock_of(2555)] * 3


@pytest.mark.parametrize("flags", [[], ["--yes"]])
def test_a_later_pass_does_not_lock_an_existing_bucket(migrate, cairn, minio, flags):
    bucket = new_bucket(minio, locked=True)
    new_bucket(cairn, bucket, locked=not flags)
    into_existing, into_new = migrate.start(minio, bucket, *flags), migrate.start(minio, bucket, to=f"{bucket}-new")
    set_lock(minio, bucket, 30)
    into_existing.wait()
    into_new.wait()
    assert lock_in(cairn, bucket) == {"ObjectLockEnabled": "Enabled"}
    assert lock_in(cairn, into_new.bucket) == lock_of(30)
    assert "PutObjectLockConfiguration" in migrate.refusal("finish", bucket)
    set_lock(cairn, bucket, 30)
    assert into_existing.finish()["proof"]["equal"]


def test_a_terminal_is_asked_before_versioning_write_back_cancel_and_force(migrate, cairn, minio):
    bucket = new_bucket(minio, versioned=True)
    source = f"{migrate.remote(minio)}/{bucket}"
    existing, mirrored = new_bucket(cairn), f"{bucket}-back"
    for words, effect in [
        (["start", source, existing], "gets versioning"),
        (["start", source, mirrored, "--write-back"], "also overwrites or deletes"),
        (["cancel", mirrored, "--keep-write-back"], "without a proof"),
        (["finish", existing, "--force"], "whatever the proof finds"),
    ]:
        before = [(line["bucket"], line["ended"]) for line in migrate.call("status")["migrations"]]
        status, shown = answered(migrate, words, 'type "yes"', "")
        assert status == 1 and effect in shown and "nothing was changed" in shown, shown
        assert [(line["bucket"], line["ended"]) for line in migrate.call("status")["migrations"]] == before
        status, shown = answered(migrate, words, 'type "yes"', "yes")
        assert status == 0, shown
    assert [migrate.of(name).status()["state"] for name in [existing, mirrored]] == ["finished", "cancelled"]
    for words in [["start", source], ["cancel", bucket, "--yes"], ["start", source], ["finish", bucket]]:
        with migrate.at_terminal(*words) as terminal:
            assert terminal.end() == 0 and 'type "' not in terminal.shown
    # A script is asked nothing.
    migrate.call("start", source, new_bucket(cairn))


def copied(migrate, minio, count):
    bucket = new_bucket(minio)
    for number in range(count):
        minio.s3().put_object(Bucket=bucket, Key=f"{number:02}", Body=bytes(1024))
    (migration := migrate.start(minio, bucket)).wait()
    return migration


@pytest.mark.parametrize(("answer", "left"), [("free", 28), ("keep", 30)])
def test_finish_shows_the_hidden_copies_and_frees_no_more_than_it_has_shown(migrate, cairn, minio, answer, left):
    migration = copied(migrate, minio, 30)
    bucket = migration.bucket
    minio.s3().delete_object(Bucket=bucket, Key="00")
    migration.wait()
    assert "1 version of 1 key, 1.0 KiB" in migrate.text("status", bucket)
    status, shown = answered(migrate, ["finish", bucket], '"stop": ', "stop")
    assert status == 1 and "1 version of 1 key, 1.0 KiB" in shown and migration.status()["state"] == "following"
    with migrate.at_terminal("finish", bucket) as terminal:
        terminal.expect("1 version of 1 key")
        minio.s3().delete_object(Bucket=bucket, Key="01")
        terminal.answer('"stop": ', "free")
        terminal.expect("2 versions of 2 keys, 2.0 KiB")
        terminal.answer('"stop": ', answer)
        assert terminal.end() == 0, terminal.shown
    assert len(names(cairn, bucket)) == left


@pytest.mark.parametrize(("flag", "left"), [("--yes", 0), ("--keep-hidden", 5)])
def test_a_script_must_choose_for_the_copies_of_a_held_migration(migrate, cairn, minio, flag, left):
    migration = copied(migrate, minio, 5)
    bucket = migration.bucket
    minio.mc("rm", "--recursive", "--force", f"old/{bucket}")
    refusal = migrate.refusal("finish", bucket)
    assert "5 versions of 5 keys, 5.0 KiB" in refusal and "--keep-hidden" in refusal and "--yes" in refusal
    assert migration.status()["state"] == "held" and len(names(cairn, bucket)) == 5
    done = migrate.run("finish", bucket, flag)
    assert done.returncode == 0 and b"5 versions of 5 keys, 5.0 KiB" in done.stderr
    assert len(names(cairn, bucket)) == left
