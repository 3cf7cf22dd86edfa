//! The server's side of `cairn admin job`.

use std::collections::BTreeMap;

use cairn_catalog::command::{JobOrder, OrderJob};
use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_jobs::{JobState, JobStatus, RunsOn};
use cairn_metadata::{Doubt, Route};
use cairn_model::unfinished_upgrade;
use cairn_runtime::boxed;
use cairn_types::ErrorKind;
use serde::{Deserialize, Serialize};

use super::{Procedure, ProcedureError, ProcessParts};
use crate::limits::ANSWER_WAIT_MAX;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListJobs {}

#[derive(Serialize, Deserialize)]
pub struct JobList {
    pub jobs: Vec<JobLine>,
}

/// A background job, summed over the processes that run it.
#[derive(Serialize, Deserialize, Default, Debug)]
pub struct JobLine {
    pub name: String,
    pub runs_on: String,
    /// `waiting`, `running`, `failed`, `paused`, `held`, `unused` or `no-replicator`.
    pub state: String,
    pub overdue: bool,
    pub running_since: Option<String>,
    /// The counts of the latest pass that had work.
    pub progress: BTreeMap<String, u64>,
    pub last_success: Option<String>,
    /// Whether the last pass has ended with `last_error`.
    pub failing: bool,
    pub last_error: Option<String>,
    pub last_error_at: Option<String>,
    /// Up to 20 buckets that the job cannot handle, with the reasons.
    pub failed_buckets: BTreeMap<String, String>,
    /// Number of the latest request for a pass.
    pub requested: u64,
    /// A requested pass has ended when this number has reached that of the request.
    pub served: u64,
}

impl JobLine {
    pub fn is_paused(&self) -> bool {
        self.state == state_name(JobState::Paused)
    }

    pub fn is_unused(&self) -> bool {
        self.state == state_name(JobState::Unused)
    }

    pub fn lacks_replicator(&self) -> bool {
        self.state == state_name(JobState::NoReplicator)
    }
}

impl From<JobStatus> for JobLine {
    fn from(status: JobStatus) -> Self {
        let runs_on = match status.plan.runs_on {
            RunsOn::OldestGateway => "one gateway",
            RunsOn::EachStorageNode => "storage nodes",
            RunsOn::Coordinator => "one replicator",
            RunsOn::EachReplicator => "replicators",
        };
        Self {
            name: status.plan.name.to_owned(),
            runs_on: runs_on.to_owned(),
            state: state_name(status.state).to_owned(),
            overdue: status.is_overdue,
            running_since: status.running_since.map(|at| at.to_string()),
            progress: status.counts,
            last_success: status.last_success.map(|at| at.to_string()),
            failing: status.is_failing,
            last_error_at: status.last_failure.as_ref().map(|failure| failure.at.to_string()),
            last_error: status.last_failure.map(|failure| failure.message),
            failed_buckets: status.failed_buckets,
            requested: status.requested,
            served: status.served,
        }
    }
}

fn state_name(state: JobState) -> &'static str {
    match state {
        JobState::Paused => "paused",
        JobState::Unused => "unused",
        JobState::NoReplicator => "no-replicator",
        JobState::Held => "held",
        JobState::Running => "running",
        JobState::Failed => "failed",
        JobState::Waiting => "waiting",
    }
}

impl Procedure for ListJobs {
    type Answer = JobList;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<JobList, ProcedureError> {
        Ok(JobList { jobs: list(parts).await? })
    }
}

/// Refused while the job is paused or held. Does nothing if the job is unused.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunJob {
    pub name: String,
}

impl Procedure for RunJob {
    type Answer = JobLine;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<JobLine, ProcedureError> {
        give_order(parts, &self.name, JobOrder::Run).await
    }
}

/// A pass that is under way stops within a few seconds. The pause outlasts restarts.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PauseJob {
    pub name: String,
}

impl Procedure for PauseJob {
    type Answer = JobLine;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<JobLine, ProcedureError> {
        give_order(parts, &self.name, JobOrder::Pause).await
    }
}

/// A pass that has become due during the pause begins at once.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResumeJob {
    pub name: String,
}

impl Procedure for ResumeJob {
    type Answer = JobLine;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<JobLine, ProcedureError> {
        give_order(parts, &self.name, JobOrder::Resume).await
    }
}

async fn give_order(parts: &ProcessParts, name: &str, order: JobOrder) -> Result<JobLine, ProcedureError> {
    let job = find(parts, name).await?;
    if order == JobOrder::Run && job.is_paused() {
        let message = format!("the job {name} is paused: run `cairn admin job resume {name}` first");
        return Err(ProcedureError::conflict(message));
    }
    if order == JobOrder::Run && job.state == state_name(JobState::Held) {
        return Err(ProcedureError::conflict(format!("the job {name} is held, because {}", Doubt::Restore)));
    }
    if order == JobOrder::Run && job.is_unused() {
        return Ok(job);
    }
    let command = OrderJob { job: job.name, order, ..OrderJob::default() };
    parts.objects.session().submit(Route::ROOT, command, parts.context.clock.now() + ANSWER_WAIT_MAX).await?;
    parts.runner.look_for_orders().await;
    find(parts, name).await
}

async fn find(parts: &ProcessParts, name: &str) -> Result<JobLine, ProcedureError> {
    let jobs = list(parts).await?;
    let names = jobs.iter().map(|job| job.name.as_str()).collect::<Vec<_>>().join(", ");
    let unknown = || ProcedureError::new(ErrorKind::NotFound, format!("there is no job '{name}': choose from {names}"));
    jobs.into_iter().find(|job| job.name == name).ok_or_else(unknown)
}

async fn list(parts: &ProcessParts) -> Result<Vec<JobLine>, ProcedureError> {
    if let Some(advice) = unfinished_upgrade(&parts.model, LIFECYCLE_FORMAT).await? {
        return Err(ProcedureError::unfinished_upgrade(format!(
            "the jobs run, but this command needs format 2. {advice}"
        )));
    }
    Ok(parts.overview.list().await?.into_iter().map(JobLine::from).collect())
}
