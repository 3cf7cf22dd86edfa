//! Measures how close the cluster is to losing data. Counts blobs by how many more fragments they can afford to lose.
//! Also decides which places to fill first. A *place* is one position in a placement group, such as fragment 3 of group
//! 17. To *fill* it is to write the fragments that its disk lacks.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cairn_types::planted::Bug;
use cairn_types::{DiskId, Epoch, FragmentIndex, GroupCount, GroupId};

use crate::cluster_map::{ClusterMap, PlacementGroup};

/// The blobs below full redundancy.
///
/// This includes blobs that are missing a fragment, blobs with two fragments in one failure domain, and blobs that
/// [could be safer](ClusterMap::could_be_safer).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Danger {
    /// Blobs that cannot be read now.
    pub unreadable: u64,
    /// The number of endangered but readable blobs, by how many more fragments they can afford to lose.
    pub can_lose: BTreeMap<u8, u64>,
    /// Places whose disks are up but might lack fragments. The most endangered come first.
    pub places: Vec<PlaceToFill>,
}

/// A place whose disk might lack fragments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PlaceToFill {
    pub group: GroupId,
    pub index: FragmentIndex,
    /// The group's epoch at which the disk was given the place. If the place is not being moved, this is the group's
    /// current epoch.
    pub since: Epoch,
    /// Number of fragments that the most endangered blob of this place can still afford to lose. Unreadable blobs are
    /// ignored.
    pub can_lose: u8,
    /// Number of readable blobs that might have lost their fragment in this place. It is 0 if a former disk still has
    /// all the fragments.
    pub blobs: u64,
}

/// Counts the blobs in danger while some disks are `missing`. `counts` has the number of blobs per group, from all
/// shards.
///
/// While a place is being rebuilt after the loss of its disk, all blobs of its group count as endangered, even those
/// that are already rebuilt. So the result is never too low.
/// Returns `None` if `counts` names a group that is not in the map, which means that the map is too old.
pub fn danger(map: &ClusterMap, missing: &dyn Fn(DiskId) -> bool, counts: &[GroupCount]) -> Option<Danger> {
    let mut survey = Survey { map, missing, danger: Danger::default(), places: BTreeMap::new() };
    map.groups.iter().for_each(|group| survey.add_filling(group));
    for count in counts {
        survey.add_blobs(map.group(count.group)?, count);
    }
    let mut danger = survey.danger;
    danger.places = survey.places.into_values().collect();
    danger.places.sort_by_key(|place| (place.can_lose, Reverse(place.blobs)));
    Some(danger)
}

struct Survey<'a> {
    map: &'a ClusterMap,
    missing: &'a dyn Fn(DiskId) -> bool,
    danger: Danger,
    places: BTreeMap<(GroupId, u8), PlaceToFill>,
}

impl Survey<'_> {
    fn add_filling(&mut self, group: &PlacementGroup) {
        let indexes = group.filling.iter().filter_map(|filling| group.geometry.index(filling.index));
        for index in indexes {
            self.place(group, index);
        }
    }

    fn add_blobs(&mut self, group: &PlacementGroup, count: &GroupCount) {
        let is_missing = |disk| (self.missing)(disk) && !Bug::MissingDisksNotCounted.is_planted();
        let lost = self.map.lost_places(group, &is_missing).union(count.missing);
        let can_lose = self.map.spare_domains(group, lost);
        match can_lose {
            None => self.danger.unreadable += count.blobs,
            Some(spare) if spare == group.geometry.parity() && !self.map.could_be_safer(group) => {}
            Some(can_lose) => *self.danger.can_lose.entry(can_lose).or_default() += count.blobs,
        }
        for index in group.geometry.indexes().filter(|index| lost.contains(*index)) {
            if let (Some(place), Some(can_lose)) = (self.place(group, index), can_lose) {
                place.can_lose = place.can_lose.min(can_lose);
                place.blobs += count.blobs;
            }
        }
    }

    /// Returns the place's entry in `places`, and creates it if needed. Returns `None` if the place's disk is missing
    /// or gone, because such a disk cannot be filled.
    fn place(&mut self, group: &PlacementGroup, index: FragmentIndex) -> Option<&mut PlaceToFill> {
        let disk = group.disks.get(usize::from(index.get())).copied()?;
        if (self.missing)(disk) || self.map.is_gone(disk) {
            return None;
        }
        let since = group.filling_of(index).map_or(group.epoch, |filling| filling.since);
        let can_lose = group.geometry.parity();
        let place = PlaceToFill { group: group.id, index, since, can_lose, blobs: 0 };
        Some(self.places.entry((group.id, index.get())).or_insert(place))
    }
}
