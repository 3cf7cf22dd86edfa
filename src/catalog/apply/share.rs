//! Edits a "share": the row in which a shard keeps a bucket's configuration version, usage counters and feed state.
//!
//! # Invariants
//! E5: each command states the configuration version under which it was authorised. If that version is older than the
//! version in the share, the command is refused. A newer version replaces the version in the share.
//! E8: the usage counters match the stored rows exactly.

use bytes::Bytes;
use cairn_types::{BucketId, ConfigVersion, ObjectKey};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::{BucketScope, KeyScope};
use crate::keys::{feed_key, share_key};
use crate::limits::FEED_ROWS_MAX;
use crate::reply::{Refusal, SealedBy};
use crate::rows::{FeedEvent, FeedPosition, FeedRow, ShareRow, ShareState, VersionRow};
use crate::state::{CatalogRead, ReadError, contradiction};

/// A share. It is read at the start of a command and written at its end.
pub(super) struct Share {
    bucket: BucketId,
    key: Bytes,
    pub(super) row: ShareRow,
}

impl Share {
    /// Reads the share of a key's bucket. Refuses if the key lies in another shard, the bucket is sealed, or the
    /// command was authorised under an outdated configuration.
    pub(super) fn enter<S: CatalogRead>(draft: &Draft<'_, S>, scope: &KeyScope) -> Result<Self, Halt> {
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
        Ok(Self { bucket: scope.bucket, key, row })
    }

    pub(super) fn store<S: CatalogRead>(self, draft: &mut Draft<'_, S>) {
        draft.put(self.key, &self.row);
    }

    /// Counts a new version.
    pub(super) fn add(&mut self, version: &VersionRow) {
        let usage = &mut self.row.usage;
        if version.is_marker() {
            usage.markers += 1;
            return;
        }
        usage.versions += 1;
        let bytes = usage.bytes.entry(version.meta.class).or_default();
        *bytes = bytes.saturating_add(version.facts.size);
    }

    /// Removes a version from the counters.
    pub(super) fn subtract(&mut self, version: &VersionRow) -> Result<(), ReadError> {
        let usage = &mut self.row.usage;
        if version.is_marker() {
            return decrease(&mut usage.markers, 1, &self.key);
        }
        decrease(&mut usage.versions, 1, &self.key)?;
        let class = version.meta.class;
        decrease(usage.bytes.entry(class).or_default(), version.facts.size, &self.key)?;
        // Drop storage classes with 0 bytes, so that the map is the same as if it were computed from scratch.
        usage.bytes.retain(|_, bytes| *bytes > 0);
        Ok(())
    }

    /// Updates the number of keys whose latest version is an object. `was` says whether the changed key's latest
    /// version was an object before the command, and `is` says the same for after the command.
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

    /// Counts a new part of an open upload: adds `after` bytes, and subtracts the `before` bytes of a replaced part.
    pub(super) fn replace_part(&mut self, before: u64, after: u64) -> Result<(), ReadError> {
        decrease(&mut self.row.usage.part_bytes, before, &self.key)?;
        self.row.usage.part_bytes = self.row.usage.part_bytes.saturating_add(after);
        Ok(())
    }

    /// Adds a change to the bucket's feed, if the feed is enabled. A feed that reaches its limit is marked as broken
    /// and stops recording. E9: a feed has no gap.
    pub(super) fn feed<S: CatalogRead>(
        &mut self,
        draft: &mut Draft<'_, S>,
        key: &ObjectKey,
        version: &VersionRow,
        event: FeedEvent,
    ) {
        let Some(feed) = self.row.feed.as_mut().filter(|feed| !feed.broken) else { return };
        if feed.rows >= FEED_ROWS_MAX {
            feed.broken = true;
            return;
        }
        feed.rows += 1;
        let at = FeedPosition { index: draft.index, ordinal: draft.next_feed_ordinal() };
        let VersionRow { order, null, reserved_id, .. } = *version;
        let row = FeedRow { key: key.clone(), order, null, reserved_id, event, ..FeedRow::default() };
        draft.put(feed_key(draft.shard.shard, self.bucket, at), &row);
    }
}

/// Returns the share's row. Refuses if the shard does not know the bucket, the bucket is sealed, or the share has a
/// newer configuration version than `decided_under`, the version under which the request was authorised.
pub(crate) fn check_share(
    row: Option<ShareRow>,
    bucket: BucketId,
    decided_under: ConfigVersion,
) -> Result<ShareRow, Refusal> {
    let Some(row) = row else {
        return Err(Refusal::UnknownBucket(Default::default()));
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
