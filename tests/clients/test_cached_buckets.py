"""Gateways cache the configuration of a bucket. A change through one gateway must apply to the very next request that
another gateway gets. Against a single server, both clients talk to the same gateway."""

import functools

import pytest

from conftest import remove_bucket
from harness import object_lock
from harness.accounts import new_account
from harness.bucket_policies import PUBLIC_BLOCK, aws, set_policy, statement
from harness.errors import refused
from harness.object_lock import in_days

bucket_with_lock = object_lock.bucket_with_lock

VERSION_RIGHTS = ["s3:GetObject", "s3:DeleteObjectVersion", "s3:PutObjectRetention"]


@pytest.mark.parametrize("operation", ["DeleteObject", "DeleteObjects", "PutObjectRetention"])
def test_a_revoked_right_to_bypass_governance_is_gone_at_once(store, s3, bucket_with_lock, operation):  # noqa: F811
    bucket, other = bucket_with_lock, new_account(store)
    client = other.client(store, gateway=1)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": in_days(1)}
    version = {"Key": "kept", "VersionId": s3.put_object(Bucket=bucket, Key="kept", Body=b"x", **lock)["VersionId"]}
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other), [*VERSION_RIGHTS, "s3:BypassGovernanceRetention"]))
    client.head_object(Bucket=bucket, Key="kept")
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other), VERSION_RIGHTS))

    bypass = {"Bucket": bucket, "BypassGovernanceRetention": True}
    if operation == "DeleteObjects":
        errors = client.delete_objects(**bypass, Delete={"Objects": [version]}).get("Errors", [])
        assert [error["Code"] for error in errors] == ["AccessDenied"]
    elif operation == "DeleteObject":
        with refused(403, "AccessDenied"):
            client.delete_object(**bypass, **version)
    else:
        with refused(403, "AccessDenied"):
            client.put_object_retention(**bypass, **version, Retention={})
    assert s3.head_object(Bucket=bucket, **version)["ObjectLockMode"] == "GOVERNANCE"


@pytest.fixture
def source(s3, bucket_names):
    """An object to copy. It is in a bucket of its own, so that reading it reloads no other bucket."""
    name = bucket_names("source")
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="source", Body=b"x")
    yield f"{name}/source"
    remove_bucket(s3, name)


@pytest.fixture(params=["put_object", "copy_object", "create_multipart_upload"])
def write(request, store, bucket, source):
    """Writes or begins an object through the second gateway."""
    more = {"CopySource": source} if request.param == "copy_object" else {}
    return functools.partial(getattr(store.s3(gateway=1), request.param), Bucket=bucket, Key="new", **more)


def test_a_public_acl_is_accepted_as_soon_as_its_block_is_lifted(s3, bucket, write):
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={**PUBLIC_BLOCK, "BlockPublicAcls": True})
    with refused(403, "AccessDenied"):
        write(ACL="public-read")
    s3.delete_public_access_block(Bucket=bucket)
    write(ACL="public-read")


def test_a_write_is_accepted_as_soon_as_a_missing_default_key_is_replaced(s3, bucket, write):
    def encrypt_by_default(**default):
        rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)

    encrypt_by_default(SSEAlgorithm="aws:kms", KMSMasterKeyID="alias/missing")
    with refused(400, "KMS.NotFoundException"):
        write()
    encrypt_by_default(SSEAlgorithm="AES256")
    assert write()["ServerSideEncryption"] == "AES256"
