"""Symlinks: made in the OSS dialect, and followed in both."""

import io
import time
from contextlib import closing

import alibabacloud_oss_v2 as v2
import pytest
from PIL import Image

from harness.accounts import new_account
from harness.bucket_policies import aws, set_policy, statement
from harness.errors import refused
from harness.kept_data import FOLDER, restore
from harness.oss_clients import SIGNATURES, crc64, oss_bucket, oss_refused, oss_v2
from harness.queries import select
from harness.waiting import wait_until
from harness.websites import Site, with_website_port

BODY = b"a,b\n" * 50_000
TARGET = "dir/ü +%?.csv"
VERSIONED = {"VersioningConfiguration": {"Status": "Enabled"}}


@pytest.mark.parametrize("signature", SIGNATURES)
def test_reads_in_both_dialects_follow_a_link(store, s3, bucket, signature):
    oss, link = oss_bucket(store, bucket, signature=signature), {"Bucket": bucket, "Key": "link"}
    oss.put_symlink(TARGET, "link", headers={"x-oss-meta-of": "link", "Cache-Control": "no-cache"})
    etag = oss.put_object(TARGET, BODY, headers={"x-oss-server-side-encryption": "KMS", "x-oss-meta-of": "target"}).etag
    named = oss.get_symlink("link")
    assert (named.target_key, named.headers["x-oss-meta-of"]) == (TARGET, "link")
    for read in (oss.head_object("link"), oss.get_object("link")):
        assert (read.object_type, read.etag, read.server_crc) == ("Symlink", etag, crc64(BODY))
        assert (read.content_length, read.content_type) == (len(BODY), "text/csv")
        assert (read.headers["x-oss-meta-of"], read.headers["Cache-Control"]) == ("link", "no-cache")
    assert read.read() == BODY
    assert s3.get_object(**link, Range="bytes=70000-70009")["Body"].read() == BODY[70000:70010]
    assert s3.get_object_attributes(**link, ObjectAttributes=["ObjectSize"])["ObjectSize"] == len(BODY)
    assert select(s3, source={"CSV": {}}, **link) == BODY.decode()
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=link)
    assert oss.get_object("copy").read() == BODY
    listed = {entry.key: (entry.type, entry.size) for entry in oss.list_objects().object_list}
    assert (listed["link"], listed["copy"]) == (("Symlink", 0), ("Normal", len(BODY)))


def test_the_newer_sdk_makes_and_reads_a_link(store, oss, bucket):
    client = oss_v2(store)
    oss.put_object("dir/target", b"bytes")
    client.put_symlink(v2.PutSymlinkRequest(bucket=bucket, key="link", target="dir/target"))
    assert client.get_symlink(v2.GetSymlinkRequest(bucket=bucket, key="link")).target == "dir/target"
    with closing(client.get_object(v2.GetObjectRequest(bucket=bucket, key="link")).body) as body:
        assert body.read() == b"bytes"


def test_a_link_shows_the_later_of_both_times(oss):
    oss.put_object("old", b"1")
    oss.put_symlink("new", "old-link")
    before = int(time.time())
    wait_until(lambda: int(time.time()) > before, "the next second begins")
    oss.put_object("new", b"2")
    oss.put_symlink("old", "new-link")
    assert all(oss.head_object(key).last_modified > before for key in ("old-link", "new-link"))


def test_a_link_shows_the_parts_of_its_target(oss, s3, bucket):
    at = {"Bucket": bucket, "Key": "target"}
    at["UploadId"] = s3.create_multipart_upload(**at, ChecksumAlgorithm="CRC32")["UploadId"]
    sent = s3.upload_part(**at, PartNumber=1, Body=b"part", ChecksumAlgorithm="CRC32")
    part = {"PartNumber": 1, "ChecksumCRC32": sent["ChecksumCRC32"]}
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [{**part, "ETag": sent["ETag"]}]})
    oss.put_symlink("target", "link")
    shown = s3.get_object_attributes(Bucket=bucket, Key="link", ObjectAttributes=["ObjectParts"])
    assert shown["ObjectParts"]["Parts"] == [{**part, "Size": 4}]
    head = s3.head_object(Bucket=bucket, Key="link", PartNumber=1, ChecksumMode="ENABLED")
    assert head["ChecksumCRC32"] == sent["ChecksumCRC32"]


def test_a_read_needs_the_rights_on_link_and_target(store, oss, s3, bucket):
    account = new_account(store)
    guest, guest_s3 = oss_bucket(store, bucket, account), account.client(store)
    set_policy(s3, bucket, statement(bucket, "Allow", aws(account), ["s3:GetObject", "s3:PutObject"], "/open/*"))
    for key in ("open/target", "secret"):
        oss.put_object(key, b"bytes")
    oss.put_symlink("open/target", "closed")
    guest.put_symlink("open/target", "open/good")
    guest.put_symlink("open/missing", "open/early")
    for link, target in {"open/bad": "secret", "open/dangling": "missing", "open/chain": "closed"}.items():
        with oss_refused(403, "AccessDenied"):
            guest.put_symlink(target, link)
        assert s3.list_objects_v2(Bucket=bucket, Prefix=link)["KeyCount"] == 0
        oss.put_symlink(target, link)
    assert guest.get_object("open/good").read() == b"bytes"
    for key in ("closed", "open/bad", "open/dangling", "open/chain"):
        with oss_refused(403, "AccessDenied"):
            guest.get_object(key)
        with oss_refused(403, "AccessDenied"):
            guest.copy_object(bucket, key, "open/copy")
        with refused(403, "AccessDenied"):
            guest_s3.get_object(Bucket=bucket, Key=key)
    with oss_refused(403, "AccessDenied"):
        guest.get_symlink("closed")
    with oss_refused(403, "AccessDenied"):
        guest.put_symlink("open/target", "elsewhere")


def test_a_link_passes_no_deny_of_its_target(oss, s3, bucket):
    for key in ("secret", "open"):
        oss.put_object(key, b"bytes")
        oss.put_symlink(key, f"to-{key}")
    of_secret = {"StringLike": {"s3:x-amz-copy-source": f"{bucket}/sec*"}}
    no_attributes = statement(bucket, "Deny", "*", "s3:GetObjectAttributes", "/secret")
    set_policy(s3, bucket, statement(bucket, "Deny", "*", "s3:PutObject", Condition=of_secret), no_attributes)
    to = {"Bucket": bucket, "Key": "copy"}
    upload = s3.create_multipart_upload(**to)["UploadId"]
    for call in (
        lambda key: s3.copy_object(**to, CopySource=f"{bucket}/{key}"),
        lambda key: s3.upload_part_copy(**to, CopySource=f"{bucket}/{key}", UploadId=upload, PartNumber=1),
        lambda key: s3.get_object_attributes(Bucket=bucket, Key=key, ObjectAttributes=["ETag"]),
    ):
        call("to-open")
        for key in ("secret", "to-secret"):
            with refused(403, "AccessDenied"):
                call(key)


def test_object_lock_refuses_new_links_and_a_read_shows_no_lock_of_an_old_one(oss, s3, bucket):
    link = {"Bucket": bucket, "Key": "link"}
    s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    oss.put_object("target", b"bytes")
    oss.put_symlink("target", "link")
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    with oss_refused(400, "InvalidRequest"):
        oss.put_symlink("target", "new")
    s3.put_object_legal_hold(**link, LegalHold={"Status": "ON"})
    shown = s3.head_object(**link)
    s3.put_object_legal_hold(**link, LegalHold={"Status": "OFF"})
    assert "ObjectLockLegalHoldStatus" not in shown


def test_a_link_keeps_its_etag_when_its_encryption_changes(oss, s3, bucket):
    etag = oss.put_symlink("target", "link", headers={"x-oss-server-side-encryption": "KMS"}).headers["ETag"]
    oss.update_object_meta("link", {"x-oss-meta-new": "1"})
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})
    s3.rename_object(Bucket=bucket, Key="moved", RenameSource="link")
    assert [entry.etag for entry in oss.list_objects().object_list] == [etag.strip('"')]


def test_a_restore_of_a_link_points_to_the_target(oss):
    oss.put_symlink("target", "link")
    with oss_refused(400, "OperationNotSupported") as caught:
        oss.restore_object("link")
    assert "Restore its target" in caught.value.message


def test_changes_apply_to_the_link_and_spare_the_target(oss, s3, bucket):
    tags = [{"Key": "a", "Value": "b"}]
    oss.put_object("target", b"bytes")
    oss.put_symlink("target", "link")
    s3.put_object_tagging(Bucket=bucket, Key="link", Tagging={"TagSet": tags})
    oss.update_object_meta("link", {"x-oss-meta-new": "1"})
    s3.rename_object(Bucket=bucket, Key="moved", RenameSource="link")
    assert oss.get_symlink("moved").headers["x-oss-meta-new"] == "1"
    assert [s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"] for key in ("moved", "target")] == [tags, []]
    s3.copy_object(Bucket=bucket, Key="moved", CopySource=f"{bucket}/moved", MetadataDirective="REPLACE")
    read = oss.get_object("moved")
    assert (read.object_type, read.read()) == ("Normal", b"bytes")
    oss.put_symlink("target", "link")
    oss.delete_object("link")
    assert oss.get_object("target").read() == b"bytes"


def test_each_version_of_a_link_leads_to_the_current_version_of_its_target(oss, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    oss.put_object("a", b"old")
    first = {"versionId": oss.put_symlink("a", "link").versionid}
    oss.put_symlink("b", "link")
    oss.update_object_meta("link", {"x-oss-meta-new": "1"})
    oss.put_object("a", b"new")
    read = oss.get_object("link", params=dict(first))
    assert (read.read(), read.versionid) == (b"new", first["versionId"])
    assert [oss.get_symlink("link", params=params).target_key for params in (dict(first), None)] == ["a", "b"]
    oss.delete_object("a")
    with oss_refused(404, "SymlinkTargetNotExist") as caught:
        oss.get_object("link", params=first)
    assert "x-oss-delete-marker" not in caught.value.headers


def test_replication_and_lifecycle_treat_the_link_itself(own_server):
    own_server.disk_count, own_server.extra = 1, ["--lifecycle-day", "1s"]
    server = own_server.start()
    s3, source, replicas = server.s3(), oss_bucket(server, "source"), oss_bucket(server, "replicas")
    for bucket in (source, replicas):
        s3.create_bucket(Bucket=bucket.bucket_name)
        s3.put_bucket_versioning(Bucket=bucket.bucket_name, **VERSIONED)
        bucket.put_object("target", bucket.bucket_name)
    source.put_symlink("target", "link")
    source.append_object("log", 0, b"one")
    version = source.append_object("log", 3, b"two").versionid
    rule = {"Status": "Enabled", "Prefix": "l", "Destination": {"Bucket": "arn:aws:s3:::replicas"}}
    rule["ExistingObjectReplication"] = {"Status": "Enabled"}
    s3.put_bucket_replication(Bucket="source", ReplicationConfiguration={"Role": "unused", "Rules": [rule]})
    wait_until(lambda: s3.list_objects_v2(Bucket="replicas")["KeyCount"] == 3, "the replicas arrive")
    assert replicas.get_object("link").read() == b"replicas"
    assert replicas.get_object("log", params={"versionId": version}).read() == b"onetwo"
    for bucket in (source, replicas):
        with oss_refused(409, "ObjectNotAppendable"):
            bucket.append_object("log", 6, b"!")
    assert [source.append_object("unshipped", at, b"x").next_position for at in (0, 1)] == [1, 2]

    rule = {"Status": "Enabled", "Filter": {"Prefix": "link"}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket="source", LifecycleConfiguration={"Rules": [rule]})
    wait_until(lambda: s3.list_objects_v2(Bucket="source", Prefix="link")["KeyCount"] == 0, "the link expires")
    assert source.get_object("target").read() == b"source"


def test_a_website_follows_a_public_link_only_to_a_public_page(own_server):
    own_server.disk_count = 1
    site = Site(with_website_port(own_server))
    oss = oss_bucket(own_server, site.name)
    site.put("page")
    site.put("draft", ACL="private")
    for link, target in (("index.html", "page"), ("preview", "draft")):
        oss.put_symlink(target, link)
        site.s3.put_object_acl(**site.at, Key=link, ACL="public-read")
    assert [site.sees(path) for path in ("/", "/preview")] == [(200, "page"), (403, "AccessDenied")]


def test_links_and_appendable_objects_wait_for_the_end_of_an_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    own_server.start().s3(retries=3).create_bucket(Bucket="waiting")
    oss = oss_bucket(own_server, "waiting")
    with oss_refused(501, "NotImplemented"):
        oss.put_symlink("target", "link")
    with oss_refused(501, "NotImplemented"):
        oss.append_object("log", 0, b"one")


def test_a_picture_is_processed_through_a_link(oss):
    file = io.BytesIO()
    Image.new("RGB", (40, 20)).save(file, "PNG")
    oss.put_object("picture", file.getvalue())
    oss.put_symlink("picture", "link")
    assert Image.open(io.BytesIO(oss.get_object("link", process="image/resize,w_10").read())).size == (10, 5)
