"""Rights on the own keys reach no further, and forecasts and traces give no name or secret away."""

from contextlib import closing
from datetime import UTC, datetime

import pytest
import urllib3

from harness.accounts import Keys, admin_cli, random_name
from harness.activity import cairn_trace, refused_request
from harness.console_http import Visitor
from harness.console_roles import marked_role
from harness.identity import Tenant, allow, code_of, deny, minio_admin, policy, temporary
from harness.key_terms import new_key
from harness.regions import SmallServer

pytestmark = pytest.mark.xdist_group("access guards")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with closing(SmallServer(tmp_path_factory.mktemp("guards"))) as server:
        yield server.start()


@pytest.mark.slow
@pytest.mark.parametrize(("name", "path"), [("bob", "/"), ("eve", "/ops/")])
def test_a_user_does_not_reach_a_namesake_from_minio(server, name, path):
    minio_admin(server).user_add(f"ops/{name}", "a-long-secret-key")
    iam = server.client("iam")
    users = iam.create_user(UserName=name, Path=path)["User"]["Arn"].split("/")[0]
    own = allow("iam:*", [f"{users}/${{aws:username}}", f"{users}/*/${{aws:username}}"])
    iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=policy(own))
    as_user = new_key(admin_cli(server), "--user", name)[0].client(server, "iam")
    assert code_of(as_user.create_access_key, UserName=f"ops/{name}") == "AccessDenied"
    assert code_of(as_user.create_access_key, UserName=name) is None


@pytest.mark.slow
def test_a_key_that_expires_enables_no_key_that_lasts_longer(server):
    tenant = Tenant(server)
    lasting = tenant.user("ann", allow("iam:*", tenant.arn("user/ann")))
    expiring, _ = new_key(admin_cli(server), "--account", tenant.account.account_id, "--user", "ann", "--expires", "1h")
    update = expiring.client(server, "iam").update_access_key
    codes = [code_of(update, AccessKeyId=lasting.access_key, Status=to) for to in ("Active", "Inactive", "Active")]
    assert codes == [None, None, "AccessDenied"]


@pytest.mark.slow
def test_disabling_a_key_tells_of_the_owners_other_active_keys(server):
    tenant, admin = Tenant(server), admin_cli(server)
    first = tenant.user("ann").access_key
    second = tenant.iam.create_access_key(UserName="ann")["AccessKey"]["AccessKeyId"]
    assert b"still has 1 other active key:" in admin.run("key", "disable", first).stderr
    assert admin.call("key", "disable", first)["other_active_keys"] == 1
    last = admin.run("key", "disable", second)
    assert (last.returncode, last.stderr) == (0, b"")


@pytest.mark.slow
def test_a_deny_of_the_list_of_keys_covers_the_list_of_all_keys(server):
    for operation, status in [("key/list", 403), ("key/list-all", 403), ("user/list", 200)]:
        viewer = marked_role(server, "viewer", deny("cairn:ViewCluster", f"arn:aws:cairn:::admin/{operation}"))
        assert Visitor(server.console_url).sign_in(*viewer).admin("key/list-all").status == status, operation


@pytest.mark.slow
def test_the_console_names_buckets_only_if_a_plain_request_is_allowed(server):
    tenant = Tenant(server)

    def shown(*statements):
        user = tenant.user(random_name("user"), *statements)
        answer = Visitor(server.console_url).sign_in(user).send("GET", "api/buckets").json()
        assert answer["has_all"] == (code_of(user.client(server).list_buckets) is None)
        return [(bucket["name"], bucket["use"]) for bucket in answer["buckets"]]

    def when(key, value):
        return {"Condition": {"StringEquals": {key: value}}}

    assert shown(allow("s3:*", **when("s3:ExistingObjectTag/team", "a"))) == []
    assert shown(allow("s3:*", **when("s3:x-amz-server-side-encryption", "AES256"))) == []
    assert shown(allow("s3:*"), deny("s3:*", **when("s3:authType", "REST-HEADER"))) == []
    assert shown(allow("s3:*", **when("s3:authType", "REST-HEADER"))) == [(tenant.bucket, "list")]
    assert shown(allow("s3:ListBucket", **when("s3:delimiter", "/"))) == [(tenant.bucket, "list")]


def test_a_forecast_does_not_spell_out_a_folder_of_a_bucket_policy(server):
    tenant = Tenant(server)
    # With ACLs, the visitor could own an object in any folder.
    ownership = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    tenant.s3.put_bucket_ownership_controls(Bucket=tenant.bucket, OwnershipControls=ownership)
    visitor = Visitor(server.console_url).sign_in(Tenant(server).account)
    secret = f"arn:aws:s3:::{tenant.bucket}/k7q-secret/*"
    anybody = {"Principal": "*", "Action": "s3:GetObject"}
    of_others = {"StringNotEquals": {"aws:PrincipalAccount": "111111111111"}}

    def answers(*prefixes):
        needs = [{"action": "s3:GetObject", "bucket": tenant.bucket, "prefix": prefix} for prefix in prefixes]
        return visitor.send("POST", "api/rights", json=needs).json()

    public = {"Effect": "Allow", "Resource": tenant.objects, **anybody}
    for statements, expected in [
        ([public, {"Effect": "Deny", "NotResource": secret, **anybody}], [True, False]),
        ([{**public, "Resource": secret, "Condition": of_others}], [True, False]),
        ([{"Effect": "Allow", "NotResource": secret, **anybody}], [False, True]),
    ]:
        tenant.set_bucket_policy(*statements)
        assert len(set(answers("k", "x", "k7q-sec", "k7q-sex"))) == 1, statements
        assert answers("k7q-secret/", "other/") == expected, statements


@pytest.mark.slow
def test_a_trace_cuts_a_key_that_was_refused_before_its_lookup(server):
    now = datetime.now(UTC).strftime("%Y%m%dT%H%M%SZ")
    credential = f"{server.secret_key}/{now[:8]}/{server.region}/s3/aws4_request"
    signed = "host;x-amz-content-sha256;x-amz-date;x-amz-meta-lost"
    headers = {
        "authorization": f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={signed}, Signature={'0' * 64}",
        "x-amz-date": now,
        "x-amz-content-sha256": "UNSIGNED-PAYLOAD",
    }
    with cairn_trace(server, "--json") as trace:
        urllib3.request("GET", f"{server.endpoint}/some/swapped", headers=headers)
        code_of(Keys(server.access_key, "a wrong secret").client(server).get_object, Bucket="some", Key="wrong")
        trace.wait_for(refused_request(server))
    shown = {line["key"]: (line["error_code"], line["access_key"]) for line in trace.documents() if "key" in line}
    assert shown["swapped"] == ("SignatureDoesNotMatch", f"{server.secret_key[:4]}…")
    assert shown["wrong"] == ("SignatureDoesNotMatch", server.access_key)


@pytest.mark.slow
def test_the_trace_of_a_key_has_the_requests_of_its_sign_ins_and_tokens(server):
    tenant = Tenant(server)
    leaked = tenant.user("ann", allow(["s3:*", "sts:AssumeRole"]))
    tenant.role("reader", allow("s3:*"))
    token = temporary(leaked.client(server, "sts").get_session_token())
    with cairn_trace(server, "--json", "--user", leaked.access_key) as trace:
        for key, role in [("console", None), ("role", "reader")]:
            Visitor(server.console_url).sign_in(leaked, role).s3("GET", {"bucket": tenant.bucket, "key": key})
        code_of(tenant.s3.get_object, Bucket=tenant.bucket, Key="of-another")
        code_of(token.client(server).get_object, Bucket=tenant.bucket, Key="token")
        code_of(leaked.client(server).get_object, Bucket=tenant.bucket, Key="the-key-itself")
        trace.wait_for("the-key-itself")
    sources = {line["key"]: line.get("source_key") for line in trace.documents() if line.get("key")}
    assert sources == {**dict.fromkeys(["console", "role", "token"], leaked.access_key), "the-key-itself": None}
