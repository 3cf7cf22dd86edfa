"""Writes and unpacks the archive of a server with two disks, whose metadata differs from that of larger servers.

To write it for the format of CAIRN_BIN, run `python -m harness.kept_two_disks` in tests/clients.
"""

import tempfile
from pathlib import Path

from .deployment import Server
from .kept_data import FOLDER
from .processes import run
from .releases import format_of

ARCHIVE = "two-disks.tar.xz"
BUCKET = "two-disks"
# Bodies repeat one word, so that the archive is small. The metadata holds the first, and fragments hold the second.
BODIES = {"small": b"kept" * 256, "large": b"kept" * 256 * 1024}


def restore(server: Server, number: int) -> None:
    """Unpacks the archive of this format into a server that has not started yet."""
    server.disk_count = 2
    run(["tar", "--extract", "--file", FOLDER / f"format-{number}" / ARCHIVE, "--directory", server.directory])


def keep(server: Server) -> None:
    server.disk_count = 2
    s3 = server.start().s3()
    s3.create_bucket(Bucket=BUCKET)
    for key, body in BODIES.items():
        s3.put_object(Bucket=BUCKET, Key=key, Body=body)
    server.stop()
    archive = FOLDER / f"format-{format_of(server.disks()[0])}" / ARCHIVE
    options = ["--sparse", "--xz", "--exclude=ballast", "--exclude=LOG*", "--directory", server.directory]
    run(["tar", "--create", "--file", archive, *options, *(disk.name for disk in server.disks())])
    print(f"wrote {archive}")


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        server = Server(Path(directory).resolve())
        try:
            keep(server)
        finally:
            server.close()


if __name__ == "__main__":
    main()
