//! Small thread pools for blocking calls. Each disk and each key-value engine has its own.
//!
//! # Invariants
//! A queued call runs even if the caller's future is dropped. A panic in a call only fails that call.
//!
//! # Limits
//! The queue is bounded. When it is full, callers wait for a free slot.

use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use tokio::sync::{Semaphore, oneshot};

use crate::gauges;
use crate::limits::{BRIEF_CALL_TIME, BRIEF_CALL_WAIT_MAX};
use crate::production::begin_thread;

type Job = Box<dyn FnOnce() + Send + 'static>;

/// A thread pool. The threads end once this value is dropped and the queue is empty.
pub(crate) struct ThreadPool {
    shared: Arc<Shared>,
    room: Arc<Semaphore>,
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    not_empty: Condvar,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    is_closed: bool,
    /// When a thread was last woken or took a job. `None` once a thread has found the queue empty.
    active_at: Option<Instant>,
}

impl ThreadPool {
    pub(crate) fn start(name: &str, count: usize, queue_max: usize) -> io::Result<Self> {
        // Create the pool first: if a thread fails to start, dropping the pool stops the threads that already run.
        let threads = Self { shared: Arc::default(), room: Arc::new(Semaphore::new(queue_max)) };
        gauges::limit("queued_disk_calls", queue_max as u64, &threads.room, move |room| {
            (queue_max - room.available_permits()) as u64
        });
        for number in 0..count {
            let shared = Arc::clone(&threads.shared);
            std::thread::Builder::new().name(format!("{name}-{number}")).spawn(move || shared.work())?;
        }
        Ok(threads)
    }

    /// Runs `work` on one of the threads.
    ///
    /// # Cancel safety
    /// Dropping the future before the call is queued cancels it. A queued call always runs.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (job, answer) = self.job_of(work).await;
        self.push(job);
        answer.await.map_err(|_| stopped())?
    }

    /// Like [`ThreadPool::run`], for work that usually costs less than waking a thread. Calls that come together share
    /// one thread. If a call turns out to be slow, the calls behind it wake other threads.
    ///
    /// # Cancel safety
    /// The call of a dropped future may stay in the queue until the next call.
    pub(crate) async fn run_brief<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        // Let the other ready requests get this far too.
        tokio::task::yield_now().await;
        let (job, mut answer) = self.job_of(work).await;
        if self.shared.push_beside_active_thread(job) {
            match tokio::time::timeout(BRIEF_CALL_WAIT_MAX, &mut answer).await {
                Ok(answered) => return answered.map_err(|_| stopped())?,
                Err(_) if self.shared.queue.lock().jobs.is_empty() => {}
                Err(_) => _ = self.shared.not_empty.notify_all(),
            }
        }
        answer.await.map_err(|_| stopped())?
    }

    /// Waits for room in the queue, and returns the job that runs `work` with the receiver of its result.
    async fn job_of<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> (Job, oneshot::Receiver<io::Result<T>>) {
        let room = Arc::clone(&self.room).acquire_owned().await;
        let room = room.expect("the semaphore of the queue is never closed");
        let (sender, receiver) = oneshot::channel();
        let job = Box::new(move || {
            drop(room);
            let result = catch_unwind(AssertUnwindSafe(work));
            // The caller may have dropped the future.
            let _ = sender.send(result.unwrap_or_else(|_| Err(io::Error::other("a blocking call panicked"))));
        });
        (job, receiver)
    }

    /// Drops `value` on one of the threads, because that may block. Needs no room in the queue: the caller must limit
    /// the number of such values.
    pub(crate) fn discard(&self, value: impl Send + 'static) {
        self.push(Box::new(move || drop(value)));
    }

    fn push(&self, job: Job) {
        self.shared.queue.lock().jobs.push_back(job);
        self.shared.not_empty.notify_one();
    }
}

fn stopped() -> io::Error {
    io::Error::other("the thread pool has stopped")
}

impl Drop for ThreadPool {
    fn drop(&mut self) {
        self.shared.queue.lock().is_closed = true;
        self.shared.not_empty.notify_all();
    }
}

impl Shared {
    /// Queues a job. Returns `true` if a thread will probably take it soon. Otherwise wakes a thread for each job in
    /// the queue, because the callers of the earlier ones may be gone.
    fn push_beside_active_thread(&self, job: Job) -> bool {
        let now = Instant::now();
        let mut queue = self.queue.lock();
        queue.jobs.push_back(job);
        let is_active = queue.active_at.is_some_and(|at| now < at + BRIEF_CALL_TIME);
        if is_active {
            return true;
        }
        queue.active_at = Some(now);
        let waiting = queue.jobs.len();
        drop(queue);
        for _ in 0..waiting {
            if !self.not_empty.notify_one() {
                break;
            }
        }
        false
    }

    fn work(&self) {
        begin_thread();
        while let Some(job) = self.next() {
            job();
        }
    }

    fn next(&self) -> Option<Job> {
        let mut queue = self.queue.lock();
        loop {
            if let Some(job) = queue.jobs.pop_front() {
                queue.active_at = Some(Instant::now());
                return Some(job);
            }
            queue.active_at = None;
            if queue.is_closed {
                return None;
            }
            self.not_empty.wait(&mut queue);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::mpsc::sync_channel;

    use super::ThreadPool;

    #[tokio::test]
    async fn a_panic_fails_only_the_call_that_panicked() {
        let threads = ThreadPool::start("t", 1, 4).unwrap();
        let failed: io::Result<()> = threads.run(|| panic!("bad call")).await;
        assert!(failed.is_err());
        assert_eq!(threads.run(|| Ok(7)).await.unwrap(), 7);
    }

    #[tokio::test]
    async fn calls_wait_when_the_queue_is_full_and_all_run() {
        let threads = ThreadPool::start("t", 2, 1).unwrap();
        let sum = futures::future::join_all((0..100_u64).map(|i| threads.run(move || Ok(i)))).await;
        assert_eq!(sum.into_iter().map(|i| i.unwrap()).sum::<u64>(), 4_950);
    }

    #[tokio::test]
    async fn a_brief_call_that_hangs_does_not_hold_up_the_calls_that_came_with_it() {
        let threads = ThreadPool::start("t", 2, 4).unwrap();
        for number in 0..20 {
            let (sender, receiver) = sync_channel(1);
            let hanging = threads.run_brief(move || receiver.recv().map_err(io::Error::other));
            let releasing = threads.run_brief(move || sender.send(number).map_err(io::Error::other));
            assert_eq!(futures::future::try_join(hanging, releasing).await.unwrap(), (number, ()));
        }
    }

    #[tokio::test]
    async fn a_brief_call_does_not_wait_behind_one_whose_caller_is_gone() {
        let threads = ThreadPool::start("t", 2, 4).unwrap();
        for number in 0..20 {
            let (sender, receiver) = sync_channel(1);
            // A dropped call leaves its job in the queue, and wakes nobody.
            threads.shared.queue.lock().jobs.push_back(Box::new(move || assert_eq!(receiver.recv(), Ok(number))));
            threads.run_brief(move || sender.send(number).map_err(io::Error::other)).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_call_runs_to_its_end_although_its_caller_is_gone() {
        let threads = ThreadPool::start("t", 1, 4).unwrap();
        let (sender, receiver) = sync_channel(1);
        let call = threads.run(move || sender.send(5).map_err(io::Error::other));
        // Poll the call once, so that it is queued, then drop it.
        assert!(futures::FutureExt::now_or_never(call).is_none_or(|done| done.is_ok()));
        drop(threads);
        assert_eq!(receiver.recv().unwrap(), 5);
    }
}
