//! Compaction: copies the live records out of a segment, then deletes the segment. A record is *live* while the index
//! points to it.
//!
//! # Crash
//! The order is: sync the copies, add them to the index, flush the index, and only then delete the segment. So at
//! every moment each fragment has a valid record. A copy keeps the sequence number of its original. So if the fragment
//! is deleted during the compaction, the tombstone (the record of the delete) deletes both the original and the copy.
//!
//! # Concurrency
//! One compaction runs at a time. Puts, reads and deletes continue and get at least half of the disk's time.

use bytes::Bytes;
use cairn_journal::{
    Damage, FileId, Head, Position, ReadJournalError, RecordPlace, ReplayDepth, ReplayStep, ReplayedRecord,
};
use cairn_runtime::disk::ReadMode;
use cairn_runtime::{Clock, Instant, boxed};
use cairn_types::FragmentId;

use crate::batch::Change;
use crate::error::{CompactError, WriteError};
use crate::lead::kind;
use crate::limits::{
    BATCH_CHANGES_MAX, COMPACTION_BYTES_IN_FLIGHT, COMPACTION_FAILED_READS_MAX, COMPACTION_LIVE_PERCENT,
    COMPACTION_LIVE_PERCENT_WHEN_SHORT,
};
use crate::pipeline::{Completion, PendingChange};
use crate::recovery::change_of;
use crate::store::FragmentStore;
use crate::usage::SegmentUsage;

/// Result of a compaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Compacted {
    pub moved_records: u64,
    /// Bytes of the moved records, payloads included.
    pub moved_bytes: u64,
}

/// State of a running compaction.
struct Compaction<'a> {
    store: &'a FragmentStore,
    segment: FileId,
    clock: &'a Clock,
    /// When the compaction began or last woke up. [`Compaction::settle`] computes the length of the next pause from
    /// this time.
    resumed: Instant,
    completions: Vec<Completion>,
    bytes_in_flight: u64,
    /// The fragments that have records in the segment. After the segment is deleted, the index rows of these fragments
    /// must no longer refer to it.
    ids: Vec<FragmentId>,
    damage: Vec<Damage>,
    /// The last error from reading a live record.
    unreadable: Option<ReadJournalError>,
    done: Compacted,
}

impl FragmentStore {
    /// Returns the current threshold for compaction: a segment is worth compacting if at most this percentage of its
    /// bytes is live. The percentage is higher while the disk is nearly full. That is the case if less than one
    /// segment of space is left for new fragments.
    pub async fn compaction_live_percent(&self) -> u64 {
        let is_short = self.journal.is_nearly_full().await.unwrap_or(false);
        if is_short { COMPACTION_LIVE_PERCENT_WHEN_SHORT } else { COMPACTION_LIVE_PERCENT }
    }

    /// Returns the segments worth compacting, sorted by their percentage of live bytes, lowest first. If all live
    /// records of a segment are damaged, the segment is left out until these fragments are deleted or written again.
    pub async fn compaction_candidates(&self) -> Vec<FileId> {
        let percent = self.compaction_live_percent().await;
        let worth = |segment: &SegmentUsage| {
            segment.is_settled && segment.is_live_up_to(percent) && (!segment.is_all_damaged || segment.live_bytes == 0)
        };
        let share = |segment: &SegmentUsage| segment.live_bytes.saturating_mul(1_000) / segment.record_bytes.max(1);
        let mut segments: Vec<SegmentUsage> = self.segments().into_iter().filter(worth).collect();
        segments.sort_by_key(share);
        segments.into_iter().map(|segment| segment.segment).collect()
    }

    /// Closes the segment that is being written, so that it can be compacted. The next record starts a new segment.
    pub async fn end_segment(&self) -> Result<(), WriteError> {
        let Some(segment) = self.journal.files().last().copied() else { return Ok(()) };
        self.journal.end_file().await?;
        // All records of the segment are already queued for the index, so `Complete` is applied after them.
        self.applier.apply(vec![Change::Complete(segment)]).await
    }

    /// Moves all live records out of `segment`, then deletes the segment. Works on a full disk, too.
    ///
    /// # Cancel safety
    /// The future may be dropped at any point. Nothing is lost, and the compaction can be repeated.
    #[boxed]
    pub async fn compact(&self, segment: FileId, clock: &Clock) -> Result<Compacted, CompactError> {
        let _one = self.compacting.lock().await;
        if !self.is_settled(segment) {
            return Err(CompactError::NotSettled(segment));
        }
        let mut compaction = Compaction {
            store: self,
            segment,
            clock,
            resumed: clock.now(),
            completions: Vec::new(),
            bytes_in_flight: 0,
            ids: Vec::new(),
            damage: Vec::new(),
            unreadable: None,
            done: Compacted::default(),
        };
        compaction.move_all().await?;
        compaction.free().await?;
        Ok(compaction.done)
    }
}

impl Compaction<'_> {
    async fn move_all(&mut self) -> Result<(), CompactError> {
        let from = Position { file: self.segment, offset: 0 };
        let mut replay = self.store.journal.replay_file(from, ReplayDepth::Whole).map_err(CompactError::Read)?;
        loop {
            match replay.next().await {
                Ok(Some(ReplayStep::Record(record))) => self.record(record).await?,
                Ok(Some(ReplayStep::Damage(damage))) => self.damage.push(damage),
                Ok(Some(ReplayStep::FlushEnd(_) | ReplayStep::FileEnd(_))) => {}
                Ok(None) => break,
                Err(error) => {
                    tracing::warn!(
                        disk = %self.store.index.disk(), segment = self.segment.0, %error,
                        "cannot read a segment in order: reading its records one by one"
                    );
                    self.settle().await?;
                    self.move_one_by_one().await?;
                    break;
                }
            }
        }
        self.settle().await
    }

    /// Looks up the segment's live records in the index and moves the readable ones. Used when a sequential read of the
    /// segment fails.
    async fn move_one_by_one(&mut self) -> Result<(), CompactError> {
        let places = self.store.index.places_in(self.segment).await.map_err(CompactError::Index)?;
        let mut failed = Vec::new();
        for place in places {
            match self.store.journal.read_record(place, ReadMode::Direct).await {
                Ok((Head { kind, head }, payload)) => {
                    self.record(ReplayedRecord { place, kind, head, payload: Some(payload) }).await?;
                }
                Err(ReadJournalError::Corrupt(position)) => self.damage.push(Damage::Payload(position)),
                Err(error) => {
                    self.unreadable = Some(error);
                    failed.push(place.position.offset);
                    if failed.len() == COMPACTION_FAILED_READS_MAX {
                        break;
                    }
                }
            }
        }
        // The next sweep records the marked fragments in the metadata.
        if !failed.is_empty()
            && let Err(error) = self.store.mark_unreadable_in(self.segment, &failed).await
        {
            tracing::warn!(segment = %self.segment, %error, "cannot mark the unreadable fragments of a segment");
        }
        Ok(())
    }

    /// Moves a record if it is live. If `record.payload` is `None`, the record is damaged and is not moved; the next
    /// replay step reports the damage.
    async fn record(&mut self, record: ReplayedRecord) -> Result<(), CompactError> {
        let Some(change) = change_of(&record) else {
            self.damage.push(Damage::Record { position: record.place.position, end: record.place.end() });
            return Ok(());
        };
        self.ids.extend(change.ids());
        let Some(payload) = record.payload else { return Ok(()) };
        match change {
            Change::Fragment(place, lead) => {
                let id = lead.id();
                let row = self.store.index.fragment(id).await.map_err(CompactError::Index)?;
                if row.is_some_and(|row| row.place.place().position == place.position) {
                    self.copy(place, kind::MOVED, record.head, payload, PendingChange::Fragment(lead)).await?;
                }
            }
            Change::Tombstone(place, tombstone) => {
                let id = tombstone.id();
                if self.tombstone_is_needed(id, place.position).await? {
                    let pending = PendingChange::Tombstone(tombstone);
                    self.copy(place, kind::TOMBSTONE, record.head, payload, pending).await?;
                }
            }
            Change::Bounds(place, bounds) => {
                let current = self.store.index.tables(|tables| tables.bounds.place.place().position);
                if current == place.position {
                    self.copy(place, kind::BOUNDS, record.head, payload, PendingChange::Bounds(bounds)).await?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns whether another segment may still hold a record that this tombstone deletes. If not, removes the
    /// tombstone's index row.
    async fn tombstone_is_needed(&self, id: FragmentId, position: Position) -> Result<bool, CompactError> {
        self.apply(vec![Change::DropTombstone(id, position)]).await?;
        let row = self.store.index.tombstone(id).await.map_err(CompactError::Index)?;
        Ok(row.is_some_and(|row| row.place.place().position == position))
    }

    async fn copy(
        &mut self,
        place: RecordPlace,
        kind: u16,
        head: Bytes,
        payload: Bytes,
        pending: PendingChange,
    ) -> Result<(), CompactError> {
        if self.bytes_in_flight + place.len() > COMPACTION_BYTES_IN_FLIGHT {
            self.settle().await?;
        }
        self.bytes_in_flight += place.len();
        self.done.moved_records += 1;
        self.done.moved_bytes += place.len();
        let completion = self.store.pipeline.copy(kind, head, payload, pending);
        self.completions.push(completion.map_err(CompactError::Write)?);
        Ok(())
    }

    /// Waits until the copies are durable and indexed, then sleeps. After 100 ms of work, for example, it sleeps for
    /// 100 ms. This leaves at least half of the disk's time to other requests.
    async fn settle(&mut self) -> Result<(), CompactError> {
        for completion in std::mem::take(&mut self.completions) {
            completion.await.unwrap_or(Err(WriteError::Closed)).map_err(CompactError::Write)?;
        }
        self.bytes_in_flight = 0;
        self.clock.sleep(self.clock.now() - self.resumed).await;
        self.resumed = self.clock.now();
        Ok(())
    }

    /// Deletes the segment, unless it still holds a live record.
    async fn free(&mut self) -> Result<(), CompactError> {
        let segment = self.segment;
        let row = self.store.index.tables(|tables| tables.segments.get(&segment).cloned()).unwrap_or_default();
        if row.live_bytes > 0
            && let Some(error) = self.unreadable.take()
        {
            return Err(CompactError::Read(error));
        }
        if row.live_bytes > 0 && self.damage.is_empty() {
            return Err(CompactError::Unmoved(row.live_bytes));
        }
        if row.live_bytes > 0 {
            // The next sweep records the marked fragments in the metadata.
            if let Err(error) = self.store.mark_damaged_in(segment).await {
                tracing::warn!(%segment, %error, "cannot mark the damaged fragments of a segment");
            }
            self.apply(vec![Change::AllDamaged(segment)]).await?;
            return Err(CompactError::Damaged(std::mem::take(&mut self.damage)));
        }
        self.apply(vec![Change::Freeing(segment)]).await?;
        self.store.index.kv().flush().await.map_err(CompactError::Index)?;
        self.store.journal.release(segment).await.map_err(CompactError::Release)?;
        self.forget().await
    }

    /// Removes the segment from the index: first the references in fragment rows, then the segment's own row. A crash
    /// in between leaves the segment's row marked `is_freeing`, and the next start completes the removal.
    async fn forget(&mut self) -> Result<(), CompactError> {
        let mut ids = std::mem::take(&mut self.ids);
        ids.sort_unstable();
        ids.dedup();
        let last = ids.split_off(ids.len() - ids.len() % BATCH_CHANGES_MAX);
        for some in ids.chunks(BATCH_CHANGES_MAX) {
            self.apply(vec![Change::RecordsGone(self.segment, some.to_vec())]).await?;
        }
        self.apply(vec![Change::SegmentGone(self.segment, last)]).await
    }

    async fn apply(&self, changes: Vec<Change>) -> Result<(), CompactError> {
        self.store.applier.apply(changes).await.map_err(CompactError::Write)
    }
}

const _: () =
    assert!(COMPACTION_LIVE_PERCENT < COMPACTION_LIVE_PERCENT_WHEN_SHORT && COMPACTION_LIVE_PERCENT_WHEN_SHORT < 100);
