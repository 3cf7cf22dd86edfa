//! The queries with which a bucket is laid beside the source of its migration. They need format 2.

use bytes::Bytes;
use cairn_types::ObjectKey;
use cairn_types::record::record;

use super::{CursorRange, ListPosition, PagedList, VersionCursor};
use crate::rows::{HeadRow, TombstoneRow};

record! {
    /// Like `ListObjects`, but also asks for the keys that have only a delete marker or tombstones.
    pub struct ListKeyStates {
        1 => pub list: PagedList,
    }
}

record! {
    /// A key, or a common prefix.
    #[derive(Eq)]
    pub struct KeyState {
        1 => pub name: Bytes,
        2 => pub is_prefix: bool,
        /// Absent for a prefix, and for a key without versions.
        3 => pub head: Option<HeadRow>,
        /// Whether the latest version of the key, or of some key with the prefix, is an object.
        4 => pub has_object: bool,
        /// The same for a delete marker.
        5 => pub has_marker: bool,
        /// Whether the key, or some key with the prefix, has a tombstone.
        6 => pub has_tombstone: bool,
    }
}

record! {
    /// All entries come from one view of the shard. The other fields are those of `ObjectPage`.
    pub struct KeyStatePage {
        /// Sorted by name.
        1 => pub entries: Vec<KeyState>,
        3 => pub covered_to: ListPosition,
        4 => pub ended: bool,
        5 => pub shard_end: Option<Bytes>,
    }
}

record! {
    /// Asks for the tombstones between two positions. Send the query to the shard that holds `range.from`.
    pub struct ListTombstones {
        1 => pub range: CursorRange,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListedTombstone {
        1 => pub key: ObjectKey,
        2 => pub row: TombstoneRow,
    }
}

record! {
    pub struct TombstonePage {
        /// Sorted by key.
        1 => pub entries: Vec<ListedTombstone>,
        /// Where the next page begins, perhaps in another shard. Equals the end of the range after the last page.
        2 => pub next: VersionCursor,
    }
}
