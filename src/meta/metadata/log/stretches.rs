//! A sparse index of the oldest entries of a long log.
//!
//! While a leader copies a large shard to a new member, it keeps every entry that is written meanwhile: millions of
//! them. So the oldest entries leave memory altogether. One *stretch* stands for up to a thousand of them, and says
//! which part of which file to scan.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;

use cairn_journal::{FileId, Journal, Position, RecordPlace, ReplayDepth, ReplayStep};
use cairn_types::ShardId;
use openraft::EntryPayload;

use super::records::{ENTRY, decode_entry};
use crate::limits::{APPEND_BYTES_MAX, APPEND_ENTRIES_MAX};
use crate::raft::{Entry, LogId, Membership};

/// Memory that is counted for each stretch, with the unused capacity of the list.
pub(crate) const STRETCH_BYTES: u64 = 96;

/// Consecutive entries of one term that lie in one file, in order. The entries fit into one AppendEntries call. Records
/// of other shards lie between them, and so may entries of this shard that were truncated.
#[derive(Clone)]
pub(crate) struct Stretch {
    first: u64,
    last: LogId,
    file: FileId,
    /// Start of the flush that contains the first entry. A scan can begin only there.
    flush_offset: u64,
    /// The part of the file that contains all entries.
    offsets: Range<u64>,
}

/// Consecutive stretches.
#[derive(Default)]
pub(super) struct Stretches {
    list: VecDeque<Stretch>,
    /// The memberships among the entries, by log index. They stay in memory, because they are few.
    memberships: BTreeMap<u64, Membership>,
}

impl Stretch {
    /// Reads the entries from the journal.
    pub(super) async fn read(&self, journal: &Journal, shard: ShardId) -> io::Result<Vec<Entry>> {
        let from = Position { file: self.file, offset: self.flush_offset };
        let mut replay = journal.replay_file(from, ReplayDepth::Whole).map_err(io::Error::other)?;
        let (mut entries, mut next) = (Vec::new(), self.first);
        while let Some(step) = replay.next().await.map_err(io::Error::other)? {
            // Damage matters only if it hits a wanted entry. That entry is then missing, and the scan fails.
            let ReplayStep::Record(record) = step else { continue };
            if record.place.position.offset >= self.offsets.end {
                break;
            }
            let Some(payload) = record.payload.filter(|_| record.kind == ENTRY) else { continue };
            let (owner, entry) = decode_entry(record.head, payload).map_err(io::Error::other)?;
            // In Raft, two entries with the same term and index are equal.
            if owner == shard && entry.log_id == self.id_at(next) {
                entries.push(entry);
                if next == self.last.index() {
                    return Ok(entries);
                }
                next += 1;
            }
        }
        Err(io::Error::other(format!("entry {next} of shard {shard} cannot be read from log file {}", self.file)))
    }

    fn id_at(&self, index: u64) -> LogId {
        LogId::new(*self.last.committed_leader_id(), index)
    }

    fn can_take(&self, id: LogId, place: RecordPlace) -> bool {
        id == self.id_at(self.last.index() + 1)
            && id.index() - self.first < APPEND_ENTRIES_MAX
            && place.position.file == self.file
            && place.position.offset >= self.offsets.end
            && place.end() - self.offsets.start <= APPEND_BYTES_MAX as u64
    }
}

impl Stretches {
    /// Adds the entry that follows the last one. `place` is its location in the journal.
    pub(super) fn push(&mut self, entry: Entry, place: RecordPlace) {
        let id = entry.log_id;
        if let EntryPayload::Membership(membership) = entry.payload {
            self.memberships.insert(id.index(), membership);
        }
        match self.list.back_mut().filter(|stretch| stretch.can_take(id, place)) {
            Some(stretch) => (stretch.last, stretch.offsets.end) = (id, place.end()),
            None => self.list.push_back(Stretch {
                first: id.index(),
                last: id,
                file: place.position.file,
                flush_offset: place.flush_offset,
                offsets: place.position.offset..place.end(),
            }),
        }
    }

    /// Removes the entries from `index` on.
    pub(super) fn cut_from(&mut self, index: u64) {
        self.list.truncate(self.list.partition_point(|stretch| stretch.first < index));
        if let Some(stretch) = self.list.back_mut().filter(|stretch| stretch.last.index() >= index) {
            stretch.last = stretch.id_at(index - 1);
        }
        self.memberships.split_off(&index);
    }

    /// Removes the entries up to `index`.
    pub(super) fn purge(&mut self, index: u64) {
        self.list.drain(..self.list.partition_point(|stretch| stretch.last.index() <= index));
        if let Some(stretch) = self.list.front_mut() {
            stretch.first = stretch.first.max(index + 1);
        }
        self.memberships = self.memberships.split_off(&(index + 1));
    }

    /// Returns the stretches that have entries in `range`, shortened to these entries.
    pub(super) fn find(&self, range: Range<u64>) -> impl Iterator<Item = Stretch> {
        let Range { start, end } = range;
        let from = self.list.partition_point(|stretch| stretch.last.index() < start);
        self.list.range(from..).take_while(move |stretch| stretch.first.max(start) < end).map(move |stretch| Stretch {
            first: stretch.first.max(start),
            last: stretch.id_at(stretch.last.index().min(end - 1)),
            ..stretch.clone()
        })
    }

    pub(super) fn id_at(&self, index: u64) -> Option<LogId> {
        self.find(index..index + 1).next().map(|stretch| stretch.last)
    }

    pub(super) fn first_index(&self) -> Option<u64> {
        self.list.front().map(|stretch| stretch.first)
    }

    pub(super) fn last(&self) -> Option<LogId> {
        self.list.back().map(|stretch| stretch.last)
    }

    pub(super) fn last_membership(&self) -> Option<&Membership> {
        self.memberships.values().next_back()
    }

    /// Returns the bytes that the stretches take in memory.
    pub(super) fn bytes(&self) -> u64 {
        self.list.len() as u64 * STRETCH_BYTES
    }

    /// Returns the bytes of the stretches that have entries after `index`.
    pub(super) fn bytes_after(&self, index: u64) -> u64 {
        let before = self.list.partition_point(|stretch| stretch.last.index() <= index);
        (self.list.len() - before) as u64 * STRETCH_BYTES
    }
}
