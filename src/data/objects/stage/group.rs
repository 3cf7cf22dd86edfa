//! Choosing the placement group of a blob.

use cairn_catalog::rows::FragmentSet;
use cairn_placement::PlacementTable;
use cairn_storage::WritePace;
use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, Epoch, FragmentIndex, Geometry, GroupId};

use crate::error::BlobError;
use crate::objects::Core;

/// A placement group that was chosen for a blob.
#[derive(Clone, Debug)]
pub(super) struct Group {
    /// The class of the blob. Another group for the same blob must come from the pool of this class.
    pub(super) class: StorageClass,
    pub(super) id: GroupId,
    pub(super) epoch: Epoch,
    pub(super) geometry: Geometry,
    disks: Vec<DiskId>,
    /// Indexes whose disks are down.
    missing: FragmentSet,
}

impl Group {
    /// Returns whether all disks of the group are believed to be up.
    pub(super) fn is_whole(&self) -> bool {
        self.missing.is_empty()
    }

    /// Returns each fragment to write, paired with its disk. The list is sorted by disk. All writers reserve memory on
    /// the disks in this order, so they cannot deadlock.
    pub(super) fn targets(&self) -> Vec<(FragmentIndex, DiskId)> {
        let all = self.geometry.indexes().zip(self.disks.iter().copied());
        let mut targets: Vec<_> = all.filter(|(index, _)| !self.missing.contains(*index)).collect();
        targets.sort_by_key(|(_, disk)| *disk);
        targets
    }
}

impl Core {
    /// Chooses a group for a re-encoded blob. The group must have the target geometry, have all disks up, and not be
    /// outdated (see `ClusterMap::is_outdated`). Otherwise the new blob would have to be re-encoded again later. Fails
    /// if there is no such group. For example, a two-node cluster has no such group while one node is down.
    pub(super) async fn choose_target_group(&self, class: StorageClass) -> Result<Group, BlobError> {
        let table = self.placement.table(&self.context).await.map_err(BlobError::Maps)?;
        let group = self.choose_among(&table, class, &[], WritePace::Slow).filter(Group::is_whole);
        let map = table.map();
        let is_lasting = |group: &Group| {
            group.geometry == map.pool_of(class).target.geometry
                && map.group(group.id).is_some_and(|group| !map.is_outdated(group))
        };
        group.filter(is_lasting).ok_or(BlobError::NoPlacement)
    }

    /// Returns `group` if its disks have not changed, and otherwise chooses again. The group was chosen before the
    /// blob's bytes arrived, and a slow client can take minutes to send them.
    pub(super) async fn choose_again_if_moved(&self, group: Group) -> Result<Group, BlobError> {
        let table = self.placement.table(&self.context).await.map_err(BlobError::Maps)?;
        let is_same = table.map().group(group.id).is_some_and(|known| known.epoch == group.epoch);
        if is_same { Ok(group) } else { self.choose_group(group.class, &[]).await }
    }

    /// Chooses a group that is not in `tried`. If the known map has no such group, looks up the map again before giving
    /// up.
    pub(super) async fn choose_group(&self, class: StorageClass, tried: &[GroupId]) -> Result<Group, BlobError> {
        let table = self.placement.for_class(&self.context, class).await.map_err(BlobError::Maps)?;
        if let Some(group) = self.choose_from(&table, class, tried) {
            return Ok(group);
        }
        let table = self.placement.refresh(&self.context).await.map_err(BlobError::Maps)?;
        if tried.is_empty() {
            // No group has enough disks up, but our information may be old. In a rolling restart, the next node may
            // stop before this process has noticed that the previous one is back. So check the down disks again.
            self.services.recheck_down_disks().await;
        }
        let would_wait_in_vain =
            || !self.has_group(&table, class, WritePace::Stalled) && self.has_group(&table, class, WritePace::Stuck);
        let failure = || if would_wait_in_vain() { BlobError::Busy } else { BlobError::NoPlacement };
        self.choose_from(&table, class, tried).ok_or_else(failure)
    }

    /// Returns whether the node of `disk` answers, and says that the disk's syncs take long.
    pub(super) fn is_slow(&self, disk: DiskId) -> bool {
        (WritePace::Slow..=WritePace::Stuck).contains(&self.services.write_pace(disk))
    }

    /// Returns whether a put should keep waiting for `disk`: the disk is slow, and no other group would be quicker.
    pub(super) fn is_worth_waiting_for(&self, class: StorageClass, disk: DiskId) -> bool {
        self.is_slow(disk)
            && self.placement.known().is_some_and(|table| !self.has_group(&table, class, WritePace::Quick))
    }

    /// Returns whether a blob could be written to disks whose pace is `slowest` or better.
    fn has_group(&self, table: &PlacementTable, class: StorageClass, slowest: WritePace) -> bool {
        table.choose(class, &|disk| self.services.write_pace(disk) <= slowest, &|_| 0, 0, &[]).is_some()
    }

    /// Chooses a group. Stalled disks are the last choice: they are used if there are too few quick disks.
    fn choose_from(&self, table: &PlacementTable, class: StorageClass, tried: &[GroupId]) -> Option<Group> {
        let slowest = if self.has_group(table, class, WritePace::Quick) { WritePace::Slow } else { WritePace::Stalled };
        self.choose_among(table, class, tried, slowest)
    }

    fn choose_among(
        &self,
        table: &PlacementTable,
        class: StorageClass,
        tried: &[GroupId],
        slowest: WritePace,
    ) -> Option<Group> {
        let takes_writes = |disk| self.services.write_pace(disk) <= slowest;
        let filled = |disk| self.services.filled_percent(disk);
        let choice = table.choose(class, &takes_writes, &filled, self.context.entropy.u64(), tried)?;
        Some(Group {
            class,
            id: choice.group.id,
            epoch: choice.group.epoch,
            geometry: choice.group.geometry,
            disks: choice.group.disks.clone(),
            missing: choice.missing.into_iter().collect(),
        })
    }
}
