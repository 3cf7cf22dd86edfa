"""Draws the calls of Swift."""

import json
from dataclasses import replace

from ..accounts import random_name
from ..dialects import Port
from ..swift import Swift
from .calls import ANONYMOUS, Call, SwiftCall
from .draws import KEYS, Draw, draws
from .world import DENIED, OPEN, Link, World


def on_account(draw: Draw, method: str, headers: dict | None = None) -> SwiftCall:
    return SwiftCall(method, headers=headers or {}, account=draw.world.namespace_of(draw.bucket))


def on_container(draw: Draw, method: str, headers: dict | None = None) -> SwiftCall:
    return replace(on_account(draw, method, headers), bucket=draw.bucket)


def on_object(draw: Draw, method: str, headers: dict | None = None) -> SwiftCall:
    return replace(on_container(draw, method, headers), key=draw.key)


def any_path(draw: Draw) -> str:
    return f"{draw.pick([draw.bucket, draw.any_bucket()])}/{draw.pick(KEYS)}"


def manifest_query(draw: Draw, *values: str) -> dict[str, str]:
    return {"multipart-manifest": draw.pick(values)} if draw.chance(0.4) else {}


def version_query(draw: Draw) -> dict[str, str]:
    return {"version-id": known["versionId"]} if (known := draw.version()) else {}


@draws("GetObject through Swift", 4, "swift")
def get_object(draw: Draw) -> Call:
    call = on_object(draw, draw.pick(["GET", "GET", "HEAD"]), draw.pick([{}, {}, {"Range": "bytes=0-23,24-"}]))
    return replace(call, query=manifest_query(draw, "get") | version_query(draw))


@draws("PutObject through Swift", 1, "swift")
def put_object(draw: Draw) -> Call:
    return replace(on_object(draw, "PUT"), body=b"put")


@draws("PutObject through a static manifest", 4, "swift")
def put_static_manifest(draw: Draw) -> Call:
    segments = [{"path": any_path(draw)} for _ in range(draw.pick([1, 1, 2]))]
    return replace(on_object(draw, "PUT"), query={"multipart-manifest": "put"}, body=json.dumps(segments))


@draws("PutObject through a dynamic manifest", 4, "swift")
def put_dynamic_manifest(draw: Draw) -> Call:
    prefix = draw.pick(["s", DENIED, f"{DENIED}te", f"{DENIED}new", f"{OPEN}te"])
    return on_object(draw, draw.pick(["PUT", "PUT", "POST"]), {"X-Object-Manifest": f"{draw.any_bucket()}/{prefix}"})


@draws("CopyObject through Swift", 4, "swift")
def copy_object(draw: Draw) -> Call:
    method, header = draw.pick([("PUT", "X-Copy-From"), ("COPY", "Destination")])
    other = any_path(draw)
    headers = {header: other, f"{header}-Account": draw.world.namespace_of(other.partition("/")[0])}
    return replace(on_object(draw, method, headers), query=manifest_query(draw, "get"))


@draws("CopyObject through Swift's POST", 2, "swift")
def post_object(draw: Draw) -> Call:
    return on_object(draw, "POST", {"X-Object-Meta-Colour": "red"})


@draws("DeleteObject through Swift", 2, "swift")
def delete_object(draw: Draw) -> Call:
    return replace(on_object(draw, "DELETE"), query=manifest_query(draw, "delete") or version_query(draw))


@draws("DeleteObjects through Swift", 1, "swift")
def bulk_delete(draw: Draw) -> Call:
    return replace(on_account(draw, "POST"), query={"bulk-delete": None}, body=f"{any_path(draw)}\n{any_path(draw)}")


@draws("DescribeBucket", 2, "swift")
def describe_container(draw: Draw) -> Call:
    return replace(on_container(draw, draw.pick(["GET", "HEAD"])), query={"format": "json"})


@draws("DescribeAccount", 1, "swift")
def describe_account(draw: Draw) -> Call:
    return on_account(draw, draw.pick(["GET", "HEAD"]))


@draws("UpdateBucket", 4, "swift")
def update_container(draw: Draw) -> Call:
    method = draw.pick(["POST", "PUT"])
    if draw.chance(0.5):
        return with_new_key(draw, on_container(draw, method), "Container")
    return on_container(
        draw, method, {"X-Container-Read": draw.pick([".r:*", ".r:*,.rlistings", ".r:*,.r:-a.test", ""])}
    )


@draws("UpdateAccount", 2, "swift")
def update_account(draw: Draw) -> Call:
    return with_new_key(draw, on_account(draw, "POST"), "Account")


def with_new_key(draw: Draw, call: SwiftCall, kind: str) -> Call:
    """Sets the second key of temporary URLs. The first is the owner's."""
    key = random_name("key")
    link = Link(draw.bucket, lambda method, name: temporary_url(draw.world, key, Call(method, draw.bucket, name)))
    headers = {f"X-{kind}-Meta-Temp-URL-Key-2": key}
    return replace(call, headers=headers, on_success=lambda _: draw.world.links.append(link))


def temporary_url(world: World, key: str, call: Call) -> SwiftCall:
    account = world.namespace_of(call.bucket)
    signer = Swift(Port(world.stage.swift_url), f"/v1/{account}")
    query = signer.temporary(key, call.method, f"{call.bucket}/", is_prefix=True)
    return SwiftCall(call.method, call.bucket, call.key, query, account=account)


@draws("GetObject through a temporary URL or a pre-authenticated request", 6, "swift")
def use_link(draw: Draw) -> Call:
    """Also writes and deletes, and tries to reach a second object."""
    if not draw.world.links:
        return get_object(draw)
    link = draw.pick(draw.world.links)
    call = link.call(draw.pick(["GET", "GET", "PUT", "PUT", "DELETE"]), draw.key)
    draw.caller = ANONYMOUS
    if isinstance(call, SwiftCall) and call.method == "PUT" and draw.chance(0.5):
        return replace(call, headers={draw.pick(["X-Copy-From", "X-Object-Manifest"]): f"{link.bucket}/{DENIED}text"})
    return call
