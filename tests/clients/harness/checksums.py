"""Computes S3 checksums independently of the server's code."""

import base64
import hashlib
import zlib

import xxhash
from awscrt import checksums as crt

ALGORITHMS = ("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256")
# S3 added these algorithms in 2026. The SDKs in our tests do not support them yet.
NEWER_ALGORITHMS = ("SHA512", "MD5", "XXHASH64", "XXHASH3", "XXHASH128")
XXHASHES = {"XXHASH64": xxhash.xxh64, "XXHASH3": xxhash.xxh3_64, "XXHASH128": xxhash.xxh3_128}


def raw_checksum(algorithm, data):
    """Returns the bytes of a checksum, big-endian for the CRCs."""
    if algorithm == "CRC32":
        return zlib.crc32(data).to_bytes(4, "big")
    if algorithm == "CRC32C":
        return crt.crc32c(data).to_bytes(4, "big")
    if algorithm == "CRC64NVME":
        return crt.crc64nvme(data).to_bytes(8, "big")
    if algorithm in XXHASHES:
        return XXHASHES[algorithm](data).digest()
    return hashlib.new(algorithm.lower(), data, usedforsecurity=False).digest()


def checksum(algorithm, data):
    """Returns a checksum in base64, the form used in headers."""
    return base64.b64encode(raw_checksum(algorithm, data)).decode()


def composite(algorithm, parts):
    """Returns a composite checksum: the checksum of the parts' checksums, followed by `-` and the part count."""
    joined = b"".join(raw_checksum(algorithm, part) for part in parts)
    return f"{checksum(algorithm, joined)}-{len(parts)}"


def header(algorithm):
    """Returns the name of the header that carries this checksum."""
    return f"x-amz-checksum-{algorithm.lower()}"


def md5_base64(data):
    """Returns the value of Content-MD5."""
    return base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode()


def md5_hex(data):
    """Returns the ETag of a body, without quotes."""
    return hashlib.md5(data, usedforsecurity=False).hexdigest()


def multipart_etag(parts):
    """Returns the ETag of a multipart object, without quotes."""
    joined = b"".join(hashlib.md5(part, usedforsecurity=False).digest() for part in parts)
    return f"{md5_hex(joined)}-{len(parts)}"
