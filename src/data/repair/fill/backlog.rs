//! Finds out whether blobs lack fragments because of one storage node. This is the node's "backlog". A restarted node
//! uses the answer to decide when to report that it is ready.
//!
//! Only lost fragments count as backlog. A new disk that takes over places from working disks has no backlog, because
//! the former disks keep their copies meanwhile.

use std::collections::BTreeSet;

use cairn_metadata::{MetadataError, PlaceName};
use cairn_placement::{ClusterMap, PlacementGroup};
use cairn_runtime::{Instant, boxed};
use cairn_types::{DiskId, FragmentIndex, GroupCount, NodeId};

use super::{Filler, name_of};

/// The reason why blobs lack fragments on a node. The variants are ordered from the least to the most serious.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Backlog {
    /// The node has tried to rebuild the fragments, and can do no more for now.
    Exhausted,
    /// The cluster has two nodes, and some blobs have all their fragments on the other node, for example because they
    /// were written while this node was down.
    OnOtherNode,
    /// This disk works, but has not received the fragments yet.
    Filling(DiskId),
    /// This disk is missing or was removed, and its fragments are not rebuilt yet.
    LostDisk(DiskId),
}

impl Filler {
    /// Returns the node's most serious kind of backlog and the number of blobs that it affects, or `None` if the node
    /// has caught up. Asks all shards for their counts of blobs. `working` is the set of the node's readable disks.
    #[boxed]
    pub async fn backlog(
        &self,
        working: &BTreeSet<DiskId>,
        deadline: Instant,
    ) -> Result<Option<(Backlog, u64)>, MetadataError> {
        // Fetch the counts before the map. The map is then newer, so it has every group that occurs in the counts.
        let counts = self.client.all_group_counts(deadline).await?;
        let (_, map) = self.client.cluster_map(deadline).await?.unwrap_or_default();
        Ok(NodeView { map: &map, node: self.node, working, exhausted: self.work.exhausted_places() }.backlog(&counts))
    }
}

/// The facts from which the backlog of one node is computed.
struct NodeView<'a> {
    map: &'a ClusterMap,
    node: NodeId,
    working: &'a BTreeSet<DiskId>,
    /// Places in which the filler can do no more for now.
    exhausted: BTreeSet<PlaceName>,
}

impl NodeView<'_> {
    fn backlog(&self, counts: &[GroupCount]) -> Option<(Backlog, u64)> {
        let all: Vec<_> = counts.iter().filter_map(|count| Some((self.of_count(count)?, count.blobs))).collect();
        let (worst, _) = *all.iter().max()?;
        Some((worst, all.iter().filter(|(backlog, _)| *backlog == worst).map(|(_, blobs)| blobs).sum()))
    }

    /// Returns this node's most serious backlog for the blobs in `count`, which all share a group and lack the same
    /// fragments.
    fn of_count(&self, count: &GroupCount) -> Option<Backlog> {
        let group = self.map.group(count.group).filter(|_| count.blobs > 0)?;
        let lost = self.map.lost_places(group, &|_| false).union(count.missing);
        if lost.count() > group.geometry.parity() {
            // These blobs are lost for good. Do not count them as backlog, or the node would never become ready.
            return None;
        }
        let is_on_other_node = self.map.target_of(group).needs_both_nodes()
            && self.map.could_be_safer(group)
            && !group.disks.iter().any(|disk| self.owns(*disk));
        let holders = group.geometry.indexes().flat_map(|index| group.holders(index, group.epoch));
        let lost_disks = holders.filter(|disk| self.owns(*disk) && !self.working.contains(disk)).map(Backlog::LostDisk);
        let lost_places = group.geometry.indexes().filter(|index| lost.contains(*index));
        let filling = lost_places.filter_map(|index| self.of_lost_place(group, index));
        lost_disks.chain(filling).chain(is_on_other_node.then_some(Backlog::OnOtherNode)).max()
    }

    fn of_lost_place(&self, group: &PlacementGroup, index: FragmentIndex) -> Option<Backlog> {
        let disk = group.disks.get(usize::from(index.get())).filter(|disk| self.owns(**disk))?;
        let is_exhausted = self.exhausted.contains(&name_of(group, index.get())?);
        Some(if is_exhausted { Backlog::Exhausted } else { Backlog::Filling(*disk) })
    }

    fn owns(&self, disk: DiskId) -> bool {
        self.map.disk(disk).is_some_and(|disk| disk.node == self.node)
    }
}

#[cfg(test)]
mod tests {
    use cairn_placement::{MappedDisk, MappedDiskState, MappedNode};
    use cairn_types::Geometry;

    use super::{Backlog, ClusterMap, DiskId, FragmentIndex, GroupCount, NodeId, NodeView, PlacementGroup, name_of};

    fn index(number: u8) -> FragmentIndex {
        map().groups[0].geometry.index(number).unwrap()
    }

    /// Returns seven nodes with a disk each. The first six disks form a group.
    fn map() -> ClusterMap {
        let mut map = ClusterMap::default();
        for number in 1..=7 {
            map.put_node(MappedNode { id: NodeId(number), ..MappedNode::default() });
            map.put_disk(MappedDisk { id: DiskId(number), node: NodeId(number), ..MappedDisk::default() });
        }
        let (geometry, disks) = (Geometry::new(4, 2).unwrap(), (1..=6).map(DiskId).collect());
        map.put_group(PlacementGroup { geometry, disks, ..PlacementGroup::default() });
        map
    }

    fn five_blobs_without(fragments: &[u8]) -> [GroupCount; 1] {
        [GroupCount { blobs: 5, missing: fragments.iter().copied().map(index).collect(), ..GroupCount::default() }]
    }

    #[test]
    fn a_node_waits_only_for_its_own_fragments_that_can_be_rebuilt() {
        let (map, working) = (map(), [DiskId(1)].into());
        let mut view = NodeView { map: &map, node: NodeId(1), working: &working, exhausted: [].into() };
        assert_eq!(view.backlog(&five_blobs_without(&[0])), Some((Backlog::Filling(DiskId(1)), 5)));
        assert_eq!(view.backlog(&five_blobs_without(&[1])), None);
        assert_eq!(view.backlog(&five_blobs_without(&[0, 1, 2])), None);
        view.exhausted.extend(name_of(&map.groups[0], 0));
        assert_eq!(view.backlog(&five_blobs_without(&[0])), Some((Backlog::Exhausted, 5)));
    }

    #[test]
    fn a_move_is_a_backlog_only_if_the_former_disk_is_lost() {
        let (mut map, working) = (map(), [DiskId(7)].into());
        let backlog = |map: &ClusterMap, node| {
            let view = NodeView { map, node: NodeId(node), working: &working, exhausted: [].into() };
            view.backlog(&five_blobs_without(&[])).map(|(backlog, _)| backlog)
        };
        map.groups[0].give_place(index(0), DiskId(7));
        assert_eq!(backlog(&map, 7), None, "the new node receives its share");
        map.disks[0].state = MappedDiskState::Gone;
        assert_eq!(backlog(&map, 7), Some(Backlog::Filling(DiskId(7))));
        assert_eq!(backlog(&map, 1), Some(Backlog::LostDisk(DiskId(1))));
        map.groups[0].filling.clear();
        assert_eq!((backlog(&map, 1), backlog(&map, 7)), (None, None));
    }
}
