//! A directory on a real device. Uses direct I/O on its own threads: one for writes, the others for everything else.
//!
//! # Invariants
//! Only one process may use a directory: an exclusive lock is held as long as the disk or any of its files is open.
//! Creating, renaming or removing a file is durable once [`Disk::sync_names`] has synced the file's folder. Concurrent
//! callers of that method wait for each other. A cached read never returns outdated bytes, because a direct write makes
//! the kernel drop the cached pages of its range.
//!
//! # Limits
//! [`DISK_THREADS`], [`DISK_WRITE_THREADS`], [`DISK_QUEUE_MAX`], [`DISK_POOL_BYTES`].

mod device;
mod direct;
mod file;
mod network;
mod probe;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use cairn_types::{ErrorKind, HasKind};
use metrics::Counter;
use parking_lot::Mutex;
use rustix::fs::{FlockOperation, Mode, OFlags};

use self::device::Location;
use self::file::RealFile;
pub(super) use self::probe::{network_directories, probe};
use crate::buffers::BufferPool;
use crate::disk::{Disk, File, Space, check_name};
use crate::files::name_if_missing;
use crate::limits::{DISK_POOL_BYTES, DISK_QUEUE_MAX, DISK_THREADS, DISK_WRITE_THREADS};
use crate::threads::ThreadPool;

/// Names of the two files that this module creates in the directory: one to lock it, and one to test for direct I/O.
/// `list` hides them.
const LOCK_NAME: &str = ".lock";
const PROBE_NAME: &str = ".probe";

/// An open directory. Cheap to clone.
#[derive(Clone)]
pub struct RealDisk(Arc<Inner>);

struct Inner {
    root: PathBuf,
    label: String,
    location: Location,
    is_direct: bool,
    /// Whether a durable write needs an `fdatasync` of its own.
    may_ignore_dsync: bool,
    threads: ThreadPool,
    /// Threads for writes and syncs of files.
    writers: ThreadPool,
    pool: BufferPool,
    folders: Mutex<Folders>,
    counters: Counters,
    /// Keeps the directory locked. Must be the last field, so that the lock is released after all other fields are
    /// dropped.
    lock: OwnedFd,
}

/// The folders in which files were created, renamed or removed. `sync_names` syncs them.
#[derive(Default)]
struct Folders {
    /// A descriptor for each folder. The folders are kept open, so that `sync_names` cannot fail because the process
    /// has run out of file descriptors.
    open: BTreeMap<PathBuf, OwnedFd>,
    /// Folders with changes that were not synced yet.
    changed: BTreeSet<PathBuf>,
}

impl Folders {
    /// Opens a folder, unless it is open already.
    fn open(&mut self, folder: &Path) -> io::Result<()> {
        if !self.open.contains_key(folder) {
            let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
            self.open.insert(folder.to_owned(), rustix::fs::open(folder, flags, Mode::empty())?);
        }
        Ok(())
    }
}

struct Counters {
    syncs: Counter,
    written_bytes: Counter,
    read_bytes: Counter,
}

impl Counters {
    fn new(directory: &str) -> Self {
        // The label `disk` repeats the directory, for the dashboards of an earlier release.
        let labels = [("directory", directory.to_owned()), ("disk", directory.to_owned())];
        Self {
            syncs: metrics::counter!("cairn_disk_syncs_total", &labels),
            written_bytes: metrics::counter!("cairn_disk_written_bytes_total", &labels),
            read_bytes: metrics::counter!("cairn_disk_read_bytes_total", &labels),
        }
    }
}

impl RealDisk {
    /// Opens and locks the existing directory `root`. Blocks for a moment, so call it only at startup.
    pub fn open(root: &Path) -> Result<Self, OpenDiskError> {
        Self::open_with_pool(root, DISK_POOL_BYTES)
    }

    /// Like [`RealDisk::open`], but the disk keeps at most `pool_bytes` of idle buffers.
    pub fn open_with_pool(root: &Path, pool_bytes: usize) -> Result<Self, OpenDiskError> {
        let io = |source| OpenDiskError::Io { path: root.to_owned(), source };
        let metadata = fs::metadata(root).map_err(io)?;
        if !metadata.is_dir() {
            return Err(OpenDiskError::NotADirectory { path: root.to_owned() });
        }
        let lock = lock(root)?;
        let is_direct = direct::is_supported(&root.join(PROBE_NAME), &root.join(LOCK_NAME)).map_err(io)?;
        let label = root.display().to_string();
        Ok(Self(Arc::new(Inner {
            root: root.to_owned(),
            location: Location::of(&lock).map_err(io)?,
            is_direct,
            may_ignore_dsync: direct::may_ignore_dsync(&lock),
            threads: ThreadPool::start("disk", DISK_THREADS, DISK_QUEUE_MAX).map_err(io)?,
            writers: ThreadPool::start("disk-write", DISK_WRITE_THREADS, DISK_QUEUE_MAX).map_err(io)?,
            pool: BufferPool::new(pool_bytes),
            folders: Mutex::default(),
            counters: Counters::new(&label),
            label,
            lock,
        })))
    }

    /// Shows the memory of the disk's idle buffers in the metrics.
    pub fn register_gauges(&self) {
        self.0.pool.register_gauges("idle_buffer_bytes");
    }

    /// Returns whether the file system supports direct I/O.
    pub fn is_direct(&self) -> bool {
        self.0.is_direct
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Inner) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let inner = Arc::clone(&self.0);
        self.0.threads.run(move || inner.check_in_place().and_then(|()| work(&inner))).await
    }
}

fn lock(root: &Path) -> Result<OwnedFd, OpenDiskError> {
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::CLOEXEC;
    let file = rustix::fs::open(root.join(LOCK_NAME), flags, Mode::RUSR | Mode::WUSR)
        .map_err(|error| OpenDiskError::Io { path: root.to_owned(), source: error.into() })?;
    match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(OpenDiskError::InUse { path: root.to_owned() }),
        Err(error) => Err(OpenDiskError::Io { path: root.to_owned(), source: name_if_missing("flock", error.into()) }),
    }
}

impl Inner {
    /// Fails if the path no longer leads to the directory that was opened, for example after `umount -l`. New files
    /// would otherwise land in the empty mount point, or on the disk that replaced this one.
    fn check_in_place(&self) -> io::Result<()> {
        // The lock file at the path must still be the file that this disk holds open.
        let held = rustix::fs::fstat(&self.lock)?;
        match rustix::fs::stat(self.path(LOCK_NAME)) {
            Ok(found) if (found.st_dev, found.st_ino) == (held.st_dev, held.st_ino) => Ok(()),
            Ok(_) | Err(rustix::io::Errno::NOENT) => Err(io::Error::other("the disk was unmounted or moved")),
            Err(error) => Err(error.into()),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    /// Creates the missing folders of `path` and opens the folder that contains it.
    fn make_folders(&self, path: &Path) -> io::Result<()> {
        let Some(folder) = path.parent() else { return Ok(()) };
        let mut missing: Vec<&Path> = Vec::new();
        for ancestor in folder.ancestors().take_while(|ancestor| ancestor.starts_with(&self.root)) {
            if ancestor.is_dir() {
                break;
            }
            missing.push(ancestor);
        }
        for folder in missing.into_iter().rev() {
            match fs::create_dir(folder) {
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
                _ => self.note_change(folder),
            }
        }
        self.folders.lock().open(folder)
    }

    /// Notes that the folder of `path` must be synced.
    fn note_change(&self, path: &Path) {
        let folder = path.parent().unwrap_or(&self.root);
        self.folders.lock().changed.insert(folder.to_owned());
    }

    fn sync_names(&self) -> io::Result<()> {
        // Hold the lock during the whole sync. Otherwise a second caller could return while the first caller is still
        // syncing a folder that both have changed.
        let mut folders = self.folders.lock();
        while let Some(folder) = folders.changed.first().cloned() {
            folders.open(&folder)?;
            rustix::fs::fsync(&folders.open[&folder])
                .map_err(|error| name_if_missing("fsync of folders", error.into()))?;
            self.counters.syncs.increment(1);
            folders.changed.pop_first();
        }
        Ok(())
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(self.path(folder)) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry?;
            let own = folder.is_empty() && [LOCK_NAME, PROBE_NAME].iter().any(|name| entry.file_name() == *name);
            if entry.file_type()?.is_file() && !own {
                // Skip names that are not UTF-8: Cairn never creates them.
                names.extend(entry.file_name().into_string().ok());
            }
        }
        names.sort();
        Ok(names)
    }
}

#[async_trait]
impl Disk for RealDisk {
    async fn create(&self, name: &str, len: u64) -> io::Result<Arc<dyn File>> {
        check_name(name)?;
        let (disk, name) = (self.clone(), name.to_owned());
        self.run(move |inner| {
            let path = inner.path(&name);
            inner.make_folders(&path)?;
            let file = RealFile::create(disk.0, &path, len)?;
            inner.note_change(&path);
            Ok(Arc::new(file) as Arc<dyn File>)
        })
        .await
    }

    async fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        check_name(name)?;
        let (disk, name) = (self.clone(), name.to_owned());
        self.run(move |inner| {
            let file = RealFile::open(disk.0, &inner.path(&name))?;
            Ok(Arc::new(file) as Arc<dyn File>)
        })
        .await
    }

    async fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let folder = folder.trim_end_matches('/').to_owned();
        if !folder.is_empty() {
            check_name(&folder)?;
        }
        self.run(move |inner| inner.list(&folder)).await
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        check_name(name)?;
        let name = name.to_owned();
        self.run(move |inner| {
            let path = inner.path(&name);
            fs::remove_file(&path)?;
            inner.note_change(&path);
            Ok(())
        })
        .await
    }

    async fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        check_name(from)?;
        check_name(to)?;
        let (from, to) = (from.to_owned(), to.to_owned());
        self.run(move |inner| {
            let (from, to) = (inner.path(&from), inner.path(&to));
            inner.make_folders(&to)?;
            fs::rename(&from, &to)?;
            inner.note_change(&from);
            inner.note_change(&to);
            Ok(())
        })
        .await
    }

    async fn sync_names(&self) -> io::Result<()> {
        self.run(Inner::sync_names).await
    }

    async fn space(&self) -> io::Result<Space> {
        self.run(|inner| {
            let stat = rustix::fs::statvfs(&inner.root)?;
            Ok(Space { total_bytes: stat.f_blocks * stat.f_frsize, free_bytes: stat.f_bavail * stat.f_frsize })
        })
        .await
    }

    fn label(&self) -> &str {
        &self.0.label
    }

    fn device(&self) -> u64 {
        self.0.location.device
    }

    fn file_system(&self) -> u64 {
        self.0.location.file_system
    }
}

#[cfg(test)]
mod tests;

/// The directory cannot be used as a disk.
#[derive(Debug, thiserror::Error)]
pub enum OpenDiskError {
    /// Another process, or another part of this one, uses the directory.
    #[error("directory {path} is already in use by another process")]
    InUse { path: PathBuf },
    #[error("{path} is not a directory")]
    NotADirectory { path: PathBuf },
    #[error("cannot open the directory {path}")]
    Io {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

impl HasKind for OpenDiskError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::InUse { .. } => ErrorKind::Conflict,
            Self::NotADirectory { .. } => ErrorKind::Invalid,
            Self::Io { .. } => ErrorKind::Unavailable,
        }
    }
}
