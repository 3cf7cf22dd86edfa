"""Real file systems that hang, fill up or are small, and processes without free file descriptors. Each trouble must
end by itself when its cause is gone."""

import contextlib
import http.client
import os
import resource
from pathlib import Path

import pytest

from harness.devices import MIB, Device
from harness.disks import mount, unmount, wait_for_active_disks
from harness.load import Load, assert_all_read, create_bucket, put_all, put_when_possible
from harness.machines import UNITS
from harness.processes import http_status, pid_alive, run
from harness.raw_http import connect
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
    server.disk_count, server.data = 1, device.path
    return server.start()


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
