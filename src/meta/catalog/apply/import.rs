//! Applies the versions and removals that a migration copies from its source. An import is an arrival that becomes the
//! bucket's own version, and that yields to clients.
//!
//! # Invariants
//! M1: an import never replaces a version that its migration has not written, and never stands above one. A version
//! with a tombstone is never created, and a key with any tombstone gets no new latest version. No clock takes part in
//! these decisions. Only an operator's settlement overrules a client (`settle.rs`).

use cairn_types::VersionOrder;
use cairn_types::planted::Bug;
use cairn_types::record::Record;

use super::arrival::{check_lockable, check_state, merge, take_body};
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::key_edit::{KeyEdit, OldBody, find_older, order_of_id};
use super::lock::{Bypass, check_removable, weakens_compliance};
use super::share::Share;
use super::update::next_stamp;
use super::{arriving_upload, removal, sender, settle, tombstone};
use crate::command::{ArrivingBody, ImportVersion, RemoveImport, Replacements, SenderAccess};
use crate::format::SETTLEMENT_FORMAT;
use crate::keys::{removal_key, tombstone_key, version_key};
use crate::limits::ARRIVING_METADATA_BYTES_MAX;
use crate::reply::{ImportOutcome, Refusal};
use crate::rows::{FeedEvent, Stamps, TombstoneRow, VersionRow, VersionState, VersioningMode};
use crate::state::ReadError;

pub(super) fn import(draft: &mut Draft<'_>, command: &ImportVersion) -> Result<ImportOutcome, Halt> {
    let (terms, scope, state) = (&command.arrive.terms, &command.arrive.terms.scope, &command.arrive.state);
    let mut share = sender::enter(draft, terms)?;
    share.migration = Some(command.imported.migration);
    check_command(draft, command)?;
    // Two senders can choose different positions for one version, so the id decides whether the version is here.
    let by_id = state.reserved_id.map(|id| order_of_id(draft.state, scope.bucket, &scope.key, id)).transpose()?;
    let order = by_id.flatten().unwrap_or(state.order);
    let outcome = match draft.get(&version_key(scope.bucket, &scope.key, order))? {
        Some(version) => change(draft, &mut share, command, version)?,
        None => create(draft, &mut share, command)?,
    };
    let took_parts = outcome == ImportOutcome::Created && matches!(command.arrive.body, ArrivingBody::Upload(_));
    if outcome != ImportOutcome::Missing && !took_parts {
        arriving_upload::discard_unneeded(draft, &mut share, terms, state.order)?;
    }
    share.store(draft)?;
    Ok(outcome)
}

pub(super) fn remove(draft: &mut Draft<'_>, command: &RemoveImport) -> Result<ImportOutcome, Halt> {
    let scope = &command.scope;
    let mut share = Share::enter(draft, scope)?;
    share.migration = Some(command.migration);
    let Some(version) = draft.get::<VersionRow>(&version_key(scope.bucket, &scope.key, command.order))? else {
        return Ok(ImportOutcome::Unchanged);
    };
    if version.migration() != share.migration {
        return Ok(ImportOutcome::ClientWins);
    }
    check_unlocked(draft, &version)?;
    let mut edit = KeyEdit::read_head(draft, scope, VersioningMode::Enabled)?;
    edit.remove(draft, &mut share, &version, OldBody::Discard)?;
    edit.store(draft, &mut share)?;
    share.store(draft)?;
    Ok(ImportOutcome::Removed)
}

fn check_command(draft: &Draft<'_>, command: &ImportVersion) -> Result<(), Halt> {
    let (arrive, state) = (&command.arrive, &command.arrive.state);
    if arrive.terms.access != SenderAccess::Import
        || arrive.replacements != Replacements::default()
        || state.order.is_foreign_handle()
        || command.imported.encode().len() > ARRIVING_METADATA_BYTES_MAX
    {
        return refuse(Refusal::OutOfBounds);
    }
    if arrive.terms.versioning == VersioningMode::Off && (!state.null || state.is_marker()) {
        return refuse(Refusal::VersioningOff);
    }
    check_state(draft, arrive)
}

/// Refuses if the version has a lock that the source cannot have bypassed.
pub(super) fn check_unlocked(draft: &Draft<'_>, version: &VersionRow) -> Result<(), Halt> {
    let was_set_here = version.stamps.as_ref().is_some_and(|stamps| Stamps::is_by_client(stamps.retention));
    check_removable(version, draft.trusted_now, if was_set_here { Bypass::No } else { Bypass::Governance })
}

/// Merges the attributes that have changed at the source, and that no client has changed here.
fn change(
    draft: &mut Draft<'_>,
    share: &mut Share,
    command: &ImportVersion,
    mut version: VersionRow,
) -> Result<ImportOutcome, Halt> {
    let (terms, new, old) = (&command.arrive.terms, &command.arrive.state, VersionState::of(version.clone()));
    if version.migration() != share.migration {
        return Ok(ImportOutcome::ClientWins);
    }
    if (old.id(), old.kind, old.facts.size) != (new.id(), new.kind, new.facts.size)
        || !old.facts.etag.matches(&new.facts.etag)
    {
        return Ok(ImportOutcome::Outdated);
    }
    let next = VersionOrder { index: 0, ..next_stamp(draft, &version) };
    let stamp = |present, differs: bool| if differs && !Stamps::is_by_client(present) { next } else { present };
    let (old_lock, mut lock) = (old.lock(), new.lock());
    // A compliance retention wins a merge without a newer stamp, so a client's retention must be left out here.
    if Stamps::is_by_client(old.stamps.retention) || weakens_compliance(&old_lock, lock.retention, draft.trusted_now) {
        lock.retention = old_lock.retention;
    }
    let stamps = Stamps {
        tags: stamp(old.stamps.tags, old.meta.tags != new.meta.tags),
        acl: stamp(old.stamps.acl, old.meta.acl != new.meta.acl),
        retention: stamp(old.stamps.retention, old_lock.retention != lock.retention),
        legal_hold: stamp(old.stamps.legal_hold, old_lock.legal_hold != lock.legal_hold),
        ..Stamps::default()
    };
    let mut state = VersionState { stamps, ..new.clone() };
    state.meta.lock = Some(lock);
    if version.is_marker() || !merge(&mut version, &state, draft.trusted_now)? {
        return Ok(ImportOutcome::Unchanged);
    }
    check_lockable(terms, &version)?;
    version.feed = share.feed(draft, &terms.scope.key, &version, FeedEvent::Changed);
    draft.put(version_key(terms.scope.bucket, &terms.scope.key, version.order), &version);
    Ok(ImportOutcome::Changed)
}

fn create(draft: &mut Draft<'_>, share: &mut Share, command: &ImportVersion) -> Result<ImportOutcome, Halt> {
    let (terms, scope, state) = (&command.arrive.terms, &command.arrive.terms.scope, &command.arrive.state);
    let mut edit = KeyEdit::read_head(draft, scope, terms.versioning)?;
    let null = edit.head.as_ref().and_then(|head| head.null).filter(|_| state.null);
    let replaced =
        null.map(|order| draft.required::<VersionRow>(&version_key(scope.bucket, &scope.key, order))).transpose()?;
    let settles = match &command.settles {
        Some(settlement) if draft.has_reached(SETTLEMENT_FORMAT)? => Some(settlement),
        Some(_) | None => None,
    };
    let client_wins = match settles {
        Some(settlement) => !settle::is_as_seen(draft, scope, &edit, settlement)?,
        None => undoes_delete(draft, share, &edit, command)?,
    };
    if client_wins {
        return Ok(ImportOutcome::ClientWins);
    }
    if settles.is_none() && !Bug::ImportReplacesWrite.is_planted() {
        if undoes_write(draft, &edit, command, replaced.as_ref())? {
            return Ok(ImportOutcome::ClientWins);
        }
        if state.null && null != command.replaces {
            return Ok(ImportOutcome::Outdated);
        }
    }
    let Some(body) = take_body(draft, share, &command.arrive)? else { return Ok(ImportOutcome::Missing) };
    let mut version = VersionRow { body, ..new_version(command) };
    check_lockable(terms, &version)?;
    if let Some(replaced) = &replaced {
        check_unlocked(draft, replaced)?;
        edit.remove_replaced(draft, share, replaced, OldBody::Discard)?;
    }
    if let Some(settlement) = settles {
        settle::take_source(draft, share, scope, &mut version, settlement)?;
    }
    // A migration from a backup may bring back a version that was removed before it began.
    removal::erase(draft, share, removal_key(scope.bucket, &scope.key, version.order))?;
    version.feed = share.feed(draft, &scope.key, &version, FeedEvent::Published);
    edit.insert_arrived(draft, share, &mut version)?;
    edit.store(draft, share)?;
    Ok(ImportOutcome::Created)
}

/// Returns whether the new version would bring back a deleted version or a deleted key.
fn undoes_delete(draft: &Draft<'_>, share: &Share, edit: &KeyEdit, command: &ImportVersion) -> Result<bool, ReadError> {
    let (scope, state) = (&command.arrive.terms.scope, &command.arrive.state);
    if !share.row.keeps_tombstones {
        return Ok(false);
    }
    let becomes_latest =
        edit.head.as_ref().is_none_or(|head| head.latest < state.order || (state.null && head.summary.null));
    // Without versioning, only the null version can have a tombstone. That saves a scan.
    if becomes_latest && command.arrive.terms.versioning != VersioningMode::Off {
        return tombstone::key_has_any(draft.state, scope);
    }
    Ok(draft.get::<TombstoneRow>(&tombstone_key(scope.bucket, &scope.key, state.id().handle()))?.is_some())
}

/// Returns whether the new version would replace or cover a version that is not from this migration.
fn undoes_write(
    draft: &Draft<'_>,
    edit: &KeyEdit,
    command: &ImportVersion,
    replaced: Option<&VersionRow>,
) -> Result<bool, ReadError> {
    let (scope, order) = (&command.arrive.terms.scope, command.arrive.state.order);
    let migration = Some(command.imported.migration);
    let covers_write = match &edit.head {
        None => false,
        Some(head) if head.latest < order => head.summary.migration != migration,
        Some(_) => find_older(draft.state, &version_key(scope.bucket, &scope.key, order), scope.bucket, &scope.key)?
            .is_some_and(|older| older.migration() != migration),
    };
    Ok(covers_write || replaced.is_some_and(|version| version.migration() != migration))
}

/// Builds the row of an imported version, except for its body.
fn new_version(command: &ImportVersion) -> VersionRow {
    let VersionState { order, null, reserved_id, foreign_id, kind, facts, meta, .. } = command.arrive.state.clone();
    let (config_version, imported) = (command.arrive.terms.scope.config_version, Some(command.imported.clone().into()));
    VersionRow {
        order,
        null,
        reserved_id,
        foreign_id,
        kind,
        facts,
        meta,
        config_version,
        imported,
        ..VersionRow::default()
    }
}
