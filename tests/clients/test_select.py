"""SelectObjectContent: formats, events, guards and limits. test_select_duckdb.py checks the results of queries."""

import bz2
import gzip
import json

import pytest
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import EventStreamError

from harness import manual
from harness.accounts import new_account
from harness.encryption import CUSTOMER, OTHER_CUSTOMER, WRITE, read_options
from harness.errors import refused
from harness.queries import ALL, CSV, events, records, select
from harness.telemetry import metric_sum, usage_counts
from harness.waiting import wait_until

ROWS = "".join(f"{number},{'é' * 300}\n" for number in range(3000))
TABLE = f"n,text\n{ROWS}".encode()


@pytest.fixture
def at(bucket):
    return {"Bucket": bucket, "Key": "table"}


@pytest.mark.parametrize("name, compress", [("NONE", bytes), ("GZIP", gzip.compress), ("BZIP2", bz2.compress)])
def test_a_query_streams_records_and_then_its_statistics(s3, at, name, compress):
    s3.put_object(**at, Body=(stored := compress(TABLE)))
    found = events(s3, ALL, {**CSV, "CompressionType": name}, RequestProgress={"Enabled": True}, **at)
    *first, progress, stats, end = found
    batches = [event["Records"]["Payload"] for event in first if "Progress" not in event]
    assert b"".join(batches).decode() == ROWS
    assert all(len(batch) <= 1 << 20 and batch.endswith(b"\n") for batch in batches)
    details = {"BytesScanned": len(stored), "BytesProcessed": len(TABLE), "BytesReturned": len(ROWS.encode())}
    assert progress["Progress"] == stats["Stats"] == {"Details": details}
    assert end == {"End": {}}


@pytest.mark.parametrize("kind", WRITE)
def test_scan_ranges_split_plain_and_encrypted_objects(s3, at, kind):
    s3.put_object(**at, Body=TABLE, **WRITE[kind])
    ranges = [{"Start": 0, "End": 99_999}, {"Start": 100_000, "End": len(TABLE) - 5001}, {"End": 5000}]
    query = "SELECT n FROM S3Object"
    parts = [select(s3, query, ScanRange=part, **at, **read_options(kind)) for part in ranges]
    assert all(parts) and "".join(parts).split() == [str(number) for number in range(3000)]
    assert select(s3, ScanRange={"Start": 1 << 40}, **at, **read_options(kind)) == ""


def test_delimiters_and_quotes_are_those_of_the_request(s3, at):
    s3.put_object(**at, Body="\ufeffName;Größe\r\n\r\n'a;''b';1\r\n!note\r\n#c;\r\n".encode())
    source = {"CSV": {"FileHeaderInfo": "USE", "FieldDelimiter": ";", "QuoteCharacter": "'", "Comments": "!"}}
    assert records(s3, ALL, source, **at) == [{"Name": "a;'b", "Größe": "1"}, {"Name": "#c", "Größe": ""}]
    output = {"CSV": {"FieldDelimiter": "\t", "RecordDelimiter": "\r\n", "QuoteFields": "ALWAYS"}}
    assert select(s3, "SELECT größe, _1 FROM S3Object", source, output, **at) == '"1"\t"a;\'b"\r\n""\t"#c"\r\n'


def test_an_empty_object_and_the_longest_and_deepest_queries_work(s3, at):
    s3.put_object(**at, Body=b"")
    assert select(s3, **at) == ""
    assert select(s3, "SELECT COUNT(*) FROM S3Object".ljust(256 * 1024), **at) == "0\n"
    deepest = "FALSE OR TRUE AND '' || 0 + 1 * int(" * 49 + "1" + ") NOT IN (2) <> FALSE" * 49
    assert select(s3, f"SELECT COUNT(*), {deepest} FROM S3Object", **at) == "0,true\n"


def test_an_error_after_the_first_records_is_an_event(s3, at):
    s3.put_object(**at, Body=TABLE + b"total,\n")
    stream = iter(events(s3, "SELECT int(n), text FROM S3Object", **at))
    with pytest.raises(EventStreamError, match='CastFailed.*Record 3001: The value "total" is not a number'):
        list(stream)


def test_a_query_needs_the_right_and_the_key_of_a_download(store, s3, bucket, at):
    s3.put_object(**at, Body=b"a\n1\n", Tagging="open=yes")
    s3.put_object(Bucket=bucket, Key="secret", Body=b"a\n2\n")
    anonymous = store.client("s3", config=Config(signature_version=UNSIGNED))
    with refused(403, "AccessDenied"):
        select(anonymous, **at)
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    statement["Condition"] = {"StringEquals": {"s3:ExistingObjectTag/open": "yes"}}
    s3.delete_public_access_block(Bucket=bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    assert select(anonymous, **at) == "1\n"
    for key in ("secret", "missing"):
        with refused(403, "AccessDenied"):
            select(anonymous, Bucket=bucket, Key=key)

    s3.put_object(**at, Body=b"a\n1\n", **CUSTOMER)
    with refused(400, "InvalidRequest"):
        select(s3, **at)
    with refused(403, "AccessDenied"):
        select(s3, **at, **OTHER_CUSTOMER)


@pytest.mark.slow
def test_queries_share_the_memory_and_end_when_their_clients_leave(own_server):
    own_server.extra = ["--select-memory", "8MiB"]
    server = own_server.start()
    s3, other = server.s3(), new_account(server, "team").client(server)
    at, others = {"Bucket": "busy", "Key": "table"}, {"Bucket": "other", "Key": "table"}
    for client, place in ((s3, at), (other, others)):
        client.create_bucket(Bucket=place["Bucket"])
        client.put_object(**place, Body=TABLE)

    # This query returns its first records at once, and would then compute for minutes without a match.
    slow = gzip.compress(b"n,text\n" + (b"1," + b"x" * 1000 + b"\n") * 70) + gzip.compress(b"a" * 4000 + b"\n") * 50_000
    s3.put_object(Bucket="busy", Key="slow", Body=slow)
    query = f"{ALL} WHERE text IS NOT MISSING OR n LIKE '%{'_' * 2000}b%'"
    computing = events(s3, query, {**CSV, "CompressionType": "GZIP"}, Bucket="busy", Key="slow")
    # These results of 90 MB do not fit into the buffers of a socket.
    stalled = [events(s3, f"SELECT {', '.join(['text'] * 50)} FROM S3Object", **at) for _ in range(3)]
    with refused(503, "SlowDown"):
        select(s3, **at)
    assert select(other, "SELECT COUNT(*) FROM S3Object", **others) == "3000\n"
    with refused(400, "InvalidRequest") as caught:
        select(other, f"SELECT 1{'+1' * 30_000} FROM S3Object", **others)
    assert "select-memory" in str(caught.value)

    assert metric_sum(server, 'cairn_limit_used{limit="select_queries"') == 4
    for stream in (computing, *stalled):
        stream.close()
    wait_until(lambda: metric_sum(server, 'cairn_limit_used{limit="select_bytes"') == 0, "the queries have ended")
    assert select(s3, "SELECT n FROM S3Object LIMIT 1", **at) == "0\n"
    server.stop()
    usage = usage_counts(server.start(), "team", "other")
    assert usage["reads"] == 2 and 0 < usage["sent_bytes"] < 2000


def test_the_query_of_the_manual_works(store, bucket, tmp_path):
    environment = manual.shell_of(store)
    printed = manual.run("Query an object", replace={"reports": bucket}, environment=environment, cwd=tmp_path)
    assert printed.endswith(manual.block("Query an object", language="text"))
