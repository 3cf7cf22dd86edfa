//! The results of a load.

use std::time::Duration;

use anyhow::Result;
use cairn_types::MIB;
use serde_json::{Value, json};

use crate::histogram::Latencies;
use crate::operation::OperationCounts;
use crate::server_use::ServerUse;

#[derive(Debug, Clone)]
pub struct Outcome {
    pub name: String,
    /// Operations that succeeded.
    pub operations: u64,
    /// Keys or prefixes that the operations touched or returned.
    pub items: u64,
    /// Bytes of objects that the operations sent or received.
    pub bytes: u64,
    /// Operations that failed.
    pub errors: u64,
    /// Open loop: operations that were due but never started.
    pub missed: u64,
    /// Message of the first error.
    pub first_error: Option<String>,
    /// Time from the start of the load to the end of its last operation.
    pub elapsed: Duration,
    /// The server's resource usage, if it was measured.
    pub server: Option<ServerUse>,
    latencies: Latencies,
}

impl Outcome {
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
    pub fn operations_per_second(&self) -> f64 {
        self.operations as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Returns the keys or prefixes per second.
    pub fn items_per_second(&self) -> f64 {
        self.items as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Returns the MiB of objects per second.
    pub fn mib_per_second(&self) -> f64 {
        self.bytes as f64 / MIB as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Returns a latency quantile in milliseconds. For example, a `share` of 0.99 gives the 99th percentile.
    pub fn millis_at(&self, share: f64) -> f64 {
        self.latencies.millis_at(share)
    }

    /// Returns the longest latency in milliseconds.
    pub fn millis_max(&self) -> f64 {
        self.latencies.millis_max()
    }

    /// Returns the result as JSON.
    pub fn to_json(&self) -> Value {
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
