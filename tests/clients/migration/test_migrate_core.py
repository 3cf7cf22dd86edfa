"""The three promises of a migration, with a second Cairn as the source. These tests are part of `make test`."""

from contextlib import closing

import pytest

from harness.errors import refused
from harness.foreign_stores import new_bucket
from harness.lifecycle import keys_of
from harness.regions import SmallServer


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    with closing(SmallServer(tmp_path_factory.mktemp("old"))) as server:
        yield server.start()


@pytest.fixture
def bucket(old):
    bucket = new_bucket(old)
    for key in ("cat", "dog", "eel"):
        old.s3().put_object(Bucket=bucket, Key=key, Body=b"old")
    return bucket


def bodies(store, bucket):
    s3 = store.s3()
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys_of(s3, bucket)}


def test_a_clients_write_wins_over_a_copy_that_is_under_way(migrate, cairn, old, bucket, proxy_to):
    source = proxy_to(old)
    with source.hold_answer() as downloads:
        migration = migrate.start(source, bucket)
        downloads.wait(3)
        cairn.s3().put_object(Bucket=bucket, Key="cat", Body=b"new")
        cairn.s3().delete_object(Bucket=bucket, Key="dog")

    assert migration.finish()["proof"]["equal"]
    assert bodies(cairn, bucket) == {"cat": b"new", "eel": b"old"}


def test_an_outage_of_the_source_gives_no_false_404(migrate, cairn, old, bucket, proxy_to):
    source, s3 = proxy_to(old), cairn.s3()
    migration = migrate.start(source, bucket)
    migration.wait()
    migration.command("pause")
    old.s3().put_object(Bucket=bucket, Key="fox", Body=b"old")

    with source.refuse(404, "NoSuchBucket"):
        with refused(503, "ServiceUnavailable"):
            s3.get_object(Bucket=bucket, Key="fox")
        with refused(503, "ServiceUnavailable"):
            s3.list_objects_v2(Bucket=bucket)
        assert s3.get_object(Bucket=bucket, Key="cat")["Body"].read() == b"old"

    assert s3.get_object(Bucket=bucket, Key="fox")["Body"].read() == b"old"
    with refused(404, "NoSuchKey"):
        s3.get_object(Bucket=bucket, Key="gnu")


def test_finish_refuses_a_difference(migrate, cairn, old, bucket):
    migration = migrate.start(old, bucket)
    cairn.s3().put_object(Bucket=bucket, Key="cat", Body=b"new")
    old.s3().put_object(Bucket=bucket, Key="cat", Body=b"written by a forgotten client")

    line = migration.failing("finish")
    assert (line["proof"]["equal"], line["conflicts"], line["ended"]) == (False, 1, None)

    cairn.s3().put_object(Bucket=bucket, Key="cat", Body=b"chosen")
    assert migration.finish()["state"] == "finished"
    assert bodies(cairn, bucket) == {"cat": b"chosen", "dog": b"old", "eel": b"old"}
