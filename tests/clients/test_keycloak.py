"""The recipe for Keycloak, with a private authority and a rotated key."""

import pytest
import urllib3

from harness import manual
from harness.accounts import admin_cli
from harness.identity import Tenant
from harness.processes import Daemon, clean_environment, free_port
from harness.regions import admin_environment
from harness.sign_on import PrivateAuthority
from harness.waiting import wait_until
from install import KEYCLOAK_DIRECTORY

PASSWORD = "password-in-keycloak"


class Keycloak:
    def __init__(self, folder):
        authority, port = PrivateAuthority(folder), free_port()
        self.host, self.http = f"127.0.0.1:{port}", urllib3.PoolManager(ca_certs=authority.pem, timeout=60)
        flags = f"""start --optimized --cache=local --http-host=127.0.0.1 --https-port={port} --hostname-strict=false
            --https-certificate-file={authority.chain} --https-certificate-key-file={authority.key}
            --bootstrap-admin-username=ann --bootstrap-admin-password={PASSWORD}"""
        environment = clean_environment(JAVA_OPTS_APPEND="-XX:TieredStopAtLevel=1")
        self.daemon = Daemon([KEYCLOAK_DIRECTORY / "bin/kc.sh", *flags.split()], folder / "keycloak.log", environment)

    def tokens(self, realm, client):
        form = {"grant_type": "password", "client_id": client, "username": "ann", "password": PASSWORD}
        url = f"https://{self.host}/realms/{realm}/protocol/openid-connect/token"
        return self.http.request("POST", url, fields={**form, "scope": "openid"}, encode_multipart=False).json()

    def create(self, path, **document):
        headers = {"Authorization": f"Bearer {self.tokens('master', 'admin-cli')['access_token']}"}
        answer = self.http.request("POST", f"https://{self.host}/admin/{path}", json=document, headers=headers)
        assert answer.status == 201, answer.data


@pytest.fixture
def keycloak(tmp_path):
    keycloak = Keycloak(tmp_path)
    daemon = keycloak.daemon
    try:
        wait_until(lambda: daemon.require_running() and "Listening on" in daemon.log(), "Keycloak listens", 300)
        yield keycloak
    finally:
        daemon.stop()


@pytest.mark.client("keycloak")
def test_a_user_of_keycloak_signs_in_before_and_after_its_key_is_rotated(own_server, keycloak, tmp_path):
    ann = {"username": "ann", "email": "ann@example.org", "firstName": "A", "lastName": "N", "enabled": True}
    ann["credentials"] = [{"type": "password", "value": PASSWORD}]
    client = {"clientId": "cairn", "publicClient": True, "directAccessGrantsEnabled": True}
    keycloak.create("realms", realm="staff", enabled=True, users=[ann], clients=[client])
    sales = Tenant(own_server.start(), admin_cli(own_server).account("sales"))
    names = {"login.example.org": keycloak.host, "501627895812": sales.account.account_id}
    environment = admin_environment(own_server) | {"HOME": str(tmp_path)}
    options = {"replace": names | {"127.0.0.1:9000": own_server.host}, "environment": environment, "cwd": tmp_path}
    manual.run("Keycloak", "provider set", **options)

    def sign_in(kind):
        """Returns the header of the token, which names its key."""
        (tmp_path / "token").write_text(token := keycloak.tokens("staff", "cairn")[kind])
        environment["HOME"] = str(tmp_path / token[-16:])  # the CLI keeps its credentials there
        assert sales.bucket in manual.run("Keycloak", "aws s3 ls", **options)
        return token.split(".")[0]

    before = {sign_in("id_token"), sign_in("access_token")}
    kind = {"providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider"}
    keycloak.create("realms/staff/components", name="next", **kind, config={"priority": ["1000"]})
    assert sign_in("id_token") not in before
