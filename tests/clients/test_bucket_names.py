"""Wide bucket names, such as `My_Bucket`, through S3. Only an account's own namespace takes new ones."""

import pytest

from harness.accounts import admin_cli, random_name
from harness.errors import refused
from harness.identity import allow, policy
from harness.kept_data import FOLDER, restore
from harness.raw_http import send
from harness.signing import plain


@pytest.fixture(scope="module")
def owner(store):
    name = random_name("space")
    return admin_cli(store).account(name, "--namespace", name)


def answer_to(store, keys, method, path, headers=()):
    """Returns the status and the error code for a path that client libraries would refuse."""
    signer = store.signer(access_key=keys.access_key, secret_key=keys.secret_key)
    answer = send(store.address, signer.sign(plain(method, path, store.host, headers=headers)))
    return answer.status, answer.error_code() if answer.status >= 400 else None


@pytest.mark.parametrize("name", ["My_Bucket", "_", "a..b-", "192.168.5.4", pytest.param("N" * 255, id="longest")])
def test_a_wide_bucket_works_like_any_other(store, owner, name):
    s3 = owner.client(store)
    with refused(404, "NoSuchBucket"):
        s3.list_objects_v2(Bucket=name)
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="a", Body=b"text")
    s3.copy_object(Bucket=name, Key="b", CopySource=f"{name}/a")
    first = s3.list_objects_v2(Bucket=name, MaxKeys=1)
    second = s3.list_objects_v2(Bucket=name, ContinuationToken=first["NextContinuationToken"])
    assert [entry["Key"] for entry in first["Contents"] + second["Contents"]] == ["a", "b"]
    assert s3.get_object(Bucket=name, Key="b")["Body"].read() == b"text"
    assert name in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    admin_cli(store).call("quota", "set", "--bucket", f"{owner.namespace}:{name}", "--objects", "2")
    for key in "ab":
        s3.delete_object(Bucket=name, Key=key)
    s3.delete_bucket(Bucket=name)


def test_case_tells_buckets_apart_also_in_a_policy(store, owner):
    s3 = owner.client(store)
    for name in ("Photos", "photos"):
        s3.create_bucket(Bucket=name)
        s3.put_object(Bucket=name, Key="a", Body=name.encode())
    public = policy(allow("s3:GetObject", f"arn:aws:s3::{owner.namespace}:Photos/*", Principal="*"))
    s3.put_bucket_policy(Bucket="Photos", Policy=public)
    with refused(400, "MalformedPolicy"):
        s3.put_bucket_policy(Bucket="photos", Policy=public)
    assert send(store.address, plain("GET", f"/{owner.namespace}:Photos/a", store.host)).body == b"Photos"
    assert send(store.address, plain("GET", f"/{owner.namespace}:photos/a", store.host)).status == 403


def test_a_namespace_refuses_names_outside_the_wide_rule(store, owner):
    for name in ("-a", ".a", "a%20b", "a%2A", "%C3%A9", "N" * 256):
        assert answer_to(store, owner, "PUT", f"/{name}") == (400, "InvalidBucketName"), name
    assert answer_to(store, owner, "PUT", "/cairn--Wide") == (403, "AccessDenied")


def test_the_shared_namespace_keeps_the_rules_of_aws(store, bucket):
    for method, path in (("PUT", "/No_Such"), ("GET", "/No_Such"), ("DELETE", "/No_Such"), ("PUT", "/No_Such/key")):
        assert answer_to(store, store, method, path) == (400, "InvalidBucketName"), (method, path)
    assert send(store.address, plain("PUT", "/No_Such", store.host)).error_code() == "InvalidBucketName"
    preflight = [("origin", "http://example.org"), ("access-control-request-method", "GET")]
    assert send(store.address, plain("OPTIONS", "/No_Such", store.host, headers=preflight)).status == 400
    copy = [("x-amz-copy-source", "No_Such/key")]
    assert answer_to(store, store, "PUT", f"/{bucket}/copy", copy) == (400, "InvalidArgument")


@pytest.mark.slow
def test_wide_names_and_the_compartment_for_swift_wait_for_a_finished_upgrade(own_server):
    restore(own_server, FOLDER / "format-2")
    server = own_server.start()
    account = admin_cli(server).account("wide", "--namespace", "wide")
    with refused(501, "NotImplemented"):
        account.client(server).create_bucket(Bucket="My_Bucket")
    assert "finished upgrade" in server.admin.refusal("account", "set-compartment", "wide", "/a", "--swift")
