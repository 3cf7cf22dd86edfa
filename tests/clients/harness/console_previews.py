"""Objects for the tests of the console's previews."""

import re
import zlib

from botocore.client import BaseClient
from playwright.sync_api import Locator, Page, expect

from .console import Console
from .console_objects import fact, object_view


def show(console: Console, s3: BaseClient, bucket: str, key: str, **stored: object) -> Locator:
    """Stores an object, opens its page, and returns its preview."""
    s3.put_object(Bucket=bucket, Key=key, **stored)
    console.open(object_view(bucket, key))
    expect(fact(console, "Key")).to_have_text(key)
    return console.card("Preview")


def red_pdf(script: str = "", link: str = "") -> bytes:
    """Returns one red page. It runs `script` when it opens, and a click on it follows `link`."""
    action = script and f"/OpenAction<</S/JavaScript/JS<{script.encode().hex()}>>>"
    annotation = link and f"/Annots[<</Subtype/Link/Rect[0 0 600 600]/A<</S/URI/URI<{link.encode().hex()}>>>>>]"
    return f"""%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R{action}>> endobj
2 0 obj <</Type/Pages/Kids[3 0 R]/Count 1>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 600 600]/Contents 4 0 R{annotation}>> endobj
4 0 obj <</Length 25>> stream
1 0 0 rg 0 0 600 600 re f
endstream endobj
trailer <</Root 1 0 R>>
%%EOF""".encode()


def is_red(tab: Page, x: float, y: float) -> bool:
    pixel = tab.screenshot(clip={"x": x, "y": y, "width": 1, "height": 1}, caret="initial")
    chunks = re.finditer(b"(....)IDAT", pixel, re.DOTALL)
    row = zlib.decompress(b"".join(pixel[chunk.end() :][: int.from_bytes(chunk[1])] for chunk in chunks))
    return row[1:4] == bytes((255, 0, 0))
