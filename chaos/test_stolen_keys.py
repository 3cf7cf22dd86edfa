"""A thief gains nothing from a revoked or otherwise refused certificate, even with its private key. A stranger without
any certificate gains nothing either."""

import os
import re
import resource
import shutil
import socket
import ssl
from contextlib import ExitStack
from pathlib import Path

import pytest

from harness.certificates import Authority, cert_command
from harness.deployment import Admin
from harness.load import assert_all_read, create_bucket, put_when_possible
from harness.peer_calls import OpenConnections, connect, serving_nodes
from harness.processes import cairn_binary, run
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs the certificates of a cluster"),
]

CLOSED = (ssl.SSLError, ConnectionError)


@pytest.fixture
def cluster(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    return own_cluster.start()


def revoke(cluster, *names):
    cluster.authority.command("revoke", *names, *cluster.operator_arguments())


def data_file(process, name):
    return Path(process["data"][0]) / name


def recover(process):
    run([cairn_binary(), "admin", "metadata", "recover", "--data", process["data"][0]])


def wait_for_line(process, text):
    wait_until(lambda: text in Path(process["log"]).read_text(), f"{process['name']} logs {text!r}")


@pytest.mark.parametrize("refusal", ["revoked", "removed"])
def test_a_starting_process_ignores_a_refused_metadata_node_that_lies(cluster, refusal):
    *real, thief = cluster.processes("metadata")
    gateway, storage = cluster.process("gateway-1"), cluster.process("storage-1")
    bucket, serials = create_bucket(cluster), cluster.authority.serials("current")
    cluster.stop_processes([thief])
    expected = put_when_possible(cluster, bucket, [("unknown-to-the-thief", 100)])
    if refusal == "revoked":
        revoke(cluster, thief["name"])
        entry, remembering = serials[thief["name"]], [real[0], storage]
    else:
        for noun in ("metadata", "node"):
            cluster.admin.show(noun, "remove", "3")
        entry, remembering = thief["name"], [real[0]]
    for process in [real[1], *remembering]:
        wait_until(lambda: entry in data_file(process, refusal).read_text(), "the refusal is stored")

    # The thief runs `metadata recover`, and so leads its own copy of all shards. It claims that the real nodes are
    # excluded from the shards, and that their certificates are revoked.
    recover(thief)
    data_file(thief, "revoked").write_text("\n".join(serials[process["name"]] for process in real))
    cluster.kill_processes([gateway])
    cluster.start_processes([thief])
    cluster.start_processes([gateway])
    assert_all_read(cluster, bucket, expected)

    # A process with a data directory has recorded the revocation or removal there. So it refuses the thief even while
    # all real metadata nodes are down.
    cluster.kill_processes([*real, storage])
    for process in remembering:
        Path(process["log"]).write_text("")
        cluster.start_processes([process], ready=False)
        wait_for_line(process, f"cannot call {thief['address']}: the server is refused")
        cluster.kill_processes([process])


def test_a_deceived_metadata_node_does_not_turn_the_others_against_the_majority(cluster):
    *healthy, deceived = cluster.processes("metadata")
    bucket, serials = create_bucket(cluster), cluster.authority.serials("current")
    cluster.stop_processes([deceived])
    expected = put_when_possible(cluster, bucket, [("before", 100_000)])
    data_file(deceived, "revoked").write_text("\n".join(serials[process["name"]] for process in healthy))
    cluster.start_processes([deceived], ready=False)
    wait_for_line(deceived, "is revoked")

    cluster.authority.issue("operator", "stolen")
    revoke(cluster, "stolen")
    starting = [cluster.process("storage-1"), cluster.process("gateway-1")]
    cluster.kill_processes(starting)
    cluster.start_processes(starting)
    assert_all_read(cluster, bucket, expected)


def test_an_invented_recovery_is_undone_as_the_manual_says(cluster):
    kept, other, deceived = cluster.processes("metadata")
    storage, bucket = cluster.process("storage-1"), create_bucket(cluster)
    cluster.stop_processes([deceived])
    expected = put_when_possible(cluster, bucket, [("before", 100_000)])
    # A thief can falsely tell a node that the other two members were given up (excluded from the shards). The test
    # imitates this with `metadata recover`, which records the same claim in the node's directory.
    recover(deceived)
    cluster.start_processes([deceived], ready=False)
    for process in (kept, other):
        wait_for_line(process, "the metadata node is quarantined")
    wait_until(data_file(storage, "given-up").exists, "the storage node has stored the claim")

    cluster.kill_processes(cluster.processes())
    for name in ("given-up", "given-up-below"):
        data_file(storage, name).unlink(missing_ok=True)
    recover(kept)
    for process in (other, deceived):
        shutil.rmtree(process["data"][0])
        Path(process["data"][0]).mkdir()
    cluster.start_processes([other, deceived], ready=False)
    cluster.start_processes([kept, storage, cluster.process("gateway-1")])
    assert_all_read(cluster, bucket, expected)


def test_revocations_outlive_a_recovery_from_a_member_that_lagged(cluster):
    survivor, *lost = cluster.processes("metadata")
    storage = cluster.process("storage-1")
    heard, missed = (cluster.authority.issue("operator", name) for name in ("heard", "missed"))
    serial = cluster.authority.serials("current")["heard"]
    cluster.kill_processes([cluster.process("gateway-1"), storage])
    cluster.stop_processes([survivor])
    unnoted = cert_command(cluster, "revoke", "--again", check=False)
    assert unnoted.returncode == 1 and b"no revocation is noted" in unnoted.stderr
    revoke(cluster, "heard", "missed")
    cluster.kill_processes(lost)
    # The survivor's Raft log has neither revocation. Write the first one into the survivor's file `revoked`, as if the
    # leader had announced that revocation.
    data_file(survivor, "revoked").write_text(serial)
    recover(survivor)
    cluster.start_processes([survivor, storage])
    assert "is revoked" in connect(storage, heard).call("storage/status").refusal
    assert serial.encode() in cert_command(cluster, "refused").stdout
    connections = OpenConnections([survivor, storage], missed)
    cert_command(cluster, "revoke", "--again")
    connections.wait_for_refusal("is revoked")


def test_the_admin_command_refuses_a_revoked_gateway_and_sends_commands_to_no_other_role(cluster):
    assert "this command needs a gateway" in cluster.admin_of(cluster.process("storage-1")).refusal("user", "list")
    colleague = Admin(cluster.admin.url, cluster.authority.issue("operator", "colleague"))
    with_metadata = ["user", "list", *cluster.operator_arguments()[:2]]
    colleague.command(*with_metadata)
    connections = OpenConnections(cluster.processes("metadata"), cluster.authority.directory / "gateway-1")
    revoke(cluster, "gateway-1")
    reason = "of gateway-1 (role gateway) is revoked"
    assert reason in cluster.admin.refusal("status")
    connections.wait_for_refusal("is revoked")
    assert reason in colleague.refusal(*with_metadata)
    cluster.kill_processes([*cluster.processes("metadata"), cluster.process("gateway-1")])
    assert "cannot read the revoked certificates" in colleague.refusal(*with_metadata)


@pytest.mark.alone
def test_a_revoked_key_and_strangers_cannot_use_up_a_server(cluster):
    node, stolen = cluster.process("metadata-1"), cluster.authority.issue("gateway", "stolen")
    early, watched = connect(node, stolen), OpenConnections(serving_nodes(cluster), stolen)
    revoke(cluster, "stolen")
    watched.wait_for_refusal("is revoked")
    # Begin two calls that each announce a huge message. One uses a connection from before the revocation, the other a
    # new connection. The server must end both calls without waiting for the message.
    early.announce(16_000_000)
    with pytest.raises(CLOSED):
        for _ in range(8):
            early.send(bytes(16_000))
        early.receive_body()
    late = connect(node, stolen)
    late.announce(16_000_000)
    assert late.receive_body() == b"", "the call ends before its message has arrived"

    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for server in (cluster.process("metadata-2"), cluster.process("storage-1")):
        method, kept = f"{server['role']}/status", []
        # A refused peer may keep 16 connections (`REFUSED_CONNECTIONS_MAX` in src/base/rpc/limits.rs).
        for _ in range(16):
            kept.append(connect(server, stolen))
            assert "is revoked" in kept[-1].call(method).refusal
        with pytest.raises(CLOSED):
            connect(server, stolen).call(method)

        # Strangers open 1,200 connections and send nothing. An operator must still be served.
        with ExitStack() as silent:
            for source in ["127.0.0.2", "127.0.0.3"] * 600:
                silent.enter_context(socket.create_connection(server["address"].split(":"), 10, (source, 0)))
            assert not connect(server, cluster.authority.operator).call(method).refusal
            wait_for_line(server, "are closed: too many TLS handshakes")


def memory_contains(pid, text):
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for begin, end in re.findall(r"(?m)^(\w+)-(\w+) rw", Path(f"/proc/{pid}/maps").read_text()):
            memory.seek(int(begin, 16))
            if text in memory.read(int(end, 16) - int(begin, 16)):
                return True
    return False


@pytest.mark.alone
def test_a_gateway_keeps_no_key_file_in_memory_and_leaves_a_server_that_expires(cluster):
    def is_up():
        return next(node["up"] for node in cluster.admin.status()["nodes"] if node["name"] == "storage-1")

    # Give the storage node a short-lived certificate. Renew the gateway's certificate too, so that the gateway opens
    # new connections and sees the short-lived one.
    for name, lifetime in (("storage-1", "12s"), ("gateway-1", "1h")):
        cluster.authority.command("renew", name, "--valid-for", lifetime)
        wait_for_line(cluster.process(name), "tls.crt is in use")
    assert is_up()

    pid, folder = cluster.process("gateway-1")["pid"], cluster.authority.directory / "gateway-1"
    certificate, key = ssl.PEM_cert_to_DER_cert((folder / "tls.crt").read_text()), (folder / "tls.key").read_bytes()
    wait_until(lambda: memory_contains(pid, certificate), "the search finds the certificate")
    wait_until(lambda: not memory_contains(pid, key), "the key file is wiped")

    wait_until(lambda: not is_up(), "the gateway refuses the expired server")


def test_a_storage_node_needs_the_disks_that_belong_to_its_name(cluster, tmp_path):
    storage = cluster.process("storage-1")
    cluster.kill_processes([storage])

    def refusal(*flags):
        done = run([cairn_binary(), "storage", "--config", storage["config"], *flags], check=False)
        assert done.returncode == 1
        return done.stdout + done.stderr

    assert b"a node keeps its name" in refusal("--certificates", cluster.authority.issue("storage", "other"))
    assert b"the name storage-1 belongs to node" in refusal("--data", tmp_path, "--node-advertise", "127.0.0.9:7000")


def test_revoke_refuses_the_directory_of_another_authority(cluster, tmp_path):
    other = Authority(tmp_path / "other").create()
    other.issue("storage", "storage-1")
    for chosen in (["storage-1"], ["--serial", other.serials("current")["storage-1"]]):
        done = cert_command(cluster, "revoke", "--dir", other.directory, *chosen, check=False)
        assert done.returncode == 1 and b"not the authority of this cluster" in done.stderr, done
    assert cert_command(cluster, "refused").stdout == b""

    serial = cluster.authority.serials("current")["storage-1"]
    cert_command(cluster, "revoke", "--dir", other.directory, "--serial", serial)
    assert serial in cert_command(cluster, "refused").stdout.decode()
