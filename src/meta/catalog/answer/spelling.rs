//! Finds the name of a user or identity document whatever its case.
//!
//! Rows are stored under their names as they were spelled, and users of format 1 have no index in lower case. So the
//! search jumps from one possible spelling to the next. Each jump passes at least one stored name.

use super::entry::trailing_text;
use crate::apply::Halt;
use crate::keys::{identity_document_key, prefix_range, user_key};
use crate::limits::IDENTITIES_COUNTED_MAX;
use crate::query::{FindSpelling, SpellingFound};
use crate::rows::USER_KIND;
use crate::state::{CatalogRead, ReadError};

pub(super) fn find(state: &dyn CatalogRead, query: &FindSpelling) -> Result<SpellingFound, Halt> {
    let prefix = match query.kind.as_str() {
        USER_KIND => user_key(&query.account, ""),
        kind => identity_document_key(&query.account, kind, ""),
    };
    let range = prefix_range(prefix.to_vec());
    let first_from = |name: &[u8]| {
        let row = state.scan(&[&prefix, name].concat()[..]..&range.end[..]).next().transpose()?;
        row.map(|(key, _)| trailing_text(&key, prefix.len())).transpose()
    };
    let counted = (query.count_max as usize).min(IDENTITIES_COUNTED_MAX);
    let mut rows = state.scan(&range.start[..]..&range.end[..]).take(counted);
    let count = rows.try_fold(0, |count, row| row.map(|_| count + 1))?;
    Ok(SpellingFound { name: search(&query.name, first_from)?, count, ..SpellingFound::default() })
}

/// Returns the stored spelling of `name`. `first_from` returns the first stored name that is not less than its
/// argument.
fn search(
    name: &str,
    first_from: impl Fn(&[u8]) -> Result<Option<String>, ReadError>,
) -> Result<Option<String>, ReadError> {
    if let Some(exact) = first_from(name.as_bytes())?.filter(|stored| stored == name) {
        return Ok(Some(exact));
    }
    let mut next = Some(name.as_bytes().to_ascii_uppercase());
    while let Some(stored) = next.map(|spelling| first_from(&spelling)).transpose()?.flatten() {
        if stored.eq_ignore_ascii_case(name) {
            return Ok(Some(stored));
        }
        next = next_spelling(name, stored.as_bytes());
    }
    Ok(None)
}

/// Returns the least spelling of `name` that is greater than `passed`.
fn next_spelling(name: &str, passed: &[u8]) -> Option<Vec<u8>> {
    let least = name.as_bytes().to_ascii_uppercase();
    let common = least.iter().zip(passed).take_while(|(own, other)| own.eq_ignore_ascii_case(other)).count();
    (0..least.len().min(common + 1)).rev().find_map(|at| {
        let letter = [least[at], least[at].to_ascii_lowercase()].into_iter().find(|own| Some(own) > passed.get(at))?;
        Some([&passed[..at], &[letter], &least[at + 1..]].concat())
    })
}

#[cfg(test)]
mod tests {
    use proptest::collection::btree_set;
    use proptest::proptest;

    proptest! {
        #[test]
        fn the_search_agrees_with_reading_every_name(names in btree_set("[aAbB_1]{1,3}", 0..60), name in "[aAbB_1]{1,3}") {
            let found = super::search(&name, |from| Ok(names.iter().find(|name| name.as_bytes() >= from).cloned()));
            let expected = names.get(&name).or_else(|| names.iter().find(|other| other.eq_ignore_ascii_case(&name)));
            assert_eq!(found.unwrap().as_ref(), expected);
        }
    }
}
