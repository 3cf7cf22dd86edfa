"""A setting needs the rights that it gives away, and a header that gives nothing away needs no right."""

import base64

import oss2
import pytest
from botocore import UNSIGNED

from harness.accounts import Keys, new_account, random_name
from harness.errors import refused
from harness.identity import Tenant, allow, code_of, deny, policy
from harness.inventory import put_inventory
from harness.lifecycle import set_rules as set_lifecycle
from harness.oss_access import status_of
from harness.oss_clients import oss_bucket
from harness.regions import wait_for_object
from test_replication_admission import KMS_OBJECTS, Pair, wait_for_failures
from test_replication_rules import ON, create_versioned, rule, set_rules
from test_watch import watch

OPEN = {"x-oss-object-acl": "public-read-write"}
OSS_USERS = {"Type": "Group", "URI": "urn:cairn:oss:groups/global/AllUsers"}


@pytest.fixture(scope="module")
def account(store):
    return new_account(store)


@pytest.fixture(scope="module")
def partner(store):
    return new_account(store)


@pytest.fixture
def tenant(store, account):
    return Tenant(store, account)


def denied(tenant, actions, keys="secret/*"):
    """Returns a user who may do everything in S3, except `actions` on these keys of the tenant's bucket."""
    return tenant.user(random_name("user"), allow("s3:*"), deny(actions, f"arn:aws:s3:::{tenant.bucket}/{keys}"))


def unsigned(store):
    return Keys("", "").client(store, signature_version=UNSIGNED)


def grant(tenant, account, actions, **more):
    tenant.set_bucket_policy(allow(actions, tenant.objects, Principal={"AWS": account.arn}, **more))


def test_a_former_partner_cannot_open_its_upload_for_writing(store, tenant, partner):
    grant(tenant, partner, ["s3:PutObject", "s3:PutObjectAcl"])
    theirs = oss_bucket(store, tenant.bucket, partner)
    assert status_of(theirs.put_object, "k", b"old", headers=OPEN) == 403
    theirs.put_object("k", b"old")
    tenant.s3.delete_bucket_policy(Bucket=tenant.bucket)
    assert status_of(theirs.put_object_acl, "k", "public-read-write") == 403
    document = {"Owner": {"ID": partner.canonical_id}, "Grants": [{"Grantee": OSS_USERS, "Permission": "WRITE"}]}
    with refused(403, "AccessDenied"):
        partner.client(store).put_object_acl(Bucket=tenant.bucket, Key="k", AccessControlPolicy=document)
    assert status_of(theirs.delete_object, "k") == 403
    theirs.put_object_acl("k", "public-read")


def test_only_a_writer_of_the_account_opens_an_object_for_writing(store, tenant, partner):
    tenant.s3.put_object_acl(Bucket=tenant.bucket, Key="file", GrantFullControl=f"id={partner.canonical_id}")
    for keys in [partner, denied(tenant, "s3:PutObject", "*"), denied(tenant, "s3:DeleteObject", "*")]:
        assert status_of(oss_bucket(store, tenant.bucket, keys).put_object_acl, "file", "public-read-write") == 403
    oss = oss_bucket(store, tenant.bucket, denied(tenant, "s3:DeleteObject"))
    oss.put_object_acl("file", "public-read-write")
    upload = oss.init_multipart_upload("secret/k").upload_id
    parts = [oss2.models.PartInfo(1, oss.upload_part("secret/k", upload, 1, b"part").etag)]
    for call, *arguments in [
        (oss.put_object, "secret/k", b""),
        (oss.append_object, "secret/k", 0, b""),
        (oss.copy_object, tenant.bucket, "file", "secret/k"),
        (oss.put_symlink, "file", "secret/k"),
        (oss.init_multipart_upload, "secret/k"),
        (oss.complete_multipart_upload, "secret/k", upload, parts),
    ]:
        assert status_of(call, *arguments, headers=OPEN) == 403, call
    with refused(403, "AccessDenied"):
        denied(tenant, "s3:DeleteObject").client(store).rename_object(
            Bucket=tenant.bucket, Key="secret/k", RenameSource="file"
        )


def test_a_replica_of_another_account_is_never_open_for_writing(store):
    pair = Pair(store)
    pair.allow("s3:ReplicateObject")
    pair.replicate()
    oss_bucket(store, pair.source, pair.sender).put_object("k", b"text", headers=OPEN)
    pair.wait_for_replica("k")
    for stranger in [unsigned(store), pair.source_s3]:
        assert code_of(stranger.delete_object, Bucket=pair.destination, Key="k") == "AccessDenied"
        assert code_of(stranger.put_object, Bucket=pair.destination, Key="k") == "AccessDenied"
    pair.source_s3.delete_bucket_replication(Bucket=pair.source)


@pytest.mark.parametrize("operator", ["StringEquals", "StringNotEquals"])
def test_an_update_of_an_open_object_leaves_it_with_its_owner(store, tenant, partner, operator):
    oss_bucket(store, tenant.bucket, tenant.account).put_object("k", b"text", headers=OPEN)
    before = tenant.s3.get_object_acl(Bucket=tenant.bucket, Key="k")
    tenant.set_bucket_policy(
        allow(["s3:PutObjectAcl", "s3:GetObjectTagging"], tenant.objects, Principal={"AWS": partner.arn}),
        allow(
            "s3:PutObject",
            tenant.objects,
            Principal={"AWS": partner.arn},
            Condition={operator: {"s3:x-amz-acl": "public-read-write"}},
        ),
    )
    oss_bucket(store, tenant.bucket, partner).update_object_meta("k", {"x-oss-meta-seen": "yes"})
    after = tenant.s3.get_object_acl(Bucket=tenant.bucket, Key="k")
    assert (after["Owner"], after["Grants"]) == (before["Owner"], before["Grants"])


def test_a_user_who_may_not_read_cannot_share(store, tenant, partner):
    keys = denied(tenant, "s3:GetObject", "file")
    s3, at = keys.client(store), {"Bucket": tenant.bucket, "Key": "file"}
    for acl in [{"ACL": "public-read"}, {"GrantWriteACP": f"id={partner.canonical_id}"}]:
        assert code_of(s3.put_object_acl, **at, **acl) == "AccessDenied"
    public = policy(allow("s3:GetObject", tenant.objects, Principal="*"))
    assert code_of(s3.put_bucket_policy, Bucket=tenant.bucket, Policy=public) == "AccessDenied"
    oss = oss_bucket(store, tenant.bucket, keys)
    assert status_of(oss.put_bucket_acl, "public-read") == 403
    s3.put_object_acl(**at, ACL="private")
    s3.put_object(Bucket=tenant.bucket, Key="other", ACL="public-read")

    oss_bucket(store, tenant.bucket, tenant.account).put_bucket_acl("public-read")
    assert status_of(oss.put_object_acl, "file", "default") == 403
    assert code_of(unsigned(store).get_object, **at) == "AccessDenied"


def test_a_new_bucket_is_not_opened_by_a_user_who_may_not_open_objects(store, tenant):
    keys = tenant.user(random_name("user"), allow("s3:*"), deny(["s3:PutBucketPolicy", "s3:PutObjectAcl"]))
    oss = oss_bucket(store, random_name("new"), keys)
    assert status_of(oss.create_bucket, "public-read") == 403
    oss.create_bucket("private")


def test_an_acl_that_gives_nobody_anything_needs_no_right(store, tenant):
    keys = tenant.user(random_name("user"), allow(["s3:PutObject", "s3:GetObject", "s3:CreateBucket"]))
    s3, at = keys.client(store), {"Bucket": tenant.bucket, "Key": "k"}
    own = f"id={tenant.account.canonical_id}"
    for acl in [{"ACL": "private"}, {"ACL": "bucket-owner-full-control"}, {"GrantFullControl": own}]:
        s3.put_object(**at, **acl)
        s3.copy_object(**at, CopySource=f"{tenant.bucket}/file", **acl)
        upload = {**at, "UploadId": s3.create_multipart_upload(**at, **acl)["UploadId"]}
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1)["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    oss = oss_bucket(store, tenant.bucket, keys)
    upload = oss.init_multipart_upload("k").upload_id
    parts = [oss2.models.PartInfo(1, oss.upload_part("k", upload, 1, b"part").etag)]
    oss.complete_multipart_upload("k", upload, parts, headers={"x-oss-object-acl": "private"})
    assert code_of(s3.put_object, **at, ACL="public-read") == "AccessDenied"

    name = random_name("new")
    assert code_of(s3.create_bucket, Bucket=name, ACL="public-read") == "AccessDenied"
    for _ in range(2):
        s3.create_bucket(Bucket=name, ACL="private")
    tenant.s3.create_bucket(Bucket=(locked := random_name("locked")), ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=locked, Key="k", ObjectLockLegalHoldStatus="OFF")
    assert code_of(s3.put_object, Bucket=locked, Key="k", ObjectLockLegalHoldStatus="ON") == "AccessDenied"


def test_a_rule_replicates_only_keys_that_its_author_may_read_and_write(store, tenant):
    vault = create_versioned(tenant.s3, tenant.bucket)
    mine = create_versioned(tenant.s3, random_name("mine"))
    no_reader = denied(tenant, "s3:Get*").client(store)
    with refused(403, "AccessDenied"):
        set_rules(no_reader, vault, rule(mine, ExistingObjectReplication=ON))
    set_rules(no_reader, vault, rule(mine, Filter={"Prefix": "open/"}))
    tenant.s3.put_object(Bucket=vault, Key="open/k")
    wait_for_object(no_reader, Bucket=mine, Key="open/k")

    no_decrypter = tenant.user(random_name("user"), allow("s3:*"), deny("kms:Decrypt")).client(store)
    to_default_key = {"EncryptionConfiguration": {"ReplicaKmsKeyID": "default"}}
    with refused(403, "AccessDenied"):
        set_rules(no_decrypter, vault, rule(mine, to=to_default_key, **KMS_OBJECTS))
    set_rules(no_decrypter, vault, rule(mine))
    tenant.s3.delete_bucket_replication(Bucket=vault)

    no_writer, no_deleter = (denied(tenant, action).client(store) for action in ["s3:PutObject", "s3:DeleteObject"])
    for s3, back in [(no_writer, rule(vault)), (no_deleter, rule(vault, DeleteMarkerReplication=ON))]:
        with refused(403, "AccessDenied"):
            set_rules(s3, mine, back)
    set_rules(no_writer, mine, rule(vault, Filter={"Prefix": "open/"}))
    tenant.s3.delete_bucket_replication(Bucket=mine)


def test_a_replicated_symlink_needs_the_right_to_read_its_target(store):
    pair = Pair(store)
    sender, keys = {"AWS": pair.sender.arn}, f"arn:aws:s3:::{pair.destination}/in/*"
    grants = policy(allow(["s3:ReplicateObject", "s3:GetObject"], keys, Principal=sender))
    pair.destination_s3.put_bucket_policy(Bucket=pair.destination, Policy=grants)
    pair.replicate()
    oss = oss_bucket(store, pair.source, pair.sender)
    oss.put_symlink("secret", "in/report")
    oss.put_symlink("in/data", "in/latest")
    pair.wait_for_replica("in/latest")
    wait_for_failures(store, pair.source, **{"in/report": "DstPutObjectNotPermitted"})
    pair.source_s3.delete_bucket_replication(Bucket=pair.source)


def test_a_watch_shows_no_keys_that_its_watcher_may_not_see(store, tenant):
    no_lister = tenant.user(random_name("user"), allow("s3:*"), deny("s3:ListBucket"))
    no_reader = denied(tenant, "s3:GetObject")
    for keys, query, status in [(no_lister, "", 403), (no_reader, "", 403), (no_reader, "&prefix=open%2F", 200)]:
        with watch(store, tenant.bucket, keys, query) as answer:
            assert answer.status == status


def test_jobs_and_links_do_nothing_that_their_author_is_denied(store, tenant):
    at, other = {"Bucket": tenant.bucket}, random_name("other")
    tenant.s3.create_bucket(Bucket=other)
    no_lister = tenant.user(random_name("user"), allow("s3:*"), deny("s3:ListBucket")).client(store)
    no_writer = denied(tenant, ["s3:PutObject", "s3:DeleteObject"]).client(store)

    def log(target, prefix):
        return {"LoggingEnabled": {"TargetBucket": target, "TargetPrefix": prefix}}

    def expire(prefix):
        return {"ID": prefix, "Status": "Enabled", "Filter": {"Prefix": prefix}, "Expiration": {"Days": 1}}

    events = {"QueueConfigurations": [{"QueueArn": "arn:aws:sqs:us-east-1::hook", "Events": ["s3:ObjectCreated:*"]}]}
    for attempt in [
        lambda: put_inventory(no_lister, tenant.bucket, "all", other),
        lambda: put_inventory(no_writer, other, "all", tenant.bucket, to={"Prefix": "secret"}),
        lambda: no_lister.put_bucket_logging(**at, BucketLoggingStatus=log(other, "logs/")),
        lambda: no_writer.put_bucket_logging(Bucket=other, BucketLoggingStatus=log(tenant.bucket, "secret/")),
        lambda: no_lister.put_bucket_notification_configuration(**at, NotificationConfiguration=events),
        lambda: no_lister.put_bucket_acl(**at, ACL="public-read"),
        lambda: no_writer.put_bucket_acl(**at, ACL="public-read-write"),
        lambda: set_lifecycle(no_writer, tenant.bucket, expire("sec")),
    ]:
        assert code_of(attempt) == "AccessDenied"
    set_lifecycle(tenant.s3, tenant.bucket, expire("sec"))
    set_lifecycle(no_writer, tenant.bucket, expire("sec"), expire("open/"))

    keys = denied(tenant, "s3:GetObject")
    mark = f"image/watermark,image_{base64.urlsafe_b64encode(b'secret/logo').decode()}"
    assert status_of(oss_bucket(store, tenant.bucket, keys).put_bucket_style, "marked", mark) == 403
    oss_bucket(store, tenant.bucket, tenant.account).put_symlink("secret/pay", "link")
    with refused(403, "AccessDenied"):
        keys.client(store).rename_object(**at, Key="in/report", RenameSource="link")
