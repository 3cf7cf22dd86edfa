"""The interface that all client adapters share. An adapter (a "face") wraps one real S3 client, such as boto3 or
rclone, so that the same test can run with every client."""

import os
import shutil
from pathlib import Path

from ..places import CACHE
from ..processes import run

VENV_BIN = CACHE / "venv" / "bin"


class ClientFailed(Exception):
    """The client reported a failure."""


class Face:
    """Base class of the client adapters. If the client reports a failure, a method raises `ClientFailed`.

    Every adapter has these methods: `make_bucket`, `remove_bucket`, `buckets` (their names), `put` and `get` (from and
    to a file), `keys` (all of a bucket), `copy` (within a bucket) and `remove` (an object).

    Adapters in `WHOLE_CLIENTS` (see __init__.py) also have these:

    - `put_text` returns {"etag", "version"}. `get_text` returns the text. `ifMatch` and `ifNoneMatch` set conditions.
    - `remove` can delete a single version. It returns {"marker", "version"}: whether a delete marker was made or
      removed, and the version id.
    - `folders` returns the keys and the common prefixes below a prefix.
    - `multipart` uploads a file in parts of `part_bytes`. It calls ListParts before it completes the upload. It returns
      the ETag and the number of listed parts.
    - `versions` lists versions and delete markers as {"key", "version", "latest", "marker"}.
    - `enable_versioning`, `set_tags` and `tags` do what their names say.
    - `presign` returns a URL for a GET or a PUT.
    - `presign_post` returns the URL and the fields of a form for an upload.
    """

    name = "?"

    # Object keys that the client itself alters or rejects. Maps a name from `harness.keys.AWKWARD_KEYS` to the reason.
    cannot_name = {}

    # Features that the client lacks, each with the reason.
    cannot = {}

    def __init__(self, store, directory):
        self.store = store
        self.directory = Path(directory)

    def close(self):
        """Stops the client's process, if it keeps one."""


class CommandFace(Face):
    """Base class of clients that are command-line programs."""

    command = "?"

    def program(self):
        """Returns the path of the command. Fails if it is not installed."""
        beside = VENV_BIN / self.command
        found = str(beside) if os.access(beside, os.X_OK) else shutil.which(self.command)
        if not found:
            raise AssertionError(
                f"{self.command} is not installed: run tests/clients/install.py core, or list it in tests/skips.toml"
            )
        return found

    def environment(self):
        """Returns the environment of the command."""
        return self.store.environment(HOME=str(self.directory))

    def options(self):
        """Returns the options that come before the sub-command."""
        return []

    def run(self, *arguments, seconds=600, stdin=None):
        """Runs the command; a failure raises `ClientFailed` with its output."""
        done = run(
            [self.program(), *self.options(), *arguments],
            environment=self.environment(),
            seconds=seconds,
            check=False,
            input=stdin,
            cwd=self.directory,
        )
        if done.returncode != 0:
            output = (done.stdout + done.stderr).decode("utf-8", "replace")
            raise ClientFailed(f"{self.command} {arguments}: exit {done.returncode}: {output[-3000:]}")
        return done.stdout.decode()
