"""A region that was restored, or that runs twice, does not change the healthy region (docs/operate/reclaim-link.md)."""

import contextlib
import json
import shutil
import time

import pytest
from botocore import UNSIGNED

from conftest import DEPLOYMENTS
from harness.accounts import admin_cli
from harness.deployment import Cluster
from harness.errors import status_of
from harness.failover import ALLOW_ALL, PHOTOS, PUBLIC_READ, reclaim
from harness.migration import Migrate
from harness.regions import SmallServer, administer, two_regions, versions_of, wait_for_object
from harness.releases import OLD, PREVIOUS_BINARY, running
from harness.remote_route import replicate, write
from harness.restores import finish_restore, lose_metadata, restore_server, runbook
from harness.waiting import wait_until

pytestmark = [pytest.mark.faults, pytest.mark.timeout(600)]

RETENTION = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
OF_SHOP = ("--account", "shop")


def contests(store):
    return [problem["text"] for problem in store.admin.status()["problems"] if problem["kind"] == "contested"]


def works(keys, store):
    return status_of(keys.client(store).list_buckets) == 200


def go_back(east):
    east.kill()
    lose_metadata(east.disks())
    restore_server(east)


def carry_shop(regions):
    administer(regions.east, "region", "carry", "west", "--accounts", "shop")


def west_has_noticed(regions, leaked):
    """Waits until west reports the older east. Fails as soon as west follows it instead."""

    def has_noticed():
        assert not works(leaked, regions.west), "the revoked key works again in west"
        return contests(regions.west)

    assert "an older state of the region east" in wait_until(has_noticed, "west reports the older east")[0]


@contextlib.contextmanager
def copy_of(store, name):
    """Copies the disks of a stopped server. Yields a server for the copy, which is not started yet."""
    copy = SmallServer(store.directory.parent / name)
    shutil.copytree(store.disks()[0], copy.disks()[0])
    with contextlib.closing(copy):
        yield copy


def test_a_restored_home_rolls_nothing_back_and_takes_its_account_from_the_copy(own_regions):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    shop = admin_cli(east).account("shop")
    leaked, s3 = shop.key(), shop.client(east)
    s3.create_bucket(**PHOTOS, ObjectLockEnabledForBucket=True)
    s3.delete_public_access_block(**PHOTOS)
    s3.put_bucket_policy(**PHOTOS, Policy=json.dumps(PUBLIC_READ))
    carry_shop(regions)
    administer(east, "replication", "enable", "photos", "--to", "west", "--one-writer")
    regions.wait_in_step("photos")
    runbook(east, "Take a backup")

    administer(east, "key", "delete", leaked.access_key)
    s3.delete_bucket_policy(**PHOTOS)
    s3.put_object_lock_configuration(**PHOTOS, ObjectLockConfiguration=RETENTION)
    ann = shop.user("ann")
    shop.policy(ALLOW_ALL, ann)
    administer(east, "kms", "create", "pictures", *OF_SHOP)
    wait_until(lambda: not admin_cli(west).run("kms", "show", "pictures", *OF_SHOP).returncode, "west has the KMS key")
    s3.put_object(**PHOTOS, Key="secret", Body=b"secret", ServerSideEncryption="aws:kms", SSEKMSKeyId="pictures")
    regions.wait_in_step("photos")

    def assert_is_new(store):
        assert not works(leaked, store)
        assert administer(store, "kms", "show", "pictures", *OF_SHOP)["state"] == "active"
        assert shop.client(store).get_object_lock_configuration(**PHOTOS)["ObjectLockConfiguration"] == RETENTION
        wait_for_object(ann.client(store), **PHOTOS, Key="secret")
        assert ann.client(store).get_object(**PHOTOS, Key="secret")["Body"].read() == b"secret"
        assert status_of(shop.client(store, signature_version=UNSIGNED).get_object, **PHOTOS, Key="secret") == 403

    assert_is_new(west)
    go_back(east)
    assert works(leaked, east)
    west_has_noticed(regions, leaked)
    assert "cairn admin region reclaim west" in contests(east)[0]

    # The end of the restore does not end the contest, and nothing happens without a confirmation.
    finish_restore(east)
    assert "region reclaim west" in admin_cli(east).run("region", "handover", "west").stderr.decode()
    unconfirmed = admin_cli(east).run("region", "reclaim", "west", input=b"")
    assert unconfirmed.returncode and f"access key '{leaked.access_key}'" in unconfirmed.stderr.decode()
    assert contests(east) and works(leaked, east)
    assert_is_new(west)

    effects = reclaim(east)
    assert "user 'ann' (account 'shop')" in effects["taken_back"] and not effects["overwritten"]
    wait_until(lambda: not works(leaked, east), "east refuses the key too")
    wait_until(lambda: not contests(east) and not contests(west), "both regions are content")
    assert_is_new(east)
    assert_is_new(west)
    s3.put_bucket_tagging(**PHOTOS, Tagging={"TagSet": [{"Key": "home", "Value": "east"}]})
    administer(east, "key", "delete", ann.access_key)
    wait_until(lambda: not works(ann, west), "west follows its home again")


@pytest.mark.parametrize("backup_has_account", [True, False])
def test_a_home_that_has_forgotten_the_carry_takes_the_account_back(own_regions, backup_has_account):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    if not backup_has_account:
        runbook(east, "Take a backup")
    shop = admin_cli(east).account("shop")
    leaked = shop.key()
    if backup_has_account:
        runbook(east, "Take a backup")
    carry_shop(regions)
    administer(east, "key", "delete", leaked.access_key)
    later = shop.key()
    wait_until(lambda: works(later, west) and not works(leaked, west), "west has both changes")

    go_back(east)
    west_has_noticed(regions, leaked)
    assert any("account 'shop', which" in line for line in reclaim(east)["taken_back"])
    finish_restore(east)
    wait_until(lambda: works(later, east) and not works(leaked, east), "east has the account of west")
    administer(east, "key", "delete", later.access_key)
    wait_until(lambda: not works(later, west), "a key that is deleted in east stops working in west")
    assert works(shop, west) and not works(leaked, west)


def test_an_operator_can_choose_the_older_accounts(own_regions):
    regions = own_regions.link()
    shop = admin_cli(regions.east).account("shop")
    carry_shop(regions)
    runbook(regions.east, "Take a backup")
    unwanted = shop.key()
    wait_until(lambda: works(unwanted, regions.west), "west has the key")
    go_back(regions.east)
    finish_restore(regions.east)
    effects = administer(regions.east, "region", "reclaim", "west", "--keep-own-accounts", "--yes")
    assert effects["overwritten"] == [f"access key '{unwanted.access_key}' (account 'shop')"]
    wait_until(lambda: not works(unwanted, regions.west), "west follows the restored home")


def test_a_restore_beside_the_real_region_changes_no_replica(own_regions):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    regions.replicate("photos", "--one-writer", "--deletes")
    ids = {key: east.s3().put_object(**PHOTOS, Key=key, Body=b"real")["VersionId"] for key in "abc"}
    regions.wait_in_step("photos")
    runbook(east, "Take a backup")
    east.stop()
    with copy_of(east, "rehearsal") as copy:
        east.start().s3().put_object(**PHOTOS, Key="later", Body=b"real")
        regions.wait_in_step("photos")
        replicas = versions_of(west, "photos")
        shutil.copy(east.directory / "cairn.backup", copy.directory)
        lose_metadata(copy.disks())
        restore_server(copy)
        copy.s3().put_object(**PHOTOS, Key="a", Body=b"rehearsed")
        copy.s3().delete_object(**PHOTOS, Key="b", VersionId=ids["b"])

        def is_reported():
            assert versions_of(west, "photos") == replicas
            return contests(west) and contests(copy)

        wait_until(is_reported, "both sides report the copy")
        # Reads go on.
        wait_for_object(copy.s3(), **PHOTOS, Key="later")
        finish_restore(copy)
        administer(copy, "replication", "verify", "photos", "--repair", check=False)
        east.s3().put_object(**PHOTOS, Key="last", Body=b"real")
        regions.assert_equal("photos")
        assert not contests(east) and len(versions_of(west, "photos")) == len(replicas) + 1
        assert regions.route("photos", copy)["state"] != "in-step" and " ERROR " not in copy.logs()


def test_a_copy_of_the_disks_that_calls_first_stops_when_the_real_region_calls(own_regions):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    shop = admin_cli(east).account("shop")
    leaked = shop.key()
    carry_shop(regions)
    regions.replicate("photos", "--deletes")
    version = east.s3().put_object(**PHOTOS, Key="kept", Body=b"real")["VersionId"]
    regions.wait_in_step("photos")
    east.stop()
    with copy_of(east, "copy") as copy:
        copy.start().s3().put_object(**PHOTOS, Key="first", Body=b"copy")
        wait_for_object(west.s3(), **PHOTOS, Key="first")
        east.start()
        wait_until(lambda: all(map(contests, (east, copy, west))), "all three report the contest")
        copy.s3().delete_object(**PHOTOS, Key="kept", VersionId=version)
        administer(east, "key", "delete", leaked.access_key)
        east.s3().put_object(**PHOTOS, Key="waiting", Body=b"real")

        # The real region has the newer accounts, so nothing is taken back.
        effects = reclaim(east)
        assert len(effects["overwritten"]) == 1 and not effects["taken_back"]
        wait_for_object(west.s3(), **PHOTOS, Key="waiting")
        wait_until(lambda: not works(leaked, west), "west refuses the revoked key")
        assert west.s3().get_object(**PHOTOS, Key="kept")["Body"].read() == b"real"
        assert contests(copy) and not contests(east) and not works(leaked, east)


def test_an_s3_server_gets_no_change_until_the_restore_is_finished(own_regions):
    east, remote = own_regions.east, own_regions.west
    east.s3().create_bucket(**PHOTOS)
    route = replicate(Migrate(east), "photos", remote, "--deletes")
    write(east.s3(), "photos", "key", b"real")
    assert route.settled() == {"key": [b"real"]}
    runbook(east, "Take a backup")
    go_back(east)
    write(east.s3(), "photos", "key", None)
    write(east.s3(), "photos", "new", b"new")
    # No event shows that a request is not sent. So give the replicator several of its rounds.
    time.sleep(5)
    assert route.copies() == {"key": [b"real"]}
    assert (
        "finish-restore"
        in admin_cli(east)
        .run("replication", "enable", "photos", "--to", f"{Migrate(east).remote(remote)}/other")
        .stderr.decode()
    )
    finish_restore(east)
    assert route.settled() == {"new": [b"new"]}


class ManyCallers(Cluster):
    metadata_count = 1
    storage_count = 3
    replicator_count = 2


def crash(store):
    if store.kind == "server":
        store.kill()
        store.start()
    else:
        victims = [store.processes(role)[0] for role in ("replicator", "gateway")]
        store.kill_processes(victims)
        store.start_processes(victims)


def assert_crashes_raise_no_alarm(regions):
    east, west = regions.link().east, regions.west
    shop = admin_cli(east).account("shop")
    carry_shop(regions)
    regions.replicate("photos", "--two-way")
    for number in range(3):
        key = shop.user()
        shop.policy(ALLOW_ALL, key)
        for name, store in (("east", east), ("west", west)):
            store.s3().put_object(**PHOTOS, Key=f"{name}/{number}", Body=b"x")
        crash(east)
        wait_until(lambda key=key: works(key, west), "west has the new key")
    regions.assert_equal("photos")
    assert not administer(east, "region", "reclaim", "west")["is_older"]
    assert not contests(east) and "older state" not in east.logs() + west.logs()


@pytest.mark.parametrize("east", [SmallServer, ManyCallers])
def test_crashes_raise_no_alarm(request, work_directory, east):
    with two_regions(work_directory, request.config.stash[DEPLOYMENTS], east=east) as regions:
        assert_crashes_raise_no_alarm(regions)


@pytest.mark.skipif(not PREVIOUS_BINARY, reason="needs the previous release in CAIRN_PREVIOUS_BIN")
def test_a_region_of_the_previous_release_raises_no_alarm(request, work_directory):
    def launched_server(directory):
        server = SmallServer(directory)
        with running(OLD):
            server.start()
        server.start = lambda: server
        return server

    with two_regions(work_directory, request.config.stash[DEPLOYMENTS], west=launched_server) as regions:
        assert_crashes_raise_no_alarm(regions)


def test_finish_restore_offers_the_link_and_takes_it_over_with_its_flag(own_regions):
    east, west = own_regions.link().east, own_regions.west
    leaked = admin_cli(east).account("shop").key()
    carry_shop(own_regions)
    runbook(east, "Take a backup")
    administer(east, "key", "delete", leaked.access_key)
    wait_until(lambda: not works(leaked, west), "west refuses the key")
    go_back(east)

    assert "finish-restore --reclaim" in admin_cli(east).text("metadata", "check-restore")
    assert works(leaked, east)
    (offer,) = east.admin.show("metadata", "finish-restore", "--reclaim")["contested"]
    assert (offer["kind"], offer["name"]) == ("region", "west") and leaked.access_key in offer["detail"]
    wait_until(lambda: not works(leaked, east), "east refuses the key too")
    wait_until(lambda: not contests(east) and not contests(west), "both regions are content")


def is_refused(keys, store):
    return status_of(keys.client(store).list_buckets) == 403


def user_of(account):
    user = account.user()
    account.policy(ALLOW_ALL, user)
    return user


def test_a_reclaim_keeps_the_revocations_that_were_made_after_the_restore(own_regions):
    east, west = own_regions.link().east, own_regions.west
    shop = admin_cli(east).account("shop")
    deleted, disabled = user_of(shop), user_of(shop)
    carry_shop(own_regions)
    wait_until(lambda: works(deleted, west) and works(disabled, west), "west has the keys")
    runbook(east, "Take a backup")
    later = user_of(shop)
    wait_until(lambda: works(later, west), "west has the later key")
    go_back(east)
    administer(east, "key", "delete", deleted.access_key)
    administer(east, "key", "disable", disabled.access_key)

    effects = reclaim(east)
    revoked = [f"access key '{keys.access_key}' (account 'shop')" for keys in (deleted, disabled)]
    assert sorted(effects["overwritten"]) == sorted(revoked) and not set(revoked) & set(effects["taken_back"])
    finish_restore(east)
    for store in (east, west):
        wait_until(lambda store=store: works(later, store), "the later key works")
        wait_until(lambda store=store: is_refused(deleted, store) and is_refused(disabled, store), "both are refused")


def test_an_older_region_gets_no_handover_and_keeps_its_changes_after_a_takeover(own_regions):
    east, west = own_regions.link().east, own_regions.west
    shop = admin_cli(east).account("shop")
    carry_shop(own_regions)
    own_regions.replicate("photos", "--two-way")

    def deliver_from_west(key):
        west.s3().put_object(**PHOTOS, Key=key, Body=b"x")
        wait_for_object(east.s3(), **PHOTOS, Key=key)

    deliver_from_west("before")
    runbook(west, "Take a backup")
    # A process raises the counter before its first delivery.
    west.stop()
    west.start()
    deliver_from_west("after")
    leaked = user_of(shop)
    go_back(west)
    wait_until(lambda: contests(west) and works(leaked, west), "west is older, and follows its home")
    finish_restore(west)
    refused = admin_cli(east).run("region", "handover", "west")
    assert refused.returncode and "region reclaim" in refused.stderr.decode()

    east.kill()
    administer(west, "region", "takeover", "east")
    administer(west, "key", "delete", leaked.access_key)
    east.start()
    wait_until(lambda: administer(east, "region", "homes", "west")["accounts"][0]["region"], "east knows the new home")
    effects = administer(west, "region", "reclaim", "east", "--yes")
    assert not effects["taken_back"] and leaked.access_key in effects["overwritten"][0]
    wait_until(lambda: is_refused(leaked, east), "east follows the new home")
    assert is_refused(leaked, west)


def test_a_reclaim_finds_the_changes_that_a_copy_has_delivered(own_regions):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    regions.replicate("photos", "--two-way", "--deletes")
    version = east.s3().put_object(**PHOTOS, Key="kept", Body=b"real")["VersionId"]
    regions.wait_in_step("photos")
    east.stop()
    with copy_of(east, "copy") as copy:
        copy.start().s3().delete_object(**PHOTOS, Key="kept", VersionId=version)
        wait_until(lambda: not versions_of(west, "photos"), "the copy has deleted the replica")
    east.start()
    wait_until(lambda: contests(east), "east reports the contest")
    route = regions.route("photos")
    assert route["state"] != "in-step" and "region reclaim west" in route["reason"]
    reclaim(east)
    wait_until(lambda: regions.route("photos")["state"] == "differs", "east has compared the buckets")
    wait_until(lambda: regions.route("photos", west)["state"] == "in-step", "west has compared them too")
    assert east.s3().get_object(**PHOTOS, Key="kept")["Body"].read() == b"real"


def test_a_region_whose_disks_were_rolled_back_gets_its_replicas_again(own_regions):
    regions = own_regions.link()
    east, west = regions.east, regions.west
    regions.replicate("photos", "--two-way")
    regions.wait_in_step("photos")
    west.stop()
    with copy_of(west, "snapshot") as snapshot:
        west.start().s3().put_object(**PHOTOS, Key="from-west", Body=b"x")
        east.s3().put_object(**PHOTOS, Key="from-east", Body=b"x")
        regions.wait_in_step("photos")
        west.stop()
        shutil.rmtree(west.disks()[0])
        shutil.copytree(snapshot.disks()[0], west.disks()[0])
    west.start()
    assert administer(west, "region", "reclaim", "east", "--yes")["is_older"]
    wait_for_object(west.s3(), **PHOTOS, Key="from-east")
