"""The pages of Services, the notifications of a bucket, and the manual in the console."""

import re

import pytest
from playwright.sync_api import expect

from harness.accounts import new_account, new_bucket_name
from harness.console import AWKWARD_TEXTS
from harness.console_roles import visit_as_viewer
from harness.console_settings import enter
from harness.places import CHECKOUT
from harness.processes import free_port
from harness.tiers import small_server, tier_info, wait_for_counts
from harness.webhook import Webhook, held_events, notify, queue, set_aside

MARKUP = AWKWARD_TEXTS[0]


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("services"), "--lifecycle-day", "1s") as running:
        yield running


@pytest.fixture
def photos(server):
    server.s3().create_bucket(Bucket=(name := new_bucket_name("photos")))
    return name


def row(console, name):
    return console.page.get_by_role("row").filter(has=console.page.get_by_text(name, exact=True))


def target_names(server):
    return [target["name"] for target in server.admin.show("target", "list")["targets"]]


def test_a_webhook_is_added_on_the_notifications_card_which_shows_its_delivery(visit, server, photos):
    console, s3 = visit(server, f"settings?bucket={photos}"), server.s3()
    card = console.card("Notifications")
    with Webhook() as hook:
        hook.answer = lambda _: 404
        enter(console, "Add webhook", {"Name": hook.name, "URL": hook.url, "Token": "hush-hush"})
        console.click("Test and save")
        console.sees("did not take the test event")
        assert hook.name not in target_names(server)
        console.examine("notifications-webhook")
        hook.answer = lambda _: 200
        console.submit("Test and save")
        s3.put_object(Bucket=photos, Key="cat.jpg")
        assert hook.histories(1) == {"cat.jpg": ["ObjectCreated:Put"]}
        assert hook.headers["authorization"] == "Bearer hush-hush"

        hook.answer = lambda _: 400
        s3.put_object(Bucket=photos, Key=MARKUP)
        set_aside(server, hook.name, 1)
        card.get_by_role("button", name="Refresh").click()
        for text in ["1 event refused", MARKUP, "400 Bad Request"]:
            expect(card).to_contain_text(text)
        console.examine("notifications-refused")
        hook.answer = lambda _: 200
        console.click("Send again")
        assert len(hook.records(2)) == 2

        foreign = Webhook().add_to(server, "--account", new_account(server).account_id)
        with foreign:
            console.page.reload()
            console.click("Add notification")
            expect(console.field("Target")).to_contain_text(f"{hook.name} ({hook.url})")
            expect(console.field("Target")).not_to_contain_text(foreign.name)
        assert "hush-hush" not in console.page.content()


def test_an_account_is_told_whom_to_ask_for_a_target(visit, server):
    account = new_account(server)
    account.client(server).create_bucket(Bucket=(name := new_bucket_name()))
    console = visit(server, f"settings?bucket={name}", who=account)
    expect(console.card("Notifications")).to_contain_text("Only an administrator can add a webhook")
    expect(console.button("Add webhook")).to_have_count(0)
    enter(console, "Add notification", {"Name": "new", "Target": "http://127.0.0.1/events"})
    console.click("Save")
    console.sees("A URL is no target")
    console.open("services")
    console.sees("You may not see this page")


def test_targets_of_every_kind_are_added_tested_and_removed(visit, server, photos):
    console, closed = visit(server, "services"), f"127.0.0.1:{free_port()}"
    brokers = {"kafka": "Topic", "nats": "Subject", "amqp": "Routing key", "redis": "Key"}
    for kind, topic in brokers.items():
        login = {"User": "cairn", "Password or token": "hush-hush"}
        enter(console, "Add target", {"Name": kind, "Kind": [kind], "Address": closed, topic: "events", **login})
        if kind == "kafka":
            console.examine("services-add-target")
        console.submit("Add and test")
        console.sees("did not take the test event")
        console.submit("Done")
    stored = {one["name"]: one for one in server.admin.show("target", "list")["targets"]}
    assert all(
        [stored[kind][name] for name in ("kind", "topic", "user")] == [kind, "events", "cairn"] for kind in brokers
    )

    with Webhook() as hook:
        enter(console, "Add target", {"Name": hook.name, "Address": f"{hook.url}?key=hush-hush"})
        console.submit("Add and test")
        console.sees("The target has taken a test event")
        console.submit("Done")
        assert [message["Event"] for message in hook.messages] == ["s3:TestEvent"]
        notify(server.s3(), photos, queue(hook.arn))
        hook.answer = lambda _: 404
        server.s3().put_object(Bucket=photos, Key=MARKUP)
        held_events(server, hook.name)
        console.click("Refresh")
        expect(row(console, hook.name)).to_contain_text("Delivery fails")
        console.sees(MARKUP)
        assert "hush-hush" not in console.page.content()
        console.examine("services-targets")
        console.click(f"Remove {hook.name}")
        console.click("Remove")
        console.sees("are lost for good")
        assert hook.name in target_names(server)
        console.field("Remove it although buckets use it").check()
        console.submit("Remove")
        assert hook.name not in target_names(server)


def test_a_tier_and_a_remote_are_added_checked_and_removed(visit, server, photos, tmp_path):
    console, s3, body = visit(server, "services-tiers"), server.s3(), bytes(range(256)) * 1024
    with small_server(tmp_path) as other:
        other.s3().create_bucket(Bucket="cold")
        place = {"Address": other.endpoint, "Access key": other.access_key}
        tier = {"Name": "cold", "Bucket": "cold", "Storage class": ["GLACIER_IR"], "Secret key": "wrong"}
        enter(console, "Add tier", place | tier)
        console.click("Check and add")
        expect(console.front.get_by_role("alert")).to_be_visible()
        console.examine("services-add-tier")
        console.field("Secret key").fill(other.secret_key)
        console.submit("Check and add")
        s3.put_object(Bucket=photos, Key="old", Body=body, StorageClass="GLACIER_IR")
        wait_for_counts(server, "cold", versions=1)
        console.click("Check cold")
        console.sees("1 version checked by its listing, 0 lost")
        console.submit("Done")

        enter(console, "Add remote", place | {"Name": "offsite", "Secret key": other.secret_key})
        console.examine("services-add-remote")
        console.submit("Check and add")
        console.page.keyboard.press("Escape")
        console.click("Check offsite")
        console.sees("The remote answers")
        console.submit("Done")
        console.examine("services-tiers")
        assert other.secret_key not in console.page.content()
        console.click("Remove offsite")
        console.submit("Remove")
        assert server.admin.show("remote", "list")["remotes"] == []

        console.click("Recall cold")
        console.submit("Recall")
        wait_for_counts(server, "cold", versions=0, unused=1)
        console.click("Refresh")
        console.click("Remove cold")
        console.click("Delete the objects")
        assert tier_info(server, "cold")["keep_deleted_seconds"] > 0
        console.field("First delete its 1 unused object").check()
        console.submit("Delete the objects")
        wait_for_counts(server, "cold", unused=0)
        console.page.reload()
        console.click("Remove cold")
        console.submit("Remove")
    assert server.admin.show("tier", "list")["tiers"] == []
    assert s3.get_object(Bucket=photos, Key="old")["Body"].read() == body


def test_a_domain_shows_its_state_and_is_taken_over_only_after_a_question(visit, server, photos):
    def domains():
        return {one["host"]: one["bucket"] for one in server.admin.show("domain", "list")["domains"]}

    console, host = visit(server, "services-domains"), "www.example.test"
    server.s3().create_bucket(Bucket=(other := new_bucket_name()))
    enter(console, "Add domain", {"Host": host, "Bucket": MARKUP})
    console.click("Add")
    console.sees("<img src=x")
    console.field("Bucket").fill(photos)
    console.submit("Add")
    expect(row(console, host)).to_contain_text("Only on the S3 port")
    console.sees("a step outside the console")
    console.examine("services-domains")
    enter(console, "Add domain", {"Host": host, "Bucket": other})
    console.click("Add")
    console.field("Take the domain over").check()
    assert domains() == {host: photos}
    console.examine("services-add-domain")
    console.submit("Add")
    assert domains() == {host: other}
    server.s3().delete_bucket(Bucket=other)
    console.click("Refresh")
    expect(row(console, host)).to_contain_text("Bucket deleted")
    console.click(f"Remove {host}")
    console.sees("Remove the DNS record first")
    console.submit("Remove")
    assert domains() == {}


def test_a_kms_key_is_created_rotated_and_deleted_only_by_its_name(visit, server, photos):
    def key():
        return server.admin.show("kms", "show", "vault")

    console, s3 = visit(server, "services-kms"), server.s3()
    enter(console, "Create key", {"Name": "vault", "Description": MARKUP})
    console.submit("Create")
    s3.put_object(Bucket=photos, Key="secret", Body=b"1", ServerSideEncryption="aws:kms", SSEKMSKeyId="vault")
    expect(row(console, "vault")).to_contain_text(MARKUP)
    console.examine("services-kms")
    for verb in ["Rotate", "Disable"]:
        console.click(f"{verb} vault")
        console.submit(verb)
    assert [key()["version"], key()["state"]] == [2, "disabled"]
    console.click("Enable vault")
    expect(row(console, "vault")).to_contain_text("Active")
    confirmation = "Type “vault” to confirm"
    enter(console, "Delete vault", {confirmation: "other"})
    console.sees("lost for good")
    console.click("Delete")
    console.sees("Nothing was changed")
    console.examine("services-delete-key")
    console.field(confirmation).fill("vault")
    console.submit("Delete")
    assert key()["state"] == "pending-deletion"
    console.click("Keep vault")
    expect(row(console, "vault")).to_contain_text("Active")
    assert s3.get_object(Bucket=photos, Key="secret")["Body"].read() == b"1"
    enter(console, "Delete vault", {"When": ["At once"], confirmation: "vault"})
    console.submit("Delete")
    assert "vault" not in [one["key_name"] for one in server.admin.show("kms", "list")["keys"]]


def test_a_viewer_sees_the_pages_without_buttons(visit, server, photos):
    server.admin.command("domain", "add", "seen.example.test", "--bucket", photos)
    server.admin.command("kms", "create", "seen-key")
    console = visit_as_viewer(visit, server, "services")
    pages = {
        "services-targets": "You see only the deliveries",
        "services-tiers": "The list of remotes is for administrators",
        "services-domains": "seen.example.test",
        "services-kms": "seen-key",
        "services-backups": "Last download",
        "migrations": "No bucket is being migrated",
    }
    for view, text in pages.items():
        console.open(view)
        console.sees(text)
        expect(console.page.locator("main .loading, main [role=alert]")).to_have_count(0)
        expect(console.page.locator("main .button:not([aria-label=Refresh])")).to_have_count(0)
    server.admin.command("domain", "remove", "seen.example.test")


def test_help_and_runbooks_are_read_in_the_console(visit, server):
    console = visit(server, "cluster", who=False)
    status = server.admin.status() | {"problems": [{"kind": "disk_missing", "text": "disk 1 is missing"}]}
    console.page.route(re.compile("/api/admin/status"), lambda route: route.fulfill(json=status))
    console.sign_in(server)
    main = console.page.get_by_role("main")
    expect(console.page.get_by_role("banner")).to_contain_text(re.compile(r"Cairn \d+\.\d+\.\d+"))
    expect(console.card("Health")).to_contain_text("a step outside the console")
    expect(main).not_to_contain_text("docs/")
    console.click("Read the runbook")
    console.sees("The status names the disk and its directory")
    expect(console.front).not_to_contain_text("CairnDiskFenced")
    console.click("replace it")
    expect(console.front.get_by_role("heading", level=3).first).to_have_text("Replace a dead disk")
    console.examine("manual-runbook")
    console.click("Back")
    console.sees("CairnDiskMissing")
    console.submit("Close")

    console.click("Help")
    console.sees("The console shows")
    console.examine("manual")
    for page in sorted((CHECKOUT / "docs/operate").glob("*.md")):
        console.field("Page").select_option(page.name)
        title = page.read_text().split("\n")[0].removeprefix("# ").replace("`", "")
        expect(console.front.get_by_role("heading", level=3).first).to_have_text(title)
        prose = " ".join(console.front.locator(".manual :is(p, li, td)").all_inner_texts())
        assert not re.search(r"\]\(|```|\|---", prose), page.name
