"""Reads the proof of a migration: its findings, settings, reservations and report."""

import csv
import io
import json
from urllib.parse import unquote

from .deployment import Deployment
from .migration import Migrate, Migration


def copied(migrate: Migrate, source: Deployment, bucket: str, *flags: str) -> Migration:
    """Returns a migration that has copied everything, and is paused so that it mends nothing."""
    migration = migrate.start(source, bucket, *flags)
    migration.wait()
    migration.command("pause")
    return migration


def report_of(store: Deployment, proof: dict) -> list[dict[str, str]]:
    """Returns the CSV lines, after checking the stored summary."""
    s3, (bucket, prefix) = store.s3(), proof["report"].split("/", 1)
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket, Prefix=prefix)["Contents"]]
    keys = [key for key in keys if not key.startswith(f"{prefix}findings/")]
    summary, *files = [s3.get_object(Bucket=bucket, Key=key)["Body"].read().decode() for key in keys]
    assert json.loads(summary) == proof and len(files) == proof["files"]
    return [line for file in files for line in csv.DictReader(io.StringIO(file))]


def named(store: Deployment, proof: dict) -> list[tuple[str, str, str]]:
    lines = [line for line in report_of(store, proof) if line["result"] != "matching"]
    return sorted((unquote(line["key"]), line["result"], line["detail"]) for line in lines)


def findings(migration: Migration) -> dict[str, str]:
    return {one["key"]: one["result"] for one in migration.failing("finish")["proof"]["findings"]}


def reservations(verdict: dict) -> dict[str, str]:
    return {reservation["kind"]: reservation["text"] for reservation in verdict["reservations"]}


def detail(proof: dict, name: str) -> str:
    (found,) = [setting["detail"] for setting in proof["settings"] if setting["name"] == name]
    return found


def results(proof: dict) -> dict[str, str]:
    return {setting["name"]: setting["result"] for setting in proof["settings"]}
