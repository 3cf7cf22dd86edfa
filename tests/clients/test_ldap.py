"""AssumeRoleWithLDAPIdentity against OpenLDAP, through minio-py."""

import re
import socket
import time
from contextlib import closing
from urllib.parse import urlencode

import pytest
import urllib3
from minio.credentials import LdapIdentityProvider

from harness import manual, sign_on
from harness.accounts import Refused, admin_cli
from harness.identity import Temporary, Tenant, allow, code_of, deny, policy
from harness.kept_data import FOLDER, restore
from harness.processes import free_port
from harness.regions import SmallServer
from harness.sign_on import GROUPS, PEOPLE, READER, READER_PASSWORD, SUFFIX, USER_PASSWORD
from harness.traces import receiving
from harness.waiting import wait_until

pytestmark = pytest.mark.xdist_group("ldap")

authority, slapd = sign_on.authority, sign_on.slapd


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with closing(SmallServer(tmp_path_factory.mktemp("ldap"))) as server:
        yield server.start()


def connect(store, slapd, *options):
    """Returns a new tenant in which the editors may read."""
    tenant = Tenant(store)
    bind = ["--bind-dn", READER, "--bind-password-file", slapd.password_file]
    tenant.admin("ldap", "set", *bind, "--user-base", PEOPLE, "--group-base", GROUPS, *options)
    admin_cli(store).call("ldap", "attach", "readonly", "--dn", slapd.editors.upper().replace(",", ", "))
    return tenant


def sign_in(store, name="alice", **options):
    given = LdapIdentityProvider(store.endpoint, name, USER_PASSWORD, **options).retrieve()
    return Temporary(given.access_key, given.secret_key, given.session_token)


def refusal(store, name, password):
    query = urlencode({"Action": "AssumeRoleWithLDAPIdentity", "LDAPUsername": name, "LDAPPassword": password})
    answer = urllib3.request("POST", f"{store.endpoint}/?{query}")
    assert USER_PASSWORD not in answer.data.decode()
    return answer.status, re.search("<Code>(.*)</Code>", answer.data.decode())[1]


def test_the_recipe_of_the_manual_lets_a_member_sign_in(server, slapd, authority, tmp_path):
    tenant = Tenant(server, admin_cli(server).account("sales"))
    names = {
        "ldaps://ldap.example.org": slapd.tls_url,
        "ca.pem": authority.pem,
        "http://127.0.0.1:9000": server.endpoint,
    }
    options = {"replace": names, "environment": manual.shell_of(server), "cwd": tmp_path}
    assert manual.block("LDAP", language="text") in manual.run("LDAP", "ldap set", **options)
    (tmp_path / "own-password").write_text(USER_PASSWORD)
    assert "<SessionToken>" in manual.run("LDAP", "curl", **options)
    assert tenant.rights(sign_in(server)) == "rwl"
    assert tenant.rights(sign_in(server, policy=policy(allow("s3:ListBucket")))) == "l"


@pytest.mark.slow
def test_a_session_does_not_reach_the_iam_user_of_the_same_name(server, slapd):
    tenant = connect(server, slapd, slapd.url, "--plain")
    own = allow("iam:*", tenant.arn("user/${aws:username}"))
    tenant.policy("own-keys", own, allow("iam:ListAccessKeys", tenant.arn("user/alice")))
    admin_cli(server).call("ldap", "attach", "own-keys", "--dn", slapd.editors)
    namesake = tenant.user("alice", allow("*"))
    iam = sign_in(server).client(server, "iam")
    assert code_of(iam.create_access_key, UserName="alice") == "AccessDenied"
    assert code_of(iam.delete_access_key, UserName="alice", AccessKeyId=namesake.access_key) == "AccessDenied"
    assert len(iam.list_access_keys(UserName="alice")["AccessKeyMetadata"]) == 1


@pytest.mark.slow
def test_a_user_who_leaves_a_group_or_the_directory_loses_those_rights(server, slapd, authority):
    tenant = connect(server, slapd, slapd.url, "--authority", authority.pem, "--recheck", "1s")
    home = tenant.policy("home", allow("s3:PutObject", f"arn:aws:s3:::{tenant.bucket}/${{aws:username}}"))
    admin_cli(server).call("ldap", "attach", "home", "--dn", slapd.alice)
    assert code_of(tenant.iam.delete_policy, PolicyArn=home) == "DeleteConflict"
    bob = slapd.user("bob")
    admin_cli(server).call("ldap", "attach", "readwrite", "--dn", bob)
    keys, of_bob = sign_in(server, " Alice"), sign_in(server, "bob").client(server).list_buckets
    assert (tenant.rights(keys), tenant.rights(keys, "alice"), code_of(of_bob)) == ("r", "w", None)
    slapd.change(slapd.editors, "changetype: modify", "delete: member", f"member: {slapd.alice}")
    slapd.change(bob, "changetype: delete")
    wait_until(lambda: (tenant.rights(keys), code_of(of_bob)) == ("", "InvalidToken"), "the rights are gone")
    assert tenant.rights(keys, "alice") == "w"


@pytest.mark.slow
def test_no_spelling_of_a_name_escapes_a_deny(server, slapd):
    filters = ["--user-filter", "(|(uid=%s)(mail=%s))", "--group-filter", "(memberUid=%s)"]
    tenant, bob = connect(server, slapd, slapd.url, "--plain", *filters), slapd.user("Bob")
    slapd.change(bob, "changetype: modify", "add: mail", "mail: b@example.org", "-", "add: uid", "uid: Alias")
    guests = slapd.change(f"cn=guests,{GROUPS}", "objectClass: posixGroup", "gidNumber: 1", "memberUid: Bob")
    tenant.policy("guest", deny("s3:PutObject", Condition={"StringEquals": {"aws:username": "bob"}}))
    admin_cli(server).call("ldap", "attach", "readwrite", "--dn", bob)
    admin_cli(server).call("ldap", "attach", "guest", "--dn", guests)
    for name in ("Bob", "bob", "\uff42ob", "b@example.org"):
        assert tenant.rights(sign_in(server, name)) == "rl", name
    with pytest.raises(Refused, match="name a user or a group"):
        admin_cli(server).call("ldap", "attach", "guest", "--dn", PEOPLE)


def test_a_user_needs_a_login_name_of_its_own(server, slapd):
    connect(server, slapd, slapd.url, "--plain", "--user-filter", "(|(mail=%s)(uid=%s))")
    assert refusal(server, "alice", "wrong") == refusal(server, "alice", USER_PASSWORD) == (403, "AccessDenied")
    mail = ["changetype: modify", "add: mail", "mail: a@example.org"]
    slapd.change(slapd.alice, *mail)
    assert sign_in(server).token
    slapd.change(slapd.user("twin"), *mail)
    assert refusal(server, "alice", USER_PASSWORD) == (403, "AccessDenied")
    with pytest.raises(Refused, match="must have no"):
        connect(server, slapd, slapd.url, "--plain", "--user-filter", "(mail=%s@*)")


def test_bad_names_and_passwords_are_refused(server, slapd):
    tenant = connect(server, slapd, slapd.url, "--plain")
    assert refusal(server, "alice", "") == (400, "ValidationError")
    assert refusal(server, "alice\0", USER_PASSWORD) == (400, "InvalidURI")
    assert refusal(server, "ali\nce", USER_PASSWORD) == (400, "ValidationError")
    assert refusal(server, "alice", "wrong") == (403, "AccessDenied")
    slapd.user("without-policy")
    for name in ("nobody", "without-policy", "al*", "alice)(uid=*", "\\61lice"):
        assert refusal(server, name, USER_PASSWORD) == (403, "AccessDenied"), name
    admin_cli(server).call("ldap", "attach", "writeonly", "--dn", slapd.group("odd", slapd.user("o(d)d*%d")))
    assert tenant.rights(sign_in(server, "o(d)d*%d")) == "w"


@pytest.mark.slow
def test_bad_settings_are_not_stored_and_sessions_outlast_a_short_outage(server, slapd):
    tenant, admin = connect(server, slapd, slapd.url, "--plain"), admin_cli(server)
    for options, message in [
        ([slapd.url], "UnknownIssuer"),
        ([slapd.tls_url], "UnknownIssuer"),
        (["127.0.0.1"], "ldaps://"),
        ([slapd.url, "--plain", "--user-filter", "(uid=alice)"], "%s"),
        ([slapd.url, "--plain", "--recheck", "1h"], "5min"),
    ]:
        with pytest.raises(Refused, match=message):
            connect(server, slapd, *options)
    with pytest.raises(Refused, match="there is no LDAP entry"):
        admin.call("ldap", "attach", "readonly", "--dn", f"cn=editor,{GROUPS}")
    keys = sign_in(server)
    slapd.daemon.kill()
    assert refusal(server, "alice", USER_PASSWORD) == (400, "IDPCommunicationError")
    assert tenant.rights(keys) == "r"
    admin.call("ldap", "detach", "readonly", "--dn", slapd.editors)
    assert code_of(keys.client(server).list_buckets) == "InvalidToken"


def test_a_silent_server_delays_only_the_first_call(server, slapd):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        silent, closed = f"ldap://127.0.0.1:{listener.getsockname()[1]}", f"ldap://127.0.0.1:{free_port()}"
        tenant = connect(server, slapd, silent, f"{closed},{slapd.url}", "--plain")
        began = time.monotonic()
        keys = sign_in(server)
        assert time.monotonic() - began < 2 and tenant.rights(keys) == "r"
    assert refusal(server, "alice", "wrong") == (403, "AccessDenied")
    failing = admin_cli(server).call("ldap", "test")["failing_servers"]
    assert [text.split(": ")[0] for text in failing] == [silent, closed]


def test_a_wrong_password_for_searches_goes_to_two_servers_at_most(server, slapd):
    slapd.password_file.write_text("mistyped")
    with socket.create_server(("127.0.0.1", 0)) as third:
        with pytest.raises(Refused, match="invalidCredentials"):
            connect(server, slapd, slapd.url, slapd.url, f"ldap://127.0.0.1:{third.getsockname()[1]}", "--plain")
        third.setblocking(False)
        with pytest.raises(BlockingIOError):
            third.accept()


@pytest.mark.slow
def test_several_servers_wait_for_the_end_of_an_upgrade(own_server, slapd):
    restore(own_server, FOLDER / "format-2")
    own_server.start()
    connect(own_server, slapd, slapd.url, "--plain")
    with pytest.raises(Refused, match="several LDAP servers need a finished upgrade"):
        connect(own_server, slapd, slapd.url, slapd.url, "--plain")


def test_a_deny_on_an_outer_group_applies_and_its_allow_does_not(server, slapd):
    tenant, admin = connect(server, slapd, slapd.url, "--plain"), admin_cli(server)
    staff = slapd.group("staff", slapd.editors)
    everybody = slapd.group("everybody", staff)
    slapd.change(staff, "changetype: modify", "add: member", f"member: {everybody}")
    tenant.policy("outer", allow("s3:*"), deny("s3:GetObject"))
    admin.call("ldap", "attach", "outer", "--dn", everybody)
    assert tenant.rights(sign_in(server)) == ""
    shown = admin.call("ldap", "test", "alice")
    assert (shown["outer_groups"], shown["outer_policies"]) == ([everybody, staff], ["outer"])


def test_groups_that_the_searches_cannot_find_are_reported(server, slapd):
    tenant, admin = connect(server, slapd, slapd.url, "--plain"), admin_cli(server)
    elsewhere = f"ldap://127.0.0.1:{free_port()}/ou=far"
    slapd.change(f"ou=far,{GROUPS}", "objectClass: referral", "objectClass: extensibleObject", f"ref: {elsewhere}")
    [reference] = admin.call("ldap", "test", "alice")["ignored_references"]
    assert reference.startswith(elsewhere)
    outside = slapd.change(f"cn=outside,{SUFFIX}", "objectClass: groupOfNames", f"member: {slapd.alice}")
    tenant.policy("closed", deny("s3:GetObject"))
    with pytest.raises(Refused, match="would stop nobody"):
        admin.call("ldap", "attach", "closed", "--dn", outside)
    admin.call("ldap", "attach", "readonly", "--dn", outside)
    assert admin.call("ldap", "show")["unreached"] == [outside]


@pytest.mark.slow
def test_no_password_or_token_reaches_a_log_or_a_trace(own_server, slapd, tmp_path):
    with receiving() as receiver:
        own_server.disk_count = 1
        own_server.extra = ["--access-log", tmp_path / "access.log", "--log-level", "trace,openraft=warn"]
        own_server.extra += ["--trace-endpoint", f"http://{receiver.address}", "--trace-ratio", "1"]
        tenant = connect(own_server.start(), slapd, slapd.url, "--plain")
        keys = sign_in(own_server)
        refusal(own_server, "nobody", USER_PASSWORD)
        url = keys.client(own_server).generate_presigned_url("get_object", {"Bucket": tenant.bucket, "Key": "file"})
        assert urllib3.request("GET", url).status == 200
        errors = [urllib3.request("PUT", url).data]
        for method, path in (("GET", "/"), ("POST", "/bucket"), ("POST", "/")):
            query = f"Action=AssumeRoleWithLDAPIdentity&LDAPPassword={USER_PASSWORD}&LDAPPassword={USER_PASSWORD}"
            errors.append(urllib3.request(method, f"{own_server.endpoint}{path}?{query}").data)
        admin_cli(own_server).call("ldap", "unset")
        assert code_of(keys.client(own_server).list_buckets) == "InvalidToken"
        wait_until(lambda: "ListBuckets" in str(receiver.spans), "the last request is traced")
        own_server.stop()
        written = f"{own_server.daemon.log_path.read_text()} {(tmp_path / 'access.log').read_text()} {receiver.spans}"
    assert "ldap-user/alice" in written and "DEBUG" in written
    for secret in (USER_PASSWORD, READER_PASSWORD, keys.token, keys.secret_key):
        assert secret not in f"{written} {errors}"
