"""Configured limits take effect. The setting `memory` is divided into the parts that docs/deploy/sizing.md lists."""

import re
import select
from pathlib import Path

import pytest

from harness.files import pattern
from harness.processes import cairn_binary, clean_environment, run
from harness.raw_http import connect, read_response
from harness.signing import plain
from harness.waiting import wait_until

MIB = 1024 * 1024


def computed(memory):
    """Returns the defaults that a server derives from this value of `memory`, as {setting: value}."""
    settings = clean_environment(CAIRN_DATA="d{1...6}", CAIRN_MEMORY=memory)
    printed = run([cairn_binary(), "config", "print", "server"], settings).stdout.decode()
    return dict(re.findall(r"# (\S+) is not set: here it is (\S+)", printed))


def test_the_table_in_sizing_shows_the_real_defaults():
    page = (Path(__file__).parents[2] / "docs/deploy/sizing.md").read_text()
    table = page[page.index("| `memory` | 512MiB") :].partition("\n\n")[0]
    totals, *rows = re.findall(r"\| `(\S+)`[^|]*\| (\S+) \| (\S+) \| (\S+) \|", table)
    for column in (1, 2, 3):
        assert computed(totals[column]) == {row[0]: row[column] for row in rows}


def test_parts_that_exceed_the_budget_are_refused():
    settings = clean_environment(CAIRN_DATA="d", CAIRN_MEMORY="512MiB", CAIRN_UPLOAD_MEMORY="1GiB")
    done = run([cairn_binary(), "config", "check", "server"], settings, check=False)
    assert done.returncode == 1 and b"memory: the process has 512 MiB" in done.stderr


@pytest.mark.slow
def test_slow_clients_are_cut_off_after_the_configured_times(own_server):
    own_server.extra = ["--idle-timeout", "1s", "--upload-timeout", "1s", "--download-timeout", "1s"]
    server = own_server.start()
    server.s3().create_bucket(Bucket="slow")
    server.s3(retries=3).put_object(Bucket="slow", Key="large", Body=pattern(MIB, 1) * 32)
    # The server gives up on half a request head after 30 seconds, and no default timeout is shorter. So the settings
    # work if the later connections are cut off before this one.
    witness = connect(server.address)
    witness.sendall(b"GET / HTTP/1.1\r\n")
    server.s3().head_bucket(Bucket="slow")
    idle, upload, download = (connect(server.address) for _ in range(3))
    with witness, idle, upload, download:
        upload.sendall(server.signer().sign(plain("PUT", "/slow/k", server.host, body=b"late")).head_bytes())
        download.sendall(server.signer().sign(plain("GET", "/slow/large", server.host)).to_bytes())
        assert idle.recv(1) == b""
        assert read_response(upload, "PUT").error_code() == "RequestTimeout"
        # The test must not read from `download`, because the download would then continue. So it watches the server's
        # end of the connection in /proc/net/tcp. There, 0100007F is 127.0.0.1 and the state 01 means "established".
        established = f":{server.port:04X} 0100007F:{download.getsockname()[1]:04X} 01 "
        wait_until(lambda: established not in Path("/proc/net/tcp").read_text(), "the download is cut off")
        assert not select.select([witness], [], [], 0)[0], "the server has used its default timeouts"


@pytest.mark.slow
def test_a_stalled_upload_delays_a_stop_only_until_the_stop_timeout(own_server):
    own_server.extra = ["--stop-timeout", "1s", "--upload-timeout", "1h"]
    server = own_server.start()
    server.s3().create_bucket(Bucket="stalled")
    request = plain("PUT", "/stalled/k", server.host, headers=[("Expect", "100-continue")], body=b"never sent")
    with connect(server.address) as upload:
        upload.sendall(server.signer().sign(request).head_bytes())
        assert upload.recv(1024).startswith(b"HTTP/1.1 100")
        assert server.stop() == 0
    assert "the stop timeout has passed" in server.logs()


def test_downloads_without_memory_return_the_right_bytes(own_server):
    own_server.extra = ["--download-memory", "1MiB"]
    server, body = own_server.start(), pattern(20 * MIB + 5, 2)
    s3 = server.s3()
    s3.create_bucket(Bucket="narrow")
    s3.put_object(Bucket="narrow", Key="k", Body=body, ServerSideEncryption="AES256")
    holds_all_memory = s3.get_object(Bucket="narrow", Key="k")["Body"]
    assert s3.get_object(Bucket="narrow", Key="k", Range="bytes=77777-")["Body"].read() == body[77777:]
    assert holds_all_memory.read() == body
