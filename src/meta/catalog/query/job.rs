//! Queries about background jobs, for the root shard. They belong to format 2.

use cairn_types::BucketId;
use cairn_types::record::record;

use crate::command::BucketScope;
use crate::rows::{JobPlaceRow, JobReportRow, JobRow};

/// Asks for the orders of all jobs.
#[derive(Clone, Copy, Debug)]
pub struct GetJobOrders;

record! {
    #[derive(Eq)]
    pub struct JobOrders {
        /// The jobs that have a row, by name.
        1 => pub jobs: Vec<(String, JobRow)>,
    }
}

impl JobOrders {
    pub fn of(&self, job: &str) -> JobRow {
        self.jobs.iter().find(|(name, _)| name == job).map(|(_, row)| row.clone()).unwrap_or_default()
    }
}

record! {
    /// Asks for the reports of a job, in the order of their workers.
    #[derive(Eq)]
    pub struct ListJobReports without unknown {
        1 => pub job: String,
        /// The first worker of the page.
        2 => pub from: u64,
    }
}

record! {
    #[derive(Eq)]
    pub struct JobReportPage {
        /// The reports, by worker.
        1 => pub reports: Vec<(u64, JobReportRow)>,
        2 => pub more: bool,
    }
}

record! {
    /// Asks for a job's place in a bucket. If there is none, the answer is an empty place with version 0.
    #[derive(Eq)]
    pub struct FindJobPlace without unknown {
        1 => pub job: String,
        2 => pub bucket: BucketId,
    }
}

record! {
    /// Asks for all places of a job in a bucket.
    #[derive(Eq)]
    pub struct ListJobPlaces without unknown {
        1 => pub job: String,
        2 => pub bucket: BucketId,
    }
}

record! {
    #[derive(Eq)]
    pub struct JobPlaces {
        /// The places, by the number of their part.
        1 => pub places: Vec<(u8, JobPlaceRow)>,
    }
}

record! {
    /// Asks for the buckets that have lifecycle or inventory rules.
    #[derive(Eq)]
    pub struct ListRuledBuckets without unknown {
        /// Returns buckets with higher ids.
        1 => pub after: BucketId,
        /// Number of indexed buckets to examine.
        2 => pub max: u32,
        /// If set, asks for the buckets with a document of this name instead.
        3 => pub document: Option<String>,
    }
}

record! {
    #[derive(Eq)]
    pub struct RuledBuckets {
        /// Buckets with their configuration versions, sorted by id.
        1 => pub buckets: Vec<BucketScope>,
        /// The value of `after` for the next page. A page before the last may be empty.
        3 => pub next: Option<BucketId>,
    }
}
