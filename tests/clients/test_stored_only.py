"""The bucket configurations that are stored and returned, but have no effect."""

import pytest

from harness.errors import refused

FILTER = {"And": {"Prefix": " <ä>&/", "Tags": [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": ""}]}}
DESTINATION = {"S3BucketDestination": {"Format": "CSV", "Bucket": "arn:aws:s3:::reports", "Prefix": "p"}}
KINDS = {
    "metrics": {},
    "analytics": {"StorageClassAnalysis": {"DataExport": {"OutputSchemaVersion": "V_1", "Destination": DESTINATION}}},
    "intelligent_tiering": {"Status": "Enabled", "Tierings": [{"Days": 90, "AccessTier": "ARCHIVE_ACCESS"}]},
}


@pytest.mark.parametrize("kind", KINDS)
def test_configurations_with_ids_are_stored_listed_and_deleted(s3, bucket, kind):
    field = kind.title().replace("_", "") + "Configuration"
    put, get, delete = (getattr(s3, f"{verb}_bucket_{kind}_configuration") for verb in ("put", "get", "delete"))
    listed = getattr(s3, f"list_bucket_{kind}_configurations")
    first, second = {"Id": "a", "Filter": FILTER, **KINDS[kind]}, {"Id": "b", **KINDS[kind]}
    for one in (second, {**second, "Id": "a"}, first):
        put(Bucket=bucket, Id=one["Id"], **{field: one})
    assert get(Bucket=bucket, Id="a")[field] == first
    assert listed(Bucket=bucket)[f"{field}List"] == [first, second]
    delete(Bucket=bucket, Id="a")
    assert listed(Bucket=bucket)[f"{field}List"] == [second]
    for call in (get, delete):
        with refused(404, "NoSuchConfiguration"):
            call(Bucket=bucket, Id="a")


def test_acceleration_is_stored_and_abac_can_only_be_off(s3, bucket):
    for status in ("Enabled", "Suspended"):
        s3.put_bucket_accelerate_configuration(Bucket=bucket, AccelerateConfiguration={"Status": status})
        assert s3.get_bucket_accelerate_configuration(Bucket=bucket)["Status"] == status
    s3.put_bucket_abac(Bucket=bucket, AbacStatus={"Status": "Disabled"})
    with refused(501, "NotImplemented"):
        s3.put_bucket_abac(Bucket=bucket, AbacStatus={"Status": "Enabled"})
    assert s3.get_bucket_abac(Bucket=bucket)["AbacStatus"] == {"Status": "Disabled"}
