"""The commands of docs/operate/migrate.md, and the job behind them."""

import re
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from harness import manual
from harness.accounts import admin_cli, random_name
from harness.bucket_comparison import contents_of, differences, listed_versions
from harness.fault_proxy import about, download_of, is_download, is_listing, is_write
from harness.foreign_stores import new_bucket
from harness.imports import arrived, filled
from harness.lifecycle import PAST, keys_of, rule, set_rules, walk
from harness.migration import Migrate
from harness.processes import cairn_binary
from harness.regions import SmallServer, admin_environment
from harness.waiting import wait_until

# Enough keys for five ranges and two pages. Nearly all of them share a long prefix.
MANY = ["a", *(f"logs/2024/05/{number:06}" for number in range(1100)), "ü"]


def failed_buckets(store):
    return next(job for job in store.admin.show("job", "list")["jobs"] if job["name"] == "migrate")["failed_buckets"]


def metrics(admin):
    with urllib.request.urlopen(f"{admin.url}/metrics", timeout=30) as page:
        return page.read().decode()


@pytest.fixture(scope="module")
def many(minio):
    """A bucket that no test changes."""
    return filled(minio, MANY)


def test_the_commands_of_the_manual_move_a_bucket_between_two_servers(own_cairn, tmp_path):
    def follow(heading, words="", replace=None):
        return manual.run(heading, words, replace, manual.shell_of(own_cairn))

    with closing(SmallServer(tmp_path / "old")) as old:
        migrate = Migrate(own_cairn.start())
        filled(old, ["cat", "cat", "dog", "a//b"], new_bucket(old.start(), "photos", versioned=True))
        old.s3().delete_object(Bucket="photos", Key="dog")
        migrate.remote(old, name="old")

        follow("Choose buckets and keys")
        assert keys_of(own_cairn.s3(), "photos") == ["a//b", "cat"]
        assert "5 of 5 versions, 16 B of 16 B" in migrate.text("status", "photos", "--wait")
        assert "at most 100MiB/s" in follow("Limit, pause or cancel")
        filled(old, ["late"], "photos")
        filled(old, ["may"], new_bucket(old, "invoices"))
        # The remote is stored already, so `from` needs no key pair.
        follow("Migrate", "finish --all", {"https://minio.internal:9000": f"{old.endpoint} --yes"})
        expected = {bucket: contents_of(old, bucket) for bucket in ("photos", "invoices")}
    for bucket, contents in expected.items():
        assert differences(contents, contents_of(own_cairn, bucket)) == []
        line = migrate.of(bucket).status()
        assert (line["state"], line["proof"]["equal"]) == ("finished", True)


def test_start_takes_all_buckets_and_a_repeat_adds_only_the_new_ones(migrate, cairn, own_minio):
    buckets = sorted(filled(own_minio, ["key"]) for _ in range(6))
    remote = migrate.remote(own_minio)
    first = migrate.call("start", remote)["migrations"]
    assert [line["bucket"] for line in first] == buckets
    assert migrate.text("status", "--wait").count("following") == 6
    assert all(arrived(cairn, bucket) == ["key"] for bucket in buckets)

    migrate.of(buckets[0]).finish()
    filled(own_minio, ["key"], new_bucket(own_minio, random_name("later")))
    again = migrate.call("start", remote)
    assert [line["started"] for line in again["migrations"][:-1]] == [line["started"] for line in first[1:]]
    assert again["migrations"][-1]["bucket"].startswith("later")
    assert f"{buckets[0]}: left out, because its migration is finished" in again["notes"]


def test_a_refused_start_creates_nothing(migrate, cairn, minio, import_folder):
    bucket, own, taken = new_bucket(minio), new_bucket(cairn), random_name("taken")
    admin_cli(cairn).account(random_name("other")).client(cairn).create_bucket(Bucket=taken)
    old, itself = migrate.remote(minio), migrate.remote(cairn)
    before = cairn.s3().list_buckets()["Buckets"]
    for words, reason in [
        (["nowhere/photos"], "no remote 'nowhere'"),
        ([f"{old}/missing-bucket"], "NoSuchBucket"),
        ([old, "target"], "name the bucket at the source"),
        ([f"{old}/{bucket}", "Not_Valid"], "no valid name"),
        ([f"{old}/{bucket}", taken], "another account"),
        ([f"{old}/{bucket}", "--since", "yesterday"], "not a date"),
        ([f"{itself}/{own}/a/", f"{own}/b/"], "this bucket itself"),
        ([import_folder], "name the bucket"),
        ([import_folder, "target", "--write-back"], "needs an S3 source"),
    ]:
        assert reason in migrate.refusal("start", *words)
    assert cairn.s3().list_buckets()["Buckets"] == before
    assert "no migration into" in migrate.refusal("pause", own)

    migrate.start(minio, bucket)
    assert "finish or cancel" in migrate.refusal("start", f"{old}/{bucket}", "--latest-only")


def test_only_the_region_that_takes_the_writes_migrates(own_regions, minio):
    east, west = own_regions.link().east, own_regions.west
    admin_cli(east).account("shop").client(east).create_bucket(Bucket="photos")
    manual.run("Prepare for a failover", environment=manual.shell_of(east))
    own_regions.wait_in_step("photos")
    source = f"{Migrate(west).remote(minio)}/{new_bucket(minio)}"
    assert "another region" in Migrate(west).refusal("start", source, "photos", "--account", "shop")


def test_a_prefix_is_replaced_and_its_neighbours_stay_as_they_are(migrate, cairn, minio):
    source, target = filled(minio, ["in.", "in/a", "in/b/c", "in0"]), filled(cairn, ["out.", "out/own", "out0"])
    line = migrate.start(minio, f"{source}/in/", to=f"{target}/out/").finish()
    assert (line["total_versions"], line["total_bytes"]) == (2, 8)
    assert keys_of(cairn.s3(), target) == ["out.", "out/a", "out/b/c", "out/own", "out0"]


def test_a_slow_key_holds_back_only_its_cursor_and_is_copied_after_a_kill(own_cairn, minio, proxy, many):
    with proxy.hold(download_of(MANY[300])):
        migration = Migrate(own_cairn.start()).start(proxy, many)
        line = migration.wait_for(done_versions=len(MANY) - 1)
        assert (line["state"], line["total_versions"]) == ("copying", len(MANY))
        assert line["versions_per_second"] > 0 and line["seconds_left"] > 0
        own_cairn.kill()
    proxy.requests.clear()
    # The killed replicator leaves the roster a little later. That begins an epoch, which lists its open ranges again.
    proxy.down()
    own_cairn.start()
    wait_until(lambda: own_cairn.daemon.log().count("is member 1 of 1") >= 2, "the new replicator is alone")
    proxy.up()
    assert migration.wait_for(state="following")["copied_versions"] == len(MANY)
    assert arrived(own_cairn, many) == MANY
    assert {request.key for request in proxy.seen(is_download)} == {MANY[300]}
    assert [request.query["key-marker"] for request in proxy.seen(is_listing)] == [MANY[299]]

    proxy.requests.clear()
    migration.wait()
    assert not proxy.seen(lambda request: request.key or is_write(request))
    assert len(proxy.seen(is_listing)) == 5


def test_replicators_share_the_ranges_and_one_takes_over_from_the_other(own_cluster, minio, proxy, many):
    own_cluster.storage_count, own_cluster.gateway_count, own_cluster.replicator_count = 3, 1, 2
    cluster = own_cluster.start()
    cluster.stop_processes(cluster.processes("replicator"))
    migration = Migrate(cluster).start(proxy, many)
    assert "no replicator runs" in migration.status()["problem"]

    def copied_by(replicator):
        return re.search(r'versions_total{outcome="copied"} [1-9]', metrics(cluster.admin_of(replicator)))

    # Only every second key can be copied, so neither replicator gets through its ranges.
    with proxy.hold(lambda request: is_download(request) and request.key[-1] in "13579"):
        with proxy.hold(is_listing):
            cluster.start_processes(cluster.processes("replicator"))
            wait_until(lambda: all(f"member {n} of 2" in cluster.logs() for n in (1, 2)), "both are on the roster")
        wait_until(lambda: all(map(copied_by, cluster.processes("replicator"))), "both replicators copy")
        cluster.kill_processes(cluster.processes("replicator")[:1])
    assert migration.wait_for(state="following")["done_versions"] == len(MANY)
    assert differences(listed_versions(minio, many), listed_versions(cluster, many)) == []


@pytest.mark.parametrize(
    "outage",
    [
        lambda proxy: proxy.down(),
        lambda proxy: proxy.revoke_key(),
        lambda proxy: proxy.refuse(503, when=is_download),
    ],
    ids=["down", "revoked", "overloaded"],
)
def test_an_outage_is_shown_sets_nothing_aside_and_ends_by_itself(migrate, cairn, minio, proxy, outage):
    bucket = filled(minio, ["a", "b"])
    migrate.remote(proxy)
    with proxy.hold(is_listing) as held:
        migration = migrate.start(proxy, bucket)
        held.wait()
        assert re.search("time left +unknown", migrate.text("status", bucket))
        outage(proxy)
    line = migration.wait_for(problem=bool)
    assert (line["state"], line["set_aside"]) == ("copying", 0)
    proxy.heal()
    line = migration.wait_for(state="following")
    assert (line["problem"], line["set_aside"], arrived(cairn, bucket)) == (None, 0, ["a", "b"])


def test_a_key_with_a_server_error_is_named_and_stops_no_other(migrate, cairn, minio, proxy):
    bucket = filled(minio, ["broken", "sound"])
    proxy.refuse(500, "InternalError", about("broken"))
    migration = migrate.start(proxy, bucket)
    (failure,) = migration.wait_for(state="following", problem=None)["failures"]
    assert failure["key"] == "broken" and "InternalError" in failure["reason"]
    minio.s3().delete_object(Bucket=bucket, Key="broken")
    assert migration.wait()["set_aside"] == 0
    assert arrived(cairn, bucket) == ["sound"]


def test_a_hung_remote_delays_no_other_and_can_be_cancelled(migrate, cairn, minio, proxy):
    with proxy.hold(is_download) as held:
        hung = [migrate.start(proxy, filled(minio, ["key"])) for _ in range(5)]
        held.wait(4)
        assert migrate.start(minio, filled(minio, ["key"])).wait()["copied_versions"] == 1
        assert {migration.command("cancel")["state"] for migration in hung} == {"cancelled"}
        assert keys_of(cairn.s3(), hung[0].bucket) == []


def test_slow_buckets_make_way_for_the_others_of_their_remote(migrate, minio, many):
    slow = [migrate.start(minio, many, "--requests", "2", to=random_name("slow")) for _ in range(4)]
    for migration in slow:
        migration.wait_for(copied_versions=bool)
    migrate.start(minio, filled(minio, ["key"])).wait_for(copied_versions=1)
    assert {migration.status()["state"] for migration in slow} == {"copying"}


@pytest.mark.parametrize(
    ("fault", "reason"), [("unsort_listings", "sorted"), ("malform_listings", "malformed"), ("endless_listings", "end")]
)
def test_a_bad_listing_stops_the_migration_until_resume(migrate, cairn, minio, proxy, fault, reason):
    bucket = filled(minio, ["a", "b", "c"])
    migration = migrate.start(proxy, bucket)
    migration.wait()
    with getattr(proxy, fault)():
        line = migration.failing("status", "--wait")
    assert line["state"] == "stopped" and reason in line["problem"]
    wait_until(lambda: failed_buckets(cairn)[bucket] == line["problem"], "the job names the bucket")
    assert (migration.status()["state"], arrived(cairn, bucket)) == ("stopped", ["a", "b", "c"])
    migration.command("resume")
    assert migration.wait()["problem"] is None
    wait_until(lambda: bucket not in failed_buckets(cairn), "the job forgets the bucket")


def test_many_removals_wait_for_the_operator_while_copies_go_on(migrate, cairn, minio):
    keys = MANY[:103]
    bucket = filled(minio, keys)
    migration = migrate.start(minio, bucket)
    migration.wait()
    minio.s3().delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys[2:]]})
    filled(minio, ["new"], bucket)
    line = migration.failing("status", "--wait")
    assert (line["state"], line["held_removals"]) == ("held", 101)
    assert migration.command("resume")["state"] == "held"
    assert migration.failing("finish")["state"] == "held"
    assert arrived(cairn, bucket) == [*keys, "new"]
    wait_until(lambda: 'cairn_job_failed_buckets{name="migrate"} 1' in metrics(cairn.admin), "the metric shows it")

    migration.command("resume", "--allow-removals")
    assert (migration.wait()["hidden"]["keys"], arrived(cairn, bucket)) == (101, [*keys, "new"])
    assert migration.finish()["removed_versions"] == 101
    assert arrived(cairn, bucket) == [*keys[:2], "new"]


def test_a_stale_listing_does_not_undo_the_newer_copies_of_a_gateway(migrate, cairn, minio, proxy):
    bucket = filled(minio, ["rewritten"])
    migration = migrate.start(proxy, bucket)
    migration.wait()
    with ThreadPoolExecutor(1) as pool, proxy.hold_answer(is_listing, times=1) as held:
        waiting = pool.submit(migration.wait)
        held.wait()
        # The last body equals the listed one, so only the time tells the two versions apart.
        for body in (b"other", b"body"):
            filled(minio, ["new", "rewritten"], bucket, body)
            for key in ("new", "rewritten"):
                assert cairn.s3().get_object(Bucket=bucket, Key=key)["Body"].read() == body
            wait_until(lambda: listed_versions(cairn, bucket) == listed_versions(minio, bucket), "both are copied")
    assert waiting.result()["removed_versions"] == 0
    assert listed_versions(cairn, bucket) == listed_versions(minio, bucket)


def test_a_limit_is_lifted_while_it_holds_a_pass_back(migrate, minio):
    # At this limit, the pass would take over half an hour.
    migration = migrate.start(minio, filled(minio, "abcdefghij", body=bytes(200_000)), "--bandwidth", "1KiB")
    migration.wait_for(total_versions=10)
    migrate.start(minio, migration.bucket, to=random_name("unlimited")).wait()
    line = migration.command("set", "--requests", "500")
    assert (line["state"], line["bytes_per_second_limit"], line["requests_per_second_limit"]) == ("copying", 1024, 500)
    assert migration.command("set", "--bandwidth", "none")["bytes_per_second_limit"] is None
    assert migration.wait()["done_bytes"] == 2_000_000


def test_a_pause_copies_nothing_and_a_start_after_cancel_keeps_the_copies(migrate, cairn, minio, proxy):
    bucket = filled(minio, ["changed", "same"])
    migration = migrate.start(proxy, bucket)
    cairn.admin.command("job", "run", "migrate", "--wait")
    migration.command("pause")
    filled(minio, ["changed", "new"], bucket, b"later")
    assert migration.failing("status", "--wait")["state"] == "paused"
    migrate.start(minio, bucket, to=random_name("witness")).wait()

    assert migration.command("cancel")["copied_versions"] == 2
    assert keys_of(cairn.s3(), bucket) == ["changed", "same"]
    assert "has ended" in migrate.refusal("finish", bucket)
    assert migrate.start(proxy, bucket).wait()["conflicts"] == 0
    assert migration.differences() == []
    assert len(proxy.seen(download_of("same"))) == 1


def test_findings_keep_the_source_and_the_lifecycle_rules_waiting_until_force(migrate, cairn, minio, proxy):
    bucket = filled(minio, ["archived", "expired"])
    proxy.refuse(403, "InvalidObjectState", download_of("archived"))
    migration = migrate.start(proxy, bucket)
    set_rules(cairn.s3(), bucket, rule("all", Expiration={"Date": PAST}))
    line = migration.failing("finish")
    assert (line["state"], line["set_aside"], line["proof"]["equal"]) == ("following", 1, False)
    assert re.search("archived +set-aside +.*restore it", migrate.text("status", bucket))
    walk(cairn)
    assert arrived(cairn, bucket) == ["expired"]

    line = migration.finish("--force")
    assert (line["state"], line["proof"]["equal"]) == ("finished", False)
    walk(cairn)
    assert keys_of(cairn.s3(), bucket) == []


def test_finish_outlasts_its_command_and_a_kill(own_cairn, minio, proxy):
    bucket = filled(minio, ["a", "b"])
    migration = Migrate(own_cairn.start()).start(proxy, bucket)
    migration.wait()
    words = [cairn_binary(), "migrate", "finish", bucket]
    with proxy.hold(about("b")) as held:
        with subprocess.Popen(words, env=admin_environment(own_cairn), stderr=subprocess.PIPE, text=True) as command:
            advice, progress = command.stderr.readline(), command.stderr.readline()
            command.terminate()
        assert f"`cairn migrate pause {bucket}` gives the attempt up" in advice
        assert re.match(rf"{bucket}: finishing, \d of 2 versions", progress)
        held.wait()
        own_cairn.kill()
    own_cairn.start()
    assert migration.wait_for(state="finished")["proof"]["versions"] == 2


def test_a_pause_gives_a_finish_up(migrate, minio, proxy):
    migration = migrate.start(proxy, filled(minio, ["key"]))
    migration.wait()
    with ThreadPoolExecutor(1) as pool, proxy.hold(about("key")) as held:
        finishing = pool.submit(migration.failing, "finish")
        held.wait()
        migration.command("pause")
        assert finishing.result()["state"] == "paused"
    migration.command("resume")
    line = migration.wait()
    assert (line["state"], line["proof"]) == ("following", None)
