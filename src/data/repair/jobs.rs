//! The collector's two background jobs.
//!
//! `collect` deletes the data on the garbage tables, and checks whether the missing fragments of degraded blobs have
//! arrived late. One gateway runs it for the whole cluster. `sweep` runs on every storage node and searches the node's
//! disks for fragments that nothing references.
//!
//! # Cancel safety
//! A pass may be cancelled at any point, because every step may be repeated.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::SWEEP_JOB;
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn};
use cairn_runtime::boxed;
use cairn_types::NodeId;
use futures::lock::Mutex;

use crate::collector::{Collector, count};
use crate::garbage::GarbageSnapshot;
use crate::limits::{GARBAGE_TURN_MAX, OVERDUE_TURNS, SWEEP_TURN_MAX};
use crate::report::CollectionReport;
use crate::sweep::OwnDisks;

impl Collector {
    pub fn garbage_job(&self) -> Arc<dyn Job> {
        Arc::new(GarbageJob { collector: self.clone(), snapshot: Mutex::new(None) })
    }

    /// Returns the job that sweeps the disks of `node`.
    pub fn sweep_job(&self, node: NodeId) -> Arc<dyn Job> {
        Arc::new(SweepJob { collector: self.clone(), disks: Mutex::new(OwnDisks::new(node)) })
    }

    /// The speed of both jobs is set by `fragments_per_second`, so they need no rest.
    fn plan(&self, name: &'static str, runs_on: RunsOn, longest_pass: Duration, in_doubt: InDoubt) -> Plan {
        let pause = self.0.settings.interval;
        let overdue_after = pause.saturating_add(longest_pass).saturating_mul(OVERDUE_TURNS);
        Plan {
            name,
            runs_on,
            first_pause: pause,
            pause,
            retry_pause: pause,
            overdue_after,
            busy_percent: 100,
            in_doubt,
        }
    }
}

struct GarbageJob {
    collector: Collector,
    snapshot: Mutex<Option<GarbageSnapshot>>,
}

impl ProblemSource for GarbageJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for GarbageJob {
    fn plan(&self) -> Plan {
        let in_doubt = InDoubt::GoesOn { why: "it also notes which blobs are whole again" };
        self.collector.plan("collect", RunsOn::OldestGateway, GARBAGE_TURN_MAX, in_doubt)
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(true)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(vec!["DELETES the fragments that no object uses, also those of writes after the backup".to_owned()])
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let (core, mut snapshot) = (&self.collector.0, self.snapshot.lock().await);
        // A turn deletes only the garbage that an earlier turn has seen. The operator means all garbage of this moment.
        let is_requested = pass.request().is_some();
        if is_requested {
            *snapshot = None;
        }
        let mut collected = self.collector.garbage_turn(&mut snapshot).await;
        if is_requested && core.has_garbage() {
            core.context.clock.sleep(core.settings.reader_grace).await;
            collected.add(self.collector.garbage_turn(&mut snapshot).await);
        }
        report("garbage", &collected, pass)
    }
}

struct SweepJob {
    collector: Collector,
    disks: Mutex<OwnDisks>,
}

impl ProblemSource for SweepJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for SweepJob {
    fn plan(&self) -> Plan {
        self.collector.plan(SWEEP_JOB, RunsOn::EachStorageNode, SWEEP_TURN_MAX, InDoubt::Waits)
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(true)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(vec!["DELETES the fragments that the metadata does not know".to_owned()])
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let mut disks = self.disks.lock().await;
        if pass.request().is_some() {
            disks.reset();
        }
        report("sweep", &self.collector.sweep_turn(&mut disks).await, pass)?;
        // Most passes find no sweep due. They must not hide that every real sweep fails.
        disks.failure().map_or(Ok(()), |error| Err(error.into()))
    }
}

fn report(what: &'static str, collected: &CollectionReport, pass: &Pass) -> Result<(), JobError> {
    count(collected);
    pass.count("bytes freed", collected.run_bytes + collected.orphan_bytes);
    pass.count("fragments checked", collected.fragments_swept);
    pass.count("fragments deleted", collected.fragments_deleted + collected.orphans_deleted);
    if collected.did_something() {
        tracing::info!(
            what,
            runs = collected.runs,
            run_bytes = collected.run_bytes,
            orphans = collected.orphans_deleted,
            orphan_bytes = collected.orphan_bytes,
            cleared = collected.cleared,
            "collected garbage"
        );
    }
    collected.failed.first().map_or(Ok(()), |error| Err(error.into()))
}
