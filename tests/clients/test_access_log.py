"""Tests the access log: its fields, the absence of secrets, rotation, a full disk, and a slow reader."""

import http.client
import json
import os
import urllib.request

import pytest
import urllib3

from harness import manual
from harness.errors import refused
from harness.raw_http import connect, send, send_bytes
from harness.signing import plain
from harness.telemetry import metrics
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")

LOST = "cairn_access_log_lost_lines_total"


def logging_to(server, destination):
    server.disk_count, server.extra = 1, ["--access-log", destination]
    return server.start()


def lines_of(path):
    return [json.loads(line) for line in path.read_text().splitlines()]


def test_each_request_has_one_line_without_secrets(own_server, tmp_path):
    log, key = tmp_path / "access", 'a "quoted"\nkey'
    server = logging_to(own_server, log)
    s3 = server.s3(signature_version="s3v4")
    account = server.client("sts").get_caller_identity()["Account"]
    s3.create_bucket(Bucket="logged")
    put = s3.put_object(Bucket="logged", Key=key, Body=b"12345")
    url = s3.generate_presigned_url("get_object", {"Bucket": "logged", "Key": key})
    urllib.request.urlopen(url).read()
    s3.head_object(Bucket="logged", Key=key)
    form = s3.generate_presigned_post("logged", "posted")
    urllib3.request("POST", form["url"], fields={**form["fields"], "file": ("name", b"123")})
    with refused(404, "NoSuchKey"):
        s3.get_object(Bucket="logged", Key="absent")
    stranger = plain("GET", "/logged/posted", server.host).with_headers(("x-amz-security-token", "SECRET-TOKEN"))
    denied = send(server.address, stranger.with_query(("X-Amz-Security-Token", "SECRET-TOKEN")))
    send_bytes(server.address, b"GET /a b?Signature=SECRET-TOKEN HTTP/1.1\r\n\r\n", "GET")
    server.stop()

    lines = lines_of(log)
    columns = ("operation", "account", "bucket", "key", "status", "error_code")
    assert [tuple(line[column] for column in columns) for line in lines] == [
        ("Sts", account, None, None, 200, None),
        ("CreateBucket", account, "logged", None, 200, None),
        ("PutObject", account, "logged", key, 200, None),
        ("GetObject", account, "logged", key, 200, None),
        ("HeadObject", account, "logged", key, 200, None),
        ("PostObject", account, "logged", "posted", 204, None),
        ("GetObject", account, "logged", "absent", 404, "NoSuchKey"),
        ("GetObject", None, "logged", "posted", denied.status, denied.error_code()),
        ("Unknown", None, None, None, 400, "InvalidRequest"),
    ]
    assert lines[2]["request_id"] == put["ResponseMetadata"]["RequestId"]
    assert [(line["received_bytes"], line["sent_bytes"]) for line in lines[2:5]] == [(5, 0), (0, 5), (0, 0)]
    for line in lines:
        assert list(line) == list(json.loads(manual.block("The access log", language="json")))
        assert line["client"] == "127.0.0.1" and line["complete"] and line["first_byte_us"] <= line["last_byte_us"]
    for secret in ("SECRET-TOKEN", url.rpartition("=")[2], form["fields"]["x-amz-signature"], server.secret_key):
        assert secret not in log.read_text()


def test_a_signed_request_that_is_malformed_is_logged_with_its_account(own_server, tmp_path):
    server = logging_to(own_server, tmp_path / "access")
    malformed = plain("GET", "/logged", server.host, [("max-keys", "many")])
    assert send(server.address, server.signer().sign(malformed)).status == 400
    account = server.client("sts").get_caller_identity()["Account"]
    server.stop()
    line = lines_of(tmp_path / "access")[0]
    assert (line["operation"], line["account"]) == ("Unknown", account)


@pytest.mark.slow
def test_an_abandoned_download_counts_only_the_bytes_that_were_sent(own_server):
    server, size = logging_to(own_server, "stdout"), 48 * 1024 * 1024
    server.s3().create_bucket(Bucket="logged")
    server.s3().put_object(Bucket="logged", Key="large", Body=bytes(size))
    with connect(server.address) as connection:
        connection.sendall(server.signer().sign(plain("GET", "/logged/large", server.host)).to_bytes())
        assert connection.recv(12) == b"HTTP/1.1 200"

    def downloads():
        return [json.loads(line) for line in server.logs().splitlines() if '"operation":"GetObject"' in line]

    [line] = wait_until(downloads, "the download is logged")
    assert not line["complete"] and 0 < line["sent_bytes"] < size / 2
    found = metrics(server)
    assert found['cairn_s3_sent_bytes_total{operation="GetObject"}'] == line["sent_bytes"]
    assert found['cairn_s3_incomplete_answers_total{operation="GetObject"}'] == 1


@pytest.mark.slow
def test_the_log_follows_a_rotation_and_outlives_a_full_disk(own_server, tmp_path):
    log = tmp_path / "access"
    server = logging_to(own_server, log)
    server.s3().list_buckets()
    wait_until(lambda: lines_of(log), "the first line is written")
    old = log.rename(tmp_path / "access.1")
    log.symlink_to("/dev/full")  # every write to this device fails as on a full disk
    server.s3().list_buckets()
    wait_until(lambda: metrics(server)[LOST] == 1, "the lost line is counted")
    log.unlink()
    server.s3().list_buckets()
    server.stop()
    assert len(lines_of(old)) == len(lines_of(log)) == 1
    assert "cannot write the access log" in server.logs()


@pytest.mark.slow
def test_a_stuck_log_delays_no_request_and_counts_every_lost_line(own_server, tmp_path):
    log, requests = tmp_path / "pipe", 1_500
    os.mkfifo(log)
    with open(os.open(log, os.O_RDONLY | os.O_NONBLOCK), "rb") as pipe:
        server = logging_to(own_server, log)
        connection = http.client.HTTPConnection(server.host, timeout=DEADLINE_SECONDS)
        # Nobody reads the pipe yet. It fills up, and the server must drop log lines.
        for _ in range(requests):
            connection.request("GET", "/absent/" + "%01" * 1_000)  # escaped as JSON, this key takes 6 KB of the log
            connection.getresponse().read()
        connection.close()
        lost = metrics(server)[LOST]
        server.daemon.process.terminate()
        os.set_blocking(pipe.fileno(), True)
        written = [json.loads(line) for line in pipe]
    assert server.daemon.wait() == 0
    assert lost > 0 and len(written) + lost == requests


def test_a_log_that_cannot_be_opened_stops_the_start(own_server, tmp_path):
    own_server.extra = ["--access-log", tmp_path / "absent/access"]
    assert own_server.launch().daemon.wait() == 1
    assert "access-log: cannot open the file" in own_server.logs()
