"""Bad appends, symlinks, copies and restores in the OSS dialect. See table.py."""

import base64
from collections.abc import Callable

from harness.checksums import md5_base64
from harness.raw_http import Request, Response, send

from .arenas import FILL, fill_locked
from .table import Arena, Raw, case, oss_case

Header = tuple[str, str]

FORBID = ("x-oss-forbid-overwrite", "true")


def append(a: Arena, key: str | None, position: int | str, *headers: Header, **options: object) -> Request:
    query = [("append", None), ("position", str(position))]
    return a.oss("POST", key, query=query, headers=headers, body=b"more", **options)


def link(a: Arena, key: str | None, target: str, *headers: Header) -> Request:
    return a.oss("PUT", key, query=[("symlink", None)], headers=[("x-oss-symlink-target", target), *headers])


def copy(a: Arena, key: str | None, *headers: Header, **options: object) -> Request:
    return a.oss("PUT", key, headers=[("x-oss-copy-source", a.path("object")), *headers], **options)


def fill_kinds(s3: object, a: Arena) -> None:
    """Adds two appendable objects to the locked arena. The object `held-log` has a legal hold."""
    fill_locked(s3, a)
    for request in (append(a, "log", 0), append(a, "held-log", 0)):
        assert send(a.store.address, request).status == 200
    s3.put_object_legal_hold(Bucket=a.bucket, Key="held-log", LegalHold={"Status": "ON"})


def fill_links(s3: object, a: Arena) -> None:
    """Makes links that no read can follow. They are in a third bucket, because a snapshot reads every object."""
    for bucket in (a.bucket, a.other, f"{a.bucket}-links"):
        s3.create_bucket(Bucket=bucket)
    for key, target in (("dangling", "missing"), ("loop", "loop")):
        options = {"query": [("symlink", None)], "headers": [("x-oss-symlink-target", target)]}
        assert send(a.store.address, a.oss("PUT", path=f"/{a.bucket}-links/{key}", **options)).status == 200


FILL.update(kinds=fill_kinds, links=fill_links)


def names_position(size: int) -> Callable:
    def check(response: Response, _: Arena) -> None:
        assert response.header("x-oss-next-append-position") == str(size), response

    return check


@oss_case(409, "PositionNotEqualToLength", each=[0, 3, 5, 2**64 - 1], check=names_position(4), arena="kinds")
def append_elsewhere_than_at_the_end(a: Arena, position: int | str) -> Request:
    return append(a, "log", position)


@oss_case(409, "ObjectNotAppendable", arena="links")
def append_to_a_link(a: Arena) -> Request:
    return append(a, None, 0, path=f"/{a.bucket}-links/loop")


@oss_case(400, "InvalidRequest", arena="kinds")
def link_in_a_bucket_with_object_lock(a: Arena) -> Request:
    return link(a, "link", "log")


@oss_case(409, "FileImmutable", arena="kinds")
def append_to_a_locked_version(a: Arena) -> Request:
    return append(a, "held-log", 4)


@oss_case(409, "FileImmutable", arena="kinds")
def append_under_a_default_retention(a: Arena) -> Request:
    return append(a, None, 0, path=f"/{a.other}/log")


@oss_case(400, "InvalidDigest", arena="kinds")
def append_of_damaged_bytes(a: Arena) -> Request:
    return append(a, "log", 4, ("Content-MD5", md5_base64(b"other")))


@oss_case(400, "EntityTooLarge", arena="kinds")
def append_beyond_5_gib(a: Arena) -> Raw:
    request = append(a, "log", 4, ("Expect", "100-continue"))
    return Raw(request.head_bytes().replace(b"Length: 4\r", b"Length: %d\r" % ((5 << 30) - 3)), "POST")


@oss_case(409, "ObjectNotAppendable", arena="replicated")
def append_under_a_replication_rule(a: Arena) -> Request:
    return append(a, "kept/log", 0)


@oss_case(403, "AccessDenied", each={"append": append, "link": link}, arena="policy")
def write_that_a_policy_denies(a: Arena, write: Callable) -> Request:
    return write(a, "frozen", "100")


@oss_case(404, "SymlinkTargetNotExist", head=True, arena="links")
def read_of_a_dangling_link(a: Arena) -> Request:
    return a.oss(a.read_method, path=f"/{a.bucket}-links/dangling")


@oss_case(400, "InvalidTargetType", head=True, arena="links")
def read_of_a_link_to_a_link(a: Arena) -> Request:
    return a.oss(a.read_method, path=f"/{a.bucket}-links/loop")


@case(0, 404, "NoSuchKey", arena="links")
def s3_read_of_a_dangling_symlink(a: Arena) -> Request:
    return a.signed("GET", path=f"/{a.bucket}-links/dangling")


@case(0, 400, "InvalidRequest", arena="links")
def s3_append_to_a_symlink(a: Arena) -> Request:
    return a.signed_put(path=f"/{a.bucket}-links/loop", headers=[("x-amz-write-offset-bytes", "0")])


@oss_case(409, "PositionNotEqualToLength", check=names_position(0))
def append_to_a_missing_object(a: Arena) -> Request:
    return append(a, "missing", 1)


@oss_case(409, "ObjectNotAppendable", each=[0, 100])
def append_to_a_normal_object(a: Arena, position: int | str) -> Request:
    return append(a, "object", position)


@oss_case(400, "InvalidArgument", each=["", "-1", "+0", "x", str(2**64)])
def append_at_a_malformed_position(a: Arena, position: int | str) -> Request:
    return append(a, "new", position)


@oss_case(400, "MissingArgument")
def append_without_a_position(a: Arena) -> Request:
    return a.oss("POST", "new", query=[("append", None)], body=b"more")


@oss_case(501, "NotImplemented", each={"append": append, "link": link})
def callback_of_a_write_that_has_none(a: Arena, write: Callable) -> Request:
    callback = b'{"callbackUrl": "http://%b/", "callbackBody": "a=b"}' % a.store.host.encode()
    return write(a, "new", "0", ("x-oss-callback", base64.b64encode(callback).decode()))


@oss_case(400, "InvalidArgument", each={"empty": "", "escape": "%zz", "binary": "%ff", "long": "k" * 1025})
def link_to_no_key(a: Arena, target: str) -> Request:
    return link(a, "object", target)


@oss_case(400, "NotSymlink")
def target_of_a_normal_object(a: Arena) -> Request:
    return a.oss("GET", query=[("symlink", None)])


@oss_case(409, "FileAlreadyExists")
def link_that_must_not_overwrite(a: Arena) -> Request:
    return link(a, "object", "stripes", FORBID)


@oss_case(409, "FileAlreadyExists", each=["stripes", "object"])
def copy_that_must_not_overwrite(a: Arena, key: str | None) -> Request:
    return copy(a, key, FORBID)


@oss_case(412, "PreconditionFailed", each=[("match", '"0"'), ("unmodified-since", "Thu, 01 Jan 2015 00:00:00 GMT")])
def copy_of_a_changed_source(a: Arena, condition: Header) -> Request:
    return copy(a, "stripes", (f"x-oss-copy-source-if-{condition[0]}", condition[1]))


@oss_case(400, "InvalidArgument", each=["metadata-directive", "tagging-directive", "storage-class"])
def copy_with_an_unknown_value(a: Arena, name: str) -> Request:
    return copy(a, "stripes", (f"x-oss-{name}", "Other"))


@oss_case(416, "InvalidRange", each=["0-100", "100-"])
def copied_part_beyond_the_source(a: Arena, ends: str) -> Request:
    query = [("partNumber", "1"), ("uploadId", a.ids["upload"])]
    return copy(a, "upload", ("x-oss-copy-source-range", f"bytes={ends}"), query=query)


@oss_case(400, "OperationNotSupported")
def restore_of_a_standard_object(a: Arena) -> Request:
    return a.oss("POST", query=[("restore", None)])


@oss_case(400, "MalformedXML", each=["<Days>x</Days>", "<JobParameters><Tier>Soon</Tier></JobParameters>"])
def restore_with_a_bad_document(a: Arena, content: str) -> Request:
    return a.oss("POST", query=[("restore", None)], body=f"<RestoreRequest>{content}</RestoreRequest>".encode())
