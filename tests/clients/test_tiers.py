"""Tiers and RestoreObject, with a second `cairn server` as the tier. chaos/test_tier_faults.py has the crashes."""

import os
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from urllib.parse import urlsplit

import pytest
from botocore.config import Config
from botocore.exceptions import BotoCoreError

from harness import manual, tier_site
from harness.accounts import admin_cli, new_account
from harness.bucket_policies import set_policy, statement
from harness.errors import refused
from harness.kept_data import CUSTOMER, ENCRYPTIONS, begin_upload, complete_upload, pick
from harness.load import body_of
from harness.queries import select
from harness.sessions import new_client
from harness.tier_site import BODY, COLD, Site, at
from harness.tiers import (
    TIER_KEY,
    add_tier,
    counter,
    fill_bucket,
    names_in,
    names_on_tier,
    objects_in,
    small_server,
    tier_cli,
    tier_info,
    wait_for_counts,
    wait_until_disks_are_empty,
)
from harness.tls import ELLIPTIC, issue, new_certificate
from harness.waiting import wait_until
from harness.wire import Wire

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own")

remote, site = tier_site.remote, tier_site.site

MIB = 1 << 20
VERSIONED = {"VersioningConfiguration": {"Status": "Enabled"}}


@pytest.mark.slow
def test_moved_objects_read_as_before_and_the_tier_sees_neither_keys_nor_bytes(site):
    site.add()
    s3, text = site.s3, b"plain words " * 12_000
    keys = {name: CUSTOMER if name == "customer" else {} for name in ENCRYPTIONS}
    for name, options in ENCRYPTIONS.items():
        s3.put_object(**at(name), Body=text, Tagging="a=b", Metadata={"c": "d"}, **options)

    def facts():
        fields = ["ETag", "LastModified", "Metadata", "TagCount", "ChecksumCRC32", "ServerSideEncryption"]
        return [pick(s3.head_object(**at(name), ChecksumMode="ENABLED", **key), fields) for name, key in keys.items()]

    before = facts()
    rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Days": 0, "StorageClass": COLD}]}
    s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [rule]})
    site.wait(versions=len(keys))
    s3.delete_bucket_lifecycle(Bucket="photos")
    assert len(site.objects()) == len(keys)
    for name, stored in site.objects().items():
        assert re.fullmatch(site.server.admin.status()["cluster"] + "/cold/[0-9a-f]{32}", name)
        assert b"plain" not in stored and b"photos" not in stored
    for name, key in keys.items():
        assert site.read(name, **key) == text
        assert site.read(name, Range="bytes=65530-65540", **key) == text[65530:65541]
        assert select(s3, source={"CSV": {}}, **at(name), **key).splitlines() == text.decode().splitlines()
    received = counter(site.server, "cairn_tier_received_bytes_total")
    assert site.read("plain", Range="bytes=70000-70000") == text[70000:70001]
    assert counter(site.server, "cairn_tier_received_bytes_total") - received == 65_536 + 16
    s3.copy_object(**at("copy"), CopySource=at("kms"))
    with refused(403, "InvalidObjectState"):
        s3.restore_object(**at("plain"), RestoreRequest={"Days": 1})

    site.wire.cut()
    assert facts() == before
    assert {entry["StorageClass"] for entry in s3.list_objects_v2(Bucket="photos")["Contents"]} == {COLD, "STANDARD"}
    assert site.read("copy") == text
    with refused(503, "ServiceUnavailable"):
        site.read("plain")


def test_an_archived_object_is_readable_only_while_it_is_restored(site):
    site.add("--archive")
    site.move("cat")
    s3 = site.s3

    def restore(days):
        request = {"Days": days, "GlacierJobParameters": {"Tier": "Bulk"}}
        return s3.restore_object(**at("cat"), RestoreRequest=request)["ResponseMetadata"]["HTTPStatusCode"]

    def listed():
        ask = {"Bucket": "photos", "Prefix": "cat", "OptionalObjectAttributes": ["RestoreStatus"]}
        pages = s3.list_objects(**ask), s3.list_objects_v2(**ask), s3.list_object_versions(**ask)
        first, *others = [(page.get("Contents") or page["Versions"])[0].get("RestoreStatus") for page in pages]
        assert others == [first, first]
        return first

    def assert_archived():
        with refused(403, "InvalidObjectState") as caught:
            site.read("cat")
        assert caught.value.response["StorageClass"] == COLD
        with refused(403, "InvalidObjectState"):
            select(s3, **at("cat"))
        with refused(403, "InvalidObjectState"):
            s3.copy_object(**at("copy"), CopySource=at("cat"))

    assert_archived()
    assert listed() is None
    site.wire.freeze()
    assert restore(500) == 202
    with refused(409, "RestoreAlreadyInProgress"):
        restore(1)
    assert s3.head_object(**at("cat"))["Restore"] == 'ongoing-request="true"'
    assert listed() == {"IsRestoreInProgress": True}
    assert_archived()
    site.wire.restore()
    site.wait_for_copy("cat")

    site.wire.cut()
    answer, until = s3.get_object(**at("cat")), listed()["RestoreExpiryDate"]
    assert answer["Body"].read() == BODY
    assert answer["Restore"] == f'ongoing-request="false", expiry-date="{until:%a, %d %b %Y %H:%M:%S} GMT"'
    assert "RestoreStatus" not in s3.list_objects_v2(Bucket="photos")["Contents"][0]
    s3.copy_object(**at("copy"), CopySource=at("cat"))
    assert "Restore" not in s3.head_object(**at("copy"))
    assert restore(900) == 200
    assert listed()["RestoreExpiryDate"] > until
    site.wire.restore()
    assert restore(1) == 200
    wait_until(lambda: "Restore" not in s3.head_object(**at("cat")), "the copy has expired")
    assert_archived()


@pytest.mark.slow
def test_a_restored_copy_outlives_its_date_while_the_tier_is_down_or_has_lost_the_object(site):
    site.add("--archive")
    site.move("cat")
    site.s3.restore_object(**at("cat"), RestoreRequest={"Days": 500})
    site.wait_for_copy("cat")
    [name] = site.objects()
    site.wire.cut()
    site.remote.delete_object(Bucket=site.bucket, Key=name)
    site.s3.restore_object(**at("cat"), RestoreRequest={"Days": 1})

    def is_reported(words):
        site.cli.run("job", "run", "tiers", "--wait")
        assert site.read("cat") == BODY
        return words in site.cli.text("job", "list")

    wait_until(lambda: is_reported("tier cold (expired copies)"), "the date has passed")
    site.wire.restore()
    wait_until(lambda: is_reported("the restored copy of photos/cat"), "the job names the version")

    site.cli.text("class", "unset", COLD)
    site.cli.text("tier", "recall", "cold")
    site.wait(versions=0)
    assert site.read("cat") == BODY


@pytest.mark.slow
def test_missing_changed_and_swapped_objects_give_errors_and_an_alarm_with_the_key(site):
    site.add()
    site.move("first.jpg")
    [(name, good)] = site.objects().items()
    site.move("second.jpg")
    [other] = set(site.objects().values()) - {good}

    site.remote.delete_object(Bucket=site.bucket, Key=name)
    with refused(500, "InternalError"):
        site.read("first.jpg")
    assert counter(site.server, "cairn_tier_lost_objects_total") == 1
    alarm = wait_until(lambda: re.search(".*a tier has lost.*", site.server.logs()), "the alarm is logged")[0]
    assert all(word in alarm for word in ("ERROR", "first.jpg", name)), alarm
    assert site.losses() == {"first.jpg": "missing"}

    def flipped(place):
        return good[:place] + bytes([good[place] ^ 1]) + good[place + 1 :]

    for bad in (other, flipped(5), good[:100], b""):
        fill_bucket(site.remote, site.bucket, {name: bad})
        with refused(500, "InternalError"):
            site.read("first.jpg")
    fill_bucket(site.remote, site.bucket, {name: flipped(199_000)})
    with pytest.raises((BotoCoreError, site.s3.exceptions.ClientError)):
        site.read("first.jpg", Range="bytes=1-")  # a range has no checksum that the client could check instead
    assert site.losses("--read") == {"first.jpg": "damaged"}
    fill_bucket(site.remote, site.bucket, {name: good})
    assert site.read("first.jpg") == BODY
    assert site.losses("--read") == {}


@pytest.mark.slow
def test_a_wrong_tier_is_refused_with_the_reason_and_leaves_nothing(site):
    def refusal(*flags, name="cold", url=site.url, bucket=site.bucket, **variables):
        return site.refusal("add", name, "--url", url, "--bucket", bucket, *flags, **variables)

    assert "NoSuchBucket" in refusal(bucket="mistyped")
    assert "SignatureDoesNotMatch" in refusal(CAIRN_TIER_SECRET_KEY="hidden-words")
    for url in (f"{site.url}/path", site.url.replace("//", "//me:hidden-words@"), urlsplit(site.url).netloc):
        assert "the URL must" in refusal(url=url)
    assert "the name of a tier" in refusal(name="a/b")
    assert "at least 64KiB" in refusal("--bandwidth", "50")
    with closing(Wire([site.server.address])) as balancer:
        assert "this cluster itself" in refusal(url=balancer.url.replace("https", "http"), bucket="photos")
    assert "there is no tier 'cold'" in site.refusal("remove", "cold")
    assert site.cli.call("tier", "list") == {"tiers": []}
    site.add()
    assert "exists already" in refusal()
    assert names_in(site.s3, "photos") == names_in(site.remote, site.bucket) == []
    set_policy(site.remote, site.bucket, statement(site.bucket, "Deny", "*", "s3:DeleteObject", "/*"))
    assert "cannot delete from" in refusal(name="other")
    shown = site.server.daemon.log_path.read_text() + site.cli.text("tier", "list", "--json")
    assert "hidden-words" not in shown and TIER_KEY["CAIRN_TIER_SECRET_KEY"] not in shown


@pytest.mark.faults
def test_the_commands_of_the_manual_add_use_change_and_remove_a_tier(site, remote, bucket_names, tmp_path):
    server, second = site.server, bucket_names()
    environment = manual.shell_of(server)
    (key_file := tmp_path / "key").write_text("\n".join(TIER_KEY.values()))
    replace = {"https://s3.example.com": site.url, "https://s3.example.net": remote.endpoint}
    replace |= {"cairn-colder": second, "cairn-cold": site.bucket, '"Days": 30': '"Days": 1', "Days=30": "Days=900"}
    replace = {"http://127.0.0.1:9000": server.endpoint} | replace | {"tier.key": key_file}

    def follow(heading, words=""):
        return manual.run(heading, words, replace, environment)

    site.s3.put_object(**at("dog.jpg"), Body=BODY)
    site.s3.put_object(**at("cat.jpg"), Body=BODY, StorageClass="GLACIER")
    assert re.search("cold +open +no +GLACIER_IR", follow("Add a tier"))
    follow("Move objects to a tier")
    site.wait(versions=1)
    assert "Versions checked: 1. Lost: 0." in follow("Check a tier")
    assert site.read("cat.jpg") == BODY
    follow("Restore an archived object", "tier add")
    wait_for_counts(server, "vault", versions=1)
    wait_until_disks_are_empty(server)
    assert "ongoing-request" in follow("Restore an archived object", "restore-object")
    site.wait_for_copy("cat.jpg")

    follow("Change a tier", "cold --key-file")
    site.remote.create_bucket(Bucket=second)
    fill_bucket(site.remote, second, site.objects())
    follow("Change a tier", "--url")
    site.wire.cut()
    assert site.read("dog.jpg") == BODY
    assert "class unset GLACIER_IR" in site.refusal("remove", "cold")
    follow("Remove a tier", "recall")
    site.wait(versions=0)
    assert "--keep-deleted 0s" in site.refusal("remove", "cold")
    site.wire.restore()  # The job also compares the tier `vault`.
    follow("Remove a tier", "tier remove")
    assert [name.split("/")[1] for name in names_on_tier(site.remote, second)] == ["vault"]
    assert not [name for name in names_in(site.remote, second) if "/cold/" in name]
    assert site.read("dog.jpg") == site.read("cat.jpg") == BODY


@pytest.mark.faults
def test_a_new_location_must_hold_every_object_and_a_used_tier_stays(site, remote, bucket_names):
    site.add()
    site.move("a", "b", "c")
    owner, second = new_account(remote), bucket_names()
    key = {"CAIRN_TIER_ACCESS_KEY": owner.access_key, "CAIRN_TIER_SECRET_KEY": owner.secret_key}
    owner.client(remote).create_bucket(Bucket=second)
    *copied, (left_out, _) = site.objects().items()
    fill_bucket(owner.client(remote), second, dict(copied))
    before, switch = tier_info(site.server, "cold"), ["set", "cold", "--bucket", second, "--new-key"]
    assert "AccessDenied" in site.refusal("set", "cold", "--new-key", **key)
    assert left_out in site.refusal(*switch, **key)
    assert tier_info(site.server, "cold") == before
    assert tier_cli(site.server, **key).call("tier", *switch, "--lose", "1")["state"] == "open"
    [lost] = site.losses()
    assert all(site.read(name) == BODY for name in {"a", "b", "c"} - {lost})
    site.cli.text("class", "unset", COLD)
    assert "still holds 3 versions" in site.refusal("remove", "cold")
    site.cli.text("tier", "recall", "cold")
    site.wait(versions=1)


@pytest.mark.faults
def test_objects_of_every_form_survive_renames_appends_and_recalls_and_leave_with_their_bucket(site):
    site.add("--keep-deleted", "0s")
    s3, admin, bodies = site.s3, site.cli.text, {name: body_of(name, 40_000) for name in ENCRYPTIONS}
    # The garbage of each move must not touch the parts that come back before it is collected.
    admin("job", "pause", "collect")
    for name, options in ENCRYPTIONS.items():
        s3.put_object(**at(name), Body=bodies[name], StorageClass=COLD, **options)
    for name, parts in {"empty-end": [body_of("part", 5 * MIB), b""], "tiny": [b"abc"]}.items():
        bodies[name] = b"".join(parts)
        complete_upload(s3, at(name), begin_upload(s3, at(name), parts, StorageClass=COLD))

    def secret(key):
        return CUSTOMER if key.startswith("customer") else {}

    def assert_whole():
        assert [key for key, body in bodies.items() if site.read(key, **secret(key)) != body] == []

    def move_all():
        admin("class", "set", COLD, "--tier", "cold")
        site.wait(versions=len(bodies))
        admin("class", "unset", COLD)
        assert_whole()

    for size in (10, 20_000):
        move_all()
        for old in list(bodies):
            new, tail = old + "2", body_of(old, size)
            s3.rename_object(**at(new), RenameSource=old)
            s3.put_object(**at(new), Body=tail, WriteOffsetBytes=len(bodies[old]), **secret(new))
            bodies[new] = bodies.pop(old) + tail
    admin("collect")
    move_all()
    s3.copy_object(**at("managed22"), CopySource=at("managed22"), StorageClass=COLD, MetadataDirective="REPLACE")
    admin("tier", "recall", "cold")
    site.wait(versions=0, unused=0)
    admin("collect")
    admin("tier", "set", "cold", "--state", "open")
    move_all()
    s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in bodies]})
    s3.delete_bucket(Bucket="photos")
    site.wait(versions=0, unused=0)
    assert site.objects() == {}


@pytest.mark.faults
def test_the_key_of_a_tier_can_come_from_standard_input(site):
    def tier(lines, *words):
        return admin_cli(site.server).run("tier", *words, "--key-stdin", input="\n".join([*lines, ""]).encode())

    access, secret = TIER_KEY.values()
    assert tier([access, secret], "add", "cold", "--url", site.url, "--bucket", site.bucket).returncode == 0
    assert b"two lines" in tier([secret], "set", "cold").stderr
    assert b"SignatureDoesNotMatch" in tier([access, "mistyped"], "set", "cold").stderr


@pytest.mark.faults
def test_a_tier_that_refuses_writes_can_be_checked_and_get_a_new_key_once_it_is_closed(site):
    site.add()
    site.move("cat")
    set_policy(site.remote, site.bucket, statement(site.bucket, "Deny", "*", "s3:PutObject", "/*"))
    assert "cannot write" in site.refusal("check", "cold")
    site.cli.text("tier", "set", "cold", "--new-key", "--state", "closed")
    assert "SignatureDoesNotMatch" in site.refusal("set", "cold", "--new-key", CAIRN_TIER_SECRET_KEY="mistyped")
    assert site.losses("--read") == {}
    assert site.read("cat") == BODY


@pytest.mark.faults
def test_a_hung_tier_gives_503_for_its_own_objects_and_delays_nothing_else(site, remote):
    site.add()
    site.move("stuck")
    add_tier(site.server, "healthy", remote.endpoint, site.bucket)
    site.cli.text("class", "set", "STANDARD_IA", "--tier", "healthy")
    site.wire.freeze()
    site.s3.put_object(**at("a waiting move"), Body=BODY, StorageClass=COLD)
    site.wait(moving=1)

    def seconds_until_refusal(_):
        began = time.monotonic()
        with refused(503, "ServiceUnavailable"):
            site.read("stuck")
        return time.monotonic() - began

    with ThreadPoolExecutor(20) as pool:
        first_wave = pool.map(seconds_until_refusal, range(20))
        site.s3.put_object(**at("elsewhere"), Body=BODY, StorageClass="STANDARD_IA")
        wait_for_counts(site.server, "healthy", versions=1)
        assert site.read("elsewhere") == site.read("a waiting move") == BODY
        assert site.s3.head_object(**at("stuck"))["StorageClass"] == COLD
        assert max(first_wave) < 15
        assert sum(seconds > 3.5 for seconds in pool.map(seconds_until_refusal, range(20))) == 1
    assert tier_info(site.server, "cold")["moving"] == 1
    assert counter(site.server, "cairn_tier_lost_objects_total") == 0
    site.wire.restore()
    assert site.read("stuck") == BODY
    site.wait(versions=2)


@pytest.mark.faults
def test_a_large_object_keeps_its_parts_and_leaves_a_versioned_tier_without_a_trace(site):
    site.remote.put_bucket_versioning(Bucket=site.bucket, **VERSIONED)
    site.add("--remote-class", "STANDARD_IA")
    parts = [body_of("one", 16 * MIB - 9), BODY]
    complete_upload(site.s3, at("large"), begin_upload(site.s3, at("large"), parts, StorageClass=COLD))
    site.wait(versions=1)
    [name] = names_on_tier(site.remote, site.bucket)
    [stored] = site.remote.list_objects_v2(Bucket=site.bucket, Prefix=name)["Contents"]
    assert stored["ETag"].endswith('-2"') and stored["StorageClass"] == "STANDARD_IA"
    assert [site.read("large", PartNumber=number) for number in (1, 2)] == parts
    assert site.read("large", Range="bytes=-200005") == parts[0][-5:] + BODY

    site.s3.delete_object(**at("large"))
    site.cli.text("job", "run", "tiers", "--wait")
    assert names_on_tier(site.remote, site.bucket) == [stored["Key"]]
    site.remote.create_multipart_upload(Bucket=site.bucket, Key=stored["Key"])
    site.cli.text("tier", "set", "cold", "--keep-deleted", "0s")
    site.wait(versions=0, unused=0)
    site.cli.text("class", "unset", COLD)
    site.cli.text("tier", "remove", "cold")
    assert not {"Versions", "DeleteMarkers"} & set(site.remote.list_object_versions(Bucket=site.bucket))
    assert "Uploads" not in site.remote.list_multipart_uploads(Bucket=site.bucket)


@pytest.mark.faults
def test_the_bandwidth_bounds_all_moves_together(site):
    site.add("--bandwidth", "128KiB")
    began = time.monotonic()
    site.move("a", "b", "c")
    assert time.monotonic() - began > 3 * len(BODY) / (128 * 1024)


@pytest.mark.faults
def test_replication_reads_an_archive_and_a_restore_needs_its_own_right(site):
    s3 = site.s3
    s3.create_bucket(Bucket="replicas")
    for bucket in ("photos", "replicas"):
        s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    site.add("--archive")
    site.move("cat")
    old = {**at("cat"), "VersionId": s3.head_object(**at("cat"))["VersionId"]}
    site.cli.text("class", "unset", COLD)
    rule = {"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": "arn:aws:s3:::replicas"}}
    rule["ExistingObjectReplication"] = {"Status": "Enabled"}
    configuration = {"Role": "arn:aws:iam::123456789012:role/unused", "Rules": [rule]}
    s3.put_bucket_replication(Bucket="photos", ReplicationConfiguration=configuration)
    assert wait_until(lambda: objects_in(s3, "replicas"), "the replica arrives") == {"cat": BODY}

    s3.put_object(**at("cat"), Body=b"newer")
    guest = new_account(site.server).client(site.server)
    set_policy(s3, "photos", statement("photos", "Allow", "*", "s3:Get*", "/*"))
    with refused(403, "AccessDenied"):
        guest.restore_object(**old, RestoreRequest={"Days": 900})
    set_policy(s3, "photos", statement("photos", "Allow", "*", "s3:RestoreObject", "/*"))
    guest.restore_object(**old, RestoreRequest={"Days": 900})
    wait_until(lambda: '"false"' in s3.head_object(**old)["Restore"], "the copy is ready")
    assert s3.get_object(**old)["Body"].read() == BODY


@pytest.mark.faults
def test_a_tier_may_have_its_own_authority_and_another_region(site, tmp_path):
    new_certificate(tmp_path, "ca", ELLIPTIC, "-addext", "keyUsage=keyCertSign")
    issue(tmp_path, "tier", "IP:127.0.0.1")
    authority = tmp_path / "ca.crt"
    flags = ["--tls-certificate", tmp_path / "tier.crt", "--tls-key", tmp_path / "tier.key", "--region", "eu-west-3"]
    with small_server(tmp_path / "secure", *flags) as secure:
        assert "https" in site.refusal("add", "x", "--url", site.url, "--bucket", site.bucket, "--authority", authority)
        site.url = f"https://{secure.host}"
        client = new_client("s3", secure, "eu-west-3", site.url, Config(proxies={}), verify=str(authority))
        client.create_bucket(Bucket=site.bucket, CreateBucketConfiguration={"LocationConstraint": "eu-west-3"})
        assert "certificate" in site.refusal("add", "cold", "--url", site.url, "--bucket", site.bucket)
        site.add("--authority", authority, "--region", "ap-south-1")
        authority.unlink()
        assert tier_info(site.server, "cold")["region"] == "eu-west-3"
        site.move("cat")
        assert site.read("cat") == BODY


def test_one_gateway_of_a_cluster_reads_what_the_replicator_has_moved_and_restored(own_cluster, remote, bucket_names):
    own_cluster.storage_count = 3
    with closing(Wire([remote.address])) as wire:
        site = Site(own_cluster.start(), remote, wire, bucket_names())
        site.s3 = own_cluster.s3(gateway=1)
        site.add("--archive", "--bandwidth", "10MiB")
        site.move("cat")
        site.s3.restore_object(**at("cat"), RestoreRequest={"Days": 1})
        site.wait_for_copy("cat")
        assert site.s3.head_object(**at("cat"))["Restore"].endswith('00:00:00 GMT"')
        assert site.read("cat") == BODY
        assert site.losses("--read") == {}
