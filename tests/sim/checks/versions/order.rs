//! Checks invariant C3: listings show the versions of a key in the order of their writes, newest first, even when
//! clocks differ. If write A was acknowledged before write B began, B's version must be listed above A's.

use crate::workload::versions::{FAMILIES, Seen, VersionAct, VersionEntry, VersionName};

use super::{created_version, listings, place_of};

/// Checks the order of versions in every listing.
pub(super) fn listings_show_the_order_of_acknowledgement(entries: &[VersionEntry]) -> Result<(), String> {
    for family in 0..FAMILIES.len() {
        for (_, shown) in listings(entries, family) {
            for (key, list) in shown.iter().enumerate() {
                in_order(entries, (family, key), list)?;
            }
        }
    }
    Ok(())
}

fn in_order(entries: &[VersionEntry], (family, key): (usize, usize), list: &[Seen]) -> Result<(), String> {
    // A rename could take a body away, and bring it back as a newer version.
    let has_renames = FAMILIES[family].renames();
    let made_here = entries.iter().filter(|entry| entry.family == family).filter_map(|entry| {
        let (_, name) = created_version(entry).filter(|(at, _)| *at == key)?;
        let place = place_of(list, name)?;
        // Null versions share their name, so only the body tells which write has made the listed one.
        let has_body = match (&entry.act, &list[place]) {
            (VersionAct::Write { body, .. }, Seen::Object(listed, _)) => body == listed,
            _ => false,
        };
        (*name != VersionName::Null || (has_body && !has_renames)).then_some((entry, name, place))
    });
    let made_here: Vec<_> = made_here.collect();
    for (older, older_name, below) in &made_here {
        for (newer, newer_name, above) in &made_here {
            if older.ended < newer.began && below < above {
                return Err(format!("{older_name:?} is listed above {newer_name:?}, which was written later"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{SWITCHED, VERSIONED, list, object, write};
    use super::*;

    #[test]
    fn a_null_version_is_ordered_by_the_write_of_its_body() {
        let listed_above = |body| {
            listings_show_the_order_of_acknowledgement(&[
                write(SWITCHED, ("early", "null"), 1),
                write(SWITCHED, ("named", "2"), 2),
                write(SWITCHED, ("late", "null"), 3),
                list(SWITCHED, vec![vec![object(body, "null"), object("named", "2")]], 4),
            ])
        };
        assert!(listed_above("late").is_ok());
        assert!(listed_above("early").is_err());
    }

    #[test]
    fn listing_an_older_version_first_fails_the_check() {
        let (one, two) = (|| object("one", "1"), || object("two", "2"));
        let listed = |versions| {
            let history = [
                write(VERSIONED, ("one", "1"), 1),
                write(VERSIONED, ("two", "2"), 2),
                list(VERSIONED, vec![versions], 3),
            ];
            listings_show_the_order_of_acknowledgement(&history)
        };
        assert!(listed(vec![two(), one()]).is_ok());
        assert!(listed(vec![one(), two()]).is_err());
    }
}
