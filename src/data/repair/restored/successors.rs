//! Rescues the blobs that were encoded again between a backup of the metadata and the restore of that backup.
//!
//! An example: after the backup, a server grew from one disk to six, and replaced each blob with a new 4 + 2 blob, the
//! old blob's *successor*. The backup knows only the old blobs, and they no longer exist. But a successor has the same
//! label (bucket, key and run id) and length as the old blob, and the old blob's digest proves that both have the same
//! bytes. The restored metadata cannot refer to the successor, because the successor's placement group is not in the
//! restored map. So the bytes are stored again as a new blob.

use std::collections::BTreeMap;

use cairn_erasure::{BlobLayout, StripeNumber, cell_digest, codec};
use cairn_storage::{ListRange, ReadCells, StorageError, Traffic};
use cairn_types::{BlobId, Digest128, DiskId, FragmentIndex, Label};
use futures::future::try_join_all;

use super::{BlobStore, RunBlob, empty_if_down};
use crate::disks::Disks;
use crate::error::{CollectError, DiskStep};
use crate::round::Round;

/// A blob that was found on the disks. It has the same label and length as an unreadable blob.
struct Candidate {
    blob: BlobId,
    label: Label,
    layout: BlobLayout,
    fragments: Vec<(DiskId, FragmentIndex)>,
}

/// The outcome for the blobs that have a successor.
#[derive(Default)]
pub(super) struct Rescue {
    pub(super) stored: u64,
    pub(super) not_stored: Vec<RunBlob>,
    /// The first failure to store a blob, such as full disks. Later blobs are not tried.
    pub(super) failure: Option<String>,
}

type BlobsByRun = BTreeMap<Label, Vec<RunBlob>>;

/// Stores a new copy of each blob that has a successor, and takes the blob out of `unreadable`.
pub(super) async fn rescue(
    round: &Round,
    disks: &Disks<'_>,
    store: &dyn BlobStore,
    unreadable: &mut Vec<RunBlob>,
) -> Result<Rescue, CollectError> {
    if unreadable.is_empty() {
        return Ok(Rescue::default());
    }
    let (mut runs, mut rescue) = (BlobsByRun::new(), Rescue::default());
    for blob in unreadable.drain(..) {
        runs.entry(blob.label.clone()).or_default().push(blob);
    }
    for candidate in candidates(round, disks, &runs).await?.into_values() {
        let Some(blobs) = runs.get_mut(&candidate.label).filter(|blobs| !blobs.is_empty()) else { continue };
        let Some(bytes) = candidate.read(disks).await? else { continue };
        let has_these_bytes =
            |blob: &RunBlob| Digest128::of(blob.place.blob.digest_seed(), &bytes) == blob.place.digest;
        let Some(position) = blobs.iter().position(has_these_bytes) else { continue };
        let blob = blobs.remove(position);
        if rescue.failure.is_none() {
            rescue.failure = store.store_again(&blob.label, &blob.place, &bytes).await.err();
        }
        match rescue.failure {
            None => rescue.stored += 1,
            Some(_) => rescue.not_stored.push(blob),
        }
    }
    unreadable.extend(runs.into_values().flatten());
    Ok(rescue)
}

async fn candidates(
    round: &Round,
    disks: &Disks<'_>,
    runs: &BlobsByRun,
) -> Result<BTreeMap<BlobId, Candidate>, CollectError> {
    let mut candidates = BTreeMap::new();
    for disk in round.places.all_disks() {
        let mut range = ListRange::default();
        loop {
            let page = empty_if_down(disks.list(disk, range).await)?;
            let Some(last) = page.last() else { break };
            range.after = Some(last.id);
            for found in page {
                if runs.get(&found.label).into_iter().flatten().any(|blob| blob.place.length == found.blob_bytes)
                    && let Ok(layout) = BlobLayout::new(found.geometry, found.blob_bytes)
                {
                    let new = Candidate { blob: found.id.blob, label: found.label, layout, fragments: Vec::new() };
                    candidates.entry(found.id.blob).or_insert(new).fragments.push((disk, found.id.index));
                }
            }
        }
    }
    Ok(candidates)
}

impl Candidate {
    /// Returns the bytes of the blob; `None` if a stripe has too few good cells.
    async fn read(&self, disks: &Disks<'_>) -> Result<Option<Vec<u8>>, CollectError> {
        let (geometry, mut bytes) = (self.layout.geometry(), Vec::new());
        for stripe in self.layout.stripes() {
            let reads: Vec<_> =
                self.fragments.iter().map(|(disk, index)| self.read_cell(disks, *disk, *index, stripe)).collect();
            let cells: BTreeMap<_, _> = try_join_all(reads).await?.into_iter().flatten().collect();
            let have: Vec<_> =
                cells.iter().take(usize::from(geometry.data())).map(|(index, cell)| (*index, &cell[..])).collect();
            for index in geometry.indexes().filter(|index| geometry.is_data(*index)) {
                if let Some(cell) = cells.get(&index) {
                    bytes.extend_from_slice(cell);
                    continue;
                }
                let mut cell = vec![0; self.layout.cell_len(stripe)];
                if codec(geometry).reconstruct(&have, &mut [(index, &mut cell)]).is_err() {
                    return Ok(None);
                }
                bytes.append(&mut cell);
            }
        }
        bytes.truncate(self.layout.blob_len() as usize);
        Ok(Some(bytes))
    }

    /// Returns a cell with its index; `None` if the cell is damaged or its disk is down.
    async fn read_cell(
        &self,
        disks: &Disks<'_>,
        disk: DiskId,
        index: FragmentIndex,
        stripe: StripeNumber,
    ) -> Result<Option<(FragmentIndex, bytes::Bytes)>, CollectError> {
        let wanted = ReadCells { blob: self.blob, index, first_stripe: stripe.0, stripes: 1, traffic: Traffic::Client };
        let read = disks.call(disk, DiskStep::Verify, |service, until| async move {
            match service.read_cells(disk, wanted, until).await {
                Err(StorageError::Corrupt | StorageError::NoSuchFragment) => Ok(None),
                read => read.map(Some),
            }
        });
        let cells = empty_if_down(read.await)?;
        let good = cells.filter(|cells| cells.digests == [cell_digest(self.blob, stripe, index, &cells.payload)]);
        Ok(good.map(|cells| (index, cells.payload)))
    }
}
