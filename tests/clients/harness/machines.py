"""Containers that act as freshly installed machines, with a real systemd. Tests run the commands of the docs in them.

A container sees the host's /usr, read-only. It has its own users, services, network and other directories.
"""

import shutil
from pathlib import Path

from . import manual
from .processes import cairn_binary
from .releases import OLD
from .waiting import DEADLINE_SECONDS, wait_until

UNITS = manual.CHECKOUT / "deploy/systemd"
SYSTEM_UNITS = Path("/usr/lib/systemd/system")
FILES = {
    "etc/passwd": "root:x:0:0::/root:/bin/bash\n",
    "etc/group": "root:x:0:\n",
    "etc/login.defs": "",
    "etc/machine-id": "",
    "etc/pam.d/runuser": "auth sufficient pam_rootok.so\nsession required pam_permit.so\n",
    # Only the journal starts, and none of the host's services.
    "units/sysinit.target": "[Unit]\nWants=systemd-journald.service\n",
    "units/basic.target": "[Unit]\nRequires=sysinit.target\nAfter=sysinit.target\n",
    "units/multi-user.target": "[Unit]\nRequires=basic.target\nAfter=basic.target\nAllowIsolate=yes\n",
}


class Machine:
    """A machine with the `cairn` binary and the systemd units of deploy/systemd in its home directory. If `neighbour`
    is given, the two machines share one network."""

    def __init__(self, podman, root, neighbour=None):
        self.podman = podman
        self.root = root
        self.home = root / "root"
        self.profile = ""  # commands that run before each script, such as `export`
        self._make_files()
        volumes = {
            "/usr": "/usr:ro",
            root / "local": "/usr/local",
            root / "units": SYSTEM_UNITS,
            root / "empty": "/usr/lib/systemd/system-generators",
        }
        options = [f"--volume={source}:{target}" for source, target in volumes.items()]
        for binary in {cairn_binary(), OLD.get("CAIRN_BIN", cairn_binary())}:
            options.append(f"--volume={binary}:/opt/{binary}:ro")
        options += ["--systemd=always", "--cap-add=SYS_ADMIN,NET_ADMIN", "--security-opt=apparmor=unconfined"]
        options.append(f"--network=container:{neighbour.id}" if neighbour else "--network=none")
        # Mounts are shared as on a real machine, so that services see disks that are mounted later.
        boot = "mount --make-rshared / && exec /usr/lib/systemd/systemd --unit=multi-user.target"
        started = podman("run", "--detach", "--tty", "--workdir=/root", *options, "--rootfs", root, "sh", "-c", boot)
        self.id = started.stdout.decode().strip()
        self.wait_for("systemctl is-active multi-user.target")

    def _make_files(self):
        for folder in ("root", "local/bin", "units", "empty", "etc/pam.d", "etc/systemd/system", "mnt", "var/tmp"):
            (self.root / folder).mkdir(parents=True)
        for folder in ("bin", "sbin", "lib", "lib64"):
            (self.root / folder).symlink_to(f"usr/{folder}")
        for path, text in FILES.items():
            (self.root / path).write_text(text)
        for unit in ("systemd-journald.service", "systemd-journald.socket"):
            shutil.copy(SYSTEM_UNITS / unit, self.root / "units")
        shutil.copytree(UNITS, self.home, dirs_exist_ok=True)
        self.download(OLD)

    def download(self, release):
        """Imitates downloading a release (see `harness.releases`): writes a script `cairn` into the home directory,
        which runs that release."""
        variables = " ".join(f"{name}={value}" for name, value in release.items() if name != "CAIRN_BIN")
        binary = release.get("CAIRN_BIN", cairn_binary())
        (self.home / "cairn").write_text(f'#!/bin/sh\nexec env {variables} /opt/{binary} "$@"\n')

    def run(self, script, user="root"):
        """Runs commands with bash, and returns their output. Fails if any command fails."""
        return self._execute(script, user, check=True).stdout.decode()

    def follow(self, heading, words="", replace=None):
        """Finds the code block with `words` under `heading` in the manual. Runs it and returns the output."""
        return self.run(manual.block(heading, words, replace=replace))

    def wait_for(self, script, printing="", seconds=DEADLINE_SECONDS):
        """Repeats commands until they succeed and print the given text."""

        def succeeds():
            done = self._execute(script, "root", check=False)
            if done.returncode != 0 or printing not in done.stdout.decode():
                raise ValueError(done.stdout + done.stderr)
            return True

        wait_until(succeeds, f"`{script}` succeeds and prints {printing!r}", seconds)

    def _execute(self, script, user, check):
        become, profile = ([], self.profile) if user == "root" else (["runuser", "-u", user, "--"], "")
        script = f"exec 2>&1\n{profile}\n{script}"
        return self.podman("exec", self.id, *become, *manual.BASH, script, check=check, seconds=120)

    def close(self):
        """Removes the machine, and returns its journal."""
        journal = self.podman("exec", self.id, "journalctl", "--no-pager", check=False).stdout.decode()
        self.podman("rm", "--force", "--time=0", self.id)
        shutil.rmtree(self.root)
        return journal
