"""A restore or a recovery suspends every migration, and its verdicts name each bucket with a source."""

import shutil

import pytest

from harness.accounts import admin_cli
from harness.errors import refused
from harness.fault_proxy import is_write
from harness.foreign_stores import new_bucket
from harness.imports import arrived, filled
from harness.lifecycle import keys_of, rule, set_rules
from harness.migration import Migrate
from harness.processes import cairn_binary, run
from harness.restores import restore_backup
from harness.survival import wait_until_in_step
from harness.waiting import wait_until

KEYS = [f"key-{number:02}" for number in range(20)]


def empty(store, bucket):
    store.s3().delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in KEYS]})


def migration_problems(server):
    return [line["text"] for line in server.admin.status()["problems"] if line["kind"].startswith("migration")]


def assert_serves_its_copies(server, bucket):
    assert keys_of(server.s3(), bucket) == KEYS
    assert server.s3().get_object(Bucket=bucket, Key=KEYS[0])["Body"].read() == b"body"


@pytest.fixture
def revived(own_cairn, minio, proxy, tmp_path):
    """A migration that was finished after the backup. Its source is empty, and the backup is restored."""
    migration = Migrate(own_cairn.start()).start(proxy, filled(minio, KEYS))
    migration.wait_for(complete_pass=1)
    own_cairn.admin.command("metadata", "backup", tmp_path / "backup")
    assert migration.finish()["proof"]["equal"]
    empty(minio, migration.bucket)
    proxy.requests.clear()
    restore_backup(own_cairn, tmp_path / "backup")
    return migration


def test_a_revived_migration_serves_its_copies_until_it_is_cancelled(revived, own_cairn, proxy):
    bucket = revived.bucket
    assert_serves_its_copies(own_cairn, bucket)
    assert f"bucket {bucket} is incomplete by an unknown amount" in admin_cli(own_cairn).text(
        "metadata", "check-restore"
    )
    assert "is suspended" in migration_problems(own_cairn)[0]
    finished = own_cairn.admin.show("metadata", "finish-restore")
    assert [line["bucket"] for line in finished["incomplete_buckets"]] == [bucket]

    own_cairn.admin.command("job", "run", "migrate", "--wait")
    assert revived.failing("status", "--wait")["state"] == "suspended"
    assert f"cairn migrate cancel {bucket}" in own_cairn.admin.refusal("status", "--check")
    for verb in ("finish", "verify"):
        assert "is suspended" in revived.migrate.refusal(verb, bucket)
    assert revived.command("pause")["state"] == "suspended"
    assert_serves_its_copies(own_cairn, bucket)

    assert revived.command("cancel")["state"] == "cancelled"
    assert_serves_its_copies(own_cairn, bucket)
    assert proxy.seen() == []
    assert migration_problems(own_cairn) == []


def test_a_resumed_migration_removes_no_copy_unasked(revived, own_cairn, minio):
    bucket = revived.bucket
    filled(minio, ["late"], bucket)
    said = revived.migrate.text("resume", bucket)
    assert "vanish from" in said and "--allow-removals" in said and "finish-restore" in said
    own_cairn.admin.command("metadata", "finish-restore")
    revived.wait_for(state="held", held_removals=len(KEYS))
    assert arrived(own_cairn, bucket) == [*KEYS, "late"]

    revived.command("resume", "--allow-removals")
    assert (revived.wait()["state"], arrived(own_cairn, bucket)) == ("following", [*KEYS, "late"])
    assert revived.finish()["removed_versions"] == len(KEYS)
    assert arrived(own_cairn, bucket) == ["late"]


def test_a_recovery_suspends_a_migration_whose_source_is_switched_off(own_cairn, minio, proxy):
    own_cairn.disk_count = 2
    migration = Migrate(own_cairn.start()).start(proxy, filled(minio, KEYS))
    migration.wait_for(complete_pass=1)
    wait_until_in_step(own_cairn)
    own_cairn.stop()
    proxy.down()
    shutil.rmtree(own_cairn.disks()[0])
    run([cairn_binary(), "admin", "metadata", "recover", "--data", own_cairn.disks()[1]])
    own_cairn.start()
    assert_serves_its_copies(own_cairn, migration.bucket)
    assert migration.status()["state"] == "suspended"


def test_nothing_is_written_back_until_the_migration_is_resumed(own_cairn, minio, proxy, tmp_path):
    migration = Migrate(own_cairn.start()).start(proxy, bucket := filled(minio, KEYS), "--write-back")
    migration.wait_for(complete_pass=1)
    own_cairn.admin.command("metadata", "backup", tmp_path / "backup")
    restore_backup(own_cairn, tmp_path / "backup")
    proxy.requests.clear()
    own_cairn.s3().delete_object(Bucket=bucket, Key=KEYS[0])
    rules = own_cairn.admin.show("metadata", "finish-restore")["standing_rules"]
    (action,) = (line["action"] for line in rules if line["kind"] == "replication")
    assert "DELETES" in action and "once the migration is resumed" in action
    own_cairn.admin.command("job", "run", "migrate", "--wait")
    assert own_cairn.admin.show("replication", "status", bucket)["routes"][0]["state"] == "paused"
    assert proxy.seen(is_write) == []

    migration.command("resume")
    wait_until(lambda: keys_of(minio.s3(), bucket) == KEYS[1:], "the delete is written back")


def test_a_suspended_migration_calls_no_uncopied_key_missing(own_cairn, minio, proxy, tmp_path):
    own_cairn.start().admin.command("job", "pause", "migrate")
    Migrate(own_cairn).start(proxy, bucket := filled(minio, KEYS[:2]), "--write-back")
    copied, uncopied = ({"Bucket": bucket, "Key": key} for key in KEYS[:2])
    own_cairn.s3().get_object(**copied)["Body"].read()
    own_cairn.admin.command("metadata", "backup", tmp_path / "backup")
    restore_backup(own_cairn, tmp_path / "backup")
    proxy.requests.clear()
    s3 = own_cairn.s3()
    with refused(503, "ServiceUnavailable"):
        s3.put_object(**uncopied, Body=b"new", IfNoneMatch="*")
    with refused(503, "ServiceUnavailable"):
        s3.get_object(**uncopied)
    with refused(503, "ServiceUnavailable"):
        s3.list_objects_v2(Bucket=bucket)

    s3.put_object(**copied, Body=b"new", IfMatch=s3.head_object(**copied)["ETag"])
    s3.put_object(**uncopied, Body=b"new")
    s3.delete_object(**uncopied)
    with refused(404, "NoSuchKey"):
        s3.get_object(**uncopied)
    assert proxy.seen() == []


def test_a_suspended_migration_removes_no_version_whose_history_may_be_uncopied(own_cairn, minio, proxy, tmp_path):
    own_cairn.start().admin.command("job", "pause", "migrate")
    bucket = filled(minio, KEYS[:1], new_bucket(minio, versioned=True))
    Migrate(own_cairn).start(proxy, filled(minio, KEYS[:1], bucket))
    latest = own_cairn.s3().get_object(Bucket=bucket, Key=KEYS[0])
    latest["Body"].read()
    own_cairn.admin.command("metadata", "backup", tmp_path / "backup")
    restore_backup(own_cairn, tmp_path / "backup")
    s3, key = own_cairn.s3(), {"Bucket": bucket, "Key": KEYS[0]}
    with refused(503, "ServiceUnavailable"):
        s3.delete_object(**key, VersionId=latest["VersionId"])
    s3.delete_object(**key, VersionId=s3.put_object(**key, Body=b"own")["VersionId"])


def test_a_rehearsal_follows_the_source_and_never_changes_it(own_cairn, minio, proxy, tmp_path):
    migration = Migrate(own_cairn.start()).start(proxy, bucket := filled(minio, KEYS), "--write-back")
    migration.wait_for(complete_pass=1)
    own_cairn.admin.command("metadata", "backup", tmp_path / "backup")
    own_cairn.stop()
    shutil.copytree(own_cairn.disks()[0], own_cairn.directory / "copy" / "disk1")
    own_cairn.data = own_cairn.directory / "copy"
    restore_backup(own_cairn, tmp_path / "backup", "--rehearsal")
    proxy.requests.clear()
    assert own_cairn.admin.show("metadata", "finish-restore", "--reclaim")["is_rehearsal"]
    migration.command("resume")
    own_cairn.s3().delete_object(Bucket=bucket, Key=KEYS[0])
    filled(minio, ["late"], bucket)
    migration.wait()
    assert arrived(own_cairn, bucket) == [*KEYS[1:], "late"]
    assert "rehearsal" in " ".join(migration.migrate.start(proxy, bucket, "--write-back").notes)
    assert proxy.seen(is_write) == []


def test_finish_restore_first_lists_each_standing_rule(own_cairn, proxy, tmp_path):
    admin = admin_cli(own_cairn.start())
    s3 = own_cairn.s3()
    for name in ("expiring", "fetching", "plain"):
        new_bucket(own_cairn, name)
    set_rules(s3, "expiring", rule("old", "logs/", Expiration={"Days": 30}))
    admin.text("origin", "set", "fetching", proxy.endpoint)
    admin.text("kms", "create", "doomed")
    admin.text("kms", "delete", "doomed")
    own_cairn.admin.command("metadata", "backup", tmp_path / "backup")
    restore_backup(own_cairn, tmp_path / "backup")

    checked = admin.call("metadata", "check-restore")
    actions = {(line["bucket"], line["kind"]): line["action"] for line in checked["standing_rules"]}
    assert actions["expiring", "lifecycle"] == 'DELETES objects after 30 days below "logs/" (rule "old")'
    assert "origin" in actions["fetching", "source"] and "doomed" in actions[None, "kms-deletion"]
    assert {(None, "collect"), (None, "backup")} <= actions.keys()
    assert {bucket for bucket, _ in actions} == {None, "expiring", "fetching"}
    assert [line["bucket"] for line in checked["incomplete_buckets"]] == ["fetching"]

    said = admin.text("metadata", "finish-restore")
    assert all(action in said for action in actions.values())
    assert said.split()[-3:] == ["lost", "objects", "0"]
    assert admin.call("metadata", "finish-restore")["standing_rules"] == []
    assert b"nothing was taken over" in own_cairn.admin.command("metadata", "finish-restore", "--reclaim").stderr
