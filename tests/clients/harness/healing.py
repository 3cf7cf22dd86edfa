"""Waits until a store has its full redundancy again, and proves that redundancy."""

import contextlib

from .deployment import Deployment, Server
from .disks import disks_without_metadata, mount, unmount, wait_for_active_disks
from .load import Load, assert_all_read
from .waiting import DEADLINE_SECONDS, wait_until


def endangered_blobs(store: Deployment) -> int | None:
    """Returns the number of blobs below full redundancy, or `None` while the store does not know that number."""
    page = store.admin.heal_status()
    if page["unreadable"] is None:
        return None
    # `can_lose` counts the endangered blobs that are still readable. {"1": 5} means: 5 blobs survive one more loss.
    return page["unreadable"] + sum(page["can_lose"].values())


def wait_until_healed(store: Deployment, seconds: float = DEADLINE_SECONDS, load: Load | None = None) -> None:
    """Waits until every blob has its full redundancy and all data movement has finished. Pass a running `load`, so
    that it pauses during the final `heal verify`. That command would count a fragment that is still on its way."""

    def is_healed() -> bool:
        return endangered_blobs(store) == 0 and store.admin.heal_status()["places_not_whole"] == 0

    wait_until(is_healed, "all blobs have their full redundancy", seconds)
    with load.paused() if load else contextlib.nullcontext():
        if load:
            wait_until(lambda: store.admin.status()["degraded_versions"] == 0, "the last writes are complete")
        verified = store.admin.show("heal", "verify")
    assert (verified["unreadable"], verified["can_lose"], verified["disks_down"]) == (0, {}, 0), verified


def assert_survives_the_loss_of_two_disks(server: Server, bucket: str, expected: dict[str, str]) -> None:
    """Starts the server without two of its disks. All objects must still be readable."""
    assert server.stop() == 0
    aside = unmount(disks_without_metadata(server)[-2:])
    server.start()
    wait_for_active_disks(server, server.disk_count - 2)
    assert_all_read(server, bucket, expected)
    assert server.stop() == 0
    mount(aside)
    server.start()


def wait_for_three_voters(store: Deployment, without: int | None = None) -> None:
    """Waits until every shard has three live voters, and the node `without` has left all shards."""

    def is_complete() -> bool:
        shards = store.admin.status()["shards"]
        members = [member for shard in shards for member in shard["members"]]
        # Nine shards with three members each make 27.
        if len(members) != 27 or any(member.get("failure") or member["node"] == without for member in members):
            return False
        return all(shard["leader"] for shard in shards) and store.admin.heal_status()["fewest_voters"] == 3

    wait_until(is_complete, "every shard has three voters")
