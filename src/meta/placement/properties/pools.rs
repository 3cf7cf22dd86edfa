//! Checks that writes, growth and moves stay inside their pool.

use std::collections::BTreeMap;

use cairn_types::record::Record;
use cairn_types::s3::StorageClass::{self, Glacier, Standard, StandardIa};
use cairn_types::{DiskId, Geometry, GroupCount, MIB, NodeId};
use proptest::prelude::{any, proptest};

use super::{TIB, add_disk, cases, cluster, geometry, grown, table};
use crate::{
    ClassRequest, ClusterMap, DiskLoad, MappedDiskState, Narrowing, PlacementGroup, PoolRefusal, StuckReason, danger,
    evacuate, growth, rebalance,
};

fn pool(label: &str, geometry: Option<Geometry>) -> ClassRequest {
    ClassRequest::Pool { label: label.to_owned(), geometry }
}

fn disks(numbers: impl IntoIterator<Item = u64>) -> Vec<DiskId> {
    numbers.into_iter().map(DiskId).collect()
}

/// Returns a cluster with two disks in each node. The disks with even numbers have just been given to `STANDARD_IA`.
fn two_pools(nodes: u64, cold: Option<Geometry>) -> ClusterMap {
    let mut map = cluster(&vec![2; nodes as usize]);
    map.label_disks(&disks((1..=nodes).map(|node| 2 * node)), "hdd", Narrowing::Refused).unwrap();
    map.set_class(StandardIa, pool("hdd", cold), None).unwrap();
    map
}

fn full_width(map: &ClusterMap) -> impl Iterator<Item = &PlacementGroup> {
    map.groups.iter().filter(|group| group.geometry == map.target_of(group).geometry)
}

fn counts(map: &ClusterMap) -> Vec<GroupCount> {
    full_width(map).map(|group| GroupCount { group: group.id, blobs: 100, ..GroupCount::default() }).collect()
}

/// Returns loads in which cold blobs are twenty times as large as the others.
fn loads(map: &ClusterMap) -> BTreeMap<DiskId, DiskLoad> {
    let load = |disk| {
        let own = full_width(map).filter(|group| group.disks.contains(&disk));
        let used_bytes = own.map(|group| if group.class == Standard { 200 * MIB } else { 4_000 * MIB }).sum();
        (disk, DiskLoad { capacity_bytes: TIB, used_bytes, takes_writes: true })
    };
    map.disks.iter().map(|disk| disk.id).filter(|disk| !map.is_gone(*disk)).map(load).collect()
}

/// Plans and finishes moves until there are none, and checks each. Returns why the remaining places are stuck.
fn settle(map: &mut ClusterMap) -> Vec<StuckReason> {
    for _ in 0..50 {
        let (loads, counts) = (loads(map), counts(map));
        let plan = evacuate(map, &loads, &counts, &|_, disk| !map.takes_writes(disk), usize::MAX);
        let moves = if plan.moves.is_empty() { rebalance(map, &loads, &counts, usize::MAX) } else { plan.moves };
        if moves.is_empty() {
            return plan.stuck.iter().map(|stuck| stuck.reason).collect();
        }
        map.move_places(&moves);
        for planned in moves {
            let group = map.group(planned.group).unwrap();
            assert_eq!(map.label_of(planned.to), group.label);
            assert!(map.is_spread(group));
        }
        map.groups.iter_mut().for_each(|group| group.filling.clear());
    }
    panic!("the moves never end");
}

proptest! {
    #![proptest_config(cases(12))]

    #[test]
    fn a_blob_is_written_only_to_the_disks_of_its_pool(nodes in 2..8u64, down in any::<[u16; 32]>(), random: u64) {
        let map = two_pools(nodes, None);
        assert_eq!(ClusterMap::decode(map.encode()).as_ref(), Ok(&map));
        assert!(growth(&map).unwrap().groups.is_empty());
        let table = table(map);
        for (class, remainder) in [(Standard, 1), (Glacier, 1), (StandardIa, 0)] {
            let choose = |up: &dyn Fn(DiskId) -> bool| table.choose(class, up, &|_| 0, random, &[]);
            let alone = choose(&|disk| disk.0 % 2 == remainder).expect("the pool needs no other disks");
            assert_eq!((alone.group.geometry, alone.missing.len()), (table.map().target.geometry, 0));
            assert_eq!(choose(&|disk| disk.0 % 2 != remainder), None, "a full pool does not spill");
            for choice in down.iter().filter_map(|down| choose(&|disk| down & 1 << disk.0 == 0)) {
                let mut places = choice.group.geometry.indexes().zip(&choice.group.disks);
                assert!(places.all(|(index, disk)| choice.missing.contains(&index) || disk.0 % 2 == remainder));
            }
        }
    }

    #[test]
    fn relabelling_healing_and_balancing_keep_the_pools_apart(nodes in 4..8u64, lost in 1..9u64) {
        let mut map = two_pools(nodes, Some(geometry(3, 1)));
        assert_eq!(settle(&mut map), []);
        let old = map.disk(DiskId(lost)).unwrap().clone();
        map.disks[lost as usize - 1].state = MappedDiskState::Gone;
        settle(&mut map);
        let new = add_disk(&mut map, old.node, TIB);
        map.disks.last_mut().unwrap().label.clone_from(&old.label);
        let mut map = grown(map);
        assert_eq!(settle(&mut map), []);
        for group in &map.groups {
            assert!(group.disks.iter().all(|disk| *disk != old.id && map.label_of(*disk) == group.label));
        }
        let loads = loads(&map);
        let peers = loads.iter().filter(|(disk, _)| map.label_of(**disk) == old.label);
        assert!(3 * loads[&new].used_bytes > 2 * peers.map(|(_, load)| load.used_bytes).max().unwrap());
    }
}

#[test]
fn a_pool_that_lacks_a_disk_waits_and_takes_none_from_another_pool() {
    let mut map = two_pools(6, None);
    settle(&mut map);
    map.disks[1].state = MappedDiskState::Gone;
    let stuck = settle(&mut map);
    assert!(!stuck.is_empty() && stuck.iter().all(|reason| *reason == StuckReason::NeedsDomain));
}

#[test]
fn a_group_is_judged_by_its_own_pool() {
    // In the default pool, 5+1 would be too unsafe, and 1+2 too wasteful.
    for cold in [geometry(5, 1), geometry(1, 2)] {
        let map = two_pools(6, Some(cold));
        assert!(full_width(&map).all(|group| !map.is_outdated(group)));
        assert!(danger(&map, &|_| false, &counts(&map)).unwrap().can_lose.is_empty());
    }
}

#[test]
fn a_new_mapping_outdates_the_old_groups_and_the_old_mapping_uses_them_again() {
    let (first, cold) = (two_pools(6, Some(geometry(5, 1))), Some(geometry(5, 1)));
    let tier = ClassRequest::Tier("far".into());
    for request in [pool("hdd", Some(geometry(4, 1))), pool("", cold), tier, ClassRequest::Default] {
        let mut map = first.clone();
        map.set_class(StandardIa, request, None).unwrap();
        assert!(full_width(&first).all(|group| map.is_outdated(group) == (group.class == StandardIa)));
        let groups = map.groups.len();
        map.set_class(StandardIa, pool("hdd", cold), None).unwrap();
        assert!(map.groups.len() == groups && full_width(&first).all(|group| !map.is_outdated(group)));
    }
}

#[test]
fn a_pool_grows_with_its_own_disks_and_narrows_only_on_request() {
    let mut map = cluster(&[9]);
    map.label_disks(&disks(7..=9), "hdd", Narrowing::Refused).unwrap();
    map.set_class(StandardIa, pool("hdd", None), None).unwrap();
    map.set_class(Glacier, pool("hdd", Some(geometry(2, 1))), None).unwrap();
    let targets = |map: &ClusterMap| map.pools().map(|pool| pool.target.geometry.to_string()).collect::<Vec<_>>();
    assert_eq!(targets(&map), ["4+2", "1+2", "2+1"]);
    let more = [(); 3].map(|()| add_disk(&mut map, NodeId(1), TIB));
    map.label_disks(&more, "hdd", Narrowing::Refused).unwrap();
    assert_eq!(targets(&map), ["4+2", "4+2", "2+1"]);
    (map.disks[0].state, map.disks[11].state) = (MappedDiskState::Gone, MappedDiskState::Gone);
    map.set_class(StandardIa, pool("hdd", None), None).unwrap();
    assert_eq!(targets(&map), ["4+2", "4+2", "2+1"]);
    map.narrow_pools(&disks([12]));
    assert_eq!(targets(&map), ["4+2", "2+2", "2+1"]);
}

#[test]
fn a_refused_change_names_its_reason_and_changes_nothing() {
    let mut before = cluster(&[3, 2, 2, 2, 1, 1]);
    before.label_disks(&disks([1, 2]), "local", Narrowing::Refused).unwrap();
    before.label_disks(&disks([4, 6, 8]), "hdd", Narrowing::Refused).unwrap();
    before.set_class(Glacier, pool("hdd", Some(geometry(2, 1))), None).unwrap();
    let refusal = |change: &dyn Fn(&mut ClusterMap) -> Result<(), PoolRefusal>| {
        let mut map = before.clone();
        let text = change(&mut map).unwrap_err().to_string();
        assert_eq!(map, before);
        text
    };
    let set = |class: StorageClass, label, wanted| refusal(&|map| map.set_class(class, pool(label, wanted), None));
    let label = |ids: &[u64], label, narrowing| refusal(&|map| map.label_disks(&disks(ids.to_vec()), label, narrowing));
    for (text, expected) in [
        (set(Standard, "hdd", None), "STANDARD always"),
        (set(StandardIa, "hhd", None), "no active disks with the label hhd"),
        (set(StandardIa, "local", None), "all in one node"),
        (set(StandardIa, "", Some(geometry(8, 4))), "needs 12 nodes that have disks without a label, and has only 6"),
        (set(StandardIa, "", Some(geometry(4, 0))), "one disk would destroy"),
        (set(StandardIa, "", Some(geometry(1, 5))), "too wide"),
        (label(&[11], "7", Narrowing::Allowed), "is not a label"),
        (label(&[12], "hdd", Narrowing::Allowed), "disk 12 is unknown"),
        (label(&[11], "hdd", Narrowing::Refused), "5 would be left: add some, or pass --narrower to change to 2+2"),
        (label(&[3, 5, 7, 9, 10, 11], "hdd", Narrowing::Allowed), "0 would be left"),
        (label(&[4], "", Narrowing::Allowed), "GLACIER in 2+1 needs 3 nodes"),
    ] {
        assert!(text.contains(expected), "{text}");
    }
}
