"""Records the contents of a bucket as one value. Tests compare the values before and after a request, to show that the
request changed nothing."""

import hashlib

from botocore.exceptions import ClientError

BUCKET_SETTINGS = (
    "bucket_policy",
    "bucket_acl",
    "bucket_cors",
    "bucket_encryption",
    "bucket_request_payment",
    "bucket_lifecycle_configuration",
    "bucket_replication",
    "bucket_tagging",
    "bucket_versioning",
    "bucket_website",
    "object_lock_configuration",
    "public_access_block",
)
OBJECT_SETTINGS = ("object_acl", "object_tagging", "object_retention", "object_legal_hold")
# Headers that can differ between two responses although the object is unchanged.
VOLATILE = {"date", "x-amz-request-id", "x-amz-id-2", "connection", "server", "keep-alive"}


def bucket_fingerprint(s3, bucket):
    """Returns all objects of a bucket with bytes and headers, its versions, and its uploads with their parts."""
    return {
        "objects": {key: object_fingerprint(s3, bucket, key) for key in keys_of(s3, bucket)},
        "versions": versions_of(s3, bucket),
        "delete markers": s3.list_object_versions(Bucket=bucket).get("DeleteMarkers", []),
        "uploads": uploads_of(s3, bucket),
    }


def whole_fingerprint(s3, bucket):
    """Returns `bucket_fingerprint`, the bucket's configurations, and the tags, ACLs and locks of its objects."""
    settings = {name: setting(s3, name, Bucket=bucket) for name in BUCKET_SETTINGS}
    settings["logging"] = s3.get_bucket_logging(Bucket=bucket).get("LoggingEnabled")
    settings["inventories"] = s3.list_bucket_inventory_configurations(Bucket=bucket).get("InventoryConfigurationList")
    objects = [
        setting(s3, name, Bucket=bucket, Key=version[0], VersionId=version[1])
        for version in versions_of(s3, bucket)
        for name in OBJECT_SETTINGS
    ]
    return {**bucket_fingerprint(s3, bucket), "settings": settings, "settings of objects": objects}


def setting(s3, name, **at):
    """Returns the fields of a setting, or the error code if it cannot be read."""
    try:
        answer = getattr(s3, f"get_{name}")(**at)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return {field: value for field, value in answer.items() if field != "ResponseMetadata"}


def keys_of(s3, bucket):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def object_fingerprint(s3, bucket, key):
    """Returns a pair: the digest of an object's bytes, and the response headers without the VOLATILE ones."""
    answer = s3.get_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")
    headers = answer["ResponseMetadata"]["HTTPHeaders"]
    kept = {name: value for name, value in headers.items() if name not in VOLATILE}
    return hashlib.sha256(answer["Body"].read()).hexdigest(), kept


def versions_of(s3, bucket):
    answer = s3.list_object_versions(Bucket=bucket)
    return [
        (v["Key"], v["VersionId"], v["IsLatest"], v["ETag"], v["Size"], v["LastModified"])
        for v in answer.get("Versions", [])
    ]


def uploads_of(s3, bucket):
    found = s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])
    return {(upload["Key"], upload["UploadId"]): parts_of(s3, bucket, upload) for upload in found}


def parts_of(s3, bucket, upload):
    answer = s3.list_parts(Bucket=bucket, Key=upload["Key"], UploadId=upload["UploadId"])
    return [(part["PartNumber"], part["ETag"], part["Size"], part["LastModified"]) for part in answer.get("Parts", [])]


def buckets_of(s3):
    return sorted(bucket["Name"] for bucket in s3.list_buckets()["Buckets"])
