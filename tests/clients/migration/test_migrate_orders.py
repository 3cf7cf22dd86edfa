"""Commands of `cairn migrate` that are repeated or meet each other, and sources that fail in part."""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from botocore.exceptions import ClientError

from harness.accounts import admin_cli
from harness.fault_proxy import Answer, about, download_of, error, is_download
from harness.foreign_stores import new_bucket
from harness.imports import arrived, filled
from harness.lifecycle import keys_of
from harness.migration import Migrate
from harness.waiting import wait_until


def findings(line):
    return [(finding["key"], finding["result"]) for finding in line["proof"]["findings"]]


def hold_comparison(proxy, migration):
    return proxy.hold(lambda request: request.key and migration.status()["state"] == "verifying")


def test_a_change_at_the_source_during_the_comparison_keeps_the_source_attached(migrate, minio, proxy):
    migration = migrate.start(proxy, bucket := filled(minio, ["slow"]))
    with ThreadPoolExecutor(1) as pool, hold_comparison(proxy, migration) as held:
        finishing = pool.submit(migration.failing, "finish")
        held.wait()
        filled(minio, ["late"], bucket)
    assert findings(finishing.result()) == [("late", "missing")]
    assert migration.finish()["proof"]["matching"] == 2


def test_a_key_that_changes_during_the_comparison_counts_its_versions_once(migrate, minio, proxy):
    migration = migrate.start(proxy, bucket := filled(minio, ["a"], new_bucket(minio, versioned=True)))
    with ThreadPoolExecutor(1) as pool, hold_comparison(proxy, migration) as held:
        finishing = pool.submit(migration.failing, "finish")
        held.wait()
        filled(minio, ["a"], bucket, b"late")
    proof = finishing.result()["proof"]
    assert (proof["matching"], proof["missing"]) == (1, 1)


def test_a_repeated_finish_covers_the_writes_before_it_and_has_its_own_report(migrate, cairn, minio, proxy):
    migration, reports = migrate.start(proxy, bucket := filled(minio, ["slow"])), new_bucket(cairn)
    with ThreadPoolExecutor(2) as pool, hold_comparison(proxy, migration) as held:
        pool.submit(migration.finish)
        held.wait()
        filled(minio, ["late"], bucket)
        first = migration.status()["pass"]
        second = pool.submit(migration.finish, "--report", reports)
        migration.wait_for(complete_pass=first + 1)
    assert second.result()["proof"]["report"].startswith(reports)
    assert arrived(cairn, bucket) == ["late", "slow"]


def test_no_shallow_comparison_replaces_a_deep_one_and_a_later_difference_outdates_it(migrate, minio, proxy):
    migration = migrate.start(proxy, bucket := filled(minio, ["a"]))
    migration.wait_for(complete_pass=1)
    with ThreadPoolExecutor(1) as pool, proxy.hold(is_download) as held:
        deep = pool.submit(migration.command, "verify", "--deep")
        held.wait()
        for verb in ("verify", "finish"):
            assert "`verify --deep` is under way" in migrate.refusal(verb, bucket)
    assert deep.result()["proof"]["bodies"]["read_again"] == 1
    assert not migration.wait()["proof_is_outdated"]
    filled(minio, ["new"], bucket)
    assert "outdated, in" in migrate.text("status", bucket, "--wait")
    assert not migration.finish()["proof_is_outdated"]


def test_concurrent_orders_all_succeed(migrate, minio):
    migration = migrate.start(minio, filled(minio, ["a"]))
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda rate: migration.command("set", "--requests", str(rate)), range(100, 108)))
        assert {line["state"] for line in pool.map(migration.command, ["cancel"] * 3)} == {"cancelled"}


def test_a_start_after_a_cancelled_trial_inherits_its_copies_and_deletes(migrate, cairn, minio, proxy):
    bucket = filled(minio, ["p/erased", "p/gone", "p/slow", "q"])
    with proxy.hold(download_of("p/slow")):
        trial = migrate.start(proxy, f"{bucket}/p/")
        trial.wait_for(copied_versions=2)
        cairn.s3().delete_object(Bucket=bucket, Key="p/erased")
        assert trial.command("cancel")["done_versions"] == 2
    minio.s3().delete_object(Bucket=bucket, Key="p/gone")
    migrate.start(proxy, bucket).finish()
    assert keys_of(cairn.s3(), bucket) == ["p/slow", "q"]


def test_the_deletes_of_a_cancelled_migration_hide_no_key_of_another_source(migrate, cairn, minio):
    bucket, other = filled(minio, ["a"]), filled(minio, ["a"])
    first = migrate.start(minio, bucket)
    cairn.s3().delete_object(Bucket=bucket, Key="a")
    first.command("cancel")
    assert migrate.start(minio, other, to=bucket).finish()["proof"]["matching"] == 1


def test_a_start_after_finish_needs_a_flag_and_removes_nothing(migrate, cairn, minio):
    migration = migrate.start(minio, bucket := filled(minio, ["cleaned", "erased"]))
    cairn.s3().delete_object(Bucket=bucket, Key="erased")
    migration.finish()
    minio.s3().delete_object(Bucket=bucket, Key="cleaned")
    for prefix in ("", "/e"):
        assert "--again" in migrate.refusal("start", f"{migrate.remote(minio)}/{bucket}{prefix}")
    assert keys_of(cairn.s3(), bucket) == ["cleaned"]
    migrate.start(minio, bucket, "--again").finish()
    assert arrived(cairn, bucket) == ["cleaned", "erased"]


@pytest.mark.parametrize("versioned", [False, True])
def test_a_start_after_finish_serves_the_keys_that_were_freed_at_the_source(migrate, cairn, minio, versioned):
    bucket = filled(minio, keys := ["2023/a", "2023/b", "2023/c", "2024/a"], new_bucket(minio, versioned=versioned))
    migration, freed = migrate.start(minio, f"{bucket}/2023/"), {"Bucket": bucket, "Key": "2023/a"}
    filled(cairn, ["2023/b"], bucket, b"from a client")
    migration.finish()
    original = minio.s3().head_object(**freed)
    minio.s3().delete_object(**freed, VersionId=original.get("VersionId", "null"))
    migrate.start(minio, bucket, "--again").wait()
    assert keys_of(cairn.s3(), bucket) == keys
    assert cairn.s3().get_object(**freed)["ETag"] == original["ETag"]
    migration.finish()
    assert keys_of(cairn.s3(), bucket) == keys


@pytest.mark.parametrize("versioned", [False, True])
def test_a_write_at_the_source_after_finish_is_a_conflict_of_the_next_start(migrate, minio, versioned):
    migrate.start(minio, bucket := filled(minio, ["a", "b"], new_bucket(minio, versioned=versioned))).finish()
    filled(minio, ["a"], bucket, b"from a forgotten client")
    proof = migrate.start(minio, bucket, "--again").failing("finish")["proof"]
    # The new version arrives below the finished copy, so the order differs too.
    expected = [("a", "conflict"), ("a", "different")] if versioned else [("a", "conflict")]
    assert [(one["key"], one["result"]) for one in proof["findings"]] == expected


def test_an_emptied_trial_does_not_silently_keep_the_source_out(migrate, cairn, minio):
    (trial := migrate.start(minio, bucket := filled(minio, ["a"]))).wait()
    cairn.s3().delete_object(Bucket=bucket, Key="a")
    trial.command("cancel")
    source = f"{migrate.remote(minio)}/{bucket}"
    assert "still win over the source" in migrate.text("plan", source)
    assert "delete the empty bucket first" in migrate.refusal("start", source)
    cairn.s3().delete_bucket(Bucket=bucket)
    assert migrate.start(minio, bucket).finish()["proof"]["matching"] == 1


def test_a_stale_object_that_is_deleted_between_cancel_and_start_is_copied(migrate, cairn, minio):
    bucket = filled(cairn, ["a"], new_bucket(cairn, filled(minio, ["a"])), b"stale")
    migrate.start(minio, bucket).command("cancel")
    cairn.s3().delete_object(Bucket=bucket, Key="a")
    assert migrate.start(minio, bucket).finish()["proof"]["matching"] == 1


def test_a_migration_in_between_does_not_let_a_finished_one_restart_silently(migrate, minio, proxy):
    migrate.start(proxy, bucket := new_bucket(minio)).finish()
    migrate.start(proxy, new_bucket(minio), to=bucket).command("cancel")
    page = f"<ListAllMyBucketsResult><Buckets><Bucket><Name>{bucket}</Name></Bucket></Buckets></ListAllMyBucketsResult>"
    proxy.intercept(lambda *_: Answer(200, {}, page.encode()), lambda request: not request.bucket)
    assert "left out, because it had a migration" in migrate.text("start", migrate.remote(proxy))
    assert "deleted come back" in " ".join(migrate.start(proxy, bucket).notes)


def test_a_second_write_back_is_refused_before_anything_is_stored(migrate, cairn, minio):
    bucket = new_bucket(minio)
    source = f"{migrate.remote(minio)}/{bucket}"
    migrate.start(minio, f"{bucket}/p/", "--write-back").finish()
    assert "replication disable" in migrate.refusal("start", f"{source}/q/", "--write-back")
    assert migrate.of(bucket).status()["state"] == "finished"
    admin_cli(cairn).call("replication", "disable", bucket, "--to", source)


def test_all_buckets_leaves_out_the_cancelled_ones_and_those_of_other_regions(migrate, minio, proxy):
    here = new_bucket(minio)
    names = "".join(f"<Bucket><Name>{name}</Name></Bucket>" for name in (here, "elsewhere"))
    page = f"<ListAllMyBucketsResult><Buckets>{names}</Buckets></ListAllMyBucketsResult>".encode()
    remote = migrate.remote(proxy)
    proxy.intercept(lambda *_: Answer(200, {}, page), lambda request: not request.bucket)
    proxy.intercept(lambda *_: error(301, "PermanentRedirect"), lambda request: request.bucket == "elsewhere")
    for verb in ("plan", "start"):
        text = migrate.text(verb, remote)
        assert here in text and "elsewhere: left out, because it lies in another region" in text
    assert f"{here}: left out, because it has a migration" in migrate.text("start", remote, "--acls")
    migrate.of(here).command("cancel")
    assert f"{here}: left out, because its migration was cancelled" in migrate.text("start", remote)
    assert migrate.of(here).status()["state"] == "cancelled"


def test_cancel_does_not_silently_leave_write_back_running(migrate, cairn, minio):
    migration = migrate.start(minio, bucket := filled(minio, ["a"]), "--write-back")
    assert "also deletes at" in " ".join(migration.notes)
    assert "would also empty" in migrate.refusal("cancel", bucket)
    admin_cli(cairn).call("replication", "disable", bucket, "--to", f"{migrate.remote(minio)}/{bucket}")
    assert "write-back is disabled" in migrate.text("status", bucket)
    assert migration.command("cancel")["state"] == "cancelled"


def test_probable_slips_are_pointed_out(migrate, minio):
    bucket = filled(minio, ["a"])
    source = f"{migrate.remote(minio)}/{bucket}"
    for verb in ("plan", "start"):
        text = migrate.text(verb, f"{source}/*/", f"{bucket}/p", "--since", "2100-01-01")
        assert "*/x becomes px" in text and "no wildcard" in text and "in the future" in text
    text = migrate.text("status", bucket, "--wait")
    assert "--since 2100" in text and "the source has no version" in text
    assert "with --since 2100" in migrate.refusal("start", source)
    assert "name the bucket in Cairn" in migrate.refusal("finish", source)


def test_a_later_pass_does_not_look_like_lost_copies(migrate, minio, proxy):
    migration = migrate.start(proxy, filled(minio, ["a"]))
    migration.wait_for(complete_pass=1)
    proxy.down()
    migration.command("resume")
    migration.wait_for(problem=bool)
    assert "pass 2 has compared 0 of 1 versions" in migrate.text("status", migration.bucket)


def test_a_copied_two_way_bucket_migrates_only_at_its_home(own_regions, minio):
    east, west = own_regions.link().east, own_regions.west
    shop = admin_cli(east).account("shop")
    shop.client(east).create_bucket(Bucket="photos")
    shop.client(east).put_bucket_tagging(Bucket="photos", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    admin_cli(east).call("region", "carry", "west", "--accounts", "shop")
    admin_cli(east).call("replication", "enable", "photos", "--to", "west", "--two-way")

    def has_tags():
        with suppress(ClientError):
            return shop.client(west).get_bucket_tagging(Bucket="photos")

    wait_until(has_tags, "the configuration is copied")
    source = f"{Migrate(west).remote(minio)}/{new_bucket(minio)}"
    assert "its home is region east" in Migrate(west).refusal("start", source, "photos", "--account", "shop")


@pytest.mark.parametrize(("count", "size", "flags"), [(2, 60_000, ["--bandwidth", "100KiB"]), (64, 1, [])])
def test_broken_objects_that_fill_a_turn_stop_no_other(migrate, cairn, minio, proxy, count, size, flags):
    bucket = filled(minio, ["sound"], filled(minio, [f"broken{n}" for n in range(count)], body=bytes(size)))
    proxy.refuse(500, "InternalError", lambda request: request.key.startswith("broken"))
    migrate.start(proxy, bucket, *flags).wait_for(state="following", set_aside=count)
    assert arrived(cairn, bucket) == ["sound"]
    assert f"({count} keys set aside)" in migrate.text("status", bucket)


def test_force_waits_while_all_objects_fail_but_not_for_a_broken_one(migrate, minio, proxy):
    proxy.refuse(500, "InternalError", about("broken"))
    with ThreadPoolExecutor(1) as pool, proxy.refuse(500, "InternalError", about("sound")) as failing:
        migration = migrate.start(proxy, filled(minio, ["broken", "sound"]))
        finishing = pool.submit(migration.finish, "--force")
        # More than five attempts, each with its retries.
        failing.wait(25)
        line = migration.status()
        assert (line["state"], line["set_aside"]) == ("finishing", 0)
    assert findings(finishing.result()) == [("broken", "set-aside")]


def test_a_failed_key_is_named_with_its_control_characters(migrate, minio, proxy):
    proxy.refuse(403, "InvalidObjectState", is_download)
    assert migrate.start(proxy, filled(minio, ["a\nb"])).wait()["failures"][0]["key"] == "a\\nb"


@pytest.fixture
def web():
    """Yields the URL of a web server, and its pages by their path and query."""
    pages = {}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            body = pages.get(self.path, "").encode()
            self.send_response(200 if body else 403)
            self.send_header("content-length", len(body))
            self.end_headers()
            self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", pages
        server.shutdown()


def test_a_new_signature_of_a_list_reaches_the_job(migrate, cairn, web):
    bucket, (url, pages) = new_bucket(cairn), web
    for keys in ("a", "ab"):
        pages.clear()
        pages |= {"/file": "body", f"/list?sig={keys}": "url,key\n" + "".join(f"{url}/file,{key}\n" for key in keys)}
        migrate.call("start", "--urls", f"{url}/list?sig={keys}", bucket)
        migrate.of(bucket).wait()
        assert arrived(cairn, bucket) == list(keys)


def test_the_log_has_neither_polls_nor_a_misplaced_signed_url(migrate, cairn, web):
    migrate.call("status")
    migrate.refusal("start", "--urls", "assets", f"{web[0]}/list?sig=HIDDEN")
    wait_until(lambda: "a list of URLs to a URL" in cairn.logs(), "the refusal is logged")
    assert "HIDDEN" not in cairn.logs()
    assert not [line for line in cairn.logs().splitlines() if "migration/status" in line and "operation done" in line]
