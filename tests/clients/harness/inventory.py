"""Configures inventories, and reads their reports by the manifests."""

import csv
import gzip
import hashlib
import json
from dataclasses import dataclass
from urllib.parse import unquote_plus

from botocore.client import BaseClient

from .fingerprint import keys_of
from .waiting import wait_until


def configuration(name: str, destination: str, to: dict | tuple = (), **changes: object) -> dict:
    """Returns a daily inventory of all versions as CSV. `to` changes the fields of the destination."""
    return {
        "Id": name,
        "IsEnabled": True,
        "IncludedObjectVersions": "All",
        "Schedule": {"Frequency": "Daily"},
        "Destination": {"S3BucketDestination": {"Bucket": f"arn:aws:s3:::{destination}", "Format": "CSV", **dict(to)}},
        **changes,
    }


def put_inventory(s3: BaseClient, bucket: str, name: str, destination: str, **changes: object) -> dict:
    """Sets a `configuration`, and returns it."""
    wanted = configuration(name, destination, **changes)
    s3.put_bucket_inventory_configuration(Bucket=bucket, Id=name, InventoryConfiguration=wanted)
    return wanted


def all_fields(s3: BaseClient) -> list[str]:
    """Returns every optional field that the SDK knows."""
    return s3.meta.service_model.shape_for("InventoryOptionalField").enum


def allow_reports(s3: BaseClient, destination: str, source: str, equal: dict | tuple = ()) -> None:
    """Lets the reports about `source` into `destination`. `equal` has further condition keys with their values."""
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{destination}/*",
        "Condition": {
            "ArnLike": {"aws:SourceArn": f"arn:aws:s3:::{source}"},
            "StringEquals": {"s3:x-amz-acl": "bucket-owner-full-control", **dict(equal)},
        },
    }
    s3.put_bucket_policy(Bucket=destination, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


@dataclass
class Report:
    manifest: dict
    files: dict  # the bytes of each data file, by its key

    def columns(self) -> list[str]:
        return self.manifest["fileSchema"].split(", ")

    def rows(self) -> list[dict]:
        """Returns each row of a CSV report as a dictionary, with its key decoded."""
        lines = [line for body in self.files.values() for line in gzip.decompress(body).decode().splitlines()]
        rows = [dict(zip(self.columns(), cells, strict=True)) for cells in csv.reader(lines)]
        return [{**row, "Key": unquote_plus(row["Key"])} for row in rows]


def checksum_keys(s3: BaseClient, destination: str, folder: str) -> list[str]:
    """Returns one key for each complete report in a folder, from old to new."""
    return [key for key in keys_of(s3, destination) if key.startswith(f"{folder}/") and key.endswith(".checksum")]


def wait_for_report(s3: BaseClient, destination: str, folder: str) -> Report:
    """Returns the newest report in a folder, after checking all sizes and checksums."""

    def read(key: str) -> bytes:
        return s3.get_object(Bucket=destination, Key=key)["Body"].read()

    checksum = wait_until(lambda: checksum_keys(s3, destination, folder), f"a report is in {folder}")[-1]
    text = read(checksum.removesuffix("checksum") + "json")
    assert read(checksum).decode() == hashlib.md5(text).hexdigest()
    manifest = json.loads(text)
    files = {file["key"]: read(file["key"]) for file in manifest["files"]}
    found = [
        {"key": key, "size": len(body), "MD5checksum": hashlib.md5(body).hexdigest()} for key, body in files.items()
    ]
    assert found == manifest["files"]
    return Report(manifest, files)


def listed_versions(s3: BaseClient, bucket: str) -> list[tuple]:
    """Returns what ListObjectVersions shows, as tuples: the fixed columns of a report, then size, time, ETag, class."""
    return [
        (
            bucket,
            entry["Key"],
            None if entry["VersionId"] == "null" else entry["VersionId"],
            entry["IsLatest"],
            kind == "DeleteMarkers",
            entry.get("Size"),
            round(entry["LastModified"].timestamp() * 1000),
            entry.get("ETag", "").strip('"') or None,
            entry.get("StorageClass"),
        )
        for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
        for kind in ("Versions", "DeleteMarkers")
        for entry in page.get(kind, [])
    ]
