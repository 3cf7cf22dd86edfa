//! Checks invariant E2 from the clients' point of view: the body of one write belongs to one version. A listing must
//! not show the body twice, for example under both keys after a rename.

use std::collections::BTreeMap;

use crate::workload::versions::{FAMILIES, VersionEntry};

use super::listings;

/// Checks every listing. These simulated clients send random bodies and make no copies, so every ETag is unique.
pub(super) fn bodies_have_one_holder(entries: &[VersionEntry]) -> Result<(), String> {
    for (place, family) in FAMILIES.iter().enumerate() {
        for (_, shown) in listings(entries, place) {
            let mut holders = BTreeMap::new();
            for (key, seen) in shown.iter().enumerate().flat_map(|(key, list)| list.iter().map(move |seen| (key, seen)))
            {
                let Some(body) = seen.body() else { continue };
                let holder = (family.keys[key], seen.name());
                if let Some(other) = holders.insert(body, holder) {
                    return Err(format!("{body} is held by {other:?} and by {holder:?} of {}", family.bucket));
                }
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{UNVERSIONED, list, object};
    use super::*;

    #[test]
    fn a_second_holder_is_found() {
        let one = || object("one", "null");
        assert!(bodies_have_one_holder(&[list(UNVERSIONED, vec![vec![one()], Vec::new()], 1)]).is_ok());
        assert!(bodies_have_one_holder(&[list(UNVERSIONED, vec![vec![one()], vec![one()]], 1)]).is_err());
    }
}
