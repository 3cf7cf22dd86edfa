"""V1 and S3's version 2 have the same signature. The holder of a URL must gain nothing from rewriting it."""

from urllib.parse import quote, urlsplit

import pytest

from harness.oss_clients import oss_bucket
from harness.pictures import b64, opened, saved, scene
from harness.raw_http import send
from harness.signing import plain

PHOTO = saved(scene(20, 10), "png")
REFUSED = (403, "SignatureDoesNotMatch")


@pytest.fixture
def v1(store, bucket):
    client = oss_bucket(store, bucket, signature="v1")
    client.put_object("photo", PHOTO)
    return client


@pytest.fixture
def presign(s3, bucket):
    return lambda operation, **given: s3.generate_presigned_url(operation, {"Bucket": bucket, **given})


@pytest.fixture
def reuse(store, bucket):
    """Sends another request with the credentials of a URL, and returns the status and the error code."""

    def reuse(url, method, target, vendor="OSS"):
        pairs = dict(pair.partition("=")[::2] for pair in urlsplit(url).query.split("&"))
        key = pairs.get("AWSAccessKeyId") or pairs["OSSAccessKeyId"]
        query = f"{vendor}AccessKeyId={key}&Expires={pairs['Expires']}&Signature={pairs['Signature']}"
        path = f"/{bucket}/{target}{'&' if '?' in target else '?'}{query}"
        answer = send(store.address, plain(method, path, store.host))
        return answer.status, answer.error_code() if answer.status >= 400 else None

    return reuse


def test_a_chosen_upload_id_does_not_make_a_copy(v1, bucket, presign, reuse):
    upload = v1.init_multipart_upload("new").upload_id
    chosen = f"{upload}&x-oss-copy-source=/{bucket}/photo"
    url = presign("upload_part", Key="new", PartNumber=1, UploadId=chosen)
    assert reuse(url, "PUT", f"new?partNumber=1&uploadId={chosen}") == REFUSED
    assert v1.list_parts("new", upload).parts == []


def test_a_chosen_download_name_reads_no_other_picture(v1, presign, reuse):
    chosen = f"inline&x-oss-process=image/watermark,image_{b64('secret')}"
    v1.put_object("secret", PHOTO)
    url = presign("get_object", Key="photo", ResponseContentDisposition=chosen)
    assert reuse(url, "GET", f"photo?response-content-disposition={chosen}") == REFUSED


@pytest.mark.parametrize(
    "added", ["x-oss-copy-source=/{}/photo", "X-OSS-Object-Acl=public-read", "symlink&x-oss-symlink-target=photo"]
)
def test_a_chosen_key_adds_no_header(v1, bucket, reuse, added):
    key = f"new?{added.format(bucket)}"
    assert reuse(v1.sign_url("PUT", key, 60), "PUT", key) == REFUSED
    assert not v1.object_exists("new")


@pytest.mark.parametrize("added", [("x-oss-process", "image/resize,w_4"), ("x-oss-traffic-limit", "819200")])
def test_a_parameter_of_oss_cannot_be_hidden_in_a_value_of_s3(v1, reuse, added):
    url = v1.sign_url("GET", "photo", 60, params=dict([("response-content-disposition", "inline"), added]))
    value = f"inline&{'='.join(added)}"
    assert reuse(url, "GET", f"photo?response-content-disposition={value}") == (200, None)
    assert reuse(url, "GET", f"photo?response-content-disposition={quote(value)}", "AWS") == REFUSED


def test_a_url_of_s3_reaches_no_second_key(presign, reuse):
    url = presign("put_object", Key="a b")
    assert [reuse(url, "PUT", "a%20b", "AWS"), reuse(url, "PUT", "a%2520b")] == [(200, None), REFUSED]


@pytest.mark.parametrize("target", ["photo?torrent", "photo%3Ftorrent"])
def test_a_url_of_s3_keeps_its_sub_resource(v1, presign, reuse, target):
    assert reuse(presign("get_object_torrent", Key="photo"), "GET", target) == REFUSED


def test_an_escaped_letter_in_a_key_is_not_decoded_by_s3(v1, reuse):
    assert reuse(v1.sign_url("GET", "%70hoto", 60), "GET", "%70hoto", "AWS") == REFUSED


def test_percent_signs_and_watermarks_work_where_they_are_unambiguous(v1):
    for key in ("100%", "50%off", "a %20"):
        v1.put_object_with_url(v1.sign_url("PUT", key, 60), PHOTO)
        url = v1.sign_url("GET", key, 60, params={"x-oss-process": f"image/watermark,image_{b64('photo')}"})
        assert opened(v1.get_object_with_url(url).read()).size == (20, 10)
