"""Two linked regions, seen by S3 clients: which changes are replicated, and what happens when the network fails."""

import hashlib
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
from botocore.exceptions import ClientError

from conftest import DEPLOYMENTS
from harness import manual
from harness.accounts import admin_cli
from harness.files import pattern
from harness.load import put_all
from harness.regions import admin_environment, administer, two_regions, versions_of, wait_for_object
from harness.waiting import DEADLINE_SECONDS, wait_until

KIB, MIB = 1024, 1024 * 1024
# The fields of an answer to HEAD that differ between a version and its replica.
OWN_FIELDS = {"ResponseMetadata", "ReplicationStatus"}

pytestmark = pytest.mark.xdist_group("regions")


@pytest.fixture(scope="module")
def linked(request, work_directory):
    with two_regions(work_directory, request.config.stash[DEPLOYMENTS]) as regions:
        yield regions.link()


@pytest.fixture
def regions(linked):
    """The linked regions that the tests of this file share. The network is healthy again after each test."""
    yield linked
    linked.restore()
    linked.set_round_trip(0)
    linked.to_west.bytes_per_second = None


@pytest.fixture
def east(regions):
    return regions.east.s3()


@pytest.fixture
def west(regions):
    return regions.west.s3()


@pytest.fixture
def one_way(regions, bucket_names):
    return regions.replicate(bucket_names())


@pytest.fixture
def two_way(regions, bucket_names):
    return regions.replicate(bucket_names(), "--two-way")


def shown(s3, **request):
    """Returns the fields of a version's HEAD answer that must be the same for its replica."""
    head = s3.head_object(**request, ChecksumMode="ENABLED")
    return {name: value for name, value in head.items() if name not in OWN_FIELDS}


def put(s3, bucket, key, body=b"body", **options):
    """Puts a version, and returns the parameters that name it in later requests."""
    version = s3.put_object(Bucket=bucket, Key=key, Body=body, **options)["VersionId"]
    return {"Bucket": bucket, "Key": key, "VersionId": version}


def put_in_parts(s3, bucket, key, parts, **options):
    """Completes a multipart upload with the part numbers 2, 4, 6 and so on. Returns the parameters that name the new
    version in later requests."""
    name = {"Bucket": bucket, "Key": key}
    upload = {**name, "UploadId": s3.create_multipart_upload(**name, **options)["UploadId"]}
    listed = [
        {"PartNumber": 2 * number, "ETag": s3.upload_part(**upload, PartNumber=2 * number, Body=part)["ETag"]}
        for number, part in enumerate(parts, 1)
    ]
    done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": listed})
    return {**name, "VersionId": done["VersionId"]}


def tags_of(s3, version):
    return {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(**version)["TagSet"]}


def set_tags(s3, version, **tags):
    tag_set = [{"Key": key, "Value": value} for key, value in tags.items()]
    s3.put_object_tagging(**version, Tagging={"TagSet": tag_set})


def test_the_five_commands_of_the_manual_link_two_fresh_servers(own_regions):
    east, west = own_regions.east, own_regions.west
    east.s3().create_bucket(Bucket="photos")
    east.s3().put_object(Bucket="photos", Key="old.jpg", Body=b"from before")
    heading = "Replicate to another region"
    invitation = manual.run(heading, "region invite\n", environment=manual.shell_of(west))
    token = next(word for word in invitation.split() if word.startswith("cairn1."))
    join = "region join TOKEN --name west\n"
    manual.run(heading, join, replace={"TOKEN": token}, environment=manual.shell_of(east))
    manual.run(heading, "--existing --two-way", environment=manual.shell_of(east))
    wait_for_object(west.s3(), **put(east.s3(), "photos", "new.jpg"))
    wait_for_object(east.s3(), **put(west.s3(), "photos", "back.jpg"))
    own_regions.assert_equal("photos")
    assert "in step" in manual.run(heading, "replication status photos", environment=manual.shell_of(east))
    assert "equal" in manual.run(heading, "replication verify photos\n", environment=manual.shell_of(east))

    # West knows the other region under a generated name. The failover commands in the manual call that region
    # `east`, so they fail until it is renamed.
    assert b"is linked with us-east-1-2" in admin_cli(west).run("region", "takeover", "east").stderr
    manual.run(heading, "region set us-east-1-2", environment=manual.shell_of(west))
    assert "east has answered" in manual.run("Take over", environment=manual.shell_of(west))


@pytest.mark.parametrize("size", [0, 100, 70 * KIB, 3 * MIB, 20 * MIB])
def test_a_version_arrives_with_everything_that_it_has(east, west, one_way, size):
    body = pattern(size, size)
    options = {"ContentType": "image/png", "CacheControl": "no-cache", "Metadata": {"camera": "old"}}
    options |= {"Tagging": "pet=cat", "ChecksumAlgorithm": "SHA256", "StorageClass": "STANDARD_IA"}
    version = put(east, one_way, "cat.png", body, **options)
    head = wait_for_object(west, **version)
    assert head["ReplicationStatus"] == "REPLICA" and head["ResponseMetadata"]["HTTPHeaders"]["x-cairn-replicated-at"]
    assert shown(west, **version) == shown(east, **version)
    assert west.get_object(**version)["Body"].read() == body and tags_of(west, version) == {"pet": "cat"}
    wait_until(lambda: east.head_object(**version)["ReplicationStatus"] == "COMPLETED", "east knows")


@pytest.mark.parametrize("encryption", [{}, {"ServerSideEncryption": "AES256"}], ids=["plain", "encrypted"])
def test_a_multipart_object_keeps_its_parts(regions, east, west, one_way, encryption):
    parts = [pattern(5 * MIB, 1), pattern(6 * MIB, 2), b"the end"]
    version = put_in_parts(east, one_way, "film", parts, **encryption)
    wait_for_object(west, **version)
    assert shown(west, **version) == shown(east, **version)
    assert [west.get_object(**version, PartNumber=number)["Body"].read() for number in (1, 2, 3)] == parts
    assert "Uploads" not in west.list_multipart_uploads(Bucket=one_way)
    regions.assert_equal(one_way)


@pytest.mark.parametrize("size", [10, 200 * KIB])
@pytest.mark.parametrize("mode", ["AES256", "aws:kms", "customer"])
def test_an_encrypted_version_keeps_its_etag_and_reads_in_the_other_region(east, west, one_way, mode, size):
    key = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32} if mode == "customer" else {}
    version = put(east, one_way, "secret", pattern(size, mode), **(key or {"ServerSideEncryption": mode}))
    assert wait_for_object(west, **version, **key)["ETag"] == east.head_object(**version, **key)["ETag"]
    assert west.get_object(**version, **key)["Body"].read() == pattern(size, mode)


def test_later_changes_follow_in_both_directions(regions, east, west, two_way):
    version = put(east, two_way, "key")
    wait_for_object(west, **version)
    set_tags(east, version, by="east")
    wait_until(lambda: tags_of(west, version) == {"by": "east"}, "the tags of east arrive")
    set_tags(west, version, by="west")
    wait_until(lambda: tags_of(east, version) == {"by": "west"}, "the tags of west arrive")
    east.delete_object(Bucket=two_way, Key="key")
    regions.assert_equal(two_way)
    assert west.list_objects_v2(Bucket=two_way)["KeyCount"] == 0


def test_a_lock_holds_in_the_other_region(regions, east, west, bucket_names):
    bucket = bucket_names()
    east.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    administer(regions.east, "replication", "enable", bucket, "--to", "west")
    until = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)
    version = put(east, bucket, "contract", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    assert wait_for_object(west, **version)["ObjectLockRetainUntilDate"] == until
    with pytest.raises(ClientError, match="AccessDenied"):
        west.delete_object(**version, BypassGovernanceRetention=True)


@pytest.mark.parametrize("options, left", [([], 1), (["--deletes"], 0)])
def test_a_delete_by_version_id_travels_only_if_the_rule_says_so(regions, east, west, bucket_names, options, left):
    bucket = regions.replicate(bucket_names(), *options)
    version = put(east, bucket, "key")
    wait_for_object(west, **version)
    east.delete_object(**version)
    regions.wait_in_step(bucket)
    assert len(versions_of(regions.west, bucket)) == left


def test_a_repair_brings_back_no_version_that_was_deleted_by_id(regions, east, west, two_way):
    versions = [put(east, two_way, key) for key in ("deleted in east", "deleted in west")]
    regions.wait_in_step(two_way)
    east.delete_object(**versions[0])
    west.delete_object(**versions[1])
    regions.verify(two_way, "--repair")
    before = regions.route(two_way)["compared_at_ms"]
    administer(regions.east, "replication", "resync", two_way)
    wait_until(lambda: regions.route(two_way)["compared_at_ms"] != before, "the comparison has ended")
    # Both rules keep the deletes local. East wrote both versions, so its comparison must count both.
    assert [way["changed_latest"] for way in regions.verify(two_way)["directions"]] == [2, 0]
    assert [entry[0] for entry in versions_of(regions.east, two_way)] == ["deleted in west"]
    assert [entry[0] for entry in versions_of(regions.west, two_way)] == ["deleted in east"]


def test_existing_objects_arrive_only_on_request(regions, east, bucket_names):
    bucket = bucket_names()
    east.create_bucket(Bucket=bucket)
    put_all(regions.east, bucket, [(f"old/{number}", 100 * number) for number in range(200)])
    administer(regions.east, "replication", "enable", bucket, "--to", "west")
    put(east, bucket, "new")
    regions.wait_in_step(bucket)
    assert [entry[0] for entry in versions_of(regions.west, bucket)] == ["new"]
    administer(regions.east, "replication", "enable", bucket, "--to", "west", "--existing")
    regions.assert_equal(bucket)
    assert versions_of(regions.west, bucket)[-1][1] == "null"


def test_regions_that_both_write_during_a_cut_agree_afterwards(regions, east, west, two_way):
    shared = put(east, two_way, "shared")
    regions.wait_in_step(two_way)
    regions.cut()
    for turn in range(6):
        last = put((east, west)[turn % 2], two_way, "contested", f"turn {turn}".encode())
    set_tags(west, shared, by="west")
    set_tags(east, shared, by="east again")
    assert west.head_object(**last)["ReplicationStatus"] == "PENDING"
    wait_until(lambda: regions.route(two_way)["reason"], "the status says what is wrong")
    route = regions.route(two_way)
    assert route["state"] != "in-step" and route["lag_versions"] == 4, route
    regions.restore()
    regions.assert_equal(two_way)
    assert len(versions_of(regions.east, two_way)) == 7
    assert tags_of(east, shared) == tags_of(west, shared) == {"by": "east again"}


def test_corrupted_bytes_on_the_wire_never_reach_a_replica(regions, east, one_way):
    for number in range(10):
        regions.to_west.corrupt()
        put(east, one_way, f"key {number}", pattern(300 * KIB, number))
    regions.assert_equal(one_way)


def test_a_frozen_destination_delays_no_client_of_the_source(regions, one_way):
    regions.to_west.freeze()
    put_all(regions.east, one_way, [(f"key {number}", 30 * KIB) for number in range(100)])
    assert regions.route(one_way)["lag_versions"] == 100 and versions_of(regions.west, one_way) == []
    regions.restore()
    regions.assert_equal(one_way)


@pytest.mark.alone
def test_a_slow_object_delays_only_its_own_key(regions, east, west, one_way):
    regions.to_west.bytes_per_second = 2 * MIB
    large = put_in_parts(east, one_way, "large", [pattern(20 * MIB, number) for number in range(3)])
    for number in range(16):
        put(east, one_way, f"small {number}")
    wait_until(lambda: len(versions_of(regions.west, one_way)) >= 16, "the small objects arrive")
    assert east.head_object(**large)["ReplicationStatus"] == "PENDING"
    regions.to_west.bytes_per_second = None
    regions.assert_equal(one_way)


@pytest.mark.alone
def test_a_large_object_resumes_after_a_cut(regions, east, west, one_way):
    parts = [pattern(5 * MIB, number) for number in range(24)]
    size, wire = 120 * MIB, regions.to_west
    wire.bytes_per_second, before = 20 * MIB, wire.forwarded
    version = put_in_parts(east, one_way, "large", parts)
    wait_until(lambda: wire.forwarded - before > 0.75 * size, "most of the object has travelled")
    regions.cut()
    wire.bytes_per_second = None
    regions.restore()
    wait_for_object(west, DEADLINE_SECONDS, **version)
    assert wire.forwarded - before < 1.6 * size, "the object travelled again from its beginning"
    assert hashlib.md5(west.get_object(**version)["Body"].read()).digest() == hashlib.md5(b"".join(parts)).digest()


@pytest.mark.alone
def test_versions_of_one_key_travel_together(regions, east, one_way):
    round_trip, count = 0.5, 400
    administer(regions.east, "replication", "pause", one_way)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: put(east, one_way, "hot", str(number).encode()), range(count)))
    regions.set_round_trip(round_trip)
    administer(regions.east, "replication", "resume", one_way)
    # The backlog shrinks by one step in each round trip. On a slow machine, this test only sees fewer of the steps.
    backlogs = set()

    def is_delivered():
        backlogs.add(regions.route(one_way)["lag_versions"])
        return 0 in backlogs

    wait_until(is_delivered, "all versions arrive")
    assert len(backlogs) < count / 5, "fewer than five versions shared a round trip"
    regions.set_round_trip(0)
    regions.assert_equal(one_way)


def test_refused_versions_are_listed_and_arrive_when_the_cause_is_gone(regions, east, west, one_way):
    west.put_bucket_versioning(Bucket=one_way, VersioningConfiguration={"Status": "Suspended"})
    version = put(east, one_way, "key")
    wait_until(lambda: east.head_object(**version)["ReplicationStatus"] == "FAILED", "the version fails")
    (failure,) = administer(regions.east, "replication", "failures", one_way)["failures"]
    assert (failure["key"], failure["reason"]) == ("key", "DstBucketUnversioned")
    assert regions.route(one_way)["set_aside"] == 1 and not regions.verify(one_way)["equal"]
    west.put_bucket_versioning(Bucket=one_way, VersioningConfiguration={"Status": "Enabled"})
    regions.assert_equal(one_way, 120)


def test_a_replicated_bucket_can_be_deleted_while_the_destination_is_away(regions, east, one_way):
    regions.cut()
    east.delete_object(**put(east, one_way, "key"))
    east.delete_bucket(Bucket=one_way)
    routes = administer(regions.east, "replication", "status")["routes"]
    assert one_way not in [route["source"]["bucket"] for route in routes]
