//! The time that a shard trusts.

use std::time::Duration;

use cairn_types::UnixMillis;
use cairn_types::record::record;

use crate::limits::{CLOCK_BEHIND_MS, CLOCK_JUMP_MS};

record! {
    /// One comparison of the leader's wall clock with the time that has provably passed.
    #[derive(Eq)]
    pub struct ClockRow {
        /// The time that the clock would show without its jumps.
        1 => pub expected: UnixMillis,
        /// The time that the clock showed.
        2 => pub wall: UnixMillis,
        /// For how long the leader has run with a difference of over an hour between both times.
        3 => pub waited_millis: u64,
    }
}

impl ClockRow {
    /// Returns the row of a clock that is trusted to be right at `time`.
    pub fn agreeing(time: UnixMillis) -> Self {
        Self { expected: time, wall: time, ..Self::default() }
    }

    /// Returns the trusted time for a reading of any clock of the cluster, taken at about the same moment as this row.
    pub fn trusted(&self, wall: UnixMillis) -> UnixMillis {
        if wall.0 > self.expected.0.saturating_add(CLOCK_JUMP_MS) { self.expected } else { wall }
    }

    /// Returns whether the clock is so far behind that new versions and retentions must begin at the expected time.
    pub fn is_behind(&self) -> bool {
        self.expected.0 > self.wall.0.saturating_add(CLOCK_BEHIND_MS)
    }

    /// Returns the size of the jump, ahead or back; `None` if the clock is not in doubt.
    pub fn jump(&self) -> Option<Duration> {
        if self.is_behind() { Some(self.expected.since(self.wall)) } else { self.skipped() }
    }

    /// Returns the time that the leader's clock has skipped; `None` unless the clock has jumped ahead.
    pub fn skipped(&self) -> Option<Duration> {
        Some(self.wall.since(self.trusted(self.wall))).filter(|skipped| !skipped.is_zero())
    }
}
