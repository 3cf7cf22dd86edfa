"""Work that outlasts its authorisation: uploads, watches, sign-ins to the console, and the rules of buckets."""

import http.client
import io
import os
import tarfile
import time
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qsl, urlsplit

import pytest
from oss2.models import BucketWebsite, Condition, Redirect, RoutingRule

from harness import forms, replication
from harness.accounts import Keys, admin_cli, random_name
from harness.bucket_logs import allow_logs, document, text_in
from harness.console_http import Visitor
from harness.failover import PHOTOS, prepare
from harness.identity import Tenant, allow, code_of, deny, minio_admin, policy, trusting
from harness.inventory import put_inventory, wait_for_report
from harness.lifecycle import keys_of, rule, set_rules, set_versioning, walk
from harness.migration import Migrate
from harness.oss_clients import oss_bucket
from harness.oss_sites import SiteServer, WebOrigin
from harness.processes import http_answer
from harness.raw_http import connect, read_response, send
from harness.regions import administer, wait_for_object
from harness.sign_on import PrivateAuthority, Provider, SigningKey
from harness.signing import UNSIGNED, plain
from harness.waiting import DEADLINE_SECONDS, wait_until
from harness.webhook import Webhook, backlogs, held_events, notify, queue

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")

OUTSIDE = {"NotIpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
JOURNAL = "<LoggingType>Journal</LoggingType>"
EVERY_FEW_SECONDS = "<ObjectRollTime>4</ObjectRollTime>"


@pytest.fixture(scope="module")
def server(work_directory):
    with closing(SiteServer(work_directory / random_name("lasting"))) as own:
        yield own.start()


@pytest.fixture
def owner(server):
    return Tenant(server)


@pytest.fixture
def origin():
    with WebOrigin() as web:
        yield web


def signer_of(store, keys):
    return store.signer(access_key=keys.access_key, secret_key=keys.secret_key)


def in_seconds(seconds):
    return f"{datetime.now(UTC) + timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"


def expiring_keys(server, tenant, seconds):
    """Returns a service account. Only `root` has these, so the tenant opens its bucket to that account."""
    keys, root = Keys(random_name("service"), random_name("secret")), admin_cli(server).call("account", "show", "root")
    tenant.set_bucket_policy(
        allow("s3:*", [tenant.objects, tenant.objects[:-2]], Principal={"AWS": root["account_id"]})
    )
    minio_admin(server).add_service_account(
        access_key=keys.access_key, secret_key=keys.secret_key, expiration=in_seconds(seconds)
    )
    return keys


def delete_user(tenant, name, keys):
    tenant.iam.delete_access_key(UserName=name, AccessKeyId=keys.access_key)
    tenant.iam.delete_user_policy(UserName=name, PolicyName="own")
    tenant.iam.delete_user(UserName=name)


def deny_everything(tenant, name, _keys=None):
    tenant.iam.put_user_policy(UserName=name, PolicyName="none", PolicyDocument=policy(deny("*")))


def disable(tenant, *_):
    tenant.account.admin.call("account", "disable", tenant.account.account_id)


def enable(tenant):
    tenant.account.admin.call("account", "enable", tenant.account.account_id)


# Uploads


def send_around(address, request, meanwhile):
    """Calls `meanwhile` after the server has begun to read the body, and sends the last bytes afterwards."""
    with closing(connect(address)) as connection:
        connection.sendall(request.with_headers(("Expect", "100-continue")).head_bytes())
        assert connection.recv(64).startswith(b"HTTP/1.1 100")
        connection.sendall(request.body[:-100])
        meanwhile()
        connection.sendall(request.body[-100:])
        return read_response(connection, request.method)


def upload_of(kind, tenant, keys):
    """Returns a signed request that changes the tenant's bucket. Its body has more than 100 bytes."""
    store, signer, body = tenant.store, signer_of(tenant.store, keys), b"x" * 1_000
    at, path = {"Bucket": tenant.bucket, "Key": "new"}, f"/{tenant.bucket}/new"
    if kind == "form":
        fields = [("key", "new"), *forms.claims(store, signer)]
        terms = forms.document([{"bucket": tenant.bucket}, *({name: value} for name, value in fields)])
        # The server reads the file only after the access check, and no buffer on the way holds this much.
        data = bytes(24 << 20)
        return forms.post(store, tenant.bucket, forms.body_of(forms.sign_v4(store, fields, terms, signer), data))
    if kind == "put":
        request = plain("PUT", path, store.host, body=body)
    elif kind == "append":
        request = plain("PUT", f"/{tenant.bucket}/file", store.host, [], [("x-amz-write-offset-bytes", "4")], body)
    elif kind == "archive":
        with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
            archive.addfile(tarfile.TarInfo("new"))
        extract = [("x-amz-meta-snowball-auto-extract", "true")]
        request = plain("PUT", path, store.host, headers=extract, body=packed.getvalue()[:1_536])
    elif kind == "configuration":
        tagging = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>".rjust(200)
        request = plain("PUT", f"/{tenant.bucket}/file", store.host, [("tagging", None)], body=tagging)
    else:
        upload = tenant.s3.create_multipart_upload(**at)["UploadId"]
        request = plain("PUT", path, store.host, [("partNumber", "1"), ("uploadId", upload)], body=body)
        if kind == "completion":
            etag = tenant.s3.upload_part(**at, UploadId=upload, PartNumber=1, Body=body)["ETag"]
            part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
            parts = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
            request = plain("POST", path, store.host, [("uploadId", upload)], body=parts)
    return signer.sign(request, UNSIGNED)


def assert_untouched(tenant):
    listed = tenant.s3.list_objects_v2(Bucket=tenant.bucket)["Contents"]
    assert [(entry["Key"], entry["Size"]) for entry in listed] == [("file", 4)]
    assert tenant.s3.get_object_tagging(Bucket=tenant.bucket, Key="file")["TagSet"] == []


@pytest.mark.parametrize("kind", ["put", "form", "append", "archive", "part", "completion", "configuration"])
def test_an_upload_is_not_published_after_its_caller_is_deleted_or_denied(server, owner, kind):
    for name, loss, code in [("ann", delete_user, "InvalidAccessKeyId"), ("bob", deny_everything, "AccessDenied")]:
        keys = owner.user(name, allow("s3:*"))
        lose = lambda loss=loss, name=name, keys=keys: loss(owner, name, keys)  # noqa: E731
        answer = send_around(server.address, upload_of(kind, owner, keys), lose)
        assert (answer.status, answer.error_code()) == (403, code)
        assert_untouched(owner)
    request = upload_of(kind, owner, owner.user("eve", allow("s3:*")))
    assert send_around(server.address, request, lambda: owner.user("other")).status in (200, 204)


def test_an_upload_is_not_published_after_the_account_of_its_bucket_is_disabled(server, owner):
    owner.set_bucket_policy(allow("s3:PutObject", owner.objects, Principal="*"))
    request = plain("PUT", f"/{owner.bucket}/new", server.host, body=b"x" * 1_000)
    assert send_around(server.address, request, lambda: disable(owner)).status == 403
    enable(owner)
    assert_untouched(owner)


def test_an_upload_through_the_console_is_not_published_after_its_role_has_lost_its_trust(server, owner):
    visitor = Visitor(server.console_url).sign_in(owner.user("ann", allow("sts:*")), owner.role("r", allow("s3:*")))
    address = ("127.0.0.1", server.console_port)
    query = [("bucket", owner.bucket), ("key", "new")]
    request = plain("PUT", "/api/s3", f"127.0.0.1:{address[1]}", query, visitor.headers.items(), b"x" * 1_000)
    assert send_around(address, request, lambda: deny_everything(owner, "ann")).status in (400, 401)
    assert_untouched(owner)


@pytest.mark.heavy
def test_expiry_counts_only_at_the_start_of_an_upload(server, owner):
    keys = expiring_keys(server, owner, 5)
    request = signer_of(server, keys).presign(plain("PUT", f"/{owner.bucket}/new", server.host, body=b"x" * 1_000), "4")
    has_expired = lambda: code_of(keys.client(server).list_buckets)  # noqa: E731
    assert send_around(server.address, request, lambda: wait_until(has_expired, "the key expires")).status == 200


# Watches


def watch_request(tenant):
    return plain("GET", f"/{tenant.bucket}", tenant.store.host, [("events", "s3:ObjectCreated:*")])


@contextmanager
def watching(address, request):
    with closing(http.client.HTTPConnection(*address, timeout=DEADLINE_SECONDS)) as connection:
        connection.request("GET", request.target(), headers=dict(request.headers))
        answer = connection.getresponse()
        assert answer.status == 200, answer.read()
        yield answer


def ends(answer):
    """Returns whether a watch ends within ten seconds. It sends an empty line at once, and then every five seconds."""
    return sum(not answer.read1() for _ in range(3)) > 0


@pytest.mark.heavy
@pytest.mark.parametrize("end", ["url", "allow", "token", "sign-in", "account"])
def test_a_watch_ends_with_its_reason(server, owner, end):
    request, address, meanwhile = watch_request(owner), server.address, lambda: None
    if end == "url":
        request = signer_of(server, owner.account).presign(request, "3")
    elif end == "allow":
        until = {"DateLessThan": {"aws:CurrentTime": in_seconds(4)}}
        request = signer_of(server, owner.user("ann", allow("s3:*", Condition=until))).sign(request)
    elif end == "account":
        owner.set_bucket_policy(allow("s3:*", [owner.objects, owner.objects[:-2]], Principal="*"))
        meanwhile = lambda: disable(owner)  # noqa: E731
    else:
        if end == "token":
            # STS issues no token for less than 15 minutes. A sign-in keeps the end that its key had.
            visitor = Visitor(server.console_url).sign_in(keys := expiring_keys(server, owner, 5))
            minio_admin(server).update_service_account(access_key=keys.access_key, expiration=in_seconds(3_600))
        else:
            keys = owner.user("ann", allow("sts:*"))
            visitor = Visitor(server.console_url).sign_in(keys, owner.role("r", allow("s3:*")))
            meanwhile = lambda: delete_user(owner, "ann", keys)  # noqa: E731
        address, query = ("127.0.0.1", server.console_port), [("bucket", owner.bucket), *request.query]
        request = plain("GET", "/api/s3", f"127.0.0.1:{address[1]}", query, visitor.headers.items())
    with watching(address, request) as answer:
        meanwhile()
        assert ends(answer)


@pytest.mark.heavy
def test_a_watch_goes_on_while_its_url_and_its_right_last(server, owner):
    with watching(server.address, signer_of(server, owner.account).presign(watch_request(owner))) as answer:
        assert all(answer.read1() for _ in range(3))


# Sign-ins to the console


def reach(visitor, link):
    return [visitor.send("GET", url).status for url in ("api/session", link)]


def test_a_sign_in_and_its_links_end_when_the_role_may_not_be_assumed(server, owner):
    here = {"IpAddress": {"aws:SourceIp": "127.0.0.1"}, "StringLike": {"sts:RoleSessionName": "ann*"}}
    trust = trusting(owner.account.arn, Condition=here)
    ann, role = owner.user("ann", allow("sts:AssumeRole")), owner.role("readers", allow("s3:*"), trust=trust)
    visitor, token = Visitor(server.console_url).sign_in(ann, role), owner.assume(role, ann, RoleSessionName="ann")
    link = visitor.link("share", bucket=owner.bucket, key="file", seconds=7 * 86_400)
    assert reach(visitor, link) == [200, 200]
    assert Visitor(link, "127.0.0.2").send("GET", "").data == b"text"

    owner.user("bob")
    owner.iam.update_assume_role_policy(RoleName="readers", PolicyDocument=trusting(owner.arn("user/bob")))
    assert reach(visitor, link) == [401, 400]
    # As on AWS, a token of STS outlives the trust.
    assert owner.rights(token) == "rwl"
    owner.iam.update_assume_role_policy(RoleName="readers", PolicyDocument=trust)
    assert reach(visitor, link) == [200, 200]
    deny_everything(owner, "ann")
    assert reach(visitor, link) == [401, 400]


def test_a_sign_in_lasts_no_longer_than_its_role_allows(server, owner):
    ann = owner.user("ann", allow("sts:AssumeRole"))
    roles = [owner.role("short"), owner.role("long", MaxSessionDuration=7_200), None]
    ends_at = [Visitor(server.console_url).sign_in(ann, role).session["expires"] for role in roles]
    assert [round((datetime.fromisoformat(end) - datetime.now(UTC)) / timedelta(hours=1)) for end in ends_at] == [
        1,
        2,
        12,
    ]


def test_a_sign_in_through_oidc_ends_when_the_role_stops_trusting_its_claims(server, tmp_path):
    authority, admin, iam, name = PrivateAuthority(tmp_path), admin_cli(server), server.client("iam"), random_name("r")
    with Provider(authority, [SigningKey(tmp_path / "key", "P-256")]) as provider:
        provider.changed_fields = {f"{part}_endpoint": f"{provider.url}/{part}" for part in ("authorization", "token")}
        arn = admin.call("provider", "set", provider.url, "--client-id", "cairn", "--authority", authority.pem)["arn"]

        def trust_in(subject):
            condition = {"StringEquals": {f"{provider.name}:sub": subject}}
            return trusting(arn, "sts:AssumeRoleWithWebIdentity", "Federated", Condition=condition)

        iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust_in("ann"))
        admin.call("provider", "set-console", provider.url, "--client-id", "cairn", "--role", name)
        visitor = Visitor(server.console_url)
        begun = visitor.send("POST", "api/sign-in/oidc", json={"provider": provider.url, "redirect_uri": "x"}).json()
        nonce = dict(parse_qsl(urlsplit(begun["url"]).query))["nonce"]
        provider.changed_fields["id_token"] = provider.token(algorithm="ES256", nonce=nonce)
        assert visitor.attempt(method="oidc", code="code", **begun).status == 200
    assert visitor.send("GET", "api/session").status == 200
    iam.update_assume_role_policy(RoleName=name, PolicyDocument=trust_in("joe"))
    assert visitor.send("GET", "api/session").status == 401


# Rules that store objects


def set_mirror(tenant, url):
    rules = [RoutingRule(1, Condition("", 404), Redirect("Mirror", mirror_url=url))]
    oss_bucket(tenant.store, tenant.bucket, keys=tenant.account).put_bucket_website(BucketWebsite("", "", rules))


def read(tenant, key, **options):
    return tenant.s3.get_object(Bucket=tenant.bucket, Key=key, **options)["Body"].read()


def test_a_mirror_rule_stores_nothing_that_the_policy_denies(owner, origin):
    origin.put("frozen/a", "open/a", "late")
    set_mirror(owner, origin.url)
    owner.set_bucket_policy(
        deny("s3:PutObject", f"arn:aws:s3:::{owner.bucket}/frozen/*", Principal="*"),
        deny("s3:*", owner.objects, Principal="*", Condition=OUTSIDE),
    )
    assert [read(owner, key) for key in ("frozen/a", "open/a")] == [b"from origin"] * 2

    def freeze(_):
        origin.before_body = lambda _: None
        owner.set_bucket_policy(deny("s3:PutObject", owner.objects, Principal="*"))

    origin.before_body = freeze
    assert read(owner, "late") == b"from origin"
    assert keys_of(owner.s3, owner.bucket) == ["file", "open/a"]


def test_the_copy_of_a_mirror_rule_gets_the_default_retention(owner, origin):
    origin.put("a")
    set_versioning(owner.s3, owner.bucket)
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 2}}}
    owner.s3.put_object_lock_configuration(Bucket=owner.bucket, ObjectLockConfiguration=lock)
    set_mirror(owner, origin.url)
    assert read(owner, "a") == b"from origin"
    until = owner.s3.get_object_retention(Bucket=owner.bucket, Key="a")["Retention"]["RetainUntilDate"]
    assert round((until - datetime.now(UTC)) / timedelta(days=1)) == 2


@pytest.mark.parametrize("missing", [["ETag"], ["ETag", "Content-Length"]], ids=["etag", "length"])
@pytest.mark.parametrize("kind", ["mirror", "origin"])
def test_a_full_bucket_serves_from_a_server_that_sends_no_etag(server, owner, origin, kind, missing):
    origin.files["/a"] = (200, dict.fromkeys(missing), b"from origin")
    if kind == "mirror":
        set_mirror(owner, origin.url)
    else:
        admin_cli(server).call("origin", "set", owner.bucket, origin.url)
    admin_cli(server).call("quota", "set", "--bucket", owner.bucket, "--objects", "0")
    assert [read(owner, "a"), read(owner, "a", Range="bytes=5-7")] == [b"from origin", b"ori"]
    etag = owner.s3.head_object(Bucket=owner.bucket, Key="a")["ETag"]
    assert keys_of(owner.s3, owner.bucket) == ["file"]
    admin_cli(server).call("quota", "unset", "--bucket", owner.bucket)
    assert (read(owner, "a", IfMatch=etag), keys_of(owner.s3, owner.bucket)) == (b"from origin", ["a", "file"])


@pytest.mark.slow
def test_a_deny_by_address_does_not_stop_the_delivery_of_a_report(server, owner):
    reports = allow("s3:PutObject", owner.objects, Principal={"Service": "s3.amazonaws.com"})
    owner.set_bucket_policy(reports, deny("s3:*", owner.objects, Principal="*", Condition=OUTSIDE))
    put_inventory(owner.s3, owner.bucket, "all", owner.bucket)
    walk(server)
    assert any(key.endswith(".checksum") for key in keys_of(owner.s3, owner.bucket))


# The rules of a disabled account


def route_of(store, bucket):
    (route,) = administer(store, "replication", "status", bucket)["routes"]
    return route


def metric(store, name, label=""):
    """Returns the sum of the samples whose labels contain `label`."""
    lines = http_answer(f"{store.admin.url}/metrics")[1].splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(f"{name}{{") and label in line)


def stays(condition, seconds):
    """Returns whether `condition` holds throughout. No event tells that a paused rule has done nothing."""
    end = time.monotonic() + seconds
    while condition():
        if time.monotonic() > end:
            return True
        time.sleep(0.2)
    return False


def replicate_to_another_account(source):
    target = Tenant(source.store)
    for tenant in (source, target):
        set_versioning(tenant.s3, tenant.bucket)
    target.set_bucket_policy(allow("s3:Replicate*", target.objects, Principal={"AWS": source.account.arn}))
    replication.set_rules(source.s3, source.bucket, replication.rule(target.bucket))
    return target


def test_lifecycle_deletes_nothing_while_the_account_is_disabled(server, owner):
    server.admin.command("job", "pause", "walk")
    try:
        set_rules(owner.s3, owner.bucket, rule("all", Expiration={"Date": "2020-01-01T00:00:00Z"}))
        disable(owner)
    finally:
        server.admin.command("job", "resume", "walk")
    walk(server)
    server.admin.command("job", "pause", "walk")
    try:
        enable(owner)
        assert keys_of(owner.s3, owner.bucket) == ["file"]
    finally:
        server.admin.command("job", "resume", "walk")
    walk(server)
    assert keys_of(owner.s3, owner.bucket) == []


@pytest.mark.heavy
def test_replication_pauses_with_its_account_and_raises_no_alarm(server, owner):
    target = replicate_to_another_account(owner)
    administer(server, "replication", "pause", owner.bucket)
    owner.s3.put_object(Bucket=owner.bucket, Key="new", Body=b"x")
    disable(owner)
    administer(server, "replication", "resume", owner.bucket)
    assert stays(lambda: keys_of(target.s3, target.bucket) == ["file"], 5)
    route = route_of(server, owner.bucket)
    assert (route["state"], route["reason"], route["lag_versions"]) == ("paused", "the bucket's account is disabled", 1)
    assert metric(server, "cairn_replication_lag_seconds") == 0
    enable(owner)
    wait_until(lambda: "new" in keys_of(target.s3, target.bucket), "the replica arrives")
    wait_until(lambda: route_of(server, owner.bucket)["state"] == "in-step", "the route is in step")


@pytest.mark.heavy
def test_the_bucket_of_a_disabled_account_takes_neither_replicas_nor_reports(server, owner):
    target = replicate_to_another_account(owner)
    target.set_bucket_policy(
        allow("s3:Replicate*", target.objects, Principal={"AWS": owner.account.arn}),
        allow("s3:PutObject", target.objects, Principal={"Service": "s3.amazonaws.com"}),
        deny("s3:*", target.objects, Principal="*", Condition=OUTSIDE),
    )
    disable(target)
    owner.s3.put_object(Bucket=owner.bucket, Key="new", Body=b"x")
    put_inventory(owner.s3, owner.bucket, "all", target.bucket)
    server.admin.command("job", "run", "walk", "--wait", check=False)
    wait_until(lambda: route_of(server, owner.bucket)["state"] != "catching-up", "the replicator has tried")
    assert "account is disabled" in route_of(server, owner.bucket)["reason"]
    enable(target)
    assert not any(key.endswith(".checksum") for key in keys_of(target.s3, target.bucket))
    wait_until(lambda: "new" in keys_of(target.s3, target.bucket), "the replica arrives")
    walk(server)
    wait_for_report(target.s3, target.bucket, f"{owner.bucket}/all")


@pytest.mark.heavy
def test_events_wait_while_the_account_is_disabled(server, owner):
    with Webhook() as hook:
        notify(owner.s3, owner.bucket, queue(f"NS:{hook.url}"), SkipDestinationValidation=True)
        hook.answer = lambda _: 500
        owner.s3.put_object(Bucket=owner.bucket, Key="new")
        wait_until(lambda: held_events(server, "NS:")[0]["attempts"] > 1, "the event is refused twice")
        assert "refuses an event" in server.admin.command("status", check=False).stdout.decode()
        disable(owner)
        hook.answer = lambda _: 200
        assert stays(lambda: not hook.records(), 10)
        assert [line["paused"] for line in backlogs(server, "NS:")] == [True]
        assert "refuses an event" not in server.admin.command("status", check=False).stdout.decode()
        enable(owner)
        assert hook.histories(1) == {"new": ["ObjectCreated:Put"]}


@pytest.mark.heavy
@pytest.mark.parametrize("kind", ["access", "journal"])
def test_logs_wait_while_the_account_is_disabled(server, owner, kind):
    owner.s3.create_bucket(Bucket=(logs := random_name("logs")))
    allow_logs(owner.s3, logs)
    elements = f"<TargetPrefix>log/</TargetPrefix>{EVERY_FEW_SECONDS}{JOURNAL if kind == 'journal' else ''}"
    request = plain("PUT", f"/{owner.bucket}", server.host, [("logging", None)], body=document(logs, elements))
    assert send(server.address, signer_of(server, owner.account).sign(request)).status == 200
    owner.s3.put_object(Bucket=owner.bucket, Key="written-before")
    disable(owner)
    before = metric(server, "cairn_bucket_log_objects_total", kind)
    assert stays(lambda: metric(server, "cairn_bucket_log_objects_total", kind) == before, 8)
    server.admin.command("job", "run", "log-targets", "--wait")
    enable(owner)
    wait_until(lambda: "written-before" in text_in(owner.s3, logs), "the line arrives")


def with_access_log(own_server):
    """Returns a tenant whose bucket is logged into the bucket `logs`."""
    own_server.disk_count = 1
    owner = Tenant(own_server.start())
    owner.s3.create_bucket(Bucket="logs")
    allow_logs(owner.s3, "logs")
    logging = {"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": "log/"}}
    owner.s3.put_bucket_logging(Bucket=owner.bucket, BucketLoggingStatus=logging)
    return owner


def test_a_stopping_gateway_delivers_the_waiting_lines_of_a_disabled_account(own_server):
    owner = with_access_log(own_server)
    owner.s3.put_object(Bucket=owner.bucket, Key="written-before")
    disable(owner)
    own_server.stop()
    own_server.start()
    enable(owner)
    assert "written-before" in text_in(owner.s3, "logs")


@pytest.mark.slow
def test_a_download_that_outlasts_its_account_gets_a_line_and_a_refused_request_gets_none(own_server):
    owner = with_access_log(own_server)
    # No buffer on the way holds this much.
    owner.s3.put_object(Bucket=owner.bucket, Key="large", Body=bytes(24 << 20))
    download = owner.s3.get_object(Bucket=owner.bucket, Key="large")["Body"]
    disable(owner)
    assert send(own_server.address, plain("GET", f"/{owner.bucket}/refused", own_server.host)).status == 403
    download.read()
    own_server.stop()
    own_server.start()
    enable(owner)
    lines = text_in(owner.s3, "logs")
    assert "REST.GET.OBJECT large" in lines and "refused" not in lines


def test_a_disabled_account_sends_nothing_to_another_region_and_holds_up_no_handover(own_regions):
    shop, admin = prepare(own_regions), admin_cli(own_regions.east)
    administer(own_regions.east, "replication", "pause", "photos")
    shop.client(own_regions.east).put_object(**PHOTOS, Key="new", Body=b"x")
    admin.call("account", "disable", "shop")
    administer(own_regions.east, "replication", "resume", "photos")
    assert stays(lambda: own_regions.route("photos")["lag_versions"] == 1, 3)
    assert b"Enable the bucket's account" in admin.run("region", "handover", "west").stderr
    admin.call("account", "enable", "shop")
    own_regions.wait_in_step("photos")
    wait_for_object(shop.client(own_regions.west), **PHOTOS, Key="new")
    admin.call("account", "disable", "shop")
    admin.call("region", "handover", "west")


@pytest.mark.heavy
def test_a_migration_and_its_way_back_wait_while_the_account_is_disabled(server, owner, own_server):
    own_server.disk_count = 1
    source = own_server.start().s3()
    source.create_bucket(Bucket="old")
    owner.s3.delete_object(Bucket=owner.bucket, Key="file")
    with closing(Migrate(server)) as migrate:
        migrate.start(own_server, "old", "--write-back", "--account", owner.account.account_id, to=owner.bucket)
        administer(server, "replication", "pause", owner.bucket)
        owner.s3.put_object(Bucket=owner.bucket, Key="from-here", Body=b"x")
        migrate.call("pause", owner.bucket)
        disable(owner)
        source.put_object(Bucket="old", Key="from-there", Body=b"x")
        administer(server, "replication", "resume", owner.bucket)
        migrate.run("resume", owner.bucket)
        server.admin.command("job", "run", "migrate", "--wait")
        assert stays(lambda: keys_of(source, "old") == ["from-there"], 3)
        [line] = migrate.call("status")["migrations"]
        assert (line["state"], line["copied_versions"]) == ("paused", 0)
        enable(owner)
        server.admin.command("job", "run", "migrate", "--wait")
        assert migrate.call("status")["migrations"][0]["copied_versions"] == 1
        wait_for_object(source, Bucket="old", Key="from-here")


@pytest.mark.heavy
def test_a_running_pass_of_a_migration_pauses_with_its_account(server, owner, own_server):
    own_server.disk_count = 1
    source = own_server.start().s3()
    source.create_bucket(Bucket="old")
    for number in range(120):
        source.put_object(Bucket="old", Key=str(number), Body=b"x")
    owner.s3.delete_object(Bucket=owner.bucket, Key="file")
    with closing(Migrate(server)) as migrate:
        flags = ["--requests", "8", "--account", owner.account.account_id]
        migration = migrate.start(own_server, "old", *flags, to=owner.bucket)
        migration.wait_for(copied_versions=bool)
        disable(owner)
        # The keys in flight may still arrive.
        copied_max = migration.status()["copied_versions"] + 30
        assert stays(lambda: migration.status()["copied_versions"] <= copied_max, 8)
        assert "Enable the account" in migrate.refusal("finish", owner.bucket)
        enable(owner)
        migration.command("set", "--requests", "none")
        migration.wait()
        assert keys_of(owner.s3, owner.bucket) == keys_of(source, "old")
