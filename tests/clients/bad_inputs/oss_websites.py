"""OSS's `?website` and `?referer`: invalid documents, and the errors that valid ones cause. See table.py."""

from botocore.client import BaseClient

from harness.raw_http import Request, Response, send

from .arenas import FILL
from .table import Arena, oss_case
from .websites import INDEX, element

IF_MISSING = element("HttpErrorCodeReturnedEquals", "404")
# `outbound-allow` keeps the store from connecting to this address.
URL = "http://127.0.0.1:1/"
ALLOW_EMPTY = element("AllowEmptyReferer", "true")


def put(arena: Arena, kind: str, elements: str) -> Request:
    return arena.oss("PUT", None, query=[(kind, None)], body=element(f"{kind.title()}Configuration", elements).encode())


def rules(redirect: str = "", kind: str = "External", condition: str = IF_MISSING, numbers: tuple = (1,)) -> str:
    rest = element("Condition", condition) + element("Redirect", element("RedirectType", kind) + redirect)
    return element("RoutingRules", "".join(element("RoutingRule", element("RuleNumber", n) + rest) for n in numbers))


def mirror(options: str = "", url: str = URL, condition: str = IF_MISSING) -> str:
    return rules(element("MirrorURL", url) + options, "Mirror", condition)


def fill_mirror(s3: BaseClient, arena: Arena) -> None:
    """Makes a bucket with a mirror rule and referer rules, and a second one with neither."""
    for bucket in (arena.bucket, arena.other):
        s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=arena.bucket, Key="object", Body=b"o" * 100)
    referers = element("AllowEmptyReferer", "false") + element("RefererList", element("Referer", "http://a.test/"))
    referers += element("RefererBlacklist", element("Referer", "http://black.test/"))
    for kind, elements in (("website", mirror()), ("referer", referers)):
        assert send(arena.store.address, put(arena, kind, elements)).status == 200
        arena.oss_settings.append(kind)


FILL["mirror"] = fill_mirror

INVALID = {
    "nothing": "",
    "suffix with a slash": INDEX.replace("index.html", "a/b"),
    "21 rules": rules(numbers=tuple(range(1, 22))),
    "same number": rules(numbers=(1, 1)),
    "number 0": rules(numbers=(0,)),
    "11 header tests": rules(condition=element("IncludeHeader", "<Key>a</Key><Equals>b</Equals>") * 11),
    "redirect 308": rules(element("HttpRedirectCode", "308")),
    "protocol": rules(element("Protocol", "ftp")),
    "both replacements": rules(element("ReplaceKeyWith", "a") + element("EnableReplacePrefix", "true")),
    "key twice": rules(element("ReplaceKeyWith", "${key}${key}")),
    "mirror without 404": mirror(condition=""),
    "mirror without a slash": mirror(url=URL[:-1]),
    "mirror by ftp": mirror(url=URL.replace("http", "ftp")),
    "mirror with a password": mirror(url=URL.replace("//", "//a:b@")),
    "11 passed headers": mirror(element("MirrorHeaders", "<Pass>a</Pass>" * 11)),
    "passed signature": mirror(element("MirrorHeaders", "<Pass>Authorization</Pass>")),
    "value of two lines": mirror(element("MirrorHeaders", "<Set><Key>a</Key><Value>b\nc</Value></Set>")),
}
MALFORMED = {
    "type 3": INDEX.replace("</Suffix>", "</Suffix><Type>3</Type>"),
    "status 500": element("ErrorDocument", "<Key>a</Key><HttpStatus>500</HttpStatus>"),
    "redirect type": rules(kind="Sideways"),
    "element of S3": element("RedirectAllRequestsTo", "<HostName>a.test</HostName>"),
}
NOT_BUILT = {"MirrorProxyPass": "true", "MirrorURLSlave": URL, "MirrorAuth": "<AuthType>S3V4</AuthType>"}


@oss_case(400, "InvalidArgument", each=INVALID, arena="mirror")
def invalid_website(arena: Arena, elements: str) -> Request:
    return put(arena, "website", elements)


@oss_case(400, "MalformedXML", each=MALFORMED, arena="mirror")
def malformed_website(arena: Arena, elements: str) -> Request:
    return put(arena, "website", elements)


@oss_case(501, "NotImplemented", each=list(NOT_BUILT), arena="mirror")
def mirror_option(arena: Arena, name: str) -> Request:
    return put(arena, "website", mirror(element(name, NOT_BUILT[name])))


@oss_case(
    400, "MalformedXML", each={"no flag": "", "no boolean": element("AllowEmptyReferer", "maybe")}, arena="mirror"
)
def malformed_referer(arena: Arena, elements: str) -> Request:
    return put(arena, "referer", elements)


@oss_case(400, "InvalidArgument", each={"pattern": [1025], "list": [1000] * 21}, arena="mirror")
def long_referer(arena: Arena, lengths: list[int]) -> Request:
    patterns = "".join(element("Referer", "a" * length) for length in lengths)
    return put(arena, "referer", ALLOW_EMPTY + element("RefererList", patterns))


def blames_the_referer(response: Response, _: Arena) -> None:
    assert response.header("x-oss-ec").startswith("0003-0000050")


@oss_case(
    403, "AccessDenied", each=["", "http://black.test/", "http://b.test/"], check=blames_the_referer, arena="mirror"
)
def refused_referer(arena: Arena, referer: str) -> Request:
    return arena.oss_signer.presign(arena.put(headers=[("Referer", referer)]))


@oss_case(424, "MirrorFailed", head=True, arena="mirror")
def forbidden_origin(arena: Arena) -> Request:
    return arena.oss(arena.read_method, "missing")


@oss_case(404, "NoSuchWebsiteConfiguration", arena="mirror")
def no_website(arena: Arena) -> Request:
    return arena.oss("GET", path=f"/{arena.other}", query=[("website", None)])
