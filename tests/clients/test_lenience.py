"""Requests of real clients that have only one possible meaning are accepted, unless that would weaken a guard."""

import hashlib
import re
import subprocess
import time
from dataclasses import replace
from datetime import timedelta, timezone
from urllib.parse import quote, urlencode

import pytest
import urllib3

from harness import forms
from harness.checksums import ALGORITHMS, NEWER_ALGORITHMS, checksum, header, md5_base64
from harness.clients import JavaScript, JavaScriptV2
from harness.raw_http import connect, send
from harness.signing import EMPTY_SHA256, STREAMING_UNSIGNED_TRAILER, UNSIGNED, now, plain

BODY = b"some bytes"


class Wire:
    """Builds and sends raw requests for the key `k` of one bucket."""

    def __init__(self, store, bucket):
        self.store, self.bucket, self.signer = store, bucket, store.signer()

    def request(self, method, query=(), headers=(), body=b"", key="k"):
        return plain(method, f"/{self.bucket}/{quote(key)}", self.store.host, query, headers, body)

    def put(self, query=(), headers=()):
        return self.request("PUT", query, headers, BODY)

    def send(self, request, status=200):
        response = send(self.store.address, request)
        assert response.status == status, f"{request.head_bytes()}\n{response}"
        return response

    def signed(self, *arguments, status=200, **options):
        return self.send(self.signer.sign(self.request(*arguments, **options)), status)

    def refusal(self, request, status):
        """Returns the message with which a request is refused."""
        return self.send(request, status).xml().findtext("Message")


@pytest.fixture
def wire(store, bucket):
    return Wire(store, bucket)


@pytest.fixture
def client(request, store, tmp_path):
    adapter = request.param(store, tmp_path)
    yield adapter
    adapter.close()


def with_client(kind):
    return pytest.mark.parametrize("client", [kind], ids=[kind.name], indirect=True)


def put_to(url, headers=None):
    return urllib3.request("PUT", url, body=BODY, headers=headers, retries=False)


def test_the_checksum_of_an_empty_body_is_ignored_only_in_a_query(wire):
    for algorithm in ALGORITHMS + NEWER_ALGORITHMS:
        name, announced = header(algorithm), ("x-amz-sdk-checksum-algorithm", algorithm)
        wire.send(wire.signer.presign(wire.put([(name, checksum(algorithm, b"")), announced])))
        wire.send(wire.signer.presign(wire.put([announced])))
        for request in [
            wire.put([(name, checksum(algorithm, b"x"))]),
            wire.put([], [(name, checksum(algorithm, b""))]),
        ]:
            assert wire.send(wire.signer.sign(request), 400).error_code() == "BadDigest"
    assert wire.signed("GET").body == BODY
    empty = wire.request("PUT", [(header("CRC32"), checksum("CRC32", b""))])
    assert wire.send(wire.signer.presign(empty)).header(header("CRC32")) == checksum("CRC32", b"")


@with_client(JavaScript)
@pytest.mark.parametrize("chosen", [{}, {"ChecksumAlgorithm": "CRC32"}, {"ChecksumAlgorithm": "SHA256"}], ids=str)
def test_a_part_can_be_put_to_a_url_of_the_javascript_sdk(client, s3, bucket, chosen):
    at = {"Bucket": bucket, "Key": "k"}
    at["UploadId"] = s3.create_multipart_upload(**at, **chosen)["UploadId"]
    answer = put_to(client.call("presignPart", params={**at, "PartNumber": 1}))
    assert answer.status == 200, answer.data
    sums = {f"Checksum{name}": answer.headers[header(name)] for name in chosen.values()}
    assert list(sums.values()) == [checksum(name, BODY) for name in chosen.values()]
    parts = [{"PartNumber": 1, "ETag": answer.headers["ETag"], **sums}]
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == BODY


@with_client(JavaScriptV2)
@pytest.mark.parametrize("version", [None, "v4"])
def test_a_url_of_the_old_javascript_sdk_carries_headers(client, s3, bucket, version):
    at = {"Bucket": bucket, "Key": "k"}
    described = {"ContentType": "image/jpeg", "CacheControl": "no-cache", "Metadata": {"a": "b"}}
    params = {**at, **described, "ACL": "private", "ContentMD5": md5_base64(BODY)}
    url = client.call("presignPut", params=params, signatureVersion=version)
    for headers in [{}, {"Content-Type": "image/jpeg", "x-amz-acl": "private"}]:
        assert put_to(url, headers).status == 200
        assert described.items() <= s3.head_object(**at).items()
    assert urllib3.request("PUT", url, body=b"other bytes").status == 400
    assert put_to(url, {"x-amz-acl": "public-read"}).status == 403
    # Only version 2 signs the header Content-Type.
    assert put_to(url, {"Content-Type": "text/html"}).status == (200 if version else 403)


def test_standard_headers_are_harmless_in_a_query(wire):
    query = [("Cache-Control", "no-cache"), ("CONTENT-LENGTH", "1"), ("User-Agent", "x"), ("accept", None)]
    typed = wire.put([*query, ("Content-Type", "image/jpeg")])
    for request, kept in [(typed, "image/jpeg"), (typed.with_headers(("Content-Type", "a/b")), "a/b")]:
        wire.send(wire.signer.presign(request))
        found = wire.signed("GET", [("Range", "bytes=0-1")])
        assert (found.body, found.header("content-type"), found.header("cache-control")) == (BODY, kept, "no-cache")
    old = wire.signer.presign_v2(wire.put(query), f"/{wire.bucket}/k", int(time.time()) + 600)
    wire.send(old)
    wire.send(old.with_query(("Content-Type", "text/html")), 403)
    wire.send(wire.signer.presign(wire.put([("If-None-Match", "*")])), 412)


def test_an_empty_header_does_not_displace_a_value_in_the_query(wire):
    described = [("Content-Type", "image/png"), ("Content-Disposition", "attachment")]
    wire.send(wire.signer.presign(wire.put(described)).with_headers(*[(name, "") for name, _ in described]))
    found = wire.signed("GET")
    assert [(name, found.header(name.lower())) for name, _ in described] == described
    old = wire.signer.presign_v2(wire.put(), f"/{wire.bucket}/k", int(time.time()) + 600)
    wire.send(old.with_query(("Content-Type", "text/html")).with_headers(("Content-Type", "")), 403)


def test_headers_in_the_query_count_against_the_limit_of_headers(wire):
    for name in ["content-type", "Content-Disposition", "x-amz-unknown"]:
        response = wire.send(wire.signer.sign(wire.put([(name, "x" * 15_000)])), 400)
        assert response.error_code() == "RequestHeaderSectionTooLarge"
        assert name.lower() in response.xml().findtext("Message")
    wire.signed("GET", status=404)


def test_long_tags_fit_into_a_query(wire, s3, bucket):
    tags = {f"{number}{'é' * 60}": "é" * 100 for number in range(10)}
    wire.send(wire.signer.presign(wire.put([("x-amz-tagging", urlencode(tags))])))
    assert {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"]} == tags


def test_only_a_write_checks_the_descriptions_in_its_query(wire):
    wire.send(wire.signer.sign(wire.put()))
    for query in [
        [("Content-Type", "a\nb")],
        [("cache-control", "1"), ("Cache-Control", "2")],
        [("cache-control", "1"), ("cache-control", "2")],
    ]:
        assert wire.signed("GET", query).body == BODY
        wire.signed("PUT", query, status=400)


def test_an_empty_body_gets_100_continue(wire):
    for signer, status in [(wire.signer, b"200"), (wire.signer.but(secret_key="wrong"), b"403")]:
        request = signer.sign(wire.request("PUT", headers=[("Expect", "100-continue")]))
        with connect(wire.store.address) as connection, connection.makefile("rb") as answer:
            connection.sendall(request.to_bytes())
            assert answer.readline() + answer.readline() == b"HTTP/1.1 100 Continue\r\n\r\n"
            assert answer.readline().split()[1] == status


def test_an_upload_can_follow_an_empty_upload_on_one_connection(store, bucket):
    s3 = store.s3(read_timeout=20)
    for body in [b"", BODY, b"", BODY]:
        assert s3.put_object(Bucket=bucket, Key="k", Body=body)["ETag"] == f'"{hashlib.md5(body).hexdigest()}"'


def test_a_header_may_be_unsigned_only_if_it_changes_no_meaning(wire):
    wire.send(wire.signer.sign(wire.put(), leave_out=["x-amz-content-sha256", "x-amz-date"]))
    signed, url = wire.signer.sign(wire.put()), wire.signer.presign(wire.put())
    for request in [signed, url]:
        wire.send(request.with_headers(("x-amz-cf-id", "1"), ("x-amz-user-agent", "page"), ("x-amz-acl", "")))
        for name in ["x-amz-acl", "x-amz-tagging", "x-amz-meta-a", "x-amz-storage-class", "x-amz-tomorrow"]:
            assert name in wire.refusal(request.with_headers((name, "private")), 403)
        wire.send(request.with_headers(("x-amz-meta-a", "")), 403)
    wire.send(signed.without_header("x-amz-content-sha256").with_headers(("x-amz-content-sha256", UNSIGNED)), 403)
    hashes = {UNSIGNED: 200, hashlib.sha256(BODY).hexdigest(): 200, EMPTY_SHA256: 400, STREAMING_UNSIGNED_TRAILER: 403}
    for value, status in hashes.items():
        wire.send(url.with_headers(("x-amz-content-sha256", value)), status)


def test_a_proxy_may_change_signed_headers_that_are_about_the_connection(wire):
    changes = [
        ("expect", "100-continue", None),
        ("expect", "100-Continue", None),
        ("transfer-encoding", "chunked", None),
        ("connection", "keep-alive", None),
        ("connection", "Keep-Alive", "close"),
        ("accept-encoding", "identity", "gzip, br"),
        ("x-amz-acl", "", None),
        ("host", "storage.test", "storage.test:443"),
    ]
    for name, signed, sent in changes:
        request = wire.signer.sign(wire.put().without_header(name).with_headers((name, signed)), add_names=[name])
        wire.send(request.without_header(name).with_headers(*([(name, sent)] if sent else [])))
    get = wire.signer.sign(wire.request("GET", headers=[("Content-Length", "0")]), add_names=["content-length"])
    wire.send(get.without_header("Content-Length"))
    for name, value in [("if-none-match", "*"), ("x-amz-meta-a", ""), ("content-md5", md5_base64(BODY))]:
        assert name in wire.refusal(wire.signer.sign(wire.put([], [(name, value)])).without_header(name), 403)
    limited = wire.signer.presign(wire.put(), signed=("content-length", "host")).without_header("Content-Length")
    wire.send(replace(limited.with_headers(("Transfer-Encoding", "chunked")), body=b"1\r\nx\r\n0\r\n\r\n"), 403)


def test_curl_can_sign_requests_without_a_body(store, s3, bucket):
    def curl(target, *options, secret=store.secret_key):
        signing = ["--aws-sigv4", f"aws:amz:{store.region}:s3", "--user", f"{store.access_key}:{secret}"]
        command = ["curl", "-s", "--noproxy", "*", "-w", " %{http_code}", *signing, *options]
        return subprocess.run([*command, f"{store.endpoint}/{bucket}{target}"], capture_output=True, check=True).stdout

    s3.put_object(Bucket=bucket, Key="a/k", Body=BODY)
    assert curl("/a/k") == BODY + b" 200"
    assert curl("/a/k", secret="wrong").endswith(b" 403")
    assert b"<Key>a/k</Key>" in curl("?prefix=a/&list-type=2")
    assert b"FULL_CONTROL" in curl("/a/k?acl")
    assert curl("/a/k", "-X", "DELETE") == b" 204"


def test_a_date_is_read_in_every_spelling(wire):
    wire.send(wire.signer.sign(wire.put()))
    spellings = ["Tue, 9 Aug {} 01:01:01 " + zone for zone in ["GMT", "UTC", "+0000", "-0700", "CEST"]]
    for spelling in [*spellings, "Tue Aug 09 {} 01:01:01 GMT+0200 (CEST)", "{}-08-09 01:01:01+0000"]:
        past, future = spelling.format(2022), spelling.format(2099)
        wire.signed("GET", headers=[("If-Unmodified-Since", past)], status=412)
        wire.signed("GET", headers=[("If-Unmodified-Since", future)])
        wire.signed("GET", headers=[("If-Modified-Since", future)], status=304)
        copy = [("x-amz-copy-source", f"{wire.bucket}/k"), ("x-amz-copy-source-if-unmodified-since", past)]
        wire.signed("PUT", headers=copy, key="copy", status=412)
    in_an_hour = (now() + timedelta(hours=1)).astimezone(timezone(timedelta(hours=-7)))
    wire.signed("GET", headers=[("If-Modified-Since", f"{in_an_hour:%a, %d %b %Y %H:%M:%S %z}")], status=304)


def test_a_form_may_have_any_clear_expiration_and_empty_fields(store, bucket):
    empty = {"acl": "", "x-amz-storage-class": "", "x-amz-security-token": "", "tagging": ""}
    for spelling in ["{}-11-29 04:17:03.123456+00:00", "{}-11-29T04:17:03+0000"]:
        for year, status in [(2099, 204), (2020, 403)]:
            fields = forms.signed(store, bucket, [("key", "k"), *empty.items()], expiration=spelling.format(year))
            response = send(store.address, forms.post(store, bucket, forms.body_of(fields)))
            assert response.status == status, response


def test_an_empty_optional_header_is_absent(wire):
    names = """acl storage-class server-side-encryption security-token tagging mfa sdk-checksum-algorithm grant-read
        server-side-encryption-customer-algorithm object-lock-mode copy-source-range website-redirect-location"""
    empty = [(f"x-amz-{name}", "") for name in names.split()] + [("If-Match", ""), ("If-Unmodified-Since", "")]
    wire.send(wire.signer.sign(wire.put([], empty)))
    wire.send(wire.signer.presign(wire.put(empty)))
    assert wire.signed("GET", headers=empty).body == BODY
    wire.signed("PUT", headers=[("x-amz-copy-source", "")], status=400)
    assert wire.signed("GET").body == BODY
    wire.signed("DELETE", headers=empty, status=204)


def test_an_empty_part_of_a_signature_is_refused_by_name(wire):
    assert "Authorization" in wire.refusal(wire.request("GET", headers=[("Authorization", "")]), 403)
    assert "x-amz-content-sha256" in wire.refusal(wire.request("GET", headers=[("x-amz-content-sha256", "")]), 400)


def test_a_read_may_have_an_empty_part_number_or_an_encoding_in_capitals(wire):
    wire.signed("PUT", body=BODY, key="ü")
    assert wire.signed("GET", [("partNumber", "")], key="ü").body == BODY
    assert b"<Key>%C3%BC</Key>" in wire.signed("GET", [("encoding-type", "URL")], key="").body


def test_elements_are_read_in_every_spelling(wire, s3, bucket):
    for root, part in [("CompletedMultipartUpload", "Part"), ("completemultipartupload", "Parts")]:
        at = {"Bucket": bucket, "Key": "k"}
        upload = s3.create_multipart_upload(**at)["UploadId"]
        etag = s3.upload_part(**at, UploadId=upload, PartNumber=1, Body=BODY)["ETag"]
        body = f"<{root}><{part}><Etag>{etag}</Etag><partNumber>1</partNumber><ChecksumSHA1/></{part}></{root}>"
        assert wire.signed("POST", [("uploadId", upload)], body=body.encode()).error_code() is None
    body = b"<tagging><tagset><tag><KEY>a</KEY><value>b</value></tag></tagset></tagging>"
    wire.signed("PUT", [("tagging", None)], body=body)
    assert s3.get_object_tagging(**at)["TagSet"] == [{"Key": "a", "Value": "b"}]
    body = b"<VersioningConfiguration><status>Enabled</status><MFADelete>Disabled</MFADelete></VersioningConfiguration>"
    wire.signed("PUT", [("versioning", None)], body=body, key="")
    body = b"<delete><Objects><key>k</key><VersionID>null</VersionID></Objects></delete>"
    wire.signed("POST", [("delete", None)], [("Content-MD5", md5_base64(body))], body, key="")
    assert not {"Versions", "DeleteMarkers"} & s3.list_object_versions(Bucket=bucket).keys()


MALFORMED = [
    ("tagging", "<Retention/>", "Retention"),
    ("tagging", "<Tagging/>", "TagSet"),
    ("tagging", "<Tagging><TagSet><Tag><Key>a</Key><Key>b</Key></Tag></TagSet></Tagging>", "Key"),
    ("tagging", "<Tagging><TagSet><Tag></TagSet></Tagging>", "Tag"),
    ("tagging", "no XML", "Tagging"),
    ("versioning", "<VersioningConfiguration><Status>On</Status></VersioningConfiguration>", "Status"),
    ("cors", "<CORSConfiguration><CORSRule><Nonsense/></CORSRule></CORSConfiguration>", "Nonsense"),
    ("cors", "<CORSConfiguration><CORSRule/></CORSConfiguration>", "AllowedOrigin"),
    ("acl", "<AccessControlPolicy><Owner/></AccessControlPolicy>", "ID"),
    (
        "publicAccessBlock",
        "<PublicAccessBlock><BlockPublicAcls>no</BlockPublicAcls></PublicAccessBlock>",
        "BlockPublicAcls",
    ),
]


def test_a_refusal_names_the_element_header_or_parameter(wire):
    for resource, body, element in MALFORMED:
        request = wire.request("PUT", [(resource, None)], body=body.encode(), key="")
        assert f"<{element}>" in wire.refusal(wire.signer.sign(request), 400)
    for name in ["acl", "storage-class", "server-side-encryption", "sdk-checksum-algorithm", "expected-bucket-owner"]:
        assert f"x-amz-{name}" in wire.refusal(wire.signer.sign(wire.put([], [(f"x-amz-{name}", "nonsense")])), 400)
    assert "x-amz-mfa" in wire.refusal(wire.signer.sign(wire.put([], [("x-amz-mfa", "1")])), 501)
    for name in ["tomorrow", "prefix", "lifecycle"]:
        assert name in wire.refusal(wire.signer.sign(wire.put([(name, "1")])), 501)
    old = wire.signer.presign_v2(wire.put([("tomorrow", "1")]), f"/{wire.bucket}/k", int(time.time()) + 600)
    assert "tomorrow" in wire.refusal(old, 403)


def test_control_characters_in_keys_come_back_as_references(wire):
    key, written = "a\x01/b\x1b\ufffe", b"<Key>a&#x1;/b&#x1b;&#xfffe;</Key>"
    assert written in wire.signed("GET", key=key, status=404).body
    begun = wire.signed("POST", [("uploads", None)], key=key).body
    upload = [("uploadId", re.search(b"<UploadId>(.*?)<", begun)[1].decode())]
    etag = wire.signed("PUT", [*upload, ("partNumber", "1")], body=BODY, key=key).header("etag")
    parts = (
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    )
    answers = [begun, wire.signed("GET", upload, key=key).body, wire.signed("GET", [("uploads", None)], key="").body]
    answers.append(wire.signed("POST", upload, body=parts.encode(), key=key).body)
    for listing in [[], [("list-type", "2")], [("versions", None)]]:
        answers.append(wire.signed("GET", listing, key="").body)
        folders = wire.signed("GET", [*listing, ("prefix", "a\x01"), ("delimiter", "/")], key="").body
        assert re.findall(b"<Prefix>(.*?)<", folders) == [b"a&#x1;", b"a&#x1;/"]
    body = b"<Delete><Object>" + written + b"</Object></Delete>"
    answers.append(wire.signed("POST", [("delete", None)], [("Content-MD5", md5_base64(body))], body, key="").body)
    assert [answer for answer in answers if written not in answer] == []
    wire.signed("GET", key=key, status=404)


@pytest.mark.slow
def test_urls_of_version_2_live_for_years_unless_a_setting_limits_them(own_server):
    def url(seconds):
        return wire.signer.presign_v2(wire.put(), "/shared/k", int(time.time()) + seconds)

    own_server.start()
    own_server.s3().create_bucket(Bucket="shared")
    wire = Wire(own_server, "shared")
    wire.send(url(315_360_000))
    own_server.stop()
    own_server.settings["CAIRN_SIGV2_URL_LIFETIME_MAX"] = "1h"
    own_server.start()
    wire.send(url(3_600))
    assert "sigv2-url-lifetime-max" in wire.refusal(url(4_200), 403)
    wire.send(wire.signer.presign(wire.put(), expires="604800"))
