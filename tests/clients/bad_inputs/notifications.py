"""Notification rules, and requests to watch a bucket. See table.py."""

from harness.raw_http import Request

from .table import Arena, case

# Without the test event, this topic is accepted. `outbound-allow` keeps the store from connecting to it.
TOPIC = "NS:http://127.0.0.1:1/"


def rule(more: str = "", topic: str = TOPIC, event: str = "s3:ObjectCreated:*") -> str:
    return f"<TopicConfiguration><Topic>{topic}</Topic><Event>{event}</Event>{more}</TopicConfiguration>"


def filters(*names: str, value: str = "a") -> str:
    rules = "".join(f"<FilterRule><Name>{name}</Name><Value>{value}</Value></FilterRule>" for name in names)
    return f"<Filter><S3Key>{rules}</S3Key></Filter>"


def put(arena: Arena, rules: str, skips_test: str = "true") -> Request:
    body = f"<NotificationConfiguration>{rules}</NotificationConfiguration>".encode()
    headers = [("x-amz-skip-destination-validation", skips_test)]
    return arena.signed("PUT", None, query=[("notification", None)], headers=headers, body=body)


INVALID = {
    "unknown target": rule(topic="arn:aws:sns:us-east-1:123456789012:absent"),
    "no ARN": rule(topic="absent"),
    "no URL": rule(topic="NS:file:///a"),
    "six URLs": rule(topic=TOPIC + f",{TOPIC[3:]}" * 5),
    "unknown event": rule(event="s3:ObjectCreated:Tomorrow"),
    "two prefixes": rule(filters("prefix", "Prefix")),
    "two suffixes": rule(filters("suffix", "suffix")),
    "unknown filter": rule(filters("regex")),
    "long prefix": rule(filters("prefix", value="a" * 1025)),
    "overlap": rule(filters("prefix")) + rule(filters("suffix"), event="s3:ObjectCreated:Put"),
    "same id": rule("<Id>a</Id>") + rule("<Id>a</Id>", event="s3:ObjectRemoved:*"),
}
MALFORMED = {
    "no event": f"<TopicConfiguration><Topic>{TOPIC}</Topic></TopicConfiguration>",
    "no topic": rule().replace(f"<Topic>{TOPIC}</Topic>", ""),
    "unknown element": rule("<Colour/>"),
    "101 rules": "".join(rule(filters("prefix", value=f"{number}/")) for number in range(101)),
}
NOT_BUILT = {"EventBridge": "<EventBridgeConfiguration/>", "replication": rule(event="s3:Replication:*")}


@case(85, 400, "InvalidArgument", each=INVALID)
def invalid_notification(arena: Arena, rules: str) -> Request:
    return put(arena, rules)


@case(85, 400, "InvalidArgument")
def notification_whose_target_does_not_take_the_test(arena: Arena) -> Request:
    return put(arena, rule(), skips_test="false")


@case(85, 400, "MalformedXML", each=MALFORMED)
def malformed_notification(arena: Arena, rules: str) -> Request:
    return put(arena, rules)


@case(85, 501, "NotImplemented", each=NOT_BUILT)
def unsupported_notification(arena: Arena, rules: str) -> Request:
    return put(arena, rules)


@case(85, 400, "InvalidArgument")
def watch_of_an_unknown_event(arena: Arena) -> Request:
    return arena.signed("GET", None, query=[("events", "s3:Tomorrow")])
