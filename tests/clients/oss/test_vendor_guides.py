"""Promises that Alibaba, Oracle (OCI) and JD make to the users of S3 tools."""

import base64
import hashlib
import socket

import oss2
from botocore.config import Config

from harness import forms
from harness.deployment import DOMAIN
from harness.errors import refused
from harness.oss_clients import oss_bucket
from harness.processes import run
from harness.raw_http import send
from harness.tiers import objects_in
from harness.webhook import Webhook


def test_a_prefix_that_rclone_copies_over_s3_has_the_same_listing_in_oss(store, s3, bucket, own_server, seeded_random):
    for key in [f"data/{number % 3}/file {number}" for number in range(42)] + ["other"]:
        s3.put_object(Bucket=bucket, Key=key, Body=seeded_random.randbytes(seeded_random.randrange(100_000)))
    target = own_server.start()
    remote = ":s3,provider=Other,env_auth,endpoint='{}':{}/data".format
    copy = ["rclone", "--config=/dev/null", "copy", remote(store.endpoint, bucket), remote(target.endpoint, "copied")]
    run(copy, store.environment())

    copied = oss_bucket(target, "copied")
    found = [(entry.key, entry.size, entry.etag) for entry in oss2.ObjectIterator(copied, max_keys=10)]
    source = s3.list_objects_v2(Bucket=bucket, Prefix="data/")["Contents"]
    assert len(found) == 42
    assert found == [(entry["Key"], entry["Size"], entry["ETag"].strip('"').upper()) for entry in source]


def test_both_styles_of_address_work_until_path_style_is_switched_off(own_server, monkeypatch):
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *more, **options: resolve("127.0.0.1", *more, **options))
    by_path, by_host = (
        own_server.client(
            "s3", f"http://{DOMAIN}:{own_server.port}", Config(s3={"addressing_style": style}, proxies={})
        )
        for style in ("path", "virtual")
    )
    own_server.start()
    by_host.create_bucket(Bucket="photos")
    by_path.put_object(Bucket="photos", Key="cat", Body=b"first")
    assert objects_in(by_host, "photos") == objects_in(by_path, "photos") == {"cat": b"first"}

    own_server.stop()
    own_server.extra += ["--path-style", "false"]
    own_server.start()
    with refused(400, "InvalidRequest"):
        by_path.put_object(Bucket="photos", Key="cat", Body=b"second")
    by_host.put_object(Bucket="photos", Key="dog", Body=b"third")
    assert objects_in(by_host, "photos") == {"cat": b"first", "dog": b"third"}


def test_a_copy_changes_the_customers_key_and_no_call_works_without_one(s3, bucket):
    old, new = ({"SSECustomerAlgorithm": "AES256", "SSECustomerKey": letter * 32} for letter in (b"a", b"b"))
    source, target = {"Bucket": bucket, "Key": "source"}, {"Bucket": bucket, "Key": "target"}
    s3.put_object(**source, **old, Body=b"secret")
    with refused(400, "InvalidRequest"):
        s3.copy_object(**target, **new, CopySource=source)
    s3.copy_object(**target, **new, CopySource=source, **{f"CopySource{name}": value for name, value in old.items()})
    for at, key in ((source, old), (target, new)):
        assert s3.get_object(**at, **key)["Body"].read() == b"secret"
        digest = base64.b64decode(s3.head_object(**at, **key)["SSECustomerKeyMD5"])
        assert digest == hashlib.md5(key["SSECustomerKey"]).digest()
        with refused(400, "InvalidRequest"):
            s3.get_object(**at)
        with refused(400):
            s3.head_object(**at)


def test_missing_names_a_form_and_a_webhook_are_answered_as_at_jd(own_server):
    own_server.extra += ["--outbound-allow", "127.0.0.1"]
    s3, missing = own_server.start().s3(), [{"Key": "a"}, {"Key": "b"}]
    with refused(404):
        s3.head_bucket(Bucket="photos")
    s3.create_bucket(Bucket="photos")
    assert s3.delete_objects(Bucket="photos", Delete={"Objects": missing})["Deleted"] == missing
    with Webhook() as hook:
        topics = [{"TopicArn": f"NS:{hook.url}", "Events": ["s3:ObjectCreated:*"]}]
        s3.put_bucket_notification_configuration(
            Bucket="photos", NotificationConfiguration={"TopicConfigurations": topics}
        )
        form = s3.generate_presigned_post("photos", "cat")
        assert (
            send(own_server.address, forms.post(own_server, "photos", forms.body_of(form["fields"].items()))).status
            == 204
        )
        assert hook.histories(1) == {"cat": ["ObjectCreated:Post"]}
