"""Objects for the tests of the console's pages, and the parts of those pages."""

import io
import re
import struct
import tarfile
import zlib
from collections.abc import Iterable
from pathlib import Path
from urllib.parse import urlencode

from botocore.client import BaseClient
from playwright.sync_api import Locator

from .console import Console


def folder_view(bucket: str, prefix: str = "", **more: object) -> str:
    return "objects?" + urlencode({"bucket": bucket, "prefix": prefix, **more})


def object_view(bucket: str, key: str, **more: object) -> str:
    return "object?" + urlencode({"bucket": bucket, "key": key, **more})


def names(console: Console) -> Locator:
    return console.page.get_by_role("table", name="Objects").get_by_role("link")


def fact(console: Console, name: str) -> Locator:
    return console.page.locator(f"dt:text-is('{name}') + dd")


def shown(text: str) -> str:
    """Returns one of `AWKWARD_TEXTS` as the console shows it, and as a field takes it."""
    return "".join(sign if sign.isprintable() else f"\u2039U+{ord(sign):04X}\u203a" for sign in text)


def downloaded(console: Console, button: str) -> tuple[str, bytes]:
    with console.page.expect_download() as download:
        console.click(button)
    return download.value.suggested_filename, Path(download.value.path()).read_bytes()


def transfer(console: Console, verb: str, key: str) -> None:
    console.click(verb)
    console.field("New key").fill(shown(key))
    console.click(verb)


def answer_renames_as_across_shards(console: Console) -> None:
    answer = {"status": 501, "headers": {"x-amz-request-id": "1"}, "body": "<Error><Code>NotImplemented</Code></Error>"}
    console.page.route(re.compile("renameObject"), lambda route: route.fulfill(**answer))


def enable_versioning(s3: BaseClient, bucket: str) -> None:
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


def store_many(s3: BaseClient, bucket: str, keys: Iterable[str]) -> None:
    """Stores empty objects with one request."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for key in keys:
            tar.addfile(tarfile.TarInfo(key))
    s3.put_object(Bucket=bucket, Key="all.tar", Body=archive.getvalue(), Metadata={"snowball-auto-extract": "true"})


def png(width: int, height: int) -> bytes:
    """Returns a picture of a hill at dusk."""

    def pixel(x: int, y: int) -> bytes:
        glow, is_hill = 160 * y // height, y > height // 2 + (x - width // 3) ** 2 // (2 * width)
        return bytes((30, 70, 66) if is_hill else (90 + glow, 130 + glow // 3, 200 - glow // 2))

    rows = b"".join(b"\0" + b"".join(pixel(x, y) for x in range(width)) for y in range(height))
    chunks = [b"IHDR" + struct.pack(">II5B", width, height, 8, 2, 0, 0, 0), b"IDAT" + zlib.compress(rows), b"IEND"]
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        (len(one) - 4).to_bytes(4) + one + zlib.crc32(one).to_bytes(4) for one in chunks
    )
