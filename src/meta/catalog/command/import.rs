//! Commands that copy versions and removals from the source of a migration. They are safe to repeat.

use cairn_types::VersionOrder;
use cairn_types::record::record;

use super::{Arrive, BucketScope, KeyScope};
use crate::rows::{Imported, MigrationId};

record! {
    /// Creates a version as the bucket's own, or updates the tags, ACL and lock of an earlier copy. An attribute that a
    /// client has changed here stays as it is.
    pub struct ImportVersion {
        /// The access must be `Import`. The state describes the version as it is stored, so there are no replacements.
        /// The shard chooses the stamps.
        1 => pub arrive: Arrive,
        2 => pub imported: Imported,
        /// For a null version: the null version that the sender saw here before it asked the source. So a slow copy
        /// cannot replace a newer one.
        3 => pub replaces: Option<VersionOrder>,
        /// Set if an operator takes the source's side: the version then wins over the changes of clients that the
        /// operator has seen. Needs format 3.
        65 => pub settles: Option<Box<super::Settlement>>,
    }
}

record! {
    /// Removes an imported version that its source no longer has. Leaves no tombstone. A governance retention that came
    /// from the source is bypassed, and any other lock refuses the command.
    pub struct RemoveImport {
        1 => pub scope: KeyScope,
        2 => pub order: VersionOrder,
        3 => pub migration: MigrationId,
    }
}

record! {
    /// Sets or removes the mark of a copy whose original has left the source. A copy gets no mark if it is locked, or if
    /// a client has changed its tags or ACL. The mark is not replicated.
    pub struct HideImport {
        1 => pub scope: KeyScope,
        2 => pub order: VersionOrder,
        /// The migration that has made the copy. Any migration may remove a mark.
        3 => pub migration: MigrationId,
        4 => pub hidden: bool,
    }
}

record! {
    /// For each shard of a bucket: begins to keep tombstones, or stops and deletes them. Also records the configuration
    /// version, so that no late import follows the deletion.
    pub struct KeepTombstones {
        1 => pub scope: BucketScope,
        2 => pub keep: bool,
        /// Whether the existing tombstones stay: at a cancel, and at a start that continues the cancelled migration.
        3 => pub leaves_rows: bool,
    }
}
