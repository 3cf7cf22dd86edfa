"""Both dialects get the same access decision."""

from collections import Counter

import oss2
import pytest
from botocore import UNSIGNED

from harness.accounts import new_account
from harness.identity import allow, deny, policy
from harness.oss_access import acs, ram, status_of
from harness.oss_clients import oss_bucket

# A setting of a new object as boto3 sends it, as oss2 sends it, and as a condition sees it.
SETTINGS = [
    ({"ACL": "public-read"}, {"x-oss-object-acl": "public-read"}, {"s3:x-amz-acl": "public-read"}),
    ({"ACL": "private"}, {"x-oss-object-acl": "private"}, {"oss:x-oss-object-acl": "private"}),
    ({"StorageClass": "STANDARD_IA"}, {"x-oss-storage-class": "IA"}, {"s3:x-amz-storage-class": "STANDARD_IA"}),
    ({"Tagging": "team=red"}, {"x-oss-tagging": "team=red"}, {"s3:RequestObjectTag/team": "red"}),
    (
        {"ServerSideEncryption": "aws:kms"},
        {"x-oss-server-side-encryption": "KMS"},
        {"s3:x-amz-server-side-encryption": "aws:kms"},
    ),
]
# Headers that an OSS signature leaves out. They would satisfy the conditions above.
UNSIGNED_HEADERS = {
    "x-amz-acl": "public-read",
    "x-amz-storage-class": "STANDARD_IA",
    "x-amz-tagging": "team=red",
    "x-amz-server-side-encryption": "aws:kms",
}
# This header has no effect. It makes an anonymous request an OSS request.
AS_OSS = {"x-oss-request-payer": "requester"}


def demand(s3, bucket, values):
    """Denies every write whose condition keys lack these values."""
    statement = deny("s3:PutObject", f"arn:aws:s3:::{bucket}/*", Principal="*", Condition={"StringNotEquals": values})
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))


@pytest.mark.parametrize("headers, values", [setting[1:] for setting in SETTINGS])
def test_conditions_see_the_meaning_of_oss_headers_and_no_unsigned_header(s3, oss, bucket, headers, values):
    demand(s3, bucket, values)
    assert status_of(oss.put_object, "key", b"text", headers=UNSIGNED_HEADERS) == 403
    oss.put_object("key", b"text", headers=headers)
    upload = oss.init_multipart_upload("parts", headers=headers).upload_id
    part = oss2.models.PartInfo(1, oss.upload_part("parts", upload, 1, b"text").etag)
    oss.complete_multipart_upload("parts", upload, [part])


def test_conditions_see_the_acl_that_ends_an_upload(s3, oss, bucket):
    demand(s3, bucket, {"s3:x-amz-acl": "private"})
    upload = oss.init_multipart_upload("key", headers={"x-oss-object-acl": "private"}).upload_id
    parts = [oss2.models.PartInfo(1, oss.upload_part("key", upload, 1, b"text").etag)]
    for word, status in [("public-read", 403), ("private", 200)]:
        assert status_of(oss.complete_multipart_upload, "key", upload, parts, {"x-oss-object-acl": word}) == status


def test_conditions_see_the_source_of_a_copy(s3, oss, bucket):
    for key in ("open/a b+ä", "closed"):
        oss.put_object(key, b"text")
    demand(s3, bucket, {"s3:x-amz-copy-source": f"{bucket}/open/a b+ä"})
    assert [status_of(oss.copy_object, bucket, key, "copy") for key in ("open/a b+ä", "closed")] == [200, 403]


def test_conditions_see_that_a_copy_onto_itself_replaces_metadata(s3, oss, bucket):
    oss.put_object("key", b"text")
    demand(s3, bucket, {"s3:x-amz-metadata-directive": "REPLACE"})
    assert [status_of(oss.copy_object, bucket, "key", "key", headers) for headers in ({}, {"x-oss-meta-a": "1"})] == [
        403,
        200,
    ]


def test_an_append_cannot_call_a_public_object_private(s3, oss, bucket):
    private = {"x-oss-object-acl": "private"}
    oss.put_bucket_acl("public-read")
    oss.append_object("public", 0, b"a")
    oss.append_object("private", 0, b"a", private)
    demand(s3, bucket, {"s3:x-amz-acl": "private"})
    assert [status_of(oss.append_object, key, 1, b"b", private) for key in ("public", "private")] == [403, 200]


def test_forbid_overwrite_counts_as_if_none_match_only_where_it_protects(s3, oss, bucket):
    def put(value):
        return status_of(oss.put_object, "key", b"text", headers={"x-oss-forbid-overwrite": value})

    demand(s3, bucket, {"s3:if-none-match": "*"})
    assert [put("false"), put("true"), put("true")] == [403, 200, 409]
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert put("true") == 403


def random_policy(random, bucket):
    is_ram = random.random() < 0.5
    if is_ram:
        values = [{"oss:x-oss-object-acl": "public-read"}, {"oss:RequestObjectTag/team": "red"}]
        values += [{"oss:Prefix": "a"}, {"oss:ExistingObjectTag/team": "red"}]
    else:
        values = [setting[2] for setting in SETTINGS] + [{"s3:prefix": "a"}, {"s3:x-amz-copy-source": f"{bucket}/a"}]
    statements = []
    for effect in [allow, *random.choices([allow, deny], k=2)]:
        actions = random.sample(["GetObject*", "PutObject", "PutObject*", "DeleteObject", "ListBucket"], 3)
        paths = [bucket, f"{bucket}/{random.choice(['*', '*', 'a*'])}"]
        resources = acs(*paths) if is_ram else [f"arn:aws:s3:::{path}" for path in paths]
        statement = effect([("oss:" if is_ram else "s3:") + action for action in actions], resources, Principal="*")
        if effect is deny or random.random() < 0.5:
            statement["Condition"] = {random.choice(["StringEquals", "StringNotEquals"]): random.choice(values)}
        statements.append(statement)
    return (ram if is_ram else policy)(*statements)


def random_request(random, bucket, by_s3, by_oss, twins):
    """Sends one request in both dialects, and returns its description and both statuses. A change goes to a different
    one of the two equal objects `twins` in each dialect."""
    options, headers, _ = random.choice([*SETTINGS, ({}, {"x-oss-object-acl": "default"}, None)])
    headers, prefix = AS_OSS | UNSIGNED_HEADERS | headers, random.choice("ab")
    at, key = {"Bucket": bucket, "Key": twins[0]}, twins[1]
    copying = {"CopySource": f"{bucket}/{prefix}", "TaggingDirective": "REPLACE"}
    copy_headers = headers | {"x-oss-tagging-directive": "Replace"}
    requests = {
        "get": (lambda: by_s3.get_object(**at), lambda: by_oss.get_object(key, headers=AS_OSS)),
        "acl": (lambda: by_s3.get_object_acl(**at), lambda: by_oss.get_object_acl(key, headers=AS_OSS)),
        "list": (
            lambda: by_s3.list_objects(Bucket=bucket, Prefix=prefix),
            lambda: by_oss.list_objects(prefix, headers=AS_OSS),
        ),
        "delete": (lambda: by_s3.delete_object(**at), lambda: by_oss.delete_object(key, headers=AS_OSS)),
        "put": (lambda: by_s3.put_object(**at, Body=b"", **options), lambda: by_oss.put_object(key, b"", headers)),
        "begin": (
            lambda: by_s3.create_multipart_upload(**at, **options),
            lambda: by_oss.init_multipart_upload(key, headers),
        ),
        "copy": (
            lambda: by_s3.copy_object(**at, **copying, **options),
            lambda: by_oss.copy_object(bucket, prefix, key, copy_headers),
        ),
    }
    name = random.choice(list(requests))
    return (name, twins, options, prefix), [status_of(send) for send in requests[name]]


def test_random_requests_get_the_same_decision_in_both_dialects(store, tenant, seeded_random, full_form):
    random, bucket, seen = seeded_random, tenant.bucket, Counter()
    signers = {"owner": tenant.account, "user": tenant.user("ann"), "other": new_account(store)}
    callers = {name: (keys.client(store), oss_bucket(store, bucket, keys)) for name, keys in signers.items()}
    anonymous = oss2.Bucket(oss2.AnonymousAuth(), store.endpoint, bucket)
    callers["anonymous"] = (tenant.account.client(store, signature_version=UNSIGNED), anonymous)
    owner, words = callers["owner"][1], ["private", "public-read", "public-read-write"]
    for _ in range(100 if full_form else 12):
        owner.delete_bucket_policy()
        if random.random() < 0.7:
            owner.put_bucket_acl(random.choice(words))
        else:
            tenant.s3.put_bucket_acl(Bucket=bucket, ACL=random.choice(words))
        for name in "ab":
            headers = {"x-oss-object-acl": random.choice([*words, "default", "default"])}
            headers["x-oss-tagging"] = random.choice(["team=red", "team=blue"])
            for key in (name, f"{name}1", f"{name}2"):
                owner.put_object(key, b"text", headers)
        owner.put_bucket_policy(text := random_policy(random, bucket))
        for _ in range(25):
            who, name = random.choice(list(callers)), random.choice("ab")
            request, (in_s3, in_oss) = random_request(random, bucket, *callers[who], (f"{name}1", f"{name}2"))
            assert in_s3 == in_oss, (who, request, text)
            seen[in_s3] += 1
    assert min(seen[200], seen[403]) >= 20, seen
