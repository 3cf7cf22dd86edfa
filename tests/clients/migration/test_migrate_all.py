"""`cairn migrate from`, and the commands with `--all`."""

import json
import shutil
import threading
import time
from contextlib import closing

import pytest

from harness.accounts import AdminCli, Keys, new_account
from harness.fault_proxy import FaultProxy, is_listing
from harness.foreign_stores import new_bucket
from harness.migration import SECONDS, Migrate
from harness.synthetic_source import SyntheticSource
from harness.waiting import wait_until

REMOTE = "127-0-0-1"


@pytest.fixture
def commands(own_cairn):
    return Migrate(own_cairn.start())


class Gate(FaultProxy):
    """Holds the requests to one bucket while it is closed."""

    def __init__(self, store, bucket):
        super().__init__(store)
        self.bucket, self.is_open = bucket, threading.Event()
        self.is_open.set()

    def ask_store(self, request):
        if request.bucket == self.bucket:
            self.is_open.wait(SECONDS)
        return super().ask_store(request)


class SlowSource(SyntheticSource):
    """Lists at most 10,000 keys a second."""

    def ask_store(self, request):
        time.sleep(0.1 if is_listing(request) else 0)
        return super().ask_store(request)


def filled(store, *names):
    for name in names:
        store.s3().put_object(Bucket=new_bucket(store, name), Key="key", Body=name)


def pair(keys):
    return {"CAIRN_REMOTE_ACCESS_KEY": keys.access_key, "CAIRN_REMOTE_SECRET_KEY": keys.secret_key}


def answer_of(done, status):
    assert done.returncode == status, (done.stdout + done.stderr).decode()
    return json.loads(done.stdout)


def states(answer):
    return {line["bucket"]: line["state"] for line in answer["migrations"]}


def reasons(answer):
    return {failure["bucket"]: failure["reason"] for failure in answer["failures"]}


def traces(store):
    admin = AdminCli(store)
    buckets = [bucket["Name"] for bucket in store.s3().list_buckets()["Buckets"]]
    users = [user["UserName"] for user in store.client("iam").list_users()["Users"]]
    return buckets + users + [remote["name"] for remote in admin.call("remote", "list")["remotes"]]


def test_a_plan_that_is_declined_or_interrupted_leaves_nothing_behind(commands, own_minio):
    old, new = own_minio, commands.store
    filled(old, "photos")
    old.mc("admin", "user", "add", "old", "app", "secret-of-app")
    for ending in ["no", None]:
        with commands.at_terminal("from", old.endpoint) as terminal:
            terminal.answer("access key of the source: ", old.access_key)
            terminal.answer("secret key of the source: ", old.secret_key)
            if ending:
                terminal.answer("to start: ", ending)
            else:
                terminal.interrupt("to start: ")
            assert terminal.end() != 0 and terminal.echoes()
        for text in ["photos", "Users to import: 1,", "must stay with the old server", "MinIO lists no key"]:
            assert text in terminal.shown
        assert old.secret_key not in terminal.shown and traces(new) == []
    with commands.at_terminal("from", old.endpoint) as terminal:
        terminal.interrupt("access key of the source: ")
        assert terminal.end() == 1 and terminal.echoes()

    script = commands.run("from", old.endpoint, **pair(old))
    assert script.returncode == 1 and b"photos" in script.stdout and b"add --yes" in script.stderr
    assert "CAIRN_REMOTE_SECRET_KEY" in commands.refusal("from", old.endpoint, "--yes")
    wrong = commands.run("from", old.endpoint, "--yes", **pair(Keys(old.access_key, "wrong-secret")))
    assert wrong.returncode == 1 and b"wrong-secret" not in wrong.stderr
    assert "hunter2" not in commands.refusal("from", old.endpoint.replace("//", "//key:hunter2@"), "--yes")
    assert traces(new) == []


def test_a_start_that_is_interrupted_is_completed_by_a_repeat(commands, own_minio):
    old, new, names = own_minio, commands.store, [f"bucket-{number:02}" for number in range(24)]
    filled(old, *names)
    with closing(Gate(old, names[-1])) as gate:
        with commands.at_terminal("from", gate.endpoint) as terminal:
            terminal.answer("access key of the source: ", old.access_key)
            terminal.answer("secret key of the source: ", old.secret_key)
            terminal.expect("Warning")
            gate.is_open.clear()
            terminal.answer("to start: ", "yes")
            wait_until(lambda: len(new.s3().list_buckets()["Buckets"]) == 23, "all other buckets are created")
            terminal.interrupt("")
            assert terminal.end() != 0
        gate.is_open.set()
        assert list(states(commands.call("from", gate.endpoint, "--yes"))) == names
        assert states(commands.call("finish", "--all")) == dict.fromkeys(names, "finished")


def test_the_plan_does_not_wait_for_the_count_of_a_large_bucket(commands, own_minio):
    with closing(SlowSource(own_minio, keys=200_000, size=1)) as source:
        done = commands.run("from", source.endpoint, "--no-identities", **pair(own_minio))
    (row,) = [line.split() for line in done.stdout.decode().splitlines() if line.startswith(source.bucket + " ")]
    assert row[2].endswith("+") and 0 < int(row[2][:-1]) < 200_000 and b"not counted to their end" in done.stdout


def test_a_bucket_that_cannot_start_is_named_and_finish_misses_no_bucket(commands, own_minio):
    old, new = own_minio, commands.store
    filled(old, "one", "taken", "two")
    new_account(new).client(new).create_bucket(Bucket="taken")
    first = answer_of(commands.run("from", old.endpoint, "--yes", "--json", **pair(old)), 1)
    assert first["remote"] == REMOTE and list(states(first)) == ["one", "two"]
    ((name, reason),) = reasons(first).items()
    assert name == f"{REMOTE}/taken" and "another account" in reason and f"start {name} TARGET" in reason

    filled(old, "later")
    finished = answer_of(commands.run("finish", "--all", "--json"), 1)
    assert states(finished) == {"one": "finished", "two": "finished"}
    assert list(reasons(finished)) == [f"{REMOTE}/later", f"{REMOTE}/taken"]
    said = commands.refusal("finish", "--all")
    assert "NOT EVERYTHING HAS MOVED" in said and f"cairn migrate start {REMOTE}/later" in said
    commands.text("finish", "--all", "--leave-behind", "later", "--leave-behind", "taken")

    commands.call("start", f"{REMOTE}/taken", "renamed")
    other_key = commands.run("from", old.endpoint, "--yes", **pair(Keys("other", "other-secret")))
    assert other_key.returncode == 1 and b"has another key" in other_key.stderr
    # The repeat needs no key, and leaves the finished buckets and the renamed one alone.
    assert list(states(commands.call("from", old.endpoint + "/", "--yes"))) == ["later"]
    assert len(AdminCli(new).call("remote", "list")["remotes"]) == 1
    assert set(states(commands.call("finish", "--all")).values()) == {"finished"}
    assert new.s3().get_object(Bucket="renamed", Key="key")["Body"].read() == b"taken"
    old.close()
    assert "unknown whether every bucket has moved" in commands.refusal("finish", "--all")


def test_the_users_need_an_administrators_key_and_can_follow_later(commands, own_minio, tmp_path):
    old, new, app = own_minio, commands.store, Keys("app", "secret-of-app")
    filled(old, "photos")
    old.mc("admin", "user", "add", "old", app.access_key, app.secret_key)
    old.mc("admin", "policy", "attach", "old", "readwrite", "--user", "app")
    of_root = Keys("of-root", "secret-of-service")
    keys = ["--access-key", of_root.access_key, "--secret-key", of_root.secret_key]
    old.mc("admin", "user", "svcacct", "add", "old", old.access_key, *keys)
    (file := tmp_path / "pair").write_text(f"{app.access_key}\n{app.secret_key}\n")
    start = ["from", old.endpoint, "--name", "old", "--yes"]
    answer = answer_of(commands.run(*start, "--key-file", file, "--json"), 1)
    assert list(states(answer)) == ["photos"] and "admin:ExportIAM" in reasons(answer)["the users of old"]
    commands.text(*start, "--no-identities")

    file.write_text(f"{old.access_key}\n{old.secret_key}\n")
    AdminCli(new).text("remote", "set", "old", "--key-file", file)
    assert "dry run" in commands.text("identities", "--remote", "old", "--dry-run")
    assert "app" not in traces(new)
    commands.text("identities", "--remote", "old")
    for user in [app, of_root]:
        s3 = user.client(new)
        assert s3.get_object(Bucket="photos", Key="key")["Body"].read() == b"photos"
    repeat = commands.call(*start)
    assert {line["outcome"] for line in repeat["identities"]} == {"present"}
    logs = new.daemon.log_path.read_text()
    assert logs and not any(secret in logs + str(repeat) for secret in [app.secret_key, of_root.secret_key])


def test_a_private_authority_is_trusted_and_other_stores_get_a_note_about_users(commands, tls_minio, cairn):
    filled(tls_minio, secure := "from-over-tls")
    flags = ["--authority", tls_minio.ca_file, "--no-identities"]
    assert secure.encode() in commands.run("from", tls_minio.endpoint, *flags, **pair(tls_minio)).stdout
    owner = new_account(cairn)
    owner.client(cairn).create_bucket(Bucket="of-another-cairn")
    done = commands.run("from", cairn.endpoint, "--yes", **pair(owner))
    assert done.returncode == 0 and b"the source is no MinIO" in done.stdout and b"1 of 1" in done.stdout, done


def test_each_order_takes_all_buckets_and_one_failure_stops_no_other(commands, own_minio):
    old, names = own_minio, ["one", "three", "two"]
    filled(old, *names)
    remote = commands.remote(old)
    plan = commands.call("plan", "--all")
    assert [(bucket["target"], bucket["keys"]) for bucket in plan["buckets"]] == [(name, 1) for name in names]
    assert commands.text("plan", remote, "--all").count("MinIO lists no key") == 1
    commands.call("start", f"{remote}/two", "--write-back")
    started = answer_of(commands.run("start", remote, "--all", "--json"), 1)
    assert list(states(started)) == ["one", "three"] and "--write-back" in reasons(started)[f"{remote}/two"]
    assert states(commands.call("status", "--all", "--wait")) == dict.fromkeys(names, "following")
    limited = commands.call("set", "--all", "--requests", "500")["migrations"]
    assert [line["requests_per_second_limit"] for line in limited] == [500] * 3
    assert states(commands.call("pause", "--all")) == dict.fromkeys(names, "paused")
    assert list(reasons(answer_of(commands.run("status", "--wait", "--json"), 1))) == names
    assert "no bucket has a migration from" in commands.refusal("resume", "--all", "--remote", "other")
    assert "paused" not in states(commands.call("resume", "--all", "--remote", remote)).values()
    verified = commands.text("verify", "--all", "--deep")
    assert [line.split()[2] for line in verified.splitlines()[1:4]] == ["equal"] * 3
    assert verified.count("MinIO lists no key") == 1

    commands.call("pause", "three")
    old.s3().put_object(Bucket="three", Key="late", Body=b"late")
    differing = commands.run("verify", "--all")
    assert differing.returncode == 1 and b"not proved equal: three" in differing.stderr
    assert b"late" in differing.stdout and differing.stdout.count(b"keys changed by clients") == 1
    cancelled = answer_of(commands.run("cancel", "--all", "--json"), 1)
    assert states(cancelled) == {"one": "cancelled", "three": "cancelled"}
    assert "--keep-write-back" in reasons(cancelled)["two"]
    finished = answer_of(commands.run("finish", "--all", "--json"), 1)
    assert states(finished) == {"two": "finished"} and "was cancelled" in reasons(finished)[f"{remote}/one"]


def test_keys_that_are_set_aside_fail_the_wait_and_each_report_is_accepted_for_its_bucket(commands):
    for name in ["clean", "links", "more-links"]:
        (folder := commands.store.directory / "imports" / name).mkdir()
        (folder / "file").write_text(name)
        if name != "clean":
            (folder / "link").symlink_to("file")
        commands.call("start", folder, name)
    one = commands.run("status", "links", "--wait")
    assert one.returncode == 1 and b"set aside: 1" in one.stderr and b"--exclude" in one.stderr
    assert list(reasons(answer_of(commands.run("status", "--wait", "--json"), 1))) == ["links", "more-links"]

    first = answer_of(commands.run("finish", "--all", "--json"), 1)
    assert states(first) == {"clean": "finished", "links": "following", "more-links": "following"}
    reports = {name: reason.split("--accept ")[1].rstrip("`") for name, reason in reasons(first).items()}
    assert "report of no migration" in commands.refusal("finish", "--all", "--accept", "s3://other/place/report/")
    (folder / "new-link").symlink_to("file")
    accepts = [word for report in reports.values() for word in ["--accept", report]]
    second = answer_of(commands.run("finish", "--all", *accepts, "--json"), 1)
    assert states(second)["links"] == "finished" and list(reasons(second)) == ["more-links"]
    (folder / "new-link").unlink()
    commands.text("finish", "--all", "--accept", reports["more-links"])
    shutil.rmtree(folder)
    assert set(states(commands.call("status", "--wait")).values()) == {"finished"}


def test_a_conflict_fails_the_wait(migrate, cairn, minio):
    bucket = new_bucket(minio)
    migration = migrate.start(minio, bucket)
    cairn.s3().put_object(Bucket=bucket, Key="key", Body=b"here")

    def has_conflict():
        minio.s3().put_object(Bucket=bucket, Key="key", Body=b"there")
        return migration.wait()["conflicts"]

    wait_until(has_conflict, "the source's write is later than the client's")
    done = migrate.run("status", bucket, "--wait")
    assert done.returncode == 1 and f"cairn migrate settle {bucket}".encode() in done.stderr
