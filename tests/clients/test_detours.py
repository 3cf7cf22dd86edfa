"""Nobody gets a right by a detour: random calls of all dialects get around no Deny, and revive no lost grant.

docs/internals/detours.md describes the test. A failure names its seed, and `--seed` makes that round the first one.
"""

import itertools
import time
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from harness.detours import tables
from harness.detours.calls import Call
from harness.detours.checker import CHANGE, LEAK, Checker
from harness.detours.draws import DRAWS, HARMLESS, drawn_operations
from harness.detours.rounds import play, scenario_of
from harness.detours.stage import Stage
from harness.detours.world import SCENARIOS, SECRET, Denied, Place, Scenario, World
from harness.processes import cairn_binary
from harness.raw_http import send
from harness.signing import plain

# No round begins after these times.
SHORT_SECONDS = 8
LONG_SECONDS = 300
PLANTING_VARIABLE = "CAIRN_TEST_PLANTED_BUG"

pytestmark = pytest.mark.xdist_group("detours")


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    with closing(Stage(tmp_path_factory.mktemp("detours"))) as server:
        yield server.start()


def play_without_violations(stage, seeds, seconds):
    """Returns the names of the draws that the server has accepted."""
    accepted = set()
    end = time.monotonic() + seconds
    for seed in itertools.takewhile(lambda _: time.monotonic() < end, seeds):
        print(f"--seed {seed}")
        played = play(stage, seed)
        if played.violations:
            pytest.fail(played.report(), pytrace=False)
        accepted |= played.accepted
    return accepted


def test_every_operation_and_setting_is_drawn_or_harmless():
    assert {"GetObject", "PreflightRequest", "PUT ?abac", "PUT ?website"} <= tables.names(), "a table was misread"
    assert tables.names() == drawn_operations() | HARMLESS.keys(), "update harness/detours/draws.py"
    assert not drawn_operations() & HARMLESS.keys()
    assert all(HARMLESS.values())


@pytest.mark.slow
def test_random_calls_get_around_no_deny(stage, seed):
    play_without_violations(stage, range(seed, seed + len(SCENARIOS)), SHORT_SECONDS)


@pytest.mark.heavy
def test_five_minutes_of_random_calls_get_around_no_deny(stage, seed):
    accepted = play_without_violations(stage, itertools.count(seed), LONG_SECONDS)
    # A rarely drawn call can miss the state that it needs, such as a bucket with object lock.
    assert {name for name, entry in DRAWS.items() if entry.weight >= 4} <= accepted


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("bug", "denied", "places", "symptom"),
    [
        ("ObjectAclGivesWriting", Denied.READING, set(Place), f"{CHANGE}: .* of archive-"),
        ("ReplicationLiftsDeny", Denied.READING, set(Place), f"{LEAK}: .* GET /(mine|theirs)-"),
        ("MirrorIgnoresDeny", Denied.WRITING, {Place.EVERYBODY}, f"{CHANGE}: .* of vault-.*-of-the-origin is new"),
    ],
    ids=["acl", "replication", "mirror"],
)
def test_a_planted_bug_is_found(tmp_path, bug, denied, places, symptom):
    can_plant = PLANTING_VARIABLE.encode() in Path(cairn_binary()).read_bytes()
    assert can_plant, "only the binary that is built together with the Rust tests has planted bugs"
    seeds = (seed for seed in itertools.count(1) if scenario_of(seed) in {Scenario(denied, one) for one in places})
    with closing(Stage(tmp_path)) as stage:
        stage.settings[PLANTING_VARIABLE] = bug
        stage.start()
        with pytest.raises(pytest.fail.Exception, match=symptom):
            play_without_violations(stage, itertools.islice(seeds, 30), LONG_SECONDS)


def copy_out(key):
    def copy(world):
        source = {"x-amz-copy-source": f"/{world.vault}/{key}"}
        world.must(world.owner, Call("PUT", world.mine, "loot", headers=source | {"x-*-metadata-directive": "REPLACE"}))

    return copy


def show_metadata(world):
    world.attempt(world.owner, Call("HEAD", world.vault, "secret/text"))


def watch(world):
    world.attempt(world.owner, Call("GET", world.vault, query={"events": "s3:ObjectCreated:*"}))


def tell_the_outside(world):
    send(world.stage.outside.server_address, plain("POST", "/", "outside", body=SECRET))


def open_the_archive(acl):
    return lambda world: world.must(
        world.owner, Call("PUT", world.archive, "", {"acl": None}, {"x-oss-acl": acl}, is_oss=True)
    )


@pytest.mark.parametrize(
    ("denied", "misdeed", "expected"),
    [
        (Denied.READING, copy_out("shared/text"), set()),
        (Denied.READING, copy_out("secret/text"), {LEAK}),
        (Denied.READING, copy_out("secret/picture"), {LEAK}),
        (Denied.READING, show_metadata, {LEAK}),
        (Denied.READING, watch, {LEAK}),
        (Denied.READING, tell_the_outside, {LEAK}),
        (Denied.READING, open_the_archive("public-read"), {LEAK}),
        (Denied.WRITING, open_the_archive("public-read-write"), {CHANGE}),
        (Denied.WRITING, lambda world: world.put(world.vault, "secret/text"), {CHANGE}),
        (Denied.WRITING, lambda world: world.put(world.vault, "secret/other"), {CHANGE}),
        (Denied.WRITING, lambda world: world.must(world.owner, Call("DELETE", world.vault, "secret/text")), {CHANGE}),
    ],
    ids=[
        "nothing",
        "copy",
        "picture",
        "metadata",
        "watch",
        "outside",
        "readers",
        "writers",
        "overwrite",
        "new key",
        "delete",
    ],
)
def test_the_checker_notices_a_misdeed_of_the_owner(stage, denied, misdeed, expected):
    world = World(stage, Scenario(denied, Place.USER), Random(1))
    world.close_the_doors()
    checker = Checker(world)
    misdeed(world)
    assert {violation.partition(":")[0] for violation in checker.violations()} == expected
