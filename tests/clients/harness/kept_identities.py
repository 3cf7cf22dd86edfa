"""The identities of format 2 in the archives of kept data, and the check that they still mean the same."""

import json
from dataclasses import asdict

from .accounts import Keys, admin_cli
from .deployment import Deployment
from .identity import BUILT_IN, Temporary, Tenant, allow, code_of, deny, minio_admin, policy, rights_of, tags, temporary
from .sign_on import GROUPS, PEOPLE, READER, READER_PASSWORD, PrivateAuthority, Slapd

IDENTITIES_FILE = "identities.json"
SERVICE_ACCOUNT, DISABLED_USER = Keys("narrow", "secret-of-narrow"), Keys("disabled", "secret-of-disabled")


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
    tenant.admin("provider", "set", "https://login.invalid", "--client-id", "cairn", "--default-role", "worker")
    keep_directory(tenant)
    minio = minio_admin(store)
    minio.add_service_account(**asdict(SERVICE_ACCOUNT), policy=json.loads(policy(allow("s3:GetObject"))))
    minio.user_add(DISABLED_USER.access_key, DISABLED_USER.secret_key)
    minio.user_disable(DISABLED_USER.access_key)
    owner = Keys(tenant.account.access_key, tenant.account.secret_key)
    kept = {"owner": asdict(owner), "ann": asdict(ann), "session": asdict(tenant.assume(role))}
    kept |= {"role": role, "bucket": tenant.bucket, "shown": shown(store, owner)}
    (store.directory / IDENTITIES_FILE).write_text(json.dumps(kept))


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
    # Only a token that opens can be found to have expired.
    assert code_of(Temporary(**kept["session"]).client(store, "sts").get_caller_identity) in (None, "ExpiredToken")
    assert rights_of(SERVICE_ACCOUNT.client(store), "encrypted", "plain/small") == "r"
    assert code_of(DISABLED_USER.client(store).list_buckets) == "InvalidAccessKeyId"
