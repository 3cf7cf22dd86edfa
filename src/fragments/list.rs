//! Lists the fragments of a disk, either all of them or those of one placement group. A sweep for orphans needs all of
//! them. The list of one group is needed to copy or rebuild that group's fragments onto another disk.

use std::io;

use bytes::Bytes;
use cairn_runtime::kv::KvRead;
use cairn_types::{BlobId, Epoch, FragmentIndex, Geometry, GroupId, Label};

use crate::error::GetError;
use crate::keys::{self, FragmentKey};
use crate::rows::{FragmentRow, decode};
use crate::store::FragmentStore;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListedFragment {
    /// Identifies the metadata row of the blob's run.
    pub label: Label,
    pub blob: BlobId,
    /// The fragment's number within the blob, from 0 to `k + m - 1`.
    pub index: FragmentIndex,
    pub geometry: Geometry,
    pub group: GroupId,
    /// The epoch of the placement group when the fragment was written.
    pub epoch: Epoch,
    /// Length of the payload.
    pub bytes: u64,
    /// Length of the whole blob.
    pub blob_bytes: u64,
    /// Whether the record is known to be damaged.
    pub is_damaged: bool,
}

impl FragmentStore {
    /// Returns at most `limit` fragments that follow `after`, sorted by blob id and index. With `group`, returns only
    /// those of that placement group.
    pub async fn list(
        &self,
        group: Option<GroupId>,
        after: Option<(BlobId, FragmentIndex)>,
        limit: usize,
    ) -> Result<Vec<ListedFragment>, GetError> {
        let after = after.map(|(blob, index)| FragmentKey::new(blob, index));
        let list = move |view: &dyn KvRead| match group {
            Some(group) => list_group(view, group, after, limit),
            None => list_all(view, after, limit),
        };
        self.index.read(list).await.map_err(GetError::Index)
    }
}

fn list_all(view: &dyn KvRead, after: Option<FragmentKey>, limit: usize) -> io::Result<Vec<ListedFragment>> {
    let first = || keys::table_start(keys::FRAGMENTS);
    let start = after.map_or_else(first, |after| next_key(&after.fragment_row()));
    let end = keys::table_end(keys::FRAGMENTS);
    let rows = view.scan(&start[..]..&end[..]).take(limit).map(|row| {
        let (name, value) = row?;
        listed(FragmentKey::of_row(&name), decode(value)?)
    });
    rows.collect()
}

fn list_group(
    view: &dyn KvRead,
    group: GroupId,
    after: Option<FragmentKey>,
    limit: usize,
) -> io::Result<Vec<ListedFragment>> {
    let range = keys::placed_range(group);
    let start = after.map_or(range.start, |after| next_key(&after.placed_row(group)));
    let rows = view.scan(&start[..]..&range.end[..]).take(limit).map(|row| {
        let key = FragmentKey::of_placed_row(&row?.0).ok_or_else(invalid)?;
        let value = view.get(&key.fragment_row())?.ok_or_else(invalid)?;
        listed(Some(key), decode(value)?)
    });
    rows.collect()
}

/// Returns the smallest key that sorts after `key`.
fn next_key(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

fn listed(key: Option<FragmentKey>, row: FragmentRow) -> io::Result<ListedFragment> {
    let key = key.ok_or_else(invalid)?;
    Ok(ListedFragment {
        index: row.geometry.index(key.index).ok_or_else(invalid)?,
        label: row.label,
        blob: key.blob,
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
