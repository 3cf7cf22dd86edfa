"""Multipart uploads and resumable transfers of Alibaba's Python SDKs."""

import alibabacloud_oss_v2 as v2
import oss2
import pytest

from harness.errors import refused
from harness.oss_clients import SIGNATURES, crc64, oss_bucket, oss_refused, oss_v2

PART = 100 * 1024


def upload_parts(oss, upload, parts):
    return [oss2.models.PartInfo(n, oss.upload_part("k", upload, n, data).etag) for n, data in parts.items()]


@pytest.mark.parametrize("headers", [{}, {"x-oss-server-side-encryption": "KMS"}], ids=["plain", "encrypted"])
def test_parts_with_gaps_become_an_object_with_the_combined_crc(store, oss, s3, bucket, seeded_random, headers):
    parts = {2: seeded_random.randbytes(1 << 20), 7: seeded_random.randbytes(1 << 20)}
    upload = oss.init_multipart_upload("k", headers=headers).upload_id
    sent = upload_parts(oss, upload, parts)
    assert [part.etag for part in oss2.PartIterator(oss, "k", upload, max_parts=1)] == [part.etag for part in sent]
    listed = oss_v2(store).list_parts(v2.ListPartsRequest(bucket=bucket, key="k", upload_id=upload)).parts
    assert [int(part.hash_crc64) for part in listed] == [crc64(data) for data in parts.values()]
    assert oss.complete_multipart_upload("k", upload, sent).crc == crc64(parts[2] + parts[7])
    head = oss.head_object("k")
    assert (head.object_type, head.server_crc) == ("Multipart", crc64(parts[2] + parts[7]))
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == parts[2] + parts[7]


def test_the_dialect_of_the_completion_decides_the_smallest_part(oss, s3, bucket):
    upload = oss.init_multipart_upload("k").upload_id
    sent = upload_parts(oss, upload, {1: bytes(PART - 1), 2: bytes(PART), 3: b"end"})
    with oss_refused(400, "EntityTooSmall") as refusal:
        oss.complete_multipart_upload("k", upload, sent)
    assert refusal.value.details["MinSizeAllowed"] == str(PART)
    listed = [{"PartNumber": part.part_number, "ETag": part.etag} for part in sent[1:]]
    with refused(400, "EntityTooSmall"):
        s3.complete_multipart_upload(Bucket=bucket, Key="k", UploadId=upload, MultipartUpload={"Parts": listed})
    oss.complete_multipart_upload("k", upload, sent[1:])
    assert oss.get_object("k").read() == bytes(PART) + b"end"


def test_uploads_are_listed_and_aborted(oss):
    uploads = [(key, oss.init_multipart_upload(key).upload_id) for key in ("a b", "c+d", "é")]
    with oss_refused(400, "InvalidPart"):
        oss.complete_multipart_upload(*uploads[0], None, headers={"x-oss-complete-all": "yes"})
    assert [(one.key, one.upload_id) for one in oss2.MultipartUploadIterator(oss, max_uploads=2)] == uploads
    for upload in uploads:
        oss.abort_multipart_upload(*upload)
    assert oss.list_multipart_uploads().upload_list == []


@pytest.mark.parametrize("signature", SIGNATURES)
def test_an_interrupted_upload_resumes(store, bucket, tmp_path, seeded_random, signature):
    oss, source, copy = oss_bucket(store, bucket, signature=signature), tmp_path / "source", tmp_path / "copy"
    source.write_bytes(seeded_random.randbytes(11 << 20))

    def interrupt(done, _):
        if done:
            raise InterruptedError

    state = oss2.ResumableStore(root=str(tmp_path))
    with pytest.raises(InterruptedError):
        oss2.resumable_upload(oss, "k", str(source), store=state, progress_callback=interrupt)
    assert len(oss.list_multipart_uploads().upload_list) == 1
    assert oss2.resumable_upload(oss, "k", str(source), store=state).crc == crc64(source.read_bytes())
    assert oss.list_multipart_uploads().upload_list == []
    oss2.resumable_download(oss, "k", str(copy), multiget_threshold=1, store=oss2.ResumableDownloadStore(str(tmp_path)))
    assert copy.read_bytes() == source.read_bytes()


def test_the_newer_sdk_uploads_copies_and_downloads(store, s3, bucket, tmp_path, seeded_random):
    client, data, key = oss_v2(store), seeded_random.randbytes(13 << 20), "a b+é%41"
    (tmp_path / "source").write_bytes(data)
    put = client.uploader().upload_file(v2.PutObjectRequest(bucket=bucket, key=key), str(tmp_path / "source"))
    assert put.upload_id and int(put.hash_crc64) == crc64(data)
    client.copier().copy(v2.CopyObjectRequest(bucket=bucket, key="copy", source_bucket=bucket, source_key=key))
    client.downloader().download_file(v2.GetObjectRequest(bucket=bucket, key="copy"), str(tmp_path / "copy"))
    assert (tmp_path / "copy").read_bytes() == data == s3.get_object(Bucket=bucket, Key=key)["Body"].read()


def test_an_upload_remembers_that_it_must_not_overwrite(oss):
    """`oss2.resumable_upload` sends the header only when it begins the upload."""
    upload = oss.init_multipart_upload("key", headers={"x-oss-forbid-overwrite": "true"}).upload_id
    parts = [oss2.models.PartInfo(1, oss.upload_part("key", upload, 1, b"late").etag)]
    oss.put_object("key", b"first")
    with oss_refused(409, "FileAlreadyExists"):
        oss.complete_multipart_upload("key", upload, parts)
    assert oss.get_object("key").read() == b"first"
    oss.delete_object("key")
    for _ in range(2):
        oss.complete_multipart_upload("key", upload, parts)
    assert oss.get_object("key").read() == b"late"
