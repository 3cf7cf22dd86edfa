"""File systems on loop devices, which a test may fill and freeze."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from .processes import run
from .waiting import DEADLINE_SECONDS

MIB = 1024 * 1024
MAKE = {"ext4": ["mkfs.ext4", "-q", "-m", "0"], "xfs": ["mkfs.xfs", "-q"], "btrfs": ["mkfs.btrfs", "-q"]}

# Mounts a file system, and waits until its input ends. The input also ends if the test's process is killed. A frozen
# file system that stayed behind would hold its processes for good.
KEEPER = """
trap '' HUP INT TERM PIPE
folder=$1; shift
mount "$@" "$folder" || exit
echo mounted
read -r _
fsfreeze --unfreeze "$folder" 2>/dev/null
umount --lazy "$folder"
"""
RESERVE_BYTES = (2 * 64 + 256) * MIB  # the space that Cairn keeps free on a disk: two segment files and the index


class Device:
    """A new file system of the given kind, mounted on `path` until `close`. Skips the test if that is impossible."""

    def __init__(self, folder: Path, kind: str, size: int) -> None:
        if os.geteuid() != 0 or (kind != "tmpfs" and not shutil.which(MAKE[kind][0])):
            pytest.skip(f"needs root and the tools for {kind} to make a device")
        self.path, self.image = folder / "mounted", folder / "image"
        self.path.mkdir(parents=True)
        source = ["-t", "tmpfs", "-o", f"size={size}", "tmpfs"]
        if kind != "tmpfs":
            with self.image.open("wb") as file:
                file.truncate(size)
            run([shutil.which(MAKE[kind][0]), *MAKE[kind][1:], self.image])
            source = ["-o", "loop", self.image]
        command = ["bash", "-c", KEEPER, "keeper", self.path, *source]
        self._keeper = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        if not self._keeper.stdout.readline():
            self.close()
            pytest.skip(f"this machine cannot mount {kind}")

    def close(self) -> None:
        self._keeper.communicate(timeout=DEADLINE_SECONDS)
        self.image.unlink(missing_ok=True)

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Makes all writes hang inside the `with` block. Reads go on."""
        assert self.path.is_mount()
        subprocess.run(["fsfreeze", "--freeze", self.path], check=True)
        try:
            yield
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", self.path], check=True)

    @contextlib.contextmanager
    def filled(self) -> Iterator[Callable[[], None]]:
        """Takes all free space inside the `with` block, as another program would. Calling the yielded function also
        takes the space that has become free since."""
        assert self.path.is_mount()
        filler = self.path / "filler"
        try:
            with filler.open("wb") as file:

                def fill() -> None:
                    for step in (64 * MIB, MIB, 4096):
                        with contextlib.suppress(OSError):
                            while True:
                                os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, step)

                fill()
                yield fill
        finally:
            filler.unlink()


def leave_free(device: Path, free_bytes: int) -> None:
    """Fills a device as another program would, until only `free_bytes` are free."""
    space = os.statvfs(device)
    with (device / "filler").open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - free_bytes)
