"""Processes identify each other by their certificates. Callers without a valid certificate must be refused, and
certificates must be replaceable under load.

The expected rights come from docs/reference/security-roles.md, so these tests also keep that page true."""

import http.client
import os
import re
import shutil
import signal
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.certificates import Authority, cert_command
from harness.deployment import configure
from harness.files import pattern
from harness.load import create_bucket
from harness.peer_calls import OpenConnections, connect, encode, serving_nodes
from harness.processes import cairn_binary, run
from harness.steady_load import COUNTS_PREFIX, SteadyLoad
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs the certificates of a cluster"),
]

CHECKOUT = Path(__file__).resolve().parents[1]
ROLES = ["metadata", "storage", "gateway", "operator"]
# The calls in these tests must change nothing, even if they are allowed. So each call either has arguments (its "head")
# that cannot be decoded, or names a shard that does not exist.
UNREADABLE_HEAD, NO_SUCH_SHARD = b"\xff", 9_999
ROOT_SHARD = 0
# The length of a storage node's stall. It exceeds `CONNECT_WAIT_MAX` in src/base/rpc/limits.rs even if a request
# connects twice, and is well below `FRAGMENT_READ_MAX` in src/data/objects/limits.rs.
STALL_SECONDS = 5


def source(path):
    return (CHECKOUT / path).read_text()


def documented_rights(heading):
    """Returns the allowed roles for each name in the table below a heading of docs/reference/security-roles.md."""
    section = source("docs/reference/security-roles.md").split(f"## {heading}\n")[1].split("\n#")[0]
    rights = {}
    for row in re.findall(r"(?m)^\| `.*", section):
        names, *marks = row.split("|")[1:-1]
        for name in re.findall("`(.*?)`", names):
            rights[name] = {role for role, mark in zip(ROLES, marks, strict=True) if mark.strip() == "yes"}
    return rights


def variants(path, enum):
    """Reads an enum in a Rust source file. Returns {variant name: the number that encodes the variant}."""
    body = source(path).split(f"pub enum {enum} {{")[1].split("\n    }")[0]
    return {name: int(tag) for tag, name in re.findall(r"(\d+) => (\w+)", body)}


METHODS = documented_rights("Methods")
COMMAND_TAGS = variants("src/meta/catalog/command/body.rs", "CommandBody")
QUERY_TAGS = variants("src/meta/catalog/query/mod.rs", "Query")


def submit(connection, name, fields=b"", shard=NO_SUCH_SHARD):
    """Sends the command `name` to a metadata node. `fields` maps field tags to values. The tags are the numbers in the
    command's definition in src/meta/catalog/command/."""
    # Two commands have a number as their body; all others have a record. The type must be correct, because a body of
    # the wrong type fails before the rights are checked.
    fields = 1 if name in ("RaiseFormat", "SetRegionNumber") else fields
    if name == "ReportJob" and not fields:
        fields = {1: "processes"}  # the only job that every node may report
    return connection.call("metadata/submit", encode({1: shard, 2: {5: {COMMAND_TAGS[name]: fields}}}))


def query(connection, name, shard=NO_SUCH_SHARD):
    return connection.call("metadata/query", encode({1: shard, 2: {QUERY_TAGS[name]: b""}}))


@pytest.fixture
def cluster(own_cluster):
    """A small cluster. In other tests, a call that is refused for lack of a right fails the test. Not here."""
    own_cluster.storage_count, own_cluster.expects_missing_rights = 2, True
    return own_cluster.start()


def server_of(cluster, method):
    return cluster.process("metadata-1" if method.startswith("metadata/") else "storage-1")


def node_id(cluster, name):
    return max(node["node"] for node in cluster.admin.status()["nodes"] if node["name"] == name)


def test_every_method_command_and_query_has_a_row_in_the_table_of_rights():
    handled = {"disks/order", "metadata/activity"}
    for service, path in (("metadata", "src/meta/metadata/service/handler.rs"), ("storage", "src/data/storage/handler.rs")):
        handled |= {f"{service}/{method}" for method in re.findall(r'"([a-z-]+)" =>', source(path))}
    assert set(METHODS) == handled == set(re.findall(r'allow\("(.*?)"', source("src/run/node/rights.rs")))
    assert set(documented_rights("Commands")) == set(COMMAND_TAGS)
    assert set(documented_rights("Queries")) == set(QUERY_TAGS)


def test_every_method_refuses_strangers_and_wrong_roles(cluster, tmp_path):
    ours, theirs = cluster.authority, Authority(tmp_path).create()
    expired = {role: ours.issue(role, f"expired-{role}", "--valid-for", "10s") for role in ROLES}
    expiring = OpenConnections(serving_nodes(cluster), expired[ROLES[-1]])
    valid = {role: ours.issue(role, f"valid-{role}") for role in ROLES}
    foreign = {role: theirs.issue(role, f"valid-{role}") for role in ROLES}
    revoked = {role: ours.issue(role, f"revoked-{role}") for role in ROLES}
    still_open = [OpenConnections(serving_nodes(cluster), folder) for folder in revoked.values()]
    ours.command("revoke", *(folder.name for folder in revoked.values()), *cluster.operator_arguments())
    for connections in still_open:
        connections.wait_for_refusal("is revoked")
    expiring.wait_for_refusal("has expired")

    refused = []
    for method, allowed in METHODS.items():
        # The role in each bad certificate is allowed to call the method, so the role is never the reason for the
        # refusal.
        server, role = server_of(cluster, method), min(allowed)
        # The cases: no certificate, one of another authority, an expired one, TLS 1.2, and no TLS at all.
        for stranger in ([None], [foreign[role]], [expired[role]], [valid[role], ssl.TLSVersion.TLSv1_2], [None, None]):
            with pytest.raises((ssl.SSLError, ConnectionError, http.client.BadStatusLine)):
                connect(server, *stranger).call(method, UNREADABLE_HEAD)
            refused.append(True)
        refused.append("is revoked" in connect(server, revoked[role]).call(method, UNREADABLE_HEAD).refusal)
        assert refused[-1], method
        for role in ROLES:
            refused.append(bool(connect(server, valid[role]).call(method, UNREADABLE_HEAD).refusal))
            assert refused[-1] == (role not in allowed), (method, role)
    for role in ROLES:
        connection = connect(cluster.process("metadata-1"), valid[role])
        assert "an unknown method" in connection.call("metadata/shutdown").refusal
        for heading, send in (("Commands", submit), ("Queries", query)):
            for name, allowed in documented_rights(heading).items():
                refused.append(bool(send(connection, name).refusal))
                assert refused[-1] == (role not in allowed), (name, role)
    print(
        f"{COUNTS_PREFIX}strangers: {len(METHODS)} methods, {len(COMMAND_TAGS)} commands, {len(QUERY_TAGS)} queries; "
        f"{sum(refused)} calls refused and {refused.count(False)} allowed as documented"
    )

    grow = [cairn_binary(), "cluster", "grow", "--metadata", cluster.process("metadata-1")["address"], "--certificates"]
    for folders, reason in ((revoked, b"is revoked"), (foreign, b"not issued by an"), (expired, b"has expired")):
        assert reason in run([*grow, folders["operator"]], check=False).stderr

    # A metadata node that restarts alone cannot ask the root shard which certificates are revoked. It must still refuse
    # those that were revoked before the restart.
    first = cluster.process("metadata-1")
    cluster.kill_processes(cluster.processes("metadata"))
    cluster.start_processes([first], ready=False)
    connection = wait_until(lambda: connect(first, revoked["metadata"]), "the node listens")
    assert "is revoked" in connection.call("metadata/vote").refusal


def test_a_node_cannot_pose_as_another(cluster):
    def refusals(holder, call):
        """Makes `call` on each metadata node, with the certificate of the process `holder`. Joins the refusals."""
        folder = cluster.authority.directory / holder
        return "".join(call(connect(process, folder)).refusal for process in cluster.processes("metadata"))

    def wait_for_refusal(holder, call, reason):
        # Only the leader of the root shard checks registrations, and the leader may be changing.
        wait_until(lambda: f"no right to {reason}" in refusals(holder, call), f"{holder} may not {reason}")

    def register(claim, name, role):
        """Returns a call that registers a node. A claim is the random bytes by which a node identifies itself."""
        # Field 4 is the node's profile, which holds its name and role.
        return lambda node: submit(node, "RegisterNode", {2: claim, 4: {1: name, 3: role}}, ROOT_SHARD)

    victim, voter = node_id(cluster, "storage-2"), node_id(cluster, "metadata-2")
    # storage-1 tries to register with the claim of storage-2.
    claim = bytes.fromhex((Path(cluster.process("storage-2")["data"][0]) / "node").read_text())
    wait_for_refusal("storage-1", register(claim, "storage-1", "storage"), "register a node")
    wait_for_refusal("storage-1", register(claim, "storage-2", "storage"), "register a node")
    wait_for_refusal("storage-1", register(b"new", "storage-1", "metadata"), "register a node")
    for role in ("storage", "gateway", "metadata"):
        # A node must not register a second node under its own name. If the first node were removed later, the
        # certificate could still act as the second.
        wait_for_refusal(f"{role}-1", register(b"second", f"{role}-1", role), "register a node")
    assert not refusals("storage-2", register(claim, "storage-2", "storage"))
    wait_for_refusal("storage-1", lambda node: submit(node, "RegisterDisk", {4: victim}, ROOT_SHARD), "register a disk")
    wait_for_refusal("storage-1", lambda node: node.call("metadata/report", encode({1: victim})), "act as node")
    wait_for_refusal("gateway-1", lambda node: submit(node, "OpenSession", {1: victim}), "act as node")
    wait_for_refusal("storage-1", lambda node: submit(node, "ReportJob", {1: "sweep", 2: victim}), "act as node")
    wait_for_refusal("storage-1", lambda node: submit(node, "ReportJob", {1: "walk"}), "report this job")
    wait_for_refusal("metadata-1", lambda node: submit(node, "ReportJob", {1: "sweep"}), "report this job")
    wait_for_refusal("metadata-1", lambda node: submit(node, "ReportJob", {1: "processes", 2: victim}), "act as node")
    for method in ("append", "vote", "pre-vote", "snapshot", "transfer", "hello"):
        wait_for_refusal("metadata-1", lambda node: node.call(f"metadata/{method}", encode({2: voter})), "act as node")

    in_session = encode({1: NO_SUCH_SHARD, 2: {1: 1, 5: {COMMAND_TAGS["MarkDegraded"]: b""}}})
    wait_for_refusal("storage-1", lambda node: node.call("metadata/submit", in_session), "use a session")
    for command, fields, reason in (
        ("RegisterNode", {4: {1: "x" * 3_000}}, "send a registration of more than"),
        ("RegisterDisk", {7: "x" * 3_000}, "send a registration of more than"),
        ("RegisterNode", {3: 2**64 - 1}, "choose the id"),
        ("RegisterDisk", {3: 2**64 - 1, 4: node_id(cluster, "storage-1")}, "choose such a high id"),
    ):
        wait_for_refusal("storage-1", lambda node: submit(node, command, fields, ROOT_SHARD), reason)

    neighbour = connect(cluster.process("storage-2"), cluster.authority.directory / "storage-1")
    huge_epoch = encode({1: 1, 2: {1: 1, 2: 2**30}})
    assert "no right to raise an epoch" in neighbour.call("storage/raise-epochs", huge_epoch).refusal

    # storage-1 poses as other nodes: it listens on the address of storage-2, and then on that of metadata-3.
    log, impostor = Path(cluster.process("gateway-1")["log"]), cluster.process("storage-1")
    configure(impostor, "node-advertise", f'"{impostor["address"]}"')
    for name, expected in (("storage-2", "storage-2"), ("metadata-3", "the role metadata")):
        cluster.kill_processes([cluster.process(name), cluster.process("storage-1")])
        configure(impostor, "node-listen", f'"{cluster.process(name)["address"]}"')
        cluster.start_processes([impostor])
        warning = f"the certificate belongs to storage-1 (role storage), but {expected} was expected"
        wait_until(lambda: warning in log.read_text(), "the gateway refuses the server")


def test_a_removed_node_is_refused_until_its_name_is_readmitted(cluster):
    leaving = [cluster.process("gateway-2"), cluster.process("storage-2")]
    staying = [process for process in serving_nodes(cluster) if process not in leaving]
    cluster.kill_processes(leaving)
    for process in leaving:
        name = process["name"]
        connections = OpenConnections(staying, cluster.authority.directory / name)
        remove = ["node", "remove", str(node_id(cluster, name))]
        wait_until(lambda: cluster.admin.command(*remove, check=False).returncode == 0, "the node is removed")
        connections.wait_for_refusal("was removed")
        assert name.encode() in cert_command(cluster, "refused").stdout
        readmitted = cert_command(cluster, "readmit", process["role"], name).stdout.decode()
        for directory in process["data"]:
            shutil.rmtree(directory)
            os.mkdir(directory)
        cluster.start_processes([process])
        assert f"as node {node_id(cluster, name)}." in readmitted


def test_a_node_works_with_a_certificate_from_another_tool(cluster, tmp_path):
    """Imitates cert-manager and Kubernetes: an RSA key, an empty subject, and files behind a symbolic link."""
    process, authority = cluster.process("storage-1"), cluster.authority.directory / "ca" / "current.pem"
    extensions = ["subjectAltName=critical,DNS:storage-1.storage.cairn.internal", "basicConstraints=CA:FALSE"]
    request = ["openssl", "req", "-x509", "-CA", authority, "-newkey", "rsa:2048", "-nodes", "-subj", "/"]
    request += ["-addext", extensions[0], "-addext", extensions[1], "-keyout", "tls.key", "-out", "tls.crt"]
    run(request, cwd=tmp_path)
    folder = cluster.authority.directory / "storage-1"
    shutil.copy(folder / "ca.crt", tmp_path)
    shutil.rmtree(folder)
    folder.symlink_to(tmp_path)
    wait_until(lambda: "tls.crt is in use" in Path(process["log"]).read_text(), "the files are in use")

    def is_up():
        return next(node["up"] for node in cluster.admin.status()["nodes"] if node["name"] == "storage-1")

    cluster.restart("storage-1")
    assert is_up()
    serial = run(["openssl", "x509", "-noout", "-serial", "-in", folder / "tls.crt"]).stdout.decode().split("=")[1]
    cert_command(cluster, "revoke", "--serial", serial.strip())
    wait_until(lambda: not is_up(), "the gateway refuses the revoked server")


def change_files(cluster, file, *command):
    """Runs `cairn cluster cert`, and waits until every process has loaded its `file` again, for example "tls.crt"."""

    def reloads():
        return [Path(process["log"]).read_text().count(f"/{file} is in use") for process in cluster.processes()]

    before = reloads()
    cluster.authority.command(*command)
    wait_until(lambda: all(now > old for now, old in zip(reloads(), before)), f"{file} is in use")


@pytest.mark.alone
def test_a_read_outlasts_a_stall_of_the_storage_nodes_right_after_a_renewal(own_cluster):
    """After a renewal, a gateway must open new connections. A slow handshake must not make a node look dead."""
    cluster = own_cluster.start()
    s3, bucket, body = cluster.s3(), create_bucket(cluster), pattern(200_000, "stall")
    s3.put_object(Bucket=bucket, Key="key", Body=body)
    change_files(cluster, "tls.crt", "renew", "--all")
    with ThreadPoolExecutor() as pool:
        try:
            for process in cluster.processes("storage"):
                os.kill(process["pid"], signal.SIGSTOP)
            read = pool.submit(lambda: s3.get_object(Bucket=bucket, Key="key")["Body"].read())
            time.sleep(STALL_SECONDS)
        finally:
            for process in cluster.processes("storage"):
                os.kill(process["pid"], signal.SIGCONT)
        assert read.result() == body


@pytest.mark.alone
def test_the_authority_and_all_certificates_change_under_load(own_cluster, full_form):
    cluster = own_cluster.start()
    authority, rounds = cluster.authority, 5 if full_form else 1
    title = f"rotation of {rounds} CA, {2 * rounds * len(cluster.processes())} certificates"
    with SteadyLoad(cluster, create_bucket(cluster), title) as load:
        for _ in range(rounds):
            load.wait_for_requests(100)
            old = OpenConnections(serving_nodes(cluster), authority.operator)
            for step, file in (("begin", "ca.crt"), ("reissue", "tls.crt"), ("finish", "ca.crt")):
                assert not any(old.refusals())
                change_files(cluster, file, "rotate", step)
                load.wait_for_requests(100)
            old.wait_for_refusal("not issued by an authority")

            # The way to replace leaked keys without an outage: renew first, then revoke the old certificates.
            old, serials = OpenConnections(serving_nodes(cluster), authority.operator), authority.serials("current")
            change_files(cluster, "tls.crt", "renew", "--all")
            for serial in serials.values():
                authority.command("revoke", "--serial", serial, *cluster.operator_arguments())
            old.wait_for_refusal("is revoked")
            assert authority.serials("revoked") == serials
        load.wait_for_requests(200)
    for process in serving_nodes(cluster):
        shown = connect(process, authority.operator).stream.getpeercert(binary_form=True)
        assert shown == ssl.PEM_cert_to_DER_cert((authority.directory / process["name"] / "tls.crt").read_text())
    assert all(node["up"] for node in cluster.admin.status()["nodes"])


def test_config_check_names_every_unusable_certificate(tmp_path):
    authority = Authority(tmp_path).create()
    own, other = authority.issue("gateway", "own"), authority.issue("storage", "other")

    def check(folder):
        settings = {"certificates": folder, "metadata": "meta:7000", "cluster-key-file": "key"}
        for prefix in ("tls", "admin-tls"):
            settings |= {f"{prefix}-certificate": own / "tls.crt", f"{prefix}-key": folder / "tls.key"}
        (tmp_path / "gateway.toml").write_text("".join(f'{key} = "{value}"\n' for key, value in settings.items()))
        return run([cairn_binary(), "config", "check", "gateway", "--config", tmp_path / "gateway.toml"], check=False)

    assert check(own).returncode == 0
    said = check(other).stderr
    assert b"the role gateway was expected" in said and said.count(b"the key does not belong") == 2
    assert check(tmp_path / "missing").stderr.count(b"No such file") == 3
