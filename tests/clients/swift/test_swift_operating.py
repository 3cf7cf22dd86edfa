"""Requests of Swift count for quotas, limits and usage, and appear in events and logs."""

import json

from harness.accounts import admin_cli, new_account
from harness.bucket_logs import flush, lines_in, logged_in_new_target, text_in
from harness.dialects import dialect_server
from harness.swift import md5, sign_in
from harness.telemetry import usage_counts
from harness.waiting import wait_until
from harness.webhook import Webhook, notify, queue

KEY = "the-key-of-temporary-urls"


def test_every_write_stops_at_the_quota(dialects, tenant, swift):
    bucket = tenant.bucket
    admin_cli(dialects).call("quota", "set", "--bucket", bucket, "--bytes", "6")
    swift.put(f"{bucket}/file", bytes(100_000)).expect(413)
    swift.put(f"{bucket}/new", b"more").expect(413)
    swift.put(f"{bucket}/new", b"4\r\nmore\r\n0\r\n\r\n", {"Transfer-Encoding": "chunked"}).expect(413)
    swift.put(f"{bucket}/new", headers={"X-Copy-From": f"{bucket}/file"}).expect(413)
    swift.put(f"{bucket}/new", b"ok").expect(201)


def test_a_rate_limit_answers_503(dialects, tenant, swift):
    tenant.admin("limit", "set", "--requests", "1")
    wait_until(lambda: swift.head(tenant.bucket).expect(204, 503).status == 503, "a request is refused")


def test_each_request_counts_once(dialects, tenant, swift):
    container = swift.new_container()
    before = wait_until(lambda: usage_counts(dialects, tenant.account.account_id, container), "the PUT is counted")
    swift.store(f"{container}/file", bytes(1_000))
    swift.post(f"{container}/file", {"X-Object-Meta-Colour": "red"}).expect(202)
    swift.read(f"{container}/file")
    listing = swift.get(container).expect(200)
    swift.delete(f"{container}/file").expect(204)

    def counted():
        counts = usage_counts(dialects, tenant.account.account_id, container) - before
        return counts["deletes"] and counts

    assert wait_until(counted, "the requests are counted") == {
        "writes": 2,
        "reads": 1,
        "lists": 1,
        "deletes": 1,
        "received_bytes": 1_000,
        "sent_bytes": 1_000 + len(listing.body),
    }


def test_changes_send_events(dialects):
    swift = sign_in(dialects)
    container = swift.new_container()
    with Webhook() as hook:
        notify(dialects.s3(), container, queue(hook.add_to(dialects).arn))
        swift.store(f"{container}/file")
        swift.put(f"{container}/copy", headers={"X-Copy-From": f"{container}/file"}).expect(201)
        swift.delete(f"{container}/file").expect(204)
        swift.bulk_delete([f"{container}/copy"])
        assert hook.histories(4) == {
            "file": ["ObjectCreated:Put", "ObjectRemoved:Delete"],
            "copy": ["ObjectCreated:Copy", "ObjectRemoved:Delete"],
        }
        assert {one["s3"]["object"].get("eTag") for one in hook.records()} - {None} == {md5(b"text")}
        dialects.admin.command("target", "remove", hook.name, "--force")
    dialects.s3().delete_bucket(Bucket=container)


def test_the_logs_have_the_requests_and_no_secret(tmp_path):
    with dialect_server(tmp_path, "--access-log", tmp_path / "access") as server:
        swift = sign_in(server)
        container = swift.new_container({"X-Container-Meta-Temp-URL-Key": KEY})
        target, path = logged_in_new_target(server, container), f"{container}/file"
        signed = swift.temporary(KEY, "GET", path)
        put = swift.store(path)
        basic = swift.with_basic(server)
        basic.read(path)
        swift.anonymous().get(path, **signed).expect(200)
        swift.anonymous().put(path, **signed).expect(401)
        sign_in(server, new_account(server)).visiting(swift).get(path).expect(403)
        flush(server, container)
        statuses = [line.status for line in lines_in(server.s3(), target) if line.key == "file"]
        assert statuses[:3] == ["201", "200", "200"] and statuses[-1] == "403"
        bucket_log = text_in(server.s3(), target)
    access_log = (tmp_path / "access").read_text()
    lines = [line for line in map(json.loads, access_log.splitlines()) if line["key"] == "file"]
    assert [(line["bucket"], line["status"]) for line in lines] == [(container, n) for n in (201, 200, 200, 401, 403)]
    assert lines[0]["request_id"] in put.header("X-Trans-Id") and lines[0]["received_bytes"] == 4
    secrets = [swift.token, server.secret_key, KEY, signed["temp_url_sig"], basic.credentials["Authorization"][6:]]
    for log in (access_log, bucket_log, server.daemon.log_path.read_text()):
        assert [secret for secret in secrets if secret in log] == []
