"""The policy and the ACL of a bucket in the console give only the rights that the visitor means."""

import json
import re

import pytest
from botocore import UNSIGNED
from playwright.sync_api import expect

from harness.accounts import new_account
from harness.console import AWKWARD_TEXTS
from harness.console_settings import change, delete, enter, finish, settings_of
from harness.identity import allow, code_of, deny, policy, rights_of


def anybody_reads(tenant, key="file"):
    return "r" in rights_of(tenant.store.s3(signature_version=UNSIGNED), tenant.bucket, key)


def test_the_policy_opens_exactly_one_prefix_and_the_block_closes_it(store, s3, bucket, visit):
    kept = deny(
        "s3:PutObjectAcl", f"arn:aws:s3:::{bucket}/*", Principal="*", Condition={"Null": {"aws:Referer": "true"}}
    )
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Id": "own", "Statement": kept}))
    for key in ("a*/file", "ab/file"):
        s3.put_object(Bucket=bucket, Key=key)
    console, anybody = visit(store, f"settings?bucket={bucket}"), store.s3(signature_version=UNSIGNED)
    change(console, "Add statement", {"Who": "*", "May": ["list"], "Prefix": "a*/"}, "can make data public")
    assert [rights_of(anybody, bucket, key) for key in ("a*/file", "ab/file")] == ["r", ""]
    assert anybody.list_objects_v2(Bucket=bucket, Prefix="a*/")["KeyCount"] == 1
    console.sees("opens this bucket")
    expect(console.page.locator(".page-head .badge")).to_have_text("Public")
    change(console, "Edit public access block", {"Limit a public policy to this account": True})
    assert rights_of(anybody, bucket, "a*/file") == ""
    console.sees("closed to the public")
    expect(console.page.locator(".page-head .badge")).to_have_count(0)
    change(console, "Edit public access block", {"Limit a public policy to this account": False}, "can become public")
    assert rights_of(anybody, bucket, "a*/file") == "r"
    delete(console, "statement No. 3")
    delete(console, "statement No. 2")
    left = json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])
    assert left == {"Version": "2012-10-17", "Id": "own", "Statement": [kept]}
    guest = new_account(store)
    change(console, "Add statement", {"Who": guest.account_id, "May": ["write"]})
    assert rights_of(guest.client(store), bucket, "ab/file") == "rwl"
    console.click("Delete statement No. 1")
    console.click("Delete")
    console.sees("deletes a denial")
    console.click("I understand, save")
    expect(console.page.locator("dialog")).to_have_count(0)
    for acl, code in [("private", None), ("public-read", "AccessDenied")]:
        assert code_of(guest.client(store).put_object, Bucket=bucket, Key="new", ACL=acl) == code


def test_grants_and_ownership_are_changed(store, s3, bucket, visit):
    console, guest = visit(store, f"settings?bucket={bucket}"), new_account(store)
    change(console, "Add grant", {"Account": guest.email})
    assert guest.client(store).list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    change(console, f"Edit grant {guest.display_name}", {"Grantee": ["Everybody"]}, "Everybody may list objects")
    assert store.s3(signature_version=UNSIGNED).list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    delete(console, "grant Everybody")
    assert [grant["Permission"] for grant in s3.get_bucket_acl(Bucket=bucket)["Grants"]] == ["FULL_CONTROL"]
    for owner, warning in {"BucketOwnerEnforced": None, "ObjectWriter": "ACLs apply again"}.items():
        change(console, "Edit ownership", {"Owner of objects": [owner]}, warning)
        assert s3.get_bucket_ownership_controls(Bucket=bucket)["OwnershipControls"]["Rules"] == [
            {"ObjectOwnership": owner}
        ]


def test_a_refusal_by_the_public_access_block_names_it(store, s3, bucket, visit):
    console = visit(store, f"settings?bucket={bucket}")
    change(console, "Edit public access block", {"Refuse new public policies": True})
    enter(console, "Add statement", {"Who": "*"})
    console.click("Save")
    console.click("I understand, save")
    console.sees("the public access block forbids")
    assert code_of(s3.get_bucket_policy, Bucket=bucket) == "NoSuchBucketPolicy"


def test_a_text_reaches_the_server_as_typed_and_stays_after_a_refusal(store, s3, bucket, visit):
    console = visit(store, f"settings?bucket={bucket}")
    for title, code in {"Policy": "MalformedPolicy", "CORS": "MalformedXML"}.items():
        enter(console, f"Edit as text: {title}", {"Document": AWKWARD_TEXTS[0]})
        console.click("Save")
        console.sees(f"{code} · Request id")
        expect(console.field("Document")).to_have_value(AWKWARD_TEXTS[0])
        finish(console, "Cancel")
    text = policy(allow("s3:GetObject", f"arn:aws:s3:::{bucket}/*", Principal={"AWS": ["*"]}))
    change(console, "Edit as text: Policy", {"Document": text}, "can make data public")
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == text
    change(console, "Edit as text: Policy", {"Document": ""})
    assert code_of(s3.get_bucket_policy, Bucket=bucket) == "NoSuchBucketPolicy"
    console.click("Edit as text: ACL")
    expect(console.field("Document")).to_have_value(re.compile(r">\n  <Owner>\n    <ID>\w+</ID>\n"))
    finish(console, "Save")


def test_a_wider_condition_asks_before_the_bucket_becomes_public(visit, tenant):
    office = allow(
        "s3:GetObject", tenant.objects, Principal="*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.9/32"}}
    )
    tenant.set_bucket_policy(office)
    assert not anybody_reads(tenant)
    console = settings_of(visit, tenant)
    enter(console, "Edit as text: Policy", {"Document": policy(office).replace("IpAddress", "NotIpAddress")})
    console.click("Save")
    console.sees('if aws:SourceIp NotIpAddress "127.0.0.9/32"')
    assert not anybody_reads(tenant)


def test_deleting_a_denial_asks_before_data_becomes_public(visit, tenant):
    hidden = deny("s3:GetObject", f"arn:aws:s3:::{tenant.bucket}/file", Principal="*")
    tenant.set_bucket_policy(allow("s3:GetObject", tenant.objects, Principal="*"), hidden)
    assert not anybody_reads(tenant)
    console = settings_of(visit, tenant)
    console.click("Delete statement No. 2")
    console.click("Delete")
    console.sees("deletes a denial")
    assert not anybody_reads(tenant)


def test_deleting_a_denial_asks_before_a_public_acl_takes_effect(visit, tenant):
    tenant.s3.put_object_acl(Bucket=tenant.bucket, Key="file", ACL="public-read")
    tenant.set_bucket_policy(deny("s3:GetObject", tenant.objects, Principal="*"))
    console = settings_of(visit, tenant)
    console.click("Delete statement No. 1")
    console.click("Delete")
    console.sees("deletes a denial")
    assert not anybody_reads(tenant)


def test_the_denial_of_a_renamed_user_is_never_dropped(visit, tenant):
    bob = tenant.user("bob", allow("s3:*"))
    tenant.set_bucket_policy(deny("s3:*", tenant.objects, Principal={"AWS": tenant.arn("user/bob")}))
    tenant.iam.update_user(UserName="bob", NewUserName="robert")
    console = settings_of(visit, tenant)
    console.sees(tenant.arn("user/robert"))
    change(console, "Add statement", {"Who": tenant.account.arn})
    assert tenant.rights(bob) == "l"


def test_saving_does_not_admit_the_namesake_of_a_deleted_user(visit, tenant):
    for name in ("ann", "bob"):
        tenant.iam.create_user(UserName=name)
    tenant.set_bucket_policy(allow("s3:*", tenant.objects, Principal={"AWS": tenant.arn("user/ann")}))
    tenant.iam.delete_user(UserName="ann")
    newcomer = tenant.user("ann")
    assert tenant.rights(newcomer) == ""
    console = settings_of(visit, tenant)
    change(console, "Add statement", {"Who": tenant.arn("user/bob")})
    assert tenant.rights(newcomer) == ""


def test_a_public_folder_leaves_its_neighbours_closed(visit, tenant):
    keys = ["team/plan", "team-secrets/pay"]
    for key in keys:
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key)
    console = settings_of(visit, tenant)
    for prefix, question in {"team/*": "the final *", "/team": "the first /"}.items():
        enter(console, "Add statement", {"Who": "*", "Prefix": prefix})
        console.click("Save")
        console.sees(question)
        finish(console, "Cancel")
    change(console, "Add statement", {"Who": "*", "Prefix": "team"}, "can make data public")
    assert [anybody_reads(tenant, key) for key in keys] == [True, False]


def test_deleted_accounts_are_dropped_and_the_rest_keeps_its_meaning(visit, tenant):
    accounts = [new_account(tenant.store) for _ in range(2)]
    ann, bob = (account.arn for account in accounts)
    tenant.set_bucket_policy(
        allow("s3:PutObject", tenant.objects, Principal={"AWS": ann}),
        allow("s3:GetObjectTagging", tenant.objects, Principal={"AWS": ann}),
        allow("s3:GetObject", tenant.objects, Principal={"AWS": [ann, tenant.account.arn]}),
        deny("s3:DeleteObject", tenant.objects, NotPrincipal={"AWS": bob}),
    )
    for account in accounts:
        account.admin.call("account", "delete", account.account_id)
    console = settings_of(visit, tenant)
    console.click("Delete statement No. 1")
    console.click("Delete")
    for arn in (ann, bob):
        console.sees(f"{arn} no longer exists")
        console.click("Remove and save")
    console.sees("Policy: saved")
    assert json.loads(tenant.s3.get_bucket_policy(Bucket=tenant.bucket)["Policy"])["Statement"] == [
        allow("s3:GetObject", tenant.objects, Principal={"AWS": [tenant.account.arn]}),
        deny("s3:DeleteObject", tenant.objects, Principal="*"),
    ]
    enter(console, "Add statement", {"Who": ann})
    console.click("Save")
    console.sees("Invalid principal")


def test_a_denial_with_fewer_exemptions_is_saved_at_once_and_a_weaker_one_asks(visit, tenant, store):
    def denial(*exempt, action="s3:*"):
        return deny(action, tenant.objects, NotPrincipal={"AWS": list(exempt)})

    owner, guest = tenant.account.arn, new_account(store).arn
    tenant.set_bucket_policy(denial(owner, guest))
    console = settings_of(visit, tenant)
    for statement, warning in [
        (denial(owner), None),
        (denial(owner, guest), "deletes a denial"),
        (denial(owner, action="s3:PutObject"), "deletes a denial"),
    ]:
        change(console, "Edit as text: Policy", {"Document": policy(statement)}, warning)
        assert json.loads(tenant.s3.get_bucket_policy(Bucket=tenant.bucket)["Policy"])["Statement"] == [statement]


@pytest.mark.parametrize("edit", ["kind of principal", "kind instead of exemption", "version", "joined resources"])
def test_an_edit_that_only_resembles_the_old_denial_asks_before_it_opens_data(visit, tenant, edit):
    hidden = [f"arn:aws:s3:::{tenant.bucket}/{key}" for key in ("a${$}", "b")]
    public = allow("s3:GetObject", tenant.objects, Principal="*")
    who = {"NotPrincipal": {"AWS": tenant.account.arn}} if "exemption" in edit else {"Principal": "*"}
    tenant.s3.put_object(Bucket=tenant.bucket, Key="a$")
    tenant.set_bucket_policy(public, deny("s3:GetObject", hidden, **who))
    assert not anybody_reads(tenant, "a$")
    text = {
        "kind of principal": policy(public, deny("s3:GetObject", hidden, Principal={"Federated": "*"})),
        "kind instead of exemption": policy(public, deny("s3:GetObject", hidden, Principal={"Service": "*"})),
        "version": json.dumps({"Statement": [public, deny("s3:GetObject", hidden, **who)]}),
        "joined resources": policy(public, deny("s3:GetObject", f"{hidden[0]}, {tenant.bucket}/b", **who)),
    }[edit]
    console = settings_of(visit, tenant)
    change(console, "Edit as text: Policy", {"Document": text}, "deletes a denial")
    assert anybody_reads(tenant, "a$")
    if "kind" in edit:
        expect(console.card("Policy")).to_contain_text(re.compile(r"/b to \w+ “\*”"))


def test_a_star_that_the_server_refuses_is_not_called_a_deleted_user(visit, tenant):
    public = allow("s3:GetObject", tenant.objects, Principal="*")
    tenant.set_bucket_policy(public)
    console = settings_of(visit, tenant)
    text = policy(public, deny("s3:GetObject", tenant.objects, Principal={"CanonicalUser": "*"}))
    enter(console, "Edit as text: Policy", {"Document": text})
    console.click("Save")
    console.sees("Invalid principal")


def test_a_long_number_survives_the_text_and_the_form(visit, tenant):
    number = 2**53 + 1
    late = {"NumericGreaterThan": {"aws:EpochTime": number}}
    tenant.set_bucket_policy(deny("s3:GetObject", tenant.objects, Principal="*", Condition=late))
    console = settings_of(visit, tenant)
    change(console, "Edit as text: Policy", {})
    change(console, "Add statement", {"Who": tenant.account.arn})
    assert str(number) in tenant.s3.get_bucket_policy(Bucket=tenant.bucket)["Policy"]


def test_the_mark_of_a_public_bucket_follows_the_block_of_its_account(tenant, visit):
    tenant.set_bucket_policy(allow("s3:GetObject", tenant.objects, Principal="*"))
    console = visit(tenant.store, f"settings?bucket={tenant.bucket}", tenant.account)
    console.sees("opens this bucket")
    tenant.account.admin.call("account", "block-public-access", tenant.account.account_id)
    console.page.reload()
    console.sees("closed to the public")
