"""Objects: bodies, metadata, conditions, ranges, copies, and bad input."""

import email
import socket
import time

import pytest

from harness.files import pattern
from harness.identity import allow, deny
from harness.raw_http import Request, read_response
from harness.swift import md5, sign_in

BODY = pattern(100_000, "swift")
META = "x-object-meta-"
PAST, FUTURE = "Wed, 01 Jan 2020 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"


@pytest.fixture
def container(swift):
    return swift.new_container()


@pytest.fixture
def path(swift, container):
    """An object with the bytes `BODY`."""
    swift.store(f"{container}/file", BODY, {"Content-Type": "image/png", f"{META}colour": "red", f"{META}size": "big"})
    return f"{container}/file"


def test_an_object_reads_back_with_its_headers(swift, container):
    sent = {"Content-Type": "a/b", "Content-Encoding": "gzip", "Content-Disposition": "inline"}
    put = swift.store(f"{container}/file", BODY, {**sent, f"{META}Snow": "☃ and  spaces", "ETag": md5(BODY)})
    assert put.header("ETag") == md5(BODY)
    for answer in (swift.head(f"{container}/file"), got := swift.get(f"{container}/file")):
        expected = sent | {"ETag": md5(BODY), "Content-Length": str(len(BODY)), "Accept-Ranges": "bytes"}
        assert {name: answer.expect(200).header(name) for name in expected} == expected
        assert answer.with_prefix(META) == {"snow": "☃ and  spaces"}
        assert abs(float(answer.header("X-Timestamp")) - time.time()) < 600 and answer.header("X-Trans-Id")
        assert answer.with_prefix("x-amz-") == {}
    assert got.body == BODY


def test_a_wrong_etag_stores_nothing(swift, container):
    for body in (b"small", BODY):
        for etag in (md5(b"other"), "no digest"):
            swift.put(f"{container}/file", body, {"ETag": etag}).expect(422)
    swift.head(f"{container}/file").expect(404)


def test_a_chunked_body_is_stored_and_a_missing_type_is_guessed(swift, container):
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in (BODY[:7], BODY[7:], b""))
    swift.store(f"{container}/page.html", chunks, {"Transfer-Encoding": "chunked"})
    got = swift.get(f"{container}/page.html")
    assert (got.body, got.header("Content-Type").partition(";")[0]) == (BODY, "text/html")


def test_a_post_replaces_the_metadata_and_keeps_the_bytes(swift, container, path):
    swift.post(path, {f"{META}shape": "round"}).expect(202)
    got = swift.get(path)
    assert (got.body, got.header("ETag"), got.header("Content-Type")) == (BODY, md5(BODY), "image/png")
    assert got.with_prefix(META) == {"shape": "round"}
    swift.post(path, {"Content-Type": "a/b"}).expect(202)
    assert swift.head(path).with_prefix(META) == {}
    assert swift.listing(container)[0]["content_type"] == "a/b"
    swift.post(f"{container}/absent", {}).expect(404)


def test_a_post_keeps_tags_encryption_and_class(tenant, swift):
    at = {"Bucket": tenant.bucket, "Key": "file"}
    tenant.s3.put_object(**at, Body=BODY, Tagging="a=b", ServerSideEncryption="aws:kms", StorageClass="STANDARD_IA")
    swift.post(f"{tenant.bucket}/file", {f"{META}mtime": "1"}).expect(202)
    got = tenant.s3.get_object(**at)
    assert (got["Metadata"], got["TagCount"], got["Body"].read()) == ({"mtime": "1"}, 1, BODY)
    assert (got.get("ServerSideEncryption"), got.get("StorageClass")) == ("aws:kms", "STANDARD_IA")


def test_conditions_decide_the_answer(swift, container, path):
    etag, changed = md5(BODY), swift.head(path).header("Last-Modified")
    for name, value, status in [
        ("If-Match", etag, 200),
        ("If-Match", f'"other", "{etag}"', 200),
        ("If-Match", "*", 200),
        ("If-Match", "other", 412),
        ("If-None-Match", etag, 304),
        ("If-None-Match", "*", 304),
        ("If-None-Match", "other", 200),
        ("If-Modified-Since", PAST, 200),
        ("If-Modified-Since", changed, 304),
        ("If-Unmodified-Since", changed, 200),
        ("If-Unmodified-Since", FUTURE, 200),
        ("If-Unmodified-Since", PAST, 412),
    ]:
        assert [swift.call(method, path, headers={name: value}).status for method in ("GET", "HEAD")] == [status] * 2
    assert swift.get(path, {"If-None-Match": etag}).header("ETag") == etag
    swift.put(path, b"new", {"If-None-Match": "*"}).expect(412)
    swift.put(path, b"new", {"If-None-Match": etag}).expect(400)
    swift.put(f"{container}/new", b"new", {"If-None-Match": "*"}).expect(201)
    assert swift.read(path) == BODY


def test_one_range_or_several_are_served(swift, path):
    for wanted, expected in {"0-0": BODY[:1], "99990-": BODY[-10:], "-5": BODY[-5:], "7-999999": BODY[7:]}.items():
        assert swift.get(path, {"Range": f"bytes={wanted}"}).expect(206).body == expected
    assert swift.get(path, {"Range": "bytes=100000-"}).expect(416).header("Content-Range") == "bytes */100000"
    assert swift.get(path, {"Range": "bytes=9-2"}).expect(200).body == BODY
    several = swift.get(path, {"Range": "bytes=0-9,50000-70000,200000-,-3"}).expect(206)
    message = email.message_from_bytes(
        f"Content-Type: {several.header('Content-Type')}\r\n\r\n".encode() + several.body
    )
    assert message.get_content_type() == "multipart/byteranges"
    assert [
        (one["Content-Range"], one["Content-Type"], one.get_payload(decode=True)) for one in message.get_payload()
    ] == [
        (f"bytes {first}-{last}/100000", "image/png", BODY[first : last + 1])
        for first, last in [(0, 9), (50_000, 70_000), (99_997, 99_999)]
    ]
    swift.get(path, {"Range": "bytes=" + ",".join(f"{2 * n}-{2 * n}" for n in range(51))}).expect(416)


@pytest.mark.parametrize("method", ["COPY", "PUT"])
def test_a_copy_merges_metadata_unless_it_is_fresh(swift, path, method):
    target = f"{swift.new_container()}/a copy"

    def copy(source, headers):
        if method == "COPY":
            return swift.call("COPY", source, headers={"Destination": "/" + target.replace(" ", "%20"), **headers})
        return swift.put(target, headers={"X-Copy-From": f"/{source}", **headers})

    answer = copy(path, {f"{META}colour": "blue"}).expect(201)
    assert (answer.header("ETag"), answer.header("X-Copied-From")) == (md5(BODY), path)
    got = swift.get(target)
    assert (got.body, got.header("Content-Type")) == (BODY, "image/png")
    assert got.with_prefix(META) == {"colour": "blue", "size": "big"}
    copy(path, {f"{META}shape": "round", "X-Fresh-Metadata": "true", "Content-Type": "a/b"}).expect(201)
    head = swift.head(target)
    assert (head.with_prefix(META), head.header("Content-Type")) == ({"shape": "round"}, "a/b")
    copy(f"{path}-absent", {}).expect(404)


def test_a_copy_needs_the_right_to_read_its_source(dialects, tenant):
    writer = sign_in(dialects, tenant.user("writer", allow("s3:*"), deny("s3:GetObject", f"{tenant.objects}file")))
    source, target = f"{tenant.bucket}/file", f"{tenant.bucket}/copy"
    writer.put(target, headers={"X-Copy-From": source}).expect(403)
    writer.call("COPY", source, headers={"Destination": target}).expect(403)
    writer.head(target).expect(404)


def test_a_delete_in_a_bucket_with_versioning_keeps_the_version(tenant, swift, container):
    swift.post(container, {"X-Versions-Enabled": "true"}).expect(204)
    version = swift.store(f"{container}/file", b"old").header("X-Object-Version-Id")
    swift.delete(f"{container}/file").expect(204)
    swift.get(f"{container}/file").expect(404)
    assert swift.get(f"{container}/file", **{"version-id": version}).expect(200).body == b"old"
    assert tenant.s3.get_object(Bucket=container, Key="file", VersionId=version)["Body"].read() == b"old"


def test_headers_of_s3_have_no_effect(tenant, swift, container):
    headers = {"x-amz-acl": "public-read", "x-amz-copy-source": f"/{tenant.bucket}/file", "x-amz-meta-a": "b"}
    swift.put(f"{container}/file", b"own", headers, acl=None).expect(201)
    swift.anonymous().get(f"{container}/file").expect(401)
    got = swift.get(f"{container}/file", tagging=None)
    assert (got.body, got.with_prefix(META)) == (b"own", {})


def test_features_that_are_left_out_get_501_and_change_nothing(swift, container, path):
    new = f"{container}/new"
    for answer in (
        swift.put(new, b"text", {"X-Delete-At": str(int(time.time()) + 1000)}),
        swift.put(new, b"text", {"X-Delete-After": "1000"}),
        swift.post(path, {"X-Delete-After": "1000"}),
        swift.delete(path, {"X-If-Delete-At": "2000000000"}),
        swift.post(container, {"X-Container-Meta-Quota-Bytes": "10"}),
        swift.put(new, b"", {"X-Symlink-Target": path}),
        swift.put(new, b"", **{"extract-archive": "tar"}),
        swift.post(container, {"X-Versions-Location": "old"}),
        swift.post(container, {"X-History-Location": "old"}),
        swift.post(container, {"X-Container-Meta-Web-Index": "index.html"}),
        swift.post(container, {"X-Container-Read": "team:alice"}),
        swift.post(container, {"X-Container-Write": "team:alice"}),
        swift.anonymous().call("POST", container, b"--x--\r\n", {"Content-Type": "multipart/form-data; boundary=x"}),
        swift.port.send(swift.port.request("POST", "/v3/auth/tokens", b"{}", {}, {})),
    ):
        answer.expect(501)
    assert swift.names(container) == ["file"]
    assert swift.head(path).with_prefix(META) == {"colour": "red", "size": "big"}


def test_bad_requests_get_the_statuses_of_swift(swift, container, path):
    def raw(method, tail, **headers):
        pairs = [("Host", swift.port.host), *swift.credentials.items(), *headers.items()]
        return swift.port.send(Request(method, f"{swift.path_of(container)}{tail}", headers=pairs))

    new = f"{container}/new"
    found = {
        "no length": raw("PUT", "/new"),
        "no UTF-8": raw("GET", "/%ff"),
        "NUL": raw("GET", "/a%00b"),
        "marker without UTF-8": raw("GET", "?marker=%ff"),
        "too large": raw("PUT", "/new", **{"Content-Length": str(6 << 40)}),
        "long name": swift.put(f"{container}/{'n' * 1025}"),
        "method": swift.call("LICK", path),
        "source without object": swift.put(new, headers={"X-Copy-From": container}),
        "copy with a body": swift.put(new, b"body", {"X-Copy-From": path}),
        "no destination": swift.call("COPY", path),
        "manifest without prefix": swift.put(new, headers={"X-Object-Manifest": container}),
    }
    assert {name: answer.status for name, answer in found.items()} == {
        "no length": 411,
        "no UTF-8": 412,
        "NUL": 412,
        "marker without UTF-8": 400,
        "too large": 413,
        "long name": 400,
        "method": 405,
        "source without object": 412,
        "copy with a body": 400,
        "no destination": 412,
        "manifest without prefix": 400,
    }
    assert swift.names(container) == ["file"]


def test_an_error_is_plain_text(swift, container):
    for answer in (swift.get(f"{container}/<script>"), swift.put("<script>"), swift.anonymous().get("<script>")):
        assert answer.header("Content-Type").startswith("text/plain") and b"<Error>" not in answer.body


def test_a_body_that_ends_early_stores_nothing(swift, container):
    headers = {**swift.credentials, "Content-Length": str(len(BODY))}
    request = swift.port.request("PUT", swift.path_of(f"{container}/file"), BODY[:-1], headers, {})
    with swift.port.connect() as connection:
        connection.sendall(request.to_bytes())
        connection.shutdown(socket.SHUT_WR)
        assert read_response(connection, "PUT").status in (400, 408, 499)
    swift.head(f"{container}/file").expect(404)


def test_a_refused_upload_is_not_asked_for_its_body(swift, container):
    headers = {"Expect": "100-continue", "Content-Length": "1000000"}
    with swift.port.connect() as connection:
        connection.sendall(swift.port.request("PUT", swift.path_of(f"{container}/file"), b"", headers, {}).to_bytes())
        assert connection.recv(12) == b"HTTP/1.1 401"
