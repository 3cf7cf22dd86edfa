"""Policies and tokens mean users, roles and managed policies, not their names. A later namesake gets nothing."""

import json

import pytest

from harness.accounts import Keys, admin_cli, random_name
from harness.errors import refused
from harness.identity import Tenant, allow, code_of, deny, policy, rights_of, temporary, trusting
from harness.regions import two_regions
from harness.releases import OLD
from harness.upgrades import PresentServer, PreviousServer
from harness.waiting import wait_until

OF_NOBODY = "AROA00000000000000000"


@pytest.fixture
def previous_server(tmp_path):
    server = PreviousServer(tmp_path)
    yield server.start()
    server.close()


def shown(tenant):
    return tenant.s3.get_bucket_policy(Bucket=tenant.bucket)["Policy"]


def save(tenant, text):
    tenant.s3.put_bucket_policy(Bucket=tenant.bucket, Policy=text)


def trust_of(iam, role):
    return iam.get_role(RoleName=role)["Role"]["AssumeRolePolicyDocument"]


def session_of(tenant, role):
    return f"arn:aws:sts::{tenant.account.account_id}:assumed-role/{role}/work"


def delete_role(tenant, name):
    """Returns the unique id that the role had."""
    role_id = tenant.iam.get_role(RoleName=name)["Role"]["RoleId"]
    tenant.admin("role", "delete", name)
    return role_id


def test_saving_a_trust_policy_again_gives_a_marked_role_to_no_namesake(store):
    admin, iam, name = admin_cli(store), store.client("iam"), random_name("ann")
    ann = iam.create_user(UserName=name)["User"]
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusting(ann["Arn"]))["Role"]["Arn"]
    admin.call("role", "mark", name, "admin")
    iam.delete_user(UserName=name)
    iam.create_user(UserName=name)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    namesake = Keys(key["AccessKeyId"], key["SecretAccessKey"]).client(store, "sts")

    text = admin.call("role", "show", name)["trust"]
    iam.update_assume_role_policy(RoleName=name, PolicyDocument=text)
    assert code_of(namesake.assume_role, RoleArn=role, RoleSessionName="work") == "AccessDenied"
    assert text == trusting(ann["UserId"])
    listed = iam.list_roles()["Roles"] + iam.get_account_authorization_details(Filter=["Role"])["RoleDetailList"]
    views = [each["AssumeRolePolicyDocument"] for each in listed if each["RoleName"] == name]
    assert [trust_of(iam, name), *views] == [json.loads(text)] * 3

    both = trusting([ann["UserId"], ann["Arn"]])
    iam.update_assume_role_policy(RoleName=name, PolicyDocument=both)
    assert trust_of(iam, name) == json.loads(both)
    assert code_of(namesake.assume_role, RoleArn=role, RoleSessionName="work") is None
    iam.delete_role(RoleName=name)
    iam.delete_access_key(UserName=name, AccessKeyId=key["AccessKeyId"])
    iam.delete_user(UserName=name)


def test_a_renamed_user_is_shown_by_its_new_arn_and_stays_denied(tenant):
    bob = tenant.user("bob", allow("s3:*"))
    text = policy(deny("s3:*", tenant.objects, Principal={"AWS": tenant.arn("user/bob")}, Sid=tenant.arn("user/bob")))
    text = text.replace("user/", "user\\/").replace("\n", "\r\n\t")
    save(tenant, text)
    assert shown(tenant) == text
    tenant.iam.update_user(UserName="bob", NewUserName="robert", NewPath="/team/")
    save(tenant, shown(tenant))
    assert shown(tenant) == text.replace("user\\/bob", "user/team/robert", 1)
    tenant.iam.update_user(UserName="robert", NewUserName="rob")
    namesake = tenant.user("robert", allow("s3:*"), Path="/team/")
    save(tenant, shown(tenant))
    assert (tenant.rights(bob), tenant.rights(namesake)) == ("l", "rwl")


def test_a_new_role_gets_no_grant_or_exemption_of_its_namesake(tenant):
    partner = Tenant(tenant.store)
    role, session = partner.role("worker", allow("s3:*")), session_of(partner, "worker")
    bucket = f"arn:aws:s3:::{tenant.bucket}"
    tenant.set_bucket_policy(
        allow("s3:GetObject", tenant.objects, Principal={"AWS": role}),
        allow("s3:PutObject", tenant.objects, Principal={"AWS": session}),
        allow("s3:ListBucket", bucket, Principal={"AWS": partner.account.arn}),
        deny("s3:ListBucket", bucket, NotPrincipal={"AWS": [role, tenant.account.arn]}),
    )
    text = shown(tenant)
    assert tenant.rights(partner.assume(role)) == "rwl"
    assert tenant.rights(partner.assume(role, RoleSessionName="play")) == "rl"
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file")  # the partner would own the object, and so could read it
    role_id = delete_role(partner, "worker")
    namesake = partner.assume(partner.role("worker", allow("s3:*")))
    for _ in ("as it was set", "saved again"):
        assert tenant.rights(namesake) == ""
        assert shown(tenant) == text.replace(role, role_id).replace(session, f"{role_id}:work")
        save(tenant, shown(tenant))
    save(tenant, text)
    assert tenant.rights(namesake) == "rwl"


def test_a_ram_policy_keeps_its_spelling_and_follows_the_ids(tenant):
    number = tenant.account.account_id
    ann, role = tenant.user("ann"), tenant.role("worker")
    named = [
        f"acs:ram::{number}:user/ann",
        f"acs:ram::{number}:role/worker",
        f"arn:sts::{number}:assumed-role/worker/*",
    ]
    text = json.dumps({"Version": "1", "Statement": [allow("oss:GetObject", "acs:oss:*:*:*", Principal=named)]})
    save(tenant, text)
    assert (shown(tenant), tenant.rights(tenant.assume(role))) == (text, "r")
    tenant.iam.update_user(UserName="ann", NewUserName="anna")
    role_id = delete_role(tenant, "worker")
    namesakes = [tenant.user("ann"), tenant.assume(tenant.role("worker"))]
    save(tenant, shown(tenant))
    assert [tenant.rights(keys) for keys in (ann, *namesakes)] == ["r", "", ""]
    assert shown(tenant) == text.replace("/ann", "/anna").replace(named[1], role_id).replace(named[2], role_id)


def test_unknown_roles_and_ids_are_refused(tenant):
    absent = [tenant.arn("role/typo"), session_of(tenant, "typo"), "arn:aws:iam::111111111111:role/worker"]
    for name in (*absent, tenant.iam.create_user(UserName="ann")["User"]["UserId"], OF_NOBODY):
        with refused(400, "MalformedPolicy") as caught:
            tenant.set_bucket_policy(deny("s3:*", tenant.objects, Principal={"AWS": name}))
        caught.match(f"Invalid principal in policy: {name}")
        assert code_of(tenant.role, name="next", trust=trusting(name)) == "MalformedPolicyDocument"


def test_a_role_can_trust_itself_and_trusts_no_namesake_of_another(tenant):
    first, second = tenant.role("first"), tenant.arn("role/second")
    trust = trusting([first, second])
    created = tenant.iam.create_role(RoleName="second", AssumeRolePolicyDocument=trust)["Role"]
    assert created["AssumeRolePolicyDocument"] == json.loads(trust)
    tenant.assume(second, tenant.assume(second, tenant.assume(first)))
    role_id = delete_role(tenant, "first")
    assert code_of(tenant.assume, role=second, by=tenant.assume(tenant.role("first"))) == "AccessDenied"
    assert trust_of(tenant.iam, "second") == json.loads(trusting([role_id, second]))


def test_a_simulated_bucket_policy_can_name_the_role(tenant):
    role = tenant.role("worker")
    text = policy(allow("s3:GetObject", tenant.objects, Principal={"AWS": role}))
    asked = {"ActionNames": ["s3:GetObject"], "ResourceArns": [tenant.objects], "ResourcePolicy": text}
    [result] = tenant.iam.simulate_principal_policy(PolicySourceArn=role, **asked)["EvaluationResults"]
    assert result["EvalDecision"] == "allowed"


@pytest.mark.parametrize("door", ["iam", "admin"])
def test_a_token_does_not_revive_with_a_namesake_of_its_session_policy(tenant, door):
    def create(action):
        if door == "iam":
            return tenant.policy("limit", allow(action))
        return tenant.arn("policy/" + tenant.account.policy(json.loads(policy(allow(action))), name="limit"))

    role, limit = tenant.role("worker", allow("s3:*")), create("s3:GetObject")
    old = tenant.assume(role, PolicyArns=[{"arn": limit}])
    tenant.iam.create_policy_version(PolicyArn=limit, PolicyDocument=policy(allow("s3:List*")), SetAsDefault=True)
    assert tenant.rights(old) == "l"
    tenant.iam.delete_policy_version(PolicyArn=limit, VersionId="v1")
    tenant.iam.delete_policy(PolicyArn=limit)
    assert tenant.rights(tenant.assume(role, PolicyArns=[{"arn": create("s3:*")}])) == "rwl"
    assert code_of(old.client(tenant.store).list_objects_v2, Bucket=tenant.bucket) == "InvalidToken"


@pytest.mark.faults
def test_names_of_the_previous_release_are_bound_when_the_upgrade_is_finished(previous_server):
    server = previous_server
    tenant = Tenant(server, admin_cli(server).account("shop"))
    worker, absent, denied = (tenant.role(name) for name in ("worker", "absent", "denied"))
    chained = tenant.role("chained", trust=trusting(worker))
    text = policy(
        allow("s3:GetObject", tenant.objects, Principal={"AWS": [worker, absent]}),
        deny("s3:PutObject", tenant.objects, Principal={"AWS": [worker, denied]}),
    )
    save(tenant, text)
    for name in ("absent", "denied"):
        delete_role(tenant, name)
    tenant.account.policy(json.loads(policy(allow("s3:List*"))), name="limit")
    limited = {"role": tenant.role("all", allow("*")), "PolicyArns": [{"arn": tenant.arn("policy/limit")}]}
    token = tenant.assume(**limited)

    def worker_now():
        session = tenant.assume(worker)
        return tenant.rights(session), code_of(tenant.assume, role=chained, by=session)

    def replace_worker():
        role_id = delete_role(tenant, "worker")
        tenant.role("worker", allow("s3:PutObject"))
        return role_id

    # Until the upgrade is finished, this release matches and writes as the previous one, which can come back.
    server.upgrade()
    save(tenant, shown(tenant))
    replace_worker()
    tokens = [token, tenant.assume(**limited)]
    assert (shown(tenant), worker_now()) == (text, ("r", None))
    server.stop()
    server.release = OLD
    server.start()
    replace_worker()
    assert (worker_now(), [tenant.rights(keys) for keys in tokens]) == (("r", None), ["l", "l"])

    server.finish_upgrade()
    assert (shown(tenant), worker_now(), tenant.rights(token)) == (text, ("r", None), "l")
    role_id = replace_worker()
    assert trust_of(tenant.iam, "chained") == json.loads(trusting(role_id))
    tenant.role("absent")
    expected = text.replace(worker, role_id, 1).replace(absent, OF_NOBODY)
    assert (shown(tenant), worker_now()) == (expected, ("", "AccessDenied"))
    save(tenant, expected)
    assert (shown(tenant), worker_now(), tenant.rights(tenant.assume(absent))) == (expected, ("", "AccessDenied"), "")
    assert tenant.rights(tenant.assume(tenant.role("denied", allow("s3:*")))) == "rl"

    tenant.admin("policy", "delete", "limit")
    tenant.account.policy(json.loads(policy(allow("*"))), name="limit")
    assert code_of(token.client(server).list_buckets) == "InvalidToken"


@pytest.mark.faults
def test_a_carried_account_tells_namesakes_apart_once_both_regions_are_upgraded(work_directory):
    with two_regions(work_directory, [], east=PresentServer, west=PreviousServer) as regions:
        east, west = regions.east, regions.west
        shop = Tenant(east, admin_cli(east).account("shop"))
        regions.link("--accounts", "shop")
        admin_cli(east).call("replication", "enable", shop.bucket, "--to", "west")
        s3, sts = shop.account.client(west), shop.account.client(west, "sts")
        shop.s3.put_object(Bucket=shop.bucket, Key="file", Body=b"text")

        def wait_for_copy():
            def is_copied():
                roles = [iam.list_roles()["Roles"] for iam in (shop.iam, shop.account.client(west, "iam"))]
                return roles[0] == roles[1] and code_of(s3.get_bucket_policy, Bucket=shop.bucket) is None

            wait_until(is_copied, "west has the roles and a policy")

        def rights_in_west():
            session = temporary(sts.assume_role(RoleArn=role, RoleSessionName="work"))
            return rights_of(session.client(west), shop.bucket)

        role = shop.role("worker")
        shop.set_bucket_policy(allow("s3:GetObject", shop.objects, Principal={"AWS": role}))
        wait_for_copy()
        wait_until(lambda: code_of(s3.head_object, Bucket=shop.bucket, Key="file") is None, "west has the object")
        assert rights_in_west() == "r"

        west.finish_upgrade()
        assert rights_in_west() == "r"
        role_id = delete_role(shop, "worker")
        shop.role("worker")
        wait_for_copy()
        assert rights_in_west() == ""
        assert s3.get_bucket_policy(Bucket=shop.bucket)["Policy"] == shown(shop) and role_id in shown(shop)
