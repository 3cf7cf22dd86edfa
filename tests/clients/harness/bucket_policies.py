"""Sets the policy of a bucket, and its block of public access."""

import json

from botocore.client import BaseClient

from .accounts import Account, User

PUBLIC_BLOCK = dict.fromkeys(
    ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"], False
)


def statement(
    bucket: str, effect: str, principal: str | dict | None, action: str | list[str], path: str = "/*", **more: object
) -> dict:
    """Returns a policy statement about all objects of the bucket. With `path=""`, it is about the bucket itself."""
    named = {} if principal is None else {"Principal": principal}
    return {"Effect": effect, **named, "Action": action, "Resource": f"arn:aws:s3:::{bucket}{path}", **more}


def set_policy(s3: BaseClient, bucket: str, *statements: dict, **more: object) -> dict:
    document = {"Version": "2012-10-17", "Statement": list(statements)}
    return s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(document), **more)


def aws(account: Account | User) -> dict:
    """Returns an account or a user as the principal of a statement."""
    return {"AWS": account.arn}
