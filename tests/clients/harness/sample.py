"""Chooses the cases of a long table that `make test` runs."""

import hashlib
from collections.abc import Iterable

# Not the seed of the run: a case must be in the same part in every run, or `make test-all` could miss it.
SEED = 1


def sample(names: Iterable[str], size: int, seed: int = SEED) -> set[str]:
    """Returns the `size` names with the lowest hashes. So the order of the names does not matter, and a new name pushes
    at most one other out of the sample."""
    ranked = sorted(names, key=lambda name: hashlib.sha256(f"{seed} {name}".encode()).digest())
    return set(ranked[:size])
