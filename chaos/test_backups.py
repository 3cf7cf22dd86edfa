"""The job `backup`, with the commands in docs/operate/backup.md."""

import os
import re
import shutil
import urllib.request
from pathlib import Path

import pytest

from harness import manual
from harness.deployment import Server, configure
from harness.devices import MIB, Device
from harness.load import assert_all_read, put_all
from harness.processes import cairn_binary, root_environment, run
from harness.releases import NEW, OLD, format_of, running, upgrade_command, upgrade_status
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]

BUCKET = "photos"


def follow(store, words, replace=None):
    environment = {**root_environment(), "CAIRN_ADMIN_ENDPOINT": store.admin.url}
    return manual.run("Automatic backups", words, replace=replace, environment=environment)


def back_up(store):
    """Runs the job, and returns the files of the new backup."""
    follow(store, "job run")
    return last_files(store)


def last_files(store):
    return [Path(file) for file in store.admin.status()["backup"]["files"]]


def failure_of_backup(store):
    """Runs the job, which must fail. Returns the problem that the status then lists."""
    store.admin.refusal("job", "run", "backup", "--wait")
    (text,) = about_backups(store, "problems")
    return text


def about_backups(store, field):
    return [line["text"] for line in store.admin.status()[field] if line["kind"] == "backup_failed"]


def start_filled(server, disk_count, to=None):
    server.disk_count = disk_count
    server.settings = {"CAIRN_BACKUP_TO": str(to)} if to else {}
    server.start().s3().create_bucket(Bucket=BUCKET)
    return put_all(server, BUCKET, [("small", 1024), ("large", MIB)])


def add_inline_objects(server, count):
    """Makes the metadata larger by 64 kB for each object. The server needs `--inline-limit 64KiB`."""
    return put_all(server, BUCKET, [(f"inline/{number}", 64_000) for number in range(count)])


def lose_metadata(server):
    server.kill()
    for folder in [*server.data.glob("disk*/metadata"), *server.data.glob("disk*/rows")]:
        shutil.rmtree(folder)


def restore(server, *words, check=True):
    data = f"{server.data}/disk{{1...{server.disk_count}}}"
    return run([cairn_binary(), "admin", "metadata", "restore", *words, "--data", data], check=check)


def files_in(folder):
    """Returns the files in a place of backups, without its owner record."""
    return set(folder.iterdir()) - set(folder.glob(".cairn-*.owner"))


def files_on_disks(server):
    return set(server.data.glob("disk*/auto_backups/*"))


def test_a_server_that_has_lost_all_members_is_restored_from_its_own_disks(own_server):
    server = own_server
    expected = start_filled(server, 7)
    assert "last backup: none" in server.admin.command("status").stdout.decode()
    older = back_up(server)
    expected |= put_all(server, BUCKET, [("later", MIB)])
    newest = back_up(server)
    assert len(newest) == 2 and not any((file.parents[1] / "metadata").exists() for file in newest)
    assert {file.stat().st_mode & 0o777 for file in newest} == {0o600}
    assert "last backup: 0 min ago" in server.admin.command("status").stdout.decode()
    with urllib.request.urlopen(f"{server.admin.url}/metrics") as page:
        assert b"\ncairn_backup_age_seconds " in page.read()

    # If both copies are damaged, the command names the older backup, and does not choose it.
    lose_metadata(server)
    whole = newest[0].read_bytes()
    for file in newest:
        file.write_bytes(whole[:-1])
    refused = restore(server, check=False)
    assert refused.returncode == 1 and f"an older backup is {older[0]}" in refused.stderr.decode()
    newest[1].write_bytes(whole)
    assert str(newest[1]) in follow(server, "metadata restore", {"/srv/cairn": server.data, "...6": "...7"})
    server.start()
    assert_all_read(server, BUCKET, expected)

    before = files_on_disks(server)
    assert "finish-restore" in server.admin.refusal("job", "run", "backup", "--wait")
    assert files_on_disks(server) == before == {*older, *newest}
    assert "wait until the restore is finished" in about_backups(server, "notices")[0]
    server.admin.show("metadata", "finish-restore")
    # The restored metadata still has the request that this very backup has served.
    first = wait_until(lambda: set(last_files(server)) - before, "a backup follows the restore")
    second = back_up(server)
    assert files_on_disks(server) == {*newest, *first, *second}


def test_the_first_backup_comes_by_itself_and_a_restart_causes_no_other(own_server, tmp_path):
    def last_success(server):
        return next(job for job in server.admin.show("job", "list")["jobs"] if job["name"] == "backup")["last_success"]

    new = Server(tmp_path / "new")
    try:
        start_filled(new, 1)
        start_filled(own_server, 1)
        earlier = back_up(own_server)
        before = last_success(own_server)
        own_server.kill()
        own_server.start()
        wait_until(lambda: new.admin.status()["backup"]["files"], "a new server backs up", 240)
        wait_until(lambda: last_success(own_server) != before, "the restarted server has looked at its backups")
        assert len(files_on_disks(new)) == 1 and files_on_disks(own_server) == set(earlier)
    finally:
        new.close()


def test_a_rotation_of_the_cluster_key_is_followed_by_a_backup_that_the_new_key_opens(own_server):
    server = own_server
    expected = start_filled(server, 1)
    (old,) = back_up(server)
    server.admin.command("cluster-key", "rotate")
    wait_until(lambda: server.admin.status()["backup"]["files"] != [str(old)], "a new backup is written", 180)
    lose_metadata(server)
    # A restore would find the old key in this file.
    (server.disks()[0] / "cluster-key.kept").unlink()
    assert b"another cluster key" in restore(server, old, check=False).stderr
    restore(server)
    assert_all_read(server.start(), BUCKET, expected)


def test_three_backups_are_kept_and_other_files_stay(own_server, tmp_path):
    server, folder = own_server, tmp_path / "first"
    start_filled(server, 1, folder)
    (first,) = back_up(server)
    # These files look like older backups of this very cluster.
    lookalike = f"cairn-{server.admin.status()['cluster']}-20200101T000000.000Z-00000000-00000001.backup"
    foreign = {folder / name for name in ("notes.txt", lookalike, f"{lookalike}.partial")}
    for file in foreign:
        shutil.copy(first, file)
    files = back_up(server) + back_up(server)
    server.kill()
    server.start()
    assert server.admin.status()["backup"]["files"] == [str(files[-1])]
    files += back_up(server)
    assert files_in(folder) == {*files, *foreign} and not files_on_disks(server)

    assert server.stop() == 0
    server.settings = {"CAIRN_BACKUP_TO": str(tmp_path / "second")}
    # This server may be a clone of the machine, whose original needs the first folder.
    server.start()
    moved = [back_up(server)[0] for _ in range(4)]
    assert files_in(tmp_path / "second") == set(moved[1:]) and files_in(folder) == {*files, *foreign}


def test_a_restored_copy_leaves_the_backups_of_the_original_in_a_shared_folder(own_server, tmp_path):
    server, folder = own_server, tmp_path / "shared"
    start_filled(server, 1, folder)
    original = back_up(server) + back_up(server)
    lose_metadata(server)
    assert str(original[1]) in restore(server, folder).stdout.decode()
    server.start().admin.show("metadata", "finish-restore")
    own = [back_up(server)[0] for _ in range(4)]
    assert files_in(folder) == {*original, *own[1:]}


def test_a_restore_does_not_take_the_backup_of_a_copy_for_the_newest_one(own_server, tmp_path):
    server, copy, folder = own_server, Server(tmp_path / "copy"), tmp_path / "shared"
    expected = start_filled(server, 1, folder)
    back_up(server)
    assert server.stop() == 0
    copy.disk_count, copy.settings = 1, server.settings
    copy.data.mkdir(parents=True, exist_ok=True)
    run(["cp", "-a", "--sparse=always", server.disks()[0], copy.disks()[0]])
    expected |= put_all(server.start(), BUCKET, [("only in the original", MIB)])
    (own,) = back_up(server)
    try:
        copy.start().admin.command("metadata", "reclaim-backups", "--yes")
        (foreign,) = back_up(copy)
    finally:
        copy.close()
    lose_metadata(server)
    refused = restore(server, folder, check=False)
    assert refused.returncode == 1 and all(str(file) in refused.stderr.decode() for file in (own, foreign))
    restore(server, own)
    assert_all_read(server.start(), BUCKET, expected)


def is_skipped(server):
    return server.admin.show("job", "run", "backup", "--wait")["progress"].get("requests skipped", 0) > 0


def contests(server):
    return [line["text"] for line in server.admin.status()["problems"] if line["kind"] == "contested"]


class Clone:
    """Runs a server and its clone in turns at the same paths, as two machines would run them."""

    def __init__(self, server):
        self.server, self.disk = server, server.disks()[0]
        self.aside = self.disk.with_name("aside")
        assert server.stop() == 0
        run(["cp", "-a", "--sparse=always", self.disk, self.aside])
        server.start()

    def switch(self):
        assert self.server.stop() == 0
        between = self.disk.rename(self.disk.with_name("between"))
        self.aside.rename(self.disk)
        between.rename(self.aside)
        self.server.start()


def test_a_clone_changes_nothing_in_a_place_that_its_original_has_used_since(own_server, tmp_path):
    server, folder = own_server, tmp_path / "shared"
    start_filled(server, 1, folder)
    files = [back_up(server)[0] for _ in range(3)]
    clone = Clone(server)
    files = files[1:] + back_up(server)
    clone.switch()
    skipped = is_skipped(server)
    assert files_in(folder) == set(files) and skipped
    assert "reclaim-backups" in contests(server)[0]

    # The original stops too, until an operator chooses it.
    clone.switch()
    assert is_skipped(server) and contests(server)
    refused = server.admin.command("metadata", "reclaim-backups", check=False)
    assert refused.returncode == 1 and b"can then write no backups there" in refused.stdout and contests(server)
    follow(server, "reclaim-backups", {"reclaim-backups": "reclaim-backups --yes"})
    files = files[1:] + back_up(server)
    assert files_in(folder) == set(files) and not contests(server)
    assert server.admin.show("metadata", "reclaim-backups") == {"contest": None, "reclaimed": False}

    # The clone goes on once it has a place of its own.
    server.settings = {"CAIRN_BACKUP_TO": str(tmp_path / "own")}
    clone.switch()
    assert back_up(server)[0].parent == tmp_path / "own" and not contests(server)
    assert files_in(folder) == set(files)


def test_a_clone_that_writes_first_leaves_the_newest_backups_and_is_stopped_by_its_original(own_server, tmp_path):
    server, folder = own_server, tmp_path / "shared"
    start_filled(server, 1, folder)
    inherited = [back_up(server)[0] for _ in range(3)]
    clone = Clone(server)
    for _ in range(3):
        back_up(server)
    files = files_in(folder)
    assert files > set(inherited[1:])
    for _ in ("the original", "the clone"):
        clone.switch()
        assert is_skipped(server) and contests(server) and files_in(folder) == files


def test_the_end_of_a_restore_from_an_older_backup_offers_to_reclaim_the_place(own_server, tmp_path):
    server, folder = own_server, tmp_path / "shared"
    start_filled(server, 1, folder)
    (older,) = back_up(server)
    back_up(server)
    lose_metadata(server)
    restore(server, older)
    assert b"reclaim-backups" in server.start().admin.command("metadata", "check-restore").stdout
    assert "finish-restore" in server.admin.refusal("metadata", "reclaim-backups", "--yes")
    server.admin.command("metadata", "finish-restore", "--reclaim")
    assert not is_skipped(server) and not contests(server)


def test_a_restore_passes_over_an_older_backup_from_a_clock_that_was_ahead(own_server):
    server = own_server
    expected = start_filled(server, 1)
    (older,) = back_up(server)
    expected |= put_all(server, BUCKET, [("later", MIB)])
    back_up(server)
    lose_metadata(server)
    older.rename(older.with_name(re.sub(r"-\d{8}T", "-29990101T", older.name)))
    assert b"`backup-to`" in restore(server).stdout
    assert_all_read(server.start(), BUCKET, expected)


def test_a_bucket_of_the_cluster_itself_gets_no_backup(own_server, tmp_path):
    server, key = own_server, tmp_path / "key"
    expected = start_filled(server, 1, f"itself/{BUCKET}")
    key.write_text(f"{server.access_key}\n{server.secret_key}\n")
    add = ["admin", "remote", "add", "itself", "--endpoint", server.endpoint, "--key-file", key]
    run([cairn_binary(), *add, "--admin-endpoint", server.admin.url], root_environment())
    assert "in this cluster itself" in failure_of_backup(server)
    assert server.s3().list_objects_v2(Bucket=BUCKET)["KeyCount"] == len(expected)


def test_the_partial_file_of_a_killed_server_is_removed(own_server):
    server = own_server
    server.extra = ["--inline-limit", "64KiB"]
    start_filled(server, 1)
    add_inline_objects(server, 200)

    def kill_during_a_backup():
        """Returns the partial files. There are none if the kill came too late."""
        before = files_on_disks(server)
        server.admin.show("job", "run", "backup")
        wait_until(lambda: files_on_disks(server) - before, "the backup has begun")
        server.kill()
        partial = [file for file in files_on_disks(server) if file.suffix == ".partial"]
        server.start()
        return partial

    wait_until(kill_during_a_backup, "a kill leaves a partial file")
    back_up(server)
    assert {file.suffix for file in files_on_disks(server)} == {".backup"}


def test_backups_go_to_a_bucket_of_a_remote(own_server, tmp_path):
    server, remote = own_server, Server(tmp_path / "remote")
    server.extra, remote.disk_count = ["--inline-limit", "64KiB"], 1
    expected = start_filled(server, 1, "offsite/backups/east")
    assert "there is no remote 'offsite'" in failure_of_backup(server)
    try:
        s3 = remote.start().s3()
        s3.create_bucket(Bucket="backups")
        s3.put_object(Bucket="backups", Key="east/foreign.backup")
        key = tmp_path / "key"
        key.write_text(f"{remote.access_key}\n{remote.secret_key}\n")
        add = ["admin", "remote", "add", "offsite", "--endpoint", remote.endpoint, "--key-file", key]
        run([cairn_binary(), *add, "--admin-endpoint", server.admin.url], root_environment())
        files = [back_up(server)[0] for _ in range(3)]
        expected |= add_inline_objects(server, 280)
        files += back_up(server)
        keys = [f"east/{file.name}" for file in files]
        listed = {entry["Key"]: entry for entry in s3.list_objects_v2(Bucket="backups")["Contents"]}
        owner = f"east/.cairn-{server.admin.status()['cluster']}.owner"
        assert listed.keys() == {*keys[1:], "east/foreign.backup", owner} and not about_backups(server, "problems")
        assert listed[keys[-1]]["ETag"].endswith('-2"'), "the last backup has two parts"
        s3.download_file("backups", keys[-1], tmp_path / "fetched")
    finally:
        remote.close()
    assert "offsite/backups/east" in failure_of_backup(server)
    lose_metadata(server)
    restore(server, tmp_path / "fetched")
    assert_all_read(server.start(), BUCKET, expected)


def test_a_backup_without_room_or_without_its_device_is_a_problem(own_server, tmp_path):
    server, device = own_server, Device(tmp_path, "tmpfs", 8 * MIB)
    server.extra = ["--inline-limit", "64KiB"]
    try:
        start_filled(server, 1, device.path)
        kept = back_up(server)
        with device.filled():
            assert "does not fit beside the reserve" in failure_of_backup(server)
            assert "does not fit" in server.admin.refusal("status", "--check")
            server.admin.command("status", "--check=cluster")
        kept += back_up(server)
        assert not about_backups(server, "problems")
        # This backup would fit on the device, but not beside the reserve of 2 MiB. That shows only while it is written.
        add_inline_objects(server, 105)
        assert "does not fit beside the reserve" in failure_of_backup(server)
        assert files_in(device.path) == set(kept)
    finally:
        device.close()
    assert "nothing is mounted on" in failure_of_backup(server)
    assert not any(device.path.iterdir())


def test_the_mount_point_of_a_missing_disk_gets_no_backup(own_server):
    server = own_server
    start_filled(server, 3)
    disk = back_up(server)[0].parents[1]
    disk.rename(disk.with_name("unmounted"))
    disk.mkdir()
    wait_until(lambda: all(shard["leader"] for shard in server.admin.status()["shards"]), "all shards have a leader")
    wait_until(lambda: not server.admin.command("job", "run", "backup", "--wait", check=False).returncode, "a backup")
    assert len(back_up(server)) == 2 and not any(disk.iterdir())


def upgrade_server(server, to=None):
    """Starts the old release, and then the new one, which finishes at once. Returns the objects."""
    with running(OLD):
        expected = start_filled(server, 1)
    old_format = format_of(server.disks()[0])
    assert server.stop() == 0
    server.settings = {"CAIRN_FINISH_UPGRADE_AFTER": "0s"} | ({"CAIRN_BACKUP_TO": str(to)} if to else {})
    with running(NEW):
        server.start()
    wait_until(lambda: "is finished: older releases" in server.logs(), "the upgrade is finished")
    assert format_of(server.disks()[0]) > old_format
    return expected


def test_a_server_backs_up_before_it_finishes_its_upgrade(own_server):
    server = own_server
    expected = upgrade_server(server)
    (before,) = files_on_disks(server)
    assert server.logs().index("the metadata is backed up") < server.logs().index("is finished: older releases")
    shutil.copy(before, server.directory / "before")
    later = [back_up(server)[0] for _ in range(3)]
    assert files_on_disks(server) == set(later)
    lose_metadata(server)
    with running(NEW):
        restore(server, server.directory / "before")
        assert_all_read(server.start(), BUCKET, expected)


def test_a_failing_backup_does_not_block_the_upgrade_of_a_server(own_server, tmp_path):
    upgrade_server(own_server, tmp_path / "not" / "there")
    assert "the upgrade is finished without a backup" in own_server.logs()
    assert "does not exist" in about_backups(own_server, "problems")[0]


def test_a_cluster_backs_up_before_its_upgrade_is_finished(own_cluster, tmp_path):
    cluster, folder = own_cluster, tmp_path / "later" / "backups"
    cluster.storage_count = cluster.gateway_count = 1
    cluster.replicator_count = 0
    with running(OLD):
        cluster.start()
    with running(NEW):
        for process in cluster.processes():
            cluster.restart(process["name"])
        assert "set `backup-to`" in about_backups(cluster, "notices")[0] and not about_backups(cluster, "problems")
        configure(cluster.process("gateway-1"), "backup-to", f'"{folder}"')
        cluster.restart("gateway-1")
    refused = upgrade_command(cluster, "finish", check=False)
    assert refused.returncode == 1 and b"does not exist" in refused.stderr and b"--without-backup" in refused.stderr
    assert upgrade_status(cluster)["can_roll_back"]
    folder.parent.mkdir()
    assert b"the metadata is backed up" in upgrade_command(cluster, "finish").stdout
    assert upgrade_status(cluster)["is_finished"]
    assert cluster.admin.status()["backup"]["files"] == [str(file) for file in files_in(folder)] != []


def test_the_command_says_what_a_backup_lacks_and_replaces_only_a_backup(own_server, tmp_path):
    start_filled(own_server, 1)
    admin, file = own_server.admin, tmp_path / "thesis.txt"
    file.write_text("years of work")
    assert "is not a backup" in admin.refusal("metadata", "backup", file)
    assert file.read_text() == "years of work"
    said = admin.command("metadata", "backup", file, "--replace").stdout.decode()
    assert "stays on the disks" in said and "without the cluster key" in said
    assert b"without the cluster key" in admin.command("metadata", "backup", "-").stderr
    first = file.read_bytes()
    admin.command("metadata", "backup", file)
    assert file.read_bytes() != first
    file.write_bytes(b"")
    assert admin.show("metadata", "backup", file) == {"bytes": file.stat().st_size}
