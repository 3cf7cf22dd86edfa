"""Turns the measured runs into the lines of a Markdown table."""

from dataclasses import dataclass

CAIRN = "Cairn"


@dataclass(frozen=True)
class Run:
    """One load on one server."""

    cpu_seconds: float
    operations: int
    seconds: float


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
