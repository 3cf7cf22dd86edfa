"""A replica gets the default encryption and the default retention of its bucket. The source never notices."""

import contextlib
import io
import os
from datetime import UTC, datetime, timedelta

import pytest

from harness import releases
from harness.accounts import AdminCli, admin_cli, new_account, new_bucket_name
from harness.encryption import encrypt
from harness.errors import refused
from harness.files import read_live_files
from harness.regions import Regions, SmallServer, administer, versions_of, wait_for_object
from harness.replication import create_versioned, rule, set_rules, wait_for_failures
from harness.waiting import wait_until

MIB = 1 << 20
MARK = b"a text that no disk of the destination may hold"
PHOTOS = {"Bucket": "photos"}


def retain(s3, bucket, mode="COMPLIANCE"):
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": mode, "Days": 1}}}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=lock)


def put_every_size(s3, bucket):
    """Stores an inline object, a small one, one of two pieces, and one of two parts. Returns the bodies by key."""
    sizes = {"inline": 0, "small": 300_000, "pieces": 17 * MIB, "parts": 9 * MIB}
    bodies = {key: MARK + os.urandom(size) for key, size in sizes.items()}
    for key in ("inline", "small", "pieces"):
        s3.put_object(Bucket=bucket, Key=key, Body=bodies[key])
    s3.upload_fileobj(io.BytesIO(bodies["parts"]), bucket, "parts")
    return bodies


def facts_of(s3, **at):
    """Returns the ETag, the checksums and the parts of an object."""
    answer = s3.get_object_attributes(**at, ObjectAttributes=["ETag", "Checksum", "ObjectParts", "ObjectSize"])
    return {name: value for name, value in answer.items() if name != "ResponseMetadata"}


def read(s3, **at):
    return s3.get_object(**at)["Body"].read()


def protection_of(s3, **at):
    head = wait_for_object(s3, **at)
    return head.get("ServerSideEncryption"), head.get("ObjectLockMode")


def is_equal(store, bucket):
    return administer(store, "replication", "verify", bucket, "--deep", check=False)["equal"]


class Backup:
    """A bucket with object lock, and a bucket of the same account to which it is replicated."""

    def __init__(self, store):
        self.account = new_account(store)
        self.s3, self.source, self.destination = self.account.client(store), new_bucket_name(), new_bucket_name()
        for bucket in (self.source, self.destination):
            self.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
        set_rules(self.s3, self.source, rule(self.destination))

    def replicated(self, key):
        """Stores an object, and returns the protection of its replica."""
        self.s3.put_object(Bucket=self.source, Key=key, Body=b"x")
        return protection_of(self.s3, Bucket=self.destination, Key=key)


@pytest.fixture
def backup(store):
    made = Backup(store)
    yield made
    made.s3.delete_bucket_replication(Bucket=made.source)


@pytest.mark.slow
def test_a_locked_backup_bucket_refuses_the_delete_of_a_replica(store, backup):
    s3 = backup.s3
    assert backup.replicated("before") == (None, None)
    retain(s3, backup.destination)
    assert backup.replicated("key") == (None, "COMPLIANCE")
    own = {"Bucket": backup.source, "Key": "key"}
    own["VersionId"] = s3.head_object(**own)["VersionId"]
    replica = {**own, "Bucket": backup.destination}
    retention = s3.get_object_retention(**replica)["Retention"]
    assert abs(retention["RetainUntilDate"] - datetime.now(UTC) - timedelta(days=1)) < timedelta(minutes=5)

    shorter = {"Mode": "GOVERNANCE", "RetainUntilDate": datetime.now(UTC) + timedelta(hours=1)}
    for number, wanted in enumerate((shorter, {})):
        s3.put_object_retention(**own, Retention=wanted, BypassGovernanceRetention=True)
        tags = [{"Key": "round", "Value": str(number)}]
        s3.put_object_tagging(**own, Tagging={"TagSet": tags})
        wait_until(lambda tags=tags: s3.get_object_tagging(**replica)["TagSet"] == tags, "the change arrives")
        assert s3.get_object_retention(**replica)["Retention"] == retention
        with refused(403, "AccessDenied"):
            s3.delete_object(**replica, BypassGovernanceRetention=True)
    assert is_equal(store, backup.source)
    s3.put_object_tagging(**replica, Tagging={"TagSet": []})
    assert not is_equal(store, backup.source)


@pytest.mark.slow
def test_replicas_of_every_size_are_encrypted_and_keep_etag_checksums_and_parts(store, backup):
    s3 = backup.s3
    encrypt(s3, backup.destination)
    for key, body in put_every_size(s3, backup.source).items():
        replica = {"Bucket": backup.destination, "Key": key}
        assert protection_of(s3, **replica) == ("AES256", None)
        assert facts_of(s3, **replica) == facts_of(s3, Bucket=backup.source, Key=key)
        assert read(s3, **replica) == body and read(s3, **replica, Range="bytes=-20") == body[-20:]
    assert is_equal(store, backup.source)


def test_a_replica_waits_until_the_default_kms_key_can_be_used(store, backup):
    s3, kms = backup.s3, AdminCli(store)
    name = f"key-{backup.source[-12:]}"
    key = kms.call("kms", "create", name)
    encrypt(s3, backup.destination, key["arn"])
    s3.put_object(Bucket=backup.source, Key="small", Body=b"x")
    s3.upload_fileobj(io.BytesIO(bytes(9 * MIB)), backup.source, "parts")
    wait_for_failures(store, backup.source, small="DstKmsKeyNotFound", parts="DstKmsKeyNotFound")
    failures = administer(store, "replication", "failures", backup.source)
    assert "default encryption" in str(failures) and name in str(failures)
    assert "Versions" not in s3.list_object_versions(Bucket=backup.destination)

    kms.call("kms", "share", name, "--with", backup.account.account_id)
    for stored in ("small", "parts"):
        replica = wait_for_object(s3, Bucket=backup.destination, Key=stored)
        assert replica["SSEKMSKeyId"] == key["arn"]
        assert replica["ETag"] == s3.head_object(Bucket=backup.source, Key=stored)["ETag"]

    def is_set_aside():
        s3.put_object(Bucket=backup.source, Key="late", Body=b"x")
        return "DstKmsKeyInvalidState" in str(administer(store, "replication", "failures", backup.source))

    # A replicator uses a cached key for a few seconds. A change of tags needs no key.
    kms.call("kms", "disable", name)
    wait_until(is_set_aside, "a new version is set aside")
    s3.put_object_tagging(Bucket=backup.source, Key="parts", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    wait_until(lambda: s3.get_object_tagging(Bucket=backup.destination, Key="parts")["TagSet"], "the tag arrives")


def test_a_copy_of_an_encrypted_replica_onto_itself_is_replicated_like_any_encrypted_object(backup):
    s3, third = backup.s3, create_versioned(backup.s3, new_bucket_name())
    encrypt(s3, backup.destination)
    set_rules(s3, backup.destination, rule(third))
    assert backup.replicated("key") == ("AES256", None)
    at = {"Bucket": backup.destination, "Key": "key"}
    s3.copy_object(**at, CopySource=at, MetadataDirective="REPLACE")
    assert protection_of(s3, Bucket=third, Key="key") == ("AES256", None)
    assert read(s3, Bucket=third, Key="key") == b"x"
    s3.delete_bucket_replication(Bucket=backup.destination)


def holds_mark(store):
    return any(MARK in data for disk in store.disks() for _, data in read_live_files(disk))


def replicate_into_defaults(regions):
    """Replicates into a bucket with both defaults, and sends a change back. Returns the bodies and facts by key."""
    east, west = regions.east.s3(), regions.west.s3()
    regions.link().replicate("photos", "--two-way")
    encrypt(west, "photos", admin_cli(regions.west).call("kms", "create", "backups")["arn"])
    retain(west, "photos")
    bodies = put_every_size(east, "photos")
    facts = {key: facts_of(east, **PHOTOS, Key=key) for key in bodies}
    for key, body in bodies.items():
        assert protection_of(west, **PHOTOS, Key=key) == ("aws:kms", "COMPLIANCE")
        assert (facts_of(west, **PHOTOS, Key=key), read(west, **PHOTOS, Key=key)) == (facts[key], body)
        west.put_object_tagging(**PHOTOS, Key=key, Tagging={"TagSet": [{"Key": "from", "Value": "west"}]})
    regions.assert_equal("photos")
    assert all(east.get_object_tagging(**PHOTOS, Key=key)["TagSet"] for key in bodies)
    assert holds_mark(regions.east) and not holds_mark(regions.west)
    assert all(protection_of(east, **PHOTOS, Key=key) == (None, None) for key in bodies)
    return bodies, facts


def test_the_defaults_of_another_region_do_not_travel_back(own_regions):
    regions, east = own_regions, own_regions.east.s3()
    bodies, facts = replicate_into_defaults(regions)
    for store in (regions.west, regions.east):
        administer(store, "replication", "disable", "photos")
    for key, version, *_ in versions_of(regions.east, "photos"):
        east.delete_object(**PHOTOS, Key=key, VersionId=version)
    east.delete_bucket(**PHOTOS)
    east.create_bucket(**PHOTOS)
    administer(regions.west, "replication", "accept", "photos", "--from", "east")
    administer(regions.east, "replication", "enable", "photos", "--to", "west", "--existing")
    assert regions.verify("photos", "--repair", "--fetch-back")["equal"]
    for key, body in bodies.items():
        assert protection_of(east, **PHOTOS, Key=key) == (None, None)
        assert (facts_of(east, **PHOTOS, Key=key), read(east, **PHOTOS, Key=key)) == (facts[key], body)


@pytest.mark.faults
def test_a_source_of_the_previous_release_replicates_into_a_bucket_with_defaults(tmp_path):
    with contextlib.ExitStack() as stack:
        east, west = (stack.enter_context(contextlib.closing(SmallServer(tmp_path / name))) for name in "ew")
        with releases.running(releases.OLD):
            east.start()
        regions = Regions(east, west.start())
        for wire in regions.wires:
            stack.callback(wire.close)
        replicate_into_defaults(regions)


def test_defaults_that_are_set_while_the_bytes_travel_apply_and_survive_a_failover(own_regions):
    regions, admin = own_regions.link(), admin_cli(own_regions.east)
    east, west = regions.east.s3(), regions.west.s3()
    regions.replicate("photos", "--one-writer")
    admin.call("replication", "accept", "photos", "--from", "west")
    admin.call("region", "set", "west", "--bandwidth", "1MiB")
    before, body = regions.to_west.forwarded, MARK + os.urandom(9 * MIB)
    east.upload_fileobj(io.BytesIO(body), "photos", "parts")
    east.put_object(**PHOTOS, Key="whole", Body=body)
    wait_until(lambda: regions.to_west.forwarded > before + MIB, "the transfers have begun")
    encrypt(west, "photos")
    retain(west, "photos")
    admin.call("region", "set", "west", "--bandwidth", "1GiB")
    regions.assert_equal("photos")

    assert "Nothing was lost" in admin.text("region", "handover", "west")
    administer(regions.east, "region", "takeover", "west")
    regions.assert_equal("photos")
    for key in ("parts", "whole"):
        assert protection_of(west, **PHOTOS, Key=key) == ("AES256", "COMPLIANCE")
        assert protection_of(east, **PHOTOS, Key=key) == (None, None)
        assert read(west, **PHOTOS, Key=key) == body
