"""Starts the two servers of a row, lets them take turns, and prints the row."""

import argparse
import re
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from harness.deployment import Server
from peers.rows import KIB
from peers.servers import Store
from peers.table import Run, cost, digits, ratio
from peers.turns import idle_share, scratch, send_load, settle

MEMORY_MIB = 1024
LOAD_SECONDS_MAX = 3600
# The engine has settled once the server has used less than this share of a core for one interval. The interval is
# longer than the pause between two checks for a flush, unless `--seconds` is shorter.
SETTLED_SHARE = 0.1
SETTLED_SECONDS = 1.5
HEADING = f"""\
| Row | Usual, CPU ms | Large, CPU ms | Large / usual | Usual, peak MiB | Large, peak MiB of {MEMORY_MIB:,} |
|---|---|---|---|---|---|"""


@dataclass(frozen=True)
class Side:
    """One of the two servers of a row."""

    server: Server
    store: Store
    count: int  # of the things that the two servers differ in, such as keys
    options: argparse.Namespace

    def measure(self, load: Load) -> Run:
        """Runs a load, and waits until the server is quiet."""
        before = self.store.cpu_seconds()
        operations = load(self)
        assert operations, "no operation was started: raise --seconds"
        return Run(self.store.cpu_seconds() - before + settle(self.store), operations, seconds=0)

    def send(self, *flags: str | int) -> int:
        """Runs `cairn bench run` for one round, and returns the number of operations."""
        return send_load(self.options.cairn, self.store, self.options.seconds, *flags)["operations"]

    def send_all(self, operations: int, *flags: str | int) -> int:
        """Runs `cairn bench run` until it has done `operations`, and returns that number."""
        report = send_load(self.options.cairn, self.store, LOAD_SECONDS_MAX, "--operations", operations, *flags)
        assert report["operations"] == operations, f"only {report['operations']} operations were done in time"
        return operations

    def wait_for_engine(self) -> None:
        """Waits until the engine has finished its compactions, however long they take."""
        seconds = min(SETTLED_SECONDS, self.options.seconds)
        while True:
            before = self.store.cpu_seconds()
            time.sleep(seconds)
            if self.store.cpu_seconds() - before < (self.store.idle_share + SETTLED_SHARE) * seconds:
                return

    def restart(self) -> None:
        assert self.server.stop() == 0, self.server.logs()
        self.store.pids = [self.server.start().daemon.pid]

    def peak_mib(self) -> int:
        status = Path(f"/proc/{self.server.daemon.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // KIB


type Load = Callable[[Side], int]  # returns its number of operations


@dataclass(frozen=True)
class Contents:
    """The data with which a server begins."""

    noun: str
    store: Callable[[Side], None]  # stores as many as the side's count says


@contextmanager
def empty_sides(options: argparse.Namespace, counts: list[int], disks: int) -> Iterator[list[Side]]:
    with scratch() as (folder, stack):
        yield [start(options, folder / str(count), count, stack, disks=disks) for count in counts]


@contextmanager
def filled_sides(options: argparse.Namespace, counts: list[int], contents: Contents) -> Iterator[list[Side]]:
    """Yields servers with one directory each. They were started after the filling, so their caches are alike."""
    with scratch() as (folder, stack):
        for count in counts:
            own = folder / str(count)
            filled = options.keep / f"{count}-{contents.noun}" if options.keep else own
            if not filled.exists():
                fill(options, filled, count, contents)
            if filled != own:
                shutil.copytree(filled, own)
        yield [start(options, folder / str(count), count, stack, disks=1) for count in counts]


def fill(options: argparse.Namespace, folder: Path, count: int, contents: Contents) -> None:
    """Makes the folder of a stopped server. The folder gets its name only when it is complete."""
    unfinished = folder.with_suffix(".unfinished")
    shutil.rmtree(unfinished, ignore_errors=True)
    with ExitStack() as stack:
        side = start(options, unfinished, count, stack, disks=1)
        contents.store(side)
        side.wait_for_engine()
    unfinished.rename(folder)


def start(options: argparse.Namespace, folder: Path, count: int, stack: ExitStack, *, disks: int) -> Side:
    # The daily backup reads all rows. It would begin two minutes after the start, in the middle of some row.
    server = Server(folder, extra=["--memory", f"{MEMORY_MIB}MiB", "--backup-to", "off"])
    server.disk_count, server.segment_size = disks, None
    stack.callback(server.close)
    store = Store(server.start().endpoint, [server.daemon.pid])
    side = Side(server, store, count, options)
    # A start may find a long compaction to do. If that counted as idle work, the engine would always seem settled.
    side.wait_for_engine()
    store.idle_share = idle_share(store)
    return side


def take_turns(title: str, sides: list[Side], load: Load) -> None:
    """Lets the sides take turns, and prints the result. The first round warms up, and does not count."""
    runs = [[], []]
    for number in range(1 + sides[0].options.rounds):
        for index in (1, 0) if number % 2 else (0, 1):
            runs[index].append(sides[index].measure(load))
    print_row(title, sides, [own[1:] for own in runs])


def print_row(title: str, sides: list[Side], runs: list[list[Run]]) -> None:
    usual, large = runs
    cells = [title, digits(1000 * cost(usual)), digits(1000 * cost(large)), ratio(large, usual)]
    print(f"| {' | '.join(cells + [f'{side.peak_mib():,}' for side in sides])} |")
