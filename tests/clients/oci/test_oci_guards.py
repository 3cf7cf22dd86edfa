"""Requests to OCI's API that could lose data, leak a secret, use up memory or get a false answer."""

import base64
import hashlib
import io
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from harness import bucket_logs
from harness.accounts import new_bucket_name
from harness.clients.oci_clients import REGION, oci_sdk, sdk_client
from harness.dialects import dialect_server
from harness.identity import Tenant, allow, deny
from harness.oci import bucket_path, oci_caller
from harness.oci_links import LINKS_MAX, Links
from harness.raw_http import send
from harness.signing import plain

MIB = 1 << 20


@pytest.fixture
def oci(dialects, tenant):
    return oci_caller(dialects, tenant.account)


@pytest.fixture
def path(oci, tenant):
    return bucket_path(oci.namespace(), tenant.bucket)


@pytest.fixture
def locked(oci, tenant):
    """The name of a bucket with Object Lock."""
    name = new_bucket_name()
    tenant.s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    return name


def anonymous(oci, method, path, body=b"", headers=None):
    return oci.port.send(oci.port.request(method, path, body, headers or {}, {}))


def policy_of(name, prefixes, count=1):
    rule = {"name": name, "action": "DELETE", "timeAmount": 1, "timeUnit": "DAYS", "isEnabled": True}
    return {"items": [rule | {"objectNameFilter": {"inclusionPrefixes": prefixes}}] * count}


def test_an_anonymous_body_is_not_parsed(oci, path):
    actions = ("renameObject", "copyObject", "restoreObjects", "updateObjectStorageTier", "batchDeleteObjects")
    for place in ("", "/u", "/p", *(f"/actions/{action}" for action in actions)):
        anonymous(oci, "POST", path + place, b"{").expect(401)
    oci.port.send(oci.port.request("POST", f"{path}/u/a", b"{", {}, {"uploadId": "1"})).expect(401)
    anonymous(oci, "PUT", f"{path}/l", b"{").expect(403)


def test_a_body_takes_little_more_memory_than_its_size(tmp_path):
    with dialect_server(tmp_path) as server:
        tenant = Tenant(server)
        oci = oci_caller(server, tenant.account)
        path = bucket_path(oci.namespace(), tenant.bucket)

        def peak_bytes():
            status = Path(f"/proc/{server.daemon.pid}/status").read_text()
            return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) << 10

        before = peak_bytes()
        oci.call("PUT", f"{path}/l", policy_of("x" * 100_000, ["a"] * 1_000)).expect(400)
        oci.call("PUT", f"{path}/l", policy_of("x", ["x" * MIB])).expect(400)
        for answer in (
            oci.call("PUT", f"{path}/l", policy_of("x", ["a"] * 400_000)),
            oci.call("PUT", f"{path}/l", policy_of("x", ["a"] * 1_000, count=380)),
            oci.call("POST", f"{path}/u/a", {"partsToCommit": [[1, "a"]] * 200_000}, uploadId="1"),
            oci.call("POST", f"{path}/actions/batchDeleteObjects", {"objects": [{"objectName": "a"}] * 90_000}),
        ):
            assert "a list has more than" in answer.expect(400).json()["message"]
        assert peak_bytes() - before < 40 * MIB
        oci.call("PUT", f"{path}/l", policy_of("x", [str(number) for number in range(1_000)])).expect(200)


def test_the_upload_manager_does_not_overwrite_a_write_during_its_upload(oci, tenant, path):
    class Source(io.BytesIO):
        def read(self, size=-1):
            if self.tell() >= 2 * MIB:
                oci.call("PUT", f"{path}/o/new", b"other").expect(200)
            return super().read(size)

    manager = oci_sdk().object_storage.UploadManager(sdk_client(oci))
    source = Source(b"x" * 3 * MIB)
    with pytest.raises(oci_sdk().exceptions.ServiceError) as refused:
        manager.upload_stream(oci.namespace(), tenant.bucket, "new", source, part_size=MIB, if_none_match="*")
    assert (refused.value.status, refused.value.code) == (412, "IfNoneMatchFailed")
    assert oci.call("GET", f"{path}/o/new").body == b"other"


def test_a_commit_keeps_the_condition_of_its_beginning(oci, path):
    def begin(name, condition):
        upload = oci.call("POST", f"{path}/u", {"object": name}, condition).expect(200).json()["uploadId"]
        part = oci.call("PUT", f"{path}/u/{name}", b"mine", uploadId=upload, uploadPartNum=1).expect(200)
        parts = {"partsToCommit": [{"partNum": 1, "etag": part.header("etag")}]}
        return lambda headers=None: oci.call("POST", f"{path}/u/{name}", parts, headers, uploadId=upload)

    unchanged = {"if-match": oci.call("HEAD", f"{path}/o/file").header("etag")}
    first, second = (begin("file", unchanged) for _ in range(2))
    assert len(oci.call("GET", f"{path}/u").json()) == 2
    first({"if-match": "other"}).expect(412)
    etag = first().expect(200).header("etag")
    for headers in (None, {"if-match": "*"}, {"if-match": etag}):
        assert second(headers).expect(412).json()["code"] == "IfMatchFailed"
    begin("new", {"if-none-match": "*"})().expect(200)


def log_of(store, tenant):
    """Turns on the access log of the tenant's bucket. Returns a function that delivers and reads the log."""
    target = new_bucket_name()
    tenant.s3.create_bucket(Bucket=target)
    bucket_logs.allow_logs(tenant.s3, target)
    logging = {"LoggingEnabled": {"TargetBucket": target, "TargetPrefix": ""}}
    tenant.s3.put_bucket_logging(Bucket=tenant.bucket, BucketLoggingStatus=logging)
    signer = store.signer(access_key=tenant.account.access_key, secret_key=tenant.account.secret_key)

    def read():
        # Each gateway collects its own lines.
        for url in map(urlsplit, store.endpoints):
            flush = plain("POST", f"/{tenant.bucket}", url.netloc, query=[("logging", None)])
            bucket_logs.flushed_key(send((url.hostname, url.port), signer.sign(flush)))
        return bucket_logs.lines_in(tenant.s3, target)

    return read


def test_a_referer_brings_no_secret_into_the_log(dialects, tenant):
    read_log = log_of(dialects, tenant)
    links = Links(dialects, tenant)
    link = links.make("AnyObjectRead")
    secret = link["accessUri"].split("/")[2]
    for referer in (f"{link['fullPath']}index.html", f"http://127.0.0.1/v1/a/b/c?temp_url_sig={secret}"):
        links.use("GET", f"{link['accessUri']}file", b"", {"referer": referer}).expect(200)
        on_s3 = plain("GET", f"/{tenant.bucket}/file", dialects.host).with_headers(("referer", referer))
        assert send(dialects.address, on_s3).status == 403
    lines = read_log()
    assert secret not in str(lines)
    assert sum("XXXX" in line.referer for line in lines) == 4


def test_the_log_names_a_link_by_its_id(dialects, tenant):
    read_log = log_of(dialects, tenant)
    links = Links(dialects, tenant)
    link = links.make("ObjectRead", "file")
    links.use("GET", link["accessUri"]).expect(200)
    links.revoke(link).expect(204)
    named = [line.request for line in read_log() if f"?preauthenticated-request={link['id']} " in line.request]
    assert sorted(request.split()[0] for request in named) == ["DELETE", "GET", "POST"]


def test_an_empty_version_or_condition_changes_nothing(oci, tenant, path):
    def action(name, **fields):
        return oci.call("POST", f"{path}/actions/{name}", fields)

    oci.call("PUT", f"{path}/o/other", b"other").expect(200)
    rename = {"sourceName": "other", "newName": "file"}
    copy = {"sourceObjectName": "other", "destinationObjectName": "file", "destinationBucket": tenant.bucket}
    copy |= {"destinationRegion": REGION, "destinationNamespace": oci.namespace()}
    of_copy = ("sourceVersionId", "sourceObjectIfMatchETag", "destinationObjectIfMatchETag")
    of_rename = ("srcObjIfMatchETag", "newObjIfMatchETag", "newObjIfNoneMatchETag")
    for refused in (
        oci.call("DELETE", f"{path}/o/file", versionId=""),
        oci.call("DELETE", f"{path}/o/file", versionId=None),
        oci.call("DELETE", f"{path}/o/file", b"", {"if-match": ""}),
        oci.call("PUT", f"{path}/o/file", b"new", {"if-none-match": ""}),
        oci.call("DELETE", f"{path}/l", b"", {"if-match": ""}),
        *(action("copyObject", **copy, **{name: ""}) for name in (*of_copy, "destinationObjectIfNoneMatchETag")),
        *(action("renameObject", **rename, **{name: ""}) for name in of_rename),
        *(action("batchDeleteObjects", objects=[{"objectName": "file", "ifMatch": tag}]) for tag in ("", " ")),
        action("restoreObjects", objectName="file", versionId=""),
        action("updateObjectStorageTier", objectName="file", storageTier="Archive", versionId=""),
    ):
        refused.expect(400)
    assert oci.call("GET", f"{path}/o/file").body == b"text"


def test_a_link_is_listed_while_its_key_is_disabled_but_not_once_it_is_deleted(dialects, tenant):
    tenant.user("ann", allow("s3:GetObject", tenant.objects))
    owner, ann = Links(dialects, tenant), Links(dialects, tenant, "ann")
    link = ann.make("ObjectRead", "file")
    key = tenant.admin("public-key", "show", ann.oci.key.fingerprint, "--user", "ann")["key"]["access_key"]
    tenant.account.admin.call("key", "disable", key)
    assert owner.ids() == {link["id"]}
    tenant.admin("public-key", "delete", ann.oci.key.fingerprint, "--user", "ann")
    assert owner.ids() == set()
    oci_caller(dialects, tenant.account, "ann", ann.oci.key)
    assert owner.ids() == set()
    owner.oci.call("GET", f"{owner.path}/{link['id']}").expect(404)


def test_the_links_of_a_deleted_key_make_room(dialects, tenant):
    owner, former = Links(dialects, tenant), Links(dialects, tenant)
    kept = owner.make("ObjectRead", "file")
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda _: former.make("ObjectRead", "file"), range(LINKS_MAX - 1)))
    owner.ask("ObjectRead", "file").expect(400)
    tenant.admin("public-key", "delete", former.oci.key.fingerprint)
    assert owner.make("ObjectRead", "file")["id"] in owner.ids() > {kept["id"]}


@pytest.mark.parametrize("place", ["o", "objectversions"])
def test_a_start_inside_a_prefix_lists_that_prefix_once(oci, path, place):
    def listed(**query):
        found = []
        while True:
            answer = oci.call("GET", f"{path}/{place}", delimiter="/", limit=1, **query).expect(200)
            page = answer.json()
            found += page["prefixes"] + [item["name"] for item in page.get("objects", page.get("items"))]
            following = {"start": page.get("nextStartWith"), "page": answer.header("opc-next-page")}
            if not any(following.values()):
                return found
            query |= {name: value for name, value in following.items() if value}

    for name in ("logs/1", "logs/7", "logs0", "m/a/1"):
        oci.call("PUT", f"{path}/o/{name}", b"").expect(200)
    for query in ({"start": "logs/6"}, {"start": "logs/7"}, {"startAfter": "logs/1"}, {"start": "logs/"}):
        assert listed(**query) == ["logs/", "logs0", "m/"], query
    for query in ({"start": "logs/8"}, {"startAfter": "logs/7"}, {"startAfter": "logs/"}, {"start": "logs0"}):
        assert listed(**query) == ["logs0", "m/"], query
    assert listed(start="logs/2", end="logs/7") == []
    assert listed(prefix="m/", start="m/a/0") == ["m/a/"]


def test_a_start_reveals_no_names_in_a_prefix_that_the_caller_may_not_list(dialects, oci, tenant, path):
    oci.call("PUT", f"{path}/o/logs/5", b"").expect(200)
    tenant.user("top", allow("s3:ListBucket", Condition={"StringEquals": {"s3:delimiter": "/"}}))
    top = oci_caller(dialects, tenant.account, "top")
    for start in ("logs/1", "logs/9"):
        assert top.call("GET", f"{path}/o", delimiter="/", start=start).expect(200).json()["prefixes"] == ["logs/"]


def test_a_default_retention_asks_for_a_digest_by_its_name_in_oci(oci, tenant, locked):
    rule = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
    tenant.s3.put_object_lock_configuration(Bucket=locked, ObjectLockConfiguration=rule)
    place = f"{bucket_path(oci.namespace(), locked)}/o/new"
    message = oci.call("PUT", place, b"text").expect(400).json()["message"]
    assert "content-md5" in message and "opc-content-sha256" in message and "x-amz" not in message
    for header, digest in (("content-md5", hashlib.md5), ("opc-content-sha256", hashlib.sha256)):
        oci.call("PUT", place, b"text", {header: base64.b64encode(digest(b"text").digest()).decode()}).expect(200)


def test_a_link_reads_a_large_object_whose_segments_are_elsewhere(dialects, tenant, swift):
    segments = swift.new_container()
    swift.store(f"{segments}/large/1", b"segment")
    swift.put_dynamic(f"{tenant.bucket}/shared/large", f"{segments}/large/").expect(201)
    links = Links(dialects, tenant)
    uri = links.make("AnyObjectRead", "shared/")["accessUri"]
    assert links.use("GET", f"{uri}shared/large").expect(200).body == b"segment"
    links.use("GET", f"{uri.replace(tenant.bucket, segments)}large/1").expect(404)


def test_only_a_real_copy_has_a_work_request(oci, tenant, path):
    copy = {"sourceObjectName": "file", "destinationObjectName": "copy", "destinationBucket": tenant.bucket}
    copy |= {"destinationRegion": REGION, "destinationNamespace": oci.namespace()}
    real = oci.call("POST", f"{path}/actions/copyObject", copy).expect(202).header("opc-work-request-id")
    assert oci.call("GET", f"/workRequests/{real}").expect(200).json()["status"] == "COMPLETED"
    for other in (f"{real.rpartition('.')[0]}.{'0' * 40}", real[:-1] + ("1" if real.endswith("0") else "0")):
        oci.call("GET", f"/workRequests/{other}").expect(404)


def test_an_empty_update_needs_the_right_to_read_the_bucket(dialects, oci, tenant, path):
    tenant.user("nobody", deny("*"))
    oci_caller(dialects, tenant.account, "nobody").call("POST", path, {}).expect(403)
    oci.call("POST", bucket_path(oci.namespace(), Tenant(dialects).bucket), {}).expect(403, 404)
    assert oci.call("POST", path, {}).expect(200).json()["name"] == tenant.bucket


def test_metadata_that_the_caller_may_not_read_is_null(dialects, oci, tenant, path):
    oci.call("POST", path, {"metadata": {"a": "1"}}).expect(200)
    tenant.user("lister", allow("s3:ListBucket"))
    shown = oci_caller(dialects, tenant.account, "lister").call("GET", path).expect(200).json()
    assert (shown["metadata"], shown["publicAccessType"]) == (None, None)


def test_unknown_headers_of_encryption_and_unknown_fields_are_refused(oci, path):
    for method, place, body, header in (
        ("PUT", "/o/new", b"text", "opc-sse-kms-key"),
        ("GET", "/o/file", b"", "opc-sse-customer-key-md5"),
        ("POST", "/u", {"object": "new"}, "opc-sse-kms-key-id-2"),
        ("POST", "/actions/copyObject", {}, "opc-source-sse-customer-key-md5"),
    ):
        assert header in oci.call(method, path + place, body, {header: "x"}).expect(501).json()["message"]
    for place in (path, f"{path}/o", f"{path}/objectversions"):
        oci.call("GET", place, fields="nope").expect(400)
    oci.call("GET", f"/n/{oci.namespace()}/b", compartmentId=oci.tenancy, fields="nope").expect(400)
    oci.call("GET", f"{path}/o", fields="Name, SIZE,").expect(200)


def change_tier(oci, bucket):
    change = {"objectName": "file", "storageTier": "InfrequentAccess"}
    return oci.call("POST", f"{bucket_path(oci.namespace(), bucket)}/actions/updateObjectStorageTier", change)


def classes_of(tenant, bucket):
    return [version["StorageClass"] for version in tenant.s3.list_object_versions(Bucket=bucket)["Versions"]]


def test_a_change_of_the_tier_adds_no_version_above_a_locked_one(oci, tenant, locked):
    tenant.s3.put_object(Bucket=locked, Key="file", Body=b"text", ObjectLockLegalHoldStatus="ON")
    assert "Object Lock" in change_tier(oci, locked).expect(409).json()["message"]
    assert classes_of(tenant, locked) == ["STANDARD"]


def test_a_change_of_the_tier_leaves_the_earlier_version_in_its_tier(oci, tenant):
    tenant.s3.put_bucket_versioning(Bucket=tenant.bucket, VersioningConfiguration={"Status": "Enabled"})
    change_tier(oci, tenant.bucket).expect(200)
    assert classes_of(tenant, tenant.bucket) == ["STANDARD_IA", "STANDARD"]
