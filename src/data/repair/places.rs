//! Finds the disks that have the fragments of a blob.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::rows::BlobPlace;
use cairn_placement::{ClusterMap, MappedDiskState};
use cairn_runtime::Instant;
use cairn_storage::ListedFragment;
use cairn_types::{DiskId, Epoch, FragmentIndex, FragmentSet, Geometry, GroupId, NodeId, NodeState};
use parking_lot::RwLock;

use crate::collector::Core;
use crate::error::CollectError;

/// The cluster map that a round of garbage collection uses. It can be replaced by a newer one during the round.
pub(crate) struct Places {
    map: RwLock<Arc<ClusterMap>>,
}

/// The placement group of a blob.
#[derive(Clone, Copy)]
pub(crate) struct BlobGroup {
    pub(crate) group: GroupId,
    pub(crate) epoch: Epoch,
    pub(crate) geometry: Geometry,
}

/// The disk that has taken over a place, according to one epoch of the place's group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Successor {
    pub(crate) disk: DiskId,
    pub(crate) group: GroupId,
    pub(crate) epoch: Epoch,
}

impl From<&BlobPlace> for BlobGroup {
    fn from(blob: &BlobPlace) -> Self {
        Self { group: blob.group, epoch: blob.group_epoch, geometry: blob.geometry }
    }
}

impl Places {
    pub(crate) async fn look_up(core: &Core, deadline: Instant) -> Result<Self, CollectError> {
        let map = current(core, deadline).await?;
        Ok(Self { map: RwLock::new(map) })
    }

    /// Makes sure that the map has the blob's group, at the blob's epoch or a newer one. If not, looks up the map
    /// again.
    pub(crate) async fn ensure_known(
        &self,
        core: &Core,
        blob_group: BlobGroup,
        deadline: Instant,
    ) -> Result<(), CollectError> {
        if self.knows(blob_group) {
            return Ok(());
        }
        let map = current(core, deadline).await?;
        *self.map.write() = map;
        let unknown = CollectError::UnknownGroup { group: blob_group.group, epoch: blob_group.epoch };
        if self.knows(blob_group) { Ok(()) } else { Err(unknown) }
    }

    /// Returns the disk of each fragment, except for disks that are gone for good. If the group moved after the blob
    /// was written, these are its new disks. The sweep finds fragments that are left on the old ones.
    pub(crate) fn disks_of(&self, blob_group: BlobGroup) -> Vec<(DiskId, FragmentIndex)> {
        let map = self.map.read();
        let Some(group) = map.group(blob_group.group) else { return Vec::new() };
        let disks = group.disks.iter().copied().zip(blob_group.geometry.indexes());
        disks.filter(|(disk, _)| is_not_gone(&map, *disk)).collect()
    }

    /// Returns all disks that might have fragments of a blob. For a place that is being filled, that includes the
    /// present disk and the former ones.
    pub(crate) fn holders(&self, blob_group: BlobGroup) -> Vec<(DiskId, FragmentIndex)> {
        let map = self.map.read();
        let Some(group) = map.group(blob_group.group) else { return Vec::new() };
        let of_index = |index: FragmentIndex| {
            group.holders(index, blob_group.epoch).into_iter().map(move |disk| (disk, index)).collect::<Vec<_>>()
        };
        let all = blob_group.geometry.indexes().flat_map(of_index);
        all.filter(|(disk, _)| is_not_gone(&map, *disk)).collect()
    }

    /// Returns the places of the blob's group that count as lost for all blobs, because a disk was removed.
    pub(crate) fn lost_places(&self, blob: BlobGroup) -> FragmentSet {
        let map = self.map.read();
        map.group(blob.group).map(|group| map.lost_places(group, &|_| false)).unwrap_or_default()
    }

    /// Returns whether `disk` is the only holder of the place of `found`.
    pub(crate) fn is_only_holder(&self, disk: DiskId, found: &ListedFragment) -> bool {
        self.map.read().group(found.group).is_some_and(|group| group.holders(found.id.index, group.epoch) == [disk])
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.map.read().epoch
    }

    /// Returns whether the cluster could store this group's blobs more safely, for example with more parity.
    pub(crate) fn could_be_safer(&self, blob_group: BlobGroup) -> bool {
        let map = self.map.read();
        map.group(blob_group.group).is_some_and(|group| map.could_be_safer(group))
    }

    /// Returns how many more failure domains a blob can lose, if it lacks the fragments in `lost`. Returns `None` if
    /// the blob cannot be read.
    pub(crate) fn spare_domains(&self, blob_group: BlobGroup, lost: FragmentSet) -> Option<u8> {
        let map = self.map.read();
        map.spare_domains(map.group(blob_group.group)?, lost)
    }

    /// Returns a number that rises with each restore from a backup.
    pub(crate) fn restored_epoch(&self) -> Epoch {
        self.map.read().restored_epoch
    }

    /// Looks the map up again.
    pub(crate) async fn refresh(&self, core: &Core, deadline: Instant) -> Result<(), CollectError> {
        let map = current(core, deadline).await?;
        *self.map.write() = map;
        Ok(())
    }

    /// Returns the disk that has taken over the place of `found`, a fragment on `disk`. Returns `None` if `disk` still
    /// has the place, if the new disk is gone, or if the new disk is still filling the place.
    pub(crate) fn successor(&self, disk: DiskId, found: &ListedFragment) -> Option<Successor> {
        let map = self.map.read();
        let group = map.group(found.group)?;
        let present = *group.disks.get(usize::from(found.id.index.get()))?;
        let is_whole = group.filling_of(found.id.index).is_none() && is_not_gone(&map, present);
        (present != disk && is_whole).then_some(Successor { disk: present, group: group.id, epoch: group.epoch })
    }

    /// Returns all disks that are not removed.
    pub(crate) fn all_disks(&self) -> Vec<DiskId> {
        let map = self.map.read();
        map.disks.iter().map(|disk| disk.id).filter(|disk| is_not_gone(&map, *disk)).collect()
    }

    /// Returns the disks to sweep: all disks that are neither removed nor fenced (closed to writes and deletes after a
    /// failure).
    pub(crate) fn disks_to_sweep(&self) -> Vec<DiskId> {
        let map = self.map.read();
        let disks = map.disks.iter().filter(|disk| disk.state != MappedDiskState::Fenced && is_not_gone(&map, disk.id));
        disks.map(|disk| disk.id).collect()
    }

    /// Returns whether the disk belongs to `node`.
    pub(crate) fn is_on_node(&self, disk: DiskId, node: NodeId) -> bool {
        self.map.read().disk(disk).is_some_and(|disk| disk.node == node)
    }

    /// Returns the places whose fragments `disk` must keep. These are its present places, and also its former places as
    /// long as another disk is still filling them.
    pub(crate) fn places_on(&self, disk: DiskId) -> BTreeSet<(GroupId, FragmentIndex)> {
        let map = self.map.read();
        let mut places = BTreeSet::new();
        for group in &map.groups {
            for (index, present) in group.geometry.indexes().zip(&group.disks) {
                if *present == disk || group.filling_of(index).is_some_and(|filling| filling.former.contains(&disk)) {
                    places.insert((group.id, index));
                }
            }
        }
        places
    }

    fn knows(&self, blob_group: BlobGroup) -> bool {
        self.map.read().group(blob_group.group).is_some_and(|group| group.epoch >= blob_group.epoch)
    }
}

fn is_not_gone(map: &ClusterMap, id: DiskId) -> bool {
    let node = map.node_of(id);
    map.disk(id).is_some_and(|disk| disk.state != MappedDiskState::Gone)
        && node.is_some_and(|node| node.state != NodeState::Removed)
}

async fn current(core: &Core, deadline: Instant) -> Result<Arc<ClusterMap>, CollectError> {
    let found = core.client.cluster_map(deadline).await.map_err(CollectError::Maps)?;
    let (_, map) = found.ok_or(CollectError::NoPlacementMap)?;
    core.services.follow(&map);
    Ok(Arc::new(map))
}
