"""Users of the console's templates, and a viewer, follow every link and meet no denial."""

import re
from urllib.parse import parse_qsl

import pytest
from playwright.sync_api import expect

from harness.accounts import Keys, admin_cli, random_name
from harness.console import WAIT_MILLISECONDS
from harness.console_access import act, take_secret
from harness.console_http import Visitor
from harness.identity import Tenant, code_of, trusting
from harness.waiting import wait_until

DENIAL = re.compile(r".*(Access ?Denied|not authorized|needs an administrator|not an administrator).*")
LINKS = """[...document.querySelectorAll('a[href^="#/"]')].filter((link) => link.checkVisibility())
    .map((link) => link.getAttribute("href"))"""
BUTTONS = """[...document.querySelectorAll("main button")].filter((button) => button.checkVisibility())
    .map((button) => button.ariaLabel ?? button.textContent)"""
COUNT_REQUESTS = """() => {
    const send = XMLHttpRequest.prototype.send;
    window.running = 0;
    XMLHttpRequest.prototype.send = function (body) {
        running++;
        this.addEventListener("loadend", () => running--);
        send.call(this, body);
    };
}"""
# An answer can lead to the next request one task later.
IS_CALM = """async () => {
    for (let turn = 0; turn < 3; turn++) {
        await new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
        if (running > 0 || document.querySelector(".loading")) return false;
    }
    return true;
}"""
CHANGES = re.compile(r"Upload|New folder|Rename|Move|Delete|Empty|Edit|Add|Abort|Save|Turn|Make|Create (?!key)|Remove")
FOLDER = "team/"


def place_of(address):
    """Returns the part of an address that chooses a page, without its order, period and the like."""
    page, _, query = address.partition("?")
    pairs = [f"{name}={value}" for name, value in parse_qsl(query) if name in ("bucket", "prefix", "key")]
    return "?".join([page, "&".join(pairs)]) if pairs else page


def walk(console):
    """Opens each page to which a visible link leads. Returns the buttons of each page."""
    console.page.evaluate(COUNT_REQUESTS)
    buttons, denials, waiting = {}, [], {"#/buckets": "#/buckets"}
    while waiting:
        place, address = waiting.popitem()
        console.open(address.removeprefix("#/"))
        wait_until(lambda: console.page.evaluate(IS_CALM), f"{address} has loaded", WAIT_MILLISECONDS / 1_000)
        denials += [f"{address}: {found[0]}" for found in DENIAL.finditer(console.page.locator("main").inner_text())]
        buttons[place] = console.page.evaluate(BUTTONS)
        waiting |= {place_of(link): link for link in console.page.evaluate(LINKS) if place_of(link) not in buttons}
    assert not denials, denials
    return buttons


def user_of(template, tenant, visit):
    """Fills the bucket, and returns the keys of a user that the console has made."""
    tenant.s3.put_bucket_versioning(Bucket=tenant.bucket, VersioningConfiguration={"Status": "Enabled"})
    tenant.s3.put_object(Bucket=tenant.bucket, Key=f"{FOLDER}a.csv", Body=b"a,b\n1,2\n", ContentType="text/csv")
    tenant.s3.create_multipart_upload(Bucket=tenant.bucket, Key=f"{FOLDER}big")
    owner = visit(tenant.store, "access-users", who=tenant.account)
    folder = {"Prefix": FOLDER} if "prefix" in template else {}
    act(owner, "Create user", Name="ann", Access=template, Bucket=tenant.bucket, **folder)
    return take_secret(owner)


@pytest.mark.parametrize("template", ["Read one bucket", "Read one prefix"])
def test_a_reader_is_offered_no_change(template, tenant, visit):
    pages = walk(visit(tenant.store, "nowhere", who=user_of(template, tenant, visit)))
    assert "Share" in pages[f"#/object?bucket={tenant.bucket}&key={FOLDER}a.csv"]
    of_buckets = [name for page, names in pages.items() for name in names if not page.startswith("#/access")]
    assert [name for name in of_buckets if CHANGES.match(name)] == []


@pytest.mark.parametrize("template", ["Read and write one bucket", "Read and write one prefix"])
def test_a_writer_can_do_the_tasks_on_objects_but_destroy_no_version(template, tenant, visit):
    keys, at = user_of(template, tenant, visit), {"Bucket": tenant.bucket, "Key": f"{FOLDER}a.csv"}
    console, s3 = visit(tenant.store, "nowhere", who=keys), keys.client(tenant.store)
    pages = walk(console)
    assert any(name.startswith("Abort") for names in pages.values() for name in names)
    assert not [name for name in pages[f"#/settings?bucket={tenant.bucket}"] if CHANGES.match(name)]
    [upload] = s3.list_multipart_uploads(Bucket=tenant.bucket, Prefix=FOLDER)["Uploads"]
    s3.abort_multipart_upload(Bucket=tenant.bucket, Key=upload["Key"], UploadId=upload["UploadId"])
    s3.put_object_tagging(Tagging={"TagSet": [{"Key": "a", "Value": "b"}]}, **at)
    s3.delete_object_tagging(**at)
    assert code_of(s3.delete_object, VersionId=s3.head_object(**at)["VersionId"], **at) == "AccessDenied"

    console.open(f"object?bucket={tenant.bucket}&key={FOLDER}a.csv")
    act(console, "Edit metadata", "Save", **{"Content type": "text/plain"})
    assert s3.head_object(**at)["ContentType"] == "text/plain"
    act(console, "Rename", **{"New key": f"{FOLDER}b.csv"})
    listed = s3.list_objects_v2(Bucket=tenant.bucket, Prefix=FOLDER)["Contents"]
    assert [one["Key"] for one in listed] == [f"{FOLDER}b.csv"]
    expect(console.page).to_have_url(re.compile("b.csv$"))
    console.click("Share")
    expect(console.field("Link")).to_have_value(re.compile("Signature"))
    assert Visitor(console.field("Link").input_value()).send("GET", "").data == b"a,b\n1,2\n"


def test_an_uploader_gets_a_place_to_drop_files_and_no_right_on_keys(tenant, visit):
    keys = user_of("Only upload to one bucket", tenant, visit)
    console = visit(tenant.store, "nowhere", who=keys)
    walk(console)
    console.open(f"objects?bucket={tenant.bucket}")
    console.sees("You may upload, but not list objects")
    expect(console.button("Search")).to_have_count(0)
    console.examine("objects-upload-only")
    assert code_of(keys.client(tenant.store, "iam").create_access_key) == "AccessDenied"


def test_a_manager_is_offered_the_settings(tenant, visit):
    keys = user_of("Manage one bucket and its settings", tenant, visit)
    pages = walk(visit(tenant.store, "nowhere", who=keys))
    assert any(CHANGES.match(name) for name in pages[f"#/settings?bucket={tenant.bucket}"])
    assert "Create bucket" not in pages["#/buckets"]
    rule = {"Status": "Enabled", "Filter": {}, "NoncurrentVersionExpiration": {"NoncurrentDays": 7}}
    s3 = keys.client(tenant.store)
    s3.put_bucket_lifecycle_configuration(Bucket=tenant.bucket, LifecycleConfiguration={"Rules": [rule]})
    assert code_of(s3.create_bucket, Bucket=random_name("other")) == "AccessDenied"
    iam = keys.client(tenant.store, "iam")
    made = iam.create_access_key()["AccessKey"]["AccessKeyId"]
    assert iam.get_access_key_last_used(AccessKeyId=made)["UserName"] == "ann"
    admin_cli(tenant.store).call("key", "disable", made)
    assert code_of(iam.update_access_key, AccessKeyId=made, Status="Active") == "AccessDenied"
    iam.delete_access_key(AccessKeyId=made)


def test_a_viewer_sees_all_buckets_and_is_offered_no_change(own_server, visit):
    store = own_server.start()
    tenant, iam = Tenant(store), store.client("iam")
    user = iam.create_user(UserName="vera")["User"]
    key = iam.create_access_key(UserName="vera")["AccessKey"]
    iam.create_role(RoleName="viewers", AssumeRolePolicyDocument=trusting(user["Arn"]))
    admin_cli(store).call("role", "mark", "viewers", "viewer")
    console = visit(store, who=False)
    console.page.get_by_text("Assume a role").click()
    console.field("Role").fill("viewers")
    console.sign_in(Keys(key["AccessKeyId"], key["SecretAccessKey"]))
    console.sees(tenant.bucket)
    pages = walk(console)
    assert [(page, name) for page, names in pages.items() for name in names if CHANGES.match(name)] == []
