//! Checks that a version under retention or legal hold survives: every attempt to delete it fails, and every read and
//! listing shows it.

use std::time::Duration;

use crate::workload::versions::{FAMILIES, LockChange, Seen, VersionAct, VersionEntry, VersionName, VersionOutcome};

use super::{may_have_happened, place_of};

/// A version, and an interval during which it is known to have been locked. `family` is an index into `FAMILIES`, the
/// groups of keys that the clients use. `key` is an index into that group.
struct Locked<'a> {
    family: usize,
    key: usize,
    name: &'a VersionName,
    from: Duration,
    until: Duration,
}

/// Checks every operation that ran while a version was known to be locked.
pub(super) fn locked_versions_stay(entries: &[VersionEntry]) -> Result<(), String> {
    for locked in entries.iter().filter_map(|entry| certain_lock(entries, entry)) {
        let during = |entry: &&VersionEntry| {
            entry.family == locked.family && entry.began > locked.from && entry.ended < locked.until
        };
        if let Some(entry) = entries.iter().filter(during).find(|entry| is_gone(entry, &locked)) {
            let key = FAMILIES[locked.family].keys[locked.key];
            return Err(format!("{:?} of {key:?} was locked at {:?}, but: {:?}", locked.name, locked.from, entry.act));
        }
    }
    Ok(())
}

/// If `entry` is an acknowledged lock operation, returns the interval during which the lock must have been in force. A
/// retention lasts for the rest of the simulation. A legal hold is certain only until the start of the first request
/// that might have released it.
fn certain_lock<'a>(entries: &[VersionEntry], entry: &'a VersionEntry) -> Option<Locked<'a>> {
    let VersionAct::Lock(name, change) = &entry.act else { return None };
    let release = VersionAct::Lock(name.clone(), LockChange::Release);
    let may_release = |other: &&VersionEntry| {
        (other.family, other.key) == (entry.family, entry.key)
            && other.act == release
            && may_have_happened(other)
            && (other.ended >= entry.began || other.outcome == VersionOutcome::Unknown)
    };
    let until = match change {
        _ if entry.outcome != VersionOutcome::Done => return None,
        LockChange::Release => return None,
        LockChange::Retain => Duration::MAX,
        LockChange::Hold => entries.iter().filter(may_release).map(|other| other.began).min().unwrap_or(Duration::MAX),
    };
    Some(Locked { family: entry.family, key: entry.key, name, from: entry.ended, until })
}

/// Returns whether the operation `entry` deleted the locked version, or found it missing.
fn is_gone(entry: &VersionEntry, locked: &Locked<'_>) -> bool {
    let is_of_key = entry.key == locked.key;
    match &entry.act {
        VersionAct::DeleteVersion { name, .. } => {
            is_of_key && name == locked.name && entry.outcome == VersionOutcome::Done
        }
        VersionAct::ReadVersion(name, seen) => is_of_key && name == locked.name && *seen == Seen::Nothing,
        VersionAct::List(lists) => place_of(&lists[locked.key], locked.name).is_none(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{VERSIONED, delete_version, list, lock, object};
    use super::*;

    #[test]
    fn the_loss_of_a_locked_version_is_detected() {
        for change in [LockChange::Hold, LockChange::Retain] {
            let locked = lock("1", change, 1);
            let then = |entry| locked_versions_stay(&[locked.clone(), entry]);
            assert!(then(delete_version(VERSIONED, "1", VersionOutcome::Locked, 2)).is_ok());
            assert!(then(delete_version(VERSIONED, "1", VersionOutcome::Done, 2)).is_err());
            assert!(then(list(VERSIONED, vec![vec![object("one", "1")], Vec::new()], 2)).is_ok());
            assert!(then(list(VERSIONED, vec![Vec::new(), Vec::new()], 2)).is_err());
        }
    }

    #[test]
    fn a_release_lifts_a_legal_hold_but_not_a_retention() {
        let released = lock("1", LockChange::Release, 2);
        let deleted = delete_version(VERSIONED, "1", VersionOutcome::Done, 3);
        let with = |change| locked_versions_stay(&[lock("1", change, 1), released.clone(), deleted.clone()]);
        assert!(with(LockChange::Hold).is_ok());
        assert!(with(LockChange::Retain).is_err());
    }
}
