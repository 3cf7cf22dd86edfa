"""Accounts with their own namespace of bucket names.

A plain bucket name is looked up in the caller's namespace. `space:photos` names the bucket `photos` in the namespace
`space`. `:photos` names the one in the shared namespace. An account without a namespace of its own uses the shared
one."""

import pytest

from harness.accounts import Refused, admin_cli, new_account, random_name
from harness.errors import refused
from harness.forms import body_of, post
from harness.raw_http import Request, send
from harness.signing import plain


@pytest.fixture(scope="module")
def namespaced_account(store):
    """An account with its own namespace."""
    admin = admin_cli(store)
    name = random_name("space")
    account = admin.account(name, "--namespace", name)
    assert account.namespace == name
    return account


@pytest.fixture(scope="module")
def other_account(store):
    """An account in the shared namespace."""
    return new_account(store)


@pytest.fixture
def common_name(store, s3, namespaced_account, bucket_names):
    """A name that is shared by two buckets. One belongs to the root account and is in the shared namespace. The other
    belongs to `namespaced_account` and is in that account's own namespace."""
    name, mine = bucket_names(), namespaced_account.client(store)
    s3.create_bucket(Bucket=name)
    mine.create_bucket(Bucket=name)
    yield name
    for client in (s3, mine):
        for found in client.list_objects_v2(Bucket=name).get("Contents", []):
            client.delete_object(Bucket=name, Key=found["Key"])
        client.delete_bucket(Bucket=name)


def send_raw(store, keys, method, path, headers=(), body=b""):
    """Sends a signed request with a path that client libraries would refuse."""
    signer = store.signer(access_key=keys.access_key, secret_key=keys.secret_key)
    return send(store.address, signer.sign(plain(method, path, store.host, headers=headers, body=body)))


def test_a_name_may_be_taken_once_in_each_namespace(store, s3, namespaced_account, other_account, common_name):
    mine = namespaced_account.client(store)
    s3.put_object(Bucket=common_name, Key="object", Body=b"shared")
    mine.put_object(Bucket=common_name, Key="object", Body=b"own")
    assert s3.get_object(Bucket=common_name, Key="object")["Body"].read() == b"shared"
    assert mine.get_object(Bucket=common_name, Key="object")["Body"].read() == b"own"
    with refused(409, "BucketAlreadyExists"):
        other_account.client(store).create_bucket(Bucket=common_name)


def test_a_listing_shows_the_buckets_of_ones_own_namespace(store, s3, namespaced_account, common_name):
    listed = namespaced_account.client(store).list_buckets()["Buckets"]
    assert common_name in [bucket["Name"] for bucket in listed]
    s3.delete_bucket(Bucket=common_name)
    assert common_name not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    s3.create_bucket(Bucket=common_name)


def test_a_path_can_name_a_bucket_in_another_namespace(store, s3, namespaced_account, common_name):
    s3.put_object(Bucket=common_name, Key="object", Body=b"shared")
    namespaced_account.client(store).put_object(Bucket=common_name, Key="object", Body=b"own")
    root = store
    named = f"{namespaced_account.namespace}:{common_name}"
    assert send_raw(store, root, "GET", f"/{named}/object").status == 403, "the bucket exists, but root may not read it"
    assert send_raw(store, namespaced_account, "GET", f"/{named}/object").body == b"own"
    assert send_raw(store, namespaced_account, "GET", f"/{named.replace(':', '%3A')}/object").body == b"own"
    answer = send_raw(store, namespaced_account, "GET", f"/:{common_name}/object")
    assert answer.status == 403, "the bucket in the shared namespace is root's"
    assert send_raw(store, root, "GET", f"/:{common_name}/object").body == b"shared"
    assert send_raw(store, root, "GET", f"/nobodys:{common_name}/object").status == 404
    for bad in ("Upper", "a.b", "-a", "a:b"):
        answer = send_raw(store, root, "GET", f"/{bad}:{common_name}/object")
        assert (answer.status, b"InvalidBucketName" in answer.body) == (400, True), bad


def test_a_copy_source_can_name_a_bucket_in_another_namespace(store, s3, namespaced_account, common_name):
    mine = namespaced_account.client(store)
    s3.put_object(Bucket=common_name, Key="object", Body=b"shared")
    mine.put_object(Bucket=common_name, Key="object", Body=b"own")
    for source in (f"{common_name}/object", f"{namespaced_account.namespace}:{common_name}/object"):
        mine.copy_object(Bucket=common_name, Key="copy", CopySource=source)
        assert mine.get_object(Bucket=common_name, Key="copy")["Body"].read() == b"own"
    with refused(403, "AccessDenied"):
        mine.copy_object(Bucket=common_name, Key="copy", CopySource=f":{common_name}/object")
    s3.copy_object(Bucket=common_name, Key="copy", CopySource=f":{common_name}/object")
    assert s3.get_object(Bucket=common_name, Key="copy")["Body"].read() == b"shared"
    with refused(403, "AccessDenied"):
        source = f"{namespaced_account.namespace}:{common_name}/object"
        s3.copy_object(Bucket=common_name, Key="copy", CopySource=source)


def test_a_copy_between_equal_names_in_two_namespaces_is_not_onto_itself(store, s3, namespaced_account, common_name):
    mine, at = namespaced_account.client(store), {"Bucket": common_name, "Key": "object"}
    s3.put_object(**at, Body=b"shared", ACL="public-read")
    mine.copy_object(**at, CopySource=f":{common_name}/object")
    assert mine.get_object(**at)["Body"].read() == b"shared"
    for prefix in ("", f"{namespaced_account.namespace}:"):
        with refused(400, "InvalidRequest"):
            mine.copy_object(**at, CopySource=f"{prefix}{common_name}/object")


def test_only_the_owner_can_create_buckets_in_a_namespace(store, namespaced_account, other_account, bucket_names):
    name = bucket_names()
    assert send_raw(store, store, "PUT", f"/{namespaced_account.namespace}:{name}").status == 403
    assert send_raw(store, other_account, "PUT", f"/{namespaced_account.namespace}:{name}").status == 403
    assert send_raw(store, namespaced_account, "PUT", f"/{namespaced_account.namespace}:{name}").status == 200
    namespaced_account.client(store).delete_bucket(Bucket=name)


def test_names_of_namespaces_are_checked_and_belong_to_one_account(store, namespaced_account):
    admin = admin_cli(store)
    assert admin.call("account", "show", namespaced_account.account_id)["namespace"] == namespaced_account.namespace
    with pytest.raises(Refused, match="the namespace is taken"):
        admin.account(random_name("space"), "--namespace", namespaced_account.namespace)
    for bad in ("", "A", "a.b", "a:b", "-a", "a" * 64):
        with pytest.raises(Refused, match="is not a namespace"):
            admin.account(random_name("space"), f"--namespace={bad}")


PAGE = "http://page.example"
RULE = {"AllowedOrigins": [PAGE], "AllowedMethods": ["GET", "PUT", "POST"], "AllowedHeaders": ["*"]}


def test_cors_rules_come_from_the_bucket_in_the_namespace_of_the_access_key(store, s3, namespaced_account, common_name):
    mine = namespaced_account.client(store)
    mine.put_bucket_cors(Bucket=common_name, CORSConfiguration={"CORSRules": [RULE]})
    mine.put_object(Bucket=common_name, Key="object", Body=b"own")
    origin = ("Origin", PAGE)
    allowed = lambda answer: (answer.status, answer.header("access-control-allow-origin"))  # noqa: E731
    for keys, found in ((namespaced_account, (200, PAGE)), (None, (403, None))):
        named = {"access_key": keys.access_key, "secret_key": keys.secret_key} if keys else {}
        url = store.signer(**named).presign(plain("GET", f"/{common_name}/object", store.host))
        asked = Request("OPTIONS", url.path, url.query, [("Host", store.host), origin, ("Access-Control-Request-Method", "GET")])
        assert allowed(send(store.address, asked)) == found
    signer = store.signer(access_key=namespaced_account.access_key, secret_key=namespaced_account.secret_key)
    read = signer.sign(plain("GET", f"/{common_name}/object", store.host)).with_headers(origin)
    assert allowed(send(store.address, read)) == (200, PAGE)
    stale = store.signer(access_key=namespaced_account.access_key, secret_key="wrong")
    unproved = stale.sign(plain("GET", f"/{common_name}/object", store.host)).with_headers(origin)
    assert allowed(send(store.address, unproved)) == (403, PAGE)
    shared = store.signer().sign(plain("GET", f"/{common_name}", store.host)).with_headers(origin)
    assert allowed(send(store.address, shared)) == (200, None)


def test_a_form_is_stored_in_the_namespace_of_its_access_key(store, namespaced_account, common_name):
    mine = namespaced_account.client(store)
    mine.put_bucket_cors(Bucket=common_name, CORSConfiguration={"CORSRules": [RULE]})
    form = mine.generate_presigned_post(common_name, "posted")
    body = body_of(list(form["fields"].items()))
    answer = send(store.address, post(store, common_name, body, headers=[("Origin", PAGE)]))
    assert (answer.status, answer.header("access-control-allow-origin")) == (204, PAGE)
    mine.delete_object(Bucket=common_name, Key="posted")
