"""The calls of ossutil 1, replayed with its SDK, aliyun-oss-go-sdk. A test's name has the commands that it stands for.
test_oss_terraform.py has the other settings of buckets."""

import pytest

from harness.oss_go import filled, go_client, refusal_of
from harness.processes import http_answer
from harness.tiers import names_in, objects_in

KEY = "folder/a b+ü%20~*.txt"
PART = 100 * 1024


@pytest.fixture(params=["1-v1", "1-v4"])
def go(store, request):
    with go_client(store, request.param) as client:
        yield client


@pytest.fixture
def objects(go, bucket):
    return go.bucket(bucket)


def keys_of(entries):
    return [entry["Key"] for entry in entries or []]


def test_cp_of_small_and_large_files(objects, s3, bucket, tmp_path, seeded_random):
    (sent := tmp_path / "sent").write_bytes(body := seeded_random.randbytes(3 * PART + 1))
    s3.put_object(Bucket=bucket, Key="from boto3", Body=body)
    objects.PutObjectFromFile(KEY, sent)
    objects.UploadFile(f"{KEY} in parts", sent, PART, Routines=3)
    objects.CopyObjectFrom(bucket, KEY, "copy")
    objects.CopyFile(bucket, KEY, "copy in parts", PART, Routines=3)
    keys = ["from boto3", KEY, f"{KEY} in parts", "copy", "copy in parts"]
    assert objects_in(s3, bucket) == dict.fromkeys(keys, body)
    assert len({objects.GetObjectDetailedMeta(key)["X-Oss-Hash-Crc64ecma"][0] for key in keys}) == 1
    for number, key in enumerate(keys):
        objects.GetObjectToFile(key, whole := tmp_path / f"whole-{number}")
        objects.DownloadFile(key, ranges := tmp_path / f"ranges-{number}", PART, Routines=3)
        assert whole.read_bytes() == ranges.read_bytes() == body


def test_ls_du_and_rm(go, objects, s3, bucket):
    for key in (keys := ["folder/", KEY, "top"]):
        objects.PutObject(key, "" if key.endswith("/") else "text")
    assert [found["Name"] for found in go.ListBuckets(Prefix=bucket, Marker="")["Buckets"]] == [bucket]
    first = objects.ListObjects(Prefix="", Marker="", Delimiter="", MaxKeys=2)
    assert keys_of(first["Objects"] + objects.ListObjects(Marker=first["NextMarker"])["Objects"]) == keys
    token = objects.ListObjectsV2(MaxKeys=2)["NextContinuationToken"]
    assert keys_of(objects.ListObjectsV2(ContinuationToken=token)["Objects"]) == ["top"]
    assert objects.ListObjects(Delimiter="/")["CommonPrefixes"] == ["folder/"]

    upload = objects.InitiateMultipartUpload(KEY)
    part = objects.UploadPart(upload, "part", 4, 1)
    assert keys_of(objects.ListMultipartUploads(Prefix="", KeyMarker="")["Uploads"]) == [KEY]
    assert [found["ETag"] for found in objects.ListUploadedParts(upload)["UploadedParts"]] == [part["ETag"]]
    assert go.GetBucketStat(bucket).items() >= {"ObjectCount": 3, "MultipartUploadCount": 1}.items()
    objects.AbortMultipartUpload(upload)

    assert objects.DeleteObjects([KEY])["DeletedObjects"] == [KEY]
    assert not objects.DeleteObjects(keys, DeleteObjectsQuiet=True)["DeletedObjects"]
    assert names_in(s3, bucket) == [] and "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_revert_versioning(go, objects, s3, bucket):
    go.SetBucketVersioning(bucket, {"Status": "Enabled"})
    assert go.GetBucketVersioning(bucket)["Status"] == "Enabled"
    objects.PutObject(KEY, "text")
    objects.DeleteObject(KEY)
    first = objects.ListObjectVersions(KeyMarker="", VersionIdMarker="", MaxKeys=1)
    rest = objects.ListObjectVersions(KeyMarker=first["NextKeyMarker"], VersionIdMarker=first["NextVersionIdMarker"])
    assert keys_of(rest["ObjectVersions"]) == [KEY]
    objects.DeleteObject(KEY, VersionId=first["ObjectDeleteMarkers"][0]["VersionId"])
    assert objects_in(s3, bucket) == {KEY: b"text"}


def test_stat_set_meta_set_acl_and_object_tagging(store, objects, s3, bucket):
    tags = {"Tags": [{"Key": "the team", "Value": "a b+c"}]}
    objects.PutObject("key", "text", SetTagging=tags)
    etag = objects.GetObjectMeta("key")["Etag"]
    assert objects.GetObjectACL("key")["ACL"] == "default"
    objects.SetObjectMeta("key", Meta=("owner", "ann"), ObjectACL="default", ObjectStorageClass="IA")
    head = objects.GetObjectDetailedMeta("key")
    assert (head["Etag"], head["X-Oss-Meta-Owner"], head["X-Oss-Storage-Class"]) == (etag, ["ann"], ["IA"])
    objects.SetObjectACL("key", "public-read")
    assert http_answer(f"{store.endpoint}/{bucket}/key") == (200, "text")

    assert filled(objects.GetObjectTagging("key")) == tags
    objects.DeleteObjectTagging("key")
    assert filled(objects.GetObjectTagging("key")) == {}
    objects.PutObjectTagging("key", tags)
    assert s3.get_object_tagging(Bucket=bucket, Key="key")["TagSet"] == tags["Tags"]


def test_appendfromfile_and_symlinks(objects, s3, bucket):
    assert objects.IsObjectExist(KEY) is False
    assert objects.AppendObject(KEY, "two", objects.AppendObject(KEY, "one ", 0)) == 7
    objects.PutSymlink("link", KEY)
    assert objects.GetSymlink("link")["X-Oss-Symlink-Target"] == [KEY]
    assert objects_in(s3, bucket) == {KEY: b"one two", "link": b"one two"}
    assert [found["Type"] for found in objects.ListObjects()["Objects"]] == ["Appendable", "Symlink"]


def test_sign(objects, s3, bucket):
    objects.PutObjectWithURL(objects.SignURL(KEY, "PUT", 600), "text")
    assert http_answer(objects.SignURL(KEY, "GET", 600)) == (200, "text")
    assert names_in(s3, bucket) == [KEY]


def test_restore(objects, s3, bucket):
    objects.PutObject("warm", "text")
    assert refusal_of(objects.RestoreObject, "warm") == (400, "OperationNotSupported")
    objects.PutObject("cold", "text", ObjectStorageClass="Archive")
    objects.RestoreObject("cold")
    objects.RestoreObjectDetail("cold", {"Days": 2})
    assert objects_in(s3, bucket)["cold"] == b"text"


def test_cors_options_request_payment_and_style(store, go, objects, bucket):
    go.SetBucketCORS(bucket, [{"AllowedOrigin": ["https://shop.test"], "AllowedMethod": ["PUT"]}])
    answer = objects.OptionsMethod(KEY, Origin="https://shop.test", ACReqMethod="PUT")
    assert answer["Access-Control-Allow-Origin"] == ["https://shop.test"]
    go.SetBucketRequestPayment(bucket, {"Payer": "Requester"})
    assert go.GetBucketRequestPayment(bucket)["Payer"] == "Requester"
    assert go.GetBucketLocation(bucket) == f"oss-{store.region}"
    go.PutBucketStyle(bucket, "small", "image/resize,w_100")
    assert go.GetBucketStyle(bucket, "small")["Content"] == "image/resize,w_100"
    go.DeleteBucketStyle(bucket, "small")
    assert filled(go.ListBucketStyle(bucket)) == {}
