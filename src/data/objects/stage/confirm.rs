//! Confirms that staged blobs are still there when they are published.
//!
//! Shards count only published blobs, so the commands that remove a disk cannot know about the blobs of a slow upload.
//! A drain moves those blobs with their groups. But a group may have no other disk to move to, and a dead disk is
//! removed without a drain. The upload must then fail.
//!
//! # Invariants
//! D1 in docs/internals/invariants.md: a body is acknowledged only if each blob has enough fragments on disks that
//! stay. The check is repeated after the commit, under a map no older than `MAP_AGE_MAX`. The healer waits that long
//! before it calls a disk with an abandoned place drained. So the gateway sees the drain, or the healer sees the blob.

use std::collections::BTreeMap;

use cairn_catalog::command::KeyScope;
use cairn_catalog::rows::{BlobPlace, FragmentSet};
use cairn_placement::ClusterMap;
use cairn_storage::StorageError;
use cairn_types::planted::Bug;
use cairn_types::{DiskId, Epoch, FragmentId};
use futures::StreamExt;
use futures::stream::FuturesUnordered;

use super::staged::HeldRun;
use crate::error::ObjectError;
use crate::limits::{FRAGMENTS_PER_CONFIRMATION, STAGED_TRUSTED_MAX};
use crate::objects::Core;

/// The epoch of the cluster map under which a run was confirmed.
#[derive(Clone, Copy)]
pub(crate) struct Confirmed(Epoch);

/// A blob whose disks must be asked.
struct Doubtful<'a> {
    place: &'a BlobPlace,
    /// Whether the group has other disks than when the blob was written.
    has_moved: bool,
    found: FragmentSet,
}

impl Doubtful<'_> {
    fn is_readable(&self) -> bool {
        self.found.count() >= self.place.geometry.data()
    }
}

impl Core {
    /// Checks a run before it is published. For a quick upload on unchanged groups, this needs no call.
    pub(crate) async fn confirm_staged(&self, held: &HeldRun) -> Result<Confirmed, ObjectError> {
        if Bug::StagedBlobsIgnored.is_planted() {
            return Ok(Confirmed(Epoch::default()));
        }
        let table = self.placement.recent(&self.context).await.map_err(ObjectError::Metadata)?;
        let is_old = self.context.clock.now() > held.begun() + STAGED_TRUSTED_MAX;
        let doubtful = held.blobs().iter().filter(|place| is_old || !is_untouched(table.map(), place));
        self.confirm(table.map(), doubtful.collect()).await?;
        Ok(Confirmed(table.map().epoch))
    }

    /// Checks a run again after its commit, if the map has changed meanwhile.
    pub(crate) async fn confirm_published(
        &self,
        scope: &KeyScope,
        held: &HeldRun,
        before: Confirmed,
    ) -> Result<(), ObjectError> {
        if Bug::StagedBlobsIgnored.is_planted() {
            return Ok(());
        }
        let table = self.placement.recent(&self.context).await.map_err(|_| ObjectError::Unconfirmed)?;
        self.mark_strays(table.map(), scope, held).await.map_err(|_| ObjectError::Unconfirmed)?;
        if table.map().epoch == before.0 {
            return Ok(());
        }
        let doubtful = held.blobs().iter().filter(|place| !is_untouched(table.map(), place));
        self.confirm(table.map(), doubtful.collect()).await.map_err(|_| ObjectError::Unconfirmed)
    }

    /// Fails unless the disks have enough fragments of each blob.
    async fn confirm(&self, map: &ClusterMap, blobs: Vec<&BlobPlace>) -> Result<(), ObjectError> {
        if blobs.is_empty() || self.are_readable(map, &blobs).await {
            return Ok(());
        }
        // The fragments may have moved to disks that `map` does not name yet.
        let newer = self.placement.refresh(&self.context).await.map_err(ObjectError::Metadata)?;
        if newer.map().epoch > map.epoch && self.are_readable(newer.map(), &blobs).await {
            return Ok(());
        }
        tracing::warn!("an upload fails, because disks with its first bytes were removed or do not answer");
        Err(ObjectError::StagedLost)
    }

    /// Asks the disks until enough fragments of each blob are found. A disk that is merely slow is believed to have the
    /// fragments that it has acknowledged.
    async fn are_readable(&self, map: &ClusterMap, blobs: &[&BlobPlace]) -> bool {
        let mut doubtful = Vec::new();
        let mut wanted: BTreeMap<DiskId, Vec<(usize, FragmentId)>> = BTreeMap::new();
        for (number, place) in blobs.iter().copied().enumerate() {
            let Some(group) = map.group(place.group) else { return false };
            doubtful.push(Doubtful { place, has_moved: group.epoch != place.group_epoch, found: FragmentSet::EMPTY });
            for index in place.geometry.indexes().filter(|index| !place.missing.contains(*index)) {
                for disk in map.reliable_holders(group, index) {
                    wanted.entry(disk).or_default().push((number, FragmentId::new(place.blob, index)));
                }
            }
        }
        let mut answers = FuturesUnordered::new();
        for (disk, all) in &wanted {
            for some in all.chunks(FRAGMENTS_PER_CONFIRMATION) {
                let ids = some.iter().map(|(_, id)| *id).collect();
                answers.push(async move { (some, self.contained(*disk, ids).await) });
            }
        }
        while let Some((asked, answer)) = answers.next().await {
            for (position, (number, id)) in asked.iter().enumerate() {
                let blob = &mut doubtful[*number];
                let is_there = match &answer {
                    Ok(there) => there.get(position) == Some(&true),
                    Err(error) => matches!(error, StorageError::Busy) && !blob.has_moved,
                };
                if is_there {
                    blob.found.insert(id.index);
                }
            }
            if doubtful.iter().all(Doubtful::is_readable) {
                return true;
            }
        }
        false
    }

    pub(super) async fn contained(&self, disk: DiskId, ids: Vec<FragmentId>) -> Result<Vec<bool>, StorageError> {
        let service = self.services.of(disk).ok_or(StorageError::NoSuchDisk(disk))?;
        let deadline = self.catalog_deadline();
        self.context
            .clock
            .until(deadline, service.contains(disk, ids, deadline))
            .await
            .unwrap_or(Err(StorageError::Busy))
    }
}

/// Returns whether the blob's group has the same disks as when the blob was written, and each of the blob's disks
/// stays.
fn is_untouched(map: &ClusterMap, place: &BlobPlace) -> bool {
    map.group(place.group).is_some_and(|group| {
        let mut written =
            place.geometry.indexes().zip(&group.disks).filter(|(index, _)| !place.missing.contains(*index));
        group.epoch == place.group_epoch && written.all(|(_, disk)| map.takes_writes(*disk))
    })
}
