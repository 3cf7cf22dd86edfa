//! Evens out how full the disks are, for example after one was added.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::{DiskId, FragmentIndex, GroupCount, GroupId};

use super::DiskLoad;
use super::cover::cover_domains;
use super::disks::{Disks, PlannedDisk};
use crate::cluster_map::{ClusterMap, PlacementGroup};
use crate::limits::{UNEVEN_BYTES_MIN, UNEVEN_MIN, UNEVEN_SHARE_MIN};
use crate::places::PlaceMove;

/// Moves places from fuller disks to emptier ones with the same label. `most` limits the number of moves returned.
///
/// A place moves only if that clearly evens out the disks ([`UNEVEN_MIN`]). Otherwise places could move forever. An
/// even spread over zones matters more than even fill levels: a group that has too many fragments in one zone is spread
/// again, even onto fuller disks.
///
/// Places also move for a second reason. While a few failure domains are down, new blobs need a group of a smaller
/// geometry whose disks are all up. So the nearly empty groups of these geometries are spread over the domains, to
/// leave one usable whichever domains fail. See `cover.rs`.
///
/// A group is skipped if one of its disks is missing, if one of its places is being filled, or if its blobs are due to
/// be re-encoded. There is one exception: a place that is being filled may return to a former disk. This way, a disk
/// that comes back after a long outage gets its places back. A group with a lost blob is skipped too, because its moved
/// place might never become whole.
pub fn rebalance(
    map: &ClusterMap,
    loads: &BTreeMap<DiskId, DiskLoad>,
    counts: &[GroupCount],
    most: usize,
) -> Vec<PlaceMove> {
    let mut disks = Disks::new(map, loads, counts);
    let is_lost = |count: &&GroupCount| {
        count.blobs > 0 && map.group(count.group).is_some_and(|group| count.missing.count() > group.geometry.parity())
    };
    let mut pinned: BTreeSet<GroupId> = counts.iter().filter(is_lost).map(|count| count.group).collect();
    let mut moves = cover_domains(map, &mut disks, &pinned, most);
    pinned.extend(moves.iter().map(|planned| planned.group));
    // `cover_domains` moves the nearly empty groups of smaller geometries. A return to a former disk would undo that.
    let covers = |group: &PlacementGroup| group.geometry != map.target_of(group).geometry && disks.is_light(group.id);
    let may_move = |group: &&PlacementGroup| !pinned.contains(&group.id) && !map.is_retired(group) && !covers(group);
    let mut waiting: Vec<&PlacementGroup> = map.groups.iter().filter(may_move).collect();
    let largest = disks.iter().max_by(|a, b| a.capacity.total_cmp(&b.capacity)).map(|disk| disk.id);
    let mut plan = Plan { disks, emptiest: Vec::new(), largest: largest.unwrap_or_default() };
    plan.sort_disks();
    loop {
        let before = moves.len();
        // Groups with a place that is being filled come first. Such a place may return to its former disk, which still
        // has most fragments, so hardly any bytes move.
        waiting.sort_by(|a, b| {
            let by_level = plan.fullest(b).total_cmp(&plan.fullest(a));
            a.filling.is_empty().cmp(&b.filling.is_empty()).then(by_level)
        });
        waiting.retain(|group| {
            let planned = (moves.len() < most).then(|| plan.next_move(group)).flatten();
            moves.extend(planned);
            planned.is_none()
        });
        if moves.len() == before || moves.len() == most {
            return moves;
        }
    }
}

struct Plan {
    disks: Disks,
    /// The disks that take writes, the emptiest first.
    emptiest: Vec<DiskId>,
    largest: DiskId,
}

impl Plan {
    /// Returns the fill level of the group's fullest disk.
    fn fullest(&self, group: &PlacementGroup) -> f64 {
        let levels = group.disks.iter().filter_map(|disk| self.disks.get(*disk)).map(PlannedDisk::level);
        levels.fold(0.0, f64::max)
    }

    /// Finds the best move for the group, and updates the planned load of the disks.
    fn next_move(&mut self, group: &PlacementGroup) -> Option<PlaceMove> {
        let (index, to) = if group.filling.is_empty() { self.any_better_disk(group) } else { self.former_disk(group) }?;
        let planned = PlaceMove { group: group.id, index, to };
        self.disks.note(group.disks[usize::from(index.get())], planned);
        self.sort_disks();
        Some(planned)
    }

    fn sort_disks(&mut self) {
        let mut disks: Vec<&PlannedDisk> = self.disks.iter().filter(|disk| disk.takes_writes).collect();
        disks.sort_by(|a, b| a.level().total_cmp(&b.level()));
        self.emptiest = disks.into_iter().map(|disk| disk.id).collect();
    }

    /// Finds a better disk for one of the group's places. Tries the fullest disk first.
    fn any_better_disk(&self, group: &PlacementGroup) -> Option<(FragmentIndex, DiskId)> {
        if self.disks.is_light(group.id) {
            return None;
        }
        let places = group.geometry.indexes().zip(&group.disks);
        let places = places.map(|(index, disk)| Some((index, self.disks.get(*disk).filter(|disk| disk.is_in_use)?)));
        let mut places: Vec<(FragmentIndex, &PlannedDisk)> = places.collect::<Option<_>>()?;
        places.sort_by(|(_, a), (_, b)| b.level().total_cmp(&a.level()));
        let is_crowded = self.disks.is_crowded(group);
        places.into_iter().find_map(|(index, from)| Some((index, self.better_disk(group, index, from, is_crowded)?)))
    }

    /// Returns the emptiest disk that should take the place from the disk `from`. The move must either improve the
    /// spread over zones, or keep that spread and even out the two disks.
    fn better_disk(
        &self,
        group: &PlacementGroup,
        index: FragmentIndex,
        from: &PlannedDisk,
        is_crowded: bool,
    ) -> Option<DiskId> {
        let bytes = self.disks.bytes_of(group.id);
        // Stop the search early. A target must be emptier than `from` by some gap, unless the group is crowded in one
        // zone. Larger disks need a smaller gap, so the gap for the largest disk is a lower bound. `emptiest` is sorted
        // by fill level: if one disk's gap is too small, so are the gaps of all later disks. Usually the search stops
        // at the first disk.
        let gap_min = gap_min(from, self.disks.get(self.largest)?, bytes);
        let is_candidate = |to: &&PlannedDisk| is_crowded || from.level() - to.level() > gap_min;
        let sorted = self.emptiest.iter().filter_map(|disk| self.disks.get(*disk));
        let mut candidates = sorted.take_while(is_candidate).peekable();
        candidates.peek()?;
        let neighbours = self.disks.neighbours(group, index);
        let is_better = |to: &&PlannedDisk| {
            let is_allowed = to.id != from.id && to.has_room(bytes) && neighbours.allow(to);
            let change = neighbours.crowding(to).cmp(&neighbours.crowding(from));
            is_allowed && (change.is_lt() || change.is_eq() && evens_out(from, to, bytes))
        };
        candidates.find(is_better).map(|disk| disk.id)
    }

    /// Finds a place that is being filled and may return to one of its former disks. Returns the place and that disk.
    fn former_disk(&self, group: &PlacementGroup) -> Option<(FragmentIndex, DiskId)> {
        let bytes = self.disks.bytes_of(group.id);
        group.filling.iter().find_map(|filling| {
            let index = group.geometry.index(filling.index)?;
            let from = self.disks.get(group.disks[usize::from(filling.index)])?;
            let neighbours = self.disks.neighbours(group, index);
            let may_return =
                |to: &&PlannedDisk| to.has_room(bytes) && neighbours.allow(to) && evens_out(from, to, bytes);
            let former = filling.former.iter().filter_map(|disk| self.disks.get(*disk));
            former.into_iter().find(may_return).map(|disk| (index, disk.id))
        })
    }
}

/// Returns whether moving `bytes` would noticeably improve the balance between the two disks. Each such move lowers the
/// sum of all squared fill levels, weighted by capacity. So a series of moves can never return to an earlier state.
fn evens_out(from: &PlannedDisk, to: &PlannedDisk, bytes: f64) -> bool {
    from.level() - to.level() > gap_min(from, to, bytes)
}

/// Returns how much the fill levels of two disks must differ to justify moving `bytes`. With a smaller difference, the
/// move would only swap which disk is fuller.
fn gap_min(from: &PlannedDisk, to: &PlannedDisk, bytes: f64) -> f64 {
    let nearly_empty = (from.level() * UNEVEN_SHARE_MIN).max(UNEVEN_BYTES_MIN as f64 / from.capacity);
    // The move lowers one fill level and raises the other. The second term is half of the sum of both changes.
    UNEVEN_MIN.min(nearly_empty) + (bytes / from.capacity + bytes / to.capacity) / 2.0
}
