//! This process's copy of the cluster map, which says which disks form each placement group.
//!
//! # Concurrency
//! Readers get the current `PlacementTable` under a shared lock. A newer map replaces the whole table. Only one lookup
//! of the map runs at a time. If callers ask for a newer map while a lookup is running, they wait until that lookup
//! ends. They then share the next lookup.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cairn_metadata::{MetadataClient, MetadataError};
use cairn_placement::limits::MAP_AGE_MAX;
use cairn_placement::{ClusterMap, PlacementGroup, PlacementTable};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Instant};
use cairn_storage::FragmentServices;
use cairn_types::record::Record;
use cairn_types::s3::StorageClass;
use cairn_types::{Epoch, GroupId, ShardId};
use parking_lot::RwLock;

use crate::limits::{CATALOG_CALL_MAX, MAP_CALL_MAX, MAP_REFRESH};

pub(crate) struct PlacementView {
    client: MetadataClient,
    services: Arc<dyn FragmentServices>,
    known: RwLock<Option<(Epoch, Arc<PlacementTable>)>>,
    /// When the last successful lookup began. `known` has every change of the map from before that time.
    looked_up: RwLock<Option<Instant>>,
    /// Number of lookups that have begun. It is read without the lock, and uses `SeqCst`: with an old value, a caller
    /// would accept a lookup that began before its call.
    begun: AtomicU64,
    /// The last lookup that has ended. Locked while the next one runs.
    last: tokio::sync::Mutex<Lookup>,
}

struct Lookup {
    number: u64,
    result: Result<(), MetadataError>,
}

impl PlacementView {
    pub(crate) fn new(client: MetadataClient, services: Arc<dyn FragmentServices>) -> Self {
        let last = tokio::sync::Mutex::new(Lookup { number: 0, result: Ok(()) });
        Self {
            client,
            services,
            known: RwLock::default(),
            looked_up: RwLock::default(),
            begun: AtomicU64::new(0),
            last,
        }
    }

    /// Returns the current table. Looks it up if this process has none yet.
    pub(crate) async fn table(&self, context: &Context) -> Result<Arc<PlacementTable>, MetadataError> {
        match self.known() {
            Some(table) => Ok(table),
            None => self.refresh(context).await,
        }
    }

    /// Returns a table that has every change of the map from more than [`MAP_AGE_MAX`] ago. Waits for a root shard that
    /// is slow, as long as any call to a shard would.
    pub(crate) async fn recent(&self, context: &Context) -> Result<Arc<PlacementTable>, MetadataError> {
        let now = context.clock.now();
        let is_recent = || self.looked_up.read().is_some_and(|began| now < began + MAP_AGE_MAX);
        if is_recent() {
            return self.table(context).await;
        }
        loop {
            let began = context.clock.now();
            let result = self.refresh_unless(context, |_| is_recent()).await;
            let ended = context.clock.now();
            if result.is_ok() || ended < began + MAP_REFRESH || ended >= now + CATALOG_CALL_MAX {
                return result;
            }
        }
    }

    /// Returns a table for placing a blob of `class`. Any class but `STANDARD` may have been mapped since the last
    /// lookup, so it needs a [recent](Self::recent) table.
    pub(crate) async fn for_class(
        &self,
        context: &Context,
        class: StorageClass,
    ) -> Result<Arc<PlacementTable>, MetadataError> {
        if class == StorageClass::Standard { self.table(context).await } else { self.recent(context).await }
    }

    /// Returns a group. If the known map does not have the group, looks up the map again.
    pub(crate) async fn group(
        &self,
        context: &Context,
        group: GroupId,
    ) -> Result<Option<PlacementGroup>, MetadataError> {
        let table = self.table(context).await?;
        if let Some(group) = table.map().group(group) {
            return Ok(Some(group.clone()));
        }
        Ok(self.refresh(context).await?.map().group(group).cloned())
    }

    /// Looks up the map now.
    pub(crate) async fn refresh(&self, context: &Context) -> Result<Arc<PlacementTable>, MetadataError> {
        self.refresh_unless(context, |_| false).await
    }

    /// Returns whether `group` has a newer epoch than `epoch`. Looks up the map unless a newer epoch is known already,
    /// and returns `false` if the lookup fails. Call this when a disk has refused a write because `epoch` was outdated,
    /// or when a read has found too few fragments. Calls that arrive together share a lookup.
    pub(crate) async fn renew(&self, context: &Context, group: GroupId, epoch: Epoch) -> bool {
        let is_newer = |table: &PlacementTable| table.map().group(group).is_none_or(|group| group.epoch > epoch);
        match self.refresh_unless(context, is_newer).await {
            Ok(table) => is_newer(&table),
            Err(error) => {
                tracing::debug!(%error, %group, "could not look up the new epoch of a placement group");
                false
            }
        }
    }

    /// Looks up the map every [`MAP_REFRESH`] until shutdown.
    pub(crate) async fn follow(&self, context: &Context) {
        let turn = || async {
            if let Err(error) = self.refresh(context).await {
                tracing::debug!(%error, "could not look up the cluster map");
            }
            context.clock.sleep_about(MAP_REFRESH).await;
        };
        // Shutdown also ends a lookup that is under way: this process's own metadata node might have stopped already,
        // and the lookup would then wait for a long time.
        while let Either::Right(()) = select(context.tasks.shutdown_requested(), turn()).await {}
    }

    /// Returns the number of lookups that have begun.
    #[cfg(test)]
    pub(crate) fn lookups(&self) -> u64 {
        self.begun.load(Ordering::Relaxed)
    }

    pub(crate) fn known(&self) -> Option<Arc<PlacementTable>> {
        self.known.read().as_ref().map(|(_, table)| Arc::clone(table))
    }

    /// Waits for any running lookup, then returns the cached table if it satisfies `enough`. Otherwise returns the
    /// table from a lookup that started after this call.
    async fn refresh_unless(
        &self,
        context: &Context,
        enough: impl Fn(&PlacementTable) -> bool,
    ) -> Result<Arc<PlacementTable>, MetadataError> {
        let begun = self.begun.load(Ordering::SeqCst);
        let mut last = self.last.lock().await;
        if let Some(known) = self.known().filter(|known| enough(known)) {
            return Ok(known);
        }
        // If a lookup began and ended while this call waited for the lock, its result is fresh enough. Otherwise start
        // one.
        if last.number <= begun {
            let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
            let began = context.clock.now();
            let result = self.look_up(context).await;
            if result.is_ok() {
                *self.looked_up.write() = Some(began);
            }
            *last = Lookup { number, result };
        }
        last.result.clone()?;
        self.known().ok_or(MetadataError::Unavailable { shard: ShardId::ROOT })
    }

    /// Looks up the map and keeps it if it is newer than ours. If the map is unchanged, the table is not built again.
    async fn look_up(&self, context: &Context) -> Result<(), MetadataError> {
        let found = self.client.maps(context.clock.now() + MAP_CALL_MAX).await?;
        let row = found.groups.ok_or(MetadataError::Unavailable { shard: ShardId::ROOT })?;
        if self.known.read().as_ref().is_some_and(|(known, _)| *known >= row.epoch) {
            return Ok(());
        }
        let map = ClusterMap::decode(row.document).map_err(|_| MetadataError::Corrupt { shard: ShardId::ROOT })?;
        let table = Arc::new(PlacementTable::new(Arc::new(map)));
        self.services.follow(table.map());
        *self.known.write() = Some((row.epoch, table));
        Ok(())
    }
}
