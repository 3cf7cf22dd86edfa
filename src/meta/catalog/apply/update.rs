//! Changes tags, ACL, lock or encryption key of a version.
//!
//! # Invariants
//! The version keeps its `VersionOrder`, body and ETag. So its id and last-modified time stay the same. Even a locked
//! version can be changed, because object lock protects only the body. Each change of tags, ACL or lock gets a stamp
//! that is higher than all stamps of the version. The higher stamp wins, so the change also takes effect in every
//! bucket that the version is replicated to.
//!
//! A locked version keeps its encryption key, because the deletion of a new key would destroy the body.

use cairn_types::VersionOrder;
use cairn_types::s3::VersionSelector;

use super::conditions::{CurrentVersion, check_precondition};
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::hidden_import::latest_shown;
use super::key_edit::{find_by_id, find_head};
use super::lock::{Bypass, check_removable, set_both_retentions, set_retention};
use super::publish::version_name;
use super::share::Share;
use crate::command::{UpdateVersion, VersionChange};
use crate::format::TRANSIT_FORMAT;
use crate::keys::version_key;
use crate::limits::VERSION_CHANGES_MAX;
use crate::reply::{Published, Refusal};
use crate::rows::{Encryption, FeedEvent, ObjectLock, VersionRow};

/// Changes a version in place.
pub(super) fn update_version(draft: &mut Draft<'_>, command: &UpdateVersion) -> Result<Published, Halt> {
    let scope = &command.scope;
    let mut share = Share::enter(draft, scope)?;
    if command.changes.len() > VERSION_CHANGES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let mut version = find(draft, command)?;
    if version.is_marker() {
        return refuse(Refusal::IsDeleteMarker);
    }
    if command.decided.is_some_and(|decided| decided != version.order) {
        return refuse(Refusal::SourceChanged);
    }
    check_precondition(&command.precondition, CurrentVersion::version(&version))?;
    let stamp = next_stamp(draft, &version);
    for change in &command.changes {
        apply(draft, command, &mut version, change)?;
        set_stamp(&mut version, change, stamp);
    }
    let stays_local =
        matches!(command.changes[..], [VersionChange::Encryption(_)]) && draft.has_reached(TRANSIT_FORMAT)?;
    if !stays_local {
        version.config_version = scope.config_version;
        version.feed = share.feed(draft, &scope.key, &version, FeedEvent::Changed);
    }
    draft.put(version_key(scope.bucket, &scope.key, version.order), &version);
    share.store(draft)?;
    Ok(version_name(&version))
}

fn find(draft: &Draft<'_>, command: &UpdateVersion) -> Result<VersionRow, Halt> {
    let scope = &command.scope;
    let key = |order| version_key(scope.bucket, &scope.key, order);
    let head = || find_head(draft.state, scope.bucket, &scope.key);
    match &command.target {
        VersionSelector::Latest => match head()? {
            Some(head) => match latest_shown(draft.state, scope, draft.required(&key(head.latest))?)? {
                Some(version) => Ok(version),
                None => refuse(Refusal::NoSuchKey),
            },
            None => refuse(Refusal::NoSuchKey),
        },
        VersionSelector::Null => match head()?.and_then(|head| head.null) {
            Some(order) => Ok(draft.required(&key(order))?),
            None => refuse(Refusal::NoSuchVersion),
        },
        VersionSelector::Ordered(id) => match find_by_id(draft.state, scope, *id)? {
            Some(version) => Ok(version),
            None => refuse(Refusal::NoSuchVersion),
        },
    }
}

fn apply(
    draft: &Draft<'_>,
    command: &UpdateVersion,
    version: &mut VersionRow,
    change: &VersionChange,
) -> Result<(), Halt> {
    if matches!(change, VersionChange::Encryption(_)) && draft.has_reached(TRANSIT_FORMAT)? {
        check_removable(version, draft.trusted_now, Bypass::No)?;
    }
    if version.large().is_some() && adds_lock(change) {
        // The lock of a manifest would not protect its segments.
        return refuse(Refusal::ObjectLockOff);
    }
    let meta = &mut version.meta;
    match change {
        VersionChange::Tags(set) => version.set_tags(set.tags.clone()),
        VersionChange::Acl(change) => meta.acl = change.acl.clone(),
        VersionChange::Encryption(encryption) => rewrap(&mut meta.encryption, encryption)?,
        VersionChange::Retention(_) | VersionChange::LegalHold(_) if !command.object_lock => {
            return refuse(Refusal::ObjectLockOff);
        }
        VersionChange::Retention(change) => {
            set_retention(lock(&mut meta.lock), change, draft.trusted_now)?;
            meta.lock = meta.lock.take().filter(|lock| *lock != ObjectLock::default());
            if let Some(replica) = &mut version.replica {
                set_both_retentions(replica, change, draft.trusted_now)?;
            }
        }
        // Keep the `ObjectLock` when the legal hold is lifted, so that a GET can report the hold as off.
        VersionChange::LegalHold(on) => lock(&mut meta.lock).legal_hold = *on,
    }
    Ok(())
}

fn adds_lock(change: &VersionChange) -> bool {
    match change {
        VersionChange::Retention(change) => change.retention.is_some(),
        VersionChange::LegalHold(on) => *on,
        VersionChange::Tags(_) | VersionChange::Acl(_) | VersionChange::Encryption(_) => false,
    }
}

/// Returns the stamp for a change that is made now. It is later than the version's other stamps, even if those come
/// from a region whose clock is ahead.
pub(super) fn next_stamp(draft: &Draft<'_>, version: &VersionRow) -> VersionOrder {
    let after = version.stamps.as_ref().map_or(0, |stamps| stamps.newest().time.saturating_add(1));
    VersionOrder { time: draft.now.0.max(after), region: draft.shard.region, index: draft.index.0 }
}

fn set_stamp(version: &mut VersionRow, change: &VersionChange, stamp: VersionOrder) {
    let has_other_owner = version.replica.as_ref().is_some_and(|replica| replica.owner.is_some());
    let stamps = &mut version.stamps;
    match change {
        VersionChange::Tags(_) => stamps.get_or_insert_default().tags = stamp,
        // This replica was given a different owner when it arrived. So its ACL names accounts of this cluster, and is
        // not replicated. Leave the stamp unchanged: it belongs to the ACL that the version has in the source bucket.
        VersionChange::Acl(_) if has_other_owner => {}
        VersionChange::Acl(_) => stamps.get_or_insert_default().acl = stamp,
        VersionChange::Retention(_) => stamps.get_or_insert_default().retention = stamp,
        VersionChange::LegalHold(_) => stamps.get_or_insert_default().legal_hold = stamp,
        // This change is not replicated and needs no stamp: each cluster encrypts the version's data key with a key of
        // its own.
        VersionChange::Encryption(_) => {}
    }
}

fn lock(lock: &mut Option<ObjectLock>) -> &mut ObjectLock {
    lock.get_or_insert_with(ObjectLock::default)
}

/// Replaces the encrypted form of the data key (the key that encrypts the body). The body is not rewritten, and
/// decrypting it needs the original `encryption_id`. So a change of that id is refused.
fn rewrap(before: &mut Option<Encryption>, after: &Encryption) -> Result<(), Halt> {
    match before {
        Some(before) if before.encryption_id == after.encryption_id => {
            *before = after.clone();
            Ok(())
        }
        Some(_) | None => refuse(Refusal::SourceChanged),
    }
}
