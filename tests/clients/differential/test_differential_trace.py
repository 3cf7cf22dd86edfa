"""`mc admin trace` shows the same calls on MinIO and on the drop-in, with each of its filters."""

from contextlib import ExitStack, suppress

from botocore.exceptions import ClientError

from harness.activity import mc_trace
from harness.differential import Pairing, side

# The last request of `work` passes each of these filters.
FILTERS = [
    [],
    ["--verbose"],
    ["--errors"],
    ["--path", "photos/my dir/*"],
    ["--status-code", "404"],
    ["--method", "GET"],
    ["--funcname", "s3.GetObject"],
]
BUCKET_READS = """head_bucket list_objects list_objects_v2 list_object_versions list_multipart_uploads
    get_bucket_location get_bucket_versioning get_bucket_policy get_bucket_tagging get_bucket_encryption
    get_object_lock_configuration get_bucket_lifecycle_configuration get_bucket_notification_configuration"""
RULES = {"Rules": [{"Status": "Enabled", "Filter": {"Prefix": "old/"}, "Expiration": {"Days": 9}}]}


def read_missing(s3, name):
    with suppress(ClientError):
        s3.get_object(Bucket="photos", Key=f"my dir/{name}")


def work(s3):
    bucket, where = {"Bucket": "photos"}, {"Bucket": "photos", "Key": "my dir/ü.txt"}
    s3.create_bucket(Bucket="other")
    s3.put_object(**where, Body=b"text")
    s3.copy_object(**bucket, Key="copy", CopySource=where)
    s3.put_bucket_lifecycle_configuration(**bucket, LifecycleConfiguration=RULES)
    s3.put_bucket_notification_configuration(**bucket, NotificationConfiguration={})
    for read in (s3.get_object, s3.head_object, s3.get_object_tagging):
        read(**where)
    for name in BUCKET_READS.split():
        with suppress(ClientError):
            getattr(s3, name)(**bucket)
    upload = {**where, "UploadId": s3.create_multipart_upload(**where)["UploadId"]}
    s3.upload_part_copy(**upload, PartNumber=1, CopySource=where)
    etag = s3.upload_part(**upload, PartNumber=2, Body=b"part")["ETag"]
    s3.list_parts(**upload)
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 2, "ETag": etag}]})
    s3.delete_object(**where)
    s3.list_buckets()
    read_missing(s3, "last")


def summary(line):
    """Returns the values that must be equal, and the names of the fields. Only Cairn fills in `extra`."""
    request, response = line.get("request", {}), line.get("response", line)
    path = line["path"].replace("%20", " ").replace("%C3%BC", "ü")
    return line["api"], path, response["statusCode"], request.get("method"), sorted(set(line) - {"extra", "size"})


def traced_calls(pairing):
    with side(pairing) as running, ExitStack() as stack:
        s3 = running.store.s3()
        s3.create_bucket(Bucket="photos")
        command = [running.folder / "mc", "--json", "admin", "trace"]
        traces = [
            stack.enter_context(
                mc_trace([*command, *flags, "m"], lambda: read_missing(s3, "knock"), HOME=str(running.folder))
            )
            for flags in FILTERS
        ]
        work(s3)
        for trace in traces:
            trace.wait_for("/last")
        return [sorted(summary(line) for line in trace.documents() if "/knock" not in line["path"]) for trace in traces]


def test_the_same_calls_pass_each_filter():
    for flags, theirs, ours in zip(FILTERS, traced_calls(Pairing.MINIO), traced_calls(Pairing.REAL_MC), strict=True):
        assert ours == theirs, flags


def test_a_kind_of_calls_that_cairn_lacks_gets_a_clear_answer():
    with side(Pairing.REAL_MC) as running:
        done = running.attempt("admin", "trace", "--call", "storage", "m")
        assert done.returncode == 1 and b"Cairn traces only the calls of clients" in done.stdout
        command = [running.folder / "mc", "admin", "trace", "--all", "m"]
        with mc_trace(command, lambda: None, HOME=str(running.folder)) as trace:
            assert "Cairn traces only the calls of clients" in trace.text()
            running.store.s3().list_buckets()
            running.mc("admin", "info", "m")
            trace.wait_for("s3.ListBuckets")
            trace.wait_for("admin.MinioAdmin")
