"""Compares two buckets with boto3 alone, as a second opinion on `cairn migrate verify`."""

import hashlib
from collections import defaultdict
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

from botocore.client import BaseClient

from .deployment import Deployment

HEADERS = ("ContentType", "CacheControl", "ContentDisposition", "ContentEncoding", "ContentLanguage", "ExpiresString")

Contents = dict[str, list[dict]]
"""The versions of each key, newest first."""


def stored_only(store: Deployment, value: str = "true") -> BaseClient:
    """Returns a client whose ListObjectVersions never asks a source. Unless `value` is `visible`, it shows hidden
    copies too."""
    s3 = store.s3()
    s3.meta.events.register("before-call.s3.ListObjectVersions", asking_no_source(value))
    return s3


def asking_no_source(value: str) -> Callable[..., None]:
    return lambda params, **_: params["headers"].update({"cairn-stored-only": value})


def listed_versions(store: Deployment, bucket: str, prefix: str = "") -> Contents:
    """Returns the facts that a listing shows. The keys come without the prefix. A migrating bucket shows only the
    versions that have arrived, so that a comparison with its source proves a copy."""
    s3, kinds, contents = stored_only(store, "visible"), [], defaultdict(list)

    # boto3 puts versions and delete markers into two lists. Only the XML shows their order.
    def note_order(response_dict: dict, **_: object) -> None:
        tags = (element.tag.rpartition("}")[2] for element in ElementTree.fromstring(response_dict["body"]))
        kinds[:] = [tag for tag in tags if tag in ("Version", "DeleteMarker")]

    s3.meta.events.register("before-parse.s3.ListObjectVersions", note_order)
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, Prefix=prefix):
        entries = {kind: iter(page.get(f"{kind}s", [])) for kind in set(kinds)}
        for kind in kinds:
            entry = next(entries[kind])
            version = {"id": entry["VersionId"], "time": entry["LastModified"], "marker": kind == "DeleteMarker"}
            if kind == "Version":
                version |= {"etag": entry["ETag"], "size": entry["Size"], "class": entry.get("StorageClass")}
            contents[entry["Key"].removeprefix(prefix)].append(version)
    return dict(contents)


def contents_of(store: Deployment, bucket: str, prefix: str = "") -> Contents:
    """Reads every version by its id. The keys come without the prefix."""
    s3, contents = store.s3(), listed_versions(store, bucket, prefix)

    def read_key(key: str) -> None:
        for version in contents[key]:
            if not version["marker"]:
                version |= read_version(s3, Bucket=bucket, Key=prefix + key, VersionId=version["id"])

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(read_key, contents))
    return contents


def read_version(s3: BaseClient, **version: str) -> dict:
    found = s3.get_object(**version)
    return {
        "body": hashlib.sha256(found["Body"].read()).hexdigest(),
        "headers": {name: found[name] for name in HEADERS if name in found},
        "metadata": {name.lower(): value for name, value in found["Metadata"].items()},
        "tags": {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(**version)["TagSet"]},
        "retention": (found.get("ObjectLockMode"), found.get("ObjectLockRetainUntilDate")),
        "hold": found.get("ObjectLockLegalHoldStatus") == "ON",
    }


def differences(source: Contents, copy: Contents, ignore: Collection[str] = ()) -> list[str]:
    """Returns a line for each difference. `ignore` names facts, such as "id"."""
    lines = []
    for key in sorted(source.keys() | copy.keys()):
        theirs, ours = source.get(key, []), copy.get(key, [])
        if len(theirs) != len(ours):
            lines.append(f"{key}: versions {[one['id'] for one in theirs]} != {[one['id'] for one in ours]}")
            continue
        for one, other in zip(theirs, ours, strict=True):
            names = [name for name in one | other if name not in ignore and one.get(name) != other.get(name)]
            lines += [f"{key} {one['id']}: {name} {one.get(name)} != {other.get(name)}" for name in names]
    return lines
