"""Deletes on a tier with versioning. MinIO is real, and a proxy imitates Google and a key with few rights."""

from contextlib import closing
from dataclasses import replace

import pytest

from harness.fault_proxy import FaultProxy, error
from harness.google_storage import GoogleStorage
from harness.versioned_tier import KEYS, Tier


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
