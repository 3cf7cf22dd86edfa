"""Keeps the state of the file system and of the page cache from deciding a row."""

import fcntl
import os
import struct
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

FS_IOC_GETFLAGS, FS_IOC_SETFLAGS, FS_TOPDIR_FL = 0x8008_6601, 0x4008_6602, 0x2_0000  # from linux/fs.h
# A file with a fragment of a large object has at least this size in every server. Smaller files hold metadata.
DATA_FILE_BYTES_MIN = 1024 * 1024


def folder_apart(parent: Path, name: str) -> Path:
    """Makes a folder whose files lie apart from those that earlier rows have deleted.

    Without a journal, ext4 passes over all recently deleted inodes of a block group whenever it creates a file there.
    That can be more than a quarter of MinIO's CPU time for a PUT. Below a folder with the attribute of `chattr +T`,
    ext4 chooses an unused block group by a hash of the new folder's name."""
    with opened(parent) as handle, suppress(OSError):  # other file systems lack the attribute
        (flags,) = struct.unpack("i", fcntl.ioctl(handle, FS_IOC_GETFLAGS, bytes(4)))
        fcntl.ioctl(handle, FS_IOC_SETFLAGS, struct.pack("i", flags | FS_TOPDIR_FL))
    return Path(tempfile.mkdtemp(prefix=f"{name}-", dir=parent))


def data_files(folder: Path) -> list[Path]:
    """Returns the files below a server's folder that can hold the bytes of large objects."""
    found = []
    for parent, _, names in os.walk(folder):
        for path in (Path(parent, name) for name in names):
            with suppress(FileNotFoundError):  # the server is running
                if path.lstat().st_size >= DATA_FILE_BYTES_MIN:
                    found.append(path)
    return found


def evict(files: list[Path]) -> None:
    """Removes these files from the page cache, and leaves all others there. Their bytes must have been synced."""
    for path in files:
        with suppress(FileNotFoundError), opened(path) as handle:
            os.posix_fadvise(handle, 0, 0, os.POSIX_FADV_DONTNEED)


@contextmanager
def opened(path: Path) -> Iterator[int]:
    handle = os.open(path, os.O_RDONLY)
    try:
        yield handle
    finally:
        os.close(handle)
