"""Replication to a remote: a bucket on any S3 server."""

import os
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from urllib.request import urlopen

import pytest

from harness.accounts import AdminCli, admin_url, new_account, random_name
from harness.bucket_comparison import contents_of, differences, listed_versions
from harness.ceph import SHARES_CEPH
from harness.errors import refused
from harness.fault_proxy import download_of, is_listing, is_write
from harness.foreign_stores import new_bucket, rclone
from harness.migration import SECONDS, Migrate
from harness.oss_clients import oss_bucket
from harness.remote_route import RemoteRoute, disable_all, history, replicate, tag, tags, write
from harness.waiting import wait_until

MIB = 1 << 20
CUT_SECONDS = 60


@pytest.fixture
def migrate(migrate, proxy_to):
    yield migrate
    disable_all(migrate.store)


@pytest.fixture(params=["minio", "seaweedfs", pytest.param("ceph", marks=SHARES_CEPH)])
def foreign(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def s3(cairn):
    return cairn.s3()


def write_parts(s3, bucket, key, *bodies):
    at = {"Bucket": bucket, "Key": key, "UploadId": s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]}
    parts = [
        {"PartNumber": n, "ETag": s3.upload_part(**at, PartNumber=n, Body=body)["ETag"]}
        for n, body in enumerate(bodies, 1)
    ]
    return s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})["ETag"]


def is_put(request):
    return request.method == "PUT" and request.key != ""


def test_an_unversioned_bucket_sends_the_present_state_of_each_key(migrate, cairn, s3, foreign):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, foreign, "--deletes")
    for key in ("overwritten", "copied", "appended", "renamed", "deleted", "tagged", "ü +%&?/x"):
        write(s3, bucket, key, b"1")
    write(s3, bucket, "empty", b"")
    write(s3, bucket, "encrypted", b"clear", ServerSideEncryption="aws:kms", Tagging="t=a%20b", CacheControl="no-cache")
    assert route.settled() == history(cairn, bucket)

    write(s3, bucket, "overwritten", b"2", None, b"3")
    s3.copy_object(
        Bucket=bucket, Key="copied", CopySource=f"{bucket}/copied", MetadataDirective="REPLACE", Metadata={"a": "b"}
    )
    write(s3, bucket, "appended", b"2", WriteOffsetBytes=1)
    s3.rename_object(Bucket=bucket, Key="moved", RenameSource="renamed")
    write(s3, bucket, "deleted", None)
    tag(s3, bucket, "tagged", "new")
    assert route.settled() == history(cairn, bucket)
    assert route.differences("--deep") == {}
    copies, own = contents_of(foreign, route.copy), s3.head_object(Bucket=bucket, Key="copied")
    assert differences(contents_of(cairn, bucket), copies, ["time", "etag", "metadata"]) == []
    metadata = copies["copied"][0]["metadata"]
    assert (metadata["a"], metadata["cairn-etag"], own["ReplicationStatus"]) == ("b", own["ETag"][1:-1], "COMPLETED")
    assert "Status" not in s3.get_bucket_versioning(Bucket=bucket)


def test_folder_objects_travel_and_their_deletes_spare_the_keys_below(migrate, cairn, s3, foreign):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, foreign, "--deletes")
    for key in ("empty/", "full/", "full/a"):
        write(s3, bucket, key, b"")
    assert route.settled() == history(cairn, bucket)
    write(s3, bucket, "full/", None)
    assert "full/a" in route.settled()


def test_each_version_arrives_once_and_in_order(migrate, cairn, s3, foreign):
    bucket = new_bucket(cairn, versioned=True)
    write(s3, bucket, "old", b"1", b"1", None, b"2", None)
    route = replicate(migrate, bucket, foreign, "--deletes", "--existing")
    large = write(s3, bucket, "new", b"1", os.urandom(3 * MIB), b"3", None, b"4")[1]
    first, marker = write(s3, bucket, "undeleted", b"1", None)
    assert route.settled() == history(cairn, bucket)

    s3.delete_object(Bucket=bucket, Key="new", VersionId=large)
    s3.delete_object(Bucket=bucket, Key="undeleted", VersionId=marker)
    tag(s3, bucket, "undeleted", "new", VersionId=first)
    assert route.settled() == history(cairn, bucket)
    assert tags(foreign, route.copy, "undeleted") == ["new"]
    assert route.differences("--deep") == {}
    before = listed_versions(foreign, route.copy)
    route.text("resync")
    route.wait()
    assert listed_versions(foreign, route.copy) == before


@pytest.mark.parametrize("versioned", [False, True])
def test_a_backup_survives_deletes(migrate, cairn, s3, proxy, versioned):
    bucket = new_bucket(cairn, versioned=versioned)
    route = replicate(migrate, bucket, proxy)
    (version,) = write(s3, bucket, "a", b"1")
    route.wait()
    write(s3, bucket, "a", None)
    s3.delete_object(Bucket=bucket, Key="a", VersionId=version or "null")
    route.text("resync")
    assert route.settled() == {"a": [b"1"]}
    assert proxy.seen(lambda request: request.method == "DELETE") == []


def test_a_new_version_costs_one_look_and_survives_a_lost_answer_and_a_damaged_body(migrate, cairn, s3, proxy):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, proxy)
    write(s3, bucket, "a", b"1", b"2")
    route.wait()
    proxy.requests.clear()
    write(s3, bucket, "a", b"3")
    route.wait()
    head, put = proxy.seen(lambda request: request.key or is_listing(request))
    assert head.method == "HEAD" and {"if-match", "content-md5"} <= put.headers.keys()

    damaged = proxy.intercept(lambda request, forward: forward(replace(request, body=b"x")), is_put, times=1)
    write(s3, bucket, "a", b"3")
    route.wait()
    lost = proxy.lose_answer(is_put, times=1)
    write(s3, bucket, "a", b"3")
    assert route.settled() == history(cairn, bucket)
    assert lost.hits and damaged.hits


def test_a_store_without_conditions_and_tags_gets_plain_requests(migrate, cairn, s3, proxy):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, proxy, "--deletes")
    unknown = {"if-match", "if-none-match", "x-amz-tagging"}
    proxy.refuse(501, "NotImplemented", lambda request: unknown & request.headers.keys() or "tagging" in request.query)
    write(s3, bucket, "a", b"1", Tagging="t=1")
    assert route.settled() == {"a": [b"1"]}
    write(s3, bucket, "a", None)
    assert route.settled() == {}


def test_an_upload_goes_on_after_a_crash_and_none_is_left(own_cairn, minio, proxy):
    s3, bucket = own_cairn.start().s3(), new_bucket(own_cairn, versioned=True)
    route = replicate(Migrate(own_cairn), bucket, proxy)
    others = minio.s3().create_multipart_upload(Bucket=route.copy, Key="gone")["UploadId"]

    def first_parts():
        return proxy.seen(lambda request: request.query.get("partNumber") == "1" and request.status == 200)

    second_parts = proxy.hold(lambda request: request.query.get("partNumber") == "2", times=2)
    etag = write_parts(s3, bucket, "kept", os.urandom(5 * MIB), b"end")
    write_parts(s3, bucket, "gone", bytes(5 * MIB), b"end")
    write(s3, bucket, "kept", b"newer")
    wait_until(lambda: len(first_parts()) == 2, "the first parts have arrived", SECONDS)
    second_parts.wait(2)
    s3.delete_object(Bucket=bucket, Key="gone", VersionId=s3.head_object(Bucket=bucket, Key="gone")["VersionId"])
    own_cairn.kill()
    own_cairn.start()
    assert route.settled() == history(own_cairn, bucket)
    assert len(first_parts()) == 2
    assert listed_versions(minio, route.copy)["kept"][1]["etag"] == etag
    assert len(minio.s3().list_multipart_uploads(Bucket=route.copy, Prefix="gone")["Uploads"]) == 1
    minio.s3().list_parts(Bucket=route.copy, Key="gone", UploadId=others)

    with proxy.hold(lambda request: "partNumber" in request.query) as held:
        write_parts(own_cairn.s3(), bucket, "late", bytes(3 * MIB))
        held.wait()
        route.text("disable")
        assert "Uploads" not in minio.s3().list_multipart_uploads(Bucket=route.copy, Prefix="late")


def test_older_versions_that_a_migration_imports_late_end_below_the_newer_ones(migrate, cairn, s3, minio, proxy):
    bucket = new_bucket(minio, versioned=True)
    oldest = write(minio.s3(), bucket, "a", b"1", None, b"2")[0]
    route = replicate(migrate, new_bucket(cairn, bucket, versioned=True), minio, "--deletes")
    with proxy.hold(lambda request: download_of("a")(request) and request.query.get("versionId") == oldest) as held:
        migration = migrate.start(proxy, bucket)
        held.wait()
        write(s3, bucket, "a", None, b"3")
        assert route.settled()["a"][-1] == b"3"
    migration.wait()
    assert route.settled() == {"a": [b"1", None, b"2", None, b"3"]}


def test_locks_follow_and_a_migration_back_restores_ids_and_times(migrate, cairn, s3, minio):
    bucket, until = new_bucket(cairn, locked=True), datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    route = replicate(migrate, bucket, minio, "--deletes")
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until, "ObjectLockLegalHoldStatus": "ON"}
    ids = write(s3, bucket, "a", b"1", b"2", b"3", b"4", **lock)
    longer, cleared, removed, _ = ({"Bucket": bucket, "Key": "a", "VersionId": version} for version in ids)
    route.wait()
    route.text("pause")
    s3.put_object_retention(**longer, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until + timedelta(days=1)})
    s3.put_object_retention(**cleared, Retention={}, BypassGovernanceRetention=True)
    for version in (cleared, removed):
        s3.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
    s3.delete_object(**removed, BypassGovernanceRetention=True)
    route.text("resume")
    assert route.settled() == {"a": [b"1", b"2", b"4"]}
    restored = migrate.start(minio, route.copy)
    restored.finish()
    assert differences(contents_of(cairn, bucket), contents_of(cairn, restored.bucket)) == []


def test_a_symlink_leaves_as_an_empty_object_and_comes_back_as_a_link(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, minio)
    write(s3, bucket, "ü +/target", b"bytes")
    oss_bucket(cairn, bucket).put_symlink("ü +/target", "link")
    assert route.settled() == {"link": [b""], "ü +/target": [b"bytes"]}
    assert route.differences("--deep") == {}
    restored = migrate.start(minio, route.copy)
    restored.finish()
    read = oss_bucket(cairn, restored.bucket).get_object("link")
    assert (read.object_type, read.read()) == ("Symlink", b"bytes")


def test_versions_that_cannot_leave_are_set_aside_and_stop_no_other(migrate, cairn, s3, proxy):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, proxy, "--deletes")
    with proxy.refuse(403, "AccessDenied", lambda request: request.body == b"denied"):
        (secret,) = write(s3, bucket, "secret", b"1", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        (slash,) = write(s3, bucket, "/secret", b"3")
        write(s3, bucket, "secret", b"2")
        denied, _ = write(s3, bucket, "a", b"denied", b"2")
        failures = {"secret": "SrcCustomerKey", "/secret": "DstKeyNotSupported", "a": "DstPutObjectNotPermitted"}
        route.wait_for_failures(failures)
        assert s3.head_object(Bucket=bucket, Key="a", VersionId=denied)["ReplicationStatus"] == "FAILED"
        assert route.copies() == {"a": [b"2"], "secret": [b"2"]}
        assert route.differences() == dict.fromkeys(failures, "missing")
    s3.delete_object(Bucket=bucket, Key="secret", VersionId=secret)
    s3.delete_object(Bucket=bucket, Key="/secret", VersionId=slash)
    assert route.settled() == {"a": [b"denied", b"2"], "secret": [b"2"]}


@pytest.mark.parametrize("versioned", [False, True])
def test_verify_names_each_difference_and_a_repair_mends_it(migrate, cairn, s3, minio, versioned):
    bucket, there = new_bucket(cairn, versioned=versioned), minio.s3()
    route = replicate(migrate, bucket, minio, "--deletes")
    for key in ("deleted", "overwritten", "tagged", "rotten", "same"):
        write(s3, bucket, key, b"1", ServerSideEncryption="aws:kms")
    route.wait()
    write(there, route.copy, "deleted", None)
    write(there, route.copy, "overwritten", b"2")
    write(there, route.copy, "rotten", b"2", Metadata=there.head_object(Bucket=route.copy, Key="rotten")["Metadata"])
    write(there, route.copy, "theirs", b"1")
    tag(there, route.copy, "tagged", "theirs")
    found = dict.fromkeys(["deleted", "overwritten"], "different" if versioned else "missing") | {"tagged": "different"}
    assert route.differences() == found
    route.wait("differs")
    assert route.differences("--deep") == found | {"rotten": "different-body"}
    assert route.differences("--deep", "--repair") == {}
    write(there, route.copy, "same", None)
    route.text("resync")
    assert [bodies[-1] for bodies in route.settled().values()] == [b"1"] * 6


def test_a_backfill_crosses_pages_and_leaves_other_prefixes_out(migrate, cairn, s3, minio):
    bucket = new_bucket(cairn, versioned=True)
    for number in range(335):
        write(s3, bucket, f"{'in' if number > 325 else 'ex'}/{number}", b"1", b"2", b"3")
    route = replicate(migrate, bucket, minio, "--existing", "--prefix", "in/")
    assert route.settled() == {f"in/{number}": [b"1", b"2", b"3"] for number in range(326, 335)}
    assert "27 versions, 0 in flight" in route.text("verify")


def test_only_an_administrator_names_a_remote_in_a_rule(migrate, cairn, s3, minio):
    remote, copy, bucket = migrate.remote(minio), new_bucket(minio), new_bucket(cairn)

    def rules(to):
        rule = {
            "ID": "r",
            "Status": "Enabled",
            "Priority": 1,
            "Filter": {},
            "DeleteMarkerReplication": {"Status": "Enabled"},
        }
        return {
            "Role": "arn:aws:iam::000000000000:role/r",
            "Rules": [rule | {"Destination": {"Bucket": f"arn:aws:s3:{remote}::{to}"}}],
        }

    with refused(400, "InvalidRequest"):
        s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration=rules("no-such-bucket"))
    s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration=rules(copy))
    route = RemoteRoute(cairn, bucket, minio, copy)
    write(s3, bucket, "a", b"1")
    assert route.settled() == {"a": [b"1"]}
    write(s3, bucket, "a", None)
    assert route.settled() == {}

    tenant, owned = new_account(cairn).client(cairn), random_name("owned")
    tenant.create_bucket(Bucket=owned)
    with refused(400, "InvalidRequest"):
        tenant.put_bucket_replication(Bucket=owned, ReplicationConfiguration=rules(copy))
    route.text("disable")
    replicate(migrate, owned, minio, to=copy)
    given = tenant.get_bucket_replication(Bucket=owned)["ReplicationConfiguration"]
    tenant.put_bucket_replication(Bucket=owned, ReplicationConfiguration=given)
    with refused(403, "AccessDenied"):
        tenant.put_bucket_replication(Bucket=owned, ReplicationConfiguration=rules(copy))


def test_enable_refuses_what_a_remote_cannot_be(migrate, cairn):
    bucket, remote = new_bucket(cairn), migrate.remote(cairn)
    for flags, words in [
        ([f"{remote}/{bucket}"], "same as the source"),
        ([remote], "name its bucket"),
        (["unknown/bucket"], "no remote 'unknown'"),
        ([f"{remote}/other", "--two-way"], "linked region"),
        ([f"{remote}/other/prefix"], "not a valid bucket name"),
    ]:
        done = AdminCli(cairn).run("replication", "enable", bucket, "--to", *flags)
        assert done.returncode == 1 and words in done.stderr.decode(), done


@pytest.mark.parametrize("versioned", [False, True])
def test_nothing_loops_if_the_remote_replicates_back(migrate, cairn, s3, versioned):
    one, other = (new_bucket(cairn, versioned=versioned) for _ in range(2))
    routes = [replicate(migrate, source, cairn, "--deletes", to=to) for source, to in [(one, other), (other, one)]]
    written = []
    for bucket, body in [(one, b"1"), (other, b"2"), (one, b"3"), (one, None), (other, b"4")]:
        write(s3, bucket, "a", body)
        written = [*written, body] if versioned else [body] * (body is not None)
        for route in routes * 2:
            route.wait()
        assert [route.settled().get("a", []) for route in routes] == [written] * 2


@pytest.mark.parametrize("versioned", [False, True])
def test_write_back_sends_the_changes_of_clients_and_no_import(migrate, cairn, s3, foreign, proxy_to, versioned):
    source, bucket, proxy = new_bucket(foreign, versioned=versioned), random_name("bucket"), proxy_to(foreign)
    keys = ("deleted", "overwritten", "purged", "tagged", "untouched", "vanished")
    ids = {key: write(foreign.s3(), source, f"old/{key}", b"0", b"1")[1] or "null" for key in keys}
    route = RemoteRoute(cairn, bucket, proxy, source)
    with proxy.hold(
        lambda request: (
            download_of("old/untouched")(request)
            or ("if-match" in request.headers and download_of("old/deleted")(request))
        )
    ):
        migration = migrate.start(proxy, f"{source}/old/", "--write-back", to=f"{bucket}/new/")
        write(s3, bucket, "new/deleted", None)
        write(s3, bucket, "new/overwritten", b"2")
        write(s3, bucket, "outside", b"2")
        route.text("resync")
        route.wait()
    marker = write(s3, bucket, "new/added", b"2", None)[1]
    route.wait()
    migration.wait()
    s3.delete_object(Bucket=bucket, Key="new/added", VersionId=marker or "null")
    tag(s3, bucket, "new/tagged", "new")
    s3.delete_object(Bucket=bucket, Key="new/purged", VersionId=ids["purged"])
    foreign.s3().delete_object(Bucket=source, Key="old/vanished")
    route.wait()
    assert migration.finish()["state"] == "finished"

    own = {key.replace("new/", "old/"): bodies for key, bodies in history(cairn, bucket).items() if key != "outside"}
    assert route.settled() == own
    current = {key[4:]: bodies[-1] for key, bodies in own.items() if bodies[-1]}
    assert current == {"overwritten": b"2", "tagged": b"1", "untouched": b"1"} | (
        {"added": b"2", "purged": b"0"} if versioned else {}
    )
    assert tags(foreign, source, "old/tagged") == ["new"]
    assert {request.key for request in proxy.seen(is_write)}.isdisjoint({"old/untouched", "old/vanished"})
    assert "ReplicationStatus" not in s3.head_object(Bucket=bucket, Key="new/untouched")


def test_write_back_spares_a_later_write_at_the_source(migrate, cairn, s3, minio):
    bucket = new_bucket(minio)
    migration, route = migrate.start(minio, bucket, "--write-back"), RemoteRoute(cairn, bucket, minio, bucket)
    route.text("pause")
    write(s3, bucket, "a", b"here")
    write(s3, bucket, "b", None)
    for key in "ab":
        write(minio.s3(), bucket, key, b"there")
    route.text("resume")
    route.wait_for_failures({"a": "DstChanged", "b": "DstChanged"})
    assert route.copies() == {"a": [b"there"], "b": [b"there"]}
    assert migration.wait()["conflicts"] == 2
    write(s3, bucket, "a", b"again")
    write(s3, bucket, "b", None)
    assert route.settled() == {"a": [b"again"]}


def test_a_bucket_reaches_seaweedfs_across_a_cut_of_a_minute_and_comes_back(migrate, cairn, s3, seaweedfs, proxy_to):
    bucket, proxy = new_bucket(cairn), proxy_to(seaweedfs)
    route = replicate(migrate, bucket, proxy, "--deletes")
    for number in range(30):
        write(s3, bucket, f"{number % 3}/{number}", os.urandom(number * 1000))
    proxy.down()
    end = time.monotonic() + CUT_SECONDS
    write_parts(s3, bucket, "parts", os.urandom(5 * MIB), b"end")
    write(s3, bucket, "large", os.urandom(17 * MIB), ServerSideEncryption="aws:kms")
    while time.monotonic() < end:
        number += 1
        write(s3, bucket, f"{number % 3}/{number % 45}", os.urandom(number) if number % 4 else None)
        # This is the pace of the writer.
        time.sleep(0.2)
    assert route.wait("unreachable")["set_aside"] == 0
    assert s3.head_object(Bucket=bucket, Key="large")["ReplicationStatus"] == "PENDING"
    with urlopen(f"{admin_url(cairn)}/metrics") as metrics:
        assert f'cairn_replication_lag_seconds{{region="remote:{migrate.remote(proxy)}"}}' in metrics.read().decode()
    proxy.up()
    route.wait()
    rclone("check", "--download", f"a:{bucket}", f"b:{route.copy}", a=cairn, b=seaweedfs)
    assert route.differences("--deep") == {}
    restored = migrate.start(seaweedfs, route.copy)
    restored.finish()
    assert differences(contents_of(cairn, bucket), contents_of(cairn, restored.bucket)) == []
