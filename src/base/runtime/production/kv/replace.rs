//! Replaces ranges of rows: writes SST files (the data files of RocksDB) that delete the old rows and contain the new
//! ones, then tells RocksDB to add ("ingest") all the files in one step.
//!
//! # Invariants
//! The files do not overlap. Each covers its own part of the ranges: it deletes the old rows in that part, and contains
//! the new ones. A file never deletes its own rows: RocksDB gives all entries of an added file the same sequence
//! number, and a deletion only affects entries with lower numbers. All files are added by a single, synced change of
//! RocksDB's manifest (its list of files).
//!
//! # Crash
//! A crash before the change of the manifest has no effect on the rows. The leftover files are removed the next time
//! the engine is opened.

use std::fs;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use rocksdb::{IngestExternalFileOptions, SstFileWriter};

use super::{Inner, REPLACE_FOLDER, RocksKv, io_error};
use crate::kv::{KvRow, Replace, ReplaceOrder};
use crate::limits::KV_REPLACE_FILE_BYTES;

/// Number for the folder of the next replacement in this process.
static NEXT: AtomicU64 = AtomicU64::new(0);

pub(super) struct RocksReplace {
    engine: RocksKv,
    order: ReplaceOrder,
    /// The files written so far. `None` after an `append` has failed or was cancelled while it wrote a file. The
    /// replacement can then only be dropped.
    files: Option<Files>,
    rows: Vec<KvRow>,
    bytes: usize,
}

/// The files written so far. Dropping this value deletes their folder.
struct Files {
    folder: PathBuf,
    /// The ranges to replace. They are sorted, non-empty and disjoint.
    ranges: Vec<Range<Bytes>>,
    /// The first key that the next file covers. `None` means the start of the first range.
    from: Option<Bytes>,
    paths: Vec<PathBuf>,
}

impl RocksReplace {
    pub(super) fn begin(engine: RocksKv, ranges: Vec<Range<Bytes>>) -> io::Result<Self> {
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let folder = engine.0.path.join(REPLACE_FOLDER).join(number.to_string());
        fs::create_dir_all(&folder)?;
        let files = Files { folder, ranges: disjoint(ranges.clone()), from: None, paths: Vec::new() };
        Ok(Self { engine, order: ReplaceOrder::new(ranges), files: Some(files), rows: Vec::new(), bytes: 0 })
    }
}

impl Drop for RocksReplace {
    fn drop(&mut self) {
        // Deleting the files on a hanging device must not block a thread that serves requests.
        if let Some(files) = self.files.take() {
            self.engine.0.writers.discard(files);
        }
    }
}

/// Sorts `ranges`, joins overlapping ones and removes empty ones.
fn disjoint(mut ranges: Vec<Range<Bytes>>) -> Vec<Range<Bytes>> {
    ranges.retain(|range| range.start < range.end);
    ranges.sort_by(|a, b| a.start.cmp(&b.start));
    let mut joined: Vec<Range<Bytes>> = Vec::new();
    for range in ranges {
        match joined.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.clone().max(range.end),
            _ => joined.push(range),
        }
    }
    joined
}

fn broken() -> io::Error {
    io::Error::other("an earlier append of this replacement failed")
}

/// Returns the first key after `key`.
fn next_key(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

impl Files {
    /// Writes the next file. It contains `rows` and deletes the old rows up to `to`. `None` stands for the end of the
    /// last range.
    fn write(&mut self, engine: &Inner, rows: &[KvRow], to: Option<Bytes>) -> io::Result<()> {
        let deleted: Vec<Range<Bytes>> = self.ranges.iter().filter_map(|range| self.cut(range, to.as_ref())).collect();
        if rows.is_empty() && deleted.is_empty() {
            return Ok(());
        }
        let path = self.folder.join(format!("{}.sst", self.paths.len()));
        let mut writer = SstFileWriter::create(&engine.options);
        writer.open(&path).map_err(io_error)?;
        for range in deleted {
            writer.delete_range(&range.start, &range.end).map_err(io_error)?;
        }
        for (key, value) in rows {
            writer.put(key, value).map_err(io_error)?;
        }
        // This also syncs the file.
        writer.finish().map_err(io_error)?;
        self.paths.push(path);
        self.from = to;
        Ok(())
    }

    /// Returns the part of `range` that lies within the next file, which covers the keys from `self.from` to `to`.
    fn cut(&self, range: &Range<Bytes>, to: Option<&Bytes>) -> Option<Range<Bytes>> {
        let start = self.from.as_ref().unwrap_or(&range.start).max(&range.start);
        let end = to.unwrap_or(&range.end).min(&range.end);
        (start < end).then(|| start.clone()..end.clone())
    }

    fn ingest(&self, engine: &Inner) -> io::Result<()> {
        // All earlier writes must be durable before the files are added. Flush once without the lock, so that the flush
        // under the lock has little left to do and writers wait only briefly.
        engine.flush()?;
        let _gate = engine.gate.write();
        engine.flush()?;
        if self.paths.is_empty() {
            return Ok(());
        }
        let mut options = IngestExternalFileOptions::default();
        // RocksDB moves a file with a hard link. It would fail on exFAT, which answers that call with `EPERM`.
        options.set_move_files(fs::hard_link(&self.paths[0], self.folder.join("link")).is_ok());
        engine.db.ingest_external_file_opts(&options, self.paths.clone()).map_err(io_error)
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.folder) {
            tracing::warn!(folder = %self.folder.display(), %error, "cannot delete the files of a replacement; the next start deletes them");
        }
    }
}

#[async_trait]
impl Replace for RocksReplace {
    async fn append(&mut self, rows: Vec<KvRow>) -> io::Result<()> {
        for (key, value) in rows {
            self.order.check(&key)?;
            self.bytes += key.len() + value.len();
            self.rows.push((key, value));
        }
        if self.bytes < KV_REPLACE_FILE_BYTES {
            return Ok(());
        }
        self.bytes = 0;
        let rows = std::mem::take(&mut self.rows);
        let to = rows.last().map(|(key, _)| next_key(key));
        let mut files = self.files.take().ok_or_else(broken)?;
        let written = self.engine.run(move |engine| files.write(engine, &rows, to).map(|()| files));
        self.files = Some(written.await?);
        Ok(())
    }

    async fn commit(mut self: Box<Self>) -> io::Result<()> {
        let rows = std::mem::take(&mut self.rows);
        let mut files = self.files.take().ok_or_else(broken)?;
        self.engine
            .run(move |engine| {
                files.write(engine, &rows, None)?;
                files.ingest(engine)
            })
            .await
    }
}
