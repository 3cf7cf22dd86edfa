"""Reads a store's health checks, metrics, usage counts and log."""

import re
import urllib.request
from collections import Counter

import urllib3

from .accounts import admin_cli
from .deployment import Admin, Deployment, Server
from .waiting import DEADLINE_SECONDS, wait_until

MAINTENANCE = "cluster?maintenance=true"  # this check answers 200 if the node can be stopped safely, and 412 if not
USAGE_COUNTS = ["reads", "writes", "lists", "deletes", "others", "throttled", "received_bytes", "sent_bytes"]


def wait_for_health(admin: Admin, check: str, status: int, reason: str = "") -> None:
    """Waits until `/health/{check}` answers with this HTTP status, and with a body that contains `reason`."""

    def is_expected() -> bool:
        answer = admin.health(check)
        if answer[0] != status or reason not in answer[1]:
            raise ValueError(answer)
        return True

    wait_until(is_expected, f"{admin.url}/health/{check} answers {status} {reason}")


def metrics(deployment: Deployment) -> dict[str, float]:
    """Returns the metrics of the first gateway as {name with labels: value}."""
    with urllib.request.urlopen(f"{deployment.admin.url}/metrics", timeout=DEADLINE_SECONDS) as response:
        lines = response.read().decode().splitlines()
    samples = (line.rpartition(" ") for line in lines if line and not line.startswith("#"))
    return {name: float(value) for name, _, value in samples}


def usage_counts(store: Deployment, account: str, bucket: str) -> Counter:
    """Adds up the hours, because a test can run across the end of one."""
    lines = [line for line in admin_cli(store).call("usage", "--account", account)["usage"] if line["bucket"] == bucket]
    return sum((Counter({name: line[name] for name in USAGE_COUNTS}) for line in lines), Counter())


def metric_sum(store: Deployment, pattern: str) -> float:
    """Adds up the series whose name and labels begin with `pattern`."""
    page = urllib3.request("GET", f"{store.admin.url}/metrics").data.decode()
    return sum(map(float, re.findall(rf"^{pattern}.* (\S+)$", page, re.M)))


def wait_for_log_line(server: Server, *words: str) -> None:
    def is_logged() -> bool:
        return any(all(word in line for word in words) for line in server.daemon.log_path.read_text().splitlines())

    wait_until(is_logged, f"a line of the log has {words}")
