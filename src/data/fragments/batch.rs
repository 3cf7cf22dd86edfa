//! Computes how the records in the segment files change the rows of the fragment index. This module does no I/O.
//!
//! # Invariants
//! A fragment can have several records in the segments. Each record has a sequence number. The index points to the
//! record with the highest number, which is called *live* (invariant S2 in `docs/internals/invariants.md`). A
//! *tombstone* is the record of a delete. It deletes the fragment's records with lower numbers. A copy made by
//! compaction has the same number as its original. If two records have the same number, the one at the later position
//! in the segments wins. So segments can be applied in any order, and a record can be applied twice.
//!
//! A tombstone must be kept while any segment might still hold a record that the tombstone deletes. Otherwise a rebuild
//! of the index would bring the deleted fragment back.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_journal::{FileId, Position, RecordPlace};
use cairn_runtime::kv::KvWrite;
use cairn_types::record::Record;
use cairn_types::{Digest128, DiskId, FragmentId, GroupId};

use crate::keys;
use crate::lead::{Bounds, Lead, Tombstone};
use crate::rows::{
    BoundsRow, FragmentRow, GroupRow, INDEX_VERSION, MetaRow, ScrubRow, SegmentRow, StoredPlace, Tables, TombstoneRow,
    add_file, set_member,
};

/// A change to the index.
#[derive(Clone, Debug)]
pub(crate) enum Change {
    /// A fragment record, either new or copied by compaction.
    Fragment(RecordPlace, Lead),
    /// A tombstone, either new or copied by compaction.
    Tombstone(RecordPlace, Tombstone),
    /// A bounds record (the lowest blob numbers and epochs that the disk accepts), either new or copied by compaction.
    Bounds(RecordPlace, Bounds),
    /// A record of a kind that this version of Cairn does not know. The record counts as live, so compaction never
    /// deletes its segment.
    Unknown(RecordPlace),
    /// The index has every record of this segment.
    Complete(FileId),
    Damaged(FileId),
    /// Compaction has moved the good records out of this segment. All remaining live records are damaged.
    AllDamaged(FileId),
    /// The fragment record at this position is damaged.
    BadFragment(FragmentId, Position),
    /// New progress of the scrub.
    ScrubProgress(ScrubRow),
    /// Compaction wants to drop the tombstone at this position. The tombstone's row is removed, unless another segment
    /// may still hold a record that the tombstone deletes.
    DropTombstone(FragmentId, Position),
    /// The segment is about to be deleted.
    Freeing(FileId),
    /// The segment was deleted. Removes the references to it from the rows of the listed fragments. The segment's own
    /// row stays until [`Change::SegmentGone`].
    RecordsGone(FileId, Vec<FragmentId>),
    /// Like `RecordsGone`, but also removes the segment's own row.
    SegmentGone(FileId, Vec<FragmentId>),
}

impl Change {
    /// Returns the fragments that this change affects. [`Batch`] needs their rows.
    pub(crate) fn ids(&self) -> Vec<FragmentId> {
        match self {
            Self::Fragment(_, lead) => vec![lead.id()],
            Self::Tombstone(_, tombstone) => {
                vec![tombstone.id()]
            }
            Self::DropTombstone(id, _) | Self::BadFragment(id, _) => vec![*id],
            Self::RecordsGone(_, ids) | Self::SegmentGone(_, ids) => ids.clone(),
            Self::Bounds(..)
            | Self::Unknown(_)
            | Self::Complete(_)
            | Self::Damaged(_)
            | Self::AllDamaged(_)
            | Self::ScrubProgress(_)
            | Self::Freeing(_) => vec![],
        }
    }
}

/// The index rows of one fragment.
#[derive(Clone, Debug, Default)]
pub(crate) struct FragmentState {
    /// The row of the fragment's live record, if the disk has the fragment.
    pub(crate) live: Option<FragmentRow>,
    /// The row of the fragment's newest tombstone, as long as that tombstone is needed.
    pub(crate) dead: Option<TombstoneRow>,
}

/// Collects the effect of several changes, to be written in one step.
pub(crate) struct Batch<'a> {
    disk: DiskId,
    tables: &'a Tables,
    states: BTreeMap<FragmentId, FragmentState>,
    touched: BTreeSet<FragmentId>,
    /// Fragments that were moved or deleted. Their cached record headers (leads) are outdated.
    stale: Vec<FragmentId>,
    segments: BTreeMap<FileId, SegmentRow>,
    groups: BTreeMap<GroupId, GroupRow>,
    /// Fragments that were added to a placement group (`true`) or removed from it.
    placed: BTreeMap<(GroupId, FragmentId), bool>,
    bounds: Option<BoundsRow>,
    scrub: Option<ScrubRow>,
    gone: Vec<FileId>,
    sequence_gone: u64,
}

/// The result of a batch, ready to be written.
pub(crate) struct PreparedBatch {
    pub(crate) writes: Vec<KvWrite>,
    pub(crate) stale: Vec<FragmentId>,
    pub(crate) tables: TablesChange,
}

/// Changes to the in-memory tables, to be applied after the writes succeeded.
pub(crate) struct TablesChange {
    segments: BTreeMap<FileId, SegmentRow>,
    groups: BTreeMap<GroupId, GroupRow>,
    bounds: Option<BoundsRow>,
    scrub: Option<ScrubRow>,
    gone: Vec<FileId>,
    sequence_gone: u64,
}

impl TablesChange {
    pub(crate) fn apply(self, tables: &mut Tables) {
        tables.segments.extend(self.segments);
        self.gone.iter().for_each(|file| {
            tables.segments.remove(file);
        });
        tables.groups.extend(self.groups);
        tables.groups.retain(|_, row| row.fragments > 0);
        if let Some(bounds) = self.bounds {
            tables.bounds = bounds;
        }
        if let Some(scrub) = self.scrub {
            tables.scrub = scrub;
        }
        tables.sequence_gone = self.sequence_gone;
    }
}

impl<'a> Batch<'a> {
    /// Starts a batch. `states` must hold the rows of every fragment that will be changed.
    pub(crate) fn new(disk: DiskId, tables: &'a Tables, states: BTreeMap<FragmentId, FragmentState>) -> Self {
        Self {
            disk,
            tables,
            states,
            touched: BTreeSet::new(),
            stale: Vec::new(),
            segments: BTreeMap::new(),
            groups: BTreeMap::new(),
            placed: BTreeMap::new(),
            bounds: None,
            scrub: None,
            gone: Vec::new(),
            sequence_gone: tables.sequence_gone,
        }
    }

    pub(crate) fn apply(&mut self, change: Change) {
        match change {
            Change::Fragment(place, lead) => {
                if self.count_record(place, lead.sequence) {
                    self.fragment(place, &lead);
                }
            }
            Change::Tombstone(place, tombstone) => {
                if self.count_record(place, tombstone.sequence) {
                    self.tombstone(place, &tombstone);
                }
            }
            Change::Bounds(place, bounds) => {
                if self.count_record(place, bounds.sequence) {
                    self.bounds(place, bounds);
                }
            }
            Change::Unknown(place) => {
                if self.count_record(place, 0) {
                    self.add_live(place, 0);
                }
            }
            Change::Complete(file) => self.segment(file).is_complete = true,
            Change::Damaged(file) => self.segment(file).is_damaged = true,
            Change::AllDamaged(file) => {
                let segment = self.segment(file);
                (segment.is_damaged, segment.is_all_damaged) = (true, true);
            }
            Change::BadFragment(id, position) => self.bad_fragment(id, position),
            Change::ScrubProgress(scrub) => self.scrub = Some(scrub),
            Change::DropTombstone(id, position) => self.drop_tombstone(id, position),
            Change::Freeing(file) => self.segment(file).is_freeing = true,
            Change::RecordsGone(file, ids) => self.forget(file, ids),
            Change::SegmentGone(file, ids) => {
                self.forget(file, ids);
                self.remove_segment(file);
            }
        }
    }

    /// Returns the writes for the key-value engine, and the same changes for the in-memory tables.
    pub(crate) fn finish(self) -> PreparedBatch {
        let mut writes = Vec::with_capacity(self.touched.len() * 2 + self.segments.len() + 2);
        for id in &self.touched {
            let state = self.states.get(id);
            let live = state.and_then(|state| state.live.as_ref());
            writes.push(put_or_delete(keys::fragment_row(*id), live));
            let dead = state.and_then(|state| state.dead.as_ref());
            writes.push(put_or_delete(keys::tombstone_row(*id), dead));
        }
        for (file, row) in self.segments.iter().filter(|(file, _)| !self.gone.contains(file)) {
            writes.push(KvWrite::Put(keys::segment_row(*file), row.encode()));
        }
        writes.extend(self.gone.iter().map(|file| KvWrite::Delete(keys::segment_row(*file))));
        for (group, row) in &self.groups {
            writes.push(put_or_delete(keys::group_row(*group), (row.fragments > 0).then_some(row)));
        }
        for ((group, id), is_there) in &self.placed {
            let row = keys::placed_row(*group, *id);
            writes.push(if *is_there { KvWrite::Put(row, Bytes::new()) } else { KvWrite::Delete(row) });
        }
        if let Some(bounds) = &self.bounds {
            writes.push(KvWrite::Put(Bytes::from_static(keys::BOUNDS), bounds.encode()));
        }
        if let Some(scrub) = &self.scrub {
            writes.push(KvWrite::Put(Bytes::from_static(keys::SCRUB), scrub.encode()));
        }
        if self.sequence_gone != self.tables.sequence_gone {
            writes.push(meta_write(self.disk, self.sequence_gone));
        }
        let Self { segments, groups, bounds, scrub, gone, sequence_gone, stale, .. } = self;
        PreparedBatch { writes, stale, tables: TablesChange { segments, groups, bounds, scrub, gone, sequence_gone } }
    }

    /// Indexes a fragment record. The record becomes the live one, unless the index already has a newer record or a
    /// newer tombstone. The segment of the losing record is added to the list `older` in the winner's row. That list
    /// decides how long a tombstone must be kept: until all listed segments are gone.
    fn fragment(&mut self, place: RecordPlace, lead: &Lead) {
        let id = lead.id();
        let mut state = self.take(id);
        let file = place.position.file;
        if let Some(dead) = state.dead.as_mut().filter(|dead| dead.sequence > lead.sequence) {
            add_file(&mut dead.older, file);
            return self.put(id, state);
        }
        let mut row = FragmentRow::of(lead, place);
        match state.live.take() {
            None => self.add_to_group(lead.group, id),
            Some(mut live) if indexed_record_wins(live.sequence, live.place, row.sequence, row.place) => {
                add_file(&mut live.older, file);
                state.live = Some(live);
                return self.put(id, state);
            }
            Some(live) => {
                self.remove_live(live.place, u64::from(live.place.payload_len));
                if live.group != lead.group {
                    self.remove_from_group(live.group, id);
                    self.add_to_group(lead.group, id);
                }
                row.older.clone_from(&live.older);
                add_file(&mut row.older, live.file());
                self.stale.push(id);
            }
        }
        self.add_live(place, u64::from(place.payload_len));
        state.live = Some(row);
        self.put(id, state);
    }

    /// Indexes a tombstone, unless the index already has a newer one. Removes the fragment's live record from the index
    /// if that record is older than the tombstone.
    fn tombstone(&mut self, place: RecordPlace, tombstone: &Tombstone) {
        let id = tombstone.id();
        let mut state = self.take(id);
        let mut row = TombstoneRow { sequence: tombstone.sequence, place: place.into(), ..TombstoneRow::default() };
        if let Some(dead) = state.dead.take() {
            if indexed_record_wins(dead.sequence, dead.place, row.sequence, row.place) {
                state.dead = Some(dead);
                return self.put(id, state);
            }
            self.remove_live(dead.place, 0);
            row.older = dead.older;
        }
        // Also copy the live row's list of older segments: any of them may hold a record that this tombstone deletes.
        for file in state.live.iter().flat_map(|live| &live.older) {
            add_file(&mut row.older, FileId(*file));
        }
        if let Some(live) = state.live.take_if(|live| live.sequence < tombstone.sequence) {
            add_file(&mut row.older, live.file());
            self.remove_live(live.place, u64::from(live.place.payload_len));
            self.remove_from_group(live.group, id);
            self.stale.push(id);
        }
        self.add_live(place, 0);
        state.dead = Some(row);
        self.put(id, state);
    }

    fn bounds(&mut self, place: RecordPlace, bounds: Bounds) {
        let known = self.bounds.as_ref().unwrap_or(&self.tables.bounds);
        let (sequence, known_place) = (known.bounds.sequence, known.place);
        if indexed_record_wins(sequence, known_place, bounds.sequence, place.into()) {
            return;
        }
        if sequence > 0 {
            self.remove_live(known_place, 0);
        }
        self.add_live(place, 0);
        self.bounds = Some(BoundsRow { place: place.into(), bounds, ..BoundsRow::default() });
    }

    /// Marks a fragment as damaged if its live record is still at `position`. Does nothing if the fragment has been
    /// rewritten or moved.
    fn bad_fragment(&mut self, id: FragmentId, position: Position) {
        let mut state = self.take(id);
        if let Some(live) = state.live.as_mut().filter(|live| live.place.place().position == position) {
            live.is_damaged = true;
            self.segment(position.file).is_damaged = true;
        }
        self.put(id, state);
    }

    fn drop_tombstone(&mut self, id: FragmentId, position: Position) {
        let mut state = self.take(id);
        if let Some(mut dead) = state.dead.take_if(|dead| dead.place.place().position == position) {
            dead.older.retain(|file| FileId(*file) != position.file && self.is_there(FileId(*file)));
            if dead.older.is_empty() {
                self.remove_live(dead.place, 0);
            } else {
                state.dead = Some(dead);
            }
        }
        self.put(id, state);
    }

    /// Removes the segment's row. Its highest sequence number is kept in `sequence_gone`, so that a restart does not
    /// reuse sequence numbers.
    fn remove_segment(&mut self, file: FileId) {
        let sequence_max = self.segment(file).sequence_max;
        self.sequence_gone = self.sequence_gone.max(sequence_max);
        self.gone.push(file);
    }

    /// Removes the deleted segment `file` from the `older` lists of the fragments in `ids`. Also removes a tombstone's
    /// row if its list becomes empty, or if the tombstone itself was in `file`.
    fn forget(&mut self, file: FileId, ids: Vec<FragmentId>) {
        let retain_others = |files: &mut Vec<u64>, batch: &Self| {
            files.retain(|other| FileId(*other) != file && batch.is_there(FileId(*other)));
        };
        for id in ids {
            let mut state = self.take(id);
            if let Some(live) = &mut state.live {
                retain_others(&mut live.older, self);
            }
            if let Some(mut dead) = state.dead.take() {
                retain_others(&mut dead.older, self);
                if dead.older.is_empty() || dead.file() == file {
                    self.remove_live(dead.place, 0);
                } else {
                    state.dead = Some(dead);
                }
            }
            self.put(id, state);
        }
    }

    /// Adds a record to the counters of its segment. If the record was indexed before, changes nothing and returns
    /// `false`.
    fn count_record(&mut self, place: RecordPlace, sequence: u64) -> bool {
        let segment = self.segment(place.position.file);
        if place.position.offset < segment.indexed_end {
            return false;
        }
        segment.indexed_flush = place.flush_offset;
        segment.indexed_end = place.end();
        segment.record_bytes += place.len();
        segment.sequence_max = segment.sequence_max.max(sequence);
        true
    }

    fn add_live(&mut self, place: RecordPlace, payload: u64) {
        let segment = self.segment(place.position.file);
        segment.live_bytes += place.len();
        segment.payload_bytes += payload;
    }

    fn remove_live(&mut self, place: StoredPlace, payload: u64) {
        let place = place.place();
        // A deleted segment has no row any more, so there are no counters to update.
        if !self.is_there(place.position.file) {
            return;
        }
        let segment = self.segment(place.position.file);
        segment.live_bytes = segment.live_bytes.saturating_sub(place.len());
        segment.payload_bytes = segment.payload_bytes.saturating_sub(payload);
    }

    fn is_there(&self, file: FileId) -> bool {
        let is_known = self.tables.segments.contains_key(&file) || self.segments.contains_key(&file);
        is_known && !self.gone.contains(&file)
    }

    fn segment(&mut self, file: FileId) -> &mut SegmentRow {
        let tables = self.tables;
        self.segments.entry(file).or_insert_with(|| tables.segments.get(&file).cloned().unwrap_or_default())
    }

    fn add_to_group(&mut self, group: GroupId, id: FragmentId) {
        self.placed.insert((group, id), true);
        let row = self.group(group);
        row.fragments += 1;
        row.set = Digest128(row.set.0.wrapping_add(set_member(id.blob)));
    }

    fn remove_from_group(&mut self, group: GroupId, id: FragmentId) {
        self.placed.insert((group, id), false);
        let row = self.group(group);
        row.fragments = row.fragments.saturating_sub(1);
        row.set = Digest128(row.set.0.wrapping_sub(set_member(id.blob)));
    }

    fn group(&mut self, group: GroupId) -> &mut GroupRow {
        let tables = self.tables;
        self.groups.entry(group).or_insert_with(|| tables.groups.get(&group).copied().unwrap_or_default())
    }

    fn take(&mut self, id: FragmentId) -> FragmentState {
        self.states.remove(&id).unwrap_or_default()
    }

    fn put(&mut self, id: FragmentId, state: FragmentState) {
        self.touched.insert(id);
        self.states.insert(id, state);
    }
}

/// Returns whether the already indexed record takes precedence over the new record.
fn indexed_record_wins(known: u64, known_place: StoredPlace, new: u64, new_place: StoredPlace) -> bool {
    let place = |place: StoredPlace| place.place().position;
    (known, place(known_place)) >= (new, place(new_place))
}

/// Builds the write that stores the index's format version, its disk id and `sequence_max`.
pub(crate) fn meta_write(disk: DiskId, sequence_max: u64) -> KvWrite {
    let row = MetaRow { version: INDEX_VERSION, disk, sequence_max, ..MetaRow::default() };
    KvWrite::Put(Bytes::from_static(keys::META), row.encode())
}

fn put_or_delete<R: Record>(key: Bytes, row: Option<&R>) -> KvWrite {
    match row {
        Some(row) => KvWrite::Put(key, row.encode()),
        None => KvWrite::Delete(key),
    }
}

#[cfg(test)]
mod tests;
