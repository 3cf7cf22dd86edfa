//! Edits a "share": the row in which a shard keeps a bucket's configuration version, usage counters and feed state.
//!
//! A bucket is *sealed* while it is being deleted, and then accepts no writes. Its feed is *on* while the feed has a
//! reader. The table `News` lists the buckets whose readers have work to do.
//!
//! # Invariants
//! E5: each command states the configuration version under which it was authorised. If that version is older than the
//! version in the share, the command is refused. A newer version replaces the version in the share.
//! E8: the usage counters match the stored rows exactly.

use bytes::Bytes;
use cairn_types::s3::StorageClass;
use cairn_types::{BucketId, ConfigVersion, ObjectKey, UnixMillis};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::quota;
use crate::command::{BucketScope, KeyScope};
use crate::format::{CLASS_COUNTS_FORMAT, EVENT_DETAILS_FORMAT};
use crate::keys::{feed_key, news_key, share_key};
use crate::reply::{Refusal, SealedBy};
use crate::rows::{
    Amount, BucketAddress, FeedEvent, FeedMark, FeedPosition, FeedRow, FeedState, LifecycleCause, MigrationId,
    ObjectMeta, ReaderId, ReaderKind, Requester, Row, ShareRow, ShareState, Subscriber, VersionRow, lane_of,
};
use crate::state::{ReadError, contradiction};

/// A share. It is read at the start of a command and written at its end.
pub(super) struct Share {
    pub(super) bucket: BucketId,
    key: Bytes,
    /// Whether the bucket had a row in the table `News` before the command.
    had_news: bool,
    /// The bucket's data in this shard before the command, as quotas count it.
    amount_before: Amount,
    /// The sender of the S3 request. The command's feed rows record this. `None` while the feed is off.
    requester: Option<Box<Requester>>,
    /// Whether feed rows keep the metadata of their versions, because a reader sends events.
    keeps_meta: bool,
    /// Set while the command acts for a lifecycle rule. Feed rows and removal rows record this.
    pub(super) cause: Option<LifecycleCause>,
    /// The same for a migration.
    pub(super) migration: Option<MigrationId>,
    pub(super) row: ShareRow,
}

impl Share {
    /// Reads the share of a key's bucket. Refuses if the key lies in another shard, the bucket is sealed, or the
    /// command was authorised under an outdated configuration.
    pub(super) fn enter(draft: &Draft<'_>, scope: &KeyScope) -> Result<Self, Halt> {
        if scope.key.as_bytes().is_empty() {
            return refuse(Refusal::OutOfBounds);
        }
        if !draft.shard.range.contains(scope.bucket, scope.key.as_bytes()) {
            return refuse(Refusal::WrongShard);
        }
        let key = share_key(draft.shard.shard, scope.bucket);
        let row = draft.get(&key)?;
        let mut row = check_share(row, scope.bucket, scope.config_version)?;
        row.config_version = scope.config_version;
        let requester = if row.feed.as_ref().is_some_and(FeedState::is_on) { scope.requester.clone() } else { None };
        let amount_before = Amount::of_usage(&row.usage);
        Ok(Self {
            bucket: scope.bucket,
            key,
            had_news: has_news(&row),
            amount_before,
            requester,
            keeps_meta: keeps_meta(draft, &row)?,
            cause: None,
            migration: None,
            row,
        })
    }

    /// Begins to edit `row`, for a command that writes no feed row.
    pub(super) fn of(draft: &Draft<'_>, bucket: BucketId, row: ShareRow) -> Self {
        Self {
            bucket,
            key: share_key(draft.shard.shard, bucket),
            had_news: has_news(&row),
            amount_before: Amount::of_usage(&row.usage),
            requester: None,
            keeps_meta: false,
            cause: None,
            migration: None,
            row,
        }
    }

    /// Reads the share of a bucket. Refuses if the shard does not know the bucket.
    pub(super) fn read(draft: &Draft<'_>, bucket: BucketId) -> Result<Self, Halt> {
        match draft.get(&share_key(draft.shard.shard, bucket))? {
            Some(row) => Ok(Self { keeps_meta: keeps_meta(draft, &row)?, ..Self::of(draft, bucket, row) }),
            None => refuse(Refusal::UnknownBucket),
        }
    }

    /// Does the same as `read`, and also refuses if the bucket is sealed.
    pub(super) fn open(draft: &Draft<'_>, bucket: BucketId) -> Result<Self, Halt> {
        Self::read(draft, bucket)?.if_open()
    }

    /// Does the same as `open`, but lets a reader that sends events go on in a sealed bucket.
    pub(super) fn open_for(draft: &Draft<'_>, bucket: BucketId, reader: ReaderId) -> Result<Self, Halt> {
        let share = Self::read(draft, bucket)?;
        let sends_events = share.row.feed.iter().flat_map(FeedState::notifiers).any(|id| id == reader);
        if sends_events { Ok(share) } else { share.if_open() }
    }

    /// Refuses if the bucket is sealed.
    pub(super) fn if_open(self) -> Result<Self, Halt> {
        let config_version = self.row.config_version;
        Ok(Self { row: check_share(Some(self.row), self.bucket, config_version)?, ..self })
    }

    /// Writes the share, and adds the bucket to the table `News` or removes it from there. Refuses if the command has
    /// added more data than a quota allows. Every change of the counters ends here, so no command can forget the quota.
    pub(super) fn store(mut self, draft: &mut Draft<'_>) -> Result<(), Halt> {
        quota::charge(draft, self.bucket, &mut self.row, self.amount_before)?;
        match (self.had_news, has_news(&self.row)) {
            (false, true) => draft.put(news_key(draft.shard.shard, self.bucket), &()),
            (true, false) => draft.delete(news_key(draft.shard.shard, self.bucket)),
            (true, true) | (false, false) => {}
        }
        draft.put(self.key, &self.row);
        Ok(())
    }

    /// Counts a new version.
    pub(super) fn add(&mut self, draft: &Draft<'_>, version: &VersionRow) -> Result<(), ReadError> {
        let usage = &mut self.row.usage;
        if version.is_marker() {
            usage.markers += 1;
            return Ok(());
        }
        usage.versions += 1;
        let bytes = usage.bytes.entry(version.meta.class).or_default();
        if let Some(count) = self.row.class_counts.get_mut(&version.meta.class) {
            *count += 1;
        } else if version.meta.class != StorageClass::Standard
            && *bytes == 0
            && draft.has_reached(CLASS_COUNTS_FORMAT)?
        {
            self.row.class_counts.insert(version.meta.class, 1);
        }
        *bytes = bytes.saturating_add(version.facts.size);
        if version.body.tier().is_some() && version.facts.size > 0 {
            let tiered = usage.tiered_bytes.entry(version.meta.class).or_default();
            *tiered = tiered.saturating_add(version.facts.size);
        }
        Ok(())
    }

    /// Removes a version from the counters.
    pub(super) fn subtract(&mut self, version: &VersionRow) -> Result<(), ReadError> {
        let usage = &mut self.row.usage;
        if version.is_marker() {
            return decrease(&mut usage.markers, 1, &self.key);
        }
        decrease(&mut usage.versions, 1, &self.key)?;
        let class = version.meta.class;
        if let Some(count) = self.row.class_counts.get_mut(&class) {
            *count = count.saturating_sub(1);
            self.row.class_counts.retain(|_, count| *count > 0);
        }
        decrease(usage.bytes.entry(class).or_default(), version.facts.size, &self.key)?;
        // Drop storage classes with 0 bytes, so that the map is the same as if it were computed from scratch.
        usage.bytes.retain(|_, bytes| *bytes > 0);
        if version.body.tier().is_some() {
            decrease(usage.tiered_bytes.entry(class).or_default(), version.facts.size, &self.key)?;
            usage.tiered_bytes.retain(|_, bytes| *bytes > 0);
        }
        Ok(())
    }

    /// Updates the number of keys whose latest version is an object. `was` and `is` say whether the changed key counts
    /// as such a key: `was` before the command, and `is` after it.
    pub(super) fn count_object(&mut self, was: bool, is: bool) -> Result<(), ReadError> {
        match (was, is) {
            (false, true) => self.row.usage.objects += 1,
            (true, false) => decrease(&mut self.row.usage.objects, 1, &self.key)?,
            (true, true) | (false, false) => {}
        }
        Ok(())
    }

    /// Removes an upload and the size of its parts from the counters.
    pub(super) fn close_upload(&mut self, part_bytes: u64) -> Result<(), ReadError> {
        decrease(&mut self.row.usage.uploads, 1, &self.key)?;
        decrease(&mut self.row.usage.part_bytes, part_bytes, &self.key)
    }

    /// Counts a new part of an open upload. `after` is its size in bytes. `before` is the size of the part that it
    /// replaces, or 0.
    pub(super) fn replace_part(&mut self, before: u64, after: u64) -> Result<(), ReadError> {
        decrease(&mut self.row.usage.part_bytes, before, &self.key)?;
        self.row.usage.part_bytes = self.row.usage.part_bytes.saturating_add(after);
        Ok(())
    }

    /// Returns whether a reader replicates the bucket.
    pub(super) fn is_replicated(&self) -> bool {
        !self.row.readers().is_empty()
    }

    fn subscribers(&self) -> &[Subscriber] {
        self.row.feed.as_ref().map_or(&[], |feed| &feed.subscribers)
    }

    pub(super) fn has_subscribers(&self) -> bool {
        !self.subscribers().is_empty()
    }

    /// Returns the state of the bucket's feed, for a command that changes it.
    pub(super) fn feed_state(&mut self) -> &mut FeedState {
        self.row.feed.get_or_insert_with(FeedState::default)
    }

    /// Writes a feed row for a client's change to `version`, if the feed is on. Returns the new value for
    /// `version.feed`, which links the version to the feed. If this command creates the version, the old value is
    /// ignored, because it may have been copied from another version.
    pub(super) fn feed(
        &mut self,
        draft: &mut Draft<'_>,
        key: &ObjectKey,
        version: &VersionRow,
        event: FeedEvent,
    ) -> Option<FeedMark> {
        // Find out whether this command created the version. An equal log index does not prove it. Suppose that the
        // shard lost the end of its log, and fetched a lost version back from a replication destination. The lost
        // indexes are used again, so that version can have the same index as this command.
        let has_new_order = version.order.index == draft.index.0
            && version.order.region == draft.shard.region
            && version.order.time >= draft.now.0;
        let is_new = event == FeedEvent::Published || has_new_order;
        if !self.is_replicated() {
            self.tell_subscribers(draft, key, version, event);
            return version.feed.filter(|_| !is_new);
        }
        let mark = match is_new {
            true => FeedMark { written_under: self.row.config_version, ..FeedMark::default() },
            false => version.feed.unwrap_or_default(),
        };
        let row =
            FeedRow { requester: self.requester.clone(), cause: self.cause, ..self.describe(key, version, event) };
        Some(FeedMark { sequence: self.append(draft, row), ..mark })
    }

    /// Writes a feed row that replication skips, if the feed has a subscriber.
    pub(super) fn tell_subscribers(
        &mut self,
        draft: &mut Draft<'_>,
        key: &ObjectKey,
        version: &VersionRow,
        event: FeedEvent,
    ) {
        if !self.subscribers().is_empty() {
            self.append_for_subscribers(draft, self.describe(key, version, event));
        }
    }

    /// Tells the subscribers that `version` has a temporary copy, which lasts until `until`.
    pub(super) fn tell_restored(
        &mut self,
        draft: &mut Draft<'_>,
        key: &ObjectKey,
        version: &VersionRow,
        until: UnixMillis,
    ) {
        if !self.subscribers().is_empty() {
            let row = self.describe(key, version, FeedEvent::RestoreCompleted);
            self.append_for_subscribers(draft, FeedRow { restored_until: self.keeps_meta.then_some(until), ..row });
        }
    }

    /// Writes a feed row about an upload, if a subscriber wants such rows.
    pub(super) fn feed_upload(&mut self, draft: &mut Draft<'_>, row: impl FnOnce() -> FeedRow) {
        if self.subscribers().iter().any(|subscriber| subscriber.wants_uploads) {
            self.append_for_subscribers(draft, row());
        }
    }

    fn append_for_subscribers(&mut self, draft: &mut Draft<'_>, row: FeedRow) {
        self.append(
            draft,
            FeedRow { requester: self.requester.clone(), cause: self.cause, subscribers_only: true, ..row },
        );
    }

    /// Writes a feed row for a change that arrived from the bucket `origin`, if the row is needed. Returns the new
    /// value for `version.feed`.
    ///
    /// The row is needed in two cases. First, a reader has asked for all arriving changes. Second, the version was
    /// written in this bucket or is an adopted replica, and the change must be passed on to a destination other than
    /// `origin`.
    pub(super) fn feed_arrival(
        &mut self,
        draft: &mut Draft<'_>,
        key: &ObjectKey,
        version: &VersionRow,
        event: FeedEvent,
        origin: &BucketAddress,
    ) -> Option<FeedMark> {
        let Some(feed) = &self.row.feed else { return version.feed };
        // Only an adopted replica accepts changes from another bucket than its source.
        let is_sent_from_here = version.replica.as_ref().is_none_or(|replica| replica.source != *origin);
        let goes_on = is_sent_from_here && feed.readers.iter().any(|reader| *reader != ReaderId::of(origin));
        let subscribers_only = !goes_on && feed.arrival_readers == 0;
        if subscribers_only && feed.subscribers.is_empty() {
            return version.feed;
        }
        let row = FeedRow { origin: Some(origin.clone()), subscribers_only, ..self.describe(key, version, event) };
        let sequence = self.append(draft, row);
        if goes_on { Some(FeedMark { sequence, ..version.feed.unwrap_or_default() }) } else { version.feed }
    }

    /// Returns a feed row with the fields that describe the version.
    fn describe(&self, key: &ObjectKey, version: &VersionRow, event: FeedEvent) -> FeedRow {
        let has_meta =
            self.keeps_meta && self.migration.is_none() && event != FeedEvent::Removed && !version.is_marker();
        // The keys of an encrypted version must not outlive the version, so only the shown fields are copied.
        let shown = |meta: &ObjectMeta| ObjectMeta {
            class: meta.class,
            headers: meta.headers.clone(),
            user: meta.user.clone(),
            lock: meta.lock.clone(),
            ..ObjectMeta::default()
        };
        FeedRow {
            key: key.clone(),
            order: version.order,
            null: version.null,
            event,
            reserved_id: version.reserved_id,
            foreign_id: version.foreign_id.clone(),
            marker: version.is_marker(),
            size: version.facts.size,
            joined_size: version.large().map(|_| version.shown_size()),
            etag: version.facts.etag.clone(),
            meta: has_meta.then(|| Box::new(shown(&version.meta))),
            ..FeedRow::default()
        }
    }

    /// Fills in the time and the feed's running totals in `row`, and writes the row at the end of the feed. Returns its
    /// sequence number.
    fn append(&mut self, draft: &mut Draft<'_>, mut row: FeedRow) -> u64 {
        row.time = draft.now;
        row.migration = self.migration;
        row.config_version = self.row.config_version;
        let bucket = self.bucket;
        let feed = self.feed_state();
        feed.head = FeedPosition { sequence: feed.head.sequence + 1, time: row.time };
        feed.totals.add(lane_of(&row.key), if row.event == FeedEvent::Published { row.size } else { 0 });
        row.written_before = feed.written_bytes;
        // Move the totals into the row while it is encoded, and back afterwards. That saves a copy in every PUT.
        row.totals = std::mem::take(&mut feed.totals);
        let (key, value) = (feed_key(draft.shard.shard, bucket, feed.head.sequence), row.to_value());
        feed.totals = row.totals;
        feed.written_bytes += (key.len() + value.len()) as u64;
        draft.put_bytes(key, value);
        feed.head.sequence
    }
}

fn has_news(row: &ShareRow) -> bool {
    row.feed.as_ref().is_some_and(FeedState::has_news)
}

/// Reads the shard's format only for a bucket that sends events.
fn keeps_meta(draft: &Draft<'_>, row: &ShareRow) -> Result<bool, ReadError> {
    let mut subscribers = row.feed.iter().flat_map(|feed| &feed.subscribers);
    let sends_events = subscribers.any(|entry| matches!(entry.kind, ReaderKind::Notification | ReaderKind::Watch));
    Ok(sends_events && draft.has_reached(EVENT_DETAILS_FORMAT)?)
}

/// Returns the share's row. Refuses if the shard does not know the bucket, the bucket is sealed, or the share has a
/// newer configuration version than `decided_under`, the version under which the request was authorised.
pub(crate) fn check_share(
    row: Option<ShareRow>,
    bucket: BucketId,
    decided_under: ConfigVersion,
) -> Result<ShareRow, Refusal> {
    let Some(row) = row else {
        return Err(Refusal::UnknownBucket);
    };
    if row.state == ShareState::Sealed {
        let scope = BucketScope { bucket, config_version: row.config_version };
        return Err(Refusal::BucketSealed(SealedBy { scope }));
    }
    if decided_under < row.config_version {
        return Err(Refusal::StaleConfiguration(row.config_version));
    }
    Ok(row)
}

/// Subtracts from a counter. Returns an error if the counter would fall below zero.
fn decrease(counter: &mut u64, count: u64, key: &Bytes) -> Result<(), ReadError> {
    *counter = counter.checked_sub(count).ok_or_else(|| contradiction(key, "a counter would fall below zero"))?;
    Ok(())
}
