//! Checks the target of a cluster: the geometry and the kind of failure domain for new blobs. Also checks which groups
//! are outdated. The blobs of such groups should be encoded again.

use cairn_types::DiskId;

use super::{TIB, add_disk, add_node, bare, cluster, geometry, grown};
use crate::cluster_map::{ClusterMap, FailureDomain, MappedDiskState, PlacementGroup};
use crate::geometry_rule::fitting_target;

fn group(data: u8, parity: u8, domain: FailureDomain) -> PlacementGroup {
    PlacementGroup { geometry: geometry(data, parity), domain, ..PlacementGroup::default() }
}

fn add_nodes(map: &mut ClusterMap, count: usize) {
    for _ in 0..count {
        let node = add_node(map, "");
        add_disk(map, node, TIB);
    }
}

#[test]
fn after_losing_a_node_the_target_stays_until_an_administrator_lowers_it() {
    let mut map = cluster(&[1; 6]);
    map.disks[5].state = MappedDiskState::Gone;
    let mut map = grown(map);
    assert_eq!(map.target.geometry, geometry(4, 2));
    assert!(!map.is_outdated(&map.groups[0]), "the group waits for a disk in a sixth node");
    map.target = fitting_target(&map).expect("five disks take writes");
    let map = grown(map);
    assert_eq!(map.target.geometry, geometry(2, 2));
    assert!(map.is_outdated(&map.groups[0]), "4 + 2 does not fit on five nodes");
}

#[test]
fn a_second_node_makes_nodes_the_failure_domains() {
    let mut map = cluster(&[12]);
    assert_eq!((map.target.geometry, map.target.domain), (geometry(8, 4), FailureDomain::Disk));
    add_nodes(&mut map, 1);
    let map = grown(map);
    assert_eq!((map.target.geometry, map.target.domain), (geometry(1, 1), FailureDomain::Node));
    assert!(map.could_be_safer(&map.groups[0]), "one failed node would destroy all fragments");
}

#[test]
fn after_growth_old_groups_are_outdated_if_they_are_unsafe_or_waste_space() {
    let on_nodes = |nodes: usize| grown(bare(&vec![1; nodes], &[""]));
    for (nodes, old, could_be_safer, is_outdated) in [
        (2, geometry(1, 0), true, true),
        (3, geometry(1, 1), true, true),
        (4, geometry(1, 2), false, true),
        (6, geometry(2, 2), false, true),
        (6, geometry(3, 2), false, false),
        (6, geometry(4, 2), false, false),
        (12, geometry(4, 2), false, false),
        (12, geometry(2, 2), false, true),
        (12, geometry(4, 4), false, true),
        (12, geometry(6, 4), false, false),
    ] {
        let (map, group) = (on_nodes(nodes), group(old.data(), old.parity(), FailureDomain::Node));
        assert_eq!((map.could_be_safer(&group), map.is_outdated(&group)), (could_be_safer, is_outdated), "{old}");
    }
}

#[test]
fn a_wide_group_is_not_outdated_while_its_disks_suffice() {
    let mut map = cluster(&[1; 12]);
    map.target = cluster(&[1; 11]).target;
    assert!(!map.is_outdated(&map.groups[0]));
    map.disks.iter_mut().filter(|disk| disk.id == DiskId(4)).for_each(|disk| disk.state = MappedDiskState::Draining);
    assert!(map.is_outdated(&map.groups[0]));
}
