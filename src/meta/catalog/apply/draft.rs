//! Collects the changes of one command while its handler runs.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;

use bytes::Bytes;
use cairn_types::{CanonicalId, FormatNumber, GroupId, LogIndex, RequestNumber, SessionId, UnixMillis};

use crate::command::Command;
use crate::format::format_of;
use crate::keys::{ShardContext, account_slice_key, garbage_key, group_counts_key, tier_counts_key};
use crate::rows::{BlobPlace, GarbageId, GarbageRow, GroupCountsRow, Row, SessionRow, Slice, TierCounts};
use crate::state::{CatalogRead, ReadError, Write, contradiction, read_row, required_row};

/// A command that is being applied: the state it reads, its sender, and its changes so far. `get` and `required` return
/// the rows as they were before the command, so a handler cannot read its own writes.
pub(super) struct Draft<'a> {
    pub(super) state: &'a dyn CatalogRead,
    pub(super) shard: &'a ShardContext,
    /// Position of the command in the shard's Raft log.
    pub(super) index: LogIndex,
    /// The time that is stored in the command. So all members of the shard use the same time.
    pub(super) now: UnixMillis,
    /// `now` without the time that the leader's clock has skipped. Use it to ask whether a retention has ended or a
    /// deletion is due. Use `now` to date a row: if the clock proves right, an older date would make the row due early.
    pub(super) trusted_now: UnixMillis,
    pub(super) session: SessionId,
    /// Number of the command within the sender's session.
    pub(super) number: RequestNumber,
    /// Row of the sender's session. A command without a session (session id 0) gets a default row. This is safe,
    /// because such commands never add blobs.
    pub(super) session_row: SessionRow,
    writes: Vec<Write>,
    garbage_rows: u32,
    /// Number of blobs that this command has subtracted from the blob counts of the placement groups.
    pub(super) blobs_uncounted: usize,
    /// The rows that count the blobs of placement groups, by row key. Holds only the rows that this command has
    /// changed.
    group_counts: BTreeMap<Bytes, GroupCountsRow>,
    /// The same for the rows that count the objects on tiers.
    tier_counts: BTreeMap<Bytes, TierCounts>,
    /// The same for the slices of accounts.
    account_slices: BTreeMap<Bytes, Slice>,
}

impl<'a> Draft<'a> {
    pub(super) fn new(state: &'a dyn CatalogRead, shard: &'a ShardContext, index: LogIndex, command: &Command) -> Self {
        Self {
            state,
            shard,
            index,
            now: command.proposed_at,
            trusted_now: command.trusted_at.unwrap_or(command.proposed_at),
            session: command.session,
            number: command.number,
            session_row: SessionRow::default(),
            writes: Vec::with_capacity(12),
            garbage_rows: 0,
            blobs_uncounted: 0,
            group_counts: BTreeMap::new(),
            tier_counts: BTreeMap::new(),
            account_slices: BTreeMap::new(),
        }
    }

    pub(super) fn get<R: Row>(&self, key: &Bytes) -> Result<Option<R>, ReadError> {
        read_row(self.state, key)
    }

    /// Returns whether the shard's format number is at least `format`. Only then may the shard write the rows and
    /// fields that are new in that format.
    pub(super) fn has_reached(&self, format: FormatNumber) -> Result<bool, ReadError> {
        Ok(format_of(self.state, self.shard.shard)?.format >= format)
    }

    /// Reads a row that must exist, because another row refers to it.
    pub(super) fn required<R: Row>(&self, key: &Bytes) -> Result<R, ReadError> {
        required_row(self.state, key)
    }

    pub(super) fn put(&mut self, key: Bytes, row: &impl Row) {
        self.writes.push(Write::Put(key, row.to_value()));
    }

    pub(super) fn put_bytes(&mut self, key: Bytes, value: Bytes) {
        self.writes.push(Write::Put(key, value));
    }

    pub(super) fn delete(&mut self, key: Bytes) {
        self.writes.push(Write::Delete(key));
    }

    pub(super) fn delete_range(&mut self, range: Range<Bytes>) {
        self.writes.push(Write::DeleteRange(range));
    }

    /// Returns the id that the next garbage row will get.
    pub(super) fn next_garbage(&self) -> GarbageId {
        GarbageId { index: self.index, ordinal: self.garbage_rows }
    }

    /// Writes a garbage row and returns its id.
    pub(super) fn put_garbage(&mut self, row: &GarbageRow) -> GarbageId {
        let id = self.next_garbage();
        self.garbage_rows += 1;
        self.put(garbage_key(self.shard.shard, id), row);
        id
    }

    /// Adds a newly referenced blob to its placement group's count.
    pub(super) fn count_blob(&mut self, blob: &BlobPlace) -> Result<(), ReadError> {
        self.group_counts(blob.group)?.add(blob.group, blob.missing);
        Ok(())
    }

    /// Subtracts a blob from its placement group's count.
    pub(super) fn uncount_blob(&mut self, blob: &BlobPlace) -> Result<(), ReadError> {
        self.blobs_uncounted += 1;
        if self.group_counts(blob.group)?.subtract(blob.group, blob.missing) {
            return Ok(());
        }
        let key = group_counts_key(self.shard.shard, blob.group);
        Err(contradiction(&key, "the shard counts fewer blobs in the placement group than it has"))
    }

    /// Drops all changes, because the command is refused.
    pub(super) fn clear(&mut self) {
        self.writes.clear();
        self.group_counts.clear();
        self.tier_counts.clear();
        self.account_slices.clear();
    }

    /// Returns all writes of the command, including the changed blob counts of the placement groups.
    pub(super) fn into_writes(mut self) -> Vec<Write> {
        for (key, row) in std::mem::take(&mut self.group_counts) {
            match row.counts.is_empty() {
                true => self.delete(key),
                false => self.put(key, &row),
            }
        }
        for (key, row) in std::mem::take(&mut self.tier_counts) {
            match row.is_empty() {
                true => self.delete(key),
                false => self.put(key, &row),
            }
        }
        for (key, row) in std::mem::take(&mut self.account_slices) {
            self.put(key, &row);
        }
        self.writes
    }

    /// Returns the slice of an account, with the changes of this command.
    pub(super) fn account_slice(&mut self, account: &CanonicalId) -> Result<&mut Slice, ReadError> {
        changed_row(self.state, &mut self.account_slices, account_slice_key(self.shard.shard, account))
    }

    /// Returns the counts of a tier, with the changes of this command.
    pub(super) fn tier_counts(&mut self, tier: &str) -> Result<&mut TierCounts, ReadError> {
        changed_row(self.state, &mut self.tier_counts, tier_counts_key(self.shard.shard, tier))
    }

    /// Returns the row that counts the blobs of a placement group, with the changes of this command.
    fn group_counts(&mut self, group: GroupId) -> Result<&mut GroupCountsRow, ReadError> {
        changed_row(self.state, &mut self.group_counts, group_counts_key(self.shard.shard, group))
    }
}

/// Returns a row of `changed`. The first use reads the row from `state`.
fn changed_row<'a, R: Row + Default>(
    state: &dyn CatalogRead,
    changed: &'a mut BTreeMap<Bytes, R>,
    key: Bytes,
) -> Result<&'a mut R, ReadError> {
    match changed.entry(key) {
        Entry::Occupied(entry) => Ok(entry.into_mut()),
        Entry::Vacant(entry) => {
            let row = read_row(state, entry.key())?.unwrap_or_default();
            Ok(entry.insert(row))
        }
    }
}
