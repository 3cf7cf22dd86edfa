"""Compares the CPU time of Cairn with that of MinIO and SeaweedFS, and with the machine's floor.

Run `python -m peers.bench` in tests/clients. docs/internals/benchmarks-peers.md has the method."""

import argparse
import json
import os
import platform
import re
import sys
import time
from pathlib import Path

from harness.places import TARGET
from harness.processes import run

from . import table
from .network import isolate
from .rows import HTTPS_ROWS, ROWS, Client, Costs, Form, floor_of, sharing_servers
from .servers import PEERS, Contestant, find_program, start_cairn, start_minio, start_seaweedfs
from .turns import Turns, run_benchmark, scratch

TITLES = {
    Form.SERVER: "One process",
    Form.CLUSTER: "Cluster",
    Form.HTTPS: "One process over HTTPS",
    Form.CLUSTER_HTTPS: "Cluster with TLS on every connection",
}
PROFILES = {"release": "release", "quick": "quick", "debug": "dev"}  # by their folder in cargo's target directory
LEGEND = """\
Each figure is the CPU time of all processes of a server for one operation. A ratio divides another's CPU time by
Cairn's, so more is better, and Cairn loses a row below 1. The lowest and the highest round are in parentheses."""
SEAWEEDFS_NOTE = "SeaweedFS neither syncs nor erasure-codes here: it keeps one copy, and answers from the page cache."


def program(text: str) -> Path:
    if not (os.path.isfile(text) and os.access(text, os.X_OK)):
        raise argparse.ArgumentTypeError(f"no program at {text}")
    return Path(text).absolute()


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add, forms = parser.add_argument, [form.value for form in Form]
    add("--rows", nargs="+", choices=ROWS, default=list(ROWS), help="the rows; by default all")
    add("--forms", nargs="+", choices=forms, default=forms, help="the tables; by default all")
    add("--peers", nargs="*", choices=PEERS, default=list(PEERS), help="the peers; by default all, without names none")
    add("--client", type=Client, choices=Client, help="whose uploads to send; by default the harder ones for Cairn")
    add("--rounds", type=int, default=5, help="the number of runs of each server for each row; default 5")
    add("--seconds", type=float, default=1.5, help="the length of a run; default 1.5")
    cairn = os.environ.get("CAIRN_BIN") or str(TARGET / "release/cairn")
    add("--cairn", type=program, default=cairn, help="the measured binary; by default $CAIRN_BIN, or the release build")
    add("--baseline", type=program, help="a second binary of Cairn, which runs like a peer")
    add("--generator", type=program, help="the binary for the loads and the floor; by default the measured one")
    options = parser.parse_args()
    if options.rounds < 1 or not 0 < options.seconds <= 3600:
        parser.error("--rounds must be at least 1, and --seconds above 0 and at most 3600")
    options.generator = options.generator or options.cairn
    rows = [row for row in ROWS.values() if row.name in options.rows]
    tables = {form: [row for row in rows if row.runs_as(form)] for form in Form if form in options.forms}
    options.tables = {form: rows for form, rows in tables.items() if rows}
    if not options.tables:
        parser.error("; ".join(f"the form {form} has only the rows {', '.join(HTTPS_ROWS[form])}" for form in tables))
    return options


def find_contestants(options: argparse.Namespace) -> list[Contestant]:
    """Returns Cairn and the others, and prints a line about each."""
    found = []
    for name, binary in ((table.CAIRN, options.cairn), ("Baseline", options.baseline)):
        if binary:
            found.append(Contestant(name, binary, start_cairn))
            profile = f"profile {PROFILES[binary.parent.name]}, " if binary.parent.name in PROFILES else ""
            print(f"- {name} {found[-1].version()}: {profile}`{binary}`")
    for name, installed, launcher in (peer for key, peer in PEERS.items() if key in options.peers):
        if path := find_program(installed):
            found.append(Contestant(name, path, launcher))
            print(f"- {name} {found[-1].version()}")
        else:
            print(f"- {name} is skipped, because it is not installed. `install.py peers` gets it with micromamba.")
    return found


def processor() -> str:
    facts = Path("/proc/cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.*)", facts, re.MULTILINE)
    features = [name for name in ("avx2", "avx512f", "sha_ni", "vaes") if name in facts.split()]
    return ", ".join([model[1] if model else platform.machine(), f"{len(os.sched_getaffinity(0))} cores", *features])


def measure_costs(options: argparse.Namespace) -> Costs:
    with scratch() as (folder, _):
        seconds = min(0.5, options.seconds / 4)
        command = [options.generator, "bench", "floor", "--cpu", "--dir", folder, "--seconds", seconds]
        return Costs(**json.loads(run(command).stdout))


def takes_part(contestant: Contestant, form: Form, *, is_isolated: bool) -> bool:
    if form.is_cluster and contestant.launcher is start_minio:
        return is_isolated
    return not (form.has_https and contestant.launcher is start_seaweedfs)


def print_table(form: Form, contestants: list[Contestant], options: argparse.Namespace) -> bool:
    """Prints the rows as soon as their servers have ended. Returns whether no server has failed."""
    others = [contestant.name for contestant in contestants[1:]]
    is_complete = True
    remarks = []
    costs = measure_costs(options)
    print(f"\n### {TITLES[form]}\n\n{table.heading(others)}")
    for rows in sharing_servers(options.tables[form]):
        turns = Turns(options.generator, form, options.rounds, options.seconds, options.client)
        for row, runs in turns.measure(rows, contestants).items():
            print(table.line(row.title, runs, others, floor_of(row, form, costs)))
            remarks += table.cache_remarks(row, runs)
        is_complete &= not turns.failed
    if remarks:
        print("", *remarks, sep="\n")
    return is_complete


def compare(options: argparse.Namespace) -> bool:
    """Prints the whole report. Returns whether no server has failed."""
    began, obstacle = time.monotonic(), isolate()
    print("## Cairn and its peers\n")
    contestants = find_contestants(options)
    print(f"- Processor: {processor()}\n- Rounds: {options.rounds} of {options.seconds:g} s")
    if options.client:
        print(f"- Uploads: all as {options.client} sends them")
    if obstacle:
        print(f"- MinIO's cluster is skipped, because it needs a network namespace: {obstacle}")
    print(f"\n{LEGEND}")
    if any(contestant.launcher is start_seaweedfs for contestant in contestants):
        print(SEAWEEDFS_NOTE)
    complete = [
        print_table(form, [one for one in contestants if takes_part(one, form, is_isolated=not obstacle)], options)
        for form in options.tables
    ]
    print(f"\nThe run took {(time.monotonic() - began) / 60:.1f} minutes.")
    return all(complete)


def main() -> int | str:
    options = parse_options()
    return run_benchmark(lambda: 0 if compare(options) else "error: a server has failed; see above")


if __name__ == "__main__":
    sys.exit(main())
