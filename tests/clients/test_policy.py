"""Policies of buckets and users: the examples of AWS's user guides, tried with two accounts and their users."""

import json

import boto3
import pytest
from botocore import UNSIGNED
from botocore.config import Config

from harness.accounts import new_account, random_name
from harness.bucket_policies import aws, set_policy, statement
from harness.checksums import checksum
from harness.errors import refused
from harness.raw_http import connect, read_response, send
from harness.signing import plain


@pytest.fixture(scope="module")
def other_account(request, store):
    """A second account, which does not own the bucket."""
    return new_account(store)


@pytest.fixture
def anonymous(store):
    """A client without credentials."""
    return unsigned(store, store.endpoint)


def unsigned(store, endpoint):
    config = Config(signature_version=UNSIGNED, s3={"addressing_style": "path"}, retries={"total_max_attempts": 1})
    return boto3.session.Session(region_name=store.region).client("s3", endpoint_url=endpoint, config=config)


def put(s3, bucket, key="object", **more):
    s3.put_object(Bucket=bucket, Key=key, Body=b"body", **more)


def read(client, bucket, key="object", **more):
    return client.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def test_a_policy_is_given_back_as_it_was_sent(s3, bucket):
    with refused(404, "NoSuchBucketPolicy"):
        s3.get_bucket_policy(Bucket=bucket)
    with refused(404, "NoSuchBucketPolicy"):
        s3.get_bucket_policy_status(Bucket=bucket)
    text = json.dumps({"Statement": [statement(bucket, "Allow", "*", "s3:GetObject")]}, indent=3)
    answer = s3.put_bucket_policy(Bucket=bucket, Policy=text)
    assert answer["ResponseMetadata"]["HTTPStatusCode"] == 204
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == text
    assert s3.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"] is True
    s3.delete_bucket_policy(Bucket=bucket)
    s3.delete_bucket_policy(Bucket=bucket)
    with refused(404, "NoSuchBucketPolicy"):
        s3.get_bucket_policy(Bucket=bucket)


@pytest.mark.parametrize(
    "document, words",
    [
        ("[]", "first byte must be '{'"),
        ('{"Statement": []}', "Statement is empty"),
        ('{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:Fly","Resource":"arn:aws:s3:::%s"}}', "action"),
        ('{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::b/*"}}', "resource"),
        ('{"Statement":{"Effect":"Allow","Principal":{"AWS":"999999999999"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::%s/*"}}', "principal"),
        ('{"Id":"a","Id":"b","Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::%s/*"}}', ""),
        ('{"Id":"' + "x" * 20_480 + '"}', "exceed"),
    ],
)  # fmt: skip
def test_a_malformed_policy_is_refused_with_its_reason(s3, bucket, document, words):
    with refused(400, "MalformedPolicy") as caught:
        s3.put_bucket_policy(Bucket=bucket, Policy=document.replace("%s", bucket))
    assert words.lower() in caught.value.response["Error"]["Message"].lower()
    with refused(404, "NoSuchBucketPolicy"):
        s3.get_bucket_policy(Bucket=bucket)


def test_a_public_policy_lets_anonymous_clients_read(s3, bucket, anonymous):
    put(s3, bucket)
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject"))
    assert read(anonymous, bucket) == b"body"
    with refused(403, "AccessDenied"):
        anonymous.list_objects_v2(Bucket=bucket)
    with refused(403, "AccessDenied"):
        read(anonymous, bucket, "missing")
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject"), statement(bucket, "Allow", "*", "s3:ListBucket", ""))
    with refused(404, "NoSuchKey"):
        read(anonymous, bucket, "missing")


def test_a_public_access_block_refuses_or_restricts_public_policies(store, s3, bucket, other_account, anonymous):
    put(s3, bucket)
    block = lambda name: {"PublicAccessBlockConfiguration": {name: True}}  # noqa: E731
    s3.put_public_access_block(Bucket=bucket, **block("BlockPublicPolicy"))
    with refused(403, "AccessDenied"):
        set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject"))
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:GetObject"))
    assert read(other_account.client(store), bucket) == b"body"
    s3.put_public_access_block(Bucket=bucket, **block("RestrictPublicBuckets"))
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject"))
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)
    s3.delete_public_access_block(Bucket=bucket)
    assert read(anonymous, bucket) == b"body"


def test_another_account_uploads_if_it_hands_over_full_control(store, s3, bucket, other_account):
    condition = {"StringEquals": {"s3:x-amz-acl": "bucket-owner-full-control"}}
    actions = ["s3:PutObject", "s3:PutObjectAcl"]
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), actions, Condition=condition))
    writer = other_account.client(store)
    with refused(403, "AccessDenied"):
        put(writer, bucket)
    put(writer, bucket, ACL="bucket-owner-full-control")
    assert read(s3, bucket) == b"body"


def test_a_policy_sees_the_address_of_the_connection_and_ignores_x_forwarded_for(s3, bucket, anonymous):
    put(s3, bucket)
    here = {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject", Condition=here))
    assert read(anonymous, bucket) == b"body"
    elsewhere = {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject", Condition=elsewhere))
    claim = lambda request, **_: request.headers.__setitem__("X-Forwarded-For", "192.0.2.1")  # noqa: E731
    anonymous.meta.events.register("before-send.s3", claim)
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)


def test_a_policy_can_depend_on_the_referer(s3, bucket, anonymous):
    put(s3, bucket)
    condition = {"StringLike": {"aws:Referer": "http://www.example.com/*"}}
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject", Condition=condition))
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)
    say = lambda request, **_: request.headers.__setitem__("Referer", "http://www.example.com/page")  # noqa: E731
    anonymous.meta.events.register("before-send.s3", say)
    assert read(anonymous, bucket) == b"body"


def test_plain_http_is_refused_where_tls_is_demanded(s3, bucket):
    put(s3, bucket)
    insecure = {"Bool": {"aws:SecureTransport": "false"}}
    set_policy(s3, bucket, statement(bucket, "Deny", "*", "s3:GetObject", Condition=insecure))
    with refused(403, "AccessDenied"):
        read(s3, bucket)


def test_a_deny_also_binds_the_owner_who_can_still_delete_the_policy(s3, bucket):
    put(s3, bucket)
    set_policy(s3, bucket, statement(bucket, "Deny", "*", "s3:*"), statement(bucket, "Deny", "*", "s3:*", ""))
    with refused(403, "AccessDenied"):
        read(s3, bucket)
    with refused(403, "AccessDenied"):
        s3.list_objects_v2(Bucket=bucket)
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"]
    s3.delete_bucket_policy(Bucket=bucket)
    assert read(s3, bucket) == b"body"


@pytest.mark.parametrize(
    ("key", "query", "headers"),
    [("s3:prefix", [("prefix", "a")], []), ("s3:RequestObjectTag/team", [], [("x-amz-tagging", "team=a")])],
)
def test_a_value_that_the_operation_ignores_satisfies_no_condition(store, s3, bucket, key, query, headers):
    put(s3, bucket)
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:*", Condition={"StringEquals": {key: "a"}}))
    assert send(store.address, plain("GET", f"/{bucket}/object", store.host, query, headers)).status == 403
    publish = plain("PUT", f"/{bucket}/object", store.host, [("acl", None)], [("x-amz-acl", "public-read"), *headers])
    assert send(store.address, publish).status == 403


def test_a_policy_can_limit_listings_to_a_prefix(store, s3, bucket, other_account):
    for key in ("projects/a", "other/b"):
        put(s3, bucket, key)
    condition = {"StringEquals": {"s3:prefix": "projects/", "s3:delimiter": "/"}, "NumericLessThanEquals": {"s3:max-keys": 10}}
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:ListBucket", "", Condition=condition))
    reader = other_account.client(store)
    answer = reader.list_objects_v2(Bucket=bucket, Prefix="projects/", Delimiter="/", MaxKeys=10)
    assert [entry["Key"] for entry in answer["Contents"]] == ["projects/a"]
    for wrong in ({}, {"Prefix": "other/", "Delimiter": "/", "MaxKeys": 10}, {"Prefix": "projects/", "Delimiter": "/", "MaxKeys": 11}):
        with refused(403, "AccessDenied"):
            reader.list_objects_v2(Bucket=bucket, **wrong)


def test_reading_a_version_by_its_id_needs_get_object_version_permission(store, s3, bucket, other_account):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="object", Body=b"body")["VersionId"]
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:GetObject"))
    reader = other_account.client(store)
    assert read(reader, bucket) == b"body"
    with refused(403, "AccessDenied"):
        read(reader, bucket, VersionId=version)
    only = {"StringEquals": {"s3:VersionId": version}}
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:GetObjectVersion", Condition=only))
    assert read(reader, bucket, VersionId=version) == b"body"
    second = s3.put_object(Bucket=bucket, Key="object", Body=b"next")["VersionId"]
    with refused(403, "AccessDenied"):
        read(reader, bucket, VersionId=second)


def test_policies_decide_which_objects_may_be_copied(store, s3, bucket, other_account, bucket_names):
    put(s3, bucket, "public/a b")
    put(s3, bucket, "private/a")
    reader, own = other_account.client(store), bucket_names()
    reader.create_bucket(Bucket=own)
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:GetObject", "/public/*"))
    copy = lambda key: reader.copy_object(Bucket=own, Key="c", CopySource={"Bucket": bucket, "Key": key})  # noqa: E731
    copy("public/a b")
    with refused(403, "AccessDenied"):
        copy("private/a")
    # Now the destination's policy allows only sources below `public/`. The rule must also work if the header is
    # percent-encoded or has a leading slash.
    tied = {"StringNotLike": {"s3:x-amz-copy-source": f"{bucket}/public/*"}}
    set_policy(reader, own, statement(own, "Deny", "*", "s3:PutObject", Condition=tied))
    copy("public/a b")
    with refused(403, "AccessDenied"):
        reader.copy_object(Bucket=own, Key="d", CopySource=f"/{own}/c")
    reader.delete_bucket_policy(Bucket=own)
    reader.delete_object(Bucket=own, Key="c")
    reader.delete_bucket(Bucket=own)


def test_a_policy_can_depend_on_tags_of_the_object_or_of_the_request(store, s3, bucket, other_account):
    s3.put_object(Bucket=bucket, Key="open", Body=b"body", Tagging="state=open")
    s3.put_object(Bucket=bucket, Key="closed", Body=b"body", Tagging="state=closed")
    tagged = {"StringEquals": {"s3:ExistingObjectTag/state": "open"}}
    asked = {"StringEquals": {"s3:RequestObjectTag/state": "draft"}}
    set_policy(
        s3,
        bucket,
        statement(bucket, "Allow", aws(other_account), "s3:GetObject", Condition=tagged),
        statement(bucket, "Allow", aws(other_account), ["s3:PutObject", "s3:PutObjectTagging"], Condition=asked),
    )
    client = other_account.client(store)
    assert read(client, bucket, "open") == b"body"
    with refused(403, "AccessDenied"):
        read(client, bucket, "closed")
    client.put_object(Bucket=bucket, Key="new", Body=b"body", Tagging="state=draft")
    for tagging in ("", "state=final"):
        with refused(403, "AccessDenied"):
            client.put_object(Bucket=bucket, Key="new", Body=b"other", Tagging=tagging)


@pytest.mark.parametrize("action", ["s3:PutObject", "s3:PutObjectTagging"])
def test_conditions_see_the_tags_that_a_copy_takes_from_its_source(s3, bucket, action):
    for state in ("draft", "final"):
        put(s3, bucket, state, Tagging=f"state={state}")
    final = {"StringEquals": {"s3:RequestObjectTag/state": "final"}}
    set_policy(s3, bucket, statement(bucket, "Deny", "*", action, Condition=final))
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/draft")
    with refused(403, "AccessDenied"):
        s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/final")


@pytest.mark.parametrize(
    "required, sent, other",
    [
        ({"s3:x-amz-acl": "private"}, {"ACL": "private"}, {"ACL": "public-read"}),
        ({"s3:RequestObjectTag/state": "draft"}, {"Tagging": "state=draft"}, {"Tagging": "state=final"}),
        ({"s3:RequestObjectTag/state": "draft"}, {"Tagging": "state=draft"}, {}),
    ],
    ids=["acl", "other tags", "no tags"],
)
def test_an_append_is_denied_if_the_stored_tags_or_acl_violate_the_policy(s3, bucket, required, sent, other):
    put(s3, bucket, "other", **other)
    put(s3, bucket, "other", WriteOffsetBytes=4, **sent)
    set_policy(s3, bucket, statement(bucket, "Deny", "*", "s3:PutObject", Condition={"StringNotEquals": required}))
    for offset in (0, 4):
        put(s3, bucket, WriteOffsetBytes=offset, **sent)
    with refused(403, "AccessDenied"):
        put(s3, bucket, "other", WriteOffsetBytes=8, **sent)


@pytest.mark.parametrize(("tags", "status", "body"), [("state=final", 403, b"body"), ("state=draft", 200, b"body!")])
@pytest.mark.parametrize("key", ["s3:ExistingObjectTag/state", "s3:RequestObjectTag/state"])
def test_an_append_is_decided_again_if_its_object_is_replaced(store, s3, bucket, key, tags, status, body):
    put(s3, bucket)
    final = {"StringEquals": {key: "final", "aws:UserAgent": "appender"}}
    set_policy(s3, bucket, statement(bucket, "Deny", "*", "s3:PutObject", Condition=final))
    headers = [("x-amz-write-offset-bytes", "4"), ("Expect", "100-continue"), ("User-Agent", "appender")]
    append = store.signer().sign(plain("PUT", f"/{bucket}/object", store.host, headers=headers, body=b"!"))
    # Replace the object after the gateway has authorised the append, but before the append's body is sent.
    with connect(store.address) as connection:
        connection.sendall(append.head_bytes())
        assert connection.recv(100).startswith(b"HTTP/1.1 100"), "the append to the first object is allowed"
        put(s3, bucket, Tagging=tags)
        connection.sendall(append.body)
        assert read_response(connection, "PUT").status == status
    assert read(s3, bucket) == body


ALL_USERS = "uri=http://acs.amazonaws.com/groups/global/AllUsers"


@pytest.mark.parametrize(
    ("stored", "action", "condition"),
    [
        ({"Tagging": "state=final"}, "s3:PutObject", {"s3:RequestObjectTag/state": "final"}),
        ({"Tagging": "state=final"}, "s3:PutObjectTagging", {"s3:RequestObjectTag/state": "final"}),
        ({"ACL": "public-read"}, "s3:PutObject", {"s3:x-amz-acl": "public-read"}),
        ({"ACL": "public-read"}, "s3:PutObjectAcl", {"s3:x-amz-acl": "public-read"}),
        ({"GrantReadACP": ALL_USERS}, "s3:PutObject", {"s3:x-amz-grant-read-acp": ALL_USERS}),
        ({"StorageClass": "STANDARD_IA"}, "s3:PutObject", {"s3:x-amz-storage-class": "STANDARD_IA"}),
        ({"WebsiteRedirectLocation": "/x"}, "s3:PutObject", {"s3:x-amz-website-redirect-location": "/x"}),
        (
            {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32},
            "s3:PutObject",
            {"s3:x-amz-server-side-encryption-customer-algorithm": "AES256"},
        ),
    ],
)
def test_a_rename_is_denied_if_the_kept_tags_or_acl_violate_the_policy(store, s3, bucket, stored, action, condition):
    def rename(source, key):
        query, headers = [("renameObject", None)], [("x-amz-rename-source", source)]
        return send(store.address, store.signer().sign(plain("PUT", f"/{bucket}/{key}", store.host, query, headers)))

    set_policy(s3, bucket, statement(bucket, "Deny", "*", action, "/guarded/*", Condition={"StringEquals": condition}))
    put(s3, bucket, "marked", **stored)
    put(s3, bucket, "harmless", Tagging="state=draft")
    assert rename("marked", "guarded/object").status == 403
    assert rename("marked", "elsewhere").status == 200
    assert rename("harmless", "guarded/object").status == 200


def test_an_append_shows_the_checksum_of_the_object_only_to_readers(store, s3, bucket, other_account):
    put(s3, bucket, ChecksumAlgorithm="CRC32")
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:PutObject"))
    more = {"Bucket": bucket, "Key": "object", "Body": b"!"}
    assert "ChecksumCRC32" not in other_account.client(store).put_object(**more, WriteOffsetBytes=4)
    assert s3.put_object(**more, WriteOffsetBytes=5)["ChecksumCRC32"] == checksum("CRC32", b"body!!")


def test_completing_an_encrypted_upload_shows_its_checksum_only_to_readers(store, s3, bucket, other_account):
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:PutObject"))
    writer, secret = other_account.client(store), checksum("CRC32", b"1234")

    def uploaded():
        at = {"Bucket": bucket, "Key": "object"}
        options = {"ServerSideEncryption": "AES256", "ChecksumAlgorithm": "CRC32", "ChecksumType": "FULL_OBJECT"}
        at["UploadId"] = s3.create_multipart_upload(**at, **options)["UploadId"]
        part = s3.upload_part(**at, PartNumber=1, Body=b"1234")
        return {**at, "MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}}

    upload = uploaded()
    with pytest.raises(writer.exceptions.ClientError, match="BadDigest") as wrong:
        writer.complete_multipart_upload(**upload, ChecksumCRC32=checksum("CRC32", b"guess"))
    answers = [wrong.value.response] + [writer.complete_multipart_upload(**upload) for _ in range(2)]
    assert [secret in str(answer) for answer in answers] == [False, False, False]
    assert writer.complete_multipart_upload(**uploaded(), ChecksumCRC32=secret)["ChecksumCRC32"] == secret
    assert s3.complete_multipart_upload(**uploaded())["ChecksumCRC32"] == secret


def test_tag_conditions_apply_to_anonymous_requests(s3, bucket, anonymous):
    put(s3, bucket)
    final = {"Condition": {"StringEquals": {"s3:RequestObjectTag/state": "final"}}}
    tag = "s3:PutObjectTagging"
    set_policy(s3, bucket, statement(bucket, "Allow", "*", tag), statement(bucket, "Deny", "*", tag, **final))

    def give(state):
        tags = {"TagSet": [{"Key": "state", "Value": state}]}
        anonymous.put_object_tagging(Bucket=bucket, Key="object", Tagging=tags)

    give("draft")
    with refused(403, "AccessDenied"):
        give("final")


def test_a_policy_cannot_let_other_accounts_manage_it(store, s3, bucket, other_account):
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:*", ""))
    stranger = other_account.client(store)
    stranger.list_objects_v2(Bucket=bucket)
    for call in (
        lambda: stranger.get_bucket_policy(Bucket=bucket),
        lambda: stranger.delete_bucket_policy(Bucket=bucket),
        lambda: set_policy(stranger, bucket, statement(bucket, "Allow", "*", "s3:*")),
    ):
        with refused(405, "MethodNotAllowed"):
            call()


def test_a_user_may_do_only_what_a_bucket_policy_allows(store, s3, bucket, other_account, bucket_names):
    owner, own = other_account.client(store), bucket_names()
    owner.create_bucket(Bucket=own)
    user = other_account.user(random_name("reader"))
    client = user.client(store)
    put(owner, own)
    with refused(403, "AccessDenied"):
        read(client, own)
    with refused(403, "AccessDenied"):
        client.list_buckets()
    set_policy(owner, own, statement(own, "Allow", {"AWS": user.arn}, "s3:GetObject"))
    assert read(client, own) == b"body"
    with refused(403, "AccessDenied"):
        put(client, own)
    home = {"StringLike": {"aws:username": user.name}}
    set_policy(owner, own, statement(own, "Allow", "*", "s3:PutObject", "/home/${aws:username}/*", Condition=home))
    put(client, own, f"home/{user.name}/file")
    with refused(403, "AccessDenied"):
        put(client, own, "home/somebody/file")
    owner.delete_bucket_policy(Bucket=own)
    owner.delete_object(Bucket=own, Key="object")
    owner.delete_object(Bucket=own, Key=f"home/{user.name}/file")
    owner.delete_bucket(Bucket=own)


def test_other_accounts_must_agree_to_pay_in_a_requester_pays_bucket(store, s3, bucket, other_account, anonymous):
    put(s3, bucket)
    set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject"))
    assert s3.get_bucket_request_payment(Bucket=bucket)["Payer"] == "BucketOwner"
    s3.put_bucket_request_payment(Bucket=bucket, RequestPaymentConfiguration={"Payer": "Requester"})
    assert s3.get_bucket_request_payment(Bucket=bucket)["Payer"] == "Requester"
    reader = other_account.client(store)
    with refused(403, "AccessDenied"):
        read(reader, bucket)
    assert reader.get_object(Bucket=bucket, Key="object", RequestPayer="requester")["RequestCharged"] == "requester"
    with refused(403, "AccessDenied"):
        anonymous.get_object(Bucket=bucket, Key="object", RequestPayer="requester")
    assert "RequestCharged" not in s3.get_object(Bucket=bucket, Key="object")


def test_the_expected_owner_is_the_owner_of_the_bucket_and_not_the_caller(store, s3, bucket, other_account):
    put(s3, bucket)
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:GetObject"))
    owner = root_account_id(store)
    reader = other_account.client(store)
    assert read(reader, bucket, ExpectedBucketOwner=owner) == b"body"
    with refused(403, "AccessDenied"):
        read(reader, bucket, ExpectedBucketOwner=other_account.account_id)


def root_account_id(store):
    """Returns the 12-digit id of the root account."""
    return store.client("sts").get_caller_identity()["Account"]


def test_a_changed_policy_applies_at_once_at_every_gateway(store, s3, bucket):
    put(s3, bucket)
    anonymous = unsigned(store, store.endpoints[-1])
    for _ in range(5):
        set_policy(s3, bucket, statement(bucket, "Allow", "*", "s3:GetObject"))
        assert read(anonymous, bucket) == b"body"
        s3.delete_bucket_policy(Bucket=bucket)
        with refused(403, "AccessDenied"):
            read(anonymous, bucket)


def test_a_user_may_do_what_its_own_policies_allow(store, other_account, bucket_names):
    owner, own = other_account.client(store), bucket_names()
    owner.create_bucket(Bucket=own)
    put(owner, own, "team/a")
    put(owner, own, "other/a")
    user = other_account.user(random_name("member"))
    allow = {
        "Version": "2012-10-17",
        "Statement": [
            statement(own, "Allow", None, "s3:GetObject", "/team/*"),
            {"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "*"},
        ],
    }
    other_account.policy(allow, user)
    client = user.client(store)
    assert read(client, own, "team/a") == b"body"
    assert client.list_buckets()["Buckets"]
    with refused(403, "AccessDenied"):
        read(client, own, "other/a")
    deny = statement(own, "Deny", {"AWS": user.arn}, "s3:GetObject")
    set_policy(owner, own, deny)
    with refused(403, "AccessDenied"):
        read(client, own, "team/a")
    owner.delete_bucket_policy(Bucket=own)
    for key in ("team/a", "other/a"):
        owner.delete_object(Bucket=own, Key=key)
    owner.delete_bucket(Bucket=own)


def test_a_missing_key_gets_404_only_if_the_caller_may_list_its_prefix(store, s3, bucket, other_account):
    allow_listing = lambda operator, prefix: statement(  # noqa: E731
        bucket, "Allow", aws(other_account), "s3:ListBucket", "", Condition={operator: {"s3:prefix": prefix}}
    )
    get = statement(bucket, "Allow", aws(other_account), "s3:GetObject")
    reader = other_account.client(store)
    set_policy(s3, bucket, get, allow_listing("StringLike", "public/*"))
    with refused(404, "NoSuchKey"):
        read(reader, bucket, "public/missing")
    with refused(403, "AccessDenied"):
        read(reader, bucket, "private/missing")
    set_policy(s3, bucket, get, allow_listing("StringNotLike", "private/*"))
    with refused(403, "AccessDenied"):
        read(reader, bucket, "private/missing")


def test_an_unknown_encryption_gets_400_only_if_the_policy_allows_the_request(store, s3, bucket, other_account):
    name = "s3:x-amz-server-side-encryption"
    set_policy(
        s3,
        bucket,
        statement(bucket, "Deny", aws(other_account), "s3:PutObject", Condition={"StringNotEquals": {name: "AES256"}}),
        statement(bucket, "Allow", aws(other_account), "s3:PutObject"),
    )
    for client, found in ((other_account.client(store), (403, "AccessDenied")), (s3, (400, "InvalidArgument"))):
        with refused(*found):
            put_with_encryption(client, bucket, "AES192")


def put_with_encryption(client, bucket, algorithm):
    """Puts an object with an encryption header that boto3 would refuse to send."""
    client.meta.events.register(
        "before-sign.s3.PutObject", lambda request, **_: request.headers.add_header("x-amz-server-side-encryption", algorithm)
    )
    client.put_object(Bucket=bucket, Key="object", Body=b"x")


def test_a_user_that_is_created_again_inherits_nothing(store, s3, bucket, other_account):
    put(s3, bucket)
    first = other_account.user()
    other_account.policy({"Statement": [statement(bucket, "Allow", None, "s3:GetObject")]}, first)
    set_policy(s3, bucket, statement(bucket, "Allow", aws(first), "s3:GetObject"))
    assert read(first.client(store), bucket) == b"body"
    other_account.admin.call("key", "delete", first.access_key)
    other_account.admin.call("user", "delete", first.name, "--account", other_account.account_id)
    second = other_account.user(first.name)
    other_account.policy({"Statement": [statement(bucket, "Allow", None, "s3:GetObject")]}, second)
    assert second.arn == first.arn
    with refused(403, "AccessDenied"):
        read(second.client(store), bucket)
    set_policy(s3, bucket, statement(bucket, "Allow", aws(second), "s3:GetObject"))
    assert read(second.client(store), bucket) == b"body"


def test_a_policy_can_limit_the_age_of_a_presigned_url(store, s3, bucket):
    put(s3, bucket)
    for age, status in [(0, 403), (600_000, 200)]:
        old = {"Condition": {"NumericGreaterThanEquals": {"s3:signatureAge": age}}}
        set_policy(s3, bucket, statement(bucket, "Deny", "*", "s3:GetObject", **old))
        presigned = store.signer().presign(plain("GET", f"/{bucket}/object", store.host))
        assert send(store.address, presigned).status == status
        assert read(s3, bucket) == b"body"


def test_a_policy_with_an_unknown_condition_key_is_refused(s3, bucket):
    never = {"Condition": {"StringEquals": {"s3:x-amz-server-side-encrypton": "AES256"}}}
    with refused(400, "MalformedPolicy"):
        set_policy(s3, bucket, statement(bucket, "Deny", "*", "s3:PutObject", **never))


def test_checksums_of_encrypted_parts_are_shown_only_to_callers_who_may_read(store, s3, bucket, other_account):
    at = {"Bucket": bucket, "Key": "key"}
    begun = s3.create_multipart_upload(**at, ChecksumAlgorithm="CRC32", ServerSideEncryption="AES256")
    at["UploadId"] = begun["UploadId"]
    s3.upload_part(**at, PartNumber=1, Body=b"1234", ChecksumAlgorithm="CRC32")
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other_account), "s3:ListMultipartUploadParts"))
    assert "ChecksumCRC32" in s3.list_parts(**at)["Parts"][0]
    assert "ChecksumCRC32" not in other_account.client(store).list_parts(**at)["Parts"][0]
