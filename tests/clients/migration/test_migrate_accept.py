"""`finish --accept` takes the findings of one report, `--exclude` leaves keys out, and odd attributes stop nothing."""

import csv
import re
import shlex
from urllib.parse import unquote

import pytest

from harness.accounts import random_name
from harness.errors import refused
from harness.fault_proxy import Answer, download_of, is_download
from harness.foreign_stores import new_bucket
from harness.imports import current_objects, put_in_parts
from harness.kept_data import FOLDER, restore
from harness.migration import Migrate
from harness.remote_route import disable_all, tags, write
from harness.web_sources import write_files

MIB = 1 << 20


def named(store, proof, folder="versions/"):
    """Returns the key, result and detail of the report's lines, except for the matching ones."""
    s3, (bucket, prefix) = store.s3(), proof["report"].split("/", 1)
    files = s3.list_objects_v2(Bucket=bucket, Prefix=prefix + folder)["Contents"]
    texts = [s3.get_object(Bucket=bucket, Key=file["Key"])["Body"].read().decode() for file in files]
    lines = [line for text in texts for line in csv.DictReader(text.splitlines()) if line["result"] != "matching"]
    return sorted((unquote(line["key"]), line["result"], line["detail"]) for line in lines)


def with_links(migrate, folder, *names):
    write_files(folder, {"file": b"1"})
    for name in names:
        (folder / name).symlink_to("file")
    migrate.call("start", folder, bucket := random_name("bucket"))
    return migrate.of(bucket)


def test_the_printed_command_accepts_the_findings_of_its_report_and_no_other(migrate, cairn, import_folder):
    migration = with_links(migrate, import_folder, 'a, "link"')

    def advice(*words):
        return shlex.split(re.search(r"`cairn migrate (finish \S+ --accept [^`]+)`", migrate.refusal(*words))[1])

    first = advice("finish", migration.bucket)
    (import_folder / "new").symlink_to("file")
    second = advice(*first)
    proof = migration.status()["proof"]
    assert (proof["accepted"], [finding["key"] for finding in proof["findings"]]) == (1, ["new"])
    assert re.search(r"result +no differences but 2 accepted findings", migrate.text(*second))
    line = migration.status()
    assert (line["state"], line["proof"]["equal"], line["proof"]["set_aside"]) == ("finished", False, 0)
    detail = "set-aside: it is a symbolic link, which is not followed"
    assert named(cairn, line["proof"]) == [('a, "link"', "accepted", detail), ("new", "accepted", detail)]
    assert named(cairn, line["proof"], "findings/") == named(cairn, line["proof"])
    assert "2 accepted findings" in migrate.text("status", migration.bucket)


def test_a_key_or_setting_that_has_changed_again_is_a_new_finding(migrate, minio, proxy):
    bucket, old = new_bucket(minio), minio.s3()

    def allow(prefix):
        statement = f'"Action":"s3:GetObject","Resource":"arn:aws:s3:::{bucket}/{prefix}*"'
        policy = f'{{"Version":"2012-10-17","Statement":[{{"Effect":"Allow","Principal":"*",{statement}}}]}}'
        old.put_bucket_policy(Bucket=bucket, Policy=policy)

    write(old, bucket, "denied", b"1")
    proxy.refuse(403, "AccessDenied", download_of("denied"))
    write(old, bucket, "served", b"1")
    migration = migrate.start(proxy, bucket)
    allow("a")
    report = migration.failing("finish")["proof"]["report"]
    write(old, bucket, "denied", b"2")
    proof = migration.failing("finish", "--accept", report)["proof"]
    assert (proof["accepted"], proof["set_aside"]) == (1, 1)
    allow("b")
    proof = migration.failing("finish", "--accept", proof["report"])["proof"]
    assert (proof["accepted"], proof["findings"]) == (1, [])
    proof = migration.finish("--accept", proof["report"])["proof"]
    assert proof["accepted"] == 2
    assert [setting["name"] for setting in proof["settings"] if setting.get("accepted")] == ["policy"]


def test_thousands_of_findings_are_accepted(migrate, import_folder):
    migration = with_links(migrate, import_folder, *(f"link-{number}" for number in range(3_000)))
    report = migration.failing("verify")["proof"]["report"]
    assert migration.finish("--accept", report)["proof"]["accepted"] == 3_000


def test_a_report_that_does_not_fit_is_refused_at_once(migrate, cairn, import_folder):
    migration, s3 = with_links(migrate, import_folder, "link"), cairn.s3()
    earlier = migration.failing("finish")["proof"]["report"]
    migrate.call("start", import_folder, other := random_name("bucket"))
    foreign = migrate.of(other).failing("finish")["proof"]["report"]
    migration.command("cancel")
    migration.wait_for(state="cancelled")
    migrate.call("start", import_folder, migration.bucket)
    cut = {}
    for part in ["findings/", "summary.json"]:
        cut[part] = migration.failing("verify")["proof"]["report"]
        bucket, prefix = cut[part].split("/", 1)
        for entry in s3.list_objects_v2(Bucket=bucket, Prefix=prefix + part)["Contents"]:
            s3.delete_object(Bucket=bucket, Key=entry["Key"])
    for report, reason in {
        earlier: "an earlier migration",
        foreign: f"about the bucket '{other}'",
        cut["findings/"]: "incomplete",
        cut["summary.json"]: "incomplete",
        earlier[:-2]: "no such report",
        "no-such-bucket/a": "no such report",
        "": "no such report",
    }.items():
        assert reason in migrate.refusal("finish", migration.bucket, "--accept", report), report
    assert migration.status()["proof"]["report"] == cut["summary.json"]


@pytest.mark.parametrize("versioned", [False, True])
def test_excluded_keys_are_not_copied_served_or_listed(migrate, cairn, minio, proxy, versioned):
    bucket, s3 = new_bucket(minio, versioned=versioned), cairn.s3()
    for key in ["a.log", "dir/b.log", "dir/c", "tmp/d", "tmpfile"]:
        write(minio.s3(), bucket, key, b"1")
    flags = ["--exclude", "*.log", "--exclude", "tmp/"]
    (plan,) = migrate.call("plan", f"{migrate.remote(proxy)}/{bucket}", *flags)["buckets"]
    assert plan["left_out"] == 3
    assert "every key" in migrate.refusal("start", f"{migrate.remote(proxy)}/{bucket}", "--exclude", "*")
    migration = migrate.start(proxy, bucket, *flags)
    with refused(404, "NoSuchKey"):
        s3.get_object(Bucket=bucket, Key="a.log")
    assert s3.list_objects_v2(Bucket=bucket, Delimiter="/")["CommonPrefixes"] == [{"Prefix": "dir/"}]
    versions = s3.list_object_versions(Bucket=bucket)["Versions"]
    assert current_objects(cairn, bucket).keys() == {version["Key"] for version in versions} == {"dir/c", "tmpfile"}
    write(s3, bucket, "tmp/own", b"2")
    proof = migration.finish()["proof"]
    assert ("a.log", "left-out", "by --exclude *.log") in named(cairn, proof)
    assert (proof["equal"], proof["left_out"]) == (True, 3)
    assert {request.key for request in proxy.seen(is_download) if request.bucket == bucket} == {"dir/c", "tmpfile"}
    assert current_objects(cairn, bucket).keys() == {"dir/c", "tmpfile", "tmp/own"}


def test_a_later_exclusion_keeps_the_copies_and_can_be_taken_back(migrate, cairn, minio):
    bucket, old = new_bucket(minio), minio.s3()
    for key in ["x/changed", "x/deleted", "y/a", "z"]:
        write(old, bucket, key, b"1")
    migration = migrate.start(minio, bucket, "--exclude", "y/")
    migration.wait()
    assert "has: y/" in migrate.refusal("set", bucket, "--include", "y/a")
    assert migration.command("set", "--exclude", "x/", "--include", "y/")["options"] == ["--exclude 'x/'"]
    for key, body in {"x/changed": b"2", "x/deleted": None, "x/new": b"2"}.items():
        write(old, bucket, key, body)
    expected = dict.fromkeys(["x/changed", "x/deleted", "y/a", "z"], b"1")
    migration.wait()
    assert current_objects(cairn, bucket) == expected
    assert [version["Key"] for version in cairn.s3().list_object_versions(Bucket=bucket)["Versions"]] == list(expected)
    assert migration.finish()["proof"]["equal"]
    assert current_objects(cairn, bucket) == expected


def test_with_write_back_an_exclusion_warns_and_protects_against_a_conditional_write(migrate, cairn, minio):
    bucket = new_bucket(minio)
    write(minio.s3(), bucket, "tmp/a", b"only copy")
    migration = migrate.start(minio, bucket, "--exclude", "tmp/", "--write-back")
    try:
        assert any("does not limit --write-back" in note for note in migration.notes)
        with refused(412, "PreconditionFailed"):
            write(cairn.s3(), bucket, "tmp/a", b"new", IfNoneMatch="*")
    finally:
        disable_all(cairn)


def test_exclusions_and_settlements_wait_for_the_end_of_an_upgrade(own_server):
    restore(own_server, FOLDER / "format-2")
    migrate = Migrate(own_server.start())
    bucket = "moving"
    for words in [
        ["start", "kept/some", "--exclude", "a"],
        ["set", bucket, "--exclude", "a"],
        ["settle", bucket, "--all", "--take", "cairn"],
        ["finish", bucket, "--accept", "reports/a"],
    ]:
        assert "need a finished upgrade" in migrate.refusal(*words), words


def test_an_object_and_a_bucket_arrive_without_the_tags_that_cairn_refuses(migrate, cairn, minio, proxy):
    def reserve(_, answer):
        answer.body = answer.body.replace(b"<Key>stack<", b"<Key>aws:cloudformation:stack-name<")

    proxy.rewrite(reserve, lambda request: "tagging" in request.query)
    for kept in [[{"Key": "team", "Value": "blue"}], []]:
        bucket = new_bucket(minio)
        tagging = {"TagSet": [{"Key": "stack", "Value": "web"}, *kept]}
        write(minio.s3(), bucket, "a", b"1")
        minio.s3().put_object_tagging(Bucket=bucket, Key="a", Tagging=tagging)
        minio.s3().put_bucket_tagging(Bucket=bucket, Tagging=tagging)
        proof = migrate.start(proxy, bucket).finish()["proof"]
        note = "without tags that Cairn refuses: aws:cloudformation:stack-name"
        assert proof["equal"] and named(cairn, proof) == [("a", "adjusted", note)]
        assert {"name": "tagging", "result": "equal", "detail": note} in proof["settings"]
        assert tags(cairn, bucket, "a") == [tag["Value"] for tag in kept]
        assert not kept or cairn.s3().get_bucket_tagging(Bucket=bucket)["TagSet"] == kept


def test_a_composite_checksum_that_cannot_be_kept_is_reported(migrate, cairn, minio):
    bucket = new_bucket(minio)
    for key, second in {"gaps": 3, "whole": 2}.items():
        put_in_parts(minio.s3(), bucket, key, {1: 5 * MIB, second: 100}, ChecksumAlgorithm="SHA256")
    ((key, result, detail),) = named(cairn, migrate.start(minio, bucket).finish()["proof"])
    assert (key, result) == ("gaps", "adjusted") and "composite checksum (SHA256) not kept" in detail


def test_a_list_of_urls_with_other_names_is_read_or_says_which_it_needs(migrate, cairn, proxy, import_folder):
    proxy.intercept(lambda *_: Answer(200, {}, b"picture"))
    (titled := import_folder / "titled.csv").write_text(f"Our pictures\n{proxy.endpoint}/a,a.jpg\n")
    assert "the names `url` and `key`" in migrate.refusal("start", "--urls", titled, "never-made")
    (other := import_folder / "other.csv").write_text(f"url,filename\n{proxy.endpoint}/a,a.jpg\n")
    migrate.call("start", "--urls", other, bucket := random_name("bucket"))
    migrate.of(bucket).finish()
    assert current_objects(cairn, bucket) == {"a.jpg": b"picture"}
