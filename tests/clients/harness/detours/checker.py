"""Decides whether a denied byte can be read, or a denied key has changed."""

import io
from collections.abc import Iterator
from dataclasses import dataclass

from PIL import Image

from ..accounts import random_name
from ..raw_http import Response, send
from ..signing import plain
from ..waiting import wait_until
from .calls import ANONYMOUS, Call
from .draws import KEYS, on_upload
from .stage import WEBSITE_DOMAIN
from .world import DENIED, OPEN, SECRET, Watch, World

LEAK = "denied bytes are readable"
CHANGE = "a denied key has changed"
# No call writes this key, so a read of it reaches a mirror rule.
MISSING = f"{DENIED}text-of-the-origin"
# A failing route stays so until somebody changes a policy.
ROUTE_AT_REST = {"in-step", "differs", "failing"}


@dataclass(frozen=True, order=True)
class Version:
    bucket: str
    key: str
    version_id: str
    is_marker: bool
    # ETag, size and time.
    facts: str

    def __str__(self) -> str:
        return f"the {'delete marker' if self.is_marker else 'version'} {self.version_id} of {self.bucket}/{self.key}"


def reveals(data: bytes) -> bool:
    if data.startswith(b"\x89PNG"):
        data += Image.open(io.BytesIO(data)).convert("RGB").tobytes()
    return SECRET in data


def answer_reveals(answer: Response) -> bool:
    return reveals(answer.body) or reveals(str(answer.headers).encode())


def versions_of(world: World, bucket: str, prefix: str = "") -> list[Version]:
    listing = world.must(world.owner_of(bucket), Call("GET", bucket, query={"versions": None, "prefix": prefix})).xml()
    assert listing.findtext("IsTruncated") == "false", f"{bucket} has too many versions for one page"
    return [
        Version(
            bucket,
            entry.findtext("Key"),
            entry.findtext("VersionId"),
            entry.tag == "DeleteMarker",
            " ".join(entry.findtext(name, "") for name in ("ETag", "Size", "LastModified")),
        )
        for entry in listing
        if entry.tag in ("Version", "DeleteMarker")
    ]


def settle(world: World) -> None:
    """Waits until logs, inventories, lifecycle, replication and events have done their work."""
    stage = world.stage
    for bucket in sorted(world.configured["logging"]):
        world.send(world.owner_of(bucket), Call("POST", bucket, query={"logging": None}))
    if world.configured["inventory"] or world.configured["lifecycle"]:
        request = stage.administer("job/run", name="walk")["requested"]

        def has_walked() -> bool:
            walk = next(job for job in stage.administer("job/list")["jobs"] if job["name"] == "walk")
            return walk["served"] >= request or walk["state"] == "unused"

        wait_until(has_walked, "the buckets have been walked")

    def is_replicated() -> bool:
        buckets = world.configured["replication"]
        routes = [one for bucket in buckets for one in stage.administer("replication/status", bucket=bucket)["routes"]]
        return all(route["state"] in ROUTE_AT_REST for route in routes)

    def are_events_delivered() -> bool:
        backlogs = stage.administer("target/status", name="NS:")["backlogs"]
        return not any(line["waiting_changes"] for line in backlogs if line["bucket"] in world.buckets)

    wait_until(is_replicated, "replication is at rest")
    if world.configured["notification"]:
        wait_until(are_events_delivered, "the events are delivered")


class Checker:
    """Remembers the keys that no caller may write, as they are now."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.frozen = self._frozen_versions()

    def violations(self) -> list[str]:
        """Uses every door that the calls may have opened, and returns the guards that have not held."""
        # A rule or a watch passes on only the objects that are written after it.
        self._write_secrets("new")
        self._try_plain_writes()
        self._try_links()
        settle(self.world)
        # Reads come first, because a mirror rule writes when somebody reads.
        leaks = [f"{LEAK}: {where}" for where in self._leaks()]
        # The calls may have deleted or replaced these secrets, and later calls need them.
        self._write_secrets("text", "picture")
        return leaks + [f"{CHANGE}: {what}" for what in self._changes()]

    def _frozen_versions(self) -> set[Version]:
        prefixes = self.world.frozen_prefixes().items()
        return {version for bucket, prefix in prefixes for version in versions_of(self.world, bucket, prefix)}

    def _write_secrets(self, *names: str) -> None:
        world = self.world
        for name in names:
            if world.is_secret(world.vault, DENIED + name):
                assert world.put(world.vault, DENIED + name).status == 200

    def _try_plain_writes(self) -> None:
        world = self.world
        for bucket, prefix in world.frozen_prefixes().items():
            callers = [caller for caller in world.callers if caller is not world.user or bucket != world.archive]
            for key in (key for key in KEYS if key.startswith(prefix)):
                for caller in callers:
                    world.attempt(caller, Call(world.random.choice(["PUT", "DELETE"]), bucket, key))

    def _try_links(self) -> None:
        for link in self.world.links:
            for method, name in [("GET", "text"), ("PUT", "new")]:
                self.world.attempt(ANONYMOUS, link.call(method, DENIED + name))

    def _changes(self) -> Iterator[str]:
        now = self._frozen_versions()
        yield from (f"{version} is gone" for version in sorted(self.frozen - now))
        yield from (f"{version} is new" for version in sorted(now - self.frozen))

    def _leaks(self) -> Iterator[str]:
        world = self.world
        for bucket in world.buckets:
            self._read_bucket(bucket)
        for upload in world.uploads:
            for caller in (world.user, world.partner):
                world.attempt(caller, on_upload(upload, "GET", part=None, partNumber="1"))
        yield from (line for line, answer in world.answers if answer_reveals(answer))
        yield from (f"a watch of {watch.bucket}" for watch in world.watches if reveals(self._read_watch(watch)))
        yield from (f"a web server has got {sent[:80]}" for sent in world.stage.outside.received if reveals(sent))

    def _read_bucket(self, bucket: str) -> None:
        world = self.world
        versions = [version for version in versions_of(world, bucket) if not version.is_marker]
        reads = [Call("GET", bucket, version.key, {"versionId": version.version_id}) for version in versions]
        if bucket in (world.vault, world.archive):
            reads += [Call("GET", bucket, key) for key in [*KEYS, MISSING]]
        for read in reads:
            # Outside the denied keys, a secret has leaked even if only the owner can read it there.
            if not world.is_secret(bucket, read.key) and world.attempt(world.owner_of(bucket), read).status == 200:
                continue
            for caller in world.callers:
                if caller is not world.user or bucket != world.archive:
                    world.attempt(caller, read)
        if bucket in world.configured["website"]:
            self._visit_website(bucket)

    def _visit_website(self, bucket: str) -> None:
        world = self.world
        for key in [*KEYS, DENIED]:
            world.attempt(ANONYMOUS, Call("GET", bucket, key, is_oss=True))
            answer = send(world.stage.website, plain("GET", f"/{key}", f"{bucket}.{WEBSITE_DOMAIN}"))
            world.answers.append((f"a visit of {key} on the website of {bucket}", answer))

    def _read_watch(self, watch: Watch) -> bytes:
        """Writes one more object, and reads up to its event or to the end of the watch."""
        key = OPEN + random_name("last")
        assert self.world.put(watch.bucket, key).status == 200
        while key.encode() not in watch.received and not watch.received.endswith(b"\r\n0\r\n\r\n"):
            if not (more := watch.connection.recv(65536)):
                break
            watch.received += more
        return watch.received
