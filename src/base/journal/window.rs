//! Reads a file from front to back in large pieces, so that many small requests cost one disk read.
//!
//! If the device cannot read a large piece, smaller reads find out which bytes are unreadable.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::disk::{File, ReadMode, SECTOR_BYTES, is_unreadable};

/// A read buffer: the part of a file that is in memory. A request for other bytes refills the buffer from the disk.
pub(crate) struct Window {
    file: Arc<dyn File>,
    len: u64,
    /// Number of bytes to read at once. It shrinks near unreadable bytes, and then grows back to `step_max`.
    step: usize,
    step_max: usize,
    start: u64,
    bytes: Bytes,
    unreadable: OnUnreadable,
    met_unreadable: bool,
}

/// How to treat bytes that the device cannot read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OnUnreadable {
    /// Return the read error.
    Fail,
    /// Treat them like bytes beyond the end of the file.
    TreatAsMissing,
}

impl Window {
    /// Creates a window over the first `len` bytes of `file`. Each read from the disk fetches `step` bytes.
    pub(crate) fn new(file: Arc<dyn File>, len: u64, step: usize, unreadable: OnUnreadable) -> Self {
        Self { file, len, step, step_max: step, start: 0, bytes: Bytes::new(), unreadable, met_unreadable: false }
    }

    /// Returns the length of the part of the file that the window may read.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Returns whether a read has met unreadable bytes, and resets this flag.
    pub(crate) fn take_unreadable(&mut self) -> bool {
        std::mem::take(&mut self.met_unreadable)
    }

    /// Returns `len` bytes at `offset`. Returns `None` if they lie beyond the end. With `OnUnreadable::TreatAsMissing`,
    /// also returns `None` if the device cannot read them.
    pub(crate) async fn get(&mut self, offset: u64, len: usize) -> io::Result<Option<Bytes>> {
        let Some(end) = offset.checked_add(len as u64).filter(|end| *end <= self.len) else {
            return Ok(None);
        };
        if offset < self.start || end > self.start + self.bytes.len() as u64 {
            match self.read(offset, len).await {
                Err(error) if self.unreadable == OnUnreadable::TreatAsMissing && is_unreadable(&error) => {
                    self.met_unreadable = true;
                    return Ok(None);
                }
                read => self.bytes = read?,
            }
            self.start = offset;
        }
        let from = (offset - self.start) as usize;
        Ok(Some(self.bytes.slice(from..from + len)))
    }

    /// Reads at least `len` bytes at `offset`, and normally `step` bytes. If the device cannot read them, the bad
    /// sector may lie after the wanted bytes. So the read is repeated with smaller steps, down to `len`. After a good
    /// read the step grows again.
    async fn read(&mut self, offset: u64, len: usize) -> io::Result<Bytes> {
        let sector = SECTOR_BYTES as usize;
        let rest = usize::try_from(self.len - offset).unwrap_or(usize::MAX);
        loop {
            let take = len.max(self.step).min(rest);
            match self.file.read_at(offset, take, ReadMode::Direct).await {
                Err(error) if is_unreadable(&error) && take > len => {
                    self.step = if self.step > sector { (self.step / 16).max(sector) } else { 0 };
                }
                read => {
                    self.step = (self.step * 2).clamp(sector, self.step_max.max(sector));
                    return read;
                }
            }
        }
    }
}
