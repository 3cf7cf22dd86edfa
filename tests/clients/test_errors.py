"""An error document has more elements than `<Code>` and `<Message>`, such as `<Key>`. They are the same as on AWS."""

import pytest

from harness.checksums import checksum, header, md5_base64
from harness.raw_http import Request, send
from harness.signing import plain, streaming_put

MIB = 1024 * 1024


class RequestTarget:
    """A bucket with one object and one open upload. Its methods send requests that must fail."""

    def __init__(self, store, s3, bucket):
        self.store, self.bucket = store, bucket
        self.etag = s3.put_object(Bucket=bucket, Key="key", Body=b"0123456789")["ETag"].strip('"')
        at = {"Bucket": bucket, "Key": "parts"}
        self.upload = s3.create_multipart_upload(**at)["UploadId"]
        parts = [s3.upload_part(**at, UploadId=self.upload, PartNumber=n, Body=b"small") for n in (1, 2)]
        self.part = parts[0]["ETag"].strip('"')

    def ask(self, method, path="key", query=(), headers=(), body=b"", signer=None):
        """Sends a signed request that must fail; returns the elements of the error."""
        target = path if path.startswith("/") else f"/{self.bucket}/{path}"
        request = plain(method, target, self.store.host, query, headers, body)
        return self.elements(send(self.store.address, (signer or self.store.signer()).sign(request)))

    def complete(self, parts, headers=()):
        """Completes the upload with (number, ETag) pairs; returns the elements of the error."""
        entries = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag></Part>" for n, etag in parts)
        body = f"<CompleteMultipartUpload>{entries}</CompleteMultipartUpload>".encode()
        return self.ask("POST", "parts", [("uploadId", self.upload)], headers, body)

    @staticmethod
    def elements(answer):
        """Returns the elements of an error as {element: text}."""
        assert answer.status >= 400, answer
        return {element.tag: element.text for element in answer.xml()}


@pytest.fixture
def target(store, s3, bucket):
    return RequestTarget(store, s3, bucket)


def assert_names(error, code, **elements):
    """Checks the code of an error, and some of its other elements."""
    assert (error["Code"], {name: error.get(name) for name in elements}) == (code, elements), error


def test_an_error_names_the_missing_resource(target):
    foreign = "3sL4kqtJlcpXroDTDmJrmSpXd3dIbrHY"
    copy = [("x-amz-copy-source", f"{target.bucket}/key?versionId={foreign}")]
    assert_names(target.ask("GET", "/no-such-bucket/key"), "NoSuchBucket", BucketName="no-such-bucket")
    assert_names(target.ask("GET", "gone%20away"), "NoSuchKey", Key="gone away")
    missing = {"Key": "key", "VersionId": foreign}
    assert_names(target.ask("GET", query=[("versionId", foreign)]), "NoSuchVersion", **missing)
    assert_names(target.ask("PUT", "copy", headers=copy), "NoSuchVersion", **missing)
    assert_names(target.ask("GET", "parts", [("uploadId", "gone")]), "NoSuchUpload", UploadId="gone")
    unknown = target.store.signer().but(access_key="AKIAUNKNOWN")
    assert_names(target.ask("GET", signer=unknown), "InvalidAccessKeyId", AWSAccessKeyId="AKIAUNKNOWN")


def test_a_refused_complete_names_the_faulty_part(target):
    upload = {"UploadId": target.upload}
    wrong = "0" * 32
    assert_names(target.complete([(1, wrong)]), "InvalidPart", PartNumber="1", ETag=wrong, **upload)
    disorder = target.complete([(2, target.part), (1, target.part)])
    assert_names(disorder, "InvalidPartOrder", PartNumber="1", ETag=target.part, **upload)
    sizes = {"ProposedSize": "5", "MinSizeAllowed": str(5 * MIB)}
    small = target.complete([(1, target.part), (2, target.part)])
    assert_names(small, "EntityTooSmall", PartNumber="1", ETag=target.part, **sizes)


def test_an_error_names_the_failed_condition(target):
    failed = lambda method, name, value: target.ask(method, headers=[(name, value)])  # noqa: E731
    for method, name, value in (
        ("PUT", "If-None-Match", "*"),
        ("PUT", "If-None-Match", target.etag),
        ("PUT", "If-Match", "0" * 32),
        ("GET", "If-Match", "0" * 32),
        ("DELETE", "If-Match", "0" * 32),
    ):
        assert_names(failed(method, name, value), "PreconditionFailed", Condition=name)


def test_a_bad_digest_error_names_both_digests(target):
    right, wrong = checksum("CRC32", b"body"), checksum("CRC32", b"another")
    digests = {"ExpectedDigest": wrong, "CalculatedDigest": right}
    assert_names(target.ask("PUT", headers=[(header("CRC32"), wrong)], body=b"body"), "BadDigest", **digests)
    error = target.ask("PUT", headers=[("Content-MD5", md5_base64(b"another"))], body=b"body")
    assert_names(error, "BadDigest", CalculatedDigest=md5_base64(b"body"))
    assert error["ExpectedDigest"]
    crc = lambda data: checksum("CRC64NVME", data)  # noqa: E731
    error = target.complete([(1, target.part)], [(header("CRC64NVME"), crc(b"another"))])
    assert_names(error, "BadDigest", ExpectedDigest=crc(b"another"), CalculatedDigest=crc(b"small"))


def test_an_error_names_the_refused_size_or_range(target):
    size = 5 * 1024 * MIB + 1
    head = Request("PUT", f"/{target.bucket}/key", [], [("Host", target.store.host), ("Content-Length", str(size))])
    large = target.elements(send(target.store.address, target.store.signer().sign(head)))
    assert_names(large, "EntityTooLarge", ProposedSize=str(size), MaxSizeAllowed=str(size - 1))
    past = target.ask("GET", headers=[("Range", "bytes=10-20")])
    assert_names(past, "InvalidRange", RangeRequested="bytes=10-20", ActualObjectSize="10")
    request = Request("PUT", f"/{target.bucket}/key", [], [("Host", target.store.host)])
    chunks = streaming_put(target.store.signer(), request, [b"a" * 8192, b"b" * 10, b"c"])
    small = target.elements(send(target.store.address, chunks))
    assert_names(small, "InvalidChunkSizeError", Chunk="2", BadChunkSize="10")


def test_an_error_names_the_refused_method_argument_or_header(target):
    assert_names(target.ask("PATCH"), "MethodNotAllowed", Method="PATCH", ResourceType="OBJECT")
    argument = {"ArgumentName": "versionId", "ArgumentValue": "garbage"}
    assert_names(target.ask("GET", query=[("versionId", "garbage")]), "InvalidArgument", **argument)
    assert_names(target.ask("PUT", headers=[("x-amz-mfa", "1 2")]), "NotImplemented", Header="x-amz-mfa")
