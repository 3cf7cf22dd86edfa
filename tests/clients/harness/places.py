"""The directories of the checkout, the cache and the build. xtask/src/places.rs chooses them by the same rules."""

import os
from pathlib import Path


def absolute(variable: str) -> Path | None:
    """Returns the path in an environment variable. Ignores empty and relative paths."""
    path = Path(os.environ.get(variable, ""))
    return path if path.is_absolute() else None


CHECKOUT = Path(__file__).resolve().parents[3]
CACHE = (absolute("XDG_CACHE_HOME") or Path.home() / ".cache") / "cairn"
TARGET = absolute("CARGO_TARGET_DIR") or CACHE / "target"
XTASK = absolute("CAIRN_XTASK") or TARGET / "tool" / "xtask"
