"""Fills the source of a migration, and looks at the copies."""

import os
from collections.abc import Container, Iterable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

from botocore.client import BaseClient

from .bucket_comparison import stored_only
from .deployment import Deployment
from .foreign_stores import new_bucket
from .lifecycle import entries_of
from .waiting import wait_until

MIB = 1 << 20


def put_in_parts(s3: BaseClient, bucket: str, key: str, sizes: dict[int, int], **options: str) -> bytes:
    """Uploads parts with these numbers and sizes, and returns the whole body."""
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **options)["UploadId"]
    algorithm = {name: value for name, value in options.items() if name == "ChecksumAlgorithm"}
    names = ["ETag", *(f"Checksum{name}" for name in algorithm.values())]
    bodies, parts = {number: os.urandom(size) for number, size in sizes.items()}, []
    for number, body in bodies.items():
        answer = s3.upload_part(**upload, **algorithm, PartNumber=number, Body=body)
        parts.append({"PartNumber": number} | {name: answer[name] for name in names})
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    return b"".join(bodies.values())


def without_checksums(store: Deployment) -> BaseClient:
    """Returns a client whose objects have only their ETag as evidence."""
    return store.s3(request_checksum_calculation="when_required")


def reasons(line: dict) -> dict[str, str]:
    """Returns the failures in a migration's status, by key."""
    return {failure["key"]: failure["reason"] for failure in line["failures"]}


def filled(store: Deployment, keys: Iterable[str], bucket: str | None = None, body: bytes = b"body") -> str:
    """Writes the keys into a new bucket, or into `bucket`. Returns the bucket."""
    bucket, s3 = bucket or new_bucket(store), store.s3()
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket=bucket, Key=key, Body=body), keys))
    return bucket


def arrived(store: Deployment, bucket: str) -> list[str]:
    """Returns the keys that have a version in Cairn. This listing never asks the source."""
    return [entry["Key"] for entry in entries_of(stored_only(store), bucket)]


def put_versions(store: Deployment, bucket: str, *keys: str) -> dict[str, str | None]:
    s3 = store.s3()
    return {key: s3.put_object(Bucket=bucket, Key=key, Body=b"12345678").get("VersionId") for key in keys}


def purge(store: Deployment, bucket: str, keys: Container[str]) -> None:
    """Deletes every version of the keys."""
    s3 = store.s3()
    versions = s3.list_object_versions(Bucket=bucket).get("Versions", [])
    doomed = [{"Key": one["Key"], "VersionId": one["VersionId"]} for one in versions if one["Key"] in keys]
    s3.delete_objects(Bucket=bucket, Delete={"Objects": doomed})


def current_objects(store: Deployment, bucket: str) -> dict[str, bytes]:
    s3 = store.s3()
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def outlast_clock_doubt() -> None:
    """Cairn knows the source's clock only from `Date` headers, which have whole seconds."""
    end = datetime.now(UTC) + timedelta(seconds=2.1)
    wait_until(lambda: datetime.now(UTC) > end, "the next write is later by both clocks")
