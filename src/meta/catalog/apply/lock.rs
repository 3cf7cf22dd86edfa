//! Enforces S3 Object Lock. A *retention* protects a version until a given time, and has the mode *governance* or
//! *compliance*. A *legal hold* protects a version until the hold is lifted.
//!
//! # Invariants
//! No command removes or replaces a version that has active compliance retention or a legal hold. Active compliance
//! retention is never shortened. Under governance retention, only a caller with the bypass permission can remove the
//! version or shorten the retention. Expiry is checked against the command's trusted time (`Draft::trusted_now`).

use cairn_types::UnixMillis;
use cairn_types::s3::{Retention, RetentionMode};

use super::halt::{Halt, refuse};
use crate::command::RetentionChange;
use crate::reply::Refusal;
use crate::rows::{ObjectLock, Replica, Retentions, VersionRow};

/// The kind of retention that the caller may ignore.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Bypass {
    /// The caller must respect every retention.
    No,
    Governance,
}

/// Refuses if a lock protects the version.
pub(super) fn check_removable(version: &VersionRow, now: UnixMillis, bypass: Bypass) -> Result<(), Halt> {
    let Some(lock) = &version.meta.lock else { return Ok(()) };
    let protects = |retention: Retention| match retention.mode {
        RetentionMode::Governance => bypass == Bypass::No,
        RetentionMode::Compliance => true,
    };
    let retentions = lock.retention.into_iter().chain(version.retentions().into_iter().flat_map(Retentions::both));
    let is_retained = retentions.filter(|retention| retention.until > now).any(protects);
    if lock.legal_hold || is_retained { refuse(Refusal::Locked) } else { Ok(()) }
}

/// Returns whether a lock protects the version from a caller that may bypass nothing, such as lifecycle.
pub fn is_locked(version: &VersionRow, now: UnixMillis) -> bool {
    check_removable(version, now, Bypass::No).is_err()
}

/// Lets a client change the retention of a replica that has its bucket's default retention. The change must be allowed
/// for both retentions. The default stays behind a retention that extends it, so that the source cannot lift it later.
pub(super) fn set_both_retentions(
    replica: &mut Replica,
    change: &RetentionChange,
    now: UnixMillis,
) -> Result<(), Halt> {
    let Some(retentions) = replica.retentions.take() else { return Ok(()) };
    let covers = |old: Retention| {
        let is_as_strict = |new: Retention| new.mode == old.mode || new.mode == RetentionMode::Compliance;
        change.retention.is_some_and(|new| is_as_strict(new) && new.until >= old.until)
    };
    let is_bypassed = |old: Retention| old.mode == RetentionMode::Governance && change.bypass_governance;
    if retentions.both().any(|old| old.until > now && !covers(old) && !is_bypassed(old)) {
        return refuse(Refusal::Locked);
    }
    replica.retentions = covers(retentions.by_default).then_some(Retentions { shared: change.retention, ..retentions });
    Ok(())
}

/// Gives a new version `lock` instead of the lock that it has inherited. `None` changes nothing.
pub(super) fn replace_lock(version: &mut VersionRow, lock: Option<&ObjectLock>) {
    if let Some(lock) = lock {
        version.meta.lock = (*lock != ObjectLock::default()).then(|| lock.clone());
    }
}

/// Sets or removes the retention of a version.
///
/// While a retention is active, the only allowed change is to extend it. The exception: a caller with the bypass
/// permission may change governance retention freely.
pub(super) fn set_retention(lock: &mut ObjectLock, change: &RetentionChange, now: UnixMillis) -> Result<(), Halt> {
    if let Some(active) = active_retention(lock, now) {
        let prolonged = change.retention.is_some_and(|new| new.mode == active.mode && new.until >= active.until);
        let bypassed = active.mode == RetentionMode::Governance && change.bypass_governance;
        if !prolonged && !bypassed {
            return refuse(Refusal::Locked);
        }
    }
    lock.retention = change.retention;
    Ok(())
}

/// Returns whether setting the retention to `new` would remove or shorten an active compliance retention, or change its
/// mode.
pub(super) fn weakens_compliance(lock: &ObjectLock, new: Option<Retention>, now: UnixMillis) -> bool {
    let active = active_retention(lock, now).filter(|active| active.mode == RetentionMode::Compliance);
    active.is_some_and(|active| new.is_none_or(|new| new.mode != active.mode || new.until < active.until))
}

/// Returns the retention if it has not ended.
fn active_retention(lock: &ObjectLock, now: UnixMillis) -> Option<Retention> {
    lock.retention.filter(|retention| retention.until > now)
}
