//! The results of a load (a stream of S3 requests that the benchmark sends): counts, rates and latencies.

use std::time::Duration;

use anyhow::Result;
use cairn_types::MIB;
use hdrhistogram::Histogram;
use serde_json::{Value, json};

use crate::limits::LATENCY_MICROS_MAX;
use crate::operation::OperationCounts;
use crate::server_use::ServerUse;

#[derive(Debug, Clone)]
pub(crate) struct LoadOutcome {
    pub(crate) name: String,
    /// Operations that succeeded.
    pub(crate) operations: u64,
    /// Keys or prefixes that the operations touched or returned.
    pub(crate) items: u64,
    /// Bytes of objects that the operations sent or received.
    pub(crate) bytes: u64,
    /// Operations that failed.
    pub(crate) errors: u64,
    /// Operations that were due but never started. Only a load with a fixed rate (open loop) has these.
    pub(crate) missed: u64,
    /// Message of the first error.
    pub(crate) first_error: Option<String>,
    /// Time from the start of the load to the end of its last operation.
    pub(crate) elapsed: Duration,
    /// The server's resource usage, if it was measured.
    pub(crate) server: Option<ServerUse>,
    latencies: Latencies,
}

impl LoadOutcome {
    /// Creates an empty result.
    pub(crate) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            operations: 0,
            items: 0,
            bytes: 0,
            errors: 0,
            missed: 0,
            first_error: None,
            elapsed: Duration::ZERO,
            server: None,
            latencies: Latencies::new(),
        }
    }

    pub(crate) fn count(&mut self, result: Result<OperationCounts>, latency: Duration) {
        match result {
            Ok(done) => {
                self.operations += 1;
                self.items += done.items;
                self.bytes += done.bytes;
                self.latencies.record(latency);
            }
            Err(error) => {
                self.errors += 1;
                self.first_error.get_or_insert_with(|| format!("{error:#}"));
            }
        }
    }

    /// Adds the result of another worker of the same load.
    pub(crate) fn add(&mut self, other: Self) -> Result<()> {
        self.operations += other.operations;
        self.items += other.items;
        self.bytes += other.bytes;
        self.errors += other.errors;
        self.missed += other.missed;
        self.elapsed = self.elapsed.max(other.elapsed);
        self.first_error = self.first_error.take().or(other.first_error);
        self.latencies.add(&other.latencies)
    }

    /// Returns the operations per second.
    pub(crate) fn operations_per_second(&self) -> f64 {
        self.operations as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Returns the keys or prefixes per second.
    pub(crate) fn items_per_second(&self) -> f64 {
        self.items as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Returns the MiB of objects per second.
    pub(crate) fn mib_per_second(&self) -> f64 {
        self.bytes as f64 / MIB as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Returns a latency quantile in milliseconds. For example, a `share` of 0.99 gives the 99th percentile.
    pub(crate) fn millis_at(&self, share: f64) -> f64 {
        self.latencies.millis_at(share)
    }

    /// Returns the longest latency in milliseconds.
    pub(crate) fn millis_max(&self) -> f64 {
        self.latencies.millis_max()
    }

    /// Returns the result as JSON.
    pub(crate) fn to_json(&self) -> Value {
        json!({
            "name": self.name,
            "operations": self.operations,
            "items": self.items,
            "bytes": self.bytes,
            "errors": self.errors,
            "missed": self.missed,
            "first_error": self.first_error,
            "seconds": self.elapsed.as_secs_f64(),
            "operations_per_second": self.operations_per_second(),
            "items_per_second": self.items_per_second(),
            "mib_per_second": self.mib_per_second(),
            "p50_ms": self.millis_at(0.5),
            "p99_ms": self.millis_at(0.99),
            "max_ms": self.millis_max(),
            "server": self.server,
        })
    }
}

/// Records latencies in microseconds with a precision of three digits, in a fixed amount of memory.
#[derive(Debug, Clone)]
pub(crate) struct Latencies(Histogram<u64>);

impl Latencies {
    pub(crate) fn new() -> Self {
        Self(Histogram::new_with_bounds(1, LATENCY_MICROS_MAX, 3).expect("constant bounds with 1 <= low < high/2"))
    }

    pub(crate) fn record(&mut self, latency: Duration) {
        let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        self.0.saturating_record(micros.max(1));
    }

    pub(crate) fn add(&mut self, other: &Self) -> Result<()> {
        Ok(self.0.add(&other.0)?)
    }

    /// Returns a latency quantile in milliseconds. For example, a `share` of 0.99 gives the 99th percentile.
    pub(crate) fn millis_at(&self, share: f64) -> f64 {
        self.0.value_at_quantile(share) as f64 / 1_000.0
    }

    /// Returns the longest latency in milliseconds.
    pub(crate) fn millis_max(&self) -> f64 {
        self.0.max() as f64 / 1_000.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_exact_to_three_digits() {
        let mut latencies = Latencies::new();
        (1..=1_000).for_each(|millis| latencies.record(Duration::from_millis(millis)));
        assert!((latencies.millis_at(0.5) - 500.0).abs() < 1.0);
        assert!((latencies.millis_at(0.99) - 990.0).abs() < 1.5);
    }

    #[test]
    fn a_latency_beyond_the_bound_still_counts() {
        let mut latencies = Latencies::new();
        latencies.record(Duration::from_secs(100_000));
        assert!(latencies.millis_max() > 599_000.0);
    }
}
