//! The queue of appends between the callers and the writer task. The writer stores many appends with one synced write,
//! called a *flush*. To *seal* a file means to finish it with an end marker. A *fenced* journal refuses all appends
//! because of a failure.
//!
//! # Limits
//! [`QUEUE_BYTES_MAX`], [`QUEUE_APPENDS_MAX`].

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::error::AppendError;
use crate::limits::{FLUSH_BYTES_TARGET, QUEUE_APPENDS_MAX, QUEUE_BYTES_MAX};
use crate::options::Reserve;
use crate::position::RecordPlace;
use crate::record::JournalRecord;

/// Result of an append. On success the records are durable, and the result has the location of each.
pub(crate) type Outcome = Result<Vec<RecordPlace>, AppendError>;

/// Called with the result of an append. The writer makes these calls in the order of the appends.
pub(crate) type Done = Box<dyn FnOnce(Outcome) + Send + 'static>;

pub(crate) struct Queued {
    pub(crate) records: Vec<JournalRecord>,
    pub(crate) bytes: u64,
    pub(crate) reserve: Reserve,
    pub(crate) done: Done,
}

/// Next task for the writer.
pub(crate) enum Work {
    /// Appends to write, oldest first.
    Batch(VecDeque<Queued>),
    /// The queue is empty and a caller wants the current file sealed. The writer uses these senders to tell the callers
    /// that the seal is written.
    EndFile(Vec<oneshot::Sender<()>>),
    /// The queue is empty and closed.
    Close,
}

/// Whether the queue accepts appends.
///
/// ```text
/// Open ── close ──> Closing ── drained ──> Closed
///   └─ failure, or the writer is gone ──> Fenced (for good)
/// ```
enum State {
    Open,
    Closing,
    Closed,
    Fenced(Arc<io::Error>),
}

struct Inner {
    state: State,
    items: VecDeque<Queued>,
    /// Bytes of all appends that are queued or being written.
    bytes: u64,
    /// Callers that want the current file sealed.
    seal_waiters: Vec<oneshot::Sender<()>>,
    /// See [`crate::Journal::wait_out_shortages`].
    waits_out_shortages: bool,
}

pub(crate) struct Queue {
    inner: Mutex<Inner>,
    changed: Notify,
}

impl Queue {
    pub(crate) fn new() -> Self {
        let inner = Inner {
            state: State::Open,
            items: VecDeque::new(),
            bytes: 0,
            seal_waiters: Vec::new(),
            waits_out_shortages: false,
        };
        Self { inner: Mutex::new(inner), changed: Notify::new() }
    }

    /// Queues an append or refuses it. `done` is called only if the append was accepted.
    pub(crate) fn push(&self, queued: Queued) -> Result<(), AppendError> {
        let mut inner = self.inner.lock();
        match &inner.state {
            State::Open => {}
            State::Fenced(error) => return Err(AppendError::Fenced(Arc::clone(error))),
            State::Closing | State::Closed => return Err(AppendError::Closed),
        }
        if inner.bytes + queued.bytes > QUEUE_BYTES_MAX || inner.items.len() >= QUEUE_APPENDS_MAX {
            return Err(AppendError::Busy);
        }
        inner.bytes += queued.bytes;
        inner.items.push_back(queued);
        drop(inner);
        self.changed.notify_one();
        Ok(())
    }

    /// Asks the writer to seal its file after all queued appends. The receiver fails if the queue is closed or fenced.
    pub(crate) fn end_file(&self) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        let mut inner = self.inner.lock();
        if matches!(inner.state, State::Open) {
            inner.seal_waiters.push(sender);
        }
        drop(inner);
        self.changed.notify_one();
        receiver
    }

    /// Waits for appends and takes enough of them for one flush.
    ///
    /// # Cancel safety
    /// Cancel-safe: nothing is removed from the queue before this returns.
    pub(crate) async fn next(&self) -> Work {
        loop {
            if let Some(work) = self.take() {
                return work;
            }
            self.changed.notified().await;
        }
    }

    /// Subtracts the bytes of appends that were written or refused, so that they no longer count against
    /// `QUEUE_BYTES_MAX`.
    pub(crate) fn written(&self, bytes: u64) {
        self.inner.lock().bytes -= bytes;
    }

    pub(crate) fn wait_out_shortages(&self) {
        self.inner.lock().waits_out_shortages = true;
    }

    pub(crate) fn waits_out_shortages(&self) -> bool {
        self.inner.lock().waits_out_shortages
    }

    pub(crate) fn is_open(&self) -> bool {
        matches!(self.inner.lock().state, State::Open)
    }

    /// Removes and returns all queued appends.
    pub(crate) fn take_all(&self) -> VecDeque<Queued> {
        std::mem::take(&mut self.inner.lock().items)
    }

    /// Refuses new appends. Queued ones are still written.
    pub(crate) fn close(&self) {
        let mut inner = self.inner.lock();
        if matches!(inner.state, State::Open) {
            inner.state = State::Closing;
        }
        drop(inner);
        self.changed.notify_one();
    }

    /// Runs when the writer task ends. Drops the queued appends, so that their callers stop waiting. If the writer
    /// panicked or was aborted, also fences the journal, so that it no longer counts as writable.
    pub(crate) fn stop(&self) {
        let waiting = {
            let mut inner = self.inner.lock();
            if matches!(inner.state, State::Open | State::Closing) {
                let error = io::Error::other("the task that writes the journal has stopped; restart the process");
                inner.state = State::Fenced(Arc::new(error));
            }
            (std::mem::take(&mut inner.items), std::mem::take(&mut inner.seal_waiters))
        };
        drop(waiting);
    }

    /// Refuses all appends from now on, including the queued ones.
    pub(crate) fn fence(&self, error: &Arc<io::Error>) {
        let waiting = {
            let mut inner = self.inner.lock();
            inner.state = State::Fenced(Arc::clone(error));
            inner.seal_waiters.clear();
            std::mem::take(&mut inner.items)
        };
        for queued in waiting {
            self.written(queued.bytes);
            (queued.done)(Err(AppendError::Fenced(Arc::clone(error))));
        }
        self.changed.notify_one();
    }

    /// Returns the error that fenced the journal.
    pub(crate) fn fenced(&self) -> Option<Arc<io::Error>> {
        match &self.inner.lock().state {
            State::Fenced(error) => Some(Arc::clone(error)),
            State::Open | State::Closing | State::Closed => None,
        }
    }

    fn take(&self) -> Option<Work> {
        let mut inner = self.inner.lock();
        let mut batch = VecDeque::new();
        let mut bytes = 0;
        while bytes < FLUSH_BYTES_TARGET
            && let Some(queued) = inner.items.pop_front()
        {
            bytes += queued.bytes;
            batch.push_back(queued);
        }
        if !batch.is_empty() {
            return Some(Work::Batch(batch));
        }
        if !inner.seal_waiters.is_empty() {
            return Some(Work::EndFile(std::mem::take(&mut inner.seal_waiters)));
        }
        match inner.state {
            State::Open => None,
            State::Closing | State::Closed => {
                inner.state = State::Closed;
                Some(Work::Close)
            }
            State::Fenced(_) => Some(Work::Close),
        }
    }
}
