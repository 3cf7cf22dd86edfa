//! Reads the fragments of a drive from its files, as `docs/internals/formats/segments.md` describes them. No code of
//! the fragment store takes part, and the drive does not notice.
#![allow(unreachable_pub, reason = "the record macro declares its types as pub")]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cairn_erasure::{BlobLayout, cell_digest};
use cairn_runtime::disk::{Disk, ReadMode};
use cairn_runtime::kv::KvRead;
use cairn_types::record::{Record, record};
use cairn_types::{BlobId, Digest128, FragmentId, Geometry};

use crate::cluster::Drive;

record! {
    /// The fields of an index row that lead to a fragment's bytes.
    pub struct IndexRow {
        2 => pub place: Place,
        4 => pub geometry: Geometry,
        7 => pub blob_bytes: u64,
        /// Digest over the digests of all cells.
        8 => pub content: Digest128,
    }
}

record! {
    pub struct Place {
        1 => pub segment: u64,
        5 => pub payload_offset: u64,
        6 => pub payload_len: u32,
    }
}

impl Place {
    pub(super) fn file_name(&self) -> String {
        format!("segments/{:016x}.journal", self.segment)
    }
}

/// A drive as it was at one moment.
pub(super) struct FrozenDrive {
    index: Arc<dyn KvRead>,
    files: Arc<dyn Disk>,
}

impl FrozenDrive {
    pub(super) fn of(drive: &Drive) -> Self {
        let device = drive.fragments().fork();
        device.set_latency(Duration::ZERO..Duration::ZERO);
        Self { index: drive.index(), files: device.mount() }
    }

    /// Returns the fragments of `blobs` whose bytes are on the drive and match their digest.
    pub(super) async fn intact_fragments(&self, blobs: &BTreeSet<BlobId>) -> Vec<FragmentId> {
        let mut intact = Vec::new();
        for (id, row) in self.rows(blobs) {
            if self.content(id, &row).await == Some(row.content) {
                intact.push(id);
            }
        }
        intact
    }

    pub(super) fn rows(&self, blobs: &BTreeSet<BlobId>) -> Vec<(FragmentId, IndexRow)> {
        let rows = self.index.scan(&b"f"[..]..&b"g"[..]).filter_map(|row| {
            let (key, value) = row.expect("simulated engines can be read");
            let blob = BlobId::from_be_bytes(key[1..17].try_into().expect("a blob id has 16 bytes"));
            let row = IndexRow::decode(blobs.contains(&blob).then_some(value)?).expect("index rows can be decoded");
            Some((FragmentId::new(blob, row.geometry.index(key[17])?), row))
        });
        rows.collect()
    }

    /// Computes the digest of the bytes to which `row` points. Returns `None` if they cannot be read.
    async fn content(&self, id: FragmentId, row: &IndexRow) -> Option<Digest128> {
        let file = self.files.open(&row.place.file_name()).await.ok()?;
        let payload = file.read_at(row.place.payload_offset, row.place.payload_len as usize, ReadMode::Direct);
        let (payload, layout) = (payload.await.ok()?, BlobLayout::new(row.geometry, row.blob_bytes).ok()?);
        let mut digests = Vec::new();
        for stripe in layout.stripes() {
            let cell = payload.get(layout.cell_in_payload(stripe))?;
            digests.extend(cell_digest(id.blob, stripe, id.index, cell).to_be_bytes());
        }
        Some(Digest128::of(id.blob.digest_seed(), &digests))
    }
}
