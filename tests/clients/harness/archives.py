"""Builds tar archives, and uploads them for the server to unpack."""

import tarfile

from botocore.client import BaseClient

EXTRACT = ("x-amz-meta-snowball-auto-extract", "true")
END = bytes(1024)  # two blocks of zeros end a tar archive


def entry(name: str, body: bytes = b"", tar_format: int = tarfile.PAX_FORMAT, **fields: object) -> bytes:
    """Returns the bytes of one tar entry. Concatenate entries to make an archive."""
    info = tarfile.TarInfo(name)
    for field, value in {"size": len(body), **fields}.items():
        setattr(info, field, value)
    return info.tobuf(tar_format) + body + bytes(-len(body) % 512)


def unpack(s3: BaseClient, bucket: str, archive: bytes, metadata: dict[str, str] | None = None, **more: object) -> None:
    """Uploads an archive with the metadata that asks the server to unpack it."""
    metadata = {"snowball-auto-extract": "true", **(metadata or {})}
    s3.put_object(Bucket=bucket, Key="in/archive.tar", Body=archive, Metadata=metadata, **more)
