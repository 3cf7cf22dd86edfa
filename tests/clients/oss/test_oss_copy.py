"""CopyObject and UploadPartCopy through Alibaba's SDKs."""

import hashlib
import os
from concurrent.futures import ThreadPoolExecutor

import alibabacloud_oss_v2 as v2
import oss2
import pytest
from oss2.models import PartInfo

from harness.oss_clients import SIGNATURES, crc64, oss_bucket, oss_refused, oss_v2

BODY = os.urandom(250_000)
SSE = "x-oss-server-side-encryption"
VERSIONED = {"VersioningConfiguration": {"Status": "Enabled"}}


@pytest.mark.parametrize("signature", SIGNATURES)
def test_a_copy_obeys_its_directives_and_answers_with_the_crc(store, s3, bucket, signature):
    oss, source = oss_bucket(store, bucket, signature=signature), "dir/ü +%?"
    s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    put = oss.put_object(source, BODY, headers={"x-oss-meta-a": "old", "x-oss-tagging": "t=old", SSE: "AES256"})
    oss.put_object(source, b"newer")
    for directive, value in (("Copy", "old"), ("Replace", "new")):
        headers = {"x-oss-metadata-directive": directive, "x-oss-tagging-directive": directive, "x-oss-meta-a": "new"}
        headers |= {"x-oss-tagging": "t=new"} if directive == "Replace" else {}
        copied = oss.copy_object(bucket, source, "copy", headers=headers, params={"versionId": put.versionid})
        assert (copied.etag, copied.crc) == (put.etag, crc64(BODY))
        assert copied.headers["x-oss-copy-source-version-id"] == put.versionid
        read = s3.get_object(Bucket=bucket, Key="copy")
        assert (read["Body"].read(), read["Metadata"]) == (BODY, {"a": value})
        assert s3.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"] == [{"Key": "t", "Value": value}]


def test_a_copy_of_an_unchanged_source_gets_304(oss, s3, bucket):
    etag, upload = oss.put_object("source", b"bytes").etag, oss.init_multipart_upload("copy").upload_id
    date = oss.head_object("source").headers["Last-Modified"]
    for headers in ({"x-oss-copy-source-if-none-match": etag}, {"x-oss-copy-source-if-modified-since": date}):
        with pytest.raises(oss2.exceptions.NotModified):
            oss.copy_object(bucket, "source", "copy", headers=headers)
        with pytest.raises(oss2.exceptions.NotModified):
            oss.upload_part_copy(bucket, "source", None, "copy", upload, 1, headers=headers)
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
    assert oss.copy_object(bucket, "source", "copy", headers={"x-oss-copy-source-if-match": etag}).etag == etag


def test_forbid_overwrite_guards_copies_and_links_until_versioning_is_on(oss, s3, bucket):
    forbid = {"x-oss-forbid-overwrite": "true"}
    oss.put_object("source", b"bytes")
    writes = [
        lambda: oss.copy_object(bucket, "source", "copy", forbid),
        lambda: oss.put_symlink("source", "link", forbid),
    ]
    for write in writes:
        write()
        with oss_refused(409, "FileAlreadyExists"):
            write()
    s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    assert all(write().versionid for write in writes)


@pytest.mark.parametrize("headers", [{}, {SSE: "KMS"}], ids=["plain", "encrypted"])
def test_copied_parts_have_the_crc_of_their_bytes(oss, bucket, headers):
    oss.put_object("source", BODY, headers=headers)
    upload, parts = oss.init_multipart_upload("copy", headers=headers).upload_id, []
    pieces = {(0, 119_999): BODY[:120_000], (120_000, None): BODY[120_000:], None: BODY, (None, 7): BODY[-7:]}
    for number, (ends, piece) in enumerate(pieces.items(), 1):
        answer = oss.upload_part_copy(bucket, "source", ends, "copy", upload, number)
        assert answer.crc == crc64(piece)
        parts.append(PartInfo(number, answer.etag, size=len(piece), part_crc=answer.crc))
    whole = b"".join(pieces.values())
    assert oss.complete_multipart_upload("copy", upload, parts).crc == crc64(whole)
    assert oss.get_object("copy").read() == whole


@pytest.mark.parametrize("threshold", [1, 1 << 20], ids=["parts", "whole"])
def test_the_copier_of_the_newer_sdk_copies(store, oss, bucket, threshold):
    oss.put_object("source", BODY, headers={"x-oss-meta-a": "1"})
    copier = oss_v2(store).copier(part_size=102_400, multipart_copy_threshold=threshold, disable_shallow_copy=True)
    copied = copier.copy(v2.CopyObjectRequest(bucket=bucket, key="copy", source_key="source"))
    read = oss.get_object("copy")
    assert (copied.hash_crc64, copied.etag) == (str(crc64(BODY)), read.headers["ETag"])
    assert (read.read(), read.headers["x-oss-meta-a"]) == (BODY, "1")


@pytest.mark.parametrize("form", ["whole", "parts", "versioned"])
def test_e1_a_copy_onto_itself_keeps_etag_and_crc(oss, s3, bucket, form):
    def constants():
        read = oss.get_object("a.txt")
        return read.etag, read.server_crc, read.object_type, read.content_type, read.read()

    def modified():
        return s3.list_objects_v2(Bucket=bucket, Prefix="a.txt")["Contents"][0]["LastModified"]

    if form == "versioned":
        s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    if form == "parts":
        upload = oss.init_multipart_upload("a.txt").upload_id
        oss.complete_multipart_upload("a.txt", upload, [PartInfo(1, oss.upload_part("a.txt", upload, 1, BODY).etag)])
    else:
        oss.put_object("a.txt", BODY[:62])
    key_id, before = oss.put_object("other", b"", headers={SSE: "KMS"}).headers[f"{SSE}-key-id"], constants()
    for change in (
        {},
        {"x-oss-storage-class": "IA"},
        {"x-oss-meta-a": "1", "Content-Type": "text/plain"},
        {SSE: "AES256"},
        {SSE: "KMS"},
        {SSE: "KMS", f"{SSE}-key-id": key_id},
    ):
        earlier, copied = modified(), oss.copy_object(bucket, "a.txt", "a.txt", headers=change)
        shown = oss.head_object("a.txt").headers
        assert {name: shown[name] for name in change} == change
        assert constants() == before and (copied.etag, copied.crc) == before[:2] and modified() > earlier


@pytest.mark.parametrize("headers", [{}, {SSE: "KMS"}], ids=["kept", "named"])
def test_an_object_that_leaves_kms_gets_its_md5_as_etag(oss, bucket, headers):
    etag = oss.put_object("a", BODY, headers={SSE: "KMS"}).etag
    assert oss.copy_object(bucket, "a", "a", headers=headers).etag == etag
    copied = oss.copy_object(bucket, "a", "a", headers={SSE: "AES256"})
    assert copied.etag == oss.head_object("a").etag == hashlib.md5(BODY).hexdigest().upper()


def test_a_copy_onto_itself_undoes_no_racing_append(oss, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    size = oss.append_object("log", 0, BODY * 20).next_position
    with ThreadPoolExecutor() as pool:
        update = pool.submit(oss.update_object_meta, "log", {"x-oss-meta-a": "1"})
        while not update.done():
            size = oss.append_object("log", size, b"more").next_position
    assert oss.head_object("log").content_length == size
    assert update.exception() is None or update.exception().code == "OperationAborted"
