//! Faults that a test has scheduled for a simulated disk, and the errors that they cause.

use std::io;

use rustix::io::Errno;

/// The injected faults that are still to come. The fields from `creations` to `dropped_writes` count how many more
/// calls of that kind will go wrong.
#[derive(Clone, Default)]
pub(super) struct Faults {
    pub(super) creations: u32,
    pub(super) syncs: u32,
    pub(super) name_syncs: u32,
    pub(super) writes: u32,
    pub(super) reads: u32,
    pub(super) dropped_writes: u32,
    /// Number of sectors by which the next write is shifted.
    pub(super) misdirected_write: Option<i64>,
    /// Every n-th non-blocking read misses the cache; 0 turns this off.
    pub(super) miss_cache_every: u32,
    /// Number of non-blocking reads so far.
    pub(super) cached_reads: u32,
}

impl Faults {
    /// Returns whether this non-blocking read must miss the cache.
    pub(super) fn misses_cache(&mut self) -> bool {
        self.cached_reads = self.cached_reads.wrapping_add(1);
        self.miss_cache_every != 0 && self.cached_reads.is_multiple_of(self.miss_cache_every)
    }
}

/// Uses up one of `count` planned faults. Returns `false` if none is left.
pub(in crate::sim) fn take(count: &mut u32) -> bool {
    let due = *count > 0;
    *count = count.saturating_sub(1);
    due
}

/// The error of a failing device.
pub(in crate::sim) fn input_output_error() -> io::Error {
    Errno::IO.into()
}

pub(in crate::sim) fn no_space() -> io::Error {
    Errno::NOSPC.into()
}

pub(super) fn too_many_files() -> io::Error {
    Errno::MFILE.into()
}

/// The error of a device without power, and of every handle that was opened before a crash.
pub(super) fn no_power() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the simulated disk lost power or was unmounted")
}
