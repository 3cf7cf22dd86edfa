//! The limits and intervals of the runner. Those of the rows are in `cairn_catalog::limits`.

use std::time::Duration;

/// Longest wait for the root shard. It is longer than an election.
pub const ROOT_WAIT_MAX: Duration = Duration::from_secs(10);

/// Longest wait of the overview for a job to say whether it has work. The status page waits four seconds in all.
pub const HAS_WORK_WAIT_MAX: Duration = Duration::from_secs(2);

/// How long a polled overview believes that a job has no work. Such a job asks every shard before it can say so.
pub const UNUSED_AGE_MAX: Duration = Duration::from_secs(30);

/// Pause between two reads of the operator's orders. A paused job stops within about this time.
pub const ORDERS_PAUSE: Duration = Duration::from_secs(2);

/// The pause between two passes is shortened by a random time of at most this length, and by at most a third. So
/// processes that start together do not act in lockstep.
pub const JITTER_MAX: Duration = Duration::from_secs(5);

/// A shorter pass is never reported as running. Otherwise each idle pass could cost two writes.
pub const LONG_PASS: Duration = Duration::from_secs(2);

/// Shortest time between two reports if the job's state or its failed buckets have changed.
pub const STATE_REPORT_PAUSE: Duration = Duration::from_secs(2);

/// Time between two reports while a pass runs or the counts change.
pub const PROGRESS_REPORT_PAUSE: Duration = Duration::from_secs(30);

/// Shortest time between two reports that differ only in the time of the last pass.
pub const IDLE_REPORT_PAUSE: Duration = Duration::from_secs(10 * 60);

/// `cairn server` stores such a report only this soon after another change of the root shard, while the disk is awake
/// anyway. Each worker gets at least two looks in this time.
pub const AWAKE_AFTER_CHANGE: Duration = Duration::from_secs(5);

/// A pass counts as running for this long after its last report. Later, its process is presumed dead.
pub const RUNNING_SILENCE_MAX: Duration = Duration::from_secs(100);

/// A gateway that has just started allows this time for the first pass of a job, before it calls the job overdue.
pub const START_GRACE: Duration = Duration::from_secs(5 * 60);

/// Failed buckets that a worker names. With the next two limits, a report stays below `JOB_REPORT_BYTES_MAX`.
pub const FAILED_BUCKETS_MAX: usize = 20;

/// Longest message or bucket name in a report, in bytes.
pub const MESSAGE_BYTES_MAX: usize = 700;

/// Different counts of one pass.
pub const COUNTS_MAX: usize = 24;

/// Longest wait for a source to name its problems. The status page waits four seconds in all.
pub const PROBLEMS_WAIT_MAX: Duration = Duration::from_millis(2_500);

/// Problems and notices of one source that the status page lists. A person reads no more, and the rest is counted.
pub const PROBLEMS_PER_SOURCE_MAX: usize = 20;

/// Longest text of a problem, in bytes. It holds a key of 1,024 bytes and the advice.
pub const PROBLEM_BYTES_MAX: usize = 2_000;
