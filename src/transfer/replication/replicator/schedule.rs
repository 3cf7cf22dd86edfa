//! Decides in which batches the changes of one feed are sent, and how far the cursor may move. The schedule does no I/O
//! and reads no clock: `versions` gives it the events, and carries out its decisions.
//!
//! # Invariants
//! - The cursor passes a change only after the destination has acknowledged the change, or the shard has stored a
//!   set-aside row for it.
//! - An object key is in at most one batch at a time, and its oldest versions go first.
//! - The changes in memory are bounded: [`Schedule::has_room`] says when the next page may be read.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cairn_catalog::command::{AdvanceReader, CursorMove, SetAsideChange};
use cairn_catalog::limits::SET_ASIDE_PER_COMMAND_MAX;
use cairn_catalog::query::{FeedPage, FollowedChange};
use cairn_catalog::rows::{FeedEvent, FeedPosition, MigrationId, ReaderId, SetAsideReason, SetAsideRow, lane_of};
use cairn_runtime::Instant;
use cairn_types::planted::Bug;
use cairn_types::{ObjectKey, UnixMillis, VersionOrder};

use super::{change_of, growing_pause};
use crate::limits::{
    BATCH_BYTES_WANTED, BATCH_CHANGES_MAX, BATCH_FAILURES_MAX, BATCH_RETRY_PAUSES, BATCH_SLOW_AFTER,
    BATCHED_BODY_BYTES_MAX, BATCHES_PER_FEED_MAX, REFUSED_RETRY_PAUSES, VERSION_STATE_BYTES, WINDOW_BYTES_MAX,
    WINDOW_ENTRY_BYTES,
};
use crate::ship::{Change, ShipOutcome};

/// The work on some lanes of one feed, for one destination.
pub(super) struct Schedule {
    reader: ReaderId,
    /// The stored cursor of each lane that this schedule works on.
    cursors: BTreeMap<u8, FeedPosition>,
    /// The feed was read up to this position.
    read: FeedPosition,
    /// Every change up to this position is delivered or set aside.
    settled: FeedPosition,
    /// The changes after `settled`, by sequence number. The first entry is always one that has yet to be delivered or
    /// set aside.
    window: BTreeMap<u64, WindowEntry>,
    window_bytes: usize,
    /// The versions that are not in a batch yet.
    waiting: BTreeMap<ObjectKey, BTreeMap<VersionOrder, Pending>>,
    /// The keys that are in a batch.
    busy: BTreeSet<ObjectKey>,
    /// The keys of `waiting` that are not busy, in the order in which they began to wait.
    ready: VecDeque<ObjectKey>,
    batches: BTreeMap<BatchId, Batch>,
    last_batch: u64,
    /// Number of attempts that have begun. Each attempt gets its number from this counter.
    attempts: u64,
    /// The highest number of an attempt that the destination has answered.
    answered_attempt: u64,
    /// The versions for which the shard must store a set-aside row.
    aside: VecDeque<Pending>,
    cancels_slow_batches: bool,
    /// The migration whose source is the destination.
    writes_back: Option<MigrationId>,
}

struct WindowEntry {
    position: FeedPosition,
    /// Whether the change has yet to be delivered or set aside.
    is_open: bool,
    bytes: usize,
}

/// The undelivered changes of one version. They are sent as one change, because a batch carries the version's present
/// state.
struct Pending {
    /// The version, with the row that it gets if it is set aside.
    change: SetAsideChange,
    sequences: Vec<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct BatchId(u64);

struct Batch {
    /// The versions of one key stand next to each other.
    versions: Vec<Pending>,
    state: BatchState,
    /// Numbers of the first and the last attempt.
    first_attempt: u64,
    attempt: u64,
    failures: u32,
}

#[derive(Clone, Copy)]
enum BatchState {
    Sent { at: Instant },
    Paused { until: Instant },
}

/// A batch that must be sent now.
#[derive(Debug)]
pub(super) struct Shipment {
    pub(super) id: BatchId,
    pub(super) changes: Vec<Change>,
    /// An estimate of the memory that the batch needs while it is being sent.
    pub(super) bytes: u64,
}

impl Schedule {
    /// Begins at the stored cursors of the lanes that the caller works on.
    pub(super) fn new(reader: ReaderId, cursors: BTreeMap<u8, FeedPosition>) -> Self {
        let start = cursors.values().copied().min().unwrap_or_default();
        Self {
            reader,
            cursors,
            read: start,
            settled: start,
            window: BTreeMap::new(),
            window_bytes: 0,
            waiting: BTreeMap::new(),
            busy: BTreeSet::new(),
            ready: VecDeque::new(),
            batches: BTreeMap::new(),
            last_batch: 0,
            attempts: 0,
            answered_attempt: 0,
            aside: VecDeque::new(),
            cancels_slow_batches: true,
            writes_back: None,
        }
    }

    /// Adapts the schedule to a remote. There, a cancelled request could arrive after its repeat, so slow batches go on.
    pub(super) fn lead_to_remote(&mut self, writes_back: Option<MigrationId>) {
        (self.cancels_slow_batches, self.writes_back) = (false, writes_back);
    }

    /// Returns the position after which the next page begins.
    pub(super) fn read_position(&self) -> FeedPosition {
        self.read
    }

    pub(super) fn has_room(&self) -> bool {
        self.window_bytes < WINDOW_BYTES_MAX
    }

    /// Returns whether every change that was read is delivered or set aside.
    pub(super) fn is_settled(&self) -> bool {
        self.window.is_empty()
    }

    /// Returns whether the last attempt of some batch has failed.
    pub(super) fn is_failing(&self) -> bool {
        self.batches.values().any(|batch| batch.failures > 0)
    }

    /// Returns whether the answer to a batch is still of use.
    pub(super) fn awaits(&self, id: BatchId) -> bool {
        self.batches.contains_key(&id)
    }

    /// Takes the page that follows [`Schedule::read_position`].
    pub(super) fn add_page(&mut self, page: FeedPage) {
        for change in page.changes {
            let is_passed = self.cursors.get(&lane_of(&change.row.key)).is_none_or(|cursor| change.position <= *cursor);
            let came_from_there = change.row.origin.as_ref().is_some_and(|origin| ReaderId::of(origin) == self.reader)
                || (self.writes_back.is_some() && change.row.migration == self.writes_back);
            // The changes of lifecycle stay local. Only a removal needs a call: a notice that marks the replica.
            let row = &change.row;
            let stays_local = row.subscribers_only || (row.cause.is_some() && row.event != FeedEvent::Removed);
            if !is_passed && !stays_local && (!came_from_there || Bug::ReplicaShippedBack.is_planted()) {
                self.add_change(change);
            }
        }
        // The cursor must also pass the skipped changes, or the feed would never be trimmed.
        if page.reached > self.read && !self.window.contains_key(&page.reached.sequence) {
            self.window_bytes += WINDOW_ENTRY_BYTES;
            let entry = WindowEntry { position: page.reached, is_open: false, bytes: WINDOW_ENTRY_BYTES };
            self.window.insert(page.reached.sequence, entry);
        }
        self.read = self.read.max(page.reached);
        self.slide_window();
    }

    /// Returns the next batch to send: one whose pause is over, or else a new one.
    pub(super) fn next_shipment(&mut self, now: Instant) -> Option<Shipment> {
        let is_due = |batch: &Batch| matches!(batch.state, BatchState::Paused { until } if until <= now);
        let id = match self.batches.iter().find(|(_, batch)| is_due(batch)) {
            Some((id, _)) => *id,
            None => self.form_batch(now)?,
        };
        let batch = self.batches.get_mut(&id).expect("the batch was just found or made");
        self.attempts += 1;
        batch.attempt = self.attempts;
        batch.state = BatchState::Sent { at: now };
        let changes = batch.versions.iter().map(|pending| change_of(&pending.change)).collect();
        let bytes = batch.versions.iter().map(|pending| body_bytes(&pending.change.row) + VERSION_STATE_BYTES).sum();
        Some(Shipment { id, changes, bytes })
    }

    /// Takes the destination's answer to a batch: one outcome for each change of the shipment.
    pub(super) fn answered(&mut self, id: BatchId, outcomes: Vec<ShipOutcome>, wall: UnixMillis) {
        let Some(batch) = self.batches.remove(&id) else { return };
        assert_eq!(outcomes.len(), batch.versions.len(), "a batch has one outcome for each change");
        // Only `Delivered` proves that the destination works. The source can produce the other outcomes without a call.
        if outcomes.iter().any(|outcome| matches!(outcome, ShipOutcome::Delivered { .. })) {
            self.answered_attempt = self.answered_attempt.max(batch.attempt);
        }
        self.release_keys(&batch.versions);
        for (mut pending, outcome) in batch.versions.into_iter().zip(outcomes) {
            match outcome {
                ShipOutcome::Delivered { .. } | ShipOutcome::NothingToDo => self.settle(&pending),
                ShipOutcome::TooLarge => self.aside.push_back(pending),
                ShipOutcome::Refused(failure) => {
                    let row = &mut pending.change.row;
                    row.reason = SetAsideReason::Failed(failure.to_string());
                    row.attempts = 1;
                    row.next_try = UnixMillis(wall.0 + REFUSED_RETRY_PAUSES.start.as_millis() as u64);
                    self.aside.push_back(pending);
                }
            }
        }
    }

    /// Notes that a batch got no answer. The cursor cannot pass the batch, which is sent again after a pause.
    ///
    /// One bad version may be the cause. So the batch is cut in two at each failure. A batch that keeps failing is set
    /// aside, but only if the destination has answered an attempt that began after the batch's first one. The versions
    /// of such a batch are then sent one by one.
    pub(super) fn failed(&mut self, id: BatchId, now: Instant) {
        let Some(mut batch) = self.batches.remove(&id) else { return };
        batch.failures = batch.failures.saturating_add(1);
        batch.state = BatchState::Paused { until: now + growing_pause(&BATCH_RETRY_PAUSES, batch.failures) };
        if batch.failures >= BATCH_FAILURES_MAX && self.answered_attempt > batch.first_attempt {
            return self.set_aside(batch);
        }
        if self.batches.len() + 2 <= 2 * BATCHES_PER_FEED_MAX
            && let Some(middle) = middle_between_keys(&batch.versions)
        {
            let versions = batch.versions.split_off(middle);
            self.insert_batch(Batch { versions, ..batch });
        }
        self.batches.insert(id, batch);
    }

    /// Sets a slow batch aside if a later batch has overtaken it. If no batch gets through at all, the problem is
    /// the destination, so nothing is set aside.
    pub(super) fn set_slow_batches_aside(&mut self, now: Instant) {
        let is_slow = |batch: &Batch| self.slow_at(batch).is_some_and(|at| at <= now);
        let slow: Vec<BatchId> = self.batches.iter().filter(|(_, batch)| is_slow(batch)).map(|(id, _)| *id).collect();
        for id in slow {
            let batch = self.batches.remove(&id).expect("the batch was just found");
            self.set_aside(batch);
        }
    }

    /// Returns the time at which a pause ends or a batch becomes slow.
    pub(super) fn next_timer(&self) -> Option<Instant> {
        let timer = |batch: &Batch| match batch.state {
            BatchState::Paused { until } => Some(until),
            BatchState::Sent { .. } => self.slow_at(batch),
        };
        self.batches.values().filter_map(timer).min()
    }

    pub(super) fn has_progress(&self) -> bool {
        !self.aside.is_empty() || self.cursor_moves().next().is_some()
    }

    /// Returns the command that stores the progress, without bucket and reader. Call [`Schedule::stored`] after the
    /// shard has applied the command, and before you ask for the next one.
    pub(super) fn progress(&self) -> AdvanceReader {
        let set_aside = self.aside.iter().take(SET_ASIDE_PER_COMMAND_MAX).map(|pending| pending.change.clone());
        AdvanceReader {
            cursors: self.cursor_moves().collect(),
            set_aside: set_aside.collect(),
            ..AdvanceReader::default()
        }
    }

    /// Notes that the shard has applied a command from [`Schedule::progress`].
    pub(super) fn stored(&mut self, progress: &AdvanceReader) {
        self.cursors.extend(progress.cursors.iter().map(|moved| (moved.lane, moved.to)));
        for pending in self.aside.drain(..progress.set_aside.len()).collect::<Vec<_>>() {
            self.settle(&pending);
        }
    }

    fn cursor_moves(&self) -> impl Iterator<Item = CursorMove> {
        let to = if Bug::CursorBeforeAck.is_planted() { self.read } else { self.settled };
        self.cursors
            .iter()
            .filter(move |(_, cursor)| **cursor < to)
            .map(move |(lane, _)| CursorMove { lane: *lane, to })
    }

    fn add_change(&mut self, FollowedChange { position, row, .. }: FollowedChange) {
        let bytes = WINDOW_ENTRY_BYTES + 3 * row.key.as_bytes().len();
        self.window_bytes += bytes;
        self.window.insert(position.sequence, WindowEntry { position, is_open: true, bytes });
        if !self.waiting.contains_key(&row.key) && !self.busy.contains(&row.key) {
            self.ready.push_back(row.key.clone());
        }
        let pending = self.waiting.entry(row.key.clone()).or_default().entry(row.order).or_insert_with(|| {
            let reason = SetAsideReason::Slow;
            let aside = SetAsideRow { event: row.event, time: row.time, reason, ..SetAsideRow::default() };
            Pending { change: SetAsideChange { key: row.key, order: row.order, row: aside }, sequences: Vec::new() }
        });
        pending.sequences.push(position.sequence);
        let merged = &mut pending.change.row;
        merged.sequence = position.sequence;
        merged.size = row.size;
        // A new version whose tags change afterwards is still new to the destination.
        if row.event != FeedEvent::Changed {
            merged.event = row.event;
        }
    }

    fn form_batch(&mut self, now: Instant) -> Option<BatchId> {
        if self.ready.is_empty() || self.batches.len() >= BATCHES_PER_FEED_MAX {
            return None;
        }
        let (mut versions, mut bytes) = (Vec::new(), 0);
        let has_room = |versions: &[Pending], bytes| versions.len() < BATCH_CHANGES_MAX && bytes < BATCH_BYTES_WANTED;
        while has_room(&versions, bytes)
            && let Some(key) = self.ready.pop_front()
        {
            let of_key = self.waiting.get_mut(&key).expect("a ready key has waiting versions");
            while has_room(&versions, bytes)
                && let Some((_, pending)) = of_key.pop_first()
            {
                bytes += body_bytes(&pending.change.row);
                versions.push(pending);
            }
            if of_key.is_empty() {
                self.waiting.remove(&key);
            }
            self.busy.insert(key);
        }
        let state = BatchState::Sent { at: now };
        Some(self.insert_batch(Batch { versions, state, first_attempt: self.attempts + 1, attempt: 0, failures: 0 }))
    }

    fn insert_batch(&mut self, batch: Batch) -> BatchId {
        self.last_batch += 1;
        self.batches.insert(BatchId(self.last_batch), batch);
        BatchId(self.last_batch)
    }

    /// Returns the time from which a batch counts as slow. Returns `None` if no later batch has overtaken it.
    fn slow_at(&self, batch: &Batch) -> Option<Instant> {
        match batch.state {
            BatchState::Sent { at } if self.cancels_slow_batches && self.answered_attempt > batch.attempt => {
                Some(at + BATCH_SLOW_AFTER)
            }
            _ => None,
        }
    }

    fn set_aside(&mut self, batch: Batch) {
        self.release_keys(&batch.versions);
        self.aside.extend(batch.versions);
    }

    fn release_keys(&mut self, versions: &[Pending]) {
        for Pending { change, .. } in versions {
            if self.busy.remove(&change.key) && self.waiting.contains_key(&change.key) {
                self.ready.push_back(change.key.clone());
            }
        }
    }

    fn settle(&mut self, pending: &Pending) {
        for sequence in &pending.sequences {
            self.window.get_mut(sequence).expect("an open change is in the window").is_open = false;
        }
        self.slide_window();
    }

    fn slide_window(&mut self) {
        while let Some(first) = self.window.first_entry().filter(|first| !first.get().is_open) {
            let entry = first.remove();
            self.window_bytes -= entry.bytes;
            self.settled = entry.position;
        }
    }
}

/// Returns the bytes that a change may add to the body of a batch.
fn body_bytes(row: &SetAsideRow) -> u64 {
    if row.event != FeedEvent::Removed && row.size <= BATCHED_BODY_BYTES_MAX { row.size } else { 0 }
}

/// Returns the index nearest to the middle at which a new key begins; `None` if all versions have one key.
fn middle_between_keys(versions: &[Pending]) -> Option<usize> {
    let begins_key = |index: &usize| versions[*index - 1].change.key != versions[*index].change.key;
    (1..versions.len()).filter(begins_key).min_by_key(|index| index.abs_diff(versions.len() / 2))
}
