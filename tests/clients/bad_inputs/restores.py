"""RestoreObject. test_tiers.py has the errors that need an archived object.

Each function with `@case(row, status, code)` builds a bad request, which must get that HTTP status and S3 error code.
`row` only groups related cases. `arena` holds prepared buckets, and builds requests for them. See table.py.
"""

from harness.checksums import md5_base64
from harness.raw_http import Request, Response

from .table import Arena, case

ONE_DAY = "<Days>1</Days>"
MALFORMED = {
    "no days": "",
    "days twice": ONE_DAY * 2,
    "days in words": "<Days>one</Days>",
    "unknown speed": ONE_DAY + "<GlacierJobParameters><Tier>Soon</Tier></GlacierJobParameters>",
    "unknown element": ONE_DAY + "<Hours>1</Hours>",
    "unclosed": "<Days>1",
}


def restore(arena: Arena, content: str = ONE_DAY, **options: object) -> Request:
    body = f"<RestoreRequest>{content}</RestoreRequest>".encode()
    return arena.signed("POST", query=[("restore", None)], body=body, **options)


def names_the_class(response: Response, _: Arena) -> None:
    assert b"<StorageClass>STANDARD</StorageClass>" in response.body


@case(0, 403, "InvalidObjectState", check=names_the_class)
def restore_of_an_object_that_is_not_archived(arena: Arena) -> Request:
    return restore(arena)


@case(0, 404, "NoSuchKey")
def restore_of_a_missing_key(arena: Arena) -> Request:
    return restore(arena, key="never-written")


@case(0, 400, "MalformedXML", each=MALFORMED)
def restore_with_a_malformed_document(arena: Arena, content: str) -> Request:
    return restore(arena, content)


@case(0, 400, "InvalidArgument", each=["0", "-1", "36501", "4294967297"])
def restore_with_days_out_of_range(arena: Arena, days: str) -> Request:
    return restore(arena, f"<Days>{days}</Days>")


@case(0, 400, "BadDigest")
def restore_with_a_wrong_digest(arena: Arena) -> Request:
    return restore(arena, headers=[("Content-MD5", md5_base64(b"other"))])


@case(101, 501, "NotImplemented")
def restore_with_a_query(arena: Arena) -> Request:
    return restore(arena, "<Type>SELECT</Type>")
