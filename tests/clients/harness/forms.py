"""Builds forms as browsers post them: fields, a file, and a signed policy that says which fields are allowed."""

import base64
import hashlib
import hmac
import json
from datetime import timedelta

from .raw_http import Request
from .signing import ALGORITHM, now

BOUNDARY = "----WebKitFormBoundary7MA4YWxkTrZu0gW"


def part(name, value, more=""):
    """Returns one part of a multipart/form-data body."""
    data = value if isinstance(value, bytes) else value.encode()
    return f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="{name}"{more}\r\n\r\n'.encode() + data + b"\r\n"


def body_of(fields, data=b"the file", file_name="file.txt", after=()):
    """Returns the body of a form: the fields, the file (unless `data` is None), and the fields after the file."""
    parts = [part(name, value) for name, value in fields]
    if data is not None:
        parts.append(part("file", data, f'; filename="{file_name}"\r\nContent-Type: application/x-of-the-part'))
    parts += [part(name, value) for name, value in after]
    return b"".join(parts) + f"--{BOUNDARY}--\r\n".encode()


def post(store, bucket, body, headers=(), kind=f"multipart/form-data; boundary={BOUNDARY}", path=None):
    """Returns the request that posts a form to a bucket."""
    sent = [("Host", store.host), ("Content-Type", kind), ("Content-Length", str(len(body))), *headers]
    return Request("POST", path or f"/{bucket}", [], sent, body)


def document(conditions, minutes=10, **changes):
    """Returns a policy document in base64. `changes` sets top-level JSON fields; the value None removes a field."""
    expiration = (now() + timedelta(minutes=minutes)).strftime("%Y-%m-%dT%H:%M:%S.000Z")
    members = {"expiration": expiration, "conditions": conditions, **changes}
    return encoded(json.dumps({name: value for name, value in members.items() if value is not None}))


def encoded(text):
    """Returns a text in base64."""
    return base64.b64encode(text.encode()).decode()


def claims(store, signer=None):
    """Returns the form fields algorithm, credential and date of Signature Version 4. The policy must allow them."""
    signer = signer or store.signer()
    date = signer.date()
    credential = f"{signer.access_key}/{signer.scope(date)}"
    return [("x-amz-algorithm", ALGORITHM), ("x-amz-credential", credential), ("x-amz-date", date)]


def sign_v4(store, fields, policy, signer=None):
    """Adds `policy` and its version 4 signature to `fields`, which must already contain the result of `claims`."""
    signer = signer or store.signer()
    date = dict(fields)["x-amz-date"]
    signature = hmac.new(signer.key(date), policy.encode(), hashlib.sha256).hexdigest()
    return [*fields, ("policy", policy), ("x-amz-signature", signature)]


def sign_v2(store, fields, policy, access_key=None, secret_key=None):
    """Adds `policy` and its version 2 signature to the fields."""
    secret = (secret_key or store.secret_key).encode()
    signature = base64.b64encode(hmac.new(secret, policy.encode(), hashlib.sha1).digest()).decode()
    return [*fields, ("AWSAccessKeyId", access_key or store.access_key), ("policy", policy), ("signature", signature)]


def signed(store, bucket, fields, conditions=None, **changes):
    """Signs fields correctly with version 4. The policy allows exactly these fields, unless `conditions` are given."""
    fields = [*fields, *claims(store)]
    if conditions is None:
        conditions = [{name: value} for name, value in fields]
    else:
        conditions = [*conditions, *({name: value} for name, value in claims(store))]
    return sign_v4(store, fields, document([{"bucket": bucket}, *conditions], **changes))
