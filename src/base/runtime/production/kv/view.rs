//! A RocksDB snapshot for consistent reads. It keeps its database open.
#![allow(unsafe_code, reason = "`View` holds both a database and a snapshot that borrows it")]

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use rocksdb::{DB, DBRawIterator, ReadOptions, Snapshot};

use super::{cached_only, cached_read, io_error};
use crate::kv::{CachedRead, KvRead, KvRow, KvScan};
use crate::limits::{KV_SEEKS_BEFORE_STEPS, KV_STEPS_BEFORE_SEEK};

pub(super) struct View {
    // Must stay before `_db`, because fields are dropped in the order of their declaration.
    snapshot: Snapshot<'static>,
    _db: Arc<DB>,
}

impl View {
    pub(super) fn new(db: Arc<DB>) -> Self {
        // SAFETY: the reference is used by `snapshot` alone. The database lives in the heap allocation of `_db`, which
        // does not move with this value, and is freed only after `snapshot` is gone. No method hands out anything that
        // borrows for longer than `&self`.
        let borrowed: &'static DB = unsafe { &*Arc::as_ptr(&db) };
        Self { snapshot: borrowed.snapshot(), _db: db }
    }

    fn rows(&self, range: Range<&[u8]>, is_back: bool) -> Box<dyn KvScan + '_> {
        if range.start >= range.end {
            return Box::new(std::iter::empty().peekable());
        }
        let mut options = ReadOptions::default();
        options.set_iterate_lower_bound(range.start);
        options.set_iterate_upper_bound(range.end);
        let mut iterator: DBRawIterator<'_> = self.snapshot.raw_iterator_opt(options);
        if is_back {
            iterator.seek_to_last();
        } else {
            iterator.seek_to_first();
        }
        Box::new(Rows { iterator, is_back, is_over: false, seeks_in_a_row: 0 })
    }
}

impl KvRead for View {
    fn get_cached(&self, key: &[u8]) -> io::Result<CachedRead> {
        cached_read(self.snapshot.get_pinned_opt(key, cached_only()))
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Bytes>> {
        let value = self.snapshot.get_pinned(key).map_err(io_error)?;
        Ok(value.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn scan<'a>(&'a self, range: Range<&[u8]>) -> Box<dyn KvScan + 'a> {
        self.rows(range, false)
    }

    fn scan_back<'a>(&'a self, range: Range<&[u8]>) -> Box<dyn KvScan + 'a> {
        self.rows(range, true)
    }
}

/// Iterates over rows from the present position of `iterator`. Iteration ends after the first error.
struct Rows<'a> {
    iterator: DBRawIterator<'a>,
    is_back: bool,
    is_over: bool,
    /// Number of the latest prefixes that were too long to step over.
    seeks_in_a_row: usize,
}

impl Iterator for Rows<'_> {
    type Item = io::Result<KvRow>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_over {
            return None;
        }
        let Some((key, value)) = self.iterator.item() else {
            self.is_over = true;
            return self.iterator.status().err().map(|error| Err(io_error(error)));
        };
        let row = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
        self.step();
        Some(Ok(row))
    }
}

impl Rows<'_> {
    fn step(&mut self) {
        if self.is_back {
            self.iterator.prev();
        } else {
            self.iterator.next();
        }
    }
}

impl KvScan for Rows<'_> {
    /// If skipping fails, the next call of `next` returns the error.
    fn skip_prefix(&mut self, prefix: &[u8]) {
        let is_within = |rows: &Self| rows.iterator.key().is_some_and(|key| key.starts_with(prefix));
        // Neighbouring prefixes tend to be alike. So after a seek, stepping is tried only now and then.
        let steps = if self.seeks_in_a_row.is_multiple_of(KV_SEEKS_BEFORE_STEPS) { KV_STEPS_BEFORE_SEEK } else { 0 };
        for _ in 0..steps {
            if !is_within(self) {
                break;
            }
            self.step();
        }
        if !is_within(self) {
            self.seeks_in_a_row = 0;
            return;
        }
        self.seeks_in_a_row += 1;
        if self.is_back {
            // Go to the last key below `prefix`. `seek_for_prev` may stop at `prefix` itself, which is skipped too.
            self.iterator.seek_for_prev(prefix);
            if self.iterator.key() == Some(prefix) {
                self.step();
            }
        } else if let Some(after) = successor(prefix) {
            self.iterator.seek(after);
        } else {
            self.is_over = true;
        }
    }
}

/// Returns the lowest key above all keys that begin with `prefix`, or `None` if there is none.
fn successor(prefix: &[u8]) -> Option<Vec<u8>> {
    let kept = prefix.iter().rposition(|byte| *byte != 0xff)?;
    let mut after = prefix[..=kept].to_vec();
    after[kept] += 1;
    Some(after)
}
