//! The key-value engine used in production: RocksDB with one column family and without a write-ahead log.
//!
//! # Invariants
//! Each batch of writes lies in one memtable (RocksDB's write buffer in memory), and memtables are flushed in order. So
//! the data on disk always equals the state after some batch.
//!
//! A replacement (`Kv::begin_replace`) exchanges whole key ranges: it writes the new rows to files, and adds these
//! files to RocksDB. It flushes all earlier batches first, and blocks writers while the files are added. So a
//! replacement never becomes durable before an earlier batch.
//!
//! # Crash
//! See [`crate::kv`]. Opening an engine removes the files of unfinished replacements. The data of an engine with
//! [`KvProfile::Index`] can be rebuilt. So such an engine is opened empty if it is damaged, or if `condemn` has marked
//! it as damaged.
//!
//! If the device is full, the engine stops writing until there is space again. It checks this every five seconds. After
//! any other failure of a flush or compaction, all writes fail until the owner opens the engine again and replays its
//! log. The owner can detect this state with [`crate::kv::lasting_failure`].
//!
//! # Limits
//! [`KV_READ_THREADS`], [`KV_WRITE_THREADS`], [`KV_QUEUE_MAX`]. One [`KvBudget`] limits the memory of all engines of a
//! process.

mod background;
mod blob_garbage;
mod options;
mod replace;
mod view;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use async_trait::async_trait;
use bytes::Bytes;
use cairn_types::{ErrorKind, HasKind};
use parking_lot::RwLock;
use rocksdb::{DB, DBPinnableSlice, FlushOptions, Options, ReadOptions, ReadTier, WriteBatch, WriteOptions};

use self::background::BackgroundThreads;
use self::blob_garbage::BlobCollection;
pub use self::options::{KvBudget, KvProfile};
use self::replace::RocksReplace;
use self::view::View;
use crate::kv::{CachedRead, Kv, KvRead, KvWrite, ReadWork, Replace};
use crate::limits::{KV_INLINE_BATCH_BYTES_MAX, KV_QUEUE_MAX, KV_READ_THREADS, KV_WRITE_THREADS};
use crate::threads::ThreadPool;

/// Folder for the files of replacements, inside the engine's folder. RocksDB ignores it.
const REPLACE_FOLDER: &str = "replace";

/// This file marks the engine as damaged. RocksDB ignores it.
const CONDEMNED_NAME: &str = "condemned";

/// An open engine. Cheap to clone.
#[derive(Clone)]
pub struct RocksKv(Arc<Inner>);

pub(super) struct Inner {
    /// The database. Each `View` also holds a reference to it, so the database may outlive this struct.
    db: Arc<DB>,
    path: PathBuf,
    options: Options,
    readers: ThreadPool,
    writers: ThreadPool,
    /// Ordinary writes take this lock in shared mode. The last step of a replacement takes it exclusively, which blocks
    /// those writes.
    gate: RwLock<()>,
    blob_collection: BlobCollection,
    cached: ReadOptions,
    no_wait: WriteOptions,
    wait: WriteOptions,
    /// Must stay after `db`, because fields are dropped in the order of their declaration.
    _background: BackgroundThreads,
}

impl RocksKv {
    /// Opens the engine in folder `path` and creates it if necessary. Blocks for a moment, so call it only at startup.
    pub fn open(path: &Path, profile: KvProfile, budget: &KvBudget) -> Result<Self, OpenKvError> {
        let folder = |source| OpenKvError::Folder { path: path.to_owned(), source };
        make_folder(path).map_err(folder)?;
        remove_folder(&path.join(REPLACE_FOLDER)).map_err(folder)?;
        let space = rustix::fs::statvfs(path).map_err(|error| folder(error.into()))?;
        let options = options::options(profile, budget, space.f_blocks * space.f_frsize);
        let background =
            BackgroundThreads::reserve().map_err(|source| OpenKvError::Engine { path: path.to_owned(), source })?;
        let db = match profile {
            KvProfile::Metadata => open_db(&options, path)?,
            KvProfile::Index => open_or_recreate(&options, path)?,
        };
        Self::around(db, path, options, background, budget)
    }

    /// Opens the metadata in folder `path` without changing any file. All writes fail. No other process may be writing
    /// to the folder.
    pub fn open_read_only(path: &Path, budget: &KvBudget) -> Result<Self, OpenKvError> {
        // The bindings would create a missing folder.
        fs::read_dir(path).map_err(|source| OpenKvError::Folder { path: path.to_owned(), source })?;
        let mut options = options::options(KvProfile::Metadata, budget, 0);
        options.create_if_missing(false);
        let background =
            BackgroundThreads::reserve().map_err(|source| OpenKvError::Engine { path: path.to_owned(), source })?;
        let db = DB::open_for_read_only(&options, path, false);
        let db = db.map_err(|source| OpenKvError::Engine { path: path.to_owned(), source })?;
        Self::around(db, path, options, background, budget)
    }

    fn around(
        db: DB,
        path: &Path,
        options: Options,
        background: BackgroundThreads,
        budget: &KvBudget,
    ) -> Result<Self, OpenKvError> {
        let folder = |source| OpenKvError::Folder { path: path.to_owned(), source };
        let inner = Arc::new(Inner {
            db: Arc::new(db),
            path: path.to_owned(),
            options,
            readers: ThreadPool::start("kv-read", KV_READ_THREADS, KV_QUEUE_MAX).map_err(folder)?,
            writers: ThreadPool::start("kv-write", KV_WRITE_THREADS, KV_QUEUE_MAX).map_err(folder)?,
            gate: RwLock::new(()),
            blob_collection: BlobCollection::on(),
            cached: cached_only(),
            no_wait: write_options(true),
            wait: write_options(false),
            _background: background,
        });
        budget.register_gauges(&inner);
        Ok(Self(inner))
    }

    /// Runs `work` on a writer thread, where it may wait for a write, a flush or a file.
    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Inner) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let inner = Arc::clone(&self.0);
        self.0.writers.run(move || work(&inner)).await
    }
}

fn open_db(options: &Options, path: &Path) -> Result<DB, OpenKvError> {
    DB::open(options, path).map_err(|source| OpenKvError::Engine { path: path.to_owned(), source })
}

/// Opens an engine whose data can be rebuilt. If the engine is damaged, deletes it and opens an empty one.
fn open_or_recreate(options: &Options, path: &Path) -> Result<DB, OpenKvError> {
    if !path.join(CONDEMNED_NAME).exists() {
        match open_db(options, path) {
            Err(error) if error.is_damage() => {
                tracing::warn!(
                    path = %path.display(), error = &error as &dyn std::error::Error,
                    "the key-value engine is damaged: starting with an empty one"
                );
            }
            opened => return opened,
        }
    }
    let emptied = remove_folder(path).and_then(|()| make_folder(path));
    emptied.map_err(|source| OpenKvError::Folder { path: path.to_owned(), source })?;
    open_db(options, path)
}

fn write_options(no_slowdown: bool) -> WriteOptions {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    options.set_no_slowdown(no_slowdown);
    options
}

fn make_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(path)?;
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => fs::File::open(parent)?.sync_all(),
        _ => Ok(()),
    }
}

fn remove_folder(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns the options for a read that must not block.
pub(super) fn cached_only() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_read_tier(ReadTier::BlockCache);
    options
}

/// Converts the result of a read with [`cached_only`]. This is correct only because `options.rs` keeps all of RocksDB's
/// data files open. If a file were closed, RocksDB would answer such a read with an empty value, not `Incomplete`.
pub(super) fn cached_read(read: Result<Option<DBPinnableSlice<'_>>, rocksdb::Error>) -> io::Result<CachedRead> {
    match read {
        Ok(Some(value)) => Ok(CachedRead::Found(Bytes::copy_from_slice(&value))),
        Ok(None) => Ok(CachedRead::Missing),
        Err(error) if error.kind() == rocksdb::ErrorKind::Incomplete => Ok(CachedRead::NotCached),
        Err(error) => Err(io_error(error)),
    }
}

/// Converts an error of RocksDB.
pub(super) fn io_error(error: rocksdb::Error) -> io::Error {
    let kind = match error.kind() {
        rocksdb::ErrorKind::Corruption => io::ErrorKind::InvalidData,
        rocksdb::ErrorKind::InvalidArgument => io::ErrorKind::InvalidInput,
        // RocksDB has an error code for a full device, but the Rust bindings only pass its text.
        rocksdb::ErrorKind::IOError if error.as_ref().contains("No space left on device") => io::ErrorKind::StorageFull,
        _ => io::ErrorKind::Other,
    };
    io::Error::new(kind, error)
}

fn batch_of(writes: &[KvWrite]) -> WriteBatch {
    let mut batch = WriteBatch::default();
    for write in writes {
        match write {
            KvWrite::Put(key, value) => batch.put(key, value),
            KvWrite::Delete(key) => batch.delete(key),
            // RocksDB refuses a range that ends before it starts.
            KvWrite::DeleteRange(range) if range.start >= range.end => {}
            KvWrite::DeleteRange(range) => batch.delete_range(&range.start, &range.end),
        }
    }
    batch
}

fn bytes_of(writes: &[KvWrite]) -> usize {
    let sizes = writes.iter().map(|write| match write {
        KvWrite::Put(key, value) => key.len() + value.len(),
        KvWrite::Delete(key) => key.len(),
        KvWrite::DeleteRange(range) => range.start.len() + range.end.len(),
    });
    sizes.sum()
}

impl Inner {
    /// Writes without blocking. Returns `false` if that is not possible.
    fn try_write(&self, writes: &[KvWrite]) -> io::Result<bool> {
        let Some(_gate) = self.gate.try_read() else { return Ok(false) };
        match self.db.write_opt(batch_of(writes), &self.no_wait) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == rocksdb::ErrorKind::Incomplete => Ok(false),
            Err(error) => Err(io_error(error)),
        }
    }

    fn write(&self, writes: &[KvWrite]) -> io::Result<()> {
        let _gate = self.gate.read();
        self.db.write_opt(batch_of(writes), &self.wait).map_err(io_error)
    }

    fn flush(&self) -> io::Result<()> {
        let mut options = FlushOptions::default();
        options.set_wait(true);
        self.db.flush_opt(&options).map_err(io_error)
    }

    fn adjust_blob_collection(&self) {
        if let Err(error) = self.blob_collection.adjust(&self.db) {
            let path = self.path.display();
            tracing::warn!(%path, %error, "cannot switch the collection of deleted values; the next flush tries again");
        }
    }
}

#[async_trait]
impl Kv for RocksKv {
    fn get_cached(&self, key: &[u8]) -> io::Result<CachedRead> {
        cached_read(self.0.db.get_pinned_opt(key, &self.0.cached))
    }

    async fn run_read(&self, work: ReadWork) -> io::Result<()> {
        let db = Arc::clone(&self.0.db);
        let read = self.0.readers.run_brief(move || {
            work(&View::new(db));
            Ok(())
        });
        read.await
    }

    async fn write(&self, batch: Vec<KvWrite>) -> io::Result<()> {
        if bytes_of(&batch) <= KV_INLINE_BATCH_BYTES_MAX && self.0.try_write(&batch)? {
            return Ok(());
        }
        self.run(move |inner| inner.write(&batch)).await
    }

    fn try_write(&self, batch: &[KvWrite]) -> io::Result<bool> {
        self.0.try_write(batch)
    }

    async fn flush(&self) -> io::Result<()> {
        self.run(|inner| inner.flush().map(|()| inner.adjust_blob_collection())).await
    }

    async fn file_bytes(&self) -> io::Result<u64> {
        let db = Arc::clone(&self.0.db);
        let read = self.0.readers.run(move || {
            let bytes =
                |name: &str| db.property_int_value(name).map(Option::unwrap_or_default).map_err(io::Error::other);
            Ok(bytes("rocksdb.live-sst-files-size")? + bytes("rocksdb.live-blob-file-size")?)
        });
        read.await
    }

    fn snapshot(&self) -> Arc<dyn KvRead> {
        Arc::new(View::new(Arc::clone(&self.0.db)))
    }

    async fn begin_replace(&self, ranges: Vec<Range<Bytes>>) -> io::Result<Box<dyn Replace>> {
        let engine = self.clone();
        Ok(Box::new(self.run(move |_| RocksReplace::begin(engine, ranges)).await?))
    }

    async fn condemn(&self) -> io::Result<()> {
        self.run(|inner| {
            fs::File::create(inner.path.join(CONDEMNED_NAME))?.sync_all()?;
            fs::File::open(&inner.path)?.sync_all()
        })
        .await
    }

    async fn close(&self) {
        let closed = self.run(|inner| {
            inner.db.cancel_all_background_work(true);
            Ok(())
        });
        if let Err(error) = closed.await {
            tracing::warn!(path = %self.0.path.display(), %error, "cannot stop the engine's background work");
        }
    }
}

#[cfg(test)]
mod fault_tests;
#[cfg(test)]
mod tests;

/// The key-value engine could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenKvError {
    /// Creating or cleaning the folder failed.
    #[error("cannot prepare the folder {path} of the key-value engine")]
    Folder {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// RocksDB could not open its files: they are in use, damaged or unreadable.
    #[error("cannot open the key-value engine in {path}")]
    Engine {
        path: PathBuf,
        #[source]
        source: rocksdb::Error,
    },
}

impl OpenKvError {
    /// Returns whether files of the engine are missing, unreadable or damaged.
    fn is_damage(&self) -> bool {
        let Self::Engine { source, .. } = self else { return false };
        // Other failures, such as a full device or a lock held by another process, do not mean damage.
        let texts = ["No such file or directory", "Input/output error"];
        source.kind() == rocksdb::ErrorKind::Corruption || texts.iter().any(|text| source.as_ref().contains(text))
    }
}

impl HasKind for OpenKvError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Engine { source, .. } if source.kind() == rocksdb::ErrorKind::Corruption => ErrorKind::Corrupt,
            Self::Folder { .. } | Self::Engine { .. } => ErrorKind::Unavailable,
        }
    }
}
