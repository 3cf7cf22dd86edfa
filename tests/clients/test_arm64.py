"""The images for arm64, and data that moves between the architectures. The tested binary is for arm64, and QEMU runs it
(`emulating.py`). CAIRN_NATIVE_BIN names a binary for amd64."""

import base64
import hashlib
import os
import shutil
import zlib

import boto3
import pytest

from harness.disks import wait_for_active_disks
from harness.images import CAIRN, CAIRN_MINIO
from harness.kept_data import CUSTOMER, ENCRYPTIONS, describe, fill, shrink
from harness.processes import ROOT_ACCESS_KEY, ROOT_SECRET_KEY, cairn_binary, free_port, http_status, run
from harness.releases import running
from harness.waiting import wait_until

pytestmark = pytest.mark.skipif("CAIRN_NATIVE_BIN" not in os.environ, reason="needs `make test-all ONLY=arm64`")

BUILDS = {"arm64": {}, "amd64": {"CAIRN_BIN": os.environ.get("CAIRN_NATIVE_BIN", "")}}
# In the metadata, beside it, in one stripe with a tail that fills no vector, and in several stripes.
SIZES = (100, 8_000, 300_001, 5_000_003)


def put_bodies(s3, seeded_random, prefix):
    """Stores a body of each size with each kind of encryption, and returns the bodies by key."""
    bodies = {}
    for kind, encryption in ENCRYPTIONS.items():
        for size in SIZES:
            key = f"{prefix}/{size}/{kind}"
            bodies[key] = seeded_random.randbytes(size)
            s3.put_object(Bucket="moved", Key=key, Body=bodies[key], **encryption)
    return bodies


def assert_bodies(s3, bodies):
    for key, body in bodies.items():
        secret = CUSTOMER if key.endswith("customer") else {}
        answer = s3.get_object(Bucket="moved", Key=key, ChecksumMode="ENABLED", **secret)
        assert answer["Body"].read() == body, key
        assert base64.b64decode(answer["ChecksumCRC32"]) == zlib.crc32(body).to_bytes(4, "big"), key
        if key.endswith("plain"):
            assert answer["ETag"] == f'"{hashlib.md5(body).hexdigest()}"'


def test_the_binary_is_for_arm64_and_programs_see_the_chosen_page_size(tmp_path):
    assert b"AArch64" in run(["readelf", "--file-header", cairn_binary()]).stdout
    source = b'#include <stdio.h>\n#include <unistd.h>\nint main(void) { printf("%d", getpagesize()); }'
    run(["aarch64-linux-gnu-gcc", "-o", tmp_path / "pages", "-xc", "-"], input=source)
    assert run([tmp_path / "pages"]).stdout.decode() == os.environ["QEMU_PAGESIZE"]


@pytest.mark.parametrize(("writer", "reader"), [("arm64", "amd64"), ("amd64", "arm64")])
def test_a_killed_server_opens_on_the_other_architecture_also_without_two_disks(
    writer, reader, own_server, seeded_random
):
    server = own_server
    with running(BUILDS[writer]):
        s3 = server.start().s3()
        wait_for_active_disks(server, 6)
        s3.create_bucket(Bucket="moved")
        bodies = put_bodies(s3, seeded_random, "in the database")
        # A stop moves the metadata into RocksDB's tables. The metadata of later objects is only in the Raft logs.
        assert server.stop() == 0
        s3 = server.start().s3()
        wait_for_active_disks(server, 6)
        bodies |= put_bodies(s3, seeded_random, "in the log")
        wait_until(lambda: server.admin.status()["degraded_versions"] == 0, "all fragments are stored")
        server.kill()

    # Reads then need the parity that the other architecture has computed.
    for disk in server.disks()[4:]:
        shutil.rmtree(disk)
    with running(BUILDS[reader]):
        server.start()
    wait_for_active_disks(server, 4)
    assert_bodies(server.s3(), bodies)


def test_versions_locks_and_open_uploads_of_a_cluster_open_on_amd64(own_cluster):
    fill(shrink(own_cluster).start().s3())
    written = describe(own_cluster.s3())
    own_cluster.kill_everything()
    with running(BUILDS["amd64"]):
        assert describe(own_cluster.start().s3()) == written


@pytest.mark.xdist_group("images")
@pytest.mark.parametrize("image", [CAIRN, CAIRN_MINIO])
def test_a_container_of_the_image_stores_and_returns_an_object(image, podman, seeded_random):
    address = f"127.0.0.1:{free_port()}"
    names = ("CAIRN_ROOT_ACCESS_KEY", "CAIRN_ROOT_SECRET_KEY")
    command = [image, "server", "--data=/data", f"--listen={address}"]
    if image == CAIRN_MINIO:
        names = ("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD")
        # Through the image's shell, as many compose files do.
        command = [
            "--entrypoint=sh",
            image,
            "-c",
            f"mkdir -p /data/one && exec minio server /data/one --address {address}",
        ]
    options = [f"--env={names[0]}={ROOT_ACCESS_KEY}", f"--env={names[1]}={ROOT_SECRET_KEY}", "--volume=/data"]
    options += [f"--env=CAIRN_{port}_LISTEN=127.0.0.1:{free_port()}" for port in ("ADMIN", "CONSOLE")]
    # The user namespace of `emulating.py` may neither make a bridge nor mount a new /sys.
    options += ["--network=host", "--volume=/sys:/sys:ro", "--env=QEMU_CPU", "--env=QEMU_PAGESIZE"]
    assert podman("inspect", "--format={{.Architecture}}", image).stdout == b"arm64\n"
    podman("run", "--detach", "--name=emulated", *options, *command)
    try:
        wait_until(lambda: http_status(f"http://{address}") == 403, "the container serves S3")
        s3 = boto3.Session(ROOT_ACCESS_KEY, ROOT_SECRET_KEY).client("s3", "us-east-1", endpoint_url=f"http://{address}")
        body = seeded_random.randbytes(1 << 20)
        s3.create_bucket(Bucket="packed")
        s3.put_object(Bucket="packed", Key="object", Body=body)
        assert s3.get_object(Bucket="packed", Key="object")["Body"].read() == body
    finally:
        print(podman("logs", "emulated").stderr.decode())
        podman("rm", "--force", "--volumes", "--time=0", "emulated")
