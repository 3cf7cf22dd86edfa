"""An operator drains, replaces and moves disks. What Cairn then calls safe must be safe."""

import json
import os
from pathlib import Path

import pytest

from harness import raw_http
from harness.deployment import configure
from harness.disks import disk_lines, disk_states, disks_without_metadata, unmount
from harness.healing import endangered_blobs, wait_until_healed
from harness.load import assert_all_read, body_of, create_bucket, create_filled_bucket, put_all
from harness.telemetry import MAINTENANCE, wait_for_health
from harness.waiting import wait_until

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


def test_a_disk_that_is_put_into_another_node_is_noticed_and_healed(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 7, 1
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    spare, host, dead = cluster.processes("storage")[4:]
    # A node takes the identity that most of its disks carry, and the host gets two of its own.
    own = [*host["data"], host["data"][0] + "-second"]
    configure(host, "data", json.dumps(own))
    cluster.restart(host["name"])
    wait_until(lambda: len(disk_lines(cluster)) == 8, "the host has two disks")
    spare, host, dead = cluster.processes("storage")[4:]
    # While the spare node is missing, the crowded places have nowhere to go.
    cluster.kill_processes([spare])
    wait_until(lambda: endangered_blobs(cluster), "the spare node is missing")
    cluster.kill_processes([host, dead])
    configure(host, "data", json.dumps(own + dead["data"]))
    cluster.start_processes([host], ready=False)
    moved = next(line for line in disk_lines(cluster).values() if line["directory"] == dead["data"][0])["disk"]

    def is_noticed():
        return any("share a node" in wait for wait in cluster.admin.heal_status().get("waits", []))

    wait_until(lambda: disk_lines(cluster)[moved]["node_name"] == host["name"], "the disk has moved")
    wait_until(is_noticed, "the status names the disks that share a node")
    assert endangered_blobs(cluster)
    wait_for_health(cluster.admin_of(cluster.process(host["name"])), MAINTENANCE, 412)
    wait_for_health(cluster.admin_of(cluster.processes("storage")[0]), MAINTENANCE, 412)
    cluster.start_processes([spare], ready=False)
    wait_until_healed(cluster)
    cluster.kill_processes([cluster.process(host["name"]), cluster.processes("storage")[0]])
    assert_all_read(cluster, bucket, expected)


def test_no_group_keeps_a_replaced_disk(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    directory = disks_without_metadata(server)[0]
    number = next(line["disk"] for line in disk_lines(server).values() if Path(line["directory"]) == directory)
    unmount([directory])
    server.admin.show("disk", "replace", str(number))
    wait_until_healed(server)
    assert server.admin.status()["groups"]["impaired"] == 0
    expected |= put_all(server, bucket, [("later", 300_000)])
    assert_all_read(server, bucket, expected)


def test_a_directory_below_the_mount_point_of_a_moved_disk_is_not_made_again(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 2, 1
    cluster = own_cluster.start()
    old, new = cluster.processes("storage")
    mount_point = cluster.directory / "mount"
    configure(old, "data", json.dumps([*old["data"], str(mount_point / "data")]))
    cluster.restart(old["name"])
    wait_until(lambda: disk_states(cluster).get("data") == "active", "the old node uses the disk")
    elsewhere = unmount([mount_point])[mount_point]
    wait_until(lambda: disk_states(cluster)["data"] == "missing", "the disk is missing")
    (log,) = (path for path in cluster.log_paths() if old["name"] in str(path))
    wait_until(lambda: "is missing: mount the disk" in log.read_text(), "the old node has closed the disk")
    configure(new, "data", json.dumps([*new["data"], str(elsewhere / "data")]))
    cluster.restart(new["name"])
    wait_until(lambda: "has moved away" in log.read_text() or any(mount_point.iterdir()), "the old node sees the move")
    assert not any(mount_point.iterdir())
