//! Row keys of the fragment index. A row key is one letter for the table, followed by big-endian ids.

use std::ops::Range;

use bytes::Bytes;
use cairn_journal::FileId;
use cairn_types::{BlobId, FragmentIndex, GroupId};

/// Identifies a fragment in row keys and tombstones. `index` is a plain number, not checked against a geometry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FragmentKey {
    pub(crate) blob: BlobId,
    pub(crate) index: u8,
}

impl FragmentKey {
    pub(crate) fn new(blob: BlobId, index: FragmentIndex) -> Self {
        Self { blob, index: index.get() }
    }

    /// Returns the fragment's key in the table of live fragments.
    pub(crate) fn fragment_row(self) -> Bytes {
        self.row(FRAGMENTS)
    }

    /// Returns the fragment's key in the table of tombstones.
    pub(crate) fn tombstone_row(self) -> Bytes {
        self.row(TOMBSTONES)
    }

    /// Returns the key that lists the fragment under its placement group.
    pub(crate) fn placed_row(self, group: GroupId) -> Bytes {
        [&[PLACED], &group.to_be_bytes()[..], &self.blob.to_be_bytes(), &[self.index]].concat().into()
    }

    /// Parses a key made by [`FragmentKey::placed_row`].
    pub(crate) fn of_placed_row(key: &[u8]) -> Option<Self> {
        let (index, blob) = key.get(5..)?.split_last()?;
        Some(Self { blob: BlobId::from_be_bytes(blob.try_into().ok()?), index: *index })
    }

    fn row(self, table: u8) -> Bytes {
        let mut key = Vec::with_capacity(18);
        key.push(table);
        key.extend_from_slice(&self.blob.to_be_bytes());
        key.push(self.index);
        key.into()
    }

    /// Parses a key made by [`FragmentKey::fragment_row`].
    pub(crate) fn of_row(key: &[u8]) -> Option<Self> {
        let (index, blob) = key.get(1..)?.split_last()?;
        Some(Self { blob: BlobId::from_be_bytes(blob.try_into().ok()?), index: *index })
    }
}

pub(crate) const FRAGMENTS: u8 = b'f';
pub(crate) const TOMBSTONES: u8 = b't';
pub(crate) const SEGMENTS: u8 = b's';
pub(crate) const GROUPS: u8 = b'g';
/// The table that lists the fragments of each placement group. Its rows have empty values.
pub(crate) const PLACED: u8 = b'p';
/// Key of the single row that stores the lowest blob numbers and epochs that the disk accepts (`Bounds`).
pub(crate) const BOUNDS: &[u8] = b"b";
/// Key of the single row that stores the scrub's progress.
pub(crate) const SCRUB: &[u8] = b"c";
/// Key of the `MetaRow`, which stores the index's format version and disk id.
pub(crate) const META: &[u8] = b"m";

/// Returns the exclusive end of the key range of `table`.
pub(crate) fn table_end(table: u8) -> Bytes {
    Bytes::copy_from_slice(&[table + 1])
}

/// Returns the first possible key of `table`.
pub(crate) fn table_start(table: u8) -> Bytes {
    Bytes::copy_from_slice(&[table])
}

pub(crate) fn segment_row(file: FileId) -> Bytes {
    [&[SEGMENTS], &file.0.to_be_bytes()[..]].concat().into()
}

pub(crate) fn segment_of_row(key: &[u8]) -> Option<FileId> {
    Some(FileId(u64::from_be_bytes(key.get(1..)?.try_into().ok()?)))
}

/// Returns the range of keys that list the fragments of a placement group.
pub(crate) fn placed_range(group: GroupId) -> Range<Bytes> {
    let start = [&[PLACED], &group.to_be_bytes()[..]].concat();
    // This key sorts after all keys of the group, because no fragment has index 255.
    let end = [&start[..], &[u8::MAX; 17]].concat();
    start.into()..end.into()
}

pub(crate) fn group_row(group: GroupId) -> Bytes {
    [&[GROUPS], &group.to_be_bytes()[..]].concat().into()
}

pub(crate) fn group_of_row(key: &[u8]) -> Option<GroupId> {
    Some(GroupId(u32::from_be_bytes(key.get(1..)?.try_into().ok()?)))
}
