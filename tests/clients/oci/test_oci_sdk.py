"""Oracle's SDK for Python with its default settings. S3 reads back what it writes."""

import base64
import hashlib
import io
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

import pytest

from harness.accounts import new_bucket_name
from harness.clients.oci_clients import REGION, oci_sdk, sdk_client
from harness.files import pattern
from harness.oci import oci_caller
from harness.processes import http_status
from harness.tiers import objects_in

MIB = 1 << 20
ALL_FIELDS = "name,size,etag,md5,timeCreated,timeModified,storageTier,archivalState"


@pytest.fixture
def caller(dialects, tenant):
    return oci_caller(dialects, tenant.account)


@pytest.fixture
def client(caller):
    return sdk_client(caller)


@pytest.fixture
def models():
    return oci_sdk().object_storage.models


@pytest.fixture
def at(caller, tenant):
    """The namespace and the name of the tenant's bucket."""
    return caller.namespace(), tenant.bucket


@contextmanager
def refused(status, code=None):
    with pytest.raises(oci_sdk().exceptions.ServiceError) as caught:
        yield
    assert caught.value.status == status and code in (None, caught.value.code), caught.value
    assert caught.value.request_id


def digest(algorithm, body):
    return base64.b64encode(hashlib.new(algorithm, body).digest()).decode()


def customer_key(prefix="opc_sse_customer"):
    key = b"k" * 32
    values = {"algorithm": "AES256", "key": base64.b64encode(key).decode(), "key_sha256": digest("sha256", key)}
    return {f"{prefix}_{name}": value for name, value in values.items()}


def all_of(operation, *arguments, **options):
    return oci_sdk().pagination.list_call_get_all_results(operation, *arguments, **options).data


def test_a_bucket_keeps_its_settings(client, models, caller, tenant):
    namespace, name = client.get_namespace().data, new_bucket_name("My_Bucket.")
    details = models.CreateBucketDetails(
        name=name,
        compartment_id=caller.tenancy,
        metadata={"team": "blue"},
        freeform_tags={"Cost": "a"},
        versioning="Enabled",
        public_access_type="ObjectReadWithoutList",
    )
    made = client.create_bucket(namespace, details).data
    assert (made.name, made.metadata, made.freeform_tags) == (name, {"team": "blue"}, {"Cost": "a"})
    assert (made.versioning, made.public_access_type) == ("Enabled", "ObjectReadWithoutList")
    with refused(409, "BucketAlreadyExists"):
        client.create_bucket(namespace, details)
    assert client.head_bucket(namespace, name).headers["etag"] == made.etag
    with refused(304):
        client.get_bucket(namespace, name, if_none_match=made.etag)

    change = models.UpdateBucketDetails(metadata={"a": "b"}, freeform_tags={}, versioning="Suspended")
    change.public_access_type = "NoPublicAccess"
    changed = client.update_bucket(namespace, name, change, if_match=made.etag).data
    assert (changed.metadata, changed.freeform_tags, changed.versioning) == ({"a": "b"}, {}, "Suspended")
    assert changed.public_access_type == "NoPublicAccess"
    with refused(412, "IfMatchFailed"):
        client.delete_bucket(namespace, name, if_match=made.etag)
    client.delete_bucket(namespace, name, if_match=changed.etag)
    with refused(404, "BucketNotFound"):
        client.get_bucket(namespace, name)

    counted = client.get_bucket(namespace, tenant.bucket, fields=["approximateCount", "approximateSize"]).data
    assert (counted.approximate_count, counted.approximate_size) == (1, 4)
    with refused(409, "BucketNotEmpty"):
        client.delete_bucket(namespace, tenant.bucket)


def test_a_bucket_whose_settings_fail_is_not_left_behind(client, models, caller, tenant):
    tenant.user("maker", {"Effect": "Allow", "Action": ["s3:CreateBucket", "s3:DeleteBucket"], "Resource": "*"})
    maker = sdk_client(oci_caller(tenant.store, tenant.account, "maker"))
    details = models.CreateBucketDetails(name=new_bucket_name(), compartment_id=caller.tenancy, versioning="Enabled")
    with refused(403, "NotAuthorized"):
        maker.create_bucket(caller.namespace(), details)
    details.versioning = "Disabled"
    assert maker.create_bucket(caller.namespace(), details).data.name == details.name


def test_buckets_are_listed_and_moved_by_compartment(client, models, caller, tenant, at):
    namespace = at[0]
    finance = tenant.admin("account", "compartment-id", "/finance")["compartment_id"]
    names = sorted(new_bucket_name() for _ in range(3))
    for name in names:
        details = models.CreateBucketDetails(name=name, compartment_id=finance, freeform_tags={"name": name})
        client.create_bucket(namespace, details)
    listed = all_of(client.list_buckets, namespace, finance, limit=2, fields=["tags"])
    assert [(bucket.name, bucket.freeform_tags["name"]) for bucket in listed] == [(name, name) for name in names]
    client.update_bucket(namespace, names[0], models.UpdateBucketDetails(compartment_id=caller.tenancy))
    assert {bucket.name for bucket in client.list_buckets(namespace, caller.tenancy).data} == {names[0], tenant.bucket}

    assert client.get_namespace_metadata(namespace).data.default_s3_compartment_id == caller.tenancy
    change = models.UpdateNamespaceMetadataDetails(default_swift_compartment_id=finance)
    assert client.update_namespace_metadata(namespace, change).data.default_swift_compartment_id == finance


def test_a_bucket_gets_and_loses_its_kms_key(client, models, tenant, at):
    tenant.admin("kms", "create", "books")
    assert "books" in client.update_bucket(*at, models.UpdateBucketDetails(kms_key_id="books")).data.kms_key_id
    assert client.put_object(*at, "sealed", b"text").headers["opc-content-md5"] == digest("md5", b"text")
    assert "books" in tenant.s3.head_object(Bucket=tenant.bucket, Key="sealed")["SSEKMSKeyId"]
    assert client.update_bucket(*at, models.UpdateBucketDetails(kms_key_id="")).data.kms_key_id is None


def test_an_object_is_written_read_and_deleted(client, tenant, at):
    name, body = "a b/ä+%?.txt", pattern(100_000, "object")
    headers = {"content_type": "text/plain", "cache_control": "no-cache", "opc_meta": {"colour": "red"}}
    put = client.put_object(*at, name, body, content_md5=digest("md5", body), if_none_match="*", **headers)
    got = client.get_object(*at, name, if_match=put.headers["etag"])
    assert got.data.content == body and got.headers["content-md5"] == put.headers["opc-content-md5"]
    shown = [got.headers[header] for header in ("content-type", "cache-control", "opc-meta-colour", "storage-tier")]
    assert shown == ["text/plain", "no-cache", "red", "Standard"]
    assert tenant.s3.head_object(Bucket=tenant.bucket, Key=name)["Metadata"] == {"colour": "red"}
    part = client.get_object(*at, name, range="bytes=5-9", http_response_content_type="image/png")
    assert (part.status, part.data.content, part.headers["content-type"]) == (206, body[5:10], "image/png")
    with refused(304):
        client.head_object(*at, name, if_none_match=put.headers["etag"])
    with refused(412, "IfNoneMatchFailed"):
        client.put_object(*at, name, b"", if_none_match="*")
    with refused(412, "IfMatchFailed"):
        client.put_object(*at, "missing", b"", if_match="0" * 32)
    with refused(400, "UnmatchedContentMD5"):
        client.put_object(*at, name, b"other", content_md5=digest("md5", body))
    with refused(412, "IfMatchFailed"):
        client.delete_object(*at, name, if_match="0" * 32)
    client.delete_object(*at, name)
    for operation in (client.delete_object, client.get_object):
        with refused(404, "ObjectNotFound"):
            operation(*at, name)


def test_checksums_are_verified_and_shown(client, at):
    sha256 = {"opc_checksum_algorithm": "SHA256", "opc_content_sha256": digest("sha256", b"text")}
    client.put_object(*at, "sha", b"text", **sha256)
    assert client.head_object(*at, "sha").headers["opc-content-sha256"] == sha256["opc_content_sha256"]
    with refused(400, "UnmatchedContentSHA256"):
        client.put_object(*at, "sha", b"other", **sha256)
    with refused(400, "UnmatchedContentCRC32C"):
        client.put_object(*at, "crc", b"text", opc_checksum_algorithm="CRC32C", opc_content_crc32c="AAAAAA==")
    with refused(501, "NotImplemented"):
        client.put_object(*at, "sha", b"", opc_checksum_algorithm="SHA384", opc_content_sha384=digest("sha384", b""))


def test_a_customers_key_is_needed_to_read_and_to_copy(client, models, at):
    client.put_object(*at, "sealed", b"text", **customer_key())
    assert client.get_object(*at, "sealed", **customer_key()).data.content == b"text"
    with refused(400):
        client.get_object(*at, "sealed")
    with refused(400):
        client.get_object(*at, "sealed", **customer_key() | {"opc_sse_customer_key_sha256": digest("sha256", b"")})
    client.copy_object(*at, copy_details(models, at, "sealed", "open"), **customer_key("opc_source_sse_customer"))
    assert client.get_object(*at, "open").data.content == b"text"


def test_listings_obey_their_bounds_on_every_page(client, at):
    names = ["a", "a/1", "a/2", "a0", "b/1", "c\x01<&", "file", "ä"]
    for name in names:
        client.put_object(*at, name, b"text")

    def listed(**options):
        page = all_of(client.list_objects, *at, **options)
        return sorted([item.name for item in page.objects] + page.prefixes)

    assert listed() == listed(limit=1) == names
    assert listed(limit=1, delimiter="/") == ["a", "a/", "a0", "b/", *names[5:]]
    assert listed(start="a/2", end="file", limit=2) == names[2:6]
    assert listed(start_after="a/2", prefix="a") == ["a0"]
    page = client.list_objects(*at, limit=1, fields=ALL_FIELDS).data
    [first] = page.objects
    assert (page.next_start_with, first.size, first.md5) == ("a/1", 4, digest("md5", b"text"))
    assert first.time_modified and first.storage_tier == "Standard" and first.etag
    assert client.list_objects(*at, limit=1).data.objects[0].size is None


def test_versions_are_listed_read_and_deleted(client, models, at):
    client.update_bucket(*at, models.UpdateBucketDetails(versioning="Enabled"))
    ids = [client.put_object(*at, "doc", body).headers["version-id"] for body in (b"one", b"two")]
    marker = client.delete_object(*at, "doc").headers
    assert marker["is-delete-marker"] == "true"
    versions = all_of(client.list_object_versions, *at, limit=1, start="doc", end="file")
    assert [(item.version_id, item.is_delete_marker) for item in versions] == [
        (marker["version-id"], True),
        (ids[1], False),
        (ids[0], False),
    ]
    with refused(404, "ObjectNotFound"):
        client.delete_object(*at, "doc")
    assert client.get_object(*at, "doc", version_id=ids[0]).data.content == b"one"
    client.delete_object(*at, "doc", version_id=marker["version-id"])
    assert client.get_object(*at, "doc").data.content == b"two"


@pytest.mark.parametrize(
    "options",
    [{}, {"opc_checksum_algorithm": "SHA256"}, {"opc_checksum_algorithm": "CRC32C"}, customer_key()],
    ids=["plain", "sha256", "crc32c", "customer_key"],
)
def test_the_upload_manager_sends_files_and_streams_in_parts(client, at, tmp_path, options):
    body = pattern(2 * MIB + 7, "parts")
    (file := tmp_path / "large").write_bytes(body)
    manager = oci_sdk().object_storage.UploadManager(client)
    manager.upload_file(*at, "large", str(file), part_size=MIB, metadata={"colour": "red"}, **options)
    key = options if "opc_sse_customer_key" in options else {}
    # The SDK does not send a customer's key with the parts of a stream.
    manager.upload_stream(*at, "stream", io.BytesIO(body), part_size=MIB, **({} if key else options))
    got = client.get_object(*at, "large", **key)
    assert got.data.content == body == client.get_object(*at, "stream").data.content
    assert got.headers["opc-meta-colour"] == "red"
    if not options:
        digests = b"".join(hashlib.md5(body[start : start + MIB]).digest() for start in range(0, len(body), MIB))
        assert got.headers["opc-multipart-md5"] == digest("md5", digests) + "-3"
    with refused(412, "IfNoneMatchFailed"):
        manager.upload_file(*at, "large", str(file), part_size=MIB, if_none_match="*", **options)


def test_uploads_and_parts_are_listed_committed_and_aborted(client, models, at):
    details = models.CreateMultipartUploadDetails(object="doc", content_type="text/plain")
    ids = [client.create_multipart_upload(*at, details).data.upload_id for _ in range(2)]
    assert sorted(upload.upload_id for upload in all_of(client.list_multipart_uploads, *at, limit=1)) == sorted(ids)
    for number in (1, 2):
        client.upload_part(*at, "doc", ids[0], number, b"part %d" % number)
    parts = all_of(client.list_multipart_upload_parts, *at, "doc", ids[0], limit=1)
    assert [(part.part_number, part.md5) for part in parts] == [(n, digest("md5", b"part %d" % n)) for n in (1, 2)]
    second = models.CommitMultipartUploadPartDetails(part_num=2, etag="0" * 32)
    commit = models.CommitMultipartUploadDetails(parts_to_commit=[second], parts_to_exclude=[1])
    with refused(400, "InvalidUploadPart"):
        client.commit_multipart_upload(*at, "doc", ids[0], commit)
    second.etag = parts[1].etag
    client.commit_multipart_upload(*at, "doc", ids[0], commit, if_none_match="*")
    assert client.get_object(*at, "doc").data.content == b"part 2"
    client.abort_multipart_upload(*at, "doc", ids[1])
    with refused(404, "NoSuchUpload"):
        client.upload_part(*at, "doc", ids[1], 1, b"late")


def copy_details(models, at, source, destination, **more):
    return models.CopyObjectDetails(
        source_object_name=source,
        destination_region=REGION,
        destination_namespace=at[0],
        destination_bucket=at[1],
        destination_object_name=destination,
        **more,
    )


def test_objects_are_renamed_copied_and_deleted_in_a_batch(client, models, tenant, at):
    etag = client.put_object(*at, "a+ b", b"one", content_language="de", opc_meta={"old": "1"}).headers["etag"]
    rename = models.RenameObjectDetails(source_name="a+ b", new_name="file", new_obj_if_none_match_e_tag="*")
    with refused(412):
        client.rename_object(*at, rename)
    rename.new_name, rename.src_obj_if_match_e_tag = "moved", etag
    assert client.rename_object(*at, rename).headers["etag"] == etag

    details = copy_details(models, at, "moved", "copy", destination_object_metadata={"opc-meta-new": "2"})
    waiting = oci_sdk().object_storage.ObjectStorageClientCompositeOperations(client)
    work = waiting.copy_object_and_wait_for_state(*at, details, wait_for_states=["COMPLETED", "FAILED"]).data
    assert work.status == "COMPLETED" and client.list_work_request_errors(work.id).data == []
    copied = tenant.s3.head_object(Bucket=tenant.bucket, Key="copy")
    assert (copied["Metadata"], copied["ContentLanguage"]) == ({"new": "2"}, "de")
    with refused(404, "ObjectNotFound"):
        client.copy_object(*at, copy_details(models, at, "missing", "copy"))
    details.destination_region = "elsewhere"
    with refused(501):
        client.copy_object(*at, details)

    conditions = {"moved": etag, "copy": None, "file": etag}
    entries = [models.BatchDeleteObjectIdentifier(object_name=name, if_match=tag) for name, tag in conditions.items()]
    result = client.batch_delete_objects(*at, models.BatchDeleteObjectsDetails(objects=entries)).data
    assert [entry.object_name for entry in result.deleted] == ["moved", "copy"]
    assert [(entry.object_name, entry.status_code) for entry in result.failed] == [("file", 412)]
    assert objects_in(tenant.s3, tenant.bucket) == {"file": b"text"}


def test_an_object_moves_between_tiers_and_is_restored(client, models, tenant, at):
    client.put_object(*at, "cold", b"text", storage_tier="InfrequentAccess", opc_meta={"a": "b"})
    assert tenant.s3.head_object(Bucket=tenant.bucket, Key="cold")["StorageClass"] == "STANDARD_IA"
    restore = models.RestoreObjectsDetails(object_name="cold", hours=30)
    with refused(400):
        client.restore_objects(*at, restore)
    change = models.UpdateObjectStorageTierDetails(object_name="cold", storage_tier="Archive")
    client.update_object_storage_tier(*at, change)
    head = client.head_object(*at, "cold").headers
    assert (head["storage-tier"], head["archival-state"], head["opc-meta-a"]) == ("Archive", "Archived", "b")
    client.restore_objects(*at, restore)
    assert client.list_objects(*at, prefix="cold", fields=ALL_FIELDS).data.objects[0].archival_state == "Restored"
    assert client.head_object(*at, "cold").headers["time-of-archival"]


def test_lifecycle_rules_are_those_of_s3(client, models, tenant, at):
    def rule(name, action, prefixes=None, **more):
        names = prefixes and models.ObjectNameFilter(inclusion_prefixes=prefixes)
        fields = {"target": "objects", "time_amount": 30, "time_unit": "DAYS", "is_enabled": True} | more
        return models.ObjectLifecycleRule(name=name, action=action, object_name_filter=names, **fields)

    def put(*rules, **options):
        return client.put_object_lifecycle_policy(
            *at, models.PutObjectLifecyclePolicyDetails(items=[*rules]), **options
        )

    with refused(404, "LifecyclePolicyNotFound"):
        client.get_object_lifecycle_policy(*at)
    rules = [
        rule("logs", "DELETE", ["a/", "b/"]),
        rule("cold", "ARCHIVE"),
        rule("x", "ABORT", target="multipart-uploads"),
    ]
    etag = put(*rules, if_none_match="*").headers["etag"]
    got = client.get_object_lifecycle_policy(*at)
    assert (got.data.items, got.headers["etag"]) == (rules, etag)
    in_s3 = tenant.s3.get_bucket_lifecycle_configuration(Bucket=tenant.bucket)["Rules"]
    assert [(found["ID"], found["Filter"].get("Prefix")) for found in in_s3[:2]] == [("logs", "a/"), ("logs#2", "b/")]
    with refused(412):
        put(*rules, if_match="other")
    rules[0].object_name_filter.exclusion_patterns = ["*.keep"]
    with refused(501):
        put(*rules)

    tagged = {"ID": "t", "Status": "Enabled", "Filter": {"Tag": {"Key": "a", "Value": "b"}}, "Expiration": {"Days": 1}}
    tenant.s3.put_bucket_lifecycle_configuration(Bucket=tenant.bucket, LifecycleConfiguration={"Rules": [tagged]})
    with refused(409):
        client.get_object_lifecycle_policy(*at)
    with refused(409):
        put(rules[1])
    client.delete_object_lifecycle_policy(*at)
    put(rules[1])


def test_a_preauthenticated_request_is_made_listed_and_deleted(client, models, at):
    expires = datetime.now(UTC).replace(microsecond=0) + timedelta(hours=1)
    details = models.CreatePreauthenticatedRequestDetails(
        name="share", object_name="file", access_type="ObjectRead", time_expires=expires
    )
    links = [client.create_preauthenticated_request(*at, details).data for _ in range(3)]
    assert http_status(links[0].full_path) == 200
    listed = all_of(client.list_preauthenticated_requests, *at, limit=2, object_name_prefix="fi")
    assert sorted(link.id for link in listed) == sorted(link.id for link in links)
    assert client.get_preauthenticated_request(*at, links[0].id).data.time_expires == expires
    client.delete_preauthenticated_request(*at, links[0].id)
    assert http_status(links[0].full_path) == 404


def test_the_features_that_are_left_out_say_so(client, models, at):
    for operation in (client.list_retention_rules, client.list_replication_sources, client.reencrypt_bucket):
        with refused(501, "NotImplemented"):
            operation(*at)
    for field in ({"auto_tiering": "InfrequentAccess"}, {"defined_tags": {"a": {"b": "c"}}}, {"name": "another"}):
        with refused(501, "NotImplemented"):
            client.update_bucket(*at, models.UpdateBucketDetails(**field))
