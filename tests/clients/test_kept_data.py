"""Data directories of earlier releases must stay readable. They are archived in tests/clients/kept_data.

The tests read them with this build, and with the stand-in: a build for tests that pretends to be the next release."""

import pytest

from harness.errors import refused
from harness.kept_data import FOLDER, LARGE, complete_upload, describe, kept_tier, kept_vault, restore
from harness.kept_events import check_event_and_website, keep_event_and_website
from harness.kept_identities import check_identities
from harness.kept_migrations import check_migrations
from harness.kept_minio import check_minio
from harness.kept_oss import check_gallery, check_oss
from harness.kept_swift import check_swift
from harness.releases import STAND_IN, THIS_BUILD, format_of, running, upgrade_command, upgrade_status
from harness.waiting import wait_until
from harness.watches import watch
from harness.webhook import notify

pytestmark = pytest.mark.faults

# Format 0 needs a conversion, and has its own tests in test_format_0.py.
FORMATS = sorted({int(folder.name.removeprefix("format-")) for folder in FOLDER.iterdir()} - {0})


def assert_everything_works(s3, expected):
    assert describe(s3) == expected
    for version in expected["locks"]["versions"]:
        with refused(403, "AccessDenied"):
            s3.delete_object(Bucket="locks", Key=version["Key"], VersionId=version["VersionId"])
    with refused(403, "AccessDenied"):
        s3.put_object(Bucket="versions", Key="denied")
    assert expected["versions"]["uploads"]
    for upload in expected["versions"]["uploads"]:
        at = {"Bucket": "versions", "Key": upload["Key"]}
        version = complete_upload(s3, at, upload["UploadId"])["VersionId"]
        assert s3.get_object(**at, VersionId=version)["Body"].read() == LARGE


@pytest.mark.parametrize("number", FORMATS)
@pytest.mark.parametrize("release", [THIS_BUILD, STAND_IN], ids=["this build", "stand-in"])
def test_the_server_of_every_earlier_release_is_read_back_whole(own_server, number, release):
    expected = restore(own_server, FOLDER / f"format-{number}")
    own_server.extra = ["--finish-upgrade-after", "0s"]
    with running(release):
        own_server.open_dialects().start()
    newest = FORMATS[-1] + (release is STAND_IN)
    wait_until(lambda: format_of(own_server.disks()[0]) == newest, f"the server has format {newest}")
    with kept_tier(own_server), kept_vault(own_server):
        assert_everything_works(own_server.s3(), expected)
    check_identities(own_server)
    if number == 1:
        keep_event_and_website(own_server)
    check_event_and_website(own_server)
    if number > 1:
        check_migrations(own_server, is_pinned=number > 2)
        check_oss(own_server)
    if number > 2:
        check_minio(own_server)
        check_gallery(own_server)
        check_swift(own_server)
        assert own_server.admin.show("kms", "show", "imported")["imported"]
        assert own_server.admin.show("kms", "show", "scheduled")["rotate_days"] == 2560
        assert "EUR" in own_server.admin.command("price", "show").stdout.decode()
        assert own_server.admin.status()["backup"]["downloaded"]


def test_the_cluster_of_format_1_is_read_back_whole_before_its_upgrade_is_finished(own_cluster):
    expected = restore(own_cluster, FOLDER / "format-1")
    assert_everything_works(own_cluster.start().s3(), expected)
    assert "cairn cluster upgrade finish" in own_cluster.admin.refusal("job", "list")
    assert "cairn cluster upgrade finish" in own_cluster.admin.refusal("group", "create", "staff")
    assert "upgrade finish" in own_cluster.admin.refusal("quota", "set", "--bucket", "versions", "--bytes", "1")
    for words in (["usage"], ["target", "status"], ["limit", "set", "--account", "root", "--requests", "1"]):
        assert "cairn cluster upgrade finish" in own_cluster.admin.refusal(*words)
    with refused(501, "NotImplemented"):
        notify(own_cluster.s3(), "versions")
    assert watch(own_cluster, "versions").status == 501


def test_the_cluster_of_the_previous_release_is_read_back_whole(own_cluster):
    # Upgrade from the previous format to this build. If only one format exists, upgrade from it to the stand-in.
    release, number = (THIS_BUILD, FORMATS[-2]) if len(FORMATS) > 1 else (STAND_IN, FORMATS[-1])
    with running(release):
        expected = restore(own_cluster, FOLDER / f"format-{number}")
        own_cluster.start()

    def old_processes():
        return [process for process in upgrade_status(own_cluster)["processes"] if process["format"] <= number]

    with kept_tier(own_cluster), kept_vault(own_cluster):
        assert describe(own_cluster.s3()) == expected
        # The processes that wrote the archive were killed, so the metadata still lists their sessions. Each session
        # looks like a process of the old release. An upgrade must wait until they expire, about 30 s after the start.
        wait_until(lambda: not old_processes(), "the old gateway's session has expired")
        upgrade_command(own_cluster, "finish")
        assert upgrade_status(own_cluster)["format"] == number + 1
        assert_everything_works(own_cluster.s3(), expected)


def test_the_cluster_of_the_newest_format_is_read_back_whole(own_cluster):
    expected = restore(own_cluster, FOLDER / f"format-{FORMATS[-1]}")
    own_cluster.start()
    with kept_tier(own_cluster), kept_vault(own_cluster):
        assert_everything_works(own_cluster.s3(), expected)
