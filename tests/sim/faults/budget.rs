//! Limits how many nodes are broken at once. Within the limit, acknowledged data must survive and the cluster must
//! recover, so a failed check is a bug.

use std::collections::BTreeSet;

/// Indexes of the nodes that are broken now.
#[derive(Default)]
pub(super) struct Budget {
    metadata: BTreeSet<usize>,
    storage: BTreeSet<usize>,
}

/// At most one of the three metadata nodes is allowed to be down, so that a majority remains.
const METADATA_MAX: usize = 1;

/// Maximum number of broken storage nodes. It equals the number of parity fragments in 4+2. With more nodes down,
/// acknowledged objects may be unreadable.
const STORAGE_MAX: usize = 2;

impl Budget {
    /// Marks a metadata node as broken. Returns false if the limit is reached or the node is already broken.
    pub(super) fn take_metadata(&mut self, index: usize) -> bool {
        self.metadata.len() < METADATA_MAX && self.metadata.insert(index)
    }

    pub(super) fn give_metadata(&mut self, index: usize) {
        self.metadata.remove(&index);
    }

    /// Marks a storage node as broken. Returns false if the limit is reached or the node is already broken.
    pub(super) fn take_storage(&mut self, index: usize) -> bool {
        self.storage.len() < STORAGE_MAX && self.storage.insert(index)
    }

    pub(super) fn give_storage(&mut self, index: usize) {
        self.storage.remove(&index);
    }
}
