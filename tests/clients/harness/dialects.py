"""What the raw clients of Swift and OCI share: one request on a new connection, and servers with both ports."""

import http.client
import json
import socket
import ssl
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Self
from urllib.parse import urlsplit

from .deployment import Server
from .raw_http import TIMEOUT_SECONDS, Request, Response, read_response
from .tls import ELLIPTIC, issue, new_certificate

# A server that trusts 127.0.0.1 as its proxy takes a request with these headers for plain HTTP from another machine.
TRUST_THE_TESTS = ("--trusted-proxies", "127.0.0.1")
FROM_ELSEWHERE = {"X-Forwarded-For": "192.0.2.7", "X-Forwarded-Proto": "http"}

# An answer of Swift can have 90 headers of metadata. Swift's own client lifts Python's limit in the same way.
http.client._MAXHEADERS = 256

type Headers = Mapping[str, str]
type Query = Mapping[str, object]


class Answer(Response):
    def json(self) -> Any:  # noqa: ANN401
        return json.loads(self.body)

    def expect(self, *statuses: int) -> Self:
        """Returns the answer if it has one of these statuses, and fails otherwise."""
        assert self.status in statuses, f"expected {statuses}, got {self}"
        return self

    def with_prefix(self, prefix: str) -> dict[str, str]:
        """Returns the headers whose names begin with `prefix`, without it. Decodes their values as UTF-8."""
        found = [(name, value) for name, value in self.headers if name.startswith(prefix)]
        return {name.removeprefix(prefix): value.encode("latin-1").decode() for name, value in found}


@dataclass(frozen=True)
class Port:
    """A port of a store. `ca_file` verifies its certificate if the URL begins with `https`."""

    url: str
    ca_file: Path | None = None

    @property
    def host(self) -> str:
        return urlsplit(self.url).netloc

    def request(self, method: str, path: str, body: bytes, headers: Headers, query: Query) -> Request:
        """Adds Host and, where a body is usual, Content-Length. A parameter whose value is None has no `=`."""
        names = {name.lower() for name in headers}
        added = {} if "host" in names else {"Host": self.host}
        if (body or method in ("PUT", "POST")) and not names & {"content-length", "transfer-encoding"}:
            added["Content-Length"] = str(len(body))
        parameters = [(name, None if value is None else str(value)) for name, value in query.items()]
        return Request(method, path, parameters, [*added.items(), *headers.items()], body)

    def connect(self) -> socket.socket:
        url = urlsplit(self.url)
        connection = socket.create_connection((url.hostname, url.port), TIMEOUT_SECONDS)
        if url.scheme == "http":
            return connection
        return ssl.create_default_context(cafile=self.ca_file).wrap_socket(connection, server_hostname=url.hostname)

    def send(self, request: Request) -> Answer:
        """Sends a request. A body that ends before its announced length raises `http.client.IncompleteRead`."""
        with self.connect() as connection:
            # An early answer can still be read.
            with suppress(BrokenPipeError, ConnectionResetError):
                connection.sendall(request.to_bytes())
            response = read_response(connection, request.method)
        return Answer(response.status, response.headers, response.body)

    def with_tls(self, ca_file: Path) -> Self:
        return replace(self, url=f"https://{self.host}", ca_file=ca_file)


@contextmanager
def dialect_server(directory: Path, *flags: str | Path) -> Iterator[Server]:
    """Runs a server on one disk, with the ports of Swift and OCI."""
    server = Server(directory, extra=flags).open_dialects()
    server.disk_count = 1
    try:
        yield server.start()
    finally:
        server.close()


def tls_flags(folder: Path) -> list[str | Path]:
    """Makes `ca.crt` and a certificate for 127.0.0.1 in a folder. Returns the flags of a server that uses them."""
    new_certificate(folder, "ca", ELLIPTIC, "-addext", "keyUsage=keyCertSign")
    issue(folder, "server", "IP:127.0.0.1")
    return ["--tls-certificate", folder / "server.crt", "--tls-key", folder / "server.key"]
