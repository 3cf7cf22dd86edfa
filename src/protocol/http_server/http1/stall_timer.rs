//! Timeouts for a peer that sends or reads too slowly.

use std::future::Future;
use std::pin::Pin;
use std::task::Context as PollContext;
use std::time::Duration;

use cairn_runtime::{Clock, Instant};

type Alarm = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Measures how long a peer keeps us waiting. Setting an alarm on the clock for every read would be costly. So an alarm
/// stays set across many waits, and is normally replaced only after it has fired. A busy connection sets about one
/// alarm a minute.
pub(super) struct StallTimer {
    clock: Clock,
    waiting_since: Option<Instant>,
    waited: Duration,
    alarm: Option<(Instant, Alarm)>,
}

impl StallTimer {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, waiting_since: None, waited: Duration::ZERO, alarm: None }
    }

    /// Pauses the timer without resetting it. Used when the peer made some progress, but not enough. The next wait adds
    /// to the time already waited.
    pub(super) fn pause(&mut self) {
        if let Some(since) = self.waiting_since.take() {
            self.waited += self.clock.now() - since;
        }
    }

    /// Starts again from zero after sufficient progress.
    pub(super) fn renew(&mut self) {
        self.waiting_since = None;
        self.waited = Duration::ZERO;
    }

    /// Returns whether the peer has kept us waiting longer than `limit`. If not, wakes the task when the limit is
    /// reached.
    pub(super) fn is_over(&mut self, limit: Duration, context: &mut PollContext<'_>) -> bool {
        let now = self.clock.now();
        let since = *self.waiting_since.get_or_insert(now);
        let deadline = since + limit.saturating_sub(self.waited);
        loop {
            if self.clock.now() >= deadline {
                return true;
            }
            // Replace the alarm only if it would fire after the deadline. An early alarm is harmless: after it has
            // fired, this loop sets a new one.
            if self.alarm.as_ref().is_none_or(|(at, _)| *at > deadline) {
                let clock = self.clock.clone();
                self.alarm = Some((deadline, Box::pin(async move { clock.sleep_until(deadline).await })));
            }
            let Some((_, alarm)) = &mut self.alarm else { return false };
            if alarm.as_mut().poll(context).is_pending() {
                return false;
            }
            self.alarm = None;
        }
    }
}
