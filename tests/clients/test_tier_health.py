"""A tier is checked like a disk: sizes, the scrub, the settings of its bucket, and the life with a lost object."""

import json
import os
import re
import time
from types import SimpleNamespace

import pytest

from harness import releases, tier_site
from harness.accounts import new_account
from harness.bucket_policies import set_policy, statement
from harness.errors import refused
from harness.tier_site import BODY, Site, at
from harness.tiers import counter, fill_bucket, tier_cli, tier_info
from harness.waiting import wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own")

remote, site = tier_site.remote, tier_site.site


def stored(site):
    """Returns the objects of versions, oldest first."""
    return {name: body for name, body in site.objects().items() if re.search("/cold/[0-9a-f]{32}$", name)}


def expire(site, bucket, prefix=""):
    rule = {"ID": "tidy", "Status": "Enabled", "Filter": {"Prefix": prefix}, "Expiration": {"Days": 900}}
    site.remote.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})


def lost(site):
    return tier_info(site.server, "cold")["lost"]


def run_job(site):
    site.cli.run("job", "run", "tiers", "--wait")


def test_a_copy_with_empty_or_shortened_objects_is_refused_and_its_losses_are_found(site, bucket_names):
    site.add()
    for key in ("whole", "empty", "short", "holed"):
        site.move(key)
    (_, _), (empty, _), (short, one), (holed, other) = stored(site).items()
    bad = {empty: b"", short: one[:-1], holed: other[:9] + other[10:]}
    site.remote.create_bucket(Bucket=(second := bucket_names()))
    fill_bucket(site.remote, second, site.objects() | bad)
    assert "lacks 3 or more" in site.refusal("set", "cold", "--bucket", second, "--lose", "2")

    fill_bucket(site.remote, site.bucket, {empty: b""})
    run_job(site)
    assert lost(site) == 1
    fill_bucket(site.remote, site.bucket, bad)
    assert site.losses() == dict.fromkeys(["empty", "short", "holed"], "damaged")


@pytest.mark.faults
@pytest.mark.skipif(not releases.PREVIOUS_BINARY, reason="needs the previous release, whose rows have no size")
def test_the_size_of_an_object_from_the_previous_release_is_checked_too(own_server, remote, bucket_names):
    own_server.disk_count = 1
    with releases.running(releases.OLD):
        site = Site(own_server.start(), remote, SimpleNamespace(url=remote.endpoint), bucket_names())
        site.add()
        site.move("whole")
        site.move("cut")
        assert own_server.stop() == 0
    site.cli = tier_cli(own_server.start())
    assert site.losses() == {}
    name, body = list(stored(site).items())[1]
    fill_bucket(site.remote, site.bucket, {name: body[: len(BODY)]})
    assert site.losses() == {"cut": "damaged"}
    assert "need a finished upgrade" in site.refusal("set", "cold", "--scrub-budget", "1GiB")


@pytest.mark.faults
def test_the_scrub_finds_a_changed_byte_and_keeps_its_budget_across_a_restart(site):
    site.add("--scrub-budget", "0")
    for key in "abc":
        site.move(key)
    # A round leaves out the objects that are younger than the interval.
    old_enough = time.monotonic() + 1
    wait_until(lambda: time.monotonic() > old_enough, "all three objects belong to the first round")
    name, good = list(stored(site).items())[2]
    fill_bucket(site.remote, site.bucket, {name: good[:9] + bytes([good[9] ^ 1]) + good[10:]})

    def round_bytes():
        run_job(site)
        return tier_info(site.server, "cold")["scrub"]["round_bytes"]

    site.wire.cut()
    site.cli.text("tier", "set", "cold", "--scrub-budget", "350KiB", "--scrub-interval", "1s")
    site.wire.restore()
    wait_until(lambda: round_bytes() == 350 * 1024, "the budget is spent in the middle of the second object")
    assert counter(site.server, "cairn_tier_scrubbed_bytes_total") == 350 * 1024
    assert "350KiB/day, 59%, 1d left" in site.cli.text("tier", "list")
    site.server.kill()
    site.server.start()
    assert (round_bytes(), counter(site.server, "cairn_tier_scrubbed_bytes_total"), lost(site)) == (350 * 1024, 0, 0)

    site.cli.text("tier", "set", "cold", "--scrub-budget", "1MiB")
    wait_until(lambda: run_job(site) or lost(site) == 1, "the scrub has marked the object")
    assert tier_info(site.server, "cold")["scrub"]["round_ended_millis"]
    assert "has lost the objects of 1 versions" in site.cli.run("status", "--check").stdout.decode()
    assert site.losses() == {"c": "damaged"}


@pytest.mark.slow
def test_a_bucket_that_would_expire_or_lock_the_data_is_refused(site, bucket_names):
    expire(site, site.bucket)
    assert "rule 'tidy' deletes" in site.refusal("add", "cold", "--url", site.url, "--bucket", site.bucket)
    site.remote.create_bucket(Bucket=(locked := bucket_names()), ObjectLockEnabledForBucket=True)
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
    site.remote.put_object_lock_configuration(Bucket=locked, ObjectLockConfiguration=lock)
    assert "default retention" in site.refusal("add", "cold", "--url", site.url, "--bucket", locked)
    assert "Versions" not in site.remote.list_object_versions(Bucket=locked)

    expire(site, site.bucket, "logs/")
    site.add()
    site.remote.create_bucket(Bucket=(second := bucket_names()))
    expire(site, second)
    assert "rule 'tidy' deletes" in site.refusal("set", "cold", "--bucket", second)
    expire(site, site.bucket)
    assert "rule 'tidy' deletes" in site.refusal("check", "cold")
    run_job(site)
    assert "tier cold (bucket settings)" in site.cli.text("job", "list")

    set_policy(site.remote, site.bucket, statement(site.bucket, "Deny", "*", "s3:GetLifecycleConfiguration", ""))
    added = site.cli.text("tier", "add", "blind", "--url", site.url, "--bucket", site.bucket)
    assert "Warning: cannot read the bucket's lifecycle rules" in added
    assert len(json.loads(site.cli.text("tier", "check", "blind", "--json"))["warnings"]) == 1


@pytest.mark.faults
def test_a_lost_object_does_not_stand_in_the_way_of_a_new_key(site, remote):
    site.add()
    site.move("lost")
    site.move("kept")
    site.remote.delete_object(Bucket=site.bucket, Key=next(iter(stored(site))))
    rights = [statement(site.bucket, "Allow", "*", "s3:*", path) for path in ("", "/*")]
    set_policy(site.remote, site.bucket, *rights)

    def use_new_key():
        guest = new_account(remote)
        key = {"CAIRN_TIER_ACCESS_KEY": guest.access_key, "CAIRN_TIER_SECRET_KEY": guest.secret_key}
        assert tier_cli(site.server, **key).call("tier", "set", "cold", "--new-key")["state"] == "open"
        assert site.read("kept") == BODY
        return guest

    revoked = use_new_key()
    set_policy(site.remote, site.bucket, *rights, statement(site.bucket, "Deny", {"AWS": revoked.arn}, "s3:*"))
    with refused(503, "ServiceUnavailable"):
        site.read("kept")
    use_new_key()
    assert site.losses() == {"lost": "missing"}


@pytest.mark.faults
def test_the_restore_of_a_lost_object_ends_and_the_next_request_tells_the_loss(site):
    site.add("--archive")
    site.move("cat")
    objects = stored(site)
    site.remote.delete_object(Bucket=site.bucket, Key=next(iter(objects)))

    def restore():
        site.s3.restore_object(**at("cat"), RestoreRequest={"Days": 900})

    restore()
    wait_until(lambda: "Restore" not in site.s3.head_object(**at("cat")), "the restore has ended")
    with refused(500, "InternalError") as caught:
        restore()
    assert "has lost the bytes" in caught.value.response["Error"]["Message"]

    fill_bucket(site.remote, site.bucket, objects)
    assert site.losses() == {}
    restore()
    site.wait_for_copy("cat")
    assert site.read("cat") == BODY
