"""Measures one row: starts every server afresh, and lets the servers take turns under the same load."""

import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from harness.places import CACHE
from harness.processes import ROOT_ACCESS_KEY, ROOT_SECRET_KEY, clean_environment, run

from .rows import MIB, Form, Row
from .servers import BUCKET, Contestant, Store
from .table import CAIRN, Run

# These two bound the disk space. With the warm-up, a server takes at most 3 GiB of payload before it is removed.
RUN_BYTES_MAX = 512 * MIB
ROUNDS_OF_ONE_START = 5
# A server is quiet when it has used less than this share of a core, beyond its idle share, for one interval.
QUIET_SHARE, QUIET_INTERVAL_SECONDS = 0.1, 0.2
SETTLE_SECONDS_MAX = 5
STORE_SECONDS_MAX = 240
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
# The harness reports a failed command or start with AssertionError. The clock of an ended process raises OSError.
FAILURES = (AssertionError, OSError, subprocess.TimeoutExpired)


@dataclass(frozen=True)
class Turns:
    generator: Path
    form: Form
    row: Row
    rounds: int
    seconds: float

    def measure(self, contestants: list[Contestant]) -> dict[str, list[Run]]:
        """Returns one run for each round, by contestant. Reports and leaves out a contestant that fails, unless it is
        Cairn."""
        runs = {contestant.name: [] for contestant in contestants}
        for first in range(0, self.rounds, ROUNDS_OF_ONE_START):
            with scratch() as (folder, stack):
                stores = {}
                # SeaweedFS is the last contestant, and needs the longest until it takes uploads.
                for contestant in reversed([one for one in contestants if one.name in runs]):
                    with self._dropped_on_failure(contestant.name, runs):
                        (own := folder / contestant.name).mkdir()
                        stores[contestant.name] = contestant.start(self.form, own, stack)
                for name in list(runs):
                    with self._dropped_on_failure(name, runs):
                        self._warm_up(stores[name], folder)
                for number in range(first, min(self.rounds, first + ROUNDS_OF_ONE_START)):
                    for name in rotated(list(runs), number):
                        with self._dropped_on_failure(name, runs):
                            runs[name].append(self._run(stores[name], f"round-{number}", self.seconds, folder))
        return runs

    @contextmanager
    def _dropped_on_failure(self, name: str, runs: dict[str, list[Run]]) -> Iterator[None]:
        try:
            yield
        except FAILURES as error:
            if name == CAIRN:
                raise
            print(f"{name} failed in {self.row.title} ({self.form}): {error}", file=sys.stderr)
            del runs[name]

    def _warm_up(self, store: Store, folder: Path) -> None:
        """Stores the objects that the row reads, and runs the row's load without counting it."""
        store.finish_start()
        store.idle_share = idle_share(store)
        if self.row.objects:
            stored = self._load(store, "put", STORE_SECONDS_MAX, "--prefix", "read", "--operations", self.row.objects)
            assert stored["operations"] == self.row.objects, f"only {stored['operations']} objects were stored in time"
        self._run(store, "warm-up", self.seconds / 2, folder)

    def _run(self, store: Store, name: str, seconds: float, folder: Path) -> Run:
        if self.row.objects:
            flags = ["--prefix", "read", "--stored", "--objects", self.row.objects]
        else:
            flags = ["--prefix", name, "--operations", RUN_BYTES_MAX // self.row.size]
        before = store.cpu_seconds()
        report = self._load(store, self.row.workload, seconds, *flags)
        cpu_seconds = store.cpu_seconds() - before + settle(store)
        assert report["operations"], "no operation was started: raise --seconds"
        # Otherwise the kernel would write this server's dirty pages during the next server's turn.
        run(["sync", "--file-system", folder])
        return Run(cpu_seconds, report["operations"], report["seconds"])

    def _load(self, store: Store, workload: str, seconds: float, *flags: str | int) -> dict:
        shape = ["--workload", workload, "--size", self.row.size, "--connections", self.row.connections]
        return send_load(self.generator, store, seconds, *shape, *flags)


def send_load(generator: Path, store: Store, seconds: float, *flags: str | int) -> dict:
    """Runs `cairn bench run`, and returns its report."""
    command = [generator, "bench", "run", "--json", "--endpoint", store.endpoint, "--bucket", BUCKET]
    command += ["--seconds", seconds, *flags]
    # minio-go, and so warp, signs the payload in chunks only without TLS.
    command += ["--ca-file", store.ca_file, "--payload", "unsigned"] if store.ca_file else ["--payload", "chunked"]
    keys = clean_environment(AWS_ACCESS_KEY_ID=ROOT_ACCESS_KEY, AWS_SECRET_ACCESS_KEY=ROOT_SECRET_KEY)
    return json.loads(run(command, keys, seconds + STORE_SECONDS_MAX).stdout)


def rotated(names: list[str], number: int) -> list[str]:
    """Returns the order of a round. Each round begins with the next server."""
    first = number % len(names)
    return names[first:] + names[:first]


def share_of_core(store: Store) -> float:
    """Waits for one interval, and returns the share of a core that the server has used in it."""
    began, before = time.monotonic(), store.cpu_seconds()
    time.sleep(QUIET_INTERVAL_SECONDS)
    return (store.cpu_seconds() - before) / (time.monotonic() - began)


def idle_share(store: Store) -> float:
    return statistics.median(share_of_core(store) for _ in range(3))


def settle(store: Store) -> float:
    """Waits until a server has finished the work that a load has left behind. Returns the CPU seconds of that work."""
    began, before = time.monotonic(), store.cpu_seconds()
    while share_of_core(store) > store.idle_share + QUIET_SHARE and time.monotonic() - began < SETTLE_SECONDS_MAX:
        pass
    return max(0, store.cpu_seconds() - before - store.idle_share * (time.monotonic() - began))


@contextmanager
def scratch() -> Iterator[tuple[Path, ExitStack]]:
    """Yields a temporary folder, and a stack for the processes in it. A signal cannot interrupt their removal."""
    stack = ExitStack()
    try:
        folder = tempfile.TemporaryDirectory(prefix="cairn-bench-", dir=os.environ.get("CAIRN_TEST_DIR"))
        yield Path(stack.enter_context(folder)).absolute(), stack
    finally:
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        try:
            stack.close()
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def run_benchmark(measure: Callable[[], int | str]) -> int | str:
    """Calls `measure` so that a signal or a failure ends its servers. Returns the argument for `sys.exit`."""
    sys.stdout.reconfigure(line_buffering=True)
    if "CAIRN_TEST_DIR" not in os.environ:
        # As `make bench` does: /tmp may be in memory.
        (CACHE / "bench").mkdir(parents=True, exist_ok=True)
        os.environ["CAIRN_TEST_DIR"] = str(CACHE / "bench")
    for number in STOP_SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:  # as under nohup
            signal.signal(number, signal.default_int_handler)
    try:
        return measure()
    except KeyboardInterrupt:
        return "interrupted"
    except FAILURES as error:
        return f"error: {error}"
