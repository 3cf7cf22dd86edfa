"""Kills a tier and its cluster during moves, and restores a backup that is older than the moves."""

import os
from contextlib import closing

import pytest

from harness.foreign_stores import WEED, SeaweedFs
from harness.restores import lose_metadata, restore_server
from harness.steady_load import MIB
from harness.tier_site import COLD, assert_holds, put_cold, start_with_photos
from harness.tiers import (
    add_tier,
    counter,
    names_on_tier,
    small_server,
    tier_info,
    wait_for_counts,
    wait_until_disks_are_empty,
)
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]


def wait_for_uploads(server):
    """Returns while bytes are on their way to the tier."""
    goal = counter(server, "cairn_tier_sent_bytes_total") + 2 * MIB

    def has_sent():
        server.admin.command("job", "run", "walk")
        return counter(server, "cairn_tier_sent_bytes_total") > goal

    wait_until(has_sent, "the server uploads")
    assert tier_info(server, "cold")["moving"]


@pytest.mark.skipif(not WEED.exists(), reason="needs SeaweedFS, which install.py gets with micromamba")
def test_killing_seaweedfs_or_the_server_during_moves_loses_nothing_and_leaves_no_orphan(own_server, tmp_path):
    server = start_with_photos(own_server)
    with closing(SeaweedFs(tmp_path)) as weed:
        weed.start()
        add_tier(server, "cold", weed.endpoint, "tier", "--bandwidth", "2MiB", "--keep-deleted", "0s")
        bodies = put_cold(
            server, {"large": 17 * MIB} | {f"small/{number}": 140_000 + 9_999 * number for number in range(20)}
        )
        server.admin.command("class", "set", COLD, "--tier", "cold")
        for victim in (weed, server, weed):
            wait_for_uploads(server)
            victim.daemon.kill()
            victim.start()
        server.admin.command("tier", "set", "cold", "--bandwidth", "0")
        wait_for_counts(server, "cold", versions=len(bodies))
        # Moves were interrupted when the killed process left the roster. Their intents last for five minutes, or until
        # their session ends. The simulator waits for the five minutes.
        assert server.stop() == 0
        server.start()
        wait_for_counts(server, "cold", versions=len(bodies), moving=0, unused=0)
        wait_until_disks_are_empty(server)
        assert_holds(server, bodies)
        assert server.admin.show("tier", "check", "cold")["checked"] == len(bodies)
        assert len(names_on_tier(weed.s3(), "tier")) == len(bodies)
        assert "Uploads" not in weed.s3().list_multipart_uploads(Bucket="tier")

        server.s3().delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in bodies]})
        wait_for_counts(server, "cold", versions=0, unused=0)
        assert names_on_tier(weed.s3(), "tier") == []


@pytest.mark.parametrize("backup_knows_the_tier", [True, False])
def test_a_restored_backup_finds_versions_that_moved_or_were_deleted_later(own_server, tmp_path, backup_knows_the_tier):
    server, bodies = start_with_photos(own_server), {}
    with small_server(tmp_path) as tier:
        tier.s3().create_bucket(Bucket="tier")

        def move_all(versions):
            server.admin.command("class", "set", COLD, "--tier", "cold")
            wait_for_counts(server, "cold", versions=versions)
            server.admin.command("class", "unset", COLD)

        bodies |= put_cold(server, {"deleted later": 200_000})
        if backup_knows_the_tier:
            add_tier(server, "cold", tier.endpoint, "tier")
            move_all(1)
        bodies |= put_cold(server, {"moved later": 200_000})
        server.admin.command("metadata", "backup", server.directory / "cairn.backup")
        if not backup_knows_the_tier:
            add_tier(server, "cold", tier.endpoint, "tier")
        put_cold(server, {"written later": 200_000})
        move_all(3)
        server.s3().delete_object(Bucket="photos", Key="deleted later")
        server.admin.command("job", "run", "tiers", "--wait")
        wait_until_disks_are_empty(server)

        assert server.stop() == 0
        lose_metadata(server.disks())
        restore_server(server)
        if not backup_knows_the_tier:
            add_tier(server, "cold", tier.endpoint, "tier")
        assert server.admin.show("metadata", "check-restore")["lost"] == []
        server.admin.command("metadata", "finish-restore", "--reclaim")
        server.admin.command("tier", "set", "cold", "--keep-deleted", "0s")
        wait_until(
            lambda: len(names_on_tier(tier.s3(), "tier")) == 2, "the object of the later version leaves the tier"
        )
        wait_for_counts(server, "cold", versions=2, unused=0)
        assert_holds(server, bodies)
