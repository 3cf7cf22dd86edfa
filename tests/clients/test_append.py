"""Appends: a PUT with `x-amz-write-offset-bytes` adds bytes to the end of an object."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from harness.checksums import checksum
from harness.errors import refused
from harness.files import pattern

PART = 5 * 1024 * 1024


def append(s3, bucket, body, offset, key="object", **options):
    """Appends to an object; returns the new size that the response reports."""
    answer = s3.put_object(Bucket=bucket, Key=key, Body=body, WriteOffsetBytes=offset, **options)
    return answer["Size"]


def read(s3, bucket, key="object", **options):
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


@pytest.mark.parametrize("sizes", [(10, 20, 30), (300_000, 7, 400_000), (0, 50_000, 1)], ids=str)
def test_appended_bytes_can_be_read_whole_and_in_ranges(s3, bucket, sizes):
    whole = pattern(sizes[0], "first")
    s3.put_object(Bucket=bucket, Key="object", Body=whole, ContentType="text/x", Metadata={"a": "1"})
    for size in sizes[1:]:
        more = pattern(size, f"more {size}")
        assert append(s3, bucket, more, len(whole), ContentType="ignored/x") == len(whole) + size
        whole += more
    found = s3.get_object(Bucket=bucket, Key="object")
    assert (found["Body"].read(), found["ContentLength"]) == (whole, len(whole))
    assert (found["ContentType"], found["Metadata"]) == ("text/x", {"a": "1"})
    edges = [0, sizes[0], sizes[0] + sizes[1], len(whole)]
    for edge in edges:
        start, end = max(0, edge - 3), min(len(whole), edge + 3)
        assert read(s3, bucket, Range=f"bytes={start}-{end - 1}") == whole[start:end], edge
    listed = s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert [(entry["Key"], entry["Size"], entry["ETag"]) for entry in listed] == [
        ("object", len(whole), found["ETag"])
    ]


def test_an_append_at_offset_0_creates_an_object(s3, bucket):
    assert append(s3, bucket, b"first", 0, ContentType="text/x") == 5
    assert s3.head_object(Bucket=bucket, Key="object")["ContentType"] == "text/x"
    with refused(400, "InvalidWriteOffset"):
        append(s3, bucket, b"again", 0)
    with refused(400, "InvalidWriteOffset"):
        append(s3, bucket, b"more", 6)
    with refused(400, "InvalidWriteOffset"):
        append(s3, bucket, b"more", 1, key="none")
    assert append(s3, bucket, b" second", 5) == 12
    assert read(s3, bucket) == b"first second"


def test_a_multipart_object_keeps_its_parts_after_an_append(s3, bucket):
    bodies = [pattern(PART, "one"), pattern(100, "two")]
    upload = s3.create_multipart_upload(Bucket=bucket, Key="object")["UploadId"]
    parts = []
    for number, body in enumerate(bodies, 1):
        part = s3.upload_part(Bucket=bucket, Key="object", UploadId=upload, PartNumber=number, Body=body)
        parts.append({"PartNumber": number, "ETag": part["ETag"]})
    s3.complete_multipart_upload(Bucket=bucket, Key="object", UploadId=upload, MultipartUpload={"Parts": parts})
    append(s3, bucket, b"behind", PART + 100)
    whole = b"".join(bodies) + b"behind"
    assert read(s3, bucket) == whole
    assert read(s3, bucket, PartNumber=2) == bodies[1]
    assert read(s3, bucket, Range=f"bytes={PART - 2}-{PART + 104}") == whole[PART - 2 : PART + 105]


@pytest.mark.parametrize("algorithm", ["CRC32", "CRC32C", "CRC64NVME"])
def test_an_append_updates_the_checksum_of_the_object(s3, bucket, algorithm):
    first, second = pattern(70_000, "first"), pattern(10, "second")
    field = f"Checksum{algorithm}"
    s3.put_object(Bucket=bucket, Key="object", Body=first, **{field: checksum(algorithm, first)})
    append(s3, bucket, second, len(first))
    found = s3.head_object(Bucket=bucket, Key="object", ChecksumMode="ENABLED")
    assert (found[field], found["ChecksumType"]) == (checksum(algorithm, first + second), "FULL_OBJECT")


def test_a_condition_on_an_append_is_checked(s3, bucket):
    etag = s3.put_object(Bucket=bucket, Key="object", Body=b"first")["ETag"]
    with refused(412, "PreconditionFailed"):
        append(s3, bucket, b"more", 5, IfMatch='"' + "0" * 32 + '"')
    append(s3, bucket, b"more", 5, IfMatch=etag)
    with refused(412, "PreconditionFailed"):
        append(s3, bucket, b"more", 9, IfMatch=etag)
    assert read(s3, bucket) == b"firstmore"


@pytest.mark.parametrize("status", ["Enabled", "Suspended"])
def test_a_bucket_with_enabled_or_suspended_versioning_refuses_appends(s3, bucket, status):
    s3.put_object(Bucket=bucket, Key="object", Body=b"first")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})
    with refused(400, "InvalidRequest"):
        append(s3, bucket, b"more", 5)
    assert read(s3, bucket) == b"first"


def test_only_one_of_several_appends_at_the_same_offset_succeeds(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="object", Body=b"start")
    contenders = 8
    barrier = threading.Barrier(contenders)

    def attempt(index):
        client = store.s3(gateway=index)
        barrier.wait()
        try:
            return append(client, bucket, bytes([65 + index]) * 50, 5)
        except ClientError as error:
            return error.response["Error"]["Code"]

    with ThreadPoolExecutor(contenders) as pool:
        outcomes = list(pool.map(attempt, range(contenders)))
    assert outcomes.count(55) == 1 and outcomes.count("InvalidWriteOffset") == contenders - 1, outcomes
    assert read(s3, bucket) == b"start" + bytes([65 + outcomes.index(55)]) * 50


def test_an_object_with_appended_bytes_can_be_copied_overwritten_and_deleted(s3, bucket):
    s3.put_object(Bucket=bucket, Key="object", Body=b"first")
    append(s3, bucket, b" second", 5)
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/object")
    assert read(s3, bucket, "copy") == b"first second"
    s3.put_object(Bucket=bucket, Key="object", Body=b"new")
    assert read(s3, bucket) == b"new"
    append(s3, bucket, b"er", 3)
    s3.delete_object(Bucket=bucket, Key="object")
    with refused(404, "NoSuchKey"):
        read(s3, bucket)


CUSTOMER_KEY = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}


@pytest.mark.parametrize("sizes", [(10, 0, 70_000, 0, 5), (0, 300_000, 1)], ids=str)
@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms", "aws:kms:dsse", "customer"])
def test_bytes_can_be_appended_to_an_encrypted_object(s3, bucket, algorithm, sizes):
    key = CUSTOMER_KEY if algorithm == "customer" else {}
    whole = pattern(sizes[0], "first")
    append(s3, bucket, whole, 0, **(key or {"ServerSideEncryption": algorithm}))
    for size in sizes[1:]:
        more = pattern(size, f"more {size}")
        assert append(s3, bucket, more, len(whole), **key) == len(whole) + size
        whole += more
    found = s3.get_object(Bucket=bucket, Key="object", ChecksumMode="ENABLED", **key)
    assert (found["Body"].read(), found["ChecksumCRC32"]) == (whole, checksum("CRC32", whole))
    assert found.get("ServerSideEncryption", "customer") == algorithm
    assert read(s3, bucket, Range=f"bytes=8-{len(whole) - 2}", **key) == whole[8:-1]
    with refused(400, "InvalidRequest"):
        append(s3, bucket, b"more", len(whole), **({} if key else CUSTOMER_KEY))


def test_only_a_successful_append_and_only_the_default_encrypts_an_existing_object(s3, bucket):
    etag = s3.put_object(Bucket=bucket, Key="object", Body=b"first", Metadata={"a": "1"}, Tagging="t=1")["ETag"]
    for own in (CUSTOMER_KEY, {"ServerSideEncryption": "aws:kms"}):
        with refused(400, "InvalidRequest"):
            append(s3, bucket, b"more", 5, **own)
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}]}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)
    with refused(412, "PreconditionFailed"):
        append(s3, bucket, b"more", 5, IfMatch='"' + "0" * 32 + '"')
    with refused(400, "BadDigest"):
        append(s3, bucket, b"more", 5, ChecksumCRC32=checksum("CRC32", b"other"))
    assert "ServerSideEncryption" not in s3.head_object(Bucket=bucket, Key="object", IfMatch=etag)
    append(s3, bucket, b"more", 5, IfMatch=etag)
    found = s3.get_object(Bucket=bucket, Key="object")
    assert (found["Body"].read(), found["ServerSideEncryption"]) == (b"firstmore", "aws:kms")
    assert (found["Metadata"], found["TagCount"]) == ({"a": "1"}, 1)


def test_the_etag_after_an_append_does_not_follow_from_the_bytes(s3, bucket):
    def etag_of(key):
        s3.put_object(Bucket=bucket, Key=key, Body=b"pin=4711")
        return s3.put_object(Bucket=bucket, Key=key, Body=b"!", WriteOffsetBytes=8)["ETag"]

    assert etag_of("secret") != etag_of("guess")
