//! Corrects a map that was restored from a backup, because places may have moved after the backup was taken.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::{DiskId, Epoch, FragmentIndex, GroupId};

use crate::cluster_map::{ClusterMap, FailureDomain, Filling, PlacementGroup};

/// Counts *stray* fragments by group, place and disk. A fragment is stray if it was found only on disks where the map
/// does not expect it.
#[derive(Default, Debug)]
pub struct StrayFragments(BTreeMap<GroupId, BTreeMap<FragmentIndex, FragmentsByDisk>>);

type FragmentsByDisk = BTreeMap<DiskId, u64>;

impl StrayFragments {
    pub fn add(&mut self, group: GroupId, index: FragmentIndex, disk: DiskId) {
        *self.0.entry(group).or_default().entry(index).or_default().entry(disk).or_default() += 1;
    }

    /// Changes the map so that readers find the stray fragments. Each place goes to the disk that has most of the
    /// place's stray fragments. But if the group would then have two disks in one failure domain, no place of the group
    /// moves.
    ///
    /// Whether or not a place moves, several disks might have its fragments. Those that do not get the place become its
    /// former disks, even if they do not answer now (P3 in docs/internals/invariants.md).
    pub fn put_on(&self, map: &mut ClusterMap) {
        for (id, places) in &self.0 {
            let Some(before) = map.group(*id) else { continue };
            // The field `since` is the epoch in which a disk got its place. If that is the group's current epoch, a
            // filler assumes that the disk has no blobs from earlier epochs. A disk with stray fragments does have such
            // blobs, so `since` must be lower than the group's new epoch. That is why the epoch is raised twice.
            let since = before.epoch.next();
            let mut group = PlacementGroup { epoch: since.next(), ..before.clone() };
            for (index, found) in places {
                let (fullest, _) = found.iter().max_by_key(|(_, count)| **count).expect("`add` has named a disk");
                group.disks[usize::from(index.get())] = *fullest;
            }
            if !is_spread(map, &group) {
                group.disks.clone_from(&before.disks);
            }
            group.filling.retain(|filling| places.keys().all(|index| index.get() != filling.index));
            for (index, found) in places {
                let mut former: BTreeSet<DiskId> = before.holders(*index, before.epoch).into_iter().collect();
                former.retain(|disk| !map.is_gone(*disk));
                former.extend(found.keys());
                former.remove(&group.disks[usize::from(index.get())]);
                if !former.is_empty() {
                    let former = former.into_iter().collect();
                    group.filling.push(Filling { index: index.get(), former, since, ..Filling::default() });
                }
            }
            group.filling.sort_by_key(|filling| filling.index);
            map.put_group(group);
        }
    }
}

impl ClusterMap {
    /// Makes a group forget each former disk that is gone, if the group is [broken](Self::is_broken).
    ///
    /// A map from a backup can call a group broken (too many disks lost) although the data was moved off those disks
    /// after the backup. A readable blob in the group shows that this has happened. Call this function if you find one.
    ///
    /// After this call, the map no longer shows that fragments might be lost, so the caller must record the missing
    /// fragments of each blob. Filling the places goes on as usual.
    ///
    /// Does nothing in a cluster that was never restored. There, the map knows where all fragments are, and admitting
    /// a removed disk again may still save the group's other blobs.
    pub fn mend_broken_group(&mut self, id: GroupId) {
        if self.restored_epoch == Epoch::default() {
            return;
        }
        let Some(mut group) = self.group(id).filter(|group| self.is_broken(group)).cloned() else { return };
        for filling in &mut group.filling {
            filling.former.retain(|disk| !self.is_gone(*disk));
        }
        self.put_group(group);
    }
}

/// Returns whether the disks of the group are in distinct failure domains (P1 in docs/internals/invariants.md).
fn is_spread(map: &ClusterMap, group: &PlacementGroup) -> bool {
    let nodes = group.disks.iter().filter_map(|disk| map.node_of(*disk));
    let domains = match group.domain {
        FailureDomain::Disk => BTreeSet::from_iter(&group.disks).len(),
        FailureDomain::Node => nodes.map(|node| node.id).collect::<BTreeSet<_>>().len(),
        FailureDomain::Zone => nodes.map(|node| &node.zone).collect::<BTreeSet<_>>().len(),
    };
    domains == group.disks.len()
}

#[cfg(test)]
mod tests {
    use cairn_types::{Geometry, NodeId};

    use super::{ClusterMap, DiskId, FailureDomain, GroupId, PlacementGroup, StrayFragments};
    use crate::cluster_map::{MappedDisk, MappedNode};

    /// Corrects the map, and returns the disks that might have a place's fragments. The disk that now has the place
    /// comes first. The place was on disk 10, and its fragment turns up on the disk `found`. The group's other place is
    /// on disk 20. Disks 20 and 21 share a node.
    fn holders_after(found: u64) -> Vec<u64> {
        let mut map = ClusterMap::default();
        for disk in [10, 20, 21, 30] {
            map.put_node(MappedNode { id: NodeId(disk / 10), ..MappedNode::default() });
            map.put_disk(MappedDisk { id: DiskId(disk), node: NodeId(disk / 10), ..MappedDisk::default() });
        }
        let (geometry, disks) = (Geometry::new(1, 1).unwrap(), vec![DiskId(10), DiskId(20)]);
        map.put_group(PlacementGroup { geometry, disks, domain: FailureDomain::Node, ..PlacementGroup::default() });
        let (mut strays, index) = (StrayFragments::default(), geometry.index(0).unwrap());
        strays.add(GroupId(0), index, DiskId(found));
        strays.put_on(&mut map);
        map.groups[0].holders(index, map.groups[0].epoch).iter().map(|disk| disk.0).collect()
    }

    #[test]
    fn a_place_goes_to_the_disk_that_has_its_fragments() {
        assert_eq!(holders_after(30), [30, 10]);
    }

    #[test]
    fn a_disk_in_the_domain_of_another_place_only_becomes_a_former_disk() {
        assert_eq!(holders_after(21), [10, 21]);
    }
}
