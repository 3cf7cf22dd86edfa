"""Reads and writes at a steady rate, for tests in which every single request must succeed.

Requests are signed by hand and sent with `http.client`, which never retries and needs far less CPU than boto3.
"""

import http.client
import random
import select
import threading
import time
from collections import Counter
from contextlib import contextmanager
from urllib.parse import urlsplit

from .files import pattern
from .load import read_all
from .signing import UNSIGNED, plain, sha256_hex
from .waiting import DEADLINE_SECONDS

KIB, MIB = 1024, 1024 * 1024
REQUESTS_PER_SECOND = 55
REQUESTS_PER_WRITE = 5
CLIENTS = 16
# The sizes of 100 writes, in order. Objects up to 16 KiB are stored with the metadata, larger ones on storage nodes.
SMALL_SIZES = [KIB, 20 * KIB, 4 * KIB, 64 * KIB, 16 * KIB, 200 * KIB]
SIZES = [size for large in (16 * MIB, MIB, 2 * MIB, MIB) for size in (*SMALL_SIZES * 2, large, *SMALL_SIZES * 2)]
# Printed lines that begin with this prefix are shown again at the end of pytest's report.
COUNTS_PREFIX = "counts: "


class WrongAnswer(Exception):
    """The store answered with an error, or with bytes that differ from the written ones."""


class SteadyLoad:
    """Sends requests while its `with` block runs. At the end of the block it reads every object back, prints its
    counts, and fails if a request has failed or an object is lost.

    `endpoints` are URLs, by default those of all gateways. `tls` is the `ssl.SSLContext` for https URLs."""

    def __init__(self, store, bucket, title, endpoints=None, tls=None):
        self.store, self.bucket, self.title, self.tls = store, bucket, title, tls
        self.failures, self.digests, self.ended, self.slowest, self.seconds = [], {}, 0, 0, 0
        self._endpoints = list(endpoints or store.endpoints)
        self._bytes = pattern(max(SIZES) + MIB, title)
        self._names, self._begun, self._running = [], 0, Counter()
        self._stop, self._changed = threading.Event(), threading.Condition()
        self._threads = [threading.Thread(target=self._run_client, daemon=True) for _ in range(CLIENTS)]

    def __enter__(self):
        self._start = time.monotonic()
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, error_type, *_):
        self._stop.set()
        self.seconds = time.monotonic() - self._start
        for thread in self._threads:
            thread.join()
        if error_type is None:
            self._check()

    def wait_for_requests(self, count, seconds=DEADLINE_SECONDS):
        """Waits until `count` more requests have ended."""
        with self._changed:
            goal = self.ended + count
            assert self._changed.wait_for(lambda: self.ended >= goal, seconds), f"{count} requests took {seconds} s"

    @contextmanager
    def avoiding(self, endpoint):
        """Keeps requests away from one endpoint during the `with` block, as a load balancer would."""
        with self._changed:
            self._endpoints.remove(endpoint)
            assert self._endpoints, "the load needs another endpoint"
            self._changed.wait_for(lambda: not self._running[endpoint])
        yield
        with self._changed:
            self._endpoints.append(endpoint)

    def _check(self):
        found = read_all(self.store, self.bucket, self._names)
        lost = {name: found[name] for name in self._names if found[name] != self.digests[name]}
        print(
            f"{COUNTS_PREFIX}{self.title}: {self.ended} requests in {self.seconds:.0f} s "
            f"({self.ended / self.seconds:.0f} a second, slowest {self.slowest:.1f} s), {len(self.failures)} failed; "
            f"{len(self._names)} objects written, {len(lost)} lost"
        )
        assert not lost, f"{len(lost)} objects are lost: {list(lost.items())[:5]}"
        assert not self.failures, f"{len(self.failures)} requests failed:\n" + "\n".join(self.failures[:10])
        assert self._names, "the load wrote nothing"

    def _run_client(self):
        connections = {}
        while (number := self._wait_for_turn()) is not None:
            with self._counted(number) as endpoint:
                # A connection goes back into `connections` only if its request succeeds.
                connection = connections.pop(endpoint, None) or self._connection_to(endpoint)
                if number % REQUESTS_PER_WRITE == 0 or not self._names:
                    self._write(connection, number)
                else:
                    self._read(connection, random.Random(number).choice(self._names))
                connections[endpoint] = connection
        for connection in connections.values():
            connection.close()

    def _wait_for_turn(self):
        """Returns the number of the next request when that request is due, or None when the load stops."""
        with self._changed:
            number = self._begun
            self._begun += 1
        due = self._start + number / REQUESTS_PER_SECOND
        return None if self._stop.wait(due - time.monotonic()) else number

    @contextmanager
    def _counted(self, number):
        """Chooses the endpoint of a request, and counts the request's outcome."""
        with self._changed:
            endpoint = self._endpoints[number % len(self._endpoints)]
            self._running[endpoint] += 1
        began = time.monotonic()
        try:
            yield endpoint
        except Exception as error:
            self.failures.append(f"{time.strftime('%T', time.gmtime())} request {number} to {endpoint}: {error!r}")
        with self._changed:
            self._running[endpoint] -= 1
            self.ended += 1
            self.slowest = max(self.slowest, time.monotonic() - began)
            self._changed.notify_all()

    def _connection_to(self, endpoint):
        url = urlsplit(endpoint)
        if url.scheme == "https":
            return http.client.HTTPSConnection(url.netloc, timeout=DEADLINE_SECONDS, context=self.tls)
        return http.client.HTTPConnection(url.netloc, timeout=DEADLINE_SECONDS)

    def _write(self, connection, number):
        name, size = f"steady/{number}", SIZES[number // REQUESTS_PER_WRITE % len(SIZES)]
        offset = number % MIB
        body = self._bytes[offset : offset + size]
        self._send(connection, "PUT", name, body)
        self.digests[name] = sha256_hex(body)
        self._names.append(name)

    def _read(self, connection, name):
        if sha256_hex(self._send(connection, "GET", name)) != self.digests[name]:
            raise WrongAnswer(f"GET {name}: other bytes than were written")

    def _send(self, connection, method, name, body=b""):
        # An idle socket is readable only if the server has closed it. Every SDK checks this before it sends. After
        # `close`, `http.client` connects again by itself.
        if connection.sock and select.select([connection.sock], [], [], 0)[0]:
            connection.close()
        request = plain(method, f"/{self.bucket}/{name}", f"{connection.host}:{connection.port}", body=body)
        headers = self.store.signer().sign(request, UNSIGNED).headers
        connection.request(method, request.path, body or None, dict(headers))
        response = connection.getresponse()
        answer = response.read()
        if response.status != 200:
            raise WrongAnswer(f"{method} {name}: {response.status} {answer[:400]}")
        return answer
