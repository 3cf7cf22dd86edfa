"""PutBucketLogging and POST ?logging. See table.py."""

from harness.bucket_logs import document
from harness.raw_http import Request

from .table import Arena, case


def put(arena: Arena, body: bytes) -> Request:
    return arena.signed("PUT", None, query=[("logging", None)], body=body)


def key_format(elements: str) -> str:
    return f"<TargetObjectKeyFormat>{elements}</TargetObjectKeyFormat>"


def key_filter(*names: str) -> str:
    rules = "".join(f"<FilterRule><Name>{name}</Name><Value>v</Value></FilterRule>" for name in names)
    return f"<Filter><S3Key>{rules}</S3Key></Filter>"


MALFORMED = {
    "two targets": "<TargetBucket>second</TargetBucket>",
    "unknown element": "<Colour/>",
    "unknown type": "<LoggingType>Diary</LoggingType>",
    "roll time": "<ObjectRollTime>soon</ObjectRollTime>",
    "batch size": "<RecordsBatchSize>-1</RecordsBatchSize>",
    "two formats": key_format("<SimplePrefix/><PartitionedPrefix/>"),
    "date source": key_format("<PartitionedPrefix><PartitionDateSource>Now</PartitionDateSource></PartitionedPrefix>"),
}
INVALID = {
    "long prefix": f"<TargetPrefix>{'p' * 801}</TargetPrefix>",
    "no roll time": "<ObjectRollTime>0</ObjectRollTime>",
    "long roll time": "<ObjectRollTime>86401</ObjectRollTime>",
    "two prefixes": key_filter("prefix", "Prefix"),
    "unknown rule": key_filter("infix"),
}


@case(85, 400, "MalformedXML", each=MALFORMED, arena="policy")
def malformed_logging(arena: Arena, elements: str) -> Request:
    return put(arena, document(arena.other, elements))


@case(85, 400, "MalformedXML", arena="policy")
def logging_without_a_target(arena: Arena) -> Request:
    return put(arena, b"<BucketLoggingStatus><LoggingEnabled/></BucketLoggingStatus>")


@case(85, 400, "InvalidArgument", each=INVALID, arena="policy")
def invalid_logging(arena: Arena, elements: str) -> Request:
    return put(arena, document(arena.other, elements))


@case(85, 501, "NotImplemented", arena="policy")
def logging_with_a_regular_expression(arena: Arena) -> Request:
    return put(arena, document(arena.other, key_filter("regex")))


TARGETS = {"missing": "{}-missing", "no name": "/", "without the right": "{}"}


@case(85, 400, "InvalidTargetBucketForLogging", each=TARGETS, arena="policy")
def logging_to_a_bad_target(arena: Arena, target: str) -> Request:
    return put(arena, document(target.format(arena.other)))


@case(85, 400, "InvalidRequest", arena="policy")
def flush_without_logging(arena: Arena) -> Request:
    return arena.signed("POST", None, query=[("logging", None)])
