"""Lifecycle rules remove and move exactly what they name, and the preview says so beforehand."""

import json
import tempfile
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from harness import manual
from harness.deployment import Server
from harness.lifecycle import NEVER, PAST, entries_of, keys_of, rule, set_rules, set_versioning, walk, walk_job
from harness.processes import cairn_binary, run
from harness.tiers import add_tier, counter, small_server, tier_info
from harness.waiting import wait_until
from harness.wire import Wire

MARKER = "marker"
LARGE = 128 * 1024
DAY = {"Days": 1}
TAG = {"Key": "kind", "Value": "scratch"}
OLDEST_DUE = "cairn_lifecycle_oldest_due_seconds"


@pytest.fixture(scope="module")
def hasty(work_directory):
    """A server whose days last one second."""
    with small_server(tempfile.mkdtemp(dir=work_directory), "--lifecycle-day", "1s") as server:
        yield server


@pytest.fixture
def server(own_server) -> Server:
    """A server for one test, not started yet."""
    own_server.disk_count = 1
    return own_server


def write(s3, bucket, histories, **options):
    """Writes the versions of each key from oldest to newest. A version is a size or MARKER."""
    for key, history in histories.items():
        for version in history:
            if version == MARKER:
                s3.delete_object(Bucket=bucket, Key=key)
            else:
                s3.put_object(Bucket=bucket, Key=key, Body=b"x" * version, **options)


def contents(s3, bucket, field="Size"):
    """Returns for each key its markers, and then one field of its versions from newest to oldest."""
    found = {}
    for entry in entries_of(s3, bucket):
        found.setdefault(entry["Key"], []).append(entry.get(field, MARKER))
    return found


def wait_for(read, expected):
    def is_reached():
        if (found := read()) != expected:
            raise ValueError(found)
        return True

    wait_until(is_reached, f"the rules leave {expected}")


def previewed(store, *words):
    """Returns count, bytes and first keys by rule and action."""
    rules = store.admin.show("lifecycle", "preview", *words)["rules"]
    actions = {(each["id"], name): action for each in rules for name, action in each["actions"].items()}
    return {name: (action["count"], action["bytes"], action["first_keys"]) for name, action in actions.items()}


def filters_and_dates(s3, bucket):
    kept = {"days": [1], "days0": [1], "future/a": [1], "late/a": [1], "off/a": [1], "untagged": [1]}
    kept |= {"size/2": [2], "size/4": [4]}
    write(s3, bucket, kept | {"days/": [1], "days/ü &+": [LARGE], "date/a": [1], "size/3": [3], "late/soon": [1]})
    write(s3, bucket, {"tagged": [1]}, Tagging="kind=scratch")
    write(s3, bucket, {"and/both": [1], "elsewhere": [1]}, Tagging="a=1&b=2")
    write(s3, bucket, {"and/one": [1]}, Tagging="a=1&kind=other")
    both = [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}]
    set_rules(
        s3,
        bucket,
        rule("days", "days/", Expiration=DAY),
        rule("date", "date/", Expiration={"Date": PAST}),
        rule("future", "future/", Expiration={"Date": "2999-01-01T00:00:00Z"}),
        rule("late", "late/", Expiration={"Days": NEVER}),
        rule("earlier wins", "late/s", Expiration=DAY),
        rule("off", "off/", Expiration=DAY, Status="Disabled"),
        rule("size", {"And": {"ObjectSizeGreaterThan": 2, "ObjectSizeLessThan": 4}}, Expiration=DAY),
        rule("tag", {"Tag": TAG}, Expiration=DAY),
        rule("and", {"And": {"Prefix": "and/", "Tags": both}}, Expiration=DAY),
    )
    return lambda: contents(s3, bucket), kept | {"elsewhere": [1], "and/one": [1]}


def versions_and_markers(s3, bucket):
    set_versioning(s3, bucket)
    write(s3, bucket, {"current": [1, 2], "old": [1, MARKER, 2, 3], "newest": [1, 2, 3, 4, 5], "all": [1, 2]})
    write(s3, bucket, {"marker/lone": [MARKER], "marker/hiding": [1, MARKER], "unnamed": [MARKER]})
    noncurrent = {"NoncurrentDays": 1}
    set_rules(
        s3,
        bucket,
        rule("current", "current", Expiration=DAY),
        rule("old", "old", NoncurrentVersionExpiration=noncurrent),
        rule("newest", "newest", NoncurrentVersionExpiration=noncurrent | {"NewerNoncurrentVersions": 2}),
        rule("all", "all", Expiration=DAY, NoncurrentVersionExpiration=noncurrent),
        rule("marker", "marker/", Expiration={"ExpiredObjectDeleteMarker": True}),
    )
    left = {"current": [MARKER, 2, 1], "old": [3], "newest": [5, 4, 3], "marker/hiding": [MARKER, 1]}
    return lambda: contents(s3, bucket), left | {"unnamed": [MARKER]}


def suspended_with_old_form(s3, bucket):
    set_versioning(s3, bucket)
    write(s3, bucket, {"key": [1]})
    set_versioning(s3, bucket, "Suspended")
    write(s3, bucket, {"key": [2], "other": [3]})
    set_rules(s3, bucket, {"Status": "Enabled", "Prefix": "k", "Expiration": DAY})
    return lambda: contents(s3, bucket), {"key": [MARKER, 1], "other": [3]}


def uploads(s3, bucket):
    for key in ("a/1", "a/1", "b/1", "c/1", "d/1"):
        s3.create_multipart_upload(Bucket=bucket, Key=key)
    days = {"a/": 1, "c/": 1, "d/": NEVER}
    aborts = [rule(at, at, AbortIncompleteMultipartUpload={"DaysAfterInitiation": days[at]}) for at in days]
    set_rules(s3, bucket, *aborts, rule("objects only", Expiration=DAY))
    return lambda: [upload["Key"] for upload in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]], ["b/1", "d/1"]


def transitions_and_locks(s3, bucket):
    set_versioning(s3, bucket)
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    until = datetime.now(UTC) + timedelta(days=1)
    write(s3, bucket, {"old/held": [LARGE]}, ObjectLockLegalHoldStatus="ON")
    write(s3, bucket, {"old/retained": [1]}, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    write(s3, bucket, {"old/held": [1], "old/retained": [1], "old/free": [LARGE, 1]})
    write(s3, bucket, {"days/large": [LARGE, LARGE], "days/small": [LARGE - 1], "tiny": [0]})
    write(s3, bucket, {"days/colder": [LARGE]}, StorageClass="DEEP_ARCHIVE")
    steps = [{"Days": days, "StorageClass": name} for days, name in ((0, "STANDARD_IA"), (1, "GLACIER"))]
    set_rules(
        s3,
        bucket,
        rule("days", "days/", Transitions=steps),
        rule("date", {"ObjectSizeLessThan": 1}, Transitions=[{"Date": PAST, "StorageClass": "ONEZONE_IA"}]),
        rule("move", "old/", NoncurrentVersionTransitions=[{"NoncurrentDays": 1, "StorageClass": "GLACIER_IR"}]),
        rule("remove", "old/", NoncurrentVersionExpiration={"NoncurrentDays": 1}),
    )
    return lambda: contents(s3, bucket, "StorageClass"), {
        "days/large": ["GLACIER", "STANDARD"],
        "days/small": ["STANDARD"],
        "days/colder": ["DEEP_ARCHIVE"],
        "tiny": ["ONEZONE_IA"],
        "old/held": ["STANDARD", "GLACIER_IR"],
        "old/retained": ["STANDARD", "STANDARD"],
        "old/free": ["STANDARD"],
    }


def test_every_form_of_rule_acts_on_exactly_what_it_names(hasty, bucket_names):
    """All forms share one test, so that their days pass together. The slowest comes first."""
    s3, checks = hasty.s3(), []
    for form in (versions_and_markers, filters_and_dates, suspended_with_old_form, uploads, transitions_and_locks):
        s3.create_bucket(Bucket=(bucket := bucket_names()))
        checks.append(form(s3, bucket))
    for read, expected in checks:
        wait_for(read, expected)
    assert [read() for read, _ in checks] == [expected for _, expected in checks]
    assert "lifecycle-day is 1s" in (hasty.directory / "server.log").read_text()


def test_the_preview_counts_what_the_rules_of_a_file_would_do_and_changes_nothing(store, s3, bucket, tmp_path):
    write(s3, bucket, {"z/null": [9]})
    set_versioning(s3, bucket)
    write(s3, bucket, {"z/a": [1, 2, 3], "z/b": [4], "y": [LARGE], "x": [1]})
    set_versioning(s3, bucket, "Suspended")
    upload = s3.create_multipart_upload(Bucket=bucket, Key="z/upload")["UploadId"]
    s3.upload_part(Bucket=bucket, Key="z/upload", UploadId=upload, PartNumber=1, Body=b"12345")
    before, file = contents(s3, bucket), tmp_path / "rules"
    rules = [
        rule("löschen", "z/", Expiration={"Days": 30}, AbortIncompleteMultipartUpload={"DaysAfterInitiation": 1}),
        rule("old", "z/", NoncurrentVersionExpiration={"NoncurrentDays": 1}),
        rule("cold", "y", Transitions=[{"Date": PAST, "StorageClass": "GLACIER"}]),
    ]
    # These prefixes make the file longer than a request may be, and the preview longer than one call.
    rules += [rule(str(number), f"yy{number}/{'p' * 900}", Expiration=DAY) for number in range(100)]
    rules += [rule(str(number), f"zz{number}/{'p' * 900}", Expiration=DAY) for number in range(100, 300)]
    file.write_text(json.dumps({"Rules": rules}, indent=2, ensure_ascii=False), "utf-8-sig", newline="\r\n")
    assert previewed(store, bucket, "--rules", file, "--at", "2999-01-01") == {
        ("löschen", "abort"): (1, 5, ["z/upload"]),
        ("löschen", "hide"): (2, 7, ["z/a", "z/b"]),
        ("löschen", "remove"): (1, 9, ["z/null"]),
        ("old", "remove"): (2, 3, ["z/a"]),
        ("cold", "move to GLACIER"): (1, LARGE, ["y"]),
    }

    xml = "<Rule><ID>all</ID><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule>"
    file.write_text(f'\n<?xml version="1.0"?>\n<LifecycleConfiguration>\n  {xml}\n</LifecycleConfiguration>\n')
    assert previewed(store, bucket, "--rules", file) == {}
    assert contents(s3, bucket) == before
    for words, complaint in [
        ([bucket], "has no lifecycle rules"),
        (["no-such-bucket", "--rules", file], "there is no bucket"),
        ([bucket, "--rules", file, "--at", "2030-02-30"], "is not a date"),
        ([bucket, "--rules", __file__], "must be XML, or JSON"),
    ]:
        assert complaint in store.admin.refusal("lifecycle", "preview", *words)


@pytest.mark.slow
def test_the_preview_counts_the_older_null_version_that_a_null_marker_replaces(hasty, bucket_names, tmp_path):
    s3, file, expiry = hasty.s3(), tmp_path / "rules", rule("all", Expiration={"Date": PAST})
    s3.create_bucket(Bucket=(bucket := bucket_names()))
    write(s3, bucket, {"key": [9]})
    set_versioning(s3, bucket)
    write(s3, bucket, {"key": [1, 2]})
    set_versioning(s3, bucket, "Suspended")
    file.write_text(json.dumps({"Rules": [expiry]}))
    shown = previewed(hasty, bucket, "--rules", file)
    set_rules(s3, bucket, expiry)
    wait_for(lambda: contents(s3, bucket), {"key": [MARKER, 2, 1]})
    assert shown == {("all", "hide"): (1, 2, ["key"]), ("all", "remove"): (1, 9, ["key"])}


@pytest.mark.slow
def test_the_commands_of_the_manual_preview_and_set_rules(server, tmp_path):
    s3 = server.start().s3()
    s3.create_bucket(Bucket="photos")
    write(s3, "photos", {"cat.jpg": [1], "exports/2019.zip": [2], "tmp/a\x1b[2J": [3], "zebra.jpg": [1]})
    environment = manual.shell_of(server)
    (tmp_path / "rules.json").write_text(manual.block("Write lifecycle rules", language="json"))

    def follow(heading):
        replace = {"rules.json": tmp_path / "rules.json", "http://127.0.0.1:9000": server.endpoint}
        return manual.run(heading, replace=replace, environment=environment)

    shown = follow("Preview the rules")
    assert "exports/2019.zip" in shown and "tmp/a" in shown and "\x1b" not in shown
    follow("Set the rules")
    follow("Apply the rules now")
    assert list(contents(s3, "photos")) == ["cat.jpg", "tmp/a\x1b[2J", "zebra.jpg"]
    assert "lifecycle-day" not in server.logs()


@pytest.mark.faults
def test_a_walk_reads_only_named_prefixes_and_is_not_repeated_after_a_restart(server):
    s3 = server.start().s3()
    for bucket in ("ruled", "plain", "later"):
        s3.create_bucket(Bucket=bucket)
        write(s3, bucket, {key: [1] for key in ("a", "b/1", "b/2", "c", "d/1", "e")})
    server.stop()
    server.extra = ["--lifecycle-day", "23h"]  # has no midnight, at which another walk would begin
    s3 = server.start().s3()
    set_rules(s3, "ruled", rule("b", "b/", Expiration=DAY), rule("d", "d/", Expiration={"Date": PAST}))
    wait_until(lambda: walk_job(server)["progress"].get("removed"), "the walk is done")
    assert counter(server, "cairn_lifecycle_walked_versions_total") == 3
    server.kill()
    s3 = server.start().s3()
    set_rules(s3, "later", rule("a", "a", Expiration={"Date": PAST}))
    wait_until(lambda: "a" not in keys_of(s3, "later"), "the new rule acts")
    wait_for(lambda: counter(server, "cairn_lifecycle_walked_versions_total"), 1)


@pytest.mark.faults
def test_a_key_with_several_pages_of_versions_keeps_exactly_its_newest(hasty):
    s3 = hasty.s3()
    s3.create_bucket(Bucket="deep")
    set_versioning(s3, "deep")
    with ThreadPoolExecutor(4) as pool:
        # The first page ends among the versions that stay.
        list(pool.map(lambda key: s3.put_object(Bucket="deep", Key=key), ["a"] * 200 + ["b"] * 600))
    newest = {key: ids[:101] for key, ids in contents(s3, "deep", "VersionId").items()}
    set_rules(
        s3, "deep", rule("few", NoncurrentVersionExpiration={"NoncurrentDays": 1, "NewerNoncurrentVersions": 100})
    )
    wait_for(lambda: contents(s3, "deep", "VersionId"), newest)
    walk(hasty)
    assert contents(s3, "deep", "VersionId") == newest


@pytest.mark.faults
def test_a_hung_tier_delays_only_its_own_moves_and_shows_in_the_metric(server, hasty, request):
    server.extra = ["--lifecycle-day", "2s"]
    s3, wire = server.start().s3(), Wire([hasty.address])
    request.addfinalizer(wire.close)
    hasty.s3().create_bucket(Bucket="tier")
    add_tier(server, "cold", wire.url.replace("https", "http"), "tier")
    server.admin.command("class", "set", "GLACIER", "--tier", "cold")
    wire.freeze()
    for bucket in ("ruled", "plain"):
        s3.create_bucket(Bucket=bucket)
    write(s3, "plain", {"key": [LARGE]}, StorageClass="GLACIER")
    write(s3, "ruled", {"a": [LARGE]})
    classes = {"a": "GLACIER", "b": "STANDARD_IA"}
    moves = [rule(key, key, Transitions=[{"Date": PAST, "StorageClass": name}]) for key, name in classes.items()]
    set_rules(s3, "ruled", *moves, rule("c", "c", Expiration={"Date": PAST}))
    # They hang at the tier's owner record, before they have noted an intent.
    wait_until(lambda: walk_job(server)["running_since"] and counter(server, OLDEST_DUE) >= 1, "the moves hang")

    write(s3, "ruled", {"b": [LARGE], "c": [1]})
    wait_for(lambda: contents(s3, "ruled", "StorageClass"), {"a": ["STANDARD"], "b": ["STANDARD_IA"]})
    wait_until(lambda: 2 <= counter(server, OLDEST_DUE) < 600, "the metric shows the age of the moves")
    wire.cut()
    wait_until(lambda: '"a" to GLACIER' in walk_job(server)["failed_buckets"]["ruled"], "the list names the key")
    wire.restore()
    wait_until(lambda: tier_info(server, "cold")["versions"] == 2, "both versions are on the tier")
    wait_until(lambda: counter(server, OLDEST_DUE) == 0 and not walk_job(server)["failed_buckets"], "all is well")
    assert s3.get_object(Bucket="plain", Key="key")["Body"].read() == b"x" * LARGE


@pytest.mark.faults
def test_nothing_expires_during_an_unfinished_restore(server, tmp_path):
    s3, backup, (disk,) = server.start().s3(), tmp_path / "backup", server.disks()
    s3.create_bucket(Bucket="restored")
    write(s3, "restored", {"key": [1]})
    set_rules(s3, "restored", rule("all", Expiration=DAY))
    server.admin.command("metadata", "backup", backup)
    server.stop()
    flags = ["--replace", "--data", disk, "--cluster-key-file", disk / "cluster-key"]
    run([cairn_binary(), "admin", "metadata", "restore", backup, *flags])
    server.extra = ["--lifecycle-day", "1s"]
    s3 = server.start().s3()
    wait_until(lambda: previewed(server, "restored"), "the object is due")
    assert "finish-restore" in server.admin.refusal("job", "run", "walk", "--wait")
    assert keys_of(s3, "restored") == ["key"]
    server.admin.command("metadata", "finish-restore")
    wait_for(lambda: keys_of(s3, "restored"), [])
