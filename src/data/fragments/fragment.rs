//! A fragment in the form in which callers pass it to `FragmentStore::put`.

use bytes::Bytes;
use cairn_erasure::{BlobLayout, cell_digest};
use cairn_types::{BlobId, Digest128, Epoch, FragmentId, FragmentIndex, Geometry, GroupId, Label};

use crate::error::FragmentError;

/// One cell from each stripe of a blob, with everything a disk must know about these cells.
#[derive(Clone, Debug)]
pub struct Fragment {
    /// The bucket, object key and run that the blob was written for.
    pub label: Label,
    pub blob: BlobId,
    /// The fragment's number within the blob, from 0 to `k + m - 1`.
    pub index: FragmentIndex,
    pub geometry: Geometry,
    pub group: GroupId,
    /// Epoch of the group as the sender knows it. The disk refuses the fragment if it knows a newer epoch.
    pub epoch: Epoch,
    /// Length of the blob. The lengths of all cells follow from it.
    pub blob_bytes: u64,
    /// The concatenated cells, split into buffers at arbitrary offsets. If a buffer is sector-aligned, its whole
    /// sectors are written without copying.
    pub payload: Vec<Bytes>,
    /// One digest for each cell, in order.
    pub digests: Vec<Digest128>,
}

impl Fragment {
    pub fn id(&self) -> FragmentId {
        FragmentId::new(self.blob, self.index)
    }

    /// Returns the layout of the blob, after checking that lengths, geometry and digest count are consistent.
    pub fn layout(&self) -> Result<BlobLayout, FragmentError> {
        if self.geometry.index(self.index.get()).is_none() {
            return Err(FragmentError::Index { index: self.index, geometry: self.geometry });
        }
        let layout =
            BlobLayout::new(self.geometry, self.blob_bytes).map_err(|_| FragmentError::BlobBytes(self.blob_bytes))?;
        let (expected, found) = (layout.payload_len(), self.payload.iter().map(Bytes::len).sum());
        if expected != found {
            return Err(FragmentError::PayloadLen { expected, found });
        }
        let (expected, found) = (layout.stripe_count() as usize, self.digests.len());
        if expected != found {
            return Err(FragmentError::Digests { expected, found });
        }
        Ok(layout)
    }

    /// Checks every cell against its digest. Needed when the fragment came over a network.
    pub fn verify(&self) -> Result<(), FragmentError> {
        let layout = self.layout()?;
        let whole: Bytes = match self.payload.as_slice() {
            [one] => one.clone(),
            pieces => pieces.concat().into(),
        };
        for (stripe, digest) in layout.stripes().zip(&self.digests) {
            let cell = whole.get(layout.cell_in_payload(stripe)).unwrap_or_default();
            if cell_digest(self.blob, stripe, self.index, cell) != *digest {
                return Err(FragmentError::CellDigest { stripe: stripe.0 });
            }
        }
        Ok(())
    }
}
