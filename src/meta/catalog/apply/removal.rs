//! Removal rows: they remember that a version was removed, until no other bucket can send the version any more.
//!
//! A background task, the *janitor*, sends `ForgetRemoval` for rows that are no longer needed. A *share* is the row in
//! which a shard keeps its counters and state for one bucket.
//!
//! # Invariants
//! E8: the share counts its removal rows exactly. After the first `ForgetRemoval`, a row is kept for at least
//! `REMOVAL_KEPT_MS`, unless its bucket is deleted.

use bytes::Bytes;
use cairn_types::{BucketId, UnixMillis, VersionOrder};

use super::draft::Draft;
use super::halt::Halt;
use super::readers::ReaderEdit;
use super::share::Share;
use crate::command::ForgetRemoval;
use crate::format::NOTED_REMOVALS_FORMAT;
use crate::keys::{Table, object_range, removal_key};
use crate::limits::REMOVAL_KEPT_MS;
use crate::reply::Stepped;
use crate::rows::{BucketGarbage, GapCause, GarbageRow, LifecycleCause, ReaderRow, RemovalRow, ShareRow, VersionRow};
use crate::state::{ReadError, contradiction};

/// Builds the removal row of a version.
pub(super) fn row_of(version: &VersionRow, share: &Share, now: UnixMillis) -> RemovalRow {
    RemovalRow {
        removed: now,
        source: version.replica.as_ref().map(|replica| replica.source.clone()),
        null: version.null,
        reserved_id: version.reserved_id,
        foreign_id: version.foreign_id.clone(),
        marker: version.is_marker(),
        tags: version.meta.tags.clone(),
        lock: version.shared_lock(),
        stamps: version.stamps.as_deref().cloned(),
        config_version: share.row.config_version,
        first_tags: version.first_tags.clone(),
        migration: share.migration,
        expired: share.cause == Some(LifecycleCause::Expiration),
        ..RemovalRow::default()
    }
}

/// Writes a removal row, unless the version has one already.
pub(super) fn record(draft: &mut Draft<'_>, share: &mut Share, key: Bytes, row: &RemovalRow) -> Result<(), ReadError> {
    if share.row.removals == 0 || draft.get::<RemovalRow>(&key)?.is_none() {
        share.row.removals += 1;
        draft.put(key, row);
    }
    Ok(())
}

/// Deletes a removal row, if there is one.
pub(super) fn erase(draft: &mut Draft<'_>, share: &mut Share, key: Bytes) -> Result<(), ReadError> {
    if share.row.removals > 0 && draft.get::<RemovalRow>(&key)?.is_some() {
        share.row.removals -= 1;
        draft.delete(key);
    }
    Ok(())
}

/// Records that a version of this bucket was removed, but has no removal row. Either the bucket had no replication at
/// the time, or the row has been deleted.
///
/// Without this note, the version could come back. Suppose that a restore of older metadata brings back a replication
/// rule that had been deleted. The rule's destination still has the version. A comparison of the two buckets would
/// conclude that this bucket has lost the version, and would fetch it back. The note is only a time
/// (`removal_rows_since`), so it prevents this for the version `order` and for all older versions.
pub(super) fn note_missing_row(share: &mut Share, order: VersionOrder) {
    if let Some(feed) = &mut share.row.feed {
        feed.removal_rows_since = feed.removal_rows_since.max(UnixMillis(order.time.saturating_add(1)));
    }
}

/// Marks a removal row as unneeded, or deletes the row if it was marked long enough ago. The reply says whether the
/// row is still there.
pub(super) fn forget(draft: &mut Draft<'_>, command: &ForgetRemoval) -> Result<Stepped, Halt> {
    let mut share = Share::enter(draft, &command.scope)?;
    let key = removal_key(command.scope.bucket, &command.scope.key, command.order);
    let Some(row) = draft.get::<RemovalRow>(&key)? else { return Ok(Stepped::default()) };
    let is_old = |since: UnixMillis| draft.trusted_now.0 >= since.0.saturating_add(REMOVAL_KEPT_MS);
    let mut is_due = !command.cancel && row.unneeded_since.is_some_and(is_old);
    let notes_every_row = draft.has_reached(NOTED_REMOVALS_FORMAT)?;
    if is_due && row.source.is_none() && notes_every_row {
        // When the row is deleted, `note_missing_row` is called. After that, comparisons no longer fetch back older
        // versions. So keep the row while a comparison may still have to fetch versions back.
        is_due = !ReaderEdit::read_all(draft, &share)?.iter().any(|reader| may_fetch_back(&reader.row));
    }
    if command.cancel {
        draft.put(key, &RemovalRow { unneeded_since: None, ..row });
    } else if is_due {
        let left = share.row.removals.checked_sub(1);
        share.row.removals = left.ok_or_else(|| contradiction(&key, "the share counts no removal rows"))?;
        // The destination of a deleted replication rule might still hold the version: the janitor has not asked it.
        // Format 1 leaves the note out during any gap, so that a comparison can still fetch back older versions.
        let has_gap = share.row.feed.as_ref().is_some_and(|feed| feed.gaps > 0);
        if row.source.is_none() && (notes_every_row || !has_gap) {
            note_missing_row(&mut share, command.order);
        }
        draft.delete(key);
        share.store(draft)?;
    } else if row.unneeded_since.is_none() {
        draft.put(key, &RemovalRow { unneeded_since: Some(draft.now), ..row });
    }
    Ok(Stepped { more: !is_due, ..Stepped::default() })
}

/// Returns whether a comparison may still have to fetch lost versions back from the reader's destination. The cause
/// `Backfill` counts too: if a recovery happens during a backfill, the gap keeps that cause.
fn may_fetch_back(reader: &ReaderRow) -> bool {
    let cause = reader.gap.map(|gap| gap.cause);
    matches!(cause, Some(GapCause::Backfill | GapCause::Recovery)) || reader.findings.must_fetch_back
}

/// Frees the removal rows and the arriving uploads (unfinished transfers from other buckets) of a deleted bucket.
pub(super) fn forget_bucket(draft: &mut Draft<'_>, bucket: BucketId, share: &ShareRow) {
    if share.removals > 0 {
        draft.delete_range(object_range(Table::Removal, &draft.shard.range.clone().within(bucket)));
    }
    if share.arriving_uploads > 0 {
        let garbage = BucketGarbage { bucket, arriving: true, ..BucketGarbage::default() };
        draft.put_garbage(&GarbageRow::Bucket(garbage));
    }
}
