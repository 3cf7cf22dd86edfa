"""Objects through Alibaba's Python SDKs, which check the CRC of every transfer by default."""

import base64
import hashlib
import time

import alibabacloud_oss_v2 as v2
import oss2
import pytest
from Crypto.PublicKey import RSA

from harness.keys import AWKWARD_KEYS
from harness.oss_clients import SIGNATURES, crc64, oss_bucket, oss_refused, oss_v2

FORBID = {"x-oss-forbid-overwrite": "true"}


@pytest.mark.parametrize("signature", SIGNATURES)
def test_an_object_of_one_dialect_reads_back_in_the_other(store, s3, bucket, signature, seeded_random):
    oss, data = oss_bucket(store, bucket, signature=signature), seeded_random.randbytes(1024)
    headers = {"x-oss-meta-author": "ann", "x-oss-storage-class": "IA", "x-oss-tagging": "a=b"}
    put = oss.put_object("a.txt", data, headers=headers)
    assert (put.crc, put.etag) == (crc64(data), hashlib.md5(data).hexdigest().upper())
    read = s3.get_object(Bucket=bucket, Key="a.txt")
    assert (read["Body"].read(), read["Metadata"], read["ContentType"]) == (data, {"author": "ann"}, "text/plain")
    assert (read["StorageClass"], read["TagCount"], read["ETag"]) == ("STANDARD_IA", 1, f'"{put.etag.lower()}"')
    assert not [name for name in read["ResponseMetadata"]["HTTPHeaders"] if name.startswith("x-oss-")]

    s3.put_object(Bucket=bucket, Key="b", Body=data, Metadata={"author": "bob"})
    got = oss.get_object("b")
    assert (got.read(), got.server_crc, got.object_type) == (data, crc64(data), "Normal")
    assert (got.headers["x-oss-meta-author"], got.headers["x-oss-storage-class"]) == ("bob", "Standard")
    assert base64.b64decode(got.headers["Content-MD5"]) == hashlib.md5(data).digest()
    assert got.request_id and not [name for name in got.headers if name.startswith("x-amz-")]


def test_head_and_meta_describe_an_object_and_name_their_errors(oss):
    etag = oss.put_object("k", b"123456789", headers={"x-oss-meta-a": "b"}).etag
    head, meta = oss.head_object("k"), oss.get_object_meta("k")
    assert (head.server_crc, head.content_type) == (11051210869376104954, "application/octet-stream")
    assert (meta.etag, meta.content_length, meta.last_modified) == (etag, 9, head.last_modified)
    assert "x-oss-meta-a" not in meta.headers
    with pytest.raises(oss2.exceptions.NotModified) as unchanged:
        oss.get_object("k", headers={"If-None-Match": f'"{etag}"'})
    assert unchanged.value.request_id
    assert oss.get_object("k", byte_range=(0, 1), headers={"If-Match": etag, "If-Range": f'"{etag}"'}).read() == b"12"
    assert oss.delete_object("k").status == 204
    assert not oss.object_exists("k")
    with oss_refused(404, "NoSuchKey"):
        oss.head_object("k")


def test_unsigned_headers_of_s3_have_no_effect(oss, s3, bucket):
    oss.put_object("secret", b"secret")
    unsigned = {"x-amz-acl": "public-read", "x-amz-meta-a": "b", "x-amz-copy-source": f"{bucket}/secret"}
    oss.put_object("k", b"own", headers=unsigned | {"x-amz-storage-class": "STANDARD_IA", "x-amz-tagging": "a=b"})
    read = s3.get_object(Bucket=bucket, Key="k")
    assert (read["Body"].read(), read["Metadata"]) == (b"own", {})
    assert not {"StorageClass", "TagCount"} & set(read)
    assert len(s3.get_object_acl(Bucket=bucket, Key="k")["Grants"]) == 1


def test_a_range_past_the_end_gets_the_whole_object_unless_the_client_objects(oss, seeded_random):
    data = seeded_random.randbytes(300 * 1024)
    size, upload = len(data), oss.init_multipart_upload("k").upload_id
    for number in range(3):
        oss.upload_part("k", upload, number + 1, data[number * 102400 :][:102400])
    oss.complete_multipart_upload("k", upload, None, headers={"x-oss-complete-all": "yes"})
    inside = oss.get_object("k", byte_range=(5, 9))
    assert (inside.status, inside.read(), inside.server_crc) == (206, data[5:10], crc64(data))
    for outside in [(size - 5, size), (size, None), (None, size + 1), (9, 5)]:
        got = oss.get_object("k", byte_range=outside)
        assert got.status == 200 and got.read() == data, outside
    standard = {"x-oss-range-behavior": "standard"}
    assert oss.get_object("k", byte_range=(size - 5, size), headers=standard).read() == data[-5:]
    with oss_refused(416, "InvalidRange"):
        oss.get_object("k", byte_range=(size, None), headers=standard)


def test_overwriting_can_be_forbidden_unless_the_bucket_has_versioning(oss, s3, bucket):
    upload = oss.init_multipart_upload("k", headers=FORBID).upload_id
    parts = [oss2.models.PartInfo(1, oss.upload_part("k", upload, 1, b"part").etag)]
    oss.put_object("k", b"first", headers=FORBID)
    oss.put_object("other", b"other")
    writes = [
        lambda: oss.put_object("k", b"second", headers=FORBID),
        lambda: oss.copy_object(bucket, "other", "k", headers=FORBID),
        lambda: oss.copy_object(bucket, "k", "k", headers=FORBID),
        lambda: oss.put_symlink("other", "k", headers=FORBID),
        lambda: oss.init_multipart_upload("k", headers=FORBID),
        lambda: oss.complete_multipart_upload("k", upload, parts, headers=FORBID),
    ]
    for write in writes:
        with oss_refused(409, "FileAlreadyExists"):
            write()
    assert oss.get_object("k").read() == b"first"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert [write().status for write in writes] == [200] * len(writes)


@pytest.mark.parametrize("method", ["AES256", "KMS"])
def test_an_encrypted_object_shows_the_crc_of_its_plain_bytes(oss, method):
    put = oss.put_object("k", b"plain", headers={"x-oss-server-side-encryption": method})
    for answer in (put, oss.head_object("k"), oss.get_object("k")):
        assert answer.headers["x-oss-hash-crc64ecma"] == str(crc64(b"plain"))
        assert answer.headers["x-oss-server-side-encryption"] == method


def test_eight_kilobytes_of_metadata_come_back_as_sent(oss, s3, bucket):
    sent = {"x-oss-meta-a": "v" * 8180, "x-oss-meta-b": "猫".encode(), "x-oss-meta-c": ""}
    oss.put_object("k", b"", headers=sent)
    shown = oss.head_object("k").headers
    assert [shown[name].encode("latin-1") for name in sent] == [b"v" * 8180, "猫".encode(), b""]
    assert s3.head_object(Bucket=bucket, Key="k")["Metadata"]["a"] == "v" * 8180


def test_the_client_encrypts_with_an_rsa_key(store, oss, s3, bucket, seeded_random):
    key, data = RSA.generate(2048), seeded_random.randbytes(50_000)
    provider = oss2.RsaProvider({"private_key": key.export_key(), "public_key": key.public_key().export_key()})
    crypto = oss2.CryptoBucket(oss.auth, store.endpoint, bucket, crypto_provider=provider, region=store.region)
    crypto.put_object("k", data)
    assert crypto.get_object("k").read() == data
    assert crypto.get_object("k", byte_range=(1000, 1999)).read() == data[1000:2000]
    stored = s3.get_object(Bucket=bucket, Key="k")["Body"].read()
    assert len(stored) == len(data) and stored != data


def test_tags_are_set_read_and_deleted(oss, s3, bucket):
    oss.put_object("k", b"")
    rule = oss2.models.TaggingRule()
    rule.add("team", "a b+c")
    oss.put_object_tagging("k", oss2.models.Tagging(rule))
    assert oss.get_object_tagging("k").tag_set.tagging_rule == {"team": "a b+c"}
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == [{"Key": "team", "Value": "a b+c"}]
    assert oss.delete_object_tagging("k").status == 204
    assert oss.get_object_tagging("k").tag_set.len() == 0


def test_every_key_of_s3_is_listed_and_deleted(store, oss, s3, bucket):
    keys = sorted((key for name, key in AWKWARD_KEYS.items() if name != "control"), key=str.encode)
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    assert [entry.key for entry in oss2.ObjectIterator(oss, max_keys=3)] == keys
    assert [oss.get_object(key).read() for key in keys] == [b"x"] * len(keys)
    assert oss.batch_delete_objects([*keys[1:], "missing"]).deleted_keys == [*keys[1:], "missing"]
    quiet = v2.DeleteMultipleObjectsRequest(bucket=bucket, objects=[v2.DeleteObject(key=keys[0])], quiet=True)
    assert oss_v2(store).delete_multiple_objects(quiet).headers["Content-Length"] == "0"
    assert oss.list_objects().object_list == []


def test_a_batch_delete_that_leaves_a_key_fails(oss):
    oss.put_object("a", b"")
    with oss_refused(400, "InvalidObjectName") as refusal:
        oss.batch_delete_objects(["a", "k" * 1025])
    assert "1 of 2 keys" in refusal.value.message
    assert not oss.object_exists("a")


def test_a_traffic_limit_slows_both_directions_down(oss):
    data, limit = bytes(51_200), {"x-oss-traffic-limit": "819200"}
    began = time.monotonic()
    oss.put_object("k", data, headers=limit)
    stored = time.monotonic()
    assert oss.get_object_with_url(oss.sign_url("GET", "k", 60, params=dict(limit))).read() == data
    assert min(stored - began, time.monotonic() - stored) >= 0.5
