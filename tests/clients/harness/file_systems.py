"""File systems of containers, NAS boxes and external disks. Each function is a context manager that takes a new folder
for its own files, and yields the mounted folder. It skips the test if this machine cannot mount the file system."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from .devices import MIB
from .processes import run
from .waiting import DEADLINE_SECONDS

IMAGE_BYTES = 2048 * MIB  # a sparse file
DEBIANS_PYTHON, FUSEPY = "/usr/bin/python3", "/usr/lib/python3/dist-packages/fusepy.py"
# The calls that a share of a NAS often lacks, and the error of each.
SHARE = {"O_DIRECT": "EINVAL", "fallocate": "EOPNOTSUPP", "link": "EPERM", "chown": "EPERM"}

# Each script mounts a file system on `mounted`, and calls `hold`. That waits until the input ends, which it also does
# if the test's process is killed. So the trap always runs.
PRELUDE = """
set -e
trap '' HUP INT PIPE
hold() { echo mounted; read -r _ || true; }
until_true() { until "$@" >/dev/null 2>&1; do kill -0 $daemon; sleep 0.05; done; }
"""
OVERLAYFS = """
mkdir lower upper work
mount -t overlay -o "lowerdir=$PWD/lower,upperdir=$PWD/upper,workdir=$PWD/work" overlay mounted
trap 'umount --lazy mounted' EXIT
hold
"""
EXFAT = """
mkfs.exfat image >&2
device=$(losetup --find --show image)
trap 'umount --lazy mounted || true; losetup --detach $device' EXIT
mount.exfat-fuse $device mounted >&2
hold
"""
PASS_THROUGH = """
"$@" >&2 & daemon=$!
trap 'umount --lazy mounted || true; kill -KILL $daemon' EXIT
until_true mountpoint mounted
hold
"""
# The daemon has its socket at a fixed path in /run. A /run of its own keeps it apart from the daemons of other tests
# and of the machine. The mount reaches the test through the shared folder.
ZFS_FUSE = """
mount --bind --make-private . .
mount --make-shared "$PWD"
cd "$PWD"
trap 'umount --lazy "$PWD"' EXIT
unshare --mount --propagation unchanged bash -c "$1"
"""
ZFS_FUSE_DAEMON = """
mount --make-private "$(findmnt --noheadings --output TARGET --target /run | tail -1)"
mount -t tmpfs tmpfs /run
mkdir /run/lock
[ ! -d /var/lib/zfs ] || { mount --make-private /; mount -t tmpfs tmpfs /var/lib/zfs; }
zfs-fuse --no-daemon --no-kstat-mount >&2 & daemon=$!
trap 'umount --lazy mounted || true; kill -KILL $daemon' EXIT
until_true zpool list
zpool create -o cachefile=none -m "$PWD/mounted" "cairn$$" "$PWD/image"
hold
"""


def overlayfs(folder: Path) -> contextlib.AbstractContextManager[Path]:
    """The file system of a container without a volume."""
    return _mounted(folder, "mount", OVERLAYFS)


def exfat(folder: Path) -> contextlib.AbstractContextManager[Path]:
    """exFAT through FUSE. It has no owners, modes, hard links or sparse files, and ignores the case of names."""
    return _mounted(folder, "mount.exfat-fuse", EXFAT, has_image=True)


def zfs_fuse(folder: Path) -> contextlib.AbstractContextManager[Path]:
    """A pool of zfs-fuse on one file. It shares no code for caching or direct I/O with OpenZFS."""
    return _mounted(folder, "zfs-fuse", ZFS_FUSE, PRELUDE + ZFS_FUSE_DAEMON, has_image=True)


def pass_through(
    folder: Path, missing: Mapping[str, str] = SHARE, subtype: str = "passthrough", backing: Path | None = None
) -> contextlib.AbstractContextManager[Path]:
    """Shows the folder `backing`, by default the new `folder/backing`, as a file system of the type `fuse.SUBTYPE`.
    All users can reach it, and the modes of its files apply.

    `missing` maps each call that fails to the name of its error. The calls are `O_DIRECT`, `fallocate`, `link`,
    `chown`, `chmod`, `mkdir`, `rmdir`, `rename`, `unlink`, `ftruncate`, `fsync`, `fdatasync`, `fsync of a folder`,
    `flock`, `fcntl`, `getdents`, `statfs`, `create`, `read` and `write`. Linux turns `ENOSYS` of a sync into success.
    With the entry `page cache`, the kernel passes each write straight on, as for mergerfs with `direct_io`.
    `folder/mount.log` gets a line `synced PATH` for each sync of a file."""
    backing = backing or folder / "backing"
    backing.mkdir(parents=True, exist_ok=True)
    program = [DEBIANS_PYTHON, "-I", Path(__file__).with_name("pass_through.py"), backing, folder / "mounted", subtype]
    return _mounted(folder, FUSEPY, PASS_THROUGH, *program, *(f"{call}={error}" for call, error in missing.items()))


@contextlib.contextmanager
def _mounted(folder: Path, tool: str, script: str, *arguments: str | Path, has_image: bool = False) -> Iterator[Path]:
    if os.geteuid() != 0 or not Path("/dev/fuse").exists() or not (shutil.which(tool) or Path(tool).is_file()):
        pytest.skip(f"needs root, /dev/fuse and {tool}")
    path, image, log = folder / "mounted", folder / "image", folder / "mount.log"
    path.mkdir(parents=True)
    if has_image:
        run(["truncate", "--size", IMAGE_BYTES, image])
    command = ["bash", "-c", PRELUDE + script, "keeper", *arguments]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with log.open("wb") as errors:
        keeper = subprocess.Popen(command, cwd=folder, stderr=errors, start_new_session=True, **pipes)
    try:
        if not keeper.stdout.readline():
            pytest.skip(f"this machine cannot mount the file system: {log.read_text()}")
        yield path
    finally:
        keeper.communicate(timeout=DEADLINE_SECONDS)
        image.unlink(missing_ok=True)
