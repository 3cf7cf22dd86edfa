"""Groups, roles and boundaries in a second region, and around the upgrade from format 1."""

import pytest

from harness.accounts import Refused, admin_cli
from harness.errors import refused
from harness.failover import PHOTOS, prepare
from harness.identity import BUILT_IN, Tenant, allow, code_of, deny, policy, temporary
from harness.kept_data import FOLDER, restore
from harness.regions import SmallServer, two_regions
from harness.upgrades import finish_upgrade
from harness.waiting import wait_until


class ServerOfFormat1(SmallServer):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        restore(self, FOLDER / "format-1")


def details(iam):
    return iam.get_account_authorization_details() | {"ResponseMetadata": None}


def test_a_carried_account_takes_all_its_identities_along(own_regions):
    east, west = own_regions.east, own_regions.west
    shop = Tenant(east, admin_cli(east).account("shop"))
    ann = shop.user("ann", allow("*"), PermissionsBoundary=shop.policy("limit", allow(["s3:*", "sts:*"]), Path="/a/"))
    shop.iam.create_group(GroupName="blind")
    shop.iam.put_group_policy(GroupName="blind", PolicyName="own", PolicyDocument=policy(deny("s3:List*")))
    shop.iam.add_user_to_group(GroupName="blind", UserName="ann")
    shop.iam.create_open_id_connect_provider(Url="https://login.invalid", ClientIDList=["cairn"])
    role = shop.role("worker", allow("s3:*"))
    own_regions.link("--accounts", "shop")

    abroad = shop.account.client(west, "iam")
    assert details(abroad) == details(shop.iam)
    assert len(abroad.list_open_id_connect_providers()["OpenIDConnectProviderList"]) == 1
    assert code_of(ann.client(west).list_buckets) == code_of(ann.client(west, "iam").list_users) == "AccessDenied"
    with refused(403, "AccessDenied") as caught:
        abroad.create_user(UserName="bob")
    caught.match("its home is region east")
    assert code_of(shop.assume(role).client(west).list_buckets) == "InvalidToken"
    session = temporary(ann.client(west, "sts").assume_role(RoleArn=role, RoleSessionName="work")).client(west)
    assert code_of(session.list_buckets) is None

    own_regions.cut()
    shop.iam.update_group(GroupName="blind", NewGroupName="staff")
    shop.iam.delete_group_policy(GroupName="staff", PolicyName="own")
    shop.iam.update_user(UserName="ann", NewUserName="anna")
    shop.admin("role", "revoke", "worker")
    own_regions.restore()
    wait_until(lambda: details(abroad) == details(shop.iam), "west has the changes")
    wait_until(lambda: code_of(ann.client(west).list_buckets) is None, "the key follows its user")
    wait_until(lambda: code_of(session.list_buckets) == "InvalidToken", "the revocation holds in west")


def test_a_region_of_format_1_gets_no_account_that_it_would_misread(work_directory):
    with two_regions(work_directory, [], west=ServerOfFormat1) as regions:
        admin = admin_cli(regions.east)
        shop, lab = (Tenant(regions.east, admin.account(name)) for name in ("shop", "lab"))
        lab.user("bob", deny("s3:*"))
        regions.link("--accounts", "shop")
        ann, boundary = shop.user("ann"), {"UserName": "ann", "PermissionsBoundary": f"{BUILT_IN}IAMFullAccess"}
        with refused(501, "NotImplemented") as caught:
            shop.iam.create_group(GroupName="staff")
        caught.match("carried to region west")
        assert code_of(shop.iam.put_user_permissions_boundary, **boundary) == "NotImplemented"
        of_ann = {"StringEquals": {"id.example.org:sub": "ann"}}
        with refused(501, "NotImplemented"):
            shop.set_bucket_policy(deny("s3:*", shop.objects, Principal="*", Condition=of_ann))
        with pytest.raises(Refused, match="Upgrade the receiving region"):
            admin.call("region", "carry", "west", "--accounts", "lab")
        wait_until(lambda: code_of(ann.client(regions.west, "sts").get_caller_identity) is None, "plain users travel")

        finish_upgrade(regions.west)
        wait_until(lambda: code_of(shop.iam.put_user_permissions_boundary, **boundary) is None, "east learns of it")
        admin.call("region", "carry", "west", "--accounts", "lab")


def test_a_region_of_format_1_skips_a_website_and_copies_the_rest(work_directory):
    with two_regions(work_directory, [], west=ServerOfFormat1) as regions:
        shop = prepare(regions)
        east, west = shop.client(regions.east), shop.client(regions.west)
        east.put_bucket_website(**PHOTOS, WebsiteConfiguration={"IndexDocument": {"Suffix": "start"}})
        east.put_bucket_acl(**PHOTOS, ACL="public-read")
        wait_until(lambda: len(west.get_bucket_acl(**PHOTOS)["Grants"]) == 2, "the ACL is copied")
        assert code_of(west.get_bucket_website, **PHOTOS) == "NoSuchWebsiteConfiguration"


def test_iam_waits_for_format_2_and_takes_over_the_users_of_format_1(own_server):
    restore(own_server, FOLDER / "format-1")
    tenant = Tenant(own_server.start())
    small, capital = tenant.account.user("ann"), tenant.account.user("ANN")
    name = tenant.account.policy({"Statement": allow("s3:GetObject")}, small)
    for call in (tenant.iam.list_users, tenant.sts.get_session_token):
        with refused(501, "NotImplemented") as caught:
            call()
        caught.match("finish-upgrade-after=0s")
    for words in (["group", "create", "staff"], ["policy", "attach", "AmazonS3FullAccess", "--user", "ann"]):
        with pytest.raises(Refused, match="need a finished upgrade"):
            tenant.admin(*words)
    assert (tenant.rights(small), tenant.rights(capital)) == ("r", "")
    spare = tenant.account.user("spare")
    for words in (["key", "disable", spare.access_key], ["key", "delete", spare.access_key]):
        tenant.account.admin.call(*words)
    tenant.admin("user", "delete", "spare")

    finish_upgrade(own_server)
    iam, at = tenant.account.client(own_server, "iam"), {"PolicyArn": tenant.arn(f"policy/{name}")}
    assert code_of(iam.create_user, UserName="Ann") == "EntityAlreadyExists"
    assert code_of(iam.delete_policy, **at) == "DeleteConflict"
    iam.put_user_policy(UserName="ANN", PolicyName="own", PolicyDocument=policy(allow("s3:PutObject")))
    iam.create_policy_version(**at, PolicyDocument=policy(allow("s3:ListBucket")), SetAsDefault=True)
    assert (tenant.rights(small), tenant.rights(capital)) == ("l", "w")
    assert tenant.rights(temporary(small.client(own_server, "sts").get_session_token())) == "l"
