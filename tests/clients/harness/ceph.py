"""Runs Debian's Ceph: one monitor, one OSD that keeps its data in memory, and the S3 gateway.

All files lie in the store's directory, and all ports on 127.0.0.1. Nothing reads /etc/ceph or uses a system service.
"""

import shutil
import uuid
from pathlib import Path
from typing import Self

import pytest

from .foreign_stores import ForeignStore
from .processes import PORTS, Daemon, clean_environment, free_port, http_status, run
from .waiting import wait_until

SHARES_CEPH = pytest.mark.xdist_group("ceph")
"""Sends a test to the one test process that starts Ceph."""

# An OSD listens for clients, for other OSDs, and twice for heartbeats, in both versions of the protocol.
OSD_PORTS = 16

CONFIGURATION = """
[global]
fsid = {fsid}
mon host = [v2:127.0.0.1:{monitor_port}]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
ms bind port min = {first_osd_port}
ms bind port max = {last_osd_port}
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
keyring = {directory}/keyring
run dir = {directory}
crash dir = {directory}
admin socket =
log file = /dev/null
mon cluster log file = /dev/null
mon data = {directory}/monitor
mon data avail crit = 0
paxos propose interval = 0.01
paxos min wait = 0.01
osd data = {directory}/osd
osd objectstore = memstore
memstore device bytes = 2147483648
osd crush chooseleaf type = 0
osd pool default size = 1
osd pool default pg num = 1
osd pool default pgp num = 1
osd pool default pg autoscale mode = off
rgw data = {directory}/gateway
rgw frontends = beast endpoint={host} tcp_nodelay=1
rgw dns name = 127.0.0.1
rgw thread pool size = 32
"""


class Ceph(ForeignStore):
    """The user `cairn` has the root key pair of the tests. `close` loses all data."""

    kind = "ceph"

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.endpoints = [f"http://127.0.0.1:{free_port()}"]
        self.daemons: list[Daemon] = []
        self.fsid = uuid.uuid4()
        self.monitor_port = free_port()
        self.configuration = directory / "ceph.conf"

    def start(self) -> Self:
        assert shutil.which("radosgw"), "Ceph is not installed: run tests/clients/install.py migration"
        first_osd_port = PORTS.take(OSD_PORTS)
        settings = CONFIGURATION.format(
            fsid=self.fsid,
            directory=self.directory,
            host=self.host,
            monitor_port=self.monitor_port,
            first_osd_port=first_osd_port,
            last_osd_port=first_osd_port + OSD_PORTS - 1,
        )
        self.configuration.write_text(settings)
        (self.directory / "keyring").touch()
        self._start_monitor()
        self._start_osd()
        gateway = self._spawn("radosgw")
        wait_until(lambda: gateway.require_running() and http_status(self.endpoint) == 200, "Ceph's gateway answers")
        keys = [f"--access-key={self.access_key}", f"--secret={self.secret_key}"]
        self.admin("user", "create", "--uid=cairn", "--display-name=cairn", *keys)
        return self

    def close(self) -> None:
        while self.daemons:
            self.daemons.pop().kill()

    def admin(self, *words: str) -> str:
        """Runs `radosgw-admin`, and returns its output."""
        return self._run("radosgw-admin", *words)

    def _start_monitor(self) -> None:
        address = f"[v2:127.0.0.1:{self.monitor_port}]"
        monitors = self.directory / "monitors"
        self._run("monmaptool", "--create", "--fsid", str(self.fsid), "--addv", "a", address, monitors)
        self._run("ceph-mon", "--id", "a", "--mkfs", "--monmap", monitors)
        self._spawn("ceph-mon", "--id", "a")

    def _start_osd(self) -> None:
        identity = str(uuid.uuid4())
        (self.directory / "osd").mkdir()
        self._run("ceph", "osd", "new", identity)
        self._run("ceph-osd", "--id", "0", "--mkfs", "--osd-uuid", identity)
        self._spawn("ceph-osd", "--id", "0")

    def _run(self, program: str, *words: str | Path) -> str:
        return run([program, "--conf", self.configuration, *words], seconds=60, cwd=self.directory).stdout.decode()

    def _spawn(self, program: str, *words: str) -> Daemon:
        # The kernel ends the daemon if the test process is killed.
        command = ["setpriv", "--pdeathsig", "KILL", program, "--conf", self.configuration, "-d", *words]
        self.daemons.append(Daemon(command, self.directory / f"{program}.log", clean_environment(), self.directory))
        return self.daemons[-1]
