"""Measures how CPU time and memory change with many connections, a large object, many keys, and many users.

Run `python -m scale.bench` in tests/clients. docs/internals/benchmarks.md has the method."""

import argparse
import itertools
import os
import random
import sys
from pathlib import Path

from harness.deployment import DISK_COUNT
from harness.places import TARGET
from harness.releases import running
from peers.bench import processor, program
from peers.rows import KIB, MIB
from peers.servers import BUCKET
from peers.turns import RUN_BYTES_MAX, run_benchmark

from .keys import CONNECTIONS, USUAL_KEYS, measure_keys
from .sides import HEADING, Side, empty_sides, print_row, take_turns
from .tenants import USUAL_TENANTS, measure_tenants

FACTOR = 10
LARGE_KEY = "large"


class Noise:
    """A stream of `mebibytes` that cannot be compressed."""

    def __init__(self, mebibytes: int) -> None:
        self.left, self.block = mebibytes, random.randbytes(MIB)

    def read(self, size: int = -1) -> bytes:
        """Returns whole MiB, which is what boto3 asks for. Without a size, returns all that is left."""
        count = self.left if size < 0 else min(self.left, size // MIB)
        self.left -= count
        return self.block * count


def measure_connections(options: argparse.Namespace) -> None:
    prefixes = (f"put-{number}" for number in itertools.count())
    for title, size in (("4 KiB", 4 * KIB), ("1 MiB", MIB)):
        with empty_sides(options, [CONNECTIONS, CONNECTIONS * FACTOR], DISK_COUNT) as sides:
            objects = min(1000, 256 * MIB // size)
            for side in sides:
                side.send_all(objects, "--prefix", "read", "--size", size, "--connections", CONNECTIONS)

            def get(side: Side, size: int = size, objects: int = objects) -> int:
                flags = ["--workload", "get", "--prefix", "read", "--stored", "--objects", objects]
                return side.send("--size", size, "--connections", side.count, *flags)

            def put(side: Side, size: int = size) -> int:
                flags = ["--prefix", next(prefixes), "--operations", RUN_BYTES_MAX // size]
                return side.send("--size", size, "--connections", side.count, *flags)

            take_turns(f"GET {title}, {CONNECTIONS * FACTOR} connections", sides, get)
            take_turns(f"PUT {title}, {CONNECTIONS * FACTOR} connections", sides, put)


def measure_large_object(options: argparse.Namespace) -> None:
    """Moves the same bytes through both servers: as ten objects, and as one. All bytes count as one operation."""
    mebibytes = options.mebibytes // FACTOR * FACTOR

    def upload(side: Side) -> int:
        for number in range(side.count):
            side.server.s3().upload_fileobj(Noise(mebibytes // side.count), BUCKET, f"{LARGE_KEY}-{number}")
        return 1

    def download(side: Side) -> int:
        client, received = side.server.s3(), 0
        for number in range(side.count):
            body = client.get_object(Bucket=BUCKET, Key=f"{LARGE_KEY}-{number}")["Body"]
            received += sum(len(piece) for piece in body.iter_chunks(MIB))
        assert received == mebibytes * MIB, f"only {received} bytes were received"
        return 1

    with empty_sides(options, [FACTOR, 1], DISK_COUNT) as sides:
        for side in sides:
            side.server.s3().create_bucket(Bucket=BUCKET)
        for title, load in (("upload", upload), ("GET", download)):
            print_row(f"{title} of {mebibytes:,} MiB in one object", sides, [[side.measure(load)] for side in sides])


GROUPS = {
    "connections": measure_connections,
    "object": measure_large_object,
    "keys": measure_keys,
    "tenants": measure_tenants,
}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--rows", nargs="+", choices=GROUPS, default=list(GROUPS), help="the groups of rows; by default all")
    add("--keys", type=int, default=10_000_000, help="the keys of the larger bucket; default 10,000,000")
    add("--tenants", type=int, default=10_000, help="the users and buckets of the larger server; default 10,000")
    add("--mebibytes", type=int, default=10_240, help="the size of the larger object; default 10,240")
    add("--rounds", type=int, default=5, help="the number of runs of each server for each row; default 5")
    add("--seconds", type=float, default=2, help="the length of a run; default 2")
    add("--keep", type=Path, help="a folder that keeps the stored keys and tenants for later runs")
    cairn = os.environ.get("CAIRN_BIN") or str(TARGET / "release/cairn")
    add("--cairn", type=program, default=cairn, help="the measured binary; by default $CAIRN_BIN, or the release build")
    options = parser.parse_args()
    if options.mebibytes < FACTOR or options.rounds < 1 or not 0 < options.seconds <= 3600:
        parser.error(f"give --mebibytes from {FACTOR}, --rounds from 1, and --seconds up to 3600")
    if options.keys <= USUAL_KEYS or options.tenants <= USUAL_TENANTS:
        parser.error(f"give --keys above {USUAL_KEYS}, and --tenants above {USUAL_TENANTS}")
    return options


def measure(options: argparse.Namespace) -> int:
    print(f"## Scale\n\n- Processor: {processor()}\n\n{HEADING}")
    with running({"CAIRN_BIN": str(options.cairn)}):
        for name in options.rows:
            GROUPS[name](options)
    return 0


if __name__ == "__main__":
    chosen = parse_options()
    sys.exit(run_benchmark(lambda: measure(chosen)))
