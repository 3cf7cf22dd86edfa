"""Destroys a store's metadata, and restores it from a backup."""

import shutil
from collections.abc import Iterable
from pathlib import Path

from . import manual
from .deployment import Cluster, Deployment, Server
from .processes import cairn_binary, root_environment, run


def runbook(store: Server | Cluster, heading: str, words: str = "", replace: dict[str, str] | None = None) -> str:
    """Finds the code block with `words` under `heading` in the manual. Runs it in the store's folder."""
    environment = {**root_environment(), "CAIRN_ADMIN_ENDPOINT": store.admin.url}
    return manual.run(heading, words, replace=replace, environment=environment, cwd=store.directory)


def lose_metadata(directories: Iterable[Path]) -> None:
    for directory in directories:
        for folder in ("metadata", "rows"):
            shutil.rmtree(Path(directory, folder), ignore_errors=True)


def restore_server(server: Server) -> None:
    shutil.copy(server.disks()[0] / "cluster-key", server.directory)
    runbook(server, "Restore a server", replace={"/srv/cairn": server.data, "...6": f"...{server.disk_count}"})
    server.start()


def restore_backup(server: Server, backup: Path, *more: str | Path) -> None:
    """Restores a backup into a server with one disk, and starts the server."""
    (disk,) = server.disks()
    server.stop()
    flags = ["--replace", "--data", disk, "--cluster-key-file", disk / "cluster-key"]
    run([cairn_binary(), "admin", "metadata", "restore", backup, *flags, *more])
    server.start()


def finish_restore(store: Deployment) -> None:
    store.admin.show("metadata", "finish-restore", "--lose", "100")
