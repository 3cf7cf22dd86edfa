"""A backup gets the bytes of an object even if it refuses an attribute, and `enable` says what a backup gets."""

import os

import pytest

from harness.accounts import AdminCli, random_name
from harness.foreign_stores import new_bucket
from harness.remote_route import RemoteRoute, disable_all, replicate, tag, tags, write
from harness.waiting import wait_until

BODIES = {"single": b"1", "multipart": os.urandom(17 << 20)}
TAGS_REFUSED = "DstPutTaggingNotPermitted"


@pytest.fixture
def migrate(migrate, proxy_to):
    yield migrate
    disable_all(migrate.store)


@pytest.fixture
def s3(cairn):
    return cairn.s3()


def verdict(route):
    return AdminCli(route.store).run("replication", "verify", route.bucket).stdout.decode()


@pytest.mark.parametrize("kind", BODIES)
def test_a_refused_tag_is_reported_and_keeps_neither_bytes_nor_other_tags_out(migrate, cairn, s3, minio, kind):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, minio)
    write(s3, bucket, "a", BODIES[kind], Tagging="stadt=M%C3%BCnchen&t=plain", Metadata={"m": "1"})
    route.wait_for_failures({"a": TAGS_REFUSED})
    assert route.copies() == {"a": [BODIES[kind]]} and tags(minio, route.copy, "a") == ["plain"]
    assert "has the bytes, but the remote refuses its tags" in route.text("status")
    assert route.differences() == {"a": "different"} and "refuses its tags" in verdict(route)
    tag(s3, bucket, "a", "Munich")
    assert route.settled() == {"a": [BODIES[kind]]} and tags(minio, route.copy, "a") == ["Munich"]


@pytest.mark.parametrize("kind", BODIES)
def test_too_much_metadata_is_reported_and_the_object_can_be_restored(migrate, cairn, s3, minio, kind):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, minio, to=new_bucket(minio, versioned=True))
    write(s3, bucket, "a", BODIES[kind], Tagging="t=1", Metadata={"long": "x" * 1900, "short": "1"})
    route.wait_for_failures({"a": "DstAttributeRefused"})
    assert "refuses its metadata" in route.text("status") and "refuses its metadata" in verdict(route)
    assert route.copies() == {"a": [BODIES[kind]]}
    migrate.call("restore", f"{migrate.remote(minio)}/{route.copy}")
    assert s3.head_object(Bucket=route.copy, Key="a")["Metadata"] == {"short": "1"}
    assert tags(cairn, route.copy, "a") == ["1"]


@pytest.mark.parametrize("kind", BODIES)
def test_a_store_that_calls_tags_invalid_gets_the_bytes(migrate, cairn, s3, proxy, kind):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, proxy)
    # Backblaze B2 answers like this.
    proxy.refuse(400, "InvalidArgument", lambda request: "x-amz-tagging" in request.headers)
    proxy.refuse(501, "NotImplemented", lambda request: "tagging" in request.query and request.method != "GET")
    write(s3, bucket, "a", BODIES[kind], Tagging="t=1")
    write(s3, bucket, "tagged-later", b"1")
    route.wait_for_failures({"a": TAGS_REFUSED})
    tag(s3, bucket, "tagged-later", "1")
    route.wait_for_failures({"a": TAGS_REFUSED, "tagged-later": TAGS_REFUSED})
    assert route.copies() == {"a": [BODIES[kind]], "tagged-later": [b"1"]}


def test_a_refused_tag_does_not_keep_a_later_lock_from_the_copy(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn, locked=True)
    route = replicate(migrate, bucket, minio)
    write(s3, bucket, "a", b"1")
    route.wait()
    tag(s3, bucket, "a", "München")
    route.wait_for_failures({"a": TAGS_REFUSED})
    s3.put_object_legal_hold(Bucket=bucket, Key="a", LegalHold={"Status": "ON"})
    wait_until(
        lambda: minio.s3().head_object(Bucket=route.copy, Key="a").get("ObjectLockLegalHoldStatus") == "ON",
        "the hold arrives",
    )


def test_a_refused_lock_and_a_write_back_leave_nothing_out(migrate, cairn, s3, minio, proxy):
    bucket = new_bucket(cairn, locked=True)
    route = replicate(migrate, bucket, proxy)
    proxy.refuse(400, "InvalidArgument", lambda request: "x-amz-object-lock-legal-hold" in request.headers)
    write(s3, bucket, "a", b"1", Tagging="t=1", ObjectLockLegalHoldStatus="ON")
    route.wait_for_failures({"a": "DstPutObjectNotPermitted"})
    assert route.copies() == {}

    write(minio.s3(), source := new_bucket(minio), "a", b"old", Tagging="t=secret")
    migrate.start(proxy, source, "--write-back").wait()
    write(s3, source, "a", b"new", Tagging="t=gr%C3%BCn")
    back = RemoteRoute(cairn, source, minio, source)
    back.wait_for_failures({"a": "DstPutObjectNotPermitted"})
    assert back.copies() == {"a": [b"old"]}


def test_a_deep_comparison_finds_and_repairs_a_lost_header(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, minio)
    headers = {"ContentType": "text/css", "CacheControl": "max-age=5", "ContentLanguage": "de"}
    write(s3, bucket, "a", b"1", ContentEncoding="gzip", Expires="2040-01-01", **headers)
    route.wait()
    assert route.differences("--deep") == {}
    metadata = minio.s3().head_object(Bucket=route.copy, Key="a")["Metadata"]
    write(minio.s3(), route.copy, "a", b"1", Metadata=metadata, Expires="2040-01-01", **headers)
    assert route.differences("--deep") == {"a": "different"}
    assert route.differences("--deep", "--repair") == {}
    assert minio.s3().head_object(Bucket=route.copy, Key="a")["ContentEncoding"] == "gzip"


def test_enable_says_how_encrypted_objects_arrive_and_what_a_delete_does(migrate, cairn, minio):
    route = RemoteRoute(cairn, new_bucket(cairn), minio, random_name("copy"))
    to = ["--to", f"{migrate.remote(minio)}/{route.copy}"]
    said = route.text("enable", *to)
    assert "SSE-KMS arrive as plain text" in said and "has no default encryption" in said
    assert "a restore brings them back" in said and "--delete-markers" in said
    assert "Each delete also destroys the copy" in route.text("enable", *to, "--deletes")
    assert "becomes a delete marker" in route.text("enable", *to, "--delete-markers")
    route.wait(options="--delete-markers")


@pytest.mark.parametrize("versioned", [False, True])
def test_delete_markers_travel_and_no_delete_destroys_a_copy(migrate, cairn, s3, minio, versioned):
    bucket = new_bucket(cairn, versioned=versioned)
    route = replicate(migrate, bucket, minio, "--delete-markers")
    write(s3, bucket, "deleted", b"1")
    (purged,) = write(s3, bucket, "purged", b"1")
    route.wait()
    write(s3, bucket, "deleted", None)
    s3.delete_object(Bucket=bucket, Key="purged", VersionId=purged or "null")
    assert route.settled() == {"deleted": [b"1", None], "purged": [b"1"] if versioned else [b"1", None]}
