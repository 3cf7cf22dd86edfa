"""A real Ceph as a source and as a tier. test_migrate_way_out.py has it as the destination of replication."""

import json
import os
import re
from datetime import UTC, datetime, timedelta

import pytest

from harness.ceph import SHARES_CEPH
from harness.fault_proxy import hide_from_listings, is_listing
from harness.foreign_stores import new_bucket
from harness.load import body_of
from harness.proofs import detail, reservations, results
from harness.remote_route import tag, write
from harness.tiers import add_tier, wait_for_counts

pytestmark = SHARES_CEPH
MIB = 1 << 20


def test_a_plain_bucket_has_no_setting_that_stops_finish(migrate, ceph):
    write(ceph.s3(), bucket := new_bucket(ceph), "a", b"1")
    migration = migrate.start(ceph, bucket)
    line = migration.finish()
    assert line["proof"]["equal"]
    assert "publicAccessBlock" not in json.dumps(line)
    assert migration.differences() == []


def test_versions_locks_parts_and_settings_arrive(migrate, cairn, ceph):
    bucket, s3 = new_bucket(ceph, locked=True), ceph.s3()
    first, *_ = write(s3, bucket, "history", b"1", None, b"2", Metadata={"by": "ann"}, ContentType="text/csv")
    tag(s3, bucket, "history", "old", VersionId=first)
    write(s3, bucket, "deleted", b"1", None)
    write(s3, bucket, "_underscore", b"")
    write(s3, bucket, "folder/", b"")
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    write(s3, bucket, "locked", b"1", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    write(s3, bucket, "held", b"1", ObjectLockLegalHoldStatus="ON")
    at = {"Bucket": bucket, "Key": "parts"}
    at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**at, PartNumber=number, Body=os.urandom(size))["ETag"]}
        for number, size in [(1, 5 * MIB), (2, 7)]
    ]
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "team", "Value": "data"}]})
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicPolicy": True})

    migration = migrate.start(ceph, bucket)
    migration.wait()
    assert migration.command("verify", "--deep")["proof"]["equal"]
    assert migration.finish()["state"] == "finished"
    assert migration.differences() == []
    block = cairn.s3().get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"]
    assert [name for name, is_on in block.items() if is_on] == ["BlockPublicPolicy"]
    assert cairn.s3().get_bucket_tagging(Bucket=bucket)["TagSet"] == [{"Key": "team", "Value": "data"}]


def test_objects_from_before_and_after_versioning_arrive(migrate, ceph):
    bucket, s3 = new_bucket(ceph), ceph.s3()
    for status, keys in [(None, "abc"), ("Enabled", "abd"), ("Suspended", "be")]:
        if status:
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})
        for key in keys:
            write(s3, bucket, key, f"{key} {status}".encode())
    migration = migrate.start(ceph, bucket)
    assert migration.finish()["state"] == "finished"
    assert migration.differences() == []


def test_cephs_count_finds_a_key_that_all_listings_skip_unless_parts_may_explain_it(migrate, ceph, proxy_to):
    bucket, s3, proxy = new_bucket(ceph, versioned=True), ceph.s3(), proxy_to(ceph)
    write(s3, bucket, "a", b"1", None, b"2")
    write(s3, bucket, "skipped", b"1")
    with hide_from_listings(proxy, is_listing, "skipped"):
        migration = migrate.start(proxy, bucket)
        proof = migration.failing("finish")["proof"]
    numbers, cause = detail(proof, "object-count").split(". ", 1)
    assert numbers == "the source has 3 versions by Ceph's bucket index, but lists 2" and "sent twice" in cause
    upload = s3.create_multipart_upload(Bucket=bucket, Key="open")["UploadId"]
    s3.upload_part(Bucket=bucket, Key="open", UploadId=upload, PartNumber=1, Body=b"1")
    assert "parts of open uploads" in reservations(migration.finish()["proof"])["object-count"]


def test_cephs_quota_is_read(migrate, ceph):
    bucket = new_bucket(ceph)
    ceph.admin("quota", "set", f"--bucket={bucket}", "--max-objects=77")
    ceph.admin("quota", "enable", f"--bucket={bucket}")
    proof = migrate.start(ceph, bucket).finish()["proof"]
    # Ceph does not tell whether its bound is enabled.
    assert results(proof) == {"quota": "not-copied"} and "77 versions" in detail(proof, "quota")


@pytest.mark.parametrize("versioned", [False, True])
def test_a_tier_at_ceph_serves_its_objects_and_frees_them(own_server, ceph, versioned):
    own_server.disk_count = 1
    server, cold = own_server.start(), new_bucket(ceph, versioned=versioned)
    add_tier(server, "cold", ceph.endpoint, cold, "--keep-deleted", "0s")
    server.admin.command("class", "set", "GLACIER_IR", "--tier", "cold")
    s3, bucket, body = server.s3(), new_bucket(server), body_of("a", 200_000)

    def stored():
        listed = ceph.s3().list_object_versions(Bucket=cold)
        entries = listed.get("Versions", []) + listed.get("DeleteMarkers", [])
        return [entry for entry in entries if re.search("/cold/[0-9a-f]{32}$", entry["Key"])]

    s3.put_object(Bucket=bucket, Key="a", Body=body, StorageClass="GLACIER_IR")
    wait_for_counts(server, "cold", versions=1)
    assert len(stored()) == 1
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == body
    s3.delete_object(Bucket=bucket, Key="a")
    wait_for_counts(server, "cold", versions=0, unused=0)
    assert stored() == []
