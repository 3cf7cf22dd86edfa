"""Buckets and their listings through Alibaba's Python SDKs."""

import alibabacloud_oss_v2 as v2
import oss2
import pytest
import requests

from harness.accounts import new_account
from harness.deployment import DOMAIN, OSS_DOMAIN
from harness.oss_clients import SIGNATURES, oss_bucket, oss_refused, oss_service, oss_v2


@pytest.mark.parametrize("signature", SIGNATURES)
def test_buckets_are_created_described_listed_and_deleted(store, bucket_names, signature):
    prefix = bucket_names()
    first, second = (oss_bucket(store, f"{prefix}-{n}", signature=signature) for n in "ab")
    first.create_bucket("public-read", oss2.models.BucketCreateConfig("IA", "LRS"))
    second.create_bucket()
    first.create_bucket()
    with oss_refused(409, "BucketAlreadyExists"):
        oss_bucket(store, first.bucket_name, new_account(store)).create_bucket()
    with oss_refused(409, "BucketAlreadyExists"):
        second.create_bucket(input=oss2.models.BucketCreateConfig("IA"))
    info = first.get_bucket_info()
    assert (info.name, info.storage_class, info.acl.grant) == (first.bucket_name, "IA", "public-read")
    assert info.location == first.get_bucket_location().location == f"oss-{store.region}"
    assert (info.versioning_status, info.bucket_encryption_rule.sse_algorithm) == (None, None)
    listed = oss2.BucketIterator(oss_service(store, signature=signature), prefix=prefix, max_keys=1)
    assert [(one.name, one.storage_class, one.extranet_endpoint) for one in listed] == [
        (first.bucket_name, "IA", store.host),
        (second.bucket_name, "Standard", store.host),
    ]
    assert [one.delete_bucket().status for one in (first, second)] == [204, 204]
    with oss_refused(404, "NoSuchBucket"):
        first.get_bucket_info()


def test_the_statistics_count_objects_uploads_and_classes(oss):
    oss.put_object("a", b"1")
    oss.put_object("b", b"22", headers={"x-oss-storage-class": "IA"})
    oss.upload_part("c", oss.init_multipart_upload("c").upload_id, 1, b"4444")
    stat = oss.get_bucket_stat()
    assert (stat.storage_size_in_bytes, stat.object_count, stat.multi_part_upload_count) == (7, 2, 1)
    assert (stat.standard_storage, stat.infrequent_access_storage) == (1, 2)


@pytest.mark.parametrize("signature", SIGNATURES)
def test_listings_have_pages_of_a_hundred_keys(store, bucket, signature):
    oss, keys = oss_bucket(store, bucket, signature=signature), [f"d{n % 2}/{n:03}" for n in range(101)]
    etag = [oss.put_object(key, b"x").etag for key in keys][0]
    page = oss_v2(store).list_objects(v2.ListObjectsRequest(bucket=bucket))
    assert (len(page.contents), page.is_truncated, page.next_marker) == (100, True, sorted(keys)[99])
    for entries in (oss2.ObjectIterator(oss), oss2.ObjectIteratorV2(oss, fetch_owner=True)):
        shown = [(entry.key, entry.type, entry.storage_class, entry.etag) for entry in entries]
        assert shown == [(key, "Normal", "Standard", etag) for key in sorted(keys)]
    assert oss.list_objects_v2(delimiter="/").prefix_list == ["d0/", "d1/"]


@pytest.mark.parametrize("signature", SIGNATURES)
def test_versions_are_listed_read_and_deleted(store, s3, bucket, signature):
    oss = oss_bucket(store, bucket, signature=signature)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old, new = (oss.put_object("d/k", body).versionid for body in (b"old", b"new"))
    marker = oss.delete_object("d/k")
    assert marker.delete_marker and oss.get_bucket_info().versioning_status == "Enabled"
    page = oss.list_object_versions(max_keys=2)
    assert [one.versionid for one in page.delete_marker + page.versions] == [marker.versionid, new]
    rest = oss.list_object_versions(key_marker=page.next_key_marker, versionid_marker=page.next_versionid_marker)
    assert [one.versionid for one in rest.versions] == [old]
    assert oss.get_object("d/k", params={"versionId": new}).read() == b"new"
    doomed = [oss2.models.BatchDeleteObjectVersion("d/k", one) for one in (marker.versionid, new)]
    oss.delete_object_versions(oss2.models.BatchDeleteObjectVersionList(doomed))
    assert oss.get_object("d/k").read() == b"old"
    oss.put_object("e", b"")
    assert oss.list_object_versions(delimiter="/", max_keys=1).next_key_marker == "d/"


def test_the_host_decides_the_dialect_of_an_anonymous_request(own_server):
    own_server.extra = ["--oss-domain", OSS_DOMAIN]
    own_server.start()
    oss = oss_bucket(own_server, "photos")
    oss.create_bucket("public-read")
    oss.put_object("k", b"x")
    for domain, header in [(OSS_DOMAIN, "x-oss-request-id"), (DOMAIN, "x-amz-request-id")]:
        got = requests.get(f"{own_server.endpoint}/k", headers={"Host": f"photos.{domain}"}, timeout=60)
        assert (got.content, [name for name in got.headers if name.endswith("-request-id")]) == (b"x", [header])
