//! The file system of a node: folders, small files and locks, and the way to open a [`Disk`] or a [`Kv`] at a path.
//!
//! The functions here act on the file system of the running task's node. Outside of tasks they act on the real one, so
//! a command can read its files before it has a runtime.
//!
//! Every call may block, on a dying device for minutes. A running node therefore makes its calls within [`blocking`].

mod findings;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::TryLockError;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

pub use self::findings::{Findings, MissingCall, PROBE_PREFIX};
pub(crate) use self::findings::{is_unsupported, name_if_missing};
use crate::Context;
use crate::disk::{Disk, Space};
use crate::kv::Kv;
use crate::production::{KvBudget, KvProfile, OpenDiskError, OpenKvError, RealFiles};
use crate::tasks::BoxFuture;

/// Identifies a file or folder, so that it can be told apart from another one that later appears at the same path.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileId {
    pub device: u64,
    pub inode: u64,
}

/// How [`write()`] treats the file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WriteMode {
    /// Creates a file that only its owner can read. Fails if the name exists, also as a symbolic link.
    NewPrivate,
    /// Creates the file, or replaces its content in place.
    Overwrite,
    /// Adds to the end of an existing file.
    Append,
}

/// The memory that an open [`Disk`] keeps for its next calls.
#[derive(Clone, Copy, Debug)]
pub struct IdleBuffers {
    pub bytes_max: usize,
    /// Whether the metrics show this memory.
    pub has_gauges: bool,
}

/// The names in a folder, in no particular order.
pub type Names = Box<dyn Iterator<Item = io::Result<OsString>>>;

/// Keeps a folder locked until it is dropped, or until the process ends.
pub type FolderLock = Box<dyn Send + Sync>;

/// The real or the simulated file system, as one process sees it. The functions of this module describe the methods.
pub trait FileSystem: Send + Sync + 'static {
    fn id(&self, path: &Path) -> io::Result<FileId>;
    fn open(&self, path: &Path) -> io::Result<Box<dyn Read>>;
    fn write(&self, path: &Path, content: &[u8], mode: WriteMode) -> io::Result<()>;
    fn names(&self, folder: &Path) -> io::Result<Names>;
    fn create_dir_all(&self, folder: &Path) -> io::Result<()>;
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    fn remove_dir_all(&self, folder: &Path) -> io::Result<()>;
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    fn sync_names(&self, folder: &Path) -> io::Result<()>;
    fn space(&self, path: &Path) -> io::Result<Space>;
    fn try_lock(&self, folder: &Path) -> Result<FolderLock, TryLockError>;
    fn probe(&self, folder: &Path) -> Arc<Findings>;
    fn network_directories(&self) -> Vec<(PathBuf, String)>;
    fn open_disk(&self, folder: &Path, buffers: IdleBuffers) -> Result<Arc<dyn Disk>, OpenDiskError>;
    fn open_engine(&self, folder: &Path, profile: KvProfile, budget: &KvBudget) -> Result<Arc<dyn Kv>, OpenKvError>;
    fn descriptors_max(&self) -> usize;
    /// Starts `work` where it may block.
    fn spawn_blocking(&self, work: BoxFuture);
    /// Returns the paths that this process has marked with [`occupy`].
    fn occupied(&self) -> &Mutex<BTreeSet<PathBuf>>;
}

fn current() -> Arc<dyn FileSystem> {
    Context::try_current().map_or_else(|| Arc::new(RealFiles) as _, |context| context.tasks.files())
}

/// Returns the identity of a file or folder. Follows symbolic links.
pub fn id(path: &Path) -> io::Result<FileId> {
    current().id(path)
}

/// Returns whether `path` exists. Fails if that is unknown, for example because the device gives errors.
pub fn try_exists(path: &Path) -> io::Result<bool> {
    match id(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        found => found.map(|_| true),
    }
}

/// Like [`try_exists`], but an error counts as "no".
pub fn exists(path: &Path) -> bool {
    id(path).is_ok()
}

/// Opens a file for reading.
pub fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    current().open(path)
}

pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    open(path)?.read_to_end(&mut content)?;
    Ok(content)
}

pub fn read_to_string(path: &Path) -> io::Result<String> {
    io::read_to_string(open(path)?)
}

/// Writes to a file and syncs its content. Its name is durable after [`sync_names`].
pub fn write(path: &Path, content: &[u8], mode: WriteMode) -> io::Result<()> {
    current().write(path, content, mode)
}

pub fn names(folder: &Path) -> io::Result<Names> {
    current().names(folder)
}

pub fn create_dir_all(folder: &Path) -> io::Result<()> {
    current().create_dir_all(folder)
}

pub fn remove_file(path: &Path) -> io::Result<()> {
    current().remove_file(path)
}

pub fn remove_dir_all(folder: &Path) -> io::Result<()> {
    current().remove_dir_all(folder)
}

/// Renames a file or folder within one device. Replaces `to` if that is a file or an empty folder.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    current().rename(from, to)
}

/// Makes the creations, renames and removals in a folder durable.
pub fn sync_names(folder: &Path) -> io::Result<()> {
    current().sync_names(folder)
}

/// Returns the size and the free space of the device of `path`.
pub fn space(path: &Path) -> io::Result<Space> {
    current().space(path)
}

/// Locks a folder against all other callers of this function, in this process too.
pub fn try_lock(folder: &Path) -> Result<FolderLock, TryLockError> {
    current().try_lock(folder)
}

/// Tries the calls that disks and engines need in an existing folder, and leaves nothing behind. Logs each fallback
/// once for a folder. While somebody holds the findings, the folder counts as in use, and is not probed again.
pub fn probe(folder: &Path) -> Arc<Findings> {
    current().probe(folder)
}

/// Returns the probed folders that are in use and on a network file system, each with the type of that file system.
/// Never blocks.
pub fn network_directories() -> Vec<(PathBuf, String)> {
    current().network_directories()
}

/// Opens an existing folder as a disk. A second opening fails until the disk is dropped.
pub fn open_disk(folder: &Path, buffers: IdleBuffers) -> Result<Arc<dyn Disk>, OpenDiskError> {
    current().open_disk(folder, buffers)
}

/// Opens the key-value engine in a folder, and creates both if necessary. A second opening fails until the engine is
/// dropped.
pub fn open_engine(folder: &Path, profile: KvProfile, budget: &KvBudget) -> Result<Arc<dyn Kv>, OpenKvError> {
    current().open_engine(folder, profile, budget)
}

/// Returns the limit of open files of this process.
pub fn descriptors_max() -> usize {
    current().descriptors_max()
}

/// Runs `work` on a thread of its own, where it may block. That thread has no [`Context`]. Fails if `work` panics, or if
/// the process is ending.
///
/// # Cancel safety
/// Once the call was polled, `work` runs to its end even if the call is dropped.
pub async fn blocking<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> io::Result<T> {
    let (sender, receiver) = oneshot::channel();
    // The caller may have dropped the receiver.
    current().spawn_blocking(Box::pin(async move { drop(sender.send(work.await)) }));
    receiver.await.map_err(|_| io::Error::other("the work on a file ended without a result"))
}

/// The mark that [`occupy`] puts on a path. Dropping it removes the mark.
pub struct Occupied {
    files: Arc<dyn FileSystem>,
    path: PathBuf,
}

/// Marks a path as occupied by this process, or returns `None` if it is marked already. Never blocks. If repeated
/// [`blocking`] work holds the mark, a hanging device blocks only one thread.
pub fn occupy(path: &Path) -> Option<Occupied> {
    let files = current();
    let is_new = files.occupied().lock().insert(path.to_owned());
    is_new.then(|| Occupied { files, path: path.to_owned() })
}

/// Returns the paths that are marked with [`occupy`]. Never blocks.
pub fn occupied() -> BTreeSet<PathBuf> {
    current().occupied().lock().clone()
}

impl Drop for Occupied {
    fn drop(&mut self) {
        self.files.occupied().lock().remove(&self.path);
    }
}
