"""Creates, reads, copies and deletes buckets and objects with each real client, including objects with awkward keys."""

import pytest

from harness.clients import OBJECT_CLIENTS
from harness.clients.face import ClientFailed
from harness.files import pattern
from harness.keys import AWKWARD_KEYS

MULTIPART_BYTES = 17 * 1024 * 1024 + 12345  # every client sends it in parts; the last part is short
# An object of up to 16 KiB (the inline limit) is stored with the metadata. A stripe holds 256 KiB of data.
SIZES = {
    "empty": 0,
    "one byte": 1,
    "inline limit": 16384,
    "above the inline limit": 16385,
    "one byte over a stripe": 262145,
    "parts": MULTIPART_BYTES,
}


@pytest.fixture(scope="module", params=OBJECT_CLIENTS, ids=lambda kind: kind.name)
def client(request, store, tmp_path_factory):
    """Each client in turn, with its own home directory. One process of the client serves all tests on a store."""
    adapter = request.param(store, tmp_path_factory.mktemp("client"))
    yield adapter
    adapter.close()


@pytest.fixture
def write_file(tmp_path):
    """A function that writes a file of pseudo-random bytes. The same size and name give the same bytes."""

    def write(size, name="upload"):
        path = tmp_path / f"{name}.bin"
        path.write_bytes(pattern(size, name))
        return path

    return write


def test_a_bucket_is_listed_until_it_is_deleted(client, s3, bucket_names):
    name = bucket_names()
    client.make_bucket(name)
    assert name in client.buckets()
    client.remove_bucket(name)
    assert name not in client.buckets()


@pytest.mark.parametrize("size", SIZES.values(), ids=SIZES.keys())
def test_a_downloaded_object_has_the_uploaded_bytes(client, bucket, write_file, tmp_path, size):
    source, target = write_file(size), tmp_path / "download.bin"
    client.put(bucket, "folder/object", source)
    client.get(bucket, "folder/object", target)
    assert target.read_bytes() == source.read_bytes()


def test_an_overwrite_replaces_the_whole_object(client, bucket, s3, write_file, tmp_path):
    client.put(bucket, "object", write_file(70_000, "first"))
    second = write_file(33, "second")
    client.put(bucket, "object", second)
    client.get(bucket, "object", tmp_path / "download.bin")
    assert (tmp_path / "download.bin").read_bytes() == second.read_bytes()
    assert s3.head_object(Bucket=bucket, Key="object")["ContentLength"] == 33


@pytest.mark.parametrize("size", [50_000, MULTIPART_BYTES], ids=["small", "parts"])
def test_a_copy_equals_its_source(client, bucket, s3, write_file, size):
    source = write_file(size)
    client.put(bucket, "source", source)
    client.copy(bucket, "source", "below/target")
    assert s3.get_object(Bucket=bucket, Key="below/target")["Body"].read() == source.read_bytes()
    assert client.keys(bucket) == {"source", "below/target"}


def test_a_removed_object_is_gone(client, bucket, write_file, tmp_path):
    client.put(bucket, "object", write_file(10))
    client.remove(bucket, "object")
    assert client.keys(bucket) == set()
    with pytest.raises(ClientFailed):
        client.get(bucket, "object", tmp_path / "download.bin")


def test_a_bucket_with_an_object_cannot_be_deleted(client, bucket, s3, write_file):
    client.put(bucket, "object", write_file(10))
    with pytest.raises(ClientFailed):
        client.remove_bucket(bucket)
    assert s3.head_object(Bucket=bucket, Key="object")["ContentLength"] == 10


@pytest.mark.slow
def test_awkward_keys_are_stored_under_exactly_their_names(client, bucket, s3, write_file, tmp_path):
    keys = {name: key for name, key in AWKWARD_KEYS.items() if name not in client.cannot_name}
    failures = {}
    for name, key in keys.items():
        source, target = write_file(100, name.replace(" ", "-")), tmp_path / f"{name} download.bin"
        try:
            client.put(bucket, key, source)
            client.get(bucket, key, target)
            if target.read_bytes() != source.read_bytes():
                failures[name] = "other bytes"
        except (ClientFailed, OSError) as error:
            failures[name] = str(error)[-300:]
    assert not failures
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    assert {entry["Key"] for page in pages for entry in page["Contents"]} == set(keys.values())
    assert client.keys(bucket) == set(keys.values())
