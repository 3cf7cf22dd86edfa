"""An idle server lets its only disk sleep (docs/deploy/nas.md). The test counts the sectors that a real block device
transfers, so it also sees direct reads and the file system's own writes, such as access times. `strace` shows the
server's syncs: the device's count of flushes also rises when any other program of the machine calls `sync`."""

import contextlib
import os
import re
import time
from pathlib import Path

import pytest

from harness.console_http import Visitor
from harness.devices import MIB, Device
from harness.load import assert_all_read, create_bucket, put_all
from harness.processes import Daemon, http_status, run
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(2700),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes"),
]

SILENCE_SECONDS = 600
# The last job reports a minute after the start. Two flushes of the rows follow, 30 s apart.
SETTLING_SECONDS = 240
POLL_SECONDS = 15
KEY_USE_SECONDS = 900  # signed polls record the use of their key this often
SYNCS = "trace=fsync,fdatasync,sync,syncfs,sync_file_range"
RULES = {"Rules": [{"Status": "Enabled", "Filter": {}, "NoncurrentVersionExpiration": {"NoncurrentDays": 30}}]}


@pytest.fixture
def device(tmp_path):
    """Name this fixture before the server, so that the server stops first."""
    with contextlib.closing(Device(tmp_path / "device", "ext4", 2048 * MIB)) as device:
        # Otherwise a new ext4 clears its tables of inodes in the background.
        run(["mount", "-o", "remount,noinit_itable", device.path])
        yield device


@contextlib.contextmanager
def traced_syncs(server):
    """Yields a file that gets a line for each sync of the server."""
    syncs = server.directory / "syncs"
    command = ["strace", "-f", "-qq", "-e", SYNCS, "-e", "signal=none", "-o", syncs, "-p", server.daemon.pid]
    tracer = Daemon(command, server.directory / "strace.log")
    try:
        wait_until(lambda: tracer.require_running() and syncs.exists(), "strace runs")
        yield syncs
        tracer.require_running()
    finally:
        tracer.stop()


def accesses(device, syncs):
    """Returns the sectors that the block device has read, written and discarded, and the number of syncs."""
    number = device.path.stat().st_dev
    fields = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/stat").read_text().split()
    return [int(fields[index]) for index in (2, 6, 13)] + [syncs.read_text().count("sync")]


def poll(server, console):
    """Asks as a health check, Prometheus, an operator and an open console do. Returns the text of the status."""
    for path in ["health/live", "health/ready", "metrics"]:
        assert http_status(f"{server.admin.url}/{path}") == 200
    assert http_status(f"{server.endpoint}/minio/health/live") == 200
    assert server.admin.status()["problems"] == []
    for page in ["status", "heal"]:
        assert console.send("GET", f"api/admin/{page}?recent").status == 200
    assert console.admin("activity/show").status == 200
    return server.admin.command("status").stdout.decode()


def wait_for_silence(device, server, syncs):
    """Returns after ten minutes without an access to the device. Fails at the first access that has no reason."""
    console = Visitor(server.console_url).sign_in(server)
    began = quiet_since = time.monotonic()
    counted = accesses(device, syncs)
    while time.monotonic() < quiet_since + SILENCE_SECONDS:
        status = poll(server, console)
        time.sleep(POLL_SECONDS)
        if (present := accesses(device, syncs)) != counted:
            closes_an_hour = time.time() % 3600 < 60 + SETTLING_SECONDS
            idle_seconds = time.monotonic() - began
            follows_key_use = (idle_seconds + 60) % KEY_USE_SECONDS < 60 + SETTLING_SECONDS
            assert closes_an_hour or follows_key_use, f"{counted}, {present} at {idle_seconds:.0f} s"
            # The kernel may keep its own part of these changes for minutes (`vm.dirty_expire_centisecs`).
            run(["sync", "--file-system", device.path])
            counted, quiet_since = accesses(device, syncs), time.monotonic()
    assert int(re.search(r"attention \(disk 1 is idle and last checked (\d+) min ago\)", status)[1]) >= 9


def test_a_polled_server_leaves_its_disk_alone_for_ten_minutes_and_then_serves_at_once(device, own_server):
    own_server.disk_count, own_server.data = 1, device.path
    server = own_server.start()
    bucket = create_bucket(server)
    server.s3().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    server.s3().put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=RULES)
    server.admin.command("replication", "enable", bucket, "--bucket", "copy")
    sizes = [100, 100_000, 3 * MIB]
    expected = put_all(server, bucket, [(f"before/{size}", size) for size in sizes])
    # Each job reports its first pass, which would otherwise come up to ten minutes after the start. `job run`
    # leaves out unused jobs. With replication and a key that rotates, all those have their first pass within a minute.
    server.admin.command("kms", "create", "monthly")
    server.admin.command("kms", "set-rotation", "monthly", "--days", "30")
    for job in server.admin.show("job", "list")["jobs"]:
        server.admin.show("job", "run", job["name"], "--wait")

    with traced_syncs(server) as syncs:
        wait_for_silence(device, server, syncs)
        assert syncs.read_text(), "strace has seen the last flush of the rows"

    expected |= put_all(server, bucket, [(f"after/{size}", size) for size in sizes])
    assert_all_read(server, bucket, expected)
    assert server.admin.status()["disks"][0]["unchecked_seconds"] == 0
    server.kill()
    assert_all_read(server.start(), bucket, expected)
