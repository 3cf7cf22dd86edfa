"""Test files share code through `harness/`, and never import each other."""

import re

from harness.places import CHECKOUT

IMPORT_OF_A_TEST_FILE = re.compile(
    r"^ *(?:from [\w.]+ import \([^)#]*|(?:from|import) [^#\n]*)\btest_\w+", re.MULTILINE
)


def test_no_file_imports_a_test_file():
    files = [file for folder in ("tests/clients", "chaos") for file in (CHECKOUT / folder).rglob("*.py")]
    found = {str(file): lines for file in files if (lines := IMPORT_OF_A_TEST_FILE.findall(file.read_text()))}
    assert not found, "move the imported code to tests/clients/harness"


def test_every_spelling_of_an_import_is_found():
    for line in (
        "import test_a",
        "import os, test_a as a",
        "from test_a import b",
        "    from .test_a import b",
        "from migration.test_a import b",
        "from migration import (\n    fixtures,\n    test_a,\n)",
    ):
        assert IMPORT_OF_A_TEST_FILE.search(line), line
    assert not IMPORT_OF_A_TEST_FILE.search("from harness import latest_a  # as in test_a.py")
