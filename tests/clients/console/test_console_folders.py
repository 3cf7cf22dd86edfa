"""Actions on whole folders: ZIP files, deleting, copying and renaming."""

import io
import re
import zipfile

from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS
from harness.console_objects import (
    downloaded,
    enable_versioning,
    folder_view,
    names,
    shown,
    store_many,
)
from harness.identity import allow, deny
from harness.tiers import fill_bucket, names_in, objects_in


def test_a_zip_file_stays_in_its_folder_and_names_refused_objects(store, tenant, visit):
    inside = ["plain", "sub/deep", "../up", "/root", "..\\windows", "secret"]
    fill_bucket(tenant.s3, tenant.bucket, {f"docs/{name}": name.encode() for name in inside})
    ann = tenant.user("ann", allow("s3:*"), deny("s3:GetObject", f"{tenant.objects}secret"))
    console = visit(store, folder_view(tenant.bucket, "docs/"), ann)
    console.click("Download ZIP")
    console.sees("6 objects")
    name, data = downloaded(console, "Download")
    archive = zipfile.ZipFile(io.BytesIO(data))
    assert name == "docs.zip"
    assert {entry: archive.read(entry) for entry in archive.namelist()} == {
        "plain": b"plain",
        "sub/deep": b"sub/deep",
        "%2E%2E/up": b"../up",
        "%2F/root": b"/root",
        "..%5Cwindows": b"..\\windows",
        "NOT-INCLUDED.txt": b"secret: AccessDenied\n",
    }
    console.click("Download secret")
    console.sees("AccessDenied · Request id")


def test_the_report_of_a_deleted_folder_looks_right_and_lists_each_refusal(store, tenant, visit):
    kept = ["logs/audit/\x01", "logs/audit/2026.csv"]
    gone = ["logs/", "logs/ padded ", "logs/\uffff", "logs/a\r\nb", "logs/deep/er"]
    fill_bucket(tenant.s3, tenant.bucket, dict.fromkeys([*kept, *gone, "logs2"], b""))
    ann = tenant.user("ann", allow("s3:*"), deny("s3:DeleteObject", f"{tenant.objects}audit/*"))
    console = visit(store, folder_view(tenant.bucket, "logs/"), ann)
    console.click("Delete folder")
    console.sees("versioning is off")
    expect(console.front.get_by_role("checkbox")).to_have_count(0)
    console.submit("Delete")
    expect(console.front.locator("tbody tr")).to_contain_text([shown(key) for key in kept])
    console.sees("Deleted 5 items, 2 refused")
    console.examine("objects-refusals")
    console.submit("Done")
    expect(names(console)).to_have_text(["audit/"])
    assert names_in(tenant.s3, tenant.bucket) == ["file", *kept, "logs2"]


def test_deleting_shows_progress_and_can_be_stopped_and_empties_a_versioned_bucket(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    store_many(s3, bucket, (f"logs/{n:04}" for n in range(520)))
    console = visit(store, folder_view(bucket, "logs/"))
    console.page.route(re.compile("continuation-token"), lambda route: route.abort())
    console.click("Delete folder")
    console.submit("Delete")
    expect(console.page.get_by_role("dialog").get_by_role("status")).to_have_text("Deleted 500 items")
    console.sees("keeps trying")
    console.click("Stop")
    console.sees("Stopped.")
    console.submit("Done")
    expect(names(console)).to_have_count(20)
    assert len(names_in(s3, bucket)) == 20

    console.click(bucket)
    console.click("Empty bucket")
    console.field("Delete all versions too").check()
    console.field(f"Type “{bucket}” to confirm").fill(bucket)
    console.submit("Empty bucket")
    console.sees("Deleted 1,020 items")
    console.sees("This bucket is empty")
    assert not {"Versions", "DeleteMarkers"} & set(s3.list_object_versions(Bucket=bucket))


def test_a_folder_is_copied_and_renamed_and_replaces_objects_only_on_request(store, s3, bucket, visit):
    original = {"a/": b"", "a/one": b"1", "a/sub/two": b"2"}
    fill_bucket(s3, bucket, original | {"one": b"other"})
    console = visit(store, folder_view(bucket, "a/"))
    console.click("Copy folder")
    console.field("New path").fill("a/sub")
    console.click("Copy")
    console.sees("inside the old folder")
    odd = "-".join(text[:50] for text in AWKWARD_TEXTS)
    console.field("New path").fill(shown(odd))
    console.submit("Copy")
    console.sees("Copied 3 items")
    expect(console.page).to_have_url(re.compile("www/$"))

    console.click("Rename folder")
    console.field("New path").fill("")
    console.submit("Rename")
    console.sees("Another object already has the new key")
    console.submit("Done")
    expect(names(console)).to_have_text(["one"])
    assert objects_in(s3, bucket) == original | {"one": b"other", f"{odd}/one": b"1", "sub/two": b"2"}

    console.click("Rename folder")
    console.field("New path").fill("")
    console.field("Replace existing objects").check()
    console.submit("Rename")
    console.sees("Empty bucket")
    assert objects_in(s3, bucket) == original | {"one": b"1", "sub/two": b"2"}
