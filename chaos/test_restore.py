"""Loses all metadata and restores it from a backup, with the commands in docs/operate/backup.md."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness.bucket_logs import HOURLY, JOURNAL, allow_logs, flush, lines_in, set_logging
from harness.deployment import Server
from harness.disks import mount, unmount
from harness.healing import endangered_blobs, wait_for_three_voters, wait_until_healed
from harness.load import assert_all_read, body_of, put_all, read_all
from harness.processes import cairn_binary, clean_environment, pid_alive, run
from harness.raw_http import send
from harness.restores import lose_metadata, restore_server, runbook
from harness.signing import plain, sha256_hex
from harness.steady_load import COUNTS_PREFIX, MIB, SteadyLoad
from harness.waiting import wait_until
from harness.webhook import Webhook, notify, queue

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]

BUCKET = "photos"
BODY = body_of("any", 50_000)


def fill(store, prefix, count=12):
    return put_all(store, BUCKET, [(f"{prefix}/{number}", 1_000 + 33_333 * number) for number in range(count)])


def fragments_on(store):
    return {disk["disk"]: disk["fragments"] for disk in store.admin.status()["disks"]}


def collect_all(store):
    def is_done():
        return store.admin.show("collect")["failures"] == 0 and store.admin.status()["garbage_rows"] == 0

    wait_until(is_done, "all garbage is collected")


def begin_upload(s3, key):
    """Begins an upload with one part. Returns the arguments that name the upload, and the list of parts."""
    upload = {"Bucket": BUCKET, "Key": key, "UploadId": s3.create_multipart_upload(Bucket=BUCKET, Key=key)["UploadId"]}
    return upload, {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=BODY)["ETag"]}]}


def make_doomed_objects(store):
    """Makes a renamed object, an old version, a multipart object and an open upload. The test deletes all four after
    the backup. Returns the entries that `check-restore` must then list as lost."""
    s3 = store.s3()
    s3.put_object(Bucket=BUCKET, Key="first-name", Body=BODY)
    source = [("x-amz-rename-source", "first-name")]
    rename = plain("PUT", f"/{BUCKET}/renamed", store.host, query=[("renameObject", None)], headers=source)
    assert send(store.address, store.signer().sign(rename)).status == 200
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    old, _ = (s3.put_object(Bucket=BUCKET, Key="versioned", Body=BODY)["VersionId"] for _ in range(2))
    upload, parts = begin_upload(s3, "parts")
    completed = s3.complete_multipart_upload(**upload, MultipartUpload=parts)["VersionId"]
    line = {"namespace": "", "bucket": BUCKET, "version": None, "upload": None}
    return [
        {**line, "key": "open", "upload": begin_upload(s3, "open")[0]["UploadId"]},
        {**line, "key": "parts", "version": completed},
        {**line, "key": "renamed", "version": "null"},
        {**line, "key": "versioned", "version": old},
    ]


def delete_all(store, lines):
    s3 = store.s3()
    for line in lines:
        if line["upload"]:
            s3.abort_multipart_upload(Bucket=line["bucket"], Key=line["key"], UploadId=line["upload"])
        else:
            s3.delete_object(Bucket=line["bucket"], Key=line["key"], VersionId=line["version"])


def test_a_server_whose_data_was_encoded_again_is_restored_and_the_report_is_exact(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    server.s3().create_bucket(Bucket=BUCKET)
    doomed = make_doomed_objects(server)
    server.s3().put_object(Bucket=BUCKET, Key="secret", Body=BODY, ServerSideEncryption="AES256")
    expected = {"versioned": sha256_hex(BODY), "secret": sha256_hex(BODY), **fill(server, "kept")}
    expected |= put_all(server, BUCKET, [("two-blobs", 17 * MIB)])
    server.admin.show("kms", "create", "payroll")
    delete_at = server.admin.show("kms", "delete", "payroll", "--days", "7")["delete_at"]
    runbook(server, "Take a backup")

    delete_all(server, doomed)
    # Collect now. Otherwise the deleted blobs might be encoded again, and `check-restore` would rescue them.
    collect_all(server)
    assert server.stop() == 0
    server.disk_count = 6
    server.start()
    wait_until(lambda: not server.admin.show("heal", "verify")["can_lose"], "all blobs are encoded again")
    collect_all(server)
    server.kill()
    lose_metadata(server.disks())
    restore_server(server)
    assert server.admin.show("kms", "show", "payroll")["delete_at"] > delete_at

    # After the backup, the blobs were encoded again for six disks, so the restored rows are out of date.
    # `finish-restore` writes such blobs once more, which needs all six disks. So it must fail while one disk is away.
    aside = unmount(server.disks()[-1:])
    wait_until(lambda: server.admin.status()["disks"][-1]["state"] == "missing", "the disk is away")
    refused = server.admin.command("metadata", "finish-restore", "--lose", "99", "--json", check=False)
    assert refused.returncode == 1 and json.loads(refused.stdout)["lost"] == doomed
    assert {line["key"] for line in json.loads(refused.stdout)["not_stored"]} == expected.keys() - {"kept/0"}
    mount(aside)
    wait_until(lambda: server.admin.status()["disks"][-1]["state"] == "active", "the disk is back")

    report = server.admin.show("metadata", "check-restore")
    assert report["lost"] == doomed
    assert report["reencoded_blobs"] == report["blobs"] - len(doomed) == 15
    assert_all_read(server, BUCKET, expected)
    assert isinstance(read_all(server, BUCKET, ["renamed"])["renamed"], Exception)
    assert "--lose 4" in server.admin.refusal("metadata", "finish-restore", "--lose", "3")
    delete_all(server, doomed[:2])
    wait_until(lambda: server.admin.heal_status()["unreadable"] == 2, "only the two other lost blobs count")
    assert "renamed" in runbook(server, "Check and finish a restore", "finish-restore")
    assert server.admin.status()["unfinished_restore"] is None
    print(f"{COUNTS_PREFIX}restore of a server: {len(expected)} objects read back, {len(doomed)} deleted ones reported")


def restore_cluster(cluster):
    """Kills all metadata nodes, restores the backup on the first, and starts that one. The others keep their state."""
    first = cluster.process("metadata-1")
    cluster.kill_processes(cluster.processes("metadata"))
    shutil.rmtree(first["data"][0])
    runbook(cluster, "Restore a cluster", "metadata restore", {"/var/lib/cairn/metadata": first["data"][0]})
    cluster.start_processes([first])


def put_versions(cluster):
    """Makes versions of one key through both gateways. Returns their ids."""
    clients = [cluster.s3(gateway, retries=8) for gateway in range(2)]
    return [s3.put_object(Bucket="versioned", Key="key", Body=b"")["VersionId"] for s3 in clients * 10]


@pytest.mark.alone
def test_a_backup_under_load_is_restored_twice_while_gateways_and_storage_nodes_run_on(own_cluster):
    own_cluster.storage_count = 4
    cluster = own_cluster.start()
    shutil.copy(cluster.state / "cluster-key", cluster.directory)
    s3 = cluster.s3()
    s3.create_bucket(Bucket=BUCKET)
    s3.create_bucket(Bucket="versioned")
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    version_ids = put_versions(cluster)
    # These objects are stored with the metadata. They make their shard so large that it is restored in several pieces.
    expected = put_all(cluster, BUCKET, [(f"inline/{number}", 16_000) for number in range(80)])
    with SteadyLoad(cluster, BUCKET, "backup") as load:
        load.wait_for_requests(150)
        expected |= load.digests.copy()
        runbook(cluster, "Take a backup")
        load.wait_for_requests(50)
    s3.create_bucket(Bucket="later")
    s3.put_object(Bucket="later", Key="later", Body=BODY)
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    fill(cluster, "later")
    version_ids += put_versions(cluster)

    for attempt in ("first", "second"):
        before = sum(fragments_on(cluster).values())
        restore_cluster(cluster)
        for gateway in range(2):
            cluster.s3(gateway, retries=8).put_object(Bucket=BUCKET, Key="probe", Body=BODY)
        version_ids += put_versions(cluster)
        assert len(set(version_ids)) == len(version_ids)
        # Blob ids must not repeat after a restore. A disk keeps the first fragment that it gets for an id, so with a
        # repeated id the reads below would return the bytes of an older object.
        written = fill(cluster, attempt)
        assert_all_read(cluster, BUCKET, expected | written)
        assert "finish-restore" in cluster.admin.refusal("collect")
        assert "finish-restore" in cluster.admin.refusal("status", "--check")
        assert sum(fragments_on(cluster).values()) > before
    assert "VersionId" not in s3.put_object(Bucket=BUCKET, Key="unversioned", Body=b"")
    assert not any(s3.list_objects_v2(Bucket=BUCKET, Prefix=prefix)["KeyCount"] for prefix in ("later", "first"))
    with pytest.raises(ClientError, match="NoSuchBucket"):
        s3.get_object(Bucket="later", Key="later")

    # The other two metadata nodes return with their state from before the restore. They must discard that state,
    # although they are a majority of the old members.
    old = cluster.processes("metadata")[1:]
    cluster.start_processes(old, ready=False)
    for process in old:
        wait_until(lambda p=process: "metadata add" in cluster.admin_of(p).health("ready")[1], "it is empty again")
    addresses = {"10.0.0.2:7000": old[0]["address"], "10.0.0.3:7000": old[1]["address"]}
    runbook(cluster, "Restore a cluster", "metadata add", addresses)
    wait_for_three_voters(cluster)
    assert runbook(cluster, "Check and finish a restore", "check-restore").split()[-3:] == ["lost", "objects", "0"]
    runbook(cluster, "Check and finish a restore", "finish-restore")
    assert_all_read(cluster, BUCKET, expected | written)
    print(f"{COUNTS_PREFIX}restore of a cluster: {len(expected)} objects of the backup read back twice, 0 lost")


def test_fragments_that_moved_to_disks_unknown_to_the_backup_are_found(own_cluster):
    own_cluster.storage_count = 2
    cluster = own_cluster.start()
    shutil.copy(cluster.state / "cluster-key", cluster.directory)
    cluster.s3().create_bucket(Bucket=BUCKET)
    expected = fill(cluster, "kept")
    runbook(cluster, "Take a backup")
    old = cluster.admin.status()["disks"]
    for disk in old:
        (added := cluster.directory / f"added-{disk['disk']}").mkdir()
        cluster.admin.show("disk", "add", str(disk["node"]), added)
        drain = ("disk", "drain", str(disk["disk"]))
        wait_until(lambda d=drain: not cluster.admin.command(*d, check=False).returncode, "the new disk counts")

    def are_old_disks_empty():
        return cluster.admin.show("collect") and not any(fragments_on(cluster)[disk["disk"]] for disk in old)

    wait_until(are_old_disks_empty, "all fragments have moved")
    restore_cluster(cluster)
    storage = cluster.processes("storage")
    wait_until(lambda: not any(pid_alive(process["pid"]) for process in storage), "nodes with unknown disks exit")
    cluster.start_processes(storage)
    wait_until(Path(storage[0]["data"][0], "given-up-below").exists, "the node remembers the restore")
    # `heal verify` records the moved fragments as missing, because the map is not corrected yet.
    assert cluster.admin.show("heal", "verify")["unreadable"] == 11
    assert cluster.admin.status()["degraded_versions"] == 11
    report = cluster.admin.show("metadata", "check-restore")
    assert (report["lost"], report["moved_fragments"], report["reencoded_blobs"]) == ([], 22, 0)
    # The gateway that did not run the check may still have the old map.
    assert_all_read(cluster, BUCKET, expected)
    cluster.admin.show("metadata", "finish-restore")
    wait_until_healed(cluster)
    assert_all_read(cluster, BUCKET, expected | fill(cluster, "new"))


def test_a_recovery_from_a_member_that_missed_a_move_and_some_writes_deletes_nothing_until_it_is_checked(own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 4, 1
    cluster = own_cluster.start()
    cluster.s3().create_bucket(Bucket=BUCKET)
    expected = fill(cluster, "kept")
    wait_until_healed(cluster)
    survivor, *lost = cluster.processes("metadata")
    cluster.stop_processes([survivor])
    fill(cluster, "later")
    drained = cluster.admin.heal_status()["disks"][0]
    (added := cluster.directory / "added").mkdir()
    cluster.admin.show("disk", "add", str(drained["node"]), added)
    cluster.admin.show("disk", "drain", str(drained["disk"]))
    wait_until(lambda: cluster.admin.show("collect") and not fragments_on(cluster)[drained["disk"]], "all has moved")
    before = sum(fragments_on(cluster).values())

    cluster.kill_processes([*lost, *cluster.processes("storage"), *cluster.processes("gateway")])
    done = run([cairn_binary(), "admin", "metadata", "recover", "--data", survivor["data"][0]])
    cluster.start_processes([survivor, *cluster.processes("storage"), *cluster.processes("gateway")])
    assert "finish-restore" in cluster.admin.refusal("collect")
    assert re.search(r"the last kept change is \d+ min old", done.stdout.decode())
    assert "finish-restore" in cluster.admin.refusal("status", "--check")
    wait_until(lambda: cluster.admin.heal_status()["fewest_voters"], "the healer has made a summary")
    assert endangered_blobs(cluster) != 0 and cluster.admin.status()["degraded_blobs"] != 0
    assert sum(fragments_on(cluster).values()) >= before
    assert "finish-restore" in cluster.admin.refusal("disk", "remove", str(drained["disk"]))

    assert cluster.admin.show("metadata", "check-restore")["lost"] == []
    cluster.admin.show("metadata", "finish-restore")
    wait_until_healed(cluster)
    collect_all(cluster)
    others = [process for process in cluster.processes("storage") if process["name"] != drained["node_name"]]
    cluster.kill_processes(others[:2])
    assert_all_read(cluster, BUCKET, expected)


def test_a_storage_node_that_replaced_another_after_the_backup_returns_under_its_name(own_cluster):
    own_cluster.storage_count = 2
    cluster = own_cluster.start()
    shutil.copy(cluster.state / "cluster-key", cluster.directory)
    cluster.s3().create_bucket(Bucket=BUCKET)
    expected = fill(cluster, "kept")
    runbook(cluster, "Take a backup")
    old = next(str(node["node"]) for node in cluster.admin.status()["nodes"] if node["name"] == "storage-2")

    def replace_node():
        wait_until(lambda: not cluster.admin.command("node", "remove", old, check=False).returncode, "it is gone")
        run([cairn_binary(), "cluster", "cert", "readmit", "storage", "storage-2", *cluster.operator_arguments()])
        cluster.start_processes([cluster.process("storage-2")])

    cluster.kill_processes([cluster.process("storage-2")])
    for directory in cluster.process("storage-2")["data"]:
        shutil.rmtree(directory)
        os.mkdir(directory)
    replace_node()
    wait_until_healed(cluster)
    before = fragments_on(cluster)
    cluster.kill_processes([cluster.process("storage-2")])
    restore_cluster(cluster)
    replace_node()
    assert cluster.admin.show("metadata", "finish-restore")["lost"] == []
    wait_until_healed(cluster)
    assert fragments_on(cluster) == before
    assert_all_read(cluster, BUCKET, expected)


def test_a_metadata_node_that_joined_after_the_backup_can_be_added_again(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    shutil.copy(cluster.state / "cluster-key", cluster.directory)
    runbook(cluster, "Take a backup")
    late = cluster.process("metadata-3")

    def start_and_add():
        cluster.start_processes([late], ready=False)
        wait_until(lambda: "metadata add" in cluster.admin_of(late).health("ready")[1], "the node is empty")
        return cluster.admin.show("metadata", "add", late["address"])["node"]

    cluster.stop_processes([late])
    lose_metadata(late["data"])
    unknown_to_the_backup = start_and_add()
    restore_cluster(cluster)
    assert start_and_add() > unknown_to_the_backup


def test_a_restore_under_a_wrong_name_is_reported_and_can_be_repeated(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    cluster.s3().create_bucket(Bucket=BUCKET)
    backup = cluster.admin.command("metadata", "backup", "-").stdout
    first = cluster.process("metadata-1")
    removed = Path(first["data"][0], "removed")

    def restore(name):
        options = ["--data", first["data"][0], "--cluster-key-file", cluster.state / "cluster-key", "--name", name]
        return run([cairn_binary(), "admin", "metadata", "restore", "-", "--replace", *options], input=backup).stdout

    cluster.kill_processes(cluster.processes())
    assert b"with the certificate of metdata-1" in restore("metdata-1")
    cluster.start_processes([first], ready=False)
    remedy = "--name metadata-1 --replace"
    wait_until(lambda: remedy in cluster.admin_of(first).health("ready")[1], "the node names the remedy")
    wait_until(lambda: removed.exists() and "metadata-1" in removed.read_text(), "its real name counts as removed")

    cluster.kill_processes([cluster.process("metadata-1")])
    restore("metadata-1")
    assert not removed.exists()
    cluster.start_processes([first, *cluster.processes("storage"), *cluster.processes("gateway")])
    cluster.s3().head_bucket(Bucket=BUCKET)


def test_waiting_events_and_a_journal_go_on_after_a_restore(own_server):
    own_server.disk_count = 2
    s3 = own_server.start().s3()
    for bucket in (BUCKET, "logs"):
        s3.create_bucket(Bucket=bucket)
    allow_logs(s3, "logs")
    set_logging(own_server, BUCKET, "logs", JOURNAL + HOURLY)
    with Webhook() as hook:
        notify(s3, BUCKET, queue(hook.add_to(own_server).arn))
        hook.answer = lambda _: 503
        s3.put_object(Bucket=BUCKET, Key="waiting")
        runbook(own_server, "Take a backup")
        s3.put_object(Bucket=BUCKET, Key="undone")
        own_server.kill()
        lose_metadata(own_server.disks())
        restore_server(own_server)
        hook.answer = lambda _: 200
        (s3 := own_server.s3()).put_object(Bucket=BUCKET, Key="new")
        own_server.admin.command("metadata", "finish-restore")
        assert hook.histories(2) == {"waiting": ["ObjectCreated:Put"], "new": ["ObjectCreated:Put"]}
    flush(own_server, BUCKET)
    missing, *changes = lines_in(s3, "logs")
    assert (missing.operation, [line.key for line in changes]) == ("JOURNAL.MISSING.CHANGES", ["waiting", "new"])


def test_a_server_without_any_metadata_points_to_the_restore(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    assert server.stop() == 0
    lose_metadata(server.disks())
    hint = "cairn admin metadata restore"
    recover = run([cairn_binary(), "admin", "metadata", "recover", "--data", server.disks()[0]], check=False)
    assert hint in recover.stderr.decode()
    server.launch()
    wait_until(lambda: hint in server.daemon.log_path.read_text(), "the log names the command")
    assert hint in server.admin.health("ready")[1]


def test_bad_backups_are_refused_and_an_interrupted_restore_is_repeated(own_server):
    own_server.disk_count = 3
    server = own_server.start()
    server.s3().create_bucket(Bucket=BUCKET)
    expected = fill(server, "kept")
    backup = server.admin.command("metadata", "backup", "-").stdout
    key_file = server.disks()[0] / "cluster-key"
    key = key_file.read_text().strip()
    assert not any(secret in backup for secret in (key.encode(), bytes.fromhex(key), b"kept/"))
    command = [cairn_binary(), "admin", "metadata", "restore", "-", "--data", f"{server.data}/disk{{1...3}}"]

    def refusal(file, flags=("--replace",), **variables):
        done = run([*command, *flags], clean_environment(**variables), check=False, input=file)
        assert done.returncode == 1, done
        return done.stderr.decode()

    assert b"no restore is under way" in server.admin.command("metadata", "finish-restore").stderr
    assert "another process: stop the server first" in refusal(backup)
    fill(server, "later")
    assert server.stop() == 0
    other = Server(server.directory / "other", extra=["--cluster-key-file", key_file])
    other.disk_count = 1
    try:
        foreign = other.start().admin.command("metadata", "backup", "-").stdout
    finally:
        other.close()
    files = sorted(server.data.glob("disk*/*"))
    # The length of the header is stored in bytes 10 to 13 of the file, and the header follows it.
    header_end = 14 + int.from_bytes(backup[10:14], "little")
    assert "still has metadata" in refusal(backup, flags=())
    assert "another cluster key" in refusal(backup, CAIRN_CLUSTER_KEY="5a" * 32)
    assert "is a disk of cluster" in refusal(foreign)
    assert "not a backup" in refusal(BODY)
    assert "has version 2" in refusal(backup[:8] + b"\2" + backup[9:])
    assert all("cut off" in refusal(backup[:length]) for length in (0, header_end, len(backup) - 1))
    assert "damaged" in refusal(backup[:-1] + bytes([backup[-1] ^ 1]))
    assert "damaged" in refusal(backup + backup[header_end:])
    assert sorted(server.data.glob("disk*/*")) == files

    with subprocess.Popen([*command, "--replace"], stdin=subprocess.PIPE, env=clean_environment()) as interrupted:
        interrupted.stdin.write(backup[:-1])
        interrupted.stdin.flush()
        wait_until((server.disks()[0] / "restoring" / "rows").exists, "the restore has begun")
        interrupted.kill()
    run([*command, "--replace"], input=backup)
    # Two old members return, as if their disks had been away during the restore.
    for folder in list(server.data.glob("disk[23]/*-before-restore-*")):
        folder.rename(folder.with_name(folder.name.split("-")[0]))
    server.start()
    assert server.s3().list_objects_v2(Bucket=BUCKET)["KeyCount"] == len(expected)
    assert "finish-restore" in server.admin.refusal("collect")
    assert sum(fragments_on(server).values()) == 2 * 33
    finished = server.admin.command("metadata", "finish-restore", "--json")
    assert json.loads(finished.stdout)["lost"] == [] and b"the restore is finished" in finished.stderr
    collect_all(server)
    assert sum(fragments_on(server).values()) == 33
    assert_all_read(server, BUCKET, expected)


def test_the_old_member_deletes_the_files_of_a_restore_only_after_the_restore_was_interrupted(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    backup = server.admin.command("metadata", "backup", "-").stdout
    assert server.stop() == 0
    staging = server.disks()[0] / "restoring"
    command = [cairn_binary(), "admin", "metadata", "restore", "-", "--data", server.disks()[0], "--replace"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, env=clean_environment()) as restore:
        restore.stdin.write(backup[:-1])
        restore.stdin.flush()
        wait_until((staging / "rows").exists, "the restore has begun")
        assert server.start().stop() == 0
        assert staging.exists()
        restore.kill()
    server.start()
    assert not staging.exists()
