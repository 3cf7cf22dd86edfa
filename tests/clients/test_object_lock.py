"""Object lock: retention, legal holds and a bucket's default retention. Locked versions cannot be deleted."""

from datetime import timedelta

import pytest

from harness import object_lock
from harness.checksums import md5_base64
from harness.errors import refused
from harness.object_lock import in_days

bucket_with_lock = object_lock.bucket_with_lock


def put(s3, bucket, key="object", body=b"kept", **options):
    """Puts an object; returns its version id."""
    return s3.put_object(Bucket=bucket, Key=key, Body=body, **options)["VersionId"]


def configure_object_lock(s3, bucket, **default):
    """Enables object lock for a bucket, with a default retention if one is given."""
    configuration = {"ObjectLockEnabled": "Enabled"}
    if default:
        configuration["Rule"] = {"DefaultRetention": default}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=configuration)


def test_a_bucket_with_object_lock_keeps_versions(s3, bucket_with_lock):
    assert s3.get_bucket_versioning(Bucket=bucket_with_lock)["Status"] == "Enabled"
    found = s3.get_object_lock_configuration(Bucket=bucket_with_lock)["ObjectLockConfiguration"]
    assert found == {"ObjectLockEnabled": "Enabled"}
    with refused(409, "InvalidBucketState"):
        s3.put_bucket_versioning(Bucket=bucket_with_lock, VersioningConfiguration={"Status": "Suspended"})


def test_object_lock_can_be_enabled_later_on_a_versioned_bucket(s3, bucket):
    with refused(404, "ObjectLockConfigurationNotFoundError"):
        s3.get_object_lock_configuration(Bucket=bucket)
    with refused(409, "InvalidBucketState"):
        configure_object_lock(s3, bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    configure_object_lock(s3, bucket, Mode="GOVERNANCE", Days=1)
    found = s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"]
    assert found["Rule"]["DefaultRetention"] == {"Mode": "GOVERNANCE", "Days": 1}
    configure_object_lock(s3, bucket)
    assert "Rule" not in s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"]


BAD_DEFAULTS = {
    "days and years": ({"Mode": "GOVERNANCE", "Days": 1, "Years": 1}, "MalformedXML"),
    "no period": ({"Mode": "GOVERNANCE"}, "MalformedXML"),
    "unknown mode": ({"Mode": "FIRM", "Days": 1}, "MalformedXML"),
    "zero days": ({"Mode": "GOVERNANCE", "Days": 0}, "InvalidRetentionPeriod"),
    "negative years": ({"Mode": "COMPLIANCE", "Years": -1}, "InvalidRetentionPeriod"),
    "too long": ({"Mode": "COMPLIANCE", "Years": 101}, "InvalidArgument"),
}


@pytest.mark.parametrize(("default", "code"), BAD_DEFAULTS.values(), ids=BAD_DEFAULTS.keys())
def test_an_invalid_default_retention_is_refused(s3, bucket_with_lock, default, code):
    with refused(400, code):
        configure_object_lock(s3, bucket_with_lock, **default)
    assert "Rule" not in s3.get_object_lock_configuration(Bucket=bucket_with_lock)["ObjectLockConfiguration"]


def test_a_put_can_set_a_retention_and_a_legal_hold(s3, bucket_with_lock):
    until = in_days(2)
    put(
        s3,
        bucket_with_lock,
        ObjectLockMode="GOVERNANCE",
        ObjectLockRetainUntilDate=until,
        ObjectLockLegalHoldStatus="ON",
    )
    for read in (s3.head_object, s3.get_object):
        found = read(Bucket=bucket_with_lock, Key="object")
        shown = found["ObjectLockMode"], found["ObjectLockRetainUntilDate"], found["ObjectLockLegalHoldStatus"]
        assert shown == ("GOVERNANCE", until, "ON")
    retention = s3.get_object_retention(Bucket=bucket_with_lock, Key="object")["Retention"]
    assert retention == {"Mode": "GOVERNANCE", "RetainUntilDate": until}
    assert s3.get_object_legal_hold(Bucket=bucket_with_lock, Key="object")["LegalHold"] == {"Status": "ON"}


def test_uploads_and_copies_can_be_locked_but_copies_inherit_no_lock(s3, bucket_with_lock):
    until = in_days(1)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    upload = s3.create_multipart_upload(Bucket=bucket_with_lock, Key="upload", **lock)["UploadId"]
    part = s3.upload_part(Bucket=bucket_with_lock, Key="upload", UploadId=upload, PartNumber=1, Body=b"part")
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    s3.complete_multipart_upload(Bucket=bucket_with_lock, Key="upload", UploadId=upload, MultipartUpload=parts)
    assert s3.head_object(Bucket=bucket_with_lock, Key="upload")["ObjectLockRetainUntilDate"] == until
    source = {"Bucket": bucket_with_lock, "Key": "upload"}
    s3.copy_object(Bucket=bucket_with_lock, Key="copy", CopySource=source)
    assert "ObjectLockMode" not in s3.head_object(Bucket=bucket_with_lock, Key="copy")
    s3.copy_object(Bucket=bucket_with_lock, Key="locked copy", CopySource=source, **lock)
    assert s3.head_object(Bucket=bucket_with_lock, Key="locked copy")["ObjectLockMode"] == "GOVERNANCE"


def test_the_default_retention_applies_unless_the_request_sets_another(s3, bucket_with_lock):
    configure_object_lock(s3, bucket_with_lock, Mode="GOVERNANCE", Days=3)
    put(s3, bucket_with_lock)
    found = s3.head_object(Bucket=bucket_with_lock, Key="object")
    assert found["ObjectLockMode"] == "GOVERNANCE"
    assert abs(found["ObjectLockRetainUntilDate"] - in_days(3)) < timedelta(minutes=5)
    until = in_days(1)
    put(s3, bucket_with_lock, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    assert s3.head_object(Bucket=bucket_with_lock, Key="object")["ObjectLockRetainUntilDate"] == until


@pytest.mark.parametrize("lock", ["retention", "hold", "compliance"])
def test_a_locked_version_cannot_be_deleted_but_a_delete_marker_can_hide_it(s3, bucket_with_lock, lock):
    options = {
        "retention": {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": in_days(1)},
        "compliance": {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": in_days(1)},
        "hold": {"ObjectLockLegalHoldStatus": "ON"},
    }[lock]
    version = put(s3, bucket_with_lock, **options)
    with refused(403, "AccessDenied"):
        s3.delete_object(Bucket=bucket_with_lock, Key="object", VersionId=version)
    answer = s3.delete_objects(
        Bucket=bucket_with_lock, Delete={"Objects": [{"Key": "object", "VersionId": version}, {"Key": "other"}]}
    )
    assert [error["Code"] for error in answer["Errors"]] == ["AccessDenied"]
    assert s3.delete_object(Bucket=bucket_with_lock, Key="object")["DeleteMarker"]
    found = s3.get_object(Bucket=bucket_with_lock, Key="object", VersionId=version)
    assert found["Body"].read() == b"kept"
    if lock != "retention":
        with refused(403, "AccessDenied"):
            s3.delete_object(Bucket=bucket_with_lock, Key="object", VersionId=version, BypassGovernanceRetention=True)


def test_a_governance_retention_can_only_be_shortened_with_the_bypass_header(s3, bucket_with_lock):
    until = in_days(5)
    version = put(s3, bucket_with_lock, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    shorter = {"Mode": "GOVERNANCE", "RetainUntilDate": in_days(1)}
    with refused(403, "AccessDenied"):
        s3.put_object_retention(Bucket=bucket_with_lock, Key="object", Retention=shorter)
    longer = {"Mode": "GOVERNANCE", "RetainUntilDate": in_days(6)}
    s3.put_object_retention(Bucket=bucket_with_lock, Key="object", Retention=longer)
    s3.put_object_retention(Bucket=bucket_with_lock, Key="object", Retention=shorter, BypassGovernanceRetention=True)
    assert s3.get_object_retention(Bucket=bucket_with_lock, Key="object")["Retention"] == shorter
    s3.put_object_retention(Bucket=bucket_with_lock, Key="object", Retention={}, BypassGovernanceRetention=True)
    with refused(404, "NoSuchObjectLockConfiguration"):
        s3.get_object_retention(Bucket=bucket_with_lock, Key="object")
    s3.delete_object(Bucket=bucket_with_lock, Key="object", VersionId=version)
    version = put(s3, bucket_with_lock, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    doomed = {"Objects": [{"Key": "object", "VersionId": version}]}
    answer = s3.delete_objects(Bucket=bucket_with_lock, Delete=doomed, BypassGovernanceRetention=True)
    assert [entry["VersionId"] for entry in answer["Deleted"]] == [version]


def test_a_compliance_retention_can_be_extended_but_never_shortened(s3, bucket_with_lock):
    until = in_days(2)
    put(s3, bucket_with_lock, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    for retention in (
        {"Mode": "COMPLIANCE", "RetainUntilDate": in_days(1)},
        {"Mode": "GOVERNANCE", "RetainUntilDate": in_days(3)},
        {},
    ):
        with refused(403, "AccessDenied"):
            s3.put_object_retention(
                Bucket=bucket_with_lock, Key="object", Retention=retention, BypassGovernanceRetention=True
            )
    longer = {"Mode": "COMPLIANCE", "RetainUntilDate": in_days(3)}
    s3.put_object_retention(Bucket=bucket_with_lock, Key="object", Retention=longer)
    assert s3.get_object_retention(Bucket=bucket_with_lock, Key="object")["Retention"] == longer


def test_a_hold_is_set_and_lifted(s3, bucket_with_lock):
    version = put(s3, bucket_with_lock)
    with refused(404, "NoSuchObjectLockConfiguration"):
        s3.get_object_legal_hold(Bucket=bucket_with_lock, Key="object")
    for status in ("ON", "OFF"):
        s3.put_object_legal_hold(Bucket=bucket_with_lock, Key="object", LegalHold={"Status": status})
        assert s3.get_object_legal_hold(Bucket=bucket_with_lock, Key="object")["LegalHold"] == {"Status": status}
        assert s3.head_object(Bucket=bucket_with_lock, Key="object")["ObjectLockLegalHoldStatus"] == status
    s3.delete_object(Bucket=bucket_with_lock, Key="object", VersionId=version)


def test_locks_are_refused_in_a_bucket_without_object_lock(s3, bucket):
    s3.put_object(Bucket=bucket, Key="object", Body=b"1")
    until = in_days(1)
    for attempt in (
        lambda: s3.put_object_legal_hold(Bucket=bucket, Key="object", LegalHold={"Status": "ON"}),
        lambda: s3.put_object_retention(
            Bucket=bucket, Key="object", Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until}
        ),
        lambda: s3.get_object_retention(Bucket=bucket, Key="object"),
        lambda: s3.get_object_legal_hold(Bucket=bucket, Key="object"),
        lambda: s3.put_object(Bucket=bucket, Key="object", Body=b"2", ObjectLockLegalHoldStatus="ON"),
        lambda: s3.copy_object(
            Bucket=bucket, Key="c", CopySource=f"{bucket}/object", ObjectLockLegalHoldStatus="ON"
        ),
    ):
        with refused(400, "InvalidRequest"):
            attempt()
    assert s3.get_object(Bucket=bucket, Key="object")["Body"].read() == b"1"


def test_a_retention_date_in_the_past_is_refused(s3, bucket_with_lock):
    put(s3, bucket_with_lock)
    past = {"Mode": "GOVERNANCE", "RetainUntilDate": in_days(-1)}
    with refused(400, "InvalidArgument"):
        s3.put_object_retention(Bucket=bucket_with_lock, Key="object", Retention=past)
    with refused(400, "InvalidArgument"):
        put(s3, bucket_with_lock, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=in_days(-1))


def test_a_body_that_will_be_locked_needs_a_checksum(store, bucket_with_lock):
    s3 = store.s3(request_checksum_calculation="when_required")
    configure_object_lock(s3, bucket_with_lock, Mode="GOVERNANCE", Days=1)
    with refused(400, "InvalidRequest"):
        put(s3, bucket_with_lock)
    put(s3, bucket_with_lock, ContentMD5=md5_base64(b"kept"))


def test_the_boto3_resource_api_can_lock_objects(store, bucket_with_lock):
    summary = store.s3_resource().Object(bucket_with_lock, "object")
    version = summary.put(Body=b"kept", ObjectLockLegalHoldStatus="ON")["VersionId"]
    summary.reload()
    assert summary.object_lock_legal_hold_status == "ON"
    with refused(403, "AccessDenied"):
        store.s3_resource().ObjectVersion(bucket_with_lock, "object", version).delete()
