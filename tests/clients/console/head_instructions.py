"""Counts with callgrind the instructions that `cairn server` spends on a HEAD while nobody traces."""

import http.client
import re
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from harness.figures import Figure
from harness.processes import cairn_binary, run, wait_ready
from harness.regions import SmallServer
from harness.releases import running
from harness.signing import plain

START_SECONDS_MAX = 900
WARMING_HEADS = 100
RATIO_MAX = 1.02
# Runs a command on amd64 as if Linux lacked prctl(PR_GET_AUXV). Under valgrind that call names a vDSO which is not
# mapped. An earlier binary, whose rustix lacks the feature `use-libc-auxv`, crashes on it.
WITHOUT_PR_GET_AUXV = """
import ctypes, errno, os, struct, sys
LOAD, EQUAL, RETURN, PRCTL, GET_AUXV, FAIL, ALLOW = 0x20, 0x15, 0x06, 157, 0x41555856, 0x50000, 0x7FFF0000
steps = [(LOAD, 0, 0, 0), (EQUAL, 0, 3, PRCTL), (LOAD, 0, 0, 16), (EQUAL, 0, 1, GET_AUXV)]
steps += [(RETURN, 0, 0, FAIL | errno.EINVAL), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
NO_NEW_PRIVILEGES, SET_SECCOMP, FILTER, prctl = 38, 22, 2, ctypes.CDLL(None).prctl
assert prctl(NO_NEW_PRIVILEGES, 1, 0, 0, 0) == 0
assert prctl(SET_SECCOMP, FILTER, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0
os.execvp(sys.argv[1], sys.argv[1:])
"""


def compare_heads(earlier_binary: Path, heads: int) -> Figure:
    before, now = (instructions_of_head(binary, heads) for binary in (earlier_binary, cairn_binary()))
    detail = f"while nobody traces; {now:,.0f} against {before:,.0f}, counted once with callgrind over {heads:,} HEADs"
    return Figure(
        "instructions of a HEAD", f"{now / before:.3f} x", f"<= {RATIO_MAX} x", now <= RATIO_MAX * before, detail
    )


def instructions_of_head(binary: Path | str, heads: int) -> float:
    """Subtracts the count of an idle time of the same length, which is the work of the background jobs."""
    with (
        tempfile.TemporaryDirectory(prefix="cairn-callgrind-") as folder,
        running({"CAIRN_BIN": str(binary)}),
        closing(SmallServer(folder)) as server,
    ):
        counts = Path(folder, "counts")
        server.launcher = [sys.executable, "-c", WITHOUT_PR_GET_AUXV]
        server.launcher += ["valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={counts}"]
        wait_ready(server.launch().admin.url, server.daemon, START_SECONDS_MAX)
        server.s3(retries=5).create_bucket(Bucket="bench")
        server.s3(retries=5).put_object(Bucket="bench", Key="key", Body=bytes(1_024))
        order(server, "instrumentation", "on")
        send_heads(server, WARMING_HEADS)
        busy, seconds = counted(server, counts, lambda: send_heads(server, heads))
        idle, _ = counted(server, counts, lambda: time.sleep(seconds))
        order(server, "instrumentation", "off")
    return (busy - idle) / heads


def order(server: SmallServer, *words: str) -> None:
    """Gives a command to callgrind. The server's timers wake it often enough to take the command."""
    run(["vgdb", f"--pid={server.daemon.pid}", "--max-invoke-ms=0", *words])


def counted(server: SmallServer, counts: Path, work: Callable[[], None]) -> tuple[int, float]:
    """Returns the instructions of all threads of the server during `work`, and its seconds."""
    order(server, "zero")
    began = time.monotonic()
    work()
    seconds = time.monotonic() - began
    order(server, "dump")
    newest = max(counts.parent.glob(f"{counts.name}.*"), key=lambda path: int(path.suffix[1:]))
    return int(re.findall(r"^(?:summary|totals): (\d+)", newest.read_text(errors="replace"), re.MULTILINE)[-1]), seconds


def send_heads(server: SmallServer, heads: int) -> None:
    """Sends signed requests one after the other, over one connection."""
    request = server.signer().sign(plain("HEAD", "/bench/key", server.host))
    with closing(http.client.HTTPConnection(server.host, timeout=120)) as connection:
        for _ in range(heads):
            connection.request("HEAD", request.path, headers=dict(request.headers))
            answer = connection.getresponse()
            answer.read()
            assert answer.status == 200, answer.status
