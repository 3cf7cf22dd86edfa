//! Decides when a storage node sweeps its own disks, and which groups it sweeps. A sweep deletes the fragments that are
//! no longer needed.
//!
//! Each disk gets a complete sweep soon after the start, and then once in each sweep interval. In between, one of the
//! disk's places can move to another disk. When that move has finished, the old disk gets an extra sweep of only that
//! group. This extra sweep frees the space of the old copies long before the next complete sweep.
//!
//! A cluster's only disk should be able to sleep. Once a sweep has left only referenced fragments there, the next one
//! waits for a change of the disk, or for a day.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_runtime::Instant;
use cairn_storage::FragmentService;
use cairn_types::{DiskId, FragmentIndex, GroupId, NodeId};
use futures::future::join_all;

use super::Sweep;
use crate::disks::Disks;
use crate::error::{CollectError, DiskStep};
use crate::limits::UNCHANGED_SWEEP_INTERVAL;
use crate::report::CollectionReport;
use crate::round::Round;

pub(crate) struct OwnDisks {
    node: NodeId,
    disks: BTreeMap<DiskId, Schedule>,
}

struct Schedule {
    /// Time of the next complete sweep.
    due: Instant,
    /// The first failure of the last complete sweep.
    failure: Option<CollectError>,
    /// The disk's places at the previous call of `sweep`.
    places: BTreeSet<(GroupId, FragmentIndex)>,
    /// The disk's content before the last complete sweep, and the time of that sweep, if it left nothing to do.
    settled: Option<(Content, Instant)>,
}

/// Changes whenever a disk gains or loses a fragment, or is opened again.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Content {
    opening: u64,
    fragments: u64,
    used_bytes: u64,
}

impl OwnDisks {
    pub(crate) fn new(node: NodeId) -> Self {
        Self { node, disks: BTreeMap::new() }
    }

    /// Makes a complete sweep of every disk due.
    pub(crate) fn reset(&mut self) {
        self.disks.clear();
    }

    /// Returns a failure of the last complete sweep of any disk.
    pub(crate) fn failure(&self) -> Option<&CollectError> {
        self.disks.values().find_map(|schedule| schedule.failure.as_ref())
    }

    /// Runs the sweeps that are due, on all disks at once, so that a slow disk cannot use up all the time until
    /// `round.deadline`.
    pub(crate) async fn sweep(&mut self, round: &Round) -> CollectionReport {
        let mut own = round.places.disks_to_sweep();
        own.retain(|disk| round.places.is_on_node(*disk, self.node));
        self.disks.retain(|disk, _| own.contains(disk));
        let due = round.core.context.clock.now();
        for disk in own {
            self.disks.entry(disk).or_insert(Schedule { due, failure: None, places: BTreeSet::new(), settled: None });
        }
        let mut collected = CollectionReport::default();
        let sweeps: Vec<_> = self.disks.iter_mut().map(|(disk, schedule)| schedule.sweep(round, *disk)).collect();
        join_all(sweeps).await.into_iter().for_each(|swept| collected.add(swept));
        collected
    }
}

impl Schedule {
    async fn sweep(&mut self, round: &Round, disk: DiskId) -> CollectionReport {
        let (clock, disks) = (&round.core.context.clock, round.disks());
        let before = std::mem::replace(&mut self.places, round.places.places_on(disk));
        let mut collected = CollectionReport::default();
        if clock.now() >= self.due {
            collected = self.sweep_unless_settled(round, &disks, disk).await;
            self.failure = collected.failed.first().cloned();
            self.due = clock.now() + round.core.settings.sweep_interval;
        } else {
            for (group, _) in before.difference(&self.places) {
                collected.add(Sweep::new(round, &disks, disk).run(Some(*group)).await);
            }
        }
        // If the disk was down and listed nothing, keep its sweep due, so that it is swept as soon as it returns.
        //
        // A disk that has stopped taking writes after a failure also counts as down, but it still lists its fragments.
        // Such a disk waits for the normal interval. It cannot delete anything, so another sweep would only load the
        // shards.
        if disks.down().contains(&disk) && collected.fragments_swept == 0 {
            self.due = clock.now();
        }
        collected
    }

    async fn sweep_unless_settled(&mut self, round: &Round, disks: &Disks<'_>, disk: DiskId) -> CollectionReport {
        let now = round.core.context.clock.now();
        let content = if round.places.disks_to_sweep() == [disk] { content_of(disks, disk).await } else { None };
        if self.settled.is_some_and(|(known, swept)| Some(known) == content && now < swept + UNCHANGED_SWEEP_INTERVAL) {
            return CollectionReport::default();
        }
        let swept = Sweep::new(round, disks, disk).run_and_judge(None).await;
        self.settled = content.filter(|_| swept.is_final).map(|content| (content, now));
        swept.collected
    }
}

/// Asks the storage node, which answers from memory.
async fn content_of(disks: &Disks<'_>, disk: DiskId) -> Option<Content> {
    let call = |service: Arc<dyn FragmentService>, until| async move { service.status(until).await };
    let all = disks.call(disk, DiskStep::List, call).await.ok()?;
    let status = all.iter().find(|status| status.disk == disk)?;
    Some(Content { opening: status.opening, fragments: status.fragments, used_bytes: status.used_bytes })
}
