"""The `oci` command and rclone with their default settings, and the commands of docs/start/oci.md."""

import json
import os
import tomllib

import pytest

from harness import manual
from harness.accounts import new_bucket_name
from harness.clients.oci_clients import OciCommand, RcloneOverOci, oci_environment
from harness.files import assert_same_tree, pattern
from harness.oci import oci_caller
from harness.processes import cairn_binary, run
from harness.tiers import objects_in

FILES = {"empty": b"", "a b/ä+%.txt": b"text", "a b/deep/picture": pattern(300_000, "picture")}
LARGE = pattern(11_000_000, "large")
SECTIONS = ["Add a public key", "The oci command", "rclone over OCI"]


@pytest.fixture
def files(tmp_path):
    for name, body in FILES.items():
        (path := tmp_path / "files" / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(body)
    (tmp_path / "large").write_bytes(LARGE)
    return tmp_path / "files"


@pytest.fixture
def caller(dialects, tenant):
    return oci_caller(dialects, tenant.account)


def test_the_command_uploads_downloads_copies_and_deletes(dialects, caller, tenant, files, tmp_path):
    oci, name = OciCommand(dialects, tmp_path, caller), new_bucket_name("oci")
    bucket = ["--bucket-name", name]
    oci.run("bucket", "create", "--name", name, "--compartment-id", caller.tenancy)
    oci.run("object", "bulk-upload", *bucket, "--src-dir", "files", "--verify-checksum")
    assert objects_in(tenant.s3, name) == FILES
    oci.run("object", "sync", *bucket, "--dest-dir", "back")
    assert_same_tree(files, tmp_path / "back")

    oci.run("object", "put", *bucket, "--file", "large", "--part-size", "4", "--verify-checksum")
    copy = ["--source-object-name", "large", "--destination-bucket", tenant.bucket, "--wait-for-state", "COMPLETED"]
    assert "COMPLETED" in oci.run("object", "copy", *bucket, *copy)
    oci.run("object", "get", "--bucket-name", tenant.bucket, "--name", "large", "--file", "copy")
    assert (tmp_path / "copy").read_bytes() == LARGE
    listed = json.loads(oci.run("object", "list", *bucket, "--all", "--page-size", "1"))["data"]
    assert [item["name"] for item in listed] == sorted([*FILES, "large"])
    oci.run("bucket", "delete", *bucket, "--empty", "--force")
    assert [bucket["Name"] for bucket in tenant.s3.list_buckets()["Buckets"]] == [tenant.bucket]


def test_rclone_syncs_checks_moves_and_purges(dialects, caller, tenant, files, tmp_path):
    rclone, name = RcloneOverOci(dialects, tmp_path, caller), new_bucket_name("oci")
    rclone.run("sync", "files", f"cairn:{name}")
    assert objects_in(tenant.s3, name) == FILES
    rclone.run("check", "files", f"cairn:{name}")
    assert name in rclone.run("lsd", "cairn:")

    # Only the time differs, so rclone copies the object onto itself with new metadata.
    os.utime(files / "a b/deep/picture", (1_000_000_000, 1_000_000_000))
    rclone.run("sync", "files", f"cairn:{name}")
    rclone.run("copy", f"cairn:{name}", "back")
    assert_same_tree(files, tmp_path / "back")
    assert (tmp_path / "back/a b/deep/picture").stat().st_mtime == 1_000_000_000

    rclone.run("copy", "large", f"cairn:{name}", "--oos-upload-cutoff", "5M")
    rclone.run("moveto", f"cairn:{name}/large", f"cairn:{name}/moved")
    rclone.run("copyto", f"cairn:{name}/moved", f"cairn:{tenant.bucket}/copy")
    rclone.run("settier", "InfrequentAccess", f"cairn:{tenant.bucket}/copy")
    assert objects_in(tenant.s3, tenant.bucket) == {"file": b"text", "copy": LARGE}
    rclone.run("cleanup", f"cairn:{name}")
    rclone.run("purge", f"cairn:{name}")
    assert name not in rclone.run("lsd", "cairn:")


def test_rclone_verifies_parts_under_a_kms_key(dialects, caller, tenant, files, tmp_path):
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}
    tenant.s3.put_bucket_encryption(Bucket=tenant.bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    rclone = RcloneOverOci(dialects, tmp_path, caller)
    rclone.run("copy", "large", f"cairn:{tenant.bucket}", "--oos-upload-cutoff", "5M")
    rclone.run("copy", "files", f"cairn:{tenant.bucket}")
    assert objects_in(tenant.s3, tenant.bucket) == {"file": b"text", "large": LARGE, **FILES}


def test_the_commands_of_the_start_page_work(own_server, tmp_path):
    [(setting, address)] = tomllib.loads(manual.block("Open OCI's port", language="toml")).items()
    server = own_server.open_dialects().start()
    assert f"CAIRN_{setting.upper().replace('-', '_')}" in server.settings
    script = "".join(block for section in SECTIONS for block in manual.blocks(section))
    script = script.replace(f"http://{address}", server.oci_url)
    script = script.replace("aws s3", f"aws --endpoint-url {server.endpoint} s3")
    shell = {name: value for name, value in manual.shell_of(server).items() if name.startswith(("AWS_", "CAIRN_"))}
    environment = oci_environment(**shell, HOME=str(tmp_path), XDG_CONFIG_HOME=str(tmp_path))
    script = f'cairn() {{ "{cairn_binary()}" "$@"; }}\n{script}'
    printed = run([*manual.BASH, script], environment, cwd=tmp_path).stdout.decode()
    assert printed.count("Hello, Cairn\n") == 3 and "13 hello.txt" in printed
