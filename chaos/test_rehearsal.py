"""Copies that are started or restored with `--rehearsal`, with the commands in docs/operate/rehearsals.md."""

import os
import shlex
from contextlib import ExitStack, contextmanager

import pytest

from harness import manual
from harness.lifecycle import rule, set_rules
from harness.load import assert_all_read, put_all
from harness.processes import Daemon, cairn_binary, root_environment, run
from harness.regions import SmallServer, administer, two_regions, versions_of
from harness.releases import NEW, OLD, PREVIOUS_BINARY, format_of, running
from harness.tiers import add_tier, objects_in, small_server, wait_for_counts
from harness.waiting import wait_until
from harness.webhook import Webhook, backlogs, notify, queue

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]

BUCKET = "photos"
MIB = 1 << 20


def is_rehearsal(store):
    return any(line["kind"] == "rehearsal" for line in store.admin.status()["notices"])


def data_of(server):
    return f"{server.data}/disk{{1...{server.disk_count}}}"


@contextmanager
def copy_of(server, directory):
    """Copies the disks of a server as the manual does. Leaves the server stopped."""
    assert server.stop() == 0
    copy = SmallServer(directory, data=directory / "data")
    copy.disk_count = server.disk_count
    manual.run("Rehearse the upgrade", "cp -a", {"/srv/cairn": server.data, "/srv/rehearsal": copy.data})
    try:
        yield copy
    finally:
        copy.close()


def start_as_in_the_manual(copy):
    own = {"/srv/rehearsal": copy.data, "...6": f"...{copy.disk_count}", ":9100": f":{copy.port}", "\\\n": ""}
    line = manual.block("Rehearse the upgrade", "--rehearsal", replace=own | {":9101": f":{copy.admin_port}"})
    command = [cairn_binary(), *shlex.split(line)[1:]]
    copy.daemon = Daemon(command, copy.directory / "server.log", root_environment() | copy.settings)
    wait_until(lambda: copy.daemon.require_running() and copy.admin.ready(), "the copy is ready")


def failed_start(server, *flags):
    """Returns the log of a start that must fail."""
    server.extra = list(flags)
    assert server.launch().daemon.wait(60) == 1
    server.extra = []
    return server.logs()


def restore(server, backup, *flags):
    command = [cairn_binary(), "admin", "metadata", "restore", backup, "--data", data_of(server), "--replace", *flags]
    done = run(command, check=False)
    return (done.stdout + done.stderr).decode()


def test_the_rehearsal_of_an_upgrade_reads_the_tier_and_changes_nothing_outside(tmp_path):
    with ExitStack() as stack:
        tier = stack.enter_context(small_server(tmp_path / "tier"))
        hook = stack.enter_context(Webhook())
        tier.s3().create_bucket(Bucket="cold")
        with running(OLD):
            server = stack.enter_context(small_server(tmp_path / "real", "--lifecycle-day", "1s"))
        s3 = server.s3()
        s3.create_bucket(Bucket=BUCKET)
        expected = put_all(server, BUCKET, [("deleted", MIB), ("kept", MIB)])
        add_tier(server, "cold", tier.endpoint, "cold", "--keep-deleted", "0s")
        server.admin.command("class", "set", "STANDARD_IA", "--tier", "cold")
        set_rules(s3, BUCKET, rule("cold", Transitions=[{"Days": 0, "StorageClass": "STANDARD_IA"}]))
        wait_for_counts(server, "cold", versions=2)
        hook.add_to(server)
        notify(s3, BUCKET, queue(hook.arn, "ObjectRemoved:*"), SkipDestinationValidation=True)
        old_format = format_of(server.disks()[0])
        copy = stack.enter_context(copy_of(server, tmp_path / "copy"))
        on_tier, messages = objects_in(tier.s3(), "cold"), list(hook.messages)

        copy.settings = {"CAIRN_BACKUP_TO": str(tmp_path / "backups"), "CAIRN_LIFECYCLE_DAY": "1s"}
        with running(NEW):
            start_as_in_the_manual(copy)
            wait_until(lambda: "is finished: older releases" in copy.logs(), "the upgrade is finished")
            status = manual.run("Rehearse the upgrade", "status", {":9101": f":{copy.admin_port}"}, root_environment())
            assert "is a rehearsal" in status and "A REHEARSAL, FOR GOOD" in copy.logs()
            assert_all_read(copy, BUCKET, expected)
            copy.s3().delete_object(Bucket=BUCKET, Key="deleted")
            put_all(copy, BUCKET, [("new", MIB)])
            assert copy.stop() == 0
            assert is_rehearsal(copy.start())
        for job in ("walk", "tiers", "backup"):
            copy.admin.command("job", "run", job, "--wait")
        assert [line["waiting_changes"] > 0 for line in backlogs(copy, hook.name)] == [True]
        assert objects_in(tier.s3(), "cold") == on_tier and hook.messages == messages
        assert not (tmp_path / "backups").exists()
        with running(OLD):
            assert_all_read(server.start(), BUCKET, expected)
        assert format_of(server.disks()[0]) == old_format


@pytest.mark.skipif(not PREVIOUS_BINARY, reason="needs CAIRN_PREVIOUS_BIN")
def test_the_old_release_refuses_a_rehearsal_whose_upgrade_is_unfinished(tmp_path):
    with ExitStack() as stack:
        with running(OLD):
            server = stack.enter_context(small_server(tmp_path / "real"))
        copy = stack.enter_context(copy_of(server, tmp_path / "copy"))
        copy.extra = ["--rehearsal"]
        assert is_rehearsal(copy.start()) and "can still come back" in copy.logs()
        assert copy.stop() == 0
        with running(OLD):
            assert "install release" in failed_start(copy)


def test_the_flag_is_refused_on_the_real_directories(own_server, tmp_path):
    server, backup = own_server, tmp_path / "cairn.backup"
    server.disk_count = 3
    server.start().admin.command("metadata", "backup", backup)
    with copy_of(server, tmp_path / "copy") as copy:
        assert "a disk of the real server" in failed_start(server, "--rehearsal")
        assert "a disk of the real server" in restore(server, backup, "--rehearsal")
        assert not list(server.data.glob("disk*/rehearsal"))

        copy.extra = ["--rehearsal"]
        copy.start().admin.command("metadata", "backup", backup)
        assert copy.stop() == 0
        assert "the backup is of a rehearsal" in restore(server, backup)
        mixed = run(
            [
                cairn_binary(),
                "server",
                "--data",
                copy.disks()[0],
                "--data",
                server.disks()[1],
                "--listen",
                f"127.0.0.1:{copy.port}",
                "--admin-listen",
                f"127.0.0.1:{copy.admin_port}",
                "--console-listen",
                "off",
            ],
            check=False,
        )
        assert b"belongs to a rehearsal" in mixed.stderr
    assert not is_rehearsal(server.start())
    assert server.stop() == 0
    server.extra = ["--rehearsal", "--cloned-machine"]
    assert is_rehearsal(server.start())


def test_a_rehearsal_leaves_the_added_disks_of_its_original_alone(own_server, tmp_path):
    server, added, backup = own_server, tmp_path / "added", tmp_path / "cairn.backup"
    server.disk_count = 2
    added.mkdir()
    node = server.start().admin.status()["disks"][0]["node"]
    server.admin.show("disk", "add", str(node), added)
    server.admin.command("metadata", "backup", backup)

    def files():
        return {path: path.stat().st_mtime_ns for path in added.rglob("*") if path.is_file()}

    with copy_of(server, tmp_path / "copy") as copy:
        before = files()
        assert "A REHEARSAL" in restore(copy, backup, "--rehearsal")
        assert is_rehearsal(copy.start()) and files() == before
    with copy_of(server.start(), tmp_path / "second") as copy:
        before = files()
        copy.extra = ["--rehearsal"]
        assert is_rehearsal(copy.start()) and files() == before


def test_a_restored_rehearsal_stays_one_after_every_restore(own_server, tmp_path):
    server, backup, own_backup = own_server, tmp_path / "cairn.backup", tmp_path / "own.backup"
    server.disk_count = 3
    server.start().admin.command("metadata", "backup", backup)
    with copy_of(server, tmp_path / "copy") as copy:
        own = {"cairn.backup": backup, "/srv/rehearsal": copy.data, "...6": "...3"}
        assert "A REHEARSAL" in manual.run("A copy of a server", "restore", own)
        copy.start().admin.command("metadata", "finish-restore")
        assert is_rehearsal(copy)
        wait_until(lambda: len(list(copy.data.glob("disk*/metadata"))) == 3, "the copy has new members")
        copy.admin.command("metadata", "backup", own_backup)
        for file in (own_backup, backup):
            assert copy.stop() == 0
            assert "A REHEARSAL" in restore(copy, file)
            assert is_rehearsal(copy.start())


def test_a_rehearsal_neither_calls_a_linked_region_nor_answers_it(tmp_path):
    with two_regions(tmp_path, []) as regions:
        east, west = regions.east, regions.west
        regions.link().replicate(BUCKET, "--deletes")
        version = east.s3().put_object(Bucket=BUCKET, Key="cat", Body=b"cat")["VersionId"]
        regions.wait_in_step(BUCKET)
        # The clone has the address of its original, so the calls of the other region reach it.
        assert east.stop() == 0
        east.extra = ["--rehearsal", "--cloned-machine"]
        east.start().s3().delete_object(Bucket=BUCKET, Key="cat", VersionId=version)
        west.s3().put_object(Bucket=BUCKET, Key="dog", Body=b"dog")
        for store in (east, west):
            wait_until(
                lambda s=store: "is a rehearsal" in str(administer(s, "region", "list", check=False)), "the link is cut"
            )
        assert [line[0] for line in versions_of(west, BUCKET)] == ["cat", "dog"] and not versions_of(east, BUCKET)


def test_the_metadata_nodes_of_a_cluster_become_a_rehearsal_only_together(own_cluster, tmp_path):
    cluster, backup = own_cluster, tmp_path / "cairn.backup"
    cluster.storage_count = cluster.gateway_count = 1
    cluster.replicator_count = 0
    with running(OLD):
        nodes = cluster.start().processes("metadata")

    def with_flag(node):
        command = [cairn_binary(), "metadata", "--config", node["config"], "--rehearsal"]
        return Daemon(command, tmp_path / f"{node['name']}.log")

    cluster.stop_processes(nodes[:1])
    refused = with_flag(nodes[0])
    assert refused.wait(60) == 1 and "is no rehearsal" in refused.log()
    assert not is_rehearsal(cluster)

    cluster.stop_processes([*cluster.processes("gateway"), *nodes[1:]])
    for node in nodes:
        marked = with_flag(node)
        try:
            wait_until(lambda m=marked: m.require_running() and "A REHEARSAL" in m.log(), "the node is marked")
        finally:
            marked.kill()
    cluster.start_processes(nodes)
    if PREVIOUS_BINARY:
        (gateway,) = cluster.processes("gateway")
        old = Daemon([PREVIOUS_BINARY, "gateway", "--config", gateway["config"]], tmp_path / "old.log")
        try:
            wait_until(lambda: "older release is refused" in cluster.logs(), "the old gateway is refused")
            assert old.wait(60) == 1
        finally:
            old.kill()
    cluster.start_processes(cluster.processes("gateway"))
    assert is_rehearsal(cluster)
    cluster.admin.command("metadata", "backup", backup)

    key = next(cluster.state.rglob("cluster-key"))
    command = ["admin", "metadata", "restore", backup, "--data", tmp_path / "new", "--name", "metadata-1"]
    assert b"A REHEARSAL" in run([cairn_binary(), *command, "--cluster-key-file", key]).stdout
    assert (tmp_path / "new" / "rehearsal").exists()
