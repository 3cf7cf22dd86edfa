//! Each record in a segment has a *head*, which describes the record, and may have a payload. This module defines the
//! heads. The head of a fragment record is called its *lead*.
#![allow(unreachable_pub, reason = "the record macro declares its types as pub")]

use bytes::Bytes;
use cairn_erasure::{BlobLayout, cell_digest};
use cairn_types::record::{Record, record};
use cairn_types::{BlobId, Digest128, Epoch, FragmentId, FragmentIndex, Geometry, GroupId, Label, SessionId};

use crate::fragment::Fragment;

/// Kinds of records. A number is never reused.
pub(crate) mod kind {
    /// A fragment: a [`super::Lead`], then the payload.
    pub(crate) const FRAGMENT: u16 = 1;
    /// A [`super::Tombstone`].
    pub(crate) const TOMBSTONE: u16 = 2;
    /// A fragment copied by compaction. Head and payload equal the original's, the sequence number included.
    pub(crate) const MOVED: u16 = 3;
    /// A [`super::Bounds`].
    pub(crate) const BOUNDS: u16 = 4;
}

const DIGEST_BYTES: usize = 16;

record! {
    /// The head of a fragment record. The payload follows it.
    pub struct Lead {
        /// Sequence number of the record on this disk. If a fragment has several records, the highest number wins.
        1 => pub sequence: u64,
        /// The bucket, object key and run that the blob was written for.
        2 => pub label: Label,
        3 => pub blob: BlobId,
        4 => pub index: FragmentIndex,
        5 => pub geometry: Geometry,
        6 => pub group: GroupId,
        /// The epoch of the placement group when the fragment was written.
        7 => pub epoch: Epoch,
        /// Length of the blob. The lengths of all cells follow from it.
        8 => pub blob_bytes: u64,
        /// One digest of 16 bytes for each cell, in order.
        9 => pub digests: Bytes,
    }
}

record! {
    /// Deletes a fragment. The tombstone cancels all of the fragment's records with lower sequence numbers.
    pub struct Tombstone {
        /// Sequence number of the record on this disk.
        1 => pub sequence: u64,
        2 => pub blob: BlobId,
        3 => pub index: FragmentIndex,
    }
}

record! {
    /// The lowest blob numbers and epochs that the disk accepts. Each record holds the complete bounds, and the record
    /// with the highest sequence number wins.
    pub struct Bounds {
        /// Sequence number of the record on this disk.
        1 => pub sequence: u64,
        /// If a session's id is below this horizon, the disk refuses all fragments of the session, unless `floors` has
        /// an entry for that session.
        2 => pub horizon: SessionId,
        /// The lowest accepted blob number of each session.
        3 => pub floors: std::collections::BTreeMap<SessionId, u64>,
        /// The oldest accepted epoch of each group.
        4 => pub epochs: std::collections::BTreeMap<GroupId, Epoch>,
    }
}

impl Lead {
    /// Builds the lead of `fragment` with the given sequence number.
    pub(crate) fn of(fragment: &Fragment, sequence: u64) -> Self {
        let digests: Vec<u8> = fragment.digests.iter().flat_map(|digest| digest.to_be_bytes()).collect();
        Self {
            sequence,
            label: fragment.label.clone(),
            blob: fragment.blob,
            index: fragment.index,
            geometry: fragment.geometry,
            group: fragment.group,
            epoch: fragment.epoch,
            blob_bytes: fragment.blob_bytes,
            digests: digests.into(),
            ..Self::default()
        }
    }

    pub(crate) fn id(&self) -> FragmentId {
        FragmentId::new(self.blob, self.index)
    }

    /// Returns the layout of the blob, or `None` if the fields contradict each other.
    pub(crate) fn layout(&self) -> Option<BlobLayout> {
        let layout = BlobLayout::new(self.geometry, self.blob_bytes).ok()?;
        let fits = self.digests.len() == layout.stripe_count() as usize * DIGEST_BYTES;
        (fits && self.fragment_index().is_some()).then_some(layout)
    }

    /// Returns the index of the fragment, or `None` if it lies outside the geometry.
    pub(crate) fn fragment_index(&self) -> Option<FragmentIndex> {
        self.geometry.index(self.index.get())
    }

    /// Returns the digest of the cell in `stripe`.
    pub(crate) fn digest(&self, stripe: u32) -> Option<Digest128> {
        let start = stripe as usize * DIGEST_BYTES;
        let bytes = self.digests.get(start..start + DIGEST_BYTES)?;
        Some(Digest128::from_be_bytes(bytes.try_into().ok()?))
    }

    /// Returns whether every cell of `payload` matches its digest.
    pub(crate) fn verifies(&self, payload: &[u8]) -> bool {
        let (Some(layout), Some(index)) = (self.layout(), self.fragment_index()) else {
            return false;
        };
        layout.payload_len() == payload.len()
            && layout.stripes().all(|stripe| {
                let cell = payload.get(layout.cell_in_payload(stripe)).unwrap_or_default();
                self.digest(stripe.0) == Some(cell_digest(self.blob, stripe, index, cell))
            })
    }
}

impl Tombstone {
    pub(crate) fn id(&self) -> FragmentId {
        FragmentId::new(self.blob, self.index)
    }
}

/// Verifies the payload of a segment record against its head. The journal calls this whenever it checks a record.
pub(crate) fn payload_is_good(kind: u16, head: &[u8], payload: &[u8]) -> bool {
    match kind {
        kind::FRAGMENT | kind::MOVED => {
            Lead::decode(Bytes::copy_from_slice(head)).is_ok_and(|lead| lead.verifies(payload))
        }
        _ => payload.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_types::record::{Record, Writer};
    use cairn_types::{
        BlobId, BlobSequence, BucketId, Digest128, Epoch, FragmentIndex, Geometry, GroupId, Label, ObjectKey, RunId,
        SessionId,
    };
    use proptest::prelude::{any, prop_assert_eq, proptest};

    use super::{Bounds, Lead, Tombstone, payload_is_good};

    fn blob() -> BlobId {
        BlobId::new(SessionId(77), BlobSequence(300))
    }

    fn golden_heads() -> Bytes {
        let label = Label { bucket: BucketId(5), key: ObjectKey::parse("a/b").expect("a key"), run: RunId(blob()) };
        let index = FragmentIndex::new(4).expect("valid");
        let lead = Lead {
            sequence: 1_000,
            label,
            blob: blob(),
            index,
            geometry: Geometry::new(4, 2).expect("valid"),
            group: GroupId(6),
            epoch: Epoch(7),
            blob_bytes: 400_000,
            digests: [Digest128(1).to_be_bytes(), Digest128(2).to_be_bytes()].concat().into(),
            ..Lead::default()
        };
        let tombstone = Tombstone { sequence: 1_001, blob: blob(), index, ..Tombstone::default() };
        let bounds = Bounds {
            sequence: 1_002,
            horizon: SessionId(70),
            floors: [(SessionId(77), 299)].into(),
            epochs: [(GroupId(6), Epoch(8))].into(),
            ..Bounds::default()
        };
        let mut heads = Writer::default();
        heads.bytes_field(1, &lead.encode());
        heads.bytes_field(2, &tombstone.encode());
        heads.bytes_field(4, &bounds.encode());
        heads.into_bytes()
    }

    #[test]
    fn heads_equal_the_golden_file() {
        let golden = include_bytes!("testdata/heads-v1.bin");
        assert!(golden_heads() == golden[..], "the format changed, but old segments must stay readable");
    }

    proptest! {
        #[test]
        fn heads_round_trip(sequence in any::<u64>(), floors in any::<Vec<(u64, u64)>>(), digests in any::<Vec<u8>>()) {
            let floors = floors.into_iter().map(|(session, floor)| (SessionId(session), floor)).collect();
            let bounds = Bounds { sequence, floors, ..Bounds::default() };
            prop_assert_eq!(Bounds::decode(bounds.encode()), Ok(bounds));
            let lead = Lead { sequence, blob: blob(), digests: digests.into(), ..Lead::default() };
            prop_assert_eq!(Lead::decode(lead.encode()), Ok(lead));
        }

        #[test]
        fn checking_any_head_and_payload_does_not_panic(
            kind in 0u16..6, head in any::<Vec<u8>>(), payload in any::<Vec<u8>>(),
        ) {
            let _ = payload_is_good(kind, &head, &payload);
        }
    }
}
