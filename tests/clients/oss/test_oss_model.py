"""Random operations, each in a random dialect, against one model."""

import oss2
import pytest
from botocore.exceptions import ClientError

from harness.oss_clients import SIGNATURES, crc64, oss_bucket

KEYS = ["a", "a/b", "a/c d", "é+%41", "z"]
CLASSES = {"Standard": "STANDARD", "IA": "STANDARD_IA"}
STEPS = 400


class InS3:
    def __init__(self, s3, bucket):
        self.s3, self.bucket = s3, bucket

    def call(self, name, key, **arguments):
        return getattr(self.s3, name)(Bucket=self.bucket, Key=key, **arguments)

    def settings(self, new):
        settings = {
            "Metadata": {"note": new["note"]},
            "Tagging": f"t={new['tag']}",
            "StorageClass": CLASSES[new["class"]],
        }
        return settings | ({"ServerSideEncryption": "AES256"} if new["encrypted"] else {})

    def put(self, key, new):
        self.call("put_object", key, Body=new["body"], **self.settings(new))

    def begin(self, key, new):
        return self.call("create_multipart_upload", key, **self.settings(new))["UploadId"]

    def part(self, key, upload, body):
        return self.call("upload_part", key, UploadId=upload, PartNumber=3, Body=body)["ETag"].strip('"')

    def complete(self, key, upload, etag):
        self.call(
            "complete_multipart_upload",
            key,
            UploadId=upload,
            MultipartUpload={"Parts": [{"PartNumber": 3, "ETag": etag}]},
        )

    def copy(self, source, key, new):
        replace = {"MetadataDirective": "REPLACE", "TaggingDirective": "REPLACE"}
        self.call(
            "copy_object", key, CopySource={"Bucket": self.bucket, "Key": source}, **replace, **self.settings(new)
        )

    def tag(self, key, value):
        self.call("put_object_tagging", key, Tagging={"TagSet": [{"Key": "t", "Value": value}]})

    def delete(self, key):
        self.call("delete_object", key)

    def delete_all(self, keys):
        self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": key} for key in keys]})

    def read(self, key):
        try:
            got = self.call("get_object", key)
        except ClientError as error:
            return error.response["Error"]["Code"]
        return {
            "body": got["Body"].read(),
            "note": got["Metadata"]["note"],
            "tag": self.call("get_object_tagging", key)["TagSet"][0]["Value"],
            "class": {s3: oss for oss, s3 in CLASSES.items()}[got.get("StorageClass", "STANDARD")],
            "encrypted": "ServerSideEncryption" in got,
        }

    def sizes(self):
        return [(one["Key"], one["Size"]) for one in self.s3.list_objects_v2(Bucket=self.bucket).get("Contents", [])]


class InOss:
    def __init__(self, oss):
        self.oss, self.delete, self.delete_all = oss, oss.delete_object, oss.batch_delete_objects

    def headers(self, new):
        headers = {
            "x-oss-meta-note": new["note"],
            "x-oss-tagging": f"t={new['tag']}",
            "x-oss-storage-class": new["class"],
        }
        return headers | ({"x-oss-server-side-encryption": "AES256"} if new["encrypted"] else {})

    def put(self, key, new):
        self.oss.put_object(key, new["body"], headers=self.headers(new))

    def begin(self, key, new):
        return self.oss.init_multipart_upload(key, headers=self.headers(new)).upload_id

    def part(self, key, upload, body):
        return self.oss.upload_part(key, upload, 3, body).etag

    def complete(self, key, upload, etag):
        self.oss.complete_multipart_upload(key, upload, [oss2.models.PartInfo(3, etag)])

    def copy(self, source, key, new):
        replace = {"x-oss-metadata-directive": "REPLACE", "x-oss-tagging-directive": "Replace"}
        self.oss.copy_object(self.oss.bucket_name, source, key, headers=replace | self.headers(new))

    def tag(self, key, value):
        rule = oss2.models.TaggingRule()
        rule.add("t", value)
        self.oss.put_object_tagging(key, oss2.models.Tagging(rule))

    def read(self, key):
        try:
            got = self.oss.get_object(key)
        except oss2.exceptions.ServerError as error:
            return error.code
        body = got.read()
        assert got.server_crc == crc64(body)
        return {
            "body": body,
            "note": got.headers["x-oss-meta-note"],
            "tag": self.oss.get_object_tagging(key).tag_set.tagging_rule["t"],
            "class": got.headers["x-oss-storage-class"],
            "encrypted": "x-oss-server-side-encryption" in got.headers,
        }

    def sizes(self):
        return [(one.key, one.size) for one in oss2.ObjectIterator(self.oss, max_keys=2)]


@pytest.mark.parametrize("versioning", [False, True], ids=["plain", "versioned"])
def test_operations_in_random_dialects_agree_with_one_model(store, s3, bucket, seeded_random, versioning):
    if versioning:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    clients = [InS3(s3, bucket)] * 2 + [InOss(oss_bucket(store, bucket, signature=one)) for one in SIGNATURES]
    pick, model = seeded_random.choice, {}
    for step in range(STEPS):
        key, other = seeded_random.sample(KEYS, 2)
        new = {"body": seeded_random.randbytes(pick([0, 1, 5_000, 200_000])), "note": f"n{step}", "tag": f"t{step}"}
        new |= {"class": pick(list(CLASSES)), "encrypted": pick([False, True])}
        match action := pick(["put", "put", "upload", "copy", "tag", "delete", "delete all"]):
            case "upload":
                upload = pick(clients).begin(key, new)
                pick(clients).complete(key, upload, pick(clients).part(key, upload, new["body"]))
                model[key] = new
            case "copy" if other in model:
                pick(clients).copy(other, key, new)
                model[key] = new | {"body": model[other]["body"]}
            case "tag" if key in model:
                pick(clients).tag(key, new["tag"])
                model[key]["tag"] = new["tag"]
            case "delete":
                pick(clients).delete(key)
                model.pop(key, None)
            case "delete all":
                pick(clients).delete_all([key, other])
                model = {name: kept for name, kept in model.items() if name not in (key, other)}
            case _:
                pick(clients).put(key, new)
                model[key] = new
        assert pick(clients).read(key) == model.get(key, "NoSuchKey"), (step, action)
        assert pick(clients).sizes() == sorted((name, len(kept["body"])) for name, kept in model.items()), step
