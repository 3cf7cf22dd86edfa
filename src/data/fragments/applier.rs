//! The *applier* is the only task that changes the fragment index of a disk. It applies changes in the order in which
//! their records became durable in the segment files.
//!
//! # Invariants
//! After a write to the index has failed, the applier refuses all changes until the store is reopened. The reason:
//! the index stores how far each segment is indexed, and a restart reads only the records after that position. If
//! record 5 failed and record 6 were indexed, the restart would never find record 5. Changes are also refused after the
//! applier task has panicked or was aborted.
//!
//! A write that fails because the disk is full is an exception. The changes stay in the queue, in order, until the
//! index has space for them. Meanwhile, new requests are refused before they write anything.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use cairn_runtime::disk::is_full;
use cairn_types::FragmentId;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::batch::Change;
use crate::error::WriteError;
use crate::index::Index;
use crate::lead_cache::LeadCache;
use crate::limits::BATCH_CHANGES_MAX;

/// Tells a caller whether its changes were written to the index.
pub(crate) type Waiter = oneshot::Sender<Result<(), WriteError>>;

struct Work {
    changes: Vec<Change>,
    /// The channel for the result. `None` if the caller was already told that the index has no space.
    waiter: Option<Waiter>,
}

#[derive(Default)]
struct State {
    work: VecDeque<Work>,
    is_closed: bool,
    failed: Option<Arc<io::Error>>,
    /// The error of the last index write. Set only while the index is out of space.
    full: Option<Arc<io::Error>>,
}

/// Queue of changes for the applier task. The queue has no length limit of its own: the journal and the callers already
/// limit the number of changes in flight.
#[derive(Default)]
pub(crate) struct ApplierQueue {
    state: Mutex<State>,
    changed: Notify,
}

impl ApplierQueue {
    /// Queues changes. `waiter` gets the result once they are in the index. If the index has no space, `waiter` gets an
    /// error at once, but the changes are still queued: their records may already be on disk.
    pub(crate) fn push(&self, changes: Vec<Change>, waiter: Waiter) {
        let refused = {
            let mut state = self.state.lock();
            match (&state.failed, state.is_closed, state.full.clone()) {
                (Some(error), ..) => WriteError::Index(Arc::clone(error)),
                (None, true, _) => WriteError::Closed,
                (None, false, Some(error)) => {
                    state.work.push_back(Work { changes, waiter: None });
                    WriteError::Index(error)
                }
                (None, false, None) => {
                    state.work.push_back(Work { changes, waiter: Some(waiter) });
                    self.changed.notify_one();
                    return;
                }
            }
        };
        // The caller may have dropped the future.
        let _ = waiter.send(Err(refused));
    }

    /// Returns [`WriteError::Full`] while the index has no space. In that case it also wakes the applier, which retries
    /// the failed write.
    pub(crate) fn check_space(&self) -> Result<(), WriteError> {
        if self.try_again() { Err(WriteError::Full) } else { Ok(()) }
    }

    /// Wakes the applier if its last index write failed for lack of space. Returns `true` in that case.
    pub(crate) fn try_again(&self) -> bool {
        let was_full = self.state.lock().full.is_some();
        if was_full {
            self.changed.notify_one();
        }
        was_full
    }

    /// Queues changes and waits until the index has them.
    pub(crate) async fn apply(&self, changes: Vec<Change>) -> Result<(), WriteError> {
        self.check_space()?;
        let (waiter, completion) = oneshot::channel();
        self.push(changes, waiter);
        completion.await.unwrap_or(Err(WriteError::Closed))
    }

    /// Returns the error that made the index refuse all further changes, if there was one.
    pub(crate) fn failed(&self) -> Option<Arc<io::Error>> {
        self.state.lock().failed.clone()
    }

    /// Makes the applier stop as soon as the queue is empty.
    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.changed.notify_one();
    }

    /// Returns the next changes to apply, or `None` if there are none yet. An empty list means that the queue is closed
    /// and nothing is left.
    fn take(&self) -> Option<Vec<Work>> {
        let mut state = self.state.lock();
        let (mut batch, mut changes) = (Vec::new(), 0);
        while changes < BATCH_CHANGES_MAX
            && let Some(work) = state.work.pop_front()
        {
            changes += work.changes.len();
            batch.push(work);
        }
        (!batch.is_empty() || state.is_closed).then_some(batch)
    }

    /// Runs when the applier task ends. If the task panicked or was aborted, this sets an error: callers stop waiting,
    /// and the disk no longer counts as writable.
    fn stop(&self) {
        let is_in_order = {
            let state = self.state.lock();
            state.failed.is_some() || (state.is_closed && state.work.is_empty())
        };
        if !is_in_order {
            let error = io::Error::other("the task that writes the index of a disk has stopped; restart the process");
            self.fail(&Arc::new(error));
        }
    }

    fn fail(&self, error: &Arc<io::Error>) {
        let waiting = {
            let mut state = self.state.lock();
            state.failed = Some(Arc::clone(error));
            std::mem::take(&mut state.work)
        };
        notify_all(waiting.into_iter().filter_map(|work| work.waiter), &Err(WriteError::Index(Arc::clone(error))));
    }

    /// Handles a full disk: reports the error to all waiters and keeps their changes queued. Returns `false` if the
    /// queue is closed. The applier must then give up, because no later request will wake it for a retry.
    fn report_full(&self, error: &Arc<io::Error>) -> bool {
        let waiting: Vec<Waiter> = {
            let mut state = self.state.lock();
            if state.is_closed {
                return false;
            }
            state.full = Some(Arc::clone(error));
            state.work.iter_mut().filter_map(|work| work.waiter.take()).collect()
        };
        notify_all(waiting, &Err(WriteError::Index(Arc::clone(error))));
        true
    }
}

fn notify_all(waiters: impl IntoIterator<Item = Waiter>, result: &Result<(), WriteError>) {
    for waiter in waiters {
        let _ = waiter.send(result.clone());
    }
}

/// The side of the queue that the applier task holds. When this value is dropped, `ApplierQueue::stop` runs before
/// `waiters` is dropped. So the queue has already stopped when these waiters see an error.
struct Applier {
    queue: Arc<ApplierQueue>,
    /// Waiters for the changes that are being applied right now.
    waiters: Vec<Waiter>,
}

impl Drop for Applier {
    fn drop(&mut self) {
        self.queue.stop();
    }
}

impl Applier {
    /// Writes changes to the index. On a full disk, this function waits until the write succeeds. It retries the write
    /// whenever a new request is refused for lack of space.
    async fn apply(&mut self, index: &Index, changes: Vec<Change>) -> io::Result<Vec<FragmentId>> {
        let prepared = index.prepare(changes).await?;
        while let Err(error) = index.write(&prepared).await {
            if !is_full(&error) {
                return Err(error);
            }
            let error = Arc::new(error);
            if !self.queue.report_full(&error) {
                return Err(io::Error::new(error.kind(), error));
            }
            tracing::debug!(disk = %index.disk(), %error, "the disk is full: index changes wait until space is free");
            notify_all(self.waiters.drain(..), &Err(WriteError::Index(error)));
            self.queue.changed.notified().await;
        }
        self.queue.state.lock().full = None;
        Ok(index.finish(prepared))
    }
}

/// Applies queued changes until the queue is closed.
pub(crate) async fn run(queue: Arc<ApplierQueue>, index: Arc<Index>, cache: Arc<LeadCache>) {
    let mut applier = Applier { queue, waiters: Vec::new() };
    loop {
        let Some(batch) = applier.queue.take() else {
            applier.queue.changed.notified().await;
            continue;
        };
        if batch.is_empty() {
            return;
        }
        let mut changes = Vec::new();
        for work in batch {
            changes.extend(work.changes);
            applier.waiters.extend(work.waiter);
        }
        let result = match applier.apply(&index, changes).await {
            Ok(stale) => {
                cache.forget(&stale);
                Ok(())
            }
            Err(error) => {
                tracing::error!(%error, "cannot write the index of a disk: no more writes until it is reopened");
                let error = Arc::new(error);
                applier.queue.fail(&error);
                Err(WriteError::Index(error))
            }
        };
        notify_all(applier.waiters.drain(..), &result);
    }
}
