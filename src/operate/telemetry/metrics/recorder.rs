//! Stores the values that are recorded with the macros of the `metrics` crate.
//!
//! All values are atomic numbers, so recording a value allocates no memory, and no background task is needed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use cairn_activity::{Counts, LATENCY_BOUNDS, is_probe};
use metrics::{Counter, Gauge, Histogram, HistogramFn, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use parking_lot::RwLock;

use super::page::{Labels, Page};

/// The upper bounds of the buckets of every histogram, in seconds.
const BOUNDS: [f64; 16] = LATENCY_BOUNDS;

#[derive(Default)]
pub(super) struct Values {
    counters: Series<AtomicU64>,
    /// The value of each gauge: an `f64`, stored as its bits.
    gauges: Series<AtomicU64>,
    histograms: Series<Buckets>,
}

impl Values {
    pub(super) fn add_to(&self, page: &mut Page) {
        self.counters.for_each(|name, labels, count| page.add(name, labels, count.load(Relaxed) as f64));
        self.gauges.for_each(|name, labels, bits| page.add(name, labels, f64::from_bits(bits.load(Relaxed))));
        self.histograms.for_each(|name, labels, buckets| {
            let counts = buckets.counts.iter().map(|count| count.load(Relaxed));
            let bounds = BOUNDS.iter().map(f64::to_string).chain(["+Inf".to_owned()]);
            page.add_histogram(name, labels, bounds.zip(counts).collect(), buckets.micros.load(Relaxed) as f64 / 1e6);
        });
    }

    pub(super) fn request_counts(&self) -> Counts {
        let mut counts = Counts::default();
        for (key, count) in self.counters.0.read().iter().filter(|(key, _)| is_of_clients(key)) {
            let sum = match (key.name(), label(key, "status")) {
                ("cairn_s3_requests_total", Some("5xx")) => &mut counts.server_errors,
                ("cairn_s3_requests_total", Some("4xx" | "501")) => &mut counts.client_errors,
                ("cairn_s3_requests_total", _) => &mut counts.successes,
                ("cairn_s3_received_bytes_total", _) => &mut counts.received_bytes,
                ("cairn_s3_sent_bytes_total", _) => &mut counts.sent_bytes,
                _ => continue,
            };
            *sum += count.load(Relaxed);
        }
        for (key, buckets) in self.histograms.0.read().iter() {
            if key.name() == "cairn_s3_first_byte_seconds" && is_of_clients(key) {
                counts.first_byte.iter_mut().zip(&buckets.counts).for_each(|(sum, count)| *sum += count.load(Relaxed));
            }
        }
        counts
    }
}

fn label<'a>(key: &'a Key, name: &str) -> Option<&'a str> {
    key.labels().find(|label| label.key() == name).map(metrics::Label::value)
}

fn is_of_clients(key: &Key) -> bool {
    label(key, "operation").is_some_and(|operation| !is_probe(operation))
}

impl Recorder for Values {
    // These do nothing, because the descriptions of all metrics are in `table.rs`.
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        Counter::from_arc(self.counters.of(key))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::from_arc(self.gauges.of(key))
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::from_arc(self.histograms.of(key))
    }
}

#[derive(Default)]
struct Series<T>(RwLock<BTreeMap<Key, Arc<T>>>);

impl<T: Default> Series<T> {
    fn of(&self, key: &Key) -> Arc<T> {
        let known = self.0.read().get(key).cloned();
        known.unwrap_or_else(|| Arc::clone(self.0.write().entry(key.clone()).or_default()))
    }

    fn for_each(&self, mut visit: impl FnMut(&str, Labels, &T)) {
        for (key, value) in self.0.read().iter() {
            visit(key.name(), key.labels().map(|label| (label.key(), label.value())).collect(), value);
        }
    }
}

#[derive(Default)]
struct Buckets {
    /// The number of values in each bucket of `BOUNDS`. One more bucket counts the values above the last bound.
    counts: [AtomicU64; BOUNDS.len() + 1],
    /// The sum of all values, in microseconds.
    micros: AtomicU64,
}

impl HistogramFn for Buckets {
    fn record(&self, seconds: f64) {
        self.counts[BOUNDS.partition_point(|bound| *bound < seconds)].fetch_add(1, Relaxed);
        self.micros.fetch_add((seconds * 1e6) as u64, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::{Page, Values};

    #[test]
    fn a_bucket_counts_all_values_up_to_and_including_its_bound() {
        let (values, mut page) = (Values::default(), Page::default());
        for seconds in [0.25, 0.5, 100.0] {
            metrics::with_local_recorder(&values, || metrics::histogram!("cairn_s3_request_seconds").record(seconds));
        }
        values.add_to(&mut page);
        let text = page.to_string();
        for end in [r#"bucket{le="0.2"} 0"#, r#"bucket{le="0.5"} 2"#, r#"bucket{le="+Inf"} 3"#, "sum 100.75", "count 3"]
        {
            assert!(text.contains(&format!("\ncairn_s3_request_seconds_{end}\n")), "{end}\n{text}");
        }
    }
}
