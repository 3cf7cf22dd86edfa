//! Steps through the flush headers of one journal file. A *flush* is one synced write: a header, followed by records.
//! The last flush of a finished file is the *seal*, which has no records.
//!
//! # Invariants
//! An invalid header counts as the end of the file only if no valid header follows (invariant S6 in
//! docs/internals/invariants.md). A flush is written only after the previous flush is synced. So a later valid header
//! proves that the invalid flush was synced. The damage must have happened after that sync.
//!
//! The search for later headers looks only at sector starts, and accepts only headers with a valid digest. So payload
//! bytes are never mistaken for a header.
//!
//! Bytes that the device cannot read are never mistaken for an interrupted write; see [`Walk::met_unreadable`].

use std::io;
use std::ops::Range;
use std::sync::Arc;

use cairn_runtime::disk::SECTOR_BYTES;

use crate::files::OpenFile;
use crate::flush::{FLUSH_HEADER_BYTES, FlushHeader};
use crate::limits::REPLAY_WINDOW_BYTES;
use crate::window::{OnUnreadable, Window};

/// A flush header and its offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FlushAt {
    pub(crate) offset: u64,
    pub(crate) header: FlushHeader,
}

impl FlushAt {
    pub(crate) const fn end(&self) -> u64 {
        self.offset + self.header.len
    }
}

/// Result of one step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    /// A flush with a valid header.
    Flush(FlushAt),
    /// The seal at the proper end of the file.
    Seal(FlushAt),
    /// A range without a valid flush header. A valid header follows after it.
    Damaged(Range<u64>),
    /// From this offset on there is no valid header.
    NoMoreHeaders(u64),
}

/// A walk over the flushes of a file. Flushes are numbered consecutively.
pub(crate) struct Walk {
    file: Arc<OpenFile>,
    window: Window,
    unreadable: OnUnreadable,
    at: u64,
    /// Number that the flush at `at` must have; `None` if unknown, because the walk skipped earlier flushes.
    number: Option<u64>,
    met_unreadable: bool,
}

impl Walk {
    /// Starts at the first flush of `file` and ignores everything after the first `len` bytes. Each read from the disk
    /// fetches `step` bytes.
    pub(crate) fn new(file: Arc<OpenFile>, len: u64, step: usize, unreadable: OnUnreadable) -> Self {
        let window = Window::new(Arc::clone(&file.file), len, step, unreadable);
        Self { file, window, unreadable, at: SECTOR_BYTES, number: Some(1), met_unreadable: false }
    }

    /// Moves the start to `at`, where a flush is known to begin.
    pub(crate) fn starting_at(mut self, at: u64) -> Self {
        if at > SECTOR_BYTES {
            self.at = at;
            self.number = None;
        }
        self
    }

    /// Returns the read buffer. After `next` has returned a flush, the caller reads its records through this buffer.
    pub(crate) fn window(&mut self) -> &mut Window {
        &mut self.window
    }

    /// Returns whether the last step met bytes that the device cannot read. Such bytes might belong to a synced flush,
    /// so `NoMoreHeaders` then does not prove that the file ends there.
    pub(crate) fn met_unreadable(&self) -> bool {
        self.met_unreadable
    }

    /// Returns the number for a new flush at the present offset.
    pub(crate) fn next_number(&self) -> u64 {
        self.number.unwrap_or(1)
    }

    /// Returns the next step. Must not be called again after `Seal` or `NoMoreHeaders`.
    pub(crate) async fn next(&mut self) -> io::Result<Step> {
        self.window.take_unreadable();
        self.met_unreadable = false;
        if let Some(header) = self.header_at(self.at).await?
            && self.number.is_none_or(|number| number == header.number)
        {
            return Ok(self.pass(header));
        }
        let from = self.at;
        match self.search().await? {
            Some(found) => {
                self.at = found;
                self.number = None;
                Ok(Step::Damaged(from..found))
            }
            None => Ok(Step::NoMoreHeaders(from)),
        }
    }

    /// Moves past the flush that `header` describes, and returns that flush as a step.
    fn pass(&mut self, header: FlushHeader) -> Step {
        let flush = FlushAt { offset: self.at, header };
        self.at = flush.end();
        self.number = Some(header.number + 1);
        if header.is_seal { Step::Seal(flush) } else { Step::Flush(flush) }
    }

    async fn header_at(&mut self, offset: u64) -> io::Result<Option<FlushHeader>> {
        let Some(bytes) = self.window.get(offset, FLUSH_HEADER_BYTES as usize).await? else {
            return Ok(None);
        };
        let header = FlushHeader::decode(&bytes, self.file.salt, offset);
        Ok(header.filter(|header| header.len <= self.window.len() - offset))
    }

    /// Searches for the next valid header after the current offset.
    async fn search(&mut self) -> io::Result<Option<u64>> {
        let len = self.window.len();
        let mut window = Window::new(Arc::clone(&self.file.file), len, REPLAY_WINDOW_BYTES, self.unreadable);
        let mut at = self.at + SECTOR_BYTES;
        let mut found = None;
        while found.is_none() && at + FLUSH_HEADER_BYTES <= len {
            let bytes = window.get(at, FLUSH_HEADER_BYTES as usize).await?;
            let header = bytes.and_then(|bytes| FlushHeader::decode(&bytes, self.file.salt, at));
            let is_later = |header: FlushHeader| self.number.is_none_or(|number| header.number > number);
            found = header.is_some_and(is_later).then_some(at);
            at += SECTOR_BYTES;
        }
        self.met_unreadable = self.window.take_unreadable() || window.take_unreadable();
        Ok(found)
    }
}
