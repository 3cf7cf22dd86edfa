"""Runs `cairn admin trace` and `mc admin trace` in the background, and reads the overview of requests."""

import json
import re
import subprocess
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from .accounts import admin_url, new_bucket_name
from .console_http import Visitor
from .deployment import Deployment
from .processes import cairn_binary, clean_environment, http_status, root_environment
from .waiting import wait_until


class Trace:
    """A running command, and the lines that it has printed."""

    def __init__(self, process: subprocess.Popen) -> None:
        self.process = process
        self.lines: list[str] = []
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self) -> None:
        for line in self.process.stdout:
            self.lines.append(line.decode())

    def text(self) -> str:
        return "".join(self.lines)

    def documents(self) -> list[dict]:
        """Returns the whole JSON documents so far. `mc` spreads each one over several lines."""
        text, decoder, found = self.text(), json.JSONDecoder(), []
        for start in re.finditer(r"^\{", text, re.MULTILINE):
            with suppress(json.JSONDecodeError):
                found.append(decoder.raw_decode(text, start.start())[0])
        return found

    def wait_for(self, text: str) -> None:
        wait_until(lambda: text in self.text() or not self.reader.is_alive(), f"the trace shows {text}")
        assert text in self.text(), self.text()

    def ended(self) -> str:
        """Waits until the command ends by itself, and returns its output."""
        wait_until(lambda: not self.reader.is_alive(), "the trace ends")
        self.process.wait()
        return self.text()


@contextmanager
def _running(command: Sequence[str | Path], environment: dict[str, str]) -> Iterator[Trace]:
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        trace = Trace(process)
        try:
            yield trace
        finally:
            process.kill()
            trace.reader.join()


@contextmanager
def cairn_trace(store: Deployment, *flags: str) -> Iterator[Trace]:
    """Traces through the first gateway. The trace has every request that is sent inside the block."""
    command = [cairn_binary(), "admin", "trace", "--endpoint", admin_url(store), *flags]
    with _running(command, root_environment()) as trace:
        trace.wait_for("The trace has started")
        yield trace


@contextmanager
def mc_trace(command: Sequence[str | Path], knock: Callable[[], object], **variables: str) -> Iterator[Trace]:
    """Runs a whole command line of `mc`. It does not say when it has started, so `knock` is called until a line comes.
    That function must send a request that passes the command's filters."""
    with _running(command, clean_environment(**variables)) as trace:

        def has_started() -> bool:
            knock()
            return bool(trace.lines)

        wait_until(has_started, "mc shows a request")
        yield trace


def refused_request(store: Deployment, gateway: int = 0) -> str:
    """Sends an anonymous GET for a new name of a bucket, and returns that name."""
    name = new_bucket_name("mark")
    assert http_status(f"{store.endpoints[gateway % len(store.endpoints)]}/{name}/key") in (403, 404)
    return name


def wait_for_all(store: Deployment, *traces: Trace) -> None:
    """Waits until traces without a filter, or of errors, have all earlier requests of all gateways."""
    for name in [refused_request(store, gateway) for gateway in range(len(store.endpoints))]:
        for trace in traces:
            trace.wait_for(name)


def console_urls(store: Deployment) -> list[str]:
    if store.kind != "cluster":
        return [store.console_url]
    return [f"http://{gateway['console_address']}/" for gateway in store.processes("gateway")]


def overview(visitor: Visitor) -> dict:
    answer = visitor.admin("activity/show")
    if answer.status != 200:
        raise ValueError(answer.data)
    return answer.json()


def states(visitor: Visitor) -> dict[str, str]:
    return {gateway["name"]: gateway["state"] for gateway in overview(visitor)["gateways"]}
