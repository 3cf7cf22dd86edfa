"""Takes disks away from a server, puts them back, and shows their states."""

import shutil
from collections.abc import Iterable
from pathlib import Path

from .deployment import Deployment, Server
from .waiting import wait_until


def empty(directory: Path) -> None:
    """Deletes the contents of a directory."""
    for path in directory.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def unmount(disks: Iterable[Path]) -> dict[Path, Path]:
    """Simulates unmounting: moves each disk's directory aside and leaves an empty directory in its place. Returns the
    moved directories, to be passed to `mount`."""
    aside = {disk: disk.with_name(disk.name + "-unmounted") for disk in disks}
    for disk, elsewhere in aside.items():
        disk.rename(elsewhere)
        disk.mkdir()
    return aside


def mount(aside: dict[Path, Path]) -> None:
    """Puts the directories of unmounted disks back."""
    for disk, elsewhere in aside.items():
        shutil.rmtree(disk)
        elsewhere.rename(disk)


def disk_states(server: Server) -> dict[str, str]:
    """Returns {directory name: disk state}, as reported by `cairn admin status`."""
    return {Path(disk["directory"]).name: disk["state"] for disk in server.admin.status()["disks"]}


def wait_for_active_disks(server: Server, count: int) -> None:
    """Waits until `count` disks are in use. A server reports ready without waiting for a disk that is slow to open."""
    wait_until(lambda: list(disk_states(server).values()).count("active") >= count, f"{count} disks are in use")


def disk_lines(store: Deployment) -> dict[int, dict]:
    """Returns {disk number: its entry in `cairn admin heal status`}. Leaves out removed disks."""
    return {line["disk"]: line for line in store.admin.heal_status()["disks"] if line["state"] != "removed"}


def disks_without_metadata(server: Server) -> list[Path]:
    """Returns the disks that hold no copy of the metadata."""
    return [disk for disk in server.disks() if not (disk / "metadata").exists()]
