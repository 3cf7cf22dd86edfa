//! Moves places away from disks that are missing, must be emptied, or share a failure domain with another place.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use cairn_types::planted::Bug;
use cairn_types::{DiskId, FragmentIndex, FragmentSet, GroupCount, GroupId};

use super::DiskLoad;
use super::disks::{Disks, PlannedDisk};
use crate::cluster_map::{ClusterMap, PlacementGroup};
use crate::places::PlaceMove;

/// Why a place cannot leave its disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum StuckReason {
    /// Every usable failure domain already holds another fragment of the group. For example, a 4 + 2 group is stuck if
    /// only five nodes have usable disks.
    NeedsDomain,
    /// There are disks in other failure domains, but they are full or take no writes.
    NeedsRoom,
    /// Other places of the group are still being filled. This place can move when they are finished.
    GroupIsBusy,
    /// The group has no parity, and the disk with the only copy does not answer.
    OnlyCopy,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StuckPlace {
    pub group: GroupId,
    pub index: FragmentIndex,
    pub reason: StuckReason,
    /// Estimated bytes of its fragments.
    pub bytes: u64,
}

/// A place that cannot leave its disk, and does not have to: its group is [retired](ClusterMap::is_retired) and has no
/// published blob. An example is a place of an empty 4 + 2 group, after the cluster has shrunk to five disks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct AbandonedPlace {
    pub group: GroupId,
    pub disk: DiskId,
}

/// The plan that empties disks.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Evacuation {
    /// Ordered by urgency: the groups with the least remaining redundancy come first.
    pub moves: Vec<PlaceMove>,
    /// Places that should move to another disk, but cannot.
    pub stuck: Vec<StuckPlace>,
    pub abandoned: Vec<AbandonedPlace>,
    /// Total room left on the disks that would be allowed to take a stuck place, but are
    /// [too full](StuckReason::NeedsRoom) for it.
    pub room_bytes: u64,
}

/// Finds another disk for each place whose disk is `leaving`, was relabelled, or is in the failure domain of another
/// place. `most` limits the number of moves returned.
///
/// Groups without a counted blob move too. They may hold the staged blobs of a slow upload, and the fallback groups
/// must have all their disks when they are needed.
///
/// The work is spread over all disks in proportion to their capacity, so that they rebuild a dead disk together.
pub fn evacuate(
    map: &ClusterMap,
    loads: &BTreeMap<DiskId, DiskLoad>,
    counts: &[GroupCount],
    leaving: &dyn Fn(&PlacementGroup, DiskId) -> bool,
    most: usize,
) -> Evacuation {
    let leaving = &|group: &PlacementGroup, disk| leaving(group, disk) || map.is_foreign(group, disk);
    let disks = Disks::new(map, loads, counts);
    let live = map.live_groups(counts);
    let impaired = map.groups.iter().filter_map(|group| ImpairedGroup::new(map, group, leaving));
    let mut impaired: Vec<ImpairedGroup> = impaired.collect();
    // Among equally urgent groups, assign large places first. The small places then even out the load.
    impaired.sort_by(|a, b| {
        let urgency = |impaired: &ImpairedGroup| (!live.contains(&impaired.group.id), impaired.spare());
        let sizes = disks.bytes_of(b.group.id).total_cmp(&disks.bytes_of(a.group.id));
        urgency(a).cmp(&urgency(b)).then(sizes)
    });
    let mut plan = Plan { disks, leaving, live: &live, too_full: BTreeSet::new(), found: Evacuation::default() };
    for one in &impaired {
        if !live.contains(&one.group.id) && (map.is_broken(one.group) || Bug::StagedBlobsIgnored.is_planted()) {
            plan.abandon(one.group, &one.places);
        } else {
            plan.empty(one);
        }
    }
    plan.found.moves.truncate(most);
    let too_full = plan.disks.iter().filter(|disk| plan.too_full.contains(&disk.id));
    plan.found.room_bytes = too_full.map(|disk| disk.room() as u64).sum();
    plan.found
}

/// A group with places that should leave their disks.
struct ImpairedGroup<'a> {
    group: &'a PlacementGroup,
    places: Vec<FragmentIndex>,
}

impl<'a> ImpairedGroup<'a> {
    fn new(
        map: &ClusterMap,
        group: &'a PlacementGroup,
        leaving: &dyn Fn(&PlacementGroup, DiskId) -> bool,
    ) -> Option<Self> {
        let places = group.geometry.indexes().zip(&group.disks).filter(|(_, disk)| leaving(group, **disk));
        let told: FragmentSet = places.map(|(index, _)| index).collect();
        let all = told.union(map.doubled_places(group, group.domain, told));
        let places: Vec<_> = group.geometry.indexes().filter(|index| all.contains(*index)).collect();
        (!places.is_empty()).then_some(Self { group, places })
    }

    /// Returns how many more disks the group can afford to lose, in addition to the disks that are leaving.
    fn spare(&self) -> usize {
        usize::from(self.group.geometry.parity()).saturating_sub(self.places.len())
    }
}

struct Plan<'a> {
    disks: Disks,
    leaving: &'a dyn Fn(&PlacementGroup, DiskId) -> bool,
    live: &'a BTreeSet<GroupId>,
    /// Disks that could take a stuck place if they had more room.
    too_full: BTreeSet<DiskId>,
    found: Evacuation,
}

impl Plan<'_> {
    /// Moves all places of the group that can move. A move may free the failure domain that another place needs, so the
    /// remaining places are tried again after each move.
    fn empty(&mut self, impaired: &ImpairedGroup<'_>) {
        let mut group = impaired.group.clone();
        let mut rest = impaired.places.clone();
        while let Some((place, to)) = self.first_that_can_move(&group, &rest) {
            let planned = PlaceMove { group: group.id, index: rest.remove(place), to };
            self.disks.note(group.disks[usize::from(planned.index.get())], planned);
            group.give_place(planned.index, to);
            self.found.moves.push(planned);
        }
        let is_only_busy = rest.iter().all(|index| self.new_disk(&group, *index) == Err(StuckReason::GroupIsBusy));
        if !self.live.contains(&group.id) && !is_only_busy {
            return self.abandon(&group, &rest);
        }
        for index in rest {
            if let Err(reason) = self.new_disk(&group, index) {
                let bytes = self.disks.bytes_of(group.id) as u64;
                self.found.stuck.push(StuckPlace { group: group.id, index, reason, bytes });
                let allowed = self.allowed_disks(&group, index).unwrap_or_default();
                let allowed: Vec<DiskId> = allowed.iter().map(|disk| disk.id).collect();
                self.too_full.extend(allowed);
            }
        }
    }

    fn abandon(&mut self, group: &PlacementGroup, places: &[FragmentIndex]) {
        let disks = places.iter().map(|index| group.disks[usize::from(index.get())]);
        self.found.abandoned.extend(disks.map(|disk| AbandonedPlace { group: group.id, disk }));
    }

    /// Finds the first of `places` that can move. Returns its position in `places`, and its new disk.
    fn first_that_can_move(&self, group: &PlacementGroup, places: &[FragmentIndex]) -> Option<(usize, DiskId)> {
        let found = |(place, index): (usize, &FragmentIndex)| Some((place, self.new_disk(group, *index).ok()?));
        places.iter().enumerate().find_map(found)
    }

    /// Chooses the disk that takes over a place. An even spread over zones comes first. Next, a disk that held the
    /// place before is preferred, because it already has most of the fragments. After that, the disk with the least
    /// work relative to its capacity wins.
    fn new_disk(&self, group: &PlacementGroup, index: FragmentIndex) -> Result<DiskId, StuckReason> {
        let allowed = self.allowed_disks(group, index)?;
        let former = group.filling_of(index).map_or(&[][..], |filling| &filling.former[..]);
        let neighbours = self.disks.neighbours(group, index);
        let (bytes, work) = (self.disks.bytes_of(group.id), self.disks.work_of(group.id));
        let ready = allowed.into_iter().filter(|disk| disk.has_room(bytes));
        let rank = |disk: &PlannedDisk| (neighbours.crowding(disk), Reverse(former.contains(&disk.id)));
        let best = ready.min_by(|a, b| {
            let by_work = a.relative_work(work).total_cmp(&b.relative_work(work));
            rank(a).cmp(&rank(b)).then(by_work).then(a.level().total_cmp(&b.level()))
        });
        best.map(|disk| disk.id).ok_or(StuckReason::NeedsRoom)
    }

    /// Returns the disks that may take over a place if they have room.
    fn allowed_disks(&self, group: &PlacementGroup, index: FragmentIndex) -> Result<Vec<&PlannedDisk>, StuckReason> {
        let present = group.disks[usize::from(index.get())];
        let former = group.filling_of(index).map(|filling| &filling.former[..]);
        if former.is_none() && group.filling.len() >= group.filling_max() {
            return Err(StuckReason::GroupIsBusy);
        }
        let former = former.unwrap_or_default();
        let answers = |disk: &DiskId| self.disks.get(*disk).is_some_and(|disk| disk.answers);
        if group.geometry.parity() == 0 && !answers(&present) && !former.iter().any(answers) {
            return Err(StuckReason::OnlyCopy);
        }
        let neighbours = self.disks.neighbours(group, index);
        let stays = |disk: &&PlannedDisk| disk.is_in_use && disk.id != present && !(self.leaving)(group, disk.id);
        let mut allowed: Vec<&PlannedDisk> =
            self.disks.iter().filter(stays).filter(|disk| !neighbours.exclude(disk)).collect();
        if allowed.is_empty() {
            return Err(StuckReason::NeedsDomain);
        }
        allowed.retain(|disk| !neighbours.delay(disk));
        if allowed.is_empty() {
            return Err(StuckReason::GroupIsBusy);
        }
        Ok(allowed)
    }
}
