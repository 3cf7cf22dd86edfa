//! Fills the places of a storage node's disks, and reports to the root shard's leader.
//!
//! A place is one position in a placement group, for example fragment 3 of group 17. The leader tells each node which
//! of the node's places lack fragments, the most endangered first. The node that owns the disk does the work. It
//! compares the disk's list of fragments with the lists of the group's other disks. Then it copies or computes the
//! missing fragments, and tells its own disk to read them back.
//!
//! # Crash
//! The filler stores no state of its own. After a restart the leader sends the list of places again. Fragments that
//! were written stay.

mod backlog;
mod group_lists;
mod peers;
mod place;
mod restore;
mod stuck;
mod work;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use cairn_metadata::limits::REPORT_INTERVAL;
use cairn_metadata::{DiskReport, MetadataClient, MetadataError, PlaceName, ReportCall};
use cairn_placement::{ClusterMap, PlacementGroup};
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use cairn_storage::{DiskStatus, FragmentService, FragmentServices};
use cairn_types::{NodeId, ShardId};
use parking_lot::Mutex;

pub use self::backlog::Backlog;
use self::peers::Peers;
use self::place::Place;
use self::work::{Filled, Work};
use crate::limits::{FILL_PAUSE, FILLS_AT_ONCE, REPORT_WAIT_MAX, SHARD_CALL_MAX};

/// Sends a storage node's reports to the root shard's leader, and fills the places that are named in the leader's
/// replies.
pub struct Filler {
    context: Context,
    client: MetadataClient,
    node: NodeId,
    /// The disks of the node.
    local: Arc<dyn FragmentService>,
    peers: Peers,
    work: Work,
    /// The cluster map, cached from the last lookup.
    map: Mutex<Arc<ClusterMap>>,
}

impl Filler {
    /// Creates the filler of `node`, whose disks are `local`. `services` reaches the disks of all nodes.
    pub fn new(
        context: Context,
        client: MetadataClient,
        services: Arc<dyn FragmentServices>,
        node: NodeId,
        local: Arc<dyn FragmentService>,
    ) -> Self {
        let peers = Peers { clock: context.clock.clone(), services };
        Self { context, client, node, local, peers, work: Work::default(), map: Mutex::default() }
    }

    /// Starts the tasks that send reports and fill places. They run until shutdown.
    pub fn start(self) -> Arc<Self> {
        let filler = Arc::new(self);
        let tasks = filler.context.tasks.clone();
        let reporting = Arc::clone(&filler);
        tasks.spawn("storage reports", OnExit::Report, async move {
            select(reporting.context.tasks.shutdown_requested(), reporting.report_always()).await;
        });
        for _ in 0..FILLS_AT_ONCE {
            let filler = Arc::clone(&filler);
            tasks.spawn("fill places", OnExit::Report, async move {
                select(filler.context.tasks.shutdown_requested(), filler.fill_always()).await;
            });
        }
        filler
    }

    async fn report_always(&self) {
        loop {
            self.report().await;
            self.context.clock.sleep_about(REPORT_INTERVAL).await;
        }
    }

    /// Sends one report, and updates the list of places to fill from the reply.
    async fn report(&self) {
        let deadline = self.context.clock.now() + REPORT_WAIT_MAX;
        let Ok(disks) = self.local.status(deadline).await else { return };
        let disks = disks.iter().map(disk_report).collect();
        let mut report = ReportCall { node: self.node, disks, ..ReportCall::default() };
        self.work.write_to(&mut report);
        match self.client.report(report, deadline).await {
            Ok(answer) if answer.is_planned => self.work.set_places(answer.places),
            // The leader is new and has no plan yet. Keep working on the current list.
            Ok(_) => {}
            Err(error) => tracing::debug!(%error, "could not send the disk report to the leader of the root shard"),
        }
    }

    /// Fills one place after the other.
    async fn fill_always(&self) {
        loop {
            let Some(name) = self.work.take(self.context.clock.now()) else {
                self.context.clock.sleep_about(FILL_PAUSE).await;
                continue;
            };
            let filled = self.fill(name).await.unwrap_or_else(|error| {
                tracing::debug!(
                    group = %name.group, index = name.index, %error,
                    "could not yet copy or rebuild a placement group's fragments onto this node"
                );
                Filled::NotYet
            });
            self.work.end(name, filled, self.context.clock.now());
        }
    }

    async fn fill(&self, name: PlaceName) -> Result<Filled, MetadataError> {
        let Some(map) = self.map_with(name).await? else { return Ok(Filled::NotYet) };
        let group = map.group(name.group).expect("the map has the place");
        let index = group.geometry.index(name.index).expect("the map has the place");
        let (peers, client, work) = (&self.peers, &self.client, &self.work);
        let filled =
            Place { peers, client, work, map: &map, group, index, name, refuses_writes: AtomicBool::default() }
                .fill()
                .await?;
        if matches!(filled, Filled::NotYet | Filled::OnlyLostBlobsLeft) {
            // The disks may know a newer epoch of the group. Drop the cached map, so that the next attempt fetches a
            // new one.
            *self.map.lock() = Arc::default();
        }
        Ok(filled)
    }

    /// Returns a map that contains the place `name`, or `None` if the place has been reassigned in the meantime.
    async fn map_with(&self, name: PlaceName) -> Result<Option<Arc<ClusterMap>>, MetadataError> {
        let known = Arc::clone(&self.map.lock());
        if has_place(&known, name) {
            return Ok(Some(known));
        }
        let found = self.client.cluster_map(self.context.clock.now() + SHARD_CALL_MAX).await?;
        let (_, map) = found.ok_or(MetadataError::Unavailable { shard: ShardId::ROOT })?;
        self.peers.services.follow(&map);
        let map = Arc::new(map);
        *self.map.lock() = Arc::clone(&map);
        Ok(has_place(&map, name).then_some(map))
    }
}

fn disk_report(status: &DiskStatus) -> DiskReport {
    DiskReport {
        disk: status.disk,
        is_readable: !status.has_failed(),
        is_hanging: status.is_hanging,
        takes_writes: status.takes_writes(),
        is_fenced: !status.writable,
        capacity_bytes: status.capacity_bytes,
        // Count the space of deleted fragments as free, because compaction frees it as soon as the disk needs it.
        free_bytes: status.free_bytes + status.used_bytes.saturating_sub(status.live_bytes),
        used_bytes: status.live_bytes,
        fragments: status.fragments,
        ..DiskReport::default()
    }
}

fn has_place(map: &ClusterMap, name: PlaceName) -> bool {
    map.group(name.group).and_then(|group| name_of(group, name.index)) == Some(name)
}

/// Returns the identifier of a place, or `None` if the group has no such place. The identifier's field `since` is the
/// epoch in which the disk got the place. For a place that is not being filled, `since` is the group's current epoch.
pub(crate) fn name_of(group: &PlacementGroup, index: u8) -> Option<PlaceName> {
    let since = group.filling_of(group.geometry.index(index)?).map_or(group.epoch, |filling| filling.since);
    Some(PlaceName { group: group.id, index, since })
}
