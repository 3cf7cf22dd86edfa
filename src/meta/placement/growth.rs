//! Finds the placement groups that a cluster still lacks, for example after disks were added.

use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, GroupId};

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup, PlacementTarget};
use crate::geometry_rule::{next_target, smaller_geometries};
use crate::group_builder::{GeometryRole, GroupBuilder};
use crate::limits::GROUPS_WITH_POOLS_MAX;
use crate::pool::Pool;
use crate::topology::Topology;

/// An addition to the cluster map.
///
/// The process that proposes the change computes this value and puts it into the command. The members of the root shard
/// must not compute the value while they apply the command: members that run different releases might build different
/// groups from the same map.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Growth {
    /// The best placement for new blobs of the default pool from now on.
    pub target: PlacementTarget,
    /// The other pools whose targets change.
    pub class_targets: Vec<(StorageClass, PlacementTarget)>,
    /// New groups. Their ids continue after the map's highest id. A long list may be added to the map in several steps.
    pub groups: Vec<PlacementGroup>,
}

/// Returns each pool's new target and missing groups, both for the target geometry and for its smaller fallback
/// geometries. Returns `None` if no disk takes writes.
///
/// Existing groups stay as they are. Once the missing groups are added, a second call finds none.
pub fn growth(map: &ClusterMap) -> Option<Growth> {
    let mut found = Growth { target: map.target, class_targets: Vec::new(), groups: Vec::new() };
    for pool in map.pools() {
        let Some(target) = next_target(map, pool) else { continue };
        let next = found.groups.last().or_else(|| map.groups.last()).map_or(GroupId(1), |group| group.id.next());
        let groups = Grower { map, pool: Pool { target, ..pool }, next, groups: Vec::new() }.missing_groups();
        if pool.is_default() {
            found.target = target;
        } else if map.groups.len() + found.groups.len() + groups.len() > GROUPS_WITH_POOLS_MAX {
            continue;
        } else if target != pool.target {
            found.class_targets.push((pool.class, target));
        }
        found.groups.extend(groups);
    }
    map.disks.iter().any(|disk| map.takes_writes(disk.id)).then_some(found)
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
    /// The pool, with its new target.
    pool: Pool<'a>,
    /// Id of the next new group.
    next: GroupId,
    groups: Vec<PlacementGroup>,
}

impl Grower<'_> {
    fn missing_groups(mut self) -> Vec<PlacementGroup> {
        let (map, pool, target) = (self.map, self.pool, self.pool.target);
        let topology = Topology::new(map, pool.label, target.domain);
        let is_spread = |group: &PlacementGroup| group.domain >= target.domain;
        self.add(&topology, target, GeometryRole::Target, is_spread);
        // After many disks were relabelled, every group may have to wait for the planner. A few new groups take the
        // writes until then.
        let is_mixed = |group: &PlacementGroup| group.disks.iter().any(|disk| map.is_foreign(group, *disk));
        if map.groups.iter().any(|group| pool.has(group) && group.geometry == target.geometry && is_mixed(group)) {
            self.add(&topology, target, GeometryRole::Smaller, |group| is_spread(group) && !is_mixed(group));
        }
        for geometry in smaller_geometries(target.geometry) {
            self.add(&topology, PlacementTarget { geometry, ..target }, GeometryRole::Smaller, is_spread);
        }
        if target.needs_both_nodes() {
            let on_one_node = PlacementTarget { domain: FailureDomain::Disk, ..target };
            for node in &map.nodes {
                let is_here = |disk: &DiskId| map.disk(*disk).is_some_and(|disk| disk.node == node.id);
                let is_on_node = |group: &PlacementGroup| group.disks.iter().all(is_here) && map.is_spread(group);
                self.add(&Topology::of_node(map, pool.label, node.id), on_one_node, GeometryRole::Smaller, is_on_node);
            }
        }
        self.groups
    }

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
        let existing = self.map.groups.iter().filter(|group| self.pool.has(group)).filter(counts);
        existing.for_each(|group| builder.add_existing(&group.disks));
        for disks in builder.build() {
            let (id, epoch) = (self.next, self.map.restored_epoch.next());
            let (class, label) = (self.pool.class, self.pool.label.to_owned());
            let group = PlacementGroup { id, epoch, geometry, disks, domain, class, label, ..Default::default() };
            self.groups.push(group);
            self.next = id.next();
        }
    }
}

impl ClusterMap {
    /// Adds `growth` to the map. The epoch rises if anything changes.
    pub fn grow(&mut self, growth: Growth) {
        if growth.target != self.target || !growth.class_targets.is_empty() || !growth.groups.is_empty() {
            self.epoch = self.epoch.next();
        }
        self.target = growth.target;
        growth.class_targets.into_iter().for_each(|(class, target)| self.set_target(class, target));
        growth.groups.into_iter().for_each(|group| self.put_group(group));
    }
}
