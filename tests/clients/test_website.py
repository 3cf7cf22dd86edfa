"""The website port and `cairn admin domain`. Every request goes to 127.0.0.1, and names its site only in `Host`."""

import json
import os
import ssl
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from urllib.parse import urlsplit

import pytest

from harness import manual
from harness.accounts import Refused, admin_cli, new_account, new_bucket_name
from harness.browser import open_page
from harness.deployment import DOMAIN, Server, configure
from harness.errors import refused
from harness.kept_data import FOLDER, restore
from harness.processes import free_port
from harness.raw_http import connect, read_response, send
from harness.signing import plain
from harness.telemetry import usage_counts
from harness.tls import ELLIPTIC, issue, new_certificate
from harness.upgrades import finish_upgrade
from harness.waiting import wait_until
from harness.websites import INDEX, Site, with_website_port

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")

ERROR = {"ErrorDocument": {"Key": "error.html"}}
RULES = [
    {"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": ""}},
    {
        "Condition": {"KeyPrefixEquals": "app/", "HttpErrorCodeReturnedEquals": "403"},
        "Redirect": {"ReplaceKeyPrefixWith": "#!/", "HttpRedirectCode": "302"},
    },
    {
        "Condition": {"KeyPrefixEquals": "o"},
        "Redirect": {"Protocol": "https", "HostName": "other.test", "ReplaceKeyWith": "ä", "HttpRedirectCode": "307"},
    },
]


@pytest.fixture(scope="module")
def server(work_directory):
    own = Server(work_directory / new_bucket_name("websites"))
    own.disk_count = 1
    try:
        yield with_website_port(own, "--access-log", own.directory / "access")
    finally:
        own.close()


@pytest.fixture
def site(server):
    return Site(server)


def test_a_website_configuration_is_given_back_and_deleted(site):
    largest = [{"Condition": {"KeyPrefixEquals": "p" * 1000}, "Redirect": {"ReplaceKeyWith": "k" * 1000}}] * 50
    to_other = {"RedirectAllRequestsTo": {"HostName": "other.test", "Protocol": "https"}}
    for elements in ({**INDEX, **ERROR, "RoutingRules": RULES}, {**INDEX, "RoutingRules": largest}, to_other):
        site.configure(**elements)
        found = site.s3.get_bucket_website(**site.at)
        del found["ResponseMetadata"]
        assert found == elements
    assert site.sees("/a%20b/?c=d") == (301, "https://other.test/a%20b/?c=d")
    for _ in range(2):
        site.s3.delete_bucket_website(**site.at)
    with refused(404, "NoSuchWebsiteConfiguration"):
        site.s3.get_bucket_website(**site.at)
    assert site.sees("/") == (404, "NoSuchWebsiteConfiguration")


def test_rules_objects_indexes_and_the_error_document_are_tried_in_order(site):
    site.configure(**INDEX, **ERROR, RoutingRules=RULES)
    for key in ("index.html", "error.html", "é d/", "é d/index.html", "old/a", "app/a", "both", "both/index.html"):
        site.put(key)
    site.put("moved", WebsiteRedirectLocation="/both")
    wanted = {
        "/": (200, "index.html"),
        "/?acl&versionId=1&%zz": (200, "index.html"),
        "/%C3%A9%20d/": (200, "é d/index.html"),
        "/%C3%A9%20d?q": (302, "/%C3%A9%20d/?q"),
        "/both": (200, "both"),
        "/moved": (301, "/both"),
        "/old/a": (301, f"http://{site.host}/a"),
        "/other": (307, "https://other.test/%C3%A4"),
        "/app/a": (200, "app/a"),
        "/app/b": (302, f"http://{site.host}/#!/b"),
        "/minio/health/live": (403, "error.html"),
        "/" + "k" * 1024: (403, "error.html"),
        "/%zz": (400, "InvalidURI"),
    }
    assert {path: site.sees(path) for path in wanted} == wanted
    assert all(site.ask(path, method="HEAD").status == status for path, (status, _) in wanted.items())
    site.s3.put_bucket_acl(**site.at, ACL="public-read-write")
    assert site.sees("/app/b", ("Range", "bytes=0-1"), ("If-None-Match", "*")) == (404, "error.html")
    for method in ("PUT", "POST", "DELETE", "OPTIONS"):
        assert site.sees("/both", method=method) == (405, "MethodNotAllowed")
    assert site.sees("/both") == (200, "both")


def test_a_site_has_head_ranges_conditions_and_cors(site, seeded_random):
    body, origin = seeded_random.randbytes(300_000), ("Origin", "http://page.test")
    etag = site.put("index.html", body, ServerSideEncryption="AES256", CacheControl="max-age=5")["ETag"]
    head = site.ask("/", method="HEAD")
    assert [head.header(name) for name in ("content-length", "etag", "cache-control")] == ["300000", etag, "max-age=5"]
    assert site.ask("/", ("Range", "bytes=5-9"), ("If-Range", '"other"')).body == body
    part = site.ask("/", ("Range", "bytes=5-9"))
    assert (part.status, part.body) == (206, body[5:10])
    assert site.sees("/", ("If-None-Match", etag)) == (304, "")
    assert site.sees("/", ("If-Match", '"other"')) == (412, "PreconditionFailed")
    assert site.sees("/", ("Range", "bytes=300000-")) == (416, "InvalidRange")
    rule = {"AllowedOrigins": [origin[1]], "AllowedMethods": ["GET"]}
    site.s3.put_bucket_cors(**site.at, CORSConfiguration={"CORSRules": [rule]})
    preflight = site.ask("/", origin, ("Access-Control-Request-Method", "GET"), method="OPTIONS")
    for answer in (preflight, site.ask("/", origin), site.ask("/missing", origin)):
        assert answer.header("access-control-allow-origin") == origin[1], answer


def test_an_error_page_escapes_the_key(site):
    site.s3.put_bucket_acl(**site.at, ACL="public-read")
    answer = site.ask("/%3Cb%3E&")
    assert (answer.status, answer.header("content-type")) == (404, "text/html; charset=utf-8")
    for item in ("Code: NoSuchKey", "Key: &lt;b&gt;&amp;", f"RequestId: {answer.header('x-amz-request-id')}"):
        assert f"<li>{item}</li>".encode() in answer.body
    assert b"<b>" not in answer.body


def test_a_site_shows_no_more_than_s3(server, site):
    site.configure(**INDEX, **ERROR)
    for key in ("index.html", "error.html", "dir/index.html"):
        site.put(key, ACL="private")
    site.put("moved", ACL="private", WebsiteRedirectLocation="/secret")
    for path in ("/", "/dir", "/dir/", "/moved", "/missing"):
        assert site.sees(path) == (403, "AccessDenied"), path
    assert send(site.address, server.signer().sign(plain("GET", "/index.html", site.host))).status == 403

    site.put("open")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{site.name}/*"}
    deny["Condition"] = {"StringEquals": {"aws:Referer": "other"}}
    site.s3.put_bucket_policy(**site.at, Policy=json.dumps({"Statement": deny}))
    assert site.sees("/open") == (200, "open")
    assert site.sees("/open?%zz", ("Referer", "other")) == (403, "AccessDenied")
    site.s3.put_public_access_block(**site.at, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    assert site.sees("/open") == (403, "AccessDenied")


def test_visits_are_logged_and_count_as_usage_of_the_owner(server):
    owner = new_account(server)
    site = Site(server, owner.client(server))
    assert site.ask("/refused").status == 403
    assert site.sees(f"/{site.name}/key", host="127.0.0.1") == (404, "NoSuchBucket")
    site.configure(**INDEX, **ERROR)
    site.put("error.html")
    site.ask("/missing")
    site.ask("/error.html", method="HEAD")

    def visits():
        lines = map(json.loads, (server.directory / "access").read_text().split("\n")[:-1])
        own = [line for line in lines if line["bucket"] == site.name and "Bucket" not in line["operation"]]
        return {(line["operation"], line["key"], line["error_code"]) for line in own}

    wait_until(
        lambda: len(visits()) >= 4 and usage_counts(server, owner.account_id, site.name)["reads"] >= 2, "all is noted"
    )
    assert visits() == {
        ("WebsiteGetObject", "refused", "AccessDenied"),
        ("PutObject", "error.html", None),
        ("WebsiteGetObject", "missing", "AccessDenied"),
        ("WebsiteHeadObject", "error.html", None),
    }
    used = usage_counts(server, owner.account_id, site.name)
    assert (used["reads"], used["sent_bytes"]) == (2, len("error.html"))


def test_an_added_domain_wins_over_a_bucket_of_that_name_and_works_on_the_s3_port(server, site):
    admin, host = admin_cli(server), "www.shop.test"
    Site(server, name=host).put("index.html", "by name")
    site.put("index.html", "added")
    assert site.sees("/", host="WWW.Shop.test.:80") == (200, "by name")
    for spelling in ("WWW.shop.test.", host, DOMAIN, f"{host}.{DOMAIN}"):
        admin.text("domain", "add", spelling, "--bucket", site.name)
    assert site.sees("/", host=host) == (200, "added")
    assert send(server.address, server.signer().sign(plain("PUT", "/a/b", host, body=b"1"))).status == 200
    assert site.s3.get_object(**site.at, Key="a/b")["Body"].read() == b"1"
    assert send(server.address, plain("GET", "/a/b", host)).error_code() == "AccessDenied"
    assert send(server.address, plain("GET", f"/{host}/index.html", DOMAIN)).body == b"by name"
    assert send(server.address, plain("GET", "/index.html", f"{host}.{DOMAIN}")).body == b"by name"
    admin.text("domain", "remove", host)
    assert site.sees("/", host=host) == (200, "by name")
    assert send(server.address, plain("GET", "/index.html", host)).error_code() == "NoSuchBucket"


def test_a_domain_does_not_follow_the_name_of_its_bucket_to_another_account(server, site):
    admin, host = admin_cli(server), "kept.test"
    admin.text("domain", "add", host, "--bucket", site.name)

    def state():
        return next(one["state"] for one in admin.call("domain", "list")["domains"] if one["host"] == host)

    site.s3.delete_bucket(**site.at)
    assert state() == "bucket-deleted"
    Site(server, name=site.name).configure(RedirectAllRequestsTo={"HostName": "again.test"})
    assert (state(), site.sees("/", host=host)) == ("active", (301, "http://again.test/"))
    site.s3.delete_bucket(**site.at)
    Site(server, new_account(server).client(server), site.name).put("index.html")
    assert (state(), site.sees("/", host=host)) == ("other-owner", (404, "NoSuchBucket"))
    assert send(server.address, plain("GET", "/index.html", host)).error_code() == "NoSuchBucket"
    assert "--replace" in server.admin.refusal("domain", "add", host, "--bucket", site.name)
    admin.text("domain", "add", host, "--bucket", site.name, "--replace")
    assert site.sees("/", host=host) == (200, "index.html")


def test_a_domain_reaches_a_bucket_in_a_namespace(server, site):
    admin = admin_cli(server)
    own = Site(server, admin.account("team", "--namespace", "team").client(server), site.name)
    own.put("index.html")
    admin.text("domain", "add", "team.test", "--bucket", f"team:{site.name}")
    assert (site.sees("/", host="team.test"), site.sees("/")) == ((200, "index.html"), (403, "AccessDenied"))
    # These URLs have signatures of version 2, which cover neither the host nor the namespace.
    for signer, status in ((own, 200), (site, 403)):
        query = urlsplit(signer.s3.generate_presigned_url("get_object", {**site.at, "Key": "index.html"})).query
        assert send(server.address, plain("GET", f"/index.html?{query}", "team.test")).status == status


def test_bad_domains_are_refused_and_concurrent_ones_are_all_kept(server, site):
    for host in ("localhost", "127.0.0.1", "*.a.test", "a.test:80", "a..test"):
        assert "a host name" in server.admin.refusal("domain", "add", host, "--bucket", site.name)
    assert "no bucket 'absent'" in server.admin.refusal("domain", "add", "a.test", "--bucket", "absent")
    assert "no domain 'a.test'" in server.admin.refusal("domain", "remove", "a.test")
    with pytest.raises(Refused, match="administrator"):
        admin_cli(server, new_account(server)).text("domain", "add", "a.test", "--bucket", site.name)
    hosts = [f"{number}.test" for number in range(6)]
    with ThreadPoolExecutor(len(hosts)) as pool:
        list(pool.map(lambda host: server.admin.command("domain", "add", host, "--bucket", site.name), hosts))
    assert [
        one["host"] for one in server.admin.show("domain", "list")["domains"] if one["bucket"] == site.name
    ] == hosts


@pytest.mark.slow
def test_the_manual_makes_a_site_with_its_own_domain_which_survives_a_restart_with_tls(own_server, tmp_path):
    own_server.disk_count = 1
    server = with_website_port(own_server)
    (tmp_path / "public").mkdir()
    for name in ("index", "404"):
        (tmp_path / "public" / f"{name}.html").write_text(f"the {name} page")
    environment = manual.shell_of(server)
    heading, names = "A site with its own domain", {"9003": server.website[1], "example.org": "test"}
    manual.run(heading, "aws s3", names, environment, cwd=tmp_path)
    assert "the index page" in manual.run(heading, "curl", names, environment)

    new_certificate(tmp_path, "ca", ELLIPTIC, "-addext", "keyUsage=keyCertSign")
    issue(tmp_path, "site", "DNS:www.test")
    assert server.stop() == 0
    server.extra += ["--tls-certificate", tmp_path / "site.crt", "--tls-key", tmp_path / "site.key"]
    context = ssl.create_default_context(cafile=tmp_path / "ca.crt")
    with context.wrap_socket(connect(server.start().website), server_hostname="www.test") as connection:
        connection.sendall(plain("GET", "/missing", "www.test").to_bytes())
        answer = read_response(connection, "GET")
    assert (answer.status, answer.body) == (403, b"the 404 page")


def test_a_change_through_one_gateway_applies_to_the_next_visit_at_another(own_cluster):
    second = own_cluster.start().processes("gateway")[1]
    own_cluster.website = ("127.0.0.1", free_port())
    configure(second, "website-listen", f'"127.0.0.1:{own_cluster.website[1]}"')
    own_cluster.restart(second["name"])
    site = Site(own_cluster)
    site.put("index.html")
    admin_cli(own_cluster).text("domain", "add", site.host, "--bucket", site.name)
    wait_until(lambda: site.sees("/") == (200, "index.html"), "the second gateway knows the domain")
    for host in ("a.test", "b.test"):
        site.configure(RedirectAllRequestsTo={"HostName": host})
        assert site.sees("/") == (301, f"http://{host}/")
    site.s3.delete_bucket_website(**site.at)
    assert site.sees("/") == (404, "NoSuchWebsiteConfiguration")
    site.configure(**INDEX)
    assert site.sees("/") == (200, "index.html")

    site.s3.delete_object(**site.at, Key="index.html")
    site.s3.delete_bucket(**site.at)
    Site(own_cluster, new_account(own_cluster).client(own_cluster), site.name).put("index.html")
    assert send(own_cluster.address_of(1), plain("GET", "/index.html", site.host)).error_code() == "NoSuchBucket"
    assert site.sees("/") == (404, "NoSuchBucket")


@pytest.mark.faults
def test_websites_domains_and_the_condition_of_abort_wait_for_the_end_of_an_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    s3, at = with_website_port(own_server).s3(), {"Bucket": "waiting"}
    s3.create_bucket(**at)
    upload = {"Key": "k", "UploadId": s3.create_multipart_upload(**at, Key="k")["UploadId"]}
    for call, arguments in (
        (s3.put_bucket_website, {"WebsiteConfiguration": INDEX}),
        (s3.put_bucket_accelerate_configuration, {"AccelerateConfiguration": {"Status": "Enabled"}}),
        (s3.put_bucket_metrics_configuration, {"Id": "a", "MetricsConfiguration": {"Id": "a"}}),
        (s3.abort_multipart_upload, {**upload, "IfMatchInitiatedTime": datetime.now(UTC)}),
    ):
        with refused(501, "NotImplemented") as caught:
            call(**at, **arguments)
        caught.match("finish-upgrade-after=0s")
    assert "finished upgrade" in own_server.admin.refusal("domain", "add", "a.test", "--bucket", "waiting")
    finish_upgrade(own_server)
    site = Site(own_server)
    site.put("index.html")
    own_server.admin.command("domain", "add", "a.test", "--bucket", site.name)
    assert site.sees("/", host="a.test") == (200, "index.html")


@pytest.mark.client("chromium")
def test_chromium_opens_a_site_with_routing_rules(site, tmp_path):
    site.configure(**INDEX, RoutingRules=RULES[:2])
    for folder in ("", "guide/"):
        site.put(f"{folder}index.html", '<body><script src="show.js"></script>')
        site.put(
            f"{folder}show.js", f'document.body.textContent = "/{folder} at " + location', ContentType="text/javascript"
        )
    url = f"http://{site.host}:{site.address[1]}"
    assert f"<body>/guide/ at {url}/guide/?a=1<" in open_page(f"{url}/old/guide?a=1", tmp_path)
    assert f"<body>/ at {url}/#!/cart<" in open_page(f"{url}/app/cart", tmp_path)


def test_the_redirect_of_an_object_with_a_customer_key_stays_hidden(site):
    site.put("locked", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32, WebsiteRedirectLocation="/hidden")
    assert site.sees("/locked") == (400, "InvalidRequest")


def test_the_json_log_masks_a_query_that_became_part_of_the_key(server, site):
    site.ask("/encoded%3FX-Amz-Signature%3Dabc")
    log = server.directory / "access"
    wait_until(lambda: '"encoded?X-Amz-Signature=XXXX"' in log.read_text(), "the masked key is logged")
