"""A copy takes digests over from its source where it can. They must always be those of the copied bytes."""

import pytest
from botocore.exceptions import ClientError

from harness.checksums import checksum, composite, md5_hex, multipart_etag
from harness.encryption import WRITE, read_options
from harness.files import pattern
from harness.oss_clients import crc64

PART = 5 * 1024 * 1024
BODY = pattern(300_001, "digests")
PARTS = [pattern(PART, "first part"), BODY]
SHOWS_MD5 = ("plain", "SSE-S3")


def source_of(bucket, kind="plain", key="source"):
    options = {f"CopySource{name}": value for name, value in read_options(kind).items()}
    return {"CopySource": {"Bucket": bucket, "Key": key}, **options}


def assert_digests(result, body, algorithm):
    assert (result["ETag"], result[f"Checksum{algorithm}"]) == (f'"{md5_hex(body)}"', checksum(algorithm, body))


def assert_copied(s3, bucket, body, algorithm, **options):
    """Makes a copy, and compares its answer and its row with the digests of `body`."""
    assert_digests(s3.copy_object(Bucket=bucket, Key="copy", **options)["CopyObjectResult"], body, algorithm)
    found = s3.get_object(Bucket=bucket, Key="copy", ChecksumMode="ENABLED")
    assert (found["Body"].read(), found["ChecksumType"]) == (body, "FULL_OBJECT")
    assert_digests(found, body, algorithm)


def complete(s3, upload, results):
    listed = [
        {"PartNumber": number, "ETag": result["ETag"], "ChecksumCRC32": result["ChecksumCRC32"]}
        for number, result in enumerate(results, 1)
    ]
    return s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": listed})


def begin(s3, bucket, key, **options):
    begun = s3.create_multipart_upload(Bucket=bucket, Key=key, ChecksumAlgorithm="CRC32", **options)
    return {"Bucket": bucket, "Key": key, "UploadId": begun["UploadId"]}


def upload_in_parts(s3, bucket, **options):
    upload = begin(s3, bucket, "source", **options)
    results = [
        s3.upload_part(**upload, PartNumber=number, Body=part, ChecksumAlgorithm="CRC32")
        for number, part in enumerate(PARTS, 1)
    ]
    complete(s3, upload, results)


@pytest.mark.parametrize("kind", WRITE)
def test_a_copy_has_the_digests_of_its_bytes_whatever_the_encryption_of_its_source(s3, bucket, kind):
    s3.put_object(Bucket=bucket, Key="source", Body=BODY, ChecksumAlgorithm="SHA256", **WRITE[kind])
    for to in SHOWS_MD5:
        assert_copied(s3, bucket, BODY, "SHA256", **source_of(bucket, kind), **WRITE[to])
    for algorithm in ("CRC32", "CRC64NVME"):
        assert_copied(s3, bucket, BODY, algorithm, **source_of(bucket, kind), ChecksumAlgorithm=algorithm)


def test_a_copy_under_a_kms_key_hides_the_md5_of_its_source(s3, bucket):
    s3.put_object(Bucket=bucket, Key="source", Body=BODY)
    hidden = s3.copy_object(Bucket=bucket, Key="hidden", **source_of(bucket), **WRITE["SSE-KMS"])
    assert md5_hex(BODY) not in hidden["CopyObjectResult"]["ETag"]
    assert_copied(s3, bucket, BODY, "CRC32", **source_of(bucket, key="hidden"))


@pytest.mark.parametrize("checksum_type", ["COMPOSITE", "FULL_OBJECT"])
def test_a_copy_of_a_multipart_object_has_the_digests_of_all_its_bytes(s3, bucket, checksum_type):
    upload_in_parts(s3, bucket, ChecksumType=checksum_type)
    assert_copied(s3, bucket, b"".join(PARTS), "CRC32", **source_of(bucket))


def test_a_copy_of_an_object_that_has_grown_has_the_digests_of_all_its_bytes(s3, bucket):
    s3.put_object(Bucket=bucket, Key="source", Body=BODY)
    s3.put_object(Bucket=bucket, Key="source", Body=b"more", WriteOffsetBytes=len(BODY))
    assert_copied(s3, bucket, BODY + b"more", "CRC32", **source_of(bucket))


@pytest.mark.parametrize("kind", ["plain", "SSE-S3", "SSE-KMS"])
def test_copied_parts_have_the_digests_of_their_ranges(s3, bucket, kind):
    upload_in_parts(s3, bucket, **WRITE[kind])
    body, upload = b"".join(PARTS), begin(s3, bucket, "copy")

    def copy_part(number, start, end):
        options = {"PartNumber": number, "CopySourceRange": f"bytes={start}-{end - 1}"}
        result = s3.upload_part_copy(**upload, **source_of(bucket), **options)["CopyPartResult"]
        assert_digests(result, body[start:end], "CRC32")
        return result

    # One range has the length of a part, and the other has the start of a part.
    copy_part(1, 1, len(BODY) + 1)
    copy_part(2, PART, len(body) - 1)
    done = complete(s3, upload, [copy_part(1, 0, PART), copy_part(2, PART, len(body))])
    assert (done["ETag"], done["ChecksumCRC32"]) == (f'"{multipart_etag(PARTS)}"', composite("CRC32", PARTS))


def test_a_part_from_a_whole_object_has_its_digests_in_s3_and_in_oss(s3, oss, bucket):
    s3.put_object(Bucket=bucket, Key="source", Body=BODY, ChecksumAlgorithm="SHA1")
    upload = begin(s3, bucket, "copy")
    result = s3.upload_part_copy(**upload, PartNumber=1, **source_of(bucket))["CopyPartResult"]
    assert_digests(result, BODY, "CRC32")
    complete(s3, upload, [result])
    assert oss.head_object("copy").server_crc == oss.copy_object(bucket, "source", "other").crc == crc64(BODY)


def damage(server, cell):
    """Overwrites the start of a cell on the disk that has it."""
    for path in (path for disk in server.disks() for path in disk.rglob("segments/*")):
        with path.open("r+b") as file:
            if (offset := file.read(1 << 20).find(cell[:64])) >= 0:
                file.seek(offset)
                file.write(bytes(64))
                return
    raise AssertionError("the cell is not on a disk")


@pytest.mark.parametrize("damaged", [2, 3])
def test_a_copy_of_damaged_fragments_is_right_or_fails(own_server, damaged):
    s3, bucket, cell = own_server.start().s3(), "damaged", 64 * 1024
    body = pattern(4 * cell, "one stripe")
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="source", Body=body)
    for number in range(damaged):
        damage(own_server, body[number * cell :])
    if damaged == 2:
        assert_copied(s3, bucket, body, "CRC32", **source_of(bucket))
        return
    with pytest.raises(ClientError):
        s3.copy_object(Bucket=bucket, Key="copy", **source_of(bucket))
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["source"]
