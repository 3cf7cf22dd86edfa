"""Inventory configurations and their reports, with boto3. test_inventory_readers.py reads reports with DuckDB."""

import base64
import json
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

import pytest

from harness.accounts import admin_cli, new_account, new_bucket_name
from harness.errors import refused
from harness.fingerprint import keys_of
from harness.inventory import all_fields, allow_reports, checksum_keys, listed_versions, put_inventory, wait_for_report
from harness.kept_data import FOLDER, restore
from harness.keys import AWKWARD_KEYS
from harness.oss_clients import oss_bucket
from harness.places import CHECKOUT
from harness.processes import run
from harness.raw_http import send
from harness.regions import SmallServer, administer
from harness.signing import plain
from harness.waiting import wait_until


@pytest.fixture(scope="module")
def server(work_directory):
    """A server for this file alone, because a failing report makes `job run walk` fail for everybody."""
    server = SmallServer(work_directory / new_bucket_name("inventory"))
    try:
        yield server.start()
    finally:
        server.close()


def new_bucket(s3, **options):
    name = new_bucket_name()
    s3.create_bucket(Bucket=name, **options)
    return name


def walk(store):
    """Runs the walk now, and returns the list of jobs as text."""
    admin_cli(store).run("job", "run", "walk", "--wait")
    return admin_cli(store).text("job", "list")


def test_configurations_are_set_read_replaced_and_deleted(s3, bucket):
    to = {"Format": "Parquet", "AccountId": "000000000042", "Prefix": "a&b", "Encryption": {"SSEKMS": {"KeyId": "k"}}}
    more = {"Filter": {"Prefix": " <é"}, "OptionalFields": all_fields(s3), "Schedule": {"Frequency": "Weekly"}}
    for changes in ({}, {"to": {"Encryption": {"SSES3": {}}}}, {"to": to, **more}):
        wanted = put_inventory(s3, bucket, "one", "reports", IsEnabled=False, **changes)
        assert s3.get_bucket_inventory_configuration(Bucket=bucket, Id="one")["InventoryConfiguration"] == wanted
        assert s3.list_bucket_inventory_configurations(Bucket=bucket)["InventoryConfigurationList"] == [wanted]
    s3.delete_bucket_inventory_configuration(Bucket=bucket, Id="one")
    assert "InventoryConfigurationList" not in s3.list_bucket_inventory_configurations(Bucket=bucket)
    with refused(404, "NoSuchConfiguration"):
        s3.get_bucket_inventory_configuration(Bucket=bucket, Id="one")


def test_concurrent_configurations_all_survive_and_are_listed_in_pages(store, s3, bucket):
    names = [f"id-{number:03}" for number in range(102)]
    clients = [store.s3(gateway=number) for number in range(2)]
    with ThreadPoolExecutor(2) as pool:
        list(
            pool.map(lambda n: put_inventory(clients[n % 2], bucket, names[n], "reports", IsEnabled=False), range(102))
        )
    first = s3.list_bucket_inventory_configurations(Bucket=bucket)
    second = s3.list_bucket_inventory_configurations(Bucket=bucket, ContinuationToken=first["NextContinuationToken"])
    pages = [
        ([one["Id"] for one in page["InventoryConfigurationList"]], page["IsTruncated"]) for page in (first, second)
    ]
    assert pages == [(names[:100], True), (names[100:], False)]


def test_reports_hold_the_selected_versions_and_end_with_their_manifest(server):
    s3 = server.s3()
    source, reports = new_bucket(s3), new_bucket(s3)
    s3.put_object(Bucket=source, Key="in/twice", Body=b"null version")
    s3.put_bucket_versioning(Bucket=source, VersioningConfiguration={"Status": "Enabled"})
    for key in ("in/twice", "in/deleted", *AWKWARD_KEYS.values()):
        s3.put_object(Bucket=source, Key=key, Body=b"new")
    s3.delete_object(Bucket=source, Key="in/deleted")
    allow_reports(s3, reports, source)
    put_inventory(s3, source, "off", reports, IsEnabled=False)
    put_inventory(s3, source, "all", reports, to={"Prefix": "lists"})
    put_inventory(s3, source, "empty", reports, Filter={"Prefix": "nothing"})
    current = {"IncludedObjectVersions": "Current", "Filter": {"Prefix": "in/"}, "OptionalFields": ["Size"]}
    put_inventory(s3, source, "current", reports, **current)
    put_inventory(s3, source, "parquet", reports, to={"Format": "Parquet", "Prefix": "slash/"}, **current)
    walk(server)

    report = wait_for_report(s3, reports, f"lists/{source}/all")
    listed = [
        (b, k, v or "", json.dumps(latest), json.dumps(marker))
        for b, k, v, latest, marker, *_ in listed_versions(s3, source)
    ]
    assert sorted(tuple(row.values()) for row in report.rows()) == sorted(listed)
    assert wait_for_report(s3, reports, f"{source}/current").rows() == [
        {"Bucket": source, "Key": "in/twice", "Size": "3"}
    ]
    assert wait_for_report(s3, reports, f"{source}/empty").files == {}
    assert not checksum_keys(s3, reports, f"{source}/off")
    [parquet] = wait_for_report(s3, reports, f"slash/{source}/parquet").files.values()
    assert parquet[:4] == parquet[-4:] == b"PAR1" and b"in/twice" in parquet

    [data] = report.files
    assert re.fullmatch(rf"lists/{source}/all/data/[0-9a-f-]{{36}}\.csv\.gz", data)
    began = datetime.fromtimestamp(int(report.manifest["creationTimestamp"]) // 1000, UTC)
    link = f"lists/{source}/all/hive/dt={began:%Y-%m-%d-%H-%M}/symlink.txt"
    assert s3.get_object(Bucket=reports, Key=link)["Body"].read().decode() == f"s3://{reports}/{data}\n"
    manifest = f"lists/{source}/all/{began:%Y-%m-%dT%H-%MZ}/manifest"
    written = {entry["Key"]: entry["LastModified"] for entry in s3.list_objects_v2(Bucket=reports)["Contents"]}
    assert written[data] <= written[link] <= written[f"{manifest}.json"] <= written[f"{manifest}.checksum"]


def test_every_optional_column_shows_what_the_object_has(server):
    s3 = server.s3()
    source, reports = new_bucket(s3, ObjectLockEnabledForBucket=True), new_bucket(s3)
    rule = {"Status": "Enabled", "Filter": {"Prefix": "rich"}, "Expiration": {"Days": 30}}
    s3.put_bucket_lifecycle_configuration(Bucket=source, LifecycleConfiguration={"Rules": [rule]})
    lock = {
        "ObjectLockMode": "GOVERNANCE",
        "ObjectLockRetainUntilDate": "2099-01-02T03:04:05.000Z",
        "ObjectLockLegalHoldStatus": "ON",
    }
    same = {**lock, "StorageClass": "STANDARD_IA", "ChecksumAlgorithm": "SHA256"}
    put = s3.put_object(
        Bucket=source,
        Key="rich",
        Body=b"12345",
        ACL="public-read",
        ServerSideEncryption="aws:kms",
        BucketKeyEnabled=True,
        **same,
    )
    upload = {"Bucket": source, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    allow_reports(s3, reports, source)
    put_inventory(s3, source, "all", reports, IncludedObjectVersions="Current", OptionalFields=all_fields(s3))
    walk(server)

    parts, rich = wait_for_report(s3, reports, f"{source}/all").rows()
    assert set(rich) == {"Bucket", "Key", *all_fields(s3)}
    listed = s3.list_objects(Bucket=source)["Contents"][1]
    assert datetime.fromisoformat(rich.pop("LastModifiedDate")) == listed["LastModified"]
    expires = parsedate_to_datetime(put["Expiration"].split('"')[1])
    assert datetime.fromisoformat(rich.pop("LifecycleExpirationDate")) == expires
    grants = json.loads(base64.b64decode(rich.pop("ObjectAccessControlList")))["grants"]
    assert sorted(grants, key=lambda grant: grant["type"]) == [
        {"type": "CanonicalUser", "canonicalId": listed["Owner"]["ID"], "permission": "FULL_CONTROL"},
        {"type": "Group", "uri": "http://acs.amazonaws.com/groups/global/AllUsers", "permission": "READ"},
    ]
    assert {name: value for name, value in rich.items() if value} == {
        **same,
        "Bucket": source,
        "Key": "rich",
        "Size": "5",
        "ETag": put["ETag"].strip('"'),
        "IsMultipartUploaded": "false",
        "EncryptionStatus": "SSE-KMS",
        "BucketKeyStatus": "ENABLED",
        "ObjectOwner": listed["Owner"]["ID"],
    }
    bare = {"IsMultipartUploaded": "true", "EncryptionStatus": "NOT-SSE", "ObjectLockLegalHoldStatus": "OFF"}
    assert parts.items() >= {**bare, "ObjectLockMode": "", "LifecycleExpirationDate": ""}.items()


def test_a_report_gets_the_defaults_of_its_destination_and_belongs_to_its_owner(server):
    sender = new_account(server)
    theirs, s3 = sender.client(server), server.s3()
    source, reports = new_bucket(theirs), new_bucket(s3, ObjectLockEnabledForBucket=True)
    theirs.put_object(Bucket=source, Key="k")
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
    s3.put_object_lock_configuration(Bucket=reports, ObjectLockConfiguration=lock)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket=reports, ServerSideEncryptionConfiguration={"Rules": [rule]})
    default = b"<DefaultStorageClass>STANDARD_IA</DefaultStorageClass>"
    body = b"<DefaultStorageClassConfiguration>%s</DefaultStorageClassConfiguration>" % default
    request = plain("PUT", f"/{reports}", server.host, [("default-storage-class", None)], (), body)
    assert send(server.address, server.signer().sign(request)).status == 200
    allow_reports(s3, reports, source, {"aws:SourceAccount": sender.account_id})
    put_inventory(theirs, source, "all", reports)
    walk(server)

    assert [row["Key"] for row in wait_for_report(s3, reports, f"{source}/all").rows()] == ["k"]
    wanted = {"ObjectLockMode": "GOVERNANCE", "ServerSideEncryption": "AES256", "StorageClass": "STANDARD_IA"}
    for key in keys_of(s3, reports):
        head = s3.head_object(Bucket=reports, Key=key)
        assert head.items() >= wanted.items() and head["VersionId"] != "null"
        with refused(403, "AccessDenied"):
            theirs.get_object(Bucket=reports, Key=key)


def test_a_refusing_destination_is_named_and_stops_nothing_else(server):
    s3 = server.s3()
    source, reports, closed = new_bucket(s3), new_bucket(s3), new_bucket(s3)
    for key in ("kept", "old"):
        s3.put_object(Bucket=source, Key=key)
    admin_cli(server).call("kms", "create", "reports")
    allow_reports(s3, reports, source, {"s3:x-amz-server-side-encryption": "aws:kms"})
    allow_reports(s3, closed, "another-source")
    encrypted = {"Encryption": {"SSEKMS": {"KeyId": "reports"}}}
    put_inventory(s3, source, "denied", closed)
    put_inventory(s3, source, "lost", "no-such-bucket")
    put_inventory(s3, source, "foreign", reports, to={**encrypted, "AccountId": "000000000042"})
    put_inventory(s3, source, "good", reports, to=encrypted)
    rule = {"Status": "Enabled", "Filter": {"Prefix": "old"}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
    s3.put_bucket_lifecycle_configuration(Bucket=source, LifecycleConfiguration={"Rules": [rule]})
    jobs = walk(server)

    assert source in jobs and "must allow s3:PutObject to the service s3.amazonaws.com" in jobs
    for failure in (f"denied to {closed}: AccessDenied", "no-such-bucket: NoSuchBucket", "the account 000000000042"):
        assert failure in jobs
    [data] = wait_for_report(s3, reports, f"{source}/good").files
    assert s3.head_object(Bucket=reports, Key=data)["SSEKMSKeyId"].endswith("/reports")
    assert (keys_of(s3, source), keys_of(s3, closed)) == (["kept"], [])

    allow_reports(s3, closed, source)
    for name in ("lost", "foreign"):
        s3.delete_bucket_inventory_configuration(Bucket=source, Id=name)
    assert source not in walk(server)
    assert [row["Key"] for row in wait_for_report(s3, closed, f"{source}/denied").rows()] == ["kept"]


def test_a_report_into_a_full_bucket_names_the_quota(server):
    s3 = server.s3()
    source, full = new_bucket(s3), new_bucket(s3)
    allow_reports(s3, full, source)
    admin_cli(server).call("quota", "set", "--bucket", full, "--objects", "0")
    put_inventory(s3, source, "all", full)
    jobs = walk(server)
    admin_cli(server).call("quota", "unset", "--bucket", full)
    assert f"all to {full}: QuotaExceeded" in jobs
    assert source not in walk(server)


@pytest.mark.heavy
def test_the_commands_of_the_reference_order_a_report(server):
    s3 = server.s3()
    for bucket in ("photos", "reports"):
        s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket="photos", Key="k")
    [commands] = re.findall(r"```sh\n(.*?)```", (CHECKOUT / "docs/reference/s3-inventory.md").read_text(), re.DOTALL)
    aws = f'aws() {{ "{sys.executable}" -m awscli --endpoint-url {server.endpoint} "$@"; }}\n'
    run(["sh", "-ec", aws + commands.replace("http://127.0.0.1:9000", server.endpoint)], server.environment())
    assert len(wait_for_report(s3, "reports", "photos/daily").files) == 1


@pytest.mark.heavy
def test_the_status_mentions_a_report_that_fails(own_server):
    s3, admin = own_server.start().s3(), own_server.admin
    put_inventory(s3, new_bucket(s3), "all", "nowhere")
    admin.refusal("job", "run", "walk", "--wait")
    wait_until(lambda: b"the job walk fails for " in admin.command("status").stdout, "the status says so", 10)
    status = admin.status()
    assert "job_fails" in [notice["kind"] for notice in status["notices"]], "it is a notice for the first hour"
    assert "job_fails" not in [problem["kind"] for problem in status["problems"]]


@pytest.mark.heavy
def test_a_new_report_comes_every_day(own_server):
    own_server.extra += ["--lifecycle-day", "1s"]
    s3 = own_server.start().s3()
    source, reports = new_bucket(s3), new_bucket(s3)
    s3.put_object(Bucket=source, Key="k")
    s3.put_bucket_versioning(Bucket=reports, VersioningConfiguration={"Status": "Enabled"})
    allow_reports(s3, reports, source)
    put_inventory(s3, source, "all", reports)

    def days():
        found = [(key, version) for _, key, version, *_ in listed_versions(s3, reports) if key.endswith(".json")]
        manifests = [json.load(s3.get_object(Bucket=reports, Key=key, VersionId=v)["Body"]) for key, v in found]
        return [int(manifest["creationTimestamp"]) // 1000 for manifest in manifests]

    wait_until(lambda: len(days()) >= 4, "four reports are written")
    found = days()
    assert len(set(found)) == len(found)


def test_reports_are_replicated_and_written_only_in_the_writing_region(own_regions):
    own_regions.link()
    east, west = own_regions.east.s3(), own_regions.west.s3()
    source, reports = own_regions.replicate("photos"), own_regions.replicate("reports")
    east.put_object(Bucket=source, Key="k")
    own_regions.wait_in_step(source)
    allow_reports(east, reports, source)
    put_inventory(east, source, "before", reports, OptionalFields=["ReplicationStatus"])
    wait_for_report(east, reports, "photos/before")
    own_regions.wait_in_step(reports)
    assert [row["ReplicationStatus"] for row in wait_for_report(west, reports, "photos/before").rows()] == ["COMPLETED"]

    administer(own_regions.east, "region", "handover", "west")
    put_inventory(east, source, "after", reports)
    assert "Another region takes the writes" in walk(own_regions.east)
    assert not [key for key in keys_of(east, reports) if "/after/" in key]


@pytest.mark.faults
def test_inventories_wait_for_the_end_of_an_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    s3 = own_server.start().s3()
    bucket = new_bucket(s3)
    with refused(501, "NotImplemented") as caught:
        put_inventory(s3, bucket, "all", "reports")
    assert "finish-upgrade-after=0s" in str(caught.value)
    with refused(501, "NotImplemented"):
        s3.delete_bucket_inventory_configuration(Bucket=bucket, Id="all")
    assert "InventoryConfigurationList" not in s3.list_bucket_inventory_configurations(Bucket=bucket)


def test_a_report_shows_the_grant_that_an_object_inherits_from_an_acl_of_oss(server):
    s3 = server.s3()
    source, reports = new_bucket(s3), new_bucket(s3)
    s3.put_object(Bucket=source, Key="open")
    oss_bucket(server, source).put_bucket_acl("public-read")
    allow_reports(s3, reports, source)
    put_inventory(s3, source, "acls", reports, OptionalFields=["ObjectAccessControlList"])
    walk(server)
    [row] = wait_for_report(s3, reports, f"{source}/acls").rows()
    grants = json.loads(base64.b64decode(row["ObjectAccessControlList"]))["grants"]
    assert [grant["permission"] for grant in grants if grant["type"] == "Group"] == ["READ"]
