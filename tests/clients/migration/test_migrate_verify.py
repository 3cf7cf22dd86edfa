"""`cairn migrate verify` compares a bucket with its source, and writes a report."""

import os
import re
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from urllib.parse import unquote

from harness.accounts import new_account
from harness.fault_proxy import LISTED_ENTRY, about, download_of, is_download, is_listing, is_write
from harness.foreign_stores import new_bucket
from harness.imports import put_versions
from harness.migration import Migrate
from harness.processes import http_status
from harness.proofs import copied, named, report_of

MIB = 1 << 20
TAGS = {"TagSet": [{"Key": "colour", "Value": "red"}]}


def test_an_equal_bucket_gets_a_private_report_with_a_line_for_each_version(migrate, cairn, minio, proxy):
    bucket, old = new_bucket(minio, versioned=True), minio.s3()
    keys = ["-1", '=SUM(1,2) "ä"+%41', "deleted", "deleted", "empty", "kms", "large"]
    ids = put_versions(minio, bucket, *keys[:3])
    old.delete_object(Bucket=bucket, Key="deleted")
    old.put_object(Bucket=bucket, Key="empty", Tagging="a=b", Metadata={"c": "d"})
    old.put_object(Bucket=bucket, Key="kms", Body=b"secret", ServerSideEncryption="aws:kms", SSEKMSKeyId=minio.kms_key)
    old.put_object(Bucket=bucket, Key="large", Body=os.urandom(2 * MIB))
    proxy.rewrite(lambda _, answer: answer.headers.pop("x-amz-checksum-crc32", None), about("kms"))
    migration = copied(migrate, proxy, bucket)
    proxy.requests.clear()

    proof = migration.command("verify")["proof"]
    assert (proof["equal"], proof["versions"], proof["matching"], proof["bytes"]) == (True, 7, 6, 2 * MIB + 30)
    assert proof["bodies"] == {"read_again": 0, "checksum": 5, "size_only": 1}
    assert not proxy.seen(is_download)
    lines = report_of(cairn, proof)
    assert [unquote(line["key"]) for line in lines] == keys
    assert lines[0]["version_id"] == lines[0]["cairn_version_id"] == ids["-1"]
    assert not [cell for line in lines for cell in line.values() if cell.startswith(("=", "+", "-", "@"))]
    assert http_status(f"{cairn.endpoint}/{proof['report']}summary.json") == 403

    reports = new_bucket(cairn)
    proof = migration.command("verify", "--deep", "--report", f"{reports}/moves")["proof"]
    assert proof["bodies"] == {"read_again": 6, "checksum": 0, "size_only": 0}
    assert proof["report"].startswith(f"{reports}/moves/")
    assert named(cairn, proof) == [("kms", "adjusted", "SSE-KMS replaced by SSE-S3")]
    assert not proxy.seen(is_write)


def test_verify_names_each_difference_that_is_planted_on_either_side(migrate, cairn, minio, proxy):
    bucket, old, new = new_bucket(minio, locked=True), minio.s3(), cairn.s3()
    ids = put_versions(
        minio, bucket, "same", "gone", "marked", "tags", "hold", "retention", "order", "order", "time", "etag"
    )
    ids |= put_versions(minio, bucket, "size", "body", "metadata", "type", "our-tags", "our-hold", "our-delete")

    # Nobody can edit a version in Cairn. So the source lies while it is copied, and Cairn stores wrong copies.
    def wrong_listing(_, answer):
        def edit(found):
            entry, key = found[0], re.search(rb"<Key>(.*?)<", found[0])[1]
            return {
                b"order": lambda: ordered.pop(),
                b"time": lambda: re.sub(rb"<LastModified>\d+", b"<LastModified>2020", entry),
                b"etag": lambda: entry.replace(md5.encode(), b"0" * 32),
                b"size": lambda: entry.replace(b"<Size>8", b"<Size>7"),
            }.get(key, lambda: entry)()

        ordered = [found[0] for found in LISTED_ENTRY.finditer(answer.body) if b"<Key>order<" in found[0]]
        ordered = [
            re.sub(rb"<IsLatest>\w+", b"<IsLatest>" + is_latest, entry)
            for entry, is_latest in zip(ordered, (b"false", b"true"), strict=False)
        ]
        answer.body = LISTED_ENTRY.sub(edit, answer.body)

    def wrong_object(request, forward):
        request.headers.pop("if-match", None)
        answer = forward(proxy.signed_again(request))
        answer.headers.pop("x-amz-checksum-crc32", None)
        answer.headers |= {"x-amz-server-side-encryption": "aws:kms"} | wrong_headers.get(request.key, {})
        answer.body = {"size": b"1234567", "body": b"12345X78"}.get(request.key, answer.body)
        return answer

    def one_time_for_order(_, answer):
        answer.body = re.sub(rb"(<Key>order</Key><LastModified>)[^<]+", rb"\g<1>2024-01-01T00:00:00Z", answer.body)

    md5 = old.head_object(Bucket=bucket, Key="etag")["ETag"].strip('"')
    wrong_headers = {"etag": {"etag": "0" * 32}, "metadata": {"x-amz-meta-a": "b"}, "type": {"content-type": "a/b"}}
    proxy.rewrite(one_time_for_order, is_listing)
    with proxy.rewrite(wrong_listing, is_listing), proxy.intercept(wrong_object, is_download):
        migration = copied(migrate, proxy, bucket)

    put_versions(minio, bucket, "new")
    old.delete_object(Bucket=bucket, Key="gone", VersionId=ids["gone"])
    old.delete_object(Bucket=bucket, Key="marked")
    old.put_object_tagging(Bucket=bucket, Key="tags", Tagging=TAGS)
    old.put_object_legal_hold(Bucket=bucket, Key="hold", LegalHold={"Status": "ON"})
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": datetime.now(UTC) + timedelta(days=1)}
    old.put_object_retention(Bucket=bucket, Key="retention", Retention=retention)
    old.put_bucket_tagging(Bucket=bucket, Tagging=TAGS)
    put_versions(cairn, bucket, "our-write")
    new.put_object_tagging(Bucket=bucket, Key="our-tags", Tagging=TAGS)
    new.put_object_legal_hold(Bucket=bucket, Key="our-hold", LegalHold={"Status": "ON"})
    new.delete_object(Bucket=bucket, Key="our-delete", VersionId=ids["our-delete"])
    before = new.list_object_versions(Bucket=bucket)["Versions"]

    proof = migration.failing("verify", "--deep")["proof"]
    assert named(cairn, proof) == [
        ("body", "different", "body at byte 5"),
        ("etag", "different", "etag"),
        ("gone", "extra", "gone at the source"),
        ("hold", "different", "legal hold"),
        ("marked", "missing", "not copied"),
        ("metadata", "different", "metadata"),
        ("new", "missing", "not copied"),
        ("order", "different", "order"),
        ("our-delete", "changed-by-client", "deleted or replaced in Cairn"),
        ("our-hold", "changed-by-client", "legal hold"),
        ("our-tags", "changed-by-client", "tags"),
        ("our-write", "changed-by-client", "written in Cairn"),
        ("retention", "different", "retention"),
        ("size", "different", "size; body at byte 7"),
        ("tags", "different", "tags"),
        ("time", "different", "time"),
        ("type", "different", "content-type"),
    ]
    assert [proof[count] for count in ("different", "missing", "extra", "changed_by_clients")] == [10, 2, 1, 4]
    assert [setting["name"] for setting in proof["settings"] if setting["result"] == "different"] == ["tagging"]
    assert new.list_object_versions(Bucket=bucket)["Versions"] == before
    text = migrate.refusal("verify", bucket)
    assert "NOT EQUAL" in text and re.search(rf"different +hold +{ids['hold']} +legal hold", text), text


def test_changes_of_clients_are_equal_but_conflicts_and_refused_objects_are_not(migrate, cairn, minio, proxy):
    bucket = new_bucket(minio)
    put_versions(minio, bucket, "both", "deleted", "replaced")
    migration = copied(migrate, proxy, bucket)
    cairn.s3().put_object(Bucket=bucket, Key="both", Body=b"ours")
    cairn.s3().delete_object(Bucket=bucket, Key="deleted")
    proof = migration.command("verify")["proof"]
    assert (proof["equal"], proof["matching"], proof["changed_by_clients"]) == (True, 1, 2)

    for key in ("archived", "both", "replaced"):
        minio.s3().put_object(Bucket=bucket, Key=key, Body=b"theirs")
    proxy.refuse(403, "InvalidObjectState", download_of("archived"))
    archived, both, replaced = migration.failing("verify")["proof"]["findings"]
    assert archived["result"] == "set-aside" and "restore it" in archived["detail"]
    assert (both["key"], both["result"]) == ("both", "conflict")
    assert replaced["detail"] == "replaced at the source; size; etag; time"


def test_a_key_is_read_again_before_it_counts_as_different(migrate, minio, proxy):
    bucket = new_bucket(minio)
    put_versions(minio, bucket, "damaged", "rewritten")
    migration = copied(migrate, proxy, bucket)
    damage = proxy.corrupt_body(download_of("damaged"), times=1)
    with ThreadPoolExecutor() as pool, proxy.hold(about("rewritten"), times=1) as held:
        verifying = pool.submit(migration.command, "verify", "--deep")
        held.wait()
        minio.s3().put_object(Bucket=bucket, Key="rewritten", Body=b"new")
        migrate.store.s3().put_object(Bucket=bucket, Key="rewritten", Body=b"newer")
    proof = verifying.result()["proof"]
    assert (proof["equal"], proof["matching"], proof["changed_by_clients"], len(damage.hits)) == (True, 1, 1, 1)


def test_verify_waits_through_an_outage_and_takes_hidden_attributes_for_findings(migrate, minio, proxy):
    bucket = new_bucket(minio, locked=True)
    put_versions(minio, bucket, "a")
    migration = copied(migrate, proxy, bucket)
    with ThreadPoolExecutor() as pool, proxy.refuse(403, "InvalidAccessKeyId", about("a")):
        verifying = pool.submit(migration.command, "verify")
        assert migration.wait_for(state="verifying", problem=bool)["proof"] is None
    assert verifying.result()["proof"]["matching"] == 1

    for hidden, word in [("tagging", "tags"), ("retention", "retention")]:
        with proxy.refuse(403, "AccessDenied", lambda request, hidden=hidden: request.key and hidden in request.query):
            (finding,) = migration.failing("verify")["proof"]["findings"]
        assert finding["detail"] == f"the remote's key may not read the {word}"


def test_verify_works_after_finish_and_respects_the_options(migrate, cairn, minio):
    bucket = new_bucket(minio, versioned=True)
    put_versions(minio, bucket, "in/a", "in/a", "out")
    migration = migrate.start(minio, f"{bucket}/in/", "--latest-only", to=f"{bucket}/new/")
    proof = migration.finish()["proof"]
    assert (proof["equal"], proof["matching"], proof["left_out"]) == (True, 1, 1)
    assert migration.command("verify", "--deep")["proof"]["bodies"]["read_again"] == 1
    put_versions(minio, bucket, "in/late")
    line = migration.failing("verify")
    assert [(finding["key"], finding["result"]) for finding in line["proof"]["findings"]] == [("new/late", "missing")]
    assert line["state"] == "finished" and cairn.s3().list_objects_v2(Bucket=bucket)["KeyCount"] == 1


def test_deep_finds_a_file_that_has_changed_behind_its_size_and_time(migrate, import_folder):
    (file := import_folder / "a").write_bytes(b"1234")
    bucket, before = new_bucket(migrate.store), file.stat()
    migrate.call("start", import_folder, bucket)
    assert migrate.of(bucket).finish()["proof"]["matching"] == 1
    file.write_bytes(b"12X4")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert migrate.of(bucket).failing("verify", "--deep")["proof"]["different"] == 1


def test_a_report_goes_only_into_another_bucket_of_the_same_owner(migrate, cairn, minio):
    bucket = migrate.start(minio, new_bucket(minio)).bucket
    new_account(cairn).client(cairn).create_bucket(Bucket=f"{bucket}-foreign")
    for place, reason in [
        (f"{bucket}/reports", "choose another bucket"),
        (f"{bucket}-foreign", "has another owner"),
        (f"{bucket}-missing", "there is no bucket"),
        ("/reports", "give a place"),
        (f"reports/{'x' * 1000}", "at most 900 bytes"),
    ]:
        assert reason in migrate.refusal("verify", bucket, "--report", place)


def test_deep_goes_on_within_a_body_after_a_crash(own_cairn, minio, proxy):
    bucket = new_bucket(minio)
    put_versions(minio, bucket, "a")
    minio.s3().put_object(Bucket=bucket, Key="large", Body=os.urandom(2 * MIB))
    migration = copied(Migrate(own_cairn.start()), proxy, bucket)
    with ThreadPoolExecutor() as pool, proxy.hold_answer(download_of("large"), midway=True) as half:
        with proxy.hold(download_of("a")):
            pool.submit(migration.migrate.run, "verify", bucket, "--deep")
            half.wait()
        migration.wait_for(state="verifying", done_versions=1)
        own_cairn.kill()
        half.remove()
        proxy.requests.clear()
        own_cairn.start()
    proof = migration.wait_for(proof=bool)["proof"]
    assert [(line["key"], line["body"]) for line in report_of(own_cairn, proof)] == [
        ("a", "read-again"),
        ("large", "read-again"),
    ]
    (download,) = proxy.seen(is_download)
    assert 0 < int(re.match(r"bytes=(\d+)-", download.headers["range"])[1]) <= MIB


def test_verify_goes_on_within_a_long_history_after_a_crash(own_cairn, minio, proxy):
    bucket = new_bucket(minio, versioned=True)
    oldest = put_versions(minio, bucket, "a", "long")["long"]
    put_versions(minio, bucket, *["long"] * 9)
    migration = copied(Migrate(own_cairn.start()), proxy, bucket)
    with ThreadPoolExecutor() as pool, proxy.hold(lambda request: oldest in request.target) as held:
        with proxy.hold(about("a")):
            pool.submit(migration.migrate.run, "verify", bucket)
            held.wait()
        migration.wait_for(state="verifying", done_versions=1)
        own_cairn.kill()
        held.remove()
        proxy.requests.clear()
        own_cairn.start()
    proof = migration.wait_for(proof=bool)["proof"]
    assert proof["matching"] == len(report_of(own_cairn, proof)) == 11
    # Four versions of a key are compared at once.
    assert 1 <= len(proxy.seen(lambda request: request.method == "HEAD" and request.key)) <= 4


def test_a_bucket_of_seaweedfs_is_equal(migrate, seaweedfs):
    bucket = new_bucket(seaweedfs, versioned=True)
    put_versions(seaweedfs, bucket, "a", "a", "b/c")
    migration = copied(migrate, seaweedfs, bucket, "--acls")
    assert migration.command("verify", "--deep")["proof"]["matching"] == 3
