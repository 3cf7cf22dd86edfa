//! Fills the places of a storage node's disks, and reports to the root shard's leader.
//!
//! A place is one position in a placement group, for example fragment 3 of group 17. The leader tells each node which
//! of the node's places lack fragments, the most endangered first. The node that owns the disk does the work. It
//! compares the disk's list of fragments with the lists of the group's other disks. Then it copies or computes the
//! missing fragments, and tells its own disk to read them back.
//!
//! The node also audits its disks, to find losses that nobody has reported.
//!
//! # Crash
//! The filler stores no state of its own. After a restart the leader sends the list of places again. Fragments that
//! were written stay.

mod audit;
mod backlog;
mod group_lists;
mod ledger;
mod peers;
mod place;
mod restore;
mod stripes;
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
use cairn_types::NodeId;
use parking_lot::Mutex;

use self::audit::Audits;
pub use self::backlog::Backlog;
pub(crate) use self::group_lists::Copy;
pub(crate) use self::peers::Peers;
use self::place::Place;
use self::restore::RestoreMemory;
pub(crate) use self::stripes::StripeReader;
use self::work::{Filled, Work};
use crate::limits::{FILL_PAUSE, FILLS_AT_ONCE, REPORT_WAIT_MAX, SHARD_CALL_MAX};
use crate::map::current_map;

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
    audits: Audits,
    /// Memory for the fragments that are being rebuilt.
    memory: RestoreMemory,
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
        let (audits, memory) = (Audits::new(), RestoreMemory::new());
        Self { context, client, node, local, peers, work: Work::default(), audits, memory, map: Mutex::default() }
    }

    /// Starts the tasks that send reports, audit disks and fill places. They run until shutdown.
    pub fn start(self) -> Arc<Self> {
        let filler = self.start_without_filling();
        let tasks = filler.context.tasks.clone();
        for _ in 0..FILLS_AT_ONCE {
            let filler = Arc::clone(&filler);
            tasks.spawn("fill places", OnExit::Report, async move {
                select(filler.context.tasks.shutdown_requested(), filler.fill_always()).await;
            });
        }
        filler
    }

    /// Starts only the tasks that send reports and audit disks.
    pub fn start_without_filling(self) -> Arc<Self> {
        let filler = Arc::new(self);
        let tasks = filler.context.tasks.clone();
        let reporting = Arc::clone(&filler);
        tasks.spawn("storage reports", OnExit::Report, async move {
            select(reporting.context.tasks.shutdown_requested(), reporting.report_always()).await;
        });
        let auditing = Arc::clone(&filler);
        tasks.spawn("audit disks", OnExit::Report, async move {
            select(auditing.context.tasks.shutdown_requested(), Box::pin(auditing.audit_always())).await;
        });
        filler
    }

    async fn report_always(&self) {
        let (mut passed, mut answered) = (self.audits.passed.subscribe(), 0);
        loop {
            answered += u64::from(self.report(answered).await);
            select(self.context.clock.sleep_about(REPORT_INTERVAL), passed.changed()).await;
        }
    }

    /// Sends one report, and updates the list of places to fill from the reply. Returns whether a reply came.
    async fn report(&self, answered: u64) -> bool {
        let deadline = self.context.clock.now() + REPORT_WAIT_MAX;
        let Ok(disks) = self.local.status(deadline).await else { return false };
        self.audits.note_disks(&disks);
        let report_of = |status| DiskReport {
            is_unchecked: self.audits.is_unchecked(status),
            awaits_audit: self.awaits_audit(status),
            ..disk_report(status)
        };
        let disks = disks.iter().map(report_of).collect();
        let mut report = ReportCall { node: self.node, disks, answered, ..ReportCall::default() };
        self.work.write_to(&mut report);
        let answer = match self.client.report(report, deadline).await {
            Ok(answer) => answer,
            Err(error) => {
                tracing::debug!(%error, "could not send the disk report to the leader of the root shard");
                return false;
            }
        };
        if answer.went_back {
            tracing::warn!("this machine seems to have been reset to a snapshot: its disks are checked again");
            self.audits.forget();
        }
        // A new leader has no plan yet. Keep working on the current list then.
        if answer.is_planned {
            self.work.set_places(answer.places);
        }
        true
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
        let Self { peers, client, work, memory, .. } = self;
        let refuses_writes = AtomicBool::default();
        let filled =
            Place { peers, client, work, memory, map: &map, group, index, name, refuses_writes }.fill().await?;
        if filled == Filled::Whole && self.fetch_map().await?.group(name.group) != Some(group) {
            // Other places may have moved, and their old disks answer with empty lists once they are swept.
            return Ok(Filled::Interrupted);
        }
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
        let map = self.fetch_map().await?;
        Ok(has_place(&map, name).then_some(map))
    }

    /// Returns the current map, and caches it.
    async fn fetch_map(&self) -> Result<Arc<ClusterMap>, MetadataError> {
        let map = Arc::new(self.current_map().await?);
        *self.map.lock() = Arc::clone(&map);
        Ok(map)
    }

    /// Returns the current map, which is empty until the cluster has disks.
    async fn current_map(&self) -> Result<ClusterMap, MetadataError> {
        let (_, map) = current_map(&self.client, self.context.clock.now() + SHARD_CALL_MAX).await?;
        self.peers.services.follow(&map);
        Ok(map)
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
        opening: status.opening,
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
