//! Lets several callers share one execution of an expensive operation, such as sending heartbeats or flushing rows. One
//! execution is called a round here. At most one round runs at a time. A caller gets the result of a round that began
//! after the call, never of one that was already running.
//!
//! # Cancel safety
//! A caller that goes away does not stop its round: rounds run in tasks of their own.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cairn_runtime::{OnExit, Tasks};
use parking_lot::Mutex;
use tokio::sync::oneshot;

type Round<T> = Box<dyn Fn() -> Pin<Box<dyn Future<Output = T> + Send>> + Send + Sync>;

pub(crate) struct Rounds<T> {
    tasks: Tasks,
    round: Round<T>,
    waiting: Mutex<Waiting<T>>,
    count: AtomicU64,
}

struct Waiting<T> {
    callers: Vec<oneshot::Sender<T>>,
    is_running: bool,
}

impl<T: Clone + Send + 'static> Rounds<T> {
    /// Creates an instance that calls `round` for each round, in a task spawned on `tasks`.
    pub(crate) fn new<F>(tasks: Tasks, round: impl Fn() -> F + Send + Sync + 'static) -> Arc<Self>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let round: Round<T> = Box::new(move || Box::pin(round()));
        let waiting = Mutex::new(Waiting { callers: Vec::new(), is_running: false });
        Arc::new(Self { tasks, round, waiting, count: AtomicU64::new(0) })
    }

    /// Returns the result of a round that begins after this call; `None` if the tasks were stopped.
    pub(crate) async fn join(self: &Arc<Self>) -> Option<T> {
        let (sender, receiver) = oneshot::channel();
        let starts = {
            let mut waiting = self.waiting.lock();
            waiting.callers.push(sender);
            !std::mem::replace(&mut waiting.is_running, true)
        };
        if starts {
            self.tasks.spawn("shared rounds", OnExit::Ignore, Arc::clone(self).run());
        }
        receiver.await.ok()
    }

    /// Returns the number of rounds so far.
    pub(crate) fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    async fn run(self: Arc<Self>) {
        let mut guard = EndOfRounds { rounds: &self, is_regular: false };
        while let Some(callers) = self.next_callers() {
            self.count.fetch_add(1, Ordering::Relaxed);
            let result = (self.round)().await;
            for caller in callers {
                // A caller that went away does not want the result.
                let _ = caller.send(result.clone());
            }
        }
        guard.is_regular = true;
    }

    fn next_callers(&self) -> Option<Vec<oneshot::Sender<T>>> {
        let mut waiting = self.waiting.lock();
        if waiting.callers.is_empty() {
            waiting.is_running = false;
            return None;
        }
        Some(std::mem::take(&mut waiting.callers))
    }
}

/// Cleans up if a round panics or its task is stopped: the waiting callers get `None`, and later callers can start new
/// rounds.
struct EndOfRounds<'a, T> {
    rounds: &'a Rounds<T>,
    is_regular: bool,
}

impl<T> Drop for EndOfRounds<'_, T> {
    fn drop(&mut self) {
        if !self.is_regular {
            let mut waiting = self.rounds.waiting.lock();
            waiting.is_running = false;
            waiting.callers.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use cairn_runtime::sim;
    use futures::future::join_all;
    use tokio::sync::Semaphore;

    use super::Rounds;

    #[test]
    fn callers_share_the_round_that_begins_after_they_came() {
        sim::run(1, |context| async move {
            let gate = Arc::new(Semaphore::new(0));
            let begun = Arc::new(AtomicU64::new(0));
            let (passed, counted) = (Arc::clone(&gate), Arc::clone(&begun));
            let rounds = Rounds::new(context.tasks.clone(), move || {
                let (gate, number) = (Arc::clone(&passed), counted.fetch_add(1, Ordering::Relaxed));
                async move {
                    gate.acquire().await.expect("the semaphore is never closed").forget();
                    number
                }
            });
            let first = context.tasks.spawn("first", cairn_runtime::OnExit::Ignore, {
                let rounds = Arc::clone(&rounds);
                async move { rounds.join().await }
            });
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
            assert_eq!(begun.load(Ordering::Relaxed), 1);
            let late = (0..10).map(|_| rounds.join());
            let late = join_all(late);
            gate.add_permits(2);
            assert!(late.await.into_iter().all(|number| number == Some(1)));
            assert_eq!(first.await.ok().flatten(), Some(0));
            assert_eq!(rounds.count(), 2);
        });
    }

    #[test]
    fn a_failed_round_does_not_block_later_callers() {
        sim::run(2, |context| async move {
            let begun = Arc::new(AtomicU64::new(0));
            let counted = Arc::clone(&begun);
            let tasks = context.tasks.child();
            let rounds = Rounds::new(tasks.clone(), move || {
                let number = counted.fetch_add(1, Ordering::Relaxed);
                async move {
                    if number == 0 {
                        std::future::pending::<()>().await;
                    }
                    number
                }
            });
            let first = context.tasks.spawn("first", cairn_runtime::OnExit::Ignore, {
                let rounds = Arc::clone(&rounds);
                async move { rounds.join().await }
            });
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
            tasks.shutdown(std::time::Duration::ZERO).await;
            assert_eq!(first.await.ok().flatten(), None);
            assert!(!rounds.waiting.lock().is_running);
        });
    }
}
