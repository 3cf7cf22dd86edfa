//! Checks invariant C1 for versioned buckets: the operations on each key family are linearizable. A family is a group
//! of keys that one operation, such as a rename, can change together. Some sequential order of the operations must
//! agree with real time and explain every answer.
//!
//! Linearizability implies several rules. A version stays the latest until a client changes the key. Conditions are
//! evaluated against the current state. A delete marker stays until it is deleted. A renamed object exists under either
//! the old key or the new key, never both. Listings show versions in the order in which they were made.

use crate::workload::versions::{FAMILIES, VersionAct, VersionEntry, VersionOutcome};

use super::super::search::Search;
use super::model::Versions;

/// Checks every family on its own.
pub(super) fn families_are_linearizable(entries: &[VersionEntry]) -> Result<(), String> {
    for (place, family) in FAMILIES.iter().enumerate() {
        let of_family = entries.iter().filter(|entry| entry.family == place && is_relevant(entry));
        let mut acts: Vec<VersionEntry> = of_family.cloned().collect();
        acts.sort_by_key(|act| (act.began, act.ended));
        if !Search::new(&acts).succeeds(Versions::none(place))? {
            let acts: Vec<String> = acts.iter().map(show).collect();
            return Err(format!("the operations on {family:?} are not linearizable:\n{}", acts.join("\n")));
        }
    }
    Ok(())
}

/// Returns whether the check needs an operation. Unanswered reads are irrelevant: they have no effect and reveal
/// nothing.
fn is_relevant(entry: &VersionEntry) -> bool {
    let reads = matches!(entry.act, VersionAct::ReadLatest(_) | VersionAct::ReadVersion(..) | VersionAct::List(_));
    entry.outcome != VersionOutcome::Unknown || !reads
}

fn show(entry: &VersionEntry) -> String {
    let VersionEntry { client, key, act, outcome, began, ended, .. } = entry;
    let (began, ended) = (began.as_secs_f64(), ended.as_secs_f64());
    format!("{began:>10.4} – {ended:>10.4} client {client} key {key}: {act:?} {outcome:?}")
}

#[cfg(test)]
mod tests {
    use super::super::tests::{
        SWITCHED, UNVERSIONED, VERSIONED, act, delete, delete_version, id, latest, list, lock, object, write,
    };
    use super::*;
    use crate::workload::versions::{Condition, LockChange, Seen};

    fn fits(entries: &[VersionEntry]) -> bool {
        families_are_linearizable(entries).is_ok()
    }

    fn rename(family: usize, name: &str, second: u64) -> VersionEntry {
        act(family, VersionAct::Rename { to: 1, name: Some(id(name)) }, VersionOutcome::Done, second)
    }

    #[test]
    fn versions_are_listed_newest_first_and_the_latest_is_read() {
        let wrote = [write(VERSIONED, ("one", "1"), 1), write(VERSIONED, ("two", "2"), 2)];
        let then = |entry| fits(&[wrote.as_slice(), &[entry]].concat());
        let (one, two) = (|| object("one", "1"), || object("two", "2"));
        assert!(then(latest(VERSIONED, two(), 3)) && !then(latest(VERSIONED, one(), 3)));
        assert!(then(list(VERSIONED, vec![vec![two(), one()], Vec::new()], 3)));
        assert!(!then(list(VERSIONED, vec![vec![one(), two()], Vec::new()], 3)));
        assert!(!then(list(VERSIONED, vec![vec![two()], Vec::new()], 3)));
    }

    #[test]
    fn with_versioning_suspended_a_write_replaces_only_the_null_version() {
        let wrote = [write(SWITCHED, ("one", "1"), 1), write(SWITCHED, ("two", "null"), 2)];
        let again = [wrote.as_slice(), &[write(SWITCHED, ("three", "null"), 3)]].concat();
        let listed = |versions: Vec<Seen>| fits(&[again.as_slice(), &[list(SWITCHED, vec![versions], 4)]].concat());
        assert!(listed(vec![object("three", "null"), object("one", "1")]));
        assert!(!listed(vec![object("three", "null"), object("two", "null"), object("one", "1")]));
    }

    #[test]
    fn the_marker_of_a_conditional_delete_is_the_latest_version() {
        let condition = Condition::Matches("one".to_owned());
        let marked = VersionAct::Delete { condition, marker: Some(id("m")) };
        let history = [write(VERSIONED, ("one", "1"), 1), act(VERSIONED, marked, VersionOutcome::Done, 2)];
        let then = |seen| fits(&[history.as_slice(), &[latest(VERSIONED, seen, 3)]].concat());
        assert!(then(Seen::Marker(id("m"))) && !then(object("one", "1")));
    }

    #[test]
    fn a_delete_may_be_refused_only_if_its_condition_is_false() {
        let condition = Condition::Matches("one".to_owned());
        let refused = |body: &str| {
            let act_of = VersionAct::Delete { condition: condition.clone(), marker: None };
            fits(&[write(VERSIONED, (body, "1"), 1), act(VERSIONED, act_of, VersionOutcome::Refused, 2)])
        };
        assert!(refused("another") && !refused("one"));
    }

    #[test]
    fn an_unanswered_delete_adds_at_most_one_marker() {
        let unknown = VersionAct::Delete { condition: Condition::Unconditional, marker: None };
        let history = [write(VERSIONED, ("one", "1"), 1), act(VERSIONED, unknown, VersionOutcome::Unknown, 2)];
        let then = |entries: &[VersionEntry]| fits(&[history.as_slice(), entries].concat());
        assert!(then(&[latest(VERSIONED, object("one", "1"), 3), latest(VERSIONED, Seen::Marker(id("m")), 4)]));
        assert!(!then(&[latest(VERSIONED, Seen::Marker(id("m")), 3), latest(VERSIONED, Seen::Marker(id("n")), 4)]));
    }

    #[test]
    fn only_unlocked_versions_can_be_deleted() {
        let kept = [write(VERSIONED, ("one", "1"), 1), lock("1", LockChange::Hold, 2)];
        let deleted = |outcome| fits(&[kept.as_slice(), &[delete_version(VERSIONED, "1", outcome, 3)]].concat());
        assert!(deleted(VersionOutcome::Locked) && !deleted(VersionOutcome::Done));
        let released = [kept.as_slice(), &[lock("1", LockChange::Release, 3)]].concat();
        let deleted = |outcome| fits(&[released.as_slice(), &[delete_version(VERSIONED, "1", outcome, 4)]].concat());
        assert!(!deleted(VersionOutcome::Locked) && deleted(VersionOutcome::Done));
    }

    #[test]
    fn a_renamed_object_exists_under_exactly_one_key() {
        let renamed = [write(UNVERSIONED, ("one", "null"), 1), rename(UNVERSIONED, "null", 2)];
        let listed = |lists| fits(&[renamed.as_slice(), &[list(UNVERSIONED, lists, 3)]].concat());
        let one = || object("one", "null");
        assert!(listed(vec![Vec::new(), vec![one()]]));
        assert!(!listed(vec![vec![one()], vec![one()]]) && !listed(vec![Vec::new(), Vec::new()]));
    }

    #[test]
    fn a_rename_under_versioning_leaves_a_marker() {
        let renamed = [write(VERSIONED, ("one", "1"), 1), rename(VERSIONED, "2", 2)];
        let listed = |lists| fits(&[renamed.as_slice(), &[list(VERSIONED, lists, 3)]].concat());
        assert!(listed(vec![vec![Seen::Marker(id("m"))], vec![object("one", "2")]]));
        assert!(!listed(vec![vec![Seen::Marker(id("m")), object("one", "1")], vec![object("one", "2")]]));
    }

    #[test]
    fn a_delete_of_the_only_version_leaves_nothing() {
        let deleted = [write(UNVERSIONED, ("one", "null"), 1), delete(UNVERSIONED, "null", 2)];
        let then = |seen| fits(&[deleted.as_slice(), &[latest(UNVERSIONED, seen, 3)]].concat());
        assert!(then(Seen::Nothing) && !then(object("one", "null")));
    }
}
