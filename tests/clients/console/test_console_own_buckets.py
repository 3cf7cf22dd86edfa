"""Everybody sees their own buckets in the console, and users of its templates meet no denial."""

import re

from playwright.sync_api import expect

from harness.accounts import Keys, admin_cli, random_name
from harness.console import AWKWARD_TEXTS
from harness.console_access import act, enter, refused, take_secret
from harness.identity import Tenant, allow, code_of


def row(console, bucket):
    return console.page.get_by_role("row").filter(has=console.page.get_by_text(bucket, exact=True))


def test_a_user_with_one_bucket_sees_it_and_cannot_create_another(store, tenant, visit):
    other = random_name("other")
    tenant.s3.create_bucket(Bucket=other)
    owner = visit(store, "access-users", who=tenant.account)
    act(owner, "Create user", Name="ann", Access="Read and write one bucket", Bucket=tenant.bucket)
    console = visit(store, who=take_secret(owner))
    expect(row(console, tenant.bucket).locator("[data-bucket]")).to_have_text(["Private", "1", "4 B"])
    expect(console.link(f"Settings of {tenant.bucket}")).to_be_visible()
    expect(console.button("Create bucket")).to_have_count(0)
    assert other not in console.page.content()
    console.click(tenant.bucket)
    expect(console.link("file")).to_be_visible()


def test_a_user_lands_in_the_own_folder_and_a_bucket_opened_by_name_is_remembered(store, tenant, visit):
    folders, stranger = (
        ["!home/", *(f"{text[:200]}/" for text in AWKWARD_TEXTS if "?" not in text and text != "a/..")],
        Tenant(store),
    )
    tenant.s3.put_object(Bucket=tenant.bucket, Key="!home/note", Body=b"")
    stranger.s3.put_bucket_acl(Bucket=stranger.bucket, GrantRead=f"id={tenant.account.canonical_id}")
    confined = {"StringLike": {"s3:prefix": [f"{folder}*" for folder in folders]}}
    others = {"StringNotEquals": {"aws:ResourceAccount": tenant.account.account_id}}
    rights = [allow("s3:ListBucket", tenant.objects[:-2], Condition=confined), allow("s3:ListBucket", Condition=others)]
    console = visit(store, who=tenant.user("ann", *rights))
    expect(row(console, tenant.bucket).get_by_role("link")).to_have_count(1 + len(folders))
    console.click(tenant.bucket)
    expect(console.link("note")).to_be_visible()

    for name in ("mistyped-name", stranger.bucket):
        console.open("buckets")
        with console.page.expect_response(re.compile("max-keys=1$")):
            act(console, "Open by name", "Open", Bucket=name)
    expect(console.link("file")).to_be_visible()
    console.open("buckets")
    console.page.reload()
    expect(console.link(stranger.bucket)).to_be_visible()
    console.sees("2 buckets")
    console.examine("buckets-folders")
    console.click(f"Forget {stranger.bucket}")
    console.sees("1 bucket")


def test_controls_show_when_the_question_about_rights_fails(store, tenant, visit):
    console = visit(store, "nowhere", who=tenant.user("ann"))
    console.page.route("**/api/rights", lambda route: route.abort())
    console.open("buckets")
    expect(console.button("Create bucket")).to_be_visible()


def test_an_administrator_sees_all_buckets_and_which_of_them_open(own_server, visit):
    store = own_server.start()
    store.client("s3").create_bucket(Bucket="own-bucket")
    closed, shared = Tenant(store), Tenant(store)
    shared.s3.put_bucket_acl(Bucket=shared.bucket, ACL="authenticated-read")
    for s3, bucket in [(closed.s3, closed.bucket), (store.client("s3"), "own-bucket")]:
        upload = s3.create_multipart_upload(Bucket=bucket, Key="big")["UploadId"]
        s3.upload_part(Bucket=bucket, Key="big", UploadId=upload, PartNumber=1, Body=bytes(3 << 20))
    console = visit(store)
    assert admin_cli(store).call("quota", "show", "--bucket", "own-bucket")["bytes"]["used"] == 3 << 20
    expect(row(console, "own-bucket").get_by_title("3,145,728 bytes")).to_have_text("3.0 MiB3.0 MiB unfinished")
    expect(row(console, closed.bucket)).to_contain_text(f"No access{closed.account.display_name}13.0 MiB")
    expect(console.link(closed.bucket)).to_have_count(0)
    assert code_of(store.client("s3").list_objects_v2, Bucket=closed.bucket) == "AccessDenied"
    expect(console.link(shared.bucket)).to_be_visible()
    console.examine("buckets-of-all-accounts")
    console.field("Filter buckets").fill(shared.account.display_name)
    expect(row(console, closed.bucket)).to_have_count(0)
    console.click(shared.bucket)
    expect(console.link("file")).to_be_visible()


def test_create_user_warns_of_a_bucket_that_the_account_lacks(store, tenant, bucket, visit):
    for name, who, view in [("ann", tenant.account, ""), ("bob", None, f"?account={tenant.account.display_name}")]:
        console = visit(store, f"access-users{view}", who=who)
        console.click("Create user")
        for missing in ("no-such-bucket", bucket):
            enter(console, {"Name": name, "Access": "Manage one bucket and its settings", "Bucket": missing})
            refused(console, "Create user", f"This account has no bucket “{missing}”")
        assert code_of(tenant.iam.get_user, UserName=name) == "NoSuchEntity"
        if who:
            console.examine("access-create-user-missing-bucket")
        console.submit("Create user")
        assert code_of(tenant.iam.get_user, UserName=name) is None


def test_the_sign_in_ignores_spaces_around_a_key_pair(store, tenant, visit):
    console = visit(store, who=Keys(f" {tenant.account.access_key} ", f" {tenant.account.secret_key}\u00a0 "))
    expect(console.link(tenant.bucket)).to_be_visible()
