//! Watches the free space for the node's log, and decides which commands the log still accepts.

use std::sync::atomic::{AtomicU64, Ordering};

/// The free bytes for the log at the last check, and the reserve: the number of bytes that should stay free.
pub(super) struct LogSpace {
    free: AtomicU64,
    reserve: u64,
}

impl LogSpace {
    /// Starts with unlimited free space, until the first check.
    pub(super) fn new(reserve: u64) -> Self {
        Self { free: AtomicU64::new(u64::MAX), reserve }
    }

    /// Notes the free bytes. Returns the new value of `is_short` if it has changed, otherwise `None`.
    pub(super) fn note(&self, free: u64) -> Option<bool> {
        let was_short = self.is_short();
        self.free.store(free, Ordering::Relaxed);
        Some(self.is_short()).filter(|is_short| *is_short != was_short)
    }

    /// Returns whether free space is below the reserve. The log then accepts only commands that release space.
    pub(super) fn is_short(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.reserve
    }

    /// Returns whether less than half of the reserve is left. The log then refuses all entries, before the disk is
    /// really full: a failed append would stop its shard, and votes need some space too.
    pub(super) fn is_used_up(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.reserve / 2
    }
}

#[cfg(test)]
mod tests {
    use super::LogSpace;

    #[test]
    fn a_change_is_reported_once() {
        let space = LogSpace::new(100);
        assert_eq!((space.note(200), space.is_short()), (None, false));
        assert_eq!((space.note(99), space.is_used_up()), (Some(true), false));
        assert_eq!((space.note(49), space.is_used_up()), (None, true));
        assert_eq!((space.note(100), space.is_short()), (Some(false), false));
    }
}
