"""The page Cluster, and the mark of health in the sidebar."""

import os
import re
import shutil
import time

import pytest
import urllib3
from playwright.sync_api import expect

from harness.accounts import Keys, random_name
from harness.console import AWKWARD_TEXTS
from harness.console_cluster import STATUS, UNKNOWN, mark, printed_count, shown_count, tile, verdict
from harness.identity import allow, policy, trusting
from harness.steady_load import COUNTS_PREFIX
from harness.waiting import DEADLINE_SECONDS, wait_until

LONG = {"timeout": DEADLINE_SECONDS * 1_000}
SHARED = "All data is intact, but 6 disks share 1 device"


def disk_states(server):
    return {disk["disk"]: disk["state"] for disk in server.admin.status()["disks"]}


def fill(server, objects):
    s3, body = server.s3(), os.urandom(300_000)
    s3.create_bucket(Bucket="photos")
    for number in range(objects):
        s3.put_object(Bucket="photos", Key=str(number), Body=body)
    wait_until(lambda: printed_count(server) == "0", "all blobs are whole")
    return body


def pull(directory):
    """Leaves an empty directory, as an unmount does. Returns the new place of the contents."""
    aside = directory.rename(directory.with_name(f"{directory.name}-pulled"))
    directory.mkdir()
    return aside


def begin(console, verb, number):
    console.click(f"Disk {number}")
    console.click(f"{verb} disk {number}")
    if verb in ("Replace", "Remove"):
        console.field(f"Type “disk {number}” to confirm").fill(f"disk {number}")


def finish(console, verb):
    console.click(verb)
    expect(console.page.get_by_role("dialog")).to_have_count(0, **LONG)


@pytest.mark.faults
def test_a_pulled_disk_looks_dead_and_its_replacement_heals_as_heal_status_says(visit, own_server):
    server = own_server.start()
    body = fill(server, 40)
    console = visit(server, "cluster")
    expect(verdict(console)).to_have_text(SHARED, **LONG)
    pulled = time.monotonic()
    shutil.rmtree(pull(server.disks()[4]))
    expect(verdict(console)).to_have_text("A disk is missing or cannot be read", timeout=10_000)
    print(f"{COUNTS_PREFIX}the console showed a pulled disk after {time.monotonic() - pulled:.1f} s")
    expect(mark(console)).to_have_text("Disk missing")
    expect(tile(console, 5)).to_contain_text("Space unknown")
    wait_until(lambda: printed_count(server) == "40", "the healer has counted")
    expect(shown_count(console)).to_have_text("40")
    expect(console.card("Health")).to_contain_text(re.compile("Low redundancy.*Read the runbook"), **LONG)
    console.examine("cluster-dead-disk")

    console.click("Replace disk 5")
    for wrong in ["disk 4", *AWKWARD_TEXTS]:
        console.field("Type “disk 5” to confirm").fill(wrong)
        console.click("Replace")
        console.sees("Nothing was changed")
    assert disk_states(server)[5] == "missing"
    console.field("Type “disk 5” to confirm").fill("disk 5")
    finish(console, "Replace")

    def agreed_count():
        printed = printed_count(server)
        return shown_count(console).inner_text() == printed and printed

    # The page follows by one pause, so each round waits until it has caught up.
    wait_until(lambda: wait_until(agreed_count, "the page agrees with heal status") == "0", "both reach zero")
    expect(verdict(console)).to_have_text(SHARED, **LONG)
    assert disk_states(server) == dict.fromkeys([1, 2, 3, 4, 6, 7], "active")
    verified = server.admin.show("heal", "verify")
    assert (verified["unreadable"], verified["can_lose"]) == (0, {})
    assert server.s3().get_object(Bucket="photos", Key="0")["Body"].read() == body


@pytest.mark.faults
def test_a_disk_is_drained_removed_and_admitted_again(visit, own_server):
    server = own_server.start()
    fill(server, 0)
    console = visit(server, "cluster")
    begin(console, "Drain", 6)
    console.click("Drain")
    expect(console.front).to_contain_text("4+2 needs 6 disks, 5 would be left", **LONG)
    assert disk_states(server)[6] == "active"
    console.field("Change to a geometry with fewer fragments").check()
    finish(console, "Drain")
    assert disk_states(server)[6] == "draining"
    expect(tile(console, 6)).to_contain_text("drained", **LONG)
    begin(console, "Remove", 6)
    finish(console, "Remove")
    assert 6 not in disk_states(server)
    console.button("1 removed disk").click(**LONG)
    console.click("Admit disk 6")
    finish(console, "Admit")
    assert disk_states(server)[6] == "active"


@pytest.mark.faults
def test_unreadable_data_looks_grave_and_is_given_up_only_after_a_refusal(visit, own_server):
    server = own_server.start()
    fill(server, 3)
    for directory in server.disks()[3:]:
        pull(directory)
    console = visit(server, "buckets")
    expect(mark(console)).to_have_text("Data unreadable", **LONG)
    mark(console).click()
    expect(verdict(console)).to_have_text("3 blobs cannot be read now")
    begin(console, "Remove", 6)
    expect(console.front.get_by_role("checkbox")).to_have_count(0)
    console.click("Remove")
    expect(console.field("Lose up to 3 blobs for good")).not_to_be_checked(**LONG)
    console.examine("cluster-remove-disk")
    assert disk_states(server)[6] == "missing"
    console.field("Lose up to 3 blobs for good").check()
    finish(console, "Remove")
    assert 6 not in disk_states(server)


@pytest.mark.faults
def test_the_page_looks_outdated_without_gateway_or_metadata_and_recovers(visit, own_cluster):
    own_cluster.storage_count, own_cluster.gateway_count = 3, 1
    cluster = own_cluster.start()
    console, intact = visit(cluster, "cluster"), "All data is intact"
    expect(verdict(console)).to_contain_text(intact, **LONG)
    for role, reason in [("gateway", "The gateway does not answer"), ("metadata", "The metadata.* not answer")]:
        victims = cluster.processes(role)[:2]
        cluster.kill_processes(victims)
        said = re.compile(rf"{reason}.*The figures below are \d+ (s|min) old")
        expect(console.page.locator("cairn-view").first).to_contain_text(said, **LONG)
        expect(verdict(console)).to_have_text(UNKNOWN)
        expect(mark(console)).to_have_text("State unknown")
        expect(tile(console, 1)).to_be_visible()
        if role == "metadata":
            console.examine("cluster-outdated")
        cluster.start_processes(victims)
        expect(verdict(console)).to_contain_text(intact, **LONG)
        expect(mark(console)).not_to_have_text("State unknown")


def test_a_job_is_paused_resumed_and_run(visit, store):
    def job():
        return next(job for job in store.admin.show("job", "list")["jobs"] if job["name"] == "collect")

    console, requested = visit(store, "cluster"), job()["requested"]
    console.click("Pause collect")
    expect(console.button("Resume collect")).to_be_focused()
    assert job()["state"] == "paused"
    console.click("Resume collect")
    expect(console.button("Pause collect")).to_be_focused()
    assert job()["state"] != "paused"
    console.click("Run collect")
    wait_until(lambda: job()["served"] > requested, "the pass has run")


def test_a_viewer_gets_no_actions_and_others_are_denied(visit, store, tenant):
    name, iam = random_name("viewer"), store.client("iam")
    user = iam.create_user(UserName=name)["User"]
    iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=policy(allow("sts:AssumeRole")))
    iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusting(user["Arn"]))
    store.admin.command("role", "mark", name, "viewer")
    key = iam.create_access_key(UserName=name)["AccessKey"]
    console = visit(store, "cluster", who=False)
    console.page.get_by_text("Assume a role").click()
    console.field("Role").fill(name)
    console.sign_in(Keys(key["AccessKeyId"], key["SecretAccessKey"]))
    expect(console.card("Jobs")).to_contain_text("collect")
    expect(console.card("Jobs").get_by_role("button")).to_have_count(0)
    console.click("Disk 1")
    console.sees(str(store.disks()[0]))
    expect(console.front.get_by_role("button")).to_have_accessible_name("Close")
    console.click("Close")
    console.click("Usage")
    expect(console.card("Storage")).to_be_visible()

    console = visit(store, "cluster", who=tenant.account)
    console.sees("Only administrators and viewers see the cluster")
    expect(mark(console)).to_have_count(0)
    console.open("usage")
    console.sees("Only administrators and viewers see the usage")


def test_replication_looks_late_while_it_is_paused(visit, own_server):
    own_server.disk_count = 1
    server = own_server.start()
    console = visit(server, "cluster")
    console.sees("No bucket is replicated")
    expect(verdict(console)).to_have_text("All data is intact, but a disk failure can lose data", **LONG)
    server.s3().create_bucket(Bucket="photos")
    server.admin.command("replication", "enable", "photos", "--bucket", "copies")
    server.admin.command("replication", "pause", "photos")
    server.s3().put_object(Bucket="photos", Key="cat", Body=bytes(2048))
    console.click("Refresh replication")
    expect(console.card("Replication")).to_contain_text(re.compile(r"photoscopiespaused.*\d s1 version, 2.0 KiB"))
    console.examine("cluster-one-disk")


@pytest.mark.alone
def test_ten_open_consoles_share_the_surveys_of_an_idle_cluster(visit, own_cluster):
    cluster = own_cluster.start()

    def surveys():
        page = urllib3.request("GET", f"{cluster.admin.url}/metrics").data.decode()
        return int(re.search(r"^cairn_status_pages_total (\d+)", page, re.M)[1])

    first = visit(cluster, "cluster")
    tabs = [first.page, *(first.context.new_page() for _ in range(9))]
    for tab in tabs:
        tab.goto(first.page.url)
        expect(tab.get_by_role("heading", name=SHARED)).to_be_visible(**LONG)
    assert not any(tab.evaluate("document.hidden") for tab in tabs)
    began, before = time.monotonic(), surveys()
    for _ in range(3):
        first.page.wait_for_event("response", lambda response: bool(STATUS.search(response.url)), **LONG)
    assert 0 < surveys() - before <= (time.monotonic() - began) / 4 + 1


@pytest.mark.faults
def test_the_page_shows_the_age_of_the_last_backup(visit, own_server):
    own_server.disk_count = 1
    server = own_server.start()
    backups = visit(server, "cluster").page.get_by_role("region", name="Metadata backups")
    expect(backups).to_contain_text("There is no automatic backup yet", **LONG)
    server.admin.show("job", "run", "backup", "--wait")
    expect(backups).to_contain_text(re.compile(r"The last backup is \d+ s old"), **LONG)
