"""The container images. The tests build them from the tested binary, with the same code as `make image`.

There are two images: `CAIRN`, and `CAIRN_MINIO`, the "drop-in" that can replace MinIO's image. "The manual" is
docs/deploy/container.md."""

import filecmp
import json
import shutil
import tarfile

import pytest

from harness import manual
from harness.console_http import Visitor
from harness.deployment import Deployment
from harness.images import CAIRN, CAIRN_MINIO, CHECKOUT, archive, pack, program_for_newer_libraries
from harness.processes import ROOT_ACCESS_KEY, ROOT_SECRET_KEY, cairn_binary, free_port, http_status, run
from harness.waiting import wait_until

pytestmark = pytest.mark.xdist_group("images")

SECTION = "Install from the image"
BODY = bytes(range(256)) * 4096


class Container(Deployment):
    """A server in a container whose S3 port is published."""

    def __init__(self, port):
        self.endpoints = [f"http://127.0.0.1:{port}"]

    def wait(self):
        wait_until(lambda: http_status(self.endpoint) == 403, "the container serves S3")
        return self

    def store(self):
        self.s3().create_bucket(Bucket="photos")
        self.s3().put_object(Bucket="photos", Key="cat", Body=BODY)

    def read(self):
        return self.s3().get_object(Bucket="photos", Key="cat")["Body"].read()


def test_packing_in_another_folder_with_another_umask_gives_the_same_bytes(tmp_path):
    first = [archive(CAIRN), archive(CAIRN_MINIO)]
    checkout = shutil.copytree(CHECKOUT, tmp_path / "other checkout", ignore=shutil.ignore_patterns(".*", "target"))
    pack(shutil.copy(cairn_binary(), tmp_path / "binary"), tmp_path, checkout, umask=0o077)
    for path in first:
        assert filecmp.cmp(path, tmp_path / path.name, shallow=False)
    shutil.rmtree(tmp_path)


def test_a_binary_that_needs_newer_libraries_is_refused(tmp_path):
    done = pack(program_for_newer_libraries(tmp_path), tmp_path / "images", check=False)
    assert done.returncode == 1 and "lack GCC_99.0 of libgcc_s.so.1" in done.stderr.decode()
    assert not (tmp_path / "images").exists()


def test_the_image_has_one_stripped_program_and_the_licences(tmp_path):
    with tarfile.open(archive(CAIRN)) as image:
        [layer] = json.load(image.extractfile("manifest.json"))[0]["Layers"]
        files = tarfile.open(fileobj=image.extractfile(layer))
        programs = [file.name for file in files if file.isfile() and file.mode & 0o111 and ".so." not in file.name]
        assert programs == ["usr/bin/cairn"]
        (tmp_path / "cairn").write_bytes(files.extractfile("usr/bin/cairn").read())
        names = files.getnames()
    sections = run(["readelf", "--sections", "--wide", tmp_path / "cairn"]).stdout.decode()
    assert ".text" in sections and ".symtab" not in sections and ".debug_line" not in sections
    for licence in ("cairn/LICENSE", "rocksdb/LICENSE.Apache", "jemalloc/COPYING", "zstd/LICENSE", "libc6/copyright"):
        assert any(name.endswith(licence) for name in names), licence


def test_the_commands_of_the_manual_start_a_server_whose_data_outlives_the_container(podman, tmp_path):
    port, console = free_port(), f"127.0.0.1:{free_port()}"
    (tmp_path / "cairn-amd64.tar").symlink_to(archive(CAIRN))
    shell = {"environment": podman.environment(), "cwd": tmp_path}
    replace = {"9000:9000": f"127.0.0.1:{port}:9000", "127.0.0.1:9001": console}
    script = manual.block(SECTION, "podman run", replace=replace)
    run([*manual.BASH, script], **shell)
    server = Container(port).wait()
    server.access_key, server.secret_key = (line.split("=")[1] for line in (tmp_path / "cairn.env").read_text().split())
    server.store()
    assert Visitor(f"http://{console}/").sign_in(server).s3("GET", {"bucket": "photos", "key": "cat"}).data == BODY
    assert "nothing needs attention" in manual.run(SECTION, "podman exec", **shell)
    assert b"at /data" in podman("exec", "cairn", "cairn", "admin", "status", "--verbose").stdout
    assert len(bytes.fromhex((tmp_path / "cluster-key").read_text())) == 32

    podman("stop", "cairn")
    assert podman("inspect", "--format={{.Config.User}} {{.State.ExitCode}}", "cairn").stdout == b"65532:65532 0\n"
    podman("rm", "cairn")
    run([*manual.BASH, script[script.index("podman run") :]], **shell)
    assert server.wait().read() == BODY
    podman("rm", "--force", "cairn")


def test_the_commands_of_the_manual_restore_a_container_and_read_its_metrics(podman, tmp_path):
    port, admin_port = free_port(), free_port()
    (tmp_path / "cairn-amd64.tar").symlink_to(archive(CAIRN))
    replace = {
        "cairn:/data": "restored:/data",
        "9000:9000": f"127.0.0.1:{port}:9000",
        "127.0.0.1:9001": f"127.0.0.1:{free_port()}",
        "9002:9002": f"127.0.0.1:{admin_port}:9002",
        "localhost:9002/metrics": f"localhost:{admin_port}/metrics",
    }
    shell = {"environment": podman.environment(), "cwd": tmp_path, "replace": replace}
    try:
        manual.run(SECTION, "podman run", **shell)
        server = Container(port).wait()
        pair = (tmp_path / "cairn.env").read_text().split()
        server.access_key, server.secret_key = (line.split("=")[1] for line in pair)
        server.store()
        manual.run("Backup and restore in a container", "metadata backup", **shell)
        server.s3().create_bucket(Bucket="later")
        manual.run("Backup and restore in a container", "metadata restore", **shell)
        assert server.wait().read() == BODY
        assert [bucket["Name"] for bucket in server.s3().list_buckets()["Buckets"]] == ["photos"]

        manual.run("Metrics from a container", "openssl", **shell)
        server.wait()
        assert "cairn_limit_used" in manual.run("Metrics from a container", "curl", **shell)
        podman("exec", "cairn", "cairn", "admin", "metadata", "finish-restore")
    finally:
        podman("rm", "--force", "--time=0", "cairn", check=False)


def test_an_unknown_user_needs_to_write_only_to_the_volume(podman):
    port = free_port()
    options = ["--user=1000680000:0", "--passwd=false", "--read-only", "--read-only-tmpfs=false", "--cap-drop=all"]
    options += [f"--env=CAIRN_ROOT_ACCESS_KEY={ROOT_ACCESS_KEY}", f"--env=CAIRN_ROOT_SECRET_KEY={ROOT_SECRET_KEY}"]
    podman("run", "--detach", "--name=any-user", "--volume=/data", f"--publish=127.0.0.1:{port}:9000", *options, CAIRN)
    server = Container(port).wait()
    server.store()
    assert server.read() == BODY
    podman("exec", "any-user", "cairn", "admin", "status", "--endpoint", "http://localhost:9002")  # resolves a name
    podman("rm", "--force", "--volumes", "any-user")


def test_the_shell_of_the_drop_in_understands_scripts_for_bash(podman):
    script = "mkdir /data/{a,b} && [[ -d /data/a ]] && ls /data | xargs"
    done = podman("run", "--rm", "--network=none", "--entrypoint=/bin/sh", CAIRN_MINIO, "-c", script)
    assert done.stdout == b"a b\n"
