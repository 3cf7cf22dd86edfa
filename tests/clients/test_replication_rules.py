"""S3's replication configuration: its documents, which versions its rules select, and the status headers."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from conftest import remove_bucket
from harness.accounts import new_account, new_bucket_name
from harness.errors import refused
from harness.regions import versions_of, wait_for_object
from harness.replication import ON, ROLE, create_versioned, rule, set_rules
from harness.waiting import DEADLINE_SECONDS, wait_until


@pytest.fixture
def versioned(store, s3):
    """A function that makes a bucket with versioning. All of these buckets are deleted after the test."""
    names = []

    def make():
        names.append(create_versioned(s3, new_bucket_name()))
        return names[-1]

    yield make
    for name in names:
        s3.delete_bucket_replication(Bucket=name)
    for name in names:
        remove_bucket(store.s3(retries=3), name)


def rules_of(s3, bucket):
    configuration = s3.get_bucket_replication(Bucket=bucket)["ReplicationConfiguration"]
    assert configuration["Role"] == ROLE
    return configuration["Rules"]


def status_of(s3, bucket, key):
    return s3.head_object(Bucket=bucket, Key=key).get("ReplicationStatus")


def wait_for_status(s3, bucket, key, status):
    wait_until(lambda: status_of(s3, bucket, key) == status, f"{key} is {status}")


def keys_of(store, bucket):
    return sorted({version[0] for version in versions_of(store, bucket)})


def test_a_configuration_with_every_element_is_given_back_and_deleted(s3, versioned):
    source, first, second = versioned(), versioned(), versioned()
    everything = {
        "Account": "123456789012",
        "StorageClass": "STANDARD_IA",
        "AccessControlTranslation": {"Owner": "Destination"},
        "EncryptionConfiguration": {"ReplicaKmsKeyID": "arn:aws:kms:us-east-1:123456789012:key/k"},
        "ReplicationTime": {**ON, "Time": {"Minutes": 15}},
        "Metrics": {**ON, "EventThreshold": {"Minutes": 15}},
    }
    selection = {"SseKmsEncryptedObjects": ON, "ReplicaModifications": ON}
    tags = [{"Key": "b", "Value": "2"}, {"Key": "a", "Value": ""}]
    rules = [
        rule(first, 5, to=everything, SourceSelectionCriteria=selection, DeleteMarkerReplication=ON),
        rule(second, 0, Filter={"And": {"Prefix": "<a & b>/", "Tags": tags}}, ExistingObjectReplication=ON),
        rule(second, 9, Filter={"Tag": tags[0]}, Status="Disabled"),
    ]
    set_rules(s3, source, *rules)
    assert rules_of(s3, source) == rules
    for _ in range(2):
        assert s3.delete_bucket_replication(Bucket=source)["ResponseMetadata"]["HTTPStatusCode"] == 204
        with refused(404, "ReplicationConfigurationNotFoundError"):
            s3.get_bucket_replication(Bucket=source)
    s3.put_bucket_versioning(Bucket=source, VersioningConfiguration={"Status": "Suspended"})


def test_a_thousand_rules_are_accepted(s3, versioned):
    source, destination = versioned(), versioned()
    rules = [rule(destination, number, Filter={"Prefix": f"{number}/"}) for number in range(1000)]
    set_rules(s3, source, *rules)
    assert rules_of(s3, source) == rules


@pytest.mark.client("awscli")
@pytest.mark.slow
def test_awscli_sets_reads_and_deletes_rules(store, s3, versioned):
    source, destination = versioned(), versioned()

    def aws(operation, *arguments):
        command = ["aws", "--endpoint-url", store.endpoint, "s3api", operation, "--bucket", source, *arguments]
        found = subprocess.run(
            command, env=store.environment(), capture_output=True, text=True, check=True, timeout=DEADLINE_SECONDS
        )
        return json.loads(found.stdout or "{}")

    configuration = {"Role": ROLE, "Rules": [rule(destination, Filter={"Prefix": "a/"})]}
    aws("put-bucket-replication", "--replication-configuration", json.dumps(configuration))
    assert aws("get-bucket-replication") == {"ReplicationConfiguration": configuration}
    aws("delete-bucket-replication")
    with refused(404, "ReplicationConfigurationNotFoundError"):
        s3.get_bucket_replication(Bucket=source)


def test_reading_and_changing_rules_need_their_own_rights(store, s3, versioned):
    source, destination = versioned(), versioned()
    account = new_account(store)
    other = account.client(store)
    set_rules(s3, source, rule(destination))

    def allow(action):
        statement = {"Effect": "Allow", "Principal": {"AWS": account.arn}, "Action": action}
        statement["Resource"] = f"arn:aws:s3:::{source}"
        s3.put_bucket_policy(Bucket=source, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))

    allow("s3:GetReplicationConfiguration")
    assert rules_of(other, source) == [rule(destination)]
    with refused(403, "AccessDenied"):
        set_rules(other, source, rule(destination, 2))
    with refused(403, "AccessDenied"):
        other.delete_bucket_replication(Bucket=source)
    allow("s3:PutReplicationConfiguration")
    with refused(403, "AccessDenied"):
        other.get_bucket_replication(Bucket=source)
    with refused(403, "AccessDenied"):
        set_rules(other, source, rule(destination, 2))
    statement = {"Effect": "Allow", "Principal": {"AWS": account.arn}, "Action": "s3:ReplicateObject"}
    statement["Resource"] = f"arn:aws:s3:::{destination}/*"
    s3.put_bucket_policy(Bucket=destination, Policy=json.dumps({"Statement": [statement]}))
    with refused(403, "AccessDenied"):
        set_rules(other, source, rule(destination, 2))
    statement["Action"] = ["s3:PutReplicationConfiguration", "s3:GetObject"]
    statement["Resource"] = [f"arn:aws:s3:::{source}", f"arn:aws:s3:::{source}/*"]
    s3.put_bucket_policy(Bucket=source, Policy=json.dumps({"Statement": [statement]}))
    set_rules(other, source, rule(destination, 2))
    assert rules_of(s3, source) == [rule(destination, 2)]


def test_head_and_get_show_the_status_of_an_original_and_of_its_replica(s3, versioned):
    source, destination = versioned(), versioned()
    s3.put_object(Bucket=source, Key="a/older", Body=b"0")
    set_rules(s3, source, rule(destination, Filter={"Prefix": "a/"}))
    s3.put_object(Bucket=source, Key="b/unselected", Body=b"1")
    version = s3.put_object(Bucket=source, Key="a/new", Body=b"2")["VersionId"]
    wait_for_status(s3, source, "a/new", "COMPLETED")
    assert [status_of(s3, source, key) for key in ("a/older", "b/unselected")] == [None, None]
    original = s3.get_object(Bucket=source, Key="a/new")
    assert original["ReplicationStatus"] == "COMPLETED"
    assert "x-cairn-replicated-at" not in original["ResponseMetadata"]["HTTPHeaders"]
    for read in (s3.head_object, s3.get_object):
        replica = read(Bucket=destination, Key="a/new")
        assert (replica["ReplicationStatus"], replica["VersionId"]) == ("REPLICA", version)
        arrived = datetime.fromisoformat(replica["ResponseMetadata"]["HTTPHeaders"]["x-cairn-replicated-at"])
        assert replica["LastModified"] <= arrived <= datetime.now(UTC) + timedelta(seconds=1)
    s3.copy_object(Bucket=destination, Key="copy", CopySource=f"{destination}/a/new")
    assert status_of(s3, destination, "copy") is None


def test_a_version_that_the_destination_refuses_shows_failed(store, s3, versioned):
    source, foreigner = versioned(), new_account(store).client(store)
    destination = create_versioned(foreigner, new_bucket_name())
    set_rules(s3, source, rule(destination))
    s3.put_object(Bucket=source, Key="object", Body=b"1")
    wait_for_status(s3, source, "object", "FAILED")
    assert foreigner.list_objects_v2(Bucket=destination)["KeyCount"] == 0


def test_no_write_after_the_answer_is_missed(store, s3, versioned):
    source, destination = versioned(), versioned()
    clients = [store.s3(gateway=number) for number in range(len(store.endpoints))] * 4
    for client in clients:
        client.put_object(Bucket=source, Key="before", Body=b"puts the old configuration into the gateway's cache")
    keys = [f"after {number:02}" for number in range(len(clients))]
    with ThreadPoolExecutor(len(clients)) as pool:
        set_rules(s3, source, rule(destination))
        list(pool.map(lambda client, key: client.put_object(Bucket=source, Key=key, Body=b"1"), clients, keys))
    for key in keys:
        wait_for_status(s3, source, key, "COMPLETED")
    assert keys_of(store, destination) == keys


def test_filters_and_priorities_decide_for_each_destination(store, s3, versioned):
    source, first, second = versioned(), versioned(), versioned()
    set_rules(
        s3,
        source,
        rule(first, 1, Filter={"Prefix": "a/"}),
        rule(first, 2, Filter={"Prefix": "a/cold/"}, to={"StorageClass": "STANDARD_IA"}),
        rule(second, 3, Filter={"And": {"Prefix": "a/", "Tags": [{"Key": "copy", "Value": "yes"}]}}),
        rule(second, 4, Status="Disabled"),
    )
    written = {"b": "copy=yes", "a/plain": "copy=no", "a/cold/1": "", "a/tagged": "copy=yes"}
    for key, tags in written.items():
        s3.put_object(Bucket=source, Key=key, Body=b"1", Tagging=tags)
    for key in list(written)[1:]:
        wait_for_status(s3, source, key, "COMPLETED")
    assert (keys_of(store, first), keys_of(store, second)) == (["a/cold/1", "a/plain", "a/tagged"], ["a/tagged"])
    classes = [s3.head_object(Bucket=first, Key=key).get("StorageClass") for key in ("a/plain", "a/cold/1")]
    assert classes == [None, "STANDARD_IA"]


def test_not_excludes_prefixes_and_tags(store, s3, versioned):
    source, destination = versioned(), versioned()
    excluded = "<Not><Or><Prefix>tmp/</Prefix><Tag><Key>secret</Key><Value>yes</Value></Tag></Or></Not>"

    def add_not(params, **_):
        """Inserts `<Not>` into the request body by hand, because older releases of botocore do not know this
        element."""
        params["body"] = params["body"].replace(b"<Prefix>NOT</Prefix>", excluded.encode())

    s3.meta.events.register_first("before-call.s3.PutBucketReplication", add_not)
    set_rules(s3, source, rule(destination, Filter={"Prefix": "NOT"}))
    for key, tags in {"tmp/1": "", "secret": "secret=yes", "open": "secret=no"}.items():
        s3.put_object(Bucket=source, Key=key, Body=b"1", Tagging=tags)
    wait_for_status(s3, source, "open", "COMPLETED")
    assert [status_of(s3, source, key) for key in ("tmp/1", "secret")] == [None, None]
    assert keys_of(store, destination) == ["open"]


def test_the_first_schema_replicates_delete_markers(store, s3, versioned):
    source, destination = versioned(), versioned()
    first_schema = {"Prefix": "", "Status": "Enabled", "Destination": {"Bucket": f"arn:aws:s3:::{destination}"}}
    set_rules(s3, source, first_schema)
    assert rules_of(s3, source) == [{"ID": "rule-1", **first_schema}]
    s3.put_object(Bucket=source, Key="object", Body=b"1")
    s3.delete_object(Bucket=source, Key="object")
    wait_until(lambda: versions_of(store, destination) == versions_of(store, source), "the marker arrives")


def test_existing_versions_are_replicated_if_the_rule_asks_for_them(store, s3, versioned):
    source, destination = versioned(), versioned()
    for body in (b"1", b"2"):
        s3.put_object(Bucket=source, Key="object", Body=body)
    set_rules(s3, source, rule(destination, ExistingObjectReplication=ON))
    wait_for_status(s3, source, "object", "COMPLETED")
    assert versions_of(store, destination) == versions_of(store, source)


def test_two_buckets_replicate_both_ways_and_a_replica_goes_no_further(store, s3, versioned):
    one, two, three = versioned(), versioned(), versioned()
    set_rules(s3, one, rule(two))
    set_rules(s3, two, rule(one, 1), rule(three, 2))
    for bucket, key in ((one, "from one"), (two, "from two")):
        s3.put_object(Bucket=bucket, Key=key, Body=b"1")
        wait_for_status(s3, bucket, key, "COMPLETED")
    assert keys_of(store, one) == ["from one", "from two"] and versions_of(store, one) == versions_of(store, two)
    assert keys_of(store, three) == ["from two"]


@pytest.mark.slow
def test_an_arn_means_a_local_bucket_first_and_otherwise_the_one_in_the_linked_region(own_regions):
    east, west = own_regions.link().east.s3(), own_regions.west.s3()
    for name in ("photos", "archive"):
        create_versioned(east, name)
    own_regions.replicate("remote")
    create_versioned(west, "archive")
    # `own_regions.replicate` has recorded that both regions allow the replication of the bucket "remote". That
    # permission stays when the rule is deleted and set again through the S3 API.
    east.delete_bucket_replication(Bucket="remote")
    for region in ("", "west", own_regions.west.region):
        set_rules(east, "remote", rule("remote", region=region))
        east.put_object(Bucket="remote", Key=f"by {region}", Body=b"1")
        wait_for_object(west, Bucket="remote", Key=f"by {region}")
    for region, expected in (("", None), ("west", "west")):
        set_rules(east, "photos", rule("archive", region=region))
        assert own_regions.route("photos")["destination"] == {"region": expected, "bucket": "archive"}
    with refused(400, "InvalidRequest"):
        set_rules(east, "photos", rule("photos"))


@pytest.mark.slow
def test_a_rule_can_be_edited_while_its_destination_is_away_and_loses_no_waiting_version(own_regions):
    east, west = own_regions.link().east.s3(), own_regions.west.s3()
    own_regions.replicate("photos")
    east.delete_bucket_replication(Bucket="photos")
    set_rules(east, "photos", rule("photos", Filter={"Prefix": "a/"}))
    own_regions.cut()
    for key in ("a/waiting", "b/older"):
        east.put_object(Bucket="photos", Key=key, Body=b"1")
    set_rules(east, "photos", rule("photos"))
    assert [status_of(east, "photos", key) for key in ("a/waiting", "b/older")] == ["PENDING", None]
    with refused(503, "ServiceUnavailable"):
        set_rules(east, "photos", rule("elsewhere"))
    own_regions.restore()
    wait_for_status(east, "photos", "a/waiting", "COMPLETED")
    assert keys_of(own_regions.west, "photos") == ["a/waiting"]
    assert status_of(west, "photos", "a/waiting") == "REPLICA"
