//! Commands that remove garbage, record missing fragments, and replace blobs.
//!
//! A *label* says where the row of a run is: it consists of bucket id, object key and run id. Every fragment is stored
//! with its run's label.

use cairn_types::record::record;
use cairn_types::{BlobId, Label};

use crate::rows::{BlobPlace, GarbageId};

record! {
    /// Removes garbage rows, and the rows of the runs that they hold. The garbage collector sends this command after
    /// every reachable disk has durably deleted the runs' fragments. Unknown ids are ignored.
    #[derive(Eq)]
    pub struct GarbageDone {
        /// Garbage rows of runs, at most [`GARBAGE_DONE_MAX`](crate::limits::GARBAGE_DONE_MAX).
        1 => pub rows: Vec<GarbageId>,
    }
}

record! {
    /// Splits up a garbage row that stands for a whole upload or bucket. Each command takes some of the upload's parts,
    /// or some of the bucket's uploads, and gives each its own garbage row. The sender repeats the command until the
    /// reply says that nothing is left.
    #[derive(Copy, Eq)]
    pub struct UnrollGarbage without unknown {
        /// The garbage row of the upload or bucket.
        1 => pub row: GarbageId,
    }
}

record! {
    /// Identifies a fragment to mark as missing, or as no longer missing.
    #[derive(Eq)]
    pub struct FragmentNote {
        /// Label of the run that the blob belongs to.
        1 => pub label: Label,
        2 => pub blob: BlobId,
        /// Index of the fragment.
        3 => pub index: u8,
    }
}

record! {
    /// Replaces a blob with a new blob that holds the same bytes. Refused if no version or part uses the old blob any
    /// more.
    #[derive(Eq)]
    pub struct ReplaceBlob {
        /// Label of the run that the old blob belongs to. The fragments of the new blob have the same label.
        1 => pub label: Label,
        2 => pub old: BlobId,
        /// The replacement. It must belong to the sender's session and be as long as the old blob.
        3 => pub new: BlobPlace,
    }
}
