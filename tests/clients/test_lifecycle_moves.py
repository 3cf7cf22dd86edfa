"""Moves and expirations beside busy clients, colder classes, full disks and dead tiers."""

import os
import shutil
import threading
from contextlib import closing, contextmanager

import pytest

from harness.bucket_policies import set_policy, statement
from harness.devices import Device
from harness.errors import refused
from harness.lifecycle import NEVER, PAST, entries_of, rule, set_rules, set_versioning, walk, walk_job
from harness.load import body_of
from harness.processes import http_answer
from harness.tier_site import BODY, COLD, Site, at
from harness.tiers import counter, small_server, tier_info
from harness.waiting import wait_until
from harness.wire import Wire

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own")

MIB = 1 << 20
SHORT_DAYS = ("--lifecycle-day", "1s")


@pytest.fixture(scope="module")
def remote(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("tier")) as server:
        yield server


@pytest.fixture
def start(own_server, remote, bucket_names):
    """Returns a function that starts a site with some flags."""
    with closing(Wire([remote.address])) as wire:

        def started(*flags):
            own_server.disk_count, own_server.extra = 1, list(flags)
            return Site(own_server.start(), remote, wire, bucket_names())

        yield started


def move_to(name, **more):
    return rule("move", Transitions=[{"Date": PAST, "StorageClass": name}], **more)


def class_of(s3, **version):
    return s3.head_object(**version).get("StorageClass", "STANDARD")


def actions(server, outcome):
    name = f'cairn_lifecycle_actions_total{{outcome="{outcome}"}} '
    lines = http_answer(f"{server.admin.url}/metrics")[1].splitlines()
    return sum(float(line.split()[1]) for line in lines if line.startswith(name))


@contextmanager
def repeating(request, pause):
    """Sends `request` again and again, as a busy client or a reconciling tool does."""
    ended = threading.Event()

    def repeat():
        while not ended.wait(pause):
            request()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


@pytest.mark.faults
@pytest.mark.parametrize("change", ["new version", "bucket tags", "object tags", "another rule"])
def test_a_change_that_leaves_a_move_due_costs_no_second_upload(start, change):
    site = start(*SHORT_DAYS)
    s3, tags = site.s3, {"Tagging": {"TagSet": [{"Key": "team", "Value": "a"}]}}
    site.add("--bandwidth", "128KiB")
    set_versioning(s3, "photos")
    old = at("key") | {"VersionId": s3.put_object(**at("key"), Body=BODY)["VersionId"]}
    s3.put_object(**at("key"), Body=b"new")
    moving = rule("move", NoncurrentVersionTransitions=[{"NoncurrentDays": 0, "StorageClass": COLD}])
    days = iter(range(NEVER, 2 * NEVER))
    requests = {
        "new version": lambda: s3.put_object(**at("key"), Body=b"new"),
        "bucket tags": lambda: s3.put_bucket_tagging(Bucket="photos", **tags),
        "object tags": lambda: s3.put_object_tagging(**old, **tags),
        "another rule": lambda: set_rules(s3, "photos", moving, rule("b", "b/", Expiration={"Days": next(days)})),
    }
    sent = counter(site.server, "cairn_tier_sent_bytes_total")
    with repeating(requests[change], 0.7):
        set_rules(s3, "photos", moving)
        wait_until(lambda: class_of(s3, **old) == COLD, "the old version has moved", 30)
    assert counter(site.server, "cairn_tier_sent_bytes_total") - sent < 2 * len(BODY)
    assert site.read("key", VersionId=old["VersionId"]) == BODY


@pytest.mark.faults
def test_old_versions_of_a_busy_key_expire_at_the_first_try(start):
    site = start(*SHORT_DAYS)
    set_versioning(site.s3, "photos")
    set_rules(site.s3, "photos", rule("old", NoncurrentVersionExpiration={"NoncurrentDays": 1}))
    with repeating(lambda: site.s3.put_object(**at("key"), Body=b"new"), 0):
        wait_until(lambda: actions(site.server, "removed") >= 100, "many versions have expired")
    assert actions(site.server, "changed") == 0


@pytest.mark.faults
def test_a_colder_class_without_a_mapping_leaves_the_bytes_on_their_tier(start):
    site = start()
    site.add()
    site.move("cat")
    received = counter(site.server, "cairn_tier_received_bytes_total")
    set_rules(site.s3, "photos", move_to("DEEP_ARCHIVE"))
    walk(site.server)
    assert class_of(site.s3, **at("cat")) == "DEEP_ARCHIVE"
    assert tier_info(site.server, "cold")["versions"] == 1
    assert counter(site.server, "cairn_tier_received_bytes_total") == received
    assert site.read("cat") == BODY


@pytest.mark.faults
@pytest.mark.parametrize("download", ["recall", "restore"])
def test_downloads_from_a_tier_leave_a_tenth_of_the_disks_free(remote, bucket_names, tmp_path, download):
    with (
        closing(Device(tmp_path / "small", "tmpfs", 4096 * MIB)) as device,
        closing(Wire([remote.address])) as wire,
        small_server(device.path) as server,
    ):
        site, filler = Site(server, remote, wire, bucket_names()), device.path / "filler"
        site.add("--archive")
        site.move("cat")
        # A running server would add its ballast while the device fills, and keep an older report of the free space.
        server.stop()
        total, _, free = shutil.disk_usage(device.path)
        with filler.open("wb") as file:
            # The disk's own reserve takes 16 %.
            os.posix_fallocate(file.fileno(), 0, free - total * 17 // 100)
        server.start()
        if download == "recall":
            site.cli.text("class", "unset", COLD)
            site.cli.text("tier", "recall", "cold")
        else:
            site.s3.restore_object(**at("cat"), RestoreRequest={"Days": 1})
        wait_until(lambda: "nearly full" in site.cli.text("job", "list"), "the job names the reason", 30)
        assert counter(server, "cairn_tier_received_bytes_total") < len(BODY)
        site.s3.put_object(**at("dog"), Body=BODY)
        filler.unlink()
        if download == "recall":
            site.wait(versions=0)
        else:
            site.wait_for_copy("cat")
        assert site.read("cat") == BODY


@pytest.mark.parametrize("name", ["GLACIER", "DEEP_ARCHIVE"])
def test_a_small_object_of_an_archive_class_can_be_restored(s3, bucket, name):
    small = {"Bucket": bucket, "Key": "small"}
    s3.put_object(**small, Body=b"x" * 1000, StorageClass=name)
    assert "Restore" not in s3.head_object(**small)
    assert s3.restore_object(**small, RestoreRequest={"Days": 2})["ResponseMetadata"]["HTTPStatusCode"] == 200
    ask = {"Bucket": bucket, "OptionalObjectAttributes": ["RestoreStatus"]}
    [listed], [version] = s3.list_objects_v2(**ask)["Contents"], s3.list_object_versions(**ask)["Versions"]
    until = listed["RestoreStatus"]["RestoreExpiryDate"]
    assert version["RestoreStatus"] == {"IsRestoreInProgress": False, "RestoreExpiryDate": until}
    assert (
        s3.head_object(**small)["Restore"]
        == f'ongoing-request="false", expiry-date="{until:%a, %d %b %Y} 00:00:00 GMT"'
    )
    for key in ("copy", "small"):
        s3.copy_object(Bucket=bucket, Key=key, CopySource=small, StorageClass="STANDARD")
        assert "Restore" not in s3.head_object(Bucket=bucket, Key=key)


@pytest.mark.faults
def test_an_object_that_is_restored_before_its_move_stays_readable_until_its_date(start):
    site = start(*SHORT_DAYS)
    s3 = site.s3
    site.cli.text("job", "pause", "walk")
    site.add("--archive")
    for key, body in {"large": BODY, "small": b"x"}.items():
        s3.put_object(**at(key), Body=body, StorageClass=COLD)
        s3.restore_object(**at(key), RestoreRequest={"Days": NEVER // 10})
    site.cli.text("job", "resume", "walk")
    site.move("other")
    walk(site.server)
    assert site.read("large") == BODY
    for key in ("small", "large"):
        s3.restore_object(**at(key), RestoreRequest={"Days": 1})
    site.wait(versions=2)
    assert not any("Restore" in s3.head_object(**at(key)) for key in ("small", "large"))
    with refused(403, "InvalidObjectState"):
        site.read("large")


@pytest.mark.parametrize(
    "action", [{"Expiration": {"Days": NEVER}}, {"NoncurrentVersionExpiration": {"NoncurrentDays": NEVER}}]
)
def test_an_expiration_needs_a_filter_or_a_prefix_and_both_may_be_empty(s3, bucket, action):
    with refused(400, "MalformedXML"):
        set_rules(s3, bucket, {"Status": "Enabled"} | action)
    for scope in ({"Filter": {}}, {"Filter": {"Prefix": ""}}, {"Prefix": ""}):
        set_rules(s3, bucket, {"Status": "Enabled"} | scope | action)


def test_a_version_moves_before_a_delete_marker_hides_it(store, s3, bucket):
    set_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="key", Body=BODY)
    set_rules(s3, bucket, move_to("STANDARD_IA", Expiration={"Date": "2020-01-02T00:00:00Z"}))
    store.admin.command("job", "run", "walk")
    wait_until(lambda: "Contents" not in s3.list_objects_v2(Bucket=bucket), "the object is hidden")
    assert [entry.get("StorageClass") for entry in entries_of(s3, bucket)] == [None, "STANDARD_IA"]


@pytest.mark.faults
def test_a_dead_tier_does_not_keep_an_expired_object_visible(start):
    site = start(*SHORT_DAYS)
    site.add()
    site.wire.cut()
    set_versioning(site.s3, "photos")
    site.s3.put_object(**at("key"), Body=BODY)
    set_rules(site.s3, "photos", move_to(COLD, Expiration={"Date": "2020-01-02T00:00:00Z"}))
    wait_until(lambda: "Contents" not in site.s3.list_objects_v2(Bucket="photos"), "the object is hidden")


@pytest.mark.faults
@pytest.mark.parametrize("fault", ["down", "read-only"])
def test_a_failed_tier_ends_the_round(start, fault):
    site = start()
    site.add()
    site.cli.text("job", "pause", "walk")
    for number in range(30):
        site.s3.put_object(**at(f"{number}"), Body=body_of("cold", 20_000), StorageClass=COLD)
    if fault == "down":
        site.wire.cut()
    else:
        set_policy(site.remote, site.bucket, statement(site.bucket, "Deny", "*", "s3:PutObject", "/*"))
    site.cli.text("job", "resume", "walk")
    site.cli.run("job", "run", "walk", "--wait")
    assert "cannot move" in walk_job(site.server)["failed_buckets"]["photos"]
    wait_until(lambda: not walk_job(site.server)["running_since"], "the pass has ended")
    # A round may have begun before the request.
    assert actions(site.server, "failed") <= 8 and tier_info(site.server, "cold")["unused"] <= 8
    site.wire.restore()
    site.remote.delete_bucket_policy(Bucket=site.bucket)
    site.wait(versions=30)


@pytest.mark.faults
def test_a_setting_raises_the_number_of_moves_in_flight(start):
    site = start("--lifecycle-moves", "20")
    site.add("--bandwidth", "256KiB")
    for number in range(20):
        site.s3.put_object(**at(f"{number}"), Body=BODY)
    set_rules(site.s3, "photos", move_to(COLD))
    site.wait(moving=20)
    site.cli.text("tier", "set", "cold", "--bandwidth", "1GiB")
    site.wait(versions=20)
