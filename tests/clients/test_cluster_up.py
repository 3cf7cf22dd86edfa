"""`cairn cluster up` while it starts: its ports, its children that end, and stop signals."""

import errno
import os
import signal
import socket

import pytest

from harness.deployment import Admin
from harness.processes import cairn_binary, pid_alive, run
from harness.waiting import DEADLINE_SECONDS, wait_until


@pytest.fixture
def cluster(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count, own_cluster.replicator_count = 2, 1, 0
    return own_cluster


class PausedStart:
    """Starts a new cluster in which one process hangs, because its configuration file is a named pipe."""

    def __init__(self, cluster, name):
        self.path = cluster.state / name / "config.toml"
        self.path.parent.mkdir(parents=True)
        os.mkfifo(self.path)
        with open(os.open(self.path, os.O_RDONLY | os.O_NONBLOCK), "rb") as pipe:
            cluster.launch()
            wait_until(
                lambda: cluster.daemon.require_running() and cluster.reload() and cluster.process(name)["pid"],
                f"{name} is started",
            )
            self.configuration = pipe.read()

    def restore_file(self):
        self.path.unlink()
        self.path.write_bytes(self.configuration)

    def resume(self):
        """Gives the waiting process its configuration."""
        flags = os.O_WRONLY | os.O_NONBLOCK
        pipe = wait_until(lambda: os.open(self.path, flags), "the process opens its file")
        self.restore_file()
        os.write(pipe, self.configuration)
        os.close(pipe)


def listen_on(address):
    host, _, port = address.rpartition(":")
    return socket.create_server((host, int(port)))


def running(cluster):
    return [p["name"] for p in cluster.reload()["processes"] if p["pid"] and pid_alive(p["pid"])]


@pytest.mark.parametrize(("name", "stop_signal"), [("metadata-1", signal.SIGTERM), ("storage-1", signal.SIGINT)])
def test_a_signal_stops_the_start_and_the_next_start_finishes_it(cluster, name, stop_signal):
    paused = PausedStart(cluster, name)
    assert cluster.daemon.stop(stop_signal, DEADLINE_SECONDS) == 0
    assert running(cluster) == []
    assert cluster.process("gateway-1")["pid"] is None
    paused.restore_file()
    assert cluster.start().s3().list_buckets()["Buckets"] == []


def test_a_cluster_can_be_stopped_as_soon_as_it_has_listed_its_processes(cluster):
    cluster.launch()
    wait_until(lambda: cluster.daemon.require_running() and (cluster.state / "cluster.json").is_file(), "a list")
    assert cluster.stop() == 0
    assert running(cluster) == []


@pytest.mark.parametrize("name", ["metadata-2", "storage-2"])
def test_a_process_that_ends_is_named_while_the_start_waits_for_another(cluster, name):
    PausedStart(cluster, "storage-1")
    cluster.kill_processes([cluster.process(name)])
    assert cluster.daemon.wait(DEADLINE_SECONDS) == 1
    assert f"{name} has ended: its log {cluster.process(name)['log']}" in cluster.daemon.log()
    assert running(cluster) == []


def test_no_other_program_can_take_the_ports_of_a_process_that_starts_later(cluster):
    paused = PausedStart(cluster, "storage-1")
    for key in ("address", "admin_address"):
        with pytest.raises(OSError, match=os.strerror(errno.EADDRINUSE)):
            listen_on(cluster.process("gateway-1")[key]).close()
    paused.resume()
    wait_until(
        lambda: cluster.daemon.require_running() and "S3 is served" in cluster.daemon.log(),
        "the cluster is announced",
    )
    assert cluster.s3().list_buckets()["Buckets"] == []


@pytest.mark.parametrize("name", ["metadata-1", "gateway-1"])
def test_no_other_program_can_take_the_ports_of_a_process_that_has_not_bound_them_yet(cluster, name):
    paused = PausedStart(cluster, name)
    for key in ("address", "admin_address"):
        with pytest.raises(OSError, match=os.strerror(errno.EADDRINUSE)):
            listen_on(cluster.process(name)[key]).close()
    paused.resume()
    wait_until(
        lambda: cluster.daemon.require_running() and "S3 is served" in cluster.daemon.log(),
        "the cluster is announced",
    )
    assert cluster.s3().list_buckets()["Buckets"] == []
    # Only the process itself has kept the sockets.
    cluster.kill_processes([cluster.process(name)])
    for key in ("address", "admin_address"):
        listen_on(cluster.process(name)[key]).close()


def test_cluster_start_does_not_take_another_program_for_its_process(cluster, own_server):
    victim = cluster.start().process("storage-1")
    cluster.kill_processes([victim])
    own_server.disk_count, own_server.admin_port = 1, int(victim["admin_address"].rpartition(":")[2])
    own_server.admin = Admin(f"http://{victim['admin_address']}")
    own_server.start()
    done = run([cairn_binary(), "cluster", "start", "--dir", cluster.state, "storage-1"], check=False)
    assert done.returncode == 1 and f"storage-1 cannot listen on {victim['admin_address']}" in done.stderr.decode()


def test_a_later_start_names_a_taken_port_before_it_starts_any_process(cluster):
    paused = PausedStart(cluster, "metadata-1")
    cluster.daemon.stop(seconds=DEADLINE_SECONDS)
    paused.restore_file()
    before = cluster.reload()
    for key in ("address", "admin_address"):
        address = cluster.process("gateway-1")[key]
        with listen_on(address):
            assert cluster.launch().daemon.wait(DEADLINE_SECONDS) == 1
        assert f"gateway-1 cannot listen on {address}" in cluster.daemon.log()
        assert cluster.reload() == before
