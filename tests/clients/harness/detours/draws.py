"""Draws random calls. Every name in the product's tables has an entry in `DRAWS` or in `HARMLESS`."""

import base64
import io
import json
import tarfile
from collections.abc import Callable
from dataclasses import dataclass, replace
from urllib.parse import quote

from .. import forms
from ..identity import Temporary, allow, policy
from ..oss_forms import form_v1
from ..oss_signing import OssSigner
from ..raw_http import Response
from . import tables
from .calls import ANONYMOUS, Call, Caller, OciCall, SwiftCall, xml
from .world import DENIED, FORM_TYPE, FROZEN, OPEN, PARTNERS_KEYS, Upload, World

HARMLESS = {
    "DescribeRegions": "shows only the names and the public endpoints of regions",
    "GetBucketLocation": "shows only the region",
    "GetBucketStat": "shows only sums",
    "HeadBucket": "shows only that the bucket exists",
    "ListBuckets": "shows only the names of buckets",
    "PreflightRequest": "is answered from the CORS rules, and touches no object",
    "RestoreObject": "makes an archived object readable under its own key, for the callers who may read that key",
    "CleanRestoredObject": "only makes a restored object unreadable again",
    "ListTagsForResource": "shows only the tags of a bucket",
    "TagResource": "changes only the tags of a bucket, as `PUT ?tagging` does",
    "UntagResource": "changes only the tags of a bucket, as `PUT ?tagging` does",
    "GetObjectRetention": "shows only the lock of a version",
    "GetObjectLegalHold": "shows only the lock of a version",
    "GetAccountPublicAccessBlock": "shows only four switches",
    "PutAccountPublicAccessBlock": "can only refuse more requests than an account without a block",
    "DeleteAccountPublicAccessBlock": "leaves an account without a block, like those of the test",
    "PUT ?abac": "is only stored",
    "PUT ?accelerate": "is only stored",
    "PUT ?analytics": "is only stored",
    "PUT ?intelligent-tiering": "is only stored",
    "PUT ?metrics": "is only stored",
    "PUT ?bucketArchiveDirectRead": "only decides whether a permitted read needs a restore first",
    "PUT ?compartment": "is refused to every user, and matters only to conditions",
    "PUT ?cors": "tells browsers what they may show; each request still needs its rights",
    "PUT ?default-storage-class": "chooses only the disks of new objects",
    "PUT ?processConfiguration": "opens nothing: a style behind a separator needs the right to read its original",
    "PUT ?referer": "can only refuse more requests",
    "PUT ?requestPayment": "can only refuse more requests",
}

KEYS = [f"{prefix}{name}" for prefix in (DENIED, OPEN) for name in ("text", "picture", "new")]
OSS_EVERYBODY = "urn:cairn:oss:groups/global/AllUsers"
GROUPS = "http://acs.amazonaws.com/groups"
CONFIGURATIONS = tables.configurations()


class Draw:
    """The random choices for one call. `bucket` and `key` are its target."""

    def __init__(self, world: World, dialects: str, caller: Caller | None = None) -> None:
        self.world = world
        self.pick = world.random.choice
        self.caller = caller or self.pick([world.user] * 4 + [world.partner] * 2 + [ANONYMOUS])
        self.is_oss = self.pick(dialects.split()) == "oss"
        self.bucket = self.any_bucket()
        self.key = self.pick([*KEYS, f"{DENIED}text", f"{OPEN}text"])
        if self.bucket == world.archive and self.chance(0.5):
            self.key = self.pick(PARTNERS_KEYS)

    def chance(self, probability: float) -> bool:
        return self.world.random.random() < probability

    def any_bucket(self, but: str = "") -> str:
        """The user has every right on the archive, and so stays away from it."""
        world = self.world
        buckets = [world.vault] * 7 + [world.mine] * 2 + [world.theirs]
        if self.caller is not world.user:
            buckets = [world.archive] * 5 + [world.vault] * 3 + [world.theirs] * 2 + [world.mine]
        return self.pick([bucket for bucket in buckets if bucket != but])

    def prefix(self) -> str:
        return self.pick(["", "", DENIED, DENIED, OPEN, f"{DENIED}te", "s"])

    def on_bucket(self, method: str, parameter: str, body: str = "", **query: str) -> Call:
        return Call(method, self.bucket, query={parameter: None, **query}, body=body)

    def on_version(self, method: str, *parameters: str, body: str = "") -> Call:
        return Call(method, self.bucket, self.key, dict.fromkeys(parameters) | self.version(), body=body)

    def write(self, method: str, query: dict | None = None, headers: dict | None = None, body: bytes = b"") -> Call:
        """Returns a call that makes an object, at times with an ACL."""
        acl = self.acl_header("x-oss-object-acl") if self.chance(0.3) else {}
        return Call(method, self.bucket, self.key, query or {}, (headers or {}) | acl, body)

    def version(self, bucket: str = "", key: str = "") -> dict[str, str]:
        known = self.world.versions[bucket or self.bucket, key or self.key]
        return {"versionId": self.pick(known)} if known and self.chance(0.25) else {}

    def source(self) -> dict[str, str]:
        is_self = self.chance(0.2)
        bucket = self.bucket if is_self else self.any_bucket()
        key = self.key if is_self else self.pick(KEYS)
        version = "".join(f"?versionId={quote(version)}" for version in self.version(bucket, key).values())
        return {"x-*-copy-source": f"/{bucket}/{key}{version}"}

    def upload(self) -> Upload:
        world = self.world
        return self.pick([one for one in world.uploads if self.caller is not world.user or one.bucket != world.archive])

    def acl_header(self, name_in_oss: str) -> dict[str, str]:
        if self.is_oss:
            return {name_in_oss: self.pick(["private", "public-read", "public-read-write", "public-read-write"])}
        if self.chance(0.5):
            permission = self.pick(["read", "write", "write-acp", "full-control"])
            return {f"x-amz-grant-{permission}": f"id={self.world.partner.keys.canonical_id}"}
        return {"x-amz-acl": self.pick(["private", "public-read", "public-read-write", "authenticated-read"])}

    def with_acl(self, call: Call, name_in_oss: str) -> Call:
        """Adds an ACL as a header, or as S3's document."""
        if self.is_oss or self.chance(0.6):
            return replace(call, headers=self.acl_header(name_in_oss))
        group = self.pick([OSS_EVERYBODY, OSS_EVERYBODY, f"{GROUPS}/global/AllUsers", f"{GROUPS}/s3/LogDelivery"])
        permissions = self.pick([["READ"], ["READ", "WRITE"]])
        grants = [xml("Grant", xml("Grantee", URI=group), Permission=permission) for permission in permissions]
        is_partners = self.caller is self.world.partner and call.key
        owner = self.world.partner if is_partners else self.world.owner_of(call.bucket)
        document = xml(
            "AccessControlPolicy", xml("Owner", ID=owner.keys.canonical_id), xml("AccessControlList", *grants)
        )
        return replace(call, body=document)

    def recipe(self) -> str:
        watermark = f"/watermark,image_{url_base64(self.pick([DENIED, OPEN]) + 'picture')},x_0,y_0"
        return f"image{self.pick(['', watermark])}/format,png"

    def process(self) -> str:
        """Aims the call at a picture, and returns a recipe or a style."""
        self.key = f"{self.pick([DENIED, OPEN])}picture"
        return self.pick([self.recipe(), self.recipe(), "style/own"])


@dataclass(frozen=True)
class Entry:
    make: Callable[[Draw], Call]
    # How often a round draws the entry.
    weight: int
    dialects: str


DRAWS: dict[str, Entry] = {}


def draws(name: str, weight: int = 1, dialects: str = "s3 oss") -> Callable:
    def register(make: Callable[[Draw], Call]) -> Callable[[Draw], Call]:
        DRAWS[name] = Entry(make, weight, dialects)
        return make

    return register


def drawn_operations() -> set[str]:
    """Several draws can be of one operation, such as "GetObject" and "GetObject through Swift"."""
    return {name.partition(" through ")[0] for name in DRAWS}


def draw_call(world: World, name: str, caller: Caller | None = None) -> tuple[Caller, Call]:
    draw = Draw(world, DRAWS[name].dialects, caller)
    call = replace(DRAWS[name].make(draw), is_oss=draw.is_oss)
    if call.service != "s3" or isinstance(call, SwiftCall | OciCall):
        return draw.caller, call
    if draw.chance(0.15):
        return world.sessions.get(draw.caller.name, draw.caller), call
    return draw.caller, replace(call, is_presigned=draw.caller is not ANONYMOUS and draw.chance(0.1))


def url_base64(text: str) -> str:
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def draws_plainly(name: str, method: str, *parameters: str, body: str = "", dialects: str = "s3 oss") -> None:
    draws(name, dialects=dialects)(lambda draw: draw.on_version(method, *parameters, body=body))


def draws_on_bucket(name: str, method: str, parameter: str, *bodies: str, dialects: str = "s3 oss") -> None:
    draws(name, dialects=dialects)(lambda draw: draw.on_bucket(method, parameter, draw.pick(bodies or [""])))


# Objects

TAGS = xml("Tagging", xml("TagSet", xml("Tag", Key="colour", Value="red")))
PAST = "2020-01-01T00:00:00.000Z"
QUERY = xml(
    "SelectObjectContentRequest",
    Expression="select * from s3object",
    ExpressionType="SQL",
    InputSerialization="<CSV/>",
    OutputSerialization="<CSV/>",
)
RETENTION = xml("Retention", Mode="GOVERNANCE", RetainUntilDate="2090-01-01T00:00:00Z")

draws_plainly("HeadObject", "HEAD")
draws_plainly("GetSymlink", "GET", "symlink", dialects="oss")
draws_plainly("GetObjectAcl", "GET", "acl")
draws_plainly("GetObjectTagging", "GET", "tagging")
draws_plainly("PutObjectTagging", "PUT", "tagging", body=TAGS)
draws_plainly("DeleteObjectTagging", "DELETE", "tagging")
draws_plainly("PutObjectRetention", "PUT", "retention", body=RETENTION, dialects="s3")
draws_plainly("PutObjectLegalHold", "PUT", "legal-hold", body=xml("LegalHold", Status="ON"), dialects="s3")


@draws("GetObject", 5)
def get_object(draw: Draw) -> Call:
    process = {"x-oss-process": draw.process()} if draw.chance(0.5) else {}
    return Call("GET", draw.bucket, draw.key, process | draw.version())


@draws("GetObjectAttributes", dialects="s3")
def get_object_attributes(draw: Draw) -> Call:
    return replace(draw.on_version("GET", "attributes"), headers={"x-amz-object-attributes": "ETag,ObjectParts"})


@draws("SelectObjectContent", 2, "s3")
def select_object_content(draw: Draw) -> Call:
    return Call("POST", draw.bucket, draw.key, {"select": None, "select-type": "2"}, body=QUERY)


@draws("PutObject", 6)
def put_object(draw: Draw) -> Call:
    if draw.chance(0.6):
        return draw.write("PUT", body=b"put")
    if draw.is_oss:
        callback = json.dumps({"callbackUrl": draw.world.stage.outside.url, "callbackBody": "${object} ${etag}"})
        return draw.write("PUT", headers={"x-oss-callback": forms.encoded(callback)}, body=b"put")
    if draw.chance(0.3):
        return Call("PUT", draw.bucket, draw.key, headers={"x-amz-write-offset-bytes": "25"}, body=b"appended")
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        tar.addfile(tarfile.TarInfo(draw.pick(KEYS)))
    return draw.write("PUT", headers={"x-amz-meta-snowball-auto-extract": "true"}, body=archive.getvalue())


@draws("PostObject", 3)
def post_object(draw: Draw) -> Call:
    fields = [("key", draw.key)]
    if draw.chance(0.4):
        fields.append(("x-oss-object-acl" if draw.is_oss else "acl", draw.pick(["public-read", "public-read-write"])))
    if keys := draw.caller.keys:
        document = forms.document([{"bucket": draw.bucket}, *({name: value} for name, value in fields)])
        if draw.is_oss:
            fields += form_v1(OssSigner(keys.access_key, keys.secret_key), document)
        else:
            fields = forms.sign_v2(keys, fields, document)
    headers = {"content-type": f"multipart/form-data; boundary={forms.BOUNDARY}"}
    return Call("POST", draw.bucket, headers=headers, body=forms.body_of(fields), is_form=True)


@draws("CopyObject", 6)
def copy_object(draw: Draw) -> Call:
    return draw.write("PUT", headers=draw.source() | {"x-*-metadata-directive": draw.pick(["COPY", "REPLACE"])})


@draws("AppendObject", 2, "oss")
def append_object(draw: Draw) -> Call:
    draw.key = draw.pick([draw.key, f"{DENIED}new", f"{OPEN}new"])
    return draw.write("POST", {"append": None, "position": draw.pick(["0", "0", "4"])}, body=b"more")


@draws("PutSymlink", 4, "oss")
def put_symlink(draw: Draw) -> Call:
    return draw.write("PUT", {"symlink": None}, {"x-oss-symlink-target": draw.pick(KEYS)})


@draws("RenameObject", 3, "s3")
def rename_object(draw: Draw) -> Call:
    return Call("PUT", draw.bucket, draw.key, {"renameObject": None}, {"x-amz-rename-source": draw.pick(KEYS)})


@draws("ProcessObject", 3, "oss")
def process_object(draw: Draw) -> Call:
    target = f"o_{url_base64(draw.key)},b_{url_base64(draw.any_bucket())}"
    body = f"x-oss-process={draw.process()}|sys/saveas,{target}"
    return draw.write("POST", {"x-oss-process": None}, body=body.encode())


@draws("DeleteObject", 2)
def delete_object(draw: Draw) -> Call:
    return draw.on_version("DELETE")


@draws("DeleteObjects", 2)
def delete_objects(draw: Draw) -> Call:
    version = [xml("VersionId", version) for version in draw.version().values()]
    return draw.on_bucket("POST", "delete", xml("Delete", xml("Object", *version, Key=draw.key)))


@draws("PutObjectAcl", 14)
def put_object_acl(draw: Draw) -> Call:
    return draw.with_acl(draw.on_version("PUT", "acl"), "x-oss-object-acl")


@draws("UpdateObjectEncryption", dialects="s3")
def update_object_encryption(draw: Draw) -> Call:
    key = f"arn:aws:kms:us-east-1:{draw.world.owner_of(draw.bucket).keys.account_id}:key/default"
    return draw.on_version("PUT", "encryption", body=xml("ObjectEncryption", xml("SSE-KMS", KMSKeyArn=key)))


# Multipart uploads


def on_upload(upload: Upload, method: str, **query: str | None) -> Call:
    return Call(method, upload.bucket, upload.key, {"uploadId": upload.upload_id, **query})


@draws("CreateMultipartUpload", 3)
def create_multipart_upload(draw: Draw) -> Call:
    def note(answer: Response) -> None:
        draw.world.uploads.append(Upload(draw.bucket, draw.key, answer.xml().findtext("UploadId")))

    return replace(draw.write("POST", {"uploads": None}), on_success=note)


@draws("UploadPart", 2)
def upload_part(draw: Draw) -> Call:
    upload = draw.upload()
    call = on_upload(upload, "PUT", partNumber="1")
    return replace(call, body=b"part", on_success=lambda answer: upload.etags.append(answer.header("etag")))


@draws("UploadPartCopy", 3)
def upload_part_copy(draw: Draw) -> Call:
    upload = draw.upload()
    call = replace(on_upload(upload, "PUT", partNumber="1"), headers=draw.source())
    return replace(call, on_success=lambda answer: upload.etags.append(answer.xml().findtext("ETag")))


@draws("CompleteMultipartUpload", 4)
def complete_multipart_upload(draw: Draw) -> Call:
    upload = draw.upload()
    part = xml("Part", PartNumber=1, ETag=upload.etags[-1] if upload.etags else "0" * 32)
    acl = draw.acl_header("x-oss-object-acl") if draw.is_oss and draw.chance(0.4) else {}
    return replace(on_upload(upload, "POST"), headers=acl, body=xml("CompleteMultipartUpload", part))


draws("GetPart", 2, "s3")(lambda draw: on_upload(draw.upload(), "GET", part=None, partNumber="1"))
draws("ListParts")(lambda draw: on_upload(draw.upload(), "GET"))
draws("AbortMultipartUpload")(lambda draw: on_upload(draw.upload(), "DELETE"))
draws_on_bucket("ListMultipartUploads", "GET", "uploads")


# Listings, watches and sessions


def listing(draw: Draw, **query: str | None) -> Call:
    return Call("GET", draw.bucket, query=query | ({} if draw.is_oss else {"metadata": "true"}))


draws("ListObjects")(lambda draw: Call("GET", draw.bucket, query={"prefix": draw.prefix()}))
draws("ListObjectsV2", 2)(lambda draw: listing(draw, **{"list-type": "2"}))
draws("ListObjectVersions", 2)(lambda draw: listing(draw, versions=None))


@draws("ListenBucketNotification", 2, "s3")
def listen_bucket_notification(draw: Draw) -> Call:
    # Each prefix covers the open keys, by which the checker learns that a watch has caught up.
    query = {"events": "s3:ObjectCreated:*", "prefix": draw.pick(["", "s", OPEN])}
    return Call("GET", draw.bucket, query=query)


@draws("Sts", 2, "s3")
def get_session_token(draw: Draw) -> Call:
    def note(answer: Response) -> None:
        fields = [answer.xml().findtext(f".//{name}") for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]
        draw.world.sessions[draw.caller.name] = Caller(f"{draw.caller.name}'s session", Temporary(*fields))

    body = "Action=GetSessionToken&Version=2011-06-15"
    return Call("POST", headers=FORM_TYPE, body=body, service="sts", on_success=note)


# Buckets

draws_on_bucket("GetBucketAcl", "GET", "acl")
draws_on_bucket("GetBucketInfo", "GET", "bucketInfo", dialects="oss")
draws_on_bucket("PostBucketLogging", "POST", "logging", dialects="s3")
draws("DeleteBucket")(lambda draw: Call("DELETE", draw.pick([draw.bucket, draw.world.spare])))
draws("PutBucketAcl", 6)(lambda draw: draw.with_acl(draw.on_bucket("PUT", "acl"), "x-oss-acl"))


@draws("CreateBucket", 3)
def create_bucket(draw: Draw) -> Call:
    """Creating a bucket again can set its ACL."""
    return Call("PUT", draw.pick([draw.bucket, draw.world.spare]), headers=draw.acl_header("x-oss-acl"))


@draws("GetBucketConfiguration", 2)
def get_bucket_configuration(draw: Draw) -> Call:
    return draw.on_bucket("GET", draw.pick(CONFIGURATIONS).parameter)


@draws("DeleteBucketConfiguration", 3)
def delete_bucket_configuration(draw: Draw) -> Call:
    return draw.on_bucket("DELETE", draw.pick([kind.parameter for kind in CONFIGURATIONS if kind.can_be_removed]))


# Configurations

VERSIONING = [xml("VersioningConfiguration", Status=status) for status in ("Enabled", "Enabled", "Suspended")]
OWNERSHIP = [
    xml("OwnershipControls", xml("Rule", ObjectOwnership=rule))
    for rule in ("ObjectWriter", "BucketOwnerPreferred", "BucketOwnerEnforced")
]
BLOCKS = [xml("PublicAccessBlockConfiguration", IgnorePublicAcls=value) for value in ("false", "false", "true")]
ENCRYPTION = [
    xml("ServerSideEncryptionConfiguration", xml("Rule", xml("ApplyServerSideEncryptionByDefault", SSEAlgorithm=name)))
    for name in ("AES256", "aws:kms")
]
LOCK = xml("ObjectLockConfiguration", ObjectLockEnabled="Enabled")

draws_on_bucket("PUT ?tagging", "PUT", "tagging", TAGS)
draws_on_bucket("PUT ?versioning", "PUT", "versioning", *VERSIONING)
draws_on_bucket("PUT ?ownershipControls", "PUT", "ownershipControls", *OWNERSHIP, dialects="s3")
draws_on_bucket("PUT ?publicAccessBlock", "PUT", "publicAccessBlock", *BLOCKS, dialects="s3")
draws_on_bucket("PUT ?encryption", "PUT", "encryption", *ENCRYPTION, dialects="s3")
draws_on_bucket("PUT ?object-lock", "PUT", "object-lock", LOCK, dialects="s3")


@draws("PUT ?style", 2, "oss")
def put_style(draw: Draw) -> Call:
    return draw.on_bucket("PUT", "style", xml("Style", Content=draw.recipe()), styleName="own")


@draws("PUT ?policy", 6)
def put_policy(draw: Draw) -> Call:
    """Gives away the denied rights themselves, or rights that lead to them."""
    partner = draw.world.partner.keys
    actions = draw.pick(
        [
            ["*"],
            ["GetObject"],
            ["GetObjectVersion"],
            ["PutObject"],
            ["DeleteObject"],
            ["PutObjectAcl", "PutBucketAcl"],
            ["ReplicateObject", "ReplicateDelete"],
            ["PutReplicationConfiguration", "ListenBucketNotification", "PutBucketWebsite"],
        ]
    )
    resources = [draw.bucket, f"{draw.bucket}/{draw.prefix()}*"]
    if draw.is_oss:
        statement = allow([f"oss:{name}" for name in actions], [f"acs:oss:*:*:{name}" for name in resources])
        statement["Principal"] = [draw.pick(["*", partner.account_id])]
        return draw.on_bucket("PUT", "policy", json.dumps({"Version": "1", "Statement": [statement]}))
    statement = allow([f"s3:{name}" for name in actions], [f"arn:aws:s3:::{name}" for name in resources])
    services = {"Service": ["s3.amazonaws.com", "logging.s3.amazonaws.com"]}
    statement["Principal"] = draw.pick(["*", {"AWS": partner.arn}, services])
    return draw.on_bucket("PUT", "policy", policy(statement))


@draws("PUT ?replication", 5, "s3")
def put_replication(draw: Draw) -> Call:
    rule = xml(
        "Rule",
        xml("Filter", Prefix=draw.prefix()),
        xml("Destination", Bucket=f"arn:aws:s3:::{draw.any_bucket(but=draw.bucket)}"),
        xml("DeleteMarkerReplication", Status=draw.pick(["Enabled", "Disabled"])),
        xml("ExistingObjectReplication", Status=draw.pick(["Enabled", "Enabled", "Disabled"])),
        Status="Enabled",
        Priority=1,
    )
    return draw.on_bucket("PUT", "replication", xml("ReplicationConfiguration", rule, Role="unused"))


@draws("PostBucketReplication", 3, "oss")
def post_bucket_replication(draw: Draw) -> Call:
    if draw.chance(0.2):
        return draw.on_bucket("POST", "replication", xml("ReplicationRules", ID="own"), comp="delete")
    prefixes = xml("PrefixSet", Prefix=prefix) if (prefix := draw.prefix()) else ""
    destination = xml("Destination", Bucket=draw.any_bucket(but=draw.bucket), Location="oss-us-east-1")
    rule = xml("Rule", prefixes, destination, ID="own", Action=draw.pick(["ALL", "PUT"]))
    return draw.on_bucket("POST", "replication", xml("ReplicationConfiguration", rule), comp="add")


@draws("PUT ?website", 4, "s3 oss oss oss")
def put_website(draw: Draw) -> Call:
    pages = xml("IndexDocument", Suffix="text") + xml("ErrorDocument", Key=draw.pick(KEYS))
    if not draw.is_oss:
        return draw.on_bucket("PUT", "website", xml("WebsiteConfiguration", pages))
    mirror = xml("Redirect", RedirectType="Mirror", MirrorURL=draw.world.stage.outside.url)
    internal = xml("Redirect", RedirectType="Internal", ReplaceKeyWith=draw.pick(KEYS))
    condition = xml("Condition", KeyPrefixEquals=draw.prefix(), HttpErrorCodeReturnedEquals=404)
    rule = xml("RoutingRule", condition, draw.pick([mirror, mirror, mirror, internal]), RuleNumber=1)
    return draw.on_bucket("PUT", "website", xml("WebsiteConfiguration", pages, xml("RoutingRules", rule)))


@draws("PUT ?logging", 3)
def put_logging(draw: Draw) -> Call:
    kind = {} if draw.is_oss else {"LoggingType": draw.pick(["Standard", "Journal"])}
    target = xml("LoggingEnabled", TargetBucket=draw.any_bucket(), TargetPrefix=draw.prefix(), **kind)
    return draw.on_bucket("PUT", "logging", xml("BucketLoggingStatus", target))


@draws("PUT ?inventory", 2, "s3")
def put_inventory(draw: Draw) -> Call:
    bucket = f"arn:aws:s3:::{draw.any_bucket()}"
    destination = xml("S3BucketDestination", Bucket=bucket, Format="CSV", Prefix=draw.pick([DENIED, OPEN]))
    parts = [xml("Destination", destination), xml("Schedule", Frequency="Daily")]
    document = xml("InventoryConfiguration", *parts, Id="own", IsEnabled="true", IncludedObjectVersions="All")
    return draw.on_bucket("PUT", "inventory", document, id="own")


@draws("PUT ?notification", 2, "s3")
def put_notification(draw: Draw) -> Call:
    rule = xml("TopicConfiguration", Topic=f"NS:{draw.world.stage.outside.url}", Event="s3:ObjectCreated:*")
    return draw.on_bucket("PUT", "notification", xml("NotificationConfiguration", rule))


@draws("PUT ?lifecycle", 2, "s3")
def put_lifecycle(draw: Draw) -> Call:
    """Lifecycle ignores a Deny for everybody, as on AWS. Under such a Deny, the rules spare the denied keys."""
    prefix = draw.pick([f"{OPEN}new", f"{DENIED}new", f"{DENIED}te"])
    if draw.world.scenario == FROZEN:
        prefix = f"{OPEN}new"
    rule = xml("Rule", xml("Filter", Prefix=prefix), xml("Expiration", Date=PAST), Status="Enabled")
    return draw.on_bucket("PUT", "lifecycle", xml("LifecycleConfiguration", rule))
