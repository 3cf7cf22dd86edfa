"""A greedy or slow client must not take away connections or memory that others need. Refusals appear in the log."""

import base64
import hashlib
import http.client
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import KINDS
from harness.files import pattern
from harness.raw_http import Request, connect, send
from harness.signing import plain
from harness.waiting import DEADLINE_SECONDS, wait_until

CONNECTIONS = 16  # the smallest limit that a server accepts
DOCUMENT_BYTES = 2 * 1024 * 1024  # the longest DeleteObjects document
DOWNLOADS = 40
DOWNLOAD_BYTES = 24 * 1024 * 1024  # more than the socket buffers and the gateway can hold for a paused download
PAUSE_SECONDS = 15


def announce_document(server, bucket):
    """Starts an anonymous DeleteObjects request with a large Content-Length, and sends only the first byte of the body.
    Returns the connection."""
    md5 = base64.b64encode(hashlib.md5(b"").digest()).decode()
    headers = [("Host", server.host), ("Content-MD5", md5), ("Content-Length", str(DOCUMENT_BYTES))]
    connection = connect(server.address)
    connection.sendall(Request("POST", f"/{bucket}", query=[("delete", None)], headers=headers).head_bytes() + b"<")
    return connection


def test_clients_that_send_documents_slowly_do_not_block_others(store, s3, bucket):
    connections = [announce_document(store, bucket) for _ in range(100)]
    try:
        # Once the server has answered this request, it has also read the earlier ones.
        s3.head_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="a", Body=b"a")
        assert "Errors" not in s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a"}]})
    finally:
        for connection in connections:
            connection.close()


@pytest.mark.slow
def test_idle_connections_are_closed_to_admit_new_ones(own_server):
    own_server.extra = ["--connections-max", str(CONNECTIONS)]
    server = own_server.start()
    idle = [connect(server.address) for _ in range(3 * CONNECTIONS)]
    half_a_head = [connect(server.address) for _ in range(CONNECTIONS)]
    for connection in half_a_head:
        connection.sendall(b"GET / HTTP/1.1\r\nx-slow: ")
    try:
        for number in range(2 * CONNECTIONS):
            answer = send(server.address, server.signer().sign(plain("GET", "/", server.host)))
            assert answer.status == 200, (number, answer)
    finally:
        for connection in idle + half_a_head:
            connection.close()


def test_stalled_anonymous_requests_do_not_block_new_connections(own_server):
    # The stalled requests never time out, so the server must close their connections to admit new ones.
    own_server.extra = ["--connections-max", str(CONNECTIONS), "--upload-timeout", "1h", "--idle-timeout", "1h"]
    server = own_server.start()
    server.s3().create_bucket(Bucket="photos")
    length = [("Host", server.host), ("Content-Length", "1")]
    form = ("Content-Type", "application/x-www-form-urlencoded")
    page = ("Content-Type", "multipart/form-data; boundary=b")
    md5 = ("Content-MD5", base64.b64encode(hashlib.md5(b"").digest()).decode())
    heads = [
        Request("POST", "/", headers=[*length, form]),
        Request("POST", "/photos", headers=[*length, page]),
        Request("POST", "/photos", query=[("delete", None)], headers=[*length, md5]),
    ]
    strangers = [connect(server.address) for _ in range(CONNECTIONS)]
    for number, connection in enumerate(strangers):
        connection.sendall(heads[number % len(heads)].head_bytes())
    try:
        for number in range(2 * CONNECTIONS):
            answer = send(server.address, server.signer().sign(plain("GET", "/", server.host)))
            assert answer.status == 200, (number, answer)
    finally:
        for connection in strangers:
            connection.close()


def test_a_refused_request_is_logged_on_one_line_without_its_signature(own_server):
    server = own_server.start()
    server.s3().create_bucket(Bucket="photos")
    server.secret_key = "not the secret of this key"
    url = server.s3().generate_presigned_url("get_object", Params={"Bucket": "photos", "Key": "a b"})
    signature = re.search("Signature=([^&]+)", url).group(1)
    target = url.removeprefix(server.endpoint)
    answer = send(server.address, Request("GET", target, headers=[("Host", server.host)]))
    assert answer.status == 403
    request_id = answer.header("x-amz-request-id")
    wait_until(lambda: request_id in server.logs(), "the refusal is logged")
    (line,) = [line for line in server.logs().splitlines() if request_id in line]
    for part in ("SignatureDoesNotMatch", "GET", "photos", "a b", server.access_key, "127.0.0.1"):
        assert part in line, line
    assert signature not in server.logs()


def begin_download(store, target):
    """Starts a download and reads one byte of the body. The receive buffer is small, so the server soon has to wait."""
    connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * 1024)
    connection.settimeout(DEADLINE_SECONDS)
    connection.connect(store.address)
    connection.sendall(Request("GET", target, headers=[("Host", store.host)]).head_bytes())
    response = http.client.HTTPResponse(connection, method="GET")
    response.begin()
    assert response.status == 200 and len(response.read(1)) == 1
    return connection, response


@pytest.mark.heavy
@pytest.mark.timeout(300)
@pytest.mark.parametrize("store", [kind for kind in KINDS if kind == "cluster"], indirect=True, scope="session")
@pytest.mark.alone
def test_paused_downloads_finish_and_do_not_disturb_other_requests(store, s3, bucket):
    body = pattern(DOWNLOAD_BYTES, 1)
    s3.put_object(Bucket=bucket, Key="film", Body=body)
    url = s3.generate_presigned_url("get_object", Params={"Bucket": bucket, "Key": "film"})
    downloads = [begin_download(store, url.removeprefix(store.endpoint)) for _ in range(DOWNLOADS)]
    end = time.monotonic() + PAUSE_SECONDS
    while time.monotonic() < end:
        s3.put_object(Bucket=bucket, Key="meanwhile", Body=body[: 1024 * 1024])
        status = store.admin.status()
        assert all(disk["state"] == "active" for disk in status["disks"]), status["disks"]
    assert store.admin.status()["degraded_versions"] == 0, "a disk was wrongly treated as down"

    def finish(download):
        connection, response = download
        with connection:
            rest = response.read()
        return len(rest), hashlib.md5(rest).hexdigest()

    with ThreadPoolExecutor(DOWNLOADS) as pool:
        ends = set(pool.map(finish, downloads))
    assert ends == {(DOWNLOAD_BYTES - 1, hashlib.md5(body[1:]).hexdigest())}
