"""`cairn admin limit` and `cairn admin usage`, with the commands of docs/operate/usage.md."""

import csv
import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import urllib3
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import ClientError

from harness import manual
from harness.accounts import Keys, admin_cli, admin_key_environment, new_account
from harness.errors import refused
from harness.identity import Tenant, allow, code_of, trusting
from harness.processes import cairn_binary
from harness.telemetry import metric_sum, usage_counts
from harness.waiting import wait_until


def follow(store, heading):
    return manual.run(heading, environment=manual.shell_of(store))


@pytest.fixture
def slowed(own_server):
    """A tenant with the lowest limit of bytes."""
    tenant = Tenant(own_server.start())
    tenant.admin("limit", "set", "--bytes", "256KiB")
    return tenant


def outcome(s3):
    try:
        s3.list_buckets()
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]
    return "served"


def test_a_limit_refuses_requests_and_slows_bodies_of_its_account_alone(own_server):
    store = own_server.start()
    admin, team = admin_cli(store), new_account(store, "team")
    s3, stranger, neighbour = team.client(store), Keys(team.access_key, "wrong").client(store), store.s3()
    s3.create_bucket(Bucket="photos")
    assert "100MiB" in follow(store, "Limit an account's rates")
    assert admin.call("limit", "set", "--account", "team", "--requests", "1")["bytes_per_second"] == 100 << 20
    assert {outcome(stranger) for _ in range(5)} == {(403, "SignatureDoesNotMatch")}
    outcomes = [outcome(s3) for _ in range(10)]
    assert (outcomes[0], set(outcomes)) == ("served", {"served", (503, "SlowDown")})
    assert {outcome(neighbour) for _ in range(5)} == {"served"}
    counted = usage_counts(store, "team", "")
    assert (counted["lists"], counted["throttled"]) == (outcomes.count("served"), 10 - outcomes.count("served"))

    admin.call("limit", "unset", "--account", "team", "--requests")
    admin.call("limit", "set", "--account", "team", "--bytes", "256KiB")
    body, began = bytes(range(256)) * 1024, time.monotonic()
    s3.put_object(Bucket="photos", Key="put", Body=body)
    form = team.client(store, signature_version="s3v4").generate_presigned_post("photos", "posted")
    assert (
        urllib3.PoolManager().request("POST", form["url"], fields=form["fields"] | {"file": ("a", body)}).status == 204
    )
    assert s3.get_object(Bucket="photos", Key="posted")["Body"].read() == body
    assert time.monotonic() - began > 1.9, "three seconds of bytes, of which one was saved up"

    # This upload would take two minutes. It is counted while it runs, and speeds up when the limit goes.
    before = usage_counts(store, "team", "photos")["received_bytes"]
    with ThreadPoolExecutor() as pool:
        upload = pool.submit(s3.put_object, Bucket="photos", Key="long", Body=body * 128)
        wait_until(lambda: usage_counts(store, "team", "photos")["received_bytes"] > before, "the upload is counted")
        assert not upload.done()
        follow(store, "Remove a rate limit")
        upload.result(60)
    assert admin.call("limit", "show") == {"limits": []}

    for words, message in [
        ("limit set --account team", "--requests"),
        ("limit set --account team --requests 0", "invalid value"),
        ("limit set --account team --bytes 1KiB", "at least 256KiB"),
        ("limit set --account nobody --requests 1", "there is no account"),
        ("usage --from 2026-02-30", "is not a time"),
        ("usage --from 2026-02-02 --to 2026-02-01", "has no hour"),
        ("usage --csv --json", "cannot be used with"),
    ]:
        done = admin.run(*words.split())
        assert done.returncode
        assert message in done.stderr.decode()


def test_usage_is_exact_by_account_and_bucket_across_a_restart(own_server):
    store = own_server.start()
    team = new_account(store, "team")
    s3, anonymous = team.client(store), team.client(store, signature_version=UNSIGNED)
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/warm"}
    policy = json.dumps({"Statement": public})
    s3.create_bucket(Bucket="photos")
    s3.delete_public_access_block(Bucket="photos")
    s3.put_bucket_policy(Bucket="photos", Policy=policy)
    s3.put_object(Bucket="photos", Key="warm", Body=bytes(100_000))
    s3.put_object(Bucket="photos", Key="cold", Body=bytes(70), StorageClass="STANDARD_IA")
    listed = int(s3.list_objects_v2(Bucket="photos")["ResponseMetadata"]["HTTPHeaders"]["content-length"])
    for reader in (s3, anonymous, store.s3()):
        reader.get_object(Bucket="photos", Key="warm")["Body"].read()
    with refused(403, "AccessDenied"):
        anonymous.get_object(Bucket="photos", Key="cold")
    with refused(404):
        s3.head_bucket(Bucket="invented")
    store.stop()
    store.start()

    traffic = {"received_bytes": 100_070 + len(policy), "sent_bytes": 200_000 + listed}
    assert usage_counts(store, "team", "photos") == {"reads": 2, "writes": 4, "lists": 1, "deletes": 1, **traffic}
    assert usage_counts(store, "root", "photos") == {"reads": 1, "sent_bytes": 100_000}
    assert usage_counts(store, "team", "") == {"reads": 1}
    rows = csv.DictReader(admin_cli(store).text("usage", "--csv").splitlines())
    row = [row for row in rows if row["objects"]][-1]
    names = ["account_id", "objects", "standard_bytes", "standard_ia_bytes"]
    assert [row[name] for name in names] == [team.account_id, "2", "100000", "70"]
    table = follow(store, "Show the usage")
    assert "97.7 KiB STANDARD, 70 B STANDARD_IA" in table
    assert admin_cli(store).call("usage", "--to", "2020-01-01") == {"usage": []}


@pytest.mark.heavy
def test_storage_is_listed_once_for_more_accounts_and_buckets_than_fit_a_page(own_server):
    store = own_server.start()
    accounts = [new_account(store, f"team-{number:03}") for number in range(103)]
    owners = {f"bucket-{number:03}": accounts[0] for number in range(510)} | {"next": accounts[1], "last": accounts[-1]}
    clients = {account: account.client(store) for account in set(owners.values())}
    for bucket, account in owners.items():
        clients[account].create_bucket(Bucket=bucket)
    lines = admin_cli(store).call("usage")["usage"]
    assert sum(line["writes"] for line in lines) == len(owners)
    assert sorted(line["bucket"] for line in lines if line["storage"] and not line["closed"]) == sorted(owners)


@pytest.mark.heavy
def test_parallel_uploads_that_outlast_the_timeout_of_boto3_succeed(slowed):
    slowed.account.admin.call("limit", "set", "--account", "root", "--bytes", "256KiB")
    s3 = slowed.store.client("s3", config=Config(proxies={}))
    s3.create_bucket(Bucket="photos")
    with ThreadPoolExecutor(10) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="photos", Key=key, Body=bytes(2 << 20)), "0123456789"))
    assert usage_counts(slowed.store, "root", "photos")["received_bytes"] == 20 << 20


@pytest.mark.slow
def test_documents_are_never_slowed(slowed):
    keys = [f"{number}{'é' * 500}" for number in range(500)]
    for key in keys[:130]:
        slowed.s3.put_object(Bucket=slowed.bucket, Key=key)
    assert slowed.s3.list_objects_v2(Bucket=slowed.bucket)["KeyCount"] == 131
    slowed.s3.delete_objects(Bucket=slowed.bucket, Delete={"Objects": [{"Key": key} for key in keys]})
    assert metric_sum(slowed.store, "cairn_s3_slowed_bytes_total") == 0


@pytest.mark.slow
def test_a_file_that_arrives_with_the_fields_of_its_form_is_slowed(slowed):
    form = slowed.s3.generate_presigned_post(slowed.bucket, "posted")
    fields, began = form["fields"] | {"file": ("a", bytes(32 << 10))}, time.monotonic()
    assert {urllib3.request("POST", form["url"], fields=fields).status for _ in range(24)} == {204}
    assert time.monotonic() - began > 1.9, "three seconds of bytes, of which one was saved up"


@pytest.mark.slow
def test_a_slowed_upload_whose_client_has_left_does_not_replace_a_newer_object(slowed):
    at = {"Bucket": slowed.bucket, "Key": "file"}
    url = slowed.s3.generate_presigned_url("put_object", at)
    with pytest.raises(urllib3.exceptions.HTTPError):
        urllib3.request("PUT", url, body=bytes(1 << 20), timeout=0.5, retries=False)
    slowed.s3.put_object(**at, Body=b"new")
    wait_until(lambda: metric_sum(slowed.store, 'cairn_s3_requests_in_flight.*"PutObject"') == 0, "both uploads end")
    assert slowed.s3.head_object(**at)["ContentLength"] == 3


@pytest.mark.slow
def test_the_first_download_after_a_restart_is_slowed(slowed):
    at = {"Bucket": slowed.bucket, "Key": "file"}
    slowed.s3.put_object(**at, Body=bytes(512 << 10))
    url = slowed.s3.generate_presigned_url("get_object", at)
    slowed.store.kill()
    with ThreadPoolExecutor() as pool:
        eager = urllib3.Retry(total=500, backoff_factor=0.02, backoff_max=0.02)
        download = pool.submit(urllib3.request, "GET", url, retries=eager, timeout=60)
        slowed.store.start()
        assert download.result().status == 200
    assert metric_sum(slowed.store, "cairn_s3_slowed_bytes_total") > 0


def test_an_anonymous_request_counts_if_access_is_granted(own_server):
    team = Tenant(own_server.start())
    anonymous, bucket = team.account.client(team.store, signature_version=UNSIGNED), team.bucket
    team.s3.delete_public_access_block(Bucket=bucket)
    team.set_bucket_policy(
        allow(["s3:GetObject", "s3:ListBucket"], [team.objects, f"arn:aws:s3:::{bucket}"], Principal="*"),
        allow("s3:DeleteObject", f"arn:aws:s3:::{bucket}/open", Principal="*"),
    )
    etag = team.s3.head_object(Bucket=bucket, Key="file")["ETag"]
    before = usage_counts(team.store, team.account.account_id, bucket)
    assert anonymous.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "file"}]})["Errors"]
    assert usage_counts(team.store, team.account.account_id, bucket) == before

    anonymous.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "file"}, {"Key": "open"}]})
    with refused(304):
        anonymous.get_object(Bucket=bucket, Key="file", IfNoneMatch=etag)
    with refused(404, "NoSuchKey"):
        anonymous.get_object(Bucket=bucket, Key="missing")
    added = usage_counts(team.store, team.account.account_id, bucket) - before
    assert (added["deletes"], added["reads"]) == (1, 2)


def test_the_usage_of_a_deleted_account_keeps_its_name_and_ids(own_server):
    store = own_server.start()
    admin, team = admin_cli(store), new_account(store, "team")
    team.client(store).list_buckets()
    admin.call("account", "delete", "team")
    names = ["team", team.account_id, team.canonical_id]
    for name in names:
        rows = list(csv.DictReader(admin.text("usage", "--csv", "--account", name).splitlines()))
        assert [rows[0][title] for title in ("account", "account_id", "canonical_id", "lists")] == [*names, "1"]
    assert admin.call("usage", "--account", "nobody") == {"usage": []}


@pytest.mark.slow
def test_a_signed_request_that_cannot_be_parsed_uses_the_limit(slowed):
    slowed.admin("limit", "set", "--requests", "1")
    codes = {code_of(slowed.s3.list_objects_v2, Bucket=slowed.bucket, EncodingType="x") for _ in range(10)}
    assert codes == {"InvalidArgument", "SlowDown"}


@pytest.mark.slow
def test_iam_and_sts_count_for_the_signer_and_a_session_for_the_account_of_its_role(own_server):
    store = own_server.start()
    host, guest = Tenant(store), Tenant(store)
    role = host.role("worker", allow("s3:GetObject"), trust=trusting(guest.account.arn))  # two calls
    user = guest.user("sent", allow("sts:AssumeRole"))  # three calls
    session = guest.assume(role, by=user)
    s3, sts = session.client(store), session.client(store, "sts")
    sts.get_caller_identity()
    s3.head_object(Bucket=host.bucket, Key="file")
    accounts = [host.account.account_id, guest.account.account_id]
    assert [usage_counts(store, account, "")["others"] for account in accounts] == [3, 4]
    assert [usage_counts(store, account, host.bucket)["reads"] for account in accounts] == [1, 0]

    calls = {
        host: [host.iam.list_users, sts.get_caller_identity, s3.list_buckets],
        guest: [guest.iam.list_users, user.client(store, "sts").get_caller_identity],
    }
    for limited in calls:
        limited.admin("limit", "set", "--requests", "1")
        for payer, own in calls.items():
            for call in own:
                assert ("SlowDown" in {code_of(call) for _ in range(10)}) == (payer is limited)
        limited.admin("limit", "unset")


@pytest.mark.slow
def test_a_report_ends_quietly_when_its_reader_has_left(own_server):
    environment = admin_key_environment(own_server.start())
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as pipe:
        for words in ("usage", "usage --csv", "usage --json", "limit show"):
            command = [cairn_binary(), "admin", *words.split()]
            done = subprocess.run(command, env=environment, stdout=pipe, stderr=subprocess.PIPE, timeout=60)
            assert (done.returncode, done.stderr) == (141, b"")
