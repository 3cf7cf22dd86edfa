"""`cairn admin status` lists every problem, and each form of `--check` fails for its own scope."""

import re
import shutil
from concurrent.futures import ThreadPoolExecutor

from harness.bucket_logs import HOURLY, JOURNAL, allow_logs, flush, set_logging
from harness.processes import http_answer, run
from harness.survival import destroy, wait_until_in_step
from harness.waiting import wait_until
from harness.webhook import Webhook, notify, queue


def texts(store, kind, where="problems"):
    return [line["text"] for line in store.admin.status().get(where, []) if line["kind"] == kind]


def passes(store, check):
    return store.admin.command("status", check, check=False).returncode == 0


def output(store, *flags):
    return store.admin.command("status", *flags).stdout.decode()


def test_the_certificate_of_any_process_fails_the_check_until_it_is_renewed(own_cluster):
    own_cluster.storage_count = 2
    cluster = own_cluster.start()
    names = ["gateway-1", "gateway-2", "metadata-2", "replicator-1", "storage-1"]
    cluster.authority.command("renew", *names, "--valid-for", "1h")
    wait_until(lambda: len(texts(cluster, "certificate_expires")) == len(names), "each process has reported")
    refusal = cluster.admin.refusal("status", "--check")
    assert sorted(re.findall(r"\(([\w-]+)\): its certificate expires at", refusal)) == names
    wait_until(lambda: passes(cluster, "--check=cluster"), "a restart may go on")

    cluster.authority.command("renew", *names)
    wait_until(lambda: not texts(cluster, "certificate_expires"), "the problems are over")


def test_a_process_that_cannot_see_all_problems_does_not_pass_the_check(own_cluster):
    own_cluster.storage_count = 2
    cluster = own_cluster.start()
    for role in ("metadata", "storage", "replicator"):
        admin = cluster.admin_of(cluster.process(f"{role}-1"))
        wait_until(lambda a=admin: a.command("status", "--check=cluster", check=False).returncode == 0, "all is well")
        assert "only a gateway knows" in admin.refusal("status", "--check")


def test_the_certificate_of_a_port_fails_the_check(own_server, tmp_path):
    new = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 29 -subj /CN=localhost"
    run(f"{new} -keyout tls.key -out tls.crt".split(), cwd=tmp_path)
    own_server.extra += ["--tls-certificate", tmp_path / "tls.crt", "--tls-key", tmp_path / "tls.key"]
    assert "a certificate of its s3 port expires at" in own_server.start().admin.refusal("status", "--check")


def test_a_dead_webhook_fails_the_check_but_does_not_block_a_restart(own_server):
    own_server.extra += ["--feed-space", "64KiB"]
    server = own_server.start()
    s3 = server.s3()
    s3.create_bucket(Bucket="watched")
    with Webhook() as hook, ThreadPoolExecutor(8) as pool:
        notify(s3, "watched", queue(hook.add_to(server).arn))
        hook.answer = lambda _: 503
        s3.put_object(Bucket="watched", Key="first")
        [notice] = wait_until(lambda: texts(server, "events_late", "notices"), "a short outage is a notice")
        assert f"bucket watched: the target {hook.name} refuses an event" in notice
        assert not texts(server, "events_late")

        list(pool.map(lambda number: s3.put_object(Bucket="watched", Key=f"{number:01000}"), range(70)))
        wait_until(lambda: texts(server, "events_lost"), "the feed is cut")
        assert f"events for the target {hook.name} are lost" in server.admin.refusal("status", "--check")
        wait_until(lambda: passes(server, "--check=cluster"), "a restart may go on")


def test_a_gap_in_a_journal_is_a_problem_before_and_after_the_journal_is_written(own_server):
    own_server.extra += ["--feed-space", "64KiB"]
    s3 = own_server.start().s3()
    for bucket in ("journaled", "logs"):
        s3.create_bucket(Bucket=bucket)
    allow_logs(s3, "logs")
    set_logging(own_server, "journaled", "logs", JOURNAL + HOURLY)
    s3.delete_bucket_policy(Bucket="logs")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: s3.put_object(Bucket="journaled", Key=f"{number:01000}"), range(70)))
    wait_until(lambda: "journal of journaled" in str(texts(own_server, "journal_incomplete")), "the feed is cut")
    allow_logs(s3, "logs")
    flush(own_server, "journaled")
    wait_until(lambda: "lacks changes" in str(texts(own_server, "journal_incomplete")), "the gap is remembered")


def test_the_output_begins_with_the_verdict_and_gives_advice_that_fits_a_server(own_server):
    server = own_server.start()
    wait_until(lambda: passes(server, "--check=cluster"), "the server is whole")
    status, short = server.admin.status(), output(server)
    # The disk of the machine that runs this test may be nearly full.
    assert {problem["kind"] for problem in status["problems"]} <= {"disk_nearly_full"}
    assert short.startswith("6 problems need attention\n" if status["problems"] else "nothing needs attention\n")
    assert not re.search("^(node|disk|shard|garbage) ", short, re.M), short
    assert len(re.findall(r"^(node|disk) +\d", output(server, "--verbose"), re.M)) == 10

    # Six disks with 4+2 share one device, so two thirds of its free space are usable.
    device = shutil.disk_usage(server.disks()[0])
    free = float(re.search(r"^usable space: ([\d.]+) GiB free of ", short, re.M)[1]) * 2**30
    assert 0.5 * device.free < free < 0.7 * device.free
    assert all(0 < disk["free_bytes"] < device.total for disk in server.admin.show("disk", "list"))
    assert b"  FREE  " in server.admin.command("disk", "list").stdout

    server.stop()
    shutil.rmtree(server.disks()[0])
    server.start()
    wait_until(lambda: "disk 1 on node 4 is missing" in output(server), "the status names the disk")
    short = output(server)
    assert re.match(r"\d+ problems need attention\n", short) and "network" not in short, short
    assert not passes(server, "--check=cluster")


def test_objects_that_cannot_be_read_are_named_as_such(own_server):
    s3 = own_server.start().s3()
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="cat", Body=bytes(1 << 20))
    own_server.stop()
    destroy(own_server.disks()[3:])
    own_server.start()
    [text] = wait_until(lambda: texts(own_server, "below_full_redundancy"), "the healer has counted")
    assert "1 of them cannot be read" in text and own_server.admin.status()["unreadable_blobs"] == 1


def test_a_lost_learner_does_not_raise_the_alert_for_a_shard_without_leader(own_server):
    own_server.disk_count = 2
    wait_until_in_step(own_server.start())
    own_server.stop()
    destroy(own_server.disks()[1:])
    own_server.start().s3().create_bucket(Bucket="served")
    metrics = http_answer(f"{own_server.admin.url}/metrics")[1]
    assert set(re.findall(r"^cairn_shard_has_leader\S* (\d)", metrics, re.M)) == {"1"}


def test_a_server_that_still_takes_uploads_has_usable_space(own_server):
    own_server.start().s3().create_bucket(Bucket="photos")
    own_server.stop()
    destroy(own_server.disks()[4:])
    own_server.start().s3().put_object(Bucket="photos", Key="cat", Body=bytes(1 << 20))
    assert own_server.admin.status()["space"]["free_bytes"] > 0
