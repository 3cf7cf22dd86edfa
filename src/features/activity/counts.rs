//! The counters of requests that a gateway reports, and the figures that readers get.

use serde::{Deserialize, Serialize};

/// The upper bounds of the buckets of a histogram, in seconds. Gateways exchange the counts of these buckets, so other
/// bounds need another field in [`Counts`].
pub const LATENCY_BOUNDS: [f64; 16] =
    [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 60.0];

#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Counts {
    pub successes: u64,
    pub client_errors: u64,
    pub server_errors: u64,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    /// The answers by the time to their first byte. The last bucket has those above all [`LATENCY_BOUNDS`].
    pub first_byte: [u64; LATENCY_BOUNDS.len() + 1],
}

/// The requests that were answered in a span of time.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
pub struct ActivityFigures {
    pub requests: u64,
    /// The answers with a status of 4xx or 501.
    pub client_errors: u64,
    /// The answers with any other status of 5xx.
    pub server_errors: u64,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    /// Half of the answers began within this time. `None` without requests.
    pub median_seconds: Option<f64>,
    /// 99 % of the answers began within this time. `None` without requests.
    pub p99_seconds: Option<f64>,
}

impl Counts {
    /// Combines each counter with the same counter of `other`.
    pub(crate) fn combine(&self, other: &Self, combine: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            successes: combine(self.successes, other.successes),
            client_errors: combine(self.client_errors, other.client_errors),
            server_errors: combine(self.server_errors, other.server_errors),
            received_bytes: combine(self.received_bytes, other.received_bytes),
            sent_bytes: combine(self.sent_bytes, other.sent_bytes),
            first_byte: std::array::from_fn(|bucket| combine(self.first_byte[bucket], other.first_byte[bucket])),
        }
    }

    pub(crate) fn sum(all: impl Iterator<Item = Self>) -> Self {
        all.fold(Self::default(), |sum, counts| sum.combine(&counts, u64::saturating_add))
    }

    pub(crate) fn figures(&self) -> ActivityFigures {
        ActivityFigures {
            requests: self.successes.saturating_add(self.client_errors).saturating_add(self.server_errors),
            client_errors: self.client_errors,
            server_errors: self.server_errors,
            received_bytes: self.received_bytes,
            sent_bytes: self.sent_bytes,
            median_seconds: self.quantile(0.5),
            p99_seconds: self.quantile(0.99),
        }
    }

    /// Estimates a quantile as Prometheus does: the values of a bucket are taken to be spread evenly over it.
    fn quantile(&self, share: f64) -> Option<f64> {
        let counts = self.first_byte.map(|count| count as f64);
        let mut rank = share * counts.iter().sum::<f64>();
        let mut lower = 0.0;
        for (bucket, count) in counts.into_iter().enumerate() {
            let upper = LATENCY_BOUNDS.get(bucket).copied().unwrap_or(lower);
            if count > 0.0 && rank <= count {
                return Some(lower + (upper - lower) * rank / count);
            }
            rank -= count;
            lower = upper;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::Counts;

    fn in_bucket(bucket: usize, count: u64) -> Counts {
        let mut counts = Counts { successes: count, ..Counts::default() };
        counts.first_byte[bucket] = count;
        counts
    }

    #[test]
    fn percentiles_come_from_the_merged_histogram_and_not_from_an_average() {
        let (fast, slow) = (in_bucket(2, 980), in_bucket(12, 20));
        let figures = Counts::sum([fast, slow].into_iter()).figures();
        assert_eq!(figures.requests, 1_000);
        assert!((0.0005..0.001).contains(&figures.median_seconds.unwrap()));
        assert!((figures.p99_seconds.unwrap() - 1.5).abs() < 1e-9);
    }

    #[test]
    fn no_request_has_no_latency_and_a_very_slow_one_has_the_last_bound() {
        assert_eq!(Counts::default().figures().median_seconds, None);
        assert_eq!(in_bucket(16, 1).figures().median_seconds, Some(60.0));
    }
}
