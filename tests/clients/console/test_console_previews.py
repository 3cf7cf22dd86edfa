"""Previews show media and text, and no stored content runs in the console's origin."""

import io
import re
import wave
import zlib

from playwright.sync_api import expect

from harness.console_objects import (
    downloaded,
    fact,
    object_view,
    png,
)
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
PDF = b"""%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Kids[3 0 R]/Count 1>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 600 600]/Contents 4 0 R>> endobj
4 0 obj <</Length 25>> stream
1 0 0 rg 0 0 600 600 re f
endstream endobj
trailer <</Root 1 0 R>>
%%EOF"""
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


def show(console, s3, bucket, key, **stored):
    s3.put_object(Bucket=bucket, Key=key, **stored)
    console.open(object_view(bucket, key))
    expect(fact(console, "Key")).to_have_text(key)
    return console.card("Preview")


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


def test_a_pdf_opens_in_its_own_tab(store, s3, bucket, visit):
    console = visit(store)
    show(console, s3, bucket, "paper.pdf", Body=PDF, ContentType="application/pdf")
    with console.context.expect_page() as opened:
        console.click("Open PDF")
    tab = opened.value

    def is_red_in_the_middle():
        pixel = tab.screenshot(clip={"x": 800, "y": 400, "width": 1, "height": 1}, caret="initial")
        chunks = re.finditer(b"(....)IDAT", pixel, re.DOTALL)
        row = zlib.decompress(b"".join(pixel[chunk.end() :][: int.from_bytes(chunk[1])] for chunk in chunks))
        return row[1:4] == bytes((255, 0, 0))

    wait_until(is_red_in_the_middle, "Chromium's viewer has drawn the red page", 15)


def test_no_hostile_object_runs_in_a_preview_or_at_its_links(store, s3, bucket, visit):
    console, said = visit(store), []
    console.context.on("console", lambda message: said.append(message.text))
    tab = console.context.new_page()
    for key, (kind, body) in (DOWNLOADED | OPENED).items():
        preview = show(console, s3, bucket, key, Body=body.encode(), ContentType=kind, ContentDisposition="inline")
        expect(preview).to_contain_text("Open PDF" if kind == "application/pdf" else body)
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
