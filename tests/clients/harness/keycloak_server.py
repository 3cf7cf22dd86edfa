"""Runs a real Keycloak, with a private certificate authority."""

from collections.abc import Iterator
from pathlib import Path

import pytest
import urllib3

from install import KEYCLOAK_DIRECTORY

from .processes import Daemon, clean_environment, free_port
from .sign_on import PrivateAuthority
from .waiting import wait_until

PASSWORD = "password-in-keycloak"


class Keycloak:
    def __init__(self, folder: Path) -> None:
        authority, port = PrivateAuthority(folder), free_port()
        self.host, self.http = f"127.0.0.1:{port}", urllib3.PoolManager(ca_certs=authority.pem, timeout=60)
        flags = f"""start --optimized --cache=local --http-host=127.0.0.1 --https-port={port} --hostname-strict=false
            --https-certificate-file={authority.chain} --https-certificate-key-file={authority.key}
            --bootstrap-admin-username=ann --bootstrap-admin-password={PASSWORD}"""
        environment = clean_environment(JAVA_OPTS_APPEND="-XX:TieredStopAtLevel=1")
        self.daemon = Daemon([KEYCLOAK_DIRECTORY / "bin/kc.sh", *flags.split()], folder / "keycloak.log", environment)

    def tokens(self, realm: str, client: str) -> dict:
        form = {"grant_type": "password", "client_id": client, "username": "ann", "password": PASSWORD}
        url = f"https://{self.host}/realms/{realm}/protocol/openid-connect/token"
        return self.http.request("POST", url, fields={**form, "scope": "openid"}, encode_multipart=False).json()

    def create(self, path: str, **document: object) -> None:
        headers = {"Authorization": f"Bearer {self.tokens('master', 'admin-cli')['access_token']}"}
        answer = self.http.request("POST", f"https://{self.host}/admin/{path}", json=document, headers=headers)
        assert answer.status == 201, answer.data


@pytest.fixture
def keycloak(tmp_path: Path) -> Iterator[Keycloak]:
    keycloak = Keycloak(tmp_path)
    daemon = keycloak.daemon
    try:
        wait_until(lambda: daemon.require_running() and "Listening on" in daemon.log(), "Keycloak listens", 300)
        yield keycloak
    finally:
        daemon.stop()
