//! The times and pauses that follow from the length of a day.

use std::time::Duration;

use cairn_s3::lifecycle::Day;
use cairn_types::UnixMillis;

use crate::limits::{CLOCK_MARGIN, LOOK_PAUSE_MAX, LOOK_PAUSE_MIN, REPORTING_TURN_MAX, TURN};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    pub(crate) day: Duration,
}

impl Timing {
    /// Returns when the walk after one that `began` is due.
    ///
    /// Real dates are midnights, so one walk begins then. Another begins at noon, for versions that became due by a new
    /// tag or the end of a lock. Short days are not rounded, and get ten walks each.
    pub(crate) fn walk_after(self, began: UnixMillis) -> UnixMillis {
        UnixMillis(match Day::of(self.day) {
            Day::Short(day) => began.0.saturating_add(millis(day / 10)),
            Day::Real => {
                let (period, margin) = (millis(self.day / 2), millis(CLOCK_MARGIN));
                (began.0.saturating_sub(margin) / period + 1).saturating_mul(period).saturating_add(margin)
            }
        })
    }

    /// Returns the pause between two looks at the list of buckets. A failed turn is repeated at the next look.
    pub(crate) fn look_pause(self) -> Duration {
        (self.day / 20).clamp(LOOK_PAUSE_MIN, LOOK_PAUSE_MAX)
    }

    /// Returns when to try again the moves that have failed until `now`.
    pub(crate) fn retry_after(self, now: UnixMillis) -> UnixMillis {
        UnixMillis(now.0.saturating_add(millis(self.day / 24)))
    }

    pub(crate) fn reporting_turn(self) -> Duration {
        (self.day / 10).clamp(TURN, REPORTING_TURN_MAX)
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Returns the earlier of two times, either of which may be absent.
pub(crate) fn earlier(one: Option<UnixMillis>, other: Option<UnixMillis>) -> Option<UnixMillis> {
    one.into_iter().chain(other).min()
}

#[cfg(test)]
mod tests {
    use super::{Duration, Timing, UnixMillis};

    #[test]
    fn walks_begin_a_minute_after_midnight_and_noon() {
        let timing = Timing { day: Duration::from_secs(86_400) };
        let minute = |minutes: u64| UnixMillis((1_440 + minutes) * 60_000);
        for (began, next) in [(0, 1), (1, 721), (720, 721), (721, 1_441), (1_439, 1_441)] {
            assert_eq!(timing.walk_after(minute(began)), minute(next));
        }
    }
}
