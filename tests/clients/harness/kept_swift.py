"""The things in the kept data that only Swift and OCI's API can store, and the check that they still work."""

from .accounts import Account
from .deployment import Deployment
from .oci import bucket_path, oci_caller
from .processes import http_answer
from .swift import sign_in

CONTAINER, HOLDER = "Large.Files", "Large.Files_segments"
SEGMENTS = {f"{HOLDER}/part/1": b"first " * 3_000, f"{HOLDER}/part/2": b"second"}
REFERER = {"Referer": "http://site.test/"}
ACCOUNT_HEADERS = {"X-Account-Meta-Team": "blue", "X-Account-Meta-Temp-URL-Key": "of the account"}
CONTAINER_HEADERS = {
    "X-Container-Meta-Colour": "red",
    "X-Container-Meta-Temp-URL-Key-2": "of the container",
    "X-Container-Read": ".r:site.test",
}


def keep_swift(store: Deployment) -> None:
    """Stores buckets with wide names, both kinds of manifest, metadata, keys of temporary URLs, a referer and a
    default compartment. A server must have opened its ports before its start."""
    store.admin.command("account", "set-compartment", "root", "/swift", "--swift")
    swift = sign_in(store.open_dialects())
    swift.post("", ACCOUNT_HEADERS).expect(204)
    swift.put(CONTAINER, headers=CONTAINER_HEADERS).expect(201)
    swift.put(HOLDER).expect(201)
    for path, body in SEGMENTS.items():
        swift.store(path, body)
    swift.store(f"{CONTAINER}/small")
    swift.put_static(f"{CONTAINER}/static", [*SEGMENTS]).expect(201)
    swift.put_dynamic(f"{CONTAINER}/dynamic", f"{HOLDER}/part/").expect(201)
    swift.store(f"{HOLDER}/link", preauthenticate(store).encode())


def preauthenticate(store: Deployment) -> str:
    """Stores a pre-authenticated request, and returns its path."""
    oci = oci_caller(store, Account(store.access_key, store.secret_key, account_id="root"))
    details = {"name": "kept", "accessType": "ObjectRead", "objectName": "link", "timeExpires": "2100-01-01T00:00:00Z"}
    return oci.call("POST", f"{bucket_path(oci.namespace(), HOLDER)}/p", details).expect(200).json()["accessUri"]


def check_swift(store: Deployment) -> None:
    assert store.admin.show("account", "show", "root")["swift_compartment"] == "/swift"
    swift = sign_in(store)
    for path, headers in {"": ACCOUNT_HEADERS, CONTAINER: CONTAINER_HEADERS}.items():
        head = swift.head(path).expect(204)
        assert {name: head.header(name) for name in headers} == headers
    for path in (f"{CONTAINER}/static", f"{CONTAINER}/dynamic"):
        signed = swift.temporary("of the account", "GET", path)
        assert swift.anonymous().get(path, REFERER, **signed).expect(200).body == b"".join(SEGMENTS.values())
    link = swift.read(f"{HOLDER}/link").decode()
    assert http_answer(store.oci_url + link) == (200, link)
    small = f"{CONTAINER}/small"
    swift.anonymous().get(small, REFERER).expect(200)
    swift.anonymous().get(small).expect(401)
