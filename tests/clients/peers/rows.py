"""The rows of the comparison, and the floor of each: the CPU time of the work that no server can avoid."""

from dataclasses import dataclass
from enum import StrEnum
from itertools import groupby

KIB, MIB = 1024, 1024 * 1024
INLINE_BYTES_MAX = 16 * KIB  # Cairn keeps such objects with their metadata
METADATA_COPIES, DATA_FRAGMENTS, FRAGMENTS = 3, 4, 6
RANGE_BYTES = 64 * KIB  # of the workload `range`
# The bytes of a listing's XML, and those of the facts in it
LISTING_BYTES = {"list-delimiter": (60_000, 10_000), "list": (30_000, 10_000)}
FOLDERS = 16  # clients put many keys into few folders: warp takes one folder for each connection
# Connections for slow requests, and for rows that show few clients: rclone makes four transfers at once. Requests in
# flight share Cairn's syncs and calls, so each of a few costs more.
FEW = 4


class Form(StrEnum):
    """A way to run a server. Each form has its own table."""

    SERVER = "server"
    CLUSTER = "cluster"
    HTTPS = "https"
    CLUSTER_HTTPS = "cluster-https"

    @property
    def is_cluster(self) -> bool:
        return self in (Form.CLUSTER, Form.CLUSTER_HTTPS)

    @property
    def has_https(self) -> bool:
        return self in (Form.HTTPS, Form.CLUSTER_HTTPS)


class Client(StrEnum):
    """A common client, whose way to send a body the generator follows."""

    MINIO_GO = "minio-go"  # also mc and warp
    BOTO3 = "boto3"  # also the AWS CLI

    def payload(self, *, has_https: bool) -> str:
        """Returns the value for `cairn bench run --payload`."""
        if self is Client.BOTO3:
            return "trailing-crc32" if has_https else "signed-crc32"
        return "unsigned" if has_https else "chunked"


@dataclass(frozen=True)
class Objects:
    """The objects that a row writes or reads. Rows with equal `Objects` read the same keys."""

    size: int
    stored: int = 0  # in advance
    folders: int = FOLDERS
    edition: int = 0  # tells otherwise equal objects apart

    @property
    def prefix(self) -> str:
        return f"read-{self.edition}-{self.stored}x{self.size}"


@dataclass(frozen=True)
class Row:
    name: str
    title: str
    workload: str  # of `cairn bench run`
    objects: Objects
    connections: int = 16
    is_first_read: bool = False  # each run gets new objects

    @property
    def size(self) -> int:
        """The bytes of payload that one operation moves."""
        return {"range": RANGE_BYTES, "head": 0, "list": 0, "list-delimiter": 0}.get(self.workload, self.objects.size)

    @property
    def writes(self) -> bool:
        return self.workload in ("put", "copy")

    @property
    def reads_fragments(self) -> bool:
        return self.workload != "put" and self.objects.size > INLINE_BYTES_MAX

    @property
    def is_cold(self) -> bool:
        return self.workload == "get-once"

    def harder_client(self, form: Form) -> Client:
        """Returns the client that is less favourable to Cairn. For smaller bodies over HTTP, both measure alike."""
        return Client.BOTO3 if form.has_https or self.size >= 16 * MIB else Client.MINIO_GO

    def runs_as(self, form: Form) -> bool:
        return form not in HTTPS_ROWS or self.name in HTTPS_ROWS[form]


SMALL = Objects(4 * KIB, stored=2000, folders=1000)
LARGE = Objects(16 * MIB, stored=16)
ROWS = {
    row.name: row
    for row in (
        Row("put-4k", "PUT 4 KiB", "put", Objects(4 * KIB)),
        Row("put-4k-few", "PUT 4 KiB, 4 connections", "put", Objects(4 * KIB), FEW),
        Row("put-64k", "PUT 64 KiB", "put", Objects(64 * KIB)),
        Row("put-64k-few", "PUT 64 KiB, 4 connections", "put", Objects(64 * KIB), FEW),
        Row("put-1m", "PUT 1 MiB", "put", Objects(MIB)),
        Row("put-16m", "PUT 16 MiB", "put", Objects(16 * MIB), FEW),
        Row("copy-16m", "CopyObject 16 MiB", "copy", Objects(16 * MIB, stored=4), FEW),
        Row("get-4k", "GET 4 KiB", "get", SMALL),
        Row("get-4k-few", "GET 4 KiB, 4 connections", "get", SMALL, FEW),
        Row("get-1m", "GET 1 MiB", "get", Objects(MIB, stored=256)),
        Row("get-16m", "GET 16 MiB", "get", LARGE, FEW),
        Row("range-64k", "GET 64 KiB of 16 MiB", "range", LARGE),
        Row("get-16m-cold", "GET 16 MiB, evicted", "get-once", LARGE, FEW),
        Row(
            "get-16m-first", "GET 16 MiB, first read", "get-once", Objects(16 * MIB, stored=8), FEW, is_first_read=True
        ),
        Row("head", "HEAD", "head", SMALL),
        Row("list-keys", "LIST of 100 keys", "list", Objects(KIB, stored=100, folders=1), FEW),
        Row("list", "LIST of 1,000 prefixes", "list-delimiter", SMALL, FEW),
    )
}
HTTPS_ROWS = {Form.HTTPS: ("put-16m", "get-16m"), Form.CLUSTER_HTTPS: ("put-4k", "put-16m", "get-4k", "get-16m")}


def sharing_servers(rows: list[Row]) -> list[list[Row]]:
    """Groups neighbouring rows that may run on the same servers: all reads, because they leave no work behind, and
    writes of the same objects."""
    return [list(group) for _, group in groupby(rows, lambda row: row.writes and row.objects)]


@dataclass(frozen=True)
class Costs:
    """The output of `cairn bench floor --cpu`, in CPU seconds."""

    md5_per_byte: float
    sha256_per_byte: float
    reed_solomon_per_byte: float
    aes_gcm_per_byte: float
    send_per_byte: float
    receive_per_byte: float
    exchange: float
    write_per_byte: float
    read_per_byte: float
    synced_write: float


def floor_of(row: Row, form: Form, costs: Costs) -> float:
    """Returns the CPU seconds of one operation at best. docs/internals/benchmarks-peers.md explains the terms."""
    size, is_inline = row.size, row.objects.size <= INLINE_BYTES_MAX
    seconds = client_bytes = inner_bytes = calls = 0
    if row.workload == "put":
        client_bytes = size
        seconds += size * (costs.receive_per_byte + costs.md5_per_byte)
        seconds += 0 if form.has_https else size * costs.sha256_per_byte
    else:
        client_bytes, inner_bytes = LISTING_BYTES.get(row.workload, (0 if row.writes else size, size))
        calls = 1 + (0 if is_inline else 1 if row.workload == "range" else DATA_FRAGMENTS)
        seconds += client_bytes * costs.send_per_byte + (0 if is_inline else size * costs.read_per_byte)
    if row.writes:
        written = size * (METADATA_COPIES if is_inline else FRAGMENTS / DATA_FRAGMENTS)
        syncs = METADATA_COPIES + (0 if is_inline else FRAGMENTS)
        seconds += 0 if is_inline else size * costs.reed_solomon_per_byte
        seconds += written * costs.write_per_byte + syncs * costs.synced_write / row.connections
        inner_bytes += written
        calls += syncs
    if form.has_https:
        seconds += client_bytes * costs.aes_gcm_per_byte
    if form.is_cluster:
        seconds += inner_bytes * (costs.send_per_byte + costs.receive_per_byte + 2 * costs.aes_gcm_per_byte)
        seconds += calls * 2 * costs.exchange / row.connections
    return seconds + costs.exchange
