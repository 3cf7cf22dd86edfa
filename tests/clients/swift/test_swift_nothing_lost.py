"""Requests of Swift that could destroy or open more than their sender asks for, or cost more than their size."""

import re
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import oss2
import pytest

from harness.bucket_policies import set_policy, statement
from harness.dialects import dialect_server
from harness.lifecycle import set_versioning
from harness.oci import bucket_path, oci_caller
from harness.oss_clients import oss_bucket
from harness.swift import sign_in

PARTS = [b"first ", b"second"]
WHOLE = b"".join(PARTS)
JSON = {"Accept": "application/json"}
WITH_SEGMENTS = {"multipart-manifest": "delete"}


@pytest.fixture
def segments(swift):
    holder = swift.new_container()
    paths = [f"{holder}/part/{number}" for number in range(len(PARTS))]
    for path, body in zip(paths, PARTS, strict=True):
        swift.store(path, body)
    return paths


def statuses(swift, paths):
    return [swift.head(path).status for path in paths]


def test_a_refused_delete_of_a_manifest_leaves_its_segments(tenant, swift, segments):
    path = f"{tenant.bucket}/large"
    swift.put_static(path, segments).expect(201)
    set_policy(tenant.s3, tenant.bucket, statement(tenant.bucket, "Deny", "*", "s3:DeleteObject"))
    swift.delete(path, JSON, **WITH_SEGMENTS).expect(403)
    assert swift.read(path) == WHOLE


def test_segments_stay_until_the_last_version_that_names_them_is_deleted(tenant, swift, segments):
    path = f"{tenant.bucket}/large"
    set_versioning(tenant.s3, tenant.bucket)
    old = swift.put_static(path, segments).expect(201).header("X-Object-Version-Id")
    new = swift.post(path, {"X-Object-Meta-Colour": "red"}).expect(202).header("X-Object-Version-Id")
    swift.delete(path, JSON, **WITH_SEGMENTS, **{"version-id": old}).expect(200)
    assert swift.read(path) == WHOLE
    swift.delete(path, JSON, **WITH_SEGMENTS).expect(200)
    assert swift.get(path, **{"version-id": new}).expect(200).body == WHOLE
    swift.delete(path, JSON, **WITH_SEGMENTS, **{"version-id": new}).expect(200)
    assert statuses(swift, segments) == [404, 404]


def test_an_object_that_has_replaced_a_segment_is_not_deleted_with_the_manifest(tenant, swift, segments):
    path = f"{tenant.bucket}/large"
    swift.put_static(path, segments).expect(201)
    swift.store(segments[0], b"unrelated")
    report = swift.delete(path, JSON, **WITH_SEGMENTS).expect(200).json()
    assert (report["Number Deleted"], report["Number Not Found"]) == (2, 1)
    assert statuses(swift, [path, *segments]) == [404, 200, 404]


@pytest.mark.parametrize("kind", ["static", "dynamic"])
def test_a_copy_onto_itself_joins_the_segments(tenant, swift, segments, kind):
    path = f"{tenant.bucket}/large"
    written = swift.put_static(path, segments) if kind == "static" else swift.put_dynamic(path, segments[0][:-1])
    written.expect(201)
    swift.put(path, headers={"X-Copy-From": path}).expect(201)
    for segment in segments:
        swift.delete(segment).expect(204)
    assert swift.read(path) == WHOLE


def test_the_segments_of_a_remaining_dynamic_version_stay(tenant, swift, segments):
    path = f"{tenant.bucket}/large"
    set_versioning(tenant.s3, tenant.bucket)
    old = swift.put_static(path, segments).expect(201).header("X-Object-Version-Id")
    swift.put_dynamic(path, segments[0][:-1]).expect(201)
    swift.delete(path, JSON, **WITH_SEGMENTS, **{"version-id": old}).expect(200)
    assert swift.read(path) == WHOLE


@pytest.mark.parametrize("kind", ["static", "dynamic"])
def test_a_symlink_names_no_segments_of_its_target(dialects, tenant, swift, segments, kind):
    path, link = f"{tenant.bucket}/large", f"{tenant.bucket}/link"
    written = swift.put_static(path, segments) if kind == "static" else swift.put_dynamic(path, segments[0][:-1])
    written.expect(201)
    oss_bucket(dialects, tenant.bucket, tenant.account).put_symlink("large", "link")
    assert swift.read(link) == WHOLE
    assert swift.head(link).header("X-Object-Manifest") is None
    assert swift.get(link, **{"multipart-manifest": "get"}).expect(200).json() == []
    swift.delete(link, JSON, **WITH_SEGMENTS).expect(200)
    swift.head(link).expect(404)
    assert swift.read(path) == WHOLE


def test_a_dynamic_manifest_that_has_lost_segments_is_not_copied(tenant, swift, segments):
    path, copy = f"{tenant.bucket}/large", f"{tenant.bucket}/copy"
    swift.put_dynamic(path, segments[0][:-1]).expect(201)
    swift.put(copy, headers={"X-Copy-From": path}, **{"multipart-manifest": "get"}).expect(201)
    assert swift.read(copy) == WHOLE
    swift.delete(segments[0]).expect(204)
    swift.put(copy, headers={"X-Copy-From": path}, **{"multipart-manifest": "get"}).expect(409)


def test_a_copy_onto_itself_through_oci_joins_the_segments(dialects, tenant, swift, segments):
    swift.put_static(f"{tenant.bucket}/large", segments).expect(201)
    oci = oci_caller(dialects, tenant.account)
    namespace = oci.namespace()
    copy = {
        "sourceObjectName": "large",
        "destinationRegion": "us-east-1",
        "destinationNamespace": namespace,
        "destinationBucket": tenant.bucket,
        "destinationObjectName": "large",
    }
    oci.call("POST", f"{bucket_path(namespace, tenant.bucket)}/actions/copyObject", copy).expect(202)
    swift.delete(segments[0]).expect(204)
    assert swift.read(f"{tenant.bucket}/large") == WHOLE


@pytest.mark.parametrize("way", ["policy", "acl"])
def test_writing_back_the_shown_acl_opens_nothing_more(tenant, swift, way):
    if way == "policy":
        set_policy(tenant.s3, tenant.bucket, statement(tenant.bucket, "Allow", "*", "s3:GetObject", "/www/*"))
    else:
        tenant.s3.put_bucket_acl(Bucket=tenant.bucket, ACL="public-read")
    shown = swift.head(tenant.bucket).header("X-Container-Read")
    assert shown
    swift.post(tenant.bucket, {"X-Container-Read": shown, "X-Container-Meta-Colour": "red"}).expect(204)
    swift.anonymous().get(f"{tenant.bucket}/file").expect(401)


def test_closing_a_private_container_keeps_the_referer_rules_of_its_links(dialects, tenant, swift):
    rules = oss2.models.BucketReferer(False, ["https://good.test"])
    oss_bucket(dialects, tenant.bucket, tenant.account).put_bucket_referer(rules)
    url = tenant.s3.generate_presigned_url("get_object", {"Bucket": tenant.bucket, "Key": "file"})
    swift.post(tenant.bucket, {"X-Container-Read": ""}).expect(204)
    assert urlopen(Request(url, headers={"Referer": "https://good.test"})).read() == b"text"
    with pytest.raises(HTTPError, match="403"):
        urlopen(Request(url, headers={"Referer": "https://other.test"}))


def test_a_refused_post_does_not_suspend_versioning(tenant, swift):
    set_versioning(tenant.s3, tenant.bucket)
    tenant.s3.put_public_access_block(Bucket=tenant.bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    swift.post(tenant.bucket, {"X-Versions-Enabled": "false", "X-Container-Read": ".r:*"}).expect(403)
    assert tenant.s3.get_bucket_versioning(Bucket=tenant.bucket)["Status"] == "Enabled"


def test_a_conditional_delete_that_cairn_lacks_deletes_nothing(tenant, swift):
    swift.delete(f"{tenant.bucket}/file", {"X-If-Delete-At": "1"}).expect(501)
    assert swift.read(f"{tenant.bucket}/file") == b"text"


def test_long_lists_in_a_manifest_and_many_folders_cost_little(tmp_path):
    with dialect_server(tmp_path) as server:
        swift = sign_in(server)
        container = swift.new_container()

        def peak_mib():
            status = Path(f"/proc/{server.daemon.pid}/status").read_text()
            return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) // 1024

        before = peak_mib()
        for body in (b"[" + b"{}," * 2_700_000 + b"{}]", b'[{"size_bytes": [' + b"0," * 4_000_000 + b"0]}]"):
            swift.put(f"{container}/large", body, **{"multipart-manifest": "put"}).expect(400)
        assert peak_mib() - before < 64
        swift.anonymous().put(f"{container}/large", b"[]", **{"multipart-manifest": "put"}).expect(401)

        for number in range(1_002):
            swift.store(f"{container}/{number:04}/file")
        swift.get(container, path="", end_marker="0002").expect(204)
        assert b"delimiter" in swift.get(container, path="").expect(400).body
