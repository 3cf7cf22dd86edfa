//! Restores a lost fragment, either by copying it from a disk that still has it or by computing it from the blob's
//! other fragments.
//!
//! # Invariants
//! Only cells that match their digests are copied or used for reconstruction. A damaged cell would otherwise become a
//! fragment that looks good (D6 in `docs/architecture.md`). The fragment counts as restored only after its disk has
//! read it back (D7).

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cairn_erasure::{BlobLayout, StripeNumber, cell_digest, codec};
use cairn_runtime::buffers::scratch;
use cairn_storage::{PutFragment, ReadCells, StorageError, Traffic};
use cairn_types::planted::Bug;
use cairn_types::{Digest128, DiskId, Epoch, FragmentId, FragmentIndex, GroupId};
use futures::FutureExt;
use futures::future::join_all;

use super::group_lists::{Copy, GroupBlob};
use super::peers::Peers;
use crate::limits::RESTORE_STRIPES;

/// A fragment to be written.
pub(super) struct Restore<'a> {
    pub(super) peers: &'a Peers,
    pub(super) blob: &'a GroupBlob,
    /// Fragment that the disk lacks.
    pub(super) index: FragmentIndex,
    /// Disk to write the fragment to.
    pub(super) disk: DiskId,
    pub(super) group: GroupId,
    /// The present epoch of the group.
    pub(super) epoch: Epoch,
}

/// Why a fragment could not be restored.
#[derive(Debug, thiserror::Error)]
pub(super) enum RestoreError {
    /// The fragment cannot be computed until another disk returns.
    #[error("only {readable} of the {needed} fragments that are needed can be read")]
    TooFew { readable: u8, needed: u8 },
    #[error("disk {disk} could not store the fragment")]
    Disk {
        disk: DiskId,
        #[source]
        source: StorageError,
    },
    #[error("disk {disk} could not read the fragment back")]
    NotReadBack { disk: DiskId },
}

/// The cells of one fragment in up to `RESTORE_STRIPES` consecutive stripes, all verified.
type Cells = Vec<Bytes>;

/// The part of the new fragment that has been computed so far.
#[derive(Default)]
struct Built {
    payload: Vec<Bytes>,
    digests: Vec<Digest128>,
}

impl Restore<'_> {
    /// Writes the fragment, and asks the disk to verify it by reading it back. Returns the fragment's length.
    pub(super) async fn run(&self) -> Result<u64, RestoreError> {
        let layout = self.layout()?;
        let mut built = Built::default();
        let mut first = 0;
        while first < layout.stripe_count() {
            let stripes = first..layout.stripe_count().min(first + RESTORE_STRIPES);
            let cells = self.window(layout, stripes.clone()).await?;
            for (stripe, cell) in stripes.clone().map(StripeNumber).zip(cells) {
                built.digests.push(cell_digest(self.blob.blob, stripe, self.index, &cell));
                built.payload.push(cell);
            }
            first = stripes.end;
        }
        self.put(built, layout.payload_len() as u64).await?;
        if !Bug::CopyNotReadBack.is_planted() {
            self.read_back().await?;
        }
        Ok(layout.payload_len() as u64)
    }

    fn layout(&self) -> Result<BlobLayout, RestoreError> {
        // `BlobLayout::new` fails only for an invalid length. Such a blob cannot have fragments, so report that none
        // are readable.
        let none = |_| self.too_few(0);
        BlobLayout::new(self.blob.geometry, self.blob.blob_bytes).map_err(none)
    }

    /// Returns the fragment's cells in `stripes`. Copies them if another disk has the same fragment, and otherwise
    /// computes them from other fragments.
    async fn window(&self, layout: BlobLayout, stripes: Range<u32>) -> Result<Cells, RestoreError> {
        for copy in self.blob.copies.iter().filter(|copy| copy.index == self.index && copy.disk != self.disk) {
            if let Some(cells) = self.read(layout, *copy, stripes.clone()).await {
                return Ok(cells);
            }
        }
        self.compute(layout, stripes).await
    }

    async fn compute(&self, layout: BlobLayout, stripes: Range<u32>) -> Result<Cells, RestoreError> {
        let have = self.read_enough(layout, &stripes).await?;
        let codec = codec(self.blob.geometry);
        let mut cells = Vec::new();
        for (position, stripe) in stripes.map(StripeNumber).enumerate() {
            let of_stripe: Vec<_> = have.iter().map(|(index, cells)| (*index, &cells[position][..])).collect();
            let mut cell = scratch(layout.cell_len(stripe));
            let computed = codec.reconstruct(&of_stripe, &mut [(self.index, &mut cell)]);
            computed.map_err(|_| self.too_few(of_stripe.len() as u8))?;
            cells.push(cell.into());
        }
        Ok(cells)
    }

    /// Reads `stripes` from as many other fragments as reconstruction needs: four for 4 + 2. Tries an additional disk
    /// only when a read fails.
    async fn read_enough(
        &self,
        layout: BlobLayout,
        stripes: &Range<u32>,
    ) -> Result<BTreeMap<FragmentIndex, Cells>, RestoreError> {
        let needed = usize::from(self.blob.geometry.data());
        let mut left: Vec<Copy> = self.blob.copies.iter().copied().filter(|copy| copy.index != self.index).collect();
        let mut have = BTreeMap::new();
        while have.len() < needed {
            left.retain(|copy| !have.contains_key(&copy.index));
            let mut next: BTreeMap<FragmentIndex, Copy> = BTreeMap::new();
            for copy in &left {
                next.entry(copy.index).or_insert(*copy);
            }
            let next: Vec<Copy> = next.into_values().take(needed - have.len()).collect();
            if next.is_empty() {
                return Err(self.too_few(have.len() as u8));
            }
            left.retain(|copy| !next.contains(copy));
            let read = join_all(next.iter().map(|copy| self.read(layout, *copy, stripes.clone()).boxed())).await;
            have.extend(next.iter().zip(read).filter_map(|(copy, cells)| Some((copy.index, cells?))));
        }
        Ok(have)
    }

    /// Reads cells of a fragment; `None` if the disk fails or any cell does not match its digest.
    async fn read(&self, layout: BlobLayout, copy: Copy, stripes: Range<u32>) -> Option<Cells> {
        let wanted = ReadCells {
            blob: self.blob.blob,
            index: copy.index,
            first_stripe: stripes.start,
            stripes: stripes.end - stripes.start,
            traffic: Traffic::Rebuild,
        };
        let disk = copy.disk;
        let read = self.peers.call(disk, |service, until| async move { service.read_cells(disk, wanted, until).await });
        let sent = read.await.inspect_err(|error| {
            tracing::debug!(%disk, blob = %self.blob.blob, %error, "a disk did not send a fragment for rebuilding");
        });
        let sent = sent.ok()?;
        let mut cells = Vec::new();
        let mut start = 0;
        for (stripe, digest) in stripes.map(StripeNumber).zip(&sent.digests) {
            let end = start + layout.cell_len(stripe);
            let cell = (end <= sent.payload.len()).then(|| sent.payload.slice(start..end))?;
            let is_good = cell_digest(self.blob.blob, stripe, copy.index, &cell) == *digest;
            if !is_good && !Bug::DamagedCellUsed.is_planted() {
                tracing::error!(
                    %disk,
                    blob = %self.blob.blob,
                    index = %copy.index,
                    "a disk sent a damaged cell for rebuilding"
                );
                return None;
            }
            cells.push(cell);
            start = end;
        }
        (cells.len() == wanted.stripes as usize).then_some(cells)
    }

    async fn put(&self, built: Built, bytes: u64) -> Result<(), RestoreError> {
        let disk = self.disk;
        let fragment = PutFragment {
            label: self.blob.label.clone(),
            blob: self.blob.blob,
            index: self.index,
            geometry: self.blob.geometry,
            group: self.group,
            epoch: self.epoch,
            blob_bytes: self.blob.blob_bytes,
            payload: built.payload,
            digests: built.digests,
            traffic: Traffic::Rebuild,
        };
        let put = |service: std::sync::Arc<dyn cairn_storage::FragmentService>, until| async move {
            let room = service.reserve(disk, bytes, until).await?;
            service.put(room, fragment, until).await
        };
        self.peers.call(disk, put).await.map_err(|source| RestoreError::Disk { disk, source })
    }

    async fn read_back(&self) -> Result<(), RestoreError> {
        let (disk, ids) = (self.disk, vec![FragmentId::new(self.blob.blob, self.index)]);
        let verify = |service: std::sync::Arc<dyn cairn_storage::FragmentService>, until| async move {
            service.verify(disk, ids, until).await
        };
        let verified = self.peers.call(disk, verify).await;
        match verified.map_err(|source| RestoreError::Disk { disk, source })?.as_slice() {
            [true] => Ok(()),
            _ => Err(RestoreError::NotReadBack { disk }),
        }
    }

    fn too_few(&self, readable: u8) -> RestoreError {
        RestoreError::TooFew { readable, needed: self.blob.geometry.data() }
    }
}
