//! The entries of a shard's log. When the log grows long, old commands are dropped from memory. If that is not enough,
//! the oldest entries are *folded* into [`Stretches`]. Both are read from disk again if a member needs them.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, Range, RangeBounds};

use bytes::Bytes;
use cairn_journal::RecordPlace;
use openraft::EntryPayload;

use super::stretches::{Stretch, Stretches};
use crate::limits::APPEND_BYTES_MAX;
use crate::raft::{Entry, LogId, Membership, Proposal};

/// Memory overhead that is counted for each entry, in addition to the size of its command. The overhead still counts
/// after the command is dropped from memory, until the entry is folded.
pub(super) const ENTRY_BYTES: u64 = 192;

/// Consecutive entries.
#[derive(Default)]
pub(super) struct Entries {
    /// The entries before `list`.
    folded: Stretches,
    list: VecDeque<Entry>,
    /// The location of each durable entry of `list` in the journal, by log index.
    places: BTreeMap<u64, RecordPlace>,
    /// Index of the first entry whose command is in memory. Earlier entries are still in `list`, but their commands are
    /// empty.
    in_memory_from: u64,
    /// Memory that `list` and `places` take.
    bytes: u64,
}

/// The result of looking up an entry: the entry itself, or its location on disk.
pub(crate) enum Found {
    InMemory(Entry),
    /// The entry must be read from the journal.
    OnDisk(RecordPlace),
    /// Several entries must be read from the journal.
    Folded(Stretch),
}

impl Entries {
    pub(super) fn push(&mut self, entry: Entry) {
        self.bytes += bytes_of(&entry);
        self.list.push_back(entry);
    }

    /// Notes where an entry is stored. Changes nothing if the entry was removed or replaced while it was being written.
    /// A folded entry keeps its first location.
    pub(super) fn stored(&mut self, id: LogId, place: RecordPlace) {
        if self.listed(id.index()).is_some_and(|entry| entry.log_id == id) {
            self.places.insert(id.index(), place);
        }
    }

    /// Removes the entries from `index` on.
    pub(super) fn cut_from(&mut self, index: u64) {
        while let Some(entry) = self.list.pop_back_if(|entry| entry.log_id.index() >= index) {
            self.bytes -= bytes_of(&entry);
        }
        self.places.split_off(&index);
        self.folded.cut_from(index);
        self.in_memory_from = self.in_memory_from.min(index);
    }

    /// Removes the entries up to `index`.
    pub(super) fn purge(&mut self, index: u64) {
        while let Some(entry) = self.list.pop_front_if(|entry| entry.log_id.index() <= index) {
            self.bytes -= bytes_of(&entry);
        }
        self.places = self.places.split_off(&(index + 1));
        self.folded.purge(index);
    }

    /// Drops the oldest durable commands from memory, until the entries take at most `bytes_max`.
    pub(super) fn shrink(&mut self, bytes_max: u64) {
        let first = self.list.front().map_or(0, |entry| entry.log_id.index());
        let dropped = self.in_memory_from.saturating_sub(first) as usize;
        for entry in self.list.iter_mut().skip(dropped) {
            if self.bytes <= bytes_max || !self.places.contains_key(&entry.log_id.index()) {
                return;
            }
            if let EntryPayload::Normal(command) = &mut entry.payload {
                self.bytes -= command.0.len() as u64;
                *command = Proposal(Bytes::new());
            }
            self.in_memory_from = entry.log_id.index() + 1;
        }
    }

    /// Folds the oldest durable entries, until the other entries take at most `bytes_max`.
    pub(super) fn fold(&mut self, bytes_max: u64) {
        while self.bytes > bytes_max
            && let Some(place) = self.list.front().and_then(|entry| self.places.remove(&entry.log_id.index()))
            && let Some(entry) = self.list.pop_front()
        {
            self.bytes -= bytes_of(&entry);
            self.folded.push(entry, place);
        }
    }

    /// Returns the entries in `range` that the log contains.
    pub(super) fn find(&self, range: impl RangeBounds<u64>) -> Vec<Found> {
        let range = indexes(range);
        let folded = self.folded.find(range.clone()).map(Found::Folded);
        folded.chain(self.range(range).map(|entry| self.found(entry))).collect()
    }

    /// Returns the first entries in `start..end`: at most as many as fit into one AppendEntries call, but at least one.
    pub(super) fn limited(&self, start: u64, end: u64) -> Vec<Found> {
        if let Some(stretch) = self.folded.find(start..end).next() {
            return vec![Found::Folded(stretch)];
        }
        let mut bytes = 0;
        let fits = |entry: &&Entry| {
            let is_first = bytes == 0;
            bytes += bytes_of(entry) + self.place_if_dropped(entry).map_or(0, |place| u64::from(place.payload_len));
            is_first || bytes <= APPEND_BYTES_MAX as u64
        };
        self.range(start..end).take_while(fits).map(|entry| self.found(entry)).collect()
    }

    fn found(&self, entry: &Entry) -> Found {
        self.place_if_dropped(entry).map_or_else(|| Found::InMemory(entry.clone()), Found::OnDisk)
    }

    /// Returns the location of an entry whose command was dropped from memory.
    fn place_if_dropped(&self, entry: &Entry) -> Option<RecordPlace> {
        let index = entry.log_id.index();
        let is_dropped = index < self.in_memory_from && matches!(entry.payload, EntryPayload::Normal(_));
        self.places.get(&index).filter(|_| is_dropped).copied()
    }

    /// Returns the entries in `range` that are not folded. A command that was dropped from memory is empty.
    fn range(&self, range: Range<u64>) -> impl Iterator<Item = &Entry> {
        let first = self.list.front().map_or(0, |entry| entry.log_id.index());
        let place = |index: u64| (index.saturating_sub(first)).min(self.list.len() as u64) as usize;
        let (start, end) = (place(range.start), place(range.end));
        self.list.range(start..end.max(start))
    }

    /// Returns the entry at `index`, unless it is folded.
    fn listed(&self, index: u64) -> Option<&Entry> {
        self.range(index..index + 1).next()
    }

    pub(super) fn id_at(&self, index: u64) -> Option<LogId> {
        self.listed(index).map(|entry| entry.log_id).or_else(|| self.folded.id_at(index))
    }

    pub(super) fn first_index(&self) -> Option<u64> {
        self.folded.first_index().or_else(|| self.list.front().map(|entry| entry.log_id.index()))
    }

    pub(super) fn last(&self) -> Option<LogId> {
        self.list.back().map(|entry| entry.log_id).or_else(|| self.folded.last())
    }

    /// Returns the newest membership among the entries.
    pub(super) fn last_membership(&self) -> Option<&Membership> {
        let listed = self.list.iter().rev().find_map(|entry| match &entry.payload {
            EntryPayload::Membership(membership) => Some(membership),
            EntryPayload::Blank | EntryPayload::Normal(_) => None,
        });
        listed.or_else(|| self.folded.last_membership())
    }

    /// Returns the bytes that the entries take in memory.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes + self.folded.bytes()
    }

    /// Returns the bytes that the folded entries after `index` take in memory.
    pub(super) fn folded_bytes_after(&self, index: u64) -> u64 {
        self.folded.bytes_after(index)
    }
}

fn indexes(range: impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

fn bytes_of(entry: &Entry) -> u64 {
    match &entry.payload {
        EntryPayload::Normal(proposal) => ENTRY_BYTES + proposal.0.len() as u64,
        EntryPayload::Blank | EntryPayload::Membership(_) => ENTRY_BYTES,
    }
}
