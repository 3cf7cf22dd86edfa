//! The recent values of the counters of one process. Time is the uptime of that process.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::counts::Counts;
use crate::limits::{SAMPLE_SPACING, SAMPLES_MAX};

/// Everything that a process has counted from its start up to a moment.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub(crate) uptime_ms: u64,
    pub(crate) counts: Counts,
}

impl Sample {
    fn uptime(&self) -> Duration {
        Duration::from_millis(self.uptime_ms)
    }
}

/// The newest sample of each span of [`SAMPLE_SPACING`]. The start of the process is a span of its own.
#[derive(Default)]
pub(crate) struct History(BTreeMap<u128, Sample>);

impl History {
    pub(crate) fn add(&mut self, sample: Sample) {
        let kept = self.0.entry(span_of(sample.uptime())).or_insert(sample);
        if kept.uptime_ms < sample.uptime_ms {
            *kept = sample;
        }
        if self.0.len() > SAMPLES_MAX {
            self.0.pop_first();
        }
    }

    pub(crate) fn samples(&self) -> impl Iterator<Item = Sample> {
        self.0.values().copied()
    }

    /// Returns the uptime of the newest sample.
    pub(crate) fn end(&self) -> Duration {
        self.0.values().next_back().map_or(Duration::ZERO, Sample::uptime)
    }

    /// Returns the counters at a moment. Between two samples, they are taken to grow evenly.
    pub(crate) fn at(&self, uptime: Duration) -> Counts {
        let span = span_of(uptime);
        let before = self.0.range(..=span).map(|(_, sample)| sample).rfind(|sample| sample.uptime() <= uptime);
        let after = self.0.range(span..).map(|(_, sample)| sample).find(|sample| sample.uptime() > uptime);
        let Some((before, after)) = before.zip(after) else {
            return before.or(after).map(|sample| sample.counts).unwrap_or_default();
        };
        let share = uptime.abs_diff(before.uptime()).div_duration_f64(after.uptime().abs_diff(before.uptime()));
        before.counts.combine(&after.counts, |old, new| {
            old.saturating_add((new.saturating_sub(old) as f64 * share).round() as u64)
        })
    }
}

fn span_of(uptime: Duration) -> u128 {
    uptime.as_millis().div_ceil(SAMPLE_SPACING.as_millis())
}

#[cfg(test)]
mod tests {
    use super::{Counts, Duration, History, SAMPLES_MAX, Sample};
    use crate::limits::WINDOW;

    fn sample(second: u64, successes: u64) -> Sample {
        Sample { uptime_ms: second * 1_000, counts: Counts { successes, ..Counts::default() } }
    }

    #[test]
    fn counters_grow_evenly_between_samples_and_stand_still_outside_them() {
        let mut history = History::default();
        [sample(20, 300), sample(10, 100), sample(18, 290)].into_iter().for_each(|sample| history.add(sample));
        let at = |second| history.at(Duration::from_secs(second)).successes;
        assert_eq!([0, 10, 15, 19, 20, 99].map(at), [100, 100, 200, 280, 300, 300]);
    }

    #[test]
    fn a_history_of_hours_stays_small_and_covers_the_window() {
        let mut history = History::default();
        (0..10_000).for_each(|second| history.add(sample(second, second)));
        assert_eq!(history.samples().count(), SAMPLES_MAX);
        let start = history.end().saturating_sub(WINDOW + Duration::from_secs(13));
        assert_eq!(history.at(start).successes, start.as_secs());
    }
}
