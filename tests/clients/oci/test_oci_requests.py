"""Raw requests to OCI's API: signatures, rights, public buckets and bad input."""

import time
from dataclasses import replace
from email.utils import formatdate

import pytest

from harness.identity import Tenant, allow
from harness.oci import ALWAYS_SIGNED, KeyPair, bucket_path, oci_caller


@pytest.fixture
def oci(dialects, tenant):
    return oci_caller(dialects, tenant.account)


@pytest.fixture
def path(oci, tenant):
    return bucket_path(oci.namespace(), tenant.bucket)


def anonymous(oci, method, path, body=b""):
    return oci.port.send(oci.port.request(method, path, body, {}, {}))


def test_only_a_complete_and_recent_signature_is_accepted(oci, path):
    def unsigned(headers=None):
        return oci.port.request("GET", f"{path}/o/file", b"", headers or {}, {})

    assert oci.port.send(oci.signed(unsigned())).expect(200).body == b"text"
    update = oci.request("POST", path, {"metadata": {"a": "1"}})
    for refused in (
        *(oci.signed(unsigned(), tuple(set(ALWAYS_SIGNED) - {name})) for name in ALWAYS_SIGNED),
        *(oci.signed(unsigned({"date": formatdate(time.time() + skew, usegmt=True)})) for skew in (-400, 400)),
        replace(oci, key=KeyPair()).signed(unsigned()),
        replace(oci.signed(unsigned()), method="DELETE"),
        replace(update, body=update.body.replace(b"1", b"2")),
        oci.request("POST", path, update.body),
        unsigned({"authorization": "Basic YTpi"}),
    ):
        assert oci.port.send(refused).expect(401).json()["code"] == "NotAuthenticated"
    assert oci.port.send(update).expect(200).json()["metadata"] == {"a": "1"}


def test_a_user_has_only_the_rights_of_the_policy(dialects, tenant, path):
    tenant.user("reader", allow("s3:GetObject", tenant.objects))
    reader = oci_caller(dialects, tenant.account, "reader")
    reader.call("GET", f"{path}/o/file").expect(200)
    for place in ("", "/o", "/objectversions", "/u", "/l"):
        assert reader.call("GET", path + place).expect(404).json()["code"] == "NotAuthorizedOrNotFound"
    for method, place, body in (
        ("PUT", "/o/new", b"text"),
        ("DELETE", "/o/file", b""),
        ("POST", "", {"publicAccessType": "ObjectRead"}),
        ("PUT", "/l", {"items": []}),
        ("POST", "/actions/renameObject", {"sourceName": "file", "newName": "new"}),
        ("POST", "/actions/updateObjectStorageTier", {"objectName": "file", "storageTier": "Archive"}),
    ):
        assert reader.call(method, path + place, body).expect(403).json()["code"] == "NotAuthorized"


def test_another_account_reaches_neither_the_buckets_nor_the_settings(dialects, oci, tenant, path):
    stranger = oci_caller(dialects, Tenant(dialects).account)
    stranger.call("GET", f"{path}/o/file").expect(404)
    stranger.call("GET", f"{bucket_path(stranger.namespace(), tenant.bucket)}/o/file").expect(404)
    stranger.call("GET", f"/n/{oci.namespace()}").expect(404)
    stranger.call("GET", f"/n/{oci.namespace()}/b", compartmentId=oci.tenancy).expect(404)
    stranger.call("POST", f"/n/{stranger.namespace()}/b", {"name": "mine", "compartmentId": oci.tenancy}).expect(400)
    stranger.call("GET", f"{path}/p").expect(404)


def test_a_public_bucket_answers_anonymous_reads(oci, path):
    for access, of_object, of_listing in (
        ("ObjectReadWithoutList", 200, 404),
        ("ObjectRead", 200, 200),
        ("NoPublicAccess", 404, 404),
    ):
        oci.call("POST", path, {"publicAccessType": access}).expect(200)
        anonymous(oci, "GET", f"{path}/o/file").expect(of_object)
        anonymous(oci, "GET", f"{path}/o").expect(of_listing)
        anonymous(oci, "PUT", f"{path}/o/new", b"text").expect(403)
    for place in ("/n", f"{path}/p"):
        anonymous(oci, "GET", place).expect(401)


def test_bad_input_gets_an_error_in_json(oci, path):
    commit = {"partsToCommit": [{"partNum": 70_000, "etag": "x"}]}
    nested = []
    for _ in range(300):
        nested = [nested]
    for status, answer in (
        (400, oci.call("POST", f"/n/{oci.namespace()}/b", {"name": "a b", "compartmentId": oci.tenancy})),
        (400, oci.call("POST", path, {"metadata": nested})),
        (413, oci.call("POST", path, {"kmsKeyId": "x" * 100_000})),
        (400, oci.call("POST", f"{path}/u", {"object": "a", "metadata": {"a": "b\r\nc: d"}})),
        (400, oci.call("POST", f"{path}/u", {"object": "a", "contentType": "b\r\nc: d"})),
        (400, oci.call("POST", f"{path}/u/a", commit, uploadId="1")),
        (400, oci.call("GET", f"{path}/o/{'x' * 1025}")),
        (400, oci.call("GET", f"{path}/o/a%00")),
        (400, oci.call("GET", f"{path}/o", limit=0)),
        (400, oci.call("GET", f"{path}/objectversions", page="?")),
        (400, oci.call("PUT", f"{path}/o/a", b"", {"opc-meta-a": "x" * 4001})),
        (400, oci.call("PUT", f"{path}/o/a", b"", {"storage-tier": "Warm"})),
        (416, oci.call("GET", f"{path}/o/file", b"", {"range": "bytes=9-"})),
        (404, oci.call("GET", "/workRequests/other")),
        (404, oci.call("GET", "/n/nobody/b/bucket")),
        (405, oci.call("PATCH", path)),
        (501, oci.call("POST", path, {"newField": 1})),
        (501, oci.call("PUT", f"{path}/o/a", b"", {"opc-new-header": "1"})),
        (501, oci.call("PUT", f"{path}/o/a", b"", versionId="1")),
        (501, oci.call("DELETE", f"{path}/o/file", b"", {"if-none-match": "*"})),
    ):
        assert set(answer.expect(status).json()) == {"code", "message"} and answer.header("opc-request-id")


def test_headers_of_s3_have_no_effect(oci, tenant, path):
    headers = {"x-amz-acl": "public-read", "x-amz-copy-source": f"{tenant.bucket}/file"}
    oci.call("PUT", f"{path}/o/new", b"own", headers).expect(200)
    assert oci.call("GET", f"{path}/o/new").body == b"own"
    anonymous(oci, "GET", f"{path}/o/new").expect(404)
