"""Swift's own functional tests pass, apart from those that suite_outcomes.toml lists with their causes."""

import tomllib
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from harness.dialects import dialect_server
from harness.steady_load import COUNTS_PREFIX
from harness.swift_suite import SECONDS_MAX, run_suite

EXPECTED = tomllib.loads(Path(__file__).with_name("suite_outcomes.toml").read_text())


def expected_verdict(name):
    """The first entry that names a test decides."""
    for entry in EXPECTED["cause"]:
        if any(fnmatchcase(name, f"*{pattern}") for pattern in entry["tests"]):
            return entry["verdict"]
    return "passed"


@pytest.mark.timeout(SECONDS_MAX)
def test_only_the_listed_tests_of_swift_fail_or_are_skipped(tmp_path):
    with dialect_server(tmp_path / "server") as server:
        suite = run_suite(server, tmp_path)
    print(f"{COUNTS_PREFIX}{suite.summary()}")
    assert len(suite.outcomes) == EXPECTED["total"]
    surprises = {name: found for name, found in suite.outcomes.items() if found.verdict != expected_verdict(name)}
    assert surprises == {}
