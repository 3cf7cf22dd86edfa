"""Unsupported features, and invalid options of supported features.

A write with an unknown sub-resource or an unsupported header gets 501 and stores nothing.

Each function with `@case(row, status, code)` builds a bad request, which must get that HTTP status and S3 error code.
`row` only groups related cases. `arena` holds prepared buckets, and builds requests for them. See table.py.
"""

from harness.checksums import md5_base64

from .table import case

SSE_C = [
    ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
    ("x-amz-server-side-encryption-customer-key", "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="),
    ("x-amz-server-side-encryption-customer-key-MD5", "KYvwGXoFFJ42a2u2GDWhwQ=="),
]
UNSUPPORTED = {
    "an unknown condition": [("x-amz-if-tomorrow", "1")],
    "an unknown lock": [("x-amz-object-lock-tomorrow", "1")],
    "an unknown encryption": [("x-amz-server-side-encryption-tomorrow", "1")],
    "an event hold": [("x-amz-object-lock-event-hold", "ON")],
    "MFA": [("x-amz-mfa", "serial 123456")],
    "a condition of deletes": [("x-amz-if-match-size", "1")],
    "the source of a rename": [("x-amz-rename-source", "object")],
}


@case(105, 501, "NotImplemented", each=UNSUPPORTED)
def header_that_a_put_does_not_support(arena, headers):
    return arena.signed_put(headers=headers)


@case(105, 501, "NotImplemented")
def tags_on_a_copy_that_keeps_the_tags_of_its_source(arena):
    headers = [("x-amz-copy-source", f"{arena.bucket}/object"), ("x-amz-tagging", "a=1")]
    return arena.signed_put("copy", body=b"", headers=headers)


@case(73, 400, "InvalidStorageClass", each=["NONSENSE", "standard"])
def unknown_storage_class(arena, name):
    return arena.signed_put(headers=[("x-amz-storage-class", name)])


@case(73, 400, "InvalidStorageClass")
def unknown_storage_class_of_an_upload(arena):
    return arena.signed("POST", query=[("uploads", None)], headers=[("x-amz-storage-class", "NONSENSE")])


LOCKS = {
    "retention": [
        ("x-amz-object-lock-mode", "GOVERNANCE"),
        ("x-amz-object-lock-retain-until-date", "2099-01-01T00:00:00Z"),
    ],
    "legal hold": [("x-amz-object-lock-legal-hold", "ON")],
}


@case(102, 400, "InvalidRequest", each=LOCKS)
def lock_without_a_checksum_of_the_body(arena, headers):
    return arena.signed_put(headers=headers)


@case(95, 400, "InvalidRequest", each=LOCKS)
def lock_in_a_bucket_without_object_lock(arena, headers):
    return arena.signed_put(headers=[("Content-MD5", md5_base64(b"x")), *headers], body=b"x")


@case(95, 400, "InvalidArgument", each={
    "bad mode": [("x-amz-object-lock-mode", "FIRM"), ("x-amz-object-lock-retain-until-date", "2099-01-01T00:00:00Z")],
    "bad date": [("x-amz-object-lock-mode", "GOVERNANCE"), ("x-amz-object-lock-retain-until-date", "soon")],
    "mode without a date": [("x-amz-object-lock-mode", "GOVERNANCE")],
    "bad hold": [("x-amz-object-lock-legal-hold", "MAYBE")],
})  # fmt: skip
def malformed_lock(arena, headers):
    return arena.signed_put(headers=headers)


TAGS = {
    "key twice": "a=1&a=2",
    "forbidden character": "a=%3C%3E",
    "long key": "k" * 129 + "=1",
    "long value": "a=" + "v" * 257,
}


@case(74, 400, "InvalidTag", each=TAGS)
def malformed_tags(arena, tags):
    return arena.signed_put(headers=[("x-amz-tagging", tags)])


@case(74, 400, "InvalidArgument")
def tags_that_cannot_be_decoded(arena):
    return arena.signed_put(headers=[("x-amz-tagging", "a=%zz")])


@case(74, 400, "BadRequest")
def too_many_tags(arena):
    return arena.signed_put(headers=[("x-amz-tagging", "&".join(f"k{n}=v" for n in range(11)))])


@case(95, 400, "MalformedXML", each=["tagging", "retention", "legal-hold"])
def wrong_document_for_a_key(arena, name):
    return arena.signed_put(query=[(name, None)], body=b"<Configuration/>")


@case(0, 400, "MalformedXML", each=["tagging", "object-lock"])
def wrong_document_for_a_bucket(arena, name):
    return arena.signed("PUT", None, query=[(name, None)], body=b"<Configuration/>")


@case(0, 400, "InvalidWriteOffset", each=["0", "4611686018427387904"])
def append_elsewhere_than_at_the_end(arena, offset):
    return arena.signed_put(headers=[("x-amz-write-offset-bytes", offset)])


@case(0, 400, "InvalidArgument", each=["-1", "+1", "1.5", "x"])
def append_at_a_malformed_offset(arena, offset):
    return arena.signed_put(headers=[("x-amz-write-offset-bytes", offset)])


@case(0, 404, "NoSuchKey")
def rename_of_a_missing_key(arena):
    headers = [("x-amz-rename-source", "no-key")]
    return arena.signed_put("renamed", body=b"", query=[("renameObject", None)], headers=headers)


@case(75, 400, "InvalidArgument")
def unknown_acl(arena):
    return arena.signed_put(headers=[("x-amz-acl", "nonsense")])


@case(75, 400, "InvalidArgument", each={
    "an unknown id": [("x-amz-grant-read", 'id="0123"')],
    "an unknown group": [("x-amz-grant-read", 'uri="http://acs.amazonaws.com/groups/global/Nobody"')],
    "no grantee at all": [("x-amz-grant-write-acp", "everybody")],
})  # fmt: skip
def bad_grant(arena, headers):
    return arena.signed_put(headers=headers)


@case(75, 400, "InvalidArgument")
def unknown_acl_of_a_bucket(arena):
    return arena.sign(arena.request("PUT", path="/asks-for-nonsense", headers=[("x-amz-acl", "nonsense")]))


@case(101, 501, "NotImplemented", each=["GET", "PUT", "DELETE", "POST"])
def unknown_sub_resource_of_a_bucket(arena, method):
    return arena.signed(method, None, query=[("nonsense", None)])


@case(101, 501, "NotImplemented", each=["PUT", "DELETE", "POST"])
def unknown_sub_resource_in_a_write_of_a_key(arena, method):
    return arena.signed(method, query=[("nonsense", None)], body=b"x" if method == "PUT" else b"")


@case(101, 501, "NotImplemented", each=["PUT", "DELETE", "POST"])
def unknown_parameter_in_a_write_of_a_key(arena, method):
    return arena.signed(method, query=[("nonsense", "1")], body=b"x" if method == "PUT" else b"")


@case(101, 405, "MethodNotAllowed", each=["PATCH", "FROB"])
def unknown_method(arena, method):
    return arena.signed(method)


CONFIGURATIONS = [
    "metadataInventoryTable", "metadataJournalTable",
]  # fmt: skip


@case(101, 501, "NotImplemented", each=CONFIGURATIONS)
def unsupported_configuration_of_a_bucket(arena, name):
    return arena.signed("PUT", None, query=[(name, None)], body=b"<Configuration/>")


@case(101, 501, "NotImplemented", each=["torrent"])
def unsupported_sub_resource_of_a_key(arena, name):
    return arena.signed("GET", query=[(name, None)])


@case(0, 403, "AccessForbidden")
def preflight_where_the_bucket_has_no_rules(arena):
    headers = [("Origin", "https://example.org"), ("Access-Control-Request-Method", "PUT")]
    return arena.request("OPTIONS", headers=headers)


OTHER_MD5 = ("x-amz-server-side-encryption-customer-key-MD5", "1B2M2Y8AsgTpgAmY7PhCfg==")
SHORT_KEY = ("x-amz-server-side-encryption-customer-key", "c2hvcnQ=")
BAD_CUSTOMER_KEYS = {
    "no algorithm": SSE_C[1:],
    "no MD5": SSE_C[:2],
    "no key": [SSE_C[0], SSE_C[2]],
    "short key": [SSE_C[0], SHORT_KEY, SSE_C[2]],
    "other MD5": [*SSE_C[:2], OTHER_MD5],
    "other algorithm": [("x-amz-server-side-encryption-customer-algorithm", "DES"), *SSE_C[1:]],
}


@case(70, 400, "InvalidArgument", each=BAD_CUSTOMER_KEYS)
def put_with_a_bad_customer_key(arena, headers):
    return arena.signed_put(headers=headers)


@case(70, 400, "InvalidArgument", each=BAD_CUSTOMER_KEYS)
def get_with_a_bad_customer_key(arena, headers):
    return arena.signed("GET", headers=headers)


@case(0, 400, "InvalidRequest", each=["GET"])
def read_of_a_plain_object_with_a_customer_key(arena, method):
    return arena.signed(method, headers=SSE_C)


@case(0, 400, "KMS.NotFoundException")
def put_with_a_missing_kms_key(arena):
    kms = [("x-amz-server-side-encryption", "aws:kms"), ("x-amz-server-side-encryption-aws-kms-key-id", "no-such-key")]
    return arena.signed_put(headers=kms)


@case(69, 400, "InvalidArgument", each=["DES", "aes256", "aws:nonsense"])
def unknown_encryption(arena, algorithm):
    return arena.signed_put(headers=[("x-amz-server-side-encryption", algorithm)])


INTERNAL = ["x-cairn-internal", "x-minio-source-etag", "x-amz-replication-status"]


@case(72, 403, "AccessDenied", each=INTERNAL)
def put_with_an_internal_header(arena, name):
    return arena.signed_put(headers=[(name, "1")])
