"""alibabacloud-oss-go-sdk-v2, which ossutil 2 is built on. The SDK checks the CRC of every transfer by itself."""

import pytest

from harness.oss_go import go_client, refusal_of
from harness.steady_load import MIB
from harness.tiers import objects_in

KEY = "folder/a b+ü%20~*.bin"


@pytest.fixture
def go(store):
    with go_client(store, "2") as client:
        yield client


@pytest.mark.parametrize(("size", "kind"), [(0, "Normal"), (1000, "Normal"), (7 * MIB, "Multipart")])
def test_uploader_and_downloader_exchange_files_with_boto3(go, s3, bucket, tmp_path, seeded_random, size, kind):
    at, other = {"Bucket": bucket, "Key": KEY}, {"Bucket": bucket, "Key": "from boto3"}
    (tmp_path / "sent").write_bytes(body := seeded_random.randbytes(size))
    sent = go.UploadFile({**at, "Metadata": {"owner": "ann"}}, tmp_path / "sent")
    found = s3.get_object(**at)
    assert (found["Body"].read(), found["Metadata"], found["ETag"].upper()) == (body, {"owner": "ann"}, sent["ETag"])
    assert go.HeadObject(at)["ObjectType"] == kind

    s3.put_object(**other, Body=body)
    # The SDK skips its check if an answer has no CRC.
    assert sent["HashCRC64"] and sent["HashCRC64"] == go.HeadObject(other)["HashCRC64"]
    for number, source in enumerate((at, other)):
        go.DownloadFile(source, target := tmp_path / str(number))
        assert target.read_bytes() == body


def test_the_copier_keeps_bytes_metadata_tags_and_crc(go, s3, bucket, seeded_random):
    body = seeded_random.randbytes(500_000)
    s3.put_object(Bucket=bucket, Key=KEY, Body=body, Metadata={"owner": "ann"}, Tagging="team=red")
    source = {"Bucket": bucket, "SourceBucket": bucket, "SourceKey": KEY}
    copies = {
        "whole": go.Copy({**source, "Key": "whole"}),
        "parts": go.CopyInParts({**source, "Key": "parts"}, 200_000),
    }
    assert copies["parts"]["ETag"].endswith('-3"')
    for key, copy in copies.items():
        found = s3.get_object(Bucket=bucket, Key=key)
        assert (found["Body"].read(), found["Metadata"], found["TagCount"]) == (body, {"owner": "ann"}, 1)
        assert copy["HashCRC64"] and copy["HashCRC64"] == go.HeadObject({"Bucket": bucket, "Key": KEY})["HashCRC64"]


def test_an_appended_file_is_opened_again_and_read_from_an_offset(go, s3, bucket):
    go.AppendTexts(bucket, KEY, ["one ", long := "two " * 50_000])
    go.AppendTexts(bucket, KEY, ["three"])
    late = {"Bucket": bucket, "Key": KEY, "Position": 4}
    assert refusal_of(go.AppendObject, late) == (409, "PositionNotEqualToLength")
    assert objects_in(s3, bucket) == {KEY: f"one {long}three".encode()}
    assert go.ReadText(bucket, KEY, 4) == f"{long}three"


def test_a_stream_of_unknown_length_is_stored(go, s3, bucket, tmp_path, seeded_random):
    (tmp_path / "sent").write_bytes(body := seeded_random.randbytes(300_000))
    go.PutStream({"Bucket": bucket, "Key": KEY}, tmp_path / "sent")
    assert objects_in(s3, bucket) == {KEY: body}


def test_a_bucket_is_created_listed_emptied_and_deleted(go, s3, bucket_names):
    at = {"Bucket": (name := bucket_names())}
    go.PutBucket(at)
    assert [found["Name"] for found in go.ListBuckets({"Prefix": name})["Buckets"]] == [name]
    assert go.GetBucketInfo(at)["BucketInfo"]["ACL"] == "private"
    s3.put_object(**at, Key=KEY, Body=b"text")
    assert [(found["Key"], found["Size"]) for found in go.ListObjectsV2(at)["Contents"]] == [(KEY, 4)]
    assert [found["Key"] for found in go.ListObjectVersions(at)["ObjectVersions"]] == [KEY]
    deleted = go.DeleteMultipleObjects({**at, "Objects": [{"Key": KEY}]})["DeletedObjects"]
    assert [found["Key"] for found in deleted] == [KEY]
    assert refusal_of(go.HeadObject, {**at, "Key": KEY}) == (404, "NoSuchKey")
    go.DeleteBucket(at)
    assert go.IsBucketExist(name) is False
