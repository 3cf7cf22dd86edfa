"""The sources that do not speak S3: Azure, a folder, a list of URLs, and a web server as origin."""

import base64
import hashlib
import os
import random
from contextlib import closing
from email.utils import parsedate_to_datetime

import pytest
from botocore.exceptions import ClientError

from harness.accounts import AdminCli, Refused, random_name
from harness.deployment import configure
from harness.fault_proxy import download_of
from harness.foreign_stores import new_bucket
from harness.migration import Migrate
from harness.waiting import wait_until
from harness.web_sources import Azurite, Nginx, write_files

# The order of these names differs between bytes, UTF-16 and a walk through folders.
FILES = {name: name.encode() for name in ["a.txt", "a/b", "a/c/d", "a0", "b +%20&?#ü", "x\uff21", "x\U0001f600"]}
FILES |= {"empty": b"", "large": random.Random(1).randbytes(2_500_000)}
SECRET = "a-secret-signature"
LOCATIONS = f"""
    location ~ ^(.*)/moved$ {{ return 302 $1/a.txt; }}
    location ~ ^(.*)/abroad$ {{ return 302 http://127.0.0.2:$server_port$1/a.txt; }}
    location ~ /outside$ {{ return 302 /private; }}
    location ~ /circle$ {{ return 302 $uri; }}
    location ~ /broken$ {{ return 500; }}
    location ~ /signed {{ if ($arg_sig != {SECRET}) {{ return 403; }} }}
    location ~ /unranged$ {{ max_ranges 0; etag off; }}
    location ~ /chunked$ {{ ssi on; ssi_types *; }}
"""


@pytest.fixture(scope="module")
def azurite(work_directory):
    with closing(Azurite(work_directory / random_name("azurite"))) as store:
        yield store.start()


@pytest.fixture
def nginx(tmp_path):
    with closing(Nginx(tmp_path / "nginx", LOCATIONS)) as server:
        yield server.start()


def start(migrate, *source):
    migrate.call("start", *source, bucket := random_name("bucket"))
    return migrate.of(bucket)


def bodies(migration):
    s3, bucket = migration.migrate.store.s3(), migration.bucket
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def assert_set_aside(line, expected):
    reasons = {failure["key"]: failure["reason"] for failure in line["failures"]}
    assert reasons.keys() == expected.keys() and all(expected[key] in reasons[key] for key in expected), reasons


def await_problem(migration, part):
    migration.command("resume")  # asks for a pass now
    return migration.wait_for(problem=lambda text: part in (text or ""))


def prove_and_finish(migration):
    migration.migrate.text("verify", migration.bucket, "--deep")
    assert migration.finish()["state"] == "finished"


def azure_remote(cairn, verb, name, url):
    return AdminCli(cairn, variables={"CAIRN_REMOTE_SAS_URL": url}).text("remote", verb, name, "--azure")


def test_an_azure_container_arrives_with_its_metadata_and_follows_changes(azurite, cairn, migrate):
    name = azurite.new_container()
    for key, body in FILES.items():
        azurite.put(f"{name}/{key}", body)
    headers = {"x-ms-blob-content-type": "image/png", "x-ms-blob-cache-control": "no-cache", "x-ms-meta-Owner": "Ann"}
    written = azurite.put(f"{name}/a0", b"a0", headers | {"x-ms-access-tier": "Cool"})
    azurite.put(f"{name}/archived", b"old", {"x-ms-access-tier": "Archive"})
    azurite.put(f"{name}/damaged", b"bytes")
    wrong = {"x-ms-blob-content-md5": base64.b64encode(bytes(16))}
    azurite.send("PUT", f"{name}/damaged", headers=wrong, comp="properties")
    azure_remote(cairn, "add", name, azurite.sas_url(name))

    migration = start(migrate, name)
    assert_set_aside(migration.wait(), {"archived": "archive tier", "damaged": "MD5"})
    assert bodies(migration) == FILES
    head = cairn.s3().head_object(Bucket=migration.bucket, Key="a0")
    assert (head["ContentType"], head["CacheControl"], head["Metadata"]) == ("image/png", "no-cache", {"owner": "Ann"})
    assert (head["LastModified"], head["StorageClass"]) == (
        parsedate_to_datetime(written["Last-Modified"]),
        "STANDARD_IA",
    )

    azurite.send("PUT", f"{name}/archived", headers={"x-ms-access-tier": "Hot"}, comp="tier")
    azurite.put(f"{name}/a0", b"A0")
    for key in ["damaged", "a/b"]:
        azurite.send("DELETE", f"{name}/{key}")
    assert migration.wait()["copied_versions"] == len(FILES) + 2
    assert bodies(migration) == {key: FILES[key] for key in FILES if key != "a/b"} | {"a0": b"A0", "archived": b"old"}
    prove_and_finish(migration)


def test_a_hierarchical_namespace_is_listed_folder_by_folder(azurite, cairn, migrate, proxy_to):
    name, proxy = azurite.new_container(), proxy_to(azurite)
    files = {key: key.encode() for key in ["logs-old/a/b", "logs.csv", "logs/1", "logs/2", "logs/ü &/3", "z"]}
    for key, body in files.items():
        azurite.put(f"{name}/{key}", body)

    def small_hierarchical_pages(request, forward):
        request.target = request.target.replace("maxresults=2500", "maxresults=2")
        answer = forward(request)
        answer.body = answer.body.replace(b"<Properties>", b"<Properties><ResourceType>file</ResourceType>")
        return answer

    proxy.intercept(small_hierarchical_pages)
    azure_remote(cairn, "add", name, azurite.sas_url(name).replace(azurite.endpoint, proxy.endpoint))
    migration = start(migrate, name)
    migration.finish()
    assert bodies(migration) == files
    assert {request.query.get("prefix") for request in proxy.seen() if "delimiter" in request.query} == {None, "logs/"}


def test_an_azure_listing_in_many_pages_outlasts_a_revoked_sas_that_is_never_shown(azurite, cairn, migrate, proxy_to):
    name, proxy = azurite.new_container(), proxy_to(azurite)
    for key in ["in/1", "in/2 &", "in/3", "in/4", "in/5", "out"]:
        azurite.put(f"{name}/{key}", b"x")
    for url in [azurite.sas_url(name, "r"), azurite.sas_url(name, "l"), azurite.sas_url(name, until="2020-01-01")]:
        with pytest.raises(Refused, match="allow Read and List") as refusal:
            azure_remote(cairn, "add", name, url)
        assert "sig=" not in str(refusal.value)

    def small_pages(request, forward):
        request.target = request.target.replace("maxresults=2500", "maxresults=2")
        return forward(request)

    proxy.intercept(small_pages)
    said = azure_remote(cairn, "add", name, azurite.sas_url(name).replace(azurite.endpoint, proxy.endpoint))
    proxy.cut_body(download_of(f"{name}/in/3"), times=1)
    migration = start(migrate, f"{name}/in/")
    assert migration.wait()["copied_versions"] == 5 and proxy.seen(lambda request: "marker" in request.query)
    proxy.revoke_key()
    azurite.put(f"{name}/in/6", b"x")
    said += str(await_problem(migration, "403"))
    assert len(bodies(migration)) == 5
    said += azure_remote(cairn, "set", name, azurite.sas_url(name))
    migration.finish()
    assert list(bodies(migration)) == ["1", "2 &", "3", "4", "5", "6"]
    assert "sig=" not in said + AdminCli(cairn).text("remote", "list", "--json") + cairn.daemon.log_path.read_text()


def test_a_folder_arrives_and_its_links_and_special_files_are_only_reported(cairn, migrate, import_folder, tmp_path):
    write_files(import_folder, FILES)
    write_files(tmp_path, {"private": b"private"})
    os.utime(import_folder / "a.txt", (0, 1_000_000_000))
    os.utime(import_folder / "a0", (0, 0))
    (import_folder / "a/file-link").symlink_to(tmp_path / "private")
    (import_folder / "folder-link").symlink_to(tmp_path)
    (latin := import_folder / os.fsdecode(b"\xfc")).touch()
    os.mkfifo(import_folder / "pipe")
    odd = {"a/file-link": "symbolic link", "folder-link": "symbolic link", "pipe": "no regular file"}

    migration = start(migrate, import_folder)
    assert_set_aside(migration.wait(), odd | {"\ufffd": "UTF-8"})
    assert bodies(migration) == FILES
    head = cairn.s3().head_object(Bucket=migration.bucket, Key="a.txt")
    assert (head["ContentType"], head["LastModified"].timestamp()) == ("text/plain", 1_000_000_000)
    assert head["ETag"] == f'"{hashlib.md5(b"a.txt").hexdigest()}"'
    assert not migration.failing("finish")["proof"]["equal"]

    for name in [*odd, latin.name, "a/b"]:
        (import_folder / name).unlink()
    write_files(import_folder, {"a.txt": b"A.TXT"})
    os.utime(import_folder / "a.txt", (0, 1_000_000_000))
    migration.wait()
    assert bodies(migration) == {key: FILES[key] for key in FILES if key != "a/b"} | {"a.txt": b"A.TXT"}
    prove_and_finish(migration)


def test_a_folder_outside_of_the_import_roots_is_refused(migrate, import_folder, tmp_path):
    write_files(tmp_path, {"inner/private": b"private"})
    (import_folder / "link").symlink_to(tmp_path)
    for path, reason in [
        (tmp_path, "import-roots"),
        (f"{import_folder.parent}-more", "import-roots"),
        (import_folder / "../..", "`..`"),
        (import_folder / "link/inner", "symbolic link"),
        (import_folder / "missing", "No such file"),
    ]:
        assert reason in migrate.refusal("start", path, "never-made")


def test_an_unmounted_or_unreadable_folder_removes_no_copy(own_cairn):
    if os.geteuid() == 0:
        own_cairn.launcher = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
    folder = own_cairn.directory / "imports/share"
    files = write_files(folder, {"a": b"1", "closed/b": b"2"})
    migration = start(Migrate(own_cairn.start()), folder)
    migration.wait()
    away = folder.rename(folder.with_name("away"))
    folder.mkdir()
    await_problem(migration, "not mounted")
    assert bodies(migration) == files
    (away / "closed").chmod(0)
    away.rename(folder)
    try:
        assert "permission" in migration.wait()["failures"][0]["reason"]
        assert bodies(migration) == files
    finally:
        (folder / "closed").chmod(0o700)
    assert migration.finish()["removed_versions"] == 0


def test_the_one_replicator_that_has_a_folder_copies_all_of_it(own_cluster, tmp_path):
    files = write_files(tmp_path / "share", {f"{number % 7}/{number}": b"%d" % number for number in range(40)})
    own_cluster.replicator_count = 2
    migration = start(Migrate(own_cluster.start()), tmp_path / "share")
    await_problem(migration, "import-roots")
    replicator = own_cluster.processes("replicator")[1]
    configure(replicator, "import-roots", f'["{tmp_path}/share"]')
    own_cluster.restart(replicator["name"])
    migration.wait()
    assert bodies(migration) == files
    prove_and_finish(migration)


def test_a_list_from_a_spreadsheet_arrives_and_its_bad_lines_can_be_corrected(cairn, migrate, nginx, import_folder):
    write_files(nginx.root, {"a.txt": b"a", "signed ü": b"signed", "chunked": b"no length"})
    url, md5 = nginx.endpoint, hashlib.md5(b"a").hexdigest()
    good = [f'{url}/signed ü?sig={SECRET};"z;ü"', f"{url}/a.txt;a;1;{md5}", f"{url}/moved;moved", f"{url}/chunked;c;;"]
    bad = {
        f"{url}/gone?sig={SECRET};gone": "404",
        f"{url}/a.txt;size;2": "the size is 2",
        f"{url}/a.txt;md5;;{'0' * 32}": "MD5",
        f"{url}/abroad;abroad": "another host",
        f"{url}/circle;circle": "more than 5 times",
    }

    def save(*lines):
        (import_folder / "new").write_text("\r\n".join(["URL;Key;Size;MD5", *lines, ";;;"]), "utf-8-sig")
        return (import_folder / "new").rename(import_folder / "list.csv")

    assert "lines 3 and 6 have the same key" in migrate.refusal(
        "start", "--urls", save(*good, f"{url}/b;a"), "never-made"
    )
    migration = start(migrate, "--urls", save(*good, *bad))
    assert_set_aside(line := migration.wait(), {row.split(";")[1]: reason for row, reason in bad.items()})
    assert bodies(migration) == {"z;ü": b"signed", "a": b"a", "moved": b"a", "c": b"no length"}
    head = cairn.s3().head_object(Bucket=migration.bucket, Key="a")
    assert head["LastModified"].timestamp() == int((nginx.root / "a.txt").stat().st_mtime)
    assert SECRET not in str(line) + cairn.daemon.log_path.read_text() and "127.0.0.2" not in nginx.requests()

    save(*good, f"{url}/a.txt;gone")
    assert_set_aside(migration.wait(), {})
    assert bodies(migration)["gone"] == b"a" and nginx.requests().count("/signed") == 1
    prove_and_finish(migration)


def test_outbound_allow_limits_the_lines_of_a_served_list_but_not_those_of_a_file(migrate, nginx, import_folder):
    line = f"{nginx.other_endpoint}/a.txt?sig={SECRET},a\n".encode()
    write_files(nginx.root, {"a.txt": b"a", "list.csv": line})
    status = start(migrate, "--urls", f"{nginx.endpoint}/list.csv").wait()
    assert_set_aside(status, {"a": "outbound-allow"})
    assert SECRET not in str(status) and "127.0.0.2" not in nginx.requests()

    (import_folder / "own.csv").write_bytes(line)
    migration = start(migrate, "--urls", import_folder / "own.csv")
    assert_set_aside(migration.wait(), {})
    assert bodies(migration) == {"a": b"a"}


def test_a_list_can_have_a_signed_url_itself(cairn, migrate, nginx):
    write_files(nginx.root, {"a.txt": b"a", "signed.csv": f"{nginx.endpoint}/a.txt,a\n".encode()})
    migration = start(migrate, "--urls", f"{nginx.endpoint}/signed.csv?sig={SECRET}")
    assert migration.wait()["source"] == f"{nginx.endpoint}/signed.csv"
    prove_and_finish(migration)
    assert bodies(migration) == {"a": b"a"} and SECRET not in cairn.daemon.log_path.read_text()


def read(s3, bucket, key, **more):
    """Returns the body, or the status of the error."""
    try:
        return s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]


def test_an_origin_fills_a_bucket_as_its_keys_are_read(cairn, nginx):
    files = write_files(nginx.root / "site", FILES | {"unranged": FILES["large"], "chunked": b"no length"})
    admin, s3, bucket = AdminCli(cairn), cairn.s3(), new_bucket(cairn)
    assert admin.call("origin", "show", bucket)["url"] is None
    admin.call("origin", "set", bucket, f"{nginx.endpoint}/site")
    assert admin.call("origin", "show", bucket)["url"] == f"{nginx.endpoint}/site/"
    for key in ["large", "unranged"]:
        assert read(s3, bucket, key, Range="bytes=1000000-1000009") == files[key][1_000_000:1_000_010]
    assert {key: read(s3, bucket, key) for key in files} == files
    wait_until(lambda: s3.list_objects_v2(Bucket=bucket)["KeyCount"] == len(files), "all keys are stored")
    nginx.close()
    assert (read(s3, bucket, "a/b"), read(s3, bucket, "other")) == (b"a/b", 503)
    assert "has no origin" in admin.text("origin", "unset", bucket)
    assert (read(s3, bucket, "a/b"), read(s3, bucket, "other")) == (b"a/b", 404)


def test_neither_a_key_nor_a_redirect_leaves_the_path_of_an_origin(cairn, nginx):
    write_files(nginx.root, {"private": b"private", "site/a.txt": b"a", "site/folder/b": b"b"})
    admin, s3, bucket = AdminCli(cairn), cairn.s3(), new_bucket(cairn)
    for url in [nginx.host, f"{nginx.endpoint}/?sig={SECRET}", f"http://me:{SECRET}@{nginx.host}/"]:
        assert "URL" in (said := admin.run("origin", "set", bucket, url).stderr.decode()) and SECRET not in said
    admin.call("origin", "set", bucket, f"{nginx.endpoint}/site/")
    expected = dict.fromkeys(["..;/private", "%2e%2e/private", "folder", "folder/", "a.txt?x", "missing"], 404)
    expected |= dict.fromkeys(["outside", "abroad", "circle", "broken"], 503) | {"moved": b"a", "../private": 400}
    assert {key: read(s3, bucket, key) for key in expected} == expected
    assert "private" not in nginx.requests() and "127.0.0.2" not in nginx.requests()
