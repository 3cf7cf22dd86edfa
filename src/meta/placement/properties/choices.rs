//! Checks which placement group is chosen for a new blob, especially while failure domains are down.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, GroupId, NodeState};
use proptest::prelude::{any, prop_assert, proptest};

use super::{TIB, add_disk, bare, cases, choice, cluster, geometry, grown, masks, table};
use crate::cluster_map::MappedDiskState;
use crate::group_builder::mix;

#[test]
fn with_all_nodes_up_blobs_get_the_target_geometry() {
    for (nodes, data, parity) in
        [(1, 1, 0), (2, 1, 1), (3, 1, 2), (4, 2, 2), (5, 2, 2), (6, 4, 2), (11, 4, 2), (12, 8, 4)]
    {
        let table = table(cluster(&vec![1; nodes]));
        for random in 0..20 {
            assert_eq!(choice(&table, 0, random), Some((geometry(data, parity), 0)), "{nodes} nodes");
        }
    }
}

#[test]
fn with_up_to_three_of_six_nodes_down_the_widest_geometry_that_fits_is_chosen() {
    for disks in [1, 3] {
        let table = table(cluster(&[disks; 6]));
        for (down, data) in [(1, 3), (2, 2), (3, 1)] {
            for mask in masks(6, down) {
                assert_eq!(choice(&table, mask, mask), Some((geometry(data, 2), 0)), "down: {mask:06b}");
            }
        }
        masks(6, 4).for_each(|mask| assert_eq!(choice(&table, mask, 0), None));
    }
}

#[test]
fn with_a_single_node_each_disk_is_a_failure_domain() {
    let table = table(cluster(&[6]));
    assert!(table.map().groups.iter().all(|group| group.is_flagged()));
    for mask in masks(6, 2) {
        let up = |disk: DiskId| mask & 1 << (disk.0 - 1) == 0;
        let choice = table.choose(StorageClass::Standard, &up, &|_| 0, mask, &[]).expect("four of six are up");
        assert_eq!((choice.group.geometry, choice.missing.len()), (geometry(2, 2), 0));
    }
}

#[test]
fn with_one_of_three_nodes_down_two_of_three_copies_are_written() {
    let table = table(cluster(&[1, 1, 1]));
    for mask in masks(3, 1) {
        let up = |disk: DiskId| mask & 1 << (disk.0 - 1) == 0;
        let choice = table
            .choose(StorageClass::Standard, &up, &|_| 0, 5, &[])
            .expect("two of three disks reach the write floor");
        assert_eq!(choice.group.geometry, geometry(1, 2));
        let missing: Vec<DiskId> =
            choice.missing.iter().map(|index| choice.group.disks[usize::from(index.get())]).collect();
        assert_eq!(missing, [DiskId(u64::from(mask.trailing_zeros()) + 1)]);
    }
    masks(3, 2).for_each(|mask| assert_eq!(choice(&table, mask, 0), None));
}

#[test]
fn with_three_or_more_nodes_one_failed_node_never_stops_writes() {
    for nodes in 3..=20 {
        let table = table(cluster(&vec![1; nodes]));
        masks(nodes as u32, 1).for_each(|mask| assert!(choice(&table, mask, 1).is_some(), "{nodes}: {mask:b}"));
    }
}

#[test]
fn clusters_of_six_to_sixteen_nodes_keep_a_complete_group_with_two_or_three_nodes_down() {
    for nodes in 6..=16 {
        let table = table(cluster(&vec![1; nodes]));
        for mask in masks(nodes as u32, 2).chain(masks(nodes as u32, 3)) {
            let (_, missing) = choice(&table, mask, mask).unwrap_or_else(|| panic!("{nodes} nodes, down: {mask:b}"));
            assert_eq!(missing, 0, "{nodes} nodes, down: {mask:b}");
        }
    }
}

#[test]
fn losing_one_of_three_zones_never_stops_writes() {
    let zones = ["a", "b", "c"];
    for nodes in (3..=24).step_by(3) {
        let table = table(grown(bare(&vec![2; nodes], &zones)));
        for zone in zones {
            let up = |disk| table.map().node_of(disk).is_some_and(|node| node.zone != zone);
            assert!(
                table.choose(StorageClass::Standard, &up, &|_| 0, 3, &[]).is_some(),
                "{nodes} nodes, zone {zone} down"
            );
        }
    }
}

#[test]
fn excluded_groups_are_not_chosen_again() {
    let table = table(cluster(&[2; 6]));
    let mut tried: Vec<GroupId> = Vec::new();
    while let Some(choice) = table.choose(StorageClass::Standard, &|_| true, &|_| 0, 9, &tried) {
        assert!(!tried.contains(&choice.group.id));
        tried.push(choice.group.id);
    }
    assert_eq!(tried.len(), table.map().groups.len());
}

#[test]
fn disks_that_take_no_writes_are_passed_over() {
    let mut map = cluster(&[1; 7]);
    map.disks[0].state = MappedDiskState::Fenced;
    map.nodes[1].state = NodeState::Draining;
    let table = table(map);
    for random in 0..200 {
        let choice =
            table.choose(StorageClass::Standard, &|_| true, &|_| 0, random, &[]).expect("five of seven take writes");
        assert!(choice.missing.is_empty() && choice.group.disks.iter().all(|disk| disk.0 > 2));
    }
}

#[test]
fn a_group_without_parity_takes_no_blobs_once_its_disk_is_gone() {
    let mut map = cluster(&[1]);
    let lost = map.groups[0].id;
    map.disks[0].state = MappedDiskState::Gone;
    let node = map.nodes[0].id;
    add_disk(&mut map, node, TIB);
    let map = grown(map);
    let table = table(map);
    let choice = table.choose(StorageClass::Standard, &|_| true, &|_| 0, 1, &[]).expect("there is a new disk");
    assert!(choice.group.id > lost && choice.group.disks == [DiskId(2)]);
}

#[test]
fn while_one_of_two_nodes_is_down_blobs_go_to_two_disks_of_the_other() {
    let table = table(cluster(&[2, 3]));
    let nodes_of = |down: u64, random| {
        let up = |disk| table.map().node_of(disk).is_some_and(|node| node.id.0 != down);
        let choice =
            table.choose(StorageClass::Standard, &up, &|_| 0, random, &[]).expect("the other node has two disks");
        assert_eq!((choice.group.geometry, choice.missing.len()), (geometry(1, 1), 0));
        assert_eq!(table.map().could_be_safer(choice.group), down != 0, "the blob is spread later");
        choice.group.disks.iter().filter_map(|disk| table.map().node_of(*disk)).map(|node| node.id.0).collect()
    };
    for random in 0..50 {
        let both: BTreeSet<u64> = nodes_of(0, random);
        assert_eq!(both.len(), 2);
        assert_eq!(nodes_of(1, random), BTreeSet::from([2]));
        assert_eq!(nodes_of(2, random), BTreeSet::from([1]));
    }
}

#[test]
fn with_one_of_two_nodes_down_writes_need_two_disks_on_the_other_node() {
    let table = table(cluster(&[1, 2]));
    assert!(choice(&table, 0b01, 0).is_some());
    assert!(choice(&table, 0b10, 0).is_none(), "one copy is too few to acknowledge");
}

#[test]
fn emptier_disks_get_more_blobs() {
    let table = table(cluster(&[1; 9]));
    let filled = |disk: DiskId| if disk.0 == 1 { 90 } else { 50 };
    let mut written: BTreeMap<DiskId, u32> = BTreeMap::new();
    for random in 0..6000 {
        let choice = table.choose(StorageClass::Standard, &|_| true, &filled, mix(random), &[]).expect("all are up");
        choice.group.disks.iter().for_each(|disk| *written.entry(*disk).or_default() += 1);
    }
    // Of two random groups, the emptier one is chosen. Disk 1 is the fullest disk, and is in 2/3 of the groups. So it
    // gets a blob only if both groups contain it, which happens in 4/9 of the cases.
    assert!((2400..3000).contains(&written[&DiskId(1)]), "{written:?}");
    assert!(written.iter().all(|(disk, count)| disk.0 == 1 || *count > 3500), "{written:?}");
}

#[test]
fn choices_spread_over_all_disks() {
    let table = table(cluster(&[2; 9]));
    let mut written: BTreeMap<DiskId, u32> = BTreeMap::new();
    for random in 0..6000 {
        let choice = table.choose(StorageClass::Standard, &|_| true, &|_| 0, random, &[]).expect("all are up");
        choice.group.disks.iter().for_each(|disk| *written.entry(*disk).or_default() += 1);
    }
    assert_eq!(written.len(), 18);
    assert!(written.values().all(|count| (1600..2400).contains(count)), "{written:?}");
}

proptest! {
    #![proptest_config(cases(64))]

    #[test]
    fn a_chosen_group_can_reach_the_write_floor(
        nodes in 1..14usize, disks in 1..4usize, down in any::<u64>(), random in any::<u64>(),
    ) {
        let table = table(cluster(&vec![disks; nodes]));
        let up = |disk: DiskId| down.rotate_right(disk.0 as u32) & 3 != 0;
        if let Some(choice) = table.choose(StorageClass::Standard, &up, &|_| 0, random, &[]) {
            let group = choice.group;
            let written = usize::from(group.geometry.fragments()) - choice.missing.len();
            prop_assert!(written >= usize::from(group.geometry.write_floor()));
            let missing: BTreeSet<u8> = choice.missing.iter().map(|index| index.get()).collect();
            for (index, disk) in group.geometry.indexes().zip(&group.disks) {
                prop_assert!(up(*disk) != missing.contains(&index.get()));
            }
        } else {
            let hit = |disks: &[DiskId], floor: u8| disks.iter().filter(|disk| up(**disk)).count() < usize::from(floor);
            prop_assert!(table.map().groups.iter().all(|group| hit(&group.disks, group.geometry.fragments())));
        }
    }
}
