"""Access logs and journals of buckets. test_access_log.py is about the gateway's own log in JSON."""

import io
import json
import re
import tarfile
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import unquote, urlsplit

import pytest

from conftest import remove_bucket
from harness import manual
from harness.accounts import Keys, admin_cli, new_account, new_bucket_name
from harness.bucket_logs import (
    HOURLY,
    JOURNAL,
    allow_logs,
    call,
    flush,
    lines_in,
    logged_in_new_target,
    set_logging,
    text_in,
)
from harness.errors import refused
from harness.kept_data import FOLDER, restore
from harness.keys import AWKWARD_KEYS
from harness.lifecycle import PAST, entries_of, keys_of, rule, set_rules, set_versioning, walk
from harness.processes import run
from harness.raw_http import send, send_bytes
from harness.regions import SmallServer
from harness.signing import plain
from harness.telemetry import metrics
from harness.waiting import wait_until
from harness.websites import Site, with_website_port

BOTH_KINDS = pytest.mark.parametrize("kind", ["", JOURNAL], ids=["access", "journal"])
NAME = r"\d{4}(-\d\d){5}-[0-9A-F]{24}"


@pytest.fixture(scope="module")
def server(work_directory):
    server = SmallServer(work_directory / new_bucket_name("logs"), extra=["--bucket-log-interval=1s"])
    try:
        yield with_website_port(server)
    finally:
        server.close()


def new_pair(s3, **options):
    """Returns a new source, and a new target that allows logs."""
    source, target = new_bucket_name(), new_bucket_name()
    s3.create_bucket(Bucket=source, **options)
    s3.create_bucket(Bucket=target)
    allow_logs(s3, target)
    return source, target


def enable(s3, source, target, **more):
    wanted = {"TargetBucket": target, "TargetPrefix": "log/"} | more
    s3.put_bucket_logging(Bucket=source, BucketLoggingStatus={"LoggingEnabled": wanted})
    return wanted


def written_keys(s3, target):
    return [unquote(line.key) for line in lines_in(s3, target) if line.operation == "REST.PUT.OBJECT"]


def upload_in_parts(s3, bucket, key):
    upload = {"Bucket": bucket, "Key": key, "UploadId": s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]}
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})


def test_a_configuration_comes_back_as_sent_and_decides_the_keys(server):
    s3 = server.s3()
    source, target = new_pair(s3)
    partition = rf"\d{{12}}/{server.region}/{source}/\d{{4}}/\d\d/\d\d/"
    formats = [{"PartitionedPrefix": {"PartitionDateSource": date}} for date in ("EventTime", "DeliveryTime")]
    for key_format in (None, {"SimplePrefix": {}}, *formats):
        wanted = enable(s3, source, target, **({"TargetObjectKeyFormat": key_format} if key_format else {}))
        assert s3.get_bucket_logging(Bucket=source)["LoggingEnabled"] == wanted
        assert re.fullmatch(f"log/{partition if key_format in formats else ''}{NAME}", flush(server, source))
    assert b"LoggingType" not in call(server, "GET", source).body
    set_logging(server, source, target, JOURNAL)
    defaults = f"{JOURNAL}<ObjectRollTime>1</ObjectRollTime><RecordsBatchSize>0</RecordsBatchSize>"
    assert defaults in call(server, "GET", source).body.decode()
    s3.put_bucket_logging(Bucket=source, BucketLoggingStatus={})
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket=source)


def test_the_target_needs_the_same_owner_and_a_right(server):
    owner = new_account(server)
    s3 = owner.client(server)
    source, target = new_pair(s3)
    for account in (owner.account_id, owner.canonical_id):
        allow_logs(s3, target, "log/*", Condition={"StringEquals": {"aws:SourceAccount": account}})
        enable(s3, source, target)
    with refused(400, "InvalidTargetBucketForLogging"):
        enable(s3, source, target, TargetPrefix="other/")
    allow_logs(s3, target, Condition={"ArnLike": {"aws:SourceArn": "arn:aws:s3:::another"}})
    for bad in (target, new_pair(server.s3())[1]):
        with refused(400, "InvalidTargetBucketForLogging"):
            enable(s3, source, bad)
    s3.delete_bucket(Bucket=source)


def test_an_acl_admits_logs_and_target_grants_admit_their_readers(server):
    s3, auditor = server.s3(), new_account(server)
    target, source = new_pair(s3, ObjectOwnership="ObjectWriter", ACL="log-delivery-write")
    grants = [{"Grantee": {"Type": "CanonicalUser", "ID": auditor.canonical_id}, "Permission": "READ"}]
    assert enable(s3, source, target, TargetGrants=grants) == s3.get_bucket_logging(Bucket=source)["LoggingEnabled"]
    assert auditor.client(server).get_object(Bucket=target, Key=flush(server, source))["ContentType"] == "text/plain"


def test_each_request_gets_a_line_that_goaccess_parses(server, tmp_path):
    s3 = server.s3(signature_version="s3v4")
    source, target = new_pair(s3, ObjectOwnership="ObjectWriter")
    set_logging(server, source, target, HOURLY)
    put = s3.put_object(Bucket=source, Key="k", Body=b"hello", ACL="public-read")["ResponseMetadata"]
    url = s3.generate_presigned_url("get_object", {"Bucket": source, "Key": "k"})
    head = f'Host: {server.host}\r\nReferer: {url}\r\nUser-Agent: a" b\\\r\nRange: bytes=0-1\r\n\r\n'
    send_bytes(server.address, f"GET /{source}/k?{urlsplit(url).query} HTTP/1.1\r\n{head}".encode(), "GET")
    for key in ("k", "hidden"):
        send(server.address, plain("GET", f"/{source}/{key}", server.host))
    with refused(403, "SignatureDoesNotMatch"):
        Keys(server.access_key, "wrong").client(server).delete_object(Bucket=source, Key="k")
    s3.copy_object(Bucket=source, Key="copy", CopySource=f"{source}/k")
    upload_in_parts(s3, source, "parts")
    s3.list_objects_v2(Bucket=source)
    s3.get_bucket_versioning(Bucket=source)
    s3.delete_objects(Bucket=source, Delete={"Objects": [{"Key": "copy"}]})
    set_rules(s3, source, rule("old", "parts", Expiration={"Date": PAST}))
    walk(server)
    for key in AWKWARD_KEYS.values():
        s3.put_object(Bucket=source, Key=key)
    flush(server, source)

    lines = lines_in(s3, target)
    assert [f"{line.operation} {line.key} {line.status} {line.error} {line.size}" for line in lines[:16]] == [
        "REST.PUT.OBJECT k 200 - 5",
        "REST.GET.OBJECT k 206 - 5",
        "REST.GET.OBJECT k 200 - 5",
        "REST.GET.OBJECT hidden 403 AccessDenied -",
        "REST.DELETE.OBJECT k 403 SignatureDoesNotMatch -",
        "REST.COPY.OBJECT_GET k 200 - 5",
        "REST.COPY.OBJECT copy 200 - 5",
        "REST.POST.UPLOADS parts 200 - -",
        "REST.PUT.PART parts 200 - 4",
        "REST.POST.UPLOAD parts 200 - 4",
        "REST.GET.BUCKET - 200 - -",
        "REST.GET.VERSIONING - 200 - -",
        "BATCH.DELETE.OBJECT copy 204 - -",
        "REST.POST.MULTI_OBJECT_DELETE - 200 - -",
        "REST.PUT.LIFECYCLE - 200 - -",
        "S3.EXPIRE.OBJECT parts - - 4",
    ]
    assert written_keys(s3, target) == ["k", *AWKWARD_KEYS.values()]
    signed, presigned, anonymous = lines[:3]
    assert signed.owner == signed.requester == s3.get_bucket_acl(Bucket=source)["Owner"]["ID"]
    assert (signed.request_id, signed.host_id, signed.host) == (put["RequestId"], put["HostId"], server.host)
    assert (signed.request, signed.authentication, signed.acl) == (f"PUT /{source}/k HTTP/1.1", "AuthHeader", "-")
    assert (presigned.authentication, presigned.sent, presigned.agent) == ("QueryString", "2", "a%22 b%5C")
    assert (anonymous.address, anonymous.requester, anonymous.acl) == ("127.0.0.1", "-", "Yes")
    text = text_in(s3, target)
    assert text.count("X-Amz-Signature=XXXX") == 2 and url.split("Signature=")[1] not in text

    (tmp_path / "logs").mkdir()
    (tmp_path / "logs" / "all").write_text(text)
    manual.run("Read access logs", "goaccess", replace={"report.html": "report.json"}, cwd=tmp_path)
    counts = json.loads((tmp_path / "report.json").read_text())["general"]
    assert (counts["valid_requests"], counts["failed_requests"]) == (len(lines), 0)


def test_a_visit_to_a_website_gets_one_line(server):
    site, (_, target) = Site(server), new_pair(server.s3())
    set_logging(server, site.name, target, HOURLY)
    send(site.address, plain("GET", "/a/page?from=mail", site.host))
    flush(server, site.name)
    [line] = lines_in(site.s3, target)
    assert (line.operation, line.key, line.status, line.host) == ("WEBSITE.GET.OBJECT", "a/page", "403", site.host)
    assert "GET /a/page?from=mail " in line.request


def test_the_keys_of_an_archive_a_rename_and_a_website_have_lines(server):
    site, archive = Site(server), io.BytesIO()
    site.put("index.html")
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("file"))
    target = logged_in_new_target(server, site.name)
    site.s3.put_object(**site.at, Key="all.tar", Body=archive.getvalue(), Metadata={"snowball-auto-extract": "true"})
    site.s3.rename_object(**site.at, Key="moved", RenameSource="file")
    assert site.ask("/").status == site.ask("/index.html").status == 200
    flush(server, site.name)
    lines = lines_in(site.s3, target)
    assert [f"{line.operation} {line.key} {line.status}" for line in lines] == [
        "INDIRECT.PUT.OBJECT file 200",
        "REST.PUT.OBJECT all.tar 200",
        "INDIRECT.DELETE.OBJECT file 200",
        "REST.PUT.RENAME moved 200",
        "INDIRECT.GET.OBJECT index.html 200",
        "WEBSITE.GET.OBJECT - 200",
        "WEBSITE.GET.OBJECT index.html 200",
    ]
    assert (lines[0].request_id, lines[0].requester) == (lines[1].request_id, lines[1].requester)


@pytest.mark.parametrize("is_versioned", [False, True], ids=["plain", "versioned"])
@pytest.mark.slow
def test_the_journal_replayed_gives_the_listing(store, s3, seeded_random, is_versioned):
    source, target = new_pair(s3)
    if is_versioned:
        set_versioning(s3, source)
    set_logging(store, source, target, JOURNAL + "<ObjectRollTime>1</ObjectRollTime>")
    clients = [store.s3(gateway=number) for number in range(2)]
    s3.put_object(Bucket=source, Key="original", Body=b"original")

    def change(number, key):
        client, at = clients[number % 2], {"Bucket": source, "Key": key}
        match number % 7:
            case 0:
                flush(store, source, number)
            case 1:
                client.delete_objects(Bucket=source, Delete={"Objects": [{"Key": key}]})
            case 2:
                client.copy_object(**at, CopySource=f"{source}/original")
            case 3:
                upload_in_parts(client, source, key)
            case 4:
                client.delete_object(**at, VersionId=client.delete_object(**at).get("VersionId", "null"))
            case _:
                client.put_object(**at, Body=bytes(number))

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(change, range(70), seeded_random.choices(["a b", "-", "é+%", "d/", '"'], k=70)))
    s3.put_object(Bucket=source, Key="last")
    wait_until(lambda: "last" in written_keys(s3, target), "the replicator writes the rest")

    replayed = {}
    for line in lines_in(s3, target):
        version = (unquote(line.key), "null" if line.version == "-" else line.version)
        if "DELETE" in line.operation and line.size != "-":
            del replayed[version]
        else:
            assert not (is_versioned and version in replayed)
            replayed[version] = (line.size, line.etag)
    assert replayed == {
        (entry["Key"], entry["VersionId"]): (str(entry.get("Size", "-")), entry.get("ETag", "-").strip('"'))
        for entry in entries_of(s3, source)
    }
    for bucket in (source, target):
        remove_bucket(s3, bucket)


def test_a_journal_names_each_kind_of_change_and_obeys_its_filter(server):
    s3 = server.s3()
    source, target = new_pair(s3, ObjectOwnership="ObjectWriter", ObjectLockEnabledForBucket=True)
    rules = "<FilterRule><Name>suffix</Name><Value>.txt</Value></FilterRule>"
    set_logging(server, source, target, f"{JOURNAL}<Filter><S3Key>{rules}</S3Key></Filter>")
    at = {"Bucket": source, "Key": "a.txt"}
    for key in ("a.txt", "a.jpg"):
        upload_in_parts(s3, source, key)
    s3.put_object_acl(**at, ACL="public-read")
    s3.put_object_tagging(**at, Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    s3.delete_object_tagging(**at)
    s3.put_object_legal_hold(**at, LegalHold={"Status": "ON"})
    s3.put_object_retention(**at, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2099-01-01T00:00:00Z"})
    set_rules(s3, source, rule("old", Expiration={"Date": PAST}))
    walk(server)
    flush(server, source)
    # The end of the lifecycle rules must leave the journal's state alone.
    s3.delete_bucket_lifecycle(Bucket=source)
    flush(server, source)
    assert [line.operation for line in lines_in(s3, target)] == [
        "REST.POST.UPLOAD",
        "REST.PUT.ACL",
        "REST.PUT.OBJECT_TAGGING",
        "REST.DELETE.OBJECT_TAGGING",
        "REST.PUT.LEGAL_HOLD",
        "REST.PUT.RETENTION",
        "S3.CREATE.DELETEMARKER",
    ]


@BOTH_KINDS
def test_a_change_of_logging_and_the_end_of_the_bucket_deliver_first(store, s3, kind):
    (source, target), other = new_pair(s3), store.s3(gateway=1)
    other.put_object(Bucket=source, Key="before")
    assert set_logging(store, source, target, kind + HOURLY) is None
    other.put_object(Bucket=source, Key="1")
    first = flush(store, source, gateway=1)
    s3.put_object(Bucket=source, Key="2")
    assert set_logging(store, source, target, kind + HOURLY) is None
    second = set_logging(store, source, target, kind + HOURLY + "<TargetPrefix>new/</TargetPrefix>")
    assert keys_of(s3, target) == [first, second] and re.fullmatch(NAME, second)
    s3.put_object(Bucket=source, Key="3")
    s3.put_bucket_logging(Bucket=source, BucketLoggingStatus={})
    s3.put_object(Bucket=source, Key="between")
    set_logging(store, source, target, kind + HOURLY + "<TargetPrefix>newest/</TargetPrefix>")
    s3.put_object(Bucket=source, Key="4")
    remove_bucket(s3, source)
    assert written_keys(s3, target) == ["1", "2", "3", "4"]
    remove_bucket(s3, target)


@BOTH_KINDS
def test_deliveries_are_not_logged(server, kind):
    s3 = server.s3()
    one, other = new_pair(s3)
    allow_logs(s3, one)
    set_logging(server, one, other, kind + HOURLY)
    set_logging(server, other, one, kind + HOURLY)
    flush(server, one)
    assert s3.head_object(Bucket=one, Key=flush(server, other))["ContentLength"] == 0


@pytest.mark.slow
def test_the_status_names_a_broken_target_and_a_journal_catches_up(server):
    s3 = server.s3()
    (logged, gone), (journaled, closed) = new_pair(s3), new_pair(s3)
    enable(s3, logged, gone)
    set_logging(server, journaled, closed, JOURNAL)
    s3.delete_bucket(Bucket=gone)
    s3.delete_bucket_policy(Bucket=closed)
    for source in (logged, journaled):
        s3.put_object(Bucket=source, Key="meanwhile")
    assert call(server, "POST", journaled).status == 403
    admin_cli(server).run("job", "run", "log-targets", "--wait")
    status = server.admin.command("status").stdout.decode()
    for source, target in ((logged, gone), (journaled, closed)):
        assert f"{source}: Logs cannot be delivered to {target}" in status
    dropped = 'cairn_bucket_log_dropped_lines_total{reason="refused"}'
    wait_until(lambda: dropped in metrics(server), "the lost line is counted")

    allow_logs(s3, closed)
    remove_bucket(s3, logged)
    for job in ("journal", "log-targets"):
        server.admin.command("job", "run", job, "--wait")
    assert written_keys(s3, closed) == ["meanwhile"]
    assert b"Logs cannot" not in server.admin.command("status").stdout


@pytest.mark.slow
def test_a_stop_loses_no_access_log_and_a_kill_no_journal(server):
    for kind, end in (("", server.stop), (JOURNAL, server.kill)):
        source, target = new_pair(server.s3())
        set_logging(server, source, target, kind + HOURLY)
        server.s3().put_object(Bucket=source, Key="last")
        end()
        flush(server.start(), source)
        assert written_keys(server.s3(), target) == ["last"]


@pytest.mark.slow
def test_the_recipes_of_the_manual_deliver_logs(server, tmp_path):
    s3, shell = server.s3(), {"environment": manual.shell_of(server), "cwd": tmp_path}
    s3.create_bucket(Bucket="photos")
    manual.run("Switch access logs on", **shell)
    s3.put_object(Bucket="photos", Key="cat.jpg")
    wait_until(lambda: written_keys(s3, "logs") == ["cat.jpg"], "the interval ends")
    manual.run("Read access logs", "s3 sync", **shell)
    assert b"REST.PUT.OBJECT cat.jpg" in run(["cat", *map(str, (tmp_path / "logs").iterdir())]).stdout
    assert "<FlushedLoggingObject>photos/journal/" in manual.run("Keep a journal", **shell)


@pytest.mark.slow
def test_logging_waits_for_the_end_of_an_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    s3 = own_server.start().s3()
    source, target = new_pair(s3)
    with refused(501, "NotImplemented") as caught:
        enable(s3, source, target)
    assert "finish-upgrade-after=0s" in str(caught.value)


@BOTH_KINDS
def test_a_bucket_that_logs_to_itself_can_be_deleted(server, kind):
    s3, bucket = server.s3(), new_bucket_name()
    s3.create_bucket(Bucket=bucket)
    allow_logs(s3, bucket)
    set_logging(server, bucket, bucket, kind + HOURLY)
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    s3.delete_object(Bucket=bucket, Key="k")
    s3.delete_bucket(Bucket=bucket)
    assert bucket not in [entry["Name"] for entry in s3.list_buckets()["Buckets"]]


def test_a_new_filter_spares_the_changes_that_wait(server):
    s3 = server.s3()
    (source, broken), (_, target) = new_pair(s3), new_pair(s3)
    set_logging(server, source, broken, JOURNAL + HOURLY)
    s3.delete_bucket_policy(Bucket=broken)
    s3.put_object(Bucket=source, Key="before", Body=b"")
    rules = "<FilterRule><Name>prefix</Name><Value>wanted</Value></FilterRule>"
    set_logging(server, source, target, f"{JOURNAL}<Filter><S3Key>{rules}</S3Key></Filter>")
    for key in ("wanted", "after"):
        s3.put_object(Bucket=source, Key=key, Body=b"")
    flush(server, source)
    assert sorted(written_keys(s3, target)) == ["before", "wanted"]
