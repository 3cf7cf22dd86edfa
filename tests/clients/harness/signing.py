"""Computes AWS signatures by hand, so that a test can deliberately corrupt any component.

`test_signing.py` checks that the uncorrupted signatures match botocore's.
"""

import base64
import hashlib
import hmac
from dataclasses import dataclass, replace
from datetime import datetime, timedelta, timezone
from urllib.parse import quote, unquote_to_bytes

from .raw_http import Request, encode_pair

ALGORITHM = "AWS4-HMAC-SHA256"
EMPTY_SHA256 = hashlib.sha256(b"").hexdigest()
UNSIGNED = "UNSIGNED-PAYLOAD"
STREAMING_SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
STREAMING_SIGNED_TRAILER = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
STREAMING_UNSIGNED_TRAILER = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"


def sha256_hex(data):
    return hashlib.sha256(data).hexdigest()


def _hmac(key, text):
    return hmac.new(key, text.encode(), hashlib.sha256).digest()


def amz_date(moment):
    """Returns a time in the format of x-amz-date."""
    return moment.strftime("%Y%m%dT%H%M%SZ")


def now():
    return datetime.now(timezone.utc)


@dataclass(frozen=True)
class Signer:
    """Signs requests with a key pair. A test can replace any field with a wrong value.

    The credential scope names the day, region and service of a signature: `20260101/us-east-1/s3/aws4_request`."""

    access_key: str
    secret_key: str
    region: str = "us-east-1"
    service: str = "s3"
    terminator: str = "aws4_request"
    algorithm: str = ALGORITHM
    skew: timedelta = timedelta(0)
    scope_day: str | None = None

    def but(self, **changes):
        """Returns a copy with some fields replaced."""
        return replace(self, **changes)

    def date(self):
        """Returns the x-amz-date for now, shifted by `skew`."""
        return amz_date(now() + self.skew)

    def scope(self, date):
        """Returns the credential scope."""
        return f"{self.scope_day or date[:8]}/{self.region}/{self.service}/{self.terminator}"

    def key(self, date):
        """Returns the signing key of the credential scope."""
        day = _hmac(b"AWS4" + self.secret_key.encode(), self.scope_day or date[:8])
        return _hmac(_hmac(_hmac(day, self.region), self.service), self.terminator)

    def signature(self, date, canonical):
        """Returns the signature of a canonical request."""
        text = "\n".join([ALGORITHM, date, self.scope(date), sha256_hex(canonical.encode("utf-8", "surrogateescape"))])
        return hmac.new(self.key(date), text.encode(), hashlib.sha256).hexdigest()

    def sign(self, request, payload_hash=None, leave_out=(), add_names=(), date_header="x-amz-date", hash_header=True):
        """Adds a signature in the Authorization header. Headers in `leave_out` are sent but not signed; those in
        `add_names` are signed but not sent."""
        if payload_hash is None:
            payload_hash = request.header("x-amz-content-sha256") or sha256_hex(request.body)
        date = request.header("x-amz-date") or self.date()
        if date_header and not request.header("x-amz-date"):
            request = request.with_headers((date_header, date))
        if hash_header and request.header("x-amz-content-sha256") is None:
            request = request.with_headers(("x-amz-content-sha256", payload_hash))
        names = signed_names(request, leave_out, add_names)
        signature = self.signature(date, canonical_request(request, names, payload_hash))
        value = (
            f"{self.algorithm} Credential={self.access_key}/{self.scope(date)}, "
            f"SignedHeaders={';'.join(names)}, Signature={signature}"
        )
        return request.with_headers(("Authorization", value))

    def presign(self, request, expires="900", drop=(), signed=("host",), extra=()):
        """Adds a signature to the query string. Leaves out the parameters in `drop`, and adds those in `extra` after
        signing."""
        date = self.date()
        parameters = [
            ("X-Amz-Algorithm", self.algorithm),
            ("X-Amz-Credential", f"{self.access_key}/{self.scope(date)}"),
            ("X-Amz-Date", date),
            ("X-Amz-Expires", expires),
            ("X-Amz-SignedHeaders", ";".join(signed)),
        ]
        request = request.with_query(*(pair for pair in parameters if pair[0] not in drop))
        signature = self.signature(date, canonical_request(request, list(signed), UNSIGNED))
        if "X-Amz-Signature" not in drop:
            request = request.with_query(("X-Amz-Signature", signature))
        return request.with_query(*extra)

    def presign_v2(self, request, resource, expires_at):
        """Presigns a request with Signature Version 2. `resource` is the canonical resource with its sub-resources."""
        text = f"{request.method}\n\n\n{expires_at}\n{resource}"
        digest = hmac.new(self.secret_key.encode(), text.encode(), hashlib.sha1).digest()
        return request.with_query(
            ("AWSAccessKeyId", self.access_key),
            ("Expires", str(expires_at)),
            ("Signature", base64.b64encode(digest).decode()),
        )


def signed_names(request, leave_out=(), add_names=()):
    """Returns the names of the headers to sign, in order."""
    skipped = {"authorization", "content-length", "transfer-encoding", "expect", "connection", "user-agent"}
    names = {name.lower() for name, _ in request.headers} - skipped
    return sorted((names | set(add_names)) - set(leave_out))


def canonical_request(request, names, payload_hash):
    """Returns the canonical request: the normalised text of a request that Signature Version 4 signs. Unlike other
    AWS services, S3 percent-encodes the path once, not twice."""
    path = quote(unquote_to_bytes(request.path.encode("utf-8", "surrogateescape")), safe="/-_.~")
    # Sorted by name, then by value. Sorting the joined `name=value` texts would put `select-type` before `select`.
    by_name = sorted(request.query, key=lambda pair: (quote(pair[0], safe="-_.~"), quote(pair[1] or "", safe="-_.~")))
    pairs = [encode_pair(name, value or "") for name, value in by_name]
    lines = [f"{name}:{_canonical_value(request, name)}" for name in names]
    return "\n".join([request.method, path, "&".join(pairs), *lines, "", ";".join(names), payload_hash])


def _canonical_value(request, name):
    values = [" ".join(value.split()) for header, value in request.headers if header.lower() == name]
    return ",".join(values)


@dataclass
class Stream:
    """Builds an aws-chunked body frame by frame, so that a test can tamper with single frames. A frame is one chunk of
    the body, together with its size and signature.

    The signature of each chunk covers the previous signature. The chain starts with `seed`, the signature of the
    request's headers."""

    signer: Signer
    date: str
    seed: str
    signed: bool = True

    def frames(self, chunks, trailer=None, bad_trailer_signature=False):
        """Returns the frames of all chunks, of the empty last chunk, and of the trailer if there is one."""
        frames, previous = [], self.seed
        for chunk in [*chunks, b""]:
            frame, previous = self._frame(chunk, previous, last=not chunk)
            frames.append(frame)
        if trailer is None:
            frames[-1] += b"\r\n"
            return frames
        frames.append(self._trailer(trailer, previous, bad_trailer_signature))
        return frames

    def _frame(self, chunk, previous, last):
        extension = b""
        if self.signed:
            previous = self._chunk_signature(chunk, previous)
            extension = b";chunk-signature=" + previous.encode()
        frame = f"{len(chunk):x}".encode() + extension + b"\r\n" + chunk
        return frame + (b"" if last else b"\r\n"), previous

    def _chunk_signature(self, chunk, previous):
        text = "\n".join(
            [f"{ALGORITHM}-PAYLOAD", self.date, self.signer.scope(self.date), previous, EMPTY_SHA256, sha256_hex(chunk)]
        )
        return hmac.new(self.signer.key(self.date), text.encode(), hashlib.sha256).hexdigest()

    def _trailer(self, trailer, previous, bad):
        lines = "".join(f"{name}:{value}\n" for name, value in trailer)
        wire = "".join(f"{name}:{value}\r\n" for name, value in trailer)
        if self.signed:
            text = "\n".join(
                [f"{ALGORITHM}-TRAILER", self.date, self.signer.scope(self.date), previous, sha256_hex(lines.encode())]
            )
            signature = hmac.new(self.signer.key(self.date), text.encode(), hashlib.sha256).hexdigest()
            if bad:
                signature = flip_last(signature)
            wire += f"x-amz-trailer-signature:{signature}\r\n"
        return (wire + "\r\n").encode()


def flip_last(text):
    """Changes the last hex digit of a text."""
    return text[:-1] + ("0" if text[-1] != "0" else "1")


def streaming_put(signer, request, chunks, mode=STREAMING_SIGNED, trailer=None, **wrong):
    """Returns a signed request with an aws-chunked body.

    The options in `wrong` deliberately corrupt the request: `tamper` (a function that changes the frames),
    `decoded_length` (a string, or None to leave the header out), `declare` (the value of x-amz-trailer, or None to
    leave it out), `forge_seed`, `bad_trailer_signature`, `content_length`.
    """
    decoded = wrong.get("decoded_length", str(sum(map(len, chunks))))
    declare = wrong.get("declare", trailer[0][0] if trailer else None)
    headers = [("x-amz-content-sha256", mode), ("Content-Encoding", "aws-chunked")]
    headers += [("x-amz-decoded-content-length", decoded)] if decoded is not None else []
    headers += [("x-amz-trailer", declare)] if declare is not None else []
    request = signer.sign(request.with_headers(*headers), payload_hash=mode)
    authorization = request.header("Authorization")
    seed = authorization.rpartition("=")[2]
    if wrong.get("forge_seed"):
        forged = authorization[: -len(seed)] + flip_last(seed)
        request = request.without_header("Authorization").with_headers(("Authorization", forged))
    stream = Stream(signer, request.header("x-amz-date"), seed, signed=mode != STREAMING_UNSIGNED_TRAILER)
    frames = stream.frames(chunks, trailer, wrong.get("bad_trailer_signature", False))
    body = b"".join(wrong.get("tamper", lambda f: f)(frames))
    length = wrong.get("content_length", len(body))
    return replace(request.with_headers(("Content-Length", str(length))), body=body)


def plain(method, path, host, query=(), headers=(), body=b""):
    """Returns an unsigned request with Host. A PUT, a POST or a request with a body also has Content-Length."""
    all_headers = [("Host", host), *headers]
    if body or method in ("PUT", "POST"):
        all_headers.append(("Content-Length", str(len(body))))
    return Request(method, path, list(query), all_headers, body)
