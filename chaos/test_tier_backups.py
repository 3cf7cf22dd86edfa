"""Restores a backup of the metadata that is older than renames, moves and expired copies of tiered versions."""

import os
from contextlib import closing

import pytest

from harness.disks import mount, unmount
from harness.errors import refused
from harness.load import body_of
from harness.restores import lose_metadata, restore_server
from harness.steady_load import MIB
from harness.tier_site import COLD, assert_holds, put_cold, start_with_photos
from harness.tiers import (
    add_tier,
    names_on_tier,
    objects_on_tier,
    small_server,
    tier_info,
    wait_for_counts,
    wait_until_disks_are_empty,
)
from harness.waiting import wait_until
from harness.wire import Wire

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can stop"),
]


def restore_object(server, key, days=1000):
    s3 = server.s3()
    s3.restore_object(Bucket="photos", Key=key, RestoreRequest={"Days": days})
    wait_until(lambda: "true" not in s3.head_object(Bucket="photos", Key=key).get("Restore", ""), "the copy is made")


def test_an_unfinished_restore_mends_tiered_versions_and_moves_or_deletes_none(own_server, tmp_path):
    own_server.extra = ["--lifecycle-day", "1s"]
    server = start_with_photos(own_server)
    s3, admin = server.s3(), server.admin.command
    with small_server(tmp_path) as tier:
        tier.s3().create_bucket(Bucket="tier")
        add_tier(server, "cold", tier.endpoint, "tier", "--archive")
        admin("class", "set", COLD, "--tier", "cold")
        bodies = put_cold(server, {"restored": 200_000})
        s3.create_bucket(Bucket="deleted")
        s3.put_object(Bucket="deleted", Key="key", Body=bytes(MIB), StorageClass=COLD)
        wait_for_counts(server, "cold", versions=2)
        s3.delete_object(Bucket="deleted", Key="key")
        s3.delete_bucket(Bucket="deleted")
        restore_object(server, "restored")
        admin("class", "unset", COLD)
        bodies |= put_cold(server, {"renamed": 200_000, "parts": 200_000})
        s3.put_object(Bucket="photos", Key="parts", Body=b"tail", WriteOffsetBytes=200_000)
        bodies["parts"] += b"tail"
        admin("metadata", "backup", server.directory / "cairn.backup")

        s3.rename_object(Bucket="photos", Key="renamed later", RenameSource="renamed")
        restore_object(server, "restored", days=1)
        admin("class", "set", COLD, "--tier", "cold")
        wait_for_counts(server, "cold", versions=3)
        wait_until_disks_are_empty(server)
        assert b"3 versions are on tiers and were not checked" in admin("heal", "verify").stdout
        assert server.stop() == 0
        lose_metadata(server.disks())
        restore_server(server)

        admin, names = server.admin.command, names_on_tier(tier.s3(), "tier")
        report = server.admin.show("metadata", "check-restore")
        assert (report["found_on_tiers"], report["lost"], report["unchecked_tiers"]) == (2, [], {})
        admin("tier", "set", "cold", "--keep-deleted", "0s")
        admin("class", "set", COLD, "--tier", "cold")
        bodies |= put_cold(server, {"new": 200_000})
        admin("job", "run", "walk", "--wait", check=False)
        admin("job", "run", "tiers", "--wait")
        with refused(403, "InvalidObjectState"):
            server.s3().get_object(Bucket="photos", Key="parts")
        for key in ("renamed", "parts"):
            restore_object(server, key)
        assert_holds(server, bodies)
        assert (names_on_tier(tier.s3(), "tier"), tier_info(server, "cold")["unused"]) == (names, 1)

        admin("metadata", "finish-restore", "--reclaim")
        wait_for_counts(server, "cold", versions=4, unused=0)
        assert len(names_on_tier(tier.s3(), "tier")) == 4


@pytest.fixture
def wire(own_server, tmp_path):
    """Starts `own_server` with the archive `cold`, and returns the connection between them."""
    own_server.extra = ["--lifecycle-day", "1s"]
    with small_server(tmp_path) as tier, closing(Wire([tier.address])) as wire:
        tier.s3().create_bucket(Bucket="tier")
        add_tier(start_with_photos(own_server), "cold", wire.url.replace("https", "http"), "tier", "--archive")
        yield wire


def move_the_only_version(server):
    server.admin.command("class", "set", COLD, "--tier", "cold")
    wait_for_counts(server, "cold", versions=1)
    server.admin.command("class", "unset", COLD)


def return_to_the_backup(server):
    wait_until_disks_are_empty(server)
    assert server.stop() == 0
    lose_metadata(server.disks())
    restore_server(server)


def lose_a_restored_copy(server, wire):
    """Finishes a restore while the tier is down. The backup names a copy that has expired since."""
    bodies = put_cold(server, {"cat": 200_000})
    move_the_only_version(server)
    restore_object(server, "cat")
    server.admin.command("metadata", "backup", server.directory / "cairn.backup")
    restore_object(server, "cat", days=1)
    return_to_the_backup(server)
    wire.cut()
    server.admin.command("metadata", "finish-restore", "--lose", "1")
    wire.restore()
    return bodies


def test_a_recall_replaces_a_restored_copy_that_has_lost_its_fragments(own_server, wire):
    bodies = lose_a_restored_copy(own_server, wire)
    own_server.admin.command("tier", "recall", "cold")
    wait_for_counts(own_server, "cold", versions=0)
    assert_holds(own_server, bodies)


def test_a_check_after_the_finish_renews_the_copies_of_a_tier_that_was_down(own_server, wire):
    bodies = lose_a_restored_copy(own_server, wire)
    assert own_server.admin.show("metadata", "check-restore")["lost"] == []
    s3 = own_server.s3()
    wait_until(lambda: "false" in s3.head_object(Bucket="photos", Key="cat")["Restore"], "the copy is made")
    assert_holds(own_server, bodies)


@pytest.mark.parametrize("encryption", [{}, {"ServerSideEncryption": "AES256"}], ids=["plain", "encrypted"])
def test_a_version_that_grew_and_moved_after_the_backup_comes_back_as_it_was(own_server, tmp_path, encryption):
    server = start_with_photos(own_server)
    s3 = server.s3()
    bodies = {key: body_of(key, 200_000) for key in ("whole", "parts")}

    def append(key, tail):
        size = server.s3().head_object(Bucket="photos", Key=key)["ContentLength"]
        server.s3().put_object(Bucket="photos", Key=key, Body=tail, WriteOffsetBytes=size)
        return tail

    with small_server(tmp_path) as tier:
        tier.s3().create_bucket(Bucket="tier")
        add_tier(server, "cold", tier.endpoint, "tier")
        for key, body in bodies.items():
            s3.put_object(Bucket="photos", Key=key, Body=body, StorageClass=COLD, **encryption)
        bodies["parts"] += append("parts", b"before the backup")
        server.admin.command("metadata", "backup", server.directory / "cairn.backup")
        for key in [*bodies, *bodies]:
            append(key, body_of("later", 150_000))
        server.admin.command("class", "set", COLD, "--tier", "cold")
        wait_for_counts(server, "cold", versions=2)
        return_to_the_backup(server)

        report = server.admin.show("metadata", "check-restore")
        assert (report["found_on_tiers"], report["lost"]) == (2, [])
        server.admin.command("metadata", "finish-restore", "--reclaim")
        assert_holds(server, bodies)
        assert (
            server.s3().get_object(Bucket="photos", Key="whole", Range="bytes=-9")["Body"].read()
            == bodies["whole"][-9:]
        )
        assert server.admin.show("tier", "check", "cold", "--read")["lost"] == []
        for key in bodies:
            bodies[key] += append(key, b"after the restore")
        assert_holds(server, bodies)


def test_the_check_names_a_tier_that_is_closed_in_the_backup(own_server, wire):
    server = own_server
    put_cold(server, {"cat": 200_000})
    server.admin.command("tier", "set", "cold", "--state", "closed")
    server.admin.command("metadata", "backup", server.directory / "cairn.backup")
    server.admin.command("tier", "set", "cold", "--state", "open")
    move_the_only_version(server)
    return_to_the_backup(server)
    assert "--state open" in server.admin.show("metadata", "check-restore")["unchecked_tiers"]["cold"]
    server.admin.command("tier", "set", "cold", "--state", "open")
    assert server.admin.show("metadata", "check-restore")["lost"] == []


@pytest.mark.usefixtures("wire")
def test_a_tier_that_is_empty_in_the_backup_cannot_be_removed_before_the_finish(own_server):
    put_cold(own_server, {"cat": 200_000})
    own_server.admin.command("metadata", "backup", own_server.directory / "cairn.backup")
    move_the_only_version(own_server)
    return_to_the_backup(own_server)
    assert b"finish-restore" in own_server.admin.command("tier", "remove", "cold", check=False).stderr


def test_a_check_and_a_recall_keep_the_only_copy_while_its_disks_are_away(own_server, tmp_path):
    server = own_server.start()
    server.s3().create_bucket(Bucket="photos")
    with small_server(tmp_path) as tier:
        tier.s3().create_bucket(Bucket="tier")
        add_tier(server, "cold", tier.endpoint, "tier", "--archive")
        bodies = put_cold(server, {"cat": 2 * MIB})
        move_the_only_version(server)
        restore_object(server, "cat")
        tier.s3().put_object(Bucket="tier", Key=names_on_tier(tier.s3(), "tier")[0], Body=b"damaged")
        assert server.stop() == 0
        away = unmount(sorted(server.disks(), key=lambda disk: (disk / "metadata").exists())[:3])
        server.launch()
        wait_until(lambda: server.admin.command("tier", "recall", "cold", check=False).returncode == 0, "a recall")
        server.admin.command("metadata", "check-restore", check=False)
        server.admin.command("job", "run", "tiers", "--wait", check=False)
        assert server.stop() == 0
        mount(away)
        assert_holds(server.start(), bodies)


def test_a_half_done_recall_in_a_backup_begins_again_although_the_tier_is_down_at_the_finish(own_server, tmp_path):
    server, cat = start_with_photos(own_server), {"Bucket": "photos", "Key": "cat"}
    with small_server(tmp_path) as tier:
        s3, remote = server.s3(), tier.s3()
        remote.create_bucket(Bucket="tier")
        add_tier(server, "cold", tier.endpoint, "tier")
        body = put_cold(server, {"cat": 2 * MIB})["cat"] + bytes(2 * MIB)
        s3.put_object(**cat, Body=body[2 * MIB :], WriteOffsetBytes=2 * MIB)
        move_the_only_version(server)
        # Damage in the second part stops the recall for an append after the first part.
        [(name, stored)] = objects_on_tier(remote, "tier").items()
        remote.put_object(Bucket="tier", Key=name, Body=stored[:-9000] + bytes(10) + stored[-8990:])
        with refused(500, "InternalError"):
            s3.put_object(**cat, Body=b"x", WriteOffsetBytes=len(body))
        remote.put_object(Bucket="tier", Key=name, Body=stored)
        server.admin.command("metadata", "backup", server.directory / "cairn.backup")
        s3.delete_object(**cat)
        assert tier.stop() == 0
        return_to_the_backup(server)
        server.admin.command("metadata", "finish-restore")
        tier.start()
        server.admin.command("tier", "recall", "cold")
        wait_for_counts(server, "cold", versions=0)
        assert_holds(server, {"cat": body})
