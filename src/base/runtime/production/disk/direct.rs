//! Direct I/O (`O_DIRECT`), which bypasses the page cache. It needs aligned addresses, offsets and lengths.

use std::io::{self, IoSlice};
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::sync::Once;

use bytes::Bytes;
use rustix::fs::{Mode, OFlags};
use rustix::io::{Errno, ReadWriteFlags};

use super::network::magic_number;
use crate::buffers::BufferPool;
use crate::disk::SECTOR_BYTES;
use crate::files::is_unsupported;
use crate::limits::IO_SLICES_MAX;

const FUSE_MAGIC_NUMBER: u32 = 0x6573_5546;
const ZFS_MAGIC_NUMBER: u32 = 0x2FC1_2FC1;
const OVERLAYFS_MAGIC_NUMBER: u32 = 0x794C_7630;

/// Returns whether the file system of `probe` supports direct I/O; tmpfs and some overlay file systems do not. Tests
/// this by creating the file `probe`. If the device is full, tries to open the file `existing` for direct I/O instead.
pub(super) fn is_supported(probe: &Path, existing: &Path) -> io::Result<bool> {
    match rustix::fs::unlink(probe) {
        Ok(()) | Err(Errno::NOENT) => {}
        Err(error) => return Err(error.into()),
    }
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::DIRECT | OFlags::CLOEXEC;
    let result = rustix::fs::open(probe, flags, Mode::RUSR | Mode::WUSR).and_then(|file| {
        let sector = BufferPool::new(0).take(SECTOR_BYTES as usize);
        rustix::io::pwrite(file, &sector.as_ref()[..SECTOR_BYTES as usize], 0)
    });
    match rustix::fs::unlink(probe) {
        Ok(()) | Err(Errno::NOENT) => {}
        Err(error) => return Err(error.into()),
    }
    let result = match result {
        Err(Errno::NOSPC | Errno::DQUOT) => {
            match rustix::fs::open(existing, OFlags::RDWR | OFlags::DIRECT | OFlags::CLOEXEC, Mode::empty()) {
                Ok(file) if only_a_write_can_tell(magic_number(&file), rustix::param::page_size()) => {
                    warn_untested(existing);
                    return Ok(false);
                }
                opened => opened.map(drop),
            }
        }
        result => result.map(drop),
    };
    match result {
        Ok(()) => Ok(true),
        Err(errno) if is_unsupported(errno) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// OpenZFS 2.3 opens any file for direct I/O, but refuses a write that is not aligned to a page of memory, and a wrong
/// guess would fence the disk. An overlay may lie on ZFS.
fn only_a_write_can_tell(magic: u32, page_bytes: usize) -> bool {
    matches!(magic, ZFS_MAGIC_NUMBER | OVERLAYFS_MAGIC_NUMBER) && page_bytes > SECTOR_BYTES as usize
}

/// Warns once in a process, because a full directory is opened again and again.
fn warn_untested(file: &Path) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!(
            path = %file.display(),
            "the device is too full for a test of direct I/O, so Cairn uses the page cache there: free some space, \
             and restart the process"
        );
    });
}

fn is_aligned(piece: &Bytes) -> bool {
    let sector = SECTOR_BYTES as usize;
    piece.len().is_multiple_of(sector) && (piece.as_ptr() as usize).is_multiple_of(sector)
}

/// Prepares `pieces` for direct I/O. Aligned pieces are kept, others are copied together into aligned buffers.
pub(super) fn align(pool: &BufferPool, pieces: Vec<Bytes>) -> Vec<Bytes> {
    let mut aligned = Vec::with_capacity(pieces.len());
    // Consecutive pieces that must be copied. They are collected until their total length is a multiple of a sector.
    // Until then, even an aligned piece is collected, because its data would begin in the middle of a sector of the
    // file.
    let mut odd: Vec<Bytes> = Vec::new();
    let mut odd_len = 0;
    for piece in pieces.into_iter().filter(|piece| !piece.is_empty()) {
        if odd_len > 0 && odd_len % SECTOR_BYTES as usize == 0 {
            aligned.push(gather(pool, &odd, odd_len));
            odd.clear();
            odd_len = 0;
        }
        if odd_len == 0 && is_aligned(&piece) {
            aligned.push(piece);
        } else {
            odd_len += piece.len();
            odd.push(piece);
        }
    }
    if odd_len > 0 {
        aligned.push(gather(pool, &odd, odd_len));
    }
    aligned
}

fn gather(pool: &BufferPool, pieces: &[Bytes], len: usize) -> Bytes {
    let mut buffer = pool.take(len);
    let mut rest = &mut buffer.as_mut()[..len];
    for piece in pieces {
        let (head, tail) = rest.split_at_mut(piece.len());
        head.copy_from_slice(piece);
        rest = tail;
    }
    buffer.freeze(len)
}

/// Writes all of `pieces` at `offset`. With `is_synced` the bytes are durable on return.
pub(super) fn write_all(file: &OwnedFd, mut offset: u64, pieces: &[Bytes], is_synced: bool) -> io::Result<()> {
    let flags = if is_synced { ReadWriteFlags::DSYNC } else { ReadWriteFlags::empty() };
    for pieces in pieces.chunks(IO_SLICES_MAX) {
        let mut slices: Vec<IoSlice<'_>> = pieces.iter().map(|piece| IoSlice::new(piece)).collect();
        let mut slices = &mut slices[..];
        while !slices.is_empty() {
            match write_once(file, slices, offset, flags) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => {
                    offset += count as u64;
                    IoSlice::advance_slices(&mut slices, count);
                }
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(())
}

/// Returns whether a write with `RWF_DSYNC` can succeed without being durable. If a FUSE file system bypasses the page
/// cache (`direct_io`, or virtiofs without a cache), Linux sends it no sync, but only a flag that few of them read.
pub(super) fn may_ignore_dsync(file: impl AsFd) -> bool {
    is_on_fuse(file)
}

pub(super) fn is_on_fuse(file: impl AsFd) -> bool {
    magic_number(file) == FUSE_MAGIC_NUMBER
}

/// Returns whether the error of `preadv2` or `pwritev2` means that the call or its flag is missing.
pub(super) fn lacks_flags(errno: Errno) -> bool {
    matches!(errno, Errno::NOSYS | Errno::OPNOTSUPP)
}

/// Calls `pwritev2`. That system call is missing under QEMU's emulation and before Linux 4.6. There, this function
/// calls `pwritev` instead, followed by `fdatasync` if `flags` ask for a durable write.
fn write_once(file: &OwnedFd, slices: &[IoSlice<'_>], offset: u64, flags: ReadWriteFlags) -> Result<usize, Errno> {
    match rustix::io::pwritev2(file, slices, offset, flags) {
        Err(errno) if lacks_flags(errno) => {
            let count = rustix::io::pwritev(file, slices, offset)?;
            if flags.contains(ReadWriteFlags::DSYNC) {
                rustix::fs::fdatasync(file)?;
            }
            Ok(count)
        }
        result => result,
    }
}

/// Reads until `buffer` is full or the file ends. Returns the number of bytes read.
pub(super) fn read_full(file: impl AsFd, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match rustix::io::pread(&file, &mut buffer[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(Errno::INTR) => {}
            // A direct read that stops in the middle of a sector has reached the end of the file.
            Err(Errno::INVAL) if filled % SECTOR_BYTES as usize != 0 => break,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use super::{ZFS_MAGIC_NUMBER, only_a_write_can_tell};

    #[test]
    fn a_full_ext4_keeps_direct_io_with_large_pages_but_a_full_zfs_does_not() {
        assert!(!only_a_write_can_tell(0xEF53, 65_536));
        assert!(!only_a_write_can_tell(ZFS_MAGIC_NUMBER, 4_096));
        assert!(only_a_write_can_tell(ZFS_MAGIC_NUMBER, 16_384));
    }
}
