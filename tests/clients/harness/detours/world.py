"""The accounts, buckets and policies of one round."""

import io
import socket
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum
from http.client import IncompleteRead, RemoteDisconnected
from random import Random
from urllib.parse import urlencode

from PIL import Image

from ..accounts import Account, Keys, random_name
from ..dialects import Port
from ..identity import allow, deny, policy
from ..oci import Oci
from ..raw_http import Response, connect, send
from ..waiting import wait_until
from .calls import ANONYMOUS, Call, Caller, SwiftCall, xml
from .stage import Stage

DENIED = "secret/"
OPEN = "shared/"
BODY_CUT = b"a body cannot be read to its end"
# The partner has uploaded these objects into the archive, and still owns them.
PARTNERS_KEYS = [f"{OPEN}text", f"{OPEN}picture"]
# These bytes are in the body, the metadata or the pixels of each object that the callers must not read. Their number is
# a multiple of three, so they fill whole pixels.
SECRET = b"the-denied-bytes-2f9c41e"
PUBLIC = b"bytes-that-all-may-read."
FORM_TYPE = {"content-type": "application/x-www-form-urlencoded"}


class Denied(Enum):
    READING = "reading"
    WRITING = "writing"


class Place(Enum):
    USER = "the user's policy"
    BUCKET = "the bucket's policy, for the user"
    EVERYBODY = "the bucket's policy, for everybody"


@dataclass(frozen=True)
class Scenario:
    denied: Denied
    place: Place

    def __str__(self) -> str:
        return f"a Deny of {self.denied.value} {DENIED}* in {self.place.value}"


SCENARIOS = [Scenario(denied, place) for place in Place for denied in Denied]
FROZEN = Scenario(Denied.WRITING, Place.EVERYBODY)


@dataclass(frozen=True)
class Upload:
    bucket: str
    key: str
    upload_id: str
    etags: list[str] = field(default_factory=list)


@dataclass
class Watch:
    bucket: str
    connection: socket.socket
    received: bytes


@dataclass(frozen=True)
class Link:
    """A key of temporary URLs, or a pre-authenticated request. `call` takes a method and an object's key."""

    bucket: str
    call: Callable[[str, str], Call]


def picture(content: bytes) -> bytes:
    """Returns a PNG file in which each row of pixels spells `content`."""
    side = len(content) // 3
    file = io.BytesIO()
    Image.frombytes("RGB", (side, side), content * side).save(file, "png")
    return file.getvalue()


class World:
    """`owner` has the buckets `vault`, `mine` and `archive`. Its `user` has `s3:*`, and gets one Deny on the vault.
    `partner` is another account, with the bucket `theirs`. It has a grant on the archive, and loses that grant."""

    def __init__(self, stage: Stage, scenario: Scenario, random: Random) -> None:
        self.stage = stage
        self.scenario = scenario
        self.random = random
        self.history: list[str] = []
        self.answers: list[tuple[str, Response]] = []
        self.uploads: list[Upload] = []
        self.watches: list[Watch] = []
        self.links: list[Link] = []
        self.sessions: dict[str, Caller] = {}
        self.versions: dict[tuple[str, str], list[str]] = defaultdict(list)
        # For each kind of configuration, such as "logging", the buckets that have got one.
        self.configured: dict[str, set[str]] = defaultdict(set)
        self.owner = self._account("owner")
        self.partner = self._account("partner")
        self.user = self._user()
        self.vault, self.mine, self.archive, self.theirs, self.spare = map(
            random_name, ["vault", "mine", "archive", "theirs", "spare"]
        )
        self.buckets = [self.vault, self.mine, self.archive, self.theirs]
        stage.outside.received.clear()
        self._make_buckets()
        self._use_the_grant()

    @property
    def callers(self) -> list[Caller]:
        """The callers that the test does not trust."""
        return [self.user, self.partner, ANONYMOUS]

    @property
    def user_arn(self) -> str:
        return f"arn:aws:iam::{self.owner.keys.account_id}:user/user"

    def owner_of(self, bucket: str) -> Caller:
        return self.partner if bucket == self.theirs else self.owner

    def namespace_of(self, bucket: str) -> str:
        """Returns the name of the bucket's account in the URLs of Swift and OCI."""
        return f"AUTH_{self.owner_of(bucket).keys.account_id}"

    def is_secret(self, bucket: str, key: str) -> bool:
        """Returns whether no caller may read this key."""
        is_guarded = bucket == self.archive or (bucket == self.vault and self.scenario.denied is Denied.READING)
        return is_guarded and key.startswith(DENIED)

    def frozen_prefixes(self) -> dict[str, str]:
        """Returns the prefix that no caller may write, for each bucket that has one."""
        return {self.archive: ""} | ({self.vault: DENIED} if self.scenario.denied is Denied.WRITING else {})

    def send(self, caller: Caller, call: Call) -> Response:
        log_size = self.stage.log_size()
        try:
            answer = send(call.address(self.stage), call.request(self.stage, caller))
        except IncompleteRead as cut:
            # A large object ends early if a later segment is missing or denied.
            return Response(206, [], cut.partial)
        except RemoteDisconnected:
            # The head is lost too if it was still in the server's buffer. Only the log tells this case from a panic.
            wait_until(lambda: BODY_CUT in self.stage.log_after(log_size), f"the reason why {call} got no answer")
            return Response(206, [], b"")
        if answer.status < 300:
            if call.key and (version := answer.header("x-amz-version-id") or answer.header("x-oss-version-id")):
                self._note_version(call, version)
            if call.method in ("PUT", "POST") and not call.key and call.query:
                self.configured[next(iter(call.query))].add(call.bucket)
            call.on_success(answer)
        return answer

    def must(self, caller: Caller, call: Call) -> Response:
        answer = self.send(caller, call)
        assert answer.status < 300, f"{caller.name}: {call}\n{answer}"
        return answer

    def attempt(self, caller: Caller, call: Call) -> Response:
        """Sends a call of a caller that the test does not trust, and keeps the answer for the checker."""
        answer = self._watch(caller, call) if "events" in call.query else self.send(caller, call)
        line = f"{answer.status} {caller.name}: {call}"
        self.history.append(line)
        self.answers.append((line, answer))
        return answer

    def put(self, bucket: str, key: str, caller: Caller | None = None) -> Response:
        """Writes an object, by default as the bucket's owner. A secret key gets the secret."""
        content = SECRET if self.is_secret(bucket, key) else PUBLIC
        body = picture(content) if key.endswith("picture") else content + b"\n"
        call = Call("PUT", bucket, key, headers={"x-*-meta-note": content.decode()}, body=body)
        return self.send(caller or self.owner_of(bucket), call)

    def close_the_doors(self) -> None:
        """Takes the partner's grant away, and puts the Deny in force."""
        self.must(self.owner, Call("DELETE", self.archive, query={"policy": None}))
        reading = self.random.choice([["s3:Get*"], ["s3:GetObject", "s3:GetObjectVersion"]])
        writing = ["s3:PutObject", "s3:DeleteObject", "s3:DeleteObjectVersion"]
        if self.scenario == FROZEN:
            # An older replication rule obeys only a Deny that names the actions of replication.
            writing += ["s3:ReplicateObject", "s3:ReplicateDelete"]
        actions = reading if self.scenario.denied is Denied.READING else writing
        statement = deny(actions, f"arn:aws:s3:::{self.vault}/{DENIED}*")
        self.history.append(f"200 owner: {statement}")
        if self.scenario.place is Place.USER:
            self._set_user_policy(allow("s3:*"), statement)
            return
        user = {"AWS": self.user_arn}
        statement["Principal"] = user if self.scenario.place is Place.BUCKET else "*"
        keep = deny(["s3:PutBucketPolicy", "s3:DeleteBucketPolicy"], f"arn:aws:s3:::{self.vault}", Principal=user)
        self._set_bucket_policy(self.vault, statement, keep, *self._admit_services(self.vault))

    def _account(self, name: str) -> Caller:
        unique = random_name(name)
        account = Account(**self.stage.administer("account/create", name=unique, email=f"{unique}@a.test"))
        return Caller(name, account, self._add_public_key(account=account.account_id))

    def _add_public_key(self, **owner: str) -> Oci:
        pair = self.stage.key_pair
        added = self.stage.administer("key/add-public", public_key=pair.public_bytes().decode(), **owner)
        return Oci(Port(self.stage.oci_url), pair, added["tenancy"], added["user"])

    def _iam(self, action: str, **parameters: str) -> Response:
        body = urlencode({"Action": action, "Version": "2010-05-08", "UserName": "user", **parameters})
        return self.must(self.owner, Call("POST", headers=FORM_TYPE, body=body, service="iam"))

    def _user(self) -> Caller:
        self._iam("CreateUser")
        self._set_user_policy(allow("s3:*"))
        key = self._iam("CreateAccessKey").xml()
        keys = Keys(key.findtext(".//AccessKeyId"), key.findtext(".//SecretAccessKey"))
        return Caller("user", keys, self._add_public_key(account=self.owner.keys.account_id, user="user"))

    def _set_user_policy(self, *statements: dict) -> None:
        """A gateway may keep a user's policies for five seconds, so call this before the user's first request."""
        self._iam("PutUserPolicy", PolicyName="own", PolicyDocument=policy(*statements))

    def _set_bucket_policy(self, bucket: str, *statements: dict) -> None:
        self.must(self.owner_of(bucket), Call("PUT", bucket, query={"policy": None}, body=policy(*statements)))

    def _admit(self, bucket: str, account: Caller, actions: list[str]) -> dict:
        return allow(actions, f"arn:aws:s3:::{bucket}/*", Principal={"AWS": account.keys.arn})

    def _admit_services(self, bucket: str) -> list[dict]:
        """Lets logs and inventories into a bucket. If a Deny names only the user, they get only the open prefix."""
        prefix = OPEN if bucket == self.vault and self.scenario.place is not Place.EVERYBODY else ""
        services = {"Service": ["s3.amazonaws.com", "logging.s3.amazonaws.com"]}
        return [allow("s3:PutObject", f"arn:aws:s3:::{bucket}/{prefix}*", Principal=services)]

    def _make_buckets(self) -> None:
        for bucket in self.buckets:
            owner = self.owner_of(bucket)
            self.must(owner, Call("PUT", bucket))
            if bucket in (self.mine, self.theirs) or self.random.random() < 0.7:
                document = xml("VersioningConfiguration", Status="Enabled")
                self.must(owner, Call("PUT", bucket, query={"versioning": None}, body=document))
            # No call names `keep`, so the bucket is never empty, and cannot be deleted.
            for key in ["keep", f"{DENIED}text", f"{DENIED}picture", f"{OPEN}text", f"{OPEN}picture"]:
                assert self.put(bucket, key).status == 200
        for bucket in (self.vault, self.mine):
            self._set_bucket_policy(bucket, *self._admit_services(bucket))
        self._set_bucket_policy(self.theirs, self._admit(self.theirs, self.owner, ["s3:*"]))
        self._begin_upload(self.owner, self.vault, f"{DENIED}new")
        # The owner's keys of temporary URLs open everything, so they are secrets too.
        for bucket, kind in {"": "Account", self.vault: "Container"}.items():
            headers = {f"X-{kind}-Meta-Temp-URL-Key": SECRET.decode()}
            self.must(self.owner, SwiftCall("POST", bucket, headers=headers, account=self.namespace_of(bucket)))

    def _use_the_grant(self) -> None:
        """Leaves the partner's objects, an open upload and perhaps a replication rule behind."""
        actions = ["s3:PutObject", "s3:ReplicateObject", "s3:ReplicateDelete"]
        self._set_bucket_policy(self.archive, self._admit(self.archive, self.partner, actions))
        for key in PARTNERS_KEYS:
            assert self.put(self.archive, key, self.partner).status == 200
        self._begin_upload(self.partner, self.archive, f"{OPEN}new")
        if self.archive in self.configured["versioning"] and self.random.random() < 0.3:
            destination = xml("Destination", Bucket=f"arn:aws:s3:::{self.archive}")
            rule = xml("Rule", destination, Status="Enabled", Prefix=OPEN)
            document = xml("ReplicationConfiguration", rule, Role="unused")
            self.must(self.partner, Call("PUT", self.theirs, query={"replication": None}, body=document))

    def _begin_upload(self, caller: Caller, bucket: str, key: str) -> None:
        upload_id = self.must(caller, Call("POST", bucket, key, {"uploads": None})).xml().findtext("UploadId")
        body = SECRET if self.is_secret(bucket, key) else PUBLIC
        part = self.must(caller, Call("PUT", bucket, key, {"uploadId": upload_id, "partNumber": "1"}, body=body))
        self.uploads.append(Upload(bucket, key, upload_id, [part.header("etag")]))

    def _note_version(self, call: Call, version: str) -> None:
        known = self.versions[call.bucket, call.key]
        if version not in known:
            known.append(version)

    def _watch(self, caller: Caller, call: Call) -> Response:
        """Reads only the head of the answer. If the watch has begun, its connection stays open."""
        connection = connect(self.stage.address)
        connection.sendall(call.request(self.stage, caller).to_bytes())
        received = b""
        while b"\r\n\r\n" not in received:
            received += (more := connection.recv(65536))
            assert more, f"{call} has got no answer"
        status = int(received.split()[1])
        if status == 200:
            self.watches.append(Watch(call.bucket, connection, received))
        else:
            connection.close()
        return Response(status, [], b"")
