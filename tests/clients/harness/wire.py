"""A TCP proxy for the traffic between two regions. It can delay, cut, freeze, throttle or corrupt the traffic."""

import contextlib
import queue
import socket
import threading
import time

PIECE_BYTES = 256 * 1024
PIECES_ON_THE_WAY = 64  # the most pieces that are queued in each direction of a connection


class Wire:
    """Forwards each new connection to the next socket address in `targets` (round robin).

    A test may set these attributes at any time:
    - `delay`: seconds that each byte takes in one direction
    - `bytes_per_second`: the limit for all connections together, or None
    """

    def __init__(self, targets):
        self.targets, self.delay, self.bytes_per_second = list(targets), 0, None
        self.forwarded = 0
        self._is_cut, self._corruptions, self._busy_until = False, 0, 0
        self._flowing, self._lock, self._sockets = threading.Event(), threading.Lock(), set()
        self._flowing.set()
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=256)
        self.url = f"https://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self):
        """Closes all connections. Until `restore` is called, also closes every new connection at once."""
        with self._lock:
            self._is_cut, sockets = True, list(self._sockets)
        for connection in sockets:
            end(connection)

    def freeze(self):
        """Keeps all connections open, but forwards nothing until `restore`."""
        self._flowing.clear()

    def restore(self):
        self._is_cut = False
        self._flowing.set()

    def corrupt(self, pieces=1):
        """Flips one bit in each of the next `pieces` pieces of data."""
        self._corruptions = pieces

    def close(self):
        self.cut()
        self._flowing.set()
        end(self._listener)
        self._listener.close()

    def _accept(self):
        turn = 0
        with contextlib.suppress(OSError):
            while True:
                near, _ = self._listener.accept()
                turn += 1
                threading.Thread(target=self._serve, args=(near, turn), daemon=True).start()

    def _serve(self, near, turn):
        target = self.targets[turn % len(self.targets)]
        with near, contextlib.suppress(OSError), socket.create_connection(target) as far:
            with self._lock:
                if self._is_cut:
                    return
                self._sockets |= {near, far}
            back = threading.Thread(target=self._forward, args=(far, near), daemon=True)
            back.start()
            self._forward(near, far)
            back.join()
            with self._lock:
                self._sockets -= {near, far}

    def _forward(self, source, target):
        """Forwards one direction. A second thread sends, so that a delay does not limit the bandwidth."""
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        pieces = queue.Queue(PIECES_ON_THE_WAY)
        sender = threading.Thread(target=self._send, args=(pieces, source, target), daemon=True)
        sender.start()
        with contextlib.suppress(OSError):
            while piece := source.recv(PIECE_BYTES):
                pieces.put((time.monotonic() + self.delay, piece))
        pieces.put(None)
        sender.join()

    def _send(self, pieces, source, target):
        while item := pieces.get():
            due, piece = item
            self._flowing.wait()
            time.sleep(max(0, max(due, self._take_turn(len(piece))) - time.monotonic()))
            try:
                target.sendall(self._maybe_corrupted(piece))
            except OSError:
                end(source)
        end(target)

    def _take_turn(self, length):
        """Counts `length` bytes against `bytes_per_second`, and returns the time at which they may be sent."""
        with self._lock:
            self.forwarded += length
            rate = self.bytes_per_second
            self._busy_until = max(self._busy_until, time.monotonic()) + length / rate if rate else 0
            return self._busy_until

    def _maybe_corrupted(self, piece):
        with self._lock:
            if not self._corruptions:
                return piece
            self._corruptions -= 1
        middle = len(piece) // 2
        return piece[:middle] + bytes([piece[middle] ^ 1]) + piece[middle + 1 :]


def end(connection):
    """Shuts a socket down in both directions. This wakes every thread that waits on the socket."""
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
