"""Access without a token: temporary URLs, public containers and referers."""

import base64

import pytest

from harness.accounts import admin_cli
from harness.bucket_policies import PUBLIC_BLOCK
from harness.identity import allow, deny
from harness.processes import http_status
from harness.swift import sign_in
from harness.waiting import wait_until

KEY = "a key of the tests"
ACCOUNT_KEY, CONTAINER_KEY = "X-Account-Meta-Temp-URL-Key", "X-Container-Meta-Temp-URL-Key"


@pytest.fixture
def container(swift):
    name = swift.new_container()
    for key in ("file", "shared/one", "secret"):
        swift.store(f"{name}/{key}", key.encode())
    return name


@pytest.fixture
def visitor(swift):
    """An anonymous caller of an account that has the key `KEY`."""
    swift.post("", {ACCOUNT_KEY: KEY}).expect(204)
    return swift.anonymous()


@pytest.mark.parametrize("digest", ["sha1", "sha256", "sha512"])
def test_a_temporary_url_opens_one_object_for_one_method(swift, visitor, container, digest):
    path = f"{container}/file"
    signed = swift.temporary(KEY, "GET", path, digest=digest)
    got = visitor.get(path, **signed).expect(200)
    assert got.body == b"file" and got.header("Content-Disposition").startswith('attachment; filename="file"')
    visitor.head(path, **signed).expect(200)
    encoded = base64.urlsafe_b64encode(bytes.fromhex(signed["temp_url_sig"])).decode()
    visitor.get(path, **signed | {"temp_url_sig": f"{digest}:{encoded}"}).expect(200)
    for refused in (
        visitor.put(path, b"new", **signed),
        visitor.post(path, {}, **signed),
        visitor.delete(path, **signed),
        visitor.get(f"{container}/secret", **signed),
        visitor.get(container, **signed),
        visitor.get(path, **signed | {"temp_url_expires": int(signed["temp_url_expires"]) + 1}),
        visitor.get(path, **swift.temporary("another key", "GET", path, digest=digest)),
        visitor.get(path, **swift.temporary(KEY, "GET", path, seconds=-5, digest=digest)),
        visitor.get(path, temp_url_sig=signed["temp_url_sig"]),
        visitor.get(path, temp_url_sig="ä", temp_url_expires="soon"),
    ):
        refused.expect(401)


def test_a_temporary_url_writes_and_deletes(swift, visitor, container):
    path = f"{container}/new ä"
    signed = swift.temporary(KEY, "PUT", path)
    visitor.put(path, b"new", **signed).expect(201)
    visitor.get(path, **signed).expect(401)
    assert swift.read(path) == b"new"
    visitor.delete(path, **swift.temporary(KEY, "DELETE", path)).expect(204)


def test_a_prefix_opens_only_the_names_that_begin_with_it(swift, visitor, container):
    signed = swift.temporary(KEY, "GET", f"{container}/shared/", is_prefix=True)
    assert visitor.get(f"{container}/shared/one", **signed).expect(200).body == b"shared/one"
    visitor.get(f"{container}/secret", **signed).expect(401)
    visitor.get(f"{container}/secret", **signed | {"temp_url_prefix": "s"}).expect(401)
    visitor.get(f"{container}/shared/../secret", **signed).expect(401, 404)
    visitor.get(container, **signed).expect(401)


def test_a_temporary_url_hides_private_metadata_and_takes_a_file_name(swift, visitor, container):
    path = f"{container}/file"
    swift.post(path, {"X-Object-Meta-Owner": "alice", "X-Object-Meta-Public-Title": "cat"}).expect(202)
    got = visitor.get(path, filename='a"\r\nX-Planted: 1', **swift.temporary(KEY, "GET", path)).expect(200)
    assert got.with_prefix("x-object-meta-") == {"public-title": "cat"}
    assert got.header("X-Planted") is None and "%22%0D%0AX-Planted" in got.header("Content-Disposition")


def test_both_keys_of_account_and_container_sign_until_they_are_removed(swift, container):
    path, elsewhere = f"{container}/file", f"{swift.new_container()}/file"
    swift.store(elsewhere)
    for owner, name in [
        ("", ACCOUNT_KEY),
        ("", f"{ACCOUNT_KEY}-2"),
        (container, CONTAINER_KEY),
        (container, f"{CONTAINER_KEY}-2"),
    ]:
        swift.post(owner, {name: name}).expect(204)
        assert swift.head(owner).header(name) == name
        signed = swift.temporary(name, "GET", path)
        swift.anonymous().get(path, **signed).expect(200)
        swift.anonymous().get(elsewhere, **swift.temporary(name, "GET", elsewhere)).expect(401 if owner else 200)
        swift.post(owner, {name: ""}).expect(204)
        wait_until(lambda signed=signed: swift.anonymous().get(path, **signed).status == 401, "the URL has ended")


def test_an_upload_url_reads_no_other_object(swift, visitor, container):
    path, secret = f"{container}/upload", f"{container}/secret"
    signed = swift.temporary(KEY, "PUT", path)
    manifest = f'[{{"path": "/{secret}"}}]'.encode()
    for refused in (
        visitor.put(path, b"", {"X-Copy-From": secret}, **signed),
        visitor.put(path, b"", {"X-Object-Manifest": secret}, **signed),
        visitor.put(path, manifest, **signed, **{"multipart-manifest": "put"}),
        visitor.call("COPY", secret, b"", {"Destination": path}, swift.temporary(KEY, "GET", secret)),
        visitor.post(
            f"{container}/file", {"X-Object-Manifest": secret}, **swift.temporary(KEY, "POST", f"{container}/file")
        ),
    ):
        refused.expect(400, 401, 403)
    swift.head(path).expect(404)
    assert swift.read(f"{container}/file") == b"file"


def test_a_delete_url_deletes_no_segment(swift, visitor, container):
    path = f"{container}/large"
    swift.put_static(path, [f"{container}/secret"]).expect(201)
    visitor.delete(path, **swift.temporary(KEY, "DELETE", path), **{"multipart-manifest": "delete"})
    assert swift.read(f"{container}/secret") == b"secret"


def test_the_key_of_a_container_reads_no_segment_in_another(swift, visitor, container):
    front = swift.new_container({CONTAINER_KEY: "narrow"})
    swift.store(f"{front}/own", b"own")
    swift.put_static(f"{front}/near", [f"{front}/own"]).expect(201)
    assert visitor.get(f"{front}/near", **swift.temporary("narrow", "GET", f"{front}/near")).expect(200).body == b"own"
    swift.put_static(f"{front}/static", [f"{container}/secret"]).expect(201)
    swift.put_dynamic(f"{front}/dynamic", f"{container}/secret").expect(201)
    for path in (f"{front}/static", f"{front}/dynamic"):
        assert visitor.get(path, **swift.temporary(KEY, "GET", path)).expect(200).body == b"secret"
        visitor.get(path, **swift.temporary("narrow", "GET", path)).expect(401, 403, 409)


def test_a_temporary_url_has_the_rights_of_the_keys_setter_and_ends_with_it(dialects, tenant, swift, container):
    keys = tenant.user("setter", allow("s3:*"), deny("s3:GetObject", f"arn:aws:s3:::{container}/secret"))
    sign_in(dialects, keys).post(container, {CONTAINER_KEY: KEY}).expect(204)

    def status(key):
        return swift.anonymous().get(f"{container}/{key}", **swift.temporary(KEY, "GET", f"{container}/{key}")).status

    assert status("file") == 200
    assert status("secret") in (401, 403)
    admin_cli(dialects).text("key", "disable", keys.access_key)
    wait_until(lambda: status("file") == 401, "the URL has ended")


def test_a_user_does_not_see_a_key_with_more_rights(dialects, tenant, swift, visitor, container):
    swift.post(container, {CONTAINER_KEY: KEY}).expect(204)
    user = sign_in(
        dialects, tenant.user("curious", allow("s3:*"), deny("s3:GetObject", f"arn:aws:s3:::{container}/secret"))
    )
    for answer in (user.head(), user.get(), user.head(container), user.get(container)):
        assert KEY not in str(answer.expect(200, 204).headers)


def test_an_acl_opens_the_objects_and_then_the_listing(swift, container):
    anybody = swift.anonymous()

    def opened():
        return [anybody.get(path).status for path in (f"{container}/file", container)]

    assert opened() == [401, 401]
    for acl, expected in {".r:*": [200, 401], ".r:*,.rlistings": [200, 200], "": [401, 401]}.items():
        swift.post(container, {"X-Container-Read": acl, CONTAINER_KEY: KEY}).expect(204)
        assert swift.head(container).header("X-Container-Read") == (acl or None)
        assert opened() == expected
        shown = anybody.head(container)
        assert shown.header(CONTAINER_KEY) is None and shown.header("X-Container-Read") is None
        for refused in (
            anybody.put(f"{container}/new"),
            anybody.delete(f"{container}/file"),
            anybody.post(container, {}),
        ):
            refused.expect(401)


def test_a_public_container_is_public_for_s3_too(dialects, swift, container):
    swift.post(container, {"X-Container-Read": ".r:*"}).expect(204)
    assert [http_status(f"{dialects.endpoint}/{container}{tail}") for tail in ("/file", "")] == [200, 403]


def test_referers_are_admitted_and_refused(swift, container):
    def statuses(acl):
        swift.post(container, {"X-Container-Read": acl}).expect(204)
        referers = [{"Referer": f"http://{host}/page"} for host in ("a.test", "www.a.test", "b.test", "b.test/a.test")]
        swift.get(f"{container}/file").expect(200)
        return [swift.anonymous().get(f"{container}/file", headers).status for headers in [*referers, {}]]

    assert statuses(".r:a.test") == [200, 401, 401, 401, 401]
    assert statuses(".r:.a.test") == [401, 200, 401, 401, 401]
    assert statuses(".r:*,.r:-b.test") == [200, 200, 401, 401, 200]
    swift.post(container, {"X-Container-Read": ".r:"}).expect(400)


def test_referer_rules_hold_for_a_temporary_url(swift, visitor, container):
    """Swift exempts such a URL. Here the hosts are the bucket's referer rules, which guard every kind of link."""
    swift.post(container, {"X-Container-Read": ".r:a.test"}).expect(204)
    signed = swift.temporary(KEY, "GET", f"{container}/file")
    visitor.get(f"{container}/file", {"Referer": "http://a.test/"}, **signed).expect(200)
    assert b"referer" in visitor.get(f"{container}/file", **signed).expect(401).body.lower()


def test_public_access_blocks_hold(tenant, swift, container):
    def block(**switches):
        tenant.s3.put_public_access_block(Bucket=container, PublicAccessBlockConfiguration=PUBLIC_BLOCK | switches)

    block(BlockPublicAcls=True)
    for acl in (".r:*", ".r:a.test"):
        swift.post(container, {"X-Container-Read": acl}).expect(403)
        swift.put(container, headers={"X-Container-Read": acl}).expect(403)
    block()
    swift.post(container, {"X-Container-Read": ".r:*,.rlistings"}).expect(204)
    swift.anonymous().get(f"{container}/file").expect(200)
    block(IgnorePublicAcls=True)
    swift.anonymous().get(f"{container}/file").expect(401)
    swift.anonymous().get(container).expect(401)


def test_a_repeated_put_keeps_the_acl(swift, container):
    swift.post(container, {"X-Container-Read": ".r:*", "X-Container-Meta-Colour": "red"}).expect(204)
    swift.put(container).expect(202)
    head = swift.head(container)
    assert (head.header("X-Container-Read"), head.header("X-Container-Meta-Colour")) == (".r:*", "red")
