"""Static and dynamic large objects, read through Swift, S3 and OSS."""

from contextlib import suppress
from http.client import IncompleteRead

import pytest

from harness.bucket_policies import set_policy, statement
from harness.errors import refused, status_of
from harness.files import pattern
from harness.identity import allow, deny
from harness.lifecycle import set_versioning
from harness.oss_clients import oss_bucket
from harness.raw_http import send
from harness.replication import create_versioned, rule, set_rules
from harness.signing import plain
from harness.swift import etag_of_segments, md5, sign_in
from harness.waiting import wait_until

SEGMENTS = [pattern(size, size) for size in (70_000, 10, 40_000)]
WHOLE = b"".join(SEGMENTS)
MANIFEST = "multipart-manifest"


class Large:
    """The object `large`, whose segments are in a second container."""

    def __init__(self, swift, kind):
        self.kind, self.container = kind, swift.new_container()
        self.path, self.at = f"{self.container}/large", {"Bucket": self.container, "Key": "large"}
        self.holder = swift.new_container()
        self.segments = [f"{self.holder}/part/{number}" for number in range(len(SEGMENTS))]
        for path, body in zip(self.segments, SEGMENTS, strict=True):
            swift.store(path, body)
        self.write(swift, self.path).expect(201)

    def write(self, swift, path):
        headers = {"Content-Type": "video/mp4", "X-Object-Meta-Colour": "red"}
        if self.kind == "static":
            return swift.put_static(path, self.segments, headers)
        return swift.put_dynamic(path, f"{self.holder}/part/", headers)


@pytest.fixture(params=["static", "dynamic"])
def large(request, swift):
    return Large(swift, request.param)


@pytest.fixture
def static(swift):
    return Large(swift, "static")


def assert_fails(read, *statuses):
    """A read that has begun can only break its connection before the announced length."""
    with suppress(IncompleteRead, ConnectionResetError):
        answer = read()
        assert answer.status in statuses, f"{answer.status} with {len(answer.body)} bytes"


def read_through_s3(store, keys, path):
    return send(
        store.address,
        store.signer(access_key=keys.access_key, secret_key=keys.secret_key).sign(plain("GET", f"/{path}", store.host)),
    )


def test_swift_joins_the_segments(swift, large):
    for answer in (swift.head(large.path), got := swift.get(large.path)):
        assert (answer.header("ETag"), answer.header("Content-Length")) == (
            etag_of_segments(*SEGMENTS),
            str(len(WHOLE)),
        )
        assert (answer.header("Content-Type"), answer.header("X-Object-Meta-Colour")) == ("video/mp4", "red")
        marks = (answer.header("X-Static-Large-Object"), answer.header("X-Object-Manifest"))
        assert marks == (("True", None) if large.kind == "static" else (None, f"{large.holder}/part/"))
    assert got.body == WHOLE
    assert swift.get(large.path, {"Range": "bytes=69995-70015"}).expect(206).body == WHOLE[69_995:70_016]
    swift.get(large.path, {"If-None-Match": got.header("ETag")}).expect(304)
    swift.get(large.path, {"If-Match": got.header("ETag")}).expect(200)
    assert swift.listing(large.container)[0]["bytes"] == (len(WHOLE) if large.kind == "static" else 0)


def test_s3_and_oss_join_the_segments(dialects, tenant, large):
    s3, oss = tenant.s3, oss_bucket(dialects, large.container, tenant.account)
    got = s3.get_object(**large.at)
    assert (got["Body"].read(), got["ContentType"], got["Metadata"]) == (WHOLE, "video/mp4", {"colour": "red"})
    assert s3.get_object(**large.at, Range="bytes=69995-70015")["Body"].read() == WHOLE[69_995:70_016]
    [listed] = s3.list_objects_v2(Bucket=large.container)["Contents"]
    assert (listed["Size"], listed["ETag"]) == (len(WHOLE), got["ETag"])
    assert oss.get_object("large").read() == WHOLE
    assert oss.get_object("large", byte_range=(69_995, 70_015)).read() == WHOLE[69_995:70_016]
    assert [entry.size for entry in oss.list_objects().object_list] == [len(WHOLE)]


def test_a_copy_has_bytes_of_its_own(dialects, tenant, swift, large):
    s3, bucket = tenant.s3, large.container
    s3.copy_object(Bucket=bucket, Key="by-s3", CopySource=large.at)
    oss_bucket(dialects, bucket, tenant.account).copy_object(bucket, "large", "by-oss")
    swift.put(f"{bucket}/by-swift", headers={"X-Copy-From": large.path}).expect(201)
    at = {"Bucket": bucket, "Key": "by-part"}
    at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    part = s3.upload_part_copy(**at, PartNumber=1, CopySource=large.at, CopySourceRange="bytes=5-70020")
    s3.complete_multipart_upload(
        **at, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]}
    )
    assert swift.bulk_delete(large.segments)["Number Deleted"] == len(SEGMENTS)
    for key in ("by-s3", "by-oss", "by-swift"):
        got = swift.get(f"{bucket}/{key}").expect(200)
        assert (got.body, got.header("ETag")) == (WHOLE, md5(WHOLE)), key
    assert swift.read(f"{bucket}/by-part") == WHOLE[5:70_021]


def test_a_post_keeps_the_manifest(swift, large):
    kept = {"X-Object-Manifest": f"{large.holder}/part/"} if large.kind == "dynamic" else {}
    swift.post(large.path, {"X-Object-Meta-Mtime": "1", **kept}).expect(202)
    got = swift.get(large.path)
    assert (got.body, got.header("ETag")) == (WHOLE, etag_of_segments(*SEGMENTS))
    assert got.with_prefix("x-object-meta-") == {"mtime": "1"}


def test_a_reader_needs_the_right_on_each_segment(dialects, tenant, large):
    for number in (0, 2):
        keys = tenant.user(
            f"reader{number}", allow("s3:*"), deny("s3:GetObject", f"arn:aws:s3:::{large.segments[number]}")
        )
        reader = sign_in(dialects, keys)
        assert_fails(lambda reader=reader: reader.get(large.path), 403, 409)
        assert_fails(lambda keys=keys: read_through_s3(dialects, keys, large.path), 403)
        reader.get(large.path, {"Range": "bytes=0-0" if number == 0 else "bytes=-1"}).expect(403, 409)
        assert (
            status_of(keys.client(dialects).copy_object, Bucket=large.container, Key="copy", CopySource=large.at) == 403
        )
        reader.put(f"{large.container}/copy", headers={"X-Copy-From": large.path}).expect(403, 409)
        large.write(reader, f"{large.container}/own").expect(400, 403)


def test_a_public_manifest_opens_no_private_segment(swift, large):
    swift.post(large.container, {"X-Container-Read": ".r:*"}).expect(204)
    swift.anonymous().get(large.path).expect(401, 403, 409)
    swift.post(large.holder, {"X-Container-Read": ".r:*,.rlistings"}).expect(204)
    assert swift.anonymous().read(large.path) == WHOLE


@pytest.mark.parametrize("number", [0, 2])
@pytest.mark.parametrize("harm", ["deleted", "changed", "shortened"])
def test_a_harmed_segment_is_an_error_and_never_a_short_body(dialects, tenant, swift, static, harm, number):
    if harm == "deleted":
        swift.delete(static.segments[number]).expect(204)
    else:
        swift.store(static.segments[number], bytes(len(SEGMENTS[number]) - (harm == "shortened")))
    assert_fails(lambda: swift.get(static.path), 409)
    assert_fails(lambda: read_through_s3(dialects, tenant.account, static.path), 409)
    with refused(409, "InvalidSegment"):
        tenant.s3.copy_object(Bucket=static.container, Key="copy", CopySource=static.at)
    swift.head(f"{static.container}/copy").expect(404)


def test_a_dynamic_segment_that_changes_during_a_read_is_an_error(swift):
    container = swift.new_container()
    # The sockets cannot hold the first segments, so the last one is opened after its change.
    for number in range(6):
        swift.store(f"{container}/part/{number}", bytes(8 << 20))
    swift.store(f"{container}/part/last", b"old")
    swift.put_dynamic(f"{container}/large", f"{container}/part/").expect(201)
    with swift.port.connect() as connection:
        headers = {**swift.credentials, "Connection": "close"}
        connection.sendall(swift.port.request("GET", swift.path_of(f"{container}/large"), b"", headers, {}).to_bytes())
        received = bytearray(connection.recv(4096))
        swift.store(f"{container}/part/last", b"new")
        with suppress(ConnectionResetError):
            while more := connection.recv(1 << 20):
                received += more
    head, _, body = received.partition(b"\r\n\r\n")
    assert b"content-length: %d" % ((48 << 20) + 3) in head.lower()
    assert len(body) <= 48 << 20 or body.endswith(b"old")


def test_a_dynamic_object_follows_its_prefix(swift):
    large = Large(swift, "dynamic")
    swift.store(f"{large.holder}/part/9", b"more")
    assert swift.read(large.path) == WHOLE + b"more"


def test_a_static_manifest_has_ranges_data_and_other_manifests(swift, static):
    entries = [{"path": static.path, "range": "69998-70003"}, {"data": "aGVsbG8="}, {"path": static.segments[1]}]
    swift.put_static(f"{static.container}/nested", entries).expect(201)
    assert swift.read(f"{static.container}/nested") == WHOLE[69_998:70_004] + b"hello" + SEGMENTS[1]


def test_a_static_manifest_is_shown_and_deleted_with_its_segments(swift, static):
    shown = swift.get(static.path, **{MANIFEST: "get"}).expect(200).json()
    expected = [(f"/{path}", md5(body), len(body)) for path, body in zip(static.segments, SEGMENTS, strict=True)]
    assert [(entry["name"], entry["hash"], entry["bytes"]) for entry in shown] == expected
    report = swift.delete(static.path, {"Accept": "application/json"}, **{MANIFEST: "delete"}).expect(200).json()
    assert (report["Number Deleted"], report["Errors"]) == (4, [])
    assert swift.names(static.holder) == swift.names(static.container) == []


def test_a_plain_delete_leaves_the_segments(swift, large):
    swift.delete(large.path).expect(204)
    assert len(swift.names(large.holder)) == len(SEGMENTS)


def test_a_bad_static_manifest_is_refused(swift, static):
    path, segment = f"{static.container}/bad", static.segments[1]
    for entries in (
        [f"{static.holder}/absent"],
        [path],
        [{"path": segment, "etag": md5(b"other")}],
        [{"path": segment, "size_bytes": 11}],
        [{"path": segment, "range": "20-30"}],
        [{"path": segment, "colour": "red"}],
        [{"path": 7}],
        [{"path": static.holder}],
        [{"data": "aGVsbG8="}],
        [segment, {"data": "no base64!"}],
    ):
        assert swift.put_static(path, entries).status == 400, entries
    for body in (b"", b"{}", b"[1]", b"\xff", b"[" * 200):
        assert swift.put(path, body, **{MANIFEST: "put"}).status in (400, 411), body
    swift.put_static(path, [segment], {"ETag": md5(b"other")}).expect(422)
    swift.put_static(path, [segment] * 1_001).expect(413)
    swift.put(path, b"", {"Content-Length": str((8 << 20) + 1)}, **{MANIFEST: "put"}).expect(413)
    swift.put(path, b"[]", {"X-Static-Large-Object": "True"}).expect(400)
    swift.head(path).expect(404)


def test_deeply_nested_json_is_refused(swift, static):
    swift.put(f"{static.container}/bad", b"[" * 1_000_000, **{MANIFEST: "put"}).expect(400)


def test_manifests_nest_ten_deep(swift):
    container = swift.new_container()
    swift.store(f"{container}/0")
    for depth in range(1, 11):
        swift.put_static(f"{container}/{depth}", [f"{container}/{depth - 1}"]).expect(201)
    assert swift.read(f"{container}/10") == b"text"
    if swift.put_static(f"{container}/11", [f"{container}/10"]).expect(201, 400).status == 201:
        assert_fails(lambda: swift.get(f"{container}/11"), 409)


def test_one_read_opens_a_limited_number_of_segments(swift):
    """Three small manifests describe a billion segments."""
    container = swift.new_container()
    swift.store(f"{container}/0", b"x")
    swift.put_static(f"{container}/1", [f"{container}/0"] * 1_000).expect(201)
    assert swift.read(f"{container}/1") == b"x" * 1_000
    swift.put_static(f"{container}/2", [f"{container}/1"] * 1_000).expect(201, 400)
    if swift.put_static(f"{container}/3", [f"{container}/2"] * 1_000).expect(201, 400).status == 201:
        assert_fails(lambda: swift.get(f"{container}/3"), 409)


def test_dynamic_manifests_that_name_each_other_end(swift):
    container = swift.new_container()
    swift.put_dynamic(f"{container}/a", f"{container}/b").expect(201)
    swift.put_dynamic(f"{container}/b", f"{container}/a").expect(201)
    swift.put_dynamic(f"{container}/self", f"{container}/self").expect(201)
    for name in ("a", "self"):
        answer = swift.get(f"{container}/{name}").expect(200, 409)
        assert answer.status == 409 or answer.body == b""


def test_object_lock_takes_no_manifest_whose_segments_can_change(tenant, swift, large):
    locked = f"{large.container}-locked"
    tenant.s3.create_bucket(Bucket=locked, ObjectLockEnabledForBucket=True)
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
    tenant.s3.put_object_lock_configuration(Bucket=locked, ObjectLockConfiguration=lock)
    assert b"lock" in large.write(swift, f"{locked}/large").expect(400).body.lower()
    version = swift.put(f"{locked}/copy", headers={"X-Copy-From": large.path}).expect(201).header("X-Object-Version-Id")
    assert tenant.s3.head_object(Bucket=locked, Key="copy")["ObjectLockMode"] == "GOVERNANCE"
    swift.delete(f"{locked}/copy", **{"version-id": version}).expect(403)


def test_a_replica_is_a_manifest_and_needs_the_rights_on_its_segments(dialects, tenant, swift, large):
    set_versioning(tenant.s3, large.container)
    replicas = create_versioned(tenant.s3, f"{large.container}-replicas")
    set_rules(tenant.s3, large.container, rule(replicas))
    large.write(swift, f"{large.container}/new").expect(201)
    wait_until(lambda: "new" in swift.names(replicas), "the replica has arrived")
    assert swift.read(f"{replicas}/new") == WHOLE
    assert int(swift.head(replicas).header("X-Container-Bytes-Used")) < len(WHOLE)
    set_policy(tenant.s3, replicas, statement(replicas, "Allow", "*", "s3:GetObject"))
    swift.anonymous().get(f"{replicas}/new").expect(401, 403, 409)
