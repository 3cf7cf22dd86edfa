//! Lists the fragments of a disk, either all of them or those of one placement group. The search for orphans (fragments
//! that nothing references) needs all of them. The list of one group is needed to copy or rebuild that group's
//! fragments onto another disk.

use std::io;

use bytes::Bytes;
use cairn_runtime::kv::KvRead;
use cairn_types::record::record;
use cairn_types::{Epoch, FragmentId, Geometry, GroupId, Label};

use crate::error::GetError;
use crate::keys;
use crate::rows::{FragmentRow, decode};
use crate::store::FragmentStore;

record! {
    /// An entry in the list of a disk's fragments. Storage nodes send it as it is
    /// (docs/internals/formats/storage-messages.md).
    #[derive(Eq)]
    pub struct ListedFragment without unknown {
        /// The bucket, object key and run that the blob was written for.
        1 => pub label: Label,
        2 => pub id: FragmentId,
        /// Length of the payload.
        3 => pub bytes: u64,
        4 => pub group: GroupId,
        /// The epoch of the placement group when the fragment was written.
        5 => pub epoch: Epoch,
        6 => pub geometry: Geometry,
        /// Length of the whole blob.
        7 => pub blob_bytes: u64,
        /// Whether the disk knows that it cannot read the fragment back.
        8 => pub is_damaged: bool,
    }
}

impl FragmentStore {
    /// Returns at most `limit` fragments that follow `after`, sorted by blob id and index. With `group`, returns only
    /// those of that placement group.
    pub async fn list(
        &self,
        group: Option<GroupId>,
        after: Option<FragmentId>,
        limit: usize,
    ) -> Result<Vec<ListedFragment>, GetError> {
        let list = move |view: &dyn KvRead| match group {
            Some(group) => list_group(view, group, after, limit),
            None => list_all(view, after, limit),
        };
        self.index.read(list).await.map_err(GetError::Index)
    }
}

fn list_all(view: &dyn KvRead, after: Option<FragmentId>, limit: usize) -> io::Result<Vec<ListedFragment>> {
    let first = || keys::table_start(keys::FRAGMENTS);
    let start = after.map_or_else(first, |after| next_key(&keys::fragment_row(after)));
    let end = keys::table_end(keys::FRAGMENTS);
    let rows = view.scan(&start[..]..&end[..]).take(limit).map(|row| {
        let (name, value) = row?;
        listed(keys::fragment_of_row(&name).ok_or_else(invalid)?, decode(value)?)
    });
    rows.collect()
}

fn list_group(
    view: &dyn KvRead,
    group: GroupId,
    after: Option<FragmentId>,
    limit: usize,
) -> io::Result<Vec<ListedFragment>> {
    let range = keys::placed_range(group);
    let start = after.map_or(range.start, |after| next_key(&keys::placed_row(group, after)));
    let rows = view.scan(&start[..]..&range.end[..]).take(limit).map(|row| {
        let id = keys::fragment_of_placed_row(&row?.0).ok_or_else(invalid)?;
        let value = view.get(&keys::fragment_row(id))?.ok_or_else(invalid)?;
        listed(id, decode(value)?)
    });
    rows.collect()
}

/// Returns the smallest key that sorts after `key`.
fn next_key(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

fn listed(id: FragmentId, row: FragmentRow) -> io::Result<ListedFragment> {
    row.geometry.index(id.index.get()).ok_or_else(invalid)?;
    Ok(ListedFragment {
        label: row.label,
        id,
        geometry: row.geometry,
        group: row.group,
        epoch: row.epoch,
        bytes: u64::from(row.place.payload_len),
        blob_bytes: row.blob_bytes,
        is_damaged: row.is_damaged,
    })
}

fn invalid() -> io::Error {
    io::ErrorKind::InvalidData.into()
}
