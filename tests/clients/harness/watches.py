"""Watches a bucket, and reads its events from the open answer."""

import http.client
import json

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from .accounts import Keys
from .deployment import Deployment
from .waiting import DEADLINE_SECONDS


def watch(store: Deployment, bucket: str, keys: Keys | None = None, query: str = "") -> http.client.HTTPResponse:
    """Returns the open answer of the first gateway."""
    path, keys = f"/{bucket}?events=s3%3AObjectCreated%3A%2A{query}", keys or store
    request = AWSRequest("GET", store.endpoint + path)
    S3SigV4Auth(Credentials(keys.access_key, keys.secret_key), "s3", "us-east-1").add_auth(request)
    connection = http.client.HTTPConnection(store.host, timeout=DEADLINE_SECONDS)
    connection.request("GET", path, headers={**request.headers, "Connection": "close"})
    return connection.getresponse()


def next_event(answer: http.client.HTTPResponse) -> tuple[str, str]:
    [record] = json.loads(next(line for line in answer if line.strip()))["Records"]
    return record["eventName"], record["s3"]["object"]["key"]
