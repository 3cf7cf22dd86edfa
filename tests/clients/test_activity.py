"""The overview of recent requests, `cairn admin trace`, and `mc admin trace`. In a cluster they cover both gateways."""

import base64
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from urllib.parse import quote

import pytest
import urllib3
from botocore.exceptions import ClientError

from harness.accounts import Keys, admin_cli, new_bucket_name, random_name
from harness.activity import cairn_trace, console_urls, mc_trace, overview, refused_request, states, wait_for_all
from harness.console_http import Visitor
from harness.console_roles import marked_role
from harness.foreign_stores import MC
from harness.identity import allow, deny, policy, temporary
from harness.kept_data import FOLDER, restore, shrink
from harness.mc import Mc, needs_real_mc
from harness.processes import http_status
from harness.raw_http import Request, send
from harness.releases import OLD, PREVIOUS_BINARY, running, upgrade_command, upgrade_status
from harness.shifted_clock import ShiftedClock
from harness.signing import Signer, plain
from harness.waiting import wait_until

MANY = 3_000


def requests_of(trace, *fields):
    return sorted(tuple(line[field] for field in fields) for line in trace.documents() if "operation" in line)


def read_until(visitors, page, is_done):
    """Reads a trace through each visitor in turn. Returns the lines and the last page."""
    lines, pages = [], [page]

    def read():
        visitor = visitors[len(pages) % len(visitors)]
        pages.append(visitor.admin("trace/read", trace=page["trace"], **{"from": pages[-1]["next"]}).json())
        assert not pages[-1]["has_ended"]
        lines.extend(pages[-1]["lines"])
        return is_done(lines, pages[-1])

    wait_until(read, "the trace has all requests")
    return lines, pages[-1]


def test_a_wrong_filter_or_name_of_a_trace_is_refused_with_advice(store):
    assert "a class such as 5xx" in store.admin.refusal("trace", "--status", "failed")
    visitor = Visitor(store.console_url).sign_in(store)
    assert visitor.admin("trace/start", filter={"buckets": "photos"}).status == 400
    assert visitor.admin("trace/read", trace="no name", **{"from": 0}).status == 400
    assert visitor.admin("trace/read", trace="999-1", **{"from": 0}).json()["has_ended"]


@pytest.mark.slow
def test_each_filter_chooses_among_the_requests_of_all_gateways(store, bucket, tenant):
    first, second = store.s3(0), store.s3(1)
    filters = {
        "bucket": ["--bucket", bucket],
        "key": ["--bucket", bucket, "--key", "logs/"],
        "user": ["--user", tenant.account.access_key],
        "status": ["--bucket", bucket, "--status", "4xx"],
    }
    with ExitStack() as stack:
        traces = {name: stack.enter_context(cairn_trace(store, "--json", *flags)) for name, flags in filters.items()}
        first.put_object(Bucket=bucket, Key="logs/a", Body=b"12345")
        second.get_object(Bucket=bucket, Key="logs/a")["Body"].read()
        second.put_object(Bucket=bucket, Key="other", Body=b"")
        for gateway in (0, 1):
            with pytest.raises(ClientError):
                tenant.account.client(store, gateway=gateway).head_object(Bucket=bucket, Key=f"logs/last-{gateway}")
        for trace in traces.values():
            trace.wait_for("last-0")
            trace.wait_for("last-1")

    refused = [("HeadObject", "logs/last-0", 403), ("HeadObject", "logs/last-1", 403)]
    logs = [("GetObject", "logs/a", 200), *refused, ("PutObject", "logs/a", 200)]
    found = {name: requests_of(trace, "operation", "key", "status") for name, trace in traces.items()}
    assert found == {"bucket": [*logs, ("PutObject", "other", 200)], "key": logs, "user": refused, "status": refused}
    lines = {line["operation"]: line for line in traces["key"].documents() if "operation" in line}
    assert (lines["PutObject"]["received_bytes"], lines["GetObject"]["sent_bytes"]) == (5, 5)
    assert len({lines["PutObject"]["gateway"], lines["GetObject"]["gateway"]}) == len(store.endpoints)
    assert (lines["PutObject"]["account"], lines["PutObject"]["access_key"]) == ("root", store.access_key)


def send_secrets(store, bucket):
    """Sends requests with secrets in every place, some of which fail. Returns the secrets."""
    s3, http, url = store.s3(1), urllib3.PoolManager(retries=False), store.endpoints[-1]
    customer_key = "a-customer-key-of-thirty-2-bytes"
    session = temporary(store.client("sts").get_session_token())
    with suppress(ClientError):
        s3.put_object(Bucket=bucket, Key="sse", SSECustomerAlgorithm="AES256", SSECustomerKey=customer_key)
    s3.put_object(Bucket=bucket, Key="key", Body=b"hidden-body", Metadata={"note": "hidden-metadata"})
    session.client(store).head_object(Bucket=bucket, Key="key")
    links = [
        session.client(store, signature_version=version).generate_presigned_url(
            "get_object", {"Bucket": bucket, "Key": "key"}
        )
        for version in ("s3v4", "s3")
    ]
    for link in links:
        assert http.request("GET", link, headers={"cookie": "a=hidden-cookie", "referer": link}).status == 200
        http.request("GET", link.replace("?", "%3F"))
        http.request("GET", f"{url}/{bucket}?prefix={quote(link, safe='')}")
    http.request("POST", f"{url}/?Action=AssumeRoleWithLDAPIdentity&LDAPUsername=ann&LDAPPassword=hidden-password")
    http.request("POST", f"{url}/?Action=AssumeRoleWithWebIdentity&WebIdentityToken=hidden-token")
    headers = {"x-oss-callback": "hidden-header", "authorization": "Bearer hidden-bearer"}
    http.request("PUT", f"{url}/{bucket}/key?callback=hidden-callback&hidden-name&new=hidden-value", headers=headers)
    for keys in (Keys(store.secret_key, store.access_key), Keys(store.access_key, "a wrong secret")):
        with pytest.raises(ClientError):
            keys.client(store).get_object(Bucket=bucket, Key="failed")
    signatures = [link.split("Signature=")[1].split("&")[0][:10] for link in links]
    tokens = [session.token[:16], session.secret_key, base64.b64encode(customer_key.encode()).decode()[:20]]
    return ["hidden-", store.secret_key, *signatures, *tokens]


@pytest.mark.slow
@needs_real_mc
def test_a_trace_shows_failed_authentication_but_no_secret_and_no_control_character(store, bucket, tmp_path):
    mc = [*Mc(store, tmp_path).command, "admin", "trace", "--verbose", "c"]
    with (
        cairn_trace(store, "--json") as as_json,
        cairn_trace(store) as as_text,
        mc_trace(mc, lambda: refused_request(store)) as of_mc,
    ):
        secrets = send_secrets(store, bucket)
        store.s3().put_object(Bucket=bucket, Key="red\x1b[31m\u202e\nforged")
        send(store.address, Request("GET", f"/{bucket}", [], [("Host", store.host), ("User-Agent", "red\x9b31m")]))
        wait_for_all(store, as_json, as_text, of_mc)

    for trace in (as_json, as_text, of_mc):
        assert [text for text in [*secrets, "\x1b", "\x9b", "\u202e", "\nforged"] if text in trace.text()] == []
        assert "forged" in trace.text() and "SignatureDoesNotMatch" in trace.text()
    assert "X-Amz-Signature=REDACTED" in of_mc.text() and "Authorization: REDACTED" in of_mc.text()
    failed = [line for line in as_json.documents() if line.get("key") == "failed"]
    assert [(line["error_code"], line["access_key"], line["account"]) for line in failed] == [
        ("InvalidAccessKeyId", f"{store.secret_key[:4]}…", None),
        ("SignatureDoesNotMatch", store.access_key, None),
    ]
    assert "red\x1b[31m\u202e\nforged" in [line.get("key") for line in as_json.documents()]


def role_session(store, mark, *statements):
    """Returns the name of a marked role, a visitor of the console in it, and temporary keys of it."""
    keys, role = marked_role(store, mark, *statements)
    arn = store.client("iam").get_role(RoleName=role)["Role"]["Arn"]
    session = temporary(keys.client(store, "sts").assume_role(RoleArn=arn, RoleSessionName="ann"))
    return role, Visitor(store.console_url).sign_in(keys, role), session


def refusal_of_mc(store, keys):
    """Sends the call of `mc admin trace`, which itself discards the message of a refusal."""
    token = [("x-amz-security-token", keys.token)] if hasattr(keys, "token") else []
    request = plain("GET", "/minio/admin/v3/trace", store.host, [("s3", "true")], [("User-Agent", "madmin-go"), *token])
    answer = send(store.address, Signer(keys.access_key, keys.secret_key, store.region).sign(request))
    assert answer.status == 403
    return answer.body.decode()


@pytest.mark.slow
@needs_real_mc
def test_only_administrators_trace_and_a_trace_ends_with_the_right(store, tmp_path):
    mc = [MC, "--config-dir", tmp_path, "--quiet", "admin", "trace", "c"]
    denial = deny("cairn:AdministerCluster", "arn:aws:cairn:::admin/trace/*")
    for mark, statements, reason in [
        ("viewer", [], "not a viewer"),
        ("admin", [denial], "a policy of the role denies"),
    ]:
        _, visitor, session = role_session(store, mark, *statements)
        assert visitor.admin("activity/show").status == 200
        assert visitor.admin("trace/start").status == visitor.admin("trace/read", trace="0-1").status == 403
        assert reason in refusal_of_mc(store, session)

    root, user = Mc(store, tmp_path / "root"), Keys(random_name("user"), random_name("secret"))
    (tmp_path / "policy.json").write_text(policy(allow("admin:*"), allow("s3:*", "arn:aws:s3:::*")))
    root("admin", "user", "add", "c", user.access_key, user.secret_key)
    root("admin", "policy", "create", "c", user.access_key, tmp_path / "policy.json")
    root("admin", "policy", "attach", "c", user.access_key, "diagnostics", "--user", user.access_key)
    assert "not an administrator's" in refusal_of_mc(store, user)
    assert Visitor(store.console_url).sign_in(user).admin("activity/show").status == 403

    for end_right in (
        lambda role: store.client("iam").put_role_policy(RoleName=role, PolicyName="no", PolicyDocument=policy(denial)),
        lambda role: admin_cli(store).call("role", "revoke", role),
    ):
        role, visitor, session = role_session(store, "admin")
        alias = f"http://{session.access_key}:{session.secret_key}:{session.token}@{store.host}"
        started = visitor.admin("trace/start").json()
        with mc_trace(mc, lambda: refused_request(store), MC_HOST_c=alias) as trace:
            end_right(role)
            assert "The trace ends: " in trace.ended()
        assert visitor.admin("trace/read", trace=started["trace"], **{"from": 0}).status in (401, 403)


def flood(store, bucket):
    """Sends `MANY` refused requests with long keys, which make more lines than a trace keeps."""
    http = urllib3.PoolManager(retries=False)
    urls = [f"{store.endpoints[n % len(store.endpoints)]}/{bucket}/{n:0900}" for n in range(MANY)]
    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(lambda url: http.request("HEAD", url).status, urls)) == {403}


@pytest.mark.slow
@needs_real_mc
def test_a_reader_that_falls_behind_stops_no_request_and_learns_how_many_were_dropped(store, bucket, tmp_path):
    visitors = [Visitor(url).sign_in(store) for url in console_urls(store)]
    mc = [*Mc(store, tmp_path).command, "admin", "trace", "c"]
    with (
        cairn_trace(store, "--json", "--bucket", bucket) as of_cairn,
        mc_trace(mc, lambda: refused_request(store)) as of_mc,
    ):
        started = visitors[0].admin("trace/start", filter={"bucket": bucket}).json()
        for trace in (of_cairn, of_mc):
            os.kill(trace.process.pid, signal.SIGSTOP)
        flood(store, bucket)
        for trace in (of_cairn, of_mc):
            os.kill(trace.process.pid, signal.SIGCONT)

        lines, page = read_until(visitors, started, lambda lines, page: len(lines) + page["dropped"] >= MANY)
        assert page["dropped"] > 0 and len({line["key"] for line in lines}) + page["dropped"] == MANY

        def counted():
            documents = of_cairn.documents()
            return sum("key" in line for line in documents) + max(line.get("dropped", 0) for line in documents)

        wait_until(lambda: counted() == MANY, "the command prints or counts every request")
        assert "Dropped lines: " in of_cairn.text()
        of_mc.wait_for("Dropped lines: ")


@pytest.mark.slow
def test_the_overview_counts_the_requests_of_all_gateways_but_no_probes(own_cluster):
    cluster = own_cluster.start()
    visitors = [Visitor(url).sign_in(cluster) for url in console_urls(cluster)]
    bucket = new_bucket_name()
    for gateway in (0, 1):
        assert http_status(f"{cluster.endpoints[gateway]}/minio/health/live") == 200
    cluster.s3(0).create_bucket(Bucket=bucket)
    cluster.s3(0).put_object(Bucket=bucket, Key="key", Body=bytes(50_000))
    for _ in range(3):
        cluster.s3(1).get_object(Bucket=bucket, Key="key")["Body"].read()
    refused_request(cluster, 1)

    for visitor in visitors:
        wait_until(lambda v=visitor: sum(step["requests"] for step in overview(v)["steps"]) >= 6, "the steps have all")
        page = overview(visitor)
        total = page["total"]
        assert (total["requests"], total["client_errors"], total["server_errors"]) == (6, 1, 0)
        assert total["received_bytes"] == 50_000 and 150_000 < total["sent_bytes"] < 151_000
        assert 0 < total["median_seconds"] <= total["p99_seconds"]
        assert len(page["steps"]) * page["step_seconds"] == 15 * 60
        shares = {one["name"]: (one["state"], one["total"]["requests"]) for one in page["gateways"]}
        assert shares == {"gateway-1": ("reporting", 2), "gateway-2": ("reporting", 4)}
    assert "activity/show" not in cluster.logs()


@pytest.mark.faults
def test_overview_and_trace_outlast_a_wrong_clock_a_lost_metadata_node_and_a_hanging_gateway(
    own_cluster, tmp_path, monkeypatch
):
    cluster = own_cluster.start()
    visitor = Visitor(cluster.console_url).sign_in(cluster)

    def newest_requests():
        return sum(step["requests"] for step in overview(visitor)["steps"][-18:])

    refused_request(cluster, 1)
    wait_until(lambda: overview(visitor)["total"]["requests"] == 1, "the gateway has reported")
    clock = ShiftedClock(tmp_path, monkeypatch)
    with running(clock.variables):
        cluster.restart("gateway-2")
    clock.set_ahead(hours=5)
    refused_request(cluster, 1)
    wait_until(lambda: newest_requests() == 2, "the requests before and after the restart are recent")
    clock.set_ahead()
    first, second = sorted(overview(visitor)["gateways"], key=lambda gateway: gateway["name"])
    assert second["started_seconds_ago"] < first["started_seconds_ago"]

    with cairn_trace(cluster) as trace:
        metadata = [node for node in cluster.admin.status()["nodes"] if node["name"].startswith("metadata")]
        cluster.kill_processes([cluster.process(min(metadata, key=lambda node: node["node"])["name"])])
        trace.wait_for("The trace was interrupted")
        wait_until(lambda: refused_request(cluster, 1) and "gateway-2  40" in trace.text(), "the trace goes on")
        assert overview(visitor)["total"]["requests"] >= 2

        hanging = cluster.process("gateway-2")["pid"]
        os.kill(hanging, signal.SIGSTOP)
        try:
            trace.wait_for("The requests of these gateways are missing: gateway-2.")
            assert states(visitor) == {"gateway-1": "reporting", "gateway-2": "silent"}
        finally:
            os.kill(hanging, signal.SIGCONT)
        trace.wait_for("All running gateways take part")
    cluster.stop_processes([cluster.process("gateway-2")])
    wait_until(lambda: states(visitor)["gateway-2"] == "stopped", "the gateway shows as stopped")


@pytest.mark.faults
def test_other_gateways_are_unknown_until_the_upgrade_is_finished(own_cluster, monkeypatch):
    """With CAIRN_PREVIOUS_BIN, the other processes run the last release. Otherwise only the format is old."""
    if PREVIOUS_BINARY:
        with running(OLD):
            own_cluster.start()
        own_cluster.restart("gateway-1")
    else:

        def shrink_with_two_gateways(store):
            shrink(store).gateway_count = 2
            return store

        monkeypatch.setattr("harness.kept_data.shrink", shrink_with_two_gateways)
        restore(own_cluster, FOLDER / "format-1")
        own_cluster.start()
    visitor = Visitor(own_cluster.console_url).sign_in(own_cluster)
    wait_until(lambda: states(visitor) == {"gateway-1": "reporting", "gateway-2": "unknown"}, "one is unknown")
    with cairn_trace(own_cluster) as trace:
        trace.wait_for(refused_request(own_cluster, 0))
        assert "missing: gateway-2" in trace.text()
    assert "an unknown method" not in own_cluster.logs()

    for process in own_cluster.processes() if PREVIOUS_BINARY else []:
        own_cluster.restart(process["name"])
    wait_until(lambda: not upgrade_status(own_cluster)["obstacles"], "the sessions of the old release have expired")
    upgrade_command(own_cluster, "finish")
    wait_until(lambda: set(states(visitor).values()) == {"reporting"}, "both gateways report")
