//! The state of a shard's log in memory: its vote, and the entries that are not yet purged (deleted from the front of
//! the log).

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use cairn_journal::{FileId, RecordPlace};

use super::entries::{Entries, Found};
use crate::limits::{REPLAYED_BYTES_MAX, REPLAYED_UNFOLDED_BYTES_MAX};
use crate::raft::{Entry, LogId, Membership, Vote};

/// A shard's log in memory. Its entries are consecutive. Once the log has been read from disk at startup (the
/// *replay*), the first entry directly follows the last purged one.
#[derive(Default)]
pub(crate) struct Tail {
    vote: Option<Vote>,
    purged: Option<LogId>,
    /// The last entry that should be purged as soon as possible, with all entries before it. It is set when space is
    /// short.
    cut_wanted: Option<LogId>,
    entries: Entries,
    /// The files that hold entries of this shard, each with the highest log index that was written to it.
    files: BTreeMap<FileId, u64>,
}

/// A gap in the log: the next entry should have index `expected`, but has index `found`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("entry {expected} is missing before entry {found}")]
pub(crate) struct Hole {
    pub(crate) expected: u64,
    pub(crate) found: u64,
}

impl Tail {
    pub(crate) fn set_vote(&mut self, vote: Vote) {
        self.vote = Some(vote);
    }

    /// Adds an entry, which must follow the last one. In an empty log without purged entries, any entry may be the
    /// first.
    pub(crate) fn push(&mut self, entry: Entry) -> Result<(), Hole> {
        let found = entry.log_id.index();
        if let Some(last) = self.last()
            && found != last.index() + 1
        {
            return Err(Hole { expected: last.index() + 1, found });
        }
        self.entries.push(entry);
        Ok(())
    }

    /// Adds an entry that is stored at `place`, replacing all entries at or after its index. So if the log was
    /// rewritten starting at an earlier entry, the new copy replaces the old one. Gaps are allowed here, because the
    /// purge that explains a gap may come later in the replay. Keeps little in memory, however long the log is.
    pub(crate) fn put(&mut self, entry: Entry, place: RecordPlace) {
        let id = entry.log_id;
        self.entries.cut_from(id.index());
        self.entries.push(entry);
        self.stored(id, place);
        if self.bytes() > REPLAYED_BYTES_MAX {
            self.entries.shrink(REPLAYED_BYTES_MAX / 2);
            self.entries.fold(REPLAYED_UNFOLDED_BYTES_MAX);
        }
    }

    /// Removes and returns all entries.
    pub(super) fn take_entries(&mut self) -> Entries {
        std::mem::take(&mut self.entries)
    }

    /// Drops the entries that follow a gap in the log, and restores `before`, the entries that precede the gap. Called
    /// after replay if the missing entries were lost rather than purged.
    pub(super) fn put_before_hole(&mut self, before: Entries) {
        let next = self.purged.map_or(0, |purged| purged.index() + 1);
        self.entries = before;
        if let Some(purged) = self.purged {
            self.entries.purge(purged.index());
        }
        if self.entries.first_index().is_some_and(|first| first != next) {
            self.entries = Entries::default();
        }
    }

    /// Removes the entries after `keep`.
    pub(crate) fn truncate_after(&mut self, keep: Option<LogId>) {
        self.entries.cut_from(keep.map_or(0, |id| id.index() + 1));
    }

    /// Removes the entries up to `upto`.
    pub(crate) fn purge(&mut self, upto: LogId) {
        self.entries.purge(upto.index());
        if self.purged < Some(upto) {
            self.purged = Some(upto);
        }
        self.files.retain(|_, highest| *highest > upto.index());
    }

    /// Clears everything but the vote, when the node stops hosting the shard. The vote is kept so that the node cannot
    /// vote twice in one term if it hosts the shard again.
    pub(crate) fn forget(&mut self) {
        *self = Self { vote: self.vote, ..Self::default() };
    }

    /// Notes where an entry is stored.
    pub(crate) fn stored(&mut self, id: LogId, place: RecordPlace) {
        if self.purged.is_none_or(|purged| id.index() > purged.index()) {
            let highest = self.files.entry(place.position.file).or_default();
            *highest = id.index().max(*highest);
            self.entries.stored(id, place);
        }
    }

    /// Drops the oldest durable commands from memory, and then folds the oldest entries, until the unfolded entries
    /// take at most `bytes_max`.
    pub(crate) fn shrink(&mut self, bytes_max: u64) {
        self.entries.shrink(bytes_max);
        self.entries.fold(bytes_max);
    }

    pub(crate) fn vote(&self) -> Option<Vote> {
        self.vote
    }

    pub(crate) fn purged(&self) -> Option<LogId> {
        self.purged
    }

    /// Returns the id of the last entry. If the log is empty, returns the id of the last purged entry.
    pub(crate) fn last(&self) -> Option<LogId> {
        self.entries.last().or(self.purged)
    }

    /// Returns whether the log has the entry with exactly this id.
    pub(crate) fn has(&self, id: LogId) -> bool {
        self.entries.id_at(id.index()) == Some(id)
    }

    /// See [`ShardLog::want_cut`](super::store::ShardLog::want_cut).
    pub(crate) fn want_cut(&mut self, upto: Option<LogId>) {
        self.cut_wanted = upto;
    }

    /// Returns whether the entry after `previous` is waiting to be purged, as requested by `want_cut`.
    pub(crate) fn is_cut_at(&self, previous: Option<&LogId>) -> bool {
        self.cut_wanted > self.purged && previous < self.cut_wanted.as_ref()
    }

    /// Switches to the locations in `rewritten`, a copy of all entries at the end of the log. Does nothing if entries
    /// were added or removed while the copy was made.
    pub(crate) fn move_to(&mut self, rewritten: Self) {
        if (rewritten.first_index(), rewritten.last()) == (self.first_index(), self.last()) {
            (self.entries, self.files) = (rewritten.entries, rewritten.files);
        }
    }

    /// Returns the index of the first entry.
    pub(crate) fn first_index(&self) -> Option<u64> {
        self.entries.first_index()
    }

    /// Returns the bytes that the entries take in memory.
    pub(crate) fn bytes(&self) -> u64 {
        self.entries.bytes()
    }

    /// Returns the bytes that the folded entries after `index` take in memory.
    pub(crate) fn folded_bytes_after(&self, index: u64) -> u64 {
        self.entries.folded_bytes_after(index)
    }

    /// Returns the oldest file that holds an entry.
    pub(crate) fn oldest_file(&self) -> Option<FileId> {
        self.files.keys().next().copied()
    }

    /// Returns the file of the last entry, if there is an entry.
    pub(crate) fn file_of_last(&self) -> Option<FileId> {
        let last = self.entries.last()?.index();
        self.files.iter().rev().find(|(_, highest)| **highest >= last).map(|(file, _)| *file)
    }

    /// Returns the newest membership in the log.
    pub(crate) fn last_membership(&self) -> Option<&Membership> {
        self.entries.last_membership()
    }

    /// Returns the entries in `range` that the log contains.
    pub(crate) fn find(&self, range: impl RangeBounds<u64>) -> Vec<Found> {
        self.entries.find(range)
    }

    /// Returns the first entries in `start..end`: at most as many as fit into one AppendEntries call, but at least one.
    pub(crate) fn limited(&self, start: u64, end: u64) -> Vec<Found> {
        self.entries.limited(start, end)
    }
}
