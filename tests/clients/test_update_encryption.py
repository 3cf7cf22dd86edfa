"""UpdateObjectEncryption: an object moves to another KMS key, and its bytes stay."""

import pytest

from harness.accounts import admin_cli, random_name
from harness.errors import refused
from harness.kept_data import ENCRYPTIONS, LARGE, begin_upload, complete_upload, pick, set_rule
from harness.regions import wait_for_object

MANAGED = ENCRYPTIONS["managed"]


def new_key(store, *flags):
    return admin_cli(store).call("kms", "create", random_name("long-enough-for-boto3"), *flags)


def move(s3, at, key, **more):
    s3.update_object_encryption(**at, ObjectEncryption={"SSEKMS": {"KMSKeyArn": key, **more}})


def test_a_version_moves_to_another_key_and_keeps_everything_else(store, s3, bucket):
    first, second, at = new_key(store), new_key(store), {"Bucket": bucket, "Key": "k"}
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = at | pick(s3.put_object(**at, Body=LARGE, **MANAGED), ["VersionId"])
    complete_upload(s3, at, begin_upload(s3, at, [LARGE], **ENCRYPTIONS["kms"], SSEKMSEncryptionContext="eyJhIjoiYiJ9"))
    same = ["ETag", "LastModified", "VersionId", "ChecksumCRC32", "ChecksumCRC64NVME"]
    for version in (old, at):
        before = s3.head_object(**version, ChecksumMode="ENABLED")
        assert before.get("SSEKMSKeyId") != second["arn"]
        move(s3, version, first["arn"])
        move(s3, version, second["key_name"], BucketKeyEnabled=True)
        after = s3.get_object(**version, ChecksumMode="ENABLED")
        assert (after["Body"].read(), pick(after, same)) == (LARGE, pick(before, same))
        assert (after["SSEKMSKeyId"], after["BucketKeyEnabled"]) == (second["arn"], True)


def test_a_move_never_uses_a_key_that_was_just_deleted(store, s3, bucket):
    admin, name, at = admin_cli(store), new_key(store)["key_name"], {"Bucket": bucket, "Key": "k"}
    s3.put_object(**at, Body=LARGE, ServerSideEncryption="aws:kms", SSEKMSKeyId=name)
    move(s3, at, new_key(store)["arn"])
    admin.call("kms", "delete", name, "--now", name)
    with refused(400, "KMS.NotFoundException"):
        move(s3, at, name)
    assert s3.get_object(**at)["Body"].read() == LARGE


def test_a_moved_object_takes_appends(store, s3, bucket):
    at = {"Bucket": bucket, "Key": "k"}
    s3.put_object(**at, Body=LARGE, **MANAGED)
    move(s3, at, new_key(store)["arn"])
    s3.put_object(**at, Body=b"more", WriteOffsetBytes=len(LARGE))
    assert s3.get_object(**at)["Body"].read() == LARGE + b"more"


def test_other_encryptions_locked_versions_and_foreign_keys_are_refused(store, s3, bucket):
    key, at = new_key(store)["arn"], {"Bucket": bucket, "Key": "k"}
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    with refused(404, "NoSuchKey"):
        move(s3, at, key)
    for kind in ("plain", "dual", "customer"):
        s3.put_object(**at, **ENCRYPTIONS[kind])
        with refused(400, "InvalidRequest"):
            move(s3, at, key)
    s3.put_object(**at, **MANAGED, ObjectLockLegalHoldStatus="ON")
    with refused(403, "AccessDenied"):
        move(s3, at, key)
    s3.put_object_legal_hold(**at, LegalHold={"Status": "OFF"})
    with refused(400, "KMS.NotFoundException"):
        move(s3, at, f"{key}-typo")
    of = ["--account", admin_cli(store).account().account_id]
    foreign = admin_cli(store).call("kms", "share", new_key(store, *of)["key_name"], *of, "--with", "root")
    with refused(403, "AccessDenied"):
        move(s3, at, foreign["arn"])
    assert s3.head_object(**at)["ServerSideEncryption"] == "AES256"


def test_a_policy_chooses_the_keys_to_which_a_user_may_move(store, bucket_names):
    account, at = admin_cli(store).account(), {"Bucket": bucket_names(), "Key": "k"}
    good, other = (new_key(store, "--account", account.account_id) for _ in range(2))
    condition = {"StringEquals": {"s3:x-amz-server-side-encryption-aws-kms-key-id": good["arn"]}}
    allow = {"Effect": "Allow", "Action": "s3:UpdateObjectEncryption", "Resource": "*", "Condition": condition}
    deny = {"Effect": "Deny", "Action": "kms:Decrypt", "Resource": good["arn"]}
    account.policy({"Statement": [allow, deny]}, user := account.user())
    owner, s3 = account.client(store), user.client(store)
    owner.create_bucket(Bucket=at["Bucket"])
    owner.put_object(**at, **MANAGED)
    with refused(403, "AccessDenied"):
        move(s3, at, other["arn"])
    move(s3, at, good["key_name"])
    with refused(403, "AccessDenied"):  # the object's present key is denied
        move(s3, at, good["key_name"])


@pytest.mark.faults
def test_a_version_that_moves_before_it_is_replicated_still_arrives(own_server):
    s3, at = own_server.start().s3(), {"Bucket": "source", "Key": "k"}
    for bucket in ("source", "destination"):
        s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    set_rule(s3, "source", "destination")  # leaves out objects that are written with SSE-KMS
    own_server.admin.command("replication", "pause", "source")
    s3.put_object(**at, Body=LARGE, **MANAGED)
    move(s3, at, new_key(own_server)["arn"])
    assert "ReplicationStatus" in s3.head_object(**at)
    own_server.admin.command("replication", "resume", "source")
    wait_for_object(s3, Bucket="destination", Key="k")
    assert s3.get_object(Bucket="destination", Key="k")["Body"].read() == LARGE
