"""Reads the product's tables of operations and of bucket configurations from its source."""

import re
from dataclasses import dataclass

from ..places import CHECKOUT

FOLDER = CHECKOUT / "src/protocol/s3/operation"


@dataclass(frozen=True)
class Configuration:
    parameter: str
    can_be_set: bool
    can_be_removed: bool


def operations() -> set[str]:
    """Returns the operations in `with_operations!`, from which the router is generated."""
    table = re.search(r"\$generate! \{(.*?)\n        \}", (FOLDER / "mod.rs").read_text(), re.DOTALL)[1]
    return set(re.findall(r"\w+::\{\s*(\w+)", table))


def configurations() -> list[Configuration]:
    table = (FOLDER / "arguments/bucket_configuration.rs").read_text().partition("\nbucket_configurations! {")[2]
    rows = re.findall(r'^    \w+ "([\w-]+)" \{(.*?)^    \}', table, re.DOTALL | re.MULTILINE)
    return [Configuration(parameter, "put:" in row, "delete:" in row) for parameter, row in rows]


def names() -> set[str]:
    """Returns all that the test must draw or call harmless. Each configuration that a request can set stands in for
    PutBucketConfiguration, as in `PUT ?cors`."""
    settings = {f"PUT ?{kind.parameter}" for kind in configurations() if kind.can_be_set}
    return operations() - {"PutBucketConfiguration"} | settings
