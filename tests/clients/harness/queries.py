"""SelectObjectContent with boto3."""

import json

from botocore.client import BaseClient
from botocore.eventstream import EventStream

ALL = "SELECT * FROM S3Object"
CSV = {"CSV": {"FileHeaderInfo": "USE"}}
LINES = {"JSON": {"Type": "LINES"}}
PARQUET = {"Parquet": {}}


def events(
    s3: BaseClient, query: str = ALL, source: dict = CSV, output: dict | None = None, **options: object
) -> EventStream:
    """Starts a query, and returns its stream of events. `options` name at least the bucket and the key."""
    formats = {"InputSerialization": source, "OutputSerialization": output or {"CSV": {}}}
    return s3.select_object_content(Expression=query, ExpressionType="SQL", **formats, **options)["Payload"]


def select(*arguments: object, **options: object) -> str:
    """Returns the whole result of a query as text."""
    found = list(events(*arguments, **options))
    assert found[-1] == {"End": {}}
    return b"".join(event["Records"]["Payload"] for event in found if "Records" in event).decode()


def records(*arguments: object, **options: object) -> list[dict]:
    """Returns the result of a query as dictionaries."""
    return [json.loads(line) for line in select(*arguments, output={"JSON": {}}, **options).split("\n")[:-1]]
