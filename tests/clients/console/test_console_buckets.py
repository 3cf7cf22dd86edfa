"""The console's list of buckets."""

import re
from urllib.parse import parse_qs

import pytest
from playwright.sync_api import expect

from harness.accounts import new_account, random_name
from harness.console import AWKWARD_TEXTS
from harness.identity import allow, code_of, policy

LISTING = re.compile(r"api/buckets")
FIGURES = re.compile(r"api/s3\?bucket=")


def row(console, bucket):
    return console.page.get_by_role("row").filter(has=console.page.get_by_text(bucket, exact=True))


def expect_figures(console, bucket, *figures):
    expect(row(console, bucket).locator("[data-bucket]")).to_have_text(list(figures))


def query_of(url):
    return {name: values[0] for name, values in parse_qs(url.partition("?")[2]).items()}


def test_the_list_looks_right_empty_and_with_sizes_and_public_marks(store, visit):
    account = new_account(store)
    console, s3 = visit(store, who=account), account.client(store)
    console.sees("No buckets yet")
    console.examine("buckets-empty")
    console.click("Create your first bucket")
    console.examine("buckets-create")

    backups, site, downloads, drafts, photos = map(random_name, ["backups", "site", "downloads", "drafts", "photos"])
    for name in (backups, site, downloads, drafts, photos):
        s3.create_bucket(Bucket=name, ACL="public-read" if name in (downloads, photos) else "private")
    for name in (site, drafts):
        s3.put_bucket_policy(Bucket=name, Policy=policy(allow("s3:GetObject", f"arn:aws:s3:::{name}/*", Principal="*")))
    for name, block in {drafts: "RestrictPublicBuckets", photos: "IgnorePublicAcls", site: "BlockPublicPolicy"}.items():
        s3.put_public_access_block(Bucket=name, PublicAccessBlockConfiguration={block: True})
    s3.put_bucket_versioning(Bucket=backups, VersioningConfiguration={"Status": "Enabled"})
    for key in ("monday", "tuesday", "tuesday"):
        s3.put_object(Bucket=backups, Key=key, Body=bytes(500_001))
    console.page.reload()
    expect_figures(console, backups, "Private", "2", "1.4 MiB")
    expect(row(console, backups).get_by_title("1,500,003 bytes")).to_be_visible()
    for name, mark in {site: "Public", downloads: "Public", drafts: "Private", photos: "Private"}.items():
        expect_figures(console, name, mark, "0", "0 B")
    console.examine("buckets-full")
    console.click(f"Settings of {backups}")
    expect(console.card("Versioning")).to_contain_text("Every version is kept")


@pytest.mark.parametrize("option", [None, "Versioning", "Object lock"])
def test_a_new_bucket_has_its_options_and_opens(store, tenant, visit, option):
    console, name = visit(store, who=tenant.account), random_name("new")
    console.click("Create bucket")
    console.field("Name").fill(name)
    if option:
        console.field(option).check()
    console.submit("Create bucket")
    expect(console.page).to_have_url(f"{console.url}#/objects?bucket={name}")
    assert tenant.s3.get_bucket_versioning(Bucket=name).get("Status") == (option and "Enabled")
    assert (code_of(tenant.s3.get_object_lock_configuration, Bucket=name) is None) == (option == "Object lock")


def test_a_bad_or_taken_name_is_refused_and_changes_no_bucket(store, tenant, bucket, visit):
    tenant.s3.put_bucket_acl(Bucket=tenant.bucket, ACL="public-read")
    console = visit(store, who=tenant.account)
    console.click("Create bucket")
    refusals = {tenant.bucket: "exists already", bucket: "BucketAlreadyExists", "a..b": "InvalidBucketName"}
    for name, reason in (refusals | dict.fromkeys(AWKWARD_TEXTS, "A name needs")).items():
        console.field("Name").fill(name)
        console.click("Create bucket")
        console.sees(reason)
    assert [one["Name"] for one in tenant.s3.list_buckets()["Buckets"]] == [tenant.bucket]
    assert len(tenant.s3.get_bucket_acl(Bucket=tenant.bucket)["Grants"]) == 2


def test_denied_figures_are_unknown_and_denied_versioning_is_reported(store, tenant, visit):
    user = tenant.user("ann", allow(["s3:ListAllMyBuckets", "s3:CreateBucket", "s3:GetBucketAcl"]))
    console, name = visit(store, who=user), random_name("new")
    expect_figures(console, tenant.bucket, "unknown", "unknown", "unknown")
    expect(row(console, tenant.bucket)).to_contain_text("No access")
    expect(row(console, tenant.bucket).get_by_role("link")).to_have_count(0)
    console.click("Create bucket")
    console.field("Name").fill(name)
    console.field("Versioning").check()
    console.submit("Create bucket")
    console.sees("The bucket was created without versioning")
    assert "Status" not in tenant.s3.get_bucket_versioning(Bucket=name)


def test_a_user_without_buckets_can_open_a_prefix_by_name(store, tenant, visit):
    console = visit(store, who=tenant.user("ann"))
    console.sees("No bucket is open to you")
    console.examine("buckets-denied")
    console.click("Open by name")
    console.field("Bucket").fill(f"s3://{tenant.bucket}/reports/")
    console.submit("Open")
    expect(console.page).to_have_url(f"{console.url}#/objects?bucket={tenant.bucket}&prefix=reports/")
    for text in AWKWARD_TEXTS:
        console.open("buckets")
        console.click("Open by name")
        console.field("Bucket").fill(tenant.bucket)
        console.field("Prefix").fill(text)
        typed = console.field("Prefix").input_value()
        console.submit("Open")
        assert query_of(console.page.url) == {"bucket": tenant.bucket, "prefix": typed}


def list_without_end(route):
    buckets = [{"name": f"many-{number:05}", "use": "list", "prefixes": []} for number in range(10_000)]
    route.fulfill(json={"buckets": buckets, "is_complete": False, "has_all": True})


def test_a_long_list_can_be_filtered_and_loads_figures_only_for_visible_rows(store, tenant, visit):
    console, asked = visit(store, "nowhere", who=tenant.account), set()
    console.page.route(LISTING, list_without_end)
    console.page.on("request", lambda request: asked.add(query_of(request.url).get("bucket")))
    console.open("buckets")
    console.sees("The list covers the first 10,000 buckets")
    expect_figures(console, "many-00000", "unknown", "unknown", "unknown")
    for text in AWKWARD_TEXTS:
        console.field("Filter buckets").fill(text)
        console.sees("No bucket matches")
    console.field("Filter buckets").fill("09999")
    expect_figures(console, "many-09999", "unknown", "unknown", "unknown")
    assert len(asked) < 25
    console.page.reload()
    console.sees("1 of 10,000 buckets")


def test_few_figures_load_at_a_time_and_leaving_cancels_them(store, visit):
    console, held = visit(store, "nowhere"), []
    console.page.route(LISTING, list_without_end)
    console.page.route(FIGURES, lambda route: held.append(route.request))
    with console.page.expect_request(re.compile("bucket=many-00002")):
        console.open("buckets")
    with console.page.expect_event("requestfailed", lambda _: all(request.failure for request in held)):
        console.open("nowhere")
    assert [request.failure for request in held] == ["net::ERR_ABORTED"] * 3


def test_the_list_and_its_figures_recover_from_an_outage(store, tenant, visit):
    console = visit(store, "nowhere", who=tenant.account)
    for requests in (LISTING, FIGURES):
        console.page.route(requests, lambda route: route.abort())
    console.open("buckets")
    console.sees("The gateway does not answer")
    console.page.unroute(LISTING)
    expect_figures(console, tenant.bucket, "unknown", "unknown", "unknown")
    console.page.unroute(FIGURES)
    expect_figures(console, tenant.bucket, "Private", "1", "4 B")


def test_the_list_says_that_an_object_of_a_private_bucket_can_be_public(visit, tenant):
    console = visit(tenant.store, "buckets", who=tenant.account)
    expect(row(console, tenant.bucket)).to_contain_text("Private")
    console.sees("an object's own ACL")
