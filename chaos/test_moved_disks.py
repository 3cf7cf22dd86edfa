"""An operator drains, replaces and moves disks. What Cairn then calls safe must be safe."""

import os

import pytest

from harness import raw_http
from harness.load import body_of
from harness.waiting import wait_until
from test_disk_commands import disk_lines
from test_faults import create_bucket

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs disks that it can take away"),
]

MIB = 2**20


def test_a_put_that_outlasts_a_drain_and_a_removal_reads_back(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    bucket, body = create_bucket(server), body_of("slow", 40 * MIB)
    url = server.s3().generate_presigned_url("put_object", Params={"Bucket": bucket, "Key": "slow"})
    target = url.removeprefix(server.endpoint)
    with raw_http.connect(server.address) as connection:
        head = f"PUT {target} HTTP/1.1\r\nHost: {server.host}\r\nContent-Length: {len(body)}\r\n\r\n"
        sent = 20 * MIB
        connection.sendall(head.encode() + body[:sent])

        def while_sending(condition):
            def send_and_look():
                nonlocal sent
                connection.sendall(body[sent : sent + 16_384])
                sent += 16_384
                return condition()

            return send_and_look

        wait_until(while_sending(lambda: disk_lines(server)[1]["used_bytes"]), "disk 1 holds a staged blob")
        node = str(disk_lines(server)[1]["node"])
        for number in range(2, 6):
            (server.data / f"added{number}").mkdir()
            server.admin.show("disk", "add", node, server.data / f"added{number}")
        wait_until(while_sending(lambda: disk_lines(server).get(5, {}).get("places")), "the new disks have places")
        server.admin.show("disk", "drain", "1")
        is_drained = while_sending(lambda: b"can be removed" in server.admin.command("disk", "list").stdout)
        wait_until(is_drained, "disk 1 is drained")
        is_removed = while_sending(lambda: server.admin.command("disk", "remove", "1", check=False).returncode == 0)
        wait_until(is_removed, "disk 1 is removed")
        connection.sendall(body[sent:])
        assert raw_http.read_response(connection, "PUT").status == 200
    assert server.s3().get_object(Bucket=bucket, Key="slow")["Body"].read() == body
