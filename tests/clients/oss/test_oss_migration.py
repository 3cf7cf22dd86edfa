"""A migration reports the symlinks and grown versions that it cannot copy, and the manual's remedies work."""

import os
from contextlib import closing

import pytest

from harness.accounts import new_bucket_name
from harness.imports import reasons
from harness.lifecycle import set_versioning
from harness.migration import Migrate, importing_server
from harness.oss_clients import oss_bucket, oss_refused

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")


@pytest.fixture(scope="module")
def source(work_directory):
    with closing(importing_server(work_directory / new_bucket_name("source"))) as server:
        yield server.start()


@pytest.fixture(scope="module")
def commands(work_directory, source):
    server = importing_server(work_directory / new_bucket_name("target"))
    with closing(server), closing(Migrate(server.start())) as migrate:
        yield migrate


@pytest.fixture
def old(source):
    bucket = oss_bucket(source, new_bucket_name())
    bucket.create_bucket()
    return bucket


def test_a_symlink_is_set_aside_until_it_is_created_here(source, commands, old):
    old.put_object("target", b"bytes")
    old.put_symlink("target", "link")
    migration, new = commands.start(source, old.bucket_name), oss_bucket(commands.store, old.bucket_name)
    reason = reasons(migration.failing("finish"))["link"]
    new.put_symlink(old.get_symlink("link").target_key, "link")
    old.delete_object("link")
    migration.finish()
    assert new.get_object("link").read() == b"bytes"
    assert "symlink" in reason


def test_a_grown_version_fails_the_proof_until_the_source_replaces_it(source, commands, old):
    set_versioning(source.s3(), old.bucket_name)
    grown = old.append_object("log", 0, b"one").versionid
    migration, new = commands.start(source, old.bucket_name), oss_bucket(commands.store, old.bucket_name)
    migration.wait()
    old.append_object("log", 3, b"two")
    migration.failing("finish")
    old.put_object("log", old.get_object("log").read())
    old.delete_object("log", params={"versionId": grown})
    migration.finish()
    assert new.get_object("log").read() == b"onetwo"


def test_an_appendable_object_arrives_as_an_ordinary_one(source, commands, old):
    old.append_object("log", 0, b"one")
    commands.start(source, old.bucket_name).finish()
    new = oss_bucket(commands.store, old.bucket_name)
    with oss_refused(409, "ObjectNotAppendable"):
        new.append_object("log", 3, b"two")
    assert new.get_object("log").read() == b"one"
