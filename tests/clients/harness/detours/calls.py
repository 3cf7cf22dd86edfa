"""Callers, and their requests in either dialect."""

import base64
import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field
from urllib.parse import quote

from ..accounts import Keys
from ..deployment import OSS_DOMAIN, Server
from ..oss_signing import OssSigner
from ..raw_http import Request, Response
from ..signing import Signer, plain, signed_names


@dataclass(frozen=True)
class Caller:
    name: str
    keys: Keys | None = None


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


def xml(name: str, *children: str, **elements: object) -> str:
    """Returns an element. For example, `xml("Tag", Key="k")` is `<Tag><Key>k</Key></Tag>`."""
    inner = "".join(f"<{child}>{value}</{child}>" for child, value in elements.items())
    return f"<{name}>{inner}{''.join(children)}</{name}>"
