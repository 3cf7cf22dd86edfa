//! Garbage collection in the background.
//!
//! There are two loops. One checks the garbage tables and the degraded blobs; one gateway does this for the whole
//! cluster. The other runs on every storage node and sweeps the disks of that node.
//!
//! # Cancel safety
//! Shutdown may cancel either loop at any point. That is safe, because every step may be repeated.

use std::time::Duration;

use cairn_metadata::WriterSession;
use cairn_runtime::select::{Either, select};
use cairn_types::NodeId;

use crate::collected::CollectionReport;
use crate::collector::Collector;
use crate::degraded;
use crate::error::CollectError;
use crate::garbage::{self, GarbageSnapshot};
use crate::limits::{DEGRADED_PAGES_PER_TURN, GARBAGE_TURN_MAX, SHARD_CALL_MAX, SWEEP_TURN_MAX};
use crate::pace::Pace;
use crate::round::Round;
use crate::sweep::OwnDisks;

impl Collector {
    /// Collects garbage until shutdown. Of all sessions that were opened with the same `purpose`, only the oldest does
    /// the work. Every process that opens such a session should call this function, so that it can take over.
    pub async fn run(self, session: WriterSession) {
        let mut snapshot = None;
        while self.pause(self.0.settings.interval).await {
            if !self.is_chosen(&session).await {
                snapshot = None;
                continue;
            }
            match select(self.0.context.tasks.shutdown_requested(), self.garbage_turn(&mut snapshot)).await {
                Either::Left(()) => return,
                Either::Right(collected) => report("garbage", &collected),
            }
        }
    }

    /// Sweeps the disks of `node` until shutdown. Every storage node should call this.
    pub async fn sweep_own_disks(self, node: NodeId) {
        let mut disks = OwnDisks::new(node);
        while self.pause(self.0.settings.interval).await {
            match select(self.0.context.tasks.shutdown_requested(), self.sweep_turn(&mut disks)).await {
                Either::Left(()) => return,
                Either::Right(collected) => report("sweep", &collected),
            }
        }
    }

    /// Runs one pass of the garbage loop. It deletes only the garbage in the snapshot `earlier`, which a previous pass
    /// took, and only once that snapshot is older than `reader_grace`. So sessions have had time to report the open
    /// reads that may still need this garbage. The pass then leaves a new snapshot in `earlier`.
    async fn garbage_turn(&self, earlier: &mut Option<GarbageSnapshot>) -> CollectionReport {
        let round = match self.begin(GARBAGE_TURN_MAX).await {
            Ok(round) => round,
            Err(collected) => return collected,
        };
        let mut collected = CollectionReport::default();
        // Unrolling deletes no fragment, so it goes on during an unfinished restore.
        let snapshot = garbage::unroll(&round, &mut collected).await;
        if round.check_may_delete().await == Err(CollectError::UnfinishedRestore) {
            collected.add(degraded::clear(&round, Some(DEGRADED_PAGES_PER_TURN)).await);
            return collected;
        }
        let grace = self.0.settings.reader_grace;
        match earlier.take() {
            Some(previous) if self.0.context.clock.now() >= previous.since + grace => {
                if self.0.has_garbage() {
                    collected.add(garbage::collect(&round, &previous).await);
                }
                *earlier = Some(snapshot);
            }
            waiting => *earlier = Some(waiting.unwrap_or(snapshot)),
        }
        collected.add(degraded::clear(&round, Some(DEGRADED_PAGES_PER_TURN)).await);
        collected
    }

    async fn sweep_turn(&self, disks: &mut OwnDisks) -> CollectionReport {
        match self.begin(SWEEP_TURN_MAX).await {
            Ok(round) if round.check_may_delete().await == Err(CollectError::UnfinishedRestore) => {
                CollectionReport::default()
            }
            Ok(round) => disks.sweep(&round).await,
            Err(collected) => collected,
        }
    }

    async fn begin(&self, longest: Duration) -> Result<Round, CollectionReport> {
        let pace = Pace::PerSecond(self.0.settings.fragments_per_second);
        let deadline = self.0.context.clock.now() + longest;
        Round::begin(std::sync::Arc::clone(&self.0), pace, deadline).await.map_err(CollectionReport::failed)
    }

    /// Waits between half and one and a half times `mean`, so that processes do not act in lockstep. Returns `false` at
    /// shutdown.
    async fn pause(&self, mean: Duration) -> bool {
        let context = &self.0.context;
        let micros = u64::try_from(mean.as_micros()).unwrap_or(u64::MAX).max(1);
        let pause = Duration::from_micros(micros / 2 + context.entropy.below(micros));
        matches!(select(context.tasks.shutdown_requested(), context.clock.sleep(pause)).await, Either::Right(()))
    }

    async fn is_chosen(&self, session: &WriterSession) -> bool {
        let deadline = self.0.context.clock.now() + SHARD_CALL_MAX;
        session.is_oldest(deadline).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "could not find out whether this process has to collect garbage");
            false
        })
    }
}

fn report(what: &'static str, collected: &CollectionReport) {
    count(collected);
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
    if let Some(error) = collected.failed.first() {
        let error: &dyn std::error::Error = error;
        tracing::warn!(
            what,
            error,
            failures = collected.failures,
            "garbage collection is incomplete and will be tried again"
        );
    }
}

/// Adds the result of a round to the metrics.
pub(crate) fn count(collected: &CollectionReport) {
    let fragments = |how: &'static str| metrics::counter!("cairn_collect_fragments_total", "how" => how);
    metrics::counter!("cairn_collect_runs_total").increment(collected.runs);
    metrics::counter!("cairn_collect_run_bytes_total").increment(collected.run_bytes);
    fragments("garbage").increment(collected.fragments_deleted);
    fragments("orphan").increment(collected.orphans_deleted);
    metrics::counter!("cairn_collect_orphan_bytes_total").increment(collected.orphan_bytes);
    metrics::counter!("cairn_collect_swept_total").increment(collected.fragments_swept);
    metrics::counter!("cairn_collect_cleared_total").increment(collected.cleared);
    metrics::counter!("cairn_collect_failures_total").increment(collected.failures);
}
