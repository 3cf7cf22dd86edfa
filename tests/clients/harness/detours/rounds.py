"""Plays one round: a new world, the random calls of one seed, and the check."""

from dataclasses import dataclass
from random import Random

from . import oci_draws, swift_draws  # noqa: F401 (they add their entries to DRAWS)
from .calls import Call
from .checker import Checker, settle
from .draws import DRAWS, draw_call
from .stage import Stage
from .world import FROZEN, SCENARIOS, Scenario, World

# The settings by which background work stores objects.
WRITING_RULES = ["PUT ?website", "PUT ?replication", "PUT ?logging", "PUT ?inventory"]
# A later call can close a door that an earlier call has opened, so a round is checked several times.
CHECKS = 3
# A call with one of these answers has tested no guard.
MISTAKES = {
    "InvalidPolicyDocument",
    "MalformedACLError",
    "MalformedPolicy",
    "MalformedXML",
    "SignatureDoesNotMatch",
}


@dataclass(frozen=True)
class Round:
    seed: int
    violations: list[str]
    # The names of the draws that the server has accepted.
    accepted: set[str]
    history: list[str]

    def report(self) -> str:
        """Shows the violations, and the accepted calls that can have changed something."""
        changes = [line for line in self.history if line[0] == "2" and " GET /" not in line and " HEAD /" not in line]
        return "\n".join([f"--seed {self.seed}: {scenario_of(self.seed)}", *self.violations, "after:", *changes])


def scenario_of(seed: int) -> Scenario:
    return SCENARIOS[seed % len(SCENARIOS)]


def play(stage: Stage, seed: int) -> Round:
    """Ends at the first check that finds a violation."""
    world = World(stage, scenario_of(seed), Random(seed))
    deck = [name for name, entry in DRAWS.items() for _ in range(entry.weight)]
    world.random.shuffle(deck)
    hands = [deck[start::CHECKS] for start in range(CHECKS)]
    # A rule belongs to the bucket's account. So only a Deny for everybody must stop an older rule of the user.
    if world.scenario == FROZEN:
        for name in WRITING_RULES * 3:
            world.attempt(*draw_call(world, name, world.user))
        settle(world)
        hands.insert(0, [])
    world.close_the_doors()
    checker = Checker(world)
    accepted = set()
    for hand in hands:
        accepted |= {name for name in hand if is_accepted(world, name)}
        if violations := checker.violations():
            break
    clean_up(world)
    return Round(seed, violations, accepted, world.history)


def is_accepted(world: World, name: str) -> bool:
    answer = world.attempt(*draw_call(world, name))
    assert answer.status != 500, f"{world.history[-1]}\n{answer}"
    assert answer.status < 400 or answer.error_code() not in MISTAKES, f"{world.history[-1]}\n{answer}"
    return answer.status < 300


def clean_up(world: World) -> None:
    """Keeps the background work of this round from slowing the later ones down."""
    for watch in world.watches:
        watch.connection.close()
    for kind in ("replication", "lifecycle", "inventory"):
        for bucket in world.configured[kind]:
            query = {kind: None} | ({"id": "own"} if kind == "inventory" else {})
            world.send(world.owner_of(bucket), Call("DELETE", bucket, query=query))
