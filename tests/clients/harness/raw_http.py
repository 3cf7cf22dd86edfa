"""HTTP/1.1 on a bare socket. It can send requests that client libraries refuse, and shows responses unchanged."""

import http.client
import socket
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass, field, replace
from urllib.parse import quote

TIMEOUT_SECONDS = 60


@dataclass
class Request:
    """A raw request. `path` is sent unchanged. `query` is percent-encoded; a parameter whose value is None is sent
    without `=`."""

    method: str
    path: str
    query: list = field(default_factory=list)
    headers: list = field(default_factory=list)
    body: bytes = b""

    def with_headers(self, *pairs):
        """Returns a copy with more headers."""
        return replace(self, headers=[*self.headers, *pairs])

    def with_query(self, *pairs):
        """Returns a copy with more query parameters."""
        return replace(self, query=[*self.query, *pairs])

    def without_header(self, name):
        """Returns a copy without any header of this name."""
        return replace(self, headers=[(n, v) for n, v in self.headers if n.lower() != name.lower()])

    def header(self, name):
        """Returns the first value of a header, or None."""
        return next((v for n, v in self.headers if n.lower() == name.lower()), None)

    def target(self):
        """Returns the request target: path and query."""
        encoded = "&".join(encode_pair(name, value) for name, value in self.query)
        return self.path + ("?" + encoded if self.query else "")

    def head_bytes(self):
        """Returns the request line and the headers, with the empty line after them."""
        lines = [f"{self.method} {self.target()} HTTP/1.1", *(f"{name}: {value}" for name, value in self.headers)]
        return ("\r\n".join(lines) + "\r\n\r\n").encode("utf-8", "surrogateescape")

    def to_bytes(self):
        return self.head_bytes() + self.body


@dataclass
class Response:
    """A response. Header names are in lower case, in the order they came."""

    status: int
    headers: list
    body: bytes

    def header(self, name):
        """Returns the first value of a header, or None."""
        return next((v for n, v in self.headers if n == name.lower()), None)

    def xml(self):
        """Returns the body as XML without namespaces."""
        return parse_xml(self.body)

    def error_code(self):
        """Returns the S3 error code in the body, or None."""
        if not self.body.lstrip().startswith(b"<"):
            return None
        root = self.xml()
        found = root if root.tag == "Error" else root.find(".//Error")
        return found.findtext("Code") if found is not None else None

    def __str__(self):
        shown = self.body[:600].decode("utf-8", "replace")
        return f"HTTP {self.status} {dict(self.headers)}\n{shown}"


def encode_pair(name, value):
    """Encodes one query parameter in the canonical form of SigV4."""
    encoded = quote(name, safe="-_.~")
    return encoded if value is None else f"{encoded}={quote(value, safe='-_.~')}"


def parse_xml(body):
    """Parses XML and drops the namespaces from its tags."""
    root = ElementTree.fromstring(body)
    for element in root.iter():
        element.tag = element.tag.rpartition("}")[2]
    return root


def connect(address):
    """Returns a socket connected to ("host", port)."""
    connection = socket.create_connection(address, timeout=TIMEOUT_SECONDS)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def read_response(connection, method):
    """Reads the final response from a socket and skips interim ones, such as 100."""
    response = http.client.HTTPResponse(connection, method=method)
    response.begin()
    body = response.read()
    headers = [(name.lower(), value) for name, value in response.getheaders()]
    return Response(response.status, headers, body)


def send_bytes(address, data, method, half_close=False):
    """Writes `data` to a new connection and reads the response, which can arrive before all data is sent. With
    `half_close`, closes the sending direction after `data`, so that the server sees the end of the input."""
    with connect(address) as connection:
        try:
            connection.sendall(data)
            if half_close:
                connection.shutdown(socket.SHUT_WR)
        except (BrokenPipeError, ConnectionResetError):
            pass  # the server answered early and closed the connection; its answer can still be read
        return read_response(connection, method)


def send(address, request, half_close=False):
    """Sends a request and reads its response."""
    return send_bytes(address, request.to_bytes(), request.method, half_close)
