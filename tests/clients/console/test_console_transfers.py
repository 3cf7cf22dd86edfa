"""A copy, a move, an edit or a delete surprises nobody: who can read, which key and class, and how much it covers."""

import base64
import json

from oss2.models import BucketCreateConfig
from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS
from harness.console_http import Visitor
from harness.console_objects import enable_versioning, folder_view, object_view, store_many, transfer
from harness.console_selection import select, template_user
from harness.identity import allow, deny
from harness.oss_clients import oss_bucket
from harness.raw_http import send
from harness.signing import plain
from harness.tiers import fill_bucket, names_in


def stranger(store, bucket, key):
    return send(store.address, plain("GET", f"/{bucket}/{key}", "127.0.0.1")).status


def begin(console, verb, folder, bucket=None):
    console.click(verb)
    console.field("Folder").fill(folder)
    if bucket:
        console.field("Bucket").fill(bucket)
    console.click(verb)


def test_a_private_object_stays_private_in_a_bucket_with_a_public_acl(store, tenant, bucket_names, visit):
    s3, bucket, oss = tenant.s3, tenant.bucket, oss_bucket(store, tenant.bucket, tenant.account)
    s3.create_bucket(Bucket=(without_acls := bucket_names()), ObjectOwnership="BucketOwnerEnforced")
    enable_versioning(s3, bucket)
    oss.put_bucket_acl("public-read")
    oss.put_object("pay", b"secret", headers={"x-oss-object-acl": "private"})
    console = visit(store, folder_view(bucket), False)
    console.sign_in(template_user(console, tenant, "write"))
    select(console, "pay", "file")
    begin(console, "Move", "2026")
    console.click("Move anyway")
    console.sees("Moved 2 items")
    assert [stranger(store, bucket, key) for key in ("2026/pay", "2026/file")] == [403, 200]

    console = visit(store, folder_view(bucket, "2026/"), tenant.account)
    select(console, "pay")
    begin(console, "Copy", "", without_acls)
    console.sees("Copied 1 item")
    assert names_in(s3, without_acls) == ["pay"]
    console.open(folder_view(without_acls))
    expect(console.field("Select file")).to_have_count(0)
    select(console, "pay")
    begin(console, "Copy", "back", bucket)
    console.sees("is public, at least in part")


def test_the_console_asks_before_objects_enter_or_leave_a_public_folder(store, tenant, visit):
    s3, bucket, odd = tenant.s3, tenant.bucket, AWKWARD_TEXTS[0]
    fill_bucket(s3, bucket, {"press/a": b"a", "pay": b"secret"})
    arn = f"arn:aws:s3:::{bucket}"
    switch = {"Sid": "PublicReadByConsole", "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}
    tenant.set_bucket_policy(switch | {"Resource": [f"{arn}/press/*", f"{arn}/other/*"]})

    def opened():
        return json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"][0]["Resource"]

    console = visit(store, object_view(bucket, "pay"), tenant.account)
    transfer(console, "Rename", "press/pay")
    console.sees("“press/” is public. Everybody can read")
    console.submit("Cancel")
    console.sees("Nothing was changed")
    console.submit("Cancel")
    assert names_in(s3, bucket) == ["file", "pay", "press/a"]
    console.open(folder_view(bucket))
    select(console, "pay")
    begin(console, "Move", "press")
    console.click("Move anyway")
    console.sees("Moved 1 item")
    assert stranger(store, bucket, "press/pay") == 200

    for old, new, way, left in [
        ("press/", "media/", "Move the public access too", [f"{arn}/media/*", f"{arn}/other/*"]),
        ("media/", f"{odd}/", "End the public access", [f"{arn}/other/*"]),
    ]:
        console.open(folder_view(bucket, old))
        expect(console.page.get_by_role("navigation", name="Folders")).to_contain_text(old[:-1])
        console.click("Rename folder")
        console.field("New path").fill(new)
        console.click("Rename")
        console.sees("Its public addresses stop working")
        console.field(way).check()
        if new != "media/":
            console.examine("transfer-exposure")
        console.click("Rename anyway")
        expect(console.page.get_by_role("navigation", name="Folders")).to_contain_text(new[:-1])
        assert opened() == left


def test_a_move_takes_the_key_of_its_new_bucket_and_keeps_the_standard_class(store, tenant, bucket_names, visit):
    s3, other = tenant.s3, bucket_names()
    oss_bucket(store, other, tenant.account).create_bucket(input=BucketCreateConfig("IA"))
    for name in ("one", "two"):
        tenant.admin("kms", "create", name)
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "two"}}
    s3.put_bucket_encryption(Bucket=other, ServerSideEncryptionConfiguration={"Rules": [default]})
    s3.put_object(Bucket=other, Key="usual")
    usual = s3.head_object(Bucket=other, Key="usual")
    assert usual["StorageClass"] == "STANDARD_IA"
    s3.put_object(Bucket=tenant.bucket, Key="plan", ServerSideEncryption="aws:kms", SSEKMSKeyId="one")
    console = visit(store, folder_view(tenant.bucket), tenant.account)
    select(console, "plan")
    begin(console, "Move", "", other)
    console.sees("Moved 1 item")
    moved = s3.head_object(Bucket=other, Key="plan")
    assert (moved["SSEKMSKeyId"], moved.get("StorageClass")) == (usual["SSEKMSKeyId"], None)


def test_the_question_before_a_delete_names_and_counts_a_found_folder(store, s3, bucket, visit):
    files = [f"tmp{number}" for number in range(5)]
    store_many(s3, bucket, files + [f"tmpl/keep{number}" for number in range(30)])
    console = visit(store, folder_view(bucket, search="tmp"))
    select(console, *files, "tmpl/")
    console.click("Delete selected")
    console.sees("tmpl/ and everything in it")
    console.sees("This includes 1 folder and everything in it: 30 current objects.")


def test_metadata_is_edited_where_the_policy_demands_encryption(store, tenant):
    s3, bucket, owner = tenant.s3, tenant.bucket, Visitor(store.console_url).sign_in(tenant.account)
    context = base64.b64encode(b'{"a":"b"}').decode()
    s3.put_object(Bucket=bucket, Key="managed", ServerSideEncryption="AES256")
    s3.put_object(Bucket=bucket, Key="kms", ServerSideEncryption="aws:kms", SSEKMSEncryptionContext=context)
    unencrypted = {"Null": {"s3:x-amz-server-side-encryption": "true"}}
    tenant.set_bucket_policy(deny("s3:PutObject", tenant.objects, Principal="*", Condition=unencrypted))

    def edit(key):
        at = {"bucket": bucket, "key": key}
        asked = {"revision": owner.s3("HEAD", at).headers["x-cairn-revision"], "changes": {"cache-control": "no-cache"}}
        return owner.send("POST", "api/edit", json=at | asked).status

    assert [edit(key) for key in ("managed", "kms", "file")] == [200, 200, 403]
    for key, algorithm in [("managed", "AES256"), ("kms", "aws:kms")]:
        head = s3.head_object(Bucket=bucket, Key=key)
        assert (head["CacheControl"], head["ServerSideEncryption"]) == ("no-cache", algorithm)


def test_the_edit_says_that_the_parts_of_an_object_become_one(store, s3, bucket, visit):
    enable_versioning(s3, bucket)
    at = {"Bucket": bucket, "Key": "parts"}
    upload = at | {"UploadId": s3.create_multipart_upload(**at)["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    console = visit(store, object_view(bucket, "parts"))
    console.click("Edit metadata")
    console.sees("the object's parts become one")
    console.field("Cache control").fill("no-cache")
    console.submit("Save")
    assert "PartsCount" not in s3.head_object(**at, PartNumber=1)


def test_a_folder_is_copied_out_of_a_bucket_that_the_user_only_reads(store, tenant, bucket_names, visit):
    tenant.s3.create_bucket(Bucket=(inbox := bucket_names()))
    fill_bucket(tenant.s3, tenant.bucket, {"docs/a": b"a"})
    read = allow(["s3:ListBucket", "s3:GetObject"], [f"arn:aws:s3:::{tenant.bucket}", tenant.objects])
    ann = tenant.user("ann", read, allow("s3:PutObject", f"arn:aws:s3:::{inbox}/*"))
    console = visit(store, folder_view(tenant.bucket, "docs/"), ann)
    console.click("Copy folder")
    console.field("Bucket").fill(inbox)
    console.click("Copy")
    console.sees("Drop files here to upload them")
    assert names_in(tenant.s3, inbox) == ["docs/a"]
    expect(console.button("Go to key")).to_have_count(0)


def test_the_console_asks_before_a_new_key_escapes_a_deny_or_enters_a_public_pattern(store, tenant, visit):
    arn = f"arn:aws:s3:::{tenant.bucket}"
    fill_bucket(tenant.s3, tenant.bucket, {"private/pay": b"secret"})
    strangers = {"Principal": "*", "Condition": {"Null": {"s3:authType": "true"}}}
    whole, closed = (
        allow("s3:GetObject", f"{arn}/*", Principal="*"),
        deny("s3:GetObject", f"{arn}/private/*", **strangers),
    )
    for statements, new_key, warning in [
        ([whole, closed], "archive/pay", "A Deny of the policy may close"),
        ([allow("s3:GetObject", f"{arn}/*.jpg", Principal="*")], "private/pay.jpg", "cannot tell whether"),
    ]:
        tenant.set_bucket_policy(*statements)
        console = visit(store, object_view(tenant.bucket, "private/pay"), tenant.account)
        transfer(console, "Rename", new_key)
        console.sees(warning)
        console.submit("Cancel")
        console.sees("Nothing was changed")
        assert stranger(store, tenant.bucket, "private/pay") == 403
