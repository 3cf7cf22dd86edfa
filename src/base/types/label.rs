//! The label that is stored with every fragment. It says which row of the metadata lists the fragment's blob.

use crate::record::record;
use crate::{BucketId, ObjectKey, RunId};

record! {
    /// Location of a run's row in the metadata. A run is the list of blobs of one body or part. Every fragment carries
    /// the label of its run. To learn whether a fragment is still in use, it is enough to read that one row.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct Label without unknown {
        1 => pub bucket: BucketId,
        /// Object key that the row is stored under. This key stays the same when the run passes to another owner, for
        /// example when the object is renamed.
        2 => pub key: ObjectKey,
        3 => pub run: RunId,
    }
}
