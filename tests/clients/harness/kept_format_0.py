"""Writes and unpacks the archives in tests/clients/kept_data/format-0, which hold each kind of thing that the
conversion to format 1 touches. Beside the server and the cluster, there are small archives of states that need care.
Their functions below describe them.

The archives are never written again. They came from `python -m harness.kept_format_0`, run in tests/clients with
CAIRN_BIN set to the binary of commit 13933da. That command writes only the archives that are missing.
"""

import base64
import datetime
import hashlib
import json
import re
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path

from botocore.client import BaseClient
from botocore.exceptions import ClientError

from .accounts import AdminCli, Keys, admin_cli
from .deployment import Admin, Cluster, Server
from .kept_data import (
    CUSTOMER,
    ENCRYPTIONS,
    FOLDER,
    FULL_PART,
    LARGE,
    OBJECT_FIELDS,
    SMALL,
    data_directories,
    fill,
    pick,
    shrink,
)
from .processes import PORTS, Daemon, cairn_binary, http_url, run
from .raw_http import send
from .signing import plain, sha256_hex

ARCHIVES = FOLDER / "format-0"
ALGORITHMS = ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"]
CHECKSUM_FIELDS = [f"Checksum{algorithm}" for algorithm in ALGORITHMS]
SETTINGS = ["acl", "cors", "encryption", "ownership_controls", "policy", "policy_status", "request_payment", "tagging"]
GETTERS = [f"get_bucket_{name}" for name in [*SETTINGS, "versioning"]]
GETTERS += ["get_object_lock_configuration", "get_public_access_block"]
# The accounts that own buckets. The tenant has a namespace of its own.
OWNERS = ["root", "guest", "tenant"]
# boto3 encodes the customer's key and adds its MD5 for some operations only, so both are given here.
CUSTOMER_HEADERS = CUSTOMER | {
    "SSECustomerKey": base64.b64encode(CUSTOMER["SSECustomerKey"].encode()).decode(),
    "SSECustomerKeyMD5": base64.b64encode(hashlib.md5(CUSTOMER["SSECustomerKey"].encode()).digest()).decode(),
}
MEMBER_FOLDERS = ["metadata", "rows"]
TAX_KEY = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "team/tax"}


def fill_encrypted(store: Server | Cluster) -> None:
    """Stores checksums and parts in every encryption, renames, appends, and uses KMS keys in every state."""
    s3, admin = store.s3(), admin_cli(store)
    s3.create_bucket(Bucket="sums")
    for name, options in ENCRYPTIONS.items():
        customer = CUSTOMER_HEADERS if name == "customer" else {}
        for algorithm in ("CRC32", "SHA256"):
            s3.put_object(Bucket="sums", Key=f"{name}/{algorithm}", Body=SMALL, ChecksumAlgorithm=algorithm, **options)
        at = {"Bucket": "sums", "Key": f"{name}/parts"}
        # Encrypted bytes cannot be compressed, so only the plain upload gets a part of full size.
        bodies = [FULL_PART, SMALL] if name == "plain" else [LARGE]
        complete_with_checksums(s3, at, begin_with_checksums(s3, at, bodies, options, customer), customer)
        begin_with_checksums(s3, {"Bucket": "sums", "Key": f"{name}/open"}, [LARGE], options, customer)
    at = {"Bucket": "sums", "Key": "moved"}
    complete_with_checksums(s3, at, begin_with_checksums(s3, at, [LARGE], ENCRYPTIONS["kms"], {}), {})
    rename(store, "/sums/moved", "/sums/kms/renamed")
    s3.put_object(**at, Body=LARGE)
    s3.put_object(**at, Body=SMALL, WriteOffsetBytes=len(LARGE))
    rename(store, "/sums/moved", "/sums/renamed")
    s3.put_object(Bucket="sums", Key="renamed", Body=LARGE, WriteOffsetBytes=len(LARGE + SMALL))

    for name in ("team/tax", "disabled", "deleted"):
        admin.call("kms", "create", name, "--description", f"the key {name}")
        s3.put_object(Bucket="sums", Key=f"key/{name}", Body=SMALL, ServerSideEncryption="aws:kms", SSEKMSKeyId=name)
    admin.call("kms", "rotate", "team/tax")
    context = base64.b64encode(b'{"year":"2026"}').decode()
    s3.put_object(Bucket="sums", Key="key/rotated", Body=LARGE, SSEKMSEncryptionContext=context, **TAX_KEY)
    admin.call("kms", "disable", "disabled")
    admin.call("kms", "delete", "deleted")


def rename(store: Server | Cluster, source: str, path: str) -> None:
    headers = [("x-amz-rename-source", source)]
    request = plain("PUT", path, store.host, query=[("renameObject", None)], headers=headers)
    assert send(store.address, store.signer().sign(request)).status == 200


def begin_with_checksums(s3: BaseClient, at: dict, bodies: list[bytes], options: dict, customer: dict) -> str:
    upload = s3.create_multipart_upload(**at, ChecksumAlgorithm="SHA256", **options)["UploadId"]
    for number, body in enumerate(bodies, 1):
        s3.upload_part(**at, UploadId=upload, PartNumber=number, Body=body, ChecksumAlgorithm="SHA256", **customer)
    return upload


def complete_with_checksums(s3: BaseClient, at: dict, upload: str, customer: dict) -> dict:
    listed = s3.list_parts(**at, UploadId=upload, **customer)["Parts"]
    parts = [pick(part, ["PartNumber", "ETag", *CHECKSUM_FIELDS]) for part in listed]
    return s3.complete_multipart_upload(**at, UploadId=upload, MultipartUpload={"Parts": parts}, **customer)


def fill_accounts(store: Server | Cluster) -> dict:
    """Stores accounts, users, policies and every configuration of a bucket. Returns the key pairs by name."""
    admin = admin_cli(store)
    guest, tenant = admin.account("guest"), admin.account("tenant", "--namespace", "tenant")
    closed = admin.account("closed")
    admin.call("account", "disable", "closed")
    reader, writer, denied, retired = (guest.user(name) for name in ("reader", "writer", "denied", "retired"))
    admin.call("key", "disable", retired.access_key)
    gone = admin.call("user", "create", "gone", "--path", "/past/", "--account", guest.account_id)
    deep = admin.call("user", "create", "deep", "--path", "/a/b/", "--account", guest.account_id)
    deep_key = admin.call("key", "create", "--account", guest.account_id, "--user", "deep")
    everything = {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::guests/*"}
    guest.policy({"Version": "2012-10-17", "Statement": [everything]}, writer, denied, name="everything")

    s3, at = guest.client(store), {"Bucket": "guests"}
    s3.create_bucket(**at, ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    block = {"BlockPublicAcls": True, "IgnorePublicAcls": False, "BlockPublicPolicy": True}
    s3.put_public_access_block(**at, PublicAccessBlockConfiguration=block | {"RestrictPublicBuckets": False})
    readers = {"AWS": [reader.arn, gone["arn"], deep["arn"]]}
    objects = {"Action": "s3:GetObject", "Resource": "arn:aws:s3:::guests/*"}
    statements = [{"Effect": "Allow", "Principal": readers}, {"Effect": "Deny", "Principal": {"AWS": denied.arn}}]
    s3.put_bucket_policy(**at, Policy=json.dumps({"Statement": [one | objects for one in statements]}, indent=1))
    admin.call("user", "delete", "gone", "--account", guest.account_id)
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "team/tax"}}
    s3.put_bucket_encryption(**at, ServerSideEncryptionConfiguration={"Rules": [default]})
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Years": 70}}
    s3.put_object_lock_configuration(**at, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule})
    cors = {"AllowedMethods": ["GET"], "AllowedOrigins": ["https://example.org"], "MaxAgeSeconds": 60}
    s3.put_bucket_cors(**at, CORSConfiguration={"CORSRules": [cors]})
    s3.put_bucket_tagging(**at, Tagging={"TagSet": [{"Key": "team", "Value": "tax"}]})
    s3.put_bucket_acl(**at, GrantFullControl=f"id={guest.canonical_id}", GrantRead=f"id={tenant.canonical_id}")
    s3.put_object(**at, Key="shared", Body=LARGE, GrantRead=f"id={tenant.canonical_id}", StorageClass="STANDARD_IA")

    s3, at = tenant.client(store), {"Bucket": "versions"}
    s3.create_bucket(**at)
    s3.put_bucket_request_payment(**at, RequestPaymentConfiguration={"Payer": "Requester"})
    s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Suspended"})
    s3.put_object(**at, Key="default key", Body=SMALL, ServerSideEncryption="aws:kms")
    s3.put_object(**at, Key="empty", Body=b"")

    named = {"guest": guest, "tenant": tenant, "closed": closed, "root": store}
    named |= {"reader": reader, "writer": writer, "denied": denied, "retired": retired}
    pairs = {name: [keys.access_key, keys.secret_key] for name, keys in named.items()}
    return pairs | {"deep": [deep_key["access_key"], deep_key["secret_key"]]}


def fill_garbage(s3: BaseClient) -> None:
    """Leaves overwritten objects, an aborted upload and a deleted bucket for the collector."""
    at = {"Bucket": "brief", "Key": "object"}
    s3.create_bucket(Bucket="brief")
    s3.put_object(**at, Body=LARGE)
    s3.delete_object(**at)
    s3.abort_multipart_upload(**at, UploadId=begin_with_checksums(s3, at, [LARGE], {}, {}))
    begin_with_checksums(s3, at, [LARGE], ENCRYPTIONS["managed"], {})
    s3.delete_bucket(Bucket="brief")


def describe(store: Server | Cluster, pairs: dict) -> dict:
    """Returns everything that the owners and the administrator see, and who may read the guest's object."""
    clients = {name: Keys(*pair).client(store) for name, pair in pairs.items()}
    buckets = {
        f"{owner}/{bucket['Name']}": describe_bucket(clients[owner], bucket["Name"])
        for owner in OWNERS
        for bucket in clients[owner].list_buckets()["Buckets"]
    }
    shared = {"Bucket": "guests", "Key": "shared"}
    rights = {name: read_object(s3, shared).get("error", "may read") for name, s3 in clients.items()}
    seen = {"buckets": buckets, "rights": rights, "identities": describe_identities(admin_cli(store))}
    return json.loads(json.dumps(seen, default=datetime.datetime.timestamp))


def describe_identities(admin: AdminCli) -> dict:
    accounts = admin.call("account", "list")
    lists = {noun: admin.call(noun, "list", "--account", "guest") for noun in ("user", "key", "policy")}
    policy = admin.call("policy", "show", "everything", "--account", "guest")
    return {"accounts": accounts, "policy": policy, "kms": admin.call("kms", "list"), "guest": lists}


def describe_bucket(s3: BaseClient, bucket: str) -> dict:
    listed, names = s3.list_object_versions(Bucket=bucket), ["Key", "VersionId", "IsLatest", "Owner", "StorageClass"]
    uploads = s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])
    return {
        "configuration": {getter: ask(getattr(s3, getter), Bucket=bucket) for getter in GETTERS},
        "versions": [pick(one, names) | describe_version(s3, bucket, one) for one in listed.get("Versions", [])],
        "markers": [pick(one, names) for one in listed.get("DeleteMarkers", [])],
        "uploads": [pick(one, ["Key", "UploadId", "Initiated"]) | describe_upload(s3, bucket, one) for one in uploads],
    }


def describe_version(s3: BaseClient, bucket: str, version: dict) -> dict:
    at = {"Bucket": bucket, **pick(version, ["Key", "VersionId"])}
    wanted = ["ETag", "Checksum", "ObjectParts", "ObjectSize"]
    attributes = ask(s3.get_object_attributes, **at, ObjectAttributes=wanted, **customer_of(version))
    return read_object(s3, at | customer_of(version)) | {
        "attributes": pick(attributes, [*wanted, "error"]),
        "acl": ask(s3.get_object_acl, **at),
        "tags": s3.get_object_tagging(**at)["TagSet"],
    }


def describe_upload(s3: BaseClient, bucket: str, upload: dict) -> dict:
    return {"parts": s3.list_parts(Bucket=bucket, **pick(upload, ["Key", "UploadId"]), **customer_of(upload))["Parts"]}


def read_object(s3: BaseClient, at: dict) -> dict:
    answer = ask(s3.get_object, **at, ChecksumMode="ENABLED")
    body = {"sha256": sha256_hex(answer["Body"].read())} if "Body" in answer else {}
    return pick(answer, [*OBJECT_FIELDS, *CHECKSUM_FIELDS, "error"]) | body


def customer_of(entry: dict) -> dict:
    """Returns the SSE-C arguments that a listed version or upload needs."""
    return CUSTOMER_HEADERS if entry["Key"].startswith("customer/") else {}


def ask(operation: Callable, **arguments: object) -> dict:
    """Returns the answer of an operation, or its error code under the name "error"."""
    try:
        return {name: value for name, value in operation(**arguments).items() if name != "ResponseMetadata"}
    except ClientError as error:
        return {"error": error.response["Error"]["Code"]}


def unpack(store: Server | Cluster, name: str | None = None) -> dict:
    """Unpacks an archive into a store that has not started yet. Returns the content of the archive's JSON file."""
    name = name or store.kind
    run(["tar", "--extract", "--file", ARCHIVES / f"{name}.tar.xz", "--directory", shrink(store).directory])
    kept = json.loads((ARCHIVES / f"{name}.json").read_text())
    if store.kind == "cluster":
        kept["addresses"] = move_cluster(store, kept["directory"])
    return kept


def move_cluster(cluster: Cluster, old_directory: str) -> dict:
    """Gives the files of an unpacked cluster their present directory, and ports that are free. Returns the new
    address for each old one."""
    files = [cluster.state / "cluster.json", *cluster.state.glob("*/config.toml")]
    address = re.compile(r"127\.0\.0\.1:\d+")
    old = sorted(set(address.findall(files[0].read_text())))
    new = {one: f"127.0.0.1:{PORTS.take(1)}" for one in old}
    for file in files:
        text = file.read_text().replace(old_directory, str(cluster.directory))
        file.write_text(address.sub(lambda found: new[found[0]], text))
    description = cluster.reload()
    for process in description["processes"]:
        process["pid"] = None  # on this machine, the old id may belong to any process
    files[0].write_text(json.dumps(description))
    return new


class OldCluster(Cluster):
    """A cluster of format 0, which has no certificates, no replicators and no choice of ports."""

    def launch(self) -> Cluster:
        counts = ["--storage", self.storage_count, "--gateways", self.gateway_count]
        command = [cairn_binary(), "cluster", "up", *counts, "--dir", self.state]
        self.daemon = Daemon(command, self.directory / "cluster.log")
        return self

    def admin_of(self, process: dict) -> Admin:
        return Admin(http_url(process["admin_address"]))

    def _count_starts(self) -> int:
        log = self.directory / "cluster.log"
        return log.read_bytes().count(b"Ctrl-C") if log.exists() else 0


def keep(store: Server | Cluster) -> None:
    """Fills a new store, stops it cleanly, and writes its archive."""
    fill(shrink(store).start().s3())
    fill_encrypted(store)
    if store.kind == "cluster":
        # The directory that gets the converted metadata lacks everything that follows.
        store.stop_processes([store.process("metadata-1")])
        store.s3(retries=10).create_bucket(Bucket="late")
    pairs = fill_accounts(store)
    store.s3(retries=10).put_object(Bucket="versions", Key="written last", Body=LARGE)
    kept = {"directory": str(store.directory), "pairs": pairs, "seen": describe(store, pairs)}
    fill_garbage(store.s3(retries=10))
    assert store.stop() == 0
    pack(store, store.kind, kept)


def keep_killed(server: Server) -> None:
    """Writes the archive of a server that was killed after a PUT."""
    shrink(server).start().s3().create_bucket(Bucket="killed")
    assert server.stop() == 0
    server.start().s3().put_object(Bucket="killed", Key="only in the logs", Body=SMALL)
    server.kill()
    pack(server, "killed", {})


def keep_copied(server: Server) -> None:
    """Writes the archive of a server that ran again after two members were copied to `copy2` and `copy3`. Its last PUT
    is only in the logs."""
    shrink(server).start().s3().create_bucket(Bucket="copied")
    assert server.stop() == 0
    copies = [copy_member(server.disks()[number - 1], server.directory / f"copy{number}") for number in (2, 3)]
    server.start().s3().put_object(Bucket="copied", Key="only in the logs", Body=SMALL)
    server.kill()
    pack(server, "copied", {}, *copies)


def keep_rerun(server: Server) -> None:
    """Writes the archive of a server that took a PUT and stopped cleanly after two members were copied to `copy2` and
    `copy3`."""
    shrink(server).start().s3().create_bucket(Bucket="rerun")
    assert server.stop() == 0
    copies = [copy_member(server.disks()[number - 1], server.directory / f"copy{number}") for number in (2, 3)]
    server.start().s3().put_object(Bucket="rerun", Key="after the copies", Body=SMALL)
    assert server.stop() == 0
    pack(server, "rerun", {}, *copies)


def keep_recovered(server: Server) -> None:
    """Writes the archive of a server that took a PUT after its first member was recovered alone. The directory
    `given-up` has the second member, which had reached a higher term."""
    shrink(server).start().s3().create_bucket(Bucket="recovered")
    assert server.stop() == 0
    disks = server.disks()
    survivor = copy_member(disks[0], server.directory / "survivor")
    # Each start holds an election.
    for _ in range(6):
        server.start().s3().list_objects_v2(Bucket="recovered")
        assert server.stop() == 0
    given_up = copy_member(disks[1], server.directory / "given-up")
    for disk in disks:
        for folder in MEMBER_FOLDERS:
            shutil.rmtree(disk / folder, ignore_errors=True)
    copy_member(survivor, disks[0])
    run([cairn_binary(), "admin", "metadata", "recover", "--data", disks[0]])
    server.start().s3().put_object(Bucket="recovered", Key="after the recovery", Body=SMALL)
    assert server.stop() == 0
    pack(server, "recovered", {}, given_up)


def keep_emptied(cluster: Cluster) -> None:
    """Writes the archive of a cluster whose node storage-2 has registered again with an emptied directory."""
    s3 = shrink(cluster).start().s3()
    s3.create_bucket(Bucket="emptied")
    s3.put_object(Bucket="emptied", Key="before", Body=LARGE)
    assert cluster.stop() == 0
    for directory in cluster.process("storage-2")["data"]:
        shutil.rmtree(directory)
        Path(directory).mkdir()
    assert cluster.start().stop() == 0
    pack(cluster, "emptied", {"directory": str(cluster.directory)})


def keep_returned(cluster: Cluster) -> None:
    """Writes the archive of a cluster whose node storage-2 started once without its disk, and then got it back."""
    s3 = shrink(cluster).start().s3()
    s3.create_bucket(Bucket="returned")
    s3.put_object(Bucket="returned", Key="before", Body=LARGE)
    assert cluster.stop() == 0
    [disk] = map(Path, cluster.process("storage-2")["data"])
    away = disk.rename(cluster.directory / "away")
    disk.mkdir()
    assert cluster.start().stop() == 0
    shutil.rmtree(disk)
    away.rename(disk)
    assert cluster.start().stop() == 0
    pack(cluster, "returned", {"directory": str(cluster.directory)})


def copy_member(directory: Path, to: Path) -> Path:
    to.mkdir(exist_ok=True)
    run(["cp", "--archive", "--sparse=always", *(directory / folder for folder in MEMBER_FOLDERS), to])
    return to


def pack(store: Server | Cluster, name: str, kept: dict, *more: Path) -> None:
    ARCHIVES.mkdir(exist_ok=True)
    (ARCHIVES / f"{name}.json").write_text(json.dumps(kept, indent=1) + "\n")
    paths = [store.state] if store.kind == "cluster" else data_directories(store)
    # Format 0 allocates each journal file whole. Holes in the place of its zeros keep the content, and unpack quickly.
    for journal in store.directory.rglob("*.journal"):
        run(["fallocate", "--dig-holes", journal])
    # The pattern for the logs of processes must spare the folder `log` of each member.
    skipped = ["--exclude=LOG*", "--no-wildcards-match-slash", "--exclude=cluster/*/log"]
    names = [path.relative_to(store.directory) for path in [*paths, *more]]
    options = ["--sparse", "--xz", *skipped, "--directory", store.directory]
    run(["tar", "--create", "--file", ARCHIVES / f"{name}.tar.xz", *options, *names])
    print(f"wrote {name} in {ARCHIVES}")


def main() -> None:
    writers = {"server": (Server, keep), "cluster": (OldCluster, keep), "emptied": (OldCluster, keep_emptied)}
    writers |= {"killed": (Server, keep_killed), "copied": (Server, keep_copied), "recovered": (Server, keep_recovered)}
    writers |= {"rerun": (Server, keep_rerun), "returned": (OldCluster, keep_returned)}
    for name, (kind, write) in writers.items():
        if (ARCHIVES / f"{name}.tar.xz").exists():
            continue
        with tempfile.TemporaryDirectory() as directory:
            store = kind(Path(directory).resolve())
            try:
                write(store)
            finally:
                store.close()


if __name__ == "__main__":
    main()
