"""A setting needs the rights that it gives away, and a header that gives nothing away needs no right."""

import base64
from contextlib import closing

import oss2
import pytest
from botocore import UNSIGNED

from harness.accounts import Keys, admin_cli, new_account, random_name
from harness.bucket_logs import allow_logs
from harness.bucket_logs import document as logging_document
from harness.errors import refused
from harness.identity import Tenant, allow, code_of, deny, policy
from harness.inventory import put_inventory
from harness.lifecycle import set_rules as set_lifecycle
from harness.oss_access import status_of
from harness.oss_clients import oss_bucket
from harness.raw_http import send
from harness.regions import wait_for_object
from harness.releases import PREVIOUS_BINARY
from harness.replication import KMS_OBJECTS, ON, Pair, create_versioned, rule, set_rules, wait_for_failures
from harness.signing import plain
from harness.upgrades import PreviousServer
from harness.waiting import wait_until
from harness.watches import watch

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


def test_a_replica_of_the_same_account_is_not_open_for_writing(store, tenant):
    vault = create_versioned(tenant.s3, tenant.bucket)
    mine = create_versioned(tenant.s3, random_name("mine"))
    keys = denied(tenant, "s3:DeleteObject")
    with refused(403, "AccessDenied"):
        set_rules(keys.client(store), mine, rule(vault, SourceSelectionCriteria={"ReplicaModifications": ON}))
    set_rules(keys.client(store), mine, rule(vault))
    oss_bucket(store, mine, keys).put_object("secret/k", b"text", headers=OPEN)
    at = {"Bucket": vault, "Key": "secret/k"}
    wait_for_object(unsigned(store), **at)
    tenant.s3.delete_bucket_replication(Bucket=mine)
    assert code_of(unsigned(store).delete_object, **at) == "AccessDenied"
    oss_bucket(store, vault, keys).update_object_meta("secret/k", {"x-oss-meta-seen": "yes"})
    assert code_of(unsigned(store).delete_object, **at) == "AccessDenied"


@pytest.mark.faults
@pytest.mark.skipif(not PREVIOUS_BINARY, reason="needs the previous release in CAIRN_PREVIOUS_BIN")
def test_a_grant_of_writing_that_a_former_partner_has_stored_ends_with_the_upgrade(tmp_path):
    with closing(PreviousServer(tmp_path)) as server:
        tenant, partner = Tenant(server.start()), new_account(server)
        own, theirs = (oss_bucket(server, tenant.bucket, keys) for keys in (tenant.account, partner))
        grant(tenant, partner, "s3:PutObject")
        for key in ("kept", "moved", "updated"):
            theirs.put_object(key, b"old")
            theirs.put_object_acl(key, "public-read-write")
        tenant.s3.delete_bucket_policy(Bucket=tenant.bucket)
        own.put_object("own", b"old", headers=OPEN)

        def answers(key):
            clients = [unsigned(server), partner.client(server)]
            calls = [call for s3 in clients for call in (s3.put_object, s3.delete_object)]
            return {code_of(call, Bucket=tenant.bucket, Key=key) for call in calls}

        server.upgrade()
        assert answers("kept") == {"AccessDenied"}
        server.finish_upgrade()
        tenant.account.client(server).rename_object(Bucket=tenant.bucket, Key="renamed", RenameSource="moved")
        own.update_object_meta("updated", {"x-oss-meta-seen": "yes"})
        assert answers("kept") == answers("renamed") == answers("updated") == {"AccessDenied"}
        unsigned(server).delete_object(Bucket=tenant.bucket, Key="own")


def test_a_writer_does_not_publish_the_upload_of_another_account(store, tenant, partner):
    own = oss_bucket(store, tenant.bucket, tenant.account)
    upload = own.init_multipart_upload("secret/k").upload_id
    parts = [oss2.models.PartInfo(1, own.upload_part("secret/k", upload, 1, b"part").etag)]
    no_reader = denied(tenant, "s3:Get*").client(store)
    no_reader.put_bucket_acl(Bucket=tenant.bucket, GrantWrite=f"id={partner.canonical_id}")
    theirs, public = oss_bucket(store, tenant.bucket, partner), {"x-oss-object-acl": "public-read"}
    assert status_of(theirs.complete_multipart_upload, "secret/k", upload, parts, headers=public) == 403
    own.complete_multipart_upload("secret/k", upload, parts, headers=public)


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


def test_a_user_who_may_not_read_cannot_lift_the_limit_of_a_public_policy(store, tenant):
    public = allow("s3:GetObject", tenant.objects, Principal="*")
    limit = deny("s3:GetObject", f"arn:aws:s3:::{tenant.bucket}/secret/*", Principal="*")
    tenant.set_bucket_policy(public, limit, deny("s3:PutObject", tenant.objects, Principal="*"))
    s3 = denied(tenant, "s3:GetObject").client(store)
    s3.put_bucket_policy(Bucket=tenant.bucket, Policy=policy(public, limit))
    assert code_of(s3.put_bucket_policy, Bucket=tenant.bucket, Policy=policy(public)) == "AccessDenied"


def test_a_user_who_may_not_read_cannot_delete_the_limit_of_a_public_acl(store, tenant):
    s3 = denied(tenant, "s3:GetObject").client(store)
    limit = deny("s3:GetObject", f"arn:aws:s3:::{tenant.bucket}/secret/*", Principal="*")
    tenant.set_bucket_policy(limit)
    s3.delete_bucket_policy(Bucket=tenant.bucket)
    tenant.set_bucket_policy(limit)
    oss_bucket(store, tenant.bucket, tenant.account).put_bucket_acl("public-read")
    assert code_of(s3.delete_bucket_policy, Bucket=tenant.bucket) == "AccessDenied"
    tenant.s3.delete_bucket_policy(Bucket=tenant.bucket)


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


@pytest.mark.faults
def test_the_policy_of_a_destination_in_another_region_forbids_a_rule(own_regions):
    east, west = own_regions.east, own_regions.west
    shop = Tenant(east, admin_cli(east).account("shop"))
    s3 = shop.user("ann", allow("s3:*")).client(east)
    own_regions.link("--accounts", "shop")
    in_west, mine = shop.account.client(west), create_versioned(s3, shop.bucket)
    wait_until(lambda: code_of(in_west.list_buckets) is None, "west has the account")
    vault = create_versioned(in_west, "vault")
    frozen = deny("s3:PutObject", "arn:aws:s3:::vault/secret/*", Principal={"AWS": shop.arn("user/ann")})
    in_west.put_bucket_policy(Bucket=vault, Policy=policy(frozen))
    with refused(403, "AccessDenied"):
        set_rules(s3, mine, rule(vault, region="west"))
    allowed = rule(vault, region="west", Filter={"Prefix": "open/"})
    set_rules(s3, mine, allowed)

    own_regions.cut()
    set_rules(s3, mine, allowed)
    with refused(503, "ServiceUnavailable"):
        set_rules(s3, mine, rule(vault, region="west"))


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


def test_a_link_that_will_be_replicated_cannot_point_to_a_denied_key_of_the_destination(store, tenant):
    mine = create_versioned(tenant.s3, random_name("mine"))
    set_rules(tenant.s3, mine, rule(create_versioned(tenant.s3, tenant.bucket), Filter={"Prefix": "in/"}))
    keys = denied(tenant, "s3:GetObject")
    oss = oss_bucket(store, mine, keys)
    assert status_of(oss.put_symlink, "secret/pay", "in/report") == 403
    oss.put_symlink("in/data", "in/report")
    oss.put_symlink("secret/pay", "draft")
    with refused(403, "AccessDenied"):
        keys.client(store).rename_object(Bucket=mine, Key="in/report", RenameSource="draft")
    tenant.s3.delete_bucket_replication(Bucket=mine)


def test_a_watch_shows_no_keys_that_its_watcher_may_not_see(store, tenant):
    no_lister = tenant.user(random_name("user"), allow("s3:*"), deny("s3:ListBucket"))
    no_reader = denied(tenant, "s3:GetObject")
    for keys, query, status in [(no_lister, "", 403), (no_reader, "", 403), (no_reader, "&prefix=open%2F", 200)]:
        with watch(store, tenant.bucket, keys, query) as answer:
            assert answer.status == status


def test_a_filter_narrows_the_keys_of_a_journal_but_not_of_an_access_log(store, tenant):
    target = random_name("logs")
    tenant.s3.create_bucket(Bucket=target)
    allow_logs(tenant.s3, target)
    only_open = deny("s3:ListBucket", Condition={"StringNotLike": {"s3:prefix": "open/*"}})
    keys = tenant.user(random_name("user"), allow("s3:*"), only_open)
    signer = store.signer(access_key=keys.access_key, secret_key=keys.secret_key)
    narrow = "<Filter><S3Key><FilterRule><Name>prefix</Name><Value>open/</Value></FilterRule></S3Key></Filter>"
    for kind, status in [("Journal", 200), ("Standard", 403)]:
        body = logging_document(target, f"<LoggingType>{kind}</LoggingType>{narrow}")
        request = plain("PUT", f"/{tenant.bucket}", store.host, query=[("logging", None)], body=body)
        assert send(store.address, signer.sign(request)).status == status, kind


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
