//! Garbage: runs, parts and uploads that nothing refers to and that wait to be deleted.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::{BucketId, Label, LogIndex, ObjectKey, UploadId};

use super::number_set::NumberSet;
use crate::limits::{PART_NUMBER_MAX, PART_ROW_NUMBER_MAX};

record! {
    /// Id of a garbage row in its shard. A read that began at or before `index` may still need the data that the row
    /// names, so that data is kept until all such reads have finished.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct GarbageId without unknown {
        /// Log index of the command that made the row.
        1 => pub index: LogIndex,
        /// Position among the garbage rows that the command created, starting at 0.
        2 => pub ordinal: u32,
    }
}

record! {
    /// The unused parts of an upload.
    #[derive(Eq)]
    pub struct UploadGarbage {
        1 => pub bucket: BucketId,
        2 => pub key: ObjectKey,
        3 => pub upload: UploadId,
        /// Numbers of the parts to keep, because a version uses them. Parts numbered above 10,000 were appended to that
        /// version, and are kept too. If the set is empty, all parts are deleted, including appends.
        4 => pub named: NumberSet,
        /// Parts up to this number have already been processed.
        5 => pub done: u16,
        /// If set, the version has moved to a tier: the part rows stay, and those up to this number lose their bytes.
        /// Bytes that were copied back or appended after this row was written are kept.
        6 => pub bytes_up_to: Option<u16>,
    }
}

record! {
    /// Uploads that were open when their bucket was sealed (closed to writes, in order to delete it).
    #[derive(Eq)]
    pub struct BucketGarbage {
        1 => pub bucket: BucketId,
        /// Log index of the command that sealed the bucket. Uploads that began later are kept: they began after the
        /// deletion of the bucket was cancelled.
        2 => pub before: LogIndex,
        /// Uploads up to this row key have already been processed.
        3 => pub done: Bytes,
        /// If true, the row covers a deleted bucket's unfinished transfers from other buckets ("arriving uploads"),
        /// instead of the uploads of S3 clients. `before` is then unused.
        4 => pub arriving: bool,
    }
}

impl UploadGarbage {
    /// Returns the highest part number that this row covers. Appends are covered only if no version uses the upload's
    /// parts, or if they have moved to a tier.
    pub fn last_number(&self) -> u16 {
        self.bytes_up_to.unwrap_or(if self.named.is_empty() { PART_ROW_NUMBER_MAX } else { PART_NUMBER_MAX })
    }
}

record_choice! {
    /// Something that waits to be deleted.
    pub enum GarbageRow {
        /// A run whose fragments can be deleted.
        1 => Run(Label),
        /// Parts whose runs become garbage rows of their own, step by step.
        2 => Upload(UploadGarbage),
        /// Uploads whose parts become garbage rows of their own, step by step.
        3 => Bucket(BucketGarbage),
    }
}
