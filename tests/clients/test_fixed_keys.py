"""`cairn admin key create` takes a fixed key pair from the environment or from files."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest

from harness.accounts import AdminCli, Keys, Refused, admin_cli, admin_url, create_fixed_key, new_account, random_name
from harness.errors import refused
from harness.raw_http import send
from harness.releases import PREVIOUS_BINARY, format_of, running
from harness.signing import plain

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs the admin API")


@pytest.fixture
def account(store):
    return new_account(store)


@pytest.fixture
def keys():
    return Keys(random_name("app") + "@example.org", random_name("s3cret/+=\"'"))


def owner(account, user=None):
    return ["--account", account.account_id, *(["--user", user.name] if user else [])]


def key_ids(account, user=None):
    return {key["access_key"] for key in account.admin.call("key", "list", *owner(account, user))["keys"]}


def account_of(keys, store):
    return keys.client(store).list_buckets()["Owner"]["ID"]


def test_a_fixed_pair_works_at_once_and_the_script_can_run_again(store, account, keys):
    with refused(403, "InvalidAccessKeyId"):
        account_of(keys, store)
    made = create_fixed_key(store, keys, *owner(account))
    assert made == {"account_id": account.account_id, "user_name": None, "access_key": keys.access_key, "is_new": True}
    assert account_of(keys, store) == account.canonical_id
    # The account has its two active keys now, and the limit does not stop a repetition.
    assert create_fixed_key(store, keys, *owner(account)) == {**made, "is_new": False}
    assert key_ids(account) == {account.access_key, keys.access_key}
    with pytest.raises(Refused, match="TooManyKeys"):
        create_fixed_key(store, Keys(random_name("third"), keys.secret_key), *owner(account))


def test_scripts_that_run_at_the_same_time_make_one_key(store, account, keys):
    with ThreadPoolExecutor(3) as pool:
        made = list(pool.map(lambda _: create_fixed_key(store, keys, *owner(account))["is_new"], range(3)))
    assert sorted(made) == [False, False, True]


def test_a_user_gets_a_pair_from_files(store, account, keys, tmp_path):
    user = account.user()
    (tmp_path / "access").write_text(keys.access_key + "\r\n")
    (tmp_path / "secret").write_text(keys.secret_key + "\n")
    files = {f"CAIRN_NEW_{half.upper()}_KEY_FILE": str(tmp_path / half) for half in ("access", "secret")}
    said = AdminCli(store, variables=files).text("key", "create", *owner(account, user))
    assert keys.access_key in said and keys.secret_key not in said
    assert keys.client(store, "sts").get_caller_identity()["Arn"] == user.arn


def test_an_existing_key_is_never_changed(store, account, keys):
    user, stranger = account.user(), new_account(store)
    create_fixed_key(store, keys, *owner(account))
    for taken, by in [
        (keys, owner(account, user)),
        (keys, owner(stranger)),
        (Keys(store.access_key, keys.secret_key), owner(stranger)),
        (Keys(store.access_key, store.secret_key), owner(stranger)),
    ]:
        with pytest.raises(Refused, match=r"EntityAlreadyExists.*belongs to another account or user"):
            create_fixed_key(store, taken, *by)
    for taken, by in [(keys, owner(account)), (store, [])]:
        with pytest.raises(Refused, match="with another secret"):
            create_fixed_key(store, Keys(taken.access_key, "another-secret"), *by)
    assert account_of(keys, store) == account.canonical_id

    account.admin.call("key", "disable", keys.access_key)
    with pytest.raises(Refused, match="is disabled"):
        create_fixed_key(store, keys, *owner(account))
    listed = account.admin.call("key", "list", *owner(account))["keys"]
    assert [key["state"] for key in listed if key["access_key"] == keys.access_key] == ["disabled"]

    account.admin.call("key", "delete", keys.access_key)
    changed = Keys(keys.access_key, "another-secret")
    create_fixed_key(store, changed, *owner(stranger))
    assert account_of(changed, store) == stranger.canonical_id
    with refused(403, "SignatureDoesNotMatch"):
        account_of(keys, store)


def test_a_weak_malformed_or_incomplete_pair_makes_no_key(store, account):
    for access_key, secret_key, reason in [
        ("app", "", "the secret key is empty"),
        ("app", "short", "has 5 characters"),
        ("app", "s" + "e" * 128, "has 129 characters"),
        ("app", "two words here", "has spaces"),
        ("app", "MinioAdmin", "publicly known"),
        ("app", "zzzzzzzzzzzz", "single character"),
        ("application", "Application", "the access key itself"),
        ("", "a-good-secret", "the access key is empty"),
        ("a/b:c,d", "a-good-secret", "3 to 128 letters"),
        ("a" * 129, "a-good-secret", "3 to 128 letters"),
        (os.fsdecode(b"app\xff"), os.fsdecode(b"a-good-secret\xff"), "3 to 128 letters"),
    ]:
        with pytest.raises(Refused, match=f"InvalidKeyPair.*{reason}"):
            create_fixed_key(store, Keys(access_key, secret_key), *owner(account))
    half = {"CAIRN_NEW_ACCESS_KEY": "app"}
    for variables, reason in [
        (half, "must be set together"),
        ({**half, "CAIRN_NEW_SECRET_KEY_FILE": "/no/such/file"}, "cannot read /no/such/file"),
        ({**half, "CAIRN_NEW_ACCESS_KEY_FILE": "file"}, "are both set"),
    ]:
        with pytest.raises(Refused, match=reason):
            AdminCli(store, variables=variables).call("key", "create", *owner(account))
    with pytest.raises(Refused, match="unexpected argument '--secret-key'"):
        account.admin.call("key", "create", "--secret-key", "a-good-secret")
    assert key_ids(account) == {account.access_key}


def test_no_log_and_no_answer_has_the_secret(own_server):
    own_server.disk_count, own_server.extra = 1, ["--log-level", "debug,openraft=error"]
    server, admin = own_server.start(), urlsplit(admin_url(own_server))
    secret = "8675309867530986"
    for status, document in [
        (200, {"access_key": "app", "secret_key": secret}),
        (409, {"access_key": "app", "secret_key": secret + "0"}),
        (400, {"access_key": secret, "secret_key": secret}),
        (400, {"access_key": secret + "/", "secret_key": "swapped-halves"}),
        (400, {"access_key": "app", "secret_key": int(secret)}),
        (400, {"access_key": "app", "secret": secret}),
    ]:
        request = plain("POST", "/admin/v1/key/import", admin.netloc, body=json.dumps(document).encode())
        answer = send((admin.hostname, admin.port), server.signer(service="cairn-admin").sign(request))
        assert answer.status == status and secret.encode() not in answer.body, answer
    assert server.stop() == 0
    log = server.daemon.log_path.read_text()
    assert 'created_key="app"' in log and secret not in log


@pytest.mark.faults
def test_a_gateway_of_the_previous_release_never_makes_another_key(own_server, keys):
    if not PREVIOUS_BINARY:
        pytest.skip("needs CAIRN_PREVIOUS_BIN")
    with running({"CAIRN_BIN": PREVIOUS_BINARY}):
        server = own_server.start()
    expected = {server.access_key}
    if format_of(server.disks()[0]) == 1:  # release 0.1.0 has no fixed keys
        with pytest.raises(Refused, match=r"NoSuchOperation.*upgrade the server first"):
            create_fixed_key(server, keys)
    else:
        create_fixed_key(server, keys)
        expected.add(keys.access_key)
    assert {key["access_key"] for key in admin_cli(server).call("key", "list")["keys"]} == expected
