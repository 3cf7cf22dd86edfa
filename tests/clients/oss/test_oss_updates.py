"""A copy onto itself changes only the attributes that it names."""

import pytest
from oss2.exceptions import AccessDenied

from harness.identity import Tenant, allow, deny, policy
from harness.oss_clients import oss_bucket, oss_refused

ACL, CLASS, SSE = "x-oss-object-acl", "x-oss-storage-class", "x-oss-server-side-encryption"


def settings_of(oss):
    shown = oss.head_object("key").headers
    return {ACL: oss.get_object_acl("key").acl, CLASS: shown[CLASS], SSE: shown.get(SSE)}


@pytest.mark.parametrize("acl, method", [("private", "AES256"), ("public-read", "KMS")])
def test_an_update_keeps_acl_class_and_encryption_unless_it_names_them(oss, acl, method):
    oss.put_bucket_acl("public-read")
    settings = {ACL: acl, CLASS: "IA", SSE: method}
    oss.put_object("key", b"text", headers=settings)
    for change in ({}, {CLASS: "Standard"}, {SSE: "AES256"}, {ACL: "default"}):
        oss.update_object_meta("key", {"Cache-Control": "no-cache"} | change)
        settings |= change
        assert (settings_of(oss), oss.get_object("key").read()) == (settings, b"text")


def test_an_update_keeps_the_settings_that_only_s3_can_name(oss, s3, bucket):
    at = {"Bucket": bucket, "Key": "key"}
    own = {"ServerSideEncryption": "aws:kms:dsse", "StorageClass": "ONEZONE_IA", "WebsiteRedirectLocation": "/a"}
    s3.put_object(**at, **own, Body=b"text", ACL="authenticated-read")
    grants = s3.get_object_acl(**at)["Grants"]
    oss.update_object_meta("key", {})
    assert own.items() <= s3.head_object(**at).items() and s3.get_object_acl(**at)["Grants"] == grants


@pytest.mark.parametrize(
    "action, name, kept, seen, other",
    [
        ("s3:PutObject", ACL, "public-read", {"s3:x-amz-acl": "public-read"}, "private"),
        ("s3:PutObjectAcl", ACL, "public-read", {"s3:x-amz-acl": "public-read"}, "private"),
        ("s3:PutObject", CLASS, "IA", {"s3:x-amz-storage-class": "STANDARD_IA"}, "Standard"),
        ("s3:PutObject", SSE, "AES256", {"s3:x-amz-server-side-encryption": "AES256"}, "KMS"),
    ],
)
def test_conditions_see_the_kept_settings(oss, s3, bucket, action, name, kept, seen, other):
    oss.put_object("key", b"text", headers={name: kept})
    statement = deny(action, f"arn:aws:s3:::{bucket}/*", Principal="*", Condition={"StringEquals": seen})
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    with oss_refused(403, "AccessDenied"):
        oss.update_object_meta("key", {})
    oss.update_object_meta("key", {name: other})
    assert settings_of(oss)[name] == other


def test_an_update_without_a_directive_sets_the_headers_that_it_names(oss, bucket):
    headers = {"Content-Type": "text/csv", "x-oss-meta-a": "1"}
    oss.put_object("key", b"text", headers=headers)
    for change in ({"Cache-Control": "no-cache"}, {"Content-Type": "text/html"}):
        oss.copy_object(bucket, "key", "key", {"Content-Type": "application/octet-stream"} | change)
        headers |= change
        shown = oss.head_object("key").headers
        assert {name: shown.get(name) for name in headers} == headers


def test_an_update_takes_the_headers_of_an_answer(oss):
    oss.append_object("key", 0, b"text", headers={"x-oss-meta-a": "1", "x-oss-tagging": "t=1"})
    headers = oss.head_object("key").headers
    headers["Cache-Control"] = "no-cache"
    oss.update_object_meta("key", headers)
    read = oss.get_object("key")
    assert (read.read(), read.headers["x-oss-meta-a"], read.headers["Cache-Control"]) == (b"text", "1", "no-cache")


@pytest.mark.parametrize(
    "before, after", [("public-read", "default"), ("authenticated-read", "private"), ("private", "private")]
)
def test_a_rollback_does_not_revive_the_grants_of_the_old_version(oss, s3, bucket, before, after):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(Bucket=bucket, Key="key", Body=b"old", ACL=before)["VersionId"]
    oss.put_object("key", b"new", headers={ACL: "private"})
    oss.copy_object(bucket, "key", "key", params={"versionId": old})
    assert oss.get_object_acl("key").acl == after


def test_the_grants_of_the_last_owner_pass_to_the_account_that_updates(store, oss, s3, bucket):
    writer = Tenant(store).s3
    own, other = (client.list_buckets()["Owner"]["ID"] for client in (s3, writer))
    s3.put_bucket_acl(Bucket=bucket, GrantFullControl=f"id={own}", GrantWrite=f"id={other}")
    writer.put_object(Bucket=bucket, Key="key", Body=b"text", ACL="bucket-owner-read")
    oss.update_object_meta("key", {})
    assert {grant["Grantee"]["ID"] for grant in s3.get_object_acl(Bucket=bucket, Key="key")["Grants"]} == {own}
    assert oss.get_object_acl("key").acl == "private"


def test_the_owner_of_the_bucket_keeps_its_grant_when_a_partner_updates(store, oss, s3, bucket):
    partner = Tenant(store).account
    statement = allow("s3:*", f"arn:aws:s3:::{bucket}/*", Principal={"AWS": partner.account_id})
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    oss.put_object("key", b"text", headers={ACL: "private"})
    oss_bucket(store, bucket, partner).update_object_meta("key", {})
    assert (oss.get_object("key").read(), oss.get_object_acl("key").acl) == (b"text", "private")


@pytest.mark.parametrize("action", ["s3:*", "s3:PutObjectAcl"])
def test_a_partner_who_updates_an_open_object_gets_a_grant_only_as_its_owner(store, oss, s3, bucket, action):
    partner = Tenant(store).account
    statement = allow(action, f"arn:aws:s3:::{bucket}/*", Principal={"AWS": partner.account_id})
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    oss.put_object("key", b"text", headers={ACL: "public-read-write"})
    oss_bucket(store, bucket, partner).update_object_meta("key", {})
    shown = s3.get_object_acl(Bucket=bucket, Key="key")
    grantees = {grant["Grantee"].get("ID") for grant in shown["Grants"]}
    assert (partner.canonical_id in grantees) == (shown["Owner"]["ID"] == partner.canonical_id)
    assert oss.get_object_acl("key").acl == "public-read-write"


def test_an_unknown_encryption_is_refused_in_a_put_and_in_an_update(oss):
    oss.put_object("key", b"text")
    with oss_refused(400, "InvalidEncryptionAlgorithmError"):
        oss.put_object("key", b"other", headers={SSE: "DES"})
    with oss_refused(400, "InvalidEncryptionAlgorithmError"):
        oss.update_object_meta("key", {SSE: "DES"})
    assert oss.get_object("key").read() == b"text"


def test_the_refusal_of_a_kept_acl_names_its_cause(oss, s3, bucket):
    oss.put_object("key", b"text", headers={ACL: "public-read"})
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    with pytest.raises(AccessDenied, match="would keep an ACL"):
        oss.update_object_meta("key", {})
