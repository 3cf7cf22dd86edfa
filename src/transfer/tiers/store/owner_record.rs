//! The names in a tier's folder `owner/`, and what they say about the owner. The bodies mean nothing.
//!
//! Each value of the record has a name of its own, so no write replaces another. Of two clusters that each write a
//! stamp and then list the folder, at least one sees the other. This needs no conditional write, which many servers lack.

use std::fmt;

use cairn_catalog::rows::OwnerStamp;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Entry {
    Stamp(OwnerStamp),
    /// A cluster in this term has found a stamp that it did not draw.
    Mark(u64),
}

/// Says whose a tier is, by its owner record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ownership {
    /// No other cluster has used the tier. A tier without a record is ours too.
    Ours,
    /// The record has a counter that this cluster did not write.
    UsedByAnother,
    /// A cluster has found a counter that it did not write, and has marked the record.
    Contested,
    /// An operator has given the tier to another cluster.
    ReclaimedByAnother,
}

impl Entry {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let number = |text| u64::from_str_radix(text, 16).ok();
        let entry = match name.split('-').collect::<Vec<_>>()[..] {
            [term, "contested"] => Self::Mark(number(term)?),
            [term, counter, nonce] => {
                Self::Stamp(OwnerStamp { term: number(term)?, counter: number(counter)?, nonce: number(nonce)? })
            }
            _ => return None,
        };
        (entry.to_string() == name).then_some(entry)
    }

    pub(super) fn term(self) -> u64 {
        match self {
            Self::Stamp(stamp) => stamp.term,
            Self::Mark(term) => term,
        }
    }

    /// Returns whether the stamp `own` has replaced this entry. A write that arrives late leaves such an entry.
    ///
    /// A lower stamp of another cluster counts too. That cluster lists the folder after its write, and finds ours.
    pub(super) fn is_replaced_by(self, own: OwnerStamp) -> bool {
        match self {
            Self::Stamp(stamp) => (stamp.term, stamp.counter) < (own.term, own.counter),
            Self::Mark(term) => term < own.term,
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stamp(OwnerStamp { term, counter, nonce }) => write!(f, "{term:016x}-{counter:016x}-{nonce:016x}"),
            Self::Mark(term) => write!(f, "{term:016x}-contested"),
        }
    }
}

impl Ownership {
    /// Judges a listing. `own` is the newest stamp in the metadata, read after the listing.
    pub(super) fn judge(entries: &[Entry], own: Option<OwnerStamp>) -> Self {
        let is_known = |entry: Entry| own.is_some_and(|own| entry == Entry::Stamp(own) || entry.is_replaced_by(own));
        let foreign: Vec<_> = entries.iter().copied().filter(|entry| !is_known(*entry)).collect();
        if foreign.iter().any(|entry| entry.term() > own.unwrap_or_default().term) {
            Self::ReclaimedByAnother
        } else if foreign.iter().any(|entry| matches!(entry, Entry::Mark(_))) {
            Self::Contested
        } else if foreign.is_empty() {
            Self::Ours
        } else {
            Self::UsedByAnother
        }
    }
}

impl fmt::Display for Ownership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ours => "the owner record belongs to this cluster",
            Self::UsedByAnother => "the owner record has a counter that this cluster did not write",
            Self::Contested => "the owner record is marked as contested",
            Self::ReclaimedByAnother => "another cluster has reclaimed the tier",
        })
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::OwnerStamp;

    use super::{Entry, Ownership};

    const OWN: OwnerStamp = OwnerStamp { term: 1, counter: 5, nonce: 77 };

    fn judge(entries: &[Entry]) -> Ownership {
        Ownership::judge(entries, Some(OWN))
    }

    #[test]
    fn a_crash_a_late_write_and_a_missing_record_raise_no_alarm() {
        let earlier = |counter| Entry::Stamp(OwnerStamp { counter, nonce: 3, ..OWN });
        assert_eq!(judge(&[earlier(4)]), Ownership::Ours);
        assert_eq!(judge(&[earlier(1), Entry::Stamp(OWN)]), Ownership::Ours);
        assert_eq!(judge(&[]), Ownership::Ours);
        assert_eq!(Ownership::judge(&[], None), Ownership::Ours);
    }

    #[test]
    fn a_higher_counter_and_the_same_counter_of_a_copy_are_foreign() {
        for stamp in [OwnerStamp { counter: 6, ..OWN }, OwnerStamp { nonce: 78, ..OWN }] {
            assert_eq!(judge(&[Entry::Stamp(OWN), Entry::Stamp(stamp)]), Ownership::UsedByAnother);
        }
        assert_eq!(Ownership::judge(&[Entry::Stamp(OwnerStamp { term: 0, ..OWN })], None), Ownership::UsedByAnother);
        assert_eq!(judge(&[Entry::Stamp(OWN), Entry::Mark(1)]), Ownership::Contested);
    }

    #[test]
    fn a_reclaim_outranks_all_entries_of_earlier_terms() {
        let earlier = Entry::Stamp(OwnerStamp { term: 0, counter: 900, nonce: 1 });
        assert_eq!(judge(&[earlier, Entry::Mark(0)]), Ownership::Ours);
        assert_eq!(judge(&[Entry::Stamp(OwnerStamp { term: 2, counter: 1, nonce: 1 })]), Ownership::ReclaimedByAnother);
    }

    #[test]
    fn names_keep_their_layout() {
        let stamp = "0000000000000001-0000000000000005-000000000000004d";
        for (name, entry) in [(stamp, Entry::Stamp(OWN)), ("0000000000000002-contested", Entry::Mark(2))] {
            assert_eq!((entry.to_string().as_str(), Entry::parse(name)), (name, Some(entry)));
        }
        assert_eq!([Entry::parse(""), Entry::parse("1-5-4d"), Entry::parse("notes.txt")], [None; 3]);
    }
}
