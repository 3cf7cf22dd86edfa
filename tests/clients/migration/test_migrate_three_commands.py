"""A whole MinIO moves by `from`, `status --wait` and `finish --all`, while its clients write."""

import hashlib
import json
import random
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from urllib.error import HTTPError

import pytest

from harness.accounts import Keys
from harness.bucket_comparison import contents_of, differences
from harness.errors import refused
from harness.foreign_stores import new_bucket
from harness.migration import SECONDS, Migrate
from harness.waiting import wait_until

BUCKETS = [f"team-{number:02}" for number in range(40)]
LOCKED = BUCKETS[7]
VERSIONED = {*BUCKETS[::4], LOCKED}
PUBLIC = BUCKETS[::5]
LOCK = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
NAMES = [f"live/{name}" for name in ["a", "b c", "d+e", "f%3A", "ü", "g/h", *"ijklmn"]]
WRITERS = ["app", "member", "service-key"]
STEPS_MAX = 3000


def keys_of(name):
    return Keys(name, f"old-secret-of-{name}")


def s3_as(store, name):
    return keys_of(name).client(store)


class Application:
    """Writes to its own buckets, first at the source and then in Cairn. `model` has each key's versions."""

    def __init__(self, name, buckets, store):
        self.name, self.buckets, self.random = name, buckets, random.Random(name)
        self.model = {bucket: {} for bucket in buckets}
        self.s3, self.has_switched, self.steps = s3_as(store, name), False, 0
        self.pruned, self.turn = set(), threading.Lock()
        for bucket in buckets:
            for key in NAMES:
                self.put(bucket, key)

    def note(self, bucket, key, answer, body):
        version = (answer.get("VersionId", "null"), body and hashlib.sha256(body).hexdigest())
        older = self.model[bucket].pop(key, []) if bucket in VERSIONED else []
        self.model[bucket][key] = [version, *older]
        if not body and bucket not in VERSIONED:
            del self.model[bucket][key]

    def put(self, bucket, key):
        body = self.random.randbytes(self.random.randint(500, 1000))
        self.note(bucket, key, self.s3.put_object(Bucket=bucket, Key=key, Body=body), body)

    def step(self):
        bucket, key, dice = self.random.choice(self.buckets), self.random.choice(NAMES), self.random.random()
        digest = self.model[bucket].get(key, [(None, None)])[0][1]
        # More deletes at the source would rightly hold the migration of so small a bucket.
        may_delete = self.has_switched or bucket in VERSIONED or bucket not in self.pruned
        if digest and dice < 0.3:
            assert hashlib.sha256(self.s3.get_object(Bucket=bucket, Key=key)["Body"].read()).hexdigest() == digest
        elif digest and dice < 0.5 and may_delete:
            self.pruned.add(bucket)
            self.note(bucket, key, self.s3.delete_object(Bucket=bucket, Key=key), None)
        else:
            self.put(bucket, key if dice < 0.8 else f"live/new-{self.steps}")
        self.steps += 1

    def run(self, stop):
        while not stop.wait(0.1) and self.steps < STEPS_MAX:
            with self.turn:
                self.step()

    def switch(self, store):
        with self.turn:
            self.s3, self.has_switched = s3_as(store, self.name), True


def fill(minio):
    def admin(command, *words):
        minio.mc("admin", *command.split(), "old", *words)

    for name in ["app", "member", "reader"]:
        admin("user add", name, keys_of(name).secret_key)
    admin("policy attach", "readwrite", "--user", "app")
    admin("group add", "writers", "member")
    admin("policy attach", "readwrite", "--group", "writers")
    reading = {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": [f"arn:aws:s3:::{BUCKETS[1]}/*"]}
    (minio.directory / "reading").write_text(json.dumps({"Version": "2012-10-17", "Statement": [reading]}))
    admin("policy create", "reading", "reading")
    admin("policy attach", "reading", "--user", "reader")
    admin("user svcacct add", "app", "--access-key", "service-key", "--secret-key", keys_of("service-key").secret_key)
    s3 = minio.s3()
    for bucket in BUCKETS:
        new_bucket(minio, bucket, versioned=bucket in VERSIONED, locked=bucket == LOCKED)
        if bucket == LOCKED:
            s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=LOCK)
        if bucket in PUBLIC:
            minio.mc("anonymous", "set", "download", f"old/{bucket}")
        for body in ["first", bucket]:
            attributes = {"Tagging": "kind=still", "Metadata": {"of": bucket}, "ContentType": "text/plain"}
            s3.put_object(Bucket=bucket, Key="still/object", Body=body, **attributes)


def anonymous_status(store, bucket):
    try:
        with urllib.request.urlopen(f"{store.endpoint}/{bucket}/still/object") as answer:
            return answer.status
    except HTTPError as error:
        return error.code


@pytest.mark.timeout(900)
def test_forty_buckets_and_their_users_move_by_three_commands_while_clients_write(own_minio, own_cairn):
    old, new = own_minio, own_cairn.start()
    migrate, stop = Migrate(new, seconds=5 * SECONDS), threading.Event()
    fill(old)
    applications = [Application(name, BUCKETS[at :: len(WRITERS)], old) for at, name in enumerate(WRITERS)]
    with ThreadPoolExecutor(len(applications)) as pool:
        runs = [pool.submit(application.run, stop) for application in applications]

        def let_all_write():
            goals = [(one, one.steps + 20, run) for one, run in zip(applications, runs, strict=True)]
            wait_until(lambda: all(one.steps >= goal or run.done() for one, goal, run in goals), "clients have written")

        try:
            with migrate.at_terminal("from", old.endpoint) as terminal:
                terminal.answer("access key of the source: ", old.access_key)
                terminal.answer("secret key of the source: ", old.secret_key)
                terminal.answer('type "yes" to start: ', "yes")
                assert terminal.end() == 0, terminal.shown
            print(terminal.shown)
            assert terminal.shown.rstrip().endswith("cairn migrate status --wait")
            assert "40 of 40" in terminal.shown and len(terminal.shown.splitlines()) < 70
            applications[0].switch(new)
            let_all_write()
            applications[1].switch(new)
            assert migrate.text("status", "--wait").count("following") == 40
            let_all_write()
            applications[2].switch(new)
            verdicts = migrate.text("finish", "--all")
            print(verdicts)
            let_all_write()
        finally:
            stop.set()
        for run in runs:
            run.result()
    assert all(application.steps < STEPS_MAX for application in applications)
    assert [line.split()[:3] for line in verdicts.splitlines()[1:41]] == [[one, "finished", "equal"] for one in BUCKETS]
    assert verdicts.count("MinIO lists no key") == 1

    still = {bucket: contents_of(old, bucket, "still/") for bucket in BUCKETS}
    old.close()
    s3 = new.s3()
    for application in applications:
        for bucket, model in application.model.items():
            found = contents_of(new, bucket, "live/")
            assert {f"live/{key}": [(one["id"], one.get("body")) for one in found[key]] for key in found} == model
    for bucket in BUCKETS:
        assert differences(still[bucket], contents_of(new, bucket, "still/")) == []
        assert (s3.get_bucket_versioning(Bucket=bucket).get("Status") == "Enabled") == (bucket in VERSIONED)
        assert anonymous_status(new, bucket) == (200 if bucket in PUBLIC else 403)
    assert s3.get_object_lock_configuration(Bucket=LOCKED)["ObjectLockConfiguration"] == LOCK
    reader = s3_as(new, "reader")
    assert reader.get_object(Bucket=BUCKETS[1], Key="still/object")["Body"].read().decode() == BUCKETS[1]
    with refused(403, "AccessDenied"):
        reader.get_object(Bucket=BUCKETS[2], Key="still/object")
    with refused(403, "AccessDenied"):
        reader.put_object(Bucket=BUCKETS[1], Key="new", Body=b"")
