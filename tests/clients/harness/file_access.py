"""Shared parts of the tests of docs/deploy/sftp.md."""

import json
from pathlib import Path

import pytest

from . import manual
from .places import CACHE

# Makes `sftp` in a script answer the questions that it would ask a person. It writes into the current directory.
UNATTENDED_SFTP = """
printf '#!/bin/sh\\nprintenv AWS_SECRET_ACCESS_KEY\\n' > askpass
chmod +x askpass
export SSH_ASKPASS="$PWD/askpass" SSH_ASKPASS_REQUIRE=force
sftp() {
  command sftp -F none -o UserKnownHostsFile=known_hosts -o StrictHostKeyChecking=accept-new \\
    -o PubkeyAuthentication=no -o NumberOfPasswordPrompts=1 "$@"
}
"""


def recent_rclone() -> Path:
    """Returns the rclone of conda-forge, or skips the test."""
    if not (program := CACHE / "rclone/bin/rclone").exists():
        pytest.skip("needs a recent rclone, which tests/clients/install.py installs with micromamba")
    return program


def folder_policy(bucket: str = "inbox") -> dict:
    """Returns the manual's policy for the folder `acme`."""
    return json.loads(manual.block("Logins", language="json", replace={"inbox": bucket}))
