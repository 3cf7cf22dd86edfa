//! Measures how fast the disk under a directory is. To measure only the disk, the writes bypass the page cache. They
//! also overwrite existing files, so that the file system need not allocate blocks.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use rustix::fs::OFlags;

use super::cpu::per_step;
use crate::random::Random;

const PAGE: usize = 4 << 10;
const SEQUENTIAL_WRITE: usize = 1 << 20;
const SEQUENTIAL_FILE: u64 = 256 << 20;
const SYNCED_FILE: u64 = 4 << 20;

/// The disk to measure, given by a directory on it.
pub(super) struct Disk {
    directory: PathBuf,
    direct: bool,
}

/// CPU seconds of the thread that calls the disk.
pub(super) struct DiskCosts {
    pub(super) write_per_byte: f64,
    pub(super) read_per_byte: f64,
    pub(super) synced_write: f64,
}

impl Disk {
    /// Finds out whether the file system supports direct I/O. Some in-memory file systems do not.
    pub(super) fn probe(directory: &Path) -> Result<Self> {
        let mut disk = Self { directory: directory.to_owned(), direct: true };
        let buffer = AlignedBuffer::new(PAGE);
        let written = disk.open("probe").and_then(|file| Ok(file.write_all_at(buffer.bytes(), 0)?));
        disk.direct = written.is_ok();
        Ok(disk)
    }

    /// Returns whether writes bypass the page cache.
    pub(super) fn is_direct(&self) -> bool {
        self.direct
    }

    /// Measures the throughput in GB/s of large sequential writes with one sync at the end.
    pub(super) fn sequential(&self, time: Duration) -> Result<f64> {
        let file = self.written_file("sequential", SEQUENTIAL_FILE)?;
        let buffer = AlignedBuffer::new(SEQUENTIAL_WRITE);
        let start = Instant::now();
        let mut written = 0;
        while start.elapsed() < time {
            file.write_all_at(buffer.bytes(), written % SEQUENTIAL_FILE)?;
            written += SEQUENTIAL_WRITE as u64;
        }
        file.sync_data()?;
        Ok(written as f64 / start.elapsed().as_secs_f64() / 1e9)
    }

    /// Measures the total number of 4 KiB writes per second by `writers` threads. Each thread has its own file and
    /// syncs after every write.
    pub(super) fn synced(&self, writers: usize, time: Duration) -> Result<f64> {
        let files: Vec<File> = (0..writers)
            .map(|number| self.written_file(&format!("synced-{number}"), SYNCED_FILE))
            .collect::<Result<_>>()?;
        let start = Instant::now();
        let counts = thread::scope(|scope| -> Result<u64> {
            let spawned: Vec<_> =
                files.iter().map(|file| scope.spawn(move || synced_writes(file, start, time))).collect();
            spawned.into_iter().map(|writer| writer.join().map_err(|_| anyhow!("a writer panicked"))?).sum()
        })?;
        Ok(counts as f64 / start.elapsed().as_secs_f64())
    }

    /// Measures the CPU time of large writes, of large reads, and of a write of 4 KiB with its sync.
    pub(super) fn cpu_costs(&self, time: Duration) -> Result<DiskCosts> {
        let file = self.written_file("sequential", SEQUENTIAL_FILE)?;
        let (mut large, page) = (AlignedBuffer::new(SEQUENTIAL_WRITE), AlignedBuffer::new(PAGE));
        let offset = |step: u64| step * SEQUENTIAL_WRITE as u64 % SEQUENTIAL_FILE;
        let write = per_step(time, |step| file.write_all_at(large.bytes(), offset(step)))?;
        file.sync_data()?;
        let read = per_step(time, |step| file.read_exact_at(large.bytes_mut(), offset(step)))?;
        let synced_write = per_step(time, |step| {
            file.write_all_at(page.bytes(), step * PAGE as u64 % SYNCED_FILE)?;
            file.sync_data()
        })?;
        let bytes = SEQUENTIAL_WRITE as f64;
        Ok(DiskCosts { write_per_byte: write / bytes, read_per_byte: read / bytes, synced_write })
    }

    fn written_file(&self, name: &str, size: u64) -> Result<File> {
        let file = self.open(name)?;
        let buffer = AlignedBuffer::new(SEQUENTIAL_WRITE);
        for offset in (0..size).step_by(SEQUENTIAL_WRITE) {
            file.write_all_at(buffer.bytes(), offset)?;
        }
        file.sync_all()?;
        Ok(file)
    }

    fn open(&self, name: &str) -> Result<File> {
        let path = self.directory.join(name);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        if self.direct {
            options.custom_flags(OFlags::DIRECT.bits().cast_signed());
        }
        options.open(&path).with_context(|| format!("could not open {}", path.display()))
    }
}

fn synced_writes(file: &File, start: Instant, time: Duration) -> Result<u64> {
    let buffer = AlignedBuffer::new(PAGE);
    let mut count = 0;
    while count == 0 || start.elapsed() < time {
        file.write_all_at(buffer.bytes(), count * PAGE as u64 % SYNCED_FILE)?;
        file.sync_data()?;
        count += 1;
    }
    Ok(count)
}

/// A page-aligned buffer, as required for direct I/O. It is a slice of a slightly longer vector.
struct AlignedBuffer {
    bytes: Vec<u8>,
    start: usize,
    len: usize,
}

impl AlignedBuffer {
    fn new(len: usize) -> Self {
        let bytes = Random::new(7).bytes(len + PAGE);
        let start = bytes.as_ptr().align_offset(PAGE);
        Self { bytes, start, len }
    }

    fn bytes(&self) -> &[u8] {
        &self.bytes[self.start..self.start + self.len]
    }

    fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..self.start + self.len]
    }
}
