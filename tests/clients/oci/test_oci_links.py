"""Pre-authenticated requests: what they open, when they end, and who manages them."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.dialects import dialect_server
from harness.files import pattern
from harness.identity import Tenant, allow
from harness.oci_links import LINKS_MAX, Links
from harness.waiting import wait_until


@pytest.fixture
def links(dialects, tenant):
    return Links(dialects, tenant)


def test_a_link_opens_one_object_until_it_is_revoked(links, tenant):
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file2", Body=b"secret")
    link = links.make("ObjectRead", "file")
    uri = link["accessUri"]
    assert links.use("GET", uri).expect(200).body == b"text"
    links.use("GET", uri, httpResponseContentDisposition="attachment").expect(200)
    for refused in (
        links.use("GET", f"{uri}2"),
        links.use("GET", uri.removesuffix("file")),
        links.use("PUT", uri, b"new"),
        links.use("DELETE", uri),
        links.use("GET", uri.replace("/o/file", "/p")),
        links.use("GET", uri.replace(uri.split("/")[2], "A" * 43)),
        links.use("GET", uri.replace(uri.split("/")[2], link["id"])),
    ):
        refused.expect(404)
    links.use("GET", uri, versionId="null").expect(403)
    links.use("GET", uri, httpResponseContentType="text/html").expect(403)
    links.revoke(link).expect(204)
    links.use("GET", uri).expect(404)


def test_a_link_lists_and_reads_only_its_prefix(links, tenant):
    for key in ("in/a", "in/b/c"):
        tenant.s3.put_object(Bucket=tenant.bucket, Key=key, Body=b"")
    uri = links.make("AnyObjectRead", "in/", bucketListingAction="ListObjects")["accessUri"]
    assert [item["name"] for item in links.use("GET", uri, start="a").expect(200).json()["objects"]] == [
        "in/a",
        "in/b/c",
    ]
    assert links.use("GET", uri, prefix="in/", delimiter="/").expect(200).json()["prefixes"] == ["in/b/"]
    links.use("GET", uri, prefix="f").expect(404)
    links.use("GET", f"{uri}in/a").expect(200)
    links.use("GET", f"{uri}file").expect(404)
    links.use("GET", uri.replace("/o/", "/objectversions")).expect(404)
    links.use("GET", links.make("AnyObjectRead", "in/")["accessUri"]).expect(404)
    links.ask("AnyObjectWrite", bucketListingAction="ListObjects").expect(400)


def test_a_link_for_writing_takes_objects_and_parts_and_reads_nothing(links, tenant):
    uri = links.make("AnyObjectWrite", "in/")["accessUri"]
    etag = links.use("PUT", f"{uri}in/small", b"text").expect(200).header("etag")
    links.use("GET", f"{uri}in/small").expect(404)
    links.use("PUT", f"{uri}in/small", b"", {"if-match": etag}).expect(403)
    links.use("PUT", f"{uri}file", b"").expect(404)

    begin = {"opc-multipart": "true", "opc-meta-colour": "red"}
    upload, aborted = (links.use("PUT", f"{uri}in/id/a", b"", begin).expect(200).json()["accessUri"] for _ in range(2))
    parts = [pattern(200_000, "first"), b"last"]
    for number, part in enumerate(parts, 1):
        links.use("PUT", f"{upload}{number}", part).expect(200)
    links.use("POST", upload.replace("/u/in/", "/u/out/")).expect(404)
    links.use("POST", upload).expect(200)
    stored = tenant.s3.get_object(Bucket=tenant.bucket, Key="in/id/a")
    assert (stored["Body"].read(), stored["Metadata"]) == (b"".join(parts), {"colour": "red"})
    links.use("DELETE", aborted).expect(204)


def test_a_link_ends_with_its_time_and_with_its_bucket(links, tenant):
    links.ask("ObjectRead", "file", seconds=-1).expect(400)
    short, long = (links.make("ObjectRead", "file", seconds=seconds)["accessUri"] for seconds in (2, 3600))
    wait_until(lambda: links.use("GET", short).status == 404, "the link expires")
    links.use("GET", long).expect(200)
    tenant.s3.delete_object(Bucket=tenant.bucket, Key="file")
    tenant.s3.delete_bucket(Bucket=tenant.bucket)
    tenant.s3.create_bucket(Bucket=tenant.bucket)
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file", Body=b"new")
    links.use("GET", long).expect(404)
    assert links.ids() == set()


def test_a_link_has_the_present_rights_of_its_creator(dialects, tenant):
    tenant.user("ann", allow("s3:GetObject", tenant.objects))
    ann = Links(dialects, tenant, "ann")
    ann.ask("ObjectReadWrite", "file").expect(403)
    uri = ann.make("AnyObjectRead")["accessUri"] + "file"
    ann.use("GET", uri).expect(200)
    tenant.iam.delete_user_policy(UserName="ann", PolicyName="own")
    wait_until(lambda: ann.use("GET", uri).status == 404, "the link loses the right")
    ann.ask("ObjectRead", "file").expect(403)


def test_a_link_ends_with_the_key_that_made_it(links, tenant):
    uri = links.make("ObjectRead", "file")["accessUri"]
    tenant.admin("public-key", "delete", links.oci.key.fingerprint)
    wait_until(lambda: links.use("GET", uri).status == 404, "the link ends")


def test_users_manage_their_own_links_and_the_owner_manages_all(dialects, tenant, links):
    for name in ("ann", "bob"):
        tenant.user(name, allow("s3:GetObject", tenant.objects))
    ann, bob = (Links(dialects, tenant, name) for name in ("ann", "bob"))
    of_ann, of_bob = ann.make("ObjectRead", "file"), bob.make("ObjectRead", "file")
    assert (ann.ids(), links.ids()) == ({of_ann["id"]}, {of_ann["id"], of_bob["id"]})
    ann.revoke(of_bob).expect(404)
    ann.revoke(of_ann).expect(204)
    links.revoke(of_bob).expect(204)
    assert links.ids() == set()


def test_an_account_has_a_bounded_number_of_links_and_no_secret_is_kept(tmp_path):
    with dialect_server(tmp_path, "--log-level", "debug") as server:
        tenant = Tenant(server)
        links = Links(server, tenant)
        first = links.make("ObjectRead", "file")
        links.use("GET", first["accessUri"]).expect(200)
        with ThreadPoolExecutor(4) as threads:
            statuses = list(threads.map(lambda _: links.ask("ObjectRead", "file").status, range(LINKS_MAX + 10)))
        assert (statuses.count(200), statuses.count(400)) == (LINKS_MAX - 1, 11)
        links.revoke(first).expect(204)
        links.make("ObjectRead", "file", seconds=2)
        assert links.ask("ObjectRead", "file").expect(400).json()["code"] == "LimitExceeded"
        wait_until(lambda: links.ask("ObjectRead", "file").status == 200, "the expired link makes room")
        secret = first["accessUri"].split("/")[2].encode()
        server.stop()
        assert not [file for file in tmp_path.rglob("*") if file.is_file() and secret in file.read_bytes()]
