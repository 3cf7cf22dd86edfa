"""RAM policies, and checks of what OSS clients are allowed to do."""

import json
from collections.abc import Callable

from botocore.exceptions import ClientError
from oss2.exceptions import OssError


def ram(*statements: dict) -> str:
    return json.dumps({"Version": "1", "Statement": list(statements)}, indent=1)


def acs(*paths: str) -> list[str]:
    """Returns RAM's names for buckets, or for `bucket/key`."""
    return [f"acs:oss:*:*:{path}" for path in paths]


def status_of(call: Callable, *arguments: object, **options: object) -> int:
    """Returns the status with which a call of oss2 or boto3 fails, or 200. A 403 must be `AccessDenied`."""
    try:
        call(*arguments, **options)
    except OssError as error:
        status, code = error.status, error.code
    except ClientError as error:
        status, code = error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]
    else:
        return 200
    assert status != 403 or code == "AccessDenied", code
    return status
