//! Pauses that grow, such as those between the attempts of a failing call.

use std::time::Duration;

/// Doubles `pause` a number of `times`, and returns at most `longest`. No number of times overflows.
pub fn doubled(pause: Duration, times: u32, longest: Duration) -> Duration {
    pause.saturating_mul(2_u32.saturating_pow(times)).min(longest)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::doubled;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_pause_doubles_until_it_reaches_the_longest() {
        let seconds = [0, 1, 2, 3, 4, 5].map(|times| doubled(SECOND, times, 10 * SECOND).as_secs());
        assert_eq!(seconds, [1, 2, 4, 8, 10, 10]);
    }

    #[test]
    fn a_long_run_of_failures_keeps_the_longest_pause() {
        for times in [31, 32, 64, u32::MAX] {
            assert_eq!(doubled(Duration::from_millis(1), times, 3_600 * SECOND), 3_600 * SECOND);
            assert_eq!(doubled(Duration::MAX, times, SECOND), SECOND);
        }
    }

    #[test]
    fn a_pause_of_zero_stays_zero() {
        assert_eq!(doubled(Duration::ZERO, u32::MAX, SECOND), Duration::ZERO);
    }
}
