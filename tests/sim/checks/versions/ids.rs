//! Checks invariant C3: no two versions of a key get the same id, and an id always shows the same body.

use std::collections::BTreeMap;

use crate::workload::ETag;
use crate::workload::versions::{Seen, VersionAct, VersionEntry, VersionName};

use super::created_version;

/// Identifies a version: (index of the key family, index of the key in that family, version id). A family is a group of
/// keys that one operation, such as a rename, can change together.
type Id<'a> = (usize, usize, &'a VersionName);

/// Checks the ids of all versions that clients made or saw.
pub(super) fn ids_are_unique(entries: &[VersionEntry]) -> Result<(), String> {
    let mut given: BTreeMap<Id<'_>, &VersionEntry> = BTreeMap::new();
    let mut bodies: BTreeMap<Id<'_>, Option<&ETag>> = BTreeMap::new();
    for entry in entries {
        if let Some((key, name)) = created_version(entry).filter(|(_, name)| **name != VersionName::Null)
            && let Some(before) = given.insert((entry.family, key, name), entry)
        {
            return Err(format!("{name:?} was given to {:?} and to {:?}", before.act, entry.act));
        }
        for (key, seen) in shown(entry) {
            let Some(name) = seen.name().filter(|name| **name != VersionName::Null) else { continue };
            let before = bodies.insert((entry.family, key, name), seen.body());
            if before.is_some_and(|before| before != seen.body()) {
                return Err(format!("{name:?} names {:?} and {before:?}", seen.body()));
            }
        }
    }
    Ok(())
}

/// Returns every version that an operation showed, with the index of its key.
fn shown<'a>(entry: &'a VersionEntry) -> Vec<(usize, &'a Seen)> {
    match &entry.act {
        VersionAct::ReadLatest(seen) | VersionAct::ReadVersion(_, seen) => vec![(entry.key, seen)],
        VersionAct::List(lists) => {
            let of = |(key, list): (usize, &'a Vec<Seen>)| list.iter().map(move |seen| (key, seen));
            lists.iter().enumerate().flat_map(of).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{VERSIONED, latest, object, write};
    use super::*;

    #[test]
    fn a_reused_id_or_an_id_with_two_bodies_fails_the_check() {
        let one = write(VERSIONED, ("one", "1"), 1);
        assert!(ids_are_unique(&[one.clone(), write(VERSIONED, ("two", "2"), 2)]).is_ok());
        assert!(ids_are_unique(&[one, write(VERSIONED, ("two", "1"), 2)]).is_err());
        let reads = [latest(VERSIONED, object("one", "1"), 3), latest(VERSIONED, object("two", "1"), 4)];
        assert!(ids_are_unique(&reads).is_err());
    }
}
