//! The label of a run: where the catalog keeps the run's row.

use crate::record::record;
use crate::{BucketId, ObjectKey, RunId};

record! {
    /// Location of a run's row in the catalog. A run is the list of blobs of one body or part. Every fragment carries
    /// the label of its run, so one point read in one shard tells whether the fragment is still referenced.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct Label without unknown {
        1 => pub bucket: BucketId,
        /// Object key that the row is stored under. This key stays the same when the run passes to another owner, for
        /// example when the object is renamed.
        2 => pub key: ObjectKey,
        3 => pub run: RunId,
    }
}
