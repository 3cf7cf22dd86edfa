"""Answers that look like success or absence, and are neither."""

import gzip
import json
import os
from contextlib import closing
from dataclasses import replace

import pytest

from harness.accounts import AdminCli, random_name
from harness.errors import refused
from harness.fault_proxy import Answer, FaultProxy, about, error, is_completion
from harness.foreign_stores import new_bucket
from harness.proofs import reservations
from harness.remote_route import disable_all, replicate, tag, tags, write
from harness.tiers import wait_for_counts
from harness.versioned_tier import Tier
from harness.waiting import wait_until
from harness.web_sources import Azurite

PAGE = Answer(200, {"content-type": "text/html", "content-length": "20"}, b"<html>Sign in</html>")
BLANKS = Answer(200, body=b'<?xml version="1.0" encoding="UTF-8"?>\n    ')


@pytest.fixture
def migrate(migrate, proxy_to):
    yield migrate
    disable_all(migrate.store)


@pytest.mark.parametrize(
    "answer", [BLANKS, PAGE, Answer(200, body=b"<CompleteMultipartUploadResult><ETag>")], ids=["blanks", "page", "cut"]
)
def test_a_completion_without_its_result_is_no_replica(migrate, cairn, proxy, answer):
    bucket, body = new_bucket(cairn), os.urandom(17 << 20)
    route = replicate(migrate, bucket, proxy)
    fault = proxy.intercept(lambda *_: answer, is_completion, times=1)
    write(cairn.s3(), bucket, "large", body)
    route.wait()
    assert fault.hits
    assert route.copies().keys() == {"large"} and route.copies()["large"] == [body]


@pytest.mark.parametrize("answer", [PAGE, Answer(200)], ids=["page", "empty"])
def test_a_bare_200_confirms_no_write_and_no_delete(migrate, cairn, proxy, answer):
    bucket = new_bucket(cairn)
    route = replicate(migrate, bucket, proxy, "--deletes")
    for method, body, expected in [("PUT", b"1", {"a": [b"1"]}), ("DELETE", None, {})]:
        fault = proxy.intercept(lambda *_: answer, lambda one, method=method: one.method == method and one.key, times=1)
        write(cairn.s3(), bucket, "a", body)
        route.wait()
        assert fault.hits and route.copies() == expected


def test_a_tier_keeps_trying_a_delete_that_only_a_page_has_answered(own_server, minio, proxy):
    tier = Tier(own_server, minio, proxy, versioned=False)
    names = tier.names("Versions")
    with proxy.intercept(lambda *_: PAGE, lambda one: one.method == "DELETE" and one.key in names) as fault:
        tier.delete_all()
        wait_until(lambda: tier.run_job() or fault.hits, "the tier is asked to delete")
        tier.run_job()
        wait_for_counts(own_server, "cold", versions=0, unused=len(names))
    tier.assert_emptied()


def test_a_page_does_not_describe_an_object(migrate, cairn, minio, proxy):
    write(minio.s3(), bucket := new_bucket(minio), "a", b"1")
    with proxy.intercept(lambda *_: PAGE, about("a")):
        migration = migrate.start(proxy, bucket)
        with refused(503):
            cairn.s3().head_object(Bucket=bucket, Key="a")
    assert migration.finish()["state"] == "finished"
    assert migration.differences() == []


def test_a_page_confirms_no_change_of_tags(migrate, cairn, minio, proxy):
    bucket = new_bucket(cairn, versioned=True)
    route = replicate(migrate, bucket, proxy)
    write(cairn.s3(), bucket, "a", b"1")
    route.wait()
    fault = proxy.intercept(lambda *_: PAGE, lambda one: one.method == "PUT" and "tagging" in one.query, times=1)
    tag(cairn.s3(), bucket, "a", "new")
    route.wait()
    assert fault.hits and tags(minio, route.copy, "a") == ["new"]


@pytest.mark.parametrize(
    "answer",
    [error(405, "MethodNotAllowed"), error(404, "NotFound"), Answer(501), Answer(200)],
    ids=["withheld", "unnamed-code", "bare-501", "empty"],
)
def test_a_policy_that_the_source_does_not_show_is_not_absent(migrate, minio, proxy, answer):
    bucket = new_bucket(minio)
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/secret"}
    minio.s3().put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    proxy.intercept(lambda *_: answer, lambda request: "policy" in request.query)
    assert "policy cannot be read" in migrate.refusal("start", f"{migrate.remote(proxy)}/{bucket}")


def test_a_setting_with_an_empty_answer_is_unknown(migrate, minio, proxy):
    proxy.intercept(lambda *_: Answer(200), lambda request: "lifecycle" in request.query)
    proof = migrate.start(proxy, new_bucket(minio)).failing("finish")["proof"]
    assert [setting["result"] for setting in proof["settings"]] == ["unknown"]


def test_the_statistics_of_oss_are_read_as_a_late_count(migrate, imitated_oss, minio):
    write(minio.s3(), bucket := imitated_oss.new_bucket(), "a", b"1")
    stat = b"<BucketStat><ObjectCount>230</ObjectCount><LastModifiedTime>1643341269</LastModifiedTime></BucketStat>"
    imitated_oss.intercept(lambda *_: Answer(200, body=stat), lambda request: "stat" in request.query)
    said = reservations(migrate.start(imitated_oss, bucket).finish()["proof"])["object-count"]
    assert "230 versions by OSS's bucket statistics, but lists 1" in said and "2022-01-28" in said


def without_length(answer):
    return replace(answer, headers={name: value for name, value in answer.headers.items() if name != "content-length"})


def like_r2(request, forward):
    """Unpacks an object unless the request accepts gzip. The answer then has no length."""
    answer = forward(request)
    if answer.headers.get("content-encoding") != "gzip" or "gzip" in request.headers.get("accept-encoding", ""):
        return answer
    del answer.headers["content-encoding"]
    return replace(without_length(answer), body=answer.body and gzip.decompress(answer.body), is_chunked=True)


def test_an_object_that_r2_unpacks_arrives_with_its_stored_bytes(migrate, cairn, minio, proxy):
    bucket, packed = new_bucket(minio), gzip.compress(b"body { margin: 0 } " * 100)
    write(minio.s3(), bucket, "plain", b"1")
    write(minio.s3(), bucket, "site.css", packed, ContentEncoding="gzip")
    proxy.intercept(like_r2)
    migration = migrate.start(proxy, bucket)
    assert cairn.s3().head_object(Bucket=bucket, Key="site.css")["ContentLength"] == len(packed)
    assert cairn.s3().get_object(Bucket=bucket, Key="site.css")["Body"].read() == packed
    assert migration.finish()["state"] == "finished"
    assert migration.differences() == []
    assert {one.key for one in proxy.seen(lambda one: "accept-encoding" in one.headers)} == {"site.css"}


def test_an_object_that_a_proxy_packs_is_not_taken_for_the_stored_one(migrate, cairn, minio, proxy):
    write(minio.s3(), bucket := new_bucket(minio), "a", b"text " * 100)

    def pack(request, forward):
        answer = without_length(forward(request))
        if "accept-encoding" not in request.headers:
            return replace(answer, is_chunked=True)
        packed = gzip.compress(b"text " * 100)
        return Answer(200, answer.headers | {"content-encoding": "gzip", "content-length": len(packed)}, packed)

    with proxy.intercept(pack, about("a")):
        migration = migrate.start(proxy, bucket)
        with refused(503):
            cairn.s3().head_object(Bucket=bucket, Key="a")
        with refused(503, "ServiceUnavailable"):
            cairn.s3().get_object(Bucket=bucket, Key="a")
    assert migration.finish()["state"] == "finished"
    assert migration.differences() == []


def test_a_page_in_front_of_azure_is_no_blob(migrate, cairn, tmp_path):
    with closing(Azurite(tmp_path / "azurite")) as azurite, closing(FaultProxy(azurite.start())) as proxy:
        name, bucket = azurite.new_container(), random_name("bucket")
        azurite.put(f"{name}/a", b"1")
        url = azurite.sas_url(name).replace(azurite.host, proxy.host)
        AdminCli(cairn, variables={"CAIRN_REMOTE_SAS_URL": url}).text("remote", "add", name, "--azure")
        with proxy.intercept(lambda *_: PAGE, lambda request: "comp" not in request.query):
            migrate.call("start", name, bucket)
            wait_until(lambda: "not from Azure" in str(migrate.of(bucket).status()), "the status names the page")
        assert migrate.of(bucket).finish()["state"] == "finished"
        assert cairn.s3().get_object(Bucket=bucket, Key="a")["Body"].read() == b"1"
