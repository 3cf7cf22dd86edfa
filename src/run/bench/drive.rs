//! Runs a load (a stream of S3 requests) on several threads. Each thread has its own async runtime and some of the
//! connections. A `Worker` sends the requests of one connection.
//!
//! In a *closed loop*, a worker starts its next operation when the previous one has ended. In an *open loop*,
//! operations are due at a fixed rate, however slow the server is.
//!
//! # Invariants
//! All connections are open before the clock starts. Every operation that was due or started is counted exactly once:
//! as done, failed or missed (due, but never started).

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Barrier, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;

use crate::limits::{DUE_QUEUE_MAX, OVERRUN, REQUEST_TIMEOUT};
use crate::load::{Load, Pace, PolicyChoice, Stop};
use crate::operation::{Operation, Worker};
use crate::outcome::LoadOutcome;
use crate::target::BenchTarget;

/// Runs a load to completion and returns its results. Blocks the calling thread. The caller may be inside an async
/// runtime, because the load runs on separate threads.
pub(crate) fn drive(load: &Load, target: &BenchTarget) -> Result<LoadOutcome> {
    let load = Arc::new(load.clone());
    let threads = load.threads.clamp(1, load.connections.max(1));
    let shared = Arc::new(Shared::new(threads));
    let spawn = |number| {
        let (load, target, shared) = (Arc::clone(&load), target.clone(), Arc::clone(&shared));
        thread::spawn(move || run_thread(&load, &target, &shared, number))
    };
    let handles: Vec<_> = (0..threads).map(spawn).collect();
    let mut total = LoadOutcome::new(&load.name);
    for handle in handles {
        total.add(handle.join().map_err(|_| anyhow!("a thread of the client panicked"))??)?;
    }
    Ok(total)
}

/// Runs a load in which every operation must succeed.
pub(crate) fn checked(load: &Load, target: &BenchTarget) -> Result<LoadOutcome> {
    let outcome = drive(load, target)?;
    let LoadOutcome { errors, missed, first_error, .. } = &outcome;
    if errors + missed > 0 {
        let first = first_error.as_deref().unwrap_or("none");
        bail!("{errors} operations failed, {missed} never started; first error: {first}");
    }
    Ok(outcome)
}

/// Creates the target's bucket, unless it exists.
pub(crate) fn make_bucket(load: &Load, target: &BenchTarget) -> Result<()> {
    run_request(load, target, async |worker| worker.make_bucket().await)
}

/// Sets the policy of the target's bucket.
pub(crate) fn set_policy(load: &Load, policy: PolicyChoice, target: &BenchTarget) -> Result<()> {
    run_request(load, target, async move |worker| worker.set_policy(policy).await)
}

/// Runs `request` with one worker, without measuring it. The worker takes its object keys and its payload from `load`.
pub(crate) fn run_request<T: Send>(
    load: &Load,
    target: &BenchTarget,
    request: impl AsyncFnOnce(&mut Worker) -> Result<T> + Send,
) -> Result<T> {
    let mut worker = Worker::new(&Arc::new(load.clone()), target);
    let runtime = runtime()?;
    thread::scope(|scope| {
        let made = scope.spawn(move || runtime.block_on(request(&mut worker)));
        made.join().map_err(|_| anyhow!("a thread of the client panicked"))?
    })
}

/// State that the threads of a load share.
struct Shared {
    threads: usize,
    /// Each thread waits here until all threads have opened their connections.
    connected: Barrier,
    start: OnceLock<Instant>,
    /// Counts started operations, for a load that stops after a number of operations.
    started: AtomicU64,
}

impl Shared {
    fn new(threads: usize) -> Self {
        Self { threads, connected: Barrier::new(threads), start: OnceLock::new(), started: AtomicU64::new(0) }
    }

    /// Runs `connect`, then waits for all other threads. Waits even after an error or a panic, because otherwise the
    /// other threads would wait for ever.
    fn connect_together<T>(&self, connect: impl FnOnce() -> Result<T>) -> Result<T> {
        let connected = catch_unwind(AssertUnwindSafe(connect));
        self.connected.wait();
        connected.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// Returns whether one more operation may start.
    fn may_start(&self, stop: Stop, start: Instant) -> bool {
        match stop {
            Stop::After(time) => start.elapsed() < time,
            Stop::Operations(count) => self.started.fetch_add(1, Ordering::Relaxed) < count,
            Stop::Either { time, operations } => {
                self.may_start(Stop::After(time), start) && self.may_start(Stop::Operations(operations), start)
            }
        }
    }
}

pub(crate) fn runtime() -> Result<Runtime> {
    Ok(Builder::new_current_thread().enable_all().build()?)
}

fn run_thread(load: &Arc<Load>, target: &BenchTarget, shared: &Arc<Shared>, number: usize) -> Result<LoadOutcome> {
    let (runtime, workers) = shared.connect_together(|| {
        let runtime = runtime()?;
        let first = load.connections * number / shared.threads;
        let end = load.connections * (number + 1) / shared.threads;
        let workers = runtime.block_on(connect(load, target, end - first))?;
        Ok((runtime, workers))
    })?;
    let start = *shared.start.get_or_init(Instant::now);
    match load.pace {
        Pace::Closed => runtime.block_on(closed_loop(load, shared, workers, start)),
        Pace::Open { per_second } => open_loop(&runtime, load, workers, start, interval(per_second, shared.threads)),
    }
}

async fn connect(load: &Arc<Load>, target: &BenchTarget, count: usize) -> Result<Vec<Worker>> {
    let mut workers = Vec::with_capacity(count);
    for _ in 0..count {
        let mut worker = Worker::new(load, target);
        worker.connect().await?;
        workers.push(worker);
    }
    Ok(workers)
}

async fn closed_loop(
    load: &Arc<Load>,
    shared: &Arc<Shared>,
    workers: Vec<Worker>,
    start: Instant,
) -> Result<LoadOutcome> {
    let mut tasks = JoinSet::new();
    for mut worker in workers {
        let (load, shared) = (Arc::clone(load), Arc::clone(shared));
        tasks.spawn(async move {
            let mut outcome = LoadOutcome::new(&load.name);
            while shared.may_start(load.stop, start) {
                let Some(operation) = worker.next() else { break };
                run_one(&mut worker, &operation, Instant::now(), &mut outcome).await;
            }
            outcome.elapsed = start.elapsed();
            outcome
        });
    }
    sum(load, tasks).await
}

/// Runs this thread's part of a load with a fixed rate. Whenever an operation becomes due, a helper thread puts its
/// scheduled start time into a queue. Each free worker takes the next time from the queue and runs one operation.
fn open_loop(
    runtime: &Runtime,
    load: &Arc<Load>,
    workers: Vec<Worker>,
    start: Instant,
    interval: Duration,
) -> Result<LoadOutcome> {
    let end = start + run_time(load, interval);
    let (sender, receiver) = mpsc::channel(DUE_QUEUE_MAX);
    thread::scope(|scope| {
        scope.spawn(move || send_due_times(start, end, interval, &sender));
        runtime.block_on(run_due_operations(load, workers, Arc::new(Mutex::new(receiver)), start, end))
    })
}

/// Sends the times at which operations are due, one every `interval`, from `start` until `end`. Needs a thread of its
/// own, because the async timer only counts whole milliseconds. If the queue is full, this function waits. The wait
/// does not change the scheduled times, so it counts as part of the latencies.
fn send_due_times(start: Instant, end: Instant, interval: Duration, queue: &mpsc::Sender<Instant>) {
    let mut number: u32 = 0;
    loop {
        let due = start + interval * number;
        if due >= end {
            return;
        }
        if let Some(wait) = due.checked_duration_since(Instant::now()) {
            thread::sleep(wait);
        }
        if queue.blocking_send(due).is_err() {
            return;
        }
        let Some(next) = number.checked_add(1) else { return };
        number = next;
    }
}

/// Returns the time between two operations of one thread, if all threads together start `per_second` operations.
fn interval(per_second: f64, threads: usize) -> Duration {
    Duration::from_secs_f64(threads as f64 / per_second.max(0.001))
}

/// Returns the duration of an open loop. No operation becomes due after this time.
fn run_time(load: &Load, interval: Duration) -> Duration {
    match load.stop {
        Stop::After(time) => time,
        Stop::Operations(count) => interval.mul_f64(count as f64),
        Stop::Either { time, operations } => time.min(interval.mul_f64(operations as f64)),
    }
}

type DueTimes = Arc<Mutex<mpsc::Receiver<Instant>>>;

async fn run_due_operations(
    load: &Arc<Load>,
    workers: Vec<Worker>,
    queue: DueTimes,
    start: Instant,
    end: Instant,
) -> Result<LoadOutcome> {
    let mut tasks = JoinSet::new();
    for mut worker in workers {
        let (load, queue) = (Arc::clone(load), Arc::clone(&queue));
        tasks.spawn(async move {
            let mut outcome = LoadOutcome::new(&load.name);
            while let Some(due) = next_due(&queue).await {
                let is_too_late = Instant::now() > end + OVERRUN;
                match worker.next().filter(|_| !is_too_late) {
                    Some(operation) => run_one(&mut worker, &operation, due, &mut outcome).await,
                    None => outcome.missed += 1,
                }
            }
            outcome.elapsed = start.elapsed();
            outcome
        });
    }
    sum(load, tasks).await
}

async fn next_due(queue: &DueTimes) -> Option<Instant> {
    queue.lock().await.recv().await
}

/// Runs one operation and measures its latency from `since`. In an open loop, `since` is the scheduled start time. In a
/// closed loop, it is the actual start time.
async fn run_one(worker: &mut Worker, operation: &Operation, since: Instant, outcome: &mut LoadOutcome) {
    let result = match tokio::time::timeout(REQUEST_TIMEOUT, worker.run(operation)).await {
        Ok(result) => result,
        Err(_) => Err(anyhow!("the server did not answer within {} s", REQUEST_TIMEOUT.as_secs())),
    };
    let failed = result.is_err();
    outcome.count(result, since.elapsed());
    if failed {
        // Without this pause, a client whose server is gone would try again in a busy loop.
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn sum(load: &Load, mut tasks: JoinSet<LoadOutcome>) -> Result<LoadOutcome> {
    let mut total = LoadOutcome::new(&load.name);
    while let Some(outcome) = tasks.join_next().await {
        match outcome {
            Ok(outcome) => total.add(outcome)?,
            Err(fault) => bail!("a worker of the client panicked: {fault}"),
        }
    }
    Ok(total)
}

#[cfg(test)]
mod tests {
    use super::{Shared, bail, thread};

    #[test]
    fn a_thread_that_fails_or_panics_while_it_connects_releases_the_others() {
        let shared = Shared::new(3);
        thread::scope(|scope| {
            let failing = scope.spawn(|| shared.connect_together::<()>(|| bail!("too many open files")));
            let panicking = scope.spawn(|| shared.connect_together::<()>(|| panic!("a planted bug")));
            shared.connect_together(|| Ok(())).unwrap();
            assert!(failing.join().unwrap().is_err() && panicking.join().is_err());
        });
    }
}
