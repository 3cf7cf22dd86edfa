"""Tests the tools by which the other tests judge: a fault must take effect, and the comparison must reject."""

import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
from botocore.exceptions import BotoCoreError

from harness.bucket_comparison import contents_of, differences, listed_versions
from harness.errors import refused
from harness.fault_proxy import is_download, is_listing, is_write
from harness.foreign_stores import new_bucket
from harness.oss import resolving_oss
from harness.processes import run
from harness.tiers import fill_bucket, names_in


def test_the_proxy_spoils_answers_only_while_a_fault_lasts(minio, proxy):
    bucket, s3 = new_bucket(minio), proxy.s3(response_checksum_validation="when_required")
    fill_bucket(s3, bucket, {"a b": b"0000", "c": b""})

    def read():
        return s3.get_object(Bucket=bucket, Key="a b")["Body"].read()

    proxy.corrupt_body(times=1)
    assert (read(), read(), names_in(s3, bucket)) == (b"0010", b"0000", ["a b", "c"])
    assert [len(proxy.seen(kind)) for kind in (is_write, is_download, is_listing)] == [2, 2, 1]
    for fault in (proxy.cut_body, proxy.down):
        fault()
        with pytest.raises(BotoCoreError):
            read()
        proxy.heal()
    with proxy.revoke_key(), refused(403, "InvalidAccessKeyId"):
        read()
    with proxy.unsort_listings():
        assert names_in(s3, bucket) == ["c", "a b"]
    with proxy.endless_listings(), pytest.raises(BotoCoreError, match="same next token"):
        names_in(s3, bucket)
    with proxy.skew_clock(-3600):
        true, skewed = (listed_versions(store, bucket)["c"][0]["time"] for store in (minio, proxy))
        assert true - skewed == timedelta(hours=1)
    for hold, written, expected in ((proxy.hold_answer, b"1", b"0000"), (proxy.hold, b"2", b"2")):
        with ThreadPoolExecutor() as pool, hold() as held:
            reading = pool.submit(read)
            held.wait()
            fill_bucket(minio.s3(), bucket, {"a b": written})
        assert reading.result() == expected


def test_the_imitation_of_oss_wants_host_names_and_upper_case_etags(minio, imitated_oss, tmp_path):
    bucket = imitated_oss.new_bucket()
    etag = minio.s3().put_object(Bucket=bucket, Key="a", Body=b"a")["ETag"]
    script = f"""
import boto3, botocore.config
for style, etag in ("path", '{etag.upper()}'), ("virtual", '{etag}'), ("virtual", '{etag.upper()}'):
    config = botocore.config.Config(s3=dict(addressing_style=style))
    s3 = boto3.client("s3", endpoint_url="{imitated_oss.endpoint}", config=config)
    try:
        print(s3.get_object(Bucket="{bucket}", Key="a", IfMatch=etag)["ETag"])
    except s3.exceptions.ClientError as error:
        print(error.response["Error"]["Code"])
print(s3.list_objects(Bucket="{bucket}")["Contents"][0]["ETag"])
"""
    said = run([sys.executable, "-c", script], imitated_oss.environment(**resolving_oss(tmp_path))).stdout.decode()
    assert said.split() == ["SecondLevelDomainForbidden", "PreconditionFailed", etag.upper(), etag.upper()]


def test_the_comparison_names_each_fact_that_differs(tls_minio):
    s3, bucket = tls_minio.s3(), new_bucket(tls_minio, locked=True)
    facts = {
        "ContentType": "text/plain",
        "Metadata": {"a": "b"},
        "Tagging": "c=d",
        "StorageClass": "REDUCED_REDUNDANCY",
        "ServerSideEncryption": "AES256",
        "ObjectLockMode": "GOVERNANCE",
        "ObjectLockRetainUntilDate": datetime.now(UTC) + timedelta(days=1),
        "ObjectLockLegalHoldStatus": "ON",
    }
    s3.put_object(Bucket=bucket, Key="one/a", Body=b"1")
    one = contents_of(tls_minio, bucket, "one/")
    s3.put_object(Bucket=bucket, Key="other/a", Body=b"22", **facts)
    named = {line.split()[2] for line in differences(one, contents_of(tls_minio, bucket, "other/"))}
    assert named == {"id", "time", "etag", "size", "class", "body", "headers", "metadata", "tags", "retention", "hold"}
    assert differences(one, contents_of(tls_minio, bucket, "one/")) == []

    s3.delete_object(Bucket=bucket, Key="one/a")
    s3.put_object(Bucket=bucket, Key="one/a")
    longer = contents_of(tls_minio, bucket, "one/")
    assert [version["marker"] for version in longer["a"]] == [False, True, False]
    assert differences(one, longer) and differences({}, one) and differences(longer, {"a": longer["a"][::-1]})
