"""GetPart: reading one part of an open or completed multipart upload."""

import json
from contextlib import suppress

import pytest
from botocore.exceptions import BotoCoreError

from harness.accounts import new_account
from harness.checksums import checksum, md5_hex
from harness.errors import refused
from harness.files import pattern
from harness.raw_http import send
from harness.signing import plain

MIB = 1024 * 1024
PART = 5 * MIB
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": bytes(range(32))}
READ, READ_VERSION, READ_OPEN = "s3:GetObject", "s3:GetObjectVersion", "s3:GetIncompleteUpload"


class Upload:
    """A multipart upload to the key `object`."""

    def __init__(self, s3, bucket, *bodies, **create):
        self.s3, self.parts, self.at = s3, {}, {"Bucket": bucket, "Key": "object"}
        self.at["UploadId"] = s3.create_multipart_upload(**self.at, **create)["UploadId"]
        for number, body in enumerate(bodies, 1):
            self.put(number, body)

    def put(self, number, body, **options):
        answer = self.s3.upload_part(**self.at, PartNumber=number, Body=body, **options)
        self.parts[number] = {"PartNumber": number, "ETag": answer["ETag"]}
        if "ChecksumAlgorithm" in options:
            name = f"Checksum{options['ChecksumAlgorithm']}"
            self.parts[number][name] = answer[name]
        return answer

    def complete(self, *numbers, **options):
        """Completes the upload with all parts, or only with those in `numbers`."""
        parts = [self.parts[number] for number in numbers or sorted(self.parts)]
        return self.s3.complete_multipart_upload(**self.at, MultipartUpload={"Parts": parts}, **options)

    def abort(self):
        self.s3.abort_multipart_upload(**self.at)

    def states(self):
        """Lets a `for` loop run twice: before and after the upload is completed. Yields the expected upload status."""
        yield "IN_PROGRESS"
        self.complete()
        yield "COMPLETED"

    def get(self, number=1, by=None, **options):
        """Returns the answer to GetPart, with the bytes as `Body`. `by` is the client, by default the uploader."""
        answer = (by or self.s3).get_part(**{**self.at, **options}, PartNumber=number)
        return {**answer, "Body": answer["Body"].read()}


@pytest.fixture
def versioned(s3, bucket):
    """A bucket with versioning enabled."""
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    return bucket


@pytest.fixture(scope="module")
def other_account(store):
    return new_account(store)


@pytest.fixture
def allowed(store, s3, bucket, other_account):
    """A function that grants exactly the given actions to another account, and returns a client of that account."""

    def allow(*actions, **more):
        resource = f"arn:aws:s3:::{bucket}/*"
        statement = {"Effect": "Allow", "Principal": {"AWS": other_account.arn}, "Resource": resource}
        policy = {"Version": "2012-10-17", "Statement": [{**statement, "Action": list(actions), **more}]}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))
        return other_account.client(store)

    return allow


def assert_denied(upload, reader, number=1, **options):
    with refused(403, "AccessDenied"):
        upload.get(number, by=reader, **options)


@pytest.mark.parametrize("last", [0, 100, 300_000])
def test_parts_can_be_read_before_and_after_completion(s3, bucket, last):
    bodies = [pattern(PART, "first"), pattern(last, "last")]
    upload = Upload(s3, bucket, *bodies)
    for status in upload.states():
        for number, body in enumerate(bodies, 1):
            found = upload.get(number)
            assert found["Body"] == body
            assert (found["ContentLength"], found["ETag"]) == (len(body), f'"{md5_hex(body)}"')
            assert (found["MultipartUploadStatus"], found["AcceptRanges"]) == (status, "bytes")
            assert not {"VersionId", "ContentRange", "StorageClass"} & found.keys()


def test_a_range_counts_from_the_start_of_the_part(s3, bucket):
    body = pattern(300_000, "second")
    upload = Upload(s3, bucket, pattern(PART, "first"), body)
    ranges = {"5-9": (5, 9), "70000-": (70_000, 299_999), "-3": (299_997, 299_999), "0-999999": (0, 299_999)}
    for _ in upload.states():
        for text, (first, last) in ranges.items():
            found = upload.get(2, Range=f"bytes={text}")
            assert found["Body"] == body[first : last + 1]
            assert found["ResponseMetadata"]["HTTPStatusCode"] == 206
            assert found["ContentRange"] == f"bytes {first}-{last}/300000"
        with refused(416, "InvalidRange"):
            upload.get(2, Range="bytes=300000-")


@pytest.mark.parametrize("encryption", [None, "AES256", "aws:kms", "aws:kms:dsse"])
def test_a_part_shows_its_own_checksum_and_its_encryption(s3, bucket, encryption):
    options = {"ServerSideEncryption": encryption} if encryption else {}
    upload = Upload(s3, bucket, ChecksumAlgorithm="SHA256", **options)
    bodies = {1: pattern(PART, "first"), 2: pattern(200_000, "second")}
    sent = {number: upload.put(number, body, ChecksumAlgorithm="SHA256") for number, body in bodies.items()}
    for _ in upload.states():
        for number, body in bodies.items():
            found = upload.get(number, ChecksumMode="ENABLED")
            assert found["Body"] == body
            assert (found["ChecksumSHA256"], found["ETag"]) == (checksum("SHA256", body), sent[number]["ETag"])
            assert found.get("ServerSideEncryption") == encryption
            assert ("SSEKMSKeyId" in found) == ("kms" in str(encryption))
            piece = upload.get(number, ChecksumMode="ENABLED", Range="bytes=65000-140000")
            assert piece["Body"] == body[65_000:140_001] and "ChecksumSHA256" not in piece


def test_an_upload_with_a_customers_key_is_refused(s3, bucket):
    upload = Upload(s3, bucket, **CUSTOMER)
    upload.put(1, b"secret", **CUSTOMER)
    with refused(400, "InvalidRequest"):
        upload.get()
    upload.complete(**CUSTOMER)
    with refused(400, "InvalidRequest"):
        upload.get()


@pytest.mark.parametrize("name", ["STANDARD_IA", "GLACIER"])
def test_every_storage_class_can_be_read_and_is_shown(s3, bucket, name):
    upload = Upload(s3, bucket, b"body", StorageClass=name)
    for _ in upload.states():
        assert upload.get()["StorageClass"] == name


def test_parts_keep_their_numbers_and_those_left_out_are_gone(s3, bucket):
    upload = Upload(s3, bucket, b"left out")
    upload.put(7, b"seven")
    with refused(404, "NoSuchPart"):
        upload.get(2)
    upload.complete(7)
    assert upload.get(7)["Body"] == b"seven"
    with refused(404, "NoSuchPart"):
        upload.get(1)


def test_an_unknown_or_aborted_upload_has_no_parts(s3, bucket):
    upload = Upload(s3, bucket, b"body")
    for wrong in [{"UploadId": "nonsense"}, {"Key": "other"}]:
        with refused(404, "NoSuchUpload"):
            upload.get(**wrong)
    upload.abort()
    with refused(404, "NoSuchUpload"):
        upload.get()


@pytest.mark.parametrize("change", ["delete", "replace", "append", "rename"])
def test_an_upload_is_gone_once_its_object_has_changed(s3, bucket, change):
    upload, at = Upload(s3, bucket, b"body"), {"Bucket": bucket, "Key": "object"}
    upload.complete()
    {
        "delete": lambda: s3.delete_object(**at),
        "replace": lambda: s3.put_object(**at, Body=b"new"),
        "append": lambda: s3.put_object(**at, Body=b"more", WriteOffsetBytes=4),
        "rename": lambda: s3.rename_object(Bucket=bucket, Key="object2", RenameSource="object"),
    }[change]()
    for key in ["object", "object2"]:
        with refused(404, "NoSuchUpload"):
            upload.get(Key=key)


@pytest.mark.parametrize("change", ["complete", "send again", "abort"])
def test_a_running_read_never_gets_other_bytes(s3, bucket, change):
    body = pattern(32 * MIB, "first attempt")
    upload = Upload(s3, bucket, body)
    stream = s3.get_part(**upload.at, PartNumber=1)["Body"]
    received = stream.read(1000)
    if change == "complete":
        upload.complete()
        assert received + stream.read() == body
        return
    if change == "abort":
        upload.abort()
    else:
        again = pattern(32 * MIB, "second attempt")
        upload.put(1, again)
        assert upload.get()["Body"] == again
    # The old part is now garbage, so the store is allowed to cut the connection. It must never send other bytes.
    with suppress(BotoCoreError):
        while piece := stream.read(MIB):
            received += piece
    assert body.startswith(received)


def test_an_older_version_is_found_by_its_upload(s3, versioned):
    upload = Upload(s3, versioned, b"old")
    assert "VersionId" not in upload.get()
    version = upload.complete()["VersionId"]
    s3.put_object(Bucket=versioned, Key="object", Body=b"new")
    s3.delete_object(Bucket=versioned, Key="object")
    found = upload.get()
    assert (found["Body"], found["VersionId"]) == (b"old", version)
    s3.delete_object(Bucket=versioned, Key="object", VersionId=version)
    with refused(404, "NoSuchUpload"):
        upload.get()


def test_an_open_upload_needs_a_second_right(s3, bucket, allowed):
    upload = Upload(s3, bucket, b"body")
    assert_denied(upload, allowed(READ))
    assert_denied(upload, allowed(READ_OPEN))
    assert upload.get(by=allowed(READ, READ_OPEN))["Body"] == b"body"
    upload.complete()
    assert_denied(upload, allowed(READ_OPEN))
    assert upload.get(by=allowed(READ))["Body"] == b"body"


def test_a_versioned_upload_needs_the_right_to_read_versions(s3, versioned, allowed):
    upload = Upload(s3, versioned, b"body")
    for _ in upload.states():
        assert_denied(upload, allowed(READ, READ_OPEN))
        assert upload.get(by=allowed(READ_VERSION, READ_OPEN))["Body"] == b"body"


def test_a_hidden_null_version_needs_the_right_to_read_versions(s3, bucket, allowed):
    upload = Upload(s3, bucket, b"old")
    upload.complete()
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert upload.get(by=allowed(READ))["VersionId"] == "null"
    s3.put_object(Bucket=bucket, Key="object", Body=b"new")
    assert_denied(upload, allowed(READ))
    assert upload.get(by=allowed(READ_VERSION))["Body"] == b"old"


def test_the_tags_of_the_served_version_decide(s3, versioned, allowed):
    reader = allowed(READ_VERSION, Condition={"StringEquals": {"s3:ExistingObjectTag/open": "yes"}})
    public, secret = Upload(s3, versioned, b"public", Tagging="open=yes"), Upload(s3, versioned, b"secret")
    public.complete()
    secret.complete()
    assert public.get(by=reader)["Body"] == b"public"
    s3.put_object(Bucket=versioned, Key="object", Body=b"new", Tagging="open=yes")
    assert_denied(secret, reader)
    assert_denied(secret, reader, number=2)


def test_a_policy_can_open_a_single_version(s3, versioned, allowed):
    public, secret = Upload(s3, versioned, b"public"), Upload(s3, versioned, b"secret")
    version = public.complete()["VersionId"]
    secret.complete()
    assert_denied(public, allowed("s3:PutObject"))
    reader = allowed(READ_VERSION, Condition={"StringEquals": {"s3:VersionId": version}})
    assert public.get(by=reader)["Body"] == b"public"
    assert_denied(secret, reader)


def test_an_acl_opens_only_a_completed_upload(store, s3, bucket, other_account):
    rules = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
    s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls=rules)
    reader = other_account.client(store)
    upload = Upload(s3, bucket, b"body", GrantRead=f'id="{other_account.canonical_id}"')
    assert_denied(upload, reader)
    upload.complete()
    assert upload.get(by=reader)["Body"] == b"body"


def test_only_a_reader_learns_that_an_upload_or_a_part_is_missing(s3, bucket, allowed):
    upload = Upload(s3, bucket, b"body")
    for actions in [["s3:PutObject"], [READ], [READ_OPEN]]:
        stranger = allowed(*actions)
        assert_denied(upload, stranger, number=2)
        assert_denied(upload, stranger, UploadId="nonsense")
    reader = allowed(READ, READ_OPEN)
    with refused(404, "NoSuchPart"):
        upload.get(2, by=reader)
    with refused(404, "NoSuchUpload"):
        upload.get(by=reader, UploadId="nonsense")


def test_bad_requests_with_the_parameter_part_change_nothing(store, s3, bucket):
    upload = Upload(s3, bucket, b"body")
    part = [("part", ""), ("uploadId", upload.at["UploadId"])]
    first = [*part, ("partNumber", "1")]
    for method, path, query, headers, code in [
        ("GET", "/object", part, [], "InvalidArgument"),
        ("GET", "/object", [*part, ("partNumber", "10001")], [], "InvalidArgument"),
        ("GET", "/object", first, [("x-amz-server-side-encryption", "AES256")], "InvalidArgument"),
        ("GET", "", [("part", "")], [], "NotImplemented"),
        ("PUT", "/object", first, [], "NotImplemented"),
        ("DELETE", "/object", part, [], "NotImplemented"),
    ]:
        request = store.signer().sign(plain(method, f"/{bucket}{path}", store.host, query, headers))
        assert send(store.address, request).error_code() == code, (method, query)
    assert upload.get()["Body"] == b"body"
