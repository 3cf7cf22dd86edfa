//! The interface to a disk, with a real and a simulated implementation. A disk is a directory of files on one device.
//!
//! A write is durable once a later [`File::sync`] has returned `Ok` (S1 in `docs/internals/invariants.md`).
//! [`File::write_synced`] makes only its own bytes durable. If either call fails, the caller must never again report a
//! write to this disk as successful (S4). The exception is a lack of space ([`is_full`]), which on a copy-on-write file
//! system can also hit allocated space: the caller may go on after it has durably cut the failed write off.
//!
//! After a crash, a sector with unsynced writes may contain old bytes, new bytes or a mix of both. All
//! other sectors are unchanged. Creating, renaming or removing a file is durable only after [`Disk::sync_names`].
//!
//! # Cancel safety
//! A future may be dropped at any time. The call may then take effect or not. The call owns its buffers, so they stay
//! valid while the I/O goes on.

#[cfg(any(test, feature = "sim"))]
pub mod conformance;

use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use rustix::io::Errno;

/// Unit of direct I/O. Offsets and lengths of [`File::write_at`] must be multiples of it.
pub const SECTOR_BYTES: u64 = 4_096;

/// Space on the device of a directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Space {
    /// Total size.
    pub total_bytes: u64,
    /// Bytes that this process may still use.
    pub free_bytes: u64,
}

/// How to read a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadMode {
    /// Through the page cache. For short reads, and for long ones that are repeated.
    Cached,
    /// Without the page cache. For a first long read, scrub and compaction. Offset and length need no alignment.
    Direct,
}

/// A directory on a device. Names may contain `/`; missing folders are created.
#[async_trait]
pub trait Disk: Send + Sync + 'static {
    /// Creates a file with `len` bytes of allocated space. Fails if the name exists.
    async fn create(&self, name: &str, len: u64) -> io::Result<Arc<dyn File>>;
    /// Opens a file. Fails with `NotFound` if it does not exist.
    async fn open(&self, name: &str) -> io::Result<Arc<dyn File>>;
    /// Returns the sorted names of all files directly in `folder`, or an empty list if the folder does not exist.
    async fn list(&self, folder: &str) -> io::Result<Vec<String>>;
    /// Removes a file. Durable after [`Disk::sync_names`].
    async fn remove(&self, name: &str) -> io::Result<()>;
    /// Renames a file and replaces `to` if it exists. Durable after [`Disk::sync_names`].
    async fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Makes all earlier file creations, renames and removals durable.
    async fn sync_names(&self) -> io::Result<()>;
    /// Returns the size and free space of the device.
    async fn space(&self) -> io::Result<Space>;
    /// Returns the path, for messages.
    fn label(&self) -> &str;
    /// Returns the id of the physical device. Partitions and subvolumes of one device have the same id.
    fn device(&self) -> u64;
    /// Returns the id of the file system. Directories with the same id share their free space.
    fn file_system(&self) -> u64;
}

/// An open file of a [`Disk`].
#[allow(clippy::len_without_is_empty, reason = "a file is not a collection, so `is_empty` is not needed")]
#[async_trait]
pub trait File: Send + Sync + 'static {
    /// Writes `pieces` one after the other, starting at `offset`. Offset and total length must be multiples of
    /// [`SECTOR_BYTES`]. Pieces with an unaligned address or length are copied first.
    async fn write_at(&self, offset: u64, pieces: Vec<Bytes>) -> io::Result<()>;
    /// Like [`File::write_at`], but the written bytes are durable on return, and so is the new length. Earlier writes
    /// still need a [`File::sync`].
    async fn write_synced(&self, offset: u64, pieces: Vec<Bytes>) -> io::Result<()>;
    /// Reads exactly `len` bytes at `offset`, without alignment rules. Fails with `UnexpectedEof` if the file is too
    /// short.
    async fn read_at(&self, offset: u64, len: usize, mode: ReadMode) -> io::Result<Bytes>;
    /// Reads from the page cache. Returns `None` instead of blocking, so async code may call this directly.
    fn try_read_at(&self, offset: u64, len: usize) -> io::Result<Option<Bytes>>;
    /// Makes all written data and the length durable (`fdatasync`).
    async fn sync(&self) -> io::Result<()>;
    async fn len(&self) -> io::Result<u64>;
    /// Returns the space that the file takes on the device. Holes and compression make it less than the length.
    async fn occupied_bytes(&self) -> io::Result<u64>;
    /// Truncates the file, or extends it with allocated space. Durable after [`File::sync`]. On a full device the
    /// length stays unchanged.
    async fn set_len(&self, len: u64) -> io::Result<()>;
}

/// Returns whether the error means that the device is full.
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Returns whether the error means a *shortage*: a lack of space, quota or file descriptors. A shortage damages
/// nothing, and can end at any time.
pub fn is_shortage(error: &io::Error) -> bool {
    is_full(error) || names_shortage(&error.to_string())
}

/// Like [`is_shortage`], for an error of which only the text is left. RocksDB and openraft pass on only texts.
pub fn names_shortage(message: &str) -> bool {
    names_full(message) || names_any(message, [Errno::MFILE, Errno::NFILE])
}

/// Like [`is_full`], for an error of which only the text is left.
pub fn names_full(message: &str) -> bool {
    names_any(message, [Errno::NOSPC, Errno::DQUOT])
}

fn names_any(message: &str, errors: [Errno; 2]) -> bool {
    errors.into_iter().any(|errno| {
        // The wording depends on the C library. Rust appends " (os error 24)", and RocksDB does not.
        let text = errno.to_string();
        message.contains(text.split_once(" (").map_or(text.as_str(), |(wording, _)| wording))
    })
}

/// Returns whether the error means that the device cannot read these bytes. Neighbouring bytes may still be readable.
pub fn is_unreadable(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::NODATA | Errno::ILSEQ))
}

/// Refuses names that are empty, absolute or point outside of the directory.
pub(crate) fn check_name(name: &str) -> io::Result<()> {
    let ok = name.split('/').all(|part| !part.is_empty() && part != "." && part != "..");
    if ok {
        Ok(())
    } else {
        Err(io::Error::new(io::ErrorKind::InvalidInput, format!("{name:?} is not a valid file name")))
    }
}

/// Reads a small file completely.
pub async fn read_file(disk: &dyn Disk, name: &str) -> io::Result<Bytes> {
    let file = disk.open(name).await?;
    let len = usize::try_from(file.len().await?).map_err(|_| io::Error::from(io::ErrorKind::FileTooLarge))?;
    file.read_at(0, len, ReadMode::Cached).await
}

/// Replaces a small file completely. The new content is durable on return. After a crash the file has either the old or
/// the new content.
///
/// The content is padded with zeroes to whole sectors, so the stored format must contain its own length.
pub async fn replace_file(disk: &dyn Disk, name: &str, content: Bytes) -> io::Result<()> {
    let temporary = format!("{name}.new");
    match disk.remove(&temporary).await {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let file = disk.create(&temporary, 0).await?;
    let padding = (SECTOR_BYTES - content.len() as u64 % SECTOR_BYTES) % SECTOR_BYTES;
    let mut padded = content.to_vec();
    padded.resize(padded.len() + padding as usize, 0);
    if !padded.is_empty() {
        file.write_at(0, vec![padded.into()]).await?;
    }
    file.sync().await?;
    disk.rename(&temporary, name).await?;
    disk.sync_names().await
}
