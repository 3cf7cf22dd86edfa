"""Compartments, with the commands and the policy of docs/operate/compartments.md."""

import json

import pytest

from harness import manual
from harness.accounts import Keys, Refused, new_account, random_name
from harness.compartments import compartment, environment_of, move, within
from harness.errors import refused
from harness.identity import allow, code_of, deny, minio_admin, policy, temporary
from harness.kept_data import FOLDER, restore
from harness.raw_http import send
from harness.signing import plain
from harness.waiting import wait_until


def show(tenant, bucket=None):
    return compartment(tenant.store, tenant.account, "show", bucket or tenant.bucket)


def put_document(tenant, keys, elements):
    """Returns the status and the error code."""
    store, body = tenant.store, f"<CompartmentConfiguration>{elements}</CompartmentConfiguration>".encode()
    headers = [("x-amz-security-token", keys.token)] if hasattr(keys, "token") else []
    request = plain("PUT", f"/{tenant.bucket}", store.host, [("compartment", None)], headers, body)
    answer = send(store.address, store.signer(access_key=keys.access_key, secret_key=keys.secret_key).sign(request))
    return answer.status, answer.xml().findtext("Code") if answer.body else None


def test_the_policy_of_the_manual_follows_a_bucket_that_moves(store, tenant):
    ann = tenant.user("ann", *json.loads(manual.block("Give rights on a compartment", language="json"))["Statement"])
    assert (show(tenant), tenant.rights(ann)) == ("/", "")
    own = {"replace": {"ledgers": tenant.bucket}, "environment": environment_of(store, tenant.account)}
    assert manual.run("Move a bucket to a compartment", **own).endswith("\n/finance/eu\n")
    assert tenant.rights(ann) == "rwl"

    explain = ["policy", "explain", "s3:GetObject", f"arn:aws:s3:::{tenant.bucket}/file", "--user=ann"]
    assert tenant.admin(*explain)["allowed"]
    assert not tenant.admin(*explain, "--context", "cairn:Compartment=/sales")["allowed"]

    for path, rights in (("/finance-test", ""), ("/finance", "rwl"), ("/Finance", ""), ("/", "")):
        move(tenant, path)
        assert (show(tenant), tenant.rights(ann, gateway=1)) == (path, rights)


def test_a_deny_covers_the_source_of_a_copy_and_outlasts_other_changes_of_the_bucket(store, tenant):
    ann = tenant.user("ann", allow("s3:*"), deny("s3:GetObject", Condition=within("/secret"))).client(store)
    ann.create_bucket(Bucket=(other := random_name("open")))
    copy = {"Bucket": other, "Key": "copy", "CopySource": f"{tenant.bucket}/file"}
    ann.copy_object(**copy)
    move(tenant, "/secret")
    ann.create_bucket(Bucket=tenant.bucket, ACL="public-read")
    ann.put_bucket_versioning(Bucket=tenant.bucket, VersioningConfiguration={"Status": "Enabled"})
    with refused(403, "AccessDenied"):
        ann.copy_object(**copy)


def test_only_the_own_key_of_the_account_moves_a_bucket(store, tenant):
    move(tenant, "/finance")
    ann = tenant.user("ann", allow("*"))
    role = tenant.assume(tenant.role("all", allow("*")), by=ann)
    session = temporary(tenant.sts.get_session_token())
    for keys in (ann, role, session):
        assert tenant.rights(keys) == "rwl"
        assert put_document(tenant, keys, "<Compartment>/</Compartment>") == (403, "AccessDenied")
    assert put_document(tenant, store, "<Compartment>/</Compartment>") == (403, "AccessDenied")
    assert compartment(store, ann, "show", tenant.bucket) == "/finance"
    with pytest.raises(Refused, match="AccessDenied"):
        compartment(store, tenant.user("bob"), "show", tenant.bucket)


def test_a_service_account_of_the_owner_moves_no_bucket(store, bucket):
    made = json.loads(minio_admin(store).add_service_account())["credentials"]
    with pytest.raises(Refused, match="owning account itself"):
        compartment(store, Keys(made["accessKey"], made["secretKey"]), "move", bucket, "/a")


def test_the_owner_can_undo_a_move_that_locks_it_out(tenant):
    everything = [tenant.objects, f"arn:aws:s3:::{tenant.bucket}"]
    tenant.set_bucket_policy(deny("s3:*", everything, Principal="*", Condition=within("/frozen")))
    for path, rights in (("/frozen", ""), ("/", "rwl")):
        move(tenant, path)
        assert tenant.rights(tenant.account) == rights


def test_new_buckets_get_the_default_of_their_account(store, tenant):
    ann, new = tenant.user("ann", allow("s3:*", Condition=within("/sandbox"))).client(store), random_name("new")
    admin, name = tenant.account.admin, tenant.account.display_name
    assert code_of(ann.create_bucket, Bucket=new) == "AccessDenied"
    _, _, *words = manual.block("Choose the compartment of new buckets", replace={"shop": name}).split()
    assert "/sandbox" in admin.text(*words)
    wait_until(lambda: code_of(ann.create_bucket, Bucket=new) is None, "the policy sees the new default")
    assert (show(tenant), show(tenant, new)) == ("/", "/sandbox")
    assert code_of(ann.list_buckets) == "AccessDenied"

    with pytest.raises(Refused, match="such as /finance/eu"):
        admin.call("account", "set-compartment", name, "sandbox")
    assert admin.call("account", "show", name)["default_compartment"] == "/sandbox"
    admin.call("account", "set-compartment", name, "/")
    tenant.s3.create_bucket(Bucket=f"{new}-later")
    assert (show(tenant, new), show(tenant, f"{new}-later")) == ("/sandbox", "/")


def test_the_default_for_swift_is_a_setting_of_its_own(tenant):
    admin, name = tenant.account.admin, tenant.account.display_name
    admin.call("account", "set-compartment", name, "/backups", "--swift")
    shown = admin.call("account", "show", name)
    assert (shown["swift_compartment"], shown.get("default_compartment")) == ("/backups", None)
    tenant.s3.create_bucket(Bucket=f"{tenant.bucket}-s3")
    assert show(tenant, f"{tenant.bucket}-s3") == "/"


def test_a_bad_path_or_document_moves_nothing(tenant):
    move(tenant, longest := ("/" + "a" * 100) * 6)
    for path in ("", "a", "/a/", "//", "/a//b", "/a/..", "/a b", "/*", "/ä", "/a" * 7, "/" + "a" * 101):
        assert put_document(tenant, tenant.account, f"<Compartment>{path}</Compartment>") == (400, "InvalidArgument")
    for elements in ("", "<Path>/a</Path>", "<Compartment>/a</Compartment>" * 2):
        assert put_document(tenant, tenant.account, elements) == (400, "MalformedXML")
    assert show(tenant) == longest


@pytest.mark.slow
def test_compartments_wait_for_a_finished_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    server = own_server.start()
    with pytest.raises(Refused, match="501 NotImplemented .* upgrade"):
        compartment(server, server, "move", "versions", "/a")
    assert "finished upgrade" in server.admin.refusal("account", "set-compartment", "root", "/a")
    guard = policy(deny("s3:GetObject", "arn:aws:s3:::versions/*", Principal="*", Condition=within("/a")))
    with refused(400, "MalformedPolicy"):
        server.s3().put_bucket_policy(Bucket="versions", Policy=guard)
    assert compartment(server, server, "show", "versions") == "/"


def test_compartments_follow_a_carried_account(own_regions):
    east, west = own_regions.link().east, own_regions.west
    shop = new_account(east, "shop")
    shop.client(east).create_bucket(Bucket="photos")
    shop.admin.call("account", "set-compartment", "shop", "/sandbox")
    manual.run("Prepare for a failover", environment=manual.shell_of(east))
    shop.client(west).create_bucket(Bucket="local")
    assert compartment(west, shop, "show", "local") == "/sandbox"
    wait_until(lambda: compartment(west, shop, "show", "photos") == "/", "the copy is where its original is")
    compartment(east, shop, "move", "photos", "/finance")
    wait_until(lambda: compartment(west, shop, "show", "photos") == "/finance", "the move arrives")
    with pytest.raises(Refused, match="home region"):
        compartment(west, shop, "move", "photos", "/")
