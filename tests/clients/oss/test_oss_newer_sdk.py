"""Settings and listings through alibabacloud-oss-v2, under both signatures."""

import inspect

import alibabacloud_oss_v2 as v2
import pytest

from harness.oss_access import acs, ram
from harness.oss_clients import SIGNATURES, oss_v2

TAGS = v2.Tagging(tag_set=v2.TagSet(tags=[v2.Tag(key="a", value="b")]))
CORS = v2.CORSRule(allowed_origins=["*"], allowed_methods=["GET"])
AES = v2.ApplyServerSideEncryptionByDefault(sse_algorithm="AES256")
EXPIRY = v2.LifecycleRule(id="a", prefix="x", status="Enabled", expiration=v2.LifecycleRuleExpiration(days=3))
# For each setting: its field in requests and results, a value, and the error after its removal.
SETTINGS = {
    "cors": ("cors_configuration", v2.CORSConfiguration(cors_rules=[CORS]), "NoSuchCORSConfiguration"),
    "encryption": ("server_side_encryption_rule", v2.ServerSideEncryptionRule(AES), "NoSuchServerSideEncryptionRule"),
    "lifecycle": ("lifecycle_configuration", v2.LifecycleConfiguration(rules=[EXPIRY]), "NoSuchLifecycle"),
    "website": (
        "website_configuration",
        v2.WebsiteConfiguration(index_document=v2.IndexDocument(suffix="i.html")),
        "NoSuchWebsiteConfiguration",
    ),
}


@pytest.fixture(params=SIGNATURES)
def call(request, store, bucket):
    """Calls an operation by its name, on the test's bucket."""
    client = oss_v2(store, signature=request.param)

    def send(name, **fields):
        method = getattr(client, name)
        return method(inspect.signature(method).parameters["request"].annotation(**{"bucket": bucket} | fields))

    return send


def assert_contains(read, written):
    """Compares the fields that `written` sets."""
    if isinstance(written, list):
        for pair in zip(read, written, strict=True):
            assert_contains(*pair)
    elif isinstance(written, v2.serde.Model):
        for name, value in vars(written).items():
            assert_contains(getattr(read, name), value)
    elif written is not None:
        assert read == written


def assert_removable(call, setting, code, **fields):
    call(f"delete_{setting}", **fields)
    with pytest.raises(v2.exceptions.OperationError) as caught:
        call(f"get_{setting}", **fields)
    assert caught.value.unwrap().code == code


def test_settings_are_written_read_and_removed(call, bucket):
    for name, (field, value, code) in SETTINGS.items():
        call(f"put_bucket_{name}", **{field: value})
        assert_contains(getattr(call(f"get_bucket_{name}"), field), value)
        assert_removable(call, f"bucket_{name}", code)
    text = ram({"Effect": "Allow", "Action": ["oss:GetObject"], "Principal": ["*"], "Resource": acs(f"{bucket}/*")})
    call("put_bucket_policy", body=text)
    assert call("get_bucket_policy").body == text
    assert_removable(call, "bucket_policy", "NoSuchBucketPolicy")
    logging = v2.BucketLoggingStatus(v2.LoggingEnabled(target_bucket=bucket, target_prefix="log/"))
    call("put_bucket_logging", bucket_logging_status=logging)
    assert_contains(call("get_bucket_logging").bucket_logging_status, logging)
    call("delete_bucket_logging")
    assert call("get_bucket_logging").bucket_logging_status.logging_enabled is None
    referer = v2.RefererConfiguration(allow_empty_referer=True, referer_list=v2.RefererList(["http://a.invalid"]))
    call("put_bucket_referer", referer_configuration=referer)
    assert_contains(call("get_bucket_referer").referer_configuration, referer)
    call("put_bucket_request_payment", request_payment_configuration=v2.RequestPaymentConfiguration("Requester"))
    assert call("get_bucket_request_payment").request_payment_configuration.payer == "Requester"


def test_a_style_may_name_its_category(call):
    call("put_style", style_name="s", category="image", style=v2.StyleContent(content="image/resize,w_1"))
    assert call("get_style", style_name="s").style.content == "image/resize,w_1"
    assert [style.category for style in call("list_style").style_list.styles] == ["image"]
    assert_removable(call, "style", "NoSuchStyle", style_name="s")


def test_acls_and_tags_read_back(call):
    call("put_object", key="k", body=b"abc")
    call("put_bucket_acl", acl="public-read")
    call("put_object_acl", key="k", acl="private")
    assert (call("get_bucket_acl").acl, call("get_object_acl", key="k").acl) == ("public-read", "private")
    call("put_bucket_tags", tagging=TAGS)
    call("put_object_tagging", key="k", tagging=TAGS)
    assert_contains([call("get_bucket_tags").tagging, call("get_object_tagging", key="k")], [TAGS, TAGS])
    call("delete_bucket_tags")
    call("delete_object_tagging", key="k")
    assert not call("get_bucket_tags").tagging.tag_set.tags and not call("get_object_tagging", key="k").tag_set.tags


def test_a_bucket_and_its_contents_are_described(call, store, bucket):
    key = "a b+"
    call("put_object", key=key, body=b"abc")
    upload = {"key": key, "upload_id": call("initiate_multipart_upload", key=key).upload_id}
    call("upload_part", **upload, part_number=1, body=b"a")
    assert [part.size for part in call("list_parts", **upload).parts] == [1]
    listings = {
        "objects": "contents",
        "objects_v2": "contents",
        "object_versions": "version",
        "multipart_uploads": "uploads",
    }
    for name, field in listings.items():
        assert [entry.key for entry in getattr(call(f"list_{name}"), field)] == [key]
    assert call("get_bucket_info").bucket_info.name == call("list_buckets", prefix=bucket).buckets[0].name == bucket
    assert call("get_bucket_location").location == f"oss-{store.region}"
    assert (call("get_bucket_stat").object_count, call("get_object_meta", key=key).content_length) == (1, 3)
    call("abort_multipart_upload", **upload)
    call("delete_multiple_objects", objects=[v2.DeleteObject(key=key)])
    assert not call("list_objects").contents and not call("list_multipart_uploads").uploads


def test_a_replication_rule_is_added_and_removed(call, store, bucket, bucket_names):
    copy, location = bucket_names(), f"oss-{store.region}"
    call("put_bucket", bucket=copy)
    for name in (bucket, copy):
        call("put_bucket_versioning", bucket=name, versioning_configuration=v2.VersioningConfiguration("Enabled"))
    assert call("get_bucket_versioning").version_status == "Enabled"
    assert call("get_bucket_replication_location").replication_location.locations == [location]
    rule = v2.ReplicationRule(id="r", destination=v2.ReplicationDestination(bucket=copy, location=location))
    call("put_bucket_replication", replication_configuration=v2.ReplicationConfiguration(rules=[rule]))
    assert_contains(call("get_bucket_replication").replication_configuration.rules, [rule])
    assert call("get_bucket_replication_progress", rule_id="r").replication_progress.rules[0].id == "r"
    assert_removable(
        call, "bucket_replication", "NoSuchReplicationConfiguration", replication_rules=v2.ReplicationRules(ids=["r"])
    )
