"""Runs five files of Swift's own functional tests against a store. `install.py swift` downloads them.

To see why some of them fail, run this module in tests/clients. It starts a server, and passes its arguments to pytest:

    python -m harness.swift_suite -k 'TestSlo and ranged' --tb=short
"""

import json
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from install import SWIFT_DIRECTORY, SWIFT_SOURCES

from .accounts import admin_cli
from .deployment import Deployment
from .dialects import dialect_server
from .places import CHECKOUT
from .processes import clean_environment, run
from .swift import AUTH_PATH

FILES = ["tests.py", "test_account.py", "test_container.py", "test_object.py", "test_slo.py"]
PLUGIN_FOLDER = CHECKOUT / "tests" / "clients" / "swift"
SECONDS_MAX = 1_500


@dataclass(frozen=True)
class Outcome:
    # "passed", "failed" or "skipped".
    verdict: str
    message: str


@dataclass(frozen=True)
class SuiteRun:
    # The keys look like `tests.py::TestFile::testCopy`.
    outcomes: dict[str, Outcome]
    output: str

    def functions(self) -> dict[str, Outcome]:
        """Leaves out the classes named `…UTF8`. They repeat the functions of another class with other names."""
        return {name: outcome for name, outcome in self.outcomes.items() if "UTF8::" not in name}

    def summary(self) -> str:
        def counted(outcomes: dict[str, Outcome]) -> str:
            counts = Counter(outcome.verdict for outcome in outcomes.values())
            return (
                f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped of {len(outcomes)}"
            )

        return f"Swift's tests: {counted(self.functions())}; with the classes for UTF-8 names, {counted(self.outcomes)}"


def configuration(store: Deployment) -> str:
    """Creates two accounts, and a user of the first who has no rights. Each account has a namespace, because the
    tests use the same container name in both."""
    first, second = (admin_cli(store).account(name, "--namespace", name) for name in ("first", "second"))
    lines = ["[func_test]", f"auth_uri = {store.swift_url}{AUTH_PATH}", "account = first", "account2 = second"]
    for number, keys in {"": first, "2": second, "3": first.user()}.items():
        lines += [f"username{number} = {keys.access_key}", f"password{number} = {keys.secret_key}"]
    return "\n".join([*lines, "[swift-constraints]", ""])


def run_suite(store: Deployment, folder: Path, *arguments: str) -> SuiteRun:
    assert (SWIFT_SOURCES / "installed").exists(), "Swift's tests are not installed: run tests/clients/install.py swift"
    (folder / "test.conf").write_text(configuration(store))
    environment = {name: value for name, value in clean_environment().items() if not name.startswith("PYTEST_")}
    environment |= {
        "PYTHONPATH": ":".join(map(str, [SWIFT_SOURCES, SWIFT_DIRECTORY, PLUGIN_FOLDER])),
        "SWIFT_TEST_CONFIG_FILE": str(folder / "test.conf"),
        "SWIFT_TEST_IN_PROCESS": "0",
        "SUITE_OUTCOMES": str(folder / "outcomes.json"),
    }
    options = ["-p", "suite_plugin", "-p", "no:cacheprovider", "-o", "addopts=", "-q", "--disable-warnings"]
    command = [sys.executable, "-m", "pytest", *options, "--tb=short", "--timeout=120", *arguments]
    files = [f"test/functional/{name}" for name in FILES]
    done = run([*command, *files], environment, SECONDS_MAX, check=False, cwd=SWIFT_SOURCES)
    output = (done.stdout + done.stderr).decode("utf-8", "replace")
    assert done.returncode in (0, 1), output[-4000:]
    outcomes = json.loads((folder / "outcomes.json").read_text())
    return SuiteRun({name: Outcome(**outcome) for name, outcome in outcomes.items()}, output)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder, dialect_server(Path(folder)) as server:
        suite = run_suite(server, Path(folder), *sys.argv[1:])
    print(suite.output)
    for name, outcome in suite.outcomes.items():
        if outcome.verdict != "passed":
            print(f"{outcome.verdict} {name}: {outcome.message[:200]}")
    print(suite.summary())


if __name__ == "__main__":
    main()
