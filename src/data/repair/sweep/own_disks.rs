//! Decides when a storage node sweeps its own disks, and which groups it sweeps. A sweep deletes the fragments that are
//! no longer needed.
//!
//! Each disk gets a complete sweep soon after the start, and then once in each sweep interval. In between, one of the
//! disk's places can move to another disk. When that move has finished, the old disk gets an extra sweep of only that
//! group. This extra sweep frees the space of the old copies long before the next complete sweep.

use std::collections::{BTreeMap, BTreeSet};

use cairn_runtime::Instant;
use cairn_types::{DiskId, FragmentIndex, GroupId, NodeId};
use futures::future::join_all;

use super::Sweep;
use crate::error::CollectError;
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
            self.disks.entry(disk).or_insert(Schedule { due, failure: None, places: BTreeSet::new() });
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
            collected = Sweep::new(round, &disks, disk).run(None).await;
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
}
