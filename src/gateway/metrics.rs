//! Request metrics.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::collections::FixedMap;
use http::StatusCode;
use metrics::{Counter, Gauge, Histogram};
use parking_lot::{Mutex, RwLock};

use crate::limits::IGNORED_HEADERS_LOGGED_MAX;

/// Classes of HTTP statuses, by their first digit. 501 has its own class: it means that Cairn lacks a feature of S3,
/// not that the server failed.
const CLASSES: [&str; 6] = ["1xx", "2xx", "3xx", "4xx", "5xx", "501"];

/// Returns the index in [`CLASSES`].
fn class_of(status: StatusCode) -> usize {
    match status.as_u16() {
        501 => 5,
        status => usize::from(status / 100).clamp(1, 5) - 1,
    }
}

/// The counters of all operations. Each operation's counters are looked up in the recorder only once.
#[derive(Default)]
pub(crate) struct Metrics {
    operations: RwLock<FixedMap<&'static str, Arc<OperationMetrics>>>,
    /// The names of unknown headers that were already logged.
    ignored_headers: Mutex<BTreeSet<String>>,
}

struct OperationMetrics {
    by_class: [Counter; CLASSES.len()],
    seconds: Histogram,
    bytes_in: Counter,
    bytes_out: Counter,
    in_flight: Gauge,
}

pub(crate) struct Finished {
    pub(crate) status: StatusCode,
    pub(crate) took: Duration,
    pub(crate) bytes_in: u64,
    pub(crate) bytes_out: u64,
}

/// Counts a request as in flight until dropped.
pub(crate) struct InFlight(Arc<OperationMetrics>);

impl Metrics {
    /// Records the start of a request.
    pub(crate) fn begin(&self, operation: &'static str) -> InFlight {
        let metrics = self.of(operation);
        metrics.in_flight.increment(1.0);
        InFlight(metrics)
    }

    /// Counts unknown headers in a request. Logs each name once, up to a limit.
    pub(crate) fn ignored(&self, headers: &[String]) {
        if headers.is_empty() {
            return;
        }
        metrics::counter!("cairn_s3_ignored_headers_total").increment(headers.len() as u64);
        let mut logged = self.ignored_headers.lock();
        for name in headers {
            if logged.len() < IGNORED_HEADERS_LOGGED_MAX && logged.insert(name.clone()) {
                tracing::info!(header = name.as_str(), "a client sent an unknown header, which is ignored");
            }
        }
    }

    fn of(&self, operation: &'static str) -> Arc<OperationMetrics> {
        if let Some(known) = self.operations.read().get(operation) {
            return Arc::clone(known);
        }
        let new = || Arc::new(OperationMetrics::new(operation));
        Arc::clone(self.operations.write().entry(operation).or_insert_with(new))
    }
}

impl InFlight {
    /// Records the status, duration and byte counts of the finished request.
    pub(crate) fn finish(self, finished: &Finished) {
        self.0.by_class[class_of(finished.status)].increment(1);
        self.0.seconds.record(finished.took.as_secs_f64());
        self.0.bytes_in.increment(finished.bytes_in);
        self.0.bytes_out.increment(finished.bytes_out);
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.in_flight.decrement(1.0);
    }
}

impl OperationMetrics {
    fn new(operation: &'static str) -> Self {
        Self {
            by_class: CLASSES
                .map(|class| metrics::counter!("cairn_s3_requests_total", "operation" => operation, "status" => class)),
            seconds: metrics::histogram!("cairn_s3_request_seconds", "operation" => operation),
            bytes_in: metrics::counter!("cairn_s3_received_bytes_total", "operation" => operation),
            bytes_out: metrics::counter!("cairn_s3_sent_bytes_total", "operation" => operation),
            in_flight: metrics::gauge!("cairn_s3_requests_in_flight", "operation" => operation),
        }
    }
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::{CLASSES, class_of};

    #[test]
    fn unimplemented_features_are_not_server_errors() {
        for (status, class) in
            [(200, "2xx"), (304, "3xx"), (403, "4xx"), (500, "5xx"), (501, "501"), (503, "5xx"), (999, "5xx")]
        {
            assert_eq!(CLASSES[class_of(StatusCode::from_u16(status).expect("a status"))], class, "{status}");
        }
    }
}
