"""Notification rules: every change gets its event, in order, whatever the webhook does."""

import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
import urllib3

from harness import manual
from harness.brokers import Nats, running
from harness.errors import refused
from harness.kept_data import begin_upload, complete_upload, set_rule
from harness.lifecycle import PAST, rule, set_rules, set_versioning, walk
from harness.queries import select
from harness.tiers import add_tier, counter, small_server, wait_for_counts
from harness.waiting import wait_until
from harness.watches import next_event, watch
from harness.webhook import CLOSE, HANG, Webhook, backlogs, held_events, notify, queue, set_aside, wait_until_drained

PUT, DELETE, MARKER = "ObjectCreated:Put", "ObjectRemoved:Delete", "ObjectRemoved:DeleteMarkerCreated"
FAMILIES = "ObjectCreated ObjectRemoved ObjectTagging ObjectAcl ObjectRetention MultipartUpload LifecycleExpiration"
CHANGES = [*(f"{family}:*" for family in FAMILIES.split()), "ObjectRestore:*", "LifecycleTransition"]


@pytest.fixture
def hook(store):
    with Webhook() as webhook:
        yield webhook.add_to(store)
        store.admin.command("target", "remove", webhook.name, "--force")


@pytest.fixture(scope="module")
def server(work_directory):
    """A server with short days and little room for feeds, whose accounts may name webhooks on this machine."""
    flags = ["--lifecycle-day", "1s", "--feed-space", "64KiB", "--outbound-allow", "127.0.0.1"]
    with small_server(tempfile.mkdtemp(dir=work_directory), *flags) as started:
        yield started


@pytest.mark.slow
def test_an_event_has_the_fields_of_aws(store, s3, bucket, hook):
    set_versioning(s3, bucket)
    sent = {"Id": 'a "rule"', **queue(hook.arn, prefix="in/", suffix=".jpg")}
    answer = notify(s3, bucket, sent)["ResponseMetadata"]
    assert s3.get_bucket_notification_configuration(Bucket=bucket)["QueueConfigurations"] == [sent]
    [test] = hook.messages
    assert (test["Event"], test["Bucket"], test["RequestId"]) == ("s3:TestEvent", bucket, answer["RequestId"])
    for key in ("out/a.jpg", "in/a.png", 'in/red flower+"ä".jpg'):
        put = store.s3(gateway=1).put_object(Bucket=bucket, Key=key, Body=b"abc")
    wait_until_drained(store, hook.name)
    [record] = hook.records()
    assert int(record["s3"]["object"].pop("sequencer"), 16) > 0
    assert abs(datetime.fromisoformat(record.pop("eventTime")) - datetime.now(UTC)) < timedelta(minutes=10)
    ids = put["ResponseMetadata"]
    assert record == {
        "eventVersion": "2.3",
        "eventSource": "aws:s3",
        "awsRegion": "us-east-1",
        "eventName": PUT,
        "userIdentity": {"principalId": store.client("sts").get_caller_identity()["Arn"]},
        "requestParameters": {"sourceIPAddress": "127.0.0.1"},
        "responseElements": {"x-amz-request-id": ids["RequestId"], "x-amz-id-2": ids["HostId"]},
        "s3": {
            "s3SchemaVersion": "1.0",
            "configurationId": sent["Id"],
            "bucket": {
                "name": bucket,
                "ownerIdentity": {"principalId": s3.list_buckets()["Owner"]["ID"]},
                "arn": f"arn:aws:s3:::{bucket}",
            },
            "object": {
                "key": "in/red+flower%2B%22%C3%A4%22.jpg",
                "size": 3,
                "eTag": put["ETag"].strip('"'),
                "versionId": put["VersionId"],
            },
        },
    }
    assert "ReplicationStatus" not in s3.head_object(Bucket=bucket, Key=key)


def test_each_operation_gives_its_event(store, s3, bucket, hook):
    notify(s3, bucket, queue(hook.arn, *CHANGES))
    one, two, parts, kept = ({"Bucket": bucket, "Key": key} for key in ("one", "two", "parts", "kept"))
    s3.put_object(**one, Body=b"a")
    s3.put_object(**one, Body=b"b", WriteOffsetBytes=1)
    s3.copy_object(**one, CopySource=one, MetadataDirective="REPLACE")
    s3.put_object_tagging(**one, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.delete_object_tagging(**one)
    s3.put_object_acl(**one, ACL="bucket-owner-full-control")
    s3.rename_object(**two, RenameSource=f"/{bucket}/one")
    upload = begin_upload(s3, parts, [])
    s3.upload_part_copy(**parts, UploadId=upload, PartNumber=7, CopySource=two)
    s3.abort_multipart_upload(**parts, UploadId=upload)
    complete_upload(s3, parts, begin_upload(s3, parts, [b"part"]))
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "two"}, {"Key": "absent"}]})
    form = store.s3().generate_presigned_post(bucket, "form")
    assert urllib3.request("POST", form["url"], fields={**form["fields"], "file": ("f", b"x")}).status == 204
    set_versioning(s3, bucket)
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    version = s3.put_object(**kept)["VersionId"]
    s3.put_object_retention(**kept, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2100-01-01T00:00:00Z"})
    s3.delete_object(**kept)
    s3.delete_object(**kept, VersionId=version, BypassGovernanceRetention=True)
    wait_until_drained(store, hook.name)
    uploads = [f"MultipartUpload:{name}" for name in ("PartCopied", "Aborted", "PartUploaded")]
    assert hook.histories() == {
        "one": [PUT, PUT, "ObjectCreated:Copy", "ObjectTagging:Put", "ObjectTagging:Delete", "ObjectAcl:Put", DELETE],
        "two": ["ObjectCreated:Copy", DELETE],
        "parts": [*uploads, "ObjectCreated:CompleteMultipartUpload"],
        "form": ["ObjectCreated:Post"],
        "kept": [PUT, "ObjectRetention:Put", MARKER, DELETE],
    }
    part = next(record["s3"]["object"] for record in hook.records() if record["eventName"] == uploads[0])
    assert (part["uploadId"], part["partNumber"], part["size"]) == (upload, 7, 2)


@pytest.mark.slow
def test_reads_give_events_and_the_envelope_of_minio_has_the_metadata(store, s3, bucket, hook):
    store.admin.command("target", "set", hook.name, "--minio-envelope")
    notify(s3, bucket, queue(hook.arn, PUT, "ObjectAccessed:*"))
    at = {"Bucket": bucket, "Key": "d/a b"}
    s3.put_object(**at, ContentType="text/plain", Metadata={"taken-by": "me"})
    s3.head_object(**at)
    s3.get_object(**at)
    hook.records(3)
    names = {f"s3:{name}" for name in (PUT, "ObjectAccessed:Head", "ObjectAccessed:Get")}
    assert {message["EventName"] for message in hook.messages[1:]} == names
    for message in hook.messages[1:]:
        shown = message["Records"][0]["s3"]["object"]
        assert (message["Key"], shown["contentType"]) == (f"{bucket}/d/a b", "text/plain")
        assert (shown["key"], message["Records"][0]["source"]["host"]) == ("d%2Fa+b", "127.0.0.1")
        assert shown["userMetadata"]["X-Amz-Meta-Taken-By"] == "me"


@pytest.mark.slow
def test_a_late_event_describes_the_version_as_it_was_written(store, s3, bucket, hook):
    store.admin.command("target", "set", hook.name, "--minio-envelope")
    notify(s3, bucket, queue(hook.arn, PUT))
    hook.answer = lambda _: 503
    for name in ("replaced", "deleted"):
        s3.put_object(Bucket=bucket, Key="k", ContentType=f"text/{name}", Metadata={"fate": name})
    s3.delete_object(Bucket=bucket, Key="k")
    hook.answer = lambda _: 200
    objects = [record["s3"]["object"] for record in hook.records(2)]
    shown = [(one.get("contentType"), one.get("userMetadata", {}).get("X-Amz-Meta-Fate")) for one in objects]
    assert shown == [("text/replaced", "replaced"), ("text/deleted", "deleted")]


@pytest.mark.slow
def test_overlapping_rules_of_minio_send_each_event_once(store, s3, bucket, hook):
    arn, head = f"arn:minio:sqs::{hook.name}:webhook", "ObjectAccessed:Head"
    notify(s3, bucket, queue(arn, PUT, head, prefix="a/"), queue(arn, PUT, head, suffix="*.jpg"))
    for key in ("none", "a/both.jpg", "second.jpg"):
        s3.put_object(Bucket=bucket, Key=key)
        s3.head_object(Bucket=bucket, Key=key)
    wait_until_drained(store, hook.name)
    arrived = {key: sorted(names) for key, names in hook.histories(4).items()}
    assert arrived == {"a/both.jpg": [head, PUT], "second.jpg": [head, PUT]}


@pytest.mark.slow
def test_a_query_gives_the_event_of_a_download(s3, bucket, hook):
    notify(s3, bucket, queue(hook.arn, "ObjectAccessed:Get"))
    s3.put_object(Bucket=bucket, Key="table", Body=b"a\n1\n")
    select(s3, Bucket=bucket, Key="table")
    assert [record["s3"]["object"]["key"] for record in hook.records(1)] == ["table"]


@pytest.mark.slow
def test_replicas_and_lifecycle_give_events(server):
    s3 = server.s3()
    for name in ("source", "copy"):
        s3.create_bucket(Bucket=name)
        set_versioning(s3, name)
    set_rule(s3, "source", "copy")
    with Webhook() as hook:
        notify(s3, "copy", queue(hook.add_to(server).arn, *CHANGES))
        s3.put_object(Bucket="source", Key="k", Body=bytes(200_000))
        assert hook.histories(1) == {"k": [PUT]}
        set_rules(s3, "copy", rule("move", Transitions=[{"Date": PAST, "StorageClass": "STANDARD_IA"}]))
        walk(server)
        hook.records(2)
        set_rules(s3, "copy", rule("end", Expiration={"Date": PAST}, NoncurrentVersionExpiration={"NoncurrentDays": 1}))
        expirations = ["LifecycleExpiration:DeleteMarkerCreated", "LifecycleExpiration:Delete"]
        assert hook.histories(4)["k"][:4] == [PUT, "LifecycleTransition", *expirations]
        moved = {"transitionEventData": {"destinationStorageClass": "STANDARD_IA"}}
        assert [record.get("lifecycleEventData") for record in hook.records()[:4]] == [None, moved, None, None]
        notify(s3, "copy")


def test_an_expiration_is_a_removal_only_for_the_arns_of_minio(server):
    s3 = server.s3()
    s3.create_bucket(Bucket="expiring")
    with Webhook() as hook:
        arns = {"aws": hook.add_to(server).arn, "minio": f"arn:minio:sqs::{hook.name}:webhook"}
        notify(s3, "expiring", *(queue(arn, prefix=key) for key, arn in arns.items()))
        for key in arns:
            s3.put_object(Bucket="expiring", Key=key)
        set_rules(s3, "expiring", rule("end", Expiration={"Date": PAST}))
        hook.records(3)
        wait_until_drained(server, hook.name)
        assert hook.histories() == {"aws": [PUT], "minio": [PUT, DELETE]}


@pytest.mark.slow
def test_a_watcher_sees_no_expiration_while_the_key_has_an_object(server):
    s3 = server.s3()
    s3.create_bucket(Bucket="mirrored")
    set_versioning(s3, "mirrored")
    for _ in range(2):
        s3.put_object(Bucket="mirrored", Key="kept")
    with watch(server, "mirrored", query="&events=s3%3AObjectRemoved%3A%2A") as events:
        set_rules(s3, "mirrored", rule("old", NoncurrentVersionExpiration={"NoncurrentDays": 1}))
        wait_until(lambda: len(s3.list_object_versions(Bucket="mirrored")["Versions"]) == 1, "a version has expired")
        s3.delete_object(Bucket="mirrored", Key="other")
        assert next_event(events) == (f"s3:{MARKER}", "other")


@pytest.mark.faults
def test_a_restore_gives_three_events(server, tmp_path):
    s3, at = server.s3(), {"Bucket": "archive", "Key": "k"}
    with small_server(tmp_path) as tier, Webhook() as hook:
        tier.s3().create_bucket(Bucket="tier")
        add_tier(server, "cold", tier.endpoint, "tier", "--archive")
        server.admin.command("class", "set", "GLACIER", "--tier", "cold")
        s3.create_bucket(Bucket="archive")
        notify(s3, "archive", queue(hook.add_to(server).arn, *CHANGES))
        s3.put_object(**at, Body=bytes(200_000), StorageClass="GLACIER")
        wait_for_counts(server, "cold", versions=1)
        s3.restore_object(**at, RestoreRequest={"Days": 1})
        assert hook.histories(4) == {
            "k": [PUT, "ObjectRestore:Post", "ObjectRestore:Completed", "ObjectRestore:Delete"]
        }
        [record] = [record for record in hook.records() if "glacierEventData" in record]
        restored = record["glacierEventData"]["restoreEventData"]
        assert (record["eventName"], restored["lifecycleRestoreStorageClass"]) == ("ObjectRestore:Completed", "GLACIER")
        assert record["eventTime"] < restored["lifecycleRestorationExpiryTime"] <= hook.records()[3]["eventTime"]


@pytest.mark.parametrize("status", [500, 307, 405, 429])
@pytest.mark.slow
def test_a_webhook_that_refuses_fails_the_test_and_gets_its_events_later(store, s3, bucket, hook, status):
    hook.answer = lambda _: status
    with refused(400, "InvalidArgument"):
        notify(s3, bucket, queue(hook.arn))
    assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket=bucket)
    notify(s3, bucket, queue(hook.arn), SkipDestinationValidation=True)
    for size in range(5):
        s3.put_object(Bucket=bucket, Key="k", Body=bytes(size))
    [held] = held_events(store, hook.name)
    assert (str(status) in held["reason"], held["set_aside"]) == (True, False)
    hook.answer = lambda _: 200
    objects = [record["s3"]["object"] for record in hook.records(5)]
    assert [one["size"] for one in objects] == list(range(5))
    assert [one["sequencer"] for one in objects] == sorted({one["sequencer"] for one in objects})
    assert set(hook.paths) == {"/events"}


@pytest.mark.slow
def test_a_webhook_that_hangs_delays_no_other_target(server):
    s3 = server.s3()
    s3.create_bucket(Bucket="shared")
    with Webhook() as hung, Webhook() as quick:
        notify(s3, "shared", queue(f"NS:{hung.url},{quick.url}"))
        hung.answer = lambda _: HANG
        for number in range(20):
            s3.put_object(Bucket="shared", Key=str(number))
        assert (len(quick.records(20)), hung.records()) == (20, [])
        assert "/events" not in str(backlogs(server, "NS:"))
        hung.answer = lambda _: 500
        hung.closed.set()
        server.admin.command("target", "skip", "NS:", held_events(server, "NS:")[0]["id"], "--whole-backlog")
        wait_until_drained(server, "NS:")


@pytest.mark.heavy
def test_a_webhook_with_one_worker_takes_the_backlog_of_many_buckets(own_server):
    s3 = own_server.start().s3()

    def work(_):
        worker.submit(time.sleep, 0.15).result()
        return 200

    with ThreadPoolExecutor(1) as worker, Webhook() as down, Webhook() as slow:
        down.add_to(own_server)
        down.answer, slow.answer = lambda _: 503, work
        for name in (f"bucket-{number}" for number in range(16)):
            s3.create_bucket(Bucket=name)
            notify(s3, name, queue(down.arn), SkipDestinationValidation=True)
            for number in range(16):
                s3.put_object(Bucket=name, Key=str(number))
        own_server.admin.command("target", "set", down.name, "--webhook", slow.url)
        wait_until_drained(own_server, down.name)
        assert len(slow.messages) == len(slow.records()) == 256


@pytest.mark.faults
def test_events_that_wait_behind_slow_calls_go_to_the_new_endpoint(server):
    s3, calls = server.s3(), []

    def hold(body):
        calls.append(body)
        old.closed.wait()
        return 200

    with Webhook() as old, Webhook() as new:
        old.add_to(server).answer = hold
        buckets = [f"moved-{number}" for number in range(16)]
        for name in buckets:
            s3.create_bucket(Bucket=name)
            notify(s3, name, queue(old.arn), SkipDestinationValidation=True)
        for name in buckets:
            s3.put_object(Bucket=name, Key="key")
        wait_until(lambda: len(calls) >= 8, "the window of calls is full")
        server.admin.command("target", "set", old.name, "--webhook", new.url)
        time.sleep(2)  # A change takes effect within a second.
        begun = len(calls)
        old.closed.set()
        wait_until_drained(server, old.name)
        assert len(calls) == begun
        assert {record["s3"]["bucket"]["name"] for record in old.records() + new.records()} == set(buckets)


@pytest.mark.slow
def test_a_refused_event_holds_only_its_key_until_it_is_skipped(store, s3, bucket, hook):
    notify(s3, bucket, queue(hook.arn))
    hook.answer = lambda body: 400 if b'"size":13' in body else 200
    for key, size in [("bad\x1b", 13), ("bad\x1b", 1), *((str(number), 0) for number in range(16))]:
        s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    [held] = held_events(store, hook.name)
    assert (held["key"], "bad%1B" in hook.histories(16)) == ("bad\x1b", False)
    assert b"\x1b" not in store.admin.command("target", "set-aside").stdout
    shown = store.admin.command("target", "status").stdout.decode()
    assert f"cairn admin target skip {hook.name} {held['id']}" in shown
    assert "\x1b" not in shown
    store.admin.command("target", "skip", hook.name, held["id"])
    assert hook.histories(17)["bad%1B"] == [PUT]
    assert "is not held" in store.admin.refusal("target", "skip", hook.name, held["id"])
    assert "no target" in store.admin.refusal("target", "status", "misspelt")


def refuse_size_13(body):
    return 400 if b'"size":13,' in body else 200


def test_refused_events_do_not_stop_other_keys(server):
    s3 = server.s3()
    s3.create_bucket(Bucket="picky")
    with Webhook() as hook:
        notify(s3, "picky", queue(hook.add_to(server).arn))
        hook.answer = refuse_size_13
        for number in range(28):
            s3.put_object(Bucket="picky", Key=str(number), Body=bytes(13 if number < 8 else 1))
        assert sorted(map(int, hook.histories(20))) == list(range(8, 28))
        server.admin.command("target", "remove", hook.name, "--force")


@pytest.mark.parametrize("error", [500, CLOSE])
@pytest.mark.slow
def test_an_event_on_which_the_receiver_fails_is_set_aside_but_not_in_an_outage(server, error):
    s3, bucket, others = server.s3(), f"error-{error}", ["5", "7", "8", "10"]  # All are in the lane of `bad`.
    s3.create_bucket(Bucket=bucket)
    with Webhook() as hook:
        notify(s3, bucket, queue(hook.add_to(server).arn))
        hook.answer = lambda _: error
        for key, size in [("bad", 13), *((key, size) for size in (1, 2) for key in [*others, "bad"])]:
            s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
        wait_until(lambda: held_events(server, hook.name)[0]["attempts"] >= 3, "the outage lasts")
        assert [held["key"] for held in held_events(server, hook.name)] == ["bad"]
        assert server.admin.show("target", "set-aside", hook.name)["events"] == []

        hook.answer = lambda body: error if b'"size":13,' in body else 200
        assert set(hook.histories(8)) == set(others)
        states = [(event["key"], event["state"]) for event in set_aside(server, hook.name, 1)]
        assert states == [("bad", "refused"), ("bad", "behind"), ("bad", "behind")]
        hook.answer = lambda _: 200
        server.admin.command("target", "retry", hook.name, "--bucket", bucket, "--key", "bad")
        objects = [record["s3"]["object"] for record in hook.records(11)]
        sizes = {key: [one["size"] for one in objects if one["key"] == key] for key in [*others, "bad"]}
        assert sizes == {"bad": [13, 1, 2], **{key: [1, 2] for key in others}}
        server.admin.command("target", "remove", hook.name, "--force")


@pytest.mark.slow
def test_set_aside_events_are_shown_survive_a_restart_and_are_sent_again_or_dropped(own_server):
    server = own_server.start()
    s3, admin = server.s3(), server.admin
    s3.create_bucket(Bucket="photos")
    with Webhook() as hook:
        notify(s3, "photos", queue(hook.add_to(server).arn))
        hook.answer = refuse_size_13
        for key, size in [("again", 13), ("dropped", 13), ("again", 1), ("dropped", 2), ("other", 3)]:
            s3.put_object(Bucket="photos", Key=key, Body=bytes(size))
        events = set_aside(server, hook.name, 2)
        states = [("again", "refused"), ("dropped", "refused"), ("again", "behind"), ("dropped", "behind")]
        assert [(event["key"], event["state"]) for event in events] == states
        assert ("400" in events[0]["reason"], len(hook.paths)) == (True, 1 + 2 * 3 + 1)
        status = admin.command("status", "--check", check=False)
        assert (status.returncode, b"2 refused, 2 behind them" in status.stdout) == (1, True)
        admin.command("job", "run", "events", "--wait")
        assert counter(server, f'cairn_events_set_aside{{target="{hook.name}"}}') == 4

        server.kill()
        server.start()
        server.s3().put_object(Bucket="photos", Key="again", Body=bytes(4))
        assert set_aside(server, hook.name, 2)[:4] == events
        assert "waits behind" in admin.refusal("target", "retry", hook.name, events[2]["id"])
        assert admin.show("target", "drop", hook.name, "--all", "--bucket", "other") == {"events": 0}
        admin.command("target", "drop", hook.name, events[1]["id"])
        assert "is not set aside" in admin.refusal("target", "drop", hook.name, events[1]["id"])
        hook.records(2)
        hook.answer = lambda _: 200
        assert admin.show("target", "retry", hook.name, "--all") == {"events": 1}
        assert set_aside(server, hook.name, 0) == []
        assert [record["s3"]["object"]["size"] for record in hook.records()] == [3, 2, 13, 1, 4]


@pytest.mark.slow
def test_set_aside_events_outlive_their_rule_and_their_bucket_but_not_their_target(server):
    s3 = server.s3()
    s3.create_bucket(Bucket="gone")
    with Webhook() as kept, Webhook() as removed:
        rules = [queue(f"arn:minio:sqs::{hook.add_to(server).name}:webhook") for hook in (kept, removed)]
        notify(s3, "gone", *rules)
        kept.answer = removed.answer = refuse_size_13
        s3.put_object(Bucket="gone", Key="k", Body=bytes(13))
        s3.delete_object(Bucket="gone", Key="k")
        assert [len(set_aside(server, hook.name, 1)) for hook in (kept, removed)] == [2, 2]
        notify(s3, "gone")
        server.admin.command("job", "run", "events", "--wait", check=False)
        s3.delete_bucket(Bucket="gone")
        assert "undelivered events" in server.admin.refusal("target", "remove", removed.name)
        server.admin.command("target", "remove", removed.name, "--force")
        server.admin.command("job", "run", "events", "--wait", check=False)
        kept.answer = lambda _: 200
        server.admin.command("target", "retry", kept.name, "--all")
        assert kept.histories(2) == {"k": [PUT, DELETE]}
        wait_until(lambda: "gone" not in str(server.admin.show("target", "status")), "both readers are removed")


@pytest.mark.heavy
def test_at_the_bound_of_set_aside_events_delivery_waits_and_drops_nothing(own_server):
    server = own_server.start()
    s3 = server.s3()
    s3.create_bucket(Bucket="full")
    with Webhook() as hook, ThreadPoolExecutor(8) as pool:
        notify(s3, "full", queue(hook.add_to(server).arn))
        hook.answer = refuse_size_13
        s3.put_object(Bucket="full", Key="k", Body=bytes(13))
        list(pool.map(lambda _: s3.put_object(Bucket="full", Key="k"), range(1_009)))

        def counts():
            [line] = backlogs(server, hook.name)
            return line["set_aside"], line["behind_set_aside"], line["waiting_changes"]

        wait_until(lambda: counts() == (1, 999, 10), "the bound is reached")
        assert b"that is the limit" in server.admin.command("status").stdout
        hook.answer = lambda _: 200
        server.admin.command("target", "retry", hook.name, "--all")
        assert set_aside(server, hook.name, 0) == []
        sequencers = [record["s3"]["object"]["sequencer"] for record in hook.records()]
        assert (len(sequencers), sequencers) == (1_010, sorted(sequencers))


@pytest.mark.heavy
def test_one_command_drops_the_key_that_has_filled_the_bound(own_server):
    server = own_server.start()
    s3, admin = server.s3(), server.admin
    s3.create_bucket(Bucket="full")
    with Webhook() as hook, ThreadPoolExecutor(8) as pool:
        notify(s3, "full", queue(hook.add_to(server).arn))
        hook.answer = refuse_size_13
        s3.put_object(Bucket="full", Key="kept", Body=bytes(13))
        set_aside(server, hook.name, 1)
        list(pool.map(lambda _: s3.put_object(Bucket="full", Key="bad", Body=bytes(13)), range(1_001)))
        s3.put_object(Bucket="full", Key="5")  # It is in the lane of `bad`.
        advice = f"cairn admin target drop {hook.name} --bucket".encode()
        wait_until(lambda: advice in admin.command("target", "status").stdout, "the bound is reached")
        assert (advice in admin.command("status").stdout, hook.records()) == (True, [])
        drop = ["target", "drop", hook.name, "--bucket", "full", "--key"]
        assert "is not set aside" in admin.refusal(*drop, "misspelt")
        assert admin.show(*drop, "bad") == {"events": 999}
        assert hook.histories(1) == {"5": [PUT]}
        assert [event["key"] for event in set_aside(server, hook.name, 2)] == ["kept", "bad", "bad"]


@pytest.mark.slow
def test_a_broker_that_refuses_one_event_of_a_batch_gets_the_others(own_server, tmp_path):
    server = own_server.start()
    s3 = server.s3()
    s3.create_bucket(Bucket="sizes")
    with running(Nats(tmp_path)) as nats:
        server.admin.command("target", "add", "narrow", *nats.flags("narrow"))
        notify(s3, "sizes", queue("arn:aws:sqs:::narrow"), SkipDestinationValidation=True)
        keys = [str(number).ljust(1_000 if number % 10 == 9 else 2, "x") for number in range(40)]
        for key in keys:
            s3.put_object(Bucket="sizes", Key=key)
        # Until here, the events have gathered for want of a stream.
        nats.create("narrow", max_msg_size=1_200)
        assert [event["key"] for event in set_aside(server, "narrow", 4)] == keys[9::10]
        assert {record["s3"]["object"]["key"] for record in nats.records("narrow")} == set(keys) - set(keys[9::10])


@pytest.mark.slow
def test_waiting_events_keep_their_rules_and_outlive_their_bucket(store, s3, bucket_names, hook):
    bucket = bucket_names()
    s3.create_bucket(Bucket=bucket)
    hook.answer = lambda body: 200 if b"TestEvent" in body else 503
    for turn, rules in enumerate([[], [queue(hook.arn, prefix="a")], [], [queue(hook.arn, prefix="b")]]):
        notify(s3, bucket, *rules)
        for key in (f"a{turn}", f"b{turn}"):
            s3.put_object(Bucket=bucket, Key=key)
            s3.delete_object(Bucket=bucket, Key=key)
    store.admin.command("job", "run", "events", "--wait")
    s3.delete_bucket(Bucket=bucket)
    assert [(line["bucket"], line["bucket_deleted"]) for line in backlogs(store, hook.name)] == [(bucket, True)]
    with Webhook() as moved:
        store.admin.command("target", "set", hook.name, "--webhook", moved.url)
        wait_until(lambda: not backlogs(store, hook.name), "the reader is removed")
        assert moved.histories() == {"a1": [PUT, DELETE], "b3": [PUT, DELETE]}


@pytest.mark.slow
def test_an_account_reaches_only_its_own_targets_and_allowed_networks(store, tenant, hook):
    for destination in (hook.arn, f"NS:{hook.url}"):
        with refused(400, "InvalidArgument"):
            notify(tenant.s3, tenant.bucket, queue(destination))
    assert hook.paths == []
    store.admin.command("target", "set", hook.name, "--account", tenant.account.account_id)
    notify(tenant.s3, tenant.bucket, queue(hook.arn))
    store.admin.command("target", "set", hook.name, "--account", "root")
    tenant.s3.put_object(Bucket=tenant.bucket, Key="k")
    wait_until_drained(store, hook.name)
    assert (hook.records(), backlogs(store, hook.name)[0]["drops_events"]) == ([], True)

    notify(tenant.s3, tenant.bucket, queue(f"NS:{hook.url}"), SkipDestinationValidation=True)
    tenant.s3.put_object(Bucket=tenant.bucket, Key="k")
    [held] = held_events(store, "NS:")
    assert ("outbound-allow" in held["reason"], hook.records()) == (True, [])
    notify(tenant.s3, tenant.bucket)
    store.admin.command("target", "skip", "NS:", held["id"])


@pytest.mark.slow
def test_a_cut_feed_counts_its_lost_events_and_goes_on(server):
    s3 = server.s3()
    s3.create_bucket(Bucket="flooded")
    with Webhook() as hook, ThreadPoolExecutor(8) as pool:
        notify(s3, "flooded", queue(hook.add_to(server).arn))
        hook.answer = lambda _: 503
        list(pool.map(lambda number: s3.put_object(Bucket="flooded", Key=f"{number:01000}"), range(70)))
        lost = wait_until(lambda: backlogs(server, hook.name)[0]["lost"], "the feed is cut")
        hook.answer = lambda _: 200
        wait_until_drained(server, hook.name)
        assert f"the target {hook.name} has not taken an event" in server.daemon.log_path.read_text()
        assert lost["changes"] + len(hook.records()) == 70
        assert lost["from"] <= lost["to"] <= max(record["eventTime"] for record in hook.records())
        server.admin.command("job", "run", "events", "--wait", check=False)
        assert counter(server, f'cairn_events_lost_changes{{target="{hook.name}"}}') == lost["changes"]
        assert f"up to {lost['changes']} events" in server.admin.command("status").stdout.decode()


def test_the_recipe_for_a_webhook_works(server, tmp_path):
    server.s3().create_bucket(Bucket="photos")
    (tmp_path / "token.txt").write_text("secret\n")
    (tmp_path / "cat.jpg").write_text("cat")
    with Webhook() as hook:
        environment = manual.shell_of(server)
        replace = {"https://hooks.example.com/s3": hook.url}
        manual.run("Send events to a webhook", "target add", replace, environment, cwd=tmp_path)
        assert hook.histories(1) == {"cat.jpg": [PUT]}
