"""Deletes on a tier with versioning. MinIO is real, and a proxy imitates Google and a key with few rights."""

import re
from contextlib import closing
from dataclasses import replace

import pytest

from harness.fault_proxy import FaultProxy, error
from harness.foreign_stores import new_bucket
from harness.google_storage import GoogleStorage
from harness.load import body_of
from harness.tiers import add_tier, wait_for_counts

KEYS = ["a", "b", "c"]


class Tier:
    """A server that has moved `KEYS` to a bucket of `minio`, which it reaches through `front`."""

    def __init__(self, server, minio, front, *, versioned):
        server.disk_count = 1
        self.server, self.remote = server.start(), minio.s3()
        self.bucket = new_bucket(minio, versioned=versioned)
        add_tier(server, "cold", front.endpoint, self.bucket, "--keep-deleted", "0s")
        server.admin.command("class", "set", "GLACIER_IR", "--tier", "cold")
        server.s3().create_bucket(Bucket="photos")
        for key in KEYS:
            server.s3().put_object(Bucket="photos", Key=key, Body=body_of(key, 200_000), StorageClass="GLACIER_IR")
        wait_for_counts(server, "cold", versions=len(KEYS))

    def set_versioning(self, status):
        self.remote.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": status})

    def delete_all(self):
        self.server.s3().delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in KEYS]})

    def run_job(self):
        self.server.admin.command("job", "run", "tiers", "--wait", check=False)

    def names(self, kind):
        """Returns the names of the `Versions` or `DeleteMarkers` that belong to versions."""
        entries = self.remote.list_object_versions(Bucket=self.bucket).get(kind, [])
        return [entry["Key"] for entry in entries if re.search("/cold/[0-9a-f]{32}$", entry["Key"])]

    def assert_emptied(self):
        wait_for_counts(self.server, "cold", versions=0, unused=0)
        assert (self.names("Versions"), self.names("DeleteMarkers")) == ([], [])


@pytest.fixture
def proxy(minio):
    with closing(FaultProxy(minio)) as started:
        yield started


def lists_versions(request):
    return "versions" in request.query


@pytest.mark.parametrize("may_list", [True, False])
def test_deletes_free_the_bytes_after_versioning_was_suspended(own_server, minio, proxy, may_list):
    if not may_list:
        proxy.refuse(403, "AccessDenied", lists_versions)
    tier = Tier(own_server, minio, proxy, versioned=True)
    # A repeated upload leaves two versions.
    name = tier.names("Versions")[0]
    body = tier.remote.get_object(Bucket=tier.bucket, Key=name)["Body"].read()
    tier.remote.put_object(Bucket=tier.bucket, Key=name, Body=body)
    tier.set_versioning("Suspended")
    tier.delete_all()
    tier.assert_emptied()


def test_a_key_without_rights_for_versions_adds_one_marker_at_most(own_server, minio, proxy):
    denial = proxy.refuse(403, "AccessDenied", lambda request: lists_versions(request) or "versionId" in request.query)
    tier = Tier(own_server, minio, proxy, versioned=False)
    tier.set_versioning("Enabled")
    tier.delete_all()
    for _ in range(4):
        tier.run_job()
    unnamed = [request.key for request in proxy.seen() if request.method == "DELETE" and not request.query]
    assert [unnamed.count(name) for name in tier.names("DeleteMarkers")] == [1] * len(KEYS)
    assert "s3:DeleteObjectVersion" in own_server.admin.command("job", "list").stdout.decode()
    denial.remove()
    tier.assert_emptied()


def test_the_comparison_finds_the_versions_that_an_earlier_delete_has_only_hidden(own_server, minio):
    tier = Tier(own_server, minio, minio, versioned=True)
    names = tier.names("Versions")
    tier.delete_all()
    tier.assert_emptied()
    for name in names:
        tier.remote.put_object(Bucket=tier.bucket, Key=name, Body=b"paid for")
    tier.set_versioning("Suspended")
    for name in names:
        tier.remote.delete_object(Bucket=tier.bucket, Key=name)
    assert tier.names("Versions") == names
    tier.run_job()
    tier.assert_emptied()


class WritableGoogle(GoogleStorage):
    """Adds writes. A DELETE without a generation keeps the bytes as an old generation, and names no marker."""

    def ask_store(self, request):
        if request.method == "GET" or not request.key:
            return super().ask_store(request)
        if wanted := request.query.get("generation"):
            found = [one for one in self.generations(request.bucket, request.key) if str(one["Generation"]) == wanted]
            if not found:
                return error(404, "NoSuchKey")
            target = f"{request.target.partition('?')[0]}?versionId={found[0]['VersionId']}"
            request = self.signed_again(replace(request, target=target))
        answer = FaultProxy.ask_store(self, request)
        answer.headers = {name: value for name, value in answer.headers.items() if not name.startswith("x-amz-")}
        return answer


def test_a_tier_at_google_deletes_by_generation(own_server, minio):
    with closing(WritableGoogle(minio)) as google:
        tier = Tier(own_server, minio, google, versioned=True)
        tier.delete_all()
        tier.assert_emptied()
