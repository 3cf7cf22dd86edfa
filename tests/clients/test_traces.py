"""OpenTelemetry traces. The tests decode them with OpenTelemetry's official Protocol Buffers definitions."""

import os
import secrets
import socket
import ssl
import time
from collections import Counter

import pytest
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status

from harness import manual
from harness.raw_http import send
from harness.signing import UNSIGNED, plain
from harness.telemetry import metrics
from harness.tls import ELLIPTIC, issue, new_certificate
from harness.traces import attributes, receiving
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")

CLIENT_SPAN = bytes.fromhex("00f067aa0ba902b7")
BODY = bytes(3 * 1024 * 1024)


def traced(store, method, path, body=b"", flags="01", status=200):
    """Sends a request with a `traceparent` header, and returns the id of its trace. `flags` is the last field of that
    header: "01" asks the server to record the trace, and "00" asks it not to."""
    trace = secrets.token_bytes(16)
    request = store.signer().sign(plain(method, path, store.host, body=body), UNSIGNED)
    answer = send(store.address, request.with_headers(("traceparent", f"00-{trace.hex()}-{CLIENT_SPAN.hex()}-{flags}")))
    assert answer.status == status, answer
    return trace


def tree(receiver, trace):
    """Checks that a trace is one tree. Returns its root span, and the number of spans per (service, span name)."""
    found = [(service, span) for service, span in receiver.spans if span.trace_id == trace]
    ids = {span.span_id for _, span in found}
    assert len(ids) == len(found)
    [root] = [span for _, span in found if span.parent_span_id not in ids]
    assert all(root.start_time_unix_nano <= span.start_time_unix_nano < span.end_time_unix_nano for _, span in found)
    return root, Counter((service, span.name) for service, span in found)


def test_a_request_is_one_tree_across_gateway_metadata_and_storage(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 3, 1
    cluster = own_cluster.start()
    cluster.s3().create_bucket(Bucket="traced")
    cluster.stop()
    with receiving() as receiver:
        settings = manual.block("Traces", language="toml", replace={"collector:4318": receiver.address, "0.01": "0.0"})
        for process in cluster.processes():
            with open(process["config"], "a") as config:
                config.write(settings)
        cluster.start()
        cluster.s3(retries=5).put_object(Bucket="traced", Key="not-traced", Body=BODY)
        began = time.time_ns()
        put, get = traced(cluster, "PUT", "/traced/key", BODY), traced(cluster, "GET", "/traced/key")
        cluster.stop()  # each process sends its last spans before it ends

    assert {span.trace_id for _, span in receiver.spans} == {put, get}
    root, names = tree(receiver, put)
    assert (root.name, root.kind, root.parent_span_id) == ("PutObject", Span.SPAN_KIND_SERVER, CLIENT_SPAN)
    assert began < root.start_time_unix_nano < time.time_ns()
    assert attributes(root)["http.request.body.size"] == len(BODY)
    assert names["cairn-storage", "write fragment"] >= 2 and names["cairn-metadata", "commit command"], names
    root, names = tree(receiver, get)
    assert attributes(root)["http.response.body.size"] == len(BODY)
    assert names["cairn-storage", "read cells"] >= 3 and names["cairn-metadata", "answer query"], names


def test_a_server_begins_traces_of_its_own_and_sends_them_over_tls(own_server, tmp_path):
    new_certificate(tmp_path, "ca", ELLIPTIC, "-addext", "keyUsage=keyCertSign")
    issue(tmp_path, "receiver", "IP:127.0.0.1")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "receiver.crt", tmp_path / "receiver.key")
    with receiving(tls) as receiver:
        own_server.disk_count = 1
        own_server.extra = ["--trace-endpoint", f"https://{receiver.address}", "--trace-ratio", "1"]
        own_server.extra += ["--trace-ca-file", tmp_path / "ca.crt"]
        server = own_server.start()
        traced(server, "PUT", "/traced", flags="00")
        answer = server.s3().put_object(Bucket="traced", Key="key", Body=BODY)
        wait_until(lambda: receiver.spans, "spans arrive while the server runs")
        traced(server, "GET", "/traced/absent", flags="malformed", status=404)
        traced(server, "GET", "/traced/key", flags="00")
        failed = send(server.address, server.signer().sign(plain("GET", "/traced/key", server.host, [("torrent", "")])))
        assert failed.status == 501
        server.stop()

    traces = dict.fromkeys(span.trace_id for _, span in receiver.spans)
    (put, names), (absent, _), (unknown, _) = (tree(receiver, trace) for trace in traces)
    assert attributes(put)["aws.request_id"] == answer["ResponseMetadata"]["RequestId"]
    assert names["cairn-server", "write fragment"] == names["cairn-server", "commit command"] == 1
    assert put.parent_span_id == absent.parent_span_id == b""
    assert (attributes(absent)["cairn.error_code"], absent.status.code) == ("NoSuchKey", Status.STATUS_CODE_UNSET)
    assert unknown.status.code == Status.STATUS_CODE_ERROR
    assert "cannot send traces" not in server.logs()


@pytest.mark.slow
def test_a_silent_receiver_delays_no_request_and_lost_spans_are_counted(own_server):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        own_server.disk_count = 1
        own_server.extra = ["--trace-endpoint", f"http://127.0.0.1:{silent.getsockname()[1]}"]
        server = own_server.start()
        traced(server, "GET", "/")
        silent.settimeout(DEADLINE_SECONDS)
        with silent.accept()[0]:
            traced(server, "GET", "/")
            assert metrics(server)["cairn_trace_lost_spans_total"] == 0, "the first batch still waits"
    wait_until(lambda: metrics(server)["cairn_trace_lost_spans_total"], "lost spans are counted")
    assert server.stop() == 0
    assert server.logs().count("cannot send traces") == 1
