"""Accounts and containers: listings, counts, metadata, names and bulk delete."""

import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from harness.accounts import admin_cli, new_account, random_name
from harness.bucket_policies import aws, set_policy, statement
from harness.compartments import compartment
from harness.lifecycle import keys_of, set_versioning
from harness.swift import md5, sign_in
from harness.waiting import wait_until

AWKWARD_NAMES = [
    '"quoted"',
    "</name><name>x",
    "<script>alert(1)</script>",
    "]]>",
    "a&amp;b",
    "back\\slash",
    "50%2F+ ?#",
]
AWKWARD_NAMES += ["tab\there", "ä/☃", "😀"]
AWKWARD_TYPE = 'text/x-odd;note="<a>&\'"'
TREE = ["a", "b/1", "b/2", "b/deep/3", "c/1", "d"]


def filled(swift, names):
    container = swift.new_container()
    for name in names:
        swift.store(f"{container}/{name}")
    return container


def test_a_container_is_made_filled_and_deleted(swift):
    name = swift.new_container()
    swift.put(name).expect(202)
    swift.get(name).expect(204)
    assert swift.listing(name) == []
    swift.store(f"{name}/file", b"12345", {"Content-Type": "text/plain"})
    head = swift.head(name).expect(204)
    assert (head.header("X-Container-Object-Count"), head.header("X-Container-Bytes-Used")) == ("1", "5")
    [entry] = swift.listing(name)
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}", entry.pop("last_modified"))
    assert entry == {"name": "file", "bytes": 5, "hash": md5(b"12345"), "content_type": "text/plain"}
    swift.delete(name).expect(409)
    swift.delete(f"{name}/file").expect(204)
    swift.delete(f"{name}/file").expect(404)
    swift.delete(name).expect(204)
    for answer in (swift.get(name), swift.head(name), swift.post(name, {}), swift.delete(name), swift.put(f"{name}/a")):
        answer.expect(404)


def test_an_account_counts_its_containers(tenant, swift):
    name = filled(swift, ["a", "b"])
    head = swift.head().expect(204)
    counts = [head.header(f"X-Account-{what}") for what in ("Container-Count", "Object-Count", "Bytes-Used")]
    assert counts == ["2", "3", "12"]
    assert [(one["name"], one["count"], one["bytes"]) for one in swift.listing()] == [
        (name, 2, 8),
        (tenant.bucket, 1, 4),
    ]
    assert swift.names(marker=name) == [tenant.bucket]
    assert swift.names(limit=1) == swift.names(prefix="swift") == swift.names(end_marker=tenant.bucket) == [name]


def test_names_and_types_stay_text_in_every_format(swift):
    container = swift.new_container()
    for name in AWKWARD_NAMES:
        swift.store(f"{container}/{name}", name.encode(), {"Content-Type": AWKWARD_TYPE})
        assert swift.read(f"{container}/{name}") == name.encode()
    names = sorted(AWKWARD_NAMES, key=str.encode)
    expected = [(name, AWKWARD_TYPE) for name in names]
    assert [(entry["name"], entry["content_type"]) for entry in swift.listing(container)] == expected
    xml = swift.get(container, format="xml").expect(200)
    root = ElementTree.fromstring(xml.body)
    assert (root.tag, root.get("name")) == ("container", container)
    assert [(entry.findtext("name"), entry.findtext("content_type")) for entry in root] == expected
    plain = swift.get(container).expect(200)
    assert plain.body.decode() == "".join(f"{name}\n" for name in names)
    assert plain.header("Content-Type") == "text/plain; charset=utf-8"
    folders = ElementTree.fromstring(swift.get(container, format="xml", delimiter=">").body).findall("subdir")
    assert [(one.get("name"), one.findtext("name")) for one in folders] == [
        (n, n) for n in ("</name>", "<script>", "]]>")
    ]


def test_accept_chooses_the_format(swift):
    container = filled(swift, ["a"])
    for kind in ("application/json", "application/xml", "text/xml", "text/plain"):
        assert swift.get(container, {"Accept": kind}).header("Content-Type") == f"{kind}; charset=utf-8"
    swift.get(container, {"Accept": "image/png"}).expect(406)


def test_parameters_select_the_names(swift):
    container = filled(swift, TREE)
    for query, expected in [
        ({"prefix": "b/"}, ["b/1", "b/2", "b/deep/3"]),
        ({"delimiter": "/"}, ["a", "b/", "c/", "d"]),
        ({"delimiter": "/", "prefix": "b/"}, ["b/1", "b/2", "b/deep/"]),
        ({"delimiter": "/", "marker": "b/"}, ["c/", "d"]),
        ({"delimiter": "/", "limit": 2}, ["a", "b/"]),
        ({"marker": "b/1", "end_marker": "c/1"}, ["b/2", "b/deep/3"]),
        ({"path": "b"}, ["b/1", "b/2"]),
        ({"limit": 0}, []),
        ({"reverse": "true"}, TREE[::-1]),
        ({"reverse": "true", "marker": "c/1", "end_marker": "a", "limit": 2}, ["b/deep/3", "b/2"]),
        ({"reverse": "true", "delimiter": "/"}, ["d", "c/", "b/", "a"]),
    ]:
        assert swift.names(container, **query) == expected, query
    swift.get(container, limit=10_001).expect(412)


def test_a_page_is_full_also_beyond_a_thousand_names_and_between_delete_markers(tenant, swift):
    container = swift.new_container()
    set_versioning(tenant.s3, container)
    names = [f"{number:04}" for number in range(1_300)]
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda name: swift.store(f"{container}/{name}", b""), names))
    assert swift.names(container) == names
    assert swift.names(container, limit=1_001) == names[:1_001]
    assert swift.names(container, marker="0099", limit=1_100) == names[100:1_200]
    assert swift.bulk_delete([f"{container}/{name}" for name in names[5:1_200]])["Number Deleted"] == 1_195
    assert swift.names(container, limit=10) == names[:5] + names[1_200:1_205]


@pytest.mark.parametrize("kind", ["Account", "Container"])
def test_a_post_merges_metadata(swift, kind):
    path, meta = swift.new_container() if kind == "Container" else "", f"X-{kind}-Meta-"
    swift.post(path, {f"{meta}One": "1", f"{meta}Two": "2", f"{meta}Three": "3", f"{meta}Snow": "☃"}).expect(204)
    swift.post(path, {f"{meta}One": "", f"X-Remove-{kind}-Meta-Two": "x", f"{meta}Four": "4"}).expect(204)
    for answer in (swift.head(path), swift.get(path)):
        assert answer.with_prefix(meta.lower()) == {"three": "3", "four": "4", "snow": "☃"}


@pytest.mark.parametrize("kind", ["Account", "Container", "Object"])
def test_metadata_has_the_limits_of_swift(swift, kind):
    container = filled(swift, ["file"])
    path, meta = {"Account": "", "Container": container, "Object": f"{container}/file"}[kind], f"X-{kind}-Meta-"
    for too_much in (
        {meta + "n" * 129: "v"},
        {f"{meta}n": "v" * 257},
        {f"{meta}{number}": "v" for number in range(91)},
        {f"{meta}{number}": "v" * 256 for number in range(16)},
        {meta: "v"},
    ):
        swift.post(path, too_much).expect(400)
    assert swift.head(path).with_prefix(meta.lower()) == {}
    fitting = {"n" * 128: "v" * 256} | {str(number): "v" * 39 for number in range(89)}
    swift.post(path, {meta + name: value for name, value in fitting.items()}).expect(202, 204)
    assert swift.head(path).with_prefix(meta.lower()) == fitting
    if kind != "Object":
        swift.post(path, {f"{meta}One-More": "v"}).expect(400)


def test_a_wide_name_is_a_bucket_for_s3_too(dialects, tenant, swift):
    name = random_name("My_Files.v2")
    swift.put(name).expect(201)
    swift.store(f"{name}/file")
    swift.head(name.lower()).expect(404)
    s3 = tenant.account.client(dialects, s3={"addressing_style": "path"})
    assert s3.get_object(Bucket=name, Key="file")["Body"].read() == b"text"
    assert name in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def test_a_name_that_cannot_be_stored_gets_the_rule(swift):
    for name in ("with space", "ä", "a:b", "..", "a" * 257):
        assert b"letters" in swift.put(name).expect(400).body, name


def test_segments_never_go_into_the_container_of_another_account(dialects, tenant, swift):
    """The other account has taken the name first, and invites the tenant to write."""
    other, name = new_account(dialects), f"{tenant.bucket}_segments"
    sign_in(dialects, other).put(name).expect(201)
    s3 = other.client(dialects, s3={"addressing_style": "path"})
    everything = [statement(name, "Allow", aws(tenant.account), "s3:*", path) for path in ("", "/*")]
    set_policy(s3, name, *everything)
    s3.put_object(Bucket=name, Key="planted", Body=b"planted")
    for answer in (
        swift.put(name),
        swift.put(f"{name}/segment", b"private"),
        swift.put(f"{name}/copy", headers={"X-Copy-From": f"{tenant.bucket}/file"}),
        swift.get(f"{name}/planted"),
        swift.put_static(f"{tenant.bucket}/static", [f"{name}/planted"]),
        swift.put_dynamic(f"{tenant.bucket}/dynamic", f"{name}/p"),
    ):
        answer.expect(400, 403, 404, 409)
    assert keys_of(s3, name) == ["planted"]


def test_accounts_with_namespaces_have_containers_of_the_same_name(dialects):
    accounts = [admin_cli(dialects).account(None, "--namespace", random_name("ns").replace("-", "")) for _ in range(2)]
    callers = [sign_in(dialects, account) for account in accounts]
    for number, swift in enumerate(callers):
        swift.put("Backup_segments").expect(201)
        swift.store("Backup_segments/file", bytes([number]))
    assert [swift.read("Backup_segments/file") for swift in callers] == [b"\0", b"\1"]
    assert replace(callers[1], account_path=f"/v1/{accounts[1].namespace}").read("Backup_segments/file") == b"\1"


def test_a_new_container_lands_in_the_default_compartment_for_swift(dialects, tenant, swift):
    admin_cli(dialects).text("account", "set-compartment", tenant.account.account_id, "/swift", "--swift")
    name = random_name("by-s3")
    tenant.s3.create_bucket(Bucket=name)
    assert compartment(dialects, tenant.account, "show", name) == "/"
    wait_until(
        lambda: compartment(dialects, tenant.account, "show", swift.new_container()) == "/swift", "the default applies"
    )


def test_bulk_delete_counts_and_names_its_failures(swift):
    container, full = filled(swift, ["a b", "ä%", "kept"]), filled(swift, ["file"])
    empty = swift.new_container()
    report = swift.bulk_delete([f"/{container}/a b", f"{container}/ä%", f"{container}/absent", empty, full])
    assert (report["Number Deleted"], report["Number Not Found"]) == (3, 1)
    assert (report["Response Status"], report["Errors"]) == ("400 Bad Request", [[full, "409 Conflict"]])
    assert swift.names(container) == ["kept"]
    swift.head(empty).expect(404)


def test_bulk_delete_has_a_limit_and_three_formats(swift):
    container = filled(swift, ["kept"])
    assert swift.bulk_delete([f"{container}/kept"] * 10_001)["Response Status"].startswith("413")
    assert swift.names(container) == ["kept"]

    def answer(kind):
        headers = {"Accept": kind, "Content-Type": "text/plain"}
        return (
            swift.call("POST", "", f"{container}/%3Cabsent".encode(), headers, {"bulk-delete": None}).expect(200).body
        )

    assert b"Number Not Found: 1\n" in answer("text/plain")
    assert ElementTree.fromstring(answer("application/xml").strip()).findtext("number_not_found") == "1"


def test_bulk_delete_needs_the_right_on_each_object(dialects, tenant, swift):
    swift.store(f"{tenant.bucket}/open")
    rights = statement(tenant.bucket, "Allow", None, ["s3:DeleteObject", "s3:GetObject"], "/open")
    report = sign_in(dialects, tenant.user("cleaner", rights)).bulk_delete(
        [f"{tenant.bucket}/{n}" for n in ("file", "open")]
    )
    assert (report["Number Deleted"], report["Errors"]) == (1, [[f"{tenant.bucket}/file", "403 Forbidden"]])
    assert swift.names(tenant.bucket) == ["file"]
