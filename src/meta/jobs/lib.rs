//! Runs background jobs, and shows their state.
//!
//! A [`Job`] does its work in *passes*. A process that runs a job is one of the job's *workers*. Each process has a
//! [`Runner`], which starts the passes, obeys the operator's orders, and stores a report for each of its workers in the
//! root shard. The [`Overview`] of a gateway judges these reports, and asks each [`ProblemSource`] for its problems.
//!
//! # Invariants
//! A pass never waits for a report, so jobs go on while the root shard takes no writes. Before format 2 there are no
//! orders, reports or places. The choice of a worker is no lock: for a moment, two processes can do the same work. Only
//! one of them can store its [`Place`].
//!
//! # Not here
//! The work itself, which stays in the crate of its subject. The lists of jobs (`src/run/node/jobs.rs`).

mod assignment;
mod inquiry;
mod job;
pub mod limits;
mod overview;
mod pass;
mod problem;
mod report;
mod ruled_buckets;
mod runner;
mod seat;
mod successes;
#[cfg(test)]
mod tests;

pub use assignment::Assignment;
pub use inquiry::{Inquiry, NamedSource, ProblemSource};
pub use job::{InDoubt, Job, JobError, Plan, RunsOn};
pub use overview::{JobState, JobStatus, Overview, job_reports};
pub use pass::{Pass, Place};
pub use problem::{Problem, ProblemKind, Scope};
pub use ruled_buckets::{any_bucket_has_rules, buckets_with_document, buckets_with_logs, buckets_with_rules};
pub use runner::Runner;
pub use seat::Seat;
pub use successes::Successes;

use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_metadata::{MetadataClient, MetadataError};
use cairn_runtime::Instant;
use cairn_types::ShardId;

/// The purpose of a replicator's session, by which other processes see that a replicator runs.
pub const REPLICATOR_PURPOSE: &str = "replicator";

fn deadline(client: &MetadataClient) -> Instant {
    client.context().clock.now() + limits::ROOT_WAIT_MAX
}

/// Returns whether the root shard knows the commands and queries of jobs.
async fn has_job_rows(client: &MetadataClient) -> Result<bool, MetadataError> {
    Ok(client.format(ShardId::ROOT, deadline(client)).await?.format >= LIFECYCLE_FORMAT)
}
