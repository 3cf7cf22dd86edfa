//! A *replay* reads the records of some files in the order in which they were appended.
//!
//! A file is a series of *flushes* (groups of records that were written together). A finished file ends with a *seal*.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::{Damage, ReadJournalError};
use crate::files::OpenFile;
use crate::limits::{REPLAY_WINDOW_BYTES, WALK_WINDOW_BYTES};
use crate::options::PayloadCheck;
use crate::position::{Position, RecordPlace};
use crate::read::{Found, Records};
use crate::walk::{FlushAt, Step, Walk};
use crate::window::OnUnreadable;

/// How much of each record is read and verified.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReplayDepth {
    /// Only the headers of each record: the journal's frame and the caller's head.
    Heads,
    /// Payloads, too.
    Whole,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplayedRecord {
    pub place: RecordPlace,
    /// The record type, as defined by the user of the journal.
    pub kind: u16,
    /// The verified head.
    pub head: Bytes,
    /// The verified payload. `None` if it is damaged, or if it was not read because of [`ReplayDepth::Heads`].
    pub payload: Option<Bytes>,
}

/// One step of a replay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplayStep {
    Record(ReplayedRecord),
    /// A flush ends here. A later replay may start at this position.
    FlushEnd(Position),
    /// The seal of the file is at this position. No more records follow in this file.
    FileEnd(Position),
    /// Unreadable data. If only a payload is damaged, this step follows a `Record` step with `payload: None`.
    Damage(Damage),
}

/// Reads files one after the other without blocking the journal. If a file is released (given up for reuse) during the
/// replay, the replay might report damage or a read error.
pub struct Replay {
    files: VecDeque<(Arc<OpenFile>, u64)>,
    depth: ReplayDepth,
    check: PayloadCheck,
    unreadable: OnUnreadable,
    walk: Option<FileWalk>,
    /// Steps that the caller has not fetched yet.
    ready: VecDeque<ReplayStep>,
}

struct FileWalk {
    file: Arc<OpenFile>,
    walk: Walk,
    flush: Option<(FlushAt, Records)>,
    /// Whether the file was sealed when the walk began.
    is_sealed: bool,
}

impl Replay {
    /// Creates a replay of `files`. Each file is read from the given offset, at which a flush must begin. Offset 0
    /// stands for the first flush.
    pub(crate) fn new(files: VecDeque<(Arc<OpenFile>, u64)>, depth: ReplayDepth, check: PayloadCheck) -> Self {
        Self { files, depth, check, unreadable: OnUnreadable::Fail, walk: None, ready: VecDeque::new() }
    }

    /// Makes the replay report bytes that the device cannot read as damage, and continue after them. By default, such
    /// bytes end the replay with an error.
    pub fn past_unreadable(mut self) -> Self {
        self.unreadable = OnUnreadable::TreatAsMissing;
        self
    }

    /// Returns the next step, or `None` at the end.
    ///
    /// # Cancel safety
    /// Not cancel-safe: a step may be lost.
    pub async fn next(&mut self) -> Result<Option<ReplayStep>, ReadJournalError> {
        loop {
            if let Some(step) = self.ready.pop_front() {
                return Ok(Some(step));
            }
            if self.walk.is_none() && !self.open_next().await? {
                return Ok(None);
            }
            let Some(mut walk) = self.walk.take() else { continue };
            let at = Position { file: walk.file.id, offset: 0 };
            let goes_on = self.advance(&mut walk).await.map_err(|source| ReadJournalError::Io { at, source })?;
            if goes_on {
                self.walk = Some(walk);
            }
        }
    }

    async fn open_next(&mut self) -> Result<bool, ReadJournalError> {
        let Some((file, from)) = self.files.pop_front() else {
            return Ok(false);
        };
        let at = Position { file: file.id, offset: from };
        let durable_end = file.durable_end();
        let len = file.file.len().await.map_err(|source| ReadJournalError::Io { at, source })?.min(durable_end);
        let step = match self.depth {
            ReplayDepth::Heads => WALK_WINDOW_BYTES,
            ReplayDepth::Whole => REPLAY_WINDOW_BYTES,
        };
        let walk = Walk::new(Arc::clone(&file), len, step, self.unreadable).starting_at(from);
        self.walk = Some(FileWalk { file, walk, flush: None, is_sealed: durable_end == u64::MAX });
        Ok(true)
    }

    /// Handles one record, or one flush header between records. Returns `false` at the end of the file.
    async fn advance(&mut self, walk: &mut FileWalk) -> io::Result<bool> {
        let Some((flush, mut records)) = walk.flush.take() else {
            return self.next_flush(walk).await;
        };
        match records.next(&walk.file, walk.walk.window()).await? {
            Some(Ok(found)) => {
                self.take_record(&found, walk).await?;
                walk.flush = Some((flush, records));
            }
            Some(Err(damage)) => {
                self.ready.push_back(ReplayStep::Damage(damage));
                walk.flush = Some((flush, records));
            }
            None => {
                let end = Position { file: walk.file.id, offset: flush.end() };
                self.ready.push_back(ReplayStep::FlushEnd(end));
            }
        }
        Ok(true)
    }

    async fn next_flush(&mut self, walk: &mut FileWalk) -> io::Result<bool> {
        let file = walk.file.id;
        match walk.walk.next().await? {
            Step::Flush(flush) => walk.flush = Some((flush, Records::of(flush))),
            Step::Damaged(range) => self.ready.push_back(ReplayStep::Damage(Damage::Flushes { file, range })),
            Step::Seal(seal) => {
                self.ready.push_back(ReplayStep::FileEnd(Position { file, offset: seal.offset }));
                return Ok(false);
            }
            Step::NoMoreHeaders(from) => {
                let end = walk.walk.window().len();
                // A sealed file must end with its seal, and the file that is still being written must have valid
                // flushes up to its durable end. Any other ending is damage.
                if walk.is_sealed || from < end {
                    let range = from..end.max(from);
                    self.ready.push_back(ReplayStep::Damage(Damage::Flushes { file, range }));
                }
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn take_record(&mut self, found: &Found, walk: &mut FileWalk) -> io::Result<()> {
        let mut record =
            ReplayedRecord { place: found.place, kind: found.frame.kind, head: found.head.clone(), payload: None };
        let mut damage = None;
        if self.depth == ReplayDepth::Whole || found.place.payload_len == 0 {
            match found.payload(&walk.file, walk.walk.window(), &self.check).await? {
                Ok(payload) => record.payload = Some(payload),
                Err(found) => damage = Some(ReplayStep::Damage(found)),
            }
        }
        self.ready.push_back(ReplayStep::Record(record));
        self.ready.extend(damage);
        Ok(())
    }
}
