"""Reads the console's page Cluster, and feeds it with staged figures."""

import copy
import re
from collections.abc import Callable

from playwright.sync_api import Locator, expect

from harness.console import Console
from harness.deployment import Deployment
from harness.waiting import wait_until

SAFE = "All data is safe; any 2 disks may fail, and 1 without a pause"
UNKNOWN = "The state of the data is unknown"
STATUS, HEAL = re.compile(r"/api/admin/status"), re.compile(r"/api/admin/heal")


def verdict(console: Console) -> Locator:
    return console.card("Health").get_by_role("heading", level=2)


def mark(console: Console) -> Locator:
    return console.page.locator(".health-mark")


def tile(console: Console, number: int) -> Locator:
    return console.page.locator(".disk", has=console.page.get_by_text(f"Disk {number}", exact=True))


def shown_count(console: Console) -> Locator:
    return console.card("Healing").locator(".key-figure strong")


def printed_count(server: Deployment) -> str:
    found = re.search(r"below full redundancy: (\d+)", server.admin.command("heal", "status").stdout.decode())
    return found[1] if found else "unknown"


class Staged:
    """Shows changed copies of a healthy store's answers, in which each disk has its own device."""

    def __init__(self, visit: Callable[..., Console], store: Deployment) -> None:
        wait_until(lambda: store.admin.status()["disks_may_fail"] and printed_count(store) == "0", "the store is whole")
        self.status = {**store.admin.status(), "problems": [], "notices": []}
        self.heal = store.admin.heal_status()
        for disk in self.status["disks"]:
            disk.update(device=str(disk["disk"]), capacity_bytes=16 << 40, free_bytes=10 << 40, used_bytes=6 << 40)
        for node in self.status["nodes"]:
            node["name"] = node["name"].replace(str(store.data), "/srv/cairn")
        self.changes = {}, {}
        self.console = visit(store, "cluster", who=False)
        self.console.page.route(STATUS, lambda route: route.fulfill(json=self.status | self.changes[0]))
        self.console.page.route(HEAL, lambda route: route.fulfill(json=self.heal | self.changes[1]))
        self.console.sign_in(store)
        expect(verdict(self.console)).to_have_text(SAFE)

    def show(self, heal: dict | None = None, **status: object) -> Console:
        self.changes = status, heal or {}
        self.console.page.evaluate("document.querySelector('cairn-view').reload()")
        return self.console

    def disks_may_fail(self, without_loss: int, without_pause: int) -> dict:
        may_fail = copy.deepcopy(self.status["may_fail"])
        may_fail["disks"]["without_loss"]["count"] = without_loss
        may_fail["disks"]["without_pause"]["count"] = without_pause
        return may_fail
