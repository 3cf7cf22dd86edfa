"""A plugin for the pytest that runs Swift's own tests. It records their outcomes, and changes none of their checks."""

import json
import os
from pathlib import Path

import pytest

outcomes: dict[str, dict[str, str]] = {}


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Runs the classes for UTF-8 names last. If their set-up fails, all later classes would get such names too."""
    items.sort(key=lambda item: "UTF8::" in item.nodeid)


def pytest_collection_finish() -> None:
    """Takes the pauses out of the suite's retries. They would add a minute to each test that gets a 501."""
    import test.functional

    test.functional.sleep = lambda _: None


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """A test has a report for its set-up, its call, each subtest and its tear-down. The first bad one decides."""
    name = report.nodeid.removeprefix("test/functional/")
    if outcomes.get(name, {}).get("verdict", "passed") != "passed":
        return
    message = ""
    if report.skipped:
        message = report.longrepr[2].removeprefix("Skipped: ")
    elif report.failed:
        crash = getattr(report.longrepr, "reprcrash", None)
        message = (crash.message if crash else str(report.longrepr)).partition("\n")[0]
    outcomes[name] = {"verdict": report.outcome, "message": message}


def pytest_sessionfinish() -> None:
    Path(os.environ["SUITE_OUTCOMES"]).write_text(json.dumps(outcomes))
