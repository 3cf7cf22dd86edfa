"""Actions on a selection: downloading, copying, moving and tagging, also on the bad day."""

import json
import re
import uuid

import pytest
from playwright.sync_api import expect

from harness.accounts import admin_cli, random_name
from harness.console import AWKWARD_TEXTS
from harness.console_http import Visitor
from harness.console_objects import downloaded, enable_versioning, folder_view, object_view, shown, store_many, transfer
from harness.console_selection import select, template_user, unzipped
from harness.identity import Tenant, allow, deny
from harness.oss_clients import oss_bucket
from harness.swift import sign_in
from harness.tiers import fill_bucket, names_in, objects_in


def move(console, verb, folder, bucket=None, replace=False):
    """Fills in the dialog, and presses its button."""
    console.click(verb)
    console.field("Folder").fill(folder)
    if bucket:
        console.field("Bucket").fill(bucket)
    console.field("Replace existing objects").set_checked(replace)
    console.click(verb)


def tags_of(s3, bucket, key, **version):
    return {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(Bucket=bucket, Key=key, **version)["TagSet"]}


def test_files_folders_and_versions_are_downloaded_as_one_zip_file(store, tenant, visit):
    s3, bucket, odd = tenant.s3, tenant.bucket, AWKWARD_TEXTS[0]
    enable_versioning(s3, bucket)
    old = s3.put_object(Bucket=bucket, Key="d/plan.txt", Body=b"old")["VersionId"]
    new = s3.put_object(Bucket=bucket, Key="d/plan.txt", Body=b"new")["VersionId"]
    fill_bucket(s3, bucket, {f"d/{name}": name.encode() for name in ["other", "sub/a", "sub/secret", odd, "ü\r\n"]})
    ann = tenant.user("ann", allow("s3:*"), deny("s3:GetObject", f"{tenant.objects}secret"))
    console = visit(store, folder_view(bucket, "d/"), ann)
    select(console, "sub/", odd, shown("ü\r\n"))
    console.click("Download")
    console.sees("4 objects")
    console.examine("selection-download")
    name, data = downloaded(console, "Download")
    expected = {"sub/a": b"sub/a", odd: odd.encode(), "ü%0D%0A": "ü\r\n".encode()}
    assert (name, unzipped(data)) == ("d.zip", expected | {"NOT-INCLUDED.txt": b"sub/secret: AccessDenied\n"})

    console.open(folder_view(bucket, "d/", versions=1))
    select(console, f"plan.txt, version {old}", f"plan.txt, version {new}")
    console.click("Download")
    console.sees("2 objects")
    assert unzipped(downloaded(console, "Download")[1]) == {"plan.txt": b"new", f"plan (version {old}).txt": b"old"}

    console.context.route(re.compile("api/zip/selection"), lambda route: route.fulfill(status=502, body="away"))
    console.click("Download")
    console.sees("2 objects")
    console.click("Download")
    console.sees("The download has not begun")


@pytest.mark.parametrize("kind", ["static", "dynamic"])
def test_a_folder_with_a_large_object_is_copied_but_not_moved(dialects, tenant, visit, kind):
    swift, bucket = sign_in(dialects, tenant.account), tenant.bucket
    swift.store(f"{bucket}/d/a-part/0", b"bytes")
    if kind == "static":
        swift.put_static(f"{bucket}/d/large", [f"{bucket}/d/a-part/0"]).expect(201)
    else:
        swift.put_dynamic(f"{bucket}/d/large", f"{bucket}/d/a-part/").expect(201)
    before = objects_in(tenant.s3, bucket)
    console = visit(dialects, folder_view(bucket), tenant.account)
    select(console, "d/")
    move(console, "Move", "new")
    console.sees("Nothing was moved, because d/large is a large object")
    assert objects_in(tenant.s3, bucket) == before

    console.page.reload()
    select(console, "d/")
    move(console, "Copy", "new")
    console.sees("Copied 2 items")
    swift.delete(f"{bucket}/d/a-part/0").expect(204)
    assert swift.get(f"{bucket}/new/d/large").expect(200).body == b"bytes"


def test_a_ticket_covers_exactly_one_selection_that_no_url_could_hold(store, tenant):
    keys = [str(uuid.uuid4()) for _ in range(300)]
    store_many(tenant.s3, tenant.bucket, keys)
    owner = Visitor(store.console_url).sign_in(tenant.account)

    def form(names):
        objects = [{"key": name, "name": name, "size": 0, "modified": ""} for name in names]
        return f"selection={json.dumps({'folders': [], 'objects': objects})}\r\n"

    def link(body):
        return owner.send("POST", f"api/links/selection?bucket={tenant.bucket}&prefix=", body=body)

    def post(url, body):
        return Visitor(store.console_url).send("POST", url, {"cookie": owner.headers["cookie"]}, body=body)

    url = link(form(keys)).json()["url"]
    assert len(url) < 400 < 8192 < len("".join(keys))
    assert list(unzipped(post(url, form(keys)).data)) == keys
    assert post(url, form(["file"])).status == 403
    assert post(url.replace("prefix=", "prefix=x"), form(keys)).status == 401
    assert owner.send("GET", url.replace("zip/selection", "zip")).status == 401
    assert Visitor(store.console_url).send("POST", url, body=form(keys)).status == 401
    assert "at most 10000 selected items" in link(form(map(str, range(10_001)))).json()["message"]
    assert link("selection={}").status == 400


def test_the_picker_chooses_the_target_of_a_copy_and_of_a_move(store, tenant, bucket_names, visit):
    s3, bucket, other, odd = tenant.s3, tenant.bucket, bucket_names(), AWKWARD_TEXTS[0]
    s3.create_bucket(Bucket=other)
    fill_bucket(s3, other, {f"{text[:300]}/x": b"" for text in AWKWARD_TEXTS})
    fill_bucket(s3, bucket, {"sub/": b"", "sub/a": b"a", "stays": b"s"})
    before, console = objects_in(s3, other), visit(store, folder_view(bucket), tenant.account)
    select(console, "file", "sub/")
    console.click("Copy")
    console.click("All buckets")
    console.click(other)
    expect(console.button(f"{odd}/")).to_be_visible()
    console.examine("selection-copy")
    console.click(f"{odd}/")
    console.sees("No folders in here")
    console.click("New folder")
    console.field("Name").fill("new")
    console.submit("Choose")
    expect(console.field("Folder")).to_have_value(f"{odd}/new/")
    console.submit("Copy")
    console.sees("Copied 3 items")
    moved = {"file": b"text", "sub/": b"", "sub/a": b"a"}
    before |= {f"{odd}/new/{key}": body for key, body in moved.items()}
    assert objects_in(s3, other) == before

    expect(console.field("Select file")).not_to_be_checked()
    select(console, "file", "sub/")
    move(console, "Move", "typed", other)
    console.sees("Moved 3 items")
    assert objects_in(s3, bucket) == {"stays": b"s"}
    assert objects_in(s3, other) == before | {f"typed/{key}": body for key, body in moved.items()}

    console.open(object_view(bucket, "stays"))
    console.sees("ETag")
    for name in ("Copy", "All buckets", other, "typed/"):
        console.click(name)
    expect(console.field("New key")).to_have_value("typed/stays")
    console.submit("Copy")
    assert objects_in(s3, other)["typed/stays"] == b"s"


def test_a_move_spares_existing_targets_changed_objects_and_its_own_sources(store, visit):
    tenant = Tenant(store, admin_cli(store).account(None, "--namespace", (namespace := random_name("lab"))))
    s3, bucket = tenant.s3, tenant.bucket
    stored = {"file": b"text", "a/x": b"outer", "a/a/x": b"inner", "a/changed": b"1", "a/taken": b"mine", "taken": b"t"}
    fill_bucket(s3, bucket, stored)
    console = visit(store, folder_view(bucket, "a/"), tenant.account)
    select(console, "a/", "x", "changed", "taken")
    for folder, name, refusal in [
        ("a/a/deeper", bucket, "inside the old folder"),
        ("a", bucket, "in this folder already"),
        ("a/", f"{namespace}:{bucket}", "in this folder already"),
    ]:
        move(console, "Move", folder, name, replace=True)
        console.sees(refusal)
        console.submit("Cancel")
    assert objects_in(s3, bucket) == stored

    fill_bucket(s3, bucket, {"a/changed": b"2"})
    move(console, "Move", "")
    console.sees("Moved 1 item, 3 refused")
    for reason in ("Somebody has changed", "already has the new key", "another selected object"):
        console.sees(reason)
    console.submit("Done")
    del stored["a/x"]
    assert objects_in(s3, bucket) == stored | {"a/changed": b"2", "x": b"outer"}

    expect(console.field("Select taken")).not_to_be_checked()
    select(console, "taken")
    move(console, "Move", "", replace=True)
    console.sees("Moved 1 item")
    assert objects_in(s3, bucket)["taken"] == b"mine"


def test_a_stopped_move_leaves_each_object_in_exactly_one_place(store, tenant, bucket_names, visit):
    s3, bucket, other, held = tenant.s3, tenant.bucket, bucket_names(), []
    s3.create_bucket(Bucket=other)
    stored = {f"sub/{number}": b"%d" % number for number in range(9)}
    fill_bucket(s3, bucket, stored)
    console = visit(store, folder_view(bucket), tenant.account)
    console.page.route(re.compile(f"bucket={other}&key="), lambda route: held.append(route))
    select(console, "sub/")
    move(console, "Move", "", other)
    while len(held) < 4:
        console.sees("Moved 0 items")
    console.click("Stop")
    for route in held:
        route.continue_()
    console.sees("Stopped.")
    assert len(names_in(s3, other)) == 4
    assert sorted([*objects_in(s3, bucket).items(), *objects_in(s3, other).items()]) == [
        ("file", b"text"),
        *stored.items(),
    ]


def test_search_results_with_one_name_keep_their_folders(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"2025/report": b"old", "2026/report": b"new", "other": b""})
    console = visit(store, folder_view(bucket, search="report"))
    select(console, "2025/report", "2026/report")
    move(console, "Move", "all", replace=True)
    console.sees("Moved 2 items")
    assert objects_in(s3, bucket) == {"all/2025/report": b"old", "all/2026/report": b"new", "other": b""}


def test_versions_of_one_key_are_tagged_and_moved_apart(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    kept, old, new = (s3.put_object(Bucket=bucket, Key="a.txt", Body=body)["VersionId"] for body in (b"0", b"1", b"2"))
    marker = s3.delete_object(Bucket=bucket, Key="gone")["VersionId"]
    console = visit(store, folder_view(bucket, versions=1))
    select(console, f"a.txt, version {old}")
    console.click("Tag")
    console.field("Key").fill("old")
    console.submit("Apply")
    console.sees("Tagged 1 item")
    assert [tags_of(s3, bucket, "a.txt", VersionId=one) for one in (old, new)] == [{"old": ""}, {}]

    expect(console.field(f"Select a.txt, version {old}")).not_to_be_checked()
    select(console, f"a.txt, version {old}", f"a.txt, version {new}", f"gone, version {marker}")
    console.click("Move")
    console.sees("1 selected delete marker is left out")
    console.sees("deleted for good")
    console.field("Folder").fill("to")
    console.submit("Move")
    console.sees("Moved 2 items")
    assert objects_in(s3, bucket) == {"to/a.txt": b"2", f"to/a (version {old}).txt": b"1"}
    assert [one["VersionId"] for one in s3.list_object_versions(Bucket=bucket, Prefix="a")["Versions"]] == [kept]


def test_tags_are_added_changed_and_removed_while_the_others_stay(store, s3, bucket, visit):
    full = {f"k{number}": "v" for number in range(10)}
    odd, before = AWKWARD_TEXTS[0], {"team": "a", "draft": "yes", "own": "kept"}
    for key, tags in {odd: before, "sub/deep": {}, "full": full, "changed": {}, "other": before}.items():
        s3.put_object(Bucket=bucket, Key=key, Tagging="&".join(map("=".join, tags.items())))
    console = visit(store, folder_view(bucket))
    select(console, odd, "sub/", "full", "changed")
    fill_bucket(s3, bucket, {"changed": b"new"})
    console.click("Tag")
    console.field("Key").fill("team")
    console.field("Value").fill("b")
    console.click("Another tag")
    console.field("Change").last.select_option(label="Remove")
    console.field("Key").last.fill("draft")
    console.examine("selection-tag")
    console.submit("Apply")
    console.sees("Tagged 2 items, 2 refused")
    console.sees("would have 11 tags")
    expected = {
        odd: {"team": "b", "own": "kept"},
        "sub/deep": {"team": "b"},
        "full": full,
        "changed": {},
        "other": before,
    }
    assert {key: tags_of(s3, bucket, key) for key in expected} == expected


def test_a_symlink_is_copied_as_its_target_and_is_not_moved_by_a_copy(store, tenant, bucket_names, visit):
    tenant.s3.create_bucket(Bucket=(other := bucket_names()))
    oss_bucket(store, tenant.bucket, tenant.account).put_symlink("file", "link")
    console = visit(store, folder_view(tenant.bucket), tenant.account)
    select(console, "link")
    move(console, "Move", "moved", other)
    console.sees("would turn the symlink into an object")
    console.submit("Done")
    expect(console.field("Select link")).not_to_be_checked()
    select(console, "link")
    move(console, "Copy", "", other)
    console.sees("Copied 1 item")
    assert (names_in(tenant.s3, tenant.bucket), objects_in(tenant.s3, other)) == (["file", "link"], {"link": b"text"})


def test_a_writer_of_the_template_renames_in_a_bucket_with_versions(store, tenant, visit):
    s3, bucket = tenant.s3, tenant.bucket
    enable_versioning(s3, bucket)
    console = visit(store, object_view(bucket, "file"), False)
    console.sign_in(template_user(console, tenant, "write"))
    transfer(console, "Rename", "renamed")
    console.sees("Renamed file. The old key keeps its content as an old version, behind a delete marker.")
    assert objects_in(s3, bucket) == {"renamed": b"text"}
    assert s3.get_object(Bucket=bucket, Key="file", VersionId="null")["Body"].read() == b"text"

    console.open(folder_view(bucket))
    select(console, "renamed")
    console.click("Move")
    console.sees("You may not delete versions")
    expect(console.front).not_to_contain_text("shard")
    console.field("Folder").fill("sub")
    console.submit("Move")
    console.sees("Moved 1 item. The old key keeps")
    assert objects_in(s3, bucket) == {"sub/renamed": b"text"}


def test_a_reader_is_offered_only_the_download(store, tenant, visit):
    console = visit(store, folder_view(tenant.bucket), False)
    console.sign_in(template_user(console, tenant, "read"))
    select(console, "file")
    assert downloaded(console, "Download") == ("file", b"text")
    expect(console.page.locator(".selection-actions").get_by_role("button")).to_have_text(["Download"])
    expect(console.button("Upload files").or_(console.link("Unfinished uploads"))).to_have_count(0)


def test_files_that_are_dropped_on_a_folder_go_there(store, s3, bucket, visit, tmp_path):
    fill_bucket(s3, bucket, {"in/here/x": b""})
    (dropped := tmp_path / "note").write_bytes(b"dropped")
    console = visit(store, folder_view(bucket, "in/"))
    row, browser = console.page.locator("[data-drop-prefix='in/here/']"), console.context.new_cdp_session(console.page)
    box, data = row.bounding_box(), {"items": [], "files": [str(dropped)], "dragOperationsMask": 1}
    event = {"x": box["x"] + 200, "y": box["y"] + 10, "data": data}
    for step in ("dragEnter", "dragOver"):
        browser.send("Input.dispatchDragEvent", {"type": step, **event})
    expect(row).to_contain_class("drop-target")
    console.sees(f"Drop to upload to {bucket}/in/here/")
    console.examine("selection-drop")
    browser.send("Input.dispatchDragEvent", {"type": "drop", **event})
    console.sees("Uploaded · 7 B")
    expect(console.page.locator(".drop-target")).to_have_count(0)
    assert objects_in(s3, bucket) == {"in/here/x": b"", "in/here/note": b"dropped"}
