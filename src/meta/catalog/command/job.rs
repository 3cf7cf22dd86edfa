//! The root shard's commands about background jobs.

use bytes::Bytes;
use cairn_types::BucketId;
use cairn_types::record::{record, record_enum};

use crate::rows::JobReportRow;

/// The name of the only job that storage nodes run.
pub const SWEEP_JOB: &str = "sweep";

/// The name under which each process reports its own problems, as the worker with its node's id. No job has this name.
pub const PROCESSES_JOB: &str = "processes";

record_enum! {
    pub enum JobOrder {
        /// Asks for a pass at once.
        1 => Run,
        2 => Pause,
        3 => Resume,
    }
}

record! {
    /// Stores an operator's order. The reply is the number of the job's latest request for a pass.
    pub struct OrderJob {
        1 => pub job: String,
        2 => pub order: JobOrder,
    }
}

record! {
    /// Replaces a worker's report. If the report lacks a success, a failure or counts, the earlier ones stay.
    pub struct ReportJob {
        1 => pub job: String,
        /// The id of a node if `report.workers` is 0. Otherwise a number below `report.workers`.
        2 => pub worker: u64,
        /// The epoch of the roster of replicators that gave the sender its work; 0 for other senders.
        3 => pub epoch: u64,
        4 => pub report: JobReportRow,
    }
}

record! {
    /// Stores or removes a job's place in a bucket. The reply is the new version; 0 after a removal.
    pub struct PutJobPlace {
        1 => pub job: String,
        2 => pub bucket: BucketId,
        /// As in [`ReportJob`].
        3 => pub epoch: u64,
        /// The version that the row must have; 0 if there must be no row.
        4 => pub expected: u64,
        /// Empty removes the row.
        5 => pub place: Bytes,
        /// A job that divides a bucket among its workers numbers the further places from 1.
        6 => pub part: u8,
    }
}
