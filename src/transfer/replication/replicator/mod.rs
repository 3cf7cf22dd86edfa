//! The replicator: ships the changes of every replicated bucket to the bucket's destinations.
//!
//! Any number of replicators may run. The root shard lists them in the *roster*, and they are called its *members*.
//! Each member reports regularly, and computes its part of the work from its position in the roster (`Assignment`).
//! Whenever the roster changes, every member drops its work and begins again. A member (`member`) asks the shards which
//! readers have work to do, and wakes up to three jobs for each of them:
//!
//! - `versions` ships the changes in the feed, as `schedule` decides.
//! - `aside` ships the changes that were set aside.
//! - `upkeep` starts a comparison of the two buckets when one is due, for example because the feed lacks changes.
//!
//! A reader that sends events has only one job, which a [`Notifier`] does. It shares `follow` with `versions`.
//!
//! The roster also divides the background jobs that run in replicators, such as the walk of lifecycle.
//!
//! # Crash
//! A replicator stores nothing of its own. All progress is in the readers' rows, and every delivery may be repeated. So
//! every future here is safe to cancel. If one member still has an old roster, two members can work on the same lane
//! for a moment. The only harm is that some changes are delivered twice.

mod jobs;
mod lost_readers;
mod member;
mod meter;
mod peers;
mod schedule;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::{ReportReplicator, SetAsideChange};
use cairn_catalog::query::GetReplicators;
use cairn_catalog::rows::{FeedEvent, ReaderKind, ReplicatorEntry, ReplicatorRoster};
use cairn_jobs::{Assignment, Job, JobError, Runner, Seat};
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::pause::doubled;
use cairn_runtime::select::select;
use cairn_runtime::{Instant, Tasks, boxed};
use cairn_types::LogIndex;

pub use self::jobs::Next;
#[cfg(test)]
pub(crate) use self::lost_readers::add_lost_readers;
use self::member::Member;
pub use self::member::{Courier, Ending, Feed, Notifier};
use self::meter::Backlogs;
use crate::Replication;
use crate::homes::FollowHomes;
use crate::limits::{BUSY_LOOK_PAUSE, IDLE_LOOK_PAUSE, REPLICATOR_WAIT_MAX, ROSTER_REPORT_PAUSE};
use crate::ship::{Change, ChangeKind, Undelivered};

/// Longest wait for the jobs of an old epoch to end. A job ends as soon as its future is polled again.
const JOBS_END_WAIT_MAX: Duration = Duration::from_secs(2);

pub struct Replicator {
    replication: Replication,
    homes: Option<Arc<dyn FollowHomes>>,
    /// This replicator's name in the roster.
    id: u64,
    backlogs: Arc<Backlogs>,
    jobs: ReplicatorJobs,
}

/// The background jobs that a replicator runs while it is on the roster.
pub struct ReplicatorJobs {
    pub runner: Runner,
    pub jobs: Vec<Arc<dyn Job>>,
    /// Without a notifier, the replicator sends no events.
    pub notifier: Option<Arc<dyn Notifier>>,
}

/// The work of one epoch, with the tasks that do it.
struct Shift {
    assignment: Assignment,
    tasks: Tasks,
}

impl Replicator {
    /// Creates a replicator. With `homes`, it also copies the accounts that are shared with linked regions.
    pub fn new(replication: Replication, homes: Option<Arc<dyn FollowHomes>>, jobs: ReplicatorJobs) -> Self {
        let id = replication.context.entropy.u64();
        Self { replication, homes, id, jobs, backlogs: Backlogs::shown_in_metrics() }
    }

    /// Replicates until `tasks` is shut down, then leaves the roster. The jobs run in children of `tasks`.
    #[boxed]
    pub async fn run(&self, tasks: &Tasks) {
        while !tasks.is_shutting_down() {
            select(tasks.shutdown_requested(), self.wait_for_work()).await;
            if tasks.is_shutting_down() {
                return;
            }
            let mut shift = None;
            let work = Box::pin(select(self.follow_roster(tasks, &mut shift), self.wait_for_no_work()));
            select(tasks.shutdown_requested(), work).await;
            self.end(shift).await;
            // If the report is lost, the root shard drops this member three seconds later.
            let leave = ReportReplicator { id: self.id, leaving: true };
            let _ = self.replication.metadata().report_replicator(leave, self.after(ROSTER_REPORT_PAUSE)).await;
        }
    }

    /// Returns when the cluster has a reader or a linked region, or a background job has work.
    ///
    /// A new rule and a new region both change the root shard. So this function polls the root shard, and asks the data
    /// shards only after a change there. A cluster without replication pays almost nothing.
    async fn wait_for_work(&self) {
        let (mut idle_at, mut checked_mark) = (None, 0);
        loop {
            // Ignore errors: other tasks already log that a shard does not answer.
            if let Ok(index) = self.root_index().await
                && idle_at != Some(index)
            {
                match self.has_work().await {
                    Ok(true) => return,
                    // A recovery may have lost the only reader. If so, add it again, and the next check finds it.
                    Ok(false) => match lost_readers::after_recovery(
                        &self.replication,
                        self.jobs.notifier.as_deref(),
                        checked_mark,
                    )
                    .await
                    {
                        Ok(mark) if mark == checked_mark => idle_at = Some(index),
                        Ok(mark) => checked_mark = mark,
                        Err(_) => {}
                    },
                    Err(_) => {}
                }
            }
            select(self.replication.new_work.notified(), self.replication.context.clock.sleep_about(IDLE_LOOK_PAUSE))
                .await;
        }
    }

    async fn wait_for_no_work(&self) {
        loop {
            self.replication.context.clock.sleep_about(BUSY_LOOK_PAUSE).await;
            if self.has_work().await == Ok(false) {
                return;
            }
        }
    }

    /// Returns the index of the last command that the root shard has applied.
    async fn root_index(&self) -> Result<LogIndex, MetadataError> {
        let deadline = self.after(REPLICATOR_WAIT_MAX);
        Ok(self.replication.metadata().query_at(Route::ROOT, GetReplicators, deadline).await?.at)
    }

    /// Fails only if nothing is known to have work. So a shard that is down does not keep the jobs from starting.
    async fn has_work(&self) -> Result<bool, JobError> {
        let mut found = is_in_use(&self.replication).await.map_err(JobError::from);
        for job in &self.jobs.jobs {
            if found == Ok(true) {
                break;
            }
            found = job.has_work().await.and_then(|has_work| if has_work { Ok(true) } else { found });
        }
        found
    }

    /// Reports to the roster, and begins a new shift whenever the roster has changed. Never returns.
    async fn follow_roster(&self, tasks: &Tasks, shift: &mut Option<Shift>) {
        loop {
            let next_report = self.after(ROSTER_REPORT_PAUSE);
            // If the root shard does not answer, the shift goes on. The destination refuses this member's deliveries
            // once another member has taken over.
            if let Ok(roster) = self.report().await {
                let assignment = Assignment::of(&roster, self.id);
                if assignment != shift.as_ref().map(|shift| shift.assignment) {
                    self.end(shift.take()).await;
                    *shift = assignment.map(|assignment| self.begin(assignment, tasks.child()));
                }
            }
            self.replication.context.clock.sleep_until(next_report).await;
        }
    }

    /// Gives a sign of life, and returns the roster. No other replicator can join `cairn server` and drop this one. So
    /// there it writes only until it is the sole member, and then lets the disk sleep.
    async fn report(&self) -> Result<ReplicatorRoster, MetadataError> {
        let client = self.replication.metadata();
        let deadline = self.after(REPLICATOR_WAIT_MAX);
        if self.jobs.runner.is_in_only_process() {
            let roster = client.replicators(deadline).await?;
            if roster.members.iter().map(|member| member.id).eq([self.id]) {
                let seen = self.replication.context.clock.wall();
                *self.replication.unstored_report.lock() = Some(ReplicatorEntry { id: self.id, seen });
                return Ok(roster);
            }
        }
        client.report_replicator(ReportReplicator { id: self.id, leaving: false }, deadline).await
    }

    fn begin(&self, assignment: Assignment, tasks: Tasks) -> Shift {
        tracing::info!(
            epoch = assignment.epoch,
            "this replicator is member {} of {}",
            assignment.place + 1,
            assignment.members
        );
        Member::new(self.replication.clone(), self.jobs.notifier.clone(), assignment, tasks.clone())
            .start(self.homes.clone(), Arc::clone(&self.backlogs));
        for job in &self.jobs.jobs {
            let seat = Seat::Replicator(self.replication.session().clone(), assignment);
            self.jobs.runner.start(&tasks, seat, Arc::clone(job));
        }
        Shift { assignment, tasks }
    }

    async fn end(&self, shift: Option<Shift>) {
        if let Some(shift) = shift {
            shift.tasks.shutdown(JOBS_END_WAIT_MAX).await;
        }
        self.backlogs.clear();
    }

    fn after(&self, duration: Duration) -> Instant {
        self.replication.context.clock.now() + duration
    }
}

/// Returns whether the cluster has a reader of replication or a linked region.
pub(crate) async fn is_in_use(replication: &Replication) -> Result<bool, MetadataError> {
    let (client, deadline) = (replication.metadata(), replication.context.clock.now() + REPLICATOR_WAIT_MAX);
    if !replication.regions.all().await?.is_empty() {
        return Ok(true);
    }
    for shard in client.data_shards(deadline).await? {
        if client.has_reader(ReaderKind::Replication, shard, deadline).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the pause after the given number of failures. It doubles with each failure, within `pauses`.
fn growing_pause(pauses: &Range<Duration>, failures: u32) -> Duration {
    doubled(pauses.start, failures.saturating_sub(1), pauses.end)
}

/// Returns the request to ship a version.
fn change_of(version: &SetAsideChange) -> Change {
    // After a failure the destination may have the body already, for example if only the answer was lost.
    let is_new = version.row.event == FeedEvent::Published && version.row.attempts == 0;
    let kind = if is_new { ChangeKind::Created } else { ChangeKind::Changed };
    let rows = Undelivered { since: version.row.time, is_new: version.row.event == FeedEvent::Published };
    Change {
        key: version.key.clone(),
        order: version.order,
        kind,
        undelivered: (version.row.sequence > 0).then_some(rows),
    }
}
