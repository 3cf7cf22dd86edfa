"""Two stores, east and west, linked as regions. Tests can disturb the network between them."""

import contextlib
import json
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.exceptions import ClientError

from .deployment import Server
from .processes import cairn_binary, root_environment, run
from .waiting import DEADLINE_SECONDS, wait_until
from .wire import Wire


class SmallServer(Server):
    """A server with one directory. It starts faster than one with six."""

    disk_count = 1


def admin_environment(store):
    """Returns the environment in which `cairn admin` talks to `store` without any flag."""
    environment = {**root_environment(), "CAIRN_ADMIN_ENDPOINT": store.admin.url}
    if store.admin.certificates:
        environment["CAIRN_CERTIFICATES"] = str(store.admin.certificates)
    return environment


def administer(store, *words, check=True):
    """Runs `cairn admin` with `--json`, and returns the parsed output."""
    done = run([cairn_binary(), "admin", *words, "--json"], admin_environment(store), check=check)
    assert done.stdout, f"{words} printed nothing: {done.stderr.decode()}"
    return json.loads(done.stdout)


def versions_of(store, bucket):
    """Lists a bucket. Returns a tuple of fields for each version, and then one for each delete marker."""
    fields = ("Key", "VersionId", "IsLatest", "LastModified", "ETag", "Size")
    pages = list(store.s3(retries=3).get_paginator("list_object_versions").paginate(Bucket=bucket))
    entries = [entry for kind in ("Versions", "DeleteMarkers") for page in pages for entry in page.get(kind, [])]
    return [tuple(entry.get(field) for field in fields) for entry in entries]


def wait_for_object(s3, seconds=DEADLINE_SECONDS, **request):
    """Waits until HEAD finds an object, and returns the answer."""

    def head():
        with contextlib.suppress(ClientError):
            return s3.head_object(**request)

    return wait_until(head, f"{request} arrives", seconds)


class Regions:
    """The stores `east` and `west`, and the TCP proxies `to_east` and `to_west` that carry the calls between them."""

    def __init__(self, east, west):
        self.east, self.west = east, west
        self.to_east, self.to_west = (Wire(addresses_of(store)) for store in (east, west))
        self.wires = [self.to_east, self.to_west]

    def link(self, *join_options):
        """Links the regions. Each knows the other as `east` or `west`."""
        invitation = administer(self.west, "region", "invite", "--name", "east", "--endpoint", self.to_west.url)
        join = ["region", "join", invitation["token"], "--name", "west", "--endpoint", self.to_east.url]
        administer(self.east, *join, *join_options)
        return self

    def replicate(self, bucket, *options):
        """Creates a bucket in east, and replicates it to west."""
        self.east.s3().create_bucket(Bucket=bucket)
        administer(self.east, "replication", "enable", bucket, "--to", "west", *options)
        return bucket

    def cut(self):
        for wire in self.wires:
            wire.cut()

    def restore(self):
        for wire in self.wires:
            wire.restore()

    def set_round_trip(self, seconds):
        for wire in self.wires:
            wire.delay = seconds / 2

    def route(self, bucket, store=None):
        """Returns the status of the bucket's only route (its replication to one destination). `store` is the region to
        ask, by default east."""
        (route,) = administer(store or self.east, "replication", "status", bucket)["routes"]
        return route

    def wait_in_step(self, bucket, seconds=DEADLINE_SECONDS):
        """Waits until both regions have delivered all changes of the bucket to all its destinations."""
        for store in (self.east, self.west):
            routes = []

            def is_in_step(store=store, routes=routes):
                routes[:] = administer(store, "replication", "status", bucket)["routes"]
                return all(route["state"] == "in-step" for route in routes)

            try:
                wait_until(is_in_step, f"{bucket} is in step", seconds)
            except AssertionError as error:
                raise AssertionError(f"{error}: {routes}") from None

    def verify(self, bucket, *options):
        """Returns the result of `replication verify`, whether or not the buckets are equal."""
        return administer(self.east, "replication", "verify", bucket, *options, check=False)

    def assert_equal(self, bucket, seconds=DEADLINE_SECONDS):
        """Waits until all changes are delivered. Fails unless both `verify` and the listings show equal buckets."""
        self.wait_in_step(bucket, seconds)
        verified = self.verify(bucket, "--deep")
        assert verified["equal"] and not any(direction["in_flight"] for direction in verified["directions"]), verified
        assert versions_of(self.east, bucket) == versions_of(self.west, bucket)


def addresses_of(store):
    return [store.address_of(index) for index in range(len(store.endpoints))]


@contextlib.contextmanager
def two_regions(work_directory, shown, east=SmallServer, west=SmallServer):
    """Starts two stores of the given classes, and yields them as `Regions` that are not linked yet. Adds the stores to
    the list `shown` while they run, so that pytest prints their logs if a test fails."""
    directory = Path(tempfile.mkdtemp(prefix="regions-", dir=work_directory))
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        stores = [east(directory / "east"), west(directory / "west")]
        for store in stores:
            shown.append(store)
            stack.callback(store.close)
            stack.callback(shown.remove, store)
        with ThreadPoolExecutor() as pool:
            regions = Regions(*pool.map(lambda store: store.start(), stores))
        for wire in regions.wires:
            stack.callback(wire.close)
        yield regions
