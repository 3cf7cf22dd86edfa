"""A bucket with object lock, and the dates of retentions."""

from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta

import pytest
from botocore.client import BaseClient

from .deployment import Deployment

DAY = timedelta(days=1)


def in_days(days: int) -> datetime:
    """Returns the time `days` from now, in whole seconds. Some date formats cannot express fractions of a second."""
    return (datetime.now(UTC) + days * DAY).replace(microsecond=0)


def delete_locked_bucket(s3: BaseClient, name: str) -> None:
    """Deletes a bucket whose locks can all be lifted."""
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=name):
        for entry in page.get("Versions", []):
            version = {"Bucket": name, "Key": entry["Key"], "VersionId": entry["VersionId"]}
            s3.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
            s3.delete_object(**version, BypassGovernanceRetention=True)
        for entry in page.get("DeleteMarkers", []):
            s3.delete_object(Bucket=name, Key=entry["Key"], VersionId=entry["VersionId"])
    s3.delete_bucket(Bucket=name)


@pytest.fixture
def bucket_with_lock(store: Deployment, s3: BaseClient, bucket_names: Callable[..., str]) -> Iterator[str]:
    """A bucket with object lock. It is deleted after the test, unless it holds a version in compliance mode."""
    name = bucket_names("locks")
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    yield name
    compliance = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=name):
        for entry in page.get("Versions", []):
            head = s3.head_object(Bucket=name, Key=entry["Key"], VersionId=entry["VersionId"])
            compliance.append(head.get("ObjectLockMode") == "COMPLIANCE")
    if not any(compliance):
        delete_locked_bucket(store.s3(retries=3), name)
