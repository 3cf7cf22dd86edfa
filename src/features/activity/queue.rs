//! The unread lines of one trace on a board.

use std::collections::{BTreeMap, VecDeque};

use cairn_runtime::Instant;

use crate::limits::{PAGE_BYTES_MAX, QUEUE_BYTES_MAX};
use crate::line::{TraceFilter, TraceLine};
use crate::messages::Batch;

pub(crate) struct Queue {
    pub(crate) filter: TraceFilter,
    pub(crate) last_read: Instant,
    pub(crate) dropped: u64,
    /// The number `matched` in the last batch of each process that follows the trace.
    pub(crate) matched: BTreeMap<u64, u64>,
    lines: VecDeque<TraceLine>,
    /// The number of the first line in `lines`.
    first: u64,
    bytes: usize,
}

impl Queue {
    pub(crate) fn new(filter: TraceFilter, now: Instant) -> Self {
        Self {
            filter,
            last_read: now,
            dropped: 0,
            matched: BTreeMap::new(),
            lines: VecDeque::new(),
            first: 0,
            bytes: 0,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    pub(crate) fn add(&mut self, run: u64, gateway: &str, batch: Batch) {
        let before = self.matched.insert(run, batch.matched).unwrap_or_default();
        // A lower number comes from a gateway that has left the trace and joined it again.
        let mut missing = batch.matched.checked_sub(before).unwrap_or(batch.matched);
        for line in batch.lines {
            if self.bytes + line.bytes() <= QUEUE_BYTES_MAX {
                self.bytes += line.bytes();
                self.lines.push_back(TraceLine { gateway: gateway.to_owned(), ..line });
                missing = missing.saturating_sub(1);
            }
        }
        self.dropped = self.dropped.saturating_add(missing);
    }

    /// Forgets the lines before the number `from`. Later lines stay, so a reader may repeat a call whose answer is lost.
    pub(crate) fn confirm(&mut self, from: u64) {
        while self.first < from
            && let Some(line) = self.lines.pop_front()
        {
            self.bytes -= line.bytes();
            self.first += 1;
        }
    }

    /// Returns the first lines, and the number of the line after them.
    pub(crate) fn page(&self) -> (Vec<TraceLine>, u64) {
        let mut bytes = 0;
        let fitting = self.lines.iter().take_while(|line| {
            bytes += line.bytes();
            bytes <= PAGE_BYTES_MAX
        });
        let lines: Vec<_> = fitting.cloned().collect();
        let next = self.first + lines.len() as u64;
        (lines, next)
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;

    use super::{Batch, QUEUE_BYTES_MAX, Queue, TraceFilter, TraceLine};

    fn batch(lines: usize, matched: u64) -> Batch {
        Batch { trace: 1, lines: vec![TraceLine::default(); lines], matched }
    }

    #[test]
    fn every_matching_request_is_either_read_or_counted_as_dropped() {
        sim::run(1, |context| async move {
            let mut queue = Queue::new(TraceFilter::default(), context.clock.now());
            queue.add(1, "a", batch(10, 10));
            // A report with 20 lines is lost.
            queue.add(1, "a", batch(5, 35));
            assert_eq!(queue.dropped, 20);
            queue.add(2, "b", batch(9_000, 9_000));
            assert!(queue.bytes <= QUEUE_BYTES_MAX);

            let mut read = 0;
            while !queue.is_empty() {
                let (lines, next) = queue.page();
                queue.confirm(read);
                assert_eq!(queue.page().1, next, "a repeated call gets the same lines");
                read += lines.len() as u64;
                queue.confirm(next);
            }
            assert_eq!((read + queue.dropped, queue.bytes), (9_035, 0));
        });
    }
}
