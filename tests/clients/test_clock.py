"""A clock that jumps deletes nothing and ends no retention."""

import json
import time
from datetime import timedelta

import pytest

from harness.errors import refused
from harness.lifecycle import set_rules
from harness.processes import cairn_binary, root_environment, run
from harness.shifted_clock import ShiftedClock
from harness.waiting import wait_until

pytestmark = pytest.mark.faults

# A new shard stores its time at the first look, which comes after 3 s. No answer shows that moment.
FIRST_NOTE_SECONDS = 5


class Site:
    """A server with a shifted clock, a version that is locked for 30 days, and an object that expires after 10 days."""

    def __init__(self, server, clock):
        self.server = server
        self.clock = clock
        server.settings.update(clock.variables)
        self.s3 = server.start().s3()
        self.s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": clock.now() + timedelta(days=30)}
        version = self.s3.put_object(Bucket="locked", Key="a", Body=b"a", **lock)["VersionId"]
        self.locked = {"Bucket": "locked", "Key": "a", "VersionId": version}
        self.s3.create_bucket(Bucket="logs")
        self.s3.put_object(Bucket="logs", Key="a", Body=b"a")
        set_rules(self.s3, "logs", {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 10}})

    def admin(self, *words, check=True):
        environment = {**root_environment(), **self.clock.variables}
        return run([cairn_binary(), "admin", *words, "--endpoint", self.server.admin.url], environment, check=check)

    def show(self, *words):
        return json.loads(self.admin(*words, "--json").stdout)

    def walk(self):
        """Runs the lifecycle rules, and returns whether the object is still there."""
        self.admin("job", "run", "walk", "--wait")
        return self.s3.list_objects_v2(Bucket="logs")["KeyCount"] == 1

    def assert_locked(self):
        with refused(403, "AccessDenied"):
            self.s3.delete_object(**self.locked)
        with refused(403, "AccessDenied"):
            self.s3.put_object_retention(**self.locked, Retention={})


@pytest.fixture
def site(own_server, tmp_path, monkeypatch):
    return Site(own_server, ShiftedClock(tmp_path, monkeypatch))


def test_a_start_two_years_ahead_deletes_nothing_until_the_clock_is_accepted(site):
    time.sleep(FIRST_NOTE_SECONDS)
    site.server.kill()
    site.clock.set_ahead(days=730)
    site.server.start()
    site.assert_locked()
    assert site.walk()
    status = site.admin("status", "--check", check=False)
    assert status.returncode != 0 and b"`cairn admin clock accept`" in status.stdout
    jump = site.show("clock", "status")["jump"]
    assert jump["skipped_seconds"] // 86_400 == 730 and jump["needs_time_server"]
    assert b"nothing was changed" in site.admin("clock", "accept", check=False).stderr
    site.assert_locked()

    assert site.show("clock", "accept", "--yes")["jump"] is None
    site.s3.delete_object(**site.locked)
    wait_until(lambda: not site.walk(), "the object has expired")
    assert b"clock accept" not in site.admin("status").stdout


def test_a_jump_of_a_running_server_deletes_nothing_and_ends_when_the_clock_returns(site):
    site.clock.set_ahead(days=40)
    site.assert_locked()
    assert site.walk()
    site.s3.put_object(Bucket="locked", Key="meanwhile", Body=b"b")
    assert b"in doubt" in site.admin("clock", "status").stdout

    site.clock.set_ahead(days=0)
    assert site.show("clock", "status")["jump"] is None
    site.s3.put_object(Bucket="locked", Key="after", Body=b"c")
    assert site.s3.head_object(Bucket="locked", Key="after")["LastModified"] <= site.clock.now() + timedelta(seconds=1)


def test_writes_under_a_clock_that_is_far_behind_survive_its_return(site):
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    site.s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=configuration)
    site.clock.set_ahead(days=400)
    site.admin("clock", "accept", "--yes")  # stores the time at once
    site.server.kill()
    site.clock.set_ahead(days=0)
    site.server.start()
    site.s3.put_object(Bucket="logs", Key="a", Body=b"b")
    site.locked["VersionId"] = site.s3.put_object(Bucket="locked", Key="a", Body=b"b")["VersionId"]

    site.clock.set_ahead(days=400)
    assert site.walk()
    site.assert_locked()

    site.clock.set_ahead(days=0)
    assert b"a clock has gone back" in site.admin("status").stdout
    assert site.show("clock", "accept", "--yes")["jump"] is None
    site.s3.put_object(Bucket="locked", Key="after", Body=b"c")
    head = site.s3.head_object(Bucket="locked", Key="after")
    assert head["LastModified"] <= site.clock.now()
    assert head["ObjectLockRetainUntilDate"] <= site.clock.now() + timedelta(days=30)


def test_the_deletion_of_a_kms_key_can_be_cancelled_after_a_jump_past_its_date(site):
    site.admin("kms", "create", "payroll")
    site.admin("kms", "delete", "payroll", "--days", "7")
    site.clock.set_ahead(days=40)
    assert site.admin("kms", "create", "payroll", check=False).returncode != 0
    assert site.show("kms", "cancel-deletion", "payroll")["state"] == "active"
