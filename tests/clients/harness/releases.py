"""The releases that are used in upgrade tests.

A build for tests can pretend to be the next release. It is then called the stand-in
(docs/internals/testing.md#the-stand-in-release). By default, the tests upgrade from this build to the stand-in. If
CAIRN_PREVIOUS_BIN names the binary of an earlier release, they upgrade from that binary to this build instead.
"""

import json
import os
from unittest import mock

from .processes import cairn_binary, run

# A release is described by the environment variables that select it.
THIS_BUILD = {}
STAND_IN = {"TEST_CAIRN_RELEASE": "stand-in"}
# The stand-in adds one field to the stored format. It must not write the field before the format number is raised.
# The following variant has a deliberate bug: it writes the field too early.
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
