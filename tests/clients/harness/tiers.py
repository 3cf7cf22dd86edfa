"""Gives a store a tier, and waits for the work of the jobs."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from botocore.client import BaseClient

from .accounts import AdminCli
from .deployment import Deployment, Server
from .processes import ROOT_ACCESS_KEY, ROOT_SECRET_KEY, http_answer
from .waiting import wait_until

TIER_KEY = {"CAIRN_TIER_ACCESS_KEY": ROOT_ACCESS_KEY, "CAIRN_TIER_SECRET_KEY": ROOT_SECRET_KEY}


@contextmanager
def small_server(directory: Path, *flags: str | Path) -> Iterator[Server]:
    """Runs `cairn server` with one disk."""
    server = Server(directory, extra=flags)
    server.disk_count = 1
    try:
        yield server.start()
    finally:
        server.close()


def tier_cli(store: Deployment, **variables: str) -> AdminCli:
    """Returns `cairn admin` with the tests' root key pair as the key of the tier."""
    return AdminCli(store, variables=TIER_KEY | variables)


def add_tier(store: Deployment, name: str, url: str, bucket: str, *flags: str | Path) -> dict:
    return tier_cli(store).call("tier", "add", name, "--url", url, "--bucket", bucket, *flags)


def tier_info(store: Deployment, name: str) -> dict:
    return next(tier for tier in store.admin.show("tier", "list")["tiers"] if tier["name"] == name)


def wait_for_counts(store: Deployment, name: str, **counts: int) -> None:
    """Keeps asking the jobs to run until `tier list` shows these counts, such as `versions=2`."""

    def has_counts() -> bool:
        if counts.items() <= (info := tier_info(store, name)).items():
            return True
        for job in ("walk", "tiers"):
            store.admin.command("job", "run", job, check=False)
        raise ValueError(info)

    wait_until(has_counts, f"tier {name} has {counts}")


def names_in(s3: BaseClient, bucket: str) -> list[str]:
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def objects_in(s3: BaseClient, bucket: str) -> dict[str, bytes]:
    return {name: s3.get_object(Bucket=bucket, Key=name)["Body"].read() for name in names_in(s3, bucket)}


def names_on_tier(s3: BaseClient, bucket: str) -> list[str]:
    """Returns the names in a tier's bucket, without the owner records."""
    return [name for name in names_in(s3, bucket) if "/owner/" not in name]


def objects_on_tier(s3: BaseClient, bucket: str) -> dict[str, bytes]:
    return {name: s3.get_object(Bucket=bucket, Key=name)["Body"].read() for name in names_on_tier(s3, bucket)}


def fill_bucket(s3: BaseClient, bucket: str, objects: dict[str, bytes]) -> None:
    for name, body in objects.items():
        s3.put_object(Bucket=bucket, Key=name, Body=body)


def counter(store: Deployment, name: str) -> float:
    lines = http_answer(f"{store.admin.url}/metrics")[1].splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))


def wait_until_disks_are_empty(store: Deployment) -> None:
    def are_empty() -> bool:
        store.admin.command("collect")
        return not any(disk["fragments"] for disk in store.admin.status()["disks"])

    wait_until(are_empty, "the local bytes are freed")
