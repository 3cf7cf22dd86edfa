//! Checks invariant C3: an acknowledged delete marker is in every later listing, until a client deletes it by its id.
//!
//! This check skips markers with the version id `null`, because a later null version replaces such a marker. The
//! linearizability check covers these markers.

use crate::workload::versions::{FAMILIES, VersionAct, VersionEntry, VersionName};

use super::{created_version, listings, may_have_happened, place_of};

/// Checks every delete marker whose id was returned to a client.
pub(super) fn markers_are_not_lost(entries: &[VersionEntry]) -> Result<(), String> {
    for marked in entries.iter().filter(|entry| matches!(entry.act, VersionAct::Delete { .. })) {
        let Some((key, name)) = created_version(marked).filter(|(_, name)| **name != VersionName::Null) else {
            continue;
        };
        for (listing, shown) in listings(entries, marked.family).filter(|(listing, _)| listing.began > marked.ended) {
            let may_delete = |entry: &&VersionEntry| {
                (entry.family, entry.key) == (marked.family, key)
                    && matches!(&entry.act, VersionAct::DeleteVersion { name: deleted, .. } if deleted == name)
                    && may_have_happened(entry)
                    && entry.began <= listing.ended
            };
            if place_of(&shown[key], name).is_none() && !entries.iter().any(|entry| may_delete(&entry)) {
                let key = FAMILIES[marked.family].keys[key];
                return Err(format!("a listing lacks the marker {name:?} of {key:?}, made at {:?}", marked.ended));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{VERSIONED, delete, delete_version, id, list};
    use super::*;
    use crate::workload::versions::{Seen, VersionOutcome};

    #[test]
    fn a_lost_delete_marker_is_detected() {
        let marked = delete(VERSIONED, "m", 1);
        let listed = |versions| list(VERSIONED, vec![versions, Vec::new()], 5);
        assert!(markers_are_not_lost(&[marked.clone(), listed(vec![Seen::Marker(id("m"))])]).is_ok());
        assert!(markers_are_not_lost(&[marked.clone(), listed(Vec::new())]).is_err());
        let deleted = delete_version(VERSIONED, "m", VersionOutcome::Unknown, 3);
        assert!(markers_are_not_lost(&[marked, deleted, listed(Vec::new())]).is_ok());
    }
}
