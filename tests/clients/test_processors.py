"""Cairn on old processors. QEMU emulates such a processor, and kills Cairn at the first unsupported instruction."""

import shutil

import pytest

from harness.disks import wait_for_active_disks
from harness.images import ARCHITECTURE
from harness.processes import cairn_binary
from harness.releases import running
from harness.waiting import wait_until

pytestmark = pytest.mark.skipif(ARCHITECTURE != "amd64", reason="needs a binary for amd64")

CHECKSUMS = ("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256")


def emulating(processor, folder):
    """Returns a context manager. Servers that are started inside it run on this processor."""
    script = folder / processor
    script.write_text(f'#!/bin/sh\nexec qemu-x86_64 -cpu {processor} {cairn_binary()} "$@"\n')
    script.chmod(0o755)
    return running({"CAIRN_BIN": str(script)})


def test_a_processor_without_avx_aes_and_pclmul_reads_and_writes_the_same_bytes(own_server, seeded_random, tmp_path):
    server, bodies = own_server, {}

    def write(prefix):
        for checksum in CHECKSUMS:
            key = f"{prefix}/{checksum}"
            bodies[key] = seeded_random.randbytes(300_001)
            options = {"ChecksumAlgorithm": checksum, "ServerSideEncryption": "AES256"}
            server.s3().put_object(Bucket="photos", Key=key, Body=bodies[key], **options)
        wait_until(lambda: server.admin.status()["degraded_versions"] == 0, "all fragments are stored")
        assert server.stop() == 0

    def read_back():
        wait_for_active_disks(server, 4)
        for key, body in bodies.items():
            assert server.s3().get_object(Bucket="photos", Key=key)["Body"].read() == body
        assert server.stop() == 0

    server.start().s3().create_bucket(Bucket="photos")
    write("native")
    with emulating("Nehalem", tmp_path):
        server.start()
    wait_for_active_disks(server, 6)
    write("emulated")

    # Remove two disks, so that reads need parity. Each processor must then decode parity that the other has computed.
    for disk in server.disks()[4:]:
        shutil.rmtree(disk)
    with emulating("Nehalem", tmp_path):
        server.start()
    read_back()
    server.start()
    read_back()
