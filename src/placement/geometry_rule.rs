//! Chooses the geometry that fits the number of failure domains, and finds blobs that should be re-encoded with a
//! better geometry.

use cairn_types::Geometry;

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup, PlacementTarget};
use crate::topology::{Topology, distinct};

/// Returns the target geometry for a number of failure domains, or `None` for 0.
///
/// With three or more domains, writes continue while any one domain is down. Both 4+2 and 8+4 take 1.5 times the size
/// of the data. 4+2 survives the loss of any two domains. 8+4 survives the loss of any four, but needs twelve domains.
pub fn geometry_of(domains: usize) -> Option<Geometry> {
    let (data, parity) = match domains {
        0 => return None,
        1 => (1, 0),
        2 => (1, 1),
        3 => (1, 2),
        4..=5 => (2, 2),
        6..=11 => (4, 2),
        _ => (8, 4),
    };
    Some(Geometry::new(data, parity).expect("within the bounds of a geometry"))
}

/// Lists the fallback geometries, best first. They are used while `target` needs more domains than are up. They have
/// the same parity as `target`, so their blobs survive the same number of losses.
pub fn smaller_geometries(target: Geometry) -> Vec<Geometry> {
    // For 8+4, skip the geometries with 7, 5 and 3 data fragments. Their groups would enlarge the map and save little
    // disk space.
    let widths: Vec<u8> = match target.data() {
        8 => vec![6, 4, 2, 1],
        data => (1..data).rev().collect(),
    };
    let smaller = |data| Geometry::new(data, target.parity()).expect("a narrower form of a valid geometry is valid");
    widths.into_iter().map(smaller).collect()
}

/// Returns the best target (geometry and kind of failure domain) for the disks of `map` that take writes. Returns
/// `None` if there are no such disks.
///
/// With a single node, each disk is a failure domain, so the groups do not survive the loss of the node. With more
/// nodes, the number of nodes determines the geometry. The fragments of a blob then lie in distinct zones if there are
/// enough zones. Otherwise they lie in distinct nodes, spread evenly over the zones.
pub fn fitting_target(map: &ClusterMap) -> Option<PlacementTarget> {
    let disks: Vec<_> = map.disks.iter().filter(|disk| map.takes_writes(disk.id)).collect();
    let nodes: Vec<_> = distinct(disks.iter().map(|disk| disk.node));
    if nodes.len() <= 1 {
        return Some(PlacementTarget { geometry: geometry_of(disks.len())?, domain: FailureDomain::Disk });
    }
    let geometry = geometry_of(nodes.len())?;
    let zones = distinct(nodes.iter().filter_map(|node| map.node(*node)).map(|node| &node.zone)).len();
    let enough = zones >= usize::from(geometry.fragments());
    Some(PlacementTarget { geometry, domain: if enough { FailureDomain::Zone } else { FailureDomain::Node } })
}

/// Returns the target that the cluster should have from now on, or `None` if no disk takes writes.
///
/// The target is never downgraded automatically, even after the loss of a node. Until a new node is added, blobs are
/// written with the smaller geometries, and nothing that is stored has to be encoded again. To give up the old target,
/// an administrator sets the map's target to [`fitting_target`].
pub(crate) fn next_target(map: &ClusterMap) -> Option<PlacementTarget> {
    let quality =
        |target: &PlacementTarget| (target.domain > FailureDomain::Disk, target.geometry.fragments(), target.domain);
    let fitting = fitting_target(map)?;
    Some(if quality(&fitting) < quality(&map.target) { map.target } else { fitting })
}

impl ClusterMap {
    /// Returns whether the cluster could store the group's blobs more safely. There are two cases. In the first, the
    /// group has 0 or 1 parity fragments, and the target has more than the group. In the second, the group is on a
    /// single node, and the target spans several nodes. Such blobs come from a smaller cluster, or were written while a
    /// node was down. They count as below full redundancy.
    pub fn could_be_safer(&self, group: &PlacementGroup) -> bool {
        let parity = group.geometry.parity();
        let is_on_one_node = group.domain == FailureDomain::Disk && self.target.domain > FailureDomain::Disk;
        is_on_one_node || parity < 2 && parity < self.target.geometry.parity()
    }

    /// Returns whether the group's blobs should be encoded again for the current target. There are three reasons: they
    /// [could be safer](Self::could_be_safer), they take at least a third more space than new blobs, or the cluster has
    /// become too small for their geometry.
    ///
    /// Blobs in 4 + 2 are left as they are when the target becomes 8 + 4: rewriting a whole cluster would gain too
    /// little.
    pub fn is_outdated(&self, group: &PlacementGroup) -> bool {
        let (old, new) = (group.geometry, self.target.geometry);
        // The space that a geometry needs is `fragments / data`, for example 6 / 4 for 4 + 2. The old and the new
        // fraction are compared by cross-multiplying, to stay with integers.
        let space = |of: Geometry, per: Geometry| u32::from(of.fragments()) * u32::from(per.data());
        let wastes_space = 3 * space(old, new) >= 4 * space(new, old);
        let demands_more = old.fragments() > new.fragments() || group.domain > self.target.domain;
        let has_domains = || Topology::new(self, group.domain).domains.len() >= usize::from(old.fragments());
        self.could_be_safer(group) || wastes_space || demands_more && !has_domains()
    }
}
