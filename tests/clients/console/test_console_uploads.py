"""Uploads in the console: choosing and dropping, the queue, parts, existing keys, and the bad day."""

import base64
import contextlib
import http.client
import os
import re
import threading
import zlib
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, quote, urlsplit

import pytest
from playwright.sync_api import expect

from harness.accounts import admin_cli
from harness.console import AWKWARD_TEXTS
from harness.files import pattern
from harness.identity import allow, deny
from harness.waiting import DEADLINE_SECONDS, wait_until

PART = 8 * 1024 * 1024
SLOW = {"timeout": DEADLINE_SECONDS * 1_000}


@dataclass
class Write:
    """A PUT or POST to S3. `step` is "put", "begin", "complete" or the number of a part."""

    key: str
    step: str | int
    checksum: str | None


class Proxy(ThreadingHTTPServer):
    """Stands before the console's port, and records the writes. `rule` returns the fate of each write:

    - None: forwarded
    - a status: refused after its body
    - "cut": the connection is reset in the middle of the body
    - "hold": no answer until `release`, and then a closed connection
    - "lose" or "lose with 502": forwarded, but the answer is lost
    """

    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.target, self.writes, self.rule, self.released = None, [], lambda _: None, threading.Event()

    def before(self, store):
        self.target = urlsplit(store.console_url).netloc
        return f"http://127.0.0.1:{self.server_port}/"

    def hold(self, *steps):
        self.rule = lambda write: "hold" if write.step in steps else None

    def release(self):
        self.writes, self.rule = [], lambda _: None
        held, self.released = self.released, threading.Event()
        held.set()

    def parts(self):
        return sorted(write.step for write in self.writes if isinstance(write.step, int))


class Forwarder(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            super().handle()

    def fate(self):
        query = dict(parse_qsl(urlsplit(self.path).query))
        if self.command not in ("PUT", "POST") or "key" not in query:
            return None
        step = "put" if self.command == "PUT" else "complete" if "uploadId" in query else "begin"
        write = Write(query["key"], int(query.get("partNumber", 0)) or step, self.headers["x-amz-checksum-crc32"])
        self.server.writes.append(write)
        return self.server.rule(write)

    def forward(self):
        released, fate, self.close_connection = self.server.released, self.fate(), True
        if fate == "cut":
            return
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if fate == "hold":
            released.wait()
        elif isinstance(fate, int):
            self.send_error(fate)
        else:
            with contextlib.closing(http.client.HTTPConnection(self.server.target)) as connection:
                connection.request(self.command, self.path, body or None, dict(self.headers))
                answer = connection.getresponse()
                content = answer.read()
            if fate == "lose with 502":
                self.send_error(502)
            elif fate is None:
                self.pass_on(answer, content)

    def pass_on(self, answer, content):
        self.close_connection = False
        self.send_response_only(answer.status)
        for name, value in {"content-length": len(content), **{n.lower(): v for n, v in answer.getheaders()}}.items():
            if name != "transfer-encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


@pytest.fixture
def proxy():
    with Proxy() as running:
        threading.Thread(target=running.serve_forever, args=(0.05,), daemon=True).start()
        yield running
        running.release()
        running.shutdown()


@pytest.fixture
def console(visit, store, bucket, proxy):
    return visit(store, f"objects?bucket={bucket}", url=proxy.before(store))


@pytest.fixture
def make(tmp_path):
    def make_file(name, size=100):
        (path := tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(pattern(size, zlib.crc32(name.encode())))
        return path

    return make_file


def choose(console, *files, button="Upload files"):
    with console.page.expect_file_chooser() as chooser:
        console.button(button).first.press("Enter")
    chooser.value.set_files(list(files))


def drag(console, paths, *steps, onto=".drop-area"):
    box, browser = console.page.locator(onto).bounding_box(), console.context.new_cdp_session(console.page)
    data = {"items": [], "files": [str(path) for path in paths], "dragOperationsMask": 1}
    for step in ("dragEnter", "dragOver", *steps):
        browser.send("Input.dispatchDragEvent", {"type": step, "x": box["x"] + 20, "y": box["y"] + 20, "data": data})


def shows(console, text):
    expect(console.card("Uploads")).to_contain_text(text, **SLOW)


def reaches(console, headline):
    expect(console.card("Uploads").locator("strong").first).to_have_text(headline, **SLOW)


def until(console, event, description):
    """Waits while Playwright handles the browser's events."""
    wait_until(lambda: console.page.evaluate("true") and event(), description)


def until_parts(console, s3, bucket, count):
    def stored():
        pages = [s3.list_parts(Bucket=bucket, Key=u["Key"], UploadId=u["UploadId"]) for u in open_uploads(s3, bucket)]
        return sum(len(page.get("Parts", [])) for page in pages)

    until(console, lambda: stored() == count, f"{count} parts are stored")


def open_uploads(s3, bucket):
    return s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])


def keys(s3, bucket):
    return {entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])}


def read(s3, bucket, key):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


def are_stored(s3, bucket, *paths):
    return all(read(s3, bucket, path.name) == path.read_bytes() for path in paths)


def reload(console):
    """Reloads the tab, and returns whether it has warned."""
    warnings = []
    console.page.once("dialog", lambda dialog: (warnings.append(dialog.type), dialog.accept()))
    console.page.reload()
    return warnings == ["beforeunload"]


def test_chosen_files_and_folders_arrive_with_their_types_and_checksums(console, proxy, s3, bucket, make):
    expect(console.card("Uploads")).to_be_hidden()
    types = {make("a.png"): "image/png", make("empty", 0): "application/octet-stream"}
    types |= {make("b.txt", PART): "text/plain", make("c.mp4", PART + 1): "video/mp4"}
    choose(console, *types)
    reaches(console, "4 files uploaded")
    assert are_stored(s3, bucket, *types)
    for path, content_type in types.items():
        head = s3.head_object(Bucket=bucket, Key=path.name, ChecksumMode="ENABLED")
        assert head["ContentType"] == content_type
        assert base64.b64decode(head["ChecksumCRC32"]) == zlib.crc32(path.read_bytes()).to_bytes(4)
    assert proxy.parts() == [1, 2]
    assert all(write.checksum for write in proxy.writes if write.step not in ("begin", "complete"))
    expect(console.page.locator("#announcements")).to_contain_text("4 files uploaded")
    expect(console.page.get_by_role("main")).to_contain_text("c.mp4")

    deep = make("trip/day/one.txt")
    choose(console, make("trip/two.txt").parent, button="Upload folder")
    reaches(console, "2 files uploaded")
    assert read(s3, bucket, "trip/day/one.txt") == deep.read_bytes()
    console.click("Clear list")
    expect(console.card("Uploads")).to_be_hidden()
    assert not reload(console)


def test_a_drop_takes_large_and_empty_folders_and_does_nothing_elsewhere(visit, store, s3, bucket, make, tmp_path):
    names = ["loose", *(f"tree/many/{number}" for number in range(105))]  # Chromium lists 100 entries at a time.
    loose, *_ = map(make, names)
    for folder in ("empty", "known"):
        (tmp_path / "tree" / folder).mkdir()
    s3.put_object(Bucket=bucket, Key="in/tree/known/")
    console = visit(store, f"objects?bucket={bucket}&prefix=in/")
    console.page.evaluate("addEventListener('dragover', (event) => { window.isClaimed = event.defaultPrevented; })")
    drag(console, [make("astray.txt")], "drop", onto=".sidebar")
    assert console.page.evaluate("window.isClaimed")
    drag(console, [loose, tmp_path / "tree"], "drop")
    reaches(console, "108 files uploaded")
    assert keys(s3, bucket) == {f"in/{name}" for name in (*names, "tree/empty/", "tree/known/")}
    assert len(console.context.pages) == 1


def test_awkward_names_are_stored_exactly_and_shown_as_text(console, s3, bucket):
    names = [*AWKWARD_TEXTS, "é" * 513]
    choose(console, *({"name": name, "mimeType": "text/plain", "buffer": name.encode()} for name in names))
    reaches(console, f"{len(names) - 1} of {len(names)} files uploaded, 1 failed")
    assert [read(s3, bucket, name).decode() for name in AWKWARD_TEXTS] == AWKWARD_TEXTS
    for text in (AWKWARD_TEXTS[0], "photo‹U+202E›gnp.exe", "longer than 1,024 bytes"):
        shows(console, text)


def test_four_requests_run_at_a_time_and_can_be_paused_and_cancelled(console, proxy, s3, bucket, make):
    kept, dropped = make("kept", 3 * PART + 1), make("dropped", 3 * PART + 1)
    proxy.hold(2, 3, 4)
    choose(console, kept)
    until_parts(console, s3, bucket, 1)
    shows(console, re.compile(r"B/s · .*left"))
    choose(console, dropped, kept)
    console.sees("Already in the queue")
    console.submit("Close")
    until(console, lambda: len(proxy.parts()) >= 6, "the fourth request hangs")
    console.open("buckets")
    shows(console, "16.0 MiB of 24.0 MiB")
    assert proxy.parts() == [1, 1, 2, 2, 3, 4]

    console.button("Pause dropped").press("Enter")
    expect(console.button("Resume dropped")).to_be_focused()
    console.click("Pause all")
    reaches(console, "0 of 2 files uploaded, 2 paused")
    proxy.release()
    console.click("Cancel dropped")
    until_parts(console, s3, bucket, 1)
    assert proxy.writes == []
    console.click("Resume kept")
    reaches(console, "1 file uploaded, 1 cancelled")
    assert are_stored(s3, bucket, kept)
    assert (proxy.parts(), keys(s3, bucket), open_uploads(s3, bucket)) == ([2, 3, 4], {"kept"}, [])


def test_a_queue_of_100000_files_keeps_few_rows_and_is_cancelled_at_once(console, proxy, s3, bucket, make):
    proxy.hold("put", 2)
    choose(console, make("large", PART + 1))
    until_parts(console, s3, bucket, 1)
    add_many = """async (bucket) => {
        const [{add, addBatch}, file] = [await import("./web/uploads/queue.js"), new File(["x"], "x")];
        await addBatch(async (batch) => { for (let n = 1; n < 100000; n++) add(batch, {bucket, key: `${n}`}, file); });
    }"""
    console.page.evaluate(add_many, bucket)
    reaches(console, "0 of 100,000 files uploaded")
    expect(console.card("Uploads").get_by_role("listitem")).to_have_count(24)
    console.click("Show all")
    console.sees("1 to 100 of 100,000")
    console.submit("Close")
    console.click("Cancel all")
    console.submit("Stop uploading")
    reaches(console, "0 files uploaded, 100,000 cancelled")
    until(console, lambda: not open_uploads(s3, bucket), "the upload is aborted")
    assert keys(s3, bucket) == set()


def test_parts_grow_so_that_no_file_has_more_than_10000(console):
    sizes = [10_000 * PART, 10_000 * PART + 1, 5 * 2**40]
    script = "async (sizes) => sizes.map((await import('./web/uploads/multipart.js')).partBytesFor)"
    assert console.page.evaluate(script, sizes) == [PART, 9 * 2**20, 525 * 2**20]


@pytest.mark.parametrize(
    ("change", "sent"), [("none", [3]), ("hidden edit", [1, 3]), ("edit", [1, 2, 3]), ("abort", [1, 2, 3])]
)
def test_after_a_reload_only_missing_or_different_parts_are_sent(console, proxy, s3, bucket, make, change, sent):
    film = make("film", 2 * PART + 1)
    proxy.hold(3)
    choose(console, film)
    until_parts(console, s3, bucket, 2)
    assert reload(console)
    proxy.release()
    before = film.stat()
    if "edit" in change:
        film.write_bytes(b"changed" + film.read_bytes()[7:])
    if change == "hidden edit":
        os.utime(film, ns=(before.st_atime_ns, before.st_mtime_ns))
    if change == "abort":
        s3.abort_multipart_upload(Bucket=bucket, Key="film", UploadId=open_uploads(s3, bucket)[0]["UploadId"])
    foreign = s3.create_multipart_upload(Bucket=bucket, Key="film", ChecksumAlgorithm="CRC32")["UploadId"]
    choose(console, film)
    reaches(console, "1 file uploaded")
    assert are_stored(s3, bucket, film)
    assert proxy.parts() == sent
    assert [upload["UploadId"] for upload in open_uploads(s3, bucket)] == [foreign]


def test_a_large_file_arrives_under_a_key_that_xml_cannot_hold(visit, store, s3, bucket, make):
    prefix, film = "\x01<UploadId>&/", make("film", PART + 1)
    console = visit(store, f"objects?bucket={bucket}&prefix={quote(prefix)}")
    choose(console, film)
    reaches(console, "1 file uploaded")
    assert zlib.crc32(read(s3, bucket, f"{prefix}film")) == zlib.crc32(film.read_bytes())


def test_an_existing_key_is_replaced_only_after_a_question(console, proxy, s3, bucket, make):
    files = large, one, two, late = make("large", PART + 1), make("one"), make("two"), make("late")
    for path in files:
        s3.put_object(Bucket=bucket, Key=path.name, Body=bytes(100))
    choose(console, *files)
    shows(console, "4 files already exist")
    console.click("Replace one")
    console.click("Skip two")
    console.click("Skip all")
    reaches(console, "1 file uploaded, 3 skipped")
    assert are_stored(s3, bucket, one)
    assert {read(s3, bucket, path.name) for path in (large, two, late)} == {bytes(100)}
    assert proxy.parts() == []

    proxy.rule = lambda write: "hold" if write.key == "late" else None
    choose(console, large, two, late)
    shows(console, "2 files already exist")
    console.click("Replace all")
    proxy.release()
    reaches(console, "3 files uploaded")
    assert are_stored(s3, bucket, *files)


def test_a_key_that_appears_during_the_upload_raises_the_question_too(console, proxy, s3, bucket, make):
    wanted = make("wanted", PART + 1)
    proxy.hold("complete")
    choose(console, wanted, make("unwanted", PART + 1))
    until_parts(console, s3, bucket, 4)
    for key in ("wanted", "unwanted"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"theirs")
    proxy.release()
    shows(console, "2 files already exist")
    console.click("Replace wanted")
    console.click("Skip unwanted")
    reaches(console, "1 file uploaded, 1 skipped")
    assert are_stored(s3, bucket, wanted)
    assert (read(s3, bucket, "unwanted"), proxy.parts()) == (b"theirs", [])
    until(console, lambda: not open_uploads(s3, bucket), "the skipped upload is aborted")


@pytest.mark.parametrize("fate", ["lose", "lose with 502"])
def test_a_lost_answer_is_neither_a_conflict_nor_a_failure(console, proxy, s3, bucket, make, fate):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    files = make("small"), make("large", PART + 1)
    proxy.rule = lambda write: fate if write.step != "begin" and proxy.writes.count(write) == 1 else None
    choose(console, *files)
    reaches(console, "2 files uploaded")
    assert are_stored(s3, bucket, *files)
    assert len(s3.list_object_versions(Bucket=bucket)["Versions"]) == 2


def test_a_user_who_may_only_create_objects_can_upload(visit, store, tenant, make):
    replacing = {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}}
    user = tenant.user("courier", allow("s3:PutObject", tenant.objects), deny("s3:PutObject", Condition=replacing))
    console = visit(store, f"objects?bucket={tenant.bucket}", who=user)
    files = make("small"), make("large", PART + 1)
    choose(console, make("file", PART), *files)
    console.click("Replace all")
    reaches(console, "2 of 3 files uploaded, 1 failed")
    shows(console, re.compile(r"right to replace this object\. AccessDenied · Request id \w+"))
    assert are_stored(tenant.s3, tenant.bucket, *files)
    assert read(tenant.s3, tenant.bucket, "file") == b"text"


def test_a_full_quota_is_explained_and_the_upload_can_be_retried(visit, store, s3, bucket, make):
    admin_cli(store).call("quota", "set", "--bucket", bucket, "--bytes", "10")
    console, files = visit(store, f"objects?bucket={bucket}"), (make("small"), make("large", 2 * PART))
    choose(console, *files)
    reaches(console, "0 of 2 files uploaded, 2 failed")
    expect(console.card("Uploads").get_by_text("ask for a higher quota")).to_have_count(2)
    admin_cli(store).call("quota", "set", "--bucket", bucket, "--bytes", str(100 * PART))
    console.click("Retry small")
    reaches(console, "1 of 2 files uploaded, 1 failed")
    console.click("Retry all")
    reaches(console, "2 files uploaded")
    assert are_stored(s3, bucket, *files)


def test_a_proxy_that_refuses_large_bodies_is_named(console, proxy, s3, bucket, make):
    proxy.rule = lambda write: {"refused": 413, "cut": "cut"}[write.key]
    choose(console, make("refused", PART), make("cut", PART))
    shows(console, re.compile(r"answered 413 .* let the proxy accept request bodies of 8\.0 MiB"))
    reaches(console, "0 of 2 files uploaded, 2 failed")
    shows(console, "The connection was cut. The gateway answers other requests.")
    assert keys(s3, bucket) == set()


def test_a_file_that_changes_or_vanishes_fails_and_can_be_chosen_again(console, proxy, s3, bucket, make):
    large, small, removed = make("large", 2 * PART), make("small"), make("removed")
    proxy.hold("put", 2)
    choose(console, large, small, removed)
    until_parts(console, s3, bucket, 1)
    console.click("Pause all")
    for path in (large, small):
        path.write_bytes(path.read_bytes()[::-1])
    removed.unlink()
    proxy.release()
    console.click("Resume all")
    reaches(console, "0 of 3 files uploaded, 3 failed")
    expect(console.card("Uploads").get_by_text("Choose it again")).to_have_count(3)
    assert keys(s3, bucket) == set()
    choose(console, large, small)
    reaches(console, "2 of 3 files uploaded, 1 failed")
    assert are_stored(s3, bucket, large, small)
    assert open_uploads(s3, bucket) == []


def test_the_queue_goes_on_after_a_new_sign_in(console, store, proxy, s3, bucket, make):
    film = make("film", 2 * PART)
    proxy.hold(2)
    choose(console, film)
    until_parts(console, s3, bucket, 1)
    console.context.clear_cookies()
    proxy.release()
    console.sees("Your sign-in has ended")
    console.sign_in(store)
    reaches(console, "1 file uploaded")
    assert are_stored(s3, bucket, film)
    assert set(proxy.parts()) == {2}


def test_uploads_go_on_after_the_gateway_is_killed(visit, own_server, proxy, make):
    s3, files = own_server.start().s3(retries=3), (make("film", 2 * PART), make("note"))
    s3.create_bucket(Bucket="films")
    console = visit(own_server, "objects?bucket=films", url=proxy.before(own_server))
    proxy.hold("put", 2)
    choose(console, *files)
    until_parts(console, s3, "films", 1)
    own_server.kill()
    proxy.release()
    shows(console, "The gateway does not answer. Trying again.")
    own_server.start()
    reaches(console, "2 files uploaded")
    assert are_stored(s3, "films", *files)


def test_the_queue_looks_right_and_leaves_the_page_uncovered(console, proxy, s3, bucket, make):
    s3.put_object(Bucket=bucket, Key="budget-2027.xlsx", Body=bytes(48_000))
    sizes = {"budget-2027.xlsx": 51_000, "site-plan.pdf": 2_400_000, "keynote.mp4": 6 * PART, "notes.md": 900}
    files = [make(name, size) for name, size in sizes.items()]
    drag(console, files)
    expect(console.page.get_by_text(f"Drop to upload to {bucket}/")).to_be_visible()
    console.examine("uploads-drop")
    fates = {("site-plan.pdf", "put"): 413, ("keynote.mp4", 2): "hold"}
    proxy.rule = lambda write: fates.get((write.key, write.step))
    drag(console, files, "drop")
    reaches(console, "1 of 4 files uploaded, 1 failed")
    shows(console, "1 file already exists")
    console.examine("uploads-queue")
    page, panel = console.page.get_by_role("main").bounding_box(), console.card("Uploads").bounding_box()
    assert page["y"] + page["height"] <= panel["y"]
    console.click("Skip all")
    reaches(console, "1 of 4 files uploaded, 1 failed, 1 skipped")
    console.click("List of uploads")
    expect(console.card("Uploads").get_by_role("list")).to_be_hidden()
    console.examine("uploads-collapsed")
