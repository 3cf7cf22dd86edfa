"""Runs the benchmark of scale with tiny settings. The figures mean nothing."""

import os
import sys

import pytest

from harness.places import CHECKOUT
from harness.processes import Daemon, cairn_binary


@pytest.mark.heavy
def test_every_row_is_measured_and_no_data_is_left(tmp_path):
    (data := tmp_path / "data").mkdir()
    options = ["--keys", "2000", "--tenants", "20", "--mebibytes", "30", "--rounds", "1", "--seconds", "0.2"]
    options += ["--keep", tmp_path / "kept"]
    command = [sys.executable, "-m", "scale.bench", "--cairn", cairn_binary(), *options]
    bench = Daemon(command, tmp_path / "log", {**os.environ, "CAIRN_TEST_DIR": str(data)}, CHECKOUT / "tests/clients")
    try:
        assert bench.wait(400) == 0, bench.log()
    finally:
        bench.stop()
    rows = (" 160 connections |", " 30 MiB in one object |", " 2,000 keys |", " 20 users and buckets |")
    assert [bench.log().count(text) for text in rows] == [4, 2, 7, 6]
    kept = {folder.name for folder in (tmp_path / "kept").iterdir()}
    assert kept == {"1000-keys", "2000-keys", "10-tenants", "20-tenants"}
    assert list(data.iterdir()) == []
