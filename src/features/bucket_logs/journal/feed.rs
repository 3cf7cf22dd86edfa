//! The journal's reader of a bucket's feed. The reader only keeps rows from being removed: the journal's own state says
//! which changes are delivered.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::command::{AddReader, AdvanceReader, CursorMove, RemoveReader, SetBucketDocument};
use cairn_catalog::limits::LANES;
use cairn_catalog::query::{FollowFeed, FollowedChange, Lag, ListedReader};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{FeedPosition, ReaderKind};
use cairn_metadata::{MetadataError, set_bucket_document};
use cairn_model::buckets::{Bucket, JournalStart};
use cairn_runtime::boxed;
use cairn_types::{BucketId, ConfigVersion, ShardId, UnixMillis};

use super::line::Missing;
use crate::BucketLogs;
use crate::limits::CHANGES_PER_OBJECT_MAX;

pub(super) type Readers = BTreeMap<ShardId, ListedReader>;

/// A range of one shard's feed.
#[derive(Default)]
pub(super) struct Stretch {
    /// Set if the beginning of the range was cut from the feed.
    pub(super) missing: Option<Missing>,
    pub(super) changes: Vec<FollowedChange>,
    pub(super) reached: FeedPosition,
}

/// Adds the reader of a new journal. The caller stores the configuration afterwards, so no change is missed.
#[boxed]
pub(crate) async fn begin(logs: &BucketLogs, bucket: &Bucket) -> Result<JournalStart, MetadataError> {
    let recovery_mark = logs.model().metadata().recovery_mark(logs.deadline()).await?;
    add_reader(logs, bucket.id, bucket.config_version).await?;
    let time = logs.clock().wall();
    let positions = readers(logs, bucket.id).await?.iter().map(|(shard, reader)| (*shard, reader.head)).collect();
    Ok(JournalStart { since: bucket.config_version.next(), time, positions, recovery_mark, ..JournalStart::default() })
}

pub(super) async fn add_reader(
    logs: &BucketLogs,
    bucket: BucketId,
    added_under: ConfigVersion,
) -> Result<(), MetadataError> {
    let add = AddReader { bucket, added_under, kind: ReaderKind::Journal, ..AddReader::default() };
    logs.model().metadata().add_reader(add, logs.deadline()).await
}

/// Removes the journal's reader, unless the bucket has a journal.
#[boxed]
pub(crate) async fn remove_unused_reader(logs: &BucketLogs, bucket: BucketId) -> Result<(), MetadataError> {
    let readers = readers(logs, bucket).await?;
    let Some(reader) = readers.values().max_by_key(|reader| reader.row.added_under) else { return Ok(()) };
    let Some(found) = logs.load(bucket).await?.filter(|found| !found.has_journal()) else { return Ok(()) };
    let mut unused_in = found.config_version;
    if reader.row.added_under >= unused_in {
        // A gateway has crashed before it stored the configuration, or is about to store it. A new configuration
        // version makes such a gateway begin again.
        let raise = SetBucketDocument { bucket, expected: unused_in, ..SetBucketDocument::default() };
        set_bucket_document(logs.model().objects().session(), raise, logs.deadline()).await?;
        unused_in = unused_in.next();
    }
    logs.model().metadata().remove_reader(RemoveReader { bucket, reader: reader.id, unused_in }, logs.deadline()).await
}

pub(super) async fn readers(logs: &BucketLogs, bucket: BucketId) -> Result<Readers, MetadataError> {
    let all = logs.model().metadata().readers_of_kind(ReaderKind::Journal, Some(bucket), logs.deadline()).await?;
    Ok(all.into_iter().collect())
}

/// Returns whether the waiting changes fill a log object, or have waited long enough.
pub(super) fn is_due(lag: Lag, interval: Duration, now: UnixMillis) -> bool {
    lag.changes >= CHANGES_PER_OBJECT_MAX || lag.oldest.is_some_and(|oldest| now.since(oldest) >= interval)
}

/// The feed of a bucket in one shard.
#[derive(Clone, Copy)]
pub(super) struct Feed<'a> {
    pub(super) logs: &'a BucketLogs,
    pub(super) shard: ShardId,
    pub(super) reader: &'a ListedReader,
}

impl Feed<'_> {
    /// Reads the changes after the position `after`, up to the sequence number `through`.
    pub(super) async fn read(self, after: FeedPosition, through: u64) -> Result<Stretch, MetadataError> {
        let oldest = self.reader.row.slowest();
        if oldest.sequence > after.sequence {
            let reached = FeedPosition { sequence: oldest.sequence.min(through), ..oldest };
            let changes = reached.sequence.saturating_sub(after.sequence);
            let missing = Missing { changes: Some(changes), from: after.time, until: oldest.time };
            let rest = if reached == oldest {
                self.follow(oldest, through).await?
            } else {
                Stretch { reached, ..Stretch::default() }
            };
            return Ok(Stretch { missing: (changes > 0).then_some(missing), ..rest });
        }
        match self.follow(after, through).await {
            // A recovery has lost `after`, and new changes may have its number. After a new cut, `oldest` fails too.
            Err(MetadataError::Refused(Refusal::UnknownFeedPosition)) => {
                let mut stretch = self.follow(oldest, through).await?;
                stretch.changes.retain(|change| change.position.time > after.time);
                Ok(stretch)
            }
            other => other,
        }
    }

    async fn follow(self, after: FeedPosition, through: u64) -> Result<Stretch, MetadataError> {
        let mut stretch = Stretch { reached: after, ..Stretch::default() };
        loop {
            let max = u32::try_from(through.saturating_sub(stretch.reached.sequence)).unwrap_or(u32::MAX);
            let query =
                FollowFeed { bucket: self.reader.bucket, after: stretch.reached, max, lanes: (0..LANES).collect() };
            let page = self.logs.model().metadata().follow_feed(self.shard, query, self.logs.deadline()).await?;
            stretch.changes.extend(page.changes.into_iter().filter(|change| change.position.sequence <= through));
            stretch.reached = stretch.changes.last().map_or(after, |change| change.position);
            if !page.more || stretch.reached.sequence >= through {
                return Ok(stretch);
            }
        }
    }

    /// Lets the shard remove the rows up to `to`. Returns whether the reader has moved.
    pub(super) async fn release(self, to: FeedPosition) -> Result<bool, MetadataError> {
        if to.sequence <= self.reader.row.slowest().sequence {
            return Ok(false);
        }
        let cursors = (0..LANES).map(|lane| CursorMove { lane, to }).collect();
        let advance = AdvanceReader {
            bucket: self.reader.bucket,
            reader: self.reader.id,
            cursors,
            clear_loss_through: to.sequence,
            ..AdvanceReader::default()
        };
        match self.logs.model().metadata().advance_reader(self.shard, advance, self.logs.deadline()).await {
            // A recovery has lost the position. The next log object finds a new one.
            Err(MetadataError::Refused(Refusal::UnknownFeedPosition)) => Ok(false),
            other => other.map(|()| true),
        }
    }
}
