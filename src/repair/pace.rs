//! Rate limiting for background work.

use std::num::NonZeroU32;
use std::time::Duration;

use cairn_runtime::Clock;

#[derive(Clone)]
pub(crate) enum Pace {
    Unlimited,
    /// Fragments per second.
    PerSecond(NonZeroU32),
}

impl Pace {
    /// Sleeps for `fragments / rate` seconds. Returns at once if the pace is unlimited.
    pub(crate) async fn spend(&self, clock: &Clock, fragments: usize) {
        if let Self::PerSecond(rate) = self {
            clock.sleep(time_for(*rate, fragments)).await;
        }
    }
}

fn time_for(rate: NonZeroU32, fragments: usize) -> Duration {
    Duration::from_secs_f64(fragments as f64 / f64::from(rate.get()))
}

#[cfg(test)]
mod tests {
    use super::{Duration, NonZeroU32, time_for};

    #[test]
    fn the_pause_is_the_number_of_fragments_divided_by_the_rate() {
        let rate = NonZeroU32::new(2_000).unwrap();
        assert_eq!(time_for(rate, 1_000), Duration::from_millis(500));
        assert_eq!(time_for(rate, 0), Duration::ZERO);
    }
}
