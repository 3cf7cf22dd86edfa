"""Large objects in the parts of Cairn that Swift lacks: renames, keys, Select, backups and migrations."""

import pytest

from harness.dialects import dialect_server
from harness.errors import refused
from harness.files import pattern
from harness.identity import allow, deny
from harness.lifecycle import set_versioning
from harness.migration import Migrate
from harness.oss_clients import oss_bucket
from harness.remote_route import replicate
from harness.swift import sign_in

SEGMENTS = [pattern(size, size) for size in (70_000, 10, 40_000)]
WHOLE = b"".join(SEGMENTS)
KINDS = ("dynamic", "static")


def write_both(swift, container, holder, segments=SEGMENTS):
    """Writes the objects `dynamic` and `static` over the same segments."""
    paths = [f"{holder}/part/{number}" for number in range(len(segments))]
    for path, body in zip(paths, segments, strict=True):
        swift.store(path, body)
    swift.put_static(f"{container}/static", paths).expect(201)
    swift.put_dynamic(f"{container}/dynamic", f"{holder}/part/").expect(201)


@pytest.fixture
def bucket(swift):
    container = swift.new_container()
    write_both(swift, container, container)
    return container


def read(s3, bucket, key):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


@pytest.mark.parametrize("kind", KINDS)
def test_a_rename_keeps_the_manifest_and_needs_the_right_on_the_segments(dialects, tenant, bucket, kind):
    keys = tenant.user("mover", allow("s3:*"), deny("s3:GetObject", f"arn:aws:s3:::{bucket}/part/2"))
    with refused(403, "AccessDenied"):
        keys.client(dialects).rename_object(Bucket=bucket, Key="moved", RenameSource=kind)
    tenant.s3.rename_object(Bucket=bucket, Key="moved", RenameSource=kind)
    assert read(tenant.s3, bucket, "moved") == WHOLE


@pytest.mark.parametrize("kind", KINDS)
def test_a_symlink_leads_to_the_joined_bytes_and_an_append_is_refused(dialects, tenant, bucket, kind):
    oss_bucket(dialects, bucket, tenant.account).put_symlink(kind, "link")
    assert read(tenant.s3, bucket, "link") == WHOLE
    with refused(400, "InvalidRequest"):
        tenant.s3.put_object(Bucket=bucket, Key=kind, Body=b"x", WriteOffsetBytes=0)


def test_a_copy_obeys_a_policy_on_its_source_for_each_segment(dialects, tenant, bucket):
    of_parts = {"StringLike": {"s3:x-amz-copy-source": f"{bucket}/part/*"}}
    s3 = tenant.user("copier", allow("s3:*"), {**deny("s3:PutObject"), "Condition": of_parts}).client(dialects)
    with refused(403, "AccessDenied"):
        s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/static")


def test_every_listing_has_the_size_and_etag_of_a_read(tenant, bucket):
    s3 = tenant.s3
    expected = [(len(WHOLE), s3.head_object(Bucket=bucket, Key=kind)["ETag"]) for kind in KINDS]
    for entries in (
        s3.list_objects(Bucket=bucket, Delimiter="/")["Contents"],
        s3.list_object_versions(Bucket=bucket, Delimiter="/")["Versions"],
    ):
        assert [(entry["Size"], entry["ETag"]) for entry in entries] == expected
    s3.put_object(Bucket=bucket, Key="static", Body=b"new", IfMatch=expected[1][1])


@pytest.mark.parametrize("operation", ["list_objects", "list_objects_v2", "list_object_versions"])
def test_a_page_of_costly_manifests_ends_early_and_loses_no_key(dialects, tenant, swift, bucket, operation):
    # A prefix with a symlink cannot be joined, and counts like one with too many segments.
    oss_bucket(dialects, bucket, tenant.account).put_symlink("static", "part/link")
    container = swift.new_container()
    keys = [f"{number:02}" for number in range(10)]
    for key in keys:
        swift.put_dynamic(f"{container}/{key}", f"{bucket}/part/").expect(201)
    pages = tenant.s3.get_paginator(operation).paginate(Bucket=container)
    listed = [[entry["Key"] for entry in page.get("Contents") or page["Versions"]] for page in pages]
    assert listed == [keys[:8], keys[8:]]


@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms"])
def test_encrypted_manifests_and_segments_are_read_and_updated(tenant, swift, algorithm):
    bucket = swift.new_container()
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm}}]
    tenant.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})
    set_versioning(tenant.s3, bucket)
    write_both(swift, bucket, bucket)
    etag = swift.head(f"{bucket}/static").header("ETag")
    swift.post(f"{bucket}/static", {"X-Object-Meta-Colour": "red"}).expect(202)
    assert swift.head(f"{bucket}/static").header("ETag") == etag
    assert [read(tenant.s3, bucket, kind) for kind in KINDS] == [WHOLE, WHOLE]


@pytest.mark.parametrize("kind", KINDS)
def test_select_reads_rows_across_segments(tenant, swift, kind):
    bucket = swift.new_container()
    write_both(swift, bucket, bucket, [b"1\n2", b"0\n300\n"])
    answer = tenant.s3.select_object_content(
        Bucket=bucket,
        Key=kind,
        Expression="select sum(cast(_1 as int)) from s3object",
        ExpressionType="SQL",
        InputSerialization={"CSV": {}},
        OutputSerialization={"CSV": {}},
    )
    assert b"".join(event["Records"]["Payload"] for event in answer["Payload"] if "Records" in event) == b"321\n"


def test_several_ranges_cross_segments(swift, bucket):
    got = swift.get(f"{bucket}/static", {"Range": "bytes=69995-70015,999999-,-3"}).expect(206)
    boundary = got.header("Content-Type").partition("boundary=")[2].encode()
    parts = [part.partition(b"\r\n\r\n")[2].removesuffix(b"\r\n") for part in got.body.split(b"--" + boundary)]
    assert parts == [b"", WHOLE[69_995:70_016], WHOLE[-3:], b""]


@pytest.fixture
def two_servers(tmp_path):
    flags = ("--outbound-allow", "127.0.0.1")
    with dialect_server(tmp_path / "one", *flags) as one, dialect_server(tmp_path / "two", *flags) as two:
        yield one, two


def test_a_migration_from_another_cairn_copies_the_joined_bytes(two_servers):
    source, store = two_servers
    swift = sign_in(source)
    bucket = swift.new_container()
    write_both(swift, bucket, swift.new_container())
    migration = Migrate(store).start(source, bucket)
    assert [read(store.s3(), bucket, kind) for kind in KINDS] == [WHOLE, WHOLE]
    migration.finish()
    assert [read(store.s3(), bucket, kind) for kind in KINDS] == [WHOLE, WHOLE]


def test_a_manifest_leaves_for_a_remote_with_its_own_bytes_and_comes_back(two_servers):
    store, remote = two_servers
    swift, migrate = sign_in(store), Migrate(store)
    bucket = swift.new_container()
    set_versioning(store.s3(), bucket)
    route = replicate(migrate, bucket, remote)
    write_both(swift, bucket, swift.new_container())
    manifest = swift.get(f"{bucket}/static", **{"multipart-manifest": "get"}).body
    assert route.settled() == {"dynamic": [b""], "static": [manifest]}
    assert route.differences("--deep") == {}
    restored = migrate.start(remote, route.copy)
    restored.finish()
    for kind in KINDS:
        got, original = swift.get(f"{restored.bucket}/{kind}"), swift.head(f"{bucket}/{kind}")
        assert (got.body, got.header("ETag")) == (WHOLE, original.header("ETag"))
