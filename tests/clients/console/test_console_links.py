"""The rule for stored content, and the links to objects and folders."""

import gzip
import io
import shutil
import zipfile
from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

import pytest

from harness.console import AWKWARD_TEXTS
from harness.console_http import Visitor
from harness.deployment import DOMAIN
from harness.identity import Tenant, allow, deny
from harness.oss_clients import oss_bucket
from harness.processes import run
from harness.waiting import wait_until

WEEK = 7 * 24 * 3600


@pytest.fixture
def owner(store, tenant):
    return Visitor(store.console_url).sign_in(tenant.account)


def fetch(url, **headers):
    return Visitor(url).send("GET", "", headers)


def test_only_listed_types_are_shown_whatever_is_stored_or_asked(tenant, owner):
    rules = {"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}
    tenant.s3.put_bucket_cors(Bucket=tenant.bucket, CORSConfiguration=rules)
    shown = {"image/png": "image/png", "Video/MP4; x=,text/html": "video/mp4", "application/pdf": "application/pdf"}
    others = ["text/html", "image/svg+xml", "text/xml", "text/javascript", "text/css", "image/png,text/html", "x/y"]
    stored = {"ContentDisposition": "inline", "CacheControl": "public", "Body": b"<script>"}
    at = {"bucket": tenant.bucket, "key": "page"}
    override = {"response-content-type": "image/gif", "response-content-disposition": "inline"}
    for kind in [*shown, *others]:
        tenant.s3.put_object(Bucket=tenant.bucket, Key="page", ContentType=kind, **stored)
        for answer in [
            owner.s3("GET", at | override, headers={"origin": "http://other.test"}),
            owner.send("GET", owner.link("object", **at), {"range": "bytes=0-"}),
            fetch(owner.link("share", **at, seconds=60) + "&response-content-type=text/html"),
        ]:
            headers = answer.headers
            assert (answer.data, headers["content-type"]) == (b"<script>", shown.get(kind, "application/octet-stream"))
            is_inline = kind == "image/png" or (kind in shown and "/share/" not in answer.url)
            assert headers["content-disposition"].startswith("inline" if is_inline else "attachment")
            assert (headers["content-security-policy"], headers["x-content-type-options"]) == ("sandbox", "nosniff")
            assert headers["cache-control"] == "no-store" and "access-control-allow-origin" not in headers


def test_a_ticket_opens_one_url_and_only_with_the_cookie(tenant, owner):
    url, cookie = owner.link("object", bucket=tenant.bucket, key="file"), owner.headers["cookie"]
    assert fetch(url, cookie=cookie).data == b"text"
    assert fetch(url).status == 401
    for changed in (url.replace("key=file", "key=other"), f"{url}&acl", url.replace("api/object", "api/zip")):
        assert fetch(changed, cookie=cookie).status == 401


def test_a_share_link_outlives_the_sign_in_and_ends_with_its_time_or_the_right(store, tenant):
    ann, at = (
        Visitor(store.console_url).sign_in(tenant.user("ann", allow("s3:*"))),
        {"bucket": tenant.bucket, "key": "file"},
    )
    made = ann.send("POST", "api/links/share", json=at | {"seconds": WEEK}).json()
    assert datetime.fromisoformat(made["expires"]) > datetime.now(UTC) + timedelta(seconds=WEEK - 600)
    assert ann.send("POST", "api/links/share", json=at | {"seconds": WEEK + 1}).status == 400
    short, long = ann.link("share", **at, seconds=3), store.console_url + made["url"]
    assert "Max-Age=0" in ann.send("DELETE", "api/session").headers["set-cookie"]
    wait_until(lambda: b"expired" in fetch(short).data, "the short link expires")
    assert fetch(long, host="any.name.test").data == b"text"
    assert fetch(long.replace("key=file", "key=other")).status == 403
    tenant.iam.delete_user_policy(UserName="ann", PolicyName="own")
    wait_until(lambda: fetch(long).status == 403, "the link ends")
    assert ann.send("POST", "api/links/share", json=at | {"seconds": 60}).status == 403


def test_no_link_is_made_that_would_not_work(tenant, owner):
    at = {"bucket": tenant.bucket, "key": "empty", "seconds": 60}
    tenant.s3.put_object(Bucket=tenant.bucket, Key="empty")
    assert fetch(owner.link("share", **at)).status == 200
    presigned = {"StringEquals": {"s3:authType": "REST-QUERY-STRING"}}
    tenant.set_bucket_policy(deny("s3:GetObject", tenant.objects, Principal="*", Condition=presigned))
    assert owner.send("POST", "api/links/share", json=at).status == 403


def test_a_download_has_the_stored_bytes_and_a_share_link_the_decoded_ones(tenant, owner):
    at, packed = {"bucket": tenant.bucket, "key": "packed"}, gzip.compress(b"text")
    tenant.s3.put_object(Bucket=tenant.bucket, Key="packed", Body=packed, ContentEncoding="gzip")
    assert owner.send("GET", owner.link("object", **at, save=True)).data == packed
    assert fetch(owner.link("share", **at, seconds=60)).data == b"text"


def test_a_share_link_never_shows_later_content(store, tenant, owner):
    at = {"bucket": tenant.bucket, "key": "file", "seconds": 600}
    unversioned = owner.link("share", **at)
    tenant.s3.put_bucket_versioning(Bucket=tenant.bucket, VersioningConfiguration={"Status": "Enabled"})
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file", Body=b"second", ServerSideEncryption="aws:kms")
    reader = Visitor(store.console_url).sign_in(tenant.user("ann", allow(["s3:GetObject", "kms:Decrypt"])))
    by_id, without_id = owner.link("share", **at), reader.link("share", **at)
    assert fetch(without_id).data == b"second"
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file", Body=b"third")
    assert fetch(by_id).data == b"second"
    assert fetch(owner.link("share", **at, version_id="null")).data == b"text"
    assert all(b"was replaced" in fetch(url).data for url in (unversioned, without_id))


def test_a_share_link_follows_a_symlink_until_its_target_changes(store, tenant, owner):
    oss_bucket(store, tenant.bucket, tenant.account).put_symlink("file", "link")
    url = owner.link("share", bucket=tenant.bucket, key="link", seconds=600)
    assert fetch(url).data == b"text"
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file", Body=b"second")
    assert b"was replaced" in fetch(url).data


def test_a_share_link_names_the_public_url_and_any_key_survives_a_browser(own_server, visit):
    public = f"http://files.test:{own_server.port}"
    own_server.extra = ["--public-url", public.upper() + "/"]
    tenant = Tenant(own_server.start())
    owner, tab = Visitor(own_server.console_url).sign_in(tenant.account), visit(own_server, who=False).page
    for key in [*AWKWARD_TEXTS, "."]:
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key, Body=key.encode(), ContentType="application/zip")
        url = owner.link("share", bucket=tenant.bucket, key=key, seconds=600)
        assert url.startswith(own_server.console_url if key == "." else public)
        with tab.expect_download() as download:
            tab.evaluate("url => { location = url }", url)
        assert download.value.path().read_bytes() == key.encode()


def test_the_console_works_where_s3_takes_only_buckets_in_the_host(own_server):
    own_server.extra = ["--path-style=false", "--public-url", f"http://{DOMAIN}:80"]
    owner = Visitor(own_server.start().console_url, headers={"host": f"console.{DOMAIN}"}).sign_in(own_server)
    assert owner.s3("PUT", {"bucket": "photos"}).status == 200
    assert owner.s3("PUT", {"bucket": "photos", "key": "cat"}, body=b"text").status == 200
    url = urlsplit(owner.link("share", bucket="photos", key="cat", seconds=60))
    assert url.netloc == f"photos.{DOMAIN}"
    assert fetch(f"{own_server.endpoint}{url.path}?{url.query}", host=url.netloc).data == b"text"


def test_a_zip_file_stays_in_its_folder_and_names_what_was_refused(store, tenant, tmp_path):
    keys = ["../up", "/root", "..\\win", "a", "a/b", "ü+ %41", "line\nbreak", *(f"many/{n}" for n in range(1_010))]
    owner = Visitor(store.console_url).sign_in(tenant.account)
    for key, body in {**{key: key.encode() for key in keys}, "secret": b"no", "": b"", "empty/": b""}.items():
        assert owner.s3("PUT", {"bucket": tenant.bucket, "key": f"top/{key}"}, body=body).status == 200
    ann = tenant.user("ann", allow("s3:*"), deny("s3:GetObject", f"{tenant.objects}secret"))
    ann = Visitor(store.console_url).sign_in(ann)
    answer = ann.send("GET", ann.link("folder", bucket=tenant.bucket, prefix="top/"))
    assert answer.headers["content-disposition"].endswith("top.zip")
    assert zipfile.ZipFile(io.BytesIO(answer.data)).read("ü+ %41") == "ü+ %41".encode()
    (tmp_path / "top.zip").write_bytes(answer.data)
    # With `-:`, unzip follows `..`.
    (inner := tmp_path / "a" / "b").mkdir(parents=True)
    run(["unzip", "-q", "-:", tmp_path / "top.zip", "-d", inner])
    found = sorted(path.read_text() for path in inner.rglob("*") if path.is_file())
    assert found == sorted([*keys, "secret: AccessDenied\n"]) and (inner / "empty").is_dir()


def test_an_account_gets_few_zip_files_at_a_time_and_leaves_room_for_others(store, bucket, tenant, owner):
    tenant.s3.put_object(Bucket=tenant.bucket, Key="large", Body=bytes(32 << 20))
    url = owner.link("folder", bucket=tenant.bucket, prefix="")
    unread = [owner.send("GET", url, preload_content=False) for _ in range(4)]
    assert [answer.status for answer in unread] == [200] * 3 + [429]
    Visitor(store.console_url).sign_in(store).link("folder", bucket=bucket, prefix="")
    for answer in unread:
        answer.close()
    wait_until(lambda: owner.send("GET", url).status == 200, "the places are free again")


@pytest.mark.heavy
def test_a_zip_file_holds_an_object_above_4_gib_and_one_behind_it(own_server, tmp_path):
    own_server.disk_count = 1
    tenant = Tenant(own_server.start())
    tenant.s3.put_object(Bucket=tenant.bucket, Key="piece", Body=bytes(256 << 20))
    at = {"Bucket": tenant.bucket, "Key": "big"}
    at["UploadId"] = tenant.s3.create_multipart_upload(**at)["UploadId"]
    copies = {
        n: tenant.s3.upload_part_copy(**at, PartNumber=n, CopySource=f"{tenant.bucket}/piece") for n in range(1, 18)
    }
    parts = [{"PartNumber": n, "ETag": copy["CopyPartResult"]["ETag"]} for n, copy in copies.items()]
    tenant.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
    owner = Visitor(own_server.console_url).sign_in(tenant.account)
    with (path := tmp_path / "all.zip").open("wb") as file:
        url = owner.link("folder", bucket=tenant.bucket, prefix="")
        shutil.copyfileobj(owner.send("GET", url, preload_content=False), file, 1 << 20)
    with zipfile.ZipFile(path) as archive:
        assert archive.getinfo("big").file_size == 17 * (256 << 20) and archive.testzip() is None
    assert run(["unzip", "-p", path, "file"]).stdout == b"text"
