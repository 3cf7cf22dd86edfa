"""Runs the comparison with peers with tiny settings. The figures mean nothing."""

import os
import signal
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from harness.places import CHECKOUT
from harness.processes import Daemon, cairn_binary, run
from harness.waiting import wait_until
from peers.rows import ROWS


@pytest.fixture
def start(tmp_path):
    """Returns a function that starts the benchmark. Checks afterwards that no process and no file is left."""
    (data := tmp_path / "data").mkdir()
    started = []

    def start(line, **settings):
        command = [sys.executable, "-m", "peers.bench", "--cairn", cairn_binary(), "--seconds", "0.2", *line.split()]
        environment = {**os.environ, "CAIRN_TEST_DIR": str(data), **settings}
        started.append(Daemon(command, tmp_path / "log", environment, CHECKOUT / "tests" / "clients"))
        return started[-1]

    yield start
    for bench in started:
        bench.stop()
    assert commands_that_use(data) == []
    assert list(data.iterdir()) == []


def commands_that_use(folder):
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if str(folder) in (command := (process / "cmdline").read_text()) + os.readlink(process / "cwd"):
                found.append(command)
    return found


def test_every_form_is_compared_with_the_peers(start):
    bench = start("--rows get-16m --rounds 1")
    assert bench.wait(500) == 0, bench.log()
    assert bench.log().count("| GET 16 MiB |") == 4
    assert bench.log().count("| MinIO / Cairn |") == (2 if "MinIO's cluster is skipped" in bench.log() else 4)


def test_copies_and_ranges_run_and_uncached_rows_read_from_the_disk(start, tmp_path):
    names = ["copy-16m", "range-64k", "get-16m-cold", "get-16m-first", "list-keys"]
    bench = start(f"--rows {' '.join(names)} --forms server --rounds 1 --peers minio")
    assert bench.wait(500) == 0, bench.log()
    for name in names:
        assert f"| {ROWS[name].title} |" in bench.log()
    # A file system in memory has no disk to read from.
    if run(["findmnt", "--noheadings", "--output", "SOURCE", "--target", tmp_path]).stdout.startswith(b"/dev/"):
        assert 'In "GET 16 MiB,' not in bench.log()


def test_two_builds_are_compared_and_a_missing_peer_is_skipped(start, tmp_path):
    line = f"--rows put-4k list --forms server --rounds 2 --peers seaweedfs --baseline {cairn_binary()}"
    bench = start(line, XDG_CACHE_HOME=str(tmp_path / "empty"))
    assert bench.wait(300) == 0, bench.log()
    for text in ("SeaweedFS is skipped", "| Baseline / Cairn | Floor", "| PUT 4 KiB |", "| LIST of 1,000 prefixes |"):
        assert text in bench.log()


def test_a_signal_ends_every_server(start, tmp_path):
    bench = start("--rows put-4k --forms cluster --rounds 1000 --peers minio")
    wait_until(lambda: bench.require_running() and list(tmp_path.glob("data/*/Cairn-*/cluster/*.json")), "a start")
    assert bench.stop(signal.SIGTERM) == 1
    assert bench.log().endswith("interrupted\n")
