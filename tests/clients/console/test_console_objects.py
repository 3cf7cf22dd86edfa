"""The list of a folder: its order, its search, its states, and its length."""

import re

from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS
from harness.console_list import LISTING, NEXT_PAGE, fake_folder
from harness.console_objects import (
    downloaded,
    enable_versioning,
    fact,
    folder_view,
    names,
    object_view,
    shown,
    store_many,
)
from harness.identity import allow
from harness.oss_clients import oss_bucket
from harness.tiers import fill_bucket, names_in

SCROLL_TO_END = "document.querySelector('main').scrollTo(0, 1e9)"


def list_by_prefix(console, prefix):
    console.click("Go to key")
    console.field("Key").fill(shown(prefix))
    console.field("List names that begin like this").check()
    console.submit("Go")


def test_a_folder_looks_right_empty_and_full(store, tenant, visit):
    s3, bucket = tenant.s3, tenant.bucket
    console = visit(store, folder_view(bucket, "trips/2026/"), tenant.account)
    console.sees("This folder is empty")
    console.examine("objects-empty")
    files = ["Iceland/a.jpg", "Lofoten/a.jpg", "budget.xlsx", "drone.mp4", "harbour.jpg", "itinerary.pdf", "raw/a.dng"]
    files += ["notes from the long walk along the northern coast, second draft.md", "summit.jpg"]
    fill_bucket(s3, bucket, {f"trips/2026/{name}": bytes(5**n) for n, name in enumerate(files, 1)})
    console.click("Refresh")
    console.sees("9 items")
    console.examine("objects-full")
    console.field("Select raw/").check()
    console.field("Select drone.mp4").check()
    expect(console.button("Delete folder")).to_be_hidden()
    console.click("Delete selected")
    console.sees("This cannot be undone")
    console.examine("objects-delete")


def test_folders_and_files_are_listed_in_key_order_and_found_by_prefix_or_key(store, s3, bucket, visit):
    keys = ["Z", "a b+", "a.txt", "a/one", "a/only", "a/two", "a0", "\uff5e/x", "😀"]
    fill_bucket(s3, bucket, dict.fromkeys(keys, b"text"))
    console = visit(store, folder_view(bucket))
    in_order = ["Z", "a b+", "a.txt", "a/", "a0", "\uff5e/", "😀"]

    def folders_first(listed):
        return sorted(listed, key=lambda name: not name.endswith("/"))

    expect(names(console)).to_have_text(folders_first(in_order))
    console.click("a/")
    console.sees("3 items")
    list_by_prefix(console, "a/on")
    expect(names(console)).to_have_text(["one", "only"])
    expect(console.button("Delete folder")).to_have_count(0)
    console.field("Search by name").press_sequentially("n\n")
    expect(names(console)).to_have_text(["one", "only"])
    expect(console.page).to_have_url(re.compile("search=n"))
    expect(console.page.get_by_text("The list has only names")).to_have_count(0)
    console.page.keyboard.type("l\n")
    expect(names(console)).to_have_text(["only"])
    console.page.reload()
    expect(names(console)).to_have_text(["only"])
    for start in ("a/", "a0", "😀"):
        console.click("Go to key")
        console.field("Key").fill(start)
        console.field("Show its place in the list").check()
        console.submit("Go")
        expect(names(console)).to_have_text(folders_first(in_order[in_order.index(start) :]))
    console.click(bucket)
    expect(names(console)).to_have_text(folders_first(in_order))
    assert downloaded(console, "Download a.txt") == ("a.txt", b"text")


def test_awkward_keys_are_searched_opened_and_deleted(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {key: f"body {n}".encode() for n, key in enumerate(AWKWARD_TEXTS)})
    console = visit(store, folder_view(bucket))
    for n, key in enumerate(AWKWARD_TEXTS):
        list_by_prefix(console, key)
        expect(names(console).last).to_have_text(shown(key).split("/")[-1])
        console.click("Go to key")
        console.field("Key").fill(shown(key))
        console.submit("Go")
        console.sees(f"body {n}")
        expect(fact(console, "Key")).to_have_text(shown(key))
        assert downloaded(console, "Download")[1] == f"body {n}".encode()
        console.click(bucket)
    console.field("Select all loaded items").check()
    console.page.keyboard.press("Delete")
    console.submit("Delete")
    console.sees("This bucket is empty")
    assert names_in(s3, bucket) == []


def test_a_symlink_is_deleted_in_the_list_and_its_target_stays(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"target": b"text"})
    oss_bucket(store, bucket).put_symlink("target", "links/link")
    console = visit(store, folder_view(bucket, "links/"))
    expect(names(console)).to_have_text(["link"])
    console.field("Select all loaded items").check()
    console.page.keyboard.press("Delete")
    console.submit("Delete")
    expect(names(console)).to_have_count(0)
    assert names_in(s3, bucket) == ["target"]


def test_a_new_folder_may_have_any_name_that_s3_allows(store, s3, bucket, visit):
    console = visit(store, folder_view(bucket))
    for name in AWKWARD_TEXTS:
        console.click("New folder")
        console.field("Name").fill(shown(name[:1023]))
        console.submit("Create")
        console.sees("Delete folder")
        console.click(bucket)
        console.sees("Empty bucket")
    console.click("New folder")
    for name, message in {"..": "out of its bucket", "w" * 1024: "1,024 bytes", "a/../b": "already exists"}.items():
        console.field("Name").fill(name)
        console.click("Create")
        console.sees(message)
    assert names_in(s3, bucket) == sorted(f"{name[:1023]}/" for name in AWKWARD_TEXTS)


def test_a_user_with_one_prefix_opens_it_without_any_error(store, tenant, visit):
    enable_versioning(tenant.s3, tenant.bucket)
    fill_bucket(tenant.s3, tenant.bucket, {"home/ann/note": b"dear diary"})
    listing = allow("s3:ListBucket", Condition={"StringLike": {"s3:prefix": "home/ann/*"}})
    ann = tenant.user("ann", listing, allow("s3:GetObject", f"arn:aws:s3:::{tenant.bucket}/home/ann/*"))
    console = visit(store, folder_view(tenant.bucket), ann)
    alerts = console.page.get_by_role("alert")
    expect(names(console)).to_have_text(["note"])
    expect(alerts).to_have_count(0)
    console.click("note")
    for text in ("dear diary", "You may not read the tags"):
        console.sees(text)
    for title in ("Versions", "Lock"):
        expect(console.card(title)).to_be_hidden()
    expect(alerts).to_have_count(0)
    for view, message in {
        object_view(tenant.bucket, "file"): "AccessDenied",
        folder_view(tenant.bucket, "home/ann/x"): "Nothing found",
        folder_view("no-such-bucket"): "NoSuchBucket",
        "objects": "must name a bucket.",
        "object?bucket=b": "must name a bucket and a key.",
    }.items():
        console.open(view)
        console.sees(message)


def test_a_list_that_a_proxy_has_refused_is_tried_again_on_request(store, s3, bucket, visit):
    store_many(s3, bucket, (f"{n:04}" for n in range(700)))
    console = visit(store)
    for request in (LISTING, NEXT_PAGE):
        console.page.route(request, lambda route: route.fulfill(status=400), times=1)
    console.open(folder_view(bucket))
    console.click("Try again")
    console.sees("500 items so far")
    console.page.evaluate(SCROLL_TO_END)
    console.click("Try again")
    console.sees("700 items")
    expect(console.page.get_by_role("alert")).to_have_count(0)


def test_a_long_list_survives_an_outage_and_keeps_its_place_during_uploads(store, s3, bucket, visit):
    store_many(s3, bucket, (f"{n:04}" for n in range(700)))
    console = visit(store)
    page = console.page
    page.route(NEXT_PAGE, lambda route: route.abort())
    console.open(folder_view(bucket))
    console.sees("500 items so far")
    page.evaluate(SCROLL_TO_END)
    expect(page.get_by_role("alert")).to_contain_text("The gateway does not answer")
    page.unroute(NEXT_PAGE)
    expect(page.get_by_role("table")).to_have_attribute("aria-rowcount", "701")
    expect(page.get_by_role("alert")).to_have_count(0)
    console.link("0499").focus()
    for key in ("ArrowDown", "ArrowDown", "PageDown", "PageUp", "ArrowUp"):
        page.keyboard.press(key)
    expect(console.link("0500")).to_be_focused()
    before = console.link("0500").bounding_box()
    page.locator("input[type=file][multiple]").set_input_files({"name": "0100b", "mimeType": "a/b", "buffer": b"new"})
    console.sees("701 items")
    expect(console.link("0500")).to_be_focused()
    assert console.link("0500").bounding_box() == before
    page.evaluate(SCROLL_TO_END)
    expect(console.link("0699")).to_be_in_viewport()
    expect(console.link("0500")).to_be_focused()
    assert page.get_by_role("row").count() < 300


def test_a_huge_folder_can_be_walked_through_and_back(store, bucket, visit):
    console = visit(store)
    page = console.page
    fake_folder(page, [f"{n:06}" for n in range(110_000)], 25_000)
    console.open(folder_view(bucket))
    for length in range(25_000, 100_001, 25_000):
        console.sees(f"These are the first {length:,} items")
        expect(console.button("Stop")).to_be_hidden()
        names(console).last.press("End")
        expect(console.link(f"{length - 1:06}")).to_be_in_viewport()
    expect(console.link("099999")).to_be_focused()
    assert page.get_by_role("row").count() < 300
    assert page.evaluate("document.querySelector('main').scrollHeight") < 4_100_000
    page.evaluate("document.querySelector('main').scrollBy(0, -30_000 * document.querySelector('.entry').offsetHeight)")
    expect(console.link("069995")).to_be_in_viewport()
    console.link("069995").press("Home")
    expect(console.link("000000")).to_be_focused()
    expect(console.link("000000")).to_be_in_viewport()
    console.click("Show the next part")
    expect(names(console).nth(1)).to_have_text("100000")
