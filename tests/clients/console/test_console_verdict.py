"""The verdict and the figures of the page Cluster, for staged answers of the server."""

import re

import pytest
from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS, WEB
from harness.console_cluster import HEAL, SAFE, STATUS, UNKNOWN, Staged, mark, shown_count, tile, verdict
from harness.places import CHECKOUT
from harness.waiting import DEADLINE_SECONDS, wait_until


@pytest.fixture
def staged(visit, store):
    return Staged(visit, store)


def test_data_is_called_safe_only_if_every_figure_says_so(staged):
    for changes, expected in [
        ({"may_fail": staged.disks_may_fail(2, 2)}, "All data is safe; any 2 disks may fail"),
        ({"may_fail": None}, UNKNOWN),
        ({"may_fail": staged.disks_may_fail(1, 0)}, "All data is intact, but one failed disk can stop requests"),
        ({"heal": {"unreadable": None, "can_lose": None}}, UNKNOWN),
        ({"may_fail": staged.disks_may_fail(0, 0)}, "All data is intact, but a disk failure can lose data"),
        ({"heal": {"awaits_voter": True}}, UNKNOWN),
        ({"heal": {"can_lose": {"1": 5}}}, "Some data is below full redundancy"),
        ({"problems": [{"kind": "of_a_later_release", "text": "news"}]}, UNKNOWN),
        ({"may_fail": staged.disks_may_fail(1, 1)}, "All data is safe; any 1 disk may fail"),
    ]:
        expect(verdict(staged.show(**changes))).to_have_text(expected)
        expect(mark(staged.console)).to_have_attribute("title", expected)


def test_a_notice_leaves_the_verdict_alone_and_a_lost_object_does_not(staged):
    notices = [{"kind": "job_fails", "text": f"the job walk fails for <b>{number}</b>"} for number in range(5)]
    console = staged.show(notices=notices)
    console.sees("The job walk fails for <b>0</b>")
    console.sees("lists 2 more")
    expect(verdict(console)).to_have_text(SAFE)
    problems = [{"kind": kind, "text": "news"} for kind in ("events_late", "tier_lost_object")]
    expect(verdict(staged.show(problems=problems))).to_have_text("A tier has lost objects")


def test_capacity_counts_a_device_once_and_never_an_unknown_disk(staged):
    for change, expected in [
        ({}, "6.0 GiB free of 12.0 GiB"),
        ({"device": "1", "used_bytes": 0}, "1.0 GiB free of 2.0 GiB"),
        ({"device": "1", "used_bytes": 1 << 30}, "1.0 GiB free of 7.0 GiB"),  # datasets of one ZFS pool
        ({"state": "down", "free_bytes": 0}, "unknown"),
    ]:
        disks = [disk | {"capacity_bytes": 2 << 30, "free_bytes": 1 << 30} | change for disk in staged.status["disks"]]
        expect(staged.show(disks=disks).card("Capacity").locator(".key-figure")).to_have_text(expected)


def test_a_shard_with_a_learner_has_all_its_members_while_the_learner_is_in_step(staged):
    voter, second, _ = staged.status["shards"][0]["members"]
    for is_in_step, whole in [(True, 1), (False, 0)]:
        members = [voter, second | {"is_learner": True, "is_in_step": is_in_step}]
        console = staged.show(shards=[{"shard": 0, "leader": voter["node"], "members": members}])
        console.sees(f"1 of 1 have a leader, and {whole} have all their members")


def test_every_kind_of_problem_has_a_runbook_that_the_manual_has_too():
    kinds = re.findall(r'^    \w+ "(\w+)" \w+ [\d_]+,$', (CHECKOUT / "src/meta/jobs/problem.rs").read_text(), re.M)
    source = (WEB / "pages/cluster/runbooks.js").read_text()
    runbooks = re.findall(r'^  (\w+): \{.*?manual: "(.*?)#(.*?)"', source, re.M | re.S)
    assert kinds and sorted(kinds) == sorted(kind for kind, _, _ in runbooks)
    for _, file, section in runbooks:
        assert {f"# {section}", f"## {section}"} & set((CHECKOUT / "docs/operate" / file).read_text().splitlines())


def test_a_failed_or_hanging_healer_never_hides_the_status(staged):
    console, held = staged.console, []
    console.page.route(HEAL, lambda route: route.abort())
    expect(shown_count(staged.show())).to_have_text("unknown")
    console.page.route(HEAL, lambda route: held.append(route))
    expect(verdict(staged.show(may_fail=staged.disks_may_fail(1, 1)))).to_contain_text("any 1 disk")
    (request,) = held
    request.fulfill(json=staged.heal)
    expect(shown_count(console)).to_have_text("0")
    for request in held[1:]:
        request.abort()


def test_a_hidden_tab_asks_nothing_and_distrusts_its_figures_afterwards(staged):
    console, page, held = staged.console, staged.console.page, []
    page.clock.install()
    page.reload()
    expect(verdict(console)).to_have_text(SAFE)
    page.evaluate("Object.defineProperty(document, 'hidden', {value: true, configurable: true}) && 0")
    staged.show()
    page.route(STATUS, lambda route: held.append(route))
    page.clock.run_for(30_000)
    assert held == []
    page.evaluate("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))")
    expect(verdict(console)).to_have_text(UNKNOWN)
    expect(mark(console)).to_have_text("State unknown")
    # The page and the mark share one request.
    (request,) = wait_until(lambda: page.title() and held, "the status is requested")
    request.fulfill(json=staged.status)
    expect(verdict(console)).to_have_text(SAFE)


def test_the_cluster_looks_right_when_healthy(staged):
    staged.console.sees("Requests go on after the loss of 1 disk, 0 nodes or 0 zones")
    staged.console.examine("cluster-healthy")


def test_the_cluster_looks_right_with_200_disks_a_rebuild_and_an_upgrade(staged):
    nodes = [
        {"node": n, "name": f"storage-{n}", "role": "storage", "address": "", "up": n != 11} for n in range(10, 20)
    ]
    disks = [staged.status["disks"][0] | {"disk": n + 1, "node": 10 + n // 20, "device": ""} for n in range(200)]
    problems = [{"kind": "node_down", "text": "node 11 (storage-11) does not answer"}]
    for disk in disks[20:40]:
        disk["state"] = "down"
        problems.append({"kind": "disk_down", "text": f"disk {disk['disk']} on node 11 cannot be reached"})
    heal = {
        "nodes": [{"node": n, "zone": f"rack-{n // 5 - 1}"} for n in range(10, 20)],
        "can_lose": {"1": 1_212_408},
        "rebuilt_bytes": 1 << 39,
        "left_bytes": 3 << 39,
        "bytes_per_second": 870 << 20,
        "left_seconds": 1_800,
        "stuck": [{"bucket": "photos", "key": key, "version": None, "reason": "damaged"} for key in AWKWARD_TEXTS],
    }
    upgrade = {"release": "0.3.0", "can_roll_back": True}
    console = staged.show(heal, nodes=nodes, disks=disks, problems=problems, upgrade=upgrade)
    for text in ["180 of 200 disks", "Zone rack-2", "lists 17 more", "Time left30 min", "0.3.0 is under way"]:
        console.sees(text)
    console.sees(AWKWARD_TEXTS[0])
    console.page.get_by_text("Show each shard").click()
    expect(console.card("Metadata shards").get_by_role("row")).to_have_count(len(staged.status["shards"]) + 1)
    expect(tile(console, 21)).to_be_visible()
    expect(tile(console, 1)).to_be_hidden()
    console.page.get_by_text("20 active disks").first.click()
    expect(tile(console, 1)).to_be_visible()
    console.page.get_by_role("main").evaluate("main => main.scrollTo(0, 0)")
    console.examine("cluster-large")


def test_the_verdict_is_not_green_while_a_pool_takes_no_writes(staged):
    pool = {"class": "STANDARD", "geometry": "4+2", "across": "disks", "disks": [1], "takes_writes": False}
    console = staged.show(pools=[pool])
    expect(verdict(console)).to_have_text("The pool STANDARD takes no writes")
    expect(console.card("Health")).to_have_class("verdict bad")


def test_only_the_healer_ends_its_own_alarm(staged):
    console = staged.show(heal={"can_lose": {"0": 5}})
    expect(verdict(console)).to_contain_text("below full")
    console.page.route(HEAL, lambda route: route.abort())
    expect(verdict(staged.show())).to_have_text(UNKNOWN)
    console.open("buckets")
    expect(mark(console)).to_have_text("State unknown")
    console.page.route(HEAL, lambda route: route.fulfill(json=staged.heal))
    expect(mark(console)).to_have_text("Data is safe", timeout=DEADLINE_SECONDS * 1_000)
