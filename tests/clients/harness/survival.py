"""Destroys disks, and does what the server then tells its operator to do."""

import re
import shlex
import shutil
from collections.abc import Iterable
from pathlib import Path

from .deployment import NO_MAJORITY, Cluster, Server
from .processes import cairn_binary, run
from .waiting import DEADLINE_SECONDS, wait_until

COMMAND = re.compile(r"`(cairn admin metadata (?:recover|restore) [^`]*)`")


def destroy(disks: Iterable[Path]) -> None:
    """Leaves an empty directory in the place of each disk."""
    for disk in disks:
        shutil.rmtree(disk)
        disk.mkdir()


def printed_command(text: str) -> str | None:
    """Returns the command that a message about lost members names. Fails if the message names several."""
    commands = set(COMMAND.findall(text))
    assert len(commands) <= 1, text
    return commands.pop() if commands else None


def run_as_printed(command: str) -> str:
    """Pastes a command into a shell in which `cairn` is the tested binary. Returns its output."""
    script = f'cairn() {{ {shlex.quote(cairn_binary())} "$@"; }}; {command}'
    return run(["bash", "-c", script], seconds=DEADLINE_SECONDS).stdout.decode()


def launch_and_read_command(server: Server) -> str | None:
    """Starts a stopped server. Returns the command that it logs while it waits, or None as soon as it is ready."""
    log = server.directory / "server.log"
    begin = log.stat().st_size if log.exists() else 0
    server.launch()

    def complaints() -> list[str]:
        lines = log.read_bytes()[begin:].decode("utf-8", "replace").splitlines(keepends=True)
        return [line for line in lines if NO_MAJORITY in line and line.endswith("\n")]

    wait_until(
        lambda: server.daemon.require_running() and (complaints() or server.admin.ready()),
        "the server is ready or waits for metadata",
    )
    if server.admin.ready():
        return None
    command = printed_command(complaints()[-1])
    assert command, f"the server waits without naming a command:\n{server.logs()}"
    return command


def continue_after_loss(server: Server) -> str | None:
    """Starts a stopped server whose disks were destroyed, and runs the command that it prints, if it prints one.
    Returns with the server serving. The result is the output of the command, or None if none was needed."""
    command = launch_and_read_command(server)
    if command is None:
        return None
    assert server.stop() == 0
    output = run_as_printed(command)
    server.start()
    return output


def wait_until_in_step(store: Server | Cluster) -> None:
    """Waits until every shard of a store with two metadata members has a learner that is in step."""

    def is_in_step() -> bool:
        shards = store.admin.status()["shards"]
        return bool(shards) and all(any(member.get("is_in_step") for member in one["members"]) for one in shards)

    wait_until(is_in_step, "the learner is in step in every shard")
