"""Runs a command at a pseudo-terminal, and answers its questions."""

import os
import pty
import select
import subprocess
import termios
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Self

from .waiting import DEADLINE_SECONDS


class Terminal:
    """`shown` is everything that a person would have seen, including the echo of the answers."""

    def __init__(
        self, command: Sequence[str | Path], environment: Mapping[str, str], seconds: int = DEADLINE_SECONDS
    ) -> None:
        self.shown, self._seen, self._seconds = "", 0, seconds
        self._master, slave = pty.openpty()
        # With a controlling terminal, Ctrl-C becomes a signal.
        words = ["setsid", "--ctty", "--wait", *map(str, command)]
        self._process = subprocess.Popen(words, env=environment, stdin=slave, stdout=slave, stderr=slave)
        os.close(slave)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
        os.close(self._master)

    def _read(self, deadline: float) -> bool:
        """Returns False once the command has closed the terminal."""
        ready, _, _ = select.select([self._master], [], [], max(0, deadline - time.monotonic()))
        assert ready, f"the command is silent after:\n{self.shown}"
        try:
            text = os.read(self._master, 1 << 16)
        except OSError:
            return False
        self.shown += text.decode(errors="replace").replace("\r", "")
        return bool(text)

    def expect(self, text: str) -> None:
        """Waits for `text`, which must come after the last expected one."""
        deadline = time.monotonic() + self._seconds
        while (at := self.shown.find(text, self._seen)) < 0:
            assert self._read(deadline), f"the command has ended without {text!r}:\n{self.shown}"
        self._seen = at + len(text)

    def answer(self, question: str, line: str) -> None:
        self.expect(question)
        os.write(self._master, f"{line}\n".encode())

    def interrupt(self, question: str) -> None:
        self.expect(question)
        os.write(self._master, b"\x03")

    def end(self) -> int:
        """Waits for the command, and returns its exit status."""
        deadline = time.monotonic() + self._seconds
        while self._read(deadline):
            pass
        return self._process.wait(self._seconds)

    def echoes(self) -> bool:
        return bool(termios.tcgetattr(self._master)[3] & termios.ECHO)
