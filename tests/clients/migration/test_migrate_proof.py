"""The proof asks the source in more than one way, and its verdict carries its reservations."""

import json
import os
import re
import time
from datetime import UTC, datetime

import pytest
from botocore.exceptions import ClientError

from harness.accounts import AdminCli, random_name
from harness.fault_proxy import LISTED_ENTRY, Answer, asks_for, hide_from_listings, is_listing
from harness.foreign_stores import new_bucket
from harness.imports import put_versions
from harness.lifecycle import expire, expiring
from harness.processes import run
from harness.proofs import copied, detail, named, reservations, results
from harness.waiting import wait_until

LONG_AGO = datetime(2020, 1, 1, tzinfo=UTC)


def of_versions(request):
    return is_listing(request) and "versions" in request.query


def of_current_keys(request):
    return is_listing(request) and "versions" not in request.query


def in_pages(kind):
    """Leaves alone the listings that ask for one key."""
    return lambda request: kind(request) and not request.query.get("prefix")


def read(store, bucket, key, **more):
    return store.s3().get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def test_keys_that_the_pages_of_versions_skip_are_found_and_copied(migrate, cairn, minio, proxy):
    bucket, skipped = new_bucket(minio, versioned=True), ["k0000", "k0300", "k0301", "k0599"]
    put_versions(minio, bucket, *(f"k{number:04}" for number in range(600)), "k0300")
    hide_from_listings(proxy, in_pages(of_versions), *skipped)
    migration = copied(migrate, proxy, bucket)
    proof = migration.failing("verify")["proof"]
    missing = [(key, "missing") for key in sorted([*skipped, "k0300"])]
    assert [line[:2] for line in named(cairn, proof)] == missing
    assert proof["findings"][0]["detail"] == "not copied; found by the listing of current keys"

    proof = migration.finish()["proof"]
    assert (proof["equal"], proof["matching"], proof["ways"][:2]) == (
        True,
        601,
        ["ListObjectVersions", "ListObjectsV2"],
    )
    assert reservations(proof)["skipped-keys"].endswith(": 4")
    assert migration.differences() == []


def test_a_copy_that_the_pages_of_versions_skip_has_not_left_the_source(migrate, cairn, minio, proxy):
    bucket = new_bucket(minio)
    put_versions(minio, bucket, "a", "b", "c")
    migration = migrate.start(proxy, bucket)
    migration.wait()
    hide_from_listings(proxy, in_pages(of_versions), "a", "b", "c")
    line = migration.wait()
    assert (line["state"], line["hidden"]["keys"]) == ("following", 0)
    assert migration.finish()["proof"]["matching"] == 3


@pytest.mark.parametrize("versioned", [False, True])
def test_a_key_that_no_listing_of_versions_shows_is_copied_by_name(migrate, cairn, minio, proxy, versioned):
    bucket = new_bucket(minio, versioned=versioned)
    put_versions(minio, bucket, "a", "b", "b")
    hide_from_listings(proxy, of_versions, "b")
    migration = migrate.start(proxy, bucket)
    if versioned:
        (finding,) = migration.failing("finish")["proof"]["findings"]
        assert (finding["key"], finding["result"]) == ("b", "missing") and "older versions" in finding["detail"]
    else:
        assert migration.finish()["proof"]["matching"] == 2
    migration.command("cancel")
    assert read(cairn, bucket, "b") == b"12345678"


def test_a_lasting_contradiction_between_the_listings_is_a_finding(migrate, cairn, minio, proxy):
    bucket = new_bucket(minio, versioned=True)
    ids = put_versions(minio, bucket, "deleted", "paged", "stale", "ours")
    newest = minio.s3().put_object(Bucket=bucket, Key="stale", Body=b"newer")["VersionId"]
    marker = minio.s3().delete_object(Bucket=bucket, Key="deleted")["VersionId"]

    def without_latest(_, answer):
        def kept(found):
            return b"" if newest.encode() in found[0] or marker.encode() in found[0] else found[0]

        answer.body = LISTED_ENTRY.sub(kept, answer.body).replace(b"<IsLatest>false", b"<IsLatest>true")

    proxy.rewrite(without_latest, of_versions)
    hide_from_listings(proxy, in_pages(of_current_keys), "paged")
    hide_from_listings(proxy, of_current_keys, "ours")
    migration = migrate.start(proxy, bucket)
    cairn.s3().delete_object(Bucket=bucket, Key="ours", VersionId=ids["ours"])
    proof = migration.failing("finish")["proof"]
    found = {finding["key"]: finding["detail"] for finding in proof["findings"]}
    assert found.keys() == {"deleted", "stale"}
    assert "current keys lacks it" in found["deleted"] and "different current objects" in found["stale"]
    assert reservations(proof)["skipped-keys"].endswith("has skipped: 1")


def test_a_write_back_between_the_two_listings_is_no_finding(migrate, cairn, minio, proxy):
    bucket = new_bucket(minio, versioned=True)
    put_versions(minio, bucket, "same", "replaced")
    migration = copied(migrate, proxy, bucket, "--write-back")
    before = []
    with proxy.rewrite(lambda _, answer: before.append(answer), in_pages(of_current_keys)):
        migration.command("verify")
    for key in ("new", "replaced"):
        cairn.s3().put_object(Bucket=bucket, Key=key, Body=b"ours")
    listed = minio.s3().list_objects_v2
    wait_until(lambda: [one["Size"] for one in listed(Bucket=bucket)["Contents"]] == [4, 4, 8], "both are written back")
    stale = proxy.intercept(lambda *_: before[0], in_pages(of_current_keys))
    proof = migration.command("verify")["proof"]
    assert stale.hits and proof["equal"] and "skipped-keys" not in reservations(proof)
    AdminCli(cairn).text("replication", "disable", bucket, "--to", f"{migrate.remote(proxy)}/{bucket}")


def test_an_exact_count_finds_the_keys_that_both_listings_skip(migrate, cairn, proxy_to):
    bucket, proxy = new_bucket(cairn, versioned=True), proxy_to(cairn)
    put_versions(cairn, bucket, "a", "a", "deleted", "in/b")
    cairn.s3().delete_object(Bucket=bucket, Key="deleted")
    with hide_from_listings(proxy, is_listing, "deleted"):
        migration = migrate.start(proxy, bucket, to=random_name("new"))
        proof = migration.failing("finish")["proof"]
    assert results(proof)["object-count"] == "different" and not proof["findings"]
    assert detail(proof, "object-count") == "the source has 4 versions by Cairn's counters, but lists 3"
    proof = migration.finish()["proof"]
    assert proof["ways"] == ["ListObjectVersions", "ListObjectsV2", "its own count (Cairn's counters)"]
    assert "object-count" not in reservations(proof)
    proof = migrate.start(proxy, f"{bucket}/in/", to=random_name("part")).finish()["proof"]
    assert "only a prefix" in reservations(proof)["object-count"]


def test_a_count_that_has_moved_with_the_source_is_no_finding(migrate, cairn, proxy_to):
    bucket, proxy = new_bucket(cairn), proxy_to(cairn)
    put_versions(cairn, bucket, "a")
    migration = migrate.start(proxy, bucket, to=random_name("new"))
    migration.wait()
    migration.command("pause")

    def write_first(request, forward):
        put_versions(cairn, bucket, "late")
        return forward(request)

    write = proxy.intercept(write_first, lambda request: "cairn-usage" in request.headers, times=1)
    proof = migration.command("verify")["proof"]
    assert write.hits and (proof["equal"], proof["versions"]) == (True, 1)


def test_a_late_count_that_is_higher_is_a_reservation(migrate, minio, proxy):
    bucket = new_bucket(minio)
    put_versions(minio, bucket, "a")
    usage = json.dumps({"lastUpdate": "2026-01-01T00:00:00Z", "bucketsUsageInfo": {bucket: {"objectsCount": 3}}})
    proxy.intercept(lambda *_: Answer(200, {}, usage.encode()), lambda request: "datausageinfo" in request.target)
    proof = migrate.start(proxy, bucket).finish()["proof"]
    assert "has 3 keys by MinIO's scanner, but lists 1" in reservations(proof)["object-count"]


def test_a_source_with_one_usable_listing_says_so(migrate, seaweedfs):
    put_versions(seaweedfs, bucket := new_bucket(seaweedfs), "a")
    (plan,) = migrate.call("plan", f"{migrate.remote(seaweedfs)}/{bucket}")["buckets"]
    proof = migrate.start(seaweedfs, bucket).finish()["proof"]
    assert proof["ways"] == ["ListObjectVersions"] and "one-listing" in reservations(plan).keys() & reservations(proof)


def test_plan_and_the_verdict_say_once_what_was_not_seen(migrate, own_minio, proxy_to):
    buckets, proxy = [new_bucket(own_minio) for _ in range(5)], proxy_to(own_minio)
    proxy.refuse(403, "AccessDenied", lambda request: request.bucket == buckets[0] and asks_for("logging")(request))
    text = migrate.text("plan", migrate.remote(proxy))
    assert text.count("MinIO lists no key") == text.count("all buckets: MinIO lists no key") == 1
    assert f"{buckets[0]}: the source has not shown these settings, so they are not copied: logging" in text
    migration = migrate.start(proxy, buckets[0])
    text = migrate.text("finish", buckets[0])
    assert "MinIO lists no key" in text and "ListObjectVersions, ListObjectsV2" in text
    assert {"hidden-keys", "unread-settings"} <= reservations(migration.status()["proof"]).keys()


@pytest.mark.parametrize("versioned", [False, True])
def test_the_keys_that_minio_hides_are_copied_by_name_and_proved(migrate, cairn, minio, tmp_path, versioned):
    bucket, hidden = new_bucket(minio, versioned=versioned), ["cat.jpg/sizes/1 ä", "cat.jpg/thumb"]
    put_versions(minio, bucket, "cat.jpg", "cat.jpg.txt", *hidden, *hidden)
    migration = migrate.start(minio, bucket)
    migration.wait()
    command = re.search(r"find \. -name.*?top = \$0 }'", migrate.text("keys", "--help"), re.DOTALL)[0]
    found = run(["sh", "-c", command], cwd=minio.directory / "data" / bucket).stdout
    assert found.decode().splitlines() == hidden
    (file := tmp_path / "keys").write_bytes(found + b"misspelt\n")
    migration.command("keys", file)
    migration.wait()
    file.write_text("misspelt\n")
    migration.command("keys", file)
    minio.s3().put_object(Bucket=bucket, Key="cat.jpg/thumb", Body=b"new")
    assert migration.wait()["hidden"]["keys"] == 0

    proof = migration.finish()["proof"]
    assert (proof["equal"], proof["versions"], proof["extra"]) == (True, 6 if versioned else 4, 0)
    assert "hidden keys by name (2)" in proof["ways"] and reservations(proof)["named-keys"].endswith(": 1")
    assert ("hidden-versions" in reservations(proof)) == versioned
    assert [read(cairn, bucket, key) for key in hidden] == [b"12345678", b"new"]
    assert read(minio, bucket, "cat.jpg") == b"12345678"
    assert migration.command("verify", "--deep")["proof"]["equal"]


def test_a_list_of_keys_is_bounded_and_checked(migrate, minio, tmp_path):
    migration, file = migrate.start(minio, new_bucket(minio)), tmp_path / "keys"
    for text, reason in [("a/b\n" * 5001, "at most 5000 keys"), ("x" * 1100, "cannot copy")]:
        file.write_text(text)
        assert reason in migrate.refusal("keys", migration.bucket, file)
    migration.finish()
    file.write_text("a/b")
    assert "is not running" in migrate.refusal("keys", migration.bucket, file)


def test_old_files_that_the_targets_own_rule_would_expire_are_a_finding(migrate, cairn, import_folder):
    for name, size in [("old-1", 3), ("old-2", 4), ("new", 5)]:
        (file := import_folder / name).write_bytes(bytes(size))
        os.utime(file, (LONG_AGO.timestamp() if "old" in name else time.time(),) * 2)
    expire(cairn, bucket := new_bucket(cairn), month="")
    said = "rule 'month' expires 2 versions (7 bytes)"
    assert said in migrate.text("plan", import_folder, bucket)
    migrate.call("start", import_folder, bucket)
    proof = migrate.of(bucket).failing("finish")["proof"]
    assert said in detail(proof, "lifecycle-expiry") and said in reservations(proof)["lifecycle-expiry"]
    expire(cairn, bucket, month="new")
    assert migrate.of(bucket).finish()["proof"]["reservations"] == []


def test_copied_rules_count_by_tag_and_an_accepted_expiry_stays_a_reservation(migrate, minio, proxy):
    bucket = new_bucket(minio)
    minio.s3().put_object(Bucket=bucket, Key="temporary", Body=b"12", Tagging="state=temp")
    put_versions(minio, bucket, "final")
    rule = (
        "<LifecycleConfiguration><Rule><ID>temp</ID><Status>Enabled</Status><Filter><Tag><Key>state</Key><Value>temp"
        "</Value></Tag></Filter><Expiration><Date>2021-01-01T00:00:00Z</Date></Expiration></Rule>"
        "</LifecycleConfiguration>"
    )
    proxy.intercept(lambda *_: Answer(200, {}, rule.encode()), asks_for("lifecycle"))
    migration = migrate.start(proxy, bucket)
    proof = migration.failing("finish")["proof"]
    assert detail(proof, "lifecycle-expiry").startswith("rule 'temp' expires 1 version (2 bytes) at once")
    line = migration.finish("--accept", f"s3://{proof['report']}")
    assert line["state"] == "finished" and "lifecycle-expiry" in reservations(line["proof"])


@pytest.mark.parametrize("how", ["deleted", "disabled"])
def test_lifecycle_rules_that_are_switched_off_at_the_source_are_kept(migrate, cairn, minio, how):
    expire(minio, bucket := new_bucket(minio), logs="logs/", wrong="")
    migration = migrate.start(minio, bucket)
    assert "Switch them off at the source" in " ".join(migration.notes)
    expire(minio, bucket, logs="logs/")
    migration.wait()
    migration.wait()
    if how == "deleted":
        minio.s3().delete_bucket_lifecycle(Bucket=bucket)
    else:
        (rule,) = minio.s3().get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
        disabled = {"Rules": [rule | {"Status": "Disabled"}]}
        minio.s3().put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=disabled)
    migration.wait()
    assert "switched off at the source" in detail(migration.finish()["proof"], "lifecycle")
    assert expiring(cairn, bucket) == {"logs": "logs/"}
    assert cairn.s3().get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"][0]["Status"] == "Enabled"
    assert results(migration.command("verify")["proof"]) == {"lifecycle": "equal"}


def test_minios_quota_starts_at_finish_and_cannot_block_the_copy(migrate, cairn, minio):
    bucket = new_bucket(minio)
    minio.s3().put_object(Bucket=bucket, Key="large", Body=bytes(2 << 20))
    minio.mc("quota", "set", f"old/{bucket}", "--size", "1MiB")
    assert "quota of 1048576 bytes" in migrate.text("plan", f"{migrate.remote(minio)}/{bucket}")
    migration = migrate.start(minio, bucket)
    proof = migration.finish()["proof"]
    assert (results(proof), proof["matching"]) == ({"quota": "at-finish"}, 1) and "quota" in reservations(proof)
    with pytest.raises(ClientError, match="Quota"):
        put_versions(cairn, bucket, "more")
    assert results(migration.command("verify")["proof"]) == {"quota": "equal"}


def test_a_quota_that_was_set_in_cairn_stays_and_an_unreadable_one_gets_a_note(migrate, cairn, minio, proxy):
    own, unread = new_bucket(cairn, new_bucket(minio)), new_bucket(minio)
    minio.mc("quota", "set", f"old/{own}", "--size", "1MiB")
    AdminCli(cairn).text("quota", "set", "--bucket", own, "--bytes", "5MiB")
    assert results(migrate.start(proxy, own).finish()["proof"]) == {"quota": "set-in-cairn"}
    cairn.s3().put_object(Bucket=own, Key="large", Body=bytes(2 << 20))
    proxy.refuse(403, "AccessDenied", lambda request: "get-bucket-quota" in request.target)
    migration = migrate.start(proxy, unread)
    assert "does not show its quota" in " ".join(migration.notes)
    assert "does not show its quota" in reservations(migration.finish()["proof"])["quota"]
