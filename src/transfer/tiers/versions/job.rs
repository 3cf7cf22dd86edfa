//! The job `tiers`. It has several *chores* for each tier. Each chore has its own schedule and runs beside the others, so
//! a tier that hangs, or a recall that takes days, delays nothing else. The shards' queues are the job's only state.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_catalog::rows::TierRow;
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ErrorKind, HasKind};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;

use super::damaged::DamagedObjects;
use super::error::MoveError;
use super::mover::Mover;
use super::problems::{TierProblems, is_unmarked_loss};
use super::rows::TierWork;
use crate::limits::{AUDIT_PAUSE, AUDIT_RETRY_PAUSE, CHORE_PAUSE, CHORE_RETRY_PAUSE, JOB_TICK, REACH_PAUSE};

/// Makes and removes restored copies, recalls, deletes garbage, and compares each tier with the metadata.
pub struct TierJob {
    mover: Mover,
    last_runs: Mutex<BTreeMap<TierChore, LastRun>>,
    damaged: DamagedObjects,
    /// The objects whose restored copies stay. A recall can take over such a copy, so it must not share their pause.
    damaged_with_copy: DamagedObjects,
    problems: TierProblems,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Chore {
    Restore,
    ExpireCopies,
    Recall,
    Garbage,
    Audit,
    /// Finds an outage, or another cluster on the tier, while the other chores have nothing to do.
    Reach,
    Scrub,
    /// Finds a harmful setting that the tier's bucket has got since `tier add`.
    Review,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TierChore {
    pub(super) tier: String,
    pub(super) chore: Chore,
}

struct LastRun {
    /// The newest request of an operator that has been served.
    request: Option<u64>,
    next: Instant,
    failure: Option<JobError>,
}

impl Chore {
    const ALL: [Self; 8] = [
        Self::Restore,
        Self::ExpireCopies,
        Self::Recall,
        Self::Garbage,
        Self::Audit,
        Self::Reach,
        Self::Scrub,
        Self::Review,
    ];

    fn pause(self, failure: Option<&JobError>) -> Duration {
        match (self, failure) {
            (Self::Audit | Self::Review, None) => AUDIT_PAUSE,
            (Self::Audit | Self::Review | Self::Scrub, Some(_)) => AUDIT_RETRY_PAUSE,
            (Self::Reach, None) => REACH_PAUSE,
            (Self::Restore | Self::ExpireCopies, None) => JOB_TICK,
            (_, None) => CHORE_PAUSE,
            (_, Some(_)) => CHORE_RETRY_PAUSE,
        }
    }
}

impl TierChore {
    pub(super) fn all_of(tier: &str) -> [Self; 8] {
        Chore::ALL.map(|chore| Self { tier: tier.to_owned(), chore })
    }

    /// Returns the name under which `job list` shows a failure.
    pub(super) fn title(&self) -> String {
        let chore = match self.chore {
            Chore::Restore => "restores",
            Chore::ExpireCopies => "expired copies",
            Chore::Recall => "recall",
            Chore::Garbage => "garbage",
            Chore::Audit => "comparison",
            Chore::Reach => "connection",
            Chore::Scrub => "scrub",
            Chore::Review => "bucket settings",
        };
        format!("tier {} ({chore})", self.tier)
    }
}

impl ProblemSource for TierJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        self.problems.find(&self.mover, inquiry).await
    }
}

impl Job for TierJob {
    fn plan(&self) -> Plan {
        Plan {
            name: "tiers",
            runs_on: RunsOn::EachReplicator,
            first_pause: Duration::ZERO,
            pause: JOB_TICK,
            retry_pause: CHORE_PAUSE,
            overdue_after: AUDIT_PAUSE,
            busy_percent: 100,
            in_doubt: InDoubt::GoesOn {
                why: "clients wait for restored copies, and each change of a tier needs a permit",
            },
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(!self.mover.store.refresh().await?.is_empty())
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        let describe = |row: &TierRow| {
            let hours = Duration::from_millis(row.keep_deleted_millis).as_secs().div_ceil(3600);
            format!(
                "DELETES the objects on the tier {} that no version uses, also those of writes after the backup, once \
                 {hours} hours have passed (--keep-deleted)",
                row.name
            )
        };
        Ok(self.mover.store.refresh().await?.iter().map(|tier| describe(tier.row())).collect())
    }

    /// Starts the chores as they become due, until none is running.
    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let (mut running, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
        let mut tiers = self.own_tiers(pass).await?;
        loop {
            for chore in self.due(pass, &tiers) {
                if busy.insert(chore.clone()) {
                    running.push(self.run_chore(pass, chore).boxed());
                }
            }
            let all_ended = async {
                while let Some(chore) = running.next().await {
                    busy.remove(&chore);
                }
            };
            let tick = async {
                self.mover.context.clock.sleep(JOB_TICK).await;
                self.own_tiers(pass).await
            };
            match select(all_ended, tick).await {
                Either::Left(()) if self.has_served(pass) => return Ok(()),
                // A transfer of hours outlasts an election in the root shard.
                Either::Left(()) | Either::Right(Err(_)) => {}
                Either::Right(Ok(present)) => {
                    tiers = present;
                    pass.take_new_request();
                }
            }
        }
    }
}

impl TierJob {
    pub fn new(mover: Mover) -> Self {
        Self {
            mover,
            last_runs: Mutex::default(),
            damaged: DamagedObjects::default(),
            damaged_with_copy: DamagedObjects::default(),
            problems: TierProblems::new(),
        }
    }

    /// Returns the tiers of this replicator. The roster divides them like buckets, by a number made from the name.
    async fn own_tiers(&self, pass: &Pass) -> Result<Vec<String>, JobError> {
        let store = &self.mover.store;
        let tiers = if pass.request().is_some() { store.refresh().await? } else { store.all().await? };
        let names = tiers.iter().map(|tier| tier.row().name.clone());
        Ok(names.filter(|name| pass.owns(BucketId(name.bytes().map(u64::from).sum()))).collect())
    }

    /// Returns the chores that are due, and reports the standing failures of the others.
    fn due(&self, pass: &Pass, tiers: &[String]) -> Vec<TierChore> {
        let (now, mut last_runs, mut due) = (self.mover.context.clock.now(), self.last_runs.lock(), Vec::new());
        last_runs.retain(|chore, _| tiers.contains(&chore.tier));
        for chore in tiers.iter().flat_map(|tier| TierChore::all_of(tier)) {
            match last_runs.get(&chore).filter(|last| now < last.next && last.request >= pass.request()) {
                Some(LastRun { failure: Some(failure), .. }) => pass.fail_bucket(&chore.title(), failure),
                Some(_) => {}
                None => due.push(chore),
            }
        }
        due
    }

    fn has_served(&self, pass: &Pass) -> bool {
        self.last_runs.lock().values().all(|last| last.request >= pass.request())
    }

    async fn run_chore(&self, pass: &Pass, chore: TierChore) -> TierChore {
        let damaged = if chore.chore == Chore::ExpireCopies { &self.damaged_with_copy } else { &self.damaged };
        let (work, request) = (TierWork { mover: &self.mover, pass, tier: &chore.tier, damaged }, pass.request());
        // During an unfinished restore, the comparison makes no garbage. So it runs again after the restore.
        let is_put_off = chore.chore == Chore::Audit && self.mover.is_frozen().await.unwrap_or(true);
        let last = self.last_runs.lock().get(&chore).map(|last| (last.request, last.failure.clone()));
        let (served, last_failure) = last.unwrap_or_default();
        let run = || match chore.chore {
            Chore::Restore => work.make_copies().boxed(),
            Chore::ExpireCopies => work.expire_copies().boxed(),
            Chore::Recall => work.recall().boxed(),
            Chore::Garbage => work.collect_garbage().boxed(),
            Chore::Audit => work.audit().boxed(),
            Chore::Reach => work.reach().boxed(),
            Chore::Scrub => work.scrub().boxed(),
            Chore::Review => work.review().boxed(),
        };
        let is_skipped = is_put_off && request <= served;
        let failure =
            if is_skipped { last_failure } else { self.failure_of(chore.chore, run().await, last_failure).await };
        match &failure {
            Some(failure) => pass.fail_bucket(&chore.title(), failure),
            None => pass.clear_bucket(&chore.title()),
        }
        let pause = if is_put_off { CHORE_PAUSE } else { chore.chore.pause(failure.as_ref()) };
        let next = self.mover.context.clock.now() + pause;
        self.last_runs.lock().insert(chore.clone(), LastRun { request, next, failure });
        chore
    }

    /// Returns the failure to report. An outage of the tier must not replace a loss that only the report remembers.
    async fn failure_of(
        &self,
        chore: Chore,
        result: Result<(), MoveError>,
        last: Option<JobError>,
    ) -> Option<JobError> {
        let error = result.err().filter(|error| !error.is_waiting())?;
        let Some(last) = last.filter(|_| error.kind() != ErrorKind::Corrupt) else { return Some(error.into()) };
        let has_marks = self.mover.marks().are_stored().await.unwrap_or(false);
        Some(if is_unmarked_loss(chore, &last, has_marks) { last } else { error.into() })
    }
}
