"""Starts stores for the tests: one process of `cairn server`, or a cluster of twelve processes. Both kinds offer the
same methods."""

import json
import os
import signal
from pathlib import Path
from urllib.parse import urlsplit

import boto3
from botocore.config import Config

from .certificates import Authority
from .processes import (
    PORTS,
    ROOT_ACCESS_KEY,
    ROOT_SECRET_KEY,
    Daemon,
    cairn_binary,
    clean_environment,
    free_port,
    http_answer,
    http_status,
    http_url,
    pid_alive,
    root_environment,
    run,
    wait_ready,
)
from .sessions import new_client
from .signing import Signer
from .waiting import DEADLINE_SECONDS, wait_until

DOMAIN = "s3.cairn.test"
OSS_DOMAIN = "oss.cairn.test"  # for `--oss-domain`, which the shared stores do not have
DISK_COUNT = 6
NO_MAJORITY = "waiting for a majority of the metadata members"
SEGMENT_SIZE = "64MiB"  # less than the default, so that tests fill segments and disks reserve little space


class Deployment:
    """A running store, with its endpoints and its root key pair."""

    kind = "?"
    region = "us-east-1"
    domain = None
    access_key = ROOT_ACCESS_KEY
    secret_key = ROOT_SECRET_KEY

    endpoints = ()
    swift_url = None  # `open_dialects` sets these two
    oci_url = None

    @property
    def endpoint(self):
        """The first S3 endpoint, as a URL."""
        return self.endpoints[0]

    @property
    def host(self):
        """host:port of the first endpoint, as the Host header spells it."""
        return urlsplit(self.endpoint).netloc

    @property
    def address(self):
        """The first endpoint as a socket address."""
        return self.address_of(0)

    def address_of(self, index):
        """Returns an endpoint as a socket address. Indexes wrap around."""
        parts = urlsplit(self.endpoints[index % len(self.endpoints)])
        return parts.hostname, parts.port

    def signer(self, **changes):
        """Returns a signer for the root key pair. `changes` overrides fields of the `Signer`, such as `region`."""
        return Signer(self.access_key, self.secret_key, self.region).but(**changes)

    def s3(self, gateway=0, retries=0, **options):
        """Returns a boto3 client for one gateway. By default it does not retry, so that tests see every failure."""
        config = Config(
            retries={"total_max_attempts": retries + 1},
            connect_timeout=10,
            read_timeout=options.pop("read_timeout", 120),
            max_pool_connections=64,
            proxies={},
            **options,
        )
        return self.client("s3", self.endpoints[gateway % len(self.endpoints)], config)

    def client(self, service, endpoint=None, config=None):
        """Returns a boto3 client of any AWS service that this store serves, for example `sts`."""
        return new_client(service, self, self.region, endpoint or self.endpoint, config)

    def s3_resource(self):
        """Returns the resource API of boto3 for S3, without retries."""
        config = Config(retries={"total_max_attempts": 1}, proxies={})
        return self.session().resource("s3", endpoint_url=self.endpoint, config=config)

    def session(self):
        """Returns a boto3 session with the root key pair."""
        return boto3.session.Session(
            aws_access_key_id=self.access_key, aws_secret_access_key=self.secret_key, region_name=self.region
        )

    def environment(self, **extra):
        """Returns the environment for command-line clients."""
        return clean_environment(
            AWS_ACCESS_KEY_ID=self.access_key,
            AWS_SECRET_ACCESS_KEY=self.secret_key,
            AWS_DEFAULT_REGION=self.region,
            AWS_REGION=self.region,
            AWS_CONFIG_FILE="/dev/null",
            AWS_SHARED_CREDENTIALS_FILE="/dev/null",
            **extra,
        )

    def logs(self):
        """Returns the logs to show when a test fails."""
        return ""

    def close(self):
        """Stops everything."""


class External(Deployment):
    """An already running store (CAIRN_TEST_ENDPOINT). Used to validate the tests against another S3 server."""

    kind = "external"

    def __init__(self):
        self.endpoints = os.environ["CAIRN_TEST_ENDPOINT"].split(",")
        self.access_key = os.environ.get("CAIRN_TEST_ACCESS_KEY", ROOT_ACCESS_KEY)
        self.secret_key = os.environ.get("CAIRN_TEST_SECRET_KEY", ROOT_SECRET_KEY)
        self.domain = os.environ.get("CAIRN_TEST_DOMAIN")


class Admin:
    """Runs `cairn admin` commands against one admin address. Authenticates with the operator's certificate in the
    folder `certificates`, or with the root key pair if no folder is given."""

    def __init__(self, url, certificates=None):
        self.url = url
        self.certificates = certificates

    def command(self, *words, **options):
        """Runs `cairn admin`, and returns the finished process. The options are those of `run`."""
        proof = ["--certificates", self.certificates] if self.certificates else []
        return run([cairn_binary(), "admin", *words, "--endpoint", self.url, *proof], root_environment(), **options)

    def status(self):
        """Returns the parsed output of `cairn admin status --json`."""
        return self.show("status")

    def heal_status(self):
        """Returns the parsed output of `cairn admin heal status`. Retries while the root shard changes its leader."""
        words = ["heal", "status", "--json"]
        return wait_until(lambda: json.loads(self.command(*words, check=False).stdout), "the healer has a summary")

    def show(self, *words):
        """Runs `cairn admin` with `--json`, and returns the parsed output."""
        return json.loads(self.command(*words, "--json").stdout)

    def refusal(self, *words):
        """Runs a command of `cairn admin` that must fail, and returns its message."""
        done = self.command(*words, seconds=DEADLINE_SECONDS, check=False)
        assert done.returncode == 1, (words, done.stdout, done.stderr)
        return done.stderr.decode()

    def health(self, check):
        """Returns the status and the reason of a health check, such as "ready"."""
        return http_answer(f"{self.url}/health/{check}")

    def serving(self):
        """Returns whether `/health/serving` answers 200: the process takes requests, but may still be catching up."""
        return http_status(f"{self.url}/health/serving") == 200

    def ready(self):
        """Returns whether `/health/ready` answers 200: the process takes requests and has caught up."""
        return http_status(f"{self.url}/health/ready") == 200

    def live(self):
        """Returns whether this process answers at all."""
        return http_status(f"{self.url}/health/live") == 200


class Server(Deployment):
    """`cairn server` with `disk_count` data directories, six by default."""

    kind = "server"
    disk_count = DISK_COUNT
    domain = DOMAIN
    segment_size = SEGMENT_SIZE  # None leaves the choice to the server
    launcher = ()  # a wrapper command that is put before the server's command line, for example to set a memory limit

    def __init__(self, directory, data=None, extra=()):
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.data = Path(data) if data else self.directory
        self.extra = list(extra)
        self.settings = {}
        self.port, self.admin_port = free_port(), free_port()
        self.console_port = free_port()
        self.console_url = f"http://127.0.0.1:{self.console_port}/"
        self.endpoints = [f"http://127.0.0.1:{self.port}"]
        self.admin = Admin(f"http://127.0.0.1:{self.admin_port}")
        self.daemon = None

    def disks(self):
        """Returns the data directories."""
        return [self.data / f"disk{number}" for number in range(1, self.disk_count + 1)]

    def open_dialects(self):
        """Gives the server ports for Swift and for OCI's API, from its next start on."""
        if self.swift_url is None:
            swift, oci = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
            self.settings |= {"CAIRN_SWIFT_LISTEN": swift, "CAIRN_OCI_LISTEN": oci}
            self.swift_url, self.oci_url = http_url(swift), http_url(oci)
        return self

    def launch(self):
        """Starts the process without waiting for it."""
        for disk in self.disks():
            disk.mkdir(parents=True, exist_ok=True)
        self.daemon = Daemon(
            [
                *self.launcher,
                cairn_binary(),
                "server",
                "--data",
                f"{self.data}/disk{{1...{self.disk_count}}}",
                "--listen",
                f"127.0.0.1:{self.port}",
                "--admin-listen",
                f"127.0.0.1:{self.admin_port}",
                "--domain",
                DOMAIN,
                *(["--segment-size", self.segment_size] if self.segment_size else []),
                *self.extra,
            ],
            self.directory / "server.log",
            # A variable, because earlier releases would refuse the flag.
            {**root_environment(), "CAIRN_CONSOLE_LISTEN": f"127.0.0.1:{self.console_port}", **self.settings},
        )
        return self

    def start(self):
        """Starts the process and waits until it is ready."""
        self.launch()
        wait_ready(self.admin.url, self.daemon)
        return self

    def start_or_recover(self, seconds=DEADLINE_SECONDS):
        """Starts the process. If a majority of the metadata copies is lost, runs `cairn admin metadata recover` and
        starts the process again. Returns whether a recovery was needed."""
        self.launch()
        begin = self.daemon.log_path.stat().st_size

        def is_waiting():
            return NO_MAJORITY.encode() in self.daemon.log_path.read_bytes()[begin:]

        wait_until(
            lambda: self.daemon.require_running() and (is_waiting() or self.admin.ready()),
            "the server is ready or waits for metadata",
            seconds,
        )
        if not is_waiting():
            return False
        assert "admin metadata recover" in self.logs(), f"the server waits without naming the recovery:\n{self.logs()}"
        assert self.stop() == 0
        run(
            [
                cairn_binary(),
                "admin",
                "metadata",
                "recover",
                "--data",
                f"{self.data}/disk{{1...{self.disk_count}}}",
            ],
            seconds=DEADLINE_SECONDS,
        )
        self.start()
        return True

    def stop(self):
        """Stops gracefully; returns the exit status."""
        return self.daemon.stop()

    def kill(self):
        """Kills the process at once."""
        self.daemon.kill()

    def logs(self):
        return self.daemon.log() if self.daemon else ""

    def close(self):
        if self.daemon is None:
            return
        try:
            if self.daemon.running():
                assert self.stop() == 0, f"the server ended badly:\n{self.logs()}"
            forbid_panics([self.daemon.log_path])
        finally:
            self.daemon.kill()


class Cluster(Deployment):
    """`cairn cluster up` with 3 metadata, 6 storage, 2 gateway and 1 replicator processes."""

    kind = "cluster"
    metadata_count = 3
    zone_count = None  # divides the metadata nodes and the storage nodes into zone-1, zone-2 and so on
    storage_count = 6
    gateway_count = 2
    replicator_count = 1
    expects_missing_rights = False  # set by tests that cause refused calls on purpose; see `forbid_missing_rights`

    def __init__(self, directory):
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.state = self.directory / "cluster"
        self.authority = Authority(self.state / "certificates")
        self.daemon = None
        self.description = {}
        self.first_port = None

    def launch(self):
        """Starts `cairn cluster up`, the supervisor of all other processes. Does not wait for the cluster."""
        if self.first_port is None:
            with_two_ports = self.metadata_count + self.storage_count + self.gateway_count
            self.first_port = PORTS.take(2 * with_two_ports + self.replicator_count + self.gateway_count)
        self.daemon = Daemon(
            [
                cairn_binary(),
                "cluster",
                "up",
                "--metadata",
                str(self.metadata_count),
                "--storage",
                str(self.storage_count),
                "--gateways",
                str(self.gateway_count),
                "--replicators",
                str(self.replicator_count),
                *(["--zones", str(self.zone_count)] if self.zone_count else []),
                "--dir",
                self.state,
            ],
            self.directory / "cluster.log",
            # A variable instead of `--first-port`, because the upgrade tests may start a release without that option.
            {**root_environment(), "CAIRN_FIRST_PORT": str(self.first_port)},
        )
        return self

    def start(self, seconds=DEADLINE_SECONDS):
        """Starts the cluster, or starts it again, and waits until every process is ready."""
        earlier_starts = self._count_starts()
        self.launch()
        wait_until(self._is_described, "cluster.json describes running processes", seconds)
        wait_until(lambda: self.daemon.require_running() and self._all_ready(), "all processes are ready", seconds)
        # Until the supervisor has announced the cluster, a process that a test kills would fail the whole start.
        wait_until(lambda: self._count_starts() > earlier_starts, "the supervisor announces the cluster", seconds)
        return self

    def _count_starts(self):
        log = self.directory / "cluster.log"
        return log.read_bytes().count(b"press Ctrl-C") if log.exists() else 0

    def reload(self):
        """Reads cluster.json again. In this file, `cairn cluster up` lists the processes and their addresses."""
        self.description = json.loads((self.state / "cluster.json").read_text())
        self.endpoints = [http_url(endpoint) for endpoint in self.description["endpoints"]]
        self.region = self.description.get("region", self.region)
        return self.description

    def _is_described(self):
        self.daemon.require_running()
        self.reload()
        missing = [p["name"] for p in self.processes() if not (p.get("pid") and pid_alive(p["pid"]))]
        if missing:
            # `wait_until` goes on, and shows this error when the time is up.
            raise ValueError(f"{missing} do not run. The supervisor says: {self.daemon.log()[-500:]}")
        return True

    def _all_ready(self):
        return all(self.admin_of(process).ready() for process in self.processes())

    def processes(self, role=None):
        """Returns the processes in cluster.json that have this role. Without `role`, returns all processes."""
        return [p for p in self.description["processes"] if role is None or p["role"] == role]

    def process(self, name):
        """Returns the process with this name."""
        return next(p for p in self.processes() if p["name"] == name)

    @property
    def console_url(self):
        """The console of the first gateway."""
        return f"http://{self.processes('gateway')[0]['console_address']}/"

    def operator_arguments(self):
        """Returns the arguments that a `cairn cluster` command needs to reach this cluster."""
        addresses = ",".join(process["address"] for process in self.processes("metadata"))
        return ["--metadata", addresses, "--certificates", self.authority.operator]

    def admin_of(self, process):
        """Returns an `Admin` that talks to the given process."""
        return Admin(http_url(process["admin_address"]), self.description["operator_certificates"])

    @property
    def admin(self):
        """An `Admin` that talks to the first gateway."""
        return self.admin_of(self.processes("gateway")[0])

    def kill_processes(self, processes):
        """Sends SIGKILL to all of these processes, then waits until they are dead."""
        for process in processes:
            if pid_alive(process["pid"]):
                os.kill(process["pid"], signal.SIGKILL)
        for process in processes:
            wait_until(lambda p=process: not pid_alive(p["pid"]), f"{process['name']} is dead")

    def stop_processes(self, processes):
        """Sends SIGTERM to all of these processes, then waits until they have ended."""
        for process in processes:
            os.kill(process["pid"], signal.SIGTERM)
        for process in processes:
            wait_until(lambda p=process: not pid_alive(p["pid"]), f"{process['name']} has stopped")

    def restart(self, name):
        """Stops a process gracefully, starts it again, and waits until it is ready."""
        self.stop_processes([self.process(name)])
        self.start_processes([self.process(name)])

    def open_dialects(self):
        """Restarts the last gateway with ports for Swift and for OCI's API. S3 clients use the first by default."""
        if self.swift_url is None:
            gateway = self.processes("gateway")[-1]
            swift, oci = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
            configure(gateway, "swift-listen", f'"{swift}"')
            configure(gateway, "oci-listen", f'"{oci}"')
            self.restart(gateway["name"])
            self.swift_url, self.oci_url = http_url(swift), http_url(oci)
        return self

    def kill_everything(self):
        """Kills the supervisor and every process at the same moment."""
        pids = [self.daemon.pid, *(process["pid"] for process in self.processes())]
        for pid in pids:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        self.daemon.process.wait()
        for pid in pids:
            wait_until(lambda p=pid: not pid_alive(p), f"process {pid} is dead")

    def start_processes(self, processes, seconds=DEADLINE_SECONDS, ready=True):
        """Restarts the given processes. Unless `ready` is False, also waits until each of them reports ready."""
        names = [process["name"] for process in processes]
        command = [cairn_binary(), "cluster", "start", "--dir", self.state, *names]
        assert Daemon(command, self.directory / "start.log").wait(seconds) == 0, f"cluster start failed:\n{self.logs()}"
        self.reload()
        for name in names if ready else []:
            wait_until(lambda n=name: self.admin_of(self.process(n)).ready(), f"{name} is ready again", seconds)

    def leaders(self):
        """Returns the metadata processes that lead a shard. The process that leads the most shards comes first."""
        status = self.admin.status()
        addresses = {node["node"]: node["address"] for node in status["nodes"]}
        leading = [addresses.get(shard["leader"], shard["leader"]) for shard in status["shards"]]
        counted = [
            (sum(leader in (p["name"], p["address"]) for leader in leading), p) for p in self.processes("metadata")
        ]
        return [process for count, process in sorted(counted, key=lambda pair: -pair[0]) if count]

    def stop(self):
        """Stops the cluster as Ctrl-C does; returns the exit status of the supervisor."""
        status = self.daemon.stop(signal.SIGINT, seconds=DEADLINE_SECONDS)
        for process in self._started_processes():
            wait_until(lambda p=process: not pid_alive(p["pid"]), f"{process['name']} stopped")
        return status

    def log_paths(self):
        """Returns the paths of the supervisor's log and of each process's log."""
        return [*sorted(self.directory.glob("*.log")), *sorted(self.state.glob("*/log"))]

    def logs(self):
        parts = []
        for path in self.log_paths():
            tail = path.read_bytes()[-3000:].decode("utf-8", "replace")
            parts.append(f"==> {path.relative_to(self.directory)}\n{tail}")
        return "\n".join(parts)

    def close(self):
        if self.daemon is None:
            return
        try:
            if self.daemon.running():
                self.stop()
            forbid_panics(self.log_paths())
            if not self.expects_missing_rights:
                forbid_missing_rights(self.log_paths())
        finally:
            self._end_all()

    def _end_all(self):
        self.daemon.kill()
        for process in self._started_processes():
            if pid_alive(process["pid"]):
                os.kill(process["pid"], signal.SIGKILL)

    def _started_processes(self):
        """Returns the processes that have an id. A start that ended half-way may have listed some of them, or none."""
        if (self.state / "cluster.json").is_file():
            self.reload()
        return [process for process in self.description.get("processes", []) if process.get("pid")]


def configure(process, key, value):
    """Changes the setting `key` in the configuration file of a process. `value` is TOML, or None for the default."""
    path = Path(process["config"])
    lines = [line for line in path.read_text().splitlines(keepends=True) if not line.startswith(f"{key} = ")]
    path.write_text("".join(lines) + ("" if value is None else f"{key} = {value}\n"))


def forbid_panics(paths):
    """Fails if a log contains a panic. Requests and faults must never cause a panic."""
    for path in paths:
        text = path.read_text("utf-8", "replace")
        at = text.find("panicked at")
        assert at < 0, f"panic in {path.name}:\n{text[max(0, at - 500) : at + 2500]}"


def forbid_missing_rights(paths):
    """Fails if a log shows that a process made a call that its role does not allow. A background task silently retries
    a refused call, so only this check notices the refusal."""
    for path in paths:
        refusals = [line for line in path.read_text("utf-8", "replace").splitlines() if "has no right to" in line]
        assert not refusals, f"{path}: {refusals[:3]}"


START = {"server": Server, "cluster": Cluster}


def start_deployment(kind, directory):
    """Starts a store of the given kind. For "external", returns the store that is already running."""
    if kind == "external":
        return External()
    deployment = START[kind](directory)
    if kind == "server":
        deployment.open_dialects()
    try:
        return deployment.start()
    except BaseException as error:
        shown = deployment.logs()
        close_after_failure(deployment)
        raise AssertionError(f"{kind} did not start: {error}\n{shown}") from error


def close_after_failure(deployment):
    """Ends a store that failed to start, whatever state it is in."""
    try:
        deployment.close()
    except AssertionError:
        pass
