"""A raw client of Swift's API. It sends each request as given, and shows each answer unchanged."""

import base64
import hashlib
import hmac
import json
import time
from dataclasses import dataclass, field, replace
from typing import Self
from urllib.parse import quote, unquote, urlsplit

from .accounts import Keys, new_bucket_name
from .deployment import Deployment
from .dialects import Answer, Headers, Port, Query

AUTH_PATH = "/auth/v1.0"


@dataclass(frozen=True)
class Swift:
    """A caller of one account. Paths are relative to `account_path`, such as "photos/cat.jpg", and not yet encoded."""

    port: Port
    account_path: str
    credentials: Headers = field(default_factory=dict)

    @property
    def token(self) -> str:
        return self.credentials["X-Auth-Token"]

    def anonymous(self) -> Self:
        return replace(self, credentials={})

    def with_token(self, token: str) -> Self:
        return replace(self, credentials={"X-Auth-Token": token})

    def with_basic(self, keys: Keys) -> Self:
        pair = base64.b64encode(f"{keys.access_key}:{keys.secret_key}".encode()).decode()
        return replace(self, credentials={"Authorization": f"Basic {pair}"})

    def visiting(self, other: Self) -> Self:
        """Returns this caller at the storage URL of another."""
        return replace(self, account_path=other.account_path)

    def path_of(self, path: str) -> str:
        return f"{self.account_path}/{quote(path)}" if path else self.account_path

    def call(
        self, method: str, path: str = "", body: bytes = b"", headers: Headers | None = None, query: Query | None = None
    ) -> Answer:
        headers = {**self.credentials, **(headers or {})}
        return self.port.send(self.port.request(method, self.path_of(path), body, headers, query or {}))

    def get(self, path: str = "", /, headers: Headers | None = None, **query: object) -> Answer:
        return self.call("GET", path, b"", headers, query)

    def head(self, path: str = "", headers: Headers | None = None, **query: object) -> Answer:
        return self.call("HEAD", path, b"", headers, query)

    def put(self, path: str, body: bytes = b"", headers: Headers | None = None, **query: object) -> Answer:
        return self.call("PUT", path, body, headers, query)

    def post(self, path: str, headers: Headers, **query: object) -> Answer:
        return self.call("POST", path, b"", headers, query)

    def delete(self, path: str, headers: Headers | None = None, **query: object) -> Answer:
        return self.call("DELETE", path, b"", headers, query)

    def new_container(self, headers: Headers | None = None) -> str:
        name = new_bucket_name("swift")
        self.put(name, headers=headers).expect(201)
        return name

    def store(self, path: str, body: bytes = b"text", headers: Headers | None = None) -> Answer:
        return self.put(path, body, headers).expect(201)

    def read(self, path: str) -> bytes:
        return self.get(path).expect(200).body

    def listing(self, container: str = "", **query: object) -> list[dict]:
        return self.get(container, format="json", **query).expect(200).json()

    def names(self, container: str = "", **query: object) -> list[str]:
        return [entry.get("name") or entry["subdir"] for entry in self.listing(container, **query)]

    def put_static(self, path: str, segments: list[str | dict], headers: Headers | None = None) -> Answer:
        """Writes a static manifest. A segment is a path, or a whole entry of the manifest."""
        entries = [{"path": f"/{segment}"} if isinstance(segment, str) else segment for segment in segments]
        return self.call("PUT", path, json.dumps(entries).encode(), headers, {"multipart-manifest": "put"})

    def put_dynamic(self, path: str, prefix: str, headers: Headers | None = None) -> Answer:
        return self.put(path, b"", {"X-Object-Manifest": quote(prefix), **(headers or {})})

    def bulk_delete(self, paths: list[str]) -> dict:
        body = "\n".join(map(quote, paths)).encode()
        headers = {"Content-Type": "text/plain", "Accept": "application/json"}
        return self.call("POST", "", body, headers, {"bulk-delete": None}).expect(200).json()

    def temporary(
        self, key: str, method: str, path: str, seconds: int = 600, digest: str = "sha256", is_prefix: bool = False
    ) -> dict[str, str]:
        """Returns the parameters of a temporary URL for an object, or for all objects whose paths begin with `path`."""
        expires = int(time.time()) + seconds
        signed = f"{method}\n{expires}\n{'prefix:' if is_prefix else ''}{unquote(self.path_of(path))}"
        signature = hmac.new(key.encode(), signed.encode(), digest).hexdigest()
        prefix = {"temp_url_prefix": path.partition("/")[2]} if is_prefix else {}
        return {"temp_url_sig": signature, "temp_url_expires": str(expires), **prefix}


def ask_for_token(port: Port, keys: Keys, headers: Headers | None = None) -> Answer:
    pair = {"X-Auth-User": keys.access_key, "X-Auth-Key": keys.secret_key}
    return port.send(port.request("GET", AUTH_PATH, b"", {**pair, **(headers or {})}, {}))


def sign_in(store: Deployment, keys: Keys | None = None, port: Port | None = None) -> Swift:
    """Signs in with an access key, by default the root account's."""
    port = port or Port(store.swift_url)
    answer = ask_for_token(port, keys or store).expect(200)
    return Swift(port, urlsplit(answer.header("X-Storage-Url")).path).with_token(answer.header("X-Auth-Token"))


def md5(body: bytes) -> str:
    return hashlib.md5(body).hexdigest()


def etag_of_segments(*bodies: bytes) -> str:
    """Returns the ETag of a large object: the MD5 of its segments' MD5s, in quotes."""
    return f'"{md5("".join(map(md5, bodies)).encode())}"'
