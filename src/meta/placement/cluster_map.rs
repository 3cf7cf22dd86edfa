//! Nodes, disks and placement groups. The root shard stores this map, and gateways hold a copy.
//!
//! All lists are ordered by id. [`ClusterMap::put_node`], [`ClusterMap::put_disk`] and [`ClusterMap::put_group`] keep
//! the order.

use std::collections::BTreeSet;

use cairn_types::record::{record, record_enum};
use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, Epoch, FragmentIndex, Geometry, GroupCount, GroupId, NodeId, NodeState};

use crate::pool::ClassMapping;

record! {
    #[derive(Eq)]
    pub struct MappedNode {
        1 => pub id: NodeId,
        /// Nodes of the same zone may fail together. Nodes without a zone (empty text) count as one zone.
        2 => pub zone: String,
        3 => pub state: NodeState,
        /// Name given by the operator. The node's certificate contains it.
        4 => pub name: String,
        /// `host:port` of the storage service, or empty if the node has none.
        5 => pub storage_address: String,
        /// `host:port` of the metadata service, or empty if the node has none.
        6 => pub metadata_address: String,
    }
}

record_enum! {
    /// The state that the cluster has assigned to a disk. It mirrors the catalog's `DiskState`, but its variants are
    /// stored with different numbers.
    pub enum MappedDiskState {
        /// The disk takes fragments.
        1 => Active,
        /// The disk hands its fragments over to others and takes nothing new.
        2 => Draining,
        /// A sync failed. The disk still serves verified reads, but accepts no writes until an administrator admits it
        /// again.
        3 => Fenced,
        /// The disk will not come back. Its id is never used again.
        4 => Gone,
    }
}

record! {
    #[derive(Eq)]
    pub struct MappedDisk {
        1 => pub id: DiskId,
        /// The node that the disk is mounted on.
        2 => pub node: NodeId,
        /// The disk's size. Its only purpose is to put a large disk into more groups than a small disk.
        3 => pub capacity_bytes: u64,
        4 => pub state: MappedDiskState,
        /// Set by an operator, such as `hdd`. Empty for the disks of the default pool.
        5 => pub label: String,
    }
}

record_enum! {
    /// The unit that fails as a whole. Spreading fragments over larger units is safer.
    pub enum FailureDomain {
        /// The fragments of a blob are on different disks of one node, so a failure of that node makes all of them
        /// unavailable. Such a group is called "flagged". It is exempt from invariant P1 in
        /// `docs/internals/invariants.md`.
        1 => Disk,
        2 => Node,
        3 => Zone,
    }
}

impl FailureDomain {
    /// Returns the word for several domains of this kind.
    pub fn plural(self) -> &'static str {
        match self {
            Self::Disk => "disks",
            Self::Node => "nodes",
            Self::Zone => "zones",
        }
    }
}

record! {
    /// A place that was reassigned to a new disk. The new disk may not have all of the place's fragments yet.
    #[derive(Eq)]
    pub struct Filling {
        /// The fragment index that identifies the place within its group.
        1 => pub index: u8,
        /// Disks that held the place before, newest first and without duplicates. They keep their fragments until the
        /// new disk has all of them. Disks that are gone stay in the list, to show that fragments may have been lost
        /// with them.
        2 => pub former: Vec<DiskId>,
        /// The group's epoch at which the current disk was given the place.
        3 => pub since: Epoch,
    }
}

record! {
    #[derive(Eq)]
    pub struct PlacementGroup {
        1 => pub id: GroupId,
        /// Version of the list of disks. Only grows.
        2 => pub epoch: Epoch,
        /// Geometry of the blobs in this group.
        3 => pub geometry: Geometry,
        /// The disks of fragment 0, 1, and so on.
        4 => pub disks: Vec<DiskId>,
        /// The kind of failure domain. No two disks of the group are in the same domain of this kind.
        5 => pub domain: FailureDomain,
        /// Places that are still being filled, ordered by index.
        6 => pub filling: Vec<Filling>,
        /// The class for whose pool the group was built; `STANDARD` for the default pool.
        7 => pub class: StorageClass,
        /// The label of the disks that may hold the group's places.
        8 => pub label: String,
    }
}

impl PlacementGroup {
    /// Returns whether the failure of one node may destroy more than one fragment of a blob.
    pub fn is_flagged(&self) -> bool {
        self.domain == FailureDomain::Disk && self.disks.len() > 1
    }
}

record! {
    /// The best placement for new blobs. A new blob gets a smaller geometry only while the target geometry needs more
    /// failure domains than are up.
    #[derive(Copy, Eq)]
    pub struct PlacementTarget without unknown {
        1 => pub geometry: Geometry,
        /// The kind of failure domain. No two fragments of a blob lie in the same domain of this kind.
        2 => pub domain: FailureDomain,
    }
}

record! {
    /// Everything that placement depends on.
    #[derive(Eq)]
    pub struct ClusterMap {
        /// Version of the map. Only grows.
        1 => pub epoch: Epoch,
        2 => pub nodes: Vec<MappedNode>,
        3 => pub disks: Vec<MappedDisk>,
        4 => pub groups: Vec<PlacementGroup>,
        /// The target of the default pool.
        5 => pub target: PlacementTarget,
        /// New groups start with an epoch above this one. The field is set when the metadata is restored from a backup.
        /// A restore forgets the groups that were made after the backup, so new groups reuse their ids. Disks might
        /// still remember the epochs of the forgotten groups, and would refuse writes with lower epochs.
        6 => pub restored_epoch: Epoch,
        /// The storage classes that have settings, ordered by class.
        7 => pub classes: Vec<ClassMapping>,
    }
}

impl ClusterMap {
    pub fn node(&self, id: NodeId) -> Option<&MappedNode> {
        find(&self.nodes, id, |node| node.id)
    }

    pub fn disk(&self, id: DiskId) -> Option<&MappedDisk> {
        find(&self.disks, id, |disk| disk.id)
    }

    pub fn group(&self, id: GroupId) -> Option<&PlacementGroup> {
        find(&self.groups, id, |group| group.id)
    }

    /// Returns the node that `disk` is mounted on.
    pub fn node_of(&self, disk: DiskId) -> Option<&MappedNode> {
        self.node(self.disk(disk)?.node)
    }

    /// Returns the groups that have published blobs, and the groups that are not [retired](Self::is_retired). A disk of
    /// such a group can leave only when another disk has taken over its place.
    pub fn live_groups(&self, counts: &[GroupCount]) -> BTreeSet<GroupId> {
        let used = counts.iter().filter(|count| count.blobs > 0).map(|count| count.group);
        let usable = self.groups.iter().filter(|group| !self.is_retired(group));
        used.chain(usable.map(|group| group.id)).collect()
    }

    /// Returns whether no blob stays in the group for good, because the group is broken or outdated. An outdated group
    /// may still get blobs: as a fallback while disks are down, or from an upload that began before the cluster grew.
    pub fn is_retired(&self, group: &PlacementGroup) -> bool {
        self.is_broken(group) || self.is_outdated(group)
    }

    /// Returns the disks on which a blob that is not published yet may count for its fragment `index`.
    ///
    /// A drain does not wait for an [abandoned place](crate::AbandonedPlace). So in a retired group, a draining disk
    /// counts only once another disk is taking over its place.
    pub fn reliable_holders(&self, group: &PlacementGroup, index: FragmentIndex) -> Vec<DiskId> {
        let present = group.disks.get(usize::from(index.get())).copied();
        let may_leave = |disk: DiskId| Some(disk) == present && self.is_draining(disk) && self.is_retired(group);
        let mut holders = group.holders(index, group.epoch);
        holders.retain(|disk| !self.is_gone(*disk) && !may_leave(*disk));
        holders
    }

    /// Returns the disks that hold a place in some group. Includes the former disks of places that are being filled,
    /// because they may have the only copy of a fragment.
    pub fn disks_in_use(&self) -> BTreeSet<DiskId> {
        let former = self.groups.iter().flat_map(|group| &group.filling).flat_map(|filling| &filling.former);
        self.groups.iter().flat_map(|group| &group.disks).chain(former).copied().collect()
    }

    /// Returns whether `disk` will not come back.
    pub fn is_gone(&self, disk: DiskId) -> bool {
        let Some(disk) = self.disk(disk) else { return true };
        let node = self.node(disk.node);
        disk.state == MappedDiskState::Gone || node.is_none_or(|node| node.state == NodeState::Removed)
    }

    /// Returns whether `disk` or its node is being drained.
    pub fn is_draining(&self, disk: DiskId) -> bool {
        let is_told = self.disk(disk).is_some_and(|disk| disk.state == MappedDiskState::Draining)
            || self.node_of(disk).is_some_and(|node| node.state == NodeState::Draining);
        is_told && !self.is_gone(disk)
    }

    /// Returns whether the map allows `disk` to take new fragments. Such a disk might still be down.
    pub fn takes_writes(&self, disk: DiskId) -> bool {
        let Some(disk) = self.disk(disk) else { return false };
        let node = self.node(disk.node);
        disk.state == MappedDiskState::Active && node.is_some_and(|node| node.state == NodeState::Active)
    }

    /// Adds the node, or replaces the node with the same id.
    pub fn put_node(&mut self, node: MappedNode) {
        put(&mut self.nodes, node, |node| node.id);
    }

    /// Adds the disk, or replaces the disk with the same id.
    pub fn put_disk(&mut self, disk: MappedDisk) {
        put(&mut self.disks, disk, |disk| disk.id);
    }

    /// Adds the group, or replaces the group with the same id.
    pub fn put_group(&mut self, group: PlacementGroup) {
        put(&mut self.groups, group, |group| group.id);
    }
}

fn find<T, K: Ord>(list: &[T], key: K, key_of: impl Fn(&T) -> K) -> Option<&T> {
    list.binary_search_by_key(&key, key_of).ok().map(|index| &list[index])
}

fn put<T, K: Ord>(list: &mut Vec<T>, item: T, key_of: impl Fn(&T) -> K) {
    match list.binary_search_by_key(&key_of(&item), key_of) {
        Ok(index) => list[index] = item,
        Err(index) => list.insert(index, item),
    }
}
