//! Time. Cairn uses clocks for timeouts, for the expiry of signatures and for `LastModified`. The order of writes never
//! depends on a clock. Deletion by date does, so it uses the trusted time of a permit from `cairn-metadata`.
//!
//! Both production and simulation use tokio's timer. The simulator runs tokio's single-threaded scheduler with a paused
//! clock, so time advances only when no task can run.

use std::future::Future;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cairn_types::UnixMillis;

use crate::limits::{LONG_WAKE_UP_INTERVAL, WAKE_UP_INTERVAL};

/// A point in monotonic time.
pub type Instant = tokio::time::Instant;

/// The deadline passed before the future finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the deadline has passed")]
pub struct Elapsed;

/// A source of wall-clock time.
pub trait WallClock: Send + Sync + 'static {
    fn wall(&self) -> UnixMillis;

    /// Returns the time since the machine started, including the time in which it slept. Nobody can set this clock.
    fn since_boot(&self) -> Duration;

    /// Returns whether the kernel says that a time server keeps the wall clock right.
    fn is_synchronised(&self) -> bool;
}

/// The clock of a node. Cheap to clone.
#[derive(Clone)]
pub struct Clock(Arc<Shared>);

struct Shared {
    wall: Arc<dyn WallClock>,
    /// [`Clock::sleep_about`] wakes up at this time plus a multiple of `WAKE_UP_INTERVAL`. Unless the constructor sets
    /// the time, the first call of that method does.
    origin: OnceLock<Instant>,
}

impl Clock {
    /// Creates a clock that takes its wall-clock time from `wall`.
    pub fn new(wall: Arc<dyn WallClock>) -> Self {
        Self(Arc::new(Shared { wall, origin: OnceLock::new() }))
    }

    /// Like [`Clock::new`], but periodic tasks wake up together with those of the machine's other processes. Their
    /// messages then find the receiver awake, and their reads share a round of heartbeats. Different machines have
    /// started at different times, so a large cluster does not call its leaders all at once.
    pub(crate) fn in_step_with_machine(wall: Arc<dyn WallClock>) -> Self {
        let excess = wall.since_boot().as_nanos() % LONG_WAKE_UP_INTERVAL.as_nanos();
        let origin = Instant::now() - Duration::from_nanos(excess as u64);
        Self(Arc::new(Shared { wall, origin: origin.into() }))
    }

    /// Returns the monotonic time.
    pub fn now(&self) -> Instant {
        Instant::now()
    }

    /// Returns the wall-clock time.
    pub fn wall(&self) -> UnixMillis {
        self.0.wall.wall()
    }

    /// See [`WallClock::since_boot`].
    pub fn since_boot(&self) -> Duration {
        self.0.wall.since_boot()
    }

    /// See [`WallClock::is_synchronised`].
    pub fn is_synchronised(&self) -> bool {
        self.0.wall.is_synchronised()
    }

    /// # Cancel safety
    /// Cancel-safe.
    pub async fn sleep_until(&self, deadline: Instant) {
        tokio::time::sleep_until(deadline).await;
    }

    /// # Cancel safety
    /// Cancel-safe.
    pub async fn sleep(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }

    /// Sleeps for about `duration`, between two runs of a periodic task. The end is rounded to the nearest multiple of
    /// [`WAKE_UP_INTERVAL`], so that all periodic tasks wake up together. This saves CPU time, because waking a thread
    /// costs more than the work of most of these tasks.
    ///
    /// A multiple of [`LONG_WAKE_UP_INTERVAL`] ends at such a multiple, if necessary one `WAKE_UP_INTERVAL` earlier. So
    /// a sleep of 2 s takes between 1.25 and 2.25 s, and a task that needs little time runs every 2 s.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn sleep_about(&self, duration: Duration) {
        if duration < WAKE_UP_INTERVAL {
            return self.sleep(duration).await;
        }
        let origin = *self.0.origin.get_or_init(|| self.now());
        let latest = self.now() + duration + WAKE_UP_INTERVAL / 2;
        let is_long = duration.as_nanos().is_multiple_of(LONG_WAKE_UP_INTERVAL.as_nanos());
        let interval = if is_long { LONG_WAKE_UP_INTERVAL } else { WAKE_UP_INTERVAL };
        let excess = (latest - origin).as_nanos() % interval.as_nanos();
        self.sleep_until(latest - Duration::from_nanos(excess as u64)).await;
    }

    /// Runs `future` until `deadline`, then drops it. Only pass futures that are safe to cancel.
    pub async fn until<F: Future>(&self, deadline: Instant, future: F) -> Result<F::Output, Elapsed> {
        tokio::time::timeout_at(deadline, future).await.map_err(|_| Elapsed)
    }

    /// Runs `future` for at most `duration`, then drops it; see [`Clock::until`].
    pub async fn within<F: Future>(&self, duration: Duration, future: F) -> Result<F::Output, Elapsed> {
        self.until(self.now() + duration, future).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use futures::future::{join, join_all};

    use super::Clock;
    use crate::Context;
    use crate::sim::SimWorld;

    #[test]
    fn periodic_tasks_that_begin_at_different_times_wake_up_together() {
        SimWorld::run(1, |_| async {
            let clock = Context::current().clock;
            clock.sleep_about(Duration::from_secs(1)).await;
            let began = clock.now();
            let end = async |delay, duration| {
                clock.sleep(Duration::from_millis(delay)).await;
                clock.sleep_about(Duration::from_millis(duration)).await;
                (clock.now() - began).as_millis()
            };
            let long = join_all([0, 30, 240, 260, 700, 760].map(|delay| end(delay, 2_000)));
            let short = join_all([0, 30, 240, 260, 700, 760].map(|delay| end(delay, 500)));
            let (long, short) = join(long, short).await;
            assert_eq!(long, [2_000, 2_000, 2_000, 2_000, 2_000, 3_000]);
            assert_eq!(short, [500, 500, 500, 1_000, 1_000, 1_500]);
        });
    }

    #[test]
    fn processes_that_start_at_different_times_on_one_machine_wake_up_together() {
        SimWorld::run(1, |_| async {
            let machine = Context::current().clock;
            let ends = [0, 130, 610].map(async |delay| {
                machine.sleep(Duration::from_millis(delay)).await;
                let process = Clock::in_step_with_machine(Arc::clone(&machine.0.wall));
                process.sleep_about(Duration::from_secs(2)).await;
                machine.since_boot().subsec_millis()
            });
            assert_eq!(join_all(ends).await, [0, 0, 0]);
        });
    }
}
