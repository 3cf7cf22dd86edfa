"""Starts the compared servers in each form. The harness's own MinIO and SeaweedFS are set up for tests, with one drive
and tiny volumes; these keep their defaults."""

import json
import re
import shutil
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from harness.deployment import DISK_COUNT, Cluster, Server, configure
from harness.foreign_stores import MINIO, WEED
from harness.processes import (
    PORTS,
    ROOT_ACCESS_KEY,
    ROOT_SECRET_KEY,
    Daemon,
    clean_environment,
    free_port,
    http_status,
    run,
)
from harness.releases import running
from harness.sign_on import PrivateAuthority
from harness.waiting import wait_until

from .network import OWN_ADDRESS
from .rows import Form

BUCKET = "benchmark"
DISKS = range(1, DISK_COUNT + 1)
WEED_SETTINGS = {
    "master": ["telemetry=false", "peers=none"],
    # A bucket takes seven volumes at once, and so does the filer's own log. The default allows eight.
    "volume": ["max=100", "minFreeSpace=0"],
    "filer": ["localSocket=filer.sock"],
    "s3": ["config=s3.json", "port.iceberg=0", "localSocket=s3.sock"],
}


@dataclass
class Store:
    """A running server or cluster."""

    endpoint: str
    pids: list[int]
    ca_file: Path | None = None
    # The slow end of the start. It is separate, so that the other servers can start meanwhile.
    finish_start: Callable[[], None] = lambda: None
    idle_share: float = 0  # of a core; measured before the first load

    def cpu_seconds(self) -> float:
        """Returns the user and system time of all processes so far, with their ended threads."""
        # This is the clock that clock_getcpuclockid(3) returns. /proc/PID/stat counts only in steps of 10 ms.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids)

    def disk_bytes_read(self) -> int:
        """Returns the bytes that all processes have read from the disk so far. The page cache's hits do not count."""
        counters = [Path(f"/proc/{pid}/io").read_text().split() for pid in self.pids]
        return sum(int(words[words.index("read_bytes:") + 1]) for words in counters)


@dataclass(frozen=True)
class Contestant:
    name: str
    program: Path
    # Starts the program in an empty folder. The stack ends the processes, also if the start fails.
    launcher: Callable[[Path, Form, Path, ExitStack], Store]

    def start(self, form: Form, folder: Path, stack: ExitStack) -> Store:
        return self.launcher(self.program, form, folder, stack)

    def version(self) -> str:
        word = "version" if self.launcher is start_seaweedfs else "--version"
        output = run([self.program, word]).stdout.decode()
        found = re.search(r"RELEASE\.\S+|DEVELOPMENT\.\S+|\d+\.\d+\S*", output)
        return found[0] if found else "of an unknown version"


def find_program(installed: Path) -> Path | None:
    """Returns the program that install.py has installed, or else one of that name in the search path."""
    found = shutil.which(installed) or shutil.which(installed.name)
    return Path(found).absolute() if found else None


def start_cairn(program: Path, form: Form, folder: Path, stack: ExitStack) -> Store:
    with running({"CAIRN_BIN": str(program)}):
        if form.is_cluster:
            return start_cairn_cluster(form, folder, stack)
        server = Server(folder)
        server.segment_size = None
        stack.callback(server.close)
        if form is Form.SERVER:
            return Store(server.start().endpoint, [server.daemon.pid])
        authority = PrivateAuthority(folder)
        server.extra = ["--tls-certificate", authority.chain, "--tls-key", authority.key]
        return Store(f"https://{server.start().host}", [server.daemon.pid], authority.pem)


def start_cairn_cluster(form: Form, folder: Path, stack: ExitStack) -> Store:
    cluster = Cluster(folder)
    cluster.gateway_count, cluster.replicator_count = 1, 0
    stack.callback(cluster.close)
    endpoint, ca_file = cluster.start().endpoint, None
    if form.has_https:
        authority, (gateway,) = PrivateAuthority(folder), cluster.processes("gateway")
        configure(gateway, "tls-certificate", json.dumps([str(authority.chain)]))
        configure(gateway, "tls-key", json.dumps([str(authority.key)]))
        cluster.restart(gateway["name"])
        endpoint, ca_file = f"https://{cluster.host}", authority.pem
    return Store(endpoint, [process["pid"] for process in cluster.processes()], ca_file)


def start_minio(program: Path, form: Form, folder: Path, stack: ExitStack) -> Store:
    environment = {name: value for name, value in clean_environment().items() if not name.startswith("MINIO_")}
    # With this variable, MinIO would use the settings for its own tests.
    environment.pop("CI", None)
    environment |= {
        "HOME": str(folder),
        "MINIO_ROOT_USER": ROOT_ACCESS_KEY,
        "MINIO_ROOT_PASSWORD": ROOT_SECRET_KEY,
        "MINIO_UPDATE": "off",
        "MINIO_CALLHOME_ENABLE": "off",
        "MINIO_BROWSER": "off",
        "MINIO_STORAGE_CLASS_STANDARD": "EC:2",
        # Only smaller drives count as the system's drive, which MinIO refuses.
        "MINIO_ROOTDRIVE_THRESHOLD_SIZE": "1MiB",
    }
    (certificates := folder / "certificates").mkdir()
    host = OWN_ADDRESS if form.is_cluster else "127.0.0.1"
    scheme, ca_file = "http", None
    if form.has_https:
        authority = PrivateAuthority(folder, host)
        (certificates / "CAs").mkdir()  # by which the processes trust each other
        shutil.copy(authority.pem, certificates / "CAs" / "ca.crt")
        shutil.copy(authority.chain, certificates / "public.crt")
        shutil.copy(authority.key, certificates / "private.key")
        scheme, ca_file = "https", authority.pem
    drives = [folder / f"disk{number}" for number in DISKS]
    for drive in drives:
        drive.mkdir()
    addresses = [f"{host}:{free_port()}" for _ in (DISKS if form.is_cluster else [1])]
    if form.is_cluster:
        drives = [f"{scheme}://{address}{drive}" for address, drive in zip(addresses, drives, strict=True)]
    daemons = []
    for number, address in enumerate(addresses):
        command = [program, "server", "--address", address, "--certs-dir", certificates, *drives]
        daemons.append(launch(command, folder / f"{number}.log", environment, stack))
    for address in addresses:
        wait_for(f"{scheme}://{address}/minio/health/cluster", daemons, ca_file)
    return Store(f"{scheme}://{addresses[0]}", [daemon.pid for daemon in daemons], ca_file)


def start_seaweedfs(program: Path, form: Form, folder: Path, stack: ExitStack) -> Store:
    key = {"accessKey": ROOT_ACCESS_KEY, "secretKey": ROOT_SECRET_KEY}
    identity = {"name": "root", "credentials": [key], "actions": ["Admin", "Read", "Write", "List"]}
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    ports = {part: PORTS.take(2) for part in WEED_SETTINGS}  # for HTTP, and the next one for gRPC
    daemons = []

    def weed(*words: str) -> None:
        environment = clean_environment(HOME=str(folder), TMPDIR=str(folder))
        command = [program, *words, "-ip.bind=127.0.0.1", *([] if words[0] == "s3" else ["-ip=127.0.0.1"])]
        daemons.append(launch(command, folder / f"{len(daemons)}.log", environment, stack))

    def flags(part: str, prefix: str = "", port: int | None = None) -> list[str]:
        port = port or ports[part]
        return [f"-{prefix}{setting}" for setting in (*WEED_SETTINGS[part], f"port={port}", f"port.grpc={port + 1}")]

    if form is Form.CLUSTER:
        master, filer = (f"-{part}=127.0.0.1:{ports[part]}.{ports[part] + 1}" for part in ("master", "filer"))
        # A process that misses another one at its start waits for seconds, so they start in order.
        weed("master", "-mdir=.", *flags("master"))
        wait_for(f"http://127.0.0.1:{ports['master']}/cluster/status", daemons)
        for number in DISKS:
            (folder / f"disk{number}").mkdir()
            weed("volume", f"-dir=disk{number}", master, *flags("volume", port=PORTS.take(2)))
        weed("filer", "-defaultStoreDir=.", master, *flags("filer"))
        wait_for(f"http://127.0.0.1:{ports['filer']}/", daemons)
        weed("s3", filer, *flags("s3"))
    else:
        for part, port in ports.items():  # no flag moves these sockets
            stack.callback(Path(f"/tmp/seaweedfs-{part}-grpc-{port + 1}.sock").unlink, missing_ok=True)
        weed("server", "-dir=.", "-s3", *(flag for part in ports for flag in flags(part, f"{part}.")))
    wait_for(f"http://127.0.0.1:{ports['s3']}/status", daemons)
    # A new master makes volumes only after 15 s, and uploads that wait for them can fail.
    grow = f"http://127.0.0.1:{ports['master']}/vol/grow?collection={BUCKET}&count=7"
    pids = [daemon.pid for daemon in daemons]
    return Store(f"http://127.0.0.1:{ports['s3']}", pids, finish_start=lambda: wait_for(grow, daemons))


def launch(command: list[str | Path], log: Path, environment: dict[str, str], stack: ExitStack) -> Daemon:
    daemon = Daemon(command, log, environment, log.parent)
    stack.callback(daemon.kill)
    return daemon


def wait_for(url: str, daemons: list[Daemon], ca_file: Path | None = None) -> None:
    def answers() -> bool:
        if ca_file:
            return run(["curl", "--noproxy", "*", "--fail", "--cacert", ca_file, url], check=False).returncode == 0
        return http_status(url) == 200

    wait_until(lambda: all(daemon.require_running() for daemon in daemons) and answers(), f"{url} answers 200")


PEERS = {"minio": ("MinIO", MINIO, start_minio), "seaweedfs": ("SeaweedFS", WEED, start_seaweedfs)}
