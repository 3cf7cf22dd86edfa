"""ACLs of buckets and objects: the access that they give, and how they are set and shown."""

import json
from concurrent.futures import ThreadPoolExecutor

import boto3
import pytest
from botocore import UNSIGNED
from botocore.config import Config

from harness.accounts import new_account
from harness.bucket_policies import PUBLIC_BLOCK
from harness.errors import refused
from harness.raw_http import send
from harness.signing import plain

ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers"


@pytest.fixture(scope="module")
def other_account(request, store):
    """A second account, which does not own the bucket."""
    return new_account(store)


@pytest.fixture
def anonymous(store):
    """A client without credentials."""
    config = Config(signature_version=UNSIGNED, s3={"addressing_style": "path"}, retries={"total_max_attempts": 1})
    return boto3.session.Session(region_name=store.region).client(
        "s3", endpoint_url=store.endpoint, config=config
    )


def put(s3, bucket, key="object", **more):
    s3.put_object(Bucket=bucket, Key=key, Body=b"body", **more)


def read(client, bucket, key="object"):
    return client.get_object(Bucket=bucket, Key=key)["Body"].read()


def grants(answer):
    """Returns the (grantee, permission) pairs of an ACL, in the order shown."""
    named = lambda grantee: grantee.get("ID") or grantee.get("URI")  # noqa: E731
    return [(named(grant["Grantee"]), grant["Permission"]) for grant in answer["Grants"]]


def test_anyone_can_list_a_public_read_bucket_but_not_write_to_it(s3, bucket, anonymous):
    # READ on a bucket allows listing it. Reading an object needs READ in the object's own ACL.
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    put(s3, bucket)
    assert [entry["Key"] for entry in anonymous.list_objects_v2(Bucket=bucket)["Contents"]] == ["object"]
    with refused(403, "AccessDenied"):
        put(anonymous, bucket, "new")
    with refused(403, "AccessDenied"):
        anonymous.delete_object(Bucket=bucket, Key="object")
    assert read(s3, bucket) == b"body"


def test_a_private_object_in_a_public_bucket_stays_private(s3, bucket, anonymous):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    put(s3, bucket, ACL="private")
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)


def test_anyone_can_read_a_public_object_in_a_private_bucket(s3, bucket, anonymous):
    put(s3, bucket, ACL="public-read")
    assert read(anonymous, bucket) == b"body"
    with refused(403, "AccessDenied"):
        anonymous.list_objects_v2(Bucket=bucket)
    s3.put_object_acl(Bucket=bucket, Key="object", ACL="private")
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)


def test_anyone_can_write_to_a_public_read_write_bucket(s3, bucket, anonymous):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    put(anonymous, bucket)
    with refused(403, "AccessDenied"):
        anonymous.create_multipart_upload(Bucket=bucket, Key="object")


def test_an_anonymous_client_cannot_overwrite_a_private_object(s3, bucket, anonymous):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    put(s3, bucket, ACL="private")
    with refused(403, "AccessDenied"):
        anonymous.put_object(Bucket=bucket, Key="object", Body=b"other")
    assert read(s3, bucket) == b"body"


def test_an_account_needs_a_grant_to_read_or_change_an_acl(store, s3, bucket, other_account):
    put(s3, bucket)
    stranger = other_account.client(store)
    for call in (
        lambda: stranger.get_bucket_acl(Bucket=bucket),
        lambda: stranger.put_bucket_acl(Bucket=bucket, ACL="public-read"),
        lambda: stranger.get_object_acl(Bucket=bucket, Key="object"),
        lambda: stranger.put_object_acl(Bucket=bucket, Key="object", ACL="public-read"),
    ):
        with refused(403, "AccessDenied"):
            call()
    assert len(grants(s3.get_bucket_acl(Bucket=bucket))) == len(grants(s3.get_object_acl(Bucket=bucket, Key="object"))) == 1
    s3.put_object_acl(Bucket=bucket, Key="object", GrantReadACP=f'id="{other_account.canonical_id}"')
    assert grants(stranger.get_object_acl(Bucket=bucket, Key="object")) == [(other_account.canonical_id, "READ_ACP")]


def test_authenticated_read_lets_all_accounts_read_but_no_anonymous_client(store, s3, bucket, other_account, anonymous):
    put(s3, bucket)
    s3.put_object_acl(Bucket=bucket, Key="object", ACL="authenticated-read")
    assert read(other_account.client(store), bucket) == b"body"
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)


def test_a_missing_key_gives_403_to_callers_who_may_not_list(store, s3, bucket, other_account, anonymous):
    for client in (anonymous, other_account.client(store)):
        with refused(403, "AccessDenied"):
            read(client, bucket, "missing")
        with refused(403):
            client.head_object(Bucket=bucket, Key="missing")
    with refused(404, "NoSuchKey"):
        read(s3, bucket, "missing")


def test_a_missing_key_gives_404_to_callers_who_may_list(store, s3, bucket, other_account, anonymous):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    for reader in (anonymous, other_account.client(store)):
        with refused(404, "NoSuchKey"):
            read(reader, bucket, "missing")
    s3.put_public_access_block(
        Bucket=bucket, PublicAccessBlockConfiguration={**PUBLIC_BLOCK, "IgnorePublicAcls": True}
    )
    for reader in (anonymous, other_account.client(store)):
        with refused(403, "AccessDenied"):
            read(reader, bucket, "missing")


def test_grantees_are_named_by_id_by_mail_and_as_a_group(store, s3, bucket, other_account):
    owner = s3.get_bucket_acl(Bucket=bucket)["Owner"]
    policy = {
        "Owner": owner,
        "Grants": [
            {"Grantee": {"Type": "CanonicalUser", "ID": owner["ID"]}, "Permission": "FULL_CONTROL"},
            {"Grantee": {"Type": "AmazonCustomerByEmail", "EmailAddress": other_account.email}, "Permission": "READ"},
            {"Grantee": {"Type": "Group", "URI": ALL_USERS}, "Permission": "READ_ACP"},
        ],
    }
    s3.put_bucket_acl(Bucket=bucket, AccessControlPolicy=policy)
    wanted = [(ALL_USERS, "READ_ACP"), (owner["ID"], "FULL_CONTROL"), (other_account.canonical_id, "READ")]
    assert grants(s3.get_bucket_acl(Bucket=bucket)) == wanted
    other_account.client(store).list_objects_v2(Bucket=bucket)
    assert grants(other_account.client(store).get_bucket_acl(Bucket=bucket)) == wanted


@pytest.mark.parametrize(
    "headers, code",
    [
        ({"GrantRead": 'id="' + "0" * 64 + '"'}, "InvalidArgument"),
        ({"GrantRead": 'emailAddress="nobody@example.com"'}, "UnresolvableGrantByEmailAddress"),
        ({"GrantRead": 'uri="http://example.com/everybody"'}, "InvalidArgument"),
        ({"ACL": "private", "GrantRead": f'uri="{ALL_USERS}"'}, "InvalidRequest"),
        ({}, "MissingSecurityHeader"),
    ],
)
def test_a_bad_acl_changes_nothing(s3, bucket, headers, code):
    put(s3, bucket, ACL="public-read")
    before = grants(s3.get_object_acl(Bucket=bucket, Key="object"))
    with refused(400, code):
        s3.put_object_acl(Bucket=bucket, Key="object", **headers)
    with refused(400, code):
        s3.put_bucket_acl(Bucket=bucket, **headers)
    assert grants(s3.get_object_acl(Bucket=bucket, Key="object")) == before
    assert len(grants(s3.get_bucket_acl(Bucket=bucket))) == 1


def test_a_malformed_acl_document_gives_malformed_acl_error(store, s3, bucket):
    put(s3, bucket)
    owner = s3.get_bucket_acl(Bucket=bucket)["Owner"]["ID"]
    grant = f"<Grant><Grantee><ID>{owner}</ID></Grantee><Permission>EVERYTHING</Permission></Grant>"
    policy = f"<AccessControlPolicy><Owner><ID>{owner}</ID></Owner><AccessControlList>{grant}</AccessControlList>"
    for body, code in ((policy, "MalformedACLError"), (f"{policy}</AccessControlPolicy>", "MalformedACLError")):
        for path in (f"/{bucket}", f"/{bucket}/object"):
            request = plain("PUT", path, store.host, [("acl", None)], [], body.encode())
            answer = send(store.address, store.signer().sign(request))
            assert (answer.status, answer.error_code()) == (400, code), answer
    both = plain("PUT", f"/{bucket}", store.host, [("acl", None)], [("x-amz-acl", "private")], policy.encode())
    assert send(store.address, store.signer().sign(both)).error_code() == "UnexpectedContent"


def test_the_writer_owns_an_object_unless_ownership_controls_say_otherwise(store, s3, bucket, other_account):
    owner = s3.get_bucket_acl(Bucket=bucket)["Owner"]["ID"]
    s3.put_bucket_acl(Bucket=bucket, GrantWrite=f'id="{other_account.canonical_id}"', GrantFullControl=f'id="{owner}"')
    writer = other_account.client(store)
    put(writer, bucket)
    with refused(403, "AccessDenied"):
        read(s3, bucket)
    put(writer, bucket, ACL="bucket-owner-full-control")
    assert read(s3, bucket) == b"body"
    assert s3.get_object_acl(Bucket=bucket, Key="object")["Owner"]["ID"] == other_account.canonical_id
    rule = lambda name: {"Rules": [{"ObjectOwnership": name}]}  # noqa: E731
    s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls=rule("BucketOwnerPreferred"))
    put(writer, bucket, ACL="bucket-owner-full-control")
    assert s3.get_object_acl(Bucket=bucket, Key="object")["Owner"]["ID"] == owner
    with refused(400, "InvalidBucketAclWithObjectOwnership"):
        s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls=rule("BucketOwnerEnforced"))
    s3.put_bucket_acl(Bucket=bucket, ACL="private")
    s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls=rule("BucketOwnerEnforced"))
    with refused(400, "AccessControlListNotSupported"):
        put(s3, bucket, ACL="public-read")
    with refused(400, "AccessControlListNotSupported"):
        s3.put_object_acl(Bucket=bucket, Key="object", ACL="public-read")
    with refused(400, "AccessControlListNotSupported"):
        s3.put_bucket_acl(Bucket=bucket, ACL="private")
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    with refused(404, "OwnershipControlsNotFoundError"):
        s3.get_bucket_ownership_controls(Bucket=bucket)


def test_create_bucket_applies_the_requested_acl(s3, bucket_names, anonymous):
    name = bucket_names()
    with refused(400, "InvalidBucketAclWithObjectOwnership"):
        s3.create_bucket(Bucket=name, ACL="public-read", ObjectOwnership="BucketOwnerEnforced")
    s3.create_bucket(Bucket=name, ACL="public-read")
    assert anonymous.list_objects_v2(Bucket=name)["KeyCount"] == 0
    s3.delete_bucket(Bucket=name)


def test_a_public_access_block_refuses_or_ignores_public_acls(s3, bucket, anonymous):
    with refused(404, "NoSuchPublicAccessBlockConfiguration"):
        s3.get_public_access_block(Bucket=bucket)
    put(s3, bucket, ACL="public-read")
    block = {**PUBLIC_BLOCK, "BlockPublicAcls": True}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    assert s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"] == block
    for call in (
        lambda: put(s3, bucket, "new", ACL="public-read"),
        lambda: s3.put_object_acl(Bucket=bucket, Key="object", ACL="public-read"),
        lambda: s3.put_bucket_acl(Bucket=bucket, ACL="public-read"),
        lambda: s3.create_multipart_upload(Bucket=bucket, Key="new", ACL="authenticated-read"),
    ):
        with refused(403, "AccessDenied"):
            call()
    assert read(anonymous, bucket) == b"body"
    block = {**PUBLIC_BLOCK, "IgnorePublicAcls": True}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)
    s3.delete_public_access_block(Bucket=bucket)
    assert read(anonymous, bucket) == b"body"


def test_copies_and_uploads_have_the_acl_that_they_ask_for(s3, bucket, anonymous):
    put(s3, bucket)
    s3.copy_object(Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "object"}, ACL="public-read")
    upload = s3.create_multipart_upload(Bucket=bucket, Key="parts", ACL="public-read")["UploadId"]
    part = s3.upload_part(Bucket=bucket, Key="parts", UploadId=upload, PartNumber=1, Body=b"body")
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    s3.complete_multipart_upload(Bucket=bucket, Key="parts", UploadId=upload, MultipartUpload=parts)
    assert read(anonymous, bucket, "copy") == read(anonymous, bucket, "parts") == b"body"
    s3.copy_object(Bucket=bucket, Key="again", CopySource={"Bucket": bucket, "Key": "copy"})
    with refused(403, "AccessDenied"):
        read(anonymous, bucket, "again")


def test_each_version_has_an_acl_of_its_own(s3, bucket, anonymous):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(Bucket=bucket, Key="object", Body=b"old")["VersionId"]
    put(s3, bucket)
    s3.put_object_acl(Bucket=bucket, Key="object", VersionId=old, ACL="public-read")
    assert anonymous.get_object(Bucket=bucket, Key="object", VersionId=old)["Body"].read() == b"old"
    with refused(403, "AccessDenied"):
        read(anonymous, bucket)
    assert len(grants(s3.get_object_acl(Bucket=bucket, Key="object", VersionId=old))) == 2
    assert len(grants(s3.get_object_acl(Bucket=bucket, Key="object"))) == 1


def test_every_answer_shows_accounts_with_their_display_names(store, s3, bucket, other_account):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    client = other_account.client(store)
    client.put_object(Bucket=bucket, Key="theirs", Body=b"x", ACL="bucket-owner-full-control")
    upload = client.create_multipart_upload(Bucket=bucket, Key="begun")["UploadId"]
    own = s3.get_bucket_acl(Bucket=bucket)["Owner"]
    theirs = {"ID": other_account.canonical_id, "DisplayName": other_account.display_name}
    assert own["DisplayName"]
    assert s3.list_buckets()["Owner"] == own
    assert client.list_buckets()["Owner"] == theirs
    acl = s3.get_object_acl(Bucket=bucket, Key="theirs")
    assert acl["Owner"] == theirs
    assert [grant["Grantee"] for grant in acl["Grants"]] == [
        {"Type": "CanonicalUser", **theirs},
        {"Type": "CanonicalUser", **own},
    ]
    put(s3, bucket, "own")
    for listed in (s3.list_objects(Bucket=bucket), s3.list_objects_v2(Bucket=bucket, FetchOwner=True)):
        assert [entry["Owner"] for entry in listed["Contents"]] == [own, theirs]
    assert "Owner" not in s3.list_objects_v2(Bucket=bucket)["Contents"][0]
    assert [entry["Owner"] for entry in s3.list_object_versions(Bucket=bucket)["Versions"]] == [own, theirs]
    [begun] = s3.list_multipart_uploads(Bucket=bucket)["Uploads"]
    parts = client.list_parts(Bucket=bucket, Key="begun", UploadId=upload)
    for shown in (begun, parts):
        assert (shown["Owner"], shown["Initiator"]) == (theirs, theirs)


def test_groups_are_shown_before_accounts(s3, bucket):
    owner = s3.get_bucket_acl(Bucket=bucket)["Owner"]["ID"]
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    wanted = [(ALL_USERS, "READ"), (ALL_USERS, "WRITE"), (owner, "FULL_CONTROL")]
    assert grants(s3.get_bucket_acl(Bucket=bucket)) == wanted


def test_concurrent_changes_of_one_bucket_all_take_effect(store, s3, bucket):
    clients = [store.s3(gateway=gateway) for gateway in range(8)]

    def change(number):
        client = clients[number % len(clients)]
        if number % 2:
            client.put_bucket_acl(Bucket=bucket, ACL="public-read")
        else:
            client.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "number", "Value": str(number)}]})

    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(change, range(16)))
    assert len(grants(s3.get_bucket_acl(Bucket=bucket))) == 2
    assert int(s3.get_bucket_tagging(Bucket=bucket)["TagSet"][0]["Value"]) % 2 == 0


def test_creating_a_bucket_again_resets_its_acl(s3, bucket, anonymous):
    s3.put_object(Bucket=bucket, Key="object", Body=b"body")
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    s3.create_bucket(Bucket=bucket)
    assert len(grants(s3.get_bucket_acl(Bucket=bucket))) == 1
    with refused(403, "AccessDenied"):
        anonymous.list_objects_v2(Bucket=bucket)
    s3.create_bucket(Bucket=bucket, ACL="public-read")
    assert [entry["Key"] for entry in anonymous.list_objects_v2(Bucket=bucket)["Contents"]] == ["object"]


def test_creating_a_bucket_again_keeps_an_acl_that_the_caller_may_not_change(s3, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutBucketAcl", "Resource": f"arn:aws:s3:::{bucket}"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    s3.create_bucket(Bucket=bucket)
    with refused(403, "AccessDenied"):
        s3.create_bucket(Bucket=bucket, ACL="private")
    assert len(grants(s3.get_bucket_acl(Bucket=bucket))) == 2
