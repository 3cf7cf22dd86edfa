//! Chooses the geometry that fits the number of failure domains, and finds blobs that should be re-encoded with a
//! better geometry.

use cairn_types::Geometry;

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup, PlacementTarget};
use crate::pool::Pool;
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
        data @ 9.. => vec![data - 2, data - 4, 4, 2, 1],
        data => (1..data).rev().collect(),
    };
    let smaller = |data| Geometry::new(data, target.parity()).expect("a narrower form of a valid geometry is valid");
    widths.into_iter().map(smaller).collect()
}

/// Returns the [best target](ClusterMap::fitting_target_of) for the default pool.
pub fn fitting_target(map: &ClusterMap) -> Option<PlacementTarget> {
    map.fitting_target_of(map.default_pool())
}

/// Returns the target that `pool` should have from now on, or `None` if too few of its disks take writes.
///
/// The target is never downgraded automatically, even after the loss of a node. Until a new node is added, blobs are
/// written with the smaller geometries, and nothing that is stored has to be encoded again. To give up the old target,
/// an administrator sets the map's target to [`fitting_target`].
pub(crate) fn next_target(map: &ClusterMap, pool: Pool<'_>) -> Option<PlacementTarget> {
    let quality =
        |target: &PlacementTarget| (target.domain > FailureDomain::Disk, target.geometry.fragments(), target.domain);
    let fitting = map.fitting_target_of(pool)?;
    Some(if quality(&fitting) < quality(&pool.target) { pool.target } else { fitting })
}

impl ClusterMap {
    /// Returns the best target (geometry and kind of failure domain) for the disks of `pool` that take writes. Returns
    /// `None` if there are no such disks, or too few for a geometry that an operator has chosen.
    ///
    /// With a single node, each disk is a failure domain, so the groups do not survive the loss of the node. With more
    /// nodes, the number of nodes determines the geometry. The fragments of a blob then lie in distinct zones if there
    /// are enough zones. Otherwise they lie in distinct nodes, spread evenly over the zones.
    pub fn fitting_target_of(&self, pool: Pool<'_>) -> Option<PlacementTarget> {
        let disks = || self.disks.iter().filter(|disk| disk.label == pool.label && self.takes_writes(disk.id));
        let nodes = distinct(disks().map(|disk| disk.node));
        let zones = distinct(nodes.iter().filter_map(|node| self.node(*node)).map(|node| &node.zone)).len();
        let natural = geometry_of(if nodes.len() > 1 { nodes.len() } else { disks().count() })?;
        let geometry = if pool.is_fixed { pool.target.geometry } else { natural };
        let fragments = usize::from(geometry.fragments());
        let domain = match fragments.max(2) {
            needed if zones >= needed => FailureDomain::Zone,
            needed if nodes.len() >= needed => FailureDomain::Node,
            _ => FailureDomain::Disk,
        };
        (disks().count() >= fragments).then_some(PlacementTarget { geometry, domain })
    }

    /// Returns whether the cluster could store the group's blobs more safely. There are two cases. In the first, the
    /// group has 0 or 1 parity fragments, and the target has more than the group. In the second, the group is on a
    /// single node, and the target spans several nodes. Such blobs come from a smaller cluster, or were written while a
    /// node was down. They count as below full redundancy.
    pub fn could_be_safer(&self, group: &PlacementGroup) -> bool {
        let (parity, target) = (group.geometry.parity(), self.target_of(group));
        let is_on_one_node = group.domain == FailureDomain::Disk && target.domain > FailureDomain::Disk;
        is_on_one_node || parity < 2 && parity < target.geometry.parity()
    }

    /// Returns whether the group's blobs should be encoded again for the current target. There are three reasons: they
    /// [could be safer](Self::could_be_safer), they take at least a third more space than new blobs, or the cluster has
    /// become too small for their geometry.
    ///
    /// Blobs in 4 + 2 are left as they are when the target becomes 8 + 4: rewriting a whole cluster would gain too
    /// little.
    ///
    /// A group is judged by the target of its own pool. It is also outdated if its class was mapped to other disks, or
    /// if an operator has chosen another geometry for its class.
    pub fn is_outdated(&self, group: &PlacementGroup) -> bool {
        let pool = self.pool_of(group.class);
        let (old, new) = (group.geometry, pool.target.geometry);
        if !pool.has(group) || pool.is_fixed && old != new {
            return true;
        }
        // The space that a geometry needs is `fragments / data`, for example 6 / 4 for 4 + 2. The old and the new
        // fraction are compared by cross-multiplying, to stay with integers.
        let space = |of: Geometry, per: Geometry| u32::from(of.fragments()) * u32::from(per.data());
        let wastes_space = 3 * space(old, new) >= 4 * space(new, old);
        let demands_more = old.fragments() > new.fragments() || group.domain > pool.target.domain;
        let has_domains =
            || Topology::new(self, pool.label, group.domain).domains.len() >= usize::from(old.fragments());
        self.could_be_safer(group) || wastes_space || demands_more && !has_domains()
    }
}
