//! Appends records to the segments and hands them to the index once they are durable.
//!
//! # Invariants
//! Each new record gets the next sequence number, and the records are written in that order. (Copies made by compaction
//! keep their old numbers.) A put holds one lock while it checks the disk's `Bounds` (the lowest accepted blob numbers
//! and epochs), takes a sequence number and queues its record. New bounds are queued under the same lock. So when the
//! new bounds are indexed, every fragment that was accepted under the old bounds is indexed too. The
//! same holds for a delete that names an epoch.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use cairn_journal::{Journal, JournalRecord, RecordPayload, RecordPlace, Reserve};
use cairn_types::planted::Bug;
use cairn_types::record::Record;
use cairn_types::{BlobId, Epoch, FragmentId, GroupId};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::applier::ApplierQueue;
use crate::batch::Change;
use crate::error::{PutError, WriteError};
use crate::fragment::Fragment;
use crate::lead::{Bounds, Lead, Tombstone, kind};

/// A record that is not durable yet. Its place in the segment is known only after the write.
pub(crate) enum PendingChange {
    Fragment(Lead),
    Tombstone(Tombstone),
    Bounds(Bounds),
}

impl PendingChange {
    fn at(self, place: RecordPlace) -> Change {
        match self {
            Self::Fragment(lead) => Change::Fragment(place, lead),
            Self::Tombstone(tombstone) => Change::Tombstone(place, tombstone),
            Self::Bounds(bounds) => Change::Bounds(place, bounds),
        }
    }
}

/// A journal record together with the index change to apply once the record is durable.
pub(crate) type Prepared = (JournalRecord, PendingChange);

/// Resolves when the appended records are durable and indexed, or have failed.
pub(crate) type Completion = oneshot::Receiver<Result<(), WriteError>>;

struct Order {
    /// Number given to the last record.
    sequence: u64,
    /// The bounds that were appended last.
    bounds: Bounds,
}

impl Order {
    fn next(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }
}

/// Counts a disk's appends. Both counters are 0 when the disk is opened. If `ended` is below `begun` and does not grow,
/// the device has stopped writing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Appends {
    pub begun: u64,
    /// Appends that are durable or have failed.
    pub ended: u64,
}

/// Gives each record a sequence number, and appends the records in the order of their numbers.
pub(crate) struct Pipeline {
    journal: Arc<Journal>,
    applier: Arc<ApplierQueue>,
    order: Mutex<Order>,
    begun: AtomicU64,
    ended: Arc<AtomicU64>,
}

impl Pipeline {
    pub(crate) fn new(journal: Arc<Journal>, applier: Arc<ApplierQueue>, sequence: u64, bounds: Bounds) -> Self {
        let order = Mutex::new(Order { sequence, bounds });
        Self { journal, applier, order, begun: AtomicU64::default(), ended: Arc::default() }
    }

    pub(crate) fn appends(&self) -> Appends {
        Appends { begun: self.begun.load(Ordering::Relaxed), ended: self.ended.load(Ordering::Relaxed) }
    }

    /// Appends a fragment, unless its blob number or epoch is below the disk's bounds.
    pub(crate) fn put(&self, fragment: Fragment) -> Result<Completion, PutError> {
        let mut order = self.order.lock();
        check_bounds(&order.bounds, &fragment)?;
        let lead = Lead::of(&fragment, order.next());
        let payload = RecordPayload::Covered(fragment.payload);
        let record = JournalRecord { kind: kind::FRAGMENT, head: lead.encode(), payload };
        self.append(vec![(record, PendingChange::Fragment(lead))], Reserve::Keep).map_err(PutError::Write)
    }

    /// Appends one tombstone for each of `fragments`, unless the disk knows a newer epoch of the group in `under`.
    pub(crate) fn delete(
        &self,
        fragments: &[FragmentId],
        under: Option<(GroupId, Epoch)>,
    ) -> Result<Completion, WriteError> {
        let mut order = self.order.lock();
        if under.is_some_and(|(group, epoch)| order.bounds.epochs.get(&group).is_some_and(|known| *known > epoch)) {
            return Err(WriteError::StaleEpoch);
        }
        let prepared = fragments.iter().map(|id| {
            let tombstone =
                Tombstone { sequence: order.next(), blob: id.blob, index: id.index, ..Tombstone::default() };
            let record = JournalRecord::of_head(kind::TOMBSTONE, tombstone.encode());
            (record, PendingChange::Tombstone(tombstone))
        });
        let prepared = prepared.collect();
        self.append(prepared, Reserve::Use)
    }

    /// Applies `change` to the bounds and appends the result. `indexed` is the sequence number of the bounds record in
    /// the index. That record is durable. Returns `None` and writes nothing if the bounds are unchanged and already
    /// durable.
    pub(crate) fn raise(
        &self,
        indexed: u64,
        change: impl FnOnce(&mut Bounds) -> bool,
    ) -> Result<Option<Completion>, WriteError> {
        let mut order = self.order.lock();
        let mut bounds = order.bounds.clone();
        let is_changed = change(&mut bounds);
        if !is_changed && bounds.sequence <= indexed {
            return Ok(None);
        }
        bounds.sequence = order.next();
        let record = JournalRecord::of_head(kind::BOUNDS, bounds.encode());
        let completion = self.append(vec![(record, PendingChange::Bounds(bounds.clone()))], Reserve::Use)?;
        // Enforce the new bounds at once, before they are durable. They stay in force even if the append fails. That
        // does no harm, because after a failed write the disk refuses all writes anyway.
        order.bounds = bounds;
        Ok(Some(completion))
    }

    /// Appends a copy of a record for compaction. Head and payload stay the same. The kind can change: the copy of a
    /// fragment has `kind::MOVED`.
    pub(crate) fn copy(
        &self,
        kind: u16,
        head: Bytes,
        payload: Bytes,
        pending: PendingChange,
    ) -> Result<Completion, WriteError> {
        let payload = if payload.is_empty() { RecordPayload::None } else { RecordPayload::Covered(vec![payload]) };
        self.append(vec![(JournalRecord { kind, head, payload }, pending)], Reserve::Use)
    }

    fn append(&self, prepared: Vec<Prepared>, reserve: Reserve) -> Result<Completion, WriteError> {
        self.applier.check_space()?;
        let (records, pending): (Vec<_>, Vec<_>) = prepared.into_iter().unzip();
        let (waiter, completion) = oneshot::channel();
        let applier = Arc::clone(&self.applier);
        let done = move |outcome: Result<Vec<RecordPlace>, _>| match outcome {
            Ok(places) => {
                let changes = pending.into_iter().zip(places).map(|(pending, place)| pending.at(place));
                applier.push(changes.collect(), waiter);
            }
            Err(error) => {
                // The caller may have dropped the future.
                let _ = waiter.send(Err(WriteError::from(error)));
            }
        };
        let ended = Arc::clone(&self.ended);
        self.journal.append_with(records, reserve, move |outcome| {
            ended.fetch_add(1, Ordering::Relaxed);
            done(outcome);
        })?;
        self.begun.fetch_add(1, Ordering::Relaxed);
        Ok(completion)
    }
}

fn check_bounds(bounds: &Bounds, fragment: &Fragment) -> Result<(), PutError> {
    if is_below_floor(bounds, fragment.blob) {
        return Err(PutError::FloorRefused(fragment.blob));
    }
    match bounds.epochs.get(&fragment.group) {
        Some(known) if *known > fragment.epoch && !Bug::OldEpochAccepted.is_planted() => {
            Err(PutError::StaleEpoch { group: fragment.group, known: *known, sent: fragment.epoch })
        }
        _ => Ok(()),
    }
}

/// Returns whether the blob's number is below the *floor* of the blob's session: the lowest number that the disk still
/// accepts. Such a blob can never be published.
fn is_below_floor(bounds: &Bounds, blob: BlobId) -> bool {
    match bounds.floors.get(&blob.session) {
        Some(floor) => blob.sequence.0 < *floor,
        None => blob.session < bounds.horizon,
    }
}
