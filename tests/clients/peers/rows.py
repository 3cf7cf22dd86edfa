"""The rows of the comparison, and the floor of each: the CPU time of the work that no server can avoid."""

from dataclasses import dataclass
from enum import StrEnum

KIB, MIB = 1024, 1024 * 1024
INLINE_BYTES_MAX = 16 * KIB  # Cairn keeps such objects with their metadata
METADATA_COPIES, DATA_FRAGMENTS, FRAGMENTS = 3, 4, 6
# 1,000 times <CommonPrefixes><Prefix>read/0000/</Prefix></CommonPrefixes>, and the prefixes alone
LISTING_BYTES, PREFIXES_BYTES = 60_000, 10_000


class Form(StrEnum):
    """A way to run a server. Each form has its own table."""

    SERVER = "server"
    CLUSTER = "cluster"
    HTTPS = "https"


@dataclass(frozen=True)
class Row:
    name: str
    title: str
    workload: str  # of `cairn bench run`
    size: int
    objects: int = 0  # stored in advance

    @property
    def connections(self) -> int:
        return 4 if self.size >= 16 * MIB else 16

    def runs_as(self, form: Form) -> bool:
        return form is not Form.HTTPS or self.size >= 16 * MIB


ROWS = {
    row.name: row
    for row in (
        Row("put-4k", "PUT 4 KiB", "put", 4 * KIB),
        Row("put-64k", "PUT 64 KiB", "put", 64 * KIB),
        Row("put-1m", "PUT 1 MiB", "put", MIB),
        Row("put-16m", "PUT 16 MiB", "put", 16 * MIB),
        Row("get-4k", "GET 4 KiB", "get", 4 * KIB, objects=1000),
        Row("get-1m", "GET 1 MiB", "get", MIB, objects=256),
        Row("get-16m", "GET 16 MiB", "get", 16 * MIB, objects=16),
        Row("head", "HEAD", "head", 4 * KIB, objects=1000),
        Row("list", "LIST of 1,000 prefixes", "list-delimiter", 1, objects=2000),
    )
}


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
    """Returns the CPU seconds of one operation at best. docs/internals/benchmarks.md explains the terms."""
    is_inline = row.size <= INLINE_BYTES_MAX
    if row.workload == "put":
        client_bytes = row.size
        inner_bytes = row.size * (METADATA_COPIES if is_inline else FRAGMENTS / DATA_FRAGMENTS)
        calls = METADATA_COPIES + (0 if is_inline else FRAGMENTS)
        seconds = row.size * (costs.receive_per_byte + costs.md5_per_byte)
        seconds += 0 if form is Form.HTTPS else row.size * costs.sha256_per_byte
        seconds += 0 if is_inline else row.size * costs.reed_solomon_per_byte
        seconds += inner_bytes * costs.write_per_byte + calls * costs.synced_write / row.connections
    else:
        sizes = {"get": (row.size, row.size), "head": (0, 0), "list-delimiter": (LISTING_BYTES, PREFIXES_BYTES)}
        client_bytes, inner_bytes = sizes[row.workload]
        calls = 1 + (0 if is_inline else DATA_FRAGMENTS)
        seconds = client_bytes * costs.send_per_byte + (0 if is_inline else row.size * costs.read_per_byte)
    if form is Form.HTTPS:
        seconds += client_bytes * costs.aes_gcm_per_byte
    if form is Form.CLUSTER:
        seconds += inner_bytes * (costs.send_per_byte + costs.receive_per_byte + 2 * costs.aes_gcm_per_byte)
        seconds += calls * 2 * costs.exchange / row.connections
    return seconds + costs.exchange
