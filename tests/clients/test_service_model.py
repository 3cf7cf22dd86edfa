"""Compares botocore's description of the S3 API (its "service model") with the names that Cairn knows.

A new SDK version may add operations, headers and parameters. Each of them must appear in `src/protocol/s3/operation/`
or in a list in `src/protocol/s3/names.rs`. These lists say whether Cairn reads a name, can safely ignore it
("harmless"), or does not implement it ("not built"). If the lists say that Cairn reads a header, the code must really
do so.
"""

import re
from functools import cache
from pathlib import Path

import botocore.session
import pytest

ALL_SOURCES = Path(__file__).parents[2] / "src"
SOURCE = ALL_SOURCES / "protocol" / "s3"
NAMES = SOURCE / "names.rs"
HEADER_LISTS = ("HEADERS_READ", "HEADERS_HARMLESS", "HEADERS_NOT_BUILT")
PARAMETER_LISTS = ("PARAMETERS_READ", "PARAMETERS_OF_OBJECT_READS", "SUB_RESOURCES", "PARAMETERS_NOT_BUILT")


@cache
def lists():
    """Returns the lists in `names.rs` as {name of the list: names in it}."""
    found = re.findall(r"pub\(crate\) const (\w+): &\[&str\] =\s*&\[(.*?)\];", NAMES.read_text(), re.DOTALL)
    return {name: re.findall(r'"([^"]+)"', inside) for name, inside in found}


def implemented_operations():
    """Returns the names of the S3 operations that Cairn implements, as found in `src/protocol/s3/operation/`."""
    folder = SOURCE / "operation"
    declared = re.findall(r'OperationName::Api\("(\w+)"\)', "".join(path.read_text() for path in folder.glob("*.rs")))
    table = (folder / "arguments" / "bucket_configuration.rs").read_text()
    return [*declared, *re.findall(r'"((?:Get|Put|Delete)[A-Z]\w+|ListBucket\w+Configurations)"', table)]


@cache
def model():
    """Returns all operations of the service model."""
    service = botocore.session.get_session().get_service_model("s3")
    return [service.operation_model(name) for name in service.operation_names]


def members(locations):
    """Yields (name on the wire, operation) for each request field that is sent in one of `locations`, such as
    "header" or "querystring"."""
    for operation in model():
        shape = operation.input_shape
        for member in (shape.members.values() if shape else ()):
            if member.serialization.get("location") in locations:
                yield member.serialization["name"], operation.name


def in_the_uri(operation):
    """Returns the query parameters that are a fixed part of an operation's URI."""
    query = operation.http["requestUri"].partition("?")[2]
    return [pair.partition("=")[0] for pair in query.split("&") if pair]


def unknown(names, known):
    """Returns the names that are not in `known`, as {name: operations that have it}."""
    missing = {}
    for name, operation in names:
        if name not in known:
            missing.setdefault(name, []).append(operation)
    return missing


def test_every_operation_is_served_or_listed_as_not_built():
    known = {*implemented_operations(), *lists()["OPERATIONS_NOT_BUILT"]}
    missing = [operation.name for operation in model() if operation.name not in known]
    assert not missing, f"add these operations to a list in {NAMES}"


def test_every_header_is_read_or_harmless_or_listed_as_not_built():
    known = {name for listed in HEADER_LISTS for name in lists()[listed]}
    families = ("x-amz-meta-", *lists()["HEADER_FAMILIES_NOT_BUILT"])
    sent = [(name.lower(), operation) for name, operation in members({"header", "headers"})]
    missing = unknown([(name, operation) for name, operation in sent if not name.startswith(families)], known)
    assert not missing, f"add these headers to a list in {NAMES}"


def test_every_parameter_is_read_or_listed_as_not_built():
    known = {name for listed in PARAMETER_LISTS for name in lists()[listed]}
    fixed = [(name, operation.name) for operation in model() for name in in_the_uri(operation)]
    missing = unknown([*fixed, *members({"querystring"})], known)
    assert not missing, f"add these query parameters to a list in {NAMES}"


@pytest.mark.parametrize("listed", ["HEADERS_READ", "PARAMETERS_READ", "PARAMETERS_OF_OBJECT_READS", "SUB_RESOURCES"])
def test_every_name_listed_as_read_is_read_somewhere(listed):
    files = [path for path in ALL_SOURCES.rglob("*.rs") if path != NAMES and "tests" not in path.parts]
    source = "\n".join(path.read_text().partition("#[cfg(test)]")[0] for path in files)
    # The code refers to these standard headers by constants, so the search for their names would miss them.
    constants = {"content-length", "content-type", "content-encoding", "content-disposition", "content-language"}
    constants |= {"cache-control", "expires", "range"}
    names = [name for name in lists()[listed] if name not in constants]
    assert [name for name in names if f'"{name}"' not in source and f"`{name}`" not in source] == []
