//! The root shard's rows about background jobs.

use bytes::Bytes;
use cairn_types::UnixMillis;
use cairn_types::record::record;

record! {
    /// The operator's orders for a job.
    #[derive(Eq)]
    pub struct JobRow {
        1 => pub paused: bool,
        /// Number of the latest request for a pass; 0 if there was none. The number is at least the time of the request
        /// in milliseconds, so it is not used twice after a restore.
        2 => pub requested: u64,
        /// The latest request that all workers have served. Stays 0 for a job of storage nodes.
        3 => pub served: u64,
    }
}

record! {
    /// The last report of a worker: one process that runs a job.
    #[derive(Eq)]
    pub struct JobReportRow {
        /// Number of workers among which the job is divided; 0 for a job of storage nodes.
        1 => pub workers: u32,
        /// Time of the worker's first report, set by the shard.
        2 => pub first_reported: UnixMillis,
        /// Time of this report, set by the shard.
        3 => pub reported: UnixMillis,
        /// Start of the pass that is under way.
        4 => pub running_since: Option<UnixMillis>,
        /// When a count of that pass last rose.
        5 => pub advanced: Option<UnixMillis>,
        /// The counts of the latest pass that has counted something, by name.
        6 => pub counts: Vec<(String, u64)>,
        7 => pub last_success: Option<UnixMillis>,
        8 => pub last_failure: Option<JobFailure>,
        /// Whether the last pass that ended has failed.
        9 => pub failing: bool,
        /// Buckets that the job could not handle: name and reason.
        10 => pub failed_buckets: Vec<(String, String)>,
        /// The latest request that the worker has served.
        11 => pub served: u64,
        /// Milliseconds without a success after which the job is overdue, by the worker's settings.
        12 => pub overdue_millis: u64,
        /// Start of the present series of failed passes or failed buckets. Set by the shard, from format 3 on.
        13 => pub troubled_since: Option<UnixMillis>,
    }
}

record! {
    #[derive(Eq)]
    pub struct JobFailure without unknown {
        1 => pub at: UnixMillis,
        2 => pub message: String,
    }
}

record! {
    /// The place in a bucket at which a job goes on.
    #[derive(Eq)]
    pub struct JobPlaceRow {
        /// The place, as the job encodes it.
        1 => pub place: Bytes,
        /// Log index of the command that wrote the row.
        2 => pub version: u64,
    }
}

record! {
    /// Says that a bucket has lifecycle rules, inventories, logs or a migration. Jobs find such buckets without reading
    /// a document.
    #[derive(Eq)]
    pub struct RuledBucketRow {
        /// Names of the bucket's documents that hold rules.
        1 => pub documents: Vec<String>,
    }
}

impl RuledBucketRow {
    /// Returns whether a document of this name needs walks over its bucket.
    pub(crate) fn is_walked(name: &str) -> bool {
        name.starts_with("lifecycle") || name.starts_with("inventory")
    }
}
