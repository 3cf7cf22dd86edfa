"""Sets replication rules, and replicates between two accounts of one store."""

import json

from botocore.client import BaseClient

from .accounts import new_account, new_bucket_name
from .deployment import Deployment
from .regions import administer
from .waiting import wait_until

ROLE = "arn:aws:iam::123456789012:role/replication"
ON, OFF = {"Status": "Enabled"}, {"Status": "Disabled"}
KMS_OBJECTS = {"SourceSelectionCriteria": {"SseKmsEncryptedObjects": ON}}


def create_versioned(s3: BaseClient, name: str) -> str:
    s3.create_bucket(Bucket=name)
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration=ON)
    return name


def rule(destination: str, priority: int = 1, region: str = "", to: dict | None = None, **elements: object) -> dict:
    """Returns a rule in S3's newer schema, which has `Filter` and `Priority`. `to` adds elements to `Destination`."""
    return {
        "ID": f"rule {priority}",
        "Priority": priority,
        "Status": "Enabled",
        "Filter": {},
        "DeleteMarkerReplication": OFF,
        "Destination": {"Bucket": f"arn:aws:s3:{region}::{destination}", **(to or {})},
        **elements,
    }


def set_rules(s3: BaseClient, bucket: str, *rules: dict) -> None:
    s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration={"Role": ROLE, "Rules": list(rules)})


class Pair:
    """A source bucket and a destination bucket of two new accounts in one store."""

    def __init__(self, store: Deployment) -> None:
        self.store, self.sender, self.receiver = store, new_account(store), new_account(store)
        self.source_s3, self.destination_s3 = self.sender.client(store), self.receiver.client(store)
        self.source = create_versioned(self.source_s3, new_bucket_name())
        self.destination = create_versioned(self.destination_s3, new_bucket_name())

    def allow(self, *actions: str, prefix: str = "") -> None:
        statement = {
            "Effect": "Allow",
            "Principal": {"AWS": f"arn:aws:iam::{self.sender.account_id}:root"},
            "Action": list(actions),
            "Resource": f"arn:aws:s3:::{self.destination}/{prefix}*",
        }
        self.destination_s3.put_bucket_policy(Bucket=self.destination, Policy=json.dumps({"Statement": [statement]}))

    def replicate(self, **elements: object) -> None:
        set_rules(self.source_s3, self.source, rule(self.destination, **elements))

    def put(self, key: str, **options: object) -> None:
        self.source_s3.put_object(Bucket=self.source, Key=key, Body=key.encode(), **options)

    def wait_for_replica(self, key: str) -> None:
        def keys() -> list[str]:
            return [version["Key"] for version in self.replicas().get("Versions", [])]

        wait_until(lambda: key in keys(), f"{key} arrives")

    def replicas(self) -> dict:
        return self.destination_s3.list_object_versions(Bucket=self.destination)

    def owner_of(self, key: str) -> str:
        return next(version["Owner"]["ID"] for version in self.replicas()["Versions"] if version["Key"] == key)


def wait_for_failures(store: Deployment, bucket: str, **expected: str) -> None:
    """Waits until `replication failures` lists exactly the object keys in `expected`, each with the given reason."""

    def reasons() -> dict[str, str]:
        failures = administer(store, "replication", "failures", bucket)["failures"]
        return {failure["key"]: failure["reason"] for failure in failures}

    wait_until(lambda: reasons() == expected, f"the failures are {expected}")
