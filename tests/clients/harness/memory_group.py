"""A Linux control group (cgroup) that limits the memory of its processes, as a container does."""

import os
from pathlib import Path

MOUNT = Path("/sys/fs/cgroup")


class MemoryGroup:
    """Makes a new group without swap. Raises OSError if the machine does not allow that."""

    def __init__(self, limit_bytes):
        own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        if "memory" in own:  # cgroups version 1
            parent = MOUNT / "memory" / own["memory"].lstrip("/")
            limit, swap = "memory.limit_in_bytes", "memory.swappiness"
        else:
            # With cgroups version 2, a group that contains processes cannot have children with limits. So create the
            # new group beside the group of this process.
            parent = MOUNT / Path(own[""].lstrip("/")).parent
            limit, swap = "memory.max", "memory.swap.max"
        self.path = parent / f"cairn-test-{os.getpid()}"
        self.path.mkdir()
        if not (self.path / limit).exists():
            self.remove()
            raise OSError(f"{parent} has no memory controller")
        (self.path / limit).write_text(str(limit_bytes))
        if (self.path / swap).exists():
            (self.path / swap).write_text("0")

    @property
    def launcher(self):
        """A command that runs its arguments in the group."""
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', self.path / "cgroup.procs"]

    def remove(self):
        self.path.rmdir()
