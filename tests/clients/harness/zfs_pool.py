"""A pool of zfs-fuse with datasets, which a test may fill."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from .file_systems import zfs_fuse
from .processes import run
from .waiting import wait_until


class Pool:
    """A pool that is mounted on `path`."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._daemon = daemon_in(path.parent)
        self._name = self.command("zpool", "list", "-H", "-o", "name").strip()

    def command(self, *words: str | Path) -> str:
        """Runs `zfs` or `zpool` in the mount namespace of this pool's daemon, which has the daemon's socket."""
        return run(["nsenter", "--mount", "--target", self._daemon, *words]).stdout.decode()

    def dataset(self, name: str, **properties: object) -> Path:
        """Creates a dataset, and returns its folder."""
        options = [word for key, value in properties.items() for word in ("-o", f"{key}={value}")]
        self.command("zfs", "create", *options, f"{self._name}/{name}")
        assert (self.path / name).is_mount()
        return self.path / name

    def set(self, name: str, **properties: object) -> None:
        for key, value in properties.items():
            self.command("zfs", "set", f"{key}={value}", f"{self._name}/{name}")

    def snapshot(self, name: str) -> None:
        self.command("zfs", "snapshot", f"{self._name}/{name}@kept")

    def bytes_of(self, name: str, property_name: str) -> int:
        return int(self.command("zfs", "get", "-Hp", "-o", "value", property_name, f"{self._name}/{name}"))

    def grow(self, size: int) -> None:
        """Adds a sparse file to the pool."""
        image = self.path.parent / "second-image"
        run(["truncate", "--size", size, image])
        self.command("zpool", "add", self._name, image)

    def leave_free(self, name: str, free_bytes: int) -> None:
        """Lets the dataset `name` take all of the pool but `free_bytes`. A reservation does that without a write."""

        def reserve() -> bool:
            # ZFS refuses if it has counted earlier writes meanwhile.
            with contextlib.suppress(AssertionError):
                self.set(name, reservation=self.bytes_of(name, "used") + self.bytes_of(name, "available") - free_bytes)
                return True
            return False

        wait_until(reserve, "ZFS grants the reservation")

    def fill(self, name: str) -> None:
        """Writes to the dataset `name` until ZFS refuses."""
        with contextlib.suppress(OSError), (self.path / name / "filler").open("ab", buffering=0) as file:
            while True:
                file.write(os.urandom(128 * 1024))


def daemon_in(folder: Path) -> str:
    """Returns the id of the zfs-fuse process that was started in `folder`."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "comm").read_text() == "zfs-fuse\n" and (process / "cwd").samefile(folder):
                return process.name
    raise AssertionError(f"no zfs-fuse runs in {folder}")


@contextlib.contextmanager
def zfs_pool(folder: Path) -> Iterator[Pool]:
    try:
        with zfs_fuse(folder) as path:
            yield Pool(path)
    finally:
        (folder / "second-image").unlink(missing_ok=True)
