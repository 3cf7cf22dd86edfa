"""MinIO's extension `metadata=true`: listings that show the metadata and tags of each object."""

import json

import pytest
from minio import Minio

from harness.accounts import new_account
from harness.raw_http import send
from harness.signing import plain

OBJECTS, VERSIONS = ("list-type", "2"), ("versions", None)


def listed_by_sdk(store, bucket):
    sdk = Minio(store.host, access_key=store.access_key, secret_key=store.secret_key, secure=False)
    return list(sdk.list_objects(bucket, include_user_meta=True))


def page_of(store, keys, bucket, *query):
    """Returns the XML of one page. minio-py cannot ask for the metadata of versions."""
    signer = store.signer(access_key=keys.access_key, secret_key=keys.secret_key)
    response = send(store.address, signer.sign(plain("GET", f"/{bucket}", store.host, [*query, ("metadata", "true")])))
    assert response.status == 200, response
    return response.xml()


def test_a_listing_shows_metadata_and_tags_as_minio_does(store, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for colour in ["red", "<blue>"]:
        described = {"ContentType": "text/x", "CacheControl": "no-cache", "Tagging": "team=a&b=c"}
        s3.put_object(Bucket=bucket, Key="k", Metadata={"main-colour": colour, "no+xml": "1"}, **described)
    s3.put_object(Bucket=bucket, Key="folder/k")
    s3.delete_object(Bucket=bucket, Key="hidden")
    shown = {"content-type": "text/x", "cache-control": "no-cache"}
    found, folder = listed_by_sdk(store, bucket)
    assert (found.metadata, found.tags) == ({**shown, "X-Amz-Meta-Main-Colour": "<blue>"}, {"team": "a", "b": "c"})
    assert folder.object_name == "folder/"
    colours = page_of(store, store, bucket, VERSIONS).findall("Version/UserMetadata/X-Amz-Meta-Main-Colour")
    assert [colour.text for colour in colours] == ["<blue>", "red"]


@pytest.mark.parametrize("listing", [OBJECTS, VERSIONS], ids=["objects", "versions"])
def test_the_right_to_list_shows_neither_metadata_nor_tags(store, s3, bucket, listing):
    def allow(action, keys, **more):
        resource = f"arn:aws:s3:::{bucket}{keys}"
        return {"Effect": "Allow", "Principal": {"AWS": reader.arn}, "Action": action, "Resource": resource, **more}

    def seen(*query):
        entries = page_of(store, reader, bucket, listing, *query).findall("*[Key]")
        return [[entry.findtext(path) for path in ["Key", "*/X-Amz-Meta-A", "UserTags"]] for entry in entries]

    reader = new_account(store)
    statements = [
        allow("s3:ListBucket*", ""),
        allow("s3:Get*", "/open"),
        allow(["s3:GetObject", "s3:GetObjectVersion"], "/untagged"),
        # The prefix of a listing must not count for the right to read.
        allow("s3:*", "/*", Condition={"StringLike": {"s3:prefix": "se*"}}),
    ]
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statements}))
    for key in ["open", "secret", "untagged"]:
        s3.put_object(Bucket=bucket, Key=key, Metadata={"a": "1"}, Tagging="b=2")
    assert seen() == [["open", "1", "b=2"], ["secret", None, None], ["untagged", "1", None]]
    assert seen(("prefix", "se")) == [["secret", None, None]]


def test_much_metadata_makes_pages_shorter_and_leaves_nothing_out(store, s3, bucket):
    keys = [f"{number:03}" for number in range(170)]
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, ContentDisposition="x" * 7_000)
    found = [(entry.object_name, len(entry.metadata["content-disposition"])) for entry in listed_by_sdk(store, bucket)]
    assert found == [(key, 7_000) for key in keys]
    page = page_of(store, store, bucket, OBJECTS)
    assert page.findtext("IsTruncated") == "true" and int(page.findtext("KeyCount")) < len(keys)
