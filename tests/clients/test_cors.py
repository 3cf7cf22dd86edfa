"""CORS: a bucket has rules that say which web pages of other origins may use the bucket from a browser.

Tests the rules, the response headers, and preflights: unsigned OPTIONS requests by which browsers ask for permission.
"""

import pytest
from botocore.exceptions import ClientError

from harness.raw_http import Request, send
from harness.signing import plain

PAGE = "http://page.example"
VARY = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"
RULES = [
    {
        "ID": "uploads",
        "AllowedOrigins": [PAGE, "https://*.page.example"],
        "AllowedMethods": ["PUT", "POST", "GET"],
        "AllowedHeaders": ["x-amz-*", "Content-Type"],
        "ExposeHeaders": ["ETag", "x-amz-request-id"],
        "MaxAgeSeconds": 3000,
    },
    {"AllowedOrigins": ["*"], "AllowedMethods": ["HEAD"]},
]


def set_rules(s3, bucket, rules):
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": rules})


@pytest.fixture
def cors_bucket(s3, bucket):
    """A bucket with RULES."""
    set_rules(s3, bucket, RULES)
    return bucket


def preflight(store, path, origin=PAGE, method="PUT", headers=None, query=(), gateway=0):
    """Sends the OPTIONS request with which a browser asks for permission."""
    asked = [("Origin", origin), ("Access-Control-Request-Method", method), ("Access-Control-Request-Headers", headers)]
    sent = [("Host", store.host), *((name, value) for name, value in asked if value is not None)]
    return send(store.address_of(gateway), Request("OPTIONS", path, list(query), sent))


def cors_headers(answer):
    """Returns the Access-Control headers of an answer."""
    return {
        name.removeprefix("access-control-"): value
        for name, value in answer.headers
        if name.startswith("access-control-")
    }


def test_rules_are_shown_and_removed(s3, cors_bucket):
    assert s3.get_bucket_cors(Bucket=cors_bucket)["CORSRules"] == RULES
    for _ in range(2):
        assert s3.delete_bucket_cors(Bucket=cors_bucket)["ResponseMetadata"]["HTTPStatusCode"] == 204
    with pytest.raises(ClientError, match="NoSuchCORSConfiguration"):
        s3.get_bucket_cors(Bucket=cors_bucket)


@pytest.mark.parametrize("path", ["", "/key", "/no/such/key"])
def test_a_preflight_is_answered_by_the_first_rule_that_fits(store, cors_bucket, path):
    answer = preflight(store, f"/{cors_bucket}{path}", headers="Content-Type, X-Amz-Meta-A")
    assert (answer.status, answer.body, answer.header("vary")) == (200, b"", VARY)
    assert cors_headers(answer) == {
        "allow-origin": PAGE,
        "allow-credentials": "true",
        "allow-methods": "PUT, POST, GET",
        "allow-headers": "content-type, x-amz-meta-a",
        "expose-headers": "ETag, x-amz-request-id",
        "max-age": "3000",
    }


def test_a_rule_for_all_origins_answers_with_a_star(store, cors_bucket):
    answer = preflight(store, f"/{cors_bucket}/key", origin="http://elsewhere.example", method="HEAD")
    assert answer.status == 200
    assert cors_headers(answer) == {"allow-origin": "*", "allow-methods": "HEAD"}


def test_a_rule_with_a_wildcard_returns_the_origin_of_the_request(store, cors_bucket):
    answer = preflight(store, f"/{cors_bucket}/key", origin="https://a.b.page.example")
    assert cors_headers(answer)["allow-origin"] == "https://a.b.page.example"


FORBIDDEN = {
    "another origin": {"origin": "http://elsewhere.example"},
    "another scheme": {"origin": "https://page.example"},
    "a capital letter in the origin": {"origin": "http://Page.example"},
    "another method": {"method": "DELETE"},
    "another header": {"headers": "Authorization"},
    "header for all origins": {"origin": "http://elsewhere.example", "method": "HEAD", "headers": "x-amz-date"},
}


@pytest.mark.parametrize("asked", FORBIDDEN.values(), ids=FORBIDDEN.keys())
def test_a_preflight_that_no_rule_allows_gets_403(store, cors_bucket, asked):
    answer = preflight(store, f"/{cors_bucket}/key", **asked)
    assert (answer.status, answer.error_code(), cors_headers(answer)) == (403, "AccessForbidden", {})


FAULTY = {"no origin": {"origin": None}, "no method": {"method": None}, "unknown method": {"method": "PATCH"}}


@pytest.mark.parametrize("asked", FAULTY.values(), ids=FAULTY.keys())
def test_a_faulty_preflight_is_refused(store, cors_bucket, asked):
    answer = preflight(store, f"/{cors_bucket}/key", **asked)
    assert (answer.status, answer.error_code()) == (400, "BadRequest")


def test_a_bucket_without_rules_allows_nothing(store, s3, bucket):
    answer = preflight(store, f"/{bucket}/key")
    assert (answer.status, answer.error_code()) == (403, "AccessForbidden")
    assert "CORS is not enabled for this bucket" in answer.body.decode()
    nowhere = preflight(store, f"/{bucket}-nowhere/key")
    assert (nowhere.status, nowhere.error_code()) == (403, "AccessForbidden")
    actual = send_from_page(store, bucket)
    assert (actual.status, cors_headers(actual), actual.header("vary")) == (200, {}, None)


def test_a_preflight_needs_no_signature_and_ignores_a_stale_one(store, cors_bucket):
    request = store.signer().presign(plain("PUT", f"/{cors_bucket}/key", store.host), expires="1")
    stale = [(name, "20200101T000000Z" if name == "X-Amz-Date" else value) for name, value in request.query]
    answer = preflight(store, f"/{cors_bucket}/key", query=stale)
    assert (answer.status, cors_headers(answer)["allow-origin"]) == (200, PAGE)
    assert preflight(store, f"/{cors_bucket}/key", origin=None, query=stale).error_code() == "BadRequest"


def send_from_page(store, bucket, key=None, origin=PAGE, method="GET", signer=None, **options):
    """Sends a signed request as a page would, with an Origin header."""
    path = f"/{bucket}" + (f"/{key}" if key else "")
    request = (signer or store.signer()).sign(plain(method, path, store.host, **options))
    return send(store.address, request.with_headers(("Origin", origin)))


ALLOWED = {
    "allow-origin": PAGE,
    "allow-credentials": "true",
    "allow-methods": "PUT, POST, GET",
    "expose-headers": "ETag, x-amz-request-id",
    "max-age": "3000",
}


def test_the_answer_to_a_page_has_the_cors_headers_of_the_matching_rule(store, s3, cors_bucket):
    s3.put_object(Bucket=cors_bucket, Key="key", Body=b"x")
    answer = send_from_page(store, cors_bucket, "key")
    assert (answer.status, answer.body, cors_headers(answer), answer.header("vary")) == (200, b"x", ALLOWED, VARY)
    listing = send_from_page(store, cors_bucket)
    assert (listing.status, cors_headers(listing)) == (200, ALLOWED)
    put = send_from_page(store, cors_bucket, "other", method="PUT", body=b"y")
    assert (put.status, cors_headers(put)) == (200, ALLOWED)
    head = send_from_page(store, cors_bucket, "key", origin="http://elsewhere.example", method="HEAD")
    assert cors_headers(head) == {"allow-origin": "*", "allow-methods": "HEAD"}


def test_a_request_that_fits_no_rule_is_still_performed(store, s3, cors_bucket):
    answer = send_from_page(store, cors_bucket, "key", origin="http://elsewhere.example", method="PUT", body=b"x")
    assert (answer.status, cors_headers(answer), answer.header("vary")) == (200, {}, VARY)
    assert s3.get_object(Bucket=cors_bucket, Key="key")["Body"].read() == b"x"


def test_a_request_without_an_origin_gets_no_cors_headers(store, cors_bucket):
    request = store.signer().sign(plain("GET", f"/{cors_bucket}", store.host))
    answer = send(store.address, request)
    assert (answer.status, cors_headers(answer), answer.header("vary")) == (200, {}, None)


def test_the_header_access_control_request_method_selects_the_cors_rule(store, cors_bucket):
    named = [("Access-Control-Request-Method", "GET")]
    request = store.signer().sign(plain("DELETE", f"/{cors_bucket}/key", store.host))
    answer = send(store.address, request.with_headers(("Origin", PAGE), *named))
    assert (answer.status, cors_headers(answer)) == (204, ALLOWED)


ERRORS = {
    "no such key": (404, "NoSuchKey", {"key": "nothing"}),
    "a wrong checksum": (400, "BadDigest", {"method": "PUT", "body": b"x", "headers": [("x-amz-checksum-crc32", "AAAAAA==")]}),
    "a write with an unknown parameter": (501, "NotImplemented", {"method": "PUT", "query": [("nonsense", None)]}),
    "failed condition": (412, "PreconditionFailed", {"method": "PUT", "body": b"x", "headers": [("If-Match", '"0"')]}),
}


@pytest.mark.parametrize("status, code, asked", ERRORS.values(), ids=ERRORS.keys())
def test_errors_have_cors_headers_so_that_the_page_can_read_them(store, s3, cors_bucket, status, code, asked):
    s3.put_object(Bucket=cors_bucket, Key="key", Body=b"there")
    answer = send_from_page(store, cors_bucket, **{"key": "key", **asked})
    assert (answer.status, answer.error_code(), cors_headers(answer)) == (status, code, ALLOWED)


@pytest.mark.parametrize("gateway", [0, 1])
def test_answers_to_unauthenticated_requests_have_cors_headers(store, s3, cors_bucket, gateway):
    sent = [("Host", store.host), ("Origin", PAGE)]
    anonymous = send(store.address_of(gateway), Request("GET", f"/{cors_bucket}/key", [], sent))
    assert (anonymous.status, anonymous.error_code(), cors_headers(anonymous)) == (403, "AccessDenied", ALLOWED)
    wrong = store.signer(secret_key="wrong").sign(plain("GET", f"/{cors_bucket}/key", store.host))
    refused = send(store.address_of(gateway), wrong.with_headers(("Origin", PAGE)))
    assert (refused.error_code(), cors_headers(refused)) == ("SignatureDoesNotMatch", ALLOWED)


def test_new_cors_rules_apply_at_once_on_every_gateway(store, s3, bucket):
    """Every gateway has cached the bucket's configuration, but must still notice new rules. This includes preflights
    and refused requests, although they never look up an object."""
    gateways = range(len(store.endpoints))
    s3.put_object(Bucket=bucket, Key="key", Body=b"x")
    for gateway in gateways:
        store.s3(gateway).get_object(Bucket=bucket, Key="key")
    for rules, status in ((RULES, 200), (RULES[1:], 403), (RULES, 200)):
        set_rules(s3, bucket, rules)
        expected = ALLOWED if status == 200 else {}
        for gateway in gateways:
            assert preflight(store, f"/{bucket}/key", gateway=gateway).status == status
            sent = [("Host", store.host), ("Origin", PAGE)]
            wrong = store.signer(secret_key="wrong").sign(plain("GET", f"/{bucket}/key", store.host))
            refused = send(store.address_of(gateway), wrong.with_headers(*sent[1:]))
            assert cors_headers(refused) == expected


MINIMAL = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
REFUSED = {
    "no rule": ("", 400, "MalformedXML"),
    "no origin": ("<CORSRule><AllowedMethod>GET</AllowedMethod></CORSRule>", 400, "MalformedXML"),
    "no method": ("<CORSRule><AllowedOrigin>*</AllowedOrigin></CORSRule>", 400, "MalformedXML"),
    "unknown element": (f"<CORSRule>{MINIMAL}<Allowed>1</Allowed></CORSRule>", 400, "MalformedXML"),
    "unknown method": (MINIMAL.replace("GET", "PATCH").join(("<CORSRule>", "</CORSRule>")), 400, "InvalidRequest"),
    "method in lower case": (MINIMAL.replace("GET", "get").join(("<CORSRule>", "</CORSRule>")), 400, "InvalidRequest"),
    "two wildcards": (MINIMAL.replace("*", "http://*.*").join(("<CORSRule>", "</CORSRule>")), 400, "InvalidRequest"),
    "two wildcards in a header": (
        f"<CORSRule>{MINIMAL}<AllowedHeader>*-*</AllowedHeader></CORSRule>",
        400,
        "InvalidRequest",
    ),
    "101 rules": (f"<CORSRule>{MINIMAL}</CORSRule>" * 101, 400, "InvalidRequest"),
    "negative age": (f"<CORSRule>{MINIMAL}<MaxAgeSeconds>-1</MaxAgeSeconds></CORSRule>", 400, "InvalidArgument"),
    "age of 2^31": (f"<CORSRule>{MINIMAL}<MaxAgeSeconds>2147483648</MaxAgeSeconds></CORSRule>", 400, "InvalidArgument"),
    "id that is too long": (f"<CORSRule>{MINIMAL}<ID>{'i' * 256}</ID></CORSRule>", 400, "InvalidArgument"),
    "line break": (f"<CORSRule>{MINIMAL}<ExposeHeader>a&#13;&#10;b</ExposeHeader></CORSRule>", 400, "InvalidArgument"),
}


@pytest.mark.parametrize("inner, status, code", REFUSED.values(), ids=REFUSED.keys())
def test_faulty_rules_are_refused_and_change_nothing(store, s3, cors_bucket, inner, status, code):
    body = f"<CORSConfiguration>{inner}</CORSConfiguration>".encode()
    request = plain("PUT", f"/{cors_bucket}", store.host, query=[("cors", None)], body=body)
    answer = send(store.address, store.signer().sign(request))
    assert (answer.status, answer.error_code()) == (status, code), answer
    assert s3.get_bucket_cors(Bucket=cors_bucket)["CORSRules"] == RULES


def test_put_bucket_cors_without_a_body_is_refused(store, s3, cors_bucket):
    request = plain("PUT", f"/{cors_bucket}", store.host, query=[("cors", None)])
    answer = send(store.address, store.signer().sign(request))
    assert (answer.status, answer.error_code()) == (400, "MissingRequestBodyError"), answer
