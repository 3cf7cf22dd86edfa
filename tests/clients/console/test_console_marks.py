"""Roles that an administrator marks as `admin` or `viewer`."""

import re

import pytest

from harness.accounts import Keys, Refused, admin_cli, random_name
from harness.console_http import Visitor
from harness.identity import BUILT_IN, allow, code_of, minio_admin, policy, temporary, trusting
from harness.places import CHECKOUT
from harness.waiting import wait_until


def root_user(store):
    """Returns the description and the keys of a new user of the account root, whose policy allows everything."""
    iam, name = store.client("iam"), random_name("user")
    user = iam.create_user(UserName=name)["User"]
    iam.put_user_policy(UserName=name, PolicyName="all", PolicyDocument=policy(allow("*")))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return user, Keys(key["AccessKeyId"], key["SecretAccessKey"])


def root_role(store, trust):
    role = store.client("iam").create_role(RoleName=random_name("role"), AssumeRolePolicyDocument=trust)["Role"]
    return role["RoleName"], role["Arn"]


def reach(visitor):
    """Returns the statuses of a read and of a change through the admin API."""
    return visitor.admin("account/list", after="").status, visitor.admin("job/resume", name="usage").status


def test_a_mark_opens_the_admin_api_until_it_is_taken_away(store):
    user, keys = root_user(store)
    name, _ = root_role(store, trusting(user["Arn"]))
    visitor = Visitor(store.console_url)
    assert reach(visitor.sign_in(keys)) == reach(visitor.sign_in(keys, name)) == (403, 403)
    assert admin_cli(store).call("role", "mark", name, "viewer")["mark"] == "viewer"
    wait_until(lambda: reach(visitor) == (401, 401), "the earlier session ends")
    assert reach(visitor.sign_in(keys, name)) == (200, 403) and visitor.session["mark"] == "viewer"
    for words, expected in [(["mark", name, "admin"], 200), (["mark", name, "none"], 403), (["revoke", name], 401)]:
        admin_cli(store).call("role", *words)
        wait_until(lambda expected=expected: reach(visitor) == (expected, expected), f"{words} takes effect")


def test_no_policy_leads_into_a_marked_role(store, tenant):
    (named, named_keys), (other, other_keys) = root_user(store), root_user(store)
    name, arn = root_role(store, trusting([named["Arn"], named["Arn"].split(":user")[0] + ":root"]))
    provider = f"{arn.split(':role')[0]}:oidc-provider/{name}.test"
    web_role, _ = root_role(store, trusting(provider, "sts:AssumeRoleWithWebIdentity", "Federated"))
    for role in (name, web_role):
        admin_cli(store).call("role", "mark", role, "admin")
    iam, session = other_keys.client(store, "iam"), {"RoleArn": arn, "RoleSessionName": "work"}
    assert {
        code_of(other_keys.client(store, "sts").assume_role, **session),
        code_of(iam.update_assume_role_policy, RoleName=name.upper(), PolicyDocument=trusting(other["Arn"])),
        code_of(iam.attach_role_policy, RoleName=name, PolicyArn=f"{BUILT_IN}AmazonS3FullAccess"),
        code_of(iam.create_access_key, UserName=named["UserName"].upper()),
        code_of(iam.update_user, UserName=named["UserName"], NewUserName="moved"),
        code_of(iam.create_open_id_connect_provider, Url=f"https://{name}.test", ClientIDList=["own"]),
    } == {"AccessDenied"}
    iam.create_user(UserName=random_name("user"))
    named_keys.client(store, "iam").create_access_key()

    sts = named_keys.client(store, "sts")
    assert minio_admin(store, temporary(sts.assume_role(**session))).user_list()
    with pytest.raises(Exception, match="AccessDenied"):
        minio_admin(store, temporary(sts.assume_role(**session, Policy=policy(allow("*"))))).user_list()
    tenant.role("own")
    with pytest.raises(Refused, match="only a role of the account root"):
        tenant.admin("role", "mark", "own", "admin")


def test_neither_a_rename_nor_a_mention_leads_into_a_marked_role(store):
    (named, _), (other, other_keys) = root_user(store), root_user(store)
    trusted = {"AWS": [named["Arn"], "*"]}
    trust = policy(
        {"Effect": "Allow", "Principal": trusted, "Action": "sts:AssumeRole"},
        {"Effect": "Deny", "Principal": {"AWS": other["Arn"]}, "Action": "sts:TagSession"},
    )
    name, arn = root_role(store, trust)
    admin_cli(store).call("role", "mark", name, "admin")
    store.client("iam").update_user(UserName=named["UserName"], NewPath="/former/")
    assert code_of(other_keys.client(store, "iam").create_access_key, UserName=named["UserName"]) == "AccessDenied"
    assert code_of(other_keys.client(store, "sts").assume_role, RoleArn=arn, RoleSessionName="work") == "AccessDenied"


def test_a_sign_in_with_a_role_and_its_links_end_with_the_first_key(store, tenant):
    ann = tenant.user("ann", allow("sts:AssumeRole"))
    visitor = Visitor(store.console_url).sign_in(ann, tenant.role("readers", allow("s3:*")))
    urls = ["api/session", visitor.link("share", bucket=tenant.bucket, key="file", seconds=600)]
    assert [visitor.send("GET", url).status for url in urls] == [200, 200]
    tenant.iam.update_access_key(UserName="ann", AccessKeyId=ann.access_key, Status="Inactive")
    wait_until(lambda: [visitor.send("GET", url).status for url in urls] == [401, 403], "both end")


def test_a_sign_in_by_key_does_not_count_as_temporary_credentials(store, tenant):
    ann = tenant.user("ann", allow("s3:*", Condition={"Null": {"aws:TokenIssueTime": "false"}}))
    assert Visitor(store.console_url).sign_in(ann).s3("GET", {}).status == 403


def test_a_service_account_gains_nothing_by_signing_in(store):
    keys = Keys(random_name("service"), random_name("secret"))
    minio_admin(store).add_service_account(access_key=keys.access_key, secret_key=keys.secret_key)
    visitor = Visitor(store.console_url).sign_in(keys)
    assert visitor.s3("GET", {}).status == 200
    assert reach(visitor) == (403, 403) and visitor.iam("CreateAccessKey").status == 403


def test_a_viewer_is_refused_every_operation_that_does_more_than_read(store):
    user, keys = root_user(store)
    name, _ = root_role(store, trusting(user["Arn"]))
    admin_cli(store).call("role", "mark", name, "viewer")
    viewer = Visitor(store.console_url).sign_in(keys, name)
    operations = re.findall(r'POST "/admin/v1/(.*?)"', (CHECKOUT / "src/operate/admin_listener/table.rs").read_text())
    admitted = {operation.split("/")[-1] for operation in operations if viewer.admin(operation).status != 403}
    lists = {"list", "list-all", "list-public", "set-aside", "storage"}
    assert admitted == {*lists, "show", "status", "explain", "own", "compartment-id"}
