"""The releases that tests of upgrades run.

Builds for tests can act as a stand-in for the next release (docs/decisions/931-stand-in-release.md). If
CAIRN_PREVIOUS_BIN names the binary of the previous release, the tests upgrade from that binary to this build instead.
"""

import json
import os
from unittest import mock

from .processes import cairn_binary, run

# A release is described by the environment variables that select it.
THIS_BUILD = {}
STAND_IN = {"TEST_CAIRN_RELEASE": "stand-in"}
STAND_IN_WRITING_EARLY = {"TEST_CAIRN_RELEASE": "stand-in-writing-early"}
PREVIOUS_BINARY = os.environ.get("CAIRN_PREVIOUS_BIN")
OLD, NEW = ({"CAIRN_BIN": PREVIOUS_BINARY}, THIS_BUILD) if PREVIOUS_BINARY else (THIS_BUILD, STAND_IN)


def running(release):
    """Returns a context manager. Processes that are started inside it run this release."""
    return mock.patch.dict(os.environ, release)


def upgrade_command(cluster, *words, check=True):
    """Runs `cairn cluster upgrade`, and returns the finished process."""
    contacts = ",".join(process["address"] for process in cluster.processes("metadata"))
    arguments = ["--metadata", contacts, "--certificates", cluster.description["operator_certificates"]]
    return run([cairn_binary(), "cluster", "upgrade", *words, *arguments], check=check)


def upgrade_status(cluster):
    return json.loads(upgrade_command(cluster, "status", "--json").stdout)


def format_of(directory):
    """Returns the format number that a data directory is marked with."""
    return int((directory / "format").read_text().split()[0])
