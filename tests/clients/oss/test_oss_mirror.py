"""Mirror rules: a bucket reads its missing keys from a web server, and keeps them."""

import base64
import hashlib
import io
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Event

import alibabacloud_oss_v2 as v2
import oss2
import pytest
from oss2.models import BucketReferer, BucketWebsite, Condition, Redirect, ReplicationRule, RoutingRule
from PIL import Image
from requests.exceptions import ChunkedEncodingError

from harness.accounts import admin_cli, new_bucket_name
from harness.bucket_logs import flush, lines_in, logged_in_new_target
from harness.errors import refused
from harness.failover import prepare
from harness.identity import Tenant, allow, deny
from harness.lifecycle import set_rules, set_versioning, walk
from harness.oss_clients import SIGNATURES, crc64, oss_bucket, oss_refused
from harness.oss_sites import OssSite, SiteServer, WebOrigin, rule
from harness.tiers import counter, wait_until_disks_are_empty
from harness.waiting import wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")

OLD = {"Last-Modified": "Mon, 01 Jan 2018 00:00:00 GMT"}


@pytest.fixture(scope="module")
def server(work_directory):
    with closing(SiteServer(work_directory / new_bucket_name("sites"))) as own:
        yield own.start()


@pytest.fixture
def site(server):
    return OssSite(server)


@pytest.fixture
def origin():
    with WebOrigin() as web:
        yield web


def mirror(bucket, url, index="", **options):
    rules = [RoutingRule(1, Condition("", 404), Redirect("Mirror", mirror_url=url, **options))]
    bucket.put_bucket_website(BucketWebsite(index, "", rules))


def keys(site):
    return [entry["Key"] for entry in site.s3.list_objects_v2(**site.at).get("Contents", [])]


def read(site, key, **options):
    return site.oss.get_object(key, **options).read()


def test_the_origin_is_asked_once_and_without_the_range(site, origin):
    large = os.urandom(5 << 20)
    origin.put("a%20b", "s3", "visit")
    origin.put("large", body=large)
    mirror(site.oss, origin.url)
    for _ in range(2):
        answer = site.oss.get_object("a b")
        assert (answer.read(), answer.server_crc) == (b"from origin", crc64(b"from origin"))
        assert read(site, "large", byte_range=(5, 9)) == large[5:10]
        assert site.s3.get_object(**site.at, Key="s3")["Body"].read() == b"from origin"
        assert site.sees("/visit?q=1") == (200, "from origin")
    assert origin.lines() == ["GET /a%20b", "GET /large", "GET /s3", "GET /visit"]
    assert not any("range" in headers for _, headers in origin.requests)
    assert keys(site) == ["a b", "large", "s3", "visit"]


def test_the_hyphen_in_a_web_servers_etag_makes_no_multipart_object(site, origin):
    origin.files["/a"] = (200, {"ETag": '"5a-11"'}, b"bytes")
    mirror(site.oss, origin.url)
    assert (read(site, "a"), site.oss.head_object("a").object_type) == (b"bytes", "Normal")


def test_a_resumable_download_asks_the_origin_once(site, origin, tmp_path):
    origin.put("a", body=(body := os.urandom(300_000)))
    mirror(site.oss, origin.url)
    store = oss2.ResumableDownloadStore(root=str(tmp_path))
    oss2.resumable_download(site.oss, "a", str(tmp_path / "a"), multiget_threshold=1, part_size=102_400, store=store)
    assert ((tmp_path / "a").read_bytes(), origin.lines()) == (body, ["GET /a"])


def test_a_copy_has_the_time_of_the_origin_but_ages_from_its_fetch(server, site, origin):
    origin.files["/a"] = (200, OLD, b"old")
    mirror(site.oss, origin.url)
    set_rules(site.s3, site.name, {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 30}})
    began = int(time.time())
    # This reader fails if HEAD and GET disagree on the time.
    with site.v2.open_file(site.name, "a") as file:
        assert file.read() == b"old"
    shown = site.oss.head_object("a").headers
    assert shown["Last-Modified"] == OLD["Last-Modified"]
    assert oss2.http_to_unixtime(shown["x-oss-expiration"].split('"')[1]) >= began + 30 * 86_400
    walk(server)
    assert (keys(site), origin.lines()) == (["a"], ["GET /a"])


@pytest.mark.parametrize("action", ["ALL", "PUT"])
@pytest.mark.parametrize("set_by, repeats", [("owner", 1), ("owner", 22 << 20), ("operator", 1)])
def test_a_key_that_is_fetched_again_is_replicated_again(server, site, origin, action, set_by, repeats):
    replica = OssSite(server)
    for each in (site, replica):
        set_versioning(each.s3, each.name)
    if set_by == "owner":
        mirror(site.oss, origin.url)
    else:
        admin_cli(server).call("origin", "set", site.name, origin.url)
    site.oss.put_bucket_replication(ReplicationRule("r", replica.name, f"oss-{site.oss.region}", action_list=[action]))
    for body in (b"one" * repeats, b"two" * repeats):
        origin.files["/a"] = (200, OLD, body)
        assert read(site, "a") == body
        wait_until(lambda body=body: keys(replica) and read(replica, "a") == body, "the copy is replicated")
        site.oss.delete_object("a", params={"versionId": "null"})
        if action == "ALL":
            wait_until(lambda: not keys(replica), "the delete is replicated")


@pytest.mark.parametrize("set_by, headers", [("owner", OLD), ("operator", {})])
def test_a_large_copy_that_cannot_resume_leaves_no_pieces(work_directory, origin, set_by, headers):
    with closing(SiteServer(work_directory / new_bucket_name("sites"))) as server:
        site = OssSite(server.start())
        if set_by == "owner":
            mirror(site.oss, origin.url)
        else:
            admin_cli(server).call("origin", "set", site.name, origin.url)
        # The body breaks off after two pieces of 16 MiB.
        origin.files["/a"] = (200, {**headers, "Content-Length": 65 << 20}, bytes(40 << 20))
        with pytest.raises((oss2.exceptions.OssError, ChunkedEncodingError)):
            read(site, "a")
        wait_until(lambda: is_collected(server, 32 << 20), "the pieces are collected")
        wait_until_disks_are_empty(server)


def is_collected(server, size):
    server.admin.command("collect")
    return counter(server, "cairn_collect_run_bytes_total") >= size


def test_a_mirror_rule_needs_the_right_to_put_every_key(server, origin):
    tenant = Tenant(server)

    def bucket_with(*statements):
        user = tenant.account.user()
        tenant.account.policy({"Version": "2012-10-17", "Statement": [allow("s3:*BucketWebsite"), *statements]}, user)
        return oss_bucket(server, tenant.bucket, user)

    for limited in (bucket_with(), bucket_with(allow("s3:PutObject"), deny("s3:PutObject", tenant.objects + ".js"))):
        limited.put_bucket_website(BucketWebsite("index.html", ""))
        with oss_refused(403, "AccessDenied"):
            mirror(limited, origin.url)
        assert limited.get_bucket_website().rules == []
    mirror(bucket_with(allow("s3:PutObject", tenant.objects)), origin.url)
    assert len(limited.get_bucket_website().rules) == 1


def test_pass_all_withholds_session_tokens(server, origin):
    tenant = Tenant(server)
    origin.put("a")
    all_headers = oss2.models.RedirectMirrorHeaders(pass_all=True)
    mirror(oss_bucket(server, tenant.bucket, tenant.account), origin.url, mirror_headers=all_headers)
    session = tenant.sts.get_session_token()["Credentials"]
    reader = oss2.Bucket(oss2.Auth(session["AccessKeyId"], session["SecretAccessKey"]), server.endpoint, tenant.bucket)
    sent = dict.fromkeys(["security-token", "x-acs-security-token"], session["SessionToken"])
    assert reader.get_object("a", headers=sent).read() == b"from origin"
    assert session["SessionToken"] not in origin.requests[0][1].values()


def test_a_move_from_an_s3_bucket_loses_nothing_and_keeps_new_writes(server, site):
    old = OssSite(server)
    old.put("copied", "mirrored", "rewritten")
    site.put("copied")
    mirror(site.oss, f"{server.endpoint}/{old.name}/")
    # Two buckets that name each other must not loop.
    mirror(old.oss, f"{server.endpoint}/{site.name}/")
    site.oss.put_object("rewritten", b"new")
    with oss_refused(404, "NoSuchKey"):
        read(site, "nowhere")
    wanted = {"copied": b"copied", "mirrored": b"mirrored", "rewritten": b"new"}
    assert {key: read(site, key) for key in wanted} == wanted
    old.oss.delete_object("mirrored")
    assert {key: read(site, key) for key in keys(site)} == wanted


@pytest.mark.parametrize("versioning", ["Enabled", None])
def test_first_readers_share_one_copy_and_a_write_in_the_meantime_wins(site, origin, versioning):
    if versioning:
        site.s3.put_bucket_versioning(**site.at, VersioningConfiguration={"Status": versioning})
    origin.put("raced", "shared")
    mirror(site.oss, origin.url)
    released = Event()
    origin.before_body = lambda _: released.wait(30)
    with ThreadPoolExecutor(9) as pool:
        bodies = pool.map(lambda key: read(site, key), ["shared"] * 8 + ["raced"])
        wait_until(lambda: "GET /raced" in origin.lines(), "the copy has begun")
        site.oss.put_object("raced", b"new")
        released.set()
        assert list(bodies) == [b"from origin"] * 8 + [b"new"]
    assert (sorted(origin.lines()), read(site, "raced")) == (["GET /raced", "GET /shared"], b"new")
    assert len(site.s3.list_object_versions(**site.at, Prefix="shared")["Versions"]) == 1


def test_a_reader_is_served_from_the_origin_while_a_slow_copy_goes_on(site, origin):
    origin.files["/a"] = (200, OLD, b"from origin")
    mirror(site.oss, origin.url)
    released = Event()
    origin.before_body = lambda headers: "range" in headers or released.wait(30)
    first = site.oss.get_object("a", byte_range=(0, 3))
    assert (first.read(), keys(site)) == (b"from", [])
    released.set()
    wait_until(lambda: keys(site) == ["a"], "the copy is stored")
    # A resumable download sends both conditions with each part.
    same = {"If-Unmodified-Since": first.headers["Last-Modified"], "If-Match": first.headers["ETag"]}
    assert read(site, "a", headers=same) == b"from origin"


def test_a_visitor_gets_the_thumbnail_of_a_mirrored_picture(site, origin):
    Image.new("RGB", (40, 20)).save(picture := io.BytesIO(), "PNG")
    origin.put("a.png", body=picture.getvalue())
    mirror(site.oss, origin.url, mirror_pass_query_string=True)
    for ask in (site.ask, site.ask_website_port):
        assert Image.open(io.BytesIO(ask("/a.png?x-oss-process=image/resize,w_10").body)).size == (10, 5)
    assert (read(site, "a.png"), origin.lines()[-1]) == (picture.getvalue(), "GET /a.png")


@pytest.mark.slow
def test_an_origin_may_take_long_for_its_first_byte_and_is_asked_once(site, origin):
    Image.new("RGB", (40, 20)).save(picture := io.BytesIO(), "PNG")
    origin.put("a.png", body=picture.getvalue())
    origin.before_head = lambda: time.sleep(12)
    mirror(site.oss, origin.url)
    assert Image.open(io.BytesIO(read(site, "a.png", process="image/resize,w_10"))).size == (10, 5)
    assert (keys(site), origin.lines()) == (["a.png"], ["GET /a.png"])


@pytest.mark.slow
def test_a_silent_origin_gives_424(site, origin):
    released = Event()
    origin.before_head = lambda: released.wait(60)
    mirror(site.oss, origin.url)
    with oss_refused(424, "MirrorFailed"):
        read(site, "a")
    released.set()
    assert origin.lines() == ["GET /a"]


def test_a_failing_origin_gives_424_and_nothing_is_stored(site, origin):
    md5 = {"Content-MD5": base64.b64encode(hashlib.md5(b"good").digest()).decode()}
    origin.files = {
        "/denied": (403, {}, b""),
        "/broken": (500, {}, b""),
        "/cut": (200, {"Content-Length": 9}, b"cut"),
        "/damaged": (200, md5, b"bad"),
        "/circle": (302, {"Location": "circle"}, b""),
    }
    mirror(site.oss, origin.url, mirror_check_md5=True)
    for path in origin.files:
        with oss_refused(424, "MirrorFailed"):
            read(site, path[1:])
    assert (keys(site), origin.lines().count("GET /circle")) == ([], 11)
    origin.files["/good"] = (200, md5, b"good")
    assert read(site, "good") == b"good"
    mirror(site.oss, origin.url)
    assert read(site, "damaged") == b"bad"


def test_the_origin_and_each_redirect_obey_outbound_allow(server, site, origin):
    with WebOrigin() as allowed, WebOrigin("127.0.0.2") as forbidden:
        allowed.put("a")
        forbidden.put("b")
        origin.files = {
            "/a": (302, {"Location": allowed.url + "a"}, b""),
            "/b": (302, {"Location": forbidden.url + "b"}, b""),
        }
        mirror(site.oss, origin.url, mirror_follow_redirect=False)
        assert site.sees("/a") == (302, allowed.url + "a")
        mirror(site.oss, origin.url, mirror_headers=oss2.models.RedirectMirrorHeaders(pass_all=True))
        assert site.sees("/a", ("Cookie", "secret")) == (200, "from origin")
        assert [web.requests[-1][1]["cookie"] for web in (origin, allowed)] == ["secret", None]
        assert site.sees("/b") == (424, "MirrorFailed")
        mirror(site.oss, forbidden.url)
        assert [site.ask("/b", method=method).status for method in ("GET", "HEAD")] == [424, 424]
        assert "outbound-allow" in admin_cli(server).call("origin", "show", site.name)["problem"]
        assert (forbidden.requests, keys(site)) == ([], ["a"])


def test_a_rule_chooses_keys_query_and_headers_and_passes_no_signature(server, site, origin):
    origin.put("dir/1", "dir/2", "dir/3", "b/1")
    all_but = v2.MirrorHeaders(pass_all=True, removes=["X-B"], sets=[v2.MirrorHeadersSet(key="User-Agent", value="u")])
    first, second = ({"key_prefix_equals": prefix, "http_error_code_returned_equals": 404} for prefix in ("a/", "b/"))
    site.configure(
        rule(
            1,
            "Mirror",
            first,
            mirror_url=origin.url + "dir/",
            enable_replace_prefix=True,
            mirror_pass_query_string=True,
            mirror_headers=all_but,
        ),
        rule(2, "Mirror", second, mirror_url=origin.url, mirror_headers=v2.MirrorHeaders(passs=["X-B"])),
    )
    sent = {"X-A": "a", "X-B": "b", "If-None-Match": '"x"'}
    read(site, "a/1", headers=sent, params={"q": "1"})
    read(site, "b/1", headers=sent, params={"q": "1"})
    for key, signature in zip(("a/2", "a/3"), SIGNATURES, strict=True):
        site.oss.get_object_with_url(oss_bucket(server, site.name, signature=signature).sign_url("GET", key, 60)).read()
    assert site.sees("/c/1") == site.sees("/a/..%2Fb/1") == (404, "NoSuchKey")
    assert origin.lines() == ["GET /dir/1?q=1", "GET /b/1", "GET /dir/2", "GET /dir/3"]
    names = ("x-a", "x-b", "user-agent", "authorization", "x-oss-date", "if-none-match")
    arrived = [{name: headers[name] for name in names if name in headers} for _, headers in origin.requests[:2]]
    assert arrived == [{"x-a": "a", "user-agent": "u"}, {"x-b": "b", "user-agent": "cairn"}]


def test_a_rule_may_set_a_header_with_letters_beyond_ascii(site, origin):
    origin.put("a")
    headers = oss2.models.RedirectMirrorHeaders(set_list=[oss2.models.MirrorHeadersSet("X-A", "été")])
    mirror(site.oss, origin.url, mirror_headers=headers)
    read(site, "a")
    assert origin.requests[0][1]["x-a"].encode("latin-1").decode() == "été"


def test_rights_encryption_and_quota_hold_for_copies(server, site, origin):
    origin.put("a")
    mirror(site.oss, origin.url)
    site.oss.put_bucket_acl("private")
    assert (site.sees("/a"), origin.requests) == ((403, "AccessDenied"), [])
    admin_cli(server).call("quota", "set", "--bucket", site.name, "--objects", "0")
    assert (read(site, "a"), keys(site)) == (b"from origin", [])
    admin_cli(server).call("quota", "unset", "--bucket", site.name)
    default = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    site.s3.put_bucket_encryption(**site.at, ServerSideEncryptionConfiguration=default)
    assert (site.s3.get_object(**site.at, Key="a")["ServerSideEncryption"], keys(site)) == ("AES256", ["a"])


def test_the_operator_sees_and_unsets_the_origin_of_a_mirror_rule(server, site, origin):
    admin = admin_cli(server)
    mirror(site.oss, origin.url, "index.html", mirror_check_md5=True)
    shown = site.oss.get_bucket_website().rules[0].redirect
    assert (shown.mirror_url, shown.mirror_check_md5, shown.mirror_follow_redirect) == (origin.url, True, None)
    assert admin.call("origin", "show", site.name) == {"bucket": site.name, "url": origin.url, "problem": None}
    assert b"mirror rules" in admin.run("origin", "set", site.name, origin.url).stderr
    admin.call("origin", "unset", site.name)
    rest = site.oss.get_bucket_website()
    assert (rest.index_file, rest.rules) == ("index.html", [])
    admin.call("origin", "set", site.name, origin.url)
    with oss_refused(409, "InvalidBucketState"):
        mirror(site.oss, origin.url)


def test_a_standby_region_gets_referer_and_mirror_rules_and_stores_no_copy(own_regions, origin):
    own_regions.west.stop()
    own_regions.west.extra += ["--outbound-allow", "127.0.0.1"]
    own_regions.west.start()
    shop = prepare(own_regions)
    east, west = (oss_bucket(store, "photos", shop) for store in (own_regions.east, own_regions.west))
    origin.put("a")
    east.put_bucket_referer(BucketReferer(False, ["http://a.test/"]))
    mirror(east, origin.url)
    wait_until(lambda: west.object_exists("a"), "the rules have arrived")
    assert west.get_bucket_referer().referers == ["http://a.test/"]
    assert west.get_object("a").read() == b"from origin"
    assert "Contents" not in shop.client(own_regions.west).list_objects_v2(Bucket="photos")


def test_a_late_replica_outranks_the_copy_of_a_mirror(server, site, origin):
    source = OssSite(server)
    for each in (source, site):
        set_versioning(each.s3, each.name)
    mirror(site.oss, origin.url)
    origin.files["/a"] = (200, OLD, b"stale")
    version = source.oss.put_object("a", b"new").versionid
    assert read(site, "a") == b"stale"
    source.oss.put_bucket_replication(ReplicationRule("r", site.name, f"oss-{site.oss.region}"))
    wait_until(
        lambda: version in [one.versionid for one in site.oss.list_object_versions().versions], "the replica arrives"
    )
    assert read(site, "a") == b"new"


def test_an_audit_through_s3_sees_the_origin_and_its_copies(server, site, origin):
    origin.put("page")
    mirror(site.oss, origin.url)
    target = logged_in_new_target(server, site.name)
    read(site, "page")
    flush(server, site.name)
    lines = [(line.operation, line.key) for line in lines_in(site.s3, target)]
    assert lines == [("INDIRECT.PUT.OBJECT", "page"), ("REST.GET.OBJECT", "page")]
    with refused(409, "NotExpressible") as caught:
        site.s3.get_bucket_website(**site.at)
    assert origin.url in str(caught.value)
