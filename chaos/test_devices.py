"""Real file systems that hang, fill up or are small, and processes without free file descriptors. Each trouble must
end by itself when its cause is gone. Also file systems that lack some calls (docs/deploy/file-systems.md)."""

import contextlib
import http.client
import os
import resource
from pathlib import Path

import pytest

from harness import file_systems
from harness.devices import MIB, Device
from harness.disks import disk_lines, mount, unmount, wait_for_active_disks
from harness.healing import wait_for_three_voters
from harness.load import Load, assert_all_read, create_bucket, multipart_object, put_all, put_when_possible
from harness.machines import UNITS
from harness.processes import cairn_binary, http_status, pid_alive, root_environment, run
from harness.raw_http import connect
from harness.restores import finish_restore, restore_backup
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes"),
]

INLINE, BLOB = 60_000, 100_000  # sizes of objects that are stored with the metadata, and as fragments
OFTEN_FLUSHING = ["--write-buffer-memory", "16MiB", "--inline-limit", "64KiB"]
NO_DESCRIPTOR = "Too many open files"


@pytest.fixture
def new_device(tmp_path):
    """A function that makes a `Device`. Name this fixture before the server, so that the server stops first."""
    with contextlib.ExitStack() as devices:
        yield lambda kind, size: devices.enter_context(contextlib.closing(Device(tmp_path / kind, kind, size)))


def start_on(device, server):
    """Starts a server with a single disk, in a folder of the device."""
    return start_in(device.path, server)


def objects(prefix):
    return [(f"{prefix}/{number}", size) for number, size in enumerate([100, INLINE, BLOB] * 4)]


def whole_log(server):
    return server.daemon.log_path.read_text()


def assert_recovers(store, bucket, expected):
    """Waits until writes work and nothing needs attention. Then all objects must be readable."""
    expected = expected | put_when_possible(store, bucket, objects("after"))
    wait_until(
        lambda: store.admin.command("status", "--check=cluster", check=False).returncode == 0, "the status is clean"
    )
    assert_all_read(store, bucket, expected)
    return expected


def flush_hangs(pid):
    """Returns whether one of RocksDB's threads for flushes waits in the kernel for a frozen file system."""
    threads = [path for path in Path(f"/proc/{pid}/task").iterdir() if "rocksdb:high" in (path / "comm").read_text()]
    return any("percpu_rwsem" in (path / "wchan").read_text() for path in threads)


@pytest.mark.alone
def test_one_hanging_disk_does_not_stop_the_flushes_of_the_others(new_device, own_server):
    device, server = new_device("ext4", 2048 * MIB), own_server
    server.disks()[2].symlink_to(device.path)
    server.extra = OFTEN_FLUSHING
    bucket = create_bucket(server.start())
    expected = put_all(server, bucket, objects("before"))
    with device.frozen():
        with Load(server, bucket, writers=2, sizes=(INLINE,), pause=0.02) as load:
            wait_until(lambda: flush_hangs(server.daemon.pid), "a flush hangs")
            for _ in range(2):
                known = set(server.disks()[0].glob("rows/*.blob"))
                wait_until(lambda k=known: set(server.disks()[0].glob("rows/*.blob")) - k, "a healthy member flushes")
        assert server.admin.ready()
        assert_all_read(server, bucket, expected)
    assert_recovers(server, bucket, expected | load.acknowledged)


@contextlib.contextmanager
def without_descriptors(*pids):
    """Lets processes open no file or connection inside the `with` block."""
    limits = {pid: resource.prlimit(pid, resource.RLIMIT_NOFILE) for pid in pids}
    try:
        for pid, (_, hard) in limits.items():
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (0, hard))
        yield
    finally:
        for pid, limit in limits.items():
            resource.prlimit(pid, resource.RLIMIT_NOFILE, limit)


@pytest.mark.alone
def test_a_server_whose_flushes_fail_is_not_ready_and_recovers_by_itself(own_server):
    server = own_server
    server.extra = OFTEN_FLUSHING
    bucket = create_bucket(server.start())
    # The server will accept no new connection, and only the S3 port keeps a connection open.
    with contextlib.closing(http.client.HTTPConnection(*server.address, DEADLINE_SECONDS)) as health:

        def is_ready():
            health.request("GET", "/minio/health/ready")
            response = health.getresponse()
            response.read()
            return response.status == 200

        with Load(server, bucket, writers=2, sizes=(INLINE,)) as load:
            wait_until(lambda: is_ready() and load.count() >= 10, "the connections are open")
            with without_descriptors(server.daemon.pid):
                wait_until(lambda: not is_ready(), "the server is not ready")
    assert NO_DESCRIPTOR in whole_log(server)
    assert_recovers(server, bucket, load.acknowledged)
    assert server.admin.ready()


@pytest.mark.alone
def test_disks_whose_indexes_cannot_flush_recover_by_themselves(own_server):
    server = own_server
    # Each index takes 1 MiB of the write buffers. So these indexes exceed the budget, and flush all the time.
    server.disk_count, server.extra = 18, OFTEN_FLUSHING
    bucket = create_bucket(server.start())
    wait_for_active_disks(server, server.disk_count)
    with Load(server, bucket, writers=2, sizes=(BLOB,), pause=0.02) as load:
        wait_until(lambda: load.count() >= 30, "all disks have fragments")
        with without_descriptors(server.daemon.pid):
            wait_until(lambda: "index of a disk" in whole_log(server), "an index fails")
    assert_recovers(server, bucket, load.acknowledged)
    assert "damaged" not in whole_log(server)


def test_metadata_nodes_whose_flushes_fail_recover_by_themselves(own_cluster):
    cluster = own_cluster.start()
    bucket = create_bucket(cluster)
    nodes = cluster.processes("metadata")
    load = Load(cluster, bucket, writers=2, sizes=(100,), pause=0.5)
    with without_descriptors(*(node["pid"] for node in nodes)), load:
        failed = "could not be flushed"
        wait_until(lambda: all(failed in Path(node["log"]).read_text() for node in nodes), "all flushes fail")
    assert_recovers(cluster, bucket, load.acknowledged)
    assert all(pid_alive(node["pid"]) for node in nodes)


def test_clients_cannot_use_up_the_descriptors(own_server):
    server = own_server
    # Root could raise the limit again.
    server.launcher = ["prlimit", "--nofile=768"]
    if os.geteuid() == 0:
        server.launcher += ["setpriv", "--bounding-set=-sys_resource"]
    server.extra = ["--memory", "2GiB"]
    bucket = create_bucket(server.start())
    with contextlib.ExitStack() as connections:
        for _ in range(800):
            connections.enter_context(connect(server.address))
        # The server accepts connections in order, so it has accepted all others when it answers this one.
        assert http_status(f"{server.endpoint}/minio/health/live") == 200
        assert len(os.listdir(f"/proc/{server.daemon.pid}/fd")) < 512
        assert_all_read(server, bucket, put_all(server, bucket, objects("crowded")))
    assert NO_DESCRIPTOR not in whole_log(server)


def assert_survives_a_kill(server, bucket, expected):
    server.kill()
    assert_all_read(server.start(), bucket, expected)
    assert "damaged" not in whole_log(server)


@pytest.mark.alone
@pytest.mark.parametrize("kind", ["ext4", "xfs", "btrfs"])
def test_writes_resume_after_another_program_has_filled_the_device(new_device, own_server, kind):
    device = new_device(kind, 1536 * MIB)
    server = start_on(device, own_server)
    bucket = create_bucket(server)
    expected = put_all(server, bucket, objects("before"))
    if kind == "btrfs":
        # After a snapshot, a write into allocated space needs new space.
        run(["btrfs", "subvolume", "snapshot", "-r", device.path, device.path / "snapshot"])
    with Load(server, bucket, writers=2, sizes=(BLOB,), pause=0.02) as load, device.filled() as fill:
        wait_until(lambda: fill() or load.refusals, "a write is refused")
    assert_survives_a_kill(server, bucket, assert_recovers(server, bucket, expected | load.acknowledged))


def test_a_start_on_a_full_device_without_ballast_asks_for_space_and_then_goes_on(new_device, own_server):
    device = new_device("ext4", 1536 * MIB)
    server = start_on(device, own_server)
    bucket = create_bucket(server)
    expected = put_all(server, bucket, objects("before"))
    server.kill()
    with device.filled():
        server.launch()
        wait_until(lambda: "waiting for a majority" in server.logs(), "the log says why the server waits")
        assert f"{server.disks()[0]} is full. Free some space" in server.logs()
        assert "mend one of them" not in server.logs()
    wait_until(server.admin.ready, "the server goes on")
    assert_recovers(server, bucket, expected)


@pytest.mark.alone
def test_writes_resume_after_a_quota_is_raised(new_device, own_server):
    device = new_device("btrfs", 1536 * MIB)
    run(["btrfs", "quota", "enable", device.path])
    server = start_on(device, own_server)
    bucket = create_bucket(server)
    expected = put_all(server, bucket, objects("before"))
    run(["btrfs", "qgroup", "limit", "4096", device.path])
    with Load(server, bucket, writers=2, sizes=(100, BLOB), pause=0.02) as load:
        wait_until(lambda: "could not be flushed" in whole_log(server), "a flush fails")
        run(["btrfs", "qgroup", "limit", "none", device.path])
    assert_survives_a_kill(server, bucket, assert_recovers(server, bucket, expected | load.acknowledged))


@pytest.mark.parametrize("mebibytes", [256, 1024])
def test_a_small_volume_works_with_default_settings(new_device, own_server, mebibytes):
    own_server.segment_size = None
    server = start_on(new_device("tmpfs", mebibytes * MIB), own_server)
    assert server.admin.health("cluster")[0] == 200
    bucket = create_bucket(server)
    assert_all_read(server, bucket, put_all(server, bucket, [*objects("small"), ("large", 40 * MIB)]))


def test_subvolumes_count_as_one_device(new_device, own_server):
    device, server = new_device("btrfs", 1536 * MIB), own_server
    server.disk_count, server.data = 3, device.path
    for disk in server.disks():
        run(["btrfs", "subvolume", "create", disk])
    wait_for_active_disks(server.start(), 3)
    wait_until(lambda: "data directories are on one device" in whole_log(server), "the log names the shared device")
    assert b"but 3 disks share one device" in server.admin.command("status").stdout


def test_with_the_marker_file_of_the_systemd_unit_empty_directories_make_no_second_cluster(own_server):
    assert "\nEnvironment=CAIRN_MARKER_FILE=/var/lib/cairn/server/" in (UNITS / "cairn-server.service").read_text()
    server, marker = own_server, own_server.directory / "marker"
    server.settings = {"CAIRN_MARKER_FILE": str(marker)}
    bucket = create_bucket(server.start())
    expected = put_all(server, bucket, objects("before"))
    for is_upgrade in (False, True):
        assert server.stop() == 0
        if is_upgrade:
            marker.unlink()
            assert server.start().stop() == 0
        aside = unmount(server.disks())
        server.launch()
        wait_until(lambda: not server.daemon.running() or server.admin.ready(), "the start ends")
        assert server.stop() == 1 and "mount the disks" in server.logs()
        assert not any(any(disk.iterdir()) for disk in aside)
        mount(aside)
        wait_for_active_disks(server.start(), 6)
        assert_all_read(server, bucket, expected)

    assert server.stop() == 0
    unmount(server.disks())
    server.extra = ["--create-cluster", "true"]
    assert server.start().s3().list_buckets()["Buckets"] == []


@pytest.fixture
def mounted(tmp_path):
    """A function that mounts one of `file_systems`. Name this fixture before the server, as `new_device`."""
    with contextlib.ExitStack() as mounts:

        def mount_one(kind, *arguments, **options):
            folder = tmp_path / f"mount-{len(list(tmp_path.glob('mount-*')))}"
            return mounts.enter_context(getattr(file_systems, kind)(folder, *arguments, **options))

        yield mount_one


def launch_in(folder, server):
    server.disk_count, server.data = 1, folder
    return server.launch()


def start_in(folder, server):
    server.disk_count, server.data = 1, folder
    return server.start()


def notices(admin, kind="network_file_system"):
    return [line["text"] for line in admin.status()["notices"] if line["kind"] == kind]


NO_DIRECT, NO_FALLOCATE, NO_LINKS = "no direct I/O", "no fallocate", "no hard links"
NO_DSYNC, NO_NOWAIT, OPEN_MODE = "no reliable RWF_DSYNC", "no RWF_NOWAIT", "the mode 777 instead of 600"
FUSE = "a FUSE file system, whose syncs Cairn cannot check"
# The lines of the log for each file system. The kernel's version decides about `NO_NOWAIT`.
REMARKS = {
    "overlayfs": set(),
    "zfs_fuse": {NO_FALLOCATE, NO_DSYNC, FUSE},
    "exfat": {NO_FALLOCATE, NO_DSYNC, NO_LINKS, OPEN_MODE, FUSE},
    "pass_through": {NO_DIRECT, NO_FALLOCATE, NO_DSYNC, NO_LINKS, FUSE},
}
# exFAT would take these for one name, or refuse them.
ODD_KEYS = ["case", "CASE", 'a:b*c?"d<e>f|g\\h', "dot."]


@pytest.mark.parametrize("kind", REMARKS)
def test_objects_survive_a_kill_and_each_fallback_has_one_line_in_the_log(mounted, own_server, kind):
    server = start_in(mounted(kind), own_server)
    bucket = create_bucket(server)
    sizes = [0, 1024, 8_000, BLOB, 3 * MIB]
    expected = put_all(
        server, bucket, [*((f"size/{size}", size) for size in sizes), *((key, BLOB) for key in ODD_KEYS)]
    )
    expected |= multipart_object(server, bucket)
    assert server.admin.command("metadata", "backup", "-").stdout
    assert_survives_a_kill(server, bucket, expected)
    assert_survives_a_kill(server, bucket, assert_recovers(server, bucket, expected))

    log, starts = whole_log(server), 3
    for remark in (NO_DIRECT, NO_FALLOCATE, NO_LINKS, NO_DSYNC, OPEN_MODE, FUSE):
        assert log.count(remark) == (starts if remark in REMARKS[kind] else 0), remark
    assert log.count(NO_NOWAIT) in (0, starts)
    assert not list(server.disks()[0].glob(".cairn-probe-*")) and not notices(server.admin)


@pytest.mark.parametrize("kind", REMARKS)
def test_a_backup_is_restored_and_its_shards_reach_new_members(mounted, own_server, kind):
    """A new member gets the restored rows as a snapshot. RocksDB takes that in with hard links, if there are any."""
    server = start_in(mounted(kind), own_server)
    bucket = create_bucket(server)
    expected = put_all(server, bucket, objects("before"))
    server.admin.command("metadata", "backup", backup := server.directory / "backup")
    restore_backup(server, backup)
    finish_restore(server)
    assert server.stop() == 0
    server.disk_count = 3
    wait_for_three_voters(server.start())
    assert_all_read(server, bucket, expected | put_when_possible(server, bucket, objects("after")))


def test_a_file_system_without_page_cache_gets_a_sync_for_each_upload(mounted, own_server):
    """Linux turns `RWF_DSYNC` into no sync there, so an acknowledged object would not survive a power cut."""
    folder = mounted("pass_through", {"page cache": "EINVAL"})
    server = start_in(folder, own_server)
    bucket = create_bucket(server)
    put_all(server, bucket, [("first", BLOB)])
    for number in range(3):
        known = len((folder.parent / "mount.log").read_text())
        put_all(server, bucket, [(f"next/{number}", BLOB)])
        synced = (folder.parent / "mount.log").read_text()[known:]
        assert "/fragments/" in synced and "/metadata/log/" in synced, synced


def test_a_fuse_program_without_syncs_cannot_be_noticed_but_gets_a_warning(mounted, own_server):
    folder = mounted("pass_through", dict.fromkeys(["fsync", "fdatasync", "fsync of a folder"], "ENOSYS"))
    server = start_in(folder, own_server)
    put_all(server, create_bucket(server), [("first", BLOB)])
    assert "synced" not in (folder.parent / "mount.log").read_text()
    assert any("WARN" in line and FUSE in line for line in whole_log(server).splitlines())


# The call that the pass-through refuses, its error, and the name in Cairn's message.
MISSING_CALLS = [
    ("fsync of a folder", "EINVAL", "fsync of folders"),
    ("fsync", "EINVAL", "fsync of files"),
    ("fdatasync", "EOPNOTSUPP", "fdatasync"),
    ("flock", "ENOLCK", "flock"),
    ("fcntl", "EOPNOTSUPP", "fcntl(F_SETLK)"),
    ("ftruncate", "ENOSYS", "ftruncate"),
    ("rename", "ENOSYS", "rename"),
    ("mkdir", "EOPNOTSUPP", "mkdir"),
    ("rmdir", "ENOSYS", "rmdir"),
    ("unlink", "EOPNOTSUPP", "unlink"),
    ("getdents", "ENOSYS", "getdents"),
    ("statfs", "ENOSYS", "statfs"),
    ("create", "EOPNOTSUPP", "open"),
    ("read", "EINVAL", "pread"),
    ("write", "EOPNOTSUPP", "pwrite"),
]
NO_FOLDER_SYNC = {"fsync of a folder": "EINVAL"}


def refusal_of(directory, call="fsync of folders"):
    return f"cannot use {directory}: the file system lacks {call}, "


def failure_of(*words):
    done = run([cairn_binary(), *words], root_environment(), seconds=DEADLINE_SECONDS, check=False)
    assert done.returncode == 1, done
    return done.stderr.decode()


@pytest.mark.parametrize(("call", "error", "name"), MISSING_CALLS, ids=[call for call, _, _ in MISSING_CALLS])
def test_a_new_directory_is_refused_with_the_name_of_the_missing_call(mounted, own_server, tmp_path, call, error, name):
    (stored := tmp_path / "backing" / "disk1").mkdir(parents=True)
    server = launch_in(mounted("pass_through", {call: error}, backing=stored.parent), own_server)
    assert server.daemon.wait() == 1
    assert refusal_of(server.disks()[0], name) in server.logs() and "another file system" in server.logs()
    # Without these two calls, the probe cannot delete its own files.
    left = set(stored.glob(".cairn-probe-*")) if call in ("rmdir", "unlink") else set()
    wait_until(lambda: set(stored.iterdir()) == left, "the directory is empty")


@pytest.mark.parametrize(("error", "text"), [("ENOSPC", "No space"), ("EROFS", "Read-only"), ("EIO", "Input/output")])
def test_another_error_is_not_taken_for_a_missing_call(mounted, own_server, error, text):
    server = launch_in(mounted("pass_through", {"write": error}), own_server)
    assert server.daemon.wait() == 1
    assert f"cannot write {server.disks()[0]}/cluster-key: {text}" in server.logs() and "lacks" not in server.logs()


def test_a_used_directory_is_not_refused_but_the_log_names_the_missing_call(mounted, own_server):
    home = own_server.directory
    server = start_in(home, own_server)
    bucket = create_bucket(server)
    expected = put_all(server, bucket, objects("before"))
    assert server.stop() == 0

    start_in(mounted("pass_through", {"rmdir": "ENOSYS"}, backing=home), server)
    assert "may fail: the file system lacks rmdir" in whole_log(server)
    assert_all_read(server, bucket, expected)
    assert server.stop() == 0

    launch_in(mounted("pass_through", NO_FOLDER_SYNC, backing=home), server)
    message = f"{server.disks()[0]} may fail: the file system lacks fsync of folders"
    wait_until(lambda: message in whole_log(server), "the log names the call")
    server.kill()
    assert_all_read(start_in(home, server), bucket, expected)
    assert not list(server.disks()[0].glob(".cairn-probe-*"))


def test_later_disks_restores_and_new_clusters_are_probed_too(mounted, own_server):
    folder, server = mounted("pass_through", NO_FOLDER_SYNC), start_in(own_server.directory, own_server)
    node = str(disk_lines(server)[1]["node"])
    assert refusal_of(folder) in server.admin.refusal("disk", "add", node, folder)

    # The files of a probe that has crashed do not make a directory count as used.
    (added := server.directory / "added" / ".cairn-probe-0123456789abcdef.folder").mkdir(parents=True)
    added.with_suffix(".file").touch()
    server.admin.show("disk", "add", node, added.parent)
    assert not list(added.parent.glob(".cairn-probe-*"))

    assert refusal_of(folder) in failure_of("cluster", "up", "--dir", folder)
    server.admin.command("metadata", "backup", backup := server.directory / "backup")
    assert server.stop() == 0
    moved = mounted("pass_through", NO_FOLDER_SYNC, backing=server.directory) / "disk1"
    restore = ["admin", "metadata", "restore", backup, "--replace", "--cluster-key-file", moved / "cluster-key"]
    assert refusal_of(moved) in failure_of(*restore, "--data", moved)

    server.disk_count = 2
    server.disks()[1].symlink_to(folder)
    server.start()
    wait_until(lambda: refusal_of(server.disks()[1]) in whole_log(server), "the configured disk is refused")
    wait_until(lambda: not any(folder.iterdir()), "the directory is empty")


def test_a_server_on_a_network_file_system_has_a_notice_and_passes_the_check(mounted, own_server):
    server = start_in(mounted("pass_through", {}, "sshfs"), own_server)
    (text,) = wait_until(lambda: notices(server.admin), "the status has the notice")
    assert f"{server.disks()[0]} is on a network file system (sshfs)" in text
    assert text in server.admin.command("status").stdout.decode()
    wait_until(lambda: server.admin.command("status", "--check", check=False).returncode == 0, "the check passes")
    assert whole_log(server).count("this is a network file system (sshfs)") == 1


def test_the_nodes_of_a_cluster_refuse_a_directory_and_report_a_network_file_system(mounted, own_cluster):
    cluster = own_cluster
    cluster.metadata_count, cluster.storage_count, cluster.gateway_count, cluster.replicator_count = 1, 1, 1, 1
    cluster.start()
    nodes = [cluster.process(name) for name in ("metadata-1", "storage-1")]
    share = mounted("pass_through", {}, "rclone", backing=cluster.directory / "share")
    for node in nodes:
        cluster.stop_processes([node])
        (directory,) = map(Path, node["data"])
        directory.rename(cluster.directory / "share" / node["name"])
        directory.symlink_to(share / node["name"])
        cluster.start_processes([node])
    found = wait_until(lambda: len(texts := notices(cluster.admin)) == 2 and texts, "the gateway has both notices")
    for node in nodes:
        assert any(
            f"({node['name']}): {node['data'][0]} is on a network file system (rclone)" in text for text in found
        )
    assert not any(line["kind"] == "network_file_system" for line in cluster.admin.status()["problems"])

    folder, (directory,) = mounted("pass_through", NO_FOLDER_SYNC), map(Path, nodes[0]["data"])
    cluster.stop_processes([cluster.process("metadata-1")])
    directory.unlink()
    directory.symlink_to(folder)
    done = run([cairn_binary(), "metadata", "--config", nodes[0]["config"]], seconds=DEADLINE_SECONDS, check=False)
    assert done.returncode == 1 and refusal_of(directory) in done.stderr.decode(), done.stderr
    assert not any(folder.iterdir())
    directory.unlink()
    directory.symlink_to(share / "metadata-1")
    cluster.start_processes([nodes[0]])
