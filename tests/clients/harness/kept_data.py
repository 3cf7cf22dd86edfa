"""Writes and unpacks the archives in tests/clients/kept_data. Later releases must be able to read their data.

There is one folder `format-N` for each version N of the stored format. It has two archives: the data of a single server
and the data of a cluster. Beside each archive, a JSON file says what clients saw in that store.

To write the folder for the format of this build, run `python -m harness.kept_data` in tests/clients. That needs the
tools of `install.py faults migration`.
"""

import datetime
import json
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path

from .bucket_comparison import asking_no_source
from .deployment import Cluster, Server
from .kept_events import keep_event_and_website
from .kept_identities import IDENTITIES_FILE, keep_identities
from .kept_migrations import keep_migrations
from .kept_minio import keep_minio
from .kept_oss import keep_gallery, keep_oss
from .kept_swift import keep_swift
from .processes import run
from .releases import format_of
from .signing import sha256_hex
from .tiers import (add_tier, fill_bucket, objects_on_tier, small_server, wait_for_counts)
from .vault import running_vault
from .waiting import wait_until

FOLDER = Path(__file__).parent.parent / "kept_data"
DISK_COUNT = 4  # the fewest disks on which objects are cut into several data fragments
TIER_FILE = "tier.json"  # in the archive: the objects on the store's tier
TRANSIT_FILE = "transit-key"  # in the archive: a backup of the key in the store's Vault
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
ENCRYPTIONS = {
    "plain": {},
    "managed": {"ServerSideEncryption": "AES256"},
    "kms": {"ServerSideEncryption": "aws:kms"},
    "dual": {"ServerSideEncryption": "aws:kms:dsse"},
    "customer": CUSTOMER,
}
# Bodies repeat one word, so that the archives are small. Bodies above 16 KiB are stored as fragments.
SMALL, LARGE, FULL_PART = b"small " * 20, b"large " * 2_800, b"part" * (5 * 1024 * 256)
POLICY = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::versions/denied"}
OBJECT_FIELDS = """ETag LastModified ContentType Metadata TagCount ChecksumCRC32 ServerSideEncryption SSEKMSKeyId
    SSECustomerKeyMD5 ObjectLockMode ObjectLockRetainUntilDate ObjectLockLegalHoldStatus StorageClass Expiration""".split()


def fill(s3):
    """Stores versions, locks, open uploads and encrypted objects."""
    s3.create_bucket(Bucket="versions")
    at = {"Bucket": "versions", "Key": "history"}
    s3.put_object(**at, Body=b"the null version")
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    s3.put_bucket_policy(Bucket="versions", Policy=json.dumps({"Statement": POLICY}))
    upload = begin_upload(s3, at, [FULL_PART, SMALL])
    s3.put_object(**at, Body=LARGE, ContentType="text/plain", Metadata={"colour": "red"}, Tagging="a=b")
    s3.delete_object(**at)
    complete_upload(s3, at, upload)
    begin_upload(s3, {"Bucket": "versions", "Key": "open"}, [LARGE])
    begin_upload(s3, {"Bucket": "versions", "Key": "open and encrypted"}, [LARGE], **ENCRYPTIONS["kms"])

    s3.create_bucket(Bucket="locks", ObjectLockEnabledForBucket=True)
    until = datetime.datetime(2100, 1, 1, tzinfo=datetime.timezone.utc)
    for mode in ("COMPLIANCE", "GOVERNANCE"):
        s3.put_object(Bucket="locks", Key=mode, Body=SMALL, ObjectLockMode=mode, ObjectLockRetainUntilDate=until)
    s3.put_object(Bucket="locks", Key="held", Body=SMALL, ObjectLockLegalHoldStatus="ON")

    s3.create_bucket(Bucket="encrypted")
    for name, options in ENCRYPTIONS.items():
        s3.put_object(Bucket="encrypted", Key=f"{name}/small", Body=SMALL, **options)
        s3.put_object(Bucket="encrypted", Key=f"{name}/large", Body=LARGE, **options)


def replicate(store):
    """Stores a replication rule and a version that matches the rule. A single server then also stores the replica.
    The cluster has no replicator, so there the change stays in the bucket's feed."""
    s3 = store.s3()
    for bucket in ("source", "destination"):
        s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket="destination", Key="own", Body=SMALL)
    set_rule(s3, "source", "destination")
    at = {"Bucket": "source", "Key": "replicated"}
    s3.put_object(**at, Body=LARGE, Tagging="a=b")
    wait_for_replica(store, at)


def protect_by_default(store):
    """Stores versions that got a bucket's default encryption or retention after their bytes had arrived: an upload, a
    rename and, in a single server, replicas. Also stores an encrypted object with appended bytes."""
    s3 = store.s3()
    encryption = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Years": 70}}}
    s3.create_bucket(Bucket="appends")
    s3.put_object(Bucket="appends", Key="moved", Body=LARGE)
    s3.put_bucket_encryption(Bucket="appends", ServerSideEncryptionConfiguration=encryption)
    s3.rename_object(Bucket="appends", Key="renamed", RenameSource="/appends/moved")
    s3.put_object(Bucket="appends", Key="appended", Body=LARGE)
    s3.put_object(Bucket="appends", Key="appended", Body=SMALL, WriteOffsetBytes=len(LARGE))

    for bucket in ("originals", "defaults"):
        s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    at = {"Bucket": "defaults", "Key": "completed"}
    upload = begin_upload(s3, at, [LARGE])
    s3.put_bucket_encryption(Bucket="defaults", ServerSideEncryptionConfiguration=encryption)
    s3.put_object_lock_configuration(Bucket="defaults", ObjectLockConfiguration=lock)
    complete_upload(s3, at, upload)

    set_rule(s3, "originals", "defaults")
    s3.put_object(Bucket="originals", Key="small", Body=SMALL)
    at = {"Bucket": "originals", "Key": "parts"}
    complete_upload(s3, at, begin_upload(s3, at, [LARGE]))
    for key in ("small", "parts"):
        wait_for_replica(store, {"Bucket": "originals", "Key": key})


def set_quotas(store):
    """Stores a bucket that has filled its quota, and a quota and a compartment for the account of all buckets."""
    s3 = store.s3()
    store.admin.command("account", "set-compartment", "root", "/kept")
    s3.create_bucket(Bucket="bounded")
    store.admin.command("quota", "set", "--account", "root", "--bytes", "1TiB", "--buckets", "1000")
    store.admin.command("quota", "set", "--bucket", "bounded", "--bytes", "1MiB", "--objects", "1")
    s3.put_object(Bucket="bounded", Key="only", Body=SMALL)


def meter(store):
    """Stores a rate limit that no test reaches, prices, and the usage of the requests so far."""
    prices = "--storage STANDARD=0.02 --requests write=0.05 --smallest-size GLACIER=64KiB --shortest-stay GLACIER=60d"
    store.admin.command("price", "set", "--currency", "EUR", *prices.split())
    store.admin.command("limit", "set", "--account", "root", "--requests", "100000", "--bytes", "10GiB")
    assert any(line["writes"] for line in store.admin.show("usage")["usage"])


def age(store, tier):
    """Stores lifecycle rules, a pool with a version, and a tier. In a single server, the rules then move one version to
    the pool and two to the tier. The cluster has no replicator, so there the rules stay due."""
    s3 = store.s3()
    add_tier(store, "cold", tier.endpoint, "tier")
    store.admin.command("class", "set", "STANDARD_IA", "--geometry", "2+1")
    store.admin.command("class", "set", "GLACIER_IR", "--tier", "cold")
    store.admin.command("tier", "set", "cold", "--scrub-budget", "2GiB")
    s3.create_bucket(Bucket="aging")
    s3.put_object(Bucket="aging", Key="born cold", Body=LARGE, StorageClass="STANDARD_IA")
    for key in ("pool/moved", "tier/whole"):
        s3.put_object(Bucket="aging", Key=key, Body=LARGE)
    at = {"Bucket": "aging", "Key": "tier/parts"}
    complete_upload(s3, at, begin_upload(s3, at, [LARGE], **ENCRYPTIONS["kms"]))
    rules = [
        {
            "ID": name,
            "Status": "Enabled",
            "Filter": {"And": {"Prefix": f"{name}/", "ObjectSizeGreaterThan": 1}},
            "Transitions": [{"Date": "2020-01-01T00:00:00Z", "StorageClass": target}],
            "Expiration": {"Date": "2100-01-01T00:00:00Z"},
        }
        for name, target in {"pool": "STANDARD_IA", "tier": "GLACIER_IR"}.items()
    ]
    s3.put_bucket_lifecycle_configuration(Bucket="aging", LifecycleConfiguration={"Rules": rules})
    if store.kind == "server":
        wait_for_counts(store, "cold", versions=2)
        wait_until(lambda: s3.head_object(Bucket="aging", Key="pool/moved")["StorageClass"], "the version has moved")
    # Otherwise the unpacked store would call the tier's old port, which another program may have by then.
    store.admin.command("job", "pause", "tiers")
    objects = {name: body.hex() for name, body in objects_on_tier(tier.s3(), "tier").items()}
    (store.directory / TIER_FILE).write_text(json.dumps(objects))


@contextmanager
def empty_tier(store):
    with small_server(store.directory / "tier") as tier:
        tier.s3().create_bucket(Bucket="tier")
        yield tier


@contextmanager
def kept_tier(store):
    """Serves the tier of an unpacked, running store. The tier gets a new port, and keeps its stored secret."""
    if not (file := store.directory / TIER_FILE).exists():  # format 1 has no tiers
        yield
        return
    with empty_tier(store) as tier:
        objects = {name: bytes.fromhex(body) for name, body in json.loads(file.read_text()).items()}
        fill_bucket(tier.s3(), "tier", objects)
        store.admin.command("tier", "set", "cold", "--url", tier.endpoint)
        store.admin.command("job", "resume", "tiers")
        yield


def guard_with_vault(store, vault):
    """Stores a key service, a transit key, and an object that has moved from SSE-S3 to that key."""
    vault.engine("kept", exportable=True, allow_plaintext_backup=True)
    vault.connect(store, "kept")
    key = store.admin.show("kms", "create", "guarded", "--transit", "key")
    s3, at = store.s3(), {"Bucket": "encrypted", "Key": "transit/moved"}
    s3.put_object(**at, Body=LARGE, **ENCRYPTIONS["managed"])
    s3.update_object_encryption(**at, ObjectEncryption={"SSEKMS": {"KMSKeyArn": key["arn"]}})
    # Otherwise the unpacked store would call Vault's old port.
    store.admin.command("job", "pause", "kms-services")
    (store.directory / TRANSIT_FILE).write_text(vault.call("kept/backup/key", "GET")["data"]["backup"])


@contextmanager
def kept_vault(store):
    """Serves the key service of an unpacked, running store, if it has one."""
    if not (file := store.directory / TRANSIT_FILE).exists():
        yield
        return
    with running_vault(store.directory / "vault") as vault:
        vault.engine("kept")
        vault.call("kept/restore/key", backup=file.read_text(), force=True)
        vault.connect(store, "kept", verb="set")
        yield


def import_and_schedule(store):
    """Stores a KMS key with imported material and an object under it, and a key that rotates by itself."""
    store.admin.command("kms", "import", "imported", "--file", "-", input=bytes(range(32)))
    store.s3().put_object(Bucket="encrypted", Key="imported", Body=SMALL, **ENCRYPTIONS["kms"], SSEKMSKeyId="imported")
    store.admin.command("kms", "create", "scheduled")
    store.admin.command("kms", "set-rotation", "scheduled", "--days", "2560")


def rotate_and_back_up(store):
    """Stores an earlier cluster key, on which all secrets so far depend, and objects under the new key. A single server
    also stores a backup, its row, and the time of a download."""
    store.admin.command("cluster-key", "rotate")
    for name in ("managed", "kms"):
        store.s3().put_object(Bucket="encrypted", Key=f"{name}/rotated", Body=SMALL, **ENCRYPTIONS[name])
    if store.kind == "server":
        store.admin.command("job", "run", "backup", "--wait")
        store.admin.command("metadata", "backup", store.directory / "downloaded.backup")


def set_rule(s3, source, destination):
    rule = {"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": f"arn:aws:s3:::{destination}"}}
    configuration = {"Role": "arn:aws:iam::123456789012:role/unused", "Rules": [rule]}
    s3.put_bucket_replication(Bucket=source, ReplicationConfiguration=configuration)


def wait_for_replica(store, at):
    if store.kind == "server":
        s3 = store.s3()
        wait_until(lambda: s3.head_object(**at)["ReplicationStatus"] == "COMPLETED", "the replica has arrived", 30)


def begin_upload(s3, at, bodies, **options):
    upload = s3.create_multipart_upload(**at, **options)["UploadId"]
    for number, body in enumerate(bodies, 1):
        s3.upload_part(**at, UploadId=upload, PartNumber=number, Body=body)
    return upload


def complete_upload(s3, at, upload):
    parts = [pick(part, ["PartNumber", "ETag"]) for part in s3.list_parts(**at, UploadId=upload)["Parts"]]
    return s3.complete_multipart_upload(**at, UploadId=upload, MultipartUpload={"Parts": parts})


def describe(s3):
    """Reads every version of every bucket, and returns a description that can be stored as JSON."""
    # The source of the kept migration is gone, so a merged listing would get 503.
    s3.meta.events.register("before-call.s3.ListObjectVersions", asking_no_source("true"), unique_id="kept")
    buckets = {bucket["Name"]: describe_bucket(s3, bucket["Name"]) for bucket in s3.list_buckets()["Buckets"]}
    return json.loads(json.dumps(buckets, default=datetime.datetime.timestamp))


def describe_bucket(s3, bucket):
    listed, names = s3.list_object_versions(Bucket=bucket), ["Key", "VersionId", "IsLatest"]
    uploads = s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])
    return {
        "versions": [pick(one, names) | read_version(s3, bucket, one) for one in listed["Versions"]],
        "markers": [pick(one, names) for one in listed.get("DeleteMarkers", [])],
        "uploads": [pick(one, ["Key", "UploadId"]) for one in uploads],
    }


def read_version(s3, bucket, version):
    key = CUSTOMER if version["Key"].startswith("customer/") else {}
    answer = s3.get_object(Bucket=bucket, **pick(version, ["Key", "VersionId"]), ChecksumMode="ENABLED", **key)
    return pick(answer, OBJECT_FIELDS) | {"sha256": sha256_hex(answer["Body"].read())}


def pick(answer, names):
    return {name: answer[name] for name in names if name in answer}


def shrink(store):
    """Gives a store the same numbers of disks and processes as the archived stores. Call it before the store starts."""
    store.disk_count, store.storage_count, store.gateway_count = DISK_COUNT, DISK_COUNT, 1
    store.replicator_count = 0
    return store


def data_directories(store):
    if store.kind == "server":
        return store.disks()
    return [Path(directory) for process in store.processes() for directory in process.get("data", [])]


def restore(store, folder, replicator_count=0):
    """Unpacks the archive in `folder` into a store that has not started yet. Returns the saved result of `describe`,
    which says what clients must see in the store."""
    shrink(store).replicator_count = replicator_count
    if store.kind == "cluster":
        # The archive has no certificates and no configuration, because certificates expire and ports may be taken.
        # Start a new cluster to get both, then replace its data directories.
        store.start().stop()
        for directory in data_directories(store):
            shutil.rmtree(directory)
    run(["tar", "--extract", "--file", folder / f"{store.kind}.tar.xz", "--directory", store.directory])
    return json.loads((folder / f"{store.kind}.json").read_text())


def keep(store, tier, vault):
    """Fills a new store, and writes its archive and its description."""
    if store.kind == "server":
        store.open_dialects()
    fill(shrink(store).start().s3())
    replicate(store)
    protect_by_default(store)
    keep_oss(store)
    keep_gallery(store)
    keep_swift(store)
    set_quotas(store)
    meter(store)
    age(store, tier)
    keep_identities(store)
    keep_event_and_website(store)
    keep_minio(store)
    keep_migrations(store)
    guard_with_vault(store, vault)
    import_and_schedule(store)
    rotate_and_back_up(store)
    # A graceful stop writes all metadata rows to their database. The store is killed after one more PUT, so the
    # metadata of that last object is only in the Raft logs. The archive thus has metadata in both forms.
    store.stop()
    s3 = store.start().s3(retries=3)
    s3.put_object(Bucket="versions", Key="written before a crash", Body=LARGE)
    seen, paths = describe(s3), data_directories(store)
    folder = FOLDER / f"format-{format_of(paths[0])}"
    if store.kind == "server":
        store.kill()
    else:
        store.kill_everything()
        paths.append(store.state / "cluster-key")
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{store.kind}.json").write_text(json.dumps(seen, indent=1) + "\n")
    # Leave out the ballast files, which only reserve disk space, RocksDB's text logs, and a file of local paths.
    options = ["--sparse", "--xz", "--exclude=ballast", "--exclude=LOG*", "--exclude=env.sh", "--directory", store.directory]
    names = [path.relative_to(store.directory) for path in paths] + [TIER_FILE, IDENTITIES_FILE, TRANSIT_FILE]
    run(["tar", "--create", "--file", folder / f"{store.kind}.tar.xz", *options, *names])
    print(f"wrote the {store.kind} in {folder}")


def main():
    for kind in (Server, Cluster):
        with tempfile.TemporaryDirectory() as directory:
            store = kind(Path(directory).resolve())
            try:
                with empty_tier(store) as tier, running_vault(store.directory / "vault") as vault:
                    keep(store, tier, vault)
            finally:
                store.close()


if __name__ == "__main__":
    main()
