"""A source that loses objects at a bad moment: before a pass has seen it, during `finish`, or beside other changes."""

import pytest

from harness import releases
from harness.fault_proxy import is_listing
from harness.foreign_stores import new_bucket
from harness.imports import arrived, filled, purge
from harness.key_folder import Folder
from harness.lifecycle import PAST, rule, set_rules
from harness.migration import Migrate
from harness.remote_route import history, wait_until_held, with_write_back, write
from harness.waiting import wait_until

KEYS = ["a", "b", "c", "folder/d"]
DUMPS = [f"dump-{number:02}" for number in range(40)]


def copied(migrate, source, bucket):
    migration = migrate.start(source, bucket)
    migration.wait()
    return migration, Folder(migrate.store.s3(), bucket)


def test_a_delete_by_id_before_the_next_pass_takes_no_other_version_along(migrate, minio):
    bucket = new_bucket(minio, versioned=True)
    ids = {key: write(minio.s3(), bucket, key, b"1", b"2", b"3") for key in KEYS}
    migration, new = copied(migrate, minio, bucket)
    migration.command("pause")
    purge(minio, bucket, KEYS)
    for _ in range(2):
        new.delete_object("a", VersionId=ids["a"][0])
    new.delete_object("b", VersionId=new.put("b", IfNoneMatch="*")["VersionId"])

    migration.finish("--keep-hidden")
    whole = dict.fromkeys(KEYS, [b"1", b"2", b"3"])
    assert history(migrate.store, bucket) == whole | {"a": [b"2", b"3"]}


def test_yes_covers_only_a_hold_that_the_command_has_shown(migrate, cairn, minio):
    migration, new = copied(migrate, minio, filled(minio, KEYS))
    purge(minio, new.bucket, KEYS)
    line = migration.failing("finish", "--yes")
    assert (line["state"], line["needs_hidden_choice"], arrived(cairn, new.bucket)) == ("held", True, KEYS)
    assert migration.finish("--yes")["removed_versions"] == len(KEYS)


def test_yes_frees_a_further_small_loss_once_the_hold_is_lifted(migrate, minio):
    migration, new = copied(migrate, minio, filled(minio, DUMPS))
    purge(minio, new.bucket, DUMPS[:10])
    assert migration.failing("finish")["needs_hidden_choice"]
    migration.command("resume", "--allow-removals")
    purge(minio, new.bucket, DUMPS[10:11])
    assert migration.finish("--yes")["removed_versions"] == 11


def test_new_keys_at_the_source_do_not_end_a_hold(migrate, minio):
    migration, new = copied(migrate, minio, filled(minio, KEYS))
    purge(minio, new.bucket, KEYS)
    assert migration.failing("status", "--wait")["state"] == "held"
    filled(minio, DUMPS, new.bucket)
    for _ in range(2):
        assert migration.failing("status", "--wait")["state"] == "held"
    assert migration.failing("finish")["needs_hidden_choice"]
    assert new.get("a") == b"body"


@pytest.mark.parametrize(("lost", "flag"), [([], "--keep-hidden"), (DUMPS[:5], "--force")])
def test_keys_that_the_source_has_undeleted_are_served_and_survive_a_finish_that_keeps(migrate, minio, lost, flag):
    bucket, old = filled(minio, KEYS + lost, new_bucket(minio, versioned=True)), minio.s3()
    markers = {key: old.delete_object(Bucket=bucket, Key=key)["VersionId"] for key in KEYS}
    migration, new = copied(migrate, minio, bucket)
    for key, marker in markers.items():
        old.delete_object(Bucket=bucket, Key=key, VersionId=marker)
    if lost:
        purge(minio, bucket, lost)
        assert migration.failing("status", "--wait")["state"] == "held"
    else:
        assert migration.wait()["state"] == "following"
    wait_until(lambda: new.names() == sorted(KEYS + lost), "the gateway has seen the pass")
    assert new.get("a") == b"body"
    assert migration.finish(flag)["proof"]["hidden"]["fate"] == "kept"
    assert new.names() == sorted(KEYS + lost)


def test_a_rule_that_would_expire_the_kept_copies_is_a_finding(migrate, cairn, minio):
    migration, new = copied(migrate, minio, filled(minio, KEYS))
    purge(minio, new.bucket, KEYS)
    set_rules(new.s3, new.bucket, rule("old", Expiration={"Date": PAST}))
    settings = migration.failing("finish", "--keep-hidden")["proof"]["settings"]
    (finding,) = [setting for setting in settings if setting["name"] == "lifecycle-expiry"]
    assert "expires 4 versions" in finding["detail"]
    assert arrived(cairn, new.bucket) == KEYS


def test_a_source_that_is_emptied_after_the_proof_changes_nothing(migrate, minio, proxy):
    def empty_first(request, forward):
        purge(minio, new.bucket, DUMPS)
        return forward(request)

    migration, new = copied(migrate, proxy, filled(minio, DUMPS))
    purge(minio, new.bucket, DUMPS[-1:])
    migration.wait()
    fault = proxy.intercept(empty_first, lambda request: is_listing(request) and migration.status()["proof"], 1)
    migration.finish()
    assert (len(fault.hits), new.names()) == (1, DUMPS[:-1])


def test_the_brake_holds_a_purge_of_noncurrent_versions(migrate, cairn, minio):
    bucket, keys = new_bucket(minio, versioned=True), DUMPS[:12]
    oldest = [{"Key": key, "VersionId": write(minio.s3(), bucket, key, b"1", b"2")[0]} for key in keys]
    migration, route = with_write_back(migrate, minio, bucket)
    migration.wait()
    cairn.s3().delete_objects(Bucket=bucket, Delete={"Objects": oldest})
    wait_until_held(route, len(keys))
    assert history(minio, bucket) == dict.fromkeys(keys, [b"1", b"2"])


@pytest.mark.skipif(not releases.PREVIOUS_BINARY, reason="needs the previous release, which has no hidden copies")
def test_keep_hidden_is_refused_by_a_server_that_would_destroy_the_copies(own_cairn, minio):
    with releases.running(releases.OLD):
        own_cairn.start()
    migration, new = copied(Migrate(own_cairn), minio, filled(minio, KEYS))
    purge(minio, new.bucket, KEYS)
    assert "older release" in migration.migrate.refusal("finish", new.bucket, "--keep-hidden")
    assert arrived(own_cairn, new.bucket) == KEYS
