"""What `verify` and `handover` say about deletes by version id, and about data that stays behind."""

from datetime import UTC, datetime, timedelta

import pytest

from harness.accounts import Refused, admin_cli
from harness.raw_http import send
from harness.regions import versions_of
from harness.signing import plain

PHOTOS = {"Bucket": "photos"}


def pair(regions, *options, **settings):
    """Pairs root's bucket `photos`. Returns a client for each region, and the output of `enable`."""
    regions.link().east.s3().create_bucket(**PHOTOS, **settings)
    enable = ["replication", "enable", "photos", "--to", "west", "--existing", "--one-writer", *options]
    return regions.east.s3(), regions.west.s3(), admin_cli(regions.east).text(*enable)


def put(s3, key, body=b"x", **request):
    return {**PHOTOS, "Key": key, "VersionId": s3.put_object(**PHOTOS, Key=key, Body=body, **request)["VersionId"]}


def hand_over(regions, to, *options):
    regions.wait_in_step("photos")
    return admin_cli(regions.east if to == "west" else regions.west).text("region", "handover", to, *options)


def test_an_undelete_travels_and_a_rollback_stops_a_handover_until_it_is_accepted(own_regions):
    east, west, said = pair(own_regions)
    put(east, "undeleted")
    marker = east.delete_object(**PHOTOS, Key="undeleted")["VersionId"]
    put(east, "rolled-back", b"good")
    bad = put(east, "rolled-back", b"bad")
    own_regions.wait_in_step("photos")
    east.delete_object(**PHOTOS, Key="undeleted", VersionId=marker)
    east.delete_object(**bad)
    own_regions.wait_in_step("photos")
    assert west.get_object(**PHOTOS, Key="undeleted")["Body"].read() == b"x"
    assert "Warning" in said and "--deletes" in said
    assert admin_cli(own_regions.east).text("replication", "verify", "photos").endswith("equal within the rules\n")

    with pytest.raises(Refused, match=f"rolled-back.*{bad['VersionId']}.*--accept 1.*Nothing was handed over"):
        hand_over(own_regions, "west")
    said = hand_over(own_regions, "west", "--accept", "1")
    assert "rolled-back" in said and "Nothing was lost" not in said, said
    west.delete_object(**bad)
    assert west.get_object(**PHOTOS, Key="rolled-back")["Body"].read() == b"good"
    assert "Nothing was lost" in hand_over(own_regions, "east")


def test_a_renamed_replica_stops_no_handover_but_a_removed_latest_replica_does(own_regions):
    east, west, _ = pair(own_regions)
    put(east, "old-name")
    latest = put(east, "removed")
    hand_over(own_regions, "west")
    store, source = own_regions.west, [("x-amz-rename-source", "old-name")]
    rename = plain("PUT", "/photos/new-name", store.host, query=[("renameObject", None)], headers=source)
    assert send(store.address, store.signer().sign(rename)).status == 200
    for to in ("east", "west"):
        assert "Nothing was lost" in hand_over(own_regions, to)

    west.delete_object(**latest)
    with pytest.raises(Refused, match=f"differ in 1 versions.*{latest['VersionId']}"):
        hand_over(own_regions, "east")


def test_a_governance_bypass_travels_and_a_refused_removal_can_be_accepted(own_regions):
    east, west, _ = pair(own_regions, "--deletes", ObjectLockEnabledForBucket=True)
    until = datetime.now(UTC) + timedelta(days=7 * 365)
    locked = put(east, "locked", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    kept = put(east, "kept")
    own_regions.wait_in_step("photos")
    east.delete_object(**locked, BypassGovernanceRetention=True)
    own_regions.wait_in_step("photos", 10)
    assert [version[0] for version in versions_of(own_regions.west, "photos")] == ["kept"]

    deny = '{"Effect":"Deny","Principal":"*","Action":"s3:ReplicateDelete","Resource":"arn:aws:s3:::photos/*"}'
    west.put_bucket_policy(**PHOTOS, Policy=f'{{"Version":"2012-10-17","Statement":[{deny}]}}')
    east.delete_object(**kept)
    handover = ["region", "handover", "west"]
    with pytest.raises(Refused, match="kept.*DstDelObjNotPermitted.*--accept 1"):
        admin_cli(own_regions.east).call(*handover, "--wait", "2")
    assert admin_cli(own_regions.east).call(*handover, "--accept", "1")["accepted"] == 1


def test_excluded_keys_and_the_other_replicated_buckets_of_a_moved_account_are_counted(own_regions):
    admin = admin_cli(own_regions.east)
    shop = admin.account("shop")
    east = shop.client(own_regions.east)
    own_regions.link("--accounts", "shop")
    for bucket, mode in (("photos", "--one-writer"), ("both", "--two-way")):
        east.create_bucket(Bucket=bucket)
        admin.call("replication", "enable", bucket, "--to", "west", "--existing", mode)
        own_regions.wait_in_step(bucket)
    exclusion = b"<Status>Enabled</Status><ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>"

    def exclude(params, **_):
        params["body"] = b"<VersioningConfiguration>" + exclusion + b"</VersioningConfiguration>"

    east.meta.events.register_first("before-call.s3.PutBucketVersioning", exclude)
    east.put_bucket_versioning(**PHOTOS, VersioningConfiguration={"Status": "Enabled"})
    east.put_object(**PHOTOS, Key="tmp/a", Body=b"x")
    admin.call("replication", "pause", "both")
    east.put_object(Bucket="both", Key="waiting", Body=b"x")

    said = admin.text("replication", "verify", "photos")
    assert "tmp/*" in said and "1 versions that no rule selects" in said and said.endswith("within the rules\n"), said
    said = hand_over(own_regions, "west")
    assert "bucket photos: 1 versions that no rule selects" in said and "tmp/*" in said, said
    assert "bucket both: 1 undelivered changes" in said and "Nothing was lost" not in said, said
