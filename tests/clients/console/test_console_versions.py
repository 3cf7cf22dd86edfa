"""Versions, deleted objects and locks."""

import re
from datetime import UTC, datetime

from playwright.sync_api import expect

from harness.console_objects import (
    downloaded,
    enable_versioning,
    fact,
    names,
    object_view,
    png,
)
from harness.tiers import names_in, objects_in


def version_ids(s3, bucket):
    return [version["VersionId"] for version in s3.list_object_versions(Bucket=bucket).get("Versions", [])]


def test_an_old_version_is_shown_downloaded_made_current_and_deleted(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    at = {"Bucket": bucket, "Key": "hill.png", "ContentType": "image/png"}
    old, new = (s3.put_object(**at, Body=png(width, 20))["VersionId"] for width in (30, 40))
    neighbour = s3.put_object(Bucket=bucket, Key="hill.png2")["VersionId"]
    console = visit(store, object_view(bucket, "hill.png"))
    picture, rows = console.card("Preview").locator("img"), console.card("Versions").locator("tbody tr")
    expect(rows).to_contain_text(["Current", "Old"])
    expect(rows.first).to_contain_text(re.compile(r"\d\d:\d\d:\d\d"))
    console.sees("Object lock is off")
    assert downloaded(console, f"Download version {old}")[1] == png(30, 20)
    console.click(old)
    expect(picture).to_have_js_property("naturalWidth", 30)
    console.click("Share")
    assert console.context.request.get(console.field("Link").input_value()).body() == png(30, 20)
    console.submit("Close")
    console.click("Show the current version")
    expect(picture).to_have_js_property("naturalWidth", 40)

    console.click("Make current")
    console.submit("Make current")
    expect(rows).to_have_count(3)
    expect(picture).to_have_js_property("naturalWidth", 30)
    assert objects_in(s3, bucket)["hill.png"] == png(30, 20)
    console.click(f"Delete version {new}")
    console.submit("Delete for good")
    expect(rows).to_have_count(2)
    assert version_ids(s3, bucket)[1:] == [old, neighbour]


def test_a_deleted_object_looks_deleted_and_can_be_brought_back(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    old, new = (s3.put_object(Bucket=bucket, Key="plan.md", Body=body)["VersionId"] for body in (b"draft", b"final"))
    console = visit(store, object_view(bucket, "plan.md"))
    console.click("Delete")
    console.sees("Versioning is on")
    console.submit("Delete")
    console.sees("This bucket is empty")
    assert names_in(s3, bucket) == []
    console.field("Show versions and deleted objects").click()
    expect(console.page).to_have_url(re.compile("versions=1"))
    console.field(f"Select plan.md, version {old}").check()
    console.examine("objects-versions")
    console.click("Delete selected")
    console.submit("Delete for good")
    expect(names(console)).to_have_count(2)
    assert version_ids(s3, bucket) == [new]
    console.click("plan.md")
    console.sees("No object has this key")
    console.examine("object-deleted")
    console.click("Undo deletion")
    console.sees("final")
    assert objects_in(s3, bucket) == {"plan.md": b"final"}


def test_a_lock_looks_right_and_is_set_obeyed_and_lifted(store, tenant, bucket_names, visit):
    s3, at = tenant.s3, {"Bucket": bucket_names(), "Key": "ledger.csv"}
    s3.create_bucket(Bucket=at["Bucket"], ObjectLockEnabledForBucket=True)
    version = s3.put_object(**at, Body=b"day,amount\n2026-12-01,12.50\n", ContentType="text/csv")["VersionId"]
    console = visit(store, object_view(*at.values()), tenant.account)

    def retain(mode):
        console.click("Change retention")
        console.field("Mode").select_option(label=mode)
        console.field("Keep until").fill("2099-03-04T05:06")
        console.click("Save")

    retain("Governance")
    expect(fact(console, "Retention")).to_have_text("Governance, until 4 Mar 2099, 05:06")
    end = datetime(2099, 3, 4, 5, 6, tzinfo=UTC)
    assert s3.get_object_retention(**at)["Retention"] == {"Mode": "GOVERNANCE", "RetainUntilDate": end}
    for action, state in {"Set legal hold": "On", "Lift legal hold": "Off"}.items():
        console.click(action)
        console.submit(action)
        expect(fact(console, "Legal hold")).to_have_text(state)
        assert s3.get_object_legal_hold(**at)["LegalHold"]["Status"] == state.upper()
    console.examine("object-locked")
    console.click(f"Delete version {version}")
    console.click("Delete for good")
    console.sees("AccessDenied")
    console.submit("Cancel")

    retain("None")
    console.sees("AccessDenied")
    console.field("Bypass governance").check()
    console.submit("Save")
    expect(fact(console, "Retention")).to_have_text("None")
    retain("Compliance")
    console.sees("That includes administrators")
    assert "ObjectLockMode" not in s3.head_object(**at)
    console.click("Lock")
    expect(fact(console, "Retention")).to_contain_text("Compliance")
    assert s3.head_object(**at)["ObjectLockMode"] == "COMPLIANCE"
