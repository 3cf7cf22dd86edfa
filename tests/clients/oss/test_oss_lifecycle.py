"""Lifecycle rules in OSS's spelling: they read back as written, S3 shows them, and the walk applies them."""

import tempfile
import time
from datetime import UTC, date, datetime, timedelta

import alibabacloud_oss_v2 as v2
import pytest
from oss2.models import (
    AbortMultipartUpload,
    BucketCreateConfig,
    BucketLifecycle,
    FilterNot,
    FilterNotTag,
    LifecycleExpiration,
    LifecycleFilter,
    LifecycleRule,
    StorageTransition,
)

from harness.accounts import new_bucket_name
from harness.errors import refused
from harness.lifecycle import PAST, keys_of, rule, set_rules, walk
from harness.oss_clients import oss_bucket, oss_refused, oss_v2
from harness.tiers import small_server
from harness.waiting import wait_until

LONG_AGO, FAR_AWAY = date(2020, 1, 1), date(2099, 1, 1)
EXPIRE = {"expiration": LifecycleExpiration(days=9)}


@pytest.fixture(scope="module")
def hasty(work_directory):
    with small_server(tempfile.mkdtemp(dir=work_directory), "--lifecycle-day", "1s") as server:
        yield server


@pytest.fixture
def aging(hasty):
    """A bucket whose days last one second."""
    name = new_bucket_name()
    hasty.s3().create_bucket(Bucket=name)
    return oss_bucket(hasty, name)


def put_rules(oss, *rules, **options):
    assert oss.put_bucket_lifecycle(BucketLifecycle(list(rules)), **options).status == 200


def classes_in(store, oss):
    listed = store.s3().list_objects_v2(Bucket=oss.bucket_name).get("Contents", [])
    return {entry["Key"]: entry["StorageClass"] for entry in listed}


def test_every_element_reads_back_as_written(store, bucket, oss):
    client, tag = oss_v2(store), v2.Tag(key="k", value="True")
    unused = {"is_access_time": False, "return_to_std_when_visit": False, "allow_small_file": False}
    first, second, third = (datetime(year, 1, 1, tzinfo=UTC) for year in (2020, 2021, 2022))
    by_days = v2.LifecycleRule(
        id="days",
        prefix=" <a & ü>/",
        status="Enabled",
        tags=[tag, v2.Tag(key="a", value="1")],
        filter=v2.LifecycleRuleFilter(1, 9, [v2.LifecycleRuleNot(prefix=" <a & ü>/kept", tag=tag)]),
        expiration=v2.LifecycleRuleExpiration(days=9, expired_object_delete_marker=False),
        transitions=[v2.LifecycleRuleTransition(days=3, storage_class="ColdArchive", **unused)],
        noncurrent_version_expiration=v2.NoncurrentVersionExpiration(noncurrent_days=5),
        noncurrent_version_transitions=[
            v2.NoncurrentVersionTransition(noncurrent_days=2, storage_class="IA", **unused)
        ],
    )
    by_dates = v2.LifecycleRule(
        id="dates",
        prefix="b/",
        status="Disabled",
        expiration=v2.LifecycleRuleExpiration(created_before_date=first),
        transitions=[
            v2.LifecycleRuleTransition(created_before_date=second, storage_class="Archive"),
            v2.LifecycleRuleTransition(created_before_date=third, storage_class="IA"),
        ],
        abort_multipart_upload=v2.LifecycleRuleAbortMultipartUpload(created_before_date=first),
    )
    sent = v2.LifecycleConfiguration(rules=[by_days, by_dates])
    client.put_bucket_lifecycle(v2.PutBucketLifecycleRequest(bucket=bucket, lifecycle_configuration=sent))
    shown = client.get_bucket_lifecycle(v2.GetBucketLifecycleRequest(bucket=bucket)).lifecycle_configuration
    assert v2.serde.serialize_xml(shown) == v2.serde.serialize_xml(sent)
    assert oss.get_bucket_lifecycle().rules[1].expiration.created_before_date == LONG_AGO
    assert oss.delete_bucket_lifecycle().status == 204
    with oss_refused(404, "NoSuchLifecycle"):
        oss.get_bucket_lifecycle()


def test_rules_of_s3_survive_being_written_back_through_oss(s3, bucket, oss):
    sizes = {"ObjectSizeGreaterThan": 1, "ObjectSizeLessThan": 9}
    rules = [
        rule(
            "moves",
            {"And": {"Prefix": "a/", "Tags": [{"Key": "k", "Value": "v"}], **sizes}},
            Expiration={"Days": 9},
            Transitions=[{"Days": 1, "StorageClass": "STANDARD_IA"}, {"Days": 2, "StorageClass": "GLACIER"}],
            NoncurrentVersionExpiration={"NoncurrentDays": 4},
            NoncurrentVersionTransitions=[{"NoncurrentDays": 3, "StorageClass": "DEEP_ARCHIVE"}],
        ),
        rule("date", "b/", Expiration={"Date": datetime(2099, 1, 1, tzinfo=UTC)}, Status="Disabled"),
        rule("markers", "c/", Expiration={"ExpiredObjectDeleteMarker": True}),
        rule("uploads", AbortIncompleteMultipartUpload={"DaysAfterInitiation": 7}),
    ]
    set_rules(s3, bucket, *rules)
    shown = oss.get_bucket_lifecycle().rules
    assert [step.storage_class for step in shown[0].storage_transitions] == ["IA", "Archive"]
    put_rules(oss, *shown)
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == rules


def test_a_rule_that_the_other_dialect_cannot_spell_is_named_in_an_error(s3, bucket, oss):
    for part, actions in {
        "NewerNoncurrentVersions": {"NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 1}},
        "GLACIER_IR": {"Transitions": [{"Days": 1, "StorageClass": "GLACIER_IR"}]},
        "Transition": {"Transitions": [{"Date": PAST, "StorageClass": "GLACIER"}]},
    }.items():
        set_rules(s3, bucket, rule("odd", **actions))
        with oss_refused(409, "NotExpressible") as caught:
            oss.get_bucket_lifecycle()
        assert f'{part} in the lifecycle rule "odd"' in caught.value.message
    for actions in (
        {"expiration": LifecycleExpiration(created_before_date=LONG_AGO)},
        {"abort_multipart_upload": AbortMultipartUpload(created_before_date=LONG_AGO)},
        {"storage_transitions": [StorageTransition(created_before_date=LONG_AGO, storage_class="IA")]},
        {"filter": LifecycleFilter([FilterNot("kept/")]), **EXPIRE},
    ):
        put_rules(oss, LifecycleRule("odd", "", **actions))
        with refused(409, "NotExpressible"):
            s3.get_bucket_lifecycle_configuration(Bucket=bucket)


def stages(ia, archive, gone):
    moves = [StorageTransition(days=ia, storage_class="IA"), StorageTransition(days=archive, storage_class="Archive")]
    return LifecycleRule("age", "logs/", expiration=LifecycleExpiration(days=gone), storage_transitions=moves)


def test_ia_is_due_after_30_days_archive_after_180_and_the_end_after_360(store, s3, bucket, oss):
    put_rules(oss, stages(30, 180, 360))
    for key in ("logs/a", "other"):
        oss.put_object(key, b"small")
    midnight = s3.head_object(Bucket=bucket, Key="logs/a")["LastModified"].date() + timedelta(days=1)

    def due(days):
        (shown,) = store.admin.show("lifecycle", "preview", bucket, "--at", str(midnight + timedelta(days)))["rules"]
        return {name: action["first_keys"] for name, action in shown["actions"].items()}

    assert due(29) == {}
    assert due(30) == due(179) == {"move to STANDARD_IA": ["logs/a"]}
    assert due(180) == due(359) == {"move to GLACIER": ["logs/a"]}
    assert due(360) == {"remove": ["logs/a"]}


def test_the_walk_takes_a_small_object_through_each_stage(hasty, aging):
    put_rules(aging, stages(1, 6, 12))
    aging.put_object("other", b"small")
    began = time.time()
    aging.put_object("logs/a", b"small")
    for days, expected in ((1, "STANDARD_IA"), (6, "GLACIER"), (12, None)):
        wait_until(lambda to=expected: classes_in(hasty, aging).get("logs/a") == to, f"the class is {expected}")
        assert time.time() - began >= days
    assert classes_in(hasty, aging) == {"other": "STANDARD"}


def test_created_before_date_acts_only_on_older_objects_and_uploads(hasty, aging):
    rules = []
    for name, day in (("older", FAR_AWAY), ("newer", LONG_AGO)):
        before = {"created_before_date": day}
        aging.put_object(f"expire/{name}", b"1")
        aging.put_object(f"move/{name}", b"1")
        aging.init_multipart_upload(f"abort/{name}")
        rules += [
            LifecycleRule("", f"expire/{name}", expiration=LifecycleExpiration(**before)),
            LifecycleRule("", f"move/{name}", storage_transitions=[StorageTransition(storage_class="IA", **before)]),
            LifecycleRule("", f"abort/{name}", abort_multipart_upload=AbortMultipartUpload(**before)),
        ]
    put_rules(aging, *rules)
    walk(hasty)
    wait_until(lambda: classes_in(hasty, aging)["move/older"] == "STANDARD_IA", "the older object has moved")
    assert classes_in(hasty, aging) == {
        "expire/newer": "STANDARD",
        "move/newer": "STANDARD",
        "move/older": "STANDARD_IA",
    }
    uploads = hasty.s3().list_multipart_uploads(Bucket=aging.bucket_name)["Uploads"]
    assert [upload["Key"] for upload in uploads] == ["abort/newer"]


def test_not_spares_the_objects_with_its_prefix_and_its_tag(hasty, aging):
    spared = LifecycleFilter([FilterNot("a/"), FilterNot("b/", FilterNotTag("keep", "yes"))])
    expiration = LifecycleExpiration(created_before_date=FAR_AWAY)
    put_rules(aging, LifecycleRule("most", "", expiration=expiration, filter=spared))
    put_rules(aging, *aging.get_bucket_lifecycle().rules)
    for folder in "abc":
        aging.put_object(f"{folder}/plain", b"1")
        aging.put_object(f"{folder}/tagged", b"1", headers={"x-oss-tagging": "keep=yes"})
    walk(hasty)
    assert keys_of(hasty.s3(), aging.bucket_name) == ["a/plain", "a/tagged", "b/tagged"]


def test_rules_only_move_objects_to_colder_classes_and_a_rewrite_brings_them_back(store, oss):
    def refuse(moves, **more):
        steps = [StorageTransition(days=days, storage_class=name) for name, days in moves.items()]
        with oss_refused(400, "InvalidArgument"):
            put_rules(oss, LifecycleRule("bad", "", storage_transitions=steps, **more))

    refuse({"IA": 180, "Archive": 30})
    refuse({"Archive": 9}, **EXPIRE)
    refuse({"IA": 30, "Standard": 60})
    oss.put_object("cold", b"1", headers={"x-oss-storage-class": "IA"})
    assert classes_in(store, oss) == {"cold": "STANDARD_IA"}
    oss.put_object("cold", oss.get_object("cold").read())
    assert classes_in(store, oss) == {"cold": "STANDARD"}
    oss.delete_object("cold")
    oss.delete_bucket()
    oss.create_bucket(input=BucketCreateConfig("Archive"))
    refuse({"IA": 30})
    refuse({"Archive": 30})


def test_overlapping_rules_with_the_same_action_need_a_header(oss):
    outer, inner = LifecycleRule("outer", "a/", **EXPIRE), LifecycleRule("inner", "a/b/", **EXPIRE)
    put_rules(oss, outer, LifecycleRule("uploads", "", abort_multipart_upload=AbortMultipartUpload(days=1)))
    with oss_refused(400, "InvalidRequest"):
        put_rules(oss, inner, outer)
    put_rules(oss, inner, outer, headers={"x-oss-allow-same-action-overlap": "true"})
    assert 'rule-id="inner"' in oss.put_object("a/b/c", b"1").headers["x-oss-expiration"]


def test_rules_of_s3_keep_their_smallest_size_when_oss_writes_them_back(hasty, aging):
    def classes_after_walk():
        walk(hasty)
        return classes_in(hasty, aging)

    set_rules(hasty.s3(), aging.bucket_name, rule("cold", Transitions=[{"Days": 1, "StorageClass": "GLACIER"}]))
    for _ in range(2):
        put_rules(aging, *aging.get_bucket_lifecycle().rules)
    aging.put_object("a-small", b"small")
    aging.put_object("large", bytes(200_000))
    wait_until(lambda: classes_after_walk()["large"] == "GLACIER", "the large object has moved")
    assert classes_after_walk()["a-small"] == "STANDARD"
    put_rules(aging, LifecycleRule("new", "", storage_transitions=[StorageTransition(1, storage_class="Archive")]))
    wait_until(lambda: classes_after_walk()["a-small"] == "GLACIER", "a new rule moves objects of every size")
