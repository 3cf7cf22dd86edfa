"""Data of format 0, from before release 0.1.0, is converted and opens whole. A state that cannot be converted stays as
it is. The archives in kept_data/format-0 were written by the binary of commit 13933da."""

import hashlib
import json
import os
import re
import shlex
import shutil
import signal
from fcntl import LOCK_EX, flock
from pathlib import Path

import pytest

from harness.accounts import Keys, admin_cli
from harness.deployment import configure
from harness.errors import refused
from harness.kept_data import ENCRYPTIONS, LARGE, SMALL, data_directories
from harness.kept_format_0 import ask, complete_with_checksums, customer_of, describe, unpack
from harness.processes import Daemon, cairn_binary, http_url, run
from harness.releases import format_of, upgrade_command, upgrade_status
from harness.waiting import wait_until

UNCHANGED = "the data of format 0 was not converted, and nothing was changed"


def assert_contains(seen, kept, place="the store"):
    """Asserts that `seen` has everything that `kept` has. An answer may have gained fields since format 0."""
    if isinstance(kept, dict) and isinstance(seen, dict):
        for name, value in kept.items():
            assert name in seen, f"{place} lacks {name}: {seen}"
            assert_contains(seen[name], value, f"{place} > {name}")
    elif isinstance(kept, list) and isinstance(seen, list):
        assert len(seen) == len(kept), f"{place}: {seen} != {kept}"
        for index, (one, other) in enumerate(zip(seen, kept, strict=True)):
            assert_contains(one, other, f"{place} > {index}")
    else:
        assert seen == kept, place


def assert_whole(store, kept):
    """Asserts that clients see what they saw in format 0, with two exceptions. A KMS key is shown by its ARN. And
    GetObjectAttributes needs the object's key as GetObject does, because the checksums are encrypted."""
    root = admin_cli(store).call("account", "show", "root")["account_id"]
    key_name = re.compile(r'("(?:SSEKMSKeyId|KMSMasterKeyID)": ")')
    expected = json.loads(key_name.sub(rf"\1arn:aws:kms:us-east-1:{root}:key/", json.dumps(kept["seen"])))
    for version in expected["buckets"]["root/sums"]["versions"]:
        if version["Key"] in ("key/deleted", "key/disabled"):
            version["attributes"] = {"error": version["error"]}
    assert_contains(describe(store, kept["pairs"]), expected)


def assert_usable(store, kept):
    """Asserts that the guards hold, that open uploads can be completed, and that old objects can be deleted."""
    s3, buckets = store.s3(), kept["seen"]["buckets"]
    for version in buckets["root/locks"]["versions"]:
        with refused(403, "AccessDenied"):
            s3.delete_object(Bucket="locks", Key=version["Key"], VersionId=version["VersionId"])
    with refused(403, "AccessDenied"):
        s3.put_object(Bucket="versions", Key="denied")

    uploads = [(bucket, upload) for bucket in ("versions", "sums") for upload in buckets[f"root/{bucket}"]["uploads"]]
    assert len(uploads) == 2 + len(ENCRYPTIONS)
    for bucket, upload in uploads:
        at, customer = {"Bucket": bucket, "Key": upload["Key"]}, customer_of(upload)
        complete_with_checksums(s3, at, upload["UploadId"], customer)
        assert s3.get_object(**at, **customer, ChecksumMode="ENABLED")["Body"].read() == LARGE
    s3.put_object(Bucket="sums", Key="renamed", Body=SMALL, WriteOffsetBytes=len(LARGE + SMALL + LARGE))
    assert s3.get_object(Bucket="sums", Key="renamed")["Body"].read() == 2 * (LARGE + SMALL)

    # The guest's bucket goes on with its default key, which now belongs to the root account.
    written = Keys(*kept["pairs"]["writer"]).client(store).put_object(Bucket="guests", Key="new", Body=LARGE)
    assert written["SSEKMSKeyId"].endswith(":key/team/tax")
    admin = admin_cli(store)
    admin.call("kms", "enable", "disabled")
    enabled = wait_until(lambda: ask(s3.get_object, Bucket="sums", Key="key/disabled").get("Body"), "the key works")
    assert enabled.read() == SMALL

    # A shard stops if it is to delete a blob that it has not counted.
    for bucket in ("sums", "encrypted"):
        for listed in s3.list_objects_v2(Bucket=bucket)["Contents"]:
            s3.delete_object(Bucket=bucket, Key=listed["Key"])
        s3.delete_bucket(Bucket=bucket)
    assert_no_blob_is_lost(store)


def assert_no_blob_is_lost(store):
    verified = admin_cli(store).call("heal", "verify", "--read")
    assert verified["blobs"] > 0 and (verified["unreadable"], verified["can_lose"]) == (0, {})


def wait_for_three_voters(store):
    def has_them():
        return all(len(shard["members"]) == 3 for shard in store.admin.status()["shards"])

    wait_until(has_them, "each shard has three members")


def contents(directories):
    """Returns the names of all files and folders, with a digest of each file. Skips the holes of sparse files."""
    paths = [path for directory in directories for path in directory.rglob("*")]
    return {path: digest_of(path) if path.is_file() else None for path in paths}


def digest_of(path):
    digest, size, at = hashlib.sha256(), path.stat().st_size, 0
    with path.open("rb", buffering=0) as file:
        while at < size:
            try:
                at = file.seek(at, os.SEEK_DATA)
            except OSError:  # only a hole is left
                break
            piece = file.read(1 << 20)
            digest.update(at.to_bytes(8, "big") + piece)
            at += len(piece)
    return size, digest.hexdigest()


def convert(directories, *more, launcher=()):
    data = [word for directory in directories for word in ("--data", directory)]
    return run([*launcher, cairn_binary(), "admin", "metadata", "convert", *data, *more], check=False)


def converted_among(directories):
    """Returns the directory that got the converted metadata. A server's conversion takes the one with the most free
    space. That can be any directory of one file system, because other tests write between the measurements."""
    [converted] = [directory for directory in directories if (directory / "metadata").exists()]
    return converted


def refusal(directories, *more):
    """Runs a conversion that must fail and change nothing. Returns its message."""
    before, done = contents(directories), convert(directories, *more)
    assert done.returncode == 1, done
    assert contents(directories) == before
    assert b"damaged" not in done.stderr
    return done.stderr.decode()


def failed_start(server):
    """Starts a server that must end by itself and change nothing. Returns its log."""
    before = contents(server.disks())
    assert server.launch().daemon.wait() == 1
    assert contents(server.disks()) == before
    assert "damaged" not in server.logs()
    return server.logs()


@pytest.mark.slow
def test_a_server_converts_its_data_at_its_start(own_server):
    kept = unpack(own_server)
    server = own_server.start()
    assert [format_of(disk) for disk in server.disks()] == [1] * 4
    assert_whole(server, kept)
    wait_for_three_voters(server)
    server.kill()
    server.extra = ["--finish-upgrade-after", "0s"]
    server.start()
    wait_until(lambda: format_of(server.disks()[0]) > 1, "the upgrade is finished")
    assert_whole(server, kept)
    assert_usable(server, kept)


def test_cluster_up_converts_its_cluster_and_makes_the_certificates(own_cluster):
    kept = unpack(own_cluster)
    cluster = own_cluster.start()
    assert_whole(cluster, kept)
    wait_for_three_voters(cluster)
    upgrade_command(cluster, "finish")
    assert upgrade_status(cluster)["format"] > 1
    assert_usable(cluster, kept)


@pytest.mark.faults
def test_the_commands_that_the_conversion_names_bring_a_cluster_back(own_cluster):
    kept, cluster = unpack(own_cluster), own_cluster
    metadata = [Path(process["data"][0]) for process in cluster.processes("metadata")]
    done = convert(metadata, "--cluster-key-file", cluster.state / "cluster-key")
    assert done.returncode == 0, done.stderr
    said = done.stdout.decode()
    for old, new in kept["addresses"].items():
        said = said.replace(old, new)
    said = said.replace("GATEWAY_ADMIN_URL", http_url(cluster.processes("gateway")[0]["admin_address"]))
    commands = [[cairn_binary(), *shlex.split(words)] for words in re.findall(r"^ +cairn (.*)", said, re.MULTILINE)]
    folders = {address: folder for folder, address in re.findall(r"(certificates/\S+) for \w+ (\S+)", said)}
    for command in commands:
        if "cert" in command:
            run(command, cwd=cluster.state)

    for process in cluster.processes():
        configure(process, "name", None)
    cluster.description["operator_certificates"] = cluster.authority.operator
    daemons = []
    try:
        for process in cluster.processes():
            command = [cairn_binary(), process["role"], "--config", process["config"]]
            command += ["--certificates", folders[process["address"]]]
            daemons.append(Daemon(command, process["log"], cwd=cluster.state))
        for process in cluster.processes("storage") + cluster.processes("gateway"):
            ready = cluster.admin_of(process).ready
            wait_until(lambda r=ready: all(map(Daemon.require_running, daemons)) and r(), f"{process['name']} is ready")
        assert_whole(cluster, kept)
        for command in commands:
            if "cert" not in command:
                run(command, cwd=cluster.state)
        wait_for_three_voters(cluster)
        assert upgrade_status(cluster)["format"] > 1
        assert_usable(cluster, kept)
    finally:
        for daemon in daemons:
            daemon.kill()


def test_commands_that_no_member_has_applied_stop_the_conversion(own_server):
    unpack(own_server, "killed")
    for said in (failed_start(own_server), refusal(own_server.disks())):
        assert UNCHANGED in said and "hold commands that no member has applied" in said
        assert "Start the old release" in said and "stop it cleanly" in said
    # With one log missing, the other two still decide.
    assert "no member has applied" in refusal(own_server.disks()[1:])


def test_old_copies_of_members_do_not_count_towards_the_majority(own_server):
    unpack(own_server, "copied")
    directories = [own_server.disks()[0], own_server.directory / "copy2", own_server.directory / "copy3"]
    said = refusal(directories)
    assert UNCHANGED in said and "only 1 of 3 metadata members are here" in said
    assert all(f"{copy} is an old copy" in said for copy in directories[1:]) and "copy it again" in said


@pytest.mark.parametrize("archive", ["rerun", "copied"])
def test_a_conversion_of_old_copies_does_not_displace_the_newer_members(own_server, archive):
    unpack(own_server, archive)
    disks, copies = own_server.disks(), [own_server.directory / name for name in ("copy2", "copy3")]
    assert convert(copies, "--cluster-key-file", disks[0] / "cluster-key").returncode == 0
    converted = converted_among(copies)
    said = refusal([disks[0], converted, disks[2]])
    assert f"{converted} was converted without some commands that are in {disks[0]} and {disks[2]}" in said


@pytest.mark.slow
def test_an_old_copy_can_take_the_converted_metadata(own_server):
    unpack(own_server, "rerun")
    disk = own_server.disks()[1]
    for folder in ("metadata", "rows"):
        shutil.rmtree(disk / folder)
        (own_server.directory / "copy2" / folder).rename(disk / folder)
    done = convert(own_server.disks())
    assert done.returncode == 0 and f"{disk} is an old copy".encode() in done.stderr, done
    # A new copy could now overwrite the only converted member.
    assert b"copy it again" not in done.stderr
    assert own_server.start().s3().get_object(Bucket="rerun", Key="after the copies")["Body"].read() == SMALL


def test_a_member_that_was_left_out_is_set_aside_by_the_next_conversion(own_server):
    unpack(own_server, "rerun")
    disks, copy = own_server.disks(), own_server.directory / "copy2"
    assert convert([disks[0], disks[2]]).returncode == 0
    done = convert([*disks, copy])
    assert done.returncode == 0 and b"nothing to convert" in done.stdout, done
    assert all((late / "metadata-format-0").exists() for late in (disks[1], copy))


def test_a_member_that_a_recovery_gave_up_is_not_converted(own_server):
    unpack(own_server, "recovered")
    survivor, given_up = own_server.disks()[0], own_server.directory / "given-up"
    for directories in ([survivor, given_up], [*own_server.disks(), given_up]):
        said = refusal(directories)
        assert UNCHANGED in said and "have different histories" in said
        assert f"is the survivor, and that {given_up} was given up" in said
    assert own_server.start().s3().get_object(Bucket="recovered", Key="after the recovery")["Body"].read() == SMALL


@pytest.mark.faults
def test_a_storage_node_that_was_emptied_keeps_its_name(own_cluster):
    unpack(own_cluster, "emptied")
    metadata, key = data_directories(own_cluster)[:3], own_cluster.state / "cluster-key"
    said = convert(metadata, "--cluster-key-file", key).stdout.decode()
    issued = re.search(r"cert issue storage (.*)", said)[1].split()
    assert sorted(issued) == [process["name"] for process in own_cluster.processes("storage")]
    [replaced] = re.findall(r"`cairn admin node remove (\d+)`", said)

    s3 = own_cluster.start().s3()
    own_cluster.admin.command("node", "remove", replaced)
    upgrade_command(own_cluster, "finish")
    wait_until(lambda: own_cluster.admin.status()["degraded_blobs"] == 0, "the object is healed")
    assert s3.get_object(Bucket="emptied", Key="before")["Body"].read() == LARGE


@pytest.mark.faults
def test_a_storage_node_that_got_its_disk_back_keeps_its_name(own_cluster):
    unpack(own_cluster, "returned")
    assert own_cluster.start().s3().get_object(Bucket="returned", Key="before")["Body"].read() == LARGE


@pytest.mark.faults
def test_a_conversion_that_ends_after_it_took_effect_names_its_steps_again(own_cluster):
    kept = unpack(own_cluster)
    metadata, key = data_directories(own_cluster)[:3], ["--cluster-key-file", own_cluster.state / "cluster-key"]
    # The second directory cannot take the file `format`.
    (metadata[1] / "format.new").mkdir()
    first = convert(metadata, *key)
    assert first.returncode == 0 and b"the conversion has taken effect" in first.stderr, first
    (metadata[1] / "format.new").rmdir()
    steps = first.stdout.split(b"\n", 1)[1]
    assert b"cairn cluster cert issue storage" in steps

    def crash_after_the_last_rename():
        (metadata[0] / "converting").mkdir()
        (metadata[0] / "format").unlink()

    crash_after_the_last_rename()
    again = convert(reversed(metadata), *key)
    assert again.returncode == 0 and again.stdout.endswith(steps) and f"is in {metadata[0]}" in again.stdout.decode()
    assert [format_of(directory) for directory in metadata] == [1] * 3

    own_cluster.start().stop()
    crash_after_the_last_rename()
    assert_whole(own_cluster.start(), kept)


@pytest.mark.faults
def test_the_members_that_were_set_aside_replace_a_lost_conversion(own_server):
    kept, disks = unpack(own_server), own_server.disks()
    assert convert(disks).returncode == 0
    lost = converted_among(disks)
    shutil.rmtree(lost)
    left = [disk for disk in disks if disk != lost]
    said = refusal(left)
    assert "rename the folders metadata-format-0 and rows-format-0 back" in said and "recover" not in said
    for folder in [folder for disk in left for folder in disk.glob("*-format-0")]:
        assert str(folder.parent) in said
        folder.rename(folder.with_name(folder.name.removesuffix("-format-0")))
    assert_whole(own_server.start(), kept)


def test_mistakes_of_the_operator_change_nothing(own_cluster, own_server, tmp_path):
    unpack(own_cluster)
    unpack(own_server, "killed")
    metadata = data_directories(own_cluster)[:3]
    key = ["--cluster-key-file", own_cluster.state / "cluster-key"]
    (tmp_path / "key").write_text("ab" * 32)
    shutil.copytree(metadata[1] / "metadata", tmp_path / "copy" / "metadata", ignore=shutil.ignore_patterns("log"))

    assert "name its file with --cluster-key-file" in refusal(metadata)
    assert "the cluster key is the wrong one" in refusal(metadata, "--cluster-key-file", tmp_path / "key")
    assert "only 1 of 3 metadata members are here" in refusal(metadata[:1], *key)
    assert "no usable member of format 0 is here" in refusal(data_directories(own_cluster)[3:], *key)
    assert "mount it, or correct the list" in refusal([*metadata, tmp_path / "missing"], *key)
    assert "belong to different clusters" in refusal([*metadata, own_server.disks()[0]], *key)
    assert "are copies of one member" in refusal([*metadata[:2], tmp_path / "copy"], *key)
    # A running process of the old release holds this lock.
    with (metadata[2] / "metadata" / ".lock").open("rb") as lock:
        flock(lock, LOCK_EX)
        assert "stop all processes of the old release" in refusal(metadata, *key)


def test_other_commands_name_the_conversion(own_cluster, own_server):
    unpack(own_cluster)
    unpack(own_server)
    for process in own_cluster.processes():
        configure(process, "name", None)
    directories = [*data_directories(own_cluster)[:1], *own_server.disks()]
    before, disks = contents(directories), f"{own_server.data}/disk{{1...4}}"
    for words in (
        ["metadata", "--config", own_cluster.process("metadata-1")["config"]],
        ["admin", "metadata", "recover", "--data", disks],
        ["admin", "root-key", "--data", disks],
    ):
        done = run([cairn_binary(), *words], check=False)
        assert done.returncode == 1 and b"cairn admin metadata convert" in done.stderr, done
        assert b"damaged" not in done.stderr
    assert contents(directories) == before
    done = run([cairn_binary(), "storage", "--config", own_cluster.process("storage-1")["config"]], check=False)
    assert b"cairn cluster cert init" in done.stderr and b"cairn cluster cert issue" in done.stderr


def test_an_unknown_format_is_not_called_damaged(own_server):
    unpack(own_server)
    for disk in own_server.disks()[:3]:
        with (disk / "metadata" / "metadata.identity").open("r+b") as identity:
            identity.seek(8)
            identity.write(b"\x07")
    assert "is not an identity file of format 0" in refusal(own_server.disks())
    own_server.launch()
    wait_until(lambda: "a format that this release does not know" in own_server.logs(), "the server names the format")
    assert "damaged" not in own_server.logs()


@pytest.mark.faults
def test_a_disk_that_missed_the_conversion_returns(own_server):
    kept = unpack(own_server)
    late, away = own_server.disks()[0], own_server.directory / "away"
    late.rename(away)
    server = own_server.start()
    assert_whole(server, kept)
    # The status takes this number from the counts that the conversion has made. Each blob is on all four disks.
    blobs = server.admin.show("heal", "verify")["blobs"]
    wait_until(lambda: server.admin.status()["degraded_blobs"] == blobs, "every blob counts as degraded")
    away.replace(late)
    wait_until((late / "metadata-format-0").exists, "the old member is set aside")
    wait_until(lambda: server.admin.status()["degraded_blobs"] == 0, "the disk is used again")
    wait_for_three_voters(server)
    assert_usable(server, kept)
    # The sessions of all old blobs have ended. The collector must still keep every blob that a row names.
    server.admin.command("collect")
    assert_no_blob_is_lost(server)


# The renames by which the new member takes the place of three old ones. The last one makes the conversion final.
RENAMES = [(disk, name, f"{name}-format-0") for disk in (1, 2, 0) for name in ("metadata", "rows")]
RENAMES += [(0, f"converting/{name}", name) for name in ("rows", "metadata")]


@pytest.mark.faults
@pytest.mark.parametrize("done", [1, 5, 7, 8])
def test_a_conversion_that_crashed_between_two_renames_is_repeated(own_server, done):
    kept, disks = unpack(own_server), own_server.disks()
    assert convert(disks).returncode == 0
    target = converted_among(disks)
    members = [target, *(disk for disk in disks[:3] if disk != target)]
    (target / "converting").mkdir()
    for member in members:
        (member / "format").unlink()
    for index, old_name, new_name in reversed(RENAMES[done:]):
        (members[index] / new_name).rename(members[index] / old_name)

    assert_whole(own_server.start(), kept)
    assert not any((disk / "converting").exists() for disk in disks)
    assert all((member / "metadata-format-0" / "metadata.identity").exists() for member in members)


@pytest.mark.faults
@pytest.mark.parametrize("file_bytes", [8_192, 500_000])
def test_a_conversion_that_was_killed_while_it_wrote_is_repeated(own_server, file_bytes):
    kept, disks = unpack(own_server), own_server.disks()
    before = contents(disks)
    # The kernel kills the process as soon as a file grows beyond the limit.
    assert convert(disks, launcher=["prlimit", "--core=0", f"--fsize={file_bytes}"]).returncode == -signal.SIGXFSZ
    assert {path: digest for path, digest in contents(disks).items() if "converting" not in path.parts} == before
    assert_whole(own_server.start(), kept)


@pytest.mark.faults
def test_a_full_disk_stops_the_conversion_until_there_is_space(small_device, own_server):
    own_server.data = small_device
    kept = unpack(own_server)
    for disk in own_server.disks():
        run(["cp", "--archive", "--sparse=always", own_server.directory / disk.name, disk])
    space = os.statvfs(small_device)
    run(["fallocate", "--length", space.f_bavail * space.f_frsize - (8 << 20), small_device / "filler"])
    said = failed_start(own_server)
    assert UNCHANGED in said and "free some space" in said
    (small_device / "filler").unlink()
    assert_whole(own_server.start(), kept)
