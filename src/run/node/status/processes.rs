//! Brings the problems that only one process can see to the status page of every gateway.
//!
//! Each process watches its own metrics. From format 3 on, it stores its problems in the root shard, in the row of a
//! job's report: the job is `processes`, the worker is the node, and each failed bucket is a pair of kind and text.

mod network;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use cairn_admin_listener::{NodeLine, Readiness};
use cairn_catalog::command::{PROCESSES_JOB, ReportJob};
use cairn_catalog::format::PROBLEMS_FORMAT;
use cairn_catalog::query::GetMembers;
use cairn_catalog::rows::JobReportRow;
use cairn_jobs::{Inquiry, JobError, Problem, ProblemKind, ProblemSource, job_reports};
use cairn_metadata::{MetadataClient, Route};
use cairn_runtime::files::network_directories;
use cairn_runtime::select::select;
use cairn_runtime::{Instant, OnExit, boxed};
use cairn_types::{NodeId, NodeState, ShardId, UnixMillis};
use parking_lot::Mutex;

use self::network::of_network;
use super::symptoms::{KINDS, Symptoms};
use crate::process::Process;

/// Pause between two looks at the metrics.
const LOOK_PAUSE: Duration = Duration::from_secs(10);

/// Pause between two equal reports. Each report compares the clock of the process with that of the root shard.
const REPORT_PAUSE: Duration = Duration::from_mins(10);

/// Longest wait for the root shard. It is below `DRIFT_MAX`, so a slow report does not look like a wrong clock.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(3);

const DRIFT_MAX: Duration = Duration::from_secs(5);

/// The latest problems of this process.
pub(super) struct OwnProblems {
    readiness: Readiness,
    found: Arc<Mutex<Vec<Problem>>>,
}

impl OwnProblems {
    /// Starts the task that watches this process. A simulated process has no metrics, and so is not watched.
    pub(super) fn watch(process: &Process, client: MetadataClient) -> Self {
        let own = Self { readiness: process.readiness.clone(), found: Arc::default() };
        if cairn_telemetry::metrics::is_recording() {
            let mut watch = Watch {
                client,
                readiness: process.readiness.clone(),
                name: process.certified_name(),
                started: process.context.clock.now(),
                symptoms: Symptoms::default(),
                found: Arc::clone(&own.found),
                stored: None,
            };
            watch.look();
            let tasks = process.context.tasks.clone();
            process.context.tasks.spawn("watch the process", OnExit::Report, async move {
                select(tasks.shutdown_requested(), watch.run()).await;
            });
        }
        own
    }

    pub(super) fn list(&self, nodes: &[NodeLine]) -> Vec<Problem> {
        let own = self.readiness.node().and_then(|own| nodes.iter().find(|line| line.node == own.0));
        let subject = own.map_or_else(|| "this process".to_owned(), |line| subject(NodeId(line.node), &line.name));
        let found = self.found.lock();
        found.iter().map(|problem| Problem::new(problem.kind, format!("{subject}: {}", problem.text))).collect()
    }
}

struct Watch {
    client: MetadataClient,
    readiness: Readiness,
    /// The name in the certificate. `None` in `cairn server`, which has no other process to tell.
    name: Option<String>,
    started: Instant,
    symptoms: Symptoms,
    found: Arc<Mutex<Vec<Problem>>>,
    stored: Option<Stored>,
}

/// The last report that the root shard has taken.
struct Stored {
    node: NodeId,
    problems: Vec<Problem>,
    sent: Instant,
    sent_wall: UnixMillis,
}

impl Watch {
    async fn run(&mut self) {
        loop {
            if let Err(error) = self.report().await {
                tracing::debug!("the problems of this process are reported later: {error:#}");
            }
            self.client.context().clock.sleep_about(LOOK_PAUSE).await;
            self.look();
        }
    }

    fn look(&mut self) {
        let clock = &self.client.context().clock;
        let metrics = cairn_telemetry::metrics::scrape(clock);
        let mut found = self.symptoms.look(&metrics, clock.now() - self.started, clock.wall());
        found.extend(of_network(&network_directories()));
        *self.found.lock() = found;
    }

    async fn report(&mut self) -> Result<()> {
        let (Some(name), Some(node)) = (&self.name, self.readiness.node()) else { return Ok(()) };
        let client = &self.client;
        let clock = &client.context().clock;
        let problems = self.found.lock().clone();
        let is_stored = self.stored.as_ref().is_some_and(|stored| {
            let age = clock.now() - stored.sent;
            let was_clock_set = clock.wall().since(stored.sent_wall).abs_diff(age) > REPORT_WAIT_MAX;
            stored.node == node && stored.problems == problems && age < REPORT_PAUSE && !was_clock_set
        });
        if is_stored || client.format(ShardId::ROOT, clock.now() + REPORT_WAIT_MAX).await?.format < PROBLEMS_FORMAT {
            return Ok(());
        }
        // The root shard would refuse the report, and log the refusal as a misuse of the certificate.
        let members = client.query(Route::ROOT, GetMembers, clock.now() + REPORT_WAIT_MAX).await?;
        let row = members.nodes.iter().find(|member| member.node == node).map(|member| &member.row);
        ensure!(row.is_some_and(|row| row.state != NodeState::Removed && row.profile.name == *name), "no member");

        let sent = Stored { node, problems, sent: clock.now(), sent_wall: clock.wall() };
        let command = ReportJob {
            job: PROCESSES_JOB.to_owned(),
            worker: node.0,
            report: encode(&sent.problems, sent.sent_wall),
            ..ReportJob::default()
        };
        // A report without an answer may have been stored.
        self.stored = None;
        client.submit(Route::ROOT, command, sent.sent + REPORT_WAIT_MAX).await?;
        self.stored = Some(sent);
        Ok(())
    }
}

/// Reads the reports of the other processes.
pub(crate) struct ProcessProblems {
    pub(crate) client: MetadataClient,
    pub(crate) own: NodeId,
}

impl ProblemSource for ProcessProblems {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        if self.client.format(ShardId::ROOT, inquiry.deadline).await?.format < PROBLEMS_FORMAT {
            return Ok(Vec::new());
        }
        let reports = job_reports(&self.client, PROCESSES_JOB).await?;
        if reports.is_empty() {
            return Ok(Vec::new());
        }
        let members = self.client.query(Route::ROOT, GetMembers, inquiry.deadline).await?;
        let mut found = Vec::new();
        for member in members.nodes.iter().filter(|member| member.row.state != NodeState::Removed) {
            let Some(report) = reports.get(&member.node.0) else { continue };
            let subject = subject(member.node, &member.row.profile.name);
            // `OwnProblems` has a newer list for this process.
            if member.node != self.own {
                found.extend(decode(report, &subject));
            }
            found.extend(of_clock(report, &subject));
        }
        Ok(found)
    }
}

fn subject(node: NodeId, name: &str) -> String {
    format!("node {} ({name})", node.0)
}

fn encode(problems: &[Problem], now: UnixMillis) -> JobReportRow {
    let pairs = problems.iter().map(|problem| (problem.kind.label().to_owned(), problem.text.clone()));
    JobReportRow { running_since: Some(now), failed_buckets: pairs.collect(), ..JobReportRow::default() }
}

/// A kind of a later release is shown as `unknown`. No report can stop a rolling restart.
fn decode(report: &JobReportRow, subject: &str) -> Vec<Problem> {
    let problem = |(label, text): &(String, String)| {
        let kind = KINDS.into_iter().find(|kind| kind.label() == label).unwrap_or(ProblemKind::Unknown);
        Problem { kind, scope: kind.scope().max(cairn_jobs::Scope::Other), text: format!("{subject}: {text}") }
    };
    report.failed_buckets.iter().map(problem).collect()
}

/// Compares the time at which a process has sent its report with the time at which the root shard has taken it.
fn of_clock(report: &JobReportRow, subject: &str) -> Option<Problem> {
    let sent = report.running_since?;
    let drift = Duration::from_millis(sent.0.abs_diff(report.reported.0));
    let text = format!(
        "{subject}: its clock is {} s {} that of the root shard's leader: repair the time service of the wrong machine",
        drift.as_secs(),
        if sent > report.reported { "ahead of" } else { "behind" }
    );
    (drift > DRIFT_MAX).then(|| Problem::new(ProblemKind::ClockDrifts, text))
}

#[cfg(test)]
mod tests {
    use cairn_jobs::Scope;

    use super::{JobReportRow, Problem, ProblemKind, UnixMillis, decode, encode, of_clock};

    #[test]
    fn a_report_names_its_node_and_cannot_claim_a_problem_of_the_cluster() {
        let sent = [Problem::new(ProblemKind::TaskPanicked, "a bug"), Problem::new(ProblemKind::DiskDown, "a lie")];
        let found = decode(&encode(&sent, UnixMillis(1)), "node 5");
        assert_eq!(found[0], Problem::new(ProblemKind::TaskPanicked, "node 5: a bug"));
        assert_eq!((found[1].kind, found[1].scope), (ProblemKind::Unknown, Scope::Other));
    }

    #[test]
    fn a_notice_stays_a_notice() {
        let sent = [Problem::new(ProblemKind::NetworkFileSystem, "NFS")];
        assert!(decode(&encode(&sent, UnixMillis(1)), "node 5")[0].is_notice());
    }

    #[test]
    fn a_clock_that_is_more_than_five_seconds_off_is_a_problem() {
        let text = |sent| {
            let report = JobReportRow { reported: UnixMillis(100_000), ..encode(&[], UnixMillis(sent)) };
            of_clock(&report, "node 5").map(|problem| problem.text)
        };
        assert_eq!([text(96_000), text(104_000)], [None, None]);
        assert!(text(40_000).is_some_and(|text| text.contains("is 60 s behind")));
        assert!(text(107_000).is_some_and(|text| text.contains("is 7 s ahead of")));
    }
}
