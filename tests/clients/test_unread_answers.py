"""Answers count against `document-memory` until they are sent. A client that does not read starves nobody."""

import base64
import hashlib
import http.client
import os
import re
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from harness.deployment import Server
from harness.processes import http_answer
from harness.raw_http import send
from harness.signing import plain
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = [
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs a server of its own"),
    pytest.mark.xdist_group("unread answers"),
]

MIB = 1024 * 1024
# Each quote is repeated as `&quot;`, so the answer has 12 MB. That is more than the buffers of a connection hold.
OVERLONG_KEYS = ['"' * 8000] * 250
LONG_KEYS = [f"{number:04}" + '"' * 1020 for number in range(1000)]


@pytest.fixture(scope="module")
def server(work_directory):
    """A server with the least memory for documents."""
    server = Server(work_directory / "unread", extra=["--document-memory", "18MiB"])
    server.disk_count = 1
    try:
        s3 = server.start().s3()
        for bucket in ("private", "long"):
            s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket="long", VersioningConfiguration={"Status": "Enabled"})
        yield server
    finally:
        server.close()


@pytest.fixture
def unread(server):
    """Returns a function that sends a request, reads only the head of its answer, and returns the answer."""
    with ExitStack() as connections:

        def ask(request):
            connection = connections.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.settimeout(DEADLINE_SECONDS)
            connection.connect(server.address)
            connection.sendall(request.to_bytes())
            answer = connections.enter_context(http.client.HTTPResponse(connection, method=request.method))
            answer.begin()
            return answer

        yield ask
    wait_until(lambda: not any(used(server).values()), "closed connections return their memory")


def used(server):
    """Returns the used memory for answers, by the name of its limit."""
    page = http_answer(f"{server.admin.url}/metrics")[1]
    return {name: float(size) for name, size in re.findall(r'cairn_limit_used{limit="(\w*answer_bytes)"} (\S+)', page)}


def delete(server, bucket, keys):
    body = ("<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in keys) + "</Delete>").encode()
    md5 = ("Content-MD5", base64.b64encode(hashlib.md5(body).digest()).decode())
    return plain("POST", f"/{bucket}", server.host, [("delete", None)], [md5], body)


def assert_broken_off(answer):
    with pytest.raises((http.client.IncompleteRead, ConnectionResetError)):
        answer.read()


@pytest.mark.slow
def test_an_unread_answer_to_a_stranger_holds_only_the_share_of_strangers(server, unread):
    first = unread(delete(server, "private", OVERLONG_KEYS))
    assert first.status == 200 and first.length > 12_000_000
    assert used(server) == {"anonymous_answer_bytes": MIB, "answer_bytes": 0}
    signed = send(server.address, server.signer().sign(delete(server, "private", OVERLONG_KEYS)))
    assert len(signed.xml().findall("Error")) == len(OVERLONG_KEYS)
    assert used(server)["anonymous_answer_bytes"] == MIB, "the signed request has not waited for the stranger"

    second = unread(delete(server, "private", OVERLONG_KEYS))
    assert_broken_off(first)
    assert second.read().count(b"<Error>") == len(OVERLONG_KEYS)


@pytest.mark.slow
def test_a_delete_and_a_listing_wait_for_the_memory_of_an_unread_answer_and_small_answers_do_not(server, unread):
    s3, sign = server.s3(), server.signer().sign
    first = unread(sign(delete(server, "private", OVERLONG_KEYS)))
    s3.put_object(Bucket="private", Key="small", Body=b"x" * 100_000)
    assert len(s3.get_object(Bucket="private", Key="small")["Body"].read()) == 100_000
    assert s3.list_objects_v2(Bucket="private")["KeyCount"] == 1
    assert len(s3.delete_objects(Bucket="private", Delete={"Objects": [{"Key": "small"}]})["Deleted"]) == 1
    assert used(server)["answer_bytes"] == 3 * MIB

    deleted = s3.delete_objects(Bucket="long", Delete={"Objects": [{"Key": key} for key in LONG_KEYS]})
    assert [entry["Key"] for entry in deleted["Deleted"]] == LONG_KEYS
    assert_broken_off(first)

    listing = unread(sign(plain("GET", "/long", server.host, [("versions", None)])))
    assert listing.length > 6_000_000 and used(server)["answer_bytes"] == 3 * MIB
    markers = s3.list_object_versions(Bucket="long")
    assert [entry["Key"] for entry in markers["DeleteMarkers"]] == LONG_KEYS and not markers["IsTruncated"]
    assert_broken_off(listing)


@pytest.mark.heavy
def test_clients_that_read_all_get_their_answers_although_memory_is_short(server):
    s3, keys = server.s3(), [f"{number:0200}" for number in range(1000)]
    s3.create_bucket(Bucket="busy")
    s3.put_bucket_versioning(Bucket="busy", VersioningConfiguration={"Status": "Enabled"})
    requests = [delete(server, "busy", keys), plain("GET", "/busy", server.host, [("versions", None)])]
    requests += [requests[1]] * 10 + [delete(server, "private", keys)] * 8
    assert send(server.address, server.signer().sign(requests.pop(0))).status == 200
    with ThreadPoolExecutor(len(requests)) as pool:
        answers = pool.map(lambda request: send(server.address, server.signer().sign(request)), requests)
        assert [answer.body.count(b"<Key>") for answer in answers] == [len(keys)] * len(requests)


def test_an_error_that_would_repeat_a_long_request_is_short(server):
    def refusal(length):
        answer = send(server.address, plain("GET", "/" + "&" * length, server.host))
        assert (answer.status, answer.error_code()) == (400, "InvalidBucketName")
        return answer

    assert refusal(100).xml().findtext("BucketName") == "&" * 100
    assert len(refusal(16_000).body) < 1024


@pytest.mark.heavy
def test_many_unread_answers_do_not_raise_the_resident_memory(server, unread):
    def resident():
        return int(re.search(r"VmRSS:\s*(\d+)", Path(f"/proc/{server.daemon.pid}/status").read_text())[1]) * 1024

    request = delete(server, "private", OVERLONG_KEYS)
    assert [unread(request).status for _ in range(4)] == [200] * 4
    before = resident()
    assert [unread(request).status for _ in range(12)] == [200] * 12
    assert resident() - before < 60 * MIB, "twelve more answers have 144 MB"
