"""An edit of headers and user metadata changes nothing else, or is refused."""

import base64
import json
import re
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from harness.accounts import new_account
from harness.console import AWKWARD_TEXTS
from harness.console_http import Visitor
from harness.console_objects import enable_versioning, fact, object_view, shown
from harness.identity import allow, code_of, deny, tags
from harness.oss_clients import oss_bucket

LATER = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
OF_EACH_ANSWER = ("date", "last-modified", "x-amz-request-id", "x-amz-id-2", "x-amz-version-id")


@pytest.fixture
def owner(store, tenant):
    return Visitor(store.console_url).sign_in(tenant.account)


def edit(visitor, bucket, key, changes, revision=None):
    at = {"bucket": bucket, "key": key}
    revision = revision or visitor.s3("HEAD", at).headers["x-cairn-revision"]
    return visitor.send("POST", "api/edit", json=at | {"revision": revision, "changes": changes})


def everything(s3, bucket, key):
    at = {"Bucket": bucket, "Key": key}
    found = s3.get_object(**at, ChecksumMode="ENABLED")
    headers = found["ResponseMetadata"]["HTTPHeaders"]
    return {name: value for name, value in headers.items() if name not in OF_EACH_ANSWER} | {
        "body": found["Body"].read(),
        "tags": s3.get_object_tagging(**at)["TagSet"],
        "grants": s3.get_object_acl(**at)["Grants"],
    }


def test_the_dialog_changes_what_was_typed_and_keeps_the_rest(store, tenant, bucket_names, owner, visit):
    s3, bucket = tenant.s3, bucket_names()
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    first = s3.put_object(
        Bucket=bucket,
        Key="a/../b ü",
        Body=b"text",
        ACL="authenticated-read",
        Tagging="team=a",
        StorageClass="STANDARD_IA",
        ServerSideEncryption="aws:kms",
        SSEKMSEncryptionContext=base64.b64encode(json.dumps({"a": "b"}).encode()).decode(),
        ChecksumAlgorithm="SHA256",
        ObjectLockMode="GOVERNANCE",
        ObjectLockRetainUntilDate=LATER,
        ObjectLockLegalHoldStatus="ON",
        CacheControl="no-cache",
        ContentLanguage="nb",
        WebsiteRedirectLocation="/old",
        Metadata={"gone": "1", "literal": "=?UTF-8?B?w7g=?=", "odd": AWKWARD_TEXTS[0]},
    )
    before = everything(s3, bucket, "a/../b ü")
    console = visit(store, object_view(bucket, "a/../b ü"), tenant.account)
    console.click("Edit metadata")
    console.sees("saving makes a new version")
    for label, value in {"Content disposition": "", "Cache control": "no-cache", "Redirect": "/old"}.items():
        expect(console.field(label)).to_have_value(value)
    console.field("Content type").fill("text/plain")
    console.field("Cache control").fill("")
    console.field("Redirect").fill("/new")
    console.click("Remove entry gone")
    console.click("Add entry")
    for name, value, words in [
        ("two words", "x", "no valid name"),
        ("ODD", "x", "Two entries"),
        ("my_place", shown(AWKWARD_TEXTS[4]), "control character"),
        ("my_place", "x" * 2_020, "MetadataTooLarge"),
    ]:
        console.field("Name").last.fill(name)
        console.field("Value").last.fill(value)
        console.click("Save")
        console.sees(words)
    console.field("Value").last.fill("Tromsø")
    console.examine("object-metadata")
    console.submit("Save")
    expect(fact(console, "my_place")).to_have_text("Tromsø")

    del before["cache-control"], before["x-amz-meta-gone"]
    assert everything(s3, bucket, "a/../b ü") == before | {
        "content-type": "text/plain",
        "x-amz-website-redirect-location": "/new",
        "x-amz-meta-my_place": "=?UTF-8?B?VHJvbXPDuA==?=",
    }
    assert before["x-amz-object-lock-legal-hold"] == "ON" and len(before["grants"]) == 2
    versions = s3.list_object_versions(Bucket=bucket)["Versions"]
    assert [one["VersionId"] for one in versions[1:]] == [first["VersionId"]]

    # The ETag stays, and the second may be the same.
    console.click("Edit metadata")
    console.field("Content language").fill("de")
    assert edit(owner, bucket, "a/../b ü", {"x-amz-website-redirect-location": None}).status == 200
    console.click("Save")
    console.sees("Somebody has changed")
    head = s3.head_object(Bucket=bucket, Key="a/../b ü")
    assert head["ContentLanguage"] == "nb" and "WebsiteRedirectLocation" not in head

    blind = tenant.user("ann", allow(["s3:*", "kms:*"]), deny("s3:GetObjectRetention"))
    refused = edit(Visitor(store.console_url).sign_in(blind), bucket, "a/../b ü", {"expires": "0"})
    assert refused.status == 400 and b"lock" in refused.data


@pytest.mark.parametrize("has_versions", [False, True])
def test_every_kind_of_object_stays_what_it_is(store, tenant, owner, has_versions):
    s3, bucket, oss = tenant.s3, tenant.bucket, oss_bucket(store, tenant.bucket, tenant.account)
    if has_versions:
        enable_versioning(s3, bucket)
    oss.append_object("growing", 0, b"one")
    oss.put_symlink("file", "link")
    oss.put_object("long", b"x", headers={"x-oss-meta-long": "x" * 4_000})
    raw = {"x-amz-meta-latin": "\xe9", "x-amz-meta-utf8": "é".encode().decode("latin-1")}
    assert owner.s3("PUT", {"bucket": bucket, "key": "/bytes"}, body=b"x", headers=raw).status == 200
    at = {"Bucket": bucket, "Key": "parts"}
    at["UploadId"] = s3.create_multipart_upload(**at, ChecksumAlgorithm="CRC64NVME")["UploadId"]
    part = s3.upload_part(**at, PartNumber=1, Body=b"part", ChecksumAlgorithm="CRC64NVME")
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
    for key in ("growing", "link", "long", "/bytes", "parts"):
        before = everything(s3, bucket, key)
        answer = edit(owner, bucket, key, {"cache-control": "no-store"})
        assert answer.status == 200, (key, answer.data)
        assert everything(s3, bucket, key) == before | {"cache-control": "no-store"}, key
    assert everything(s3, bucket, "/bytes")["x-amz-missing-meta"] == "1"
    assert oss.append_object("growing", 3, b"two").next_position == 6
    assert oss.get_symlink("link").target_key == "file"
    assert "CacheControl" not in s3.head_object(Bucket=bucket, Key="file")


def test_an_edit_needs_the_rights_of_a_write_and_takes_only_metadata(store, tenant, owner):
    s3, bucket = tenant.s3, tenant.bucket
    s3.put_object(Bucket=bucket, Key="file", Body=b"text", Tagging="team=a", Metadata={"x-amz-key-v2": "wrapped"})
    before = everything(s3, bucket, "file")
    for name, lacking in {"ann": "s3:PutObject", "bob": "s3:PutObjectTagging"}.items():
        user = Visitor(store.console_url).sign_in(tenant.user(name, allow("s3:*"), deny(lacking)))
        assert edit(user, bucket, "file", {"expires": "0"}).status == 403
    for name in ("x-amz-acl", "x-amz-copy-source", "x-amz-meta-x-amz-key-v2"):
        assert edit(owner, bucket, "file", {name: "public-read"}).status == 400
    assert everything(s3, bucket, "file") == before and before["tags"] == tags(team="a")
    assert "x-cairn-revision" not in s3.head_object(Bucket=bucket, Key="file")["ResponseMetadata"]["HTTPHeaders"]

    revision = owner.s3("HEAD", {"bucket": bucket, "key": "file"}).headers["x-cairn-revision"]
    s3.delete_object(Bucket=bucket, Key="file")
    assert edit(owner, bucket, "file", {"expires": "0"}, revision).status == 404
    assert code_of(s3.head_object, Bucket=bucket, Key="file") == "404"


def test_an_edit_takes_no_object_away_from_another_account(store, tenant, owner):
    at, other = {"Bucket": tenant.bucket, "Key": "theirs"}, new_account(store)
    ownership = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
    tenant.s3.put_bucket_ownership_controls(Bucket=tenant.bucket, OwnershipControls=ownership)
    tenant.set_bucket_policy(allow(["s3:PutObject", "s3:PutObjectAcl"], tenant.objects, Principal={"AWS": other.arn}))
    other.client(store).put_object(**at, ACL="bucket-owner-full-control")
    before = tenant.s3.get_object_acl(**at)["Owner"]
    assert b"Another account owns" in edit(owner, tenant.bucket, "theirs", {"expires": "0"}).data
    assert tenant.s3.get_object_acl(**at)["Owner"] == before


def test_the_dialog_warns_or_refuses_beforehand_and_a_reader_gets_no_button(store, tenant, visit):
    s3, bucket = tenant.s3, tenant.bucket
    enable_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="file", Body=b"second")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    console = visit(store, object_view(bucket, "file"), tenant.account)
    console.click("Edit metadata")
    console.sees("saving deletes it for good")
    console.submit("Save")
    assert len(s3.list_object_versions(Bucket=bucket)["Versions"]) == 2

    def as_if_huge(route):
        if route.request.method != "HEAD":
            return route.fallback()
        return route.fulfill(headers=route.fetch().headers | {"content-length": str(6 << 30)})

    console.page.route(re.compile("api/s3.*key=file$"), as_if_huge)
    console.page.reload()
    console.click("Edit metadata")
    console.sees("only up to 5 GiB")

    reader = visit(store, object_view(bucket, "file"), tenant.user("ann", allow(["s3:Get*", "s3:List*"])))
    expect(reader.button("Download version null")).to_be_visible()
    reader.page.wait_for_load_state("networkidle")
    offered = reader.page.get_by_role("main").get_by_role("button")
    expect(offered.filter(has_text=re.compile("Edit|Rename|Delete|Make current"))).to_have_count(0)
    expect(reader.button("Delete version null")).to_have_count(0)
