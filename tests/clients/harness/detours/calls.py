"""Callers, and their requests in each dialect."""

import base64
import hashlib
import json
from collections.abc import Callable
from dataclasses import dataclass, field
from urllib.parse import quote, urlsplit

from ..accounts import Keys
from ..deployment import OSS_DOMAIN, Server
from ..dialects import Port
from ..oci import Oci
from ..oss_signing import OssSigner
from ..raw_http import Request, Response
from ..signing import Signer, plain, signed_names
from ..swift import Swift


@dataclass(frozen=True)
class Caller:
    name: str
    keys: Keys | None = None
    # The same caller with its public key.
    oci: Oci | None = None


ANONYMOUS = Caller("anonymous")


@dataclass
class Call:
    """A header such as `x-*-acl` gets the prefix of the call's dialect."""

    method: str
    bucket: str = ""
    key: str = ""
    query: dict[str, str | None] = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes | str = b""
    is_oss: bool = False
    is_presigned: bool = False
    # A form carries its signature in its body.
    is_form: bool = False
    service: str = "s3"
    on_success: Callable[[Response], object] = lambda _: None

    def address(self, server: Server) -> tuple[str, int]:
        return server.address

    def request(self, server: Server, caller: Caller) -> Request:
        keys = None if self.is_form else caller.keys
        headers = dict(self.headers)
        body = self.body.encode() if isinstance(self.body, str) else self.body
        if body and not self.is_form:
            headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        if token := getattr(keys, "token", None):
            headers["x-*-security-token"] = token
        prefix = "x-oss-" if self.is_oss else "x-amz-"
        pairs = [(name.replace("x-*-", prefix), value) for name, value in headers.items()]
        host = server.host
        path = quote(f"/{self.bucket}/{self.key}" if self.key else f"/{self.bucket}")
        if self.is_oss and self.bucket and not keys:
            # Without a signature, the host decides the dialect.
            host = f"{self.bucket}.{OSS_DOMAIN}"
            path = quote(f"/{self.key}")
        request = plain(self.method, path, host, self.query.items(), pairs, body)
        return self._signed(request, keys) if keys else request

    def _signed(self, request: Request, keys: Keys) -> Request:
        if self.is_oss:
            signer = OssSigner(keys.access_key, keys.secret_key)
            return signer.presign(request) if self.is_presigned else signer.sign(request)
        signer = Signer(keys.access_key, keys.secret_key, service=self.service)
        return signer.presign(request, signed=signed_names(request)) if self.is_presigned else signer.sign(request)

    def __str__(self) -> str:
        target = Request(self.method, f"/{self.bucket}/{self.key}", list(self.query.items())).target()
        words = ["OSS" if self.is_oss else "S3", "presigned" * self.is_presigned, self.method, target, self.headers]
        return " ".join(str(word) for word in [*words, self.body[:700]] if word)


@dataclass
class SwiftCall(Call):
    """A request to the storage URL of `account`, with HTTP Basic."""

    account: str = ""

    def address(self, server: Server) -> tuple[str, int]:
        return "127.0.0.1", urlsplit(server.swift_url).port

    def request(self, server: Server, caller: Caller) -> Request:
        swift = Swift(Port(server.swift_url), f"/v1/{self.account}")
        headers = {**swift.with_basic(caller.keys).credentials, **self.headers} if caller.keys else self.headers
        body = self.body.encode() if isinstance(self.body, str) else self.body
        path = swift.path_of(f"{self.bucket}/{self.key}" if self.key else self.bucket)
        return swift.port.request(self.method, path, body, headers, self.query)

    def __str__(self) -> str:
        return "Swift" + super().__str__().removeprefix("S3")


@dataclass
class OciCall(Call):
    """A request of OCI's API. Only `path` says where it goes."""

    path: str = ""
    document: dict | None = None

    def address(self, server: Server) -> tuple[str, int]:
        return "127.0.0.1", urlsplit(server.oci_url).port

    def request(self, server: Server, caller: Caller) -> Request:
        if caller.oci:
            return caller.oci.request(self.method, self.path, self.document or self.body, self.headers, self.query)
        body = json.dumps(self.document).encode() if self.document else self.body
        return Port(server.oci_url).request(self.method, self.path, body, self.headers, self.query)

    def __str__(self) -> str:
        target = Request(self.method, self.path, list(self.query.items())).target()
        return " ".join(str(word) for word in ["OCI", self.method, target, self.headers, self.document] if word)


def xml(name: str, *children: str, **elements: object) -> str:
    """Returns an element. For example, `xml("Tag", Key="k")` is `<Tag><Key>k</Key></Tag>`."""
    inner = "".join(f"<{child}>{value}</{child}>" for child, value in elements.items())
    return f"<{name}>{inner}{''.join(children)}</{name}>"
