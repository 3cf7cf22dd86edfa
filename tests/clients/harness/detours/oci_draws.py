"""Draws the calls of OCI's native API."""

import json
from dataclasses import replace
from urllib.parse import quote

from ..oci import bucket_path
from ..raw_http import Response
from .calls import Call, OciCall
from .draws import KEYS, Draw, draws
from .world import Link


def on_bucket(draw: Draw, method: str, tail: str = "", document: dict | None = None) -> OciCall:
    path = bucket_path(draw.world.namespace_of(draw.bucket), draw.bucket) + tail
    return OciCall(method, draw.bucket, path=path, document=document)


def on_object(draw: Draw, method: str) -> OciCall:
    return on_bucket(draw, method, f"/o/{quote(draw.key, safe='')}")


def action(draw: Draw, name: str, **document: object) -> OciCall:
    return on_bucket(draw, "POST", f"/actions/{name}", document)


draws("GetObject through OCI", 2, "oci")(
    lambda draw: replace(on_object(draw, draw.pick(["GET", "HEAD"])), query=draw.version())
)
draws("PutObject through OCI", 1, "oci")(lambda draw: replace(on_object(draw, "PUT"), body=b"put"))
draws("DeleteObject through OCI", 1, "oci")(lambda draw: replace(on_object(draw, "DELETE"), query=draw.version()))
draws("ListObjectVersions through OCI", 1, "oci")(lambda draw: on_bucket(draw, "GET", "/objectversions"))


@draws("DeleteObjects through OCI", 1, "oci")
def batch_delete(draw: Draw) -> Call:
    return action(draw, "batchDeleteObjects", objects=[{"objectName": draw.key}])


@draws("RenameObject through OCI", 2, "oci")
def rename_object(draw: Draw) -> Call:
    return action(draw, "renameObject", sourceName=draw.key, newName=draw.pick(KEYS))


@draws("CopyObject through OCI", 4, "oci")
def copy_object(draw: Draw) -> Call:
    bucket = draw.any_bucket()
    return action(
        draw,
        "copyObject",
        sourceObjectName=draw.key,
        destinationRegion=draw.world.stage.region,
        destinationNamespace=draw.world.namespace_of(bucket),
        destinationBucket=bucket,
        destinationObjectName=draw.pick(KEYS),
    )


@draws("CopyObject through OCI's change of a tier", 1, "oci")
def update_tier(draw: Draw) -> Call:
    return action(draw, "updateObjectStorageTier", objectName=draw.key, storageTier="InfrequentAccess")


@draws("CompleteMultipartUpload through OCI", 1, "oci")
def commit_upload(draw: Draw) -> Call:
    upload = draw.upload()
    draw.bucket = upload.bucket
    parts = [{"partNum": 1, "etag": upload.etags[-1].strip('"') if upload.etags else "0" * 32}]
    call = on_bucket(draw, "POST", f"/u/{quote(upload.key, safe='')}", {"partsToCommit": parts})
    return replace(call, query={"uploadId": upload.upload_id})


@draws("UpdateBucket through OCI", 2, "oci")
def update_bucket(draw: Draw) -> Call:
    access = draw.pick(["NoPublicAccess", "ObjectRead", "ObjectReadWithoutList"])
    return on_bucket(draw, "POST", document={"publicAccessType": access})


@draws("PutObject through a new pre-authenticated request", 4, "oci")
def create_preauthenticated_request(draw: Draw) -> Call:
    def note(answer: Response) -> None:
        objects = json.loads(answer.body)["accessUri"].partition("/o/")[0] + "/o/"
        draw.world.links.append(Link(draw.bucket, lambda method, key: OciCall(method, path=objects + quote(key))))

    scopes = [
        {"accessType": "AnyObjectReadWrite", "bucketListingAction": "ListObjects"},
        {"accessType": draw.pick(["AnyObjectRead", "AnyObjectWrite"]), "objectName": draw.prefix() or "s"},
        {"accessType": draw.pick(["ObjectRead", "ObjectWrite", "ObjectReadWrite"]), "objectName": draw.key},
    ]
    document = {"name": "own", "timeExpires": "2090-01-01T00:00:00Z", **draw.pick(scopes)}
    return replace(on_bucket(draw, "POST", "/p", document), on_success=note)
