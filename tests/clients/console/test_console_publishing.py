"""The console makes data public, serves it as a website, and sets the rules of OSS. Real requests show each effect."""

import io
import json
import os
from contextlib import closing
from urllib.parse import urlsplit

import pytest
from PIL import Image
from playwright.sync_api import expect

from harness.accounts import admin_cli, new_bucket_name
from harness.console import AWKWARD_TEXTS
from harness.console_settings import change, delete, enter, finish, settings_of
from harness.identity import Tenant, allow, code_of, deny
from harness.oss_sites import OssSite, SiteServer, WebOrigin
from harness.raw_http import send
from harness.signing import plain
from harness.websites import INDEX

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")

BLOCKS = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"]


@pytest.fixture(scope="module")
def server(work_directory):
    with closing(SiteServer(work_directory / new_bucket_name("published"))) as own:
        yield own.start()


def fetch(url):
    """Gets a URL of any host from 127.0.0.1, without a key."""
    parts = urlsplit(url)
    return send(("127.0.0.1", parts.port), plain("GET", parts.path, parts.netloc))


def status_of(tenant, key):
    return send(tenant.store.address, plain("GET", f"/{tenant.bucket}/{key}", "127.0.0.1")).status


def statements(tenant):
    return json.loads(tenant.s3.get_bucket_policy(Bucket=tenant.bucket)["Policy"])["Statement"]


def switch(console, opener, values, submit, result):
    enter(console, opener, values)
    console.page.get_by_role("dialog").get_by_role("button", name=submit, exact=True).click()
    expect(console.page.get_by_role("dialog", name="What strangers get")).to_contain_text(result)
    finish(console, "Close")


def test_the_switch_opens_a_folder_and_a_bucket_and_edits_only_its_own_statement(visit, tenant):
    for key in ("press/kit", "press-secret/pay", "docs/a"):
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key, Body=b"text")
    kept = deny("s3:PutObjectAcl", tenant.objects, Principal="*")
    tenant.set_bucket_policy(kept)
    console = settings_of(visit, tenant)
    enter(console, "Make a folder public", {"Folder": "press"})
    console.sees("without signing in")
    console.examine("public-question")
    console.click("Make public")
    console.sees("A stranger can read “press/kit”.")
    assert fetch(console.front.locator("code").inner_text()).body == b"text"
    console.examine("public-result")
    finish(console, "Close")
    assert [status_of(tenant, key) for key in ("press-secret/pay", "file", "")] == [403, 403, 403]

    awkward = AWKWARD_TEXTS[0] + "*$/"
    switch(console, "Make a folder public", {"Folder": awkward}, "Make public", "found no object")
    expect(console.button(f"Make private: {awkward}")).to_be_visible()
    console.examine("public-folders")
    switch(console, "Make public", {}, "Make public", "A stranger can read")
    switch(console, "Make private: press/", {}, "Make private", "The whole bucket is public.")
    switch(console, "Make private", {}, "Make private", "A stranger cannot read")
    assert (statements(tenant), status_of(tenant, "press/kit")) == ([kept], 403)

    other = allow("s3:GetObject", f"arn:aws:s3:::{tenant.bucket}/docs/*", Principal="*", Sid="Docs")
    tenant.set_bucket_policy(other)
    switch(console, "Make public", {}, "Make public", "A stranger can read")
    switch(console, "Make private", {}, "Make private", "It is still public.")
    assert statements(tenant) == [other]


def test_the_switch_lifts_a_block_only_on_request_and_an_acl_opens_only_the_listing(visit, tenant):
    at = {"Bucket": tenant.bucket}
    tenant.s3.put_bucket_acl(**at, ACL="public-read")
    console = settings_of(visit, tenant)
    console.sees("opens only its listing")
    tenant.s3.put_public_access_block(**at, PublicAccessBlockConfiguration=dict.fromkeys(BLOCKS, True))
    console.click("Make public")
    lift = console.field("Also lift the bucket's block of public policies")
    expect(lift).to_have_attribute("required", "")
    lift.check()
    console.click("Make public")
    console.sees("A stranger can read “file”.")
    finish(console, "Close")
    block = tenant.s3.get_public_access_block(**at)["PublicAccessBlockConfiguration"]
    assert ([name for name in BLOCKS if block[name]], status_of(tenant, "file")) == (BLOCKS[:2], 200)
    tenant.account.admin.call("account", "block-public-access", tenant.account.account_id)
    switch(console, "Make private", {}, "Make private", "A stranger cannot read")
    console.click("Make public")
    console.sees("The account's public access block")


def test_a_folder_is_made_public_and_private_on_its_own_page(visit, tenant):
    tenant.s3.put_object(Bucket=tenant.bucket, Key="press/kit")
    console = visit(tenant.store, f"objects?bucket={tenant.bucket}&prefix=press/", tenant.account)
    switch(console, "Public access", {}, "Make public", "A stranger can read “press/kit”.")
    expect(console.page.locator(".page-head .badge")).to_have_text("Public")
    assert [status_of(tenant, key) for key in ("press/kit", "file")] == [200, 403]
    switch(console, "Public access", {}, "Make private", "A stranger cannot read")
    assert status_of(tenant, "press/kit") == 403


def test_who_offers_the_users_and_takes_a_name(visit, tenant):
    ann = tenant.user("ann", Path="/team/")
    console = settings_of(visit, tenant)
    enter(console, "Add statement", {"Who": "ann"})
    expect(console.front.locator("datalist option")).to_have_attribute("value", "ann")
    finish(console, "Save")
    assert tenant.rights(ann) == "r"


def test_a_website_without_a_port_is_not_green_and_its_domain_is_not_active(store, s3, bucket, visit):
    console = visit(store, f"settings?bucket={bucket}&section=website")
    change(console, "Edit website", {"Index document": "index.html"})
    card = console.card("Website")
    expect(card.locator(".badge.good")).to_have_count(0)
    for missing in ("website-listen", "has no domain", "pages are private", "index document is missing"):
        expect(card).to_contain_text(missing)
    console.examine("website-missing")
    enter(console, "Add domain", {"Host name": f"{bucket}.test"})
    finish(console, "Add")
    expect(card).not_to_contain_text("has no domain")
    [line] = [line for line in admin_cli(store).text("domain", "list").splitlines() if bucket in line]
    assert "no website port" in line
    assert "active" not in line
    [domain] = [one for one in store.admin.show("domain", "list")["domains"] if one["bucket"] == bucket]
    assert (domain["state"], domain["website_port"]) == ("active", False)
    store.admin.command("domain", "remove", f"{bucket}.test")


def test_a_website_turns_green_when_a_visitor_is_served(server, visit):
    assert f"as http://BUCKET.web.test:{server.website[1]}" in server.logs()
    tenant = Tenant(server)
    console = visit(server, f"settings?bucket={tenant.bucket}&section=website", tenant.user("ann", allow("s3:*")))
    card = console.card("Website")
    change(console, "Edit website", {"Index document": "index.html"})
    switch(console, "Make public: the site", {}, "Make public", "A stranger can read")
    expect(card).not_to_contain_text("pages are private")
    expect(card).to_contain_text("index document is missing")
    tenant.s3.put_object(Bucket=tenant.bucket, Key="index.html", Body=b"welcome")
    console.click("Check again")
    expect(card.locator(".badge.good")).to_have_text("Served")
    assert fetch(card.get_by_role("link").get_attribute("href")).body == b"welcome"
    only_links = {"Allowed pages": "http://a.test/", "Allow requests that name no page": False}
    change(console, "Edit referer rules", only_links)
    expect(card).to_contain_text("The referer rules refuse visitors.")


def test_referer_rules_and_styles_take_effect(server, visit):
    site, picture = OssSite(server), io.BytesIO()
    Image.new("RGB", (40, 20)).save(picture, "PNG")
    site.oss.put_object("a.png", picture.getvalue())
    console = visit(server, f"settings?bucket={site.name}")

    def linked_from(*pages):
        return [site.ask("/a.png", ("Referer", page)).status for page in pages]

    rules = {"Allowed pages": f"http://*.a.test/\n{AWKWARD_TEXTS[0]}", "Refused pages": "http://bad.a.test/"}
    change(console, "Edit referer rules", rules)
    assert linked_from("http://www.a.test/", "http://bad.a.test/", "http://b.test/") == [200, 403, 403]
    console.click("Try a page")
    for page, verdict in {"http://b.test/": "refuse this request", "http://www.a.test/x": "request pass"}.items():
        console.field("Page").fill(page)
        console.click("Try")
        console.sees(verdict)
    console.examine("referer-trial")
    finish(console, "Close")

    enter(console, "Add style", {"Name": "small", "Recipe": AWKWARD_TEXTS[0]})
    console.click("Save")
    console.sees("Request id")
    console.examine("style-form")
    console.field("Recipe").fill("image/resize,w_20")
    finish(console, "Save")
    change(console, "Edit style small", {"Recipe": "image/resize,w_10/format,jpg"})
    assert Image.open(io.BytesIO(site.ask("/a.png?x-oss-process=style/small").body)).size == (10, 5)
    enter(console, "Try style small", {"Object": "a.png"})
    console.click("Try")
    console.sees("of the type image/jpeg")
    finish(console, "Close")
    delete(console, "style small")
    assert site.sees("/a.png?x-oss-process=style/small")[1] == "NoSuchStyle"
    console.click("Turn off referer rules")
    finish(console, "Turn off")
    assert linked_from("http://b.test/") == [200]


def test_the_website_and_the_mirror_rules_keep_each_other(server, visit):
    site = OssSite(server)
    site.put("index.html", "docs/index.html", "docs/start.html")
    site.s3.put_bucket_website(**site.at, WebsiteConfiguration=INDEX)
    console = visit(server, f"settings?bucket={site.name}")
    with WebOrigin() as origin:
        origin.put("old/1", "old/2", "old/3", "old/4", "old/5", "other")
        change(console, "Add mirror rule", {"Origin": origin.url.rstrip("/"), "Prefix": "old/"})
        assert [site.sees(path) for path in ("/old/1", "/other")] == [(200, "from origin"), (404, "NoSuchKey")]
        assert site.ask_website_port("/docs/").body == b"docs/index.html"
        enter(console, f"Try mirror rule {origin.url}", {"Object": "old/2"})
        console.click("Try")
        console.sees("A reader gets 11 B")
        finish(console, "Close")
        console.examine("website-served")

        change(console, "Edit as text: Website", {"Document": '{"IndexDocument": {"Suffix": "start.html"}}'})
        assert (site.ask_website_port("/docs/").body, site.ask("/old/3").status) == (b"docs/start.html", 200)
        console.click("Turn off website")
        finish(console, "Turn off")
        assert (site.ask_website_port("/docs/").status, site.ask("/old/4").status) == (404, 200)
        change(console, "Edit website", {"Index document": "index.html"})
        assert (site.ask_website_port("/docs/").body, site.ask("/old/5").status) == (b"docs/index.html", 200)
    delete(console, f"mirror rule {origin.url}")
    assert site.s3.get_bucket_website(**site.at)["IndexDocument"] == INDEX["IndexDocument"]
    console.click("Turn off website")
    finish(console, "Turn off")
    change(console, "Add mirror rule", {"Origin": origin.url, "Prefix": AWKWARD_TEXTS[0]})
    console.sees(AWKWARD_TEXTS[0])
    delete(console, f"mirror rule {origin.url}")
    assert code_of(site.s3.get_bucket_website, **site.at) == "NoSuchWebsiteConfiguration"


def test_a_user_sees_only_the_cards_and_buttons_that_they_may_use(visit, tenant):
    view = f"settings?bucket={tenant.bucket}"
    console = visit(tenant.store, view, tenant.user("ann", allow(["s3:*Object", "s3:ListBucket"])))
    console.sees("No settings to show")
    console.examine("settings-none")
    tenant.s3.put_bucket_tagging(Bucket=tenant.bucket, Tagging={"TagSet": [{"Key": "team", "Value": "a"}]})
    console = visit(tenant.store, view, tenant.user("bob", allow(["s3:GetBucketTagging", "s3:*BucketCORS"])))
    cards = console.page.locator(".settings .card")
    expect(cards.get_by_role("heading")).to_have_text(["Tags", "CORS"])
    expect(cards.get_by_role("button")).to_have_text(["Show as text", "Edit as text", "Add CORS rule"])
    console = visit(tenant.store, view, tenant.user("cat", allow(["s3:Get*", "s3:List*"])))
    console.sees("The bucket has no styles.")
    expect(console.page.locator(".loading")).to_have_count(0)
    expect(console.page.locator(".settings [role=alert]")).to_have_count(0)
    assert set(console.page.locator(".settings button:visible").all_inner_texts()) == {"Show as text"}
