"""What clients see in a bucket with a source (docs/reference/during-migration.md). The job is paused, so only the
requests of a test copy anything."""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial

import pytest
from botocore import UNSIGNED
from botocore.exceptions import ClientError, ResponseStreamingError

from harness.accounts import Keys, admin_cli, new_account, random_name
from harness.errors import refused
from harness.fault_proxy import FaultProxy, download_of, is_download, is_write
from harness.foreign_stores import new_bucket
from harness.key_folder import Folder
from harness.migration import Migrate, importing_server
from harness.waiting import wait_until
from harness.web_sources import Nginx, write_files
from harness.websites import Site, with_website_port

MIB = 1 << 20
LARGE = os.urandom(5 * MIB)
NO_CHECKSUMS = {"request_checksum_calculation": "when_required", "response_checksum_validation": "when_required"}
UNVERSIONED = pytest.mark.parametrize("versioning", ["unversioned"])
VERSIONED = pytest.mark.parametrize("versioning", ["versioned"])


@pytest.fixture(scope="module")
def server(work_directory):
    with closing(importing_server(work_directory / random_name("switched"))) as own:
        yield with_website_port(own)


@pytest.fixture(scope="module")
def lasting_proxy(minio):
    with closing(FaultProxy(minio)) as proxy:
        yield proxy


@pytest.fixture
def source(lasting_proxy):
    lasting_proxy.requests.clear()
    yield lasting_proxy
    lasting_proxy.heal()
    assert not lasting_proxy.seen(is_write)


@pytest.fixture(scope="module")
def commands(server):
    return Migrate(server)


@pytest.fixture(scope="module")
def attach(server, commands, minio, lasting_proxy):
    """Returns a function that starts and pauses the migration of an empty bucket, and returns both its sides."""

    def start(*flags, old="", new="", **kind):
        bucket = new_bucket(minio, **kind)
        migration = commands.start(lasting_proxy, f"{bucket}/{old}", *flags, to=f"{bucket}/{new}")
        migration.wait()
        migration.command("pause")
        return Folder(minio.s3(), bucket), Folder(server.s3(), bucket)

    return start


@pytest.fixture(scope="module")
def buckets(attach):
    return {"unversioned": attach(), "versioned": attach(locked=True)}


@pytest.fixture(params=["unversioned", "versioned"])
def versioning(request):
    return request.param


@pytest.fixture
def old(buckets, versioning, source):
    return Folder(buckets[versioning][0].s3, buckets[versioning][0].bucket, random_name("folder") + "/")


@pytest.fixture
def new(buckets, versioning, old):
    return old.through(buckets[versioning][1].s3)


@contextmanager
def asking(source, *methods):
    """Expects that the block causes exactly these requests."""
    before = len(source.requests)
    yield
    assert tuple(request.method for request in source.requests[before:]) == methods, source.requests[before:]


def read_together(folder, key, readers):
    with ThreadPoolExecutor(readers) as pool:
        return set(pool.map(folder.get, [key] * readers))


def test_a_hundred_readers_of_a_missing_key_share_one_download(old, new, source):
    old.put("a", ContentType="text/plain", Metadata={"colour": "red"})
    assert (new.facts("a"), new.arrived()) == (old.facts("a"), [])
    assert read_together(new, "a", 100) == {b"old"}
    assert (new.facts("a"), new.arrived(), len(source.seen(is_download))) == (old.facts("a"), ["a"], 1)
    with refused(404, "NoSuchKey"):
        new.get("nowhere")


def test_ranges_are_answered_at_once_and_the_rest_follows_once(old, new, source):
    old.put("a", LARGE)
    with source.hold(lambda request: is_download(request) and "range" not in request.headers) as rest:
        assert new.get("a", Range="bytes=0-9") + new.get("a", Range="bytes=-5") == LARGE[:10] + LARGE[-5:]
        rest.wait()
        assert new.arrived() == []
    wait_until(new.arrived, "the rest has followed")
    with asking(source, "HEAD"):
        assert (new.get("a") == LARGE, len(rest.hits)) == (True, 1)


@UNVERSIONED
def test_a_large_object_streams_and_arrives_although_its_reader_leaves(old, new, source):
    old.put("a", LARGE)
    with source.hold_answer(midway=True), closing(new.get_object("a")["Body"]) as body:
        assert (body.read(1000), new.arrived()) == (LARGE[:1000], [])
    wait_until(new.arrived, "the object has arrived")


@VERSIONED
def test_parts_are_those_of_the_source(old, new):
    old.put_parts("a", [LARGE, b"end"], has_checksum=True)
    part = new.get_object("a", PartNumber=2)
    assert (part["Body"].read(), part["PartsCount"]) == (b"end", 2)
    parts = new.get_object_attributes("a", ObjectAttributes=["ObjectParts"])["ObjectParts"]["Parts"]
    assert [part["Size"] for part in parts] == [len(LARGE), 3]


@UNVERSIONED
@pytest.mark.parametrize("kind", ["small", "large", "parts", "parts with checksum"])
def test_a_damaged_body_is_never_a_complete_answer(old, new, source, server, minio, kind):
    old, new = old.through(minio.s3(**NO_CHECKSUMS)), new.through(server.s3(**NO_CHECKSUMS))
    body = b"small" if kind == "small" else LARGE + b"end"
    if "parts" in kind:
        old.put_parts("a", [LARGE, b"end"], has_checksum="checksum" in kind)
    else:
        old.put("a", body)

    def damage(_, answer):
        answer.body = os.urandom(3) + answer.body[3:]

    for fault in (partial(source.rewrite, damage, is_download), source.cut_body):
        with fault():
            with pytest.raises((ClientError, ResponseStreamingError), match=r"ServiceUnavailable|IncompleteRead"):
                new.get("a")
            assert new.arrived() == []
    assert new.get("a") == body


@UNVERSIONED
@pytest.mark.parametrize("full_parts", [1, 2])
def test_an_object_with_an_empty_last_part_streams_and_is_checked(old, new, source, full_parts):
    old.put_parts("a", [LARGE] * full_parts + [b""], has_checksum=True)
    with source.corrupt_body(), pytest.raises(ResponseStreamingError):
        new.get("a")
    is_whole = new.get("a") == LARGE * full_parts
    assert is_whole


@UNVERSIONED
def test_a_copied_part_has_no_damaged_bytes(old, new, source):
    old.put("a", b"0123456789")
    upload = {"UploadId": new.create_multipart_upload("b")["UploadId"], "PartNumber": 1}
    copy = partial(new.upload_part_copy, "b", CopySource=new.name("a"), CopySourceRange="bytes=1-8", **upload)
    with source.corrupt_body(), refused(503, "ServiceUnavailable"):
        copy()
    assert copy()["CopyPartResult"]["ETag"] == new.put("c", b"12345678")["ETag"]


@UNVERSIONED
def test_only_a_clients_read_gets_a_copy_that_the_source_has_not_confirmed(old, new, source, server):
    old.put("a")
    new.get("a")
    old.put("a", b"newer")
    marked = Keys(server.access_key, server.secret_key).client(server)
    marked.meta.events.register("before-send.s3.*", lambda request, **_: request.headers.update({"CDN-Loop": "cairn"}))
    with asking(source), refused(503, "ServiceUnavailable"):
        new.through(marked).get("a")
    source.revoke_key()
    part = partial(new.upload_part_copy, "b", UploadId=new.create_multipart_upload("b")["UploadId"], PartNumber=1)
    for copy in (part, *(partial(new.copy_object, key, MetadataDirective="REPLACE") for key in "ab")):
        with refused(503, "ServiceUnavailable"):
            copy(CopySource=new.name("a"))
    assert new.get("a") == b"old"


def test_a_copy_follows_the_source_for_one_head(old, new, source, versioning):
    old.put("a", Tagging="state=1")
    new.get("a")
    with asking(source, "HEAD"):
        assert new.get("a") == b"old"
    old.tag("a", "2")
    assert new.tags("a") == ["2"]
    old.put("a", Metadata={"same": "bytes"})
    assert new.facts("a") == old.facts("a")
    old.put("a", b"changed")
    assert new.get("a") == b"changed"
    old.delete_object("a")
    for read in (new.get, new.tags, partial(new.put, IfMatch='"any"')):
        with refused(404, "NoSuchKey"):
            read("a")
    with refused(405, "MethodNotAllowed") if versioning == "versioned" else refused(404, "NoSuchKey"):
        new.tag("a", "3")
    assert new.names() == [] and "a" in new.arrived()
    new.put("a", b"new", IfNoneMatch="*")
    assert new.get("a") == b"new"


@pytest.mark.parametrize("writer", ["old", "new"])
def test_a_slow_download_hides_no_later_write(old, new, source, writer):
    old.put("a")
    with ThreadPoolExecutor() as pool:
        with source.hold_answer(times=1) as held:
            early = pool.submit(new.get, "a")
            held.wait()
            (old if writer == "old" else new).put("a", b"later")
            assert new.get("a") == b"later"
        assert early.result() in (b"old", b"later")
    source.down()
    assert new.get("a") == b"later"


def test_plain_writes_and_deletes_claim_a_key_without_asking_the_source(old, new, source):
    for key in "abc":
        old.put(key)
    with asking(source):
        new.put("a", b"new")
        new.delete_object("b")
        new.s3.delete_objects(Bucket=new.bucket, Delete={"Objects": [{"Key": new.prefix + "c"}]})
        for key in "abc":
            old.put(key, b"late")
        assert new.get("a") == b"new"
        for key in "bc":
            with refused(404, "NoSuchKey"):
                new.get(key)
        new.put("c", IfNoneMatch="*")
    assert new.names() == ["a", "c"]


def test_conditions_see_the_object_of_the_source(old, new, source):
    (etag,) = {old.put(key)["ETag"] for key in "abcd"}
    new.put("own")
    writes = [new.put, partial(new.put_parts, bodies=[b"new"]), partial(new.copy_object, CopySource=new.name("own"))]
    for write in writes:
        with refused(412, "PreconditionFailed"):
            write("a", IfNoneMatch="*")
    with refused(304):
        new.head_object("a", IfNoneMatch=etag)
    assert not source.seen(is_download)
    for key, write in zip("abcd", [*writes, new.delete_object], strict=True):
        with refused(412, "PreconditionFailed"):
            write(key, IfMatch='"other"')
        write(key, IfMatch=etag)
    assert new.names() == ["a", "b", "c", "own"]


def test_copies_renames_queries_and_attributes_see_the_object_of_the_source(old, new):
    for key in "abcdef":
        old.put(key, b"1,2\n", Tagging="state=old")
    new.copy_object("copy", CopySource=new.name("a"))
    with refused(412, "PreconditionFailed"):
        new.rename_object("c", RenameSource=new.prefix + "b", DestinationIfNoneMatch="*")
    new.rename_object("renamed", RenameSource=new.prefix + "b")
    assert [(new.get(key), new.tags(key)) for key in ("copy", "renamed")] == [(b"1,2\n", ["old"])] * 2
    assert "b" not in new.names()
    csv = {"ExpressionType": "SQL", "InputSerialization": {"CSV": {}}, "OutputSerialization": {"CSV": {}}}
    events = new.select_object_content("d", Expression="SELECT _2 FROM S3Object", **csv)["Payload"]
    assert [event["Records"]["Payload"] for event in events if "Records" in event] == [b"2\n"]
    assert (new.tags("e"), new.get_object_attributes("e", ObjectAttributes=["ObjectSize"])["ObjectSize"]) == (
        ["old"],
        4,
    )
    new.tag("e", "new")
    assert (new.tags("e"), old.tags("e"), new.facts("e")) == (["new"], ["old"], old.facts("e"))
    assert [grant["Permission"] for grant in new.get_object_acl("f")["Grants"]] == ["FULL_CONTROL"]
    new.put_object_acl("f", ACL="bucket-owner-full-control")
    assert "f" in new.arrived()


@UNVERSIONED
def test_an_append_and_a_copied_part_build_on_the_object_of_the_source(old, new):
    old.put("a")
    with refused(400, "InvalidWriteOffset"):
        new.put("a", b"new", WriteOffsetBytes=0)
    new.put("a", b"er", WriteOffsetBytes=3)
    assert new.get("a") == b"older"
    old.put("large", LARGE)
    part = {"UploadId": new.create_multipart_upload("b")["UploadId"], "PartNumber": 1, "CopySourceRange": "bytes=1-3"}
    copied = new.upload_part_copy("b", CopySource=new.name("large"), **part)
    assert copied["CopyPartResult"]["ETag"] == new.put("c", LARGE[1:4])["ETag"]
    wait_until(lambda: "large" in new.arrived(), "the rest has followed")


@VERSIONED
def test_the_ids_of_the_source_name_its_versions_and_markers(old, new):
    ids = [old.put("a", body)["VersionId"] for body in (b"1", b"2", b"3", b"4")]
    marker = old.delete_object("a")["VersionId"]
    with refused(405, "MethodNotAllowed"):
        new.get("a", VersionId=marker)
    with refused(404, "NoSuchVersion"):
        new.get("b", VersionId=marker)
    assert new.facts("a", VersionId=ids[2]) == old.facts("a", VersionId=ids[2])
    assert new.get("a", VersionId=ids[2]) == b"3"
    with refused(404, "NoSuchKey"):
        new.get("a")
    objects = [{"Key": new.prefix + "a", "VersionId": version} for version in (marker, *ids[1:])]
    assert "Errors" not in new.s3.delete_objects(Bucket=new.bucket, Delete={"Objects": objects})
    assert new.get("a") == b"1"
    with refused(404, "NoSuchVersion"):
        new.get("a", VersionId=ids[3])


@VERSIONED
@pytest.mark.parametrize("change", ["put_object", "delete_object"])
def test_a_delete_by_id_uncovers_no_version_that_the_source_has_deleted(old, new, change):
    first, _ = old.put("a", b"1")["VersionId"], old.put("a", b"2")
    undone = getattr(old, change)("a")["VersionId"]
    new.get("a", VersionId=first)
    old.delete_object("a", VersionId=undone)
    new.delete_object("a", VersionId=first)
    assert (new.get("a"), new.names("list_object_versions")) == (b"2", ["a"])
    with refused(404, "NoSuchVersion"):
        new.get("a", VersionId=undone)


@VERSIONED
def test_a_locked_copy_stays_within_reach_after_its_original_is_gone(old, new):
    version = {"VersionId": old.put("a")["VersionId"]}
    new.put_object_legal_hold("a", LegalHold={"Status": "ON"}, **version)
    old.delete_object("a", **version)
    assert new.get("a", **version) == b"old"
    new.put_object_legal_hold("a", LegalHold={"Status": "OFF"}, **version)
    new.delete_object("a", **version)
    assert new.arrived() == []


@VERSIONED
def test_no_read_removes_a_copy(old, new):
    old.put_parts("a", [b"1"])
    gone = old.put("a")["VersionId"]
    new.get("a")
    old.delete_object("a", VersionId=gone)
    assert new.get_object_attributes("a", ObjectAttributes=["ObjectParts"])["ObjectParts"]["TotalPartsCount"] == 1
    assert (new.get("a"), new.tags("a"), new.arrived()) == (b"1", [], ["a", "a"])


def test_a_write_removes_no_copy_of_a_finished_migration(migrate, cairn, minio, proxy):
    old = Folder(minio.s3(), new_bucket(minio, versioned=True))
    new, ids = old.through(cairn.s3()), [old.put("a")["VersionId"] for _ in range(2)]
    migrate.start(proxy, old.bucket).finish()
    for version in ids:
        old.delete_object("a", VersionId=version)
    migration = migrate.start(proxy, old.bucket, "--again")
    with refused(412, "PreconditionFailed"):
        new.put("a", IfNoneMatch="*")
    new.delete_object("a", VersionId=ids[0])
    migration.wait()
    assert new.head_object("a")["VersionId"] == ids[1]


def test_an_emptied_source_costs_no_more_copies_than_a_pass_may_remove(migrate, cairn, minio):
    old, keys = Folder(minio.s3(), new_bucket(minio)), [f"{number:03}" for number in range(202)]
    new = old.through(cairn.s3())
    create = partial(new.put, IfNoneMatch="*")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(old.put, keys))
        migration = migrate.start(minio, old.bucket)
        migration.wait()
        migration.command("pause")
        old.s3.delete_objects(Bucket=old.bucket, Delete={"Objects": [{"Key": key} for key in keys]})
        list(pool.map(create, keys[:100]))
    with refused(503, "ServiceUnavailable"):
        create(keys[-1])
    migration.command("resume")
    migration.wait_for(problem=lambda problem: "--allow-removals" in (problem or ""))
    with refused(412, "PreconditionFailed"):
        create(keys[-1])
    assert new.get(keys[-1]) == b"old"
    assert new.arrived() == keys


@VERSIONED
def test_a_version_that_was_read_by_id_does_not_pass_for_the_latest_in_an_outage(old, new, source):
    first = {key: old.put(key)["VersionId"] for key in ("deleted", "replaced")}
    old.delete_object("deleted")
    latest = old.put("replaced", b"latest")["VersionId"]
    source.refuse(403, "InvalidObjectState", lambda request: request.query.get("versionId") == latest)
    assert [new.get(key, VersionId=version) for key, version in first.items()] == [b"old"] * 2
    source.revoke_key()
    with refused(404, "NoSuchKey"):
        new.get("deleted")
    with refused(503, "ServiceUnavailable"):
        new.get("replaced")


@VERSIONED
def test_the_locks_of_the_source_hold(old, new):
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(hours=1)
    retained = old.put("a", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)["VersionId"]
    assert new.get_object_retention("a")["Retention"] == {"Mode": "COMPLIANCE", "RetainUntilDate": until}
    with refused(403, "AccessDenied"):
        new.put_object_retention("a", Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until})
    held = old.put("b")["VersionId"]
    new.get("b")
    old.put_object_legal_hold("b", LegalHold={"Status": "ON"})
    for key, version in (("a", retained), ("b", held)):
        with refused(403, "AccessDenied"):
            new.delete_object(key, VersionId=version)
    assert new.get_object_legal_hold("b")["LegalHold"] == {"Status": "ON"}
    new.put_object_legal_hold("b", LegalHold={"Status": "OFF"})
    new.delete_object("b", VersionId=held)
    assert new.names() == ["a"]


@pytest.mark.parametrize("operation", ["list_objects", "list_objects_v2"])
def test_a_listing_merges_both_sides_in_order(old, new, operation):
    for key in ("a", "c", "d/1", "d/2", "e/1", "e/2", "f/1", "g", "é +"):
        old.put(key)
    for key in ("a", "f/1", "g"):
        new.get(key)
    for key in ("b", "c", "h/1"):
        new.put(key, b"written here")
    for key in ("d/1", "d/2", "e/1"):
        new.delete_object(key)
    # By its id, because MinIO still lists a folder that has only delete markers.
    old.delete_object("f/1", VersionId=old.head_object("f/1").get("VersionId", "null"))
    old.put("g", b"changed")
    for size in (1, 3, 1000):
        names = partial(new.names, operation, PaginationConfig={"PageSize": size})
        assert names() == ["a", "b", "c", "e/2", "g", "h/1", "é +"]
        assert names(Delimiter="/") == ["a", "b", "c", "e/", "g", "h/", "é +"]
    after = {"Marker" if operation == "list_objects" else "StartAfter": new.prefix + "e/3"}
    assert new.names(operation, **after) == ["g", "h/1", "é +"]
    for entry in new.pages(operation)[0]["Contents"]:
        etag, modified, _, size, *_ = new.facts(entry["Key"].removeprefix(new.prefix))
        assert (entry["ETag"], entry["LastModified"].replace(microsecond=0), entry["Size"]) == (etag, modified, size)
    assert new.arrived() == ["a", "b", "c", "f/1", "g", "h/1"]


def test_prefixes_and_options_choose_the_objects_that_clients_see(attach, source):
    old, new = attach("--latest-only", old="from/", new="to/here/", versioned=True)
    first, *_ = [old.put(key)["VersionId"] for key in ("from/a", "from/a", "from/b/1", "other")]
    assert (new.names(), new.names(Delimiter="/")) == (["to/here/a", "to/here/b/1"], ["to/"])
    assert new.get("to/here/a") == b"old"
    with refused(404, "NoSuchVersion"):
        new.get("to/here/a", VersionId=first)
    with asking(source), refused(404, "NoSuchKey"):
        new.get("other")
    old, new = attach("--since", "2100-01-01")
    old.put("a/1")
    assert new.names() == new.names(Delimiter="/") == []
    with refused(404, "NoSuchKey"):
        new.get("a/1")


def test_policies_decide_before_the_source_is_asked_and_see_its_tags(attach, source, server):
    old, new = attach()
    for key, state in (("open", "open"), ("kept", "kept"), ("other", "other")):
        old.put(key, Tagging=f"state={state}")
    visitor = new.through(server.s3(signature_version=UNSIGNED))
    new.set_policy({"Effect": "Deny", "Action": ["s3:GetObject*", "s3:PutObject*"]})
    with asking(source), refused(403, "AccessDenied"):
        new.get("open")
    new.s3.delete_bucket_policy(Bucket=new.bucket)
    for caller in (visitor, new.through(new_account(server).client(server))):
        calls = [caller.get, caller.tags, caller.get_object_acl, partial(caller.put, IfNoneMatch="*")]
        for call in (caller.names, *(partial(call, "open") for call in calls)):
            with asking(source), refused(403, "AccessDenied"):
                call()

    def if_tagged(effect, action, state):
        return {
            "Effect": effect,
            "Action": action,
            "Condition": {"StringEquals": {"s3:ExistingObjectTag/state": state}},
        }

    new.set_policy(if_tagged("Allow", "s3:GetObject", "open"), if_tagged("Deny", "s3:PutObjectTagging", "kept"))
    assert visitor.get("open") == b"old"
    old.tag("open", "closed")
    for call in (partial(visitor.get, "open"), partial(new.tag, "kept", "free"), partial(visitor.get, "kept")):
        with refused(403, "AccessDenied"):
            call()
    new.tag("other", "open")
    assert visitor.get("other") == b"old"


def test_a_website_shows_the_pages_of_the_source(server, commands, minio, source):
    site = Site(server)
    old = Folder(minio.s3(), new_bucket(minio, site.name))
    commands.start(source, site.name).command("pause")
    old.put("index.html", b"page")
    old.through(site.s3).set_policy({"Effect": "Allow", "Action": "s3:GetObject"})
    assert site.sees("/") == (200, "page")


def test_an_object_that_cannot_be_stored_is_served_but_not_deleted(attach, server, source):
    old, new = attach(versioned=True)
    new.put("own")
    admin_cli(server).call("quota", "set", "--bucket", new.bucket, "--objects", "1")
    version = old.put("a")["VersionId"]
    with refused(403, "InvalidObjectState"):
        new.delete_object("a", VersionId=version)
    assert (new.get("a"), new.arrived()) == (b"old", ["own"])


def test_an_encrypted_bucket_serves_ranges_before_it_has_the_object(attach, source):
    old, new = attach()
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    new.s3.put_bucket_encryption(Bucket=new.bucket, ServerSideEncryptionConfiguration=rules)
    old.put("a")
    for _ in ("from the source", "from the copy"):
        answer = new.get_object("a", Range="bytes=1-")
        assert (answer["Body"].read(), answer["ServerSideEncryption"]) == (b"ld", "AES256")
        wait_until(new.arrived, "the object has arrived")


@pytest.mark.parametrize("fault", ["down", "hold", "revoke_key"])
def test_an_outage_never_looks_like_a_missing_key(old, new, source, fault):
    old.put("copied")
    old.put("other")
    new.get("copied")
    getattr(source, fault)()

    def fails(call):
        with refused(503, "ServiceUnavailable"):
            call()

    assert read_together(new, "copied", 4) == {b"old"}
    new.put("own", b"new")
    new.delete_object("gone")
    assert new.get("own") == b"new"
    reads = [partial(new.get, "other"), partial(new.get, "nowhere"), partial(new.put, "other", IfNoneMatch="*")]
    with ThreadPoolExecutor(5) as pool:
        list(pool.map(fails, [*reads, new.names, partial(new.names, "list_objects")]))
    source.heal()
    assert (new.get("other"), new.names()) == (b"old", ["copied", "other", "own"])


def test_a_gateway_notices_the_start_the_last_pass_and_the_end(server, commands, minio, source):
    old = Folder(minio.s3(), new_bucket(minio))
    new = Folder(server.s3(), new_bucket(server, old.bucket))
    old.put("a")
    assert new.names() == []
    with source.hold(download_of("a")):
        migration = commands.start(source, old.bucket)
        assert (new.names(), new.arrived()) == (["a"], [])
        with refused(409, "BucketNotEmpty"):
            new.s3.delete_bucket(Bucket=new.bucket)
    migration.wait()

    def is_of_proof(request):
        return request.key == "a" and migration.status()["state"] == "verifying"

    def needs_no_source():
        before = len(source.seen(lambda request: "list-type" in request.query))
        return new.names() == ["a"] and len(source.seen(lambda request: "list-type" in request.query)) == before

    with ThreadPoolExecutor() as pool:
        with source.hold(is_of_proof) as proof:
            finished = pool.submit(migration.finish)
            proof.wait()
            wait_until(needs_no_source, "the gateway knows of the last pass")
            with asking(source), refused(404, "NoSuchKey"):
                new.get("b")
        assert finished.result()["state"] == "finished"
    with asking(source):
        assert (new.get("a"), new.names()) == (b"old", ["a"])


def test_buckets_that_name_each_other_do_not_loop(server, commands, proxy_to):
    itself = proxy_to(server)
    first, second, third = (Folder(server.s3(), new_bucket(server)) for _ in range(3))
    third.set_policy(
        {"Effect": "Allow", "Action": "s3:*", "Resource": [f"arn:aws:s3:::{third.bucket}{end}" for end in ("", "/*")]}
    )
    admin_cli(server).call("origin", "set", third.bucket, f"{itself.endpoint}/{third.bucket}/")
    with asking(itself, "HEAD"), refused(404, "NoSuchKey"):
        third.get("a")
    commands.start(itself, first.bucket, to=second.bucket).command("pause")
    circle = commands.refusal("start", f"{commands.remote(itself)}/{second.bucket}", first.bucket)
    assert "a migrating bucket of this cluster" in circle
    commands.start(itself, new_bucket(server), to=first.bucket).command("pause")
    itself.requests.clear()
    with refused(503, "ServiceUnavailable"):
        second.names()
    assert {(request.bucket, request.status) for request in itself.requests} == {(first.bucket, 421)}


def test_an_origin_serves_only_reads_of_missing_keys(server, proxy_to, tmp_path):
    with closing(Nginx(tmp_path / "nginx")) as nginx:
        nginx.access_key = nginx.secret_key = ""
        origin, new = proxy_to(nginx.start()), Folder(server.s3(), new_bucket(server))
        write_files(nginx.root, {"small": b"old", "large": LARGE, "other": b"old"})
        assert admin_cli(server).call("origin", "set", new.bucket, origin.endpoint)["problem"] is None
        assert (read_together(new, "small", 20), len(origin.seen(lambda request: request.method == "GET"))) == (
            {b"old"},
            1,
        )
        with origin.hold(lambda request: request.method == "GET" and "range" not in request.headers):
            facts = new.facts("large")
            assert new.get("large", Range="bytes=5-9") == LARGE[5:10]
        wait_until(lambda: new.names() == ["large", "small"], "the rest has followed")
        write_files(nginx.root, {"small": b"changed"})
        with asking(origin):
            assert (new.get("small"), new.facts("large")) == (b"old", facts)
            new.put("other", IfNoneMatch="*")
            new.delete_object("small")
        assert new.get("small") == b"changed"
        with refused(404, "NoSuchKey"):
            new.get("nowhere")
        origin.down()
        with refused(503, "ServiceUnavailable"):
            new.get("nowhere")
        assert "warning: a test request failed" in admin_cli(server).text("origin", "show", new.bucket)
        assert any(new.bucket in line and "the source is unavailable" in line for line in server.logs().splitlines())


def test_the_janitor_runs_for_an_abandoned_copy_from_an_origin(own_cairn, proxy_to, tmp_path):
    def janitor():
        return own_cairn.admin.show("job", "run", "replication-janitor", "--wait")

    with closing(Nginx(tmp_path / "nginx")) as nginx:
        nginx.access_key = nginx.secret_key = ""
        origin, new = proxy_to(nginx.start()), Folder(own_cairn.start().s3(), new_bucket(own_cairn))
        write_files(nginx.root, {"large": bytes(65 * MIB)})
        admin_cli(own_cairn).call("origin", "set", new.bucket, origin.endpoint)
        assert janitor()["state"] == "unused"
        origin.cut_body(lambda request: request.method == "GET" and "range" not in request.headers)
        new.get("large", Range="bytes=0-0")
        wait_until(lambda: janitor()["last_success"], "the janitor has run", 60)
