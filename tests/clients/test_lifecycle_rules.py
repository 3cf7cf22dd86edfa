"""Lifecycle rules and the default storage class as S3 shows them: the operations, their rights, and the headers.
bad_inputs/lifecycle.py has the errors."""

import json
import re
from contextlib import closing
from datetime import UTC, timedelta
from email.utils import format_datetime
from urllib.parse import unquote

import pytest

from harness import forms
from harness.accounts import new_account
from harness.archives import END, entry, unpack
from harness.clients.aws_cli import AwsCli
from harness.default_class import default_class_of, put_default_class
from harness.errors import refused
from harness.kept_data import FOLDER, restore
from harness.lifecycle import ALL_ACTIONS, FUTURE, MINIMUM, TAG, bare_rule, expiry, rules_of, set_rules
from harness.raw_http import send
from harness.tiers import add_tier, small_server


def midnight_after(time, days):
    return (time.astimezone(UTC) + timedelta(days=days + 1)).replace(hour=0, minute=0, second=0, microsecond=0)


def notice(date, name):
    return f'expiry-date="{format_datetime(date, usegmt=True)}", rule-id="{name}"'


def write_in_every_way(store, s3, bucket):
    """Writes objects of 4 bytes with `TAG`. Returns each key with the `x-amz-expiration` of its last write."""
    at, tagged = {"Bucket": bucket}, {"Bucket": bucket, "Tagging": "kind=scratch"}
    s3.put_object(**tagged, Key="append", Body=b"12", WriteOffsetBytes=0)
    s3.put_object(**tagged, Key="self", Body=b"1234", StorageClass="STANDARD")
    upload = {**at, "Key": "parts", "UploadId": s3.create_multipart_upload(**tagged, Key="parts")["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"1234")["ETag"]}
    answers = {
        "put": s3.put_object(**tagged, Key="put", Body=b"1234"),
        "append": s3.put_object(**at, Key="append", Body=b"34", WriteOffsetBytes=2),
        "copy": s3.copy_object(**at, Key="copy", CopySource=f"{bucket}/self"),
        "self": s3.copy_object(**at, Key="self", CopySource=f"{bucket}/self", MetadataDirective="REPLACE"),
        "parts": s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]}),
    }
    tagging = "<Tagging><TagSet><Tag><Key>kind</Key><Value>scratch</Value></Tag></TagSet></Tagging>"
    fields = forms.signed(store, bucket, [("key", "form"), ("tagging", tagging)])
    posted = send(store.address, forms.post(store, bucket, forms.body_of(fields, b"1234")))
    assert posted.status == 204, posted
    return {"form": posted.header("x-amz-expiration")} | {key: it.get("Expiration") for key, it in answers.items()}


def test_every_form_of_rule_comes_back_as_sent_and_is_deleted(s3, bucket):
    sizes = {"ObjectSizeGreaterThan": 0, "ObjectSizeLessThan": 5 << 40}
    rules = [
        bare_rule(
            "all", Filter={"And": {"Prefix": " a&<", "Tags": [TAG, {"Key": "a", "Value": ""}], **sizes}}, **ALL_ACTIONS
        ),
        bare_rule("date", Prefix="old/", Expiration={"Date": FUTURE}, Status="Disabled"),
        bare_rule("moves", Filter={"Tag": TAG}, Transitions=[{"Date": FUTURE, "StorageClass": "DEEP_ARCHIVE"}]),
        bare_rule("markers", Filter={}, Expiration={"ExpiredObjectDeleteMarker": True}),
        bare_rule("no markers", Filter={"Prefix": ""}, Expiration={"ExpiredObjectDeleteMarker": False}),
        bare_rule("uploads", AbortIncompleteMultipartUpload={"DaysAfterInitiation": 7}),
        expiry("side by side", 2**31 - 1, Prefix="a/", Tag=TAG, **sizes),
    ]
    set_rules(s3, bucket, *rules)
    assert rules_of(s3, bucket) == rules
    for _ in range(2):
        assert s3.delete_bucket_lifecycle(Bucket=bucket)["ResponseMetadata"]["HTTPStatusCode"] == 204
    with refused(404, "NoSuchLifecycleConfiguration"):
        rules_of(s3, bucket)


def test_the_old_operations_work_and_a_missing_id_is_generated(s3, bucket):
    old = {"Prefix": "a/", "Status": "Enabled", "Transition": {"Days": 1, "StorageClass": "GLACIER"}}
    s3.put_bucket_lifecycle(Bucket=bucket, LifecycleConfiguration={"Rules": [old, old]})
    assert s3.get_bucket_lifecycle(Bucket=bucket)["Rules"] == [{"ID": "rule-1", **old}, {"ID": "rule-2", **old}]


def test_the_minimum_size_is_kept_until_the_next_rules(s3, bucket):
    for sent in ({MINIMUM: "varies_by_storage_class"}, {}):
        expected = sent.get(MINIMUM, "all_storage_classes_128K")
        assert set_rules(s3, bucket, expiry("a", 1), **sent)[MINIMUM] == expected
        assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)[MINIMUM] == expected


@pytest.mark.slow
def test_a_thousand_large_rules_fit(store, s3, bucket):
    tags = [{"Key": f"{n:050}", "Value": "v" * 50} for n in range(10)]
    rules = [
        bare_rule(f"{n:0255}", Filter={"And": {"Prefix": f"{n:01024}", "Tags": tags}}, **ALL_ACTIONS)
        for n in range(1000)
    ]
    set_rules(s3, bucket, *rules)
    other = store.s3(gateway=1)
    assert rules_of(other, bucket) == rules
    tagging = "&".join(f"{tag['Key']}={tag['Value']}" for tag in tags)
    assert other.put_object(Bucket=bucket, Key=f"{777:01024}", Tagging=tagging)["Expiration"].endswith(f'"{777:0255}"')


def test_reading_and_changing_lifecycle_rules_need_their_own_rights(store, s3, bucket):
    account = new_account(store)
    guest, signer = account.client(store), store.signer(access_key=account.access_key, secret_key=account.secret_key)

    def allow(action):
        grant = {"Effect": "Allow", "Principal": {"AWS": account.arn}, "Resource": f"arn:aws:s3:::{bucket}"}
        policy = {"Version": "2012-10-17", "Statement": [{**grant, "Action": action}]}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))

    allow("s3:PutLifecycleConfiguration")
    guest.delete_bucket_lifecycle(Bucket=bucket)
    set_rules(guest, bucket, expiry("kept", 5))
    assert put_default_class(store, bucket, "STANDARD_IA", signer).status == 200
    with refused(403, "AccessDenied"):
        rules_of(guest, bucket)
    allow("s3:GetLifecycleConfiguration")
    with refused(403, "AccessDenied"):
        set_rules(guest, bucket, expiry("other", 1))
    with refused(403, "AccessDenied"):
        guest.delete_bucket_lifecycle(Bucket=bucket)
    assert put_default_class(store, bucket, "STANDARD", signer).status == 403
    assert (rules_of(guest, bucket), default_class_of(store, bucket)) == ([expiry("kept", 5)], "STANDARD_IA")


def test_every_write_and_read_tells_the_earliest_expiration(store, s3, bucket):
    others = [expiry("later", 9), expiry("larger", 1, ObjectSizeGreaterThan=4), expiry("elsewhere", 1, Prefix="x")]
    fitting = expiry("soon", 3, And={"Tags": [TAG], "ObjectSizeGreaterThan": 3})
    set_rules(s3, bucket, *others, {**expiry("off", 1), "Status": "Disabled"}, fitting)
    for key, told in write_in_every_way(store, s3, bucket).items():
        head, got = s3.head_object(Bucket=bucket, Key=key), s3.get_object(Bucket=bucket, Key=key, Range="bytes=0-0")
        expected = notice(midnight_after(head["LastModified"], 3), "soon")
        assert (told, head["Expiration"], got["Expiration"]) == (expected,) * 3, key


def test_the_expiration_follows_rules_and_tags_at_once_and_only_for_the_current_version(store, s3, bucket):
    other, at = store.s3(gateway=1), {"Bucket": bucket, "Key": "k"}
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old, new = (other.put_object(**at, Tagging="kind=scratch") for _ in range(2))
    assert "Expiration" not in new
    set_rules(s3, bucket, bare_rule("date", Filter={"Tag": TAG}, Expiration={"Date": FUTURE}))
    assert other.head_object(**at)["Expiration"] == notice(FUTURE, "date")
    assert "Expiration" not in other.head_object(**at, VersionId=old["VersionId"])
    s3.delete_object_tagging(**at)
    assert "Expiration" not in other.head_object(**at)


def test_uploads_tell_when_they_are_aborted(s3, bucket):
    set_rules(
        s3, bucket, bare_rule("old uploads", Prefix="a/", AbortIncompleteMultipartUpload={"DaysAfterInitiation": 2})
    )
    created = s3.create_multipart_upload(Bucket=bucket, Key="a/k")
    began = s3.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["Initiated"]
    for answer in (created, s3.list_parts(Bucket=bucket, Key="a/k", UploadId=created["UploadId"])):
        assert (answer["AbortDate"], answer["AbortRuleId"]) == (midnight_after(began, 2), "old uploads")
    assert "AbortDate" not in s3.create_multipart_upload(Bucket=bucket, Key="b/k")


def test_a_rule_id_stays_text_in_headers(s3, bucket):
    name = 'a", b="%41+ü\nx-other: 1'
    set_rules(s3, bucket, {**expiry(name, 1), "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}})
    told = re.fullmatch('expiry-date="[^"]+", rule-id="([^"]+)"', s3.put_object(Bucket=bucket, Key="k")["Expiration"])
    assert unquote(told[1]) == unquote(s3.create_multipart_upload(Bucket=bucket, Key="k")["AbortRuleId"]) == name


@pytest.mark.client("awscli")
def test_awscli_sets_reads_and_deletes_lifecycle_rules(store, s3, bucket, tmp_path):
    rules, at = [bare_rule("logs", Filter={"Prefix": "logs/"}, **ALL_ACTIONS)], ["--bucket", bucket]
    with closing(AwsCli(store, tmp_path)) as aws:
        document = json.dumps({"Rules": rules})
        aws.run("s3api", "put-bucket-lifecycle-configuration", *at, "--lifecycle-configuration", document)
        assert json.loads(aws.run("s3api", "get-bucket-lifecycle-configuration", *at))["Rules"] == rules
        aws.run("s3api", "delete-bucket-lifecycle", *at)
    with refused(404, "NoSuchLifecycleConfiguration"):
        rules_of(s3, bucket)


def test_every_write_without_a_class_gets_the_default_class(store, s3, bucket):
    # A gateway that learns of the change after it has stored the body answers 503, and clients retry.
    other = store.s3(gateway=1, retries=1)
    other.put_object(Bucket=bucket, Key="before")
    assert default_class_of(store, bucket) == "STANDARD"
    assert put_default_class(store, bucket, "ONEZONE_IA").status == 200
    assert default_class_of(store, bucket) == "ONEZONE_IA"
    other.put_object(Bucket=bucket, Key="other gateway")
    s3.put_object(Bucket=bucket, Key="named", StorageClass="STANDARD")
    s3.put_object(Bucket=bucket, Key="before", Body=b"more", WriteOffsetBytes=0)
    unpack(s3, bucket, entry("unpacked") + END)
    expected = dict.fromkeys([*write_in_every_way(store, s3, bucket), "unpacked", "other gateway"], "ONEZONE_IA")
    listed = {found["Key"]: found["StorageClass"] for found in s3.list_objects_v2(Bucket=bucket)["Contents"]}
    assert listed == {**expected, "before": "STANDARD", "named": "STANDARD"}


@pytest.mark.slow
def test_a_class_on_an_archive_tier_cannot_be_the_default(store, bucket, tmp_path):
    with small_server(tmp_path) as server:
        server.s3().create_bucket(Bucket="files")
        for name, storage_class, *flags in (("near", "STANDARD_IA"), ("vault", "GLACIER_IR", "--archive")):
            add_tier(server, name, store.endpoint, bucket, *flags)
            server.admin.command("class", "set", storage_class, "--tier", name)
        assert put_default_class(server, "files", "STANDARD_IA").status == 200
        assert put_default_class(server, "files", "GLACIER_IR").error_code() == "InvalidStorageClass"
        assert default_class_of(server, "files") == "STANDARD_IA"


@pytest.mark.faults
def test_a_server_refuses_rules_during_its_upgrade_and_names_the_time_left(own_server):
    restore(own_server, FOLDER / "format-1")
    s3 = own_server.start().s3()
    with refused(501, "NotImplemented") as caught:
        set_rules(s3, "versions", expiry("a", 1))
    caught.match(r"in (24 h 0|23 h 5\d) min.*finish-upgrade-after=0s")
    with refused(404, "NoSuchLifecycleConfiguration"):
        rules_of(s3, "versions")
    assert put_default_class(own_server, "versions", "STANDARD_IA").status == 501
    assert default_class_of(own_server, "versions") == "STANDARD"
