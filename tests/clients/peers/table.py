"""Turns the measured runs into the lines of a Markdown table."""

from dataclasses import dataclass

from .rows import Row

CAIRN = "Cairn"
CACHE_TOLERANCE = 0.1  # of a row's bytes. Cairn's scrub reads a few MiB from the disk each second.


@dataclass(frozen=True)
class Run:
    """One load on one server."""

    cpu_seconds: float
    operations: int
    seconds: float
    disk_bytes: int = 0  # that the server has read


def cost(runs: list[Run]) -> float:
    """Returns the CPU seconds for one operation. A median would hide work that comes rarely, such as a compaction."""
    return sum(run.cpu_seconds for run in runs) / sum(run.operations for run in runs)


def digits(number: float) -> str:
    """Returns a number with at least three significant digits, and without an exponent."""
    exponent = int(f"{number:.2e}".partition("e")[2])
    return f"{number:,.{max(0, 2 - exponent)}f}"


def with_spread(total: float, rounds: list[float]) -> str:
    return f"{digits(total)} ({digits(min(rounds))}–{digits(max(rounds))})" if len(rounds) > 1 else digits(total)


def ratio(theirs: list[Run], ours: list[Run]) -> str:
    """Returns their cost divided by ours, with the lowest and the highest ratio within a round."""
    rounds = [cost([their]) / cost([our]) for their, our in zip(theirs, ours, strict=True)]
    return with_spread(cost(theirs) / cost(ours), rounds)


def cache_remarks(row: Row, runs: dict[str, list[Run]]) -> list[str]:
    """Returns a sentence for each server that read a cached row from the disk, or an uncached one from a cache."""
    if row.writes or not row.reads_fragments:
        return []
    remarks = []
    for name, own in runs.items():
        share = sum(run.disk_bytes for run in own) / (row.size * sum(run.operations for run in own))
        if share < 1 - CACHE_TOLERANCE if row.is_cold else share > CACHE_TOLERANCE:
            remarks.append(f'In "{row.title}", {name} read {share:.0%} of the bytes from the disk.')
    return remarks


def heading(others: list[str]) -> str:
    cells = ["Row", "Cairn, CPU ms", "Cairn, ops/s", *(f"{name} / Cairn" for name in others)]
    cells += ["Floor, CPU ms", "Floor / Cairn"]
    return f"| {' | '.join(cells)} |\n|{'---|' * len(cells)}"


def line(title: str, runs: dict[str, list[Run]], others: list[str], floor: float) -> str:
    """Returns one row of the table. A server that is missing in `runs` has failed."""
    ours = runs[CAIRN]
    rate = sum(run.operations for run in ours) / sum(run.seconds for run in ours)
    cells = [title, with_spread(1000 * cost(ours), [1000 * cost([run]) for run in ours]), digits(rate)]
    cells += [ratio(runs[name], ours) if name in runs else "failed" for name in others]
    cells += [digits(1000 * floor), digits(floor / cost(ours))]
    return f"| {' | '.join(cells)} |"
