"""Moves the benchmark into a network namespace of its own. No server can reach another machine from there, and MinIO's
cluster gets an address that is not a loopback address."""

import ctypes
import os
import shutil
from pathlib import Path

from harness.processes import run

CLONE_NEWUSER, CLONE_NEWNET = 0x1000_0000, 0x4000_0000
OWN_ADDRESS = "198.18.0.1"  # RFC 2544 reserves this network for benchmarks


def isolate() -> str | None:
    """Moves this process and its later children. Returns the obstacle if that is impossible. Call it before any thread
    starts."""
    ip = shutil.which("ip") or shutil.which("ip", path="/usr/sbin:/sbin")
    if not ip:
        return "the program `ip` is missing"
    # Try in another process first: some systems grant a namespace but no rights in it, and there is no way back.
    as_user = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]
    if not shutil.which("unshare"):
        return "the program `unshare` is missing"
    trial = run(["unshare", *as_user, "--net", ip, "link", "set", "lo", "up"], check=False)
    if trial.returncode != 0:
        return trial.stderr.decode().strip()
    user, group = os.geteuid(), os.getegid()
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET | (CLONE_NEWUSER if as_user else 0)) != 0:
        return os.strerror(ctypes.get_errno())
    if as_user:
        for file, text in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")):
            Path("/proc/self", file).write_text(text)
    run([ip, "link", "set", "lo", "up"])
    run([ip, "address", "add", f"{OWN_ADDRESS}/32", "dev", "lo"])
    return None
