//! Reads the rows of a shard in pieces, to send them as a snapshot.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::apply::range_of;
use cairn_catalog::rows::RangeRow;
use cairn_catalog::state::ReadError;
use cairn_runtime::kv::{self, KvRead, KvRow, Replace};
use cairn_types::DigestBuilder;

use super::shard_state::{ShardState, row_ranges};
use super::view::Blocking;
use crate::limits::SNAPSHOT_CHUNK_BYTES;

/// A snapshot of a shard.
pub(crate) enum ShardSnapshot {
    /// Rows of this node, to be sent.
    View(SnapshotReader),
    /// Rows of another node: completely received and verified, but not visible yet.
    Received(Box<dyn Replace>),
}

/// Reads the rows of a shard in pieces. All pieces come from one view: the rows as they were when the reader was
/// opened.
pub(crate) struct SnapshotReader {
    state: Arc<ShardState>,
    view: Arc<dyn KvRead>,
    /// The range of object keys that the shard owns in this view.
    pub(crate) range: RangeRow,
    /// Key ranges that are left to read, in reverse order.
    rest: Vec<Range<Bytes>>,
}

impl SnapshotReader {
    /// Creates a reader of the current rows.
    pub(crate) async fn open(state: Arc<ShardState>) -> io::Result<Self> {
        let view = state.parts.kv.snapshot();
        let (parts, rows) = (state.parts.clone(), Arc::clone(&view));
        let work = move |_: &dyn KvRead| {
            let rows = Blocking(rows.as_ref());
            Ok::<_, ReadError>((range_of(&rows, parts.shard)?, row_ranges(&parts.context(&rows)?)))
        };
        let (range, mut rest) = kv::read(state.parts.kv.as_ref(), work).await?.map_err(io::Error::other)?;
        rest.reverse();
        Ok(Self { state, view, range, rest })
    }

    pub(crate) fn view(&self) -> Arc<dyn KvRead> {
        Arc::clone(&self.view)
    }

    /// Returns the key ranges that are left to read, in the order of keys.
    pub(super) fn ranges(&self) -> Vec<Range<Bytes>> {
        self.rest.iter().rev().cloned().collect()
    }

    /// Returns the next rows, about [`SNAPSHOT_CHUNK_BYTES`] of them. Returns an empty list at the end.
    pub(crate) async fn next(&mut self) -> io::Result<Vec<KvRow>> {
        let (view, mut rest) = (Arc::clone(&self.view), std::mem::take(&mut self.rest));
        let work = move |_: &dyn KvRead| {
            let rows = read_some(view.as_ref(), &mut rest);
            (rows, rest)
        };
        let (rows, rest) = kv::read(self.state.parts.kv.as_ref(), work).await?;
        self.rest = rest;
        rows
    }

    /// Returns whether all rows have been read.
    pub(crate) fn is_done(&self) -> bool {
        self.rest.is_empty()
    }
}

/// Reads one chunk of rows, starting with the last range in `rest`. Leaves only the unread ranges in `rest`.
fn read_some(view: &dyn KvRead, rest: &mut Vec<Range<Bytes>>) -> io::Result<Vec<KvRow>> {
    let (mut rows, mut bytes) = (Vec::new(), 0);
    while let Some(range) = rest.pop() {
        for row in view.scan(&range.start..&range.end) {
            let (key, value) = row?;
            bytes += key.len() + value.len();
            rows.push((key, value));
            if bytes >= SNAPSHOT_CHUNK_BYTES {
                let mut after = rows.last().map(|(key, _)| key.to_vec()).unwrap_or_default();
                // Appending a zero byte gives the smallest key after the last one read. The next chunk starts there.
                after.push(0);
                rest.push(Bytes::from(after)..range.end);
                return Ok(rows);
            }
        }
    }
    Ok(rows)
}

/// Adds rows to the digest of a snapshot.
pub(crate) fn rows_digest<'a>(digest: &mut DigestBuilder, rows: impl Iterator<Item = (&'a Bytes, &'a Bytes)>) {
    for (key, value) in rows {
        digest.update(&(key.len() as u64).to_be_bytes());
        digest.update(key);
        digest.update(&(value.len() as u64).to_be_bytes());
        digest.update(value);
    }
}
