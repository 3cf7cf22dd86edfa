"""The server of the test, and the web server that its users control."""

import json
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

from ..deployment import OSS_DOMAIN
from ..oci import KeyPair
from ..processes import free_port
from ..raw_http import send
from ..regions import SmallServer
from ..signing import plain

WEBSITE_DOMAIN = "web.test"


class OutsideHandler(BaseHTTPRequestHandler):
    server: Outside

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.received.append(f"{self.requestline}\n{self.headers}".encode() + body)
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.send_header("ETag", '"outside"')
        self.end_headers()
        with suppress(ConnectionError):
            self.wfile.write(b"" if self.command == "HEAD" else b"{}")

    do_HEAD = do_POST = do_GET

    def log_message(self, *_: object) -> None:
        pass


class Outside(ThreadingHTTPServer):
    """The origin of mirror rules, and the receiver of events and callbacks. It keeps every request."""

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", free_port()), OutsideHandler)
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.received: list[bytes] = []
        Thread(target=self.serve_forever, args=[0.02], daemon=True).start()


class Stage(SmallServer):
    """A server with every door open: all dialects, websites, and calls to `outside`."""

    def __init__(self, directory: Path) -> None:
        self.website = ("127.0.0.1", free_port())
        self.outside = Outside()
        flags = ["--website-listen", f"127.0.0.1:{self.website[1]}", "--website-domain", WEBSITE_DOMAIN]
        super().__init__(directory, extra=[*flags, "--oss-domain", OSS_DOMAIN, "--outbound-allow", "127.0.0.1"])
        self.open_dialects()
        # All callers share one pair, because making one takes longer than many calls.
        self.key_pair = KeyPair()

    def administer(self, route: str, **parameters: object) -> dict:
        """Calls the admin API. A process of `cairn admin` for each call would take most of the test's time."""
        host = f"127.0.0.1:{self.admin_port}"
        request = plain("POST", f"/admin/v1/{route}", host, body=json.dumps(parameters).encode())
        answer = send(("127.0.0.1", self.admin_port), self.signer(service="cairn-admin").sign(request))
        assert answer.status == 200, f"{route}: {answer}"
        return json.loads(answer.body)

    def log_size(self) -> int:
        return self.daemon.log_path.stat().st_size

    def log_after(self, size: int) -> bytes:
        """Returns the lines that the server has logged since its log had `size` bytes."""
        return self.daemon.log_path.read_bytes()[size:]

    def close(self) -> None:
        try:
            super().close()
        finally:
            self.outside.shutdown()
            self.outside.server_close()
