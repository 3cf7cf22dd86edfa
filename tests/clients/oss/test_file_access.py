"""SFTP and mounts through rclone, as docs/deploy/sftp.md describes them. FTP listens on all addresses, so only
test_manual.py runs it, on a machine without a network."""

import json
import os
import re
import shlex
import socket

import pytest

from harness import manual
from harness.accounts import Keys
from harness.deployment import Server
from harness.file_access import UNATTENDED_SFTP, folder_policy, recent_rclone
from harness.identity import Tenant, allow, code_of
from harness.machines import UNITS
from harness.processes import Daemon, cairn_binary, clean_environment, free_port, run
from harness.steady_load import MIB
from harness.tiers import names_in, objects_in
from harness.waiting import wait_until

pytestmark = pytest.mark.xdist_group("file access")


@pytest.fixture(scope="module")
def server(work_directory):
    """A server in a region that nobody tells the auth proxy."""
    server = Server(work_directory / "file-access", extra=["--region", "cn-hangzhou"])
    server.region = "cn-hangzhou"
    try:
        yield server.start()
    finally:
        server.close()


@pytest.fixture
def tenant(server):
    return Tenant(server)


@pytest.fixture(scope="module")
def port(server):
    """The port of an rclone with the command and the variables of the unit."""
    unit = (UNITS / "cairn-sftp.service").read_text()
    unit = unit.replace("/usr/local/bin/cairn", cairn_binary()).replace("%S", str(server.directory))
    _, *arguments = shlex.split(re.search("^ExecStart=(.*)", unit, re.MULTILINE)[1])
    variables = dict(re.findall(r"(RCLONE_\w+)=(\S+)", unit), HOME=str(server.directory))
    port = free_port()
    environment = clean_environment(**variables, CAIRN_S3_ENDPOINT=server.endpoint, RCLONE_ADDR=f"127.0.0.1:{port}")
    daemon = Daemon([recent_rclone(), *arguments], server.directory.parent / "sftp.log", environment)
    try:
        wait_until(lambda: daemon.require_running() and "listening on" in daemon.log(), "rclone listens")
        yield port
    finally:
        daemon.kill()


def environment_of(keys, **more):
    return clean_environment(AWS_ACCESS_KEY_ID=keys.access_key, AWS_SECRET_ACCESS_KEY=keys.secret_key, **more)


@pytest.fixture
def sftp(port, tmp_path):
    """A function that runs commands of `sftp` in `tmp_path`, and returns the finished process."""

    def session(keys, folder, *commands, check=True):
        script = f"{UNATTENDED_SFTP} sftp -P {port} -o User={keys.access_key}{folder} -o BatchMode=no -b - 127.0.0.1"
        batch = "".join(f"@{command}\n" for command in commands).encode()
        return run([*manual.BASH, script], environment_of(keys), check=check, cwd=tmp_path, input=batch)

    return session


def auth_proxy(endpoint, text):
    return run([cairn_binary(), "auth-proxy", "--endpoint", endpoint], check=False, input=text.encode())


@pytest.mark.parametrize("encryption", [None, "aws:kms"])
def test_a_user_works_with_files_in_the_folder_of_its_policy(tenant, sftp, port, tmp_path, seeded_random, encryption):
    s3, bucket = tenant.s3, tenant.bucket
    if encryption:
        rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": encryption}}]
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})
    acme = tenant.user("acme", *folder_policy(bucket)["Statement"])
    s3.put_object(Bucket=bucket, Key="acme/order", Body=b"from boto3")
    files = {"report.csv": b"a,b", "empty": b"", "large": seeded_random.randbytes(6 * MIB)}
    for name, body in files.items():
        (tmp_path / name).write_bytes(body)

    recipe = manual.block("Serve SFTP", "report.csv", replace={"2022": port, "inbox": bucket})
    assert b"order" in run([*manual.BASH, UNATTENDED_SFTP + recipe], environment_of(acme), cwd=tmp_path).stdout
    writes = ["put large", "put empty", "mkdir old", "mkdir new", 'rename report.csv "old/ä +%.csv"']
    sftp(acme, f"/{bucket}/acme", *writes, "get large back", "get order", "rm order")

    assert ((tmp_path / "back").read_bytes(), (tmp_path / "order").read_bytes()) == (files["large"], b"from boto3")
    files["old/ä +%.csv"] = files.pop("report.csv")
    stored = objects_in(s3, bucket)
    assert {key[5:]: body for key, body in stored.items() if re.fullmatch("acme/.*[^/]", key)} == files
    assert "acme/new/" in stored

    for folder, command in (("", "get */file"), (f"/{bucket}", "get file"), (f"/{bucket}/other", "put report.csv")):
        assert sftp(acme, folder, command, check=False).returncode == 1
    assert names_in(s3, bucket) == list(stored) and not (tmp_path / "file").exists()


def test_a_refused_write_fails_at_the_client_and_changes_nothing(tenant, sftp, tmp_path):
    reader = tenant.user("reader", allow(["s3:Get*", "s3:List*"]))
    assert sftp(reader, "", "ls").stdout.decode().split() == [tenant.bucket]
    (tmp_path / "new").write_bytes(b"other text")
    for command in ("rm file", "mkdir folder", "put new", "put new file", "rename file moved"):
        assert sftp(reader, f"/{tenant.bucket}", command, check=False).returncode == 1, command
    assert objects_in(tenant.s3, tenant.bucket) == {"file": b"text"}


def test_a_wrong_password_locks_nobody_out_and_a_disabled_key_reads_nothing(server, tenant, sftp):
    ann, folder = tenant.user("ann", allow("s3:*")), f"/{tenant.bucket}"
    for _ in ("before rclone remembers the login", "afterwards"):
        assert b"Permission denied" in sftp(Keys(ann.access_key, "mistyped"), folder, "ls", check=False).stderr
        sftp(ann, folder, "get file")
    tenant.iam.update_access_key(UserName="ann", AccessKeyId=ann.access_key, Status="Inactive")
    wait_until(lambda: code_of(ann.client(server).list_buckets), "the key is disabled")
    assert sftp(ann, folder, "get file", check=False).returncode == 1


def test_rclone_is_a_client_of_sftp_too(tenant, port, tmp_path):
    rclone, account = [recent_rclone(), "--config=/dev/null"], tenant.account
    password = run([*rclone, "obscure", "-"], input=account.secret_key.encode()).stdout.decode().strip()
    rclone += ["--sftp-host=127.0.0.1", f"--sftp-port={port}", f"--sftp-user={account.access_key}"]
    rclone += [f"--sftp-pass={password}", "--retries=1"]
    (tmp_path / "a").mkdir()
    (tmp_path / "a/b").write_bytes(body := b"synchronised" * 20_000)
    tenant.s3.put_bucket_acl(Bucket=tenant.bucket, ACL="public-read")
    run([*rclone, "sync", tmp_path, f":sftp:{tenant.bucket}"])
    assert objects_in(tenant.s3, tenant.bucket) == {"a/": b"", "a/b": body}
    assert len(tenant.s3.get_bucket_acl(Bucket=tenant.bucket)["Grants"]) == 2


def test_the_auth_proxy_answers_only_for_valid_keys_and_logs_no_secret(server, tenant):
    keys = tenant.user("without-rights")
    said = manual.run("Limits of SFTP and FTP", "", {"127.0.0.1:9000": server.host}, environment_of(keys))
    assert json.loads(said).items() >= {"endpoint": server.endpoint, "secret_access_key": keys.secret_key}.items()
    login = {"user": keys.access_key, "pass": keys.secret_key}
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for endpoint, sent, reason in [
            (server.endpoint, {**login, "pass": f"{keys.secret_key}x"}, "SignatureDoesNotMatch"),
            (server.endpoint, {**login, "user": "anonymous"}, "InvalidAccessKeyId"),
            (server.endpoint, {**login, "pass": ""}, "as the password"),
            (server.endpoint, {"user": keys.access_key, "public_key": "AAAA"}, "as the password"),
            (server.endpoint, {**login, "user": ""}, "the user must be"),
            (server.endpoint, {**login, "user": f"{keys.access_key}/a/../b"}, "the user must be"),
            (server.endpoint, keys.secret_key, "must be JSON"),
            (server.host, login, "is not a URL"),
            (server.console_url, login, "not accepted"),
            (f"http://127.0.0.1:{silent.getsockname()[1]}", login, "does not answer"),
        ]:
            done = auth_proxy(endpoint, json.dumps(sent))
            assert (done.returncode, done.stdout) == (1, b"")
            assert reason in done.stderr.decode() and keys.secret_key not in done.stderr.decode()


@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="needs FUSE")
def test_a_mounted_bucket_is_read_and_changed_in_place(server, tenant, tmp_path):
    path = f"{recent_rclone().parent}:{os.environ['PATH']}"
    homes = dict.fromkeys(("HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"), str(tmp_path))
    environment = environment_of(tenant.account, PATH=path, **homes)
    own = {"127.0.0.1:9000": server.host, "cairn:inbox": f"cairn:{tenant.bucket}"}
    manual.run("Mount a bucket", "rclone mount", own, environment, cwd=tmp_path)
    try:
        (tmp_path / "inbox/folder").mkdir()
        with open(tmp_path / "inbox/file", "r+b") as file:
            assert file.read(2) == b"te"
            file.write(b"sted")
        wanted = {"file": b"tested", "folder/": b""}
        wait_until(lambda: objects_in(tenant.s3, tenant.bucket) == wanted, "the change is uploaded")
        tenant.s3.put_object(Bucket=tenant.bucket, Key="later", Body=b"from boto3")
        assert wait_until((tmp_path / "inbox/later").read_bytes, "the new object appears") == b"from boto3"
    finally:
        manual.run("Mount a bucket", "fusermount3", cwd=tmp_path)
