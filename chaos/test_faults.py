"""Killed processes and wiped directories. Acknowledged objects must survive; an unreadable object gives an error, never
wrong bytes."""

import hashlib
import itertools
import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness.deployment import Server
from harness.disks import disk_states, empty, mount, unmount, wait_for_active_disks
from harness.load import (
    SIZES,
    Load,
    assert_all_read,
    assert_right_or_503,
    body_of,
    create_bucket,
    create_filled_bucket,
    put_all,
    put_when_possible,
    wrong_or_missing,
)
from harness.processes import cairn_binary, root_environment, run
from harness.raw_http import connect, read_response
from harness.signing import UNSIGNED, plain
from harness.waiting import TooLate, wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(900),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]


@pytest.mark.alone
def test_killing_all_processes_at_once_loses_no_acknowledged_object(own_cluster):
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    for turn in range(3):
        load = Load(cluster, bucket, prefix=f"turn-{turn}")
        with load:
            wait_until(lambda: load.count() >= 60, "60 writes are acknowledged")
            cluster.kill_everything()
        expected |= load.acknowledged
        cluster.start()
        assert_all_read(cluster, bucket, expected)
    put_all(cluster, bucket, [("after", 300_000)])


@pytest.mark.alone
def test_killing_a_server_under_load_loses_no_acknowledged_object(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    for turn in range(3):
        load = Load(server, bucket, prefix=f"turn-{turn}")
        with load:
            wait_until(lambda: load.count() >= 60, "60 writes are acknowledged")
            server.kill()
        expected |= load.acknowledged
        server.start()
        assert_all_read(server, bucket, expected)


def test_two_dead_storage_nodes_of_six_do_no_harm_and_three_cause_503(own_cluster):
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    nodes = cluster.processes("storage")
    cluster.kill_processes(nodes[:2])
    assert_all_read(cluster, bucket, expected)
    expected |= put_when_possible(cluster, bucket, [(f"two-down/{n}", SIZES[n % len(SIZES)]) for n in range(20)])
    assert_all_read(cluster, bucket, expected)

    cluster.kill_processes(nodes[2:3])
    assert_right_or_503(cluster, bucket, expected)

    cluster.start_processes(nodes[:3])
    wait_until(lambda: not wrong_or_missing(cluster, bucket, expected), "everything reads again")
    put_when_possible(cluster, bucket, [("after", 300_000)])


@pytest.mark.alone
def test_writes_resume_after_a_leader_dies(own_cluster):
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    with Load(cluster, bucket, prefix="leaders", sizes=(100, 30_000)) as load:
        wait_until(lambda: load.count() >= 20, "20 writes are acknowledged")
        leaders = cluster.leaders()
        assert leaders, cluster.admin.status()
        cluster.kill_processes(leaders[:1])  # one of three nodes, so every shard keeps a majority
        killed = time.monotonic()
        wait_until(lambda: load.acknowledged_after(killed + 0.5), "a write is acknowledged")
        wait_until_every_shard_takes_writes(cluster, bucket)
    expected |= load.acknowledged
    assert_all_read(cluster, bucket, expected)
    cluster.start_processes(leaders[:1])
    with Load(cluster, bucket, prefix="again", sizes=(100,)) as load:
        wait_until(lambda: load.count() >= 20, "20 writes are acknowledged")
    expected |= load.acknowledged
    assert_all_read(cluster, bucket, expected)


def wait_until_every_shard_takes_writes(cluster, bucket):
    """Waits until all shards accept writes. To reach every shard, this function writes to many new buckets, because
    buckets are spread over the shards."""

    def attempt():
        try:
            for _ in range(12):
                put_all(cluster, create_bucket(cluster), [("object", 100)])
            return True
        except ClientError:
            return False

    wait_until(attempt, "every shard takes writes")


def test_two_wiped_storage_nodes_of_six_lose_no_object(own_cluster):
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    victims = cluster.processes("storage")[1:3]
    cluster.kill_processes(victims)
    for process in victims:
        for directory in process["data"]:
            empty(Path(directory))
    cluster.start_processes(victims, ready=False)
    wait_until(lambda: all(cluster.admin_of(victim).serving() for victim in victims), "the wiped nodes serve")
    assert_all_read(cluster, bucket, expected)
    expected |= put_when_possible(cluster, bucket, [(f"after/{n}", SIZES[n % len(SIZES)]) for n in range(10)])
    assert_all_read(cluster, bucket, expected)


def wait_for_members(server, given_up=()):
    """Waits until the server has replaced lost metadata members. The root shard must then have three members.
    `given_up` lists the ids of nodes that must not be among them."""

    def is_complete():
        members = {member["node"] for member in server.admin.status()["shards"][0]["members"]}
        return len(members) == 3 and members.isdisjoint(given_up)

    wait_until(is_complete, "the metadata has three members")


def test_unmounted_disks_stay_untouched_and_are_used_again_when_they_return(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    aside = unmount([server.disks()[index] for index in (2, 4, 5)])
    server.start()
    wait_for_active_disks(server, 3)
    states = disk_states(server)
    assert [states[f"disk{number}"] for number in range(1, 7)] == ["active"] * 2 + ["missing", "active"] + ["missing"] * 2
    assert all(not any(disk.iterdir()) for disk in aside), "the server wrote to a directory whose disk is not mounted"
    assert "disk3 is empty, and disk 3 is missing" in server.logs()
    assert_right_or_503(server, bucket, expected)
    assert server.stop() == 0
    mount(aside)
    server.start()
    wait_for_active_disks(server, 6)
    assert set(disk_states(server).values()) == {"active"} and len(disk_states(server)) == 6
    assert_all_read(server, bucket, expected)
    assert server.admin.status()["groups"]["impaired"] == 0


def test_an_empty_directory_replaces_a_disk_that_was_removed_by_command(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    lost = unmount(server.disks()[:1])
    server.start()
    remove = [cairn_binary(), "admin", "disk", "remove", "--endpoint", server.admin.url]
    assert run([*remove, "2"], root_environment(), check=False).returncode != 0, "disk 2 is in use"
    run([*remove, "1"], root_environment())
    assert server.stop() == 0
    server.start()
    wait_for_active_disks(server, 6)
    assert disk_states(server) == {f"disk{number}": "active" for number in range(1, 7)}
    wait_for_members(server, given_up=[1])
    assert_all_read(server, bucket, expected)
    assert server.stop() == 0
    mount(lost)
    server.start()
    assert "was removed by command" in server.logs()
    assert_all_read(server, bucket, expected)


def test_metadata_members_dropped_by_a_recovery_never_rejoin(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    aside = unmount(server.disks()[:2])
    assert server.start_or_recover(), "started without recovery, though two of three members are missing"
    expected |= put_when_possible(server, bucket, [(f"alone/{number}", 100) for number in range(20)])
    assert server.stop() == 0
    mount(aside)
    server.start()
    wait_for_active_disks(server, 6)
    assert_all_read(server, bucket, expected)
    put_all(server, bucket, [("after", 300_000)])
    wait_for_members(server, given_up=[1, 2])
    assert set(disk_states(server).values()) == {"active"}


def test_a_server_loses_no_object_if_any_two_of_its_six_disks_are_wiped(own_server, work_directory):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    # Three of the six disks hold the metadata. If two of these three are wiped, a manual recovery is needed.
    recovered = []
    for first, second in itertools.combinations(range(6), 2):
        copy = copy_server(server, work_directory / f"wiped-{first + 1}-{second + 1}")
        for index in (first, second):
            empty(copy.disks()[index])
        try:
            if copy.start_or_recover():
                recovered.append((first + 1, second + 1))
            wait_for_active_disks(copy, 4)
            assert_all_read(copy, bucket, expected)
            put_when_possible(copy, bucket, [("after", 300_000)])
        except AssertionError as error:
            raise AssertionError(f"disks {first + 1} and {second + 1} wiped: {error}\n{copy.logs()}") from error
        finally:
            copy.close()
            shutil.rmtree(copy.directory, ignore_errors=True)
    print(f"recovered by hand: {recovered}")
    assert len(recovered) <= 3, "only the loss of two metadata members needs a recovery"


def copy_server(server, directory):
    """Copies the data directories of a stopped server, and returns a new `Server` that uses the copies."""
    copy = Server(directory)
    for disk in server.disks():
        copy_directory(disk, directory / disk.name)
    return copy


def copy_directory(source, target):
    """Copies a directory and keeps the holes of its sparse files."""
    run(["cp", "-a", "--sparse=auto", source, target])


@pytest.mark.alone
def test_a_graceful_stop_finishes_every_accepted_request(own_server):
    server = own_server.start()
    bucket = create_bucket(server)
    for turn in range(3):
        with ThreadPoolExecutor(8) as pool:
            writers = [pool.submit(write_until_refused, server, bucket, f"turn-{turn}/{number}") for number in range(8)]
            keys_before = len(server.s3().list_objects_v2(Bucket=bucket).get("Contents", []))
            wait_until(lambda: key_count(server, bucket) > keys_before + 10, "10 writes are acknowledged")
            assert server.stop() == 0
            written = {name: digest for writer in writers for name, digest in writer.result().items()}
        server.start()
        assert_all_read(server, bucket, written)


def key_count(store, bucket):
    """Returns the number of keys in a bucket, counting no further than 1,000."""
    return store.s3().list_objects_v2(Bucket=bucket)["KeyCount"]


def write_until_refused(server, bucket, prefix):
    """Writes until the server accepts no more requests. Every PUT that got `100 Continue` must end with 200."""
    written = {}
    for number in itertools.count():
        name = f"{prefix}/{number}"
        body = body_of(name, 400_000)
        headers = [("x-amz-content-sha256", UNSIGNED), ("Expect", "100-continue")]
        request = server.signer().sign(plain("PUT", f"/{bucket}/{name}", server.host, headers=headers, body=body))
        try:
            connection = connect(server.address)
            connection.sendall(request.head_bytes())
            accepted = connection.recv(25) == b"HTTP/1.1 100 Continue\r\n\r\n"
        except OSError:
            accepted = False
        if not accepted:
            return written
        connection.sendall(body)
        answer = read_response(connection, "PUT")
        connection.close()
        assert answer.status == 200, answer
        written[name] = hashlib.sha256(body).hexdigest()


def test_metadata_nodes_with_wiped_disks_do_not_form_a_new_cluster(own_cluster):
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    cluster.stop()
    kept = {}
    for process in cluster.processes("metadata"):
        for directory in map(Path, process["data"]):
            kept[directory] = directory.with_name(directory.name + "-aside")
            directory.rename(kept[directory])
            directory.mkdir()
    cluster.launch()
    with pytest.raises(TooLate):
        wait_until(
            lambda: cluster.reload() and any(cluster.admin_of(p).ready() for p in cluster.processes("metadata")),
            "ready",
            10,
        )
    if cluster.daemon.running():
        cluster.stop()
    for directory, aside in kept.items():
        shutil.rmtree(directory)
        aside.rename(directory)
    cluster.start()
    assert_all_read(cluster, bucket, expected)
