"""RSA public keys in `cairn admin` and in IAM, and the ids that OCI's clients need."""

import configparser
import json
import re
from contextlib import closing
from functools import cache

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness.accounts import AdminCli, Keys, Refused, admin_cli
from harness.console_http import Visitor
from harness.identity import Tenant, allow, code_of, minio_admin
from harness.key_terms import add_public_key, new_key
from harness.oci import KeyPair
from harness.regions import SmallServer
from harness.upgrades import PreviousServer

pytestmark = pytest.mark.xdist_group("public keys")
# From `oci/config.py` of Oracle's SDK.
OCID = re.compile(r"^([0-9a-zA-Z-_]+[.:])([0-9a-zA-Z-_]*[.:]){3,}([0-9a-zA-Z-_]+)$")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with closing(SmallServer(tmp_path_factory.mktemp("public-keys"))) as server:
        yield server.start()


@cache
def pair(number: int = 0) -> KeyPair:
    return KeyPair()


def owner_in(tenant: Tenant, user: str) -> list[str]:
    return ["--account", tenant.account.account_id, "--user", user]


def test_a_public_key_is_added_with_its_settings_listed_and_deleted(server, tmp_path):
    admin, tenant, key = admin_cli(server), Tenant(server), pair()
    tenant.user("ann")
    ann = owner_in(tenant, "ann")
    (file := tmp_path / "key.pem").write_bytes(
        b"\xef\xbb\xbf" + key.public_bytes().replace(b"\n", b"\r\n") + b"OCI_API_KEY"
    )
    text = admin.text("public-key", "add", file, *ann, "--name", "laptop")
    (config := configparser.ConfigParser()).read_string(text)
    settings = config["DEFAULT"]
    assert list(settings) == ["user", "fingerprint", "tenancy", "region", "key_file"]
    assert (settings["fingerprint"], settings["region"]) == (key.fingerprint, server.region)
    assert OCID.match(settings["user"]) and OCID.match(settings["tenancy"])
    assert f"# namespace: AUTH_{tenant.account.account_id}\n" in text
    assert admin.text("public-key", "show", key.fingerprint, *ann) == text

    pkcs1 = key.private.public_key().public_bytes(Encoding.PEM, PublicFormat.PKCS1)
    assert add_public_key(admin, pkcs1, *ann)["config"] == text
    listed = admin.text("public-key", "list", *ann).splitlines()
    assert re.fullmatch(f"{key.fingerprint} +RSA[A-Z2-7]{{29}} +active +- +never +laptop", listed[1])
    admin.call("public-key", "delete", key.fingerprint, *ann)
    assert admin.call("public-key", "list", *ann) == {"keys": []}
    with pytest.raises(Refused, match="user 'ann' has no public key"):
        admin.call("public-key", "delete", key.fingerprint, *ann)


@pytest.mark.slow
def test_an_account_has_its_namespace_and_ids_for_its_compartments(server):
    admin = admin_cli(server)
    admin.call("account", "create", "lab", "--email", "lab@example.org", "--namespace", "lab")
    added = add_public_key(admin, pair().public_bytes(), "--account", "lab")
    assert added["namespace"] == "lab" and OCID.match(added["user"])
    assert admin.text("account", "compartment-id", "/", "--account", "lab") == f"{added['tenancy']}\n"
    ids = {
        admin.call("account", "compartment-id", path, "--account", account)["compartment_id"]
        for path in ("/finance", "/finance/eu.west")
        for account in ("lab", "root")
    }
    assert len(ids) == 4 and all(OCID.match(one) and one.startswith("ocid1.compartment.") for one in ids)
    with pytest.raises(Refused, match="without a slash at the end"):
        admin.call("account", "compartment-id", "/finance/")


@pytest.mark.slow
def test_a_wrong_file_is_refused_and_a_private_key_is_never_repeated(server):
    admin, tenant = admin_cli(server), Tenant(server)
    owner = ["--account", tenant.account.account_id]
    private = pair().private_pem()
    for text, message in [
        (private, "this is a private key"),
        (pair().public_bytes() + private, "this is a private key"),
        (KeyPair(rsa.generate_private_key(65537, 2047)).public_bytes(), "2047 bits, and must have 2048 to 4096"),
        (KeyPair(ec.generate_private_key(ec.SECP256R1())).public_bytes(), "not an RSA key"),
        (pair().public_bytes()[:300], "one PEM block"),
        (b"", "one PEM block"),
    ]:
        with pytest.raises(Refused, match=message) as refusal:
            add_public_key(admin, text, *owner)
        assert private.decode().splitlines()[1] not in refusal.value.said
    with pytest.raises(Refused, match="nobody"):
        add_public_key(admin, pair().public_bytes(), *owner, "--user", "nobody")
    visitor = Visitor(server.console_url).sign_in(Keys(server.access_key, server.secret_key))
    answer = visitor.admin("key/add-public", public_key=private.decode())
    assert answer.status == 400 and b"this is a private key" in answer.data and b"BEGIN" not in answer.data
    assert admin.call("public-key", "list", *owner) == {"keys": []}


@pytest.mark.slow
def test_public_keys_have_their_own_limit_and_stay_out_of_iams_answers(server):
    admin, tenant = admin_cli(server), Tenant(server)
    first = tenant.user("ann")
    ann = owner_in(tenant, "ann")
    added = [add_public_key(admin, pair(number).public_bytes(), *ann) for number in range(3)]
    with pytest.raises(Refused, match="at most 3 public keys"):
        add_public_key(admin, pair(3).public_bytes(), *ann)
    second = tenant.iam.create_access_key(UserName="ann")["AccessKey"]["AccessKeyId"]
    listed = tenant.iam.list_access_keys(UserName="ann")["AccessKeyMetadata"]
    assert {key["AccessKeyId"] for key in listed} == {first.access_key, second}

    access_key = added[0]["key"]["access_key"]
    assert re.search(f"{access_key} .* ann +public-key +active", admin.text("key", "list", "--all"))
    assert code_of(Keys(access_key, "any-secret").client(server).list_buckets) == "InvalidAccessKeyId"
    chosen = {"CAIRN_NEW_ACCESS_KEY": access_key, "CAIRN_NEW_SECRET_KEY": "a-chosen-secret"}
    with pytest.raises(Refused, match="choose another id"):
        new_key(AdminCli(server, variables=chosen), *ann)
    admin.call("key", "disable", access_key)
    with pytest.raises(Refused, match="is disabled"):
        add_public_key(admin, pair(0).public_bytes(), *ann)


@pytest.mark.slow
def test_a_public_key_survives_a_rename_and_goes_with_its_user(server):
    admin, tenant = admin_cli(server), Tenant(server)
    tenant.iam.create_user(UserName="ann")
    added = add_public_key(admin, pair().public_bytes(), *owner_in(tenant, "ann"))
    tenant.iam.update_user(UserName="ann", NewUserName="anna")
    anna = owner_in(tenant, "anna")
    assert admin.call("public-key", "show", pair().fingerprint, *anna)["config"] == added["config"]
    tenant.iam.delete_user(UserName="anna")
    tenant.iam.create_user(UserName="anna")
    assert admin.call("public-key", "list", *anna) == {"keys": []}
    assert added["key"]["access_key"] not in json.dumps(admin.call("key", "list", "--all"))
    assert add_public_key(admin, pair().public_bytes(), *anna)["user"] != added["user"]


@pytest.mark.slow
def test_a_public_key_is_no_administrators_key_and_outlasts_no_caller(server):
    admin = admin_cli(server)
    add_public_key(admin, pair().public_bytes())
    with pytest.raises(Refused, match="last active administrator key"):
        admin.call("key", "delete", server.access_key)
    keys, end = new_key(admin, "--expires", "1d")
    with pytest.raises(Refused, match="can only make keys that expire by then"):
        add_public_key(admin_cli(server, keys), pair(1).public_bytes())
    assert add_public_key(admin_cli(server, keys), pair(1).public_bytes(), "--expires", end)["key"]["expires"] == end


@pytest.mark.slow
def test_adding_a_public_key_through_iam_needs_the_right_to_create_a_key(server):
    tenant = Tenant(server)
    minio_admin(server).user_add("mia", "secret-of-mia")
    ann = tenant.user("ann", allow("iam:CreateAccessKey", tenant.arn("user/ann")))
    bob = tenant.user("bob")
    asked = {"Extended": "true", "PublicKey": pair().public_bytes().decode()}
    for keys, user, status in [
        (ann, "ann", 200),
        (ann, "bob", 403),
        (bob, "bob", 403),
        (Keys("mia", "secret-of-mia"), "mia", 403),
    ]:
        answer = Visitor(server.console_url).sign_in(keys).iam("CreateAccessKey", **asked, UserName=user)
        assert answer.status == status and b"SecretAccessKey" not in answer.data, (keys.access_key, user)


@pytest.mark.faults
def test_a_public_key_waits_for_a_finished_upgrade(tmp_path):
    with closing(PreviousServer(tmp_path)) as server:
        server.start()
        server.upgrade()
        with pytest.raises(Refused, match="needs a finished upgrade"):
            add_public_key(admin_cli(server), pair().public_bytes())
        server.finish_upgrade()
        add_public_key(admin_cli(server), pair().public_bytes())
