//! Checks invariant C7: after an acknowledged write, the same client reads its write through any gateway. The check
//! skips a read if another operation might have changed the key in between.

use crate::workload::{Act, ETag, Entry, Outcome};

/// Checks each read that follows an acknowledged write or delete of the same key by the same client.
pub(crate) fn clients_read_their_writes(entries: &[Entry]) -> Result<(), String> {
    for (place, read) in entries.iter().enumerate() {
        let Act::Read(found) = &read.act else { continue };
        let own = entries[..place].iter().rev().find(|entry| entry.client == read.client && entry.key == read.key);
        let Some(write) = own.filter(|own| own.outcome == Outcome::Done) else { continue };
        let Some(expected) = state_after(&write.act) else { continue };
        let by_others = |entry: &&Entry| {
            entry.key == read.key
                && !std::ptr::eq(*entry, write)
                && entry.outcome != Outcome::Refused
                && !matches!(entry.act, Act::Read(_))
                && entry.began <= read.ended
                && (entry.ended >= write.began || entry.outcome == Outcome::Unknown)
        };
        if entries.iter().any(|entry| by_others(&entry)) {
            continue;
        }
        if found.as_ref() != expected {
            return Err(format!("client {} did {:?} on {:?} and read {found:?}", read.client, write.act, read.key));
        }
    }
    Ok(())
}

/// Returns the expected state of a key: `Some(Some(etag))` after a write, and `Some(None)` after a delete. Returns
/// `None` for a read.
#[allow(clippy::option_option, reason = "a key without a body differs from an unknown state")]
fn state_after(act: &Act) -> Option<Option<&ETag>> {
    match act {
        Act::Write(etag) | Act::Create(etag) | Act::Replace(_, etag) => Some(Some(etag)),
        Act::Delete => Some(None),
        Act::Read(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::linearizable::tests::entry;
    use super::*;

    #[test]
    fn a_client_that_does_not_see_its_own_write_fails_the_check() {
        let put = entry("k", Act::Write("one".into()), Outcome::Done, 1, 2);
        let sees = |found: Option<&str>| entry("k", Act::Read(found.map(str::to_owned)), Outcome::Done, 3, 4);
        assert!(clients_read_their_writes(&[put.clone(), sees(Some("one"))]).is_ok());
        assert!(clients_read_their_writes(&[put.clone(), sees(None)]).is_err());
        let mut other = entry("k", Act::Write("two".into()), Outcome::Done, 2, 3);
        other.client = 1;
        assert!(clients_read_their_writes(&[put, other, sees(Some("two"))]).is_ok());
    }
}
