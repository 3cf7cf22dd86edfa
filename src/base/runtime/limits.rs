//! Limits of this crate.

use std::time::Duration;

/// How long a shutdown waits for aborted tasks. An aborted task ends the next time it yields, so this limit matters
/// only for a task that blocks.
pub const ABORT_WAIT: Duration = Duration::from_secs(1);

/// `Clock::sleep_about` ends at a multiple of this time, so that the periodic tasks of a process wake up together.
pub const WAKE_UP_INTERVAL: Duration = Duration::from_millis(500);
/// Sleeps of whole seconds end at a multiple of this time, so that a process without faster tasks wakes up only once a
/// second.
pub const LONG_WAKE_UP_INTERVAL: Duration = Duration::from_secs(1);

/// Requests must succeed while every sync takes up to this long. Cloud disks stall for several seconds at a time.
pub const SLOW_SYNC_MAX: Duration = Duration::from_secs(15);
/// Longest wait for a write to become durable on a node that is alive. A write waits for the sync that is running and
/// for its own. Beginning a new journal file takes up to four more. Two syncs are left for a queue.
pub const DURABLE_WAIT_MAX: Duration = SLOW_SYNC_MAX.saturating_mul(8);
/// A shorter wait for a device is normal, and does not count towards [`SLOW_WAITS_TOTAL`].
pub const SLOW_WAIT_MIN: Duration = Duration::from_secs(1);
/// A device counts as slow when its long waits add up to this time. So a single pause of two seconds raises no alarm.
pub const SLOW_WAITS_TOTAL: Duration = Duration::from_secs(5);
/// Long waits are forgotten after this time without another one.
pub const SLOW_WAITS_KEPT: Duration = Duration::from_secs(30);
/// A disk that was left alone may be asleep. It has this long to spin up before it counts as slow, stalled or hanging.
pub const SPIN_UP_MAX: Duration = Duration::from_secs(30);

/// Threads of one disk for everything except writes and syncs. This many are enough to keep an SSD busy with reads
/// while a sync runs. More threads would only cost memory.
pub const DISK_THREADS: usize = 8;
/// Threads of one disk for writes and syncs. They are separate, so that a write never waits behind reads. One is
/// enough, because a journal starts its next write only after the last one is synced.
pub const DISK_WRITE_THREADS: usize = 1;
/// Capacity of the queue of each of a disk's two thread pools. Further callers wait.
pub const DISK_QUEUE_MAX: usize = 1_024;

/// Threads of one key-value engine for blocking reads.
pub const KV_READ_THREADS: usize = 4;
/// Threads of one key-value engine for slow work: large writes, stalled writes, flushes, and replacing rows in bulk.
/// They are separate from the read threads, so that a stalled write delays no read.
pub const KV_WRITE_THREADS: usize = 3;
/// A brief call wakes no thread if one was woken, or began a call, within this time. A read from the page cache
/// takes far less, and a read from a disk more.
pub const BRIEF_CALL_TIME: Duration = Duration::from_micros(100);
/// Such a call wakes a thread after all if it waits this long. It is the resolution of the timers.
pub const BRIEF_CALL_WAIT_MAX: Duration = Duration::from_millis(1);
/// Capacity of the queue of each of an engine's two thread pools.
pub const KV_QUEUE_MAX: usize = 1_024;
/// Free space that an engine needs: the size of all its write buffers. They are smaller on a device below 1 GiB.
pub const KV_RESERVE_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Values of at least this size are stored in RocksDB's blob files, so that RocksDB's compaction does not copy them.
/// These files have nothing to do with Cairn's blobs.
pub const KV_BLOB_BYTES_MIN: u64 = 4_096;
/// Compactions collect blob files once garbage makes up more than this part of them.
pub const KV_BLOB_GARBAGE_PERCENT_MAX: u64 = 20;
/// Compactions also collect blob files once an engine has more than this many, plus one for each
/// [`KV_BLOB_BYTES_PER_FILE`]. Each takes an open file.
pub const KV_BLOB_FILES_BASE: u64 = 32;
/// A busy engine flushes larger blob files than this, so they need no merging.
pub const KV_BLOB_BYTES_PER_FILE: u64 = 16 * 1024 * 1024;
/// When a scan skips a prefix, it steps over up to this many rows before it uses a seek instead. Reading a row costs
/// about a tenth of a seek.
pub const KV_STEPS_BEFORE_SEEK: usize = 8;
/// After stepping has failed to leave a prefix, a scan skips this many prefixes with a seek before it tries steps again.
pub const KV_SEEKS_BEFORE_STEPS: usize = 16;
/// When rows are replaced in bulk, this many bytes of new rows are collected in memory, then written as one file.
pub const KV_REPLACE_FILE_BYTES: usize = 32 * 1024 * 1024;

/// Smallest pooled buffer. Smaller requests are rounded up to this size.
pub const BUFFER_BYTES_MIN: usize = 64 * 1024;
/// Largest pooled buffer. Larger ones are deallocated after use.
pub const BUFFER_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Bytes of idle buffers that one disk keeps for reuse. The buffers serve long reads, and writes whose data must
/// first be copied into aligned memory.
pub const DISK_POOL_BYTES: usize = 16 * 1024 * 1024;

/// Maximum number of host names that are being resolved at once. Each lookup takes a thread. The limit is high because
/// a process might resolve the names of all its peers at once.
pub const NAME_LOOKUPS_MAX: usize = 1_024;
/// If a host name has several IP addresses, the next one is tried after this time without an answer (RFC 8305).
pub const NEXT_IP_AFTER: Duration = Duration::from_millis(250);

/// Connections that may wait to be accepted.
pub const LISTEN_BACKLOG: i32 = 4_096;
/// Idle time after which the kernel checks whether the peer still exists.
pub const TCP_KEEPALIVE: Duration = Duration::from_secs(60);
/// Interval between keepalive probes.
pub const TCP_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// Number of unanswered keepalive probes after which the kernel closes the connection. A vanished peer then holds a
/// connection for 90 seconds instead of 12 minutes.
pub const TCP_KEEPALIVE_RETRIES: u32 = 3;
/// Receive buffer of a connection in a small process. Linux doubles the value. That fills a gigabit network at a round
/// trip of 1 ms, and gives one connection about 4 MB/s at 50 ms.
pub const SMALL_RECEIVE_BUFFER_BYTES: usize = 128 * 1024;
/// Bytes that wait in the kernel until a connection of a small process can send them. Enough for 1 ms of a gigabit
/// network.
pub const SMALL_UNSENT_BYTES_MAX: u32 = 128 * 1024;
/// Executor threads of a small process. Each has a stack and a cache of the allocator, and four are enough for the few
/// requests that fit into its memory.
pub const SMALL_WORKER_THREADS_MAX: usize = 4;
/// Maximum number of slices in one vectored write, equal to Linux's `IOV_MAX`.
pub const IO_SLICES_MAX: usize = 1_024;

const _: () = assert!(LISTEN_BACKLOG >= 1_024, "all clients may reconnect at once after a restart");
const _: () = assert!(BUFFER_BYTES_MIN.is_power_of_two() && BUFFER_BYTES_MAX.is_power_of_two());
const _: () = assert!(BUFFER_BYTES_MIN as u64 >= crate::disk::SECTOR_BYTES);
/// Largest batch that `Kv::write` handles on the caller's thread. Copying a larger one would block an executor thread
/// for too long, so a thread of the engine writes it.
pub const KV_INLINE_BATCH_BYTES_MAX: usize = 256 * 1024;
