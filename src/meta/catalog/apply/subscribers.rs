//! Adds and expires *subscribers*, the readers that report changes, and records their holds and losses.

use cairn_types::UnixMillis;

use super::draft::Draft;
use super::feed::{cursor_at, shorten};
use super::halt::{Halt, refuse};
use super::readers::{ReaderEdit, drop_reader};
use super::share::Share;
use crate::command::{AddReader, AdvanceReader};
use crate::limits::{DOCUMENT_BYTES_MAX, LANES, SUBSCRIBER_NAME_BYTES_MAX, SUBSCRIBERS_PER_KIND_MAX};
use crate::reply::Refusal;
use crate::rows::{Loss, ReaderId, ReaderRow, Subscriber, lane_of};
use crate::state::ReadError;

/// Adds a subscriber. An existing one keeps its cursors, and gets a new expiry.
pub(super) fn add(draft: &mut Draft<'_>, mut share: Share, command: &AddReader) -> Result<(), Halt> {
    if command.name.len() > SUBSCRIBER_NAME_BYTES_MAX || command.last_rules.len() > DOCUMENT_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let id = ReaderId::named(command.kind, &command.name);
    let is_known = share.feed_state().reader_ids().any(|known| known == id);
    let mut reader = if is_known { ReaderEdit::read(draft, &share, id)? } else { create(draft, &mut share, command)? };
    if reader.row.kind != command.kind || reader.row.name != command.name {
        return refuse(Refusal::IdTaken);
    }
    for entry in share.feed_state().subscribers.iter_mut().filter(|entry| entry.id == id) {
        // The sender may fail to store its rules, and another sender may have read the same configuration. So only a
        // sender that has read a newer configuration can withdraw the wish.
        let is_newer = command.added_under > reader.row.added_under;
        entry.wants_uploads = command.wants_uploads || (entry.wants_uploads && !is_newer);
        entry.expires = command.lifetime_millis.map(|millis| UnixMillis(draft.now.0.saturating_add(millis)));
    }
    reader.row.added_under = reader.row.added_under.max(command.added_under);
    if !command.last_rules.is_empty() {
        reader.row.last_rules = command.last_rules.clone();
    }
    reader.store(draft, &mut share);
    share.store(draft)
}

fn create(draft: &mut Draft<'_>, share: &mut Share, command: &AddReader) -> Result<ReaderEdit, Halt> {
    remove_expired(draft, share)?;
    let (feed, kind) = (share.feed_state(), command.kind);
    if feed.subscribers.iter().filter(|other| other.kind == kind).count() >= SUBSCRIBERS_PER_KIND_MAX {
        return refuse(Refusal::TooManyReaders);
    }
    let id = ReaderId::named(kind, &command.name);
    feed.subscribers.push(Subscriber { id, kind, ..Subscriber::default() });
    let cursors = (0..LANES).map(|lane| cursor_at(feed.head, &feed.totals, lane)).collect();
    let row = ReaderRow { kind, name: command.name.clone(), added: draft.now, cursors, ..ReaderRow::default() };
    Ok(ReaderEdit::of(id, row))
}

/// Removes the subscribers that have expired. Returns whether there were any.
pub(super) fn remove_expired(draft: &mut Draft<'_>, share: &mut Share) -> Result<bool, ReadError> {
    let expired = share.feed_state().subscribers.iter().filter(|subscriber| subscriber.has_expired(draft.now));
    let expired: Vec<ReaderId> = expired.map(|subscriber| subscriber.id).collect();
    for id in &expired {
        drop_reader(draft, share, ReaderEdit::required(draft, share, *id)?)?;
    }
    Ok(!expired.is_empty())
}

/// Applies the fields of `command` that only subscribers use. The cursors in `row` have moved already.
pub(super) fn advance(row: &mut ReaderRow, command: &AdvanceReader) -> Result<(), Halt> {
    if command.holds.len() > usize::from(LANES) || !command.set_aside.is_empty() {
        return refuse(Refusal::OutOfBounds);
    }
    for mut hold in command.holds.iter().cloned() {
        let lane = lane_of(&hold.key);
        if row.cursor(lane) < hold.position {
            shorten(&mut hold.reason);
            row.holds.retain(|old| lane_of(&old.key) != lane);
            row.holds.push(hold);
        }
    }
    release_passed_holds(row);
    row.loss = row.loss.filter(|loss| loss.last.sequence > command.clear_loss_through);
    Ok(())
}

/// Records a cut of the feed. The cursors in `row` have moved already.
pub(super) fn note_loss(row: &mut ReaderRow, new: Loss) {
    let widen = |old: Loss| Loss { changes: old.changes + new.changes, first: old.first, ..new };
    row.loss = Some(row.loss.map_or(new, widen));
    release_passed_holds(row);
}

fn release_passed_holds(row: &mut ReaderRow) {
    let mut holds = std::mem::take(&mut row.holds);
    holds.retain(|hold| row.cursor(lane_of(&hold.key)) < hold.position);
    row.holds = holds;
}
