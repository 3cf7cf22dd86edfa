"""All four brokers are killed under load and stay down for a minute, while a replicator is killed every 10 s."""

import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from harness.brokers import Kafka, Nats, RabbitMq, Redis, running
from harness.targets import sizes_by_key, subscribe, target
from harness.waiting import wait_until

OUTAGE_SECONDS = int(os.environ.get("CAIRN_TEST_OUTAGE_SECONDS", "60"))
KILL_PAUSE_SECONDS = 10
WRITE_PAUSE_SECONDS = 0.02
KEYS = 40


def write(s3, bucket, stop):
    """Overwrites some keys in turn, each time with one byte more. Returns the sizes of each key's versions."""
    written = {}
    for number in itertools.cycle(range(KEYS)):
        if stop.wait(WRITE_PAUSE_SECONDS):
            break
        sizes = written.setdefault(f"key-{number}", [])
        sizes.append(len(sizes) + 1)
        s3.put_object(Bucket=bucket, Key=f"key-{number}", Body=bytes(sizes[-1]))
    return written


def kill_replicators(cluster, stop):
    for name in itertools.cycle(("replicator-1", "replicator-2")):
        if stop.wait(KILL_PAUSE_SECONDS):
            return
        cluster.kill_processes([cluster.process(name)])
        cluster.start_processes([cluster.process(name)])


def count(sizes):
    return sum(map(len, sizes.values()))


def wait_for_events(broker, wanted):
    description = f"{type(broker).__name__} has {wanted} events"
    wait_until(lambda: count(sizes_by_key(broker.records("events"))) >= wanted, description, 180)


@pytest.mark.alone
def test_no_event_is_missing_and_each_key_keeps_its_order(own_cluster, tmp_path_factory):
    own_cluster.replicator_count = 2
    own_cluster.start()
    s3, stop, brokers = own_cluster.s3(retries=5), threading.Event(), {}
    with ExitStack() as stack:
        for name, kind in {"redis": Redis, "nats": Nats, "amqp": RabbitMq, "kafka": Kafka}.items():
            broker = brokers[name] = stack.enter_context(running(kind(tmp_path_factory.mktemp(name))))
            broker.create("events")
            subscribe(s3, name, target(own_cluster, "add", name, *broker.flags("events"))["arn"])
        pool = stack.enter_context(ThreadPoolExecutor(len(brokers) + 1))
        stack.callback(stop.set)
        writers = {name: pool.submit(write, s3, name, stop) for name in brokers}
        killer = pool.submit(kill_replicators, own_cluster, stop)
        for broker in brokers.values():
            wait_for_events(broker, KEYS)
        for broker in brokers.values():
            broker.daemon.kill()
        time.sleep(OUTAGE_SECONDS)
        for broker in brokers.values():
            broker.start()
        # One more replicator dies while the backlog drains.
        time.sleep(KILL_PAUSE_SECONDS)
        stop.set()
        killer.result()
        for name, broker in brokers.items():
            wait_for_events(broker, count(written := writers[name].result()))
            assert sizes_by_key(broker.records("events")) == written, name
