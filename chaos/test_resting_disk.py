"""What the status says about a disk that Cairn leaves alone, and when it may do so (docs/deploy/nas.md)."""

import contextlib
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.devices import MIB, Device
from harness.disks import unmount, wait_for_active_disks
from harness.load import assert_all_read, create_bucket, put_all
from harness.telemetry import metric_sum
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes"),
]

REST_SECONDS = 130  # a disk rests after 30 s without use, and the first passes of the jobs use it for about a minute
SPIN_UP_SECONDS = 10  # twice the wait that makes a busy disk slow


@pytest.fixture
def device(tmp_path):
    """Name this fixture before the server, so that the server stops first."""
    with contextlib.closing(Device(tmp_path / "device", "ext4", 2048 * MIB)) as device:
        yield device


def rests(server):
    time.sleep(1)
    return server.admin.status()["disks"][0]["unchecked_seconds"] > 0


def test_a_metric_gives_the_age_of_the_last_check(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    wait_until(lambda: rests(server), "the disk rests", 2 * REST_SECONDS)
    wait_until(lambda: metric_sum(server, "cairn_disk_unchecked_seconds") > 0, "the metric shows the rest")


def test_a_spin_up_is_no_problem_but_a_second_long_wait_is(device, own_server):
    own_server.disk_count, own_server.data = 1, device.path
    server = own_server.start()
    bucket = create_bucket(server)

    def problems_during_a_pause(prefix):
        found = []
        with ThreadPoolExecutor() as pool:
            with device.frozen():
                puts = [pool.submit(put_all, server, bucket, [(f"{prefix}/{size}", size)]) for size in (100, MIB)]
                for _ in range(SPIN_UP_SECONDS):
                    time.sleep(1)
                    found += server.admin.status()["problems"]
            assert_all_read(server, bucket, puts[0].result() | puts[1].result())
        return found + server.admin.status()["problems"]

    wait_until(lambda: rests(server), "the disk rests", 2 * REST_SECONDS)
    assert problems_during_a_pause("asleep") == []
    assert "disk_slow" in {problem["kind"] for problem in problems_during_a_pause("awake")}


def test_a_disk_with_a_hanging_write_never_rests(device, own_server):
    own_server.disk_count, own_server.data = 1, device.path
    server = own_server.start()
    bucket = create_bucket(server)
    put_all(server, bucket, [("first", MIB)])
    assert not rests(server)
    with ThreadPoolExecutor() as pool, device.frozen():
        pool.submit(put_all, server, bucket, [("hanging", MIB)])
        end = time.monotonic() + REST_SECONDS
        while time.monotonic() < end:
            assert not rests(server)


def test_the_last_of_two_disks_never_rests(own_server):
    own_server.disk_count = 2
    server = own_server.start()
    wait_for_active_disks(server, 2)
    unmount(server.disks()[1:])
    wait_until(lambda: server.admin.status()["disks"][1]["state"] == "missing", "the second disk is missing")
    end = time.monotonic() + REST_SECONDS
    while time.monotonic() < end:
        assert not rests(server)
