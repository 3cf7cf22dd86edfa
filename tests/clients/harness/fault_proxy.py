"""An HTTP proxy in front of a store. It records the requests, and injects the faults of a bad day.

The proxy passes the Host header on, so signatures stay valid. It holds each body in memory.

A fault applies from the call that adds it until `remove`, the end of its `with` block, or `FaultProxy.heal`. `when`
chooses its requests, and `times` limits their number. The newest fault sees a request first, and its answer last.
"""

import http.client
import itertools
import re
import socket
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from email.utils import format_datetime, formatdate, parsedate_to_datetime
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import TCPServer
from typing import Self
from urllib.parse import parse_qsl, quote, unquote, urlencode
from weakref import WeakSet

from .deployment import Deployment
from .processes import free_port
from .waiting import DEADLINE_SECONDS, wait_until

CURSORS = {"continuation-token", "start-after", "marker", "key-marker", "version-id-marker", "generation-marker"}
LISTING_PARAMETERS = CURSORS | {"versions", "list-type", "prefix", "delimiter", "max-keys", "encoding-type"}
LISTING_PARAMETERS |= {"fetch-owner", "metadata"}
HOP_HEADERS = {"connection", "keep-alive", "transfer-encoding", "expect"}
LISTED_ENTRY = re.compile(rb"<(Contents|Version|DeleteMarker)>.*?</\1>", re.DOTALL)


@dataclass
class Request:
    method: str
    target: str
    headers: dict[str, str] = field(repr=False)
    """The names are in lower case."""
    body: bytes = field(repr=False)
    bucket: str
    key: str
    time: float = field(default_factory=time.monotonic, repr=False)
    status: int | None = None
    """The status of the answer, once there is one."""

    @property
    def query(self) -> dict[str, str]:
        return dict(parse_qsl(self.target.partition("?")[2], keep_blank_values=True))


@dataclass
class Answer:
    status: int
    headers: dict[str, str] = field(default_factory=dict)
    """The names are in lower case. The proxy sets Content-Length, except for HEAD."""
    body: bytes = b""
    midway: Callable[[], object] | None = None
    """Runs when half of the body is sent. It may raise `ConnectionError` to cut the body."""
    is_chunked: bool = False
    """Whether the body is sent without its length."""


When = Callable[[Request], object]
Forward = Callable[[Request], Answer]
Handler = Callable[[Request, Forward], Answer]


def always(request: Request) -> bool:
    return True


def is_listing(request: Request) -> bool:
    is_of_bucket = request.method == "GET" and request.bucket != "" and request.key == ""
    return is_of_bucket and request.query.keys() <= LISTING_PARAMETERS


def is_download(request: Request) -> bool:
    return request.method == "GET" and request.key != "" and request.query.keys() <= {"versionId", "partNumber"}


def is_write(request: Request) -> bool:
    return request.method not in ("GET", "HEAD")


def download_of(key: str) -> When:
    return lambda request: is_download(request) and request.key == key


def about(key: str) -> When:
    return lambda request: request.key == key


def error(status: int, code: str) -> Answer:
    body = f"<Error><Code>{code}</Code><Message>injected by the proxy</Message></Error>"
    return Answer(status, {"content-type": "application/xml", "date": formatdate(usegmt=True)}, body.encode())


def disconnect(*_: object) -> Answer:
    raise ConnectionAbortedError


class Fault:
    def __init__(self, handler: Handler, when: When, times: int | None, removed: threading.Event) -> None:
        self.handler, self._when, self._times, self._removed = handler, when, times, removed
        self._lock = threading.Lock()
        self.hits: list[Request] = []

    def takes(self, request: Request) -> bool:
        with self._lock:
            if self._removed.is_set() or len(self.hits) == self._times or not self._when(request):
                return False
            self.hits.append(request)
            return True

    def wait(self, count: int = 1, seconds: float = DEADLINE_SECONDS) -> Request:
        """Waits until the fault has met `count` requests, and returns the last of these."""
        wait_until(lambda: len(self.hits) >= count, f"the fault meets {count} requests", seconds)
        return self.hits[count - 1]

    def remove(self) -> None:
        """Ends the fault. Held requests go on."""
        self._removed.set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()


class FaultProxy(Deployment):
    """Has the keys of `upstream`, so it can stand wherever that store can."""

    kind = "proxy"

    def __init__(self, upstream: Deployment, host: str = "127.0.0.1") -> None:
        self.upstream, self.domain = upstream, upstream.domain
        self.access_key, self.secret_key = upstream.access_key, upstream.secret_key
        self.listen = (host, free_port())
        self.endpoints = [f"http://{host}:{self.listen[1]}"]
        self.requests: list[Request] = []
        self._faults: list[Fault] = []
        self._listener = None
        self.up()

    def seen(self, when: When = always) -> list[Request]:
        return [request for request in list(self.requests) if when(request)]

    def up(self) -> None:
        self._listener = self._listener or Listener(self)

    def down(self) -> None:
        """Closes the port and all connections, until `up` or `heal`."""
        if listener := self._listener:
            self._listener = None
            listener.close()

    def heal(self) -> None:
        self._remove_faults()
        self.up()

    def close(self) -> None:
        self.down()
        self._remove_faults()

    def _remove_faults(self) -> None:
        faults, self._faults = self._faults, []
        for fault in faults:
            fault.remove()

    def intercept(self, handler: Handler, when: When = always, times: int | None = None) -> Fault:
        """Lets `handler(request, forward)` answer. `forward(request)` returns the answer of the store."""
        return self._add(Fault(handler, when, times, threading.Event()))

    def _add(self, fault: Fault) -> Fault:
        self._faults = [fault, *self._faults]
        return fault

    def rewrite(
        self, change: Callable[[Request, Answer], None], when: When = always, times: int | None = None
    ) -> Fault:
        """Lets `change(request, answer)` edit the store's answer in place."""

        def handler(request: Request, forward: Forward) -> Answer:
            change(request, answer := forward(request))
            return answer

        return self.intercept(handler, when, times)

    def refuse(self, status: int, code: str = "SlowDown", when: When = always, times: int | None = None) -> Fault:
        return self.intercept(lambda *_: error(status, code), when, times)

    def revoke_key(self) -> Fault:
        return self.refuse(403, "InvalidAccessKeyId")

    def redirect(self, to: Deployment, when: When = always, status: int = 307) -> Fault:
        return self.intercept(lambda request, _: Answer(status, {"location": to.endpoint + request.target}), when)

    def delay(self, seconds: float, when: When = always) -> Fault:
        return self.rewrite(lambda *_: time.sleep(seconds), when)

    def hold(self, when: When = always, times: int | None = None) -> Fault:
        """Keeps requests from the store until the fault is removed. Without `when`, the store seems to hang."""
        removed = threading.Event()
        return self._add(Fault(lambda request, forward: removed.wait() and forward(request), when, times, removed))

    def hold_answer(self, when: When = is_download, times: int | None = None, *, midway: bool = False) -> Fault:
        """Keeps the store's answers, or their second halves, until the fault is removed. A request counts as met
        only when the store has answered it. So the held answer shows the state from before `Fault.wait` returned."""
        removed = threading.Event()

        def handler(request: Request, forward: Forward) -> Answer:
            answer = forward(request)
            if not fault.takes(request):
                return answer
            if midway:
                return replace(answer, midway=removed.wait)
            removed.wait()
            return answer

        fault = Fault(handler, when, times, removed)
        self._add(Fault(handler, always, None, removed))
        return fault

    def lose_answer(self, when: When = is_write, times: int | None = None) -> Fault:
        """Closes the connection after the store has performed the request."""
        return self.rewrite(disconnect, when, times)

    def cut_body(self, when: When = is_download, times: int | None = None) -> Fault:
        return self.intercept(lambda request, forward: replace(forward(request), midway=disconnect), when, times)

    def corrupt_body(self, when: When = is_download, times: int | None = None) -> Fault:
        def flip_a_bit(_: Request, answer: Answer) -> None:
            if answer.status < 300 and (body := bytearray(answer.body)):
                body[len(body) // 2] ^= 1
                answer.body = bytes(body)

        return self.rewrite(flip_a_bit, when, times)

    def change_midway(self, change: Callable[[], object], when: When = is_download) -> Fault:
        """Sends half of one body, calls `change` to overwrite the object, and cuts the connection."""
        return self.intercept(
            lambda request, forward: replace(forward(request), midway=lambda: disconnect(change())), when, 1
        )

    def unsort_listings(self, when: When = is_listing) -> Fault:
        def reverse(_: Request, answer: Answer) -> None:
            entries = [entry[0] for entry in LISTED_ENTRY.finditer(answer.body)]
            answer.body = LISTED_ENTRY.sub(lambda _: entries.pop(), answer.body)

        return self.rewrite(reverse, when)

    def malform_listings(self, when: When = is_listing) -> Fault:
        """Sends complete HTTP answers with only the first half of the XML."""

        def halve(_: Request, answer: Answer) -> None:
            answer.body = answer.body[: len(answer.body) // 2]

        return self.rewrite(halve, when)

    def endless_listings(self, when: When = is_listing, *, advancing: bool = False) -> Fault:
        """Sends empty pages that promise more. Their cursor is always the same, unless it is `advancing`."""
        numbers = itertools.count(step=int(advancing))

        def handler(request: Request, _: Forward) -> Answer:
            cursor = f"{quote(request.query.get('prefix', ''))}more-{next(numbers):012}"
            root, name = "ListBucketResult", "NextContinuationToken" if "list-type" in request.query else "NextMarker"
            if "versions" in request.query:
                root, name = "ListVersionsResult", "NextKeyMarker"
            page = f"<Name>{request.bucket}</Name><IsTruncated>true</IsTruncated><{name}>{cursor}</{name}>"
            return Answer(200, {"content-type": "application/xml"}, f"<{root}>{page}</{root}>".encode())

        return self.intercept(handler, when)

    def skew_clock(self, seconds: int) -> Fault:
        """Shifts Date and Last-Modified, also in listings. The store still checks signatures by its true clock."""
        skew = timedelta(seconds=seconds)

        def shifted(listed: re.Match) -> bytes:
            return (datetime.fromisoformat(listed[0].decode()) + skew).isoformat().encode()

        def shift(request: Request, answer: Answer) -> None:
            for name in answer.headers.keys() & {"date", "last-modified"}:
                answer.headers[name] = format_datetime(parsedate_to_datetime(answer.headers[name]) + skew, usegmt=True)
            if is_listing(request):
                answer.body = re.sub(rb"(?<=<LastModified>)[-\dT:]{19}", shifted, answer.body)

        return self.rewrite(shift)

    def answer(self, request: Request, faults: list[Fault] | None = None) -> Answer:
        faults = self._faults if faults is None else faults
        for index, fault in enumerate(faults):
            if fault.takes(request):
                return fault.handler(request, partial(self.answer, faults=faults[index + 1 :]))
        return self.ask_store(request)

    def ask_store(self, request: Request) -> Answer:
        with closing(http.client.HTTPConnection(*self.upstream.address, timeout=DEADLINE_SECONDS)) as connection:
            connection.request(request.method, request.target, request.body or None, request.headers)
            response = connection.getresponse()
            return Answer(response.status, end_to_end(response.headers), response.read())

    def signed_again(self, request: Request) -> Request:
        """Returns an edited request with a valid signature."""
        names = re.search(r"SignedHeaders=([^,]+)", request.headers["authorization"])[1].split(";")
        names = [name for name in names if name in request.headers]
        canonical = [
            request.method,
            request.target.partition("?")[0],
            urlencode(sorted(request.query.items()), quote_via=quote),
            "".join(f"{name}:{' '.join(request.headers[name].split())}\n" for name in names),
            ";".join(names),
            request.headers["x-amz-content-sha256"],
        ]
        signer, date = self.signer(), request.headers["x-amz-date"]
        signature = signer.signature(date, "\n".join(canonical))
        fields = f"Credential={self.access_key}/{signer.scope(date)},SignedHeaders={canonical[4]},Signature={signature}"
        return replace(request, headers=request.headers | {"authorization": f"{signer.algorithm} {fields}"})


def end_to_end(headers: http.client.HTTPMessage) -> dict[str, str]:
    return {name.lower(): ",".join(headers.get_all(name)) for name in headers if name.lower() not in HOP_HEADERS}


class Listener(ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self, proxy: FaultProxy) -> None:
        super().__init__(proxy.listen, Connection)
        self.proxy, self.connections = proxy, WeakSet()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def server_bind(self) -> None:
        # `HTTPServer` would ask DNS for the name of the address.
        TCPServer.server_bind(self)

    def process_request(self, connection: socket.socket, client: tuple) -> None:
        self.connections.add(connection)
        super().process_request(connection, client)

    def close(self) -> None:
        self.shutdown()
        self.server_close()
        for connection in list(self.connections):
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)


class Connection(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(OSError, http.client.HTTPException):
            super().handle()

    def relay(self) -> None:
        proxy, headers = self.server.proxy, end_to_end(self.headers)
        # `self.path` has lost repeated slashes at its start.
        target = self.requestline.split()[1]
        path, host = unquote(target.partition("?")[0][1:]), headers["host"].partition(":")[0]
        bucket, _, key = path.partition("/")
        if host.endswith(suffix := f".{proxy.domain}"):
            bucket, key = host.removesuffix(suffix), path
        if path.startswith("minio/admin/v3/"):
            # A migration asks there for the identity, the count and the quota of its source. The path names no object.
            key = ""
        proxy.requests.append(request := Request(self.command, target, headers, self.read_body(), bucket, key))
        answer = proxy.answer(request)
        request.status = answer.status
        self.send(answer)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay

    def read_body(self) -> bytes:
        if self.headers["transfer-encoding"] != "chunked":
            return self.read_exactly(int(self.headers["content-length"] or 0))
        chunks = []
        while size := int(self.rfile.readline() or disconnect(), 16):
            chunks.append(self.read_exactly(size + 2)[:size])
        http.client.parse_headers(self.rfile)
        return b"".join(chunks)

    def read_exactly(self, size: int) -> bytes:
        if len(data := self.rfile.read(size)) < size:
            disconnect()
        return data

    def send(self, answer: Answer) -> None:
        has_body = self.command != "HEAD" and answer.status not in (204, 304)
        self.send_response_only(answer.status)
        framing = {"transfer-encoding": "chunked"} if answer.is_chunked else {"content-length": len(answer.body)}
        for name, value in (answer.headers | (framing if has_body else {})).items():
            self.send_header(name, value)
        self.end_headers()
        body = answer.body if has_body else b""
        if has_body and answer.is_chunked:
            body = (b"%x\r\n%b\r\n" % (len(body), body) if body else b"") + b"0\r\n\r\n"
        self.wfile.write(body[: len(body) // 2])
        if answer.midway:
            answer.midway()
        self.wfile.write(body[len(body) // 2 :])

    def log_message(self, *_: object) -> None:
        pass


def is_completion(request: Request) -> bool:
    return request.method == "POST" and "uploadId" in request.query


def asks_for(setting: str) -> When:
    return lambda request: not request.key and setting in request.query


def hide_from_listings(proxy: FaultProxy, when: When, *keys: str) -> Fault:
    def edit(_: Request, answer: Answer) -> None:
        def kept(found: re.Match[bytes]) -> bytes:
            return b"" if re.search(rb"<Key>(.*?)<", found[0])[1].decode() in keys else found[0]

        answer.body = LISTED_ENTRY.sub(kept, answer.body)

    return proxy.rewrite(edit, when)
