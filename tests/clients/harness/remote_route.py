"""Runs `cairn admin replication` for a bucket that replicates to a remote."""

import json
from dataclasses import dataclass

from botocore.client import BaseClient

from .accounts import AdminCli, random_name
from .bucket_comparison import listed_versions
from .deployment import Deployment
from .migration import SECONDS, Migrate, Migration
from .waiting import wait_until


def history(store: Deployment, bucket: str) -> dict[str, list[bytes | None]]:
    """Returns the bodies of each key's versions, oldest first. `None` is a delete marker."""
    s3 = store.s3()

    def body(key: str, version: dict) -> bytes | None:
        if version["marker"]:
            return None
        return s3.get_object(Bucket=bucket, Key=key, VersionId=version["id"])["Body"].read()

    return {key: [body(key, one) for one in reversed(each)] for key, each in listed_versions(store, bucket).items()}


def write(s3: BaseClient, bucket: str, key: str, *bodies: bytes | None, **more: object) -> list[str | None]:
    """Writes each body, deletes the key for each `None`, and returns the version ids."""
    at = {"Bucket": bucket, "Key": key}
    answers = [s3.delete_object(**at) if body is None else s3.put_object(**at, Body=body, **more) for body in bodies]
    return [answer.get("VersionId") for answer in answers]


def tag(s3: BaseClient, bucket: str, key: str, value: str, **version: str) -> None:
    s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": [{"Key": "t", "Value": value}]}, **version)


def tags(store: Deployment, bucket: str, key: str, **version: str) -> list[str]:
    return [one["Value"] for one in store.s3().get_object_tagging(Bucket=bucket, Key=key, **version)["TagSet"]]


@dataclass
class RemoteRoute:
    store: Deployment
    bucket: str
    remote: Deployment
    copy: str
    """The name of the bucket at the remote."""

    def text(self, verb: str, *flags: str) -> str:
        return AdminCli(self.store).text("replication", verb, self.bucket, *flags)

    def wait(self, state: str = "in-step", **wanted: object) -> dict:
        def fitting() -> dict:
            (route,) = json.loads(self.text("status", "--json"))["routes"]
            if route != route | wanted | {"state": state}:
                raise ValueError(route)
            return route

        return wait_until(fitting, f"the route is {state}", SECONDS)

    def wait_for_failures(self, wanted: dict[str, str]) -> None:
        def fitting() -> bool:
            listed = json.loads(self.text("failures", "--json"))["failures"]
            if {failure["key"]: failure["reason"] for failure in listed} != wanted:
                raise ValueError(listed)
            return True

        wait_until(fitting, f"the failures are {wanted}", SECONDS)
        self.wait("failing", lag_versions=len(wanted))

    def differences(self, *flags: str) -> dict[str, str]:
        """Runs `verify`, and returns the kind of each difference that remains."""
        done = AdminCli(self.store).run("replication", "verify", self.bucket, "--json", *flags)
        assert done.stdout, done.stderr
        (direction,) = json.loads(done.stdout)["directions"]
        found = {
            one["key"]: one["kind"] for one in direction["differences"] if not (one["repaired"] or one["is_harmless"])
        }
        assert done.returncode == bool(found), done
        return found

    def copies(self) -> dict[str, list[bytes | None]]:
        return history(getattr(self.remote, "upstream", self.remote), self.copy)

    def settled(self) -> dict[str, list[bytes | None]]:
        """Waits until all changes are delivered, checks that `verify` agrees, and returns the remote's history."""
        self.wait()
        differences = self.differences()
        assert not differences, differences
        return self.copies()


def replicate(migrate: Migrate, bucket: str, remote: Deployment, *flags: str, to: str | None = None) -> RemoteRoute:
    route = RemoteRoute(migrate.store, bucket, remote, to or random_name("copy"))
    route.text("enable", "--to", f"{migrate.remote(remote)}/{route.copy}", *flags)
    return route


def disable_all(store: Deployment) -> None:
    for route in AdminCli(store).call("replication", "status")["routes"]:
        if remote := route["destination"].get("remote"):
            AdminCli(store).text("replication", "disable", route["source"]["bucket"], "--to", remote)


def with_write_back(migrate: Migrate, source: Deployment, bucket: str, *flags: str) -> tuple[Migration, RemoteRoute]:
    return migrate.start(source, bucket, "--write-back", *flags), RemoteRoute(migrate.store, bucket, source, bucket)


def wait_until_held(route: RemoteRoute, changes: int) -> None:
    """Waits until every change is refused or delivered. Without a brake, the source has then lost its objects."""

    def failures() -> bool:
        (status,) = route.store.admin.show("replication", "status", route.bucket)["routes"]
        listed = route.store.admin.show("replication", "failures", route.bucket)["failures"]
        held = [one for one in listed if one["reason"] in ("DeleteHeld", "DstLeftOut")]
        return status["state"] == "in-step" or len(held) == changes == status["lag_versions"]

    wait_until(failures, "the write-back has dealt with all changes")
