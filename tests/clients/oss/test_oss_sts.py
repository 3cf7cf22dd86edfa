"""Alibaba's AssumeRole, and its tokens in requests of both dialects."""

import hmac
import json
from dataclasses import replace
from datetime import datetime, timedelta
from urllib.parse import quote, urlencode

import oss2
import pytest
import urllib3
from aliyunsdkcore.acs_exception.exceptions import ServerException
from aliyunsdkcore.auth.composer.rpc_signature_composer import get_signed_url

from harness import oss_sts
from harness.accounts import Keys, random_name
from harness.identity import Temporary, code_of, minio_admin, temporary, trusting
from harness.oss_clients import SIGNATURES, oss_bucket, oss_refused, oss_service
from harness.oss_sts import assume, ram_policy
from harness.raw_http import send
from harness.signing import now, plain, sha256_hex
from harness.waiting import wait_until

app = oss_sts.app

READ = ["GetObject", "ListObjects"]
READ_WRITE = [*READ, "PutObject", "DeleteObject", "ListParts", "AbortMultiPartUpload"]
FORM = [("Content-Type", "application/x-www-form-urlencoded")]


def keys_in(answer):
    return Temporary(*(answer["Credentials"][name] for name in ("AccessKeyId", "AccessKeySecret", "SecurityToken")))


def bucket_for(app, keys, signature="v4"):
    return oss_bucket(app.store, app.bucket, keys, signature, keys.token)


def verdict(call, *arguments):
    try:
        call(*arguments)
    except oss2.exceptions.AccessDenied:
        return "-"
    return "+"


@pytest.mark.parametrize("method", ["GET", "POST"])
def test_the_credentials_work_in_both_dialects(app, method):
    answer = assume(app, method=method, DurationSeconds=900)
    keys = keys_in(answer)
    assert keys.access_key.startswith("STS.") and answer["AssumedRoleUser"]["Arn"] == f"{app.call['RoleArn']}/phone"
    end = datetime.strptime(answer["Credentials"]["Expiration"], "%Y-%m-%dT%H:%M:%S%z")
    assert 840 < (end - now()).total_seconds() <= 900
    assert app.rights(keys, gateway=1) == app.rights(keys_in(assume(app, by=keys))) == "rwl"
    for signature in SIGNATURES:
        oss = bucket_for(app, keys, signature)
        assert oss.get_object("file").read() == urllib3.request("GET", oss.sign_url("GET", "file", 60)).data == b"text"


# The columns: list buckets; upload and download test.txt; the same for user1/test.txt; list all; list user1/.
@pytest.mark.parametrize(
    ("actions", "resources", "expected"),
    [
        (["*"], ["*:*:*"], "+++++++"),
        (READ, [":*:B/*", ":*:B"], "--+-+++"),
        (READ, ["*:*:B/user1/*", "*:*:B/"], "----+++"),
        (["PutObject"], ["*:*:B/*", "*:*:B"], "-+-+---"),
        (["PutObject"], ["*:*:B/user1/*", "*:*:B"], "---+---"),
        (READ_WRITE, ["*:*:B/*", "*:*:B"], "-++++++"),
        (READ_WRITE, ["*:*:B/user1/*", "*:*:B"], "---++++"),
    ],
)
def test_the_policy_of_a_token_gives_the_documented_rights(app, actions, resources, expected):
    keys = keys_in(assume(app, Policy=ram_policy(app, actions, resources)))
    oss, seen = bucket_for(app, keys), verdict(oss_service(app.store, keys, token=keys.token).list_buckets)
    for key in ("test.txt", "user1/test.txt"):
        app.s3.put_object(Bucket=app.bucket, Key=key, Body=b"old")
        seen += verdict(oss.put_object, key, b"new") + verdict(oss.get_object, key)
    assert seen + verdict(oss.list_objects) + verdict(oss.list_objects, "user1/") == expected


def test_a_prefix_also_limits_deletes_and_uploads_in_parts(app):
    oss = bucket_for(app, keys_in(assume(app, Policy=ram_policy(app, READ_WRITE, ["*:*:B/user1/*", "*:*:B"]))))
    for key, expected in (("user1/a", "+++"), ("file", "---")):
        upload = app.s3.create_multipart_upload(Bucket=app.bucket, Key=key)["UploadId"]
        seen = verdict(oss.list_parts, key, upload) + verdict(oss.abort_multipart_upload, key, upload)
        assert seen + verdict(oss.delete_object, key) == expected


def test_a_bad_token_gets_the_error_of_oss(app):
    keys, other = keys_in(assume(app)), keys_in(assume(app))
    for change, code in [
        ({"token": keys.token[:-4]}, "InvalidSecurityToken"),
        ({"token": other.token}, "AccessKeyIdAndSecurityTokenNotMatch"),
        ({"token": ""}, "InvalidAccessKeyId"),
        ({"secret_key": other.secret_key}, "SignatureDoesNotMatch"),
    ]:
        with oss_refused(403, code):
            bucket_for(app, replace(keys, **change)).delete_object("file")
    assert bucket_for(app, keys).get_object("file").read() == b"text"
    app.admin("role", "revoke", "AppRole")
    with oss_refused(403, "InvalidSecurityToken"):
        bucket_for(app, keys).get_object("file")


def test_an_expired_token_gets_the_error_of_oss(store, bucket):
    """A token of a service account ends with that account, which spares the wait of 15 minutes."""
    keys = Keys(random_name("brief"), "secret-of-brief")
    minio_admin(store).add_service_account(**vars(keys), expiration=(now() + timedelta(seconds=8)).isoformat())
    session = temporary(keys.client(store, "sts").get_session_token())
    oss, s3 = oss_bucket(store, bucket, session, token=session.token), session.client(store)
    oss.put_object("file", b"text")
    wait_until(lambda: code_of(s3.list_buckets) == "ExpiredToken", "the token expires")
    with oss_refused(403, "SecurityTokenExpired"):
        oss.delete_object("file")
    assert oss_bucket(store, bucket).object_exists("file")


def test_a_bad_call_gets_the_error_of_alibaba(app):
    app.role("AppRole2", trust=trusting(app.account.arn, Condition={"StringEquals": {"sts:ExternalId": "ticket"}}))
    assert app.rights(keys_in(assume(app, RoleArn=app.call["RoleArn"] + "2", ExternalId="ticket"))) == ""
    for change, status, code in [
        ({"by": app.user("stranger")}, 403, "NoPermission"),
        ({"RoleArn": app.call["RoleArn"] + "2"}, 403, "NoPermission"),
        ({"RoleArn": app.call["RoleArn"] + "-missing"}, 403, "NoPermission"),
        ({"by": Keys("UNKNOWN", "secret")}, 404, "InvalidAccessKeyId.NotFound"),
        # The SDK gives this name to SignatureDoesNotMatch if the server's string to sign equals its own.
        ({"by": replace(app.keys, secret_key="wrong")}, 400, "InvalidAccessKeySecret"),
        ({"RoleArn": "approle"}, 400, "InvalidParameter"),
        ({"RoleSessionName": "a b"}, 400, "InvalidParameter"),
        ({"DurationSeconds": 899}, 400, "InvalidParameter"),
        ({"DurationSeconds": 3601}, 400, "InvalidParameter"),
        ({"Policy": ram_policy(app, ["Fly"], ["*:*:*"])}, 400, "InvalidParameter.PolicyGrammar"),
        ({"Policy": ram_policy(app, READ, ["*:*:B/" + "a" * 2048])}, 400, "InvalidParameter.PolicySize"),
        ({"SourceIdentity": "ann"}, 501, "NotImplemented"),
    ]:
        with pytest.raises(ServerException) as caught:
            assume(app, **change)
        assert (caught.value.get_http_status(), caught.value.get_error_code()) == (status, code), change
        assert caught.value.get_request_id() and "/apps/" not in caught.value.get_error_msg()


def test_all_parameters_may_be_in_the_body(app):
    """ali-oss sends them there."""
    call = app.call | {"Action": "AssumeRole", "Version": "2015-04-01"}
    url, _ = get_signed_url(call, app.keys.access_key, app.keys.secret_key, "JSON", "POST", {})
    request = plain("POST", "/", app.store.host, headers=FORM, body=url.removeprefix("/?").encode())
    assert app.rights(keys_in(json.loads(send(app.store.address, request).body))) == "rwl"
    renamed = replace(request, body=request.body.replace(b"phone", b"other"))
    assert json.loads(send(app.store.address, renamed).body)["Code"] == "SignatureDoesNotMatch"
    assert send(app.store.address, request.with_query(("DurationSeconds", "3600"))).status == 501


def acs3(app, action="AssumeRole", minutes=0):
    """Returns a call as Alibaba's newer SDKs sign it."""
    query, body = sorted(app.call.items()), b"DurationSeconds=900"
    date = (now() + timedelta(minutes=minutes)).strftime("%Y-%m-%dT%H:%M:%SZ")
    own = {"action": action, "content-sha256": sha256_hex(body), "date": date, "version": "2015-04-01"}
    headers = {"host": app.store.host} | {f"x-acs-{name}": value for name, value in own.items()}
    lines, names = "".join(f"{name}:{value}\n" for name, value in headers.items()), ";".join(headers)
    canonical = "\n".join(["POST", "/", urlencode(query, quote_via=quote), lines, names, sha256_hex(body)])
    text = f"ACS3-HMAC-SHA256\n{sha256_hex(canonical.encode())}"
    signature = hmac.digest(app.keys.secret_key.encode(), text.encode(), "sha256").hex()
    value = f"ACS3-HMAC-SHA256 Credential={app.keys.access_key},SignedHeaders={names},Signature={signature}"
    return plain("POST", "/", headers.pop("host"), query, [*headers.items(), *FORM, ("Authorization", value)], body)


def test_acs3_covers_the_whole_call(app):
    assert app.rights(keys_in(json.loads(send(app.store.address, acs3(app)).body))) == "rwl"
    for request, code in [
        (replace(acs3(app), body=b"DurationSeconds=999"), "SignatureDoesNotMatch"),
        (acs3(app).with_query(("ExternalId", "added")), "SignatureDoesNotMatch"),
        (acs3(app).with_headers(("x-acs-security-token", "added")), "InvalidParameter"),
        (acs3(app, minutes=-16), "InvalidTimeStamp.Expired"),
        (acs3(app, action="CreateUser"), "NotImplemented"),
    ]:
        assert json.loads(send(app.store.address, request).body)["Code"] == code
