//! Finds the places of a group that share a failure domain, against invariant P1 in docs/internals/invariants.md.
//!
//! The planner never makes such a group. But an operator can put the disk of a dead node into a running node, or change
//! the zone of a node. An example: disks 5 and 6 hold fragments 1 and 4 of a group, and are both in node 5 now. Place 4
//! is then *doubled*: its fragments do not help against the failure of a node.

use cairn_types::planted::Bug;
use cairn_types::{DiskId, FragmentIndex, FragmentSet, NodeId};

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup};

#[derive(PartialEq, Eq)]
enum Domain<'a> {
    Disk(DiskId),
    Node(NodeId),
    Zone(&'a str),
}

impl ClusterMap {
    /// Returns whether the present disks of the group are in distinct failure domains. Disks that are gone are ignored.
    pub fn is_spread(&self, group: &PlacementGroup) -> bool {
        self.doubled_places(group, group.domain, FragmentSet::EMPTY).is_empty()
    }

    /// Returns the places whose present disk is in the same domain of this `kind` as the disk of an earlier place. The
    /// places in `ignored` do not count.
    pub fn doubled_places(&self, group: &PlacementGroup, kind: FailureDomain, ignored: FragmentSet) -> FragmentSet {
        let places = group.geometry.indexes().zip(group.disks.iter().copied());
        self.doubled(kind, places.filter(|(index, _)| !ignored.contains(*index)))
    }

    /// Returns how many more failure domains a blob of the group can lose, if the blob lacks the fragments in `lost`.
    /// Returns `None` if the blob cannot be read. The former disks of a place count, because they hold its older
    /// fragments until the place is whole.
    pub fn spare_domains(&self, group: &PlacementGroup, lost: FragmentSet) -> Option<u8> {
        let spare = group.geometry.parity().checked_sub(lost.count())?;
        let left = group.geometry.indexes().filter(|index| !lost.contains(*index));
        let holders =
            left.flat_map(|index| group.holders(index, group.epoch).into_iter().map(move |disk| (index, disk)));
        Some(spare.saturating_sub(self.doubled(group.domain, holders).count()))
    }

    /// Returns the disks of the group that share their failure domain with another of its disks.
    pub fn disks_in_one_domain(&self, group: &PlacementGroup) -> Vec<DiskId> {
        let domain = |disk: &DiskId| self.domain_of(*disk, group.domain);
        let is_shared = |disk: &&DiskId| {
            domain(disk).is_some() && group.disks.iter().any(|other| other != *disk && domain(other) == domain(disk))
        };
        group.disks.iter().filter(is_shared).copied().collect()
    }

    fn doubled(&self, kind: FailureDomain, holders: impl Iterator<Item = (FragmentIndex, DiskId)>) -> FragmentSet {
        let (mut seen, mut doubled) = (Vec::new(), FragmentSet::EMPTY);
        for (index, disk) in holders {
            let Some(domain) = self.domain_of(disk, kind) else { continue };
            if seen.iter().any(|(other, theirs)| *other != index && *theirs == domain) {
                doubled.insert(index);
            }
            seen.push((index, domain));
        }
        doubled
    }

    /// Returns the failure domain of a disk, or `None` if the disk is gone.
    fn domain_of(&self, disk: DiskId, kind: FailureDomain) -> Option<Domain<'_>> {
        let node = self.node_of(disk).filter(|_| !self.is_gone(disk))?;
        Some(match kind {
            _ if Bug::MovedDiskIgnored.is_planted() => Domain::Disk(disk),
            FailureDomain::Disk => Domain::Disk(disk),
            FailureDomain::Node => Domain::Node(node.id),
            FailureDomain::Zone => Domain::Zone(&node.zone),
        })
    }
}
