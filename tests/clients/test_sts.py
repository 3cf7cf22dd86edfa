"""Temporary credentials for callers that have an access key."""

import datetime
from dataclasses import asdict, replace
from functools import partial

import boto3
import pytest
import urllib3
from minio.credentials import AssumeRoleProvider

from harness import manual
from harness.accounts import Keys
from harness.errors import refused
from harness.identity import BUILT_IN, Temporary, Tenant, allow, code_of, deny, policy, tags, temporary, trusting
from harness.waiting import wait_until

READING = policy(allow("s3:GetObject"))


def test_a_token_works_in_headers_urls_and_forms_at_every_gateway(tenant):
    keys = tenant.assume(tenant.role("worker", allow("s3:*Object"), Path="/jobs/"))
    assert tenant.rights(keys, gateway=1) == "rw"
    caller = keys.client(tenant.store, "sts").get_caller_identity()
    assert caller["Arn"] == f"arn:aws:sts::{tenant.account.account_id}:assumed-role/worker/work"
    assert caller["UserId"] == tenant.iam.get_role(RoleName="worker")["Role"]["RoleId"] + ":work"
    for options in ({}, {"signature_version": "s3v4"}):
        s3 = keys.client(tenant.store, **options)
        form = s3.generate_presigned_post(tenant.bucket, "posted")
        assert urllib3.request("POST", form["url"], fields={**form["fields"], "file": ("f", b"form")}).status == 204
        url = s3.generate_presigned_url("get_object", {"Bucket": tenant.bucket, "Key": "posted"})
        assert urllib3.request("GET", url).data == b"form"


def test_a_bad_token_gets_its_error(tenant, own_server):
    role = tenant.role("worker", allow("s3:*"))
    keys, other = tenant.assume(role), tenant.assume(role)
    assert tenant.rights(keys) == "rwl"
    own_server.disk_count = 1
    for bad, error in [
        (replace(keys, token="garbage"), (400, "InvalidToken")),
        (replace(keys, token=keys.token[:-4]), (400, "InvalidToken")),
        (replace(keys, token=other.token), (400, "InvalidToken")),
        (Temporary(tenant.account.access_key, tenant.account.secret_key, keys.token), (400, "InvalidToken")),
        (temporary(own_server.start().client("sts").get_session_token()), (400, "InvalidToken")),
        (Keys(keys.access_key, keys.secret_key), (403, "InvalidAccessKeyId")),
        (replace(keys, secret_key=other.secret_key), (403, "SignatureDoesNotMatch")),
    ]:
        with refused(*error) as caught:
            bad.client(tenant.store).list_buckets()
        assert keys.token not in str(caught.value.response)


@pytest.mark.parametrize("end", ["revoke", "create again", "delete its policy", "disable the account"])
def test_a_token_ends_with_its_source(tenant, end):
    role, limit = tenant.role("worker", allow("s3:*")), tenant.policy("limit", allow("s3:*"))
    keys = tenant.assume(role, PolicyArns=[{"arn": limit}])
    here, there = (keys.client(tenant.store, gateway=gateway).list_buckets for gateway in (0, 1))
    assert code_of(here) is code_of(there) is None
    code = "InvalidToken"
    if end == "revoke":
        tenant.admin("role", "revoke", "worker")
    elif end == "create again":
        tenant.admin("role", "delete", "worker")
        tenant.role("worker", allow("s3:*"))
    elif end == "delete its policy":
        tenant.iam.delete_policy(PolicyArn=limit)
    else:
        tenant.account.admin.call("account", "disable", tenant.account.account_id)
        code = "InvalidAccessKeyId"
    assert code_of(here) == code
    if code == "InvalidToken":
        assert tenant.rights(tenant.assume(role), gateway=1) == "rwl"
    wait_until(lambda: code_of(there) == code, "the other gateway refuses the token", 5)


def test_the_trust_policy_and_across_accounts_the_own_policy_must_allow(tenant):
    partner = Tenant(tenant.store)
    named, unnamed = tenant.user("named"), tenant.user("unnamed", allow("sts:AssumeRole"))
    guest, sent = partner.user("guest"), partner.user("sent", allow("sts:AssumeRole"))
    trusted = [tenant.arn("user/named"), partner.arn("user/guest"), partner.account.arn]
    condition = {"StringEquals": {"sts:ExternalId": "ticket", "sts:RoleSessionName": "work"}}
    role = tenant.role("worker", allow("s3:GetObject"), trust=trusting(trusted, Condition=condition))
    assume = partial(tenant.assume, role=role, by=named, ExternalId="ticket")
    assert tenant.rights(assume()) == tenant.rights(assume(by=sent)) == "r"
    changes = [{"by": caller} for caller in (unnamed, guest, tenant.account)]
    changes += [{"ExternalId": "other"}, {"RoleSessionName": "play"}, {"Tags": tags(a="b")}, {"role": f"{role}2"}]
    assert [code_of(assume, **change) for change in changes] == ["AccessDenied"] * 7
    tenant.iam.update_user(UserName="named", NewUserName="former")
    assert code_of(assume, by=tenant.user("named")) == "AccessDenied"


def test_session_policies_and_boundaries_only_narrow(tenant):
    role = tenant.role("worker", allow(["s3:GetObject", "s3:ListBucket"]))
    narrow, wide = tenant.assume(role, Policy=READING), tenant.assume(role, Policy=policy(allow("s3:*")))
    assert (tenant.rights(narrow), tenant.rights(wide)) == ("r", "rl")
    listing = {"PolicyArns": [{"arn": tenant.policy("listing", allow("s3:ListBucket"))}]}
    assert tenant.rights(tenant.assume(role, **listing)) == "l"
    assert tenant.rights(tenant.assume(role, **listing, Policy=READING)) == "rl"
    tenant.set_bucket_policy(allow("s3:PutObject", tenant.objects, Principal={"AWS": role}))
    assert (tenant.rights(narrow), tenant.rights(wide)) == ("r", "rwl")
    tenant.iam.put_role_permissions_boundary(RoleName="worker", PermissionsBoundary=f"{BUILT_IN}AmazonS3ReadOnlyAccess")
    assert tenant.rights(wide) == "rl"
    session = narrow.client(tenant.store, "sts").get_caller_identity()["Arn"]
    issued = {"DateGreaterThan": {"aws:TokenIssueTime": "2020-01-01T00:00:00Z"}}
    tenant.set_bucket_policy(
        allow("s3:PutObject", tenant.objects, Principal={"AWS": session}),
        deny("s3:GetObject", tenant.objects, Principal={"AWS": role}, Condition=issued),
    )
    assert tenant.rights(narrow) == "w"


def test_a_chain_passes_on_only_the_transitive_tags(tenant):
    first = tenant.role("first")
    home = allow("s3:PutObject", f"arn:aws:s3:::{tenant.bucket}/${{aws:PrincipalTag/team}}/${{aws:PrincipalTag/desk}}")
    settings = {"Tags": tags(Team="none", desk="own"), "MaxSessionDuration": 7_200}
    second = tenant.role("second", home, trust=trusting(first, "sts:*"), **settings)
    link = tenant.assume(first, Tags=tags(team="red", desk="sent"), TransitiveTagKeys=["team"])
    keys = tenant.assume(second, link)
    assert [tenant.rights(keys, key) for key in ("red/own", "red/sent", "none/own")] == ["w", "", ""]
    for change in ({"Tags": tags(TEAM="blue")}, {"DurationSeconds": 3_601}):
        with refused(400, "ValidationError"):
            tenant.assume(second, link, **change)
    assert code_of(tenant.assume, role=second, by=tenant.assume(first, Policy=READING)) == "AccessDenied"


def test_a_revoked_session_cannot_renew_itself_at_any_gateway(tenant):
    role = tenant.role("worker", allow("*"))
    renew = partial(tenant.assume(role).client(tenant.store, "sts", gateway=-1).assume_role, RoleArn=role)
    assert code_of(renew, RoleSessionName="before") is None
    tenant.admin("role", "revoke", "worker")
    assert code_of(renew, RoleSessionName="after") == "InvalidToken"


def test_a_caller_that_has_just_lost_its_key_or_right_gets_no_session_at_any_gateway(tenant):
    role, ann = tenant.role("worker", allow("*")), tenant.user("ann", allow("sts:*"))
    clients = [keys.client(tenant.store, "sts", gateway=-1) for keys in (ann, tenant.assume(role))]
    asked = {"RoleArn": role, "RoleSessionName": "next"}
    assert [code_of(sts.assume_role, **asked) for sts in clients] == [None, None]
    tenant.iam.delete_access_key(UserName="ann", AccessKeyId=ann.access_key)
    tenant.iam.put_role_policy(RoleName="worker", PolicyName="stop", PolicyDocument=policy(deny("*")))
    assert [code_of(sts.assume_role, **asked) for sts in clients] == ["InvalidAccessKeyId", "AccessDenied"]


def test_a_policy_that_misspells_a_role_or_provider_is_refused(tenant):
    role = tenant.role("Worker", Path="/team/")
    session = f"arn:aws:sts::{tenant.account.account_id}:assumed-role/Worker"
    tenant.set_bucket_policy(deny("s3:*", tenant.objects, Principal={"AWS": [role, f"{session}/work"]}))
    with_path = session.replace("/Worker", "/team/Worker/work")
    for arn in (tenant.arn("role/Worker"), role.lower(), f"{role} ", session, with_path):
        with refused(400, "MalformedPolicy"):
            tenant.set_bucket_policy(deny("s3:*", tenant.objects, Principal={"AWS": arn}))
        assert code_of(tenant.role, name="next", trust=trusting(arn)) == "MalformedPolicyDocument"
    foreign = trusting("arn:aws:iam::111111111111:oidc-provider/id.example.org", "sts:*", "Federated")
    assert code_of(tenant.role, name="next", trust=foreign) == "MalformedPolicyDocument"


def test_the_placeholder_role_of_minio_gives_the_own_rights_unless_denied(tenant):
    ann, bob = tenant.user("ann", allow("s3:GetObject")), tenant.user("bob", deny("sts:*"))
    assert tenant.rights(tenant.assume("arn:xxx:xxx:xxx:xxxx", ann)) == "r"
    assert code_of(tenant.assume, role="arn:xxx:xxx:xxx:xxxx", by=bob) == "AccessDenied"
    keeping = tenant.assume("arn:x:ignored:by:minio:", Policy=policy(allow("s3:*"), deny("s3:DeleteObject")))
    version = {"Bucket": tenant.bucket, "Key": "file", "VersionId": "null"}
    assert tenant.rights(keeping) == "rwl"
    assert code_of(keeping.client(tenant.store).delete_object, **version) == "AccessDenied"


def test_bad_parameters_get_their_errors_and_a_large_token_fits(tenant):
    role = tenant.role("worker", allow("s3:*"))
    large = policy(allow("s3:*", [tenant.objects, "arn:aws:s3:::" + "b" * 1_850]))
    keys = tenant.assume(role, Policy=large, Tags=tags(a="x" * 256, b="x" * 256))
    assert 3_400 < len(keys.token) < 4_096 and tenant.rights(keys) == "rw"
    for change, error in [
        ({"DurationSeconds": 3_601}, (400, "ValidationError")),
        ({"RoleSessionName": "a/b"}, (400, "ValidationError")),
        ({"RoleArn": "arn:aws:iam:::role/worker"}, (400, "ValidationError")),
        ({"Policy": "{}"}, (400, "MalformedPolicyDocument")),
        ({"PolicyArns": [{"arn": tenant.arn("policy/none")}]}, (400, "MalformedPolicyDocument")),
        ({"Policy": large, "Tags": tags(**dict.fromkeys("abcd", "x" * 256))}, (400, "PackedPolicyTooLarge")),
        ({"SerialNumber": "123456789", "TokenCode": "123456"}, (501, "NotImplemented")),
    ]:
        with refused(*error):
            tenant.assume(role, **change)


def test_the_tokens_of_a_key_have_at_most_its_rights_and_end_with_it(tenant):
    store, ann = tenant.store, tenant.user("ann", allow(["s3:*Object", "sts:*", "iam:*"]))
    sts = ann.client(store, "sts")
    session = temporary(sts.get_session_token())
    guest = temporary(sts.get_federation_token(Name="guest", Policy=policy(allow(["s3:Get*", "s3:List*", "sts:*"]))))
    given = AssumeRoleProvider(sts_endpoint=store.endpoint, **asdict(ann), policy=READING).retrieve()
    of_minio = Temporary(given.access_key, given.secret_key, given.session_token)
    assert [tenant.rights(keys) for keys in (session, guest, of_minio)] == ["rw", "r", "r"]
    assert tenant.rights(temporary(sts.get_federation_token(Name="bare"))) == ""
    assert tenant.rights(temporary(tenant.sts.get_federation_token(Name="of-account", Policy=READING))) == "r"
    assert code_of(tenant.assume, role=tenant.role("worker"), by=guest) == "AccessDenied"
    tenant.set_bucket_policy(deny("s3:GetObject", tenant.objects, Principal={"AWS": tenant.arn("user/ann")}))
    assert tenant.rights(guest) == ""
    for keys in (session, guest, temporary(store.client("sts").get_session_token())):
        assert code_of(keys.client(store, "sts").get_session_token) == "AccessDenied"
        assert code_of(keys.client(store, "sts").get_federation_token, Name="next") == "AccessDenied"
        assert code_of(keys.client(store, "iam").create_access_key) == "AccessDenied"
    tenant.iam.delete_access_key(UserName="ann", AccessKeyId=ann.access_key)
    assert {code_of(keys.client(store).list_buckets) for keys in (session, guest, of_minio)} == {"InvalidToken"}


@pytest.mark.parametrize("service", ["sts", "iam"])
def test_a_form_that_the_signature_does_not_cover_is_refused(tenant, service):
    # This signer sends the hash of the form in a header, so the signature itself stays valid.
    client = tenant.account.client(tenant.store, service, signature_version="s3v4")
    call = client.get_session_token if service == "sts" else client.get_user
    assert code_of(call) is None

    def change_form(request, **_):
        request.body = request.body.replace("Version=2", "Version=3")

    client.meta.events.register("before-send", change_form)
    assert code_of(call) == "AccessDenied"


def test_boto3_renews_the_credentials_of_a_role_by_itself(tenant, tmp_path, monkeypatch):
    ann, role = tenant.user("ann", allow("sts:AssumeRole")), tenant.role("worker", allow("s3:*"))
    (tmp_path / "config").write_text(
        f"[default]\naws_access_key_id={ann.access_key}\naws_secret_access_key={ann.secret_key}\n"
        f"[profile worker]\nsource_profile=default\nrole_arn={role}\nduration_seconds=900\nregion=us-east-1\n"
    )
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null")
    monkeypatch.setenv("AWS_ENDPOINT_URL", tenant.store.endpoint)
    session = boto3.Session(profile_name="worker")
    s3 = session.client("s3")
    assert code_of(s3.list_buckets) is None
    tenant.admin("role", "revoke", "worker")
    near_the_end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=870)
    monkeypatch.setattr(session.get_credentials(), "_time_fetcher", lambda: near_the_end)
    assert code_of(s3.list_buckets) is None


@pytest.mark.slow
def test_the_manual_makes_a_group_and_a_role_with_awscli(tenant, tmp_path):
    keys = {"AWS_ACCESS_KEY_ID": tenant.account.access_key, "AWS_SECRET_ACCESS_KEY": tenant.account.secret_key}
    environment = manual.shell_of(tenant.store) | keys
    number = tenant.account.account_id
    names = {"http://127.0.0.1:9000": tenant.store.endpoint, "501627895812": number, "sales": number}
    follow = partial(manual.run, replace=names | {"reports": tenant.bucket}, environment=environment, cwd=tmp_path)
    follow("Users and groups with the AWS CLI")
    assert "assumed-role/backup/nightly" in follow("Create and assume a role")
    explain = "Find out why a request is denied"
    assert follow(explain) == manual.block(explain, language="text")
