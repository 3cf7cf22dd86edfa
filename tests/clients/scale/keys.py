"""Compares a bucket of many keys with a small one: after the engine has settled, and while keys are being added."""

import argparse
from concurrent.futures import ThreadPoolExecutor

from harness.archives import END, EXTRACT, entry
from harness.deployment import Server
from harness.raw_http import send
from harness.signing import UNSIGNED, plain
from harness.waiting import wait_until
from peers.servers import BUCKET
from peers.table import Run

from .sides import Contents, Side, filled_sides, print_row, take_turns

USUAL_KEYS = 1000
CONNECTIONS = 16
OBJECTS = ["--prefix", "read", "--size", 1]
# The rows of a growing bucket each add this part of the large bucket's keys, so that compactions come due.
GROWTH_DIVISOR = 200
# Together, these fit into the part of `archive-memory` that one account may use.
ARCHIVE_FILES = 500
ARCHIVES_AT_ONCE = 6
BUSY_SECONDS_MAX = 600
NAMELESS_ENTRY = entry("", b"x")
NAMELESS_CHECKSUM = int(NAMELESS_ENTRY[148:154], 8)


def store_keys(side: Side) -> None:
    """Stores the keys from archives, which takes less than half of the CPU of single PUTs."""
    side.server.s3().create_bucket(Bucket=BUCKET)
    batches = (range(first, min(side.count, first + ARCHIVE_FILES)) for first in range(0, side.count, ARCHIVE_FILES))
    with ThreadPoolExecutor(ARCHIVES_AT_ONCE) as clients:
        list(clients.map(lambda numbers: store_archive(side.server, numbers), batches, buffersize=ARCHIVES_AT_ONCE))


def store_archive(server: Server, numbers: range) -> None:
    # These are the keys of `cairn bench run --prefix read`.
    archive = b"".join(tar_entry(b"read/%04d/%010d" % (number % 1000, number)) for number in numbers) + END
    request = plain("PUT", f"/{BUCKET}/archive.tar", server.host, headers=[EXTRACT], body=archive)

    def is_stored() -> bool:
        answer = send(server.address, server.signer().sign(request, UNSIGNED))
        assert answer.status == 200 or answer.error_code() == "SlowDown", answer
        return answer.status == 200

    wait_until(is_stored, "the server takes an archive", BUSY_SECONDS_MAX)


def tar_entry(name: bytes) -> bytes:
    """Returns the entry of a file of one byte. The module `tarfile` would need minutes for ten million entries."""
    checksum = NAMELESS_CHECKSUM + sum(name)
    return b"%b%b%06o%b" % (name, NAMELESS_ENTRY[len(name) : 148], checksum, NAMELESS_ENTRY[154:])


class KeyRows:
    def __init__(self, sides: list[Side]) -> None:
        self.sides = sides
        self.keys = sides[-1].count
        self.added = {side.count: 0 for side in sides}

    def settled(self) -> None:
        for side in self.sides:
            side.wait_for_engine()
        for title, workload in (("HEAD", "head"), ("GET", "get"), ("LIST of 1,000 prefixes", "list-delimiter")):

            def read(side: Side, workload: str = workload) -> int:
                return side.send(*reads(side, workload))

            take_turns(f"{title}, {self.keys:,} keys", self.sides, read)
        take_turns(f"PUT, {self.keys:,} keys", self.sides, lambda side: self._note(side, side.send(*self._puts(side))))

    def growing(self) -> None:
        for title, workload in (("PUT", None), ("PUT and HEAD", "head"), ("PUT and GET", "get")):
            runs = [[self._grow(side, workload)] for side in self.sides]
            print_row(f"{title} with compactions, {self.keys:,} keys", self.sides, runs)

    def _grow(self, side: Side, workload: str | None) -> Run:
        """Adds keys while a second client reads as many. Counts all work until the engine has settled again."""
        operations = max(1, self.keys // GROWTH_DIVISOR)
        side.wait_for_engine()
        before = side.store.cpu_seconds()
        with ThreadPoolExecutor() as clients:
            reader = workload and clients.submit(side.send_all, operations, *reads(side, workload))
            self._note(side, side.send_all(operations, *self._puts(side)))
            if reader:
                reader.result()
        side.wait_for_engine()
        return Run(side.store.cpu_seconds() - before, operations, seconds=0)

    def _puts(self, side: Side) -> list[str | int]:
        """Returns the flags for new keys, which lie between the stored ones."""
        return [*OBJECTS, "--stored", "--objects", side.count + self.added[side.count], "--connections", CONNECTIONS]

    def _note(self, side: Side, added: int) -> int:
        self.added[side.count] += added
        return added


def reads(side: Side, workload: str) -> list[str | int]:
    return [*OBJECTS, "--workload", workload, "--stored", "--objects", side.count, "--connections", CONNECTIONS]


def measure_keys(options: argparse.Namespace) -> None:
    with filled_sides(options, [USUAL_KEYS, options.keys], Contents("keys", store_keys)) as sides:
        rows = KeyRows(sides)
        rows.settled()
        rows.growing()
