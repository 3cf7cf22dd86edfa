"""`cairn migrate restore` brings objects back from a backup at another vendor."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from harness.accounts import random_name
from harness.bucket_comparison import listed_versions
from harness.errors import refused
from harness.fault_proxy import is_download, is_write
from harness.foreign_stores import new_bucket
from harness.lifecycle import rule, set_rules
from harness.remote_route import disable_all, history, replicate, write
from harness.waiting import wait_until

SEVEN_YEARS = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Years": 7}}}


@pytest.fixture
def migrate(migrate, proxy_to):
    yield migrate
    disable_all(migrate.store)


@pytest.fixture
def s3(cairn):
    return cairn.s3()


def place(migrate, route, prefix=""):
    return f"{migrate.remote(route.remote)}/{route.copy}{prefix}"


def restore(migrate, *words):
    """Runs a restore that must succeed, and returns its line together with its notes."""
    answer = migrate.call("restore", *words)
    (line,) = answer["migrations"]
    assert line["state"] == "finished" and line["proof"]["equal"]
    return line | {"notes": " ".join(answer["notes"])}


def locked_backup(minio):
    backup = new_bucket(minio, locked=True)
    minio.s3().put_object_lock_configuration(Bucket=backup, ObjectLockConfiguration=SEVEN_YEARS)
    return backup


def moment():
    """Returns a time that lies after every earlier write, and before every later one."""
    time = datetime.now(UTC) + timedelta(milliseconds=5)
    wait_until(lambda: datetime.now(UTC) > time + timedelta(milliseconds=5), "the moment has passed")
    return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def test_one_lost_object_comes_back_and_the_live_bucket_gets_no_setting(migrate, cairn, s3, minio):
    bucket, backup = new_bucket(cairn), locked_backup(minio)
    set_rules(minio.s3(), backup, rule("old", "", Expiration={"Days": 1000}))
    minio.s3().put_bucket_tagging(Bucket=backup, Tagging={"TagSet": [{"Key": "use", "Value": "backup"}]})
    reader = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{backup}/*"}
    minio.s3().put_bucket_policy(Bucket=backup, Policy=json.dumps({"Version": "2012-10-17", "Statement": [reader]}))
    route = replicate(migrate, bucket, minio, to=backup)
    write(s3, bucket, "lost", b"first")
    route.wait()
    write(s3, bucket, "lost", b"second", Tagging="t=1", CacheControl="no-cache", Metadata={"a": "b"})
    write(s3, bucket, "other", b"1")
    copies, before = route.settled(), s3.head_object(Bucket=bucket, Key="lost")
    write(s3, bucket, "lost", None)

    line = restore(migrate, place(migrate, route), bucket)
    assert (line["copied_versions"], line["write_back"], line["proof"].get("kept")) == (1, False, None)
    assert "deleted keys come back" in line["notes"] and "without their locks" in line["notes"]
    assert history(cairn, bucket) == {"lost": [b"second"], "other": [b"1"]}
    after = s3.head_object(Bucket=bucket, Key="lost")
    assert all(after[name] == before[name] for name in ("ETag", "LastModified", "CacheControl", "Metadata"))
    assert "ObjectLockMode" not in after and "Status" not in s3.get_bucket_versioning(Bucket=bucket)
    for read, code in [
        (s3.get_object_lock_configuration, "ObjectLockConfigurationNotFoundError"),
        (s3.get_bucket_lifecycle_configuration, "NoSuchLifecycleConfiguration"),
        (s3.get_bucket_policy, "NoSuchBucketPolicy"),
        (s3.get_bucket_tagging, "NoSuchTagSet"),
    ]:
        with refused(404, code):
            read(Bucket=bucket)
    assert route.settled() == copies
    assert restore(migrate, place(migrate, route), bucket)["copied_versions"] == 0


def test_a_lockable_bucket_gets_its_own_locks_back_but_not_the_backups_default(migrate, cairn, s3, minio):
    bucket, target = new_bucket(cairn, locked=True), new_bucket(cairn, locked=True)
    route = replicate(migrate, bucket, minio, to=locked_backup(minio))
    until = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)
    write(s3, bucket, "locked", b"1", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    write(s3, bucket, "plain", b"1")
    route.wait()
    restore(migrate, place(migrate, route), target)
    assert s3.head_object(Bucket=target, Key="locked")["ObjectLockRetainUntilDate"] == until
    assert "ObjectLockMode" not in s3.head_object(Bucket=target, Key="plain")
    assert "Rule" not in s3.get_object_lock_configuration(Bucket=target)["ObjectLockConfiguration"]


@pytest.mark.parametrize("versioned", [False, True])
def test_deleted_keys_stay_deleted_in_a_new_bucket(migrate, cairn, s3, minio, versioned):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, minio, "--delete-markers")
    ids = write(s3, bucket, "a", b"1", b"2")
    write(s3, bucket, "deleted", b"1", None)
    route.wait()
    target = new_bucket(cairn, versioned=True) if versioned else random_name("new")
    line = restore(migrate, place(migrate, route), target)
    assert history(cairn, target) == (history(cairn, bucket) if versioned else {"a": [b"2"]})
    assert [one["id"] for one in listed_versions(cairn, target)["a"]] == (ids[::-1] if versioned else ["null"])
    assert ("gets one version of each key" in line["notes"]) != versioned


@pytest.mark.parametrize("versioned", [False, True])
def test_until_goes_by_the_originals_time_although_the_backup_was_made_later(migrate, cairn, s3, minio, versioned):
    bucket = new_bucket(cairn, versioned=True)
    write(s3, bucket, "a", b"old", b"good")
    write(s3, bucket, "deleted-later", b"good")
    time = moment()
    write(s3, bucket, "a", b"bad")
    write(s3, bucket, "deleted-later", None)
    write(s3, bucket, "later", b"bad")
    route = replicate(migrate, bucket, minio, "--existing", "--delete-markers")
    route.wait()
    target = new_bucket(cairn, versioned=versioned)
    restore(migrate, place(migrate, route), target, "--until", time)
    assert history(cairn, target) == {"a": [b"old", b"good"] if versioned else [b"good"], "deleted-later": [b"good"]}


def test_after_ransomware_the_overwritten_keys_are_named_and_come_back_under_a_prefix(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, minio, "--delete-markers")
    for key in ("deleted", "overwritten", "untouched"):
        write(s3, bucket, key, b"good")
    route.wait()
    time = moment()
    write(s3, bucket, "deleted", None)
    write(s3, bucket, "overwritten", b"encrypted")
    write(s3, bucket, "pay-here", b"note")
    route.wait()

    said = migrate.text("restore", place(migrate, route), bucket, "--until", time)
    named = said[said.index("NOT RESTORED: 2 keys") :]
    assert "overwritten" in named and "pay-here" in named and f"{bucket}/restored/" in named
    assert "untouched" not in named and "equal, except for" in said
    print(said)
    live = {"deleted": [b"good"], "overwritten": [b"encrypted"], "pay-here": [b"note"], "untouched": [b"good"]}
    assert history(cairn, bucket) == live

    route.wait()
    old = {f"restored/{key}": [b"good"] for key in ("deleted", "overwritten", "untouched")}
    for _ in range(2):
        restore(migrate, place(migrate, route), f"{bucket}/restored/", "--until", time)
        route.wait()
        assert history(cairn, bucket) == live | old

    write(s3, bucket, "overwritten", None)
    route.wait()
    line = restore(migrate, place(migrate, route, "/overwritten"), bucket, "--until", time)
    assert "kept" not in line["proof"] and history(cairn, bucket) == live | old | {"overwritten": [b"good"]}
    assert route.settled()["overwritten"][-1] == b"good"


def test_purged_versions_return_below_the_buckets_own_and_are_not_sent_again(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, minio, "--delete-markers")
    ids = write(s3, bucket, "a", b"1", b"2", b"3")
    write(s3, bucket, "b", b"1", ServerSideEncryption="aws:kms")
    copies, before = route.settled(), listed_versions(cairn, bucket)
    for purged in ids[:2]:
        s3.delete_object(Bucket=bucket, Key="a", VersionId=purged)
    assert restore(migrate, place(migrate, route), bucket)["proof"].get("kept") is None
    assert listed_versions(cairn, bucket) == before
    assert route.settled() == copies


def test_a_versioned_bucket_names_the_keys_whose_latest_version_it_cannot_get_back(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, minio)
    ids = {key: write(s3, bucket, key, b"1", b"2") for key in ("hidden", "purged", "rolled-back")}
    copies = route.settled()
    write(s3, bucket, "hidden", None)
    for key, lost in [("purged", 0), ("purged", 1), ("rolled-back", 1)]:
        s3.delete_object(Bucket=bucket, Key=key, VersionId=ids[key][lost])
    kept = dict(restore(migrate, place(migrate, route), bucket)["proof"]["kept"]["first"])
    assert kept.keys() == {"hidden", "rolled-back"} and "delete that marker" in kept["hidden"]
    assert history(cairn, bucket) == {"hidden": [b"1", b"2", None], "purged": [b"1", b"2"], "rolled-back": [b"1"]}
    assert route.settled() == copies


def test_a_backup_without_versioning_says_that_deleted_keys_come_back(migrate, minio):
    write(minio.s3(), backup := new_bucket(minio), "a", b"1")
    done = migrate.run("restore", f"{migrate.remote(minio)}/{backup}", "--until", "2999-01-01")
    assert done.returncode == 0 and b"Restored 1 versions" in done.stdout
    assert b"no delete markers: deleted keys come back" in done.stderr and b"only the latest version" in done.stderr


def test_an_interrupted_restore_goes_on_and_clients_do_not_wait_for_the_backup(migrate, cairn, s3, minio, proxy):
    backup, bucket = new_bucket(minio), new_bucket(cairn)
    for key in ("a", "slow", "slow-deleted", "slow-written"):
        write(minio.s3(), backup, key, b"1")
    words = ["restore", f"{migrate.remote(proxy)}/{backup}", bucket]
    patience = migrate.seconds
    with proxy.hold(lambda request: is_download(request) and request.key.startswith("slow")) as held:
        for _ in range(2):
            migrate.seconds = 2
            with pytest.raises(AssertionError, match="still runs"):
                migrate.run(*words)
            migrate.seconds = patience
            held.wait()
        line = migrate.of(bucket).status()
        assert (line["state"], line["options"]) == ("finishing", ["restore"])
        with refused(404, "NoSuchKey"):
            s3.get_object(Bucket=bucket, Key="slow")
        write(s3, bucket, "slow-deleted", None)
        write(s3, bucket, "slow-written", b"own")
        assert "cancel it first" in migrate.refusal(*words, "--until", "2020-01-01")
        assert "cancel it first" in migrate.refusal("start", *words[1:])
    migrate.of(bucket).wait_for(state="finished")
    assert history(cairn, bucket) == {"a": [b"1"], "slow": [b"1"], "slow-written": [b"own"]}
    assert proxy.seen(is_write) == []


def test_a_restore_with_a_finding_stays_open_for_finish_or_cancel(migrate, cairn, minio, proxy):
    backup, bucket, other = new_bucket(minio), new_bucket(cairn), new_bucket(cairn)
    minio.s3().put_bucket_tagging(Bucket=backup, Tagging={"TagSet": [{"Key": "use", "Value": "backup"}]})
    for key in ("a", "denied"):
        write(minio.s3(), backup, key, b"1")
    source = f"{migrate.remote(proxy)}/{backup}"
    with proxy.refuse(403, "AccessDenied", lambda request: request.key == "denied"):
        for target in (bucket, other):
            said = migrate.refusal("restore", source, target)
            assert "denied" in said and "--accept" in said
        assert migrate.of(other).command("cancel")["state"] == "cancelled"
    migrate.of(bucket).wait()
    assert migrate.of(bucket).finish()["state"] == "finished"
    restore(migrate, source, other)
    for target in (bucket, other):
        assert history(cairn, target) == {"a": [b"1"], "denied": [b"1"]}
        with refused(404, "NoSuchTagSet"):
            cairn.s3().get_bucket_tagging(Bucket=target)


def test_objects_that_the_buckets_rules_would_expire_at_once_are_a_finding(migrate, cairn, s3, minio):
    backup, bucket = new_bucket(minio), new_bucket(cairn)
    original = {"bucket": f"{'0' * 32}/7", "etag": "abc-2", "last-modified": "1600000000000", "version-id": "null"}
    write(minio.s3(), backup, "old", b"1", Metadata={f"cairn-{name}": value for name, value in original.items()})
    set_rules(s3, bucket, rule("year", "", Expiration={"Days": 365}))
    words = ["restore", f"{migrate.remote(minio)}/{backup}", bucket]
    assert "lifecycle-expiry" in migrate.refusal(*words)
    assert s3.head_object(Bucket=bucket, Key="old")["LastModified"].year == 2020
    s3.delete_bucket_lifecycle(Bucket=bucket)
    restore(migrate, *words[1:])


def test_a_slip_is_refused_before_anything_is_created(migrate, cairn, s3, minio):
    write(minio.s3(), backup := new_bucket(minio), "a", b"1")
    remote = migrate.remote(minio)
    assert "has no object there" in migrate.refusal("restore", f"{remote}/{backup}/typo/")
    assert "is not a date" in migrate.refusal("restore", f"{remote}/{backup}", "--until", "yesterday")
    assert "name a bucket" in migrate.refusal("restore", remote)
    assert backup not in [one["Name"] for one in s3.list_buckets()["Buckets"]]
    migrate.start(minio, backup, "--write-back").finish()
    assert "still writes back" in migrate.refusal("restore", f"{remote}/{backup}")
