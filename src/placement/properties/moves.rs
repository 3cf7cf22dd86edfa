//! Checks the plans that move places to other disks.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::{DiskId, Epoch, FragmentIndex, FragmentSet, GroupCount, GroupId};
use proptest::prelude::{any, prop_assert, prop_assert_eq, prop_oneof, proptest};
use proptest::strategy::{Just, Strategy};
use proptest::test_runner::TestCaseError;

use super::groups::{clusters, domain_of};
use super::{TIB, add_disk, add_node, bare, cases, choice, cluster, geometry, grown, masks, table};
use crate::cluster_map::{ClusterMap, FailureDomain, MappedDiskState, PlacementGroup};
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

/// Checks the invariants P1, P2 and P3 (see `docs/architecture.md`) for one change of the map.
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
        // Every place that remains on a leaving disk must be reported as stuck.
        let leaving = |group: &PlacementGroup| group.disks.iter().filter(|disk| cluster.is_leaving(**disk)).count();
        let live = cluster.map.live_groups(&cluster.counts());
        let groups = cluster.map.groups.iter().filter(|group| live.contains(&group.id));
        prop_assert_eq!(groups.map(leaving).sum::<usize>(), evacuation.stuck.len());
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
