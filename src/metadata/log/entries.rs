//! The entries of a shard's log. Old commands are dropped from memory when the log grows long; they are read from disk
//! again if a member needs them.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, RangeBounds};

use bytes::Bytes;
use cairn_journal::RecordPlace;
use openraft::EntryPayload;

use crate::raft::{Entry, LogId, Proposal};

/// Memory overhead that is counted for each entry, in addition to the size of its command. The overhead still counts
/// after the command is dropped from memory.
pub(crate) const ENTRY_BYTES: u64 = 192;

/// Consecutive entries.
#[derive(Default)]
pub(super) struct Entries {
    list: VecDeque<Entry>,
    /// The location of each durable entry in the journal, by log index.
    places: BTreeMap<u64, RecordPlace>,
    /// Index of the first entry whose command is in memory. Earlier entries are still in `list`, but their commands are
    /// empty.
    in_memory_from: u64,
    bytes: u64,
}

/// The result of looking up an entry: the entry itself, or its location on disk.
pub(crate) enum Found {
    InMemory(Entry),
    /// The entry must be read from the journal.
    OnDisk(RecordPlace),
}

impl Entries {
    pub(super) fn push(&mut self, entry: Entry) {
        self.bytes += bytes_of(&entry);
        self.list.push_back(entry);
    }

    /// Notes where an entry is stored. Changes nothing if the entry was removed or replaced while it was being written.
    pub(super) fn stored(&mut self, id: LogId, place: RecordPlace) {
        if self.get(id.index()).is_some_and(|entry| entry.log_id == id) {
            self.places.insert(id.index(), place);
        }
    }

    /// Removes the entries from `index` on.
    pub(super) fn cut_from(&mut self, index: u64) {
        while let Some(entry) = self.list.pop_back_if(|entry| entry.log_id.index() >= index) {
            self.bytes -= bytes_of(&entry);
        }
        self.places.split_off(&index);
        self.in_memory_from = self.in_memory_from.min(index);
    }

    /// Removes the entries up to `index`.
    pub(super) fn purge(&mut self, index: u64) {
        while let Some(entry) = self.list.pop_front_if(|entry| entry.log_id.index() <= index) {
            self.bytes -= bytes_of(&entry);
        }
        self.places = self.places.split_off(&(index + 1));
    }

    /// Drops the oldest durable commands from memory, until the entries take at most `bytes_max`.
    pub(super) fn shrink(&mut self, bytes_max: u64) {
        let first = self.first().map_or(0, |entry| entry.log_id.index());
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

    /// Returns the entries in `range` that the log contains.
    pub(super) fn find(&self, range: impl RangeBounds<u64>) -> Vec<Found> {
        self.range(range).map(|entry| self.found(entry)).collect()
    }

    /// Returns the entries in `start..end`: as many as fit into `bytes_max`, but at least one.
    pub(super) fn limited(&self, start: u64, end: u64, bytes_max: usize) -> Vec<Found> {
        let mut bytes = 0;
        let within = |found: &Found| {
            let is_first = bytes == 0;
            bytes += match found {
                Found::InMemory(entry) => bytes_of(entry),
                Found::OnDisk(place) => ENTRY_BYTES + u64::from(place.payload_len),
            };
            is_first || bytes <= bytes_max as u64
        };
        self.range(start..end).map(|entry| self.found(entry)).take_while(within).collect()
    }

    fn found(&self, entry: &Entry) -> Found {
        let index = entry.log_id.index();
        let is_dropped = index < self.in_memory_from && matches!(entry.payload, EntryPayload::Normal(_));
        let place = self.places.get(&index).filter(|_| is_dropped);
        place.map_or_else(|| Found::InMemory(entry.clone()), |place| Found::OnDisk(*place))
    }

    /// Returns the entries in `range`. A command that was dropped from memory is empty.
    fn range(&self, range: impl RangeBounds<u64>) -> impl Iterator<Item = &Entry> {
        let first = self.first().map_or(0, |entry| entry.log_id.index());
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
        let place = |index: u64| (index.saturating_sub(first)).min(self.list.len() as u64) as usize;
        let (start, end) = (place(start), place(end));
        self.list.range(start..end.max(start))
    }

    /// Returns the entry at `index`. Its command is empty if it was dropped from memory.
    pub(super) fn get(&self, index: u64) -> Option<&Entry> {
        self.range(index..=index).next()
    }

    /// Returns the first entry. Its command is empty if it was dropped from memory.
    pub(super) fn first(&self) -> Option<&Entry> {
        self.list.front()
    }

    /// Returns the last entry. Its command is empty if it was dropped from memory.
    pub(super) fn last(&self) -> Option<&Entry> {
        self.list.back()
    }

    /// Returns all entries, newest first. A command that was dropped from memory is empty.
    pub(super) fn newest_first(&self) -> impl Iterator<Item = &Entry> {
        self.list.iter().rev()
    }

    /// Returns the bytes that the entries take in memory.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }
}

fn bytes_of(entry: &Entry) -> u64 {
    match &entry.payload {
        EntryPayload::Normal(proposal) => ENTRY_BYTES + proposal.0.len() as u64,
        EntryPayload::Blank | EntryPayload::Membership(_) => ENTRY_BYTES,
    }
}
