"""Unfinished uploads: their tab, and their share of a quota."""

import re

from playwright.sync_api import expect

from harness.accounts import admin_cli
from harness.console import AWKWARD_TEXTS
from harness.console_objects import folder_view, shown
from harness.console_selection import template_user

MIB = 1 << 20


def begin(s3, bucket, key, size=0):
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    if size:
        s3.upload_part(**upload, PartNumber=1, Body=bytes(size))


def open_keys(s3, bucket):
    return [upload["Key"] for upload in s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])]


def upload(console, path, size):
    path.write_bytes(bytes(size))
    console.page.locator("input[type=file]").first.set_input_files(path)


def set_quota(store, bucket, size):
    admin_cli(store).call("quota", "set", "--bucket", bucket, "--bytes", str(size))


def test_a_file_beyond_the_quota_is_refused_before_its_first_part(store, tenant, visit, tmp_path):
    s3, bucket, parts = tenant.s3, tenant.bucket, []
    set_quota(store, bucket, 10 * MIB)
    console = visit(store, folder_view(bucket), False)
    console.sign_in(template_user(console, tenant, "write"))
    console.page.on("request", lambda request: "partNumber" in request.url and parts.append(request.url))
    upload(console, tmp_path / "film", 40 * MIB)
    console.sees("1 failed")
    assert (parts, open_keys(s3, bucket)) == ([], [])
    assert len(re.findall("ask for", console.card("Uploads").inner_text())) == 1

    begin(s3, bucket, "forgotten", 9 * MIB)
    console.page.reload()
    upload(console, tmp_path / "photo", 2 * MIB)
    console.click("1 unfinished upload")
    console.sees("1 upload with 9.0 MiB")
    console.examine("bucket-unfinished")
    console.click("Abort forgotten")
    console.sees("Somebody may still be sending it")
    console.examine("bucket-unfinished-abort")
    console.submit("Cancel")
    assert open_keys(s3, bucket) == ["forgotten"]
    console.click("Abort forgotten")
    console.submit("Abort")
    console.sees("No unfinished uploads")
    console.click("Retry photo")
    console.sees("Uploaded · 2.0 MiB")
    assert (open_keys(s3, bucket), s3.head_object(Bucket=bucket, Key="photo")["ContentLength"]) == ([], 2 * MIB)


def test_an_upload_that_fails_half_way_frees_its_parts_or_says_that_they_stay(store, s3, bucket, visit, tmp_path):
    def fill_the_quota(route):
        answer = route.fetch()
        s3.put_object(Bucket=bucket, Key="other", Body=bytes(3 * MIB))
        route.fulfill(response=answer)

    set_quota(store, bucket, 10 * MIB)
    console = visit(store, folder_view(bucket))
    console.page.route(re.compile("key=film&uploads="), fill_the_quota, times=1)
    upload(console, tmp_path / "film", 9 * MIB)
    console.sees("would exceed the bucket's quota")
    assert open_keys(s3, bucket) == []

    set_quota(store, bucket, 100 * MIB)
    console.page.route(re.compile("partNumber=2"), lambda route: route.fulfill(status=413))
    console.click("Retry film")
    console.sees("Its sent parts take up space")
    assert open_keys(s3, bucket) == ["film"]
    with console.page.expect_response(lambda answer: answer.request.method == "DELETE"):
        upload(console, tmp_path / "film", 1)
    assert open_keys(s3, bucket) == []


def test_the_tab_has_pages_and_shows_names_as_text(store, s3, bucket, visit):
    odd = [text for text in AWKWARD_TEXTS if "\x01" not in text] + ["line\nbreak"]
    keys = sorted([*odd, *["zz twice +%"] * 46])
    for key in keys:
        begin(s3, bucket, key)
    console = visit(store, folder_view(bucket))
    console.click("Unfinished uploads")
    cells = console.page.get_by_role("table", name="Unfinished uploads").locator("td:first-child")
    expect(cells).to_have_text([shown(key) for key in keys[:50]])
    console.examine("bucket-unfinished-many")
    console.click("Next page")
    expect(cells).to_have_text(keys[50:])
    console.click("First page")
    console.click(f"Abort {AWKWARD_TEXTS[0]}")
    console.submit("Abort")
    assert open_keys(s3, bucket) == [key for key in keys if key != AWKWARD_TEXTS[0]]
