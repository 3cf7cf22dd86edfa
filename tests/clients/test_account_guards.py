"""The guards of a whole account, with the commands and the policy of docs/operate/account-guards.md."""

import json
import subprocess
import time

import pytest
from botocore import UNSIGNED
from botocore.config import Config

from harness import forms, manual
from harness.accounts import Refused, admin_cli, new_account, random_name
from harness.console_http import Visitor
from harness.deployment import DOMAIN
from harness.errors import refused
from harness.identity import Tenant, allow, code_of, deny, policy, rights_of, trusting
from harness.kept_data import FOLDER, restore
from harness.oss_sites import OSS_DOMAIN, SiteServer
from harness.raw_http import connect, read_response, send
from harness.regions import administer
from harness.replication import Pair, wait_for_failures
from harness.sessions import new_client
from harness.signing import plain
from harness.waiting import DEADLINE_SECONDS, wait_until

SWITCHES = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"]
ORIGIN = ("Origin", "https://page.test")


@pytest.fixture(scope="module")
def server(work_directory):
    """Has a website port and a domain for OSS."""
    own = SiteServer(work_directory / random_name("guards"))
    try:
        yield own.start()
    finally:
        own.close()


def control(store, keys):
    """Returns a client of S3 Control. It puts the account's id before the host, so a proxy setting replaces DNS."""
    config = Config(retries={"total_max_attempts": 1}, proxies={"http": store.endpoint})
    return new_client("s3control", keys, store.region, f"http://{DOMAIN}:{store.address[1]}", config)


def block(tenant, *switches):
    control(tenant.store, tenant.account).put_public_access_block(
        AccountId=tenant.account.account_id, PublicAccessBlockConfiguration=dict.fromkeys(switches, True)
    )


def open_to_all(tenant):
    tenant.set_bucket_policy(allow("s3:*", [tenant.objects, f"arn:aws:s3:::{tenant.bucket}"], Principal="*"))


def open_site(server):
    tenant = Tenant(server)
    open_to_all(tenant)
    tenant.s3.put_bucket_website(Bucket=tenant.bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "file"}})
    return tenant


def anonymous_doors(tenant):
    """Returns the status of an unsigned request through each door."""
    server, bucket = tenant.store, tenant.bucket
    requests = {
        "get": (server.address, plain("GET", f"/{bucket}/file", server.host)),
        "put": (server.address, plain("PUT", f"/{bucket}/new", server.host, body=b"1")),
        "form": (server.address, forms.post(server, bucket, forms.body_of([("key", "posted")]))),
        "website": (server.website, plain("GET", "/", f"{bucket}.web.test")),
        "oss website": (server.address, plain("GET", "/", f"{bucket}.{OSS_DOMAIN}")),
        "oss put": (server.address, plain("PUT", "/new", f"{bucket}.{OSS_DOMAIN}", body=b"1")),
    }
    return {door: send(*request).status for door, request in requests.items()}


def test_the_buckets_of_a_disabled_account_answer_nobody_until_it_is_enabled(server):
    closed, other = open_site(server), Tenant(server)
    bucket, admin = closed.bucket, closed.account.admin
    rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}
    closed.s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    console = Visitor(f"http://127.0.0.1:{server.console_port}/").sign_in(other.account)
    link = console.link("share", bucket=bucket, key="file", seconds=600)
    preflight = [ORIGIN, ("Access-Control-Request-Method", "GET")]
    copy = plain("PUT", f"/{other.bucket}/copy", server.host, headers=[("x-amz-copy-source", f"/{bucket}/file")])
    signer = server.signer(access_key=other.account.access_key, secret_key=other.account.secret_key)

    def doors():
        return anonymous_doors(closed) | {
            "preflight": send(server.address, plain("OPTIONS", f"/{bucket}/file", server.host, (), preflight)).status,
            "site preflight": send(server.website, plain("OPTIONS", "/", f"{bucket}.web.test", (), preflight)).status,
            "list": send(server.address, signer.sign(plain("GET", f"/{bucket}", server.host))).status,
            "copy source": send(server.address, signer.sign(copy)).status,
            "console": console.s3("GET", {"bucket": bucket, "key": "file"}).status,
            "share link": console.send("GET", link).status,
        }

    before = doors()
    assert set(before.values()) == {200, 204}, before
    admin.call("account", "disable", closed.account.account_id)
    assert doors() == dict.fromkeys(before, 403)
    admin.call("account", "enable", closed.account.account_id)
    assert doors() == before


def test_every_gateway_closes_the_buckets_of_a_disabled_account(tenant):
    open_to_all(tenant)
    anybody = tenant.account.client(tenant.store, gateway=1, signature_version=UNSIGNED)
    assert rights_of(anybody, tenant.bucket) == "rwl"
    tenant.account.admin.call("account", "disable", tenant.account.account_id)
    wait_until(lambda: rights_of(anybody, tenant.bucket) == "", "the other gateway refuses", seconds=6)


def test_a_watch_of_another_account_ends_when_the_bucket_closes(own_cluster):
    server = own_cluster.start()
    closed, watcher = Tenant(server), new_account(server)
    open_to_all(closed)
    query = [("events", "s3:ObjectCreated:*"), ("ping", "1")]
    signer = server.signer(access_key=watcher.access_key, secret_key=watcher.secret_key)
    request = signer.presign(plain("GET", f"/{closed.bucket}", server.host, query))
    stream = Visitor(server.endpoint).send("GET", request.target(), preload_content=False)
    assert stream.status == 200
    closed.account.admin.call("account", "disable", closed.account.account_id)
    began = time.monotonic()
    for _ in stream.stream():
        assert time.monotonic() - began < 10


@pytest.mark.slow
def test_replicas_for_a_disabled_account_wait_until_it_is_enabled(server):
    pair = Pair(server)
    pair.allow("s3:ReplicateObject")
    pair.replicate()
    pair.receiver.admin.call("account", "disable", pair.receiver.account_id)
    pair.put("waiting")

    def reason():
        return administer(server, "replication", "status", pair.source)["routes"][0]["reason"] or ""

    wait_until(lambda: "account is disabled" in reason(), "the destination turns the replica away", seconds=20)
    pair.receiver.admin.call("account", "enable", pair.receiver.account_id)
    pair.wait_for_replica("waiting")


def test_s3_control_sets_shows_and_removes_the_block_of_the_callers_account(server):
    tenant = Tenant(server)
    client, own = control(server, tenant.account), {"AccountId": tenant.account.account_id}
    with refused(404, "NoSuchPublicAccessBlockConfiguration"):
        client.get_public_access_block(**own)
    for switches in ([], ["IgnorePublicAcls"]):
        block(tenant, *switches)
        shown = client.get_public_access_block(**own)["PublicAccessBlockConfiguration"]
        assert shown == {name: name in switches for name in SWITCHES}
    with refused(404, "NoSuchPublicAccessBlockConfiguration") as unset:
        tenant.s3.get_public_access_block(Bucket=tenant.bucket)
    assert unset.value.response["ResponseMetadata"]["HTTPHeaders"]["x-cairn-account-block"] == "IgnorePublicAcls"

    reader = control(server, tenant.user("reader", allow("s3:GetAccountPublicAccessBlock")))
    assert code_of(reader.get_public_access_block, **own) is None
    for caller in (reader, control(server, server)):
        assert code_of(caller.delete_public_access_block, **own) == "AccessDenied"
        assert code_of(caller.put_public_access_block, **own, PublicAccessBlockConfiguration={}) == "AccessDenied"
    assert code_of(control(server, server).get_public_access_block, **own) == "AccessDenied"
    client.delete_public_access_block(**own)
    assert code_of(client.get_public_access_block, **own) == "NoSuchPublicAccessBlockConfiguration"


@pytest.mark.client("awscli")
@pytest.mark.slow
def test_the_aws_cli_blocks_public_access_as_the_manual_says(server):
    tenant = open_site(server)
    environment = server.environment(HTTP_PROXY=server.endpoint, HTTPS_PROXY=server.endpoint, NO_PROXY="") | {
        "AWS_ACCESS_KEY_ID": tenant.account.access_key,
        "AWS_SECRET_ACCESS_KEY": tenant.account.secret_key,
    }
    names = {"501627895812": tenant.account.account_id, "https://s3.example.org": f"http://{DOMAIN}:{server.port}"}
    script = manual.block("Block public access with the AWS CLI", replace=names)
    done = subprocess.run(["sh", "-ec", script], env=environment, capture_output=True, timeout=DEADLINE_SECONDS)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == {"PublicAccessBlockConfiguration": dict.fromkeys(SWITCHES, True)}
    assert set(anonymous_doors(tenant).values()) == {403}


def test_the_block_of_an_account_closes_its_open_buckets(server):
    tenant, neighbour = open_site(server), open_site(server)
    admin, name, anybody = tenant.account.admin, tenant.account.display_name, server.s3(signature_version=UNSIGNED)
    by_acl = random_name("acl")
    tenant.s3.create_bucket(Bucket=by_acl, ACL="public-read")
    tenant.s3.put_object(Bucket=by_acl, Key="file", ACL="public-read")
    tenant.s3.put_public_access_block(Bucket=by_acl, PublicAccessBlockConfiguration=dict.fromkeys(SWITCHES, False))
    before = anonymous_doors(tenant)

    admin.call("account", "block-public-access", name, "--only", "RestrictPublicBuckets")
    assert (anonymous_doors(tenant), rights_of(anybody, by_acl)) == (dict.fromkeys(before, 403), "rl")
    admin.call("account", "block-public-access", name, "--only", "IgnorePublicAcls,BlockPublicAcls")
    assert (anonymous_doors(tenant), rights_of(anybody, by_acl)) == (before, "")
    _, _, *words = manual.block("Block public access", replace={"sales": name}).split()
    assert ", ".join(SWITCHES) in admin.text(*words)
    assert anonymous_doors(neighbour) == before

    tenant.s3.put_public_access_block(Bucket=by_acl, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    assert "public_access_block" not in admin.call("account", "unblock-public-access", name)
    assert (anonymous_doors(tenant), rights_of(anybody, by_acl)) == (before, "")


def test_the_block_of_an_account_refuses_public_settings_in_both_dialects(server):
    from harness.oss_clients import oss_bucket, oss_refused

    tenant = Tenant(server)
    block(tenant, "BlockPublicAcls", "BlockPublicPolicy")
    at, new = {"Bucket": tenant.bucket}, random_name("new")
    assert code_of(tenant.s3.create_bucket, Bucket=new, ACL="public-read") == "AccessDenied"
    assert code_of(tenant.s3.put_bucket_acl, **at, ACL="public-read") == "AccessDenied"
    assert code_of(tenant.s3.put_object, **at, Key="a", ACL="public-read") == "AccessDenied"
    assert code_of(open_to_all, tenant=tenant) == "AccessDenied"
    with oss_refused(403, "AccessDenied"):
        oss_bucket(server, new, keys=tenant.account).create_bucket("public-read")
    with oss_refused(403, "AccessDenied"):
        oss_bucket(server, tenant.bucket, keys=tenant.account).put_object_acl("file", "public-read")
    tenant.s3.create_bucket(Bucket=new)


@pytest.mark.parametrize("guard", ["block-public-access", "disable"])
def test_a_running_upload_is_not_published_after_the_account_has_closed(server, guard):
    tenant = open_site(server)
    request = plain("PUT", f"/{tenant.bucket}/late", server.host, headers=[("Expect", "100-continue")], body=b"late")
    with connect(server.address) as connection:
        connection.sendall(request.head_bytes())
        assert connection.recv(1024).startswith(b"HTTP/1.1 100")
        tenant.account.admin.call("account", guard, tenant.account.account_id)
        connection.sendall(request.body)
        assert read_response(connection, "PUT").status == 403


def test_the_block_of_an_account_refuses_public_replicas(server):
    pair = Pair(server)
    pair.allow("s3:ReplicateObject")
    pair.replicate()
    pair.receiver.admin.call("account", "block-public-access", pair.receiver.account_id)
    pair.put("open", ACL="public-read")
    wait_for_failures(server, pair.source, open="DstPutAclNotPermitted")


@pytest.mark.slow
def test_the_guards_of_an_account_wait_for_a_finished_upgrade(own_server):
    restore(own_server, FOLDER / "format-2")
    server = own_server.start()
    assert "finished upgrade" in server.admin.refusal("account", "block-public-access", "root")
    tenant = Tenant(server)
    with refused(501, "NotImplemented"):
        block(tenant, "BlockPublicAcls")
    for key in ("aws:ResourceAccount", "s3:ResourceAccount"):
        guard = deny("s3:GetObject", tenant.objects, Principal="*", Condition={"StringEquals": {key: "1"}})
        assert code_of(tenant.s3.put_bucket_policy, Bucket=tenant.bucket, Policy=policy(guard))


def test_the_guards_follow_a_carried_account(own_regions):
    east, west = own_regions.link().east, own_regions.west
    shop = new_account(east, "shop")
    shop.client(east).create_bucket(Bucket="photos")
    manual.run("Prepare for a failover", environment=manual.shell_of(east))
    shop.client(west).create_bucket(Bucket="local", ACL="public-read")

    def is_open():
        return code_of(west.s3(signature_version=UNSIGNED).list_objects_v2, Bucket="local") is None

    assert is_open()
    for close, reopen in [("block-public-access", "unblock-public-access"), ("disable", "enable")]:
        shop.admin.call("account", close, "shop")
        wait_until(lambda: not is_open(), f"{close} arrives")
        with pytest.raises(Refused, match="read-only here"):
            admin_cli(west).call("account", reopen, "shop")
        shop.admin.call("account", reopen, "shop")
        wait_until(is_open, f"{reopen} arrives")
    assert code_of(control(west, shop).delete_public_access_block, AccountId=shop.account_id) == "AccessDenied"


@pytest.mark.parametrize("key", ["aws:ResourceAccount", "s3:ResourceAccount"])
def test_a_policy_keeps_a_user_inside_the_own_account(server, key):
    tenant, foreign = Tenant(server), Tenant(server)
    open_to_all(foreign)
    names = {"501627895812": tenant.account.account_id, "aws:ResourceAccount": key}
    guard = json.loads(manual.block("Keep data inside the account", language="json", replace=names))["Statement"]
    s3 = tenant.user("ann", allow("*"), *guard).client(server)
    assert (rights_of(s3, tenant.bucket), rights_of(s3, foreign.bucket)) == ("rwl", "")
    s3.create_bucket(Bucket=random_name("own"))
    s3.list_buckets()


def test_the_account_of_a_resource_is_known_for_strangers_roles_and_replication(server):
    tenant, foreign = Tenant(server), Tenant(server)

    def of(account):
        return {"StringEquals": {"aws:ResourceAccount": account.account_id}}

    for account, rights in [(tenant.account, "r"), (foreign.account, "")]:
        tenant.set_bucket_policy(allow("s3:GetObject", tenant.objects, Principal="*", Condition=of(account)))
        assert rights_of(server.s3(signature_version=UNSIGNED), tenant.bucket) == rights

    ann = tenant.user("ann", allow("sts:AssumeRole", Condition=of(foreign.account)))
    tenant.assume(foreign.role("theirs", trust=trusting(tenant.account.arn)), by=ann)
    assert code_of(tenant.assume, role=tenant.role("ours"), by=ann) == "AccessDenied"

    pair = Pair(server)
    objects, sender = f"arn:aws:s3:::{pair.destination}/*", {"AWS": pair.sender.arn}
    grant = allow("s3:ReplicateObject", objects, Principal=sender, Condition=of(pair.receiver))
    pair.destination_s3.put_bucket_policy(Bucket=pair.destination, Policy=policy(grant))
    pair.replicate()
    pair.put("file")
    pair.wait_for_replica("file")


def test_a_deny_for_all_buckets_covers_the_namespaces_of_other_accounts(server):
    namespace = random_name("lab").replace("-", "")
    tenant, lab = Tenant(server), Tenant(server, admin_cli(server).account(None, "--namespace", namespace))
    open_to_all(lab)

    def status(name, *statements):
        keys = tenant.user(name, allow("s3:*"), *statements)
        signer = server.signer(access_key=keys.access_key, secret_key=keys.secret_key)
        return send(server.address, signer.sign(plain("GET", f"/{namespace}:{lab.bucket}/file", server.host))).status

    assert status("free") == 200
    assert status("all", deny("s3:*", "arn:aws:s3:::*")) == 403
    assert status("objects", deny("s3:GetObject", "arn:aws:s3:::*/fi*")) == 403


def test_unsigned_requests_have_an_allowance_of_their_own(server):
    tenant, partner = open_site(server), new_account(server).client(server)
    tenant.s3.create_bucket(Bucket=(private := random_name("private")))
    tenant.admin("limit", "set", "--requests", "1")
    assert {send(server.address, plain("GET", f"/{private}/a", server.host)).status for _ in range(10)} == {403}
    began = time.monotonic()
    rounds = [anonymous_doors(tenant) for _ in range(5)]
    assert rounds[0]["get"] == 200, "refused requests use up nothing"
    served = [status for doors in rounds for status in doors.values() if status != 503]
    assert len(served) <= 2 + time.monotonic() - began, rounds
    assert code_of(tenant.s3.head_object, Bucket=tenant.bucket, Key="file") is None
    assert rights_of(partner, tenant.bucket) == "rwl"


@pytest.mark.slow
def test_unsigned_transfers_are_slowed_by_the_limit_of_bytes(server):
    tenant, anybody = open_site(server), server.s3(signature_version=UNSIGNED)
    body = bytes(256 * 1024)
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file", Body=body)
    tenant.admin("limit", "set", "--bytes", "256KiB")
    began = time.monotonic()
    anybody.put_object(Bucket=tenant.bucket, Key="new", Body=body)
    assert send(server.website, plain("GET", "/", f"{tenant.bucket}.web.test")).body == body
    assert time.monotonic() - began > 0.9, "two seconds of bytes, of which one was saved up"
