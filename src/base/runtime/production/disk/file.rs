//! An open file with two descriptors: one for direct I/O, one for the page cache.

use std::io::{self, IoSliceMut};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use rustix::fs::{FallocateFlags, Mode, OFlags};
use rustix::io::{Errno, ReadWriteFlags};

use super::{Inner, direct};
use crate::buffers::scratch;
use crate::disk::{File, ReadMode, SECTOR_BYTES};
use crate::files::is_unsupported;
use crate::limits::BUFFER_BYTES_MIN;

#[derive(Clone)]
pub(super) struct RealFile(Arc<Handles>);

struct Handles {
    disk: Arc<Inner>,
    /// For writes, syncs and `ReadMode::Direct`.
    direct: OwnedFd,
    /// For reads through the page cache.
    cached: OwnedFd,
}

impl RealFile {
    pub(super) fn create(disk: Arc<Inner>, path: &Path, len: u64) -> io::Result<Self> {
        let file = Self::open_with(disk, path, OFlags::CREATE | OFlags::EXCL)?;
        if len > 0
            && let Err(error) = allocate(&file.0.direct, len)
        {
            // Remove the new file, so that a failed creation leaves nothing behind.
            std::fs::remove_file(path)?;
            return Err(error);
        }
        Ok(file)
    }

    pub(super) fn open(disk: Arc<Inner>, path: &Path) -> io::Result<Self> {
        Self::open_with(disk, path, OFlags::empty())
    }

    fn open_with(disk: Arc<Inner>, path: &Path, extra: OFlags) -> io::Result<Self> {
        let mode = Mode::RUSR | Mode::WUSR;
        let around_cache = if disk.is_direct { OFlags::DIRECT } else { OFlags::empty() };
        let direct = rustix::fs::open(path, OFlags::RDWR | OFlags::CLOEXEC | around_cache | extra, mode)?;
        let cached = rustix::fs::open(path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
        Ok(Self(Arc::new(Handles { disk, direct, cached })))
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Handles) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let handles = Arc::clone(&self.0);
        self.0.disk.threads.run(move || work(&handles)).await
    }

    /// Like [`RealFile::run`], but on the writer thread, so that the work does not queue behind reads.
    async fn run_write(&self, work: impl FnOnce(&Handles) -> io::Result<()> + Send + 'static) -> io::Result<()> {
        let handles = Arc::clone(&self.0);
        self.0.disk.writers.run(move || work(&handles)).await
    }
}

/// Allocates disk space. On a copy-on-write file system, a later write can still fail for lack of space.
fn allocate(file: &OwnedFd, len: u64) -> io::Result<()> {
    match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, len) {
        // The file system does not support preallocation. Just set the length.
        Err(errno) if is_unsupported(errno) => Ok(rustix::fs::ftruncate(file, len)?),
        result => Ok(result?),
    }
}

impl Handles {
    fn write(&self, offset: u64, pieces: Vec<Bytes>, is_synced: bool) -> io::Result<()> {
        let len: u64 = pieces.iter().map(|piece| piece.len() as u64).sum();
        if !offset.is_multiple_of(SECTOR_BYTES) || !len.is_multiple_of(SECTOR_BYTES) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a write must begin and end at a sector boundary"));
        }
        let pieces = if self.disk.is_direct { direct::align(&self.disk.pool, pieces) } else { pieces };
        direct::write_all(&self.direct, offset, &pieces, is_synced && !self.disk.may_ignore_dsync)?;
        if is_synced && self.disk.may_ignore_dsync {
            rustix::fs::fdatasync(&self.direct)?;
        }
        self.disk.counters.written_bytes.increment(len);
        self.disk.counters.syncs.increment(u64::from(is_synced));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.counters.syncs.increment(1);
        Ok(rustix::fs::fdatasync(&self.direct)?)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let old = self.len()?;
        if len <= old {
            return Ok(rustix::fs::ftruncate(&self.direct, len)?);
        }
        allocate(&self.direct, len).inspect_err(|_| {
            // Free the part that was allocated before the device was full. If this fails, the file merely stays longer
            // than necessary.
            let _ = rustix::fs::ftruncate(&self.direct, old);
        })
    }

    fn read(&self, offset: u64, len: usize, mode: ReadMode) -> io::Result<Bytes> {
        let bytes = match mode {
            ReadMode::Cached => self.read_cached(offset, len)?,
            ReadMode::Direct => self.read_direct(offset, len)?,
        };
        self.disk.counters.read_bytes.increment(len as u64);
        Ok(bytes)
    }

    fn read_cached(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        self.check_end(offset, len)?;
        let read = self.read_into_new(len, |buffer| direct::read_full(&self.cached, buffer, offset))?;
        read.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }

    /// Lets `read` fill a new buffer of `len` bytes. Returns `None` if `read` reports fewer bytes.
    fn read_into_new<E>(
        &self,
        len: usize,
        read: impl FnOnce(&mut [u8]) -> Result<usize, E>,
    ) -> Result<Option<Bytes>, E> {
        if len < BUFFER_BYTES_MIN {
            let mut buffer = scratch(len);
            return Ok((read(&mut buffer)? == len).then(|| buffer.into()));
        }
        // A pooled buffer need not be zeroed.
        let mut buffer = self.disk.pool.take(len);
        Ok((read(&mut buffer.as_mut()[..len])? == len).then(|| buffer.freeze(len)))
    }

    fn read_direct(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        // Check the length before taking the buffer, so that a wrong length does not allocate a huge buffer.
        self.check_end(offset, len)?;
        let start = offset - offset % SECTOR_BYTES;
        let before = (offset - start) as usize;
        let whole = (before + len).next_multiple_of(SECTOR_BYTES as usize);
        let mut buffer = self.disk.pool.take(whole);
        let filled = direct::read_full(&self.direct, &mut buffer.as_mut()[..whole], start)?;
        if filled < before + len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(buffer.freeze(before + len).slice(before..))
    }

    fn check_end(&self, offset: u64, len: usize) -> io::Result<()> {
        let file_len = self.len()?;
        match offset.checked_add(len as u64).is_some_and(|end| end <= file_len) {
            true => Ok(()),
            false => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    fn len(&self) -> io::Result<u64> {
        let stat = rustix::fs::fstat(&self.cached)?;
        u64::try_from(stat.st_size).map_err(io::Error::other)
    }
}

#[async_trait]
impl File for RealFile {
    async fn write_at(&self, offset: u64, pieces: Vec<Bytes>) -> io::Result<()> {
        self.run_write(move |handles| handles.write(offset, pieces, false)).await
    }

    async fn write_synced(&self, offset: u64, pieces: Vec<Bytes>) -> io::Result<()> {
        self.run_write(move |handles| handles.write(offset, pieces, true)).await
    }

    async fn read_at(&self, offset: u64, len: usize, mode: ReadMode) -> io::Result<Bytes> {
        self.run(move |handles| handles.read(offset, len, mode)).await
    }

    fn try_read_at(&self, offset: u64, len: usize) -> io::Result<Option<Bytes>> {
        let read = |buffer: &mut [u8]| {
            rustix::io::preadv2(&self.0.cached, &mut [IoSliceMut::new(buffer)], offset, ReadWriteFlags::NOWAIT)
        };
        match self.0.read_into_new(len, read) {
            // Either only part of the range is cached, or the file ends within it. A blocking read will find out which.
            Ok(None) => Ok(None),
            Ok(bytes) => {
                self.0.disk.counters.read_bytes.increment(len as u64);
                Ok(bytes)
            }
            Err(errno) if matches!(errno, Errno::AGAIN | Errno::INTR) || direct::lacks_flags(errno) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn sync(&self) -> io::Result<()> {
        self.run_write(Handles::sync).await
    }

    async fn len(&self) -> io::Result<u64> {
        self.run(Handles::len).await
    }

    async fn occupied_bytes(&self) -> io::Result<u64> {
        // `stat` counts blocks of 512 bytes on every file system.
        let blocks = self.run(|handles| Ok(rustix::fs::fstat(&handles.cached)?.st_blocks)).await?;
        Ok(u64::try_from(blocks).map_err(io::Error::other)?.saturating_mul(512))
    }

    async fn set_len(&self, len: u64) -> io::Result<()> {
        self.run(move |handles| handles.set_len(len)).await
    }
}
