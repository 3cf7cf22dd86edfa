//! Decides from an owner record whether another cluster with this id has used a place
//! (`docs/internals/formats/backup.md`).
//!
//! A copy of a cluster inherits its list, but draws other random numbers. So a record with a mark that the list lacks
//! comes from another cluster, unless its counter is outdated: backup drives may take turns at one path. If an older
//! cluster wrote such a record, that cluster finds the next mark, and contests the place.

use cairn_types::NodeId;
use cairn_types::record::record;
use serde::{Deserialize, Serialize};

use super::limits::{CLAIMS_MAX, MARKS_MAX};
use super::list::BackupList;

record! {
    /// One value of an owner record.
    #[derive(Copy, Eq)]
    pub struct Mark without unknown {
        1 => pub counter: u64,
        2 => pub random: u64,
    }
}

record! {
    /// The last marks of one gateway in one place. Gateways may have a folder each under one path.
    pub struct Claim {
        1 => pub place: String,
        2 => pub node: NodeId,
        3 => pub marks: Vec<Mark>,
        /// The mark that an operator has taken the place over from.
        4 => pub overruled: Option<Mark>,
    }
}

/// The content of the file that [`cairn_directories::backups::owner_name`] names.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct OwnerRecord {
    pub(super) counter: u64,
    random: u64,
    /// The counter of the last takeover.
    taken_over_at: u64,
    /// Whether a cluster has found a mark that it did not write.
    pub(super) contested: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Standing {
    Own,
    /// Another cluster wrote the record, and does not know of this one yet.
    Foreign,
    /// The record says that two clusters use the place.
    Contested,
    /// An operator has given the place to another cluster, which must not be stopped again.
    TakenOver,
}

impl OwnerRecord {
    /// A damaged record counts as contested, so that an operator looks at the place.
    pub(super) fn parse(bytes: &[u8]) -> Self {
        serde_json::from_slice(bytes).unwrap_or_else(|_| Self { contested: true, ..Self::default() })
    }

    pub(super) fn to_bytes(self) -> Vec<u8> {
        serde_json::to_vec(&self).expect("numbers can be written as JSON")
    }

    pub(super) fn into_contested(self) -> Self {
        Self { contested: true, ..self }
    }

    fn mark(self) -> Mark {
        Mark { counter: self.counter, random: self.random }
    }
}

impl BackupList {
    pub(super) fn standing(&self, place: &str, found: Option<OwnerRecord>) -> Standing {
        let Some(found) = found.filter(|found| !self.has_overruled(*found)) else { return Standing::Own };
        let highest = self.highest_counter(place);
        if found.contested {
            Standing::Contested
        } else if found.counter < highest || self.claims.iter().any(|claim| claim.marks.contains(&found.mark())) {
            Standing::Own
        } else if found.taken_over_at > highest {
            Standing::TakenOver
        } else {
            Standing::Foreign
        }
    }

    /// Notes the record that is to follow `found`, and returns it. Store the list before you write the record: after a
    /// crash in between, both records are then known.
    pub(super) fn raise(&mut self, place: &str, node: NodeId, found: Option<OwnerRecord>, random: u64) -> OwnerRecord {
        let takes_over = found.is_some_and(|found| self.has_overruled(found));
        let last = found.unwrap_or_default();
        // The loser of a takeover may have noted one counter more than it has written.
        let counter = last.counter.max(self.highest_counter(place)).saturating_add(1 + u64::from(takes_over));
        let taken_over_at = if takes_over { counter } else { last.taken_over_at };
        let next = OwnerRecord { counter, random, taken_over_at, contested: false };
        let marks = &mut self.claim(place, node).marks;
        marks.retain(|mark| *mark != last.mark());
        marks.extend(found.into_iter().chain([next]).map(OwnerRecord::mark));
        marks.drain(..marks.len().saturating_sub(MARKS_MAX));
        next
    }

    /// Makes `found` count as this cluster's record, even if it is contested.
    pub(super) fn overrule(&mut self, place: &str, node: NodeId, found: OwnerRecord) {
        self.claim(place, node).overruled = Some(found.mark());
    }

    fn has_overruled(&self, found: OwnerRecord) -> bool {
        self.claims.iter().any(|claim| claim.overruled == Some(found.mark()))
    }

    fn highest_counter(&self, place: &str) -> u64 {
        let marks = self.claims.iter().filter(|claim| claim.place == place).flat_map(|claim| &claim.marks);
        marks.map(|mark| mark.counter).max().unwrap_or(0)
    }

    /// Moves a claim to the end of the list, or adds it there.
    fn claim(&mut self, place: &str, node: NodeId) -> &mut Claim {
        let claim = match self.claims.iter().position(|claim| claim.place == place && claim.node == node) {
            Some(index) => self.claims.remove(index),
            None => Claim { place: place.to_owned(), node, ..Claim::default() },
        };
        self.claims.drain(..self.claims.len().saturating_sub(CLAIMS_MAX - 1));
        self.claims.push(claim);
        self.claims.last_mut().expect("a claim was just added")
    }
}

#[cfg(test)]
mod tests {
    use super::{BackupList, NodeId, OwnerRecord, Standing};

    const PLACE: &str = "/mnt";
    const NODE: NodeId = NodeId(1);

    #[test]
    fn writes_that_fail_again_and_again_raise_no_alarm() {
        let mut list = BackupList::default();
        let written = list.raise(PLACE, NODE, None, 1);
        for random in 2..20 {
            let unwritten = list.raise(PLACE, NODE, Some(written), random);
            assert_eq!([written, unwritten].map(|found| list.standing(PLACE, Some(found))), [Standing::Own; 2]);
        }
    }

    #[test]
    fn gateways_with_a_folder_each_raise_no_alarm() {
        let mut list = BackupList::default();
        let first = list.raise(PLACE, NODE, None, 1);
        (2..20).fold(None, |found, random| Some(list.raise(PLACE, NodeId(2), found, random)));
        assert_eq!(list.standing(PLACE, Some(first)), Standing::Own);
    }

    #[test]
    fn a_drive_that_returns_raises_no_alarm_but_an_older_copy_stops() {
        let mut list = BackupList::default();
        let on_first_drive = list.raise(PLACE, NODE, None, 1);
        let mut copy = list.clone();
        (2..20).fold(None, |found, random| Some(list.raise(PLACE, NODE, found, random)));
        assert_eq!(list.standing(PLACE, Some(on_first_drive)), Standing::Own);

        let of_copy = copy.raise(PLACE, NODE, Some(on_first_drive), 20);
        let next = list.raise(PLACE, NODE, Some(of_copy), 21);
        assert_eq!(copy.standing(PLACE, Some(next)), Standing::Foreign);
    }

    #[test]
    fn a_copy_stops_both_clusters_until_one_takes_over_and_that_one_stays_undisturbed() {
        let mut original = BackupList::default();
        let shared = original.raise(PLACE, NODE, None, 1);
        let mut copy = original.clone();
        original.raise(PLACE, NODE, Some(shared), 2);
        let of_copy = copy.raise(PLACE, NODE, Some(shared), 3);
        copy.raise(PLACE, NODE, Some(of_copy), 4);
        assert_eq!(original.standing(PLACE, Some(of_copy)), Standing::Foreign, "the counters are equal");
        let contested = of_copy.into_contested();
        assert_eq!(copy.standing(PLACE, Some(contested)), Standing::Contested);

        original.overrule(PLACE, NODE, contested);
        assert_eq!(original.standing(PLACE, Some(contested)), Standing::Own);
        let taken = original.raise(PLACE, NODE, Some(contested), 5);
        let later = original.raise(PLACE, NODE, Some(taken), 6);
        assert_eq!([taken, later].map(|found| copy.standing(PLACE, Some(found))), [Standing::TakenOver; 2]);
        assert_eq!(original.standing(PLACE, Some(later.into_contested())), Standing::Contested);
    }

    #[test]
    fn the_record_never_changes_its_bytes_and_a_damaged_one_is_contested() {
        let record = OwnerRecord { counter: 3, random: 7, taken_over_at: 2, contested: false };
        assert_eq!(record.to_bytes(), br#"{"counter":3,"random":7,"taken_over_at":2,"contested":false}"#);
        assert_eq!(OwnerRecord::parse(&record.to_bytes()), record);
        assert!(OwnerRecord::parse(b"{").contested);
    }
}
