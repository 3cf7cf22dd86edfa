//! Blobs with missing fragments.

use cairn_types::record::record;
use cairn_types::{BlobId, Epoch, FragmentSet, Geometry, GroupId};

record! {
    #[derive(Eq)]
    pub struct DegradedBlob {
        1 => pub blob: BlobId,
        /// Position of the blob in its run, starting at 0.
        2 => pub ordinal: u32,
        3 => pub group: GroupId,
        /// Epoch of the placement group when the blob was written.
        4 => pub group_epoch: Epoch,
        5 => pub geometry: Geometry,
        /// Fragments that are known to be missing.
        6 => pub missing: FragmentSet,
    }
}

record! {
    /// The blobs of one run that have missing fragments. The row is deleted when all fragments are present again, or
    /// when the run becomes garbage.
    pub struct DegradedRow {
        /// Blobs in the order of the run.
        1 => pub blobs: Vec<DegradedBlob>,
    }
}
