"""Sets up access logs and journals, and reads them. boto3 lacks the journal's elements, so those go as raw requests."""

import json
import re
from collections import namedtuple

from botocore.client import BaseClient

from .accounts import new_bucket_name
from .deployment import Deployment
from .lifecycle import keys_of
from .raw_http import Response, send
from .signing import plain

AccessLine = namedtuple(
    "AccessLine",
    "owner bucket time address requester request_id operation key request status error sent size total turn_around "
    "referer agent version host_id signature cipher authentication host tls access_point acl",
)
JournalLine = namedtuple("JournalLine", "owner bucket time operation key size version etag")
FIELD = re.compile(r'\[[^\]]* \+0000\]|"[^"]*"|\S+')
JOURNAL = "<LoggingType>Journal</LoggingType>"
# With this element, only a flush delivers during a test.
HOURLY = "<ObjectRollTime>3600</ObjectRollTime>"


def allow_logs(s3: BaseClient, target: str, keys: str = "*", **more: dict) -> None:
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "logging.s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{target}/{keys}",
    }
    s3.put_bucket_policy(Bucket=target, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement | more]}))


def document(target: str, elements: str = "") -> bytes:
    enabled = f"<TargetBucket>{target}</TargetBucket>{elements}"
    return f"<BucketLoggingStatus><LoggingEnabled>{enabled}</LoggingEnabled></BucketLoggingStatus>".encode()


def call(store: Deployment, method: str, bucket: str, body: bytes = b"", gateway: int = 0) -> Response:
    request = plain(method, f"/{bucket}", store.host, query=[("logging", None)], body=body)
    return send(store.address_of(gateway), store.signer().sign(request))


def flushed_key(answer: Response) -> str | None:
    assert answer.status == 200, answer.body
    found = re.search(r"<FlushedLoggingObject>(.*)</FlushedLoggingObject>", answer.body.decode())
    return found and found[1]


def set_logging(store: Deployment, source: str, target: str, elements: str) -> str | None:
    return flushed_key(call(store, "PUT", source, document(target, elements)))


def flush(store: Deployment, source: str, gateway: int = 0) -> str | None:
    return flushed_key(call(store, "POST", source, gateway=gateway))


def text_in(s3: BaseClient, target: str) -> str:
    return "".join(s3.get_object(Bucket=target, Key=key)["Body"].read().decode() for key in keys_of(s3, target))


def lines_in(s3: BaseClient, target: str) -> list[AccessLine | JournalLine]:
    rows = [[field.strip('"') for field in FIELD.findall(line)] for line in text_in(s3, target).splitlines()]
    return [JournalLine(*row) if len(row) == len(JournalLine._fields) else AccessLine(*row) for row in rows]


def logged_in_new_target(store: Deployment, source: str) -> str:
    """Gives `source` an access log that only a flush delivers. Returns the target."""
    s3, target = store.s3(), new_bucket_name()
    s3.create_bucket(Bucket=target)
    allow_logs(s3, target)
    set_logging(store, source, target, HOURLY)
    return target
