//! The limits and intervals of bucket logs.

use std::time::Duration;

/// Memory of a process for lines of access logs, in bytes: about 30,000 lines. From half of it on, lines are delivered
/// early. Beyond it, new lines are dropped.
pub const BUFFER_BYTES_MAX: usize = 16 << 20;

/// Largest object of an access log, in bytes.
pub const BATCH_BYTES_MAX: usize = 2 << 20;

/// Memory with which a log object begins, in bytes. It also bounds the number of buckets with waiting lines.
pub const BATCH_BYTES_MIN: usize = 2 << 10;

/// Waiting log objects of one bucket. A target that hangs thus leaves most of the memory to other buckets.
pub const BATCHES_PER_BUCKET_MAX: usize = 3;

/// Bytes of a URL or header that a line repeats. The longest key fits when it is percent-encoded.
pub const FIELD_BYTES_MAX: usize = 4_096;

/// Buckets for which a process delivers access logs at once, and likewise journals.
pub const DELIVERIES_AT_ONCE: usize = 4;

/// Buckets whose last refused delivery a process remembers. A job's report names no more.
pub const REFUSALS_MAX: usize = cairn_jobs::limits::FAILED_BUCKETS_MAX;

/// Time between two looks for log objects that are due.
pub const LOOK_PAUSE: Duration = Duration::from_secs(1);

/// Time from a failed delivery to the next attempt.
pub const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Time between two checks of all targets, and of all journals and their readers.
pub const CHECK_PAUSE: Duration = Duration::from_secs(60);

/// Time without a finished pass after which a job is overdue.
pub const OVERDUE_AFTER: Duration = Duration::from_secs(60 * 60);

/// Longest wait of a stopping process for its last deliveries.
pub const STOP_WAIT_MAX: Duration = Duration::from_secs(5);

/// Longest wait of a request for the deliveries that it has ordered. Clients give up after a minute.
pub const FLUSH_WAIT_MAX: Duration = Duration::from_secs(20);

/// Longest wait for a shard. It is longer than an election.
pub const SHARD_WAIT_MAX: Duration = Duration::from_secs(10);

/// Changes in one object of a journal: about 1 MiB, and 16 MiB with the longest keys.
pub const CHANGES_PER_OBJECT_MAX: u64 = 5_000;

/// Time after which the job leaves a journal with a backlog, so that other buckets get their turn.
pub const JOURNAL_TURN: Duration = Duration::from_secs(10);
