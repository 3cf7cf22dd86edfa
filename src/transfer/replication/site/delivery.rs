//! Tells whether a reader still has to deliver the last change of a version.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_catalog::keys::set_aside_key;
use cairn_catalog::query::{Exported, ListSetAside, ListedReader};
use cairn_catalog::rows::{ReaderId, ReaderRow, SetAsideReason, SetAsideRow, VersionName, lane_of};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_objects::{BucketView, Objects};
use cairn_runtime::Instant;
use cairn_types::{BucketId, ShardId, UnixMillis};

use super::SiteError;
use crate::limits::COMPARED_VERSIONS_AT_ONCE;

/// The state of delivery of a version's last change, for one reader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum LastChange {
    /// The reader's cursor has not passed the change.
    Ahead,
    /// The change is large or slow, and is being sent apart from the others.
    SetAside,
    /// The destination has refused the change, and the reader tries again from time to time.
    Failed { reason: String, sequence: u64 },
    /// The reader will not send the change any more. It has delivered the change, or the feed dropped the change before
    /// it was read.
    Passed,
}

impl LastChange {
    pub(crate) fn is_in_flight(&self) -> bool {
        matches!(self, Self::Ahead | Self::SetAside)
    }
}

/// The present state of a version in the reader's bucket, and the state of its delivery.
pub(crate) struct Tracked {
    pub(crate) state: Exported,
    pub(crate) delivery: LastChange,
    /// When the reader was added.
    pub(crate) reader_added: UnixMillis,
    /// If a version was written before this time, it is possible that its removal left no removal row.
    pub(crate) removal_rows_since: UnixMillis,
}

/// A snapshot of a reader's cursors, and of its set-aside rows for some versions. If a cursor in the snapshot is past a
/// change, every later read of the destination must show the change.
pub(crate) struct Cursors<'a> {
    objects: &'a Objects,
    bucket: &'a BucketView,
    reader: ReaderId,
    /// The versions, each with its shard.
    names: Vec<(ShardId, VersionName)>,
    rows: BTreeMap<ShardId, ReaderRow>,
    set_aside: BTreeMap<VersionName, SetAsideRow>,
}

impl<'a> Cursors<'a> {
    pub(crate) async fn read(
        objects: &'a Objects,
        bucket: &'a BucketView,
        reader: ReaderId,
        names: &[VersionName],
        deadline: Instant,
    ) -> Result<Self, SiteError> {
        let client = objects.metadata();
        let rows = readers(client, bucket.id, reader, deadline).await?;
        let rows = rows.into_iter().map(|(shard, listed)| (shard, listed.row)).collect();
        let mut cursors = Self { objects, bucket, reader, names: Vec::new(), rows, set_aside: BTreeMap::new() };
        for name in names {
            let shard = client.shard_of(Route::Key(bucket.id, name.key.as_bytes()), deadline).await?;
            cursors.names.push((shard, name.clone()));
        }
        // Read the set-aside rows after the cursors. In the other order, a change could be set aside and passed by the
        // cursor between the two reads, and would then look delivered.
        let shards: Vec<_> = cursors.rows.iter().filter(|(_, row)| row.set_aside > 0).map(|(id, _)| *id).collect();
        for shard in shards {
            let names = cursors.names.iter().filter(|(of, _)| *of == shard);
            let wanted = names.map(|(_, name)| set_aside_key(bucket.id, &name.key, name.order, reader)).collect();
            cursors.set_aside.extend(read_set_aside(client, shard, bucket.id, reader, wanted, deadline).await?);
        }
        Ok(cursors)
    }

    /// Reads the present state of each version. The results have the same order as `names`.
    pub(crate) async fn export(self, deadline: Instant) -> Result<Vec<Tracked>, SiteError> {
        let names: Vec<_> = self.names.iter().map(|(_, name)| name.clone()).collect();
        let states = self.objects.export(self.bucket, &names, 0).await?;
        let later = readers(self.objects.metadata(), self.bucket.id, self.reader, deadline).await?;
        let later: BTreeMap<_, _> = later.into_iter().collect();
        let track = |((shard, name), state): (&(ShardId, VersionName), Exported)| {
            let (Some(row), Some(reader)) = (self.rows.get(shard), later.get(shard)) else {
                return Err(SiteError::SourceChanged);
            };
            let (cursor, head) = (row.cursor(lane_of(&name.key)), reader.head.sequence);
            let is_ahead = match &state {
                Exported::Version(version) => {
                    version.row.feed.is_some_and(|mark| cursor.sequence < mark.sequence && mark.sequence <= head)
                }
                // A removal row has no sequence number, so compare its time with the cursor's time instead.
                Exported::Removed(removal) => cursor.sequence < head && cursor.time <= removal.removed,
                Exported::Absent => false,
            };
            let delivery = match self.set_aside.get(name) {
                Some(SetAsideRow { reason: SetAsideReason::Failed(reason), sequence, .. }) => {
                    LastChange::Failed { reason: reason.clone(), sequence: *sequence }
                }
                Some(_) => LastChange::SetAside,
                None if is_ahead => LastChange::Ahead,
                None => LastChange::Passed,
            };
            Ok(Tracked { state, delivery, reader_added: row.added, removal_rows_since: reader.removal_rows_since })
        };
        self.names.iter().zip(states).map(track).collect()
    }
}

/// Reads the set-aside rows with the row keys `wanted`. Each page begins at the first row that the previous page has
/// not reached.
pub(crate) async fn read_set_aside(
    client: &MetadataClient,
    shard: ShardId,
    bucket: BucketId,
    reader: ReaderId,
    mut wanted: BTreeSet<Bytes>,
    deadline: Instant,
) -> Result<BTreeMap<VersionName, SetAsideRow>, MetadataError> {
    let mut rows = BTreeMap::new();
    while let Some(first) = wanted.pop_first() {
        // A row key without its last two bytes sorts just before the row.
        let (after, max) = (first.slice(..first.len() - 2), COMPARED_VERSIONS_AT_ONCE as u32);
        let page = client.set_aside(shard, ListSetAside { bucket, reader, after, max }, deadline).await?;
        for change in page.changes {
            let row_key = set_aside_key(bucket, &change.key, change.order, reader);
            if row_key == first || wanted.contains(&row_key) {
                rows.insert(VersionName { key: change.key, order: change.order }, change.row);
            }
        }
        wanted.retain(|row_key| page.next.as_ref().is_some_and(|last| row_key > last));
    }
    Ok(rows)
}

/// Returns the reader with this id from each shard of the bucket. Fails with `SourceChanged` if no shard has it,
/// because the reader's rule is then gone.
pub(crate) async fn readers(
    client: &MetadataClient,
    bucket: BucketId,
    reader: ReaderId,
    deadline: Instant,
) -> Result<Vec<(ShardId, ListedReader)>, SiteError> {
    let mut readers = client.readers_of(bucket, deadline).await?;
    readers.retain(|(_, listed)| listed.id == reader);
    if readers.is_empty() { Err(SiteError::SourceChanged) } else { Ok(readers) }
}
