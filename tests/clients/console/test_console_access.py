"""The console's pages of accounts, users, groups, roles, keys and policies.

A test with the fixture `manage` runs twice: an administrator uses the admin API, and the account's owner uses IAM."""

import json
import re
from urllib.parse import quote

import pytest
from playwright.sync_api import expect

from harness.accounts import admin_cli
from harness.console import AWKWARD_TEXTS
from harness.console_access import act, enter, make_key, press, refused, show, take_secret, text_of
from harness.identity import BUILT_IN, allow, code_of, deny, policy
from harness.waiting import wait_until

IDENTITY_CALLS = re.compile("/api/(iam|admin/)")


@pytest.fixture(params=["administrator", "owner"])
def manage(request, visit, tenant):
    """Returns a function that opens a page of the tenant's account, always in the same tab."""
    console = visit(tenant.store, "access-keys", who=tenant.account if request.param == "owner" else None)

    def open_page(page, name=""):
        show(console, f"access-{page}?account={tenant.account.display_name}&name={quote(name)}")
        return console

    return open_page


def key_states(tenant, user):
    return {
        key["AccessKeyId"]: key["Status"] for key in tenant.iam.list_access_keys(UserName=user)["AccessKeyMetadata"]
    }


def test_the_keyboard_makes_a_user_who_reads_only_one_bucket(manage, tenant):
    tenant.s3.create_bucket(Bucket=f"{tenant.bucket}-2")
    namesake = f"ann-read-{tenant.bucket}"
    tenant.policy(namesake, allow("*"))
    console = manage("users")
    console.sees("No users yet")
    keyboard = console.page.keyboard
    keyboard.press("Tab")
    keyboard.press("Enter")
    keyboard.type("ann")
    keyboard.press("Tab")
    keyboard.press("Tab")
    keyboard.type(f"{tenant.bucket}\n")
    expect(console.field("Secret key")).to_be_focused()
    keys = take_secret(console)
    expect(console.button("Create user")).to_be_focused()
    expect(console.link("ann")).to_be_visible()
    assert tenant.rights(keys) == "rl"
    assert code_of(keys.client(tenant.store).list_objects_v2, Bucket=f"{tenant.bucket}-2") == "AccessDenied"
    assert tenant.admin("policy", "show", namesake)["document"] == policy(allow("*"))

    console.click("Create user")
    enter(console, {"Name": "ann", "Access": "Nothing yet"})
    for _ in range(2):
        refused(console, "Create user", "exists already")
    assert list(key_states(tenant, "ann")) == [keys.access_key]


def test_creating_a_user_goes_on_after_each_lost_answer(manage, tenant):
    steps = ["user/create|=CreateUser", "policy/create|=CreatePolicy", "policy/attach|=AttachUserPolicy"]

    def lose_answer(route):
        if steps and re.search(steps[0], f"{route.request.url} {route.request.post_data}"):
            steps.pop(0)
            assert route.fetch().ok
            route.abort()
        else:
            route.continue_()

    console = manage("users")
    console.page.route(IDENTITY_CALLS, lose_answer)
    console.click("Create user")
    enter(console, {"Name": "ann", "Bucket": tenant.bucket})
    for state in ("whether the change was made", "ann exists, but creating the policy", "ann exists, but attaching"):
        refused(console, "Create user", "The gateway does not answer")
        console.sees(state)
    console.submit("Create user")
    assert tenant.rights(take_secret(console)) == "rl"
    assert len(tenant.iam.list_policies(Scope="Local")["Policies"]) == 1


def test_each_template_grants_its_rights_and_no_more(visit, tenant):
    console = visit(tenant.store, "access", who=tenant.account)
    tenant.s3.put_object(Bucket=tenant.bucket, Key="a*/file", Body=b"")
    for template, rights in [("Read one prefix", "r"), ("Read and write one prefix", "rw")]:
        act(console, "Create user", Name=rights, Access=template, Bucket=tenant.bucket, Prefix="a*/")
        keys = take_secret(console)
        assert [tenant.rights(keys, key) for key in ("a*/file", "ab/file", "a*b/file", "file")] == [rights, "", "", ""]
        assert keys.client(tenant.store).list_objects_v2(Bucket=tenant.bucket, Prefix="a*/")["KeyCount"] == 1
    act(console, "Create user", Name="camera", Access="Only upload to one bucket", Bucket=tenant.bucket)
    camera = take_secret(console)
    assert tenant.rights(camera) == "w"
    upload = camera.client(tenant.store).put_object
    for acl, code in [("private", None), ("public-read", "AccessDenied")]:
        assert code_of(upload, Bucket=tenant.bucket, Key="new", ACL=acl) == code
    console.click("Create user")
    enter(console, {"Name": "idle", "Access": "Nothing yet"})
    console.field("Create an access key").uncheck()
    console.submit("Create user")
    assert (tenant.admin("user", "show", "idle")["policies"], key_states(tenant, "idle")) == ([], {})


def test_a_user_gets_and_loses_keys_policies_and_groups_and_is_deleted(manage, tenant):
    first = tenant.user("ann", allow("s3:PutObject"), PermissionsBoundary=f"{BUILT_IN}AmazonS3FullAccess")
    tenant.iam.create_group(GroupName="staff")
    tenant.policy("lists", allow("s3:ListBucket"), Path="/team/")
    console = manage("user", "ann")
    expect(console.card("Summary")).to_contain_text("aws/AmazonS3FullAccess")
    expect(console.card("Inline policies")).to_contain_text("own")
    second = make_key(console)
    act(console, f"Disable {first.access_key}", "Disable key")
    assert key_states(tenant, "ann") == {first.access_key: "Inactive", second.access_key: "Active"}
    console.click(f"Enable {first.access_key}")
    console.button(f"Disable {first.access_key}").wait_for()
    act(console, f"Delete {second.access_key}", "Delete key")
    assert key_states(tenant, "ann") == {first.access_key: "Active"}

    act(console, "Attach policy", Policy="aws/AmazonS3ReadOnlyAccess")
    assert tenant.rights(first) == "rwl"
    act(console, "Detach aws/AmazonS3ReadOnlyAccess", "Detach")
    console.click("Attach policy")
    console.field("Policy").select_option(index=1)
    console.submit("Attach policy")
    assert tenant.rights(first) == "wl"
    act(console, "Add to group", Group="staff")
    assert tenant.admin("group", "show", "staff")["members"] == ["ann"]
    act(console, "Leave staff", "Leave")
    assert tenant.admin("group", "show", "staff")["members"] == []
    tenant.iam.add_user_to_group(GroupName="staff", UserName="ann")
    act(console, "Delete user")
    console.sees("No users yet")
    assert tenant.iam.list_users()["Users"] == []


def test_a_group_gives_its_policies_to_its_members_until_it_is_deleted(manage, tenant):
    users = [tenant.user("ann"), tenant.user("bob")]
    console = manage("groups")
    act(console, "Create group", Name="readers")
    act(console, "Add member", User="ann")
    act(console, "Attach policy", Policy="aws/AmazonS3ReadOnlyAccess")
    act(console, "Add member", User="bob")
    console.link("bob").wait_for()
    act(console, "Remove ann", "Remove")
    assert [tenant.rights(user) for user in users] == ["", "rl"]
    act(console, "Delete group")
    console.sees("No groups yet")
    assert (tenant.iam.list_groups()["Groups"], tenant.rights(users[1])) == ([], "")


def test_a_role_is_created_changed_revoked_and_deleted(manage, tenant):
    ann, arn = tenant.user("ann", Path="/team/"), tenant.arn("role/backup")
    console = manage("roles")
    act(console, "Create role", Name="backup", **{"Trusted user": "ann"})
    act(console, "Attach policy", Policy="aws/AmazonS3FullAccess")
    act(console, "Change longest session", "Save", Hours="2.5")
    console.sees("2.5 hours")
    session = tenant.assume(arn, by=ann)
    assert tenant.rights(session) == "rwl"
    console.page.get_by_text("Start from a template").click()
    provider = {"Template": "Everybody at an OIDC provider", "Provider's URL": "https://127.0.0.1/a", "Client id": "c"}
    for fields, principal in [
        (provider, {"Federated": tenant.arn("oidc-provider/127.0.0.1/a")}),
        ({"Template": "Another account", "Account id": "123456789012"}, {"AWS": "arn:aws:iam::123456789012:root"}),
        ({"Template": "This account"}, {"AWS": tenant.account.arn}),
    ]:
        enter(console, fields)
        press(console, "Use template")
        press(console, "Save")
        role = tenant.iam.get_role(RoleName="backup")["Role"]
        assert role["AssumeRolePolicyDocument"]["Statement"][0]["Principal"] == principal
        assert role["MaxSessionDuration"] == 9000
    act(console, "End sessions")
    wait_until(lambda: code_of(session.client(tenant.store).list_buckets), "the old session is refused")
    wait_until(lambda: tenant.rights(tenant.assume(arn)) == "rwl", "a new session works")
    act(console, "Delete role")
    console.sees("No roles yet")
    assert tenant.iam.list_roles()["Roles"] == []


def test_the_editor_shows_the_servers_error_and_the_change_of_somebody_else(manage, tenant):
    ann, arn = tenant.user("ann"), tenant.arn("policy/work")
    console = manage("policies")
    act(console, "Create policy", Name="work", Bucket=tenant.bucket)
    tenant.iam.attach_user_policy(UserName="ann", PolicyArn=arn)
    assert tenant.rights(ann) == "rl"
    console.field("Document").fill(policy(allow("s3:*", Effect="Perhaps")))
    refused(console, "Save", re.compile("Perhaps.*Request id"))

    theirs = policy(allow("s3:ListBucket"))
    for _ in range(4):
        tenant.iam.create_policy_version(PolicyArn=arn, PolicyDocument=theirs, SetAsDefault=True)
    console.field("Document").fill(policy(allow("s3:PutObject")))
    refused(console, "Save", "Somebody else has changed")
    assert (text_of(console, "Their version"), tenant.rights(ann)) == (theirs, "l")
    press(console, "Save")
    assert tenant.rights(ann) == "w"

    console.click("Delete policy")
    refused(console, "Delete policy", "detach it")
    assert len(tenant.iam.list_policy_versions(PolicyArn=arn)["Versions"]) == 5
    tenant.iam.detach_user_policy(UserName="ann", PolicyArn=arn)
    console.submit("Delete policy")
    console.sees("No policies yet")
    assert code_of(tenant.iam.get_policy, PolicyArn=arn) == "NoSuchEntity"


def test_the_answer_to_a_question_shows_the_deciding_statement(manage, tenant):
    reading = allow("s3:GetObject", [tenant.objects, "arn:aws:s3:::photos/🪨"], Sid="Read")
    guests = deny("s3:*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.9/32"}})
    tenant.user("ann")
    document = json.dumps({"Version": "2012-10-17", "Statement": [reading, guests]}, ensure_ascii=False)
    tenant.iam.create_policy(PolicyName="work", PolicyDocument=document)
    tenant.admin("policy", "attach", "work", "--user", "ann")
    console = manage("policy", "work")
    expect(console.card("Attached to")).to_contain_text("ann")
    assert json.loads(console.field("Document").input_value()) == json.loads(document)
    console.page.get_by_text("Conditions", exact=True).click()
    for address, verdict, statement in [("127.0.0.1", "Allowed", reading), ("127.0.0.9", "Denied", guests)]:
        enter(
            console, {"Name": "ann", "Resource": f"{tenant.bucket}/file", "Condition values": f"aws:SourceIp={address}"}
        )
        press(console, "Check")
        console.sees(re.compile(f"{verdict}: ann.*of policy 'work'"))
        assert json.loads(text_of(console, "Deciding statement")) == statement
    enter(console, {"Action": "s3:PutObject", "Condition values": ""})
    press(console, "Check")
    console.sees("none of the caller's policies allows it")
    enter(console, {"Action": "s3:Dance"})
    refused(console, "Check", "no action 's3:Dance'")


def test_an_account_is_created_disabled_enabled_and_deleted_by_its_name(visit, own_server):
    own_server.settings["CAIRN_PUBLIC_URL"] = "https://127.0.0.2:8443"
    own_server.start()
    admin, console = admin_cli(own_server), visit(own_server, "access-accounts")
    act(console, "Create account", Name="Sales EU", Namespace="eu", **{"E-mail address": "sales@example.org"})
    console.sees("endpoint_url = https://127.0.0.2:8443")
    expect(console.front).not_to_contain_text("guess")
    assert take_secret(console).client(own_server).list_buckets()["Owner"]["DisplayName"] == "Sales EU"
    act(console, "Disable Sales EU", "Disable account")
    assert admin.call("account", "show", "Sales EU")["state"] == "disabled"
    console.click("Enable Sales EU")
    console.button("Disable Sales EU").wait_for()
    console.click("Sales EU")
    console.sees("Account Sales EU")
    console.click("Keys")
    console.sees("In the namespace eu")
    assert make_key(console).client(own_server).list_buckets()["Owner"]["DisplayName"] == "Sales EU"
    console.click("Accounts")
    console.click("Delete Sales EU")
    console.field("Type “Sales EU” to confirm").fill("Sales")
    refused(console, "Delete account", "Nothing was changed")
    assert "Sales EU" in admin.text("account", "list")
    console.field("Type “Sales EU” to confirm").fill("Sales EU")
    console.submit("Delete account")
    assert "Sales EU" not in admin.text("account", "list")


def test_a_user_who_may_list_nothing_replaces_the_key_of_the_sign_in(visit, tenant):
    owner = visit(tenant.store, "access", who=tenant.account)
    act(owner, "Create user", Name="ann", Access="Manage own access keys")
    old = take_secret(owner)
    tenant.user("joann")
    tenant.iam.update_user(UserName="ann", NewPath="/team/")
    assert code_of(old.client(tenant.store, "iam").create_access_key, UserName="joann") == "AccessDenied"
    disabling = policy(allow("iam:UpdateAccessKey", tenant.arn("user/team/ann")))
    tenant.iam.put_user_policy(UserName="ann", PolicyName="disable", PolicyDocument=disabling)
    console = visit(tenant.store, "access-users", who=old)
    console.sees(re.compile("iam:ListUsers.*ask an administrator.*Request id"))
    show(console, "access?account=root")
    console.sees("This is another account")
    console.click("Access")
    new = make_key(console)
    for verb, answer in [("Delete", "Cancel"), ("Disable", "Disable key")]:
        console.click(f"{verb} {old.access_key}")
        console.sees("You signed in with this key")
        console.submit(answer)
    console.sign_in(new)
    expect(console.page.get_by_role("row").filter(has_text="This sign-in")).to_contain_text(new.access_key)
    assert key_states(tenant, "ann") == {old.access_key: "Inactive", new.access_key: "Active"}


def test_awkward_texts_stay_text_in_names_prefixes_questions_and_addresses(manage, tenant):
    console = manage("user")
    console.sees("The address has no name")
    for text in AWKWARD_TEXTS:
        for page in ("user", "policy"):
            expect(manage(page, text).front.get_by_role("alert")).to_contain_text("Request id")
    manage("policies").click("Create policy")
    for text in AWKWARD_TEXTS:
        enter(console, {"Name": text, "Template": "Read one prefix", "Bucket": text, "Prefix": text})
        refused(console, "Use template", "A bucket's name has")
        enter(console, {"Bucket": "photos"})
        press(console, "Use template")
        document, prefix = console.field("Document").input_value(), console.field("Prefix").input_value()
        assert (
            json.loads(document)["Statement"][2]["Resource"] == f"arn:aws:s3:::photos/{prefix.replace('?', '${?}')}/*"
        )
        assert "\u202e" not in document
        enter(console, {"Document": text})
        refused(console, "Create policy", "Request id")
    console.submit("Cancel")
    tenant.user("ann")
    manage("user", "ann").page.get_by_text("Conditions", exact=True).click()
    for text in AWKWARD_TEXTS:
        enter(console, {"Resource": f"photos/{text}", "Condition values": f"aws:UserAgent={text.splitlines()[0]}"})
        press(console, "Check")
        console.sees(f"Denied: ann may not do s3:GetObject on arn:aws:s3:::photos/{text[:4]}")
    assert tenant.iam.list_policies(Scope="Local")["Policies"] == []


def test_awkward_texts_in_the_other_dialogs_get_the_servers_refusal(visit, store, bucket):
    console = visit(store, "access")
    for noun, labels, fixed in [
        ("account", ["Name", "E-mail address", "Namespace"], {}),
        ("user", ["Name"], {"Bucket": bucket}),
        ("group", ["Name"], {}),
        ("role", ["Name", "Trusted user"], {}),
        ("role", ["Name", "Account id"], {"Template": "Another account"}),
        ("role", ["Name", "Provider's URL", "Client id"], {"Template": "Everybody at an OIDC provider"}),
    ]:
        show(console, f"access-{noun}s?case={labels[-1]}")
        console.click(f"Create {noun}")
        for text in AWKWARD_TEXTS:
            enter(console, fixed | dict.fromkeys(labels, text))
            # A user from MinIO may have almost any name, so a trusted user is looked up.
            start = re.escape(text[:4])
            unknown = f"|^There is no user '{start}" if "Trusted user" in labels else ""
            refused(console, f"Create {noun}", re.compile(f"^'{start}.* is not a{unknown}"))
        console.submit("Cancel")
