//! Runs the jobs of a replicator, each in a task of its own, and never the same job twice at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use futures::FutureExt;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Says when a job should run again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Next {
    /// The job has nothing to do until it is woken.
    Done,
    /// After this time, or earlier if the job is woken.
    After(Duration),
}

/// The running jobs, by name. They end when the tasks of the context are shut down.
pub(super) struct Jobs<Name> {
    context: Context,
    running: Arc<Mutex<BTreeMap<Name, Arc<Notify>>>>,
}

impl<Name: Ord + Copy + Send + 'static> Jobs<Name> {
    pub(super) fn new(context: Context) -> Self {
        Self { context, running: Arc::default() }
    }

    /// Wakes the job, so that it runs another round. A round is one call of `round`. A running round may handle the
    /// wake-up itself, by waiting on its `Notify`. If the round ends with the wake-up still pending, another round
    /// follows.
    pub(super) fn wake<F>(&self, name: Name, round: impl Fn(Arc<Notify>) -> F + Send + 'static)
    where
        F: Future<Output = Next> + Send,
    {
        let mut running = self.running.lock();
        if let Some(woken) = running.get(&name) {
            return woken.notify_one();
        }
        let woken = Arc::new(Notify::new());
        running.insert(name, Arc::clone(&woken));
        drop(running);
        let (clock, running) = (self.context.clock.clone(), Arc::clone(&self.running));
        self.spawn("replication job", async move {
            let _guard = ForgetOnPanic { running: Arc::clone(&running), name };
            loop {
                let next = round(Arc::clone(&woken)).await;
                if let Next::After(pause) = next {
                    select(woken.notified(), clock.sleep(pause)).await;
                    continue;
                }
                // Check under the lock, so that no wake-up falls between the check and the removal.
                let mut running = running.lock();
                if woken.notified().now_or_never().is_none() {
                    running.remove(&name);
                    return;
                }
            }
        });
    }

    /// Runs `work` in a task, and drops it at shutdown.
    pub(super) fn spawn(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let tasks = self.context.tasks.clone();
        self.context.tasks.spawn(name, OnExit::Ignore, async move {
            select(tasks.shutdown_requested(), Box::pin(work)).await;
        });
    }
}

/// Forgets a job that panics, so that the next wake-up starts the job again.
struct ForgetOnPanic<Name: Ord> {
    running: Arc<Mutex<BTreeMap<Name, Arc<Notify>>>>,
    name: Name,
}

impl<Name: Ord> Drop for ForgetOnPanic<Name> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.running.lock().remove(&self.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use cairn_runtime::sim::SimWorld;

    use super::{Arc, Context, Duration, Jobs, Next};

    #[test]
    fn wake_ups_during_a_round_cause_exactly_one_more_round() {
        SimWorld::run(1, |_| async {
            let (context, rounds) = (Context::current(), Arc::new(AtomicU32::new(0)));
            let jobs = Jobs::new(context.clone());
            let wake = || {
                let rounds = Arc::clone(&rounds);
                jobs.wake("job", move |_| {
                    rounds.fetch_add(1, Ordering::SeqCst);
                    async {
                        Context::current().clock.sleep(Duration::from_secs(10)).await;
                        Next::Done
                    }
                });
            };
            for _ in 0..3 {
                wake();
                context.clock.sleep(Duration::from_secs(1)).await;
            }
            assert_eq!(rounds.load(Ordering::SeqCst), 1);
            context.clock.sleep(Duration::from_secs(60)).await;
            assert_eq!(rounds.load(Ordering::SeqCst), 2);
            assert!(jobs.running.lock().is_empty());
        });
    }
}
