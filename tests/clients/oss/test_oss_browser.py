"""Direct uploads with ali-oss in Chromium, from a page of another origin."""

import base64
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from urllib.parse import urlsplit

import pytest

from harness import manual, oss_callbacks, oss_sts
from harness.browser import BYTES, Browser, allow_origin, page_bytes
from harness.deployment import OSS_DOMAIN
from harness.identity import Tenant
from harness.places import CACHE
from harness.processes import run
from harness.raw_http import send
from harness.regions import SmallServer
from harness.signing import plain
from harness.tiers import objects_in

pytestmark = [pytest.mark.client("chromium"), pytest.mark.xdist_group("ali-oss")]
app, receiver = oss_sts.app, oss_callbacks.receiver

SDK = CACHE / "npm-oss/node_modules/ali-oss/dist/aliyun-oss-sdk.min.js"
SIZE = 250_000
FILE = f'{BYTES} const file = new File([bytes({SIZE})], "cat.jpg", {{type: "image/jpeg"}});'
THANKS = {"Status": "OK"}

AFTER_THE_FIRST_UPLOAD = """
const inParts = await client.multipartUpload("users/ann/a b+ü.jpg", file, {partSize: 102400, callback});
const url = given.v4 ? await client.signatureUrlV4("GET", 60, {}, "file") : client.signatureUrl("file");
return {
  answers: [uploaded.data, inParts.data],
  read: [String((await client.get("file")).content), await (await fetch(url)).text()],
  listed: (await client.listV2({prefix: "users/"})).objects.map(object => object.name),
  refused: await client.put("users/bob/cat.jpg", file, {callback}).catch(error => error.code),
};
"""

# An application's server signs the form. Here the page does, with the same function of the SDK.
FORM = """
const now = new Date(), date = now.toISOString().replace(/[-:]|\\.\\d+/g, "");
const fields = {
  "x-oss-signature-version": "OSS4-HMAC-SHA256",
  "x-oss-credential": `${credentials.AccessKeyId}/${date.slice(0, 8)}/us-east-1/oss/aliyun_v4_request`,
  "x-oss-date": date,
  "x-oss-security-token": credentials.SecurityToken,
};
const conditions = [["starts-with", "$key", "users/ann/"], ["content-length-range", 1, file.size]];
conditions.push(...Object.entries(fields).map(([name, value]) => ({[name]: value})));
const policy = {expiration: new Date(+now + 600000).toISOString(), conditions};
fields.policy = btoa(JSON.stringify(policy));
fields["x-oss-signature"] = client.signPostObjectPolicyV4(policy, now);
fields.callback = btoa(JSON.stringify({callbackUrl: callback.url, callbackBody: callback.body}));
async function post(key, body) {
  const form = new FormData();
  for (const [name, value] of Object.entries({...fields, key, file: body})) form.append(name, value);
  const answer = await fetch(given.url, {method: "POST", body: form});
  return answer.status === 200 ? answer.json() : (await answer.text()).match(/<Code>(.*?)</)[1];
}
return [await post("users/ann/${filename}", file), await post("users/ann/large", new Blob([file, "!"]))];
"""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    settings = ["--outbound-allow", "127.0.0.1", "--oss-domain", OSS_DOMAIN]
    with closing(SmallServer(tmp_path_factory.mktemp("ali-oss"), extra=settings)) as server:
        yield server.start()


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    assert SDK.is_file(), "ali-oss is not installed: run tests/clients/install.py oss"
    folder = tmp_path_factory.mktemp("browser")
    with ThreadPoolExecutor(1) as tasks, closing(Browser(folder, f"*.{OSS_DOMAIN}")) as browser:
        assert browser.start(tasks).run(f"{SDK.read_text()}\nreturn typeof OSS;") == "function"
        yield browser


@pytest.fixture
def tenant(server, browser):
    tenant = Tenant(server)
    allow_origin(tenant.s3, tenant.bucket, browser.origin)
    return tenant


@pytest.fixture
def example(server, app, receiver):
    """The script of the manual, with a file and with credentials for the folder `users/ann`."""
    actions, resources = ["PutObject", "GetObject", "ListObjects"], ["*:*:B", "*:*:B/file", "*:*:B/users/ann/*"]
    credentials = oss_sts.assume(app, Policy=oss_sts.ram_policy(app, actions, resources))["Credentials"]
    own = {"oss.example.org:9000": f"{OSS_DOMAIN}:{server.port}", "https://app.example.org": f"http://{receiver.host}"}
    script = manual.block("ali-oss in a browser", language="js", replace={**own, "photos": app.bucket})
    return f"{FILE} const credentials = {json.dumps(credentials)}; {script}"


def assert_stored_and_reported(app, receiver, keys, folder):
    assert objects_in(app.s3, app.bucket) == {"file": b"text", **dict.fromkeys(keys, page_bytes(SIZE))}
    assert {app.s3.head_object(Bucket=app.bucket, Key=key)["ContentType"] for key in keys} == {"image/jpeg"}
    assert [call.form() for call in receiver.calls] == [{"key": key, "size": str(SIZE)} for key in keys]
    for call in receiver.calls:
        url = urlsplit(base64.b64decode(call.headers["x-oss-pub-key-url"]).decode())
        # Only the browser can resolve the name of the host.
        key = send(app.store.address, plain("GET", url.path, url.netloc, [(url.query, None)]))
        (folder / "key").write_bytes(key.body)
        (folder / "signature").write_bytes(base64.b64decode(call.headers["Authorization"]))
        verify = ["openssl", "dgst", "-md5", "-verify", "key", "-signature", "signature"]
        assert run(verify, input=b"/uploaded\n" + call.body, cwd=folder).stdout == b"Verified OK\n"


@pytest.mark.parametrize("variant", ["v4", "v1", "IP address"])
def test_a_page_uploads_with_a_token_and_the_application_is_called(browser, app, receiver, example, tmp_path, variant):
    if variant == "v1":
        example = example.replace("authorizationV4: true,", "")
    if variant == "IP address":
        example = example.replace(OSS_DOMAIN, "127.0.0.1").replace("new OSS({", "new OSS({sldEnable: true,")
    keys = ["users/ann/cat.jpg", "users/ann/a b+ü.jpg"]
    result = browser.run(example + AFTER_THE_FIRST_UPLOAD, v4=variant != "v1")
    assert result == {"answers": [THANKS] * 2, "read": ["text"] * 2, "listed": sorted(keys), "refused": "AccessDenied"}
    assert_stored_and_reported(app, receiver, keys, tmp_path)


def test_a_page_posts_a_form_and_the_application_is_called(server, browser, app, receiver, example, tmp_path):
    script = example.partition("const uploaded")[0] + FORM
    assert browser.run(script, url=f"http://{app.bucket}.{OSS_DOMAIN}:{server.port}/") == [THANKS, "EntityTooLarge"]
    assert_stored_and_reported(app, receiver, ["users/ann/cat.jpg"], tmp_path)
