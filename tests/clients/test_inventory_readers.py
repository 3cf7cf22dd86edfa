"""DuckDB reads inventory reports by their manifests, and finds what ListObjectVersions shows."""

import sys
import time
from collections import Counter
from importlib import import_module
from pathlib import Path

import pytest

from harness.fingerprint import keys_of
from harness.inventory import all_fields, allow_reports, checksum_keys, listed_versions, put_inventory, wait_for_report
from harness.keys import AWKWARD_KEYS
from harness.waiting import wait_until
from install import DUCKDB_DIRECTORY

pytestmark = pytest.mark.client("duckdb")

FORMATS = ("CSV", "Parquet")
FROM_PARQUET = """
    SELECT bucket, key, version_id, is_latest, is_delete_marker, size, epoch_ms(last_modified_date), e_tag,
        storage_class
    FROM read_parquet($1)"""
FROM_CSV = """
    SELECT Bucket, url_decode(Key), VersionId, IsLatest::BOOLEAN, IsDeleteMarker::BOOLEAN, Size::BIGINT,
        epoch_ms(LastModifiedDate::TIMESTAMP), ETag, StorageClass
    FROM read_csv($1, names = $2, header = false, all_varchar = true)"""


@pytest.fixture
def duckdb(monkeypatch):
    monkeypatch.setattr(sys, "path", [*sys.path, str(DUCKDB_DIRECTORY)])
    with import_module("duckdb").connect(config={"autoinstall_known_extensions": False}) as connection:
        yield connection


def fill(s3):
    """Creates the bucket `reports`, and the bucket `photos` with every kind of version under awkward keys."""
    for bucket in ("photos", "reports"):
        s3.create_bucket(Bucket=bucket)
    allow_reports(s3, "reports", "photos")
    keys = list(AWKWARD_KEYS.values())
    for key in keys[::2]:
        s3.put_object(Bucket="photos", Key=key)
    s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    for key in keys * 2:
        s3.put_object(Bucket="photos", Key=key, Body=key.encode(), StorageClass="STANDARD_IA")
    for key in keys[::3]:
        s3.delete_object(Bucket="photos", Key=key)


def order_reports(s3, name, fields):
    for kind in FORMATS:
        put_inventory(s3, "photos", f"{name}-{kind}", "reports", to={"Format": kind}, OptionalFields=fields)


def download(report, folder):
    for key, body in report.files.items():
        (folder / Path(key).name).write_bytes(body)
    return [str(folder / Path(key).name) for key in report.files]


def rows_of(duckdb, report, folder):
    paths = download(report, folder)
    if report.manifest["fileFormat"] == "CSV":
        return Counter(duckdb.execute(FROM_CSV, [paths, report.columns()]).fetchall())
    return Counter(duckdb.execute(FROM_PARQUET, [paths]).fetchall())


def test_duckdb_finds_the_listed_versions_in_both_kinds_of_report(own_server, duckdb, tmp_path):
    s3 = own_server.start().s3()
    fill(s3)
    order_reports(s3, "all", all_fields(s3))
    csv, parquet = (wait_for_report(s3, "reports", f"photos/all-{kind}") for kind in FORMATS)
    assert (
        rows_of(duckdb, csv, tmp_path) == rows_of(duckdb, parquet, tmp_path) == Counter(listed_versions(s3, "photos"))
    )

    table = duckdb.read_parquet(download(parquet, tmp_path))
    assert [name.title().replace("_", "") for name in table.columns] == csv.columns()
    assert len(table.columns) == 5 + len(all_fields(s3))
    for name, kind in zip(table.columns, map(str, table.types), strict=True):
        other = "BOOLEAN" if name.startswith("is_") else "BIGINT" if name == "size" else "VARCHAR"
        assert kind == ("TIMESTAMP WITH TIME ZONE" if name.endswith("_date") else other), name


@pytest.mark.faults
def test_each_version_appears_once_although_the_replicator_is_killed(own_cluster, duckdb, tmp_path):
    own_cluster.storage_count, own_cluster.gateway_count = 1, 1
    cluster = own_cluster.start()
    s3 = cluster.s3(retries=3)
    fill(s3)
    # Delete markers are the cheapest versions. A walk makes its first checkpoints after 10,000 and 30,000 versions.
    markers = {"Objects": [{"Key": f"many/{number}"} for number in range(1000)], "Quiet": True}
    for _ in range(47):
        assert "Errors" not in s3.delete_objects(Bucket="photos", Delete=markers)

    def kill_during_walk(name):
        """Returns the time of the kill in milliseconds, or None if the reports were complete by then."""
        cluster.stop_processes(cluster.processes("replicator"))
        order_reports(s3, name, ["Size", "LastModifiedDate", "ETag", "StorageClass"])
        cluster.start_processes(cluster.processes("replicator"))
        folder = f"photos/{name}-CSV"
        wait_until(lambda: sum(f"{folder}/data" in key for key in keys_of(s3, "reports")) >= 2, "two files exist")
        cluster.kill_processes(cluster.processes("replicator"))
        killed = None if checksum_keys(s3, "reports", folder) else time.time() * 1000
        cluster.start_processes(cluster.processes("replicator"))
        return killed

    name, killed = next((name, killed) for name in range(20) if (killed := kill_during_walk(name)))
    listed = Counter(listed_versions(s3, "photos"))
    for kind in FORMATS:
        report = wait_for_report(s3, "reports", f"photos/{name}-{kind}")
        assert int(report.manifest["creationTimestamp"]) < killed, "the report goes on, and does not begin again"
        rows = rows_of(duckdb, report, tmp_path)
        assert (list(rows - listed)[:5], list(listed - rows)[:5]) == ([], [])
