"""Every sync takes 15 seconds. Writes get slower and none fails, reads go on, and the status names the slow disks."""

import contextlib
import hashlib
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.load import assert_all_read, body_of, create_bucket, put_all
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes whose syncs it can delay"),
]

SYNC_SECONDS = 15
SYNCS = "pwritev2,fsync,fdatasync"  # the journal syncs with a flag of pwritev2
SMALL, LARGE = 100, 300_000  # a small object needs only the metadata; a large one also needs the disks


@contextlib.contextmanager
def slow_syncs(pids):
    """Delays each sync of these processes inside the `with` block."""
    command = ["strace", "-f", "-qq", "-o", os.devnull, f"--trace={SYNCS}"]
    command += [f"--inject={SYNCS}:delay_enter={SYNC_SECONDS}s", *(f"--attach={pid}" for pid in pids)]
    tracer = subprocess.Popen(command, stdin=subprocess.DEVNULL)

    def is_attached():
        assert tracer.poll() is None, "strace has ended: it needs the right to trace processes (CAP_SYS_PTRACE)"
        threads = [thread for pid in pids for thread in Path(f"/proc/{pid}/task").iterdir()]
        return all(f"TracerPid:\t{tracer.pid}\n" in (thread / "status").read_text() for thread in threads)

    try:
        wait_until(is_attached, "strace traces every thread")
        yield
    finally:
        tracer.terminate()
        tracer.wait(DEADLINE_SECONDS)


def check_slow_syncs(store, pids):
    bucket = create_bucket(store)
    old = put_all(store, bucket, [("old/small", SMALL), ("old/large", LARGE)])
    s3 = store.s3()

    def put(name, size):
        s3.put_object(Bucket=bucket, Key=name, Body=body_of(name, size))
        return name, hashlib.sha256(body_of(name, size)).hexdigest()

    def read_and_check(event):
        """Reads the old objects, fails if a write has failed, and returns `event()`."""
        assert_all_read(store, bucket, old)
        assert not [write.exception() for write in writes if write.done() and write.exception()]
        return event()

    def names_slow_devices():
        text = store.admin.command("status", check=False).stdout.decode()
        lines = [line for line in text.splitlines() if " is slow: " in line]
        return sum("disk" in line for line in lines) >= 4 and sum("metadata member" in line for line in lines) == 3

    with ThreadPoolExecutor(32) as pool:
        with slow_syncs(pids):
            # Twenty uploads are more than the calls that a gateway makes to one disk at once.
            writes = [pool.submit(put, "early/small", SMALL)]
            writes += [pool.submit(put, f"early/{number}", LARGE) for number in range(20)]
            wait_until(lambda: read_and_check(names_slow_devices), "the status names the slow disks and members")
            writes += [pool.submit(put, f"late/{size}", size) for size in (SMALL, LARGE)]
            wait_until(lambda: read_and_check(writes[0].done), "a write ends although every sync is slow")
        new = dict(write.result() for write in writes)
    assert_all_read(store, bucket, old | new)


def test_a_server_with_slow_syncs_fails_no_request(own_server):
    server = own_server.start()
    check_slow_syncs(server, [server.daemon.pid])


def test_a_cluster_with_slow_syncs_fails_no_request(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 6, 1
    cluster = own_cluster.start()
    check_slow_syncs(
        cluster, [process["pid"] for process in cluster.processes("metadata") + cluster.processes("storage")]
    )
