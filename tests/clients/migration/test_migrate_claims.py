"""The verdicts and exit statuses of `cairn migrate` claim no more than Cairn knows, and raise no false alarm."""

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from harness.accounts import random_name
from harness.ceph import SHARES_CEPH
from harness.fault_proxy import about, is_download, is_write
from harness.foreign_stores import Minio, new_bucket
from harness.lifecycle import keys_of
from harness.migration import Migrate
from harness.proofs import detail, reservations
from harness.remote_route import tag, write


@pytest.fixture
def commands(own_cairn):
    return Migrate(own_cairn.start())


def filled(store, count, name=None, **options):
    bucket = new_bucket(store, name, **options)
    for number in range(count):
        write(store.s3(), bucket, f"key-{number:02}", b"old")
    return bucket


def test_a_repeated_finish_of_all_finds_the_writes_since_the_first(commands, own_minio):
    old = own_minio.s3()
    commands.start(own_minio, filled(own_minio, 2, "first"), "--exclude", "*.log")
    commands.start(own_minio, filled(own_minio, 2, "cleaned", versioned=True))
    commands.start(own_minio, filled(own_minio, 0, "deleted"))
    commands.text("finish", "--all")
    commands.store.s3().delete_object(Bucket="first", Key="key-00")
    write(old, "first", "left-out.log", b"late")
    write(old, "cleaned", "key-00", None)
    old.delete_bucket(Bucket="deleted")
    assert "finished before this command" in commands.text("finish", "--all")

    write(old, "first", "late", b"late")
    said = commands.refusal("finish", "--all")
    assert "after the migration had finished: 1, such as 'late'" in said
    commands.text("finish", "--all", "--leave-behind", "first")
    commands.text(*re.search("`cairn migrate (start .*?)`", said)[1].replace("'", "").split())
    commands.text("finish", "--all")
    assert list(keys_of(commands.store.s3(), "first")) == ["key-01", "late"]


def test_finish_of_all_does_not_take_another_stores_buckets_for_the_sources(commands, own_minio, proxy_to, tmp_path):
    proxy = proxy_to(own_minio)
    commands.start(proxy, filled(own_minio, 1, "moved"))
    assert "lists 1 bucket" in commands.text("finish", "--all")
    filled(own_minio, 1, "forgotten")
    with closing(Minio(tmp_path / "other")) as other:
        proxy.upstream = other.start()
        assert "lists none of the buckets that have moved" in commands.refusal("finish", "--all")
        new_bucket(other, "moved")
        assert "leads to another store" in commands.refusal("finish", "--all")
    proxy.upstream = commands.store
    assert "leads to this cluster" in commands.refusal("finish", "--all")


def test_finish_of_all_can_be_repeated_after_the_source_was_cleaned_up(commands, own_minio):
    commands.start(own_minio, filled(own_minio, 1, "moved"))
    commands.text("finish", "--all")
    own_minio.mc("rb", "--force", "old/moved")
    assert "--leave-behind" in commands.refusal("finish", "--all")
    commands.text("finish", "--all", "--leave-behind", "moved")


def test_a_source_that_is_emptied_before_its_keys_have_arrived_is_not_equal(migrate, minio, proxy):
    bucket = filled(minio, 12)
    with proxy.hold(is_download):
        migration = migrate.start(proxy, bucket)
        migration.wait_for(total_versions=12)
        migration.command("pause")
        minio.mc("rm", "--recursive", "--force", f"old/{bucket}")
    for _ in range(2):
        proof = migration.failing("finish")["proof"]
        assert "had 12 versions" in detail(proof, "lost-at-source")
    assert migration.finish("--accept", proof["report"])["state"] == "finished"


def test_an_open_upload_at_the_source_is_a_reservation(migrate, minio):
    bucket = filled(minio, 1)
    migration = migrate.start(minio, bucket)
    migration.wait()
    assert "open-uploads" not in reservations(migration.command("verify")["proof"])
    minio.s3().create_multipart_upload(Bucket=bucket, Key="slow")
    assert "open-uploads" in reservations(migration.finish()["proof"])


def test_finish_fails_if_the_sources_count_shows_a_write_after_the_last_listing(migrate, cairn, proxy_to):
    bucket = filled(cairn, 1)
    proxy = proxy_to(cairn)
    migration = migrate.start(proxy, bucket, to=random_name("new"))
    migration.wait()
    migration.command("pause")

    def follows_the_comparison(request):
        return "cairn-usage" in request.headers and migration.status()["state"] == "verifying"

    def write_first(request, forward):
        write(cairn.s3(), bucket, "late", b"late")
        return forward(request)

    proxy.intercept(write_first, follows_the_comparison, times=1)
    assert "since the comparison" in detail(migration.failing("finish")["proof"], "object-count")
    assert migration.finish()["proof"]["versions"] == 2


def test_the_wait_fails_while_the_write_back_fails(commands, minio, proxy):
    migration = commands.start(proxy, filled(minio, 1), "--write-back")
    proxy.refuse(403, "AccessDenied", is_write)
    write(commands.store.s3(), migration.bucket, "new", b"new")
    migration.wait_for(write_back_status=lambda status: status["state"] == "failing")
    assert "the write-back fails" in commands.refusal("status", "--wait")


def test_the_wait_fails_if_the_finish_for_which_it_has_waited_fails(migrate, minio, proxy):
    bucket = filled(minio, 1)
    migration = migrate.start(proxy, bucket)
    migration.wait()
    minio.mc("anonymous", "set", "download", f"old/{bucket}")
    with ThreadPoolExecutor(1) as pool:
        with proxy.hold(about("key-00")) as held:
            finish = pool.submit(migrate.run, "finish", bucket)
            held.wait()
            with migrate.at_terminal("status", bucket, "--wait") as terminal:
                terminal.expect("finishing")
                held.remove()
                assert terminal.end() == 1 and "has not passed" in terminal.shown
        assert finish.result().returncode == 1


def test_the_verdicts_name_the_versions_that_were_left_out_or_freed(commands, own_minio):
    commands.start(own_minio, filled(own_minio, 3, "excluded"), "--exclude", "key-*")
    migration = commands.start(own_minio, filled(own_minio, 3, "shrunk"))
    migration.wait()
    write(own_minio.s3(), "shrunk", "key-00", None)
    assert "1 version of 1 key, 3 B: freed" in commands.text("finish", "shrunk")
    assert "equal (3 left out)" in commands.text("finish", "--all")


def test_a_restore_that_brings_nothing_says_so(migrate, minio):
    backup = f"{migrate.remote(minio)}/{filled(minio, 1, versioned=True)}"
    assert "NOTHING WAS RESTORED" in migrate.text("restore", backup, "--until", "2020-01-01")
    assert "NOTHING WAS RESTORED" not in migrate.text("restore", backup)


@SHARES_CEPH
def test_a_version_whose_time_ceph_has_moved_is_no_finding(migrate, ceph):
    bucket = filled(ceph, 1, versioned=True)
    migration = migrate.start(ceph, bucket)
    migration.wait()
    tag(ceph.s3(), bucket, "key-00", "new")
    write(ceph.s3(), bucket, "key-00", b"new")
    proof = migration.finish()["proof"]
    assert (proof["equal"], proof["matching"], proof["adjusted"]) == (True, 1, 1)
