"""`cairn admin job`, with the commands of docs/operate/jobs.md."""

import urllib.request

from harness import manual
from harness.accounts import admin_cli
from harness.waiting import wait_until

RULES = {"Rules": [{"Status": "Enabled", "Filter": {}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}]}


def jobs(store):
    return {job["name"]: job for job in admin_cli(store).call("job", "list")["jobs"]}


def metrics(store):
    with urllib.request.urlopen(f"{store.admin.url}/metrics", timeout=30) as page:
        return page.read().decode().splitlines()


def follow(store, heading, words=""):
    return manual.run(heading, words, environment=manual.shell_of(store))


def test_jobs_are_listed_run_and_paused_across_a_restart(own_server):
    own_server.start()
    s3 = own_server.s3()
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="cat", Body=bytes(1 << 20))
    listed, page = follow(own_server, "List the jobs"), (manual.CHECKOUT / "docs/operate/jobs.md").read_text()
    for name, job in jobs(own_server).items():
        assert f"\n{name} " in listed
        assert f"| `{name}` |" in page
        assert not job["overdue"]

    assert "fragments checked: 6" in follow(own_server, "Run a job now")
    follow(own_server, "Pause a job", "job pause")
    own_server.stop()
    own_server.start()
    assert jobs(own_server)["collect"]["state"] == "paused"
    assert jobs(own_server)["sweep"]["last_success"]
    assert 'cairn_job_paused{name="collect"} 1' in metrics(own_server)
    assert "job resume collect" in own_server.admin.refusal("job", "run", "collect")
    assert "choose from backup, collect, " in own_server.admin.refusal("job", "pause", "colect")

    follow(own_server, "Pause a job", "job resume")
    for name in ["collect", "kms-deletion", "reencode"]:
        job = own_server.admin.show("job", "run", name, "--wait")
        assert (job["state"], job["served"]) == ("waiting", job["requested"])
        assert job["last_success"]
    assert own_server.admin.show("job", "run", "replication-janitor", "--wait")["state"] == "unused"


def test_rules_without_a_replicator_are_a_problem_until_one_starts(own_cluster):
    own_cluster.storage_count = 3
    cluster = own_cluster.start()
    s3, admin, replicators = cluster.s3(), cluster.admin, cluster.processes("replicator")
    cluster.stop_processes(replicators)
    s3.create_bucket(Bucket="logs")
    s3.put_object(Bucket="logs", Key="old", Body=bytes(1 << 20))
    assert jobs(cluster)["walk"]["state"] == "unused"
    assert admin.show("job", "run", "sweep", "--wait")["progress"] == {"fragments checked": 3}

    s3.put_bucket_lifecycle_configuration(Bucket="logs", LifecycleConfiguration=RULES)
    assert "the job walk has work, but no replicator runs" in admin.refusal("status", "--check")
    assert 'cairn_job_overdue{name="walk"} 1' in metrics(cluster)
    assert "no replicator runs" in admin.refusal("job", "run", "walk", "--wait")

    request = jobs(cluster)["walk"]["requested"]
    cluster.start_processes(replicators)
    wait_until(lambda: jobs(cluster)["walk"]["served"] == request, "the replicator serves the stored request")
    assert s3.list_objects_v2(Bucket="logs")["KeyCount"] == 0
    assert not jobs(cluster)["walk"]["overdue"]
    assert admin.show("job", "run", "collect", "--wait")["progress"]["bytes freed"] == 1 << 20
