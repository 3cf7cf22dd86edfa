"""Many versions under overlapping rules end up as a naive model says, although the replicator is killed all the time.

Each rule acts after one short day or never, so the result does not depend on the times of the walks.
CAIRN_TEST_VERSIONS sets another number of versions.
"""

import http.client
import os
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import pytest

from harness.deployment import configure
from harness.lifecycle import NEVER, PAST, entries_of, rule, set_rules, set_versioning, walk
from harness.signing import plain
from harness.steady_load import COUNTS_PREFIX
from harness.waiting import wait_until

pytestmark = [pytest.mark.faults, pytest.mark.alone]

BUCKET = "ruled"
VERSIONS = int(os.environ.get("CAIRN_TEST_VERSIONS", "200000"))
RULES = 200
WRITERS = 16
KILL_SECONDS = 10
KILLS_MAX = 120
# A preview reads the whole bucket, and takes the processor from the walk.
KILLS_PER_PREVIEW = 5
CLASSES = ["STANDARD", "STANDARD_IA", "ONEZONE_IA", "GLACIER", "DEEP_ARCHIVE"]
# Below `ranked/`, rules keep the newest versions. No rule there may remove versions by tag or size, because the ranks
# would then depend on the order of the removals.
TREES = ["ranked/", "filtered/"]


@dataclass
class Version:
    is_marker: bool
    size: int = 0
    tags: dict = field(default_factory=dict)
    storage_class: str = "STANDARD"
    id: str | None = None  # None for a marker that a rule has written


@dataclass
class Rule:
    kind: str
    prefix: str
    days: int
    is_enabled: bool
    storage_class: str
    tags: dict = field(default_factory=dict)
    above: int | None = None
    kept: int = 0

    def fits(self, version):
        return self.tags.items() <= version.tags.items() and (self.above is None or version.size > self.above)

    def to_s3(self, name):
        where = {"Prefix": self.prefix}
        where |= {"Tags": [{"Key": key, "Value": value} for key, value in self.tags.items()]} if self.tags else {}
        where |= {} if self.above is None else {"ObjectSizeGreaterThan": self.above}
        old = {"NoncurrentDays": self.days} | ({"NewerNoncurrentVersions": self.kept} if self.kept else {})
        action = {
            "days": {"Expiration": {"Days": self.days}},
            "date": {"Expiration": {"Date": PAST}},
            "markers": {"Expiration": {"ExpiredObjectDeleteMarker": True}},
            "remove old": {"NoncurrentVersionExpiration": old},
            "move": {"Transitions": [{"Days": self.days, "StorageClass": self.storage_class}]},
            "move old": {"NoncurrentVersionTransitions": [old | {"StorageClass": self.storage_class}]},
        }[self.kind]
        status = "Enabled" if self.is_enabled else "Disabled"
        return rule(name, {"And": where} if len(where) > 1 else where, Status=status, **action)


def random_prefix(random, length):
    return random.choice(TREES) + "".join(random.choices("abcd", k=length))


def random_tags(random):
    return {name: random.choice("01") for name in "xy" if random.random() < 0.4}


def random_rule(random):
    kind = random.choice(["days", "date", "markers", "remove old", "remove old", "move", "move old"])
    days = 1 if kind in ("date", "markers") or random.random() < 0.8 else NEVER
    prefix = random_prefix(random, random.choice([1, 2, 2, 2, 3, 3, 3, 3]))
    made = Rule(kind, prefix, days, random.random() < 0.9, random.choice(CLASSES[1:]))
    if kind == "remove old" and prefix.startswith("ranked/"):
        made.kept = random.choice([0, 1, 2, 5, 100])
    elif kind != "markers":
        made.tags, made.above = random_tags(random), random.choice([None, 5, 20])
    return made


def random_histories(random):
    """Returns the versions of each key, from oldest to newest. The first keys span several pages of the walk."""
    histories, left = {}, VERSIONS
    while left:
        count = min(left, VERSIONS // 200 if len(histories) < 10 else random.choice([1, 1, 2, 3, 5, 9]))
        histories[f"{random_prefix(random, 3)}-{len(histories)}"] = [
            Version(True) if random.random() < 0.15 else Version(False, random.randrange(40), random_tags(random))
            for _ in range(count)
        ]
        left -= count
    return histories


def survivors(key, history, rules):
    """The model: returns the versions that the rules leave of one key."""
    rules = [each for each in rules if each.is_enabled and each.days != NEVER and key.startswith(each.prefix)]

    def fitting(version, *kinds):
        return [each for each in rules if each.kind in kinds and each.fits(version)]

    written_last = history[-1]
    if not history[-1].is_marker and fitting(history[-1], "days", "date"):
        history = [*history, Version(True)]
    current, *old = reversed(history)
    old = [version for rank, version in enumerate(old) if all(rank < r.kept for r in fitting(version, "remove old"))]
    if current.is_marker and not old and fitting(current, "days", "markers"):
        return []
    for version in (current, *old):
        # These objects are so small that only a rule with a size moves them.
        # A version moves before a delete marker hides it.
        kinds = ["move"] * (version is written_last) + ["move old"] * (version is not current)
        moves = [each for each in fitting(version, *kinds) if each.above]
        version.storage_class = max((each.storage_class for each in moves), key=CLASSES.index, default="STANDARD")
    return [current, *old]


def write(cluster, histories):
    """Writes versions and notes their ids. boto3 would take most of the processor."""
    connection, signer = http.client.HTTPConnection(*cluster.address), cluster.signer()
    for key, history in histories:
        for version in history:
            tags = [("x-amz-tagging", "&".join(map("=".join, version.tags.items())))] if version.tags else []
            method, body = "DELETE" if version.is_marker else "PUT", b"x" * version.size
            request = signer.sign(plain(method, f"/{BUCKET}/{key}", cluster.host, headers=tags, body=body))
            connection.request(method, request.path, body or None, dict(request.headers))
            response = connection.getresponse()
            assert (response.read(), response.status // 100) == (b"", 2)
            version.id = response.headers["x-amz-version-id"]
    connection.close()


@pytest.mark.timeout(600 + KILLS_MAX * KILL_SECONDS)
def test_overlapping_rules_leave_what_the_model_leaves_while_the_replicator_is_killed(own_cluster, seeded_random):
    cluster = own_cluster
    cluster.storage_count = cluster.gateway_count = 1
    cluster.start()
    for name in ("gateway-1", "replicator-1"):
        configure(cluster.process(name), "lifecycle-day", '"1s"')
        cluster.restart(name)
    s3 = cluster.s3(retries=3)
    s3.create_bucket(Bucket=BUCKET)
    set_versioning(s3, BUCKET)
    histories, rules = random_histories(seeded_random), [random_rule(seeded_random) for _ in range(RULES)]
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(lambda first: write(cluster, list(histories.items())[first::WRITERS]), range(WRITERS)))
    all_are_a_day_old = time.monotonic() + 1
    written = {(key, version.id) for key, history in histories.items() for version in history}
    expected = Counter(
        (key, version.id, None if version.is_marker else version.storage_class)
        for key, history in histories.items()
        for version in survivors(key, history, rules)
    )
    assert len(written) == VERSIONS and expected.total() > VERSIONS // 100

    def has_work():
        soon = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))
        return any(
            each["actions"] for each in cluster.admin.show("lifecycle", "preview", BUCKET, "--at", soon)["rules"]
        )

    # Otherwise a past date could hide the last versions before their moves are due.
    wait_until(lambda: time.monotonic() > all_are_a_day_old, "a short day has passed")
    set_rules(s3, BUCKET, *(each.to_s3(f"rule-{number}") for number, each in enumerate(rules)))
    kills, next_kill = 0, time.monotonic() + KILL_SECONDS / 2
    while kills % KILLS_PER_PREVIEW or has_work():
        assert kills < KILLS_MAX, "the walk makes no progress between the kills"
        wait_until(lambda due=next_kill: time.monotonic() >= due, "it is time for the next kill")
        kills, next_kill = kills + 1, time.monotonic() + KILL_SECONDS
        cluster.kill_processes(cluster.processes("replicator"))
        cluster.start_processes(cluster.processes("replicator"))
    walk(cluster)

    found = Counter()
    for entry in entries_of(s3, BUCKET):
        key, version = entry["Key"], entry["VersionId"]
        found[key, version if (key, version) in written else None, entry.get("StorageClass")] += 1
    lost, surplus = list(expected - found), list(found - expected)
    assert kills and (lost[:10], surplus[:10]) == ([], [])
    moved = sum(storage_class in CLASSES[1:] for _, _, storage_class in found)
    print(f"{COUNTS_PREFIX}lifecycle: {VERSIONS} versions, {found.total()} left, {moved} moved, {kills} kills")
