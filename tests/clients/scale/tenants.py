"""Compares many users, each with an access key and a bucket, with ten of them."""

import argparse
import itertools
import json
import re
import socket
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from hashlib import sha256
from random import Random

from harness.raw_http import connect, send
from harness.signing import Signer, plain
from peers.table import Run

from .sides import Contents, Side, filled_sides, print_row

USUAL_TENANTS = 10
CONNECTIONS = 16
POLICY_NAME = "own-bucket"
POLICY = {
    "Version": "2012-10-17",
    "Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::${aws:username}/*"},
}
BODY = b"x"
CONTENT_LENGTH = re.compile(rb"content-length: (\d+)")


def name_of(number: int) -> str:
    """Returns the name of a user, of the user's access key, and of the user's bucket."""
    return f"tenant-{number:06}"


def signer_of(number: int) -> Signer:
    name = name_of(number)
    return Signer(name, sha256(name.encode()).hexdigest()[:40])


def store_tenants(side: Side) -> None:
    server = side.server
    admin = ("127.0.0.1", server.admin_port)

    def call(address: tuple[str, int], signer: Signer, method: str, path: str, body: bytes = b"") -> None:
        answer = send(address, signer.sign(plain(method, path, f"{address[0]}:{address[1]}", body=body)))
        assert answer.status == 200, f"{path}: {answer}"

    def administer(route: str, **parameters: object) -> None:
        call(admin, server.signer(service="cairn-admin"), "POST", f"/admin/v1/{route}", json.dumps(parameters).encode())

    def add(number: int) -> None:
        name = name_of(number)
        administer("user/create", name=name, path="/")
        administer("policy/attach", name=POLICY_NAME, user=name)
        administer("key/import", user=name, access_key=name, secret_key=signer_of(number).secret_key)
        call(server.address, server.signer(), "PUT", f"/{name}")
        call(server.address, signer_of(number), "PUT", f"/{name}/object", BODY)

    administer("policy/create", name=POLICY_NAME, document=json.dumps(POLICY), replace=False)
    with ThreadPoolExecutor(4) as clients:
        list(clients.map(add, range(side.count)))


class Client:
    """Sends requests that were signed in advance, because Python signs more slowly than the server answers."""

    def __init__(self, side: Side, method: str, tenants: Iterable[int], stack: ExitStack) -> None:
        body = BODY if method == "PUT" else b""
        requests = [
            signer_of(number).sign(plain(method, f"/{name_of(number)}/object", side.server.host, body=body)).to_bytes()
            for number in tenants
        ]
        # In the order of their names, neighbours would share the processor's cache.
        Random(0).shuffle(requests)
        self.requests = itertools.cycle(requests)
        self.connections = [stack.enter_context(connect(side.server.address)) for _ in range(CONNECTIONS)]

    def exchange(self) -> None:
        """Sends one request on each connection, and reads the answers."""
        for connection in self.connections:
            connection.sendall(next(self.requests))
        for connection in self.connections:
            read_success(connection)


def read_success(connection: socket.socket) -> None:
    answer = b""
    while True:
        piece = connection.recv(4096)
        assert piece, "the server has closed a connection"
        answer += piece
        head, is_whole, body = answer.partition(b"\r\n\r\n")
        if is_whole and len(body) == int(CONTENT_LENGTH.search(head)[1]):
            assert head.startswith(b"HTTP/1.1 200"), answer
            return


def requests(sides: list[Side], method: str, tenants: Callable[[Side], Iterable[int]]) -> list[list[Run]]:
    """Sends both servers the same number of requests during the same time. Turns of seconds would let the caches
    expire, and would miss the work that a timer does for the requests."""
    options = sides[0].options
    with ExitStack() as stack:
        clients = [Client(side, method, tenants(side), stack) for side in sides]

        def send_for(seconds: float, at_least: int = 0) -> int:
            end = time.monotonic() + seconds
            for number in itertools.count(1):
                for client in clients:
                    client.exchange()
                if time.monotonic() > end and number * CONNECTIONS >= at_least:
                    return number * CONNECTIONS

        # The first request of a tenant fills the caches, and records the use of the key.
        send_for(2 * options.seconds, at_least=2 * len(list(tenants(sides[-1]))))
        return cpu_during(sides, lambda: send_for(options.rounds * options.seconds))


def cpu_during(sides: list[Side], work: Callable[[], float]) -> list[list[Run]]:
    """Returns the CPU time of each side during `work`, which returns its number of operations."""
    before = [side.store.cpu_seconds() for side in sides]
    operations = work()
    return [[Run(side.store.cpu_seconds() - own, operations, 0)] for side, own in zip(sides, before, strict=True)]


def duration(work: Callable[[Side], object], side: Side) -> Run:
    """Returns the time that `work` takes, in the place of CPU time."""
    began = time.monotonic()
    work(side)
    return Run(time.monotonic() - began, operations=1, seconds=0)


def measure_tenants(options: argparse.Namespace) -> None:
    many = f"{options.tenants:,} users and buckets"
    with filled_sides(options, [USUAL_TENANTS, options.tenants], Contents("tenants", store_tenants)) as sides:
        # An idle server wakes up once a second, so a shorter time may see no work at all.
        seconds = max(2, options.rounds * options.seconds)
        print_row(f"idle second, {many}", sides, cpu_during(sides, lambda: time.sleep(seconds) or seconds))
        print_row(f"GET by one of {many}", sides, requests(sides, "GET", lambda _: [0]))
        for method in ("GET", "PUT"):
            print_row(f"{method} by all of {many}", sides, requests(sides, method, lambda side: range(side.count)))
        for title, work in (("status", lambda side: side.server.admin.command("status")), ("restart", Side.restart)):
            rounds = [[duration(work, side) for side in sides] for _ in range(options.rounds)]
            print_row(f"{title} (elapsed ms), {many}", sides, [list(runs) for runs in zip(*rounds, strict=True)])
