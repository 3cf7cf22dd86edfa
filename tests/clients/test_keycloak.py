"""The recipe for Keycloak, with a private authority and a rotated key."""

import pytest

from harness import keycloak_server, manual
from harness.accounts import admin_cli
from harness.identity import Tenant
from harness.keycloak_server import PASSWORD

keycloak = keycloak_server.keycloak


@pytest.mark.client("keycloak")
def test_a_user_of_keycloak_signs_in_before_and_after_its_key_is_rotated(own_server, keycloak, tmp_path):
    ann = {"username": "ann", "email": "ann@example.org", "firstName": "A", "lastName": "N", "enabled": True}
    ann["credentials"] = [{"type": "password", "value": PASSWORD}]
    client = {"clientId": "cairn", "publicClient": True, "directAccessGrantsEnabled": True}
    keycloak.create("realms", realm="staff", enabled=True, users=[ann], clients=[client])
    sales = Tenant(own_server.start(), admin_cli(own_server).account("sales"))
    names = {"login.example.org": keycloak.host, "501627895812": sales.account.account_id}
    environment = manual.shell_of(own_server) | {"HOME": str(tmp_path)}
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
