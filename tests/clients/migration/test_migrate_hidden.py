"""A lock, a tag or a key that the source hides does not count as absent."""

from datetime import UTC, datetime, timedelta

import pytest

from harness.errors import refused
from harness.fault_proxy import about, error
from harness.foreign_stores import new_bucket
from harness.imports import reasons
from harness.key_folder import Folder

HEADERS = {
    "legal-hold": ["x-amz-object-lock-legal-hold"],
    "retention": ["x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date"],
    "tagging": ["x-amz-tagging-count"],
}


def hide(proxy, attribute):
    """Answers like S3 to a key that may not read this attribute, except for the object `open`."""

    def answer(request, forward):
        if attribute in request.query:
            return error(403, "AccessDenied")
        answer = forward(request)
        for name in HEADERS[attribute]:
            answer.headers.pop(name, None)
        return answer

    return proxy.intercept(answer, lambda request: request.key not in ("", "open"))


def both_sides(minio, cairn, **kind):
    bucket = new_bucket(minio, **kind)
    return Folder(minio.s3(), bucket), Folder(cairn.s3(), bucket)


def findings(line):
    return {finding["key"]: finding["result"] for finding in line["proof"]["findings"]}


@pytest.mark.parametrize("attribute", ["legal-hold", "retention"])
def test_a_hidden_lock_holds_and_is_reported(migrate, cairn, minio, proxy, attribute):
    def lock(key):
        if attribute == "legal-hold":
            old.put_object_legal_hold(key, LegalHold={"Status": "ON"})
        else:
            until = datetime.now(UTC) + timedelta(days=1)
            old.put_object_retention(key, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until})

    old, new = both_sides(minio, cairn, locked=True)
    old.put("open")
    ids = {key: old.put(key)["VersionId"] for key in ("with-lock", "without-lock")}
    lock("with-lock")
    migration = migrate.start(proxy, old.bucket)
    migration.wait()
    with hide(proxy, attribute):
        ids["uncopied"] = old.put("uncopied")["VersionId"]
        lock("uncopied")
        lock("without-lock")
        assert f"may not read the {attribute.replace('-', ' ')}" in reasons(migration.wait())["uncopied"]
        for key, version in ids.items():
            with refused(403, "InvalidObjectState"):
                new.delete_object(key, VersionId=version)
            assert new.get(key) == b"old"
        assert HEADERS[attribute][0] in new.head_object("with-lock")["ResponseMetadata"]["HTTPHeaders"]
        assert findings(migration.failing("verify")) == dict.fromkeys(ids, "set-aside")
    migration.finish()
    assert migration.differences() == []


def test_hidden_tags_open_no_way_around_a_policy(migrate, cairn, minio, proxy):
    old, new = both_sides(minio, cairn)
    old.put("with-tags", Tagging="state=secret")
    old.put("without-tags")
    migrate.start(proxy, old.bucket).wait()
    secret = {"StringEquals": {"s3:ExistingObjectTag/state": "secret"}}
    new.set_policy({"Effect": "Deny", "Action": "s3:GetObject", "Condition": secret})
    hide(proxy, "tagging")
    old.tag("without-tags", "secret")
    old.put("uncopied", Tagging="state=secret")
    for key in ("with-tags", "without-tags", "uncopied"):
        for extent in ({"Range": "bytes=0-0"}, {}):
            with refused(403, "InvalidObjectState"):
                new.get(key, **extent)
    proxy.down()
    assert new.tags("with-tags") == ["secret"]


def test_metadata_that_the_source_withholds_is_a_finding(migrate, cairn, minio, proxy):
    old, _ = both_sides(minio, cairn)
    old.put("a")
    proxy.rewrite(lambda _, answer: answer.headers.update({"x-amz-missing-meta": "1"}), about("a"))
    assert findings(migrate.start(proxy, old.bucket).failing("finish")) == {"a": "different"}


@pytest.mark.parametrize("versioned", [False, True])
def test_a_key_that_no_listing_shows_is_served_and_its_copy_stays(migrate, cairn, minio, versioned):
    old, new = both_sides(minio, cairn, versioned=versioned)
    old.put("a/copied")
    migration = migrate.start(minio, old.bucket)
    migration.wait()
    cover = old.put("a").get("VersionId", "null")
    first = old.put("a/b", b"1")
    assert old.arrived() == ["a"]
    for body in (b"2", b"3"):
        old.put("a/b", body)
        with refused(412, "PreconditionFailed"):
            new.put("a/b", IfNoneMatch="*")
        assert (new.get("a/b"), new.facts("a/b")) == (body, old.facts("a/b"))
    if versioned:
        assert new.get("a/b", VersionId=first["VersionId"]) == b"1"
        with refused(403, "InvalidObjectState"):
            new.delete_object("a/b", VersionId=old.head_object("a/b")["VersionId"])
    with refused(404, "NoSuchKey"):
        new.get("a/nowhere")
    migration.wait()
    proof = migration.command("verify")["proof"]
    assert proof["equal"] and "hidden keys by name (2)" in proof["ways"]
    assert (new.get("a/copied"), set(new.arrived())) == (b"old", {"a", "a/b", "a/copied"})
    old.delete_object("a", VersionId=cover)
    migration.finish()
    assert new.get("a/b") == b"3"


def test_the_null_version_of_a_hidden_key_stays_below_a_marker(migrate, cairn, minio):
    old, new = both_sides(minio, cairn)
    old.put("a/b")
    old.s3.put_bucket_versioning(Bucket=old.bucket, VersioningConfiguration={"Status": "Enabled"})
    migration = migrate.start(minio, old.bucket)
    migration.wait()
    old.put("a")
    old.delete_object("a/b")
    migration.wait()
    assert (new.arrived(), new.get("a/b", VersionId="null")) == (["a", "a/b"], b"old")
