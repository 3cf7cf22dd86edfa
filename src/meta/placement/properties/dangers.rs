//! Checks how many blobs are in danger, and which places are filled first.

use std::collections::BTreeMap;

use cairn_types::{DiskId, Epoch, FragmentSet, GroupCount, GroupId};

use super::{TIB, add_disk, add_node, cluster, grown};
use crate::cluster_map::{ClusterMap, PlacementGroup};
use crate::danger::{Danger, danger};
use crate::places::PlaceMove;

/// Returns counts of 100 blobs for each group, with no fragments missing.
fn whole_blobs(map: &ClusterMap) -> Vec<GroupCount> {
    map.groups.iter().map(|group| GroupCount { group: group.id, missing: FragmentSet::EMPTY, blobs: 100 }).collect()
}

/// Returns a count of `blobs` blobs in `map.groups[group]` that all lack the fragments `indexes`.
fn missing(map: &ClusterMap, group: usize, indexes: &[u8], blobs: u64) -> GroupCount {
    let PlacementGroup { id, geometry, .. } = &map.groups[group];
    let missing = indexes.iter().filter_map(|index| geometry.index(*index)).collect();
    GroupCount { group: *id, missing, blobs }
}

fn with_missing_disks(map: &ClusterMap, disks: &[u64], counts: &[GroupCount]) -> Danger {
    danger(map, &|disk| disks.contains(&disk.0), counts).expect("the map has all groups")
}

/// Returns a cluster of six nodes with only one group: 4 + 2 on the disks 1 to 6.
fn one_group() -> ClusterMap {
    let mut map = cluster(&[1; 6]);
    map.groups.truncate(1);
    map.groups[0].disks = (1..=6).map(DiskId).collect();
    map
}

#[test]
fn blobs_on_missing_disks_count_as_endangered_immediately() {
    let map = cluster(&[1; 6]);
    let counts = whole_blobs(&map);
    assert_eq!(with_missing_disks(&map, &[], &counts), Danger::default());
    let on_disk = |disk| map.groups.iter().filter(|group| group.disks.contains(&DiskId(disk))).count() as u64;
    let danger = with_missing_disks(&map, &[4], &counts);
    assert_eq!(danger.can_lose, BTreeMap::from([(1, on_disk(4) * 100)]));
    assert_eq!((danger.unreadable, danger.places.len()), (0, 0), "the missing disk cannot be filled");
}

#[test]
fn missing_fragments_and_missing_disks_add_up() {
    let map = one_group();
    let counts = [missing(&map, 0, &[], 50), missing(&map, 0, &[0], 7), missing(&map, 0, &[0, 1], 3)];
    let danger = with_missing_disks(&map, &[1, 4], &counts);
    assert_eq!((danger.unreadable, danger.can_lose), (3, BTreeMap::from([(0, 57)])));
    let danger = with_missing_disks(&map, &[], &counts);
    assert_eq!((danger.unreadable, danger.can_lose), (0, BTreeMap::from([(0, 3), (1, 7)])));
}

#[test]
fn an_unfinished_move_endangers_blobs_only_if_the_former_disk_is_missing() {
    let mut map = one_group();
    let node = add_node(&mut map, "");
    let new = add_disk(&mut map, node, TIB);
    let (group, counts) = (map.groups[0].id, whole_blobs(&map));
    let index = map.groups[0].geometry.index(3).expect("the index is valid for 4 + 2");
    map.move_places(&[PlaceMove { group, index, to: new }]);
    let moved = with_missing_disks(&map, &[], &counts);
    assert_eq!(moved.can_lose, BTreeMap::new(), "disk 4 still has the fragments");
    assert_eq!((moved.places[0].since, moved.places[0].blobs), (Epoch(2), 0));
    let lost = with_missing_disks(&map, &[4], &counts);
    assert_eq!((lost.can_lose, lost.places[0].blobs), (BTreeMap::from([(1, 100)]), 100));
    map.finish_place(group, index, Epoch(2));
    assert_eq!(with_missing_disks(&map, &[4], &counts), Danger::default());
}

#[test]
fn the_most_endangered_places_come_first() {
    let mut map = cluster(&[1; 7]);
    map.groups.truncate(4);
    map.groups.iter_mut().for_each(|group| group.disks = (1..=6).map(DiskId).collect());
    let index = map.groups[2].geometry.index(5).expect("the index is valid for 4 + 2");
    map.move_places(&[PlaceMove { group: map.groups[2].id, index, to: DiskId(7) }]);
    let counts = [
        missing(&map, 0, &[1], 20),
        missing(&map, 1, &[2, 3], 5),
        missing(&map, 3, &[0, 1, 2], 9),
        missing(&map, 3, &[1], 30),
    ];
    let places = with_missing_disks(&map, &[], &counts).places;
    let order: Vec<_> = places.iter().map(|place| (place.group.0, place.index.get(), place.can_lose)).collect();
    // Blobs that are missing three fragments cannot be rebuilt, so they do not make their places more urgent.
    assert_eq!(order, [(2, 2, 0), (2, 3, 0), (4, 1, 1), (1, 1, 1), (3, 5, 2), (4, 0, 2), (4, 2, 2)]);
}

#[test]
fn blobs_with_one_parity_fragment_count_as_endangered_once_a_third_node_joins() {
    let mut map = cluster(&[1, 1]);
    let counts = whole_blobs(&map);
    assert_eq!(with_missing_disks(&map, &[], &counts), Danger::default());
    let node = add_node(&mut map, "");
    add_disk(&mut map, node, TIB);
    let map = grown(map);
    let blobs = counts.iter().map(|count| count.blobs).sum();
    assert_eq!(with_missing_disks(&map, &[], &counts).can_lose, BTreeMap::from([(1, blobs)]));
}

#[test]
fn danger_is_unknown_if_the_map_lacks_a_counted_group() {
    let unknown = GroupCount { group: GroupId(9999), missing: FragmentSet::EMPTY, blobs: 1 };
    assert_eq!(danger(&cluster(&[1; 3]), &|_| false, &[unknown]), None);
}
