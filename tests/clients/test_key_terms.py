"""The name, the expiry and the last use of an access key, and the list of all keys."""

import re
from contextlib import closing
from datetime import datetime

import pytest
import urllib3
from botocore.exceptions import ClientError
from minio.error import MinioAdminException

from harness.accounts import AdminCli, Keys, Refused, admin_cli, new_account
from harness.console_http import Visitor
from harness.failover import prepare
from harness.identity import Tenant, allow, code_of, deny, minio_admin, policy, temporary, trusting
from harness.key_terms import from_now, listed_key, new_key
from harness.oss_clients import oss_refused, oss_service
from harness.regions import SmallServer, two_regions
from harness.upgrades import PresentServer, PreviousServer
from harness.waiting import wait_until

pytestmark = pytest.mark.xdist_group("key terms")
EXTENDED = {"Extended": "true"}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with closing(SmallServer(tmp_path_factory.mktemp("keys"))) as server:
        yield server.start()


def status_of(url):
    return urllib3.request("GET", url, retries=False).status


def test_a_key_has_a_name_and_an_expiry(server):
    admin = admin_cli(server)
    of_ann = ["--user", admin.call("user", "create", "ann")["user_name"]]
    keys, expires = new_key(admin, *of_ann, "--name", "Ann's <laptop>", "--expires", "2999-01-31")
    assert expires == "2999-01-31T00:00:00.000Z"
    row = f"{keys.access_key} +active +\\S+ +{expires} +never +Ann's <laptop>"
    assert re.fullmatch(
        f"ACCESS KEY +STATE +CREATED +EXPIRES +LAST USE +NAME\n{row}\n", admin.text("key", "list", *of_ann)
    )


@pytest.mark.slow
def test_a_wrong_name_or_expiry_makes_no_key(server):
    tenant = Tenant(server)
    for flags, message in [
        (["--expires", "2020-01-01"], "in the future"),
        (["--expires", "0s"], "in the future"),
        (["--expires", "soon"], "a duration such as 90d"),
        (["--expires", "999999999d"], "a duration such as 90d"),
        (["--name", "a\x1b[2Jb"], "64 printable characters"),
        (["--name", "n" * 65], "64 printable characters"),
    ]:
        with pytest.raises(Refused, match=message):
            tenant.admin("key", "create", *flags)
    assert len(tenant.admin("key", "list")["keys"]) == 1


def doors_of(server, tenant, keys, role):
    """Opens every door with a key of the administrator's account. Returns for each a check that it is still open."""
    file = {"Bucket": tenant.bucket, "Key": "file"}
    s3, sts = keys.client(server), keys.client(server, "sts")
    session, assumed = temporary(sts.get_session_token()), tenant.assume(role, keys)
    chained = tenant.assume(role, assumed)
    presigned = s3.generate_presigned_url("get_object", file)
    visitor = Visitor(server.console_url).sign_in(keys)
    in_role = Visitor(server.console_url).sign_in(keys, role)
    link = visitor.link("share", bucket=tenant.bucket, key="file", seconds=3_600)
    link_of_role = in_role.link("share", bucket=tenant.bucket, key="file", seconds=3_600)
    calls = {
        "S3": s3.list_buckets,
        "IAM": keys.client(server, "iam").list_users,
        "STS": sts.get_caller_identity,
        "session": session.client(server).list_buckets,
        "role": assumed.client(server).list_buckets,
        "chained role": chained.client(server).list_buckets,
    }
    return {name: lambda call=call: code_of(call) is None for name, call in calls.items()} | {
        "presigned URL": lambda: status_of(presigned) == 200,
        "share link": lambda: status_of(link) == 200,
        "share link of a role": lambda: status_of(link_of_role) == 200,
        "sign-in": lambda: visitor.s3("GET", {}).status == 200,
        "sign-in with a role": lambda: in_role.s3("GET", {}).status == 200,
        "new sign-in": lambda: (
            Visitor(server.console_url).attempt(name=keys.access_key, secret=keys.secret_key).status == 200
        ),
        "admin API": lambda: admin_cli(server, keys).run("account", "list").returncode == 0,
    }


@pytest.mark.slow
def test_an_expired_key_stops_at_every_door_and_frees_its_place(own_server):
    server = own_server.start()
    admin = admin_cli(server)
    tenant = Tenant(server)
    tenant.set_bucket_policy(
        allow("s3:GetObject*", tenant.objects, Principal={"AWS": server.client("sts").get_caller_identity()["Account"]})
    )
    role = tenant.role(
        "work", allow("*"), trust=trusting([tenant.account.arn, server.client("sts").get_caller_identity()["Arn"]])
    )
    # A busy machine may need longer than the key lives.
    for seconds in (5, 20, 80):
        keys, expires = new_key(admin, "--expires", f"{seconds}s")
        try:
            doors = doors_of(server, tenant, keys, role)
            closed = [name for name, is_open in doors.items() if not is_open()]
        except (AssertionError, ClientError) as error:
            closed = [error]
        if not closed:
            break
        assert from_now() >= expires, closed
    assert closed == []
    wait_until(lambda: listed_key(admin, keys).get("expired"), "the key expires")
    assert [name for name, is_open in doors.items() if is_open()] == []
    with oss_refused(403, "InvalidAccessKeyId"):
        oss_service(server, keys).list_buckets()
    listed = server.client("iam").list_access_keys()["AccessKeyMetadata"]
    assert [key["Status"] for key in listed if key["AccessKeyId"] == keys.access_key] == ["Inactive"]
    assert re.search(f"{keys.access_key} +expired", admin.text("key", "list"))
    with pytest.raises(Refused, match="has expired: make a new key"):
        admin.call("key", "enable", keys.access_key)
    assert code_of(new_key(admin)[0].client(server).list_buckets) is None


@pytest.mark.slow
def test_a_key_that_expires_makes_no_key_that_lasts_longer(own_server):
    server = own_server.start()
    root, iam = admin_cli(server), server.client("iam")
    keys, end = new_key(root, "--expires", "30min")
    admin, refusal = admin_cli(server, keys), f"expires at {end}"
    admin.call("user", "create", "ann")
    fixed = AdminCli(server, keys, variables={"CAIRN_NEW_ACCESS_KEY": "app", "CAIRN_NEW_SECRET_KEY": "secret-of-app"})
    for by, words in [
        (admin, "key create --user ann"),
        (admin, "key create --user ann --expires 1h"),
        (fixed, "key create --user ann"),
        (admin, "account create sales --email sales@example.org"),
    ]:
        with pytest.raises(Refused, match=refusal):
            by.call(*words.split())
    assert len(root.call("account", "list")["accounts"]) == 1

    minio_admin(server).user_add("bob", "secret-of-bob")
    minio_admin(server).add_service_account(access_key="short", secret_key="secret-of-short", expiration=end)
    minio = minio_admin(server, keys)
    for call in [
        lambda: minio.user_add("eve", "secret-of-eve"),
        lambda: minio.user_add("bob", "another-secret"),
        lambda: minio.add_service_account(access_key="long", secret_key="secret-of-long"),
        lambda: minio.update_service_account(access_key="short", expiration=from_now(days=1)),
    ]:
        with pytest.raises(MinioAdminException, match=refusal):
            call()

    trust = trusting(server.client("sts").get_caller_identity()["Arn"])
    role = iam.create_role(RoleName="keys", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    iam.put_role_policy(RoleName="keys", PolicyName="own", PolicyDocument=policy(allow("*")))
    callers = [keys]
    for _ in range(2):
        answer = callers[-1].client(server, "sts").assume_role(RoleArn=role, RoleSessionName="work")
        assert answer["Credentials"]["Expiration"] == datetime.fromisoformat(end)
        callers.append(temporary(answer))
    for caller in callers:
        with pytest.raises(ClientError, match=refusal):
            caller.client(server, "iam").create_access_key(UserName="ann")
    assert root.call("key", "list", "--user", "ann")["keys"] == []
    assert new_key(admin, "--user", "ann", "--expires", end)[1] == end
    admin.call("key", "disable", "bob")

    for verb in ("disable", "delete"):
        with pytest.raises(Refused, match="last active administrator key without an expiry"):
            admin.call("key", verb, server.access_key)
    admin.call("key", "delete", keys.access_key)


@pytest.mark.slow
def test_a_script_with_a_fixed_pair_runs_again_and_never_changes_the_expiry(server):
    owner = ["--account", new_account(server).account_id]
    admin = AdminCli(server, variables={"CAIRN_NEW_ACCESS_KEY": "fixed", "CAIRN_NEW_SECRET_KEY": "secret-of-fixed"})
    first = admin.call("key", "create", *owner, "--name", "job", "--expires", "1d")
    assert admin.call("key", "create", *owner, "--expires", "2d") == first | {"is_new": False}
    with pytest.raises(Refused, match="lasts longer"):
        admin.call("key", "create", *owner, "--expires", "1h")


@pytest.mark.slow
def test_the_last_use_comes_from_any_gateway_with_its_service(store):
    tenant = Tenant(store)
    uses = {
        "s3": lambda keys: code_of(keys.client(store, gateway=1).list_buckets),
        "iam": lambda keys: code_of(keys.client(store, "iam", gateway=1).get_user),
        "sts": lambda keys: keys.client(store, "sts").get_caller_identity(),
        "signin": lambda keys: Visitor(store.console_url).sign_in(keys),
        "admin": lambda keys: admin_cli(store, keys).run("account", "list"),
    }
    for service, use in uses.items():
        keys = tenant.user(service)

        def last_use(keys=keys):
            return tenant.iam.get_access_key_last_used(AccessKeyId=keys.access_key)["AccessKeyLastUsed"]

        assert last_use() == {"ServiceName": "N/A", "Region": "N/A"}
        use(keys)
        when = wait_until(lambda: last_use().get("LastUsedDate"), "the use is recorded")
        assert last_use() == {"LastUsedDate": when, "ServiceName": service, "Region": store.region}
        (listed,) = tenant.admin("key", "list", "--user", service)["keys"]
        assert (datetime.fromisoformat(listed["last_used"]), listed.get("never_used")) == (when, None)


@pytest.mark.slow
def test_the_list_of_all_keys_has_each_key_once_across_its_pages(server):
    admin, tenant = admin_cli(server), Tenant(server)
    for number in range(205):
        tenant.iam.create_user(UserName=f"user-{number:03}")
    # The pages end after 100 owners, wherever the other tests' accounts put that end.
    expected = [tenant.account.access_key]
    for number in range(0, 205, 2):
        expected.append(tenant.iam.create_access_key(UserName=f"user-{number:03}")["AccessKey"]["AccessKeyId"])
    last = admin.account("zulu")
    admin.call("account", "disable", "zulu")
    listed = admin.call("key", "list", "--all")["keys"]
    assert [one["key"]["access_key"] for one in listed if one["account"] == tenant.account.display_name] == expected
    text = admin.text("key", "list", "--all")
    assert re.search(f"\n{server.access_key} +root +- +administrator +active +- +20", text)
    assert re.search(f"\n{last.access_key} +zulu +- +key +owner-disabled +- +never +-\n", text)
    with pytest.raises(Refused, match="not an administrator's"):
        admin_cli(server, tenant.account).call("key", "list", "--all")


@pytest.mark.slow
def test_without_an_allow_a_user_from_minio_reaches_only_the_own_service_accounts(server):
    minio, iam = minio_admin(server), server.client("iam")
    for name in ("mia", "max"):
        minio.user_add(name, f"secret-of-{name}")
    mia = Visitor(server.console_url).sign_in(Keys("mia", "secret-of-mia"))
    made = mia.iam("CreateAccessKey", **EXTENDED, Name="job").data.decode()
    own = re.search("<AccessKeyId>(.*?)<", made)[1]
    assert listed_key(admin_cli(server), Keys(own, ""), "--user", "mia")["service_account"]
    assert mia.iam("UpdateAccessKey", **EXTENDED, AccessKeyId=own, Status="Inactive").status == 200
    for action, parameters in [
        ("CreateAccessKey", {}),
        ("CreateAccessKey", {**EXTENDED, "UserName": "max"}),
        ("CreateAccessKey", {**EXTENDED, "UserName": "nobody"}),
        ("ListAccessKeys", {**EXTENDED, "UserName": "max"}),
        ("DeleteAccessKey", {**EXTENDED, "AccessKeyId": "mia"}),
        ("UpdateAccessKey", {**EXTENDED, "AccessKeyId": own, "Status": "Active"}),
    ]:
        assert mia.iam(action, **parameters).status == 403, (action, parameters)
    iam.put_user_policy(UserName="mia", PolicyName="own", PolicyDocument=policy(deny("iam:CreateAccessKey")))
    minio.policy_add(
        "no-keys",
        policy={"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": ["admin:CreateServiceAccount"]}]},
    )
    minio.attach_policy(["no-keys"], user="max")
    others = [Keys("max", "secret-of-max"), Tenant(server).user("ann")]
    for visitor in [mia, *(Visitor(server.console_url).sign_in(keys) for keys in others)]:
        assert visitor.iam("CreateAccessKey", **EXTENDED).status == 403


@pytest.mark.faults
def test_terms_wait_for_a_finished_upgrade_and_uses_survive_it(tmp_path):
    with closing(PreviousServer(tmp_path)) as server:
        server.start()
        server.upgrade()
        admin = admin_cli(server)
        admin.call("user", "create", "early")
        for flags in (["--expires", "1d"], ["--name", "job"]):
            with pytest.raises(Refused, match="needs a finished upgrade"):
                new_key(admin, "--user", "early", *flags)
        idle, used = (new_key(admin, "--user", "early")[0] for _ in range(2))
        used.client(server, "sts").get_caller_identity()
        when = wait_until(lambda: listed_key(admin, used, "--user", "early").get("last_used"), "the use is recorded")
        server.finish_upgrade()
        admin = admin_cli(server)
        assert listed_key(admin, used, "--user", "early")["last_used"] == when
        assert re.search(f"{idle.access_key} .* unknown ", admin.text("key", "list", "--user", "early"))
        admin.call("key", "delete", idle.access_key)
        assert new_key(admin, "--user", "early", "--expires", "1d")[1]


@pytest.mark.faults
def test_an_expiry_reaches_the_other_region_once_that_region_would_obey_it(work_directory):
    with two_regions(work_directory, [], east=PresentServer, west=PreviousServer) as regions:
        east, west = regions.east, regions.west
        shop, lab = prepare(regions), new_account(east, "lab")
        of_shop = ["--account", "shop"]
        new_key(lab.admin, "--account", "lab", "--expires", "1d")
        with pytest.raises(Refused, match="with a name or an expiry. Upgrade the receiving region"):
            lab.admin.call("region", "carry", "west", "--accounts", "lab")
        with pytest.raises(Refused, match="carried to region west"):
            new_key(shop.admin, *of_shop, "--expires", "1d")

        west.finish_upgrade()
        creation = ["key", "create", *of_shop, "--name", "job", "--expires", "1d"]
        wait_until(lambda: shop.admin.run(*creation).returncode == 0, "east learns of the upgrade")

        def named(store):
            return [key for key in admin_cli(store).call("key", "list", *of_shop)["keys"] if "name" in key]

        (original,) = named(east)
        assert "never_used" not in original and "expires" in original
        assert wait_until(lambda: named(west), "the key is copied") == [original]
