//! Decides which garbage can be deleted without breaking a read in progress.
//!
//! Time is measured by the index (position) in a shard's Raft log. A read that began at index 7 might still need data
//! that became garbage at index 8, but never data that was already garbage at index 7.

use std::collections::VecDeque;
use std::time::Duration;

use cairn_runtime::Instant;
use cairn_types::LogIndex;

use crate::limits::AWAITED_MARK_SPACING;

/// Returns the log index up to which garbage may be deleted.
///
/// - `settled`: garbage up to this index is older than the setting `reader_grace`, so sessions have reported any read
///   that needs it.
/// - `oldest_read`: the index at which the oldest open read began. Garbage created later is kept for that read.
/// - `aged`: garbage up to this index is so old that it is deleted even if a read still needs it.
pub(super) fn collectable_to(settled: LogIndex, oldest_read: Option<LogIndex>, aged: Option<LogIndex>) -> LogIndex {
    settled.min(oldest_read.unwrap_or(settled)).max(aged.unwrap_or_default())
}

/// A shard's log positions at earlier times, about one for each hour.
#[derive(Default)]
pub(super) struct PastPositions(VecDeque<(Instant, LogIndex)>);

impl PastPositions {
    /// Adds the shard's present position, unless the last one is less than an hour old.
    pub(super) fn note(&mut self, now: Instant, at: LogIndex) {
        if self.0.back().is_none_or(|(last, _)| now >= *last + AWAITED_MARK_SPACING) {
            self.0.push_back((now, at));
        }
    }

    /// Returns the shard's latest position that is at least `age` old, and forgets older ones.
    pub(super) fn older_than(&mut self, now: Instant, age: Duration) -> Option<LogIndex> {
        while self.0.get(1).is_some_and(|(when, _)| *when + age <= now) {
            self.0.pop_front();
        }
        self.0.front().filter(|(when, _)| *when + age <= now).map(|(_, at)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::{AWAITED_MARK_SPACING, LogIndex, PastPositions, collectable_to};

    #[test]
    fn garbage_waits_for_readers_that_began_before_it_was_made() {
        let at = LogIndex;
        assert_eq!(collectable_to(at(10), None, None), at(10));
        assert_eq!(collectable_to(at(10), Some(at(7)), None), at(7));
        assert_eq!(collectable_to(at(10), Some(at(12)), None), at(10));
        assert_eq!(collectable_to(at(10), Some(at(0)), None), at(0));
    }

    #[test]
    fn old_garbage_does_not_wait_for_readers() {
        assert_eq!(collectable_to(LogIndex(10), Some(LogIndex(3)), Some(LogIndex(6))), LogIndex(6));
    }

    #[test]
    fn positions_are_kept_hourly_and_the_latest_old_one_is_returned() {
        cairn_runtime::sim::run(1, |context| async move {
            let (now, hour) = (context.clock.now(), AWAITED_MARK_SPACING);
            let mut past_positions = PastPositions::default();
            for minute in 0..240u32 {
                past_positions.note(now + hour * minute / 60, LogIndex(u64::from(minute)));
            }
            assert_eq!(past_positions.0.len(), 4);
            assert_eq!(past_positions.older_than(now + hour, 2 * hour), None);
            assert_eq!(past_positions.older_than(now + 4 * hour, 2 * hour), Some(LogIndex(120)));
            assert_eq!(past_positions.0.len(), 2);
        });
    }
}
