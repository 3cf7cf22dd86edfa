"""Sets up the arenas: buckets with known contents, to which the bad requests are sent.

There are arenas for ordinary requests, object locks, policies, replication rules and lifecycle rules.
"""

import gzip
import json

from botocore.client import BaseClient

from harness.inventory import put_inventory
from harness.accounts import new_account
from harness.default_class import put_default_class

from .table import Arena

FAR_AWAY = "2099-01-01T00:00:00Z"


def fill_plain(s3, arena):
    """Makes two buckets with known objects and open uploads."""
    for bucket in (arena.bucket, arena.other):
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="object", Body=b"o" * 100, Metadata={"kept": "1"}, ContentType="text/plain")
        s3.put_object(Bucket=bucket, Key="stripes", Body=b"s" * 300_000)
    at = {"Bucket": arena.bucket, "Key": "upload"}
    upload = s3.create_multipart_upload(**at)["UploadId"]
    for number, body in ((1, b"1" * 1000), (2, b"2" * 1000)):
        arena.ids[f"part {number}"] = s3.upload_part(**at, UploadId=upload, PartNumber=number, Body=body)["ETag"]
    arena.ids["upload"] = upload
    for algorithm in ("CRC32", "SHA256"):
        options = {"ChecksumAlgorithm": algorithm, "ChecksumType": "COMPOSITE"}
        created = s3.create_multipart_upload(Bucket=arena.bucket, Key=algorithm.lower(), **options)
        arena.ids[f"{algorithm.lower()} upload"] = created["UploadId"]
    finish(s3, arena)


def finish(s3, arena):
    """Makes a finished upload. A case later tries to abort it."""
    at = {"Bucket": arena.bucket, "Key": "finished"}
    upload = s3.create_multipart_upload(**at)["UploadId"]
    etag = s3.upload_part(**at, UploadId=upload, PartNumber=1, Body=b"f")["ETag"]
    s3.complete_multipart_upload(**at, UploadId=upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    arena.ids["finished upload"] = upload


def fill_tables(s3, arena):
    """Makes a bucket with files for queries. Only `table` is valid."""
    for bucket in (arena.bucket, arena.other):
        s3.create_bucket(Bucket=bucket)
    files = {
        "table": b"name,twin,twin\nAda,1,2\n",
        "unclosed": b'name\n"Ada\n',
        "long.gz": gzip.compress(b"x" * (2 << 20)),
        **{encoding: "name\nZoë\n".encode(encoding) for encoding in ("latin-1", "utf-16")},
    }
    for key, body in files.items():
        s3.put_object(Bucket=arena.bucket, Key=key, Body=body)


def fill_locked(s3, arena):
    """Makes a bucket with a version under each kind of lock, and a second bucket with a default retention."""
    for bucket in (arena.bucket, arena.other):
        s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    locks = {
        "governed": {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": FAR_AWAY},
        "compliant": {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": FAR_AWAY},
        "held": {"ObjectLockLegalHoldStatus": "ON"},
    }
    for key, lock in locks.items():
        arena.ids[key] = s3.put_object(Bucket=arena.bucket, Key=key, Body=b"kept", **lock)["VersionId"]
    default = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": default}
    s3.put_object_lock_configuration(Bucket=arena.other, ObjectLockConfiguration=configuration)


def fill_policy(s3, arena):
    """Makes a bucket with a policy, a second one that blocks public access, and an account that owns neither."""
    for bucket in (arena.bucket, arena.other):
        s3.create_bucket(Bucket=bucket)
        for key in ("object", "secret", "frozen"):
            s3.put_object(Bucket=bucket, Key=key, Body=b"o" * 100)
    put_inventory(s3, arena.bucket, "one", arena.other, IsEnabled=False)
    arena.foreigner = new_account(arena.store)
    arena.foreigner.client(arena.store).create_bucket(Bucket=f"{arena.bucket}-foreign")
    s3.put_bucket_policy(Bucket=arena.bucket, Policy=json.dumps(policy_of(arena)))
    everything = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"]
    blocks = {name: True for name in everything}
    s3.put_public_access_block(Bucket=arena.other, PublicAccessBlockConfiguration=blocks)


def policy_of(arena):
    """Returns the policy of the first bucket. The foreign account may read every object but `secret`. Anyone in the
    network 203.0.113.0/24 may read every object. Nobody may write `frozen`, not even the bucket's owner."""
    objects, foreigner = f"arn:aws:s3:::{arena.bucket}", {"AWS": arena.foreigner.arn}
    network = {"IpAddress": {"aws:SourceIp": "203.0.113.0/24"}}
    return {
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Principal": foreigner, "Action": "s3:GetObject", "Resource": f"{objects}/*"},
            {"Effect": "Deny", "Principal": foreigner, "Action": "s3:GetObject", "Resource": f"{objects}/secret"},
            {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"{objects}/frozen"},
            {
                "Effect": "Allow",
                "Principal": "*",
                "Action": "s3:GetObject",
                "Resource": f"{objects}/*",
                "Condition": network,
            },
        ],
    }


def fill_replicated(s3, arena):
    """Makes a bucket with a replication rule, and a second one without versioning. The rule's destination is a third
    bucket, which belongs to another account. The objects are older than the rule, so their replication status never
    changes."""
    for bucket in (arena.bucket, arena.other):
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="object", Body=b"o" * 100)
    foreign = new_account(arena.store).client(arena.store)
    destination = arena.ids["destination"] = f"{arena.bucket}-foreign"
    foreign.create_bucket(Bucket=destination)
    for client, bucket in ((s3, arena.bucket), (foreign, destination)):
        client.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    rule = {"Prefix": "kept/", "Status": "Enabled", "Destination": {"Bucket": f"arn:aws:s3:::{destination}"}}
    s3.put_bucket_replication(Bucket=arena.bucket, ReplicationConfiguration={"Role": "kept", "Rules": [rule]})


def fill_configured(s3: BaseClient, arena: Arena) -> None:
    """Extends `fill_replicated` by more settings, and by two own buckets with versioning. The rule goes to `copy`."""
    fill_replicated(s3, arena)
    for name in ("copy", "spare"):
        arena.ids[name] = f"{arena.bucket}-{name}"
        s3.create_bucket(Bucket=arena.ids[name])
        s3.put_bucket_versioning(Bucket=arena.ids[name], VersioningConfiguration={"Status": "Enabled"})
    at, kept = {"Bucket": arena.bucket}, {"ID": "kept", "Prefix": "kept/", "Status": "Enabled"}
    rule = kept | {"Destination": {"Bucket": f"arn:aws:s3:::{arena.ids['copy']}"}}
    s3.put_bucket_replication(**at, ReplicationConfiguration={"Role": "kept", "Rules": [rule]})
    s3.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration={"Rules": [kept | {"Expiration": {"Days": 9}}]})
    s3.put_bucket_cors(**at, CORSConfiguration={"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["PUT"]}]})
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(**at, ServerSideEncryptionConfiguration={"Rules": [rule]})


def fill_lifecycle(s3, arena):
    """Makes a bucket with a lifecycle rule and a default storage class, and a second one with neither."""
    for bucket in (arena.bucket, arena.other):
        s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=arena.bucket, Key="object", Body=b"o" * 100)
    rule = {"ID": "kept", "Filter": {}, "Status": "Enabled", "Expiration": {"Date": FAR_AWAY}}
    s3.put_bucket_lifecycle_configuration(Bucket=arena.bucket, LifecycleConfiguration={"Rules": [rule]})
    assert put_default_class(arena.store, arena.bucket, "STANDARD_IA").status == 200


FILL = {"plain": fill_plain, "tables": fill_tables, "locked": fill_locked, "policy": fill_policy, "replicated": fill_replicated, "configured": fill_configured, "lifecycle": fill_lifecycle}
