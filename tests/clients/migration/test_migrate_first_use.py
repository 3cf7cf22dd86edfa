"""The messages of `cairn migrate` after the usual slips, and on a repeat, say what is true and what to do next."""

import json
import re
import shlex

import pytest

from harness.accounts import AdminCli, Keys
from harness.foreign_stores import new_bucket
from harness.migration import Migrate
from harness.processes import free_port


@pytest.fixture
def commands(own_cairn):
    return Migrate(own_cairn.start())


def start_from(commands, url, keys, *flags):
    """Returns the exit status, and everything that the command has printed."""
    pair = {"CAIRN_REMOTE_ACCESS_KEY": keys.access_key, "CAIRN_REMOTE_SECRET_KEY": keys.secret_key}
    done = commands.run("from", url, "--name", "old", *flags, **pair)
    return done.returncode, (done.stdout + done.stderr).decode()


def filled(store, name, count=1):
    bucket, s3 = new_bucket(store, name), store.s3()
    for number in range(count):
        s3.put_object(Bucket=bucket, Key=f"key-{number}", Body=b"body")


def test_a_wrong_address_or_key_gets_advice(commands, own_minio, tls_minio):
    old, new = own_minio, commands.store
    for url, keys, advice in [
        (old.host, old, "Begin it with http://"),
        (f"{old.endpoint}/photos", old, "To move one bucket"),
        (f"http://127.0.0.1:{free_port()}", old, "check the host and the port"),
        (tls_minio.endpoint, old, "--authority"),
        (old.endpoint, Keys(old.access_key, "wrong-secret"), "the secret key is wrong"),
        (old.endpoint, Keys("nobody", "wrong-secret"), "does not know the access key"),
        (old.endpoint, old, "there is nothing to move"),
        (new.endpoint, new, "not Cairn's"),
    ]:
        status, said = start_from(commands, url, keys, "--yes")
        assert status == 1 and advice in said, said
    assert AdminCli(new).call("remote", "list")["remotes"] == []

    filled(old, "photos")
    old.mc("admin", "user", "add", "old", "lister", "secret-of-lister")
    listing = {"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": ["arn:aws:s3:::photos"]}
    (old.directory / "listing").write_text(json.dumps({"Version": "2012-10-17", "Statement": [listing]}))
    old.mc("admin", "policy", "create", "old", "listing", "listing")
    old.mc("admin", "policy", "attach", "old", "listing", "--user", "lister")
    assert "Use a key that may read" in start_from(commands, old.endpoint, Keys("lister", "secret-of-lister"))[1]


def test_the_commands_that_follow_a_declined_plan_work(commands, own_minio, tmp_path):
    filled(old := own_minio, "photos")
    new_bucket(old, "empty")
    (file := tmp_path / "pair").write_text(f"{old.access_key}\n{old.secret_key}\n")
    said = start_from(commands, old.endpoint, old)[1]
    assert "empty: the source has no object" in said
    add, plan = re.search("without a start, run `cairn admin (.*)`, and then `cairn migrate (.*)`", said).groups()
    AdminCli(commands.store).text(*shlex.split(add.replace("FILE", str(file))))
    assert "photos" in commands.text(*shlex.split(plan))


def test_a_plan_or_a_repeat_during_the_migration_describes_that_migration(commands, own_minio):
    filled(old := own_minio, "logs")
    rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 30}}
    old.s3().put_bucket_lifecycle_configuration(Bucket="logs", LifecycleConfiguration={"Rules": [rule]})
    old.mc("quota", "set", "old/logs", "--size", "1GiB")
    old.mc("anonymous", "set", "download", "old/logs")
    assert start_from(commands, old.endpoint, old, "--yes")[0] == 0
    commands.call("status", "--wait")
    (plan,) = commands.call("plan", "--all")["buckets"]
    results = {setting["name"]: setting["result"] for setting in plan["settings"]}
    assert results == {"lifecycle": "at-finish", "quota": "at-finish", "policy": "equal"}
    assert plan["keys"] == 1 and plan["concerns"] == {}

    commands.call("set", "logs", "--exclude", "tmp/")
    status, said = start_from(commands, old.endpoint, old, "--yes")
    assert status == 0 and "were in Cairn already" in said, said
    assert "--exclude" in commands.text("status", "logs")
    status, said = start_from(commands, old.endpoint, old, "--yes", "--latest-only")
    assert status == 1 and "That migration goes on" in said and "TARGET" not in said, said

    assert b"pause --all --remote old" in commands.run("finish", "--all", "--remote", "old").stderr
    filled(old, "later")
    assert "1 of 2 are migrating, and 1 finished" in start_from(commands, old.endpoint, old, "--yes")[1]


def test_a_wait_names_a_hold_once_and_explains_an_outage(commands, own_minio):
    old = own_minio
    filled(old, "logs", 3)
    filled(old, "photos")
    assert start_from(commands, old.endpoint, old, "--yes")[0] == 0
    commands.call("status", "--wait")
    old.mc("rm", "--recursive", "--force", "old/logs")
    done = commands.run("status", "--wait")
    assert done.returncode == 1 and (done.stdout + done.stderr).count(b"--allow-removals") == 1, done
    old.close()
    with commands.at_terminal("status", "photos", "--wait") as terminal:
        terminal.interrupt("Cairn keeps trying, and this command waits")
        assert terminal.end() != 0
