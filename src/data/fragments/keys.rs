//! Row keys of the fragment index. A row key is one letter for the table, followed by big-endian ids.

use std::ops::Range;

use bytes::Bytes;
use cairn_journal::FileId;
use cairn_types::{BlobId, FragmentId, FragmentIndex, GroupId};

pub(crate) const FRAGMENTS: u8 = b'f';
pub(crate) const TOMBSTONES: u8 = b't';
pub(crate) const SEGMENTS: u8 = b's';
pub(crate) const GROUPS: u8 = b'g';
/// The table that lists the fragments of each placement group. Its rows have empty values.
pub(crate) const PLACED: u8 = b'p';
/// Key of the single row with the `Bounds`: the lowest blob numbers and epochs that the disk accepts.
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

/// Returns the fragment's key in the table of live fragments.
pub(crate) fn fragment_row(id: FragmentId) -> Bytes {
    row_of_fragment(FRAGMENTS, id)
}

/// Parses a key made by [`fragment_row`].
pub(crate) fn fragment_of_row(key: &[u8]) -> Option<FragmentId> {
    parse_fragment(key.get(1..)?)
}

/// Returns the fragment's key in the table of tombstones.
pub(crate) fn tombstone_row(id: FragmentId) -> Bytes {
    row_of_fragment(TOMBSTONES, id)
}

/// Returns the key that lists the fragment under its placement group.
pub(crate) fn placed_row(group: GroupId, id: FragmentId) -> Bytes {
    [&[PLACED], &group.to_be_bytes()[..], &id.blob.to_be_bytes(), &[id.index.get()]].concat().into()
}

/// Parses a key made by [`placed_row`].
pub(crate) fn fragment_of_placed_row(key: &[u8]) -> Option<FragmentId> {
    parse_fragment(key.get(5..)?)
}

fn row_of_fragment(table: u8, id: FragmentId) -> Bytes {
    [&[table][..], &id.blob.to_be_bytes(), &[id.index.get()]].concat().into()
}

fn parse_fragment(bytes: &[u8]) -> Option<FragmentId> {
    let (index, blob) = bytes.split_last()?;
    Some(FragmentId::new(BlobId::from_be_bytes(blob.try_into().ok()?), FragmentIndex::new(*index)?))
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
