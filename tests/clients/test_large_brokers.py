"""Events to a real RabbitMQ and a real Kafka (docs/operate/targets.md)."""

import pytest

from harness import manual
from harness.accounts import AdminCli
from harness.brokers import PASSWORD, USER, Kafka, RabbitMq, running
from harness.dropin import dropin, notify, trusting
from harness.targets import check_delivery, check_tls_and_login, probe, sizes_by_key, subscribe, target
from harness.tiers import small_server
from harness.waiting import wait_until
from harness.webhook import held_events, wait_until_drained

pytestmark = pytest.mark.xdist_group("large-brokers")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("brokers")) as started:
        yield started


@pytest.fixture(scope="module")
def rabbit(tmp_path_factory):
    with running(RabbitMq(tmp_path_factory.mktemp("rabbit"))) as broker:
        yield broker


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    with running(Kafka(tmp_path_factory.mktemp("kafka"))) as broker:
        yield broker


def test_rabbitmq_takes_a_password_or_a_client_certificate(server, rabbit):
    check_tls_and_login(server, rabbit, "ACCESS_REFUSED")
    rabbit.create("certified")
    tls = ["--authority", rabbit.certificates.authority, *rabbit.certificates.client_flags]
    assert probe(server, *rabbit.endpoint_flags(), "--routing-key", "certified", *tls) == ""


def test_a_message_that_no_queue_keeps_is_not_taken(server, rabbit):
    assert "NO_ROUTE" in probe(server, *rabbit.flags("nowhere"))
    assert "no exchange 'missing'" in probe(server, *rabbit.flags("a"), "--exchange", "missing")
    rabbit.create("full", {"x-max-length": 0, "x-overflow": "reject-publish"})
    assert "a queue is full" in probe(server, *rabbit.flags("full"))
    assert "vhost a/b" in probe(server, "--amqp", f"{USER}:{PASSWORD}@{rabbit.address}/a%2Fb", "--topic", "a")


def test_cairn_declares_a_durable_exchange_and_sends_persistent_json(server, rabbit):
    flags = [*rabbit.flags("s3.events"), "--exchange", "storage", "--exchange-type", "topic"]
    assert "NO_ROUTE" in probe(server, *flags)
    rabbit.create("bound")
    with rabbit.channel() as channel:
        channel.queue_bind("bound", "storage", "s3.*")
        channel.exchange_declare("storage", "topic", durable=True)
        assert probe(server, *flags) == ""
        properties = channel.basic_get("bound")[1]
    assert (properties.content_type, properties.delivery_mode) == ("application/json", 2)


def test_the_events_of_each_key_are_delivered_to_rabbitmq_in_order(server, rabbit):
    check_delivery(server, rabbit)


def test_an_alarm_of_rabbitmq_is_named_and_collects_no_connections(server, rabbit):
    rabbit.create("alarm")
    subscribe(s3 := server.s3(), "alarm", target(server, "add", "alarm", *rabbit.flags("alarm"))["arn"])
    before = len(rabbit.control("list_connections").splitlines())
    rabbit.control("set_vm_memory_high_watermark", "0")
    try:
        # The broker may take the first message of a connection before it blocks.
        for body in (b"1", b"22"):
            s3.put_object(Bucket="alarm", Key="key", Body=body)
        assert "low on memory" in held_events(server, "alarm")[0]["reason"]
        wait_until(lambda: held_events(server, "alarm")[0]["attempts"] >= 4, "the event was tried four times")
        assert len(rabbit.control("list_connections").splitlines()) <= before + 2
    finally:
        rabbit.control("set_vm_memory_high_watermark", "0.4")
    wait_until_drained(server, "alarm")
    assert sizes_by_key(records := rabbit.records("alarm")) == {"key": [1, 2]}
    assert len(records) <= 4, "each blocked connection repeats at most one batch"


def test_a_quota_of_kafka_repeats_no_event(server, kafka):
    subscribe(s3 := server.s3(), "quota", target(server, "add", "quota", *kafka.flags("quota"))["arn"])
    keys = [f"{number}-{'k' * 900}" for number in range(60)]
    # Kafka throttles after the bytes of about ten seconds. These events have half as much again.
    with kafka.quota(10_000):
        for key in keys:
            s3.put_object(Bucket="quota", Key=key)
        wait_until_drained(server, "quota")
    assert sorted(record["s3"]["object"]["key"] for record in kafka.records("quota")) == sorted(keys)


def test_kafka_takes_each_sasl_mechanism_and_no_login(server, kafka):
    check_tls_and_login(server, kafka, "SaslAuthenticationFailed")
    for mechanism in ("scram-sha-256", "scram-sha-512"):
        assert probe(server, *kafka.flags("logins"), "--sasl", mechanism) == ""
    assert probe(server, "--kafka", kafka.address, "--topic", "logins") == ""
    assert len(kafka.messages("logins")) == 3


def test_each_key_is_delivered_to_the_partition_that_kafkas_producer_would_choose(server, kafka):
    from kafka.partitioner import murmur2

    records = kafka.consume(name := check_delivery(server, kafka))
    assert f"{name}/kk".encode() in {record.key for record in records}
    for record in records:
        assert record.partition == (murmur2(record.key) & 0x7FFFFFFF) % kafka.partitions


def test_an_event_is_delivered_by_the_manuals_recipe_for_kafka(server, kafka):
    shop = AdminCli(server).account("shop")
    shop.client(server).create_bucket(Bucket="photos")
    keys = {"AWS_ACCESS_KEY_ID": shop.access_key, "AWS_SECRET_ACCESS_KEY": shop.secret_key}
    environment = manual.shell_of(server) | keys
    replace = {"kafka-1:9093,kafka-2:9093": kafka.tls_address, "kafka-ca.pem": "ca.crt", "kafka-password": "password"}
    for words in ("target add", "aws s3api"):
        manual.run("Send events to Kafka", words, replace, environment, cwd=kafka.folder)
    shop.client(server).put_object(Bucket="photos", Key="cat.jpg", Body=b"cat")
    assert sizes_by_key(wait_until(lambda: kafka.records("s3-events"), "the event arrives")) == {"cat.jpg": [3]}


def test_a_large_event_is_delivered_to_the_targets_of_minios_variables(rabbit, kafka, links, tmp_path):
    rabbit.create("minio")
    with rabbit.channel() as channel:
        channel.exchange_declare("minio", "fanout")
        channel.queue_bind("minio", "minio")
    url = f"amqp://{USER}:{PASSWORD}@{rabbit.address}"
    variables = notify("AMQP", URL=url, EXCHANGE="minio", EXCHANGE_TYPE="fanout")
    login = {"SASL": "on", "SASL_USERNAME": USER, "SASL_PASSWORD": PASSWORD, "SASL_MECHANISM": "sha512"}
    variables |= notify("KAFKA", BROKERS=kafka.tls_address, TOPIC="minio", TLS="on", **login)
    key = "ü" * 500  # The event needs two frames of AMQP.
    with dropin(links, "large-brokers", flags=trusting(tmp_path, kafka.certificates), **variables) as store:
        for kind in ("amqp", "kafka"):
            subscribe(store.s3(), kind, f"arn:minio:sqs::_:{kind}")
            store.s3().put_object(Bucket=kind, Key=key)
        assert wait_until(lambda: rabbit.messages("minio"), "RabbitMQ has the event")[0]["Key"] == f"amqp/{key}"
        assert wait_until(lambda: kafka.messages("minio"), "Kafka has the event")[0]["Key"] == f"kafka/{key}"
