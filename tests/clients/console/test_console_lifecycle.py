"""The console shows what a lifecycle rule deletes, before it saves the rule."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

from playwright.sync_api import expect

from harness import manual
from harness.console import AWKWARD_TEXTS
from harness.console_settings import change, enter, finish, settings_of
from harness.identity import allow, code_of
from harness.lifecycle import PAST, keys_of, rule, set_rules, set_versioning, walk

RULES = allow(["s3:GetLifecycleConfiguration", "s3:PutLifecycleConfiguration"])
PREVIEW = "**/api/effects/lifecycle?*"
WEEK = {"Delete objects after (days)": "7"}


def figures(console, title):
    return console.front.get_by_role("group", name=title, exact=True)


def saved_rules(tenant):
    return tenant.s3.get_bucket_lifecycle_configuration(Bucket=tenant.bucket)["Rules"]


def as_user(visit, tenant, *statements):
    return visit(tenant.store, f"settings?bucket={tenant.bucket}", who=tenant.user("ann", *statements))


def test_a_rule_for_log_shows_that_it_takes_the_logo_and_offers_the_slash(visit, tenant):
    for key in ("log/a.txt", "logo.png", "logistics/contract.pdf", f"log/{AWKWARD_TEXTS[0]}"):
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key, Body=b"12345")
    console = as_user(visit, tenant, RULES, allow("s3:ListBucket"))
    enter(console, "Add lifecycle rule", {"Name": "logs", "Prefix": "log", **WEEK})
    console.click("Save")
    expect(figures(console, "Due at once or later")).to_contain_text(re.compile("for good: 4 objects, 20 B.*logo.png"))
    expect(figures(console, "Due at once")).to_contain_text("Nothing.")
    console.sees("That includes “logistics/”, “logo.png”.")
    console.sees(AWKWARD_TEXTS[0])
    console.examine("lifecycle-preview")
    assert code_of(saved_rules, tenant=tenant) == "NoSuchLifecycleConfiguration"

    console.submit("Cancel")
    console.click("Add the slash")
    console.click("Save")
    console.sees("for good: 2 objects, 10 B")
    finish(console, "I understand, save")
    assert saved_rules(tenant)[0]["Filter"] == {"Prefix": "log/"}
    console.sees("Objects whose names begin with “log/”: delete after 7 days.")

    change(console, "Edit lifecycle rule logs", {"The rule is on": False})
    console.click("Show the objects of lifecycle rule logs")
    console.sees(re.compile("2 objects, 10 B.*log/a.txt"))
    finish(console, "Close")
    change(console, "Edit lifecycle rule logs", {"The rule is on": True}, "2 objects, 10 B")


def test_the_json_of_the_manual_is_previewed_and_deletes_what_was_shown(visit, tenant):
    for key in ("tmp/a", "exports/old.zip"):
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key, Body=b"123")
    console, text = settings_of(visit, tenant), manual.block("Write lifecycle rules", language="json")
    for wrong, message in {text.replace('"tmp/"', "null"): "“Prefix”", "{": "not valid JSON"}.items():
        enter(console, "Edit as text: Lifecycle", {"Document": wrong})
        console.click("Save")
        console.sees(message)
        finish(console, "Cancel")
    enter(console, "Edit as text: Lifecycle", {"Document": text})
    console.click("Save")
    expect(figures(console, "Due at once")).to_have_text(re.compile("for good: 1 object, 3 Bexports/old.zip$"))
    finish(console, "I understand, save")
    walk(tenant.store)
    assert keys_of(tenant.s3, tenant.bucket) == ["file", "tmp/a"]
    by_console = saved_rules(tenant)
    set_rules(tenant.s3, tenant.bucket, *json.loads(text)["Rules"])
    assert saved_rules(tenant) == by_console


def test_the_other_cards_take_the_json_of_the_aws_command_line(visit, tenant):
    console, s3 = settings_of(visit, tenant), tenant.s3
    cors = {"AllowedOrigins": ["http://a.test", "http://b.test"], "AllowedMethods": ["GET"], "MaxAgeSeconds": 5}
    redirect = {"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": "new/"}}
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    for title, read, document in [
        ("CORS", s3.get_bucket_cors, {"CORSRules": [cors]}),
        ("Tags", s3.get_bucket_tagging, {"TagSet": [{"Key": "team", "Value": "design"}]}),
        ("Website", s3.get_bucket_website, {"IndexDocument": {"Suffix": "a.html"}, "RoutingRules": [redirect]}),
        ("Encryption", s3.get_bucket_encryption, {"ServerSideEncryptionConfiguration": {"Rules": [default]}}),
        ("Versioning", s3.get_bucket_versioning, {"Status": "Enabled"}),
    ]:
        change(console, f"Edit as text: {title}", {"Document": json.dumps(document)})
        assert document.items() <= read(Bucket=tenant.bucket).items()


def test_a_user_gets_a_count_only_for_a_prefix_that_they_may_list(visit, tenant):
    for key in ("mine/plan", "secret/pay"):
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key)
    own_folder = allow("s3:ListBucket", Condition={"StringLike": {"s3:prefix": "mine/*"}})
    console = as_user(visit, tenant, RULES, own_folder)
    enter(console, "Add lifecycle rule", WEEK)
    with console.page.expect_response(lambda answer: '"ever":true' in (answer.request.post_data or "")) as answer:
        console.click("Save")
    assert answer.value.json()["actions"] == {}
    console.sees("you may not list all objects")
    expect(figures(console, "Due at once or later")).to_contain_text("Unknown")
    console.examine("lifecycle-preview-unknown")
    console.submit("Cancel")
    console.field("Prefix").fill("mine/")
    console.click("Save")
    expect(figures(console, "Due at once or later")).to_contain_text("for good: 1 object, 0 Bmine/plan")

    request = answer.value.request
    stranger = visit(tenant.store, "nowhere", who=tenant.user("bob", allow(["s3:Get*", "s3:List*"])))
    ask = """async ([url, body]) => (await import("./web/api/session.js"))
        .sendSignedIn("POST", url, {body}).then(() => "answered", (error) => error.code)"""
    assert stranger.page.evaluate(ask, [request.url, request.post_data]) == "AccessDenied"


def test_a_failed_preview_never_says_zero_and_a_stopped_one_says_at_least(visit, tenant):
    # One call reads at most 100 pages, and each rule's prefix takes a page of its own.
    prefixes = [f"{number:03}/" for number in range(120)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda prefix: tenant.s3.put_object(Bucket=tenant.bucket, Key=f"{prefix}a"), prefixes))
    document = json.dumps({"Rules": [rule(prefix, prefix, Expiration={"Date": PAST}) for prefix in prefixes]})
    console = settings_of(visit, tenant)
    console.page.route(PREVIEW, lambda route: route.abort())
    enter(console, "Edit as text: Lifecycle", {"Document": document})
    console.click("Save")
    console.sees("The preview has failed.")
    expect(figures(console, "Due at once")).to_contain_text("Unknown")
    console.examine("lifecycle-preview-failed")

    counted = set()

    def hold_after_first_objects(route):
        ever = route.request.post_data_json["ever"]
        if ever not in counted:
            answer = route.fetch()
            if answer.json()["actions"]:
                counted.add(ever)
            route.fulfill(response=answer)

    console.page.route(PREVIEW, hold_after_first_objects)
    console.click("Go on counting")
    for title in ("Due at once", "Due at once or later"):
        expect(figures(console, title)).to_contain_text(re.compile(r"at least \d+ object"))
    console.click("Stop counting")
    console.sees("Stopped: ")
    console.page.unroute_all(behavior="ignoreErrors")
    console.click("Go on counting")
    expect(figures(console, "Due at once")).to_contain_text("for good: 120 objects")
    console.sees("The count is complete")
    assert code_of(saved_rules, tenant=tenant) == "NoSuchLifecycleConfiguration"


def test_removing_a_filter_and_suspending_versioning_ask_first(visit, tenant):
    set_versioning(tenant.s3, tenant.bucket)
    set_rules(tenant.s3, tenant.bucket, rule("big", {"ObjectSizeGreaterThan": 100}, Expiration={"Days": 7}))
    console = settings_of(visit, tenant)
    wider = json.dumps({"Rules": [rule("big", "f", Expiration={"Days": 7})]})
    change(console, "Edit as text: Lifecycle", {"Document": wider}, "Hidden behind a delete marker: 1 object, 4 B")
    change(console, "Edit versioning", {"State": ["Suspended"]}, "deletes new objects for good")
