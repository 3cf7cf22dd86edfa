"""The identities of format 2 in the archives of kept data, and the check that they still mean the same."""

import json
from dataclasses import asdict

from .accounts import Keys, admin_cli
from .console_http import Visitor
from .deployment import Deployment
from .identity import (
    BUILT_IN,
    Temporary,
    Tenant,
    allow,
    code_of,
    deny,
    minio_admin,
    policy,
    rights_of,
    tags,
    temporary,
    trusting,
)
from .key_terms import add_public_key, listed_key, new_key
from .oci import KeyPair
from .sign_on import GROUPS, PEOPLE, READER, READER_PASSWORD, PrivateAuthority, Slapd
from .waiting import wait_until

IDENTITIES_FILE = "identities.json"
SERVICE_ACCOUNT, DISABLED_USER = Keys("narrow", "secret-of-narrow"), Keys("disabled", "secret-of-disabled")
VIEWER = Keys("viewer", "secret-of-viewer")
OF_KEEPER = ("--user", "keeper")
OF_ANN = ("--account", "team", "--user", "ann")
PROVIDER = "https://login.invalid"


def keep_identities(store: Deployment) -> None:
    tenant = Tenant(store, admin_cli(store).account("team"))
    iam, limit = tenant.iam, tenant.policy("limit", allow("*"), Path="/shared/", Tags=tags(team="red"))
    iam.create_policy_version(PolicyArn=limit, PolicyDocument=policy(allow(["s3:*Object", "sts:*"])), SetAsDefault=True)
    named = {"StringEquals": {"sts:RoleSessionName": "work"}}
    ann = tenant.user("ann", deny("s3:PutObject"), allow("sts:*", Condition=named), PermissionsBoundary=limit)
    iam.create_group(GroupName="staff")
    iam.attach_group_policy(GroupName="staff", PolicyArn=f"{BUILT_IN}AmazonS3FullAccess")
    iam.add_user_to_group(GroupName="staff", UserName="ann")
    role = tenant.role("worker", allow("s3:ListBucket"), Description="Lists", MaxSessionDuration=7_200)
    tenant.admin("role", "revoke", "worker")
    tenant.admin("provider", "set", PROVIDER, "--client-id", "cairn", "--default-role", "worker")
    tenant.role("chained", trust=trusting([role, tenant.role("gone")]))
    tenant.iam.delete_role(RoleName="gone")
    tenant.account.admin.call("account", "block-public-access", "team")
    keep_directory(tenant)
    keep_console_sign_ins(tenant)
    minio = minio_admin(store)
    minio.add_service_account(**asdict(SERVICE_ACCOUNT), policy=json.loads(policy(allow("s3:GetObject"))))
    minio.user_add(DISABLED_USER.access_key, DISABLED_USER.secret_key)
    minio.user_disable(DISABLED_USER.access_key)
    owner = Keys(tenant.account.access_key, tenant.account.secret_key)
    session = tenant.assume(role, PolicyArns=[{"arn": limit}])
    kept = {"owner": asdict(owner), "ann": asdict(ann), "session": asdict(session)}
    kept |= {"role": role, "bucket": tenant.bucket, "shown": shown(store, owner), "has_block": True}
    kept["key_terms"] = keep_key_terms(store)
    kept["public_key"] = add_public_key(admin_cli(store), KeyPair().public_bytes(), *OF_ANN, "--name", "laptop")
    (store.directory / IDENTITIES_FILE).write_text(json.dumps(kept))


def keep_key_terms(store: Deployment) -> dict:
    """Stores a used key with a name and a late expiry, and an unused key that has expired."""
    admin = admin_cli(store)
    admin.call("user", "create", "keeper")
    used, _ = new_key(admin, *OF_KEEPER, "--name", "Nightly backup", "--expires", "2999-01-31")
    ended, _ = new_key(admin, *OF_KEEPER, "--expires", "3s")
    used.client(store, "sts").get_caller_identity()
    wait_until(lambda: listed_key(admin, used, *OF_KEEPER).get("last_used"), "the use is recorded")
    wait_until(lambda: listed_key(admin, ended, *OF_KEEPER).get("expired"), "the key expires")
    return {"used": asdict(used), "ended": asdict(ended), "listed": admin.call("key", "list", *OF_KEEPER)["keys"]}


def check_key_terms(store: Deployment, kept: dict) -> None:
    # The check itself uses a key, and can run twice on one store.
    for listed, before in zip(admin_cli(store).call("key", "list", *OF_KEEPER)["keys"], kept["listed"], strict=True):
        assert listed.get("last_used", "") >= before.get("last_used", "")
        assert (before | {"last_used": None}).items() <= (listed | {"last_used": None}).items()
    codes = [code_of(Keys(**kept[name]).client(store, "sts").get_caller_identity) for name in ("used", "ended")]
    assert codes == [None, "InvalidAccessKeyId"]


def keep_directory(tenant: Tenant) -> None:
    (folder := tenant.store.directory / "ldap").mkdir()
    slapd = Slapd(folder, PrivateAuthority(folder))
    try:
        (folder / "password").write_text(READER_PASSWORD)
        bind = ["--bind-dn", READER, "--bind-password-file", folder / "password"]
        tenant.admin("ldap", "set", slapd.url, "--plain", *bind, "--user-base", PEOPLE, "--group-base", GROUPS)
        tenant.account.admin.call("ldap", "attach", "limit", "--dn", slapd.group("editors"))
    finally:
        slapd.daemon.kill()


def keep_console_sign_ins(tenant: Tenant) -> None:
    (secret := tenant.store.directory / "client-secret").write_text("secret-of-console")
    client = ["--client-id", "cairn", "--client-secret-file", secret, "--role", "worker", "--label", "Staff"]
    tenant.admin("provider", "set-console", PROVIDER, *client)
    minio_admin(tenant.store).user_add(VIEWER.access_key, VIEWER.secret_key)
    iam = tenant.store.client("iam")
    trust = trusting(iam.get_user(UserName=VIEWER.access_key)["User"]["Arn"])
    iam.create_role(RoleName="viewers", AssumeRolePolicyDocument=trust)
    admin_cli(tenant.store).call("role", "mark", "viewers", "viewer")


def shown(store: Deployment, owner: Keys) -> list:
    details = owner.client(store, "iam").get_account_authorization_details() | {"ResponseMetadata": None}
    sign_on = [admin_cli(store).call(*words.split()) for words in ("ldap show", "provider list --account team")]
    return json.loads(json.dumps([details, *sign_on], default=str))


def check_identities(store: Deployment) -> None:
    if not (file := store.directory / IDENTITIES_FILE).exists():  # format 1 has none
        return
    kept = json.loads(file.read_text())
    assert shown(store, Keys(**kept["owner"])) == kept["shown"]
    ann = Keys(**kept["ann"])
    session = temporary(ann.client(store, "sts").assume_role(RoleArn=kept["role"], RoleSessionName="work"))
    assert [rights_of(keys.client(store), kept["bucket"]) for keys in (ann, session)] == ["r", "l"]
    if "has_block" in kept:  # from format 3 on
        owner = Keys(**kept["owner"]).client(store)
        assert code_of(owner.put_bucket_acl, Bucket=kept["bucket"], ACL="public-read") == "AccessDenied"
    if "key_terms" in kept:  # from format 3 on
        check_key_terms(store, kept["key_terms"])
    if "public_key" in kept:  # from format 3 on
        (listed,) = admin_cli(store).call("public-key", "list", *OF_ANN)["keys"]
        for name in ("user", "fingerprint", "tenancy", "namespace"):
            assert listed[name] == kept["public_key"][name]
        assert kept["public_key"]["key"].items() <= listed["key"].items()
    # Only a token that opens can be found to have expired.
    assert code_of(Temporary(**kept["session"]).client(store, "sts").get_caller_identity) in (None, "ExpiredToken")
    assert rights_of(SERVICE_ACCOUNT.client(store), "encrypted", "plain/small") == "r"
    assert code_of(DISABLED_USER.client(store).list_buckets) == "InvalidAccessKeyId"
    viewer = Visitor(store.console_url).sign_in(VIEWER, "viewers")
    assert viewer.admin("account/list", after="").status == 200
    assert viewer.admin("job/pause", name="usage").status == 403
    assert viewer.send("GET", "api/sign-in").json()["providers"] == [{"url": PROVIDER, "label": "Staff"}]
