//! Merges versions and removals that replication brings from another bucket. Each such command is an *arrival*.
//!
//! Normally the arriving version becomes a replica. The exception is `SenderAccess::Restore`: this bucket has lost one
//! of its own versions, and *fetches it back* from a bucket to which it had been replicated.
//!
//! # Invariants
//! An arriving version keeps its `VersionOrder` (its position among the key's versions), and becomes the latest only if
//! it is the newest. Once a version has a removal row, every later arrival of that version is ignored. So a key always
//! ends up with the same versions. It does not matter in which order the arrivals come, or whether one comes twice. An
//! arrival never weakens an active compliance retention, nor the default retention that a replica got here.

use std::borrow::Cow;

use cairn_types::planted::Bug;
use cairn_types::record::Record;
use cairn_types::{ForeignId, UnixMillis, VersionOrder};

use super::body::place_body;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::key_edit::{KeyEdit, OldBody, find_head};
use super::lock::{Bypass, check_removable, weakens_compliance};
use super::share::Share;
use super::{arriving_upload, late_arrival, removal, sender, tier_copy};
use crate::command::{ArrivalTerms, Arrive, ArriveRemoval, ArrivingBody, NoteRemoval, SenderAccess};
use crate::format::{MIGRATION_FORMAT, REPLICA_DEFAULTS_FORMAT, SECOND_COPY_FORMAT, SHARED_REMOVALS_FORMAT};
use crate::keys::{removal_key, reserved_id_key, version_key};
use crate::limits::{ARRIVING_METADATA_BYTES_MAX, FOREIGN_ID_BYTES_MAX};
use crate::reply::{Arrived, Refusal};
use crate::rows::{
    BodyPlace, ClearBody, Encryption, FeedEvent, FeedMark, ObjectLock, ObjectMeta, OriginalOwner, RemovalRow, Replica,
    ReservedIdRow, Retentions, Stamps, VersionRow, VersionState,
};

/// Creates the arriving version. If the version already exists, merges the arriving attributes (tags, ACL, retention
/// and legal hold) into it.
pub(super) fn arrive(draft: &mut Draft<'_>, command: &Arrive) -> Result<Arrived, Halt> {
    let command = &*within_format(draft, command)?;
    let (terms, state) = (&command.terms, &command.state);
    if terms.access == SenderAccess::Import {
        return refuse(Refusal::OutOfBounds);
    }
    let mut share = sender::enter(draft, terms)?;
    check_state(draft, command)?;
    let replaces_body = command.replaces_body && draft.has_reached(SECOND_COPY_FORMAT)?;
    let outcome = match draft.get(&version_key(terms.scope.bucket, &terms.scope.key, state.order))? {
        Some(version) if replaces_body => replace_body(draft, &mut share, command, version)?,
        None if replaces_body => Arrived::Removed,
        Some(version) => change(draft, &mut share, command, version)?,
        None if is_removed(draft, &share, terms, state.order)? => Arrived::Removed,
        None => create(draft, &mut share, command)?,
    };
    // A large version is sent part by part into an "arriving upload". Discard that upload now, unless the new version
    // uses its parts or the version is still missing here.
    let took_body = outcome == Arrived::Created || (replaces_body && outcome == Arrived::Changed);
    let took_parts = took_body && matches!(command.body, ArrivingBody::Upload(_));
    if outcome != Arrived::Missing && !took_parts {
        arriving_upload::discard_unneeded(draft, &mut share, terms, state.order)?;
    }
    share.store(draft)?;
    Ok(outcome)
}

/// Returns the command without the bucket's defaults, if the shard's format does not know them.
fn within_format<'a>(draft: &Draft<'_>, command: &'a Arrive) -> Result<Cow<'a, Arrive>, Halt> {
    let has_defaults = command.replacements.sealed_facts.is_some() || command.replacements.retention.is_some();
    if !has_defaults || draft.has_reached(REPLICA_DEFAULTS_FORMAT)? {
        return Ok(Cow::Borrowed(command));
    }
    let mut command = command.clone();
    (command.replacements.sealed_facts, command.replacements.retention) = (None, None);
    Ok(Cow::Owned(command))
}

/// Returns the encryption that this cluster has given to a body that arrived in clear text.
pub(super) fn added_encryption(command: &Arrive) -> Option<&Encryption> {
    command.replacements.encryption.as_ref().filter(|_| command.replacements.sealed_facts.is_some())
}

/// Removes a version. Writes a removal row even if this bucket does not have the version, because the version may still
/// arrive later.
pub(super) fn arrive_removal(draft: &mut Draft<'_>, command: &ArriveRemoval) -> Result<Arrived, Halt> {
    let (terms, order) = (&command.terms, command.order);
    let (scope, source) = (&terms.scope, &terms.sender.source);
    let mut share = sender::enter(draft, terms)?;
    let stamps = command.removal.stamps.clone().unwrap_or_default();
    sender::check_not_ahead(draft, terms, order.time.max(stamps.newest().time))?;
    let row = match draft.get::<VersionRow>(&version_key(scope.bucket, &scope.key, order))? {
        Some(mut version) => {
            sender::check_access(draft, terms, &version)?;
            // The sender might have lifted the object lock before it removed the version. So merge the lock first, and
            // then check whether the version may be removed. The tags and the ACL no longer matter.
            let stamps = Stamps { retention: stamps.retention, legal_hold: stamps.legal_hold, ..Stamps::default() };
            let meta = ObjectMeta { lock: command.removal.lock.clone(), ..ObjectMeta::default() };
            merge(&mut version, &VersionState { meta, stamps, ..VersionState::default() }, draft.trusted_now)?;
            let bypasses = has_bypassed(&command.removal, &version, draft.trusted_now)
                && draft.has_reached(SHARED_REMOVALS_FORMAT)?;
            check_removable(&version, draft.trusted_now, if bypasses { Bypass::Governance } else { Bypass::No })?;
            share.feed_arrival(draft, &scope.key, &version, FeedEvent::Removed, source);
            let mut edit = KeyEdit::read(draft, scope, terms.versioning)?;
            edit.remove_arrived(draft, &mut share, &version)?;
            late_arrival::keep_expired_hidden(draft, &mut share, &mut edit, scope, order)?;
            edit.store(draft, &mut share)?;
            removal::row_of(&version, &share, draft.now)
        }
        None => {
            late_arrival::remove_expired_marker(draft, &mut share, terms, order)?;
            let RemovalRow { null, reserved_id, marker, .. } = command.removal;
            let keeps_id = command.removal.foreign_id.is_some() && draft.has_reached(MIGRATION_FORMAT)?;
            let foreign_id =
                command.removal.foreign_id.clone().filter(|id| keeps_id && id.as_str().len() <= FOREIGN_ID_BYTES_MAX);
            let source = Some(source.clone());
            RemovalRow { removed: draft.now, source, null, reserved_id, foreign_id, marker, ..RemovalRow::default() }
        }
    };
    let row = RemovalRow { sent_by: Some(source.clone()), ..row };
    removal::record(draft, &mut share, removal_key(scope.bucket, &scope.key, order), &row)?;
    arriving_upload::discard_unneeded(draft, &mut share, terms, order)?;
    share.store(draft)?;
    Ok(Arrived::Removed)
}

/// Returns whether the sender has removed its copy in spite of the retention that `version` has. Only a bypass allows
/// that. A retention that was set later in this bucket is another one, and still protects the version. So does
/// this bucket's default retention.
fn has_bypassed(removal: &RemovalRow, version: &VersionRow, now: UnixMillis) -> bool {
    if version.retentions().is_some_and(|retentions| retentions.by_default.until > now) {
        return false;
    }
    let retention = |lock: &Option<ObjectLock>| lock.as_ref().and_then(|lock| lock.retention);
    let overridden = retention(&removal.lock).filter(|retention| retention.until > removal.removed);
    overridden.is_some() && overridden == retention(&version.shared_lock())
}

/// Marks a replica whose source has removed the version. Changes nothing that a client can see.
pub(super) fn note_removal(draft: &mut Draft<'_>, command: &NoteRemoval) -> Result<Arrived, Halt> {
    let terms = &command.terms;
    sender::enter(draft, terms)?;
    let key = version_key(terms.scope.bucket, &terms.scope.key, command.order);
    let Some(mut version) = draft.get::<VersionRow>(&key)? else { return Ok(Arrived::Missing) };
    let Some(replica) = version.replica.as_mut().filter(|replica| replica.source == terms.sender.source) else {
        return Ok(Arrived::Missing);
    };
    if replica.removed_at_source && replica.expired_at_source == command.expired {
        return Ok(Arrived::Unchanged);
    }
    (replica.removed_at_source, replica.expired_at_source) = (true, command.expired);
    replica.stayed_current = command.expired
        && find_head(draft.state, terms.scope.bucket, &terms.scope.key)?
            .is_some_and(|head| head.latest == command.order);
    draft.put(key, &version);
    Ok(Arrived::Changed)
}

/// Refuses the state of an arriving version if it is invalid or too large, or if its timestamps lie in the future.
pub(super) fn check_state(draft: &Draft<'_>, command: &Arrive) -> Result<(), Halt> {
    let (terms, state) = (&command.terms, &command.state);
    let foreign_id = foreign_id_of(draft, state)?;
    let is_id_valid = !state.order.is_reserved_id()
        && match foreign_id {
            Some(id) => {
                state.reserved_id == Some(id.handle()) && !state.null && id.as_str().len() <= FOREIGN_ID_BYTES_MAX
            }
            None => state.reserved_id.is_none_or(|id| id.is_reserved_id() && !state.null && !state.is_marker()),
        };
    let is_size_valid = match &state.meta.encryption {
        _ if state.is_marker() => state.facts.size == 0 && state.stored_length == 0 && state.meta.lock.is_none(),
        Some(_) => state.facts.size <= state.stored_length,
        None => state.facts.size == state.stored_length,
    };
    let metadata_bytes = state.meta.encode().len() + state.facts.encode().len() + state.stamps.encode().len();
    if !is_id_valid || !is_size_valid || metadata_bytes > ARRIVING_METADATA_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    sender::check_not_ahead(draft, terms, state.order.time.max(state.stamps.newest().time))
}

/// Returns the id from another store, if the state has one and the shard's format knows such ids.
fn foreign_id_of<'a>(draft: &Draft<'_>, state: &'a VersionState) -> Result<Option<&'a ForeignId>, Halt> {
    let is_known = state.foreign_id.is_some() && draft.has_reached(MIGRATION_FORMAT)?;
    Ok(state.foreign_id.as_ref().filter(|_| is_known))
}

fn is_removed(draft: &Draft<'_>, share: &Share, terms: &ArrivalTerms, order: VersionOrder) -> Result<bool, Halt> {
    if share.row.removals == 0 || Bug::LatePutAfterDelete.is_planted() {
        return Ok(false);
    }
    Ok(draft.get::<RemovalRow>(&removal_key(terms.scope.bucket, &terms.scope.key, order))?.is_some())
}

/// Refuses a retention or legal hold in a bucket without object lock.
pub(super) fn check_lockable(terms: &ArrivalTerms, version: &VersionRow) -> Result<(), Halt> {
    let is_locked = version.meta.lock.as_ref().is_some_and(|lock| lock.legal_hold || lock.retention.is_some());
    if is_locked && !terms.object_lock { refuse(Refusal::ObjectLockOff) } else { Ok(()) }
}

/// Merges the arriving attributes into a version that this bucket already has.
fn change(
    draft: &mut Draft<'_>,
    share: &mut Share,
    command: &Arrive,
    mut version: VersionRow,
) -> Result<Arrived, Halt> {
    let (terms, scope) = (&command.terms, &command.terms.scope);
    check_same_version(draft, command, &version)?;
    if version.is_marker() || !merge(&mut version, &command.state, draft.trusted_now)? {
        return Ok(Arrived::Unchanged);
    }
    check_lockable(terms, &version)?;
    match terms.access {
        SenderAccess::Restore | SenderAccess::Import => feed_restored(draft, share, terms, &mut version),
        SenderAccess::Replicas | SenderAccess::OwnVersions => {
            version.feed = share.feed_arrival(draft, &scope.key, &version, FeedEvent::Changed, &terms.sender.source);
        }
    }
    draft.put(version_key(scope.bucket, &scope.key, version.order), &version);
    Ok(Arrived::Changed)
}

/// Refuses unless the sender may change `version`, and the command describes this very version.
fn check_same_version(draft: &Draft<'_>, command: &Arrive, version: &VersionRow) -> Result<(), Halt> {
    sender::check_access(draft, &command.terms, version)?;
    let is_same = VersionState::of(version.clone()).is_same_version(&command.state);
    if is_same { Ok(()) } else { refuse(Refusal::VersionConflict) }
}

/// Gives a version the arriving copy of its bytes. The old body becomes garbage. Clients see the same version as
/// before, so there is no feed row.
fn replace_body(
    draft: &mut Draft<'_>,
    share: &mut Share,
    command: &Arrive,
    version: VersionRow,
) -> Result<Arrived, Halt> {
    let (terms, scope) = (&command.terms, &command.terms.scope);
    check_same_version(draft, command, &version)?;
    // The new body must be encrypted with the data key of the old one.
    let needed = version.clear_body().and(version.meta.encryption.as_ref());
    if needed.map(|row| &row.encryption_id) != added_encryption(command).map(|row| &row.encryption_id) {
        return refuse(Refusal::OutOfBounds);
    }
    KeyEdit::read(draft, scope, terms.versioning)?.release_body(draft, &version, OldBody::Discard)?;
    let Some(body) = take_body(draft, share, command)? else { return refuse(Refusal::OutOfBounds) };
    // The parts of the upload that created the version are garbage now, so a lookup by that upload must find nothing.
    let after = VersionRow { body, upload: None, ..version.clone() };
    match version.body.tier() {
        Some(_) => tier_copy::store_moved(draft, share, scope, &version, &after)?,
        None => draft.put(version_key(scope.bucket, &scope.key, version.order), &after),
    }
    Ok(Arrived::Changed)
}

/// Stores the arriving body. Returns `None` if the version needs bytes that the command did not bring.
pub(super) fn take_body(draft: &mut Draft<'_>, share: &mut Share, command: &Arrive) -> Result<Option<BodyPlace>, Halt> {
    let (scope, state) = (&command.terms.scope, &command.state);
    let body = match (&command.body, state.is_marker()) {
        (ArrivingBody::ChangeOnly, _) | (ArrivingBody::Absent, false) => return Ok(None),
        (ArrivingBody::Absent, true) => BodyPlace::default(),
        (ArrivingBody::Whole(body), false) => place_body(draft, scope, body, state.order)?,
        (ArrivingBody::Upload(upload), false) => arriving_upload::finish(draft, share, command, *upload)?,
        (ArrivingBody::Whole(_) | ArrivingBody::Upload(_), true) => return refuse(Refusal::OutOfBounds),
    };
    let fits = match added_encryption(command) {
        Some(_) => body.stored_length() >= state.stored_length && body.parts().is_some() == state.parts.is_some(),
        None => body.stored_length() == state.stored_length && body.parts() == state.parts.as_ref(),
    };
    if fits { Ok(Some(body)) } else { refuse(Refusal::OutOfBounds) }
}

/// Writes a feed row for a version that was fetched back, as if a client had changed the version. The bucket's other
/// destinations might never have received the version or its last change. The event is `Changed` and not `Published`,
/// so that the body is sent only to the destinations that lack it.
fn feed_restored(draft: &mut Draft<'_>, share: &mut Share, terms: &ArrivalTerms, version: &mut VersionRow) {
    version.feed = share.feed(draft, &terms.scope.key, version, FeedEvent::Changed);
}

/// Merges the attributes (tags, ACL, retention and legal hold) of `state` into `version`. For each attribute, the more
/// recent change wins. Returns whether `version` was changed.
pub(super) fn merge(version: &mut VersionRow, state: &VersionState, now: UnixMillis) -> Result<bool, Halt> {
    let present = VersionState::of(version.clone());
    if !state.has_newer_change_than(&present) {
        return Ok(false);
    }
    let newer = state.newer_than(&present);
    let (mut lock, arriving_lock) = (present.lock(), state.lock());
    if newer.tags {
        version.set_tags(state.meta.tags.clone());
    }
    let stamps = version.stamps.get_or_insert_default();
    if newer.tags {
        stamps.tags = state.stamps.tags;
    }
    if newer.acl {
        // If the replica was given a new owner, it does not use the source's ACL. Update only the saved original.
        let acl = match version.replica.as_mut().and_then(|replica| replica.owner.as_mut()) {
            Some(original) => &mut original.acl,
            None => &mut version.meta.acl,
        };
        (*acl, stamps.acl) = (state.meta.acl.clone(), state.stamps.acl);
    }
    if newer.retention {
        // A compliance retention can be changed once it has ended, but clocks differ. The retention might have ended
        // according to the sender's clock, and still be active according to ours. Then refuse the change for now.
        if weakens_compliance(&lock, arriving_lock.retention, now) {
            return refuse(Refusal::ArrivalTooEarly);
        }
        (lock.retention, stamps.retention) = (arriving_lock.retention, state.stamps.retention);
    }
    if newer.legal_hold {
        (lock.legal_hold, stamps.legal_hold) = (arriving_lock.legal_hold, state.stamps.legal_hold);
    }
    if newer.retention || newer.legal_hold {
        // An empty lock is normally dropped. Keep it if the last change was to lift the legal hold, so that a GET can
        // report the hold as off. `update.rs` does the same for a client's change.
        let lock = (lock != ObjectLock::default() || stamps.legal_hold > stamps.retention).then_some(lock);
        version.set_shared_lock(lock, now);
    }
    Ok(true)
}

/// Creates a version that this bucket lacks. Returns `Arrived::Missing` if the command did not bring the needed body.
fn create(draft: &mut Draft<'_>, share: &mut Share, command: &Arrive) -> Result<Arrived, Halt> {
    let (terms, scope, state) = (&command.terms, &command.terms.scope, &command.state);
    let Some(body) = take_body(draft, share, command)? else { return Ok(Arrived::Missing) };
    if let Some(id) = state.reserved_id
        && draft.get::<ReservedIdRow>(&reserved_id_key(scope.bucket, &scope.key, id))?.is_some()
    {
        return refuse(Refusal::VersionConflict);
    }
    let foreign_id = foreign_id_of(draft, state)?.cloned();
    let mut version = VersionRow { body, foreign_id, ..new_version(command, draft.now)? };
    check_lockable(terms, &version)?;
    let mut edit = KeyEdit::read(draft, scope, terms.versioning)?;
    if terms.access == SenderAccess::Restore {
        feed_restored(draft, share, terms, &mut version);
    }
    late_arrival::uncover(draft, share, &mut edit, scope, version.order)?;
    edit.insert_arrived(draft, share, &mut version)?;
    if terms.access != SenderAccess::Restore {
        share.feed_arrival(draft, &scope.key, &version, FeedEvent::Published, &terms.sender.source);
    }
    late_arrival::cover(draft, share, &mut edit, scope, &version)?;
    edit.store(draft, share)?;
    Ok(Arrived::Created)
}

/// Builds the row of an arriving version, except for its body.
fn new_version(command: &Arrive, now: UnixMillis) -> Result<VersionRow, Halt> {
    let (terms, state) = (&command.terms, &command.state);
    let mut meta = ObjectMeta { restore: None, ..state.meta.clone() };
    let mut replica = Replica { source: terms.sender.source.clone(), arrived: now, ..Replica::default() };
    replace_values(command, &mut meta, &mut replica)?;
    add_default_retention(command, &mut meta, &mut replica);
    let is_own = terms.access == SenderAccess::Restore;
    if is_own && (replica.clear_body.is_some() || replica.retentions.is_some()) {
        return refuse(Refusal::OutOfBounds);
    }
    Ok(VersionRow {
        order: state.order,
        null: state.null,
        reserved_id: state.reserved_id,
        kind: state.kind,
        facts: command.replacements.sealed_facts.as_ref().unwrap_or(&state.facts).clone(),
        meta,
        appends: state.appends,
        config_version: terms.scope.config_version,
        // A version that was fetched back is marked as if it were written under the current configuration. So the
        // bucket's current replication rules apply to it.
        feed: is_own.then_some(FeedMark { written_under: terms.scope.config_version, sequence: 0, restored: true }),
        replica: (!is_own).then(|| Box::new(replica)),
        stamps: (state.stamps != Stamps::default()).then(|| Box::new(state.stamps.clone())),
        ..VersionRow::default()
    })
}

/// Gives the replica another owner, storage class or encryption, if the command asks for that. Writes the new
/// values to `meta`, and saves the original ones in `replica`.
fn replace_values(command: &Arrive, meta: &mut ObjectMeta, replica: &mut Replica) -> Result<(), Halt> {
    let replacements = &command.replacements;
    if let Some(owner) = &replacements.owner {
        let owner = std::mem::replace(&mut meta.owner, owner.clone());
        let (uploader, acl) = (meta.uploader.take(), meta.acl.take());
        replica.owner = Some(OriginalOwner { owner, uploader, acl, ..OriginalOwner::default() });
    }
    if let Some(class) = replacements.class.filter(|class| *class != meta.class) {
        replica.class = Some(std::mem::replace(&mut meta.class, class));
    }
    match (&mut meta.encryption, &replacements.encryption, &replacements.sealed_facts) {
        (None, None, None) => {}
        (None, Some(added), Some(_)) => {
            let (facts, parts) = (command.state.facts.clone(), command.state.parts.clone());
            meta.encryption = Some(added.clone());
            replica.clear_body = Some(ClearBody { facts, parts, ..ClearBody::default() });
        }
        (Some(original), Some(wrapped), None) if original.encryption_id == wrapped.encryption_id => {
            let original = std::mem::replace(original, wrapped.clone());
            replica.key_id = (original.key_id != wrapped.key_id).then_some(original.key_id);
        }
        _ => return refuse(Refusal::OutOfBounds),
    }
    Ok(())
}

/// Gives the replica the bucket's default retention. As with a PUT, a retention of the version's own takes its place.
fn add_default_retention(command: &Arrive, meta: &mut ObjectMeta, replica: &mut Replica) {
    let shared = meta.lock.as_ref().and_then(|lock| lock.retention);
    let is_retained = shared.is_some_and(|retention| retention.until > replica.arrived);
    if let Some(by_default) = command.replacements.retention.filter(|_| !is_retained) {
        meta.lock.get_or_insert_default().retention = Some(by_default);
        replica.retentions = Some(Retentions { by_default, shared, ..Retentions::default() });
    }
}
