"""Runs `cairn admin target`, and checks that a target gets its events."""

import json
import ssl
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from botocore.client import BaseClient

from .accounts import AdminCli, random_name
from .brokers import PASSWORD, Broker, Certificates
from .deployment import Deployment, Server
from .waiting import wait_until


def target(store: Deployment, *words: str | Path) -> dict:
    return AdminCli(store).call("target", *words)


def probe(store: Deployment, *flags: str | Path) -> str:
    """Adds a target and tests it. Returns the complaint, which is empty after a success."""
    target(store, "add", name := random_name("probe"), *flags)
    done = AdminCli(store).run("target", "test", name)
    assert bool(done.returncode) == bool(done.stderr)
    assert PASSWORD not in done.stderr.decode()
    return done.stderr.decode()


def subscribe(s3: BaseClient, bucket: str, arn: str, **options: object) -> None:
    s3.create_bucket(Bucket=bucket)
    rules = {"QueueConfigurations": [{"QueueArn": arn, "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}]}
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration=rules, **options)


def sizes_by_key(records: Iterable[dict]) -> dict[str, list[int | None]]:
    """Returns the sizes of each key's versions, in the order in which they first arrived."""
    sizes = {}
    for written in (record["s3"]["object"] for record in records):
        sizes.setdefault(written["key"], {}).setdefault(written.get("size"))
    return {key: list(seen) for key, seen in sizes.items()}


def check_tls_and_login(store: Server, broker: Broker, refusal: str) -> None:
    broker.create(topic := random_name("topic"))
    flags = broker.flags(topic)

    def replacing(old: str | Path, new: str | Path) -> list[str | Path]:
        return [new if flag == old else flag for flag in flags]

    assert refusal in probe(store, *replacing(broker.password_file, broker.write("wrong", f"{PASSWORD}-not")))
    assert "UnknownIssuer" in probe(store, *replacing(broker.certificates.authority, ""))
    assert probe(store, *flags) == ""
    assert [message["Event"] for message in broker.messages(topic)] == ["s3:TestEvent"]
    assert PASSWORD not in store.daemon.log_path.read_text() + json.dumps(target(store, "list"))


def check_delivery(store: Deployment, broker: Broker) -> str:
    """Writes 20 keys twice, and deletes them in one request. Returns the name of the bucket and its topic."""
    broker.create(name := random_name("topic"))
    subscribe(s3 := store.s3(), name, target(store, "add", name, *broker.flags(name))["arn"])
    keys = ["k" * length for length in range(1, 21)]
    for key in keys:
        s3.put_object(Bucket=name, Key=key, Body=b"1")
        s3.put_object(Bucket=name, Key=key, Body=b"22")
    s3.delete_objects(Bucket=name, Delete={"Objects": [{"Key": key} for key in keys]})
    wait_until(lambda: sum(map(len, sizes_by_key(broker.records(name)).values())) == 60, "all events have arrived")
    assert sizes_by_key(broker.records(name)) == {key: [1, 2, None] for key in keys}
    return name


@contextmanager
def guarded_webhook(certificates: Certificates) -> Iterator[tuple[str, list[tuple]]]:
    """Runs an HTTPS server that wants a client certificate. Yields its address, and the list of its requests."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            requests.append((self.path, self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates.authority)
    context.load_cert_chain(certificates.chain, certificates.key)
    context.verify_mode = ssl.CERT_REQUIRED
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as listener:
        listener.socket = context.wrap_socket(listener.socket, server_side=True)
        threading.Thread(target=listener.serve_forever, args=[0.01]).start()
        try:
            yield f"127.0.0.1:{listener.server_port}", requests
        finally:
            listener.shutdown()
