"""A server whose bucket `photos` has objects on a tier. A second server is the tier."""

import json
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from .deployment import Server
from .load import body_of
from .tiers import add_tier, objects_in, objects_on_tier, small_server, tier_cli, tier_info, wait_for_counts
from .waiting import wait_until
from .wire import Wire

BODY = body_of("cold", 200_000)
COLD = "GLACIER_IR"


def at(key: str) -> dict:
    return {"Bucket": "photos", "Key": key}


class Site:
    """A server with the bucket `photos`, and an empty bucket on another server, which it reaches over `wire`."""

    def __init__(self, server: Server, remote: Server, wire: Wire, bucket: str) -> None:
        self.server, self.s3, self.cli = server, server.s3(), tier_cli(server)
        self.remote, self.wire, self.bucket = remote.s3(), wire, bucket
        self.url = wire.url.replace("https", "http")
        self.s3.create_bucket(Bucket="photos")
        self.remote.create_bucket(Bucket=bucket)

    def add(self, *flags: str | Path) -> None:
        add_tier(self.server, "cold", self.url, self.bucket, *flags)
        self.cli.text("class", "set", COLD, "--tier", "cold")

    def move(self, *keys: str) -> None:
        """Stores objects, and waits until they are on the tier."""
        before = tier_info(self.server, "cold")["versions"]
        for key in keys:
            self.s3.put_object(**at(key), Body=BODY, StorageClass=COLD)
        self.wait(versions=before + len(keys))

    def wait(self, **counts: int) -> None:
        wait_for_counts(self.server, "cold", **counts)

    def read(self, key: str, **options: object) -> bytes:
        return self.s3.get_object(**at(key), **options)["Body"].read()

    def objects(self) -> dict[str, bytes]:
        return objects_on_tier(self.remote, self.bucket)

    def refusal(self, *words: str, **variables: str) -> str:
        done = tier_cli(self.server, **variables).run("tier", *words)
        assert done.returncode == 1, done
        return done.stderr.decode()

    def losses(self, *flags: str) -> dict[str, str]:
        done = self.cli.run("tier", "check", "cold", "--json", *flags)
        lost = {entry["key"]: entry["problem"] for entry in json.loads(done.stdout)["lost"]}
        assert done.returncode == bool(lost)
        return lost

    def wait_for_copy(self, key: str) -> None:
        wait_until(lambda: '"false"' in self.s3.head_object(**at(key))["Restore"], "the copy is ready")


@pytest.fixture(scope="module")
def remote(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with small_server(tmp_path_factory.mktemp("tier")) as server:
        yield server


@pytest.fixture
def site(own_server: Server, remote: Server, bucket_names: Callable[..., str]) -> Iterator[Site]:
    own_server.disk_count, own_server.extra = 1, ["--lifecycle-day", "1s"]
    with closing(Wire([remote.address])) as wire:
        yield Site(own_server.start(), remote, wire, bucket_names())


def start_with_photos(server: Server) -> Server:
    server.disk_count = 1
    server.start().s3().create_bucket(Bucket="photos")
    return server


def put_cold(server: Server, sizes: dict[str, int]) -> dict[str, bytes]:
    bodies, s3 = {key: body_of(key, size) for key, size in sizes.items()}, server.s3()
    for key, body in bodies.items():
        s3.put_object(Bucket="photos", Key=key, Body=body, StorageClass=COLD)
    return bodies


def assert_holds(server: Server, bodies: dict[str, bytes]) -> None:
    found = objects_in(server.s3(retries=3), "photos")
    assert [key for key in found | bodies if found.get(key) != bodies.get(key)] == []
