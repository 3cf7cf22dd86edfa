"""A Linux control group (cgroup) that limits the memory of its processes, as a container does."""

import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

MOUNT = Path("/sys/fs/cgroup")
SAMPLE_SECONDS = 0.005
# Version 1 counts the buffers of sockets apart from other memory, and only after they have been given a limit.
SOCKETS_OF_VERSION_1 = "memory.kmem.tcp"


@dataclass
class Peaks:
    """The highest use of the memory that the kernel cannot take back, in bytes. Cached files are not part of it."""

    anonymous: int = 0  # heaps and stacks
    sockets: int = 0
    together: int = 0  # version 2 holds this sum against the limit


class MemoryGroup:
    """Makes a new group without swap. Raises OSError if the machine does not allow that."""

    def __init__(self, limit_bytes):
        self.limit_bytes = limit_bytes
        own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        if "memory" in own:  # cgroups version 1
            parent = MOUNT / "memory" / own["memory"].lstrip("/")
            limit, swap = "memory.limit_in_bytes", "memory.swappiness"
            self.events, self.anonymous = "memory.oom_control", "rss"
        else:
            # With cgroups version 2, a group that contains processes cannot have children with limits. So create the
            # new group beside the group of this process.
            parent = MOUNT / Path(own[""].lstrip("/")).parent
            limit, swap = "memory.max", "memory.swap.max"
            self.events, self.anonymous = "memory.events", "anon"
        self.path = parent / f"cairn-test-{os.getpid()}"
        self.path.mkdir()
        if not (self.path / limit).exists():
            self.remove()
            raise OSError(f"{parent} has no memory controller")
        (self.path / limit).write_text(str(limit_bytes))
        if (self.path / swap).exists():
            (self.path / swap).write_text("0")
        if (sockets := self.path / f"{SOCKETS_OF_VERSION_1}.limit_in_bytes").exists():
            sockets.write_text(str(1 << 40))

    @property
    def launcher(self):
        """A command that runs its arguments in the group."""
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', self.path / "cgroup.procs"]

    def kills(self) -> int:
        """Returns the number of processes that the kernel has killed for lack of memory."""
        return self._figures(self.events)["oom_kill"]

    def anonymous_bytes(self) -> int:
        return self._figures("memory.stat")[self.anonymous]

    def socket_bytes(self) -> int:
        usage = self.path / f"{SOCKETS_OF_VERSION_1}.usage_in_bytes"
        return int(usage.read_text()) if usage.exists() else self._figures("memory.stat").get("sock", 0)

    @contextmanager
    def watched(self) -> Iterator[Peaks]:
        """Samples the group's memory until the block ends. The kernel's own peak is of no use, because cached files
        fill every group up to its limit."""
        peaks, ended = Peaks(), threading.Event()

        def sample() -> None:
            while not ended.wait(SAMPLE_SECONDS):
                anonymous, sockets = self.anonymous_bytes(), self.socket_bytes()
                peaks.anonymous = max(peaks.anonymous, anonymous)
                peaks.sockets = max(peaks.sockets, sockets)
                peaks.together = max(peaks.together, anonymous + sockets)

        thread = threading.Thread(target=sample)
        thread.start()
        try:
            yield peaks
        finally:
            ended.set()
            thread.join()

    def _figures(self, file: str) -> dict[str, int]:
        return {name: int(value) for name, value in map(str.split, (self.path / file).read_text().splitlines())}

    def remove(self):
        self.path.rmdir()
