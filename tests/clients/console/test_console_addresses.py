"""An object shows its URL and its s3:// address, and says whether the URL works without signing in."""

from playwright.sync_api import expect

from harness.accounts import admin_cli
from harness.console import AWKWARD_TEXTS
from harness.console_http import Visitor
from harness.console_objects import enable_versioning, fact, object_view, shown
from harness.deployment import DOMAIN
from harness.identity import Tenant, allow

PUBLIC, PRIVATE = "The URL works without signing in", "The URL does not work without signing in"


def url_of(console, bucket, key, verdict, **more):
    console.open(object_view(bucket, key, **more))
    expect(fact(console, "Key")).to_have_text(shown(key))
    expect(console.card("Addresses")).to_contain_text(verdict)
    return console.card("Addresses").locator("code").first.text_content()


def copied(console, what):
    console.context.grant_permissions(["clipboard-read", "clipboard-write"])
    console.click(f"Copy {what}")
    expect(console.button(f"Copy {what}").locator("..")).to_contain_text("Copied")
    return console.page.evaluate("navigator.clipboard.readText()")


def fetch(url):
    return Visitor(url).send("GET", "")


def test_the_page_says_truthfully_whether_the_url_is_public_and_share_opens_with_a_link(store, tenant, visit):
    s3, bucket = tenant.s3, tenant.bucket
    console = visit(store, who=tenant.account)
    assert fetch(url_of(console, bucket, "file", PRIVATE)).status == 403
    assert copied(console, "s3:// address") == f"s3://{bucket}/file"
    console.click("Share")
    assert fetch(console.field("Link").input_value()).data == b"text"
    expect(console.field("Public URL")).to_have_count(0)
    expect(console.front.get_by_text("ordinary delete")).to_be_hidden()
    console.submit("Close")

    enable_versioning(s3, bucket)
    tenant.set_bucket_policy(allow("s3:GetObject", f"{tenant.objects[:-1]}open/*", Principal="*"))
    version = s3.put_object(Bucket=bucket, Key="open/a b", Body=b"open")["VersionId"]
    s3.put_object(Bucket=bucket, Key="open/empty")
    s3.put_object(Bucket=bucket, Key="open/sealed", Body=b"x", ServerSideEncryption="aws:kms")
    assert fetch(url_of(console, bucket, "open/empty", PUBLIC)).status == 200
    assert fetch(url_of(console, bucket, "open/a b", PRIVATE, version=version)).status == 403
    assert fetch(url_of(console, bucket, "open/sealed", PRIVATE)).status in (400, 403)
    url = url_of(console, bucket, "open/a b", PUBLIC)
    assert copied(console, "URL") == url and fetch(url).data == b"open"
    console.click("Share")
    expect(console.field("Link")).to_be_visible()
    expect(console.front.get_by_role("textbox").first).to_have_value(url)
    console.examine("object-share-public")
    console.submit("Close")

    near = {"IpAddress": {"aws:SourceIp": "127.0.0.1/32"}}
    tenant.set_bucket_policy(allow("s3:GetObject", tenant.objects, Principal="*", Condition=near))
    url = url_of(console, bucket, "file", "Unknown")
    console.sees("is let in")
    assert (fetch(url).status, Visitor(url, source="127.0.0.2").send("GET", "").status) == (200, 403)


def test_the_url_of_any_key_in_a_namespace_survives_a_browser(own_server, visit):
    public = f"http://files.test:{own_server.port}"
    own_server.extra = ["--public-url", public]
    tenant = Tenant(own_server.start(), admin_cli(own_server).account("lab", "--namespace", "lab"))
    tenant.set_bucket_policy(allow("s3:GetObject", f"arn:aws:s3::lab:{tenant.bucket}/*", Principal="*"))
    console = visit(own_server, who=tenant.account)
    tab = console.context.new_page()
    for key in ["/first//(it's)*ü\\", *AWKWARD_TEXTS]:
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key, Body=key.encode(), ContentType="application/zip")
        url = url_of(console, tenant.bucket, key, PUBLIC)
        assert url.startswith(f"{public}/lab:{tenant.bucket}/")
        with tab.expect_download() as download:
            tab.evaluate("url => { location = url }", url)
        assert download.value.path().read_bytes() == key.encode()
    console.examine("object-address-awkward")
    tenant.s3.put_object(Bucket=tenant.bucket, Key=".")
    url_of(console, tenant.bucket, ".", "Browsers drop")


def test_the_url_has_the_bucket_in_its_host_where_s3_demands_that(own_server, visit):
    own_server.extra = ["--path-style=false", "--public-url", f"http://{DOMAIN}"]
    owner = Visitor(own_server.start().console_url).sign_in(own_server)
    assert owner.s3("PUT", {"bucket": "photos"}, headers={"x-amz-object-ownership": "ObjectWriter"}).status == 200
    at = {"bucket": "photos", "key": "cat"}
    assert owner.s3("PUT", at, body=b"text", headers={"x-amz-acl": "public-read"}).status == 200
    assert url_of(visit(own_server), "photos", "cat", PUBLIC) == f"http://photos.{DOMAIN}/cat"
    assert Visitor(own_server.endpoint).send("GET", "/cat", {"host": f"photos.{DOMAIN}"}).data == b"text"
