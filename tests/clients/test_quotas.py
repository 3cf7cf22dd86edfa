"""Quotas of buckets and accounts, with the commands of docs/operate/quotas.md."""

import io
import itertools
import tarfile
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from harness import forms, manual
from harness.accounts import Refused, admin_cli, new_account
from harness.errors import refused
from harness.kept_data import begin_upload, complete_upload
from harness.raw_http import connect, send
from harness.regions import administer
from harness.signing import UNSIGNED, plain
from harness.waiting import wait_until

LARGE = 100_000  # stored in fragments, and checked before the body is read


def quota(store, *words):
    return admin_cli(store).call("quota", *map(str, words))


def exceeded():
    return refused(403, "QuotaExceeded")


def fits(s3, bucket, key, size):
    try:
        s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    except ClientError as error:
        if error.response["Error"]["Code"] != "QuotaExceeded":
            raise
        return False
    return True


def signed_put(store, path, body, *headers, query=()):
    request = plain("PUT", path, store.host, headers=[("x-amz-content-sha256", UNSIGNED), *headers], body=body)
    return store.signer().sign(request.with_query(*query))


@pytest.mark.parametrize("size", [100, LARGE])
def test_every_kind_of_write_stops_at_the_quota(store, s3, bucket, size):
    body, old, new = bytes(size), {"Bucket": bucket, "Key": "old"}, {"Bucket": bucket, "Key": "new"}
    s3.put_object(**old, Body=body)
    upload = begin_upload(s3, new, [body])
    assert quota(store, "set", "--bucket", bucket, "--bytes", 3 * size - 1)["bytes"]["used"] == 2 * size
    for write in (
        lambda: s3.put_object(**new, Body=body),
        lambda: s3.put_object(**old, Body=body * 2),
        lambda: s3.put_object(**old, Body=body, WriteOffsetBytes=size),
        lambda: s3.copy_object(**new, CopySource=old),
        lambda: s3.upload_part(**new, UploadId=upload, PartNumber=2, Body=body),
        lambda: s3.upload_part_copy(**new, UploadId=upload, PartNumber=2, CopySource=old),
    ):
        with exceeded():
            write()
    archive, member = io.BytesIO(), tarfile.TarInfo("member")
    member.size = size
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(member, io.BytesIO(body))
    for request in (
        forms.post(store, bucket, forms.body_of(forms.signed(store, bucket, [("key", "form")]), body)),
        signed_put(store, f"/{bucket}/a.tar", archive.getvalue(), ("x-amz-meta-snowball-auto-extract", "true")),
    ):
        assert send(store.address, request).error_code() == "QuotaExceeded"

    # A full bucket still takes the writes that add nothing.
    s3.put_object(**old, Body=body[1:], WriteOffsetBytes=size)
    s3.put_object(**old, Body=bytes(2 * size - 1), ServerSideEncryption="AES256")
    s3.upload_part(**new, UploadId=upload, PartNumber=1, Body=body)
    complete_upload(s3, new, upload)
    s3.rename_object(Bucket=bucket, Key="renamed", RenameSource=f"/{bucket}/new")
    assert not fits(s3, bucket, "byte", 1)
    s3.delete_object(**old)
    assert fits(s3, bucket, "again", 2 * size - 1)


def test_old_versions_and_open_uploads_count_and_deletes_always_work(store, s3, bucket):
    at = {"Bucket": bucket, "Key": "key"}
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    quota(store, "set", "--bucket", bucket, "--objects", 3)
    versions = [s3.put_object(**at, Body=b"x")["VersionId"] for _ in range(2)]
    upload = begin_upload(s3, at, [])
    assert not fits(s3, bucket, "key", 0)
    with exceeded():
        s3.create_multipart_upload(**at)
    assert quota(store, "set", "--bucket", bucket, "--objects", 1)["objects"] == {"used": 3, "quota": 1}
    assert s3.delete_object(**at)["DeleteMarker"]
    for version in versions:
        s3.delete_object(**at, VersionId=version)
        assert not fits(s3, bucket, "key", 0)
    s3.abort_multipart_upload(**at, UploadId=upload)
    assert fits(s3, bucket, "key", 1)
    quota(store, "unset", "--bucket", bucket)
    assert fits(s3, bucket, "key", 1)


def test_a_known_length_is_refused_before_the_body(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=b"x")
    part = [("partNumber", "1"), ("uploadId", begin_upload(s3, {"Bucket": bucket, "Key": "key"}, []))]
    quota(store, "set", "--bucket", bucket, "--bytes", 10)
    append = [("x-amz-write-offset-bytes", "1")]
    for size, headers, query in [(LARGE, [], []), (11, [], []), (LARGE, append, []), (LARGE, [], part)]:
        request = signed_put(store, f"/{bucket}/key", bytes(size), ("Expect", "100-continue"), *headers, query=query)
        with connect(store.address) as connection, connection.makefile("rb") as answer:
            connection.sendall(request.head_bytes())
            assert answer.readline().startswith(b"HTTP/1.1 403")


def test_a_failed_condition_is_reported_before_a_full_quota(store, s3, bucket):
    at, source, body = {"Bucket": bucket, "Key": "key"}, {"Bucket": bucket, "Key": "source"}, bytes(LARGE)
    etag = s3.put_object(**at, Body=b"x")["ETag"]
    other = s3.put_object(**source, Body=body)["ETag"]
    quota(store, "set", "--bucket", bucket, "--bytes", 1)
    for write in (
        lambda **condition: s3.put_object(**at, Body=body, **condition),
        lambda **condition: s3.put_object(**at, Body=body, WriteOffsetBytes=1, **condition),
        lambda **condition: s3.copy_object(**at, CopySource=source, **condition),
    ):
        with exceeded():
            write(IfMatch=etag)
        with refused(412, "PreconditionFailed"):
            write(IfMatch=other)
    with refused(412, "PreconditionFailed"):
        s3.put_object(**at, Body=body, IfNoneMatch="*")


@pytest.mark.slow
def test_64_writers_over_several_shards_never_pass_a_quota_by_a_byte(store, bucket_names):
    account, most = new_account(store), 2_000_003
    clients = [account.client(store, gateway=number, max_pool_connections=64) for number in range(2)]
    # Buckets get random shards. Half of the buckets are older than the quota.
    s3, buckets = clients[0], [bucket_names() for _ in range(16)]
    for name in buckets[:8]:
        s3.create_bucket(Bucket=name)
    assert fits(s3, buckets[0], "before", 1234)
    quota(store, "set", "--account", account.account_id, "--bytes", most, "--buckets", 16)
    for name in buckets[8:]:
        s3.create_bucket(Bucket=name)
    with exceeded():
        s3.create_bucket(Bucket=bucket_names())

    def fill(writer):
        size, client, name = 3000 + 311 * writer, clients[writer // 16 % 2], buckets[writer % 16]
        return size * next(count for count in itertools.count() if not fits(client, name, f"{writer}/{count}", size))

    with ThreadPoolExecutor(64) as pool:
        written = 1234 + sum(pool.map(fill, range(64)))
    listed = [(name, entry) for name in buckets for entry in s3.list_objects_v2(Bucket=name).get("Contents", [])]
    assert most - 3000 < written == sum(entry["Size"] for _, entry in listed) <= most
    assert quota(store, "show", "--account", account.account_id)["bytes"] == {"used": written, "quota": most}

    # One write can get the room of all shards.
    for name, entries in itertools.groupby(listed, lambda pair: pair[0]):
        s3.delete_objects(Bucket=name, Delete={"Objects": [{"Key": entry["Key"]} for _, entry in entries]})
    assert not fits(s3, buckets[0], "all", most + 1)
    assert fits(s3, buckets[0], "all", most)
    s3.delete_object(Bucket=buckets[0], Key="all")
    for name in buckets:
        s3.delete_bucket(Bucket=name)


def test_the_commands_of_the_manual_work_and_quotas_survive_a_crash(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    shop = new_account(server, "shop")
    shop.client(server).create_bucket(Bucket="photos")
    printed = manual.run("Set a quota", environment=manual.shell_of(server))
    assert printed.endswith(manual.block("Set a quota", language="text"))
    assert quota(server, "set", "--account", "shop", "--bytes", 0)["buckets"]["quota"] == 100
    for words, message in {
        "--bucket missing --bytes 1": "there is no bucket",
        "--account missing --bytes 1": "there is no account",
        "--bucket photos --bytes 5Gb": "not a size",
        "--bucket photos --bytes 1,5TiB": "such as 64MiB, 1.5TiB or 500GB",
        "--bucket other:photos --bytes 1": "other:photos",
        "--bucket photos --buckets 1": "cannot be used with",
        "--account shop --buckets 100001": "at most 100000",
        "--bucket photos": "required",
        "--bytes 1": "required",
    }.items():
        with pytest.raises(Refused, match=message):
            quota(server, "set", *words.split())
    with pytest.raises(Refused, match="administrator"):
        admin_cli(server, shop).call("quota", "unset", "--account", "shop")
    assert "quotas checked" in admin_cli(server).text("job", "run", "quotas", "--wait", "--json")

    server.kill()
    s3 = shop.client(server.start())
    assert not fits(s3, "photos", "cat", 1)
    manual.run("Remove a quota", environment=manual.shell_of(server))
    assert fits(s3, "photos", "cat", 1)
    shown = quota(server, "show", "--bucket", "photos")
    assert (shown["bytes"]["quota"], shown["objects"]["quota"]) == (500 << 30, None)


def test_a_refused_replica_is_set_aside_until_there_is_room(own_regions):
    east, west, bucket = own_regions.east, own_regions.west, own_regions.link().replicate("photos")
    own_regions.wait_in_step(bucket)
    quota(west, "set", "--bucket", bucket, "--bytes", 10)
    s3, parts = east.s3(), {"Bucket": bucket, "Key": "parts"}
    complete_upload(s3, parts, begin_upload(s3, parts, [bytes(LARGE)]))
    assert fits(s3, bucket, "too long", 11) and fits(s3, bucket, "short", 10)

    def refusals():
        return sum(
            "DstQuotaExceeded" in str(one) for one in administer(east, "replication", "failures", bucket)["failures"]
        )

    wait_until(lambda: refusals() == 2, "two versions are set aside")
    wait_until(lambda: quota(west, "show", "--bucket", bucket)["bytes"]["used"] == 10, "the short version arrives")
    quota(west, "unset", "--bucket", bucket)
    own_regions.assert_equal(bucket)


def test_quotas_follow_a_carried_account(own_regions):
    east, west = own_regions.link().east, own_regions.west
    shop = new_account(east, "shop")
    shop.client(east).create_bucket(Bucket="photos")
    quota(east, "set", "--account", "shop", "--bytes", 100)
    manual.run("Prepare for a failover", environment=manual.shell_of(east))
    abroad = shop.client(west)
    abroad.create_bucket(Bucket="local")
    assert not fits(abroad, "local", "key", 101)

    def is_refused(size):
        return fits(abroad, "local", "key", 0) and not fits(abroad, "local", "key", size)

    quota(east, "set", "--account", "shop", "--bytes", 5)
    quota(east, "set", "--bucket", "photos", "--objects", 0)
    wait_until(lambda: is_refused(6), "west obeys the lower quota")
    wait_until(lambda: quota(west, "show", "--bucket", "photos")["objects"]["quota"] == 0, "the bucket's quota arrives")
    for holder in (["--account", "shop"], ["--bucket", "photos"]):
        with pytest.raises(Refused, match="home is region east"):
            quota(west, "unset", *holder)
    own_regions.wait_in_step("photos")
    administer(east, "region", "handover", "west")
    assert not fits(abroad, "photos", "key", 0)
    quota(west, "unset", "--bucket", "photos")
    assert fits(abroad, "photos", "key", 5)


def test_replication_keeps_the_quota_that_a_region_has_set(own_regions):
    east, west = own_regions.link().east, own_regions.west
    shop = new_account(east, "shop")
    administer(east, "region", "carry", "west", "--accounts", "shop")
    home, abroad = shop.client(east), shop.client(west)
    for s3, name in itertools.product((home, abroad), ("inward", "outward")):
        s3.create_bucket(Bucket=name)
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})

    quota(east, "set", "--bucket", "inward", "--bytes", 10)
    administer(east, "replication", "accept", "inward", "--from", "west")
    administer(west, "replication", "enable", "inward", "--to", "east")
    assert not fits(home, "inward", "key", 11)

    quota(west, "set", "--bucket", "outward", "--bytes", 10)
    quota(east, "set", "--bucket", "outward", "--objects", 7)
    rule = {"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": "arn:aws:s3:west::outward"}}
    rules = {"Role": "arn:aws:iam::123456789012:role/replication", "Rules": [rule]}
    home.put_bucket_replication(Bucket="outward", ReplicationConfiguration=rules)
    wait_until(lambda: quota(west, "show", "--bucket", "outward")["objects"]["quota"] == 7, "the home's quota arrives")
    assert not fits(abroad, "outward", "key", 11)


def test_a_full_standby_can_raise_its_copy_of_a_quota(own_regions):
    east, west = own_regions.link().east, own_regions.west
    s3, at = new_account(east, "shop").client(east), {"Bucket": "photos", "Key": "old"}
    s3.create_bucket(Bucket="photos")
    quota(east, "set", "--bucket", "photos", "--bytes", 10)
    manual.run("Prepare for a failover", environment=manual.shell_of(east))

    def wait_for_west(**wanted):
        wait_until(lambda: quota(west, "show", "--bucket", "photos")["bytes"] == wanted, f"west shows {wanted}")

    version = s3.put_object(**at, Body=bytes(9))["VersionId"]
    wait_for_west(used=9, quota=10)
    s3.delete_object(**at, VersionId=version)
    assert fits(s3, "photos", "new", 9)
    quota(west, "set", "--bucket", "photos", "--bytes", 50)
    wait_for_west(used=18, quota=50)
    assert quota(west, "unset", "--bucket", "photos")["bytes"]["quota"] == 10
