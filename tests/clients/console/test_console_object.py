"""The page of one object: details, tags, sharing, copying, renaming and restoring."""

import re
import signal
from datetime import datetime

import pytest
from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS, WEB
from harness.console_objects import (
    answer_renames_as_across_shards,
    downloaded,
    enable_versioning,
    fact,
    object_view,
    png,
    shown,
    transfer,
)
from harness.identity import tags
from harness.tiers import add_tier, fill_bucket, names_in, objects_in, small_server, tier_cli, wait_for_counts
from harness.waiting import wait_until

SETTINGS = {
    "ContentType": "image/png",
    "CacheControl": "max-age=60",
    "Metadata": {"camera": "X100", "place": "=?UTF-8?B?VHJvbXPDuA==?="},
    "StorageClass": "STANDARD_IA",
    "ServerSideEncryption": "aws:kms",
}


def store_photo(s3, bucket, key, body=b"photo"):
    return s3.put_object(Bucket=bucket, Key=key, Body=body, Tagging="trip=far%20north%2B", **SETTINGS)


def assert_is_photo(s3, bucket, key, body=b"photo"):
    found = s3.get_object(Bucket=bucket, Key=key)
    assert {name: found.get(name) for name in SETTINGS} == SETTINGS
    assert found["Body"].read() == body
    assert s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"] == tags(trip="far north+")


def test_an_object_looks_right_and_is_shared_for_as_long_as_the_dialog_says(store, s3, bucket, visit):
    picture = png(640, 400)
    stored = store_photo(s3, bucket, "trips/dusk.png", picture)
    console = visit(store, object_view(bucket, "trips/dusk.png"))
    facts = {"CRC32": stored["ChecksumCRC32"], "Class": "STANDARD_IA", "Encryption": "SSE-KMS", "place": "Tromsø"}
    for name, value in (facts | {"trip": "far north+", "content-type": "image/png"}).items():
        expect(fact(console, name)).to_have_text(value)
    console.examine("object-picture")
    assert downloaded(console, "Download") == ("dusk.png", picture)

    console.click("Share")
    expect(console.field("Link")).to_have_value(re.compile("X-Amz-Expires=86400"))
    with console.page.expect_response("**/links/share") as made:
        console.field("Valid for").select_option(label="7 days")
    url, end = console.field("Link").input_value(), datetime.fromisoformat(made.value.json()["expires"])
    assert "X-Amz-Expires=604800" in url
    console.sees(re.compile(f"Valid until {end.day} {end:%b}.* {end:%Y, %H:%M}"))
    console.sees("public-url")
    console.examine("object-share")
    console.context.grant_permissions(["clipboard-read", "clipboard-write"])
    console.click("Copy link")
    console.sees("Copied")
    assert console.page.evaluate("navigator.clipboard.readText()") == url
    console.context.clear_cookies()
    assert console.context.request.get(url).body() == picture


def test_the_tag_editor_looks_right_and_keeps_the_old_tags_after_a_refusal(store, s3, bucket, visit):
    at = {"Bucket": bucket, "Key": "note"}
    s3.put_object(**at, Body=b"text", Tagging="old=1&team=a", Metadata={"odd": AWKWARD_TEXTS[0]})
    console = visit(store, object_view(bucket, "note"))
    expect(fact(console, "odd")).to_have_text(AWKWARD_TEXTS[0])
    console.click("Edit tags")
    console.click("Remove tag old")
    console.click("Add tag")
    for text in (text for text in AWKWARD_TEXTS if ".." not in text):
        console.field("Key").last.fill(shown(text))
        console.field("Value").last.fill(shown(text))
        console.click("Save")
        console.sees("Request id")
    assert s3.get_object_tagging(**at)["TagSet"] == tags(old="1", team="a")
    console.field("Key").last.fill("path")
    console.field("Value").last.fill("a/../ü")
    console.examine("object-tags")
    console.submit("Save")
    expect(fact(console, "path")).to_have_text("a/../ü")
    assert s3.get_object_tagging(**at)["TagSet"] == tags(path="a/../ü", team="a")


@pytest.mark.parametrize("across_shards", [False, True])
def test_a_rename_keeps_all_settings_and_asks_before_it_replaces(store, s3, bucket, visit, across_shards):
    store_photo(s3, bucket, "/first")
    fill_bucket(s3, bucket, {"taken": b"other"})
    console = visit(store, object_view(bucket, "/first"))
    if across_shards:
        answer_renames_as_across_shards(console)
    for key in AWKWARD_TEXTS:
        transfer(console, "Rename", key)
        expect(fact(console, "Key")).to_have_text(shown(key))
    transfer(console, "Rename", "taken")
    console.sees("taken already exists")
    console.submit("Cancel")
    console.sees("already has the new key")
    assert objects_in(s3, bucket) == {AWKWARD_TEXTS[-1]: b"photo", "taken": b"other"}
    console.click("Rename")
    console.click("Replace")
    expect(fact(console, "Key")).to_have_text("taken")
    assert names_in(s3, bucket) == ["taken"]
    assert_is_photo(s3, bucket, "taken")


def test_a_rename_across_shards_keeps_a_source_that_was_written_meanwhile(store, s3, bucket, visit):
    def write_before_delete(route):
        if route.request.method == "DELETE":
            fill_bucket(s3, bucket, {"old": b"second"})
        route.continue_()

    fill_bucket(s3, bucket, {"old": b"first"})
    console = visit(store, object_view(bucket, "old"))
    answer_renames_as_across_shards(console)
    console.page.route(re.compile("api/s3.*key=old$"), write_before_delete)
    transfer(console, "Rename", "new")
    console.sees("the original was not deleted")
    assert objects_in(s3, bucket) == {"old": b"second", "new": b"first"}


def test_a_copy_to_another_bucket_keeps_all_settings(store, tenant, bucket_names, visit):
    tenant.s3.create_bucket(Bucket=(other := bucket_names()))
    store_photo(tenant.s3, tenant.bucket, "photo")
    console = visit(store, object_view(tenant.bucket, "photo"), tenant.account)
    transfer(console, "Copy", "photo")
    console.sees("same as the old one")
    console.field("New key").fill("inbox/")
    for text in AWKWARD_TEXTS:
        console.field("Bucket").fill(shown(text))
        console.click("Copy")
        console.sees("Request id")
    console.field("Bucket").fill(other)
    console.submit("Copy")
    assert_is_photo(tenant.s3, other, "inbox/photo")
    assert_is_photo(tenant.s3, tenant.bucket, "photo")


def test_a_large_copy_goes_in_parts_and_a_failed_one_leaves_nothing(store, s3, bucket, visit, seeded_random):
    """The page's limits are lowered to 5 MiB."""
    store_photo(s3, bucket, "large", body := seeded_random.randbytes(11 << 20))
    script = re.sub(r"(_BYTES_M.. = ).*", r"\g<1>5 << 20;", (WEB / "pages/objects/transfer.js").read_text())
    console = visit(store, object_view(bucket, "large"))
    console.page.route(
        "**/objects/transfer.js", lambda route: route.fulfill(body=script, content_type="text/javascript")
    )
    console.page.reload()
    console.page.route(re.compile("partNumber=2"), lambda route: route.abort(), times=1)
    transfer(console, "Copy", "copy")
    console.sees("The gateway does not answer")
    assert names_in(s3, bucket) == ["large"]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    console.submit("Copy")
    expect(fact(console, "ETag")).to_have_text(re.compile("-3$"))
    assert_is_photo(s3, bucket, "copy", body)


@pytest.fixture
def archive(tmp_path):
    with small_server(tmp_path / "archive") as server:
        server.s3().create_bucket(Bucket="archive")
        yield server
        server.daemon.process.send_signal(signal.SIGCONT)


def test_an_archived_object_is_restored(archive, own_server, visit):
    own_server.disk_count = 1
    s3, at = own_server.start().s3(), {"Bucket": "photos", "Key": "old"}
    add_tier(own_server, "cold", archive.endpoint, "archive", "--archive")
    tier_cli(own_server).text("class", "set", "GLACIER", "--tier", "cold")
    s3.create_bucket(Bucket="photos")
    s3.put_object(**at, Body=b"frozen words\n" * 16_000, StorageClass="GLACIER")
    wait_for_counts(own_server, "cold", versions=1)
    console = visit(own_server, object_view("photos", "old"))
    console.click("Download")
    console.sees("InvalidObjectState")
    console.submit("Close")
    console.click("Edit metadata")
    console.sees("Restore it first")
    console.submit("Close")
    console.click("Restore")
    archive.daemon.process.send_signal(signal.SIGSTOP)
    console.submit("Restore")
    console.sees("Being restored")
    expect(fact(console, "Restore")).to_be_visible()
    archive.daemon.process.send_signal(signal.SIGCONT)
    wait_until(lambda: "expiry-date" in s3.head_object(**at)["Restore"], "the object is restored")
    console.click("Check again")
    expect(fact(console, "Restore")).to_have_text(re.compile(r"Readable until \d"))
    console.sees("frozen words")
    console.click("Edit metadata")
    console.sees("leaves the archive")
    console.field("Content type").fill("text/plain")
    console.submit("Save")
    assert [s3.head_object(**at)[name] for name in ("ContentType", "StorageClass")] == ["text/plain", "GLACIER"]


def test_an_object_with_a_customer_key_is_explained_and_can_be_deleted(store, s3, bucket, visit):
    s3.put_object(Bucket=bucket, Key="sealed", Body=b"text", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    console = visit(store, object_view(bucket, "sealed"))
    console.sees("SSE-C")
    console.click("Delete")
    console.submit("Delete")
    assert names_in(s3, bucket) == []


def test_the_replication_state_is_shown(store, tenant, bucket_names, visit):
    s3, at = tenant.s3, {"Bucket": tenant.bucket, "Key": "sent"}
    s3.create_bucket(Bucket=(other := bucket_names()))
    for bucket in (tenant.bucket, other):
        enable_versioning(s3, bucket)
    rules = [{"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": f"arn:aws:s3:::{other}"}}]
    s3.put_bucket_replication(
        Bucket=tenant.bucket, ReplicationConfiguration={"Role": tenant.arn("role/r"), "Rules": rules}
    )
    s3.put_object(**at)
    wait_until(lambda: s3.head_object(**at)["ReplicationStatus"] == "COMPLETED", "the object is replicated", 20)
    console = visit(store, object_view(tenant.bucket, "sent"), tenant.account)
    expect(fact(console, "Replication")).to_have_text("Completed")
    console.open(object_view(other, "sent"))
    expect(fact(console, "Replication")).to_have_text("This is a replica")
