"""Rotates the cluster key while clients work, interrupts rotations, and replaces a lost key."""

import hashlib
import json
import os
import pty
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from botocore.config import Config

from harness.accounts import AdminCli, Keys
from harness.deployment import configure
from harness.errors import refused
from harness.load import body_of
from harness.processes import cairn_binary, run
from harness.regions import administer
from harness.releases import format_of
from harness.tiers import add_tier, names_in, objects_in, small_server, tier_cli, wait_for_counts
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]

BUCKET = "photos"
SSE_S3 = {"ServerSideEncryption": "AES256"}
SSE_KMS = {"ServerSideEncryption": "aws:kms"}
KINDS = {"plain": {}, "s3": SSE_S3, "kms": SSE_KMS}
COLD = {"StorageClass": "GLACIER_IR"}
REPLACE = "cairn admin cluster-key replace"


def id_in(file):
    return hashlib.sha256(bytes.fromhex(file.read_text())).hexdigest()[:16]


def states(store):
    return [(key["id"], key["state"]) for key in store.admin.show("cluster-key", "show")["keys"]]


def fill(store, prefix, kinds=KINDS):
    """Stores an object of each kind, and returns the bodies by name."""
    bodies = {f"{prefix}/{kind}": body_of(f"{prefix}/{kind}", 200_000) for kind in kinds}
    for (name, body), options in zip(bodies.items(), kinds.values(), strict=True):
        store.s3().put_object(Bucket=BUCKET, Key=name, Body=body, **options)
    return bodies


def read(s3, name, **options):
    return s3.get_object(Bucket=BUCKET, Key=name, **options)["Body"].read()


@contextmanager
def load(*clients):
    """Writes encrypted objects through one client, and reads each at once through the next. No request may fail."""
    done = threading.Event()

    def work():
        count = 0
        while not done.wait(0.02) or count < 4:
            name, body = f"load/{count % 4}", body_of(str(count), 2_000)
            options = SSE_KMS if count % 4 < 2 else SSE_S3
            clients[count % len(clients)].put_object(Bucket="load", Key=name, Body=body, **options)
            assert clients[(count + 1) % len(clients)].get_object(Bucket="load", Key=name)["Body"].read() == body
            count += 1

    clients[0].create_bucket(Bucket="load")
    with ThreadPoolExecutor() as pool:
        worker = pool.submit(work)
        try:
            yield
        finally:
            done.set()
        worker.result()


def start(server, disks=3):
    server.disk_count = disks
    server.start().s3().create_bucket(Bucket=BUCKET)
    return server


def use_tier(server, tier):
    tier.s3().create_bucket(Bucket="tier")
    add_tier(server, "cold", tier.endpoint, "tier")
    server.admin.command("class", "set", COLD["StorageClass"], "--tier", "cold")


def offline(server, *words, **options):
    data = f"{server.data}/disk{{1...{server.disk_count}}}"
    return run([cairn_binary(), "admin", *words, "--data", data], **options)


def refusal_at_start(server):
    assert server.launch().daemon.wait() != 0
    return server.logs().splitlines()[-1]


def key_trouble(store, where="problems"):
    return "".join(line["text"] for line in store.admin.status()[where] if line["kind"] == "cluster_key")


def sign_in_with(store, answer):
    store.access_key, store.secret_key = answer["access_key"], answer["secret_key"]


def test_sse_s3_sse_kms_and_a_tier_read_after_two_rotations_with_only_the_newest_key(own_server, tmp_path):
    server = start(own_server)
    key_file = server.disks()[0] / "cluster-key"
    with small_server(tmp_path / "tier") as tier:
        use_tier(server, tier)
        session = server.client("sts").get_session_token()["Credentials"]
        bodies, keys = {}, []
        with load(server.s3()):
            for number in range(3):
                if number:
                    said = server.admin.command("cluster-key", "rotate").stdout.decode()
                    assert "no object was rewritten" in said and "old backups need the old key" in said
                keys.append(shutil.copy(key_file, tmp_path / f"key-{number}"))
                bodies |= fill(server, number, KINDS | {"cold": COLD, "cold-kms": COLD | SSE_KMS})
                wait_for_counts(server, "cold", versions=2 * number + 2)
        assert states(server) == list(zip(map(id_in, keys[::-1]), ["present", "earlier", "earlier"], strict=True))
        assert server.stop() == 0
        assert not any(key.read_text() in server.logs() for key in keys)
        for file in server.data.glob("disk*/cluster-key*"):
            file.unlink()

        server.extra = ["--cluster-key-file", keys[1]]
        assert f"has the earlier key {id_in(keys[1])}, and needs key {id_in(keys[2])}" in refusal_at_start(server)
        server.extra = ["--cluster-key-file", keys[2]]
        assert objects_in(server.start().s3(), BUCKET) == bodies
        assert read(server.s3(), "0/cold", Range="bytes=70000-140000") == bodies["0/cold"][70_000:140_001]
        visitor = server.session().client(
            "s3",
            endpoint_url=server.endpoint,
            aws_access_key_id=session["AccessKeyId"],
            aws_secret_access_key=session["SecretAccessKey"],
            aws_session_token=session["SessionToken"],
            config=Config(proxies={}),
        )
        assert read(visitor, "0/s3") == bodies["0/s3"]
        server.admin.command("cluster-key", "end-sessions")
        with refused(400, "InvalidToken"):
            read(visitor, "0/s3")


def test_the_old_key_opens_nothing_that_is_written_after_a_rotation(own_server, tmp_path):
    server = start(own_server, disks=1)
    key_file = server.disks()[0] / "cluster-key"
    old = shutil.copy(key_file, tmp_path / "old")
    before = fill(server, "before")
    server.admin.command("cluster-key", "rotate")
    fill(server, "after")
    assert server.stop() == 0
    # Only the old key is left. A replacement makes a cluster that decrypts all that this key can.
    (server.disks()[0] / "cluster-key.kept").unlink()
    shutil.copy(old, key_file)
    offline(server, "cluster-key", "replace", "--yes")
    s3 = server.start().s3()
    assert {name: read(s3, name) for name in before} == before
    for name in ("after/s3", "after/kms"):
        with refused(400, "KMS.NotFoundException"):
            read(s3, name)


def test_a_disk_that_missed_the_rotation_gets_the_new_key_and_old_backups_restore(own_server, tmp_path):
    server = start(own_server, disks=4)
    bodies = fill(server, "old")
    first, aside, backup = server.disks()[0], tmp_path / "aside", tmp_path / "backup"
    old = id_in(first / "cluster-key")
    server.admin.command("metadata", "backup", backup)
    first.rename(aside)
    first.mkdir()
    keys = server.admin.show("cluster-key", "rotate")["keys"]
    assert not list(first.iterdir()), "the key was written to a bare mount point"
    assert server.stop() == 0
    first.rmdir()
    aside.rename(first)
    assert objects_in(server.start().s3(), BUCKET) == bodies
    wait_until(lambda: {id_in(disk / "cluster-key") for disk in server.disks()} == {keys[0]["id"]}, "all have the key")

    assert server.stop() == 0
    newest = shutil.copy(first / "cluster-key", tmp_path / "newest")
    wrong = offline(server, "metadata", "restore", backup, "--replace", "--cluster-key-file", newest, check=False)
    assert wrong.returncode == 1 and f"backup mark {keys[1]['backup_mark']}" in wrong.stderr.decode()
    offline(server, "metadata", "restore", backup, "--replace")
    assert objects_in(server.start().s3(), BUCKET) == bodies
    assert states(server) == [(old, "present")]
    assert all(newest.read_text() in (disk / "cluster-key.kept").read_text() for disk in server.disks())


def test_a_rotation_of_a_key_in_the_setting_survives_a_kill_at_each_step(own_server, tmp_path):
    old = {"CAIRN_CLUSTER_KEY": "5a" * 32}
    own_server.settings = old
    server = start(own_server, disks=1)
    bodies = fill(server, "old")
    assert "--new-key-file" in server.admin.refusal("cluster-key", "rotate")
    file = tmp_path / "new"
    rotate = ["cluster-key", "rotate", "--new-key-file", file, "--wait", "0s"]
    assert "has not stored the new key" in server.admin.refusal(*rotate)
    server.admin.command("cluster-key", "cancel")
    assert [state for _, state in states(server)] == ["present"]
    assert "has not stored the new key" in server.admin.refusal(*rotate)
    other = ["cluster-key", "rotate", "--new-key-file", tmp_path / "other"]
    assert f"a rotation to key {id_in(file)} is under way" in server.admin.refusal(*other)

    new = {"CAIRN_CLUSTER_KEY": file.read_text()}
    for number, settings in enumerate((new, old, new)):
        server.kill()
        server.settings = settings
        bodies |= fill(server.start(), number)
    assert "put that key back" in server.admin.refusal("cluster-key", "cancel")
    for expected in (b"is %s now" % id_in(file).encode(), b"nothing was changed"):
        assert expected in server.admin.command(*rotate).stdout
        server.kill()
        assert [state for _, state in states(server.start())] == ["present", "earlier"]
    assert objects_in(server.s3(), BUCKET) == bodies
    assert file.read_text() not in server.logs() and not list(server.data.glob("disk*/cluster-key*"))


def test_a_server_that_is_killed_while_it_writes_the_new_key_starts_and_goes_on(own_server):
    server = start(own_server)
    bodies = fill(server, "old")
    for watched in ("cluster-key.kept", "cluster-key"):
        file = server.disks()[0] / watched
        before = file.exists() and file.read_text()
        with ThreadPoolExecutor() as pool:
            command = pool.submit(server.admin.command, "cluster-key", "rotate", check=False)
            # No pause, because the steps are only milliseconds apart.
            while not command.done() and (file.exists() and file.read_text()) == before:
                pass
            server.kill()
        bodies |= fill(server.start(), watched)
        present = server.admin.show("cluster-key", "rotate")["keys"][0]["id"]
        assert {id_in(disk / "cluster-key") for disk in server.disks()} == {present}
    assert objects_in(server.s3(), BUCKET) == bodies


def test_a_cluster_switches_only_when_every_process_has_the_key_and_replaces_a_lost_one(own_cluster, tmp_path):
    cluster = own_cluster
    cluster.storage_count = 3
    cluster.start().s3().create_bucket(Bucket=BUCKET)
    bodies = fill(cluster, "old")
    shared, own = cluster.state / "cluster-key", tmp_path / "own-key"
    second = cluster.processes("gateway")[1]
    (replicator,) = cluster.processes("replicator")
    shutil.copy(shared, own)
    configure(second, "cluster-key-file", json.dumps(str(own)))
    cluster.stop_processes([replicator])
    cluster.restart(second["name"])
    said = cluster.admin.refusal("cluster-key", "rotate", "--wait", "0s")
    assert f"{replicator['name']} (node" in said and "is stopped" in said
    cluster.admin.command("cluster-key", "cancel")
    assert id_in(shared) == id_in(own), "the key file has the present key again"
    cluster.start_processes([replicator])
    cluster.restart(second["name"])

    with load(cluster.s3(0), cluster.s3(1)):
        said = cluster.admin.refusal("cluster-key", "rotate", "--wait", "1s")
        assert f"{second['name']} (node" in said and "has not stored the new key" in said
        assert states(cluster) == [(id_in(own), "present"), (id_in(shared), "announced")]
        shutil.copy(shared, own)
        cluster.admin_of(second).command("cluster-key", "rotate")
    assert states(cluster)[0] == (id_in(own), "present")
    bodies |= fill(cluster, "new")
    assert objects_in(cluster.s3(1), BUCKET) == bodies

    own.unlink()
    wait_until(lambda: f"{second['name']} (node" in key_trouble(cluster), "the first gateway names the second")
    shutil.copy(shared, own)
    wait_until(lambda: not key_trouble(cluster), "the problem ends")

    for file in (own, shared, shared.with_suffix(".kept")):
        file.unlink()
    replace = [cairn_binary(), "admin", "cluster-key", "replace", "--cluster-key-file", shared, "--yes", "--json"]
    replace += cluster.operator_arguments()
    assert b"still runs" in run(replace, check=False).stderr and not shared.exists()
    cluster.stop_processes(cluster.processes("gateway") + cluster.processes("replicator"))
    answer = json.loads(run(replace).stdout)
    assert [(one["bucket"], one["encrypted"]) for one in answer["losses"]["buckets"]] == [("load", 4), (BUCKET, 4)]
    cluster.start_processes([cluster.processes("gateway")[0], replicator])
    sign_in_with(cluster, answer)
    assert read(cluster.s3(), "old/plain") == bodies["old/plain"]


def test_plain_objects_read_after_a_lost_key_is_replaced_and_all_after_it_turns_up(own_server, tmp_path):
    key_file, found = tmp_path / "key", tmp_path / "found"
    own_server.extra = ["--cluster-key-file", key_file]
    server = start(own_server)
    with small_server(tmp_path / "tier") as tier:
        use_tier(server, tier)
        bodies = fill(server, "old", KINDS | {"cold": COLD})
        wait_for_counts(server, "cold", versions=1)
        server.admin.command("user", "create", "ann")
        of_ann = server.admin.show("key", "create", "--user", "ann")["access_key"]
        old_root = server.s3()
        assert server.stop() == 0
        replace = ["cluster-key", "replace", "--cluster-key-file", key_file]
        right = offline(server, *replace, "--yes", check=False)
        key_file.rename(found)
        assert REPLACE in refusal_at_start(server)
        assert right.returncode == 1 and b"is not lost" in right.stderr

        listed = offline(server, *replace, "--list-objects", tmp_path / "lost", check=False, input=b"replace\n")
        assert listed.returncode == 1 and b"nothing was changed" in listed.stderr and not key_file.exists()
        for line in (f"{of_ann} (root/ann)", "photos of account root: 2 encrypted, 1 on tiers", "tiers: 1\n    cold"):
            assert line in listed.stdout.decode()
        assert (tmp_path / "lost").read_text().split() == ["photos/old/cold", "photos/old/kms", "photos/old/s3"]
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"no\nreplace\n")
        assert offline(server, *replace, check=False, stdin=terminal).returncode == 1 and not key_file.exists()
        sign_in_with(server, json.loads(offline(server, *replace, "--json", stdin=terminal).stdout))
        os.close(keyboard)
        os.close(terminal)

        s3 = server.start().s3()
        admin = AdminCli(server, Keys(server.access_key, server.secret_key))
        assert names_in(s3, BUCKET) == sorted(bodies) and read(s3, "old/plain") == bodies["old/plain"]
        with refused(403, "InvalidAccessKeyId"):
            old_root.list_buckets()
        for name in ("old/s3", "old/kms"):
            with refused(400, "KMS.NotFoundException") as caught:
                read(s3, name)
            assert "cluster key that is lost" in str(caught.value)
        tier_cli(server).call("tier", "set", "cold", "--new-key")
        with refused(500, "InternalError") as caught:
            read(s3, "old/cold")
        assert "cluster key that is lost" in str(caught.value)
        bodies |= fill(server, "new")

        assert [key["state"] for key in admin.call("cluster-key", "show")["keys"]] == ["present", "lost"]
        (tmp_path / "several").write_text("5a" * 32)
        assert admin.run("cluster-key", "add", tmp_path / "several").returncode == 1
        (tmp_path / "several").write_text(f"{'5a' * 32}\n{found.read_text()}\n")
        keys = admin.call("cluster-key", "add", tmp_path / "several")["keys"]
        assert [key["state"] for key in keys] == ["present", "earlier"]
        assert server.stop() == 0
        assert objects_in(server.start().s3(), BUCKET) == bodies
        assert old_root.list_buckets()["Buckets"]


@pytest.mark.skipif("CAIRN_PREVIOUS_BIN" not in os.environ, reason="needs the binary of release 0.2.0")
def test_an_unfinished_upgrade_refuses_a_rotation_and_a_replacement_finishes_it(own_server, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("CAIRN_BIN", os.environ["CAIRN_PREVIOUS_BIN"])
        server = start(own_server)
        bodies = fill(server, "old")
        assert server.stop() == 0
    if format_of(server.disks()[0]) >= 3:
        pytest.skip("the previous release has format 3")
    assert "needs a finished upgrade" in server.start().admin.refusal("cluster-key", "rotate")
    assert server.stop() == 0
    files = list(server.data.glob("disk*/cluster-key*"))
    assert len(files) == 3
    for file in files[1:]:
        file.unlink()
    assert b"is not lost" in offline(server, "cluster-key", "replace", "--yes", check=False).stderr
    files[0].unlink()
    assert REPLACE in refusal_at_start(server)
    done = offline(server, "cluster-key", "replace", "--yes", "--json")
    assert b"has the setting cluster-key-file" in done.stderr
    assert b"this command finishes it" in done.stderr and format_of(server.disks()[0]) == 3
    sign_in_with(server, json.loads(done.stdout))
    assert read(server.start().s3(), "old/plain") == bodies["old/plain"]


def test_a_link_outlasts_a_rotation_and_is_made_again_after_a_replacement(own_regions):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    regions.replicate(BUCKET)
    for store in (east, west):
        store.admin.command("cluster-key", "rotate")
    bodies = fill(east, "rotated")
    regions.assert_equal(BUCKET)
    assert objects_in(west.s3(), BUCKET) == bodies

    assert east.stop() == 0
    for file in east.data.glob("disk*/cluster-key*"):
        file.unlink()
    answer = json.loads(offline(east, "cluster-key", "replace", "--yes", "--json").stdout)
    assert answer["losses"]["links"] == ["west"]
    sign_in_with(east, answer)
    admin = AdminCli(east.start())
    assert b"remove it first" in admin.run("region", "invite", "--endpoint", regions.to_east.url).stderr
    admin.call("region", "remove", "west")
    west.admin.command("region", "remove", "east")
    token = administer(west, "region", "invite", "--name", "east", "--endpoint", regions.to_west.url)["token"]
    admin.call("region", "join", token, "--name", "west", "--endpoint", regions.to_east.url)
    assert [region["name"] for region in admin.call("region", "list")["regions"]] == ["west"]


def test_a_running_server_reports_its_lost_key_file_and_loses_nothing(own_server, tmp_path):
    key_file, new = tmp_path / "device/key", tmp_path / "new"
    key_file.parent.mkdir()
    own_server.extra = ["--cluster-key-file", key_file]
    server = start(own_server, disks=1)
    bodies = fill(server, "old")
    key_file.unlink()
    wait_until(lambda: "only in its memory" in key_trouble(server), "the status warns")
    assert server.admin.command("status", "--check=cluster", check=False).returncode == 1
    assert "is its device mounted" in server.admin.refusal("cluster-key", "rotate")
    assert not list(key_file.parent.iterdir())
    rotate = ["cluster-key", "rotate", "--new-key-file", new, "--wait", "0s"]
    assert "has not stored the new key" in server.admin.refusal(*rotate)
    assert "incomplete" in key_trouble(server, "notices")
    shutil.copy(new, key_file)
    server.admin.command(*rotate)
    assert not key_trouble(server) and server.stop() == 0
    assert objects_in(server.start().s3(), BUCKET) == bodies


def test_a_configured_key_file_in_a_data_directory_counts_as_one_copy(own_server):
    own_server.disk_count = 3
    own_server.extra = ["--cluster-key-file", own_server.disks()[0] / "key"]
    server = start(own_server)

    def weakest():
        may_fail = server.admin.status()["may_fail"]
        return may_fail and may_fail["disks"]["without_loss"]["part"]

    wait_until(lambda: weakest() == "cluster_key", "the status counts the key")
    assert server.admin.status()["disks_may_fail"] == 0
    for disk in server.disks()[1:]:
        shutil.copy(server.disks()[0] / "key", disk / "cluster-key")
    wait_until(lambda: server.admin.status()["disks_may_fail"] == 2, "the remedy works")


def test_a_rotation_after_a_restore_stores_the_key_that_the_backup_did_not_know(own_server, tmp_path):
    key_file, backup = tmp_path / "key", tmp_path / "backup"
    own_server.extra = ["--cluster-key-file", key_file]
    server = start(own_server, disks=1)
    first = id_in(key_file)
    bodies = fill(server, "old")
    server.admin.command("metadata", "backup", backup)
    server.admin.command("cluster-key", "rotate")
    second = id_in(key_file)
    assert server.stop() == 0
    offline(server, "metadata", "restore", backup, "--replace", "--cluster-key-file", key_file)
    assert "restored metadata uses" in key_trouble(server.start(), "notices")
    # The restore may be a rehearsal beside the original, which reads the same file.
    assert states(server) == [(first, "present")] and id_in(key_file) == second
    server.admin.command("cluster-key", "rotate")
    assert server.stop() == 0
    key_file.with_suffix(".kept").unlink()
    assert states(server.start()) == [(id_in(key_file), "present"), (second, "earlier"), (first, "earlier")]
    assert objects_in(server.s3(), BUCKET) == bodies and not key_trouble(server, "notices")
