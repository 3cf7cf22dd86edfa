"""The grid of a folder, and its thumbnails."""

import re

from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS
from harness.console_list import Gate, query_of
from harness.console_objects import enable_versioning, folder_view, names, png
from harness.identity import allow, deny
from harness.tiers import fill_bucket

THUMBNAIL = re.compile("x-oss-process")
CORNER_COLOUR = """(canvas) => {
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d");
    copy.drawImage(canvas, 0, 0);
    return [...copy.getImageData(5, canvas.height - 5, 1, 1).data];
}"""


def tile(console, name):
    return console.page.get_by_role("row").filter(has=console.page.get_by_role("link", name=name, exact=True))


def note_thumbnails(console):
    """Returns a list that gets the key of each request for a thumbnail."""
    keys = []
    console.page.on("request", lambda one: THUMBNAIL.search(one.url) and keys.append(query_of(one.url)["key"]))
    return keys


def test_the_grid_shows_what_the_server_can_make_and_icons_for_the_rest(store, tenant, visit):
    picture = png(640, 400)
    # The header claims 60,000 pixels a side.
    giant = picture[:16] + (60_000).to_bytes(4) * 2 + picture[24:]
    files = {"hill.png": picture, "tall.PNG": png(90, 400), "broken.jpg": picture[:300], "giant.png": giant}
    files |= {"secret.png": picture, "heavy.jpg": bytes(21 << 20), "raw/a.png": picture}
    others = ["a.csv", "a.mp3", "a.mp4", "a.pdf", "a.txt", "a.zip"]
    awkward = {f"{text[:200].replace('/', '')}.png": png(20, 20) for text in AWKWARD_TEXTS}
    fill_bucket(tenant.s3, tenant.bucket, files | dict.fromkeys(others, b"text") | awkward)
    ann = tenant.user("ann", allow("s3:*"), deny("s3:GetObject", f"{tenant.objects}secret.png"))
    console = visit(store, folder_view(tenant.bucket), ann)
    asked = note_thumbnails(console)
    icons = {tile(console, name).locator("path").first.get_attribute("d") for name in [*others, "hill.png", "file"]}
    assert (len(icons), asked) == (8, [])

    console.page.set_viewport_size({"width": 1360, "height": 1400})
    console.click("Grid")
    expect(console.page.locator("canvas")).to_have_count(2 + len(awkward))
    thumbnail = tile(console, "hill.png").locator("canvas")
    expect(thumbnail).to_have_js_property("width", 320)
    colour = thumbnail.evaluate(CORNER_COLOUR)
    assert all(abs(got - hill) < 12 for got, hill in zip(colour, (30, 70, 66, 255), strict=True)), colour
    assert sorted(asked) == sorted({*files, *awkward} - {"heavy.jpg", "raw/a.png"})
    for name in ("broken.jpg", "giant.png", "secret.png", "heavy.jpg"):
        expect(tile(console, name).locator("svg")).to_be_visible()
    expect(console.page.get_by_role("alert")).to_have_count(0)
    console.field("Select hill.png").check()
    console.examine("objects-grid")

    console.page.reload()
    expect(console.button("Grid")).to_have_attribute("aria-pressed", "true")
    names(console).first.press("ArrowRight")
    expect(names(console).nth(1)).to_be_focused()
    console.page.keyboard.press("ArrowDown")
    above, below = names(console).nth(1).bounding_box(), console.page.locator(":focus").bounding_box()
    assert (below["x"], below["y"] > above["y"]) == (above["x"], True)
    tile(console, "hill.png").click()
    expect(console.page).to_have_url(re.compile("key=hill.png"))


def test_only_visible_tiles_ask_for_a_thumbnail_and_few_at_once_also_after_a_503(store, s3, bucket, visit):
    fill_bucket(s3, bucket, dict.fromkeys((f"{n:03}.png" for n in range(90)), png(8, 8)))
    console = visit(store)
    page, asked = console.page, note_thumbnails(console)
    gate = Gate(page, THUMBNAIL)
    with page.expect_request(re.compile("key=002.png")):
        console.open(folder_view(bucket, view="grid"))
    console.sees("90 items")
    assert len(asked) == 3
    busy = {"status": 503, "headers": {"x-amz-request-id": "1"}, "body": "<Error><Code>SlowDown</Code></Error>"}
    gate.held.pop(0).fulfill(**busy)
    gate.open()
    for name in ("000.png", "011.png"):
        expect(tile(console, name).locator("canvas")).to_be_visible()
    console.link("000.png").press("End")
    expect(tile(console, "089.png").locator("canvas")).to_be_visible()
    assert (asked.count("000.png"), asked.count("030.png"), asked.count("050.png")) == (2, 0, 0)

    console.click("089.png")
    console.sees("Details")
    page.go_back()
    expect(tile(console, "089.png").locator("canvas")).to_be_in_viewport()
    assert asked.count("089.png") == 1


def test_each_version_has_its_own_thumbnail(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    for width in (30, 40):
        fill_bucket(s3, bucket, {"hill.png": png(width, 20)})
    console = visit(store, folder_view(bucket, view="grid", versions=1))
    expect(console.page.locator("canvas")).to_have_count(2)
    assert console.page.locator("canvas").evaluate_all("all => all.map((one) => one.width)") == [40, 30]
    console.examine("objects-grid-versions")
