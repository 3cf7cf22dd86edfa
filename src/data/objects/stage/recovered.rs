//! Records the misplaced fragments of an upload that began before a recovery or a restore of the metadata.
//!
//! The lost metadata may have moved a place to another disk. The recovered map knows nothing of that move, so no
//! healing would look for the fragment, and `check-restore` sees only the blobs that are published before it runs.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::command::{FragmentNote, KeyScope, MarkDegraded};
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::limits::RECOVERY_VERSION_GAP;
use cairn_metadata::{MetadataError, Route};
use cairn_placement::{ClusterMap, PlacementGroup};
use cairn_types::{DiskId, FragmentId, Label};
use futures::future::join_all;

use super::staged::HeldRun;
use crate::limits::FRAGMENTS_PER_CONFIRMATION;
use crate::objects::Core;

/// Returns the blob's group if the metadata was recovered or restored after the blob was written. Only that makes the
/// epoch of a group leap.
pub(super) fn recovered_group<'a>(map: &'a ClusterMap, place: &BlobPlace) -> Option<&'a PlacementGroup> {
    map.group(place.group).filter(|group| group.epoch.0.saturating_sub(place.group_epoch.0) > RECOVERY_VERSION_GAP / 2)
}

impl Core {
    /// Marks each fragment from before a recovery as missing, unless a disk of its place confirms it. The garbage
    /// collector clears a mark that was set only because the disk did not answer.
    pub(super) async fn mark_strays(
        &self,
        map: &ClusterMap,
        scope: &KeyScope,
        held: &HeldRun,
    ) -> Result<(), MetadataError> {
        let (mut strays, mut wanted) = (BTreeSet::new(), BTreeMap::<DiskId, Vec<FragmentId>>::new());
        for place in held.blobs() {
            let Some(group) = recovered_group(map, place) else { continue };
            for index in place.geometry.indexes().filter(|index| !place.missing.contains(*index)) {
                let id = FragmentId::new(place.blob, index);
                strays.insert(id);
                map.reliable_holders(group, index)
                    .into_iter()
                    .for_each(|disk| wanted.entry(disk).or_default().push(id));
            }
        }
        let mut calls = Vec::new();
        for (disk, all) in &wanted {
            for some in all.chunks(FRAGMENTS_PER_CONFIRMATION) {
                calls.push(async move { (some, self.contained(*disk, some.to_vec()).await.unwrap_or_default()) });
            }
        }
        for (asked, answer) in join_all(calls).await {
            for (id, _) in asked.iter().zip(answer).filter(|(_, is_there)| *is_there) {
                strays.remove(id);
            }
        }
        for id in strays {
            let label = Label { bucket: scope.bucket, key: scope.key.clone(), run: held.id() };
            let note = FragmentNote { label, blob: id.blob, index: id.index.get(), ..FragmentNote::default() };
            self.session.client().submit(Route::of_scope(scope), MarkDegraded(note), self.catalog_deadline()).await?;
        }
        Ok(())
    }
}
