"""The policies of users and roles in the console give only the rights that the visitor means."""

import json

import pytest
from playwright.sync_api import expect

from harness.accounts import admin_cli, random_name
from harness.console_access import act, enter, press, refused, show, take_secret, text_of
from harness.identity import BUILT_IN, allow, code_of, deny, policy, trusting
from harness.processes import clean_environment, run


def test_an_administrator_sees_the_deciding_statement_of_a_buckets_policy(visit, store, s3, bucket):
    user = admin_cli(store).call("user", "create", random_name("user"))
    statement = deny("s3:GetObject", f"arn:aws:s3:::{bucket}/*", Principal={"AWS": user["arn"]})
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    console = visit(store, f"access-user?name={user['user_name']}")
    console.field("Resource").fill(f"{bucket}/file")
    press(console, "Check")
    console.sees("statement 1 of the bucket's policy")
    assert json.loads(text_of(console, "Deciding statement")) == statement


def test_an_owner_adds_changes_and_deletes_an_inline_policy(visit, tenant):
    ann = tenant.user("ann", allow("s3:GetObject"))
    console = visit(tenant.store, "access-user?name=ann", who=tenant.account)
    console.click("Add inline policy")
    enter(console, {"Name": "OWN", "Document": policy(allow("s3:PutObject"))})
    refused(console, "Add inline policy", "exists already")
    enter(console, {"Name": "more"})
    console.submit("Add inline policy")
    assert tenant.rights(ann) == "rw"
    act(console, "Edit more", "Save", Document=policy(allow("s3:ListBucket")))
    act(console, "Delete own", "Delete policy")
    assert tenant.rights(ann) == "l"
    enter(console, {"Action": "s3:ListBucket", "Resource": tenant.bucket})
    press(console, "Check")
    assert json.loads(text_of(console, "Deciding statement")) == allow("s3:ListBucket")
    console.sees("a real request may end differently")


def test_the_built_in_policies_are_those_of_the_server(visit, tenant):
    console = visit(tenant.store, "access-policies")
    names = [one["PolicyName"] for one in tenant.iam.list_policies(Scope="AWS")["Policies"]]
    expect(console.card("Built-in policies").get_by_role("link")).to_have_text([f"aws/{name}" for name in names])
    for name in names:
        show(console, f"access-policy?name=aws/{name}")
        stored = tenant.iam.get_policy_version(PolicyArn=BUILT_IN + name, VersionId="v1")["PolicyVersion"]
        assert json.loads(text_of(console, "Document")) == stored["Document"]


def test_a_refused_deletion_leaves_the_keys_and_an_unlisted_policy_can_be_typed(visit, tenant):
    ann = tenant.user("ann")
    clerk = tenant.user(
        "clerk", allow("iam:*"), deny("iam:DeleteUser", tenant.arn("user/ann")), deny("iam:ListPolicies")
    )
    console = visit(tenant.store, "access-user?name=ann", who=clerk)
    console.click("Attach policy")
    console.field("Policy").fill("aws/AmazonS3ReadOnlyAccess")
    console.submit("Attach policy")
    console.click("Delete user")
    refused(console, "Delete user", "iam:DeleteUser")
    assert tenant.rights(ann) == "rl"


@pytest.mark.client("awscli")
@pytest.mark.client("rclone")
def test_the_copied_settings_of_a_new_user_work_in_aws_and_rclone(visit, tenant, tmp_path):
    console = visit(tenant.store, "access", who=tenant.account, permissions=["clipboard-read", "clipboard-write"])
    act(console, "Create user", Name="ann", Access="Read and write one bucket", Bucket=tenant.bucket)
    console.sees("The endpoint is a guess")
    expect(console.field("Secret key")).not_to_be_editable()
    for client in ("AWS CLI", "rclone"):
        press(console, f"Copy {client} settings")
        copied = console.page.evaluate("navigator.clipboard.readText()")
        assert f" = {tenant.store.endpoint}\n" in copied
        (tmp_path / client).write_text(copied)
    secret = take_secret(console).secret_key
    expect(console.page.locator("dialog")).to_have_count(0)
    assert secret not in console.page.content() + console.page.evaluate(
        "JSON.stringify([location, localStorage, sessionStorage])"
    )

    (tmp_path / "note").write_text("hello")
    run(["rclone", "--config", tmp_path / "rclone", "copy", tmp_path / "note", f"cairn:{tenant.bucket}"])
    environment = clean_environment(AWS_CONFIG_FILE=str(tmp_path / "AWS CLI"), AWS_SHARED_CREDENTIALS_FILE="/dev/null")
    aws = ["aws", "--profile", "cairn"]
    assert run([*aws, "s3", "cp", f"s3://{tenant.bucket}/note", "-"], environment).stdout == b"hello"


def test_a_user_with_a_path_is_explained(visit, tenant):
    tenant.user("ann", allow("s3:*"), Path="/team/")
    console = visit(tenant.store, "access-user?name=ann", who=tenant.account)
    console.field("Resource").fill(f"{tenant.bucket}/file")
    press(console, "Check")
    console.sees("Allowed")


def test_the_longest_session_admits_nobody_new(visit, tenant):
    tenant.iam.create_user(UserName="ann")
    role = tenant.role("boss", allow("*"), trust=trusting(tenant.arn("user/ann")))
    tenant.iam.delete_user(UserName="ann")
    newcomer = tenant.user("ann")
    assert code_of(tenant.assume, role=role, by=newcomer) == "AccessDenied"
    console = visit(tenant.store, f"access-role?account={tenant.account.display_name}&name=boss")
    act(console, "Change longest session", "Save", Hours="2")
    assert code_of(tenant.assume, role=role, by=newcomer) == "AccessDenied"
    assert tenant.iam.get_role(RoleName="boss")["Role"]["MaxSessionDuration"] == 7200


def test_save_refuses_until_the_document_has_the_filled_in_template(visit, tenant):
    tenant.policy("wide", allow("s3:*"))
    console = visit(tenant.store, "access-policy?name=wide", who=tenant.account)
    console.page.get_by_text("Start from a template").click()
    enter(console, {"Template": "Read one prefix", "Bucket": "photos", "Prefix": "reports/*"})
    refused(console, "Use template", "the final *")
    for prefix in ("first", "second"):
        enter(console, {"Prefix": prefix})
        press(console, "Save")
        console.sees("lacks your changes")
        assert tenant.admin("policy", "show", "wide")["document"] == policy(allow("s3:*"))
        press(console, "Use template")
    press(console, "Save")
    assert "photos/second/*" in tenant.admin("policy", "show", "wide")["document"]


@pytest.mark.parametrize(("unreadable", "rights"), [([], "rl"), (["iam:GetPolicy", "iam:GetRolePolicy"], "")])
def test_a_half_deleted_role_gains_no_right(visit, tenant, unreadable, rights):
    role = tenant.role("worker", allow("s3:*"))
    tenant.iam.attach_role_policy(RoleName="worker", PolicyArn=tenant.policy("no-writes", deny("s3:PutObject")))
    session = tenant.assume(role)
    clerk = tenant.user("clerk", allow("iam:*"), deny(["iam:DeleteRolePolicy", *unreadable]))
    console = visit(tenant.store, "access-role?name=worker", who=clerk)
    console.click("Delete role")
    refused(console, "Delete role", "iam:DeleteRolePolicy")
    assert tenant.rights(session) == rights
    act(visit(tenant.store, "access-role?name=worker", who=tenant.account), "Delete role")
    assert tenant.iam.list_roles()["Roles"] == []
