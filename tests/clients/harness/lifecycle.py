"""Sets lifecycle rules, and shows what they have left."""

PAST = "2020-01-01T00:00:00Z"
# This many days do not pass during a test, even if a day lasts a second.
NEVER = 100_000


def rule(name, where="", **actions):
    """Returns an enabled rule. `where` is a prefix or a whole filter."""
    return {"ID": name, "Status": "Enabled", "Filter": {"Prefix": where} if isinstance(where, str) else where} | actions


def set_rules(s3, bucket, *rules, **more):
    return s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": list(rules)}, **more)


def set_versioning(s3, bucket, status="Enabled"):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def keys_of(s3, bucket):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def entries_of(s3, bucket):
    """Yields all versions and delete markers. Only a version has a `Size`."""
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
        yield from page.get("DeleteMarkers", []) + page.get("Versions", [])


def walk(store):
    """Walks all buckets now, and waits for the end."""
    store.admin.command("job", "run", "walk", "--wait")


def walk_job(store):
    return next(job for job in store.admin.show("job", "list")["jobs"] if job["name"] == "walk")
