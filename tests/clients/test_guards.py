"""Every operation that creates or removes a version obeys every guard, as the guard stands when the version is
published. Each operation is prepared through the second gateway, then the guard is set through the first, and then the
operation is finished. Replicas have their tests in test_replica_defaults.py."""

import base64
import hashlib
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta

import pytest
from botocore.exceptions import ClientError

from harness import forms, object_lock, pictures
from harness.accounts import admin_cli, new_account, random_name
from harness.archives import END, EXTRACT, entry
from harness.bucket_policies import PUBLIC_BLOCK, aws, set_policy, statement
from harness.errors import refused
from harness.files import pattern
from harness.kept_data import FOLDER, restore
from harness.object_lock import in_days
from harness.oss_clients import oss_bucket
from harness.oss_signing import oss_signer
from harness.raw_http import connect, read_response, send
from harness.signing import now, plain
from harness.waiting import wait_until

bucket_with_lock = object_lock.bucket_with_lock

KEY = "guarded"
BODY = pattern(20_000, "guards")
PART = 5 * 1024 * 1024


@dataclass
class Scene:
    """A bucket, a client of the first gateway for the administrator, and one of the second gateway for the writer."""

    store: object
    bucket: str
    written: bytes = BODY

    def __post_init__(self):
        self.admin, self.writer = self.store.s3(), self.store.s3(gateway=1)
        self.at = {"Bucket": self.bucket, "Key": KEY}

    def raw(self, request):
        """Sends a request to the second gateway. Raises like boto3."""
        raise_unless_ok(send(self.store.address_of(1), request))

    def paused(self, key, headers, body):
        """Begins a PUT that the gateway has authorised. Returns the function that sends its body."""
        md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
        headers = [*headers, ("Content-MD5", md5)]
        request = plain("PUT", f"/{self.bucket}/{key}", self.store.host, headers=headers, body=body)
        signed = self.store.signer().sign(request.with_headers(("Expect", "100-continue")))
        connection = connect(self.store.address_of(1))
        connection.sendall(signed.head_bytes())
        assert connection.recv(100).startswith(b"HTTP/1.1 100")

        def finish():
            with connection:
                connection.sendall(signed.body)
                answer = read_response(connection, "PUT")
            if answer.status == 503:
                # The bytes were stored with an outdated encryption. Every SDK sends them again.
                self.raw(self.store.signer().sign(request))
            else:
                raise_unless_ok(answer)

        return finish

    def versions(self):
        listed = self.admin.list_object_versions(Bucket=self.bucket)
        return sorted((found["Key"], found["VersionId"], found["ETag"]) for found in listed.get("Versions", []))


def raise_unless_ok(answer):
    if answer.status >= 300:
        error = {"Error": {"Code": answer.error_code()}, "ResponseMetadata": {"HTTPStatusCode": answer.status}}
        raise ClientError(error, "raw request")


# Each function below prepares an operation that stores `BODY` under `KEY`, with a canned ACL. It returns the last step.


def put(scene, acl):
    return scene.paused(KEY, [("x-amz-acl", acl)], BODY)


def form(scene, acl):
    digest = base64.b64encode(hashlib.sha256(BODY).digest()).decode()
    fields = forms.signed(scene.store, scene.bucket, [("key", KEY), ("acl", acl), ("x-amz-checksum-sha256", digest)])
    request = forms.post(scene.store, scene.bucket, forms.body_of(fields, BODY))

    def finish():
        answer = send(scene.store.address_of(1), request)
        raise_unless_ok(send(scene.store.address_of(1), request) if answer.status == 503 else answer)

    return finish


def copy(scene, acl):
    scene.writer.put_object(Bucket=scene.bucket, Key="source", Body=BODY)
    return lambda: scene.writer.copy_object(**scene.at, CopySource=f"{scene.bucket}/source", ACL=acl)


def copy_onto_itself(scene, acl):
    scene.writer.put_object(**scene.at, Body=BODY)
    source = f"{scene.bucket}/{KEY}"
    return lambda: scene.writer.copy_object(**scene.at, CopySource=source, MetadataDirective="REPLACE", ACL=acl)


def complete(scene, acl):
    upload = {**scene.at, "UploadId": scene.writer.create_multipart_upload(**scene.at, ACL=acl)["UploadId"]}
    parts = [{"PartNumber": 1, "ETag": scene.writer.upload_part(**upload, PartNumber=1, Body=BODY)["ETag"]}]
    return lambda: scene.writer.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def rename(scene, acl):
    scene.writer.put_object(Bucket=scene.bucket, Key="source", Body=BODY, ACL=acl)
    return lambda: scene.writer.rename_object(**scene.at, RenameSource="source")


def first_append(scene, acl):
    scene.admin.delete_object(**scene.at)
    return scene.paused(KEY, [("x-amz-write-offset-bytes", "0"), ("x-amz-acl", acl)], BODY)


def append(scene, acl):
    scene.writer.put_object(**scene.at, Body=BODY[:10], ACL=acl)
    return scene.paused(KEY, [("x-amz-write-offset-bytes", "10")], BODY[10:])


def archive(scene, acl):
    return scene.paused("archive.tar", [EXTRACT, ("x-amz-acl", acl)], entry(KEY, BODY) + END)


def oss_request(scene, method, query, headers=(), body=b"", key=KEY):
    request = plain(method, f"/{scene.bucket}/{key}", scene.store.host, query, headers, body)
    return oss_signer(scene.store).sign(request)


def oss_append(scene, acl):
    scene.admin.delete_object(**scene.at)
    scene.raw(oss_request(scene, "POST", [("append", None), ("position", "0")], body=BODY[:10]))
    scene.writer.put_object_acl(**scene.at, ACL=acl)
    return lambda: scene.raw(oss_request(scene, "POST", [("append", None), ("position", "10")], body=BODY[10:]))


def save_picture(scene, acl):
    """Stores a picture in place of `BODY`."""
    oss, recipe = oss_bucket(scene.store, scene.bucket), "image/format,bmp"
    oss.put_object("photo", pictures.saved(pictures.scene()))
    scene.written = oss.get_object("photo", process=recipe).read()
    body = f"x-oss-process={recipe}|sys/saveas,o_{pictures.b64(KEY)}".encode()
    request = oss_request(scene, "POST", [("x-oss-process", None)], [("x-oss-object-acl", acl)], body, "photo")
    return lambda: scene.raw(request)


APPENDS = [first_append, append, oss_append]
WRITES = [put, form, copy, copy_onto_itself, complete, rename, archive, save_picture, *APPENDS]


def delete(scene, _):
    return lambda: scene.writer.delete_object(**scene.at)


def delete_many(scene, _):
    def finish():
        answer = scene.writer.delete_objects(Bucket=scene.bucket, Delete={"Objects": [{"Key": KEY}]})
        for error in answer.get("Errors", []):
            raise ClientError({"Error": error, "ResponseMetadata": {"HTTPStatusCode": 403}}, "DeleteObjects")

    return finish


def rename_away(scene, _):
    return lambda: scene.writer.rename_object(Bucket=scene.bucket, Key="elsewhere", RenameSource=KEY)


REMOVALS = [delete, delete_many, rename_away]


def each(operations):
    return pytest.mark.parametrize("operation", operations, ids=lambda operation: operation.__name__)


def prepared(scene, operation, acl="private") -> Callable:
    """Lets the second gateway cache the bucket, and prepares the operation there."""
    scene.writer.list_objects_v2(Bucket=scene.bucket)
    return operation(scene, acl)


def encrypt_by_default(s3, bucket, **default):
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)


def retain_by_default(s3, bucket, days):
    rule = {"Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": days}}} if days else {}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", **rule})


def block_public_acls(s3, bucket):
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={**PUBLIC_BLOCK, "BlockPublicAcls": True})


def days_of_retention(s3, **at):
    until = s3.head_object(**at).get("ObjectLockRetainUntilDate")
    return until and round((until - now()) / timedelta(days=1))


@pytest.fixture
def scene(store, bucket):
    return Scene(store, bucket)


@pytest.fixture
def locked(store, bucket_with_lock):
    return Scene(store, bucket_with_lock)


@each(WRITES)
@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms"])
def test_a_new_version_gets_the_default_encryption(scene, operation, algorithm):
    finish = prepared(scene, operation)
    encrypt_by_default(scene.admin, scene.bucket, SSEAlgorithm=algorithm)
    finish()
    found = scene.admin.get_object(**scene.at, ChecksumMode="ENABLED")
    assert (found.get("ServerSideEncryption"), found["Body"].read()) == (algorithm, scene.written)
    assert scene.admin.list_multipart_uploads(Bucket=scene.bucket).get("Uploads", []) == []


@each([operation for operation in WRITES if operation not in APPENDS])
def test_a_new_version_gets_the_default_retention(locked, operation):
    finish = prepared(locked, operation)
    retain_by_default(locked.admin, locked.bucket, 3)
    finish()
    assert days_of_retention(locked.admin, **locked.at) == 3
    with refused(403, "AccessDenied"):
        locked.admin.delete_object(**locked.at, VersionId=locked.admin.head_object(**locked.at)["VersionId"])


@each(WRITES)
def test_a_new_version_cannot_have_a_blocked_public_acl(scene, operation):
    finish = prepared(scene, operation, "public-read")
    block_public_acls(scene.admin, scene.bucket)
    before = scene.versions()
    with refused(403, "AccessDenied"):
        finish()
    assert scene.versions() == before


@each(WRITES + REMOVALS)
def test_a_new_deny_stops_the_operation(scene, operation):
    scene.admin.put_object(**scene.at, Body=b"old")
    finish = prepared(scene, operation)
    denial = statement(scene.bucket, "Deny", "*", ["s3:PutObject", "s3:DeleteObject"], f"/{KEY}")
    set_policy(scene.admin, scene.bucket, denial)
    before = scene.versions()
    with refused(403, "AccessDenied"):
        finish()
    assert scene.versions() == before
    scene.admin.delete_bucket_policy(Bucket=scene.bucket)


@each([operation for operation in WRITES + REMOVALS if operation is not first_append])
@pytest.mark.parametrize("change", ["tagged", "replaced"])
def test_a_new_tag_protects_its_object(scene, operation, change):
    kept = {"StringEquals": {"s3:ExistingObjectTag/keep": "yes"}}
    denial = statement(scene.bucket, "Deny", "*", ["s3:PutObject", "s3:DeleteObject"], Condition=kept)
    set_policy(scene.admin, scene.bucket, denial)
    scene.admin.put_object(**scene.at, Body=BODY[:10])
    finish = prepared(scene, operation)
    if change == "tagged":
        scene.admin.put_object_tagging(**scene.at, Tagging={"TagSet": [{"Key": "keep", "Value": "yes"}]})
    else:
        scene.admin.put_object(**scene.at, Body=BODY[:10], Tagging="keep=yes")
    before = scene.versions()
    with refused(403, "AccessDenied"):
        finish()
    assert scene.versions() == before
    scene.admin.delete_bucket_policy(Bucket=scene.bucket)


@each(WRITES)
def test_a_lifted_block_stops_nothing(scene, operation):
    finish = prepared(scene, operation, "public-read")
    block_public_acls(scene.admin, scene.bucket)
    scene.writer.list_objects_v2(Bucket=scene.bucket)
    scene.admin.delete_public_access_block(Bucket=scene.bucket)
    finish()
    assert scene.admin.get_object(**scene.at)["Body"].read() == scene.written


def test_a_change_of_other_tags_does_not_refuse_a_write(scene):
    kept = {"StringEquals": {"s3:ExistingObjectTag/keep": "yes"}}
    set_policy(scene.admin, scene.bucket, statement(scene.bucket, "Deny", "*", "s3:PutObject", Condition=kept))
    finish = prepared(scene, put)
    scene.admin.put_object(**scene.at, Body=b"old", Tagging="keep=no")
    finish()
    assert scene.admin.get_object(**scene.at)["Body"].read() == BODY


@pytest.mark.parametrize(
    ("written_under", "renamed_under", "needs_right"),
    [
        ("Enabled", "Enabled", True),
        ("Enabled", "Suspended", True),
        (None, "Enabled", True),
        (None, "Suspended", False),
        (None, None, False),
    ],
)
def test_a_rename_that_takes_away_an_id_needs_the_right_to_delete_versions(
    store, s3, bucket, written_under, renamed_under, needs_right
):
    def set_versioning(status):
        if status:
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})

    other = new_account(store)
    client = other.client(store, gateway=1)
    rights = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"]
    set_policy(s3, bucket, statement(bucket, "Allow", aws(other), rights))
    s3.put_bucket_ownership_controls(
        Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    )
    set_versioning(written_under)
    s3.put_object(Bucket=bucket, Key="old", Body=b"kept")
    set_versioning(renamed_under)
    if needs_right:
        with refused(403, "AccessDenied"):
            client.rename_object(Bucket=bucket, Key="new", RenameSource="old")
        set_policy(s3, bucket, statement(bucket, "Allow", aws(other), [*rights, "s3:DeleteObjectVersion"]))
    client.rename_object(Bucket=bucket, Key="new", RenameSource="old")
    assert s3.get_object(Bucket=bucket, Key="new")["Body"].read() == b"kept"


@pytest.mark.parametrize(("before", "after"), [(1, 5), (5, 1), (5, None)])
def test_an_upload_gets_the_default_retention_of_its_completion_unless_it_names_one(locked, before, after):
    s3 = locked.admin
    retain_by_default(s3, locked.bucket, before)
    finish = complete(locked, "private")
    own = {"Bucket": locked.bucket, "Key": "own"}
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": in_days(2)}
    upload = {**own, "UploadId": s3.create_multipart_upload(**own, **lock)["UploadId"]}
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]
    retain_by_default(s3, locked.bucket, after)
    finish()
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert (days_of_retention(s3, **locked.at), days_of_retention(s3, **own)) == (after, 2)


@pytest.mark.parametrize("algorithm", ["CRC32", "SHA256", "CRC64NVME"])
def test_an_upload_that_is_encrypted_at_its_end_keeps_its_parts_and_checksums(s3, bucket, algorithm):
    bodies, field = {2: pattern(PART, "first"), 7: b"last"}, f"Checksum{algorithm}"

    def begin(key):
        at = {"Bucket": bucket, "Key": key}
        at["UploadId"] = s3.create_multipart_upload(**at, ChecksumAlgorithm=algorithm, Tagging="a=1")["UploadId"]
        s3.upload_part(**at, PartNumber=9, Body=b"left out", ChecksumAlgorithm=algorithm)
        sent = {n: s3.upload_part(**at, PartNumber=n, Body=b, ChecksumAlgorithm=algorithm) for n, b in bodies.items()}
        return at, [{"PartNumber": n, "ETag": part["ETag"], field: part[field]} for n, part in sent.items()]

    (plain_upload, plain_parts), (upload, parts) = begin("plain"), begin("encrypted")
    expected = s3.complete_multipart_upload(**plain_upload, MultipartUpload={"Parts": plain_parts})
    encrypt_by_default(s3, bucket, SSEAlgorithm="AES256")
    with refused(400, "InvalidPart"):
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{**parts[0], "ETag": "0" * 32}]})
    with refused(404, "NoSuchKey"):
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts}, IfMatch=expected["ETag"])
    assert [found["UploadId"] for found in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]] == [upload["UploadId"]]

    done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert (done["ETag"], done[field], done["ServerSideEncryption"]) == (expected["ETag"], expected[field], "AES256")
    assert s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})["ETag"] == done["ETag"]
    found = s3.get_object(Bucket=bucket, Key="encrypted", ChecksumMode="ENABLED")
    assert (found["Body"].read(), found[field], found["TagCount"]) == (b"".join(bodies.values()), done[field], 1)
    assert s3.get_object(Bucket=bucket, Key="encrypted", PartNumber=2)["Body"].read() == b"last"
    assert s3.get_part(**upload, PartNumber=7)["Body"].read() == b"last"
    assert s3.list_multipart_uploads(Bucket=bucket).get("Uploads", []) == []


def test_an_upload_gets_the_default_key_of_its_completion_unless_it_names_an_encryption(store, scene):
    s3, name = scene.admin, random_name("key")
    admin_cli(store).call("kms", "create", name)
    encrypt_by_default(s3, scene.bucket, SSEAlgorithm="AES256")
    finish = complete(scene, "private")
    own = {"Bucket": scene.bucket, "Key": "own"}
    upload = {**own, "UploadId": s3.create_multipart_upload(**own, ServerSideEncryption="AES256")["UploadId"]}
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]
    encrypt_by_default(s3, scene.bucket, SSEAlgorithm="aws:kms", KMSMasterKeyID=name)
    assert finish()["SSEKMSKeyId"].endswith(name)
    assert s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})["ServerSideEncryption"] == "AES256"
    found = s3.get_object(**scene.at)
    assert (found["SSEKMSKeyId"].endswith(name), found["Body"].read()) == (True, BODY)


@pytest.mark.slow
def test_until_an_upgrade_is_finished_an_upload_and_a_rename_keep_what_they_have(own_server):
    restore(own_server, FOLDER / "format-1")
    s3 = own_server.start().s3(retries=3)
    assert "fixes that need the new format wait" in own_server.admin.command("status").stdout.decode()
    s3.create_bucket(Bucket="waiting", ObjectLockEnabledForBucket=True)
    scene = Scene(own_server, "waiting")
    finishes = [prepared(scene, complete), prepared(scene, rename)]
    encrypt_by_default(s3, "waiting", SSEAlgorithm="AES256")
    retain_by_default(s3, "waiting", 3)
    for finish in finishes:
        finish()
        found = s3.get_object(**scene.at)
        assert found["Body"].read() == BODY
        assert not {"ServerSideEncryption", "ObjectLockMode"} & set(found)


SSE = "s3:x-amz-server-side-encryption"
LOCK_MODE = "s3:object-lock-mode"
REMAINING_DAYS = "s3:object-lock-remaining-retention-days"
AES = {"ServerSideEncryption": "AES256"}
GOVERNANCE = {"ObjectLockMode": "GOVERNANCE"}
# The condition of a `Deny`, and the settings of a write that it admits in a bucket that has both defaults.
ADMITTED_WRITES = {
    "lock mode": ({"StringNotEquals": {LOCK_MODE: "GOVERNANCE"}}, GOVERNANCE),
    "retention": ({"Null": {REMAINING_DAYS: "true"}}, GOVERNANCE),
    "legal hold": ({"Null": {"s3:object-lock-legal-hold": "true"}}, {"ObjectLockLegalHoldStatus": "ON"}),
    "encryption": ({"Null": {SSE: "true"}}, AES),
    "default encryption": ({"StringEquals": {SSE: "AES256"}}, {}),
    "default retention": ({"Null": {LOCK_MODE: "false"}}, {}),
}


def deny_writes(s3, bucket, *conditions):
    set_policy(s3, bucket, *(statement(bucket, "Deny", "*", "s3:PutObject", Condition=it) for it in conditions))


def begin_upload(s3, at, settings):
    """Returns the function that uploads `BODY` as one part. That returns the function that completes the upload."""
    upload = {**at, "UploadId": s3.create_multipart_upload(**at, **settings)["UploadId"]}

    def send_part():
        parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=BODY)["ETag"]}]
        return lambda: s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    return send_part


def assert_uploads_pass_like_puts(s3, bucket):
    at = {"Bucket": bucket, "Key": KEY}
    encrypt_by_default(s3, bucket, SSEAlgorithm="AES256")
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}
    s3.put_object_lock_configuration(
        Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
    )
    cases = {name: ([condition], settings) for name, (condition, settings) in ADMITTED_WRITES.items()}
    cases["both defaults"] = (cases["default encryption"][0] + cases["default retention"][0], {})
    for name, (conditions, settings) in cases.items():
        if "ObjectLockMode" in settings:
            settings = {**settings, "ObjectLockRetainUntilDate": in_days(1)}
        deny_writes(s3, bucket, *conditions)
        s3.put_object(**at, Body=b"x", **settings)
        finish = begin_upload(s3, at, settings)()
        assert finish()["VersionId"] == finish()["VersionId"], name
        assert s3.get_object(**at)["Body"].read() == BODY, name
    # Only a setting that equals the default may be left out.
    s3.delete_bucket_policy(Bucket=bucket)
    send_part = begin_upload(s3, at, {"ServerSideEncryption": "aws:kms"})
    send_locked_part = begin_upload(s3, at, {**GOVERNANCE, "ObjectLockRetainUntilDate": in_days(3650)})
    deny_writes(s3, bucket, {"Null": {SSE: "false"}})
    with refused(403, "AccessDenied"):
        send_part()
    deny_writes(s3, bucket, {"NumericGreaterThan": {REMAINING_DAYS: "30"}})
    with refused(403, "AccessDenied"):
        send_locked_part()


def test_a_policy_that_admits_a_put_admits_an_upload_with_the_same_headers_and_its_repeat(locked):
    assert_uploads_pass_like_puts(locked.admin, locked.bucket)


def test_a_lock_that_is_set_later_does_not_refuse_the_repeat_of_a_completion(locked):
    s3, hold = locked.admin, {"Status": "ON"}
    finish = begin_upload(s3, locked.at, {})()
    version = finish()["VersionId"]
    s3.put_object_legal_hold(**locked.at, LegalHold=hold)
    s3.put_object_retention(**locked.at, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": in_days(1)})
    deny_writes(s3, locked.bucket, {"Null": {"s3:object-lock-legal-hold": "false"}}, {"Null": {LOCK_MODE: "false"}})
    assert finish()["VersionId"] == version


@pytest.mark.slow
def test_a_policy_that_admits_a_put_admits_an_upload_until_the_upgrade_is_finished(own_server):
    restore(own_server, FOLDER / "format-1")
    s3 = own_server.start().s3()
    s3.create_bucket(Bucket="uploads", ObjectLockEnabledForBucket=True)
    assert_uploads_pass_like_puts(s3, "uploads")


def test_a_policy_that_demands_the_standard_class_admits_an_upload_that_names_it(scene):
    deny_writes(scene.admin, scene.bucket, {"StringNotEquals": {"s3:x-amz-storage-class": "STANDARD"}})
    begin_upload(scene.admin, scene.at, {"StorageClass": "STANDARD"})()()
    assert scene.admin.get_object(**scene.at)["Body"].read() == BODY


@pytest.mark.slow
def test_the_remaining_days_of_a_retention_do_not_shrink_during_an_upload(locked):
    s3 = locked.admin
    until = now() + timedelta(days=29, seconds=5)
    settings = {**GOVERNANCE, "ObjectLockRetainUntilDate": until}
    send_part = begin_upload(s3, locked.at, settings)
    deny_writes(s3, locked.bucket, {"NumericLessThan": {REMAINING_DAYS: "30"}})
    wait_until(lambda: now() > until - timedelta(days=29), "fewer than 30 days remain")
    with refused(403, "AccessDenied"):
        s3.put_object(**locked.at, Body=b"x", **settings)
    finish = send_part()
    assert finish()["VersionId"] == finish()["VersionId"]


@pytest.mark.slow
def test_an_upload_cannot_wait_out_the_retention_that_a_policy_demands(locked):
    s3, until = locked.admin, now() + timedelta(seconds=5)
    finish = begin_upload(s3, locked.at, {**GOVERNANCE, "ObjectLockRetainUntilDate": until})()
    deny_writes(s3, locked.bucket, {"NumericLessThanIfExists": {REMAINING_DAYS: "1"}})
    wait_until(lambda: now() > until, "the date has passed")
    with refused(403, "AccessDenied"):
        finish()


@pytest.mark.parametrize(
    ("condition", "admitted", "denied"),
    [
        ({"Null": {SSE: "true"}}, AES, {}),
        ({"Null": {SSE: "false"}}, AES, {"ServerSideEncryption": "aws:kms"}),
        ({"StringNotEquals": {"s3:RequestObjectTag/team": "blue"}}, {"Tagging": "team=blue"}, {"Tagging": "team=red"}),
    ],
    ids=["encryption", "default encryption", "tag"],
)
def test_a_rename_passes_if_the_policy_admits_a_put_of_the_same_object(scene, condition, admitted, denied):
    s3, bucket = scene.admin, scene.bucket
    s3.put_object(Bucket=bucket, Key="admitted", Body=BODY, **admitted)
    s3.put_object(Bucket=bucket, Key="denied", Body=b"other", **denied)
    encrypt_by_default(s3, bucket, SSEAlgorithm="AES256")
    deny_writes(s3, bucket, condition)
    s3.rename_object(**scene.at, RenameSource="admitted")
    with refused(403, "AccessDenied"):
        s3.rename_object(**scene.at, RenameSource="denied")
    assert s3.get_object(**scene.at)["Body"].read() == BODY


def test_the_token_of_a_rename_counts_only_for_its_caller(scene):
    scene.admin.put_object(Bucket=scene.bucket, Key="source", Body=BODY)
    scene.admin.rename_object(**scene.at, RenameSource="source", ClientToken="token")
    guest, rights = new_account(scene.store), ["s3:GetObject", "s3:DeleteObject"]
    set_policy(scene.admin, scene.bucket, statement(scene.bucket, "Allow", aws(guest), rights))
    with refused(403, "AccessDenied"):
        guest.client(scene.store).rename_object(**scene.at, RenameSource="source", ClientToken="token")


def test_a_rename_without_the_right_to_write_is_denied_also_if_its_source_is_missing(scene):
    scene.admin.put_object(Bucket=scene.bucket, Key="source", Body=BODY)
    set_policy(scene.admin, scene.bucket, statement(scene.bucket, "Deny", "*", "s3:PutObject"))
    for source in ("source", "missing"):
        with refused(403, "AccessDenied"):
            scene.writer.rename_object(**scene.at, RenameSource=source)
