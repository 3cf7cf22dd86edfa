"""Signing in and out in a browser: by key pair, at OpenLDAP and at Keycloak."""

import json
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qsl, urlsplit

import pytest
from playwright.sync_api import expect

from harness import keycloak_server, manual, sign_on
from harness.accounts import Keys, admin_cli, random_name
from harness.console_http import Visitor
from harness.identity import allow, minio_admin, trusting
from harness.regions import admin_environment
from harness.sign_on import PEOPLE, READER, USER_PASSWORD, Provider, SigningKey

keycloak, slapd, authority = keycloak_server.keycloak, sign_on.slapd, sign_on.authority
END_OF_SIGN_IN = "import('./web/api/session.js').then(({session}) => session().expires)"


def test_the_sign_in_looks_right_and_the_browser_keeps_no_secret(visit, store, tenant):
    console = visit(store, f"objects?bucket={tenant.bucket}", who=False)
    console.field("Access key").fill(tenant.account.access_key)
    console.examine("sign-in")
    console.field("Secret key").fill("wrong")
    console.click("Sign in")
    console.sees("The access key or the secret key is wrong")
    console.sees("Request id")
    console.examine("sign-in-refused")
    console.sign_in(tenant.account)
    console.field("Theme").select_option("dark")
    console.page.reload()
    expect(console.link("file")).to_be_visible()
    expect(console.page.locator("html")).to_have_css("color-scheme", "dark")
    kept = console.context.storage_state()
    assert tenant.account.secret_key not in json.dumps(kept)
    assert [(cookie["httpOnly"], cookie["sameSite"]) for cookie in kept["cookies"]] == [(True, "Strict")]

    second = console.context.new_page()
    second.goto(f"{console.url}#/nowhere")
    expect(second.get_by_role("heading", name="No such page")).to_be_visible()
    console.click("Sign out")
    for tab in (console.page, second):
        expect(tab.get_by_role("heading", name="Sign in to Cairn")).to_be_visible()
        expect(tab.locator("main")).to_have_count(0)
    assert console.context.cookies() == []


def test_a_form_waits_for_its_user_after_a_revocation_but_not_for_another(visit, store, tenant):
    ann = tenant.user("ann", allow("s3:*"))
    console, key = visit(store, "buckets", ann), {"UserName": "ann", "AccessKeyId": ann.access_key}
    console.click("Create bucket")
    console.front.get_by_role("textbox").fill("half-typed")
    tenant.iam.update_access_key(**key, Status="Inactive")
    console.sees("Your sign-in has ended")
    console.page.keyboard.press("Escape")
    tenant.iam.update_access_key(**key, Status="Active")
    console.sign_in(ann)
    expect(console.front.get_by_role("textbox")).to_have_value("half-typed")
    console.context.clear_cookies()
    console.sign_in(tenant.account)
    expect(console.page.locator("dialog")).to_have_count(0)


def test_a_form_waits_for_its_user_after_the_sign_in_has_expired(visit, store, s3, bucket_names):
    """A sign-in keeps the end that its key had at that moment, so this test need not wait for 12 hours."""

    def expire_key_in(seconds):
        end = f"{datetime.now(UTC) + timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"
        minio_admin(store).update_service_account(access_key=keys.access_key, expiration=end)

    keys, name = Keys(random_name("service"), random_name("secret")), bucket_names()
    minio_admin(store).add_service_account(access_key=keys.access_key, secret_key=keys.secret_key)
    console = visit(store, "buckets", keys)
    console.click("Create bucket")
    console.front.get_by_role("textbox").fill(name)
    console.context.clear_cookies()
    console.sees("Your sign-in has ended")
    expire_key_in(15)
    console.sign_in(keys)
    expire_key_in(3_600)
    console.sees("Your sign-in has ended")
    assert datetime.now(UTC) >= datetime.fromisoformat(console.page.evaluate(END_OF_SIGN_IN))
    console.sign_in(keys)
    console.submit("Create bucket")
    s3.head_bucket(Bucket=name)


def test_a_page_on_the_s3_port_cannot_use_the_sign_in(visit, store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="page", Body=b"<body>", ContentType="text/html")
    console = visit(store)
    tab = console.context.new_page()
    tab.goto(s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "page"}))
    with tab.expect_console_message(lambda message: "frame-ancestors" in message.text):
        tab.evaluate("src => document.body.append(Object.assign(document.createElement('iframe'), {src}))", console.url)
    tab.set_content(f'<form method="POST" action="{console.url}api/admin/account/list"><button>Send</button></form>')
    with tab.expect_response("**/account/list") as answer:
        tab.get_by_role("button").click()
    assert "cairn-console" in answer.value.request.all_headers()["cookie"] and answer.value.status == 401


def test_a_user_of_the_directory_signs_in_and_can_assume_a_marked_role(visit, own_server, slapd):
    admin, s3 = admin_cli(own_server.start()), own_server.s3()
    bind = ["--bind-dn", READER, "--bind-password-file", slapd.password_file]
    admin.call("ldap", "set", slapd.url, "--plain", *bind, "--user-base", PEOPLE)
    admin.call("ldap", "attach", "readwrite", "--dn", slapd.alice)
    s3.create_bucket(Bucket="photos")
    alice = f"arn:aws:sts::{admin.call('account', 'show', 'root')['account_id']}:ldap-user/alice"
    own_server.client("iam").create_role(RoleName="watchers", AssumeRolePolicyDocument=trusting(alice))
    admin.call("role", "mark", "watchers", "viewer")
    for password, role, seen in [
        ("no", "", "password is wrong"),
        (USER_PASSWORD, "", "photos"),
        (USER_PASSWORD, "watchers", "Viewer"),
    ]:
        console = visit(own_server, who=False)
        console.field("User name").fill("alice")
        console.field("Password").fill(password)
        console.front.get_by_text("Assume a role").click()
        console.field("Role").fill(role)
        console.click("Sign in")
        console.sees(seen)


def test_a_user_of_keycloak_signs_in_as_the_manual_says_and_shares_for_a_week(visit, own_server, keycloak, tmp_path):
    person = {"firstName": "A", "lastName": "N", "enabled": True}
    person["credentials"] = [{"type": "password", "value": keycloak_server.PASSWORD}]
    users = [
        person | {"id": f"id-of-{name}", "username": name, "email": f"{name}@example.org"} for name in ("ann", "joe")
    ]
    client = {
        "clientId": "cairn",
        "secret": "secret+of/the:client",
        "redirectUris": [f"{own_server.console_url}oidc-callback"],
    }
    client["attributes"] = {"pkce.code.challenge.method": "S256"}
    keycloak.create("realms", realm="staff", enabled=True, users=users, clients=[client])
    s3 = own_server.start().s3()
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="cat", Body=b"text")
    (tmp_path / "client-secret").write_text(f"{client['secret']}\n")
    names = {"login.example.org": keycloak.host, "SUBJECT": "id-of-ann"}
    names["204817736150"] = own_server.admin.show("account", "show", "root")["account_id"]
    manual.run(
        "Sign in through OIDC", "set-console", replace=names, environment=admin_environment(own_server), cwd=tmp_path
    )

    for name, seen in [("joe", "none of the console's roles trusts you"), ("ann", "Administrator")]:
        console = visit(own_server, who=False, ignore_https_errors=True)
        with console.context.expect_page() as opened:
            console.click("Sign in with Keycloak")
        opened.value.locator("#username").fill(name, timeout=60_000)
        opened.value.locator("#password").fill(keycloak_server.PASSWORD)
        with opened.value.expect_event("close", timeout=60_000):
            opened.value.evaluate("document.forms[0].submit()")
        console.sees(seen)
    console.open("object?bucket=photos&key=cat")
    console.click("Share")
    console.field("Valid for").select_option(label="7 days")
    url = console.field("Link").input_value()
    console.page.keyboard.press("Escape")
    console.click("Sign out")
    console.sees("Sign in with Keycloak")
    assert "X-Amz-Expires=604800" in url and Visitor(url).send("GET", "").data == b"text"


@pytest.fixture
def provider(authority, tmp_path):
    with Provider(authority, [SigningKey(tmp_path / "key", "RSA")]) as provider:
        provider.changed_fields = {f"{name}_endpoint": f"{provider.url}/{name}" for name in ("authorization", "token")}
        yield provider


def test_an_answer_of_the_provider_counts_only_for_its_own_flow(own_server, provider, authority, tmp_path):
    admin, ids = admin_cli(own_server.start()), ["--client-id", "cairn"]
    arn = admin.call("provider", "set", provider.url, *ids, "--client-id", "cli", "--authority", authority.pem)["arn"]
    for name in ("joe", "ann"):
        condition = {"StringEquals": {f"{provider.name}:sub": name}}
        trust = trusting(arn, "sts:AssumeRoleWithWebIdentity", "Federated", Condition=condition)
        own_server.client("iam").create_role(RoleName=name, AssumeRolePolicyDocument=trust)
    admin.call("provider", "set-console", provider.url, *ids, "--role", "joe", "--role", "ann")

    def attempt(source, claims, changes):
        visitor = Visitor(own_server.console_url, f"127.0.0.{source}")
        begun = visitor.send("POST", "api/sign-in/oidc", json={"provider": provider.url, "redirect_uri": "x"}).json()
        nonce = dict(parse_qsl(urlsplit(begun["url"]).query))["nonce"]
        provider.changed_fields["id_token"] = provider.token(**{"nonce": nonce, **claims})
        return visitor.attempt(method="oidc", code="code", **begun | changes).json()

    people = [attempt(1, {"preferred_username": "Ann Ö", "sub": sub}, {})["session"]["arn"] for sub in ("ann", "joe")]
    assert "assumed-role/ann/Ann__-" in people[0] and len({arn.split("/")[-1] for arn in people}) == 2
    wrong_claims = [{"nonce": "other"}, {"nonce": None}, {"aud": "cli"}, {"key": SigningKey(tmp_path / "other", "RSA")}]
    assert {attempt(2, claims, {})["code"] for claims in wrong_claims} == {"InvalidIdentityToken"}
    assert attempt(4, {"azp": "cli"}, {})["code"] == "InvalidIdentityToken"
    assert {attempt(3, {}, {name: "other"})["code"] for name in ("state", "flow", "iss")} == {"AccessDenied"}
    provider.fault, visitor = "is down", Visitor(own_server.console_url)
    start = {"provider": provider.url, "redirect_uri": "x"}
    codes = {visitor.send("POST", "api/sign-in/oidc", json=start).json()["code"] for _ in range(8)}
    assert codes == {"IDPCommunicationError"}
    admin.call("provider", "unset-console", provider.url)
    assert Visitor(own_server.console_url).send("GET", "api/sign-in").json()["providers"] == []
