"""Measures a group of rows: starts every server afresh, and lets the servers take turns under the same load."""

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
from dataclasses import dataclass, field, replace
from pathlib import Path

from harness.places import CACHE
from harness.processes import ROOT_ACCESS_KEY, ROOT_SECRET_KEY, clean_environment, run

from .files import data_files, evict, folder_apart
from .rows import MIB, Client, Form, Objects, Row
from .servers import BUCKET, Contestant, Store
from .table import CAIRN, Run

# These two bound the disk space. With the warm-up, a server takes at most 3 GiB of payload before it is removed.
RUN_BYTES_MAX = 512 * MIB
ROUNDS_OF_ONE_START = 5
# A server is quiet when it has used less than this share of a core, beyond its idle share, for one interval.
QUIET_SHARE, QUIET_INTERVAL_SECONDS = 0.1, 0.2
SETTLE_SECONDS_MAX = 5
WARM_UP_SHARE = 1 / 3  # of the time and of the bytes of a run
STORE_SECONDS_MAX = 240
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
# The harness reports a failed command or start with AssertionError. The clock of an ended process raises OSError.
FAILURES = (AssertionError, OSError, subprocess.TimeoutExpired)


@dataclass(frozen=True)
class Side:
    """A contestant's running server, and the folder with its files."""

    store: Store
    folder: Path

    def sync(self) -> None:
        """Otherwise the kernel would write this server's dirty pages during the next server's turn."""
        run(["sync", "--file-system", self.folder])


@dataclass
class Turns:
    generator: Path
    form: Form
    rounds: int
    seconds: float
    client: Client | None = None  # by default, each row's harder one
    failed: set[str] = field(default_factory=set)  # the names of contestants

    def measure(self, rows: list[Row], contestants: list[Contestant]) -> dict[Row, dict[str, list[Run]]]:
        """Returns one run for each round, by row and contestant. The rows share their servers. Reports a contestant
        that fails, and leaves it out of the rows that it has not finished. A failure of Cairn is raised."""
        runs = {row: {contestant.name: [] for contestant in contestants} for row in rows}
        for first in range(0, self.rounds, ROUNDS_OF_ONE_START):
            numbers = range(first, min(self.rounds, first + ROUNDS_OF_ONE_START))
            with scratch() as (folder, stack):
                sides = self._start(contestants, folder, stack)
                for name, side in sides.items():
                    with self._noting_failure(name, "storing objects"):
                        self._prepare(side, rows)
                for row in rows:
                    self._take_turns(row, sides, numbers, runs[row])
        return {row: {name: own for name, own in runs[row].items() if len(own) == self.rounds} for row in rows}

    @contextmanager
    def _noting_failure(self, name: str, step: str) -> Iterator[None]:
        try:
            yield
        except FAILURES as error:
            if name == CAIRN:
                raise
            print(f"{name} failed in {step} ({self.form}): {error}", file=sys.stderr)
            self.failed.add(name)

    def _start(self, contestants: list[Contestant], folder: Path, stack: ExitStack) -> dict[str, Side]:
        sides = {}
        # SeaweedFS is the last contestant, and needs the longest until it takes uploads.
        for contestant in reversed([one for one in contestants if one.name not in self.failed]):
            with self._noting_failure(contestant.name, "its start"):
                own = folder_apart(folder, contestant.name)
                sides[contestant.name] = Side(contestant.start(self.form, own, stack), own)
        return dict(reversed(sides.items()))

    def _prepare(self, side: Side, rows: list[Row]) -> None:
        """Stores the objects that the rows read."""
        side.store.finish_start()
        side.store.idle_share = idle_share(side.store)
        for objects in dict.fromkeys(row.objects for row in rows if row.objects.stored):
            self._visit_each(side.store, objects, "put", "--prefix", objects.prefix)
        if any(row.objects.stored for row in rows):
            settle(side.store)
            side.sync()

    def _take_turns(self, row: Row, sides: dict[str, Side], numbers: range, runs: dict[str, list[Run]]) -> None:
        for name in [name for name in sides if name not in self.failed]:
            with self._noting_failure(name, row.title):
                self._set_page_cache(row, sides[name])
                self._run(row, sides[name], "warm-up", WARM_UP_SHARE)
        for number in numbers:
            for name in rotated([name for name in sides if name not in self.failed], number):
                with self._noting_failure(name, row.title):
                    own_row = self._with_new_objects(row, sides[name], number) if row.is_first_read else row
                    self._set_page_cache(own_row, sides[name])
                    runs[name].append(self._run(own_row, sides[name], f"round-{number}"))

    def _set_page_cache(self, row: Row, side: Side) -> None:
        """Evicts the row's objects, or reads them all. Cairn caches a large object only at its second read, and some
        machines evict pages that rest for seconds. So this is done before the warm-up and again before each run."""
        if row.is_cold:
            evict(data_files(side.folder))
        elif row.reads_fragments:
            self._visit_each(side.store, row.objects, "get-once", *stored_flags(row.objects))

    def _with_new_objects(self, row: Row, side: Side, number: int) -> Row:
        """Stores objects that nobody has read, and returns a row that reads them."""
        objects = replace(row.objects, edition=1 + number)
        self._visit_each(side.store, objects, "put", "--prefix", objects.prefix)
        settle(side.store)
        side.sync()
        return replace(row, objects=objects)

    def _visit_each(self, store: Store, objects: Objects, workload: str, *flags: str | int) -> None:
        flags = (*flags, "--operations", objects.stored)
        done = self._load(store, objects, workload, STORE_SECONDS_MAX, *flags)["operations"]
        assert done == objects.stored, f"only {done} of {objects.stored} objects had their {workload} in time"

    def _run(self, row: Row, side: Side, name: str, share: float = 1) -> Run:
        store = side.store
        flags = stored_flags(row.objects) if row.objects.stored else ["--prefix", f"{row.name}-{name}"]
        flags += ["--connections", row.connections]
        if row.writes:
            flags += ["--operations", int(share * RUN_BYTES_MAX) // row.size]
        client = self.client or row.harder_client(self.form)
        disk_before, before = store.disk_bytes_read(), store.cpu_seconds()
        report = self._load(store, row.objects, row.workload, share * self.seconds, *flags, client=client)
        cpu_seconds = store.cpu_seconds() - before
        if row.writes:
            cpu_seconds += settle(store)
            side.sync()
        assert report["operations"], "no operation was started: raise --seconds"
        return Run(cpu_seconds, report["operations"], report["seconds"], store.disk_bytes_read() - disk_before)

    def _load(
        self,
        store: Store,
        objects: Objects,
        workload: str,
        seconds: float,
        *flags: str | int,
        client: Client = Client.MINIO_GO,
    ) -> dict:
        shape = ["--workload", workload, "--size", objects.size, "--folders", objects.folders]
        return send_load(self.generator, store, seconds, *shape, *flags, client=client)


def stored_flags(objects: Objects) -> list[str | int]:
    return ["--prefix", objects.prefix, "--stored", "--objects", objects.stored]


def send_load(
    generator: Path, store: Store, seconds: float, *flags: str | int, client: Client = Client.MINIO_GO
) -> dict:
    """Runs `cairn bench run`, and returns its report."""
    command = [generator, "bench", "run", "--json", "--endpoint", store.endpoint, "--bucket", BUCKET]
    command += ["--seconds", seconds, *flags]
    command += ["--payload", client.payload(has_https=bool(store.ca_file))]
    command += ["--ca-file", store.ca_file] if store.ca_file else []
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
