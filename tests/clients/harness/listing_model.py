"""A model of ListObjects, as a pure function of a set of keys. The tests compare real listings with it."""

from dataclasses import dataclass, field


@dataclass
class Page:
    """One page of a listing: keys and common prefixes in order. The next page begins after the entry `last`."""

    keys: list = field(default_factory=list)
    prefixes: list = field(default_factory=list)
    truncated: bool = False
    last: str | None = None


def in_order(keys):
    """Sorts keys as S3 does: by their UTF-8 bytes."""
    return sorted(keys, key=str.encode)


def entries(keys, prefix="", delimiter=""):
    """Returns the (name, is_prefix) entries of a complete listing, in order."""
    seen = []
    for key in in_order(keys):
        if not key.startswith(prefix):
            continue
        at = key.find(delimiter, len(prefix)) if delimiter else -1
        entry = (key, False) if at < 0 else (key[: at + len(delimiter)], True)
        if not seen or seen[-1] != entry:
            seen.append(entry)
    return seen


def page(keys, prefix="", delimiter="", after="", limit=1000):
    """Returns the page of at most `limit` entries that follows `after`. A page never has more than 1,000 entries.
    Common prefixes count as entries."""
    limit = min(limit, 1000)
    rest = [e for e in entries(keys, prefix, delimiter) if e[0].encode() > after.encode() and not inside(e, after)]
    if limit == 0:
        return Page()
    taken = rest[:limit]
    return Page(
        keys=[name for name, is_prefix in taken if not is_prefix],
        prefixes=[name for name, is_prefix in taken if is_prefix],
        truncated=len(rest) > limit,
        last=taken[-1][0] if taken else None,
    )


def inside(entry, after):
    """Returns whether an entry is the common prefix that the previous page ended with."""
    return entry[1] and after == entry[0]
