"""A raw client of OCI's native API. It signs as Oracle's SDKs do, which are too large for `make test`."""

import base64
import hashlib
import json
from dataclasses import dataclass, field
from email.utils import formatdate
from urllib.parse import quote

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from .accounts import Account, admin_cli
from .deployment import Deployment
from .dialects import Answer, Headers, Port, Query
from .raw_http import Request

ALWAYS_SIGNED = ("date", "(request-target)", "host")
SIGNED_WITH_A_DOCUMENT = (*ALWAYS_SIGNED, "content-length", "content-type", "x-content-sha256")


@dataclass(frozen=True)
class KeyPair:
    private: rsa.RSAPrivateKey = field(default_factory=lambda: rsa.generate_private_key(65537, 2048))

    def public_bytes(self, encoding: serialization.Encoding = serialization.Encoding.PEM) -> bytes:
        return self.private.public_key().public_bytes(encoding, serialization.PublicFormat.SubjectPublicKeyInfo)

    def private_pem(self) -> bytes:
        pem, pkcs8 = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
        return self.private.private_bytes(pem, pkcs8, serialization.NoEncryption())

    @property
    def fingerprint(self) -> str:
        return hashlib.md5(self.public_bytes(serialization.Encoding.DER)).digest().hex(":")

    def sign(self, text: str) -> str:
        return base64.b64encode(self.private.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256())).decode()


@dataclass(frozen=True)
class Oci:
    """A caller with a registered public key. `tenancy` and `user` are ids in OCI's spelling."""

    port: Port
    key: KeyPair
    tenancy: str
    user: str

    def signed(self, request: Request, names: tuple[str, ...] = ALWAYS_SIGNED) -> Request:
        """Adds the signature over the headers `names`, and a date if the request has none."""
        if request.header("date") is None:
            request = request.with_headers(("date", formatdate(usegmt=True)))
        target = f"{request.method.lower()} {request.target()}"
        text = "\n".join(f"{name}: {target if name == '(request-target)' else request.header(name)}" for name in names)
        fields = {
            "version": "1",
            "keyId": f"{self.tenancy}/{self.user}/{self.key.fingerprint}",
            "algorithm": "rsa-sha256",
            "headers": " ".join(names),
            "signature": self.key.sign(text),
        }
        return request.with_headers(("authorization", "Signature " + ",".join(f'{n}="{v}"' for n, v in fields.items())))

    def request(
        self,
        method: str,
        path: str,
        body: bytes | dict = b"",
        headers: Headers | None = None,
        query: Query | None = None,
    ) -> Request:
        """Returns a signed request. `path` is already encoded. A `dict` is sent as JSON, and signed too."""
        if isinstance(body, bytes):
            return self.signed(self.port.request(method, path, body, headers or {}, query or {}))
        document = json.dumps(body).encode()
        digest = base64.b64encode(hashlib.sha256(document).digest()).decode()
        headers = {"content-type": "application/json", "x-content-sha256": digest, **(headers or {})}
        return self.signed(self.port.request(method, path, document, headers, query or {}), SIGNED_WITH_A_DOCUMENT)

    def call(
        self, method: str, path: str, body: bytes | dict = b"", headers: Headers | None = None, **query: object
    ) -> Answer:
        return self.port.send(self.request(method, path, body, headers, query))

    def namespace(self) -> str:
        return self.call("GET", "/n").expect(200).json()


def oci_caller(store: Deployment, account: Account, user_name: str | None = None, key: KeyPair | None = None) -> Oci:
    """Adds a public key to an account or to one of its users, and returns the caller who has that key."""
    key = key or KeyPair()
    owner = ["--account", account.account_id, *(["--user", user_name] if user_name else [])]
    done = admin_cli(store).run("public-key", "add", "-", *owner, "--json", input=key.public_bytes())
    assert done.returncode == 0, done.stderr
    added = json.loads(done.stdout)
    return Oci(Port(store.oci_url), key, added["tenancy"], added["user"])


def bucket_path(namespace: str, bucket: str) -> str:
    return f"/n/{namespace}/b/{bucket}"


def object_path(namespace: str, bucket: str, key: str) -> str:
    return f"{bucket_path(namespace, bucket)}/o/{quote(key, safe='')}"
