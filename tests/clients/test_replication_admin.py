"""The commands of `cairn admin replication`: with two buckets of one server, and with two linked regions."""

import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import DEPLOYMENTS
from harness.accounts import Refused, admin_cli, random_name
from harness.errors import refused
from harness.regions import two_regions, versions_of, wait_for_object
from harness.waiting import wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own")


@pytest.fixture(scope="module")
def regions(request, work_directory):
    with two_regions(work_directory, request.config.stash[DEPLOYMENTS]) as regions:
        yield regions.link()


class Source:
    """A new source bucket in a store, with methods that run `cairn admin replication` commands on it. `copy` is the
    name of the destination bucket that `enable` uses."""

    def __init__(self, store, name=None):
        self.store, self.s3, self.admin = store, store.s3(), admin_cli(store)
        self.name = name or random_name("source")
        self.copy = f"{self.name}-copy"
        self.s3.create_bucket(Bucket=self.name)

    def call(self, verb, *options):
        return self.admin.call("replication", verb, self.name, *options)

    def text(self, verb, *options):
        return self.admin.text("replication", verb, self.name, *options)

    def enable(self, *options):
        return self.call("enable", "--bucket", self.copy, *options)

    def put(self, key, body=b"body"):
        return self.s3.put_object(Bucket=self.name, Key=key, Body=body).get("VersionId")

    def route(self):
        (route,) = self.call("status")["routes"]
        return route

    def wait_for(self, state="in-step"):
        wait_until(lambda: self.route()["state"] == state, f"{self.name} is {state}")

    def verify(self, *options):
        """Returns the result of `verify`, after checking that the exit status agrees with it."""
        done = self.admin.run("replication", "verify", self.name, *options, "--json")
        assert done.stdout, done.stderr
        verified = json.loads(done.stdout)
        assert done.returncode == (0 if verified["equal"] else 1)
        return verified

    def copied_keys(self):
        return [version[0] for version in versions_of(self.store, self.copy)]


@pytest.fixture
def source(regions):
    return Source(regions.east)


def findings(verified):
    return [(one["key"], one["kind"]) for direction in verified["directions"] for one in direction["differences"]]


def test_enable_creates_the_destination_and_copies_what_exists(source):
    source.put("old")
    source.put("large", os.urandom(9 << 20))
    assert source.enable("--existing")["created"]
    assert not source.enable("--existing")["created"]
    source.put("new")
    source.wait_for()
    assert source.s3.get_bucket_versioning(Bucket=source.name)["Status"] == "Enabled"
    assert len(source.s3.get_bucket_replication(Bucket=source.name)["ReplicationConfiguration"]["Rules"]) == 1
    assert versions_of(source.store, source.copy) == versions_of(source.store, source.name)
    (direction,) = source.verify("--deep")["directions"]
    assert (direction["versions"], direction["unequal"]) == (3, 0)
    assert source.text("verify").endswith("\nequal\n")
    assert source.route()["proven_equal_at_ms"] and "in step" in source.text("status")
    everything = source.admin.call("replication", "status")["routes"]
    assert {"region": None, "bucket": source.copy} in [route["destination"] for route in everything]


def test_prefixes_and_old_versions_limit_what_is_sent(source):
    source.put("a/old")
    source.enable("--prefix", "a/", "--prefix", "b/")
    for key in ("a/new", "b/new", "c/new"):
        source.put(key)
    source.wait_for()
    assert source.copied_keys() == ["a/new", "b/new"]
    assert source.verify()["equal"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--to", "nowhere"], "no region 'nowhere'"),
        (["--bucket", "NAME"], "with itself"),
        (["--bucket", "Not A Name"], "not the name of a bucket"),
        (["--bucket", "COPY", "--one-writer"], "another region"),
        (["--bucket", "COPY", *(f"--prefix={number}/" for number in range(11))], "prefixes"),
    ],
)
def test_a_refused_enable_changes_nothing(source, options, message):
    with pytest.raises(Refused, match=message):
        source.call("enable", *({"NAME": source.name, "COPY": source.copy}.get(word, word) for word in options))
    assert "Status" not in source.s3.get_bucket_versioning(Bucket=source.name)
    assert source.copy not in [bucket["Name"] for bucket in source.s3.list_buckets()["Buckets"]]
    with pytest.raises(Refused, match="no replication"):
        source.call("verify")


def test_pause_holds_changes_back_and_disable_ends_the_replication(source):
    source.enable()
    assert source.call("pause")["routes"][0]["state"] == "paused"
    source.put("held")
    verified = source.verify()
    assert verified["equal"] and verified["directions"][0]["in_flight"] == 1
    assert (source.route()["lag_versions"], source.copied_keys()) == (1, [])
    source.call("resume")
    source.wait_for()
    assert source.call("disable")["routes"] == []
    assert source.copied_keys() == ["held"]
    with pytest.raises(Refused, match="no replication"):
        source.call("pause")


def test_verify_names_what_clients_did_to_replicas_and_repair_does_not_undo_it(source):
    source.enable()
    versions = {key: source.put(key) for key in ("local", "removed", "tagged")}
    source.wait_for()
    source.s3.delete_object(Bucket=source.name, Key="local", VersionId=versions["local"])
    source.wait_for()
    assert source.verify()["equal"]
    source.s3.delete_object(Bucket=source.copy, Key="removed", VersionId=versions["removed"])
    source.s3.put_object_tagging(Bucket=source.copy, Key="tagged", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    expected = [
        ("local", "removed-at-source"),
        ("removed", "removed-at-destination"),
        ("tagged", "changed-at-destination"),
    ]
    for options in ([], ["--repair"]):
        verified = source.verify(*options)
        assert (verified["equal"], findings(verified)) == (False, expected)
    assert versions["removed"] in source.admin.run("replication", "verify", source.name).stdout.decode()
    assert source.copied_keys() == ["local", "tagged"]


@pytest.mark.parametrize("command", [["verify", "--repair"], ["resync"]])
def test_a_destination_that_was_created_anew_is_filled_again(source, command):
    source.enable()
    version = source.put("kept")
    source.wait_for()
    source.s3.delete_object(Bucket=source.copy, Key="kept", VersionId=version)
    source.s3.delete_bucket(Bucket=source.copy)
    assert source.enable()["created"]
    assert findings(source.verify()) == [("kept", "missing")]
    source.call(*command)
    source.wait_for()
    assert source.verify()["equal"] and source.copied_keys() == ["kept"]


def test_failures_lists_what_the_destination_refuses(source):
    source.enable()
    assert source.call("failures")["failures"] == []
    source.s3.delete_bucket(Bucket=source.copy)
    version = source.put("refused")
    (failure,) = wait_until(lambda: source.call("failures")["failures"], "the version is set aside")
    assert (failure["key"], failure["version_id"], failure["reason"]) == ("refused", version, "DstBucketNotFound")
    assert "DstBucketNotFound" in source.text("failures")
    source.enable()
    assert source.verify("--repair")["equal"]
    source.wait_for()
    assert (source.call("failures")["failures"], source.copied_keys()) == ([], ["refused"])


@pytest.mark.alone
def test_verify_finds_no_difference_while_both_sides_write(source):
    source.enable("--two-way", "--deletes")
    stop = threading.Event()

    def write(bucket, other):
        s3, written = source.store.s3(), []
        while not stop.is_set():
            key = f"key-{len(written) % 20}"
            written.append({"Key": key, "VersionId": s3.put_object(Bucket=bucket, Key=key, Body=b"x")["VersionId"]})
            if len(written) % 10 == 0:
                wait_for_object(s3, Bucket=other, **written[-1])
                wait_for_object(s3, Bucket=other, **written[-2])
                s3.put_object_tagging(Bucket=other, **written[-1], Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
                s3.delete_object(Bucket=other, **written[-2])
                s3.delete_object(Bucket=bucket, **written[-3])

    busy_runs = []

    def verified_often():
        verified = source.verify()
        assert len(verified["directions"]) == 2 and findings(verified) == []
        busy_runs.extend(direction for direction in verified["directions"] if direction["in_flight"])
        return len(busy_runs) >= 12

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, source.name, source.copy), pool.submit(write, source.copy, source.name)]
        try:
            wait_until(verified_often, "verify has seen undelivered changes twelve times")
        finally:
            stop.set()
        for writer in writers:
            writer.result()


def test_an_existing_bucket_of_another_region_needs_its_administrators_consent(regions):
    east = Source(regions.east)
    west = Source(regions.west, east.name)
    west.put("secret")
    for options in ([], ["--two-way", "--existing"]):
        with pytest.raises(Refused, match=f"replication accept {east.name} --from east"):
            east.call("enable", "--to", "west", *options)
    assert "Status" not in west.s3.get_bucket_versioning(Bucket=west.name)

    west.call("accept", "--from", "east")
    assert not east.call("enable", "--to", "west", "--two-way", "--existing")["created"]
    wait_for_object(east.s3, Bucket=east.name, Key="secret")
    regions.wait_in_step(east.name)
    verified = east.verify("--deep")
    assert verified["equal"]
    assert [(one["source"]["region"], one["versions"]) for one in verified["directions"]] == [(None, 0), ("west", 1)]

    west.call("accept", "--from", "east", "--revoke")
    east.put("late")
    (failure,) = wait_until(lambda: east.call("failures")["failures"], "the version is refused")
    assert failure["reason"] == "DstPutObjectNotPermitted"


def test_a_destination_cannot_widen_the_rule_of_its_source(regions):
    east, west = Source(regions.east), admin_cli(regions.west)
    east.put("private/old")
    assert east.call("enable", "--to", "west", "--prefix", "public/")["created"]
    rules = east.s3.get_bucket_replication(Bucket=east.name)["ReplicationConfiguration"]
    east.put("public/new")
    east.wait_for()
    # West's administrator can also run `verify` for the replication from east to west.
    assert [one["versions"] for one in west.call("replication", "verify", east.name)["directions"]] == [1]

    with pytest.raises(Refused, match="must agree"):
        west.call("replication", "enable", east.name, "--to", "east", "--two-way", "--existing")
    assert east.s3.get_bucket_replication(Bucket=east.name)["ReplicationConfiguration"] == rules
    east.call("disable")
    with pytest.raises(Refused, match="must agree"):
        west.call("replication", "enable", east.name, "--to", "east", "--two-way", "--existing")
    assert [version[0] for version in versions_of(regions.west, east.name)] == ["public/new"]


def test_create_bucket_fails_on_a_bucket_made_by_another_region_until_root_accepts_it(regions):
    east, west = Source(regions.east), regions.west.s3()
    for _ in range(2):
        east.call("enable", "--to", "west", "--two-way")
        with refused(409, "BucketAlreadyExists"):
            west.create_bucket(Bucket=east.name)
    admin_cli(regions.west).call("replication", "accept", east.name, "--from", "east")
    west.create_bucket(Bucket=east.name)


def test_a_revocation_removes_the_rule_from_a_bucket_that_the_region_has_created(regions):
    east, west = Source(regions.east), admin_cli(regions.west)
    east.call("enable", "--to", "west", "--two-way")
    assert len(west.call("replication", "status", east.name)["routes"]) == 1
    west.call("replication", "accept", east.name, "--from", "east", "--revoke")
    assert west.call("replication", "status", east.name)["routes"] == []


@pytest.mark.heavy
def test_a_region_creates_a_limited_number_of_buckets_for_root(own_regions):
    east, west = Source(own_regions.link().east), own_regions.west

    def create(number):
        # Returns whether west has created one more bucket. `enable` first asks west to create the destination bucket.
        # Then `enable` always fails, because this source already has its one `--one-writer` destination. The error
        # message shows whether west created the bucket.
        with pytest.raises(Refused) as refusal:
            east.call("enable", "--to", "west", "--bucket", f"made-{number}", "--one-writer")
        return "is ready to receive" in str(refusal.value)

    east.call("enable", "--to", "west", "--one-writer")
    # West creates at most 256 buckets for east. The command above has created the first one.
    assert all(map(create, range(255)))
    assert not create(255) and len(west.s3().list_buckets()["Buckets"]) == 256
    # The limit does not count deleted buckets, or buckets that west's administrator has accepted.
    west.s3().delete_bucket(Bucket="made-0")
    admin_cli(west).call("replication", "accept", east.name, "--from", "east")
    assert create(255)
    wait_until(lambda: create(256), "the deleted bucket no longer counts")
    assert not create(257)
