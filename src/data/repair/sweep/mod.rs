//! Sweeps disks: asks the shards about every fragment, and deletes the fragments that nothing references ("orphans").
//!
//! Only the sweep finds the fragments of crashed writers and fenced sessions. It also finds leftovers of runs that were
//! already collected. A fragment is left over if it reached its disk after the collection, or if its disk was down
//! during the collection.
//!
//! # Invariants
//! After a place has moved, the old copy of a fragment is deleted only if the new disk has finished filling the place
//! and confirms that it has the fragment (P3 in `docs/internals/invariants.md`). Any other fragment is deleted only
//! with the permission of the shard that holds the fragment's object key (D5). The shard is asked after the disk has
//! listed the fragment. A fragment stays if its blob might still be published, if a row references it, or if no shard
//! is responsible for it.
//!
//! The delete of an old copy names the group's epoch. If the place returns to the disk while the sweep is paused, the
//! disk has learnt a newer epoch and refuses the delete. The delete of an orphan is right under every map.

mod orphan_finder;
mod own_disks;

use std::collections::{BTreeMap, BTreeSet};

use cairn_storage::{ListRange, ListedFragment, LostFragment, LostFragments, MovedCopies, Noted};
use cairn_types::planted::Bug;
use cairn_types::{DiskId, FragmentId, GroupId};
use futures::future::join_all;

use self::orphan_finder::OrphanFinder;
pub(crate) use self::own_disks::OwnDisks;
use crate::disks::{DiskFailure, Disks};
use crate::limits::SWEEPS_AT_ONCE;
use crate::marks::DegradedMarks;
use crate::places::Successor;
use crate::report::CollectionReport;
use crate::round::Round;

/// Sweeps all disks of the cluster.
pub(crate) async fn sweep(round: &Round) -> CollectionReport {
    let mut collected = CollectionReport::default();
    let disks = round.disks();
    for some in round.places.disks_to_sweep().chunks(SWEEPS_AT_ONCE) {
        let sweeps = some.iter().map(|disk| Sweep::new(round, &disks, *disk).run(None));
        join_all(sweeps).await.into_iter().for_each(|swept| collected.add(swept));
    }
    collected.disks_down.extend(disks.down());
    collected
}

/// The sweep of one disk.
struct Sweep<'a> {
    round: &'a Round,
    disks: &'a Disks<'a>,
    disk: DiskId,
    orphan_finder: OrphanFinder<'a>,
    collected: CollectionReport,
}

struct Swept {
    collected: CollectionReport,
    /// Whether the sweep has left only referenced fragments.
    is_final: bool,
}

impl<'a> Sweep<'a> {
    fn new(round: &'a Round, disks: &'a Disks<'a>, disk: DiskId) -> Self {
        Self { round, disks, disk, orphan_finder: OrphanFinder::new(round), collected: CollectionReport::default() }
    }

    /// Sweeps the fragments of `group`, or of all groups.
    async fn run(self, group: Option<GroupId>) -> CollectionReport {
        self.run_and_judge(group).await.collected
    }

    async fn run_and_judge(mut self, group: Option<GroupId>) -> Swept {
        let listed = self.pages(group).await;
        let is_decided = listed.is_ok() && !self.orphan_finder.has_pending;
        match listed {
            Ok(()) | Err(DiskFailure::Down) => {}
            Err(DiskFailure::Later(error)) => self.collected.fail(error),
        }
        self.orphan_finder.finish(self.disk, &mut self.collected);
        Swept { is_final: is_decided && self.collected.is_complete(), collected: self.collected }
    }

    async fn pages(&mut self, group: Option<GroupId>) -> Result<(), DiskFailure> {
        let mut after = None;
        loop {
            let found = self.disks.list(self.disk, ListRange { group, after }).await?;
            let Some(last) = found.last() else { return Ok(()) };
            after = Some(last.id);
            self.page(found).await?;
        }
    }

    async fn page(&mut self, found: Vec<ListedFragment>) -> Result<(), DiskFailure> {
        let count = found.len();
        self.record_damage(&found).await;
        let moved = self.moved_copies(&found).await?;
        let orphans = self.orphan_finder.orphans(found).await;
        self.collected.fragments_swept += count as u64;
        let ids: BTreeSet<FragmentId> = orphans.iter().map(|found| found.id).collect();
        if !ids.is_empty() {
            self.disks.delete(self.disk, &Vec::from_iter(ids.iter().copied())).await?;
            self.count_deleted(&orphans);
        }
        let places = &self.round.places;
        if !moved.is_empty() {
            // Finding the orphans may have taken a long time, and a node of release 0.1.0 ignores the epoch.
            let refreshed = places.refresh(&self.round.core, self.round.call_deadline()).await;
            refreshed.map_err(DiskFailure::Later)?;
        }
        for (successor, mut copies) in moved {
            copies.retain(|found| !ids.contains(&found.id));
            let Some(Successor { group, epoch, .. }) = copies.first().and_then(|one| places.successor(self.disk, one))
            else {
                continue;
            };
            copies.retain(|found| places.successor(self.disk, found) == Some(Successor { epoch, ..successor }));
            let fragments = copies.iter().map(|found| found.id).collect();
            if self.disks.delete_moved(self.disk, MovedCopies { group, epoch, fragments }).await? {
                self.count_deleted(&copies);
            }
        }
        self.round.pace.spend(&self.round.core.context.clock, count).await;
        Ok(())
    }

    fn count_deleted(&mut self, deleted: &[ListedFragment]) {
        self.collected.orphans_deleted += deleted.len() as u64;
        self.collected.orphan_bytes += deleted.iter().map(|found| found.bytes).sum::<u64>();
    }

    /// Records the fragments that the disk has marked as damaged. Compaction only marks them, and other readers may
    /// crash before they tell the catalog.
    async fn record_damage(&self, found: &[ListedFragment]) {
        let marks = DegradedMarks::new(self.round.core.context.clone(), self.round.core.client.clone());
        for found in found.iter().filter(|found| found.is_damaged) {
            let lost = LostFragment { disk: self.disk, label: found.label.clone(), id: found.id };
            if self.round.places.is_only_holder(self.disk, found) && marks.note(&lost).await == Noted::Later {
                return;
            }
        }
    }

    /// Returns the fragments that are obsolete copies: their place has moved to another disk, and that disk confirms
    /// that it has the fragment.
    async fn moved_copies(
        &self,
        found: &[ListedFragment],
    ) -> Result<Vec<(Successor, Vec<ListedFragment>)>, DiskFailure> {
        let places = &self.round.places;
        let has_moved = |found: &ListedFragment| places.successor(self.disk, found).is_some();
        if !found.iter().any(has_moved) || Bug::MovedCopiesKept.is_planted() {
            return Ok(Vec::new());
        }
        // Fetch the map again, because a place may have returned to this disk during the sweep.
        let refreshed = places.refresh(&self.round.core, self.round.call_deadline()).await;
        refreshed.map_err(DiskFailure::Later)?;
        let mut by_successor: BTreeMap<Successor, Vec<ListedFragment>> = BTreeMap::new();
        for fragment in found {
            if let Some(successor) = places.successor(self.disk, fragment) {
                by_successor.entry(successor).or_default().push(fragment.clone());
            }
        }
        let mut moved = Vec::new();
        for (successor, mut fragments) in by_successor {
            let there = match self
                .disks
                .contained(successor.disk, fragments.iter().map(|fragment| fragment.id).collect())
                .await
            {
                Ok(there) => there,
                // The new disk cannot confirm anything, so keep the old copies until the next sweep.
                Err(DiskFailure::Down) => continue,
                Err(error) => return Err(error),
            };
            fragments.retain(|found| there.contains(&found.id) || Bug::OnlyCopySwept.is_planted());
            moved.push((successor, fragments));
        }
        Ok(moved)
    }
}
