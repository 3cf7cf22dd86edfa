"""A web page uploads objects to a store at a different origin. The page runs in headless Chromium, which enforces the
CORS rules."""

import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.browser import BYTES, Browser, allow_origin, page_bytes
from harness.dropin import dropin
from harness.places import CACHE
from harness.processes import run

pytestmark = pytest.mark.client("chromium")

PART = 5 << 20


@pytest.fixture(scope="module")
def browser(work_directory):
    """One browser for all tests. Each test has its own bucket, so the browser's cache cannot affect other tests."""
    directory = work_directory / "browser"
    directory.mkdir(exist_ok=True)
    with ThreadPoolExecutor(1) as tasks:
        found = Browser(directory)
        try:
            yield found.start(tasks)
        finally:
            found.close()


@pytest.fixture
def open_bucket(s3, bucket, browser):
    """A bucket with a CORS rule that allows direct uploads."""
    allow_origin(s3, bucket, browser.origin)
    return bucket


PUT = """
const answer = await fetch(given.url, {method: "PUT", body: given.body, headers: {"Content-Type": "text/x-page"}});
return {status: answer.status, etag: answer.headers.get("ETag"), text: await answer.text()};
"""


def put_url(s3, bucket, key="from a page é"):
    """Returns a presigned URL for a PUT."""
    return s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": key, "ContentType": "text/x-page"})


def test_a_page_puts_to_a_presigned_url(browser, s3, open_bucket):
    answer = browser.run(PUT, url=put_url(s3, open_bucket), body="from the page")
    found = s3.get_object(Bucket=open_bucket, Key="from a page é")
    assert answer == {"status": 200, "etag": found["ETag"], "text": ""}
    assert (found["Body"].read(), found["ContentType"]) == (b"from the page", "text/x-page")


def test_a_page_can_read_from_a_presigned_url(browser, s3, open_bucket):
    s3.put_object(Bucket=open_bucket, Key="key", Body=b"to be read")
    url = s3.generate_presigned_url("get_object", {"Bucket": open_bucket, "Key": "key"})
    assert browser.run("return await (await fetch(given.url)).text();", url=url) == "to be read"


def test_a_page_can_read_the_error_of_a_refused_request(browser, s3, open_bucket):
    url = put_url(s3, open_bucket).replace("Signature=", "Signature=0")
    answer = browser.run(PUT, url=url, body="x")
    assert answer["status"] == 403 and "<Code>SignatureDoesNotMatch</Code>" in answer["text"]
    missing = s3.generate_presigned_url("get_object", {"Bucket": open_bucket, "Key": "missing"})
    script = "const answer = await fetch(given.url); return [answer.status, await answer.text()];"
    status, text = browser.run(script, url=missing)
    assert status == 404 and "<Code>NoSuchKey</Code>" in text


def test_the_browser_blocks_uploads_to_a_bucket_without_cors_rules(browser, s3, bucket):
    answer = browser.run(PUT, url=put_url(s3, bucket), body="x")
    assert answer["failed"] == "TypeError", answer
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket), "the browser sent the file after a refused preflight"


def test_the_browser_blocks_uploads_if_the_cors_rule_names_another_origin(browser, s3, bucket):
    allow_origin(s3, bucket, "http://127.0.0.3:8080")
    answer = browser.run(PUT, url=put_url(s3, bucket), body="x")
    assert answer["failed"] == "TypeError", answer
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_a_header_that_is_not_exposed_stays_hidden(browser, s3, bucket):
    allow_origin(s3, bucket, "*", ExposeHeaders=[])
    answer = browser.run(PUT, url=put_url(s3, bucket), body="x")
    assert (answer["status"], answer["etag"]) == (200, None)


FORM_DATA = """
const form = new FormData();
for (const [name, value] of Object.entries(given.fields)) form.append(name, value);
form.append("file", new File([bytes(given.length)], "a picture.bin", {type: "image/png"}));
const answer = await fetch(given.url, {method: "POST", body: form});
return {status: answer.status, etag: answer.headers.get("ETag"), text: await answer.text()};
"""


@pytest.mark.parametrize("length", [100, 3_000_000], ids=["inline", "stripes"])
def test_a_page_posts_form_data(browser, s3, open_bucket, length):
    wanted = {"success_action_status": "201", "Content-Type": "image/png"}
    conditions = [{name: value} for name, value in wanted.items()] + [["content-length-range", 1, length]]
    form = s3.generate_presigned_post(open_bucket, "in/${filename}", wanted, conditions)
    answer = browser.run(BYTES + FORM_DATA, url=form["url"], fields=form["fields"], length=length)
    found = s3.get_object(Bucket=open_bucket, Key="in/a picture.bin")
    assert (answer["status"], answer["etag"]) == (201, found["ETag"]), answer
    assert "<Key>in/a picture.bin</Key>" in answer["text"]
    assert (found["Body"].read(), found["ContentType"]) == (page_bytes(length), "image/png")


def test_a_page_can_read_the_error_for_an_oversized_file(browser, s3, open_bucket):
    form = s3.generate_presigned_post(open_bucket, "key", Conditions=[["content-length-range", 1, 99]])
    answer = browser.run(BYTES + FORM_DATA, url=form["url"], fields=form["fields"], length=100)
    assert answer["status"] == 400 and "<Code>EntityTooLarge</Code>" in answer["text"]
    assert "Contents" not in s3.list_objects_v2(Bucket=open_bucket)


SUBMIT = """
const form = document.createElement("form");
Object.assign(form, {method: "POST", enctype: "multipart/form-data", action: given.url});
const add = properties => form.appendChild(Object.assign(document.createElement("input"), properties));
for (const [name, value] of Object.entries(given.fields)) add({type: "hidden", name, value});
const chosen = new DataTransfer();
chosen.items.add(new File([bytes(given.length)], "chosen.bin"));
add({type: "file", name: "file"}).files = chosen.files;
document.body.appendChild(form);
form.submit();
return new Promise(() => {});
"""


def test_a_submitted_form_redirects_back_to_the_page(browser, s3, bucket):
    """The browser itself submits the form and follows the redirect. CORS rules apply only to scripts, so the bucket
    needs none."""
    wanted = {"success_action_redirect": f"{browser.origin}/done"}
    form = s3.generate_presigned_post(bucket, "in/${filename}", wanted, [wanted])
    told = browser.run(BYTES + SUBMIT, url=form["url"], fields=form["fields"], length=200_000)
    found = s3.get_object(Bucket=bucket, Key="in/chosen.bin")
    assert told == {"bucket": bucket, "key": "in/chosen.bin", "etag": found["ETag"]}
    assert found["Body"].read() == page_bytes(200_000)


MULTIPART = """
const etags = await Promise.all(given.parts.map(async ({url, length}) => {
  const answer = await fetch(url, {method: "PUT", body: new Blob([bytes(length)])});
  if (answer.status !== 200) throw new Error(await answer.text());
  return answer.headers.get("ETag");
}));
const parts = etags.map((etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`);
const body = `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`;
const answer = await fetch(given.complete, {method: "POST", body: new Blob([body])});
return {etags, status: answer.status, text: await answer.text()};
"""


def test_a_page_uploads_in_parts(browser, s3, open_bucket):
    at = {"Bucket": open_bucket, "Key": "large"}
    at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    lengths = (PART, PART, 1000)
    parts = [
        {"url": s3.generate_presigned_url("upload_part", {**at, "PartNumber": number}), "length": length}
        for number, length in enumerate(lengths, 1)
    ]
    complete = s3.generate_presigned_url("complete_multipart_upload", at)
    answer = browser.run(BYTES + MULTIPART, parts=parts, complete=complete)
    assert (answer["status"], len(answer["etags"])) == (200, 3), answer
    assert "<CompleteMultipartUploadResult" in answer["text"]
    body = s3.get_object(Bucket=open_bucket, Key="large")["Body"].read()
    assert body == b"".join(page_bytes(length) for length in lengths)


# An application's server, written for MinIO. It changes none of the SDK's defaults.
PRESIGN = """
const {S3Client, GetObjectCommand, PutObjectCommand} = require("@aws-sdk/client-s3");
const {getSignedUrl} = require("@aws-sdk/s3-request-presigner");
const client = new S3Client({endpoint: process.env.ENDPOINT, region: "auto", forcePathStyle: true});
const at = {Bucket: "site", Key: "from a page é"};
const commands = [new PutObjectCommand({...at, ContentType: "text/x-page"}), new GetObjectCommand(at)];
Promise.all(commands.map(command => getSignedUrl(client, command))).then(urls => console.log(JSON.stringify(urls)));
"""


@pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")
def test_a_page_uploads_to_the_dropin_with_a_url_of_the_unchanged_javascript_sdk(browser, links):
    with dropin(links, "pages") as store:
        environment = store.environment(ENDPOINT=store.endpoint)
        put, get = json.loads(run(["node", "-e", PRESIGN], environment, cwd=CACHE / "npm").stdout)
        assert "%2Fauto%2Fs3%2F" in put and "x-amz-checksum-crc32=AAAAAA%3D%3D" in put
        answer = browser.run(PUT, url=put, body="from the page")
        assert answer.get("status") == 200, answer
        found = store.s3().get_object(Bucket="site", Key="from a page é")
        assert (found["Body"].read(), found["ContentType"]) == (b"from the page", "text/x-page")
        assert answer["etag"] == found["ETag"]
        download = 'return await (await fetch(given.url, {credentials: "include"})).text();'
        assert browser.run(download, url=get) == "from the page"
