"""Makes pictures with Pillow, and compares them."""

import base64
import io
import math
import random
import struct
import zlib
from functools import cache

from PIL import Image, ImageChops, ImageDraw, ImageFont, ImageStat

FORMATS = {"jpg": "JPEG", "png": "PNG", "gif": "GIF", "webp": "WEBP", "bmp": "BMP"}


@cache
def scene(width: int = 400, height: int = 267) -> Image.Image:
    """Returns a landscape with gradients, sharp edges and text. No reflection or turn leaves it unchanged."""
    down = Image.linear_gradient("L")
    picture = Image.merge("RGB", [down, down.rotate(90).point(lambda v: 120 + v // 3), down.rotate(180)])
    picture = picture.resize((1200, 800))
    draw, choose = ImageDraw.Draw(picture), random.Random(1)
    draw.ellipse((900, 60, 1100, 260), fill="gold")
    for left in range(0, 1200, 90):
        colour = tuple(choose.randrange(40, 200) for _ in "rgb")
        draw.polygon([(left - 60, 720), (left + 40, choose.randrange(330, 620)), (left + 140, 720)], fill=colour)
    draw.text((60, 50), "Cairn", font=ImageFont.load_default(190), fill="white")
    return picture.resize((width, height), Image.Resampling.LANCZOS)


def logo() -> Image.Image:
    """Returns a red ring around a translucent centre. Its invisible corners are green, which must never show."""
    picture = Image.new("RGBA", (80, 60), (0, 255, 0, 0))
    ImageDraw.Draw(picture).ellipse((2, 2, 77, 57), fill=(0, 0, 255, 100), outline="red", width=10)
    return picture


def saved(picture: Image.Image, extension: str = "png", **options: object) -> bytes:
    file = io.BytesIO()
    picture.save(file, FORMATS.get(extension, extension), **options)
    return file.getvalue()


def opened(file: bytes) -> Image.Image:
    picture = Image.open(io.BytesIO(file))
    picture.load()
    return picture


def png_that_claims(side: int) -> bytes:
    """Returns a PNG with the data of one pixel, whose header announces a square."""
    file = saved(Image.new("RGB", (1, 1)))
    header = b"IHDR" + struct.pack(">II", side, side) + file[24:29]
    return file[:12] + header + struct.pack(">I", zlib.crc32(header)) + file[33:]


def on_colour(picture: Image.Image, colour: str) -> Image.Image:
    return Image.alpha_composite(Image.new("RGBA", picture.size, colour), picture.convert("RGBA")).convert("RGB")


def psnr(found: Image.Image, expected: Image.Image) -> float:
    """Returns the peak signal-to-noise ratio in dB, on the worse of a white and a black background."""
    assert found.size == expected.size
    pairs = [(on_colour(found, colour), on_colour(expected, colour)) for colour in ("white", "black")]
    error = max(sum(rms**2 for rms in ImageStat.Stat(ImageChops.difference(*pair)).rms) / 3 for pair in pairs)
    return 10 * math.log10(255**2 / error) if error else math.inf


def b64(text: str) -> str:
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def contact_sheet(pictures: list[tuple[str, Image.Image]]) -> Image.Image:
    """Returns all pictures with their captions on one page."""
    columns, width, height = 11, 180, 150
    sheet = Image.new("RGB", (columns * width, math.ceil(len(pictures) / columns) * height), "silver")
    for index, (caption, picture) in enumerate(pictures):
        cell, small = Image.new("RGB", (width - 4, height), "silver"), on_colour(picture, "silver")
        small.thumbnail((width - 4, height - 30))
        cell.paste(small, (0, 28))
        ImageDraw.Draw(cell).text((0, 0), f"{caption}\n{picture.format} {picture.size}", fill="black")
        sheet.paste(cell, (index % columns * width, index // columns * height))
    return sheet
