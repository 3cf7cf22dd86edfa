"""KMS keys that a real Vault guards (docs/operate/key-services.md)."""

import base64
import json
import re
import signal
import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from botocore.exceptions import ClientError

from harness import manual
from harness.accounts import AdminCli, Refused, random_name
from harness.encryption import encrypt
from harness.errors import refused
from harness.kept_data import FOLDER, restore
from harness.processes import http_answer
from harness.regions import administer, wait_for_object
from harness.tiers import small_server
from harness.vault import running_vault
from harness.waiting import wait_until

pytestmark = pytest.mark.xdist_group("vault")

BODY = b"salaries " * 3_000
SHORT_CACHE = ["--cache", "2s"]


@pytest.fixture(scope="module")
def vault(tmp_path_factory):
    with running_vault(tmp_path_factory.mktemp("vault")) as running:
        yield running


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("transit")) as running:
        running.s3().create_bucket(Bucket="photos")
        yield running


@pytest.fixture
def name(vault):
    """The name of a new engine. Tests also give it to their service, KMS key and object."""
    vault.engine(name := random_name("engine"))
    return name


def put(s3, kms_key, key=None):
    s3.put_object(Bucket="photos", Key=key or kms_key, Body=BODY, ServerSideEncryption="aws:kms", SSEKMSKeyId=kms_key)


def read(s3, key):
    """Returns "ok" or the code of the error."""
    try:
        assert s3.get_object(Bucket="photos", Key=key)["Body"].read() == BODY
    except ClientError as error:
        return error.response["Error"]["Code"]
    return "ok"


def wait_for_read(s3, key, outcome):
    wait_until(lambda: read(s3, key) == outcome, f"a read of {key} gives {outcome}")


def create_key(store, name, *flags):
    return AdminCli(store).call("kms", "create", name, "--transit", f"{name}/key", *flags)


@contextmanager
def fake_server(answer):
    """Answers each request with the bytes that `answer` returns for its body. Yields the URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = answer(self.rfile.read(int(self.headers.get("Content-Length", 0))))
            self.send_response(200)
            self.end_headers()
            with suppress(OSError):
                self.wfile.write(body)

        def do_GET(self):
            self.do_POST()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as listener:
        threading.Thread(target=listener.serve_forever, args=[0.01]).start()
        try:
            yield f"http://127.0.0.1:{listener.server_port}"
        finally:
            listener.shutdown()


def test_the_recipe_of_the_manual_gives_a_key_that_is_rotated_shared_and_cached(vault, own_server):
    own_server.disk_count = 1
    s3, admin = own_server.start().s3(), AdminCli(own_server)
    environment = vault.environment(manual.shell_of(own_server))
    manual.run("Connect a Vault", "secrets enable", {"10.0.0.0/16": "127.0.0.0/8"}, environment)
    assert "Working keys: 1" in manual.run("Connect a Vault", "service add", environment=environment)
    s3.create_bucket(Bucket="photos")
    put(s3, "payroll", "old")
    vault.call("transit/keys/cairn-payroll/rotate")
    key, guest = admin.call("kms", "rotate", "payroll"), admin.account("guest").client(own_server)
    assert (key["version"], key["transit"]) == (2, "vault/cairn-payroll")
    admin.call("kms", "share", "payroll", "--with", "guest")
    assert own_server.stop() == 0
    s3 = own_server.start().s3()
    put(s3, "payroll", "new")
    assert read(s3, "old") == "ok"
    with vault.sealed():
        assert read(s3, "old") == read(s3, "new") == "ok"
        guest.create_bucket(Bucket="guest")
        guest.put_object(Bucket="guest", Key="k", ServerSideEncryption="aws:kms", SSEKMSKeyId=key["arn"])
        own_server.stop()
        assert read(own_server.start().s3(), "old") == "ServiceUnavailable", "the disks and the cluster key are enough"


@pytest.mark.slow
def test_a_sealed_service_fails_only_its_own_keys_and_a_denied_key_locks_its_objects(vault, server, name):
    s3, token = server.s3(), vault.token(name)
    vault.connect(server, name, *SHORT_CACHE, secret=token)
    create_key(server, name)
    put(s3, name)
    with vault.sealed():
        wait_for_read(s3, name, "ServiceUnavailable")
        with refused(503, "ServiceUnavailable"):
            put(s3, name, "refused")
        assert read(s3, "refused") == "NoSuchKey"
        put(s3, "default")
        assert read(s3, "default") == "ok"
        assert "sealed" in server.admin.refusal("kms", "service", "check", name)
        assert "sealed" in server.admin.refusal("kms", "rotate", name)
    wait_for_read(s3, name, "ok")
    vault.allow(name, "encrypt")
    wait_for_read(s3, name, "KMS.DisabledException")
    assert "refused keys" in server.admin.refusal("kms", "service", "check", name)
    vault.allow(name, "encrypt", "decrypt")
    wait_for_read(s3, name, "ok")
    assert "cairn_kms_service_failed_calls_total" in str(http_answer(f"{server.admin.url}/metrics"))
    assert token not in server.daemon.log_path.read_text() + AdminCli(server).text("kms", "service", "list", "--json")


def test_bad_settings_are_refused_and_change_nothing(vault, server, name):
    admin = AdminCli(server, variables={"CAIRN_KMS_SECRET": "wrong-token"})

    def refuses(words, *command):
        with pytest.raises(Refused, match=words):
            admin.call("kms", *command)

    add = ["service", "add", name, "--login", "token", "--url"]
    refuses("certificate", *add, vault.url)
    refuses("403", *add, vault.url, "--authority", vault.authority)
    refuses("only scheme, host and port", *add, f"{vault.url}/v1")
    refuses("each level", *add, vault.url, "--mount", "a/../b")
    refuses("1s to 5min", *add, vault.url, "--cache", "6min")
    for body, words in [(b"<html>", "does not answer like Vault"), (bytes(100_000_000), "more than 65536 bytes")]:
        with fake_server(lambda _, body=body: body) as url:
            refuses(words, *add, url)
    refuses("no key service", "create", name, "--transit", f"{name}/key")

    vault.connect(server, name)
    refuses("exists already", *add, vault.url)
    refuses("refuses its key 'typo'", "create", name, "--transit", f"{name}/typo")
    refuses("always built in", "create", "default", "--transit", f"{name}/key")
    vault.allow(name, "encrypt")
    refuses("decrypt/key got 403", "create", name, "--transit", f"{name}/key")
    vault.allow(name, "encrypt", "decrypt")
    create_key(server, name)
    refuses("exists already", "create", name, "--transit", f"{name}/typo")
    refuses("needs --login", "service", "set", name, "--url", url)
    refuses("lock 1 of the keys", "service", "set", name, "--mount", "other")
    refuses("still uses", "service", "remove", name)
    assert admin.call("kms", "service", "check", name)["working_keys"] == 1
    admin.call("kms", "delete", name, "--now", name)
    admin.call("kms", "service", "remove", name)
    assert name not in admin.text("kms", "service", "list")


@pytest.mark.faults
def test_a_token_is_renewed_without_requests_and_can_be_replaced(vault, server, name):
    vault.connect(server, name, *SHORT_CACHE, secret=(token := vault.token(name)))
    before = vault.call("auth/token/lookup", token=token)["data"]["expire_time"]
    server.admin.command("job", "run", "kms-services")
    wait_until(lambda: vault.call("auth/token/lookup", token=token)["data"]["expire_time"] != before, "a renewal")
    create_key(server, name)
    put(s3 := server.s3(), name)
    vault.call("auth/token/revoke", token=token)
    wait_for_read(s3, name, "ServiceUnavailable")
    vault.connect(server, name, verb="set")
    wait_for_read(s3, name, "ok")


def connect_approle(vault, server, name, *flags, verb="add"):
    """Gives the service a new secret id, and returns that id."""
    if verb == "add":
        vault.call(f"sys/auth/{name}", type="approle")
        vault.call(f"auth/{name}/role/cairn", token_policies=[name], role_id="cairn")
    secret = vault.call(f"auth/{name}/role/cairn/secret-id")["data"]["secret_id"]
    role = ["--login-mount", name, "--role", "cairn"]
    vault.connect(server, name, *role, *flags, verb=verb, login="approle", secret=secret)
    return secret


def test_an_approle_logs_in_again_when_its_token_is_revoked(vault, server, name):
    connect_approle(vault, server, name)
    create_key(server, name)
    vault.call(f"sys/leases/revoke-prefix/auth/{name}", sync=True)
    put(server.s3(), name)


@pytest.mark.slow
def test_a_rotation_frees_old_objects_from_the_old_key_of_the_service(vault, server, name):
    s3, admin = server.s3(), AdminCli(server)
    vault.connect(server, name, *SHORT_CACHE)
    create_key(server, name)
    put(s3, name)
    vault.call(f"{name}/keys/key/rotate")
    vault.call(f"{name}/keys/key/config", min_decryption_version=2)
    assert admin.call("kms", "rotate", name)["version"] == 2, "a locked version does not prevent a rotation"
    (refusal,) = administer(server, "kms", "service", "check", name, check=False)["refused_keys"]
    assert f"{name}', version 1" in refusal
    wait_for_read(s3, name, "KMS.DisabledException")

    vault.call(f"{name}/keys/key/config", min_decryption_version=1)
    admin.call("kms", "rotate", name)
    vault.call(f"{name}/keys/key/config", min_decryption_version=2)
    assert admin.call("kms", "service", "check", name)["working_keys"] == 1
    wait_for_read(s3, name, "ok")


def test_a_check_finds_a_destroyed_secret_id_and_requests_keep_their_login(vault, server, name):
    secret = connect_approle(vault, server, name)
    create_key(server, name)
    vault.call(f"auth/{name}/role/cairn/secret-id/destroy", secret_id=secret)
    assert "the login got 400" in server.admin.refusal("kms", "service", "check", name)
    put(server.s3(), name)


def test_settings_that_lock_one_key_or_cannot_be_tested_need_force(vault, server, name):
    admin, narrow = AdminCli(server), f"{name}-narrow"
    vault.connect(server, name)
    create_key(server, name)
    vault.call(f"{name}/keys/second")
    admin.call("kms", "create", f"{name}-second", "--transit", f"{name}/second")
    vault.call(f"sys/policies/acl/{narrow}", policy=f'path "{name}/decrypt/key" {{ capabilities = ["update"] }}')
    with pytest.raises(Refused, match=f"lock 1 of the keys.*{name}-second"):
        vault.connect(server, name, verb="set", secret=vault.token(narrow))
    assert admin.call("kms", "service", "check", name)["working_keys"] == 2
    with vault.sealed():
        assert "sealed" in server.admin.refusal("kms", "service", "set", name, *SHORT_CACHE)
        assert admin.call("kms", "service", "set", name, *SHORT_CACHE, "--force")["cache_seconds"] == 2


def test_a_token_that_renewals_cannot_keep_alive_causes_a_warning(vault, server, name):
    def token(**options):
        return vault.call("auth/token/create", policies=[name], **options)["auth"]["client_token"]

    assert "may expire" in vault.connect(server, name, secret=token(ttl="1h"))["warning"]
    assert "Warning: the token may expire" in AdminCli(server).text("kms", "service", "check", name)
    for options in ({"ttl": "1h", "renewable": False}, {"period": "1h", "explicit_max_ttl": "2h"}, {"period": "20s"}):
        assert "may expire" in vault.connect(server, name, verb="set", secret=token(**options))["warning"]
    assert vault.connect(server, name, verb="set")["warning"] is None


def failed_calls(server):
    metrics = str(http_answer(f"{server.admin.url}/metrics"))
    return int(re.search(r"cairn_kms_service_failed_calls_total\S* (\d+)", metrics)[1])


@pytest.mark.faults
def test_retries_with_a_destroyed_secret_id_do_not_lock_the_role(vault, own_server, name):
    own_server.disk_count = 1
    s3 = own_server.start().s3()
    s3.create_bucket(Bucket="photos")
    secret = connect_approle(vault, own_server, name, *SHORT_CACHE)
    create_key(own_server, name)
    put(s3, name)
    vault.call(f"auth/{name}/role/cairn/secret-id/destroy", secret_id=secret)
    vault.call(f"sys/leases/revoke-prefix/auth/{name}", sync=True)
    # These calls take 7 s. With one login a second, Vault would lock the role.
    wait_until(lambda: failed_calls(own_server) >= 18, "the key's refresh has failed many times")
    connect_approle(vault, own_server, name, verb="set")
    wait_for_read(s3, name, "ok")


@pytest.mark.faults
def test_a_replica_for_another_owner_never_falls_back_to_a_built_in_key(vault, own_regions, name):
    east, west = own_regions.link().east, own_regions.west
    own_regions.replicate("photos")
    vault.connect(east, name)
    create_key(east, name)
    put(east.s3(), name)
    put(east.s3(), "default")
    wait_until(lambda: "DstKmsKeyNotFound" in str(administer(east, "replication", "failures", "photos")), "a refusal")
    wait_for_read(west.s3(), "default", "ok")
    assert read(west.s3(), name) == "NoSuchKey"


def pod_token(serial):
    pod = {"namespace": "store", "serviceaccount": {"name": "cairn", "uid": "1"}}
    parts = [{"alg": "RS256"}, {"kubernetes.io": pod, "aud": ["vault"], "jti": serial}, "signature"]
    return ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts)


@pytest.mark.faults
def test_a_kubernetes_login_repeats_itself_with_the_newest_token_of_the_pod(vault, server, name, tmp_path):
    reviewed, file = [], tmp_path / "token"

    def review(body):
        """Plays the API server of Kubernetes, which Vault asks about each token."""
        reviewed.append(json.loads(body)["spec"]["token"])
        user = {"username": "system:serviceaccount:store:cairn", "uid": "1"}
        return json.dumps({"status": {"authenticated": True, "user": user, "audiences": ["vault"]}}).encode()

    with fake_server(review) as url:
        vault.call(f"sys/auth/{name}", type="kubernetes")
        trust = {"kubernetes_ca_cert": vault.authority.read_text(), "disable_local_ca_jwt": True}
        vault.call(f"auth/{name}/config", kubernetes_host=url, **trust)
        bound = {"bound_service_account_names": "cairn", "bound_service_account_namespaces": "store"}
        vault.call(f"auth/{name}/role/cairn", **bound, audience="vault", token_policies=[name], token_ttl="4s")
        flags = ["--login-mount", name, "--role", "cairn", "--token-file", file]
        file.write_text("another file")
        with pytest.raises(Refused, match="no service-account token"):
            vault.connect(server, name, *flags, login="kubernetes")
        file.write_text(pod_token("first"))
        vault.connect(server, name, *flags, *SHORT_CACHE, login="kubernetes")
        create_key(server, name)
        put(server.s3(), name)
        file.write_text(pod_token("second"))
        wait_until(lambda: pod_token("second") in reviewed, "a login with the new token")
        wait_for_read(server.s3(), name, "ok")
        vault.call(f"sys/auth/{name}", "DELETE")


@pytest.mark.faults
def test_a_hanging_service_gives_503_on_each_gateway(vault, own_cluster, name):
    own_cluster.storage_count = 3
    vault.connect(own_cluster.start(), name, *SHORT_CACHE)
    create_key(own_cluster, name)
    clients = [AdminCli(own_cluster).keys.client(own_cluster, gateway=number) for number in (0, 1)]
    clients[0].create_bucket(Bucket="photos")
    put(clients[0], name)
    vault.daemon.send(signal.SIGSTOP)
    try:
        for s3 in clients:
            wait_for_read(s3, name, "ServiceUnavailable")
    finally:
        vault.daemon.send(signal.SIGCONT)
    for s3 in clients:
        wait_for_read(s3, name, "ok")


@pytest.mark.faults
def test_a_carried_transit_key_waits_for_the_service_of_the_other_region(vault, own_regions, name):
    east, west, of = own_regions.link().east, own_regions.west, ["--account", "shop"]
    shop = AdminCli(east).account("shop")
    here, there = shop.client(east), shop.client(west)
    here.create_bucket(Bucket="photos")
    manual.run("Prepare for a failover", environment=manual.shell_of(east))
    vault.connect(east, name)
    key = create_key(east, name, *of)
    put(here, name)
    wait_until(lambda: "DstKmsKeyNotFound" in str(administer(east, "replication", "failures", "photos")), "a refusal")
    assert f"KMS key '{name}'" in str(own_regions.verify("photos"))
    assert name not in AdminCli(west).text("kms", "list", *of)
    assert not own_regions.verify("photos", "--repair")["equal"]
    team = AdminCli(east).account("team")
    administer(east, "region", "carry", "west", "--accounts", "team")
    assert team.client(west).list_buckets()["Buckets"] == []

    vault.connect(west, name, *SHORT_CACHE)
    wait_for_read(there, name, "ok")
    assert administer(west, "kms", "show", name, *of)["transit"] == key["transit"]

    # Each region moves its own copy to another key, also the region that takes no writes.
    at = {"Bucket": "photos", "Key": "moved"}
    here.put_object(**at, Body=BODY, ServerSideEncryption="AES256")
    wait_for_object(there, **at)
    for s3 in (there, here):
        assert s3.head_object(**at)["ServerSideEncryption"] == "AES256"
        s3.update_object_encryption(**at, ObjectEncryption={"SSEKMS": {"KMSKeyArn": key["arn"]}})
        own_regions.wait_in_step("photos")
        assert own_regions.verify("photos", "--deep")["equal"]
    assert "not tested: whether the KMS keys" in AdminCli(east).text("replication", "verify", "photos", "--deep")
    with vault.sealed():
        wait_for_read(there, name, "ServiceUnavailable")
        put(here, name, "waits")
        put(here, "default")
        wait_for_read(there, "default", "ok")
    wait_for_read(there, "waits", "ok")

    vault.call(f"{name}/keys/key/rotate")
    administer(east, "kms", "rotate", name, *of)
    wait_until(lambda: administer(west, "kms", "show", name, *of)["version"] == 2, "the rotation arrives")
    vault.call(f"{name}/keys/key/config", min_decryption_version=2)
    assert administer(west, "kms", "service", "check", name)["working_keys"] == 1


@pytest.mark.faults
def test_a_version_is_set_aside_while_the_default_key_of_its_destination_is_sealed(vault, own_regions, name):
    own_regions.link().replicate("photos")
    east, west = own_regions.east, own_regions.west
    vault.connect(west, name, *SHORT_CACHE)
    encrypt(west.s3(), "photos", create_key(west, name)["arn"])
    put(west.s3(), name)
    with vault.sealed():
        wait_for_read(west.s3(), name, "ServiceUnavailable")
        east.s3().put_object(Bucket="photos", Key="plain", Body=BODY)
        failures = ["replication", "failures", "photos"]
        wait_until(lambda: "DstKmsKeyInvalidState" in str(administer(east, *failures)), "the version is set aside")
    wait_for_read(west.s3(), "plain", "ok")


@pytest.mark.faults
def test_all_of_it_waits_for_the_end_of_an_upgrade(vault, own_server, name):
    restore(own_server, FOLDER / "format-1")
    s3 = own_server.start().s3()
    for command in (vault.connect, create_key):
        with pytest.raises(Refused, match="finished upgrade"):
            command(own_server, name)
    to = {"SSEKMS": {"KMSKeyArn": administer(own_server, "kms", "show", "default")["arn"]}}
    with refused(501, "NotImplemented"):
        s3.update_object_encryption(Bucket="encrypted", Key="managed/small", ObjectEncryption=to)
    rule = {"Effect": "Deny", "Principal": "*", "Action": "s3:UpdateObject*", "Resource": "arn:aws:s3:::encrypted/*"}
    with pytest.raises(ClientError, match="upgrade"):
        s3.put_bucket_policy(Bucket="encrypted", Policy=json.dumps({"Statement": rule}))
