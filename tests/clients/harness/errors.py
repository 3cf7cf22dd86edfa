"""Asserts that a boto3 call fails with a given error, or returns its status."""

from contextlib import contextmanager

import pytest
from botocore.exceptions import ClientError


@contextmanager
def refused(status, code=None):
    """Expects that the block fails with this HTTP status and S3 error code. Omit `code` for HEAD requests, whose
    responses have no error code."""
    with pytest.raises(ClientError) as caught:
        yield caught
    answer = caught.value.response
    found = answer["ResponseMetadata"]["HTTPStatusCode"], answer["Error"]["Code"]
    assert found == (status, str(status) if code is None else code), answer


def status_of(call, **request):
    try:
        return call(**request)["ResponseMetadata"]["HTTPStatusCode"]
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
