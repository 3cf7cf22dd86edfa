"""Referer rules, for the requests of both dialects and for websites."""

import os
from contextlib import closing

import alibabacloud_oss_v2 as v2
import pytest
import requests
from oss2.models import BucketReferer, BucketWebsite

from harness.accounts import new_account, new_bucket_name
from harness.deployment import DOMAIN
from harness.kept_data import FOLDER, restore
from harness.oss_clients import SIGNATURES, oss_bucket, oss_refused
from harness.oss_sites import OssSite, SiteServer

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")


@pytest.fixture(scope="module")
def server(work_directory):
    with closing(SiteServer(work_directory / new_bucket_name("sites"))) as own:
        yield own.start()


@pytest.fixture
def site(server):
    return OssSite(server)


WHITELIST = ["http://userdomain/", "http://*.userdomain/"]
OWN, IMAGES, THIEF = "http://userdomain/error.html", "http://img.userdomain/error.html", "http://userdomain-steal/"
PASSES, EMPTY, BLACK, NOT_WHITE = None, "0003-00000501", "0003-00000502", "0003-00000503"
CASES = {
    "no lists": (BucketReferer(False, []), {"": PASSES, THIEF: PASSES}),
    "whitelist": (BucketReferer(False, WHITELIST), {"": EMPTY, OWN: PASSES, THIEF: NOT_WHITE, IMAGES: PASSES}),
    "no subdomains": (BucketReferer(False, WHITELIST[:1]), {IMAGES: NOT_WHITE, "http://UserDomain/": PASSES}),
    "empty allowed": (BucketReferer(True, WHITELIST), {"": PASSES, OWN: PASSES, THIEF: NOT_WHITE, IMAGES: PASSES}),
    "path": (BucketReferer(False, [OWN]), {"http://userdomain/index.html": NOT_WHITE, OWN + "x": PASSES}),
    "question mark": (
        BucketReferer(False, ["http://?.b.test"]),
        {"http://a.b.test/x": PASSES, "http://ab.b.test/x": NOT_WHITE},
    ),
    "star": (BucketReferer(False, ["*.b.test"]), {"http://a.b.test/": PASSES, "http://b.test/": NOT_WHITE}),
    "blacklist": (BucketReferer(True, WHITELIST, None, ["http://img.userdomain/"]), {IMAGES: BLACK, "": PASSES}),
    "only a blacklist": (BucketReferer(False, [], None, [THIEF]), {THIEF: BLACK, OWN: PASSES, "": PASSES}),
    "no scheme": (BucketReferer(False, ["b.test"]), {"http://b.test/": NOT_WHITE}),
    "star stays in the host": (
        BucketReferer(False, [*WHITELIST, "*.userdomain"], False),
        dict.fromkeys([THIEF + "a.userdomain/", f"{THIEF}?{IMAGES}", "http://b.test?a.userdomain/"], NOT_WHITE),
    ),
    "query cut": (BucketReferer(False, [OWN + "*id=1"]), {OWN + "?id=1": NOT_WHITE, OWN + "/a/id=1": PASSES}),
    "query kept": (BucketReferer(False, [OWN + "*id=1"], False), {OWN + "?id=1": PASSES, OWN: NOT_WHITE}),
}


def status_of(url, referer=None):
    return requests.get(url, headers={"Referer": referer}, timeout=30).status_code


@pytest.mark.parametrize(("rules", "wanted"), CASES.values(), ids=CASES)
def test_an_anonymous_read_gets_one_decision_in_both_dialects_and_on_the_website(site, rules, wanted):
    site.put("a")
    site.oss.put_bucket_website(BucketWebsite("a", "a"))
    site.oss.put_bucket_referer(rules)
    for referer, cause in wanted.items():
        headers = [("Referer", referer)] if referer else []
        in_oss, in_s3 = site.ask("/a", *headers), site.ask("/a", *headers, host=f"{site.name}.{DOMAIN}")
        assert in_oss.header("x-oss-ec") == cause, referer
        for answer in (in_oss, in_s3, site.ask_website_port("/", *headers)):
            assert answer.status == (403 if cause else 200), referer
            assert (b"You are denied by bucket referer policy." in answer.body) == bool(cause)


@pytest.mark.parametrize("acl", ["private", "public-read", "public-read-write"])
def test_signed_urls_are_checked_and_signed_headers_and_forms_are_not(server, site, acl):
    site.oss.put_bucket_acl(acl)
    site.oss.put_bucket_referer(BucketReferer(False, WHITELIST))
    form = site.s3.generate_presigned_post(**site.at, Key="a")
    assert requests.post(form["url"], form["fields"], files={"file": b"a"}, timeout=30).status_code == 204
    urls = [oss_bucket(server, site.name, signature=name).sign_url("GET", "a", 60) for name in SIGNATURES]
    for url in [*urls, site.s3.generate_presigned_url("get_object", {**site.at, "Key": "a"})]:
        assert [status_of(url, referer) for referer in (None, THIEF, OWN)] == [403, 403, 200]
    with oss_refused(403, "AccessDenied"):
        site.oss.put_object_with_url(site.oss.sign_url("PUT", "a", 60), b"new")
    assert site.oss.get_object("a", headers={"Referer": THIEF}).read() == b"a"
    assert site.s3.get_object(**site.at, Key="a")["Body"].read() == b"a"


def test_truncate_path_hides_the_path_from_the_patterns(site):
    site.put("a")
    patterns = v2.RefererList(referers=[OWN, "http://img.userdomain/"])
    rules = v2.RefererConfiguration(allow_empty_referer=False, truncate_path=True, referer_list=patterns)
    site.v2.put_bucket_referer(v2.PutBucketRefererRequest(bucket=site.name, referer_configuration=rules))
    assert site.v2.get_bucket_referer(v2.GetBucketRefererRequest(bucket=site.name)).referer_configuration.truncate_path
    assert [site.ask("/a", ("Referer", referer)).status for referer in (OWN, IMAGES)] == [403, 200]


def test_referer_rules_read_back_and_only_the_owner_replaces_them(server, site):
    def shown():
        found = site.oss.get_bucket_referer()
        return found.allow_empty_referer, found.referers, found.allow_truncate_query_string, found.black_referers

    assert shown() == (True, [], True, [])
    site.oss.put_bucket_referer(BucketReferer(False, WHITELIST, False, ["http://阿/&"]))
    stranger = oss_bucket(server, site.name, new_account(server))
    with oss_refused(403, "AccessDenied"):
        stranger.put_bucket_referer(BucketReferer(True, []))
    with oss_refused(403, "AccessDenied"):
        stranger.get_bucket_referer()
    assert shown() == (False, WHITELIST, False, ["http://阿/&"])
    site.oss.put_bucket_referer(BucketReferer(True, []))
    assert shown() == (True, [], True, [])


def test_referer_rules_and_websites_wait_for_the_end_of_an_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    own_server.start().s3().create_bucket(Bucket="waiting")
    bucket = oss_bucket(own_server, "waiting")
    with oss_refused(501, "NotImplemented"):
        bucket.put_bucket_referer(BucketReferer(False, WHITELIST))
    with oss_refused(501, "NotImplemented"):
        bucket.put_bucket_website(BucketWebsite("a", "b"))
    assert bucket.get_bucket_referer().referers == []
