"""A restored cluster sends no event and runs no job that deletes, until the restore is finished."""

import os

import pytest

from harness.processes import cairn_binary, run
from harness.waiting import wait_until
from harness.webhook import Webhook, backlogs, notify, queue

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]


def restore(server):
    backup = server.directory / "cairn.backup"
    server.admin.command("metadata", "backup", backup)
    assert server.stop() == 0
    run([cairn_binary(), "admin", "metadata", "restore", backup, "--data", server.disks()[0], "--replace"])
    server.start()


def job_states(server):
    return {job["name"]: job["state"] for job in server.admin.show("job", "list")["jobs"]}


def test_events_and_deleting_jobs_wait_for_the_end_of_a_restore(own_server):
    own_server.disk_count = 1
    server = own_server.start()
    s3 = server.s3()
    s3.create_bucket(Bucket="photos")
    with Webhook() as hook:
        hook.add_to(server)
        restore(server)

        notify(s3, "photos", queue(hook.arn, "ObjectCreated:*", "ObjectAccessed:*"))
        s3.put_object(Bucket="photos", Key="cat", Body=b"cat")
        assert s3.get_object(Bucket="photos", Key="cat")["Body"].read() == b"cat"
        assert "finish-restore" in server.admin.refusal("target", "test", hook.name)
        assert "finish-restore" in server.admin.refusal("job", "run", "kms-deletion")
        states = job_states(server)
        assert [states[name] for name in ("kms-deletion", "sweep", "backup")] == ["held"] * 3
        server.admin.command("job", "run", "quotas", "--wait")
        assert [line["waiting_changes"] for line in backlogs(server, hook.name)] == [1]
        assert hook.messages == []

        server.admin.command("metadata", "finish-restore")
        assert sorted(hook.histories(2)["cat"]) == ["ObjectAccessed:Get", "ObjectCreated:Put"]
        wait_until(lambda: "held" not in job_states(server).values(), "no job is held")
        server.admin.command("job", "run", "kms-deletion", "--wait")
