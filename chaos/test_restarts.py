"""Processes of every role stop gracefully, so that a restart under load fails no request."""

import http.client
import json
import os
import re
import signal
import ssl
from pathlib import Path
from urllib.parse import quote

import pytest

from harness.balancers import HAProxy, Nginx
from harness.deployment import configure
from harness.keys import AWKWARD_KEYS
from harness.load import assert_all_read, create_bucket, put_all
from harness.processes import cairn_binary, pid_alive, run
from harness.signing import plain
from harness.steady_load import SteadyLoad
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = pytest.mark.faults


def send_head(store, connection, method, path, **parts):
    """Sends the request line and the headers of a signed request, but no body."""
    request = store.signer().sign(plain(method, quote(path), f"{connection.host}:{connection.port}", **parts))
    connection.request(method, request.path, None, dict(request.headers))


def answer_on(connection):
    response = connection.getresponse()
    response.read()
    return response


def assert_passes_requests_unchanged(cluster, balancer, tls):
    """Sends PUTs with awkward object keys through the load balancer. Checks that their signatures stay valid. The
    gateway must also learn the client's real address, and that the client used TLS."""
    bucket = create_bucket(cluster)
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    conditions = [{"NotIpAddress": {"aws:SourceIp": "127.0.0.7"}}, {"Bool": {"aws:SecureTransport": "false"}}]
    policy = {"Version": "2012-10-17", "Statement": [{**deny, "Condition": condition} for condition in conditions]}
    cluster.s3().put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))
    for source, status in [("127.0.0.7", 200), ("127.0.0.8", 403)]:
        connection = http.client.HTTPSConnection("127.0.0.1", balancer.port, source_address=(source, 0), context=tls)
        for name, key in AWKWARD_KEYS.items():
            send_head(cluster, connection, "PUT", f"/{bucket}/{key}", headers=[("x-amz-meta-file_name", "a")])
            assert answer_on(connection).status == status, (balancer.name, name)
        connection.close()


@pytest.mark.timeout(1800)
@pytest.mark.alone
def test_gateways_restart_behind_load_balancers_without_a_failed_request(own_cluster, full_form):
    own_cluster.gateway_count = 3
    cluster = own_cluster.start()
    gateways = cluster.processes("gateway")
    for gateway in gateways:
        configure(gateway, "stop-delay", None)
        configure(gateway, "trusted-proxies", '["127.0.0.1/32"]')
    cluster.stop_processes(gateways)
    cluster.start_processes(gateways)
    restarts = [gateway["name"] for gateway in gateways] * (10 if full_form else 1)
    for kind in (HAProxy, Nginx):
        with kind(cluster) as balancer:
            tls = ssl.create_default_context(cafile=balancer.certificate)
            assert_passes_requests_unchanged(cluster, balancer, tls)
            title = f"{len(restarts)} restarts of gateways behind {balancer.name}"
            with SteadyLoad(cluster, create_bucket(cluster), title, [balancer.url], tls) as load:
                for name in restarts:
                    load.wait_for_requests(50)
                    cluster.restart(name)
                load.wait_for_requests(50)


@pytest.mark.alone
def test_a_stopping_gateway_ends_each_connection_with_an_answer(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    bucket, body = create_bucket(cluster), b"u" * 100_000
    [gateway] = cluster.processes("gateway")
    configure(gateway, "stop-delay", None)
    for timeout in ("idle-timeout", "upload-timeout"):  # so that only the stop can end a connection
        configure(gateway, timeout, '"1h"')
    cluster.restart(gateway["name"])
    [gateway] = cluster.processes("gateway")
    connections = (http.client.HTTPConnection(cluster.host, timeout=DEADLINE_SECONDS) for _ in range(4))
    reused, silent, uploading, new = connections
    silent.connect()
    send_head(cluster, uploading, "PUT", f"/{bucket}/object", body=body)
    send_head(cluster, reused, "GET", f"/{bucket}")
    assert not answer_on(reused).will_close

    os.kill(gateway["pid"], signal.SIGTERM)
    wait_until(lambda: not cluster.admin.ready(), "the gateway is no longer ready")
    for connection in (reused, new):
        send_head(cluster, connection, "GET", f"/{bucket}")
        answer = answer_on(connection)
        assert answer.status == 200 and answer.will_close
    assert silent.sock.recv(1) == b""

    def is_refused():
        try:
            new.connect()
        except ConnectionRefusedError:
            return True
        new.close()

    wait_until(is_refused, "the S3 port is closed")
    uploading.send(body)
    assert answer_on(uploading).status == 200
    wait_until(lambda: not pid_alive(gateway["pid"]), "the gateway has ended")


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("storage_count", [3, 6])
@pytest.mark.alone
def test_storage_and_metadata_nodes_restart_without_a_failed_request(own_cluster, full_form, storage_count):
    own_cluster.storage_count = storage_count
    cluster = own_cluster.start()
    nodes = cluster.processes("storage") + cluster.processes("metadata")
    restarts = [node["name"] for node in nodes] * (10 if full_form else 1)
    title = f"{len(restarts)} restarts of {storage_count} storage and 3 metadata nodes"
    with SteadyLoad(cluster, create_bucket(cluster), title) as load:
        load.wait_for_requests(50)
        for name in restarts:
            # Stop each node as soon as the previously restarted node is ready again.
            cluster.stop_processes([cluster.process(name)])
            load.wait_for_requests(30)
            cluster.start_processes([cluster.process(name)])
        load.wait_for_requests(50)
    assert any("handed the leadership over" in Path(node["log"]).read_text() for node in nodes)


def test_a_cluster_stops_without_warnings(own_cluster):
    cluster = own_cluster.start()
    put_all(cluster, create_bucket(cluster), [("small", 100), ("large", 3_000_000)])
    lengths = {path: len(path.read_text()) for path in cluster.log_paths()}
    assert cluster.stop() == 0
    for path, length in lengths.items():
        assert not re.findall(".*(?:WARN|ERROR).*", path.read_text()[length:]), path
    assert all("frame: stopped" in Path(process["log"]).read_text() for process in cluster.processes())


def test_no_process_is_ready_while_the_metadata_has_no_majority(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    victims = cluster.processes("metadata")[:2]
    others = [cluster.admin_of(process) for process in cluster.processes() if process not in victims]
    cluster.kill_processes(victims)
    wait_until(lambda: not any(admin.ready() for admin in others), "no process is ready")
    assert all(admin.live() for admin in others)
    cluster.start_processes(victims[:1])
    wait_until(lambda: all(admin.ready() for admin in others), "all processes are ready again")


def test_nodes_are_reached_by_the_host_names_that_they_advertise(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    cluster.stop()
    nodes = cluster.processes("metadata") + cluster.processes("storage")
    names = [node["address"].replace("127.0.0.1", "localhost") for node in nodes]
    for node, name in zip(nodes, names):
        configure(node, "node-advertise", json.dumps(name))
    for process in cluster.processes():
        configure(process, "metadata", json.dumps(["gone.invalid:7000", names[0]]))
    cluster.start()
    wait_until(
        lambda: set(names) <= {node["address"] for node in cluster.admin.status()["nodes"]}, "names are registered"
    )
    bucket = create_bucket(cluster)
    assert_all_read(cluster, bucket, put_all(cluster, bucket, [("large", 3_000_000)]))


def test_a_node_that_listens_on_all_addresses_must_advertise_one(tmp_path):
    (tmp_path / "storage.toml").write_text('node-listen = "0.0.0.0:7000"')
    done = run([cairn_binary(), "config", "check", "storage", "--config", tmp_path / "storage.toml"], check=False)
    assert b"node-advertise: other processes cannot connect to 0.0.0.0:7000" in done.stderr
