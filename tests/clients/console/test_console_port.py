"""The console's port: where it listens, whom it admits, and as whom it acts."""

import json
import socket
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from harness.console_http import Visitor
from harness.deployment import Admin, Deployment
from harness.identity import Tenant, allow, temporary
from harness.processes import Daemon, cairn_binary, clean_environment, free_port, root_environment, run
from harness.sign_on import PrivateAuthority
from harness.waiting import wait_until


def server_command(folder, host, *flags):
    admin = [] if "--admin-listen" in flags else ["--admin-listen", f"{host}:{free_port()}"]
    return [cairn_binary(), "server", "--data", folder / "disk", "--listen", f"{host}:{free_port()}", *admin, *flags]


@contextmanager
def server_on(folder, host, *flags, prefix=(), environment=None):
    """Runs a server on an address of its own, where port 9001 is free. Yields its process."""
    command = [*prefix, *server_command(folder, host, *flags)]
    daemon = Daemon(command, folder / f"{free_port()}.log", environment or root_environment())
    try:
        wait_until(lambda: daemon.require_running() and "press Ctrl-C" in daemon.log(), "the server has started")
        yield daemon
    finally:
        assert daemon.stop() == 0


@pytest.mark.parametrize(("host", "shared"), [("127.0.0.91", False), ("127.0.0.92", True)])
def test_port_9001_serves_the_console_and_the_admin_api_of_format_0(tmp_path, host, shared):
    with server_on(tmp_path, host, *(["--admin-listen", f"{host}:9001"] if shared else [])) as server:
        assert f"the console is at http://{host}:9001\n" in server.log()
        visitor = Visitor(f"http://{host}:9001/").sign_in(Deployment)
        assert b"<title>Cairn</title>" in visitor.send("GET", "").data
        assert visitor.s3("PUT", {"bucket": "first"}).status == 200
        assert visitor.s3("PUT", {"bucket": "first", "key": "large"}, body=bytes(3 << 20)).status == 200
        admin = Admin(f"http://{host}:9001")
        assert admin.live() and admin.show("account", "show", "root")["administrator"]
        assert b"cairn_" in visitor.send("GET", "metrics").data
        assert visitor.send("GET", "admin/v1/status").status == 403


def test_only_a_taken_default_port_is_forgiven_and_off_opens_none(tmp_path):
    host = "127.0.0.93"
    with socket.create_server((host, 9001)):
        with server_on(tmp_path, host) as server:
            assert "there is no console" in server.log() and "the console is at" not in server.log()
        for flag, value in [("console-listen", f"{host}:9001"), ("console-listen", "no"), ("public-url", "http://a/b")]:
            done = run(server_command(tmp_path, host, f"--{flag}", value), root_environment(), check=False)
            assert done.returncode != 0 and f"{flag}: ".encode() in done.stderr + done.stdout
    with server_on(tmp_path, host, "--console-listen", "off"), closing(socket.socket()) as client:
        assert client.connect_ex((host, 9001)) != 0


def test_a_given_or_stored_weak_secret_closes_a_public_console(tmp_path):
    # The server gets a network of its own, in which it has a public address.
    script = 'ip link set lo up && ip address add 203.0.113.1/32 dev lo && exec "$@"'
    prefix = ["unshare", "--map-root-user", "--net", "sh", "-c", script, "sh"]
    weak = clean_environment(CAIRN_ROOT_ACCESS_KEY="minioadmin", CAIRN_ROOT_SECRET_KEY="minioadmin")
    for name, environment in [("weak", weak), ("weak", clean_environment()), ("strong", root_environment())]:
        (folder := tmp_path / name).mkdir(exist_ok=True)
        flag = "--console-listen=0.0.0.0:9001"
        with server_on(folder, "127.0.0.1", flag, prefix=prefix, environment=environment) as server:
            listens = f" 00000000:{9001:04X} " in Path(f"/proc/{server.process.pid}/net/tcp").read_text()
            assert listens == ("the console is at" in server.log()) == (name == "strong")
            assert ("there is no console, because its address is public" in server.log()) == (name == "weak")


@pytest.mark.parametrize("header", ["X-Forwarded-For", "X-Forwarded-Host", "Forwarded", "X-Real-IP", "Via"])
def test_a_forwarded_request_never_counts_as_loopback(store, header):
    visitor = Visitor(store.console_url, headers={header: "127.0.0.1"})
    assert [visitor.send("GET", path).status for path in ("metrics", "health/live", "")] == [403, 403, 200]
    assert visitor.attempt(name=store.access_key, secret=store.secret_key).json()["code"] == "InsecureConnection"


def test_tls_or_the_insecure_setting_admits_other_machines(tmp_path):
    authority, address = PrivateAuthority(tmp_path), f"127.0.0.1:{free_port()}"
    tls = ["--tls-certificate", authority.chain, "--tls-key", authority.key]
    for scheme, flags in [("https", tls), ("http", ["--insecure-console=true"])]:
        with server_on(tmp_path, "127.0.0.1", "--console-listen", address, *flags) as server:
            visitor = Visitor(f"{scheme}://{address}/", headers={"Via": "proxy"}, ca_certs=authority.pem)
            answer = visitor.attempt(name=Deployment.access_key, secret=Deployment.secret_key)
            assert ("; Secure" in answer.headers["set-cookie"]) == (scheme == "https")
            assert ("insecure-console is set" in server.log()) == (scheme == "http")


def test_policies_and_logs_see_the_user_and_the_address_behind_a_trusted_proxy(own_server):
    log = own_server.directory / "access.log"
    own_server.extra = ["--trusted-proxies", "127.0.0.5", "--access-log", log]
    tenant = Tenant(own_server.start())
    ann = tenant.user("ann", allow("s3:GetObject", Condition={"IpAddress": {"aws:SourceIp": "192.0.2.7"}}))
    forwarded, file = (
        {"X-Forwarded-For": "192.0.2.7", "X-Forwarded-Proto": "https"},
        {"bucket": tenant.bucket, "key": "file"},
    )
    untrusted = Visitor(own_server.console_url, headers=forwarded)
    assert untrusted.attempt(name=ann.access_key, secret=ann.secret_key).json()["code"] == "InsecureConnection"
    visitor = Visitor(own_server.console_url, "127.0.0.5", forwarded).sign_in(ann)
    assert visitor.s3("GET", file, headers={"X-Forwarded-For": "192.0.2.8"}).status == 403
    refused = [visitor.s3("DELETE", file), visitor.iam("ListUsers"), visitor.admin("account/list")]
    assert [answer.status for answer in refused] == [403] * 3
    assert (answer := visitor.s3("GET", file)).data == b"text"
    request_id = answer.headers["x-amz-request-id"]
    [line] = wait_until(
        lambda: [json.loads(one) for one in log.read_text().splitlines() if request_id in one], "a line"
    )
    assert (line["user"], line["client"], line["operation"], line["key"]) == ("ann", "192.0.2.7", "GetObject", "file")
    for secret in (ann.secret_key, visitor.headers["cookie"][-40:], visitor.headers["x-cairn-console"][-40:]):
        assert secret not in log.read_text() + own_server.logs()


def test_a_request_needs_the_cookie_and_the_proof_of_one_sign_in(store, tenant):
    one, other = (Visitor(store.console_url).sign_in(tenant.account) for _ in range(2))
    life = datetime.fromisoformat(one.session["expires"]) - datetime.now(UTC)
    assert timedelta(hours=11, minutes=50) < life <= timedelta(hours=12)
    cookie, proof = one.headers["cookie"], one.headers["x-cairn-console"]
    ticket = one.link("object", bucket=tenant.bucket, key="file").split("ticket=")[1]
    keys = temporary(tenant.sts.get_session_token())
    for headers in [
        {"cookie": cookie},
        {"x-cairn-console": proof},
        {"cookie": cookie, "x-cairn-console": other.headers["x-cairn-console"]},
        {"cookie": cookie, "x-cairn-console": proof[:-1]},
        {"cookie": cookie, "x-cairn-console": ticket},
        {"cookie": f"c={keys.access_key}.{keys.token}", "x-cairn-console": f"{keys.access_key}."},
    ]:
        half = Visitor(store.console_url, headers=headers)
        answers = [half.s3("GET", {}), half.iam("ListUsers"), half.admin("account/list")]
        answers += [half.send("POST", f"api/links/{kind}", json={}) for kind in ("share", "object", "folder")]
        assert {answer.status for answer in answers} == {401}, headers
    assert one.s3("GET", {}).status == one.iam("ListUsers").status == 200


def test_failed_sign_ins_slow_down_only_their_address(store):
    guesser = Visitor(store.console_url, "127.0.0.94")
    answers = [guesser.attempt(name=name, secret="wrong") for name in [store.access_key, "nobody"] * 10]
    assert len({answer.data for answer in answers[:5]}) == 1 and answers[0].status == 403
    assert 429 in {answer.status for answer in answers}
    Visitor(store.console_url, "127.0.0.95").sign_in(store)
    wait_until(lambda: guesser.attempt(name=store.access_key, secret=store.secret_key).status == 200, "the wait ends")


def test_malformed_requests_get_a_clear_error_and_change_nothing(store, s3, bucket):
    visitor = Visitor(store.console_url).sign_in(store)
    pair = json.dumps({"method": "key", "name": store.access_key, "secret": store.secret_key})
    answers = [
        visitor.s3("DELETE", {"bucket": bucket, "key": ""}),
        visitor.s3("DELETE", {"bucket": f"{bucket}/"}),
        visitor.s3("DELETE", {"key": bucket}),
        visitor.send("GET", "api/s3?key=%ff"),
        visitor.send("POST", "api/sign-in", {"content-type": "text/plain"}, body=pair),
        visitor.attempt(name="a" * 100_000, secret=""),
        visitor.attempt(method="other"),
    ]
    assert [(answer.status, "message" in answer.json()) for answer in answers] == [(400, True)] * len(answers)
    assert [visitor.send("GET", path).status for path in (bucket, "web/%2e%2e/lib.rs")] == [404, 404]
    s3.head_bucket(Bucket=bucket)
