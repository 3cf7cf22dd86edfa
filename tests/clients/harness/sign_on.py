"""A private certificate authority, a small OIDC provider, and OpenLDAP's server."""

import base64
import json
import ssl
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from .processes import Daemon, clean_environment, free_port, run
from .waiting import wait_until


def openssl(line: str, *more: str | Path, **options: object) -> bytes:
    return run(["openssl", *line.split(), *more], **options).stdout


class PrivateAuthority:
    """Has issued a certificate for `address` and far.cairn.test. `chain` holds it and the authority's."""

    def __init__(self, folder: Path, address: str = "127.0.0.1") -> None:
        self.pem, self.key, self.chain = folder / "ca.pem", folder / "server.key", folder / "chain.pem"
        new = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
        openssl(f"{new} -subj /CN=authority -keyout ca.key -out ca.pem -addext keyUsage=keyCertSign", cwd=folder)
        extensions = f"-addext subjectAltName=IP:{address},DNS:far.cairn.test -addext basicConstraints=CA:FALSE"
        own = openssl(f"{new} -subj /CN=server -keyout server.key -CA ca.pem -CAkey ca.key {extensions}", cwd=folder)
        self.chain.write_bytes(own + self.pem.read_bytes())


def encoded(value: bytes | dict) -> str:
    data = value if isinstance(value, bytes) else json.dumps(value).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class SigningKey:
    """A key of the kind RSA, P-256, P-384, P-521 or Ed25519. OpenSSL makes the signatures."""

    def __init__(self, file: Path, kind: str) -> None:
        self.file, self.size = file, {"P-384": 48, "P-521": 66}.get(kind, 32)
        algorithm = f"EC -pkeyopt ec_paramgen_curve:{kind}" if kind.startswith("P-") else kind
        openssl(f"genpkey -algorithm {algorithm} -out", file)
        self.der = der = openssl("pkey -pubout -outform DER -in", file)
        last, before_last = encoded(der[-self.size :]), encoded(der[-2 * self.size : -self.size])
        numbers = {
            "RSA": {"kty": "RSA", "n": encoded(der[-261:-5]), "e": "AQAB"},
            "Ed25519": {"kty": "OKP", "crv": kind, "x": last},
        }.get(kind, {"kty": "EC", "crv": kind, "x": before_last, "y": last})
        self.public = {"kid": file.name, **numbers}

    def sign(self, algorithm: str, text: str) -> bytes:
        message = self.file.with_name("message")
        message.write_text(text)
        if algorithm == "EdDSA":
            return openssl("pkeyutl -sign -rawin -inkey", self.file, "-in", message)
        padding = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest" if algorithm[0] == "P" else ""
        signature = openssl(f"dgst -sha{algorithm[2:]} {padding} -sign", self.file, message)
        if algorithm[0] != "E":
            return signature
        pair = signature[3 if signature[1] == 0x81 else 2 :]  # two integers in DER
        halves = pair[2 : 2 + pair[1]], pair[4 + pair[1] :]
        return b"".join(int.from_bytes(half).to_bytes(self.size) for half in halves)


class ProviderHandler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        provider = self.server
        provider.requests.append(self.path)
        if provider.fault == "hangs":
            self.rfile.read(1)
            return
        self.send_response({"redirects": 302, "is down": 503}.get(provider.fault, 200))
        self.send_header("Location", f"{provider.url}/elsewhere")
        document = {"issuer": provider.url, "jwks_uri": f"{provider.url}/keys", **provider.changed_fields}
        body = json.dumps({"keys": [key.public for key in provider.keys]} if "keys" in self.path else document).encode()
        padding = [b" " * 1_000_000] * (100 if provider.fault == "sends 100 MB" else 0)
        self.send_header("Content-Length", str(sum(map(len, padding)) + len(body)))
        self.end_headers()
        with suppress(OSError):
            self.wfile.writelines([*padding, body])

    def do_POST(self) -> None:
        """Answers as the token endpoint, with the `id_token` among the changed fields."""
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass


class Provider(ThreadingHTTPServer):
    def __init__(self, authority: PrivateAuthority, keys: Iterable[SigningKey]) -> None:
        super().__init__(("127.0.0.1", 0), ProviderHandler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(authority.chain, authority.key)
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.name = f"127.0.0.1:{self.server_port}/realms/Staff"
        self.url, self.keys = f"https://{self.name}", list(keys)
        self.requests, self.fault, self.changed_fields = [], None, {}
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def token(
        self, key: SigningKey | None = None, algorithm: str = "RS256", header: dict | None = None, **changes: object
    ) -> str:
        """Returns a token for the client `cairn`. A claim that is set to None is left out."""
        key = key or self.keys[0]
        claims = {"iss": self.url, "sub": "ann", "aud": "cairn", "exp": time.time() + 600, **changes}
        head = encoded({"alg": algorithm, "kid": key.public["kid"], **(header or {})})
        text = f"{head}.{encoded({name: value for name, value in claims.items() if value is not None})}"
        return f"{text}.{encoded(key.sign(algorithm, text))}"


SUFFIX = "dc=example,dc=org"
PEOPLE, GROUPS, READER = f"ou=people,{SUFFIX}", f"ou=groups,{SUFFIX}", f"cn=cairn,{SUFFIX}"
READER_PASSWORD, USER_PASSWORD = "password-for-searches", "password-of-a-person"


class Slapd:
    """A directory that, like Active Directory, lets a bind with an empty password succeed."""

    def __init__(self, folder: Path, authority: PrivateAuthority) -> None:
        self.url, self.tls_url = f"ldap://127.0.0.1:{free_port()}", f"ldaps://127.0.0.1:{free_port()}"
        lines = [f"include /etc/ldap/schema/{name}.schema" for name in ("core", "cosine", "inetorgperson", "nis")]
        lines += ["moduleload back_mdb", "allow bind_anon_dn"]
        lines += [f"TLSCertificateFile {authority.chain}", f"TLSCertificateKeyFile {authority.key}"]
        lines += ["database mdb", f"directory {folder}", f"suffix {SUFFIX}", f"rootdn {READER}"]
        (folder / "slapd.conf").write_text("\n".join([*lines, f"rootpw {READER_PASSWORD}", ""]))
        command = ["/usr/sbin/slapd", "-d", "0", "-f", folder / "slapd.conf", "-h", f"{self.url} {self.tls_url}"]
        self.daemon = Daemon(command, folder / "slapd.log", clean_environment())
        try:
            wait_until(lambda: self.daemon.require_running() and self.is_up(), "slapd answers")
            self.change(SUFFIX, "objectClass: domain")
            for dn in (PEOPLE, GROUPS):
                self.change(dn, "objectClass: organizationalUnit")
        except BaseException:
            self.daemon.kill()
            raise

    def is_up(self) -> bool:
        return run(["ldapwhoami", "-x", "-H", self.url], check=False).returncode == 0

    def change(self, dn: str, *lines: str) -> str:
        """Applies a record of LDIF, which by default adds an entry."""
        record = "\n".join([f"dn: {dn}", *lines, ""]).encode()
        run(["ldapadd", "-x", "-H", self.url, "-D", READER, "-w", READER_PASSWORD], input=record)
        return dn

    def user(self, name: str) -> str:
        fields = ["objectClass: inetOrgPerson", f"cn: {name}", f"sn: {name}", f"userPassword: {USER_PASSWORD}"]
        return self.change(f"uid={name},{PEOPLE}", *fields)

    def group(self, name: str, *members: str) -> str:
        fields = [f"member: {dn}" for dn in (READER, *members)]
        return self.change(f"cn={name},{GROUPS}", "objectClass: groupOfNames", *fields)


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> PrivateAuthority:
    return PrivateAuthority(tmp_path_factory.mktemp("authority"))


@pytest.fixture
def slapd(request: pytest.FixtureRequest, tmp_path: Path, authority: PrivateAuthority) -> Slapd:
    slapd = Slapd(tmp_path, authority)
    request.addfinalizer(slapd.daemon.kill)
    slapd.alice = slapd.user("alice")
    slapd.editors = slapd.group("editors", slapd.alice)
    slapd.password_file = tmp_path / "ldap-password"
    slapd.password_file.write_text(f"{READER_PASSWORD}\r\n")
    return slapd
