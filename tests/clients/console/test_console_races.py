"""Stale pages, lost answers and odd keys must not lose, expose or misreport an object."""

import re

import pytest
from playwright.sync_api import expect

from harness.console_objects import (
    answer_renames_as_across_shards,
    enable_versioning,
    folder_view,
    object_view,
    store_many,
    transfer,
)
from harness.identity import allow, deny
from harness.tiers import fill_bucket, objects_in


def suspend(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})


def test_undoing_a_deletion_spares_an_object_that_has_replaced_the_null_marker(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    fill_bucket(s3, bucket, {"plan": b"old"})
    suspend(s3, bucket)
    s3.delete_object(Bucket=bucket, Key="plan")
    console = visit(store, object_view(bucket, "plan"))
    console.sees("Undo deletion")
    fill_bucket(s3, bucket, {"plan": b"new"})
    console.click("Undo deletion")
    console.sees("Somebody has changed")
    assert objects_in(s3, bucket) == {"plan": b"new"}
    console.submit("Close")
    s3.delete_object(Bucket=bucket, Key="plan")
    console.click("Undo deletion")
    console.sees("Removed the delete marker")
    assert objects_in(s3, bucket) == {"plan": b"old"}


def test_edited_tags_spare_an_object_that_was_written_meanwhile(store, s3, bucket, visit):
    s3.put_object(Bucket=bucket, Key="plan", Body=b"old", Tagging="public=yes")
    console = visit(store, object_view(bucket, "plan"))
    console.click("Edit tags")
    expect(console.field("Key")).to_have_value("public")
    fill_bucket(s3, bucket, {"plan": b"new"})
    console.click("Save")
    console.sees("Somebody has changed")
    assert s3.get_object_tagging(Bucket=bucket, Key="plan")["TagSet"] == []


def test_edited_tags_spare_tags_that_were_written_meanwhile(store, s3, bucket, visit):
    s3.put_object(Bucket=bucket, Key="plan", Tagging="public=yes")
    console, newer = visit(store, object_view(bucket, "plan")), [{"Key": "public", "Value": "no"}]
    console.click("Edit tags")
    expect(console.field("Value")).to_have_value("yes")
    s3.put_object_tagging(Bucket=bucket, Key="plan", Tagging={"TagSet": newer})
    console.click("Save")
    console.sees("Somebody has changed")
    assert s3.get_object_tagging(Bucket=bucket, Key="plan")["TagSet"] == newer


def test_edited_tags_are_no_conflict_if_an_earlier_attempt_has_stored_them(store, s3, bucket, visit):
    s3.put_object(Bucket=bucket, Key="plan", Tagging="public=yes")
    console, typed = visit(store, object_view(bucket, "plan")), [{"Key": "public", "Value": "no"}]
    console.click("Edit tags")
    console.field("Value").fill("no")
    s3.put_object_tagging(Bucket=bucket, Key="plan", Tagging={"TagSet": typed})
    console.submit("Save")
    assert s3.get_object_tagging(Bucket=bucket, Key="plan")["TagSet"] == typed


def test_a_rename_keeps_the_original_if_the_answer_of_its_copy_is_cut_short(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"plan": b"only"})
    console = visit(store, object_view(bucket, "plan"))
    answer_renames_as_across_shards(console)
    begun = {"headers": {"x-amz-request-id": "1"}, "body": '<?xml version="1.0" encoding="UTF-8"?>\n  '}
    console.page.route(re.compile("key=moved$"), lambda route: route.fulfill(**begun))
    transfer(console, "Rename", "moved")
    console.sees("cut short")
    assert objects_in(s3, bucket) == {"plan": b"only"}


def test_deleting_all_versions_goes_on_after_a_page_that_ends_with_a_null_version(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    store_many(s3, bucket, (f"logs/{n:04}" for n in range(499)))
    fill_bucket(s3, bucket, {"logs/z": b"old secret"})
    suspend(s3, bucket)
    fill_bucket(s3, bucket, {"logs/z": b"new"})
    console = visit(store, folder_view(bucket, "logs/"))
    console.click("Delete folder")
    console.field("Delete all versions too").check()
    console.submit("Delete")
    console.sees("Deleted 501 items")
    assert objects_in(s3, bucket) == {}


def test_deleting_a_selected_marker_warns_that_the_object_returns(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    fill_bucket(s3, bucket, {"leak": b"secret"})
    marker = s3.delete_object(Bucket=bucket, Key="leak")["VersionId"]
    console = visit(store, folder_view(bucket, versions=1))
    console.field(f"Select leak, version {marker}").check()
    console.click("Delete selected")
    console.sees("deleted content can come back")
    console.submit("Delete for good")
    console.sees("Deleted 1 item")
    assert objects_in(s3, bucket) == {"leak": b"secret"}


def test_a_repeated_delete_spares_an_object_that_was_written_after_the_first(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"plan": b"old", "scrap": b""})
    console = visit(store, folder_view(bucket))

    def lose_the_answer(route):
        assert route.fetch().ok
        fill_bucket(s3, bucket, {"plan": b"new"})
        route.fulfill(status=502)

    console.page.route(re.compile("&delete="), lose_the_answer, times=1)
    console.field("Select plan").check()
    console.field("Select scrap").check()
    console.click("Delete selected")
    console.submit("Delete")
    console.sees("Deleted 1 item, 1 refused")
    assert objects_in(s3, bucket) == {"plan": b"new"}


def test_a_user_who_may_not_read_deletes_only_unchanged_objects(store, tenant, visit):
    fill_bucket(tenant.s3, tenant.bucket, {"odd\x01": b"", "plan": b"old"})
    console = visit(store, folder_view(tenant.bucket), tenant.user("ann", allow(["s3:ListBucket", "s3:DeleteObject"])))
    console.field("Select all loaded items").check()
    fill_bucket(tenant.s3, tenant.bucket, {"plan": b"longer"})
    console.click("Delete selected")
    console.submit("Delete")
    console.sees("Deleted 2 items, 1 refused")
    assert objects_in(tenant.s3, tenant.bucket) == {"plan": b"longer"}


def test_a_page_does_not_act_on_a_version_that_it_has_not_shown(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    fill_bucket(s3, bucket, {"offer": b"for the customer"})
    console = visit(store, object_view(bucket, "offer"))
    console.sees("for the customer")
    fill_bucket(s3, bucket, {"offer": b"internal"})
    for verb in ("Rename", "Copy"):
        transfer(console, verb, "public")
        console.sees("Somebody has changed")
        console.submit("Close")
    for clicks in (["Delete", "Delete"], ["Share"], ["Edit metadata"]):
        for name in clicks:
            console.click(name)
        console.sees("Somebody has changed")
        console.submit("Close")
    assert objects_in(s3, bucket) == {"offer": b"internal"}


def test_going_back_closes_the_question_about_the_page_that_was_left(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"draft/plan": b"scrap", "final/plan": b"precious"})
    console = visit(store, object_view(bucket, "draft/plan"))
    console.open(object_view(bucket, "final/plan"))
    console.sees("precious")
    console.click("Delete")
    console.sees("Delete final/plan?")
    console.page.go_back()
    expect(console.page.locator("main")).to_contain_text("scrap")
    expect(console.page.locator("dialog[open]")).to_have_count(0)


def test_a_cancelled_upload_admits_that_it_may_have_replaced_the_object(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"plan": b"old"})
    console = visit(store, folder_view(bucket))
    console.page.locator("input[type=file]").first.set_input_files(
        {"name": "plan", "mimeType": "a/b", "buffer": b"new"}
    )
    console.sees("Already exists")

    def lose_the_answer(route):
        assert route.fetch(post_data=b"new").ok
        route.fulfill(status=502)

    console.page.route(re.compile("key=plan$"), lose_the_answer)
    console.click("Replace plan")
    console.sees("Trying again")
    console.click("Cancel plan")
    console.sees("Cancelled")
    assert objects_in(s3, bucket) == {"plan": b"new"}
    assert "may be stored" in console.card("Uploads").inner_text()


def test_a_repeated_rename_reports_its_success(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"plan": b"1"})
    console = visit(store, object_view(bucket, "plan"))
    console.page.route(re.compile("renameObject"), lambda route: route.fetch() and route.continue_())
    transfer(console, "Rename", "moved")
    console.sees("Renamed plan")
    assert objects_in(s3, bucket) == {"moved": b"1"}


def test_a_user_who_cannot_delete_gets_no_copy_from_a_rename(store, tenant, visit):
    enable_versioning(tenant.s3, tenant.bucket)
    ann = tenant.user("ann", allow("s3:*"), deny("s3:DeleteObject*", f"{tenant.objects}kept"))
    fill_bucket(tenant.s3, tenant.bucket, {"sub/kept": b"1"})
    console = visit(store, folder_view(tenant.bucket, "sub/"), ann)
    console.click("Rename folder")
    console.field("New path").fill("moved/")
    console.submit("Rename")
    console.sees("you need s3:DeleteObject.")
    assert objects_in(tenant.s3, tenant.bucket) == {"file": b"text", "sub/kept": b"1"}


def test_an_encrypted_object_is_not_copied_to_a_bucket_whose_default_is_hidden(store, tenant, bucket_names, visit):
    tenant.s3.create_bucket(Bucket=(vault := bucket_names()))
    tenant.s3.put_object(Bucket=tenant.bucket, Key="plan", ServerSideEncryption="AES256")
    ann = tenant.user("ann", allow("s3:*"), deny("s3:GetEncryptionConfiguration"))
    console = visit(store, object_view(tenant.bucket, "plan"), ann)
    console.click("Copy")
    console.field("Bucket").fill(vault)
    console.click("Copy")
    console.sees("s3:GetEncryptionConfiguration")
    assert objects_in(tenant.s3, vault) == {}


@pytest.mark.parametrize(("own", "default"), [("AES256", "aws:kms"), ("aws:kms", "AES256")])
def test_a_copy_gets_the_stronger_encryption(store, s3, bucket, bucket_names, visit, own, default):
    s3.create_bucket(Bucket=(vault := bucket_names()))
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": default}}]}
    s3.put_bucket_encryption(Bucket=vault, ServerSideEncryptionConfiguration=rules)
    s3.put_object(Bucket=bucket, Key="plan", Body=b"1", ServerSideEncryption=own)
    console = visit(store, object_view(bucket, "plan"))
    console.click("Copy")
    console.field("Bucket").fill(vault)
    console.submit("Copy")
    assert s3.head_object(Bucket=vault, Key="plan")["ServerSideEncryption"] == "aws:kms"


def test_a_rename_across_shards_obeys_a_legal_hold(store, tenant, bucket_names, visit):
    s3, bucket = tenant.s3, bucket_names()
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=bucket, Key="ledger", Body=b"1", ObjectLockLegalHoldStatus="ON")
    console = visit(store, object_view(bucket, "ledger"), tenant.account)
    answer_renames_as_across_shards(console)
    transfer(console, "Rename", "moved")
    console.sees("cannot be renamed")
    [key] = objects_in(s3, bucket)
    assert (key, s3.head_object(Bucket=bucket, Key=key).get("ObjectLockLegalHoldStatus")) == ("ledger", "ON")


def test_odd_keys_are_renamed_copied_and_deleted_without_their_neighbours(store, s3, bucket, visit):
    odd = {name: name.encode() for name in ["x", "x ", "x?versionId=null", "a+b", "a b", "a%20b", "/x", "q/../x"]}
    fill_bucket(s3, bucket, {f"/{name}": body for name, body in odd.items()} | {"x": b"top"})
    console = visit(store, folder_view(bucket, "/"))
    for verb, done, path in [("Copy", "Copied", "c/"), ("Rename", "Renamed", "r/")]:
        console.open(folder_view(bucket, "/"))
        console.click(f"{verb} folder")
        console.field("New path").fill(path)
        console.submit(verb)
        console.sees(f"{done} 8 items")
        expect(console.page).to_have_url(re.compile(f"{path}$"))
    console.click("Delete folder")
    assert objects_in(s3, bucket) == {f"{at}/{name}": body for name, body in odd.items() for at in "cr"} | {"x": b"top"}
    console.submit("Delete")
    console.sees("Deleted 8 items")
    assert len(objects_in(s3, bucket)) == 9


def test_an_unfinished_upload_cannot_keep_a_tab_signed_in(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"plan": b"private words"})
    console = visit(store, folder_view(bucket))
    console.page.locator("input[type=file]").first.set_input_files(
        {"name": "plan", "mimeType": "a/b", "buffer": b"new"}
    )
    console.sees("Already exists")
    console.page.route("**/api/session", lambda r: r.abort() if r.request.method == "DELETE" else r.fallback())
    console.page.on("dialog", lambda dialog: dialog.dismiss())
    console.click("Sign out")
    console.sees("Some uploads are unfinished")
    console.click("Sign out")
    console.sees("Sign in to Cairn")
    expect(console.page.locator("main")).to_have_count(0)


def test_a_polled_table_keeps_its_page_and_the_focus_among_equal_buttons(store, visit):
    console = visit(store, "nowhere")
    console.page.evaluate("""async () => {
        const [{ view }, { table }, { button }] =
            await Promise.all(["view", "table", "button"].map((name) => import(`./web/ui/${name}.js`)));
        const render = (title) => table("Rows", [...Array(103).keys()], [{ title, cell: () => button("Pick", Date) }]);
        const load = async () => window.heading ?? "Before";
        document.querySelector("main").replaceChildren(view({ load, render, everySeconds: 0.2 }));
    }""")
    console.click("Next")
    console.button("Pick").nth(1).click()
    console.page.evaluate("window.heading = 'After'")
    console.sees("After")
    console.sees("101 to 103 of 103")
    expect(console.button("Pick").nth(1)).to_be_focused()
