//! Applies an operator's choice for a key that is in conflict with the source of its migration.
//!
//! # Invariants
//! The choice applies only to the state of the key that the operator has seen. After any write, delete or change of
//! attributes by a client, the outcome is `ClientWins`, and nothing changes.

use std::collections::BTreeSet;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::key_edit::{KeyEdit, OldBody};
use super::lock::{Bypass, check_removable};
use super::share::Share;
use crate::command::{KeyScope, SeenKey, SettleKey, Settlement};
use crate::keys::{tombstone_key, version_key};
use crate::limits::SETTLED_VERSIONS_MAX;
use crate::reply::{ImportOutcome, Refusal};
use crate::rows::{FeedEvent, FeedMark, HeadSummary, TombstoneRow, VersionRow, VersioningMode};
use crate::state::ReadError;

pub(super) fn settle(draft: &mut Draft<'_>, command: &SettleKey) -> Result<ImportOutcome, Halt> {
    let scope = &command.scope;
    let against = &command.settlement.against;
    let mut share = Share::enter(draft, scope)?;
    if command.kept.len() + command.declined.len() > SETTLED_VERSIONS_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let mut edit = KeyEdit::read(draft, scope, VersioningMode::Enabled)?;
    if !is_as_seen(draft, scope, &edit, &command.settlement)? {
        return Ok(ImportOutcome::ClientWins);
    }
    if command.discards_null {
        share.migration = Some(command.migration);
        discard_null(draft, &mut share, scope, &mut edit)?;
    } else {
        mark_versions(draft, &mut share, command, &mut edit)?;
        let declined = command.declined.iter().copied().map(Some).chain(command.declines_null.then_some(None));
        for id in declined.filter(|_| share.row.keeps_tombstones) {
            let row = TombstoneRow { deleted: draft.now, id, settled: Some(against.clone()), ..Default::default() };
            draft.put(tombstone_key(scope.bucket, &scope.key, id), &row);
        }
    }
    edit.store(draft, &mut share)?;
    share.store(draft)?;
    Ok(ImportOutcome::Changed)
}

/// Returns whether no client has changed the key since the operator saw it.
pub(super) fn is_as_seen(
    draft: &Draft<'_>,
    scope: &KeyScope,
    edit: &KeyEdit,
    settlement: &Settlement,
) -> Result<bool, ReadError> {
    let tombstone = draft.get::<TombstoneRow>(&tombstone_key(scope.bucket, &scope.key, None))?;
    Ok(SeenKey::of(latest_of(draft, scope, edit)?.as_ref(), tombstone.as_ref()) == settlement.seen)
}

/// Prepares the import with which an operator takes the source's side.
///
/// A null version replaces the client's change, so the key follows its source again. Any other version stands above
/// those of clients. No import may do that, so it counts as a client's.
pub(super) fn take_source(
    draft: &mut Draft<'_>,
    share: &mut Share,
    scope: &KeyScope,
    version: &mut VersionRow,
    settlement: &Settlement,
) -> Result<(), Halt> {
    if version.null {
        draft.delete(tombstone_key(scope.bucket, &scope.key, None));
        return Ok(());
    }
    if settlement.seen.latest >= Some(version.order) {
        return refuse(Refusal::OutOfBounds);
    }
    share.migration = None;
    version.imported = None;
    version.written = Some(draft.now);
    version.settled = Some(Box::new(settlement.against.clone()));
    Ok(())
}

fn latest_of(draft: &Draft<'_>, scope: &KeyScope, edit: &KeyEdit) -> Result<Option<VersionRow>, ReadError> {
    edit.head.as_ref().map(|head| draft.required(&version_key(scope.bucket, &scope.key, head.latest))).transpose()
}

fn discard_null(draft: &mut Draft<'_>, share: &mut Share, scope: &KeyScope, edit: &mut KeyEdit) -> Result<(), Halt> {
    if let Some(latest) = latest_of(draft, scope, edit)?.filter(|latest| latest.null) {
        check_removable(&latest, draft.trusted_now, Bypass::No)?;
        edit.remove(draft, share, &latest, OldBody::Discard)?;
    }
    draft.delete(tombstone_key(scope.bucket, &scope.key, None));
    Ok(())
}

/// Changes the versions that the command names. A handler cannot read its own writes, so each is written once.
fn mark_versions(
    draft: &mut Draft<'_>,
    share: &mut Share,
    command: &SettleKey,
    edit: &mut KeyEdit,
) -> Result<(), ReadError> {
    let scope = &command.scope;
    let Some(head) = &mut edit.head else { return Ok(()) };
    let claimed = command.claims_latest.then_some(head.latest);
    let renamed = head.null.take_if(|_| command.frees_null_id);
    let orders: BTreeSet<_> = command.kept.iter().copied().chain(claimed).chain(renamed).collect();
    for order in orders {
        let key = version_key(scope.bucket, &scope.key, order);
        let Some(mut version) = draft.get::<VersionRow>(&key)? else { continue };
        if Some(order) == renamed {
            version.null = false;
        }
        if Some(order) == claimed || command.kept.contains(&order) {
            version.settled = Some(Box::new(command.settlement.against.clone()));
        }
        if Some(order) == claimed {
            version.imported = None;
            // A write-back selects only the versions that were written under its rule.
            let mark = share.feed(draft, &scope.key, &version, FeedEvent::Changed);
            version.feed = mark.map(|mark| FeedMark { written_under: share.row.config_version, ..mark });
        }
        if order == head.latest {
            head.summary = HeadSummary::of(&version);
        }
        draft.put(key, &version);
    }
    Ok(())
}
