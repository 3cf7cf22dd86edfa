"""Upgrades and rollbacks, for a cluster under load and for `cairn server`."""

import time
from contextlib import closing
from itertools import zip_longest
from pathlib import Path

import pytest

from harness.deployment import configure
from harness.errors import refused
from harness.kept_data import FOLDER, data_directories, restore
from harness.lifecycle import PAST, keys_of, rule, set_rules
from harness.migration import Migrate
from harness.processes import Daemon, cairn_binary, run
from harness.regions import SmallServer
from harness.releases import (
    NEW,
    OLD,
    STAND_IN,
    STAND_IN_WRITING_EARLY,
    format_of,
    running,
    upgrade_command,
    upgrade_status,
)
from harness.steady_load import COUNTS_PREFIX, SteadyLoad
from harness.waiting import wait_until

pytestmark = pytest.mark.faults

NEW_COMMAND_APPLIED = "the command of the stand-in release was applied"
SERVER_FINISHED = "is finished: older releases cannot start any more"
SERVER_WAITS = "can still come back"


def mixed_order(cluster):
    """Returns the names of all processes. The roles alternate, as when Helm upgrades all roles at the same time."""
    roles = [cluster.processes(role) for role in ("metadata", "gateway", "storage", "replicator")]
    return [process["name"] for turn in zip_longest(*roles) for process in turn if process]


def install(cluster, load, name, release):
    """Restarts one process with another release."""
    process = cluster.process(name)
    with running(release):
        if process["role"] == "gateway":
            with load.avoiding(f"http://{process['address']}"):
                cluster.restart(name)
        else:
            cluster.restart(name)


def shards_that_differ(cluster):
    """Returns the shards whose members report different digests. Such members have at some time written different
    bytes. Stop the load before calling this function."""

    def settled():
        shards = upgrade_status(cluster)["shards"]
        indexes = [[member["index"] for member in shard["members"]] for shard in shards]
        return all(len(three) == 3 and len(set(three)) == 1 for three in indexes) and shards

    shards = wait_until(settled, "three members of each shard have applied the same commands")
    return [shard for shard in shards if len({member["digest"] for member in shard["members"]}) > 1]


def newest_format(cluster):
    return max(process["format"] for process in upgrade_status(cluster)["processes"])


def file_states(directories):
    """Returns a value that changes with every write to these directories."""
    paths = [path for directory in map(Path, directories) for path in (directory, *directory.rglob("*"))]
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in paths}


def refusal_of_finish(cluster):
    done = upgrade_command(cluster, "finish", check=False)
    assert done.returncode == 1, done.stdout
    return done.stderr.decode()


def assert_old_release_is_refused(cluster, process, new_name):
    cluster.stop_processes([process])
    before = file_states(process.get("data", []))
    with running(OLD):
        done = run([cairn_binary(), process["role"], "--config", process["config"]], check=False)
    assert done.returncode == 1 and f"install release {new_name}" in (done.stdout + done.stderr).decode(), done
    assert file_states(process.get("data", [])) == before


@pytest.mark.alone
def test_a_cluster_is_upgraded_rolled_back_and_upgraded_again_without_a_failed_request(own_cluster, full_form):
    cluster = own_cluster
    with running(OLD):
        cluster.start()
    cluster.s3().create_bucket(Bucket="load")
    names, old_format = mixed_order(cluster), upgrade_status(cluster)["format"]
    gateway_log = Path(cluster.processes("gateway")[0]["log"])

    def roll(some_names, release):
        for name in some_names:
            install(cluster, load, name, release)
            load.wait_for_requests(500 if full_form else 50)

    with SteadyLoad(cluster, "load", "upgrade") as load:
        roll(names[:-1], NEW)
        assert f"{names[-1]} has release" in refusal_of_finish(cluster)
        roll(names[-1:], NEW)
        status = upgrade_status(cluster)
        assert (status["format"], status["can_roll_back"], status["obstacles"]) == (old_format, True, [])
        new_format = newest_format(cluster)
        assert new_format > old_format
        roll(names, OLD)
        assert b"nothing to finish" in upgrade_command(cluster, "finish").stdout
        roll(reversed(names), NEW)
        assert NEW_COMMAND_APPLIED not in gateway_log.read_text()
        upgrade_command(cluster, "finish")
        load.wait_for_requests(200)

    status = upgrade_status(cluster)
    assert (status["is_finished"], status["can_roll_back"], status["obstacles"]) == (True, False, [])
    assert {shard["format"] for shard in status["shards"]} == {new_format}
    if NEW is STAND_IN:
        wait_until(lambda: NEW_COMMAND_APPLIED in gateway_log.read_text(), "a gateway sends the new command")
    quarantined = [path for path in cluster.log_paths() if "quarantined" in path.read_text()]
    print(f"{COUNTS_PREFIX}upgrade: {3 * len(names)} restarts, {len(quarantined)} quarantined")
    assert quarantined == [] and shards_that_differ(cluster) == []

    wait_until(lambda: set(map(format_of, data_directories(cluster))) == {new_format}, "all disks are marked")
    for role in ("replicator", "gateway", "storage", "metadata"):
        assert_old_release_is_refused(cluster, cluster.processes(role)[0], status["processes"][0]["release"])


def test_a_cluster_of_format_1_takes_a_lifecycle_rule_once_its_upgrade_is_finished(own_cluster):
    restore(own_cluster, FOLDER / "format-1", replicator_count=1)
    s3 = own_cluster.start().s3(retries=3)
    doomed, *others = keys_of(s3, "versions")
    expiry = rule("old", doomed, Expiration={"Date": PAST})
    with refused(501, "NotImplemented") as refusal:
        set_rules(s3, "versions", expiry)
    assert "cairn cluster upgrade finish" in str(refusal.value)
    assert "cairn cluster upgrade finish" in own_cluster.admin.refusal("lifecycle", "preview", "versions")

    wait_until(lambda: not upgrade_status(own_cluster)["obstacles"], "the sessions of the old release have expired")
    upgrade_command(own_cluster, "finish")
    set_rules(s3, "versions", expiry)
    wait_until(lambda: doomed not in keys_of(s3, "versions"), "an object of the old release expires")
    assert others and keys_of(s3, "versions") == others
    assert shards_that_differ(own_cluster) == []


def test_the_comparison_of_members_notices_a_field_that_is_written_before_finish(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    s3 = own_cluster.start().s3()
    s3.create_bucket(Bucket="early")
    with running(STAND_IN_WRITING_EARLY):
        own_cluster.restart("metadata-1")
    assert shards_that_differ(own_cluster) == []
    assert own_cluster.admin.status()["diverged_shards"] == []
    s3.put_object(Bucket="early", Key="key", Body=b"body")
    (differing,) = shards_that_differ(own_cluster)
    problem = f"the members of shard {differing['shard']} have different rows".encode()
    wait_until(lambda: problem in own_cluster.admin.command("status").stdout, "the status names the shard")


def test_finish_waits_for_every_metadata_node_but_not_for_a_stopped_gateway(own_cluster):
    cluster = own_cluster
    cluster.storage_count = cluster.gateway_count = 1
    with running(OLD):
        cluster.start()
    cluster.stop_processes(cluster.processes("gateway") + cluster.processes("replicator"))
    with running(NEW):
        for name in ("storage-1", "metadata-1", "metadata-2", "metadata-3"):
            cluster.restart(name)
        cluster.stop_processes([cluster.process("metadata-3")])
        assert "metadata-3 does not answer" in refusal_of_finish(cluster)
        cluster.start_processes([cluster.process("metadata-3")])
    assert b"can still come back" in upgrade_command(cluster, "status").stdout
    assert b"is finished" in upgrade_command(cluster, "finish").stdout


def test_finish_sees_an_old_gateway_under_a_shared_name_and_is_completed_after_an_interruption(own_cluster):
    cluster = own_cluster
    cluster.storage_count = 1
    with running(OLD):
        cluster.start()
    assert cluster.admin.status()["upgrade"] is None
    configure(cluster.process("gateway-1"), "certificates", f'"{cluster.authority.directory / "gateway-2"}"')
    with running(NEW):
        for name in ("gateway-1", "replicator-1", "storage-1", "metadata-1", "metadata-2", "metadata-3"):
            cluster.restart(name)
    assert "gateway-2 has release" in refusal_of_finish(cluster)
    status = cluster.admin.command("status").stdout
    assert b"is not finished: the old release can still come back" in status
    assert b"fixes that need the new format wait" in status
    cluster.stop_processes([cluster.process("gateway-2")])

    # Make `finish` hang, then kill it. `finish` waits until each metadata node has written the new format number to
    # its data directory. A folder named `format.new` makes that write fail on the third node.
    first, _, third = (Path(process["data"][0]) for process in cluster.processes("metadata"))
    old_format = format_of(first)
    (third / "format.new").mkdir()
    command = [cairn_binary(), "cluster", "upgrade", "finish", *cluster.operator_arguments()]
    finish = Daemon(command, cluster.directory / "finish.log")
    try:
        wait_until(lambda: finish.require_running() and format_of(first) > old_format, "a node is marked")
    finally:
        finish.kill()
    assert {shard["format"] for shard in upgrade_status(cluster)["shards"]} == {old_format}
    assert b"was interrupted, run it again" in cluster.admin.command("status").stdout
    cluster.s3().create_bucket(Bucket="meanwhile")

    # The third node's directory still has the old format number, so the old release can start on it. But that process
    # must end as soon as it reaches the root shard.
    unmarked = cluster.process("metadata-3")
    cluster.stop_processes([unmarked])
    (third / "format.new").rmdir()
    with running(OLD):
        done = run([cairn_binary(), "metadata", "--config", unmarked["config"]], check=False)
    assert done.returncode == 1 and b"install release" in done.stdout + done.stderr
    with running(NEW):
        cluster.start_processes([unmarked])

    assert b"is finished" in upgrade_command(cluster, "finish").stdout
    assert {shard["format"] for shard in upgrade_status(cluster)["shards"]} == {newest_format(cluster)} != {old_format}
    assert cluster.admin.status()["upgrade"] is None


def start_server(server, release, awaited_line):
    """Starts the server with an empty log, and waits for a line in it."""
    log = server.directory / "server.log"
    log.unlink(missing_ok=True)
    with running(release):
        server.start()
    wait_until(lambda: awaited_line in log.read_text(), f"the server logs {awaited_line!r}")


def assert_old_server_is_refused(server):
    assert server.stop() == 0
    before = file_states(server.disks())
    with running(OLD):
        assert server.launch().daemon.wait() == 1
    assert "install release" in server.logs()
    assert file_states(server.disks()) == before


def test_a_server_can_go_back_until_it_finishes_its_upgrade_by_itself(own_server):
    server, delay = own_server, 6
    start_server(server, OLD, "started")
    server.s3().create_bucket(Bucket="kept")
    server.stop()
    start_server(server, NEW, SERVER_WAITS)
    server.s3().put_object(Bucket="kept", Key="key", Body=b"written by the new release")
    server.stop()
    start_server(server, OLD, "started")
    assert server.s3().get_object(Bucket="kept", Key="key")["Body"].read() == b"written by the new release"
    server.stop()

    server.extra, began = ["--finish-upgrade-after", f"{delay}s"], time.monotonic()
    start_server(server, NEW, SERVER_FINISHED)
    assert time.monotonic() - began >= delay, "the time before the rollback does not count"
    assert_old_server_is_refused(server)


def test_a_new_server_begins_with_the_newest_format(own_server):
    start_server(own_server, NEW, "started")
    assert_old_server_is_refused(own_server)


def test_a_disk_with_a_damaged_format_file_is_used_and_marked_again(own_server):
    server = own_server.start()
    server.stop()
    (server.disks()[-1] / "format").write_text("garbage")
    server.start()
    wait_until(lambda: format_of(server.disks()[-1]) == format_of(server.disks()[0]), "the disk is marked")
    wait_until(lambda: {disk["state"] for disk in server.admin.status()["disks"]} == {"active"}, "all disks work")


def test_a_backup_of_the_old_release_suspends_its_migration(tmp_path):
    with closing(SmallServer(tmp_path / "source")) as source, closing(SmallServer(tmp_path / "server")) as server:
        source.start().s3().create_bucket(Bucket="photos")
        source.s3().put_object(Bucket="photos", Key="cat", Body=b"cat")
        with running(OLD):
            Migrate(server.start()).start(source, "photos").wait_for(complete_pass=1)
            server.admin.command("metadata", "backup", tmp_path / "backup")
        server.stop()
        source.s3().delete_object(Bucket="photos", Key="cat")
        with running(NEW):
            (disk,) = server.disks()
            flags = ["--replace", "--data", disk, "--cluster-key-file", disk / "cluster-key"]
            run([cairn_binary(), "admin", "metadata", "restore", tmp_path / "backup", *flags])
            server.start().admin.command("metadata", "finish-restore")
            assert keys_of(server.s3(), "photos") == ["cat"]
            assert Migrate(server).of("photos").status()["state"] == "suspended"
