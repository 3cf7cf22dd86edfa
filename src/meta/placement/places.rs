//! Moves a place (one fragment position in a placement group) to another disk, and marks the move as finished.
//!
//! Every movement of data starts with the same change to the map: a place is assigned to another disk. The new disk
//! then takes over the fragments that belong there. An example: disk 4 holds fragment 2 of group 17 and is to be
//! emptied. The map gives the place to disk 9 and remembers disk 4 as the former one. New blobs go to disk 9 at once;
//! older ones are still read from disk 4 until disk 9 has them all.
//!
//! # Invariants
//! Each change of a group's disks raises the group's epoch (P2 in docs/internals/invariants.md). A former disk is
//! forgotten only when the new disk has all fragments of the place (P3). Even a former disk that is *gone* (removed
//! from the cluster) is remembered: an administrator may admit such a disk again, and then its fragments are back. Only
//! one function forgets former disks earlier: [`ClusterMap::mend_broken_group`], which corrects a map that was restored
//! from a backup.

use cairn_types::planted::Bug;
use cairn_types::{DiskId, Epoch, FragmentIndex, FragmentSet, GroupId};

use crate::cluster_map::{ClusterMap, Filling, PlacementGroup};

/// Gives a place of a group to another disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PlaceMove {
    pub group: GroupId,
    pub index: FragmentIndex,
    pub to: DiskId,
}

impl PlacementGroup {
    /// Gives the place `index` to the disk `to`. The group's epoch rises. Returns `false`, and changes nothing, if `to`
    /// already holds the place.
    pub fn give_place(&mut self, index: FragmentIndex, to: DiskId) -> bool {
        let place = usize::from(index.get());
        let Some(present) = self.disks.get(place).copied().filter(|present| *present != to) else { return false };
        self.epoch = self.epoch.next();
        self.disks[place] = to;
        let known = self.filling.iter().position(|filling| filling.index == index.get());
        let known = known.map(|known| self.filling.remove(known).former);
        let mut former = known.filter(|_| !Bug::FirstDiskForgotten.is_planted()).unwrap_or_default();
        former.retain(|disk| *disk != to);
        former.insert(0, present);
        let filling = Filling { index: index.get(), former, since: self.epoch, ..Filling::default() };
        let at = self.filling.partition_point(|other| other.index < filling.index);
        self.filling.insert(at, filling);
        true
    }

    /// Declares the place whole: its disk has every fragment that belongs there. Returns `false` if the place was
    /// reassigned after the epoch `since`, or was whole already.
    pub fn finish_place(&mut self, index: FragmentIndex, since: Epoch) -> bool {
        let before = self.filling.len();
        self.filling.retain(|filling| (filling.index, filling.since) != (index.get(), since));
        self.filling.len() < before
    }

    /// Returns the state of the move if the place is being filled, otherwise `None`.
    pub fn filling_of(&self, index: FragmentIndex) -> Option<&Filling> {
        self.filling.iter().find(|filling| filling.index == index.get())
    }

    /// Returns how many places the group is allowed to fill at the same time. Within this limit, the remaining places
    /// still hold enough fragments to read each blob, even if all the new disks fail. For a group without parity the
    /// limit is 1, so that its only place can move.
    pub fn filling_max(&self) -> usize {
        usize::from(self.geometry.parity().max(1))
    }

    /// Returns the disks that might have fragment `index` of a blob, the likeliest first. `written` is the group's
    /// epoch when the blob was written. An older blob is likelier to be on a former disk.
    pub fn holders(&self, index: FragmentIndex, written: Epoch) -> Vec<DiskId> {
        let present = self.disks.get(usize::from(index.get())).copied();
        let Some(filling) = self.filling_of(index) else { return present.into_iter().collect() };
        let former = filling.former.iter().copied();
        if written < filling.since {
            former.chain(present).collect()
        } else {
            present.into_iter().chain(former).collect()
        }
    }
}

impl ClusterMap {
    /// Reassigns places to other disks. The map's epoch rises by one if anything changes.
    pub fn move_places(&mut self, moves: &[PlaceMove]) {
        let mut is_changed = false;
        for PlaceMove { group, index, to } in moves {
            is_changed |= self.change_group(*group, |group| group.give_place(*index, *to));
        }
        if is_changed {
            self.epoch = self.epoch.next();
        }
    }

    /// Declares a place whole, see [`PlacementGroup::finish_place`]. The map's epoch rises if that changes the group.
    pub fn finish_place(&mut self, group: GroupId, index: FragmentIndex, since: Epoch) -> bool {
        let is_changed = self.change_group(group, |group| group.finish_place(index, since));
        if is_changed {
            self.epoch = self.epoch.next();
        }
        is_changed
    }

    fn change_group(&mut self, id: GroupId, change: impl FnOnce(&mut PlacementGroup) -> bool) -> bool {
        let found = self.groups.binary_search_by_key(&id, |group| group.id);
        found.is_ok_and(|index| change(&mut self.groups[index]))
    }

    /// Returns the places of a group that might have lost fragments. Assumes that removed (gone) disks and `missing`
    /// disks never come back.
    ///
    /// A place that is being filled counts as lost as soon as any former disk is missing or gone: that disk may have
    /// had the only copy of a fragment. So the result can include a place whose new disk already has nearly all
    /// fragments. But the result never leaves out a lost place.
    pub fn lost_places(&self, group: &PlacementGroup, missing: &dyn Fn(DiskId) -> bool) -> FragmentSet {
        let is_absent = |disk: &DiskId| missing(*disk) || self.is_gone(*disk);
        let is_lost = |index: FragmentIndex, disk: &DiskId| {
            is_absent(disk) || group.filling_of(index).is_some_and(|filling| filling.former.iter().any(is_absent))
        };
        let places = group.geometry.indexes().zip(&group.disks);
        places.filter(|(index, disk)| is_lost(*index, disk)).map(|(index, _)| index).collect()
    }

    /// Returns whether the group has permanently lost more places than it has parity fragments. Some blobs of such a
    /// group can never be rebuilt, so the group takes no new blobs.
    ///
    /// For example, a group without parity is broken once its only disk is removed. If an administrator admits the disk
    /// again, the group takes blobs again.
    pub fn is_broken(&self, group: &PlacementGroup) -> bool {
        self.lost_places(group, &|_| false).count() > group.geometry.parity()
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::{DiskId, Epoch, FragmentIndex, Geometry, GroupId};

    use super::PlaceMove;
    use crate::cluster_map::{ClusterMap, MappedDisk, MappedDiskState, MappedNode, PlacementGroup};

    fn group() -> PlacementGroup {
        let disks = (1..=6).map(DiskId).collect();
        let geometry = Geometry::new(4, 2).expect("a geometry");
        PlacementGroup { id: GroupId(17), epoch: Epoch(1), geometry, disks, ..PlacementGroup::default() }
    }

    fn index(raw: u8) -> FragmentIndex {
        group().geometry.index(raw).expect("an index of 4 + 2")
    }

    #[test]
    fn a_place_that_moves_twice_remembers_both_former_disks() {
        let mut group = group();
        group.give_place(index(2), DiskId(9));
        group.give_place(index(2), DiskId(10));
        assert_eq!((group.epoch, group.disks[2]), (Epoch(3), DiskId(10)));
        assert_eq!(group.filling[0].former, [DiskId(9), DiskId(3)]);
        assert_eq!(group.holders(index(2), Epoch(1)), [DiskId(9), DiskId(3), DiskId(10)]);
        assert_eq!(group.holders(index(2), Epoch(3)), [DiskId(10), DiskId(9), DiskId(3)]);
        assert_eq!(group.holders(index(1), Epoch(1)), [DiskId(2)]);
    }

    #[test]
    fn a_place_that_returns_to_a_former_disk_is_filled_again() {
        let mut group = group();
        group.give_place(index(2), DiskId(9));
        group.give_place(index(2), DiskId(3));
        assert_eq!(group.filling[0].former, [DiskId(9)]);
        assert_eq!(group.filling[0].since, Epoch(3));
    }

    #[test]
    fn only_the_present_disk_can_finish_its_place() {
        let mut group = group();
        group.give_place(index(2), DiskId(9));
        group.give_place(index(2), DiskId(10));
        assert!(!group.finish_place(index(2), Epoch(2)), "disk 9 has lost the place meanwhile");
        assert!(group.finish_place(index(2), Epoch(3)));
        assert!(group.filling.is_empty());
    }

    /// Returns a map with ten disks on one node, and [`group`].
    fn map() -> ClusterMap {
        let mut map = ClusterMap { epoch: Epoch(5), ..ClusterMap::default() };
        map.put_node(MappedNode::default());
        (1..=10).for_each(|id| map.put_disk(MappedDisk { id: DiskId(id), ..MappedDisk::default() }));
        map.put_group(group());
        map
    }

    fn lost(map: &ClusterMap, missing: &[u64]) -> Vec<u8> {
        map.lost_places(&map.groups[0], &|disk| missing.contains(&disk.0)).numbers().collect()
    }

    #[test]
    fn each_change_of_a_place_raises_both_epochs() {
        let mut map = map();
        let (group, index) = (GroupId(17), index(2));
        map.move_places(&[PlaceMove { group, index, to: DiskId(9) }, PlaceMove { group, index, to: DiskId(9) }]);
        assert_eq!((map.epoch, map.groups[0].epoch), (Epoch(6), Epoch(2)), "the second move changes nothing");
        assert!(!map.finish_place(group, index, Epoch(1)));
        assert!(map.finish_place(group, index, Epoch(2)));
        assert_eq!((map.epoch, map.groups[0].epoch), (Epoch(7), Epoch(2)), "the disks are the same");
    }

    #[test]
    fn the_place_of_a_missing_disk_counts_as_lost_until_another_disk_has_filled_it() {
        let mut map = map();
        assert_eq!(lost(&map, &[3, 5]), [2, 4]);
        map.move_places(&[PlaceMove { group: GroupId(17), index: index(2), to: DiskId(9) }]);
        assert_eq!(lost(&map, &[]), [0; 0], "disk 3 still has the fragments");
        assert_eq!(lost(&map, &[3]), [2]);
        assert_eq!(lost(&map, &[9]), [2], "blobs written after the move are only on disk 9");
        assert!(map.finish_place(GroupId(17), index(2), Epoch(2)));
        assert_eq!(lost(&map, &[3]), [0; 0]);
    }

    #[test]
    fn a_place_that_moves_twice_is_lost_if_any_former_disk_is_missing() {
        let mut map = map();
        let place = |to| PlaceMove { group: GroupId(17), index: index(2), to: DiskId(to) };
        map.move_places(&[place(9), place(10)]);
        assert_eq!((lost(&map, &[9]), lost(&map, &[3])), (vec![2], vec![2]));
        assert_eq!(lost(&map, &[1]), [0]);
    }

    #[test]
    fn a_group_is_broken_while_more_disks_are_gone_than_it_has_parity() {
        let mut map = map();
        map.disks[0].state = MappedDiskState::Gone;
        map.disks[1].state = MappedDiskState::Gone;
        assert!(!map.is_broken(&map.groups[0]));
        map.move_places(&[PlaceMove { group: GroupId(17), index: index(0), to: DiskId(9) }]);
        map.disks[2].state = MappedDiskState::Gone;
        assert!(map.is_broken(&map.groups[0]), "disk 9 does not have all fragments of disk 1 yet");
        map.disks[2].state = MappedDiskState::Active;
        assert!(!map.is_broken(&map.groups[0]), "disk 3 was admitted again");
    }
}
