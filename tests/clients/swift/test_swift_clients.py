"""The `swift` command, rclone and restic with their default settings. S3 reads back what they write."""

import json
import os
from urllib.parse import urlsplit

import pytest

from harness.accounts import new_bucket_name
from harness.clients.face import ClientFailed
from harness.clients.swift_commands import RcloneOverSwift, ResticOverSwift, SwiftCommand
from harness.files import assert_same_tree, pattern
from harness.kept_data import FULL_PART, begin_upload, complete_upload
from harness.processes import http_answer
from harness.tiers import objects_in

FILES = {"empty": b"", "a b/ä+%.txt": b"text", "a b/deep/picture": pattern(300_000, "picture")}
LARGE = pattern(2_500_000, "large")


@pytest.fixture
def files(tmp_path):
    for name, body in FILES.items():
        (path := tmp_path / "files" / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(body)
    (tmp_path / "large").write_bytes(LARGE)
    return tmp_path / "files"


@pytest.fixture
def container():
    return new_bucket_name("swift")


@pytest.fixture
def command(dialects, tenant, tmp_path):
    return SwiftCommand(dialects, tmp_path, tenant.account)


@pytest.fixture
def rclone(dialects, tenant, tmp_path):
    return RcloneOverSwift(dialects, tmp_path, tenant.account)


def upload_with_other_etags(s3, bucket):
    """Stores objects whose ETags are not the MD5 of their bytes. Returns their keys and bodies."""
    s3.create_bucket(Bucket=bucket)
    at = {"Bucket": bucket, "Key": "parts"}
    complete_upload(s3, at, begin_upload(s3, at, [FULL_PART, b"end"]))
    s3.put_object(Bucket=bucket, Key="kms", Body=LARGE, ServerSideEncryption="aws:kms")
    s3.put_object(Bucket=bucket, Key="appended", Body=b"first")
    s3.put_object(Bucket=bucket, Key="appended", Body=b"second", WriteOffsetBytes=5)
    return {"parts": FULL_PART + b"end", "kms": LARGE, "appended": b"firstsecond"}


def test_the_command_uploads_lists_changes_downloads_and_deletes(command, tenant, container, files, tmp_path):
    command.run("upload", container, "files")
    stored = {f"files/{name}": body for name, body in FILES.items()}
    assert objects_in(tenant.s3, container) == stored
    assert command.run("list", container).splitlines() == sorted(stored)
    assert command.run("list", container, "--delimiter", "/", "--prefix", "files/") == "files/a b/\nfiles/empty\n"
    assert container in command.run("list", "--lh")
    assert "Containers: 2" in command.run("stat") and "Objects: 3" in command.run("stat", container)
    command.run("download", container, "--output-dir", "back")
    assert_same_tree(files, tmp_path / "back" / "files")
    assert (tmp_path / "back/files/empty").stat().st_mtime == pytest.approx((files / "empty").stat().st_mtime, abs=1e-3)

    command.run("post", container, "files/empty", "--meta", "Colour:red")
    command.run("post", container, "--meta", "Team:blue", "--read-acl", ".r:*")
    assert "Meta Team: blue" in (shown := command.run("stat", container)) and "Read ACL: .r:*" in shown
    command.run("copy", container, "files/empty", "--destination", f"/{container}/copy", "--meta", "Shape:round")
    assert tenant.s3.head_object(Bucket=container, Key="copy")["Metadata"] == {"colour": "red", "shape": "round"}
    command.run("delete", container)
    assert command.run("list").split() == [tenant.bucket]
    with pytest.raises(ClientFailed, match="not found"):
        command.run("stat", container)


@pytest.mark.usefixtures("files")
@pytest.mark.parametrize(("flags", "mark"), [([], "X-Static-Large-Object: True"), (["--use-dlo"], "Manifest: ")])
def test_the_command_uploads_in_segments(command, swift, tenant, container, tmp_path, flags, mark):
    for size in ("1000000", "900000"):
        command.run("upload", container, "large", "--segment-size", size, *flags)
    assert len(swift.names(f"{container}_segments")) == 3, "the second upload deletes the segments of the first"
    assert mark in command.run("stat", container, "large")
    command.run("download", container, "large", "--output", "back")
    assert (tmp_path / "back").read_bytes() == LARGE == objects_in(tenant.s3, container)["large"]
    command.run("delete", container, "large")
    assert swift.names(container) == swift.names(f"{container}_segments") == []


def test_the_command_downloads_and_deletes_what_s3_uploaded_in_parts(command, swift, tenant, container, tmp_path):
    stored = upload_with_other_etags(tenant.s3, container)
    command.run("download", container, "--output-dir", "back")
    assert {path.name: path.read_bytes() for path in (tmp_path / "back").iterdir()} == stored
    command.run("delete", container, "parts")
    assert swift.names(container) == ["appended", "kms"]
    command.run("delete", container)
    swift.head(container).expect(404)


def test_the_command_deletes_many_objects_at_once(command, swift):
    container = swift.new_container()
    for number in range(50):
        swift.store(f"{container}/{number} ä")
    command.run("delete", container)
    swift.head(container).expect(404)


def test_the_command_signs_a_temporary_url_and_shows_the_capabilities(command, swift, tenant):
    command.run("post", "--meta", "Temp-URL-Key:sesame")
    url = f"{swift.port.url}{swift.account_path}/{tenant.bucket}/file"
    for flags in ([], ["--digest", "sha512"], ["--iso8601"]):
        signed = command.run("tempurl", *flags, "GET", "600", url, "sesame").strip()
        assert urlsplit(signed).netloc == swift.port.host and http_answer(signed) == (200, "text")
    assert "Additional middleware: slo" in command.run("capabilities")


def test_rclone_synchronises_checks_touches_moves_and_purges(rclone, swift, tenant, container, files, tmp_path):
    remote = f"cairn:{container}"
    rclone.run("sync", files, remote)
    assert objects_in(tenant.s3, container) == FILES
    rclone.run("check", files, remote)
    os.utime(files / "empty", (1_600_000_000, 1_600_000_000))
    rclone.run("sync", files, remote)
    rclone.run("copy", remote, "back")
    assert_same_tree(files, tmp_path / "back")
    assert (tmp_path / "back" / "empty").stat().st_mtime == 1_600_000_000
    rclone.run("moveto", f"{remote}/empty", f"{remote}/moved")
    assert rclone.run("lsf", remote).splitlines() == ["a b/", "moved"]
    assert json.loads(rclone.run("about", "--json", "cairn:"))["objects"] == 4
    rclone.run("purge", remote)
    swift.head(container).expect(404)


@pytest.mark.usefixtures("files")
def test_rclone_uploads_large_files_and_streams(rclone, swift, tenant, container, tmp_path):
    remote = f"cairn:{container}"
    rclone.run("copy", "--swift-chunk-size", "1M", "large", remote)
    rclone.run("rcat", f"{remote}/stream", stdin=LARGE)
    assert swift.head(f"{container}/large").header("X-Object-Manifest").startswith(f"{container}_segments/")
    rclone.run("touch", "--timestamp", "2020-01-02T03:04:05", f"{remote}/large")
    assert objects_in(tenant.s3, container) == {"large": LARGE, "stream": LARGE}
    listed = json.loads(rclone.run("lsjson", remote))
    assert [entry["Size"] for entry in listed] == [len(LARGE)] * 2 and listed[0]["ModTime"].startswith("2020-01-0")
    rclone.run("copy", remote, "back")
    assert (tmp_path / "back" / "large").read_bytes() == LARGE
    rclone.run("delete", remote)
    assert swift.names(container) == swift.names(f"{container}_segments") == []


def test_rclone_downloads_and_deletes_what_s3_uploaded_in_parts(rclone, swift, tenant, container, tmp_path):
    stored = upload_with_other_etags(tenant.s3, container)
    rclone.run("copy", f"cairn:{container}", "back")
    assert {path.name: path.read_bytes() for path in (tmp_path / "back").iterdir()} == stored
    rclone.run("check", f"cairn:{container}", "back")
    rclone.run("delete", f"cairn:{container}")
    assert swift.names(container) == []


def test_restic_fills_restores_and_prunes_a_repository(dialects, tenant, files, tmp_path):
    restic = ResticOverSwift(dialects, tmp_path, tenant.account)
    restic.run("init")
    restic.run("backup", files)
    (files / "empty").write_bytes(LARGE)
    restic.run("backup", files)
    restic.run("forget", "--keep-last", "1", "--prune")
    restic.run("check", "--read-data")
    restic.run("restore", "latest", "--target", "restored")
    assert_same_tree(files, tmp_path / "restored" / files.relative_to("/"))
    s3 = tenant.account.client(dialects, s3={"addressing_style": "path"})
    assert s3.list_objects_v2(Bucket=restic.container, Prefix="laptop/snapshots/")["KeyCount"] == 1
