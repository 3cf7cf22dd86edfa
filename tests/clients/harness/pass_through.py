"""A FUSE file system that passes calls on to a folder, and refuses the chosen ones. `file_systems.py` runs it.

    /usr/bin/python3 -I pass_through.py BACKING MOUNT_POINT SUBTYPE [CALL=ERRNO]...

It runs with Debian's Python, which has the package python3-fusepy.
"""

import ctypes
import errno
import os
import sys
from collections.abc import Callable

import fusepy

STAT = ("st_mode", "st_ino", "st_nlink", "st_uid", "st_gid", "st_size", "st_blocks", "st_atime", "st_mtime", "st_ctime")
STATFS = ("f_bsize", "f_frsize", "f_blocks", "f_bfree", "f_bavail", "f_files", "f_ffree", "f_namemax")
# The names of calls that differ from the names of their FUSE operations.
CALL_OF = {"fsyncdir": "fsync of a folder", "lock": "fcntl", "truncate": "ftruncate", "readdir": "getdents"}
UNUSED, PATH, POINTER, NUMBER, OFFSET = ctypes.c_voidp, ctypes.c_char_p, ctypes.c_voidp, ctypes.c_int, ctypes.c_int64
FILE = ctypes.POINTER(fusepy.fuse_file_info)


class AllOperations(ctypes.Structure):
    """The table of libfuse 2.9. That of fusepy ends before `flock` and `fallocate`."""

    _fields_ = (
        *fusepy.fuse_operations._fields_,
        *((name, UNUSED) for name in ("poll", "write_buf", "read_buf")),
        ("flock", ctypes.CFUNCTYPE(NUMBER, PATH, POINTER, NUMBER)),
        ("fallocate", ctypes.CFUNCTYPE(NUMBER, PATH, NUMBER, OFFSET, OFFSET, FILE)),
    )


class Mount(fusepy.FUSE):
    def create(self, path: bytes, mode: int, file: FILE) -> int:
        # fusepy does not pass on the flags of a new file.
        if file.contents.flags & os.O_DIRECT:
            self.operations.require("O_DIRECT")
        return super().create(path, mode, file)

    def flock(self, path: bytes, _file: int, _operation: int) -> int:
        return self.operations("flock", path.decode())

    def fallocate(self, path: bytes, mode: int, offset: int, length: int, file: FILE) -> int:
        return self.operations("fallocate", path.decode(), mode, offset, length, file.contents.fh)


class PassThrough(fusepy.Operations):
    def __init__(self, backing: str, missing: dict[str, int]) -> None:
        self.backing, self.missing = backing, missing
        # Without an operation for a kind of lock, the kernel keeps these locks by itself.
        self.flock = True if "flock" in missing else None
        self.lock = True if "fcntl" in missing else None

    def __call__(self, operation: str, path: str, *arguments: object) -> object:
        is_datasync = operation == "fsync" and arguments[0]
        self.require("fdatasync" if is_datasync else CALL_OF.get(operation, operation))
        return super().__call__(operation, self.backing + path, *arguments)

    def require(self, call: str) -> None:
        if call in self.missing:
            raise fusepy.FuseOSError(self.missing[call])

    def as_caller(self, path: str, make: Callable[[], int | None]) -> int | None:
        """Makes a file or folder, and gives it to the calling user."""
        made = make()
        os.chown(path, *fusepy.fuse_get_context()[:2])
        return made

    def getattr(self, path: str, file: int | None = None) -> dict[str, int]:
        found = os.lstat(path)
        return {name: getattr(found, name) for name in STAT}

    def statfs(self, path: str) -> dict[str, int]:
        found = os.statvfs(path)
        return {name: getattr(found, name) for name in STATFS}

    def open(self, path: str, flags: int) -> int:
        if flags & os.O_DIRECT:
            self.require("O_DIRECT")
        return os.open(path, flags & ~os.O_DIRECT)

    def create(self, path: str, mode: int, file: int | None = None) -> int:
        return self.as_caller(path, lambda: os.open(path, os.O_RDWR | os.O_CREAT, mode))

    def mkdir(self, path: str, mode: int) -> None:
        self.as_caller(path, lambda: os.mkdir(path, mode))

    def readdir(self, path: str, folder: int) -> list[str]:
        return [".", "..", *os.listdir(path)]

    def read(self, path: str, size: int, offset: int, file: int) -> bytes:
        return os.pread(file, size, offset)

    def write(self, path: str, data: bytes, offset: int, file: int) -> int:
        return os.pwrite(file, data, offset)

    def truncate(self, path: str, length: int, file: int | None = None) -> None:
        os.truncate(path, length)

    def fallocate(self, path: str, mode: int, offset: int, length: int, file: int) -> None:
        if mode:
            raise fusepy.FuseOSError(errno.EOPNOTSUPP)
        os.posix_fallocate(file, offset, length)

    def fsync(self, path: str, is_datasync: int, file: int) -> None:
        os.fdatasync(file)
        print("synced", path, flush=True)

    def release(self, path: str, file: int) -> None:
        os.close(file)

    def rename(self, old: str, new: str) -> None:
        os.rename(old, self.backing + new)

    def link(self, new: str, old: str) -> None:
        os.link(self.backing + old, new)

    def symlink(self, new: str, target: str) -> None:
        os.symlink(target, new)

    chmod, chown, readlink, rmdir, unlink, utimens = os.chmod, os.chown, os.readlink, os.rmdir, os.unlink, os.utime
    getxattr = listxattr = None


def main(backing: str, mount_point: str, subtype: str, *refusals: str) -> None:
    missing = {call: getattr(errno, name) for call, name in (refusal.split("=") for refusal in refusals)}
    fusepy.fuse_operations = AllOperations
    os.umask(0)
    options = {"allow_other": True, "default_permissions": True, "use_ino": True, "big_writes": True}
    options["direct_io"] = "page cache" in missing
    Mount(PassThrough(backing, missing), mount_point, foreground=True, subtype=subtype, **options)


if __name__ == "__main__":
    main(*sys.argv[1:])
