//! Scrub: reads every record of the disk and verifies it.
//!
//! # Invariants
//! All damage is reported (invariant S6 in `docs/internals/invariants.md`). If a header is damaged, the segment's bytes
//! no longer show which fragments are affected. The scrub then asks the index which fragments are in the damaged range,
//! and reads each of them separately. A damaged record is reported only if the fragment has no newer record.
//!
//! A read error may be transient, so a fragment counts as damaged only after a second read has failed too.
//!
//! # Crash
//! The progress is stored in the index. After a crash the scrub may read some records again.

use std::collections::VecDeque;
use std::ops::Range;

use cairn_journal::{Damage, FileId, Position, ReadJournalError, Replay, ReplayDepth, ReplayStep};
use cairn_runtime::kv::KvRead;
use cairn_types::{FragmentId, Label, UnixMillis};

use crate::batch::Change;
use crate::error::GetError;
use crate::keys;
use crate::limits::SCRUB_ROWS_PER_READ;
use crate::recovery::change_of;
use crate::rows::{FragmentRow, ScrubRow, decode};
use crate::store::FragmentStore;

/// Result of one step, which reads and verifies one record. The caller may pause between steps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ScrubStep {
    /// The record is either undamaged or no longer needed.
    Good {
        /// Bytes that were read.
        bytes: u64,
    },
    /// A fragment that the disk should have is damaged.
    BadFragment {
        /// The bucket, object key and run that the blob was written for.
        label: Label,
        id: FragmentId,
    },
    /// The device could not read a fragment. Call [`FragmentStore::read_again`] later to see whether the error
    /// persists.
    Unreadable(FragmentId),
    /// Damage that cannot be attributed to one fragment, such as a bad header. Later steps report the affected
    /// fragments.
    Damage(Damage),
}

/// Progress of the scrub of a disk. A *round* is one pass of the scrub over all segments.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ScrubProgress {
    /// Where to continue; `None` between two rounds.
    pub next: Option<Position>,
    /// Start of the current round, or of the last round if none is running. 0 before the first round.
    pub began: UnixMillis,
    /// When the last complete round ended; 0 if there was none.
    pub ended: UnixMillis,
    /// Bytes read in this round.
    pub bytes: u64,
    /// Whether a segment before `next` was left unread. Such a round never counts as complete.
    pub has_skipped: bool,
}

/// A running scrub of one segment.
pub struct Scrub<'a> {
    store: &'a FragmentStore,
    segment: FileId,
    replay: Replay,
    next: Position,
    /// The record that `replay` returned last. If its payload is damaged, `replay` reports that only in the next step,
    /// without saying which fragment is affected.
    last: Option<Change>,
    /// Results that the caller has not fetched yet.
    ready: VecDeque<ScrubStep>,
}

impl FragmentStore {
    /// Returns the segments in the order in which they should be scrubbed.
    pub fn scrub_segments(&self) -> Vec<FileId> {
        self.journal.files()
    }

    /// Starts to scrub a segment. `from` is a position that [`Scrub::next_flush`] returned, or offset 0.
    pub fn scrub(&self, from: Position) -> Result<Scrub<'_>, GetError> {
        let replay = self.journal.replay_file(from, ReplayDepth::Whole).map_err(GetError::Read)?;
        Ok(Scrub { store: self, segment: from.file, replay, next: from, last: None, ready: VecDeque::new() })
    }

    /// Returns the progress of the scrub. It survives restarts.
    pub fn scrub_progress(&self) -> ScrubProgress {
        let row = self.index.tables(|tables| tables.scrub);
        let next = Position { file: FileId(row.file), offset: row.offset };
        ScrubProgress {
            next: (row.file != 0).then_some(next),
            began: UnixMillis(row.began_ms),
            ended: UnixMillis(row.ended_ms),
            bytes: row.bytes,
            has_skipped: row.has_skipped,
        }
    }

    /// Stores the progress of the scrub.
    pub async fn set_scrub_progress(&self, progress: ScrubProgress) -> Result<(), GetError> {
        let row = ScrubRow {
            file: progress.next.map_or(0, |next| next.file.0),
            offset: progress.next.map_or(0, |next| next.offset),
            began_ms: progress.began.0,
            ended_ms: progress.ended.0,
            bytes: progress.bytes,
            has_skipped: progress.has_skipped,
        };
        self.applier.apply(vec![Change::ScrubProgress(row)]).await.map_err(GetError::Mark)
    }

    /// Reads a fragment again after [`ScrubStep::Unreadable`]. If the device fails again, the fragment is marked as
    /// damaged.
    pub async fn read_again(&self, id: FragmentId) -> Result<Option<ScrubStep>, GetError> {
        let Some(row) = self.index.fragment(id).await.map_err(GetError::Index)? else { return Ok(None) };
        match self.examine(id, &row).await? {
            Some(ScrubStep::Unreadable(_)) => self.bad_fragment(id, &row).await,
            found => Ok(found),
        }
    }

    /// Reads every fragment of `segment`, and marks those that do not match their digests.
    pub(crate) async fn mark_damaged_in(&self, segment: FileId) -> Result<(), GetError> {
        for (id, row) in self.fragments_in(segment, 0..u64::MAX).await? {
            self.examine(id, &row).await?;
        }
        Ok(())
    }

    /// Reads the fragments again whose records begin at `offsets` of `segment`, and marks those that fail again.
    /// Marks nothing while the whole device is away.
    pub(crate) async fn mark_unreadable_in(&self, segment: FileId, offsets: &[u64]) -> Result<(), GetError> {
        for (id, row) in self.fragments_in(segment, 0..u64::MAX).await? {
            if offsets.contains(&row.place.offset)
                && matches!(self.examine(id, &row).await?, Some(ScrubStep::Unreadable(_)))
                && self.journal.is_device_readable().await
            {
                self.mark_damaged(id, &row).await?;
            }
        }
        Ok(())
    }

    /// Reads one fragment. Returns `None` if it is good.
    async fn examine(&self, id: FragmentId, row: &FragmentRow) -> Result<Option<ScrubStep>, GetError> {
        if row.is_damaged {
            return self.bad_fragment(id, row).await;
        }
        match self.is_good(id, row).await {
            Ok(true) => Ok(None),
            Ok(false) => self.bad_fragment(id, row).await,
            Err(GetError::Read(error)) => {
                let (disk, index) = (self.index.disk(), id.index.get());
                tracing::warn!(%disk, blob = %id.blob, index, %error, "cannot read a fragment");
                Ok(row.geometry.index(index).map(|_| ScrubStep::Unreadable(id)))
            }
            Err(error) => Err(error),
        }
    }

    /// Marks a fragment as damaged and returns the result to report.
    async fn bad_fragment(&self, id: FragmentId, row: &FragmentRow) -> Result<Option<ScrubStep>, GetError> {
        self.mark_damaged(id, row).await?;
        let index = row.geometry.index(id.index.get());
        Ok(index.map(|_| ScrubStep::BadFragment { label: row.label.clone(), id }))
    }

    /// Returns the fragments whose current records are in `segment` and begin in `range`.
    async fn fragments_in(
        &self,
        segment: FileId,
        range: Range<u64>,
    ) -> Result<Vec<(FragmentId, FragmentRow)>, GetError> {
        let mut found = Vec::new();
        let mut start = keys::table_start(keys::FRAGMENTS).to_vec();
        loop {
            let (from, range) = (start.clone(), range.clone());
            let page = self.index.read(move |view| page_in(view, &from, segment, &range)).await;
            let page = page.map_err(GetError::Index)?;
            found.extend(page.found);
            match page.next {
                Some(next) => start = next,
                None => return Ok(found),
            }
        }
    }
}

/// Result of scanning some index rows. `next` is the row key at which the scan continues, or `None` at the end of the
/// table.
struct Page {
    found: Vec<(FragmentId, FragmentRow)>,
    next: Option<Vec<u8>>,
}

fn page_in(view: &dyn KvRead, start: &[u8], segment: FileId, range: &Range<u64>) -> std::io::Result<Page> {
    let end = keys::table_end(keys::FRAGMENTS);
    let (mut found, mut last, mut seen) = (Vec::new(), None, 0);
    for row in view.scan(start..&end[..]).take(SCRUB_ROWS_PER_READ) {
        let (name, value) = row?;
        let row: FragmentRow = decode(value)?;
        let id = keys::fragment_of_row(&name).ok_or_else(|| std::io::Error::from(std::io::ErrorKind::InvalidData))?;
        if row.file() == segment && range.contains(&row.place.offset) {
            found.push((id, row));
        }
        seen += 1;
        last = Some(name);
    }
    // Appending a zero byte gives the smallest key that sorts after `last`.
    let next = last.filter(|_| seen == SCRUB_ROWS_PER_READ).map(|last| [&last[..], &[0]].concat());
    Ok(Page { found, next })
}

/// Returns the range of offsets in the segment at which the damaged records may begin.
fn range_of(damage: &Damage) -> Range<u64> {
    match damage {
        Damage::FileHeader(_) | Damage::Purpose(..) => 0..u64::MAX,
        Damage::Flushes { range, .. } => range.clone(),
        Damage::Record { position, end } => position.offset..*end,
        Damage::Payload(position) => position.offset..position.offset + 1,
    }
}

impl Scrub<'_> {
    /// Returns the next result, or `None` at the end of the segment or when the segment was deleted meanwhile.
    pub async fn next(&mut self) -> Result<Option<ScrubStep>, GetError> {
        loop {
            if let Some(found) = self.ready.pop_front() {
                return Ok(Some(found));
            }
            let step = match self.replay.next().await {
                // The segment was deleted, and its disk space may hold other data by now.
                _ if !self.store.journal.has(self.segment) => return Ok(None),
                Ok(Some(step)) => step,
                Ok(None) => return Ok(None),
                Err(error) => return self.unreadable(error).await,
            };
            match step {
                ReplayStep::Record(record) => {
                    let Some(change) = change_of(&record) else {
                        let position = record.place.position;
                        self.damaged(Damage::Record { position, end: record.place.end() }).await?;
                        continue;
                    };
                    self.last = Some(change);
                    if record.payload.is_some() {
                        self.ready.push_back(ScrubStep::Good { bytes: record.place.len() });
                    }
                }
                ReplayStep::Damage(Damage::Payload(position)) => self.bad_payload(position).await?,
                ReplayStep::Damage(damage) => self.damaged(damage).await?,
                ReplayStep::FlushEnd(position) | ReplayStep::FileEnd(position) => self.next = position,
            }
        }
    }

    /// Returns the end of the last flush that was read completely. (A flush is a group of records that were written
    /// together.) A later scrub may continue there.
    pub fn next_flush(&self) -> Position {
        self.next
    }

    async fn bad_payload(&mut self, position: Position) -> Result<(), GetError> {
        let Some(Change::Fragment(place, lead)) = self.last.take() else {
            return self.damaged(Damage::Payload(position)).await;
        };
        let id = lead.id();
        let row = self.store.index.fragment(id).await.map_err(GetError::Index)?;
        match row.filter(|row| row.place.place().position == position) {
            Some(row) => self.ready.extend(self.store.bad_fragment(id, &row).await?),
            None => self.ready.push_back(ScrubStep::Good { bytes: place.len() }),
        }
        Ok(())
    }

    /// Reports the damage. Then reads every fragment in the damaged range, and reports those that are bad.
    async fn damaged(&mut self, damage: Damage) -> Result<(), GetError> {
        let range = range_of(&damage);
        self.ready.push_back(ScrubStep::Damage(damage));
        self.examine_all(range).await
    }

    /// Asks the index which fragments begin in `range` of the segment, and verifies them one by one.
    async fn examine_all(&mut self, range: Range<u64>) -> Result<(), GetError> {
        for (id, row) in self.store.fragments_in(self.segment, range).await? {
            self.ready.extend(self.store.examine(id, &row).await?);
        }
        Ok(())
    }

    /// Handles a failed sequential read of the segment by reading the remaining fragments one by one.
    async fn unreadable(&mut self, error: ReadJournalError) -> Result<Option<ScrubStep>, GetError> {
        tracing::error!(
            disk = %self.store.index.disk(), segment = self.segment.0, %error,
            "cannot read a segment in order: reading its fragments one by one"
        );
        self.examine_all(self.next.offset..u64::MAX).await?;
        Ok(self.ready.pop_front())
    }
}
