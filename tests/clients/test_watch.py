"""Clients that watch a bucket: MinIO's `mc`, minio-py, and plain HTTP."""

import http.client
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from minio import Minio

from harness.identity import allow
from harness.lifecycle import keys_of
from harness.mc import Mc, needs_real_mc
from harness.processes import Daemon
from harness.waiting import wait_until
from harness.watches import next_event, watch


@contextmanager
def running_mc(store, directory, *words):
    daemon = Daemon([*Mc(store, directory).command, "--json", *words], directory / "mc.log")
    try:
        yield daemon
    finally:
        daemon.kill()


def test_a_watcher_gets_every_later_change_that_passes_its_filter(store, bucket):
    other = store.s3(gateway=1)
    other.put_object(Bucket=bucket, Key="a-before.jpg")
    with watch(store, bucket, query="&prefix=a&suffix=.jpg") as some, watch(store, bucket) as every:
        keys = ["b.jpg", "a.png", "a.jpg"]
        for key in keys:
            other.copy_object(Bucket=bucket, Key=key, CopySource=f"{bucket}/a-before.jpg")
        assert next_event(some) == ("s3:ObjectCreated:Copy", "a.jpg")
        assert [next_event(every)[1] for _ in keys] == keys


def test_minio_py_listens(store, s3, bucket):
    sdk = Minio(store.host, access_key=store.access_key, secret_key=store.secret_key, secure=False)
    with sdk.listen_bucket_notification(bucket) as events, ThreadPoolExecutor(1) as pool:
        first = pool.submit(next, events)
        wait_until(lambda: s3.put_object(Bucket=bucket, Key="k") and first.done(), "an event arrives")
        assert first.result()["Records"][0]["s3"]["object"]["key"] == "k"


@needs_real_mc
def test_mc_watch_sees_the_writes_of_every_gateway_and_the_reads_of_its_own(store, s3, bucket, tmp_path):
    other = store.s3(gateway=1)
    with running_mc(store, tmp_path, "watch", f"c/{bucket}") as mc:
        wait_until(lambda: other.put_object(Bucket=bucket, Key="a b") and f"{bucket}/a b" in mc.log(), "mc watches")
        s3.get_object(Bucket=bucket, Key="a b")
        other.delete_object(Bucket=bucket, Key="a b")
        wait_until(lambda: "ObjectAccessed:Get" in mc.log() and "ObjectRemoved:Delete" in mc.log(), "mc shows both")
        assert "error" not in mc.log()


@needs_real_mc
def test_mc_mirror_follows_a_bucket(store, s3, bucket, tmp_path):
    s3.put_object(Bucket=bucket, Key="from/old", Body=b"old")
    with running_mc(store, tmp_path, "mirror", "--watch", "--remove", f"c/{bucket}/from/", f"c/{bucket}/to/"):
        wait_until(lambda: "to/old" in keys_of(s3, bucket), "the first pass is done")
        new = {"Bucket": bucket, "Key": "from/ä b", "Body": b"new"}
        wait_until(lambda: s3.put_object(**new) and "to/ä b" in keys_of(s3, bucket), "the new object is copied")
        s3.delete_object(Bucket=bucket, Key="from/old")
        wait_until(lambda: "to/old" not in keys_of(s3, bucket), "the old object is removed")


@pytest.mark.slow
def test_a_watch_needs_its_right_and_ends_with_it(store, tenant):
    assert watch(store, tenant.bucket, tenant.user("reader", allow(["s3:List*", "s3:Get*"]))).status == 403
    with watch(store, tenant.bucket, tenant.user("watcher", allow("s3:ListenBucketNotification"))) as answer:
        tenant.iam.delete_user_policy(UserName="watcher", PolicyName="own")
        assert (answer.status, answer.read(20).strip(), answer.isclosed()) == (200, b"", True)


@pytest.mark.faults
def test_a_watcher_that_stops_reading_is_disconnected_and_a_stop_ends_the_others(own_server):
    own_server.disk_count = 1
    s3, count = own_server.start().s3(), 2_000
    s3.create_bucket(Bucket="busy")
    with watch(own_server, "busy") as stuck, watch(own_server, "busy") as reading, ThreadPoolExecutor(8) as pool:
        for number in range(count):
            pool.submit(s3.put_object, Bucket="busy", Key=f"{number}{'ä' * 500}", Metadata={"a": '"' * 2_000})
        assert len({next_event(reading) for _ in range(count)}) == count
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            stuck.read()
        assert own_server.stop() == 0
        assert reading.read().strip() == b""


def test_a_watch_without_a_bucket_is_not_implemented(store):
    assert watch(store, "").status == 501
