//! Tests of the whole crate, most of them with random input.

mod choices;
mod dangers;
mod encodings;
mod geometries;
mod groups;
mod moves;
mod pools;
mod shards;
mod tolerances;

use std::sync::Arc;

use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, Geometry, GroupId, NodeId};

use crate::choose::PlacementTable;
use crate::cluster_map::{ClusterMap, MappedDisk, MappedNode};
use crate::growth::growth;

pub(super) const TIB: u64 = 1 << 40;

pub(super) fn geometry(data: u8, parity: u8) -> Geometry {
    Geometry::new(data, parity).expect("valid")
}

pub(super) fn add_node(map: &mut ClusterMap, zone: &str) -> NodeId {
    let id = NodeId(map.nodes.len() as u64 + 1);
    map.put_node(MappedNode { id, zone: zone.into(), ..MappedNode::default() });
    id
}

pub(super) fn add_disk(map: &mut ClusterMap, node: NodeId, capacity_bytes: u64) -> DiskId {
    let id = DiskId(map.disks.len() as u64 + 1);
    map.put_disk(MappedDisk { id, node, capacity_bytes, ..MappedDisk::default() });
    id
}

/// Creates a map without groups. `nodes` gives the number of disks per node. The nodes are assigned to the `zones`
/// round-robin.
pub(super) fn bare(nodes: &[usize], zones: &[&str]) -> ClusterMap {
    let mut map = ClusterMap::default();
    for (place, disks) in nodes.iter().enumerate() {
        let node = add_node(&mut map, zones[place % zones.len()]);
        for _ in 0..*disks {
            add_disk(&mut map, node, TIB);
        }
    }
    map
}

/// Adds all placement groups that the disks of the map make possible.
pub(super) fn grown(mut map: ClusterMap) -> ClusterMap {
    let growth = growth(&map).expect("some disk takes writes");
    map.grow(growth);
    map
}

/// Creates a map with all its groups. For example, `&[2; 6]` gives six nodes with two disks each.
pub(super) fn cluster(nodes: &[usize]) -> ClusterMap {
    grown(bare(nodes, &[""]))
}

pub(super) fn table(map: ClusterMap) -> PlacementTable {
    PlacementTable::new(Arc::new(map))
}

/// Chooses a group while some nodes are down, and returns its geometry and the number of missing fragments. Bit 0 of
/// `down` stands for node 1.
pub(super) fn choice(table: &PlacementTable, down: u64, random: u64) -> Option<(Geometry, usize)> {
    let up = |disk| table.map().node_of(disk).is_some_and(|node| down & 1 << (node.id.0 - 1) == 0);
    let choice = table.choose(StorageClass::Standard, &up, &|_| 0, random, &[] as &[GroupId])?;
    Some((choice.group.geometry, choice.missing.len()))
}

/// Lists all bit masks of length `nodes` with `count` bits set.
pub(super) fn masks(nodes: u32, count: u32) -> impl Iterator<Item = u64> {
    (0..1u64 << nodes).filter(move |mask| mask.count_ones() == count)
}

/// Configures proptest without a regression file, which would clutter the source tree. The failing input is printed.
pub(super) fn cases(cases: u32) -> proptest::test_runner::Config {
    proptest::test_runner::Config { cases, failure_persistence: None, ..Default::default() }
}
