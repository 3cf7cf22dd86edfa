"""Uploads with a malformed callback. They are refused before the object is stored."""

import json

from harness.forms import encoded
from harness.raw_http import Request

from .oss_forms import form
from .table import Arena, oss_case

# Nothing connects to this URL: the upload fails first, and `outbound-allow` excludes the address.
URL = "http://127.0.0.1:1/"


def callback(**changes: str | None) -> str:
    return encoded(json.dumps({"callbackUrl": URL, "callbackBody": "a=${x:a}"} | changes))


MALFORMED = {
    "not base64": "%%%",
    "not an object": encoded("[]"),
    "over 5 KB": callback(callbackBody="a" * 4000),
    "no URL": callback(callbackUrl=""),
    "six URLs": callback(callbackUrl=";".join([URL] * 6)),
    "ftp": callback(callbackUrl="ftp://127.0.0.1/"),
    "login": callback(callbackUrl="http://ann:secret@127.0.0.1:1/"),
    "port": callback(callbackUrl="127.0.0.1:99999/"),
    "host": callback(callbackHost="a\r\nb: c"),
    "no body": callback(callbackBody=None),
    "open variable": callback(callbackBody="${size"),
    "unknown variable": callback(callbackBody="${colour}"),
    "type": callback(callbackBodyType="text/xml"),
}
VARIABLES = {"no prefix": {"a": "1"}, "capital": {"x:A": "1"}, "list": {"x:a": []}, "huge body": {"x:a": "a" * 3000}}


@oss_case(400, "InvalidArgument", each=MALFORMED)
def malformed(a: Arena, text: str) -> Request:
    return a.oss("PUT", headers=[("x-oss-callback", text)])


@oss_case(400, "InvalidArgument", each=VARIABLES)
def bad_variables(a: Arena, variables: dict) -> Request:
    query = [("callback", callback(callbackBody="${x:a}" * 30)), ("callback-var", encoded(json.dumps(variables)))]
    return a.oss("PUT", query=query)


@oss_case(400, "InvalidArgument")
def in_header_and_query(a: Arena) -> Request:
    return a.oss("PUT", query=[("callback", callback())], headers=[("x-oss-callback", callback())])


@oss_case(400, "InvalidArgument")
def malformed_in_a_form(a: Arena) -> Request:
    return form(a, ("callback", "%%%"))


@oss_case(400, "InvalidArgument")
def malformed_in_a_completion(a: Arena) -> Request:
    query = [("uploadId", a.ids["upload"]), ("callback", "%%%")]
    return a.oss("POST", "upload", query=query, headers=[("x-oss-complete-all", "yes")])


@oss_case(501, "NotImplemented")
def newer_signature(a: Arena) -> Request:
    return a.oss("PUT", headers=[("x-oss-callback", callback(signatureVersion="2.0"))])


@oss_case(501, "NotImplemented")
def on_a_copy(a: Arena) -> Request:
    return a.oss("PUT", headers=[("x-oss-callback", callback()), ("x-oss-copy-source", a.path("stripes"))])


@oss_case(501, "NotImplemented")
def on_an_append(a: Arena) -> Request:
    return a.oss("POST", "new", query=[("append", None), ("position", "0")], headers=[("x-oss-callback", callback())])
