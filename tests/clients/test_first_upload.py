"""Runs the first upload of the README and the examples of docs/start/clients.md as they are written."""

import os
import sys

import pytest

from harness import manual
from harness.processes import run

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own server")


@pytest.mark.client("rclone", "restic", "s3cmd")
def test_each_client_of_the_manual_sees_the_first_upload(own_server, tmp_path):
    server = own_server.start()
    environment = manual.shell_of(server) | {"HOME": str(tmp_path), "RESTIC_PASSWORD": "only for tests"}

    def follow(script, interpreter=manual.BASH, environment=environment):
        script = script.replace("127.0.0.1:9000", server.host)
        return run([*interpreter, script], environment, cwd=manual.CHECKOUT).stdout.decode()

    (tmp_path / ".local/share").mkdir(parents=True)
    (tmp_path / ".local/share/cairn").symlink_to(server.data)
    pair = f"CAIRN_ROOT_ACCESS_KEY={server.access_key}\nCAIRN_ROOT_SECRET_KEY={server.secret_key}\n"
    (server.disks()[0] / "root-credentials").write_text(pair)
    readme = manual.CHECKOUT / "README.md"
    (upload,) = (block for block in manual.blocks_of_page(readme, "First upload", "sh") if "s3 cp" in block)
    follow(upload, environment={name: environment[name] for name in ("HOME", "PATH", "AWS_EC2_METADATA_DISABLED")})
    assert server.s3().get_object(Bucket="notes", Key="README.md")["Body"].read() == readme.read_bytes()

    for heading in ("The AWS command line", "rclone", "s3cmd"):
        assert "notes" in follow(manual.block(heading))
    assert "created restic repository" in follow(manual.block("restic"))
    assert follow(manual.block("Python", language="python"), [sys.executable, "-c"]) == "Hello, Cairn\n"
