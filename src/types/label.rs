//! The label of a run: where the catalog keeps the run's row.

use crate::record::record;
use crate::{BucketId, ObjectKey, RunId};

record! {
    /// Location of a run's row in the catalog. Every fragment carries the label of its run, so one point read in one
    /// shard tells whether the fragment is still referenced.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct Label without unknown {
        1 => pub bucket: BucketId,
        /// Key that the row is stored under. The key stays the same when the run gets another holder, for example by a
        /// rename.
        2 => pub key: ObjectKey,
        3 => pub run: RunId,
    }
}
