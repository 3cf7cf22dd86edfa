"""The console's lifecycle preview tells the whole loss and no secret, and a change of a tier leaves no harm behind."""

import socket
from contextlib import ExitStack
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from harness.accounts import new_bucket_name, random_name
from harness.console_http import Visitor
from harness.console_settings import enter
from harness.identity import Tenant, allow, deny
from harness.lifecycle import entries_of, set_versioning, set_xml_rules, walk
from harness.tiers import add_tier, small_server, tier_info, wait_for_counts
from harness.waiting import wait_until

EXPIRE = "<Expiration><Days>1</Days></Expiration>"
OLD = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
KEEP_ONE = OLD.replace("</NoncurrentDays>", "</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions>")
AFTER_MARKER = "<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("guards"), "--lifecycle-day", "1s") as running:
        yield running


def xml_rule(name, actions, where=None):
    where = where or f"<Prefix>{name}</Prefix>"
    return f"<Rule><ID>{name}</ID><Status>Enabled</Status><Filter>{where}</Filter>{actions}</Rule>"


def ask(visitor, bucket, *rules):
    document = f"<LifecycleConfiguration>{''.join(rules)}</LifecycleConfiguration>"
    asked = {"subject": {"document": document}, "ever": True}
    return visitor.send("POST", f"api/effects/lifecycle?bucket={bucket}", json=asked)


@pytest.mark.parametrize(
    ("saved", "added", "versions", "counts"),
    [
        (OLD, EXPIRE, 1, {"remove": 1}),
        (EXPIRE, OLD, 1, {"remove": 1}),
        (None, EXPIRE + OLD, 2, {"remove": 2}),
        (KEEP_ONE, EXPIRE, 2, {"hide": 1, "remove": 1}),
        (AFTER_MARKER, EXPIRE, 2, {"remove": 2}),
        (None, EXPIRE, 2, {"hide": 1}),
    ],
    ids=["expiry added", "expiry saved", "one rule", "pushed out", "after the marker", "only hidden"],
)
def test_a_hidden_object_is_followed_through_all_rules(server, saved, added, versions, counts):
    s3, bucket = server.s3(), new_bucket_name()
    s3.create_bucket(Bucket=bucket)
    set_versioning(s3, bucket)
    for _ in range(versions):
        s3.put_object(Bucket=bucket, Key="log/a", Body=b"1")
    before = {"l": saved} if saved else {}
    rules = before | {"log/": added}
    if before:
        set_xml_rules(server, bucket, **before)
    visitor = Visitor(server.console_url).sign_in(server)
    actions = ask(visitor, bucket, *(xml_rule(*one) for one in rules.items())).json()["actions"]
    assert {name: figures["count"] for name, figures in actions.items()} == counts

    def is_as_counted():
        walk(server)
        left = [entry for entry in entries_of(s3, bucket) if "Size" in entry]
        return len(left) == versions - counts.get("remove", 0) and not any(entry["IsLatest"] for entry in left)

    set_xml_rules(server, bucket, **rules)
    wait_until(is_as_counted, "the walks have deleted the counted versions")


def test_a_preview_tells_no_name_or_tag_that_a_deny_hides(tenant):
    tenant.s3.put_object(Bucket=tenant.bucket, Key="hr/fire-bob.txt", Tagging="why=theft")

    def answers(name, filters, *denied):
        visitor = Visitor(tenant.store.console_url).sign_in(tenant.user(name, allow("s3:*"), *denied))
        found = [ask(visitor, tenant.bucket, xml_rule("r", EXPIRE, where)).json() for where in filters]
        return [(one["examined"], list(one["actions"]), one.get("doubt")) for one in found]

    prefixes = ["<Prefix>hr/f</Prefix>", "<Prefix>hr/x</Prefix>"]
    tags = [f"<Tag><Key>why</Key><Value>{value}</Value></Tag>" for value in ("theft", "other")]
    assert answers("blind", prefixes, deny("s3:ListBucket*")) == [(0, [], "listing")] * 2
    assert answers("outside", tags, deny("s3:*", f"arn:aws:s3:::{tenant.bucket}/hr/*")) == [(0, [], "tags")] * 2
    assert answers("trusted", tags) == [(2, ["remove"], None), (2, [], None)]


def test_the_preview_of_a_migrating_bucket_is_never_complete(visit, cairn, migrate, import_folder):
    (import_folder / "file").write_bytes(b"1")
    migrate.call("start", import_folder, bucket := random_name("moving"))
    console = visit(cairn, f"settings?bucket={bucket}")
    enter(console, "Add lifecycle rule", {"Prefix": "log/", "Delete objects after (days)": "7"})
    console.click("Save")
    console.sees("The bucket is migrating")
    console.sees("The count is not complete.")
    expect(console.front.get_by_role("group", name="Due at once or later")).to_contain_text("Unknown")


def test_unfinished_requests_leave_places_for_others(server):
    owner, other = Tenant(server), Tenant(server)
    visitor, slow, rightless = (
        Visitor(server.console_url).sign_in(who) for who in (owner.account, other.account, owner.user("nobody"))
    )
    address = urlsplit(server.console_url)
    selection = f"api/links/selection?bucket={owner.bucket}"
    body = 'selection={"folders": [""], "objects": []}'

    with ExitStack() as stack:

        def begin(sender, path):
            """Returns once the server has asked for the body, or has refused the request."""
            line = stack.enter_context(socket.create_connection((address.hostname, address.port), timeout=30))
            headers = sender.headers | {"Host": address.netloc, "Content-Length": "9", "Expect": "100-continue"}
            head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
            line.sendall(f"POST /{path} HTTP/1.1\r\n{head}\r\n".encode())
            return int(line.recv(4096).split()[1])

        previews = [begin(slow, f"api/effects/lifecycle?bucket={other.bucket}") for _ in range(16)]
        selections = [begin(rightless, selection) for _ in range(5)]
        assert ask(visitor, owner.bucket, xml_rule("f", EXPIRE)).status == 200
        assert visitor.send("POST", selection, body=body).status == 200
        assert previews == [100] * 8 + [503] * 8
        assert selections == [100] * 4 + [429]


def test_a_tier_that_is_not_removed_after_all_keeps_its_classes_and_its_period(visit, server, tmp_path):
    s3, bucket = server.s3(), new_bucket_name()
    s3.create_bucket(Bucket=bucket)

    def mapping():
        line = next(one for one in server.admin.show("class", "list")["classes"] if one["class"] == "GLACIER_IR")
        return line["tier"], line["smallest_object"]

    with small_server(tmp_path) as other:
        other.s3().create_bucket(Bucket="cold")
        add_tier(server, "cold", other.endpoint, "cold")
        server.admin.command("class", "set", "GLACIER_IR", "--tier", "cold", "--smallest-object", "1KiB")
        console = visit(server, "services-tiers")
        console.click("Remove cold")
        s3.put_object(Bucket=bucket, Key="old", Body=bytes(256 << 10), StorageClass="GLACIER_IR")
        wait_for_counts(server, "cold", versions=1)
        console.click("Remove")
        expect(console.front.get_by_role("alert")).to_contain_text("1 version")
        assert mapping() == ("cold", 1024)

        # Only the server refuses this time, after the page has unmapped the class.
        s3.delete_object(Bucket=bucket, Key="old")
        wait_for_counts(server, "cold", versions=0, unused=1)
        console.click("Remove")
        expect(console.front.get_by_role("alert")).to_contain_text("unused objects")
        assert mapping() == ("cold", 1024)

        console.page.reload()
        enter(console, "Remove cold", {"First delete its 1 unused object": True})
        console.submit("Delete the objects")
        console.sees("keeps no deleted versions")
        enter(console, "Use cold", {"Storage class": ["GLACIER_IR"]})
        console.examine("services-use-tier")
        console.submit("Save")
        tier = tier_info(server, "cold")
        assert (tier["state"], tier["classes"], tier["keep_deleted_seconds"]) == ("open", ["GLACIER_IR"], 7 * 86_400)
