//! Counts of blobs per placement group.

use crate::record::record;
use crate::{FragmentSet, GroupId};

record! {
    /// Number of blobs in a placement group that lack the same set of fragments.
    #[derive(Copy, Eq)]
    pub struct GroupCount without unknown {
        1 => pub group: GroupId,
        /// Fragments that are known to be missing. Empty for blobs that have all of them.
        2 => pub missing: FragmentSet,
        3 => pub blobs: u64,
    }
}
