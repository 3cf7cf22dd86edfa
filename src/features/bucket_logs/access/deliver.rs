//! Takes the lines of access logs, and delivers them.
//!
//! A batch stays in the buffer until it is written, and keeps its name. So a repeated attempt writes no line twice.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cairn_model::buckets::Bucket;
use cairn_runtime::select::{Either3, select, select3};
use cairn_runtime::{OnExit, boxed};
use cairn_s3::logging::LogLayout;
use cairn_types::{BucketId, ObjectKey};
use futures::FutureExt;
use futures::stream::{self, FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::AccessRecord;
use super::buffer::{Added, Buffer, NewLine};
use crate::limits::{DELIVERIES_AT_ONCE, LOOK_PAUSE, REFUSALS_MAX, RETRY_PAUSE, STOP_WAIT_MAX};
use crate::logs::label;
use crate::target::{LogName, Target};
use crate::{BucketLogs, LogError, WhenEmpty};

/// The undelivered access logs of a process.
#[derive(Default)]
pub(crate) struct Waiting {
    buffer: Mutex<Buffer>,
    has_grown: Notify,
    /// The refusals since the last check of the targets. Only a delivery notices a full quota.
    pub(super) refusals: Mutex<BTreeMap<BucketId, String>>,
    is_stopping: AtomicBool,
}

impl Waiting {
    /// Returns whether the process is delivering its last lines.
    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }
}

impl BucketLogs {
    /// Adds a line to the access log of `bucket`, if it has one. Never waits.
    pub fn record(&self, bucket: &Arc<Bucket>, record: &AccessRecord<'_>) {
        let Some(configuration) = bucket.access_logging() else { return };
        // Refused requests must not fill the memory with lines that can wait for months.
        let is_refused = record.status.is_some_and(|status| status >= 400);
        if is_refused && self.model().accounts().was_disabled(&bucket.access.owner) {
            return;
        }
        let due = self.clock().now() + self.interval(configuration);
        let text = match configuration.layout {
            LogLayout::Aws => record.line(bucket),
            LogLayout::Oss => record.oss_line(bucket),
        };
        let line = NewLine { text: &text, time: record.time, due };
        let added = self.waiting().buffer.lock().add(self.model().context(), bucket, &line);
        match added {
            Added::Quietly => {}
            Added::WithMemory => self.waiting().has_grown.notify_one(),
            Added::Dropped => count_dropped("memory", 1),
        }
    }

    /// Delivers access logs when they are due, until the process shuts down.
    pub fn start(&self) {
        let logs = self.clone();
        self.model().context().tasks.spawn("bucket logs", OnExit::Report, async move {
            select(logs.model().context().tasks.shutdown_requested(), deliver_on_time(&logs)).await;
        });
    }

    /// Delivers all waiting lines of a stopping process, also those of disabled accounts.
    #[boxed]
    pub async fn finish(&self) {
        self.waiting().is_stopping.store(true, Ordering::Relaxed);
        let sources = self.waiting().buffer.lock().sources();
        let flushes: Vec<_> = sources.into_iter().map(|source| flush_last(self, source)).collect();
        let all = stream::iter(flushes).buffer_unordered(4 * DELIVERIES_AT_ONCE).collect::<()>().boxed();
        if self.clock().within(STOP_WAIT_MAX, all).await.is_err() {
            tracing::warn!("the targets of access logs are too slow: the last lines are lost");
        }
    }
}

/// Delivers the lines of a bucket that wait now. Returns the last key. After a failure, the lines go on waiting.
#[boxed]
pub(crate) async fn flush(
    logs: &BucketLogs,
    source: &Arc<Bucket>,
    when_empty: WhenEmpty,
) -> Result<Option<ObjectKey>, LogError> {
    let _turn = logs.turns().take(source.id).await;
    let (buffer, context) = (&logs.waiting().buffer, logs.model().context());
    let Some(last) = buffer.lock().close(context, source.id) else {
        if when_empty == WhenEmpty::Skip {
            return Ok(None);
        }
        let name = buffer.lock().name_for_empty_object(context);
        return write(logs, source, name, Bytes::new()).await.map(Some);
    };
    // If the target refuses, the caller may be about to name a better one.
    buffer.lock().postpone(source.id, logs.clock().now() + RETRY_PAUSE);
    loop {
        let (batch, _) = buffer.lock().first(source.id).expect("only the holder of the turn removes batches");
        let key = write(logs, source, batch.name, batch.lines).await?;
        buffer.lock().remove_first(source.id);
        if batch.name == last {
            buffer.lock().postpone(source.id, logs.clock().now());
            return Ok(Some(key));
        }
    }
}

async fn flush_last(logs: &BucketLogs, source: Arc<Bucket>) {
    if let Err(error) = flush(logs, &source, WhenEmpty::Skip).await {
        tracing::warn!(%error, bucket = label(&source), "the last lines of an access log are lost");
    }
}

async fn deliver_on_time(logs: &BucketLogs) {
    let Waiting { buffer, has_grown, .. } = logs.waiting();
    let (mut running, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        let due = buffer.lock().close_due(logs.model().context());
        for bucket in due {
            if busy.len() < DELIVERIES_AT_ONCE && busy.insert(bucket) {
                running.push(async move {
                    deliver_first(logs, bucket).await;
                    bucket
                });
            }
        }
        let is_idle = buffer.lock().is_empty();
        let pause = async { if is_idle { pending().await } else { logs.clock().sleep(LOOK_PAUSE).await } };
        let ended = async { if running.is_empty() { pending().await } else { running.next().await } };
        if let Either3::First(Some(bucket)) = select3(ended, has_grown.notified(), pause).await {
            busy.remove(&bucket);
        }
    }
}

/// Delivers the oldest batch of a bucket. Drops a refused batch, because a target can stay broken for good.
#[boxed]
async fn deliver_first(logs: &BucketLogs, bucket: BucketId) {
    let _turn = logs.turns().take(bucket).await;
    let Waiting { buffer, refusals, .. } = logs.waiting();
    let Some((batch, source)) = buffer.lock().first(bucket) else { return };
    if logs.model().is_paused(&source.access.owner).await {
        return buffer.lock().postpone(bucket, logs.clock().now() + RETRY_PAUSE);
    }
    match write(logs, &source, batch.name, batch.lines.clone()).await {
        Ok(_) => {}
        Err(error @ LogError::Refused(_)) => {
            let lines = batch.lines.split_inclusive(|byte| *byte == b'\n').count();
            count_dropped("refused", lines);
            tracing::info!(%error, bucket = label(&source), lines, "lines of an access log are dropped");
            let mut refusals = refusals.lock();
            if refusals.len() < REFUSALS_MAX {
                refusals.insert(bucket, error.to_string());
            }
        }
        Err(error) => {
            tracing::debug!(%error, bucket = label(&source), "an access log will be delivered later");
            return buffer.lock().postpone(bucket, logs.clock().now() + RETRY_PAUSE);
        }
    }
    buffer.lock().remove_first(bucket);
}

/// Writes to the bucket's present target. If the bucket or its access log has ended, writes to the target of `known`.
async fn write(logs: &BucketLogs, known: &Arc<Bucket>, name: LogName, lines: Bytes) -> Result<ObjectKey, LogError> {
    let present = logs.load(known.id).await?.filter(|present| present.access_logging().is_some());
    let source = present.as_ref().unwrap_or(known);
    let configuration = source.access_logging().expect("only buckets with access logs have lines");
    let key = Target { logs, source, configuration }.write(name, lines).await?;
    logs.waiting().refusals.lock().remove(&known.id);
    Ok(key)
}

fn count_dropped(reason: &'static str, lines: usize) {
    metrics::counter!("cairn_bucket_log_dropped_lines_total", "reason" => reason).increment(lines as u64);
}
