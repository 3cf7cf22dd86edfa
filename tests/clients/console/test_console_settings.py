"""The settings of a bucket in the console."""

import json
import re
from datetime import date
from urllib.parse import quote

import pytest
from oss2.models import BucketLifecycle, LifecycleExpiration, LifecycleRule
from playwright.sync_api import expect

from harness.accounts import admin_cli, random_name
from harness.console import AWKWARD_TEXTS
from harness.console_settings import change, delete, enter, finish, settings_of
from harness.errors import refused
from harness.identity import allow, code_of, deny, policy, tags
from harness.waiting import wait_until
from harness.webhook import Webhook, notify, queue

VERSIONED = {"VersioningConfiguration": {"Status": "Enabled"}}
ARCHIVING = {
    "ID": "archive",
    "Status": "Enabled",
    "Filter": {"Tag": {"Key": "kind", "Value": "raw"}},
    "Transitions": [{"Days": 30, "StorageClass": "STANDARD_IA"}, {"Days": 90, "StorageClass": "GLACIER"}],
    "NoncurrentVersionTransitions": [{"NoncurrentDays": 7, "StorageClass": "GLACIER"}],
}


@pytest.fixture
def settings(store, bucket, visit):
    """Opens the settings of `bucket` as the administrator."""
    return lambda: visit(store, f"settings?bucket={bucket}")


@pytest.fixture
def other(s3):
    """A second bucket, with versioning."""
    s3.create_bucket(Bucket=(name := random_name("other")))
    s3.put_bucket_versioning(Bucket=name, **VERSIONED)
    return name


def test_the_settings_page_looks_right_empty_and_full(store, s3, bucket, other, settings):
    console, at = settings(), {"Bucket": bucket}
    console.sees("The bucket has no tags")
    console.examine("settings-empty")
    s3.put_bucket_versioning(**at, **VERSIONED)
    s3.put_bucket_tagging(**at, Tagging={"TagSet": tags(team="design", project="spring catalogue")})
    public = allow("s3:GetObject", f"arn:aws:s3:::{bucket}/press/*", Principal="*", Sid="PressKit")
    s3.put_bucket_policy(**at, Policy=policy(public))
    scratch = {"ID": "scratch", "Status": "Disabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}
    s3.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration={"Rules": [ARCHIVING, scratch]})
    shop = {"AllowedOrigins": ["https://shop.example.org"], "AllowedMethods": ["GET", "PUT"]}
    s3.put_bucket_cors(**at, CORSConfiguration={"CORSRules": [shop]})
    s3.put_bucket_website(**at, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    admin_cli(store).call("quota", "set", "--bucket", bucket, "--bytes", "500GiB")
    change(console, "Add replication rule", {"Destination": other})
    console.page.reload()
    console.sees("Objects tagged kind=raw: move to STANDARD_IA after 30 days; move to GLACIER after 90 days")
    console.examine("settings-full")
    for name, opener in {"text": "Edit as text: Lifecycle", "cors": "Add CORS rule"}.items():
        console.click(opener)
        console.examine(f"settings-{name}")
        finish(console, "Cancel")
    enter(console, "Add lifecycle rule", {"Delete objects after (days)": "30"})
    console.examine("settings-lifecycle")
    console.click("Save")
    console.sees("deletes every object")
    console.examine("settings-warning")


def test_versioning_and_lock_are_set_and_the_final_steps_warn(s3, bucket, settings):
    console = settings()
    for status in ("Enabled", "Suspended", "Enabled"):
        change(console, "Edit versioning", {"State": [status]})
        assert s3.get_bucket_versioning(Bucket=bucket)["Status"] == status
    expect(console.button("Edit versioning")).to_be_focused()

    def lock():
        return s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"]

    change(console, "Edit object lock", {"Default retention": ["GOVERNANCE"], "Days": "3"}, "can never be turned off")
    assert lock()["Rule"] == {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}}
    compliance = {"Default retention": ["COMPLIANCE"], "Days": "", "Or years": "2"}
    change(console, "Edit object lock", compliance, "Nobody can delete a new version for 2 years")
    assert lock()["Rule"] == {"DefaultRetention": {"Mode": "COMPLIANCE", "Years": 2}}
    change(console, "Edit object lock", {"Default retention": [""]})
    assert lock() == {"ObjectLockEnabled": "Enabled"}


def test_encryption_is_set_changed_and_removed(s3, bucket, settings):
    def rule():
        return s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"]["Rules"][0]

    console = settings()
    change(console, "Edit encryption", {"Default encryption": ["aws:kms"], "KMS key": "default"})
    assert rule() == {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "default"}}
    change(console, "Edit encryption", {"Default encryption": ["AES256"]})
    assert rule() == {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    change(console, "Edit encryption", {"Default encryption": [""]})
    assert code_of(rule) == "ServerSideEncryptionConfigurationNotFoundError"
    change(console, "Edit encryption", {"Refuse keys that clients bring (SSE-C)": True})
    assert rule() == {"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}}


def test_an_administrator_sets_the_quota_and_a_viewer_gets_no_button(store, bucket, settings):
    def bounds(*command):
        shown = admin_cli(store).call("quota", *command, "--bucket", bucket)
        return shown["bytes"]["quota"], shown["objects"]["quota"]

    console = settings()
    change(console, "Edit quota", {"Size": "1.5", "Objects": "0"})
    assert bounds("show") == (1536 * 2**20, 0)
    enter(console, "Edit quota", {"Objects": ""})
    bounds("set", "--bytes", "2GiB")
    console.click("Save")
    finish(console, "Save anyway")
    assert bounds("show") == (2 * 2**30, None)

    with console.page.expect_response("**/api/session") as answer:
        console.page.reload()
    viewer = answer.value.json() | {"mark": "viewer"}
    console.page.route("**/api/session", lambda route: route.fulfill(json=viewer))
    console.page.reload()
    console.sees("0 B of 2.0 GiB")
    expect(console.button("Edit quota")).to_have_count(0)


def test_saving_warns_of_another_change_and_keeps_both_that_and_the_input(s3, bucket, settings):
    def stored():
        return {tag["Key"]: tag["Value"] for tag in s3.get_bucket_tagging(Bucket=bucket)["TagSet"]}

    console = settings()
    change(console, "Add tag", {"Key": "team"})
    enter(console, "Edit tag team", {"Value": "mine"})
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags(first="theirs", team="")})
    console.click("Save")
    console.sees(re.compile("on top of theirs.*<Value>theirs</Value>", re.DOTALL))
    console.submit("Cancel")
    expect(console.field("Value")).to_have_value("mine")
    assert stored() == {"first": "theirs", "team": ""}
    console.click("Save")
    finish(console, "Save anyway")
    assert stored() == {"first": "theirs", "team": "mine"}

    console.click("Edit as text: Tags")
    s3.delete_bucket_tagging(Bucket=bucket)
    console.click("Save")
    console.sees("replaces their change")
    finish(console, "Save anyway")
    assert stored() == {"first": "theirs", "team": "mine"}

    console.click("Delete tag first")
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags(team="mine")})
    console.click("Delete")
    console.sees("changed or deleted this entry")
    finish(console, "Cancel")
    delete(console, "tag team")
    assert code_of(stored) == "NoSuchTagSet"


def test_cors_and_the_website_are_set_and_routing_rules_stay(s3, bucket, settings):
    routing = [{"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": ""}}]
    s3.put_bucket_website(
        Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "a"}, "RoutingRules": routing}
    )
    console = settings()
    change(console, "Edit website", {"Index document": "index.html", "Error document": "404.html"})
    site = s3.get_bucket_website(Bucket=bucket)
    assert (site["IndexDocument"]["Suffix"], site["ErrorDocument"]["Key"]) == ("index.html", "404.html")
    assert site["RoutingRules"] == routing
    console.click("Turn off website")
    finish(console, "Turn off")
    assert code_of(s3.get_bucket_website, Bucket=bucket) == "NoSuchWebsiteConfiguration"
    change(console, "Edit website", {"Or redirect everything to": "www.test"})
    assert s3.get_bucket_website(Bucket=bucket)["RedirectAllRequestsTo"] == {"HostName": "www.test"}

    rule = {
        "Origins": "http://a.test\n http://b.test \n",
        "PUT": True,
        "Allowed headers": "*",
        "Exposed headers": "ETag",
    }
    change(console, "Add CORS rule", rule | {"Cache time (seconds)": "60"})
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == [
        {
            "AllowedOrigins": ["http://a.test", "http://b.test"],
            "AllowedMethods": ["GET", "PUT"],
            "AllowedHeaders": ["*"],
            "ExposeHeaders": ["ETag"],
            "MaxAgeSeconds": 60,
        }
    ]
    delete(console, "CORS rule http://a.test, http://b.test")
    assert code_of(s3.get_bucket_cors, Bucket=bucket) == "NoSuchCORSConfiguration"


def test_the_lifecycle_form_keeps_all_that_it_cannot_show(s3, bucket, settings):
    minimum = {"TransitionDefaultMinimumObjectSize": "varies_by_storage_class"}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [ARCHIVING]}, **minimum)
    console = settings()
    change(console, "Edit lifecycle rule archive", {"Prefix": "raw/", "The rule is on": False})
    form = {
        "Name": "all",
        "Move to class": ["GLACIER"],
        "Move after (days)": "1",
        "Delete objects after (days)": "2",
        "Delete old versions after (days)": "3",
        "Old versions to keep": "4",
        "End unfinished uploads after (days)": "5",
    }
    change(console, "Add lifecycle rule", form, "deletes every object in the bucket once it is 2 days old")
    stored = s3.get_bucket_lifecycle_configuration(Bucket=bucket)
    assert minimum.items() <= stored.items()
    edited = ARCHIVING | {"Status": "Disabled", "Filter": {"And": {"Prefix": "raw/", "Tags": tags(kind="raw")}}}
    added = {
        "ID": "all",
        "Status": "Enabled",
        "Filter": {},
        "Transitions": [{"Days": 1, "StorageClass": "GLACIER"}],
        "Expiration": {"Days": 2},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 3, "NewerNoncurrentVersions": 4},
        "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 5},
    }
    assert stored["Rules"] == [edited, added]
    delete(console, "lifecycle rule all")
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == [edited]


def test_a_notification_reaches_its_target_and_keeps_unlisted_events(store, s3, bucket, settings):
    with Webhook().add_to(store) as hook:
        notify(s3, bucket, queue(hook.arn, "ObjectAcl:Put", suffix=".png") | {"Id": "old"})
        console = settings()
        change(console, "Edit notification old", {"Deleted": True, "Prefix": "in/"})
        expected = queue(hook.arn, "ObjectRemoved:*", "ObjectAcl:Put", suffix=".png", prefix="in/") | {"Id": "old"}
        assert s3.get_bucket_notification_configuration(Bucket=bucket)["QueueConfigurations"] == [expected]
        delete(console, "notification old")
        assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket=bucket)
        change(console, "Add notification", {"Name": "new", "Target": [f"{hook.name} ({hook.url})"], "Suffix": ".jpg"})
        s3.put_object(Bucket=bucket, Key="cat.jpg")
        assert hook.histories(1) == {"cat.jpg": ["ObjectCreated:Put"]}


def test_logging_asks_before_it_extends_the_policy_of_its_target(s3, bucket, other, settings):
    kept = deny("s3:DeleteObject", f"arn:aws:s3:::{other}/*", Principal="*")
    s3.put_bucket_policy(Bucket=other, Policy=policy(kept))
    console = settings()
    enter(console, "Edit logging", {"Target bucket": other, "Prefix": "logs/"})
    console.click("Save")
    finish(console, "Allow and save")
    assert s3.get_bucket_logging(Bucket=bucket)["LoggingEnabled"] == {"TargetBucket": other, "TargetPrefix": "logs/"}
    first, added = json.loads(s3.get_bucket_policy(Bucket=other)["Policy"])["Statement"]
    assert (first, added["Resource"]) == (kept, f"arn:aws:s3:::{other}/logs/*")
    change(console, "Edit logging", {"Keep a journal instead": True})
    console.sees(f"A journal goes to {other}/logs/")
    console.click("Turn off logging")
    finish(console, "Turn off")
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket=bucket)


def test_replication_rules_are_added_edited_and_deleted(s3, bucket, other, settings):
    def rules():
        return s3.get_bucket_replication(Bucket=bucket)["ReplicationConfiguration"]["Rules"]

    s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    console, on = settings(), {"Status": "Enabled"}
    change(console, "Add replication rule", {"Destination": other})
    change(console, "Add replication rule", {"Destination": other, "Name": "b", "Copy existing objects too": True})
    change(console, "Edit replication rule b", {"Prefix": "b/", "Copy delete markers": True})
    delete(console, "replication rule rule-1")
    switches = on | {"ExistingObjectReplication": on, "DeleteMarkerReplication": on}
    switches["SourceSelectionCriteria"] = {"SseKmsEncryptedObjects": on}
    destination = {"Bucket": f"arn:aws:s3:::{other}", "EncryptionConfiguration": {"ReplicaKmsKeyID": "default"}}
    assert rules() == [{"ID": "b", "Priority": 2, "Filter": {"Prefix": "b/"}, "Destination": destination} | switches]
    delete(console, "replication rule b")
    assert code_of(rules) == "ReplicationConfigurationNotFoundError"


def test_awkward_prefixes_survive_the_form_and_the_text(s3, bucket, settings):
    console, prefixes = settings(), [text.replace("\x01", "") for text in AWKWARD_TEXTS]
    for prefix in prefixes:
        typed = re.sub("[\n\r]", lambda found: f"\u2039U+{ord(found[0]):04X}\u203a", prefix)
        change(console, "Add lifecycle rule", {"Prefix": typed, "Delete objects after (days)": "9"}, "Due at once")
    change(console, "Edit as text: Lifecycle", {})
    rules = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert [rule["Filter"]["Prefix"] for rule in rules] == prefixes
    console.sees(AWKWARD_TEXTS[0])
    console.sees("photo\u2039U+202E\u203agnp.exe")


def test_every_text_field_takes_awkward_text_or_says_why_not(settings):
    console = settings()
    forms = ["tag", "statement", "grant", "CORS rule", "lifecycle rule", "replication rule", "notification"]
    for opener in [*(f"Add {form}" for form in forms), "Edit website", "Edit logging"]:
        console.click(opener)
        for text in ("".join(AWKWARD_TEXTS), "".join(AWKWARD_TEXTS).replace("\x01", "")):
            for field in console.front.locator("input:not([type]), textarea").all():
                field.fill(text)
            console.click("Save")
            expect(console.page.locator("dialog:not(:has([role=alert]))")).to_have_count(0)
        expect(console.page.locator(":is(main, dialog) img")).to_have_count(0)
        console.page.keyboard.press("Escape")


def test_each_section_is_denied_or_fails_by_itself(store, tenant, visit):
    console = visit(store, "nowhere", who=tenant.user("ann", allow(["s3:GetBucketVersioning", "s3:GetBucketTagging"])))
    # Without an answer about the visitor's rights, the page shows every card.
    console.page.route("**/api/rights", lambda route: route.abort())
    console.page.route(tagging := re.compile("tagging="), lambda route: route.abort())
    console.page.route(
        re.compile("cors="), lambda route: route.fulfill(body="<CORSConfiguration>&#1;</CORSConfiguration>")
    )
    console.open(f"settings?bucket={tenant.bucket}")
    states = {
        "Tags": "does not answer",
        "Lifecycle": "AccessDenied",
        "Public access": "may be public",
        "CORS": "only as text",
    }
    for title, words in states.items():
        expect(console.card(title)).to_contain_text(words)
    console.page.unroute(tagging)
    console.sees("The bucket has no tags")
    console.click("Edit versioning")
    console.click("Save")
    console.sees("AccessDenied")
    assert "Status" not in tenant.s3.get_bucket_versioning(Bucket=tenant.bucket)


def test_the_url_names_a_section_and_a_wrong_bucket_is_explained(store, bucket, visit):
    console = visit(store, f"settings?bucket={bucket}&section=logging")
    expect(console.button("Edit logging")).to_be_in_viewport()
    console.click("Tags")
    expect(console.card("Tags")).to_be_focused()
    expect(console.page).to_have_url(re.compile("section=tags$"))
    for name in ["", random_name("missing"), *AWKWARD_TEXTS]:
        console.open("nowhere")
        console.sees("No such page")
        console.open(f"settings?bucket={quote(name)}")
        console.sees("No such bucket")


def test_deleting_needs_the_name_and_an_empty_bucket_and_warns_of_uploads(store, s3, other, visit):
    marker = s3.delete_object(Bucket=other, Key="gone")["VersionId"]
    s3.create_multipart_upload(Bucket=other, Key="large")
    console = visit(store, f"settings?bucket={other}")
    console.click("Delete this bucket")
    console.sees("is not empty")
    finish(console, "Cancel")
    s3.delete_object(Bucket=other, Key="gone", VersionId=marker)
    enter(console, "Delete this bucket", {f"Type “{other}” to confirm": "another"})
    console.sees("discards 1 unfinished upload")
    console.click("Delete bucket")
    console.sees("Nothing was changed")
    assert len(s3.list_multipart_uploads(Bucket=other)["Uploads"]) == 1
    console.field(f"Type “{other}” to confirm").fill(other)
    finish(console, "Delete bucket")
    expect(console.page).to_have_url(f"{console.url}#/buckets")
    with refused(404):
        s3.head_bucket(Bucket=other)


def test_deleting_all_old_versions_asks_first(visit, tenant):
    tenant.s3.put_bucket_versioning(Bucket=tenant.bucket, **VERSIONED)
    console = settings_of(visit, tenant)
    enter(console, "Add lifecycle rule", {"Delete old versions after (days)": "1"})
    console.click("Save")
    console.sees("every old version in the bucket for good, 1 day after")
    assert code_of(tenant.s3.get_bucket_lifecycle_configuration, Bucket=tenant.bucket)


def test_emptied_days_do_not_delete_old_versions_at_once(visit, tenant):
    old = {"NoncurrentDays": 365, "NewerNoncurrentVersions": 2}
    rule = {"ID": "old", "Status": "Enabled", "Filter": {}, "NoncurrentVersionExpiration": old}
    tenant.s3.put_bucket_lifecycle_configuration(Bucket=tenant.bucket, LifecycleConfiguration={"Rules": [rule]})
    console = settings_of(visit, tenant)
    enter(console, "Edit lifecycle rule old", {"Delete old versions after (days)": ""})
    console.click("Save")
    console.sees("for good, at once")
    [stored] = tenant.s3.get_bucket_lifecycle_configuration(Bucket=tenant.bucket)["Rules"]
    assert stored["NoncurrentVersionExpiration"] == old


def test_a_new_replication_rule_copies_kms_objects_and_says_when_it_does_not(s3, bucket, other, settings):
    s3.put_bucket_versioning(Bucket=bucket, **VERSIONED)
    console = settings()
    change(console, "Add replication rule", {"Destination": other, "Name": "cairn-backup"})
    console.sees(f"New objects: copy to “{other}”.")
    s3.put_object(Bucket=bucket, Key="copied", ServerSideEncryption="aws:kms")
    wait_until(lambda: not code_of(s3.head_object, Bucket=other, Key="copied"), "the copy has arrived")
    change(console, "Edit replication rule cairn-backup", {"Copy objects with a KMS key (SSE-KMS)": False})
    console.sees("leave out objects with a KMS key")
    s3.put_object(Bucket=bucket, Key="left", ServerSideEncryption="aws:kms")
    assert "ReplicationStatus" not in s3.head_object(Bucket=bucket, Key="left")


def test_a_setting_that_only_oss_can_express_is_explained_and_can_be_removed(s3, bucket, oss, settings):
    expiration = LifecycleExpiration(created_before_date=date(2020, 1, 1))
    oss.put_bucket_lifecycle(BucketLifecycle([LifecycleRule("old", "", expiration=expiration)]))
    console = settings()
    console.sees("cannot express CreatedBeforeDate")
    console.click("Remove: Lifecycle")
    finish(console, "Remove")
    with refused(404, "NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)
