"""Remotes, tiers and webhooks behind an HTTP proxy, and with temporary credentials from a file."""

import json
from contextlib import closing
from urllib.parse import urlsplit

import pytest
from botocore.exceptions import ClientError

from harness.accounts import AdminCli, random_name
from harness.foreign_stores import new_bucket
from harness.http_proxy import FAR, NEAR, HttpProxy
from harness.load import body_of
from harness.migration import Migrate, remote_cli
from harness.sessions import new_client
from harness.tiers import add_tier, fill_bucket, objects_in, wait_for_counts
from harness.waiting import wait_until
from harness.webhook import Webhook, notify, queue

OBJECTS = {"a b+c%3A/ü.txt": b"small", "large": body_of("large", 300_000)}


def by_name(store, host):
    return store.endpoint.replace("127.0.0.1", host)


@pytest.fixture
def company_proxy(tmp_path, tls_minio):
    with closing(HttpProxy(tmp_path, [urlsplit(tls_minio.endpoint).port]).start()) as proxy:
        yield proxy


def move_to_tier_and_read(server):
    server.admin.command("class", "set", "GLACIER_IR", "--tier", "cold")
    bucket = new_bucket(server)
    server.s3().put_object(Bucket=bucket, Key="cold", Body=OBJECTS["large"], StorageClass="GLACIER_IR")
    wait_for_counts(server, "cold", versions=1)
    assert objects_in(server.s3(), bucket) == {"cold": OBJECTS["large"]}
    return bucket


@pytest.mark.parametrize("kind", ["minio", "tls_minio"])
def test_a_migration_with_write_back_and_a_tier_work_through_a_proxy(request, own_cairn, company_proxy, kind):
    source = request.getfixturevalue(kind)
    fill_bucket(source.s3(), bucket := new_bucket(source), OBJECTS)
    own_cairn.settings |= company_proxy.settings()
    server = own_cairn.start()
    trust = ["--authority", source.ca_file] if source.ca_file else []
    remote_cli(server, source).text("remote", "add", "old", "--endpoint", by_name(source, FAR), *trust)

    migrate = Migrate(server)
    migrate.text("start", f"old/{bucket}", "--write-back")
    server.s3().put_object(Bucket=bucket, Key="new", Body=b"new")
    assert migrate.of(bucket).finish()["state"] == "finished"
    assert objects_in(server.s3(), bucket) == objects_in(source.s3(), bucket) == OBJECTS | {"new": b"new"}
    assert "CacheControl" not in source.s3().head_object(Bucket=bucket, Key="new")

    add_tier(server, "cold", by_name(source, FAR), new_bucket(source), *trust)
    move_to_tier_and_read(server)
    assert "sesame" not in server.daemon.log()


def test_a_refusal_of_the_proxy_is_named_and_a_bypassed_host_needs_none(own_cairn, company_proxy, minio, tls_minio):
    own_cairn.settings |= company_proxy.settings() | {
        "CAIRN_OUTBOUND_PROXY": f"http://127.0.0.1:{company_proxy.port}",
        "CAIRN_OUTBOUND_PROXY_BYPASS": NEAR,
    }
    admin = remote_cli(own_cairn.start(), minio)
    for store in minio, tls_minio:
        refusal = admin.run("remote", "add", "old", "--endpoint", by_name(store, FAR)).stderr.decode()
        assert f"the proxy 127.0.0.1:{company_proxy.port}: it answers 407" in refusal
    admin.text("remote", "add", "old", "--endpoint", by_name(minio, NEAR))


def test_a_webhook_of_a_tenant_goes_through_the_proxy_only_to_an_allowed_address(own_cairn, tmp_path):
    with Webhook() as hook, closing(HttpProxy(tmp_path, [hook.server_port]).start()) as proxy:
        own_cairn.settings |= proxy.settings()
        s3 = own_cairn.start().s3()
        bucket = new_bucket(own_cairn)
        # The proxy would reach the receiver by this name, but Cairn finds an address outside of `outbound-allow`.
        with pytest.raises(ClientError):
            notify(s3, bucket, queue(f"NS:http://{FAR}:{hook.server_port}/"))
        assert "Request" not in proxy.daemon.log()

        notify(s3, bucket, queue(f"NS:http://{NEAR}:{hook.server_port}/"))
        s3.put_object(Bucket=bucket, Key="a", Body=b"")
        assert [record["s3"]["object"]["key"] for record in hook.records(1)] == ["a"]
        assert f"CONNECT 127.0.0.1:{hook.server_port}" in proxy.daemon.log()


class Session:
    """Temporary credentials from MinIO's STS, for a user of their own."""

    def __init__(self, minio):
        self.minio, self.access_key, self.secret_key = minio, random_name("user"), "the-secret-key"
        minio.mc("admin", "user", "add", "old", self.access_key, self.secret_key)
        minio.mc("admin", "policy", "attach", "old", "readwrite", "--user", self.access_key)
        sts = new_client("sts", self, minio.region, minio.endpoint, None)
        self.keys = sts.assume_role(RoleArn="arn:aws:iam::0:role/any", RoleSessionName="cairn")["Credentials"]

    def as_json(self):
        return json.dumps({"Credentials": self.keys}, default=str)

    def as_profile(self):
        return (
            "[default]\r\naws_access_key_id = {AccessKeyId}\r\naws_secret_access_key = {SecretAccessKey}\r\n"
            "aws_session_token = {SessionToken}\r\n"
        ).format(**self.keys)

    def end(self):
        self.minio.mc("admin", "user", "remove", "old", self.access_key)


def status_of_get(server, bucket, key):
    try:
        return server.s3().get_object(Bucket=bucket, Key=key)["ResponseMetadata"]["HTTPStatusCode"]
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]


def test_a_remote_and_a_tier_follow_the_temporary_credentials_in_a_file(own_cairn, minio, tmp_path):
    own_cairn.settings["CAIRN_CREDENTIAL_ROOTS"] = str(tmp_path)
    server, file, first = own_cairn.start(), tmp_path / "keys", Session(minio)
    file.write_text(first.as_json())
    admin, migrate, bucket = AdminCli(server), Migrate(server), new_bucket(minio)
    admin.text("remote", "add", "old", "--endpoint", minio.endpoint, "--credentials-file", file)
    admin.text(
        "tier", "add", "cold", "--url", minio.endpoint, "--bucket", new_bucket(minio), "--credentials-file", file
    )
    cold = move_to_tier_and_read(server)
    migrate.text("start", f"old/{bucket}")
    migrate.text("pause", bucket)
    fill_bucket(minio.s3(), bucket, OBJECTS)

    first.end()
    assert status_of_get(server, bucket, "large") == 503

    second = Session(minio)
    file.write_text(second.as_profile())
    wait_until(lambda: status_of_get(server, bucket, "large") == 200, "the remote has the new credentials")
    wait_until(lambda: status_of_get(server, cold, "cold") == 200, "the tier has the new credentials")

    # Its writer may be in the middle of replacing the file.
    file.write_text("{")
    wait_until(
        lambda: status_of_get(server, bucket, "large") == 200 and "stay in use" in server.daemon.log(),
        "the server has read the cut file",
    )
    file.write_text(second.as_json())
    assert migrate.of(bucket).finish()["state"] == "finished"
    assert objects_in(server.s3(), bucket) == OBJECTS
    assert objects_in(server.s3(), cold) == {"cold": OBJECTS["large"]}
    shown = admin.text("remote", "list", "--json") + admin.text("tier", "list", "--json") + server.daemon.log()
    assert second.keys["SecretAccessKey"] not in shown and second.keys["SessionToken"] not in shown

    # A stored pair takes the file's place again.
    changed = remote_cli(server, minio).call("remote", "set", "old", "--new-key")
    assert (changed["access_key"], changed.get("credentials_file")) == (minio.access_key, None)


def test_a_credentials_file_must_be_usable_and_lie_in_the_allowed_folders(own_cairn, minio, tmp_path):
    (root := tmp_path / "allowed").mkdir()
    own_cairn.settings["CAIRN_CREDENTIAL_ROOTS"] = str(root)
    admin = AdminCli(own_cairn.start())
    (tmp_path / "outside").write_text(Session(minio).as_json())
    (root / "pair").write_text("first-line\nsecond-line\n")
    for path, reason in [
        (tmp_path / "outside", "credential-roots"),
        (root / ".." / "outside", "credential-roots"),
        (root / "missing", "No such file"),
        (root / "pair", "it has no AccessKeyId"),
    ]:
        for words in (
            ["remote", "add", "old", "--endpoint", minio.endpoint],
            ["tier", "add", "cold", "--url", minio.endpoint, "--bucket", new_bucket(minio)],
        ):
            done = admin.run(*words, "--credentials-file", path)
            assert done.returncode == 1 and reason in done.stderr.decode(), done
            assert b"-line" not in done.stderr
    assert admin.call("remote", "list")["remotes"] == []
