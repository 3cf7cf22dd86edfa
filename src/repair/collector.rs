//! The entry point of garbage collection.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_metadata::MetadataClient;
use cairn_runtime::{Context, Instant};
use cairn_storage::FragmentServices;
use cairn_types::ShardId;
use parking_lot::Mutex;

use crate::collected::CollectionReport;
use crate::degraded;
use crate::garbage::{self, Progress};
use crate::pace::Pace;
use crate::round::Round;
use crate::settings::CollectorSettings;
use crate::sweep;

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

impl Collector {
    /// Creates a collector. It calls shards through `client` and disks through `services`. Whenever it fetches the
    /// placement map, it passes the map on to `services`. The collector does nothing until you call [`Collector::run`],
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
    pub async fn collect_once(&self, deadline: Instant) -> CollectionReport {
        let collected = match Round::begin(Arc::clone(&self.0), Pace::Unlimited, deadline).await {
            Ok(round) => whole_round(&round).await,
            Err(error) => CollectionReport::failed(error),
        };
        crate::run::count(&collected);
        collected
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

impl Core {
    /// Runs a function on this collector's in-memory progress for `shard`.
    pub(crate) fn progress<T>(&self, shard: ShardId, of: impl FnOnce(&mut Progress) -> T) -> T {
        of(self.progress.lock().entry(shard).or_default())
    }

    /// Returns whether any shard may have garbage runs.
    pub(crate) fn has_garbage(&self) -> bool {
        self.progress.lock().values().any(|progress| progress.has_garbage)
    }
}
