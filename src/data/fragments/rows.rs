//! Rows of a disk's fragment index. The index is derived from the segments, so it is rebuilt if a row cannot be
//! decoded.
//!
//! A *flush* is one synced write to a segment, and holds one or more records. A *tombstone* is a record that deletes a
//! fragment. A record is *live* while the index points to it.
#![allow(unreachable_pub, reason = "the record macro declares its types as pub")]

use std::collections::BTreeMap;

use cairn_journal::{FileId, Position, RecordPlace};
use cairn_types::record::{Record, record};
use cairn_types::{BlobId, Digest128, DiskId, Epoch, Geometry, GroupId, Label};

use crate::lead::{Bounds, Lead};

record! {
    /// Location of a record in the segments, as stored in a row.
    #[derive(Copy, Eq)]
    pub struct StoredPlace without unknown {
        1 => pub file: u64,
        /// Start of the record in the segment file, including the header that the journal adds (the frame).
        2 => pub offset: u64,
        /// Start of the flush that wrote the record.
        3 => pub flush_offset: u64,
        4 => pub head_len: u32,
        /// Start of the payload.
        5 => pub payload_offset: u64,
        6 => pub payload_len: u32,
    }
}

impl From<RecordPlace> for StoredPlace {
    fn from(place: RecordPlace) -> Self {
        Self {
            file: place.position.file.0,
            offset: place.position.offset,
            flush_offset: place.flush_offset,
            head_len: place.head_len,
            payload_offset: place.payload_offset,
            payload_len: place.payload_len,
        }
    }
}

impl StoredPlace {
    pub(crate) fn place(self) -> RecordPlace {
        RecordPlace {
            position: Position { file: FileId(self.file), offset: self.offset },
            flush_offset: self.flush_offset,
            head_len: self.head_len,
            payload_offset: self.payload_offset,
            payload_len: self.payload_len,
        }
    }
}

record! {
    /// A fragment that the disk has.
    pub struct FragmentRow {
        /// Sequence number of the fragment's live record.
        1 => pub sequence: u64,
        2 => pub place: StoredPlace,
        /// The bucket, object key and run that the blob was written for.
        3 => pub label: Label,
        4 => pub geometry: Geometry,
        5 => pub group: GroupId,
        /// The epoch of the placement group when the fragment was written.
        6 => pub epoch: Epoch,
        7 => pub blob_bytes: u64,
        /// Digest over the digests of all cells. Distinguishes a repeated put from a put of different bytes.
        8 => pub content: Digest128,
        /// Other segments that may hold records of this fragment.
        9 => pub older: Vec<u64>,
        /// Whether the record is damaged. The fragment then counts as missing, but its good cells are still served.
        10 => pub is_damaged: bool,
    }
}

impl FragmentRow {
    pub(crate) fn of(lead: &Lead, place: RecordPlace) -> Self {
        Self {
            sequence: lead.sequence,
            place: place.into(),
            label: lead.label.clone(),
            geometry: lead.geometry,
            group: lead.group,
            epoch: lead.epoch,
            blob_bytes: lead.blob_bytes,
            content: content_digest(lead.blob, &lead.digests),
            ..Self::default()
        }
    }

    pub(crate) fn file(&self) -> FileId {
        FileId(self.place.file)
    }
}

/// Returns one digest over the digests of all cells of a fragment.
pub(crate) fn content_digest(blob: BlobId, digests: &[u8]) -> Digest128 {
    Digest128::of(blob.digest_seed(), digests)
}

record! {
    /// A deleted fragment. The row exists as long as the tombstone is needed.
    pub struct TombstoneRow {
        /// Sequence number of the tombstone.
        1 => pub sequence: u64,
        2 => pub place: StoredPlace,
        /// Segments that may hold older records of the fragment, which the tombstone deletes.
        3 => pub older: Vec<u64>,
    }
}

impl TombstoneRow {
    pub(crate) fn file(&self) -> FileId {
        FileId(self.place.file)
    }
}

record! {
    /// A segment and its counters.
    pub struct SegmentRow {
        /// Start of the flush that wrote the last indexed record.
        1 => pub indexed_flush: u64,
        /// End of the last indexed record.
        2 => pub indexed_end: u64,
        /// Whether every record is indexed.
        3 => pub is_complete: bool,
        /// Whether the segment is being deleted. Its file may already be gone.
        4 => pub is_freeing: bool,
        /// Bytes of all records.
        5 => pub record_bytes: u64,
        /// Bytes of the live records, which are the records that the index still needs.
        6 => pub live_bytes: u64,
        /// Payload bytes of the live fragments.
        7 => pub payload_bytes: u64,
        /// Highest sequence number of any record in the segment.
        8 => pub sequence_max: u64,
        9 => pub is_damaged: bool,
        /// Whether compaction has moved all good records, so that the only live records left are damaged.
        10 => pub is_all_damaged: bool,
    }
}

record! {
    /// Summary of the disk's fragments in one placement group.
    #[derive(Copy, Eq)]
    pub struct GroupRow without unknown {
        /// Number of fragments.
        1 => pub fragments: u64,
        /// Sum of the hashes of the fragments' blob ids, see [`set_member`].
        2 => pub set: Digest128,
    }
}

/// Hashes a blob id for the sum in `GroupRow::set`. The hash leaves out the fragment's number, so two disks with
/// fragments of the same blobs have the same sum.
///
/// A disk can hold two fragments of one blob after the cluster map has given the disk another place in the group. That
/// blob counts twice, so the disk's sum differs from the others until the old fragment is deleted.
pub(crate) fn set_member(blob: BlobId) -> u128 {
    Digest128::of(0x6361_6972_6e20_7365, &blob.to_be_bytes()).0
}

record! {
    /// The disk's current bounds: the lowest blob numbers and epochs that it accepts.
    pub struct BoundsRow {
        /// Location of the bounds record. All zeros if no bounds have been written yet.
        1 => pub place: StoredPlace,
        2 => pub bounds: Bounds,
    }
}

record! {
    /// Progress of the scrub. A *round* is one pass of the scrub over all segments of the disk.
    #[derive(Copy, Eq)]
    pub struct ScrubRow without unknown {
        /// The segment being scrubbed, or 0 between two rounds.
        1 => pub file: u64,
        /// Offset in that segment at which the scrub continues. A flush begins at this offset.
        2 => pub offset: u64,
        /// Start of the current round, or of the last round if none is running. In Unix milliseconds.
        3 => pub began_ms: u64,
        /// Unix time in milliseconds at which the last complete round ended, or 0 if there was none.
        4 => pub ended_ms: u64,
        /// Bytes read in this round.
        5 => pub bytes: u64,
        /// Whether this round has skipped a segment.
        6 => pub has_skipped: bool,
    }
}

record! {
    /// Identifies the index.
    pub struct MetaRow {
        /// Version of the row format.
        1 => pub version: u32,
        2 => pub disk: DiskId,
        /// Highest sequence number of any record in the segments that were deleted. Numbers up to this one must not be
        /// reused.
        3 => pub sequence_max: u64,
    }
}

/// Version of the row format. An index with another version is rebuilt.
pub(crate) const INDEX_VERSION: u32 = 2;

/// Adds `file` to a list of segments, unless it is there already.
pub(crate) fn add_file(files: &mut Vec<u64>, file: FileId) {
    if !files.contains(&file.0) {
        files.push(file.0);
    }
}

/// Decodes a row. A row that cannot be decoded is reported as index corruption (`InvalidData`).
pub(crate) fn decode<R: Record>(value: bytes::Bytes) -> std::io::Result<R> {
    R::decode(value).map_err(|error| std::io::Error::new(std::io::ErrorKind::InvalidData, error))
}

/// In-memory copies of all index rows except the per-fragment rows. The applier task updates the copies after it has
/// written a change to the index.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    pub(crate) segments: BTreeMap<FileId, SegmentRow>,
    pub(crate) groups: BTreeMap<GroupId, GroupRow>,
    pub(crate) bounds: BoundsRow,
    pub(crate) scrub: ScrubRow,
    /// Highest sequence number of any record in the segments that were deleted.
    pub(crate) sequence_gone: u64,
}

impl Tables {
    /// Returns whether the index has every record of the sealed (finished) segment `file`. Segments are indexed in
    /// order, so `file` is complete once the index contains a later segment.
    pub(crate) fn has_all_of(&self, file: FileId) -> bool {
        let is_complete = self.segments.get(&file).is_some_and(|segment| segment.is_complete);
        is_complete || self.segments.last_key_value().is_some_and(|(last, _)| *last > file)
    }

    /// Returns the highest sequence number that was given to a record.
    pub(crate) fn sequence_max(&self) -> u64 {
        let segments = self.segments.values().map(|segment| segment.sequence_max).max();
        segments.unwrap_or_default().max(self.sequence_gone)
    }
}
