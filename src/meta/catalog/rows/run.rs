//! Runs and their blobs. A run is the ordered list of blobs that make up one body or one part.

use cairn_types::record::{record, record_choice};
use cairn_types::{
    BlobId, BlobSequence, Digest128, Epoch, FragmentSet, Geometry, GroupId, RunId, UploadId, VersionOrder,
};

use super::garbage::GarbageId;

record! {
    /// A blob of a run, and where its fragments are.
    #[derive(Eq)]
    pub struct BlobPlace {
        1 => pub blob: BlobId,
        /// Placement group whose disks hold the fragments.
        2 => pub group: GroupId,
        /// Epoch of the group when the blob was written.
        3 => pub group_epoch: Epoch,
        4 => pub geometry: Geometry,
        /// Length of the payload in bytes.
        5 => pub length: u64,
        /// Fragments that are known to be missing.
        6 => pub missing: FragmentSet,
        /// Digest of the payload, seeded with the blob id.
        7 => pub digest: Digest128,
    }
}

record! {
    /// A part that holds a run.
    #[derive(Copy, Eq)]
    pub struct PartHolder without unknown {
        1 => pub upload: UploadId,
        2 => pub number: u16,
    }
}

record_choice! {
    /// The single owner of a run. While a version or part holds a run, its blobs are kept.
    pub enum Holder {
        /// The version with this `VersionOrder`. It normally has the same object key as the run. After a rename the
        /// object keys differ, and the version stores the run's object key in `RunPlaces::home`.
        1 => Version(VersionOrder),
        2 => Part(PartHolder),
        /// A garbage row: the run waits to be deleted.
        3 => Garbage(GarbageId),
    }
}

record! {
    /// A run. This row is the only reference that protects its blobs from deletion. A blob that is in no run row
    /// can be deleted as soon as its session can no longer add it.
    pub struct RunRow {
        1 => pub holder: Holder,
        /// Total stored length of the blobs in bytes.
        2 => pub length: u64,
        /// The first blobs of the run. A long run lists the rest in overflow pages.
        3 => pub blobs: Vec<BlobPlace>,
        /// For each overflow page of blobs, the offset of its first byte in the run.
        4 => pub pages: Vec<u64>,
        /// Number of blobs that have missing fragments.
        5 => pub degraded: u32,
    }
}

record! {
    /// An overflow page: blobs that do not fit in a long run's own row.
    pub struct RunPageRow {
        /// Blobs in the order of the run.
        1 => pub blobs: Vec<BlobPlace>,
    }
}

/// Returns the id of the garbage run that holds a replaced blob until it is deleted. The run id is the blob's id with
/// the highest bit of the sequence number set. It cannot collide with the id of a normal run, because sequence numbers
/// count up from 1 and never reach that bit.
pub(crate) fn run_of_replaced(blob: BlobId) -> RunId {
    RunId(BlobId::new(blob.session, BlobSequence(blob.sequence.0 | 1 << 63)))
}

record! {
    /// A run whose fragments are durable, but which is not in the metadata yet. It is published by sending it in a
    /// command.
    pub struct StagedRun {
        /// Id of the run, taken from the first blob that was written for it.
        1 => pub run: RunId,
        /// Blobs in order.
        2 => pub blobs: Vec<BlobPlace>,
    }
}

impl StagedRun {
    /// Returns the total stored length of the blobs. On overflow, the result is `u64::MAX`. The shard refuses a run
    /// whose length overflows.
    pub fn length(&self) -> u64 {
        self.blobs.iter().fold(0, |sum, blob| blob.length.saturating_add(sum))
    }
}
