"""Failover between the regions east and west, with the commands under "Fail over to another region" in
docs/operate/failover.md.

- A carried account exists in both regions. It can be changed only in one region: its home.
- Paired buckets are a bucket and its copy. Only one of the two accepts writes from clients.
- A handover is a planned failover that loses nothing. A takeover follows the loss of a region. Both are called moves.
- A stranded version was written in the lost region, and was not replicated before the takeover.
- A route is the replication from one bucket to one destination."""

import itertools
import json
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from harness.accounts import Keys, Refused, admin_cli, create_fixed_key
from harness.default_class import default_class_of, put_default_class
from harness.errors import refused, status_of
from harness.failover import ALLOW_ALL, PHOTOS, PUBLIC_READ, follow, prepare
from harness.migration import Migrate
from harness.processes import cairn_binary
from harness.regions import admin_environment, administer, versions_of, wait_for_object
from harness.waiting import DEADLINE_SECONDS, wait_until
from harness.webhook import Webhook, notify, queue


def assert_refuses_writes(s3, bucket="photos"):
    with refused(503, "ServiceUnavailable") as caught:
        s3.put_object(Bucket=bucket, Key="refused", Body=b"x")
    assert int(caught.value.response["ResponseMetadata"]["HTTPHeaders"]["retry-after"]) > 0


def assert_same_versions(regions, shop):
    regions.wait_in_step("photos")
    east, west = (shop.client(store).list_object_versions(**PHOTOS) for store in (regions.east, regions.west))
    assert east["Versions"] == west["Versions"]
    verified = regions.verify("photos")
    assert verified["equal"], verified


def test_a_carried_account_works_in_both_regions_and_changes_only_at_home(own_regions):
    east, west = own_regions.east, own_regions.west
    at_home, abroad = admin_cli(east), admin_cli(west)
    shop, private = at_home.account("shop"), at_home.account("private")
    ann, of = shop.user("ann"), ["--account", "shop"]
    shop.policy(ALLOW_ALL, ann, name="all")
    at_home.call("kms", "create", "pictures", *of)
    own_regions.link("--accounts", "shop")

    assert abroad.call("account", "show", "shop") == at_home.call("account", "show", "shop")
    assert status_of(ann.client(west).list_buckets) == 200
    assert status_of(private.client(west).list_buckets) == 403
    for change in (
        ["account", "disable", "shop"],
        ["account", "delete", "shop"],
        ["user", "create", "bob", *of],
        ["user", "delete", "ann", *of],
        ["key", "create", *of],
        ["key", "disable", ann.access_key],
        ["key", "delete", ann.access_key],
        ["policy", "detach", "all", "--user", "ann", *of],
        ["policy", "delete", "all", *of],
        ["kms", "create", "other", *of],
        ["kms", "rotate", "pictures", *of],
        ["kms", "delete", "pictures", "--now", "pictures", *of],
    ):
        with pytest.raises(Refused, match="its home is region east"):
            abroad.call(*change)

    at_home.call("kms", "disable", "pictures", *of)
    at_home.call("key", "delete", ann.access_key)
    wait_until(lambda: status_of(ann.client(west).list_buckets) == 403, "west refuses the revoked key")
    wait_until(lambda: abroad.call("kms", "show", "pictures", *of)["state"] == "disabled", "the KMS key follows")
    assert ann.secret_key not in east.logs() + west.logs()

    at_home.call("user", "delete", "ann", *of)
    at_home.call("account", "delete", "shop")
    wait_until(lambda: abroad.run("account", "show", "shop").returncode, "west deletes the account")

    with pytest.raises(Refused, match="administrator"):
        at_home.call("region", "carry", "west", "--accounts", "root")
    namesake = abroad.account("private")
    with pytest.raises(Refused, match="an account of its own"):
        at_home.call("region", "carry", "west", "--accounts", "private")
    assert abroad.call("account", "show", "private")["canonical_id"] == namesake.canonical_id
    namesake.user("still-changeable")
    assert at_home.call("region", "homes", "west")["accounts"] == []


def test_a_fixed_key_pair_is_carried_also_when_its_id_changes_hands(own_regions):
    east, west = own_regions.east, own_regions.west
    at_home, abroad = admin_cli(east), admin_cli(west)
    shop, local = at_home.account("shop"), abroad.account("local")
    ann, bob, of = shop.user("ann"), shop.user("bob"), ["--account", "shop"]
    first, second = Keys("app", "the-first-secret"), Keys("app", "the-second-secret")

    def arn_in_west(keys):
        try:
            return keys.client(west, "sts").get_caller_identity()["Arn"]
        except ClientError:
            return None

    create_fixed_key(east, first, *of, "--user", "ann")
    own_regions.link("--accounts", "shop")
    assert arn_in_west(first) == ann.arn
    with pytest.raises(Refused, match="its home is region east"):
        create_fixed_key(west, first, *of, "--user", "ann")

    # West never sees the account without the key.
    assert west.stop() == 0
    at_home.call("key", "delete", "app")
    create_fixed_key(east, second, *of, "--user", "bob")
    west.start()
    wait_until(lambda: arn_in_west(second) == bob.arn, "west follows the key to its new user")
    assert arn_in_west(first) is None

    own, carried = Keys("twice", "the-secret-of-west"), Keys("twice", "the-secret-of-east")
    create_fixed_key(west, own, "--account", "local")
    create_fixed_key(east, carried, *of, "--user", "ann")
    wait_until(lambda: "another account has an access key with this id" in west.logs(), "west names the collision")
    assert (arn_in_west(own), arn_in_west(carried)) == (local.arn, None)
    abroad.call("key", "delete", "twice")
    wait_until(lambda: arn_in_west(carried) == ann.arn, "the key is copied")


def test_the_other_region_serves_reads_with_the_configuration_of_the_home(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    shop.admin.call("kms", "create", "pictures", "--account", "shop")
    east.put_bucket_policy(**PHOTOS, Policy=json.dumps(PUBLIC_READ))
    wait_until(lambda: status_of(west.get_bucket_policy, **PHOTOS) == 200, "the policy is copied")
    with refused(403, "AccessDenied"):
        west.delete_bucket_policy(**PHOTOS)

    cat = {**PHOTOS, "Key": "cat"}
    east.put_object(**cat, Body=b"meow", ServerSideEncryption="aws:kms", SSEKMSKeyId="pictures")
    assert wait_for_object(west, **cat)["SSEKMSKeyId"].endswith(f"{shop.account_id}:key/pictures")
    assert west.get_object(**cat)["Body"].read() == b"meow"

    before = west.list_object_versions(**PHOTOS)["Versions"]
    assert_refuses_writes(west)
    for write, request in (
        (west.delete_object, cat),
        (west.delete_objects, {**PHOTOS, "Delete": {"Objects": [{"Key": "cat"}]}}),
        (west.copy_object, {**PHOTOS, "Key": "copy", "CopySource": cat}),
        (west.create_multipart_upload, cat),
        (west.put_object_tagging, {**cat, "Tagging": {"TagSet": []}}),
        (west.put_object_acl, {**cat, "ACL": "private"}),
    ):
        assert status_of(write, **request) == 503, write
    assert west.list_object_versions(**PHOTOS)["Versions"] == before

    east.delete_bucket_policy(**PHOTOS)
    wait_until(lambda: status_of(west.get_bucket_policy, **PHOTOS) == 404, "the removal is copied")

    # `kms delete --now` deletes the key only in east, which manages the account. West keeps its copy until an
    # administrator deletes that copy too.
    shred = ["kms", "delete", "pictures", "--now", "pictures", "--account", "shop"]
    shop.admin.call(*shred)
    assert any("KMS key 'pictures'" in line for line in own_regions.verify("photos")["identities"])
    wait_until(lambda: admin_cli(own_regions.west).run(*shred).returncode == 0, "west lets the key be deleted")
    assert own_regions.verify("photos")["identities"] == []

    administer(own_regions.east, "replication", "disable", "photos")
    assert status_of(west.put_object, **cat, Body=b"free") == 200


def test_lifecycle_and_inventory_stay_in_their_region_and_a_move_names_them(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    rules = [{"ID": "old", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": days}} for days in (30, 90)]
    destination = {"S3BucketDestination": {"Bucket": "arn:aws:s3:::photos", "Format": "CSV"}}
    report = {"Id": "all", "IsEnabled": False, "IncludedObjectVersions": "All", "Schedule": {"Frequency": "Daily"}}
    for s3, rule in zip((west, east), rules, strict=True):
        s3.put_bucket_lifecycle_configuration(**PHOTOS, LifecycleConfiguration={"Rules": [rule]})
    report["Destination"] = destination
    east.put_bucket_inventory_configuration(**PHOTOS, Id="all", InventoryConfiguration=report)
    keys = {"access_key": shop.access_key, "secret_key": shop.secret_key}
    at_home, abroad = own_regions.east.signer(**keys), own_regions.west.signer(**keys)
    assert put_default_class(own_regions.east, "photos", "STANDARD_IA", at_home).status == 200
    wait_until(lambda: default_class_of(own_regions.west, "photos", abroad) == "STANDARD_IA", "the class is copied")
    assert put_default_class(own_regions.west, "photos", "STANDARD", abroad).status == 403

    for move in ("handover", "takeover"):
        said = admin_cli(own_regions.east).text("region", move, "west")
        for kind in ("lifecycle", "inventory"):
            assert f"Applies only in this region: the {kind} configuration of bucket photos" in said, said
    assert "configurations that were set in west do not apply here" in said
    assert [s3.get_bucket_lifecycle_configuration(**PHOTOS)["Rules"][0] for s3 in (west, east)] == rules
    assert status_of(west.get_bucket_inventory_configuration, **PHOTOS, Id="all") == 404


def test_notification_and_logging_stay_in_their_region_and_a_move_names_them(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    east.create_bucket(Bucket="logs", ACL="log-delivery-write")
    logging = {"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": ""}}
    east.put_bucket_logging(**PHOTOS, BucketLoggingStatus=logging)
    with Webhook() as hook:
        notify(east, "photos", queue(hook.add_to(own_regions.east, "--account", "shop").arn))
    for move in ("handover", "takeover"):
        said = admin_cli(own_regions.east).text("region", move, "west")
        for kind in ("notification", "logging"):
            assert f"Applies only in this region: the {kind} configuration of bucket photos" in said, said
    assert "LoggingEnabled" not in west.get_bucket_logging(**PHOTOS)
    assert "QueueConfigurations" not in west.get_bucket_notification_configuration(**PHOTOS)
    # West is not the account's home, and may still set its own.
    west.put_bucket_logging(**PHOTOS, BucketLoggingStatus={})
    notify(west, "photos")


@pytest.mark.parametrize("source", ["migration", "origin"])
def test_every_verdict_calls_a_bucket_with_a_source_incomplete(own_regions, source):
    east, west = own_regions.east, own_regions.west
    east.stop()
    east.extra += ["--outbound-allow", "127.0.0.1"]
    east.start()
    own_regions.link().replicate("photos", "--one-writer")
    west.s3().create_bucket(Bucket="old")
    if source == "origin":
        admin_cli(east).text("origin", "set", "photos", f"{west.endpoint}/old/")
    else:
        Migrate(east).start(west, "old", to="photos").command("pause")
    west.s3().put_object(Bucket="old", Key="only-at-the-source", Body=b"x")
    own_regions.wait_in_step("photos")
    incomplete = "incomplete by an unknown amount"

    wait_until(lambda: incomplete in admin_cli(west).text("region", "homes", "east"), "west has the announcement")
    assert incomplete in admin_cli(east).text("region", "homes", "west")
    for store in (east, west):
        said = admin_cli(store).text("replication", "verify", "photos")
        assert incomplete in said and said.splitlines()[-1] != "equal", said
    said = admin_cli(east).text("region", "handover", "west")
    assert incomplete in said and "Nothing was lost" not in said, said
    admin_cli(west).text("region", "handover", "east")
    own_regions.cut()
    assert f"bucket photos is {incomplete}" in admin_cli(west).text("region", "takeover", "east")


def test_the_website_and_the_stored_only_configurations_follow_a_carried_account(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    east.put_bucket_website(**PHOTOS, WebsiteConfiguration={"IndexDocument": {"Suffix": "start"}})
    east.put_bucket_accelerate_configuration(**PHOTOS, AccelerateConfiguration={"Status": "Enabled"})
    east.put_bucket_metrics_configuration(**PHOTOS, Id="all", MetricsConfiguration={"Id": "all"})
    admin_cli(own_regions.east).text("region", "handover", "west")
    assert west.get_bucket_website(**PHOTOS)["IndexDocument"] == {"Suffix": "start"}
    assert west.get_bucket_accelerate_configuration(**PHOTOS)["Status"] == "Enabled"
    assert west.list_bucket_metrics_configurations(**PHOTOS)["MetricsConfigurationList"] == [{"Id": "all"}]
    west.delete_bucket_website(**PHOTOS)
    wait_until(lambda: status_of(east.get_bucket_website, **PHOTOS) == 404, "the removal is copied")
    assert status_of(east.delete_bucket_website, **PHOTOS) == 403


def test_a_bucket_keeps_its_policy_when_it_is_replicated_to_the_home_of_its_owner(own_regions):
    shop = admin_cli(own_regions.east).account("shop")
    own_regions.link("--accounts", "shop")
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    west.create_bucket(**PHOTOS)
    west.put_bucket_policy(**PHOTOS, Policy=json.dumps(PUBLIC_READ))
    administer(own_regions.west, "replication", "enable", "photos", "--to", "east", "--two-way")
    assert own_regions.verify("photos", "--repair")["equal"]
    assert [json.loads(s3.get_bucket_policy(**PHOTOS)["Policy"]) for s3 in (east, west)] == [PUBLIC_READ] * 2


@pytest.mark.alone
def test_a_handover_under_load_and_the_failback_lose_no_write(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    own_regions.set_round_trip(0.1)
    acknowledged, last_answers = [], []

    def write_until_refused(writer):
        for number in itertools.count():
            key = f"{writer}-{number}"
            status = status_of(east.put_object, **PHOTOS, Key=key, Body=b"x")
            if status != 200:
                return last_answers.append(status)
            acknowledged.append(key)

    writers = [threading.Thread(target=write_until_refused, args=(writer,), daemon=True) for writer in range(3)]
    for writer in writers:
        writer.start()
    wait_until(lambda: len(acknowledged) > 30, "the writers have begun")
    late = shop.user("late")
    said = follow(own_regions.east, "Hand over", "handover west\n")
    arrived = [key for page in west.get_paginator("list_objects_v2").paginate(**PHOTOS) for key in page["Contents"]]
    for writer in writers:
        writer.join(DEADLINE_SECONDS)
    assert "Nothing was lost" in said and last_answers == [503] * 3
    assert sorted(entry["Key"] for entry in arrived) == sorted(acknowledged)

    own_regions.set_round_trip(0)
    west.put_object(**PHOTOS, Key="from-west", Body=b"w", IfNoneMatch="*")
    admin_cli(own_regions.west).call("key", "delete", late.access_key)
    with pytest.raises(Refused, match="its home is region west"):
        shop.user("too-late")
    said = follow(own_regions.east, "Hand over", "handover west\n")
    assert "holds nothing" in said and "west already holds shop, photos" in said, said
    assert "No handover is open" in follow(own_regions.east, "Hand over", "--cancel")
    administer(own_regions.east, "replication", "enable", "photos", "--to", "west", "--one-writer")
    assert_refuses_writes(east)

    assert "Nothing was lost" in follow(own_regions.west, "Fail back")
    assert east.get_object(**PHOTOS, Key="from-west")["Body"].read() == b"w"
    assert shop.admin.call("key", "list", "--account", "shop", "--user", "late")["keys"] == []
    east.put_object(**PHOTOS, Key="from-east", Body=b"e")
    assert_refuses_writes(west)
    assert_same_versions(own_regions, shop)


def test_a_handover_that_fails_or_is_killed_moves_nothing(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    # Disable west's default KMS key. West then refuses the encrypted version below, so a handover cannot finish.
    admin_cli(own_regions.west).call("kms", "create", "default")
    admin_cli(own_regions.west).call("kms", "disable", "default")
    own_regions.replicate("logs")
    own_regions.east.s3().put_object(Bucket="logs", Key="stuck", Body=b"x", ServerSideEncryption="aws:kms")

    with pytest.raises(Refused, match="1 undelivered.*Nothing was handed over"):
        shop.admin.call("region", "handover", "west", "--wait", "1")
    east.put_object(**PHOTOS, Key="open-again", Body=b"x")

    command = [cairn_binary(), "admin", "region", "handover", "west"]
    with subprocess.Popen(command, env=admin_environment(own_regions.east), stderr=subprocess.DEVNULL):
        wait_until(lambda: status_of(east.put_object, **PHOTOS, Key="k", Body=b"x") == 503, "east freezes")
        own_regions.east.kill()
    own_regions.east.start()
    assert_refuses_writes(east)
    assert_refuses_writes(west)
    assert shop.admin.call("region", "homes", "west")["handing_over"]
    with pytest.raises(Refused, match="being handed over"):
        shop.user("frozen")
    own_regions.east.s3().create_bucket(Bucket="late")
    with pytest.raises(Refused, match="a handover is running"):
        shop.admin.call("replication", "enable", "late", "--to", "west")

    follow(own_regions.east, "Hand over", "--cancel")
    east.put_object(**PHOTOS, Key="open-at-last", Body=b"x")
    shop.user("thawed")
    assert_refuses_writes(west)


def test_a_lost_region_is_taken_over_and_delivers_its_stranded_versions_when_it_returns(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    ann = shop.user("ann")
    shop.policy(ALLOW_ALL, ann)
    east.put_object(**PHOTOS, Key="delivered", Body=b"x")
    wait_until(
        lambda: status_of(ann.client(own_regions.west).head_object, **PHOTOS, Key="delivered") == 200,
        "the delivered object in west",
    )

    # While replication is paused, east delivers nothing, but still tells west how many versions are waiting.
    administer(own_regions.east, "replication", "pause", "photos")
    stranded = {key: east.put_object(**PHOTOS, Key=key, Body=b"east")["VersionId"] for key in ("alone", "both")}

    def is_announced():
        return (administer(own_regions.west, "region", "homes", "east")["undelivered"] or {}).get("versions") == 2

    wait_until(is_announced, "east announces its backlog")
    own_regions.cut()
    administer(own_regions.east, "replication", "resume", "photos")
    own_regions.east.kill()

    said = follow(own_regions.west, "Take over")
    assert "announced 2 undelivered versions with 8 bytes" in said and "east has not answered" in said, said
    assert "holds nothing" in follow(own_regions.west, "Take over")
    said = admin_cli(own_regions.west).text("region", "stranded", "east")
    assert "since the takeover at 2" in said and "east does not answer, and may hold more" in said, said
    west.put_object(**PHOTOS, Key="both", Body=b"west")
    admin_cli(own_regions.west).call("key", "delete", ann.access_key)
    admin_cli(own_regions.west).call("kms", "create", "new-in-west", "--account", "shop")

    # Slow the network down, so that a client's write reaches east before east's replicator learns of the takeover.
    own_regions.restore()
    own_regions.set_round_trip(0.4)
    own_regions.east.start()
    assert_refuses_writes(east)
    own_regions.set_round_trip(0)
    wait_until(lambda: status_of(ann.client(own_regions.east).list_buckets) == 403, "east refuses the revoked key")
    assert_same_versions(own_regions, shop)
    assert shop.admin.call("kms", "show", "new-in-west", "--account", "shop")["state"] == "active"

    said = follow(own_regions.east, "When the lost region returns")
    assert all(version in said for version in stranded.values()), said
    listed = administer(own_regions.west, "region", "stranded", "east")["versions"]
    assert [(line["key"], line["latest"]) for line in listed] == [("alone", True), ("both", False)]

    assert "Nothing was lost" in follow(own_regions.west, "Fail back")
    east.put_object(**PHOTOS, Key="after", Body=b"x")
    wait_for_object(west, **PHOTOS, Key="after")
    assert administer(own_regions.east, "region", "stranded", "west")["versions"] == listed


def test_a_region_that_is_cut_off_writes_until_it_hears_of_the_takeover(own_regions):
    regions = own_regions.link()
    east, west = regions.east.s3(), regions.west.s3()
    regions.replicate("one-way", "--deletes")
    regions.replicate("two-way", "--two-way")
    for wire in regions.wires:
        wire.freeze()

    # Before the first write, east asks west whether there was a takeover, and waits a few seconds for the answer.
    # Later writes must not wait again. If they did, these writes would need several times the deadline.
    east.put_object(Bucket="one-way", Key="first", Body=b"waits for the question to west")
    with ThreadPoolExecutor(1) as pool:
        keys = [f"later-{number}" for number in range(100)]
        list(pool.map(lambda key: east.put_object(Bucket="one-way", Key=key), keys, timeout=DEADLINE_SECONDS))

    regions.cut()
    assert administer(regions.west, "region", "takeover", "east")["buckets"] == ["one-way"]
    mistake = west.put_object(Bucket="one-way", Key="mistake", Body=b"w")["VersionId"]
    west.put_object(Bucket="one-way", Key="k", Body=b"west")
    east.put_object(Bucket="one-way", Key="k", Body=b"east")

    regions.restore()
    wait_until(lambda: status_of(east.put_object, Bucket="one-way", Key="late") == 503, "east freezes")
    wait_for_object(east, Bucket="one-way", Key="mistake")
    west.delete_object(Bucket="one-way", Key="mistake", VersionId=mistake)
    regions.assert_equal("one-way")
    assert [version[0] for version in versions_of(regions.east, "one-way")].count("k") == 2
    for s3 in (east, west):
        s3.put_object(Bucket="two-way", Key="k", Body=b"needs no failover")

    administer(regions.east, "region", "remove", "west")
    wait_until(lambda: status_of(east.put_object, Bucket="one-way", Key="alone") == 200, "east is on its own")


def test_a_one_way_destination_removes_an_original_only_after_the_source_has_agreed(own_regions):
    regions = own_regions.link()
    east, west = regions.east.s3(), regions.west.s3()
    regions.replicate("photos", "--deletes")
    first = {**PHOTOS, "Key": "first"}
    first["VersionId"] = east.put_object(**first, Body=b"x")["VersionId"]
    wait_for_object(west, **first)

    administer(regions.west, "region", "takeover", "east")
    west.delete_object(**first)
    failures = wait_until(
        lambda: administer(regions.west, "replication", "failures", "photos")["failures"], "a failed delivery"
    )
    assert failures[0]["reason"].startswith("DstDelObjNotPermitted")
    assert status_of(east.head_object, **first) == 200
    administer(regions.east, "replication", "accept", "photos", "--from", "west")
    wait_until(lambda: status_of(east.head_object, **first) == 404, "the delete arrives")
    assert "Nothing was lost" in follow(regions.west, "Fail back")

    regions.replicate("handed", "--deletes")
    handed = {"Bucket": "handed", "Key": "k"}
    handed["VersionId"] = east.put_object(**handed, Body=b"x")["VersionId"]
    administer(regions.east, "region", "handover", "west")
    west.delete_object(**handed)
    wait_until(lambda: status_of(east.head_object, **handed) == 404, "the delete arrives in east")


def test_a_stranded_version_survives_although_the_new_home_lacks_its_kms_key(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    key, secret = ["last-moment", "--account", "shop"], {**PHOTOS, "Key": "secret"}
    own_regions.cut()
    shop.admin.call("kms", "create", *key)
    east.put_object(**secret, Body=b"stranded", ServerSideEncryption="aws:kms", SSEKMSKeyId="last-moment")
    administer(own_regions.west, "region", "takeover", "east")
    own_regions.restore()
    wait_until(lambda: shop.admin.call("kms", "show", *key)["state"] == "disabled", "east disables the key")

    admin_cli(own_regions.west).call("kms", "create", *key)
    wait_for_object(west, DEADLINE_SECONDS, **secret)
    assert [s3.get_object(**secret)["Body"].read() for s3 in (east, west)] == [b"stranded"] * 2


def test_linking_again_does_not_bring_back_a_key_that_was_revoked_meanwhile(own_regions):
    east, west = own_regions.east, own_regions.west
    at_home, abroad = admin_cli(east), admin_cli(west)
    ann, untouched = at_home.account("shop").user("ann"), at_home.account("untouched")
    own_regions.link("--accounts", "shop,untouched")
    abroad.call("region", "remove", "east")
    at_home.call("region", "remove", "west")
    abroad.call("key", "delete", ann.access_key)
    untouched.user("bob")

    own_regions.link()
    at_home.call("region", "carry", "west", "--accounts", "untouched")
    abroad.call("user", "show", "bob", "--account", "untouched")
    assert abroad.call("key", "list", "--account", "shop", "--user", "ann")["keys"] == []

    def carried():
        return [line["name"] for line in at_home.call("region", "homes", "west")["accounts"]]

    wait_until(lambda: carried() == ["untouched"], "east learns that shop is no longer carried")
    assert at_home.call("region", "homes", "west")["detached"] == ["shop"]
    assert abroad.call("region", "homes", "east")["detached"] == ["shop"]
    assert "no longer carried" in at_home.text("region", "homes", "west")
    with pytest.raises(Refused, match="an account of its own"):
        at_home.call("region", "carry", "west", "--accounts", "shop")
    abroad.call("user", "delete", "ann", "--account", "shop")
    abroad.call("account", "delete", "shop")
    at_home.call("region", "carry", "west", "--accounts", "shop")
    assert sorted(carried()) == ["shop", "untouched"]
    assert at_home.call("region", "homes", "west")["detached"] == []


def test_a_bucket_fails_over_to_only_one_other_bucket(own_regions):
    east = admin_cli(own_regions.link().east)
    own_regions.replicate("photos")
    second = ["replication", "enable", "photos", "--to", "west", "--bucket", "second"]
    with pytest.raises(Refused, match="only one other bucket"):
        east.call(*second, "--one-writer")
    east.call(*second)
    own_regions.east.s3().put_object(**PHOTOS, Key="k", Body=b"x")
    wait_for_object(own_regions.west.s3(), Bucket="second", Key="k")
    assert administer(own_regions.west, "region", "takeover", "east")["buckets"] == ["photos"]


def test_the_other_region_cannot_undo_a_disable(own_regions):
    east, west = admin_cli(own_regions.link().east), admin_cli(own_regions.west)
    own_regions.replicate("one-way")
    east.call("replication", "disable", "one-way")
    with pytest.raises(Refused, match="replication accept"):
        west.call("replication", "enable", "one-way", "--to", "east", "--one-writer")
    with pytest.raises(Refused, match="replication accept"):
        west.call("replication", "enable", "one-way", "--to", "east")
    west.call("region", "takeover", "east")
    own_regions.east.s3().put_object(Bucket="one-way", Key="k", Body=b"stays in east")
    assert east.call("replication", "status", "one-way")["routes"] == []

    own_regions.replicate("two-way", "--two-way")
    west.call("replication", "disable", "two-way")
    with pytest.raises(Refused, match="replication accept"):
        east.call("replication", "enable", "two-way", "--to", "west", "--two-way")
    assert west.call("replication", "status", "two-way")["routes"] == []
    own_regions.east.s3().put_object(Bucket="two-way", Key="k", Body=b"still arrives")
    wait_for_object(own_regions.west.s3(), Bucket="two-way", Key="k")


def end_pair_as_told(west, text, region="east"):
    """Runs the commands in `text`, which east's `replication disable` has printed."""
    assert "Both buckets take writes" not in text
    commands = re.findall(r"^  cairn admin (.*)$", text.replace("REGION", region), re.MULTILINE)
    first, second = map(str.split, commands)
    try:
        west.call(*first)
    except Refused as refusal:
        assert "there is no replication" in refusal.said
        west.call(*second)


def test_disable_says_how_to_end_a_pair_in_a_region_which_is_away(own_regions):
    east, west = admin_cli(own_regions.link().east), admin_cli(own_regions.west)
    own_regions.replicate("photos", "--one-writer")
    own_regions.replicate("one-way", "--bucket", "other-name")
    for bucket in ("photos", "other-name"):
        west.call("replication", "enable", bucket, "--bucket", f"{bucket}-backup")
    own_regions.cut()
    texts = [east.text("replication", "disable", bucket) for bucket in ("photos", "one-way")]
    assert "photos in west may still be paired" in texts[0]
    assert "other-name in west may still be paired" in texts[1]
    own_regions.restore()
    assert_refuses_writes(own_regions.west.s3())
    assert len(west.call("region", "homes", "east")["buckets"]) == 2
    for text in texts:
        end_pair_as_told(west, text)
    assert west.call("region", "homes", "east")["buckets"] == []
    kept = {route["destination"]["bucket"] for route in west.call("replication", "status")["routes"]}
    assert kept == {"photos-backup", "other-name-backup"}
    own_regions.west.s3().put_object(**PHOTOS, Key="k", Body=b"x")


def test_disable_does_not_claim_that_a_removed_region_takes_writes(own_regions):
    east, west = admin_cli(own_regions.link().east), admin_cli(own_regions.west)
    own_regions.replicate("photos", "--one-writer")
    east.call("region", "remove", "west")
    text = east.text("replication", "disable", "photos")
    assert_refuses_writes(own_regions.west.s3())
    assert "If that region still runs" in text
    end_pair_as_told(west, text)
    own_regions.west.s3().put_object(**PHOTOS, Key="k", Body=b"x")


def test_disable_says_how_to_end_a_pair_after_both_regions_have_removed_the_link(own_regions):
    east, west = admin_cli(own_regions.link().east), admin_cli(own_regions.west)
    own_regions.replicate("photos", "--one-writer")
    own_regions.replicate("one-way")
    east.call("region", "remove", "west")
    west.call("region", "remove", "east")
    with pytest.raises(Refused) as caught:
        west.call("replication", "accept", "one-way", "--from", "0" * 32, "--revoke")
    assert "there is no region" in caught.value.said
    for bucket in ("photos", "one-way"):
        text = east.text("replication", "disable", bucket)
        end_pair_as_told(west, text, re.search(r"REGION is ([0-9a-f]{32})", text)[1])
    own_regions.link()
    assert west.call("region", "homes", "east")["buckets"] == []
    own_regions.west.s3().put_object(**PHOTOS, Key="k", Body=b"x")


def test_printed_commands_keep_the_buckets_of_two_namespaces_apart(own_regions):
    east, west = admin_cli(own_regions.east), admin_cli(own_regions.west)
    sales = east.account("sales", "--namespace", "sales")
    own_regions.link("--accounts", "sales")

    def enable_as_told(source, destination, *words):
        with pytest.raises(Refused) as caught:
            source.call("replication", "enable", *words)
        destination.call(*re.search(r"`cairn admin (.*)`", caught.value.said)[1].split())
        source.call("replication", "enable", *words)

    own_regions.east.s3().create_bucket(Bucket="plain")
    sales.client(own_regions.west).create_bucket(Bucket="inbox")
    enable_as_told(east, west, "plain", "--to", "west", "--bucket", "sales:inbox")
    own_regions.replicate("photos", "--one-writer")
    sales.client(own_regions.east).create_bucket(**PHOTOS)
    enable_as_told(west, east, "photos", "--to", "east", "--bucket", "sales:photos")

    own_regions.cut()
    texts = [east.text("replication", "disable", bucket) for bucket in ("plain", "photos")]
    own_regions.restore()
    for text in texts:
        end_pair_as_told(west, text)
    kept = [route["destination"]["bucket"] for route in west.call("replication", "status")["routes"]]
    assert kept == ["sales:photos"]
    assert "inbox" not in west.text("region", "homes", "east")


def test_a_revocation_ends_the_failover_of_a_destination(own_regions):
    west = admin_cli(own_regions.link().west)
    own_regions.replicate("photos")
    west.call("replication", "accept", "photos", "--from", "east", "--revoke")
    assert west.call("region", "takeover", "east")["buckets"] == []
    assert west.call("replication", "status", "photos")["routes"] == []


def test_a_move_does_not_bring_back_a_rule_that_the_source_has_deleted(own_regions):
    east, s3 = admin_cli(own_regions.link().east), own_regions.east.s3()
    own_regions.replicate("photos", "--prefix", "public/")
    s3.delete_bucket_replication(**PHOTOS)
    # West takes over, and then east takes the bucket back. The rule that east has deleted must stay deleted. Otherwise
    # a hostile west could restore the rule by announcing both takeovers, without the consent of east's administrator.
    assert administer(own_regions.west, "region", "takeover", "east")["buckets"] == ["photos"]
    east.call("region", "takeover", "west")
    assert east.call("replication", "status", "photos")["routes"] == []
    wait_until(lambda: status_of(s3.put_object, **PHOTOS, Key="private", Body=b"x") == 200, "east takes writes")


def test_a_bucket_that_moves_back_without_a_rule_is_named_and_stays_paired(own_regions):
    east, west = admin_cli(own_regions.link().east), admin_cli(own_regions.west)
    s3 = own_regions.east.s3()
    own_regions.replicate("photos")
    east.call("region", "handover", "west")
    s3.delete_bucket_replication(**PHOTOS)
    assert "bucket photos has no rule in east" in west.text("region", "handover", "east")
    homes = east.call("region", "homes", "west")
    assert homes["buckets"] == [{"name": "photos", "region": None}] and "no rule" in homes["stays"][0], homes
    s3.put_object(**PHOTOS, Key="not-replicated", Body=b"x")
    assert_refuses_writes(own_regions.west.s3())

    assert west.call("region", "takeover", "east")["without_rule"] == []
    assert_refuses_writes(s3)


def test_a_bucket_that_is_taken_back_without_a_rule_gets_its_stranded_versions(own_regions):
    east = admin_cli(own_regions.link().east)
    own_regions.replicate("photos")
    administer(own_regions.west, "region", "takeover", "east")
    own_regions.east.s3().delete_bucket_replication(**PHOTOS)
    administer(own_regions.west, "replication", "pause", "photos")
    own_regions.west.s3().put_object(**PHOTOS, Key="stranded", Body=b"x")
    said = east.text("region", "takeover", "west")
    administer(own_regions.west, "replication", "resume", "photos")
    wait_for_object(own_regions.east.s3(), **PHOTOS, Key="stranded")
    assert "bucket photos has no rule in this region" in said, said


def test_a_bucket_of_a_carried_account_gets_a_rule_when_it_moves_back(own_regions):
    shop = prepare(own_regions)
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    administer(own_regions.west, "region", "takeover", "east")
    east.delete_bucket_replication(**PHOTOS)
    assert "Warning" not in follow(own_regions.west, "Fail back")
    east.put_object(**PHOTOS, Key="after", Body=b"x")
    wait_for_object(west, **PHOTOS, Key="after")


def test_a_handover_never_opens_a_bucket_that_its_owner_cannot_use(own_regions):
    admin = admin_cli(own_regions.link().east)
    shop = admin.account("shop")
    east, west = shop.client(own_regions.east), shop.client(own_regions.west)
    east.create_bucket(**PHOTOS)
    enable = ["replication", "enable", "photos", "--to", "west", "--existing", "--one-writer"]
    carry, handover = ["region", "carry", "west", "--accounts", "shop"], ["region", "handover", "west"]
    problem = "bucket 'photos' belongs to account 'shop', but photos in west does not"
    admin.call(*enable)
    own_regions.wait_in_step("photos")
    assert own_regions.verify("photos")["equal"]
    for command in (carry, handover):
        with pytest.raises(Refused, match=problem):
            admin.call(*command)

    # Carrying the account is not enough: the bucket `photos` in west still belongs to root instead of `shop`.
    assert "Both buckets take writes now" in admin.text("replication", "disable", "photos", "--to", "west")
    admin.call(*carry)
    administer(own_regions.west, "replication", "accept", "photos", "--from", "east")
    assert problem in admin.text(*enable)
    own_regions.wait_in_step("photos")
    verified = own_regions.verify("photos")
    assert not verified["equal"] and any(problem in line for line in verified["identities"]), verified
    with pytest.raises(Refused, match=f"{problem}.*Nothing was handed over"):
        admin.call(*handover)
    east.put_object(**PHOTOS, Key="still-open", Body=b"x")

    admin.call("replication", "disable", "photos")
    administer(own_regions.west, "replication", "disable", "photos")
    root = own_regions.west.s3()
    for key, version, *_ in versions_of(own_regions.west, "photos"):
        root.delete_object(**PHOTOS, Key=key, VersionId=version)
    root.delete_bucket(**PHOTOS)
    assert "Warning" not in admin.text(*enable, "--deletes")
    own_regions.wait_in_step("photos")
    assert "Nothing was lost" in admin.text(*handover)
    west.put_object(**PHOTOS, Key="moved", Body=b"x")
    assert west.get_object(**PHOTOS, Key="still-open")["Body"].read() == b"x"


def test_the_commands_name_what_is_not_replicated_and_what_to_do(own_regions):
    admin = admin_cli(own_regions.east)
    east = admin.account("shop").client(own_regions.east)
    own_regions.link("--accounts", "shop")
    for bucket in ("logs", "norepl"):
        east.create_bucket(Bucket=bucket)
    east.put_object(Bucket="logs", Key="old", Body=b"x")
    admin.call("replication", "enable", "logs", "--to", "west")
    said = admin.text("replication", "verify", "logs")
    assert "versions from before the rule" in said and "clients wrote to logs in west" in said, said
    assert said.endswith("\nequal within the rules\n")

    admin.call("replication", "pause", "logs")
    with pytest.raises(Refused, match="replication resume logs.*writes go on"):
        admin.call("region", "handover", "west", "--admin-endpoint", admin.url)
    admin.call("replication", "resume", "logs")
    own_regions.wait_in_step("logs")
    for verb in ("homes", "handover"):
        said = admin.text("region", verb, "west")
        assert "bucket norepl: all of it" in said and "bucket logs: any versions from before the rule" in said, said

    assert "replication disable" in admin_cli(own_regions.west).text("region", "remove", "east")
    wait_until(lambda: own_regions.route("logs")["state"] == "unreachable", "the idle route shows the refusal")
