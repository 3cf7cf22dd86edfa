"""Invalid documents of `?website`, and of the configurations that are only stored. See table.py."""

from harness.raw_http import Request

from .table import Arena, case

INDEX = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>"
HOST = "<HostName>site.test</HostName>"
ROOTS = {
    "abac": "AbacStatus",
    "accelerate": "AccelerateConfiguration",
    "analytics": "AnalyticsConfiguration",
    "intelligent-tiering": "IntelligentTieringConfiguration",
    "metrics": "MetricsConfiguration",
    "website": "WebsiteConfiguration",
}


def element(name: str, content: str) -> str:
    return f"<{name}>{content}</{name}>"


def put(arena: Arena, kind: str, elements: str, name: str = "") -> Request:
    query = [(kind, None), *([("id", name)] if name else [])]
    return arena.signed("PUT", None, query=query, body=element(ROOTS[kind], elements).encode())


def rules(redirect: str = HOST, condition: str = "<KeyPrefixEquals>a</KeyPrefixEquals>", count: int = 1) -> str:
    rule = element("RoutingRule", element("Condition", condition) + element("Redirect", redirect))
    return INDEX + element("RoutingRules", rule * count)


BAD_DOCUMENTS = {
    "no index": "",
    "no suffix": "<IndexDocument/>",
    "empty suffix": INDEX.replace("index.html", ""),
    "suffix with a slash": INDEX.replace("index.html", "a/b"),
    "empty error key": INDEX + "<ErrorDocument><Key/></ErrorDocument>",
}


@case(85, 400, "InvalidArgument", each=BAD_DOCUMENTS, arena="policy")
def website_with_a_bad_index_or_error_document(arena: Arena, elements: str) -> Request:
    return put(arena, "website", elements)


MALFORMED = {
    "redirect of all and index": element("RedirectAllRequestsTo", HOST) + INDEX,
    "redirect of all without a host": "<RedirectAllRequestsTo/>",
    "empty condition": rules(condition=""),
    "empty redirect": rules(redirect=""),
    "two indexes": INDEX * 2,
    "unknown element": INDEX + "<Tomorrow/>",
}


@case(85, 400, "MalformedXML", each=MALFORMED, arena="policy")
def malformed_website(arena: Arena, elements: str) -> Request:
    return put(arena, "website", elements)


BAD_RULES = {
    "51 rules": rules(count=51),
    **{f"error {code}": rules(condition=element("HttpErrorCodeReturnedEquals", code)) for code in (304, 499, 600, "x")},
    **{f"redirect {code}": rules(element("HttpRedirectCode", code)) for code in (200, 300, 306, 399)},
    "protocol": rules("<Protocol>ftp</Protocol>"),
    "protocol of all": element("RedirectAllRequestsTo", HOST + "<Protocol>ftp</Protocol>"),
    "both replacements": rules("<ReplaceKeyWith>a</ReplaceKeyWith><ReplaceKeyPrefixWith/>"),
    "empty host": rules("<HostName/>"),
    "host with a protocol": rules("<HostName>https://site.test</HostName>"),
    "long key": rules(element("ReplaceKeyWith", "k" * 1025)),
}


@case(85, 400, "InvalidRequest", each=BAD_RULES, arena="policy")
def website_with_a_bad_rule(arena: Arena, elements: str) -> Request:
    return put(arena, "website", elements)


@case(85, 400, "MaxMessageLengthExceeded", arena="policy")
def website_over_128_kib(arena: Arena) -> Request:
    return put(arena, "website", INDEX + " " * (128 << 10))


ID, ENABLED = "<Id>a</Id>", "<Status>Enabled</Status>"
TAG = "<Tag><Key>k</Key><Value>v</Value></Tag>"
TIERING = "<Tiering><Days>90</Days><AccessTier>ARCHIVE_ACCESS</AccessTier></Tiering>"
MALFORMED_STORED = {
    "accelerate": ("accelerate", "<Status>On</Status>"),
    "abac": ("abac", ""),
    "no Id": ("metrics", "", "a"),
    "two conditions": ("metrics", ID + element("Filter", "<Prefix/>" + TAG), "a"),
    "no analysis": ("analytics", ID, "a"),
    "no tiering": ("intelligent-tiering", ID + ENABLED, "a"),
}


@case(85, 400, "MalformedXML", each=MALFORMED_STORED, arena="policy")
def malformed_stored_only_configuration(arena: Arena, arguments: tuple) -> Request:
    return put(arena, *arguments)


INVALID_STORED = {
    "no id": ("metrics", ID),
    "another id": ("metrics", ID, "b"),
    "long id": ("metrics", element("Id", "i" * 65), "i" * 65),
    "too few days": ("intelligent-tiering", ID + ENABLED + TIERING.replace("90", "89"), "a"),
    "a tier twice": ("intelligent-tiering", ID + ENABLED + TIERING * 2, "a"),
}


@case(85, 400, "InvalidArgument", each=INVALID_STORED, arena="policy")
def invalid_stored_only_configuration(arena: Arena, arguments: tuple) -> Request:
    return put(arena, *arguments)


@case(85, 501, "NotImplemented", arena="policy")
def abac_is_switched_on(arena: Arena) -> Request:
    return put(arena, "abac", ENABLED)


@case(85, 400, "InvalidArgument", each=["yesterday"], arena="policy")
def abort_with_a_bad_initiated_time(arena: Arena, text: str) -> Request:
    return arena.signed("DELETE", query=[("uploadId", "1")], headers=[("x-amz-if-match-initiated-time", text)])


@case(101, 501, "NotImplemented")
def delete_of_an_object_with_an_initiated_time(arena: Arena) -> Request:
    return arena.signed("DELETE", headers=[("x-amz-if-match-initiated-time", "Tue, 01 Dec 2026 00:00:00 GMT")])
