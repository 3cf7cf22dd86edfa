"""The units in deploy/systemd, and the messages that a process sends to systemd. test_manual.py runs the units."""

import contextlib
import ctypes
import os
import socket
from pathlib import Path

import pytest

from harness.machines import UNITS
from harness.processes import cairn_binary, run
from harness.waiting import DEADLINE_SECONDS

ROLES = ("server", "metadata", "storage", "gateway", "replicator")
EXPOSURE_MAX = 20  # the score of `systemd-analyze security`: 0 is best, and a unit without hardening has 96
WATCHDOG_SECONDS = 1
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_FOR_THREADS = 0x40000000  # Linux's `__WALL`, which lets `waitpid` wait for threads too


@pytest.mark.parametrize("role", ROLES)
def test_systemd_finds_the_unit_valid_and_hardened(role, tmp_path):
    unit = tmp_path / f"cairn-{role}.service"
    unit.write_text((UNITS / unit.name).read_text().replace("/usr/local/bin/cairn", cairn_binary()))
    assert unit.name not in run(["systemd-analyze", "verify", unit]).stderr.decode()
    run(["systemd-analyze", "security", "--offline=true", f"--threshold={EXPOSURE_MAX}", unit])


def test_the_shared_part_of_the_units_is_the_same():
    texts = [(UNITS / f"cairn-{role}.service").read_text() for role in ROLES]
    assert len({text.split("# The rest is the same for all roles.")[1] for text in texts}) == 1


def test_the_watchdog_is_fed_only_while_the_threads_for_requests_run(own_server):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        name = f"cairn-test-{own_server.port}"
        systemd.bind(f"\0{name}")
        systemd.settimeout(DEADLINE_SECONDS)
        own_server.settings = {"NOTIFY_SOCKET": f"@{name}", "WATCHDOG_USEC": str(WATCHDOG_SECONDS * 10**6)}
        server = own_server.launch()
        assert systemd.recv(4096) == b"READY=1"
        server.s3().create_bucket(Bucket="photos")
        assert systemd.recv(4096) == b"WATCHDOG=1\nSTATUS=ready"

        with hanging_workers(server.daemon.pid):
            waiting_messages(systemd)  # discards the messages that were sent before the threads stopped
            systemd.settimeout(WATCHDOG_SECONDS)
            with pytest.raises(TimeoutError):
                systemd.recv(4096)
        systemd.settimeout(DEADLINE_SECONDS)
        assert systemd.recv(4096).startswith(b"WATCHDOG=1\n")

        assert server.stop() == 0
        assert b"STOPPING=1" in waiting_messages(systemd)
        assert "report to systemd" not in server.logs(), "the reports have delayed the stop"


def waiting_messages(systemd):
    messages = []
    systemd.setblocking(False)
    with contextlib.suppress(BlockingIOError):
        while True:
            messages.append(systemd.recv(4096))
    return messages


@contextlib.contextmanager
def hanging_workers(pid):
    """Suspends the threads that serve requests, as a debugger would. The main thread and the disks' threads go on."""
    ptrace = ctypes.CDLL(None).ptrace
    threads = [path for path in Path(f"/proc/{pid}/task").iterdir() if path.name != str(pid)]
    workers = [int(path.name) for path in threads if (path / "comm").read_text() == "cairn\n"]
    seized = [worker for worker in workers if ptrace(PTRACE_SEIZE, worker, None, None) == 0]
    assert seized
    try:
        for worker in seized:
            ptrace(PTRACE_INTERRUPT, worker, None, None)
            os.waitpid(worker, WAIT_FOR_THREADS)
        yield
    finally:
        for worker in seized:
            ptrace(PTRACE_DETACH, worker, None, None)
