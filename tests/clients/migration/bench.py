"""Measures the goals of migrations. Both sides of each ratio come from the same run.

Run `python -m migration.bench` in tests/clients, with CAIRN_BIN set."""

import argparse
import json
import math
import os
import random
import re
import statistics
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

from harness.accounts import admin_url, random_name
from harness.deployment import Cluster, Deployment, Server
from harness.figures import Figure
from harness.foreign_stores import Minio, new_bucket, rclone
from harness.migration import Migrate
from harness.processes import cairn_binary, run
from harness.raw_http import send
from harness.releases import running
from harness.signing import Signer, plain
from harness.synthetic_source import SyntheticSource

SMALL_BYTES, LARGE_BYTES = 4 * 1024, 64 * 1024 * 1024
POLL_SECONDS = 0.05
READERS = 2 * 64
COPY_SECONDS_MAX = 2 * 3600
TUNED_RCLONE = ("--transfers", "32", "--checkers", "32", "--fast-list", "--s3-no-head", "--use-server-modtime")


def temporary_folder() -> tempfile.TemporaryDirectory:
    return tempfile.TemporaryDirectory(prefix="cairn-bench-", dir=os.environ.get("CAIRN_TEST_DIR"))


@contextmanager
def new_server(binary: str | None = None) -> Iterator[Server]:
    with temporary_folder() as folder, closing(Server(folder)) as server:
        server.segment_size = None
        with running({"CAIRN_BIN": binary or cairn_binary()}):
            server.start()
        yield server


@contextmanager
def new_cluster(replicators: int) -> Iterator[Cluster]:
    with temporary_folder() as folder, closing(Cluster(folder)) as cluster:
        cluster.gateway_count, cluster.replicator_count = 1, replicators
        yield cluster.start()


def load(store: Deployment, bucket: str, workload: str, *flags: str | int) -> dict:
    """Runs `cairn bench run` for a second."""
    words = ["bench", "run", "--endpoint", store.endpoint, "--bucket", bucket, "--workload", workload, "--seconds", "1"]
    return json.loads(run([cairn_binary(), *words, *flags, "--json"], store.environment(), COPY_SECONDS_MAX).stdout)


def require_objects(store: Deployment, bucket: str, count: int) -> None:
    found = sum(page["KeyCount"] for page in store.s3().get_paginator("list_objects_v2").paginate(Bucket=bucket))
    assert found == count, f"{found} of {count} objects have arrived"


def status_of(url: str, signer: Signer, bucket: str) -> dict:
    """Asks the admin API. A process for each look would take the cores from the migration."""
    parts = urlsplit(url)
    request = plain("POST", "/admin/v1/migration/status", parts.netloc, body=json.dumps({"bucket": bucket}).encode())
    return json.loads(send((parts.hostname, parts.port), signer.sign(request)).body)["migrations"][0]


def rate_of_migration(store: Deployment, source: Deployment, bucket: str, count: int) -> float:
    """Returns the objects per second from the start until the end of the first pass."""
    with closing(Migrate(store)) as migrate:
        migrate.remote(source)
        url, signer = admin_url(store), Signer(store.access_key, store.secret_key, service="cairn-admin")
        began = time.monotonic()
        migration = migrate.start(source, bucket, to=random_name("copy"))
        while not (line := status_of(url, signer, migration.bucket))["complete_pass"]:
            assert line["state"] != "stopped" and time.monotonic() - began < COPY_SECONDS_MAX, line
            time.sleep(POLL_SECONDS)
        seconds = time.monotonic() - began
    # The migration is cancelled, so the listing shows only Cairn's own objects.
    require_objects(store, migration.bucket, count)
    return count / seconds


def rate_of_rclone(store: Deployment, source: Deployment, bucket: str, count: int, *flags: str) -> float:
    copy, began = new_bucket(store), time.monotonic()
    rclone("copy", *flags, f"old:{bucket}", f"new:{copy}", old=source, new=store)
    seconds = time.monotonic() - began
    require_objects(store, copy, count)
    return count / seconds


def race_rclone(minio: Minio, name: str, *, size: int, count: int, rounds: int, goal: float) -> Iterator[Figure]:
    bucket, s3, body = new_bucket(minio), minio.s3(), random.randbytes(size)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda n: s3.put_object(Bucket=bucket, Key=f"{n % 10}/{n:08}", Body=body), range(count)))
    ways = {
        "migrate": lambda store: rate_of_migration(store, minio, bucket, count),
        "default": lambda store: rate_of_rclone(store, minio, bucket, count),
        "tuned": lambda store: rate_of_rclone(store, minio, bucket, count, *TUNED_RCLONE),
    }
    rates = {way: [] for way in ways}
    for way in list(ways) * rounds:
        with new_server() as server:
            rates[way].append(ways[way](server))
    ours, release = statistics.median(rates.pop("migrate")), rclone("version").stdout.decode().splitlines()[0]
    for way, measured in rates.items():
        theirs = statistics.median(measured)
        detail = f"{ours:.2f} objects/s; {release}: {theirs:.2f}"
        yield Figure(f"{name}, {way}", f"{ours / theirs:.2f}", f">= {goal}", ours / theirs >= goal, detail)


def measure_small(minio: Minio, options: argparse.Namespace) -> Iterator[Figure]:
    return race_rclone(minio, "4 KiB", size=SMALL_BYTES, count=options.small, rounds=options.rounds, goal=1.5)


def measure_large(minio: Minio, options: argparse.Namespace) -> Iterator[Figure]:
    return race_rclone(minio, "64 MiB", size=LARGE_BYTES, count=options.large, rounds=options.rounds, goal=1)


def rate_of_source(source: SyntheticSource, count: int) -> float:
    """Returns the downloads per second that the source serves to as many readers as two replicators have."""
    each = math.ceil(count / READERS)

    def read(_: int) -> None:
        with closing(HTTPConnection(urlsplit(source.endpoint).netloc, timeout=60)) as connection:
            for _ in range(each):
                connection.request("GET", f"/{source.bucket}/{0:012x}")
                assert len(connection.getresponse().read()) == SMALL_BYTES

    began = time.monotonic()
    with ThreadPoolExecutor(READERS) as pool:
        list(pool.map(read, range(READERS)))
    return each * READERS / (time.monotonic() - began)


def measure_replicators(minio: Minio, options: argparse.Namespace) -> Iterator[Figure]:
    rates, count = {1: [], 2: []}, options.small * 2
    with closing(SyntheticSource(minio, keys=count, size=SMALL_BYTES)) as source, source.delay(options.delay / 1000):
        alone = rate_of_source(source, count // 4)
        for replicators in list(rates) * options.rounds:
            with new_cluster(replicators) as cluster:
                rates[replicators].append(rate_of_migration(cluster, source, source.bucket, count))
    one, two = map(statistics.median, rates.values())
    detail = f"{two:.0f}/s at {options.delay} ms; one: {one:.0f}/s; the source alone: {alone:.0f}/s"
    yield Figure("two replicators", f"{two / one:.2f}", ">= 1.7", two / one >= 1.7, detail)


def measure_memory(minio: Minio, options: argparse.Namespace) -> Iterator[Figure]:
    def peak_mib(keys: int) -> float:
        with closing(SyntheticSource(minio, keys=keys, size=1)) as source, new_cluster(1) as cluster:
            rate_of_migration(cluster, source, source.bucket, keys)
            status = Path(f"/proc/{cluster.processes('replicator')[0]['pid']}/status").read_text()
            return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) / 1024

    few, many = peak_mib(options.keys // 10), peak_mib(options.keys)
    detail = f"{many:.0f} MiB for {options.keys:,} keys; for a tenth: {few:.0f} MiB"
    yield Figure("memory", f"{many / few:.2f}", "<= 1.2", many / few <= 1.2, detail)


def measure_other_buckets(minio: Minio, options: argparse.Namespace) -> Iterator[Figure]:
    def cpu_per_operation(store: Server, workload: str) -> float:
        report = load(store, workload, workload, "--objects", 16, "--pid", store.daemon.pid)
        return report["server"]["cpu_seconds"] / report["operations"]

    with new_server() as migrating, new_server(options.baseline) as idle:
        Migrate(migrating).start(minio, new_bucket(minio)).wait()
        for workload in ("get", "put"):
            logarithms = []
            for _ in range(options.turns):
                costs = {store: cpu_per_operation(store, workload) for store in random.sample([migrating, idle], 2)}
                logarithms.append(math.log(costs[migrating] / costs[idle]))
            ratio = math.exp(statistics.mean(logarithms))
            detail = f"CPU, within {2 * statistics.stdev(logarithms) / math.sqrt(options.turns):.1%}"
            detail += f"; against {options.baseline or 'the same binary'}"
            yield Figure(f"other bucket, {workload.upper()}", f"{ratio:.3f}", "< 1.01", ratio < 1.01, detail)


GOALS = {
    "small": measure_small,
    "large": measure_large,
    "replicators": measure_replicators,
    "memory": measure_memory,
    "others": measure_other_buckets,
}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--goals", nargs="+", choices=GOALS, default=list(GOALS), help="the goals to measure")
    parser.add_argument("--small", type=int, default=10_000, help="the number of objects of 4 KiB")
    parser.add_argument("--large", type=int, default=32, help="the number of objects of 64 MiB")
    parser.add_argument("--rounds", type=int, default=3, help="the number of copies for each rate")
    parser.add_argument("--delay", type=int, default=100, help="the round trip of `replicators`, in milliseconds")
    parser.add_argument("--keys", type=int, default=1_000_000, help="the keys of the larger source of `memory`")
    parser.add_argument("--turns", type=int, default=60, help="the number of loads on each server of `others`")
    parser.add_argument("--baseline", help="a binary without migrations, for the second server of `others`")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    print(Figure.heading("migration"))
    for goal in options.goals:
        with temporary_folder() as folder, closing(Minio(Path(folder))) as minio:
            for figure in GOALS[goal](minio.start(), options):
                print(figure, flush=True)


if __name__ == "__main__":
    main()
