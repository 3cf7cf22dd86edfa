//! The change feed of a bucket.

use cairn_types::record::{record, record_enum};
use cairn_types::{LogIndex, ObjectKey, VersionOrder};

record_enum! {
    pub enum FeedEvent {
        /// A version or delete marker was added.
        1 => Published,
        /// The metadata of a version changed.
        2 => Changed,
        /// A version or delete marker was removed.
        3 => Removed,
    }
}

record! {
    /// Position of a change in a feed. Later changes have higher positions.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct FeedPosition without unknown {
        /// Log index of the command that made the change.
        1 => pub index: LogIndex,
        /// Number of the change within the command, starting at 0.
        2 => pub ordinal: u32,
    }
}

record! {
    /// One change of a version.
    #[derive(Eq)]
    pub struct FeedRow {
        1 => pub key: ObjectKey,
        2 => pub order: VersionOrder,
        /// Whether the version is the null version.
        3 => pub null: bool,
        4 => pub event: FeedEvent,
        /// The version id, if a multipart upload reserved it. Otherwise the id is made from `order`.
        5 => pub reserved_id: Option<VersionOrder>,
    }
}
