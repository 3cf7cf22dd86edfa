"""A migration keeps the versions of an S3 source with their ids, times and attributes."""

import hashlib
import os
import re
from datetime import UTC, datetime, timedelta

from harness.accounts import AdminCli, random_name
from harness.bucket_comparison import contents_of, differences, listed_versions
from harness.errors import refused
from harness.fault_proxy import about, download_of, is_listing, is_write
from harness.foreign_stores import new_bucket
from harness.imports import put_in_parts, reasons
from harness.waiting import wait_until
from harness.webhook import Webhook, notify, queue, wait_until_drained

TOMORROW = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
TAGS = {"TagSet": [{"Key": "new", "Value": "tag"}]}


def ids_of(store, bucket):
    return {key: [version["id"] for version in versions] for key, versions in listed_versions(store, bucket).items()}


def test_versions_keep_everything_for_one_get_each_and_then_cost_no_request(migrate, minio, proxy):
    bucket, old = new_bucket(minio), minio.s3()
    old.put_object(Bucket=bucket, Key="history", Body=b"the null version")
    old.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old.delete_object(Bucket=bucket, Key="history")
    for key, size in [("history", 1), ("deleted", 2), ("empty", 0), ("ü +%&?#/x", 100_000)]:
        old.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    old.delete_object(Bucket=bucket, Key="deleted")
    headers = {"ContentType": "text/csv", "CacheControl": "no-cache", "ContentDisposition": "inline"}
    headers |= {"ContentEncoding": "gzip", "ContentLanguage": "de", "Expires": TOMORROW}
    old.put_object(
        Bucket=bucket,
        Key="rich",
        Body=b"1",
        Metadata={"colour": "red"},
        Tagging="b=2&a=1",
        StorageClass="REDUCED_REDUNDANCY",
        **headers,
    )

    migration = migrate.start(proxy, bucket)
    migration.wait()
    assert migration.wait()["copied_versions"] == 8
    asked = sorted((one.method, one.key, "tagging" in one.query) for one in proxy.seen(lambda one: one.key))
    bodies = [("GET", key, False) for key in ["history", "history", "deleted", "empty", "ü +%&?#/x", "rich"]]
    assert asked == sorted([*bodies, ("GET", "rich", True)])
    assert migration.finish()["proof"]["bodies"]["checksum"] == 6
    assert migration.differences() == []
    assert proxy.seen(is_write) == []


def test_versions_with_equal_times_keep_their_order_through_deletes(migrate, cairn, minio, proxy):
    def same_time(_, answer):
        answer.body = re.sub(rb"(?<=<LastModified>)[^<]+", b"2020-02-02T02:02:02.000Z", answer.body)

    bucket, old = new_bucket(minio, versioned=True), minio.s3()
    ids = [old.put_object(Bucket=bucket, Key="a", Body=bytes(size))["VersionId"] for size in range(6)]
    proxy.rewrite(same_time, is_listing)
    migration = migrate.start(proxy, bucket)
    migration.wait()
    for version in ids[:3]:
        old.delete_object(Bucket=bucket, Key="a", VersionId=version)
    old.delete_object(Bucket=bucket, Key="a")
    old.put_object(Bucket=bucket, Key="a")
    migration.wait()
    migration.wait_for(hidden=lambda hidden: hidden["versions"] == 3)
    assert migration.finish()["removed_versions"] == 3
    assert ids_of(cairn, bucket) == ids_of(minio, bucket)
    assert {one["time"] for one in listed_versions(cairn, bucket)["a"]} == {datetime(2020, 2, 2, 2, 2, 2, tzinfo=UTC)}


def test_copies_follow_overwrites_and_deletes_but_not_a_listing_that_hides_a_key(migrate, cairn, minio, proxy):
    def hide(_, answer):
        answer.body = re.sub(
            rb"<Version>.*?</Version>", lambda one: b"" if b"hidden" in one[0] else one[0], answer.body
        )

    bucket, old = new_bucket(minio), minio.s3()
    for key in ["in/changed", "in/deleted", "in/hidden", "in/metadata", "outside"]:
        old.put_object(Bucket=bucket, Key=key, Body=b"1")
    migration = migrate.start(proxy, f"{bucket}/in/", to=f"{bucket}/new/")
    migration.wait()
    with proxy.rewrite(hide, is_listing):
        old.put_object(Bucket=bucket, Key="in/changed", Body=b"2")
        old.put_object(Bucket=bucket, Key="in/metadata", Body=b"1", Metadata={"new": "value"})
        old.delete_object(Bucket=bucket, Key="in/deleted")
        migration.wait()
        assert migration.wait()["removed_versions"] == 0
        assert cairn.s3().get_object(Bucket=bucket, Key="new/hidden")["Body"].read() == b"1"
    assert "HEAD" in [one.method for one in proxy.seen(about("in/deleted"))]
    assert migration.finish()["removed_versions"] == 1
    assert migration.differences() == []


def test_locks_are_kept_without_a_default_and_finish_reads_them_and_the_tags_again(migrate, cairn, minio):
    bucket, old = new_bucket(minio, locked=True), minio.s3()
    for mode in ["GOVERNANCE", "COMPLIANCE"]:
        old.put_object(Bucket=bucket, Key=mode, Body=b"1", ObjectLockMode=mode, ObjectLockRetainUntilDate=TOMORROW)
    for key in ["held", "released"]:
        old.put_object(Bucket=bucket, Key=key, Body=b"1", ObjectLockLegalHoldStatus="ON", Tagging="old=tag")
    old.put_object(Bucket=bucket, Key="free", Body=b"1")
    default = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 9}}}
    old.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=default)
    migration = migrate.start(minio, bucket)
    migration.wait()

    longer = {"Mode": "COMPLIANCE", "RetainUntilDate": TOMORROW + timedelta(days=1)}
    old.put_object_retention(Bucket=bucket, Key="COMPLIANCE", Retention=longer)
    old.put_object_legal_hold(Bucket=bucket, Key="released", LegalHold={"Status": "OFF"})
    old.put_object_tagging(Bucket=bucket, Key="free", Tagging=TAGS)
    old.delete_object_tagging(Bucket=bucket, Key="held")
    migration.finish()
    assert migration.differences() == []
    new, ids = cairn.s3(), ids_of(minio, bucket)
    assert new.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"] == default
    new.delete_object(Bucket=bucket, Key="free", VersionId=ids["free"][0])
    for key in ["GOVERNANCE", "COMPLIANCE", "held"]:
        with refused(403, "AccessDenied"):
            new.delete_object(Bucket=bucket, Key=key, VersionId=ids[key][0])


def test_every_operation_takes_the_old_version_id(migrate, cairn, minio):
    bucket, old, new = new_bucket(minio, locked=True), minio.s3(), cairn.s3()
    first, second = (old.put_object(Bucket=bucket, Key="a", Body=body)["VersionId"] for body in [b"one", b"two"])
    marker = old.delete_object(Bucket=bucket, Key="a")["VersionId"]
    migrate.start(minio, bucket).finish()

    version = {"Bucket": bucket, "Key": "a", "VersionId": first}
    assert new.get_object(**version, Range="bytes=1-")["Body"].read() == b"ne"
    assert new.head_object(**version)["VersionId"] == first
    assert new.get_object_attributes(**version, ObjectAttributes=["ETag"])["VersionId"] == first
    assert new.put_object_tagging(**version, Tagging=TAGS)["VersionId"] == first
    assert new.get_object_tagging(**version)["TagSet"] == TAGS["TagSet"]
    assert new.delete_object_tagging(**version)["VersionId"] == first
    new.put_object_acl(**version, ACL="bucket-owner-full-control")
    assert len(new.get_object_acl(**version)["Grants"]) == 1
    new.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
    assert new.get_object_legal_hold(**version)["LegalHold"] == {"Status": "OFF"}
    new.put_object_retention(**version, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": TOMORROW})
    assert new.get_object_retention(**version)["Retention"]["RetainUntilDate"] == TOMORROW
    with refused(403, "InvalidObjectState"):
        new.restore_object(**version, RestoreRequest={"Days": 1})
    copy = new.copy_object(Bucket=bucket, Key="b", CopySource=version)
    assert copy["CopySourceVersionId"] == first != copy["VersionId"]
    upload = new.create_multipart_upload(Bucket=bucket, Key="c")["UploadId"]
    part = new.upload_part_copy(Bucket=bucket, Key="c", UploadId=upload, PartNumber=1, CopySource=version)
    assert part["CopySourceVersionId"] == first
    page = new.list_object_versions(Bucket=bucket, KeyMarker="a", VersionIdMarker=marker, MaxKeys=1)
    assert page["Versions"][0]["VersionId"] == second
    page = new.list_object_versions(Bucket=bucket, KeyMarker="a", VersionIdMarker=page["NextVersionIdMarker"])
    assert page["Versions"][0]["VersionId"] == first

    deleted = new.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a", "VersionId": marker}]})["Deleted"]
    assert deleted[0]["DeleteMarkerVersionId"] == marker
    assert new.get_object(Bucket=bucket, Key="a")["VersionId"] == second
    assert new.delete_object(**version, BypassGovernanceRetention=True)["VersionId"] == first
    with refused(404, "NoSuchVersion"):
        new.get_object(**version)


def test_a_listing_of_versions_goes_on_after_the_last_one_of_a_page_is_deleted(migrate, cairn, minio):
    bucket, new = new_bucket(minio, versioned=True), cairn.s3()
    ids = [minio.s3().put_object(Bucket=bucket, Key="a")["VersionId"] for _ in range(4)][::-1]
    migrate.start(minio, bucket).finish()
    marker = new.list_object_versions(Bucket=bucket, MaxKeys=2)["NextVersionIdMarker"]
    new.delete_object(Bucket=bucket, Key="a", VersionId=ids[1])
    page = new.list_object_versions(Bucket=bucket, KeyMarker="a", VersionIdMarker=marker)
    assert [version["VersionId"] for version in page["Versions"]] == ids[2:]


def test_a_replica_follows_a_file_that_is_replaced_by_an_older_one(migrate, cairn, import_folder):
    def latest_sizes():
        return [entry["Size"] for entry in cairn.s3().list_objects_v2(Bucket=replica).get("Contents", [])]

    bucket, replica = new_bucket(cairn, versioned=True), new_bucket(cairn, versioned=True)
    AdminCli(cairn).text("replication", "enable", bucket, "--bucket", replica)
    (file := import_folder / "a").write_bytes(b"1")
    migrate.call("start", import_folder, bucket)
    wait_until(lambda: latest_sizes() == [1], "the first copy is replicated")
    file.write_bytes(b"22")
    os.utime(file, (1.6e9, 1.6e9))
    assert migrate.of(bucket).finish()["proof"]["adjusted"] == 1
    wait_until(lambda: latest_sizes() == [2], "the replica serves the new bytes")


def test_imports_are_replicated_with_their_ids_and_send_no_events(migrate, cairn, minio):
    bucket, old = new_bucket(minio, versioned=True), minio.s3()
    old.put_object(Bucket=bucket, Key="a", Body=b"1", Tagging="a=1")
    old.delete_object(Bucket=bucket, Key="a")
    put_in_parts(old, bucket, "a", {1: 100_000}, ServerSideEncryption="AES256")
    new_bucket(cairn, bucket, versioned=True)
    AdminCli(cairn).text("replication", "enable", bucket, "--bucket", replica := new_bucket(cairn, versioned=True))
    with Webhook().add_to(cairn) as hook:
        notify(cairn.s3(), bucket, queue(hook.arn))
        migrate.start(minio, bucket).finish()
        wait_until(lambda: ids_of(cairn, replica) == ids_of(minio, bucket), "the imports are replicated")
        assert differences(contents_of(minio, bucket), contents_of(cairn, replica)) == []
        cairn.s3().put_object(Bucket=bucket, Key="own")
        wait_until_drained(cairn, hook.name)
        assert hook.histories(1) == {"own": ["ObjectCreated:Put"]}
        notify(cairn.s3(), bucket)


def test_since_and_latest_only_leave_versions_out_and_deleted_keys_deleted(migrate, cairn, minio):
    def listed(bucket):
        return [entry["Key"] for entry in cairn.s3().list_objects_v2(Bucket=bucket)["Contents"]]

    bucket, old = new_bucket(minio, versioned=True), minio.s3()
    for key in ["old", "both", "deleted"]:
        old.put_object(Bucket=bucket, Key=key)
    since = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=1)
    wait_until(lambda: datetime.now(UTC) > since, "the next second begins")
    for key in ["both", "deleted", "deleted-later"]:
        old.put_object(Bucket=bucket, Key=key)
    old.delete_object(Bucket=bucket, Key="deleted")
    recent = migrate.start(minio, bucket, "--since", f"{since:%Y-%m-%dT%H:%M:%SZ}")
    latest = migrate.start(minio, bucket, "--latest-only", to=random_name("latest"))
    latest.wait()
    old.delete_object(Bucket=bucket, Key="deleted-later")
    for migration, keys in [(recent, ["both"]), (latest, ["both", "old"])]:
        migration.finish()
        assert listed(migration.bucket) == keys
        assert ids_of(cairn, migration.bucket)["both"] == ids_of(minio, bucket)["both"][:1]


def test_objects_that_cannot_be_kept_are_set_aside_with_their_reason(migrate, cairn, minio, proxy):
    def postdate(_, answer):
        answer.body = re.sub(rb"(<Key>future</Key>.*?<LastModified>)\d{4}", rb"\g<1>2200", answer.body)

    bucket, prefix = new_bucket(minio), "p" * 1010 + "/"
    expected = {"archived": "archived", "future": "future", "metadata": "8192", "far-too-long-a-key": "1024 bytes"}
    for key in ["fine", *expected]:
        minio.s3().put_object(Bucket=bucket, Key=key, Body=b"1")
    proxy.refuse(403, "InvalidObjectState", download_of("archived"))
    proxy.rewrite(lambda _, answer: answer.headers.update({"x-amz-meta-big": "x" * 8190}), about("metadata"))
    proxy.rewrite(lambda _, answer: answer.headers.update({"x-amz-meta-big": "x" * 8189}), about("fine"))
    proxy.rewrite(postdate, is_listing)
    migration = migrate.start(proxy, bucket, to=f"{bucket}/{prefix}")
    line = migration.wait()
    assert line["set_aside"] == len(expected)
    for words in expected.values():
        assert any(words in failure["reason"] for failure in line["failures"]), (words, line["failures"])
    assert list(listed_versions(cairn, bucket, prefix)) == ["fine"]
    proxy.heal()
    assert migration.wait()["set_aside"] == 1
    assert list(listed_versions(cairn, bucket, prefix)) == ["archived", "fine", "future", "metadata"]


def test_an_object_with_a_customers_key_is_set_aside(migrate, cairn, tls_minio):
    bucket, old = new_bucket(tls_minio, versioned=True), tls_minio.s3()
    plain = old.put_object(Bucket=bucket, Key="a", Body=b"1")["VersionId"]
    old.put_object(Bucket=bucket, Key="a", Body=b"2", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    latest = old.put_object(Bucket=bucket, Key="a", Body=b"3")["VersionId"]
    assert "SSE-C" in reasons(migrate.start(tls_minio, bucket).wait())["a"]
    assert ids_of(cairn, bucket) == {"a": [latest, plain]}


def test_an_old_version_waits_for_the_latest_so_that_it_never_passes_for_it(migrate, cairn, minio, proxy):
    bucket, new = new_bucket(minio, versioned=True), cairn.s3()
    for key in ["archived", "damaged"] * 2:
        minio.s3().put_object(Bucket=bucket, Key=key, Body=b"1")
    ids = ids_of(minio, bucket)
    proxy.refuse(403, "InvalidObjectState", lambda one: one.method == "GET" and ids["archived"][0] in one.target)
    proxy.corrupt_body(lambda one: ids["damaged"][0] in one.target)
    migration = migrate.start(proxy, bucket)
    assert migration.wait()["set_aside"] == 2
    for key, (_, older) in ids.items():
        assert new.get_object(Bucket=bucket, Key=key, VersionId=older)["Body"].read() == b"1"
        with proxy.revoke_key(), refused(503):
            new.head_object(Bucket=bucket, Key=key)
    assert ids_of(cairn, bucket) == {}
    marker = new.delete_object(Bucket=bucket, Key="archived")["VersionId"]
    migration.wait()
    assert ids_of(cairn, bucket) == {"archived": [marker, ids["archived"][1]]}


def test_a_quota_holds_imports_back_until_it_is_lifted(migrate, cairn, minio):
    bucket = new_bucket(cairn, new_bucket(minio))
    minio.s3().put_object(Bucket=bucket, Key="a", Body=bytes(2048))
    cairn.admin.command("quota", "set", "--bucket", bucket, "--bytes", "1KiB")
    migration = migrate.start(minio, bucket)
    assert "quota" in reasons(migration.wait())["a"]
    assert ids_of(cairn, bucket) == {}
    cairn.admin.command("quota", "unset", "--bucket", bucket)
    migration.finish()
    assert migration.differences() == []


def test_acls_are_copied_on_request_unless_the_bucket_blocks_them(migrate, cairn):
    def bucket_with_acls(*, blocks):
        s3.create_bucket(Bucket=(name := random_name("acls")), ObjectOwnership="ObjectWriter")
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
        s3.put_public_access_block(Bucket=name, PublicAccessBlockConfiguration={"BlockPublicAcls": blocks})
        return name

    # MinIO has no ACLs. This source also shows that the ids of a Cairn stay valid.
    s3 = cairn.s3()
    source = bucket_with_acls(blocks=False)
    s3.put_object(Bucket=source, Key="in/a", Body=b"1", ACL="public-read")
    put_in_parts(s3, source, "in/b", {1: 10})
    s3.delete_object(Bucket=source, Key="in/b")
    grants = s3.get_object_acl(Bucket=source, Key="in/a")["Grants"]
    private = [grant for grant in grants if "ID" in grant["Grantee"]]
    for flags, expected in [([], private), (["--acls"], grants)]:
        migration = migrate.start(cairn, f"{source}/in/", *flags, to=f"{bucket_with_acls(blocks=False)}/in/")
        migration.finish()
        assert s3.get_object_acl(Bucket=migration.bucket, Key="in/a")["Grants"] == expected
        assert migration.differences() == []
    blocked = migrate.start(cairn, f"{source}/in/", "--acls", to=f"{bucket_with_acls(blocks=True)}/in/")
    assert "public ACL" in reasons(blocked.wait())["in/a"]


def test_a_backup_gets_its_id_time_and_etag_back_unless_others_have_changed_it(migrate, cairn, minio):
    bucket, old = new_bucket(minio, versioned=True), minio.s3()
    etag, version, time = hashlib.md5(b"original").hexdigest(), "an-id-from-an-earlier-store", 1_500_000_000
    metadata = {"cairn-bucket": f"{1:032}/1", "cairn-etag": etag, "cairn-version-id": version, "colour": "red"}
    metadata["cairn-last-modified"] = f"{time}000"
    old.put_object(Bucket=bucket, Key="kms", Body=b"other", Metadata=metadata | {"cairn-opaque-etag": "true"})
    old.put_object(Bucket=bucket, Key="changed", Body=b"other", Metadata=metadata)
    for _ in range(2):
        old.put_object(Bucket=bucket, Key="copied", Body=b"original", Metadata=metadata)
    migrate.start(minio, bucket).finish()

    theirs, ours = listed_versions(minio, bucket), listed_versions(cairn, bucket)
    for restored in [theirs["kms"][0], theirs["copied"][1]]:
        restored |= {"id": version, "time": datetime.fromtimestamp(time, UTC), "etag": f'"{etag}"'}
    assert ours == theirs
    assert cairn.s3().head_object(Bucket=bucket, Key="kms", VersionId=version)["Metadata"] == {"colour": "red"}
