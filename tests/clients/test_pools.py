"""Storage classes with their own disks and geometry. The tests look into the disks' files for the bytes."""

import http.client
import os
import shutil
from contextlib import closing
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness import forms, manual
from harness.devices import Device
from harness.files import read_live_files
from harness.processes import cairn_binary, root_environment, run
from harness.regions import wait_for_object
from harness.waiting import wait_until

MIB = 1024 * 1024
BUCKET = "pools"
IA = {"StorageClass": "STANDARD_IA"}
HOT, COLD = {1, 2, 3, 4, 5, 6}, {7, 8, 9, 10}


def new_body(size=MIB // 4):
    """Returns a body that repeats 16 random bytes, so that each data fragment can be recognised in a file."""
    return os.urandom(16) * (size // 16)


def at(key):
    return {"Bucket": BUCKET, "Key": key}


def put(store, key, size=MIB // 4, **options):
    body = new_body(size)
    store.s3().put_object(**at(key), Body=body, **options)
    return body


def read(store, key, **options):
    return store.s3().get_object(**at(key), **options)["Body"].read()


def holders(store, body):
    """Returns the numbers of the disks whose files contain data of `body`."""
    disks = {disk["disk"]: disk["directory"] for disk in store.admin.status()["disks"] if disk["state"] == "active"}
    files = ((number, data) for number, folder in disks.items() for _, data in read_live_files(folder, "segments/*"))
    found = {number for number, data in files if body[:64] in data}
    assert found
    return found


def live_bytes(store, disks=None):
    return sum(disk["live_bytes"] for disk in store.admin.status()["disks"] if disks is None or disk["disk"] in disks)


def wait_for_bytes(store, disks, expected):
    def has_them():
        store.admin.command("collect")
        return live_bytes(store, disks) == pytest.approx(expected, rel=0.01)

    wait_until(has_them, f"disks {disks} hold {expected} bytes", 120)


def class_line(store):
    return next(line for line in store.admin.show("class", "list")["classes"] if line["class"] == "STANDARD_IA")


def start(server, disks=10):
    server.disk_count = disks
    server.start().s3().create_bucket(Bucket=BUCKET)
    return server


def make_cold_pool(server):
    manual.run("Make a cold pool", environment=manual.shell_of(server))
    return server


def directory_of(server, number):
    return next(Path(disk["directory"]) for disk in server.admin.status()["disks"] if disk["disk"] == number)


def upload_in_parts(s3, key, parts, **options):
    upload = {**at(key), "UploadId": s3.create_multipart_upload(**at(key), **options)["UploadId"]}
    listed = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
        for number, part in enumerate(parts, 1)
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": listed})


def move_everything_by_rule(server):
    rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Date": "2020-01-01T00:00:00Z", **IA}]}
    server.s3().put_bucket_lifecycle_configuration(Bucket=BUCKET, LifecycleConfiguration={"Rules": [rule]})
    server.admin.command("job", "run", "walk")

    def classes():
        return {entry["StorageClass"] for entry in server.s3().list_objects_v2(Bucket=BUCKET)["Contents"]}

    wait_until(lambda: classes() == {"STANDARD_IA"}, "all objects have the new class")


def test_every_kind_of_write_goes_to_the_pool_of_its_class(own_server):
    server = make_cold_pool(start(own_server))
    s3 = server.s3()
    hot, cold = put(server, "hot", 3 * MIB), put(server, "cold", 3 * MIB, **IA)
    assert holders(server, hot) <= HOT and holders(server, cold) <= COLD
    wait_for_bytes(server, HOT, 4.5 * MIB)
    wait_for_bytes(server, COLD, 4 * MIB)
    line = class_line(server)
    assert (line["bytes"], line["geometry"], line["overhead"]) == (3 * MIB, "3+1", pytest.approx(4 / 3))

    more = put(server, "cold", WriteOffsetBytes=len(cold))
    upload_in_parts(s3, "parts", [more], **IA)
    s3.copy_object(**at("copy"), CopySource=at("parts"), **IA)
    upload = s3.create_multipart_upload(**at("open"), **IA)["UploadId"]
    s3.upload_part_copy(**at("open"), UploadId=upload, PartNumber=1, CopySource=at("parts"))
    fields = forms.signed(server, BUCKET, [("key", "form"), ("x-amz-storage-class", "STANDARD_IA")])
    with closing(http.client.HTTPConnection(server.host)) as connection:
        headers = {"Content-Type": f"multipart/form-data; boundary={forms.BOUNDARY}"}
        connection.request("POST", f"/{BUCKET}", forms.body_of(fields, more), headers)
        assert connection.getresponse().status == 204
    assert holders(server, more) <= COLD

    s3.copy_object(**at("hot"), CopySource=at("hot"), **IA)
    assert holders(server, hot) & COLD
    assert (read(server, "hot"), read(server, "cold")) == (hot, cold + more)

    before = class_line(server), [pool["disks"] for pool in server.admin.status()["pools"]]
    for command, reason in [
        ("class set STANDARD_IA --geometry 8+4 --disks hdd", "needs 12 disks with the label hdd, and has only 4"),
        ("class set STANDARD_IA --disks hhd", "no active disks with the label hhd"),
        ("class set STANDARD_IA --geometry 8-4", "is not a geometry"),
        ("class set STANDARD_IA --tier nowhere", "there is no tier"),
        ("class set STANDARD_IA --tier nowhere --disks hdd", "either on a tier or in a pool"),
        ("class set STANDARD_IA", "nothing to set"),
        ("class set COLD --disks hdd", "is not a storage class"),
        ("disk label hdd 6", "pass --narrower to change to 2+2"),
        ("disk label 5 6", "is not a label"),
        ("disk unlabel 7 --narrower", "STANDARD_IA in 3+1 needs 4"),
        ("disk drain 7 --narrower", "STANDARD_IA in 3+1 needs 4"),
        ("disk drain 6", "STANDARD in 4+2 needs 6"),
    ]:
        assert reason in server.admin.refusal(*command.split())
    assert before == (class_line(server), [sorted(HOT), sorted(COLD)])
    assert b"1MiB" in server.admin.command("class", "set", "STANDARD_IA", "--smallest-object", "1MiB").stdout
    assert b"1MiB" in server.admin.command("class", "list").stdout
    assert class_line(server) == {**before[0], "smallest_object": MIB}


@pytest.mark.faults
def test_stored_data_follows_labels_and_mappings(own_server):
    server = start(own_server)
    bodies = {f"hot-{number}": put(server, f"hot-{number}") for number in range(8)}
    assert live_bytes(server, COLD) > 0
    make_cold_pool(server)
    wait_for_bytes(server, HOT, 3 * MIB)
    wait_for_bytes(server, COLD, 0)
    bodies["cold"] = put(server, "cold", 3 * MIB, **IA)

    server.admin.command("class", "set", "STANDARD_IA", "--geometry", "2+2", "--disks", "hdd")
    wait_for_bytes(server, COLD, 6 * MIB)
    manual.run("Change or undo a mapping", environment=manual.shell_of(server))
    wait_for_bytes(server, None, 7.5 * MIB)
    assert class_line(server)["blobs_to_move"] == 0 and server.admin.status()["pools"] == []
    assert all(read(server, key) == body for key, body in bodies.items())


@pytest.mark.faults
def test_the_default_pool_narrows_to_give_disks_away(own_server):
    server = start(own_server, 6)
    body = put(server, "key", MIB)
    server.admin.command("disk", "label", "hdd", "5", "6", "--narrower")
    assert holders(server, put(server, "new", MIB)) <= {1, 2, 3, 4}
    wait_for_bytes(server, {5, 6}, 0)
    wait_until(lambda: not any(disk["foreign_places"] for disk in server.admin.show("disk", "list")), "the moves end")
    wait_until(lambda: server.admin.command("status", "--check=cluster", check=False).returncode == 0, "all is well")
    assert read(server, "key") == body


@pytest.mark.faults
def test_the_status_names_a_pool_that_depends_on_one_disk(own_server):
    admin = start(own_server, 5).admin
    admin.command("disk", "label", "hdd", "4", "5", "--narrower")
    admin.command("class", "set", "STANDARD_IA", "--disks", "hdd")
    assert b"can lose objects" not in admin.command("status").stdout
    admin.command("disk", "unlabel", "5", "--narrower")
    warning = b"the pool of STANDARD_IA (1+0 across disks) can lose objects"
    wait_until(lambda: warning in admin.command("status").stdout, "the status warns", 10)


@pytest.mark.faults
def test_a_replaced_disk_inherits_its_label_and_the_pool_heals_by_itself(own_server):
    server = make_cold_pool(start(own_server))
    body = put(server, "cold", 3 * MIB, **IA)

    def lose(number):
        directory = directory_of(server, number)
        assert server.stop() == 0
        shutil.rmtree(directory)
        server.launch()
        wait_until(server.admin.serving, "the server serves")

    lose(10)
    wait_until(lambda: "(label hdd)" in str(server.admin.status()["obstacles"]), "the pool asks for a disk")
    new = server.admin.show("disk", "replace", "10")["disk"]
    wait_for_bytes(server, {new}, MIB)
    wait_until(lambda: server.admin.status()["degraded_blobs"] == 0, "the blob has full redundancy")
    assert server.admin.status()["pools"][1]["disks"] == [7, 8, 9, new]
    assert live_bytes(server, HOT) == 0
    lose(9)
    assert read(server, "cold") == body


@pytest.mark.faults
def test_a_full_pool_refuses_its_writes_and_does_not_spill(own_server, tmp_path):
    server = start(own_server, 3)
    with closing(Device(tmp_path / "small", "tmpfs", 512 * MIB)) as device:
        node, added = str(server.admin.status()["disks"][0]["node"]), []
        for name in "ab":
            (device.path / name).mkdir()
            added.append(str(server.admin.show("disk", "add", node, str(device.path / name))["disk"]))
        server.admin.command("disk", "label", "hdd", *added, "--narrower")
        server.admin.command("class", "set", "STANDARD_IA", "--disks", "hdd")
        body = put(server, "cold", **IA)
        with device.filled():
            with pytest.raises(ClientError) as refused:
                for number in range(100):
                    put(server, f"more-{number}", 4 * MIB, **IA)
            assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
            assert live_bytes(server, {1, 2, 3}) == 0
            wait_until(lambda: b"takes no writes" in server.admin.command("status").stdout, "the status says so")
            assert server.admin.health("cluster")[0] == 200
            assert put(server, "hot") == read(server, "hot") and read(server, "cold") == body
        server.stop()


@pytest.mark.faults
def test_a_rule_moves_the_bytes_and_keeps_everything_else(own_server):
    server = make_cold_pool(start(own_server))
    s3, secret = server.s3(), {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
    # The manifest of this object is too long for one look-up.
    size = 192 * 1024
    appended = b"".join(put(server, "appended", size, WriteOffsetBytes=number * size) for number in range(32))
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    parts = [new_body(5 * MIB), new_body(MIB)]
    upload_in_parts(s3, "parts", parts, Tagging="kept=yes")
    sealed = put(server, "sealed", 3 * MIB, **secret)

    def facts():
        answer = s3.get_object(**at("parts"), PartNumber=2)
        assert answer["Body"].read() == parts[1]
        return [answer[name] for name in ("ETag", "LastModified", "VersionId", "PartsCount", "TagCount")]

    before = facts()
    move_everything_by_rule(server)
    wait_for_bytes(server, HOT, 0)
    wait_for_bytes(server, COLD, 20 * MIB)
    assert facts() == before
    assert (read(server, "sealed", **secret), read(server, "appended")) == (sealed, appended)


@pytest.mark.faults
def test_a_colder_class_without_a_mapping_leaves_the_bytes_in_their_pool(own_server):
    server = make_cold_pool(start(own_server))
    body = put(server, "key", **IA)
    rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Date": "2020-01-01", "StorageClass": "GLACIER"}]}
    server.s3().put_bucket_lifecycle_configuration(Bucket=BUCKET, LifecycleConfiguration={"Rules": [rule]})
    server.admin.command("job", "run", "walk", "--wait")
    assert server.s3().head_object(**at("key"))["StorageClass"] == "GLACIER"
    assert holders(server, body) <= COLD


@pytest.mark.faults
def test_a_backup_from_before_the_pool_finds_the_moved_objects(own_server, tmp_path):
    server = start(own_server)
    body = put(server, "key", 3 * MIB)
    server.admin.command("metadata", "backup", tmp_path / "backup")
    move_everything_by_rule(make_cold_pool(server))
    wait_for_bytes(server, HOT, 0)
    assert server.stop() == 0
    restore = ["admin", "metadata", "restore", tmp_path / "backup", "--replace"]
    run([cairn_binary(), *restore, "--data", f"{server.data}/disk{{1...10}}"], root_environment())
    server.launch()
    wait_until(server.admin.serving, "the server serves")
    assert "finish-restore" in server.admin.refusal("class", "set", "STANDARD_IA", "--geometry", "3+1")
    server.admin.command("metadata", "finish-restore")
    assert read(server, "key") == body and server.admin.status()["pools"] == []
    assert holders(server, put(make_cold_pool(server), "new", **IA)) <= COLD


@pytest.mark.faults
def test_every_gateway_knows_a_mapping_when_the_command_returns(own_cluster):
    cluster = own_cluster.start()
    cluster.s3().create_bucket(Bucket=BUCKET)
    assert cluster.admin.show("class", "set", "STANDARD_IA", "--geometry", "5+1")["across"] == "nodes"
    for gateway in (1, 0):
        cluster.s3(gateway).put_object(**at(str(gateway)), Body=new_body(5 * MIB), **IA)
    wait_for_bytes(cluster, None, 12 * MIB)


@pytest.mark.faults
def test_replicas_arrive_in_the_pool_of_their_class(own_regions):
    east, west = own_regions.east, own_regions.west
    own_regions.link().replicate(BUCKET)
    assert west.stop() == 0
    west.disk_count = 10
    make_cold_pool(west.start())
    body = put(east, "whole", **IA)
    upload_in_parts(east.s3(), "parts", [body * 20, body], **IA)
    for key in ("whole", "parts"):
        wait_for_object(west.s3(), **at(key))
    assert holders(west, body) <= COLD
