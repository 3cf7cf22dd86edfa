"""Access keys in the console: "My keys", and an administrator's tab "Keys"."""

import re

import pytest
from playwright.sync_api import expect

from harness.accounts import Keys, admin_cli
from harness.console import AWKWARD_TEXTS
from harness.console_access import act, make_key, refused, show, take_secret
from harness.console_roles import marked_role
from harness.identity import Tenant, allow, code_of, minio_admin, policy
from harness.key_terms import from_now, listed_key, new_key
from harness.oci import KeyPair
from harness.waiting import wait_until


def row_of(console, keys):
    return console.page.get_by_role("row").filter(has_text=keys.access_key)


def tabs_of(console):
    return console.page.get_by_role("navigation", name="Views").get_by_role("link")


def test_a_user_of_the_consoles_template_makes_disables_and_deletes_own_keys(visit, tenant):
    owner = visit(tenant.store, "access", who=tenant.account)
    act(owner, "Create user", Name="ann", Bucket=tenant.bucket)
    console = visit(tenant.store, who=take_secret(owner))
    console.click("Access")
    console.sees("This sign-in")
    expect(tabs_of(console)).to_have_text(["My keys"])
    console.click("Create key")
    console.field("Name").fill("Nightly backup")
    console.field("Expires").select_option(label="At a time that I choose")
    console.field("Time").fill("2020-01-31T12:00")
    refused(console, "Create key", "must be a time in the future")
    console.field("Time").fill("2999-01-31T12:00")
    console.examine("access-create-key")
    console.submit("Create key")
    console.sees("The key Nightly backup works until 31 Jan 2999, 12:00.")
    keys = take_secret(console)
    expect(row_of(console, keys)).to_contain_text(re.compile("Nightly backup.*Active31 Jan 2999, 12:00Never"))

    def stored():
        return listed_key(tenant.account.admin, keys, "--account", tenant.account.account_id, "--user", "ann")

    assert (stored()["name"], stored()["expires"]) == ("Nightly backup", "2999-01-31T12:00:00.000Z")
    assert "r" in tenant.rights(keys)
    wait_until(lambda: stored().get("last_used"), "the use is recorded")
    console.page.reload()
    expect(row_of(console, keys).locator("[data-title='Last use']")).to_have_text(re.compile(r"\d\d:\d\d$"))
    console.examine("access-my-keys")
    # The right to disable a key would also enable one that an administrator has disabled.
    expect(console.button(f"Disable {keys.access_key}")).to_have_count(0)
    tenant.iam.put_user_policy(
        UserName="ann", PolicyName="state", PolicyDocument=policy(allow("iam:UpdateAccessKey", "*"))
    )
    console.page.reload()
    act(console, f"Disable {keys.access_key}", "Disable key")
    assert stored()["state"] == "disabled"
    act(console, f"Delete {keys.access_key}", "Delete key")
    assert stored() == {}


def test_an_administrator_sees_all_keys_and_is_asked_before_making_an_administrators_key(visit, own_server):
    server = own_server.start()
    admin = admin_cli(server)
    sales = Tenant(server, admin.account("sales"))
    sales.iam.create_user(UserName="ann")
    of_ann = ["--account", "sales", "--user", "ann"]
    ended, _ = new_key(admin, *of_ann, "--name", "Trial", "--expires", "3s")
    laptop, _ = new_key(admin, *of_ann, "--name", "Laptop", "--expires", "3d")
    wait_until(lambda: listed_key(admin, ended, *of_ann).get("expired"), "the key expires")
    console = visit(server, "access-keys")
    expect(row_of(console, laptop)).to_contain_text(re.compile("Laptop.*ann in salesExpires soon.*Never"))
    expect(row_of(console, ended)).to_contain_text("Expired")
    expect(row_of(console, ended).get_by_role("button")).to_have_text(["Delete"])
    expect(row_of(console, server)).to_contain_text("Administrator")
    console.examine("access-all-keys")

    console.click("Create key")
    console.sees("This key is an administrator's")
    console.examine("access-administrator-key")
    console.submit("Cancel")
    assert len(admin.call("key", "list")["keys"]) == 1
    console.click("Create key")
    console.field("Expires").select_option(label="In 7 days")
    console.submit("Create administrator's key")
    assert from_now(days=6) < listed_key(admin, take_secret(console))["expires"] <= from_now(days=7)

    console.field("Filter by key, name or owner").fill("LAPT")
    act(console, f"Disable {laptop.access_key}", "Disable key")
    expect(console.page.locator("tbody tr")).to_have_text([re.compile("Laptop.*Disabled")])
    assert code_of(laptop.client(server).list_buckets) == "InvalidAccessKeyId"
    show(console, "access-keys?account=sales")
    expect(console.page.locator("tbody code")).to_have_count(3)
    expect(row_of(console, sales.account)).to_contain_text("Account sales")


@pytest.mark.parametrize("visitor", ["user", "administrator"])
def test_a_public_key_is_added_with_its_settings_and_deleted(visit, tenant, visitor):
    ann = tenant.user("ann", allow("iam:*AccessKey*", tenant.arn("user/ann")))
    if visitor == "user":
        console = visit(tenant.store, "access", who=ann)
    else:
        console = visit(tenant.store, f"access-user?account={tenant.account.account_id}&name=ann")
    key = KeyPair()
    console.click("Add public key")
    console.field("Public key").fill(key.private_pem().decode())
    refused(console, "Add public key", "This is a private key, so it was not sent")
    console.field("Public key").fill("ssh-rsa AAAA")
    refused(console, "Add public key", "one PEM block")
    console.field("Public key").fill(key.public_bytes().decode())
    console.field("Name").fill("Laptop")
    console.examine("access-add-public-key")
    console.submit("Add public key")
    (stored,) = tenant.admin("public-key", "list", "--user", "ann")["keys"]
    expect(console.page.get_by_role("dialog")).to_contain_text(stored["config"])
    console.examine("access-oci-settings")
    console.submit("Done")
    row = console.page.get_by_role("row").filter(has_text=key.fingerprint)
    expect(row).to_contain_text(re.compile("Laptop.*Public key.*Active"))
    console.examine("access-public-key")
    console.click(f"Settings {key.fingerprint}")
    expect(console.page.get_by_role("dialog")).to_contain_text(stored["config"])
    console.submit("Done")
    act(console, f"Delete {key.fingerprint}", "Delete key")
    assert tenant.admin("public-key", "list", "--user", "ann")["keys"] == []


def test_a_sign_in_with_a_key_that_expires_makes_keys_that_end_with_it(visit, tenant):
    tenant.user("ann", allow("iam:*AccessKey*", tenant.arn("user/ann")))
    of_ann = ["--account", tenant.account.account_id, "--user", "ann"]
    admin = tenant.account.admin
    admin.call("key", "delete", tenant.admin("key", "list", "--user", "ann")["keys"][0]["access_key"])
    keys, end = new_key(admin, *of_ann, "--expires", "10d")
    console = visit(tenant.store, "access", who=keys)
    console.click("Create key")
    choices = [re.compile("With your key"), "In 1 day", "In 7 days", "At a time that I choose"]
    expect(console.field("Expires").locator("option")).to_have_text(choices)
    console.submit("Create key")
    assert listed_key(admin, take_secret(console), *of_ann)["expires"] == end


def test_each_kind_of_visitor_learns_what_is_possible(visit, own_server):
    server = own_server.start()
    tenant = Tenant(server)
    reader = tenant.user("reader", allow(["iam:ListAccessKeys", "iam:ListUsers", "iam:GetUser"]))
    console = visit(server, "access", who=reader)
    console.sees("You may not create keys.Ask an administrator of the account")
    expect(tabs_of(console)).to_have_text(["My keys", "Users"])
    for view, text in [("access-users", "reader"), ("access-user?name=reader", reader.access_key)]:
        show(console, view)
        console.sees(text)
        expect(console.page.locator("main").get_by_role("button")).to_have_count(0)
        expect(console.page.locator("main").get_by_role("alert")).to_have_count(0)

    minio_admin(server).user_add("mia", "secret-of-mia")
    console = visit(server, "access", who=Keys("mia", "secret-of-mia"))
    console.sees("Your new keys are service accounts")
    job = make_key(console, "job", "In 30 days")
    assert job.access_key in minio_admin(server).list_service_account("mia")
    expect(console.page.get_by_role("table").get_by_role("button")).to_have_text(["Disable", "Delete"])
    visit(server, "access", who=job).sees("You signed in with a service account")
    act(console, f"Delete {job.access_key}", "Delete key")
    assert code_of(job.client(server).list_buckets) == "InvalidAccessKeyId"

    keys, role = marked_role(server, "none")
    console = visit(server, "access", who=False)
    console.page.get_by_text("Assume a role").click()
    console.field("Role").fill(role)
    console.sign_in(keys)
    console.sees("sign in as that user without a role")


def test_awkward_names_of_keys_stay_text(visit, tenant):
    tenant.iam.create_user(UserName="ann")
    console = visit(tenant.store, "access-user?name=ann", who=tenant.account)
    for text in AWKWARD_TEXTS:
        console.click("Create key")
        console.field("Name").fill(text)
        typed = console.field("Name").input_value().strip()
        if "\x01" in typed:
            refused(console, "Create key", "printable characters")
            console.submit("Cancel")
            continue
        console.submit("Create key")
        keys = take_secret(console)
        expect(row_of(console, keys).locator("strong")).to_have_text(typed.replace("\u202e", "‹U+202E›"))
        act(console, f"Disable {keys.access_key}", "Disable key")
    console.examine("access-awkward-keys")
    everything = visit(tenant.store, f"access-keys?account={tenant.account.account_id}")
    everything.sees(AWKWARD_TEXTS[0])
    everything.examine("access-awkward-all-keys")
