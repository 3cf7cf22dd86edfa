//! Enforces S3 Object Lock. A *retention* protects a version until a given time, and has the mode *governance* or
//! *compliance*. A *legal hold* protects a version until the hold is lifted.
//!
//! # Invariants
//! No command removes or replaces a version that has active compliance retention or a legal hold. Active compliance
//! retention is never shortened. Under governance retention, only a caller with the bypass permission can remove the
//! version or shorten the retention. Expiry is checked against the time at which the leader proposed the command.

use cairn_types::UnixMillis;
use cairn_types::s3::{Retention, RetentionMode};

use super::halt::{Halt, refuse};
use crate::command::RetentionChange;
use crate::reply::Refusal;
use crate::rows::{ObjectLock, VersionRow};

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
    if lock.legal_hold || active_retention(lock, now).is_some_and(protects) { refuse(Refusal::Locked) } else { Ok(()) }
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
