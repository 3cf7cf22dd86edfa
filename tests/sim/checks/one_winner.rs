//! Checks invariant C4: when clients race to create a key, at most one client is told that it won. The key must then
//! have the winner's body.

use crate::workload::{Act, ETag, Entry, Outcome};

/// Checks the keys that clients create but never overwrite or delete. `end` holds the final ETag of each key.
pub(crate) fn creates_have_one_winner(entries: &[Entry], end: &[(&str, Option<ETag>)]) -> Result<(), String> {
    for (key, found) in end {
        let creates = || entries.iter().filter(|entry| entry.key == *key && matches!(entry.act, Act::Create(_)));
        let creates_with = |outcome| creates().filter(move |entry| entry.outcome == outcome).map(|entry| &entry.act);
        let winners: Vec<&Act> = creates_with(Outcome::Done).collect();
        match (winners.as_slice(), found) {
            ([], None) if creates_with(Outcome::Refused).next().is_none() => {}
            ([], None) => return Err(format!("{key:?} does not exist, but a create was refused")),
            ([], Some(found)) if creates_with(Outcome::Unknown).any(|act| *act == Act::Create(found.clone())) => {}
            ([], Some(found)) => return Err(format!("{key:?} has {found}, whose client was told that it lost")),
            ([winner], Some(found)) if **winner == Act::Create(found.clone()) => {}
            ([winner], found) => return Err(format!("{winner:?} won {key:?}, which has {found:?}")),
            (winners, _) => return Err(format!("{} clients won {key:?}: {winners:?}", winners.len())),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::linearizable::tests::entry;
    use super::*;

    #[test]
    fn two_winners_or_a_refused_create_that_took_effect_fail_the_check() {
        let create = |etag: &str, outcome| entry("k", Act::Create(etag.into()), outcome, 1, 2);
        let one = [("k", Some("one".to_owned()))];
        let check = |entries: &[Entry]| creates_have_one_winner(entries, &one);
        assert!(check(&[create("one", Outcome::Done), create("two", Outcome::Refused)]).is_ok());
        assert!(check(&[create("one", Outcome::Unknown), create("two", Outcome::Refused)]).is_ok());
        assert!(check(&[create("one", Outcome::Refused), create("two", Outcome::Done)]).is_err());
        assert!(check(&[create("one", Outcome::Done), create("two", Outcome::Done)]).is_err());
        assert!(check(&[create("one", Outcome::Refused)]).is_err());
    }
}
