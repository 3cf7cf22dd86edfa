"""A manifest must never stand for less, for more or for other bytes than its writer could see."""

import base64
import socket
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta

import pytest

from harness.bucket_logs import flush, lines_in, logged_in_new_target
from harness.dialects import dialect_server
from harness.errors import refused
from harness.files import pattern
from harness.identity import allow, deny
from harness.inventory import allow_reports, put_inventory, wait_for_report
from harness.lifecycle import PAST, keys_of, rule, set_rules, set_versioning, walk
from harness.migration import Migrate
from harness.oci import bucket_path, oci_caller
from harness.oss_clients import oss_bucket
from harness.remote_route import replicate, with_write_back
from harness.replication import create_versioned
from harness.replication import rule as replication_rule
from harness.replication import set_rules as set_replication
from harness.swift import md5, sign_in
from harness.tiers import add_tier, tier_cli, wait_for_counts
from harness.waiting import wait_until
from harness.webhook import Webhook, notify, queue

SEGMENTS = [pattern(size, size) for size in (200_000, 150_000, 140_000)]
WHOLE = b"".join(SEGMENTS)
KINDS = ("dynamic", "static")
MANIFEST = "multipart-manifest"
LOCK = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
each_kind = pytest.mark.parametrize("kind", KINDS)


def write_manifest(swift, kind, path, holder):
    if kind == "dynamic":
        return swift.put_dynamic(path, f"{holder}/part/")
    return swift.put_static(path, [f"{holder}/part/{number}" for number in range(len(SEGMENTS))])


def write_segments(swift, holder):
    for number, body in enumerate(SEGMENTS):
        swift.store(f"{holder}/part/{number}", body)
    return holder


def write_both(swift, container, holder):
    """Writes the objects `dynamic` and `static` over the same segments."""
    write_segments(swift, holder)
    for kind in KINDS:
        write_manifest(swift, kind, f"{container}/{kind}", holder).expect(201)


def read(s3, bucket, key):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


def message_of(caught):
    return caught.value.response["Error"]["Message"]


@pytest.fixture
def holder(swift):
    return swift.new_container()


@pytest.fixture
def bucket(swift, holder):
    container = swift.new_container()
    write_both(swift, container, holder)
    return container


@pytest.fixture(scope="module")
def two_servers(tmp_path_factory):
    flags, directory = ("--outbound-allow", "127.0.0.1"), tmp_path_factory.mktemp("guarded")
    with dialect_server(directory / "one", *flags) as one, dialect_server(directory / "two", *flags) as two:
        yield one, two


@pytest.mark.parametrize("lost", ["one segment", "the bucket"])
def test_a_dynamic_object_that_has_lost_segments_is_not_read(tenant, swift, bucket, holder, lost):
    s3, path = tenant.s3, f"{bucket}/dynamic"
    swift.delete(f"{holder}/part/2").expect(204)
    if lost == "the bucket":
        for gone in (f"{holder}/part/0", f"{holder}/part/1", holder):
            swift.delete(gone).expect(204)
    swift.post(path, {"X-Object-Meta-Colour": "red"}).expect(202)
    assert b"PUT the manifest again" in swift.get(path).expect(409).body
    swift.put(f"{bucket}/copy", headers={"X-Copy-From": path}).expect(409)
    with refused(409, "InvalidSegment"):
        read(s3, bucket, "dynamic")
    with refused(409):
        s3.head_object(Bucket=bucket, Key="dynamic")
    assert swift.head(path).expect(200).header("Content-Length") == str(len(WHOLE))
    assert s3.list_objects_v2(Bucket=bucket)["Contents"][0]["Size"] == len(WHOLE)
    if lost == "one segment":
        write_manifest(swift, "dynamic", path, holder).expect(201)
        assert swift.read(path) == b"".join(SEGMENTS[:2])


def test_a_manifest_under_its_own_prefix_does_not_count_the_object_that_it_replaces(swift, holder):
    swift.store(f"{holder}/big", bytes(100))
    swift.store(f"{holder}/big/1", b"b")
    swift.put(f"{holder}/big", b"a", {"X-Object-Manifest": f"{holder}/big"}).expect(201)
    assert swift.read(f"{holder}/big") == b"ab"
    swift.delete(f"{holder}/big/1").expect(204)
    swift.get(f"{holder}/big").expect(409)


def test_a_replica_uses_the_segments_in_its_own_bucket(tenant, swift):
    s3, source = tenant.s3, swift.new_container()
    set_versioning(s3, source)
    replicas = create_versioned(s3, f"{source}-replicas")
    set_replication(s3, source, replication_rule(replicas))
    write_both(swift, source, source)
    wait_until(lambda: len(swift.names(replicas)) == 5, "the replicas have arrived")
    assert swift.head(f"{replicas}/dynamic").header("X-Object-Manifest") == f"{replicas}/part/"
    shown = swift.get(f"{replicas}/static", **{MANIFEST: "get"}).expect(200)
    assert [entry["name"] for entry in shown.json()] == [f"/{replicas}/part/{number}" for number in range(3)]
    assert shown.header("ETag") == md5(shown.body)
    assert [read(s3, replicas, kind) for kind in KINDS] == [WHOLE, WHOLE]
    version = shown.header("X-Object-Version-Id")
    swift.delete(f"{replicas}/static", **{MANIFEST: "delete", "version-id": version}).expect(200)
    assert (swift.names(replicas), read(s3, source, "static")) == (["dynamic"], WHOLE)
    swift.get(f"{replicas}/dynamic").expect(409)


def test_a_restore_under_another_name_reads_no_bytes_of_the_original(two_servers):
    store, remote = two_servers
    swift, migrate = sign_in(store), Migrate(store)
    bucket = swift.new_container()
    set_versioning(store.s3(), bucket)
    route = replicate(migrate, bucket, remote)
    write_both(swift, bucket, bucket)
    route.wait()
    restored = migrate.start(remote, route.copy)
    restored.finish()
    swift.store(f"{bucket}/part/0", bytes(len(SEGMENTS[0])))
    assert [swift.read(f"{restored.bucket}/{kind}") for kind in KINDS] == [WHOLE, WHOLE]
    swift.delete(f"{restored.bucket}/part/1").expect(204)
    swift.get(f"{restored.bucket}/dynamic").expect(409)


@each_kind
def test_a_writer_must_not_be_denied_the_segments_of_the_replica(dialects, tenant, swift, kind):
    s3, source = tenant.s3, write_segments(swift, swift.new_container())
    set_versioning(s3, source)
    replicas = create_versioned(s3, f"{source}-replicas")
    set_replication(s3, source, replication_rule(replicas))
    writer = sign_in(dialects, tenant.user("writer", allow("s3:*")))
    write_manifest(writer, kind, f"{source}/upload", source).expect(201)
    denied = tenant.user("denied", allow("s3:*"), deny("s3:GetObject", f"arn:aws:s3:::{replicas}/part/1"))
    write_manifest(sign_in(dialects, denied), kind, f"{source}/upload", source).expect(403)


@each_kind
def test_a_manifest_cannot_be_locked(tenant, swift, bucket, kind):
    s3, at = tenant.s3, {"Bucket": bucket, "Key": kind}
    set_versioning(s3, bucket)
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=LOCK)
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": datetime.now(UTC) + timedelta(days=1)}
    with refused(400, "InvalidRequest") as caught:
        s3.put_object_retention(**at, Retention=retention)
    assert "segments" in message_of(caught)
    with refused(400, "InvalidRequest"):
        s3.put_object_legal_hold(**at, LegalHold={"Status": "ON"})
    swift.post(f"{bucket}/{kind}", {"X-Object-Meta-Colour": "red"}).expect(400)
    assert "ObjectLockMode" not in s3.head_object(**at)


def test_a_replica_of_a_manifest_claims_no_default_retention(tenant, swift):
    s3, source = tenant.s3, swift.new_container()
    set_versioning(s3, source)
    replicas = create_versioned(s3, f"{source}-replicas")
    s3.put_object_lock_configuration(Bucket=replicas, ObjectLockConfiguration=LOCK)
    set_replication(s3, source, replication_rule(replicas))
    write_both(swift, source, source)
    wait_until(lambda: len(swift.names(replicas)) == 5, "the replicas have arrived")
    modes = [s3.head_object(Bucket=replicas, Key=key).get("ObjectLockMode") for key in (*KINDS, "part/0")]
    assert modes == [None, None, "GOVERNANCE"]


def test_a_restored_manifest_claims_no_lock_of_its_backup(two_servers):
    store, remote = two_servers
    swift, migrate = sign_in(store), Migrate(store)
    bucket = swift.new_container()
    set_versioning(store.s3(), bucket)
    route = replicate(migrate, bucket, remote)
    remote.s3().put_object_lock_configuration(
        Bucket=route.copy, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"}
    )
    write_both(swift, bucket, bucket)
    route.wait()
    for key in ("static", "part/0"):
        remote.s3().put_object_legal_hold(Bucket=route.copy, Key=key, LegalHold={"Status": "ON"})
    restored = migrate.start(remote, route.copy)
    restored.finish()
    heads = [store.s3().head_object(Bucket=restored.bucket, Key=key) for key in ("static", "part/0")]
    assert [head.get("ObjectLockLegalHoldStatus") == "ON" for head in heads] == [False, True]


def test_a_size_filter_sees_the_joined_size_or_does_not_apply(dialects, tenant, swift, bucket):
    s3 = tenant.s3
    swift.store(f"{bucket}/tiny")
    set_rules(s3, bucket, rule("small", {"ObjectSizeLessThan": 1024}, Expiration={"Date": PAST}))
    assert [s3.head_object(Bucket=bucket, Key=kind).get("Expiration") for kind in KINDS] == [None, None]
    walk(dialects)
    assert keys_of(s3, bucket) == list(KINDS)
    set_rules(s3, bucket, rule("large", {"ObjectSizeGreaterThan": 100_000}, Expiration={"Date": PAST}))
    walk(dialects)
    assert keys_of(s3, bucket) == ["dynamic"]


def test_events_and_inventories_show_the_joined_size(two_servers):
    store = two_servers[0]
    swift, s3 = sign_in(store), store.s3()
    bucket, reports = swift.new_container(), swift.new_container()
    with Webhook() as webhook:
        notify(s3, bucket, queue(webhook.add_to(store).arn, "ObjectCreated:*"))
        write_both(swift, bucket, swift.new_container())
        assert [record["s3"]["object"]["size"] for record in webhook.records(2)] == [len(WHOLE)] * 2
    allow_reports(s3, reports, bucket)
    put_inventory(s3, bucket, "sizes", reports, OptionalFields=["Size"])
    walk(store)
    assert [row["Size"] for row in wait_for_report(s3, reports, bucket).rows()] == [str(len(WHOLE))] * 2


def test_a_bucket_that_writes_back_takes_no_manifest(two_servers):
    store, source = two_servers
    swift = sign_in(store)
    holder = write_segments(swift, swift.new_container())
    bucket = create_versioned(source.s3(), f"{holder}-live")
    migration, _ = with_write_back(Migrate(store), source, bucket)
    migration.wait()
    for kind in KINDS:
        assert b"writes back" in write_manifest(swift, kind, f"{bucket}/{kind}", holder).expect(400).body


@each_kind
def test_a_manifest_in_between_does_not_hide_denied_segments(dialects, tenant, swift, bucket, holder, kind):
    keys = tenant.user("writer", allow("s3:*"), deny("s3:GetObject", f"arn:aws:s3:::{holder}/part/2"))
    writer = sign_in(dialects, keys)
    swift.put_static(f"{bucket}/outer", [f"{bucket}/{kind}"]).expect(201)
    oss_bucket(dialects, bucket, tenant.account).put_symlink(kind, "link")
    for name in (kind, "outer", "link"):
        writer.put_static(f"{bucket}/upload", [f"{bucket}/{name}"]).expect(403)
    for name in (kind, "outer"):
        with pytest.raises(Exception, match="AccessDenied"):
            oss_bucket(dialects, bucket, keys).put_symlink(name, "upload")
    for name in ("outer", "link"):
        with refused(403, "AccessDenied"):
            keys.client(dialects).rename_object(Bucket=bucket, Key="upload", RenameSource=name)
    assert "upload" not in swift.names(bucket)


def test_a_dynamic_object_follows_no_static_manifest_under_its_prefix(swift, bucket):
    swift.put_dynamic(f"{bucket}/upload", f"{bucket}/static").expect(201)
    assert b"static large object" in swift.get(f"{bucket}/upload").expect(409).body
    swift.head(f"{bucket}/upload").expect(200)


def test_stalled_readers_of_inline_data_count_against_the_memory_for_lists(two_servers):
    swift = sign_in(two_servers[1])
    container, data = swift.new_container({"X-Container-Read": ".r:*"}), pattern(6_000_000, 1)
    swift.store(f"{container}/first", b"x")
    swift.put_static(f"{container}/large", [f"{container}/first", {"data": base64.b64encode(data).decode()}]).expect(
        201
    )
    assert swift.read(f"{container}/large") == b"x" + data
    statuses = []
    with ExitStack() as stack:
        while len(statuses) < 14 and b"503" not in statuses:
            reader = stack.enter_context(socket.socket())
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            host, port = swift.port.host.split(":")
            reader.connect((host, int(port)))
            reader.sendall(swift.port.request("GET", swift.path_of(f"{container}/large"), b"", {}, {}).to_bytes())
            statuses.append(reader.recv(12)[9:])
    assert (statuses[0], statuses[-1]) == (b"200", b"503")


def test_a_large_object_does_not_show_the_encryption_of_its_manifest(tenant, swift, holder):
    s3, bucket = tenant.s3, swift.new_container()
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})
    write_both(swift, bucket, holder)
    assert [s3.head_object(Bucket=bucket, Key=kind).get("ServerSideEncryption") for kind in KINDS] == [None, None]


def test_archived_segments_are_named_and_their_manifest_stays(two_servers):
    store, remote = two_servers
    swift, s3 = sign_in(store), store.s3()
    add_tier(store, "cold", remote.endpoint, sign_in(remote).new_container(), "--archive")
    tier_cli(store).run("class", "set", "GLACIER", "--tier", "cold").check_returncode()
    bucket = swift.new_container()
    write_both(swift, bucket, bucket)
    set_rules(
        s3, bucket, rule("cold", {"ObjectSizeGreaterThan": 0}, Transitions=[{"Date": PAST, "StorageClass": "GLACIER"}])
    )
    wait_for_counts(store, "cold", versions=3)
    for kind in KINDS:
        assert "StorageClass" not in s3.head_object(Bucket=bucket, Key=kind)
        with refused(403, "InvalidObjectState") as caught:
            read(s3, bucket, kind)
        assert f"/{bucket}/part/0" in message_of(caught)
        with refused(403, "InvalidObjectState") as caught:
            s3.restore_object(Bucket=bucket, Key=kind, RestoreRequest={"Days": 1})
        assert f"/{bucket}/part/" in message_of(caught)


@each_kind
def test_the_class_of_a_manifest_alone_cannot_be_changed(dialects, tenant, bucket, kind):
    oci = oci_caller(dialects, tenant.account)
    action = f"{bucket_path(oci.namespace(), bucket)}/actions/updateObjectStorageTier"
    assert b"segments" in oci.call("POST", action, {"objectName": kind, "storageTier": "Archive"}).expect(400).body


def test_ranges_may_overlap_only_twice(swift, holder):
    swift.store(f"{holder}/file", bytes(100))
    swift.get(f"{holder}/file", {"Range": "bytes=0-9,5-19,15-29,30-39"}).expect(206)
    swift.get(f"{holder}/file", {"Range": "bytes=0-,0-,0-"}).expect(416)


@each_kind
def test_a_refused_segment_is_in_the_access_log_of_its_bucket(two_servers, kind):
    store = two_servers[0]
    swift = sign_in(store)
    bucket, holder = swift.new_container({"X-Container-Read": ".r:*"}), swift.new_container()
    write_both(swift, bucket, holder)
    target = logged_in_new_target(store, holder)

    def refusals():
        swift.anonymous().get(f"{bucket}/{kind}").expect(401)
        flush(store, holder)
        return [line.key for line in lines_in(store.s3(), target) if line.status == "403"]

    assert wait_until(refusals, "the refusal is logged", 10)[0].startswith("part")


@each_kind
def test_a_copy_onto_itself_that_rewrites_stores_the_joined_bytes(tenant, swift, bucket, holder, kind):
    tenant.s3.copy_object(Bucket=bucket, Key=kind, CopySource=f"{bucket}/{kind}", MetadataDirective="REPLACE")
    swift.delete(f"{holder}/part/0").expect(204)
    got = swift.get(f"{bucket}/{kind}").expect(200)
    assert (got.body, got.header("ETag")) == (WHOLE, md5(WHOLE))
