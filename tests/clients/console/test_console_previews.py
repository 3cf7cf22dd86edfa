"""Previews show media and text, and no stored content runs in the console's origin."""

import io
import re
import wave

from playwright.sync_api import expect

from harness.console_objects import (
    downloaded,
    fact,
    folder_view,
    png,
)
from harness.console_previews import is_red, red_pdf, show
from harness.waiting import wait_until

SCRIPT = "console.log('has run'); localStorage.ran = 1"
HTML = f"<html><script>{SCRIPT}</script></html>"
SVG = f'<svg xmlns="http://www.w3.org/2000/svg"><script>{SCRIPT}</script></svg>'
DOWNLOADED = {
    "page.html": ("text/html", HTML),
    "drawing.svg": ("image/svg+xml", SVG),
    "feed.xml": ("text/xml", f'<script xmlns="http://www.w3.org/1999/xhtml">{SCRIPT}</script>'),
    "code.js": ("text/javascript", SCRIPT),
    "readme.md": ("text/markdown", f"# Title {HTML}"),
    "two.png": ("image/png, text/html", HTML),
}
OPENED = {"false.png": ("image/png", SVG), "false.mp4": ("video/mp4", HTML), "false.pdf": ("application/pdf", HTML)}
MAKE_LINKS = """async (asked) => {
    const { link } = await import("./web/api/services.js");
    return [(await link("object", asked)).url, (await link("share", { ...asked, seconds: 600 })).url];
}"""
RECORD_VIDEO = """async () => {
    const pen = document.createElement("canvas").getContext("2d");
    const recorder = new MediaRecorder(pen.canvas.captureStream(), { mimeType: "video/webm" });
    const [pieces, painter] = [[], setInterval(() => pen.fillRect(pieces.length, 0, 9, 9), 20)];
    recorder.ondataavailable = ({ data }) => data.size && pieces.push(data) > 3 && recorder.stop();
    recorder.start(50);
    await new Promise((resolve) => { recorder.onstop = resolve });
    clearInterval(painter);
    return [...new Uint8Array(await new Blob(pieces).arrayBuffer())];
}"""


def second_of_silence():
    with wave.open(file := io.BytesIO(), "wb") as sound:
        sound.setparams((1, 2, 8_000, 0, "NONE", ""))
        sound.writeframes(bytes(16_000))
    return file.getvalue()


def test_media_are_shown_by_their_type_or_their_extension(store, s3, bucket, visit):
    console = visit(store)
    for kind, body, measure in [
        ("image/png", png(30, 20), ("naturalWidth", 30)),
        ("audio/wav", second_of_silence(), ("duration", 1)),
        ("video/webm", bytes(console.page.evaluate(RECORD_VIDEO)), ("videoWidth", 300)),
    ]:
        for key, stored_type in {kind: kind, kind.replace("/", "."): "binary/octet-stream"}.items():
            preview = show(console, s3, bucket, key, Body=body, ContentType=stored_type)
            expect(preview.locator("img, audio, video")).to_have_js_property(*measure)
    for key, body, words in [
        ("bad.png", b"\0", "cannot show"),
        ("data", b"\0", "another program"),
        ("nil", b"", "empty"),
    ]:
        expect(show(console, s3, bucket, key, Body=body)).to_contain_text(words)
    assert downloaded(console, "Download") == ("nil", b"")


def test_only_the_first_mib_of_a_text_is_shown(store, s3, bucket, visit):
    first = ("word " * 12 + "end\n") * 16_384
    preview = show(visit(store), s3, bucket, "log", Body=f"{first[:-1]}über".encode())
    expect(preview.locator(".hint")).to_contain_text("first MiB")
    assert preview.locator("pre").text_content() == first[:-1]


def test_arrows_and_buttons_walk_through_a_folder_and_back_returns_to_the_list(store, s3, bucket, visit):
    bodies = {"a.png": png(30, 20), "b.wav": second_of_silence(), "c.csv": b"n\n1\n", "d.pdf": red_pdf(), "e": b"end"}
    for name, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=f"trip/{name}", Body=body)
    console = visit(store, folder_view(bucket, "trip/"))
    page, listed = console.page, console.page.url

    def arrives(name):
        expect(fact(console, "Key")).to_have_text(f"trip/{name}")

    def stays_despite_an_arrow():
        before = page.url
        page.keyboard.press("ArrowRight")
        assert page.evaluate("new Promise(requestAnimationFrame).then(() => location.href)") == before

    console.click("a.png")
    arrives("a.png")
    expect(console.button("Previous object")).to_be_disabled()
    page.keyboard.press("ArrowRight")
    arrives("b.wav")
    page.locator("audio").focus()
    stays_despite_an_arrow()
    console.click("Next object")
    arrives("c.csv")
    expect(console.button("Next object")).to_be_focused()
    console.field("Query").focus()
    stays_despite_an_arrow()
    console.click("Share")
    console.button("Copy link").focus()
    stays_despite_an_arrow()
    console.submit("Close")
    page.keyboard.press("ArrowRight")
    arrives("d.pdf")
    middle_of_red_pdf(console)
    page.keyboard.press("ArrowRight")
    arrives("e")
    expect(console.button("Next object")).to_be_disabled()
    page.keyboard.press("ArrowLeft")
    arrives("d.pdf")
    page.evaluate("history.back()")
    expect(page).to_have_url(listed)


def middle_of_red_pdf(console):
    console.click("Show PDF")
    box = console.card("Preview").locator("iframe").bounding_box()
    middle = (box["x"] + box["width"] / 2, box["y"] + 250)
    wait_until(lambda: is_red(console.page, *middle), "Chromium's viewer has drawn the red page", 30)
    return middle


def test_a_pdf_shows_in_the_page_and_in_its_own_tab_whatever_its_type(store, s3, bucket, visit):
    console = visit(store)
    show(console, s3, bucket, "paper", Body=red_pdf(), ContentType="text/html")
    middle_of_red_pdf(console)
    with console.context.expect_page() as opened:
        console.click("Open PDF")
    wait_until(lambda: is_red(opened.value, 800, 400), "the tab shows the red page", 30)
    opened.value.close()
    console.examine("object-pdf")


def test_a_pdf_waits_for_a_click_and_its_link_asks_before_it_replaces_the_console(store, s3, bucket, visit):
    console, asked = visit(store), []
    page = console.page
    page.on("dialog", lambda dialog: (asked.append(dialog.type), dialog.dismiss()))
    s3.put_object(Bucket=bucket, Key="elsewhere", Body=b"text", ContentType="text/plain")
    elsewhere = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "elsewhere"})
    preview = show(console, s3, bucket, "asks.pdf", Body=red_pdf("app.alert('Hello')", elsewhere))
    expect(preview).to_contain_text("Never type a secret key")
    assert (page.locator("iframe").count(), asked) == (0, [])
    console.examine("object-pdf-offer")
    address, middle = page.url, middle_of_red_pdf(console)
    wait_until(lambda: page.title() and asked, "the script has run in the viewer")
    page.mouse.click(*middle)
    wait_until(lambda: page.title() and len(asked) == 2, "the browser has asked")
    assert (asked, page.url) == (["alert", "beforeunload"], address)
    show(console, s3, bucket, "plain", Body=b"text")
    page.reload()
    assert len(asked) == 2


def test_nothing_in_the_frame_of_a_pdf_runs_in_the_console_or_frames_it(store, s3, bucket, visit):
    console, said, asked = visit(store), [], []
    page = console.page
    console.context.on("console", lambda message: said.append(message.text))
    page.on("dialog", lambda dialog: (asked.append(dialog.message), dialog.dismiss()))
    script = "app.alert([typeof localStorage, typeof document, typeof fetch].join())"
    show(console, s3, bucket, "script.pdf", Body=red_pdf(script, f"javascript:{SCRIPT}"))
    page.mouse.click(*middle_of_red_pdf(console))
    wait_until(lambda: page.title() and asked, "the script has run in the viewer")
    assert asked == ["undefined,undefined,undefined"]

    def holds_only_the_viewer():
        console.click("Show PDF")
        frame = page.locator("iframe")
        wait_until(lambda: frame.evaluate("(one) => one.contentDocument.URL != 'about:blank'"), "the frame has loaded")
        found = frame.evaluate("({contentDocument: inner}) => [inner.contentType, inner.scripts.length]")
        assert found == ["application/pdf", 0]

    for kind, body in {"text/html": HTML, "image/svg+xml": SVG}.items():
        show(console, s3, bucket, f"{kind}/both.pdf", Body=f"%PDF-1.4\n{body}", ContentType=kind)
        holds_only_the_viewer()

        def replace_first(route, _request, kind=kind, body=body):
            s3.put_object(Bucket=bucket, Key=f"{kind}/swapped.pdf", Body=body, ContentType=kind)
            route.continue_()

        page.route(re.compile(r"api/object\?"), replace_first, times=1)
        show(console, s3, bucket, f"{kind}/swapped.pdf", Body=red_pdf(), ContentType="application/pdf")
        holds_only_the_viewer()
        assert s3.get_object(Bucket=bucket, Key=f"{kind}/swapped.pdf")["Body"].read() == body.encode()
    assert "has run" not in said and page.evaluate("localStorage.ran") is None
    # The viewer refuses the link to a script with an error of its own.
    console.errors[:] = [error for error in console.errors if "at PdfNavigator" not in error]

    # A page on the S3 port gets the cookie sent. Even with the ticket, it can frame neither the PDF nor the console.
    tab = console.context.new_page()
    for url in (page.locator("iframe").get_attribute("src"), console.url):
        s3.put_object(Bucket=bucket, Key="framer", Body=f'<iframe src="{url}"></iframe>', ContentType="text/html")
        with tab.expect_console_message(lambda message: "frame-ancestors" in message.text):
            tab.goto(s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "framer"}))


def test_no_hostile_object_runs_in_a_preview_or_at_its_links(store, s3, bucket, visit):
    console, said = visit(store), []
    console.context.on("console", lambda message: said.append(message.text))
    tab = console.context.new_page()
    for key, (kind, body) in (DOWNLOADED | OPENED).items():
        preview = show(console, s3, bucket, key, Body=body.encode(), ContentType=kind, ContentDisposition="inline")
        expect(preview).to_contain_text(body)
        own, shared = console.page.evaluate(MAKE_LINKS, {"bucket": bucket, "key": key})
        for url in (own, shared):
            if key in DOWNLOADED or (url == shared and kind != "image/png"):
                tab.goto(f"{console.url}oidc-callback")
                with tab.expect_download():
                    tab.evaluate("url => { location = url }", url)
            else:
                tab.goto(url)
                assert tab.evaluate("[document.contentType, document.scripts.length]") == [kind, 0]
                # Chromium drops the sandbox for its own page around a PDF. The stored bytes go only to its viewer.
                assert tab.evaluate("origin") == "null" or kind == "application/pdf"
    assert "has run" not in said
    assert console.page.evaluate("localStorage.ran") is None
    # The same page does run on the port of S3, so this test would have noticed.
    tab.goto(s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "page.html"}))
    assert "has run" in said
