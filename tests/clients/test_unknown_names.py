"""Requests with unknown headers and parameters. A newer SDK, a cache or a web page might add them."""

import os

import pytest

from harness.checksums import checksum, header
from harness.raw_http import send
from harness.signing import plain
from harness.telemetry import metrics


def ask(store, method, path, query=(), headers=(), body=b""):
    """Sends a signed request; returns the answer."""
    return send(store.address, store.signer().sign(plain(method, path, store.host, query, headers, body)))


def test_an_unknown_header_is_ignored(store, s3, bucket):
    body = b"stored"
    newer = [("x-amz-tomorrow", "1"), ("x-amz-checksum-blake3", "AAAA")]
    with_a_known_sum = [*newer, (header("CRC32"), checksum("CRC32", body))]
    assert ask(store, "PUT", f"/{bucket}/key", headers=with_a_known_sum, body=body).status == 200
    assert s3.get_object(Bucket=bucket, Key="key")["Body"].read() == body
    answer = ask(store, "PUT", f"/{bucket}/key", headers=newer, body=b"checked by nobody")
    assert (answer.status, answer.error_code()) == (400, "InvalidRequest"), answer
    assert s3.get_object(Bucket=bucket, Key="key")["Body"].read() == body


@pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs a server of its own")
@pytest.mark.slow
def test_an_unknown_header_is_counted_each_time_and_logged_once(own_server):
    server = own_server.start()
    for name in ("x-amz-tomorrow", "x-amz-tomorrow", "x-amz-next-year", "x-amz-tomorrow", "x-other"):
        assert ask(server, "GET", "/", headers=[(name, "private value")]).status == 200
    assert metrics(server)["cairn_s3_ignored_headers_total"] == 4
    assert server.stop() == 0
    log = server.daemon.log_path.read_text()
    assert [log.count(text) for text in ("x-amz-tomorrow", "x-amz-next-year", "private value")] == [1, 1, 0]


@pytest.mark.parametrize(
    "name",
    [
        "x-amz-if-tomorrow",
        "x-amz-object-lock-tomorrow",
        "x-amz-object-lock-event-hold",
        "x-amz-server-side-encryption-tomorrow",
        "x-amz-copy-source-tomorrow",
    ],
)
def test_an_unknown_header_that_may_protect_data_is_refused(store, s3, bucket, name):
    answer = ask(store, "PUT", f"/{bucket}/key", headers=[(name, "1")], body=b"unprotected")
    assert (answer.status, answer.error_code()) == (501, "NotImplemented"), answer
    assert answer.xml().findtext("Header") == name
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_an_unknown_parameter_of_a_read_is_ignored(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=b"found")
    for query in ([("v", "1")], [("v", "1"), ("v", "2")], [("tomorrow", None)]):
        answer = ask(store, "GET", f"/{bucket}/key", query)
        assert (answer.status, answer.body) == (200, b"found"), answer
        assert ask(store, "HEAD", f"/{bucket}/key", query).status == 200
    listing = ask(store, "GET", f"/{bucket}", [("v", "1"), ("prefix", "k")])
    assert [entry.text for entry in listing.xml().iter("Key")] == ["key"]
    for path in (f"/{bucket}", "/"):
        assert ask(store, "GET", path, [("tomorrow", None)]).status == 501, "a bare name is a sub-resource"


def test_a_write_with_an_unknown_parameter_does_nothing(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=b"kept")
    for query in ([("tomorrow", None)], [("tomorrow", "1")], [("x-id", "DeleteObjectTomorrow")]):
        for method in ("DELETE", "PUT"):
            answer = ask(store, method, f"/{bucket}/key", query)
            assert (answer.status, answer.error_code()) == (501, "NotImplemented"), answer
    assert s3.get_object(Bucket=bucket, Key="key")["Body"].read() == b"kept"


def test_an_unsupported_operation_gets_501_and_is_not_mistaken_for_another(store):
    for query in ([("x-id", "ListDirectoryBuckets")], [("max-directory-buckets", "7")]):
        answer = ask(store, "GET", "/", query)
        assert (answer.status, answer.error_code()) == (501, "NotImplemented"), answer
    assert ask(store, "GET", "/", [("x-id", "ListBuckets")]).status == 200
