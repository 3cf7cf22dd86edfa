//! Removal rows: they remember that a version was removed, until no other bucket can send the version any more.
//!
//! # Invariants
//! E8: the share counts its removal rows exactly. A row is deleted no sooner than `REMOVAL_KEPT_MS` after the first
//! `ForgetRemoval`, or together with its bucket.

use bytes::Bytes;
use cairn_types::{BucketId, UnixMillis, VersionOrder};

use super::draft::Draft;
use super::halt::Halt;
use super::share::Share;
use crate::command::ForgetRemoval;
use crate::keys::{Table, object_range, removal_key};
use crate::limits::REMOVAL_KEPT_MS;
use crate::reply::Stepped;
use crate::rows::{BucketGarbage, GarbageRow, RemovalRow, ShareRow, VersionRow};
use crate::state::{CatalogRead, ReadError, contradiction};

/// Builds the removal row of a version.
pub(super) fn row_of(version: &VersionRow, share: &Share, now: UnixMillis) -> RemovalRow {
    RemovalRow {
        removed: now,
        source: version.replica.as_ref().map(|replica| replica.source.clone()),
        null: version.null,
        reserved_id: version.reserved_id,
        marker: version.is_marker(),
        tags: version.meta.tags.clone(),
        lock: version.meta.lock.clone(),
        stamps: version.stamps.as_deref().cloned(),
        config_version: share.row.config_version,
        first_tags: version.first_tags.clone(),
        ..RemovalRow::default()
    }
}

/// Writes a removal row, unless the version has one already.
pub(super) fn record<S: CatalogRead>(
    draft: &mut Draft<'_, S>,
    share: &mut Share,
    key: Bytes,
    row: &RemovalRow,
) -> Result<(), ReadError> {
    if share.row.removals == 0 || draft.get::<RemovalRow>(&key)?.is_none() {
        share.row.removals += 1;
        draft.put(key, row);
    }
    Ok(())
}

/// Records that a version written in this bucket was removed and has no removal row, either because the feed was off
/// or because the row was forgotten. A recovery of the metadata can bring an earlier replication rule back. The
/// comparison for that rule must not conclude that the recovery has lost this version.
pub(super) fn note_missing_row(share: &mut Share, order: VersionOrder) {
    if let Some(feed) = &mut share.row.feed {
        feed.removal_rows_since = feed.removal_rows_since.max(UnixMillis(order.time.saturating_add(1)));
    }
}

/// Marks a removal row as unneeded, or deletes the row if it was marked long enough ago. The reply says whether the
/// row is still there.
pub(super) fn forget<S: CatalogRead>(draft: &mut Draft<'_, S>, command: &ForgetRemoval) -> Result<Stepped, Halt> {
    let mut share = Share::enter(draft, &command.scope)?;
    let key = removal_key(command.scope.bucket, &command.scope.key, command.order);
    let Some(row) = draft.get::<RemovalRow>(&key)? else { return Ok(Stepped::default()) };
    let is_old = |since: UnixMillis| draft.now.0 >= since.0.saturating_add(REMOVAL_KEPT_MS);
    let is_due = !command.cancel && row.unneeded_since.is_some_and(is_old);
    if command.cancel {
        draft.put(key, &RemovalRow { unneeded_since: None, ..row });
    } else if is_due {
        let left = share.row.removals.checked_sub(1);
        share.row.removals = left.ok_or_else(|| contradiction(&key, "the share counts no removal rows"))?;
        // The janitor did not ask the destinations of deleted rules, which may still hold the version. But while a gap
        // is open, a comparison may have yet to fetch back older versions, and the note would prevent that.
        let has_gap = share.row.feed.as_ref().is_some_and(|feed| feed.gaps > 0);
        if row.source.is_none() && !has_gap {
            note_missing_row(&mut share, command.order);
        }
        draft.delete(key);
        share.store(draft);
    } else if row.unneeded_since.is_none() {
        draft.put(key, &RemovalRow { unneeded_since: Some(draft.now), ..row });
    }
    Ok(Stepped { more: !is_due, ..Stepped::default() })
}

/// Frees the removal rows and the arriving uploads of a deleted bucket.
pub(super) fn forget_bucket<S: CatalogRead>(draft: &mut Draft<'_, S>, bucket: BucketId, share: &ShareRow) {
    if share.removals > 0 {
        draft.delete_range(object_range(Table::Removal, &draft.shard.range.clone().within(bucket)));
    }
    if share.arriving_uploads > 0 {
        let garbage = BucketGarbage { bucket, arriving: true, ..BucketGarbage::default() };
        draft.put_garbage(&GarbageRow::Bucket(garbage));
    }
}
