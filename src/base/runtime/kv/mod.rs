//! The interface to an ordered key-value engine without a write-ahead log. The engine is RocksDB in production and a
//! map in simulation.
//!
//! # Invariants
//! Each batch of writes is atomic, and batches become visible in order. A crash can lose the newest batches, but if a
//! batch survives, so do all earlier ones. All batches that were written before the last successful [`Kv::flush`]
//! survive. To recover the writes after that flush, the caller needs a log that it can replay.
//!
//! # Concurrency
//! Each key range must have only one writer at a time. The number of readers is not limited.

#[cfg(any(test, feature = "sim"))]
pub mod conformance;

use std::io;
use std::iter::Peekable;
use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use crate::limits::KV_RESERVE_BYTES_MAX;

/// One change in a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum KvWrite {
    /// Sets a key to a value.
    Put(Bytes, Bytes),
    Delete(Bytes),
    /// Removes all keys from the start (included) to the end (excluded).
    DeleteRange(Range<Bytes>),
}

/// Result of a read from memory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CachedRead {
    Found(Bytes),
    /// The key does not exist.
    Missing,
    /// The answer is not in memory, so a read from disk is needed.
    NotCached,
}

/// Key and value.
pub type KvRow = (Bytes, Bytes);

/// The rows of a scan, in the order of the scan.
pub trait KvScan: Iterator<Item = io::Result<KvRow>> {
    /// Skips the following rows whose keys begin with `prefix`. No other row may lie between the scan's position and
    /// these rows. Even a long skip costs at most a few row reads and one seek.
    fn skip_prefix(&mut self, prefix: &[u8]);
}

/// Lets a plain iterator over rows in memory serve as a scan.
impl<I: Iterator<Item = io::Result<KvRow>>> KvScan for Peekable<I> {
    fn skip_prefix(&mut self, prefix: &[u8]) {
        while self.next_if(|row| matches!(row, Ok((key, _)) if key.starts_with(prefix))).is_some() {}
    }
}

/// A consistent view of the rows. All methods except [`KvRead::get_cached`] may block, so call them only through
/// [`read`].
pub trait KvRead: Send + Sync {
    /// Looks `key` up in memory. Never blocks.
    fn get_cached(&self, key: &[u8]) -> io::Result<CachedRead>;
    /// Returns the value of `key`.
    fn get(&self, key: &[u8]) -> io::Result<Option<Bytes>>;
    /// Returns the rows with keys in `range`, in ascending order.
    fn scan<'a>(&'a self, range: Range<&[u8]>) -> Box<dyn KvScan + 'a>;
    /// Returns the rows with keys in `range`, in descending order.
    fn scan_back<'a>(&'a self, range: Range<&[u8]>) -> Box<dyn KvScan + 'a>;
}

/// A function that reads from a view and may block.
pub type ReadWork = Box<dyn FnOnce(&dyn KvRead) + Send + 'static>;

/// An open key-value engine.
#[async_trait]
pub trait Kv: Send + Sync + 'static {
    /// Looks up the latest value of `key` in memory. Never blocks. Two calls may see different states; use a
    /// [`Kv::snapshot`] to read rows that belong together.
    fn get_cached(&self, key: &[u8]) -> io::Result<CachedRead>;
    /// Runs `work` on a view of the present state, on a thread for blocking work. Use [`read`] to get a result.
    async fn run_read(&self, work: ReadWork) -> io::Result<()>;
    /// Applies `batch` atomically. All later reads see it. Waits if the engine is too busy to take writes.
    async fn write(&self, batch: Vec<KvWrite>) -> io::Result<()>;
    /// Applies `batch` without blocking. Returns `Ok(false)` and writes nothing if the engine would have to wait.
    fn try_write(&self, batch: &[KvWrite]) -> io::Result<bool>;
    /// Makes everything written before the call durable.
    async fn flush(&self) -> io::Result<()>;
    /// Returns the size of the files that hold the flushed rows.
    async fn file_bytes(&self) -> io::Result<u64>;
    /// Returns a view of the present state, which later writes do not change.
    fn snapshot(&self) -> Arc<dyn KvRead>;
    /// Starts to replace all rows in `ranges`.
    async fn begin_replace(&self, ranges: Vec<Range<Bytes>>) -> io::Result<Box<dyn Replace>>;
    /// Marks the rows as damaged, durably. An engine whose rows can be rebuilt, such as the index of a disk, is then
    /// emptied when it is opened the next time.
    async fn condemn(&self) -> io::Result<()>;
    /// Ends all background work. The engine must not be used afterwards.
    async fn close(&self);
}

/// Replaces whole ranges of rows. The change becomes visible and durable in one step, or not at all.
#[async_trait]
pub trait Replace: Send {
    /// Adds rows. Keys must be in ascending order, also from one call to the next, and must lie within the ranges.
    async fn append(&mut self, rows: Vec<KvRow>) -> io::Result<()>;
    /// Makes the new rows durable and visible. If the replacement is dropped without a commit, nothing changes.
    async fn commit(self: Box<Self>) -> io::Result<()>;
}

/// Runs `work` on a view of the present state and returns its result.
pub async fn read<T: Send + 'static>(
    kv: &dyn Kv,
    work: impl FnOnce(&dyn KvRead) -> T + Send + 'static,
) -> io::Result<T> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    kv.run_read(Box::new(move |view| {
        // The caller may have dropped the future.
        let _ = sender.send(work(view));
    }))
    .await?;
    receiver.await.map_err(|_| io::Error::other("the key-value engine abandoned a read"))
}

/// Returns the error of an engine that takes no more writes until it is opened again, for example after a flush found
/// no free file descriptor. A full device does not count, because the engine resumes by itself. Damaged rows do not
/// count either, because opening the engine again would not mend them. Never blocks.
pub fn lasting_failure(kv: &dyn Kv) -> Option<io::Error> {
    kv.try_write(&[])
        .err()
        .filter(|error| !matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::InvalidData))
}

/// Returns the free bytes that an engine needs on a device of `device_bytes`, to flush and to resume after the device
/// was full.
pub fn reserve_bytes(device_bytes: u64) -> u64 {
    // Some file systems do not know their size, and report 0.
    if device_bytes == 0 { KV_RESERVE_BYTES_MAX } else { KV_RESERVE_BYTES_MAX.min(device_bytes / 4) }
}

/// Refuses rows that are out of order or outside of the replaced ranges. RocksDB takes the new rows as sorted files,
/// and could not use a file with such rows.
pub(crate) struct ReplaceOrder {
    ranges: Vec<Range<Bytes>>,
    last: Option<Bytes>,
}

impl ReplaceOrder {
    pub(crate) fn new(ranges: Vec<Range<Bytes>>) -> Self {
        Self { ranges, last: None }
    }

    /// Checks that `key` may come next.
    pub(crate) fn check(&mut self, key: &Bytes) -> io::Result<()> {
        if self.last.as_ref().is_some_and(|last| last >= key) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "replacement rows must be sorted by key"));
        }
        if !self.ranges.iter().any(|range| range.contains(key)) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a row lies outside of the replaced ranges"));
        }
        self.last = Some(key.clone());
        Ok(())
    }
}
