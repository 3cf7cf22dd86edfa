"""Starts the tested processes, and stops them by process id. Each has its own Unix session and log file."""

import os
import random
import signal
import socket
import subprocess
import threading
import urllib.error
import urllib.request
from pathlib import Path

from .places import TARGET
from .waiting import DEADLINE_SECONDS, wait_until

LOG_TAIL_BYTES = 12_000
# The kernel uses only higher ports for outgoing connections. So no client takes the port of a stopped server.
LISTENING_PORTS = range(15_000, 32_000)

ROOT_ACCESS_KEY = "AKCAIRNTESTROOT00001"
ROOT_SECRET_KEY = "tests/only+secret/With+Signs/0123456789abcd"


def cairn_binary():
    """Returns the path of the binary under test."""
    path = os.environ.get("CAIRN_BIN") or str(TARGET / "debug/cairn")
    if not os.access(path, os.X_OK):
        raise FileNotFoundError(f"no cairn binary at {path}: build it, or set CAIRN_BIN")
    return path


def clean_environment(**extra):
    """Returns the current environment without proxy settings and without the user's AWS or Cairn settings."""
    kept = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("AWS_", "CAIRN_", "RCLONE_", "RESTIC_")) and not name.lower().endswith("_proxy")
    }
    return {**kept, "AWS_EC2_METADATA_DISABLED": "true", "NO_PROXY": "*", **extra}


def root_environment():
    """Returns an environment with the root key pair of the tests. A new cluster takes its pair from there."""
    return clean_environment(CAIRN_ROOT_ACCESS_KEY=ROOT_ACCESS_KEY, CAIRN_ROOT_SECRET_KEY=ROOT_SECRET_KEY)


class Ports:
    """Hands out free TCP ports of 127.0.0.1.

    A port looks free while its server is stopped or has not started yet. So each test process has its own share of
    `LISTENING_PORTS`, and goes through that share in order."""

    def __init__(self):
        workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", 1))
        # The replacement of a crashed worker gets a number above the count.
        worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % workers
        size = len(LISTENING_PORTS) // workers
        self._share = LISTENING_PORTS[worker * size : (worker + 1) * size]
        # A random beginning keeps two test runs on one machine apart.
        self._next = random.SystemRandom().choice(self._share)
        self._lock = threading.Lock()

    def take(self, count):
        """Returns the first of `count` consecutive free ports."""
        with self._lock:
            while True:
                first = self._next if self._next + count <= self._share.stop else self._share.start
                self._next = first + count
                if all(map(is_free, range(first, first + count))):
                    return first


def is_free(port):
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


PORTS = Ports()


def free_port():
    """Returns a free TCP port of 127.0.0.1."""
    return PORTS.take(1)


def http_answer(url):
    """Returns the status and the body of a GET. The status is None if nobody answers."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(url, timeout=30) as response:
            return response.status, response.read().decode("utf-8", "replace")
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode("utf-8", "replace")
    except OSError:
        return None, ""


def http_status(url):
    """Returns the status of a GET, or None if nobody answers."""
    return http_answer(url)[0]


def http_url(address):
    """Returns an address of cluster.json as a URL."""
    return address if address.startswith("http") else f"http://{address}"


def pid_alive(pid):
    """Returns whether a process still runs. A zombie process counts as running until its last thread has ended,
    because it keeps its ports until then."""
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
        return state != "Z" or len(os.listdir(f"/proc/{pid}/task")) > 1
    except (FileNotFoundError, ProcessLookupError):
        return False


class Daemon:
    """A process in the background, with its log file."""

    recent = []
    """The daemons that have run during the current test. A failure shows their logs."""

    def __init__(self, arguments, log_path, environment=None, cwd=None):
        self.arguments = [str(argument) for argument in arguments]
        self.log_path = Path(log_path)
        self._log = open(self.log_path, "ab")
        self.process = subprocess.Popen(
            self.arguments,
            stdin=subprocess.DEVNULL,
            stdout=self._log,
            stderr=subprocess.STDOUT,
            env=environment or root_environment(),
            cwd=cwd,
            start_new_session=True,
        )
        Daemon.recent.append(self)

    @property
    def pid(self):
        return self.process.pid

    def log(self):
        """Returns the end of the log."""
        data = self.log_path.read_bytes()
        return data[-LOG_TAIL_BYTES:].decode("utf-8", "replace")

    def running(self):
        return self.process.poll() is None

    def require_running(self):
        """Fails with the end of the log if the process has ended."""
        if not self.running():
            raise AssertionError(f"{self.arguments} ended with {self.process.returncode}:\n{self.log()}")
        return True

    def send(self, signal_number):
        """Sends a signal to this process, not to its children."""
        if self.running():
            os.kill(self.pid, signal_number)

    def wait(self, seconds=DEADLINE_SECONDS):
        """Waits until the process ends; returns its exit status."""
        try:
            return self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"{self.arguments} still runs after {seconds} s:\n{self.log()}") from None

    def stop(self, signal_number=signal.SIGTERM, seconds=DEADLINE_SECONDS):
        """Asks the process to stop and waits for it. If it does not end in time, kills it and fails."""
        self.send(signal_number)
        try:
            return self.wait(seconds)
        finally:
            self.kill()

    def kill(self):
        """Kills the process at once."""
        if self.running():
            self.process.kill()
            self.process.wait()
        self._log.close()


def run(arguments, environment=None, seconds=300, check=True, **options):
    """Runs a command; returns the finished process. With `check`, a failure raises an error that shows the output."""
    arguments = [str(argument) for argument in arguments]
    done = subprocess.run(
        arguments, env=environment or clean_environment(), capture_output=True, timeout=seconds, **options
    )
    if check and done.returncode != 0:
        output = (done.stdout + done.stderr).decode("utf-8", "replace")
        raise AssertionError(f"{arguments} ended with {done.returncode}:\n{output[-4000:]}")
    return done


def wait_ready(admin_url, daemon, seconds=DEADLINE_SECONDS):
    """Waits until the process reports that it is ready."""
    wait_until(
        lambda: daemon.require_running() and http_status(f"{admin_url}/health/ready") == 200,
        f"{admin_url}/health/ready answers 200",
        seconds,
    )
