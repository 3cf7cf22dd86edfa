"""The cards for public access and websites claim only what their trials show, and an edit keeps a site's dialect."""

import os
from contextlib import closing

import pytest
from oss2.models import BucketWebsite
from playwright.sync_api import expect

from harness.accounts import admin_cli, new_bucket_name
from harness.activity import cairn_trace
from harness.console_http import Visitor
from harness.console_settings import change, finish
from harness.identity import Tenant, allow, deny
from harness.oss_sites import OssSite, SiteServer
from harness.websites import INDEX

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")

PARTNER = "http://partner.test/"


@pytest.fixture(scope="module")
def server(work_directory):
    with closing(SiteServer(work_directory / new_bucket_name("strangers"))) as own:
        yield own.start()


def open_and_close(console, opener):
    """Makes something public and private again, and returns the last result."""
    result = console.page.get_by_role("dialog", name="What strangers get")
    for first, submit in ((opener or "Make public", "Make public"), (opener or "Make private", "Make private")):
        console.click(first)
        console.page.get_by_role("dialog").get_by_role("button", name=submit, exact=True).click()
        expect(result).to_contain_text("list the names")
        if submit == "Make public":
            finish(console, "Close")
    return result


def test_an_edit_keeps_a_website_in_the_dialect_of_oss(server, visit):
    site = OssSite(server)
    site.put("index.html", "old.html", "new.html", "json.html")
    site.oss.put_bucket_website(BucketWebsite("index.html", "old.html"))
    host = f"{site.name}.test"
    admin_cli(server).text("domain", "add", host, "--bucket", site.name)
    console = visit(server, f"settings?bucket={site.name}&section=website")
    as_json = '{"IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "json.html"}}'
    for opener, values, error in (
        ("Edit website", {"Error document": "new.html"}, "new.html"),
        ("Edit as text: Website", {"Document": as_json}, "json.html"),
    ):
        change(console, opener, values)
        pages = [site.sees(path, host=host) for path in ("/", "/app/route/", "/missing")]
        assert pages == [(200, "index.html"), (200, "index.html"), (404, error)]


def test_a_website_that_refuses_its_own_pages_is_not_green(server, visit):
    site = OssSite(server)
    site.put("index.html", "a.png")
    site.s3.put_bucket_website(**site.at, WebsiteConfiguration=INDEX)
    own = f"http://{site.name}.web.test:{server.website[1]}/"
    console = visit(server, f"settings?bucket={site.name}&section=website")
    card = console.card("Website")
    change(console, "Edit referer rules", {"Allowed pages": PARTNER})
    assert [site.ask_website_port("/").status, site.ask_website_port("/a.png", ("Referer", own)).status] == [200, 403]
    expect(card).to_contain_text(f"must allow requests from {own}")
    expect(card.locator(".badge.good")).to_have_count(0)
    console.examine("website-partly")
    change(console, "Edit referer rules", {"Allowed pages": own})
    expect(card.locator(".badge.good")).to_have_text("Served")
    assert site.ask_website_port("/a.png", ("Referer", own)).status == 200


def test_make_private_says_unknown_if_the_refusal_depends_on_the_reader(server, visit):
    site = OssSite(server)
    site.put("f")
    console = visit(server, f"settings?bucket={site.name}")
    change(console, "Edit referer rules", {"Allowed pages": PARTNER, "Allow requests that name no page": False})
    result = open_and_close(console, None)
    assert site.ask("/f", ("Referer", PARTNER)).status == 200
    for words in ("It may still be public.", "other strangers is unknown", "The bucket's ACL."):
        expect(result).to_contain_text(words)
    expect(result).not_to_contain_text("A stranger cannot")
    console.examine("private-in-doubt")


def test_make_private_names_the_acls_of_objects_while_they_apply(visit, tenant):
    at = {"Bucket": tenant.bucket}
    tenant.s3.put_object(**at, Key="press/a")
    tenant.s3.put_object(**at, Key="press/b", ACL="public-read")
    console = visit(tenant.store, f"objects?bucket={tenant.bucket}&prefix=press/", tenant.account)
    expect(open_and_close(console, "Public access")).to_contain_text("not checked the ACLs of single objects")
    finish(console, "Close")
    tenant.s3.put_public_access_block(**at, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    expect(open_and_close(console, "Public access")).not_to_contain_text("ACL")


def test_a_trial_needs_a_right_on_the_bucket_and_is_marked_in_the_trace(server):
    tenant = Tenant(server)
    tenant.set_bucket_policy(allow("s3:GetObject", tenant.objects, Principal="*"))

    def trial(who):
        visitor = Visitor(server.console_url).sign_in(who)
        return visitor.send("GET", f"api/effects/public?bucket={tenant.bucket}&key=file")

    others = [Tenant(server).user("eve", deny("*")), tenant.user("ann", allow("s3:GetObject"))]
    assert [trial(who).status for who in others] == [403, 403]
    with cairn_trace(server, "--json") as trace:
        for right in ("Policy", "PolicyStatus", "Website", "Referer"):
            assert trial(tenant.user(right, allow(f"s3:GetBucket{right}"))).json()["outcome"] == "read"
        trace.wait_for("cairn-console-trial")
