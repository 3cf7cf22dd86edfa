#!/usr/bin/env python3
"""Runs a command where the kernel starts programs for arm64 with QEMU: `emulating.py COMMAND...`.

A wrapper around the binary would not do, because `cairn cluster up` and containers start the binary themselves. On a
machine with systemd, Debian's `qemu-user-static` tells the kernel about QEMU. Elsewhere this script does that in a user
namespace, so that the machine stays as it is. That needs root and Linux 6.7.
"""

import ctypes
import os
import subprocess
import sys
from pathlib import Path

FORMATS = Path("/proc/sys/fs/binfmt_misc")
DEBIANS_RULE = Path("/usr/lib/binfmt.d/qemu-aarch64.conf")
NEW_MOUNT_NAMESPACE = 0x0002_0000
NEW_USER_NAMESPACE = 0x1000_0000
# With all 2^32 ids, runc would not notice the namespace, and would fail to set the rules for devices.
IDS = 1 << 16


def enter_namespaces() -> None:
    """Moves this process into new namespaces in which users keep their ids. Only a process outside may write such
    a map, so a child does that."""
    maps = f'read _ && for kind in uid gid; do echo "0 0 {IDS}" > /proc/{os.getpid()}/${{kind}}_map; done'
    with subprocess.Popen(["sh", "-c", maps], stdin=subprocess.PIPE) as mapper:
        if ctypes.CDLL(None, use_errno=True).unshare(NEW_USER_NAMESPACE | NEW_MOUNT_NAMESPACE) != 0:
            raise OSError(ctypes.get_errno(), "cannot make a user namespace")
        mapper.communicate(b"entered\n")


def register_qemu() -> None:
    enter_namespaces()
    subprocess.run(["mount", "--types", "binfmt_misc", "none", FORMATS], check=True)
    (FORMATS / "register").write_text(DEBIANS_RULE.read_text().strip())


def main(command: list[str]) -> None:
    if not (FORMATS / "qemu-aarch64").exists():
        try:
            register_qemu()
        except (OSError, subprocess.CalledProcessError) as error:
            sys.exit(
                f"the kernel cannot start programs for arm64 ({error}). Run: sudo systemctl restart systemd-binfmt"
            )
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(sys.argv[1:])
