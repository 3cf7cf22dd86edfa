"""Runs MinIO's real `mc`."""

import json
from pathlib import Path

import pytest

from .accounts import Keys
from .deployment import Deployment
from .foreign_stores import MC
from .processes import run

needs_real_mc = pytest.mark.skipif(not MC.exists(), reason="needs MinIO's mc: run `tests/clients/install.py sdks`")


class Mc:
    """Runs `mc`, with the alias `c` for a store."""

    def __init__(self, store: Deployment, directory: Path, keys: Keys | None = None) -> None:
        self.command = [MC, "--config-dir", directory / "mc"]
        self("alias", "set", "--", "c", store.endpoint, (keys or store).access_key, (keys or store).secret_key)

    def __call__(self, *words: str | Path) -> str:
        return run([*self.command, *words]).stdout.decode()

    def refusal(self, *words: str | Path) -> str:
        done = run([*self.command, *words], check=False)
        assert done.returncode == 1, done
        return done.stderr.decode()

    def keys(self, target: str) -> list[str]:
        return [json.loads(line)["key"] for line in self("ls", "--recursive", "--json", target).splitlines()]

    def info(self) -> dict:
        return json.loads(self("admin", "info", "--json", "c"))["info"]
