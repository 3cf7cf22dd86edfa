//! Starts the passes of a process's jobs, obeys the operator's orders, and stores the reports.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::query::{GetJobOrders, JobOrders};
use cairn_catalog::rows::{JobReportRow, JobRow};
use cairn_metadata::{MetadataClient, MetadataError, NoPermit, Route};
use cairn_runtime::select::{Either, select, select3};
use cairn_runtime::{Clock, Instant, OnExit, Tasks, boxed};
use cairn_types::LogIndex;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::limits::{AWAKE_AFTER_CHANGE, JITTER_MAX, ORDERS_PAUSE};
use crate::report::{Report, only_repeats_success, pause_between};
use crate::{InDoubt, Job, Pass, Seat, Successes, deadline, has_job_rows};

/// Runs the jobs of a process. Clones share their state.
#[derive(Clone)]
pub struct Runner(Arc<Core>);

struct Core {
    client: MetadataClient,
    /// The newest orders, and when their read began. `None` until the root shard is known to have format 2.
    orders: Mutex<Option<(Instant, JobOrders)>>,
    /// Wakes all workers after each periodic read of the orders, so that they need no timers of their own for orders
    /// and reports.
    tick: Notify,
    /// Set only in `cairn server`.
    successes: Option<Successes>,
    /// The root shard's highest known log index, and the time at which it was first seen.
    root_change: Mutex<Option<(LogIndex, Instant)>>,
}

impl Runner {
    /// Creates a runner, which follows the operator's orders until the process stops.
    pub fn new(client: MetadataClient) -> Self {
        Self::without_orders(client, None).follow_orders()
    }

    /// Like `new`, for the only process of a cluster. Its [`Overview`](crate::Overview) must get the same `successes`.
    pub fn of_only_process(client: MetadataClient, successes: Successes) -> Self {
        Self::without_orders(client, Some(successes)).follow_orders()
    }

    pub fn is_in_only_process(&self) -> bool {
        self.0.successes.is_some()
    }

    fn follow_orders(self) -> Self {
        let context = self.0.client.context().clone();
        let following = self.clone();
        let tasks = context.tasks.clone();
        let follow = async move {
            loop {
                context.clock.sleep_about(ORDERS_PAUSE).await;
                following.look_for_orders().await;
            }
        };
        context.tasks.spawn("job orders", OnExit::Report, async move {
            select(tasks.shutdown_requested(), follow).await;
        });
        self
    }

    pub(crate) fn without_orders(client: MetadataClient, successes: Option<Successes>) -> Self {
        Self(Arc::new(Core {
            client,
            orders: Mutex::default(),
            tick: Notify::new(),
            successes,
            root_change: Mutex::default(),
        }))
    }

    /// Runs `job` until `tasks` is shut down. Does nothing if the job runs on another kind of seat.
    pub fn start(&self, tasks: &Tasks, seat: Seat, job: Arc<dyn Job>) {
        let plan = job.plan();
        if !seat.takes(plan.runs_on) {
            return;
        }
        let (worker, owner) = (Worker::new(self.clone(), plan.name, seat), tasks.clone());
        tasks.spawn(plan.name, OnExit::Report, async move {
            let (passes, reports) = (Box::pin(worker.run_passes(&*job)), Box::pin(worker.store_reports(&*job)));
            select3(owner.shutdown_requested(), passes, reports).await;
        });
    }

    /// Makes the jobs of this process obey a new order at once.
    #[boxed]
    pub async fn look_for_orders(&self) {
        // Ignore errors: the last orders stay in force, and other tasks already log that a shard does not answer.
        let _ = self.read_orders().await;
        self.0.tick.notify_waiters();
    }

    async fn read_orders(&self) -> Result<(), MetadataError> {
        let client = &self.0.client;
        if self.has_rows() || has_job_rows(client).await? {
            let began = client.context().clock.now();
            let orders = client.query_at(Route::ROOT, GetJobOrders, deadline(client)).await?;
            self.note_root_index(orders.at);
            let mut known = self.0.orders.lock();
            if known.as_ref().is_none_or(|(read, _)| *read <= began) {
                *known = Some((began, orders.answer));
            }
        }
        Ok(())
    }

    fn note_root_index(&self, index: LogIndex) {
        let mut change = self.0.root_change.lock();
        if change.is_none_or(|(known, _)| index > known) {
            *change = Some((index, self.0.client.context().clock.now()));
        }
    }

    fn has_root_just_changed(&self, now: Instant) -> bool {
        self.0.root_change.lock().is_some_and(|(_, seen)| now < seen + AWAKE_AFTER_CHANGE)
    }

    fn has_rows(&self) -> bool {
        self.0.orders.lock().is_some()
    }
}

/// One job in one process.
pub(crate) struct Worker {
    runner: Runner,
    name: &'static str,
    pub(crate) seat: Seat,
    pub(crate) report: Mutex<Report>,
    pass_ended: Notify,
}

impl Worker {
    pub(crate) fn new(runner: Runner, name: &'static str, seat: Seat) -> Arc<Self> {
        Arc::new(Self { runner, name, seat, report: Mutex::default(), pass_ended: Notify::new() })
    }

    pub(crate) fn client(&self) -> &MetadataClient {
        &self.runner.0.client
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.client().context().clock
    }

    /// Returns the request for a pass that this worker has yet to take up.
    pub(crate) fn open_request(&self) -> Option<u64> {
        let orders = self.orders();
        (orders.requested > orders.served.max(self.report.lock().taken_request())).then_some(orders.requested)
    }

    fn orders(&self) -> JobRow {
        self.runner.0.orders.lock().as_ref().map(|(_, orders)| orders.of(self.name)).unwrap_or_default()
    }

    /// Waits until the orders meet a condition.
    async fn until(&self, holds: impl Fn() -> bool) {
        loop {
            let tick = self.runner.0.tick.notified();
            if holds() {
                return;
            }
            tick.await;
        }
    }

    async fn run_passes(self: &Arc<Self>, job: &dyn Job) {
        let mut pause = job.plan().first_pause;
        loop {
            select(self.until(|| self.open_request().is_some()), self.clock().sleep(self.jittered(pause))).await;
            self.until(|| !self.orders().paused).await;
            pause = match self.may_run(job).await {
                Ok(true) => self.run_pass(job).await,
                Err(NoPermit::Doubt(_)) => {
                    self.clock().sleep(ORDERS_PAUSE).await;
                    Duration::ZERO
                }
                chosen => {
                    if let Err(error) = chosen {
                        tracing::debug!(job = self.name, %error, "cannot find out whether to run a job");
                    }
                    // An open request would end the next pause at once.
                    let retry = job.plan().retry_pause;
                    self.clock().sleep(retry.min(ORDERS_PAUSE)).await;
                    retry.saturating_sub(ORDERS_PAUSE)
                }
            };
        }
    }

    /// Returns whether this process has to run the next pass. Reads the orders anew, so that a pause that was stored
    /// before is obeyed, also just after a restart.
    async fn may_run(&self, job: &dyn Job) -> Result<bool, NoPermit> {
        if !self.seat.is_chosen().await? {
            // Another gateway reports now. An old report of this one must not replace its row.
            *self.report.lock() = Report::default();
            return Ok(false);
        }
        self.runner.read_orders().await?;
        if job.plan().in_doubt == InDoubt::Waits {
            self.client().permit_deletion(deadline(self.client())).await?;
        }
        Ok(true)
    }

    /// Runs a pass, unless the job is paused. Returns the time until the next pass.
    async fn run_pass(self: &Arc<Self>, job: &dyn Job) -> Duration {
        let pass = Pass::begin(Arc::clone(self), job.plan());
        let Either::Right(outcome) = select(self.until(|| self.orders().paused), job.run(&pass)).await else {
            self.report.lock().stop();
            return Duration::ZERO;
        };
        let mut report = self.report.lock();
        match &outcome {
            Err(error) if report.is_failing() => tracing::debug!(job = self.name, %error, "a job has failed again"),
            Err(error) => tracing::warn!(job = self.name, %error, "a job has failed and will be tried again"),
            Ok(()) if report.is_failing() => tracing::info!(job = self.name, "a job succeeds again"),
            Ok(()) => {}
        }
        report.end(&outcome, self.clock().wall());
        self.pass_ended.notify_one();
        let (result, pause) =
            if outcome.is_ok() { ("ok", job.plan().pause) } else { ("failed", job.plan().retry_pause) };
        metrics::counter!("cairn_job_passes_total", "name" => self.name, "result" => result).increment(1);
        pause
    }

    fn jittered(&self, pause: Duration) -> Duration {
        let micros = (pause / 3).min(JITTER_MAX).as_micros() as u64;
        pause - Duration::from_micros(self.client().context().entropy.below(micros + 1))
    }

    async fn store_reports(&self, job: &dyn Job) {
        let (mut stored, mut stored_at) = (JobReportRow::default(), None::<Instant>);
        let worker = self.seat.report_command(&job.plan(), JobReportRow::default()).worker;
        let successes = self.runner.0.successes.as_ref();
        loop {
            select(self.pass_ended.notified(), self.runner.0.tick.notified()).await;
            let (row, now) = (self.report.lock().row(self.clock().wall()), self.clock().now());
            if let Some(successes) = successes.filter(|_| only_repeats_success(&stored, &row)) {
                successes.note(self.name, worker, &row);
                if !self.runner.has_root_just_changed(now) {
                    continue;
                }
            }
            let is_due = pause_between(&stored, &row).is_some_and(|pause| stored_at.is_none_or(|at| now >= at + pause));
            if !is_due || !self.runner.has_rows() || row == JobReportRow::default() {
                continue;
            }
            let command = self.seat.report_command(&job.plan(), row.clone());
            match self.client().submit(Route::ROOT, command, deadline(self.client())).await {
                Ok(()) => {
                    if let Some(successes) = successes {
                        successes.note(self.name, worker, &row);
                    }
                    (stored, stored_at) = (row, Some(now));
                }
                Err(error) => tracing::debug!(job = self.name, %error, "cannot store the report of a job"),
            }
        }
    }
}
