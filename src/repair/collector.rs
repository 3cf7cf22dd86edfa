//! The entry point of garbage collection. It runs either once on request (one "round"), or as two loops in the
//! background.
//!
//! One loop deletes the data on the garbage tables, and checks whether the missing fragments of degraded blobs have
//! arrived late. One gateway runs this loop for the whole cluster. The other loop runs on every storage node and sweeps
//! the node's disks: it searches them for fragments that nothing references.
//!
//! # Cancel safety
//! Shutdown may cancel either loop at any point. That is safe, because every step may be repeated.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cairn_metadata::{MetadataClient, WriterSession};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Instant, boxed};
use cairn_storage::FragmentServices;
use cairn_types::{NodeId, ShardId};
use parking_lot::Mutex;

use crate::error::CollectError;
use crate::garbage::{self, GarbageSnapshot, Progress};
use crate::limits::{
    DEGRADED_PAGES_PER_TURN, FRAGMENTS_PER_SECOND_DEFAULT, GARBAGE_INTERVAL_DEFAULT, GARBAGE_TURN_MAX,
    READER_GRACE_DEFAULT, SHARD_CALL_MAX, SWEEP_INTERVAL_DEFAULT, SWEEP_TURN_MAX,
};
use crate::report::CollectionReport;
use crate::round::{Pace, Round};
use crate::sweep::OwnDisks;
use crate::{degraded, sweep};

/// Settings of garbage collection that an operator may change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CollectorSettings {
    /// Average pause between two checks of the garbage tables. Also the pause between two checks whether a sweep is
    /// due.
    pub interval: Duration,
    /// Pause between two complete sweeps of a disk.
    pub sweep_interval: Duration,
    /// Speed limit of the background task: how many fragments it checks or deletes per second on each disk.
    /// [`Collector::collect_once`] has no such limit.
    pub fragments_per_second: NonZeroU32,
    /// Minimum time for which new garbage is kept, because a read in progress might still need it. During this time the
    /// sessions report their open reads. A session sends its report with each renewal, so the time should be at least
    /// two renewal intervals. With a shorter time, a read can fail midway, but it never returns wrong bytes.
    pub reader_grace: Duration,
}

impl Default for CollectorSettings {
    fn default() -> Self {
        Self {
            interval: GARBAGE_INTERVAL_DEFAULT,
            sweep_interval: SWEEP_INTERVAL_DEFAULT,
            fragments_per_second: NonZeroU32::new(FRAGMENTS_PER_SECOND_DEFAULT).expect("the default is not 0"),
            reader_grace: READER_GRACE_DEFAULT,
        }
    }
}

/// Deletes fragments that nothing references. Clones share their state.
///
/// # Concurrency
/// Any number of collectors may run at once, in one process or in many: every step may be repeated.
#[derive(Clone)]
pub struct Collector(pub(crate) Arc<Core>);

/// The state of a `Collector` that lasts from one round of garbage collection to the next.
pub(crate) struct Core {
    pub(crate) context: Context,
    pub(crate) client: MetadataClient,
    pub(crate) services: Arc<dyn FragmentServices>,
    pub(crate) settings: CollectorSettings,
    progress: Mutex<BTreeMap<ShardId, Progress>>,
}

impl Core {
    /// Runs a function on this collector's in-memory progress for `shard`.
    pub(crate) fn progress<T>(&self, shard: ShardId, of: impl FnOnce(&mut Progress) -> T) -> T {
        of(self.progress.lock().entry(shard).or_default())
    }

    /// Returns whether any shard might have garbage runs.
    pub(crate) fn has_garbage(&self) -> bool {
        self.progress.lock().values().any(|progress| progress.has_garbage)
    }
}

impl Collector {
    /// Creates a collector. It calls shards through `client` and disks through `services`. Whenever it fetches the
    /// cluster map, it passes the map on to `services`. The collector does nothing until you call [`Collector::run`],
    /// [`Collector::sweep_own_disks`] or [`Collector::collect_once`].
    pub fn new(
        context: Context,
        client: MetadataClient,
        services: Arc<dyn FragmentServices>,
        settings: CollectorSettings,
    ) -> Self {
        Self(Arc::new(Core { context, client, services, settings, progress: Mutex::default() }))
    }

    /// Runs one complete round of garbage collection without a speed limit:
    ///
    /// 1. splits the garbage rows of uploads and buckets into one row per run;
    /// 2. sweeps every disk that is up for unreferenced fragments;
    /// 3. corrects the rows of blobs whose missing fragments have arrived late;
    /// 4. deletes all garbage that existed when the round began.
    ///
    /// If there is garbage, the call takes at least as long as the setting `reader_grace`.
    ///
    /// # Cancel safety
    /// Dropping the future ends the round. The next round does the rest.
    #[boxed]
    pub async fn collect_once(&self, deadline: Instant) -> CollectionReport {
        let collected = match Round::begin(Arc::clone(&self.0), Pace::Unlimited, deadline).await {
            Ok(round) => whole_round(&round).await,
            Err(error) => CollectionReport::failed(error),
        };
        count(&collected);
        collected
    }

    /// Collects garbage until shutdown. Of all sessions that were opened with the same `purpose`, only the oldest does
    /// the work. Every process that opens such a session should call this function, so that it can take over when its
    /// session becomes the oldest.
    #[boxed]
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
    #[boxed]
    pub async fn sweep_own_disks(self, node: NodeId) {
        let mut disks = OwnDisks::new(node);
        while self.pause(self.0.settings.interval).await {
            match select(self.0.context.tasks.shutdown_requested(), self.sweep_turn(&mut disks)).await {
                Either::Left(()) => return,
                Either::Right(collected) => report("sweep", &collected),
            }
        }
    }

    /// Runs one pass of the garbage loop. The snapshot `earlier` says which garbage existed at a previous pass. Once
    /// the snapshot is older than `reader_grace`, the pass deletes that garbage and stores a new snapshot in `earlier`.
    /// The delay gives sessions time to report open reads that might still need the garbage.
    async fn garbage_turn(&self, earlier: &mut Option<GarbageSnapshot>) -> CollectionReport {
        let round = match self.begin(GARBAGE_TURN_MAX).await {
            Ok(round) => round,
            Err(collected) => return collected,
        };
        let mut collected = CollectionReport::default();
        // `unroll` splits the garbage rows of uploads and buckets into one row per run. It deletes no fragment, so it
        // is safe even while a restore from a backup is unfinished.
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
        Round::begin(Arc::clone(&self.0), pace, deadline).await.map_err(CollectionReport::failed)
    }

    /// Waits between half and one and a half times `mean`, so that processes do not act in lockstep. Returns `false` at
    /// shutdown.
    async fn pause(&self, mean: Duration) -> bool {
        let context = &self.0.context;
        let micros = u64::try_from(mean.as_micros()).unwrap_or(u64::MAX).max(1);
        let pause = Duration::from_micros(micros / 2 + context.entropy.below(micros));
        matches!(select(context.tasks.shutdown_requested(), context.clock.sleep(pause)).await, Either::Right(()))
    }

    /// Returns whether this process has to collect the garbage, because its session is the oldest of all sessions with
    /// the same purpose.
    async fn is_chosen(&self, session: &WriterSession) -> bool {
        let deadline = self.0.context.clock.now() + SHARD_CALL_MAX;
        session.is_oldest(deadline).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "could not find out whether this process has to collect garbage");
            false
        })
    }
}

async fn whole_round(round: &Round) -> CollectionReport {
    if let Err(error) = round.check_may_delete().await {
        return CollectionReport::failed(error);
    }
    let mut collected = CollectionReport::default();
    let snapshot = garbage::unroll(round, &mut collected).await;
    collected.add(sweep::sweep(round).await);
    collected.add(degraded::clear(round, None).await);
    if round.core.has_garbage() {
        round.sleep_until(snapshot.since + round.core.settings.reader_grace).await;
        collected.add(garbage::collect(round, &snapshot).await);
    }
    collected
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
fn count(collected: &CollectionReport) {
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
