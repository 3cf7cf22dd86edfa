"""Data gets a second copy again after a loss, and the commands say what that copy lacks."""

import os

import pytest

from harness.accounts import Refused, admin_cli
from harness.regions import SmallServer, administer, versions_of, wait_for_object
from harness.waiting import wait_until

PHOTOS = {"Bucket": "photos"}
ONE_WRITER = ["--existing", "--one-writer"]


def test_a_replacement_region_gets_the_versions_of_the_lost_one(request, own_regions, work_directory):
    east, west = own_regions.link().east, admin_cli(own_regions.west)
    own_regions.replicate("photos", *ONE_WRITER)
    for number in range(5):
        east.s3().put_object(**PHOTOS, Key=f"old-{number}", Body=b"east")
    own_regions.wait_in_step("photos")
    east.kill()
    west.call("region", "takeover", "east")
    own_regions.west.s3().put_object(**PHOTOS, Key="new", Body=b"west")
    west.call("replication", "disable", "photos")

    north = SmallServer(work_directory / f"north-{own_regions.west.port}")
    request.addfinalizer(north.close)
    token = administer(north.start(), "region", "invite", "--name", "west")["token"]
    west.call("region", "join", token, "--name", "north")
    enable = ["replication", "enable", "photos", "--to", "north", *ONE_WRITER]

    def wait_in_step():
        wait_until(lambda: own_regions.route("photos", own_regions.west)["state"] == "in-step", "north is in step")

    # East is still linked, so its replicas are skipped.
    skipped = "5 replicas from other buckets"
    assert skipped in west.text(*enable)
    wait_in_step()
    assert skipped in west.text("region", "homes", "north")
    with pytest.raises(Refused, match=f"{skipped}.*Nothing was handed over"):
        west.call("region", "handover", "north")

    west.call("region", "remove", "east")
    assert skipped in west.text("replication", "verify", "photos")
    assert skipped not in west.text(*enable)
    wait_in_step()
    assert "Nothing was lost" in west.text("region", "handover", "north")
    assert versions_of(north, "photos") == versions_of(own_regions.west, "photos")
    assert north.s3().get_object(**PHOTOS, Key="old-0")["Body"].read() == b"east"


def damage(store, body):
    """Overwrites the start of `body` on the only disk of a store."""
    for path in store.disks()[0].rglob("segments/*"):
        with path.open("r+b") as file:
            if (offset := file.read(1 << 20).find(body[:64])) >= 0:
                file.seek(offset)
                file.write(bytes(64))
                return
    raise AssertionError("the body is not on the disk")


@pytest.mark.parametrize("side", ["east", "west"])
def test_a_lost_body_is_copied_from_the_other_region(own_regions, side):
    regions, body = own_regions.link(), os.urandom(300_000)
    regions.replicate("photos", *ONE_WRITER)
    regions.east.s3().put_object(**PHOTOS, Key="k", Body=body)
    regions.wait_in_step("photos")
    store = getattr(regions, side)
    damage(store, body)

    assert not regions.verify("photos", "--deep")["equal"]
    assert not regions.verify("photos")["equal"] and regions.route("photos")["state"] == "differs"
    with pytest.raises(Refused, match="--deep --repair.*Nothing was handed over"):
        admin_cli(regions.east).call("region", "handover", "west")
    assert regions.verify("photos", "--deep", "--repair")["equal"]
    assert store.s3().get_object(**PHOTOS, Key="k")["Body"].read() == body
    regions.assert_equal("photos")


def test_a_handover_stops_at_damage_that_the_other_region_knows(own_regions):
    regions, body = own_regions.link(), os.urandom(300_000)
    east, west = admin_cli(regions.east), admin_cli(regions.west)
    regions.replicate("photos", *ONE_WRITER)
    regions.east.s3().put_object(**PHOTOS, Key="k", Body=body)
    regions.wait_in_step("photos")
    east.call("region", "handover", "west")
    damage(regions.east, body)
    assert not regions.verify("photos", "--deep")["equal"]
    wait_until(lambda: regions.east.admin.heal_status()["unreadable"], "east knows that it cannot read the blob")
    with pytest.raises(Refused, match="east cannot read 1 blobs.*a deep comparison found 1 bodies"):
        west.call("region", "handover", "east")
    assert regions.verify("photos", "--deep", "--repair")["equal"]
    wait_until(lambda: regions.east.admin.heal_status()["unreadable"] == 0, "east has dropped the damaged blob")
    assert "Nothing was lost" in west.text("region", "handover", "east")


@pytest.mark.parametrize("has_return_rule", [True, False], ids=["with a return rule", "without"])
def test_a_bucket_that_was_created_again_gets_its_own_versions_back(own_regions, has_return_rule):
    regions = own_regions.link()
    east, west, s3 = admin_cli(regions.east), admin_cli(regions.west), regions.east.s3()
    regions.replicate("photos", *ONE_WRITER)
    for number in range(5):
        s3.put_object(**PHOTOS, Key=f"old-{number}", Body=b"east")
    regions.wait_in_step("photos")
    east.call("region", "handover", "west")
    for admin in (west, east):
        admin.call("replication", "disable", "photos")
    for key, version, *_ in versions_of(regions.east, "photos"):
        s3.delete_object(**PHOTOS, Key=key, VersionId=version)
    s3.delete_bucket(**PHOTOS)
    enable = ["replication", "enable", "photos", "--to", "east", *ONE_WRITER]
    west.call(*enable)
    wait_until(lambda: regions.route("photos", regions.west)["state"] == "in-step", "the backfill has ended")

    lost = "5 replicas whose originals the other bucket has lost"
    if not has_return_rule:
        s3.delete_bucket_replication(**PHOTOS)
        assert lost in west.text("replication", "verify", "photos")
    with pytest.raises(Refused, match=f"{lost}.*--fetch-back.*Nothing was handed over"):
        west.call("region", "handover", "east")

    west.call(*enable)
    assert not regions.verify("photos", "--repair")["equal"] and not versions_of(regions.east, "photos")
    assert regions.verify("photos", "--repair", "--fetch-back")["equal"]
    assert "Nothing was lost" in west.text("region", "handover", "east")
    assert versions_of(regions.east, "photos") == versions_of(regions.west, "photos")
    assert s3.get_object(**PHOTOS, Key="old-0")["Body"].read() == b"east"


def test_a_takeover_during_a_backfill_names_the_incomplete_bucket(own_regions):
    east, s3 = admin_cli(own_regions.link().east), own_regions.east.s3()
    s3.create_bucket(**PHOTOS)
    for number in range(8):
        s3.put_object(**PHOTOS, Key=str(number), Body=bytes(3 << 20))
    east.call("region", "set", "west", "--bandwidth", "64KiB")
    east.call("replication", "enable", "photos", "--to", "west", *ONE_WRITER)
    own_regions.east.kill()
    for verb in ("homes", "takeover"):
        said = admin_cli(own_regions.west).text("region", verb, "east")
        assert "bucket photos is incomplete by an unknown amount" in said and "no undelivered" not in said, said


def test_the_rules_that_a_move_adds_keep_the_prefixes(own_regions):
    east, s3 = admin_cli(own_regions.link().east), own_regions.east.s3()
    own_regions.replicate("photos", "--prefix", "public/")
    east.call("replication", "accept", "photos", "--from", "west")
    east.call("region", "handover", "west")
    s3.delete_bucket_replication(**PHOTOS)
    administer(own_regions.west, "region", "handover", "east")
    for client in (s3, own_regions.west.s3()):
        (rule,) = client.get_bucket_replication(**PHOTOS)["ReplicationConfiguration"]["Rules"]
        assert rule["Filter"] == {"Prefix": "public/"}
    for key in ("private/x", "public/x"):
        s3.put_object(**PHOTOS, Key=key, Body=b"x")
    wait_for_object(own_regions.west.s3(), **PHOTOS, Key="public/x")
    own_regions.wait_in_step("photos")
    assert [version[0] for version in versions_of(own_regions.west, "photos")] == ["public/x"]


def test_enable_says_when_replicas_get_another_kms_key(own_regions):
    east = admin_cli(own_regions.link().east)
    for name, is_carried in (("shop", True), ("local", False)):
        east.account(name).client(own_regions.east).create_bucket(Bucket=name)
        if is_carried:
            east.call("region", "carry", "west", "--accounts", name)
        assert ("key `default`" in east.text("replication", "enable", name, "--to", "west")) != is_carried
