"""Connections: keep-alive, early refusals, Expect, chunked bodies, slow senders."""

import socket
import time

import pytest

from harness.raw_http import Response, connect, read_response, send, send_bytes
from harness.signing import UNSIGNED, plain

UNSIGNED_HEADER = ("x-amz-content-sha256", UNSIGNED)
SLOW_SECONDS_MAX = 150


def read_response_head(connection):
    """Reads the status line and the headers of the next response, but not its body."""
    data = b""
    while b"\r\n\r\n" not in data:
        piece = connection.recv(1)
        if not piece:
            break
        data += piece
    return data


def put_with_expect(store, bucket, signer, body, key="object"):
    """Returns a signed PUT that waits for `100 Continue` before it sends the body."""
    headers = [UNSIGNED_HEADER, ("Expect", "100-continue")]
    return signer.sign(plain("PUT", f"/{bucket}/{key}", store.host, headers=headers, body=body))


def test_an_authorised_put_gets_100_continue(store, s3, bucket):
    request = put_with_expect(store, bucket, store.signer(), b"0123456789")
    with connect(store.address) as connection:
        connection.sendall(request.head_bytes())
        assert read_response_head(connection).startswith(b"HTTP/1.1 100 Continue\r\n")
        connection.sendall(request.body)
        assert read_response(connection, "PUT").status == 200
    assert s3.get_object(Bucket=bucket, Key="object")["Body"].read() == b"0123456789"


REFUSED = {
    "wrong secret": (lambda store: store.signer(secret_key="wrong" * 8), "object", 403, "SignatureDoesNotMatch"),
    "unknown key": (lambda store: store.signer(access_key="AKNOSUCHKEY000000000"), "object", 403, "InvalidAccessKeyId"),
    "long key": (lambda store: store.signer(), "k" * 1025, 400, "KeyTooLongError"),
}


@pytest.mark.parametrize("name", REFUSED)
def test_a_refused_put_gets_its_error_without_100_continue(store, s3, bucket, name):
    signer, key, status, code = REFUSED[name]
    request = put_with_expect(store, bucket, signer(store), b"x" * 100_000, key)
    with connect(store.address) as connection:
        connection.sendall(request.head_bytes())
        head = read_response_head(connection)
        assert head.startswith(f"HTTP/1.1 {status} ".encode()), head
        rest = b""
        length = int(
            next(line for line in head.lower().split(b"\r\n") if line.startswith(b"content-length:")).split(b":")[1]
        )
        while len(rest) < length:
            rest += connection.recv(length - len(rest))
    assert Response(status, [], rest).error_code() == code
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_a_connection_serves_many_requests(store, s3, bucket):
    with connect(store.address) as connection:
        for number in range(20):
            put = store.signer().sign(plain("PUT", f"/{bucket}/{number}", store.host, body=str(number).encode()))
            connection.sendall(put.to_bytes())
            assert read_response(connection, "PUT").status == 200
            get = store.signer().sign(plain("GET", f"/{bucket}/{number}", store.host))
            connection.sendall(get.to_bytes())
            assert read_response(connection, "GET").body == str(number).encode()
            missing = store.signer().sign(plain("HEAD", f"/{bucket}/missing", store.host))
            connection.sendall(missing.to_bytes())
            assert read_response(connection, "HEAD").status == 404


def chunked(body, size):
    """Encodes a body with HTTP/1.1 chunked transfer encoding (not aws-chunked)."""
    pieces = [body[start : start + size] for start in range(0, len(body), size)]
    return b"".join(f"{len(piece):x}\r\n".encode() + piece + b"\r\n" for piece in pieces) + b"0\r\n\r\n"


@pytest.mark.parametrize("size", [0, 10, 300_000])
def test_a_chunked_put_needs_no_length(store, s3, bucket, size):
    body = b"c" * size
    request = plain("PUT", f"/{bucket}/object", store.host, headers=[UNSIGNED_HEADER]).without_header("Content-Length")
    signed = store.signer().sign(request).with_headers(("Transfer-Encoding", "chunked"))
    answer = send_bytes(store.address, signed.head_bytes() + chunked(body, 7_000), "PUT")
    assert answer.status == 200, answer
    assert s3.get_object(Bucket=bucket, Key="object")["Body"].read() == body


def test_create_bucket_without_a_body_needs_no_content_length(store, s3, bucket_names):
    name = bucket_names()
    request = plain("PUT", f"/{name}", store.host).without_header("Content-Length")
    assert send(store.address, store.signer().sign(request)).status == 200
    s3.delete_bucket(Bucket=name)


def test_a_client_that_goes_away_stores_nothing(store, s3, bucket):
    request = store.signer().sign(
        plain("PUT", f"/{bucket}/object", store.host, headers=[UNSIGNED_HEADER], body=b"x" * 2_000_000)
    )
    for cut in (0, 1, 500_000, 1_999_999):
        with connect(store.address) as connection:
            connection.sendall(request.head_bytes() + request.body[:cut])
    send(store.address, store.signer().sign(plain("GET", f"/{bucket}", store.host)))
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_request_ids_are_all_different(store, bucket):
    seen = set()
    for _ in range(50):
        answer = send(store.address, store.signer().sign(plain("HEAD", f"/{bucket}", store.host)))
        seen.add(answer.header("x-amz-request-id"))
    assert len(seen) == 50


def send_slowly(connection, data, each):
    """Sends one byte every `each` seconds until the server gives up; returns the seconds it took."""
    started = time.monotonic()
    connection.settimeout(each)
    for byte in data:
        if time.monotonic() - started > SLOW_SECONDS_MAX:
            raise AssertionError(f"still open after {SLOW_SECONDS_MAX} s")
        try:
            connection.sendall(bytes([byte]))
            connection.recv(65536)  # an answer, or nothing if the server has closed the connection
        except socket.timeout:
            continue
        except (BrokenPipeError, ConnectionResetError):
            pass
        return time.monotonic() - started
    raise AssertionError("the server never gave up")


@pytest.mark.heavy
@pytest.mark.timeout(400)
def test_a_client_that_sends_headers_too_slowly_is_disconnected(store, bucket):
    request = store.signer().sign(plain("GET", f"/{bucket}", store.host))
    with connect(store.address) as connection:
        send_slowly(connection, request.head_bytes()[:-2] + b"x-slow: " + b"s" * 4000, each=1)


@pytest.mark.heavy
@pytest.mark.timeout(400)
def test_an_upload_that_stalls_is_ended_and_stores_nothing(store, s3, bucket):
    request = store.signer().sign(
        plain("PUT", f"/{bucket}/object", store.host, headers=[UNSIGNED_HEADER], body=b"x" * 100_000)
    )
    with connect(store.address) as connection:
        connection.sendall(request.head_bytes() + request.body[:50_000])
        connection.settimeout(SLOW_SECONDS_MAX)
        data = connection.recv(65536)
    assert not data or data.startswith(b"HTTP/1.1 400 "), data
    assert b"RequestTimeout" in data or not data
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)
