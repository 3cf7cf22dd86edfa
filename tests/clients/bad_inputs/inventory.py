"""Inventory configurations. The bucket of the arena "policy" has one, with the id `one`.

Each function with `@case(row, status, code)` builds a bad request, which must get that HTTP status and S3 error code.
`row` only groups related cases. `arena` holds prepared buckets, and builds requests for them. See table.py.
"""

from harness.raw_http import Request

from .table import Arena, case

ID = "<Id>one</Id>"
ENABLED = "<IsEnabled>false</IsEnabled>"
VERSIONS = "<IncludedObjectVersions>All</IncludedObjectVersions>"
SCHEDULE = "<Schedule><Frequency>Weekly</Frequency></Schedule>"
FORMAT = "<Format>CSV</Format>"
BUCKET = "<Bucket>arn:aws:s3:::reports</Bucket>"
DESTINATION = f"<Destination><S3BucketDestination>{BUCKET}{FORMAT}</S3BucketDestination></Destination>"
GOOD = ID + ENABLED + VERSIONS + SCHEDULE + DESTINATION


def query(name: str) -> list:
    return [("inventory", None), *([("id", name)] if name else [])]


def put(arena: Arena, elements: str = GOOD, name: str = "one") -> Request:
    body = f"<InventoryConfiguration>{elements}</InventoryConfiguration>".encode()
    return arena.signed("PUT", None, query=query(name), body=body)


def with_destination(elements: str) -> str:
    return GOOD.replace(FORMAT, FORMAT + elements)


REQUIRED = (ID, ENABLED, VERSIONS, SCHEDULE, FORMAT, BUCKET, DESTINATION)
MALFORMED = {
    **{f"no {element[1 : element.index('>')]}": GOOD.replace(element, "") for element in REQUIRED},
    "two schedules": GOOD + SCHEDULE,
    "hourly": GOOD.replace("Weekly", "Hourly"),
    "unknown format": GOOD.replace("CSV", "JSON"),
    "unknown versions": GOOD.replace(">All<", ">Some<"),
    "unknown field": GOOD + "<OptionalFields><Field>Colour</Field></OptionalFields>",
    "unknown filter": GOOD + "<Filter><Suffix>.jpg</Suffix></Filter>",
    "two encryptions": with_destination("<Encryption><SSE-S3/><SSE-KMS><KeyId>k</KeyId></SSE-KMS></Encryption>"),
    "no key": with_destination("<Encryption><SSE-KMS/></Encryption>"),
}
INVALID = {
    "no ARN": GOOD.replace("arn:aws:s3:::", ""),
    "other region": GOOD.replace(":::", ":west::"),
    "account": with_destination("<AccountId>42</AccountId>"),
    "long prefix": with_destination(f"<Prefix>{'p' * 801}</Prefix>"),
    "prefix of two lines": with_destination("<Prefix>a\nb</Prefix>"),
    "long filter": GOOD + f"<Filter><Prefix>{'p' * 1025}</Prefix></Filter>",
    "key": with_destination("<Encryption><SSE-KMS><KeyId>no key</KeyId></SSE-KMS></Encryption>"),
    "other id": GOOD.replace(ID, "<Id>two</Id>"),
}


@case(85, 400, "MalformedXML", each=MALFORMED, arena="policy")
def malformed_inventory(arena: Arena, elements: str) -> Request:
    return put(arena, elements)


@case(85, 400, "InvalidArgument", each=INVALID, arena="policy")
def invalid_inventory(arena: Arena, elements: str) -> Request:
    return put(arena, elements)


@case(85, 400, "InvalidArgument", each={"slash": "a/b", "dots": "..", "long": "i" * 65, "none": ""}, arena="policy")
def inventory_with_a_bad_id(arena: Arena, name: str) -> Request:
    return put(arena, GOOD.replace(ID, f"<Id>{name}</Id>"), name)


@case(85, 501, "NotImplemented", arena="policy")
def inventory_in_orc(arena: Arena) -> Request:
    return put(arena, GOOD.replace("CSV", "ORC"))


@case(85, 404, "NoSuchConfiguration", each=["GET", "DELETE"], arena="policy")
def unknown_inventory(arena: Arena, method: str) -> Request:
    return arena.signed(method, None, query=query("two"))


@case(85, 400, "InvalidArgument", arena="policy")
def inventory_deleted_without_an_id(arena: Arena) -> Request:
    return arena.signed("DELETE", None, query=query(""))


@case(85, 400, "InvalidArgument", arena="policy")
def inventory_list_with_a_bad_token(arena: Arena) -> Request:
    return arena.signed("GET", None, query=[*query(""), ("continuation-token", "?")])


@case(85, 403, "AccessDenied", each=["GET", "DELETE"], arena="policy")
def inventory_of_another_account(arena: Arena, method: str) -> Request:
    signer = arena.store.signer(access_key=arena.foreigner.access_key, secret_key=arena.foreigner.secret_key)
    return signer.sign(arena.request(method, None, query=query("one")))
