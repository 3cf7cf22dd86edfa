"""Runs a real Vault in memory, with a private certificate authority."""

import json
import re
import ssl
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from .accounts import AdminCli
from .deployment import Deployment
from .places import CACHE
from .processes import PORTS, Daemon, clean_environment
from .waiting import DEADLINE_SECONDS, wait_until

PROGRAM = CACHE / "vault" / "bin" / "vault"
ROOT_TOKEN = "root-token-of-the-tests"


class Vault:
    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        address = f"127.0.0.1:{PORTS.take(2)}"  # Vault also takes the next port
        self.url, self.authority = f"https://{address}", directory / "vault-ca.pem"
        flags = [f"-dev-listen-address={address}", f"-dev-tls-cert-dir={directory}", f"-dev-root-token-id={ROOT_TOKEN}"]
        arguments = [PROGRAM, "server", "-dev-tls", "-dev-no-store-token", *flags]
        self.daemon = Daemon(arguments, directory / "vault.log", self.environment(clean_environment()))

    def environment(self, base: dict[str, str]) -> dict[str, str]:
        """Returns an environment in which the command `vault` talks to this server."""
        own = {"VAULT_ADDR": self.url, "VAULT_TOKEN": ROOT_TOKEN, "PATH": f"{PROGRAM.parent}:{base['PATH']}"}
        trust = {"VAULT_CACERT": str(self.authority)} if self.authority.exists() else {}
        return {name: value for name, value in base.items() if not name.startswith("VAULT_")} | own | trust

    def unseal_key(self) -> str:
        self.daemon.require_running()
        return "".join(re.findall(r"Unseal Key: (\S+)", self.daemon.log_path.read_text()))

    def call(self, path: str, method: str = "POST", **body: object) -> dict:
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.authority))
        data = json.dumps(body).encode() if method == "POST" else None
        request = urllib.request.Request(f"{self.url}/v1/{path}", data, {"X-Vault-Token": ROOT_TOKEN}, method=method)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), https)
        with opener.open(request, timeout=DEADLINE_SECONDS) as answer:
            return json.loads(answer.read() or "{}")

    def engine(self, name: str, **key_options: bool) -> None:
        """Makes a transit engine with the key `key`, and a policy of the engine's name."""
        self.call(f"sys/mounts/{name}", type="transit")
        self.call(f"{name}/keys/key", **key_options)
        self.allow(name, "encrypt", "decrypt")

    def allow(self, engine: str, *verbs: str) -> None:
        rules = [f'path "{engine}/{verb}/*" {{ capabilities = ["update"] }}' for verb in verbs]
        self.call(f"sys/policies/acl/{engine}", policy="\n".join(rules))

    def token(self, engine: str) -> str:
        return self.call("auth/token/create", policies=[engine], period="1h")["auth"]["client_token"]

    def connect(
        self,
        store: Deployment,
        engine: str,
        *flags: str | Path,
        verb: str = "add",
        login: str = "token",
        secret: str = "",
    ) -> dict:
        """Gives a store a key service that has the engine's name."""
        cli = AdminCli(store, variables={"CAIRN_KMS_SECRET": secret or self.token(engine)})
        place = ["--url", self.url, "--authority", self.authority, "--mount", engine]
        return cli.call("kms", "service", verb, engine, *place, "--login", login, *flags)

    @contextmanager
    def sealed(self) -> Iterator[None]:
        self.call("sys/seal")
        try:
            yield
        finally:
            self.call("sys/unseal", key=self.unseal_key())
            wait_until(lambda: self.call("sys/health", "GET"), "Vault is active")


@contextmanager
def running_vault(directory: Path) -> Iterator[Vault]:
    if not PROGRAM.exists():
        pytest.skip("needs Vault, which install.py installs if micromamba is there")
    vault = Vault(directory)
    try:
        wait_until(vault.unseal_key, "Vault has started")
        yield vault
    finally:
        vault.daemon.kill()
