"""Cairn survives what it says that it survives: the tests destroy as many disks as the status allows."""

import random
import re
import shutil

import pytest

from harness import kept_two_disks
from harness.errors import refused
from harness.places import CHECKOUT
from harness.processes import http_answer
from harness.survival import continue_after_loss
from harness.waiting import wait_until

pytestmark = pytest.mark.faults

KIB, MIB = 1 << 10, 1 << 20


def promised(disks):
    """Returns the two numbers that the table of sizing.md gives for a number of disks."""
    page = (CHECKOUT / "docs/deploy/sizing.md").read_text()
    rows = re.findall(r"^\| (\d+)[^|]*\| [\d.]+ TiB \|[^|]*\| (\d) \| (\d) \|$", page, re.M)
    _, without_loss, without_pause = [row for row in rows if int(row[0]) <= disks][-1]
    return int(without_loss), int(without_pause)


def numbers(server):
    disks = (server.admin.status()["may_fail"] or {}).get("disks")
    return disks and (disks["without_loss"]["count"], disks["without_pause"]["count"])


def wait_for_numbers(server, expected):
    wait_until(lambda: numbers(server) == expected, f"the status says that {expected} disks may fail")


def worst_first(server):
    """Orders the disks: those with a metadata member come first. Every disk holds fragments and the cluster key."""
    return sorted(server.disks(), key=lambda disk: not (disk / "metadata").is_dir())


def destroy(disks):
    for disk in disks:
        shutil.rmtree(disk)
        disk.mkdir()


def filled(server, disks):
    """Starts a server, and stores objects in its metadata and in fragments. Returns their bodies."""
    server.disk_count = disks
    s3 = server.start().s3()
    s3.create_bucket(Bucket="only-copy")
    bodies = {f"{size}-{number}": random.randbytes(size) for size in (KIB, MIB) for number in range(6)}
    for key, body in bodies.items():
        s3.put_object(Bucket="only-copy", Key=key, Body=body)
    wait_for_numbers(server, promised(disks))
    return bodies


def assert_readable(server, bucket, bodies):
    s3 = server.s3(retries=3)
    for key, body in bodies.items():
        assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == body, key


@pytest.mark.parametrize("disks", [2, 3, 4, 6, 12])
def test_every_object_survives_the_worst_loss_that_the_status_allows(own_server, disks):
    bodies = filled(own_server, disks)
    allowed = own_server.admin.status()["disks_may_fail"]
    assert allowed == promised(disks)[0]
    own_server.kill()
    destroy(worst_first(own_server)[:allowed])
    continue_after_loss(own_server)
    assert_readable(own_server, "only-copy", bodies)


@pytest.mark.parametrize("disks", [3, 4, 6, 12])
def test_requests_go_on_after_the_worst_loss_that_needs_no_pause(own_server, disks):
    bodies = filled(own_server, disks)
    without_loss, without_pause = promised(disks)
    own_server.kill()
    destroy(worst_first(own_server)[:without_pause])
    own_server.start().s3(retries=3).put_object(Bucket="only-copy", Key="later", Body=bytes(MIB))
    assert_readable(own_server, "only-copy", bodies | {"later": bytes(MIB)})
    wait_for_numbers(own_server, (without_loss - without_pause, 0))


def test_the_text_and_the_metrics_have_the_same_numbers(own_server):
    filled(own_server, 6)
    text = own_server.admin.command("status").stdout.decode()
    assert "may fail without loss of data: 2 disks, 0 nodes, 0 zones" in text
    assert "may fail without a pause: 1 disk, 0 nodes, 0 zones" in text
    assert "the fragments of STANDARD (4+2)" in text and "grow to 12 disks" in text
    _, metrics = http_answer(f"{own_server.admin.url}/metrics")
    assert 'cairn_may_fail{unit="disk",without="loss"} 2' in metrics
    assert 'cairn_may_fail{unit="disk",without="pause"} 1' in metrics


def test_copies_of_the_cluster_key_count(own_server):
    filled(own_server, 6)
    # The server would write a missing copy again at once. It cannot replace a folder.
    own_server.stop()
    for disk in own_server.disks()[1:]:
        (disk / "cluster-key").unlink()
        (disk / "cluster-key").mkdir()
    wait_for_numbers(own_server.start(), (0, 0))
    status = own_server.admin.status()
    assert (status["disks_may_fail"], status["may_fail"]["disks"]["without_loss"]["part"]) == (0, "cluster_key")
    assert "because of the cluster key (1 copy" in own_server.admin.refusal("status", "--check")


def test_a_key_that_is_kept_elsewhere_is_only_a_notice(own_server):
    own_server.extra = ["--cluster-key-file", own_server.directory / "key"]
    filled(own_server, 6)
    assert "the cluster key is not on the data disks" in own_server.admin.command("status", "--check").stdout.decode()


def test_two_disks_say_that_uploads_are_refused_without_the_second(own_server):
    bodies = filled(own_server, 2)
    own_server.stop()
    destroy(own_server.disks()[1:])
    assert_readable(own_server.start(), "only-copy", bodies)
    with refused(503, "ServiceUnavailable"):
        own_server.s3().put_object(Bucket="only-copy", Key="later", Body=bytes(100_000))
    assert "uploads to STANDARD are refused" in own_server.admin.refusal("status", "--check")
    wait_for_numbers(own_server, (0, 0))


@pytest.mark.parametrize("lost", [0, 1], ids=["first disk", "second disk"])
@pytest.mark.parametrize("number", [1, 2], ids=["release 0.1.0", "release 0.2.0"])
def test_two_disks_of_an_earlier_release_survive_the_loss_of_either_after_the_upgrade(own_server, number, lost):
    kept_two_disks.restore(own_server, number)
    wait_for_numbers(own_server.start(), (0, 0))
    assert "no disk may fail without loss of data" in own_server.admin.refusal("status", "--check")
    assert "finish the upgrade" in own_server.admin.status()["may_fail"]["disks"]["without_loss"]["remedy"]
    own_server.stop()
    own_server.extra = ["--finish-upgrade-after", "0s"]
    wait_for_numbers(own_server.start(), (1, 0))
    own_server.kill()
    destroy([own_server.disks()[lost]])
    continue_after_loss(own_server)
    assert_readable(own_server, kept_two_disks.BUCKET, kept_two_disks.BODIES)
