"""The list as a file browser: sorting, searching, selecting, and going back."""

import re

from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS, SIZES
from harness.console_list import NEXT_PAGE, Gate, fake_folder
from harness.console_objects import enable_versioning, folder_view, names, object_view, shown, store_many
from harness.identity import allow
from harness.tiers import fill_bucket, names_in
from harness.waiting import wait_until

NEIGHBOURS = """async ([bucket, key]) =>
    Object.values(await (await import("./web/pages/objects/neighbours.js")).neighboursOf(bucket, key))"""


def search(console, text):
    console.page.get_by_role("searchbox").fill(text)
    console.page.keyboard.press("Enter")


def ticked(console):
    return console.page.get_by_role("row").filter(has=console.page.locator(":checked")).get_by_role("link")


def neighbours(console, bucket, key):
    return console.page.evaluate(NEIGHBOURS, [bucket, key])


def test_columns_sort_with_folders_first_and_the_order_stands_in_the_url(store, s3, bucket, visit):
    fill_bucket(s3, bucket, {"a": b"22", "b/x": b"", "c": b"333", "d/x": b"", "d/y": b"1", "e": b"1"})

    def is_rewritten_last():
        s3.put_object(Bucket=bucket, Key="e", Body=b"1")
        times = {one["Key"]: one["LastModified"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]}
        return times["e"] > max(times["a"], times["c"])

    wait_until(is_rewritten_last, "one object is the newest")
    console = visit(store, folder_view(bucket))
    sorted_column = console.page.locator("[aria-sort]")
    expect(names(console)).to_have_text(["b/", "d/", "a", "c", "e"])
    console.click("Modified")
    expect(names(console).nth(2)).to_have_text("e")
    for title, direction, order in [
        ("Name", "ascending", "b/ d/ a c e"),
        ("Name", "descending", "d/ b/ e c a"),
        ("Size", "descending", "b/ d/ c a e"),
        ("Size", "ascending", "b/ d/ e a c"),
        ("Size", "descending", "b/ d/ c a e"),
    ]:
        console.button(title).press("Enter")
        expect(names(console)).to_have_text(order.split())
        expect(sorted_column).to_have_text(title)
        expect(sorted_column).to_have_attribute("aria-sort", direction)
        expect(console.button(title)).to_be_focused()
    console.page.reload()
    expect(names(console)).to_have_text(["b/", "d/", "c", "a", "e"])
    assert neighbours(console, bucket, "a") == ["c", "e"]
    s3.delete_object(Bucket=bucket, Key="a")
    assert neighbours(console, bucket, "c") == [None, "e"]
    console.click("d/")
    expect(names(console)).to_have_text(["y", "x"])
    expect(console.page).to_have_url(re.compile("sort=-size"))


def test_a_search_finds_any_part_of_a_name_in_any_case_through_subfolders(store, s3, bucket, visit):
    keys = ["summit.jpg", "trips/2026/At the SUMMIT.png", "trips/2026/cafe\u0301.txt", "trips/summits/", "tripod"]
    fill_bucket(s3, bucket, dict.fromkeys([*keys, "trips/summits/k2", "trips/summits/summit", *AWKWARD_TEXTS], b""))
    console = visit(store, folder_view(bucket))
    search(console, "Summit")
    found = ["trips/summits/", "summit.jpg", "trips/2026/At the SUMMIT.png", "trips/summits/summit"]
    expect(names(console)).to_have_text(found)
    console.page.reload()
    expect(names(console)).to_have_text(found)
    expect(console.button("Empty bucket")).to_have_count(0)
    console.examine("objects-search")
    for text, name in {"CAFÉ": keys[2], "26/at": keys[1], **{key[-9:]: key for key in AWKWARD_TEXTS}}.items():
        search(console, shown(text))
        expect(console.link(shown(name))).to_be_visible()
    console.examine("objects-search-awkward")
    search(console, AWKWARD_TEXTS[0] + "!")
    console.sees(f"No name in this folder or its subfolders contains “{AWKWARD_TEXTS[0]}!”")

    console.open(folder_view(bucket, "trips/", search="summit"))
    console.sees("3 matches")
    console.field("Select all loaded items").check()
    console.page.keyboard.press("Delete")
    console.sees("Delete 2 items?")
    console.submit("Delete")
    console.sees("Nothing found")
    assert names_in(s3, bucket) == sorted([keys[0], keys[2], keys[4], *AWKWARD_TEXTS])
    console.page.get_by_role("searchbox").clear()
    expect(names(console)).to_have_text(["2026/"])


def test_a_search_among_versions_finds_deleted_objects(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    for body in (b"draft", b"final!"):
        fill_bucket(s3, bucket, {"a/plan": body, "b": body})
    marker = s3.delete_object(Bucket=bucket, Key="a/plan")["VersionId"]
    console = visit(store, folder_view(bucket, versions=1, search="LAN", sort="-name"))
    rows = console.page.get_by_role("rowgroup").get_by_role("row")
    expect(rows).to_contain_text(["Deleted", "6 B", "5 B"])
    console.open(folder_view(bucket, versions=1, search="LAN", after=marker, **{"from": "a/plan"}))
    expect(rows).to_have_count(2)
    expect(rows).to_contain_text(["6 B", "5 B"])


def test_an_unfinished_list_says_so_and_can_be_stopped(store, s3, bucket, visit):
    store_many(s3, bucket, [*(f"{n:04}" for n in range(600)), "last/needle"])
    console = visit(store)
    assert neighbours(console, bucket, "0590") == ["0589", "0591"]
    assert neighbours(console, bucket, "0500") == ["0499", "0501"]
    assert neighbours(console, bucket, "0599") == ["0598", None]
    gate = Gate(console.page, NEXT_PAGE)
    console.open(folder_view(bucket))
    expect(names(console).first).to_have_text("0000")
    console.sees("These are the first 500 items by name, so more folders may follow")
    console.click("Size")
    console.sees("Read 500 of at most 100,000 items. The order is not final yet.")
    console.click("Stop")
    console.sees("The order covers only the first 500 items by name")
    search(console, "needle")
    console.sees("Searched 500 keys")
    expect(console.page.get_by_role("progressbar", name="Keys read")).to_be_visible()
    console.examine("objects-searching")
    console.click("Stop")
    console.sees("No match among the first 500 keys by name. The folder has more.")
    expect(console.page.get_by_text("Nothing found")).to_be_hidden()
    console.examine("objects-search-stopped")
    gate.open()
    console.click("Continue")
    expect(names(console)).to_have_text(["last/needle"])
    expect(console.page.get_by_text("The folder has more")).to_be_hidden()
    search(console, "")
    expect(names(console).first).to_have_text("last/")


def test_sort_and_search_say_when_a_folder_is_above_their_limit(store, bucket, visit):
    console = visit(store)
    fake_folder(console.page, [f"{n:06}" for n in range(100_010)], 50_000)
    console.open(folder_view(bucket, sort="-size"))
    console.sees(
        "The folder has more than the 100,000 items that a list holds. The order covers only the first 100,000"
    )
    expect(names(console).first).to_have_text("099999")
    console.click("Show the next part")
    console.sees("The list begins at 099999")
    expect(names(console)).to_have_text([f"{n:06}" for n in range(100_009, 99_998, -1)])
    search(console, "100005")
    console.sees("No match among the first 100,000 keys by name")
    console.click("Continue")
    expect(names(console)).to_have_text(["100005"])


def test_going_back_keeps_the_place(store, s3, bucket, visit):
    store_many(s3, bucket, (f"{n:03}" for n in range(320)))
    console = visit(store, folder_view(bucket))
    console.link("000").press("End")
    expect(console.link("319")).to_be_focused()
    before = console.link("319").bounding_box()
    console.page.keyboard.press("Enter")
    console.sees("Details")
    console.page.go_back()
    expect(console.link("319")).to_be_focused()
    assert console.link("319").bounding_box() == before

    console.click("318")
    console.click("Delete")
    console.submit("Delete")
    expect(console.link("319")).to_be_focused()
    expect(console.link("319")).to_be_in_viewport()
    expect(console.link("318")).to_have_count(0)
    console.open(object_view(bucket, "100"))
    console.click(bucket)
    expect(console.link("100")).to_be_focused()
    expect(console.link("100")).to_be_in_viewport()


def test_going_back_to_results_shows_no_object_that_has_gone(store, s3, bucket, visit):
    store_many(s3, bucket, [*(f"a/{n:04}" for n in range(500)), "b/hit-1", "b/hit-2", "c/hit-3", "hits/x"])
    console = visit(store, folder_view(bucket, search="hit"))
    expect(names(console)).to_have_text(["hits/", "b/hit-1", "b/hit-2", "c/hit-3"])
    console.click("b/hit-2")
    console.sees("Details")
    s3.copy_object(Bucket=bucket, Key="d/hit-4", CopySource=f"{bucket}/b/hit-1")
    for key in ("b/hit-1", "hits/x"):
        s3.delete_object(Bucket=bucket, Key=key)
    rest, checks = Gate(console.page, NEXT_PAGE), Gate(console.page, re.compile("start-after"))
    console.page.go_back()
    console.sees("Searched 500 keys")
    expect(names(console)).to_have_count(0)
    checks.open()
    expect(names(console)).to_have_text(["b/hit-2", "c/hit-3"])
    expect(console.link("b/hit-2")).to_be_focused()
    rest.open()
    expect(names(console)).to_have_text(["b/hit-2", "c/hit-3", "d/hit-4"])


def test_shift_and_the_keyboard_select_ranges(store, s3, bucket, visit):
    store_many(s3, bucket, ["dir/x", *(f"{n:03}" for n in range(200))])
    console = visit(store, folder_view(bucket))
    keyboard = console.page.keyboard
    console.field("Select 001").click()
    console.field("Select 004").click(modifiers=["Shift"])
    expect(ticked(console)).to_have_text(["001", "002", "003", "004"])
    console.link("dir/").click(modifiers=["Shift"])
    expect(ticked(console)).to_have_text(["dir/", "000", "001"])
    expect(console.page.locator("[data-drop-prefix='dir/']")).to_contain_text("dir/")
    keyboard.press("Escape")
    expect(console.button("Delete selected")).to_be_hidden()
    keyboard.press("Control+a")
    console.sees("201 selected")
    console.field("Select 000").click()
    console.field("Select 002").click(modifiers=["Shift"])
    console.sees("198 selected")
    keyboard.press("Escape")

    console.link("001").press("Space")
    for key in ("ArrowDown", "ArrowDown", "Shift+ArrowDown", "Shift+ArrowDown", "Shift+ArrowUp"):
        keyboard.press(key)
    expect(ticked(console)).to_have_text(["001", "003", "004"])
    keyboard.press("Shift+End")
    console.sees("198 selected")
    s3.delete_object(Bucket=bucket, Key="100")
    console.click("Refresh")
    console.sees("197 selected")
    console.link("199").press("Delete")
    console.submit("Delete")
    expect(names(console)).to_have_text(["dir/", "000", "002"])
    assert names_in(s3, bucket) == ["000", "002", "dir/x"]


def test_a_phone_shows_files_at_once_and_long_names_with_their_extension(store, s3, bucket, visit):
    long = "notes from the long walk along the northern coast, second draft.md"
    fill_bucket(s3, bucket, dict.fromkeys([f"trips/{name}" for name in (long, "o", "p", "q", "r")], b"text"))
    console = visit(store, folder_view(bucket, "trips/"))
    console.page.set_viewport_size(SIZES["narrow"])
    expect(console.link("r")).to_be_in_viewport(ratio=1)
    assert console.link(long).bounding_box()["y"] < SIZES["narrow"]["height"] / 2
    expect(console.button("Upload files")).to_be_in_viewport()
    end = """(link) => {
        const range = new Range(), texts = document.createTreeWalker(link, NodeFilter.SHOW_TEXT);
        while (texts.nextNode()) range.selectNode(texts.currentNode);
        return range.getBoundingClientRect().right - link.getBoundingClientRect().right;
    }"""
    assert console.link(long).evaluate(end) < 1
    expect(console.button("New folder")).to_be_hidden()
    console.click("More")
    for name in ("Upload folder", "New folder", "Go to key"):
        expect(console.button(name)).to_be_in_viewport()
    console.examine("objects-more")


def test_a_reader_meets_no_control_that_would_be_denied(store, tenant, visit):
    fill_bucket(tenant.s3, tenant.bucket, {"docs/a": b"text"})
    console = visit(store, who=tenant.user("ann", allow(["s3:ListBucket", "s3:GetObject"])))
    console.open(folder_view(tenant.bucket, "docs/"))
    for name in ("Download ZIP", "Download a", "Share a"):
        expect(console.button(name)).to_be_visible()
    for name in ("New folder", "Rename folder", "Copy folder", "Delete folder"):
        expect(console.button(name)).to_be_hidden()
    expect(console.field("Show versions and deleted objects")).to_be_hidden()
