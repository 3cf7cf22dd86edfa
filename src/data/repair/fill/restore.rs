//! Restores a lost fragment. Each cell is either copied from a disk that still has it, or computed from the other cells
//! of its stripe. Damaged fragments are sources too.
//!
//! # Invariants
//! Only cells that match their digests are copied or used for reconstruction. A damaged cell would otherwise become a
//! fragment that looks good (D6 in `docs/internals/invariants.md`). The fragment counts as restored only after its disk
//! has read it back (D7).

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use cairn_erasure::limits::CELL_BYTES;
use cairn_erasure::{BlobLayout, StripeNumber, cell_digest, codec};
use cairn_runtime::buffers::BufferPool;
use cairn_runtime::permits::ByteBudget;
use cairn_storage::{PutFragment, StorageError, Traffic};
use cairn_types::planted::Bug;
use cairn_types::{Digest128, DiskId, Epoch, FragmentId, FragmentIndex, GroupId};
use futures::{FutureExt, StreamExt};

use super::group_lists::{Copy, GroupBlob};
use super::peers::Peers;
use super::stripes::{Flaw, Shortage, StripeReader};
use crate::limits::{RESTORE_MEMORY_BYTES, RESTORE_POOL_BYTES, RESTORE_STRIPES, WINDOWS_AT_ONCE};

/// The memory that all restores of a node share.
pub(super) struct RestoreMemory {
    budget: ByteBudget,
    /// Buffers for computed cells. They are aligned, so that the disk writes them without a copy.
    cells: BufferPool,
}

impl RestoreMemory {
    pub(super) fn new() -> Self {
        Self { budget: ByteBudget::new(RESTORE_MEMORY_BYTES), cells: BufferPool::new(RESTORE_POOL_BYTES) }
    }
}

/// A fragment to be written.
pub(super) struct Restore<'a> {
    pub(super) peers: &'a Peers,
    pub(super) memory: &'a RestoreMemory,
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
    /// A stripe has too few good cells. `is_certain` says that another attempt with the same disks would fail too.
    #[error("only {readable} of the {needed} fragments that are needed can be read")]
    TooFew { readable: u8, needed: u8, is_certain: bool },
    #[error("disk {disk} could not store the fragment")]
    Disk {
        disk: DiskId,
        #[source]
        source: StorageError,
    },
    #[error("disk {disk} could not read the fragment back")]
    NotReadBack { disk: DiskId },
}

/// The outcome of a restore.
pub(super) struct Restored {
    /// The length of the new fragment.
    pub(super) result: Result<u64, RestoreError>,
    /// The sources that turned out to be damaged, although their disks had listed them as good.
    pub(super) damaged: Vec<Copy>,
}

/// The part of the new fragment that has been computed so far.
#[derive(Default)]
struct Built {
    payload: Vec<Bytes>,
    digests: Vec<Digest128>,
}

impl Restore<'_> {
    /// Writes the fragment, and asks the disk to verify it by reading it back.
    pub(super) async fn run(&self) -> Restored {
        let layout = match self.check_sources() {
            Ok(layout) => layout,
            Err(error) => return Restored { result: Err(error), damaged: Vec::new() },
        };
        let _memory = self.memory.budget.take(memory_for(layout)).await;
        let reader = StripeReader::new(self.peers, self.blob.blob, layout, self.sources(), Some(self.index));
        let built = self.build(&reader, layout).await;
        let (damaged, is_confirmed) = self.examine_flaws(&reader).await;
        let result = match built {
            Ok(built) => self.store(built, layout.payload_len() as u64).await,
            Err(Shortage { readable }) => Err(self.too_few(readable, is_confirmed && !reader.missed_answer())),
        };
        Restored { result, damaged }
    }

    /// Returns the blob's layout. Fails if the disks have listed too few fragments, damaged or not.
    pub(super) fn check_sources(&self) -> Result<BlobLayout, RestoreError> {
        let indexes: BTreeSet<FragmentIndex> = self.sources().iter().map(|copy| copy.index).collect();
        if !indexes.contains(&self.index) && indexes.len() < usize::from(self.blob.geometry.data()) {
            return Err(self.too_few(indexes.len() as u8, true));
        }
        // `BlobLayout::new` fails only for an invalid length. Such a blob cannot have fragments.
        BlobLayout::new(self.blob.geometry, self.blob.blob_bytes).map_err(|_| self.too_few(0, true))
    }

    /// Returns the fragments to read: good ones before damaged ones, and among both, copies of the lost one first.
    fn sources(&self) -> Vec<Copy> {
        let mut sources: Vec<Copy> = self.blob.copies.iter().chain(&self.blob.damaged).copied().collect();
        sources.sort_by_key(|copy| (self.blob.damaged.contains(copy), copy.index != self.index, copy.index));
        sources
    }

    async fn build(&self, reader: &StripeReader<'_>, layout: BlobLayout) -> Result<Built, Shortage> {
        let windows: Vec<_> = reader.windows().map(|window| self.window(reader, layout, window).boxed()).collect();
        let mut windows = futures::stream::iter(windows).buffered(WINDOWS_AT_ONCE);
        let mut built = Built::default();
        while let Some(cells) = windows.next().await {
            for cell in cells? {
                let stripe = StripeNumber(built.payload.len() as u32);
                built.digests.push(cell_digest(self.blob.blob, stripe, self.index, &cell));
                built.payload.push(cell);
            }
        }
        Ok(built)
    }

    /// Returns the fragment's cells in the stripes of `window`.
    async fn window(
        &self,
        reader: &StripeReader<'_>,
        layout: BlobLayout,
        window: Range<u32>,
    ) -> Result<Vec<Bytes>, Shortage> {
        let mut cells = Vec::new();
        for (number, mut stripe) in reader.read(window).await? {
            if let Some(cell) = stripe.remove(&self.index) {
                cells.push(cell);
                continue;
            }
            let have: Vec<_> = stripe.iter().map(|(index, cell)| (*index, &cell[..])).collect();
            let len = layout.cell_len(StripeNumber(number));
            let mut cell = self.memory.cells.take(len);
            let computed = codec(self.blob.geometry).reconstruct(&have, &mut [(self.index, &mut cell.as_mut()[..len])]);
            computed.map_err(|_| Shortage { readable: have.len() as u8 })?;
            cells.push(cell.freeze(len));
        }
        Ok(cells)
    }

    /// Asks the disk of each flawed source to read that fragment back, because the network may be to blame. Returns the
    /// damaged sources, and whether the disks have confirmed every flaw.
    async fn examine_flaws(&self, reader: &StripeReader<'_>) -> (Vec<Copy>, bool) {
        let (mut damaged, mut is_confirmed) = (Vec::new(), true);
        for (copy, flaw) in reader.flaws() {
            if self.blob.damaged.contains(&copy) {
                continue;
            }
            let is_good = self.verify(copy).await.ok();
            is_confirmed &= is_good == Some(false);
            // Wrong bytes count even without an answer. The collector clears the record if the fragment reads back.
            let is_damaged = is_good.map_or(flaw == Flaw::WrongBytes, |is_good| !is_good);
            if is_damaged || flaw == Flaw::WrongBytes {
                let (Copy { index, disk }, blob) = (copy, self.blob.blob);
                tracing::error!(%disk, %blob, %index, is_damaged, "a disk sent a damaged cell for rebuilding");
            }
            damaged.extend(is_damaged.then_some(copy));
        }
        (damaged, is_confirmed)
    }

    async fn store(&self, built: Built, bytes: u64) -> Result<u64, RestoreError> {
        self.put(built, bytes).await?;
        if Bug::CopyNotReadBack.is_planted() {
            return Ok(bytes);
        }
        let disk = self.disk;
        match self.verify(Copy { index: self.index, disk }).await {
            Ok(true) => Ok(bytes),
            Ok(false) => Err(RestoreError::NotReadBack { disk }),
            Err(source) => Err(RestoreError::Disk { disk, source }),
        }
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

    /// Returns whether a disk can read its fragment back.
    async fn verify(&self, copy: Copy) -> Result<bool, StorageError> {
        let (disk, ids) = (copy.disk, vec![FragmentId::new(self.blob.blob, copy.index)]);
        let verify = |service: std::sync::Arc<dyn cairn_storage::FragmentService>, until| async move {
            service.verify(disk, ids, until).await
        };
        Ok(self.peers.call(disk, verify).await? == [true])
    }

    fn too_few(&self, readable: u8, is_certain: bool) -> RestoreError {
        RestoreError::TooFew { readable, needed: self.blob.geometry.data(), is_certain }
    }
}

/// Returns the memory that a restore needs: the new fragment, and the windows of the fragments that it reads.
fn memory_for(layout: BlobLayout) -> u64 {
    let read = layout.payload_len().min(WINDOWS_AT_ONCE * RESTORE_STRIPES as usize * CELL_BYTES);
    (layout.payload_len() + read * usize::from(layout.geometry().data())) as u64
}
