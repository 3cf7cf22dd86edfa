//! Time. Clocks are used for the validity period of signatures, expiry and `LastModified`, never for safety or for
//! ordering.
//!
//! Both production and simulation use tokio's timer. The simulator runs tokio's single-threaded scheduler with a paused
//! clock, so time advances only when no task can run.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cairn_types::UnixMillis;

/// A point in monotonic time.
pub type Instant = tokio::time::Instant;

/// The deadline passed before the future finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the deadline has passed")]
pub struct Elapsed;

/// A source of wall-clock time.
pub trait WallClock: Send + Sync + 'static {
    fn wall(&self) -> UnixMillis;
}

/// The clock of a node. Cheap to clone.
#[derive(Clone)]
pub struct Clock {
    wall: Arc<dyn WallClock>,
}

impl Clock {
    /// Creates a clock that takes its wall-clock time from `wall`.
    pub fn new(wall: Arc<dyn WallClock>) -> Self {
        Self { wall }
    }

    /// Returns the monotonic time.
    pub fn now(&self) -> Instant {
        Instant::now()
    }

    /// Returns the wall-clock time.
    pub fn wall(&self) -> UnixMillis {
        self.wall.wall()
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

    /// Runs `future` until `deadline`, then drops it. Only pass futures that are safe to cancel.
    pub async fn until<F: Future>(&self, deadline: Instant, future: F) -> Result<F::Output, Elapsed> {
        tokio::time::timeout_at(deadline, future).await.map_err(|_| Elapsed)
    }

    /// Runs `future` for at most `duration`, then drops it; see [`Clock::until`].
    pub async fn within<F: Future>(&self, duration: Duration, future: F) -> Result<F::Output, Elapsed> {
        self.until(self.now() + duration, future).await
    }
}
