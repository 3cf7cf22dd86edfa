//! Limits of the load generator.

use std::time::Duration;

/// Longest response head in bytes. A longer one is an error.
pub const HEAD_BYTES_MAX: usize = 64 << 10;
/// Maximum size in bytes of a response body that is kept in memory (listings, error documents). A page of 1,000 keys of
/// 1,024 bytes each takes about 1.5 MiB.
pub const KEPT_BODY_BYTES_MAX: usize = 16 << 20;
/// Size of each read when a response body is discarded. This is about the size of a typical socket buffer.
pub const READ_BYTES: usize = 256 << 10;
/// Length in bytes of one signed chunk, as common clients send them.
pub const CHUNK_BYTES: usize = 64 << 10;
/// Length in bytes of one unsigned chunk, as boto3 sends them.
pub const UNSIGNED_CHUNK_BYTES: usize = 1 << 20;
/// Length in bytes of the ranges that the workload `range` reads: about a page or the footer of a Parquet file.
pub const RANGE_BYTES: u64 = 64 << 10;
/// Longest latency that a histogram can record. Longer latencies are clamped to this value.
pub const LATENCY_MICROS_MAX: u64 = 600_000_000;
/// Longest measurement: a year. A much longer time would overflow the clock.
pub const RUN_TIME_MAX: Duration = Duration::from_secs(365 * 24 * 3_600);
/// Time after which a request without an answer counts as an error.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// In a load with a fixed rate (open loop), due operations wait in a queue of this length. When the queue is full, the
/// thread that fills it waits. Latencies are still measured from the original due times.
pub const DUE_QUEUE_MAX: usize = 4_096;
/// Extra time after the end of a load with a fixed rate. Overdue operations can still start during this time. The
/// remaining ones count as missed.
pub const OVERRUN: Duration = Duration::from_secs(10);
/// Keys per DeleteObjects request: the most that S3 allows.
pub const DELETE_KEYS: u64 = 1_000;
/// How long to wait until a started server is ready.
pub const START_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for a server to stop before it is killed.
pub const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// Longest wait in `cairn bench delays`: four times the longest promise, so that a slow result is still printed.
pub const DELAY_TIMEOUT: Duration = Duration::from_secs(120);
/// Longest wait until a server has healed.
pub const HEAL_TIMEOUT: Duration = Duration::from_secs(900);
/// Longest wait until a region has delivered all its changes. There may be a million of them.
pub const DELIVERY_TIMEOUT: Duration = Duration::from_secs(1_800);
/// Number of replicas that the replication benchmark deletes, so that `cairn admin replication verify` has differences
/// to find.
pub(crate) const DIFFERENCES: u64 = 10;
