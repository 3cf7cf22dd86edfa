//! Sends short fragments to the disks of one node in batches. For such a fragment, the call and the sync cost far more
//! than the bytes.
//!
//! A fragment for an idle disk is sent at once. Fragments that come while a put to their disk is running wait for its
//! end, and then share one call. They lose little time, because on the node they would have waited for the same sync.
//!
//! # Limits
//! A batch has at most [`BATCH_FRAGMENTS_MAX`] fragments, and waits at most [`BATCH_WAIT_MAX`]. So one call that hangs
//! does not hold up the next ones.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cairn_rpc::{CallClass, CallError, Message, Method, Peer, Transport};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::record::Record;
use cairn_types::{DiskId, ErrorKind};
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::error::{StorageError, from_call};
use crate::limits::{BATCH_FRAGMENTS_MAX, BATCH_WAIT_MAX};
use crate::messages::{BatchedPut, PUT, PUT_BATCH, PutAnswer, PutBatchAnswer, PutBatchCall, PutCall};

pub(crate) struct ShortPuts {
    context: Context,
    transport: Arc<dyn Transport>,
    peer: Peer,
    /// Whether the node has said that it takes batches. A node of an older release does not.
    takes_batches: AtomicBool,
    lanes: Mutex<BTreeMap<DiskId, Lane>>,
}

/// The short puts to one disk.
#[derive(Default)]
struct Lane {
    /// Number of calls that wait for their answer.
    running: usize,
    next: Option<NextBatch>,
}

/// The batch that further fragments join. Dropping it tells the batch's task to send it.
struct NextBatch {
    puts: Arc<Mutex<Vec<WaitingPut>>>,
    _holds_back: oneshot::Sender<()>,
}

struct WaitingPut {
    call: PutCall,
    payload: Vec<Bytes>,
    deadline: Instant,
    outcome: oneshot::Sender<Batched>,
}

/// What became of a fragment in a batch.
enum Batched {
    Ended(Result<(), StorageError>),
    /// The node has refused the whole call, as an older release does. The fragment must be sent alone.
    Refused,
}

/// Counts as a running call until it is dropped. Then the next batch is sent.
struct Running<'a> {
    puts: &'a ShortPuts,
    disk: DiskId,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.puts.with_lane(self.disk, |lane| {
            lane.running -= 1;
            lane.next = None;
        });
    }
}

impl ShortPuts {
    pub(crate) fn new(context: Context, transport: Arc<dyn Transport>, peer: Peer) -> Arc<Self> {
        Arc::new(Self { context, transport, peer, takes_batches: AtomicBool::new(false), lanes: Mutex::default() })
    }

    /// Stores a fragment without a reservation.
    ///
    /// # Cancel safety
    /// If the future is dropped, the fragment may still be stored.
    pub(crate) async fn put(
        self: &Arc<Self>,
        call: PutCall,
        payload: Vec<Bytes>,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        let disk = call.disk;
        let is_busy = self.with_lane(disk, |lane| lane.running > 0);
        if is_busy && self.takes_batches.load(Ordering::Relaxed) {
            let (outcome, answered) = oneshot::channel();
            self.join_batch(WaitingPut { call: call.clone(), payload: payload.clone(), deadline, outcome });
            match self.context.clock.until(deadline, answered).await {
                Ok(Ok(Batched::Ended(result))) => return result,
                Ok(Ok(Batched::Refused)) => {}
                Ok(Err(_)) | Err(_) => return Err(StorageError::Lost),
            }
        }
        let _running = self.run(disk);
        let answer = self.call(disk, PUT, Message { head: call.encode(), payload }, deadline).await;
        let answer = decode::<PutAnswer>(answer);
        // After a failure, the node may come back with an older release.
        self.takes_batches.store(answer.as_ref().is_ok_and(|answer| answer.takes_batches), Ordering::Relaxed);
        answer.map(drop)
    }

    fn with_lane<T>(&self, disk: DiskId, work: impl FnOnce(&mut Lane) -> T) -> T {
        work(self.lanes.lock().entry(disk).or_default())
    }

    fn run(&self, disk: DiskId) -> Running<'_> {
        self.with_lane(disk, |lane| lane.running += 1);
        Running { puts: self, disk }
    }

    fn join_batch(self: &Arc<Self>, put: WaitingPut) {
        let (disk, mut begun) = (put.call.disk, None);
        self.with_lane(disk, |lane| {
            let next = lane.next.get_or_insert_with(|| {
                let (puts, (holds_back, released)) = (Arc::default(), oneshot::channel());
                begun = Some((Arc::clone(&puts), released));
                NextBatch { puts, _holds_back: holds_back }
            });
            let count = {
                let mut puts = next.puts.lock();
                puts.push(put);
                puts.len()
            };
            // The running call may have ended just now.
            if count == BATCH_FRAGMENTS_MAX || lane.running == 0 {
                lane.next = None;
            }
        });
        if let Some((puts, released)) = begun {
            self.context.tasks.spawn("put batch", OnExit::Ignore, Arc::clone(self).send_batch(disk, puts, released));
        }
    }

    async fn send_batch(
        self: Arc<Self>,
        disk: DiskId,
        puts: Arc<Mutex<Vec<WaitingPut>>>,
        released: oneshot::Receiver<()>,
    ) {
        if self.context.clock.within(BATCH_WAIT_MAX, released).await.is_err() {
            self.with_lane(disk, |lane| lane.next.take_if(|next| Arc::ptr_eq(&next.puts, &puts)));
        }
        let mut puts = std::mem::take(&mut *puts.lock());
        puts.retain(|put| !put.outcome.is_closed());
        let Some(deadline) = puts.iter().map(|put| put.deadline).max() else { return };
        let (mut batch, mut payload, mut senders) = (PutBatchCall::default(), Vec::new(), Vec::new());
        for put in puts {
            let bytes = put.payload.iter().map(|piece| piece.len() as u64).sum();
            batch.puts.push(BatchedPut { call: put.call, bytes, ..BatchedPut::default() });
            payload.extend(put.payload);
            senders.push(put.outcome);
        }
        let _running = self.run(disk);
        let call = self.call(disk, PUT_BATCH, Message { head: batch.encode(), payload }, deadline);
        // The fragments' memory is counted only while their callers wait. So end the call when all have given up.
        let Either::Left(answer) = select(call, join_all(senders.iter_mut().map(oneshot::Sender::closed))).await else {
            return;
        };
        let is_refused = matches!(&answer, Err(CallError::Failed(failure)) if failure.kind == ErrorKind::Denied);
        let answer = decode::<PutBatchAnswer>(answer);
        self.takes_batches.fetch_and(answer.is_ok(), Ordering::Relaxed);
        for (place, sender) in senders.into_iter().enumerate() {
            let outcome = match &answer {
                Ok(answer) => Batched::Ended(answer.outcome(place)),
                Err(_) if is_refused => Batched::Refused,
                Err(error) => Batched::Ended(Err(error.clone())),
            };
            // The caller may have given up.
            let _ = sender.send(outcome);
        }
    }

    async fn call(
        &self,
        disk: DiskId,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        self.transport.call_of_class(CallClass::Disk(disk), &self.peer, method, message, deadline).await
    }
}

fn decode<A: Record>(answer: Result<Message, CallError>) -> Result<A, StorageError> {
    // The call has happened, but an answer that cannot be read leaves its outcome unknown.
    A::decode(answer.map_err(from_call)?.head).map_err(|_| StorageError::Lost)
}
