"""A client uploads a tar archive, and the server unpacks it into objects. This is MinIO's extension of S3."""

import gzip
import io
import json
import tarfile

import pytest
from minio import Minio
from minio.commonconfig import SnowballObject

from harness.accounts import new_account
from harness.archives import END, EXTRACT, entry, unpack
from harness.errors import refused
from harness.files import pattern
from harness.raw_http import Request, connect, send
from harness.signing import plain, streaming_put
from harness.waiting import wait_until

MIB = 1024 * 1024


def contents(s3, bucket):
    keys = [found["Key"] for found in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


@pytest.mark.parametrize("compression", [False, True])
def test_the_sdk_of_minio_uploads_many_objects_in_one_archive(store, s3, bucket, compression):
    files = {f"size/{size}": pattern(size, size) for size in (0, 1, 511, 512, 513, 16_385, 6 * MIB)}
    files["ä" * 300] = b"long name"
    sdk = Minio(store.host, access_key=store.access_key, secret_key=store.secret_key, secure=False)
    objects = [SnowballObject(key, data=io.BytesIO(body), length=len(body)) for key, body in files.items()]
    sdk.upload_snowball_objects(bucket, objects, compression=compression)
    assert contents(s3, bucket) == files


@pytest.mark.parametrize("tar_format", [tarfile.USTAR_FORMAT, tarfile.GNU_FORMAT, tarfile.PAX_FORMAT])
def test_paths_become_keys(s3, bucket, tar_format):
    long = "d" * 90 + "/" + "f" * 90
    archive = entry("./", type=tarfile.DIRTYPE) + entry("./folder", type=tarfile.DIRTYPE)
    archive += entry(long, b"1", tar_format)
    archive += entry("link", type=tarfile.SYMTYPE, linkname="/etc/passwd")
    archive += entry("./twice", b"2") + entry("/twice", b"3")
    unpack(s3, bucket, archive + END)
    unpack(s3, bucket, archive, {"minio-snowball-prefix": "p", "minio-snowball-ignore-dirs": "true"})
    assert contents(s3, bucket) == {"folder/": b"", long: b"1", "twice": b"3", f"p/{long}": b"1", "p/twice": b"3"}


def test_the_settings_of_the_request_apply_to_each_object(s3, bucket):
    own = {"minio.metadata.Content-Type": "text/css", "minio.metadata.X-Amz-Meta-Own": "1"}
    archive = entry("a", b"a") + entry("b", b"b" * 50_000, pax_headers=own)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    settings = {"ServerSideEncryption": "AES256", "ObjectLockLegalHoldStatus": "ON"}
    unpack(s3, bucket, gzip.compress(archive), {"batch": "7"}, Tagging="t=1", ContentEncoding="gzip", **settings)
    assert contents(s3, bucket) == {"a": b"a", "b": b"b" * 50_000}
    expected = {"a": {"Metadata": {"batch": "7"}}, "b": {"Metadata": {"own": "1"}, "ContentType": "text/css"}}
    for key, more in expected.items():
        head = s3.head_object(Bucket=bucket, Key=key)
        wanted = {**settings, **more, "TagCount": 1, "ContentEncoding": None}
        s3.put_object_legal_hold(Bucket=bucket, Key=key, LegalHold={"Status": "OFF"})
        assert {name: head.get(name) for name in wanted} == wanted


def test_the_options_for_unpacking_are_never_stored(s3, bucket):
    metadata = {"snowball-auto-extract": "true", "minio-snowball-prefix": "p", "kept": "1"}
    where = {"Bucket": bucket, "Key": "parts"}
    upload = {**where, "UploadId": s3.create_multipart_upload(**where, Metadata=metadata)["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=entry("file"))["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=where, MetadataDirective="REPLACE", Metadata=metadata)
    own = {f"minio.metadata.X-Amz-Meta-{name}": value for name, value in metadata.items()}
    unpack(s3, bucket, entry("entry", pax_headers=own))
    for key in ("parts", "copy", "entry"):
        assert s3.head_object(Bucket=bucket, Key=key)["Metadata"] == {"kept": "1"}, key


def test_one_forbidden_key_refuses_the_whole_archive(store, s3, bucket):
    guest = new_account(store)
    rule = {"Effect": "Allow", "Principal": {"AWS": guest.arn}, "Action": "s3:PutObject"}
    rule["Resource"] = f"arn:aws:s3:::{bucket}/in/*"
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": rule}))
    with refused(403, "AccessDenied") as caught:
        unpack(guest.client(store), bucket, entry("in/first") + entry("out/second"))
    assert caught.value.response["Error"]["Key"] == "out/second"
    with refused(403, "AccessDenied"):
        unpack(guest.client(store), bucket, entry("in/first"), {"minio-snowball-prefix": "out"})
    unpack(guest.client(store), bucket, entry("in/third"))
    assert [found["Key"] for found in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["in/third"]


def test_an_archive_with_a_wrong_signature_or_checksum_changes_nothing(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="small", Body=b"old")
    archive, signer = entry("small", b"new") + entry("large", pattern(MIB, 1)) + END, store.signer()
    put = plain("PUT", f"/{bucket}/a.tar", store.host, headers=[EXTRACT], body=archive)
    chunked = Request("PUT", put.path, headers=[("Host", store.host), EXTRACT])

    def forge_last_chunk(frames):
        return [*frames[:-1], b"0;chunk-signature=" + b"0" * 64 + b"\r\n\r\n"]

    for code, request in [
        ("XAmzContentSHA256Mismatch", signer.sign(put, payload_hash="0" * 64)),
        ("BadDigest", signer.sign(put.with_headers(("Content-MD5", "A" * 22 + "==")))),
        ("BadDigest", signer.sign(put.with_headers(("x-amz-checksum-crc32", "AAAAAA==")))),
        ("SignatureDoesNotMatch", streaming_put(signer, chunked, [archive], tamper=forge_last_chunk)),
    ]:
        assert send(store.address, request).error_code() == code
    # A presigned URL cannot be used to unpack an archive.
    assert b"cannot unpack" in send(store.address, signer.presign(put, signed=("host", EXTRACT[0]))).body
    assert contents(s3, bucket) == {"small": b"old"}
    assert send(store.address, streaming_put(signer, chunked, [archive])).status == 200
    assert contents(s3, bucket)["small"] == b"new"


def test_a_bad_archive_changes_nothing(s3, bucket):
    good = entry("good", b"bytes")
    for words, archive in [
        ("neither tar nor tar.gz", b"\xff\x06\x00\x00S2sTwO" + good),
        ("header is damaged", good + b"X" + good[1:]),
        ("ends too early", good + entry("cut", size=9999)),
        ("gzip stream", gzip.compress(good + END)[:-8] + bytes(8)),
        ("follows its end", good + END + good),
        ("contains '..'", good + entry("a/../b")),
        ("hard link", good + entry("link", type=tarfile.LNKTYPE, linkname="good")),
        ("sparse", good + entry("holes", pax_headers={"GNU.sparse.major": "1"})),
        ("extension header is too long", good + entry("k" * 70_000)),
        ("KeyTooLongError", good + entry("k" * 1025)),
        ("EntityTooLarge", good + entry("huge", size=2**64 - 1)),
        ("NotImplemented", good + entry("public", pax_headers={"minio.metadata.X-Amz-Acl": "public-read"})),
    ]:
        with pytest.raises(s3.exceptions.ClientError, match=words):
            unpack(s3, bucket, archive)
    assert contents(s3, bucket) == {}


def test_bombs_stop_at_the_configured_limits(own_server):
    """A bomb is a small compressed archive that unpacks to very many bytes or files."""
    own_server.extra = ["--archive-size-max", "4MiB", "--archive-memory", "2MiB"]
    s3 = own_server.start().s3()
    s3.create_bucket(Bucket="bombs")
    for key, archive in [
        ("archive-size-max", entry("a", bytes(MIB)) * 5),
        ("archive-size-max", entry("a") + bytes(5 * MIB)),
        ("archive-memory", b"".join(entry(str(number)) for number in range(1000))),
    ]:
        with pytest.raises(s3.exceptions.ClientError, match=key):
            unpack(s3, "bombs", gzip.compress(archive))
    # Together, these small files are larger than the part of `--archive-memory` that one account may use. So the
    # gateway must write most of them to the disks while it still reads the archive. They become visible only at the
    # end.
    files = {f"f{number}": pattern(16_000, number) for number in range(80)} | {"tiny": b"1", "empty": b""}
    unpack(s3, "bombs", b"".join(entry(*file) for file in files.items()), ServerSideEncryption="AES256")
    assert contents(s3, "bombs") == files


def test_anonymous_callers_cannot_unpack_even_in_a_public_bucket(store, s3, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    put = plain("PUT", f"/{bucket}/a.tar", store.host, body=entry("file"))
    assert send(store.address, put).status == 200
    assert send(store.address, put.with_headers(EXTRACT)).status == 403


@pytest.mark.slow
def test_stalled_archives_of_one_account_leave_memory_for_others(own_server):
    own_server.extra = ["--archive-memory", "1MiB"]
    server = own_server.start()
    other = new_account(server).client(server)
    other.create_bucket(Bucket="other")
    server.s3().create_bucket(Bucket="stalled")
    put = plain("PUT", "/stalled/a.tar", server.host, headers=[EXTRACT, ("Expect", "100-continue")], body=END)
    # These uploads never send their bodies. The first two use up the account's share of `--archive-memory`.
    connections = [connect(server.address) for _ in range(4)]
    for connection, status in zip(connections, [b"100", b"100", b"503", b"503"]):
        connection.sendall(server.signer().sign(put).head_bytes())
        assert connection.recv(12) == b"HTTP/1.1 " + status
    unpack(other, "other", entry("file"))
    for connection in connections:
        connection.close()


@pytest.mark.slow
def test_the_access_log_names_archives_and_admin_calls_with_their_account(own_server, tmp_path):
    log = tmp_path / "access"
    own_server.extra = ["--access-log", log]
    server = own_server.start()
    server.s3().create_bucket(Bucket="logged")
    unpack(server.s3(), "logged", entry("file"))
    info = plain("GET", "/minio/admin/v3/info", server.host, headers=[("User-Agent", "madmin-go/3")])
    send(server.address, server.signer().sign(info))
    wait_until(lambda: log.read_text().count("\n") == 3, "all requests are logged")
    logged = {line["operation"]: line["account"] for line in map(json.loads, log.read_text().splitlines())}
    account = server.client("sts").get_caller_identity()["Account"]
    assert logged == dict.fromkeys(["CreateBucket", "UnpackArchive", "MinioAdmin"], account)
