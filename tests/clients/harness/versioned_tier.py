"""A server whose tier is a bucket of MinIO, with or without versioning."""

import re

from .deployment import Server
from .fault_proxy import FaultProxy
from .foreign_stores import Minio, new_bucket
from .load import body_of
from .tiers import add_tier, wait_for_counts

KEYS = ["a", "b", "c"]


class Tier:
    """A server that has moved `KEYS` to a bucket of `minio`, which it reaches through `front`."""

    def __init__(self, server: Server, minio: Minio, front: FaultProxy, *, versioned: bool) -> None:
        server.disk_count = 1
        self.server, self.remote = server.start(), minio.s3()
        self.bucket = new_bucket(minio, versioned=versioned)
        add_tier(server, "cold", front.endpoint, self.bucket, "--keep-deleted", "0s")
        server.admin.command("class", "set", "GLACIER_IR", "--tier", "cold")
        server.s3().create_bucket(Bucket="photos")
        for key in KEYS:
            server.s3().put_object(Bucket="photos", Key=key, Body=body_of(key, 200_000), StorageClass="GLACIER_IR")
        wait_for_counts(server, "cold", versions=len(KEYS))

    def set_versioning(self, status: str) -> None:
        self.remote.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": status})

    def delete_all(self) -> None:
        self.server.s3().delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in KEYS]})

    def run_job(self) -> None:
        self.server.admin.command("job", "run", "tiers", "--wait", check=False)

    def names(self, kind: str) -> list[str]:
        """Returns the names of the `Versions` or `DeleteMarkers` that belong to versions."""
        entries = self.remote.list_object_versions(Bucket=self.bucket).get(kind, [])
        return [entry["Key"] for entry in entries if re.search("/cold/[0-9a-f]{32}$", entry["Key"])]

    def assert_emptied(self) -> None:
        wait_for_counts(self.server, "cold", versions=0, unused=0)
        assert (self.names("Versions"), self.names("DeleteMarkers")) == ([], [])
