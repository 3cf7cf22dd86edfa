"""A migration checks each body, publishes no bad one, and resumes large ones."""

import hashlib
import lzma
import os
from dataclasses import replace

import pytest

from harness.accounts import AdminCli, random_name
from harness.bucket_comparison import listed_versions
from harness.fault_proxy import about, download_of, is_download
from harness.foreign_stores import new_bucket
from harness.imports import MIB, put_in_parts, reasons, without_checksums
from harness.migration import Migrate

TWO_PARTS = {1: 5 * MIB, 2: 1000}
# Just too long to be stored in one step: five pieces.
LARGE = 65 * MIB


def checksums_of(store, bucket, key):
    head = store.s3().head_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")
    return {name: value for name, value in head.items() if name.startswith("Checksum") and name != "ChecksumType"}


def evidence(line):
    return {name: count for name, count in line["proof"]["bodies"].items() if count}


def crc64_xz(data):
    """Takes the checksum from an xz stream, where it stands before the index and the footer of 12 bytes."""
    stream = lzma.compress(data, check=lzma.CHECK_CRC64, preset=0)
    index_bytes = 4 * (int.from_bytes(stream[-8:-4], "little") + 1)
    return int.from_bytes(stream[: -12 - index_bytes][-8:], "little")


def test_checksums_and_parts_are_kept(migrate, cairn, minio, proxy):
    bucket, old = new_bucket(minio), without_checksums(minio)
    for algorithm in ["CRC32", "SHA256"]:
        old.put_object(Bucket=bucket, Key=algorithm, Body=b"body", ChecksumAlgorithm=algorithm)
    put_in_parts(old, bucket, "composite", TWO_PARTS, ChecksumAlgorithm="CRC32")
    body = put_in_parts(old, bucket, "etag", TWO_PARTS)
    migration = migrate.start(proxy, bucket)
    migration.wait()
    assert evidence(migration.finish()) == {"checksum": 4}
    assert migration.differences() == []
    for key in ["CRC32", "SHA256", "composite"]:
        assert checksums_of(cairn, bucket, key) == checksums_of(minio, bucket, key) != {}
    part = cairn.s3().get_object(Bucket=bucket, Key="etag", PartNumber=2)
    assert (part["PartsCount"], part["Body"].read()) == (2, body[-1000:])
    assert sorted(one.query["partNumber"] for one in proxy.seen(download_of("etag"))) == ["1", "2"]


def test_multipart_objects_arrive_from_stores_with_other_habits(migrate, cairn, minio, proxy):
    bucket, old = new_bucket(minio), without_checksums(minio)
    for key in ["no-parts", "own-scheme", "no-suffix"]:
        put_in_parts(old, bucket, key, TWO_PARTS)
    put_in_parts(old, bucket, "gaps", {1: 5 * MIB, 7: 1})
    put_in_parts(old, bucket, "empty-end", {1: 5 * MIB, 2: 0})
    real = {key: versions[0]["etag"].strip('"') for key, versions in listed_versions(minio, bucket).items()}
    shown = {"own-scheme": f"{7:032}-2", "no-suffix": real["no-suffix"].removesuffix("-2")}

    def imitate(request, forward):
        target = request.target.partition("?")[0] if is_download(request) and request.key == "no-parts" else None
        headers = {name: value for name, value in request.headers.items() if name != "if-match"}
        answer = forward(proxy.signed_again(replace(request, target=target or request.target, headers=headers)))
        for key, etag in shown.items():
            answer.body = answer.body.replace(real[key].encode(), etag.encode())
            if request.key == key:
                answer.headers["etag"] = f'"{etag}"'
        return answer

    proxy.intercept(imitate, lambda request: request.bucket == bucket)
    migration = migrate.start(proxy, bucket)
    assert evidence(migration.finish()) == {"checksum": 2, "size_only": 3}
    assert migration.differences(ignore=["etag"]) == []
    assert {key: one[0]["etag"].strip('"') for key, one in listed_versions(cairn, bucket).items()} == real | shown


@pytest.mark.parametrize("vendor", ["oss", "cos"])
def test_bodies_from_oss_and_cos_must_match_their_crc64(migrate, cairn, minio, proxy, vendor):
    bucket, old = new_bucket(minio), without_checksums(minio)
    bodies = {"whole": os.urandom(100_000), "pieces": os.urandom(65) * (LARGE // 65)}
    for key, body in bodies.items():
        old.put_object(Bucket=bucket, Key=key, Body=body)
    bodies["parts"] = put_in_parts(old, bucket, "parts", TWO_PARTS)

    def promise(sums):
        return proxy.rewrite(
            lambda request, answer: answer.headers.update({f"x-{vendor}-hash-crc64ecma": str(sums[request.key])}),
            lambda request: request.key in sums,
        )

    true = {key: crc64_xz(body) for key, body in bodies.items()}
    with promise({key: crc ^ 1 for key, crc in true.items()}):
        migration = migrate.start(proxy, bucket)
        found = reasons(migration.wait())
        assert {key for key, reason in found.items() if "CRC-64" in reason} == bodies.keys(), found
        assert listed_versions(cairn, bucket) == {}
    with promise(true):
        assert evidence(migration.finish()) == {"checksum": 3}
    assert migration.differences() == []


@pytest.mark.parametrize(("fault", "words"), [("cut_body", "cut short"), ("corrupt_body", "damaged")])
def test_a_bad_body_is_never_published_and_is_tried_again(migrate, cairn, minio, proxy, fault, words):
    bucket, old = new_bucket(minio), without_checksums(minio)
    old.put_object(Bucket=bucket, Key="md5", Body=os.urandom(100_000))
    old.put_object(Bucket=bucket, Key="crc", Body=b"inline", ChecksumAlgorithm="CRC32")
    put_in_parts(old, bucket, "composite", {1: 100_000}, ChecksumAlgorithm="SHA256")
    put_in_parts(old, bucket, "etag", {1: 100_000})
    with getattr(proxy, fault)(lambda one: is_download(one) and (one.key != "etag" or "partNumber" in one.query)):
        migration = migrate.start(proxy, bucket)
        found = reasons(migration.wait())
        assert {key for key, reason in found.items() if words in reason} == {"md5", "crc", "composite", "etag"}, found
        assert listed_versions(cairn, bucket) == {}
    assert evidence(migration.finish()) == {"checksum": 4}
    assert migration.differences() == []


@pytest.mark.parametrize(
    ("sizes", "options", "expected"),
    [
        ({1: 5 * MIB, 2: 0}, {"ChecksumAlgorithm": "CRC32"}, "checksum"),
        ({1: 5 * MIB, 2: 0}, {"ChecksumAlgorithm": "CRC32", "ServerSideEncryption": "AES256"}, "checksum"),
        ({1: 5 * MIB, 7: 1}, {}, "size_only"),
    ],
    ids=["empty end", "encrypted", "gaps"],
)
def test_damage_is_found_although_the_source_does_not_serve_every_part(migrate, minio, proxy, sizes, options, expected):
    bucket = new_bucket(minio)
    put_in_parts(without_checksums(minio), bucket, "a", sizes, **options)
    proxy.corrupt_body(lambda request: request.query.get("partNumber") == "1", times=1)
    proxy.corrupt_body(lambda request: is_download(request) and "partNumber" not in request.query, times=1)
    migration = migrate.start(proxy, bucket)
    migration.wait()
    assert evidence(migration.finish()) == {expected: 1}
    assert migration.differences() == []


def test_an_object_that_changes_midway_arrives_only_in_its_new_form(migrate, cairn, minio, proxy):
    bucket, old = new_bucket(minio), without_checksums(minio)
    old.put_object(Bucket=bucket, Key="whole", Body=os.urandom(100_000))
    put_in_parts(old, bucket, "parts", TWO_PARTS)
    proxy.change_midway(lambda: old.put_object(Bucket=bucket, Key="whole", Body=os.urandom(100_000)), about("whole"))
    with proxy.hold(lambda request: request.query.get("partNumber") == "2") as held:
        migration = migrate.start(proxy, bucket)
        held.wait()
        put_in_parts(old, bucket, "parts", TWO_PARTS)
        assert "parts" not in listed_versions(cairn, bucket)
    migration.wait()
    assert migration.finish()["copied_versions"] == 2
    assert migration.differences() == []


def test_a_multipart_object_resumes_after_a_kill_and_encrypt_all_applies(own_cairn, minio, proxy):
    bucket = new_bucket(minio)
    put_in_parts(without_checksums(minio), bucket, "a", dict.fromkeys(range(1, 5), 5 * MIB) | {5: 1})
    own_cairn.settings["CAIRN_ENCRYPT_ALL"] = "true"
    with proxy.hold(lambda request: request.query.get("partNumber", "1") != "1") as held:
        migration = Migrate(own_cairn.start()).start(proxy, bucket)
        # Four parts are read at once, so the request for the fifth shows that the first is stored.
        held.wait(4)
        own_cairn.kill()
    proxy.requests.clear()
    own_cairn.start()
    migration.wait()
    assert evidence(migration.finish()) == {"checksum": 1}
    assert sorted(one.query["partNumber"] for one in proxy.seen(is_download)) == ["2", "3", "4", "5"]
    assert migration.differences() == []
    assert own_cairn.s3().head_object(Bucket=bucket, Key="a")["ServerSideEncryption"] == "AES256"


@pytest.mark.parametrize(
    "options", [{}, {"ChecksumAlgorithm": "CRC32", "ServerSideEncryption": "AES256"}], ids=["md5", "encrypted"]
)
def test_a_large_body_resumes_at_its_last_piece_and_is_still_checked_whole(migrate, cairn, minio, proxy, options):
    def damage_start(_, answer):
        answer.body = bytes([answer.body[0] ^ 1]) + answer.body[1:]

    bucket, body = new_bucket(minio), os.urandom(LARGE)
    without_checksums(minio).put_object(Bucket=bucket, Key="a", Body=body, **options)
    proxy.rewrite(damage_start, is_download, times=1)
    proxy.cut_body(lambda request: request.query == {} and is_download(request) and "range" not in request.headers)
    migration = migrate.start(proxy, bucket)
    migration.wait_for(copied_versions=1)
    assert evidence(migration.finish()) == {"checksum": 1}
    ranges = [one.headers.get("range") for one in proxy.seen(is_download) if one.query == {}]
    assert ranges == [None, f"bytes={32 * MIB}-{LARGE - 1}"] * 2
    copy = cairn.s3().get_object(Bucket=bucket, Key="a")
    assert copy.get("ServerSideEncryption") == options.get("ServerSideEncryption")
    assert hashlib.md5(copy["Body"].read()).hexdigest() == hashlib.md5(body).hexdigest() == copy["ETag"].strip('"')


def test_encrypted_objects_stay_encrypted_and_the_buckets_default_applies(migrate, cairn, minio):
    bucket, old, new = new_bucket(minio), without_checksums(minio), cairn.s3()
    kms = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": minio.kms_key}
    old.put_object(Bucket=bucket, Key="clear", Body=b"1")
    old.put_object(Bucket=bucket, Key="managed", Body=os.urandom(100_000), ServerSideEncryption="AES256")
    old.put_object(Bucket=bucket, Key="kms", Body=b"3", **kms)
    put_in_parts(old, bucket, "kms-parts", {1: 100_000}, **kms)
    arn = AdminCli(cairn).call("kms", "create", random_name("key"))["arn"]
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": arn}}
    new.put_bucket_encryption(Bucket=(ruled := new_bucket(cairn)), ServerSideEncryptionConfiguration={"Rules": [rule]})

    for target, expected in [(bucket, [None, "AES256", "AES256", "AES256"]), (ruled, [arn] * 4)]:
        migration = migrate.start(minio, bucket, to=f"{target}/in/")
        line = migration.finish()
        assert evidence(line) == {"checksum": 2, "size_only": 2}
        assert line["proof"]["adjusted"] == (0 if target == ruled else 2)
        assert migration.differences() == []
        heads = [new.head_object(Bucket=target, Key=f"in/{key}") for key in ["clear", "managed", "kms", "kms-parts"]]
        assert [head.get("SSEKMSKeyId") or head.get("ServerSideEncryption") for head in heads] == expected


def test_etags_of_oss_stay_in_upper_case_and_are_evidence(migrate, cairn, minio, imitated_oss):
    bucket, old, new = imitated_oss.new_bucket(versioned=True), without_checksums(minio), cairn.s3()
    old.put_object(Bucket=bucket, Key="a", Body=b"body")
    put_in_parts(old, bucket, "b", {1: 1000})
    imitated_oss.corrupt_body(download_of("a"), times=1)
    imitated_oss.rewrite(lambda _, answer: answer.headers.update({"x-amz-storage-class": "IA"}), about("a"))
    migration = migrate.start(imitated_oss, bucket)
    assert evidence(migration.finish()) == {"checksum": 2}
    assert migration.differences(ignore=["etag", "class"]) == []
    assert new.head_object(Bucket=bucket, Key="a")["StorageClass"] == "STANDARD_IA"
    etags = {key: versions[0]["etag"].upper() for key, versions in listed_versions(minio, bucket).items()}
    for key, etag in etags.items():
        assert new.head_object(Bucket=bucket, Key=key, IfMatch=etag)["ETag"] == etag
    new.copy_object(Bucket=bucket, Key="c", CopySource=f"{bucket}/a", CopySourceIfMatch=etags["a"])
    new.put_object(Bucket=bucket, Key="a", IfMatch=etags["a"])
    new.delete_object(Bucket=bucket, Key="b", IfMatch=etags["b"])
