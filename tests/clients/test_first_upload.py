"""Runs the first upload of the README and the examples of docs/start/clients.md as they are written."""

import os
import sys
from pathlib import Path

import pytest

from harness import manual
from harness.processes import run

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own server")


@pytest.mark.client("rclone", "restic", "s3cmd")
def test_each_client_of_the_manual_sees_the_first_upload(own_server, tmp_path):
    server = own_server.start()
    environment = server.environment(
        HOME=str(tmp_path), PATH=f"{Path(sys.executable).parent}:{os.environ['PATH']}", RESTIC_PASSWORD="only for tests"
    )

    def follow(script, interpreter=manual.BASH):
        script = script.replace("127.0.0.1:9000", server.host)
        return run([*interpreter, script], environment, cwd=manual.CHECKOUT).stdout.decode()

    credentials = tmp_path / ".local/share/cairn/disk1/root-credentials"
    credentials.parent.mkdir(parents=True)
    credentials.write_text(f"CAIRN_ROOT_ACCESS_KEY={server.access_key}\nCAIRN_ROOT_SECRET_KEY={server.secret_key}\n")
    readme = manual.CHECKOUT / "README.md"
    (upload,) = (block for block in manual.blocks_of_page(readme, "First upload", "sh") if "s3 cp" in block)
    follow(upload)
    assert server.s3().get_object(Bucket="notes", Key="README.md")["Body"].read() == readme.read_bytes()

    for heading in ("The AWS command line", "rclone", "s3cmd"):
        assert "notes" in follow(manual.block(heading))
    assert "created restic repository" in follow(manual.block("restic"))
    assert follow(manual.block("Python", language="python"), [sys.executable, "-c"]) == "Hello, Cairn\n"
