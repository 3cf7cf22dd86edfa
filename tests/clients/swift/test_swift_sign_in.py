"""Sign-in, tokens and HTTP Basic, and the port that carries them."""

import pytest

from harness.accounts import Keys, admin_cli
from harness.dialects import FROM_ELSEWHERE, TRUST_THE_TESTS, Port, dialect_server, tls_flags
from harness.errors import status_of
from harness.identity import Temporary, allow, deny, temporary
from harness.swift import AUTH_PATH, ask_for_token, sign_in
from harness.waiting import wait_until


def test_a_key_gets_a_token_and_the_url_of_its_account(dialects, tenant):
    answer = ask_for_token(Port(dialects.swift_url), tenant.account).expect(200)
    assert answer.header("X-Storage-Url") == f"{dialects.swift_url}/v1/AUTH_{tenant.account.account_id}"
    assert answer.header("X-Storage-Token") == answer.header("X-Auth-Token")
    assert 86_000 < int(answer.header("X-Auth-Token-Expires")) <= 86_400


def test_the_older_header_names_work(tenant, swift):
    pair = {"X-Storage-User": f"team:{tenant.account.access_key}", "X-Storage-Pass": tenant.account.secret_key}
    token = swift.port.send(swift.port.request("GET", AUTH_PATH, b"", pair, {})).expect(200).header("X-Auth-Token")
    swift.anonymous().head("", {"X-Storage-Token": token}).expect(204)


def test_a_wrong_secret_and_an_unknown_key_get_the_same_answer(tenant, swift):
    wrong, unknown = Keys(tenant.account.access_key, "wrong"), Keys("CAIRNUNKNOWN00000000", tenant.account.secret_key)
    for refuse in (lambda keys: ask_for_token(swift.port, keys), lambda keys: swift.with_basic(keys).get()):
        first, second = refuse(wrong).expect(401), refuse(unknown).expect(401)
        assert first.body == second.body and first.header("WWW-Authenticate")
    swift.port.send(swift.port.request("GET", AUTH_PATH, b"", {}, {})).expect(401)


def test_basic_needs_no_token(tenant, swift):
    assert swift.with_basic(tenant.account).read(f"{tenant.bucket}/file") == b"text"


def test_a_missing_or_changed_token_gets_401(tenant, swift):
    middle = len(swift.token) // 2
    changed = swift.token[:middle] + ("B" if swift.token[middle] == "A" else "A") + swift.token[middle + 1 :]
    for caller in (swift.anonymous(), *map(swift.with_token, [changed, swift.token[:-4], "x", "ä", "A" * 4000])):
        for path in ("", tenant.bucket, f"{tenant.bucket}/file"):
            assert caller.get(path).expect(401).header("WWW-Authenticate")


@pytest.mark.parametrize("verb", ["disable", "delete"])
def test_a_token_ends_with_its_key(dialects, tenant, verb):
    keys = tenant.account.key()
    swift = sign_in(dialects, keys)
    swift.head().expect(204)
    admin_cli(dialects).text("key", verb, keys.access_key)
    wait_until(lambda: swift.head().status == 401, "the token has ended")
    swift.with_basic(keys).head().expect(401)
    ask_for_token(swift.port, keys).expect(401)


def test_neither_kind_of_token_passes_for_the_other(dialects, tenant, swift):
    session = temporary(tenant.sts.get_session_token())
    assert status_of(session.client(dialects).list_buckets) == 200
    swift.with_token(session.token).get().expect(401)
    ask_for_token(swift.port, session).expect(401)
    for keys in (session, tenant.account):
        mixed = Temporary(keys.access_key, keys.secret_key, swift.token)
        assert status_of(mixed.client(dialects).list_buckets) in (400, 403)


def test_a_user_has_the_rights_of_its_policies(dialects, tenant):
    keys = tenant.user("reader", allow(["s3:GetObject", "s3:ListBucket"]), deny("s3:*", f"{tenant.objects}secret"))
    tenant.s3.put_object(Bucket=tenant.bucket, Key="secret")
    reader, bucket = sign_in(dialects, keys), tenant.bucket
    assert reader.read(f"{bucket}/file") == b"text"
    assert reader.names(bucket) == ["file", "secret"]
    for refused in (
        reader.get(),
        reader.post("", {"X-Account-Meta-Colour": "red"}),
        reader.put("another"),
        reader.post(bucket, {"X-Container-Meta-Colour": "red"}),
        reader.post(bucket, {"X-Container-Read": ".r:*"}),
        reader.delete(bucket),
        reader.get(f"{bucket}/secret"),
        reader.put(f"{bucket}/new"),
        reader.post(f"{bucket}/file", {"X-Object-Meta-Colour": "red"}),
        reader.call("COPY", f"{bucket}/file", headers={"Destination": f"{bucket}/copy"}),
        reader.delete(f"{bucket}/file"),
    ):
        refused.expect(403)


def test_a_token_opens_no_other_account(dialects, tenant, swift):
    stranger = sign_in(dialects, admin_cli(dialects).account())
    for path in ("", tenant.bucket, f"{tenant.bucket}/file"):
        stranger.visiting(swift).get(path).expect(403)
    stranger.visiting(swift).put("planted").expect(403)
    stranger.visiting(swift).post("", {"X-Account-Meta-Temp-URL-Key": "mine"}).expect(403)
    assert swift.names() == [tenant.bucket] and stranger.names() == []


def test_info_needs_no_sign_in_and_names_only_what_is_there(swift):
    info = swift.port.send(swift.port.request("GET", "/info", b"", {}, {})).expect(200).json()
    assert {"swift", "slo", "tempurl", "bulk_delete"} <= info.keys()
    assert not {"formpost", "staticweb", "bulk_upload", "versioned_writes", "symlink", "keystoneauth"} & info.keys()


@pytest.mark.parametrize(("setting", "here", "elsewhere"), [(None, 200, 403), ("true", 200, 200), ("false", 403, 403)])
def test_plain_http_from_other_machines_needs_the_operators_consent(tmp_path, setting, here, elsewhere):
    with dialect_server(tmp_path, *TRUST_THE_TESTS, *(["--insecure-dialects", setting] if setting else [])) as server:
        port = Port(server.swift_url)
        ask_for_token(port, server).expect(here)
        ask_for_token(port, server, FROM_ELSEWHERE).expect(elsewhere)
        behind_tls = ask_for_token(port, server, FROM_ELSEWHERE | {"X-Forwarded-Proto": "https"}).expect(200)
        assert behind_tls.header("X-Storage-Url").startswith("https://")
        path = behind_tls.header("X-Storage-Url").partition(port.host)[2]
        headers = FROM_ELSEWHERE | {"X-Auth-Token": behind_tls.header("X-Auth-Token")}
        port.send(port.request("GET", path, b"", headers, {"format": "json"})).expect(elsewhere)


def test_the_port_has_the_certificate_of_s3(tmp_path):
    with dialect_server(tmp_path, *tls_flags(tmp_path), "--insecure-dialects", "false") as server:
        port = Port(server.swift_url).with_tls(tmp_path / "ca.crt")
        assert ask_for_token(port, server).header("X-Storage-Url").startswith(f"{port.url}/v1/")
        swift = sign_in(server, port=port)
        path = f"{swift.new_container()}/file"
        swift.store(path)
        assert swift.read(path) == b"text"
