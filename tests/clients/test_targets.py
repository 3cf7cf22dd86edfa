"""`cairn admin target` with webhooks, NATS and Redis (docs/operate/targets.md)."""

import base64
import hmac
import json

import pytest

from harness.accounts import AdminCli, Refused
from harness.brokers import PASSWORD, USER, Certificates, Nats, Redis, running
from harness.errors import refused
from harness.kept_data import FOLDER, restore
from harness.lifecycle import set_versioning
from harness.processes import free_port
from harness.reticent_nats import reticent_nats
from harness.targets import check_delivery, check_tls_and_login, guarded_webhook, probe, sizes_by_key, subscribe, target
from harness.tiers import small_server
from harness.waiting import wait_until
from harness.webhook import wait_until_drained

pytestmark = pytest.mark.xdist_group("targets")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("targets")) as started:
        yield started


@pytest.fixture(scope="module")
def redis(tmp_path_factory):
    with running(Redis(tmp_path_factory.mktemp("redis"))) as broker:
        yield broker


@pytest.fixture(scope="module")
def nats(tmp_path_factory):
    with running(Nats(tmp_path_factory.mktemp("nats"))) as broker:
        yield broker


def test_a_webhook_gets_its_login_a_signature_and_a_client_certificate(server, tmp_path):
    (secret := tmp_path / "secret").write_text(f"{PASSWORD}\n")
    with guarded_webhook(certificates := Certificates(tmp_path)) as (address, requests):
        assert "failed" in probe(server, "--webhook", f"https://{address}", "--authority", certificates.authority)
        tls = ["--authority", certificates.authority, *certificates.client_flags]
        secrets = ["--secret-file", secret, "--signing-key-file", secret]
        assert probe(server, "--webhook", f"https://{address}/in?code={PASSWORD}", *tls, *secrets) == ""
        assert probe(server, "--webhook", f"https://ann:{PASSWORD}@{address}", *tls) == ""
    (path, headers, body), (_, basic, _) = requests
    assert (path, headers["Authorization"]) == (f"/in?code={PASSWORD}", f"Bearer {PASSWORD}")
    assert headers["X-Cairn-Signature"] == "sha256=" + hmac.new(PASSWORD.encode(), body, "sha256").hexdigest()
    assert basic["Authorization"] == "Basic " + base64.b64encode(f"ann:{PASSWORD}".encode()).decode()
    assert PASSWORD not in server.daemon.log_path.read_text() + json.dumps(target(server, "list"))


def test_the_token_of_a_webhook_may_have_letters_beyond_ascii(server, tmp_path):
    (secret := tmp_path / "secret").write_text("été€")
    with guarded_webhook(certificates := Certificates(tmp_path)) as (address, requests):
        tls = ["--authority", certificates.authority, *certificates.client_flags]
        assert probe(server, "--webhook", f"https://{address}", *tls, "--secret-file", secret) == ""
    assert requests[0][1]["Authorization"].encode("latin-1").decode() == "Bearer été€"


@pytest.mark.parametrize(("kind", "refusal"), [("redis", "WRONGPASS"), ("nats", "Authorization Violation")])
def test_a_broker_needs_a_trusted_certificate_and_the_right_password(server, kind, refusal, request):
    check_tls_and_login(server, request.getfixturevalue(kind), refusal)


@pytest.mark.parametrize("kind", ["redis", "nats"])
def test_the_events_of_each_key_are_delivered_in_order(server, kind, request):
    check_delivery(server, request.getfixturevalue(kind))


def test_buckets_of_one_name_in_two_namespaces_have_different_keys_at_the_broker(server, redis):
    arn = target(server, "add", "twins", *redis.flags("twins"), "--format", "namespace", "--account", "*")["arn"]
    for s3 in (server.s3(), AdminCli(server).account("team", "--namespace", "team").client(server)):
        subscribe(s3, "twin", arn)
        s3.put_object(Bucket="twin", Key="key")
    wait_until(lambda: redis.call("HLEN", "twins") == 2, "both events have arrived")
    assert sorted(redis.call("HKEYS", "twins")) == ["team:twin/key", "twin/key"]


def test_the_hash_of_redis_follows_the_listing_when_versions_are_removed(server, redis):
    s3, at = server.s3(), {"Bucket": "mirrored"}
    subscribe(s3, "mirrored", target(server, "add", "mirror", *redis.flags("mirror"), "--format", "namespace")["arn"])
    set_versioning(s3, "mirrored")
    for key, removed in {"old": [0], "new": [1], "both": [0, 1], "unmarked": [2], "marked": [0]}.items():
        versions = [s3.put_object(**at, Key=key, Body=bytes(size)) for size in (1, 2)]
        if "marked" in key:
            versions.append(s3.delete_object(**at, Key=key))
        for index in removed:
            s3.delete_object(**at, Key=key, VersionId=versions[index]["VersionId"])
    wait_until_drained(server, "mirror")
    records = [json.loads(value)["Records"][0] for value in redis.call("HVALS", "mirror")]
    assert sizes_by_key(records) == {"old": [2], "new": [1], "unmarked": [2]}


def test_jetstream_must_store_the_message_and_plain_nats_need_not(server, nats):
    assert "no stream has the subject nowhere" in probe(server, *nats.flags("nowhere"))
    assert probe(server, *[flag for flag in nats.flags("nowhere") if flag != "--jetstream"]) == ""
    nats.create("narrow", max_msg_size=10)
    assert "exceeds maximum" in probe(server, *nats.flags("narrow"))
    # The first server is down, so the second one answers.
    assert "TLS is required" in probe(server, "--nats", f"{nats.address},{nats.tls_address}", "--subject", "a")


@pytest.mark.slow
def test_a_server_that_takes_logins_and_no_messages_is_left_for_the_next(server, nats, tmp_path):
    nats.create("second")
    with running(Nats(tmp_path)) as without_stream:
        authorities = (broker.certificates.authority.read_text() for broker in (without_stream, nats))
        both = without_stream.write("both.crt", "".join(authorities))
        flags = ["--nats", f"tls://{without_stream.tls_address},{nats.tls_address}", "--subject", "second"]
        flags += ["--authority", both, "--user", USER, "--secret-file", nats.password_file]
        arn = target(server, "add", "two-servers", *flags, "--jetstream")["arn"]
        subscribe(server.s3(), "second", arn, SkipDestinationValidation=True)
        server.s3().put_object(Bucket="second", Key="key", Body=b"1")
        assert sizes_by_key(wait_until(lambda: nats.records("second"), "the event arrives", 20)) == {"key": [1]}


@pytest.mark.slow
@pytest.mark.parametrize("greeting", ["after the handshake", "late"])
def test_nats_may_want_the_handshake_first(server, tmp_path, greeting):
    certificates = Certificates(tmp_path)
    with reticent_nats(certificates, is_handshake_first=greeting != "late") as (address, lines):
        assert (
            probe(server, "--nats", f"tls://{address}", "--subject", "a", "--authority", certificates.authority) == ""
        )
    assert any(line.startswith(b"PUB a ") for line in lines)


def test_a_switch_takes_its_value_as_a_word_of_its_own(server, nats):
    flags = [flag for flag in nats.flags("nowhere") if flag != "--jetstream"]
    assert "no stream" in probe(server, *flags, "--jetstream", "true")
    assert probe(server, *flags, "--jetstream", "false") == ""
    assert target(server, "add", *flags, "--jetstream", "true")["name"] == "true"


def test_redis_uses_the_database_of_the_url_and_reports_a_key_of_another_type(server, redis):
    url = f"redis://:{PASSWORD}@{redis.address}"
    redis.call("SET", "text", "a")
    for form in ("stream", "namespace", "access"):
        assert "WRONGTYPE" in probe(server, "--redis", url, "--key", "text", "--format", form)
    assert probe(server, "--redis", f"{url}/3", "--key", "text") == ""
    assert redis.call("-n", 3, "XLEN", "text") == 1


def test_a_connection_that_was_closed_while_idle_is_replaced_and_the_test_event_is_delivered(server, redis):
    arn = target(server, "add", "idle", *redis.flags("idle"))["arn"]
    subscribe(server.s3(), "idle-1", arn)
    assert redis.call("CLIENT", "KILL", "TYPE", "normal") > 0
    subscribe(server.s3(), "idle-2", arn)
    assert [message["Bucket"] for message in redis.messages("idle")] == ["idle-1", "idle-2"]


@pytest.mark.slow
def test_waiting_events_are_delivered_to_a_changed_endpoint_and_a_target_in_use_stays(server, redis):
    s3, account = server.s3(), AdminCli(server).account()
    arn = target(server, "add", "moved", "--redis", f":old@127.0.0.1:{free_port()}", "--key", "moved")["arn"]
    subscribe(s3, "moving", arn, SkipDestinationValidation=True)
    s3.put_object(Bucket="moving", Key="waiting", Body=b"1")
    with refused(400, "InvalidArgument"):
        subscribe(account.client(server), "guest", arn, SkipDestinationValidation=True)
    with pytest.raises(Refused, match="give the secret again"):
        target(server, "set", "moved", "--redis", redis.address)
    target(server, "set", "moved", "--redis", redis.address, "--secret-file", redis.password_file, "--account", "*")
    assert sizes_by_key(wait_until(lambda: redis.records("moved"), "the event arrives")) == {"waiting": [1]}
    subscribe(account.client(server), "guest", arn)
    with pytest.raises(Refused, match="moving, guest|guest, moving"):
        target(server, "remove", "moved")
    target(server, "remove", "moved", "--force")
    assert "moved" not in AdminCli(server).text("target", "list")


def test_wrong_settings_are_refused_and_change_nothing(server, tmp_path):
    host = f"127.0.0.1:{free_port()}"
    (file := tmp_path / "text").write_text("two\nlines")
    target(server, "add", "taken", "--webhook", f"http://{host}")
    before = target(server, "list")
    for line, reason in {
        f"add taken --webhook http://{host}": "exists",
        f"add a:b --webhook http://{host}": "letters, digits",
        f"add a --webhook {host}": "must begin with http",
        f"add a --webhook http://{host} --account nobody": "nobody",
        f"add a --webhook http://{host} --jetstream": "only NATS",
        f"add a --webhook http://{host} --secret-file {file}": "control character",
        f"add a --webhook http://{host} --authority {file}": "need TLS",
        f"add a --webhook https://{host} --authority {file}": "the authority",
        f"add a --kafka {host}": "needs a topic",
        f"add a --kafka {host} --topic a --secret-file {file}": "needs a user",
        f"add a --nats {host} --subject a.*": "wildcards",
        f"add a --amqp {host} --exchange {'e' * 256}": "255 bytes",
        f"add a --redis {host} --key a --format list": "stream, namespace and access",
        f"set taken --redis {host}": "cannot be changed",
        "test missing": "NoSuchEntity",
    }.items():
        with pytest.raises(Refused) as refusal:
            target(server, *line.split())
        assert reason in refusal.value.said
    assert target(server, "list") == before


@pytest.mark.slow
def test_targets_wait_for_the_end_of_an_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    with pytest.raises(Refused, match="finished upgrade"):
        target(own_server.start(), "add", "early", "--webhook", own_server.endpoint)
    assert target(own_server, "list") == {"targets": []}
