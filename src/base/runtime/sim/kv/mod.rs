//! A key-value engine in memory. A crash loses writes that were not flushed.
//!
//! # Invariants
//! As required by [`crate::kv`], a crash keeps all flushed batches of writes. Of the unflushed batches, only the oldest
//! survive. [`KvCrash`] selects how many.

use std::collections::BTreeMap;
use std::io;
use std::ops::{Bound, Range};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;

use super::Random;
use crate::kv::{CachedRead, Kv, KvRead, KvRow, KvScan, KvWrite, ReadWork, Replace};

/// Maximum number of unflushed batches. Beyond this number the engine flushes by itself, as RocksDB does when its write
/// buffer is full.
const UNFLUSHED_BATCHES_MAX: usize = 16_384;

type Rows = BTreeMap<Bytes, Bytes>;

/// How many of the unflushed batches survive a crash.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KvCrash {
    /// None.
    LoseUnflushed,
    /// All.
    KeepUnflushed,
    /// The oldest batches, as many as the number says.
    Keep(usize),
    /// A random number of the oldest batches, drawn from this seed.
    Random(u64),
}

/// A simulated engine. Clones refer to the same engine.
#[derive(Clone, Default)]
pub struct SimKv(Arc<Mutex<Engine>>);

#[derive(Clone, Default)]
struct Engine {
    /// Grows with every crash and wipe. A `Mount` remembers this number, and its calls fail once the number has
    /// changed.
    incarnation: u64,
    rows: Arc<Rows>,
    durable: Rows,
    unflushed: Vec<Vec<KvWrite>>,
    /// Number of batches made durable so far. With this number, a flush skips the batches that a concurrent flush has
    /// already written.
    flushed: u64,
    stalled: bool,
    miss_cache_every: u32,
    cached_reads: u32,
    failing_writes: u32,
    is_full: bool,
    /// Whether `Kv::condemn` has marked the rows as damaged. The next crash then deletes all rows.
    is_condemned: bool,
}

impl SimKv {
    pub fn new() -> Self {
        Self::default()
    }

    /// Opens the engine for one process. Calls on the returned handle fail after the engine was crashed or wiped.
    pub fn mount(&self) -> Arc<dyn Kv> {
        let incarnation = self.0.lock().incarnation;
        Arc::new(Mount { engine: Arc::clone(&self.0), incarnation })
    }

    /// Returns a copy of the engine, including its unflushed batches.
    pub fn fork(&self) -> Self {
        Self(Arc::new(Mutex::new(self.0.lock().clone())))
    }

    /// Returns the number of unflushed batches.
    pub fn unflushed(&self) -> usize {
        self.0.lock().unflushed.len()
    }

    /// Crashes the engine: keeps only the batches that `crash` selects and invalidates all mounts.
    pub fn crash(&self, crash: KvCrash) {
        let mut engine = self.0.lock();
        let all = engine.unflushed.len();
        let kept = match crash {
            KvCrash::LoseUnflushed => 0,
            KvCrash::KeepUnflushed => all,
            KvCrash::Keep(count) => count.min(all),
            KvCrash::Random(seed) => Random::new(seed).index(all + 1),
        };
        engine.make_durable(kept);
        engine.unflushed.clear();
        if std::mem::take(&mut engine.is_condemned) {
            engine.durable.clear();
        }
        engine.rows = Arc::new(engine.durable.clone());
        engine.stalled = false;
        engine.incarnation += 1;
    }

    /// Deletes everything, as if the folder had been removed, and invalidates all mounts.
    pub fn wipe(&self) {
        let mut engine = self.0.lock();
        *engine = Engine { incarnation: engine.incarnation + 1, ..Engine::default() };
    }

    /// Sets whether [`Kv::try_write`] refuses all batches, as a stalled engine does.
    pub fn set_stalled(&self, stalled: bool) {
        self.0.lock().stalled = stalled;
    }

    /// Makes every `n`-th read from the cache answer [`CachedRead::NotCached`]; 0 turns this off.
    pub fn miss_cache_every(&self, n: u32) {
        self.0.lock().miss_cache_every = n;
    }

    /// Sets whether writes and flushes fail because the device is full.
    pub fn set_full(&self, is_full: bool) {
        self.0.lock().is_full = is_full;
    }

    /// Makes the next `count` writes fail without an effect.
    pub fn fail_writes(&self, count: u32) {
        self.0.lock().failing_writes = count;
    }
}

impl Engine {
    fn check(&self, incarnation: u64) -> io::Result<()> {
        if self.incarnation == incarnation {
            return Ok(());
        }
        Err(io::Error::new(io::ErrorKind::NotConnected, "the simulated engine crashed"))
    }

    fn write(&mut self, batch: Vec<KvWrite>) -> io::Result<()> {
        if super::disk::take(&mut self.failing_writes) {
            return Err(super::disk::input_output_error());
        }
        if self.is_full {
            return Err(super::disk::no_space());
        }
        apply(Arc::make_mut(&mut self.rows), &batch);
        self.unflushed.push(batch);
        if self.unflushed.len() > UNFLUSHED_BATCHES_MAX {
            self.make_durable(UNFLUSHED_BATCHES_MAX / 2);
        }
        Ok(())
    }

    /// Counts a read from the cache. Returns [`CachedRead::NotCached`] if this read must miss.
    fn count_cached_read(&mut self) -> Option<CachedRead> {
        self.cached_reads = self.cached_reads.wrapping_add(1);
        let is_miss = self.miss_cache_every != 0 && self.cached_reads.is_multiple_of(self.miss_cache_every);
        is_miss.then_some(CachedRead::NotCached)
    }

    /// Makes the oldest `count` unflushed batches durable.
    fn make_durable(&mut self, count: usize) {
        for batch in self.unflushed.drain(..count) {
            apply(&mut self.durable, &batch);
        }
        self.flushed += count as u64;
    }
}

fn apply(rows: &mut Rows, batch: &[KvWrite]) {
    for write in batch {
        match write {
            KvWrite::Put(key, value) => {
                rows.insert(key.clone(), value.clone());
            }
            KvWrite::Delete(key) => {
                rows.remove(key);
            }
            KvWrite::DeleteRange(range) => {
                let keys: Vec<Bytes> = between(rows, &range.start..&range.end).map(|(key, _)| key.clone()).collect();
                keys.iter().for_each(|key| {
                    rows.remove(key);
                });
            }
        }
    }
}

fn cached(rows: &Rows, key: &[u8]) -> CachedRead {
    rows.get(key).map_or(CachedRead::Missing, |value| CachedRead::Found(value.clone()))
}

/// Returns the rows in `range`. A range that ends before it starts is empty.
fn between<'a>(
    rows: &'a Rows,
    range: Range<&[u8]>,
) -> impl DoubleEndedIterator<Item = (&'a Bytes, &'a Bytes)> + use<'a> {
    let end = range.end.max(range.start);
    rows.range::<[u8], _>((Bound::Included(range.start), Bound::Excluded(end)))
}

struct Mount {
    engine: Arc<Mutex<Engine>>,
    incarnation: u64,
}

impl Mount {
    fn with<T>(&self, work: impl FnOnce(&mut Engine) -> io::Result<T>) -> io::Result<T> {
        let mut engine = self.engine.lock();
        engine.check(self.incarnation)?;
        work(&mut engine)
    }

    fn view(&self) -> Snapshot {
        Snapshot { rows: Arc::clone(&self.engine.lock().rows), engine: Arc::clone(&self.engine) }
    }
}

#[async_trait]
impl Kv for Mount {
    fn get_cached(&self, key: &[u8]) -> io::Result<CachedRead> {
        self.with(|engine| Ok(engine.count_cached_read().unwrap_or_else(|| cached(&engine.rows, key))))
    }

    async fn run_read(&self, work: ReadWork) -> io::Result<()> {
        self.with(|_| Ok(()))?;
        let view = self.view();
        tokio::task::yield_now().await;
        work(&view);
        Ok(())
    }

    async fn write(&self, batch: Vec<KvWrite>) -> io::Result<()> {
        self.with(|engine| engine.write(batch))?;
        tokio::task::yield_now().await;
        self.with(|_| Ok(()))
    }

    fn try_write(&self, batch: &[KvWrite]) -> io::Result<bool> {
        self.with(|engine| {
            if engine.stalled {
                return Ok(false);
            }
            engine.write(batch.to_vec()).map(|()| true)
        })
    }

    async fn flush(&self) -> io::Result<()> {
        let covered = self.with(|engine| Ok(engine.flushed + engine.unflushed.len() as u64))?;
        tokio::task::yield_now().await;
        self.with(|engine| {
            if engine.is_full {
                return Err(super::disk::no_space());
            }
            let count = covered.saturating_sub(engine.flushed) as usize;
            engine.make_durable(count);
            Ok(())
        })
    }

    async fn file_bytes(&self) -> io::Result<u64> {
        self.with(|engine| Ok(engine.durable.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum()))
    }

    fn snapshot(&self) -> Arc<dyn KvRead> {
        Arc::new(self.view())
    }

    async fn begin_replace(&self, ranges: Vec<Range<Bytes>>) -> io::Result<Box<dyn Replace>> {
        self.with(|_| Ok(()))?;
        let deletes = ranges.iter().cloned().map(KvWrite::DeleteRange).collect();
        Ok(Box::new(Replacement {
            mount: Self { engine: Arc::clone(&self.engine), incarnation: self.incarnation },
            order: crate::kv::ReplaceOrder::new(ranges),
            batch: deletes,
        }))
    }

    async fn condemn(&self) -> io::Result<()> {
        self.with(|engine| {
            engine.is_condemned = true;
            Ok(())
        })
    }

    async fn close(&self) {}
}

struct Snapshot {
    rows: Arc<Rows>,
    engine: Arc<Mutex<Engine>>,
}

impl KvRead for Snapshot {
    fn get_cached(&self, key: &[u8]) -> io::Result<CachedRead> {
        let miss = self.engine.lock().count_cached_read();
        Ok(miss.unwrap_or_else(|| cached(&self.rows, key)))
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Bytes>> {
        Ok(self.rows.get(key).cloned())
    }

    fn scan<'a>(&'a self, range: Range<&[u8]>) -> Box<dyn KvScan + 'a> {
        Box::new(between(&self.rows, range).map(|(key, value)| Ok((key.clone(), value.clone()))).peekable())
    }

    fn scan_back<'a>(&'a self, range: Range<&[u8]>) -> Box<dyn KvScan + 'a> {
        Box::new(between(&self.rows, range).rev().map(|(key, value)| Ok((key.clone(), value.clone()))).peekable())
    }
}

struct Replacement {
    mount: Mount,
    order: crate::kv::ReplaceOrder,
    batch: Vec<KvWrite>,
}

#[async_trait]
impl Replace for Replacement {
    async fn append(&mut self, rows: Vec<KvRow>) -> io::Result<()> {
        for (key, value) in rows {
            self.order.check(&key)?;
            self.batch.push(KvWrite::Put(key, value));
        }
        tokio::task::yield_now().await;
        Ok(())
    }

    async fn commit(self: Box<Self>) -> io::Result<()> {
        let Self { mount, batch, .. } = *self;
        tokio::task::yield_now().await;
        // The replacement becomes durable together with all earlier batches, so the order of batches is kept.
        mount.with(|engine| {
            engine.write(batch)?;
            let all = engine.unflushed.len();
            engine.make_durable(all);
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests;
