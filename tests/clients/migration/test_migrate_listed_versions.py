"""ListObjectVersions of a bucket with a source, and the erasures that rely on it."""

from datetime import UTC, datetime, timedelta
from urllib.parse import unquote_plus
from xml.etree import ElementTree

import pytest

from harness.accounts import random_name
from harness.bucket_comparison import stored_only
from harness.errors import refused
from harness.fault_proxy import is_download, is_listing
from harness.foreign_stores import MC, new_bucket
from harness.imports import arrived, filled
from harness.lifecycle import entries_of
from harness.migration import Migrate
from harness.oss_clients import oss_bucket
from harness.processes import run
from harness.remote_route import RemoteRoute, replicate, write
from harness.restores import restore_backup
from harness.waiting import wait_until

ODD_KEYS = ["a b+c", "a%3Ab", "deep/er/1", "deep/er/2", "deep/x", "gone/1", "log-1", "log-2", "ü/ö"]


def listing(s3, bucket, size=1000, **query):
    """Returns the entries of all pages in their order, and checks that every page but the last is full."""
    pages = []

    def note(response_dict, **_):
        def facts(element):
            values = {child.tag.rpartition("}")[2]: child.text for child in element}
            name = unquote_plus(values.get("Key") or values["Prefix"])
            etag = values.get("ETag") if element.tag.endswith("Version") else None
            return name, values.get("VersionId"), values.get("IsLatest"), values.get("LastModified"), etag

        kinds = ("Version", "DeleteMarker", "CommonPrefixes")
        found = [one for one in ElementTree.fromstring(response_dict["body"]) if one.tag.rpartition("}")[2] in kinds]
        pages.append([facts(one) for one in found])

    s3.meta.events.register("before-parse.s3.ListObjectVersions", note)
    try:
        list(s3.get_paginator("list_object_versions").paginate(Bucket=bucket, MaxKeys=size, **query))
    finally:
        s3.meta.events.unregister("before-parse.s3.ListObjectVersions", note)
    assert all(len(page) == size for page in pages[:-1]), pages
    return sorted((entry for page in pages for entry in page), key=lambda entry: entry[0])


def ids(s3, bucket, size=1000, **query):
    return [(name, version, latest == "true") for name, version, latest, *_ in listing(s3, bucket, size, **query)]


def paused(migrate, source, bucket, *flags, to=None):
    """Starts the migration of a bucket that is still empty. Only the requests of a test copy anything."""
    migration = migrate.start(source, bucket, *flags, to=to)
    migration.wait()
    migration.command("pause")
    return migration


def like_a_cairn(store):
    s3 = store.s3()
    s3.meta.events.register("before-call.s3", lambda params, **_: params["headers"].update({"CDN-Loop": "cairn"}))
    return s3


def erase(store, place, tmp_path):
    mc = [MC, "--config-dir", tmp_path / "mc"]
    run([*mc, "alias", "set", "new", store.endpoint, store.access_key, store.secret_key])
    run([*mc, "rm", "--recursive", "--versions", "--force", f"new/{place}"])


def test_an_erasure_early_in_the_first_pass_is_for_good(migrate, cairn, minio, proxy, tmp_path):
    bucket, new = new_bucket(minio, versioned=True), cairn.s3()
    keys = [f"user42/{kind}" for kind in ("untouched", "read", "overwritten", "deleted")]
    for key in [*keys, "user43/other"]:
        write(minio.s3(), bucket, key, b"1", b"2", b"3")
    with proxy.hold(is_download):
        migration = migrate.start(proxy, bucket)
        migration.command("pause")
    assert new.get_object(Bucket=bucket, Key="user42/read")["Body"].read() == b"3"
    write(new, bucket, "user42/overwritten", b"4")
    write(new, bucket, "user42/deleted", None)
    assert migration.status()["complete_pass"] == 0

    erase(cairn, f"{bucket}/user42/", tmp_path)
    for step in (migration.status, migration.finish):
        step()
        for key in keys:
            with refused(404, "NoSuchKey"):
                new.get_object(Bucket=bucket, Key=key)
        assert [entry["Key"] for entry in entries_of(new, bucket)] == ["user43/other"] * 3
    assert migration.status()["proof"]["equal"]


@pytest.mark.parametrize("versioned", [False, True])
def test_every_page_size_gives_the_listing_of_minio_before_during_and_after_the_copy(migrate, cairn, minio, versioned):
    bucket, old, new = new_bucket(minio, versioned=versioned), minio.s3(), cairn.s3()
    migration = paused(migrate, minio, bucket)
    for key in ODD_KEYS:
        write(old, bucket, key, b"1", b"22")
    write(old, bucket, "gone/1", None)
    write(old, bucket, "history", *[None if number % 7 == 3 else b"%d" % number for number in range(26)])
    queries = [
        {},
        {"Delimiter": "/"},
        {"Prefix": "deep/", "Delimiter": "/"},
        {"Delimiter": "-"},
        {"KeyMarker": "gone/1"},
    ]

    def compare():
        for query in queries:
            expected = listing(old, bucket, **query)
            for size in (1, 3, 1000):
                assert listing(new, bucket, size, **query) == expected, (query, size)

    compare()
    assert arrived(cairn, bucket) == []
    for key in ("deep/er/1", "history", "log-2"):
        new.get_object(Bucket=bucket, Key=key)["Body"].read()
    compare()
    before = new.list_object_versions(Bucket=bucket, Prefix="history", MaxKeys=5)
    migration.finish()
    compare()
    if versioned:
        markers = {"KeyMarker": before["NextKeyMarker"], "VersionIdMarker": before["NextVersionIdMarker"]}
        assert ids(new, bucket, Prefix="history", **markers) == ids(old, bucket, Prefix="history")[5:]


def test_pages_of_a_thousand_cross_a_long_history_and_a_prefix_is_mapped(migrate, cairn, minio):
    bucket, target = new_bucket(minio, versioned=True), random_name("bucket")
    paused(migrate, minio, f"{bucket}/old/", to=f"{target}/new/")
    filled(minio, [f"old/{number:04}" for number in range(900)] + ["old/0500"] * 300 + ["other"], bucket)
    (own,) = write(cairn.s3(), target, "outside", b"1")
    expected = [(name.replace("old/", "new/"), *rest) for name, *rest in ids(minio.s3(), bucket, Prefix="old/")]
    assert ids(cairn.s3(), target) == [*expected, ("outside", own, True)]
    assert ids(cairn.s3(), target, Delimiter="/") == [("new/", None, False), ("outside", own, True)]
    marker = {"KeyMarker": "new/0500", "VersionIdMarker": expected[600][1]}
    assert ids(cairn.s3(), target, **marker)[:-1] == expected[601:]


def test_a_client_that_deletes_each_page_before_the_next_misses_nothing(migrate, cairn, minio):
    bucket, new = new_bucket(minio, versioned=True), cairn.s3()
    migration = paused(migrate, minio, bucket)
    for key in ("a", "b/1", "b/2"):
        write(minio.s3(), bucket, key, b"1", None, b"2", b"3")
    write(new, bucket, "a", b"4")
    for page in new.get_paginator("list_object_versions").paginate(Bucket=bucket, MaxKeys=3):
        for entry in page.get("Versions", []) + page.get("DeleteMarkers", []):
            new.delete_object(Bucket=bucket, Key=entry["Key"], VersionId=entry["VersionId"])
    assert ids(new, bucket) == ids(new, bucket, Delimiter="/") == []
    migration.finish()
    assert ids(new, bucket) == []


@pytest.mark.parametrize("option", ["--since", "--latest-only", "--exclude"])
def test_the_versions_that_an_option_leaves_out_are_not_listed(migrate, cairn, minio, proxy, option):
    bucket, old, new = new_bucket(minio, versioned=True), minio.s3(), cairn.s3()
    write(old, bucket, "old/a", b"1", None)
    (first,) = write(old, bucket, "both", b"1")
    since = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=1)
    wait_until(lambda: datetime.now(UTC) > since, "the next write is later")
    (second,) = write(old, bucket, "both", b"2")
    value = {"--since": [f"{since:%FT%TZ}"], "--latest-only": [], "--exclude": ["old/*"]}[option]
    expected = [("both", second, True)] + [("both", first, False)] * (option == "--exclude")
    with proxy.hold(is_download):
        migration = migrate.start(proxy, bucket, option, *value)
        assert ids(new, bucket, 1) == ids(new, bucket, 1, Delimiter="/") == expected
    migration.finish()
    assert ids(new, bucket) == expected


def test_a_version_that_was_written_back_is_listed_once_under_its_own_id(migrate, cairn, minio):
    bucket, new = new_bucket(minio, versioned=True), cairn.s3()
    paused(migrate, minio, bucket, "--write-back")
    (original,) = write(minio.s3(), bucket, "a", b"1")
    written, marker = write(new, bucket, "a", b"2", None)
    assert RemoteRoute(cairn, bucket, minio, bucket).settled() == {"a": [b"1", b"2", None]}
    assert ids(new, bucket, 1) == [("a", marker, True), ("a", written, False), ("a", original, False)]


def test_an_outage_gives_503_and_never_a_short_list(migrate, cairn, minio, proxy):
    bucket, new = new_bucket(minio, versioned=True), cairn.s3()
    paused(migrate, proxy, bucket)
    filled(minio, [f"{number:02}" for number in range(30)], bucket)
    write(new, bucket, "00", b"own")
    page = new.list_object_versions(Bucket=bucket, MaxKeys=1)
    later = {"KeyMarker": page["NextKeyMarker"], "VersionIdMarker": page["NextVersionIdMarker"]}
    for fault in (proxy.malform_listings, lambda: proxy.refuse(403, "AccessDenied", is_listing)):
        with fault():
            for markers in ({}, later):
                with refused(503, "ServiceUnavailable"):
                    new.list_object_versions(Bucket=bucket, **markers)
    assert len(wait_until(lambda: ids(new, bucket), "the source answers again")) == 31


def test_the_request_of_another_cairn_gets_all_versions_or_503(migrate, cairn, minio):
    bucket, marked = new_bucket(minio, versioned=True), like_a_cairn(cairn)
    paused(migrate, minio, bucket)
    write(minio.s3(), bucket, "uncopied", b"1")
    with refused(503, "ServiceUnavailable"):
        marked.list_object_versions(Bucket=bucket)


def test_a_request_that_has_used_up_its_work_says_where_to_go_on(migrate, cairn, minio, proxy):
    bucket = filled(minio, [f"{number:03}/tmp" for number in range(450)] + ["wanted"])
    paused(migrate, proxy, bucket, "--exclude", "*/tmp")
    proxy.requests.clear()
    first = cairn.s3().list_object_versions(Bucket=bucket, Delimiter="/")
    assert first["IsTruncated"] and "Versions" not in first and "CommonPrefixes" not in first
    assert len(proxy.seen(is_listing)) <= 400
    pages = cairn.s3().get_paginator("list_object_versions").paginate(Bucket=bucket, Delimiter="/")
    assert list(pages.search("[Versions[].Key, CommonPrefixes[].Prefix][]")) == ["wanted"]


def test_the_oss_dialect_lists_the_same_versions(migrate, cairn, minio):
    bucket = new_bucket(minio, versioned=True)
    paused(migrate, minio, bucket)
    written = write(minio.s3(), bucket, "a", b"1", b"2", b"3")
    oss, found, markers = oss_bucket(cairn, bucket), [], {}
    for _ in written:
        page = oss.list_object_versions(max_keys=1, **markers)
        found += [(one.versionid, one.is_latest) for one in page.versions]
        markers = {"key_marker": page.next_key_marker, "versionid_marker": page.next_versionid_marker}
    assert (found, page.is_truncated) == ([(one, one == written[-1]) for one in reversed(written)], False)


@pytest.mark.parametrize("has_complete_pass", [False, True])
def test_a_suspended_migration_lists_its_copies_only_after_a_complete_pass(
    own_cairn, minio, proxy, tmp_path, has_complete_pass
):
    bucket = filled(minio, ["a", "b"], new_bucket(minio, versioned=True))
    with proxy.hold(lambda request: is_download(request) and not has_complete_pass):
        migration = Migrate(own_cairn.start()).start(proxy, bucket)
        migration.wait_for(complete_pass=lambda number: bool(number) == has_complete_pass)
        own_cairn.admin.command("metadata", "backup", tmp_path / "backup")
        restore_backup(own_cairn, tmp_path / "backup")
    proxy.requests.clear()
    if has_complete_pass:
        assert ids(own_cairn.s3(), bucket, 1) == ids(minio.s3(), bucket)
    s3 = like_a_cairn(own_cairn) if has_complete_pass else own_cairn.s3()
    for call in (s3.list_object_versions, s3.list_objects_v2):
        with refused(503, "ServiceUnavailable"):
            call(Bucket=bucket)
    assert proxy.seen(is_listing) == []


def test_an_erasure_takes_the_hidden_copies_of_its_keys_along(migrate, cairn, minio, tmp_path):
    bucket, old, new = new_bucket(minio, versioned=True), minio.s3(), cairn.s3()
    filled(minio, [f"other/{number}" for number in range(40)], bucket)
    versions = {key: write(old, bucket, key, b"1", b"2", b"3") for key in ("user42/a", "user43/a")}
    migration = migrate.start(minio, bucket)
    migration.wait()
    for key, (oldest, _, newest) in versions.items():
        for version in (oldest, newest):
            old.delete_object(Bucket=bucket, Key=key, VersionId=version)
    assert migration.wait()["hidden"]["versions"] == 4
    assert ids(new, bucket, Prefix="user") == ids(old, bucket, Prefix="user")

    erase(cairn, f"{bucket}/user42/", tmp_path)
    assert [key for key, *_ in ids(stored_only(cairn), bucket, Prefix="user")] == ["user43/a"] * 3


def test_a_held_migration_lists_all_copies(migrate, cairn, minio):
    bucket, old = filled(minio, "abcd", new_bucket(minio, versioned=True)), minio.s3()
    migration, before = migrate.start(minio, bucket), ids(old, bucket)
    migration.wait()
    for key, version, _ in before:
        old.delete_object(Bucket=bucket, Key=key, VersionId=version)
    assert migration.failing("status", "--wait")["state"] == "held"
    wait_until(lambda: ids(cairn.s3(), bucket, 3) == before, "the gateway has seen the hold")


def test_an_erasure_reaches_the_copies_of_a_backup_which_get_other_ids(migrate, cairn, minio, proxy, tmp_path):
    bucket, target, new = new_bucket(cairn, versioned=True), random_name("bucket"), cairn.s3()
    route = replicate(migrate, bucket, minio)
    write(new, bucket, "user42/a", b"1", b"2", b"3")
    route.wait()
    with proxy.hold(is_download):
        migration = migrate.start(proxy, route.copy, to=target)
        migration.command("pause")
    assert ids(new, target) == ids(minio.s3(), route.copy)
    erase(cairn, f"{target}/user42/", tmp_path)
    migration.finish()
    assert ids(new, target) == []
