"""The callback of an upload. `bad_inputs/oss_callbacks.py` has the refusals."""

import base64
import hashlib
import io
import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from urllib.parse import unquote

import alibabacloud_oss_v2 as sdk2
import oss2
import pytest
import urllib3
from PIL import Image

from harness import oss_callbacks
from harness.accounts import new_bucket_name
from harness.forms import document, encoded
from harness.identity import deny, policy
from harness.oss_callbacks import ANSWERS, THANKS
from harness.oss_clients import crc64, oss_bucket, oss_refused, oss_v2
from harness.oss_forms import form_v1
from harness.oss_signing import oss_signer
from harness.raw_http import parse_xml, send
from harness.regions import SmallServer
from harness.signing import plain
from harness.waiting import wait_until

pytestmark = pytest.mark.xdist_group("callback")

receiver = oss_callbacks.receiver


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with closing(SmallServer(tmp_path_factory.mktemp("callback"), extra=["--outbound-allow", "127.0.0.1"])) as server:
        yield server.start()


@pytest.fixture
def photos(server):
    bucket = oss_bucket(server, new_bucket_name(), signature="v1")
    bucket.create_bucket()
    return bucket


def callback(url, body="key=${object}", **more):
    return encoded(json.dumps({"callbackUrl": url, "callbackBody": body, **more}))


def by_put(_, photos, key, data, text, variables):
    headers = {"x-oss-callback": text, "x-oss-callback-var": encoded(json.dumps(variables))}
    result = photos.put_object(key, data, headers)
    return result.status, result.headers, result.resp.read()


def by_url(_, photos, key, data, text, variables):
    query, headers = {"callback": text, "callback-var": encoded(json.dumps(variables))}, {"Content-Type": "image/png"}
    url = photos.sign_url("PUT", key, 60, dict(headers), query)
    answer = urllib3.request("PUT", url, body=data, headers=headers, timeout=30)
    return answer.status, answer.headers, answer.data


def by_form(server, photos, key, data, text, variables):
    fields = [("key", key), *form_v1(oss_signer(server), document([])), ("callback", text), *variables.items()]
    fields.append(("file", ("file", data, "image/png")))
    answer = urllib3.request("POST", f"{server.endpoint}/{photos.bucket_name}", fields=fields, timeout=30)
    return answer.status, answer.headers, answer.data


def by_parts(_, photos, key, data, text, variables):
    upload = photos.init_multipart_upload(key).upload_id
    parts = [oss2.models.PartInfo(1, photos.upload_part(key, upload, 1, data).etag)]
    headers = {"x-oss-callback": text, "x-oss-callback-var": encoded(json.dumps(variables))}
    result = photos.complete_multipart_upload(key, upload, parts, headers)
    return result.status, result.headers, result.resp.read()


each_upload = pytest.mark.parametrize("upload", [by_put, by_url, by_form, by_parts])


def openssl_accepts(server, call, folder, added=b""):
    url = base64.b64decode(call.headers["x-oss-pub-key-url"]).decode()
    assert url == f"{server.endpoint}/?callbackPublicKey"
    (folder / "key").write_bytes(urllib3.request("GET", url).data)
    (folder / "signature").write_bytes(base64.b64decode(call.headers["Authorization"]))
    path, mark, query = call.path.partition("?")
    text = f"{unquote(path)}{mark}{query}\n".encode() + call.body + added
    command = ["openssl", "dgst", "-md5", "-verify", "key", "-signature", "signature"]
    return subprocess.run(command, input=text, cwd=folder, capture_output=True, check=False).returncode == 0


@each_upload
def test_the_receiver_gets_a_signed_call_and_the_uploader_its_answer(server, photos, receiver, tmp_path, upload):
    key, data = "a&size=1 ü.png", b"not a picture"
    names = ["bucket", "object", "etag", "size", "mimeType", "crc64", "imageInfo.width", "x:user", "x:absent"]
    body = "&".join(f"{name}=${{{name}}}" for name in names)
    text = callback(f"http://{receiver.host}/up%20loads?to=a%2Fb", body, callbackHost="app.test")
    status, headers, answer = upload(server, photos, key, data, text, {"x:user": "${size}"})
    assert (status, headers["Content-Type"], answer) == (200, "application/json", THANKS)
    [call], etag, crc = receiver.calls, photos.head_object(key).etag, str(crc64(data))
    assert (headers["ETag"], headers["x-oss-hash-crc64ecma"]) == (f'"{etag}"', crc)
    values = [photos.bucket_name, key, etag, "13", "image/png", crc, "", "${size}", ""]
    assert call.form() == dict(zip(names, values, strict=True))
    assert (call.path, call.headers["Host"]) == ("/up%20loads?to=a%2Fb", "app.test")
    assert openssl_accepts(server, call, tmp_path) and not openssl_accepts(server, call, tmp_path, b"&")


def test_a_host_beyond_ascii_arrives_as_utf_8(server, photos, receiver):
    status, _, _ = by_put(server, photos, "k", b"x", callback(receiver.host, callbackHost="bücher.test"), {})
    assert status == 200
    [call] = receiver.calls
    assert call.headers["Host"].encode("latin-1") == "bücher.test".encode()


def test_a_json_body_has_escaped_values(server, photos, receiver):
    key, md5 = 'a"b\\c', base64.b64encode(hashlib.md5(b"text").digest()).decode()
    body = r'{"bare":${object},"quoted":"\"${object}","size":${size},"md5":${contentMd5},"none":${x:none}}'
    text = callback(receiver.host, body, callbackBodyType="application/json")
    request = sdk2.PutObjectRequest(bucket=photos.bucket_name, key=key, body=b"text", callback=text)
    assert oss_v2(server).put_object(request).callback_result == THANKS.decode()
    [call] = receiver.calls
    assert call.headers["Content-Type"] == "application/json"
    assert json.loads(call.body) == {"bare": key, "quoted": f'"{key}', "size": 4, "md5": md5, "none": ""}


@each_upload
def test_a_callback_describes_a_picture_also_if_it_is_encrypted(server, photos, receiver, seeded_random, upload):
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    server.s3().put_bucket_encryption(Bucket=photos.bucket_name, ServerSideEncryptionConfiguration=rules)
    text = callback(receiver.host, "${imageInfo.width} ${imageInfo.height} ${imageInfo.format}")
    for kind, size in (("PNG", (4, 3)), ("JPEG", (1200, 900))):
        Image.frombytes("RGB", size, seeded_random.randbytes(3 * size[0] * size[1])).save(file := io.BytesIO(), kind)
        assert upload(server, photos, "picture", file.getvalue(), text, {})[0] == 200
    assert [call.body for call in receiver.calls] == [b"4 3 png", b"1200 900 jpg"]


@each_upload
def test_a_failed_callback_gives_203_and_keeps_the_object(server, photos, receiver, upload):
    paths = ["/error", "/moved", "/text", "/huge"]
    for path in paths:
        status, headers, answer = upload(server, photos, "file", path.encode(), callback(receiver.host + path), {})
        assert (status, parse_xml(answer).findtext("Code")) == (203, "CallbackFailed")
        assert headers["x-oss-hash-crc64ecma"] == str(crc64(path.encode()))
        assert photos.get_object("file").read() == path.encode()
    assert [call.path for call in receiver.calls] == paths


def test_receivers_are_tried_until_one_succeeds(server, photos, receiver):
    text = callback(";".join(receiver.host + path for path in ("/error", "/large", "/unused")))
    status, _, answer = by_put(server, photos, "file", b"text", text, {})
    assert (status, answer) == ANSWERS["/large"]
    with oss_refused(409, "FileAlreadyExists"):
        photos.put_object("file", b"new", {"x-oss-callback": text, "x-oss-forbid-overwrite": "true"})
    assert [call.path for call in receiver.calls] == ["/error", "/large"]


def test_a_hanging_receiver_delays_only_its_uploader(server, photos, receiver):
    text = callback(f"{receiver.host}/hang")
    with ThreadPoolExecutor(4) as pool:
        began = time.monotonic()
        hanging = [pool.submit(way, server, photos, "file", b"old", text, {}) for way in (by_put, by_form, by_parts)]
        wait_until(lambda: len(receiver.calls) == 3, "the callbacks have arrived")
        arrived = time.monotonic()
        assert photos.get_object("file").read() == b"old"
        assert by_put(server, photos, "file", b"new", callback(receiver.host), {})[0] == 200
        assert not any(upload.done() for upload in hanging)
        assert [upload.result()[0] for upload in hanging] == [203] * 3
        assert began + 5 <= time.monotonic() < arrived + 8


@each_upload
def test_a_policy_can_forbid_callbacks(server, photos, receiver, upload):
    statement = deny("s3:PutObject", f"arn:aws:s3:::{photos.bucket_name}/*", Principal="*")
    statement["Condition"] = {"Bool": {"cairn:Callback": "true"}}
    server.s3().put_bucket_policy(Bucket=photos.bucket_name, Policy=policy(statement))
    try:
        status = upload(server, photos, "file", b"text", callback(receiver.host), {})[0]
    except oss2.exceptions.AccessDenied as error:
        status = error.status
    assert (status, photos.object_exists("file"), receiver.calls) == (403, False, [])
    photos.put_object("file", b"text")


def test_a_callback_obeys_outbound_allow(store, bucket, receiver):
    status, _, answer = by_put(store, oss_bucket(store, bucket), "file", b"text", callback(receiver.host), {})
    assert (status, b"outbound-allow" in answer, receiver.calls) == (203, True, [])


def public_key(store, gateway=0):
    answer = send(store.address_of(gateway), plain("GET", "/?callbackPublicKey", store.host))
    assert answer.body.startswith(b"-----BEGIN PUBLIC KEY-----"), answer
    return answer.body


def test_all_gateways_have_one_key(store):
    with ThreadPoolExecutor(2) as pool:
        assert len(set(pool.map(public_key, [store] * 2, [0, 1]))) == 1


def test_the_key_outlives_a_restart(server):
    before = public_key(server)
    server.stop()
    assert public_key(server.start()) == before
