"""Calls metadata and storage nodes in the same way as Cairn's own processes do (docs/internals/formats/rpc.md).

The messages are built by hand and sent through OpenSSL, so this client shares no code with Cairn.
"""

import http.client
import socket
import ssl
from collections import defaultdict
from typing import NamedTuple

from .waiting import wait_until

DENIED = 2  # the error kind with which a node refuses a caller
DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8  # frame types of HTTP/2 (RFC 9113)
END_STREAM, ACK, END_HEADERS = 1, 1, 4  # their flags


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def encode(record):
    """Encodes a record in the format of Protocol Buffers. `record` is a dict from field tags to values. A value is a
    number, a text, bytes or another such dict."""
    encoded = b""
    for tag, value in record.items():
        if isinstance(value, int):
            encoded += varint(tag << 3) + varint(value)
        else:
            value = encode(value) if isinstance(value, dict) else value.encode() if isinstance(value, str) else value
            encoded += varint(tag << 3 | 2) + varint(len(value)) + value
    return encoded


def decode(encoded):
    """Decodes a record in the format of Protocol Buffers. Returns {field tag: list of values}."""
    rest, fields = bytearray(encoded), defaultdict(list)

    def take_varint():
        first = rest.pop(0)
        return first if first < 128 else first & 127 | take_varint() << 7

    while rest:
        key, value = take_varint(), take_varint()
        if key & 7 == 2:
            value, rest = bytes(rest[:value]), rest[value:]
        fields[key >> 3].append(value)
    return fields


class Answer(NamedTuple):
    # The encoded reply. For a failed call, the encoded details of the error.
    head: bytes
    # Why the caller was refused. Empty if the call reached the service, even if it failed there.
    refusal: str = ""


def failure(kind, detail, text):
    """Returns the `Answer` of a failed call. `DENIED` without `detail` means that the caller was refused before the
    call reached the service."""
    return Answer(detail, text.decode() if kind == DENIED and not detail else "")


def connect(process, folder, version=ssl.TLSVersion.TLSv1_3):
    """Connects to a process of cluster.json, with the client certificate in `folder`. If `folder` is None, presents no
    certificate. `version` is the highest TLS version to offer; None connects without TLS."""
    host, port = process["address"].rsplit(":", 1)
    stream = socket.create_connection((host, int(port)), timeout=20)
    stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if version:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
        if folder:
            context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
        stream = context.wrap_socket(stream)
    return GrpcConnection(stream) if process["role"] == "metadata" else HttpConnection(stream)


class HttpConnection:
    def __init__(self, stream):
        self.stream = stream

    def call(self, method, head=b""):
        headers = f"content-length: {len(head)}\r\nx-cairn-head: {len(head)}\r\nx-cairn-remaining-ms: 5000\r\n"
        self.stream.sendall(f"POST /cairn/v1/{method} HTTP/1.1\r\nhost: peer\r\n{headers}\r\n".encode() + head)
        response = http.client.HTTPResponse(self.stream)
        response.begin()
        body, length = response.read(), int(response.headers["x-cairn-head"])
        if response.status == 200:
            return Answer(body[:length])
        return failure(int(response.headers["x-cairn-kind"]), body[:length], body[length:])


class GrpcConnection:
    """Speaks just enough HTTP/2 for one small call at a time."""

    def __init__(self, stream):
        self.stream, self.reader, self.call_id = stream, stream.makefile("rb"), -1
        stream.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self._send(SETTINGS, 0, 0, b"")
        self._send(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4, "big"))

    def announce(self, length):
        """Begins a call and announces the length of its message. Call `send` to send the message itself."""
        self.call_id += 2
        headers = {":method": "POST", ":scheme": "http", ":authority": "peer", ":path": "/cairn.rpc.v1.Peer/Call"}
        headers["content-type"] = "application/grpc"
        # HPACK without compression: each header is a zero byte, then name and value, each preceded by its length.
        literals = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items())
        self._send(HEADERS, END_HEADERS, self.call_id, literals.encode())
        self.send(length.to_bytes(5, "big"))  # the gRPC prefix: a zero byte (not compressed) and 4 bytes of length

    def send(self, piece, flags=0):
        self._send(DATA, flags, self.call_id, piece)

    def call(self, method, head=b""):
        request = encode({1: method, 2: 5_000, 3: head})
        self.announce(len(request))
        self.send(request, END_STREAM)
        outcome = decode(self.receive_body()[5:])
        if outcome[1]:
            return Answer(b"".join(decode(outcome[1][0])[1]))
        fields = decode(outcome[2][0])
        return failure(fields[1][0], b"".join(fields[2]), b"".join(fields[3]))

    def _send(self, kind, flags, call_id, content):
        header = len(content).to_bytes(3, "big") + bytes([kind, flags]) + call_id.to_bytes(4, "big")
        self.stream.sendall(header + content)

    def receive_body(self):
        body = b""
        while len(header := self.reader.read(9)) == 9:
            kind, flags, content = header[3], header[4], self.reader.read(int.from_bytes(header[:3], "big"))
            if kind == SETTINGS and not flags & ACK:
                self._send(SETTINGS, ACK, 0, b"")
            elif kind == DATA:
                body += content
            elif kind == HEADERS and flags & END_STREAM:
                return body
        raise ConnectionResetError("the server has closed the connection")


def serving_nodes(cluster):
    return cluster.processes("metadata") + cluster.processes("storage")


class OpenConnections:
    """Connections to several nodes, which all accept the certificate at first."""

    def __init__(self, processes, folder):
        self.connections = [(connect(process, folder), f"{process['role']}/status") for process in processes]
        assert not any(self.refusals())

    def refusals(self):
        return [connection.call(method).refusal for connection, method in self.connections]

    def wait_for_refusal(self, reason):
        """Waits until every node refuses calls for this reason."""
        wait_until(lambda: all(reason in refusal for refusal in self.refusals()), f"all nodes say: {reason}")
