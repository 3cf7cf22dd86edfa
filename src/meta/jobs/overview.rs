//! Judges the stored reports. Gateways do this, so a job is found overdue even if no process runs it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::query::{GetJobOrders, GetOpenSessions, GetRoster, ListJobReports};
use cairn_catalog::rows::{JobFailure, JobReportRow, JobRow};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::{Instant, boxed};
use cairn_types::{NodeState, UnixMillis};
use parking_lot::Mutex;

use crate::inquiry::{ask, unknown};
use crate::limits::{
    FAILED_BUCKETS_MAX, HAS_WORK_WAIT_MAX, IDLE_REPORT_PAUSE, RUNNING_SILENCE_MAX, START_GRACE, UNUSED_AGE_MAX,
};
use crate::{InDoubt, Job, JobError, NamedSource, Plan, Problem, RunsOn, Successes, deadline, has_job_rows};

/// Shows the state of all jobs of the cluster.
pub struct Overview {
    client: MetadataClient,
    jobs: Vec<Arc<dyn Job>>,
    /// The jobs, and then the other sources of problems.
    sources: Vec<NamedSource>,
    replicator_purpose: &'static str,
    started: Instant,
    needs: Mutex<BTreeMap<&'static str, Need>>,
    successes: Successes,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JobState {
    Paused,
    /// The cluster does not need the job, for example because no bucket has rules.
    Unused,
    /// The job has work, but no replicator runs.
    NoReplicator,
    /// The job waits until a restore or a recovery is finished.
    Held,
    Running,
    /// The last pass of a worker has failed, as a whole or for some buckets.
    Failed,
    Waiting,
}

/// The state of a job, summed over its workers.
#[derive(Clone, Debug)]
pub struct JobStatus {
    pub plan: Plan,
    pub state: JobState,
    pub is_overdue: bool,
    /// Whether the last pass of a worker has failed as a whole.
    pub is_failing: bool,
    pub running_since: Option<UnixMillis>,
    pub counts: BTreeMap<String, u64>,
    /// The last success of the worker that is furthest behind.
    pub last_success: Option<UnixMillis>,
    pub last_failure: Option<JobFailure>,
    pub failed_buckets: BTreeMap<String, String>,
    /// The time since which a worker has failed without a break, as a whole or for some buckets. Needs format 3.
    pub troubled_since: Option<UnixMillis>,
    /// The latest request for a pass, and the latest one that all workers have served.
    pub requested: u64,
    pub served: u64,
}

/// This process's memory of whether a job has work.
#[derive(Clone, Copy)]
struct Need {
    has_work: bool,
    /// The time of the job's last answer, if that answer was that it has no work.
    found_unused: Option<Instant>,
    workers: usize,
    /// When the workers were first seen in their present number. A worker without a report is late from then on.
    workers_since: UnixMillis,
    /// When the job was first seen with work again, or last seen held. The time before does not count as a delay.
    work_since: UnixMillis,
}

#[derive(Clone, Copy)]
struct ClusterFacts {
    has_replicator: bool,
    is_in_doubt: bool,
}

/// The facts from which the status of one job follows.
struct Facts {
    plan: Plan,
    orders: JobRow,
    need: Need,
    has_replicator: bool,
    is_held: bool,
    /// Whether the job has had time for a pass since this process started. The whole cluster may have been off.
    had_time: bool,
    /// One report for each present worker; an empty one if the worker has stored none.
    reports: Vec<JobReportRow>,
}

impl Overview {
    /// A replicator counts as running while a session with `replicator_purpose` is open.
    pub fn new(client: MetadataClient, jobs: Vec<Arc<dyn Job>>, replicator_purpose: &'static str) -> Self {
        let named = |job: &Arc<dyn Job>| NamedSource { name: job.plan().name, source: Arc::clone(job) as _ };
        let sources = jobs.iter().map(named).collect();
        let started = client.context().clock.now();
        Self {
            started,
            client,
            jobs,
            sources,
            replicator_purpose,
            needs: Mutex::default(),
            successes: Successes::default(),
        }
    }

    /// Adds sources of problems that are no jobs.
    #[must_use]
    pub fn with_sources(mut self, sources: Vec<NamedSource>) -> Self {
        self.sources.extend(sources);
        self
    }

    /// Adds the successes that [`Runner::of_only_process`](crate::Runner::of_only_process) keeps in memory.
    #[must_use]
    pub fn with_successes(self, successes: Successes) -> Self {
        Self { successes, ..self }
    }

    /// Asks every source for its problems. `jobs` is the result of `list`, or `None` if that call has failed.
    #[boxed]
    pub async fn problems(&self, jobs: Option<&[JobStatus]>, until: Instant) -> Vec<Problem> {
        let Some(jobs) = jobs else {
            return vec![unknown("the jobs and rules", &JobError::new("the root shard does not answer in time"))];
        };
        let mut asked = Vec::new();
        for source in &self.sources {
            let job = jobs.iter().find(|job| job.plan.name == source.name).cloned();
            asked.push(ask(&self.client.context().clock, source, job, until));
        }
        futures::future::join_all(asked).await.concat()
    }

    /// Returns the [next steps](Job::next_steps) of all jobs that have work, each with the name of its job.
    #[boxed]
    pub async fn next_steps(&self) -> Result<Vec<(&'static str, String)>, JobError> {
        let mut steps = Vec::new();
        for job in &self.jobs {
            if job.has_work().await? {
                steps.extend(job.next_steps().await?.into_iter().map(|step| (job.plan().name, step)));
            }
        }
        Ok(steps)
    }

    /// Returns the status of every job; nothing before format 2.
    pub async fn list(&self) -> Result<Vec<JobStatus>, MetadataError> {
        self.collect(Duration::ZERO).await
    }

    /// Like `list`, but cheap enough for polling: a job that has just got its first work may still count as unused.
    pub async fn list_recent(&self) -> Result<Vec<JobStatus>, MetadataError> {
        self.collect(UNUSED_AGE_MAX).await
    }

    #[boxed]
    async fn collect(&self, unused_age_max: Duration) -> Result<Vec<JobStatus>, MetadataError> {
        let (client, until) = (&self.client, deadline(&self.client));
        if !has_job_rows(client).await? {
            return Ok(Vec::new());
        }
        let orders = client.query(Route::ROOT, GetJobOrders, until).await?;
        let sessions = client.query(Route::ROOT, GetOpenSessions, until).await?.sessions;
        let has_replicator = sessions.iter().any(|session| session.row.purpose == self.replicator_purpose);
        let is_in_doubt = client.doubts(until).await?.about_deletion().is_some();
        let cluster = ClusterFacts { has_replicator, is_in_doubt };
        let statuses =
            self.jobs.iter().map(|job| self.status(&**job, orders.of(job.plan().name), cluster, unused_age_max));
        futures::future::try_join_all(statuses.collect::<Vec<_>>()).await
    }

    async fn status(
        &self,
        job: &dyn Job,
        orders: JobRow,
        cluster: ClusterFacts,
        unused_age_max: Duration,
    ) -> Result<JobStatus, MetadataError> {
        let (plan, clock) = (job.plan(), &self.client.context().clock);
        let (workers, mut stored) = (self.workers(plan.runs_on).await?, job_reports(&self.client, plan.name).await?);
        self.successes.update(plan.name, &mut stored);
        let reports = workers.iter().map(|worker| stored.remove(worker).unwrap_or_default()).collect();
        let found_unused = self.needs.lock().get(plan.name).and_then(|need| need.found_unused);
        let has_work = match found_unused {
            Some(then) if clock.now() < then + unused_age_max => None,
            _ => clock.within(HAS_WORK_WAIT_MAX, job.has_work()).await.ok().and_then(Result::ok),
        };
        let is_held = cluster.is_in_doubt && plan.in_doubt == InDoubt::Waits;
        let need = self.note_need(plan.name, has_work, workers.len(), is_held);
        let had_time = clock.now() - self.started > plan.first_pause + START_GRACE;
        Ok(Facts { plan, orders, need, has_replicator: cluster.has_replicator, is_held, had_time, reports }
            .judge(clock.wall()))
    }

    async fn workers(&self, runs_on: RunsOn) -> Result<Vec<u64>, MetadataError> {
        let (client, until) = (&self.client, deadline(&self.client));
        Ok(match runs_on {
            RunsOn::OldestGateway | RunsOn::Coordinator => vec![0],
            RunsOn::EachReplicator => (0..client.replicators(until).await?.members.len().max(1) as u64).collect(),
            RunsOn::EachStorageNode => {
                let mut nodes = client.query(Route::ROOT, GetRoster, until).await?.nodes;
                nodes.retain(|node| node.row.state != NodeState::Removed);
                nodes.retain(|node| node.row.profile.roles.iter().any(|role| role == "storage"));
                nodes.iter().map(|node| node.node.0).collect()
            }
        })
    }

    /// Updates the memory of a job's need. If the job cannot say whether it has work, its last answer holds.
    fn note_need(&self, job: &'static str, has_work: Option<bool>, workers: usize, is_held: bool) -> Need {
        let now = self.client.context().clock.wall();
        let mut needs = self.needs.lock();
        let first = Need {
            has_work: has_work == Some(true),
            found_unused: None,
            workers,
            workers_since: now,
            work_since: UnixMillis(0),
        };
        let need = needs.entry(job).or_insert(first);
        if !need.has_work || is_held {
            need.work_since = now;
        }
        if need.workers != workers {
            (need.workers, need.workers_since) = (workers, now);
        }
        if let Some(has_work) = has_work {
            need.has_work = has_work;
            need.found_unused = (!has_work).then(|| self.client.context().clock.now());
        }
        *need
    }
}

/// Returns the stored reports of a job, by worker. Needs format 2.
#[boxed]
pub async fn job_reports(client: &MetadataClient, job: &str) -> Result<BTreeMap<u64, JobReportRow>, MetadataError> {
    let mut reports = BTreeMap::<u64, _>::new();
    loop {
        let from = reports.last_key_value().map_or(0, |(worker, _)| worker + 1);
        let query = ListJobReports { job: job.to_owned(), from };
        let page = client.query(Route::ROOT, query, deadline(client)).await?;
        reports.extend(page.reports);
        if !page.more {
            return Ok(reports);
        }
    }
}

impl Facts {
    fn judge(&self, now: UnixMillis) -> JobStatus {
        // The troubles of a job that is no longer needed are over, though no pass has said so.
        let current = || self.reports.iter().filter(|_| self.need.has_work);
        let alive = current().filter(|report| now.since(report.reported) < RUNNING_SILENCE_MAX);
        let running_since = alive.filter_map(|report| report.running_since).min();
        let is_failing = current().any(|report| report.failing);
        let failed_buckets: BTreeMap<_, _> =
            current().flat_map(|report| &report.failed_buckets).take(FAILED_BUCKETS_MAX).cloned().collect();
        let state = match running_since {
            _ if self.orders.paused => JobState::Paused,
            _ if !self.need.has_work => JobState::Unused,
            _ if self.plan.runs_on.is_replicator() && !self.has_replicator => JobState::NoReplicator,
            _ if self.is_held => JobState::Held,
            Some(_) => JobState::Running,
            None if is_failing || !failed_buckets.is_empty() => JobState::Failed,
            None => JobState::Waiting,
        };
        let mut counts = BTreeMap::<String, u64>::new();
        for (what, count) in self.reports.iter().flat_map(|report| &report.counts) {
            let sum = counts.entry(what.clone()).or_default();
            *sum = sum.saturating_add(*count);
        }
        let failures = self.reports.iter().filter_map(|report| report.last_failure.as_ref());
        JobStatus {
            plan: self.plan,
            state,
            is_overdue: state == JobState::NoReplicator || current().any(|report| self.is_late(report, now)),
            is_failing,
            running_since: running_since.filter(|_| state == JobState::Running),
            counts,
            last_success: self.reports.iter().map(|report| report.last_success).min().flatten(),
            last_failure: failures.max_by_key(|failure| failure.at).cloned(),
            failed_buckets,
            troubled_since: current().filter_map(|report| Some(report.troubled_since?.max(self.need.work_since))).min(),
            requested: self.orders.requested,
            served: match self.plan.runs_on {
                RunsOn::EachStorageNode => {
                    self.reports.iter().map(|report| report.served).min().unwrap_or(self.orders.requested)
                }
                _ => self.orders.served,
            },
        }
    }

    fn is_late(&self, report: &JobReportRow, now: UnixMillis) -> bool {
        let (began, allowed) = match report.overdue_millis {
            0 => (self.need.workers_since, self.plan.overdue_after),
            millis => (report.first_reported, Duration::from_millis(millis)),
        };
        // Progress excuses a long pass, but not a job that fails at the end of each pass.
        let good = report.last_success.max(report.advanced.filter(|_| !report.failing)).unwrap_or(began);
        self.had_time && now.since(good.max(self.need.work_since)) > allowed.saturating_add(IDLE_REPORT_PAUSE)
    }
}
