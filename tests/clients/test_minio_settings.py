"""MinIO's settings across starts of the drop-in. `differential/test_differential_settings.py` compares the rest."""

import json
import os
import shutil
from urllib.parse import parse_qsl, urlsplit

import pytest

from harness import sign_on
from harness.console_http import Visitor
from harness.deployment import Deployment
from harness.dropin import PASSWORD, USER, dropin, notify
from harness.minio_sign_on import (
    CLIENT_SECRET,
    KMS_SECRET,
    as_variables,
    as_words,
    ldap_settings,
    openid_settings,
    rights_of,
    with_password,
    with_token,
)
from harness.processes import Daemon, cairn_binary, clean_environment, free_port, http_status, run
from harness.raw_http import send
from harness.sign_on import READER_PASSWORD, Provider, SigningKey
from harness.signing import plain
from harness.waiting import wait_until
from harness.webhook import Webhook

pytestmark = pytest.mark.xdist_group("minio-settings")

authority, slapd = sign_on.authority, sign_on.slapd

ARN = "arn:minio:sqs::app:webhook"


@pytest.fixture
def mc(links):
    def mc(store, *words, fails=False):
        environment = clean_environment(HOME=str(links), MC_HOST_m=f"http://{USER}:{PASSWORD}@{store.host}")
        done = run([links / "mc", *words], environment, check=False)
        assert bool(done.returncode) == fails, done
        return (done.stdout + done.stderr).decode()

    return mc


@pytest.fixture
def provider(authority, tmp_path):
    """Has the flags that make the drop-in trust it."""
    (tmp_path / "CAs").mkdir()
    shutil.copy(authority.pem, tmp_path / "CAs")
    with Provider(authority, [SigningKey(tmp_path / "key", "RSA")]) as provider:
        provider.flags = ["--certs-dir", tmp_path]
        yield provider


def refusal(links, data, **variables):
    command = [links / "minio", "server", data, "--address=127.0.0.1:0", "--console-address=127.0.0.1:0"]
    done = run(command, clean_environment(HOME=str(links), **variables), seconds=20, check=False)
    assert done.returncode == 1, done
    return done.stderr.decode()


def test_variables_whose_loss_would_let_somebody_in_stop_the_start(links):
    openid = {"config_url": "https://127.0.0.1:1/", "client_id": "a", "client_secret": CLIENT_SECRET}
    ldap = {"server_addr": "127.0.0.1:1", "lookup_bind_dn": "cn=a", "user_dn_search_base_dn": "dc=a"}
    ldap |= {"user_dn_search_filter": "(uid=%s)", "lookup_bind_password": CLIENT_SECRET}
    for reason, variables in {
        "remove MINIO_IDENTITY_OPENID_VENDOR": as_variables("OPENID", openid | {"vendor": "keycloak"}),
        "MINIO_IDENTITY_OPENID_CLAIM is unknown": as_variables("OPENID", openid | {"claim": "groups"}),
        "the same client id": as_variables("OPENID", openid) | as_variables("OPENID", openid, "_B"),
        "need each other": as_variables("LDAP", ldap | {"group_search_filter": "(member=%d)"}),
        "SRV records": as_variables("LDAP", ldap | {"srv_record_name": "ldap"}),
        "remove MINIO_IDENTITY_TLS_ENABLE": {"MINIO_IDENTITY_TLS_ENABLE": "on"},
        "must be NAME:SECRET": {"MINIO_KMS_SECRET_KEY": CLIENT_SECRET},
    }.items():
        message = refusal(links, links / "refused", **variables)
        assert reason in message and CLIENT_SECRET not in message
    assert not (links / "refused").exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root changes its user")
def test_a_directory_that_the_new_user_cannot_reach_names_the_change_of_user(links, tmp_path):
    tmp_path.chmod(0o700)
    assert "as uid 65532 instead of root, and that user cannot reach" in refusal(links, tmp_path / "data")


@pytest.mark.slow
def test_a_webhook_from_config_set_outlives_restarts_and_variables_that_override_it(links, mc):
    with Webhook() as hook, Webhook() as other:
        with dropin(links, "hooked") as store:
            mc(store, "admin", "config", "set", "m", "notify_webhook:app", f"endpoint={hook.url}", "auth_token=hidden")
            assert json.loads(mc(store, "admin", "service", "restart", "m", "--wait", "--json"))["status"] == "success"
            mc(store, "event", "add", "m/site", ARN, "--event", "put")
            mc(store, "admin", "config", "set", "m", "scanner", "speed=slow")
            line = ["notify_webhook:b", f"endpoint={hook.url}", "client_cert=/etc/hostname"]
            assert "credential-roots" in mc(store, "admin", "config", "set", "m", *line, fails=True)
            assert "would be delivered" in mc(store, "admin", "config", "set", "m", "notify_mqtt", "a=b", fails=True)
            assert "`mc admin config set scanner` has no effect" in (links / "hooked.log").read_text()
        overriding = notify("WEBHOOK", "_app", ENDPOINT=other.url)
        for key, receiver, variables in (("a", hook, {}), ("b", other, overriding), ("c", hook, {})):
            with dropin(links, "hooked", **variables) as store:
                store.s3().put_object(Bucket="site", Key=key)
                wait_until(lambda: f"site/{key}" in str(receiver.messages), "the event arrives")  # noqa: B023
                assert "Bearer hidden" in receiver.headers.values()
    assert "hidden" not in (links / "hooked.log").read_text()


@pytest.mark.slow
def test_the_settings_of_api_apply_at_once_and_outlive_restarts_and_variables(links, mc):
    def allowed(store):
        asked = [plain("GET", "/site/key", store.host, headers=[("Origin", f"http://{name}.test")]) for name in "abc"]
        origins = [send(store.address, one).header("access-control-allow-origin") for one in asked]
        return "".join(origin.removeprefix("http://")[0] for origin in origins if origin)

    def config(store, verb, *words, **options):
        return mc(store, "admin", "config", verb, "m", "api", *words, **options)

    with dropin(links, "api") as store:
        assert "cors_allow_origin=* stale_uploads_expiry=24h" in config(store, "get")
        config(store, "set", "cors_allow_origin=http://a.test,http://b.test", "requests_max=9")
        config(store, "set", "stale_uploads_expiry=2s")
        assert "empty origin" in config(store, "set", "cors_allow_origin=http://c.test,", fails=True)
        assert "must be a duration" in config(store, "set", "stale_uploads_expiry=7d", fails=True)
        assert allowed(store) == "ab"
    with dropin(links, "api", MINIO_API_CORS_ALLOW_ORIGIN="http://c.test") as store:
        config(store, "set", "cors_allow_origin=http://a.test")
        assert allowed(store) == "c" and "# MINIO_API_CORS_ALLOW_ORIGIN=http://c.test" in config(store, "get")
    admin = f"127.0.0.1:{free_port()}"
    with dropin(links, "api", CAIRN_ADMIN_LISTEN=admin) as store:
        assert allowed(store) == "a"
        assert "cors_allow_origin=http://a.test stale_uploads_expiry=2s" in config(store, "get")
        s3 = store.s3()
        s3.create_multipart_upload(Bucket="site", Key="idle")
        # The job's first pause can have begun with the default limit.
        keys = {"CAIRN_ROOT_ACCESS_KEY": USER, "CAIRN_ROOT_SECRET_KEY": PASSWORD}
        environment = clean_environment(HOME=str(links), CAIRN_ADMIN_ENDPOINT=f"http://{admin}", **keys)
        run([cairn_binary(), "admin", "job", "run", "idle-uploads"], environment)
        wait_until(lambda: "Uploads" not in s3.list_multipart_uploads(Bucket="site"), "the idle upload is aborted")
        config(store, "reset", "cors_allow_origin", "requests_max")
        assert allowed(store) == "abc"
        config(store, "set", "cors_allow_origin=http://b.test")
        config(store, "reset")
        assert allowed(store) == "abc"


@pytest.mark.slow
def test_switches_that_are_off_and_the_handshake_of_nats_do_not_stop_the_start(links):
    variables = notify("NATS", ADDRESS="127.0.0.1:1", SUBJECT="events", TLS_HANDSHAKE_FIRST="on")
    variables |= notify("WEBHOOK", "_a+b", ENABLE="off", ENDPOINT="http://127.0.0.1:1")
    variables |= {"MINIO_IDENTITY_OPENID_KEYCLOAK_ENABLE": "off", "MINIO_IDENTITY_LDAP_ENABLE_second": "off"}
    with dropin(links, "switches", **variables) as store:
        rule = {"QueueArn": "arn:minio:sqs::_:nats", "Events": ["s3:ObjectCreated:*"]}
        store.s3().put_bucket_notification_configuration(
            Bucket="site", NotificationConfiguration={"QueueConfigurations": [rule]}
        )


@pytest.mark.slow
def test_no_answer_has_the_login_or_the_query_of_an_endpoint(links, mc):
    variables = notify("REDIS", ADDRESS="redis://u:hidden@127.0.0.1:1", KEY="events")
    with dropin(links, "logins", **variables) as store:
        for name, endpoint in {
            "a": "u:hidden@127.0.0.1:1/",
            "b": "127.0.0.1:1/?key=hidden",
            "c": "127.0.0.1:1/c",
        }.items():
            mc(store, "admin", "config", "set", "m", f"notify_webhook:{name}", f"endpoint=http://{endpoint}")
        shown = mc(store, "admin", "config", "get", "m", "notify_webhook") + mc(store, "admin", "config", "export", "m")
        assert "hidden" not in shown and "endpoint=http://127.0.0.1:1/c" in shown


@pytest.mark.slow
def test_sign_ins_end_with_their_variables_and_a_provider_may_start_late(links, mc, provider, slapd):
    variables = as_variables("OPENID", openid_settings(provider)) | as_variables("LDAP", ldap_settings(slapd))
    provider.fault = "is down"
    with dropin(links, "late", flags=provider.flags, **variables) as store:
        provider.fault = None
        store.s3().put_object(Bucket="site", Key="seed")
        mc(store, "idp", "ldap", "policy", "attach", "m", "readwrite", "--group", slapd.editors)
        sessions = [with_token(store, provider.token(policy="readonly")), with_password(store, "alice")]

    def rights(store):
        for session in sessions:
            session.endpoints = store.endpoints
        new = [with_token(store, provider.token(policy="readonly")), with_password(store, "alice")]
        return [rights_of(session) for session in (*sessions, *new)]

    with dropin(links, "late", flags=provider.flags, **variables) as store:
        assert rights(store) == ["r", "rw", "r", "rw"]
        assert "variables are removed" in mc(store, "idp", "ldap", "rm", "m", fails=True)
    with dropin(links, "late", flags=provider.flags) as store:
        assert rights(store) == ["", "", "no session", "no session"]
    with dropin(links, "late", flags=provider.flags, **variables) as store:
        assert rights(store) == ["", "", "r", "rw"]
    log = (links / "late.log").read_text()
    assert CLIENT_SECRET not in log and READER_PASSWORD not in log

    store = Deployment()
    store.endpoints = [f"http://127.0.0.1:{free_port()}"]
    command = [cairn_binary(), "server", "--data", links / "late", "--listen", store.host]
    command += ["--admin-listen", "127.0.0.1:0", "--console-listen", "off"]
    daemon = Daemon(command, links / "own.log", clean_environment())
    try:
        wait_until(lambda: daemon.require_running() and http_status(store.endpoint), "cairn server answers")
        assert rights(store) == ["", "", "no session", "no session"]
    finally:
        daemon.kill()


@pytest.mark.slow
def test_the_console_signs_in_through_a_stored_provider_while_the_directory_is_down(links, mc, provider):
    provider.changed_fields = {f"{part}_endpoint": f"{provider.url}/{part}" for part in ("authorization", "token")}
    settings = openid_settings(provider, role_policy="readonly", display_name="Our staff", scopes="openid,groups")
    with dropin(links, "console", flags=provider.flags) as store:
        mc(store, "idp", "openid", "add", "m", "dex", *as_words(settings))
    down = {"server_addr": f"127.0.0.1:{free_port()}", "lookup_bind_dn": "cn=a", "user_dn_search_base_dn": "dc=a"}
    variables = as_variables("LDAP", down | {"user_dn_search_filter": "(uid=%s)"})
    console = f"127.0.0.1:{free_port()}"
    with dropin(links, "console", flags=["--console-address", console], **variables) as store:
        visitor = Visitor(f"http://{console}")
        methods = visitor.send("GET", "api/sign-in").json()
        assert methods == {"ldap": True, "providers": [{"url": "identity_openid:dex", "label": "Our staff"}]}
        start = {"provider": "identity_openid:dex", "redirect_uri": f"http://{console}/oidc-callback"}
        begun = visitor.send("POST", "api/sign-in/oidc", json=start).json()
        query = dict(parse_qsl(urlsplit(begun["url"]).query))
        assert (query["scope"], query["redirect_uri"]) == ("openid groups", f"http://{console}/oauth_callback")
        assert http_status(query["redirect_uri"]) == 200
        provider.changed_fields["id_token"] = provider.token(nonce="of another sign-in")
        assert visitor.attempt(method="oidc", code="code", **begun).status == 400
        provider.changed_fields["id_token"] = provider.token(nonce=query["nonce"])
        assert visitor.attempt(method="oidc", code="code", iss=provider.url, **begun).status == 200
        assert visitor.send("GET", "api/session").json()["arn"].endswith(":assumed-role/openid:dex/ann")
        mc(store, "idp", "openid", "disable", "m", "dex")
        mc(store, "idp", "openid", "add", "m", "dex", *as_words(settings))
        wait_until(lambda: visitor.send("GET", "api/session").status == 401, "the sign-in has ended")
        assert visitor.send("GET", "api/sign-in").json()["providers"] == []


@pytest.mark.slow
def test_objects_outlive_a_changed_or_removed_kms_key_and_the_log_says_what_protects_them(links, tmp_path):
    (tmp_path / "key").write_text(f"first:{KMS_SECRET}\n")
    log = links / "kms.log"
    with dropin(links, "kms", MINIO_KMS_SECRET_KEY_FILE=str(tmp_path / "key")) as store:
        answer = store.s3().put_object(Bucket="site", Key="a", Body=b"kept", ServerSideEncryption="aws:kms")
        assert answer["SSEKMSKeyId"].endswith(":key/first")
    assert "a copy of the volume reveals all objects" in log.read_text() and KMS_SECRET not in log.read_text()
    log.unlink()
    moved = str(shutil.move(links / "kms/cluster-key", links / "moved-key"))
    for variables in ({}, {"MINIO_KMS_SECRET_KEY": f"second:Y{KMS_SECRET[1:]}"}):
        with dropin(links, "kms", CAIRN_CLUSTER_KEY_FILE=moved, **variables) as store:
            assert store.s3().get_object(Bucket="site", Key="a")["Body"].read() == b"kept"
    assert "protects nothing" in log.read_text() and "a copy of the volume" not in log.read_text()
    assert not (links / "kms/cluster-key").exists()
