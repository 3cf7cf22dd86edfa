"""The part of the kept data that has a remote, migrations, an origin and a rule to the remote. See kept_data.py.

Writing it needs MinIO. For the checks, another Cairn takes MinIO's place."""

import json
from contextlib import closing

from .accounts import AdminCli
from .bucket_comparison import stored_only
from .deployment import Deployment
from .errors import refused
from .fault_proxy import FaultProxy
from .foreign_stores import Minio, new_bucket
from .migration import Migrate
from .tiers import fill_bucket, names_in, objects_in, small_server
from .waiting import wait_until

REMOTE = "kept"
# No test listens here, so the unpacked store cannot reach the program of another test.
HOST = "127.0.0.254"
BODY = b"moved " * 2_800
MOVING = {"copied": BODY, "deleted": b"must not return"}


def keep_migrations(store: Deployment) -> None:
    with closing(Minio(store.directory / "minio")) as minio, closing(FaultProxy(minio.start(), HOST)) as source:
        migrate = Migrate(store)
        migrate.remote(source, name=REMOTE)
        keep_ended(migrate, source)
        keep_unfinished(migrate, source)
        keep_origin(store, source)
        new_bucket(source, "backup")
        AdminCli(store).text("replication", "enable", new_bucket(store, "backed-up"), "--to", f"{REMOTE}/backup")
    # The remote is down, so this change stays in the feed.
    fill_bucket(store.s3(), "backed-up", {"unsent": BODY})


def keep_ended(migrate: Migrate, source: Deployment) -> None:
    """Stores versions with MinIO's ids. The cluster has no replicator, so there only reads bring versions."""
    s3, at = source.s3(), {"Bucket": new_bucket(source, "migrated", locked=True), "Key": "history"}
    first = s3.put_object(**at, Body=b"first", Tagging="a=b", ObjectLockLegalHoldStatus="ON")
    s3.delete_object(**at)
    upload = at | {"UploadId": s3.create_multipart_upload(**at, Metadata={"colour": "red"})["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=BODY)["ETag"]}
    last = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    migration = migrate.start(source, "migrated")
    if migrate.store.kind == "server":
        migration.finish()
        assert migration.differences() == []
    else:
        for version in (last, first):
            read_through(migrate.store, **at, VersionId=version["VersionId"])
        migration.command("cancel")


def keep_unfinished(migrate: Migrate, source: Deployment) -> None:
    fill_bucket(source.s3(), new_bucket(source, "moving"), MOVING)
    migration = migrate.start(source, "moving", "--requests", "1000")
    read_through(migrate.store, Bucket="moving", Key="copied")
    migrate.store.s3().delete_object(Bucket="moving", Key="deleted")
    if migrate.store.kind == "server":
        migration.wait()


def keep_origin(store: Deployment, source: Deployment) -> None:
    fill_bucket(source.s3(), new_bucket(source, "web"), {"page": BODY})
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::web/*"}
    source.s3().put_bucket_policy(Bucket="web", Policy=json.dumps({"Version": "2012-10-17", "Statement": [public]}))
    AdminCli(store).text("origin", "set", new_bucket(store, "mirror"), f"{source.endpoint}/web/")
    read_through(store, Bucket="mirror", Key="page")


def read_through(store: Deployment, **version: str) -> None:
    s3 = stored_only(store)
    answer = s3.get_object(**version)
    answer["Body"].read()

    def has_arrived() -> bool:
        return answer["ETag"] in [one["ETag"] for one in s3.list_object_versions(Bucket=version["Bucket"])["Versions"]]

    wait_until(has_arrived, f"{version} is stored")


def check_migrations(store: Deployment, *, is_pinned: bool) -> None:
    """Checks an unpacked server. `describe` has already read the imported versions by their ids. From format 3 on,
    the migration knows that its source was a MinIO."""
    s3, migrate = store.s3(), Migrate(store)
    ended = migrate.of("migrated").status()
    assert (ended["state"], ended["proof"]["equal"]) == ("finished", True)
    assert HOST in AdminCli(store).text("origin", "show", "mirror")
    with refused(404, "NoSuchKey"):
        s3.get_object(Bucket="moving", Key="deleted")
    with small_server(store.directory / "remote") as remote:
        fill_bucket(remote.s3(), new_bucket(remote, "moving"), MOVING | {"late": b"late"})
        new_bucket(remote, "backup")
        # The remote keeps its stored secret.
        AdminCli(store).text("remote", "set", REMOTE, "--endpoint", remote.endpoint)
        if is_pinned:
            assert "leads to another store" in migrate.refusal("status", "moving", "--wait")
            migrate.of("moving").command("resume", "--accept-source")
        assert migrate.of("moving").wait()["requests_per_second_limit"] == 1000
        migrate.of("moving").command("cancel")
        assert objects_in(s3, "moving") == {"copied": BODY, "late": b"late"}
        wait_until(lambda: names_in(remote.s3(), "backup"), "the kept change is sent")
        assert objects_in(remote.s3(), "backup") == {"unsent": BODY}
