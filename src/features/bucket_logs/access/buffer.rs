//! The lines that wait for their delivery, within a bounded memory. A *batch* becomes one log object.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use cairn_model::buckets::Bucket;
use cairn_runtime::{Context, Instant};
use cairn_types::{BucketId, UnixMillis};

use crate::limits::{BATCH_BYTES_MAX, BATCH_BYTES_MIN, BATCHES_PER_BUCKET_MAX, BUFFER_BYTES_MAX};
use crate::target::{LogName, day_of};

#[derive(Default)]
pub(super) struct Buffer {
    /// Each queue has at least one batch.
    queues: BTreeMap<BucketId, Queue>,
    /// Memory of all batches.
    bytes: usize,
    last_name: LogName,
}

struct Queue {
    /// The newest state of the bucket that a line came with.
    source: Arc<Bucket>,
    /// Batches that take further lines: one for each day of events.
    open: Vec<OpenBatch>,
    closed: VecDeque<Batch>,
    retry_at: Option<Instant>,
}

struct OpenBatch {
    lines: Vec<u8>,
    first_event: UnixMillis,
    due: Instant,
}

#[derive(Clone)]
pub(super) struct Batch {
    pub(super) name: LogName,
    pub(super) lines: Bytes,
    memory: usize,
}

pub(super) struct NewLine<'a> {
    pub(super) text: &'a str,
    pub(super) time: UnixMillis,
    pub(super) due: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Added {
    Quietly,
    /// A batch has begun or grown, so a delivery may be due.
    WithMemory,
    Dropped,
}

impl Buffer {
    pub(super) fn add(&mut self, context: &Context, source: &Arc<Bucket>, line: &NewLine<'_>) -> Added {
        let is_same_day = |open: &OpenBatch| day_of(open.first_event) == day_of(line.time);
        let queue = self.queues.get(&source.id);
        let open = queue.and_then(|queue| queue.open.iter().find(|open| is_same_day(open)));
        let (length, memory) = open.map_or((0, 0), |open| (open.lines.len(), open.lines.capacity()));
        let needed = (length + line.text.len()).next_power_of_two().max(BATCH_BYTES_MIN).max(memory);
        if needed > BATCH_BYTES_MAX && open.is_some() {
            self.close(context, source.id);
            return self.add(context, source, line);
        }
        let is_stuck = queue.is_some_and(|queue| queue.closed.len() >= BATCHES_PER_BUCKET_MAX);
        if is_stuck || self.bytes + needed - memory > BUFFER_BYTES_MAX {
            return Added::Dropped;
        }
        let new = || Queue { source: Arc::clone(source), open: Vec::new(), closed: VecDeque::new(), retry_at: None };
        let queue = self.queues.entry(source.id).or_insert_with(new);
        if queue.source.config_version < source.config_version {
            queue.source = Arc::clone(source);
        }
        let at = queue.open.iter().position(is_same_day).unwrap_or_else(|| {
            queue.open.push(OpenBatch { lines: Vec::new(), first_event: line.time, due: line.due });
            queue.open.len() - 1
        });
        let open = &mut queue.open[at];
        open.due = open.due.min(line.due);
        open.lines.reserve_exact(needed - length);
        open.lines.extend_from_slice(line.text.as_bytes());
        self.bytes += open.lines.capacity() - memory;
        if needed > memory { Added::WithMemory } else { Added::Quietly }
    }

    /// Closes the open batches of a bucket. Returns the name of its last batch.
    pub(super) fn close(&mut self, context: &Context, bucket: BucketId) -> Option<LogName> {
        let queue = self.queues.get_mut(&bucket)?;
        for open in queue.open.drain(..) {
            self.last_name = self.last_name.next(context, open.first_event);
            let memory = open.lines.capacity();
            queue.closed.push_back(Batch { name: self.last_name, lines: open.lines.into(), memory });
        }
        queue.closed.back().map(|batch| batch.name)
    }

    /// Closes the batches that are due. Returns the buckets with a batch to deliver, the oldest batch first.
    pub(super) fn close_due(&mut self, context: &Context) -> Vec<BucketId> {
        let now = context.clock.now();
        // When memory runs short, the batches of at least average size go early.
        let large = if self.bytes > BUFFER_BYTES_MAX / 2 { self.bytes / self.queues.len() } else { usize::MAX };
        let is_due = |queue: &Queue| {
            queue.closed.is_empty() && queue.open.iter().any(|open| open.due <= now || open.lines.capacity() >= large)
        };
        let due: Vec<_> = self.queues.values().filter(|queue| is_due(queue)).map(|queue| queue.source.id).collect();
        for bucket in due {
            self.close(context, bucket);
        }
        let ready = self.queues.values().filter(|queue| queue.retry_at.is_none_or(|at| at <= now));
        let by_age: BTreeMap<_, _> =
            ready.filter_map(|queue| Some((queue.closed.front()?.name.delivered, queue.source.id))).collect();
        by_age.into_values().collect()
    }

    /// Returns the oldest closed batch of a bucket, which stays in the buffer, and the bucket.
    pub(super) fn first(&self, bucket: BucketId) -> Option<(Batch, Arc<Bucket>)> {
        let queue = self.queues.get(&bucket)?;
        Some((queue.closed.front()?.clone(), Arc::clone(&queue.source)))
    }

    pub(super) fn remove_first(&mut self, bucket: BucketId) {
        let Some(queue) = self.queues.get_mut(&bucket) else { return };
        self.bytes -= queue.closed.pop_front().map_or(0, |batch| batch.memory);
        if queue.closed.is_empty() && queue.open.is_empty() {
            self.queues.remove(&bucket);
        }
    }

    pub(super) fn postpone(&mut self, bucket: BucketId, until: Instant) {
        self.queues.entry(bucket).and_modify(|queue| queue.retry_at = Some(until));
    }

    pub(super) fn name_for_empty_object(&mut self, context: &Context) -> LogName {
        self.last_name = self.last_name.next(context, context.clock.wall());
        self.last_name
    }

    pub(super) fn sources(&self) -> Vec<Arc<Bucket>> {
        self.queues.values().map(|queue| Arc::clone(&queue.source)).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cairn_catalog::query::BucketFound;
    use cairn_runtime::sim;

    use super::{Added, Arc, BUFFER_BYTES_MAX, Bucket, BucketId, Buffer, NewLine, UnixMillis};

    const INTERVAL: Duration = Duration::from_secs(300);

    fn bucket(id: u64) -> Arc<Bucket> {
        Arc::new(Bucket::of(BucketFound { bucket: BucketId(id), ..BucketFound::default() }))
    }

    #[test]
    fn memory_is_bounded_and_a_stuck_bucket_leaves_room_for_others() {
        sim::run(1, |context| async move {
            let (mut buffer, text) = (Buffer::default(), "x".repeat(1_000));
            let line = NewLine { text: &text, time: UnixMillis(1), due: context.clock.now() + INTERVAL };
            let kept = [1, 2, 3, 4]
                .map(bucket)
                .map(|source| (0..20_000).filter(|_| buffer.add(&context, &source, &line) != Added::Dropped).count());
            assert_eq!((kept[1], kept[3], buffer.bytes), (kept[0], 0, BUFFER_BYTES_MAX));
            let mut delivered = 0;
            while let Some(&due) = buffer.close_due(&context).first() {
                delivered += buffer.first(due).unwrap().0.lines.len() / text.len();
                buffer.remove_first(due);
            }
            assert_eq!((delivered, buffer.bytes), (kept.iter().sum(), 0));
        });
    }

    #[test]
    fn an_interval_begins_with_its_first_line_and_each_day_gets_its_own_object() {
        sim::run(1, |context| async move {
            let (mut buffer, source) = (Buffer::default(), bucket(1));
            for (text, time) in [("a", 86_399_999), ("b", 86_400_000), ("c", 86_399_000)] {
                let line = NewLine { text, time: UnixMillis(time), due: context.clock.now() + INTERVAL };
                buffer.add(&context, &source, &line);
                assert_eq!(buffer.close_due(&context), []);
                context.clock.sleep(INTERVAL / 3).await;
            }
            for lines in ["ac", "b"] {
                assert_eq!(buffer.close_due(&context), [source.id]);
                assert_eq!(buffer.first(source.id).unwrap().0.lines, lines);
                buffer.remove_first(source.id);
            }
            assert!(buffer.is_empty());
        });
    }
}
