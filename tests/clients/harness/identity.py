"""Policies, roles and temporary credentials for the tests of IAM and STS."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from botocore.client import BaseClient
from botocore.exceptions import ClientError
from minio import MinioAdmin
from minio.credentials import StaticProvider

from .accounts import Account, Keys, new_account, random_name
from .deployment import Deployment

BUILT_IN = "arn:aws:iam::aws:policy/"


@dataclass(frozen=True)
class Temporary(Keys):
    token: str = ""


def temporary(answer: dict) -> Temporary:
    """Returns the credentials in an answer of STS."""
    given = answer["Credentials"]
    return Temporary(given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"])


def policy(*statements: dict) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)}, indent=1)


def allow(action: str | list[str], resource: str | list[str] = "*", **more: object) -> dict:
    return {"Effect": "Allow", "Action": action, "Resource": resource, **more}


def deny(action: str | list[str], resource: str | list[str] = "*", **more: object) -> dict:
    return allow(action, resource, Effect="Deny", **more)


def trusting(
    principal: str | list[str], action: str | list[str] = "sts:AssumeRole", kind: str = "AWS", **more: object
) -> str:
    return policy({"Effect": "Allow", "Principal": {kind: principal}, "Action": action, **more})


def tags(**pairs: str) -> list[dict]:
    return [{"Key": key, "Value": value} for key, value in pairs.items()]


def code_of(call: Callable, **request: object) -> str | None:
    """Returns the error code of a call, or None if it succeeds."""
    try:
        call(**request)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def rights_of(s3: BaseClient, bucket: str, key: str = "file") -> str:
    """Tries to read, write and list. Returns the letters of the allowed ones, such as "rw"."""
    at = {"Bucket": bucket, "Key": key}
    codes = [
        code_of(s3.get_object, **at),
        code_of(s3.put_object, **at, Body=b"text"),
        code_of(s3.list_objects_v2, Bucket=bucket),
    ]
    assert set(codes) <= {None, "AccessDenied"}, codes
    return "".join(letter for letter, code in zip("rwl", codes, strict=True) if code is None)


def minio_admin(server: Deployment, keys: Keys | None = None) -> MinioAdmin:
    """Returns the admin client of minio-py."""
    keys = keys or server
    credentials = StaticProvider(keys.access_key, keys.secret_key, getattr(keys, "token", None))
    return MinioAdmin(endpoint=server.host, credentials=credentials, secure=False)


class Tenant:
    """A new account with one bucket, which has the object `file`."""

    def __init__(self, store: Deployment, account: Account | None = None) -> None:
        self.store, self.account, self.bucket = store, account or new_account(store), random_name("tenant")
        self.iam, self.sts, self.s3 = (self.account.client(store, service) for service in ("iam", "sts", "s3"))
        self.objects = f"arn:aws:s3:::{self.bucket}/*"
        self.s3.create_bucket(Bucket=self.bucket)
        self.s3.put_object(Bucket=self.bucket, Key="file", Body=b"text")

    def arn(self, resource: str) -> str:
        return f"arn:aws:iam::{self.account.account_id}:{resource}"

    def admin(self, *words: str | Path) -> dict:
        return self.account.admin.call(*words, "--account", self.account.account_id)

    def user(self, name: str, *statements: dict, **options: object) -> Keys:
        """Creates a user with the inline policy `own`, and returns its keys."""
        self.iam.create_user(UserName=name, **options)
        if statements:
            self.iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=policy(*statements))
        key = self.iam.create_access_key(UserName=name)["AccessKey"]
        return Keys(key["AccessKeyId"], key["SecretAccessKey"])

    def role(self, name: str, *statements: dict, trust: str | None = None, **options: object) -> str:
        """Creates a role that by default trusts the account, and returns its ARN."""
        trust = trust or trusting(self.account.arn, "sts:*")
        role = self.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust, **options)["Role"]
        if statements:
            self.iam.put_role_policy(RoleName=name, PolicyName="own", PolicyDocument=policy(*statements))
        return role["Arn"]

    def policy(self, name: str, *statements: dict, **options: object) -> str:
        return self.iam.create_policy(PolicyName=name, PolicyDocument=policy(*statements), **options)["Policy"]["Arn"]

    def assume(self, role: str, by: Keys | None = None, **options: object) -> Temporary:
        sts = by.client(self.store, "sts") if by else self.sts
        return temporary(sts.assume_role(**{"RoleArn": role, "RoleSessionName": "work", **options}))

    def rights(self, keys: Keys, key: str = "file", gateway: int = 0) -> str:
        return rights_of(keys.client(self.store, gateway=gateway), self.bucket, key)

    def set_bucket_policy(self, *statements: dict) -> None:
        self.s3.put_bucket_policy(Bucket=self.bucket, Policy=policy(*statements))
