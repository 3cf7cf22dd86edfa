//! Finds the placement groups that a cluster still lacks, for example after disks were added.

use cairn_types::{DiskId, GroupId};

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup, PlacementTarget};
use crate::geometry_rule::{next_target, smaller_geometries};
use crate::group_builder::{GeometryRole, GroupBuilder};
use crate::topology::Topology;

/// An addition to the cluster map.
///
/// The process that proposes the change computes this value and puts it into the command. The members of the root shard
/// must not compute the value while they apply the command: members that run different releases might build different
/// groups from the same map.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Growth {
    /// The best placement for new blobs from now on.
    pub target: PlacementTarget,
    /// New groups. Their ids continue after the map's highest id. A long list may be added to the map in several steps.
    pub groups: Vec<PlacementGroup>,
}

/// Returns the new target and the groups that are missing, both for the target geometry and for its smaller fallback
/// geometries. Returns `None` if no disk takes writes.
///
/// Existing groups stay as they are. Once the missing groups are added, a second call finds none.
pub fn growth(map: &ClusterMap) -> Option<Growth> {
    let target = next_target(map)?;
    let mut grower =
        Grower { map, next: map.groups.last().map_or(GroupId(1), |group| group.id.next()), groups: vec![] };
    let topology = Topology::new(map, target.domain);
    let is_spread = |group: &PlacementGroup| group.domain >= target.domain;
    grower.add(&topology, target, GeometryRole::Target, is_spread);
    for geometry in smaller_geometries(target.geometry) {
        grower.add(&topology, PlacementTarget { geometry, ..target }, GeometryRole::Smaller, is_spread);
    }
    if target.needs_both_nodes() {
        let on_one_node = PlacementTarget { domain: FailureDomain::Disk, ..target };
        for node in &map.nodes {
            let is_here = |disk: &DiskId| map.disk(*disk).is_some_and(|disk| disk.node == node.id);
            let is_on_node = |group: &PlacementGroup| group.disks.iter().all(is_here) && map.is_spread(group);
            grower.add(&Topology::of_node(map, node.id), on_one_node, GeometryRole::Smaller, is_on_node);
        }
    }
    Some(Growth { target, groups: grower.groups })
}

impl PlacementTarget {
    /// Returns whether this is the target of a two-node cluster, in which each blob needs both nodes. While one node is
    /// down, blobs go to two disks of the other node, and are spread over both nodes later.
    pub fn needs_both_nodes(&self) -> bool {
        self.geometry.fragments() == 2 && self.domain > FailureDomain::Disk
    }
}

struct Grower<'a> {
    map: &'a ClusterMap,
    /// Id of the next new group.
    next: GroupId,
    groups: Vec<PlacementGroup>,
}

impl Grower<'_> {
    /// Builds the missing groups on the disks of `topology`. An existing group of the same geometry counts towards the
    /// required number if `serves` returns true for it.
    fn add(
        &mut self,
        topology: &Topology,
        wanted: PlacementTarget,
        role: GeometryRole,
        serves: impl Fn(&PlacementGroup) -> bool,
    ) {
        let PlacementTarget { geometry, domain } = wanted;
        let mut builder = GroupBuilder::new(topology, geometry, role);
        let counts =
            |group: &&PlacementGroup| group.geometry == geometry && serves(group) && !self.map.is_broken(group);
        let existing = self.map.groups.iter().filter(counts);
        existing.for_each(|group| builder.add_existing(&group.disks));
        for disks in builder.build() {
            let (id, epoch) = (self.next, self.map.restored_epoch.next());
            self.groups.push(PlacementGroup { id, epoch, geometry, disks, domain, ..PlacementGroup::default() });
            self.next = id.next();
        }
    }
}

impl ClusterMap {
    /// Adds `growth` to the map. The epoch rises if anything changes.
    pub fn grow(&mut self, growth: Growth) {
        if growth.target != self.target || !growth.groups.is_empty() {
            self.epoch = self.epoch.next();
        }
        self.target = growth.target;
        growth.groups.into_iter().for_each(|group| self.put_group(group));
    }
}
