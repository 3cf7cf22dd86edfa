//! Collects the lines of traces in a gateway, until the next report takes them.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;

use crate::limits::{BATCH_BYTES_MAX, TRACES_MAX};
use crate::line::{TraceFilter, TraceLine};
use crate::messages::{Batch, TraceOrder};
use crate::reporter::Link;

#[derive(Default)]
pub struct Tracer {
    is_on: AtomicBool,
    followed: Mutex<BTreeMap<(Link, u64), Followed>>,
}

#[derive(Default)]
struct Followed {
    filter: TraceFilter,
    lines: Vec<TraceLine>,
    bytes: usize,
    matched: u64,
}

impl Tracer {
    /// Returns whether anybody traces. Otherwise this load is all that a request pays.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.is_on.load(Relaxed)
    }

    /// Gives a line to each trace that wants it and has room. `claimed_key` is the access key that the request names.
    pub fn record(&self, line: &TraceLine, claimed_key: Option<&str>) {
        let bytes = line.bytes();
        for trace in self.followed.lock().values_mut().filter(|trace| trace.filter.matches(line, claimed_key)) {
            trace.matched += 1;
            if trace.bytes + bytes <= BATCH_BYTES_MAX {
                trace.bytes += bytes;
                trace.lines.push(line.clone());
            }
        }
    }

    /// Replaces the traces of one board.
    pub(crate) fn follow(&self, link: Link, orders: Vec<TraceOrder>) {
        let mut followed = self.followed.lock();
        followed.retain(|(own, trace), _| *own != link || orders.iter().any(|order| order.trace == *trace));
        for TraceOrder { trace, filter } in orders.into_iter().take(TRACES_MAX) {
            followed.entry((link, trace)).or_insert_with(|| Followed { filter, ..Followed::default() });
        }
        self.is_on.store(!followed.is_empty(), Relaxed);
    }

    pub(crate) fn take_batches(&self, link: Link) -> Vec<Batch> {
        let mut followed = self.followed.lock();
        let batches = followed.range_mut((link, 0)..=(link, u64::MAX)).map(|(&(_, trace), followed)| {
            followed.bytes = 0;
            Batch { trace, lines: take(&mut followed.lines), matched: followed.matched }
        });
        batches.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{BATCH_BYTES_MAX, Link, TraceFilter, TraceLine, TraceOrder, Tracer};

    #[test]
    fn a_full_batch_counts_further_lines_and_the_last_trace_switches_the_tracer_off() {
        let (tracer, line) = (Tracer::default(), TraceLine::default());
        tracer.follow(Link::Own, vec![TraceOrder { trace: 7, filter: TraceFilter::default() }]);
        tracer.follow(Link::Metadata(0), Vec::new());
        assert!(tracer.is_on());
        (0..5_000).for_each(|_| tracer.record(&line, None));
        assert!(tracer.take_batches(Link::Metadata(0)).is_empty());
        let batch = tracer.take_batches(Link::Own).remove(0);
        assert_eq!((batch.lines.len(), batch.matched), (BATCH_BYTES_MAX / line.bytes(), 5_000));
        tracer.follow(Link::Own, Vec::new());
        assert!(!tracer.is_on());
    }
}
