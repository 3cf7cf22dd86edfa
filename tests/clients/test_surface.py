"""Every command, flag, setting, variable, admin route and metric of a release exists in this build.

The lists in surfaces/ are made by harness/surface.py."""

import os

import pytest

from harness.surface import LISTS, Item, from_text, missing, new_server

pytestmark = [
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs the binary"),
    # The tests share one server, and the help pages that the first of them has read.
    pytest.mark.xdist_group("surface"),
]

RELEASES = sorted(path.stem for path in LISTS.glob("*.txt"))
# The defaults of releases that this build does not have. docs/operate/upgrade-format-0.md and
# docs/reference/changed-answers.md tell users about each of them.
CHANGED_DEFAULTS = {
    "admin-listen=127.0.0.1:9001",
    "--endpoint=http://127.0.0.1:9001",
    "connections-max=4096",
    "gateway-memory=512MiB",
    "log-level=info,openraft=warn",
    "segment-size=1GiB",
    "stop-timeout=15s",
}
# Items that users type as before, and that the help shows in another form. The build must have that form.
SHOWN_AS = {Item("argument", "mc admin", "1"): Item("command", "mc admin", "info")}


@pytest.fixture(scope="module")
def server():
    with new_server() as started:
        yield started


def listed(release):
    return {SHOWN_AS.get(item, item) for item in from_text((LISTS / f"{release}.txt").read_text())}


def lost(items, server):
    return {item for item in missing(items, server) if not (item.kind == "default" and item.name in CHANGED_DEFAULTS)}


def test_each_release_has_a_list_with_every_kind_of_item():
    assert {"13933da", "437f1d88", "7fe3a3b3"} <= set(RELEASES)
    kinds = {"command", "argument", "flag", "choice", "default", "setting", "value", "variable", "file"}
    for release in RELEASES:
        assert {item.kind for item in listed(release)} >= kinds | {"route", "metric", "label"}, release


@pytest.mark.parametrize("release", RELEASES)
def test_nothing_of_a_release_has_disappeared(release, server):
    assert sorted(lost(listed(release), server)) == []


def test_the_check_names_each_item_that_the_build_lacks(server):
    absent = {
        Item("command", "cairn admin key", "rotate"),
        Item("argument", "cairn admin key delete", "2"),
        Item("flag", "cairn server", "--name"),
        Item("flag", "cairn admin gone", "--json"),
        Item("flag", "mc ls", "--gone"),
        Item("choice", "cairn bench run", "--workload=gone"),
        Item("default", "cairn cluster init", "--credentials-dir=/gone"),
        Item("default", "server", "inline-limit=1KiB"),
        Item("setting", "storage", "gateway-memory"),
        Item("value", "server", "segment-size=15MiB"),
        Item("value", "gateway", "log-format=xml"),
        Item("variable", "cairn cluster up", "CAIRN_DATA"),
        Item("variable", "in the code", "MINIO_GONE"),
        Item("file", "cairn server", "disk2/gone-credentials"),
        Item("route", "POST", "/admin/v1/key/gone"),
        Item("route", "GET", "/admin/v1/key/list"),
        Item("route", "GET", "/health/gone"),
        Item("metric", "counter", "cairn_gone_total"),
        Item("metric", "gauge", "cairn_s3_requests_total"),
        Item("label", "cairn_s3_requests_total", "bucket"),
        Item("limit", "cairn_limit_used", "gone_bytes"),
    }
    assert lost(listed("13933da") | absent, server) == absent
