//! Checks the plans that move places to other disks.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, Epoch, FragmentIndex, FragmentSet, GroupCount, GroupId, NodeId};
use proptest::prelude::{any, prop_assert, prop_assert_eq, prop_oneof, proptest};
use proptest::strategy::{Just, Strategy};
use proptest::test_runner::TestCaseError;

use super::groups::{clusters, domain_of};
use super::{TIB, add_disk, add_node, bare, cases, choice, cluster, geometry, grown, masks, table};
use crate::cluster_map::{ClusterMap, FailureDomain, MappedDiskState, PlacementGroup};
use crate::danger::danger;
use crate::group_builder::mix;
use crate::limits::GROUPS_PER_GEOMETRY_MAX;
use crate::places::PlaceMove;
use crate::planner::{DiskLoad, Evacuation, StuckReason, evacuate, rebalance};

/// Bytes of each blob.
const BLOB: u64 = 1 << 30;

/// A cluster with blobs.
#[derive(Clone, Debug)]
struct Cluster {
    map: ClusterMap,
    blobs: BTreeMap<GroupId, u64>,
    /// Disks that do not answer.
    missing: BTreeSet<DiskId>,
    /// Total bytes that had to be copied to other disks so far.
    moved: u64,
}

impl Cluster {
    /// Fills a cluster to `percent` of its capacity. Blobs are spread over the groups of the target geometry. Each
    /// group gets about the same number, within 3 %.
    fn new(map: ClusterMap, percent: u64) -> Self {
        let target = map.target.geometry;
        let groups: Vec<_> = map.groups.iter().filter(|group| group.geometry == target).collect();
        let capacity: u64 = map.disks.iter().map(|disk| disk.capacity_bytes).sum();
        let blobs = capacity / 100 * percent / BLOB * u64::from(target.data()) / u64::from(target.fragments());
        let mean = blobs / groups.len() as u64;
        let share = |group: &&PlacementGroup| (group.id, mean * (97 + mix(u64::from(group.id.0)) % 7) / 100);
        let blobs = groups.iter().map(share).collect();
        Self { map, blobs, missing: BTreeSet::new(), moved: 0 }
    }

    fn place_bytes(&self, group: &PlacementGroup) -> u64 {
        self.blobs.get(&group.id).copied().unwrap_or(0) * BLOB / u64::from(group.geometry.data())
    }

    fn counts(&self) -> Vec<GroupCount> {
        let count =
            |(group, blobs): (&GroupId, &u64)| GroupCount { group: *group, missing: FragmentSet::EMPTY, blobs: *blobs };
        self.blobs.iter().map(count).collect()
    }

    /// Returns the bytes that belong on each disk.
    fn bytes(&self) -> BTreeMap<DiskId, u64> {
        let mut bytes: BTreeMap<DiskId, u64> = self.map.disks.iter().map(|disk| (disk.id, 0)).collect();
        for group in &self.map.groups {
            group.disks.iter().for_each(|disk| *bytes.entry(*disk).or_default() += self.place_bytes(group));
        }
        bytes
    }

    /// Returns how full a disk is, in percent.
    fn level(&self, disk: DiskId) -> f64 {
        let capacity = self.map.disk(disk).expect("the disk is on the map").capacity_bytes;
        self.bytes()[&disk] as f64 * 100.0 / capacity as f64
    }

    fn loads(&self) -> BTreeMap<DiskId, DiskLoad> {
        let bytes = self.bytes();
        let load = |id: DiskId, capacity_bytes| DiskLoad { capacity_bytes, used_bytes: bytes[&id], takes_writes: true };
        let disks = self.map.disks.iter().filter(|disk| !self.missing.contains(&disk.id));
        disks.map(|disk| (disk.id, load(disk.id, disk.capacity_bytes))).collect()
    }

    /// Returns whether the disk is missing or is to be emptied.
    fn is_leaving(&self, disk: DiskId) -> bool {
        self.missing.contains(&disk) || !self.map.takes_writes(disk)
    }

    fn evacuation(&self, most: usize) -> Evacuation {
        evacuate(&self.map, &self.loads(), &self.counts(), &|_, disk| self.is_leaving(disk), most)
    }

    fn rebalancing(&self, most: usize) -> Vec<PlaceMove> {
        rebalance(&self.map, &self.loads(), &self.counts(), most)
    }

    /// Carries out the moves. The bytes count as moved immediately, but the places are not yet marked as whole.
    fn apply(&mut self, moves: &[PlaceMove]) {
        for planned in moves {
            let group = self.map.group(planned.group).expect("the group exists");
            let had_it = group.filling_of(planned.index).is_some_and(|filling| filling.former.contains(&planned.to));
            self.moved += if had_it { 0 } else { self.place_bytes(group) };
        }
        self.map.move_places(moves);
    }

    /// Marks each place as whole, unless its disk is missing.
    fn fill(&mut self) {
        for group in self.map.groups.clone() {
            for filling in &group.filling {
                let index = group.geometry.index(filling.index).expect("the place exists");
                if !self.missing.contains(&group.disks[usize::from(filling.index)]) {
                    assert!(self.map.finish_place(group.id, index, filling.since));
                }
            }
        }
    }

    /// Plans and carries out moves until there are none left. Returns the places that are stuck.
    fn settle(&mut self) -> Vec<(GroupId, FragmentIndex, StuckReason)> {
        for _ in 0..100 {
            self.fill();
            let evacuation = self.evacuation(usize::MAX);
            self.apply(&evacuation.moves);
            let moves = self.rebalancing(usize::MAX);
            self.apply(&moves);
            if evacuation.moves.is_empty() && moves.is_empty() {
                return evacuation.stuck.iter().map(|stuck| (stuck.group, stuck.index, stuck.reason)).collect();
            }
        }
        panic!("the moves never end");
    }

    /// Returns the lowest and the highest fill level of the given disks.
    fn spread(&self, disks: impl Iterator<Item = DiskId>) -> (f64, f64) {
        disks.map(|disk| self.level(disk)).fold((f64::MAX, 0.0), |(low, high), level| (low.min(level), high.max(level)))
    }
}

fn ids(map: &ClusterMap) -> Vec<DiskId> {
    map.disks.iter().map(|disk| disk.id).collect()
}

fn reasons(evacuation: &Evacuation) -> BTreeSet<StuckReason> {
    evacuation.stuck.iter().map(|stuck| stuck.reason).collect()
}

#[test]
fn a_new_disk_gets_its_share_with_little_extra_data_movement() {
    for percent in [5, 50, 85] {
        for nodes in [vec![6], vec![12], vec![1; 7], vec![1; 10], vec![2; 8], vec![4; 12]] {
            let mut cluster = Cluster::new(cluster(&nodes), percent);
            let node = if nodes.len() == 1 { cluster.map.nodes[0].id } else { add_node(&mut cluster.map, "") };
            let new = add_disk(&mut cluster.map, node, TIB);
            cluster.map = grown(cluster.map.clone());
            assert_eq!(cluster.settle(), []);
            let (low, high) = cluster.spread(ids(&cluster.map).into_iter());
            assert!(high - low <= 5.0, "{nodes:?} at {percent} %: {low} to {high}");
            assert!(cluster.moved * 10 <= cluster.bytes()[&new] * 12, "{nodes:?} at {percent} %: {}", cluster.moved);
        }
    }
}

#[test]
fn a_new_disk_gets_its_share_of_a_nearly_empty_cluster() {
    let mut map = cluster(&[6]);
    let mut cluster = Cluster::new(map.clone(), 50);
    let node = map.nodes[0].id;
    let new = add_disk(&mut map, node, TIB);
    map.disks.iter_mut().for_each(|disk| disk.capacity_bytes *= 100);
    cluster.map = map;
    assert_eq!(cluster.settle(), []);
    assert!(cluster.level(new) > 0.85 * cluster.level(DiskId(1)), "{:?}", cluster.bytes());
}

#[test]
fn a_new_disk_gets_groups_in_a_cluster_of_more_than_3000_disks() {
    const DISKS: u64 = 3_072;
    // The cluster already has the maximum number of groups. Building them with `growth` would take too long for a test.
    let mut map = ClusterMap { target: cluster(&[1; 12]).target, ..bare(&[1; DISKS as usize], &[""]) };
    let (geometry, domain) = (map.target.geometry, map.target.domain);
    for number in 0..GROUPS_PER_GEOMETRY_MAX {
        let disks = (0..12).map(|index| DiskId((number * 12 + index) % DISKS + 1)).collect();
        let id = GroupId(number as u32 + 1);
        map.put_group(PlacementGroup { id, epoch: Epoch(1), geometry, disks, domain, ..PlacementGroup::default() });
    }
    let mut cluster = Cluster::new(map, 50);
    let node = add_node(&mut cluster.map, "");
    let new = add_disk(&mut cluster.map, node, TIB);
    cluster.apply(&cluster.rebalancing(usize::MAX));
    assert!(cluster.level(new) > 45.0, "{}", cluster.level(new));
}

#[test]
fn a_second_disk_in_one_of_six_nodes_relieves_only_the_first() {
    let mut cluster = Cluster::new(cluster(&[1; 6]), 80);
    let node = cluster.map.nodes[2].id;
    let new = add_disk(&mut cluster.map, node, TIB);
    assert_eq!(cluster.settle(), []);
    let (low, high) = cluster.spread([DiskId(3), new].into_iter());
    assert!(low > 37.0 && high < 43.0, "{low} to {high}");
    assert!(cluster.spread((4..=6).map(DiskId)).0 > 75.0, "each group needs a disk in every node");
}

#[test]
fn disks_of_very_different_sizes_are_equally_full() {
    let mut map = ClusterMap::default();
    for place in 0..16 {
        let node = add_node(&mut map, "");
        for size in [1, 2, 4, 8] {
            add_disk(&mut map, node, (size + place % 2) * TIB);
        }
    }
    let mut cluster = Cluster::new(grown(map), 70);
    assert_eq!(cluster.settle(), []);
    let (low, high) = cluster.spread(ids(&cluster.map).into_iter());
    assert!(high - low <= 5.0, "{low} to {high}");
}

#[test]
fn a_huge_disk_gets_no_more_than_one_fragment_of_each_blob() {
    let mut map = bare(&[1; 7], &[""]);
    map.disks[0].capacity_bytes = 100 * TIB;
    let mut cluster = Cluster::new(grown(map), 5);
    assert_eq!(cluster.settle(), []);
    let full_width = cluster.map.groups.iter().filter(|group| group.geometry == geometry(4, 2));
    assert!(full_width.filter(|group| !group.disks.contains(&DiskId(1))).count() <= 1);
    let (low, high) = cluster.spread((2..=7).map(DiskId));
    assert!(high - low <= 5.0, "{low} to {high}");
}

#[test]
fn every_disk_that_can_help_takes_part_in_a_rebuild_and_none_does_more_than_twice_its_share() {
    for nodes in [vec![7], vec![1; 7], vec![1; 9], vec![1; 13], vec![2; 6], vec![3; 8], vec![2; 12]] {
        for dead in [1, 4, 7] {
            let mut cluster = Cluster::new(cluster(&nodes), 40);
            let total = cluster.bytes()[&DiskId(dead)];
            cluster.missing.insert(DiskId(dead));
            let before = cluster.bytes();
            let evacuation = cluster.evacuation(usize::MAX);
            assert_eq!(evacuation.stuck, [], "{nodes:?}");
            cluster.apply(&evacuation.moves);
            assert_eq!(cluster.bytes()[&DiskId(dead)], 0);
            // If the cluster has exactly one node per fragment, only disks in the dead disk's own node can take over.
            let is_bound = nodes.len() == usize::from(cluster.map.target.geometry.fragments());
            let node = cluster.map.disk(DiskId(dead)).expect("on the map").node;
            let helpers = cluster.map.disks.iter().filter(|disk| disk.id.0 != dead && (!is_bound || disk.node == node));
            let taken: Vec<u64> = helpers.map(|disk| cluster.bytes()[&disk.id] - before[&disk.id]).collect();
            let share = total / taken.len() as u64;
            assert!(taken.iter().all(|bytes| *bytes > 0 && *bytes <= 2 * share), "{nodes:?}: {taken:?} of {total}");
        }
    }
}

#[test]
fn planning_again_after_the_moves_plans_nothing() {
    let mut cluster = Cluster::new(cluster(&[2; 8]), 60);
    cluster.missing.insert(DiskId(5));
    let evacuation = cluster.evacuation(usize::MAX);
    cluster.apply(&evacuation.moves);
    assert_eq!(cluster.evacuation(usize::MAX), Evacuation::default());
    let node = add_node(&mut cluster.map, "");
    add_disk(&mut cluster.map, node, TIB);
    cluster.fill();
    let moves = cluster.rebalancing(usize::MAX);
    assert!(!moves.is_empty());
    assert_eq!(cluster.rebalancing(3), moves[..3]);
    cluster.apply(&moves);
    assert_eq!(cluster.rebalancing(usize::MAX), []);
}

#[test]
fn groups_that_lost_most_disks_are_moved_first() {
    let mut cluster = Cluster::new(cluster(&[1; 9]), 60);
    cluster.missing = [DiskId(2), DiskId(6)].into();
    let moves = cluster.evacuation(10).moves;
    let lost = |planned: &PlaceMove| {
        let group = cluster.map.group(planned.group).expect("the group exists");
        group.disks.iter().filter(|disk| cluster.missing.contains(disk)).count()
    };
    assert_eq!(moves.iter().map(lost).collect::<Vec<_>>(), [2; 10]);
}

#[test]
fn a_place_that_is_stuck_says_what_it_needs() {
    for (nodes, expected) in [
        (vec![1], StuckReason::OnlyCopy),
        (vec![2], StuckReason::NeedsDomain),
        (vec![3], StuckReason::NeedsDomain),
        (vec![6], StuckReason::NeedsDomain),
        (vec![1, 1], StuckReason::NeedsDomain),
        (vec![1, 1, 1], StuckReason::NeedsDomain),
        (vec![1; 6], StuckReason::NeedsDomain),
    ] {
        let mut cluster = Cluster::new(cluster(&nodes), 60);
        cluster.map.groups.retain(|group| group.geometry == cluster.map.target.geometry);
        cluster.missing.insert(DiskId(1));
        let evacuation = cluster.evacuation(usize::MAX);
        assert_eq!((evacuation.moves.len(), reasons(&evacuation)), (0, [expected].into()), "{nodes:?}");
        assert_eq!(evacuation.stuck.len(), cluster.map.groups.len());
    }
}

#[test]
fn another_disk_in_the_same_node_takes_over_where_there_is_no_other_node() {
    for nodes in [[2; 2].to_vec(), [2; 3].to_vec(), [2; 6].to_vec()] {
        let mut cluster = Cluster::new(cluster(&nodes), 40);
        cluster.missing.insert(DiskId(1));
        let evacuation = cluster.evacuation(usize::MAX);
        let to: BTreeSet<DiskId> = evacuation
            .moves
            .iter()
            .filter(|planned| cluster.blobs.contains_key(&planned.group))
            .filter(|planned| cluster.map.group(planned.group).is_some_and(|group| group.domain == FailureDomain::Node))
            .map(|planned| planned.to)
            .collect();
        assert_eq!(to, [DiskId(2)].into(), "{nodes:?}");
    }
}

#[test]
fn places_are_stuck_if_no_other_disk_has_room() {
    let mut cluster = Cluster::new(cluster(&[1; 7]), 90);
    cluster.map.disks[3].state = MappedDiskState::Draining;
    let evacuation = cluster.evacuation(usize::MAX);
    assert_eq!(reasons(&evacuation), [StuckReason::NeedsRoom].into());
    cluster.apply(&evacuation.moves);
    assert!(cluster.spread(ids(&cluster.map).into_iter()).1 < 95.5);
}

#[test]
fn only_disks_that_may_take_a_stuck_place_count_as_room() {
    // With six nodes in 4 + 2, only disk 2 can take over from disk 1. The ten other disks have 3.5 TiB of room.
    let mut cluster = Cluster::new(cluster(&[2; 6]), 60);
    cluster.map.disks[0].state = MappedDiskState::Draining;
    let evacuation = cluster.evacuation(usize::MAX);
    assert_eq!(reasons(&evacuation), [StuckReason::NeedsRoom].into());
    assert!(evacuation.room_bytes > 0 && evacuation.stuck.iter().all(|stuck| evacuation.room_bytes < stuck.bytes));
}

#[test]
fn a_group_moves_only_as_many_places_at_once_as_it_has_parity() {
    let mut cluster = Cluster::new(cluster(&[1; 12]), 30);
    cluster.map.groups.retain(|group| group.geometry == geometry(8, 4));
    for _ in 0..6 {
        let node = add_node(&mut cluster.map, "");
        add_disk(&mut cluster.map, node, TIB);
    }
    (0..6).for_each(|disk| cluster.map.disks[disk].state = MappedDiskState::Draining);
    let evacuation = cluster.evacuation(usize::MAX);
    assert_eq!(reasons(&evacuation), [StuckReason::GroupIsBusy].into());
    cluster.apply(&evacuation.moves);
    assert!(cluster.map.groups.iter().all(|group| group.filling.len() == 4));
    assert_eq!(cluster.settle(), []);
    assert!((1..=6).all(|disk| cluster.bytes()[&DiskId(disk)] == 0));
}

#[test]
fn the_only_copy_can_move_while_its_disk_answers() {
    let mut cluster = Cluster::new(cluster(&[1]), 60);
    let node = cluster.map.nodes[0].id;
    let new = add_disk(&mut cluster.map, node, TIB);
    cluster.map.disks[0].state = MappedDiskState::Draining;
    assert_eq!(cluster.settle(), []);
    assert!(cluster.map.groups.iter().all(|group| group.disks == [new]));
}

#[test]
fn a_disk_that_was_missing_for_long_gets_its_places_back() {
    let mut cluster = Cluster::new(cluster(&[1; 9]), 60);
    let before = cluster.bytes()[&DiskId(4)];
    cluster.missing.insert(DiskId(4));
    let moves = cluster.evacuation(usize::MAX).moves;
    cluster.apply(&moves);
    cluster.missing.clear();
    cluster.moved = 0;
    let moves = cluster.rebalancing(usize::MAX);
    cluster.apply(&moves);
    assert_eq!(cluster.settle(), []);
    assert!(cluster.bytes()[&DiskId(4)] * 10 > before * 9);
    assert!(cluster.moved * 10 < before, "{} of {before}", cluster.moved);
}

#[test]
fn after_a_disk_returns_every_combination_of_domains_has_a_group_again() {
    let mut cluster = Cluster::new(cluster(&[1; 6]), 60);
    for disk in [DiskId(4), DiskId(2), DiskId(3)] {
        cluster.missing = [disk].into();
        cluster.settle();
        cluster.missing.clear();
        assert_eq!(cluster.settle(), []);
        let table = table(cluster.map.clone());
        for (down, data) in [(1, 3), (2, 2), (3, 1)] {
            for mask in masks(6, down) {
                assert_eq!(choice(&table, mask, mask), Some((geometry(data, 2), 0)), "{disk}, down: {mask:06b}");
            }
        }
    }
}

#[test]
fn groups_are_spread_over_the_zones_again_once_a_lost_zone_is_replaced() {
    let mut cluster = Cluster::new(grown(bare(&[1; 9], &["a", "b", "c"])), 40);
    let in_one_zone = |cluster: &Cluster| {
        let zones = |group: &PlacementGroup| {
            let mut counts: BTreeMap<String, usize> = BTreeMap::new();
            let zones = group.disks.iter().map(|disk| domain_of(&cluster.map, FailureDomain::Zone, *disk));
            zones.for_each(|zone| *counts.entry(zone).or_default() += 1);
            counts.into_values().max()
        };
        let groups = cluster.map.groups.iter().filter(|group| cluster.blobs.contains_key(&group.id));
        groups.filter_map(zones).max()
    };
    assert_eq!(in_one_zone(&cluster), Some(2));
    [2, 5, 8].into_iter().for_each(|disk| cluster.map.disks[disk].state = MappedDiskState::Draining);
    assert_eq!(cluster.settle(), []);
    assert_eq!(in_one_zone(&cluster), Some(3), "the six fragments must share two zones");
    for _ in 0..3 {
        let node = add_node(&mut cluster.map, "c");
        add_disk(&mut cluster.map, node, TIB);
    }
    assert_eq!(cluster.settle(), []);
    assert_eq!(in_one_zone(&cluster), Some(2));
}

impl Cluster {
    /// Asserts that a new blob gets all its fragments in the widest possible geometry, whichever three disks of six are
    /// down.
    fn assert_has_all_fallbacks(&self) {
        let table = table(self.map.clone());
        let disks: Vec<DiskId> = ids(&self.map).into_iter().filter(|disk| self.map.takes_writes(*disk)).collect();
        for (down, data) in [(1, 3), (2, 2), (3, 1)] {
            for mask in masks(6, down) {
                let up = |disk| disks.iter().position(|other| *other == disk).is_some_and(|bit| mask & 1 << bit == 0);
                let found = table
                    .choose(StorageClass::Standard, &up, &|_| 0, mask, &[])
                    .map(|choice| (choice.group.geometry, choice.missing));
                assert_eq!(found, Some((geometry(data, 2), Vec::new())), "{disks:?}, down: {mask:06b}");
            }
        }
    }

    fn can_lose(&self) -> Vec<u8> {
        danger(&self.map, &|_| false, &self.counts()).expect("the map has all groups").can_lose.into_keys().collect()
    }
}

#[test]
fn any_disks_may_be_down_after_each_disk_was_replaced_in_turn() {
    // The healer may see the removal before the new disk, or both at once. A drain needs the new disk first.
    for (nodes, state, is_seen_early) in [
        (vec![1; 6], MappedDiskState::Gone, true),
        (vec![1; 6], MappedDiskState::Gone, false),
        (vec![1; 6], MappedDiskState::Draining, false),
        (vec![6], MappedDiskState::Gone, true),
        (vec![6], MappedDiskState::Draining, false),
    ] {
        let mut cluster = Cluster::new(cluster(&nodes), 40);
        for old in 0..6 {
            cluster.map.disks[old].state = state;
            if is_seen_early {
                cluster.settle();
            }
            let node = cluster.map.disks[old].node;
            add_disk(&mut cluster.map, node, TIB);
            cluster.map = grown(cluster.map.clone());
            assert_eq!(cluster.settle(), []);
            cluster.map.disks[old].state = MappedDiskState::Gone;
            cluster.assert_has_all_fallbacks();
        }
    }
}

#[test]
fn a_drain_moves_the_outdated_groups_without_a_counted_blob() {
    for disks in [1, 2, 4] {
        let mut map = cluster(&[disks]);
        for _ in 0..6 {
            add_disk(&mut map, NodeId(1), TIB);
        }
        let mut cluster = Cluster::new(grown(map), 0);
        (0..disks).for_each(|disk| cluster.map.disks[disk].state = MappedDiskState::Draining);
        assert_eq!(cluster.settle(), []);
        assert!(cluster.map.disks_in_use().iter().all(|disk| cluster.map.takes_writes(*disk)), "{disks} disks");
    }
}

#[test]
fn a_staged_blob_cannot_count_on_a_place_that_a_drain_abandons() {
    // Each of two nodes has 1 + 1 groups on its own two disks. These groups cannot do without disk 1.
    let mut cluster = Cluster::new(cluster(&[2, 2]), 0);
    cluster.map.disks[0].state = MappedDiskState::Draining;
    assert_eq!(cluster.settle(), []);
    let abandoned = cluster.evacuation(usize::MAX).abandoned;
    assert!(!abandoned.is_empty());
    for place in abandoned {
        let group = cluster.map.group(place.group).expect("the group exists");
        let reliable = group.geometry.indexes().flat_map(|index| cluster.map.reliable_holders(group, index));
        assert_eq!(reliable.collect::<Vec<_>>(), [DiskId(2)]);
    }
}

#[test]
fn the_groups_of_a_moved_disk_are_in_danger_and_take_no_blobs_until_they_are_spread_again() {
    let into_node: fn(&mut ClusterMap) = |map| map.disks[5].node = NodeId(5);
    let into_zone: fn(&mut ClusterMap) = |map| map.nodes[5].zone = "e".into();
    for change in [into_node, into_zone] {
        let mut cluster = Cluster::new(grown(bare(&[1; 6], &["a", "b", "c", "d", "e", "f"])), 40);
        change(&mut cluster.map);
        assert_eq!(cluster.can_lose(), [1]);
        assert!(cluster.settle().iter().all(|(_, _, reason)| *reason == StuckReason::NeedsDomain));
        assert_eq!(cluster.can_lose(), [1]);
        let table = table(cluster.map.clone());
        for random in 0..50 {
            let group = table
                .choose(StorageClass::Standard, &|_| true, &|_| 0, random, &[])
                .expect("five domains are up")
                .group;
            assert!(!(group.disks.contains(&DiskId(5)) && group.disks.contains(&DiskId(6))), "{group:?}");
        }
        let node = add_node(&mut cluster.map, "g");
        add_disk(&mut cluster.map, node, TIB);
        cluster.apply(&cluster.evacuation(usize::MAX).moves);
        assert_eq!(cluster.can_lose(), [1], "the fragments are still on the former disks");
        assert_eq!((cluster.settle(), cluster.can_lose()), (Vec::new(), Vec::new()));
        assert!(cluster.map.groups.iter().all(|group| cluster.map.is_spread(group)));
    }
}

#[test]
fn a_small_cluster_takes_writes_although_all_its_groups_have_a_moved_disk() {
    let mut map = cluster(&[1; 3]);
    map.disks[2].node = NodeId(2);
    assert_eq!(choice(&table(grown(map.clone())), 0, 1), Some((geometry(1, 2), 1)), "one fragment for each node");
    assert_eq!(choice(&table(map), 0b001, 1), None, "one node is below the write floor");

    let mut map = grown(bare(&[1; 3], &["a", "b", "c"]));
    map.nodes.iter_mut().for_each(|node| node.zone.clear());
    assert_eq!(choice(&table(grown(map)), 0, 1), Some((geometry(1, 2), 0)));

    let mut map = cluster(&[1; 2]);
    map.disks[1].node = NodeId(1);
    assert_eq!(choice(&table(grown(map)), 0, 1), Some((geometry(1, 1), 0)));
}

#[test]
fn rebalancing_leaves_a_group_with_a_lost_blob_alone() {
    let mut cluster = Cluster::new(cluster(&[6]), 50);
    add_disk(&mut cluster.map, NodeId(1), TIB);
    let group = cluster.rebalancing(usize::MAX).last().expect("the new disk gets its share").group;
    let mut counts = cluster.counts();
    counts.push(GroupCount { group, missing: geometry(4, 2).indexes().take(3).collect(), blobs: 1 });
    let moves = rebalance(&cluster.map, &cluster.loads(), &counts, usize::MAX);
    assert!(!moves.is_empty() && moves.iter().all(|planned| planned.group != group));
}

/// Something that happens to a cluster.
#[derive(Clone, Copy, Debug)]
enum Event {
    Vanish,
    Return,
    Drain,
    Remove,
    AddDisk,
    AddNode,
    /// The new disks finish filling their places.
    Fill,
}

fn events() -> impl Strategy<Value = Vec<(Event, usize)>> {
    let event = prop_oneof![
        Just(Event::Vanish),
        Just(Event::Return),
        Just(Event::Drain),
        Just(Event::Remove),
        Just(Event::AddDisk),
        Just(Event::AddNode),
        Just(Event::Fill),
    ];
    proptest::collection::vec((event, any::<usize>()), 1..12)
}

impl Cluster {
    /// Applies an event to the disk or node with the number `which`.
    fn happen(&mut self, event: Event, which: usize) {
        let disk = which % self.map.disks.len();
        let id = self.map.disks[disk].id;
        match event {
            Event::Vanish => drop(self.missing.insert(id)),
            Event::Return => drop(self.missing.pop_first()),
            Event::Drain => self.map.disks[disk].state = MappedDiskState::Draining,
            Event::Remove => {
                self.missing.insert(id);
                self.map.disks[disk].state = MappedDiskState::Gone;
            }
            Event::AddDisk => {
                let node = self.map.nodes[which % self.map.nodes.len()].id;
                add_disk(&mut self.map, node, TIB * (1 + which as u64 % 4));
            }
            Event::AddNode => {
                let node = add_node(&mut self.map, &format!("z{}", which % 4));
                add_disk(&mut self.map, node, 4 * TIB);
            }
            Event::Fill => self.fill(),
        }
    }
}

/// Checks the invariants P1, P2 and P3 (see `docs/internals/invariants.md`) for one change of the map.
fn check_change(before: &ClusterMap, after: &ClusterMap) -> Result<(), TestCaseError> {
    for (old, new) in before.groups.iter().zip(&after.groups) {
        let domains: BTreeSet<_> = new.disks.iter().map(|disk| domain_of(after, new.domain, *disk)).collect();
        prop_assert_eq!(domains.len(), new.disks.len(), "two fragments of {} in one domain", new.id);
        prop_assert!(new.filling.len() <= usize::from(new.geometry.parity().max(1)));
        prop_assert!(new.epoch > old.epoch || new.disks == old.disks);
        for index in new.geometry.indexes() {
            let has = new.holders(index, Epoch(0));
            prop_assert!(old.holders(index, Epoch(0)).iter().all(|disk| has.contains(disk)), "a copy was forgotten");
        }
    }
    Ok(())
}

#[test]
fn fallback_groups_come_to_rest_if_a_node_is_too_full_for_them() {
    let nodes: [(&str, &[u64]); 10] = [
        ("z3", &[7, 5, 3]),
        ("z3", &[1, 2, 7]),
        ("z0", &[1, 1]),
        ("z0", &[2, 7]),
        ("z1", &[7]),
        ("z0", &[4, 6, 6]),
        ("z3", &[3]),
        ("z0", &[7, 7, 1]),
        ("z0", &[6, 7]),
        ("z2", &[6, 7, 6]),
    ];
    let mut map = ClusterMap::default();
    for (zone, capacities) in nodes {
        let node = add_node(&mut map, zone);
        for capacity in capacities {
            add_disk(&mut map, node, capacity * TIB);
        }
    }
    let mut cluster = Cluster::new(grown(map), 60);
    for (event, disk) in [(Event::Vanish, 7), (Event::Remove, 13), (Event::Vanish, 3)] {
        cluster.happen(event, disk);
    }
    cluster.map = grown(cluster.map.clone());
    assert_eq!(cluster.settle(), []);
    assert!(cluster.level(DiskId(11)) > 95.0, "zone z1 has room, so the cluster does not show the case");
}

proptest! {
    #![proptest_config(cases(32))]

    #[test]
    fn moves_are_safe_and_terminate_after_any_events(
        bare in clusters(), percent in 0..90u64, events in events(), most in 1..200usize,
    ) {
        let mut cluster = Cluster::new(grown(bare), percent);
        for (event, which) in events {
            cluster.happen(event, which);
            let before = cluster.map.clone();
            let evacuation = cluster.evacuation(most);
            prop_assert!(evacuation.moves.len() <= most);
            cluster.apply(&evacuation.moves);
            check_change(&before, &cluster.map)?;
            let before = cluster.map.clone();
            let moves = cluster.rebalancing(most);
            prop_assert!(moves.len() <= most);
            cluster.apply(&moves);
            check_change(&before, &cluster.map)?;
            for planned in evacuation.moves.iter().chain(&moves) {
                prop_assert!(!cluster.is_leaving(planned.to), "{} takes no writes", planned.to);
            }
        }
        cluster.settle();
        let evacuation = cluster.evacuation(usize::MAX);
        prop_assert!(evacuation.moves.is_empty());
        // Every place that remains on a leaving disk must be reported. Only a group that is not live may abandon one.
        let leaving = |group: &PlacementGroup| group.disks.iter().filter(|disk| cluster.is_leaving(**disk)).count();
        let reported = evacuation.stuck.len() + evacuation.abandoned.len();
        prop_assert_eq!(cluster.map.groups.iter().map(leaving).sum::<usize>(), reported);
        let live = cluster.map.live_groups(&cluster.counts());
        prop_assert!(evacuation.abandoned.iter().all(|place| !live.contains(&place.group)));
    }

    #[test]
    fn alternating_growth_and_moves_converges(bare in clusters(), percent in 0..90u64, events in events()) {
        let mut cluster = Cluster::new(grown(bare), percent);
        for (event, which) in events {
            cluster.happen(event, which);
        }
        for _ in 0..3 {
            let Some(growth) = crate::growth::growth(&cluster.map) else { return Ok(()) };
            cluster.map.grow(growth);
            cluster.settle();
        }
        let growth = crate::growth::growth(&cluster.map).expect("a disk takes writes");
        prop_assert!(growth.groups.is_empty(), "{} more groups", growth.groups.len());
    }
}
